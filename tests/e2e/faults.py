"""Tests kill -9 of one host, of all, and of a daemon alone. Closed files must be whole, and the other hosts must go
on."""
import errno
import glob
import hashlib
import os
import random
import shutil
import signal
import subprocess
import time

import lab as e2e
from lab import LabTest, read, wait_until, write


def bytes_of(name, size):
    """Returns bytes that depend on the name, so that a damaged or wrong file is noticed."""
    block = hashlib.sha256(name.encode()).digest()
    return (block * (size // len(block) + 1))[:size]


class Faults(LabTest):
    def test_kill_all(self):
        sizes = {f"file{i}": size for i, size in enumerate([0, 1, 100, 5000, 70_000, 1 << 20] * 20)}
        sizes["large"] = 20 << 20
        for i, (name, size) in enumerate(sizes.items()):
            write(self.path(1 + i % 3, name), bytes_of(name, size))
        self.lab.agree(sizes, self.folder, 10)
        os.mkdir(self.path(2, "d"))
        # Host 1 made this directory, and may report new names in it as absent for a second (mount.kinfs(8)).
        wait_until(lambda: os.path.exists(self.path(1, "file5")), 2, "host 1 does not see file5")
        os.rename(self.path(1, "file5"), self.path(1, "renamed"))
        os.unlink(self.path(3, "file4"))
        for host in self.lab.each():
            self.lab.lab("kill", host)
        self.assertEqual(e2e.processes_of(self.lab.root), [])
        for host in self.lab.each():
            self.lab.lab("start", host)
        del sizes["file4"]
        for host in self.lab.each():
            self.lab.agree([*(set(sizes) - {"file5"}), "d", "renamed"], self.folder, 10, [host])
            for name, size in sizes.items():
                shown = "renamed" if name == "file5" else name
                self.assertEqual(hashlib.sha256(read(self.path(host, shown))).digest(),
                                 hashlib.sha256(bytes_of(name, size)).digest(), f"{name} on host {host}")
        self.assertEqual(self.lab.conflicts(1, self.folder), (0, ""))

    def test_one_host_dies_and_returns(self):
        write(self.path(2, "before"), "by 2\n")
        self.lab.hold({"before": "by 2\n"}, self.folder)
        self.lab.lab("kill", 2)
        for host in (1, 3):
            for i in range(20):
                write(self.path(host, f"meanwhile{host}-{i}"), f"by {host}, {i}\n")
        write(self.path(1, "before"), "changed\n")
        expected = {f"meanwhile{h}-{i}": f"by {h}, {i}\n" for h in (1, 3) for i in range(20)}
        expected["before"] = "changed\n"
        self.lab.hold(expected, self.folder, hosts=[1, 3])
        self.lab.lab("start", 2)
        self.lab.hold(expected, self.folder, seconds=10)
        write(self.path(2, "after"), "by 2 again\n")
        self.lab.hold({**expected, "after": "by 2 again\n"}, self.folder)

    def test_a_daemon_restarts_below_its_mount(self):
        write(self.path(2, "a"), "before\n")
        self.lab.lab("kill", 2, "--daemon")
        self.lab.lab("start", 2)
        wait_until(lambda: read(self.path(2, "a")) == b"before\n", 10, "the mount of host 2 reads again")
        write(self.path(2, "b"), "after\n")
        self.lab.hold({"a": "before\n", "b": "after\n"}, self.folder)

    def test_what_is_mounted_inside_stays_without_daemons(self):
        """The kernel detaches what is mounted on a name as soon as a lookup of that name fails."""
        outside, names = self.lab.state("outside"), [self.path(2, "file"), self.path(2, "directory")]
        os.mkdir(outside)
        write(os.path.join(outside, "file"), "mounted\n")
        write(names[0], "below\n")
        os.mkdir(names[1])
        for what, name in zip(("file", ""), names):
            e2e.must("mount", "--bind", os.path.join(outside, what), name)
            self.addCleanup(e2e.run, "umount", "--lazy", name)
        daemons = [pid for pid, arguments in e2e.processes_of(self.lab.root) if "kinfsd" in arguments.split()[0]]
        self.assertEqual(len(daemons), 3)
        # The kernel asks for a name that it has not looked up for 0.9 s, but not yet for its directory.
        mounted = time.monotonic()
        wait_until(lambda: time.monotonic() > mounted + 1, 5, "a second passes")
        os.stat(self.path(2))
        for pid in daemons:
            os.kill(pid, signal.SIGKILL)
        programs = [subprocess.Popen(["stat", name], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                    for name in names]
        for program in programs:
            program.wait()
        for host in self.lab.each():
            self.lab.lab("start", host)
        self.assertEqual(read(names[0]), b"mounted\n")
        self.assertEqual(os.listdir(names[1]), ["file"])

    def test_killed_while_writing(self):
        """Every file closed before the kill must be whole after it."""
        for i in range(100):
            write(self.path(3, f"n{i}"), bytes_of(f"n{i}", 3000))
        self.lab.lab("kill", 3)
        self.lab.lab("start", 3)
        self.lab.hold({f"n{i}": bytes_of(f"n{i}", 3000) for i in range(100)}, self.folder, seconds=10)


class EmptiedDisk(LabTest):
    def test_an_emptied_disk_fills_by_itself(self):
        """A host must catch up without reads from users. Afterwards it has all the data by itself."""
        sizes = {f"file{i}": size for i, size in enumerate([0, 1, 100, 5000, 70_000, 1 << 20] * 10)}
        sizes["large"] = 8 << 20
        for i, (name, size) in enumerate(sizes.items()):
            write(self.path(1 + i % 3, name), bytes_of(name, size))
        self.lab.agree(sizes, self.folder, 10)
        full = self.lab.status(1)["disk"]
        self.lab.lab("kill", 2)
        shutil.rmtree(self.lab.state("host2", "data"))
        self.lab.lab("start", 2)

        def filled():
            status = self.lab.status(2)
            disk = status["disk"]
            return (disk["rows"] >= len(sizes) + 2 and disk["block_bytes"] >= full["block_bytes"] and
                    status["database"]["incomplete"] == 0)
        wait_until(filled, 30, lambda: f"host 2 has what host 1 has, {full}, and knows it: {self.lab.status(2)}")
        self.lab.lab("kill", 1)
        self.lab.lab("kill", 3)
        self.lab.agree(sizes, self.folder, 10, [2])
        for name, size in sizes.items():
            self.assertEqual(read(self.path(2, name)), bytes_of(name, size), name)
        self.lab.lab("start", 1)
        self.lab.lab("start", 3)


class PowerCut(LabTest):
    """Simulates a power cut: the index of blocks reached the disk, but the last blocks did not."""
    LOST = "what was not synced"

    def test_blocks_that_it_took_come_back(self):
        large = random.Random(1).randbytes(8 << 20)  # no two blocks are the same
        write(self.path(1, "large"), large)
        full = wait_until(self.stored_by_all, 30, "all hosts have all blocks")
        self.lab.lab("kill", 2)
        self.lab.lab("start", 2)
        self.assertNotIn(self.LOST, self.log())  # a killed process loses nothing
        self.lab.lab("kill", 2)
        segment = max(glob.glob(self.lab.state("host2", "data", "blocks", "*.blocks")))
        os.truncate(segment, os.path.getsize(segment) - (3 << 20))
        os.unlink(glob.glob(self.lab.state("host2", "*.run"))[0])  # a reboot deletes this file
        self.lab.lab("start", 2)
        self.assertIn(self.LOST, self.log())
        wait_until(lambda: self.lab.status(2)["disk"]["block_bytes"] >= full, 30,
                   lambda: f"host 2 has all blocks again, {full}: {self.lab.status(2)['disk']}")
        for host in (1, 3):
            self.lab.lab("kill", host)
        self.assertEqual(read(self.path(2, "large")), large)
        for host in (1, 3):
            self.lab.lab("start", host)

    def stored_by_all(self):
        stored = {self.lab.status(host)["disk"]["block_bytes"] for host in self.lab.each()}
        return stored.pop() if len(stored) == 1 and min(stored) > 8 << 20 else None

    def log(self):
        return read(self.lab.state("host2", "kinfsd.log")).decode()


class InterruptedScrub(LabTest):
    hosts = 1

    def test_it_goes_on_after_a_restart(self):
        for number in range(64):
            write(self.path(1, f"film{number}"), os.urandom(2 << 20))
        env = {**os.environ, "KINFS_SOCKET": self.lab.state("host1", "kinfsd.sock")}
        with subprocess.Popen([e2e.program("kinfs"), "scrub"], env=env, stdout=subprocess.DEVNULL) as asker:
            place = self.lab.state("host1", "data", "scrub")
            wait_until(lambda: os.path.exists(place) and int(read(place).split()[0]) > 0, 60, "a part is done")
            self.lab.lab("kill", 1)
            asker.kill()
        partition = int(read(place).split()[0])
        self.lab.lab("start", 1)
        self.assertGreater(partition, 0)
        self.assertEqual(int(self.lab.status(1)["scrub"]["done"] * 1024), partition)
        self.assertEqual(e2e.kinfs("scrub", env=env, timeout=120).returncode, 0)
        self.assertGreaterEqual(self.lab.status(1)["scrub"]["blocks"], 64 * 8)  # the command still reads all


class FlippedBit(LabTest):
    def test_a_flipped_bit_is_found_and_mended(self):
        content = random.Random(2).randbytes(2 << 20)
        write(self.path(1, "f"), content)
        wait_until(lambda: self.flip_in(content[300_000:300_100]), 30, "host 2 has the file's blocks")
        env = {**os.environ, "KINFS_SOCKET": self.lab.state("host2", "kinfsd.sock")}
        found = e2e.kinfs("scrub", env=env, timeout=60)
        self.assertEqual((found.returncode, found.stdout.decode().split(";")[1].strip()),
                         (1, "1 were damaged, and 1 of them were repaired from other hosts"))
        self.assertEqual(self.lab.status(2)["scrub"]["beyond_repair"], 0)
        self.assertIn(b"1 piece found on host2", e2e.kinfs("status", "-v", env=env).stdout)
        self.assertTrue(self.flip_in(content[1_300_000:1_300_100]))
        self.assertEqual(read(self.path(2, "f")), content)  # damaged data is never served
        e2e.kinfs("scrub", env=env, timeout=60)
        again = e2e.kinfs("scrub", env=env, timeout=60)
        self.assertEqual(again.returncode, 0, again.stdout)
        for host in (1, 3):
            self.lab.lab("kill", host)
        self.assertEqual(read(self.path(2, "f")), content)
        for host in (1, 3):
            self.lab.lab("start", host)

    def flip_in(self, some):
        """Flips a bit in the store of host 2. Returns False if the data is not there yet."""
        for name in glob.glob(self.lab.state("host2", "data", "blocks", "*.blocks")):
            at = read(name).find(some)
            if at < 0:
                continue
            with open(name, "r+b") as file:
                file.seek(at)
                file.write(bytes([some[0] ^ 1]))
            return True
        return False


def damage_table(lab, host):
    """Changes a byte in the middle of the newest large table of a host's database. In an older table the row might
    have been replaced since, and never be read."""
    tables = sorted(glob.glob(lab.state(f"host{host}", "data", "db", "*.sst")))  # sorted by age
    largest_bytes = max(map(os.path.getsize, tables))
    table = [name for name in tables if os.path.getsize(name) > largest_bytes // 2][-1]
    with open(table, "r+b") as file:
        file.seek(os.path.getsize(table) // 2)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 1]))


def restart(lab, host):
    """Restarts a host's daemon, which moves the data in its database log into tables."""
    lab.lab("kill", host, "--daemon")
    lab.lab("start", host)


class DamagedTable(LabTest):
    """Damages a table of RocksDB. A range of rows becomes unreadable, and must come back from the other hosts."""
    FILES = {f"file{i}": random.Random(i).randbytes(3000) for i in range(400)}

    def setUp(self):
        super().setUp()
        for i, (name, content) in enumerate(self.FILES.items()):
            write(self.path(1 + i % 3, name), content)
        self.lab.agree(self.FILES, self.folder, 10)
        restart(self.lab, 2)

    def mended(self):
        """Returns a function that tells whether host 2 has repaired its database since this call and is
        complete."""
        count = self.log().count("is written anew")

        def whole():
            try:
                shown = self.lab.status(2)["database"]
            except ValueError:
                return False  # the daemon restarts
            return self.log().count("is written anew") > count and shown == {
                "damage": "", "incomplete": 0, "partitions": 1024, "lacks_blocks": False, "kept": []}
        return whole

    def log(self):
        return read(self.lab.state("host2", "kinfsd.log")).decode()

    def holds_all(self, hosts):
        self.lab.agree(self.FILES, self.folder, 10, hosts)
        for host in hosts:
            for name, content in self.FILES.items():
                self.assertEqual(read(self.path(host, name)), content, f"{name} on host {host}")

    def scrub(self):
        """Reads the whole store of host 2, because the damaged rows may belong to another test, and nothing else
        reads them."""
        env = {**os.environ, "KINFS_SOCKET": self.lab.state("host2", "kinfsd.sock")}
        e2e.kinfs("scrub", env=env, timeout=60)

    def alone(self):
        """Checks that host 2 has all files without the other hosts, and takes a write."""
        for host in (1, 3):
            self.lab.lab("kill", host)
        self.holds_all([2])
        write(self.lab.at(2, self.folder + ".repaired"), "written after the repair\n")
        for host in (1, 3):
            self.lab.lab("start", host)

    def test_changed_while_it_was_stopped(self):
        self.lab.lab("kill", 2, "--daemon")
        damage_table(self.lab, 2)
        whole = self.mended()
        self.lab.lab("start", 2)
        self.holds_all([2])  # whether or not the damage has been noticed
        self.scrub()
        wait_until(whole, 60, lambda: f"host 2 is mended: {self.log()[-3000:]}")
        wait_until(lambda: not os.path.exists(self.lab.state("host2", "data", "db.damaged")), 5, "db.damaged is gone")
        self.alone()

    def test_changed_while_it_runs(self):
        whole = self.mended()
        self.holds_all([2])  # the daemon has the good rows in its memory now
        damage_table(self.lab, 2)
        self.scrub()
        wait_until(whole, 60, lambda: f"host 2 is mended: {self.log()[-3000:]}")
        self.alone()


class DamagedTableOfOne(LabTest):
    """Damages the only copy. Nothing may be deleted, and unreadable rows must not be reported as absent."""
    hosts = 1

    def test_it_is_left_as_it_is(self):
        files = {f"file{i}": random.Random(i).randbytes(3000) for i in range(400)}
        for name, content in files.items():
            write(self.path(1, name), content)
        restart(self.lab, 1)
        self.lab.lab("kill", 1)
        damage_table(self.lab, 1)
        self.lab.lab("start", 1)
        with self.assertRaises(OSError):
            os.listdir(self.path(1))
        lost = set()
        for name, content in files.items():
            try:
                self.assertEqual(read(self.path(1, name)), content, name)
            except OSError as error:
                self.assertNotEqual(error.errno, errno.ENOENT, name)
                lost.add(name)
        self.assertIn(len(lost), range(1, 50))
        shown = self.lab.status(1)
        self.assertIn("Corruption", shown["database"]["damage"])
        self.assertFalse(shown["safe"])
        for i in range(6):  # enough tables for RocksDB to merge them with the damaged one
            restart(self.lab, 1)
            write(self.path(1, f"since{i}"), "written beside the damage\n")
        log = read(self.lab.state("host1", "kinfsd.log")).decode()
        self.assertIn("no other host has a copy", log)
        self.assertNotIn("open it again", log)
        for i in range(6):
            os.unlink(self.path(1, f"since{i}"))
        whole = min(set(files) - lost)
        self.assertEqual(read(self.path(1, whole)), files[whole])
        self.go_on_without(files)

    def go_on_without(self, files):
        """Gives up the unreadable data, as an operator would."""
        config = self.lab.state("host1", "kinfsd.toml")
        command = [e2e.program("kinfsd"), "--config", config, "--salvage"]
        running = subprocess.run(command, capture_output=True, timeout=60, check=False)
        self.assertNotEqual(running.returncode, 0, running.stdout)
        self.lab.lab("kill", 1, "--daemon")
        done = subprocess.run(command, capture_output=True, timeout=60, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, b""))
        self.assertIn(b"db.damaged", done.stdout)
        self.lab.lab("start", 1)
        kept = self.lab.state("host1", "data") + "/db.damaged.1"
        wait_until(lambda: self.lab.status(1)["database"]["kept"] == [kept], 30, lambda: str(self.lab.status(1)))
        self.assertFalse(self.lab.status(1)["safe"])
        shutil.rmtree(kept)
        wait_until(lambda: self.lab.status(1)["safe"], 30, lambda: str(self.lab.status(1)))
        left = os.listdir(self.path(1))
        self.assertIn(len(left), range(len(files) - 60, len(files)))
        for name in left:
            self.assertEqual(read(self.path(1, name)), files[name], name)
        write(self.path(1, "new"), "written afterwards\n")


if __name__ == "__main__":
    e2e.main()
