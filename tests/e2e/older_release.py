"""Tests that what an older release stored opens whole, also if the first start is killed.

    older_release.py                     opens the clusters in tests/e2e/releases/
    older_release.py --make FILE         makes such a file with the programs in KINFS_BIN

A file in releases/ is the state of three hosts, with a list of what a mount showed. Its name may say that all hosts but
the first roam, or that the configuration lists five hosts. From 6ec666d on, it also has all that fill_features() makes,
and the text of its token. From c13029d on, it has what fill_snapshots() makes, and where hosts roam, host 3 carries the
journal of host 2. From 93ed2b85 on, it has what fill_own_things() makes.
"""
import contextlib
import fcntl
import glob
import hashlib
import json
import os
import shutil
import stat
import sys
import tarfile
import tempfile
import unittest

import http_lab
import lab as e2e
from lab import SLACK, Lab, must, read, wait_until, write
from sample_tree import ACL

RELEASES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "releases")
FAR_AHEAD = 10_413_792_000  # 2300-01-01, which releases up to 747a78c showed as a year before 1901
FILM, CARRIED = bytes(range(241)) * 2500, bytes(range(239)) * 2000
ARCHIVES = sorted(glob.glob(RELEASES + "/*.tar.xz"))
OWN = "own things"  # a folder that each host shows differently


def shown(root):
    """Describes all that a mount shows. Times of directories are left out: later releases count fewer changes."""
    out = {}
    for folder, folders, files in os.walk(root):
        if folder == os.path.join(root, OWN):
            folders.clear()
            continue
        for name in folders + files:
            path = os.path.join(folder, name)
            st = os.lstat(path)
            facts = [stat.S_IFMT(st.st_mode), stat.S_IMODE(st.st_mode), st.st_uid, st.st_gid]
            if stat.S_ISLNK(st.st_mode):
                facts.append(os.readlink(path))
            elif stat.S_ISREG(st.st_mode):
                facts += [st.st_size, st.st_mtime_ns, hashlib.sha256(read(path)).hexdigest()]
            out[os.path.relpath(path, root)] = facts
    return out


def fill(lab):
    """Makes one of each thing that a row or a block may hold."""
    os.makedirs(lab.at(1, "folder", "deep"))
    write(lab.at(1, "empty"), "")
    write(lab.at(1, "small.txt"), "small\n")
    write(lab.at(1, "folder", "deep", "schön.txt"), "deep\n")
    write(lab.at(1, "large.bin"), bytes(range(256)) * 2500)
    write(lab.at(1, "script"), "#!/bin/sh\n")
    os.chmod(lab.at(1, "script"), 0o750)
    os.chown(lab.at(1, "script"), 1000, 100)
    os.symlink("folder/deep", lab.at(1, "link"))
    os.utime(lab.at(1, "small.txt"), (1_000_000_000, 1_000_000_000))
    write(lab.at(1, "far-ahead"), "")
    os.utime(lab.at(1, "far-ahead"), (FAR_AHEAD, FAR_AHEAD))
    write(lab.at(1, "removed"), "removed\n")
    os.unlink(lab.at(1, "removed"))
    write(lab.at(1, "old-name"), "moved\n")
    os.rename(lab.at(1, "old-name"), lab.at(1, "folder", "new-name"))
    write(lab.at(1, "report.txt"), "before\n")
    lab.agree(os.listdir(lab.at(1)))
    for host in reversed(lab.each()):
        lab.cut(host)
        with contextlib.suppress(OSError):  # a listed host that is cut off opens only the rows that it owns
            write(lab.at(host, "report.txt"), f"by host {host}\n")
            break
        lab.heal()
    write(lab.at(1, "report.txt"), "by host 1\n")
    lab.heal()
    wait_until(lambda: len(lab.names(1)) == 9 and lab.names(1) == lab.names(3), 20, "one sibling")


@contextlib.contextmanager
def photos(lab, host):
    """Mounts the second volume, and yields its directory."""
    place = tempfile.mkdtemp(dir=lab.directory)
    lab.kinfs(host, "mount", "photos", place).check_returncode()
    try:
        yield place
    finally:
        lab.kinfs(host, "umount", place).check_returncode()


def segment_bytes(lab):
    """The size of the blocks on the disks of all hosts, once they are in sync."""
    for host in lab.each():
        lab.kinfs(host, "sync").check_returncode()
    return sum(map(os.path.getsize, glob.glob(lab.state("host*/data/blocks/*.blocks"))))


