"""Tests the recipe for gocryptfs in kinfs-devices(7). Both hosts open the same encrypted folder."""
import time

import lab as e2e
from devices import GatewayTest, as_user, commands, files_in, let_users_mount
from hosts import SHARED
from lab import wait_until

VAULT = SHARED + "/vault"
LONGEST = "n" * 175


class Gocryptfs(GatewayTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        *making, folder, cls.mounting = commands("GOCRYPTFS")
        for host in (cls.server, cls.desktop):
            let_users_mount(host)
        for line in making:
            cls.type(cls.desktop, line.replace("-init", "-init -scryptn 10"))
        for host in (cls.server, cls.desktop):
            cls.type(host, f"{folder}; {cls.mounting}")

    @staticmethod
    def type(host, line):
        host.must(*as_user("anna", f"echo password | ({line}) >log 2>&1 || (cat log; false)"))

    def setUp(self):
        self.folder = self.id().rsplit(".test_", 1)[-1]
        self.server.must(*as_user("anna", f"mkdir Vault/{self.folder}"))
        self.sync()

    def work(self, host, script):
        return host.must(*as_user("anna", f"cd Vault/{self.folder}; {script}"))

    def holds(self, pattern, *lines):
        """Waits until the files of a shell pattern have these lines on both hosts. Only anna can enter the mounts."""
        for host in (self.server, self.desktop):
            wait_until(lambda: sorted(self.work(host, f"cat {pattern} || true").split()) == sorted(lines), 30,
                       lambda: f"{pattern} has {lines}: {self.work(host, 'ls -lR; grep -r . . || true')}")

    def test_edits_across_a_cut(self):
        self.work(self.desktop, f"echo first >notes.txt; echo first >{LONGEST}")
        self.cut()
        for host, word in ((self.server, "server"), (self.desktop, "desktop")):
            self.work(host, f"echo {word} >notes.txt; echo {word} >{LONGEST}; mkdir made; echo {word} >made/{word}")
        self.heal()
        for pattern in ("notes*", "nnn*", "made/*"):
            self.holds(pattern, "server", "desktop")
        self.assertRegex(self.work(self.server, "ls"), r"notes\.txt\.\+\w+-\w+ GOCRYPTFS_BAD_NAME")
        chosen = self.work(self.server, "cat notes.txt.+*; mv notes.txt.+* notes.txt; rm nnn*.+*").strip()
        self.holds("notes*", chosen)
        self.assertNotIn("BAD_NAME", self.work(self.server, "ls"))

    def test_other_members_read_neither_names_nor_contents(self):
        self.work(self.desktop, "echo secret-text >secret-name")
        self.holds("secret-name", "secret-text")
        self.assertNotIn("secret", str(files_in(self.server.path(VAULT))))

    def test_a_name_that_could_hide_its_sibling_is_refused(self):
        self.assertIn("too long", self.work(self.desktop, f"touch {LONGEST}n 2>&1 || true"))

    def test_the_past_is_opened(self):
        self.work(self.desktop, "echo first >notes")
        moment = f"@{int(time.time()) + 1}"
        wait_until(lambda: time.time() > int(moment[1:]) + 1, 5, "that moment has passed")
        self.work(self.desktop, "rm notes")
        for line in commands("Earlier versions of encrypted files"):
            self.type(self.desktop, line.replace("yesterday 18:00", moment))
        self.assertEqual(self.desktop.must(*as_user("anna", f"cat Past/{self.folder}/notes")), "first\n")

    def test_a_save_over_an_unseen_edit(self):
        """kinfs sees one process, gocryptfs, so the read of any program counts for all."""
        self.work(self.desktop, "echo first >unread; echo first >read")
        self.holds("unread read", "first", "first")
        self.work(self.desktop, "echo desktop >unread; echo desktop >read")
        self.holds("read", "desktop")
        self.work(self.server, "echo server >unread; echo server >read")
        self.holds("unread*", "desktop", "server")
        self.holds("read*", "server")


if __name__ == "__main__":
    e2e.main()
