"""Tests hosts that nobody uses, and hosts that stand still in the middle of their work.

    rest.py [--seconds N] [--hosts N]

With --seconds 60 it measures the figures of kinfs-performance(7).
"""
import errno
import fcntl
import glob
import json
import os
import re
import signal
import threading
import time

import lab as e2e
from joining import Joining
from lab import SANITIZED, SLACK, Lab, LabTest, kinfs, must, read, wait_until, write

SECONDS = e2e.number_of("--seconds", 20)
HOSTS = e2e.number_of("--hosts", 3)
SETTLE_SECONDS = max(40, SECONDS)  # a host rests within 15 s, and has returned its memory 20 s later
MOST_WAKE_UPS, MOST_BYTES = 5, 200  # a second
MOST_RESTING_MIB = 51  # without the pages of programs and libraries, which depend on the page cache


def processes(lab: Lab, host: int) -> list[int]:
    state = json.loads(kinfs("lab", "status", "--json", lab.root).stdout)["hosts"][host - 1]
    return [state["daemon"], state["mount"]]


def costs(pids: list[int]) -> tuple[int, int]:
    """Returns the wake-ups of all threads so far, and the bytes that TCP has carried in both directions."""
    threads = [path for pid in pids for path in glob.glob(f"/proc/{pid}/task/*/status")]
    wake_ups = sum(int(re.search(rb"\nvoluntary_ctxt_switches:\s+(\d+)", read(path))[1]) for path in threads)
    lines = must("ss", "-tinpHO").decode().splitlines()
    own = " ".join(line for line in lines if any(f"pid={pid}," in line for pid in pids))
    return wake_ups, sum(map(int, re.findall(r" bytes_(?:sent|received):(\d+)", own)))


def resident_mib(pids: list[int]) -> int:
    return sum(int(re.search(rb"RssAnon:\s+(\d+)", read(f"/proc/{pid}/status"))[1]) for pid in pids) >> 10


class Rest(LabTest):
    hosts = HOSTS
    options = ("--roaming",)  # host 1 is near

    def test_idle_hosts_cost_little_and_miss_nothing(self) -> None:
        pids = {"near": processes(self.lab, 1), "roaming": processes(self.lab, 3)}
        gone = processes(self.lab, 2)[0]
        # The leases of the laptop's earlier locks must lapse, or their renewals would wake it.
        names = [f"locked{number}" for number in range(10)]
        for name in names:
            write(self.path(1, name), "")
        self.lab.hold(dict.fromkeys(names, ""), self.folder)
        for name in names:
            with open(self.path(3, name), "r+b") as file:
                fcntl.flock(file, fcntl.LOCK_EX)
        time.sleep(SETTLE_SECONDS)  # tidy: allow sleep, any question would wake the hosts
        before = {kind: costs(pids[kind]) for kind in pids}
        time.sleep(SECONDS)  # tidy: allow sleep, the time of the measurement
        for kind in pids:
            wake_ups, carried = ((b - a) / SECONDS for a, b in zip(before[kind], costs(pids[kind])))
            print(f"{kind}: {wake_ups:.1f} wake-ups and {carried:.0f} bytes a second")
            self.assertGreater(carried, 0)
            # A short time may hold all that comes once a minute.
            self.assertLess(carried, MOST_BYTES * (1 if SECONDS >= 60 else 2))
            if not SANITIZED:  # the sanitizers have threads of their own
                self.assertLess(wake_ups, MOST_WAKE_UPS * (1 if SECONDS >= 60 else 1.5))

        # A stopped daemon keeps its connections, so only probes can tell.
        os.kill(gone, signal.SIGSTOP)
        self.addCleanup(os.kill, gone, signal.SIGCONT)
        self.assertEqual([host["state"] for host in self.lab.status(1)["hosts"][:3]], ["up", "down", "up"])
        time.sleep(6)  # tidy: allow sleep, until the hosts rest again
        began = time.monotonic()
        write(self.path(3, "note"), "after the rest")
        wait_until(lambda: "note" in os.listdir(self.path(1)), 5, "the note on host 1")
        self.assertLess(time.monotonic() - began, 1.5 * SLACK)  # a near host may show a listing for a second