def fill_features(lab):
    """Uses the history, links, attributes, patches, local folders, volumes and keys. Returns a token."""
    for host in lab.each():
        lab.kinfs(host, "history", "--days", "3650").check_returncode()
    for text in ("first", "second"):
        write(lab.at(1, "diary"), text)
    write(lab.at(1, "removed.bin"), b"large" * 10_000)
    write(lab.at(1, "linked"), "two names")
    os.link(lab.at(1, "linked"), lab.at(1, "folder", "linked"))
    os.setxattr(lab.at(1, "linked"), "user.place", b"coast")
    os.setxattr(lab.at(1, "small.txt"), "system.posix_acl_access", ACL)
    os.setxattr(lab.at(1, "folder", "deep"), "system.posix_acl_default", ACL)
    with open(lab.at(1, "patched"), "wb", buffering=0) as file:
        file.write(bytes(range(251)) * 2000)
        os.fsync(file.fileno())
        before = segment_bytes(lab)
        for offset in (1000, 9000, 300_000):
            os.pwrite(file.fileno(), b"patch", offset)
            os.fsync(file.fileno())
    assert segment_bytes(lab) - before < 50_000, "the changed blocks are not stored as patches"
    os.unlink(lab.at(1, "removed.bin"))
    for line in (["local", lab.at(1, "own")], ["volume", "create", "photos", "--files"], ["put", "key", "value"]):
        lab.kinfs(1, *line).check_returncode()
    with photos(lab, 1) as place:
        write(place + "/coast", b"photo" * 10_000)
    return http_lab.new_token(lab, "shop", "--volume", "kv")


def fill_snapshots(lab):
    """Makes two files that share their blocks, a snapshot that differs from its folder, and patterns."""
    write(lab.at(1, "film"), FILM)
    before = segment_bytes(lab)
    write(lab.at(1, "film-copy"), FILM)
    assert lab.hosts > 3 or segment_bytes(lab) - before < 50_000, "the copy does not share the blocks"
    os.mkdir(lab.at(1, "album"))
    write(lab.at(1, "album", "index"), "then")
    write(lab.at(1, "album", "picture"), b"picture" * 10_000)
    lab.kinfs(1, "snapshot", "create", "kept", lab.at(1, "album")).check_returncode()
    write(lab.at(1, "album", "index"), "now")
    os.unlink(lab.at(1, "album", "picture"))
    os.mkdir(lab.at(1, "project"))
    write(lab.at(1, "project", ".gitignore"), "*.cache\n!shared.cache\n")
    lab.kinfs(1, "local", "--from", lab.at(1, "project", ".gitignore")).check_returncode()


def fill_own_things(lab):
    """Makes files and a folder of single hosts, a folder that was opened late, an eviction and a backup's record."""
    os.mkdir(lab.at(1, OWN))
    write(lab.at(1, OWN, ".env"), "first")
    write(lab.at(1, OWN, ".stignore"), "cache*\n")
    lab.kinfs(1, "per-host", "--name", ".env", lab.at(1, OWN)).check_returncode()
    segment_bytes(lab)
    lab.kinfs(2, "local", "--from", lab.at(2, OWN, ".stignore")).check_returncode()
    os.mkdir(lab.at(2, OWN, "cache"))
    for host, name in ((1, ".env"), (2, ".env"), (2, "cache/file")):
        write(lab.at(host, OWN, name), f"of host {host}")
        must("sync", lab.at(host, OWN, name))
    open_late(lab.at(1, "opened"))
    segment_bytes(lab)
    if "--roaming" in lab.options:
        lab.kinfs(2, "evict", lab.at(2, "large.bin")).check_returncode()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as home:  # not on the disk of the data
        write(home + "/password", "secret")
        os.chmod(home + "/password", 0o600)
        must(e2e.program("kinfs"), "--socket", lab.state("host1", "kinfsd.sock"), "backup", home + "/vault",
             "--password-file", home + "/password", env={"HOME": home, "PATH": os.environ["PATH"]})


def open_late(folder):
    os.mkdir(folder, 0o700)
    for name in ("secret", "public"):
        write(os.path.join(folder, name), name)
    os.unlink(os.path.join(folder, "secret"))
    os.chmod(folder, 0o755)


