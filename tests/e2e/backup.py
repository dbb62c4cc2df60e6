"""Tests `kinfs backup` with the real restic. A script stands in for systemctl."""
import glob
import json
import os
import re
import shutil
import signal
import stat
import subprocess
import unittest

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, UNREACHABLE, USAGE, Joining
from lab import read, wait_until, write
from ssh_server import SshServer, keep_etc_apart

PAGE = read(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../man/kinfs-backup.7")).decode()
REPOSITORY = "/srv/disk/backup"
PASSWORD = "/etc/kinfs/backup.password"
HIDDEN = "/run/kinfs-backup/@hidden/home"
SYSTEMCTL = """#!/bin/sh
echo "$*" >>/srv/systemctl.log
case "$*" in
  *show*) echo User= ;;
  *"enable --now"*) kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & ;;
  "--user start kinfs-mount.service") kinfs mount home ~/Shared ;;
esac
"""
FILL = """cd $0; mkdir -p letters/old empty photos; echo dear > letters/one; head -c 3000000 /dev/urandom > film
ln letters/one letters/old/same; ln -s letters/one shortcut; truncate -s 5M holes; printf x > "$(printf 'caf\\351')"
chown -R 1234:2345 letters; chmod 750 letters; chmod 600 letters/one; chown -h 77:78 shortcut; chmod 1777 empty
touch -d '2001-02-03 04:05:06.789' film letters/old"""


def commands_of_page(number):
    """Returns one of the manual's blocks of commands, with a cache that stays on the host."""
    block = re.findall(r"^\.Bd .*?\n(.*?)^\.Ed", PAGE, re.MULTILINE | re.DOTALL)[number]
    return "export XDG_CACHE_HOME=/srv/cache\n" + block.replace("\\e\n", "")


def described(top):
    """Returns all that a backup must keep of the tree at `top`."""
    out, inodes = {}, {}
    for path in sorted(glob.glob(top + "/**", recursive=True))[1:]:
        st, name = os.lstat(path), os.path.relpath(path, top)
        is_link = stat.S_ISLNK(st.st_mode)
        contents = os.readlink(path) if is_link else read(path) if stat.S_ISREG(st.st_mode) else None
        attributes = {} if is_link else {key: os.getxattr(path, key) for key in os.listxattr(path)}
        out[name] = (st.st_mode, st.st_uid, st.st_gid, 0 if is_link else st.st_mtime_ns, contents, attributes,
                     inodes.setdefault(st.st_ino, name))
    return out


class Backups(Joining):
    def start_cluster(self, first, *others):
        self.init(first, "--mount", SHARED)
        for host in others:
            self.join(host, self.invite(first), "--mount", SHARED)
        self.keep_cache_apart(first)
        self.plug_disk_in(first)

    def plug_disk_in(self, host):
        host.must("sh", "-ec", "mkdir -p /srv/disk; mount -t tmpfs none /srv/disk")

    def problems(self, host):
        return [one["kind"] for one in host.status()["problems"]]

    def confirm(self, host):
        host.must("kinfs", "backup", "--confirm", stdin=read(host.path(PASSWORD)))

    def keep_cache_apart(self, host):
        host.must("sh", "-c", "umask 077; echo 'export RESTIC_CACHE_DIR=\"/srv/cache\"' >/etc/kinfs/backup.env")

    def let_systemd_run(self, host):
        os.mkdir(host.path("/srv/systemd"))
        write(host.path("/srv/systemd/systemctl"), SYSTEMCTL)
        keep_etc_apart(host)
        host.must("sh", "-ec", "chmod 755 /srv/systemd/systemctl; mkdir -p /run/systemd/system; "
                               "mount -t overlay none -o lowerdir=/srv/systemd:/usr/bin /usr/bin")

    def backup(self, host, code, *words, options=(REPOSITORY,)):
        return self.says(host.run("kinfs", "backup", *options), code, *words)

    def restic(self, host, *arguments, repository=REPOSITORY):
        return host.must("restic", "--no-cache", "--repo", repository, "--password-file", PASSWORD, *arguments)

    def tags(self, host):
        return [one["tags"] for one in json.loads(self.restic(host, "snapshots", "--json"))]


class OneHost(Backups):
    COUNT = 1

    def setUp(self):
        super().setUp()
        self.host = self.hosts[1]
        self.start_cluster(self.host)
        self.host.must("sh", "-ec", FILL, SHARED)

    def test_every_volume_is_saved_and_only_changes_are_read(self):
        host = self.host
        host.must("sh", "-ec", "kinfs volume create photos --files; mkdir /srv/photos; kinfs mount photos /srv/photos; "
                               "echo sea > /srv/photos/beach; kinfs umount /srv/photos")
        self.says(host.run("kinfs", "status"), DONE, "backup            none")
        self.backup(host, DONE, "Made the repository", "password from " + PASSWORD, "has 6 files")
        self.assertEqual(stat.S_IMODE(os.stat(host.path(PASSWORD)).st_mode), 0o600)
        self.assertEqual(self.restic(host, "dump", "latest", "/run/kinfs-backup/photos/beach"), "sea\n")
        self.assertEqual(host.must("findmnt", "-rnt", "fuse.kinfs", "-o", "TARGET").split(), [SHARED])
        write(self.on(host, "holes"), "changed")
        host.must("kinfs", "sync")
        host.kill("kinfsd", "mount.kinfs")
        host.start()
        self.backup(host, DONE, "of which 1 had to be read")
        self.assertEqual(self.restic(host, "dump", "latest", SHARED + "/holes"), "changed")
        wait_until(lambda: [one["files"] for one in host.status()["backups"]] == [6], 10, host.status)

    def test_a_mount_that_is_down_fails_the_backup(self):
        host = self.host
        self.backup(host, DONE)
        host.kill("mount.kinfs")
        self.backup(host, UNREACHABLE, SHARED)
        host.must("umount", "-l", SHARED)
        self.backup(host, UNREACHABLE, "mount")
        self.assertEqual(self.tags(host), [["kinfs"]])
        self.says(host.run("kinfs", "status"), None, "has failed")
        host.start()
        host.must("mv", REPOSITORY, "/srv/unplugged")
        self.backup(host, UNREACHABLE, "out of reach", "--new")
        self.assertFalse(os.path.exists(host.path(REPOSITORY)))
        host.must("kinfs", "umount", "--keep", SHARED)
        self.backup(host, UNREACHABLE, "Made the repository", options=("--new", REPOSITORY))
        self.assertEqual(host.status()["backups"], [])
        host.start()
        self.backup(host, DONE)
        self.confirm(host)
        self.assertNotIn("has failed", host.must("kinfs", "status"))

    def backup_after(self, script):
        """Makes a backup, in which `script` runs after the instant is taken and before restic reads a file."""
        write(self.host.path("/srv/restic"), f"""#!/bin/sh
[ $1 != backup ] || (cd /; set -e; {script}) >/srv/said 2>&1 || exit 99
exec {shutil.which("restic")} "$@" """)
        os.chmod(self.host.path("/srv/restic"), 0o755)
        return self.host.run("sh", "-c", f"PATH=/srv:$PATH kinfs backup {REPOSITORY}")

    def test_a_backup_is_one_instant(self):
        host = self.host
        host.must("sh", "-ec", f"cd {SHARED}; kinfs local photos/cache; echo own >photos/cache/thumbnail")
        before = described(self.on(host, ""))
        self.says(self.backup_after(f"""cd {SHARED}; echo later >letters/one; mv letters z; rm film; echo new >new
            echo later >photos/cache/thumbnail; kinfs sync; cd /; kinfs status || :; kinfs local --list"""), DONE)
        self.assertNotIn("kinfs-backup", read(host.path("/srv/said")).decode())  # other commands see no private mount
        self.restic(host, "restore", "latest", "--tag=kinfs", "--target=/srv/back")
        self.assertEqual(described(host.path("/srv/back" + SHARED)), before)
        self.assertEqual(host.must("stat", "-c%a:%u", "/srv/back/srv"), host.must("stat", "-c%a:%u", "/srv"))

    def test_the_backup_of_an_earlier_release_saves_the_reading(self):
        self.host.must("sh", "-c", f"umask 077; echo secret >{PASSWORD}")
        self.restic(self.host, "init")
        self.restic(self.host, "backup", "--tag=kinfs", "--host=host1", SHARED)
        self.backup(self.host, DONE, "of which 0 had to be read")

    def test_only_a_whole_backup_gets_the_tag(self):
        host = self.host
        self.says(self.backup_after(f"umount -l /run/kinfs-backup/@instant{SHARED}"), UNREACHABLE, "was unmounted")
        self.backup_after("kill -KILL $PPID; exit 1")
        self.assertIn("@instant", host.must("findmnt", "-rn"))
        self.assertNotIn(["kinfs"], self.tags(host))
        self.backup(host, DONE)
        self.assertEqual(self.tags(host)[-1], ["kinfs"])
        self.assertNotIn("@instant", host.must("findmnt", "-rn"))
        self.assertEqual(os.listdir(host.path("/run/kinfs-backup")), [])

    def test_the_lock_of_a_dead_program_is_removed(self):
        host = self.host
        self.backup(host, DONE)
        # restic takes its lock before it reads the index.
        index = os.listdir(host.path(REPOSITORY + "/index"))[0]
        host.run("strace", "-fo", "/dev/null", "-P", f"{REPOSITORY}/index/{index}", "-e", "inject=openat:signal=KILL",
                 "restic", "--no-cache", "-r", REPOSITORY, "-p", PASSWORD, "prune")
        self.assertNotEqual(os.listdir(host.path(REPOSITORY + "/locks")), [])
        self.backup(host, DONE)

    def test_a_made_up_password_needs_attention_until_it_is_confirmed(self):
        host = self.host
        self.says(host.run("kinfs", "backup", "--confirm"), ATTENTION, "there is no " + PASSWORD)
        self.backup(host, DONE, "password from " + PASSWORD, "backup --confirm")
        self.says(host.run("kinfs", "status"), ATTENTION, PASSWORD, "backup --confirm")
        password = read(host.path(PASSWORD)).strip()
        for wrong in (b"", b"y\n", password[1:]):
            self.says(host.run("kinfs", "backup", "--confirm", stdin=wrong), REFUSED, "not the password")
        self.backup(host, DONE, "backup --confirm", options=(REPOSITORY, "--password-file", PASSWORD))
        self.assertIn("backup_password", self.problems(host))
        self.says(host.run("kinfs", "backup", "--confirm", stdin=b" " + password + b"\r\n"), DONE)
        self.assertNotIn("backup_password", self.problems(host))
        self.assertNotIn("password", self.backup(host, DONE))
        os.unlink(host.path(PASSWORD))
        self.backup(host, DONE, "backup --confirm", options=(REPOSITORY + "2",))
        self.assertIn("backup_password", self.problems(host))

    def test_a_password_of_the_user_counts_as_kept(self):
        host = self.host
        for number, line in enumerate((f"umask 077; echo my own >{PASSWORD}; exec",
                                       f"rm {PASSWORD}; RESTIC_PASSWORD={'a' * 40} exec")):
            done = host.run("sh", "-c", f"{line} kinfs backup --daily {REPOSITORY}{number}")
            self.assertNotIn("password", self.says(done, ATTENTION, "The backup has", "crontab"))
            self.assertNotIn("backup_password", self.problems(host))

    def test_a_backup_on_the_disk_of_the_data_does_not_count(self):
        host = self.host
        self.backup(host, ATTENTION, "The backup has", "does not count", options=("/srv/usb/kinfs",))
        self.assertEqual(host.status()["backups"], [])
        host.must("sh", "-ec", "cd /srv; mkdir image; truncate -s 32M file; mkfs.ext4 -q file; "
                               "mount -o loop file image; ln -s /srv/usb disk/link")
        for place in ("/srv/usb/kinfs", "local:/srv/new/deep", "/srv/image/kinfs", "/srv/disk/link"):
            self.backup(host, REFUSED, "same disk", options=("--daily", place))
        self.assertFalse(os.path.exists(host.path("/srv/new")))
        host.must("mount", "-t", "tmpfs", "none", "/srv/usb")
        self.backup(host, ATTENTION, "Made the repository", "crontab", options=("--daily", "/srv/usb/kinfs"))
        self.assertIn("last_good", host.status()["backups"][0])
        host.must("umount", "/srv/usb")
        self.backup(host, ATTENTION, "does not count", options=("--scheduled",))
        self.says(host.run("kinfs", "status"), None, "none is done yet", "same disk")

    def test_the_commands_of_the_manual(self):
        host = self.host
        host.must("sh", "-ec", f"cd {SHARED}; kinfs local photos/cache; echo own > photos/cache/thumbnail; "
                               "mount -t tmpfs none /mnt")
        os.setxattr(self.on(host, "film"), "user.rating", b"5")
        self.backup(host, DONE, options=("/mnt/disk/kinfs",))
        before = described(self.on(host, ""))
        host.must("sh", "-ec", f"cd {SHARED}; rm photos/cache/thumbnail film; echo worse > letters/one")
        host.must("sh", "-ec", commands_of_page(0) + commands_of_page(1) +
                  f"test -f {SHARED}/photos/cache/thumbnail -a ! -e {SHARED}/film")
        host.must("sh", "-ec", commands_of_page(0) + commands_of_page(1).replace("/photos", ""))
        self.assertEqual(described(self.on(host, "")), before)
        host.run("sh", "-c", commands_of_page(0) + commands_of_page(3))  # only for an empty folder
        self.assertEqual(described(self.on(host, "")), before)

    def test_bad_input_names_the_way_out(self):
        host = self.host
        self.backup(host, USAGE, "name a repository", options=())
        self.backup(host, REFUSED, "lies in a shared directory", options=(SHARED + "/new/backup",))
        self.backup(host, None, "makes no daily backup", options=("--stop",))
        write(self.on(host, "word"), "secret")
        self.backup(host, REFUSED, "would be lost", options=(REPOSITORY, "--password-file", SHARED + "/word"))
        write(host.path("/srv/word"), "secret")
        given = (REPOSITORY, "--password-file", "/srv/word")
        self.backup(host, REFUSED, "chmod 600 /srv/word", options=given)
        os.chmod(host.path("/srv/word"), 0o600)
        self.backup(host, ATTENTION, "The backup has", options=("--daily", *given))
        self.backup(host, DONE, options=())
        self.assertIn("another password", self.backup(host, None))
        self.assertFalse(os.path.exists(host.path(PASSWORD)))
        write(host.path("/etc/kinfs/backup.env"), "no variable\n", "a")
        self.backup(host, REFUSED, "line 2 of /etc/kinfs/backup.env", options=given)


class Unreadable(Backups):
    COUNT = 2

    def test_a_file_that_cannot_be_read_fails_the_backup(self):
        server, laptop = self.hosts.all
        self.init(server, "--mount", SHARED)
        write(self.on(server, "note"), "small")
        write(self.on(server, "film"), os.urandom(5 << 20))
        self.join(laptop, self.invite(server), "--mount", SHARED, "--roaming")
        self.keep_cache_apart(laptop)
        self.plug_disk_in(laptop)
        laptop.must("kinfs", "sync")
        laptop.run("kinfs", "evict", SHARED + "/film")
        server.kill("kinfsd")
        self.assertNotEqual(self.backup(laptop, None, "incomplete", SHARED + "/film"), "")
        self.assertEqual({tag for tags in self.tags(laptop) for tag in tags}, {"incomplete"})
        self.assertEqual(laptop.status()["backups"], [])
        server.start()
        wait_until(laptop.is_whole, 30, laptop.log)
        self.backup(laptop, DONE, "has 2 files")


class Hidden(Backups):
    COUNT = 2

    def contents(self, host, folder):
        """Returns the lines of the files below a folder of the last backup, by paths without the times of saves."""
        host.must("rm", "-rf", "/srv/back")
        self.restic(host, "restore", "latest", "--tag=kinfs", "--target=/srv/back")
        lines = host.must("sh", "-ec", f"cd /srv/back{folder}; grep -r ''").splitlines()
        return sorted(re.sub(r"\.\d{4}-\d\d-\d\dT\d{6}Z(-\w+)(-\d)?", r"\1", line) for line in lines)

    def test_all_that_the_host_stores_is_saved_once(self):
        server, laptop = self.hosts.all
        self.start_cluster(server)
        self.join(laptop, self.invite(server), "--mount", SHARED, "--roaming")
        server.must("sh", "-ec", f"""cd {SHARED}; mkdir app photos thesis gone; echo shared >app/.env
            kinfs per-host app/.env; echo server >app/.env
            kinfs volume create photos --files; kinfs mount photos photos
            echo beach >photos/beach; echo same >thesis/notes; echo first >thesis/text.txt; seq -s. 9000 >gone/long
            echo linked >gone/one; ln gone/one gone/two; kinfs snapshot create one .; kinfs snapshot create two thesis
            echo history >thesis/text.txt; echo last >thesis/text.txt; rm -r gone; mv thesis book""")
        laptop.must("sh", "-ec", f"cd {SHARED}; kinfs sync; echo laptop >app/.env; echo lake >photos/lake; kinfs sync")
        self.backup(server, DONE, f"{SHARED}/photos is at /run/kinfs-backup/photos")
        self.assertEqual(self.contents(server, SHARED),
                         ["app/.env:server", "book/notes:same", "book/text.txt:last", "photos/lake:lake"])
        self.assertEqual(read(server.path("/srv/back/run/kinfs-backup/photos/beach")), b"beach\n")
        hidden = [line.replace("gone/two", "gone/one") for line in self.contents(server, HIDDEN)]
        self.assertEqual(hidden, ["hosts/host2/app/.env:laptop", "shared/app/.env:shared",
                                  "snapshots/gone/long-host1:" + ".".join(map(str, range(1, 9001))),
                                  "snapshots/gone/one-host1:linked", "snapshots/thesis/text-host1.txt:first"])
        server.must("sh", "-ec", f"cd {SHARED}; kinfs snapshot create three .; kinfs snapshot remove one")
        self.backup(server, DONE, "has 8 files", "of which 0 had to be read")


class Daily(Backups):
    COUNT = 2

    def restart_later(self, host, shift):
        host.kill("kinfsd")
        library = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0]
        host.must("env", f"LD_PRELOAD={library}", f"FAKETIME={shift}", "NO_FAKE_STAT=1",
                  "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_FORCE_MONOTONIC_FIX=0",
                  "sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & exit 0")

    def command_of(self, host, unit):
        return [line[len("ExecStart="):] for line in read(host.path(unit)).decode().splitlines()
                if line.startswith("ExecStart=")][0]

    @unittest.skipIf(e2e.SANITIZED, "a sanitizer's library must be the first, and libfaketime would be")
    def test_every_host_asks_for_an_overdue_backup(self):
        server, other = self.hosts.all
        self.start_cluster(server, other)
        write(self.on(server, "letter"), "first")
        self.backup(server, ATTENTION, "crontab -e", "@daily", options=(REPOSITORY, "--daily"))
        self.let_systemd_run(server)
        self.backup(server, DONE, "A timer repeats", options=(REPOSITORY, "--daily"))
        self.assertIn("start kinfs-backup.timer", read(server.path("/srv/systemctl.log")).decode())
        write(self.on(other, "letter"), "second")
        server.must("env", "-i", "sh", "-c", self.command_of(server, "/etc/systemd/system/kinfs-backup.service"))
        self.assertEqual(self.restic(server, "dump", "latest", SHARED + "/letter"), "second")
        self.says(other.run("kinfs", "status"), None, "daily by host1")

        write(other.path("/etc/kinfs/kinfs.toml"), '\n[metrics]\nlisten = "127.0.0.1:9946"\n', "a")
        self.restart_later(other, "+3d")
        wait_until(lambda: b"daily backup of host1 is overdue" in other.run("kinfs", "status").stdout, 30, other.log)
        self.assertEqual(other.run("kinfs", "status").returncode, ATTENTION)
        scrape = r"exec 3<>/dev/tcp/127.0.0.1/9946; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; cat <&3"
        metrics = other.must("bash", "-c", scrape)
        self.assertIn("\nkinfs_backups_overdue 1\n", metrics)
        self.assertRegex(metrics, r'\nkinfs_backup_age_seconds{host="host1"} 259\d\d\d\n')
        self.backup(other, DONE, "expects no daily backup of host1", "end that too",
                    options=("--stop", "--host", "host1"))
        wait_until(lambda: [one["daily"] for one in server.status()["backups"]] == [False], 30, server.status)
        self.backup(server, DONE, "expects no daily backup", options=("--stop",))
        self.assertEqual(glob.glob(server.path("/etc/systemd/system/kinfs-backup*")), [])
        wait_until(lambda: [one["overdue"] for one in other.status()["backups"]] == [False], 30, other.status)

    def test_a_user_needs_no_root(self):
        host = self.hosts[1]
        self.let_systemd_run(host)
        host.must("sh", "-ec", f"""mkdir /run/bin; mount --bind {host.programs} /run/bin
            mknod -m 666 /run/fuse c 10 229; mount --bind /run/fuse /dev/fuse
            install -d -o 65534 /srv/home /run/user/65534 /run/user/65534/systemd
            mkdir /srv/home/disk; mount -t tmpfs none /srv/home/disk
            for log in /srv/systemctl.log /var/log/kinfsd.log; do install -o 65534 /dev/null $log; done""")

        def user(script):
            return host.run("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "env", "-i", "-C",
                            "/srv/home", "HOME=/srv/home", "XDG_RUNTIME_DIR=/run/user/65534",
                            "PATH=/run/bin:/usr/bin:/usr/sbin", "sh", "-ec", script)
        self.says(user("kinfs init --user --mount ~/Shared; echo dear > ~/Shared/letter"), DONE)
        self.says(user("cd Shared; echo old >closed; chmod 0 closed; kinfs snapshot create one .; rm -f closed"), DONE)
        self.says(user("XDG_STATE_HOME=~/state kinfs backup --daily ~/disk"), DONE, "while you are logged in",
                  "has 2 files")
        self.assertIn("--user start kinfs-backup.timer", read(host.path("/srv/systemctl.log")).decode())
        self.says(user(self.command_of(host, "/srv/home/.config/systemd/user/kinfs-backup.service")), DONE)
        self.assertFalse(os.path.exists(host.path("/srv/home/.local/state/kinfs/backup")))
        self.says(user("restic -r ~/disk -p ~/.config/kinfs/backup.password dump latest ~/Shared/letter"), DONE, "dear")


