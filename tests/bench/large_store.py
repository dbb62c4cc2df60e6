#!/usr/bin/env python3
"""Measures whether the upkeep of a host follows the changes, or the size of its store.

    cmake --build build/release --target kinfs-fill-bench
    KINFS_BIN=build/release/bin tests/bench/large_store.py [--files 5000000]

It needs root. One host gets a tenth of the files, and then another gets all of them (fill_bench.cc); five million
files have 2 TB, but take little disk. The cost of a step is the processor time of the daemon until it is calm again,
without what it takes when it is calm. The first start reads the whole store, as after an upgrade. The daemon is then
killed, and started as after a reboot. Exits with 1 if any later step costs more than twice as much in the larger store,
or a daemon takes more than 500 MiB. Five million files take about two hours, most of them for the first start.
"""
import argparse
import contextlib
import os
import re
import statistics
import subprocess
import sys
import time
from typing import Callable, Iterator

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
from lab import Lab, must, program, read, wait_until, write  # noqa: E402

KEEP_SECONDS = 10  # the setting reclaim_after_s; no step of the upkeep waits longer than that for the one before
CALM_SECONDS = 2 * KEEP_SECONDS
CHECKPOINT_SECONDS = 61 - CALM_SECONDS  # a daemon renews its checkpoint within a minute
CALM_SHARE = 0.02  # of a core; the scrub takes less
LEAST_SECONDS = 0.05  # less than that is noise
ROUNDS = 3
MOST_RATIO, MOST_MIB = 2, 500
FIRST, FIRST_MEMORY, MEMORY = "first start, processor s", "its peak, MiB", "the daemon's peak, MiB"


def processor_seconds(pid: int) -> float:
    """Includes the threads that have ended. The clock is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def peak_mib(pid: int) -> float:
    return int(re.findall(rb"VmHWM:\s+(\d+)", read(f"/proc/{pid}/status"))[0]) / 1024


def until_calm(pid: int, before: float, began: float) -> float:
    """Returns the cost of what began at `began`, when the daemon had used `before` seconds."""
    while True:
        earlier = processor_seconds(pid)
        time.sleep(CALM_SECONDS)  # tidy: allow sleep, any question would be work
        used = processor_seconds(pid)
        if (share := (used - earlier) / CALM_SECONDS) < CALM_SHARE and time.monotonic() - began > 2 * CALM_SECONDS:
            return max(0.0, used - before - share * (time.monotonic() - began))


def cost(pid: int, step: Callable[[], object]) -> float:
    before, began = processor_seconds(pid), time.monotonic()
    step()
    return until_calm(pid, before, began)


def seconds_of(step: Callable[[], object]) -> float:
    began = time.monotonic()
    step()
    return time.monotonic() - began


def measure_start(lab: Lab, pid: int) -> dict[str, float]:
    """The daemon has just been started."""
    began = time.monotonic()
    wait_until(lambda: lab.kinfs(1, "status", "--json").stdout, 120, "the daemon serves")
    return {"start, until it serves, s": time.monotonic() - began, "start, processor s": until_calm(pid, 0, began)}


def measure_running(lab: Lab, pid: int) -> dict[str, float]:
    out = measure_start(lab, pid)
    folder = lab.at(1, "files", "0", "1")
    if not read(f"{folder}/10").startswith(b"block 0 of file 110\n") or len(os.listdir(folder)) != 100:
        sys.exit(f"large_store.py: {folder} does not show what was filled in")
    out["save of 200 bytes, processor s"] = cost(pid, lambda: write(f"{folder}/1", os.urandom(200)))
    out["save of 4 MiB, processor s"] = cost(pid, lambda: write(f"{folder}/20", os.urandom(4 << 20)))
    out["kinfs status, s"] = statistics.median(seconds_of(lambda: lab.kinfs(1, "status")) for _ in range(9))
    out[MEMORY] = peak_mib(pid)
    return out


@contextlib.contextmanager
def running(lab: Lab, config: str) -> Iterator[int]:
    """Starts the daemon without the file that vouches for its last run, and gives its pid."""
    os.remove(re.findall(r'^socket = "(.*)"', read(config).decode(), re.M)[0] + ".run")
    with open(lab.state("host1", "kinfsd.log"), "ab") as log, \
            subprocess.Popen([program("kinfsd"), "--config", config], stderr=log) as daemon:
        try:
            yield daemon.pid
        finally:
            daemon.kill()


def measure_rounds(lab: Lab, config: str) -> dict[str, float]:
    """Returns medians, because now and then a step pays for a compaction of what many others have written."""
    rounds = []
    for _ in range(ROUNDS):
        with running(lab, config) as pid:
            rounds.append(measure_running(lab, pid))
        print(rounds[-1], file=sys.stderr)
    return {row: (max if row == MEMORY else statistics.median)(one[row] for one in rounds) for row in rounds[0]}


def measure(files: int) -> dict[str, float]:
    with Lab(1) as lab:
        must(program("kinfs"), "lab", "kill", "--daemon", lab.root, "1")
        must(program("kinfs-fill-bench"), lab.state("host1", "data"), str(files), timeout=3600)
        config = lab.state("host1", "kinfsd.toml")  # `kinfs lab start` would write it anew
        write(config, read(config).decode().replace("[cluster]\n", f"[cluster]\nreclaim_after_s = {KEEP_SECONDS}\n"))
        must(program("kinfsd"), "--config", config, "--check-config")
        with running(lab, config) as pid:
            first = {FIRST: until_calm(pid, 0, time.monotonic()), FIRST_MEMORY: peak_mib(pid)}
            time.sleep(CHECKPOINT_SECONDS)  # tidy: allow sleep, nothing shows that a checkpoint is written
        return first | measure_rounds(lab, config)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=5_000_000, help="of the larger store")
    files = parser.parse_args().files
    if files < 2000:
        parser.error("--files must be at least 2000")
    small, large = measure(files // 10), measure(files)
    print(f"{'files':32}{files // 10:>11,}{files:>11,}{'ratio':>7}")
    ratios = {row: max(large[row], LEAST_SECONDS) / max(small[row], LEAST_SECONDS) for row in small}
    for row, ratio in ratios.items():
        print(f"{row:32}{small[row]:11.2f}{large[row]:11.2f}{ratio:7.1f}")
    worst = max(ratio for row, ratio in ratios.items() if row not in (FIRST, FIRST_MEMORY, MEMORY))
    return int(max(large[FIRST_MEMORY], large[MEMORY]) > MOST_MIB or worst > MOST_RATIO)


if __name__ == "__main__":
    sys.exit(main())
