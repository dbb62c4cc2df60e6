"""Tests that a job costs no more flushes and bytes than it needs."""
import os
import unittest

import lab as e2e
from hosts import SHARED
from joining import Joining
from lab import Lab, must, read, write

KIB = 1 << 10


class Flushes(unittest.TestCase):
    def test_an_fsync_flushes_the_disk_once(self):
        lab = self.enterContext(Lab(1))
        data, image = lab.state("host1", "data"), os.path.join(lab.directory, "disk")
        lab.lab("kill", 1)
        must("truncate", "-s", "2G", image)
        must("mkfs.ext4", "-q", "-d", data, image)
        must("mount", "-o", "loop,noinit_itable", image, data)
        self.addCleanup(must, "umount", "-l", data)
        os.chmod(data, 0o700)
        os.unlink(lab.state("host1", "key.disk"))  # the data has moved to another disk
        lab.lab("start", 1)
        disk = os.stat(data).st_dev

        def flushes():
            return int(read(f"/sys/dev/block/{os.major(disk)}:{os.minor(disk)}/stat").split()[15])
        with open(lab.at(1, "log"), "ab", buffering=0) as log:
            before = flushes()
            for _ in range(150):
                log.write(b"x" * 100)
                os.fsync(log.fileno())
        self.assertIn(flushes() - before, range(150, 200))


class Line(Joining):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.server, self.laptop = self.hosts.all
        self.init(self.server, "--mount", SHARED)

    def add_laptop(self):
        self.join(self.laptop, self.invite(self.server), "--mount", SHARED, "--roaming")
        self.laptop.must("kinfs", "sync")

    def received(self):
        return self.laptop.status()["line"]["bytes_received"]

    def test_a_new_laptop_gets_no_past_states_of_a_database(self):
        with open(self.on(self.server, "table"), "wb", buffering=0) as table:
            table.write(os.urandom(1024 * KIB))
            for page in range(200):
                os.pwrite(table.fileno(), os.urandom(4 * KIB), page * 37 % 256 * 4 * KIB)
                os.fsync(table.fileno())
        self.add_laptop()
        self.assertTrue(read(self.on(self.laptop, "table")) == read(self.on(self.server, "table")))
        self.assertLess(self.received(), 6000 * KIB)

    def test_the_past_of_one_file_comes_without_that_of_its_folder(self):
        write(self.on(self.server, "notes"), "the text")
        for name in [f"job{n}" for n in range(2000)]:
            write(self.on(self.server, name), os.urandom(200))
            os.unlink(self.on(self.server, name))
        os.unlink(self.on(self.server, "notes"))
        self.add_laptop()
        for command in "log", "restore":
            before = self.received()
            self.laptop.must("kinfs", command, f"{SHARED}/notes")
            self.assertLess(self.received() - before, 60 * KIB, command)
        self.assertEqual(read(self.on(self.laptop, "notes")), b"the text")


if __name__ == "__main__":
    e2e.main()
