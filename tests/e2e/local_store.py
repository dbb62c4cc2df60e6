"""Tests that the contents of local folders stay on their host, survive its crash, and give their space back."""
import json
import os

import lab as e2e
import room
from hosts import SHARED
from joining import DONE, REFUSED
from lab import read, wait_until, write
from room import MIB


class LocalStore(room.Shortly):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.one, self.two = self.hosts.all
        self.init(self.one, "--mount", SHARED)
        self.join(self.two, self.invite(self.one), "--mount", SHARED)
        wait_until(lambda: self.two.run("kinfs", "local", f"{SHARED}/d").returncode == DONE, 30, "the host serves")

    def sent_bytes(self):
        return json.loads(self.two.must("ip", "-j", "-s", "link", "show", "eth0"))[0]["stats64"]["tx"]["bytes"]

    def listed(self):
        return self.one.must("kinfs", "local", "--list", SHARED)

    def used_mib(self):
        return int(self.two.must("du", "-sm", "/var/lib/kinfs/local/blocks").split()[0])

    def test_nothing_is_sent_and_the_space_comes_back(self):
        files = {"d/large": os.urandom(8 * MIB), "d/kept": os.urandom(MIB)}
        files |= {f"d/{number}": os.urandom(16000) for number in range(100)}
        before = self.sent_bytes()
        for name, data in files.items():
            write(self.on(self.two, name), data)
        self.two.must("kinfs", "sync")
        self.assertLess(self.sent_bytes() - before, MIB // 2)
        self.assertFalse(os.path.exists(self.one.path("/var/lib/kinfs/local")))
        self.keep_for_seconds()  # kills the daemons and the mounts
        self.assertGreaterEqual(self.used_mib(), 9)
        del files["d/large"]
        os.unlink(self.on(self.two, "d/large"))
        wait_until(lambda: self.used_mib() <= 2, 90, lambda: f"the space is back: {self.used_mib()} MiB are used")
        for name, data in files.items():
            self.assertEqual(read(self.on(self.two, name)), data)

    def test_a_holder_cannot_leave_and_a_lost_one_keeps_no_folder(self):
        write(self.on(self.two, "d/f"), "the only copy")
        wait_until(lambda: "files on host2" in self.listed(), 10, "host2 is a holder")
        self.two.kill("kinfsd")
        self.two.must("timeout", "9", "sh", "-c", f"sleep 1; ls -l {SHARED}")  # the shared folder is still served
        self.two.start()
        self.two.must("kinfs", "umount", SHARED)
        self.says(self.two.run("kinfs", "leave"), REFUSED, "files in local folders")
        self.two.kill("kinfsd")
        self.one.must("kinfs", "remove-host", "host2", "--force")
        os.rmdir(self.on(self.one, "d"))
        os.makedirs(self.on(self.one, "d"), exist_ok=True)
        wait_until(lambda: "d (empty)" in self.listed(), 10, "host2 is no holder")

    def test_a_removed_folder_is_not_kept_for_a_lost_host(self):
        def holders():
            places = json.loads(self.one.run("kinfs", "copies", "--json").stdout)["not_counted"]
            return [one["host"] for one in places]
        write(self.on(self.two, "d/f"), "the only copy")
        wait_until(lambda: "files on host2" in self.listed(), 10, "host2 is a holder")
        os.rmdir(self.on(self.one, "d"))
        wait_until(lambda: holders() == ["host2"], 10, holders)
        self.two.kill("kinfsd")
        self.one.must("kinfs", "remove-host", "host2", "--force")
        wait_until(lambda: not holders(), 20, holders)


if __name__ == "__main__":
    e2e.main()
