"""Tests that a power cut leaves each file as an old or a new version, on a host that is cut off.

    power_cuts.py [--cuts N] [--seed N]

The host has an ext4 image as its disk. While a program saves files, the host's processes are stopped, the kernel is
made to write some of the store's files and not others, and the file system is shut down without any further write.
"""
import contextlib
import fcntl
import hashlib
import os
import random
import signal
import struct
import subprocess
import threading
import unittest

import lab as e2e
from lab import Lab, must, read, wait_until, write

CUTS = e2e.number_of("--cuts", 6)  # for each kind of host
SEED = e2e.number_of("--seed", 1)
LEDGER, LEDGER_HEAD = "ledger", 30_000  # only its head changes, in place, so its blocks are patches
DOCUMENTS = [f"document{n}" for n in range(6)] + [LEDGER]
SIZES = (100, 20_000, 300_000, 1_500_000)
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


def content(name, save):
    """Each save has other bytes in each block, and says which one it is."""
    head = f"{name} {save}\n".encode()
    if name == LEDGER:
        return (head + hashlib.shake_128(head).digest(LEDGER_HEAD))[:LEDGER_HEAD] + b"rest" * 100_000
    return head + hashlib.shake_128(head).digest(SIZES[save % len(SIZES)])


class Saver(threading.Thread):
    """Saves in the ways in which programs do, until it is told to end, or a call fails."""

    def __init__(self, folder, dice, first):
        super().__init__(daemon=True)
        self.folder, self.dice, self.save = folder, dice, first
        self.synced = {}
        self.ends = threading.Event()

    def run(self):
        try:
            while not self.ends.is_set():
                self.save += 1
                self.save_one(self.dice.choice(DOCUMENTS[:-1]), self.dice.random())
                self.change_ledger()
        except OSError:
            pass

    def change_ledger(self):
        with open(os.path.join(self.folder, LEDGER), "r+b", buffering=0) as file:
            file.write(content(LEDGER, self.save)[:LEDGER_HEAD])
            if self.save % 25 == 0:
                os.fsync(file.fileno())
                self.synced[LEDGER] = self.save

    def save_one(self, name, how):
        path, data = os.path.join(self.folder, name), content(name, self.save)
        if how < 0.1:
            write(os.path.join(self.folder, f"new{self.save}"), content(f"new{self.save}", self.save))
        elif how < 0.55:
            aside = os.path.join(self.folder, f".{name}.{self.save if how < 0.3 else 'tmp'}")
            write(aside, data)
            os.rename(aside, path)
        else:
            with open(path, "wb") as file:
                file.write(data)
                file.flush()
                if how > 0.97:
                    os.fsync(file.fileno())
                    self.synced[name] = self.save


class PowerCuts(unittest.TestCase):
    def begin(self, *options):
        self.dice = random.Random(SEED)
        self.lab = self.enterContext(Lab(3, options))
        self.data = self.lab.state("host3", "data")
        self.image = os.path.join(self.lab.directory, "disk")
        self.lab.lab("kill", 3)
        must("truncate", "-s", "2G", self.image)
        must("mkfs.ext4", "-q", "-E", "lazy_itable_init=1,lazy_journal_init=1", "-d", self.data, self.image)
        self.mount_disk()
        self.addCleanup(subprocess.run, ["umount", "-l", self.data], capture_output=True)
        os.chmod(self.data, 0o700)
        self.lab.lab("start", 3)
        self.synced = dict.fromkeys(DOCUMENTS, 2)
        for name in DOCUMENTS:
            write(self.lab.at(1, name), content(name, 2))
        self.settle()

    def mount_disk(self):
        must("mount", "-o", "loop,noinit_itable", self.image, self.data)

    def settle(self):
        self.lab.heal()
        wait_until(lambda: all(one["safe"] and not one["database"]["incomplete"]
                               for one in map(self.lab.status, self.lab.each())), 60,
                   lambda: str([self.lab.status(h)["attention"] for h in self.lab.each()]))
        self.assertEqual(self.lab.kinfs(3, "sync").returncode, 0)
        must("sync", "-f", self.data)

    def cut_power(self, saver):
        """Starts no program while the mount stands still: it would wait to close the saver's file."""
        pids = [pid for pid, arguments in e2e.processes_of(self.lab.root) if "/host3/" in arguments]
        saver.ends.set()  # else it would go on in the bare mount point
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        for folder, _, names in os.walk(self.data):
            for name in names:
                if self.dice.random() < (0.8 if name.endswith(".log") else 0.3):
                    with contextlib.suppress(FileNotFoundError), open(os.path.join(folder, name), "rb") as file:
                        os.fsync(file.fileno())
        disk = os.open(self.data, os.O_RDONLY)
        fcntl.ioctl(disk, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(disk)
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):  # a child may have ended with its parent
                os.kill(pid, signal.SIGKILL)
        saver.join()
        self.lab.lab("kill", 3)
        wait_until(lambda: e2e.run("umount", self.data).returncode == 0, 10, "the disk is free")
        # The namespaces of other tests may keep the old file system alive.
        must("cp", "--sparse=always", self.image, self.image + ".new")
        os.replace(self.image + ".new", self.image)
        os.unlink(self.lab.state("host3", "kinfsd.sock.run"))  # it lies in memory on a real host

    def check(self, host):
        """Returns the number of files."""
        names = [name for name in self.lab.names(host) if not name.startswith(".")]
        self.assertEqual([name for name in names if not name.startswith("new")], DOCUMENTS, f"on host {host}")
        for name in names:
            data = read(self.lab.at(host, name))
            save = int(data.split(b"\n")[0].split()[1])
            self.assertTrue(data == content(name, save), f"{name} on host {host} is not save {save}")
            self.assertGreaterEqual(save, self.synced.get(name, 0), f"{name} on host {host}")
        return len(names)

    def live_through_cuts(self):
        save = 2
        for cut in range(1, CUTS + 1):
            self.lab.cut(3)
            saver = Saver(self.lab.at(3), random.Random(self.dice.random()), save)
            saver.start()
            self.addCleanup(saver.ends.set)
            goal = save + self.dice.randrange(5, 40)
            wait_until(lambda: saver.save >= goal, 60, f"{goal} saves")
            self.cut_power(saver)
            save = saver.save
            self.synced.update(saver.synced)
            self.mount_disk()
            self.lab.lab("start", 3)
            self.check(3)
            if cut % 10 == 0 or cut == CUTS:
                self.settle()
                for host in self.lab.each():
                    self.check(host)
                for name in set(self.lab.names(3)) - set(DOCUMENTS):
                    os.unlink(self.lab.at(3, name))

    def test_a_roaming_host(self):
        self.begin("--roaming")
        self.live_through_cuts()

    def test_a_near_host(self):
        self.begin()
        self.live_through_cuts()


if __name__ == "__main__":
    e2e.main()