def lab_for(file):
    name = os.path.basename(file)
    return Lab(5 if "listed" in name else 3, ["--http", str(http_lab.PORT), *["--roaming"] * ("roaming" in name)])


def make(file):
    """Stores the state of a lab after its hosts have ended, and what a mount showed before. The last changes of a
    roaming host are in its journal alone."""
    with lab_for(file) as lab:
        if lab.hosts > 3:
            lab.use_fixed_list()
        fill(lab)
        token = fill_features(lab)
        fill_snapshots(lab)
        fill_own_things(lab)
        for host in lab.each():  # a start moves the log into tables
            lab.kinfs(host, "sync").check_returncode()
            lab.lab("kill", host)
            lab.lab("start", host)
        os.makedirs(lab.at(1, "folder", "deep", "wanderer"))
        write(lab.at(1, "folder", "deep", "wanderer", "inside"), "its folder was moved\n")
        os.rename(lab.at(1, "folder", "deep", "wanderer"), lab.at(1, "folder", "arrived"))
        wait_until(lambda: shown(lab.at(3)) == shown(lab.at(1)), 30, "host 3 shows everything")
        wait_until(lambda: all(lab.status(h)["safe"] for h in lab.each()), 30, "all hosts have everything")
        if "--roaming" in lab.options:
            lab.cut(1)
            write(lab.at(2, "carried.bin"), CARRIED)
            wait_until(lambda: b"is in sync with host3" in lab.kinfs(2, "sync").stderr, 30, "the laptops have met")
            lab.cut(3)
            write(lab.at(3, "folder", "offline.bin"), bytes(range(255)) * 2000)
            os.rename(lab.at(3, "folder", "arrived"), lab.at(3, "moved-offline"))
            open_late(lab.at(3, "opened-offline"))
        listed = shown(lab.at(3))
        write(lab.at(1, "own", "cache"), b"local" * 10_000)
        must("sync", lab.at(1, "own", "cache"))
        for host in lab.each():
            lab.lab("kill", host)
        with tempfile.TemporaryDirectory() as folder:
            write(os.path.join(folder, "shown.json"), json.dumps(listed, indent=1, sort_keys=True))
            write(os.path.join(folder, "token"), token)
            shutil.copy(lab.state("lab.json"), folder)
            for host in lab.each():
                for part in ("key", "data"):
                    must("cp", "-a", "--parents", f"host{host}/{part}", folder, cwd=lab.state())
            for diary in glob.glob(folder + "/host*/data/**/db/LOG*", recursive=True):
                os.unlink(diary)
            with tarfile.open(file, "w:xz") as archive:
                archive.add(folder, ".")


def unpack(file, lab):
    """Makes the hosts of a lab those of the file, and leaves them down. Returns what a mount showed then, and the
    token, if any."""
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(file) as archive:
            archive.extractall(folder)
        theirs = json.loads(read(os.path.join(folder, "lab.json")))
        for host in lab.each():
            lab.lab("kill", host)
            must("rm", "-rf", lab.state(f"host{host}", "key"), lab.state(f"host{host}", "data"))
        ours = json.loads(read(lab.state("lab.json")))
        ours["cluster_id"], ours["lists_hosts"] = theirs["cluster_id"], theirs.get("lists_hosts", True)
        for mine, old in zip(ours["hosts"], theirs["hosts"]):
            mine["public_key"], mine["port"] = old["public_key"], old["port"]
        write(lab.state("lab.json"), json.dumps(ours))
        for host in lab.each():
            e2e.kinfs("lab", "start", lab.root, str(host))  # writes the configuration, and fails for want of a key
            must("cp", "-a", "key", "data", lab.state(f"host{host}"), cwd=f"{folder}/host{host}")
        expected = json.loads(read(os.path.join(folder, "shown.json")))
        expected["far-ahead"][5] = FAR_AHEAD * 1_000_000_000
        token = os.path.join(folder, "token")
        return expected, os.path.exists(token) and read(token).decode()


