"""Tests kinfs on real machines: a phone's hotspot, a modem with a long queue, and slow or idle disks."""
import json
import os
import subprocess
import time

import lab as e2e
import network_manager
from hosts import SHARED, Host
from lab import read, wait_until, write
from laptop import DONE, MIB, WithLaptop, on
from long_line import long_line
from thin_line import bytes_received, bytes_sent, switch_off

METERED, FREE, GUESSED_METERED = 1, 2, 3
BUS = """<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen><fork/>
<policy context="default"><allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>
</policy></busconfig>"""
SLOW_SYNCS = b"""
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int fd) { usleep(access("/run/slow", F_OK) ? 0 : 1200000); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { usleep(access("/run/slow", F_OK) ? 0 : 1200000); return syscall(SYS_fdatasync, fd); }
"""


class Hotspot(WithLaptop):
    def setUp(self) -> None:
        self.begin(1)
        self.server, self.laptop = self.near[0], self.hosts.add(2)
        write(self.laptop.path("/run/bus.conf"), BUS)
        self.laptop.must("sh", "-ec", "mkdir /run/dbus; dbus-daemon --config-file /run/bus.conf >/dev/null 2>&1")
        self.join(self.laptop, "--roaming")
        self.laptop.must("kinfs", "sync")
        command = [*self.laptop.enter, "/usr/bin/python3", "-B", network_manager.__file__]
        self.manager = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0))
        self.set_line(GUESSED_METERED)

    def set_line(self, value: int) -> None:
        self.manager.stdin.write(b"%d\n" % value)
        self.expect_metered(value != FREE)

    def expect_metered(self, wanted: bool) -> None:
        wait_until(lambda: self.laptop.status()["own_copy"]["metered"] == wanted, 10, f"metered is {wanted}")
        self.laptop.must("kinfs", "sync")

    def save_on_server(self, *names: str) -> bytes:
        data = [os.urandom(2 * MIB) for _ in names]
        for name, content in zip(names, data):
            write(on(self.server, name), content)
        self.laptop.must("kinfs", "sync")
        return data[0]

    def not_here(self) -> list[str]:
        said = self.laptop.run("kinfs", "not-here", SHARED).stdout.decode()
        return [name for name in sorted(os.listdir(on(self.laptop))) if name in said]

    def test_large_files_come_only_on_demand(self) -> None:
        self.set_line(FREE)
        self.save_on_server("earlier.mp4")
        self.set_line(METERED)
        before = bytes_received(self.laptop)
        write(on(self.server, "note.txt"), "small")
        opened = self.save_on_server("opened.mp4", "pinned.mp4", "unused.mp4")
        self.assertEqual(self.not_here(), ["opened.mp4", "pinned.mp4", "unused.mp4"])
        self.assertLess(bytes_received(self.laptop) - before, MIB)
        status = self.laptop.run("kinfs", "status")
        self.assertEqual((status.returncode, b"fetch_when_metered" in status.stdout), (DONE, True), status)

        self.assertTrue(read(on(self.laptop, "opened.mp4")) == opened)
        self.laptop.must("kinfs", "pin", f"{SHARED}/pinned.mp4")
        write(on(self.laptop, "own.mp4"), opened[::-1])
        self.restart(self.laptop)
        self.expect_metered(True)
        self.assertEqual(self.not_here(), ["unused.mp4"])
        self.assertTrue(read(on(self.server, "own.mp4")) == opened[::-1])

        self.set_line(FREE)
        wait_until(lambda: self.not_here() == [], 30, "the rest comes on a free line")

    def test_the_setting_ends_it(self) -> None:
        self.save_on_server("film.mp4")
        self.assertEqual(self.not_here(), ["film.mp4"])
        config = self.laptop.path("/etc/kinfs/kinfs.toml")
        write(config, read(config).decode().replace("[node]\n", "[node]\nfetch_when_metered = true\n"))
        self.restart(self.laptop)
        self.expect_metered(False)
        self.assertEqual(self.not_here(), [])

    def test_a_machine_without_network_manager_is_not_metered(self) -> None:
        self.manager.stdin.close()
        self.expect_metered(False)


