"""Draws what two people do with git on the two sides of a cut, and checks that ending the conflict loses nothing.

    git_stories.py [--seed FIRST] [--stories COUNT]

A story follows from its seed. Stories with an odd seed end in `kinfs resolve`, and the others in `kinfs merge`.
"""
import concurrent.futures
import os
import random
import re

import lab as e2e
from lab import SIBLING, LabTest, must, program, read, run, wait_until, write

FIRST, STORIES = e2e.number_of("--seed", 1), e2e.number_of("--stories", 12)
AT_ONCE = 20  # stories that share a cut
FILES = ("a.txt", "b", "src/c.c", "src/d e.c")
STEPS = ("edit",) * 4 + ("commit",) * 3 + ("add", "amend", "rebase", "stash", "switch", "tag", "pull", "gc", "move")
STOPPED = {"rebase-merge": "rebase", "MERGE_HEAD": "merge"}
ENVIRONMENT = {**os.environ, "HOME": "/nonexistent", "GIT_CONFIG_NOSYSTEM": "1", "GIT_EDITOR": "true",
               "GIT_AUTHOR_NAME": "a", "GIT_COMMITTER_NAME": "a", "EMAIL": "a@example.org", "EDITOR": "", "VISUAL": ""}


def edits_in(text):
    return set(re.findall(r"edit \d+;", text))


class Tree:
    """A working tree, as one host sees it. Each edit adds a line that no other one has."""

    def __init__(self, story, path):
        self.story, self.path, self.random = story, path, story.random

    def git(self, *words):
        return must("git", *words, cwd=self.path, env=ENVIRONMENT).decode()

    def tries(self, *words):
        self.story.told.append(" ".join(words))
        return run("git", *words, cwd=self.path, env=ENVIRONMENT).returncode == 0

    def stopped(self):
        return [command for name, command in STOPPED.items() if os.path.exists(f"{self.path}/.git/{name}")]

    def edit(self):
        self.story.edits += 1
        name = self.random.choice((*FILES, *FILES, f"new{self.story.edits}"))
        name += ".moved" if os.path.exists(f"{self.path}/{name}.moved") else ""
        path = f"{self.path}/{name}"
        lines = read(path).splitlines(True) if os.path.exists(path) else []
        lines.insert(self.random.randrange(0, len(lines) + 1, 4), f"edit {self.story.edits};\n".encode())
        write(path, b"".join(lines))
        self.story.told.append(f"edit {self.story.edits} in {name}")

    def add(self):
        self.edit()
        self.tries("add", "-A")

    def commit(self, *options):
        self.add()
        self.tries("commit", "-m", f"commit {self.story.edits}", *options)

    def move(self):
        self.tries("mv", FILES[1], FILES[1] + ".moved")
        self.commit()

    def amend(self):
        self.commit("--amend")

    def rebase(self):
        option = "--autostash" if self.random.random() < 0.3 else "-q"
        self.tries("rebase", option, self.random.choice(("main", "side")))

    def stash(self):
        self.edit()
        self.tries("stash")

    def switch(self):
        self.tries("switch", *self.random.choice((["main"], ["side"], ["side"], ["-c", "topic/a"], ["--detach"])))

    def tag(self):
        options = self.random.choice(([], ["-m", f"tag {self.story.edits}"]))
        self.tries("tag", *options, self.random.choice(("v1.0", "v2")))

    def pull(self):
        self.tries("pull", self.random.choice(("--no-rebase", "--rebase")), "origin", "main")

    def gc(self):
        self.tries("gc", "-q")

    def work(self, steps, may_stop):
        for _ in range(steps):
            getattr(self, self.random.choice(STEPS))()
            if self.git("ls-files", "-u") and not self.stopped():  # an autostash has overlapped
                self.tries("reset", "--hard")
            for command in self.stopped():
                if may_stop and self.random.random() < 0.3:
                    return
                self.tries(command, "--abort")

    def edits_by_file(self):
        names = (os.path.join(folder, name) for folder, _, names in os.walk(self.path) if "/.git" not in folder
                 for name in names if not SIBLING.match(name))
        return {os.path.relpath(name, self.path): edits_in(read(name).decode()) for name in names}

    def edits_in_files(self):
        return set().union(*self.edits_by_file().values())

    def committed_edits(self):
        return edits_in(run("git", "grep", "-h", "edit", "HEAD", cwd=self.path, env=ENVIRONMENT).stdout.decode())

    def objects(self, *roots):
        listed = self.git("rev-list", "--objects", "--no-object-names", "--all", *roots)
        types = must("git", "cat-file", "--batch-check", cwd=self.path, stdin=listed.encode()).decode().splitlines()
        return {line.split()[0] for line in types if " tree " not in line}

    def state(self):
        return {"reached": self.objects("--reflog", "--indexed-objects"),
                "staged": self.objects("--indexed-objects") - self.objects(),
                "tips": set(self.git("rev-parse", "HEAD", "--branches", "--tags").split()),
                "logged": set(self.git("rev-list", "--no-walk", "--reflog", "HEAD").split()),
                "stashes": set(self.git("stash", "list", "--format=%H").split()),
                "uncommitted": self.edits_in_files() - self.committed_edits(),
                "branch": self.git("branch", "--show-current").strip(), "head": self.git("rev-parse", "HEAD").strip()}


