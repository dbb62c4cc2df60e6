"""Tests that a restore does no harm and claims no more than it did; also snapshots, and notices of mass changes."""
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import sqlite3
import subprocess
import time
import unittest

import lab as e2e
from history import ANNA, BERT, Past, kinfs, make_tree, moment, state_of, undo
from lab import must, read, run, wait_until, write
from room import MIB


class Restoring(Past):
    def sync(self):
        for host in (*self.lab.each(), 1):
            kinfs("sync", self.path(host))

    def set_room(self, mib):
        for host in self.lab.each():
            kinfs("history", self.path(host), "--room-mib", str(mib))
            self.addCleanup(kinfs, "history", self.path(host), "--room-mib", "1000")

    def says(self, code, *words):
        done = e2e.kinfs(*words, cwd=self.path(1))
        self.assertEqual(done.returncode, code, done)
        return (done.stdout + done.stderr).decode().replace(self.path(1) + "/", "")

    def program(self):
        """Returns a path at which other users can run kinfs."""
        return shutil.copy(shutil.which(e2e.program("kinfs")), self.lab.directory)


class Plans(Restoring):
    def test_a_dry_run_shows_the_plan(self):
        self.shell("mkdir -p d/draft; echo 1 | tee d/gone d/edited d/draft/f")
        first, then = state_of(self.path(1, "d")), moment()
        self.shell("rm d/gone; mv d/draft d/final; echo 2 | tee d/edited d/later; chmod 700 d")
        second = state_of(self.path(1, "d"))
        *lines, last = self.says(0, "restore", "d", "--exact", "--at", then, "--dry-run").splitlines()
        self.assertEqual([" ".join(line.split()) for line in lines],
                         ["move back d/draft (from d/final)", "replace d/edited", "bring back d/gone", "remove d/later",
                          "permissions d (mode 700 becomes 755)"])
        self.says(4, "restore", "d", "--at", then, "--if-unchanged", last.split()[-1][:-1])
        self.same(self.path(1, "d"), second)
        said = kinfs("restore", self.path(1, "d"), "--exact", "--at", then, "--if-unchanged", last.split()[-1][:-1])
        self.assertIn("mode 700 becomes 755", said)
        self.same(self.path(1, "d"), first)
        undo(said)
        self.same(self.path(1, "d"), second)

    def test_a_bare_duration_is_a_time_unless_a_snapshot_has_that_name(self):
        self.shell("mkdir d; echo 1 >d/f")
        self.says(0, "snapshot", "create", "7d", self.path(1))
        self.shell("echo 2 >d/f")
        time.sleep(3)  # tidy: allow sleep, the second version must be older than the duration
        begun = time.monotonic()
        self.shell("echo 3 >d/f")
        self.says(0, "restore", "d", "--at", f"{int(time.monotonic() - begun) + 3}s", "--until", "0s")
        self.assertEqual(read(self.path(1, "d/f")), b"2\n")
        self.says(0, "restore", "d", "--at", "7d")
        self.assertEqual(read(self.path(1, "d/f")), b"1\n")
        self.says(0, "snapshot", "remove", "7d", self.path(1))

    def test_renames_are_followed_and_no_old_file_is_removed(self):
        self.shell("mkdir draft inbox; echo good | tee draft/text inbox/photo; seq 9999 > draft/a")
        then = moment()
        self.shell("mv draft final; echo bad > final/text; mv inbox/photo final; mv final/a final/b")
        self.says(0, "restore", "final", "--at", then)
        self.assertFalse(os.path.samefile(self.path(1, "final/a"), self.path(1, "final/b")))
        self.assertIn("final/photo: it was moved here", self.says(4, "restore", "final", "--exact", "--at", then))
        self.assertEqual(self.shell("ls final; cat final/text"), ["a", "photo", "text", "good"])

    def test_a_database_comes_back_whole_or_not_at_all(self):
        def rows():
            with contextlib.closing(sqlite3.connect(self.path(1, "c.db"))) as one:
                return one.execute("select count(*) from t").fetchone()[0]
        with contextlib.closing(sqlite3.connect(self.path(1, "c.db"), isolation_level=None)) as db:
            db.executescript("create table t(v); begin; insert into t values (1)")
            began = time.time()
            os.fsync(self.enterContext(open(self.path(1, "c.db-journal"))).fileno())
            wait_until(lambda: time.time() > began + 3.5, 5, "the journal is old enough to be kept")
            db.execute("commit")
        self.assertEqual(self.log(1, "c.db-journal")[0]["state"], "removed")
        self.shell("echo 1 | tee work work-journal; rm work-journal")
        self.says(0, "restore", ".")
        self.assertEqual(self.shell("ls; rm *"), ["c.db", "work", "work-journal"])
        self.says(0, "restore", ".")
        self.assertEqual(rows(), 1)
        then = moment()
        crash = "import os, sqlite3; d = sqlite3.connect('c.db'); " \
                "d.executescript('pragma journal_mode=wal; insert into t values (2)'); os._exit(0)"
        must("python3", "-c", crash, cwd=self.path(1))
        with open(self.path(1, "c.db-wal"), "ab"):
            self.assertIn("whole or not at all", self.says(4, "restore", "c.db", "--at", then))
        said = kinfs("restore", self.path(1, "c.db"), "--at", then)
        self.assertEqual(rows(), 1)
        undo(said)
        self.assertEqual(rows(), 2)

    def test_a_repository_comes_back_whole_or_not_at_all(self):
        commit = "echo $$ > f; git add f; git -c user.name=a -c user.email=a@example.org commit -qm $$; "
        first = self.shell("git init -q; " + commit + "git pack-refs --all; git rev-parse HEAD")
        then = moment()
        second = self.shell(commit + "git rev-parse HEAD")
        said = kinfs("restore", self.path(1), "--at", then)
        self.assertEqual(self.shell("git fsck --no-dangling; git status -s; git rev-parse HEAD"), first)
        undo(said)
        self.says(0, "forget", ".git/logs")
        self.assertIn(".git: a repository comes back whole", self.says(4, "restore", ".", "--at", then))
        self.assertEqual(self.shell("git rev-parse HEAD"), second)

    def test_a_colleague_has_the_rights_of_the_same_change_by_hand(self):
        os.chmod(self.path(1), 0o777)
        program = self.program()
        then = self.anna("mkdir -m 777 team; mkdir own; mkdir -m 1777 tmp; "
                         "echo 1 | tee team/tool team/private own/f tmp/f; "
                         "chmod 4755 team/tool; chmod 600 team/private")
        self.anna("rm -r team own/f tmp/f")
        for options in ("", f"--at {then}"):
            self.assertEqual(self.by(BERT, f"{program} restore . {options}").returncode, 4)
            self.assertEqual(self.shell("stat -c '%n %u %a' */*"), ["team/tool", str(ANNA), "755"])
        self.anna(f"{program} restore . --at {then}")
        self.assertEqual(self.shell("stat -c %a */*"), ["644", "600", "4755", "644"])

    def test_a_colleague_takes_back_no_chmod_and_removes_nothing_private(self):
        os.chmod(self.path(1), 0o777)
        then = self.anna("mkdir -p open/d; echo 1 | tee conf open/d/name; chmod 666 conf; mkdir -m 700 safe")
        self.anna("chmod 644 conf; echo 2 > private; chmod 600 private; mv open/d safe")
        restore = f"{self.program()} restore --exact --at {then}"
        for name in ("conf", "private", "open/d/name", "open/d/never"):
            self.assertEqual(self.by(BERT, f"{restore} {name}").returncode, 4, name)
        self.assertEqual(self.shell("stat -c %a conf private"), ["644", "600"])

    def test_a_folder_that_was_made_again_gets_all_removed_names(self):
        self.shell("mkdir -p q/src; echo 1 | tee q/top q/src/a q/src/b; mv q p; rm -r p; mkdir -p p/src")
        self.shell(": > p/4913; rm p/4913")
        self.says(0, "restore", "p/src/a")
        self.says(0, "restore", "p")
        self.assertEqual(self.shell("find p -type f | sort"), ["p/src/a", "p/src/b", "p/top"])

    def test_what_was_moved_in_stays_whole(self):
        self.shell("mkdir -p d/s e; : > d/work; head -c 512 /dev/zero | tee e/old > a.db")
        then = moment()
        self.shell("rm -r d/s; mv e d/s; cp a.db d/a.db-wal; mv a.db d; seq 500 > d/work-journal; mkdir g; rmdir g")
        self.says(0, "restore", "d/work", "--at", then)
        self.says(0, "restore", "g/f", "--exact", "--at", then)
        self.assertEqual(self.shell("ls; ls d/work*"), ["d", "d/work", "d/work-journal"])
        self.says(4, "restore", "d", "--exact", "--at", then)
        self.assertEqual(self.shell("ls d/a* d/s/*"), ["d/a.db", "d/a.db-wal", "d/s/old"])

    def test_an_interrupted_restore_tells_its_undo(self):
        self.shell("for n in $(seq 90); do mkdir -p d/$n/a/b/c/d/e/f/g; done; rm -r d")
        with subprocess.Popen([e2e.program("kinfs"), "restore", self.path(1, "d")], stdout=subprocess.PIPE) as restore:
            wait_until(lambda: os.listdir(self.path(1)), 30, "the restore has begun")
            restore.send_signal(signal.SIGTERM)
            said = restore.communicate()[0].decode()
        wait_until(lambda: e2e.kinfs("restore", self.path(1, "d")).returncode == 1, 60, "nothing is left to restore")
        self.assertEqual(len(self.shell("ls -d d/*/a/b/c/d/e/f/g")), 90)
        undo(said)
        self.assertEqual(os.listdir(self.path(1)), [])

    def test_an_offline_edit_finds_its_restored_folder(self):
        self.shell("mkdir d; echo old > d/f; seq 999999 > d/large")
        self.sync()
        self.lab.cut(3)
        self.shell("echo new >> d/f", host=3)
        stored = self.lab.status(1)["disk"]["block_bytes"]
        self.shell("rm -r d")
        self.says(0, "restore", "d")
        self.assertEqual(self.lab.status(1)["disk"]["block_bytes"], stored)
        self.lab.heal()
        self.lab.hold({"f": "old\nnew\n", "large": must("seq", "999999")}, self.folder + "/d", 20)

    def test_the_name_of_a_linked_conflict_is_neither_replaced_nor_removed(self):
        self.shell("mkdir d; echo another > d/f")
        then = moment()
        self.shell("rm d/f; echo base > d/f; ln d/f d/later")
        self.sync()
        self.lab.cut(3)
        for host in (1, 3):
            self.shell(f"echo edit{host} > d/f", host=host)
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1, "d"))) == 4, 20, "both names have a sibling")
        said = self.says(4, "restore", "d", "--exact", "--at", then)
        for name in ("f", "later"):
            self.assertIn(f"d/{name}: it has hard links and a conflict", said)
        self.assertEqual(self.shell("sort d/*"), ["edit1", "edit1", "edit3", "edit3"])

    def test_a_mass_change_is_told_with_its_undo(self):
        self.shell("mkdir -p d/a d/b; for n in $(seq 60); do echo $n | tee d/a/$n d/b/$n; done; : > d/edited")
        before = self.shell("grep -r . d/a d/b | sort")
        told = self.lab.directory + "/told"
        watch = subprocess.Popen([e2e.program("kinfs"), "watch", "--json", self.path(1)],
                                 stdout=self.enterContext(open(told, "wb")), stderr=subprocess.PIPE)
        self.addCleanup(self.enterContext(watch).terminate)
        watch.stderr.readline()
        self.shell("for f in d/*/*; do mv $f $f.locked; echo bad > $f.locked; done", host=2)
        wait_until(lambda: b"mass-change" in read(told), 20, "kinfs watch tells")
        notice, = self.lab.status(1)["notices"]
        self.assertIn(f"host2 overwrote 120 files in {self.path(1, 'd')} ", notice)
        self.shell("echo colleague | tee d/edited d/made", host=3)
        undo("To undo this, run: " + notice.split("`")[1])
        self.assertEqual(self.shell("cat d/edited d/made"), ["colleague"] * 2)
        self.assertEqual(self.shell("grep -r . d/a d/b | sort"), before)
        wait_until(lambda: re.search(b'"from":"[^"]*locked"', read(told)), 20, "this mount tells of a move back")
        wait_until(lambda: self.lab.status(3)["notices"] == [], 10, "the notice has gone")

    def test_forgotten_bytes_leave_swap_files_and_the_disk(self):
        secret = os.urandom(12).hex()
        self.shell(f"echo {secret} > .env; cp .env a; mv a .env.swp; rm .env.swp .env")
        self.says(0, "forget", ".env")
        data = glob.glob(self.lab.state("host?", "data"))
        self.assertEqual(len(data), 3)
        wait_until(lambda: run("grep", "-rqaF", secret, *data).returncode == 1, 60, "no file there has the secret")

    def test_decisions_go_by_contents(self):
        def text(code, end, *edited):
            return "".join(f"{'Grüße' if n in edited else 'line'} {n}{end}" for n in range(9)).encode(code)
        forms = {"wide": ("utf-16", "utf-16", "\n"), "ends": ("utf-8", "utf-8", "\r\n"),
                 "mixed": ("utf-8", "latin-1", "\n")}
        for name, (code, _, _) in forms.items():
            write(self.path(1, name), text(code, "\n"))
        self.shell(f"echo base | tee work work-journal; setfacl -m u:{BERT}:rw,o::- ends")
        self.sync()
        self.lab.cut(3)
        for name, (code, other, end) in forms.items():
            write(self.path(1, name), text(code, "\n", 2))
            write(self.path(3, name), text(other, end, 7))
        self.shell("echo older > work; sleep 0.1")
        self.shell(f"echo newer > work; chgrp {ANNA} ends", host=3)
        self.shell("chmod g+w work")
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1))) == 9, 20, "four files have a sibling")
        self.assertIn("different encodings", self.says(1, "merge", "--no-edit", *forms))
        self.says(0, "resolve", "--newest", "work")
        self.assertEqual(self.shell("cat work*"), ["newer", "base"])
        self.assertEqual(read(self.path(1, "wide")), text("utf-16", "\n", 2, 7))
        self.assertEqual(self.by(BERT, "cat ends").stdout, text("utf-8", "\r\n", 2, 7))

    @unittest.skipIf(e2e.SANITIZED, "a sanitizer's library must be the first, and libfaketime would be")
    def test_with_a_clock_that_was_a_year_ahead(self):
        def restart(**env):
            self.lab.lab("kill", 3)
            must(e2e.program("kinfs"), "lab", "start", self.lab.root, "3", env={**os.environ, **env})
        self.shell("echo 0 | tee f secret; rm secret")
        restart(LD_PRELOAD=glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], FAKETIME="+365d", NO_FAKE_STAT="1",
                FAKETIME_DONT_FAKE_MONOTONIC="1", FAKETIME_FORCE_MONOTONIC_FIX="0")
        self.shell("echo 1 | tee f made", host=3)
        kinfs("forget", self.path(3))
        self.sync()
        restart()
        self.shell("echo 2 > f")
        then = moment()
        self.shell("echo 3 > f")
        for host in (1, 3):
            said = kinfs("restore", self.path(host), "--exact", "--at", then)
            self.assertEqual(self.shell("cat f made", host), ["2", "1"])
            undo(said)
            self.assertEqual(self.shell("cat f made", host), ["3", "1"])


