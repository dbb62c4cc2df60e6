"""Tests that space comes back while hosts are away, and that they find what they need when they return.

    absences.py [--mib N] [--saves N] [--keep-seconds N]
"""
import os

import lab as e2e
from hosts import SHARED
from lab import read, wait_until, write
from laptop import MIB, WithLaptop, on

SIZE = e2e.number_of("--mib", 2)
SAVES = e2e.number_of("--saves", 20)
KEEP_SECONDS = e2e.number_of("--keep-seconds", 10)  # the setting reclaim_after_s
GIVEN_BACK_SECONDS = max(3 * KEEP_SECONDS, 40)
PROGRAMS = ("kinfsd", "mount.kinfs")


class Absences(WithLaptop):
    def set_keep_time(self, hosts=()):
        for host in hosts or self.hosts.all:
            config = host.path("/etc/kinfs/kinfs.toml")
            setting = f"reclaim_after_s = {KEEP_SECONDS}"
            write(config, read(config).decode().replace("[cluster]\n", f"[cluster]\n{setting}\n"))
            host.must("kinfs", "history", "--days", "0")
            host.kill(*PROGRAMS)
        for host in hosts or self.hosts.all:
            host.start()

    def used_mib(self, host):
        return host.status()["disk"]["block_bytes"] / MIB

    def comes_to(self, host, mib):
        """The trees over the blocks are small."""
        wait_until(lambda: mib <= self.used_mib(host) < mib + 1, GIVEN_BACK_SECONDS,
                   lambda: f"{mib} MiB on {host.name}: {self.used_mib(host)}, {host.status()['space']}")

    def switch_off(self, *hosts):
        for host in hosts:
            host.kill(*PROGRAMS)
        names = {host.name for host in hosts}
        others = [host for host in self.near if host not in hosts]
        for other in others:
            wait_until(lambda: all(h["state"] == "down" for h in other.status()["hosts"] if h["name"] in names), 20,
                       f"{other.name} takes {names} for away")
        # Each host notes a departure by itself, after a second of silence. It keeps what is saved until then.
        for other, since in [(other, other.status()["uptime_s"]) for other in others]:
            wait_until(lambda: other.status()["uptime_s"] > since + 2, 20, f"{other.name} has noted the departure")

    def save_often(self, host, name="file"):
        for _ in range(SAVES):
            data = os.urandom(SIZE * MIB)
            write(on(host, name), data)
        return data

    def share(self, name, mib):
        """Writes a file, and waits until all hosts have learned of it."""
        data = os.urandom(mib * MIB)
        write(on(self.near[0], name), data)
        for host in self.hosts.all:
            host.must("kinfs", "sync")
        return data


class NeverTogether(Absences):
    def test_laptops_that_never_meet(self):
        self.begin(1)
        server, laptops = self.near[0], [self.add_laptop() for _ in range(3)]
        self.set_keep_time()
        self.share("file", SIZE)
        self.switch_off(*laptops)
        switched_off = server.status()["uptime_s"]
        last = self.save_often(server)
        self.comes_to(server, 2 * SIZE)
        # A host that was killed knows only to within a minute when it last met the others.
        wait_until(lambda: server.status()["uptime_s"] > switched_off + 62, 70, "a minute has passed")
        for laptop in laptops:
            laptop.start()
            laptop.must("kinfs", "sync", timeout=600)
            self.assertTrue(read(on(laptop, "file")) == last)
            self.comes_to(laptop, SIZE if laptop is laptops[-1] else 2 * SIZE)
            # Until then a program there may have the old version open.
            until = laptop.status()["uptime_s"] + KEEP_SECONDS // 2 + KEEP_SECONDS // 4 + 3
            wait_until(lambda: laptop.status()["uptime_s"] > until, KEEP_SECONDS + 5, "the laptop was on for a while")
            if laptop is not laptops[-1]:
                others = {other.name for other in laptops[laptops.index(laptop) + 1:]}
                wait_until(lambda: {kept["host"] for kept in laptop.status()["space"]["kept"]} == others,
                           GIVEN_BACK_SECONDS, lambda: str(laptop.status()["space"]))
            self.switch_off(laptop)
        self.comes_to(server, SIZE)


class OneAway(Absences):
    def test_a_near_host_that_is_off(self):
        self.begin(3)
        self.set_keep_time()
        self.share("file", SIZE)
        self.switch_off(self.near[2])
        last = self.save_often(self.near[0])
        for host in self.near[:2]:
            self.comes_to(host, 2 * SIZE)
        self.near[2].start()
        for host in self.near:
            self.comes_to(host, SIZE)
            self.assertTrue(read(on(host, "file")) == last)

    def test_a_host_joins_while_a_laptop_is_away(self):
        self.begin(1)
        server, laptop = self.near[0], self.add_laptop()
        self.set_keep_time()
        self.share("file", SIZE)
        self.switch_off(laptop)
        joiner = self.hosts.add(3)
        joiner.run("kinfs", "join", server.must("kinfs", "invite").strip(), "--mount", SHARED)
        self.set_keep_time([joiner])
        wait_until(lambda: server.status()["tasks"] == [], 30, "the join has ended without the laptop")
        self.save_often(server)
        self.comes_to(server, 2 * SIZE)

    def test_an_offline_edit_of_a_file_that_is_partly_there(self):
        self.begin(1)
        server, laptop = self.near[0], self.add_laptop(room_mib=4)
        self.set_keep_time()
        self.share("filler", 4)
        wait_until(lambda: laptop.status()["own_copy"]["short_of_room"], 20, "the laptop is short of room")
        old = self.share("file", 12)
        with open(on(laptop, "file"), "rb", buffering=0) as file:
            self.assertEqual(file.read(100), old[:100])
        self.hosts.cut(laptop)
        with open(on(laptop, "file"), "r+b") as file:
            file.write(b"edited offline")
        self.assertLess(self.used_mib(laptop), 5)
        self.switch_off(laptop)
        last = self.save_often(server)
        self.comes_to(server, 4 + 12 + SIZE)
        wait_until(lambda: server.status()["space"]["kept"], GIVEN_BACK_SECONDS, "status says what is kept")
        (kept,) = server.status()["space"]["kept"]
        self.assertEqual((kept["host"], kept["bytes"] // MIB), (laptop.name, 12))
        self.assertRegex(server.must("kinfs", "status", "-v"), f"space kept +12.0 MiB on host1 for {laptop.name}")
        self.hosts.heal(laptop)
        laptop.start()
        laptop.must("kinfs", "sync", timeout=600)
        versions = sorted(read(on(server, name)) for name in os.listdir(on(server)) if name != "filler")
        self.assertTrue(versions == sorted([last, b"edited offline" + old[14:]]))

    def test_a_laptop_frees_its_own_space_while_it_is_offline(self):
        self.begin(1)
        server, laptop = self.near[0], self.add_laptop()
        self.set_keep_time()
        self.hosts.cut(laptop)
        wait_until(lambda: server.status()["hosts"][1]["state"] == "down", 20, "the laptop is away")
        last = self.save_often(laptop)
        wait_until(lambda: self.used_mib(laptop) < 3 * SIZE, GIVEN_BACK_SECONDS, lambda: str(self.used_mib(laptop)))
        self.hosts.heal(laptop)
        wait_until(lambda: read(on(server, "file")) == last, 60, "the last save is on the server")


if __name__ == "__main__":
    e2e.main()
