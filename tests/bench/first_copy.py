#!/usr/bin/env python3
"""Times the first copy of 3000 files with 28 MiB to a laptop that is 20 ms away, for kinfs, rsync and Syncthing.

    KINFS_BIN=build/release/bin tests/bench/first_copy.py [--rounds 3]

It needs root, and Debian's rsync and syncthing. The server is ready before the time begins, and the start of the
laptop's program counts. The table has medians.
"""
import argparse
import os
import shutil
import statistics
import sys
import time
from typing import Callable

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
from far_laptop import ROUND_TRIP_SECONDS, plant_first_copy  # noqa: E402
from hosts import SHARED, Host, Hosts  # noqa: E402
from lab import read, wait_until, write  # noqa: E402
from long_line import long_line  # noqa: E402
from syncthing import syncthing_config  # noqa: E402

Copy = tuple[dict[str, bytes], Callable[[], object]]  # the server's files, and the call that copies them


def with_kinfs(server: Host, laptop: Host) -> Copy:
    server.must("kinfs", "init", "--mount", SHARED)
    code = server.must("kinfs", "invite").strip()

    def copy() -> None:
        laptop.must("kinfs", "join", code, "--mount", SHARED, "--roaming")
        laptop.must("kinfs", "sync")
    return plant_first_copy(server), copy


def with_rsync(server: Host, laptop: Host) -> Copy:
    write(server.path("/srv/rsyncd.conf"), f"[share]\npath = {SHARED}\nuid = root\nreverse lookup = no\n")
    server.must("rsync", "--daemon", "--dparam=reverselookup=no", "--config=/srv/rsyncd.conf", "--log-file=/srv/log")
    return plant_first_copy(server), lambda: laptop.must("rsync", "-a", f"{server.address}::share/", SHARED)


def with_syncthing(server: Host, laptop: Host) -> Copy:
    files, addresses = plant_first_copy(server), {}
    syncthing = ("env", "HOME=/srv", "syncthing")
    serve = "HOME=/srv STMONITORED=yes syncthing serve --home /srv/st --no-browser >/srv/log 2>&1 </dev/null & exit 0"
    for host in (server, laptop):
        host.must(*syncthing, "generate", "--home", "/srv/st", "--no-default-folder", "--skip-port-probing")
        addresses[host.must(*syncthing, "--home", "/srv/st", "--device-id").strip()] = f"{host.address}:22000"
    for host in (server, laptop):
        write(host.path("/srv/st/config.xml"), syncthing_config(SHARED, f"{host.address}:22000", addresses))
        os.makedirs(host.path(f"{SHARED}/.stfolder"))
    server.must("sh", "-c", serve)
    wait_until(lambda: b"Completed initial scan" in read(server.path("/srv/log")), 120, "Syncthing has read the files")

    def copy() -> None:
        laptop.must("sh", "-c", serve)
        wait_until(lambda: all(os.path.exists(laptop.path(f"{SHARED}/{name}")) for name in files), 600, "it has all")
    return files, copy


PROGRAMS = {"kinfs": with_kinfs, "rsync": with_rsync, "Syncthing": with_syncthing}


def seconds_of(prepare: Callable[[Host, Host], Copy]) -> float:
    with Hosts(2) as hosts:
        server, laptop = hosts.all
        with long_line(hosts, laptop, ROUND_TRIP_SECONDS):
            files, copy = prepare(server, laptop)
            began = time.monotonic()
            copy()
            seconds = time.monotonic() - began
        assert all(read(laptop.path(f"{SHARED}/{name}")) == content for name, content in files.items())
        return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if missing := [name for name in ("rsync", "syncthing") if not shutil.which(name)]:
        sys.exit(f"first_copy.py: programs are missing; run: apt install {' '.join(missing)}")
    rounds = [{name: seconds_of(prepare) for name, prepare in PROGRAMS.items()} for _ in range(options.rounds)]
    for name in PROGRAMS:
        seconds = statistics.median(one[name] for one in rounds)
        print(f"{name:10}{seconds:6.1f} s{seconds / ROUND_TRIP_SECONDS:7.0f} round-trip times")


if __name__ == "__main__":
    main()
