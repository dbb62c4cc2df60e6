"""Tests a host that comes back without its data disk, without its mount, or with damage in files that only it has."""
import glob
import os
import re
import signal

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, UNREACHABLE, Joining
from lab import read, wait_until, write

DATA = "/var/lib/kinfs"


class Booting(Joining):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.one, self.two = self.hosts.all

    def stop(self, host):
        host.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not host.pids("kinfsd"), 30, host.log)
        host.kill("kinfsd")  # waits for its last thread

    def start(self, host):
        host.must("sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & exit 0")
        wait_until(lambda: host.run("kinfs", "status").returncode != UNREACHABLE, 30, host.log)

    def restart(self, host):
        self.stop(host)
        self.start(host)

    def is_well(self, host):
        wait_until(lambda: host.status()["safe"], 30, lambda: host.status()["problems"])

    def test_a_missing_disk_is_no_new_disk(self):
        host = self.two

        def is_refused():
            self.says(host.run("timeout", "20", "kinfsd"), REFUSED, "data disk is missing")
            self.says(host.run("kinfs", "status"), UNREACHABLE, "data disk is missing", "replace-disk CODE")
            self.assertEqual(os.listdir(host.path(DATA)), [])
        host.must("sh", "-ec", f"mount -t tmpfs none /var/lib; mkdir {DATA} /var/lib/kinfsd /srv/disk")
        host.must("mount", "--bind", "/srv/disk", DATA)
        self.init(self.one, "--mount", SHARED)
        write(self.on(self.one, "letter"), "kept")
        self.join(host, self.invite(self.one))
        self.is_well(host)
        self.stop(host)
        host.must("umount", DATA)
        self.says(host.run("kinfs", "status"), UNREACHABLE, f"{DATA} has no data")
        is_refused()
        # A packaged host after an upgrade has no note yet, and may not write beside its key.
        host.must("sh", "-ec", f"rm /etc/kinfs/node.key.disk; mount --bind -r /etc/kinfs /etc/kinfs; "
                  f"mount --bind /srv/disk {DATA}")
        self.start(host)
        self.stop(host)
        self.assertNotIn("disk", self.says(host.run("kinfs", "status"), UNREACHABLE))
        host.must("umount", DATA, "/etc/kinfs")
        is_refused()
        host.must("kinfs", "replace-disk", self.invite(self.one))
        host.must("kinfs", "mount", "--keep", "home", SHARED)
        wait_until(lambda: read(self.on(host, "letter")) == b"kept", 30, host.log)
        host.must("kinfs", "reset", "--force", "--yes")
        self.assertEqual(sorted(os.listdir(host.path("/etc/kinfs"))), ["kinfs.toml.old-1", "node.key.old-1"])

    def test_an_old_copy_below_the_mount_point_is_not_the_disk(self):
        host = self.one
        self.init(host)
        self.stop(host)
        host.must("sh", "-ec", f"cp -a {DATA} /srv/copy; mount -t tmpfs none {DATA}; cp -a /srv/copy/. {DATA}")
        self.start(host)
        self.stop(host)
        host.must("mount", "-t", "tmpfs", "none", DATA)  # as each boot does
        self.assertNotIn(b"disk is missing", host.run("timeout", "2", "kinfsd").stderr)
        host.must("sh", "-ec", f"umount {DATA}; umount {DATA}")
        words = self.says(host.run("timeout", "20", "kinfsd"), REFUSED, "may be an old copy")
        host.must("rm", re.search(r"remove (\S+) first", words)[1])
        self.start(host)

    def join_on_a_disk(self):
        self.init(self.one)
        self.format_disk()
        self.join(self.two, self.invite(self.one))
        self.stop(self.two)
        self.two.must("umount", DATA)

    def format_disk(self):
        self.two.must("sh", "-ec", "rm -f /srv/image; truncate -s 1G /srv/image; mkfs.ext4 -q /srv/image; "
                      f"mount -o loop /srv/image {DATA}")

    def test_a_missing_disk_is_noticed_at_the_first_start_after_an_upgrade(self):
        host = self.two
        self.join_on_a_disk()
        host.must("rm", "/etc/kinfs/node.key.disk")
        self.says(host.run("timeout", "5", "kinfsd"), REFUSED, "data disk is missing", "replace-disk CODE")
        self.assertEqual(os.listdir(host.path(DATA)), [])
        host.must("mount", "-t", "tmpfs", "none", DATA)
        self.start(host)

    def test_a_fixed_list_misses_its_disk_at_the_first_start_after_an_upgrade(self):
        host, key = self.two, "/etc/kinfs/node.key"
        host.must("kinfsd", "--make-key", key)
        write(host.path("/etc/kinfs/kinfs.toml"), '[node]\nname = "two"\n[cluster]\nid = "fixed"\n')
        self.format_disk()
        self.start(host)
        self.stop(host)
        # An earlier release leaves it so.
        host.must("sh", "-ec", f"rm {DATA}/db/SYNCED {key}.disk; umount {DATA}; sed -i '3,$d' {key}")
        host.must("sh", "-ec", f"mkdir -p /srv/lib/kinfs; mount --bind /srv/lib /var/lib; echo /srv/image {DATA} ext4 "
                  "nofail >/srv/fstab; mount --bind /srv/fstab /etc/fstab")
        self.says(host.run("timeout", "5", "kinfsd"), REFUSED, "data disk is missing")
        self.assertEqual(os.listdir(host.path(DATA)), [])
        host.must("umount", "/etc/fstab")
        self.start(host)  # nothing tells it from a new host now
        self.stop(host)
        host.must("mount", "-o", "loop", "/srv/image", DATA)
        words = self.says(host.run("timeout", "5", "kinfsd"), REFUSED, "hides what was saved")
        host.must("rm", re.search(r"remove (\S+)", words)[1])
        self.start(host)

    def test_a_scratch_disk_may_be_new_but_not_missing(self):
        host, config = self.two, self.two.path("/etc/kinfs/kinfs.toml")
        self.join_on_a_disk()
        self.format_disk()
        self.says(host.run("timeout", "5", "kinfsd"), REFUSED, "node.scratch_disk = true")
        write(config, read(config).replace(b"[node]\n", b"[node]\nscratch_disk = true\n"))
        for _ in range(2):
            self.start(host)
            self.stop(host)
            host.must("umount", DATA)
            self.says(host.run("timeout", "5", "kinfsd"), REFUSED, "data disk is missing")
            self.format_disk()

    def test_a_folder_that_was_set_up_is_missed_after_a_boot(self):
        host, command = self.one, f"kinfs mount home {SHARED} -o uidmap=7:8"
        self.init(host, "--mount", SHARED, "--uidmap", "7:8")
        host.must("kinfs", "umount", "--keep", SHARED)  # as a shutdown does
        self.is_well(host)
        self.restart(host)
        words = self.says(host.run("kinfs", "status"), ATTENTION, f"{SHARED} is not mounted", "not in /etc/fstab")
        self.says(host.run("sh", "-c", re.search("`([^`]*--keep)`", words)[1]), DONE,
                  "kinfs uidmap=7:8,gidmap=7:8,nofail")
        self.is_well(host)
        host.must("kinfs", "umount", SHARED)
        self.restart(host)
        self.is_well(host)
        host.must("sh", "-ec", f"{command}; umount {SHARED}; echo early >{SHARED}/file")
        self.restart(host)
        self.says(host.run("kinfs", "status"), ATTENTION, f"the files in {SHARED} are not shared (file)")
        self.says(host.run("kinfs", "umount", SHARED), DONE, "no longer expected")
        self.is_well(host)

    def test_a_passing_mount_neither_raises_nor_ends_an_alarm(self):
        host = self.one
        self.init(host, "--mount", SHARED)
        host.must("sh", "-ec", f"kinfs umount --keep {SHARED}; mkdir /srv/brief; kinfs mount home /srv/brief; "
                  "kinfs umount /srv/brief")
        self.restart(host)
        self.says(host.run("kinfs", "status"), ATTENTION, f"{SHARED} is not mounted")
        host.must("kinfs", "mount", "home", "/srv/brief")
        self.is_well(host)
        host.must("sh", "-ec", "kinfs mount --keep home /srv/new; kinfs umount /srv/brief; "
                  "kinfs umount --keep /srv/new; kinfs volume create spare --files; kinfs mount spare /srv/brief; "
                  "kinfs umount --keep /srv/brief; kinfs volume remove spare")
        self.restart(host)
        self.assertEqual(re.findall(r"- the mount (\S+) is", self.says(host.run("kinfs", "status"), ATTENTION)),
                         ["/srv/new"])
        write(host.path("/srv/fstab"), f"home {SHARED} kinfs nofail 0 0\n")
        host.must("mount", "--bind", "/srv/fstab", "/etc/fstab")
        self.assertNotIn("/srv/new", self.says(host.run("kinfs", "status"), ATTENTION, f"{SHARED} is not mounted"))

    def test_damaged_local_folders_need_attention(self):
        host = self.one
        self.init(host, "--mount", SHARED)
        wait_until(lambda: host.run("kinfs", "local", f"{SHARED}/d").returncode == DONE, 30, "the host serves")
        write(self.on(host, "d/f"), "the only copy")
        self.assertTrue(os.path.exists(host.path("/etc/kinfs/node.key.disk.local")), "a stop may come at once")
        write(host.path(f"{DATA}/local/DAMAGED"), "a table cannot be read")
        self.says(host.run("kinfs", "status"), ATTENTION, "damaged database of local folders", "kinfsd --salvage")
        self.stop(host)
        host.must("kinfsd", "--salvage")
        self.start(host)
        self.says(host.run("kinfs", "status"), ATTENTION, f"delete {DATA}/local/db.damaged.1")
        self.stop(host)
        host.must("sh", "-ec", f"rm -r {DATA}/local/db.damaged.1 {DATA}/local/db/MANIFEST-*")
        self.start(host)
        self.says(host.run("kinfs", "status"), ATTENTION, "cannot open its local folders", "kinfsd --salvage")
        self.stop(host)
        host.must("kinfsd", "--salvage")
        host.start()
        self.assertEqual(read(self.on(host, "d/f")), b"the only copy")
        self.stop(host)
        host.must("mv", f"{DATA}/local", "/srv")
        host.start()
        write(self.on(host, "d/new"), "again")
        self.stop(host)
        host.start()
        self.says(host.run("kinfs", "status"), ATTENTION, "lost the files of its local folders", f"{DATA}/local.lost")
        host.must("rm", f"{DATA}/local.lost")
        self.is_well(host)

    def test_an_emptied_directory_reports_its_local_folders_if_they_had_files(self):
        host = self.two

        def change(line, has_files):
            wait_until(lambda: host.run("sh", "-ec", f"cd {SHARED}; {line}").returncode == DONE, 30, line)
            wait_until(lambda: ("files on" in self.one.must("kinfs", "local", "--list")) == has_files, 30, "holders")

        def lose_all():
            self.stop(host)
            host.must("sh", "-ec", f"rm -r {DATA}/*")
            host.start()
        self.init(self.one, "--mount", SHARED)
        self.join(host, self.invite(self.one), "--mount", SHARED)
        change("kinfs local d; touch d/f", True)
        lose_all()
        self.says(host.run("kinfs", "status"), ATTENTION, "lost the files of its local folders")
        host.must("rm", f"{DATA}/local.lost")
        change("ls d", False)  # a start reports the loss again while the host is listed as a holder
        self.restart(host)
        self.is_well(host)
        change("touch d/f", True)
        change("rm d/f", False)
        wait_until(lambda: not os.path.exists(host.path("/etc/kinfs/node.key.disk.local")), 2, "the note follows")
        lose_all()
        self.is_well(host)
        change("touch d/f", True)
        self.stop(host)
        self.format_disk()
        host.must("kinfs", "replace-disk", self.invite(self.one))
        self.says(host.run("kinfs", "status"), ATTENTION, "lost the files of its local folders")

    def test_a_damaged_block_stops_no_journal_and_the_earlier_version_comes_back(self):
        server, laptop, sound = self.one, self.two, os.urandom(1 << 20)
        self.init(server, "--mount", SHARED)
        self.join(laptop, self.invite(server), "--mount", SHARED, "--roaming")
        write(self.on(server, "thesis"), sound)
        laptop.must("kinfs", "sync")
        laptop.must("kinfs", "pause")
        before = laptop.must("date", "-u", "+%FT%T.%3NZ").strip()
        write(self.on(laptop, "thesis"), b"NEEDLE" + os.urandom(1 << 20))
        write(self.on(laptop, "later"), sound[::-1])
        laptop.must("sync", f"{SHARED}/thesis", f"{SHARED}/later")
        self.stop(laptop)
        (segment,) = glob.glob(laptop.path(f"{DATA}/blocks/*.blocks"))
        write(segment, read(segment).replace(b"NEEDLE", b"ROTTEN"))
        laptop.start()
        laptop.must("kinfs", "resume")
        wait_until(lambda: read(self.on(server, "later")) == sound[::-1] and not laptop.status()["only_here"], 30,
                   laptop.status)
        self.says(laptop.run("kinfs", "sync"), ATTENTION, "thesis")
        self.says(laptop.run("kinfs", "restore", "--at", before, f"{SHARED}/thesis"), DONE)
        wait_until(lambda: read(self.on(server, "thesis")) == sound, 30, "the earlier version is back")
        self.says(laptop.run("kinfs", "sync"), DONE)


if __name__ == "__main__":
    e2e.main()
