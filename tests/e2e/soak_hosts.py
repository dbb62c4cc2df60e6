"""The hosts of soak.py. Their wall clocks can be set while they run, and a further host joins and leaves.

The kernel has one wall clock for all namespaces. So libfaketime gives the programs of each host another one, and
reads its offset from a file. CLOCK_MONOTONIC and CLOCK_BOOTTIME stay correct. """
import calendar
import glob
import os
import random
import shutil
import subprocess
import threading
import time

from hosts import SHARED, Host
from lab import SANITIZED, SLACK, wait_until, write
from soak_checker import say

LIBRARY = "/usr/lib/*/faketime/libfaketimeMT.so.1"
NEAR_S = 30 * SLACK      # tolerance when clocks are compared; they jump by an hour or more
STEP_S = 90 * SLACK      # kinfs join and kinfs leave may wait for a host that is away; they are then repeated
AGAIN_S = 0.5
DONE, ATTENTION = range(2)

# libfaketime shifts the absolute timers of every clock by the offset of the wall clock. mount.kinfs uses timers of
# CLOCK_BOOTTIME, which would then expire at once or never.
TRUE_TIMERS = """
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>
int timerfd_settime(int fd, int flags, const struct itimerspec* when, struct itimerspec* before) {
  return (int)syscall(SYS_timerfd_settime, fd, flags, when, before);
}
"""


class WallClock:
    """A wall clock for all programs that run with its `environment`."""

    def __init__(self, directory):
        libraries = glob.glob(LIBRARY)
        if not libraries:
            raise AssertionError(f"no {LIBRARY} here: packaging/install-deps --tests installs it")
        self.file = directory + "/wall-clock"
        timers = directory + "/true-timers.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", timers], input=TRUE_TIMERS.encode(), check=True)
        self.set(0)
        # Cache the offset for a second, or each reading of the clock would open the file. Do not change the times
        # of files.
        self.environment = [f"LD_PRELOAD={timers}:{libraries[0]}", f"FAKETIME_TIMESTAMP_FILE={self.file}",
                            "FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1",
                            "FAKE_UTIME=0"]

    def set(self, seconds):
        """Sets the clock `seconds` ahead of this machine's."""
        write(self.file + ".new", f"{seconds:+d}\n")
        os.replace(self.file + ".new", self.file)  # so that programs never read half a line


class SoakHost(Host):
    def __init__(self, directory, number, disk_mib=0):
        super().__init__(directory, number, disk_mib)
        self.clock = None if SANITIZED else WallClock(self.directory)
        self.is_member = False  # whether the host takes part in the load and in the faults
        self.mounted = True     # whether the host should have a mount

    def own_folders(self):
        # libfaketime makes files in /dev/shm that are named by process numbers, which are the same on several
        # hosts.
        return super().own_folders() + ["mount -t tmpfs kinfs-shm /dev/shm"]

    def run(self, *command, **options):
        return super().run(*(["env", *self.clock.environment] if self.clock else []), *command, **options)

    def expected(self):
        return ["kinfsd", "mount.kinfs"] if self.mounted else ["kinfsd"]

    def start_daemon(self):
        self.must("sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & exit 0")

    def start(self):
        if self.mounted:
            super().start()
        elif not self.pids("kinfsd"):
            self.start_daemon()

    def is_settled(self, members):
        """Whether the host is whole, sees exactly these members, and no change of members is under way."""
        try:
            status = self.status()
        except ValueError:
            return False
        return self.is_whole() and not status["tasks"] and \
            {h["name"] for h in status["hosts"]} == {host.name for host in members}

    def wall_clocks(self):
        """Returns how many seconds the clocks of the daemon and the mount are ahead of this machine's."""
        shown = [h["last_seen"] for h in self.status()["hosts"] if h["name"] == self.name]
        clocks = [calendar.timegm(time.strptime(t, "%Y-%m-%dT%H:%M:%SZ")) - time.time() for t in shown]
        path = self.path(f"{SHARED}/clock-of-{self.name}")
        with open(path, "wb") as file:
            clocks.append(os.fstat(file.fileno()).st_mtime - time.time())
        os.unlink(path)
        return clocks

    def set_clock(self, seconds, patience=60):
        """Sets the wall clock of the host's programs, running and future ones. Fails when their clocks do not
        follow."""
        self.clock.set(seconds)
        if not self.mounted:  # the host leaves, and no longer shows its clock afterwards
            return
        clocks = []

        def moved():
            try:
                clocks[:] = self.wall_clocks()
            except ValueError:  # the daemon does not answer
                return False
            return len(clocks) == 2 and all(abs(c - seconds) < NEAR_S for c in clocks)
        wait_until(moved, patience, lambda: f"the clocks of {self.name} are {seconds:+d} s off: {clocks}")


def members_of(hosts):
    return [host for host in hosts.all if host.is_member]


