"""Tests roaming hosts: they work on their own copy, and the others get what they write in its order."""
import os
import subprocess
import threading
import time

import lab as e2e
from lab import LabTest, must, program, read, wait_until, write

DONE, ATTENTION = 0, 1


class Roaming(LabTest):
    options = ("--roaming",)  # host 1 is near

    def contents(self, host):
        return {name: read(self.path(host, name)).decode() for name in os.listdir(self.path(host))}

    def agree_on(self, files):
        for host in self.lab.each():
            wait_until(lambda: self.contents(host) == files, 5,
                       lambda: f"{files} on host {host}: {self.contents(host)}")

    def test_files_go_both_ways(self):
        files = {}
        for host in self.lab.each():
            files[f"by {host}"] = f"written on {host}"
            write(self.path(host, f"by {host}"), files[f"by {host}"])
        files["large"] = "many blocks " * 100_000
        write(self.path(3, "large"), files["large"])
        self.agree_on(files)

    def test_what_is_written_alone_is_not_lost_with_the_daemon(self):
        files = {f"f{number}": str(number) for number in range(50)}
        files["large"] = "many blocks " * 100_000
        self.lab.cut(3)
        for name, text in files.items():
            write(self.path(3, name), text)
        self.lab.lab("kill", 3)
        self.lab.lab("start", 3)
        self.assertEqual(self.contents(3), files)
        # The mount waits for its own daemon, and turns to no other.
        self.lab.lab("kill", "--daemon", 3)
        waits = subprocess.Popen(["sh", "-c", 'printf late > "$0"', self.path(3, "late")])
        self.lab.lab("start", 3)
        self.assertEqual(waits.wait(), 0)
        files["late"] = "late"
        self.assertEqual(self.contents(3), files)
        self.assertGreaterEqual(self.lab.status(3)["only_here"], len(files))
        # A host that roams may be away.
        wait_until(lambda: b"away" in self.lab.kinfs(1, "status").stdout, 5, "host 3 is away")
        self.assertEqual(self.lab.kinfs(1, "status").returncode, DONE)
        wait_until(lambda: self.lab.kinfs(3, "status").returncode == ATTENTION, 10, "host 3 has changes for the others")
        self.assertEqual(self.lab.status(3)["attention"], ["host3 has changes that have not reached host1"])
        unsent = self.lab.status(3)["unsent"]
        said = self.lab.kinfs(3, "status").stdout.decode()
        self.assertRegex(said, r"\AYour work is not safe yet: \d+ files on host3 have not reached host1")
        self.assertTrue(os.path.lexists(unsent["paths"][0]) and unsent["paths"][0] in said, said)
        done = self.lab.kinfs(3, "sync")
        self.assertEqual(done.returncode, ATTENTION)
        self.assertIn(b"host3 reaches no other host", done.stderr)
        # The line comes back just after the command has begun, as when a laptop wakes up.
        command = [program("kinfs"), "--socket", self.lab.state("host3", "kinfsd.sock"), "sync"]
        with subprocess.Popen(command, stderr=subprocess.PIPE) as syncs:
            self.assertIn(b"looking for the other hosts", syncs.stderr.readline())
            self.lab.heal()
            said = syncs.stderr.read()
        self.assertEqual(syncs.returncode, DONE, said)
        self.assertNotIn(b"reaches no", said)
        self.assertEqual(self.lab.status(3)["only_here"], 0)
        self.agree_on(files)

    def test_a_near_mount_turns_to_no_roaming_host(self):
        write(self.path(1, "file"), "old")
        self.agree_on({"file": "old"})
        self.lab.cut(2, 3)
        write(self.path(1, "file"), "new")
        self.lab.lab("kill", "--daemon", 1)
        self.lab.heal()
        time.sleep(1)  # tidy: allow sleep, the mount answers from its memory until its lease ends
        with subprocess.Popen(["cat", self.path(1, "file")], stdout=subprocess.PIPE) as reads:
            with self.assertRaises(subprocess.TimeoutExpired):
                reads.wait(3)
            self.lab.lab("start", 1)
            self.assertNotEqual(reads.stdout.read(), b"old")  # it fails if the start takes long
        self.agree_on({"file": "new"})

    def test_a_branch_never_comes_before_its_commits(self):
        git = ("git", "-C", self.path(3), "-c", "user.name=a", "-c", "user.email=a@b", "-c", "safe.directory=*")
        must(*git, "init", "-q", "-b", "main")
        ended = threading.Event()
        missing, seen = [], set()

        def look():
            branch = self.path(1, ".git/refs/heads/main")
            while not ended.is_set():
                commit = read(branch).decode().strip() if os.path.exists(branch) else ""
                if not commit or commit in seen:
                    continue
                seen.add(commit)
                if not os.path.exists(self.path(1, ".git/objects", commit[:2], commit[2:])):
                    missing.append(commit)
        looks = threading.Thread(target=look)
        looks.start()
        try:
            for number in range(15):
                write(self.path(3, "file"), str(number))
                must(*git, "add", "file")
                must(*git, "commit", "-q", "-m", str(number))
            last = must(*git, "rev-parse", "HEAD").decode().strip()
            wait_until(lambda: last in seen, 5, "the last commit on host 1")
        finally:
            ended.set()
            looks.join()
        self.assertEqual(missing, [])

    def test_who_roams_changes_while_programs_work(self):
        refused = self.lab.kinfs(2, "nodes", "host1", "--roaming", "yes")
        self.assertIn(b"host1 is the only host of this cluster that does not roam", refused.stderr)
        files = {f"f{number}": str(number) for number in range(200)}
        writes = subprocess.Popen(["sh", "-c", 'for i in $(seq 0 199); do printf %s $i > "$0/f$i"; sleep 0.01; done',
                                   self.path(2)])
        for answer in ("no", "yes"):
            done = self.lab.kinfs(1, "nodes", "host2", "--roaming", answer)
            self.assertEqual(done.returncode, DONE, done.stderr)
        self.assertIn(b"roams", done.stdout)
        self.assertEqual(writes.wait(), 0)
        self.agree_on(files)


if __name__ == "__main__":
    e2e.main()
