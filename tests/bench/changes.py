#!/usr/bin/env python3
"""Counts the bytes that kinfs, rsync and Syncthing send for the same changes to one large file.

    KINFS_BIN=build/release/bin tests/bench/changes.py [--mib 16] [--rounds 3]

It needs root, and Debian's rsync and syncthing. Each program gets a writer and a receiver, in a network namespace that
has nothing but loopback. A figure is all that this interface has carried, in both directions and with the headers of
TCP and IP, from a change until two seconds after the receiver has it. The table has medians.
"""
import argparse
import collections
import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator, NamedTuple

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
from lab import Lab, must, read, wait_until, write  # noqa: E402
from syncthing import syncthing_config  # noqa: E402

QUIET_SECONDS = 2
SYNCTHING_ADDRESSES = ("127.0.0.1:22001", "127.0.0.1:22002")


class Pair(NamedTuple):
    """Two folders that a program keeps equal."""
    writer: str
    receiver: str
    send: Callable[[], object] = lambda: None  # for a program that does not notice changes by itself


@contextlib.contextmanager
def running(*command: str, env: dict[str, str] | None = None) -> Iterator[None]:
    with subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


@contextlib.contextmanager
def with_kinfs(_work: str) -> Iterator[Pair]:
    with Lab(2, ("--roaming",)) as lab:
        yield Pair(lab.at(2), lab.at(1))


@contextlib.contextmanager
def with_rsync(work: str) -> Iterator[Pair]:
    writer, receiver = tempfile.mkdtemp(dir=work), tempfile.mkdtemp(dir=work)
    write(f"{work}/rsyncd.conf", f"[share]\npath = {receiver}\nread only = no\nuid = root\n")
    with running("rsync", "--daemon", "--no-detach", "--address=127.0.0.1", f"--config={work}/rsyncd.conf",
                 f"--log-file={work}/rsyncd.log"):
        wait_until(lambda: must("ss", "-Hltn", "sport = 873"), 10, "rsync listens")
        # --fuzzy lets it find the original of a copy; --modify-window=-1 lets it see two saves in one second.
        yield Pair(writer, receiver,
                   lambda: must("rsync", "-a", "--fuzzy", "--modify-window=-1", f"{writer}/", "127.0.0.1::share"))


@contextlib.contextmanager
def with_syncthing(work: str) -> Iterator[Pair]:
    homes = [tempfile.mkdtemp(dir=work) for _ in SYNCTHING_ADDRESSES]
    env = {**os.environ, "HOME": work, "STMONITORED": "yes"}  # no second process that restarts it
    for home in homes:
        must("syncthing", "generate", "--home", home, "--no-default-folder", "--skip-port-probing", env=env)
        os.makedirs(f"{home}/share/.stfolder")
    devices = [must("syncthing", "--home", home, "--device-id", env=env).decode().strip() for home in homes]
    with contextlib.ExitStack() as stack:
        for home, address in zip(homes, SYNCTHING_ADDRESSES):
            config = syncthing_config(f"{home}/share", address, dict(zip(devices, SYNCTHING_ADDRESSES)))
            write(f"{home}/config.xml", config)
            stack.enter_context(running("syncthing", "serve", "--home", home, "--no-browser", env=env))
        yield Pair(*(f"{home}/share" for home in homes))


PROGRAMS = {"kinfs": with_kinfs, "rsync": with_rsync, "Syncthing": with_syncthing}


def carried() -> int:
    line = next(line for line in read("/proc/net/dev").splitlines() if line.split()[0] == b"lo:")
    return int(line.split()[1])


def changes(size: int) -> Iterator[tuple[str, str, bytes, bool]]:
    """Yields what is done, the name of the file, its new content, and whether that is saved by rename."""
    content = os.urandom(size)
    yield "a new file", "film", content, False
    yield "saved without a change", "film", content, False
    for how, by_rename in (("written over it", False), ("saved by rename", True)):
        for offset in (0, size // 3, size - 100):
            content = content[:offset] + os.urandom(100) + content[offset + 100:]
        yield f"3 changes of 100 bytes, {how}", "film", content, by_rename
    yield "a copy", "film2", content, False
    for length in (6, 100_000):
        content = content[:3000] + os.urandom(length) + content[3000:]
        yield f"{length:,} bytes inserted near the beginning", "film", content, True


def cost(pair: Pair, name: str, content: bytes, by_rename: bool) -> int:
    before = carried()
    here, there = os.path.join(pair.writer, name), os.path.join(pair.receiver, name)
    write(here + ".tmp" if by_rename else here, content)
    if by_rename:
        os.rename(here + ".tmp", here)
    pair.send()
    wait_until(lambda: os.stat(there).st_mtime_ns == os.stat(here).st_mtime_ns and read(there) == content, 180,
               f"{there} is up to date")
    time.sleep(QUIET_SECONDS)  # tidy: allow sleep, what follows the arrival counts too
    return carried() - before


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mib", type=int, default=16, help="the size of the file")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if missing := [name for name in ("rsync", "syncthing") if not shutil.which(name)]:
        sys.exit(f"changes.py: programs are missing; run: apt install {' '.join(missing)}")
    if not options.in_namespace:
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv, "--in-namespace"])
    must("ip", "link", "set", "lo", "up")
    figures: dict[str, dict[str, list[int]]] = collections.defaultdict(lambda: collections.defaultdict(list))
    for _ in range(options.rounds):
        for program, start in PROGRAMS.items():
            with tempfile.TemporaryDirectory() as work, start(work) as pair:
                cost(pair, "first", b"the two have met", False)
                for what, *change in changes(options.mib << 20):
                    figures[what][program].append(cost(pair, *change))
    print(f"{'KiB':44}" + "".join(f"{program:>11}" for program in PROGRAMS))
    for what, row in figures.items():
        print(f"{what:44}" + "".join(f"{statistics.median(row[program]) / 1024:11.0f}" for program in PROGRAMS))


if __name__ == "__main__":
    main()
