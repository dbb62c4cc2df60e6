#!/usr/bin/env python3
"""Measures file systems beside each other: kinfs near and roaming, GlusterFS with three replicas, a FUSE pass-through.

    tests/bench/run [--lan] [--rounds 3] [--scale 0.25] [--peers kinfs,roaming,...] [--only NAME,...] [--out FOLDER]

In each round every peer is brought up afresh, measured and taken down before the next has its turn, each round another
one first, so that what the machine does meanwhile meets all of them. A figure counts only when it is true on all hosts:
after each workload that writes, whatever waits to be handed over is waited for, and the tree as another host sees it is
compared with the one that was written. Figures of other runs, and of other machines, cannot be compared with these.

Each workload is repeated until it has taken --seconds. With --lan, a round trip takes 0.3 ms more, and an fsync 5 ms.

A peer is a program (peers/NAME; kinfs: peer-script): up, down, mountpoint, version, and where there are more hosts
than one, mountpoint_other (the same directory as another host sees it), settle (returns when all replicas have what
was written) and round_trips (how many requests the mount has sent so far, a number). A peer with the word restart
is restarted before each read of the large file, so that it remembers nothing of having written it. One with the word
rest gets a pause before each workload that writes, since the comparison has just used another host.
"""
import argparse
import contextlib
import datetime
import hashlib
import json
import os
import platform
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

from workloads import WORKLOADS, Place

HERE = os.path.dirname(os.path.abspath(__file__))
PEERS = {"kinfs": os.path.join(HERE, "peer-script"), "roaming": os.path.join(HERE, "peer-script"),
         "glusterfs": os.path.join(HERE, "peers", "glusterfs"),
         "passthrough": os.path.join(HERE, "peers", "passthrough")}
SETTINGS = {"roaming": {"KINFS_BENCH_ROAMING": "1"}}  # for the program of a peer
READS = {"ls-lR-cold", "ls-lR-warm", "cat-all-cold", "cat-all-warm", "git-status", "read-1M-cold",
         "read-4k-random-cold", "stat"}
NEEDS = {name: needs for name, _, _, needs, _ in WORKLOADS}
WORK = {name: work for name, _, _, _, work in WORKLOADS}
IN_PLACE = READS | {"write-4k-random-fsync"}  # these need no new folder for a repeat
AFTER_RESTART = {"read-1M-cold", "read-4k-random-cold"}
NOTES = {"round_trips": "round trips a unit", "lag_s": "seconds until all hosts have it"}  # further columns


class Peer:
    """One file system, by its program."""

    def __init__(self, name, program):
        self.name, self.program = name, program

    def ask(self, word, timeout=120):
        done = subprocess.run([self.program, word], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=timeout, check=False, env=os.environ | SETTINGS.get(self.name, {}))
        if done.returncode != 0:
            raise RuntimeError(f"{self.name} {word} returned {done.returncode}: {(done.stdout + done.stderr)[-500:]}")
        return done.stdout.strip()

    def can(self, word):
        with open(self.program, encoding="utf-8") as file:
            return f"  {word})" in file.read()


class Source:
    """The tree that is unpacked: a part of this machine's headers, as a tar file."""

    def __init__(self, folder, share):
        everything = []  # the files of each folder
        for root, folders, names in os.walk("/usr/include"):
            folders.sort()
            files = [os.path.join(root, n) for n in sorted(names)]
            everything.append([file for file in files if os.path.isfile(file) and not os.path.islink(file)])
        # Every so many folders with all that is in them: as many files to a folder as in the whole.
        step = max(1, round(sum(map(len, everything)) / max(1, 6000 * share)))
        chosen = [file for files in [files for files in everything if files][::step] for file in files]
        self.tar, self.files = os.path.join(folder, "tree.tar"), len(chosen)
        self.bytes = sum(os.path.getsize(path) for path in chosen)
        subprocess.run(["tar", "-C", "/", "--owner=0", "--group=0", "-cf", self.tar, "--null", "-T", "-"],
                       input=b"\0".join(path[1:].encode() for path in chosen), check=True)


