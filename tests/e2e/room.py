"""Tests that all hosts free the space of removed and replaced files, but not that of open ones."""
import errno
import glob
import os
import unittest

from hosts import SHARED, Hosts
from joining import ATTENTION, DONE, UNREACHABLE, Joining
from lab import read, wait_until, write

MIB = 1 << 20
SOON = "reclaim_after_s = 10"


class Shortly(Joining):
    def keep_for_seconds(self):
        """Shortens the time for which unused blocks are kept."""
        for host in self.hosts.all:
            config = host.path("/etc/kinfs/kinfs.toml")
            text = read(config).decode().replace("[cluster]\n", f"[cluster]\n{SOON}\n")
            self.assertIn(SOON, text)
            write(config, text)
        for host in self.hosts.all:
            host.kill("kinfsd", "mount.kinfs")
        for host in self.hosts.all:
            host.start()


class Room(Shortly):
    COUNT = 3

    def used(self):
        return [host.status()["disk"]["block_bytes"] / MIB for host in self.hosts.all]

    def comes_to(self, mib):
        """Waits until all hosts have so many bytes in blocks. The trees over the blocks are small."""
        wait_until(lambda: all(mib <= used < mib + 1 for used in self.used()), 120,
                   lambda: f"{mib} MiB on each host: {self.used()}")

    def test_room_comes_back(self):
        one, two, three = self.hosts.all
        self.init(one, "--mount", SHARED)
        for host in (two, three):
            self.join(host, self.invite(one), "--mount", SHARED)
        self.keep_for_seconds()
        for host in self.hosts.all:
            host.must("kinfs", "history", "--days", "0")
        kept, is_open = os.urandom(3 * MIB), os.urandom(4 * MIB)
        write(self.on(one, "kept"), os.urandom(5 * MIB))
        write(self.on(one, "open"), is_open)
        write(self.on(one, "removed"), os.urandom(6 * MIB))
        self.comes_to(15)
        with open(self.on(two, "open"), "rb") as file:
            write(self.on(two, "kept"), kept)
            os.unlink(self.on(three, "open"))
            os.unlink(self.on(three, "removed"))
            self.comes_to(7)
            write(self.on(one, "later"), os.urandom(2 * MIB))  # freed after all files removed before
            os.unlink(self.on(one, "later"))
            self.comes_to(9)
            self.comes_to(7)
            self.assertEqual(file.read(), is_open)
        self.comes_to(3)
        for host in self.hosts.all:
            self.assertEqual(read(self.on(host, "kept")), kept)
            self.assertGreater(host.status()["removals"]["blocks_reclaimed"], 0)


class FullDisk(Shortly):
    COUNT = 1

    def setUp(self):
        self.hosts = Hosts(self.COUNT, disk_mib=300)
        self.addCleanup(self.hosts.end)

    def fill(self):
        """Writes files until the disk is full. Returns their names."""
        for number in range(100):
            name = self.on(self.hosts[1], f"much {number}")
            try:
                write(name, os.urandom(4 * MIB))
            except OSError as error:
                self.assertEqual(error.errno, errno.ENOSPC)
                os.unlink(name)
                return [f"much {n}" for n in range(number)]
        self.fail("400 MiB were written to a disk of 300")

    def leave_no_room(self, host):
        """Fills the disk completely: larger values first, and again when the store has freed some space."""
        size = 900_000
        for _ in range(2000):
            if host.run("kinfs", "put", os.urandom(8).hex(), stdin=os.urandom(size)).returncode == DONE:
                size = min(900_000, size * 2)
            elif size == 1:
                return
            else:
                size = max(1, size // 16)
        self.fail("there is always room")

    def test_umount_says_what_is_lost(self):
        one = self.hosts[1]
        self.init(one, "--mount", SHARED)
        write(self.on(one, "kept"), "there was room\n")
        one.run("dd", "if=/dev/zero", "of=/var/lib/kinfs/full", "bs=1M")
        with self.assertRaises(OSError) as refused:
            write(self.on(one, "precious"), "and there is none\n")
        self.assertEqual(refused.exception.errno, errno.ENOSPC)
        self.says(one.run("kinfs", "umount", SHARED), UNREACHABLE, "lost", "precious")
        self.assertEqual(glob.glob(one.path("/run/kinfs-lost.*")), [])

    def test_a_shell_hears_of_a_full_disk(self):
        one = self.hosts[1]
        self.init(one, "--mount", SHARED)
        write(self.on(one, "note"), "old\n")
        one.run("dd", "if=/dev/zero", "of=/var/lib/kinfs/full", "bs=1M")
        wait_until(lambda: one.run("bash", "-c", f"echo new >>{SHARED}/note").returncode != 0, 5, "an error")
        shown = read(self.on(one, "note"))
        self.assertIn(b"No space left", one.run("bash", "-c", f"echo more >>{SHARED}/note").stderr)
        self.assertEqual(read(self.on(one, "note")), shown)
        one.must("bash", "-c", f": >{SHARED}/empty")
        wait_until(lambda: "failed_writes" in str(one.status()["problems"]), 15, lambda: str(one.status()))
        self.says(one.run("kinfs", "sync"), ATTENTION, "full disk")
        os.unlink(one.path("/var/lib/kinfs/full"))
        one.must("bash", "-c", f"echo again >>{SHARED}/note")
        self.assertEqual(read(self.on(one, "note")), shown + b"again\n")

    def test_the_database_leaves_room_for_removals(self):
        """It writes each value twice, and the second time only after it has taken the value."""
        one = self.hosts[1]
        self.init(one, "--mount", SHARED)
        for number in range(8):
            os.mkdir(self.on(one, f"folder {number}"))
        self.fill()
        for number in range(8):
            self.leave_no_room(one)
            self.assertGreater(one.status()["disk"]["free"], 4 * MIB)
            os.rmdir(self.on(one, f"folder {number}"))

    def test_removing_files_makes_room(self):
        one = self.hosts[1]
        self.init(one, "--mount", SHARED)
        self.keep_for_seconds()
        write(self.on(one, "small"), "kept\n")
        names = self.fill()
        self.assertGreater(len(names), 10)
        self.says(one.run("kinfs", "status"), ATTENTION, "full: remove files", "close the programs",
                  "- host1 has a full disk")
        for name in names:
            os.unlink(self.on(one, name))
        wait_until(lambda: one.status()["disk"]["block_bytes"] < 80 * MIB, 120, lambda: str(one.status()["disk"]))
        kept = [name for name in names if os.path.exists(self.on(one, ".kinfs/removed/" + os.path.basename(name)))]
        self.assertGreater(len(kept), 2)  # the history gives up only what ends the shortage
        again = self.fill()
        self.assertGreaterEqual(len(again), len(names) - 1)
        self.assertEqual(read(self.on(one, "small")), b"kept\n")
        # Even when there is no space for a row, files and directories can be removed.
        os.unlink(self.on(one, again.pop()))
        os.mkdir(self.on(one, "folder"))
        self.leave_no_room(one)
        os.rmdir(self.on(one, "folder"))
        self.assertNotIn("folder", os.listdir(self.on(one, "")))
        for name in again:
            os.unlink(self.on(one, name))


if __name__ == "__main__":
    unittest.main(verbosity=2)
