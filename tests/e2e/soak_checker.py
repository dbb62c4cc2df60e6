"""Checks the promises for files that were written while hosts failed, and tests that the checker finds errors.

Each version of a file has one value, and the checker knows which values its writer had read before. """
import collections
import errno
import re
import threading
import time

VALUE = re.compile(rb"<(\w+)>")


def say(words):
    print(time.strftime("%H:%M:%S"), words, flush=True)


def record(value, size):
    """Returns the content of a version with this value."""
    unit = b"<%s>" % value.encode()
    return (unit * (size // len(unit) + 1))[:size]


def values_in(data):
    """Returns the values in `data`, and whether it is exactly one value."""
    first = VALUE.match(data)
    if first and data == record(first[1].decode(), len(data)):
        return frozenset([first[1].decode()]), True
    return frozenset(v.decode() for v in VALUE.findall(data)), False


class Checker:
    """Records all writes, the values that they replaced, and their outcomes."""

    def __init__(self, tell=lambda words: None):
        self.tell = tell
        self.lock = threading.Lock()
        self.next = 0
        self.over = {}          # value -> the values that its writer had read and replaced
        self.name = {}          # value -> the file
        self.size = {}          # value -> bytes
        self.acknowledged = set()
        self.closed = set()     # names of files that were closed
        self.removing = set()   # names that a writer tried to remove
        self.removed = set()    # names that were removed
        self.made = {}          # name of a new file -> (host, time before its open, time after its close)
        self.strikes = []       # [time before, time after] a fault was caused
        self.errors = collections.Counter()
        self.wrong = []
        self.slowest = (0.0, "")

    def begin(self, host, name, size, read=()):
        with self.lock:
            self.next += 1
            value = f"h{host}v{self.next}"
            self.over[value], self.name[value], self.size[value] = set(read), name, size
            return value

    def acknowledge(self, value):
        with self.lock:
            self.acknowledged.add(value)
            self.closed.add(self.name[value])

    def violation(self, words):
        with self.lock:
            self.wrong.append(f"{time.strftime('%H:%M:%S')} {words}")
            self.tell("WRONG: " + words)

    def failed(self, error):
        with self.lock:
            self.errors[errno.errorcode.get(error.errno, str(error.errno))] += 1

    def took(self, seconds, words):
        with self.lock:
            self.slowest = max(self.slowest, (seconds, words))

    def is_whole(self, name, data):
        """Whether the content of a closed file is one value, as its writer wrote it."""
        values, whole = values_in(data)
        return whole and all(self.size.get(v) == len(data) for v in values)

    def may_be_empty(self, name: str, reader: int) -> bool:
        """O_EXCL shows the empty file to all hosts. If a fault strikes before the content has reached another host,
        that host may go on showing it."""
        writer, opened, closed = self.made.get(name, (reader, 0, 0))
        return writer != reader and any(opened <= after and before <= closed + 1 for before, after in self.strikes)

    def lost(self, found):
        """Returns (value, name) of the acknowledged values that are lost. A value is not lost if it is in `found`,
        or if the writer of a value that is not lost had read and replaced it. An attempt to replace a value does
        not count: it may have failed, or its own value may be lost."""
        accounted, todo = set(), list(found)
        while todo:
            value = todo.pop()
            if value not in accounted:
                accounted.add(value)
                todo += self.over.get(value, ())
        return sorted((v, self.name[v]) for v in self.acknowledged - accounted
                      if self.name[v] not in self.removing)

    def look_through(self, tree):
        """Reports the errors in the final files: path -> (values, whole, size)."""
        found = set().union(*(values for values, _, _ in tree.values()))
        for value, name in self.lost(found):
            self.violation(f"{value}, acknowledged in {name}, is lost")
        for value in sorted(found - set(self.over)):
            self.violation(f"{value} was never written")
        for name in sorted(self.removed & set(tree)):
            self.violation(f"{name} was removed and is there")
        for path, (values, whole, size) in sorted(tree.items()):
            # A new file that was never closed may be incomplete.
            if (path in self.closed or path.startswith("shared")) and not (
                    whole and all(self.size.get(v) == size for v in values)):
                self.violation(f"{path} has {size} bytes, of {sorted(values)[:5]}: not one version")


def test_lost():
    checker = Checker()
    a, b = checker.begin(1, "f", 64), checker.begin(1, "g", 64)
    c = checker.begin(2, "f", 64, {a})
    d = checker.begin(3, "f", 64, {a})  # d's close failed
    e = checker.begin(1, "f", 64, {d})
    for value in (a, b, c):
        checker.acknowledge(value)
    cases = [({b, c, d}, []),                       # a was read and replaced
             ({b, d}, [(c, "f")]),                  # d replaced a, not c
             ({c}, [(b, "g")]),
             ({b}, [(a, "f"), (c, "f")]),           # c and d are lost, and so is a, which they replaced
             ({b, c, e}, []),
             ({b, e}, [(c, "f")])]                  # d was written, since e's writer has read it
    for found, lost in cases:
        assert checker.lost(found) == lost, (found, checker.lost(found))
    checker.acknowledge(e)
    assert checker.lost({b, c}) == [(e, "f")], "e, acknowledged over d, of which nobody heard"
    checker.removing.add("g")
    assert checker.lost({c, e}) == [], "g was removed"


def test_trees():
    checker = Checker()
    a, b, part = checker.begin(1, "dir0/a", 64), checker.begin(1, "shared1", 20000), checker.begin(2, "dir0/part", 100)
    for value in (a, b):
        checker.acknowledge(value)
    good = {"dir0/a": record(a, 64), "shared1": record(b, 20000), "dir0/part": record(part, 50)}
    bad = [("dir0/a", None), ("dir0/a", b""), ("dir0/a", record(a, 63)), ("dir0/a", record(a, 60) + bytes(4)),
           ("shared1", record(b, 19000) + record(a, 1000)), ("shared1", b""), ("shared1.+host1-aaaa", b""),
           ("shared1", record(b, 64)), ("dir0/more", record("h1v99", 64)), ("dir0/gone", record(a, 64))]
    checker.removed.add("dir0/gone")
    for path, data in [("dir0/part", b""), *bad]:
        files = {**good, path: data}
        checker.wrong = []
        checker.look_through({p: (*values_in(d), len(d)) for p, d in files.items() if d is not None})
        assert bool(checker.wrong) == ((path, data) in bad), (path, data and data[:100], checker.wrong)
