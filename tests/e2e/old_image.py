"""A host without a battery for its clock boots from an old image, and writes before it reaches any other host."""
import os
import signal
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import read, wait_until, write
from soak_hosts import SoakHost

DAY_S = 86400


class WithoutBattery(SoakHost):
    def own_folders(self):
        return super().own_folders() + [f"[ ! -d {folder} ] || mount -t tmpfs kinfs-clocks {folder}"
                                        for folder in ("/sys/class/rtc", "/sys/devices/system/clocksource")]

    def reboot(self, meanwhile):
        self.must("kinfs", "umount", SHARED)
        self.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not self.pids("kinfsd"), 30, "kinfsd has ended")
        self.kill("kinfsd")
        self.must("sh", "-ec", "rm -rf /run/kinfs/*; " + meanwhile)
        self.start()

    def files(self):
        return {name: read(self.path(f"{SHARED}/{name}")) for name in os.listdir(self.path(SHARED))}


class OldImage(unittest.TestCase):
    def test_new_files_stay_and_removed_ones_do_not_return(self):
        hosts = self.enterContext(Hosts(2, kind=WithoutBattery))
        server, desktop = hosts.all
        server.must("kinfs", "init", "--mount", SHARED)
        desktop.must("kinfs", "join", server.must("kinfs", "invite").strip(), "--mount", SHARED)
        wait_until(lambda: server.status()["format"]["level"] >= 3, 60, "the format level has risen")
        write(server.path(f"{SHARED}/removed"), b"old")
        server.reboot("cp -a /var/lib/kinfs /srv/image")
        os.unlink(desktop.path(f"{SHARED}/removed"))
        for host in hosts.all:
            host.clock.set(40 * DAY_S)
        wait_until(lambda: desktop.status()["removals"]["forgotten"], 500, "the tombstone is reaped", pause_s=3)

        hosts.cut(server)
        server.reboot(f"rm -r /var/lib/kinfs/*; cp -a /srv/image/. /var/lib/kinfs; echo +0 >{server.clock.file}")
        new = {f"reading-{i}": os.urandom(1000 * i) for i in range(100)}
        for name, content in new.items():
            write(server.path(f"{SHARED}/{name}"), content)
        server.reboot("true")
        hosts.heal(server)
        for host in hosts.all:
            wait_until(lambda h=host: h.run("kinfs", "sync").returncode == 0, 60, "the hosts are in sync")
        for host in hosts.all:
            wait_until(lambda h=host: h.files() == new, 5, lambda h=host: f"{h.name} has all: {sorted(h.files())}")


if __name__ == "__main__":
    e2e.main()
