"""Tests the life of a laptop: it crashes, sleeps, is away for long, and has less room than the others.

    laptop.py [--rounds N] [--changes N]
"""
import errno
import json
import os
import signal
import time
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import SLACK, read, wait_until, write

ROUNDS = e2e.number_of("--rounds", 2)
CHANGES = e2e.number_of("--changes", 500)
MIB = 1 << 20
DONE, ATTENTION, USAGE, REFUSED = 0, 1, 2, 4


def on(host, *names):
    return host.path(os.path.join(SHARED, *names))


def seconds_until(holds, most, what):
    began = time.monotonic()
    wait_until(holds, most, what)
    return time.monotonic() - began


class WithLaptop(unittest.TestCase):
    def begin(self, near, disk_mib=0):
        self.hosts = self.enterContext(Hosts(near, disk_mib))
        self.near = list(self.hosts.all)
        self.hosts[1].must("kinfs", "init", "--mount", SHARED)
        for host in self.near[1:]:
            self.join(host)

    def join(self, host, *options):
        said = host.must("kinfs", "join", self.hosts[1].must("kinfs", "invite").strip(), "--mount", SHARED, *options)
        wait_until(lambda: not host.status()["tasks"], 30, lambda: f"{host.name} has its data: {host.status()}")
        return said

    def add_laptop(self, room_mib=0, disk_mib=0):
        laptop = self.hosts.add(len(self.hosts.all) + 1, disk_mib)
        self.assertIn("kinfs sync", self.join(laptop, "--roaming"))
        if room_mib:
            config = laptop.path("/etc/kinfs/kinfs.toml")
            write(config, read(config).decode().replace("[node]\n", f"[node]\nroom_mib = {room_mib}\n"))
            self.restart(laptop)
        laptop.must("kinfs", "sync")
        return laptop

    def restart(self, host):
        """The mount and the kernel forget what they have read, too."""
        host.kill("kinfsd", "mount.kinfs")
        host.start()

    def reconnect(self, host):
        """Waits for new answers: just after a short cut the others count as up, and are suspected only then."""
        def answers():
            return {h["name"]: h["answers"] for h in host.status()["hosts"] if h["name"] != host.name}
        before = answers()
        self.hosts.heal(host)
        wait_until(lambda: all(count > before[name] for name, count in answers().items()), 10,
                   lambda: f"{host.name} is back\n{self.hosts.state()}")


