"""Tests several shared directories in one cluster. Hosts 2 and 3 roam."""
import contextlib
import json
import os
import signal
import time

import lab as e2e
from lab import must, read, wait_until, write
from watchers import Watcher

KINFS = e2e.program("kinfs")


class FileVolumes(e2e.LabTest):
    options = ("--roaming",)

    def ok(self, host, *arguments):
        done = self.lab.kinfs(host, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    @contextlib.contextmanager
    def mounted(self, host, volume):
        at = os.path.join(self.lab.root, f"{volume}{host}")
        wait_until(lambda: volume in self.ok(host, "volume", "list"), 10, f"host {host} knows {volume}")
        said = self.ok(host, "mount", "--keep", volume, at, "-o", f"pidfile={self.lab.directory}/{volume}{host}.pid")
        try:
            self.assertIn(f"{volume} {at} kinfs host=host{host},", said)
            yield at
        finally:
            wait_until(lambda: self.lab.kinfs(host, "umount", at).returncode == 0, 10, f"{at} is unmounted")
            os.rmdir(at)

    def both(self, volume):
        self.ok(1, "volume", "create", volume, "--files")
        return self.enterContext(self.mounted(1, volume)), self.enterContext(self.mounted(2, volume))

    def refuses(self, volume, words, code=4):
        done = self.lab.kinfs(1, "volume", "remove", volume)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stderr.decode())

    def test_a_removal_frees_the_name_and_erases_nothing(self):
        self.ok(1, "volume", "create", "songs")
        self.ok(1, "put", "--volume", "songs", "key", "value")
        wait_until(lambda: b"has keys" in self.lab.kinfs(1, "volume", "remove", "songs").stderr, 30, "a refusal")
        self.refuses("home", "cannot be removed")
        self.refuses("typo", "no volume", 1)
        self.ok(1, "volume", "remove", "--force", "songs")
        wait_until(lambda: "songs" not in self.ok(2, "volume", "list"), 10, "the removal on host 2")
        self.ok(1, "volume", "create", "songs", "--files")
        for words, offered in ((["mount"], True), (["volume", "remove"], True), (["get", "--volume"], False)):
            said = must(KINFS, "--complete", "--socket", self.lab.state("host1", "kinfsd.sock"), *words, "son")
            self.assertEqual(b"songs" in said, offered, words)
        with self.mounted(1, "songs"):
            self.refuses("songs", "is mounted")
        with self.mounted(2, "songs") as away:
            self.addCleanup(self.lab.heal)
            self.lab.cut(2)
            write(f"{away}/late", "song")
            self.ok(1, "volume", "remove", "songs")
            self.assertNotIn("songs", self.ok(1, "volume", "list"))
            self.lab.heal()
            with self.mounted(1, "songs") as back:
                self.refuses("songs", "has files")
                os.unlink(f"{back}/late")
        self.ok(1, "volume", "create", "songs")
        self.assertEqual(self.ok(1, "get", "--volume", "songs", "key"), "value")

    def test_a_new_volume_belongs_to_its_maker_on_all_hosts(self):
        must("setpriv", "--regid=4321", "--clear-groups", KINFS, "--socket", self.lab.state("host1", "kinfsd.sock"),
             "volume", "create", "team", "--files")
        with self.mounted(2, "team") as top:
            wait_until(lambda: os.stat(top).st_gid == 4321, 10, "the maker's group")

    def test_volumes_keep_their_files_apart(self):
        home = self.lab.names(1)
        one, two = self.both("photos")
        self.assertEqual(os.listdir(one), [])
        data = os.urandom(700_000)
        os.makedirs(f"{one}/2026/june")
        os.mkdir(f"{one}/{self.folder}")
        write(f"{one}/2026/june/lake", data)
        os.rename(f"{one}/2026/june", f"{one}/{self.folder}/june")
        os.chmod(one, 0o750)
        wait_until(lambda: read(f"{two}/{self.folder}/june/lake") == data, 10, "the file has arrived")
        wait_until(lambda: os.stat(two).st_mode & 0o777 == 0o750, 10, "the mode has arrived")
        self.assertEqual((self.lab.names(1), os.listdir(self.path(1))), (home, []))
        self.assertNotEqual(os.stat(self.lab.at(1)).st_mode & 0o777, 0o750)
        watcher = Watcher(self, two)
        write(self.lab.at(1, "at-home"), "no event")
        write(f"{one}/new", "event")
        self.assertNotIn("CREATE at-home", watcher.expect("CLOSE_WRITE new"))
        pidfile = f"{self.lab.directory}/photos1.pid"
        server = read(pidfile)
        os.kill(int(server), signal.SIGKILL)
        wait_until(lambda: read(pidfile) not in (server, b""), 30, "another process serves")
        self.assertCountEqual(os.listdir(one), ["2026", "new", self.folder])

        must("setfacl", "-dm", "u:4321:rwx", self.lab.at(1))
        self.ok(3, "sync")
        self.lab.lab("kill", 3)
        self.addCleanup(self.lab.lab, "start", 3)
        out = os.path.join(self.lab.directory, "exported")
        must(KINFS, "export", self.lab.state("host3", "data"), out)
        self.assertTrue(read(f"{out}/kinfs-volume-photos/{self.folder}/june/lake") == data)
        self.assertNotIn(b"user:4321", must("getfacl", "-R", f"{out}/kinfs-volume-photos"))

    def test_a_local_folder_stays_on_its_host(self):
        one, two = self.both("code")
        wait_until(lambda: e2e.kinfs("local", "--name", "build", one).returncode == 0, 30, "the rule is set")
        os.mkdir(f"{one}/build")
        write(f"{one}/build/object", "only here")
        write(f"{one}/source", "shared")
        wait_until(lambda: sorted(os.listdir(two)) == ["build", "source"], 15, "the shared names have arrived")
        self.ok(2, "sync", two)
        self.assertEqual((os.listdir(f"{one}/build"), os.listdir(f"{two}/build")), (["object"], []))

    def test_history_and_pins(self):
        one, two = self.both("music")
        os.mkdir(f"{one}/album")
        data = os.urandom(100_000)
        write(f"{one}/album/song", data)
        self.ok(2, "sync", two)
        self.ok(2, "pin", f"{two}/album")
        os.rename(f"{one}/album", f"{one}/record")
        wait_until(lambda: self.ok(2, "pin", "--list") == f"{two}/record\n", 20, "the pin has followed")
        self.assertEqual(self.ok(2, "not-here", f"{two}/record"), "")
        self.ok(2, "unpin", f"{two}/record")
        wait_until(lambda: time.time() - os.stat(f"{one}/record/song").st_mtime > 6, 10, "the file is not new")
        must("rm", "-r", f"{one}/record")
        self.assertNotIn("record", os.listdir(self.lab.at(1, ".kinfs/removed")))
        must(KINFS, "restore", f"{one}/record")
        self.assertTrue(read(f"{one}/record/song") == data)

    def test_a_volume_made_on_both_sides_is_one_and_its_conflicts_are_noticed(self):
        def listed(host):
            lines = self.lab.kinfs(host, "conflicts", "--json").stdout.splitlines()
            return [json.loads(line)["full_path"] for line in lines]
        self.lab.cut(2)
        self.ok(2, "volume", "create", "notes", "--files")
        one, two = self.both("notes")
        write(f"{one}/plan", "one")
        write(f"{two}/plan", "two")
        self.lab.heal()
        wait_until(lambda: listed(1) == [f"{one}/plan"], 15, lambda: f"the conflict: {listed(1)}")
        wait_until(lambda: listed(3) == ["notes:/plan"], 15, lambda: f"the conflict: {listed(3)}")
        self.assertEqual(self.lab.status(3)["conflicts"], 1)
        self.assertEqual(self.ok(1, "volume", "list").count("notes"), 1)
        self.assertEqual(self.lab.conflicts(1)[0], 0)
        must(KINFS, "resolve", "--host", "host2", f"{one}/plan")
        self.assertEqual((os.listdir(one), read(f"{one}/plan")), (["plan"], b"two"))

    def test_wrong_names_are_refused(self):
        self.ok(1, "volume", "create", "films", "--files")
        self.ok(1, "volume", "create", "films", "--files")
        empty = os.path.join(self.lab.directory, "empty")
        os.mkdir(empty)
        for arguments, code, words in ((("mount", "flims", empty), 4, "films"),
                                       (("mount", "--keep", "films", self.lab.at(1, ".kinfs/new")), 4, "cannot make"),
                                       (("volume", "create", "films"), 4, "holds files"),
                                       (("volume", "create", "kv", "--files"), 4, "holds keys"),
                                       (("volume", "create", "a/b", "--files"), 2, "a/b"),
                                       (("get", "key", "--volume", "films"), 4, "kinfs mount films")):
            done = self.lab.kinfs(1, *arguments)
            self.assertEqual((done.returncode, words in done.stderr.decode()), (code, True), done)


if __name__ == "__main__":
    e2e.main()