class FiveShares(Joining):
    COUNT = 4

    def test_each_costs_as_little_as_the_only_one(self) -> None:
        pids = {}
        for count, server, laptop in ((1, *self.hosts.all[:2]), (5, *self.hosts.all[2:])):
            for host in (server, laptop):
                host.must("mount", "-t", "tmpfs", "none", "/var/lib")
            for folder in (f"/srv/share{number}" for number in range(count)):
                server.must("kinfs", "share", "create", os.path.basename(folder), folder)
                self.join(laptop, self.invite(server, folder), "--mount", folder, "--roaming")
            for kind, host in (("server", server), ("laptop", laptop)):
                pids[kind, count] = host.pids("kinfsd") + host.pids("mount.kinfs")
        time.sleep(SETTLE_SECONDS)  # tidy: allow sleep, any question would wake the hosts
        before = {key: costs(own)[0] for key, own in pids.items()}
        time.sleep(SECONDS)  # tidy: allow sleep, the time of the measurement
        for (kind, count), own in pids.items():
            wake_ups = (costs(own)[0] - before[kind, count]) / SECONDS
            print(f"{kind} with {count}: {wake_ups:.2f} wake-ups a second, {resident_mib(own)} MiB")
            self.assertGreaterEqual(len(own), 2 * count)
            if not SANITIZED:
                self.assertLess(wake_ups, count * MOST_WAKE_UPS * (1 if SECONDS >= 60 else 1.5))


class MemoryComesBack(LabTest):
    def test_after_work(self) -> None:
        hosts = [processes(self.lab, host) for host in self.lab.each()]
        for number in range(4000):
            write(self.path(1, f"note{number}"), os.urandom(6000))
        write(self.path(1, "film"), os.urandom(200 << 20))
        for host in (1, 2):
            for name in os.listdir(self.path(host)):
                read(self.path(host, name))
        busy = list(map(resident_mib, hosts))
        self.assertGreater(max(busy), MOST_RESTING_MIB)
        if not SANITIZED:  # the sanitizers keep freed memory
            wait_until(lambda: max(map(resident_mib, hosts)) <= MOST_RESTING_MIB, 60,
                       lambda: f"less than {list(map(resident_mib, hosts))} MiB")
        print(f"MiB of each host after the work: {busy}, and at rest: {list(map(resident_mib, hosts))}")


class Standstill(LabTest):
    def test_calls_outlast_a_standstill(self) -> None:
        write(self.path(3, "held"), "open all the time")
        errors, stop = [], threading.Event()

        def work(name: str) -> None:
            while not stop.is_set():
                try:
                    write(self.path(3, f"{name}.new"), name)
                    os.rename(self.path(3, f"{name}.new"), self.path(3, name))
                except OSError as error:
                    errors.append(errno.errorcode[error.errno])
        pids = processes(self.lab, 3)
        workers = [threading.Thread(target=work, args=(name,)) for name in "abc"]
        with open(self.path(3, "held"), "rb") as held:
            for worker in workers:
                worker.start()
            try:
                wait_until(lambda: {"a", "b", "c"} <= set(os.listdir(self.path(3))), 10, "all three work")
                for pid in pids:
                    os.kill(pid, signal.SIGSTOP)
                time.sleep(11)  # tidy: allow sleep, longer than any call may take
            finally:
                for pid in pids:
                    os.kill(pid, signal.SIGCONT)
                stop.set()
                for worker in workers:
                    worker.join()
            self.assertEqual(errors, [])
            self.assertEqual(os.readlink(f"/proc/self/fd/{held.fileno()}"), self.path(3, "held"))
        self.lab.hold({"held": "open all the time", "a": "a", "b": "b", "c": "c"}, self.folder, seconds=10)


class RoamingStandstill(Standstill):
    options = ("--roaming",)


if __name__ == "__main__":
    e2e.main()
