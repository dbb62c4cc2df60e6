"""Tests a person who has the number 1000 on one host and 1001 on another."""
import os

import joining
import lab as e2e
from hosts import SHARED
from joining import USAGE
from lab import wait_until


class Near(joining.Joining):
    COUNT = 2
    OPTIONS = ()

    def can(self, host, user, line):
        return host.run("setpriv", f"--reuid={user}", f"--regid={user + 1000}", "--clear-groups", "sh", "-ec",
                        f"cd {SHARED}; {line}").returncode == 0

    def belongs(self, host, name, *owner):
        wait_until(lambda: os.stat(self.on(host, name))[4:6] == owner, 5,
                   lambda: f"{name} of {owner}: {host.must('ls', '-lnR', SHARED)}")

    def test_numbers_are_translated(self):
        one, two = self.hosts.all
        self.init(one, "--mount", SHARED)
        os.chown(self.on(one, ""), 1000, 2000)
        self.assertTrue(self.can(one, 1000, "mkdir -m 700 d; echo a > d/f"))
        code = self.invite(one)
        self.says(two.run("kinfs", "join", code, "--mount", SHARED, "--uidmap", "5"), USAGE, "uidmap=5", "STORED:HERE")
        self.says(two.run("kinfs", "join", code, "--uid", "5"), USAGE, "--mount")
        words = self.join(two, code, "--mount", SHARED, "--uidmap", "1000:1001", "-o", "gidmap=2000:2001,uidmap=7:8",
                          *self.OPTIONS)
        self.assertIn("kinfs uidmap=1000:1001,gidmap=2000:2001,uidmap=7:8,nofail", words)
        self.belongs(two, "d/f", 1001, 2001)
        self.assertTrue(self.can(two, 1001, "echo b >> d/f; touch d/new"))
        self.assertFalse(self.can(two, 1000, "cat d/f"))
        self.belongs(one, "d/new", 1000, 2000)
        os.chown(self.on(two, "d/new"), 1000, 2000)
        self.belongs(one, "d/new", 1001, 2001)

        two.must("setpriv", "--regid=2001", "--clear-groups", "kinfs", "volume", "create", "team", "--files")
        os.mkdir(one.path("/srv/team"))
        wait_until(lambda: one.run("kinfs", "mount", "team", "/srv/team").returncode == 0, 10, "the volume")
        wait_until(lambda: os.stat(one.path("/srv/team")).st_gid == 2000, 10, "the stored group of its maker")

        two.must("kinfs", "umount", SHARED)
        self.says(two.run("mount.kinfs", "home", SHARED, "-o", "uid=anna"), USAGE, "uid=anna", "id -u")
        two.must("kinfs", "mount", "home", SHARED, "-o", "uid=1500,gid=2500")
        self.belongs(two, "d/new", 1500, 2500)
        self.assertTrue(self.can(two, 1500, "echo c >> d/f; chown 1500:2500 d/f; mv d/f d/g"))
        self.belongs(one, "d/g", 1000, 2000)


class Roaming(Near):
    OPTIONS = ("--roaming",)


if __name__ == "__main__":
    e2e.main()
