"""Kills the process of a mount while programs work there. Another process continues the mount: new calls succeed within
two seconds, also in a working directory below the mount.

    takeover.py [--kills N]
"""
import contextlib
import mmap
import os
import signal
import threading
import time

import lab as e2e
from lab import SLACK, LabTest, read, wait_until, write

KILLS = e2e.number_of("--kills", 5)


class Takeover(LabTest):
    hosts = 2

    def process(self):
        """Returns the number of the process that serves the mount of host 1."""
        return int(read(self.lab.state("host1", "mount.pid")))

    def kill(self):
        """Kills that process, and returns how many seconds it takes until a call succeeds."""
        os.kill(self.process(), signal.SIGKILL)
        began = time.monotonic()

        def works():
            try:
                write(self.path(1, "probe"), "works")
                return True
            except OSError:
                return False
        wait_until(works, 30, "the mount works again")
        return time.monotonic() - began

    def test_programs_go_on(self):
        ends = threading.Event()
        written = {}

        def work(worker):
            number = 0
            while not ends.is_set():
                number += 1
                name = f"file{worker}-{number % 100}"
                written.pop(name, None)
                try:
                    write(self.path(1, name), str(number))
                    written[name] = str(number).encode()
                except OSError:
                    pass  # a call that was under way
        # Several in one directory: the kernel makes them wait for each other.
        workers = [threading.Thread(target=work, args=[i]) for i in range(4)]
        for worker in workers:
            worker.start()
            self.addCleanup(worker.join)
        self.addCleanup(ends.set)
        for _ in range(KILLS):
            self.assertLess(self.kill(), 2 * SLACK)
            ends.wait(0.5)
        ends.set()
        for worker in workers:
            worker.join()
        self.assertGreater(len(written), 50)
        for name, data in written.items():  # whatever was closed
            self.assertEqual(read(self.path(2, name)), data, name)

    def test_what_is_in_use(self):
        os.makedirs(self.path(1, "folder", "below"))
        write(self.path(1, "folder", "below", "file"), "data")
        opened = os.open(self.path(1, "folder", "below", "file"), os.O_RDWR)
        home = os.getcwd()
        os.chdir(self.path(1, "folder", "below"))
        self.addCleanup(os.chdir, home)
        self.kill()
        self.assertEqual(read("file"), b"data")
        self.assertEqual(os.listdir("."), ["file"])
        with self.assertRaisesRegex(OSError, "Input/output"):
            os.write(opened, b"lost")
        with self.assertRaisesRegex(OSError, "Input/output"):
            os.close(opened)
        self.assertIn("continues the mount", read(self.lab.state("host1", "mount.log")).decode())

    def test_sigterm_saves_a_shared_map(self):
        write(self.path(1, "mapped"), bytes(50_000))
        with contextlib.suppress(OSError), open(self.path(1, "mapped"), "r+b") as file:  # closing fails
            with mmap.mmap(file.fileno(), 0) as mapped:
                mapped[:7] = b"changed"
                os.kill(self.process(), signal.SIGTERM)
                self.wait_for_the_end()
        self.lab.lab("start", 1)
        self.assertEqual(read(self.path(2, "mapped"))[:7], b"changed")

    def wait_for_the_end(self):
        wait_until(lambda: not [a for _, a in e2e.processes_of(self.lab.root) if self.lab.at(1) in a.split()], 5,
                   lambda: str(e2e.processes_of(self.lab.root)))

    def test_unmounting_ends_both_processes(self):
        self.kill()
        e2e.must(e2e.program("kinfs"), "umount", self.lab.at(1))
        self.wait_for_the_end()
        self.lab.lab("start", 1)


if __name__ == "__main__":
    e2e.main()
