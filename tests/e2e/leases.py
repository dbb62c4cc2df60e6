"""Tests the read leases of near hosts: mounts answer from memory, and no look is stale."""
import json
import os
import signal
import time

import lab as e2e
from lab import LabTest, must, read, wait_until, write


class Leases(LabTest):
    def process(self, host, kind):
        return json.loads(must(e2e.program("kinfs"), "lab", "status", "--json", self.lab.root))["hosts"][host - 1][kind]

    def count(self, *kinds):
        """Returns how many requests of these kinds the mount of host 2 has got or sent."""
        return self.lab.requests(2, *kinds)

    def wait_for_lease(self):
        def is_in_memory():
            before = self.count("gets", "scans", "readdir")
            for name in os.listdir(self.path(2)):
                read(self.path(2, name))
            return not os.path.exists(self.path(2, "absent")) and self.count("gets", "scans", "readdir") == before
        wait_until(is_in_memory, 30, "host 2 answers from its memory")

    def setUp(self):
        super().setUp()
        write(self.path(1, "file"), "old")
        self.wait_for_lease()

    def look_after_each_change(self, there):
        here = self.path(2)
        for number in range(1, 100):
            self.assertFalse(os.path.exists(here + "/new"))
            write(there + "/new", "x")
            self.assertIn("new", os.listdir(here))
            self.assertEqual(os.stat(here + "/new").st_size, 1)
            write(there + "/new", "y" * number)
            self.assertEqual(os.stat(here + "/new").st_size, number)
            os.rename(there + "/new", there + "/file")
            self.assertFalse(os.path.exists(here + "/new"))
            self.assertEqual(read(here + "/file"), b"y" * number)
            self.assertEqual(os.listdir(here), ["file"])

    def test_no_look_is_stale(self):
        self.look_after_each_change(self.path(1))

    def test_a_second_mount_of_the_host(self):
        second = self.lab.at("second")
        os.mkdir(second)
        self.addCleanup(os.rmdir, second)
        self.assertEqual(self.lab.kinfs(2, "mount", "home", second).returncode, 0)
        self.addCleanup(self.lab.kinfs, 2, "umount", second)
        self.look_after_each_change(os.path.join(second, self.folder))
        self.wait_for_lease()

    def test_while_one_host_is_away(self):
        self.lab.cut(3)
        time.sleep(1)  # tidy: allow sleep, the length of its last lease
        self.wait_for_lease()
        self.look_after_each_change(self.path(1))

    def test_a_listing_that_is_read_again_through_one_descriptor(self):
        folder = os.open(self.path(2), os.O_RDONLY)
        self.addCleanup(os.close, folder)
        for name in ("first", "second"):
            self.assertNotIn(name, os.listdir(folder))
            write(self.path(1, name), "")
            wait_until(lambda: name in os.listdir(folder), 1, "the new name")

    def test_a_stopped_holder_delays_writers_once(self):
        for kind in ("daemon", "mount"):
            process = self.process(2, kind)
            self.wait_for_lease()
            os.kill(process, signal.SIGSTOP)
            try:
                took = []
                for number in range(100):
                    began = time.monotonic()
                    write(self.path(1, "file"), f"{kind} {number}")
                    took.append(time.monotonic() - began)
                    time.sleep(0.01)  # tidy: allow sleep, the pace of the writer
            finally:
                os.kill(process, signal.SIGCONT)
            self.assertEqual(read(self.path(2, "file")).decode(), f"{kind} 99")
            print(f"a stopped {kind} delayed a write by {max(took):.2f} s")
            self.assertLess(max(took), 1.2)
            self.assertLess(sorted(took)[-2], 0.3)

    def test_the_kernel_forgets_attributes_when_the_lease_is_lost(self):
        os.stat(self.path(2, "file"))
        self.lab.lab("kill", "--daemon", 2)
        self.addCleanup(self.lab.lab, "start", 2)
        write(self.path(1, "file"), "longer")
        time.sleep(1)  # tidy: allow sleep, the promised second
        self.assertEqual(os.stat(self.path(2, "file")).st_size, 6)


if __name__ == "__main__":
    e2e.main()