class Opening(unittest.TestCase):
    maxDiff = None

    def start(self, lab, expected):
        """Starts all hosts, and checks what they show."""
        if "carried.bin" in expected:
            self.check_carried_journal(lab)
        for host in lab.each() if lab.hosts > 3 else ():
            e2e.kinfs("lab", "start", lab.root, str(host))  # a mount fails until the owners of the top folder run
        for host in lab.each():
            if lab.hosts > 3:
                lab.lab("kill", host)
            lab.lab("start", host)
        if "own" in expected:
            self.check_local_folder(lab)
        for host in lab.each():
            if "--roaming" in lab.options or lab.hosts > 3:  # the journal, or all names, have to arrive first
                wait_until(lambda: shown(lab.at(host)) == expected, 30, f"host {host} shows everything")
            self.assertEqual(shown(lab.at(host)), expected, f"on host {host}")
            self.assertEqual(lab.status(host).get("forks", []), [])
        formats = glob.glob(lab.state("host*/data/**/FORMAT"), recursive=True)
        self.assertEqual(set(map(read, formats)), {b"kinfs data 7\n"}, "no older daemon opens the data any more")

    def check_carried_journal(self, lab):
        """Host 3 hands over what host 2 has written, while that host stays down."""
        lab.lab("start", 1)
        self.assertNotIn("carried.bin", lab.names(1))
        lab.lab("start", 3)
        lab.kinfs(3, "sync").check_returncode()
        lab.lab("kill", 3)
        self.assertEqual(read(lab.at(1, "carried.bin")), CARRIED)

    def check_snapshots(self, lab):
        then = {"index": b"then", "picture": b"picture" * 10_000}
        lab.hold(then, ".kinfs/at/kept/album")
        lab.kinfs(2, "restore", lab.at(2, "album"), "--exact", "--at", "kept").check_returncode()
        lab.hold(then, "album")
        lab.kinfs(1, "snapshot", "create", "new", lab.at(1, "album")).check_returncode()
        lab.kinfs(1, "snapshot", "remove", "kept", lab.at(1)).check_returncode()
        lab.agree(["new"], ".kinfs/at")
        lab.hold(then, ".kinfs/at/new/album")
        before = segment_bytes(lab)
        write(lab.at(1, "film-again"), FILM)
        if lab.hosts == 3:  # else the copy may have other owners
            self.assertLess(segment_bytes(lab) - before, 50_000, "a new copy shares the stored blocks")
        os.unlink(lab.at(1, "film"))
        lab.kinfs(1, "forget", lab.at(1, "film")).check_returncode()
        lab.hold({"film-copy": FILM, "film-again": FILM}, only=False)
        for name in ("own.cache", "shared.cache"):
            os.mkdir(lab.at(2, "project", name))
            write(lab.at(2, "project", name, "file"), "text")
        lab.hold({"file": "text"}, "project/shared.cache")
        self.assertEqual(lab.names(1, "project/own.cache"), [])

    def check_local_folder(self, lab):
        self.assertEqual(read(lab.at(1, "own", "cache")), b"local" * 10_000)
        self.assertEqual(lab.names(2, "own"), [])
        os.unlink(lab.at(1, "own", "cache"))

    def check_features(self, lab, token):
        for host in lab.each():
            self.assertEqual(os.stat(lab.at(host, "linked")).st_nlink, 2)
            self.assertEqual(os.getxattr(lab.at(host, "folder", "linked"), "user.place"), b"coast")
            self.assertEqual(os.getxattr(lab.at(host, "small.txt"), "system.posix_acl_access"), ACL)
            self.assertEqual(os.getxattr(lab.at(host, "folder", "deep"), "system.posix_acl_default"), ACL)
            self.assertEqual(read(lab.at(host, "patched")).count(b"patch"), 3)
            self.assertEqual(http_lab.call(host, "GET", "/v1/kv/key", token=token).values, [b"value"])
            versions = lab.kinfs(host, "log", "--json", lab.at(host, "diary")).stdout.splitlines()
            self.assertEqual([read(json.loads(line)["copy"]) for line in versions], [b"second", b"first"])
        with photos(lab, 2) as place:
            self.assertEqual(read(place + "/coast"), b"photo" * 10_000)
        lab.kinfs(2, "restore", lab.at(2, "removed.bin")).check_returncode()
        write(lab.at(2, "folder", "linked"), "one file")
        with open(lab.at(2, "patched"), "r+b") as file:
            patched = b"again" + file.read()[5:]
            os.pwrite(file.fileno(), b"again", 0)
        lab.hold({"removed.bin": b"large" * 10_000, "linked": "one file", "patched": patched}, only=False)

    def check_own_things(self, lab):
        self.assertEqual([read(lab.at(host, OWN, ".env")) for host in (1, 2, 3)],
                         [b"of host 1", b"of host 2", b"first"])
        self.assertEqual(read(lab.at(2, OWN, "cache", "file")), b"of host 2")
        for host in (2, 1):
            os.mkdir(lab.at(host, OWN, f"cache{host}"))
        lab.kinfs(2, "sync").check_returncode()
        lab.agree([".env", ".stignore", "cache1"], OWN, hosts=(1, 3))
        self.assertEqual([(one["host"], bool(one["last_good"])) for one in lab.status(3)["backups"]], [("host1", True)])
        if "--roaming" in lab.options:
            self.assertIn(b"large.bin", lab.kinfs(2, "evict", "--list").stdout)

    def check_all(self, meanwhile=lambda lab: None):
        self.assertNotEqual(ARCHIVES, [])
        for file in ARCHIVES:
            with self.subTest(os.path.basename(file)), lab_for(file) as lab:
                expected, token = unpack(file, lab)
                meanwhile(lab)
                self.start(lab, expected)
                if token:
                    self.check_features(lab, token)
                if "film" in expected:
                    self.check_snapshots(lab)
                if OWN in expected:
                    self.check_own_things(lab)
                sibling = next(name for name in expected if ".+" in name)
                os.rename(lab.at(1, sibling), lab.at(1, "report.txt"))
                write(lab.at(2, "folder", "deep", "new"), "new\n")
                write(lab.at(3, "large.bin"), b"changed" * 50_000)
                lab.hold({"new": "new\n"}, "folder/deep", seconds=30, only=False)
                must("rm", "-r", lab.at(3, "folder"))
                lab.agree(set(os.listdir(lab.at(1))) - {"folder"})
                lab.hold({"large.bin": b"changed" * 50_000}, only=False)
                wait_until(lambda: all(lab.status(h)["safe"] for h in lab.each()), 30 * SLACK, "all is well")


