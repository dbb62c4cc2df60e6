"""Boots Debian for arm64 in qemu. There the package opens the data of each release and answers system calls, and the
archive shares files with a host of this machine.

    arm64.py DIST NET-TEST      needs a mirror of Debian

DIST has the files of packaging/build-release. NET-TEST is the program net_test, built for Debian 13 on arm64.

The emulator of single programs would not do: it passes no unknown ioctl or socket option on, and has the page size of
this machine.
"""
import glob
import os
import re
import shutil
import subprocess
import sys
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import must, read, write
from sample_tree import described, plant
from virtual_machine import make_root, pack

DIST, NET_TEST = os.path.abspath(sys.argv.pop(1)), sys.argv.pop(1)
INIT = f"""set -x
export KINFS_SLACK=20
ip address add 10.0.2.15/24 dev eth0
ip route add default via 10.0.2.2
uname -rm
test "$(getconf PAGESIZE)" = "$PAGE_BYTES"

test ! -e /net_test || /net_test --gtest_filter='TwoWithLanes.*'
python3 /e2e/older_release.py OlderData
python3 /e2e/calls.py -k contents -k attributes -k siblings  # many programs at once would take too long here

rm /usr/bin/kinfs /usr/sbin/kinfsd /usr/sbin/mount.kinfs
PATH=/opt/bin:$PATH
kinfs join "$(cat /invitation)" --name arm --mount {SHARED}
cd {SHARED}
cp -a tree copy
printf patch | dd of=large bs=1 seek=300000 conv=notrunc,fsync
sha256sum large >sum
kinfs sync
echo all steps have passed
"""


class Arm64(unittest.TestCase):
    def make_root(self, root, system, release, kernel):
        """Returns the kernel's file."""
        (package,) = glob.glob(f"{DIST}/kinfs_*_{system}_arm64.deb")
        (archive,) = glob.glob(f"{DIST}/kinfs-*-arm64.tar.gz")
        needed = re.sub(r"\(.*?\)|\s", "", must("dpkg-deb", "--field", package, "Depends").decode())
        kernel = make_root(root, release, "arm64", f"python3,{kernel},{needed}", INIT)
        must("dpkg-deb", "--extract", package, root)
        os.makedirs(root + "/opt", exist_ok=True)
        must("tar", "-C", root + "/opt", "--strip-components=1", "-xf", archive)
        shutil.copytree(os.path.dirname(os.path.abspath(__file__)), root + "/e2e")
        if system == "debian13":
            shutil.copy(NET_TEST, root + "/net_test")
        return kernel

    def check(self, system, release, kernel, processor, page_bytes):
        hosts = self.enterContext(Hosts(1))
        host, root, large = hosts[1], hosts.directory + "/arm", os.urandom(3 << 20)
        kernel = self.make_root(root, system, release, kernel)
        host.must("kinfs", "init", "--mount", SHARED)
        top = host.path(SHARED)
        plant(top + "/tree")
        write(top + "/large", large)
        write(root + "/invitation", host.must("kinfs", "invite"))

        # The machine ends with its first process. Its network reaches only that of the host.
        qemu = ["timeout", "3000", "qemu-system-aarch64", "-machine", "virt", "-cpu", processor, "-smp", "2",
                "-m", "6G", "-nographic", "-no-reboot", "-kernel", kernel, "-initrd", pack(root), "-append",
                f"loglevel=0 panic=-1 PAGE_BYTES={page_bytes}", "-netdev", "user,id=net", "-device",
                "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci"]
        lines = []
        with subprocess.Popen(host.enter + qemu, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as machine:
            for line in machine.stdout:
                lines.append(line.decode(errors="replace").rstrip())
                print(lines[-1], flush=True)
        self.assertTrue("all steps have passed" in lines, "a step has failed; see above")
        # A host that has joined later knows the times of folders only roughly.
        self.assertEqual(described(top + "/copy", folder_times=False), described(top + "/tree", folder_times=False))
        self.assertTrue(read(top + "/large") == large[:300_000] + b"patch" + large[300_005:])
        host.must("sh", "-c", f"cd {SHARED} && sha256sum -c sum")

    def test_debian_12_as_on_a_raspberry_pi_4(self):
        self.check("debian12", "bookworm", "linux-image-arm64", "cortex-a72", 4096)

    def test_debian_13_as_on_a_raspberry_pi_5(self):
        self.check("debian13", "trixie", "linux-image-arm64-16k", "cortex-a76", 16384)


if __name__ == "__main__":
    e2e.main()
