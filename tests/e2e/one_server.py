"""Tests one server with laptops that reach only that server, as kinfs-howto(7) replaces it. A laptop is always away."""
import contextlib
import glob
import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import backup
import howto
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, UNREACHABLE
from lab import read, wait_until, write
from sample_tree import LARGE, described

STEP_S = 60


class OneServer(backup.Backups):
    maxDiff = None
    stop = howto.Reader.stop

    def setUp(self):
        super().setUp()
        self.server = self.hosts[1]
        self.code, self.followed, self.files = "", set(), {}

    def begin(self, *laptops):
        self.init(self.server, "--name", "server", "--mount", SHARED)
        self.save(self.server, "plan", LARGE)
        for laptop in laptops:
            self.join(laptop, self.invite(self.server), "--mount", SHARED, "--roaming")
            laptop.must("kinfs", "sync")

    def follow(self, section, laptop, adapt=lambda line: line):
        self.laptop = self.desktop = laptop
        address = self.server.address
        return howto.Reader.follow(self, section, lambda line: adapt(line).replace("server.example", address))

    def save(self, host, name, data):
        write(self.on(host, name), data)
        self.files[name] = data

    def lose_the_server(self):
        """A new machine takes its name and its address. The same Ethernet address spares the wait for ARP."""
        ethernet = self.server.must("ip", "-brief", "link", "show", "eth0").split()[2]
        self.server.kill("kinfsd", "mount.kinfs")
        self.hosts.remove(self.server)
        self.server = self.hosts.add(1)
        self.server.must("sh", "-ec", f"hostname server; ip link set eth0 address {ethernet}")

    def replace_the_dead_server(self, laptop):
        wait_until(lambda: any(h["name"] == "server" and h["state"] != "up" for h in laptop.status()["hosts"]), 30,
                   laptop.status)
        return self.follow("The only server is dead", laptop)

    def has_the_files(self, host):
        wanted = dict(self.files)
        wait_until(lambda: all(read(self.on(host, name)) == data for name, data in wanted.items()), STEP_S,
                   lambda: f"{host.name} has all files: {host.status()}")

    def is_well(self, *hosts):
        for host in hosts:
            wait_until(lambda: host.run("kinfs", "status").returncode == DONE, STEP_S, host.status)


class Replacing(OneServer):
    COUNT = 3

    def test_a_laptop_that_was_away_takes_a_code_of_the_new_server(self):
        _, office, remote = self.hosts.all
        self.hosts.cut_between(remote, office)
        self.begin(office, remote)
        office.must("kinfs", "sync")
        remote.must("kinfs", "pause")
        self.save(remote, "report", LARGE[::-1])
        self.lose_the_server()
        said = self.replace_the_dead_server(office)
        self.assertIn("invite --dial", said)
        self.assertNotIn(f"remove-host {remote.name}", said)
        self.assertEqual(os.listdir(self.server.path(SHARED)), ["plan"])
        command = ("kinfs", "join", self.invite(self.server))
        self.says(remote.run(*command), UNREACHABLE, "kinfs resume")
        remote.must("kinfs", "resume")
        for _ in range(2):
            self.says(remote.run(*command), DONE, "keeps its files")
        remote.kill("kinfsd", "mount.kinfs")
        remote.start()
        self.save(remote, "after a restart", b"text")
        self.has_the_files(self.server)
        self.is_well(self.server, office, remote)

    def test_a_code_admits_a_laptop_that_the_new_server_has_never_heard_of(self):
        _, office, remote = self.hosts.all
        self.begin(office)
        office.must("kinfs", "pause")
        self.join(remote, self.invite(self.server), "--mount", SHARED, "--roaming")
        self.save(remote, "report", LARGE[::-1])
        remote.must("sh", "-ec", "kinfs sync; kinfs pause")
        self.save(remote, "unsent", b"text")
        self.lose_the_server()
        office.must("kinfs", "resume")
        self.replace_the_dead_server(office)
        remote.must("kinfs", "resume")
        self.says(remote.run("kinfs", "join", self.invite(self.server)), DONE, "keeps its files")
        for host in (self.server, office):
            self.has_the_files(host)

    def test_a_laptop_that_was_lost_with_the_server_is_not_called_a_server(self):
        server, office, remote = self.hosts.all
        self.begin(office, remote)
        office.must("kinfs", "sync")
        for host in (server, remote):
            host.kill("kinfsd", "mount.kinfs")
        wait_until(lambda: [h["name"] for h in office.status()["hosts"] if h["state"] == "up"] == [office.name], 30,
                   office.status)
        self.save(office, "report", b"unsent")
        for name in ("server", "server", remote.name):
            office.must("kinfs", "remove-host", name, "--force")
        self.assertEqual([host["name"] for host in office.status()["hosts"]], [office.name, "server"])
        wait_until(lambda: b"has not reached server." in office.run("kinfs", "status").stdout, 30, office.status)
        self.says(office.run("kinfs", "status"), ATTENTION, "has no server any more")

    def test_the_daily_backup_moves_along(self):
        _, self.new, laptop = self.hosts.all
        self.begin(laptop)
        for host in (self.server, self.new):
            self.keep_cache_apart(host)
            self.plug_disk_in(host)
            host.must("sh", "-c", f"umask 077; echo secret >{backup.PASSWORD}")
        daily = (backup.REPOSITORY, "--daily")
        self.backup(self.server, ATTENTION, "crontab -e", options=daily)
        laptop.must("kinfs", "pause")
        self.save(laptop, "report", b"unsent")
        said = self.follow("The only server still works", laptop)
        self.assertIn(f"kinfs backup --daily {backup.REPOSITORY}", said)
        self.server = self.new
        wait_until(lambda: self.problems(self.server) == ["backup_overdue"], 30, self.server.status)
        self.backup(self.server, ATTENTION, "crontab -e", options=daily)
        self.assertEqual([one["host"] for one in self.server.status()["backups"] if one["daily"]], [self.server.name])
        laptop.must("kinfs", "resume")
        self.follow("A laptop that has not met the new server", laptop)
        self.has_the_files(self.server)
        self.is_well(self.server, laptop)


