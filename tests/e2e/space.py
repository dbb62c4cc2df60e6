"""Tests that a full data disk gets the space of small files back, without a restart."""
import errno
import os
import unittest

from hosts import SHARED, Hosts
from joining import ATTENTION, DONE, REFUSED, Joining
from lab import read, wait_until, write

MIB = 1 << 20
DATA = "/var/lib/kinfs"
NOISE = os.urandom(16_000)


class SmallDisk(Joining):
    def setUp(self):
        self.hosts = self.enterContext(Hosts(1, disk_mib=400))
        self.one = self.hosts[1]
        self.init(self.one, "--mount", SHARED)

    def second_host(self):
        two = self.hosts.add(2)
        self.join(two, self.invite(self.one), "--mount", SHARED)
        wait_until(lambda: self.one.is_whole() and two.is_whole(), 30, "the join has ended")
        return two

    def free_mib(self):
        disk = os.statvfs(self.one.path(DATA))
        return disk.f_bavail * disk.f_frsize // MIB

    def leave_free(self, mib):
        self.one.must("fallocate", "-l", f"{self.free_mib() - mib}M", DATA + "/other")


class SpaceComesBack(SmallDisk):
    def fill(self, folder="d", days=0):
        """Writes small files until the disk takes no more. Returns their names."""
        self.one.must("kinfs", "history", SHARED, "--days", str(days))
        os.makedirs(self.on(self.one, folder), exist_ok=True)
        names = []
        with self.assertRaises(OSError) as refused:
            while True:
                write(self.on(self.one, f"{folder}/{len(names)}"), NOISE)
                names.append(f"{folder}/{len(names)}")
        self.assertEqual(refused.exception.errno, errno.ENOSPC)
        self.assertGreater(self.free_mib(), 32)
        return names

    def remove(self, names, host=None):
        for name in names:
            os.unlink(self.on(host or self.one, name))

    def has_room_again(self, mib=180):
        wait_until(lambda: self.free_mib() >= mib, 60, lambda: self.one.must("sh", "-c", f"df {DATA}; ls -sR {DATA}"))

    def test_after_overwrites(self):
        names = self.fill()
        for name in names[::4] + names[1::4] + names[2::4]:
            write(self.on(self.one, name), "short")
        self.has_room_again()
        self.assertEqual({read(self.on(self.one, name)) for name in names[3::4]}, {NOISE})

    def test_with_a_history(self):
        self.remove(self.fill(days=30))
        self.has_room_again(140)

    def test_in_a_local_folder(self):
        self.one.must("kinfs", "local", SHARED + "/own")
        self.remove(self.fill("own"))
        self.has_room_again()

    def test_after_another_program_has_taken_the_last_byte(self):
        names = self.fill()
        self.says(self.one.run("dd", "if=/dev/zero", f"of={DATA}/other", "bs=64k"), 1, "No space")
        self.remove(names[::4] + names[1::4] + names[2::4])
        self.has_room_again(64)

    def test_after_removals_on_another_host(self):
        two = self.second_host()
        self.one.must("kinfs", "history", SHARED, "--days", "0")
        names = [str(number) for number in range(6000)]
        for name in names:
            write(self.on(two, name), NOISE)
        self.leave_free(50)
        self.remove(names, two)
        self.has_room_again(135)


class Forgetting(SmallDisk):
    def test_a_full_host_tells_of_forgotten_bytes_until_they_are_wiped(self):
        def has_secret():
            return self.one.run("grep", "-rqaF", secret, DATA + "/db").returncode == 0

        def is_told():
            return "forgotten_bytes" in [problem["kind"] for problem in self.one.status()["problems"]]

        two = self.second_host()
        secret = os.urandom(12).hex()
        write(self.on(two, "key"), secret)
        write(self.on(two, "key"), "clean")
        two.must("kinfs", "sync")
        wait_until(has_secret, 10, "host1 has the file")
        self.leave_free(100)
        self.hosts.cut(self.one)
        wait_until(lambda: not two.is_whole(), 20, "host2 misses host1")
        self.says(two.run("kinfs", "forget", SHARED + "/key"), DONE, "host1 is away")
        self.hosts.heal(self.one)
        wait_until(is_told, 30, "host1 reports the bytes")
        self.says(self.one.run("kinfs", "forget", SHARED), ATTENTION, "may stay on host1: its disk is too full")
        os.unlink(self.one.path(DATA + "/other"))
        wait_until(lambda: not is_told(), 90, "the purge")
        wait_until(lambda: not has_secret(), 10, "the old files are gone")


class WithoutHoles(Joining):
    COUNT = 1

    def test_a_new_host_refuses_the_disk_and_an_existing_one_warns(self):
        one = self.hosts[1]
        one.must("mount", "-t", "ramfs", "none", DATA)
        self.says(one.run("kinfs", "init"), REFUSED, "cannot punch holes")
        self.assertEqual(os.listdir(one.path(DATA)), [])
        one.must("umount", DATA)
        self.init(one, "--mount", SHARED)
        self.assertNotIn("holes", one.must("kinfs", "status"))
        one.kill("kinfsd", "mount.kinfs")
        one.must("mount", "-t", "ramfs", "none", DATA + "/blocks")
        one.start()
        self.says(one.run("kinfs", "status"), None, "has no holes")


if __name__ == "__main__":
    unittest.main(verbosity=2)
