"""Imports one tree on two hosts whose user has different numbers, and ejects it on both. Nothing may differ then.

Prints the time and the peak memory of each step. --tree names the tree, such as Debian's unpacked linux-source, which
is only read. --every 10 takes each tenth file of it.
"""
import argparse
import os
import re
import sys

import lab as e2e
from hosts import SHARED
from joining import Joining
from lab import must, read, write
from sample_tree import plant

TREE, EVERY = None, 1
HOURS = 6 * 3600


class RoundTrip(Joining):
    COUNT = 2

    def measure(self, host, *arguments):
        """Runs kinfs. The peaks of the daemon and the mount are those since their start."""
        host.must("time", "-o", "/srv/used", "-f", "%e %M", "kinfs", *arguments, timeout=HOURS)
        seconds, kib = read(host.path("/srv/used")).split()
        peaks = {"kinfs": int(kib)}
        for name in ("kinfsd", "mount.kinfs"):
            for pid in host.pids(name):
                peak = re.search(rb"VmHWM:\s*(\d+)", read(f"/proc/{pid}/status"))
                peaks[name] = max(peaks.get(name, 0), int(peak[1]))
        print(f"{host.name} {arguments[0]:5} {float(seconds):8.1f} s; peak MiB: " +
              ", ".join(f"{name} {peak / 1024:.0f}" for name, peak in peaks.items()), flush=True)

    def test_a_tree_comes_out_as_it_went_in(self):
        one, two = self.hosts.all
        tree, names = TREE or self.hosts.directory + "/tree", self.hosts.directory + "/names"
        if not TREE:
            plant(tree)
            for folder, line in (("by-name", "/build/"), ("by-pattern", "/*")):
                os.makedirs(f"{tree}/{folder}/build")
                write(f"{tree}/{folder}/.gitignore", line + "\n")
                write(f"{tree}/{folder}/build/program", "each host imports its own")
                must("touch", "-d", "2001-01-01", f"{tree}/{folder}", f"{tree}/{folder}/build")
        leaves = sorted(must("find", tree, "(", "!", "-type", "d", "-o", "-empty", ")", "-printf", r"%P\0")
                        .split(b"\0")[:-1])[::EVERY]
        write(names, b"\0".join(leaves))
        # Both copies come from one, so that their folders have the same times.
        model = self.hosts.directory + "/model"
        must("rsync", "-aHAXS0", f"--files-from={names}", tree + "/", model, timeout=HOURS)
        os.utime(model, (0, 1_000_000_000))
        print(f"\n{len(leaves)} files, {must('du', '-sm', model).split()[0].decode()} MiB", flush=True)
        owners = {one: "--chown=1000:1000", two: "--chown=1001:1001"}
        for host, owner in owners.items():
            host.keep_etc_apart()
            host.must("rsync", "-aHAXS", owner, model + "/", SHARED, timeout=HOURS)
        imports = ["--mount", SHARED, "--import", "--yes"]
        self.measure(one, "init", *imports)
        self.measure(two, "join", self.invite(one), *imports, "--uidmap", "1000:1001", "--gidmap", "1000:1001")
        for host in owners:
            self.measure(host, "sync")
        for host, owner in owners.items():
            self.measure(host, "eject", "--suid", SHARED)
            self.assertNotEqual(host.run("mountpoint", SHARED).returncode, 0)
            self.assertEqual(host.must("rsync", "-naHAXc", "--itemize-changes", "--delete", owner, model + "/", SHARED,
                                       timeout=HOURS), "")


if __name__ == "__main__":
    arguments = argparse.ArgumentParser()
    arguments.add_argument("--tree", type=os.path.abspath)
    arguments.add_argument("--every", type=int, default=EVERY)
    known, sys.argv[1:] = arguments.parse_known_args()
    TREE, EVERY = known.tree, known.every
    e2e.main()
