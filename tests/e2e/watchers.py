"""Programs that watch files on one host see what another host changes, and so does `kinfs watch`.

KINFS_REPLAY_KILLS: how often the mount is killed in the middle of a replay (3).
"""
import contextlib
import ctypes
import json
import os
import shutil
import signal
import struct
import subprocess
import threading

import lab as e2e
from lab import LabTest, kinfs, must, read, wait_until, write

LIBC = ctypes.CDLL(None, use_errno=True)
EVENTS = {0x2: "MODIFY", 0x4: "ATTRIB", 0x8: "CLOSE_WRITE", 0x40: "MOVED_FROM", 0x80: "MOVED_TO", 0x100: "CREATE",
          0x200: "DELETE", 0x400: "DELETE_SELF", 0x800: "MOVE_SELF"}
IS_DIRECTORY = 0x40000000
NOBODY = 65534


class Watcher:
    """Collects events as "CREATE name"; the name of a directory ends with a slash."""

    def __init__(self, test, *paths):
        self.fd, self.seen = LIBC.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), []
        test.addCleanup(os.close, self.fd)
        for path in paths:
            test.assertGreater(LIBC.inotify_add_watch(self.fd, os.fsencode(path), sum(EVENTS)), 0, path)

    def collect(self):
        with contextlib.suppress(BlockingIOError):
            data = os.read(self.fd, 1 << 20)
            while data:
                _, mask, _, size = struct.unpack_from("iIII", data)
                name = os.fsdecode(data[16:16 + size].rstrip(b"\0")) + ("/" if mask & IS_DIRECTORY else "")
                self.seen += [f"{word} {name}".strip() for bit, word in EVENTS.items() if mask & bit]
                data = data[16 + size:]
        return self.seen

    def expect(self, *events):
        """Waits for these events, and returns all since the last call."""
        wait_until(lambda: set(events) <= set(self.collect()), 15,
                   lambda: f"{sorted(set(events) - set(self.seen))[:9]} among {self.seen[-30:]}")
        seen, self.seen = self.seen, []
        return seen


class Watching(LabTest):
    hosts = 2

    def command(self, *arguments, **options):
        """Starts `kinfs watch`. Returns the process, and a function that returns its lines so far."""
        output = os.path.join(self.lab.directory, self.folder)
        with open(output, "wb") as file, open(shutil.which(e2e.program("kinfs")), "rb") as binary:
            process = subprocess.Popen([f"/proc/self/fd/{binary.fileno()}", "watch", *arguments], stdout=file,
                                       stderr=subprocess.PIPE, pass_fds=[binary.fileno()], **options)
        self.addCleanup(lambda: (process.kill(), process.communicate()))
        self.assertIn(b"watching", process.stderr.readline())
        return process, lambda: read(output).decode().splitlines()


