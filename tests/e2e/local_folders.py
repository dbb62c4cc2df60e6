"""Tests `kinfs local` as an ordinary user, who has the mounts and no socket."""
import errno
import json
import os
import re
import shlex
import shutil
import subprocess

import lab as e2e
from joining import ATTENTION, DONE, REFUSED, USAGE
from lab import LabTest, read, run, wait_until, write
from watchers import Watcher

ANNA, BERT = 5001, 5002
DESCRIBE = "find . -printf '%p %y %m %U %s %T@ %l\\n' -type f -exec cksum {} ';' | sort"


class WithLocalFolders(LabTest):
    hosts = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        os.chmod(cls.lab.directory, 0o755)
        shutil.copy(shutil.which(e2e.program("kinfs")), cls.lab.directory)  # the build may lie in a private folder
        for host in cls.lab.each():
            wait_until(lambda: e2e.kinfs("local", "--name", "x", cls.lab.at(host)).returncode == DONE, 30, "it serves")

    def setUp(self):
        super().setUp()
        self.addCleanup(self.lab.heal)
        os.chown(self.path(1), ANNA, ANNA)
        wait_until(lambda: os.stat(self.path(2)).st_uid == ANNA, 5, "the new owner on host 2")

    def sh(self, host, line, code=DONE, user=ANNA):
        done = run("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "sh", "-ec",
                   f"PATH={self.lab.directory}:$PATH; {line}", cwd=self.path(host))
        text = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, text)
        return text

    def lists(self, host, folder, *names):
        path = self.path(host, folder)
        wait_until(lambda: os.path.isdir(path) and sorted(os.listdir(path)) == list(names), 15,
                   lambda: f"{names} in {folder!r} on host {host}: {self.sh(host, 'find .')}")

    def is_held_by(self, folder, *hosts, seen_on=None):
        for host in seen_on or self.lab.each():
            def holders():
                return json.loads(e2e.kinfs("local", "--list", "--json", self.path(host, folder)).stdout or "{}")
            wait_until(lambda: holders().get("hosts") == list(hosts), 10, lambda: f"{hosts}: {holders()}")

    def fill_on_both(self, folder):
        self.sh(1, f"kinfs local {folder}; echo 1 > {folder}/one")
        self.is_held_by(folder, "host1")
        self.sh(2, f"echo 2 > {folder}/two")
        self.is_held_by(folder, "host1", "host2")


