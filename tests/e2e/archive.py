"""A user without root unpacks the archive on a bare Debian 12 and on a bare 13, and shares a file between them.

    archive.py BUILD-FOLDER      needs a mirror of Debian, for mmdebstrap
"""
import os
import shutil
import sys
import tempfile
import unittest

import lab as e2e
from hosts import Hosts, Machine
from lab import must

BUILD = sys.argv.pop(1)
SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")
UNPACK = "mkdir -p ~/.local; tar -C ~/.local --strip-components=1 -xf kinfs-*.tar.gz"


def as_user(host, line):
    return host.must("env", "-i", "/bin/su", "-", "user", "-c", "set -e; " + line)


class Archive(unittest.TestCase):
    def test_two_bare_systems(self):
        self.assertIn(UNPACK, e2e.read(f"{SOURCE}/README.md").decode())
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kinfs-archive-", dir="/var/tmp"))
        archive = must(f"{SOURCE}/packaging/build-archive", BUILD, folder, timeout=300).decode().strip()
        for number, release in enumerate(("bookworm", "trixie"), 1):
            must("unshare", "--mount", "mmdebstrap", "--variant=minbase", "--include=fuse3,iproute2", release,
                 f"{folder}/{number}", timeout=900)

        class Bare(Machine):
            base = property(lambda self: f"{folder}/{self.number}")
        one, two = self.enterContext(Hosts(2, kind=Bare)).all
        for host in (one, two):
            # udev gives /dev/fuse this mode on a real machine.
            host.must("sh", "-ec", "useradd -m user; mknod -m 666 /run/fuse c 10 229; mount --bind /run/fuse /dev/fuse")
            shutil.copy(archive, host.path("/home/user"))
            as_user(host, "mkdir -pm 700 .local/share; " + UNPACK)
            self.assertEqual(as_user(host, "stat -c %a .local/share"), "700\n")
        as_user(one, "mkdir Shared; seq 500000 >Shared/file; kinfs init --user --mount ~/Shared --import")
        as_user(two, f"kinfs join {as_user(one, 'kinfs invite').strip()} --user --mount ~/Shared")
        as_user(two, "seq 500000 | cmp - Shared/file; cp /etc/debian_version Shared; " + UNPACK)
        self.assertRegex(as_user(one, "cat /etc/debian_version Shared/debian_version"), r"^12\..*\n13\.")


if __name__ == "__main__":
    e2e.main()