class FarHost(WithLaptop):
    def test_a_near_host_that_is_far_is_told_to_roam(self) -> None:
        self.begin(2)
        server, far = self.near
        advice = f"kinfs nodes {far.name} --roaming yes"
        self.assertNotIn(advice, far.must("kinfs", "status"))
        with long_line(self.hosts, far, 0.04):
            wait_until(lambda: advice in far.run("kinfs", "status").stdout.decode(), 60, "the advice")
            far.must(*advice.split())
            wait_until(lambda: "--roaming" not in far.must("kinfs", "status"), 30, "it has followed the advice")
            self.assertNotIn("--roaming", server.must("kinfs", "status"))


class Modem(WithLaptop):
    def test_an_upload_fills_the_line_and_not_the_queue(self) -> None:
        self.upload(0.02)  # without any distance, TCP sends 64 KiB at once

    def test_it_also_fills_the_long_line_of_a_phone(self) -> None:
        self.upload(0.12)

    def upload(self, round_trip_seconds: float) -> None:
        rate, seconds = 500_000, 20
        self.begin(1)
        laptop = self.add_laptop()
        port = f"port{self.near[0].number}"
        self.hosts.at_switch("tc", "qdisc", "add", "dev", port, "root", "tbf", "rate", f"{8 * rate}bit", "burst", "4k",
                             "latency", "1s")
        self.enterContext(long_line(self.hosts, laptop, round_trip_seconds))
        laptop.must("ip", "route", "add", self.near[0].address, "dev", "eth0", "congctl", "cubic")
        self.restart(laptop)
        before = bytes_sent(laptop)
        write(on(laptop, "video"), os.urandom(30 * MIB))
        wait_until(lambda: bytes_sent(laptop) - before > 3 * MIB, 30, "the upload is under way")
        before, began, queues = bytes_received(self.near[0]), time.monotonic(), []
        while time.monotonic() - began < seconds:
            said = e2e.must("nsenter", "-t", str(self.hosts.switch.pid), "-n", "tc", "-s", "-j", "qdisc", "show", "dev",
                            port)
            queues.append(json.loads(said)[0]["backlog"] / rate)
            time.sleep(0.1)  # tidy: allow sleep, between two samples
        used = (bytes_received(self.near[0]) - before) / (time.monotonic() - began) / rate
        queue = sorted(queues)[len(queues) * 9 // 10]
        print(f"{used:.2f} of the line; nine of ten packets wait {queue:.2f} s at most")
        self.assertGreater(used, 0.9)
        self.assertLess(queue, 0.2)


def disk_requests(host: Host) -> int:
    device = os.path.basename(host.must("findmnt", "-no", "SOURCE", "/var/lib/kinfs").split()[-1])
    counts = read(f"/sys/block/{device}/stat").split()
    return int(counts[0]) + int(counts[4])


class Disks(WithLaptop):
    def test_hosts_catch_up_with_a_slow_disk(self) -> None:
        self.begin(2)
        (server, desktop), laptop = self.near, self.add_laptop()
        server.must("cc", "-shared", "-fPIC", "-xc", "-", "-o", "/srv/slow.so", stdin=SLOW_SYNCS)
        switch_off(server)
        server.must("env", "LD_PRELOAD=/srv/slow.so", "sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null &")
        wait_until(server.is_whole, 30, "the server is back")
        server.must("touch", "/run/slow")
        self.hosts.cut_between(laptop, desktop)
        photos = {f"{host.name} {number}": os.urandom(MIB) for host in (desktop, laptop) for number in range(10)}
        for host in (desktop, laptop):
            for name in filter(lambda name: name.startswith(host.name), photos):
                write(on(host, name), photos[name])
            host.must("kinfs", "sync", timeout=60)
        self.hosts.cut(server)
        self.assertEqual([name for name in photos if read(on(server, name)) != photos[name]], [])

    def test_idle_disks_sleep(self) -> None:
        self.begin(1, disk_mib=1024)
        hosts = [self.near[0], self.add_laptop(disk_mib=1024)]
        for host in hosts:
            write(on(host, host.name), os.urandom(MIB))
        hosts[1].must("kinfs", "sync")
        time.sleep(40)  # tidy: allow sleep, any question would wake the hosts
        for host in hosts:
            host.must("sync", "-f", "/var/lib/kinfs")
        before = list(map(disk_requests, hosts))
        time.sleep(130)  # tidy: allow sleep, longer than two rounds of gossip
        self.assertEqual(list(map(disk_requests, hosts)), before)


if __name__ == "__main__":
    e2e.main()
