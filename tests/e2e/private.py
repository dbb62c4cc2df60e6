"""Tests folders of one name that users make during a cut: nobody gains access, and nobody is locked out."""
import json
import os

import lab as e2e
from lab import LabTest, run, wait_until

TEAM, ANNA, BERT, CARL = 5000, 5001, 5002, 5003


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


if __name__ == "__main__":
    e2e.main()
