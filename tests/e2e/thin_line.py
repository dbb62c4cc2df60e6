"""Tests a laptop on a line that needs a second for each block, and what `kinfs sync` promises.

    thin_line.py [--mib N]
"""
import os
import signal
import time
from typing import Callable

import lab as e2e
from hosts import SHARED, Host
from lab import SLACK, read, wait_until, write
from laptop import ATTENTION, DONE, MIB, WithLaptop, on

FILE_BYTES = e2e.number_of("--mib", 3) * MIB
BITS_PER_S = 2_000_000
FILLER = "/var/lib/kinfs/filler"
SHAPE = ("root", "tbf", "rate", f"{BITS_PER_S}bit", "burst", "32k", "latency", "100ms")


def bytes_sent(host: Host) -> int:
    return int(host.must("cat", "/proc/net/dev").split("eth0:")[1].split()[8])


def bytes_received(host: Host) -> int:
    return int(host.must("cat", "/proc/net/dev").split("eth0:")[1].split()[0])


def switch_off(host: Host) -> None:
    host.signal(signal.SIGTERM, "kinfsd")
    wait_until(lambda: not host.pids("kinfsd"), 15, f"{host.name} is off")


class ThinLine(WithLaptop):
    def setUp(self) -> None:
        self.begin(2)
        self.server, self.desktop = self.near
        self.laptop = self.add_laptop()
        self.data = os.urandom(FILE_BYTES)

    def sync(self, count_bytes: Callable[[Host], int], what: str) -> None:
        """The line must not carry the file twice."""
        before, began = count_bytes(self.laptop), time.monotonic()
        self.laptop.must("kinfs", "sync", timeout=60 + 16 * FILE_BYTES / BITS_PER_S)
        carried = (count_bytes(self.laptop) - before) / FILE_BYTES
        print(f"{what}: {time.monotonic() - began:.1f} s for {8 * FILE_BYTES / BITS_PER_S:.1f} s of the line, "
              f"which carried {carried:.2f} times the file")
        self.assertLess(carried, 2)

    def test_a_large_file_goes_out(self) -> None:
        self.laptop.must("tc", "qdisc", "add", "dev", "eth0", *SHAPE)
        write(on(self.laptop, "film"), self.data)
        self.sync(bytes_sent, "out")
        self.hosts.cut(self.laptop)
        self.assertTrue(read(on(self.server, "film")) == self.data)

    def test_a_large_file_comes_in(self) -> None:
        self.hosts.at_switch("tc", "qdisc", "add", "dev", f"port{self.laptop.number}", *SHAPE)
        write(on(self.desktop, "film"), self.data)
        self.sync(bytes_received, "in")
        self.hosts.cut(self.laptop)
        self.assertTrue(read(on(self.laptop, "film")) == self.data)

    def test_a_program_reads_a_file_that_is_not_here(self) -> None:
        """The kernel and the mount ask for more at once than the line carries in the time of one call."""
        laptop = self.add_laptop(room_mib=1)
        write(on(self.desktop, "first"), os.urandom(2 * MIB))
        laptop.must("kinfs", "sync")
        wait_until(lambda: laptop.status()["own_copy"]["short_of_room"], 10, "the room is used up")
        laptop.must("kinfs", "sync")
        data = os.urandom(5 * MIB)
        write(on(self.desktop, "film"), data)
        laptop.must("kinfs", "sync")
        self.hosts.at_switch("tc", "qdisc", "add", "dev", f"port{laptop.number}", *SHAPE)
        self.assertTrue(read(on(laptop, "film")) == data)

    def test_sync_fetches_what_a_host_wrote_that_is_off(self) -> None:
        self.hosts.cut(self.laptop)
        write(on(self.desktop, "film"), self.data)
        wait_until(lambda: self.desktop.run("kinfs", "sync").returncode == DONE, 15, "the server has the film")
        switch_off(self.desktop)
        self.hosts.at_switch("tc", "qdisc", "add", "dev", f"port{self.laptop.number}", *SHAPE)
        self.hosts.heal(self.laptop)
        self.sync(bytes_received, "from the host that is left")
        self.hosts.cut(self.laptop)
        self.assertTrue(read(on(self.laptop, "film")) == self.data)

    def test_programs_work_during_the_first_copy(self) -> None:
        files = {f"{number % 30}/{number}": os.urandom(10_000) for number in range(900)}
        for name, data in files.items():
            os.makedirs(os.path.dirname(on(self.server, "mail", name)), exist_ok=True)
            write(on(self.server, "mail", name), data)
        write(on(self.server, "note"), "before")
        laptop = self.hosts.add(self.laptop.number + 1)
        line = ("dev", f"port{laptop.number}")
        self.hosts.at_switch("tc", "qdisc", "add", *line, *SHAPE)
        laptop.must("kinfs", "join", self.server.must("kinfs", "invite").strip(), "--mount", SHARED, "--roaming")
        done = laptop.run("kinfs", "not-here", f"{SHARED}/note")
        self.assertEqual(done.returncode, ATTENTION, done.stderr)
        self.assertIn(b"still being given names and small files", done.stderr)
        for name in list(files)[:3]:
            self.assertCountEqual(os.listdir(on(laptop)), ["mail", "note"])
            self.assertTrue(read(on(laptop, "mail", name)) == files[name], name)
            write(on(laptop, "note"), name)
            self.assertEqual(read(on(laptop, "note")), name.encode())
        self.hosts.at_switch("tc", "qdisc", "del", *line, "root")
        laptop.must("kinfs", "sync")
        self.assertEqual(laptop.must("kinfs", "not-here"), "")


