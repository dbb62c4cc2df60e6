"""Tests that a history reads like a list of saves: in kinfs log, in .kinfs/versions, in a restore and on the page."""
import contextlib
import os
from urllib.parse import unquote

import lab as e2e
import web_lab
from history import ANNA, BERT, Past, kinfs, moment
from lab import read, wait_until, write

PIECE = 100_000


@contextlib.contextmanager
def kept_open(path):
    """Gives a function that writes to the open file, and returns a time at which the hosts have that state."""
    def add(data, offset=None):
        if offset is not None:
            file.truncate(file.seek(offset))
        file.write(data)
        os.fsync(file.fileno())
        return moment()

    with open(path, "wb", buffering=0) as file:
        yield add


def copy_slowly(path):
    """Writes three pieces. Returns a time at which the file had only two."""
    with kept_open(path) as add:
        return [add(os.urandom(PIECE)) for _ in range(3)][1]


def save_with_vim(path):
    e2e.must("vim.tiny", "-Nes", "-u", "NONE", "-c", "set backupcopy=no backupskip=|s/1/2/|wq", path)


def save_like_office(path, text):
    new, old = (os.path.join(os.path.dirname(path), name) for name in ("~WRD0001.tmp", "~WRL0002.tmp"))
    with kept_open(new) as add:
        add(text)
    os.rename(path, old)
    os.rename(new, path)
    moment()
    os.unlink(old)


class Saves(Past):
    hosts = 2
    options = ("--roaming",)

    def lists(self, name, wanted):
        """Waits until the log has these lines of name, state and size. An unfinished version has a star."""
        def lines():
            return [f"{v['name']} {v['state']} {v['size']}{'*' * v.get('unfinished', 0)}" for v in self.log(1, name)]
        wait_until(lambda: lines() == wanted, 3, lambda: f"{lines()} is {wanted}")

    def test_a_slow_copy_is_one_save(self):
        write(self.path(1, "film"), "old")
        moment()
        half = copy_slowly(self.path(1, "film"))
        self.lists("film", ["film current 300000", "film replaced 3"])
        self.assertIn(b"2 interim versions are not listed", e2e.kinfs("log", self.path(1)).stderr)
        self.assertRegex(kinfs("log", "--all", self.path(1)), r"200000 +replaced +unfinished +film\n")
        names = sorted(os.listdir(self.past(1, "versions", "film")))
        self.assertEqual([(os.path.getsize(self.past(1, "versions", "film", name)), name.endswith("-unfinished"))
                          for name in names], [(3, False), (PIECE, True), (2 * PIECE, True), (3 * PIECE, False)])
        whole = self.log(1, "film")[0]["time"]
        for options in (["--dry-run"], ["--to", self.path(1, "copy")], []):
            done = e2e.kinfs("restore", "--at", half, *options, self.path(1, "film"))
            self.assertEqual((done.returncode, (done.stdout + done.stderr).count(b"may be incomplete")), (0, 1))
        self.assertEqual(os.path.getsize(self.path(1, "film")), 2 * PIECE)
        self.assertNotIn(b"incomplete", e2e.kinfs("restore", "--at", whole, self.path(1, "film")).stderr)

    def test_the_only_copy_of_an_open_file_is_listed(self):
        with kept_open(self.path(1, "log")) as add:
            for line in (b"one\n", b"two\n"):
                add(line)
            add(b"begun anew\n", offset=0)
            add(b"more\n")
            self.lists("log", ["log current 16*", "log replaced 8*"])
            os.unlink(self.path(1, "log"))
            self.lists("log", ["log removed 16*", "log replaced 8*"])
            self.assertIn(b"may be incomplete", e2e.kinfs("restore", self.path(1)).stderr)

    def test_temporary_names_are_left_out(self):
        write(self.path(1, "text"), "1")
        moment()
        save_with_vim(self.path(1, "text"))
        save_like_office(self.path(1, "text"), b"333")
        copy_slowly(self.path(1, ".text.Xa81bc"))
        os.rename(self.path(1, ".text.Xa81bc"), self.path(1, "text"))
        for name in ("", "text"):
            self.lists(name, ["text current 300000", "text replaced 3", "text replaced 2", "text replaced 1"])
        self.assertEqual(os.listdir(self.past(1, "versions")), ["text"])
        self.assertEqual(len([name for name in os.listdir(self.past(1, "versions", "text")) if "unfin" not in name]), 4)
        write(self.path(1, ".text.swo"), "unsaved")
        os.unlink(self.path(1, ".text.swo"))
        self.assertEqual({v["name"] for v in self.log(1, "")}, {"text"})
        self.lists(".text.swo", [".text.swo removed 7"])

    def test_quick_saves_are_saves(self):
        for size in range(1, 4):
            with open(self.path(1, "synced"), "wb", buffering=0) as file:
                file.write(str(size).encode() * size)
                os.fsync(file.fileno())
        self.lists("synced", ["synced current 3", "synced replaced 2", "synced replaced 1"])

    def test_a_persons_own_names_stay(self):
        for step in ("printf 1 > draft", "printf 22 > draft", "mv draft notes.tmp", "printf 333 > notes.tmp",
                     "rm notes.tmp", "printf 4444 > other", "mv other aside.tmp", "rm aside.tmp"):
            self.shell(step)
            moment()
        self.lists("", ["other moved 4", "notes.tmp removed 3", "notes.tmp replaced 2", "draft moved 2",
                        "draft replaced 1"])
        self.assertCountEqual(os.listdir(self.past(1, "versions")), ["draft", "notes.tmp", "other"])

    def test_a_linked_file_has_each_save_once(self):
        os.chown(self.path(1), ANNA, ANNA)
        for step in ("printf 1 > a", "ln a b", "printf 22 > b", "chmod 664 a"):
            self.anna(step)
        self.lists("a", ["a current 2", "a replaced 1"])
        self.assertEqual(self.words_for(BERT, "versions"), {"1", "22"})
        self.assertCountEqual([(v["state"], v["size"]) for v in self.log(1, "")],
                              [("current", 2), ("current", 2), ("replaced", 1)])

    def test_each_sibling_has_its_own_versions(self):
        write(self.path(1, "f"), "1")
        self.lab.hold({"f": "1"}, self.folder)
        self.lab.cut(2)
        for host, text in ((2, "22"), (2, "333"), (1, "4444"), (1, "55555")):
            write(self.path(host, "f"), text)
            moment()
        self.lab.heal()
        sibling = self.lab.siblings("f", self.folder, 20)
        plain, other = ["f current 5", "f replaced 4"], [f"{sibling} current 3", f"{sibling} replaced 2"]
        self.lists("", plain + other + ["f replaced 1"])
        self.lists("f", plain + ["f replaced 1"])
        self.lists(sibling, other + ["f replaced 1"])
        kinfs("resolve", "--host", "host2", self.path(1, "f"))
        self.assertCountEqual([v["size"] for v in self.log(1, "")], range(1, 6))


