"""Tests the files that each host has for itself, as an ordinary user."""
import json
import os
import sqlite3
import tempfile
import time

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED
from lab import must, read, wait_until, write
from local_folders import BERT, WithLocalFolders
from moving_in import Moving, fill
from watchers import Watcher


class Mounted(WithLocalFolders):
    hosts = 3

    def setUp(self):
        super().setUp()
        self.sh(1, "mkdir app; echo first >app/.env")
        self.assertIn("no secret", self.sh(1, "kinfs per-host --name .env ."))
        self.show("first", "first", "first")

    def show(self, *texts):
        def shown():
            paths = [self.path(host, "app/.env") for host in self.lab.each()]
            return tuple(read(path).decode().strip() if os.path.exists(path) else None for path in paths)
        wait_until(lambda: shown() == texts, 15, lambda: f"{texts}: {shown()}")

    def diverge(self):
        self.sh(1, "echo one >app/.env")
        self.sh(2, "sed -i s/first/two/ app/.env")
        self.show("one", "two", "first")

    def remove_everywhere(self):
        for host in 3, 2, 1:
            self.lists(host, "", "app")
            self.sh(host, "rm -r app")
        for host in self.lab.each():
            self.lists(host, "")

    def test_a_removed_folder_stays_for_the_files_of_other_hosts(self):
        self.diverge()
        self.sh(1, "rm -r app")
        self.sh(1, "kinfs sync")
        self.show(None, "two", "first")
        self.lists(1, "")
        self.sh(1, "mkdir app; echo code >app/main.py")
        self.lists(2, "app", ".env", "main.py")
        self.show(None, "two", "first")

    def test_hosts_that_are_apart_make_no_conflict_until_the_rule_ends(self):
        self.lab.cut(2)
        self.diverge()
        self.lab.heal()
        wait_until(lambda: "own on this host, host2" in self.sh(1, "kinfs per-host --list ."), 15, "both files")
        self.sh(1, "kinfs conflicts .")
        self.lab.cut(2)
        self.assertIn("siblings", self.sh(1, "kinfs per-host --undo --name .env ."))
        self.assertEqual(sorted(self.sh(1, "cat app/.env*").split()), ["first", "one", "two"])
        self.sh(2, "echo late >app/.env")
        self.lab.heal()
        for host in self.lab.each():
            def texts():
                return sorted(self.sh(host, "cat app/.env* 2>/dev/null || true").split())
            wait_until(lambda: texts() == ["first", "late", "one"], 40, texts)
        self.assertEqual(self.sh(3, "kinfs per-host --list ."), "")

    def test_watchers_hear_only_of_what_their_host_shows(self):
        self.diverge()
        watcher = Watcher(self, self.path(2, "app"))
        self.sh(1, "echo again >app/.env; rm app/.env; echo x >app/last")
        self.assertNotIn(".env", " ".join(watcher.expect("CREATE last")))

    def test_editors_logs_and_locks_stay_on_their_host(self):
        self.sh(1, "vim.tiny -u NONE -es -c 'set backup backupcopy=no backupskip=' -c 's/first/one/' -c wq app/.env")
        self.sh(2, "echo more >>app/.env; chmod 600 app/.env")
        self.show("one", "first\nmore", "first")
        self.assertEqual(self.sh(3, "ls -A app; stat -c %a app/.env"), ".env\n644\n")
        self.sh(1, f"flock -n app/.env flock -n {self.path(2, 'app/.env')} flock -n {self.path(3, 'app/.env')} true")
        self.sh(1, "flock -n app/.env flock -n app/.env true", ATTENTION)
        self.sh(1, "kinfs per-host app/db")
        databases = [sqlite3.connect(self.path(host, "app/db")) for host in self.lab.each()]
        for number, database in enumerate(databases):
            self.addCleanup(database.close)
            database.executescript(f"pragma journal_mode=wal; create table t(x); insert into t values({number})")
        self.assertEqual([one.execute("select * from t").fetchall() for one in databases], [[(0,)], [(1,)], [(2,)]])

    def test_each_host_restores_its_own(self):
        self.diverge()
        self.sh(1, "kinfs snapshot create both .")
        time.sleep(1.1)  # tidy: allow sleep, a time of the history has whole seconds
        then = time.strftime("%Y-%m-%d %H:%M:%S")
        time.sleep(1.1)  # tidy: allow sleep, likewise
        self.sh(2, "echo wrong >app/.env")
        self.sh(1, "rm app/.env")
        self.show(None, "wrong", "first")
        self.assertIn("host2", self.sh(3, "kinfs log app/.env"))
        self.sh(1, "kinfs restore app/.env")
        self.sh(2, f"kinfs restore --at '{then}' app/.env")
        self.show("one", "two", "first")
        self.remove_everywhere()
        self.sh(2, "kinfs restore app")
        self.show(None, "two", None)
        self.sh(1, "kinfs restore app")
        self.sh(3, "kinfs restore --at both app")
        self.show("one", "two", "first")

    def test_restored_files_outlast_their_rule(self):
        self.diverge()
        self.remove_everywhere()
        self.sh(1, "kinfs restore app")
        self.lists(2, "", "app")
        self.sh(2, "kinfs restore app")
        self.show("one", "two", None)
        self.sh(3, "kinfs restore app")
        self.show("one", "two", "first")
        self.sh(2, "kinfs per-host --undo --name .env .")
        self.assertEqual(sorted(self.sh(2, "cat app/.env*").split()), ["first", "one", "two"])

    def test_a_folder_becomes_local_only_with_all_versions(self):
        self.diverge()
        self.assertIn("per-host --undo", self.sh(1, "kinfs local app", REFUSED))
        self.show("one", "two", "first")
        self.sh(1, "kinfs per-host --undo --name .env .; kinfs local app")
        self.assertEqual(sorted(self.sh(1, "cat app/.env*").split()), ["first", "one", "two"])

    def test_a_file_that_git_tracks_is_named(self):
        self.sh(1, "git init -q .; echo x >app/conf; echo y >app/other; git add app/conf")
        self.assertIn("git tracks", self.sh(1, "kinfs per-host app/conf"))
        self.assertNotIn("git tracks", self.sh(1, "kinfs per-host app/other"))

    def test_another_user_removes_and_reads_no_more_than_by_hand(self):
        self.sh(1, "chmod 777 .; mkdir mine; echo open >mine/.env; chmod 600 mine/.env; echo secret >mine/.env")
        wait_until(lambda: "mine/.env" in self.sh(2, "kinfs per-host --list ."), 10, "the file on host 2")
        past = self.path(2, "mine/.env").replace(self.lab.at(2), self.lab.at(2, ".kinfs", "versions"))
        self.assertIn("secret", self.sh(2, f"cat {past}/*-host1"))
        self.assertEqual(self.sh(2, f"cat {past}/* 2>/dev/null || true", user=BERT), "")
        self.sh(2, "kinfs per-host app/other", REFUSED, BERT)
        self.sh(2, "rmdir mine", user=BERT)
        self.sh(2, "kinfs sync")
        wait_until(lambda: self.sh(1, "cat mine/.env || true") == "secret\n", 15, "the file on host 1")

    def test_the_history_shows_no_shared_version_behind_a_closed_own_file(self):
        time.sleep(2.1)  # tidy: allow sleep, a time of the history has whole seconds
        past = self.path(1, "app/.env").replace(self.lab.at(1), self.lab.at(1, ".kinfs", "at", f"@{int(time.time())}"))
        self.assertEqual(self.sh(1, f"cat {past}", user=BERT), "first\n")
        self.sh(1, "chmod 600 app/.env")
        wait_until(lambda: not self.sh(1, f"cat {past} 2>/dev/null || true", user=BERT), 10, "the refusal")

    def test_a_restore_follows_the_rule_into_folders_that_nobody_has_opened(self):
        self.sh(1, "kinfs per-host --undo --name .env .; mkdir -p a/b/c; echo old >a/b/c/.env;"
                   "kinfs snapshot create deep a; echo new >a/b/c/.env; kinfs per-host --name .env .")
        self.sh(2, "kinfs restore --at deep a")
        self.assertEqual([self.sh(host, "cat a/b/c/.env") for host in (2, 1)], ["old\n", "new\n"])

    def test_bad_input_names_the_way_out(self):
        self.sh(1, "echo x >a; ln a b; rm b")
        for line, words in (("app", "kinfs local"), ("a", "hard links"), ("--name '!x' .", "neither begin"),
                            ("--undo app/.env", "still holds"), ("/etc/passwd", "no mount")):
            self.assertIn(words, self.sh(1, "kinfs per-host " + line, REFUSED))
        self.assertIn("--list", self.sh(1, "kinfs per-host --undo --name other ."))
        self.assertIn("no rule", self.sh(1, "kinfs per-host --undo app/typo", ATTENTION))
        self.assertIn("not permitted", self.sh(1, "ln app/.env c", ATTENTION))

    def test_an_ignore_file_gives_only_its_literal_names(self):
        self.sh(1, "mkdir notes; printf '.obsidian/workspace.json\\n*.pdf\\n' >notes/.stignore;"
                   "kinfs local --from notes/.stignore")
        rules = [json.loads(line) for line in self.sh(1, "kinfs per-host --list --json notes").splitlines()]
        self.assertEqual([rule["pattern"] for rule in rules], ["**/.obsidian/workspace.json"])
        self.sh(1, "kinfs local --undo --from notes/.stignore")
        self.assertEqual(self.sh(1, "kinfs per-host --list notes"), "")

    def test_large_files_are_counted_and_exported(self):
        write(self.path(2, "app/.env"), large := os.urandom(1 << 20))
        self.sh(1, "echo one >app/.env")
        for host in self.lab.each():
            self.lab.kinfs(host, "sync")
        self.assertEqual(self.lab.kinfs(1, "copies").returncode, DONE)
        self.assertIn(b".env (of host2)", self.lab.kinfs(1, "copies", self.path(1, "app/.env")).stdout)
        self.lab.lab("kill", "1")
        self.addCleanup(self.lab.lab, "start", "1")
        to = tempfile.mkdtemp(dir="/var/tmp")
        self.addCleanup(must, "rm", "-rf", to)
        self.assertEqual(e2e.kinfs("export", self.lab.state("host1", "data"), to).returncode, DONE)
        app = self.path(1, "app").replace(self.lab.at(1), to)
        self.assertEqual({name: read(f"{app}/{name}") for name in os.listdir(app)},
                         {".env": b"one\n", ".env.kinfs-of-host2": large, ".env.kinfs-of-all": b"first\n"})


