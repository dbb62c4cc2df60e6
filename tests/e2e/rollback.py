"""A virtual machine is put back to a snapshot with its memory, after it has gone on writing. Needs qemu."""
import base64
import glob
import json
import os
import time
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import read, wait_until
from virtual_machine import VirtualMachine

STOP = "pid=$(pgrep -nx kinfsd); kill $pid; pidwait -x kinfsd || true"  # the machine has one daemon
START = "kinfsd >>/var/log/kinfsd.log 2>&1 & until test -e /run/kinfs/kinfsd.sock; do sleep 0.2; done"


class Rollback(unittest.TestCase):
    def set_up(self, *options):
        self.hosts = self.enterContext(Hosts(1))
        self.host, self.machine = self.hosts[1], self.enterContext(VirtualMachine(self.hosts, *options))
        self.host.must("kinfs", "init", "--mount", SHARED)
        self.machine.must(f"kinfs join {self.host.must('kinfs', 'invite').strip()} --name guest --mount {SHARED}")
        self.machine.must(rf"""printf '[http]\nlisten = "127.0.0.1:7980"\n' >>/etc/kinfs/kinfs.toml; {STOP}; {START}""")
        self.token = self.host.must("kinfs", "token", "create", "--volume", "counters").strip()
        self.additions = 0
        self.sync()
        self.work("first")

    def sync(self):
        self.machine.must("until kinfs sync >/dev/null 2>&1; do :; done")

    def work(self, word, times=1):
        urls = " 127.0.0.1:7980/v1/counters/visits" * times
        self.machine.must(f"cd {SHARED}; for i in $(seq {times}); do echo {word} >notes; done; "
                          f"echo {word} >{word}; ln {word} {word}.link; "
                          f"kinfs put key {word}; kinfs counter add visits 1; "
                          f"curl -fsS -H 'Authorization: Bearer {self.token}' -d 1 {urls}")
        self.additions += times + 1

    def expect(self, *words):
        """The file and the key must have exactly these versions."""
        self.sync()
        top = self.host.path(SHARED)

        def notes():
            return sorted(read(path).decode().strip() for path in glob.glob(top + "/notes*"))
        wait_until(lambda: notes() == sorted(words), 5, lambda: f"the file has {words}: {notes()}")
        values = self.host.run("kinfs", "get", "--all", "--json", "key").stdout.splitlines()
        self.assertCountEqual([base64.b64decode(json.loads(one)["value"]).decode() for one in values], words)
        self.assertEqual(int(self.host.must("kinfs", "counter", "get", "visits")), self.additions)
        for word in words:
            self.assertEqual((read(f"{top}/{word}.link").decode(), os.stat(f"{top}/{word}").st_nlink), (word + "\n", 2))

    def test_writes_without_a_network_become_siblings(self):
        self.set_up()
        self.machine.control("savevm running")
        self.machine.must(STOP)
        self.machine.control("savevm stopped")
        self.machine.must(START)
        self.work("undone", 100)
        words = ["undone"]
        self.expect(*words)
        for snapshot in ("running", "running", "stopped"):
            self.machine.plug(False)
            self.machine.control("loadvm " + snapshot)
            self.assertLess(int(self.machine.must("date +%s")), time.time() - 3, "its clock must be old too")
            if snapshot == "stopped":
                self.machine.must(START)
            words.append(f"{snapshot}{len(words)}")
            self.work(words[-1], 20 // len(words))
            self.machine.plug(True)
            self.expect(*words)

    def test_writes_after_a_sync_stay_if_no_clock_tells(self):
        self.set_up("-rtc", "clock=vm")
        self.machine.control("savevm running")
        self.work("undone", 100)
        self.expect("undone")
        self.machine.control("loadvm running")
        self.sync()
        self.work("later")
        self.expect("later")


if __name__ == "__main__":
    e2e.main()
