#!/usr/bin/env python3
"""Measures a roaming host behind a slow line, and the same host when it is cut off.

    KINFS_BIN=build/release/bin tests/bench/slow_line.py [--ms 20] [--near 2] [--rounds 3] [--scale 0.25]

It needs root, git, and Debian's vde-switch and vde-wirefilter. Each round makes new hosts. The table has medians, but
the longest times: until the near hosts have all of a workload on their disks, and from the close of a file until a
near host shows it.
"""
import argparse
import collections
import contextlib
import os
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Iterator

from bench import Source, StolenTime, short
from workloads import WORKLOADS, Place, put

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
from hosts import SHARED, Host, Hosts  # noqa: E402
from lab import wait_until  # noqa: E402

MEASURED = ("untar", "cat-all-warm", "git-commit", "git-status", "create", "save")
STREAM_FILES = 3000

Figures = dict[tuple[str, str], list[float]]  # (workload, column) -> one value for each round


class PlaceOnHost(Place):
    """Runs programs in the host's namespaces, because git cannot work below /proc."""

    def __init__(self, host: Host, folder: str, source: Source, scale: float) -> None:
        super().__init__(host.path(folder), host.directory, source, scale)
        self.host, self.folder = host, folder

    def shell(self, command: str, timeout: float = 600) -> str:
        inside = ["bash", "-e", "-o", "pipefail", "-c", f"cd {self.folder}; {command}"]
        return super().shell(shlex.join(self.host.enter + inside), timeout)


@contextlib.contextmanager
def slow_line(hosts: Hosts, host: Host, round_trip_ms: float) -> Iterator[None]:
    """Leads all traffic of `host` through a delay. The host is cut off afterwards."""
    hosts.at_switch("ip", "link", "add", "far", "up", "type", "bridge")
    for tap, bridge in (("far-end", "far"), ("near-end", "lan")):
        hosts.at_switch("ip", "tuntap", "add", tap, "mode", "tap")
        hosts.at_switch("ip", "link", "set", tap, "master", bridge, "up")
    hub = os.path.join(hosts.directory, "hub")
    with contextlib.ExitStack() as stack:
        def start(*command: str) -> None:
            process = stack.enter_context(subprocess.Popen(["nsenter", "-t", str(hosts.switch.pid), "-n", *command],
                                                           stdin=subprocess.PIPE, stdout=subprocess.DEVNULL))
            stack.callback(process.kill)
        start("vde_switch", "--hub", "--tap", "far-end", "--sock", hub)
        wait_until(lambda: os.path.exists(hub + "/ctl"), 5, "vde_switch has started")
        start("wirefilter", "--vde-plug", f"{hub}:tap://near-end", "--delay", str(round_trip_ms / 2))
        hosts.at_switch("ip", "link", "set", f"port{host.number}", "master", "far")
        yield


def seconds_to_hand_over(laptop: Host) -> float:
    began = time.monotonic()
    wait_until(lambda: laptop.status()["only_here"] == 0, 120, "the near hosts have all")
    return time.monotonic() - began


def longest_way(laptop: Host, near: Host) -> float:
    """Writes files as fast as it can. Returns how long a near host needed at most to show one of each hundred."""
    def path(host: Host, number: int) -> str:
        return host.path(f"{SHARED}/stream/{number}")

    def shown(number: int) -> float:
        wait_until(lambda: os.path.getsize(path(near, number)) == 500, 120, f"file {number} is on {near.name}")
        return time.monotonic()
    os.mkdir(laptop.path(f"{SHARED}/stream"))
    samples = []
    with ThreadPoolExecutor(1) as watcher:
        for number in range(1, STREAM_FILES + 1):
            put(path(laptop, number), b"x" * 500)
            if number % 100 == 0:
                samples.append((time.monotonic(), watcher.submit(shown, number)))
    return max(seen.result() - closed for closed, seen in samples)


def measure(laptop: Host, column: str, source: Source, scale: float, figures: Figures) -> None:
    place = PlaceOnHost(laptop, f"{SHARED}/{column}", source, scale)
    os.mkdir(place.root)
    for name, _, _, _, work in WORKLOADS:
        if name not in MEASURED:
            continue
        began = time.perf_counter()
        figures[name, column].append(work(place) / (time.perf_counter() - began))
        if column == "connected":
            figures[name, "handed over"].append(seconds_to_hand_over(laptop))


def one_round(options: argparse.Namespace, source: Source, figures: Figures) -> None:
    with Hosts(options.near + 1) as hosts:
        first, laptop = hosts[1], hosts[options.near + 1]
        # TCP would go by the fast line for ten seconds, if the laptop joined first.
        with slow_line(hosts, laptop, options.ms):
            first.must("kinfs", "init", "--mount", SHARED)
            for host in hosts.all[1:]:
                host.must("kinfs", "join", first.must("kinfs", "invite").strip(), "--mount", SHARED,
                          *(["--roaming"] if host is laptop else []))
            laptop.must("kinfs", "sync")
            measure(laptop, "connected", source, options.scale, figures)
            figures["stream", "way"].append(longest_way(laptop, first))
        wait_until(lambda: sum(h["state"] == "up" for h in laptop.status()["hosts"]) == 1, 30, "the laptop is cut off")
        measure(laptop, "alone", source, options.scale, figures)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ms", type=float, default=20, help="there and back (20)")
    parser.add_argument("--near", type=int, default=2, help="how many near hosts there are (2)")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=0.25, help="share of the files and of the calls (0.25)")
    options = parser.parse_args()
    if not all(map(shutil.which, ("git", "vde_switch", "wirefilter"))):
        parser.error("to be installed first: apt-get install git vde-switch vde-wirefilter")
    figures: Figures = collections.defaultdict(list)
    stolen = StolenTime()
    with tempfile.TemporaryDirectory(prefix="kinfs-bench-scratch-", dir="/var/tmp") as scratch:
        source = Source(scratch, options.scale)
        for _ in range(options.rounds):
            one_round(options, source, figures)
    print(f"| workload | {options.ms:g} ms away | cut off | ratio | handed over, s |\n|---|---:|---:|---:|---:|")
    for name in MEASURED:
        connected, alone = (statistics.median(figures[name, column]) for column in ("connected", "alone"))
        cells = connected, alone, connected / alone, max(figures[name, "handed over"])
        print(f"| {name} | {' | '.join(map(short, cells))} |")
    print(f"\nfrom close(2) to a near host: {short(max(figures['stream', 'way']))} s")
    print(f"stolen by the host of this machine: {stolen}")


if __name__ == "__main__":
    main()
