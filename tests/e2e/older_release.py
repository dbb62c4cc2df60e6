"""Tests that what an older release stored opens whole, and that hosts of two releases work together.

    older_release.py                     opens the clusters in tests/e2e/releases/
    older_release.py --make FILE         makes such a file with the programs in KINFS_BIN; hosts roam if FILE says so
    older_release.py --with FOLDER       hosts with the programs in KINFS_BIN work together with those in FOLDER

A file in releases/ is the state of three hosts, with a list of what a mount showed. From 6ec666d on, it also has all
that fill_features() makes, and the text of its token. From c13029d on, it has what fill_level_3() makes, and where
hosts roam, host 3 carries the journal of host 2.
"""
import contextlib
import glob
import hashlib
import json
import os
import shutil
import signal
import stat
import sys
import tarfile
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import http_lab
import lab as e2e
from lab import SLACK, Lab, LabTest, must, read, wait_until, write
from sample_tree import ACL
from teams import check_team

RELEASES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "releases")
FAR_AHEAD = 10_413_792_000  # 2300-01-01, which releases up to 747a78c showed as a year before 1901
FILM, CARRIED = bytes(range(241)) * 2500, bytes(range(239)) * 2000
OTHER = sys.argv[sys.argv.index("--with") + 1] if "--with" in sys.argv else ""


def shown(root):
    """Describes all that a mount shows. Times of directories are left out: later releases count fewer changes."""
    out = {}
    for folder, folders, files in os.walk(root):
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
    lab.cut(3)
    write(lab.at(1, "report.txt"), "by host 1\n")
    write(lab.at(3, "report.txt"), "by host 3\n")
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
    """Uses each feature of format level 2 that stores something of its own. Returns a token."""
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


def fill_level_3(lab):
    """Makes two files that share their blocks, a snapshot that differs from its folder, and patterns."""
    write(lab.at(1, "film"), FILM)
    before = segment_bytes(lab)
    write(lab.at(1, "film-copy"), FILM)
    assert segment_bytes(lab) - before < 50_000, "the copy does not share the blocks"
    os.mkdir(lab.at(1, "album"))
    write(lab.at(1, "album", "index"), "then")
    write(lab.at(1, "album", "picture"), b"picture" * 10_000)
    lab.kinfs(1, "snapshot", "create", "kept", lab.at(1, "album")).check_returncode()
    write(lab.at(1, "album", "index"), "now")
    os.unlink(lab.at(1, "album", "picture"))
    os.mkdir(lab.at(1, "project"))
    write(lab.at(1, "project", ".gitignore"), "*.cache\n!shared.cache\n")
    lab.kinfs(1, "local", "--from", lab.at(1, "project", ".gitignore")).check_returncode()


def has_latest_level(lab):
    return levels(lab) == {lab.status(1)["format"]["latest"]}


def levels(lab, hosts=(1, 2, 3)):
    return {lab.status(host)["format"]["level"] for host in hosts}


def restart(lab, host, programs):
    lab.lab("kill", host)
    must(os.path.join(programs, "kinfs"), "lab", "start", lab.root, str(host))


def lab_for(file):
    return Lab(options=["--http", str(http_lab.PORT), *(["--roaming"] if "roaming" in os.path.basename(file) else [])])


def make(file):
    """Stores the state of a lab after its hosts have ended, and what a mount showed before. The last changes of a
    roaming host are in its journal alone."""
    with lab_for(file) as lab:
        fill(lab)
        token = fill_features(lab)
        fill_level_3(lab)
        for host in lab.each():  # a start moves the log into tables
            lab.kinfs(host, "sync").check_returncode()
            restart(lab, host, e2e.BIN)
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


