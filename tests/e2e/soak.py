"""Runs load on three hosts with a fault every few seconds, then checks that every promise was kept.

    soak.py [--minutes M] [--seed S] [--every SECONDS] [--faults KIND,KIND] [--logs FOLDER]

The default is three minutes with a fault every ten seconds, and at most as long again until each kind has occurred. The
seed decides the kinds and places of the faults. Kinds:

    cut, one_way  a host is cut off from all others; or only the traffic to it is dropped
    daemon, host  the daemon of a host is killed; or its mount too
    stop          a daemon is stopped (SIGSTOP)
    full          a disk is full
    all           all daemons and mounts are killed at once
    clock         the wall clock of a host jumps by hours, forward or backward, while its programs run. It is corrected
                  after this fault or a later one; programs started meanwhile start with the wrong time
    join, leave   a fourth host joins, sometimes with a wrong clock, works, and leaves again. Both continue during other
                  faults, and must end some time after the last fault

The promises: a value whose close(2) succeeded is there in the end, under its name or as a sibling, or was replaced by a
writer who had read it. All members show the same. No host reports a file as absent, or lists a folder without it, after
the host has closed it itself. No operation hangs. Removed files stay removed. Errors during a fault are allowed, and
counted.

Each version of a file has one value: a new file is closed once, and an edit is one pwrite(2) over the whole file. So a
writer that has read a file knows which value it replaces.
"""
import argparse
import collections
import os
import random
import shutil
import signal
import sys
import tempfile
import threading
import time

from hosts import SHARED, Hosts
from lab import SANITIZED, SLACK, wait_until
from soak_checker import Checker, record, say, test_lost, test_trees, values_in
from soak_hosts import Guest, SoakHost, keep_logs, members_of, test_clock

FOLDERS = 7
SHARED_SIZES = [64, 20000] * 4           # stored in the row, and in a block
NEW_SIZES = [(16, 3), (100, 3), (10000, 2), (20000, 2), (400000, 1)]  # (bytes, weight); a value must fit
HANG_S = 360 if SANITIZED else 60        # without a daemon a call may take 20 s, and an operation makes several
QUIET_S = 20
CHANGE_S = 180                           # for a host to join or leave without faults; lost commands are repeated
HOUR_S = 3600


def together(function, arguments, seconds):
    """Calls `function` for all arguments at the same time, and returns the results. A call that hangs does not hang
    the test."""
    results = {}

    def work(at, argument):
        try:
            results[at] = function(argument)
        except BaseException as error:  # raised again in the test's own thread
            results[at] = error
    threads = [threading.Thread(target=work, args=pair, daemon=True) for pair in enumerate(arguments)]
    for thread in threads:
        thread.start()
    deadline = time.monotonic() + seconds
    for thread in threads:
        thread.join(max(0, deadline - time.monotonic()))
    for at, argument in enumerate(arguments):
        if at not in results:
            raise AssertionError(f"after {seconds} s no answer: {function.__name__} {argument}")
        if isinstance(results[at], BaseException):
            raise results[at]
    return [results[at] for at in range(len(arguments))]


