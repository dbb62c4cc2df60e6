"""Tests a host on a line with a round trip of 1.5 s, and on one with gaps of 10 s."""
import os
import time

import lab as e2e
from hosts import SHARED, Host
from lab import SLACK, read, wait_until, write
from laptop import WithLaptop, on, seconds_until
from long_line import long_line

ROUND_TRIP_SECONDS = 1.5
GAP_SECONDS = 10


def connections(host: Host) -> set[tuple[str, ...]]:
    """Returns both ends of each connection."""
    return {tuple(line.split()[2:4]) for line in host.must("ss", "-tnH", "state", "established").splitlines()}


def has(host: Host, name: str, data: bytes) -> bool:
    return os.path.exists(on(host, name)) and read(on(host, name)) == data


class BadLines(WithLaptop):
    def setUp(self) -> None:
        self.begin(1)
        self.server = self.near[0]

    def join_from_far_away(self, *options: str) -> Host:
        write(on(self.server, "before"), "the join")
        host = self.hosts.add(2)
        self.enterContext(long_line(self.hosts, host, ROUND_TRIP_SECONDS))
        began = time.monotonic()
        host.must("kinfs", "join", self.server.must("kinfs", "invite").strip(), "--mount", SHARED, *options)
        print(f"joined after {time.monotonic() - began:.0f} s")
        return host

    def exchange(self, host: Host, name: str, size: int, seconds: float) -> None:
        data = os.urandom(size)
        for writer, reader in ((host, self.server), (self.server, host)):
            file = f"{name} from {writer.name}"
            write(on(writer, file), data)
            took = seconds_until(lambda: has(reader, file, data), seconds, lambda: f"{file}\n{self.hosts.state()}")
            print(f"{file} arrived after {took:.1f} s")

    def test_a_roaming_host_far_away(self) -> None:
        began = time.monotonic()
        laptop = self.join_from_far_away("--roaming")
        laptop.must("kinfs", "sync")
        print(f"in sync after {time.monotonic() - began:.0f} s")
        self.assertEqual(read(on(laptop, "before")), b"the join")
        self.exchange(laptop, "note", 100, 10)
        self.exchange(laptop, "photo", 300_000, 60)
        before = connections(laptop)
        self.hosts.cut(laptop)
        write(on(laptop, "in the gap"), "written")
        time.sleep(GAP_SECONDS)  # tidy: allow sleep, the length of the fault
        self.hosts.at_switch("ip", "link", "set", f"port{laptop.number}", "master", "far")
        wait_until(lambda: has(self.server, "in the gap", b"written"), 40, "the file has arrived")
        self.assertLessEqual(before, connections(laptop))

    def test_a_near_host_far_away(self) -> None:
        host = self.join_from_far_away()
        wait_until(lambda: has(host, "before", b"the join"), 30, "the file from before the join")
        self.exchange(host, "note", 100, 20)
        wait_until(lambda: host.is_whole() and self.server.is_whole(), 20, "both hosts have all")

    def test_connections_outlast_a_gap(self) -> None:
        laptop = self.add_laptop()
        before = connections(laptop)
        self.assertEqual(len(before), 2)
        self.hosts.cut(laptop)
        write(on(laptop, "in the gap"), "written")
        time.sleep(GAP_SECONDS)  # tidy: allow sleep, the length of the fault
        self.hosts.heal(laptop)
        took = seconds_until(lambda: has(self.server, "in the gap", b"written"), 10, "the file has arrived")
        print(f"the file arrived {took:.1f} s after the gap")
        self.assertLess(took, 4 * SLACK)
        wait_until(lambda: laptop.is_whole() and connections(laptop) == before, 25,
                   lambda: f"only {before}: {connections(laptop)}")
        self.exchange(laptop, "note", 100, 5)


if __name__ == "__main__":
    e2e.main()
