"""Tests the history as people use it: kinfs history, log, restore and forget, and the folder .kinfs.

KINFS_HISTORY_FILES is the size of the trees that are restored (60)."""
import errno
import glob
import json
import os
import re
import shlex
import shutil
import stat
import subprocess
import time
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import LabTest, must, read, run, wait_until, write
from room import MIB, Shortly

FILES = int(os.environ.get("KINFS_HISTORY_FILES", "60"))
ANNA, BERT = 5001, 5002


def now():
    return "@{}.{:09}".format(*divmod(time.time_ns(), 10**9))


def kinfs(*words):
    return must(e2e.program("kinfs"), *words, timeout=60 + FILES // 10).decode()


def moment():
    """Returns a time after which no change is a mere step of an earlier save."""
    then = now()
    wait_until(lambda: time.time() > float(then[1:]) + 0.1, 1, "a tenth of a second has passed")
    return then


def undo(said):
    return kinfs(*shlex.split(said.split("To undo this, run: kinfs ")[1]))


def make_tree(top):
    for number in range(FILES):
        path = f"{top}/{number % 3}/{number // 300}/file {number}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        write(path, os.urandom(2 * MIB if number % 500 == 7 else number * 997 % 20_000))
        os.chmod(path, (0o644, 0o600, 0o755)[number % 3])
    write(f"{top}/linked", "two names")
    os.link(f"{top}/linked", f"{top}/0/linked too")
    os.setxattr(f"{top}/linked", "user.colour", b"green")
    must("setfacl", "-m", f"u:{BERT}:r", f"{top}/linked", f"{top}/1")
    os.symlink("linked", f"{top}/symbolic")
    os.mkfifo(f"{top}/fifo")
    write(f"{top}/sparse", "begin")
    os.truncate(f"{top}/sparse", 3 * MIB)
    os.mkdir(f"{top}/empty", 0o500)
    os.chown(f"{top}/2", ANNA, ANNA)


def state_of(top):
    out = {}
    for folder, _, files in os.walk(top):
        for path in [folder] + [os.path.join(folder, name) for name in files]:
            st = os.lstat(path)
            content = (hash(read(path)), st.st_nlink) if stat.S_ISREG(st.st_mode) else None
            more = os.readlink(path) if stat.S_ISLNK(st.st_mode) else {
                name: os.getxattr(path, name) for name in os.listxattr(path)}
            out[os.path.relpath(path, top)] = (st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns, content, more)
    return out


class Past(LabTest):
    def tearDown(self):
        self.lab.heal()

    def past(self, host, view, *names):
        return self.lab.at(host, ".kinfs", view, self.folder, *names)

    def log(self, host, name):
        return [json.loads(line) for line in e2e.kinfs("log", "--json", self.path(host, name)).stdout.splitlines()]

    def shell(self, line, host=1):
        return must("sh", "-ec", line, cwd=self.path(host)).decode().split()

    def same(self, top, wanted):
        found = state_of(top)
        self.assertEqual({name: (found.get(name), wanted.get(name)) for name in {*found, *wanted}
                          if found.get(name) != wanted.get(name)}, {})

    def by(self, user, line, host=1):
        os.chmod(self.lab.directory, 0o755)
        return run("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "sh", "-ec", line,
                   cwd=self.path(host))

    def anna(self, line, host=1):
        """Returns a time after her commands."""
        done = self.by(ANNA, line, host)
        self.assertEqual(done.returncode, 0, done.stderr)
        return moment()

    def words_for(self, user, *views):
        """Returns what the user can read in these views, by listing them or by knowing all paths."""
        tops = [self.past(1, view) for view in views]
        paths = [os.path.join(folder, name) for top in tops for folder, _, names in os.walk(top) for name in names]
        return set(self.by(user, "grep -rh . " + shlex.join(tops + paths)).stdout.decode().split())


class Near(Past):
    def test_other_users_need_the_rights_of_now(self):
        os.chown(self.path(1), ANNA, ANNA)
        link = "ln d/f g; rm g; "
        closed = ["chmod 700 d", "chmod 600 d/f", f"setfacl -m u:{BERT}:- d", f"setfacl -m u:{BERT}:- d/f",
                  "mv d safe/in", "mv d/f safe/in", "mv d/f safe/f; : > d/f", ": > safe/f; mv d/f safe/f",
                  "mv d/f g; sed -i p g; chmod 600 g", "chmod 600 d/f; rm d/f", "chmod 700 d; rm -r d",
                  "mv d safe; rm -r safe", "mv d/f safe; rm -r safe", "rm d/f; chmod 700 d", "ln d/f safe; rm d/f",
                  "ln d/f g; chmod 600 g", link + "mv d/f safe/in", link + "sed -i p d/f; chmod 600 d/f",
                  link + "mv d/f safe; rm safe/f", "mv d/f open/in; chmod 700 open",
                  link + "mv d/f d/f~; : > d/f; chmod 600 d/f d/f~", "mv d/f d/f.old; mv d/f.old safe"]
        still_open = [":", "rm -r d", "mv d open/in", "mv d/f open/in", "sed -i p d/f; chmod 775 d", "ln d/f safe",
                      link + "rm d/f", link + "sed -i p d/f", link + "mv d/f g", "mv d/f g; mv g d/f; rm d/f",
                      ": > d/f; chmod 700 d; chmod 755 d", "rm -r d; mkdir d", "mv d e; rm -r e",
                      "mv d/f d/f~; : > d/f; rm d/f~", link + "mv d/f d/f~; : > d/f; rm d/f~",
                      f"setfacl -m u:{BERT}:rx,o::- d d/f"]
        lines = {str(number): line for number, line in enumerate(closed + still_open)}
        then = self.anna(f"for n in {' '.join(lines)}; do mkdir -p $n/d $n/safe/in $n/open/in; chmod 700 $n/safe; "
                         "echo $n > $n/d/f; done; setfattr -n user.tag -v 1 1/d/f")
        self.assertEqual(self.words_for(BERT, f"at/{then}"), set(lines))
        self.anna("; ".join(f"(cd {number}; {line})" for number, line in lines.items()))
        for views in ([f"at/{then}"], [f"at/{then}", "versions", "removed"]):
            self.assertEqual({lines[n] for n in self.words_for(BERT, *views)}, set(still_open))
        self.assertEqual(self.words_for(ANNA, f"at/{then}"), set(lines))
        for line in ("ls 0/d", "stat 0/d/f", "getfattr -n user.tag 1/d/f", "stat 5/d/f"):
            self.assertEqual(self.by(BERT, f"cd {self.past(1, f'at/{then}')}; {line}").stdout, b"", line)

    def test_a_file_that_was_linked_is_forgotten(self):
        for step in ("echo secret > a", "ln a b; echo secret 2 > a", "rm a; mv b c", "sed -i s/2/3/ c", "mv c d",
                     "echo clean > d"):
            self.shell(step)
            moment()
        self.assertEqual(len({read(v["copy"]) for v in self.log(2, "d")}), 4)
        kinfs("forget", self.path(1, "d"))
        self.assertEqual({read(v["copy"]) for v in self.log(2, "")}, {b"clean\n"})

    def test_a_removed_tree_comes_back_on_a_new_disk(self):
        make_tree(self.path(1, "tree"))
        before = state_of(self.path(1, "tree"))
        must("rm", "-r", self.path(1, "tree"), timeout=600)
        self.assertEqual(os.listdir(self.past(2, "removed")), ["tree"])
        kinfs("restore", self.path(2, "tree"), "--to", self.lab.directory + "/copy")
        self.same(self.lab.directory + "/copy", before)
        self.lab.lab("kill", 3)
        shutil.rmtree(self.lab.state("host3", "data"))
        self.lab.lab("start", 3)
        wait_until(lambda: self.lab.status(3)["safe"], 300, "host 3 has all files")
        kinfs("restore", self.path(3, "tree"))
        self.same(self.path(3, "tree"), before)

    def test_an_overwritten_tree_comes_back_and_that_is_undone(self):
        make_tree(self.path(1, "tree"))
        before, then = state_of(self.path(1, "tree")), now()
        wait_until(lambda: time.time() > float(then[1:]) + 0.1, 1, "the empty file is no mere step of a save")
        for name in before:
            if stat.S_ISREG(before[name][0]):
                write(self.path(1, "tree", name), "encrypted")
        after = state_of(self.path(1, "tree"))
        self.same(self.past(2, f"at/{then}", "tree"), before)
        said = kinfs("restore", self.path(2, "tree"), "--at", then)
        self.same(self.path(2, "tree"), before)
        undo(said)
        self.same(self.path(2, "tree"), after)

    def test_one_file_comes_back_and_then_the_others(self):
        must("sh", "-ec", "mkdir -p a/b; echo 1 > a/b/one; echo 2 > a/b/two; chmod 700 a; rm -r a", cwd=self.path(1))
        kinfs("restore", self.path(1, "a/b/one"))
        self.assertEqual(os.listdir(self.path(1, "a/b")), ["one"])
        kinfs("restore", self.path(1, "a"))
        self.assertEqual(read(self.path(1, "a/b/two")), b"2\n")

    def test_attributes_come_back_and_later_files_stay(self):
        for name in ("a", "tagged"):
            write(self.path(1, name), "old")
        os.setxattr(self.path(1, "tagged"), "user.tag", b"1")
        os.rename(self.path(1, "a"), self.path(1, "b"))
        self.lab.hold({"b": "old", "tagged": "old"}, self.folder)
        then = now()
        wait_until(lambda: time.time() > float(then[1:]) + 0.1, 1, "the next change is no step of the last command")
        write(self.path(1, "a"), "new")
        os.removexattr(self.path(1, "tagged"), "user.tag")
        self.assertEqual(e2e.kinfs("restore", self.path(1, "a"), "--at", then).returncode, 1)
        kinfs("restore", self.path(1), "--at", then)
        self.assertEqual((read(self.path(1, "a")), os.getxattr(self.path(1, "tagged"), "user.tag")), (b"new", b"1"))

    def test_an_undo_removes_the_names_that_came_back(self):
        self.shell("mkdir -p d/sub d/kind; echo 1 | tee d/gone d/edited d/sub/f d/kind/f")
        first, then = state_of(self.path(1, "d")), moment()
        self.shell("rm -r d/gone d/sub d/kind; echo 2 | tee d/edited d/later d/kind")
        second = state_of(self.path(1, "d"))
        moment()
        said = kinfs("restore", self.path(1, "d"), "--exact", "--at", then)
        self.same(self.path(1, "d"), first)
        undo(said)
        self.same(self.path(1, "d"), second)
        undo(kinfs("restore", self.path(1, "d/sub/f")))
        self.assertEqual(self.shell("ls d"), ["edited", "kind", "later"])

    def test_a_restore_spares_what_the_history_would_not_keep(self):
        self.shell("mkdir cache; echo old | tee open cache/f")
        then = moment()
        self.shell("rm -r cache")
        kinfs("local", self.path(1), "--name", "cache")
        self.shell("mkdir -p cache new/cache; echo new | tee open cache/f new/cache/f")
        with open(self.path(1, "open"), "ab") as file:
            self.assertEqual(e2e.kinfs("restore", self.path(1), "--exact", "--at", then).returncode, 4)
            file.write(b"more\n")
        self.assertEqual(self.shell("cat open cache/f new/cache/f"), ["new", "more", "new", "new"])

    def test_hard_links_from_outside_stay(self):
        self.shell("mkdir d out; for f in edited gone other; do echo old > d/$f; ln d/$f out; done; ln d/edited d/a")
        then = moment()
        self.shell("echo new | tee d/edited mine; rm d/a d/gone d/other; ln mine d/other")
        moment()
        said = kinfs("restore", self.path(1, "d"), "--at", then)
        for one, other in (("a", "edited"), ("edited", "edited"), ("gone", "gone"), ("other", "other")):
            self.assertTrue(os.path.samefile(self.path(1, "d", one), self.path(1, "out", other)), one)
        self.assertEqual(self.shell("cat mine out/*"), ["new", "old", "old", "old"])
        undo(said)
        self.assertEqual(self.shell("cat d/* out/*"), ["new", "new", "new", "old", "old"])

    def test_a_host_that_stops_answering_is_named(self):
        for host in (1, 2):
            kinfs("history", self.path(host), "--days", "0")
            self.addCleanup(kinfs, "history", self.path(host), "--days", "30")
        self.shell("mkdir d; echo 1 | tee d/a d/b; rm d/a d/b", host=3)
        wait_until(lambda: self.log(1, "d/a"), 10, "host 3 tells its history")
        kinfs("restore", self.path(1, "d/a"))
        trace = self.lab.directory + "/trace"
        write(trace, "")
        slowly = ["strace", "-o", trace, "-e", "trace=ioctl", "-e", "inject=ioctl:delay_exit=2s"]
        with subprocess.Popen([*slowly, e2e.program("kinfs"), "restore", self.path(1, "d")],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as restore:
            wait_until(lambda: re.search(b"0xd7.*DELAYED", read(trace)), 20, "the restore has called all hosts")
            self.lab.cut(3)
            self.assertIn(b"host3 stopped answering", restore.communicate()[1])
        self.assertEqual(restore.returncode, 3)
        self.assertIn(b"no answer from host3", e2e.kinfs("log", self.path(1)).stderr)

    def test_a_folder_is_forgotten_with_few_orders(self):
        self.shell("for n in $(seq 100); do echo secret > $n; echo clean > $n; done")
        rows = self.lab.status(1)["disk"]["rows"]
        kinfs("forget", self.path(1))
        self.assertLess(self.lab.status(1)["disk"]["rows"] - rows, 20)
        self.assertEqual([v["state"] for v in self.log(2, "")], ["current"] * 100)

    def test_the_backups_of_an_editor_are_forgotten_too(self):
        must("sh", "-ec", "echo secret > key; mv key key.bak; echo clean > key; rm key.bak", cwd=self.path(1))
        kinfs("forget", self.path(1, "key"))
        self.assertEqual([read(v["copy"]) for v in self.log(2, "")], [b"clean\n"])

    def test_earlier_names_are_forgotten_but_not_their_other_files(self):
        self.shell("echo other > a; rm a; echo secret > a; sed -i s/t/ts/ a; mv a b; echo clean > b")
        kinfs("forget", self.path(1, "b"))
        self.assertEqual({read(v["copy"]) for v in self.log(2, "")}, {b"clean\n", b"other\n"})

    def test_the_same_content_is_forgotten_under_later_names(self):
        self.shell("mkdir d; echo 0 > d/c; echo secret > a; sync a; mv a b; mv b d/c")
        self.shell("echo old > e; sync e; mv e f; echo edit > f")
        kinfs("snapshot", "create", "moved", self.path(1))
        self.addCleanup(kinfs, "snapshot", "remove", "moved", self.path(1))
        self.shell("for text in 1 secret 2; do echo $text > d/c; done")
        for name in "ae":
            self.assertIn("forget their new names too", kinfs("forget", self.path(1, name)))
        self.assertEqual({read(v["copy"]) for v in self.log(2, "")} - {b""}, {b"0\n", b"1\n", b"2\n", b"edit\n"})
        self.assertEqual(os.listdir(self.past(2, "at/moved", "d")), [])
        self.assertEqual(read(self.past(2, "at/moved", "f")), b"edit\n")
        self.assertNotIn("new names", kinfs("forget", self.path(1, "d/c")))

    def test_times_are_right_just_after_a_restart(self):
        self.lab.lab("kill", 2)
        self.lab.lab("start", 2)
        self.shell("echo old > file", host=2)
        then = moment()
        self.shell("echo new > file", host=2)
        said = kinfs("restore", self.path(2, "file"), "--at", then)
        self.assertEqual(self.shell("cat file", host=2), ["old"])
        undo(said)
        self.assertEqual(self.shell("cat file", host=2), ["new"])

    def test_the_log_follows_renames(self):
        write(self.path(1, "a"), "1\n")
        write(self.path(1, "a"), "22\n")
        must("sh", "-ec", "mkdir d; mv a d/b", cwd=self.path(1))
        write(self.path(1, "d/b"), "333\n")
        self.assertEqual([(v["name"], v["state"], v["host"], read(v["copy"])) for v in self.log(2, "d/b")],
                         [("b", "current", "host1", b"333\n"), ("b", "replaced", "host1", b"22\n"),
                          ("a", "moved", "host1", b"22\n"), ("a", "replaced", "host1", b"1\n")])

    def test_other_users_get_no_more_than_they_had(self):
        os.chmod(self.lab.directory, 0o755)
        os.chmod(self.path(1), 0o1777)
        program = shutil.copy(shutil.which(e2e.program("kinfs")), self.lab.directory)
        by = self.by
        by(ANNA, "mkdir -m 700 d p; mkdir p/in; (umask 77; echo secret > own); "
                 "for f in d/gone d/edited d/moved p/in/gone; do echo secret > $f; done; echo public > open")
        then = now()
        self.assertEqual(by(ANNA, "rm own open d/gone p/in/gone; echo clean | tee d/edited d/moved; "
                                  "mv d/moved p/in .; chmod 755 d").returncode, 0)
        for view in ("removed", "versions", f"at/{then}"):
            search = f"grep -rh . {self.past(1, view)}"
            self.assertGreaterEqual(by(ANNA, search).stdout.count(b"secret"), 3, view)
            self.assertEqual(set(by(BERT, search).stdout.split()) - {b"clean"}, {b"public"}, view)
        for words in ("restore d/gone --to got", "restore own", "log d/gone", "forget open", "history --days 0"):
            self.assertIn(by(BERT, f"{program} {words}").returncode, (1, 4), words)
        self.assertEqual(by(ANNA, f"{program} restore d/gone; {program} restore open; {program} history; "
                                  f"{program} forget own").stderr, b"")
        self.assertEqual(read(self.path(1, "d/gone")), b"secret\n")

    def test_an_open_folder_shows_nothing_after_it_was_closed(self):
        write(self.path(1, "file"), "public")
        held = os.open(self.past(1, "versions", "file"), os.O_RDONLY)
        self.addCleanup(os.close, held)
        os.chmod(self.path(1), 0o700)
        write(self.path(1, "file"), "secret")
        self.assertEqual((len(self.log(1, "file")), len(os.listdir(held))), (2, 1))

    def test_the_folder_is_hidden_and_read_only(self):
        write(self.path(1, "file"), "kept")
        self.assertNotIn(b".kinfs", must("du", "-a", self.lab.at(1)))
        for change in (os.unlink, lambda path: write(path, "new"), lambda path: os.chmod(path, 0)):
            with self.assertRaises(OSError) as refused:
                change(self.past(1, "at/now", "file"))
            self.assertEqual(refused.exception.errno, errno.EROFS)
        for words, code in ((("file", "--at", "soon"), 2), (("file", "--at", "2199-01-01"), 2), (("file",), 1),
                            (("file", "--at", "yesterday 18:00"), 1), (("never",), 1), (("/",), 4), (("",), 2)):
            self.assertEqual(e2e.kinfs("restore", *words, cwd=self.path(1)).returncode, code, words)

    def test_local_folders_have_no_history(self):
        kinfs("local", self.path(1), "--name", "cache")
        must("sh", "-ec", "mkdir cache; echo 1 | tee shared cache/own; rm -r shared cache", cwd=self.path(1))
        self.assertEqual([v["name"] for v in self.log(1, "")], ["shared"])


class Roaming(Past):
    hosts = 2
    options = ("--roaming",)

    def sync(self):
        for host in (2, 1):
            kinfs("sync", self.path(host))

    def test_only_the_owner_sees_into_a_gap(self):
        os.chown(self.path(1), ANNA, ANNA)
        self.anna("mkdir touched twice; echo closed > last; echo public > open")
        self.sync()
        self.lab.cut(2)
        then = self.anna("chmod 700 t*; echo secret | tee touched/f twice/f; chmod 600 last; : > open", host=2)
        self.anna("touch touched; chmod 750 twice; rm last open", host=2)
        self.lab.heal()
        self.sync()
        self.lab.cut(2)
        self.anna("rm t*/f; chmod 755 t*")
        self.assertEqual(self.words_for(BERT, f"at/{then}", "versions", "removed"), {"public"})
        self.assertEqual(self.words_for(ANNA, f"at/{then}", "removed"), {"public", "secret", "closed"})

    @unittest.skipIf(e2e.SANITIZED, "a sanitizer's library must be the first, and libfaketime would be")
    def test_a_wrong_clock_opens_nothing(self):
        def restart(**env):
            self.lab.lab("kill", 2)
            must(e2e.program("kinfs"), "lab", "start", self.lab.root, "2", env={**os.environ, **env})
        os.chown(self.path(1), ANNA, ANNA)
        self.anna("mkdir -m 700 d safe; mkdir safe/in; echo public > open")
        self.addCleanup(restart)
        restart(LD_PRELOAD=glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], FAKETIME="+1h", NO_FAKE_STAT="1",
                FAKETIME_DONT_FAKE_MONOTONIC="1", FAKETIME_FORCE_MONOTONIC_FIX="0")
        self.sync()
        self.anna("echo secret | tee d/f safe/in/f safe/f; ln safe/f safe/g", host=2)
        self.anna("mkdir -p shut/in; echo secret > shut/in/f")
        self.sync()
        kinfs("snapshot", "create", "clocks", self.path(1, "shut"))
        self.anna("chmod 700 shut")
        self.sync()
        self.anna("rm d/f shut/in/f safe/in/f open; echo public > safe/f", host=2)
        self.sync()
        self.anna("chmod 755 d shut; mv safe/in .; ln safe/f .")
        self.sync()
        self.assertEqual(self.words_for(BERT, "versions", "removed"), {"public"})
        kept = self.past(2, "at/clocks", "shut/in/f")  # on this host, the removal does not lie in the future
        self.assertEqual([self.by(user, f"cat {kept}", host=2).stdout for user in (ANNA, BERT)], [b"secret\n", b""])

    def test_a_laptop_restores_offline(self):
        self.lab.cut(2)
        make_tree(self.path(2, "tree"))
        before = state_of(self.path(2, "tree"))
        must("rm", "-r", self.path(2, "tree"), timeout=600)
        kinfs("restore", self.path(2, "tree"))
        self.same(self.path(2, "tree"), before)

    def test_a_conflict_has_its_ancestor_and_its_loser(self):
        write(self.path(1, "text"), "base")
        self.lab.hold({"text": "base"}, self.folder)
        self.lab.cut(2)
        for number in range(40):
            write(self.path(1, "text"), f"one {number}")
            write(self.path(2, "new"), f"two {number}")
            os.rename(self.path(2, "new"), self.path(2, "text"))
        self.lab.heal()
        sibling = self.lab.siblings("text", self.folder, 20)
        self.assertEqual(read(self.past(1, "versions", "text", "base", sibling)), b"base")
        self.assertEqual(read(self.past(2, "versions", sibling, "base", "text")), b"base")
        loser = read(self.path(1, sibling))
        os.unlink(self.path(1, sibling))
        self.assertEqual([read(v["copy"]) for v in self.log(1, "text") if v["state"] == "discarded"], [loser])

    def test_a_sibling_that_was_left_keeps_its_name_in_the_past(self):
        self.shell("echo base > f")
        self.lab.hold({"f": "base\n"}, self.folder)
        self.lab.cut(2)
        for host in (2, 1):
            self.shell(f"echo {host} > f", host=host)
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1))) == 2, 20, "there is a sibling")
        left = self.shell("rm f; ls")
        then = moment()
        self.shell("echo new > f")
        kinfs("restore", self.path(1), "--exact", "--at", then)
        self.assertEqual(self.shell("ls"), left)

    def test_a_live_sibling_is_not_forgotten(self):
        self.shell("echo base | tee seen unseen")
        self.lab.hold({"seen": "base\n", "unseen": "base\n"}, self.folder)
        self.lab.cut(2)
        self.shell("echo older | tee seen unseen", host=2)
        self.shell("for text in secret clean; do echo $text | tee seen unseen; done")
        kinfs("forget", self.path(1, "unseen"))
        self.lab.heal()
        wait_until(lambda: len(os.listdir(self.path(1))) == 4, 20, "both files have a sibling")
        kinfs("forget", self.path(1, "seen"))
        kinfs("resolve", "-r", "--host", "host1", self.path(1))
        for name in ("seen", "unseen"):
            wait_until(lambda: {read(v["copy"]) for v in self.log(1, name)} == {b"older\n", b"clean\n"}, 5, name)

    def test_a_secret_leaves_the_snapshots_of_the_other_side(self):
        secret = os.urandom(12).hex()
        self.shell(f"echo {secret} | tee key1 key2; echo fine > text")
        self.lab.hold({"key1": secret + "\n", "key2": secret + "\n", "text": "fine\n"}, self.folder)
        self.lab.cut(2)
        for host in (1, 2):
            kinfs("snapshot", "create", f"side{host}", self.path(host))
            self.addCleanup(kinfs, "snapshot", "remove", f"side{host}", self.path(1))
            os.unlink(self.path(host, f"key{host}"))
            self.assertIn(f"host{3 - host} is away", kinfs("forget", self.path(host, f"key{host}")))
        self.lab.heal()
        data = [self.lab.state(f"host{host}", "data") for host in (1, 2)]
        wait_until(lambda: run("grep", "-rqaF", secret, *data).returncode == 1, 90, "no file there has the secret")
        for host in (1, 2):
            self.assertEqual(os.listdir(self.past(host, f"at/side{3 - host}")), ["text"])

    def test_a_forgotten_secret_leaves_an_absent_host(self):
        for text in ("secret 1", "secret 2"):
            write(self.path(1, "key"), text)
            self.lab.hold({"key": text}, self.folder)
        self.lab.cut(2)
        write(self.path(1, "key"), "clean")
        kinfs("forget", self.path(1, "key"))
        self.assertEqual((len(self.log(1, "key")), len(self.log(2, "key"))), (1, 2))
        self.lab.heal()
        wait_until(lambda: [read(v["copy"]) for v in self.log(2, "key")] == [b"clean"], 20, "it is forgotten")
        os.unlink(self.path(2, "key"))
        kinfs("restore", self.path(2, "key"))
        self.assertEqual(read(self.path(2, "key")), b"clean")


