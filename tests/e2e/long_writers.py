"""Tests that a program which keeps a file open for writing never overwrites what another host has saved meanwhile."""
import contextlib
import glob
import mmap
import os
import sqlite3
import subprocess
import sys
import tempfile

import lab as e2e
from lab import LabTest, must, read, wait_until, write

# Keeps a database open, and carries out each line of its input.
DATABASE = """import sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
for line in sys.stdin:
    database.execute(line).fetchall()
    print(flush=True)
database.close()
"""


class Near(LabTest):
    def arrive(self, source, target):
        """Waits until what was written on one host is on the other."""
        for host in (source, target):
            self.assertEqual(self.lab.kinfs(host, "sync").returncode, 0)

    def hold_texts(self, folder, *wanted):
        def texts():
            return sorted(read(self.path(2, folder, name)) for name in os.listdir(self.path(2, folder)))
        wait_until(lambda: texts() == sorted(wanted), 10, lambda: f"{wanted} in {folder}: {texts()}")

    def test_a_shared_map_overwrites_nothing_whatever_other_programs_do(self):
        others = {"cat": "cat f", "chmod": "chmod 600 f", "touch": "touch f", "mv": "mv f g", "open": ": <> f"}
        for host, other in ((1, 3), (3, 1)):
            for name, command in others.items():
                with self.subTest(f"{command} on host {host}"):
                    folder = f"{name}{host}"
                    os.mkdir(self.path(host, folder))
                    write(self.path(host, folder, "f"), "....")
                    with open(self.path(host, folder, "f"), "r+b") as file:
                        pages = mmap.mmap(file.fileno(), 0)
                    with pages:
                        self.assertEqual(pages[:], b"....")
                        wait_until(lambda: read(self.path(other, folder, "f")) == b"....", 5, "the file")
                        must("sh", "-c", "printf them > f", cwd=self.path(other, folder))
                        self.arrive(other, host)
                        pages[:2] = b"me"
                        must("sh", "-c", command, cwd=self.path(host, folder))
                        pages[2:3] = b"!"
                    self.hold_texts(folder, b"me!.", b"them")

    def test_the_newer_version_shows_once_the_writer_has_ended(self):
        write(self.path(3, "f"), "base")
        with open(self.path(3, "f"), "r+b"):
            wait_until(lambda: read(self.path(1, "f")) == b"base", 5, "the file")
            write(self.path(1, "f"), "a longer text")
            self.arrive(1, 3)
            self.assertEqual(must("cat", self.path(3, "f")), b"base")
        self.lab.hold({"f": "a longer text"}, self.folder)

    def test_a_log_that_is_open_shows_the_lines_of_other_hosts(self):
        with open(self.path(3, "log"), "ab", buffering=0) as log:
            log.write(b"1")
            os.fsync(log.fileno())
            self.lab.hold({"log": "1"}, self.folder)
            write(self.path(1, "log"), "2", mode="a")
            self.lab.hold({"log": "12"}, self.folder)
            log.write(b"3")
        self.lab.hold({"log": "123"}, self.folder)

    def test_lines_after_the_end_of_a_name_are_in_its_history(self):
        commands = "rm $0/log", "echo > new; mv new $0/log", "rm -r $0", "rm $0/log; mkdir $0/log"
        for number, command in enumerate(commands):
            folder, text = str(number), os.urandom(300_000 * number + 1)
            os.mkdir(self.path(3, folder))
            with self.subTest(command), open(self.path(3, folder, "log"), "ab", buffering=0) as log:
                log.write(text)
                os.fsync(log.fileno())
                self.arrive(3, 1)
                must("sh", "-c", command, folder, cwd=self.path(1))
                self.arrive(1, 3)
                wait_until(lambda: e2e.run("cat", log.name).stdout != text, 5, "the name has gone")
                log.write(b"afterwards")
                os.fsync(log.fileno())
                versions = self.lab.at(2, ".kinfs", "versions", self.folder, folder, "log*", "*")
                wait_until(lambda: text + b"afterwards" in map(read, glob.glob(versions)), 15,
                           lambda: f"the line is kept: {[e2e.kinfs('log', self.path(h)) for h in self.lab.each()]}")
        self.assertEqual(sorted(glob.glob("*/*", root_dir=self.path(2))), ["1/log", "3/log"])

    def test_lines_after_the_end_of_a_folder_are_in_its_history(self):
        heirs = {"file": "rmdir $0; echo > $0", "link": "rmdir $0; ln -s file $0", "other": "mkdir new; mv -T new $0",
                 "local": f"rmdir $0; {e2e.program('kinfs')} local $0"}
        for folder, command in heirs.items():
            os.mkdir(self.path(3, folder))
            with self.subTest(command), open(self.path(3, folder, "log"), "ab", buffering=0) as log:
                os.fsync(log.fileno())
                self.arrive(3, 1)
                must("sh", "-ec", f"rm $0/log; {command}", folder, cwd=self.path(1))
                self.arrive(1, 3)
                wait_until(lambda: e2e.run("cat", log.name).returncode != 0, 5, "the name has gone")
                log.write(b"afterwards")
                os.fsync(log.fileno())
                versions = self.lab.at(2, ".kinfs", "versions", self.folder, folder + "*", "log", "*")
                wait_until(lambda: b"afterwards" in map(read, glob.glob(versions)), 15, "the line is kept")

    def test_each_way_to_save_keeps_what_the_editor_has_not_seen(self):
        def in_place(path, flags, empties):
            with open(os.open(path, flags), "wb", buffering=0) as file:
                if empties:
                    file.truncate()
                file.write(b"mine")
                file.truncate()

        def by_rename(path):
            write(path + ".new", "mine")
            os.rename(path + ".new", path)

        def by_removal(path):
            os.unlink(path)
            write(path, "mine")

        def as_word_does(path):
            write(path + ".new", "mine")
            os.rename(path, path + ".gone")
            os.rename(path + ".new", path)
            os.unlink(path + ".gone")

        saves = (lambda path: in_place(path, os.O_RDWR, True), lambda path: in_place(path, os.O_RDWR, False),
                 lambda path: in_place(path, os.O_WRONLY, False), lambda path: write(path, "mine"), by_rename,
                 by_removal, as_word_does)
        edits = "printf theirs > f", "ln f g; printf theirs > g; rm g", "printf theirs > g; ln -f g f; rm g"
        cases = {f"{i}-{j}": (edit, save) for i, edit in enumerate(edits) for j, save in enumerate(saves)}
        for folder in cases:
            os.mkdir(self.path(3, folder))
            write(self.path(3, folder, "f"), "base")
            self.assertEqual(read(self.path(3, folder, "f")), b"base")
        self.arrive(3, 1)
        for folder, (edit, _) in cases.items():
            must("sh", "-ec", edit, cwd=self.path(1, folder))
        self.arrive(1, 3)
        for folder, (_, save) in cases.items():
            with self.subTest(folder):
                path = self.path(3, folder, "f")
                wait_until(lambda: e2e.run("cat", path).stdout == b"theirs", 5, "the other version")
                save(path)
                self.hold_texts(folder, b"mine", b"theirs")

    def test_a_merge_beside_an_editor_is_not_overwritten(self):
        write(self.path(1, "f"), "1\n2\n3\n")
        self.arrive(1, 3)
        self.assertEqual(read(self.path(1, "f")), b"1\n2\n3\n")
        must("sed", "-i", "s/3/theirs/", self.path(3, "f"))
        self.arrive(3, 1)
        write(self.path(1, "f"), "mine\n2\n3\n")
        self.assertEqual(e2e.kinfs("merge", "--no-edit", self.path(1, "f")).returncode, 0)
        write(self.path(1, "f"), "more\n2\n3\n")
        self.hold_texts("", b"mine\n2\ntheirs\n", b"more\n2\n3\n")

    def start(self, host):
        command = [sys.executable, "-c", DATABASE, self.path(host, "c.db")]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def execute(self, program, *statements):
        for statement in statements:
            program.stdin.write(statement.encode() + b"\n")
            self.assertEqual(program.stdout.readline(), b"\n")

    def use(self, host, *statements):
        with self.start(host) as program:
            self.execute(program, *statements)

    def rows(self):
        """Returns the rows of all versions of the database."""
        self.arrive(1, 2)
        found = set()
        for name in filter(lambda n: n.endswith(".db"), os.listdir(self.path(2))):
            with tempfile.TemporaryDirectory() as folder:
                write(os.path.join(folder, name), read(self.path(2, name)))
                database = sqlite3.connect(os.path.join(folder, name))
                found |= {row[0] for row in database.execute("select * from t")}
                database.close()
        return found

    def test_a_log_that_was_moved_with_its_database_still_ends(self):
        self.addCleanup(self.lab.heal)
        for folder in ("together", "apart"):
            self.use(1, "pragma journal_mode=wal", "create table t(x)", "create index i on t(x)")
            with self.start(1) as writer:
                self.execute(writer, "insert into t values(1)")
                self.arrive(1, 3)
                if folder == "apart":
                    self.lab.cut(3)
                must("sh", "-ec", "mkdir $0; mv c.db* $0", folder, cwd=self.path(3))
                self.execute(writer, "insert into t values(randomblob(30000))")
            self.lab.heal()

            def state():
                with tempfile.TemporaryDirectory() as copy:
                    e2e.run("cp", "-rT", self.path(2, folder), copy)
                    with contextlib.closing(sqlite3.connect(copy + "/c.db")) as database:
                        with contextlib.suppress(sqlite3.DatabaseError):
                            return database.execute("select count(*) from t union all "
                                                    "select * from pragma_integrity_check").fetchall()
            wait_until(lambda: not glob.glob(self.path(1, "c.db*")) and state() == [(2,), ("ok",)], 15, folder)


