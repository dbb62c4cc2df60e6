"""Tests the recipe for NFS in kinfs-devices(7). Needs qemu.

A virtual machine with Debian's kernel is a kinfs host, the NFS server, and its own client. It boots only once."""
import fcntl
import glob
import os
import shlex
import unittest

import lab as e2e
import virtual_machine
from devices import example
from hosts import PREFIX, SHARED, Hosts
from lab import read, wait_until, write

MODULES = ("nfs", "lockd.", "grace.", "sunrpc.", "auth_rpcgss.", "fscache.", "netfs.", "dns_resolver.")
# Does the work of the packages' scripts and units. The server's grace period is as short as possible.
SERVE = """modprobe -a nfsd nfsv3 nfsv4; sysctl -qp /etc/sysctl.conf
echo _rpc:x:100:65534::/run/rpcbind:/bin/false >>/etc/passwd
mkdir -p /run/rpcbind /var/lib/nfs/v4recovery /mnt/3 /mnt/4; touch /var/lib/nfs/etab /var/lib/nfs/rmtab
mount -t nfsd nfsd /proc/fs/nfsd; rpcbind; exportfs -r; rpc.mountd; rpc.nfsd --grace-time 10 --lease-time 10 4"""
CLIENTS = {"/mnt/3": "vers=3,nolock", "/mnt/4": "vers=4.2"}
DROP_CACHES = "sync; exportfs -f; echo 3 >/proc/sys/vm/drop_caches"


class Nfs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        hosts = cls.enterClassContext(Hosts(1))
        machine = virtual_machine.VirtualMachine(hosts, packages=("nfs-kernel-server", "netbase"), drivers=MODULES)
        cls.host, cls.machine = hosts[1], cls.enterClassContext(machine)
        cls.host.must("kinfs", "init", "--mount", SHARED)
        cls.host.must("chmod", "755", SHARED)
        cls.machine.must(f"kinfs join {cls.host.must('kinfs', 'invite').strip()} --name guest --mount {SHARED}")
        for name, path in (("exports", "/etc/exports"), ("nfs-sysctl.conf", "/etc/sysctl.conf")):
            cls.machine.must(f"printf %s {shlex.quote(example(name))} >{path}")
        cls.machine.must(SERVE)
        for folder, options in CLIENTS.items():
            cls.machine.must(f"mount -t nfs -o {options} {PREFIX}200:{SHARED} {folder}")
        print(cls.machine.must("uname -r; mount.nfs -V"), flush=True)

    def setUp(self):
        self.folder = self.id().rsplit(".test_", 1)[-1]
        os.mkdir(self.on_the_host())
        os.chmod(self.on_the_host(), 0o777)

    def on_the_host(self, name=""):
        return self.host.path(f"{SHARED}/{self.folder}/{name}")

    def plant(self, name, data):
        write(self.on_the_host(name), data)
        os.chmod(self.on_the_host(name), 0o666)  # the server takes root for nobody

    def client(self, top, script):
        return self.machine.must(f"cd {top}/{self.folder}; {script}")

    def sees(self, top, script, wanted):
        """The client keeps names and attributes for up to a minute."""
        def got():
            return self.machine.must(f"(cd {top}/{self.folder} && {script}) 2>&1 || true")
        wait_until(lambda: got() == wanted, 70, lambda: f"{script} prints {wanted} in {top}: {got()}", pause_s=1)

    def hold(self, descriptor, path):
        """Opens a file in the machine's own shell, so that it stays open between commands."""
        virtual_machine.ask(self.machine.console, f"command exec {descriptor}<{path}; echo held\n", "held\n")
        if path != "&-":
            self.addCleanup(self.hold, descriptor, "&-")

    def sync(self):
        self.machine.must("until kinfs sync >/dev/null 2>&1; do :; done")

    def test_edits_across_a_cut(self):
        self.plant("notes", "first")
        self.sees("/mnt/4", "cat notes", "first")
        self.sync()
        self.machine.plug(False)
        digest = self.client("/mnt/4", "printf client >notes; head -c 1M /dev/urandom | tee large | sha256sum")
        self.plant("notes", "host")
        self.machine.plug(True)
        self.sync()
        wait_until(lambda: sorted(map(read, glob.glob(self.on_the_host("notes*")))) == [b"client", b"host"], 30,
                   lambda: os.listdir(self.on_the_host()))
        self.sees("/mnt/4", "for one in notes*; do cat $one; echo; done | sort", "client\nhost\n")
        self.assertEqual(e2e.must("sha256sum", stdin=read(self.on_the_host("large"))).decode(), digest)

    def test_a_client_sees_each_save_of_another_host(self):
        """That does not hold for NFS 3, whose server keeps the file open between the reads."""
        for word in ("one", "two", "six", "ten"):
            self.plant("notes", word)
            self.sees("/mnt/4", "cat notes notes", word * 2)
        self.assertNotIn("DELEG", self.machine.must("cat /proc/locks"))

    def test_handles_outlast_the_cache_and_the_mount(self):
        os.makedirs(self.on_the_host("deep/below"))
        self.plant("deep/below/film", "1\n2\n3\n")
        for descriptor, top in enumerate(CLIENTS, 5):
            self.sees(top, "ls deep/below", "film\n")
            self.hold(descriptor, f"{top}/{self.folder}/deep/below/film")
            self.hold(descriptor + 2, f"{top}/{self.folder}/deep/below")
        restart = (f"rpc.nfsd 0; exportfs -ua; exportfs -f; kinfs umount {SHARED}; kinfs mount home {SHARED}; "
                   "exportfs -r; rpc.nfsd --grace-time 10 --lease-time 10 4")
        for line, step in enumerate((DROP_CACHES, restart), 1):
            self.machine.must(f"{step}; {DROP_CACHES}")
            self.assertEqual(self.machine.must("read a <&5; read b <&6; echo $a $b; ls /proc/self/fd/7/ "
                                               "/proc/self/fd/8/film").split(),
                             [str(line)] * 2 + ["/proc/self/fd/8/film", "/proc/self/fd/7/:", "film"])

    def test_a_save_over_an_unseen_edit(self):
        self.plant("notes", "first")
        self.sees("/mnt/4", "cat notes", "first")
        self.plant("notes", "host")
        self.client("/mnt/4", "printf client >notes")
        self.sync()
        kept = {read(path) for path in glob.glob(self.on_the_host("*")) +
                glob.glob(self.host.path(f"{SHARED}/.kinfs/versions/{self.folder}/*/*")) if os.path.isfile(path)}
        self.assertLessEqual({b"client", b"host"}, kept)

    def test_a_lock_of_another_host_holds(self):
        self.plant("locked", "")
        self.sees("/mnt/4", "ls", "locked\n")
        with open(self.on_the_host("locked"), "ab") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
            self.assertEqual(self.client("/mnt/4", "flock -n 9 9>>locked || echo busy"), "busy\n")
        self.sees("/mnt/4", "flock -n 9 9>>locked && echo got", "got\n")


if __name__ == "__main__":
    e2e.main()
