"""Counts the calls, bytes and hashes of writes on one of three near hosts. commit_test.cc counts the syncs."""
import collections
import contextlib
import json
import os
import random
import sys
import time

import lab as e2e
from small_writes import FRAMING_BYTES, counters

MIB = 1 << 20


class Counts(e2e.LabTest):
    def totals(self):
        out = collections.Counter(calls=self.lab.requests(1, "gets", "scans", "puts", "blocks_put", "blocks_got"),
                                  puts=self.lab.requests(1, "puts"))
        for host in self.lab.each():
            daemon = counters(self.lab.state(f"host{host}", "kinfsd.sock"))
            out["line"] += daemon["transport"]["bytes_sent"] + FRAMING_BYTES * daemon["transport"]["sent"]
            out["hashed_by_daemons"] += daemon["daemon"]["hashed_bytes"]
        for host in json.loads(e2e.kinfs("lab", "status", "--json", self.lab.root).stdout)["hosts"]:
            out["read_by_daemons"] += int(e2e.read(f"/proc/{host['daemon']}/io").split()[1])
        return out

    @contextlib.contextmanager
    def each_of(self, operations, **most):
        before = self.totals()
        yield
        each = {name: (total - before[name]) / operations for name, total in self.totals().items()}
        print(each, file=sys.stderr)
        for name, limit in most.items():
            self.assertTrue(0 < each[name] <= limit, f"{name} is {each[name]}, and may be {limit}")

    def test_a_large_write_and_small_ones(self):
        content = bytearray(os.urandom(64 * MIB))
        with open(self.path(1, "file"), "wb", buffering=0) as file:
            with self.each_of(len(content), hashed_by_daemons=0.5):
                file.write(content)
                os.fsync(file.fileno())
            with self.each_of(600, calls=1.4, hashed_by_daemons=32 << 10, read_by_daemons=160 << 10):
                for offset in random.Random(1).choices(range(0, len(content), 4096), k=600):
                    content[offset:offset + 4096] = data = os.urandom(4096)
                    os.pwrite(file.fileno(), data, offset)
                    os.fsync(file.fileno())
        self.assertTrue(e2e.read(self.path(3, "file")) == content)

    def test_appends_to_small_files(self):
        """A host that has just read holds a lease, and gets a whole copy of each row that it is slow to sync."""
        time.sleep(9)  # tidy: allow sleep, the length of these leases; the start of the lab reads too
        lines = [os.urandom(100) for _ in range(125)]
        with self.each_of(4 * len(lines), calls=1.1, line=3000):
            for log in "abcd":
                with open(self.path(1, log), "ab", buffering=0) as file:
                    for line in lines:
                        file.write(line)
                        os.fsync(file.fileno())
        self.assertEqual(e2e.read(self.path(3, "d")), b"".join(lines))

    def test_saves(self):
        """O_EXCL takes a put of its own. The timer may tell of a close just before its rename does."""
        for mode, puts in ("wb", 2), ("xb", 3):
            with self.each_of(200, puts=puts + 0.1):
                for save in range(200):
                    with open(self.path(1, f".{mode}{save}"), mode, buffering=0) as file:
                        file.write(text := os.urandom(16384))
                        os.fsync(file.fileno())
                    os.rename(file.name, self.path(1, "document"))
            self.assertEqual(e2e.read(self.path(3, "document")), text)


if __name__ == "__main__":
    e2e.main()