class Roaming(Near):
    options = ("--roaming",)  # host 1 is near

    def use_offline(self, *statements):
        """Online, the laptop would find the database locked."""
        self.lab.cut(3)
        try:
            self.use(3, *statements)
        finally:
            self.lab.heal()

    def test_an_idle_database_keeps_the_commit_of_another_host(self):
        self.use(1, "pragma journal_mode=wal", "create table t(x)")
        with self.start(1) as idle:
            self.execute(idle, "insert into t values('desktop')")
            self.arrive(1, 3)
            self.use_offline("insert into t values('laptop')")
            self.arrive(3, 1)
            must("cat", self.path(1, "c.db"))
        self.assertEqual(self.rows(), {"desktop", "laptop"})

    def test_commits_after_a_reader_has_removed_the_log(self):
        self.use(1, "pragma journal_mode=wal", "create table t(x)")
        with self.start(1) as writer:
            self.execute(writer, "insert into t values('first')")
            self.arrive(1, 3)

            def reader_removes_the_log():
                # The writer's mount puts the files once more after a second. A reader across that leaves the log.
                self.use_offline("select * from t")
                self.arrive(3, 1)
                return not os.path.exists(self.path(1, "c.db-wal"))
            wait_until(reader_removes_the_log, 10, "the log has gone")
            self.execute(writer, "insert into t values('second')")
            writer.kill()
        wait_until(lambda: os.path.exists(self.path(1, "c.db-wal")), 5, "the log is back")
        self.use(1, "select * from t")
        self.assertEqual(self.rows(), {"first", "second"})

    def test_a_database_that_was_linked_once(self):
        self.use(1, "pragma journal_mode=wal", "create table t(x)")
        with self.start(1) as idle:
            self.execute(idle, "select * from t")
            must("sh", "-ec", "mkdir snapshot; cp -al c.db* snapshot", cwd=self.path(1))
            self.execute(idle, "insert into t values('desktop')")
            must("rm", "-r", "snapshot/c.db-wal", "snapshot", cwd=self.path(1))
            self.arrive(1, 3)
            self.use_offline("insert into t values('laptop')")
            self.arrive(3, 1)
        self.assertEqual(self.rows(), {"desktop", "laptop"})

    def test_the_log_of_an_idle_database_is_not_applied_to_what_another_host_has_committed(self):
        self.use(1, "pragma journal_mode=wal", "create table t(x)")
        self.arrive(1, 3)
        self.lab.cut(3)
        self.addCleanup(self.lab.heal)
        with self.start(1) as idle:
            self.execute(idle, "insert into t values('desktop')")
            self.use(3, "insert into t values('laptop')")
            self.lab.heal()
            wait_until(lambda: os.path.getsize(self.path(3, "c.db-wal")) > 0, 10, "the log of the database")
            self.arrive(1, 3)
            self.use_offline("select * from t")
            self.arrive(3, 1)
            self.execute(idle, "insert into t values('later')")
        self.assertEqual(self.rows(), {"desktop", "laptop", "later"})


if __name__ == "__main__":
    e2e.main()
