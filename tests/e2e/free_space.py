"""Tests that the free space which df shows can be written now, on small disks of each common file system."""
import errno
import glob
import os
import random
import shutil
import time
import unittest

from hosts import SHARED, Hosts
from joining import ATTENTION, DONE, REFUSED, Joining
from lab import SLACK, program, read, wait_until, write
from room import MIB, Shortly

DATA = "/var/lib/kinfs"
KINDS = ("write", "write", "overwrite", "remove", "pin", "snapshot", "travel")
STEPS = int(os.environ.get("KINFS_STEPS", "8"))
SEED = int(os.environ.get("KINFS_SEED", "1"))


class SmallDisks(Joining):
    """A server and a laptop. Each has a disk of its own, on which another program leaves only so much free."""
    KIND = "ext4"
    FREE_MIB = 300

    def setUp(self):
        self.hosts = self.enterContext(Hosts(2))
        self.server, self.laptop = self.hosts.all
        for host in self.hosts.all:
            image = host.directory + "/disk"
            host.must("sh", "-ec", f"truncate -s 1G {image}; mkfs.{self.KIND} -q {image}; "
                      f"mount -o loop {image} {DATA}; rm -rf {DATA}/lost+found")
        self.init(self.server, "--mount", SHARED)
        self.join(self.laptop, self.invite(self.server), "--roaming", "--mount", SHARED)

    def free_mib(self, host, path=SHARED):
        disk = os.statvfs(host.path(path))
        return disk.f_bavail * disk.f_frsize // MIB

    def real_mib(self, host):
        host.must("sync", "-f", DATA)
        return self.free_mib(host, DATA)

    def leave_free(self, host, mib):
        host.must("fallocate", "-l", f"{self.real_mib(host) - mib}M", f"{DATA}/other{mib}")
        host.must("sync", "-f", DATA)

    def save(self, host, name, mib):
        with open(self.on(host, name), "wb", buffering=0) as file:
            for _ in range(mib):
                file.write(os.urandom(MIB))
            os.fsync(file.fileno())

    def synced(self):
        wait_until(lambda: self.laptop.run("kinfs", "sync").returncode == DONE, 60, "the laptop is in sync")


class Stories(SmallDisks):
    def step(self, draw, number, files):
        """Returns words for what it has done."""
        what = draw.choice(KINDS) if files else "write"
        name = draw.choice(sorted(files)) if files else None
        if what in ("write", "overwrite") and self.free_mib(self.server) > 20:
            name = f"film{number}" if what == "write" else name
            self.save(self.server, name, draw.randint(5, 20))
            files[name] = read(self.on(self.server, name))
        elif what == "remove":
            os.unlink(self.on(self.server, name))
            del files[name]
        elif what == "pin" and not self.is_away:
            self.synced()
            self.laptop.run("kinfs", "pin", f"{SHARED}/{name}")  # it may not fit
        elif what == "snapshot":
            self.server.must("kinfs", "snapshot", "create", f"step{number}")
        elif what == "travel":
            self.is_away = not self.is_away
            self.laptop.must("kinfs", "pause" if self.is_away else "resume")
        return f"{what} {name}"

    def explain(self, host, error, story):
        disk = host.must("sh", "-c", f"df -m {DATA} {SHARED}; ls -sh {DATA}/blocks {DATA}/db")
        return f"{error} with seed {SEED}: {story}\n{disk}{host.log()[-1000:]}"

    def test_nine_tenths_of_df_can_be_written_after_each_step(self):
        for host in self.hosts.all:
            self.leave_free(host, self.FREE_MIB)
        draw, files, story = random.Random(f"{self.KIND} {SEED}"), {}, []
        self.is_away = False
        for number in range(STEPS):
            try:
                story.append(self.step(draw, number, files))
            except OSError as error:
                self.fail(self.explain(self.server, error, story))
            time.sleep(draw.choice([0, 0, 3, 10]))  # tidy: allow sleep, df counts a removed file after 5 s
            host = draw.choice([self.server, self.server, self.laptop])
            mib = self.free_mib(host) * 9 // 10
            story.append(f"{mib} MiB on {host.name}")
            try:
                self.save(host, "probe", mib)
            except OSError as error:
                self.fail(self.explain(host, error, story))
            os.unlink(self.on(host, "probe"))
        # The opposite fault: the space of the probes must come back.
        self.laptop.must("kinfs", "resume")
        wait_until(lambda: self.free_mib(self.server) > 140 - 20 * sum("write" in one for one in story), 90,
                   lambda: f"{self.free_mib(self.server)} MiB are free after {story}")
        for name, content in files.items():
            self.assertTrue(read(self.on(self.server, name)) == content, name)


class StoriesOnXfs(Stories):
    KIND = "xfs"


class StoriesOnBtrfs(Stories):
    KIND = "btrfs"


