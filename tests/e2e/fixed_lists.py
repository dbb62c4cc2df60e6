"""Tests that each host of a fixed list gets all names, also if an earlier release has given it only a share.

The class Released needs the programs of such a release in the folder KINFS_RELEASED; tests/run --upgrade builds them.
"""
import os
import random
import subprocess
import sys
import time
import unittest

import lab as e2e
from lab import Lab, must, run, wait_until, write
from older_release import RELEASES, lab_for, unpack

RELEASED = os.environ.get("KINFS_RELEASED", "")
FOLDERS = 12  # so many that each host is no owner of some


def names_in(root):
    """Returns all paths below `root`, and fails if a folder cannot be listed."""
    def fail(error):
        raise error
    return {os.path.relpath(os.path.join(folder, name), root)
            for folder, folders, files in os.walk(root, onerror=fail) for name in folders + files}


class Lists(unittest.TestCase):
    def attempt(self, lab, verb, *hosts):
        """The lab does its step, but reports a failure while some hosts are down or of the older release."""
        e2e.kinfs("lab", verb, lab.root, *map(str, hosts))

    def run_and_kill(self, lab, host, seconds):
        config = lab.state(f"host{host}", "kinfsd.toml")
        with subprocess.Popen([e2e.program("kinfsd"), "--config", config], stderr=subprocess.DEVNULL) as daemon:
            time.sleep(seconds)  # tidy: allow sleep, the kill is to hit any moment of the copying
            daemon.kill()
        self.assertEqual(daemon.returncode, -9, "it has run until then")

    def fill(self, lab):
        for number in range(FOLDERS):
            os.makedirs(lab.at(1, f"d{number}", "inner"))
            write(lab.at(1, f"d{number}", "inner", "public"), "public")

    def migrate(self, lab, check=lambda host: None):
        """Upgrades the hosts one by one. Each is killed twice, and goes on while it is cut off."""
        dice = random.Random(1)
        for host in lab.each():
            lab.lab("kill", host)
            for least in (0.3, 1):
                self.run_and_kill(lab, host, least + dice.random())
            self.attempt(lab, "cut", host)
            self.attempt(lab, "start", host)
            check(host)
            self.attempt(lab, "heal")
            check(host)
        for host in lab.each():
            wait_until(lambda: lab.status(host)["cluster"]["has_all_names"], 60, lambda: lab.status(host)["problems"])

    def list_alone(self, lab, names, check=lambda host: None):
        """Each host has these names while it is cut off, and its mount is new."""
        for host in lab.each():
            wait_until(lambda: lab.kinfs(host, "sync").returncode == 0, 60, f"host {host} is in sync")
            lab.cut(host)
            lab.lab("kill", host)
            lab.lab("start", host)
            wait_until(lambda: names <= names_in(lab.at(host)), 20,
                       lambda: f"host {host} lacks {names - names_in(lab.at(host))}")
            check(host)
            lab.heal()


class Stored(Lists):
    def test_a_new_list_has_all_names(self):
        with Lab(5) as lab:
            lab.use_fixed_list()
            self.fill(lab)
            self.list_alone(lab, names_in(lab.at(1)))

    def test_five_hosts_of_the_last_release(self):
        file = RELEASES + "/93ed2b85-listed.tar.xz"
        with lab_for(file) as lab:
            expected, _ = unpack(file, lab)
            self.migrate(lab)
            self.list_alone(lab, set(expected))


@unittest.skipUnless(RELEASED, "it needs KINFS_RELEASED")
class Released(Lists):
    def hide_secrets(self, lab):
        """The last host misses that the folders are closed, and that a secret is then put below each of them."""
        for host in lab.each():
            wait_until(lambda: names_in(lab.at(host)) == names_in(lab.at(1)), 30, f"host {host} shows everything")
        lab.lab("kill", lab.hosts)
        for number in range(FOLDERS):
            os.chmod(lab.at(1, f"d{number}"), 0o700)
            write(lab.at(1, f"d{number}", "inner", "secret"), "secret")
            must("sync", lab.at(1, f"d{number}", "inner", "secret"))

    def check_no_secret_is_shown(self, lab, host):
        paths = [lab.at(host, f"d{number}", "inner", "secret") for number in range(FOLDERS)]
        self.assertEqual(run("setpriv", "--reuid=5001", "--regid=5001", "--clear-groups", "cat", *paths).stdout, b"")

    def check_list(self, hosts):
        lab = Lab(hosts)
        self.addCleanup(lab.stop)
        os.chmod(lab.directory, 0o755)
        lab.start(RELEASED)
        lab.use_fixed_list(RELEASED)
        write(lab.at(1, "notice"), "for all")
        self.fill(lab)
        self.hide_secrets(lab)
        names = names_in(lab.at(1))
        self.migrate(lab, lambda host: self.check_no_secret_is_shown(lab, host))
        self.list_alone(lab, names, lambda host: self.check_no_secret_is_shown(lab, host))
        self.assertEqual(must("setpriv", "--reuid=5001", "cat", lab.at(hosts, "notice")), b"for all")

    def test_five_hosts(self):
        self.check_list(5)

    def test_ten_hosts(self):
        self.check_list(10)


if __name__ == "__main__":
    if "KINFS_OWN_NETWORK" not in os.environ:  # the stored members have ports that other labs may be using
        os.environ["KINFS_OWN_NETWORK"] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv])
    must("ip", "link", "set", "lo", "up")
    e2e.main()
