"""Tests that kinfs export writes what a mount showed, changes no data directory, and names what is missing."""
import glob
import json
import os
import shutil
import subprocess
import tempfile
import unittest

import lab as e2e
from joining import ATTENTION, DONE, REFUSED
from lab import Lab, must, read, wait_until, write
from older_release import ARCHIVES, FAR_AHEAD, shown
from sample_tree import LARGE, described, plant


def damage(path, at):
    with open(path, "r+b") as file:
        file.seek(at)
        file.write(b"damaged")


class ExportTest(unittest.TestCase):
    maxDiff = None

    def new_folder(self):
        folder = tempfile.mkdtemp(prefix="kinfs-export-", dir="/var/tmp")
        self.addCleanup(must, "rm", "-rf", folder)
        return folder

    def export(self, data, code, *words, to=None, options=()):
        to = to or self.new_folder() + "/out"
        before = described(data)
        done = e2e.kinfs("export", *options, data, to)
        text = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, text)
        for word in words:
            self.assertIn(word, text)
        self.assertEqual(described(data), before)
        return to

    def copy_of(self, data):
        return shutil.copytree(data, self.new_folder() + "/data")


class Exporting(ExportTest):
    def test_snapshots_are_written_or_named(self):
        with Lab(1) as lab:
            os.makedirs(lab.at(1, "all", "papers"))
            plant(lab.at(1, "all", "papers"))
            expected = described(lab.at(1, "all", "papers"))
            must(e2e.program("kinfs"), "local", lab.at(1, "all", "papers", "own"))
            for name in ("tax", "dropped"):
                must(e2e.program("kinfs"), "snapshot", "create", name, lab.at(1, "all", "papers"))
            must(e2e.program("kinfs"), "snapshot", "remove", "dropped", lab.at(1))
            shutil.rmtree(lab.at(1, "all"))
            lab.lab("kill", 1)
            data = lab.state("host1", "data")
            self.assertEqual(os.listdir(self.export(data, DONE, "left out: snapshot tax", "left out: the history")), [])
            out = self.export(data, DONE, options=["--snapshots"]) + "/kinfs-snapshots"
            self.assertEqual((os.listdir(out), os.stat(out).st_mode & 0o777), (["tax"], 0o700))
            self.assertEqual(described(out + "/tax"), expected)

    def test_depth_costs_neither_stack_nor_descriptors(self):
        with Lab(1) as lab:
            here = os.open(lab.at(1), os.O_RDONLY)
            for _ in range(300):
                os.mkdir("d" * 30, dir_fd=here)
                above, here = here, os.open("d" * 30, os.O_RDONLY, dir_fd=here)
                os.close(above)
            os.close(os.open("a", os.O_CREAT, dir_fd=here))
            os.link("a", "b", src_dir_fd=here, dst_dir_fd=here)
            os.close(here)
            lab.lab("kill", 1)
            out = self.new_folder()
            must("prlimit", "--nofile=64", "--stack=262144", e2e.program("kinfs"), "export", lab.state("host1", "data"),
                 out)
            found = subprocess.check_output(["find", out, "-type", "f", "-printf", "%d %n,"], timeout=60)
            self.assertEqual(found, b"301 2,301 2,")

    def test_older_releases(self):
        self.assertNotEqual(ARCHIVES, [])
        for file in ARCHIVES:
            with self.subTest(file):
                folder = self.new_folder()
                must("tar", "-C", folder, "-xf", file)
                if "listed" in os.path.basename(file):  # each host has only its share of the names
                    self.export(folder + "/host3/data", ATTENTION, "the export is incomplete")
                    continue
                expected = json.loads(read(folder + "/shown.json"))
                os.utime(folder, (FAR_AHEAD, FAR_AHEAD))  # as far as this file system counts
                expected["far-ahead"][5] = os.stat(folder).st_mtime_ns
                out = self.export(folder + "/host3/data", DONE, "siblings")
                if os.path.exists(folder + "/token"):  # this release had more volumes too
                    self.assertEqual(read(out + "/kinfs-volume-photos/coast"), b"photo" * 10_000)
                    shutil.rmtree(out + "/kinfs-volume-photos")
                self.assertEqual(shown(out), expected)

    def fill(self, lab):
        plant(lab.at(1))
        must(e2e.program("kinfs"), "local", lab.at(1, "own"))
        plant(lab.at(1, "own"))
        write(lab.at(1, "patched"), LARGE[::-1])
        damage(lab.at(1, "patched"), 300_000)
        with open(lab.at(1, "two spans"), "wb") as file:
            file.seek((64 << 20) - 3)
            file.write(b"across")
        os.makedirs(lab.at(1, "removed", "below"))
        write(lab.at(1, "removed", "below", "secret"), "secret")
        shutil.rmtree(lab.at(1, "removed"))
        must(e2e.program("kinfs"), "forget", lab.at(1, "removed"))
        must(e2e.program("kinfs"), "merge", "--auto", lab.at(1, "photos"))
        lab.kinfs(2, "sync")
        lab.cut(2)
        for host in lab.each():
            for name in ("program", "report"):
                write(lab.at(host, name), f"by host {host}")
        lab.heal()
        wait_until(lambda: sum(".+host" in name for name in lab.names(1) + lab.names(1, "closed")) == 3, 30, "siblings")
        lab.kinfs(1, "sync")

    def test_all_that_a_mount_shows(self):
        with Lab(2) as lab:
            self.fill(lab)
            data = lab.state("host1", "data")
            self.assertIn(b"stop kinfsd first", e2e.kinfs("export", data, self.new_folder()).stderr)
            expected = described(lab.at(1))
            lab.lab("kill", 1)
            out = self.export(data, DONE)
            self.assertEqual(described(out), expected)
            self.assertLess(os.stat(out + "/two spans").st_blocks, 4096)
            self.export(data, REFUSED, "not empty", to=out)
            self.export(data, REFUSED, "lies in the data directory", to=data + "/db/out")
            self.export(data + "/db", REFUSED, "not a data directory")
            self.missing_blocks_are_named(data)
            self.a_damaged_database_is_named(data, "log")
            lab.lab("start", 1)  # turns the log into tables
            lab.lab("kill", 1)
            self.a_damaged_database_is_named(data, "sst")

    def missing_blocks_are_named(self, whole):
        data = self.copy_of(whole)
        segment = data + "/blocks/0000000001.blocks"
        damage(segment, read(segment).index(LARGE[:100]))
        out = self.export(data, ATTENTION, "photos/large.kinfs-incomplete has zeros", "--also")
        self.assertEqual(os.listdir(out + "/photos"), ["large.kinfs-incomplete"])
        self.assertEqual(read(out + "/photos/large.kinfs-incomplete"), bytes(256 << 10) + LARGE[256 << 10:])
        os.unlink(segment)
        self.assertEqual(os.listdir(self.export(data, ATTENTION, "photos/large is left out") + "/photos"), [])
        self.assertEqual(read(self.export(data, DONE, options=["--also", whole]) + "/photos/large"), LARGE)
        write(data + "/FORMAT", "kinfs data 99\n")
        self.export(data, REFUSED, "written in format 99")

    def a_damaged_database_is_named(self, whole, suffix):
        """The files of the local folder lie in another database, so they must come out, under any name."""
        data = self.copy_of(whole)
        for file in glob.glob(f"{data}/db/*.{suffix}"):
            damage(file, 20)
        out = self.export(data, ATTENTION, "database", "incomplete")
        self.assertIn(LARGE, [read(path) for path in glob.glob(out + "/**/large", recursive=True)])


if __name__ == "__main__":
    e2e.main()
