"""Stands in for NetworkManager on the system's D-Bus. Each line on its input is a new value of the property Metered.

It needs Debian's own Python, which has the modules."""
import sys

NAME = "org.freedesktop.NetworkManager"


def main():
    import dbus.service
    from dbus.mainloop.glib import DBusGMainLoop
    from gi.repository import GLib

    class Manager(dbus.service.Object):
        metered = dbus.UInt32(sys.stdin.readline())

        @dbus.service.method(dbus.PROPERTIES_IFACE, in_signature="ss", out_signature="v")
        def Get(self, interface, name):
            return {(NAME, "Metered"): self.metered}[interface, name]

        @dbus.service.signal(dbus.PROPERTIES_IFACE, signature="sa{sv}as")
        def PropertiesChanged(self, interface, changed, invalid):
            pass

        def take_line(self, *_):
            self.metered = dbus.UInt32(sys.stdin.readline())
            self.PropertiesChanged(NAME, {"Metered": self.metered}, [])
            return True

    DBusGMainLoop(set_as_default=True)
    manager = Manager(dbus.service.BusName(NAME, dbus.SystemBus()), "/org/freedesktop/NetworkManager")
    GLib.io_add_watch(sys.stdin, GLib.IO_IN, manager.take_line)
    GLib.io_add_watch(sys.stdin, GLib.IO_HUP, lambda *_: sys.exit())
    GLib.MainLoop().run()


if __name__ == "__main__":
    main()
