"""Tests folders that users make or close on different hosts: nobody gains access, and nobody is locked out."""
import contextlib
import json
import os
import subprocess

import lab as e2e
from lab import LabTest, run, wait_until

TEAM, ANNA, BERT, CARL = 5000, 5001, 5002, 5003


@contextlib.contextmanager
def as_user(user):
    os.setegid(user)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


class Near(LabTest):
    def setUp(self):
        super().setUp()
        os.chown(self.path(1), 0, TEAM)
        os.chmod(self.path(1), 0o3775)
        for host in self.lab.each():
            wait_until(lambda: os.stat(self.path(host)).st_mode & 0o7777 == 0o3775, 5, "the folder of the team")

    def tearDown(self):
        self.lab.heal()

    def can(self, user, host, line):
        return run("setpriv", f"--reuid={user}", f"--regid={user}", f"--groups={TEAM}", "sh", "-ec",
                   f"umask 002; {line}", cwd=self.path(host)).returncode == 0

    def apart(self, on_1, on_3):
        self.lab.cut(3)
        self.assertTrue(self.can(on_1[0], 1, on_1[1]))
        self.assertTrue(self.can(on_3[0], 3, on_3[1]))
        self.lab.heal()

    def test_the_folders_of_two_users_become_siblings(self):
        self.apart((ANNA, "mkdir -m 700 d d/sub; echo secret > d/mine"), (BERT, "mkdir d d/sub; echo open > d/yours"))
        sibling = self.lab.siblings("d", self.folder)
        for host in self.lab.each():
            wait_until(lambda: self.can(ANNA, host, "cat d*/mine") and self.can(BERT, host, "cat d*/yours"), 5,
                       "each user reads the own file")
            self.assertFalse(self.can(BERT, host, "cat d*/mine"))
            self.assertFalse(self.can(CARL, host, "cat d*/mine"))
        code, lines = self.lab.conflicts(2, self.folder)
        self.assertEqual(code, 1)
        self.assertEqual([(s["name"], s["type"]) for s in json.loads(lines)["siblings"]],
                         [("d", "directory"), (sibling, "directory")])
        self.assertEqual(self.lab.conflicts(2, os.path.join(self.folder, sibling, "sub")), (0, ""))
        owner = os.stat(self.path(2, sibling)).st_uid
        self.assertFalse(self.can(CARL, 2, f"mv {sibling} taken"))
        self.assertTrue(self.can(owner, 2, f"mv {sibling} own"))
        self.lab.agree(["d", "own"], self.folder)
        self.assertEqual(self.lab.conflicts(2, self.folder), (0, ""))
        self.assertFalse(self.can(CARL, 1, "cat */mine"))

    def test_a_folder_that_is_closed_after_mkdir_stays_closed(self):
        self.apart((ANNA, "mkdir d; chmod 700 d; echo secret > d/mine"), (ANNA, "mkdir d; echo open > d/more"))
        self.lab.agree(["d"], self.folder)
        self.lab.agree(["mine", "more"], os.path.join(self.folder, "d"))
        for host in self.lab.each():
            wait_until(lambda: not self.can(CARL, host, "cat d/mine"), 5, "the folder is closed")
            self.assertTrue(self.can(ANNA, host, "cat d/mine d/more"))


class Roaming(Near):
    options = ("--roaming",)  # host 1 is near


class JustClosed(LabTest):
    """The kernel of host 3 still has a folder's name and rights from a moment ago."""

    def setUp(self):
        super().setUp()
        os.mkdir(self.path(1, "private"), 0o700)

    def test_a_folder_that_has_moved_into_a_private_one(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.path(3))
        looks = [lambda at: e2e.read(at + "/secret"), lambda at: e2e.read(at + "/link"), os.listdir]
        for number, look in enumerate(looks):
            folder = f"{number}/sub"
            os.makedirs(self.path(1, folder))
            with as_user(CARL):
                self.assertEqual(os.listdir(folder), [])
            os.rename(self.path(1, str(number)), self.path(1, f"private/{number}"))
            new = self.path(1, "private/" + folder)
            e2e.write(new + "/secret", "secret")
            e2e.write(new + "/linked", "secret")
            os.link(new + "/linked", new + "/link")
            with self.subTest(number), as_user(CARL), self.assertRaises((PermissionError, FileNotFoundError)):
                look(folder)

    def test_a_chmod_that_a_host_has_missed(self):
        self.addCleanup(self.lab.heal)
        folders = [f"d{i}" for i in range(10)]
        for name in folders:
            os.mkdir(self.path(1, name))
        self.lab.agree(folders + ["private"], self.folder)
        self.lab.cut(3)
        for name in folders:
            os.chmod(self.path(1, name), 0o700)
            e2e.write(self.path(1, name + "/secret"), "secret")
        # A user asks all the time while the host comes back.
        reader = subprocess.Popen(["sh", "-c", "until [ -e end ]; do cat $@; done", "sh"] +
                                  [name + "/secret" for name in folders], cwd=self.path(3), user=CARL, group=CARL,
                                  extra_groups=[], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.addCleanup(reader.kill)
        e2e.write(self.path(3, "written apart"), "")
        self.lab.heal()
        self.lab.agree(["secret"], os.path.join(self.folder, folders[-1]))
        e2e.write(self.path(3, "end"), "")
        self.assertEqual(reader.communicate(timeout=30)[0], b"")

    def test_a_program_that_is_inside_already_goes_on(self):
        os.makedirs(self.path(1, "d/sub"))
        inside = os.open(self.path(3, "d/sub"), os.O_RDONLY)
        self.addCleanup(os.close, inside)
        os.chmod(self.path(1, "d"), 0o700)
        os.rename(self.path(1, "d"), self.path(1, "private/d"))
        e2e.write(self.path(1, "private/d/sub/file"), "text")
        with as_user(CARL):
            for name in ["file", "."] * 20:
                os.close(os.open(name, os.O_RDONLY, dir_fd=inside))


if __name__ == "__main__":
    e2e.main()