class Short(Restoring):
    hosts = 2

    def test_gaps_are_named_and_small_files_stay(self):
        self.set_room(4)
        self.shell("mkdir films; seq 999 > thesis; for n in 1 2 3 4 5 6; do seq 150000 > films/$n; done")
        self.shell("seq 999999 > huge")
        then = moment()
        self.shell("rm -r thesis films; echo small > huge")
        wait_until(lambda: "too little room" in str(self.lab.status(1)["notices"]), 10, "status tells")
        kinfs("history", self.path(2))
        said = self.says(1, "restore", ".", "--exact", "--at", then)
        self.assertEqual(said.count("missing: films/") + len(os.listdir(self.path(1, "films"))), 6)
        self.assertIn("missing: huge", said)
        self.assertEqual(self.shell("cat huge; wc -l < thesis"), ["small", "999"])

    def test_resolve_discards_no_more_than_the_history_keeps(self):
        self.set_room(4)
        self.sync()
        self.lab.cut(2)
        for host in (2, 1):
            for name in "abcdef":
                write(self.path(host, name), os.urandom(MIB))
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1))) == 12, 20, "six conflicts")
        for _ in range(2):
            self.assertIn("no room", self.says(4, "resolve", "-r", "--host", "host1", "."))
        self.assertEqual(len({v["name"] for v in self.log(1, "") if v["host"] == "host2"}), 6)

    def test_snapshots_outlast_the_history_and_a_new_disk(self):
        make_tree(self.path(1, "tree"))
        before = state_of(self.path(1, "tree"))
        self.says(0, "snapshot", "create", "kept", "tree")
        for name, code in (("kept", 4), ("monday", 2), ("a/b", 2)):
            self.says(code, "snapshot", "create", name, "tree")
        self.shell("rm -r tree")
        self.set_room(0)
        self.lab.lab("kill", 2)
        shutil.rmtree(self.lab.state("host2", "data"))
        self.lab.lab("start", 2)
        wait_until(lambda: self.lab.status(2)["safe"], 300, "host 2 has all files")
        self.sync()
        self.lab.cut(2)
        self.same(self.past(2, "at/kept", "tree"), before)
        self.lab.heal()
        self.assertIn("only a part", self.says(4, "restore", ".", "--exact", "--at", "kept"))
        self.assertEqual(self.by(BERT, f"{self.program()} snapshot remove kept").returncode, 4)
        self.assertIn("Forgot 1 ", self.says(0, "forget", "tree/sparse"))
        self.assertIn("missing: tree/sparse", self.says(1, "restore", "tree", "--at", "kept"))
        del before["sparse"]
        self.same(self.path(1, "tree"), before)
        self.assertEqual(json.loads(self.says(0, "snapshot", "list", "--json"))["path"], "tree")
        self.says(0, "snapshot", "remove", "kept")
        self.says(1, "snapshot", "remove", "kept")
        self.assertEqual(os.listdir(self.lab.at(1, ".kinfs/at")), [])


if __name__ == "__main__":
    e2e.main()
