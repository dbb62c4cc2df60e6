"""Files that belong together: after a cut, one host's versions have all their plain names. Lock and swap files leave no
sibling behind.
"""
import concurrent.futures
import contextlib
import glob
import os
import shutil
import sqlite3
import sys

import lab as e2e
from lab import LabTest, must, read, wait_until, write

DESKTOP, LAPTOP = 1, 2


class Units(LabTest):
    hosts = 2

    def tree(self, host):
        return {os.path.relpath(os.path.join(folder, name), self.path(host)): read(os.path.join(folder, name))
                for folder, _, names in os.walk(self.path(host)) for name in names if ".~lock." not in name}

    def settle(self):
        if not self.options:  # a near host shows rows that its own store still lacks
            self.lab.kinfs(LAPTOP, "sync")
        wait_until(lambda: self.tree(DESKTOP) == self.tree(LAPTOP), 20, "both hosts show the same")

    @contextlib.contextmanager
    def apart(self):
        self.settle()
        self.lab.cut(LAPTOP)
        try:
            yield
        finally:
            self.lab.heal()
        self.settle()

    def files(self, host, *names):
        return {name: read(self.path(host, name)) for name in names}

    def expect(self, files, siblings=1):
        """Waits until both hosts show these bytes under the plain names, and the other versions beside them."""
        for host in self.lab.each():
            for name, data in files.items():
                pattern = self.path(host, ".+*".join(os.path.splitext(name)))
                wait_until(lambda: len(glob.glob(pattern)) >= siblings and read(self.path(host, name)) == data, 10,
                           lambda: f"the chosen version of {name} on host {host}; beside it: {glob.glob(pattern)}")

    def git(self, host, *arguments):
        return must("git", "-c", "user.name=n", "-c", "user.email=a@b.c", "-c", "gc.auto=0", *arguments,
                    cwd=self.path(host)).decode().strip()

    def commit(self, host, name):
        write(self.path(host, name), name)
        self.git(host, "add", name)
        self.git(host, "commit", "-qm", name)
        self.assertEqual(self.git(host, "show", "--name-status", "--format="), f"A\t{name}")

    def refresh_index(self, host, time):
        os.utime(self.path(host, "base"), (time, time))
        self.git(host, "status")

    def test_git_status_reverts_no_commit(self):
        self.git(DESKTOP, "init", "-q", "--template=")
        self.commit(DESKTOP, "base")
        for trip, (works, looks) in enumerate([(LAPTOP, DESKTOP), (LAPTOP, DESKTOP), (DESKTOP, LAPTOP)], 1):
            with self.apart():
                self.commit(works, f"apart{trip}")
                chosen = self.files(works, ".git/index")
                self.refresh_index(looks, trip)
            wait_until(lambda: self.lab.conflicts(looks, self.folder)[0] == 0, 10, "the other index has gone")
            self.expect(chosen, 0)
            self.commit(looks, f"next{trip}")

    def test_a_checkout_of_an_older_branch(self):
        self.git(DESKTOP, "init", "-q", "--template=")
        self.commit(DESKTOP, "base")
        self.git(DESKTOP, "branch", "old")
        self.commit(DESKTOP, "more")
        with self.apart():
            self.git(LAPTOP, "checkout", "-q", "old")
            chosen = self.files(LAPTOP, ".git/index")
            self.refresh_index(DESKTOP, 1)
        self.expect(chosen, 0)
        self.commit(DESKTOP, "next")

    def test_a_bare_repository(self):
        def move(host, branch):
            commit = self.git(host, "commit-tree", "-m", f"{host} {branch}", self.git(host, "mktree"))
            self.git(host, "update-ref", f"refs/heads/{branch}", commit)
        self.git(DESKTOP, "init", "-q", "--bare", "--template=", "-b", "main")
        with self.apart():
            for host, branch in ((DESKTOP, "main"), (LAPTOP, "main"), (LAPTOP, "topic/a"), (DESKTOP, "topic/a")):
                move(host, branch)
            chosen = self.files(LAPTOP, "refs/heads/main", "refs/heads/topic/a")
        self.expect(chosen)
        self.git(DESKTOP, "fsck")

    def test_packed_branches_keep_their_commits(self):
        self.git(DESKTOP, "init", "-q", "--bare", "--template=", "-b", "main")
        tree = self.git(DESKTOP, "mktree")
        base = self.git(DESKTOP, "commit-tree", "-m", "base", tree)
        write(self.path(DESKTOP, "packed-refs"), "".join(f"{base} refs/tags/{i}\n" for i in range(1000)))
        for packers in ([DESKTOP], [LAPTOP], [DESKTOP, LAPTOP]):
            tips = set()
            with self.apart():
                for host in (DESKTOP, LAPTOP):
                    for branch in ("main", "topic/a"):
                        tips.add(tip := self.git(host, "commit-tree", "-m", f"{packers} {host} {branch}", tree))
                        self.git(host, "update-ref", f"refs/heads/{branch}", tip)
                for host in packers:
                    self.git(host, "pack-refs", "--all")
            for host in (DESKTOP, LAPTOP):
                wait_until(lambda: tips <= set(self.git(host, "rev-list", "--branches").split()), 15,
                           f"each commit is on a branch of host {host} after {packers} have packed")

    def test_packed_tags_and_stashes_stay(self) -> None:
        self.git(DESKTOP, "init", "-q", "--bare", "--template=", "-b", "main")
        tree = self.git(DESKTOP, "mktree")
        self.git(DESKTOP, "tag", "old", self.git(DESKTOP, "commit-tree", "-m", "base", tree))
        with self.apart():
            for host in (DESKTOP, LAPTOP):
                self.git(host, "tag", f"light{host}", "old")
                tagged = self.git(host, "commit-tree", "-m", f"t{host}", tree)
                self.git(host, "tag", "-m", "text", f"full{host}", tagged)
                self.git(host, "update-ref", "refs/stash", self.git(host, "commit-tree", "-m", f"s{host}", tree))
                self.git(host, "pack-refs", "--all")
        for host in (DESKTOP, LAPTOP):
            wait_until(lambda host=host: [tag.split(".+")[0] for tag in self.git(host, "tag").split()]
                       == ["full1", "full2", "light1", "light2", "old"], 15, f"each tag is on host {host}, once")
            wait_until(lambda host=host: sorted(self.git(host, "log", "--all", "--format=%s").split())
                       == ["base", "s1", "s2", "t1", "t2"], 15, f"each commit has a ref on host {host}")
        self.git(DESKTOP, "fsck")

    def test_mercurial(self):
        def hg(host, *arguments):
            return must("hg", "--config", "ui.username=n", *arguments, cwd=self.path(host))
        hg(DESKTOP, "init")
        write(self.path(DESKTOP, "base"), "base")
        hg(DESKTOP, "commit", "-Am", "base")
        with self.apart():
            write(self.path(LAPTOP, "new"), "new")
            hg(LAPTOP, "commit", "-Am", "laptop")
            chosen = self.files(LAPTOP, ".hg/dirstate")
            os.utime(self.path(DESKTOP, "base"), (1, 1))
            hg(DESKTOP, "status")
        self.expect(chosen)
        self.assertEqual(hg(DESKTOP, "status"), b"")
        hg(DESKTOP, "verify")

    def sql(self, host, script):
        """The program ends without closing the database."""
        must(sys.executable, "-c", "import os, sqlite3, sys\nc = sqlite3.connect(sys.argv[1])\n"
             "c.executescript(sys.argv[2])\nos._exit(0)", self.path(host, "a.db"), script)

    def rows(self, host=DESKTOP):
        with contextlib.closing(sqlite3.connect(self.path(host, "a.db"))) as database:
            self.assertEqual(database.execute("pragma integrity_check").fetchall(), [("ok",)])
            return [row[0] for row in database.execute("select * from t")]

    def test_a_journal_stays_with_a_linked_database(self):
        write(self.path(DESKTOP, "a.db"), "")
        os.link(self.path(DESKTOP, "a.db"), self.path(DESKTOP, "0.snapshot"))
        self.test_a_journal_stays_with_its_database()

    def test_a_journal_stays_with_its_database(self):
        self.sql(DESKTOP, "create table t(x)")
        with self.apart():
            self.sql(LAPTOP, "insert into t values('laptop'); pragma cache_size=1; begin;" +
                     "insert into t values(randomblob(9000));" * 9)
            chosen = self.files(LAPTOP, "a.db")
            self.sql(DESKTOP, "create table u(x); insert into t values('desktop')")
        self.expect(chosen)
        self.assertEqual(self.rows(), ["laptop"])

    def test_a_log_stays_with_its_database(self):
        self.sql(DESKTOP, "create table t(x)")
        with self.apart():
            for host in (DESKTOP, LAPTOP):
                self.sql(host, f"insert into t values({host})")
            for host in (LAPTOP, DESKTOP):
                self.sql(host, f"pragma journal_mode=wal; insert into t values({host})")
            chosen = self.files(LAPTOP, "a.db", "a.db-wal")
        self.expect(chosen)
        for _ in range(2):  # the first reader ends the log
            self.assertEqual(self.rows(), [LAPTOP, LAPTOP])
            self.settle()

    def begin_two_logs(self):
        self.sql(DESKTOP, "create table t(x); pragma journal_mode=wal")
        with self.apart():
            for host in (DESKTOP, LAPTOP):
                self.sql(host, f"insert into t values({host})")
            chosen = self.files(LAPTOP, "a.db", "a.db-wal")
            self.assertEqual(read(self.path(DESKTOP, "a.db")), chosen["a.db"])
        self.expect(chosen)

    def choose_the_first_log(self):
        self.lab.kinfs(DESKTOP, "resolve", "--host", f"host{DESKTOP}", self.path(DESKTOP, "a.db"))
        self.assertEqual(self.rows(), [DESKTOP])
        self.settle()
        self.assertEqual(os.listdir(self.path(LAPTOP)), ["a.db"])

    def test_either_of_two_logs_on_the_same_bytes_can_be_chosen(self):
        self.begin_two_logs()
        self.choose_the_first_log()

    def test_a_log_keeps_its_database_when_another_log_on_the_same_bytes_ends(self):
        self.begin_two_logs()
        for _ in range(2):  # the first reader ends the log
            self.assertEqual(self.rows(LAPTOP), [LAPTOP])
            self.settle()
        self.choose_the_first_log()

    def test_an_idle_log_stays_with_its_database(self):
        self.test_a_busy_log_stays_with_its_database(is_busy=False)

    def test_a_busy_log_stays_with_its_database(self, is_busy=True):
        def commit():
            database.execute("insert into t values(?)", (len(committed),))
            committed.append(len(committed))

        def has_won():
            if is_busy:
                commit()
            return all(glob.glob(self.path(host, f"a.+host{DESKTOP}-*.{ending}"))
                       for host in self.lab.each() for ending in ("db", "db-wal"))

        committed = []
        self.sql(DESKTOP, "create table t(x)")
        self.settle()
        self.lab.cut(LAPTOP)
        self.addCleanup(self.lab.heal)
        self.sql(DESKTOP, "insert into t values('desktop')")
        with contextlib.closing(sqlite3.connect(self.path(LAPTOP, "a.db"), isolation_level=None)) as database:
            database.execute("pragma journal_mode=wal")
            commit()
            if not is_busy:  # so the end of the log is the first save after the meeting
                database.execute("pragma synchronous=off")
            self.sql(DESKTOP, "pragma journal_mode=wal; insert into t values('desktop')")
            with concurrent.futures.ThreadPoolExecutor() as pool:
                pool.submit(self.lab.heal)
                wait_until(has_won, 15, lambda: os.listdir(self.path(LAPTOP)))
        self.settle()
        self.assertEqual(self.rows(), committed)

    def commit_while(self, command, before=":"):
        self.sql(DESKTOP, "create table t(x); pragma journal_mode=wal")
        must("sh", "-ec", before, cwd=self.path(DESKTOP))
        with self.apart():
            self.sql(LAPTOP, "insert into t values('laptop')")
            chosen = self.files(LAPTOP, "a.db")
            with contextlib.closing(sqlite3.connect(self.path(DESKTOP, "a.db"))) as database:
                database.executescript("create table u(x)")
            must("sh", "-ec", command, cwd=self.path(DESKTOP))
        return chosen

    def test_a_log_stays_with_a_database_that_is_linked_meanwhile(self):
        chosen = self.commit_while("ln a.db snapshot")
        self.expect({**chosen, "snapshot": chosen["a.db"]})
        self.assertEqual(self.rows(), ["laptop"])

    def check_that_the_name_comes_back(self, command, before=":"):
        chosen = self.commit_while(command, before)
        self.expect({**chosen, "b.db": chosen["a.db"]})
        self.assertEqual(self.rows(), ["laptop"])

    def test_a_log_keeps_the_name_that_was_linked_and_removed(self):
        self.check_that_the_name_comes_back("ln a.db b.db; rm a.db")

    def test_a_log_keeps_the_name_of_a_linked_database_that_was_moved(self):
        self.check_that_the_name_comes_back("mv a.db b.db; rm snapshot", before="ln a.db snapshot")

    def test_a_database_follows_its_move_when_its_log_ends(self):
        self.expect(self.commit_while("mv a.db b.db"), 0)
        self.assertEqual(self.rows(), ["laptop"])
        wait_until(lambda: len(glob.glob(self.path(LAPTOP, "b*.db"))) == 2, 15, "both versions have the new name")

    def test_a_move_wins_over_the_removal_of_a_journal_without_a_database(self):
        for name in ("travel-journal", "a.db", "a.db-journal"):
            write(self.path(DESKTOP, name), name)
        with self.apart():
            must("sh", "-ec", "mkdir s; mv travel-journal a.db* s", cwd=self.path(DESKTOP))
            must("rm", "travel-journal", "a.db-journal", cwd=self.path(LAPTOP))
        self.lab.agree(["a.db", "travel-journal"], self.folder + "/s", 15)

    def test_a_close_brings_no_linked_file_back(self):
        with open(self.path(LAPTOP, "f"), "wb", buffering=0) as file:
            file.write(b"text")
            os.fsync(file.fileno())
            with self.apart():
                must("sh", "-ec", "ln f g; rm f g", cwd=self.path(DESKTOP))
                file.close()
                os.chmod(file.name, 0o600)
        self.lab.agree([], self.folder, 15)

    def test_lock_and_swap_files(self):
        with self.apart():
            for host in (DESKTOP, LAPTOP):
                os.mkdir(self.path(host, "d"))
                for name in (".a.swp", ".b.swp", "index.lock", ".~lock.c.odt#", "Cargo.lock", "d/lock"):
                    write(self.path(host, name), f"of {host}")
        self.expect({name: b"of 2" for name in (".a.swp", ".b.swp", "index.lock", "Cargo.lock", "d/lock")})
        for name, first, second in ((".a.swp", DESKTOP, LAPTOP), (".b.swp", LAPTOP, DESKTOP)):
            os.unlink(self.path(first, name))
            self.expect({name: f"of {second}".encode()}, 0)
            os.unlink(self.path(second, name))
        for host in (LAPTOP, DESKTOP):
            os.unlink(self.path(host, "index.lock"))
        for host in (DESKTOP, LAPTOP):
            self.assertEqual(read(self.path(host, ".~lock.c.odt#")), f"of {host}".encode())
            os.unlink(self.path(host, ".~lock.c.odt#"))
            write(self.path(host, ".~lock.c.odt#"), f"again {host}", mode="x")  # as LibreOffice does with each save
            # A lock that arrives between these two calls of the other host would take the free name there.
            wait_until(lambda h=host: all(f"again {h}".encode() in map(read, glob.glob(self.path(other, ".~lock*")))
                                          for other in self.lab.each()), 15, "all hosts show the new lock")
        for host in (DESKTOP, LAPTOP):
            self.assertEqual(read(self.path(host, ".~lock.c.odt#")), f"again {host}".encode())
            os.unlink(self.path(host, ".~lock.c.odt#"))
        os.unlink(self.path(LAPTOP, "Cargo.lock"))
        shutil.rmtree(self.path(LAPTOP, "d"))
        (kept,) = glob.glob("Cargo.+host1-*.lock", root_dir=self.path(LAPTOP))
        self.lab.hold({kept: "of 1"}, self.folder, 10)


class RoamingUnits(Units):
    options = ("--roaming",)


if __name__ == "__main__":
    e2e.main()