class Events(Watching):
    def test_the_life_of_a_file(self):
        watcher = Watcher(self, self.path(2))
        write(self.path(1, "a"), "one")
        self.assertEqual(watcher.expect("CLOSE_WRITE a"), ["CREATE a", "MODIFY a", "CLOSE_WRITE a"])
        self.assertEqual(os.stat(self.path(2, "a")).st_size, 3)
        write(self.path(1, "a"), "longer")
        saved = os.stat(self.path(1, "a"))
        self.assertEqual(watcher.expect("CLOSE_WRITE a"), ["MODIFY a", "CLOSE_WRITE a"])
        seen = os.stat(self.path(2, "a"))
        self.assertEqual((seen.st_size, seen.st_mtime_ns), (6, saved.st_mtime_ns))
        os.chmod(self.path(1, "a"), 0o600)
        self.assertEqual(watcher.expect("ATTRIB a"), ["ATTRIB a"])
        self.assertEqual(os.stat(self.path(2, "a")).st_mode & 0o777, 0o600)
        os.rename(self.path(1, "a"), self.path(1, "b"))
        self.assertEqual(watcher.expect("MOVED_TO b")[:2], ["MOVED_FROM a", "MOVED_TO b"])
        self.assertEqual(read(self.path(2, "b")), b"longer")
        os.unlink(self.path(1, "b"))
        watcher.expect("DELETE b")
        self.assertFalse(os.path.exists(self.path(2, "b")))

    def test_a_file_is_closed_once(self):
        watcher = Watcher(self, self.path(2))
        script = "{ /bin/echo one; sync scan; read line; } > scan"
        with subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, cwd=self.path(1)):
            self.lab.hold({"scan": "one\n"}, self.folder)
            os.chmod(self.path(1, "scan"), 0o600)
            self.assertEqual(set(watcher.expect("ATTRIB scan")), {"CREATE scan", "MODIFY scan", "ATTRIB scan"})
        self.assertEqual(watcher.expect("CLOSE_WRITE scan"), ["MODIFY scan", "CLOSE_WRITE scan"])

    def test_the_life_of_a_directory(self):
        above = Watcher(self, self.path(2))
        os.mkdir(self.path(1, "d"))
        above.expect("CREATE d/")
        inside = Watcher(self, self.path(2, "d"))
        os.chmod(self.path(1, "d"), 0o750)
        above.expect("ATTRIB d/")
        os.rename(self.path(1, "d"), self.path(1, "e"))
        above.expect("MOVED_FROM d/", "MOVED_TO e/")
        os.symlink("nowhere", self.path(1, "e", "link"))
        inside.expect("MOVE_SELF", "CREATE link")
        shutil.rmtree(self.path(1, "e"))
        inside.expect("DELETE link", "DELETE_SELF")
        os.mkdir(self.path(1, "e"))
        above.expect("DELETE e/", "CREATE e/")
        write(self.path(2, "e", "new"), "works")

    def test_a_watch_on_the_file_itself(self):
        write(self.path(2, "a"), "one")
        self.lab.hold({"a": "one"}, self.folder)
        watcher = Watcher(self, self.path(2, "a"))
        write(self.path(1, "a"), "two")
        watcher.expect("MODIFY", "CLOSE_WRITE")
        write(self.path(1, "new"), "three")
        os.rename(self.path(1, "new"), self.path(1, "a"))
        watcher.expect("DELETE_SELF")
        self.assertEqual(read(self.path(2, "a")), b"three")
        watcher = Watcher(self, self.path(2, "a"))
        os.unlink(self.path(1, "a"))
        watcher.expect("DELETE_SELF")

    def test_each_name_of_a_linked_file(self):
        write(self.path(2, "a"), "one")
        os.link(self.path(2, "a"), self.path(2, "b"))
        self.lab.hold({"a": "one", "b": "one"}, self.folder)
        watcher = Watcher(self, self.path(2))
        write(self.path(1, "a"), "two")
        watcher.expect("MODIFY a", "MODIFY b")

    def test_the_events_of_quick_renames_add_up_to_the_listing(self):
        watcher = Watcher(self, self.path(2))
        names = {f"f{number}" for number in range(100)}
        for name in names:
            write(self.path(1, name + ".new"), name)
            os.rename(self.path(1, name + ".new"), self.path(1, name))
            os.path.exists(self.path(2, name))

        def believed():
            last = {name: word for word, name in map(str.split, watcher.collect())}
            return {name for name, word in last.items() if word not in ("DELETE", "MOVED_FROM")}
        wait_until(lambda: believed() == names, 15, lambda: str(believed() ^ names))

    def test_own_changes_are_told_once(self):
        watcher = Watcher(self, self.path(2))
        write(self.path(2, "own"), "x")
        write(self.path(1, "other"), "x")
        self.assertEqual(watcher.expect("CLOSE_WRITE other").count("CREATE own"), 1)

    def test_the_command_tells_of_conflicts(self):
        name = "it's $(touch odd) \"a\".txt"
        os.mkdir(self.path(1, ".git"))
        self.lab.agree([".git"], self.folder)
        process, lines = self.command(self.path(2), "--conflicts", "--exec", 'echo "ran $KINFS_EVENT $1"')
        self.lab.cut(2)
        for host in (1, 2):
            for file in (name, ".git/index", ".git/config", f"only{host}"):
                write(self.path(host, file), f"of {host}")
        self.lab.heal()
        wanted = sorted(f"{ran}conflict {self.path(2, file)}" for ran in ("", "ran ") for file in (name, ".git"))
        wait_until(lambda: sorted(lines()) == wanted, 20, lines)
        process.terminate()
        self.assertEqual(process.wait(), 0)


class RoamingEvents(Events):
    options = ("--roaming",)


