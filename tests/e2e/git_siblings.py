"""Tests that `git add -A` takes no sibling or copy of a file that git ignores."""
import contextlib
import glob
import os
from collections.abc import Iterator

import lab as e2e
from conflicts import ANNA, BERT, DONE, REFUSED, ConflictTest
from hosts import SHARED
from lab import must, read, wait_until
from moving_in import Moving, fill
from web_lab import USER, WebTest

PATTERN = b"*.+[a-z0-9]*-"
SECRETS = (".env", "secrets.yml", "deep/er/keys.tar.gz", "x" * 251 + ".key")
IGNORED = ".env\nsecrets.yml\nkeys.tar.gz\nx*x.key\n"


class GitTest(ConflictTest):
    """Host 3 is the laptop."""
    options = ("--roaming",)

    def sh(self, line: str, host: int = 1, user: int = 0) -> str:
        return must("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "env", "-i", "HOME=/nonexistent",
                    "EMAIL=a@example.org", "GIT_AUTHOR_NAME=a", "GIT_COMMITTER_NAME=a", f"PATH={os.environ['PATH']}",
                    "sh", "-ec", line, cwd=self.path(host)).decode()

    def repository(self, name: str, options: str = "", user: int = 0) -> None:
        self.sh(f"git init -q {options} {name}; cd {name}; printf '{IGNORED}' > .gitignore; git add -A; "
                "git commit -qm first", user=user)

    @contextlib.contextmanager
    def apart(self) -> Iterator[None]:
        self.cut()
        yield
        self.heal()

    def contest(self, *paths: str) -> None:
        with self.apart():
            for host in (1, 3):
                self.fill(host, paths, f"PASSWORD{host}")

    def wait_for_lines(self, *files: str) -> None:
        for path in (self.path(host, file) for host in self.lab.each() for file in files):
            wait_until(lambda path=path: os.path.exists(path) and read(path).count(PATTERN) == 1
                       and not glob.glob(path + ".+*"), 10, f"the lines in {path}, and no sibling of it")

    def to_add(self, tree: str, host: int = 1, user: int = 0) -> list[str]:
        return self.sh(f"git -C {tree} add -A --dry-run", host, user).splitlines()


