"""Tests the recipe for Samba in kinfs-devices(7), with smbd and smbclient."""
import os
import re

import lab as e2e
from devices import GatewayTest, commands, example
from devices_transfers import Transfers
from hosts import SHARED
from lab import wait_until, write

STATE = ("/var/lib/samba", "/var/cache/samba")


class Samba(Transfers, GatewayTest):
    PROMPT = r"smb: \S*> "

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for host in (cls.server, cls.device):
            for folder in STATE:
                host.must("mount", "-t", "tmpfs", "-o", "mode=755", "none", folder)
            host.must("mkdir", "-p", "/var/lib/samba/private", "/var/log/samba", "/run/samba")
        write(cls.device.path("/etc/samba/smb.conf"), "")
        write(cls.server.path("/etc/samba/smb.conf"), example("smb.conf"))
        cls.server.must("smbpasswd", "-s", "-a", "anna", stdin=b"password\npassword\n")
        cls.server.must("sh", "-c", "smbd --daemon </dev/null >/dev/null 2>&1")
        wait_until(lambda: cls.server.must("ss", "-Hltn", "sport = 445"), 30,
                   lambda: e2e.read(cls.server.path("/var/log/samba/log.smbd")))

    def client(self):
        return ["smbclient", f"//{self.server.address}/shared", "--user", "anna%password"]

    def listing_of_the_top(self):
        done = self.device.run(*self.client(), "-c", "ls")
        return (done.stdout + done.stderr).decode()

    def test_snapshots_are_previous_versions(self):
        (snapshot,) = commands("Previous Versions")
        self.work(self.desktop, "printf first >notes; printf removed >gone")
        self.desktop.must("sh", "-c", snapshot)
        self.desktop.must("kinfs", "snapshot", "create", "another-name", SHARED)
        self.work(self.desktop, "printf second >notes; rm gone")
        self.sync()
        session = self.connect()
        said = self.tell(session, "allinfo notes")
        tokens = set(re.findall(r"@GMT-[-.\d]+", said))
        self.assertEqual(len(tokens), 1, said)
        past = f"{tokens.pop()}/{self.folder}"
        self.tell(session, "cd /")
        self.assertEqual(self.get(session, past + "/notes"), b"first")
        self.assertIn("gone", self.tell(session, f"ls {past}/*"))
        self.assertEqual(self.get(session, past + "/gone"), b"removed")
        self.assertIn("NT_STATUS", self.put(session, past + "/notes", "device"))
        self.expect("notes", "second")

    def test_a_client_hears_of_the_changes_of_another_host(self):
        session = self.connect("/")
        session.type(f"notify {self.folder}\n")

        def has_heard():
            self.work(self.desktop, "printf desktop >notes")
            return "notes" in session.read()
        wait_until(has_heard, 30, lambda: session.text, pause_s=0.5)

    def test_streams_reach_the_other_hosts_up_to_their_limit(self):
        session = self.connect()
        self.put(session, "notes", "device")
        self.put(session, "notes:tags", "red")
        self.sync()
        self.assertEqual(os.getxattr(self.on(self.desktop, "notes"), "user.DosStream.tags:$DATA"), b"red\0")
        self.assertIn("NT_STATUS", self.put(session, "notes:large", bytes(70_000)))
        self.expect("notes", "device")

    def test_names_that_windows_lacks(self):
        self.work(self.desktop, "printf lower >name; printf upper >NAME; printf colon >a:b")
        session = self.connect()
        self.assertEqual([self.get(session, name) for name in ("name", "NAME", "a\uf022b")],
                         [b"lower", b"upper", b"colon"])


if __name__ == "__main__":
    e2e.main()
