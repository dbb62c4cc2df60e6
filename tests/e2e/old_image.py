"""A host boots from an old image with the time of that image, and writes before it reaches any other host."""
import os
import signal
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import read, wait_until, write
from soak_hosts import SoakHost

DAY_S = 86400


class Machine(SoakHost):
    def reboot(self, meanwhile):
        self.must("kinfs", "umount", SHARED)
        self.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not self.pids("kinfsd"), 30, "kinfsd has ended")
        self.kill("kinfsd")
        self.must("sh", "-ec", "rm -rf /run/kinfs/*; " + meanwhile)
        self.start()

    def boot_image(self):
        self.reboot(f"rm -r /var/lib/kinfs/*; cp -a /srv/image/. /var/lib/kinfs; echo +0 >{self.clock.file}")

    def files(self):
        return {name: read(self.path(f"{SHARED}/{name}")) for name in os.listdir(self.path(SHARED))}


class OldImage(unittest.TestCase):
    def two_hosts(self):
        hosts = self.enterContext(Hosts(2, kind=Machine))
        server, desktop = hosts.all
        desktop.must("kinfs", "init", "--mount", SHARED)
        server.must("kinfs", "join", desktop.must("kinfs", "invite").strip(), "--mount", SHARED)
        for host in hosts.all:
            host.reboot(r"sed -i '/^\[cluster\]/a reclaim_after_s = 10' /etc/kinfs/kinfs.toml")
        wait_until(lambda: server.is_settled(hosts.all), 60, "the join has ended")
        for host in hosts.all:
            host.must("kinfs", "history", "--days", "0")
        return hosts, server, desktop

    def sync(self, hosts):
        for host in hosts.all:
            wait_until(lambda h=host: h.run("kinfs", "sync").returncode == 0, 60, "the hosts are in sync")

    def expect(self, host, files):
        wait_until(lambda: host.files() == files, 5, lambda: f"{host.name} has all: {sorted(host.files())}")

    def test_new_files_stay(self):
        hosts, server, desktop = self.two_hosts()
        large = os.urandom(8 << 20)
        write(server.path(f"{SHARED}/large"), large)
        write(server.path(f"{SHARED}/removed"), b"old")
        server.reboot("cp -a /var/lib/kinfs /srv/image")
        desktop.must("rm", f"{SHARED}/removed", f"{SHARED}/large")
        for host in hosts.all:
            host.clock.set(40 * DAY_S)
        wait_until(lambda: desktop.status()["removals"]["forgotten"], 500, "the tombstones are reaped", pause_s=3)
        wait_until(lambda: desktop.status()["disk"]["block_bytes"] < 1000, 60, "the blocks are erased", pause_s=3)

        hosts.cut(server)
        server.boot_image()
        new = {f"reading-{i}": os.urandom(1000 * i) for i in range(100)}
        for name, content in new.items():
            write(server.path(f"{SHARED}/{name}"), content)
        write(server.path(f"{SHARED}/large"), b"more", "a")
        new["large"] = large + b"more"
        server.reboot("true")
        hosts.heal(server)
        self.sync(hosts)
        self.expect(server, new)
        server.kill("kinfsd")
        self.expect(desktop, new)

    def test_removed_files_of_a_start_without_a_network_stay_away(self):
        hosts, server, desktop = self.two_hosts()
        hosts.cut(server)
        server.reboot("true")
        drafts = [f"{SHARED}/draft-{i}" for i in range(500)]
        for draft in drafts:
            write(server.path(draft), b"draft")
        write(server.path(f"{SHARED}/kept"), b"kept")
        server.reboot("cp -a /var/lib/kinfs /srv/image")
        server.must("rm", *drafts)
        hosts.heal(server)
        self.sync(hosts)
        for host in hosts.all:
            host.clock.set(40 * DAY_S)
        wait_until(lambda: desktop.status()["removals"]["forgotten"] >= len(drafts), 500, "all are reaped", pause_s=3)

        hosts.cut(server)
        server.boot_image()
        self.assertEqual(len(server.files()), len(drafts) + 1)
        write(server.path(f"{SHARED}/new"), b"new")
        hosts.heal(server)
        self.sync(hosts)
        for host in hosts.all:
            self.expect(host, {"kept": b"kept", "new": b"new"})


if __name__ == "__main__":
    e2e.main()