class Siblings(GitTest):
    def test_each_form_of_name_is_ignored(self) -> None:
        self.repository("app")
        self.repository("calm")
        self.sh("printf own-rule > app/.git/info/exclude; cd app; echo 0 > .env; mkdir linked; ln .env linked/.env")
        calm = read(self.path(1, "calm/.git/info/exclude"))
        self.contest(*(f"app/{name}" for name in SECRETS))
        self.wait_for_lines("app/.git/info/exclude")
        self.assertEqual(self.sh("find app -name '*.+host*' | wc -l"), "5\n")
        self.sh("cd app; touch own-rule 'c++-test.txt' 'plan (host3).txt'")
        self.assertEqual(self.to_add("app"), ["add 'c++-test.txt'", "add 'plan (host3).txt'"])
        self.assertEqual(read(self.path(1, "calm/.git/info/exclude")), calm)

    def test_missing_and_large_files(self) -> None:
        os.chmod(self.path(1), 0o777)
        for name in ("never", "folder", "file", "large"):
            self.repository(name, "--template=" if name == "never" else "", ANNA)
        self.sh("rm -r folder/.git/info file/.git/info/exclude; seq 20000 > large/.git/info/exclude", user=ANNA)
        large = read(self.path(1, "large/.git/info/exclude"))
        self.contest("never/.env", "folder/.env", "file/.env", "large/.env")
        for name in ("never", "folder", "file", "large"):
            self.wait_for_lines(f"{name}/.git/info/exclude")
            self.assertEqual(self.to_add(name, 3, ANNA), [])
            self.assertEqual(self.sh(f"cd {name}/.git; stat -c %u:%a info info/exclude"), f"{ANNA}:755\n{ANNA}:644\n")
        self.assertTrue(read(self.path(3, "large/.git/info/exclude")).startswith(large))

    def test_further_working_trees_and_submodules(self) -> None:
        for name in ("main", "outer", "library"):
            self.repository(name)
        self.sh("git -C main worktree add -q ../further; cd outer; "
                "git -c protocol.file.allow=always submodule -q add ../library part; git commit -qm part")
        self.contest("further/.env", "outer/part/deep/.env")
        self.wait_for_lines("main/.git/info/exclude", "outer/.git/modules/part/info/exclude")
        self.assertEqual(self.to_add("further") + self.to_add("outer/part", 3), [])

    def test_the_repository_comes_later(self) -> None:
        self.repository("moved")
        self.contest("new/.env", "bare/.env", "loose/.env")
        self.repository("new")
        self.sh("git init -q --template= bare; mv loose moved/")
        self.wait_for_lines(*(f"{name}/.git/info/exclude" for name in ("new", "bare", "moved")))
        self.assertEqual(self.to_add("moved"), [])

    def test_edits_of_the_file_make_no_conflict(self) -> None:
        self.repository("app")
        self.contest("loose/.env")
        with self.apart():
            self.sh("echo rule-of-the-absent >> app/.git/info/exclude", 3)
            self.sh("mv loose app/")
            wait_until(lambda: PATTERN in read(self.path(1, "app/.git/info/exclude")), 10, "the lines")
        self.wait_for_lines("app/.git/info/exclude")
        wait_until(lambda: b"rule-of-the-absent\n" in read(self.path(1, "app/.git/info/exclude")), 10, "the edit")
        self.sh("echo new-rule > app/.git/info/exclude")
        self.wait_for_lines("app/.git/info/exclude")
        self.assertTrue(read(self.path(1, "app/.git/info/exclude")).startswith(b"new-rule\n"))

    def test_a_repository_with_siblings_can_be_removed(self) -> None:
        self.repository("app")
        self.contest("app/.env")
        self.wait_for_lines("app/.git/info/exclude")
        self.sh("rm -r app/.git/info; sleep 3; test ! -e app/.git/info; rm -rf app")
        self.lab.agree([], self.folder)

    def test_links_give_no_rights(self) -> None:
        os.chmod(self.path(1), 0o777)
        self.sh("mkdir berts; echo bert > berts/exclude; chmod 666 berts/exclude; mkdir empty", user=BERT)
        self.sh("mkdir -m 700 closed; echo anna > closed/exclude; chown 5001 closed/exclude")
        names = ("file", "folder", "empty-folder", "closed-folder", "planted", "loop", "read-only", "own")
        for name in names:
            self.repository(name, user=ANNA)
        self.sh("""echo anna | tee private rules; link() { rm -r $1; ln -s $2 $1; }
                link file/.git/info/exclude ../../../berts/exclude; link folder/.git/info ../../berts
                link empty-folder/.git/info ../../empty; link closed-folder/.git/info ../../closed
                link loop/.git/info/exclude exclude; link own/.git/info/exclude ../../../rules
                chmod 444 read-only/.git/info/exclude; chmod 777 planted/.git/info""", user=ANNA)
        self.sh("ln -sf ../../../private planted/.git/info/exclude", user=BERT)
        self.contest(*(f"{name}/.env" for name in names))
        self.wait_for_lines("rules")
        self.repository("last")
        self.contest("last/.env")
        self.wait_for_lines("last/.git/info/exclude")
        self.assertEqual(self.sh("grep -rl 'kinfs keeps' . | sort; ls empty"), "./last/.git/info/exclude\n./rules\n")

    def test_a_folder_that_is_set_aside_is_ignored(self) -> None:
        self.repository("app")
        self.fill(1, ["app/keys.kinfs-local/key"], "PASSWORD")
        self.wait_for_lines("app/.git/info/exclude")
        self.assertEqual(self.to_add("app"), [])

    def test_both_versions_are_kept(self) -> None:
        os.chmod(self.path(1), 0o777)
        for name in ("app", "misled"):
            self.repository(name, user=ANNA)
        self.sh("echo root > roots; ln -sf ../../../roots misled/.git/info/exclude")
        self.contest(*(f"app/{name}" for name in (*SECRETS, "plan.txt")), "misled/.env")
        self.wait_for_lines("app/.git/info/exclude")
        self.says(DONE, "resolve", "--both", "-r", "app")
        self.assertRegex("".join(self.to_add("app", user=ANNA)), r"^add 'plan \(host\d\).txt'add 'plan.txt'$")
        said = self.says(REFUSED, "resolve", "--both", "misled/.env")
        self.assertIn("git ignores .env, but would add its copy", said)
        self.assertEqual(read(self.path(1, "roots")), b"root\n")


class Page(WebTest, GitTest):
    def test_a_restored_copy_is_ignored(self) -> None:
        self.repository("app", "--template=", USER)
        self.fill(1, ["app/.env", "app/plan"], "text")
        for name in ("app/.env", "app/plan"):
            self.ask("copy", 200, "POST", path=name, at="now")
        self.assertTrue(os.path.exists(self.path(1, "app/.env (restored)")))
        self.assertEqual(self.to_add("app", user=USER), ["add 'plan'", "add 'plan (restored)'"])


class Importing(Moving):
    def test_the_lines_do_not_disturb_an_import(self) -> None:
        # The import comes to .git/info/exclude well after it has made the sibling.
        files = {"app/.git/info/exclude": ".env\n", **{f"app/.fill/{i}": "" for i in range(300)}}
        for host in self.hosts.all:
            fill(host.path(SHARED), {**files, "app/.env": host.name})
        self.init(self.server, "--mount", SHARED, "--import", "--share-ignored")
        for host in (self.laptop, self.desktop):
            self.says(host.run(*self.joining("--yes", "--roaming")), DONE)
            self.assertFalse(glob.glob(host.path(SHARED + ".kinfs-*")))
            versions = self.versions(host, "app/.git/info/exclude")
            self.assertEqual([(one[:5], one.count(PATTERN)) for one in versions], [(b".env\n", 1)])


if __name__ == "__main__":
    e2e.main()
