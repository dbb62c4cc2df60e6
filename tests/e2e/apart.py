"""Tests files and directories that several hosts change without knowing of each other: nothing is lost, each has one
place, and there are siblings only where two hosts have written different things."""
import hashlib
import os
import shutil

import lab as e2e
from lab import LabTest, must, read, wait_until, write

MENDED = 15  # seconds: a mender waits for what else arrives, and another one takes over from one that died


def in_short(data):
    return data.decode() if len(data) < 100 else f"{len(data)} bytes, {hashlib.sha256(data).hexdigest()[:8]}"


def tree(top):
    """Returns the files below `top` with what they hold, in short, and the empty directories."""
    found = {}
    for folder, folders, files in os.walk(top):
        for name in files:
            found[os.path.relpath(os.path.join(folder, name), top)] = in_short(read(os.path.join(folder, name)))
        if not folders and not files and folder != top:
            found[os.path.relpath(folder, top) + "/"] = ""
    return found


class Apart(LabTest):
    def tearDown(self):
        self.lab.heal()

    def make(self, files):
        for name, data in files.items():
            os.makedirs(os.path.dirname(self.path(1, name)), exist_ok=True)
            write(self.path(1, name), data)
        self.all_show({name: in_short(data.encode()) for name, data in files.items()})

    def all_show(self, *allowed):
        """Waits until all hosts show the same one of these trees."""
        def same():
            trees = [tree(self.path(host)) for host in self.lab.each()]
            return trees[0] in allowed and all(t == trees[0] for t in trees)
        wait_until(same, MENDED, lambda: f"{allowed}: {[tree(self.path(h)) for h in self.lab.each()]}")

    def apart(self, on_1, on_3):
        """Makes one change on each side of a cut."""
        self.lab.cut(3)
        on_1()
        on_3()
        self.lab.heal()


class Files(Apart):
    def test_moved_here_and_edited_there(self):
        large = "large " * 50_000
        self.make({"a": "a", "b": "b", "c": "c", "large": large, "to/other": "other"})

        def move():
            for name, to in (("a", "a2"), ("b", "to/b"), ("c", "to/c"), ("large", "to/large")):
                os.rename(self.path(1, name), self.path(1, to))

        def edit():
            write(self.path(3, "a"), "edited")
            write(self.path(3, "b~"), "saved")
            os.rename(self.path(3, "b~"), self.path(3, "b"))
            os.chmod(self.path(3, "c"), 0o600)
            write(self.path(3, "large"), large.upper())
        self.apart(move, edit)
        self.all_show({"a2": "edited", "to/b": "saved", "to/c": "c", "to/large": in_short(large.upper().encode()),
                       "to/other": "other"})
        for host in self.lab.each():
            self.assertEqual(os.stat(self.path(host, "to/c")).st_mode & 0o777, 0o600)

    def test_a_day_of_saves_meets_a_move_and_a_mode(self):
        self.make({"a": "a", "b": "b"})

        def tidy():
            for name in "ab":
                os.chmod(self.path(1, name), 0o600)
                os.rename(self.path(1, name), self.path(1, name + "2"))

        def save():
            for number in range(1, 501):
                write(self.path(3, "a"), f"a {number}")
                write(self.path(3, "new"), f"b {number}")
                os.rename(self.path(3, "new"), self.path(3, "b"))
        self.apart(tidy, save)
        self.all_show({"a2": "a 500", "b2": "b 500"})
        for name in ("a2", "b2"):
            self.assertEqual(os.stat(self.path(3, name)).st_mode & 0o777, 0o600)

    def test_edits_follow_files_that_are_renumbered(self):
        self.make({str(n): f"photo {n}" for n in range(30)})
        self.apart(lambda: [os.rename(self.path(1, str(n)), self.path(1, str(n + 1))) for n in reversed(range(30))],
                   lambda: [write(self.path(3, str(n)), f"edited {n}") for n in range(30) if n % 3])
        self.all_show({str(n + 1): f"edited {n}" if n % 3 else f"photo {n}" for n in range(30)})

    def test_an_empty_new_file_gives_way(self):
        self.apart(lambda: write(self.path(1, "note"), "text"), lambda: write(self.path(3, "note"), ""))
        self.all_show({"note": "text"})

    def test_moved_to_two_places(self):
        self.make({"a": "a", "b": "b", "to/other": "other"})

        def move(host, a, b):
            os.rename(self.path(host, "a"), self.path(host, a))
            os.rename(self.path(host, "b"), self.path(host, b))
        self.apart(lambda: move(1, "a1", "to/b1"), lambda: move(3, "to/a3", "b3"))
        self.all_show({"to/a3": "a", "b3": "b", "to/other": "other"})

    def test_moved_over_two_files(self):
        self.make({"a": "a", "to/b": "b", "to/c": "c"})
        self.apart(lambda: os.rename(self.path(1, "a"), self.path(1, "to/b")),
                   lambda: os.rename(self.path(3, "a"), self.path(3, "to/c")))
        self.all_show({"to/b": "a", "to/c": "a"})

    def test_moved_here_edited_there_and_replaced(self):
        self.make({"a": "a", "to/other": "other"})

        def move():
            os.rename(self.path(1, "a"), self.path(1, "to/a"))
            write(self.path(1, "a"), "new")
        self.apart(move, lambda: write(self.path(3, "a"), "edited"))
        self.all_show({"a": "new", "to/a": "edited", "to/other": "other"})

    def test_moved_here_and_written_to_there_without_a_cut(self):
        self.make({"log": "one\n", "to/other": "other"})
        with open(self.path(3, "log"), "a") as log:
            log.write("two\n")
            log.flush()
            os.rename(self.path(1, "log"), self.path(1, "to/log"))
            wait_until(lambda: not os.path.exists(self.path(3, "log")), 5, "host 3 knows of the move")
            log.write("three\n")
        self.all_show({"to/log": "one\ntwo\nthree\n", "to/other": "other"})

    def test_attributes_are_no_conflict(self):
        self.make({"edited": "before", "removed": "before", "both": "before"})

        def one():
            write(self.path(1, "edited"), "after")
            os.unlink(self.path(1, "removed"))
            os.chmod(self.path(1, "both"), 0o640)

        def three():
            os.chmod(self.path(3, "edited"), 0o755)
            os.chmod(self.path(3, "removed"), 0o755)
            os.utime(self.path(3, "both"), (1_000_000_000, 1_000_000_000))
        self.apart(one, three)
        self.all_show({"edited": "after", "both": "before"})
        for host in self.lab.each():
            self.assertEqual(os.stat(self.path(host, "edited")).st_mode & 0o777, 0o755)
            both = os.stat(self.path(host, "both"))
            self.assertEqual((both.st_mode & 0o777, both.st_mtime), (0o640, 1_000_000_000))


