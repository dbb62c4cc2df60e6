"""Types the commands of TEAM.md on a server and three laptops, whose users are all 1000, and checks what it says."""
import os
import re

import backup
import lab as e2e
from joining import DONE
from lab import read, wait_until
from people import give_accounts, run_as
from ssh_server import SshServer

TOP = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")
GUIDE = read(f"{TOP}/TEAM.md").decode()
STEPS = {part.split("\n")[0]: commands for part in GUIDE.split("\n## ")
         if (commands := re.findall(r"^    (server|laptop|colleague)([#$]) (.*)", part, re.MULTILINE))}
PEOPLE = ("editor", "writer", "intern")
NOTES = "".join(f"{login} was here\n" for login in PEOPLE)


def found_in(host, folders, text):
    """Returns the files below the folders that have the text."""
    return host.run("sh", "-c", f"grep -rlF -e '{text}' {folders}").stdout.decode().split()


class Team(backup.Backups):
    COUNT = 4

    def setUp(self):
        super().setUp()
        self.server, *laptops = self.hosts.all
        self.laptops = dict(zip(PEOPLE, laptops))
        give_accounts(self.server, "server")
        for login, host in self.laptops.items():
            give_accounts(host, "debian", login)
        self.left, self.code = set(STEPS), ""

    def follow(self, section, login="editor"):
        """Returns what each command has printed."""
        self.left.discard(section)
        said = []
        for name, prompt, line in STEPS[section]:
            who = "writer" if name == "colleague" else login
            host = self.server if name == "server" else self.laptops[who]
            if line.startswith("apt install"):
                host.must("dpkg-query", "--show", *line.split()[2:])
                continue
            line = line.replace("USER", who).replace("CODE", self.code)
            line = line.replace("@server:", f"@{self.server.address}:")
            if line == "kinfs status":  # a reader takes a moment to type it
                wait_until(lambda: run_as(host, who, line).returncode == DONE, 20, host.status)
            typed = said[-1].encode() if line.endswith("--confirm") else b""
            done = (host.run("env", "HOME=/srv", "sh", "-ec", line, stdin=typed) if prompt == "#" else
                    run_as(host, who, line))
            said.append(self.says(done, DONE))
            print(f"{name}{prompt} {line}\n{said[-1]}", end="", flush=True)
            if line.startswith("kinfs invite"):
                self.code = done.stdout.decode().strip()
        return said

    def test_the_guide_is_as_short_as_the_first(self):
        self.assertLessEqual(len(GUIDE.split()), len(read(f"{TOP}/GUIDE.md").split()))

    def test_each_step_does_what_the_guide_says(self):
        self.follow("The common folder")
        for login in PEOPLE:
            self.assertIn(f"{login} here is {login} on server", self.follow("Each person joins", login)[2])
        self.assertEqual(read(self.server.path("/srv/team/notes.txt")).decode(), NOTES)
        self.assertEqual(self.server.must("stat", "-c%U:%G", "/srv/team/notes.txt"), "editor:team\n")
        for login in PEOPLE:
            self.follow("A private folder each", login)
            self.assertEqual(self.server.must("stat", "-c%U:%G", f"/srv/{login}/diary.txt"), f"{login}:{login}\n")
        self.assertNotEqual(run_as(self.server, "writer", "cat /srv/editor/diary.txt").returncode, 0)
        self.a_laptop_has_nothing_of_other_shares()
        self.a_reader_only_reads()
        self.keep_cache_apart(self.server)
        self.let_systemd_run(self.server)
        self.follow("The backup")
        self.assertEqual(sorted(os.listdir(self.server.path("/mnt/backup/kinfs"))),
                         sorted(f"share-{name}" for name in ("team", *PEOPLE)))
        self.follow("An undo")
        self.assertEqual(read(self.laptops["writer"].path("/srv/team/notes.txt")).decode(), NOTES)
        self.a_colleague_leaves()
        self.assertEqual(self.left, set())

    def a_laptop_has_nothing_of_other_shares(self):
        laptop = self.laptops["writer"]
        self.assertTrue(found_in(laptop, "/var/lib/kinfs*", "for writer alone"), "the search must be able to find it")
        self.assertEqual(found_in(laptop, "/var/lib/kinfs* /etc/kinfs", "for editor alone"), [])
        self.assertEqual(found_in(laptop, "/var/lib/kinfs-team", "diary"), [])

    def a_reader_only_reads(self):
        laptop = self.laptops["editor"]
        SshServer(self.server).admit(laptop)
        laptop.must("chown", "-R", "editor", "/run/ssh-client")
        STEPS["A reader by SFTP"].insert(-1, ("server", "#", "usermod --password '*' reader"))
        self.assertIn("notes.txt", self.follow("A reader by SFTP")[-1])
        self.assertEqual(self.says(run_as(self.server, "reader", "cat /srv/team/notes.txt"), DONE), NOTES)
        for line in ("echo >> /srv/team/notes.txt", "touch /srv/team/new", "ls /srv/editor"):
            self.says(run_as(self.server, "reader", line), None, "Permission denied")

    def a_colleague_leaves(self):
        laptop = self.laptops["intern"]
        self.assertNotIn("intern", self.follow("A colleague leaves", "intern")[-1])
        self.says(run_as(laptop, "intern", "rm -f /srv/team/notes.txt"), None)
        self.says(run_as(self.laptops["editor"], "editor", "echo later > /srv/team/later.txt; kinfs sync"), DONE)
        self.assertNotEqual(run_as(laptop, "intern", "kinfs sync").returncode, DONE)
        self.assertEqual(read(self.server.path("/srv/team/notes.txt")).decode(), NOTES)
        self.assertEqual(found_in(laptop, "/var/lib/kinfs*", "later.txt"), [])
        wait_until(lambda: self.server.run("kinfs", "status").returncode == DONE, 30,
                   lambda: self.says(self.server.run("kinfs", "status"), None))


if __name__ == "__main__":
    e2e.main()