class BehindNat(OneServer):
    COUNT = 4

    def setUp(self):
        super().setUp()
        self.office, self.remote, self.holiday = self.hosts.all[1:]
        self.writing, self.has_ended = threading.Lock(), threading.Event()

    @contextlib.contextmanager
    def step(self, name):
        began = time.monotonic()
        yield
        took_s = time.monotonic() - began
        print(f"{name}: {took_s:.1f} s", flush=True)
        self.assertLess(took_s, STEP_S * e2e.SLACK, name)

    @contextlib.contextmanager
    def in_sync(self):
        """Without the server, a laptop cannot give a file whose name has come ahead of its blocks."""
        with self.writing:
            for laptop in (self.office, self.remote, self.office):
                laptop.must("kinfs", "sync")
            yield

    def keep_writing(self):
        for number in itertools.count():
            if self.has_ended.wait(0.5):
                return
            with self.writing:
                for laptop in (self.office, self.remote):
                    self.save(laptop, f"{laptop.name}-{number}", os.urandom(100 if number % 4 else 100_000))

    def all_goes_on(self):
        hosts = (self.server, self.office, self.remote)
        self.save(self.server, f"server-{len(self.files)}", b"the server takes files")
        for host in hosts:
            self.has_the_files(host)
        self.is_well(*hosts)
        self.assertEqual({h["name"]: h["state"] == "up" for h in self.server.status()["hosts"]},
                         {"server": True, self.office.name: True, self.remote.name: True, self.holiday.name: False})

    def the_server_reboots(self):
        self.server.must("kinfs", "umount", SHARED)
        self.stop(self.server)
        runs = glob.glob(self.server.path("/run/kinfs/*.run"))
        self.assertTrue(runs)
        for run in runs:  # a boot empties /run
            os.unlink(run)
        self.server.start()

    def the_server_gets_a_new_disk(self):
        with self.in_sync():
            self.server.kill("kinfsd")
        self.server.must("sh", "-ec", "rm -r /var/lib/kinfs/*; mount -t tmpfs -o size=1g none /mnt; mkdir /mnt/new")
        self.follow("REPLACE A FAILED DISK", self.office,
                    lambda line: line.replace("invite", "invite --dial server.example"))

    def the_server_dies_and_is_replaced(self):
        with self.in_sync():
            self.lose_the_server()
        self.replace_the_dead_server(self.office)
        self.follow("A laptop that has not met the new server", self.remote)

    def test_no_step_waits_for_the_laptop_that_is_away(self):
        laptops = (self.holiday, self.office, self.remote)
        for laptop in laptops:
            self.hosts.put_behind_nat(laptop)
        with self.step("one laptop joins, and goes away"):
            self.begin(self.holiday)
            write(self.on(self.holiday, "removed"), LARGE)
            self.holiday.must("kinfs", "sync")
            self.hosts.cut(self.holiday)
            write(self.on(self.holiday, "diary"), LARGE[::-1])
        with self.step("two laptops join at once"), ThreadPoolExecutor() as pool:
            list(pool.map(lambda laptop: self.join(laptop, self.invite(self.server), "--mount", SHARED, "--roaming"),
                          laptops[1:]))
            for laptop in laptops[1:]:
                laptop.must("kinfs", "sync")
            os.unlink(self.on(self.office, "removed"))
            self.all_goes_on()
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(self.keep_writing)
            try:
                for event in (self.the_server_reboots, self.the_server_gets_a_new_disk,
                              self.the_server_dies_and_is_replaced):
                    with self.step(event.__name__):
                        event()
                        self.all_goes_on()
            finally:
                self.has_ended.set()
            writer.result()
        with self.step("the laptop is back"):
            self.hosts.heal(self.holiday)
            self.follow("A laptop that has not met the new server", self.holiday)
            self.files["diary"] = LARGE[::-1]
            for host in self.hosts.all:
                self.has_the_files(host)
                host.must("kinfs", "sync")
            self.is_well(*self.hosts.all)
        self.assertCountEqual(os.listdir(self.server.path(SHARED)), self.files)
        for laptop in laptops:
            self.assertEqual(described(laptop.path(SHARED), False), described(self.server.path(SHARED), False))


if __name__ == "__main__":
    e2e.main()