class Writer(threading.Thread):
    """The programs of one host."""

    def __init__(self, host, checker, seed):
        super().__init__(daemon=True)
        self.host, self.checker = host, checker
        self.random = random.Random(seed * 100 + host.number)
        self.stopping = threading.Event()
        self.known = collections.deque(maxlen=100)  # names that this host has written or seen
        self.own = collections.defaultdict(set)     # folder -> files that this host has closed and not removed
        self.now = None                             # (start, name) of the current operation
        self.told = None
        self.done = 0
        self.files = 0

    def path(self, name):
        return self.host.path(f"{SHARED}/{name}")

    def run(self):
        actions = [(self.new_file, 8), (self.edit, 6), (self.look, 6), (self.remove, 6), (self.settle, 1)]
        while not self.stopping.is_set():
            action = self.random.choices([a for a, _ in actions], [w for _, w in actions])[0]
            began = time.monotonic()
            self.now = (began, f"{action.__name__} on {self.host.name}")
            mount = self.mount()
            try:
                action()
                self.done += 1
            except FileNotFoundError as error:
                # The file, or its folder, must exist, unless the mount is gone.
                if mount is not None and mount == self.mount():
                    self.checker.violation(f"{self.host.name} says that {error.filename} is not there")
                self.checker.failed(error)
                self.stopping.wait(0.05)
            except OSError as error:
                self.checker.failed(error)
                self.stopping.wait(0.05)
            except BaseException as error:
                self.checker.violation(f"{self.now[1]}: {error!r}")
                raise
            self.checker.took(time.monotonic() - began, self.now[1])
            self.now = None

    def watch(self):
        """Reports an operation that takes too long, once. Returns True while it lasts."""
        now = self.now
        if now and time.monotonic() - now[0] > HANG_S and self.told != now:
            self.told = now
            self.checker.violation(f"{now[1]} has taken {HANG_S} s and goes on")
        return now is not None and self.told == now

    def mount(self):
        """Returns an id of the current mount; None when there is none, or it does not answer."""
        try:
            at, below = os.stat(self.path("")), os.stat(self.host.path("/srv"))
        except OSError:
            return None
        return at.st_dev if at.st_dev != below.st_dev else None

    def new_file(self):
        self.files += 1
        folder, own = f"dir{self.files % FOLDERS}", f"{self.host.name}-{self.files}"
        name = f"{folder}/{own}"
        size = self.random.choices([s for s, _ in NEW_SIZES], [w for _, w in NEW_SIZES])[0]
        value = self.checker.begin(self.host.number, name, size)
        opened = time.monotonic()
        with open(self.path(name), "xb", buffering=0) as file:
            file.write(record(value, size))
            if self.random.random() < 0.2:
                os.fsync(file.fileno())
        self.checker.made[name] = (self.host.number, opened, time.monotonic())
        self.checker.acknowledge(value)
        self.known.append(name)
        self.own[folder].add(own)

    def edit(self):
        number = self.random.randrange(len(SHARED_SIZES))
        name, size = f"shared{number}", SHARED_SIZES[number]
        with open(self.path(name), "r+b", buffering=0) as file:
            data = file.read()
            if not self.checker.is_whole(name, data):
                self.checker.violation(f"{self.host.name} shows {name} with {len(data)} bytes {data[:100]!r}")
            value = self.checker.begin(self.host.number, name, size, values_in(data)[0])
            os.pwrite(file.fileno(), record(value, size), 0)
        self.checker.acknowledge(value)
        self.known.append(name)

    def remove(self):
        folder = f"dir{self.random.randrange(FOLDERS)}"
        if not self.own[folder]:
            return
        own = self.random.choice(sorted(self.own[folder]))
        self.own[folder].remove(own)
        self.checker.removing.add(f"{folder}/{own}")
        os.unlink(self.path(f"{folder}/{own}"))
        self.checker.removed.add(f"{folder}/{own}")

    def settle(self):
        """Resolves a conflict as a user would, by giving a sibling its own name. Otherwise siblings would
        accumulate."""
        siblings = sorted(name for name in os.listdir(self.path("")) if ".+" in name)
        if not siblings:
            return
        self.files += 1
        own = f"dir{self.files % FOLDERS}/settled-{self.host.name}-{self.files}"
        try:
            os.rename(self.path(self.random.choice(siblings)), self.path(own))
        except FileNotFoundError:  # another host was faster
            return

    def look(self):
        if self.known:
            self.read(self.random.choice(self.known))
        self.list(f"dir{self.random.randrange(FOLDERS)}")

    def read(self, name):
        closed = name in self.checker.closed
        try:
            with open(self.path(name), "rb", buffering=0) as file:
                data = file.read()
        except FileNotFoundError:
            # A new file whose close failed is visible only on its own mount, and disappears with the mount.
            if name in self.checker.removing or not closed:
                return
            raise
        if not data and self.checker.may_be_empty(name, self.host.number):
            return
        if closed and not self.checker.is_whole(name, data):
            self.checker.violation(f"{self.host.name} shows {name} with {len(data)} bytes {data[:100]!r}")

    def list(self, folder):
        # Without a mount this fails, because the folder exists only there.
        names = set(os.listdir(self.path(folder)))
        for own in sorted(self.own[folder] - names):
            self.checker.violation(f"{self.host.name} lists {folder} without {own}, which it has closed")
        plain = sorted(n for n in names if ".+" not in n)
        if plain:
            self.known.append(f"{folder}/{self.random.choice(plain)}")


