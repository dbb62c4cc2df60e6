"""Tests that --move imports a disk that is 85 % full, through kills and power cuts, and that each file stays whole.

    import_move.py [--mib 2048] [--files-mib N] [--kills 6] [--cuts 2] [--seed 1]

The folder and the data directory share an ext4 image. With --files-mib, the folder has only so much, and a file beside
it takes the rest of the 85 %.
"""
import fcntl
import os
import random
import signal
import struct
import subprocess

import joining
import lab as e2e
from lab import read, wait_until, write
from moving_in import names_in
from sample_tree import described, plant

MIB, KILLS, CUTS = e2e.number_of("--mib", 2048), e2e.number_of("--kills", 6), e2e.number_of("--cuts", 2)
FILES_MIB, SEED = e2e.number_of("--files-mib", MIB), e2e.number_of("--seed", 1)
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
IMAGE, DISK = "/srv/image", "/srv/disk"
TOP, ASIDE = DISK + "/shared", DISK + "/shared.kinfs-import"
BESIDE = TOP + ".kinfs-plan/mount"
COMMAND = ("init", "--mount", TOP, "--data-dir", DISK + "/data", "--import", "--yes")
PROGRAMS = ("kinfs", "mount.kinfs", "kinfsd")


class FullDisk(joining.Joining):
    COUNT = 1
    maxDiff = None

    def fill_disk(self):
        host, top = self.host, self.host.path(TOP)
        host.must("sh", "-ec", f"mkdir {DISK}; truncate -s {MIB}M {IMAGE}; mkfs.ext4 -qm0 -E lazy_journal_init=1 "
                               f"{IMAGE}; mount -o loop,noinit_itable {IMAGE} {DISK}")

        def lacking():
            disk = os.statvfs(top)
            return int(disk.f_bavail - 0.15 * disk.f_blocks) * disk.f_frsize
        plant(top + "/kinds")
        write(top + "/.stignore", "/3\n")
        left, number = FILES_MIB << 20, 0
        while left > 0 and lacking() > 0:
            number += 1
            path = f"{top}/{number % 8}/{number // 200}/{number}"
            os.makedirs(os.path.dirname(path), exist_ok=True)
            write(path, self.dice.randbytes(self.dice.randrange(self.dice.choice((500, 30_000, 300_000, MIB << 11)))))
            left -= os.path.getsize(path)
            if number % 8 < 2:  # more than the free room, and their last names come late
                os.link(path, f"{top}/kinds/link{number}")
        host.must("sh", "-ec", f"fallocate -l {max(1, lacking())} {DISK}/other; sync -f {DISK}")

    def cut_power(self):
        host = self.host
        host.signal(signal.SIGSTOP, *PROGRAMS)
        # The worst order: the removals and the record reach the disk, and the store has only what it has synced.
        host.run("sync", ASIDE + ".log", DISK)
        disk = os.open(host.path(DISK), os.O_RDONLY)
        fcntl.ioctl(disk, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(disk)
        host.kill(*PROGRAMS)
        host.run("umount", "-l", TOP, BESIDE)
        wait_until(lambda: host.run("umount", DISK).returncode == 0, 10, "the disk is free")
        host.must("sh", "-ec", f"rm -rf /run/kinfs/*; mount -o loop,noinit_itable {IMAGE} {DISK}")

    def interrupt(self, fault, after):
        """Runs the import until the file `after` is in the mount."""
        host, log = self.host, self.host.path("/var/log/import")
        with open(log, "wb") as out:
            running = subprocess.Popen([*host.enter, "sh", "-c", '"$@"; exit', "-", e2e.program("kinfs"), *COMMAND,
                                        "--move"], stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        wait_until(lambda: running.poll() is not None or (os.path.exists(host.path(ASIDE)) and
                   os.path.exists(host.path(f"{BESIDE}/{after}"))), 60 + MIB // 10, lambda: read(log))
        self.assertIsNone(running.poll(), read(log).decode())
        if fault == "power":
            self.cut_power()
        else:
            host.kill(*fault)
        running.wait()

    def test_each_file_is_whole_afterwards(self):
        host = self.host = self.hosts[1]
        self.dice = random.Random(SEED)
        self.fill_disk()
        files = described(host.path(TOP))
        self.says(host.run("kinfs", *COMMAND), joining.REFUSED, "add --move")
        faults = ["power"] * CUTS + [PROGRAMS[:1 + number % 3] for number in range(KILLS)]
        self.dice.shuffle(faults)
        order = sorted(name for name in names_in(host.path(TOP)) if name[0].isdigit())
        for number, fault in enumerate(faults):
            self.interrupt(fault, order[len(order) * (number + 1) // (len(faults) + 2)])
            print(f"{fault}: {len(names_in(host.path(ASIDE)))} originals are left", flush=True)
        self.says(host.run("kinfs", *COMMAND, "--move", timeout=120 + MIB // 10), joining.DONE)
        self.cut_power()
        self.says(host.run("kinfs", *COMMAND, "--move"), joining.DONE)
        now = described(host.path(TOP))
        self.assertEqual({name: (files.get(name), now.get(name)) for name in files | now
                          if files.get(name) != now.get(name)}, {})
        self.assertEqual(sorted(os.listdir(host.path(DISK))), ["data", "lost+found", "other", "shared"])


if __name__ == "__main__":
    e2e.main()
