"""Tests `kinfs upgrade` on one host, and the daemon's refusal to change the format under an older mount.

A copy of the programs under test stands in for the older release, with an earlier number in the file FORMAT.
KINFS_RELEASED names the folder with the programs of a real one instead; tests/run --upgrade does that.
"""
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import unittest

import howto
import lab as e2e
import mount_units
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, USAGE, Joining
from lab import read, wait_until, write

RELEASED = os.environ.get("KINFS_RELEASED", "")
# Such a release has no `kinfs upgrade`, and goes by user numbers.
IS_BEFORE_0_6 = bool(RELEASED) and e2e.must(RELEASED + "/kinfs", "--version") < b"kinfs 0.6"
PROGRAMS = ("kinfs", "kinfsd", "mount.kinfs")
INSTALLED = os.path.dirname(shutil.which(e2e.program("kinfs")))
DATA = "/var/lib/kinfs"
ADVICE = "`kinfs upgrade`"


class Upgrading(Joining):
    """The hosts begin with the older programs in /srv/bin."""

    @classmethod
    def setUpClass(cls):
        cls.older = RELEASED or cls.enterClassContext(tempfile.TemporaryDirectory(dir="/var/tmp"))
        if not RELEASED:
            os.chmod(cls.older, 0o755)
            for name in PROGRAMS:
                shutil.copy(os.path.join(INSTALLED, name), cls.older)

    def setUp(self):
        super().setUp()
        for host in self.hosts.all:
            host.must("sh", "-ec", 'mkdir /srv/bin; mount --bind "$0" /srv/bin', self.older)
            host.programs = "/srv/bin"

    def install(self, host, *data):
        """Replaces the programs, as a package does. `data`: the host's data directories, if not the usual one."""
        host.must("mount", "--bind", INSTALLED, "/srv/bin")
        for folder in () if RELEASED else data or [DATA]:
            write(host.path(folder + "/FORMAT"), "kinfs data 5\n")

    def is_old(self, host, data=DATA):
        return read(host.path(data + "/FORMAT")) != b"kinfs data 7\n"

    @contextlib.contextmanager
    def open_file(self, host, name):
        """A program writes "first,last" to a file: one half before the block, and one after it. It flushes nothing."""
        script = ("import os, sys; file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT); os.write(file, b'first,'); "
                  "print(flush=True); sys.stdin.read(); os.write(file, b'last'); os.close(file)")
        with subprocess.Popen([*host.enter, "python3", "-c", script, f"{SHARED}/{name}"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as writer:
            self.assertEqual(writer.stdout.readline(), b"\n")
            yield
        self.assertEqual(writer.returncode, 0)


class OneHost(Upgrading):
    COUNT = 1
    as_user = howto.Reader.as_user

    def setUp(self):
        super().setUp()
        self.host = self.hosts[1]
        self.host.must("sh", "-ec", "mount -t tmpfs none /var/lib; mount -t tmpfs none /mnt")

    def shell(self, line):
        return self.host.run("sh", "-ec", line)

    def found(self):
        self.init(self.host, "--mount", SHARED)
        write(self.on(self.host, "note"), "kept")

    def processes(self):
        return {name: self.host.pids(name) for name in PROGRAMS}

    def test_an_open_file_keeps_its_writes_and_a_mount_its_options(self):
        host = self.host
        self.found()
        self.says(self.shell("mkdir /srv/view; cd /srv; mount.kinfs home view -o ro,uidmap=0:7 -ouidmap=1:8"), DONE)
        self.says(host.run("kinfs", "upgrade", "--is-due"), USAGE if IS_BEFORE_0_6 else ATTENTION)
        with self.open_file(host, "letter"):
            self.install(host)
            before = self.processes()
            host.must("kinfs", "upgrade", "--is-due")
            self.says(host.run("kinfs", "upgrade"), REFUSED, f"{SHARED} is in use by python3", "Nothing was changed")
            self.assertEqual(self.processes(), before)
        self.says(host.run("kinfs", "upgrade"), DONE, "restarted kinfsd", f"mounted {SHARED} again")
        self.assertFalse(self.is_old(host))
        self.assertEqual(read(host.path("/srv/view/letter")), b"first,last")
        self.assertEqual(os.stat(host.path("/srv/view/letter")).st_uid, 7)
        self.says(self.shell("touch /srv/view/new"), 1, "Read-only")
        before = self.processes()
        with self.open_file(host, "second"):
            self.assertEqual(host.must("kinfs", "upgrade"), "kinfsd already runs the installed release\n")
        self.assertEqual(self.processes(), before)
        self.says(host.run("kinfs", "upgrade", "--is-due"), ATTENTION)

    def test_no_daemon_changes_the_format_under_an_older_mount(self):
        host, listing = self.host, f"find {DATA} -printf '%p %s %T@\n'"
        self.found()
        self.install(host)
        host.kill("kinfsd")
        self.says(self.shell(f"chown -R 4321 {DATA} /etc/kinfs /run/kinfs"), DONE)
        before = self.shell(listing).stdout
        as_service = ("unshare -m sh -ec 'mount -t proc -o hidepid=invisible proc /proc; umount " + SHARED +
                      "; exec setpriv --reuid=4321 --regid=4321 --clear-groups kinfsd'")
        for line in ("kinfsd", "kinfsd --salvage", as_service):
            self.says(self.shell(line), REFUSED, "a mount of an older release", ADVICE)
        self.assertEqual(self.shell(listing).stdout, before)
        self.says(self.shell("chown -R 0 /etc/kinfs; kinfs upgrade"), DONE, "restarted kinfsd")
        self.assertEqual(read(self.on(host, "note")), b"kept")

    def test_a_dead_mount_and_one_that_waits_hold_no_daemon_back(self):
        host = self.host
        self.found()
        self.install(host)
        host.signal(signal.SIGSTOP, "mount.kinfs")
        host.kill("kinfsd", "mount.kinfs")
        os.mkdir(host.path("/srv/boot"))
        with subprocess.Popen([*host.enter, "/srv/bin/mount.kinfs", "home", "/srv/boot", "-o", "wait=60"]) as waiting:
            wait_until(lambda: host.pids("mount.kinfs"), 5, "the mount waits")
            self.says(self.shell("kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null &"), DONE)
        self.assertEqual(waiting.returncode, DONE, host.log())
        self.assertEqual(read(host.path("/srv/boot/note")), b"kept")

    def test_a_mount_in_another_namespace_is_named(self):
        self.init(self.host)
        script = "mkdir /mnt/m; mount.kinfs home /mnt/m; echo; read -r line; kinfs umount /mnt/m"
        with subprocess.Popen([*self.host.enter, "env", "PATH=/srv/bin:/usr/bin", "unshare", "-m", "sh", "-c", script],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
            container.stdout.readline()
            self.install(self.host)
            self.says(self.shell("kinfs upgrade"), REFUSED, "as in a container", "Nothing was changed")
        self.says(self.shell("kinfs upgrade"), DONE, "restarted kinfsd")

    def test_a_second_run_finishes_the_first(self):
        self.found()
        self.install(self.host)
        self.says(self.shell("mv /etc/kinfs/node.key /mnt; kinfs upgrade"), None, "node.key", "run this again")
        self.assertEqual(os.stat(self.host.path(SHARED)).st_mode & 0o777, 0o700, "no program saves beside the mount")
        self.says(self.shell("mv /mnt/node.key /etc/kinfs; kinfs upgrade"), DONE, f"mounted {SHARED} again")
        self.assertEqual(read(self.on(self.host, "note")), b"kept")
        self.assertNotIn("mounted", self.says(self.shell(f"kinfs umount {SHARED}; kinfs upgrade"), DONE))

    def test_each_instance_has_its_own_turn(self):
        self.found()
        self.init(self.host, "--instance", "work", "--mount", "/srv/work")
        self.install(self.host, DATA, DATA + "-work")
        self.says(self.shell("kinfs upgrade"), USAGE, "--share work")
        with self.open_file(self.host, "letter"):
            self.says(self.shell("kinfs --share work upgrade"), DONE, "mounted /srv/work again")
        self.assertEqual((self.is_old(self.host), self.is_old(self.host, DATA + "-work")), (True, False))
        self.says(self.shell(f"kinfs --share default upgrade; cat {SHARED}/letter"), DONE, "first,last")

    def test_without_root(self):
        self.host.must("sh", "-c", howto.FOR_A_USER.replace("mkdir /srv/bin;", "") + "rmdir /run/user/4321")
        self.says(self.as_user(self.host, "kinfs init --user --mount ~/Shared; echo kept >~/Shared/note"), DONE)
        self.install(self.host, howto.HOME + "/.local/share/kinfs")
        self.says(self.as_user(self.host, "kinfsd"), REFUSED, ADVICE)
        self.says(self.as_user(self.host, "cd ~/Shared; kinfs upgrade"), REFUSED, "is in use by sh")
        self.says(self.as_user(self.host, "kinfs upgrade; cat ~/Shared/note"), DONE, "restarted kinfsd", "kept")

    def test_units_and_fstab_mount_again(self):
        host = self.host
        host.keep_etc_apart()
        os.mkdir(host.path("/mnt/bin"))
        # systemd returns when the daemon is ready.
        waits = "& until [ -S /run/kinfs/kinfsd.sock ]; do sleep 0.1; done ;;"
        write(host.path("/mnt/bin/systemctl"), mount_units.SYSTEMCTL.replace("& ;;", waits))
        write(host.path("/etc/fstab"), "")
        self.says(self.shell(f"chmod 755 /mnt/bin/systemctl; mkdir -p /run/systemd/system {mount_units.WANTS}; "
                             "mkdir /mnt/sbin /srv/photos; ln -s /srv/bin/mount.kinfs /mnt/sbin; "
                             "for d in bin sbin; do mount -t overlay none -o lowerdir=/mnt/$d:/usr/$d /usr/$d; done"),
                  DONE)
        self.found()
        if not os.path.exists(host.path(mount_units.UNIT)):
            self.skipTest("that release writes no units for root")
        self.says(self.shell("kinfs volume create photos --files; kinfs mount photos /srv/photos; "
                             "echo coast >/srv/photos/one; echo photos /srv/photos kinfs noexec >/etc/fstab; "
                             ": >/run/started"), DONE)
        self.install(host)
        self.says(self.shell(f"kinfs upgrade; cat {SHARED}/note /srv/photos/one"), DONE, "keptcoast")
        self.assertEqual(read(host.path("/run/started")).split(), [b"/srv/photos", b"kinfs-mount.service"])
        self.says(self.shell("findmnt -no OPTIONS /srv/photos"), DONE, "noexec")


@unittest.skipUnless(IS_BEFORE_0_6, "only an early release has hosts that know no names")
class TwoHosts(Upgrading):
    COUNT = 2

    def test_owners_stay_as_they_are_until_a_switch(self):
        server, laptop = self.hosts.all
        for host, logins in ((server, "editor writer"), (laptop, "writer editor")):
            host.keep_etc_apart()
            host.must("sh", "-ec", f"n=3000; for one in {logins}; do useradd -lu $n $one; n=3001; done")
        self.init(server, "--mount", SHARED)
        self.join(laptop, self.invite(server), "--mount", SHARED, "--roaming")
        server.must("sh", "-ec", f"cd {SHARED}; touch f; chown editor:writer f; setfacl -m u:writer:r f")
        laptop.must("kinfs", "sync")

        def rights():
            return [host.must("getfacl", "-p", SHARED + "/f") for host in self.hosts.all]
        before = rights()
        self.assertNotEqual(*before)
        for host in self.hosts.all:
            self.install(host)
            host.must("kinfs", "upgrade")
        self.assertEqual(rights(), before)
        self.says(laptop.run("kinfs", "people", "--by-name"), REFUSED, "there first")
        server.must("kinfs", "people", "--by-name")
        laptop.must("kinfs", "sync")
        self.assertEqual(rights(), before)
        self.says(laptop.run("kinfs", "people", "--by-name"), DONE, "the files of editor on host1 belong to editor")
        wait_until(lambda: rights() == [before[0]] * 2, 5, rights)


if __name__ == "__main__":
    e2e.main()