class Fire(Backups):
    COUNT = 3

    def test_a_new_cluster_is_filled_from_a_backup_over_sftp(self):
        one, two, far = self.hosts.all
        server = SshServer(far)
        repository = f"sftp:root@{far.address}:/srv/vault"
        self.start_cluster(one, two)
        server.admit(one)
        two.must("sh", "-ec", FILL, SHARED)
        os.setxattr(self.on(two, "film"), "user.rating", b"\x05 stars")
        os.setxattr(self.on(two, "letters"), "user.colour", b"blue")
        before = described(self.on(two, ""))
        self.assertEqual(before["letters/one"][-1], "letters/old/same")
        self.backup(one, DONE, "has 5 files", options=(repository,))
        self.assertEqual(far.run("grep", "-rl", "letters", "/srv/vault").stdout, b"")
        password = read(one.path(PASSWORD))
        for host in (one, two):
            self.hosts.remove(host)

        four, five = self.hosts.add(4), self.hosts.add(5)
        self.start_cluster(four, five)
        server.admit(four)
        write(four.path(PASSWORD), password)
        os.chmod(four.path(PASSWORD), 0o600)
        four.must("sh", "-ec", commands_of_page(0).replace("/mnt/disk/kinfs", repository) + commands_of_page(3))
        self.backup(four, DONE, options=(repository,))
        self.assertNotIn("backup_password", self.problems(four))  # the user has brought it
        four.must("kinfs", "sync")
        four.kill("kinfsd", "mount.kinfs")
        wait_until(lambda: described(self.on(five, "")).keys() == before.keys(), 10, "the names have arrived")
        self.assertEqual(described(self.on(five, "")), before)

    def test_an_interrupt_records_no_good_backup(self):
        one, _, far = self.hosts.all
        SshServer(far).admit(one)
        repository = f"sftp:root@{far.address}:/srv/vault"
        self.start_cluster(one)
        self.backup(one, DONE, options=(repository,))
        good = one.status()["backups"][0]["last_good"]
        self.hosts.cut(far)
        running = subprocess.Popen([*one.enter, e2e.program("kinfs"), "backup", repository], stderr=subprocess.PIPE)
        wait_until(lambda: one.pids("restic"), 20, "restic runs")
        self.backup(one, None, "another `kinfs backup` is running", options=(repository,))
        one.signal(signal.SIGINT, "kinfs")
        self.assertIn(b"interrupted", running.communicate(timeout=60 * e2e.SLACK)[1])
        self.assertNotEqual(running.returncode, DONE)
        self.assertEqual(one.status()["backups"][0]["last_good"], good)


if __name__ == "__main__":
    e2e.main()