class Wishes(SmallDisks):
    def test_a_pin_that_does_not_fit_leaves_space_for_saves(self):
        self.leave_free(self.laptop, 185)
        os.mkdir(self.on(self.server, "photos"))
        for number in range(20):
            self.save(self.server, f"photos/{number}", 4)
        self.synced()
        self.says(self.laptop.run("kinfs", "pin", SHARED + "/photos"), ATTENTION, "pinned")
        self.says(self.laptop.run("kinfs", "status"), ATTENTION, "no space for all pinned files", "kinfs unpin")
        self.laptop.must("kinfs", "pause")
        self.save(self.laptop, "essay", 5)

    def test_a_film_that_is_removed_makes_space_for_the_next_one(self):
        self.leave_free(self.server, 300)
        for host in self.hosts.all:
            self.save(host, "old", 110)
            self.synced()
            os.unlink(self.on(host, "old"))
            wait_until(lambda: self.free_mib(self.server) > 120, 15, "df shows the space")
        self.assertAlmostEqual(self.server.status()["disk"]["writable"] // MIB, self.free_mib(self.server), delta=5)
        self.save(self.server, "new", 110)

    def test_a_past_version_that_is_being_read_is_no_free_space(self):
        self.leave_free(self.server, 300)
        self.save(self.server, "film", 100)
        content = read(self.on(self.server, "film"))
        time.sleep(2)  # tidy: allow sleep, the history leaves out short-lived files
        os.unlink(self.on(self.server, "film"))
        wait_until(lambda: self.free_mib(self.server) > 120, 15, "df shows the space")
        with open(max(glob.glob(self.on(self.server, ".kinfs/versions/film/*")), key=os.path.getsize), "rb") as file:
            wait_until(lambda: self.free_mib(self.server) < 60, 3, "df leaves the film out")
            self.assertTrue(file.read() == content)

    def test_a_program_that_overwrites_many_files_is_stopped_before_it_truncates(self):
        names = [f"photo{number}" for number in range(40)]
        for name in names:
            self.save(self.server, name, 4)
        good = {name: read(self.on(self.server, name)) for name in names}
        orders = ["sqlite3", SHARED + "/orders"]
        self.server.must(*orders, "create table t(n, scan); insert into t values(1, randomblob(4000000))")
        self.leave_free(self.server, 280)
        with self.assertRaises(OSError) as refused:
            for name in names:
                self.save(self.server, name, 4)
        self.assertEqual(refused.exception.errno, errno.ENOSPC)
        self.assertTrue(read(self.on(self.server, name)) == good[name])
        self.says(self.server.run(*orders, "insert into t values(2, null); select sum(n) from t"), DONE, "3")
        shutil.copy(program("kinfs"), self.server.path("/run/kinfs-for-users"))
        group = os.stat(self.server.path("/run/kinfs/kinfsd.sock")).st_gid
        self.says(self.server.run("setpriv", "--reuid=4321", f"--regid={group}", "--clear-groups", "env", "-i",
                                  "/run/kinfs-for-users", "history", "--allow-overwrites", SHARED), REFUSED, "sudo")
        write(self.on(self.server, "new"), os.urandom(4 * MIB))
        self.says(self.server.run("mv", SHARED + "/new", f"{SHARED}/{name}"), 1, "No space")
        self.says(self.server.run("kinfs", "status"), ATTENTION, "overwritten files", "--allow-overwrites")
        self.laptop.must("kinfs", "history", "--allow-overwrites")
        wait_until(lambda: self.server.run("mv", SHARED + "/new", f"{SHARED}/{name}").returncode == 0, 10, "the save")


class OnBtrfs(SmallDisks, Shortly):
    KIND = "btrfs"

    def blocks_mib(self, host):
        return host.status()["disk"]["block_bytes"] // MIB

    def test_removed_photos_free_their_space(self):
        self.keep_for_seconds()
        for host in self.hosts.all:
            host.must("kinfs", "history", "--days", "0")
        self.laptop.must("kinfs", "pause")
        for number in range(90):
            write(self.on(self.laptop, str(number)), os.urandom(MIB // 2))
        self.laptop.must("kinfs", "resume")
        self.synced()
        before = self.real_mib(self.server)
        for number in (one for one in range(90) if one % 3 != 0):
            os.unlink(self.on(self.server, str(number)))
        wait_until(lambda: self.real_mib(self.server) - before >= 25, 60,
                   lambda: f"{self.real_mib(self.server) - before} of 30 MiB are back")

    def test_a_laptop_evicts_only_what_it_lacks(self):
        for number in range(50):
            self.save(self.server, str(number), 2)
        self.synced()
        wait_until(lambda: self.blocks_mib(self.laptop) >= 100, 30, "the laptop has all files")
        self.leave_free(self.laptop, 192 - 20)
        wait_until(lambda: self.blocks_mib(self.laptop) <= 82, 30, "the laptop evicts")
        end = time.monotonic() + 3 * SLACK
        while time.monotonic() < end:
            self.assertGreater(self.blocks_mib(self.laptop), 65)


if __name__ == "__main__":
    unittest.main(verbosity=2)
