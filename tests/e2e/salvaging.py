"""Tests that damage to the only host's database costs an export and a salvage only the files that it has hit."""
import glob
import hashlib
import os
import random
import shutil
import subprocess
import time
import unittest

import lab as e2e
from exporting import ExportTest, damage
from joining import ATTENTION, DONE, INTERNAL, REFUSED
from lab import Lab, must, read, wait_until, write


class SalvageTest(ExportTest):
    hosts = 1

    def setUp(self):
        self.lab = self.enterContext(Lab(self.hosts))
        self.data = self.lab.state("host1", "data")
        self.random = random.Random(1)
        self.files = {}

    def put(self, *names, size=1000):
        for name in names:
            os.makedirs(os.path.dirname(self.lab.at(1, name)), exist_ok=True)
            self.files[name] = self.random.randbytes(size)
            write(self.lab.at(1, name), self.files[name])

    def into_tables(self):
        self.lab.lab("kill", 1)
        self.lab.lab("start", 1)

    def start_daemon(self, host):
        """Its mount fails if no running host can read the top folder."""
        e2e.kinfs("lab", "start", self.lab.root, str(host))

    def table_with(self, family, some, but=()):
        tables = [(path, read(path)) for path in glob.glob(self.data + "/db/*.sst") if path not in but]
        return next(path for path, has in tables if b"name" + family in has[-2000:] and some in has)

    def salvage(self, code=DONE):
        command = [e2e.program("kinfsd"), "--config", self.lab.state("host1", "kinfsd.toml"), "--salvage"]
        done = subprocess.run(command, capture_output=True, timeout=120, check=False, text=True)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def has_the_files(self, top):
        paths = [path for path in glob.glob("**", root_dir=top, recursive=True) if os.path.isfile(f"{top}/{path}")]
        self.assertEqual(sorted(paths), sorted(self.files))
        self.assertEqual([path for path in paths if read(f"{top}/{path}") != self.files[path]], [])


class Salvaging(SalvageTest):
    def test_both_databases_lose_their_manifests(self):
        must(e2e.program("kinfs"), "local", self.lab.at(1, "own"))
        self.put("a", "removed", "own/a", "own/removed")
        self.into_tables()
        self.put("a", "own/a", size=100_000)
        for name in ("removed", "own/removed"):
            os.unlink(self.lab.at(1, name))
            del self.files[name]
        self.lab.lab("kill", 1)
        self.salvage(REFUSED)
        for path in (*glob.glob(self.data + "/db/MANIFEST-*"), self.data + "/local/db/CURRENT"):
            os.unlink(path)
        self.has_the_files(self.export(self.data, ATTENTION, "its database is damaged"))
        self.assertIn("local folders", self.salvage())
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))

    def test_a_lost_table_brings_no_removed_file_back(self):
        self.put(*(f"docs/{i}" for i in range(60)))
        self.into_tables()
        earlier = {name: self.files[name] for name in ("docs/1", "docs/2")}
        self.put("docs/1")
        self.put("docs/large", size=100_000)
        os.unlink(self.lab.at(1, "docs/2"))
        then = f"@{time.time()}"
        self.into_tables()
        self.lab.lab("kill", 1)
        os.unlink(self.table_with(b"rows", self.files["docs/1"][100:120]))
        for name in (*earlier, "docs/large"):
            del self.files[name]
        out = self.export(self.data, ATTENTION, "2.kinfs-outdated is an earlier version", "docs/large is left out")
        for name, content in earlier.items():
            self.assertEqual(read(f"{out}/{name}.kinfs-outdated"), content)
            os.unlink(f"{out}/{name}.kinfs-outdated")
        self.has_the_files(out)
        self.assertIn("/docs/1 is left out", self.salvage())
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))
        self.assertIn(b"complete only since", e2e.kinfs("log", self.lab.at(1, "docs/1")).stderr)
        done = e2e.kinfs("restore", "--dry-run", "--at", then, self.lab.at(1, "docs"))
        self.assertIn(b"complete only since", done.stdout + done.stderr)
        self.assertNotEqual(done.returncode, DONE)

    def test_a_folder_whose_name_is_hit_keeps_its_place(self):
        self.put("above/Qz7Xw9Kj/below/a", "other")
        self.into_tables()
        self.lab.lab("kill", 1)
        table = self.table_with(b"rows", b"Qz7Xw9Kj")
        damage(table, read(table).index(b"Qz7Xw9Kj"))
        self.has_the_files(self.export(self.data, ATTENTION, "above may lack files"))
        self.assertIn("/above/Qz7Xw9Kj is kept", self.salvage())
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))
        os.rename(self.lab.at(1, "above/Qz7Xw9Kj"), self.lab.at(1, "moved"))
        os.mkdir(self.lab.at(1, "above/Qz7Xw9Kj"))
        self.assertEqual(os.listdir(self.lab.at(1, "above/Qz7Xw9Kj")), [])
        self.lab.lab("kill", 1)
        shutil.rmtree(self.data + "/db")
        self.export(self.data, INTERNAL, "cannot open the database")


