"""Upgrades hosts that run the programs of an older release, one by one.

KINFS_RELEASED names the folder with these programs. tests/run --upgrade builds them, and runs this.
"""
import contextlib
import json
import os
import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED
from lab import LabTest, must, read, wait_until, write
from upgrading import ADVICE, RELEASED, Upgrading


class Rolling(Upgrading):
    COUNT = 3

    def keep_writing(self, host):
        """Writes until self.end, but not while the host's lock is held for its upgrade."""
        number, log = 0, f"log of {host.name}"
        while not self.end.wait(0.2):
            number += 1
            name = f"{host.name}-{number % 30}"
            data = f"{number},".encode() * (20_000 if number % 7 == 0 else 1)
            with self.locks[host]:
                write(self.on(host, name), data)
                write(self.on(host, log), f"{number}\n", "a")
            self.files[name] = data
            self.files[log] = self.files.get(log, b"") + b"%d\n" % number
            self.saves[host] = number

    @contextlib.contextmanager
    def all_write(self):
        self.end, self.locks = threading.Event(), {host: threading.Lock() for host in self.hosts.all}
        self.saves = dict.fromkeys(self.hosts.all, 0)
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(self.keep_writing, host) for host in self.hosts.all]
            try:
                self.wait_for_saves()
                yield
            finally:
                self.end.set()
                for writer in writers:
                    writer.result()

    def wait_for_saves(self):
        before = dict(self.saves)
        wait_until(lambda: all(self.saves[host] >= before[host] + 8 for host in before), 60, "all hosts go on saving")

    def upgrade(self, host, *words):
        name = f"open on {host.name}"
        with self.open_file(host, name):
            self.install(host)
            self.says(host.run("kinfs", "status"), REFUSED, ADVICE)
            self.says(host.run("kinfsd"), REFUSED, "a mount of an older release")
            self.says(host.run("kinfs", "upgrade"), REFUSED, "is in use by python3")
        self.files[name] = b"first,last"
        with self.locks[host]:
            self.says(host.run("kinfs", "upgrade"), DONE, *words)
        self.wait_for_saves()

    def names(self, host, *behind):
        def named():
            return [one["host"] for one in host.status()["format"]["behind"]]
        wait_until(lambda: named() == [one.name for one in behind], 30, named)
        self.says(host.run("kinfs", "status"), ATTENTION, *(f"{one.name} runs an older release" for one in behind))

    def test_a_server_and_two_laptops(self):
        server, laptop, last = self.hosts.all
        self.init(server, "--mount", SHARED)
        for host in (laptop, last):
            self.join(host, self.invite(server), "--mount", SHARED, "--roaming")
        write(self.on(server, "thesis"), "draft")
        last.must("kinfs", "sync")
        self.hosts.cut(last)
        self.files = {f"away{n}": os.urandom(10_000 * n) for n in range(20)}
        for name, data in {**self.files, "thesis": "edited away"}.items():
            write(self.on(last, name), data)
        os.rename(self.on(server, "thesis"), self.on(server, "final"))
        self.files["final"] = b"edited away"
        with self.all_write():
            self.upgrade(laptop, "host1 runs an older release", "host3 does not answer")
            self.names(laptop, server)
            self.upgrade(server, "host3 does not answer")
            self.hosts.heal(last)
            self.names(server, last)
            self.assertNotIn("away1", os.listdir(self.on(server, "")), "the journal is still unsent")
            self.upgrade(last)
        for host in self.hosts.all * 2:
            wait_until(lambda: host.run("kinfs", "sync").returncode == DONE, 60, host.status)
        for host in self.hosts.all:
            def differing():
                shown = {name: read(self.on(host, name)) for name in os.listdir(self.on(host, ""))}
                return sorted({name for name, _ in shown.items() ^ self.files.items()})
            wait_until(lambda: not differing(), 30, differing)
            wait_until(lambda: host.status()["safe"], 60, lambda: host.status()["problems"])
            self.assertEqual((host.status().get("forks", []), host.status()["format"]["behind"]), ([], []))
        last.kill("kinfsd")
        self.says(last.run(os.path.join(RELEASED, "kinfsd")), REFUSED, "written in format 7", "Nothing was changed")


class OldPatterns(LabTest):
    programs = RELEASED

    def test_one_needs_attention_only_beside_an_ignore_file_until_it_is_set_again(self):
        lab, command = self.lab, ("local", "--name", "*", self.path(1))
        old = (os.path.join(RELEASED, "kinfs"), "--socket", lab.state("host1", "kinfsd.sock"))

        def is_named(*problems):
            def state():
                status = lab.status(1)
                return len(status["patterns"]), [one["kind"] for one in status["problems"]]
            wait_until(lambda: state() == (1, list(problems)), 30, state)
        if json.loads(e2e.run(*old, "status", "--json").stdout)["format"]["latest"] != 3:
            self.skipTest("that release tells its own patterns from those of ignore files")
        os.mkdir(self.path(1, "photos"))
        wait_until(lambda: e2e.run(*old, *command).returncode == DONE, 90, "the pattern is set")
        for verb in ("kill", "start"):
            for host in lab.each():
                lab.lab(verb, host)
        for name in (".gitignore", ".stignore"):
            is_named()
            write(self.path(1, name), "*")
            is_named("local_pattern")
            os.remove(self.path(1, name))
        write(self.path(1, ".stignore"), "*")
        is_named("local_pattern")
        self.assertIn(f"--undo --name '*' {self.path(1)}`".encode(), lab.kinfs(1, "status").stdout)
        os.chmod(lab.directory, 0o755)
        stranger = ("setpriv", "--reuid=5001", shutil.copy(shutil.which(e2e.program("kinfs")), lab.directory), *command)
        wait_until(lambda: b"only the owner" in e2e.run(*stranger).stderr, 10, "a stranger is refused")
        wait_until(lambda: lab.kinfs(1, *command).returncode == DONE and lab.status(1)["safe"], 30, "all is well")
        is_named()
        must(*stranger)


if __name__ == "__main__":
    if not RELEASED:
        sys.exit(__doc__)
    e2e.main()
