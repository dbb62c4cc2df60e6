"""The cases that hold for both smbclient and sftp, whose commands get, put, rename and rm are alike."""
import os

from devices import ANNA, files_in
from hosts import SHARED
from lab import read, write
from terminal import Running


class Transfers:
    """Mix into a GatewayTest that has PROMPT, and client() for the command that connects the device as anna."""

    def connect(self, folder=None):
        session = self.enterContext(Running([*self.device.enter, *self.client()], size=(24, 500)))
        session.expect(self.PROMPT)
        self.tell(session, "lcd /srv")
        self.tell(session, f"cd {folder or self.folder}")
        return session

    def tell(self, session, line):
        """Returns what the client prints for a command."""
        session.text = ""
        session.type(line + "\n")
        return session.expect(f"(?s)\n(.*){self.PROMPT}")[1]

    def get(self, session, name):
        write(self.device.path("/srv/got"), "")
        self.tell(session, f"get {name} got")
        return read(self.device.path("/srv/got"))

    def put(self, session, name, data):
        write(self.device.path("/srv/edited"), data)
        return self.tell(session, f"put edited {name}")

    def test_edits_across_a_cut(self):
        self.work(self.desktop, "for name in both renamed removed kept; do printf first >$name.txt; done")
        self.cut()
        session, large = self.connect(), os.urandom(3 << 20)
        self.assertEqual(self.get(session, "both.txt"), b"first")
        for name in ("both.txt", "new.txt", "kept.txt"):
            self.put(session, name, "device")
        self.put(session, "large", large)
        self.tell(session, "rename renamed.txt moved.txt")
        self.tell(session, "rm removed.txt")
        self.work(self.desktop, "rm kept.txt; for name in both new renamed removed; do printf desktop >$name.txt; done")
        self.heal()
        for name, contents in {"both": ("desktop", "device"), "new": ("desktop", "device"), "moved": ("desktop",),
                               "renamed": (), "removed": ("desktop",), "kept": ("device",)}.items():
            self.expect(name, *contents)
        self.assertTrue(read(self.on(self.desktop, "large")) == large)
        made = os.stat(self.on(self.desktop, "large"))
        self.assertEqual((made.st_uid, made.st_mode & 0o111), (ANNA, 0))

        # The device sees the sibling, and settles the conflict.
        (sibling,) = (name for name in os.listdir(self.on(self.server)) if name.startswith("both.+"))
        self.assertIn(sibling, self.tell(session, "ls"))
        chosen = self.get(session, sibling).decode()
        self.tell(session, "rm both.txt")
        self.tell(session, f"rename {sibling} both.txt")
        self.expect("both", chosen)

    def test_a_save_over_an_unseen_edit(self):
        self.work(self.desktop, "printf first >same; printf first >other")
        session = self.connect()
        self.assertEqual([self.get(session, "same"), self.get(session, "other")], [b"first", b"first"])
        self.work(self.desktop, "printf 'desktop same' >same; printf 'desktop other' >other")
        self.put(session, "same", "device")
        self.expect("same", "desktop same", "device")

        # A new connection has a new process, which has not read the file.
        self.put(self.connect(), "other", "device")
        self.expect("other", "desktop other", "device")

    def test_a_mount_that_is_down(self):
        self.work(self.server, "printf first >notes")
        self.server.must("umount", "-l", SHARED)
        self.addCleanup(self.server.start)
        self.assertRegex(self.listing_of_the_top(), "(?i)denied")
        self.assertEqual(files_in(self.server.path(SHARED)), {})
