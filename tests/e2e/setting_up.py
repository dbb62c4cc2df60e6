"""Tests that kinfs init and kinfs join look before they act, finish a half-done job, and take a pasted code."""
import hashlib
import os
import subprocess
import textwrap

import joining
import lab as e2e
from hosts import SHARED
from joining import DONE, INTERNAL, REFUSED, USAGE
from lab import read, wait_until, write

# Shows /srv/shown as the settings of the unit, and fails to start it while /srv/broken exists.
SYSTEMCTL = """#!/bin/sh
case $1 in
  show) cat /srv/shown ;;
  enable) [ ! -e /srv/broken ] || exit 1
          setpriv --reuid 12345 --regid 12345 --clear-groups /srv/bin/kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & ;;
esac
"""


class SettingUp(joining.Joining):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.one, self.two = self.hosts.all
        self.init(self.one, "--mount", SHARED)
        self.code = self.invite(self.one)

    def is_refused_first(self, options, *words):
        """Both commands must refuse, and change nothing here or in the cluster."""
        before = os.listdir(self.two.path("/etc/kinfs"))
        for command in (["join", self.code], ["init"]):
            self.says(self.two.run("kinfs", *command, *options), REFUSED, *words)
        self.assertEqual(os.listdir(self.two.path("/etc/kinfs")), before)
        self.assertEqual([h["name"] for h in self.one.status()["hosts"]], ["host1"])

    def configure(self, text):
        write(self.two.path("/etc/kinfs/kinfs.toml"), f"[node]\n{text}\n")

    def test_only_root_invites_and_removes_hosts_unless_the_configuration_is_silent(self):
        def with_the_socket(*arguments):
            return self.one.run("setpriv", "--reuid=4321", "--regid=0", "--clear-groups", "/srv/kinfs", *arguments)
        self.one.must("sh", "-c", 'cp "$(command -v kinfs)" /srv/kinfs')
        self.two.must("kinfs", "join", self.code)
        self.one.must("kinfs", "umount", SHARED)
        wait_until(self.one.is_whole, 30, "host2 has joined")
        for line in ("invite", "invite --withdraw all", "leave", "remove-host host2 --force",
                     "remove-host --stolen host2"):
            self.says(with_the_socket(*line.split()), REFUSED, "sudo", "cluster.admins")
        self.says(with_the_socket("nodes"), DONE, "host1", "host2")
        config = self.one.path("/etc/kinfs/kinfs.toml")
        write(config, read(config).replace(b'admins = "owner"', b""))
        self.one.kill("kinfsd")
        self.one.start()
        self.says(with_the_socket("invite"), DONE)

    def test_the_mount_point_and_the_port_are_checked_first(self):
        self.two.must("sh", "-c", "mkdir /srv/full /srv/disk && touch /srv/full/thesis && "
                      "mount -t tmpfs -r none /srv/disk")
        for directory, words in (("/srv/full", "not empty"), ("/srv/full/thesis", "no directory"),
                                 ("/srv/no/such", "cannot be made in /srv/no"), ("/srv/disk", "mount point already"),
                                 ("/var/lib/kinfs", "for itself")):
            self.is_refused_first(["--mount", directory], directory, words)
        listens = "import socket; s = socket.create_server(('', 7946)); print(flush=True); input()"
        with subprocess.Popen(self.two.enter + ["python3", "-c", listens], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as other:
            other.stdout.readline()
            self.is_refused_first([], "another program uses port 7946", "--address")
            other.communicate(b"\n")
        self.configure('data_dir = "/srv/disk"')
        self.is_refused_first([], "/srv/disk", "Read-only", "node.data_dir")
        os.unlink(self.two.path("/etc/kinfs/kinfs.toml"))
        self.says(self.two.run("kinfs", "join", self.code, "--name", "HOST1"), REFUSED, "there is a host host1")
        self.says(self.two.run("kinfs", "join", self.code, "--address", "192.0.2.002", "--mount", "/srv/a b"), DONE,
                  "tcp://192.0.2.2:7946", "home /srv/a\\040b kinfs")

    def test_the_limits_of_the_unit_are_checked_first_and_a_failed_start_is_repeated(self):
        os.mkdir(self.two.path("/srv/bin"))
        write(self.two.path("/srv/bin/systemctl"), SYSTEMCTL)
        self.two.must("sh", "-c", "cp $(command -v kinfsd) /srv/bin && chmod 755 /srv/bin/systemctl && "
                      "mount -t overlay none -o lowerdir=/srv/bin:/usr/bin /usr/bin && mkdir -p /run/systemd/system && "
                      "(grep -v ^kinfs: /etc/passwd; echo kinfs:x:12345:12345::/:/bin/false) >/srv/passwd && "
                      "mount --bind /srv/passwd /etc/passwd && chown kinfs /run/kinfs && touch /srv/shown /srv/broken")
        self.is_refused_first(["--address", "192.0.2.2:946"], "may not use a port below 1024")
        self.configure('data_dir = "/home/kinfs-data"')
        self.is_refused_first([], "ProtectHome")
        self.configure('data_dir = "/srv/data"')
        self.is_refused_first([], "may not write there", "ReadWritePaths=/srv/data")
        write(self.two.path("/srv/shown"), "ReadWritePaths=/srv/data\n")
        os.mkdir(self.two.path("/srv/data"))
        self.is_refused_first([], "Permission denied for user kinfs")
        os.rmdir(self.two.path("/srv/data"))
        command = ["kinfs", "join", self.code, "--mount", SHARED]
        self.says(self.two.run(*command), INTERNAL, "could not start", "run the same command again")
        os.unlink(self.two.path("/srv/broken"))
        self.says(self.two.run(*command), DONE, "has joined", "mounted at")

    def test_a_repeat_does_what_is_left(self):
        write(self.on(self.one, "file"), "shared")
        self.join(self.two, self.code)
        for host, command, outcome in ((self.two, ["kinfs", "join", self.code], (DONE, "is a member of cluster")),
                                       (self.one, ["kinfs", "init"], (REFUSED, "belongs to cluster"))):
            host.run("kinfs", "umount", SHARED)
            self.says(host.run(*command), *outcome)  # nothing is left
            self.says(host.run(*command, "--mount", SHARED), DONE, "mounted at")
            host.must("kinfs", "umount", SHARED)
            host.kill("kinfsd")
            self.says(host.run(*command, "--name", "other"), REFUSED, "belongs to cluster")
            self.says(host.run(*command, "--mount", SHARED), DONE, "what is left", "mounted at")
            self.assertEqual(read(self.on(host, "file")), b"shared")
            self.assertCountEqual(os.listdir(host.path("/etc/kinfs")),
                                  ["kinfs.toml", "node.key", "node.key.disk", "mount-home", "mount-home@last",
                                   "mount-@people", "machine-tag",
                                   "closed-" + hashlib.md5(SHARED.encode()).hexdigest()])
        self.two.must("kinfs", "umount", SHARED)
        self.two.must("kinfs", "leave")
        self.two.kill("kinfsd")
        self.says(self.two.run("kinfs", "join", self.invite(self.one)), REFUSED, "If this host has left")
        self.assertEqual([host["name"] for host in self.one.status()["hosts"]], [self.one.name])

    def test_a_repeat_on_a_host_that_was_shut_out_is_refused(self):
        self.join(self.two, self.code)
        self.two.kill("kinfsd")
        self.one.must("kinfs", "remove-host", "--stolen", self.two.name)
        self.says(self.two.run("kinfs", "join", self.invite(self.one), "--mount", SHARED), REFUSED, "shut out")

    def test_a_member_takes_no_code_of_another_cluster(self):
        self.init(self.two)
        self.says(self.two.run("kinfs", "join", self.code), REFUSED, "another cluster", "--share")
        self.assertEqual([len(host.status()["hosts"]) for host in self.hosts.all], [1, 1])

    def test_a_pasted_code_can_be_withdrawn(self):
        self.one.must("kinfs", "invite", "--withdraw", f"{self.code[:40]}\n{self.code[40:]}.")
        self.says(self.two.run("kinfs", "join", self.code), REFUSED, "withdrawn")

    def test_a_host_that_has_moved_invites_with_todays_address(self):
        self.one.must("sh", "-c", "ip address flush dev eth0 && ip address add 192.0.2.11/24 dev eth0")
        done = self.one.run("kinfs", "invite", "--valid", "1h30min")
        self.says(done, DONE, "tcp://192.0.2.11:7946 today")
        self.join(self.two, done.stdout.decode(), "--mount", SHARED)
        self.assertIn(b"tcp://192.0.2.11:7946", read(self.two.path("/etc/kinfs/kinfs.toml")))
        write(self.on(self.two, "file"), "shared")
        wait_until(lambda: read(self.on(self.one, "file")) == b"shared", 5, "host1 has the file")

    def test_a_forwarded_address_stays_in_the_code(self):
        """Host 1 is reached only at an address that it does not have."""
        self.one.must("kinfs", "umount", SHARED)
        self.one.kill("kinfsd")
        self.one.must("sh", "-c", "rm -rf /etc/kinfs/* /var/lib/kinfs/*")
        self.init(self.one, "--address", "192.0.2.100")
        self.two.must("nft", "add table ip router; add chain ip router first { type filter hook output priority -150; }"
                      "; add rule ip router first ip daddr 192.0.2.1 tcp dport 7946 tcp flags syn drop; "
                      "add chain ip router out { type nat hook output priority -100; }; "
                      "add rule ip router out ip daddr 192.0.2.100 dnat to 192.0.2.1")
        self.join(self.two, self.invite(self.one))
        self.assertIn(b"tcp://192.0.2.100:7946", read(self.two.path("/etc/kinfs/kinfs.toml")))

    def test_a_pasted_code(self):
        pieces = textwrap.wrap(self.code, 40, break_on_hyphens=False)
        lines = "\r\n  ".join(pieces)
        # A name that is taken shows that the code has worked, and leaves it unused.
        for words, stdin in (([f'"{lines}".'], ""), (pieces, ""), ([], lines), (["-"], lines + ".\n")):
            self.says(self.two.run("kinfs", "join", *words, "--name", "host1", stdin=stdin.encode()), REFUSED,
                      "choose another name")
        self.says(self.two.run("kinfs", "join"), USAGE, "CODE")
        self.says(self.two.run("kinfs", "join", stdin=pieces[0].encode()), USAGE, "not whole")
        self.says(self.two.run("kinfs", "join", stdin=f"\u201c{lines}\u201d".encode()), DONE, "has joined")
        self.assertRegex(self.one.must("kinfs", "nodes", "host2", "--weight", "010"), r"host2 +10 ")


if __name__ == "__main__":
    e2e.main()
