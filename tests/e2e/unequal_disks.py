"""A server of 4 GiB, a desktop of 1 GiB and a laptop of 512 MiB share 2 GiB of photos, while programs write.

The desktop fills, begins to roam, and the server is replaced. Each block of a photo begins with a label, so the test
sees in the block files which disk has it, without asking kinfs.
"""
import collections
import contextlib
import glob
import json
import os
import random
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import lab as e2e
from hosts import SHARED, Hosts
from joining import ATTENTION, Joining
from lab import read, wait_until, write

MIB, BLOCK_BYTES, BLOCKS, PHOTOS = 1 << 20, 256 << 10, 32, 256
LABEL = re.compile(rb"<photo (\d+), block (\d+)>")


def photo(number):
    """No two blocks are alike, or they would travel as deltas."""
    noise = random.Random(number).randbytes
    labels = (b"<photo %d, block %d>" % (number, block) for block in range(BLOCKS))
    return b"".join(label + noise(BLOCK_BYTES - len(label)) for label in labels)


def blocks_on(host):
    found = set()
    for path in glob.glob(host.path("/var/lib/kinfs/blocks/**"), recursive=True):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            found.update((int(number), int(block)) for number, block in LABEL.findall(read(path)))
    return found


def received_by(host):
    return int(re.search(rb"eth0:\s*(\d+)", read(f"/proc/{host.pid}/net/dev"))[1])


class UnequalDisks(Joining):
    def setUp(self):
        self.hosts = self.enterContext(Hosts(0))
        self.server, self.desktop, self.laptop = (self.hosts.add(*one) for one in enumerate((4096, 1024, 512), 1))
        self.drafts, self.most_stored, self.photos = {}, collections.Counter(), 0

    def save_drafts(self, host, step, ended):
        number = 0
        while number < 2 or not ended.wait(1):
            number += 1
            name, data = f"{step}, {host.name}, {number}", os.urandom(100_000 if number % 2 else 500)
            write(self.on(host, name + "~"), data)
            os.rename(self.on(host, name + "~"), self.on(host, name))
            self.drafts[name] = data

    @contextlib.contextmanager
    def step(self, name):
        """Programs save on the desktop and the laptop meanwhile, and no save may fail."""
        ended, began = threading.Event(), time.monotonic()
        with ThreadPoolExecutor() as pool:
            programs = [pool.submit(self.save_drafts, host, name, ended) for host in (self.desktop, self.laptop)]
            try:
                yield
            finally:
                ended.set()
        for program in programs:
            program.result()
        self.laptop.must("kinfs", "sync")
        wait_until(lambda: not any(host.status()["tasks"] for host in self.hosts.all), 120, self.hosts.state, 1)
        wait_until(lambda: not self.wrong_counts(), 60, lambda: self.wrong_counts()[:5], 5)
        print(f"{name}: {time.monotonic() - began:.0f} s", flush=True)
        for host in self.hosts.all:
            self.check_traffic(host)

    def wrong_counts(self):
        disks = {host.name: blocks_on(host) for host in self.hosts.all}
        wrong = []
        for host in self.hosts.all:
            files = json.loads(host.run("kinfs", "copies", "--all", "--json", SHARED + "/photos").stdout)["files"]
            self.assertEqual(len(files), self.photos)
            for file in files:
                number = int(os.path.basename(file["path"]))
                holders = [{name for name in disks if (number, block) in disks[name]} for block in range(BLOCKS)]
                whole, copies = set.intersection(*holders), min(map(len, holders))
                self.assertGreater(copies, 0, file)
                # The root of a photo has no label, so a host with all other blocks may still have only a part.
                rootless = whole & set(file["in_part"])
                least = min(copies, len(whole - rootless)) if file["in_part"] else copies
                if set(file["hosts"]) != whole - rootless or not least <= file["copies"] <= copies:
                    wrong.append((host.name, file, whole, copies))
        return wrong

    def check_traffic(self, host):
        stored = self.most_stored[host] = max(self.most_stored[host], host.status()["disk"]["block_bytes"])
        print(f"  {host.name} has received {received_by(host) // MIB} MiB, and stored {stored // MIB}", flush=True)
        self.assertLessEqual(received_by(host), 1.5 * stored, host.name)

    def add_photos(self, host, until):
        for number in range(self.photos, until):
            write(self.on(host, f"photos/{number}"), photo(number))
        self.photos = until

    def test_a_home_outgrows_its_small_disks(self):
        server, desktop, laptop = self.hosts.all
        self.init(server, "--mount", SHARED)
        self.join(desktop, self.invite(server), "--mount", SHARED)
        self.join(laptop, self.invite(server), "--mount", SHARED, "--roaming")
        os.mkdir(self.on(server, "photos"))
        with self.step("all have room"):
            self.add_photos(server, 16)
        with self.step("the desktop fills"):
            self.add_photos(server, PHOTOS - 8)
            self.add_photos(desktop, PHOTOS)
        self.says(desktop.run("kinfs", "copies"), ATTENTION, "at risk")
        self.says(desktop.run("kinfs", "status"), ATTENTION, "--roaming")
        with self.step("the desktop roams"):
            desktop.must("kinfs", "nodes", desktop.name, "--roaming", "yes")
            desktop.must("kinfs", "sync")
        with self.step("a new server joins"):
            new = self.hosts.add(4, 4096)
            self.join(new, self.invite(server), "--mount", SHARED)
            new.must("kinfs", "sync", timeout=300)
        with self.step("the old server leaves"):
            server.must("sh", "-ec", f"kinfs umount {SHARED}; kinfs leave", timeout=300)
            self.check_traffic(server)
            self.hosts.remove(server)
        for host in self.hosts.all:
            host.must("kinfs", "sync")
        self.hosts.cut(new)
        self.assertEqual([n for n in range(PHOTOS) if read(self.on(new, f"photos/{n}")) != photo(n)], [])
        self.assertEqual([name for name, data in self.drafts.items() if read(self.on(new, name)) != data], [])


if __name__ == "__main__":
    e2e.main()
