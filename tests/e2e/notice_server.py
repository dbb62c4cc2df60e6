"""Stands in for a desktop on the session's D-Bus. Prints each notice as a line of JSON.

A line on its input clicks on the notice with that number. It needs Debian's own Python, which has the modules."""
import json
import sys

NAME = "org.freedesktop.Notifications"


def main():
    import dbus.service
    from dbus.mainloop.glib import DBusGMainLoop
    from gi.repository import GLib

    class Desktop(dbus.service.Object):
        count = 0

        @dbus.service.method(NAME, out_signature="as")
        def GetCapabilities(self):
            return ["actions", "body", "body-markup"]

        @dbus.service.method(NAME, in_signature="susssasa{sv}i", out_signature="u")
        def Notify(self, program, replaces, icon, title, text, actions, hints, timeout):
            self.count += 1
            print(json.dumps({"number": self.count, "title": title, "text": text}), flush=True)
            return self.count

        @dbus.service.signal(NAME, signature="us")
        def ActionInvoked(self, number, action):
            pass

        def take_click(self, *_):
            self.ActionInvoked(int(sys.stdin.readline()), "default")
            return True

    DBusGMainLoop(set_as_default=True)
    desktop = Desktop(dbus.service.BusName(NAME, dbus.SessionBus()), "/org/freedesktop/Notifications")
    GLib.io_add_watch(sys.stdin, GLib.IO_IN, desktop.take_click)
    print(json.dumps({"number": 0, "title": "ready", "text": ""}), flush=True)
    GLib.MainLoop().run()


if __name__ == "__main__":
    main()
