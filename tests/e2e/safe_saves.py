"""Tests that everyday commands destroy no version that their user has not seen, and make no needless sibling."""
import contextlib
import glob
import os
import sqlite3
import tempfile

import lab as e2e
from lab import LabTest, must, read, wait_until, write

MAKEFILE = """program: main.c libshared.so libstatic.a
\tcc -o $@ main.c -L. -lshared -lstatic
libshared.so: part.o
\tcc -shared -o $@ part.o
libstatic.a: part.o
\trm -f $@; ar qc $@ part.o; ranlib $@
"""


class SafeSaves(LabTest):
    def sh(self, host, command):
        return must("sh", "-ec", command, cwd=self.path(host)).decode()

    def arrive(self):
        for host in self.lab.each():
            self.assertEqual(self.lab.kinfs(host, "sync").returncode, 0)

    def hold_texts(self, pattern, *wanted):
        def texts():
            return sorted(read(path).decode() for path in glob.glob(self.path(2, pattern)))
        wait_until(lambda: texts() == sorted(wanted), 10, lambda: f"{wanted} in {pattern}: {texts()}")

    def test_an_edited_copy_is_put_back_and_merged(self):
        ways = {"a": "cp {0}/a a", "b": "rm b; cp {0}/b b", "c": "mv c c~; cp {0}/c c; rm c~"}
        with tempfile.TemporaryDirectory() as elsewhere:
            self.sh(1, f"for f in a b c; do seq 3 >$f; cp $f {elsewhere}; sed -i s/1/mine/ {elsewhere}/$f; done")
            self.arrive()
            self.sh(3, "sed -i s/3/theirs/ a b c")
            self.arrive()
            for name, way in ways.items():
                with self.subTest(way):
                    self.sh(1, way.format(elsewhere))
                    self.hold_texts(name + "*", "mine\n2\n3\n", "1\n2\ntheirs\n")
        for name in ways:
            with self.subTest(name):
                merged = e2e.kinfs("merge", "--no-edit", self.path(1, name))
                self.assertEqual(merged.returncode, 0, merged.stderr)
                self.hold_texts(name + "*", "mine\n2\ntheirs\n")

    def test_builds_and_checkouts_in_turn_make_no_sibling(self):
        write(self.path(1, "Makefile"), MAKEFILE)
        write(self.path(1, "main.c"), "int part(void); int main(void) { return part(); }\n")
        git = "git -c user.name=user -c user.email=user@example.org"
        self.sh(1, "git init -q; git add .")
        for turn, host in enumerate((1, 3, 1, 3)):
            self.arrive()
            self.sh(host, f"git checkout -q {turn - 2} -- part.c" if turn >= 2 else "true")
            self.sh(host, f"echo 'int part(void) {{ return {turn}; }}' >part.c; make -sB")
            self.sh(host, f"git add part.c; {git} commit -qm {turn}; git tag {turn}; git reset -q --hard")
        self.arrive()
        self.assertEqual(self.sh(2, "find . -name '*.+*'"), "")

    def test_a_conflict_is_settled_apart(self):
        self.addCleanup(self.lab.heal)
        self.lab.cut(3)
        for host in 1, 3:
            self.sh(host, f"for f in a b; do printf {host} >$f; done")
        self.lab.heal()
        self.arrive()
        self.lab.cut(3)
        self.sh(1, "rm a.+* b.+*")
        self.sh(3, "mv a.+* a; rm b")
        self.lab.heal()
        self.hold_texts("a*", "1", "3")
        self.hold_texts("b*", "1", "3")

    def test_a_database_in_wal_mode_opens_on_one_near_host(self):
        def connect(host):
            return contextlib.closing(sqlite3.connect(self.path(host, "db"), isolation_level=None, timeout=0.1))

        def rows(database):
            return [row[0] for row in database.execute("select * from t")]

        with connect(1) as first, connect(1) as second, connect(3) as other:
            first.executescript("pragma journal_mode=wal; create table t(x); insert into t values(1)")
            second.execute("insert into t values(2)")
            self.assertRaisesRegex(sqlite3.OperationalError, "database is locked", rows, other)
            first.close()
            self.assertRaisesRegex(sqlite3.OperationalError, "database is locked", rows, other)
            second.close()
            other.execute("insert into t values(3)")
            self.assertEqual(rows(other), [1, 2, 3])
        self.arrive()
        self.assertEqual(os.listdir(self.path(2)), ["db"])


if __name__ == "__main__":
    e2e.main()