class Faults:
    """Causes the faults. Each method returns a function that ends its fault."""
    KINDS = ["cut", "one_way", "daemon", "host", "stop", "full", "all", "clock", "join", "leave"]

    def __init__(self, hosts, guest, seed, kinds, strikes):
        self.hosts, self.guest, self.strikes = hosts, guest, strikes
        self.random = random.Random(seed)
        self.kinds = kinds
        self.seen = collections.Counter()
        self.off = {}  # host -> number of faults until its clock is corrected

    def next(self):
        self.guest.step()
        self.set_clocks_right()
        # Every kind must occur before one is repeated. Only a member can leave.
        possible = [k for k in self.kinds if k not in ("join", "leave") or self.guest.can(k)]
        least = min((self.seen[k] for k in possible), default=0)
        if not possible:
            return lambda: None
        kind = self.random.choice([k for k in possible if self.seen[k] == least])
        self.seen[kind] += 1
        host = self.random.choice(members_of(self.hosts))
        if kind in ("daemon", "stop", "cut", "one_way"):
            # Wait until all hints are handed over. Before that, only the host has the writes that it accepted while
            # cut off, and it lacks those that its mount sent to other hosts while its daemon was down. A new fault
            # could then hide these writes, which is no error.
            try:
                wait_until(self.is_quiet, QUIET_S, "handed over")
            except AssertionError as error:
                say(f"no {kind}: {error}")
                return lambda: None
            host = host if host.is_member else self.random.choice(members_of(self.hosts))
        say(f"{kind} {host.name if kind not in ('all', 'join', 'leave') else ''}")
        strike = [time.monotonic(), float("inf")]
        if kind not in ("clock", "join", "leave"):
            self.strikes.append(strike)
        undo = getattr(self, kind)(host)
        strike[1] = time.monotonic()
        return undo

    def missing(self) -> list[str]:
        """Returns the kinds of faults that have not occurred yet."""
        return [kind for kind in self.kinds if not self.seen[kind]]

    def is_quiet(self):
        self.guest.step()
        return all(host.is_whole() for host in members_of(self.hosts))

    def cut(self, host):
        self.hosts.cut(host)
        return lambda: self.hosts.heal(host)

    def one_way(self, host):
        self.hosts.cut_one_way(host)
        return lambda: self.hosts.heal(host)

    def daemon(self, host):
        host.kill("kinfsd")
        return host.start_daemon

    def host(self, host):
        host.kill("kinfsd", "mount.kinfs")
        return host.start

    def all(self, _):
        members = members_of(self.hosts)
        for host in members:
            host.signal(signal.SIGKILL, "kinfsd", "mount.kinfs")
        for host in members:
            host.kill("kinfsd", "mount.kinfs")
        return lambda: together(lambda host: host.start(), members, 120 * SLACK)

    def stop(self, host):
        host.signal(signal.SIGSTOP, "kinfsd")
        return lambda: host.signal(signal.SIGCONT, "kinfsd")

    def full(self, host):
        # Allocate most of the space at once, then write until the disk is full.
        host.run("sh", "-c", "cd /var/lib/kinfs && fallocate -l $(($(stat -f -c '%a * %S' .) - 16777216)) filler; "
                             "head -c 64M /dev/zero >filler2")
        return lambda: host.must("rm", "-f", "/var/lib/kinfs/filler", "/var/lib/kinfs/filler2")

    def clock(self, host):
        host.set_clock(self.some_hours(host))
        return lambda: self.set_clocks_right(0)

    def some_hours(self, host):
        self.off[host] = self.random.randrange(4)
        seconds = self.random.choice([-1, 1]) * self.random.randrange(HOUR_S, 24 * HOUR_S)
        say(f"the clock of {host.name} jumps {seconds / HOUR_S:+.1f} hours")
        return seconds

    def set_clocks_right(self, passed=1, every=False):
        """Corrects the clocks that have been wrong for long enough, or all. The clock of a joining host must wait
        until it is a member."""
        for host in list(self.off):
            self.off[host] -= passed
            if host not in self.hosts.all:
                del self.off[host]
            elif host.is_member and (every or self.off[host] <= 0):
                say(f"the clock of {host.name} is set right")
                host.set_clock(0)
                del self.off[host]

    def join(self, _):
        self.guest.join()
        if "clock" in self.kinds and self.random.random() < 0.3:  # it joins with a wrong clock
            self.guest.host.clock.set(self.some_hours(self.guest.host))
        return self.next_in_between()

    def leave(self, _):
        self.guest.leave()
        return self.next_in_between()

    def next_in_between(self):
        """Usually causes another fault while the host joins or leaves, which takes only seconds otherwise."""
        if self.random.random() < 0.3:
            return lambda: None
        self.guest.stopping.wait(self.random.uniform(0, 2))
        return self.next()


def tree_of(host):
    """Returns path -> (values, whether the file is exactly one value, size) for all files of the mount."""
    found = {}
    for folder, _, names in os.walk(host.path(SHARED)):
        for name in names:
            path = os.path.join(folder, name)
            with open(path, "rb", buffering=0) as file:
                data = file.read()
            found[os.path.relpath(path, host.path(SHARED))] = (*values_in(data), len(data))
    return found


