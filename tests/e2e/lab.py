"""The lab of one test program, and helpers that the tests share: commands, waiting, cleaning up.

Every lab has its own directory under /var/tmp and is always taken down: at the end of the test, after an exception,
and even when the test itself is killed, by a separate process. """
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest

# The directory with kinfs, kinfsd and mount.kinfs; "": they are installed.
BIN = os.environ.get("KINFS_BIN", "") and os.path.abspath(os.environ["KINFS_BIN"])
SIBLING = re.compile(r"^(?P<stem>.*)\.\+(?P<host>[a-z0-9]{1,12})-(?P<tag>[a-z2-7]{4,})(?P<ext>(\.[^.]+)?)$")
SANITIZED = os.environ.get("KINFS_SANITIZED", "") != ""
# A factor for all time limits, which hold for a release build without other tests. Sanitizers are slower, and ctest
# sets KINFS_SLACK for tests that run side by side.
SLACK = 6 if SANITIZED else int(os.environ.get("KINFS_SLACK", "1"))
MAX_RESIDENT_MIB = 300  # for each daemon and each mount


def wait_until(holds, seconds, what, pause_s=0.05):
    """Calls holds() until it returns something true, and returns that; fails with `what` after `seconds` * SLACK."""
    deadline, last = time.monotonic() + seconds * SLACK, None
    while True:
        try:
            if value := holds():
                return value
        except OSError as error:
            last = error
        if time.monotonic() > deadline:
            raise AssertionError(f"after {seconds * SLACK} s still not: {what() if callable(what) else what}" +
                                 (f" ({last})" if last else ""))
        time.sleep(pause_s)


def run(*command, stdin=b"", cwd=None, timeout=60, env=None):
    """Runs a command to its end; stdout and stderr are bytes."""
    return subprocess.run([os.fspath(c) if isinstance(c, os.PathLike) else c for c in command], input=stdin, cwd=cwd,
                          timeout=timeout * SLACK, capture_output=True, env=env)


def must(*command, **options):
    done = run(*command, **options)
    if done.returncode != 0:
        raise AssertionError(f"{command} returned {done.returncode}\n{done.stdout.decode('utf-8', 'replace')}"
                             f"{done.stderr.decode('utf-8', 'replace')}")
    return done.stdout


def program(name):
    return os.path.join(BIN, name) if BIN else name


def kinfs(*arguments, **options):
    return run(program("kinfs"), *arguments, **options)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, data, mode="w"):
    with open(path, mode + "b") as file:
        file.write(data if isinstance(data, bytes) else data.encode())


def _after_the_test(directory, pipe):
    """Starts a process that is not a child of the test. It waits for the test's end and takes down the lab."""
    if os.fork():
        os.wait()
        return
    if os.fork():
        os._exit(0)
    os.setsid()
    for signal_number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, signal.SIG_IGN)
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in range(3):
        os.dup2(null, descriptor)
    os.close(pipe[1])
    while os.read(pipe[0], 1):
        pass
    if os.path.isdir(directory):
        take_down(os.path.join(directory, "lab"))
    shutil.rmtree(directory, ignore_errors=True)
    os._exit(0)


def take_down(directory):
    """Ends the lab at `directory`, by force if `kinfs lab down` fails. Returns the problems as text."""
    try:
        down = kinfs("lab", "down", directory, timeout=60)
        wrong = "" if down.returncode == 0 else (down.stdout + down.stderr).decode("utf-8", "replace")
    except (subprocess.TimeoutExpired, OSError) as error:
        wrong = str(error)
    for line in reversed(read("/proc/mounts").decode("utf-8", "surrogateescape").splitlines()):
        at = line.split()[1]
        if at.startswith(directory + "/"):
            subprocess.run(["umount", "-l", at], capture_output=True)
            wrong += f"{at} was still mounted\n"
    for pid, arguments in processes_of(directory):
        try:
            os.kill(pid, signal.SIGKILL)
            wrong += f"{arguments} was still running\n"
        except ProcessLookupError:
            pass
    return wrong


def processes_of(directory):
    """Returns (pid, command line) of the daemons and mounts that serve the lab at `directory`."""
    state = state_of(directory)
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            arguments = read(f"/proc/{pid}/cmdline").decode("utf-8", "replace").split("\0")
        except OSError:
            continue
        if os.path.basename(arguments[0]) in ("kinfsd", "mount.kinfs") and any(
                a.startswith(directory + "/") or (state and a.startswith(state + "/")) for a in arguments):
            found.append((int(pid), " ".join(arguments)))
    return found


