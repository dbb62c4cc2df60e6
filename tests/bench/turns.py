#!/usr/bin/env python3
"""Times the work that gets no write lease, because a second near host is in use.

    tests/bench/turns.py [--rounds 3] BIN...

Each BIN is a folder with the programs of one build. The table has medians, in files a second.
"""
import argparse
import collections
import contextlib
import os
import statistics
import subprocess
import sys
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
from http_lab import running  # noqa: E402
from lab import Lab, write  # noqa: E402

SECONDS = 2
READER = "import time\nwhile True:\n    open('0').read()\n    time.sleep(0.001)"  # tidy: allow sleep, its pace
# The hosts that write, and the program that runs in the same folder on host 2.
WORKLOADS = {"two hosts write by turns": ((1, 2), ()),
             "one writes, one reads": ((1,), (sys.executable, "-c", READER)),
             "one writes, one watches": ((1,), ("inotifywait", "--monitor", "--quiet", "."))}


def files_a_second(lab: Lab, folder: str, writers: tuple[int, ...], beside: tuple[str, ...]) -> float:
    os.mkdir(lab.at(1, folder))
    write(lab.at(1, folder, "0"), "first")
    other = running(*beside, cwd=lab.at(2, folder), stdout=subprocess.DEVNULL) if beside else contextlib.nullcontext()
    with other:
        time.sleep(1)  # tidy: allow sleep, until both hosts have their leases
        files, began = 0, time.perf_counter()
        while time.perf_counter() - began < SECONDS:
            files += 1
            write(lab.at(writers[files % len(writers)], folder, str(files)), bytes(1024))
        return files / (time.perf_counter() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("builds", nargs="+", metavar="BIN")
    options = parser.parse_args()
    rates = collections.defaultdict(list)
    for build in options.builds * options.rounds:
        lab = Lab().start(os.path.abspath(build))
        try:
            for title, workload in WORKLOADS.items():
                rates[title, build].append(files_a_second(lab, title, *workload))
        finally:
            lab.stop()
    print(f"| files/s | {' | '.join(options.builds)} |\n|---|{'---:|' * len(options.builds)}")
    for title in WORKLOADS:
        print(f"| {title} | {' | '.join(f'{statistics.median(rates[title, one]):.0f}' for one in options.builds)} |")


if __name__ == "__main__":
    main()