class Limits(Shortly):
    def setUp(self):
        self.hosts = Hosts(2, disk_mib=800)
        self.addCleanup(self.hosts.end)

    def comes_to(self, host, least, most):
        def used():
            return host.status()["disk"]["block_bytes"] / MIB
        wait_until(lambda: least <= used() <= most, 90, lambda: f"{least} to {most}: {used()}")

    def test_blocks_stay_within_the_room_of_each_host(self):
        one, two = self.hosts.all
        self.init(one, "--mount", SHARED)
        self.join(two, self.invite(one), "--mount", SHARED)
        two.must("kinfs", "history", "--room-mib", "8")
        self.keep_for_seconds()
        for _ in range(20):
            last = os.urandom(MIB)
            write(self.on(one, "built"), last)
        os.unlink(self.on(one, "built"))
        self.comes_to(two, 6, 8.1)
        self.comes_to(one, 20, 20.1)
        refused = two.run("kinfs", "nodes", one.status()["node"]["name"], "--roaming", "yes")
        self.assertIn(b"--drop-history", refused.stderr)
        self.assertEqual(read(self.on(two, ".kinfs/removed/built")), last)
        free_mib = shutil.disk_usage(two.path("/var/lib/kinfs")).free // MIB
        two.must("fallocate", "-l", f"{free_mib - 180}M", "/var/lib/kinfs/full")
        wait_until(lambda: two.status()["history"]["disk_short"], 20, "the shortage is known")
        self.comes_to(two, 0, 0.1)
        self.assertEqual(read(self.on(two, ".kinfs/removed/built")), last)
        for host in (one, two):
            host.must("kinfs", "history", "--room-mib", "0")
        self.comes_to(one, 0, 0.1)