def state_of(directory):
    """Returns the folder in /var/tmp/kinfs-lab whose lab.json names `directory`; "" when there is none."""
    for record in glob.glob("/var/tmp/kinfs-lab/*/lab.json"):
        try:
            if json.loads(read(record))["directory"] == directory:
                return os.path.dirname(record)
        except (OSError, ValueError, KeyError):
            pass
    return ""


class Lab:
    """Use as `with Lab() as lab:`, or call start() and stop(). lab.at(2, "name") is a path as host 2 sees it."""

    def __init__(self, hosts=3, options=()):
        self.hosts = hosts
        self.options = options  # of `kinfs lab up`
        self.directory = tempfile.mkdtemp(prefix="kinfs-e2e-", dir="/var/tmp")
        self.root = os.path.join(self.directory, "lab")
        self._pipe = os.pipe()
        _after_the_test(self.directory, self._pipe)
        os.close(self._pipe[0])
        # Nobody sees the output of daemons and mounts, so their sanitizers write to these files, which stop()
        # checks.
        self.reports = os.path.join(self.directory, "sanitizer")
        for name in ("ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS"):
            options = [o for o in os.environ.get(name, "").split(":") if o and not o.startswith("log_path=")]
            os.environ[name] = ":".join(options + [f"log_path={self.reports}"])

    def start(self, programs=BIN):
        must(os.path.join(programs, "kinfs"), "lab", "up", "--nodes", str(self.hosts), *self.options, self.root)
        return self

    def use_fixed_list(self, programs=BIN):
        """Starts the lab anew with a fixed list of hosts."""
        command = os.path.join(programs, "kinfs")
        for host in self.each():
            self.lab("kill", host)
            shutil.rmtree(self.state(f"host{host}", "data"))
        record = self.state("lab.json")
        write(record, json.dumps({**json.loads(read(record)), "lists_hosts": True}))
        for host in self.each():
            run(command, "lab", "start", self.root, str(host))  # a mount may fail until the top folder's owners run
        for host in self.each():
            self.lab("kill", host)
            wait_until(lambda: run(command, "lab", "start", self.root, str(host)).returncode == 0, 30, "it is back")

        def is_safe(host):
            asked = run(command, "--socket", self.state(f"host{host}", "kinfsd.sock"), "status", "--json")
            return json.loads(asked.stdout)["safe"]
        wait_until(lambda: all(map(is_safe, self.each())), 30, "all hosts are in order")

    def stop(self):
        wrong = take_down(self.root)
        if os.path.isdir(self.root) and os.listdir(self.root):
            wrong += f"left in {self.root}: {os.listdir(self.root)}\n"
        for report in glob.glob(self.reports + ".*"):
            wrong += read(report).decode("utf-8", "replace")
        shutil.rmtree(self.directory, ignore_errors=True)
        os.close(self._pipe[1])
        if wrong:
            raise AssertionError(wrong)

    __enter__ = start

    def __exit__(self, kind, value, trace):
        try:
            self.stop()
        except AssertionError:
            if kind is None:
                raise

    def at(self, host, *names):
        return os.path.join(self.root, str(host), *names)

    def each(self):
        return range(1, self.hosts + 1)

    def lab(self, verb, *arguments):
        """heal and start wait ten seconds for the hosts to catch up. Repeating them applies SLACK to that limit."""
        for tries_left in reversed(range(SLACK)):
            try:
                return must(program("kinfs"), "lab", verb, self.root, *map(str, arguments))
            except AssertionError as error:
                if tries_left == 0 or "is not back yet" not in str(error):
                    raise

    def cut(self, *hosts):
        for host in hosts:
            self.lab("cut", host)

    def heal(self):
        self.lab("heal")

    def names(self, host, folder=""):
        return sorted(os.listdir(self.at(host, folder)))

    def agree(self, names, folder="", seconds=5, hosts=None):
        """Waits until all hosts list exactly `names` in `folder`."""
        hosts = hosts or self.each()
        wait_until(lambda: all(self.names(h, folder) == sorted(names) for h in hosts), seconds,
                   lambda: f"{sorted(names)} in {folder or '/'} on hosts {list(hosts)}: " +
                   str([self.names(h, folder) for h in hosts]))

    def hold(self, contents, folder="", seconds=5, hosts=None, only=True):
        """Waits until all hosts list the names in `contents` (and no others, if `only`) and read the right
        bytes."""
        if only:
            self.agree(contents, folder, seconds, hosts)
        for host in hosts or self.each():
            wait_until(lambda: set(contents) <= set(self.names(host, folder)), seconds,
                       lambda: f"{sorted(contents)} on host {host}: {self.names(host, folder)}")
        for host in hosts or self.each():
            for name, data in contents.items():
                data = data if isinstance(data, bytes) else data.encode()
                wait_until(lambda: read(self.at(host, folder, name)) == data, seconds,
                           lambda: f"{data!r} in {name} on host {host}: {read(self.at(host, folder, name))!r}")

    def siblings(self, plain, folder="", seconds=5):
        """Waits until all hosts list only `plain` and one sibling of it. Returns the sibling's name."""
        stem, extension = os.path.splitext(plain)

        def two_names():
            names = self.names(1, folder)
            others = [n for n in names if n != plain]
            match = SIBLING.match(others[0]) if len(others) == 1 and plain in names else None
            return match and (match["stem"], match["ext"]) == (stem, extension) and \
                all(self.names(h, folder) == names for h in self.each()) and others[0]
        return wait_until(two_names, seconds, lambda: f"{plain} and one sibling of it, in {folder or '/'}: " +
                          str([self.names(h, folder) for h in self.each()]))

    def state(self, *names):
        """Returns a path in the folder with the lab's state."""
        return os.path.join(state_of(self.root), *names)

    def kinfs(self, host, *arguments):
        """Runs `kinfs` with the daemon of a host."""
        return kinfs(*arguments, env={**os.environ, "KINFS_SOCKET": self.state(f"host{host}", "kinfsd.sock")})

    def status(self, host):
        """Returns the output of `kinfs status --json` on a host."""
        return json.loads(self.kinfs(host, "status", "--json").stdout)

    def requests(self, host, *kinds):
        """Returns how many requests of these kinds the mount of a host has got or sent."""
        def reports():
            log = read(self.state(f"host{host}", "mount.log")).decode()
            return re.findall(r"requests of the kernel:.*\n.*round trips:.*\n", log)
        before = len(reports())
        os.kill(int(read(self.state(f"host{host}", "mount.pid"))), signal.SIGUSR1)
        wait_until(lambda: len(reports()) > before, 5, "the mount logs its counters")
        return sum(int(number) for kind, number in re.findall(r"(\w+)=(\d+)", reports()[-1]) if kind in kinds)

    def conflicts(self, host=1, folder=""):
        """Returns (exit code, output) of `kinfs conflicts`."""
        done = kinfs("conflicts", "--json", self.at(host, folder))
        return done.returncode, done.stdout.decode()