class Days(WithLaptop):
    def setUp(self):
        self.begin(2)
        self.laptop = self.add_laptop()

    def test_a_closed_file_survives_kill_9(self):
        longest = 0
        for number in range(ROUNDS):
            for programs in (["mount.kinfs"], ["kinfsd"], ["mount.kinfs", "kinfsd"]):
                name, data = f"{number} {' '.join(programs)}", os.urandom(100 if number % 2 else 300_000)
                pids = [pid for program in programs for pid in self.laptop.pids(program)]
                write(on(self.laptop, name), data)
                for pid in pids:
                    os.kill(pid, signal.SIGKILL)
                self.laptop.kill(*programs)
                began = time.monotonic()
                self.laptop.start()
                wait_until(lambda: all(read(on(host, name)) == data for host in self.near), 5, f"{name} on the others")
                longest = max(longest, time.monotonic() - began)
        self.assertLess(longest, 5 * SLACK)
        print(f"{3 * ROUNDS} kills: on the other hosts {longest:.2f} s after the restart, at most")

    def test_it_wakes_up_elsewhere(self):
        """Each near host is out of reach in turn, so that one of them was the gate."""
        write(on(self.laptop, "note"), "first")
        for number, (away, gate) in enumerate((self.near, self.near[::-1])):
            self.laptop.must("kinfs", "sync")
            self.laptop.signal(signal.SIGSTOP, "kinfsd", "mount.kinfs")
            self.laptop.must("ip", "address", "flush", "dev", "eth0")
            wait_until(lambda: b"away" in gate.run("kinfs", "status").stdout, 5, "the laptop is away")
            write(on(gate, "note"), f"by {gate.name}")
            write(on(away, "other"), f"by {away.name}")
            asleep = time.monotonic()
            wait_until(lambda: time.monotonic() - asleep > 3, 5, "its connections have stalled")
            self.assertEqual(gate.run("kinfs", "status").returncode, DONE)
            self.hosts.cut_between(self.laptop, away)
            self.laptop.must("ip", "address", "add", f"192.0.2.{33 + number}/24", "dev", "eth0")
            self.laptop.signal(signal.SIGCONT, "kinfsd", "mount.kinfs")
            wanted = [f"by {gate.name}".encode(), f"by {away.name}".encode()]
            took = seconds_until(lambda: [read(on(self.laptop, name)) for name in ("note", "other")] == wanted, 2,
                                 "what the others did")
            print(f"awake: it shows what the others did after {took:.2f} s")
            write(on(self.laptop, "note"), "awake")
            wait_until(lambda: read(on(away, "note")) == b"awake", 5, "its change, through the other gate")
            write(on(away, "other"), "later")
            wait_until(lambda: read(on(self.laptop, "other")) == b"later", 2, "a change of a host out of reach")
            self.reconnect(self.laptop)

    def test_many_changes_on_both_sides(self):
        desktop, folders = self.near[0], range(CHANGES // 100)
        self.hosts.cut(self.laptop)
        for host in (self.laptop, desktop):
            for folder in folders:
                os.makedirs(on(host, host.name, str(folder)))
                for number in range(100):
                    write(on(host, host.name, str(folder), str(number)), f"{folder} {number}" * 50)
        self.hosts.heal(self.laptop)
        calls = []

        def has_all():
            began = time.monotonic()
            write(on(self.laptop, "meanwhile"), str(len(calls)))
            calls.append(time.monotonic() - began)
            return all(len(os.listdir(on(host, by.name, str(folder)))) == 100 for folder in reversed(folders)
                       for host, by in ((self.laptop, desktop), (desktop, self.laptop)))
        took = seconds_until(has_all, 60, "all changes on both sides")
        print(f"{CHANGES} changes on each side: {took:.1f} s; a save meanwhile took {max(calls):.3f} s at most")
        self.assertLess(max(calls), SLACK)
        self.assertEqual(self.laptop.must("sh", "-c", f"cat {SHARED}/{desktop.name}/*/* | md5sum"),
                         desktop.must("sh", "-c", f"cat {SHARED}/{self.laptop.name}/*/* | md5sum"))


class Room(WithLaptop):
    def setUp(self):
        self.files = {}

    def put(self, host, name, size):
        os.makedirs(os.path.dirname(on(host, name)), exist_ok=True)
        self.files[name] = os.urandom(size)
        write(on(host, name), self.files[name])

    def reads(self, host, prefixes=""):
        names = [name for name in self.files if name.startswith(prefixes)]
        self.assertTrue(names)
        for name in names:
            self.assertTrue(read(on(host, name)) == self.files[name], f"{name} on {host.name}")

    def fits(self, laptop, mib):
        wait_until(lambda: laptop.status()["disk"]["block_bytes"] <= mib * MIB, 15,
                   lambda: f"{mib} MiB at most: {laptop.status()}")

    def test_five_hosts_each_cut_off(self):
        self.begin(3)
        laptops = [self.add_laptop(room_mib=8), self.add_laptop(room_mib=8)]
        for number in range(10):
            self.put(self.near[0], f"small/{number}/file", 1000)
        self.put(self.near[0], "work/old", MIB)
        for number in range(10):
            self.put(self.near[1], f"films/{number}", 2 * MIB)
        for laptop in laptops:
            laptop.must("kinfs", "sync")
            self.fits(laptop, 8)
            done = laptop.run("kinfs", "pin", f"{SHARED}/work")
            self.assertEqual(done.returncode, DONE)
            self.assertNotIn(b"lack of room", done.stderr)
        self.put(self.near[2], "work/below/new", MIB)
        self.put(laptops[1], "work/from the road", MIB)
        for laptop in reversed(laptops):
            laptop.must("kinfs", "sync")
            self.reads(laptop, "films")
            self.fits(laptop, 8)
        for host in self.hosts.all:
            self.hosts.cut(host)
            self.restart(host)
            self.assertEqual(sorted(host.must("find", SHARED, "-type", "f", "-printf", "%P\n").splitlines()),
                             sorted(self.files))
            self.reads(host, ("small", "work"))
            self.reconnect(host)
        self.assertRegex(laptops[0].run("kinfs", "status", "-v").stdout.decode(),
                         r"not here +at least [1-9]\d* large files")
        self.assertIn(b"lack of room", laptops[0].run("kinfs", "sync").stderr)

    def test_files_that_were_used_last_stay(self):
        self.begin(1)
        laptop = self.add_laptop(room_mib=11)
        self.hosts.cut(laptop)
        for name in "abcdefgh":
            self.put(laptop, name, 2 * MIB)
        laptop.kill("mount.kinfs")
        laptop.start()
        self.assertGreater(laptop.status()["disk"]["block_bytes"], 16 * MIB)  # nobody else has them
        self.reads(laptop, "a")
        self.reconnect(laptop)
        laptop.must("kinfs", "sync")
        self.fits(laptop, 11)
        self.reads(self.near[0])
        self.hosts.cut(laptop)
        self.restart(laptop)
        self.reads(laptop, ("a", "g", "h"))
        with self.assertRaises(OSError) as raised:
            self.reads(laptop, "b")
        self.assertEqual(raised.exception.errno, errno.EHOSTUNREACH)
        self.assertNotEqual(laptop.run("bash", "-c", f"echo more >> {SHARED}/b").returncode, 0)  # ignores close(2)
        self.assertEqual(os.path.getsize(on(laptop, "b")), 2 * MIB)
        done = laptop.run("kinfs", "pin", f"{SHARED}/b")
        self.assertEqual(done.returncode, ATTENTION)
        self.assertIn(b"they come when another host is reached", done.stderr)
        self.reconnect(laptop)
        laptop.must("kinfs", "sync")
        self.hosts.cut(laptop)
        self.reads(laptop, "b")

    def test_not_here_lists_the_files_that_cannot_be_read(self):
        self.begin(1)
        laptop = self.add_laptop(room_mib=6)
        for name in ("films/a", "films/b", "films/c", "films/d", "work/plan"):
            self.put(self.near[0], name, 2 * MIB)
        self.put(self.near[0], "small", 1000)
        self.assertEqual(self.near[0].must("kinfs", "not-here"), "")
        laptop.must("kinfs", "sync")
        laptop.must("kinfs", "pin", f"{SHARED}/work")
        with open(on(self.near[0], "sparse"), "wb") as file:  # two levels of nodes
            for offset in (0, 200 * MIB):
                os.pwrite(file.fileno(), os.urandom(8 * MIB), offset)
        laptop.must("kinfs", "sync")
        laptop.must("od", "-N", "1", f"{SHARED}/sparse")
        self.fits(laptop, 6)
        self.hosts.cut(laptop)
        self.restart(laptop)
        done = laptop.run("kinfs", "not-here")
        self.assertEqual(done.returncode, ATTENTION)
        self.assertIn(b"kinfs pin", done.stderr)
        paths = [f"{SHARED}/{name}" for name in (*self.files, "sparse")]
        unreadable = [path for path in paths if laptop.run("md5sum", path).returncode != 0]
        self.assertCountEqual(done.stdout.decode().splitlines(), unreadable)
        self.assertEqual(json.loads(laptop.run("kinfs", "not-here", "--json", f"{SHARED}/sparse").stdout),
                         {"path": f"{SHARED}/sparse", "size": 208 * MIB})
        self.assertEqual(laptop.must("kinfs", "not-here", f"{SHARED}/work"), "")
        self.reconnect(laptop)
        laptop.must("kinfs", "pin", SHARED)
        self.assertEqual(laptop.must("kinfs", "not-here"), "")

    def test_fsync_does_not_fetch_the_file(self):
        self.begin(1)
        laptop = self.add_laptop(room_mib=1)
        self.put(self.near[0], "log", 20 * MIB)
        laptop.must("kinfs", "sync")
        self.fits(laptop, 1)
        received = ("cat", "/proc/net/dev")
        before = int(laptop.must(*received).split("eth0:")[1].split()[0])
        laptop.must("sh", "-c", f"printf more | dd of={SHARED}/log oflag=append conv=notrunc,fsync status=none")
        self.assertLess(int(laptop.must(*received).split("eth0:")[1].split()[0]) - before, 2 * MIB)
        self.files["log"] += b"more"
        laptop.must("kinfs", "sync")
        self.reads(self.near[0])

    def test_sync_ends_while_an_owner_is_off(self):
        self.begin(2)
        laptops = [self.add_laptop(), self.add_laptop(room_mib=1)]
        self.put(self.near[0], "first", 2 * MIB)
        for host in (*laptops, self.near[1]):
            host.must("kinfs", "sync")
            self.hosts.cut(host)
        self.put(self.near[0], "second", 8 * MIB)
        for laptop in laptops:
            self.hosts.heal(laptop)
            wait_until(lambda: laptop.run("timeout", "10", "kinfs", "sync").returncode == DONE, 10, "the end of sync")
            self.reads(laptop)

    def test_a_small_disk_joins_and_works(self):
        self.begin(1)
        for number in range(20):
            self.put(self.near[0], f"films/{number}", 10 * MIB)
        laptop = self.add_laptop(disk_mib=320)
        self.reads(laptop)
        self.put(laptop, "own", 5 * MIB)
        laptop.must("kinfs", "sync")
        self.reads(self.near[0], "own")
        done = laptop.run("kinfs", "pin", f"{SHARED}/films")
        self.assertEqual(done.returncode, ATTENTION)
        self.assertIn(b"no room for all that is pinned", done.stderr)
        self.assertNotIn(b"again later", done.stderr)
        self.put(laptop, "small", 1000)
        laptop.must("kinfs", "unpin", f"{SHARED}/films")
        for host in self.hosts.all:
            wait_until(lambda: host.run("kinfs", "status").returncode == DONE, 15, lambda: str(host.status()))

    def missing(self, laptop, top=SHARED):
        return sorted(os.path.relpath(p, top) for p in laptop.run("kinfs", "not-here", top).stdout.decode().split())

    def test_a_document_from_the_kernels_cache_outlasts_scans(self):
        self.begin(1)
        laptop = self.add_laptop(room_mib=8)
        for name in ("work/plan", *(f"music/{number}" for number in range(20))):
            self.put(self.near[0], name, MIB)
        laptop.must("kinfs", "sync")
        laptop.must("sh", "-c", f"cat {SHARED}/*/* >/dev/null")
        laptop.must("kinfs", "sync")
        self.reads(laptop, "work")
        wait_until(lambda: laptop.status()["own_copy"]["files_in_use"] == 1, 5, laptop.status)
        laptop.must("kinfs", "sync")
        for scan in ("cat music/*", "find music -type f -exec cat {} ';'"):
            self.restart(laptop)
            self.put(self.near[0], "work/plan", MIB)
            laptop.must("sh", "-c", f"cd {SHARED}; {scan} >/dev/null")
            laptop.must("kinfs", "sync")
            self.fits(laptop, 8)
            self.assertNotIn("work/plan", self.missing(laptop))

    def test_evict(self):
        self.begin(1)
        server, laptop, films = self.near[0], self.add_laptop(), f"{SHARED}/films"
        self.put(server, "films/old", MIB)
        laptop.must("sh", "-c", f"kinfs sync && cd {SHARED} && kinfs local --name cache . && mkdir cache")
        for host, words, code, said in ((server, [films], REFUSED, "--roaming yes"), (laptop, [], USAGE, "--list"),
                                        (laptop, [films + "/none"], ATTENTION, "there is no"),
                                        (laptop, [f"{SHARED}/cache"], REFUSED, "is local"),
                                        (laptop, [films], DONE, "one copy")):
            done = host.run("kinfs", "evict", *words)
            self.assertEqual(done.returncode, code, done)
            self.assertIn(said, done.stderr.decode())
        self.assertLess(laptop.status()["disk"]["block_bytes"], 100)  # the header of a segment
        self.hosts.cut(laptop)
        self.put(laptop, "films/own", MIB)
        done = laptop.run("kinfs", "evict", "--json", films)
        self.assertEqual((done.returncode, json.loads(done.stdout)),
                         (ATTENTION, {"path": films, "still_here": 1, "one_copy": True}))
        self.restart(laptop)
        self.reconnect(laptop)
        for name in ("films/new", "work/plan"):
            self.put(server, name, MIB)
        laptop.must("kinfs", "sync")
        self.assertNotIn("work/plan", self.missing(laptop))
        wait_until(lambda: self.missing(laptop) == ["films/new", "films/old", "films/own"], 10, laptop.status)
        self.reads(server)
        self.assertEqual(laptop.must("kinfs", "evict", "--list"), films + "\n")
        self.assertRegex(laptop.must("kinfs", "status", "-v"), r"evicted +1 path")
        laptop.must("kinfs", "unpin", films)
        laptop.must("kinfs", "sync")
        self.assertEqual(self.missing(laptop), [])

    def test_a_laptop_with_an_eviction_carries_large_files(self):
        self.begin(1)
        laptop, other = self.add_laptop(), self.add_laptop()
        self.put(laptop, "films/a", MIB)
        laptop.must("kinfs", "evict", f"{SHARED}/films")
        self.hosts.cut(self.near[0])
        self.put(other, "plan", MIB)
        wait_until(lambda: read(on(laptop, "plan")) == self.files["plan"], 20, laptop.status)

    def test_a_laptop_joins_without_large_files(self):
        self.begin(1)
        server, laptop, photos = self.near[0], self.hosts.add(2), SHARED + "-photos"
        for name in ("films/a", "work/plan"):
            self.put(server, name, 4 * MIB)
        server.must("kinfs", "volume", "create", "photos", "--files")
        mount = ("sh", "-c", f"mkdir {photos} && kinfs mount photos {photos}")
        server.must(*mount)
        write(server.path(photos + "/a"), os.urandom(MIB))
        self.join(laptop, "--roaming", "--evict")
        laptop.must("kinfs", "sync")
        self.assertLess(laptop.status()["line"]["bytes_received"], 4 * MIB)
        laptop.must(*mount)
        self.assertEqual(laptop.must("kinfs", "evict", "--list"), f"{SHARED}/\n{photos}/\n")
        self.assertEqual(self.missing(laptop, photos), ["a"])
        laptop.must("kinfs", "pin", f"{SHARED}/work")
        laptop.must("kinfs", "unpin", photos)
        laptop.must("kinfs", "sync")
        self.assertEqual((self.missing(laptop), self.missing(laptop, photos)), (["films/a"], []))

    def test_an_import_offers_to_evict(self):
        self.begin(1)
        server, laptop = self.near[0], self.hosts.add(2)
        for name in ("films/a", "music/best/a", "music/rest/a", "work/plan"):
            self.put(server, name, MIB)
        os.makedirs(on(laptop), exist_ok=True)
        write(on(laptop, ".stignore"), "!/music/best\n/music\n/films\n")
        join = f"kinfs join {server.must('kinfs', 'invite').strip()} --roaming --import --mount {SHARED}"
        said = laptop.must("script", "-qec", join, "/dev/null", stdin=b"y\n" * 4)
        self.assertIn("one copy", said)
        laptop.must("kinfs", "sync")
        wait_until(lambda: self.missing(laptop) == ["films/a", "music/rest/a"], 10, said)

    def test_pins_are_listed_and_bad_ones_refused(self):
        self.begin(1)
        laptop = self.add_laptop()
        self.put(laptop, "a b/file", MIB)
        os.symlink("a b", on(laptop, "link"))
        laptop.must("sh", "-c", f"cd {SHARED} && kinfs pin link/ && kinfs pin .")
        self.restart(laptop)
        self.assertEqual(laptop.must("kinfs", "pin", "--list"), f"{SHARED}/\n{SHARED}/a b\n")
        for words, code, said in ((["pin"], USAGE, "--list"), (["pin", "/etc"], REFUSED, "no mount of kinfs"),
                                  (["pin", f"{SHARED}/none"], ATTENTION, "there is no"),
                                  (["nodes", laptop.name, "--roaming", "maybe"], USAGE, "yes or no"),
                                  (["unpin", f"{SHARED}/a b/file"], ATTENTION, "no pin of its own")):
            done = laptop.run("kinfs", *words)
            self.assertEqual(done.returncode, code, words)
            self.assertIn(said, done.stderr.decode())

        def pin_is(name):
            wait_until(lambda: laptop.must("kinfs", "pin", "--list") == f"{SHARED}/\n{SHARED}/{name}\n", 10, name)
        os.mkdir(on(laptop, "old"))
        os.rename(on(laptop, "a b"), on(laptop, "old/moved"))
        os.mkdir(on(laptop, "a b"))
        pin_is("old/moved")
        self.restart(laptop)
        os.rename(on(laptop, "old"), on(laptop, "older"))
        pin_is("older/moved")
        laptop.must("rm", "-r", f"{SHARED}/older")
        pin_is("a b")
        os.rmdir(on(laptop, "a b"))
        wait_until(lambda: "a b (not there now)" in laptop.must("kinfs", "pin", "--list"), 5, "the pin leads nowhere")
        for command, code in (("status", ATTENTION), ("sync", DONE)):
            done = laptop.run("kinfs", command)
            self.assertEqual(done.returncode, code)
            self.assertIn(b"the pinned path /a b is gone", done.stdout + done.stderr)
        self.assertEqual(laptop.status()["gone_pins"], ["/a b"])
        for path in (f"{SHARED}/a b", SHARED):
            laptop.must("kinfs", "unpin", path)
        self.assertEqual(laptop.must("kinfs", "pin", "--list", "--json"), "")
        self.assertEqual(laptop.status()["gone_pins"], [])


if __name__ == "__main__":
    e2e.main()
