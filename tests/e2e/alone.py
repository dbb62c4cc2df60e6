"""Tests that a mount which works alone answers first, and that nothing is lost or shown late through that.

Usage: alone.py [--kills N]; the long run has 100 on each kind of host.
"""
import contextlib
import os
import random
import signal
import threading
import time

import lab as e2e
from lab import must, read, wait_until, write

KILLS = e2e.number_of("--kills", 3)  # for each kind of host
FILES = 300


class Alone(e2e.LabTest):
    worker = 1

    def waits(self):
        return self.lab.requests(self.worker, "gets", "puts", "flushes")

    def become_alone(self):
        def answers_first():
            before = self.waits()
            for _ in range(10):
                write(self.path(self.worker, "probe"), "probe")
                os.unlink(self.path(self.worker, "probe"))
            return self.waits() - before < 5
        os.listdir(self.path(self.worker))
        wait_until(answers_first, 30, "the mount answers first", pause_s=0.2)


class Laptop(Alone):
    hosts, options, worker = 2, ("--roaming",), 2

    def work(self, folder):
        """Makes, renames and removes names. Returns those that are left."""
        for n in range(FILES):
            write(f"{folder}/new{n}", str(n), "x")
        for n in range(FILES):
            os.rename(f"{folder}/new{n}", f"{folder}/moved{n}")
        for n in range(10, FILES):
            os.unlink(f"{folder}/moved{n}")
        return {f"moved{n}": str(n) for n in range(10)}

    def test_calls_take_no_round_trips(self):
        self.become_alone()
        before = self.waits()
        left = self.work(self.path(self.worker))
        self.assertLess(self.waits() - before, FILES)
        self.lab.hold(left, self.folder)

    def test_a_folder_that_was_listed_is_removed_without_a_round_trip(self):
        self.become_alone()
        for n in range(FILES):
            os.mkdir(self.path(self.worker, str(n)))
            os.listdir(self.path(self.worker, str(n)))
        before = self.waits()
        for n in range(FILES):
            os.rmdir(self.path(self.worker, str(n)))
        self.assertLess(self.waits() - before, FILES / 2)
        self.lab.hold({}, self.folder)

    def test_kills_lose_no_closed_file(self):
        dice = random.Random(1)
        for kill in range(KILLS):
            self.become_alone()
            closed = {}
            pids = {pid: words for pid, words in e2e.processes_of(self.lab.root) if f"/host{self.worker}/" in words}
            # In every second round the daemon stands still, so that only the queue has the last files.
            daemon = next(pid for pid, words in pids.items() if words.split()[0].endswith("kinfsd"))
            files = dice.randrange(20, 200)
            for n in range(files):
                if kill % 2 == 0 and n == files - 5:
                    os.kill(daemon, signal.SIGSTOP)
                    waker = threading.Timer(5, os.kill, (daemon, signal.SIGCONT))  # the queue may have closed
                    waker.start()
                closed[f"{kill}-{n}"] = dice.randbytes(dice.choice([0, 100, 16000]))
                write(self.path(self.worker, f"{kill}-{n}"), closed[f"{kill}-{n}"])
            waker.cancel()
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            self.lab.lab("kill", self.worker)
            self.lab.lab("start", self.worker)
            self.assertEqual({name: read(self.path(self.worker, name)) for name in closed}, closed)
            if kill + 1 == KILLS:
                self.lab.hold(closed, self.folder)
            for name in closed:
                os.unlink(self.path(self.worker, name))


class Near(Laptop):
    hosts, options, worker = 3, (), 1

    def test_another_host_sees_each_change_at_once(self):
        self.become_alone()
        left = self.work(self.path(1))
        self.assertEqual({name: read(self.path(2, name)).decode() for name in os.listdir(self.path(2))}, left)

    def test_a_name_has_one_winner_and_a_log_all_lines(self):
        self.become_alone()
        write(self.path(1, "log"), "one\n", "a")
        write(self.path(1, "lock"), "mine", "x")
        self.assertRaises(FileExistsError, write, self.path(2, "lock"), "no, mine", "x")
        write(self.path(2, "log"), "two\n", "a")
        self.assertEqual(read(self.path(1, "log")), b"one\ntwo\n")

    def test_the_others_go_on_without_the_holder(self):
        self.become_alone()
        self.lab.cut(1)
        self.addCleanup(self.lab.heal)
        write(self.path(1, "here"), "1")
        write(self.path(2, "there"), "2")
        self.lab.heal()
        self.lab.hold({"here": "1", "there": "2"}, self.folder, seconds=20)


class DaemonAway(Alone):
    hosts = 1

    def stop_daemon_behind_a_tail(self):
        """Returns the daemon's number. Only the queue has the file "tail" then."""
        self.become_alone()
        daemon = next(pid for pid, words in e2e.processes_of(self.lab.root) if words.split()[0].endswith("kinfsd"))
        os.kill(daemon, signal.SIGSTOP)
        write(self.path(1, "tail"), "closed")
        return daemon

    def test_the_tail_ends_after_a_quarter_of_a_second(self):
        daemon = self.stop_daemon_behind_a_tail()
        time.sleep(0.3)  # tidy: allow sleep, the bound that kinfs(7) states
        before = read(self.lab.state("host1", "kinfsd.sock.queue"))
        late = threading.Thread(target=write, args=(self.path(1, "late"), "too late for the queue"))
        late.start()
        late.join(1)
        after = read(self.lab.state("host1", "kinfsd.sock.queue"))
        os.kill(daemon, signal.SIGCONT)
        late.join()
        self.assertTrue(b"closed" in before and after == before)
        self.assertEqual(read(self.path(1, "late")), b"too late for the queue")

    def test_an_unmount_tells_of_a_tail_that_is_stored_nowhere(self):
        os.kill(self.stop_daemon_behind_a_tail(), signal.SIGKILL)
        done = self.lab.kinfs(1, "umount", self.lab.at(1))
        self.lab.lab("kill", 1)
        self.lab.lab("start", 1)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(b"the last closed files wait in memory", done.stderr)
        self.assertEqual(read(self.path(1, "tail")), b"closed")


class WriteThrough(e2e.LabTest):
    hosts = 1

    def test_each_call_waits(self):
        folder, log, pidfile = (os.path.join(self.lab.directory, name) for name in ("own", "own.log", "own.pid"))
        os.mkdir(folder)
        must("umount", self.lab.at(1))  # a second mount in use would close the queue too
        must(e2e.program("mount.kinfs"), "home", folder, "-o",
             f"socket={self.lab.state('host1', 'kinfsd.sock')},log={log},pidfile={pidfile},writethrough")
        self.addCleanup(must, "umount", folder)
        time.sleep(6)  # tidy: allow sleep, until the lease of the first mount has ended
        for n in range(100):
            write(f"{folder}/{n}", "text")
        os.kill(int(read(pidfile)), signal.SIGUSR1)
        wait_until(lambda: b"round trips" in read(log), 5, "the mount logs its counters")
        self.assertRegex(read(log), rb" puts=1\d\d ")


if __name__ == "__main__":
    e2e.main()