class Directories(Apart):
    def test_removed_here_and_written_into_there(self):
        self.make({"d/old": "old", "d/deep/old": "old"})

        def writes():
            write(self.path(3, "d/new"), "new")
            write(self.path(3, "d/deep/old"), "edited")
        self.apart(lambda: shutil.rmtree(self.path(1, "d")), writes)
        self.all_show({"d/new": "new", "d/deep/old": "edited"})
        must("rm", "-r", self.path(2, "d"))
        self.all_show({})

    def test_removed_without_a_cut_while_a_program_works_inside(self):
        self.make({"d/old": "old"})
        inside = os.open(self.path(3, "d"), os.O_DIRECTORY)
        try:
            shutil.rmtree(self.path(1, "d"))
            with open(os.open("new", os.O_CREAT | os.O_WRONLY, dir_fd=inside), "w") as file:
                file.write("new")
        finally:
            os.close(inside)
        self.all_show({"d/new": "new"})

    def test_the_remover_works_on_in_a_directory_that_is_back(self):
        self.make({"d/old": "old"})
        inside = os.open(self.path(1, "d"), os.O_DIRECTORY)  # the kernel keeps the old inode, and makes no names in it
        try:
            self.apart(lambda: shutil.rmtree(self.path(1, "d")), lambda: write(self.path(3, "d/new"), "new"))
            self.all_show({"d/new": "new"})
            write(self.path(1, "d/more"), "more")
        finally:
            os.close(inside)
        self.all_show({"d/new": "new", "d/more": "more"})

    def test_made_again_here_and_written_into_there(self):
        self.make({"d/old": "old"})

        def again():
            shutil.rmtree(self.path(1, "d"))
            os.mkdir(self.path(1, "d"))
            write(self.path(1, "d/again"), "again")
        self.apart(again, lambda: write(self.path(3, "d/new"), "new"))
        self.all_show({"d/again": "again", "d/new": "new"})

    def test_moved_to_two_places(self):
        self.make({"d/file": "file", "to/file": "file"})

        def move():
            os.rename(self.path(3, "d"), self.path(3, "to/d"))
            write(self.path(3, "to/d/new"), "new")
        self.apart(lambda: os.rename(self.path(1, "d"), self.path(1, "e")), move)
        self.all_show({"to/d/file": "file", "to/d/new": "new", "to/file": "file"})

    def test_moved_into_each_other(self):
        self.make({"x/deep/in_x": "x", "y/in_y": "y"})
        self.apart(lambda: os.rename(self.path(1, "x"), self.path(1, "y/x")),
                   lambda: os.rename(self.path(3, "y"), self.path(3, "x/deep/y")))
        self.all_show({"y/x/deep/in_x": "x", "y/in_y": "y"}, {"x/deep/in_x": "x", "x/deep/y/in_y": "y"})

    def test_moved_into_each_other_without_a_cut(self):
        self.make({"x/in_x": "x", "y/in_y": "y"})
        os.rename(self.path(1, "x"), self.path(1, "y/x"))
        with self.assertRaises(OSError):
            os.rename(self.path(3, "y"), self.path(3, "x/y"))
        self.all_show({"y/x/in_x": "x", "y/in_y": "y"})

    def test_moved_here_and_removed_there(self):
        self.make({"d/old": "old", "d/other": "other", "file": "file"})
        self.apart(lambda: os.rename(self.path(1, "d"), self.path(1, "e")), lambda: shutil.rmtree(self.path(3, "d")))
        self.all_show({"file": "file"})

    def test_a_host_dies_before_it_has_mended(self):
        self.make({"d/old": "old"})
        self.apart(lambda: shutil.rmtree(self.path(1, "d")), lambda: write(self.path(3, "d/new"), "new"))
        for host in self.lab.each():
            self.lab.lab("kill", host)
            self.lab.lab("start", host)
        self.all_show({"d/new": "new"})


if __name__ == "__main__":
    e2e.main()
