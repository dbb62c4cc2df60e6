"""Tests that small writes with fsync cost at most five times their bytes, plus 2 KiB each, on each line and each disk.

Usage: small_writes.py [--mib N] [--writes N]; the long run has 1024 and 10000. """
import json
import os
import random
import socket
import struct
import sys

import lab as e2e

MIB = e2e.number_of("--mib", 72)  # the tree has two levels
WRITES = e2e.number_of("--writes", 150)
APPENDS = 2000
FRAMING_BYTES = 90  # at most, that encryption adds to a message


def counters(path):
    """Asks the daemon at that socket for its counters, which no command prints."""
    # A ClientHeader of wire.proto: version, id, format, time to live, and the request.
    header = b"\x08\x02\x20\x01\x60\x07\x6d" + struct.pack("<I", 10_000) + b"\x82\x01\x0c\x3a\x0a\x0a\x08counters"
    with socket.socket(socket.AF_UNIX) as daemon, daemon.makefile("rb") as answers:
        daemon.connect(path)
        daemon.sendall(struct.pack("<II", len(header), 0) + header)
        answer = answers.read(struct.unpack("<II", answers.read(8))[0]).decode("latin-1")
    return json.JSONDecoder().raw_decode(answer, answer.rindex("{", 0, answer.index('"node"')))[0]


class Near(e2e.LabTest):
    """By their names the short cases run first: RocksDB would rewrite the data of a long one at their cost."""
    absent = 3

    def data_bytes(self, host):
        """Returns the size of the files that hold a host's blocks, rows and history."""
        sizes = [os.path.getsize(os.path.join(folder, name))
                 for folder, _, names in os.walk(self.lab.state(f"host{host}")) for name in names
                 if os.path.basename(folder) in ("db", "blocks")]
        return sum(sizes)

    def spent(self):
        """Waits until all hosts have everything. Returns the bytes that each has received and stored so far."""
        e2e.wait_until(lambda: all(self.lab.status(h)["hints"] == 0 for h in (2, 1, 3)), 120, "no hints")
        out = {}
        for host in self.lab.each():
            transport = counters(self.lab.state(f"host{host}", "kinfsd.sock"))["transport"]
            out[f"line to {host}"] = transport["bytes_received"] + FRAMING_BYTES * transport["received"]
            out[f"disk of {host}"] = e2e.wait_until(lambda: self.data_bytes(host), 5, "a data directory")
        return out

    def check(self, mib, offsets, length, away=()):
        content = bytearray(os.urandom(mib << 20))
        with open(self.path(2, "file"), "wb", buffering=0) as file:
            self.assertEqual(file.write(content), len(content))
            os.fsync(file.fileno())
            before = self.spent()
            self.lab.cut(*away)
            for offset in offsets:
                content[offset:offset + length] = data = os.urandom(length)
                os.pwrite(file.fileno(), data, offset)
                os.fsync(file.fileno())
        if away:
            e2e.kinfs("lab", "heal", self.lab.root)  # in the long run it gives up waiting; spent() waits on
        each = {name: (spent - before[name]) // len(offsets) for name, spent in self.spent().items()}
        print(f"bytes for each write of {length}: {each}", file=sys.stderr)
        self.assertLessEqual(max(each.values()), 5 * length + 2048, each)
        self.assertGreater(each["disk of 3"], length)
        self.lab.agree(["file"], self.folder)
        with open(self.path(3, "file"), "rb", buffering=0) as file:
            for offset in random.Random(2).sample(offsets, 50):
                self.assertEqual(os.pread(file.fileno(), 5000, offset), content[offset:offset + 5000])
        for host in (1, 3):
            self.assertTrue(e2e.read(self.path(host, "file")) == content, f"the file differs on host {host}")

    def test_log(self):
        self.check(1, [(1 << 20) + 100 * i for i in range(APPENDS)], 100)

    def test_random_writes(self):
        self.check(MIB, random.Random(1).choices(range(0, MIB << 20, 4096), k=WRITES), 4096)

    def test_with_a_host_away(self):
        self.check(16, random.Random(1).choices(range(0, 16 << 20, 4096), k=WRITES), 4096, away=[self.absent])

    def test_one_block(self):
        self.check(1, random.Random(1).choices(range(0, 256 << 10, 4096), k=100), 4096)


class Roaming(Near):
    options = ("--roaming",)
    absent = 2  # the writer


if __name__ == "__main__":
    e2e.main()