def set_up(hosts, checker):
    one = hosts[1]
    one.must("kinfs", "init", "--mount", SHARED)
    for host in hosts.all[1:]:
        host.must("kinfs", "join", one.must("kinfs", "invite").strip(), "--mount", SHARED)
    for host in hosts.all:
        host.is_member = True
    for i in range(FOLDERS):
        os.mkdir(one.path(f"{SHARED}/dir{i}"))
    for i, size in enumerate(SHARED_SIZES):
        value = checker.begin(1, f"shared{i}", size)
        with open(one.path(f"{SHARED}/shared{i}"), "xb", buffering=0) as file:
            file.write(record(value, size))
        checker.acknowledge(value)


def revive(hosts, checker):
    """Reports daemons and mounts that ended by themselves, and starts them again."""
    for host in members_of(hosts):
        if gone := [name for name in host.expected() if not host.pids(name)]:
            last = (host.log().strip().splitlines() or [""])[-1]
            checker.violation(f"{' and '.join(gone)} of {host.name} ended by itself; its log ends: {last}")
            host.start()


class Load:
    """Runs the writers during the faults."""

    def __init__(self, hosts, checker, seed):
        self.hosts, self.checker, self.seed = hosts, checker, seed
        self.writers = []
        self.over = False
        self.idle = threading.Event()  # never set, only used to wait

    def begin(self, host):
        if self.over:  # a host that joins later gets no writer
            return
        self.writers.append(Writer(host, self.checker, self.seed))
        self.writers[-1].start()

    def end(self, *hosts):
        """Stops the writers of these hosts. Returns whether all have ended; those that hang are reported."""
        ending = [writer for writer in self.writers if writer.host in hosts]
        for writer in ending:
            writer.stopping.set()
        wait_until(lambda: all(not w.is_alive() or w.watch() for w in ending), HANG_S + 10,
                   lambda: f"an end of {[w.now for w in ending if w.is_alive()]}")
        return not any(w.is_alive() for w in ending)

    def pace(self, until, between=lambda: None):
        while (left := until - time.monotonic()) > 0:
            self.idle.wait(min(left, 1))
            between()
            for writer in self.writers:
                writer.watch()

    def run(self, faults, guest, minutes, every):
        for host in members_of(self.hosts):
            self.begin(host)
        start = time.monotonic()
        while (lasted := time.monotonic() - start) < minutes * 60 or (faults.missing() and lasted < 2 * minutes * 60):
            undo = faults.next()
            self.pace(time.monotonic() + faults.random.uniform(0.2 * every, 0.7 * every))
            undo()  # guest.step(), which may remove the host, must come later
            self.pace(start + lasted + every, guest.step)
            revive(self.hosts, self.checker)
        faults.set_clocks_right(every=True)
        self.over = True
        ended = self.end(*self.hosts.all)
        say("the load has ended")
        return ended


def soak(minutes, seed, every, kinds, logs):
    checker, tree = Checker(say), {}
    disk_mib = 1024 + int(minutes * 200)
    with Hosts(3, disk_mib, SoakHost) as hosts:
        set_up(hosts, checker)
        load = Load(hosts, checker, seed)
        guest = Guest(hosts, seed, disk_mib, logs, load.begin, load.end)
        faults = Faults(hosts, guest, seed, kinds, checker.strikes)
        try:
            ended = load.run(faults, guest, minutes, every)
            finish_change(hosts, checker, guest)
            if ended:
                tree = compare(hosts, checker)
                checker.look_through(tree)
        finally:
            guest.stopping.set()
            keep_logs(hosts.all, logs)
    siblings = sum(".+" in name for name in tree)
    print(f"{sum(w.done for w in load.writers)} operations, {len(checker.acknowledged)} values acknowledged, "
          f"{len(checker.removed)} files removed, {sum(checker.errors.values())} errors {dict(checker.errors)}, "
          f"{siblings} siblings in the end, faults {dict(faults.seen)}, {guest.joined} joined and {guest.left} left; "
          f"the slowest operation took {checker.slowest[0]:.1f} s ({checker.slowest[1]})")
    return checker.wrong


def shown(hosts):
    return "\n".join(f"{host.name}: {host.run('kinfs', 'status').stdout.decode()}" for host in members_of(hosts))


def finish_change(hosts, checker, guest):
    """Waits until the last join or leave is complete: there are no faults any more."""
    def done():
        revive(hosts, checker)
        guest.step()
        members = members_of(hosts)
        return not guest.thread and all(host.is_settled(members) for host in members)
    try:
        wait_until(done, CHANGE_S, lambda: f"all agree who is a member:\n{shown(hosts)}")
    except AssertionError as error:
        checker.violation(str(error))