class OlderData(unittest.TestCase):
    def open(self, file, lab):
        """Makes the hosts of a lab those of the file. Returns what a mount showed then, and the token, if any."""
        with tempfile.TemporaryDirectory() as folder:
            with tarfile.open(file) as archive:
                archive.extractall(folder)
            theirs = json.loads(read(os.path.join(folder, "lab.json")))
            for host in lab.each():
                lab.lab("kill", host)
                for part in ("key", "data"):
                    must("rm", "-rf", lab.state(f"host{host}", part))
                    must("cp", "-a", os.path.join(folder, f"host{host}", part), lab.state(f"host{host}"))
            ours = json.loads(read(lab.state("lab.json")))
            ours["cluster_id"] = theirs["cluster_id"]
            for mine, old in zip(ours["hosts"], theirs["hosts"]):
                mine["public_key"], mine["port"] = old["public_key"], old["port"]
            write(lab.state("lab.json"), json.dumps(ours))
            expected = json.loads(read(os.path.join(folder, "shown.json")))
            if "carried.bin" in expected:
                self.check_carried_journal(lab)
            for host in lab.each():
                lab.lab("start", host)
            token = os.path.join(folder, "token")
            return expected, os.path.exists(token) and read(token).decode()

    def check_carried_journal(self, lab):
        """Host 3 hands over what host 2 has written, while that host stays down."""
        lab.lab("start", 1)
        self.assertNotIn("carried.bin", lab.names(1))
        lab.lab("start", 3)
        lab.kinfs(3, "sync").check_returncode()
        lab.lab("kill", 3)
        self.assertEqual(read(lab.at(1, "carried.bin")), CARRIED)

    def check_level_3(self, lab):
        then = {"index": b"then", "picture": b"picture" * 10_000}
        lab.hold(then, ".kinfs/at/kept/album")
        lab.kinfs(2, "restore", lab.at(2, "album"), "--exact", "--at", "kept").check_returncode()
        lab.hold(then, "album")
        before = segment_bytes(lab)
        write(lab.at(1, "film-again"), FILM)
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

    def test_data_opens_whole(self):
        files = sorted(glob.glob(RELEASES + "/*.tar.xz"))
        self.assertNotEqual(files, [])
        for file in files:
            with self.subTest(os.path.basename(file)), lab_for(file) as lab:
                expected, token = self.open(file, lab)
                if token:
                    self.check_local_folder(lab)
                expected["far-ahead"][5] = FAR_AHEAD * 1_000_000_000
                for host in lab.each():
                    if "--roaming" in lab.options:  # the journal has to arrive first
                        wait_until(lambda: shown(lab.at(host)) == expected, 30, f"host {host} shows everything")
                    self.assertEqual(shown(lab.at(host)), expected, f"on host {host}")
                wait_until(lambda: has_latest_level(lab), 60, "the format level has risen")
                self.assertEqual(shown(lab.at(2)), expected)
                if token:
                    self.check_features(lab, token)
                if "film" in expected:
                    self.check_level_3(lab)
                sibling = next(name for name in expected if ".+" in name)
                os.rename(lab.at(1, sibling), lab.at(1, "report.txt"))
                write(lab.at(2, "folder", "deep", "new"), "new\n")
                write(lab.at(3, "large.bin"), b"changed" * 50_000)
                lab.hold({"new": "new\n"}, "folder/deep", seconds=30, only=False)
                must("rm", "-r", lab.at(3, "folder"))
                lab.agree(set(os.listdir(lab.at(1))) - {"folder"})
                lab.hold({"large.bin": b"changed" * 50_000}, only=False)
                wait_until(lambda: all(lab.status(h)["safe"] for h in lab.each()), 30 * SLACK, "all is well")


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class TwoReleases(LabTest):
    programs = OTHER

    def test_hosts_of_two_releases(self):
        """Replaces the programs host by host, as an upgrade does, and back. One host is always old."""
        for number, (host, programs) in enumerate([(2, e2e.BIN), (3, e2e.BIN), (2, OTHER), (1, e2e.BIN), (3, OTHER)]):
            restart(self.lab, host, programs)
            wait_until(lambda: all(self.lab.status(h)["safe"] for h in self.lab.each()), 60, "all is well")
            self.work(f"round{number}")

    def work(self, folder):
        """Each host makes, edits, moves and removes what another one made. All hosts must show the same."""
        os.mkdir(self.path(1, folder))
        wait_until(lambda: all(os.path.isdir(self.path(h, folder)) for h in self.lab.each()), 5, "the folder")
        contents = {}
        for host in self.lab.each():
            for size in (10, 20_000, 600_000):
                name = f"{host}-{size}"
                contents[name] = name.encode() * (size // len(name))
                write(self.path(host, folder, name), contents[name])
        for host in self.lab.each():  # older daemons lack requests that this command makes
            done = self.lab.kinfs(host, "sync")
            self.assertEqual(done.returncode, 0, done.stderr)
        place = os.path.join(self.folder, folder)
        self.lab.hold(contents, place)
        for host in self.lab.each():
            other = host % 3 + 1
            os.rename(self.path(host, folder, f"{other}-10"), self.path(host, folder, f"{other}-moved"))
            contents[f"{other}-moved"] = contents.pop(f"{other}-10")
            with open(self.path(host, folder, f"{other}-20000"), "ab") as file:
                file.write(b"more")
            contents[f"{other}-20000"] += b"more"
            os.unlink(self.path(host, folder, f"{other}-600000"))
            del contents[f"{other}-600000"]
        self.lab.hold(contents, place)
        write(self.path(1, folder, "both"), "before")
        self.lab.hold({"both": "before"}, place, only=False)
        self.lab.cut(3)
        for host in (1, 3):
            write(self.path(host, folder, "both"), f"by {host}")
        self.lab.heal()
        names = sorted([*contents, "both"])
        wait_until(lambda: all(len(self.lab.names(h, place)) == len(names) + 1 and
                               self.lab.names(h, place) == self.lab.names(1, place) for h in self.lab.each()), 20,
                   "the same siblings everywhere")
        self.fork(folder, set(names))
        must("rm", "-r", self.path(2, folder))

    def fork(self, folder, others):
        """Two hosts edit one sibling apart, and the later edit is removed. That leaves a marker for names, which
        747a78c does not know: the earlier edit may have another name there, but each host must show it."""
        place = os.path.join(self.folder, folder)

        def texts(host):
            return sorted(read(self.path(host, folder, name)) for name in set(self.lab.names(host, place)) - others)

        def hold(*wanted):
            wait_until(lambda: all(texts(h) == sorted(wanted) for h in self.lab.each()), 20,
                       lambda: f"{wanted} on all hosts: {[texts(h) for h in self.lab.each()]}")
        (sibling,) = set(self.lab.names(1, place)) - others
        self.lab.cut(3)
        write(self.path(1, folder, sibling), "earlier")
        write(self.path(3, folder, sibling), "later")
        self.lab.heal()
        hold(b"earlier", b"later")
        os.unlink(self.path(3, folder, sibling))
        hold(b"earlier")
        (left,) = set(self.lab.names(1, place)) - others
        write(self.path(1, folder, left), "edited")
        hold(b"edited")


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class FoldersOfTwoReleases(LabTest):
    programs = OTHER

    def test_ordinary_folders_merge_and_a_private_one_stays_apart(self):
        for host in (1, 2):
            restart(self.lab, host, e2e.BIN)
        wait_until(lambda: all(self.lab.status(h)["safe"] for h in self.lab.each()), 60, "all is well")
        self.lab.cut(3)
        for host, mode in ((1, 0o700), (3, 0o755)):
            os.mkdir(self.path(host, "both"), 0o755)
            os.mkdir(self.path(host, "both", "d"), mode)
            write(self.path(host, "both", "d", f"{mode:o}"), "text")
        self.lab.heal()
        self.lab.agree(["both"], self.folder, 20)
        sibling = self.lab.siblings("d", os.path.join(self.folder, "both"), 20)
        for folder in (self.path(host, "both", name) for host in self.lab.each() for name in ("d", sibling)):
            wait_until(lambda: os.listdir(folder) == [f"{stat.S_IMODE(os.stat(folder).st_mode):o}"], 20, folder)


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class Commands(LabTest):
    programs = OTHER

    def test_commands_and_mounts_of_two_releases(self):
        new, old = e2e.program("kinfs"), os.path.join(OTHER, "kinfs")
        if e2e.run(old, "history", self.path(1)).returncode != 0:
            self.skipTest("that release has no history")
        wait_until(lambda: e2e.run(new, "local", "--name", "cache", self.path(1)).returncode == 0, 90, "a rule")
        os.mkdir(self.path(1, "cache"))
        write(self.path(1, "f"), "secret")
        os.unlink(self.path(1, "f"))
        self.assertIn(b"Forgot 1 ", must(new, "forget", self.path(1, "f")))
        must(new, "history", self.path(1), "--days", "17")
        for programs in (OTHER, e2e.BIN):
            restart(self.lab, 1, programs)
            for command in (old, new):
                self.assertEqual(json.loads(must(command, "history", "--json", self.path(1)))["days"], 17)
                listed = must(command, "local", "--list", "--json", self.path(1)).splitlines()
                self.assertEqual([json.loads(line)["kind"] for line in listed], ["rule", "folder"])

    def test_new_commands_wait_for_the_format_level(self):
        if self.lab.status(2)["format"]["latest"] >= 3:
            self.skipTest("that release has the format level of these commands")
        restart(self.lab, 1, e2e.BIN)
        wait_until(lambda: self.lab.kinfs(1, "volume", "create", "photos", "--files").returncode == 0, 90, "a volume")
        self.assertIn(b"all hosts are upgraded", self.lab.kinfs(1, "volume", "remove", "photos").stderr)
        with photos(self.lab, 1) as place:
            write(place + "/tags", "of the cluster")
        write(place + "/tags", "of this host")
        self.addCleanup(self.lab.kinfs, 1, "umount", place)
        self.assertIn(b"need all hosts upgraded", self.lab.kinfs(1, "mount", "--import", "photos", place).stderr)
        self.assertEqual(read(place + "/tags"), b"of this host")


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class Backups(LabTest):
    programs = OTHER

    def test_a_backup_is_made_and_not_recorded_during_an_upgrade(self):
        restart(self.lab, 1, e2e.BIN)
        write(self.path(1, "letter"), "dear")
        home = self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm"))  # not on the disk of the data

        def backup(*options):
            return e2e.run(e2e.program("kinfs"), "--socket", self.lab.state("host1", "kinfsd.sock"), "backup",
                           home + "/vault", *options, env={"HOME": home, "PATH": os.environ["PATH"]})
        self.assertIn(b"a daily backup needs all hosts upgraded", backup("--daily").stderr)
        self.assertFalse(os.path.exists(home + "/vault"))
        done = backup()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"The backup has 1 file ", done.stdout)
        self.assertIn(b"shows backups only when all hosts are upgraded", done.stderr)


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class PatternsOfLevel3(LabTest):
    programs = OTHER

    def test_no_new_one_covers_shared_folders_and_an_old_one_is_named(self):
        lab, ignore_file = self.lab, self.path(1, ".stignore")
        if lab.status(2)["format"]["latest"] != 3:
            self.skipTest("only at format level 3 do all patterns hold for all hosts")
        wait_until(lambda: has_latest_level(lab), 90, "the format level has risen")
        os.mkdir(self.path(1, "photos"))
        write(ignore_file, "*\n")
        self.assertIn(b"No pattern was set", lab.kinfs(1, "local", "--from", ignore_file).stderr)
        e2e.run(os.path.join(OTHER, "kinfs"), "local", "--from", ignore_file)
        restart(lab, 1, e2e.BIN)
        wait_until(lambda: f"--undo --name '*' {self.path(1)}`" in str(lab.kinfs(1, "status").stdout, "utf-8"), 10,
                   "the way back")
        lab.kinfs(1, "local", "--undo", "--name", "*", self.path(1)).check_returncode()
        wait_until(lambda: lab.status(1)["safe"], 60, "all is well")

        lab.kinfs(1, "volume", "create", "photos", "--files").check_returncode()
        with photos(lab, 1) as place:
            os.mkdir(place + "/films")
        self.addCleanup(lab.kinfs, 1, "umount", place)
        os.chmod(place, 0o755)
        for line, words in (("*", "matches every name."), ("(?i)Films", f"the cluster's {place}/films,"),
                            ("/films/*", "matches every name in"), ("cache", "if any host makes")):
            write(place + "/.stignore", line)
            done = lab.kinfs(1, "mount", "--import", "--yes", "photos", place)
            self.assertIn(words.encode(), done.stdout + done.stderr)
            self.assertEqual(done.returncode == 0, line == "cache", done.stderr)


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class DeliberatePatterns(LabTest):
    programs = OTHER

    def test_an_old_one_needs_attention_only_beside_an_ignore_file_until_it_is_set_again(self):
        lab, command = self.lab, ("local", "--name", "*", self.path(1))

        def is_named(*problems):
            def state():
                status = lab.status(1)
                return len(status["patterns"]), [one["kind"] for one in status["problems"]]
            wait_until(lambda: state() == (1, list(problems)), 30, state)
        if lab.status(1)["format"]["latest"] != 3:
            self.skipTest("only at format level 3 do all patterns hold for all hosts")
        wait_until(lambda: has_latest_level(lab), 90, "the format level has risen")
        os.mkdir(self.path(1, "photos"))
        lab.kinfs(1, *command).check_returncode()
        for host in lab.each():
            restart(lab, host, e2e.BIN)
        for name in (".gitignore", ".stignore"):
            is_named()
            write(self.path(1, name), "*")
            is_named("local_pattern")
            os.remove(self.path(1, name))
        write(self.path(1, ".stignore"), "*")
        wait_until(lambda: has_latest_level(lab), 90, "the format level has risen again")
        is_named("local_pattern")
        os.chmod(lab.directory, 0o755)
        stranger = ("setpriv", "--reuid=5001", shutil.copy(shutil.which(e2e.program("kinfs")), lab.directory), *command)
        wait_until(lambda: b"only the owner" in e2e.run(*stranger).stderr, 10, "a stranger is refused")
        wait_until(lambda: lab.kinfs(1, *command).returncode == 0 and lab.status(1)["safe"], 30, "all is well")
        is_named()
        e2e.run(*stranger).check_returncode()


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class Upgrade(LabTest):
    programs = OTHER
    options = ("--roaming",)

    def keep_writing(self, host):
        """Writes until self.end, but not while the host's lock is held for a new mount."""
        number = 0
        while not self.end.wait(0.1):
            number += 1
            name = f"{host}-{number % 100}"
            data = f"{number},".encode() * (20_000 if number % 7 == 0 else 1)
            with self.locks[host]:
                write(self.path(host, name), data)
                write(self.path(host, f"log{host}"), f"{number}\n", "a")
            self.files[name] = data
            self.files[f"log{host}"] = self.files.get(f"log{host}", "") + f"{number}\n"

    def upgrade_daemon(self, host):
        """The old mount goes on."""
        def daemons():
            found = e2e.processes_of(self.lab.root)
            return [pid for pid, line in found if "kinfsd " in line and f"/host{host}" in line]
        os.kill(daemons()[0], signal.SIGTERM)
        wait_until(lambda: not daemons(), 30, "the daemon has ended")
        self.lab.lab("start", host)

    def upgrade_all(self):
        """Returns whether this release has raised the format level."""
        old_level = self.lab.status(1).get("format", {}).get("level", 0)
        for host in (1, 2):
            self.upgrade_daemon(host)
            with self.locks[host]:
                restart(self.lab, host, e2e.BIN)
        rises = self.lab.status(1)["format"]["latest"] > old_level
        if rises:
            self.upgrade_daemon_that_holds_the_level_back(old_level)
        else:
            self.lab.heal()
            self.upgrade_daemon(3)
            self.lab.hold({"final": "edited away"}, self.folder, 30, only=False)
        restart(self.lab, 3, e2e.BIN)
        wait_until(lambda: has_latest_level(self.lab), 90, "all hosts have the latest level")
        self.end.wait(3)
        return rises

    def upgrade_daemon_that_holds_the_level_back(self, old_level):
        def is_behind(reason):
            def behind():
                return [(b["host"], reason in b["reason"]) for b in self.lab.status(1)["format"]["behind"]]
            wait_until(lambda: behind() == [("host3", True)], 90, lambda: self.lab.status(1)["format"])
        reason = "runs an older release" if old_level else "has not been heard"  # at level 0, hosts named no levels
        is_behind(reason)
        self.assertIn(f"host3 {reason}".encode(), self.lab.kinfs(1, "status").stdout)
        self.lab.heal()
        is_behind("older release: upgrade it")
        self.upgrade_daemon(3)
        is_behind("has a mount of an older release")
        self.end.wait(45)  # an idle mount holds the level back too
        self.assertEqual(levels(self.lab), {old_level})

    def test_host_by_host_with_a_laptop_that_returns_last(self):
        write(self.path(1, "thesis"), "draft")
        self.lab.hold({"thesis": "draft"}, self.folder)
        self.lab.cut(3)
        self.files = {f"away{n}": os.urandom(1000 * n) for n in range(100)}
        for name, data in {**self.files, "thesis": "edited away"}.items():
            write(self.path(3, name), data)
        os.rename(self.path(1, "thesis"), self.path(1, "final"))
        self.files["final"] = "edited away"
        self.end, self.locks = threading.Event(), {1: threading.Lock(), 2: threading.Lock()}
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(self.keep_writing, host) for host in self.locks]
            try:
                has_risen = self.upgrade_all()
            finally:
                self.end.set()
            for writer in writers:
                writer.result()
        self.lab.hold(self.files, self.folder, 30)
        if has_risen:
            self.check_that_the_old_programs_refuse()
        else:  # so a host can go back
            restart(self.lab, 3, OTHER)
        self.lab.hold(self.files, self.folder, 30)

    def check_that_the_old_programs_refuse(self):
        old = os.path.join(OTHER, "kinfs")
        done = e2e.run(old, "get", "key", env={**os.environ, "KINFS_SOCKET": self.lab.state("host1", "kinfsd.sock")})
        self.assertIn(b"upgrade kinfs on this host", done.stderr)
        self.lab.lab("kill", 3)
        done = e2e.run(old, "lab", "start", self.lab.root, "3")
        self.assertNotEqual(done.returncode, 0)
        # It refuses the format of the data if a block has come since the level rose, and else the level.
        self.assertRegex(done.stderr, rb"(this version of kinfs does not know|reads only level \d): upgrade"
                                      rb"|written in format 5, this kinfsd knows format 4. Nothing was changed")
        self.lab.lab("start", 3)


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class TenHosts(LabTest):
    programs = OTHER
    hosts = 10
    keep_writing = Upgrade.keep_writing

    def test_host_by_host_while_programs_write(self):
        def is_done():
            return all(status["safe"] and status["cluster"]["has_all_names"]
                       for status in map(self.lab.status, self.lab.each()))
        self.files, self.end = {}, threading.Event()
        self.locks = {host: threading.Lock() for host in self.lab.each()}
        for number in range(30):
            os.mkdir(self.lab.at(1, f"old{number}"))
            write(self.lab.at(1, f"old{number}", "note"), "old")
            self.lab.kinfs(1, "put", f"key{number}", "old").check_returncode()
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(self.keep_writing, host) for host in (1, 6)]
            try:
                for host in self.lab.each():
                    with self.locks[host]:
                        restart(self.lab, host, e2e.BIN)
                wait_until(is_done, 120, lambda: self.lab.kinfs(1, "status").stdout.decode())
            finally:
                self.end.set()
            for writer in writers:
                writer.result()
        self.lab.hold(self.files, self.folder, 30)
        self.assertEqual({self.lab.kinfs(10, "get", f"key{n}").stdout.strip() for n in range(30)}, {b"old"})
        self.lab.cut(9)
        self.assertEqual({read(self.lab.at(9, f"old{n}", "note")) for n in range(30)}, {b"old"})
        self.lab.heal()
        check_team(self, self.lab, 10)


if __name__ == "__main__":
    if "KINFS_OWN_NETWORK" not in os.environ:  # the stored members have ports that other labs may be using
        os.environ["KINFS_OWN_NETWORK"] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv])
    must("ip", "link", "set", "lo", "up")
    if "--make" in sys.argv:
        make(sys.argv[sys.argv.index("--make") + 1])
        sys.exit()
    if "--with" in sys.argv:
        at = sys.argv.index("--with")
        sys.argv[at + 1:at + 2] = []
        sys.argv.remove("--with")
    e2e.main()