class Story:
    def __init__(self, test, seed):
        self.test, self.seed, self.random, self.edits, self.told = test, seed, random.Random(seed), 0, []
        self.trees = [Tree(self, test.path(host, str(seed))) for host in test.lab.each()]
        self.upstream = Tree(self, os.path.join(test.lab.directory, f"upstream{seed}"))

    def begin(self):
        os.makedirs(self.upstream.path + "/src")
        for name in FILES:
            write(f"{self.upstream.path}/{name}", "".join(f"{name} {i}\n" for i in range(40)))
        self.upstream.git("init", "-q", "--template=", "-b", "main")
        self.upstream.commit()
        tree = self.trees[0]
        self.upstream.git("clone", "-q", "--template=", "--no-local", ".", tree.path)
        tree.git("switch", "-qc", "side")
        tree.commit()
        tree.git("switch", "-q", "main")
        tree.work(self.random.choice((0, 0, 2, 4)), may_stop=False)
        self.before = tree.state()

    def work_apart(self):
        self.apart = {}
        for tree in self.random.sample(self.trees, 2):
            if self.random.random() < 0.6:
                self.upstream.commit()
            self.told.append(f"--- host {self.trees.index(tree) + 1}")
            tree.work(self.random.randint(1, 6), may_stop=True)
            self.apart[tree] = tree.state()

    def kinfs(self, tree, *words):
        done = run(program("kinfs"), *words, cwd=tree.path, env=ENVIRONMENT)
        said = (done.stdout + done.stderr).decode()
        self.told.append(f"kinfs {' '.join(words)}: {done.returncode}\n{said}")
        return done.returncode, said

    def end(self):
        self.tree = tree = self.random.choice(self.trees)
        self.kinfs(tree, "conflicts", ".")
        self.has_stopped = bool(tree.stopped())
        if self.seed % 2:
            way = self.random.choice(("--newest", "--host=host1", "--host=host2"))
            code, said = self.kinfs(tree, "resolve", "-r", way, ".")
            if code != 0:
                for line in re.findall("is not resolved: (.*)", said):
                    self.test.assertRegex(line, "^it has no version of host|has worked on the other host's state")
                self.test.assertEqual(self.kinfs(tree, "resolve", "-r", "--newest", ".")[0], 0)
            return
        self.code, said = self.kinfs(tree, "merge", self.random.choice((".", ".git")))
        self.test.assertIn(self.code, (0, 1))
        if self.has_stopped:
            for command in tree.stopped():
                self.test.assertTrue(f"git {command} --abort" in said or self.kinfs(tree, "conflicts", ".git")[0] == 0)
                if not tree.tries(command, "--abort"):
                    tree.git(command, "--quit")
            self.kinfs(tree, "merge", ".")

    def check(self):
        for tree in self.trees:
            self.test.assertEqual(run("git", "fsck", "--no-dangling", "--no-progress", cwd=tree.path).stderr, b"")
            self.test.assertEqual(self.kinfs(tree, "conflicts", ".")[0], 0)
            now, on_refs = tree.state(), tree.objects()
            for state in self.apart.values():
                # A host may stage anew what both had staged, and rewrite or leave what both had committed.
                (other,) = (one for one in self.apart.values() if one is not state)
                self.test.assertEqual(state["reached"] - self.before["staged"] - now["reached"], set())
                self.test.assertEqual(state["stashes"] - now["stashes"], set())
                if not self.has_stopped:
                    self.test.assertEqual(state["tips"] - other["logged"] - on_refs, set())
        if self.seed % 2 == 0 and not self.has_stopped:
            self.check_merge(self.tree, *self.apart.values())

    def check_merge(self, tree, one, other):
        uncommitted = one["uncommitted"] | other["uncommitted"]
        # One host may have stashed an earlier edit, or committed it to another branch.
        moved = self.before["uncommitted"] - (one["uncommitted"] & other["uncommitted"])
        self.test.assertEqual(uncommitted - moved - tree.edits_in_files(), set())
        self.test.assertEqual((uncommitted - moved) & tree.committed_edits(), set())
        if tree.git("ls-files", "-u"):
            self.test.assertEqual(self.code, 1)
            return
        changes = tree.git("diff", "-U0", "HEAD") + tree.git("diff", "-U0", "--cached")
        self.test.assertEqual(re.findall(r"^-(?!--).*", changes, re.MULTILINE), [])
        tracked, committed = tree.git("ls-files").splitlines(), tree.committed_edits()
        for name, edits in tree.edits_by_file().items():
            # An edited file that the present branch lacks stays whole.
            if name in tracked or not edits & uncommitted:
                self.test.assertEqual(edits - committed - uncommitted, set())
        if one["branch"] == other["branch"] != "":
            for state, rest in ((one, other), (other, one)):
                self.test.assertTrue(state["head"] in rest["logged"] or state["head"] in tree.git("rev-list", "HEAD"))