def tree_hash(root):
    """Of all names, types, modes and contents below `root`."""
    total = hashlib.sha256()
    for folder, folders, names in os.walk(root):
        folders.sort()
        for name in sorted(folders + names):
            path = os.path.join(folder, name)
            info = os.lstat(path)
            total.update(f"{os.path.relpath(path, root)}\0{info.st_mode:o}\0".encode("utf-8", "surrogateescape"))
            if os.path.islink(path):
                total.update(os.readlink(path).encode("utf-8", "surrogateescape"))
            elif os.path.isfile(path):
                with open(path, "rb") as file:
                    while part := file.read(1 << 20):
                        total.update(part)
    return total.hexdigest()


def drop_caches():
    try:
        with open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as file:
            file.write("3\n")
        return True
    except OSError:
        return False


class StolenTime:
    """Measures the share of processor time that the host of this virtual machine gives to others.

    A call to kinfs wakes several processes, and a sleeping processor wakes late on a crowded host. So the figures fall
    by much more than this share.
    """

    def __init__(self) -> None:
        self.began = self.ticks()

    @staticmethod
    def ticks() -> list[int]:
        with open("/proc/stat", encoding="ascii") as file:
            return [int(word) for word in file.readline().split()[1:9]]  # the last one is the stolen time

    def __str__(self) -> str:
        passed = [now - began for now, began in zip(self.ticks(), self.began)]
        return f"{100 * passed[-1] / max(1, sum(passed)):.0f} % of the processor time"


def compare_hosts(peer: Peer, folder: str) -> None:
    # Where there is nothing to compare too, so that what the kernel has cached afterwards is the same for all peers.
    here = tree_hash(os.path.join(peer.ask("mountpoint"), folder))
    if peer.can("mountpoint_other") and here != tree_hash(os.path.join(peer.ask("mountpoint_other"), folder)):
        raise RuntimeError("another host sees another tree than the one that was written")


class Round:
    """One round of one peer. The repeats of a workload that writes use the folders bench/0, bench/1 and so on."""

    def __init__(self, peer: Peer, source: Source, scratch: str, options: argparse.Namespace) -> None:
        self.peer, self.source, self.scratch, self.options = peer, source, scratch, options
        self.done: set[tuple[str, int]] = set()  # workloads and folders

    def place_for(self, name: str, folder: int) -> Place:
        """Does there what the workload needs, without taking the time."""
        place = Place(os.path.join(self.peer.ask("mountpoint"), "bench", str(folder)), self.scratch, self.source,
                      self.options.scale)
        os.makedirs(place.root, exist_ok=True)
        for needed in NEEDS[name]:
            if (needed, folder) not in self.done:
                WORK[needed](self.place_for(needed, folder))
                self.done.add((needed, folder))
        return place

    def round_trips(self) -> int:
        return int(self.peer.ask("round_trips")) if self.peer.can("round_trips") else 0

    def settle(self) -> float:
        began = time.perf_counter()
        if self.peer.can("settle"):
            self.peer.ask("settle", timeout=300)
        return time.perf_counter() - began

    def measure(self, name: str, cold: bool) -> dict[str, float]:
        units, seconds, trips, repeats, folder = 0.0, 0.0, 0, 0, 0
        latencies, lag = [], None
        if name not in READS and self.peer.can("rest"):
            self.peer.ask("rest")
        while repeats == 0 or seconds < self.options.seconds:
            folder = 0 if name in IN_PLACE else repeats
            place = self.place_for(name, folder)
            if name in AFTER_RESTART and self.peer.can("restart"):
                self.peer.ask("restart")
            os.sync()  # what an earlier one has left to be written is not this one's to pay
            if cold and not drop_caches():
                raise RuntimeError("caches cannot be dropped: be root")
            trips -= self.round_trips()
            began = time.perf_counter()
            units += WORK[name](place)
            seconds += place.seconds or time.perf_counter() - began
            if name not in READS and seconds >= self.options.seconds:  # only at the end, since it uses other hosts
                lag = self.settle()
            trips += self.round_trips()
            latencies += place.latencies
            self.done.add((name, folder))
            repeats += 1
        result = {"rate": units / seconds, "seconds": seconds}
        if lag is not None:
            compare_hosts(self.peer, f"bench/{folder}")
            result |= {"lag_s": lag} if self.peer.can("settle") else {}
        if self.peer.can("round_trips"):
            result["round_trips"] = trips / units
        if latencies:
            result["p50_us"] = statistics.median(latencies) * 1e6
        return result

    def run(self) -> list[dict[str, object]]:
        """Returns a result for each workload."""
        results: list[dict[str, object]] = []
        good = set()
        for name, unit, cold, needs, _ in WORKLOADS:
            if self.options.only and name not in self.options.only:
                continue
            results.append({"name": name, "unit": unit})
            try:
                if missing := [n for n in needs if n not in good]:
                    raise RuntimeError(f"needs {missing[0]}")
                results[-1] |= self.measure(name, cold)
                good.add(name)
            except (OSError, RuntimeError, subprocess.SubprocessError) as error:
                results[-1]["wrong"] = str(error)
        return results