def compare(hosts, checker):
    """Waits until all hosts show the same files, and returns these."""
    def whole():
        revive(hosts, checker)
        return all(host.is_whole() for host in members_of(hosts))
    wait_until(whole, 60, lambda: shown(hosts))
    say("all is handed over")
    trees = []

    def agree():
        trees[:] = together(tree_of, members_of(hosts), 300 * SLACK)
        return all(tree == trees[0] for tree in trees)
    wait_until(agree, 60, lambda: f"the hosts show the same: {differences(trees)}")
    say(f"all {len(trees)} show the same {len(trees[0])} files")
    return trees[0]


def differences(trees):
    """Returns a few of the files that differ."""
    names = set().union(*trees)
    return [(n, [t.get(n, "absent") for t in trees]) for n in sorted(names) if len({t.get(n) for t in trees}) > 1][:5]


def test_writer(folder):
    """Tests that a writer notices errors, in a local folder."""
    class Here:
        number, name = 1, "here"

        @staticmethod
        def path(name):
            return folder + name
    for name in ("dir1", "dir2"):
        os.makedirs(f"{folder}{SHARED}/{name}")
    checker = Checker()
    writer = Writer(Here, checker, 1)
    writer.new_file()
    writer.list("dir1")
    writer.read("dir1/here-1")
    assert not checker.wrong, checker.wrong
    assert not checker.may_be_empty("dir1/here-1", 2)
    checker.strikes.append([0, time.monotonic()])
    assert checker.may_be_empty("dir1/here-1", 2) and not checker.may_be_empty("dir1/here-1", 1)
    at = writer.path("dir1/here-1")
    os.truncate(at, 5)
    writer.read("dir1/here-1")
    os.rename(at, at + ".+here-aaaa")
    writer.list("dir1")
    writer.read("dir1/never-closed")
    try:
        writer.read("dir1/here-1")
        raise AssertionError("a closed file that is not there was not found")
    except FileNotFoundError:
        pass
    writer.settle()
    os.rename(at + ".+here-aaaa", writer.path("shared9.+here-aaaa"))
    writer.settle()
    assert not os.path.exists(writer.path("shared9.+here-aaaa"))
    for i, size in enumerate(SHARED_SIZES):
        with open(writer.path(f"shared{i}"), "wb") as file:
            file.write(record(checker.begin(1, f"shared{i}", size), size) if i else b"")
    while not os.path.getsize(writer.path("shared0")):  # until an edit has filled the empty file
        writer.edit()
    writer.now = (time.monotonic() - HANG_S - 1, "edit")
    assert writer.watch() and writer.watch()
    said = ["shows dir1/here-1 with 5", "lists dir1 without here-1", "shows shared0 with 0 bytes", "goes on"]
    assert len(checker.wrong) == len(said) and all(s in w for s, w in zip(said, checker.wrong)), checker.wrong


def self_test():
    """Tests that the checker finds errors."""
    test_lost()
    test_trees()
    for test in [test_writer] if SANITIZED else [test_writer, test_clock]:
        folder = tempfile.mkdtemp(prefix="kinfs-soak-", dir="/var/tmp")
        try:
            test(folder)
        finally:
            shutil.rmtree(folder)


def kinds_of(text):
    kinds = text.split(",")
    if unknown := [k for k in kinds if k not in Faults.KINDS]:
        raise argparse.ArgumentTypeError(f"no such faults: {unknown}; there are {Faults.KINDS}")
    if "leave" in kinds and "join" not in kinds:
        raise argparse.ArgumentTypeError("nobody leaves who has not joined: name join too")
    return kinds


if __name__ == "__main__":
    arguments = argparse.ArgumentParser()
    arguments.add_argument("--minutes", type=float, default=3)
    arguments.add_argument("--seed", type=int, default=1)
    arguments.add_argument("--every", type=float, default=10, help="seconds from fault to fault")
    arguments.add_argument("--faults", type=kinds_of, default=Faults.KINDS, help="all kinds unless told")
    arguments.add_argument("--logs", metavar="FOLDER", help="keep there what the daemons said")
    arguments = arguments.parse_args()
    if SANITIZED and "clock" in arguments.faults:
        print("clock is left out: a sanitizer's library must be the first, and libfaketime would be")
        arguments.faults = [k for k in arguments.faults if k != "clock"]
    self_test()
    wrong = soak(arguments.minutes, arguments.seed, arguments.every, arguments.faults, arguments.logs)
    print("\n".join(wrong) or "nothing is lost")
    sys.exit(1 if wrong else 0)
