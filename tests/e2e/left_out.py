"""Tests that snapshots and restores name what they leave out: local folders, damage, and what lies too deep."""
import glob
import json
import os

import lab as e2e
from history import ANNA, BERT, kinfs, moment
from lab import read, wait_until, write
from restoring import Restoring
from room import MIB


class LeftOut(Restoring):
    hosts = 2

    def rot(self, needle):
        """Damages all copies of the block that has these bytes."""
        for path in glob.glob(self.lab.state("host?", "data", "**", "*.blocks"), recursive=True):
            with open(path, "r+b") as segment:
                if (at := segment.read().find(needle)) >= 0:
                    os.pwrite(segment.fileno(), bytes(len(needle)), at)

    def nest(self, name, levels):
        """Builds from the bottom up, ten levels at a time: each mkdir(2) reads the rules of all folders above it."""
        top, lowest = self.path(1, name), self.path(1, "next", *[name] * 9)
        for _ in range(levels // 10):
            os.makedirs(lowest)
            if os.path.exists(top):
                os.rename(top, f"{lowest}/{name}")
            os.rename(self.path(1, "next"), top)

    def test_local_folders_are_named(self):
        self.shell("mkdir -m 777 d; mkdir -m 700 d/private; echo 1 > d/text")
        for path in ("d/data", "d/private/hidden"):
            self.says(0, "local", path)
        made = self.by(BERT, f"{self.program()} snapshot create berts d")
        self.assertEqual((made.returncode, b"d/data" in made.stderr, b"hidden" in made.stderr), (0, True, False))
        listed = [json.loads(line) for line in self.says(0, "snapshot", "list", "--json").splitlines()]
        self.assertIn(["d/data"], [one["local_folders"] for one in listed])
        then = moment()
        self.shell("echo 1 > d/data/f; rm -r d")
        for options in ([], ["--at", then], ["--at", "berts"]):
            self.assertRegex(self.says(0, "restore", "d", "--dry-run", *options), "note +d/data +.local folders")
            self.assertIn("local folders", self.says(1, "restore", "d/data", *options))
        self.assertNotIn(b"hidden", self.by(BERT, f"{self.program()} restore d --at berts --dry-run").stdout)
        for options in (["--to", "copy"], []):
            self.assertIn("note: d/data: local folders", self.says(0, "restore", "d", *options))

    def test_a_snapshot_needs_no_history_for_the_files_of_a_colleague(self):
        for host in self.lab.each():
            kinfs("history", self.path(host), "--days", "0")
            self.addCleanup(kinfs, "history", self.path(host), "--days", "30")
        os.chmod(self.path(1), 0o777)
        readable = {"removed", "moved", "saved", "linked", "relinked", "tree/f", "narrowed"}
        closed = {"closed", "hidden", "renamed", "shut/f", "closed_link", "remade"}
        self.anna(f"umask 0; mkdir tree shut open; mkdir -m 700 safe; for f in {' '.join(readable | closed)}; "
                  "do echo $f > $f; done; ln linked second; ln closed_link third")
        self.says(0, "snapshot", "create", "team", ".")
        self.anna("umask 0; chmod 600 closed third remade; chmod 700 shut; mv hidden safe; mv renamed new; "
                  "chmod 600 new; rm -r closed safe/hidden new shut closed_link third remade; echo 2 > remade; "
                  "mv moved open; echo 2 > next; mv next saved; ln relinked later; chmod 644 narrowed; "
                  "rm -r removed saved linked second relinked later tree narrowed")
        wait_until(lambda: self.words_for(BERT, "at/team") >= readable, 10, "the snapshot has the last rights")
        self.assertEqual(self.words_for(BERT, "at/team"), readable)
        for name, code in (("removed", 0), ("saved", 0), ("tree", 0), ("closed", 4), ("narrowed", 4)):
            done = self.by(BERT, f"{self.program()} restore {name} --at team", host=2)
            self.assertEqual(done.returncode, code, done)

    def test_a_snapshot_keeps_closed_what_comes_back(self):
        os.chown(self.path(1), ANNA, ANNA)
        self.anna("mkdir d e open; for f in d/f e/f open/f renamed; do echo $f > $f; done")
        self.says(0, "snapshot", "create", "lives", ".")
        self.anna("chmod 700 d e; rm -r d e/f open; mkdir -m 700 d; mkdir open; chmod 755 d e; mv renamed g; rm g")
        self.says(0, "restore", "renamed", "--at", "lives")
        self.anna("chmod 600 renamed; rm renamed; echo new > renamed")
        wait_until(lambda: "open/f" in self.words_for(BERT, "at/lives"), 10, "the open file is readable")
        self.assertEqual(self.words_for(BERT, "at/lives"), {"open/f"})

    def test_an_end_does_not_count_after_a_restore_under_an_earlier_name(self):
        os.chown(self.path(1), ANNA, ANNA)
        then = self.anna("echo secret > f; echo public > open")
        self.anna("mv f g; mv open h", host=2)
        renamed = moment()
        self.anna("rm g h")
        self.assertEqual(self.words_for(BERT, f"at/{renamed}"), {"secret", "public"})
        self.says(0, "restore", ".", "--at", then)
        self.anna("chmod 600 f; rm f open")
        self.assertEqual(self.words_for(BERT, f"at/{renamed}"), {"public"})

    def test_a_damaged_snapshot_is_listed_as_such(self):
        content = os.urandom(100_000)  # one block, which is the root of its tree
        write(self.path(1, "f"), content)
        self.sync()
        self.lab.cut(2)  # the list does not read a snapshot that was made with a quorum
        self.says(0, "snapshot", "create", "hit", ".")
        self.addCleanup(self.says, 0, "snapshot", "remove", "hit")
        self.lab.heal()
        self.sync()
        self.rot(content[:32])
        self.assertRegex(self.says(0, "snapshot", "list"), "hit .*damaged: a part is on no host")
        listed = [json.loads(line) for line in self.says(0, "snapshot", "list", "--json").splitlines()]
        self.assertEqual([(one["name"], one["complete"]) for one in listed if one["damaged"]], [("hit", False)])

    def test_a_damaged_version_is_not_restored(self):
        old = os.urandom(MIB)
        write(self.path(1, "f"), old)
        self.says(0, "snapshot", "create", "rotten", ".")
        then = moment()
        write(self.path(1, "f"), "sound")
        self.rot(old[-64:-32])
        for options in ([then], ["rotten"], [then, "--dry-run"]):
            self.assertRegex(self.says(1, "restore", "f", "--at", *options), "missing.* f.*damaged")
        self.says(4, "restore", "f", "--at", then, "--to", "copy")
        self.assertEqual(self.shell("cat *"), ["sound"])

    def test_a_damaged_sibling_is_not_kept(self):
        self.shell("echo base | tee plain linked; ln linked second")
        self.sync()
        self.lab.cut(2)
        contents = {name: os.urandom(MIB) for name in ("plain", "linked")}
        for name, content in contents.items():
            write(self.path(1, name), content)
            write(self.path(2, name), "sound")
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1))) == 6, 20, "each name has a sibling")
        self.sync()
        for name, content in contents.items():
            self.rot(content[-64:-32])
            self.assertIn("damaged", self.says(4, "resolve", "--host", "host1", name))
            self.says(0, "resolve", "--host", "host2", name)
            self.assertEqual(read(self.path(1, name)), b"sound")

    def test_very_deep_folders_come_back(self):
        before = moment()
        self.nest("d", 1500)
        self.says(0, "snapshot", "create", "deep", "d")
        self.says(0, "restore", ".", "--exact", "--at", before)
        self.assertIn("Restored 1500 ", self.says(0, "restore", "d", "--at", "deep"))
        self.shell("rm -r d")
        self.assertEqual(self.says(0, "restore", "d", "--dry-run").count("bring back"), 1500)
        self.says(0, "forget", "d")

    def test_too_deep_a_folder_is_named(self):
        before = moment()
        self.nest("n" * 255, 460)
        self.assertIn("too deep", self.says(1, "restore", ".", "--at", moment()))
        self.assertIn("too deep", self.says(4, "restore", ".", "--exact", "--at", before))


if __name__ == "__main__":
    e2e.main()
