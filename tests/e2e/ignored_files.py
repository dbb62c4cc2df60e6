"""Tests which ignored folders an import keeps local, that it reads ignore files as git does, and the trash."""
import json
import os
import re

import lab as e2e
from hosts import SHARED
from howto import FOR_A_USER, HOME
from joining import DONE, REFUSED, USAGE
from lab import read, wait_until, write
from moving_in import ASIDE, Moving, fill, names_in
from terminal import Running

INIT = ("kinfs", "init", "--mount", SHARED, "--import")
TAG = "Signature: 8a477f597d28d172789f06886806bc55\n"
PROJECT = {"p/.gitignore": "node_modules/\n/target\ndata\nout\n*.log\n!keep.log\n", "p/node_modules/a": "",
           "p/target/CACHEDIR.TAG": TAG, "p/data/run1": "", "p/data/env/pyvenv.cfg": "", "p/out/a": "",
           "p/.tox/not_ignored": "", "p/venv/pyvenv.cfg": "", "p/venv/.gitignore": "*", "p/venv/lib/a": ""}
CACHES = ["p/data/env", "p/node_modules", "p/target", "p/venv/lib"]


class Ignoring(Moving):
    def sh(self, line, host=None):
        return (host or self.server).must("env", "-u", "XDG_CONFIG_HOME", f"HOME={HOME}", "EMAIL=root@host.invalid",
                                          "sh", "-ec", f"mkdir -p {SHARED} {HOME}; cd {SHARED}; {line}")

    def local_folders(self, host):
        listed = map(json.loads, host.must("kinfs", "local", "--list", "--json", SHARED).splitlines())
        return sorted(os.path.relpath(one["path"], SHARED) for one in listed if one["kind"] == "folder")


class Choosing(Ignoring):
    def test_a_script_accepts_the_proposal(self):
        server = self.server
        fill(server.path(SHARED), PROJECT)
        self.says(server.run(*INIT, "--local-caches", "--share-ignored"), USAGE)
        self.says(server.run(*INIT, "--local-caches"), DONE, "would share them (2):\n  p/data/\n  p/out/\n")
        self.assertEqual(self.local_folders(server), CACHES)
        self.assertEqual(names_in(server.path(SHARED)), set(PROJECT))
        self.sh("rm -r p/target; mkdir -p p/target p/new/node_modules p/new/data p/new/target")
        self.assertEqual(self.local_folders(server), sorted([*CACHES, "p/new/node_modules"]))

    def test_yes_keeps_all_ignored_folders_local(self):
        fill(self.server.path(SHARED), PROJECT)
        self.sh("git init -q; mkdir -p mine/sub; echo mine >.git/info/exclude; echo sub >mine/.gitignore")
        self.says(self.server.run(*INIT, "--yes"), DONE, "\n  mine/\n")
        self.assertEqual(self.local_folders(self.server),
                         ["mine/sub", "p/data", "p/node_modules", "p/out", "p/target", "p/venv/lib"])

    def test_work_beside_the_mark_of_a_cache_is_shared(self):
        venv = {"pyvenv.cfg": "", ".gitignore": "*\n", "bin/activate": "", "lib/python3/a": ""}
        trees = {"thesis": {**venv, "src/a": "", "src/__pycache__/a": ""}, "new": venv,
                 "tagged": {**venv, "CACHEDIR.TAG": TAG, "main.py": ""},
                 "p": {".gitignore": "/env\n/notes\n", "env/pyvenv.cfg": "", "env/data/a": "",
                       "notes/CACHEDIR.TAG": "no signature"},
                 "unsigned": {".gitignore": "*\n", "CACHEDIR.TAG": "", "work/a": ""}}
        for host, answer, local in ((self.server, "--local-caches", ["thesis/src/__pycache__"]),
                                    (self.laptop, "--yes", ["p/env", "p/notes", "unsigned/work"])):
            for top, files in trees.items():
                fill(host.path(f"{SHARED}/{top}"), files)
            self.says(host.run(*INIT, answer), DONE)
            self.sh("mkdir new/src thesis/data", host)
            self.assertEqual(self.local_folders(host), ["new/bin", "new/lib", *local])

    def test_the_user_chooses_single_folders(self):
        server = self.server
        fill(server.path(SHARED), PROJECT)
        for last, code in (("n", REFUSED), ("y", DONE)):
            with Running([*server.enter, *INIT]) as running:
                for question, answer in (("Keep ignored caches", "y"), ("Keep all ignored", "n"), ("single", "y"),
                                         ("just p/data/", "n"), ("just p/out/", "y"),
                                         (r"shared \(1\):\s+p/data/\s+kinfs: Share all other", last)):
                    running.expect(question)
                    running.type(answer + "\n")
                self.assertEqual(running.end(), code)
        self.sh("mkdir -p p/new/out")
        self.assertEqual(self.local_folders(server), sorted([*CACHES, "p/out"]))

    def test_a_line_that_is_not_chosen_sets_no_pattern(self):
        server, laptop = self.server, self.laptop
        fill(server.path(SHARED), {"p/q/node_modules/a": ""})
        self.init(server, *INIT[2:])
        fill(laptop.path(SHARED), {"p/.gitignore": "node_modules\nn*\n", "p/notes/a": ""})
        command = self.joining("--roaming")
        self.says(laptop.run(*command), REFUSED, "--local-caches")
        self.says(laptop.run(*command, "--local-caches"), DONE)
        self.sh("mkdir p/new p/node_modules", laptop)
        self.assertEqual(self.local_folders(laptop), ["p/node_modules"])


