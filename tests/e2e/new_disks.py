"""Gives two of three hosts an empty disk, one after the other, each as soon as `kinfs status` allows it. Then the third
host, the only one that kept its disk, is killed: every file must still be there, whole.

    new_disks.py [--files N]
"""
import hashlib
import os
import shutil
import sys
import time

import lab as e2e
from lab import SLACK, LabTest, read, wait_until, write

FILES = e2e.number_of("--files", 300)
PER_FOLDER = 500
GREEN_S = 600


def content_of(number):
    """Returns the bytes of a file. Each twentieth is larger than a block."""
    block = hashlib.sha256(str(number).encode()).digest()
    return block * (12_000 if number % 20 == 0 else 1 + number % 50)


class NewDisks(LabTest):
    def place(self, host, number):
        return self.path(host, str(number // PER_FOLDER), str(number))

    def safe(self, host):
        return self.lab.status(host)["safe"]

    def replace_disk(self, host, watcher):
        """Empties the disk of a host, and waits until `kinfs status` on `watcher` says that all is well."""
        self.lab.lab("kill", host)
        shutil.rmtree(self.lab.state(f"host{host}", "data"))
        self.lab.lab("start", host)
        began = time.monotonic()
        wait_until(lambda: self.safe(watcher), GREEN_S, lambda: str(self.lab.status(watcher)))
        print(f"host {host} has a new disk: safe after {time.monotonic() - began:.1f} s", file=sys.stderr)

    def test_one_after_the_other(self):
        for folder in range((FILES + PER_FOLDER - 1) // PER_FOLDER):
            os.mkdir(self.path(1, str(folder)))
        wait_until(lambda: all(len(os.listdir(self.path(h))) == len(os.listdir(self.path(1))) for h in (2, 3)), 5,
                   "the folders are on all hosts")
        for number in range(FILES):
            write(self.place(1 + number % 3, number), content_of(number))
        wait_until(lambda: self.safe(1), 30 * SLACK, lambda: str(self.lab.status(1)))
        self.replace_disk(2, watcher=1)
        self.replace_disk(3, watcher=2)
        self.lab.lab("kill", 1)
        for host in (2, 3):
            wrong = [n for n in range(FILES) if read(self.place(host, n)) != content_of(n)]
            self.assertEqual(wrong, [], f"on host {host}")
        self.lab.lab("start", 1)

    def test_each_block_comes_once(self):
        for number in range(12):
            write(self.path(1, f"film{number}"), os.urandom(8 << 20))
        wait_until(lambda: self.safe(1), 30 * SLACK, lambda: str(self.lab.status(1)))
        self.replace_disk(3, watcher=3)
        status = self.lab.status(3)
        self.assertGreaterEqual(status["disk"]["block_bytes"], 96 << 20)
        self.assertLess(status["line"]["bytes_received"], 1.5 * status["disk"]["block_bytes"])


class LostBlock(LabTest):
    hosts = 1

    def command(self, *words):
        env = {**os.environ, "KINFS_SOCKET": self.lab.state("host1", "kinfsd.sock")}
        done = e2e.kinfs(*words, env=env)
        return done.returncode, done.stdout.decode()

    def test_a_file_that_no_host_can_give_is_named(self):
        os.mkdir(self.path(1, "music"))
        write(self.path(1, "music", "song"), content_of(20))
        write(self.path(1, "music", "whole"), content_of(40))
        e2e.must("sync", self.path(1, "music", "whole"))  # else a start takes the damage for a power cut
        self.assertEqual(self.command("scrub")[0], 0)
        self.lab.lab("kill", 1)
        segment = self.lab.state("host1", "data", "blocks", "0000000001.blocks")
        content = read(segment)
        at = content.index(content_of(20)[:1000])
        write(segment, content[:at] + b"damaged" + content[at + 7:])
        self.lab.lab("start", 1)
        path = f"/{self.folder}/music/song"
        with self.assertRaisesRegex(OSError, "Input/output"):
            read(self.path(1, "music", "song"))
        for command in ("status", "scrub", "status"):
            code, words = self.command(command)
            self.assertEqual(code, 1)
            self.assertIn(f"{path}: a part of it is on no host", words)
            self.assertNotIn("whole", words)
        os.unlink(self.path(1, "music", "song"))
        wait_until(lambda: "no host" not in self.command("scrub")[1], 10, "nothing is lost any more")


if __name__ == "__main__":
    e2e.main()