class Guest:
    """A further host that joins during the load, works, and leaves again. Each time it is a new host.

    A thread repeats `kinfs join` or `kinfs leave` until it succeeds, whatever faults occur meanwhile. Everything
    else happens in step(), which the thread that causes the faults calls, so that the hosts do not change during a
    fault."""

    def __init__(self, hosts, seed, disk_mib, logs, begin_work, end_work):
        self.hosts, self.disk_mib, self.logs = hosts, disk_mib, logs
        self.begin_work, self.end_work = begin_work, end_work
        self.random = random.Random(seed * 7 + 1)
        self.number = len(hosts.all)
        self.host = None
        self.thread = None
        self.came_through = False
        self.stopping = threading.Event()
        self.failed = None  # the last error, so that it is printed once
        self.joined = self.left = 0

    def can(self, kind):
        if self.thread:
            return False
        return self.host is None if kind == "join" else self.host is not None

    def join(self):
        self.number += 1
        self.host = self.hosts.add(self.number, self.disk_mib)
        say(f"{self.host.name} is going to join")
        self.go_on(self.keep_joining)

    def leave(self):
        if not self.end_work(self.host):
            return
        wait_until(lambda: self.host.run("kinfs", "umount", SHARED).returncode == DONE, 60,
                   lambda: f"{self.host.name} is unmounted: {self.host.run('kinfs', 'umount', SHARED)}")
        self.host.mounted = False
        say(f"{self.host.name} is going to leave")
        self.go_on(self.keep_leaving)

    def go_on(self, work):
        self.came_through = False

        def until_it_did():
            work(self.host)
            self.came_through = True
        self.thread = threading.Thread(target=until_it_did, daemon=True)
        self.thread.start()

    def step(self):
        """Finishes a join or leave whose command has succeeded."""
        if not self.thread or not self.came_through:
            return
        self.thread = None
        if self.host.mounted:
            say(f"{self.host.name} has joined")
            self.joined += 1
            self.host.is_member = True
            self.begin_work(self.host)
            return
        say(f"{self.host.name} has left")
        self.left += 1
        self.host.is_member = False
        self.host.kill("kinfsd")
        keep_logs([self.host], self.logs)
        self.hosts.remove(self.host)
        self.host = None

    def told(self, host, *command):
        done = host.run("timeout", "-s", "KILL", str(STEP_S), *command, timeout=2 * STEP_S)
        answer, words = (text.decode("utf-8", "replace").strip() for text in (done.stdout, done.stderr))
        failed = f"{host.name}: {command[1]} returned {done.returncode}: {words[-500:]}"
        if done.returncode not in (DONE, ATTENTION) and failed != self.failed:
            self.failed = failed
            say(failed)
        return done.returncode, answer, words

    def keep_joining(self, host):
        word = None
        while not self.stopping.wait(AGAIN_S):
            try:
                if os.path.exists(host.path("/etc/kinfs/kinfs.toml")):  # the host is a member or becomes one
                    if not all(host.pids(name) for name in host.expected()):
                        host.start()
                    return
                if not word:
                    code, answer, _ = self.told(self.random.choice(self.others()), "kinfs", "invite")
                    word = answer if code == DONE else None
                else:
                    _, _, words = self.told(host, "kinfs", "join", word, "--mount", SHARED)
                    # A host whose clock is hours ahead may regard a new invitation as expired.
                    word = None if "expired" in words else word
            except (AssertionError, subprocess.TimeoutExpired) as error:  # caused by a fault
                say(f"{host.name}: {error}")

    def others(self):
        return [host for host in members_of(self.hosts) if host is not self.host]

    def keep_leaving(self, host):
        options = []
        while not self.stopping.wait(AGAIN_S):
            try:
                code, _, words = self.told(host, "kinfs", "leave", *options)
                if code == DONE:
                    return
                # A fast machine fills the histories of the other hosts, and then they take no more.
                options = ["--drop-history"] if "add --drop-history" in words else []
            except subprocess.TimeoutExpired as error:
                say(f"{host.name}: {error}")


def keep_logs(hosts, folder):
    """Copies the logs of these hosts to a folder that outlives them."""
    if folder:
        os.makedirs(folder, exist_ok=True)
        for host in hosts:
            shutil.copytree(host.directory + "/var/log", f"{folder}/{host.name}", dirs_exist_ok=True)


# For each input line, waits until the wall clock has that offset, then for an absolute timer of CLOCK_BOOTTIME.
CLOCK_PROGRAM = """
import ctypes, select, struct, sys, time
for line in sys.stdin:
    while abs(time.time() - time.monotonic() - float(line)) > 30:
        pass
    timer, at = ctypes.CDLL(None).timerfd_create(time.CLOCK_BOOTTIME, 0), time.clock_gettime(time.CLOCK_BOOTTIME) + 0.2
    ctypes.CDLL(None).timerfd_settime(timer, 1, struct.pack("qqqq", 0, 0, int(at), int(at % 1 * 1e9)), None)
    rings, _, _ = select.select([timer], [], [], 10)
    now = time.clock_gettime(time.CLOCK_BOOTTIME)
    print(now, time.monotonic(), bool(rings) and now >= at, flush=True)
"""


def test_clock(folder):
    """Tests that set() moves only the wall clock, also repeatedly, and that set_clock() notices a clock that does
    not move."""
    clock = WallClock(folder)
    with subprocess.Popen(["timeout", "60", "env", *clock.environment, "python3", "-c", CLOCK_PROGRAM],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        for seconds in (0, 36000, -80000, 0):
            clock.set(seconds)
            child.stdin.write(b"%f\n" % (time.time() - time.monotonic() + seconds))
            child.stdin.flush()
            boot, mono, in_time = child.stdout.readline().split() or [0, 0, b"no answer"]
            assert abs(float(boot) - time.clock_gettime(time.CLOCK_BOOTTIME)) < NEAR_S, (seconds, boot)
            assert abs(float(mono) - time.monotonic()) < NEAR_S, (seconds, mono)
            assert in_time == b"True", (seconds, in_time)
        child.stdin.close()

    class Still(SoakHost):
        name = "still"

        def __init__(self):
            self.clock, self.mounted = clock, True

        def path(self, name):
            return folder + name

        def status(self):
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            return {"hosts": [{"name": "still", "last_seen": now}]}
    os.makedirs(folder + SHARED)
    still = Still()
    still.set_clock(0, 0)
    try:
        still.set_clock(3600, 0)
    except AssertionError:
        return
    raise AssertionError("a clock that did not move was not found")