class Imported(Moving):
    def test_each_host_keeps_its_file_and_a_successor_finds_it(self):
        server, desktop, laptop = self.server, self.desktop, self.laptop
        fill(server.path(SHARED), {".stignore": ".env\n", ".env": "production", "report": "of all"}, 9)
        fill(laptop.path(SHARED), {"sub/.stignore": "x\n", ".env": "test"})
        self.init(server, "--mount", SHARED, "--import", "--yes")
        self.join(desktop, self.invite(server), "--mount", SHARED)
        fill(laptop.path(SHARED), {".stignore": ".env\nreport\n", "report": "of the laptop"})
        self.says(laptop.run(*self.joining("--yes", "--roaming")), DONE, "this host's own")
        write(self.on(desktop, "report"), "edited")
        for host in (laptop, desktop):
            host.run("kinfs", "sync")
        self.assertEqual([self.versions(host, "report") for host in (server, laptop)],
                         [[b"edited"], [b"of the laptop"]])
        self.assertEqual([self.versions(host, ".env") for host in (server, laptop)], [[b"production"], [b"test"]])
        self.assertFalse(os.path.exists(self.on(desktop, ".env")))
        self.says(desktop.run("kinfs", "eject", SHARED), DONE, ".env (the own file of laptop)")
        server.must("kinfs", "remove-host", "laptop", "--force")
        laptop.must("kinfs", "umount", SHARED)
        laptop.must("kinfs", "reset", "--yes", "--force")
        self.join(laptop, self.invite(server), "--mount", SHARED)
        laptop.run("kinfs", "sync")
        self.assertEqual(read(self.on(laptop, ".env")), b"test")


if __name__ == "__main__":
    e2e.main()