def run_rounds(peers, options, scratch):
    source = Source(scratch, options.scale)
    print(f"tree: {source.files} files, {source.bytes / 1e6:.1f} MB", file=sys.stderr)
    record = {"machine": machine(), "tree": {"files": source.files, "bytes": source.bytes}, "versions": {}, "runs": []}
    stolen = StolenTime()
    for round_number in range(1, options.rounds + 1):
        first = round_number % len(peers)  # who comes later finds the machine busier
        for peer in peers[first:] + peers[:first]:
            began = time.monotonic()
            results, wrong = [], None
            try:
                peer.ask("up")
                record["versions"].setdefault(peer.name, peer.ask("version"))
                results = Round(peer, source, scratch, options).run()
            except (OSError, RuntimeError, subprocess.SubprocessError) as error:
                wrong = str(error)
            finally:
                with contextlib.suppress(RuntimeError, subprocess.SubprocessError):
                    peer.ask("down", timeout=300)
            record["runs"].append({"round": round_number, "peer": peer.name, "wrong": wrong, "results": results})
            record["machine"]["stolen"] = str(stolen)
            with open(os.path.join(options.out, "results.json"), "w", encoding="utf-8") as file:
                json.dump(record, file, indent=1)
            for text in [wrong] + [f"{r['name']}: {r['wrong']}" for r in results if "wrong" in r]:
                if text:
                    print(f"round {round_number}, {peer.name}: {text}", file=sys.stderr)
            print(f"round {round_number}, {peer.name}: {time.monotonic() - began:.0f} s", file=sys.stderr, flush=True)
    return record


# --- what is printed ---

def machine():
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        model = next((line.split(":")[1].strip() for line in file if line.startswith("model name")), "unknown")
    with open("/proc/meminfo", encoding="utf-8") as file:
        memory_gib = int(file.readline().split()[1]) / 2**20
    disk = subprocess.run(["stat", "-f", "-c", "%T", "/var/tmp"], capture_output=True, text=True, check=False)
    return {"cpu": f"{os.cpu_count()} x {model}", "memory": f"{memory_gib:.0f} GiB", "disk": disk.stdout.strip(),
            "kernel": platform.release(), "date": datetime.datetime.now(datetime.timezone.utc).strftime("%F %R UTC"),
            "load": open("/proc/loadavg", encoding="ascii").read().split()[0],
            "command": shlex.join(["tests/bench/run"] + sys.argv[1:])}


def short(number):
    return f"{number:.0f}" if number >= 100 else f"{number:.1f}" if number >= 10 else f"{number:.2f}"


def values(record, peer, workload, key):
    return [r[key] for run in record["runs"] if run["peer"] == peer for r in run["results"]
            if r["name"] == workload and key in r]


def cell(record, peer, workload, rounds):
    rates = values(record, peer, workload, "rate")
    if not rates:
        return "failed"
    text = short(statistics.median(rates))
    if len(rates) > 1:
        text += f" ±{50 * (max(rates) - min(rates)) / statistics.median(rates):.0f}%"
    return text if len(rates) == rounds else f"{text} ({len(rates)} of {rounds})"