class FullDisks(WithLaptop):
    def says(self, done, code: int, *phrases: str) -> None:
        said = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, said)
        for phrase in phrases:
            self.assertIn(phrase, said)

    def test_sync_names_the_full_disk_of_a_laptop(self) -> None:
        self.begin(1)
        server, laptop = self.near[0], self.add_laptop(disk_mib=320)
        self.hosts.cut(laptop)
        film = os.urandom(3 * MIB)
        write(on(laptop, "film"), film)
        laptop.run("dd", "if=/dev/zero", f"of={FILLER}", "bs=1M")
        write(on(server, "note"), "from the server")
        self.reconnect(laptop)
        for host in (laptop, server):
            done = host.run("kinfs", "sync", timeout=30)
            self.assertEqual(done.returncode, ATTENTION, done.stderr)
            self.assertIn(f"{laptop.name} has a full disk".encode(), done.stderr)
        os.unlink(laptop.path(FILLER))
        wait_until(lambda: laptop.run("kinfs", "sync").returncode == DONE, 30, "the end of sync")
        self.hosts.cut(laptop)
        self.assertTrue(read(on(server, "film")) == film)
        self.assertEqual(read(on(laptop, "note")), b"from the server")

    def test_a_full_desktop_goes_on_saving(self) -> None:
        self.begin(2, disk_mib=300)
        server, desktop = self.near
        desktop.must("fallocate", "-l", str(desktop.status()["disk"]["free"] - 120 * MIB), FILLER)
        film = os.urandom(8 * MIB)
        write(on(desktop, "film"), film)
        self.assertTrue(read(on(server, "film")) == film)
        for host in self.near:
            self.says(host.run("kinfs", "sync", timeout=30), ATTENTION, f"{desktop.name} has a full disk")
            self.says(host.run("kinfs", "status"), ATTENTION, "replace-disk", "--roaming yes")
        self.says(server.run("kinfs", "copies", SHARED), ATTENTION, "film")
        os.unlink(desktop.path(FILLER))
        wait_until(lambda: all(host.status()["safe"] for host in self.near), 30, desktop.status)
        self.assertGreaterEqual(desktop.status()["disk"]["block_bytes"], len(film))

    def test_sync_ends_on_a_laptop_that_cannot_carry_a_file(self) -> None:
        self.begin(1)
        server, roomy, small = self.near[0], self.add_laptop(), self.add_laptop(room_mib=1)
        write(on(small, "film"), os.urandom(2 * MIB))
        wait_until(lambda: small.status()["own_copy"]["short_of_room"], 10, "the room is used up")
        small.must("kinfs", "pin", f"{SHARED}/film")
        switch_off(server)
        write(on(roomy, "slides"), os.urandom(MIB))
        for host in (small, roomy):
            self.says(host.run("kinfs", "sync", timeout=40), ATTENTION, f"{small.name} says: this host has no room")

    def test_removals_wait_for_large_files(self) -> None:
        self.begin(1, disk_mib=300)
        server, laptop = self.near[0], self.add_laptop()
        server.must("sh", "-ec", f"cd {SHARED}; mkdir -p tree/below; echo one >tree/below/file; echo one >note; "
                                 "for name in thesis data log; do head -c 200K /dev/urandom >$name; done")
        laptop.must("kinfs", "sync")
        listing = ("sh", "-c", f"cd {SHARED}; find . | sort; find . -type f -exec md5sum {{}} + | sort")
        large = {name: read(on(server, name)) for name in ("thesis", "data", "log")}
        server.must("sh", "-c", f"cat /dev/zero >{FILLER}; truncate -s -100M {FILLER}")
        wait_until(lambda: any(host["full"] for host in laptop.status()["hosts"]), 10, "the server is full")
        laptop.must("sh", "-ec", f"cd {SHARED}; head -c 1M /dev/urandom >film; mv thesis final; gzip data; "
                                 "mv log log.1; echo new >log; rm -r tree; echo two >.new; mv .new note")
        done = laptop.run("kinfs", "sync", timeout=30)
        self.assertEqual(done.returncode, ATTENTION, done.stderr)
        self.assertIn(f"{server.name} has a full disk".encode(), done.stderr)
        wait_until(lambda: read(on(server, "note")) == b"two\n", 10 + 5 * SLACK, "the small edit has passed")
        for name, data in large.items():
            self.assertTrue(read(on(server, name)) == data, name)
        os.unlink(server.path(FILLER))
        wait_until(lambda: laptop.run("kinfs", "sync").returncode == DONE, 15, "the server has all")
        wait_until(lambda: server.must(*listing) == laptop.must(*listing) and not os.path.exists(on(server, "tree")),
                   15, lambda: f"the same files, and no tree: {server.must(*listing)}")
        self.assertTrue(read(on(server, "final")) == large["thesis"])


if __name__ == "__main__":
    e2e.main()
