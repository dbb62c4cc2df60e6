"""Tests how conflicts in git repositories end: by themselves, by git, by `kinfs merge` and by `kinfs resolve`."""
import glob
import os
from unittest import mock

import lab as e2e
from conflicts import ANNA, ATTENTION, DONE, REFUSED
from git_siblings import GitTest
from lab import read, wait_until, write

HOME, AWAY = 1, 3
START = "git init -q --template= -b main; seq 40 | tee a b > c; git add .; git commit -qm start"
NEXT_SECOND = "sleep 1"  # tidy: allow sleep, entries of a reflog differ only by whole seconds


class RepositoryTest(GitTest):
    def tell(self, stories, user=0):
        """A story is the shell commands for one folder: before the cut, at home, and then away."""
        os.chmod(self.path(HOME), 0o777)
        for name, (before, _, _) in stories.items():
            self.sh(f"mkdir {name}; cd {name}; {START}; {before}", user=user)
        with self.apart():
            for host, part in ((HOME, 1), (AWAY, 2)):
                for name, story in stories.items():
                    self.sh(f"cd {name}; {story[part]}", host, user)

    def git(self, folder, line, host=HOME):
        return self.sh(f"cd {folder}; git {line}", host).splitlines()

    def subjects(self, folder, options=""):
        return sorted(self.git(folder, f"log --format=%s {options}"))

    def wait_for(self, names):
        wait_until(lambda: sorted(self.listed()) == sorted(names), 15, lambda: f"only {names}: {self.listed()}")


def commit(name, line=1):
    return f"sed -i {line}s/$/{name}{line}/ {name}; git commit -qam {name}{line}"


class Merging(RepositoryTest):
    def test_commits_and_edits(self):
        self.tell({
            "both": ("", f"{commit('a')}; sed -i 20s/$/home/ a; sed -i 5s/$/home/ c; git add c",
                     f"{commit('b')}; {commit('a', 10)}; sed -i 30s/$/away/ a; echo 1 > new; git add new"),
            "ahead": (f"git switch -qc next; {commit('a')}; git switch -q main", "git merge -q next",
                      f"git merge -q next; {commit('b')}"),
            "branches": ("git branch side", f"{commit('a')}; echo 1 > new; git add new; git commit -qm new; "
                         "sed -i 20s/$/home/ a", f"git switch -q side; {commit('a', 2)}; sed -i 30s/$/away/ a"),
            "overlap": ("", f"{commit('a')}; sed -i 20s/$/home/ a", f"{commit('a', 2)}; {commit('b')}; echo x >> c"),
            "edits": ("", "sed -i 2s/$/home/ a", "sed -i 2s/$/away/ a")})
        said = self.says(ATTENTION, "conflicts", ".")
        self.assertIn("both/.git: main has 2 commits of host3 and 1 of host1\n", said)
        self.assertRegex(said, "branches/.git: (host3 was on side|host1 was on main) and host")
        self.assertEqual(self.listed()["ahead/.git"]["summary"], "main has 1 commit of host3")

        self.says(DONE, "merge", "both/.git", "ahead")
        self.assertEqual(self.subjects("both"), ["Merge branch 'main' of host1", "a1", "a10", "b1", "start"])
        self.assertEqual(self.git("both", "status -s"), [" M a", "M  c", "A  new"])
        self.assertEqual(self.git("both", "diff -U0 | grep '^+[0-9]'"), ["+20home", "+30away"])
        self.assertEqual((self.subjects("ahead"), self.git("ahead", "status -s")), (["a1", "b1", "start"], []))

        self.assertIn("side is checked out; host1 was on main", self.says(DONE, "merge", "branches"))
        self.assertEqual(self.git("branches", "diff -U0 HEAD | grep '^+[0-9]'"), ["+20home", "+30away"])
        self.assertEqual(self.git("branches", "status -s"), [" M a"])

        self.assertIn("Changes overlap in a", self.says(ATTENTION, "merge", "overlap"))
        self.assertEqual(self.git("overlap", "status -s"), ["UU a", " M c"])
        self.assertIn(b"20home", read(self.path(HOME, "overlap/a")))
        self.git("overlap", "checkout -q --theirs a; git add a; git commit -q --no-edit; git branch -qd main-host1")
        self.assertEqual(self.subjects("overlap"), ["Merge branch 'main' of host1", "a1", "a2", "b1", "start"])

        self.says(ATTENTION, "merge", "edits")
        self.assertEqual(self.git("edits", "status -s; git show :2:a :3:a | grep -e away -e home"),
                         ["UU a", "2away", "2home"])
        self.assertEqual(self.listed(), {})

    def test_resolve_keeps_all_work(self):
        self.tell({"r": ("", f"{commit('a')}; git tag v1; echo home > c; git stash -q; echo home > s; git add s; rm s",
                         f"{commit('b')}; git tag v1; echo away > c; git stash -q"),
                   "other": ("", f"{commit('a')}; git tag v1", f"{commit('b')}; git tag v1")})
        said = self.says(DONE, "resolve", "--host", "host3", "r/.git")
        self.assertIn("the branch main of host1 is kept as main-host1", said)
        self.assertEqual(self.git("r", "log --no-walk=unsorted --format=%s main main-host1"), ["b1", "a1"])
        self.assertEqual(self.git("r", "log --no-walk=unsorted --format=%s v1 v1-host1"), ["b1", "a1"])
        self.assertEqual(self.git("r", "show stash@{0}:s stash@{1}:c stash@{2}:c"), ["home", "away", "home"])
        self.says(DONE, "resolve", "--host", "host1", "other/.git")
        self.assertEqual(self.git("other", "log --no-walk=unsorted --format=%s main main-host3"), ["a1", "b1"])
        self.assertEqual([name for name in self.listed() if name.endswith(".git")], [])


