"""Common ground for the tests of kinfs-devices(7): its commands, its example files, and a cluster with a gateway."""
import os
import re
import unittest

from hosts import SHARED, Hosts
from lab import read, wait_until
from ssh_server import keep_etc_apart

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")
ANNA, BEN = 4321, 4322


def example(name):
    return read(f"{SOURCE}/packaging/devices/{name}").decode()


def commands(heading):
    """Returns the commands below a heading of the page, without their prompts."""
    page = read(SOURCE + "/man/kinfs-devices.7").decode().replace("USER", "anna").replace("READER", "ben")
    parts = re.split(r"\n\.S[hs] ", page.replace("\\e\n", ""))
    (part,) = (part for part in parts if part.startswith(heading + "\n"))
    return re.findall(r"^[a-z]+[#$] (.*)", part, re.MULTILINE)


def add_user(host, name, number):
    keep_etc_apart(host)
    host.must("sh", "-ec", f"groupadd -g {number} {name}; "
                           f"useradd -l -u {number} -g {number} -p '*' -s /bin/sh -d /srv/{name} {name}; "
                           f"install -d -o {name} -g {name} -m 700 /srv/{name}")


def as_user(name, script):
    """Returns the command that runs a shell script as this user, in the user's home."""
    return ["setpriv", f"--reuid={name}", f"--regid={name}", "--init-groups", "env", "-i", "-C", f"/srv/{name}",
            f"HOME=/srv/{name}", "PATH=/run/bin:/usr/bin:/usr/sbin", "sh", "-ec", script]


def let_users_mount(host):
    """Gives the host a /dev/fuse with Debian's usual mode, and puts the programs within the reach of its users."""
    host.must("sh", "-ec", 'mkdir /run/bin; mount --bind "$(dirname "$(command -v kinfs)")" /run/bin; '
                           "mount -t tmpfs none /mnt; mknod -m 666 /mnt/fuse c 10 229; "
                           "mount --bind /mnt/fuse /dev/fuse")


def files_in(top):
    """Returns the contents of all files below `top`, by their relative paths."""
    paths = (os.path.join(folder, name) for folder, _, names in os.walk(top) for name in names)
    return {os.path.relpath(path, top): read(path) for path in paths}


class GatewayTest(unittest.TestCase):
    """The server and the desktop share SHARED, which belongs to anna. The device is no member."""
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.hosts = Hosts(3)
        cls.addClassCleanup(cls.hosts.end)
        cls.server, cls.desktop, cls.device = cls.hosts.all
        for host in cls.hosts.all:
            add_user(host, "anna", ANNA)
        cls.server.must("kinfs", "init", "--name", "server", "--mount", SHARED)
        cls.server.must("chmod", "755", SHARED)
        cls.server.must("chown", "anna:", SHARED)
        code = cls.server.must("kinfs", "invite").strip()
        cls.desktop.must("kinfs", "join", code, "--name", "desktop", "--mount", SHARED)

    def setUp(self):
        self.folder = self.id().rsplit(".test_", 1)[-1]
        self.server.must(*as_user("anna", f"mkdir {SHARED}/{self.folder}"))
        self.sync()

    def on(self, host, name=""):
        return host.path(f"{SHARED}/{self.folder}/{name}")

    def work(self, host, script):
        """Runs a shell script as anna, in the folder of the test."""
        return host.must(*as_user("anna", f"cd {SHARED}/{self.folder}; {script}"))

    def sync(self):
        for host in (self.desktop, self.server):
            wait_until(lambda: host.run("kinfs", "sync").returncode == 0 and host.is_whole(), 60, host.log)

    def cut(self):
        self.sync()
        self.hosts.cut(self.desktop)
        self.addCleanup(self.hosts.heal, self.desktop)

    def heal(self):
        self.hosts.heal(self.desktop)
        self.sync()

    def versions(self, top, name):
        """Returns the sorted contents of the file `name`, its siblings and its conflict copies in the folder `top`."""
        return sorted(read(f"{top}/{one}").decode() for one in os.listdir(top) if one.split(".")[0] == name)

    def expect(self, name, *contents, tops=()):
        """Waits until both hosts, or the folders `tops`, have exactly these versions of a file."""
        for top in tops or (self.on(self.server), self.on(self.desktop)):
            wait_until(lambda: self.versions(top, name) == sorted(contents), 30,
                       lambda: f"{name} has {contents} in {top}: {files_in(top)}")