class Near(WithLocalFolders):
    def test_links_and_attributes_are_moved_and_an_outer_conflict_stays(self):
        self.sh(1, "mkdir d; echo old > a.txt; ln a.txt d/a.txt; echo x > d/f; ln d/f d/g; setfattr -n user.a -v 1 d/f;"
                   "setfacl -m u:7:r d/f; chmod 444 d/f")
        wait_until(lambda: os.stat(self.path(2, "a.txt")).st_nlink == 2, 10, "the link on host 2")
        self.lab.cut(2)
        for host in self.lab.each():
            self.sh(host, f"echo {host} > a.txt")
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1, "d"))) == 4, 15, "the sibling")
        look = "cat a*.txt d/a*.txt; stat -c '%h %a' d/g; getfattr -dm - d/g"
        before = self.sh(1, look)
        self.sh(1, "kinfs local d")
        self.assertEqual(self.sh(1, look), before)

    def test_private_files_are_not_moved_into_an_open_folder(self):
        self.sh(1, "kinfs local d; chmod 755 d; mkdir -m 700 d.kinfs-shared; echo secret > d.kinfs-shared/f")
        self.assertIn("needs the owner, group, mode and ACL", self.sh(1, "kinfs local d", ATTENTION))
        self.assertEqual(self.sh(1, "ls d; cat d.kinfs-shared/f"), "secret\n")

    def test_a_rule_makes_new_folders_local(self):
        self.sh(1, "kinfs local --name cache .; mkdir -p p/cache/sub; seq 99999 > p/cache/sub/f; sync p/cache")
        self.is_held_by("p/cache", "host1")
        self.lists(2, "p/cache")
        with self.assertRaises(OSError) as refusal:
            os.rename(self.path(1, "p/cache/sub"), self.path(1, "p/sub"))
        self.assertEqual(refusal.exception.errno, errno.EXDEV)
        self.sh(1, "mv p/cache/sub/f p/cache/g; mv p/cache/g p; seq 99999 | cmp - p/g")
        self.lists(2, "p", "cache", "g")
        self.assertIn("named cache", self.sh(2, "kinfs local --list"))
        self.sh(1, "kinfs local --undo --name cache .; mkdir cache; touch cache/f")
        self.lists(2, "cache", "f")

    def test_patterns_agree_with_git(self):
        lines = ["*.egg-info", "/top", "doc/out/", "**/deep/er", "a/**/z", "all/**", "v?", "[xy]1", "\\#n", "s\\ ",
                 "t  ", "!keep.egg-info", "#c", *(f"other{i}/" for i in range(300))]
        write(self.path(1, ".gitignore"), "\r\n".join(lines))
        names = ["x.egg-info", "keep.egg-info", "top", "doc/out", "deep/er", "a/z", "a/b/c/z", "all", "all/in", "v1",
                 "v12", "x1", "z1", "#n", "#c", "s ", "s", "t", "other299"]
        paths = [above + name for above in ("", "sub/") for name in names]
        self.assertIn(".gitignore:2: /top", self.sh(1, "git init -q; kinfs local --from .gitignore"))
        quoted = shlex.join(paths)
        ignored = self.sh(1, f"mkdir -p {quoted}; HOME=. git check-ignore {quoted}").splitlines()
        listed = map(json.loads, self.sh(1, "kinfs local --list --json .").splitlines())
        self.assertCountEqual([os.path.relpath(one["path"], self.path(1)) for one in listed if one["kind"] == "folder"],
                              ignored)
        self.assertNotIn("pattern for", self.sh(1, "kinfs local --undo --from .gitignore; kinfs local --list ."))

    def test_lines_that_do_not_hold_are_named(self):
        write(self.path(1, ".stignore"), "// note\n!x/keep\n(?d)(?i)cache\n{a,b}/out/**\n.env\n../up\n#include more\n"
                                         "#include ../outside\n")
        write(self.path(1, "more"), "old\n#include more\n")
        said = self.sh(1, "mkdir old; touch .env; kinfs local --from .stignore", ATTENTION)
        for words in (":2: !x/keep (an exception", ":6: ../up (no path", ":8: #include", "\n  old/\n", "\n  .env\n"):
            self.assertIn(words, said)
        self.sh(1, "kinfs local --name '*.tmp' .; for d in CaChE p/b/out p/old x.tmp; do mkdir -p $d; touch $d/f; done")
        for folder in ("CaChE", "p/b/out", "p/old", "x.tmp"):
            self.is_held_by(folder, "host1", seen_on=[1, 2] if folder == "x.tmp" else [1])

    def test_an_exception_of_syncthing_holds_below_its_folder(self):
        write(self.path(1, "token"), "secret")
        self.sh(1, "printf '!/photos\\n#include token\\n*\\n' >.stignore")
        self.assertIn("another user", self.sh(1, "kinfs local --from .stignore", ATTENTION, user=0))
        self.sh(1, "mkdir -p photos/2026 other; touch photos/2026/lake other/f")
        self.is_held_by("other", "host1", seen_on=[1])
        self.lists(2, "photos/2026", "lake")

    def test_an_ignore_file_spares_the_folders_of_other_hosts(self):
        for top, name, line in (("a", ".stignore", "new"), ("b", ".gitignore", "*"), ("c", ".gitignore", "/old/**")):
            said = self.sh(1, f"mkdir -p {top}/old/y; cd {top}; echo '{line}' >{name}; kinfs local --from {name} || :")
            self.assertRegex(said, "if this host makes them.*\n  in ./: '?" + re.escape(line))
            wait_until(lambda: f"of host1: {line})" in self.sh(2, "kinfs local --list ."), 10, "the pattern")
            self.sh(2, f"mkdir {top}/old/new; touch {top}/old/new/f")
            self.lists(1, f"{top}/old/new", "f")
            self.sh(1, f"mkdir {top}/old/y/new; touch {top}/old/y/new/f")
            self.is_held_by(f"{top}/old/y/new", "host1", seen_on=[1])
        self.assertIn("--host", self.sh(2, "! kinfs local --undo --name new a"))
        self.sh(1, "kinfs local --undo --name '*' b; kinfs local --undo --from c/.gitignore")
        self.sh(2, "kinfs local --undo --host host1 --name new a")
        wait_until(lambda: "pattern for" not in self.sh(2, "kinfs local --list ."), 10, "no pattern is left")

    def test_the_patterns_of_one_host_and_of_all_do_not_lift_each_other(self):
        self.sh(1, "printf '*\\n!keep/\\n' >.gitignore; kinfs local --from .gitignore || :;"
                   "kinfs local --name '!own/' .; mkdir own keep; touch own/f keep/f")
        self.is_held_by("own", "host1", seen_on=[1])
        self.lists(2, "keep", "f")
        self.assertIn("new folders: out/", self.sh(
            1, "cd keep; echo out/ >.stignore; kinfs local --name out/ .; kinfs local --from .stignore;"
               "kinfs local --undo --from .stignore; kinfs local --list ."))

    def follow_status(self, host, count):
        """Runs the commands that the status gives for this test's folder, once there are so many."""
        def commands():
            notices = "".join(one for one in self.lab.status(host)["notices"] if self.path(host) in one)
            return re.findall("`(kinfs local --undo .*?)`", notices)
        wait_until(lambda: len(commands()) == count, 10, commands)
        self.assertNotIn("local_pattern", [one["kind"] for one in self.lab.status(host)["problems"]])
        self.assertNotIn(self.folder, self.sh(host, "kinfs status || :", user=BERT))
        self.sh(host, "; ".join(commands()))
        wait_until(lambda: not commands(), 10, commands)

    def test_status_leads_back_from_a_pattern_over_shared_folders(self):
        self.sh(1, "mkdir -p p/photos; kinfs local --name '*' p; mkdir -p p/photos/new/in; touch p/photos/new/in/f;"
                   "mv p 'p q'")
        self.follow_status(1, 2)
        self.lists(2, "p q/photos/new/in", "f")
        self.sh(1, "kinfs local --name '[pP]hoto*[sS]' .; touch .stignore")
        self.follow_status(2, 1)

    def fill_apart(self):
        """Host 1 ignores p/d, and both hosts have a file there."""
        self.sh(1, "echo d >.stignore; kinfs local --from .stignore; mkdir -p p/d; echo 1 >p/d/secret")
        self.lists(2, "", ".stignore", "p")
        self.sh(2, "mkdir -p p/d; echo 2 >p/d/photo")
        self.assertNotIn("p/d", self.sh(2, "kinfs local --list ."))
        wait_until(lambda: "p/d (other hosts share" in self.sh(1, "kinfs local --list ."), 10, "the covered name")
        self.lists(1, "p/d", "secret")

    def test_what_other_hosts_write_into_an_ignored_folder_is_shared(self):
        self.fill_apart()
        self.sh(1, "rm -r p/d; rm -rf p/d; mkdir p/d; touch p/d/later")
        self.sh(2, "rm p/d/photo")
        self.assertIn("is local on this host", self.sh(1, "kinfs forget p/d", REFUSED))
        wait_until(lambda: self.sh(2, "kinfs restore p/d/photo || :") and os.listdir(self.path(2, "p/d")), 10, "photo")
        self.lists(2, "p/d", "photo")
        self.sh(1, "kinfs local --undo p/d")
        for host in self.lab.each():
            self.lists(host, "p/d", "later", "photo")
            self.lists(host, "p", "d")

    def test_forgetting_above_an_ignored_folder_spares_unseen_files(self):
        self.fill_apart()
        self.sh(2, "echo 3 >p/key; kinfs snapshot create unseen p; rm p/d/photo p/key; kinfs sync .")
        self.addCleanup(self.sh, 2, "kinfs snapshot remove unseen .")
        said = [self.sh(1, f"{before}; kinfs forget p 2>&1") for before in (":", "rm -r p/d")]
        self.sh(2, "kinfs restore p/d/photo; rm p/d/photo; kinfs restore p/d/photo --at unseen")
        self.sh(2, "kinfs restore p/key || :; kinfs restore p/key --at unseen || :; test ! -e p/key")
        for words in said:
            self.assertIn("Their history stays", words)

    def test_removals_above_an_ignored_folder_spare_unseen_files(self):
        self.fill_apart()
        self.sh(2, "rm -r p")
        self.lists(1, "", ".stignore", "p")
        self.lists(2, "", ".stignore")
        self.sh(2, "mkdir -p p/d; touch p/d/photo")
        wait_until(lambda: "p/d (other hosts share" in self.sh(1, "kinfs local --list ."), 10, "the covered name")
        self.sh(1, "cat p/d/secret; rm -r p")
        self.lists(1, "", ".stignore", "p")
        self.lists(1, "p")
        self.sh(1, "kinfs local --undo p/d")
        self.lists(1, "p", "d")
        self.lists(1, "p/d", "photo")

    def test_snapshot_count_and_export_know_both_sides_of_an_ignored_folder(self):
        self.fill_apart()
        self.assertIn("p/d", self.sh(1, "kinfs snapshot create apart ."))
        self.sh(2, "echo 3 >p/d/photo")
        for host in (2, 1):
            self.lab.kinfs(host, "sync").check_returncode()
        self.assertIn("local folder", self.sh(1, "kinfs restore --at apart p", REFUSED))
        for host, name in ((1, "secret"), (2, "photo")):
            self.assertIn(f"host{host}".encode(), self.lab.kinfs(host, "copies", self.path(host, "p/d/" + name)).stdout)
        self.lab.lab("kill", 1)
        self.addCleanup(self.lab.lab, "start", 1)
        out = os.path.join(self.lab.directory, "exported")
        e2e.kinfs("export", self.lab.state("host1", "data"), out).check_returncode()
        self.assertEqual([read(f"{out}/{self.folder}/p/{name}") for name in ("d.+this-host/secret", "d/photo")],
                         [b"1\n", b"3\n"])

    def test_a_cache_that_is_renamed_into_place_is_local(self):
        self.sh(1, "kinfs local target")
        for build in range(4):  # the first one replaces an empty folder
            if build > 0:
                self.sh(1, "rm -r target/*")
                self.is_held_by("target")
                self.sh(1, "rmdir target")
            said = self.sh(1, f"mkdir targetX; cd targetX; echo {build} >TAG; mv -T ../targetX ../target; mkdir debug; "
                              "echo more >>TAG; cat ../target/TAG")
            self.assertEqual(said, f"{build}\nmore\n")
            self.is_held_by("target", "host1")
        self.lists(1, "target", "TAG", "debug")
        self.lists(2, "", "target")
        self.lists(2, "target")

    def test_a_slow_removal_succeeds_although_a_folder_comes_back(self):
        self.sh(1, "mkdir -p p/q")
        self.fill_on_both("p/q/d")
        self.sh(1, "rm -r p/q")
        for host in self.lab.each():  # host 2 lacks the folder from the removal's arrival until it has come back
            self.lab.kinfs(host, "sync").check_returncode()
        self.lists(2, "p/q", "d")
        self.is_held_by("p/q/d", "host2", seen_on=[2])
        self.sh(2, "touch p/q/shared")
        self.lists(1, "p/q", "shared")
        self.assertIn("not empty", self.sh(1, "rmdir p", ATTENTION))
        self.sh(1, "rm p/q/shared")
        self.lists(1, "p")
        self.sh(1, "rmdir p")
        self.is_held_by("p/q/d", "host2", seen_on=[2])
        self.lists(2, "p/q/d", "two")

    def test_a_folder_goes_there_and_back_unchanged(self):
        self.sh(1, "mkdir -m 750 d d/closed; cd d; seq 99999 > big; echo a > closed/f; ln -s nowhere link; "
                   "mkfifo pipe; truncate -s 1M hole; chmod 444 closed/f; chmod 555 closed")
        before = self.sh(1, f"cd d; {DESCRIBE}")
        self.assertEqual(self.sh(1, f"kinfs local d >/dev/null; cd d; {DESCRIBE}"), before)
        self.is_held_by("d", "host1")
        self.lists(2, "d")
        self.assertEqual(self.sh(1, f"kinfs local --undo d >/dev/null; cd d; {DESCRIBE}"), before)
        self.lists(2, "d", "big", "closed", "hole", "link", "pipe")
        self.lab.agree(["d"], self.folder)

    def test_a_move_or_removal_leaves_the_files_of_another_host(self):
        self.sh(1, "mkdir -p p/d")
        self.fill_on_both("p/d")
        self.assertEqual(self.lab.conflicts(1, self.folder), (0, ""))
        self.sh(1, "rm -r p/d; mkdir -p p/d; touch p/d/new; mv p/d p/e")
        self.lists(2, "p/e", "two")
        self.sh(1, "rm -r p")
        for host in 1, 2:  # a laptop gets the removal later, and then takes a moment to bring its folder back
            self.lab.kinfs(host, "sync").check_returncode()
        self.lists(2, "p/e", "two")
        self.is_held_by("p/e", "host2", seen_on=[2])
        self.sh(2, "grep 2 p/e/two; rm p/e/two")
        self.lab.agree([], self.folder, 15)

    def test_undo_leaves_the_files_of_another_host(self):
        self.fill_on_both("d")
        self.sh(2, "echo other > d/one")
        self.sh(1, "kinfs local --undo d")
        self.is_held_by("d.kinfs-local", "host2", seen_on=[2])
        self.lists(2, "d", "one")
        self.assertIn("d.kinfs-local/one differs", self.sh(2, "kinfs local --undo d", ATTENTION))
        self.sh(2, "mv d.kinfs-local/one d.kinfs-local/mine; kinfs local --undo d")
        self.lab.hold({"one": "1\n", "two": "2\n", "mine": "other\n"}, f"{self.folder}/d")
        self.lab.agree(["d"], self.folder)

    def test_the_edits_of_a_host_that_was_away_come_back(self):
        self.sh(1, "mkdir d; echo old > d/f")
        self.lab.hold({"f": "old\n"}, f"{self.folder}/d")
        self.lab.cut(2)
        self.sh(2, "echo edit >> d/f; echo new > d/g")
        self.sh(1, "kinfs local d")
        self.lab.heal()
        self.lists(2, "d.kinfs-shared", "f", "g")
        self.lists(2, "d")
        self.assertEqual(self.sh(2, "kinfs local d >/dev/null; cat d/*"), "old\nedit\nnew\n")
        self.assertEqual(self.sh(1, "cat d/*"), "old\n")

    def test_a_move_is_continued_and_spares_open_files(self):
        os.mkdir(self.path(1, "d"))
        files = {f"f{number}": os.urandom(20000) for number in range(30)}
        for name, data in files.items():
            write(self.path(1, "d", name), data)
        with open(self.path(1, "d/f9"), "ab"):
            with subprocess.Popen([e2e.program("kinfs"), "local", self.path(1, "d")]) as first:
                wait_until(lambda: os.path.exists(self.path(1, "d.kinfs-shared")), 10, "the move begins")
                first.kill()
            self.assertIn("f9 is open for writing", self.sh(1, "kinfs local d", ATTENTION, user=0))
        self.sh(1, "kinfs local d", user=0)
        self.assertEqual({name: read(self.path(1, "d", name)) for name in os.listdir(self.path(1, "d"))}, files)
        self.lab.agree(["d"], self.folder)

    def test_refusals(self):
        self.sh(1, "chmod 777 .; mkdir d; touch file; kinfs local l")
        for words, user, code, text in (
                ("d", BERT, REFUSED, "another user"), ("--name n d", BERT, REFUSED, "only the owner"),
                ("file", ANNA, REFUSED, "Not a directory"), ("l/below", ANNA, REFUSED, "lies in a local folder"),
                ("..", 0, REFUSED, "top of a mount"), ("../..", ANNA, REFUSED, "in no mount"),
                ("--name a/b d", ANNA, REFUSED, "without a slash"), ("--undo d", ANNA, ATTENTION, "not a local folder"),
                ("--undo --name n d", ANNA, ATTENTION, "no rule"), ("", ANNA, USAGE, "needs a folder")):
            self.assertIn(text, self.sh(1, f"kinfs local {words}", code, user))
        self.assertIn("is local", self.sh(1, "kinfs local own", user=BERT))
        self.lists(1, "", "d", "file", "l", "own")