class LostTables(SalvageTest):
    def test_a_lost_index_of_blocks_costs_no_file(self):
        self.put("film", "log", size=700_000)
        write(self.lab.at(1, "log"), "a patch", mode="a")
        self.files["log"] += b"a patch"
        self.into_tables()
        self.lab.lab("kill", 1)
        os.unlink(self.table_with(b"blocks", b""))
        self.has_the_files(self.export(self.data, DONE))
        self.salvage()
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))

    def lose_folders(self, top, *families):
        """Takes the tables with two folders away, and leaves the one with their file."""
        os.makedirs(self.lab.at(1, top + "Qz7Xw9Kj/below"), 0o700)
        self.into_tables()
        tables = [self.table_with(family, b"Qz7Xw9Kj") for family in families]
        self.put(top + "Qz7Xw9Kj/below/a", size=100_000)
        self.lab.lab("kill", 1)
        for table in tables:
            os.unlink(table)
        said = self.salvage()
        self.lab.lab("start", 1)
        return said

    def test_folders_without_their_modes_come_back_closed(self):
        self.assertIn("/Qz7Xw9Kj/below/ is closed", self.lose_folders("", b"rows"))
        self.has_the_files(self.lab.at(1))
        self.assertEqual(os.stat(self.lab.at(1, "Qz7Xw9Kj/below")).st_mode & 0o777, 0o700)

    def test_folders_in_a_local_one_come_back(self):
        must(e2e.program("kinfs"), "local", self.lab.at(1, "own"))
        self.data += "/local"
        self.lose_folders("own/", b"rows")
        self.has_the_files(self.lab.at(1))

    def test_a_folder_without_a_known_name_is_found(self):
        self.assertIn("/kinfs-found holds", self.lose_folders("", b"rows", b"default"))
        self.assertEqual(os.stat(self.lab.at(1, "kinfs-found")).st_mode & 0o777, 0o700)
        os.mkdir(self.lab.at(1, "Qz7Xw9Kj"))
        os.mkdir(self.lab.at(1, "Qz7Xw9Kj/below"), 0o700)
        self.assertEqual(os.listdir(self.lab.at(1, "Qz7Xw9Kj/below")), [], "a new folder is not the found one")
        os.rename(*glob.glob(self.lab.at(1, "kinfs-found/*")), self.lab.at(1, "Qz7Xw9Kj/below"))
        self.has_the_files(self.lab.at(1))

    def test_a_volume_and_hard_links_get_their_names_back(self):
        self.lab.kinfs(1, "volume", "create", "photos", "--files").check_returncode()
        self.put("Qz7Xw9Kj")
        os.link(self.lab.at(1, "Qz7Xw9Kj"), self.lab.at(1, "link"))
        self.into_tables()
        table = self.table_with(b"rows", b"Qz7Xw9Kj")
        self.put("link")
        self.files["Qz7Xw9Kj"] = self.files["link"]
        self.lab.lab("kill", 1)
        os.unlink(table)
        self.salvage()
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))
        self.assertIn(b"photos", self.lab.kinfs(1, "volume", "list").stdout)
        os.unlink(self.lab.at(1, "link"))
        self.assertEqual(os.stat(self.lab.at(1, "Qz7Xw9Kj")).st_nlink, 1)

    def damage_synced_log(self, some):
        must("sync", *(self.lab.at(1, name) for name in self.files))
        time.sleep(3)  # tidy: allow sleep, the daemon notes its syncs once a second
        self.lab.lab("kill", 1)
        log = max(glob.glob(self.data + "/db/*.log"))
        damage(log, read(log).index(some))
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))

    def test_a_damaged_record_of_the_log_costs_no_block_and_no_later_file(self):
        self.put("film", "later", size=100_000)
        self.damage_synced_log(hashlib.sha256(self.files["film"]).digest())

    def test_a_power_cut_after_damage_to_the_log_keeps_the_sound_version(self):
        self.put("film", "later", size=100_000)
        must("sync", self.lab.at(1, "later"))
        time.sleep(3)  # tidy: allow sleep, the daemon notes its syncs once a second
        synced = {path: read(path) for path in (self.data + "/db/SYNCED", *glob.glob(self.data + "/blocks/*"))}
        write(self.lab.at(1, "film"), self.random.randbytes(100_000), mode="r+")
        self.lab.lab("kill", 1)
        for path, content in synced.items():  # only the log has reached the disk
            write(path, content)
        log = max(glob.glob(self.data + "/db/*.log"))
        damage(log, read(log).index(hashlib.sha256(self.files["film"]).digest()))
        self.lab.lab("start", 1)
        self.has_the_files(self.lab.at(1))

    def test_a_damaged_chmod_in_the_log_opens_no_later_file(self):
        self.put("d/public")
        os.setxattr(self.lab.at(1, "d"), "user.mark", b"Qz7Xw9Kj")
        self.into_tables()
        os.chmod(self.lab.at(1, "d"), 0o750)
        self.put("d/secret")
        self.damage_synced_log(b"Qz7Xw9Kj")
        self.assertEqual(os.stat(self.lab.at(1, "d")).st_mode & 0o777, 0o700)
        self.assertIn(b"/d/ is closed", read(self.data + "/REPAIRED"))


