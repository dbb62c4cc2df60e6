"""Tests `kinfs merge` beyond changes of single lines: merge tools, KeePass databases, and additions to a text."""
import os
import pty
import re
import subprocess

import lab as e2e
from conflicts import ANNA, ATTENTION, DONE, TEAM, ConflictTest, text
from lab import SLACK, must, read, run, wait_until, write

UNION = 'sort -zu "$LOCAL" "$REMOTE" > "$MERGED"'
PASSWORD = b"it's \\ secret\n"


class Files(ConflictTest):
    def append(self, host, names, data):
        for name in names:
            write(self.path(host, name), data, "a")

    def test_a_tool_merges_any_file(self):
        self.fill(1, ["two", "three", "linked"], "base\0")
        os.link(self.path(1, "linked"), self.path(1, "other name"))
        self.fill(1, ["encodings"], text())
        self.cut(2, 3)
        for host in (1, 2, 3):
            self.append(host, ["three"] if host == 2 else ["two", "three", "linked", "made twice"], f"{host}\0")
        write(self.path(1, "encodings"), text(first="ä"))
        write(self.path(3, "encodings"), text(third="ä").decode().encode("latin-1"))
        self.heal()
        wait_until(lambda: len(self.listed()["three"]["siblings"]) == 3, 30, self.listed)
        before = self.listed()
        self.assertIn("--tool", self.says(ATTENTION, "merge", "two", editor="echo editor >"))
        for tool, words in (("false", "has failed"), ("true", "no result"), (': > "$MERGED"', "no result"),
                            ('rm "$MERGED"', "no result"), ('ln -sf "$LOCAL" "$MERGED"', "no result")):
            said = self.says(ATTENTION, "merge", "two", "--tool", tool)
            self.assertIn(words, said)
            self.assertNotIn("kept in", said)
        only_once = 'test ! -e "$MERGED.seen" || { : > "$MERGED"; exit 1; }; touch "$MERGED.seen"; echo 1 > "$MERGED"'
        said = self.says(ATTENTION, "merge", "three", "--tool", only_once)
        self.assertEqual(read(re.search("kept in (.*)", said)[1]), b"1\n")
        self.assertEqual(self.listed(), before)

        late = f"printf 'late\\0' >> {self.path(2, 'linked')}; {UNION}"
        said = self.says(ATTENTION, "merge", "linked", "--tool", late)
        self.assertIn("changed meanwhile", said)
        self.assertEqual(read(re.search("kept in (.*)", said)[1]), b"1\0003\0base\0")
        self.says(DONE, "merge", "three", "linked", "--tool", UNION)
        in_place = 'cat "$BASE" >> "$MERGED"; touch "$MERGED"'
        said = self.says(DONE, "merge", "two", "made twice", "encodings", "--tool", in_place)
        self.assertEqual(said.count("gets an empty one"), 1)
        self.hold({"two": b"base\0003\0base\0", "made twice": b"3\0", "three": b"1\0002\0003\0base\0",
                   "encodings": text(third="ä").decode().encode("latin-1") + text(),
                   **dict.fromkeys(["linked", "other name"], b"1\0003\0base\0late\0")})

    def test_a_large_file_of_an_ordinary_user(self):
        base = os.urandom(1 << 20) * 70
        write(self.path(1, "large"), base)
        os.link(self.path(1, "large"), self.path(1, "other name"))
        must("chown", "-R", f"{ANNA}:{TEAM}", self.path(1))
        os.chmod(self.path(1, "large"), 0o640)
        self.cut()
        for host in (1, 3):
            self.append(host, ["large"], str(host))
        self.heal()
        os.chmod(self.lab.directory, 0o1777)
        tool = '{ cat "$BASE"; tail -qc1 "$REMOTE" "$LOCAL"; } > "$MERGED"'
        before = self.listed()
        late = f"chmod 600 {self.path(1, 'large')}; {tool}"
        self.assertIn("changed meanwhile", self.says(ATTENTION, "merge", "large", "--tool", late, user=ANNA))
        self.assertEqual(self.listed().keys(), before.keys())
        self.says(DONE, "merge", "large", "--tool", tool, user=ANNA)
        self.sync()
        self.lab.agree(["large", "other name"], self.folder)
        for host in (1, 2):
            self.assertTrue(read(self.path(host, "other name")) == base + b"13")
        status = os.stat(self.path(2, "large"))
        self.assertEqual((status.st_uid, status.st_mode & 0o777, status.st_nlink), (ANNA, 0o600, 2))

    def test_keepass(self):
        def keepass(host, verb, name, *words):
            return must("keepassxc-cli", verb, "-q", self.path(host, name), *words, stdin=PASSWORD * 2)

        def merge(*words, typed=b"", **variables):
            done = run(self.for_users, "merge", *words, stdin=typed, cwd=self.path(1), env={**os.environ, **variables})
            return done.returncode, done.stderr.decode()
        keepass(1, "db-create", "two.kdbx", "--set-password", "--decryption-time", "100")
        keepass(1, "add", "two.kdbx", "bank")
        self.fill(1, ["three", "key.kdbx"], read(self.path(1, "two.kdbx")))
        self.cut(2, 3)
        for host in (1, 2, 3):
            for name in ["three"] if host == 2 else ["two.kdbx", "three"]:
                keepass(host, "add", name, f"of host{host}")
        # The newer version has all entries, so keepassxc-cli has nothing to write.
        keepass(1, "add", "key.kdbx", "mail")
        write(self.path(3, "key.kdbx"), read(self.path(1, "key.kdbx")))
        keepass(3, "add", "key.kdbx", "shop")
        self.heal()
        wait_until(lambda: len(self.listed()["three"]["siblings"]) == 3, 30, self.listed)
        before = self.listed()
        for (code, said), way_out in ((merge("two.kdbx"), "in a terminal"),
                                      (merge("two.kdbx", typed=b"wrong\n"), "with the password"),
                                      (merge("two.kdbx", "--no-edit", typed=PASSWORD), "in a terminal"),
                                      (merge("two.kdbx", PATH=".:/nowhere"), "install the package keepassxc")):
            self.assertEqual(code, ATTENTION, said)
            self.assertIn(way_out, said)
        self.assertEqual(self.listed(), before)

        terminal, its_end = pty.openpty()
        with open(terminal, "r+b", 0) as keyboard, subprocess.Popen(
                [self.for_users, "merge", self.path(1, "two.kdbx")],
                stdin=its_end, stdout=its_end, stderr=its_end) as command:
            os.close(its_end)
            prompt = b""
            while not prompt.endswith(b"two.kdbx: "):
                prompt += keyboard.read(1)
            keyboard.write(PASSWORD)
            self.assertEqual(command.wait(30 * SLACK), DONE)
        self.assertEqual(merge("three", typed=PASSWORD * 2)[0], DONE)
        self.assertEqual(merge("key.kdbx", "--tool", "keepassxc-cli merge", typed=PASSWORD * 2)[0], DONE)
        self.lab.agree(["key.kdbx", "three", "two.kdbx"], self.folder)
        for name, added in (("two.kdbx", ["of host1", "of host3"]), ("three", ["of host1", "of host2", "of host3"]),
                            ("key.kdbx", ["mail", "shop"])):
            self.assertCountEqual(keepass(2, "ls", name).decode().splitlines(), ["bank", *added])

    def test_additions(self):
        names = ["list", "for a tool", "auto/list", "code/deep/list"]
        self.fill(1, [*names, "late", "auto/witness"], text())
        must("git", "init", "-q", "--template=", self.path(1, "code"))
        os.symlink("code/deep", self.path(1, "way in"))
        self.says(DONE, "merge", "--auto", "auto")
        self.edit_apart(["auto/witness"])
        self.append(1, names, "home\n")
        self.append(3, [*names, "late"], "away\n")
        self.append(1, ["late"], "home\n")
        self.heal()
        wait_until(lambda: set(self.listed()) == {*names, "late"}, 15, self.listed)
        for path in ("code/deep/list", "way in/list"):
            self.assertIn("overlap", self.says(ATTENTION, "merge", path))
        self.says(DONE, "merge", "for a tool", "--tool", 'echo tool > "$MERGED"')
        self.says(DONE, "merge", "list", "auto/list", editor="false")
        self.says(DONE, "merge", "--no-edit", "late")
        self.hold({"list": text() + b"home\naway\n", "late": text() + b"away\nhome\n", "for a tool": "tool\n"},
                  only=False)
        self.assertEqual(set(self.listed()), {"code/deep/list"})


if __name__ == "__main__":
    e2e.main()