class Page(web_lab.WebTest):
    def test_a_history_has_the_saves(self):
        copy_slowly(self.path(1, "film"))
        wait_until(lambda: not self.ask("history", path="film")["versions"][0].get("is_unfinished", True), 3, "a close")
        saves, every = self.ask("history", path="film"), self.ask("history", path="film", all="yes")["versions"]
        self.assertEqual(([v["size"] for v in saves["versions"]], saves["count"], saves["interim"]), ([300_000], 1, 2))
        self.assertEqual([v["is_unfinished"] for v in every], [False, True, True])
        half = {"path": "film", "version": unquote(every[1]["id"])}
        self.assertIn("incomplete", self.ask("preview", **half)["notes"][0]["words"])
        self.assertIn("incomplete", self.ask("copy", method="POST", **half)["message"])
        self.assertEqual(len(read(self.path(1, "film (restored)"))), 2 * PIECE)

    def test_recent_changes_have_no_temporary_names(self):
        def changes():
            return {(one["event"], one["path"], one["from"]) for one in self.ask("overview")["changes"]["list"]}

        names = ("letter", "script", "text", "notes.tmp")
        for name in names:
            write(self.path(1, name), "1")
        wait_until(lambda: len(changes()) == 4, 3, "the page follows the folder")
        save_like_office(self.path(1, "letter"), b"2")
        e2e.must("sed", "-i", "s/1/2/", self.path(1, "script"))
        save_with_vim(self.path(1, "text"))
        os.utime(self.path(1, "notes.tmp"))
        wanted = {("changed", name, "") for name in names}
        wait_until(lambda: changes() == wanted, 3, lambda: f"{changes()} is {wanted}")


if __name__ == "__main__":
    e2e.main()
