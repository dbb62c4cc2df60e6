"""Types the commands of GUIDE.md on two hosts, and checks that what it says comes true."""
import os
import re

import backup
import howto
import lab as e2e
from hosts import SHARED
from joining import DONE
from lab import read, wait_until
from ssh_server import SshServer

GUIDE = read(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../GUIDE.md")).decode()
STEPS = {part.split("\n")[0]: commands for part in GUIDE.split("\n## ")
         if (commands := re.findall(r"^    (server|laptop)([#$]) (.*)", part, re.MULTILINE))}
MERGED = "Monday: soup\n\nTuesday: rice\n\nFriday: beans\n"


class FirstHour(backup.Backups):
    COUNT = 2
    as_user = howto.Reader.as_user

    def setUp(self):
        super().setUp()
        self.server, self.laptop = self.hosts.all
        SshServer(self.server).admit(self.laptop)
        for name in ("server", "laptop"):
            getattr(self, name).must("sh", "-ec", f"hostname {name}; mount -t tmpfs none /mnt; {howto.FOR_A_USER}")
        self.laptop.must("chown", "-R", "user", "/run/ssh-client")
        self.left, self.code = dict(STEPS), ""

    def follow(self, section):
        """Returns what each command has printed."""
        said = []
        for name, prompt, line in self.left.pop(section):
            host = getattr(self, name)
            if line.startswith("apt install"):
                host.must("dpkg-query", "--show", line.split()[-1])
                continue
            line = line.replace("CODE", self.code).replace("USER", "user")
            line = line.replace("@server:", f"@{self.server.address}:")
            if line == "kinfs status":  # a reader takes a moment to type it
                wait_until(lambda: host.run("kinfs", "status").returncode == DONE, 20, host.status)
            typed = said[-1].encode() if line.endswith("--confirm") else b""
            done = (host.run("env", "HOME=/srv", "sh", "-c", line, stdin=typed) if prompt == "#" else
                    self.as_user(host, line))
            # `kinfs conflicts` exits with 1 when it lists one.
            said.append(self.says(done, 1 if line.startswith("kinfs conflicts") else DONE))
            print(f"{name}{prompt} {line}\n{said[-1]}", end="", flush=True)
            if line == "kinfs invite":
                self.code = done.stdout.decode().strip()
        return said

    def test_the_guide_is_short(self):
        self.assertLessEqual(len(GUIDE.split()), 1200)

    def test_each_step_does_what_the_guide_says(self):
        self.follow("The server")
        self.assertIn("Friday: fish", self.follow("The laptop")[2])
        self.assertIn("meals.txt", self.follow("The phone")[0])
        *_, names, _, _, merged = self.follow("A conflict")
        self.assertRegex(names, r"^meals\.\+\w+-\w+\.txt\nmeals\.txt\n$")
        self.assertEqual(merged, MERGED)
        self.follow("An undo")
        self.assertEqual(read(self.on(self.laptop, "meals.txt")).decode(), MERGED)
        self.assertIn("kinfs log", self.says(self.laptop.run("kinfs", "history", SHARED + "/meals.txt"), DONE))
        self.assertIn("--import is an option of: init, join", self.says(self.laptop.run("kinfs", "import"), 2))
        wait_until(lambda: os.listdir(self.on(self.server, "")) == ["meals.txt"] and
                   read(self.on(self.server, "meals.txt")).decode() == MERGED, 10, "the server has the file again")
        self.keep_cache_apart(self.server)
        self.let_systemd_run(self.server)
        self.assertEqual(self.follow("The backup")[-1], MERGED)
        self.assertNotIn("backup_password", self.problems(self.server))
        self.follow("The way out")
        self.assertEqual(self.laptop.pids("kinfsd") + self.laptop.pids("mount.kinfs"), [])
        for host in self.hosts.all:
            self.assertEqual(read(self.on(host, "meals.txt")).decode(), MERGED)
        self.assertEqual(self.left, {})


if __name__ == "__main__":
    e2e.main()