class OlderData(Opening):
    def test_data_opens_whole(self):
        self.check_all()


def kill_start(lab, call, files, number):
    """Starts each daemon alone, and kills it at that system call on one of these files of its data directory.
    Returns whether each has come that far."""
    def is_free(lock):
        with open(lock, "rb") as file:
            return fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB) is None
    have_come = []
    for host in lab.each():
        data = lab.state(f"host{host}", "data")
        done = e2e.run("timeout", "--signal=KILL", str(5 * SLACK), "strace", f"--trace={call}",
                       f"--inject={call}:signal=KILL:when={number}", *(f"--trace-path={data}/{name}" for name in files),
                       e2e.program("kinfsd"), "--config", lab.state(f"host{host}", "kinfsd.toml"))
        have_come.append(b"killed by SIGKILL" in done.stderr)
        wait_until(lambda: is_free(data + "/LOCK"), 10, "the daemon has ended")
    return all(have_come)


class KilledStart(Opening):
    """All hosts are killed at the same point, so that none can make up for a loss of another one."""
    LOGS = [f"db/{number:06}.log" for number in range(200)]

    def test_a_few_times(self):
        def kill(lab):
            if read(lab.state("host1", "data", "FORMAT")) != b"kinfs data 7\n":  # else no start writes that file
                self.assertTrue(kill_start(lab, "fsync", ["FORMAT"], 1))
            self.assertEqual(read(lab.state("host1", "data", "FORMAT")), b"kinfs data 7\n")
            self.assertTrue(kill_start(lab, "fsync", ["db"], 1))  # the database has moved its old log into tables
            self.assertTrue(kill_start(lab, "write", self.LOGS, 2))
        self.check_all(kill)

    def test_at_each_early_batch(self):
        for file in ARCHIVES:
            for point in [("fdatasync", [], 3), *(("write", self.LOGS, number) for number in range(1, 6))]:
                with self.subTest(os.path.basename(file), call=point[0], number=point[2]), lab_for(file) as lab:
                    expected, _ = unpack(file, lab)
                    kill_start(lab, *point)
                    self.start(lab, expected)


if __name__ == "__main__":
    if "KINFS_OWN_NETWORK" not in os.environ:  # the stored members have ports that other labs may be using
        os.environ["KINFS_OWN_NETWORK"] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv])
    must("ip", "link", "set", "lo", "up")
    if "--make" in sys.argv:
        make(sys.argv[sys.argv.index("--make") + 1])
        sys.exit()
    e2e.main()