class DefaultLimits(Shortly):
    def setUp(self):
        self.hosts = Hosts(1, disk_mib=800)
        self.addCleanup(self.hosts.end)

    def test_removed_films_stay_until_they_are_forgotten(self):
        one = self.hosts.all[0]
        self.init(one, "--mount", SHARED)
        self.keep_for_seconds()
        os.mkdir(self.on(one, "films"))
        films = {f"films/{number}": os.urandom(40 * MIB) for number in range(3)}  # more than a tenth of the disk
        for name, content in {**films, "letter": os.urandom(MIB)}.items():
            write(self.on(one, name), content)
        shutil.rmtree(self.on(one, "films"))
        os.unlink(self.on(one, "letter"))
        for limit in ("500", "none"):
            one.must("kinfs", "history", "--room-mib", limit)
            self.assertEqual("as long as the disk has room" in one.must("kinfs", "history"), limit == "none")
        for name, content in films.items():
            self.assertTrue(read(self.on(one, ".kinfs/removed/" + name)) == content, name)
        free_mib = shutil.disk_usage(one.path("/var/lib/kinfs")).free // MIB
        writable_mib = free_mib - 144  # df leaves the reserve out
        wait_until(lambda: shutil.disk_usage(self.on(one, "")).free // MIB > writable_mib + 100, 20, "df shows it")
        one.must("fallocate", "-l", f"{free_mib - 200}M", "/var/lib/kinfs/full")
        wait_until(lambda: b"kinfs forget" in one.run("kinfs", "status").stdout, 20, "status names the way out")
        one.must("kinfs", "forget", SHARED + "/films")
        wait_until(lambda: shutil.disk_usage(one.path("/var/lib/kinfs")).free > 300 * MIB, 60, "the room is free")
        self.assertEqual(len(read(self.on(one, ".kinfs/removed/letter"))), MIB)


class OneShortDisk(Shortly):
    def setUp(self):
        self.hosts = Hosts(3, disk_mib=800)
        self.addCleanup(self.hosts.end)

    def test_the_others_keep_their_large_files(self):
        one, two, three = self.hosts.all
        self.init(one, "--mount", SHARED)
        for host in (two, three):
            self.join(host, self.invite(one), "--mount", SHARED)
        content = os.urandom(4 * MIB)
        write(self.on(one, "large"), content)
        os.unlink(self.on(one, "large"))
        free_mib = shutil.disk_usage(three.path("/var/lib/kinfs")).free // MIB
        three.must("fallocate", "-l", f"{free_mib - 250}M", "/var/lib/kinfs/full")
        wait_until(lambda: "more room" in str(three.must("kinfs", "history")), 20, "it relies on the others")
        for host in (one, two):
            wait_until(lambda: host.status()["history"]["disk_short"], 20, "the shortage is known")
            self.assertNotIn("less room", str(host.must("kinfs", "history")))
        self.assertEqual(read(self.on(two, ".kinfs/removed/large")), content)


if __name__ == "__main__":
    e2e.main()
