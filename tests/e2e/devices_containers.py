"""Tests the recipe for containers in kinfs-devices(7), with bubblewrap."""
import unittest

import lab as e2e
from devices import ANNA, BEN, GatewayTest, add_user, as_user, commands, let_users_mount
from hosts import SHARED, Hosts
from lab import read, write
from terminal import Running


def container(folder, *command):
    """Returns the command for a container that has /usr, and `folder` as /data."""
    links = [word for name in ("bin", "lib", "lib64") for word in ("--symlink", "usr/" + name, "/" + name)]
    return ["bwrap", "--unshare-pid", "--unshare-net", "--die-with-parent", "--ro-bind", "/usr", "/usr", *links,
            "--dev", "/dev", "--bind", folder, "/data", "--chdir", "/data", *command]


class WithRoot(GatewayTest):
    def start(self, script):
        command = container(f"{SHARED}/{self.folder}", "sh", "-c", script)
        return self.enterContext(Running([*self.server.enter, *command]))

    def test_edits_and_events_cross_the_border(self):
        self.work(self.desktop, "printf first >notes")
        self.cut()
        self.server.must(*container(f"{SHARED}/{self.folder}", "sh", "-c", "printf container >notes"))
        self.work(self.desktop, "printf desktop >notes")
        self.heal()
        self.expect("notes", "container", "desktop")
        watcher = self.start("inotifywait -m -e close_write .")
        watcher.expect("Watches established")

        def has_heard():
            self.work(self.desktop, "printf desktop >later")
            return "later" in watcher.read()
        e2e.wait_until(has_heard, 30, lambda: watcher.text, pause_s=0.5)

    def test_a_container_keeps_its_mount(self):
        shell = self.start("echo started; while read name; do printf container >$name && echo saved $name; done")
        shell.expect("started")
        self.server.must("kinfs", "umount", SHARED)
        self.assertNotEqual(self.server.run(*container(f"{SHARED}/{self.folder}", "true")).returncode, 0)
        self.server.start()
        shell.type("unmounted\n")
        shell.expect("saved unmounted")
        self.expect("unmounted", "container")

        self.server.kill("mount.kinfs")
        self.server.start()
        shell.type("killed\n")
        shell.expect("killed: Transport endpoint is not connected")


class WithoutRoot(unittest.TestCase):
    def test_root_and_other_users_need_allow_other(self):
        host, folder = self.enterContext(Hosts(1))[1], "/srv/anna/Shared/app"
        add_user(host, "anna", ANNA)
        let_users_mount(host)
        host.must("sh", "-ec", f"install -d -o anna /run/user/{ANNA}; : >/etc/fuse.conf")
        allow, unmount, mount = commands("CONTAINERS")

        def anna(script):
            return as_user("anna", f"export XDG_RUNTIME_DIR=/run/user/{ANNA}; {script}")
        host.must(*anna(f"kinfs init --user --mount ~/Shared; mkdir {folder}"))
        host.must(*anna(" ".join(container(folder, "--unshare-user --uid 0 touch rootless"))))
        self.assertIn(b"Permission denied", host.run(*container(folder, "true")).stderr)

        host.must(*anna(unmount))
        refused = host.run(*anna(mount))
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn(b"user_allow_other", refused.stderr)
        host.must("sh", "-c", allow)
        host.must(*anna(mount))

        def in_a_container(user, *command):
            return host.run(*container(folder, "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups",
                                       *command))
        write(host.path(folder + "/private"), "secret")
        host.must("chmod", "600", folder + "/private")
        for user in (0, ANNA):
            self.assertEqual(in_a_container(user, "touch", f"of-{user}").stderr, b"")
        for command in (("touch", "refused"), ("cat", "private")):
            self.assertIn(b"Permission denied", in_a_container(BEN, *command).stderr)
        self.assertEqual(host.must(*anna(f"cd {folder}; stat -c %u rootless of-0 of-{ANNA}")).split(),
                         [str(ANNA), "0", str(ANNA)])
        self.assertEqual(read(host.path(folder + "/private")), b"secret")


if __name__ == "__main__":
    e2e.main()
