"""Tests the commands that list, compare, merge and resolve conflicts. KINFS_FULL=1 lists them among 100,000 files."""
import json
import os
import random
import re
import shlex
import shutil
import sqlite3
import time

import lab as e2e
from lab import SLACK, LabTest, kinfs, must, program, read, run, wait_until, write

DONE, ATTENTION, USAGE, REFUSED = 0, 1, 2, 4
TEAM, ANNA, BERT = 5000, 5001, 5002
FILES, CONFLICTS = (100_000, 1000) if os.environ.get("KINFS_FULL") else (400, 200)
ODD = "it's $(touch x) \\ \n\udcff.txt"


def text(first="one", second="two", third="three", lines=3):
    return "".join(f"filler {i}\n" for i in range(lines)).join(f"{line}\n" for line in (first, second, third)).encode()


class ConflictTest(LabTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        os.chmod(cls.lab.directory, 0o755)
        cls.for_users = shutil.copy(shutil.which(program("kinfs")), cls.lab.directory)

    def sync(self):
        for host in (3, 1):
            must(program("kinfs"), "sync", self.path(host))

    def cut(self, *hosts):
        self.sync()
        self.addCleanup(self.lab.heal)
        self.lab.cut(*hosts or (3,))

    def heal(self):
        self.lab.heal()
        self.sync()

    def fill(self, host, names, data):
        for name in names:
            os.makedirs(os.path.dirname(self.path(host, name)), exist_ok=True)
            write(self.path(host, name), data)

    def edit_apart(self, clean=(), overlapping=()):
        self.cut()
        self.fill(1, [*clean, *overlapping], text(first="home"))
        self.fill(3, clean, text(third="away"))
        self.fill(3, overlapping, text(first="away"))

    def says(self, code, *arguments, host=1, user=None, editor=""):
        """Runs kinfs in the test's folder, and returns all that it has printed."""
        become = ["setpriv", f"--reuid={user}", f"--regid={user}", f"--groups={TEAM}"] if user else []
        done = run(*become, self.for_users, *arguments, cwd=self.path(host),
                   env={**os.environ, "VISUAL": "", "EDITOR": editor, "TMPDIR": self.lab.directory})
        said = (done.stdout + done.stderr).decode("utf-8", "replace")
        self.assertEqual(done.returncode, code, said)
        return said

    def listed(self, host=1):
        found = map(json.loads, self.lab.conflicts(host, self.folder)[1].splitlines())
        return {os.path.relpath(one["path"], self.path(host)): one for one in found}

    def hold(self, contents, only=True):
        self.lab.hold(contents, self.folder, seconds=15, only=only)


class Merging:
    def test_forty_saves_on_each_side(self):
        sizes = {"small": 3, "large": 20_000, "renamed": 3, "linked": 3}
        for name, lines in sizes.items():
            write(self.path(1, name), text(lines=lines))
        os.link(self.path(1, "linked"), self.path(1, "other name"))
        self.cut()
        os.chmod(self.path(1, "small"), 0o755)
        for save in range(40):
            for host, edit in ((1, "first"), (3, "third")):
                for name, lines in sizes.items():
                    write(self.path(host, name.replace("renamed", "new")), text(**{edit: save}, lines=lines))
                os.rename(self.path(host, "new"), self.path(host, "renamed"))
        self.heal()
        self.assertEqual(set(self.listed()), set(sizes))
        self.assertRegex(self.says(ATTENTION, "diff", "small"), r"(?s)-one\n\+39\n.*-39\n\+three\n")
        self.assertRegex(self.says(ATTENTION, "diff", "--base", "small"), r"(?s)-three\n\+39\n.*-one\n\+39\n")
        self.says(DONE, "merge", "small", "large", "renamed", "other name", host=3)
        merged = {name: text(39, "two", 39, lines) for name, lines in {**sizes, "other name": 3}.items()}
        self.assertEqual({name: read(self.path(3, name)) for name in os.listdir(self.path(3))}, merged)
        self.hold(merged)
        self.assertTrue(os.path.samefile(self.path(1, "linked"), self.path(1, "other name")))
        self.assertEqual(os.stat(self.path(1, "small")).st_mode & 0o777, 0o755)

    def test_automatic_merges(self):
        self.fill(1, ["notes/deep/a", "notes/overlap", "later/b", "ended/c"], text())
        self.says(DONE, "merge", "--auto", "notes", "ended")
        self.says(DONE, "merge", "--auto", "--undo", "ended")
        self.assertIn("above", self.says(ATTENTION, "merge", "--auto", "--undo", "notes/deep"))
        self.edit_apart(["notes/deep/a", "later/b", "ended/c"], ["notes/overlap"])
        self.heal()
        self.lab.hold({"a": text("home", "two", "away")}, self.folder + "/notes/deep", 15)
        self.says(DONE, "merge", "--auto", "later", host=3)
        self.lab.hold({"b": text("home", "two", "away")}, self.folder + "/later", 15)
        self.assertEqual(set(self.listed()), {"notes/overlap", "ended/c"})

    def test_automatic_merges_use_the_rights_of_who_asked(self):
        mine = ["private/a", "readable", "denied/a", "sticky/a"]
        names = [f"{top}/{name}" for top in ("asked", "bare") for name in (*mine, "z team")]
        self.fill(1, names, text())
        must("sh", "-ec", f"""ln 'asked/z team' linked; chown -R {ANNA}:{TEAM} *; chmod -R g+w *; chmod 700 */private
             chmod 644 */readable; chmod +t */sticky; setfacl -m u:{BERT}:- asked/denied; chmod g-w bare/denied""",
             cwd=self.path(1))
        self.edit_apart(names)
        self.heal()
        self.says(DONE, "merge", "--auto", "asked", user=BERT)
        os.setxattr(self.path(1, "bare"), "user.kinfs.auto-merge", b"1")
        left = {name for name in names if "team" not in name}
        wait_until(lambda: set(self.listed()) == left, 15, self.listed)
        self.says(DONE, "merge", "--auto", "asked", user=ANNA)
        wait_until(lambda: set(self.listed()) == {"bare/" + name for name in mine}, 15, self.listed)
        self.says(DONE, "merge", "bare")

    def test_files_that_were_linked(self):
        names = ["before", "apart", "saved", "saved twice"]
        self.fill(1, [f"{top}/{name}" for top in ("auto", "hand") for name in names], text())
        link = "for f; do ln \"$f\" other; rm other; done"
        must("sh", "-ec", "set */before */saved*; " + link, cwd=self.path(1))
        self.says(DONE, "merge", "--auto", "auto")
        self.cut()
        must("sh", "-ec", "set */apart; " + link, cwd=self.path(1))
        for top in ("auto", "hand"):
            self.fill(1, [f"{top}/{name}" for name in names[:3]], text(first="home"))
            self.fill(3, [f"{top}/before", f"{top}/apart"], text(third="away"))
            must("sed", "-i", "s/three/away/", self.path(3, top, "saved"), self.path(3, top, "saved twice"))
            must("sed", "-i", "s/one/home/", self.path(1, top, "saved twice"))
        self.heal()
        wait_until(lambda: set(self.listed()) == {"hand/" + name for name in names}, 15, lambda: set(self.listed()))
        self.says(DONE, "merge", "hand")
        for top in ("auto", "hand"):
            self.lab.hold(dict.fromkeys(names, text("home", "two", "away")), f"{self.folder}/{top}", 15)


class Roaming(Merging, ConflictTest):
    options = ("--roaming",)


class Near(Merging, ConflictTest):
    def test_overlaps_change_nothing_until_the_editor_succeeds(self):
        self.fill(1, ["a", ODD, "busy"], text())
        self.edit_apart(overlapping=["a", ODD, "busy", "made twice"])
        self.heal()
        before = self.listed()
        for editor, words in (("", "overlap"), ("false", "failed"), ("true", "markers"), (": >", "empty")):
            self.assertIn(words, self.says(ATTENTION, "merge", "a", editor=editor))
        both = "sed -i '/^[<=>]/d'"
        self.says(ATTENTION, "merge", "--no-edit", ".", editor=both)
        with open(self.path(1, "a"), "r+"):
            self.assertIn("open for writing", self.says(REFUSED, "merge", "a", editor=both))
        self.assertEqual(self.listed(), before)
        for host, appended in ((1, b""), (2, b"1\n")):
            said = self.says(ATTENTION, "merge", "busy", editor=f"echo {host} >> {self.path(host, 'busy')}; {both}")
            self.assertIn("changed meanwhile", said)
            self.assertEqual(read(re.search("kept in (.*)", said)[1]), text("away\nhome") + appended)
        pasted = self.says(ATTENTION, "conflicts", ODD).split(": ")[0]
        self.assertEqual(must("bash", "-c", "cat " + pasted), text("away"))
        self.says(DONE, "merge", "a", "--tool", 'cat "$LOCAL" "$BASE" "$REMOTE" > "$MERGED"')
        self.says(DONE, "merge", ".", editor=both)
        self.hold({"a": text("away") + text() + text("home"), ODD: text("away\nhome"),
                   "busy": text("away\nhome") + b"1\n2\n", "made twice": text("away\nhome")})

    def test_three_versions_and_decisions_apart(self):
        self.fill(1, "ab", text())
        self.cut(2, 3)
        for host, edit in zip((1, 2, 3), ("first", "second", "third")):
            self.fill(host, "ab", text(**{edit: host}))
        self.heal()
        self.cut()
        for host in (1, 3):
            self.says(DONE, "merge", "a", host=host)
            self.says(DONE, "resolve", "--host", f"host{host}", "b", host=host)
        self.heal()
        self.assertCountEqual([read(self.path(1, name)) for name in os.listdir(self.path(1))],
                              [text(1, 2, 3), text(first=1), text(third=3)])

    def test_resolve(self):
        names = ["host", "keep", "left", "linked", "d/a", "d/e/b"]
        self.fill(1, names, text())
        os.link(self.path(1, "linked"), self.path(1, "second"))
        self.edit_apart(overlapping=names)
        self.fill(1, ["full/file", "binary", "pointer"], "\0home")
        os.link(self.path(1, "pointer"), self.path(1, "stays"))
        os.mkdir(self.path(1, "empty"))
        self.fill(3, ["full", "empty", "binary", "pointer"], "away")
        for host in (1, 3):
            os.symlink(f"/nowhere/{host}", self.path(host, "d", "symlink"))
        self.heal()
        os.unlink(self.path(1, "left"))
        before = self.listed()
        for wrong in (["host"], ["--newest"], ["--host", "", "host"], ["--newest", "--host", "host1", "host"]):
            self.says(USAGE, "resolve", *wrong)
        self.assertIn("host1, host3", self.says(ATTENTION, "resolve", "--host", "host2", "host"))
        self.assertIn("add -r", self.says(ATTENTION, "resolve", "--newest", "d"))
        self.assertEqual(self.says(DONE, "resolve", "--newest", "-r", "--dry-run", "d").count("would keep"), 3)
        self.assertIn("not empty", self.says(REFUSED, "resolve", "--host", "host3", "full"))
        self.assertEqual(self.says(ATTENTION, "merge", "binary", "full").count("kinfs resolve"), 2)
        self.assertIn("not text", self.says(ATTENTION, "diff", "binary"))
        self.assertEqual(self.listed(), before)
        self.says(DONE, "resolve", "--host", "host1", "host", "full", "second", "d/symlink", "pointer")
        self.says(DONE, "resolve", "--keep", before["keep"]["siblings"][1]["name"])
        self.says(DONE, "resolve", "--newest", "-r", "d", "left", "empty", "binary")
        self.assertEqual(self.listed(), {})
        self.hold({**dict.fromkeys(["host", "keep", "left", "linked", "second"], text("home")), "empty": "away",
                   "binary": "away", "pointer": "\0home"}, only=False)
        self.assertEqual([read(self.path(2, name)) for name in ("d/e/b", "full/file")], [text("away"), b"\0home"])
        self.assertEqual(os.readlink(self.path(2, "d/symlink")), "/nowhere/1")
        versions = self.lab.at(2, ".kinfs", "versions", self.folder, "host")
        self.assertIn(text("away"), [read(one.path) for one in os.scandir(versions) if one.is_file()])

    def test_units_are_one_conflict(self):
        def git(host, line):
            return must("git", "-c", "user.name=n", "-c", "user.email=n@localhost", *line.split(), cwd=self.path(host))

        def crash_after(host, statement):
            script = "import os, sqlite3, sys; db = sqlite3.connect('db'); db.executescript(sys.argv[1]); os._exit(0)"
            must("python3", "-c", script, statement, cwd=self.path(host))
        git(1, "init -q --template= -b main")
        crash_after(1, "create table t(x)")
        self.cut()
        for host in (1, 3):
            write(self.path(host, f"file{host}"), "text")
            git(host, f"add file{host}")
            git(host, f"commit -qm on{host}")
        crash_after(1, "insert into t values(1)")
        crash_after(3, "pragma journal_mode=wal; insert into t values(3)")
        self.heal()
        self.assertEqual({name: one["kind"] for name, one in self.listed().items()},
                         {".git": "repository", "db": "database"})
        self.says(ATTENTION, "merge", "db", editor="echo merged >")
        self.says(ATTENTION, "resolve", "--host", "host1", ".git/mistyped")
        self.says(DONE, "resolve", "--host", "host1", ".git/refs/heads/main", "db")
        self.assertEqual(self.listed(), {})
        self.lab.agree([".git", "db", "file1", "file3"], self.folder)
        self.assertEqual(git(2, "log --format=%s") + git(2, "ls-files"), b"on1\nfile1\n")
        database = sqlite3.connect(self.path(2, "db"))
        self.addCleanup(database.close)
        self.assertEqual(database.execute("select x from t").fetchall(), [(1,)])

    def test_ordinary_users(self):
        modes = {"private": 0o700, "team": 0o770, "sticky": 0o1777, "open": 0o755, "denied": 0o777}
        for folder, mode in modes.items():
            self.fill(1, [folder + "/a"], text())
            must("chown", "-R", f"{ANNA}:{TEAM}", self.path(1, folder))
            os.chmod(self.path(1, folder), mode)
            os.chmod(self.path(1, folder, "a"), 0o660)
        self.fill(1, ["team/secret"], text())
        os.chmod(self.path(1, "team/secret"), 0o600)
        must("setfacl", "-m", f"u:{BERT}:x", self.path(1, "denied"))
        self.edit_apart([folder + "/a" for folder in modes] + ["team/secret"])
        self.heal()
        lines = self.says(ATTENTION, "conflicts", ".", user=BERT).splitlines()
        self.assertEqual([shlex.split(line)[0].removesuffix(":") for line in lines],
                         [self.path(1, name) for name in ("open/a", "sticky/a", "team/a", "team/secret")])
        for user in (ANNA, BERT):
            count = len(self.says(ATTENTION, "conflicts", user=user).splitlines())
            self.assertIn(f" {count} conflicts wait", self.says(DONE, "sync", user=user))
        wait_until(lambda: self.lab.status(1)["safe"], 10, "all is handed over")
        self.assertIn(f"\n{count} conflicts wait", self.says(DONE, "status", user=BERT))
        self.assertEqual(self.lab.status(1)["conflicts"], count + 2)
        for command in (["merge"], ["resolve", "--newest"]):
            for name in ("private/a", "sticky/a", "open/a", "denied/a"):
                self.says(REFUSED, *command, name, user=BERT)
        for command in ("diff", "merge"):
            self.assertNotIn("filler", self.says(REFUSED, command, "team/secret", user=BERT))
        self.says(REFUSED, "merge", "--auto", "open", user=BERT)
        self.says(DONE, "merge", "team/a", user=BERT)
        self.says(DONE, "merge", "private", "sticky", user=ANNA)
        self.assertEqual(set(self.listed()), {"open/a", "denied/a", "team/secret"})
        self.assertEqual(os.stat(self.path(1, "team/a")).st_uid, ANNA)

    def test_a_read_only_bind_mount_changes_nothing(self):
        self.fill(1, ["a"], text())
        self.edit_apart(["a"])
        self.heal()

        def read_only(*command):
            return run("unshare", "-m", "sh", "-ec", 'mount --bind $0 $0; mount -i -o remount,bind,ro $0; cd $1; '
                       'shift; "$@"', self.lab.at(1), self.path(1), *command)
        for words in ("resolve --newest a", "merge a", "merge --auto .", "forget a", "local --name cache .",
                      "history . --days 29"):
            done = read_only(self.for_users, *words.split())
            self.assertEqual((done.returncode, b"ead-only" in done.stderr), (REFUSED, True), words)
        self.assertEqual(read_only(self.for_users, "diff", "--base", "a").returncode, ATTENTION)
        # The request of an older `kinfs local`, which brings no proof.
        older = ("import fcntl, os; request = bytearray(b'+\\0Rcache'.ljust(16000, b'\\0')); "
                 "fcntl.ioctl(os.open('.', 0), 0xFE806BC1, request)")
        self.assertIn(b"OSError", read_only("python3", "-c", older).stderr)
        self.assertEqual((set(self.listed()), self.says(DONE, "local", "--list", ".")), ({"a"}, ""))

    def test_large_merges_stop_nobody(self):
        def fill(host, **edit):
            for name, lines in (("hard", 200_000), ("long", 200_001)):
                write(self.path(host, name), "\n".join(random.choices("0123456789", k=lines)) + "\n")
            write(self.path(host, "simple"), text(**edit, lines=30_000))
        fill(1)
        self.cut()
        fill(1, first="home")
        fill(3, third="away")
        self.heal()
        for command in ("merge", "diff"):
            self.assertIn("over 200000 lines", self.says(ATTENTION, command, "long"))
        self.says(DONE, "merge", "--auto", ".")

        def is_merged():
            began = time.monotonic()
            for host in self.lab.each():
                self.lab.status(host)
            self.assertLess(time.monotonic() - began, 2 * SLACK)
            return set(self.listed()) == {"hard", "long"}
        wait_until(is_merged, 60, "the simple file is merged")
        self.says(DONE, "resolve", "--newest", "-r", ".")

    def test_the_index_follows_moves_and_restarts(self):
        names = [f"tree/{i // 10_000}/{i // 100}/{i}" for i in range(FILES)]
        contested = names[::FILES // CONFLICTS]
        self.fill(1, names, text())
        self.edit_apart(contested)
        self.heal()
        os.rename(self.path(1, "tree"), self.path(1, "moved"))
        found = self.listed()
        self.assertEqual(set(found), {name.replace("tree", "moved") for name in contested})
        seconds = []
        for _ in range(5):
            began = time.monotonic()
            self.assertEqual(kinfs("conflicts", self.path(1)).returncode, ATTENTION)
            seconds.append(time.monotonic() - began)
        print(f"{CONFLICTS} conflicts among {FILES} files: {min(seconds):.3f} s")
        self.assertLess(min(seconds), 0.2 * SLACK)
        count = self.lab.status(1)["conflicts"]
        self.assertGreaterEqual(count, CONFLICTS)
        self.lab.lab("kill", 1, "--daemon")
        os.listdir(self.path(1))
        self.assertEqual(self.listed(), found, "without the index")
        self.lab.lab("start", 1)
        wait_until(lambda: self.lab.status(1)["conflicts"] == count, 60, "the index is made anew")


if __name__ == "__main__":
    e2e.main()
