#!/usr/bin/env python3
"""Times commands, calls of the page and HTTP routes at one size and at ten times that.

    KINFS_BIN=build/release/bin tests/bench/scaling.py [--files 2000] [--only TEXT]

A server and a laptop have so many small files in folders of 100, and one folder with a quarter as many. That folder has
lost as many again. There is a key for each tenth file, and a conflict and a snapshot for each 200th. The table has
medians of three calls. A job on one file should have the ratio 1, and a job on all of them at most 10.
"""
import argparse
import itertools
import os
import statistics
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
import http_lab  # noqa: E402
from lab import Lab, program, write  # noqa: E402

SERVER, LAPTOP = 1, 2
# Each runs in the top folder. The command before a semicolon is not timed. $N is new for each call.
ON_SERVER = ["status", "copies", "ring", "nodes", "people", "history", "volume list", "token list", "local --list",
             "conflicts", "diff 0/disputed", "log big/0", "log 0/0", "snapshot list", "snapshot create one$N 0",
             "snapshot create all$N", "kinfs snapshot create gone$N 0; snapshot remove gone$N",
             "rm big/1; restore big/1", "rm -r 1; restore 1", "restore --at 0s --dry-run .",
             "echo $N > big/secret; echo > big/secret; forget big/secret", "get key0", "put key0 $N",
             "kinfs put gone 1; del gone", "keys", "counter add sum", "set add members $N"]
ON_LAPTOP = ["status", "sync", "pin 0", "evict 0", "not-here", "log big/0", "rm big/2; restore big/2", "pause",
             "resume"]
CALLS = ["touch big/new$N", "rm big/new$N", "ls big", "ls .kinfs/removed/big", "ls .kinfs/versions/big/0"]
PAGE = ["overview", "conflicts", "conflict?path=0/disputed", "files?path=big", "files?path=0", "history?path=big",
        "history?path=big/0", "removed?path=", "copies", "snapshots", "history-size",
        "preview?path=big&at=now", "file?path=big/0"]
ROUTES = [("GET", "/health"), ("GET", "/v1/kv/key1"), ("PUT", "/v1/kv/new{}"), ("DELETE", "/v1/kv/new{}"),
          ("GET", "/v1/kv?limit=100"), ("GET", "/v1/kv?prefix=key1"), ("POST", "/v1/counters/sum"),
          ("GET", "/v1/counters/sum"), ("POST", "/v1/sets/members"), ("GET", "/v1/sets/members")]


class Home:
    """The lab, with its files."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.files = lab, 0
        self.token = http_lab.new_token(lab, "--volume", "kv,counters,sets")

    def shell(self, host: int, script: str, number: int = 0) -> None:
        environment = {**os.environ, "KINFS_SOCKET": self.lab.state(f"host{host}", "kinfsd.sock"), "N": str(number),
                       "PATH": f"{os.path.dirname(program('kinfs'))}:{os.environ['PATH']}"}
        done = subprocess.run(["sh", "-c", script], cwd=self.lab.at(host), env=environment, capture_output=True,
                              text=True, stdin=subprocess.DEVNULL, check=False)
        if done.returncode > 1:  # 1 tells of the conflicts
            raise RuntimeError(f"{script}: {done.stderr}")

    def grow(self, files: int) -> None:
        new = range(self.files, files)
        self.files = files
        for number in new:
            os.makedirs(self.lab.at(SERVER, str(number // 100)), exist_ok=True)
            write(self.lab.at(SERVER, str(number // 100), str(number % 100)), os.urandom(500))
        os.makedirs(self.lab.at(SERVER, "big"), exist_ok=True)
        for number in new[::4]:
            write(self.lab.at(SERVER, "big", str(number // 4)), os.urandom(500))
            write(self.lab.at(SERVER, "big", f"removed{number}"), os.urandom(500))
            os.unlink(self.lab.at(SERVER, "big", f"removed{number}"))
        for number in new[::10]:
            http_lab.call(SERVER, "PUT", f"/v1/kv/key{number // 10}", b"value", self.token)
        self.shell(LAPTOP, "kinfs sync")
        self.lab.cut(LAPTOP)
        for host, number in itertools.product((SERVER, LAPTOP), new[::200]):
            write(self.lab.at(host, str(number // 100), "disputed"), f"of host {host}\n")
        self.lab.heal()
        for number in new[::200]:
            self.shell(SERVER, f"kinfs snapshot create kept{number} big")
        self.shell(LAPTOP, "kinfs sync")

    def route(self, method: str, path: str, number: int) -> None:
        body = None if method in ("GET", "DELETE") else b"1"
        if (status := http_lab.call(SERVER, method, path.format(number), body, self.token).status) >= 400:
            raise RuntimeError(f"{method} {path}: {status}")

    def time_all(self, link: str, only: str) -> dict[str, float]:
        out = {}

        def measure(title: str, timed: Callable[[int], object], before: Callable[[int], object] = int) -> None:
            times = []
            for number in range(self.files, self.files + (3 if only in title else 0)):
                before(number)
                began = time.perf_counter()
                timed(number)
                times.append(time.perf_counter() - began)
            if times:
                out[title] = statistics.median(times)

        for script in CALLS:
            measure(script, lambda number: self.shell(SERVER, script, number))
        for call in PAGE:
            measure(f"page: {call}", lambda _: urllib.request.urlopen(f"{link}api/{call}").read())
        for method, path in ROUTES:
            measure(f"{method} {path}", lambda number: self.route(method, path, number))
        for host, name, scripts in (SERVER, "server", ON_SERVER), (LAPTOP, "laptop", ON_LAPTOP):
            for first, _, words in (script.rpartition("; ") for script in scripts):
                measure(f"{name}: kinfs {words}", lambda number: self.shell(host, f"kinfs {words}", number),
                        lambda number: self.shell(host, first, number))
        return out


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=2000, help="the smaller size (2000)")
    parser.add_argument("--only", default="", help="the rows that have this text")
    options = parser.parse_args()
    http_lab.own_network()
    tables = []
    with Lab(2, ("--roaming", "--http", str(http_lab.PORT))) as lab:
        home = Home(lab)
        for files in options.files, 10 * options.files:
            home.grow(files)
            with http_lab.running(program("kinfs"), "web", lab.at(SERVER), stdout=subprocess.PIPE, text=True) as page:
                tables.append(home.time_all(page.stdout.readline().strip(), options.only))
    print(f"| ms | {options.files} files | {10 * options.files} files | ratio |\n|---|---:|---:|---:|")
    for title, small in tables[0].items():
        print(f"| {title} | {1000 * small:.1f} | {1000 * tables[1][title]:.1f} | {tables[1][title] / small:.1f} |")


if __name__ == "__main__":
    main()
