"""Tests the progress of long commands, on a terminal and in a pipe, and the logs of a clean restart."""
import json
import os
import re
import signal

import lab as e2e
from hosts import SHARED, Hosts
from lab import read, wait_until, write
from laptop import ATTENTION, DONE, MIB, WithLaptop, on
from terminal import Running

SLOW = ("root", "tbf", "rate", "4mbit", "burst", "32k", "latency", "100ms")
FIGURES = r": \d+ %, [\d.]+ [KM]iB/s, \d+ (s|min|h \d+ min) left"
ERASE = "\r\x1b[K"


def write_photos(host, count=120):
    for number in range(count):
        write(on(host, f"photo{number}"), os.urandom(100_000))


class Progress(WithLaptop):
    def slow_down(self, receiver):
        self.port = ("dev", f"port{receiver.number}")
        self.hosts.at_switch("tc", "qdisc", "add", *self.port, *SLOW)

    def follow(self, host, command, stage):
        """Runs the command on a terminal and in a pipe. The line stays slow until both have shown all figures."""
        command = [*host.enter, "kinfs", *command]
        with Running(command) as screen:
            screen.expect(stage)
            with Running(command, None) as piped:
                screen.expect(rf"\r{stage}{FIGURES}\x1b\[K")
                piped.expect(rf"kinfs: {stage}{FIGURES}\n")
                self.hosts.at_switch("tc", "qdisc", "del", *self.port, "root")
                self.assertEqual((screen.end(), piped.end()), (DONE, DONE), piped.text)
        self.assertNotRegex(piped.text, "[\r\x1b]")
        self.assertNotRegex(screen.text, r"[^\r]\x1b\[K(?!\r)", "the line is erased before other text, and at the end")

    def test_first_copy_and_sync(self):
        self.begin(1)
        server, laptop = self.near[0], self.hosts.add(2)
        write_photos(server)
        self.slow_down(laptop)
        laptop.must("kinfs", "join", server.must("kinfs", "invite").strip(), "--mount", SHARED, "--roaming")
        wait_until(lambda: laptop.status()["safe"], 10, laptop.status)
        self.assertRegex(laptop.must("kinfs", "status"), r"\AYour work is on host1. host2 is getting its first copy")
        self.follow(laptop, ["sync"], "waiting: making the first copy")
        self.slow_down(server)
        write(on(laptop, "film"), os.urandom(12 * MIB))
        self.follow(laptop, ["sync"], "waiting: sending changes")
        self.assertEqual(laptop.must("kinfs", "sync"), "", "progress goes to standard error")

    def test_pin_of_one_file(self):
        self.begin(1)
        server, laptop = self.near[0], self.add_laptop(room_mib=1)
        write(on(server, "first"), os.urandom(2 * MIB))
        wait_until(lambda: laptop.status()["own_copy"]["short_of_room"], 30, "the room is used up")
        laptop.must("kinfs", "sync")
        write(on(server, "film"), os.urandom(12 * MIB))
        laptop.must("kinfs", "sync")
        self.slow_down(laptop)
        self.follow(laptop, ["pin", f"{SHARED}/film"], "waiting: fetching pinned files")

    def test_leave(self):
        self.hosts = self.enterContext(Hosts(2))
        one, two = self.hosts.all
        one.must("kinfs", "init", "--copies", "1", "--mount", SHARED)
        self.join(two)
        write_photos(one, 240)
        one.must("kinfs", "umount", SHARED)
        self.slow_down(two)
        self.follow(one, ["leave"], "copying data to the other hosts")

    def test_restore(self):
        self.begin(1)
        host, film = self.near[0], os.urandom(5 * MIB)
        write(on(host, "film"), film)
        os.unlink(on(host, "film"))
        slowly = ["strace", "-o", "/dev/null", "-e", "trace=pwrite64", "-e", "inject=pwrite64:delay_exit=150ms"]
        restore = ["kinfs", "restore", f"{SHARED}/film", "--to", f"{SHARED}/film"]
        with Running([*host.enter, *slowly, *restore], (24, 35)) as screen:
            self.assertEqual(screen.end(), DONE, screen.text)
        self.assertRegex(screen.text, FIGURES)
        self.assertIn(ERASE + "Restored ", screen.text)
        self.assertLess(max(map(len, re.findall(r"\r([^\r\n]*)\x1b\[K", screen.text))), 35)
        self.assertTrue(read(on(host, "film")) == film)

    def test_scrub(self):
        self.begin(1)
        write_photos(self.near[0], 400)  # the daemon reads about 100 blocks a second
        done = self.near[0].run("kinfs", "scrub")
        self.assertRegex(done.stderr, rb"checking the stored data: \d+ %, [\d.]+ rows and blocks/s, .* left\n")
        self.assertRegex(done.stdout, rb"\A.* 0 were damaged.*\n\Z")

    def test_a_paused_host_names_the_way_out(self):
        self.begin(1)
        laptop = self.add_laptop()
        laptop.must("kinfs", "pause")
        done = laptop.run("kinfs", "sync")
        self.assertEqual(done.returncode, ATTENTION)
        self.assertRegex(done.stderr, b"host2 is paused.*kinfs resume")
        self.assertRegex(laptop.run("kinfs", "status", "-v").stdout, b"\npaused .*kinfs resume")


class CleanRestart(e2e.LabTest):
    def test_no_daemon_and_no_mount_logs_a_warning(self):
        lab = self.lab
        write(self.path(1, "film"), os.urandom(MIB))
        pid = json.loads(lab.lab("status", "--json"))["hosts"][0]["daemon"]
        os.kill(pid, signal.SIGTERM)
        wait_until(lambda: pid not in dict(e2e.processes_of(lab.root)), 20, "the daemon has stopped")
        write(self.path(1, "note"), "through another host")
        wait_until(lambda: b"does not answer" in read(lab.state("host2", "kinfsd.log")), 30, "host2 has noticed")
        lab.lab("start", 1)
        wait_until(lambda: os.listdir(self.path(1)) and b"answers again" in read(lab.state("host1", "mount.log")), 30,
                   "the mount is back")
        self.assertEqual(lab.kinfs(1, "sync").returncode, DONE)
        for host in lab.each():
            for name in ("kinfsd.log", "mount.log"):
                log = read(lab.state(f"host{host}", name)).decode()
                self.assertRegex(log, r"\binfo\b")
                self.assertNotRegex(log, r"\b(warning|error|critical)\b")


if __name__ == "__main__":
    e2e.main()