class Stories(LabTest):
    hosts = 2
    options = ("--roaming",)

    def meet(self, stories):
        def files(tree):
            return {(folder[len(tree.path):], name, os.path.getsize(os.path.join(folder, name)))
                    for folder, _, names in os.walk(tree.path) for name in names}
        for host in (2, 1, 2):
            self.lab.kinfs(host, "sync")
        for story in stories:
            wait_until(lambda story=story: files(story.trees[0]) == files(story.trees[1]), 30, "both show the same")

    def each(self, stories, step):
        """Takes a step of each story, and returns the stories that have not failed."""
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            outcomes = [(story, pool.submit(step, story)) for story in stories]
        for story, outcome in outcomes:
            with self.subTest(seed=story.seed):
                if error := outcome.exception():
                    raise AssertionError("\n".join(story.told)) from error
        return [story for story, outcome in outcomes if not outcome.exception()]

    def test_nothing_is_lost(self):
        for first in range(FIRST, FIRST + STORIES, AT_ONCE):
            stories = [Story(self, seed) for seed in range(first, min(first + AT_ONCE, FIRST + STORIES))]
            self.meet(stories := self.each(stories, Story.begin))
            self.lab.cut(2)
            stories = self.each(stories, Story.work_apart)
            self.lab.heal()
            self.meet(stories)
            self.meet(stories := self.each(stories, Story.end))
            self.each(stories, Story.check)


if __name__ == "__main__":
    e2e.main()