class BesideAnotherHost(SalvageTest):
    hosts = 2

    def test_a_renewed_name_merges_with_the_true_one(self):
        self.put("above/Qz7Xw9Kj/a")
        self.into_tables()
        self.lab.lab("kill", 1)
        table = self.table_with(b"rows", b"Qz7Xw9Kj")
        damage(table, read(table).index(b"Qz7Xw9Kj"))
        self.assertIn("/above/Qz7Xw9Kj is kept", self.salvage())
        self.lab.lab("start", 1)
        wait_until(lambda: self.lab.status(1)["safe"], 60, lambda: str(self.lab.status(1)))
        for host in self.lab.each():
            self.has_the_files(self.lab.at(host))

    def test_a_chmod_that_is_lost_with_its_hint_closes_the_folder(self):
        self.put("closed/a")
        self.into_tables()
        self.lab.lab("kill", 2)
        os.chmod(self.lab.at(1, "closed"), 0o700)
        self.put("Qz7Xw9Kj")
        self.into_tables()
        self.lab.lab("kill", 1)
        for family in (b"rows", b"hints"):
            os.unlink(self.table_with(family, b"Qz7Xw9Kj"))
        self.assertIn("/closed/ is closed", self.salvage())

    def test_an_ignored_folder_that_has_lost_its_rows_stays_with_its_host(self):
        write(self.lab.at(1, ".stignore"), "Qz7Xw9Kj\n")
        must(e2e.program("kinfs"), "local", "--from", self.lab.at(1, ".stignore"))
        self.into_tables()
        earlier = glob.glob(self.data + "/db/*.sst")
        self.lab.lab("kill", 2)
        self.put("Qz7Xw9Kj/a")
        self.into_tables()
        self.lab.lab("kill", 1)
        os.unlink(self.table_with(b"rows", b"Qz7Xw9Kj", but=earlier))
        self.assertIn("/Qz7Xw9Kj is kept", self.salvage())
        for host in (2, 1):
            self.lab.lab("start", host)
        wait_until(lambda: self.lab.status(1)["database"]["incomplete"] == 0, 60, "the repair")
        self.has_the_files(self.lab.at(1))
        self.assertEqual(os.listdir(self.lab.at(2)), [".stignore"])

    def test_the_repair_renews_and_closes_folders_that_no_other_host_has(self):
        self.put("closed/a")
        self.into_tables()
        self.lab.lab("kill", 2)
        os.chmod(self.lab.at(1, "closed"), 0o700)
        os.mkdir(self.lab.at(1, "Qz7Xw9Kj"), 0o700)
        self.into_tables()
        table = self.table_with(b"rows", b"Qz7Xw9Kj")
        self.put("Qz7Xw9Kj/b")
        self.lab.lab("kill", 1)
        damage(table, 0)
        write(self.data + "/DAMAGED", "as the scrub notes it")
        os.mkdir(self.data + "/REPAIRED")
        self.start_daemon(1)
        self.assertRegex(read(self.lab.state("host1", "kinfsd.log")), b"stays damaged: .*REPAIRED")
        self.lab.lab("kill", 1)
        os.rmdir(self.data + "/REPAIRED")
        for host in (2, 1):
            self.lab.lab("start", host)
        wait_until(lambda: self.lab.status(1)["database"]["incomplete"] == 0, 60, "the repair")
        for host in self.lab.each():
            wait_until(lambda: os.path.exists(self.lab.at(host, "Qz7Xw9Kj/b")), 10, "the folder is back")
            for name in ("closed", "Qz7Xw9Kj"):
                self.assertEqual(os.stat(self.lab.at(host, name)).st_mode & 0o777, 0o700, name)


