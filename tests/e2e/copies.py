"""Tests `kinfs copies`, and that the status names each lost file before anybody reads it."""
import glob
import json
import os
import shutil
import unittest

import lab as e2e
from lab import Lab, must, read, wait_until, write

MIB = 1 << 20


def rot(lab, host, data):
    """Changes one byte of `data` on the disk of a host."""
    for segment in glob.glob(lab.state(f"host{host}", "data", "**", "*.blocks"), recursive=True):
        if (at := read(segment).find(data[:64])) >= 0:
            with open(segment, "r+b") as file:
                file.seek(at)
                return file.write(bytes([data[0] ^ 1]))
    raise AssertionError(f"host {host} lacks these bytes")


class Counting(unittest.TestCase):
    def start(self, hosts, *options):
        self.lab = Lab(hosts, options)
        self.addCleanup(self.lab.stop)
        return self.lab.start()

    def says(self, host, code, command, *parts):
        done = self.lab.kinfs(host, *command)
        words = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, words)
        for part in parts:
            self.assertIn(part, words)
        return words

    def count(self, host, *arguments):
        return json.loads(self.lab.kinfs(host, "copies", "--json", *arguments).stdout)

    def save(self, host, name):
        data = os.urandom(MIB)
        write(self.lab.at(host, name), data)
        must("sync", self.lab.at(host, name))
        return data

    def names_as_lost(self, host, *paths):
        def is_so():
            status = self.lab.status(host)
            return status["lost_files"] == list(paths) and status["safe"] == (not paths)
        wait_until(is_so, 15, lambda: self.lab.kinfs(host, "status").stdout.decode(), pause_s=0.3)


class Copies(Counting):
    def test_each_kind_of_file_is_counted(self):
        lab = self.start(3)
        self.save(1, "film")
        os.link(lab.at(1, "film"), lab.at(1, "link"))
        write(lab.at(1, "note"), "text")
        self.says(1, 0, ["snapshot", "create", "first", lab.at(1)])
        self.says(1, 0, ["local", lab.at(1, "cache")])
        write(lab.at(1, "cache", "object"), "12345")
        self.says(1, 0, ["put", "key", "value"])
        self.says(1, 0, ["sync"])
        count = self.count(1)
        both = {"files": 2, "bytes": MIB + 4}
        self.assertEqual((count["shared"]["all"], count["snapshots"]["all"]), (both, both))
        self.assertEqual((count["local"]["one"], count["keys"]["all"]), ({"files": 1, "bytes": 5},) * 2)
        self.assertEqual((count["in_order"], count["files"]), (True, []))
        self.says(1, 0, ["status"], "Local folders hold 1 file (5 B")
        self.says(2, 0, ["copies", lab.at(2, "link")], "link: 3 copies: host1, host2, host3")
        self.says(1, 1, ["copies", "--without", "host1"], "cache/object: 1 copy: host1")
        wait_until(lambda: self.count(2)["not_counted"], 10, "host 2 knows of the local files")
        self.says(2, 1, ["copies", "--without", "host1"], "cache is not counted on host1")
        self.says(2, 1, ["copies", "--without", lab.status(1)["node"]["id"]], "cache is not counted on host1")
        self.says(2, 0, ["copies", "--without", "host2", "--without", "host3"])
        self.says(2, 1, ["copies", "--without", "nobody"], 'no member has the name "nobody"')
        self.says(2, 1, ["copies", lab.at(2, "nothing")], "/nothing")

    def test_an_absent_host_counts_by_its_word_and_saves_no_file(self):
        lab = self.start(2)
        self.save(1, "old")
        self.says(1, 0, ["sync"])
        lab.lab("kill", 2)
        wait_until(lambda: not lab.status(1)["safe"], 10, "host 2 is down")
        self.save(1, "new")
        self.assertNotIn("/old", self.says(1, 1, ["copies"], "/new: 1 copy: host1\n", "host2 is away"))
        self.says(1, 1, ["copies", "--without", "host1"], "/old: 2 copies: host1, host2 (away)")

    def test_a_host_is_asked_about_hundreds_of_blocks_at_once(self):
        lab = self.start(2)
        data = os.urandom(400)
        for name in "abc":
            with open(lab.at(1, name), "wb") as file:
                for block in range(256):
                    os.pwrite(file.fileno(), data[block:block + 100], block << 18)
        self.says(1, 0, ["sync"])
        for segment in glob.glob(lab.state("host2", "data", "blocks", "*.blocks")):
            write(segment, bytes(os.path.getsize(segment)), "r+")
        count = self.count(2)
        self.assertEqual([host["state"] for host in count["hosts"]], ["counted", "counted"])
        self.assertEqual([file["hosts"] for file in count["files"]], [["host1"]] * 3)


