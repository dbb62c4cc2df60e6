"""A virtual machine is paused again and again while its programs write. The test plays the hypervisor's clock."""
import concurrent.futures
import fcntl
import os
import time
import unittest

import lab as e2e
from hosts import SHARED, Host, Hosts
from lab import read, wait_until, write

CLOCK = "/sys/class/rtc/rtc0"
PAUSES = 5


class Guest(Host):
    def own_folders(self):
        return super().own_folders() + ["mount -t tmpfs kinfs-clock /sys/class", f"mkdir -p {CLOCK}",
                                        f"echo rtc-pl031 >{CLOCK}/name", f"echo 0 >{CLOCK}/since_epoch"]

    def pause_often(self):
        for day in range(1, PAUSES + 1):
            time.sleep(1)  # tidy: allow sleep, the programs work meanwhile
            write(self.path(CLOCK + "/next"), str(day * 86400))
            os.replace(self.path(CLOCK + "/next"), self.path(CLOCK + "/since_epoch"))
            wait_until(lambda day=day: self.log().count(" serves: ") > day, 30, self.log)


class PausedMachine(unittest.TestCase):
    def check(self, *options):
        hosts = self.enterContext(Hosts(2, kind=Guest))
        server, guest = hosts.all
        server.must("kinfs", "init", "--mount", SHARED)
        guest.must("kinfs", "join", server.must("kinfs", "invite").strip(), "--mount", SHARED, *options)
        top, lines = guest.path(SHARED), b""
        guest.must("kinfs", "local", SHARED + "/build")
        with concurrent.futures.ThreadPoolExecutor() as pool, open(top + "/log", "ab", buffering=0) as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            pauses = pool.submit(guest.pause_often)
            while not pauses.done():
                line = b"%d\n" % len(lines)
                lines += line
                log.write(line)
                os.fsync(log.fileno())
                write(top + "/build/output", line)
                write(top + "/notes.new", line)
                os.replace(top + "/notes.new", top + "/notes")
            pauses.result()
        for host in (guest, server):
            wait_until(lambda h=host: h.run("kinfs", "sync").returncode == 0, 60, "the hosts are in sync")
            self.assertCountEqual(os.listdir(host.path(SHARED)), ["build", "log", "notes"])
            self.assertEqual((read(host.path(SHARED + "/log")), read(host.path(SHARED + "/notes"))), (lines, line))
        self.assertEqual((os.listdir(top + "/build"), read(top + "/build/output")), (["output"], line))
        self.assertEqual(guest.log().count("has missed"), PAUSES)

    def test_no_call_fails_and_no_sibling_appears(self):
        self.check()

    def test_the_same_holds_on_a_roaming_host(self):
        self.check("--roaming")


if __name__ == "__main__":
    e2e.main()