class Trash(Ignoring):
    def throw_away(self, host, name, trash=".Trash-0"):
        """Does what the trash specification asks of a file manager."""
        for part in ("files", "info"):
            os.makedirs(self.on(host, f"{trash}/{part}"), 0o700, exist_ok=True)
        write(self.on(host, f"{trash}/info/{name}.trashinfo"), f"[Trash Info]\nPath={name}\n")
        os.rename(self.on(host, name), self.on(host, f"{trash}/files/{name}"))

    def test_no_pattern_makes_the_trash_local(self):
        server = self.server
        self.init(server, "--mount", SHARED)
        self.sh("touch a b; mkdir c; echo '*' >.stignore; kinfs local --name '.Trash*' --name files --name 0 .")
        self.throw_away(server, "a")
        said = self.sh("kinfs local --from .stignore || :")
        self.assertNotIn(".Trash-0", said)
        self.throw_away(server, "b", ".Trash/0")
        self.throw_away(server, "c")
        self.sh("mkdir .Trash-old")
        self.assertEqual(self.local_folders(server), [".Trash-old"])

    def test_a_local_trash_is_named_with_the_way_out(self):
        self.init(self.server, "--mount", SHARED)
        for line in ("touch a; kinfs local .Trash-0", "kinfs local --list", "touch list; kinfs local --from list"):
            way_out = re.search(r"moved to the trash.*run: (.*)", self.sh(line + " 2>&1"))
            self.assertTrue(way_out, line)
        self.sh(way_out[1])
        self.throw_away(self.server, "a")

    def test_an_import_keeps_the_old_trash_back_and_the_new_one_works(self):
        server, laptop = self.server, self.laptop
        for host, line in ((server, ".Trash-*"), (laptop, "files")):
            fill(host.path(SHARED), {".gitignore" if host is laptop else ".stignore": line, host.name: "",
                                     f".Trash-0/files/old of {host.name}": ""})
        self.says(server.run(*INIT, "--yes"), DONE, "go to the local folder .Trash-0.kinfs-local/")
        self.throw_away(server, server.name)
        self.says(laptop.run(*self.joining("--yes", "--roaming")), DONE)
        self.throw_away(laptop, laptop.name)
        for host in (server, laptop):
            self.assertEqual(names_in(self.on(host, ".Trash-0.kinfs-local")), {f"files/old of {host.name}"})
            wait_until(lambda: sorted(os.listdir(self.on(host, ".Trash-0/files"))) == [server.name, laptop.name], 10,
                       "both files in the trash")
            self.assertEqual(host.status()["patterns"], [])

    def test_yes_keeps_an_ignored_folder_in_the_trash_local(self):
        fill(self.server.path(SHARED), {".stignore": "private", ".Trash-0/files/private/a": "", "b": ""})
        self.says(self.server.run(*INIT, "--yes"), DONE)
        self.assertEqual(self.local_folders(self.server), [".Trash-0/files/private"])
        self.throw_away(self.server, "b")