class Roaming(Near):
    options = ("--roaming",)  # host 1 is near


class Removed(WithLocalFolders):
    """Host 1 removes a project, and host 2 has a file in its local folder."""

    def setUp(self):
        super().setUp()
        self.sh(1, "kinfs local --name cache .; mkdir -p app/lib/cache; echo 1 | tee app/lib/code app/lib/cache/one")
        self.is_held_by("app/lib/cache", "host1")
        self.sh(2, "echo 2 >app/lib/cache/two")
        self.is_held_by("app/lib/cache", "host1", "host2")
        self.remove()

    def remove(self):
        self.sh(1, "rm -r app")
        self.lists(2, "app/lib", "cache")
        self.is_held_by("app/lib/cache", "host2", seen_on=[2])
        self.lab.kinfs(1, "sync").check_returncode()
        self.lists(1, "")

    def test_it_stays_away_and_is_the_same_folder_when_it_is_made_again(self):
        self.sh(1, "mkdir app app/lib; touch app/lib/new")
        self.lists(2, "app/lib", "cache", "new")
        self.lists(1, "app/lib", "new")
        self.sh(1, "mkdir app/lib/cache; touch app/lib/cache/one")
        self.is_held_by("app/lib/cache", "host1", "host2")
        self.lab.agree(["app"], self.folder)
        self.lists(2, "app/lib/cache", "two")

    def test_a_moved_folder_is_the_same_too(self):
        self.sh(1, "mkdir -p app/lib; mv app/lib app/moved")
        self.lists(2, "app", "moved")
        self.sh(1, "touch app/moved/old")
        self.lists(2, "app/moved", "cache", "old")
        self.sh(1, "rm -r app/moved")
        self.lists(2, "app/moved", "cache")
        self.is_held_by("app/moved/cache", "host2", seen_on=[2])
        self.lab.kinfs(1, "sync").check_returncode()
        self.sh(1, "mkdir app/moved; touch app/moved/new")
        self.lists(2, "app/moved", "cache", "new")
        self.lists(2, "app", "moved")

    def test_anything_else_takes_the_name_without_a_conflict(self):
        for line in ("echo new >app", "mkdir -m 700 app", "mkdir other; mv other app", "ln -s x app"):
            self.sh(1, line)
            wait_until(lambda: len(os.listdir(self.path(2))) == 2, 15, line)
            self.assertEqual(self.sh(2, "test ! -e app/lib; cat app.+*/lib/cache/two"), "2\n")
            self.lists(1, "", "app")
            for host in self.lab.each():
                self.assertEqual(self.lab.conflicts(host, self.folder), (0, ""))
            self.sh(1, "rm -r app")
            self.lists(2, "", "app")
            self.lists(1, "")

    def test_a_shared_file_brings_it_back_for_all_and_watchers_hear_of_that(self):
        watcher = Watcher(self, self.path(1))
        self.sh(2, "touch app/lib/late")
        watcher.expect("CREATE app/")
        self.lists(1, "app/lib", "late")
        self.sh(2, "rm app/lib/late")
        watcher.expect("DELETE app/")
        self.lists(1, "")
        self.sh(2, "rm app/lib/cache/two")
        self.lab.agree([], self.folder, 15)

    def test_a_restore_brings_it_back_at_once(self):
        self.assertEqual(self.sh(1, "kinfs restore app >/dev/null 2>&1; cat app/lib/code"), "1\n")
        self.lists(2, "app/lib", "cache", "code")
        self.lists(2, "app/lib/cache", "two")
        self.remove()
        self.sh(2, "kinfs restore app/lib/code")
        self.lists(1, "app/lib", "code")