class Layouts(RepositoryTest):
    def test_bare_linked_and_inner_repositories(self):
        def push(name):
            return f"git clone -q bare.git .tmp{name}; cd .tmp{name}; {commit(name)}; git push -q; cd ..; rm -rf .tmp*"
        self.tell({
            "pushed": ("git clone -q --bare --no-local . bare.git", push("a"), push("b")),
            "linked": ("git worktree add -q ../further; "
                       "echo gitdir: ../linked/.git/worktrees/further > ../further/.git",
                       f"cd ../further; {commit('a')}", f"cd ../further; {commit('b')}"),
            "outer": ("git -c protocol.file.allow=always submodule -q add ../pushed part; git commit -qm part",
                      f"cd part; {commit('a')}", f"cd part; {commit('b')}")})
        self.says(DONE, "merge", ".")
        for folder in ("pushed/bare.git", "further", "outer/part"):
            self.assertEqual(self.subjects(folder, "--no-merges"), ["a1", "b1", "start"])
        self.assertEqual(self.git("further", "status -s") + self.git("outer/part", "status -s"), [])
        self.assertEqual(self.listed(), {})

    def test_two_hosts_that_both_merge_agree(self):
        self.tell({"r": ("", commit("a"), f"{commit('a', 9)}; {commit('b')}")})
        with self.apart():
            for host in (HOME, AWAY):
                self.says(DONE, "merge", "r", host=host)
        self.wait_for([])
        self.assertEqual((len(self.subjects("r")), self.git("r", "status -s")), (5, []))

    def test_packed_refs_get_their_names_back(self):
        self.tell({"r": ("git gc -q", f"{commit('a')}; git branch topic/home; git tag home; git gc -q",
                         f"{commit('b')}; git branch topic/away; git tag away; git gc -q")})
        self.says(DONE, "merge", "r")
        self.assertEqual(self.git("r", "for-each-ref --format='%(refname:short)'"),
                         ["main", "topic/away", "topic/home", "away", "home"])
        self.assertEqual(self.subjects("r", "--no-merges"), ["a1", "b1", "start"])

    def test_odd_files(self):
        odd = r"""printf 'new\nline' | xargs -0 sh -c 'echo 1 > "$0"'"""
        self.tell({"r": ("echo '* text eol=crlf' > .gitattributes; echo 'd -text' >> .gitattributes; printf '\\0' > d; "
                         "git add . 2>&1; git commit -qm more; rm a; git checkout -q a; git branch side",
                         f"{odd}; ln -s a link; mkdir -p x/y; echo 1 > x/y/z; chmod +x b; git add . 2>&1; "
                         "git commit -qm odd; sed -i 20s/^/home/ a; printf 1 >> d",
                         "git switch -q side; sed -i 2s/^/two/ a; git commit -qam two; printf 2 >> d")})
        self.says(ATTENTION, "merge", "r")
        self.assertEqual(sorted(self.listed()), ["r/d"])
        self.assertEqual([one for one in self.git("r", "status -s") if ".+" not in one], [" M a", " M d"])
        self.assertEqual(read(self.path(HOME, "r/a")).count(b"\r\n"), 40)
        self.assertFalse(os.path.exists(self.path(HOME, "r/x")))

    def test_work_after_the_meeting(self):
        self.sh(f"mkdir committed restored; cd committed; {START}; cd ../restored; {START}")
        with self.apart():
            self.sh("sed -i 9s/$/a9/ committed/a", AWAY)
            self.sh(f"cd committed; {commit('a')}; cd ../restored; {commit('a')}")
            self.sh(f"cd committed; {commit('b')}; cd ../restored; {commit('b')}", AWAY)
        wait_until(lambda: self.git("committed", "status -s a") == [" M a"], 10, "the other host has the plain name")
        self.sh(f"cd committed; {commit('a', 20)}; cd ../restored; git restore .; sed -i 9s/$/new/ a", AWAY)
        self.says(DONE, "merge", ".", host=AWAY)
        self.assertEqual(self.sh("grep -h '[a-z]' committed/a restored/a", AWAY).split(),
                         ["1a1", "9a9", "20a20", "1a1", "9new"])

    def test_renamed_untracked_reverted_and_stashed_files(self):
        self.tell({"renamed": ("", f"git mv a d; {commit('d')}", commit("a", 30)),
                   "untracked": ("", "git rm -q --cached a; echo a > .gitignore; git add .; git commit -qm out",
                                 commit("b")),
                   "reverted": ("", commit("a"), f"{commit('b')}; git restore -s HEAD~ b"),
                   "stashed": ("sed -i 9s/$/old/ a", "git commit -qam old; echo new >> a", "git stash -q")})
        self.wait_for(["renamed/.git", "renamed/d", "untracked/.git", "reverted/.git", "stashed/a"])
        self.says(DONE, "merge", ".")
        self.assertEqual(self.git("stashed", "diff -U0 | grep '^[-+][0-9a-z]'"), ["+new"])
        self.assertEqual(self.git("renamed", "status -s; grep '[a-z]' d"), ["1d1", "30a30"])
        self.assertEqual(self.git("untracked", "status -s; ls"), ["a", "b", "c"])
        self.assertEqual(self.git("reverted", "status -s"), [" M b"])

    def test_marked_files_stay_out_of_git(self):
        self.tell({"r": ("git update-index --skip-worktree a c; git update-index --assume-unchanged b",
                         "echo 1 | tee a > b; seq 2 > c; git update-index --no-skip-worktree c; git commit -qam home",
                         "echo 2 | tee a > b; echo 2 > d; git add d; git commit -qm away")})
        self.wait_for_lines("r/.git/info/exclude")
        self.says(ATTENTION, "merge", "r")
        self.assertEqual(self.git("r", "add -An; git ls-files -v"), ["S a", "h b", "S c", "H d"])

    def test_an_abort_loses_no_edit(self):
        def pull(line):
            return f"sed -i {line}s/$/edit{line}/ c; ! git rebase --autostash side 2>&1"
        self.tell({"merge": ("", f"{commit('a')}; sed -i 20s/$/edit20/ a", commit("a", 2)),
                   "rebase": (f"git switch -qc side; {commit('a')}; git switch -q main; {commit('a', 2)}",
                              pull(10), pull(30))})
        self.says(ATTENTION, "merge", ".")
        for name, edits in (("merge", ["+20edit20"]), ("rebase", ["+10edit10", "+30edit30"])):
            stashed = self.git(name, f"{name} --abort >&2; git stash list -p | grep '^+[0-9]*edit'")
            self.assertEqual(sorted(stashed), edits)

    def test_config_is_merged_only_on_request(self):
        self.tell({"sections": ("", "git remote add one /one", "git remote add two /two"),
                   "values": ("", "git config user.name one", "git config user.name two"),
                   "last": ("", "echo 1 > .git/FETCH_HEAD", "echo 2 > .git/FETCH_HEAD")})
        self.wait_for(["sections/.git", "values/.git"])
        self.assertIn("config has changes of host1 and host3", self.says(ATTENTION, "conflicts", "values"))
        self.says(ATTENTION, "merge", ".")
        self.assertEqual((sorted(self.listed()), self.git("sections", "remote")), (["values/.git"], ["one", "two"]))

    def test_a_stopped_rebase_can_be_finished_or_aborted(self):
        ends = {"aborted": "rebase --abort",
                "finished": "checkout -q --theirs a; git add a; git restore .; GIT_EDITOR=: git rebase --continue"}
        story = (f"git switch -qc side; {commit('a')}; git switch -q main; {commit('a', 2)}",
                 f"{commit('b')}; echo edit >> c", "! git rebase side 2>&1")
        self.tell(dict.fromkeys(ends, story))
        for name, end in ends.items():
            self.assertIn("git rebase --abort", self.says(ATTENTION, "merge", name))
            self.git(name, end)
            self.assertEqual(self.git(name, "stash show -p | grep ^+e"), ["+edit"])
            self.says(DONE, "merge", name)
        self.assertEqual(self.subjects("aborted", "main"), ["a2", "b1", "start"])
        self.assertEqual(self.subjects("finished", "--no-merges"), ["a1", "a2", "a2", "b1", "start"])

    def test_deleted_and_renamed_branches(self):
        self.tell({"deleted": ("git branch one; git branch two; git gc -q", "git branch -qD one", "git branch -qD two"),
                   "renamed": ("", commit("a"), f"git branch -m trunk; {commit('b')}"),
                   "added": ("", commit("a"), commit("a", 9))})
        self.assertIn("host1 has deleted one", self.says(ATTENTION, "conflicts", "deleted"))
        self.assertRegex(self.says(ATTENTION, "diff", "added/.git"), r"main of host1:\n  \w+ a1\n$")
        self.assertIn("trunk is checked out; host1 was on main", self.says(DONE, "merge", "deleted", "renamed"))
        self.assertEqual(self.git("deleted", "branch"), ["* main"])
        wait_until(lambda: self.git("added", "status -s"), 10, "git shows the sibling")
        self.git("added", "add -A; git commit -qm later")
        self.assertIn("git rm a.+host1-", self.says(ATTENTION, "merge", "added"))

    def test_a_failure_of_git_changes_nothing(self):
        table = "mkdir .git/reftable; echo {} > .git/reftable/tables.list"
        self.tell({"r": ("", commit("a"), commit("b")), "table": ("", table.format(1), table.format(2))})
        write(self.lab.directory + "/git", """#!/bin/sh
            case "$*" in *merge-tree*) echo No space left >&2; exit 128;; esac; PATH=${PATH#*:} exec git "$@" """)
        os.chmod(self.lab.directory + "/git", 0o755)
        with mock.patch.dict(os.environ, PATH=f"{self.lab.directory}:{os.environ['PATH']}"):
            self.assertIn("No space left", self.says(REFUSED, "merge", "r"))
        self.assertEqual(self.git("r", "status -s"), [" M a"])
        self.says(DONE, "merge", "r")
        self.assertEqual(self.subjects("r", "--no-merges"), ["a1", "b1", "start"])
        for command in (["merge"], ["resolve", "--newest"]):
            self.assertIn("cannot read the refs of a reftable", self.says(REFUSED, *command, "table/.git"))

    def test_git_runs_only_for_the_owner(self):
        self.tell({"r": ("", commit("a"), commit("b"))}, ANNA)
        self.assertIn("dubious ownership", self.says(REFUSED, "merge", "r"))
        self.assertIn("dubious ownership", self.says(REFUSED, "resolve", "--newest", "r/.git"))
        self.says(DONE, "merge", "r", user=ANNA)
        self.assertEqual(self.sh(f"find r ! -user {ANNA}; git -C r status -s", user=ANNA), "")


