"""A host boots from an old image with the time of that image, and writes before it reaches any other host."""
import os
import signal
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import read, wait_until, write
from soak_hosts import SoakHost

DAY_S = 86400
CLOCK_SOURCES = "/sys/devices/system/clocksource"


class WithoutBattery(SoakHost):
    def own_folders(self):
        return super().own_folders() + [f"[ ! -d {folder} ] || mount -t tmpfs kinfs-clocks {folder}"
                                        for folder in ("/sys/class/rtc", CLOCK_SOURCES)]

    def reboot(self, meanwhile):
        self.must("kinfs", "umount", SHARED)
        self.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not self.pids("kinfsd"), 30, "kinfsd has ended")
        self.kill("kinfsd")
        self.must("sh", "-ec", "rm -rf /run/kinfs/*; " + meanwhile)
        self.start()

    def files(self):
        return {name: read(self.path(f"{SHARED}/{name}")) for name in os.listdir(self.path(SHARED))}


class WithWrongHypervisor(WithoutBattery):
    """Its clock counts as set, whatever it shows."""

    def own_folders(self):
        source = f"{CLOCK_SOURCES}/clocksource0"
        return super().own_folders() + [f"mkdir {source}", f"echo kvm-clock >{source}/available_clocksource"]


class OldImage(unittest.TestCase):
    def write_on_an_old_image(self, kind):
        """Returns the two hosts, once they are in sync again, and the files that the first has written."""
        hosts = self.enterContext(Hosts(2, kind=kind))
        server, desktop = hosts.all
        server.must("kinfs", "init", "--mount", SHARED)
        desktop.must("kinfs", "join", server.must("kinfs", "invite").strip(), "--mount", SHARED)
        for host in hosts.all:
            host.reboot(r"sed -i '/^\[cluster\]/a reclaim_after_s = 10' /etc/kinfs/kinfs.toml")
        wait_until(lambda: server.status()["format"]["level"] >= 3, 60, "the format level has risen")
        large = os.urandom(8 << 20)
        write(server.path(f"{SHARED}/large"), large)
        write(server.path(f"{SHARED}/removed"), b"old")
        server.reboot("cp -a /var/lib/kinfs /srv/image")
        for host in hosts.all:
            host.must("kinfs", "history", "--days", "0")
        desktop.must("rm", f"{SHARED}/removed", f"{SHARED}/large")
        for host in hosts.all:
            host.clock.set(40 * DAY_S)
        wait_until(lambda: desktop.status()["removals"]["forgotten"], 500, "the tombstones are reaped", pause_s=3)
        wait_until(lambda: desktop.status()["disk"]["block_bytes"] < 1000, 60, "the blocks are erased", pause_s=3)

        hosts.cut(server)
        server.reboot(f"rm -r /var/lib/kinfs/*; cp -a /srv/image/. /var/lib/kinfs; echo +0 >{server.clock.file}")
        new = {f"reading-{i}": os.urandom(1000 * i) for i in range(100)}
        for name, content in new.items():
            write(server.path(f"{SHARED}/{name}"), content)
        write(server.path(f"{SHARED}/large"), b"more", "a")
        new["large"] = large + b"more"
        server.reboot("true")
        hosts.heal(server)
        for host in hosts.all:
            wait_until(lambda h=host: h.run("kinfs", "sync").returncode == 0, 60, "the hosts are in sync")
        return server, desktop, new

    def expect(self, host, files):
        wait_until(lambda: host.files() == files, 5, lambda: f"{host.name} has all: {sorted(host.files())}")

    def test_the_files_stay_if_the_clock_has_no_battery(self):
        server, desktop, new = self.write_on_an_old_image(WithoutBattery)
        self.expect(server, new)
        server.kill("kinfsd")
        self.expect(desktop, new)

    def test_the_history_has_the_files_if_the_clock_was_set_back(self):
        server, desktop, new = self.write_on_an_old_image(WithWrongHypervisor)
        server.clock.set(40 * DAY_S)
        server.reboot("true")
        self.assertEqual(server.files(), {})
        server.must("kinfs", "restore", SHARED)
        server.must("kinfs", "sync")
        # The host cannot tell its new files from those that were really removed.
        self.expect(desktop, new | {"removed": b"old"})


if __name__ == "__main__":
    e2e.main()
