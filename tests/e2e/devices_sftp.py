"""Tests the recipe for SFTP in kinfs-devices(7), with OpenSSH's sshd and sftp."""
import os

import lab as e2e
from devices import BEN, GatewayTest, add_user, commands, example, files_in
from devices_transfers import Transfers
from ssh_server import SshServer


class Sftp(Transfers, GatewayTest):
    PROMPT = "sftp> "

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        add_user(cls.server, "ben", BEN)
        for line in commands("SFTP"):
            if line.startswith(("groupadd ", "usermod ")):
                cls.server.must("sh", "-c", line)
        e2e.write(cls.server.path("/run/sftp.conf"), example("sftp.conf"))
        SshServer(cls.server, "Include /run/sftp.conf\n").admit(cls.device)

    def client(self):
        return ["sftp", f"anna@{self.server.address}"]

    def batch(self, user, lines):
        done = self.device.run("sftp", "-b", "-", f"{user}@{self.server.address}", stdin=lines.encode())
        return (done.stdout + done.stderr).decode()

    def listing_of_the_top(self):
        return self.batch("anna", "ls /shared/")

    def test_a_reader_changes_nothing(self):
        self.work(self.desktop, "printf first >notes; printf secret >private; chmod 600 private; chmod 777 . notes")
        said = self.batch("ben", f"cd {self.folder}\nlcd /srv\nget notes\n-put notes new\n-rm notes\n"
                                 "-rename notes moved\n-get private")
        self.assertEqual(said.count("Permission denied"), 4, said)
        self.assertEqual(e2e.read(self.device.path("/srv/notes")), b"first")
        self.assertEqual(files_in(self.on(self.server)), {"notes": b"first", "private": b"secret"})

    def test_a_writer_gets_no_shell_and_no_other_files(self):
        self.work(self.desktop, "ln -s /etc/passwd link")
        self.assertIn("sftp connections only", self.device.run("ssh", f"anna@{self.server.address}", "id")
                      .stdout.decode())
        self.batch("anna", f"get {self.folder}/link /srv/link")
        self.assertFalse(os.path.exists(self.device.path("/srv/link")))

    def test_a_removed_file_is_fetched_from_the_history(self):
        self.work(self.desktop, "printf first >notes")
        session = self.connect()
        self.tell(session, "rm notes")
        self.expect("notes")
        self.assertEqual(self.get(session, f"/shared/.kinfs/removed/{self.folder}/notes"), b"first")


if __name__ == "__main__":
    e2e.main()
