"""Tests that what an older release stored opens whole, and that hosts of two releases work together.

    older_release.py                     opens the clusters in tests/e2e/releases/
    older_release.py --make FILE         makes such a file with the programs in KINFS_BIN; hosts roam if FILE says so
    older_release.py --with FOLDER       hosts with the programs in KINFS_BIN work together with those in FOLDER

A file in releases/ is the state of three hosts, with a list of what a mount showed.
"""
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

import lab as e2e
from lab import SLACK, Lab, LabTest, must, read, wait_until, write

RELEASES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "releases")
FAR_AHEAD = 10_413_792_000  # 2300-01-01, which releases up to 747a78c showed as a year before 1901
OTHER = ""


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


def lab_for(file):
    return Lab(options=["--roaming"] if "roaming" in os.path.basename(file) else [])


def make(file):
    """Stores the state of a lab after its hosts have ended, and what a mount showed before. The last changes of a
    roaming host are in its journal alone."""
    with lab_for(file) as lab:
        fill(lab)
        os.makedirs(lab.at(1, "folder", "deep", "wanderer"))
        write(lab.at(1, "folder", "deep", "wanderer", "inside"), "its folder was moved\n")
        os.rename(lab.at(1, "folder", "deep", "wanderer"), lab.at(1, "folder", "arrived"))
        wait_until(lambda: shown(lab.at(3)) == shown(lab.at(1)), 30, "host 3 shows everything")
        wait_until(lambda: all(lab.status(h)["safe"] for h in lab.each()), 30, "all hosts have everything")
        if lab.options:
            lab.cut(3)
            write(lab.at(3, "folder", "offline.bin"), bytes(range(255)) * 2000)
            os.rename(lab.at(3, "folder", "arrived"), lab.at(3, "moved-offline"))
        listed = shown(lab.at(3))
        for host in lab.each():
            lab.lab("kill", host)
        with tempfile.TemporaryDirectory() as folder:
            write(os.path.join(folder, "shown.json"), json.dumps(listed, indent=1, sort_keys=True))
            shutil.copy(lab.state("lab.json"), folder)
            for host in lab.each():
                for part in ("key", "data"):
                    must("cp", "-a", "--parents", f"host{host}/{part}", folder, cwd=lab.state())
            for diary in glob.glob(folder + "/host*/data/db/LOG*"):
                os.unlink(diary)
            with tarfile.open(file, "w:xz") as archive:
                archive.add(folder, ".")


class OlderData(unittest.TestCase):
    def open(self, file, lab):
        """Makes the hosts of a lab those of the file. Returns what a mount showed then."""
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
                mine["public_key"] = old["public_key"]
            write(lab.state("lab.json"), json.dumps(ours))
            for host in lab.each():
                lab.lab("start", host)
            return json.loads(read(os.path.join(folder, "shown.json")))

    def test_data_opens_whole(self):
        files = sorted(glob.glob(RELEASES + "/*.tar.xz"))
        self.assertNotEqual(files, [])
        for file in files:
            with self.subTest(os.path.basename(file)), lab_for(file) as lab:
                expected = self.open(file, lab)
                expected["far-ahead"][5] = FAR_AHEAD * 1_000_000_000
                for host in lab.each():
                    if lab.options:  # the journal has to arrive first
                        wait_until(lambda: shown(lab.at(host)) == expected, 30, f"host {host} shows everything")
                    self.assertEqual(shown(lab.at(host)), expected, f"on host {host}")
                sibling = next(name for name in expected if ".+" in name)
                os.rename(lab.at(1, sibling), lab.at(1, "report.txt"))
                write(lab.at(2, "folder", "deep", "new"), "new\n")
                write(lab.at(3, "large.bin"), b"changed" * 50_000)
                must("rm", "-r", lab.at(3, "folder"))
                lab.agree(set(os.listdir(lab.at(1))) - {"folder"})
                lab.hold({"large.bin": b"changed" * 50_000}, only=False)
                wait_until(lambda: all(lab.status(h)["safe"] for h in lab.each()), 30 * SLACK, "all is well")


@unittest.skipUnless("--with" in sys.argv, "needs the programs of another release: --with FOLDER")
class TwoReleases(LabTest):
    def test_hosts_of_two_releases(self):
        """Replaces the programs host by host, as an upgrade does, and then back."""
        for number, (host, programs) in enumerate([(2, OTHER), (3, OTHER), (2, e2e.BIN), (1, OTHER), (3, e2e.BIN)]):
            self.lab.lab("kill", host)
            must(os.path.join(programs, "kinfs"), "lab", "start", self.lab.root, str(host))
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
    def test_ordinary_folders_merge_and_a_private_one_stays_apart(self):
        self.lab.lab("kill", 3)
        must(os.path.join(OTHER, "kinfs"), "lab", "start", self.lab.root, "3")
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


if __name__ == "__main__":
    if "--make" in sys.argv:
        make(sys.argv[sys.argv.index("--make") + 1])
        sys.exit()
    if "--with" in sys.argv:
        at = sys.argv.index("--with")
        OTHER = sys.argv[at + 1]
        sys.argv[at + 1:at + 2] = []
        sys.argv.remove("--with")
    e2e.main()
