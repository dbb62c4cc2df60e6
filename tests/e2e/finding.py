"""Tests that hosts find each other: after new addresses, over IPv6, behind NAT, and through one open port."""
import os
import re
import time

import howto
import joining
import lab as e2e
from hosts import SHARED
from joining import DONE, USAGE
from lab import read, wait_until, write

# Prints the next four datagrams that come to the port.
LISTENER = """import socket
ear = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
ear.bind(("", 7946))
for _ in range(4):
    print(ear.recv(999).hex(), flush=True)
"""


class Finding(joining.Joining):
    COUNT = 3

    def setUp(self):
        super().setUp()
        self.one, self.two, self.three = self.hosts.all

    def begin(self, *others, node=""):
        for host in (self.one, *others):
            write(host.path("/etc/kinfs/kinfs.toml"), f"[node]\n{node}\n")
        self.init(self.one, "--mount", SHARED)
        for host in others:
            self.join(host, self.invite(self.one), "--mount", SHARED)
        for host in (self.one, *others):
            wait_until(lambda: host.status()["safe"], 30, host.status)

    def move(self, host, address):
        host.must("ip", "address", "flush", "dev", "eth0", "scope", "global")
        host.must("ip", "address", "add", *([f"{address}/64", "nodad"] if ":" in address else [f"{address}/24"]),
                  "dev", "eth0")

    def shut_ports(self, host, *rules):
        host.must("nft", "add table inet wall; add chain inet wall in { type filter hook input priority 0; }; " +
                  "".join(f"add rule inet wall in iifname eth0 {rule}; "
                          for rule in ("ct state established accept", *rules, "meta l4proto { tcp, udp } drop")))

    def arrives(self, source, target):
        name = os.urandom(4).hex()
        write(self.on(source, name), name)
        wait_until(lambda: read(self.on(target, name)) == name.encode(), 30, self.hosts.state)

    def reaches(self, host, other, address):
        wait_until(lambda: any((h["name"], h["state"], h.get("reached_at")) ==
                               (other.name, "up", f"tcp://{address}:7946") for h in host.status()["hosts"]),
                   30, self.hosts.state)

    def has_stored(self, host, address):
        wait_until(lambda: f"{address}:".encode() in read(host.path("/var/lib/kinfs/addresses")), 10, address)

    def restart(self, host):
        host.kill("kinfsd", "mount.kinfs")
        host.start()

    def uses_a_lane(self, source, target):
        """Nothing else makes a second connection that carries so much."""
        def busy_connections():
            write(self.on(source, "large"), os.urandom(32 << 20))
            shown = target.must("ss", "-tinH", "state", "established", "sport", "7946")
            return sum(int(size) > 4 << 20 for size in re.findall(r"bytes_received:(\d+)", shown))
        wait_until(lambda: busy_connections() == 2, 20, self.hosts.state)