class FixedList(SalvageTest):
    """Only three of the four hosts own each row."""
    hosts = 4

    def test_a_lost_chmod_closes_its_folder(self):
        self.lab.use_fixed_list()
        folders = {}
        for name in map(str, range(12)):
            os.mkdir(self.lab.at(1, name), 0o755)
            folders[name] = os.open(self.lab.at(1, name), os.O_RDONLY)
        for host in (2, 3, 4):
            self.lab.lab("kill", host)
        for folder in folders.values():
            os.fchmod(folder, 0o700)
            os.close(folder)
        self.lab.lab("kill", 1)
        self.start_daemon(1)
        self.lab.lab("kill", 1)
        os.unlink(self.table_with(b"rows", b""))
        self.salvage()
        for host in self.lab.each():
            self.start_daemon(host)
        self.lab.lab("start", 2)

        def open_ones():
            return [name for name in folders if os.stat(self.lab.at(2, name)).st_mode & 0o077]
        wait_until(lambda: not open_ones(), 10, lambda: f"open: {open_ones()}")


class Forgetting(unittest.TestCase):
    def reclaim_soon(self, lab, host):
        """Starts the daemon itself, because the lab would write the configuration anew."""
        lab.lab("kill", host, "--daemon")
        config = lab.state(f"host{host}", "kinfsd.toml")
        write(config, read(config).replace(b"[cluster]\n", b"[cluster]\nreclaim_after_s = 10\n"))
        daemon = subprocess.Popen([e2e.program("kinfsd"), "--config", config], stderr=subprocess.DEVNULL)
        self.addCleanup(daemon.wait, 60)
        self.addCleanup(daemon.kill)
        socket = lab.state(f"host{host}", "kinfsd.sock")
        wait_until(lambda: e2e.kinfs("--socket", socket, "status").returncode == DONE, 60, "the daemon is back")

    def test_a_kept_database_is_named_and_only_delays_the_wipe(self):
        lab = self.enterContext(Lab(2))
        write(lab.at(1, "key"), b"large" * 9000)
        os.unlink(lab.at(1, "key"))
        segment, kept = (lab.state("host2", "data", name) for name in ("blocks/0000000001.blocks", "db.damaged.1"))
        wait_until(lambda: os.path.exists(segment), 30, "host 2 has the file")
        lab.lab("kill", 2)
        write(segment, "SECRET", mode="a")  # as a block whose entry only the kept database has
        os.mkdir(kept)
        lab.lab("start", 2)
        wait_until(lambda: b"is away" not in e2e.kinfs("forget", lab.at(1)).stdout, 30, "host 2 answers")
        done = e2e.kinfs("forget", lab.at(1))
        self.assertEqual(done.returncode, ATTENTION, done)
        self.assertRegex(done.stderr, b"may stay on host2: .*db.damaged.1")
        wait_until(lambda: b"db.damaged.1" in read(lab.state("host2", "kinfsd.log")), 30, "the purge has failed")
        self.assertIn(b"SECRET", read(segment))
        os.rmdir(kept)
        wait_until(lambda: b"SECRET" not in read(segment), 90, "the wipe")
        must(e2e.program("kinfs"), "forget", lab.at(1))

    def test_no_host_keeps_the_bytes_of_large_files(self):
        def secrets():
            return e2e.run("grep", "-rlas", "SECRET", *(lab.state(f"host{host}", "data") for host in lab.each())).stdout

        lab = self.enterContext(Lab(2))
        noise = random.Random(1).randbytes(90_000)
        write(lab.at(1, "log"), noise + b"SECRET")
        write(lab.at(1, "base"), noise[::-1] + b"SECRET..")
        damage(lab.at(1, "base"), len(noise))
        write(lab.at(1, "patch"), noise[1:])
        write(lab.at(1, "patch"), "SECRET", mode="a")
        os.truncate(lab.at(1, "patch"), len(noise) - 1)
        os.unlink(lab.at(1, "log"))
        wait_until(lambda: b"host2" in secrets(), 30, "host 2 has the files")
        must(e2e.program("kinfs"), "forget", lab.at(1))
        for host in lab.each():
            self.reclaim_soon(lab, host)
        wait_until(lambda: not secrets(), 150, lambda: secrets().decode())
        self.assertEqual(read(lab.at(2, "base")), noise[::-1] + b"damaged.")
        self.assertEqual(read(lab.at(2, "patch")), noise[1:])


if __name__ == "__main__":
    e2e.main()