class AsGit(Ignoring):
    def listed(self, folder=SHARED):
        """Returns the lines of all lists of a dry run."""
        return sorted(re.findall(r"^  (.*)", self.sh(f"kinfs init --mount {folder} --import --dry-run --yes"), re.M))

    def by_git(self, *repositories):
        command = "git -C ./{} ls-files --others --ignored --exclude-standard --directory"
        return sorted(top + path for top in repositories for path in self.sh(command.format(top)).splitlines())

    def test_excludes_of_repositories_submodules_and_working_trees(self):
        fill(self.server.path(HOME), {".config/git/ignore": "global\nboth\nnear\n", "named": "by_name\n",
                                      ".gitconfig": "[includeIf \"gitdir:**/work/\"]\npath = ~/more\n",
                                      "more": "[core]\nexcludesFile = ~/link\n"})
        self.sh(f"ln -s named {HOME}/link; for r in r work mac r/nested; do git init -q $r; done;"
                "git -C mac config core.ignoreCase true; printf '*.key\\n!both\\n' >r/.git/info/exclude;"
                "git -C work commit -q --allow-empty -m one; cd r; echo '!near' >.gitignore; touch tracked.key;"
                "git add -f .gitignore *.key; git -c protocol.file.allow=always submodule -q add ../work sub;"
                "git commit -qm one; git worktree add -q ../tree; echo of_sub >.git/modules/sub/info/exclude")
        tops = ("r/", "r/nested/", "r/sub/", "tree/", "work/", "mac/")
        names = ("global", "GLOBAL", "both", "near", "a.key", "by_name", "of_sub", "d/global", "d/plain")
        fill(self.server.path(SHARED), {top + name: "" for top in ("", *tops) for name in names})
        wanted = self.by_git(*tops)
        self.assertLess({"tree/a.key", "r/sub/of_sub", "work/by_name", "mac/GLOBAL", "r/nested/both"}, set(wanted))
        self.assertEqual(self.listed(), wanted)

    def test_root_reads_the_excludes_of_the_owner(self):
        self.server.must("sh", "-c", FOR_A_USER)
        fill(self.server.path(HOME), {".config/git/ignore": "secret"})
        self.sh("git init -q r; touch r/secret; chown -R 4321 r")
        self.says(self.server.run(*INIT, "--dry-run"), DONE, "(1):\n  r/secret\n")

    def test_a_folder_inside_a_repository(self):
        self.sh("git init -q; mkdir -p a/b all; printf '/a/b/one\\n/all\\n' >.gitignore; echo two >a/.gitignore;"
                "touch a/b/one a/b/two a/b/three all/two")
        self.assertEqual(self.listed(SHARED + "/a/b"), ["one", "two"])
        self.assertEqual(self.listed(SHARED + "/all"), [])

    def test_each_form_of_index(self):
        forms = {"v2": ":", "v3": "touch new; git add -N new", "v4": "git update-index --index-version 4",
                 "split": "git update-index --split-index", "sha256": "git update-index --split-index",
                 "split4": "git update-index --index-version 4; git update-index --split-index",
                 "sparse": "git sparse-checkout set --sparse-index gone late", "unsummed": ":"}
        for name, line in forms.items():
            files = {f"gone/{'n' * 200}{i}": "" for i in range(200)}
            fill(self.on(self.server, name), {".gitignore": "lib/\ngone/\nlate/\n", "lib/a": "", **files})
            self.sh(f"cd {name}; git init -q --object-format={'sha256' if name == 'sha256' else 'sha1'};"
                    f"git config splitIndex.maxPercentChange 100; git add -f .; git commit -qm one; {line};"
                    "git rm -rq --cached gone; mkdir -p late lib; touch late/a; git add -f late;"
                    "echo lib/ >>.gitignore; git add .gitignore")
        self.sh("grep -q sdir sparse/.git/index; for r in split split4 sha256; do grep -q link $r/.git/index; done")
        index = self.on(self.server, "unsummed/.git/index")
        write(index, read(index)[:-20] + bytes(20))
        self.assertEqual(self.listed(), sorted(f"{name}/gone/" for name in forms))

    def test_a_damaged_index_is_named(self):
        self.sh("git init -q r; cd r; touch a b; git add .; git update-index --split-index")
        whole = read(self.on(self.server, "r/.git/index"))
        damaged = {"no_shared_index": whole, **{f"cut{size}": whole[:size] for size in range(0, len(whole), 7)}}
        fill(self.server.path(SHARED), {f"{name}/.git/index": data for name, data in damaged.items()})
        said = "\n".join(self.listed())
        self.assertCountEqual(re.findall(r"(\w+)/.git/index cannot be read", said), damaged)

    def test_a_working_tree_keeps_its_index_while_the_import_has_renamed_it(self):
        self.sh("git init -q r; cd r; mkdir lib; touch lib/a; echo lib >.gitignore; git add -f .; git commit -qm one;"
                "git worktree add -q ../tree")
        self.says(self.server.run(*INIT, "--yes"), DONE)
        self.assertEqual(self.local_folders(self.server), [])
        self.assertFalse(os.path.exists(self.server.path(ASIDE)))

    def test_spaces_and_line_ends(self):
        names = ("bom", "a", "a ", "b ", "b  ", "c\\", "c\\ ", "tab", " lead", "lead", "#d", "!e", "#f", "last")
        lines = "\ufeffbom\r\na  \r\nb\\  \nc\\\\ \ntab\t\n lead\n\\#d\n\\!e\n#f\nIcon[\r]\nIcon\r\r\n  \nlast\r"
        fill(self.server.path(SHARED), {".gitignore": lines, **dict.fromkeys(names, "")})
        wanted = self.sh("git init -q; git ls-files -z --others --ignored --exclude-standard").split("\0")[:-1]
        self.assertIn("c\\", wanted)
        self.assertEqual(self.listed(), sorted(wanted))

    def test_a_lone_cr_and_latin_1_are_named(self):
        for name, comment in ((".gitignore", b"#"), (".stignore", b"//")):
            fill(self.server.path(SHARED), {"cr/" + name: comment + b" secrets\r.env\r",
                                            "latin/" + name: comment + b" gr\xfcn\nB\xfccher\n"})
        said = "\n".join(self.listed())
        self.assertEqual(len(re.findall(r"cr/\.\w+:1: .*lone CR.*LF or CRLF", said)), 2, said)
        self.assertEqual(re.findall(r"latin/\.\w+:(\d): .*save the file as UTF-8", said), ["2", "2"], said)

    def peak_mib(self, code, *command):
        said = self.says(self.server.run("/usr/bin/time", "-f", "peak %M", *command), code)
        return int(re.search(r"peak (\d+)", said)[1]) >> 10, said

    def test_a_megabyte_of_braces_is_refused(self):
        write(self.server.path("/srv/.stignore"), "".join(f"{i}{'{a,b}' * 6}\n" for i in range(28000)))
        self.sh("cp /srv/.stignore .")
        for command in ((*INIT, "--yes"), ("kinfs", "local", "--from", "/srv/.stignore", SHARED)):
            mib, said = self.peak_mib(REFUSED, *command)
            self.assertLess(mib, 100)
            self.assertRegex(said, r"\.stignore has more than 4096 patterns up to line 65.*shorten it")
            self.server.run(*INIT, "--share-ignored")

    def test_comparing_repositories_takes_little_memory(self):
        self.sh("git init -q; git commit -q --allow-empty -m one; git gc -q; git commit -q --allow-empty -m two;"
                "cp -a . /srv/copy")
        self.init(self.server, *INIT[2:])
        self.server.must("kinfs", "umount", SHARED)
        self.assertLess(self.peak_mib(DONE, "kinfs", "mount", "--import", "home", "/srv/copy")[0], 150)


if __name__ == "__main__":
    e2e.main()