class Addresses(Finding):
    def test_all_hosts_move_to_a_new_lan_at_once(self):
        self.begin(self.two)
        self.hosts.cut(self.two)
        for host in self.hosts.all:
            self.move(host, f"198.51.100.{host.number}")
        heard = self.three.must("python3", "-c", LISTENER).split()
        self.assertEqual({len(one) for one in heard}, {64})
        pieces = [one[at:at + 8] for one in heard for at in range(0, 64, 8)]
        self.assertEqual(len(set(pieces)), len(pieces), "a stranger sees nothing twice")
        self.hosts.heal(self.two)
        self.arrives(self.one, self.two)
        self.reaches(self.two, self.one, "198.51.100.1")
        self.assertIn("tcp://198.51.100.1:7946", self.says(self.two.run("kinfs", "status", "-v"), None))

    def test_addresses_are_passed_on_and_kept(self):
        self.begin(self.two, self.three, node="discovery = false")
        self.assertEqual(self.one.must("ss", "-uanH"), "")
        self.three.kill("kinfsd")
        for host in (self.two, self.three):
            self.move(host, f"192.0.2.{host.number}0")
        self.reaches(self.one, self.two, "192.0.2.20")
        self.restart(self.three)
        self.reaches(self.three, self.two, "192.0.2.20")
        self.has_stored(self.three, "192.0.2.20")
        for host in self.hosts.all:
            host.kill("kinfsd")
        self.move(self.three, "192.0.2.1")  # host 1 is off, and host 2 finds the wrong key there
        self.move(self.one, "192.0.2.10")
        write(self.two.path("/var/lib/kinfs/addresses"), "damaged")
        for host in (self.two, self.three):
            self.restart(host)
        self.arrives(self.two, self.three)

    def test_status_says_since_when_a_host_is_alone(self):
        self.begin()
        self.join(self.two, self.invite(self.one), "--roaming")
        self.two.must("kinfs", "sync")
        wait_until(lambda: self.one.status()["safe"], 20, self.one.status)
        self.assertIsNone(self.one.status()["alone_since"])
        self.two.kill("kinfsd")
        wait_until(lambda: self.one.status()["alone_since"], 10, "host1 is alone")
        noticed = time.monotonic()
        wait_until(lambda: time.monotonic() > noticed + 3, 5, "some seconds have passed")
        since = self.one.status()["alone_since"]
        self.assertNotIn("are safe", self.says(self.one.run("kinfs", "status", "-v"), DONE, f"since {since}"))
        self.restart(self.one)
        self.assertRegex(self.says(self.one.run("kinfs", "status"), None), r"\nhost2 +away, last seen \d+ (s|min) ago")
        self.assertEqual(self.one.status()["alone_since"], since)


class Networks(Finding):
    def test_ipv6_alone_and_by_name(self):
        for host in self.hosts.all:
            self.move(host, f"2001:db8::{host.number}")
            write(host.path("/srv/hosts"), "192.0.2.99 home.example\n2001:db8::2 home.example\n")
            host.must("mount", "--bind", "/srv/hosts", "/etc/hosts")
        self.assertIn("tcp://[2001:db8::1]:7946", self.init(self.one, "--mount", SHARED))
        self.join(self.two, self.invite(self.one), "--address", "home.example", "--mount", SHARED)
        self.uses_a_lane(self.one, self.two)
        self.three.must("ip", "address", "add", "192.0.2.3/24", "dev", "eth0")  # so it tries the dead address first
        self.shut_ports(self.three)
        self.join(self.three, self.invite(self.two))
        self.three.kill("kinfsd")
        self.hosts.cut(self.two)
        for host in (self.one, self.two):
            self.move(host, f"2001:db8:1::{host.number}")
        self.hosts.heal(self.two)
        self.arrives(self.one, self.two)

    def test_lanes_need_no_further_port(self):
        for host in (self.one, self.two):
            self.shut_ports(host, "tcp dport 7946 accept")
        self.begin(self.two)
        self.uses_a_lane(self.one, self.two)

    def test_a_host_behind_nat_invites_a_server(self):
        desktop, server, router = self.hosts.all
        self.move(desktop, "10.0.0.2")
        router.must("sh", "-ec", "ip address add 10.0.0.1/24 dev eth0; cd /proc/sys/net/ipv4; echo 1 >ip_forward; "
                    "echo 0 | tee conf/*/send_redirects")
        router.must("nft", "add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; "
                    "add rule ip nat out masquerade")
        desktop.must("ip", "route", "add", "default", "via", "10.0.0.1")
        for host in (desktop, server):
            write(host.path("/srv/hosts"), "192.0.2.2 server.example\n")
            host.must("mount", "--bind", "/srv/hosts", "/etc/hosts")
        self.begin()
        for bad in ("0.0.0.0", "a b", "192.0.2.2:99999"):
            self.says(desktop.run("kinfs", "invite", "--dial", bad), USAGE, bad, "HOST:PORT")
        invite, join = (line.split() for _, _, line in howto.SECTIONS["HOSTS BEHIND NAT"])
        code = desktop.must(*invite).strip()
        self.says(server.run(*(code if word == "CODE" else word for word in join)), DONE, "tcp://server.example:7946")
        self.arrives(server, desktop)
        self.uses_a_lane(desktop, server)


if __name__ == "__main__":
    e2e.main()
