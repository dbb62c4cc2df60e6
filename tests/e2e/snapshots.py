"""Tests that a snapshot is one instant of its host, and costs only what has changed."""
import contextlib
import glob
import os
import shutil
import sqlite3
import subprocess
import tempfile

import lab as e2e
from history import Past, kinfs
from lab import must, read, wait_until, write

GIT = {"GIT_AUTHOR_NAME": "n", "GIT_AUTHOR_EMAIL": "n", "GIT_COMMITTER_NAME": "n", "GIT_COMMITTER_EMAIL": "n"}
COMMITS = "while :; do date +%N > file; git -c gc.auto=0 commit -qam more; done"
MOVES = """
import os
while True:
    for old, new in ("a", "z"), ("z", "a"):
        os.rename(f"{old}/ball", f"{new}/ball")
"""
BOOKINGS = """
import sqlite3
db = sqlite3.connect("bank.db")
db.execute("pragma synchronous = off")
while True:
    with db:
        db.execute("update accounts set amount = amount + 1 where number = 1")
        db.execute("update accounts set amount = amount - 1 where number = 99")
"""


class Snapshots(Past):
    def take(self, name, host=1):
        """Returns the test's folder in the new snapshot."""
        kinfs("snapshot", "create", name, self.path(host))
        return self.past(host, f"at/{name}")

    def keep_running(self, *command):
        process = self.enterContext(subprocess.Popen(command, cwd=self.path(1), env={**os.environ, **GIT},
                                                     start_new_session=True))
        self.addCleanup(os.killpg, process.pid, 9)
        return process

    def test_what_belongs_together_stays_together(self):
        self.shell("mkdir a z; touch a/ball; echo 0 > file; git init -q; git add file")
        with contextlib.closing(sqlite3.connect(self.path(1, "bank.db"))) as db, db:
            db.execute("create table accounts(number integer primary key, amount, notes)")
            db.executemany("insert into accounts values(?, 0, randomblob(2000))", [(n,) for n in range(100)])
        writers = [self.keep_running(*command)
                   for command in (("sh", "-ec", COMMITS), ("python3", "-c", MOVES), ("python3", "-c", BOOKINGS))]
        wait_until(lambda: os.listdir(self.path(1, ".git/refs/heads")), 20, "the first commit")
        taken = [self.take(f"busy{number}") for number in range(8)]
        self.assertEqual([one.poll() for one in writers], [None] * 3)
        self.doCleanups()
        amounts = set()
        for folder in taken:
            with tempfile.TemporaryDirectory() as copy:
                shutil.copytree(folder, copy, dirs_exist_ok=True)
                self.assertEqual(len(glob.glob(copy + "/*/ball")), 1)
                must("git", "fsck", cwd=copy)
                with contextlib.closing(sqlite3.connect(copy + "/bank.db")) as db:
                    total, most = db.execute("select sum(amount), max(amount) from accounts").fetchone()
                self.assertEqual(total, 0)
                amounts.add(most)
        self.assertGreater(len(amounts), 1, "the programs have gone on")

    def test_it_has_what_open_files_have_got(self):
        with open(self.path(1, "log"), "wb", buffering=0) as file:
            file.write(b"before")
            then = self.take("open")
            file.write(b" after")
        self.assertEqual(read(then + "/log"), b"before")

    def test_a_host_that_was_down_has_what_it_shows(self):
        self.lab.lab("kill", 3)
        for number in range(100):
            write(self.path(1, str(number)), "text")
        self.lab.lab("start", 3)
        self.assertEqual(len(os.listdir(self.take("late", host=3))), 100)

    def test_unchanged_files_are_stored_once(self):
        def stored():
            return sum(os.stat(name).st_blocks * 512 for name in glob.glob(self.lab.state("host2", "data", "db", "*"))
                       if name.endswith(".sst")) + sum(
                           len(read(name).rstrip(b"\0")) for name in glob.glob(self.lab.state("host2/data/db/*.log")))

        texts = {str(number): os.urandom(8000) for number in range(100)}
        for name, text in texts.items():
            write(self.path(1, name), text)
        self.take("day0")
        kinfs("sync", self.path(2))
        before = stored()
        for day in range(1, 6):
            write(self.path(1, "diary"), f"day {day}")
            self.take(f"day{day}")
        kinfs("sync", self.path(2))
        self.assertLess(stored() - before, 400_000)
        for day in range(5):
            kinfs("snapshot", "remove", f"day{day}", self.path(2))
        self.shell("rm *")
        self.lab.hold({**texts, "diary": "day 5"}, f".kinfs/at/day5/{self.folder}")


if __name__ == "__main__":
    e2e.main()
