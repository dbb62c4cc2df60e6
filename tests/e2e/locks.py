"""Tests flock, fcntl and OFD locks between the mounts of several hosts."""
import contextlib
import errno
import fcntl
import mmap
import os
import signal
import sqlite3
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from fcntl import LOCK_EX, LOCK_NB, LOCK_SH, LOCK_UN

import lab as e2e
from lab import SLACK, LabTest, must, read, run, wait_until, write

FLOCK = struct.Struct("hhqqi4x")


def on_hosts(work, hosts=(1, 2)):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(work, hosts))


def gets(lock, file, mode, *extent):
    try:
        lock(file, mode | LOCK_NB, *extent)
        return True
    except BlockingIOError:
        return False


def add_one(file, offset=0):
    value = int(os.pread(file.fileno(), 8, offset) or b"0")
    os.pwrite(file.fileno(), b"%08d" % (value + 1), offset)


class LockTest(LabTest):
    def open(self, host, name="file", flags=os.O_RDWR | os.O_CREAT):
        file = open(os.open(self.path(host, name), flags), "rb", buffering=0)
        self.addCleanup(self.close, file)
        return file

    @staticmethod
    def close(file):
        with contextlib.suppress(OSError):  # its mount may have been killed
            file.close()

    def connect(self, host, timeout=60):
        return contextlib.closing(sqlite3.connect(self.path(host, "db"), timeout=timeout, isolation_level=None))

    def check_inserts(self, hosts, count):
        def insert(host):
            with self.connect(host) as database:
                database.execute("create table if not exists t (host, number)")
                for number in range(count):
                    database.execute("insert into t values (?, ?)", (host, number))
        on_hosts(insert, hosts)
        with self.connect(3) as database:
            self.assertEqual(database.execute("select count(*) from t").fetchall(), [(count * len(hosts),)])
            self.assertEqual(database.execute("pragma integrity_check").fetchall(), [("ok",)])
        self.lab.agree(["db"], self.folder)

    def check_turns(self, turns):
        """As HDF5 does, each host tries the lock once, just after the last one has closed the file."""
        for turn in range(turns):
            writes = turn % 2 == 0
            with self.open(1 + turn % 3, flags=os.O_RDWR if writes else os.O_RDONLY) as file:
                self.assertTrue(gets(fcntl.flock, file, LOCK_EX if writes else LOCK_SH), turn)
                self.assertEqual(int(os.pread(file.fileno(), 8, 0) or b"0"), (turn + 1) // 2)
                if writes:
                    add_one(file)

    def check_takeover(self, host):
        held = self.open(host)
        fcntl.flock(held, LOCK_EX)
        os.fsync(held)
        pidfile = self.lab.state(f"host{host}", "mount.pid")
        before = read(pidfile)
        os.kill(int(before), signal.SIGKILL)
        wait_until(lambda: read(pidfile) != before, 10, "another process serves the mount")
        other = self.open(host)
        self.assertFalse(gets(fcntl.flock, other, LOCK_EX))
        self.close(held)
        wait_until(lambda: gets(fcntl.flock, other, LOCK_EX), 2, "the lock ends with its descriptor")


class Near(LockTest):
    def test_counter_in_a_new_file(self):
        def count(host):
            file = self.open(host)
            for _ in range(50):
                fcntl.lockf(file, LOCK_EX)
                add_one(file)
                fcntl.lockf(file, LOCK_UN)
            file.close()
        on_hosts(count, (1, 2, 3))
        self.lab.hold({"file": b"00000150"}, self.folder)

    def test_counter_that_is_truncated_through_another_descriptor(self):
        write(self.path(1, "file"), "0")

        def count(host):
            with self.open(host) as lock, self.open(host) as file:
                for _ in range(30):
                    fcntl.flock(lock, LOCK_EX)
                    value = int(os.pread(file.fileno(), 8, 0))
                    os.ftruncate(file.fileno(), 0)
                    os.pwrite(file.fileno(), b"%d" % (value + 1), 0)
                    fcntl.flock(lock, LOCK_UN)
        on_hosts(count)
        self.lab.hold({"file": "60"}, self.folder)

    def test_a_second_lock_does_not_hide_a_write_that_ignored_the_first(self):
        for name, first in (("records", 0), ("sqlite", 0x40000002)):
            os.mkdir(self.path(1, name))
            write(self.path(1, name, "file"), "old")
            with self.open(1, name + "/file") as file:
                fcntl.lockf(file, LOCK_SH, 510, first)
                write(self.path(2, name, "file"), "two")
                fcntl.lockf(file, LOCK_EX, 510, first)
                os.pwrite(file.fileno(), b"O", 0)
            sibling = self.lab.siblings("file", os.path.join(self.folder, name))
            self.assertEqual({read(self.path(3, name, one)) for one in ("file", sibling)}, {b"Old", b"two"})

    def test_counter_in_a_shared_map(self):
        write(self.path(1, "file"), b"\0")

        def count(host):
            with self.open(host) as file, mmap.mmap(file.fileno(), 1) as memory:
                for _ in range(30):
                    fcntl.flock(file, LOCK_EX)
                    memory[0] += 1
                    fcntl.flock(file, LOCK_UN)
        on_hosts(count)
        self.lab.hold({"file": bytes([60])}, self.folder)

    def test_shells_race_for_new_lock_files(self):
        write(self.path(1, "count"), "0\n")
        for number in range(15):
            script = f"exec 9>lock{number}; flock 9; n=$(cat count); echo $((n + 1)) >count"
            on_hosts(lambda host: must("sh", "-ec", script, cwd=self.path(host)))
        self.assertEqual(read(self.path(3, "count")), b"30\n")
        self.assertEqual(len(os.listdir(self.path(3))), 16)

    def test_removed_lock_file_is_noticed(self):
        write(self.path(1, "file"), "")
        late = self.open(2)
        os.unlink(self.path(1, "file"))
        fcntl.flock(late, LOCK_EX)
        self.assertFalse(os.path.exists(self.path(2, "file")))

    def test_records_of_two_hosts_come_together(self):
        write(self.path(1, "file"), b"0" * 100_000)
        files = {0: self.open(1), 99_992: self.open(2)}
        for offset, file in files.items():
            fcntl.lockf(file, LOCK_EX, 8, offset)
            add_one(file, offset)
        for file in files.values():
            file.close()
        self.lab.hold({"file": b"00000001" + b"0" * 99_991 + b"1"}, self.folder)

    def test_unlocked_write_to_a_locked_record_is_kept(self):
        write(self.path(1, "file"), b"0" * 16)
        with self.open(1) as file:
            fcntl.lockf(file, LOCK_EX, 8)
            add_one(file)
            write(self.path(2, "file"), b"7" * 16, "r+")
        self.lab.siblings("file", self.folder)

    def test_ranges_and_modes(self):
        one, two = self.open(1), self.open(2)
        fcntl.lockf(one, LOCK_EX, 30, 10)
        fcntl.lockf(one, LOCK_SH, 10, 20)
        self.assertFalse(gets(fcntl.lockf, two, LOCK_SH, 1, 19))
        self.assertFalse(gets(fcntl.lockf, two, LOCK_EX, 1, 20))
        self.assertTrue(gets(fcntl.lockf, two, LOCK_SH, 10, 20))
        self.assertTrue(gets(fcntl.lockf, two, LOCK_EX, 0, 40))
        self.assertTrue(gets(fcntl.flock, one, LOCK_EX))
        found = fcntl.fcntl(two, fcntl.F_GETLK, FLOCK.pack(fcntl.F_RDLCK, 0, 25, 0, 0))
        self.assertEqual(FLOCK.unpack(found), (fcntl.F_WRLCK, 0, 30, 10, 0))

    def test_any_close_ends_a_posix_lock_but_no_ofd_lock(self):
        one, two = self.open(1), self.open(2)
        fcntl.lockf(one, LOCK_EX, 1, 0)
        fcntl.fcntl(one, fcntl.F_OFD_SETLK, FLOCK.pack(fcntl.F_WRLCK, 0, 1, 1, 0))
        self.open(1, flags=os.O_RDONLY).close()
        self.assertTrue(gets(fcntl.lockf, two, LOCK_EX, 1, 0))
        self.assertFalse(gets(fcntl.lockf, two, LOCK_EX, 1, 1))
        one.close()
        self.assertTrue(gets(fcntl.lockf, two, LOCK_EX, 1, 1))

    def test_reservation_shows_only_real_locks(self):
        for name in ("tested", "taken"):
            busy, other = self.open(1, name), self.open(2, name)
            for _ in range(30):
                fcntl.lockf(busy, LOCK_EX, 1, 0)
                fcntl.lockf(busy, LOCK_UN)
            fcntl.lockf(busy, LOCK_EX, 1, 1)
            if name == "tested":
                found = fcntl.fcntl(other, fcntl.F_GETLK, FLOCK.pack(fcntl.F_WRLCK, 0, 0, 0, 0))
                self.assertEqual(FLOCK.unpack(found), (fcntl.F_WRLCK, 0, 1, 1, 0))
            self.assertEqual([gets(fcntl.lockf, other, LOCK_EX, 1, byte) for byte in (0, 1)], [True, False])

    def test_signal_ends_a_wait(self):
        fcntl.flock(self.open(1), LOCK_EX)
        for host in (1, 2):
            self.assertEqual(run("flock", "-w", "0.2", self.path(host, "file"), "true", timeout=5).returncode, 1)

    def test_deadlock_on_one_host_is_reported(self):
        def cross(file, byte):
            try:
                fcntl.lockf(file, LOCK_EX, 1, byte)
                return 0
            except OSError as error:
                return error.errno
            finally:
                file.close()
        file = self.open(1)
        fcntl.lockf(file, LOCK_EX, 1, 0)
        child = os.fork()
        if child == 0:
            fcntl.lockf(file, LOCK_EX, 1, 1)
            os._exit(cross(file, 0))
        question = FLOCK.pack(fcntl.F_WRLCK, 0, 1, 1, 0)
        wait_until(lambda: FLOCK.unpack(fcntl.fcntl(file, fcntl.F_GETLK, question))[4] == child, 5, "the child locks")
        self.assertEqual({cross(file, 1), os.WEXITSTATUS(os.waitpid(child, 0)[1])}, {0, errno.EDEADLK})

    def test_sqlite(self):
        self.check_inserts((1, 2), 200)

    def test_a_lock_ends_with_its_close(self):
        write(self.path(1, "file"), "")
        self.check_turns(300)

    def test_takeover_keeps_locks(self):
        self.check_takeover(1)


class Faults(LockTest):
    def test_cut_off_host_locks_alone(self):
        write(self.path(3, "file"), "")
        self.lab.cut(3)
        self.addCleanup(self.lab.heal)
        began = time.monotonic()
        self.assertEqual([gets(fcntl.flock, self.open(host), LOCK_EX) for host in (1, 2, 3, 3)],
                         [True, False, True, False])
        self.assertLess(time.monotonic() - began, 5 * SLACK)

    def test_lock_of_a_dead_host_ends_and_others_last(self):
        fcntl.flock(self.open(1, "kept"), LOCK_EX)
        dying, heir = self.open(3), self.open(2)
        fcntl.lockf(dying, LOCK_EX)
        add_one(dying)
        os.fsync(dying)
        self.lab.lab("kill", 3)
        began = time.monotonic()
        self.assertFalse(gets(fcntl.lockf, heir, LOCK_EX))
        fcntl.lockf(heir, LOCK_EX)
        self.assertLess(time.monotonic() - began, 12 * SLACK)
        self.assertEqual(heir.read(), b"00000001")
        self.assertFalse(gets(fcntl.flock, self.open(2, "kept"), LOCK_EX))
        self.close(dying)
        self.lab.lab("start", 3)
        began = time.monotonic()
        self.assertEqual([gets(fcntl.flock, self.open(3, name), LOCK_EX) for name in ("kept", "new")], [False, True])
        self.assertLess(time.monotonic() - began, 3 * SLACK)


class Laptops(LockTest):
    options = ("--roaming",)  # hosts 2 and 3

    def share(self, name, text=""):
        write(self.path(1, name), text)
        self.lab.hold({name: text}, self.folder, only=False)

    def share_database(self, mode):
        with self.connect(1) as database:
            database.executescript(f"pragma journal_mode = {mode}; create table t (host, number)")
        self.lab.hold({"db": read(self.path(1, "db"))}, self.folder)


class Roaming(Laptops):
    def test_locks_hold_between_a_server_and_its_laptops(self):
        self.share("file")
        for hosts in ((1, 2, 3), (2, 3, 1)):
            with contextlib.ExitStack() as stack:
                files = [stack.enter_context(self.open(host)) for host in hosts]
                self.assertEqual([gets(fcntl.flock, file, LOCK_EX) for file in files], [True, False, False])

    def test_a_lock_ends_with_its_close(self):
        self.share("file")
        self.check_turns(60)

    def test_sqlite(self):
        self.share_database("delete")
        self.check_inserts((1, 2, 3), 30)

    def test_a_database_with_a_log_is_open_on_one_host_at_a_time(self):
        self.share_database("wal")
        with self.connect(2) as first:
            first.execute("insert into t values (2, 0)")
            with self.connect(3, timeout=0) as second, self.assertRaisesRegex(sqlite3.OperationalError, "locked"):
                second.execute("insert into t values (3, 0)")
        with self.connect(3, timeout=0) as second:
            self.assertEqual(second.execute("select * from t").fetchall(), [(2, 0)])
        self.lab.agree(["db"], self.folder)

    def test_fifty_files_are_locked_again_without_the_server(self):
        names = [f"file{number}" for number in range(50)]
        for name in names:
            write(self.path(1, name), "")
        self.lab.hold(dict.fromkeys(names, ""), self.folder)

        def bytes_to_lock_all(times):
            before = self.lab.status(2)["line"]["bytes_sent"]
            for name in names * times:
                with self.open(2, name) as file:
                    self.assertTrue(gets(fcntl.flock, file, LOCK_EX))
            return self.lab.status(2)["line"]["bytes_sent"] - before
        first = bytes_to_lock_all(1)
        self.assertLess(bytes_to_lock_all(10), first)  # only renewals go meanwhile

    def test_takeover_keeps_locks(self):
        self.check_takeover(2)


class RoamingFaults(Laptops):
    def test_an_offline_laptop_finds_that_out_once(self):
        names = [f"file{number}" for number in range(20)]
        for name in names:
            self.share(name)
        fcntl.flock(self.open(1, names[0]), LOCK_EX)
        self.lab.cut(2)
        self.addCleanup(self.lab.heal)
        began = time.monotonic()
        self.assertTrue(all(gets(fcntl.flock, self.open(2, name), LOCK_EX) for name in names))
        self.assertLess(time.monotonic() - began, 2 * SLACK)
        self.assertFalse(gets(fcntl.flock, self.open(2, names[0]), LOCK_EX))

    def test_a_recall_does_not_wait_behind_a_video(self):
        self.share_database("delete")
        self.lab.kinfs(2, "limit", "--send", "500k")
        self.addCleanup(self.lab.kinfs, 2, "limit", "--send", "none")
        write(self.path(2, "video"), os.urandom(100 << 20))
        with self.connect(2) as database:
            database.execute("insert into t values (2, randomblob(50000))")
        with self.connect(1, timeout=0) as database:
            self.assertEqual(database.execute("select length(number) from t").fetchall(), [(50000,)])
        self.assertNotIn("video", os.listdir(self.path(1)))


if __name__ == "__main__":
    e2e.main()
