"""Tests a cluster of more than eight hosts, and laptops that meet without a server."""
import os
import subprocess
import unittest

import lab as e2e
from lab import Lab, LabTest, must, read, wait_until, write

DONE, ATTENTION = 0, 1


def check_team(test: unittest.TestCase, lab: Lab, host: int) -> None:
    """Checks that a near host hears of all folders, and works in all of them while it is cut off."""
    folders = [f"team/{number}" for number in range(30)]
    for folder in folders:
        os.makedirs(lab.at(1, folder))
    test.assertEqual(lab.kinfs(host, "sync").returncode, DONE)
    told = os.path.join(lab.directory, "told")
    command = ["inotifywait", "-mr", "-e", "create", "--format", "%w%f", "-o", told, lab.at(host, "team")]
    with subprocess.Popen(command, stderr=subprocess.PIPE) as watcher:
        try:
            test.assertTrue(any(b"established" in line for line in watcher.stderr))
            wait_until(lambda: write(lab.at(1, "team", os.urandom(4).hex()), "") or read(told), 20, "a first event")
            for folder in folders:
                write(lab.at(1, folder, "note"), folder)
            wait_until(lambda: read(told).count(b"/note") == len(folders), 20, lambda: read(told))
        finally:
            watcher.terminate()
    lab.cut(host)
    for folder in folders:
        test.assertEqual(read(lab.at(host, folder, "note")).decode(), folder)
        write(lab.at(host, folder, "answer"), "apart")
    for writer in (1, host):
        write(lab.at(writer, folders[0], "note"), f"by {writer}")
    lab.heal()
    for folder in folders:
        lab.hold({"answer": "apart"}, folder, 20, hosts=(1, 2), only=False)
    wait_until(lambda: lab.status(host)["conflicts"] == 1, 20, "the index has the conflict")


class NineHosts(LabTest):
    hosts = 9

    def test_a_near_host_has_all_names(self):
        check_team(self, self.lab, 9)


class LaptopsMeet(LabTest):
    options = ("--roaming",)  # host 1 is the server

    def git(self, host, *words):
        return must("git", "-c", "user.name=test", "-c", "user.email=test@kinfs.invalid", *words, cwd=self.path(host))

    def meet(self, host, other):
        done = self.lab.kinfs(host, "sync")
        self.assertEqual(done.returncode, ATTENTION, done)
        self.assertIn(f"host{host} is in sync with host{other}, but reaches no near host".encode(), done.stderr)

    def test_moves_and_removals_are_mended_without_the_server(self):
        def shell(host, script):
            return must("sh", "-ec", script, cwd=self.path(host)).decode().split()

        def is_mended(host):
            found = shell(host, "find . -type f -printf '%f\\n' | sort; cat h h2 || true")
            return found == ["a", "b", "d", "h", "h2", "new", "edit", "edit"]

        shell(2, "mkdir A B D G; touch A/a B/b D/d G/g h")
        for host in (2, 3):
            self.assertEqual(self.lab.kinfs(host, "sync").returncode, DONE)
        self.lab.lab("kill", 1)
        self.lab.cut(3)
        shell(2, "mv D D2; mv A B; rm -r G; ln h h2")
        shell(3, "mv D D3; mv B A; touch G/new; echo edit >> h")
        self.lab.heal()
        self.meet(2, 3)
        wait_until(lambda: is_mended(2) and is_mended(3), 30, lambda: shell(3, "find"))
        self.lab.lab("start", 1)
        wait_until(lambda: self.lab.kinfs(3, "sync").returncode == DONE and is_mended(1), 30, lambda: shell(1, "find"))

    def test_one_laptop_takes_the_work_of_both_home(self):
        self.lab.cut(1)
        self.git(2, "init", "-q")
        for host, other in ((2, 3), (3, 2)):
            write(self.path(host, f"slides{host}"), os.urandom(3 << 20))
            for number in range(100):
                write(self.path(host, f"{host}-{number}"), f"{host}: {number}")
            self.git(host, "add", ".")
            self.git(host, "commit", "-qm", f"by {host}")
            self.meet(host, other)
        self.lab.lab("kill", 2)
        self.lab.heal()
        self.assertIn(b"host3 is in sync with host1\n", self.lab.kinfs(3, "sync").stderr)
        self.lab.cut(3)
        self.assertEqual(self.git(1, "log", "--format=%s"), b"by 3\nby 2\n")
        self.git(1, "fsck", "--strict")
        self.assertEqual(self.git(1, "status", "--short"), b"")
        self.lab.lab("start", 2)
        self.lab.heal()
        self.assertEqual(self.lab.kinfs(2, "sync").returncode, DONE)
        self.assertEqual(self.lab.status(1)["conflicts"], 0)


if __name__ == "__main__":
    e2e.main()