class Bookkeeping(RepositoryTest):
    def test_nothing_is_left_to_decide(self):
        upstream = f"{self.lab.directory}/upstream"
        refresh = "touch -d yesterday c; git status -s"
        self.tell({
            "pulled": (f"git clone -q . {upstream}; git remote add origin {upstream}; cd {upstream}; {commit('a')}",
                       "git pull -q origin main", f"{NEXT_SECOND}; git pull -q origin main"),
            "looked": ("", commit("a"), refresh),
            "staged": ("", "echo 1 > new; git add new", refresh),
            "stashed": ("echo old > c; git stash -q", "echo home > a; git stash -q; git stash drop -q stash@{1}",
                        f"{NEXT_SECOND}; echo away > b; git stash -q"),
            "both-staged": ("", "echo 1 > one; git add one", "echo 2 > two; git add two"),
            "aborted": ("", "echo 1 > new; git add new; rm new; git write-tree", commit("a")),
            "switched": ("", commit("a"), "git switch -qc side")})
        self.wait_for(["both-staged/.git", "aborted/.git", "switched/.git"])
        self.assertEqual(self.git("pulled", "status -s") + self.git("looked", "status -s"), [])
        self.assertEqual(self.git("staged", "status -s"), ["A  new"])
        self.assertEqual(self.git("stashed", "show stash@{0}:b stash@{1}:a; git stash list | wc -l"),
                         ["away", "home", "2"])
        self.says(DONE, "merge", ".")
        self.assertEqual(self.git("both-staged", "status -s"), ["A  one", "A  two"])
        self.assertEqual(self.git("aborted", "show :new") + self.git("switched", "status -s"), ["1"])

    def test_a_log_that_arrives_before_its_ref_settles_nothing(self):
        self.tell({"switched": ("", commit("a"),
                                "echo $(git rev-parse HEAD HEAD) 'a <a> 1 +0000\tcheckout: moving from main to new' "
                                ">> .git/logs/HEAD"),
                   "reset": (commit("a"), "git reset -q",
                             "echo $(git rev-parse HEAD HEAD~) 'a <a> 1 +0000\treset' >> .git/logs/HEAD"),
                   "then": ("", "git reset -q", f"{NEXT_SECOND}; git reset -q")})
        self.wait_for(["switched/.git", "reset/.git"])
        self.assertEqual(len(glob.glob(self.path(HOME, "*/.git/logs/HEAD.+*"))), 2)

    def test_a_merge_by_git_ends_the_conflict(self):
        second = "$(git branch --format='%(refname)' | grep -F +)"
        ways = {"merged": f"merge -q --no-edit {second}", "packed": f"merge -q --no-edit {second}",
                "squashed": f"merge -q --squash {second} 2>&1; git commit -qm squash"}
        many = "; ".join(commit("a", line) for line in range(1, 12))
        self.tell({name: ("", many + ("; git gc -q --aggressive" if name == "packed" else ""), commit("a", 30))
                   for name in ways})
        for name, way in ways.items():
            self.git(name, f"reset -q --hard; rm a.+*; git {way}; git branch -qD $(basename {second})")
        self.wait_for([])
        self.assertEqual(glob.glob(self.path(HOME, "*/.git/**/*.+*"), recursive=True), [])

    def test_git_shows_the_siblings_of_tracked_files(self):
        self.tell({"r": ("mkdir d; echo 0 | tee d/odd[1].c .env > key; echo .env > .gitignore; git add .; "
                         "git commit -qm more", "echo 1 | tee d/* .env > key; git commit -qam home",
                         "echo 2 | tee d/* .env > key")})

        def shown():
            return [one.split(".+")[0] for one in self.git("r", "ls-files --others --exclude-standard", AWAY)]
        wait_until(lambda: shown() == ["d/odd[1]", "key"], 10, shown)
        self.git("r", "rm -q --cached -f key; echo key >> .gitignore", AWAY)
        wait_until(lambda: shown() == ["d/odd[1]"], 10, shown)
        self.wait_for_lines("r/.git/info/exclude")


if __name__ == "__main__":
    e2e.main()
