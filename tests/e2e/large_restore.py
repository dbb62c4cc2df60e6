"""Copies a large tree to one host, makes a snapshot, and restores the tree in each way. Watches the mount's memory.

    large_restore.py [--files N | --tree DIR] [--most-mib 400]

The tree has N generated files, or is a folder such as Debian's unpacked linux-source, which is only read.
"""
import argparse
import os
import re
import sys
import time
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import read, write

OPTIONS = argparse.Namespace()
HOURS = 6 * 3600


def plant(top: str, count: int) -> None:
    """The paths are about as long as those of the Linux source, and a folder has as many files."""
    for number in range(count):
        folder = f"{top}/subsystem{number // 4096}/driver{number // 256}/part{number // 16}"
        os.makedirs(folder, exist_ok=True)
        write(f"{folder}/file{number}.c", os.urandom(50).hex())


class LargeRestore(unittest.TestCase):
    def step(self, *command: str) -> None:
        began = time.monotonic()
        self.host.must(*command, timeout=HOURS)
        states = [read(f"/proc/{pid}/status") for pid in self.host.pids("mount.kinfs")]
        self.peak_mib = max(int(re.search(rb"VmHWM:\s*(\d+)", state)[1]) for state in states) >> 10
        print(f"{' '.join(command)[:60]:60} {time.monotonic() - began:6.0f} s; peak {self.peak_mib} MiB", flush=True)

    def test_the_mount_stays_small(self) -> None:
        hosts = self.enterContext(Hosts(1))
        self.host, model, tree = hosts[1], OPTIONS.tree or hosts.directory + "/model", SHARED + "/tree"
        if not OPTIONS.tree:
            plant(model, OPTIONS.files)
        self.host.must("kinfs", "init", "--mount", SHARED)
        self.step("cp", "-a", model, tree)
        self.step("kinfs", "snapshot", "create", "whole", tree)
        self.step("kinfs", "restore", "--at", "whole", "--exact", tree)
        self.step("rm", "-r", tree)
        self.step("kinfs", "restore", "--at", "whole", "--dry-run", tree)
        self.step("kinfs", "restore", tree)
        self.assertEqual(self.host.must("rsync", "-naOc", "--itemize-changes", "--delete", model + "/", tree,
                                        timeout=HOURS), "")
        self.assertLess(self.peak_mib, OPTIONS.most_mib)


if __name__ == "__main__":
    arguments = argparse.ArgumentParser()
    arguments.add_argument("--files", type=int, default=79_000)
    arguments.add_argument("--tree", type=os.path.abspath)
    arguments.add_argument("--most-mib", type=int, default=400)
    _, sys.argv[1:] = arguments.parse_known_args(namespace=OPTIONS)
    e2e.main()