def tables(record):
    peers = list(dict.fromkeys(run["peer"] for run in record["runs"]))
    rounds = max((run["round"] for run in record["runs"]), default=0)
    units = {r["name"]: r["unit"] for run in record["runs"] for r in run["results"]}
    others = [p for p in peers if p != "kinfs"] if "kinfs" in peers else []
    lines = [f"- {name}: {text}" for name, text in record["machine"].items()]
    lines += [f"- {name}: {text.splitlines()[0]}" for name, text in record["versions"].items()]
    lines += [f"- tree: {record['tree']['files']} files, {record['tree']['bytes'] / 1e6:.1f} MB; {rounds} rounds, "
              "interleaved", "",
              "Units a second, medians; ± half of the range of the rounds. kinfs / X: above 1 kinfs is faster.", ""]
    notes = [(peer, key, title) for key, title in NOTES.items() for peer in peers
             if any(values(record, peer, workload, key) for workload in units)]
    head = ["workload", "unit"] + peers + [f"kinfs / {p}" for p in others]
    head += [f"{peer}: {title}" for peer, _, title in notes]
    lines += ["| " + " | ".join(head) + " |", "|---|---|" + "---:|" * (len(head) - 2)]

    def median(peer: str, workload: str, key: str = "rate") -> float | None:
        found = values(record, peer, workload, key)
        return statistics.median(found) if found else None

    def ratio(other: str, workloads: list[str]) -> str:
        """Returns the geometric mean. It needs a figure of both peers for each workload."""
        pairs = [(median("kinfs", workload), median(other, workload)) for workload in workloads]
        ratios = [mine / theirs for mine, theirs in pairs if mine and theirs]
        return short(statistics.geometric_mean(ratios)) if len(ratios) == len(pairs) else "-"

    for workload, unit in units.items():
        row = [workload, unit] + [cell(record, p, workload, rounds) for p in peers]
        row += [ratio(other, [workload]) for other in others]
        row += ["-" if (note := median(peer, workload, key)) is None else short(note) for peer, key, _ in notes]
        lines.append("| " + " | ".join(row) + " |")
    for title, are_reads in ("mean of the reads", True), ("mean of the writes", False):
        if others and (some := [workload for workload in units if (workload in READS) == are_reads]):
            row = [title] + [""] * (len(peers) + 1) + [ratio(other, some) for other in others] + [""] * len(notes)
            lines.append("| " + " | ".join(row) + " |")
    return "\n".join(lines) + "\n"


def main():
    parser = argparse.ArgumentParser(prog="tests/bench/run", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lan", action="store_true", help="with a line of 0.3 ms and an fsync of 5 ms")
    parser.add_argument("--seconds", type=float, default=2, help="the least time of each workload (2)")
    parser.add_argument("--rounds", type=int, default=3, help="how often each peer has its turn (3)")
    parser.add_argument("--scale", type=float, default=0.25, help="share of the files and of the calls (0.25)")
    parser.add_argument("--peers", default=",".join(PEERS), help="which of " + ", ".join(PEERS) + "; or NAME=PROGRAM")
    parser.add_argument("--only", type=lambda text: set(text.split(",")), help="these workloads, with what they need")
    parser.add_argument("--out", help="a folder for results.json and table.md (a new one in /var/tmp)")
    options = parser.parse_args()
    if options.lan and "KINFS_BENCH_LAN" not in os.environ:
        parser.error("only tests/bench/run sets up the line, and only for the whole word --lan")
    peers = []
    for word in options.peers.split(","):
        name, _, program = word.partition("=")
        if not program and name not in PEERS:
            parser.error(f"there is no peer {name}: {', '.join(PEERS)}, or NAME=PROGRAM")
        peers.append(Peer(name, program or PEERS[name]))
    if unknown := sorted((options.only or set()) - set(NEEDS)):
        parser.error(f"there is no workload {unknown[0]}: {', '.join(NEEDS)}")
    while options.only and (more := {n for w in options.only for n in NEEDS[w]} - options.only):
        options.only |= more
    options.out = options.out or tempfile.mkdtemp(prefix="kinfs-bench-", dir="/var/tmp")
    os.makedirs(options.out, exist_ok=True)
    scratch = tempfile.mkdtemp(prefix="kinfs-bench-scratch-", dir="/var/tmp")
    try:
        record = run_rounds(peers, options, scratch)
    finally:
        shutil.rmtree(scratch, ignore_errors=True)
    text = tables(record)
    with open(os.path.join(options.out, "table.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text, end="")
    print(f"results.json and table.md are in {options.out}", file=sys.stderr)
    wrong = any(run["wrong"] or any("wrong" in r for r in run["results"]) for run in record["runs"])
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