class RemovedBesideALaptop(Removed):
    options = ("--roaming",)


class Surprises(WithLocalFolders):
    def named(self, host, user=ANNA):
        """Returns the words of the status about this test's folder, and whether they ask for attention."""
        line = f"KINFS_SOCKET={self.lab.state(f'host{host}', 'kinfsd.sock')} " if user == 0 else ""
        status = json.loads(self.sh(host, line + "kinfs status --json || :", user=user))
        found = [(one["words"], True) for one in status["problems"]] + [(one, False) for one in status["notices"]]
        return [one for one in found if self.path(host) in one[0]]

    def names(self, host, count):
        for user in (0, ANNA):
            wait_until(lambda: len(self.named(host, user)) == count, 10, lambda: self.named(host, user))
        return self.named(host)

    def test_a_folder_that_has_left_its_rule_is_named_until_it_is_shared_or_meant(self):
        self.sh(1, "mkdir -p paper/part 'old work'; kinfs local --name out paper; mkdir paper/out paper/part/out;"
                   "touch paper/out/a paper/part/out/b")
        self.is_held_by("paper/part/out", "host1")
        self.names(1, 0)
        self.sh(1, "mv paper/out 'old work/sent'; mv paper/part 'old work'")
        (part, _), (sent, needs_attention) = self.names(1, 2)
        self.assertFalse(needs_attention)
        self.names(2, 0)
        self.assertEqual(len(self.named(1, BERT)), 2)
        self.sh(1, "chmod 711 'old work'")
        self.assertEqual(self.named(1, BERT), [])
        self.assertNotIn("sent", self.sh(1, "kinfs local --list .", user=BERT))
        self.assertIn(sent, self.sh(1, "kinfs local --list 'old work'"))
        self.sh(1, re.findall("`(.*?)`", sent)[0] + ";" + re.findall("`(.*?)`", part)[1])
        self.names(1, 0)
        self.lists(2, "old work/sent", "a")
        self.lists(2, "old work/part/out")

    def test_a_tracked_file_needs_attention_on_each_host(self):
        self.sh(1, "kinfs local --name logs .; git init -q app; cd app; mkdir -p logs src/logs src/logs2;"
                   "touch logs/a src/logs/view.js src/logs2/b; HOME=. git add src/logs2")
        self.is_held_by("app/src/logs", "host1")
        self.names(1, 0)
        self.sh(1, "HOME=. git -C app add src")
        [(words, needs_attention)] = self.names(1, 1)
        self.assertTrue(needs_attention)
        self.assertIn("src/logs/view.js", self.sh(1, "kinfs status", ATTENTION))
        self.assertIn("` on host1;", self.names(2, 1)[0][0])
        self.sh(1, "chmod 700 app/.git")
        self.assertEqual(self.named(1, BERT), [])
        self.sh(1, "cp app/.git/index index; echo damaged >app/.git/index")
        self.assertIn("cannot be read", self.names(1, 1)[0][0])
        self.sh(1, "mv index app/.git/index;" + re.findall("`(.*?)`", words)[0])
        self.names(1, 0)
        self.lists(2, "app/src/logs", "view.js")

    def test_status_names_ten_and_the_list_names_all(self):
        self.addCleanup(self.sh, 1, "rm -r moved")
        self.sh(1, "mkdir p; kinfs local --name 'out*' p; mkdir p/in; cd p/in;"
                   "for i in $(seq 300); do mkdir out$i; : >out$i/f; done; cd ../..; mv p/in moved")
        wait_until(lambda: self.sh(1, "kinfs local --list .").count("is still local") == 300, 20, "all are named")
        self.names(1, 10)
        self.assertIn("`kinfs local --list` checks all", self.sh(1, "kinfs status || :"))


if __name__ == "__main__":
    e2e.main()