class Losses(Counting):
    def test_a_loss_is_named_on_each_host_until_the_file_is_removed(self):
        lab = self.start(2, "--roaming")
        os.mkdir(lab.at(1, "photos"))
        photo = self.save(1, "photos/lost")
        self.save(1, "photos/sound")
        self.says(2, 0, ["sync"])
        rot(lab, 2, photo)
        lab.lab("kill", 1)
        shutil.rmtree(lab.state("host1", "data"))
        lab.lab("start", 1)
        self.names_as_lost(1, "/photos/lost")
        self.says(1, 1, ["copies"], "photos/lost: no whole copy: host1 (in part), host2 (in part)")
        os.rename(lab.at(1, "photos"), lab.at(1, "pictures"))
        for host in (1, 2):
            lab.lab("kill", host)
            lab.lab("start", host)
            self.names_as_lost(host, "/pictures/lost")
        os.unlink(lab.at(2, "pictures", "lost"))
        for host in (1, 2):
            self.names_as_lost(host)

    def test_an_absent_host_excuses_no_loss(self):
        lab = self.start(3)
        film = self.save(1, "film")
        self.says(1, 0, ["sync"])
        for host in lab.each():
            rot(lab, host, film)
        for host in lab.each():
            self.says(host, 1, ["scrub"])
        self.names_as_lost(1, "/film")
        lab.lab("kill", 3)
        self.says(1, 1, ["copies", "--without", "host2"], "film: no whole copy", "No host in reach has all of 1 file")

    def test_snapshots_and_local_folders_are_watched_and_names_stay_private(self):
        lab = self.start(1)
        os.mkdir(lab.at(1, "private"), 0o700)
        self.says(1, 0, ["local", lab.at(1, "cache")])
        thesis, cached = self.save(1, "private/thesis"), self.save(1, "cache/object")
        self.says(1, 0, ["snapshot", "create", "done", lab.at(1)])
        self.save(1, "private/thesis")
        self.says(1, 0, ["copies"], "A file is safe only with two")
        rot(lab, 1, thesis)
        rot(lab, 1, cached)
        self.says(1, 1, ["scrub"], "/.kinfs/at/done/private/thesis: a part", "/cache/object: a part")
        self.says(1, 1, ["sync"], "thesis")
        os.chmod(lab.directory, 0o755)
        program = shutil.copy(e2e.program("kinfs"), lab.directory)
        other = e2e.run("setpriv", "--reuid=5001", "--regid=5001", "--clear-groups", program, "status", "--json",
                        cwd=lab.at(1))
        self.assertEqual(json.loads(other.stdout)["copies"]["lost"], 2)
        self.assertNotIn(b"thesis", other.stdout + other.stderr)
        self.says(1, 0, ["snapshot", "remove", "done", lab.at(1)])
        os.unlink(lab.at(1, "cache", "object"))
        self.names_as_lost(1)

    def test_no_command_waits_for_a_count_that_fails(self):
        lab = self.start(2)
        self.save(1, "film")
        lab.lab("kill", 1)
        lab.lab("start", 1)  # the references are in a table now
        write(lab.at(1, "note"), "a change drops the checkpoint")
        lab.lab("kill", 1)
        tables = [path for path in glob.glob(lab.state("host1", "data", "db", "*.sst")) if b"namerefs" in read(path)]
        self.assertTrue(tables)
        for table in tables:
            write(table, b"damaged", "r+")
        # Without its note of the damage, as on a full disk, the daemon does not rebuild the database.
        os.symlink("nowhere/note", lab.state("host1", "data", "DAMAGED"))
        e2e.kinfs("lab", "start", lab.root, "1")
        if lab.status(1)["safe"]:  # a slow machine has written a checkpoint before the kill
            self.save(1, "film")
        for command in ("scrub", "sync"):
            for host in (1, 2):
                self.says(host, 1, [command], "host1 cannot count its copies")


if __name__ == "__main__":
    e2e.main()