class Safety(Watching):
    @contextlib.contextmanager
    def storm(self):
        """Host 1 makes, moves and removes names, and takes each again at once. Yields the files that must be left."""
        ends, files = threading.Event(), {}

        def work():
            while not ends.is_set():
                name = f"f{len(files)}"
                write(self.path(1, name), "gone")
                os.rename(self.path(1, name), self.path(1, "aside"))
                write(self.path(1, name), "gone too")
                for old in (name, "aside"):
                    os.unlink(self.path(1, old))
                write(self.path(1, name), name)
                files[name] = os.stat(self.path(1, name)).st_mtime_ns
        worker = threading.Thread(target=work)
        worker.start()
        try:
            yield files
        finally:
            ends.set()
            worker.join()

    def assert_intact(self, files):
        self.lab.hold({name: name for name in files}, self.folder)
        self.assertEqual({name: os.stat(self.path(2, name)).st_mtime_ns for name in files}, files)

    def test_a_takeover_in_the_middle_of_a_replay_changes_nothing(self):
        watcher = Watcher(self, self.path(2))
        pidfile = self.lab.state("host2", "mount.pid")
        with self.storm() as files:
            for _ in range(int(os.environ.get("KINFS_REPLAY_KILLS", "3"))):
                watcher.collect().clear()
                wait_until(lambda: len(watcher.collect()) > 100, 15, "events")
                server = read(pidfile)
                os.kill(int(server), signal.SIGKILL)
                wait_until(lambda: read(pidfile) not in (server, b""), 30, "another process serves")
        watcher.expect(f"CLOSE_WRITE f{len(files) - 1}")
        self.assert_intact(files)

    def test_umount_in_the_middle_of_a_replay(self):
        second = os.path.join(self.lab.root, "second")
        os.mkdir(second)
        self.addCleanup(os.rmdir, second)
        with self.storm() as files:
            for watch in ("auto", "all", "auto"):
                self.assertEqual(self.lab.kinfs(2, "mount", "home", second, "-o", f"watch={watch}").returncode, 0)
                process, lines = self.command(os.path.join(second, self.folder))
                wait_until(lambda: len(lines()) > 50, 15, "events")
                process.send_signal(signal.SIGSTOP)
                os.waitpid(process.pid, os.WUNTRACED)
                must(e2e.program("kinfs"), "umount", second)
                process.send_signal(signal.SIGCONT)
                self.assertEqual(process.wait(30), 3)
        self.assertEqual(os.listdir(second), [])
        self.assert_intact(files)

    def test_watch_ends_although_the_files_stay_mounted_elsewhere(self):
        bound = os.path.join(self.lab.directory, "bound")
        os.mkdir(bound)
        must("mount", "--bind", self.lab.at(2), bound)
        try:
            process, _ = self.command(os.path.join(bound, self.folder))
        finally:
            must("umount", "-l", bound)
        self.assertEqual(process.wait(30), 3)
        self.assertIn(b"was unmounted", process.stderr.read())

    def test_a_file_that_is_mounted_over_a_name_is_left_alone(self):
        outside = os.path.join(self.lab.directory, "outside")
        write(outside, "outside")
        os.utime(outside, (1, 1))
        write(self.path(2, "a"), "one")
        self.lab.hold({"a": "one"}, self.folder)
        must("mount", "--bind", outside, self.path(2, "a"))
        self.addCleanup(must, "umount", self.path(2, "a"))
        watcher = Watcher(self, self.path(2))
        write(self.path(1, "a"), "two")
        watcher.expect("CLOSE_WRITE a")
        self.assertEqual(os.stat(self.path(2, "a")).st_mtime, 1)

    def test_changes_while_the_daemon_was_down(self):
        watcher = Watcher(self, self.path(2))
        self.lab.lab("kill", 2, "--daemon")
        write(self.path(1, "a"), "one")
        self.lab.lab("start", 2)
        watcher.expect("CREATE a")

    def test_the_command_shows_a_user_only_what_they_may_read(self):
        os.chmod(self.lab.directory, 0o755)
        process, lines = self.command(self.path(2), "--json", user=NOBODY, group=NOBODY, extra_groups=[])

        def expect(event, name):
            wanted = (event, self.path(2, name))
            wait_until(lambda: wanted in [(e["event"], e["path"]) for e in map(json.loads, lines())], 15, lines)
        os.mkdir(self.path(1, "private"), 0o700)
        write(self.path(1, "private", "secret"), "x")
        os.makedirs(self.path(1, "d", "deep"))
        write(self.path(1, "d", "deep", "a"), "x")
        expect("created", "d/deep/a")
        os.rename(self.path(1, "d"), self.path(1, "e"))
        expect("moved", "e")
        write(self.path(1, "e", "deep", "a"), "y")
        expect("changed", "e/deep/a")
        shutil.rmtree(self.path(1))
        self.assertEqual(process.wait(30), 1)
        expect("removed", "e/deep/a")
        self.assertNotIn("secret", str(lines()))

    def test_bad_input(self):
        for arguments, code, words in (([self.path(1, "absent")], 1, b"absent"), ([""], 2, b"PATH is empty"),
                                       ([self.lab.directory], 4, b"not in a mount"),
                                       ([self.path(1), "--exec", ""], 2, b"--exec")):
            done = kinfs("watch", *arguments)
            self.assertEqual(done.returncode, code, done)
            self.assertIn(words, done.stderr)


if __name__ == "__main__":
    e2e.main()