class Memory:
    """Watches how much anonymous and shared memory each daemon and mount of a lab uses. Pages of files do not
    count, since the system can drop them."""
    EVERY_SECONDS = 0.1

    def __init__(self, lab):
        self._names = {pid: f"{os.path.basename(arguments.split()[0])} {pid}"
                       for pid, arguments in processes_of(lab.root)}
        self._peaks = {}
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def _look(self):
        for pid, name in self._names.items():
            try:
                status = read(f"/proc/{pid}/status").decode()
            except OSError:
                continue
            kib = sum(map(int, re.findall(r"^Rss(?:Anon|Shmem):\s+(\d+) kB", status, re.MULTILINE)))
            self._peaks[name] = max(self._peaks.get(name, 0), kib >> 10)

    def _watch(self):
        while not self._end.wait(self.EVERY_SECONDS):
            self._look()

    def stop(self):
        """Returns the peak of each process so far, in MiB, by program and pid."""
        self._end.set()
        self._thread.join()
        self._look()
        return self._peaks


class LabTest(unittest.TestCase):
    """One lab for all tests of a class. Each test gets its own folder, which all hosts see."""
    hosts = 3
    options = ()
    programs = BIN
    maxDiff = 4000

    @classmethod
    def setUpClass(cls):
        cls.lab = Lab(cls.hosts, cls.options)
        try:
            cls.lab.start(cls.programs)
        except BaseException:
            try:
                cls.lab.stop()
            except AssertionError as error:
                print(error, file=sys.stderr)
            raise
        cls.addClassCleanup(cls.lab.stop)

    def setUp(self):
        self.folder = self.id().rsplit(".", 1)[-1]
        os.mkdir(self.lab.at(1, self.folder))
        for host in self.lab.each():
            wait_until(lambda: os.path.isdir(self.path(host)), 5, f"{self.folder} on host {host}")

    def path(self, host, *names):
        return self.lab.at(host, self.folder, *names)


def number_of(option, otherwise):
    """Takes `option NUMBER` from the command line of a test. Returns `otherwise` if it is not there."""
    if option not in sys.argv:
        return otherwise
    at = sys.argv.index(option)
    number = int(sys.argv[at + 1])
    del sys.argv[at:at + 2]
    return number


def main():
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        sys.exit("this test mounts file systems: it needs root and /dev/fuse")
    unittest.main(verbosity=2)
