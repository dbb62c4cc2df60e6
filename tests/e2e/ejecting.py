"""Tests the ways out of a mount: kinfs eject, and kinfs restore --to on disks that store less than kinfs does."""
import os
import signal
import subprocess

import howto
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED
from lab import read, wait_until, write
from sample_tree import ACL, LARGE, described, plant

STAGING = SHARED + ".kinfs-eject"
# None of these has ACLs. The first two lack RENAME_NOREPLACE, as NFS does.
DISKS = {"ntfs": "mkntfs -qFf $0.image; ntfs-3g $0.image $0",
         "exfat": "mkfs.exfat $0.image; mount -t exfat-fuse -o loop $0.image $0",
         "ramfs": "mount -t ramfs none $0"}


class Ejecting(howto.Reader):
    def setUp(self):
        super().setUp()
        self.desktop.keep_etc_apart()

    def shell(self, line, code=DONE, *words):
        return self.says(self.desktop.run("sh", "-ec", line), code, *words)

    def is_mounted(self):
        return self.desktop.run("mountpoint", SHARED).returncode == 0

    def join_the_server(self, *options):
        self.init(self.server, "--mount", SHARED)
        self.join(self.desktop, self.invite(self.server), "--mount", SHARED, *options)

    def make_disk(self, kind):
        self.desktop.must("sh", "-ec", f"mkdir $0; truncate -s 32M $0.image; {DISKS[kind]}", f"/srv/{kind}")
        return f"/srv/{kind}"

    def test_all_comes_out_and_the_cluster_keeps_its_files(self):
        server, desktop = self.server, self.desktop
        self.join_the_server("--roaming")
        plant(server.path(SHARED))
        server.must("sh", "-ec", f"cd {SHARED}; kinfs local cache; echo theirs >cache/t; chown 7 .; chmod 750 .")
        self.shell(f"kinfs sync; kinfs pause; cd {SHARED}; echo mine >cache/m; echo desktop >both")
        write(self.on(server, "both"), "server")
        self.shell("kinfs resume; kinfs sync", DONE, "conflict")
        here, there = (described(host.path(SHARED), host is desktop) for host in (desktop, server))
        self.assertIn("cache/m", here)
        self.assertEqual(len([name for name in here if name.startswith("both")]), 2)
        self.shell(f"kinfs eject {SHARED}", ATTENTION, "/program would give", "--suid")
        said = self.follow("LEAVE KINFS", lambda line: line + (" --suid; kinfs status" if "eject" in line else ""))
        for words in ("cache (the local files of server)", "now a plain folder"):
            self.assertIn(words, said)
        self.follow("START OVER", lambda line: ":" if "umount" in line else line)
        self.assertFalse(self.is_mounted())
        self.assertEqual(described(desktop.path(SHARED)), here)
        self.assertEqual(self.shell(f"ls /srv; stat -c '%u %a' {SHARED}"), "shared\n7 750\n")
        self.assertLess(os.stat(self.on(desktop, "holes")).st_blocks * 512, 1 << 20)
        self.assertEqual(described(server.path(SHARED), False), there)

    def test_leave_stops_only_for_local_files_that_are_not_copied(self):
        self.join_the_server("--roaming")
        self.shell(f"cd {SHARED}; kinfs local own; mkdir own/empty; echo old | tee own/same own/changed; cd /; "
                   f"kinfs sync; kinfs eject {SHARED}; mkdir /srv/again; kinfs mount home /srv/again; "
                   "echo new | tee /srv/again/own/changed /srv/again/own/added; kinfs umount /srv/again")
        self.assertNotIn("/own/same", self.shell("kinfs leave", REFUSED, "/own/changed", "/own/added", "kinfs eject"))
        self.shell("kinfs mount home /srv/again; kinfs eject /srv/again; mv /srv/again /srv/away")
        self.shell("kinfs leave", REFUSED, "/own/same")
        self.shell("mv /srv/away /srv/again; kinfs leave", DONE, "has copied them to /srv/again", "has left")
        self.assertEqual(self.shell("cd /srv/again/own; cat added changed same"), "new\nnew\nold\n")

    def test_it_checks_first(self):
        self.init(self.desktop, "--mount", SHARED)
        write(self.on(self.desktop, "large"), LARGE)
        self.shell(f"mkdir {SHARED}/d /srv/small /srv/b.kinfs-eject; chown 7 /srv/b.kinfs-eject; "
                   "mount -t tmpfs -o size=512k none /srv/small")
        for line, words in (("kinfs eject $D/d", "no mount of kinfs"), ("cd $D/d; kinfs eject ..; :", "in use by sh"),
                            ("exec 3<$D/large; kinfs eject $D; :", "in use by sh"),
                            ("exec kinfs eject $D >$D/log", "in use by kinfs"),
                            ('unshare -m sh -c "mount -B $D /mnt; nsenter -m -t 1 kinfs eject $D; exit"', "container"),
                            ("kinfs eject $D --to /srv/small/out", "has only 512"),
                            ("kinfs eject $D --to /srv/small", "top of a disk"),
                            ("kinfs eject $D --to $D/out", "lies in a mount"),
                            ("kinfs eject $D --to /srv/b", "the way"),
                            ("touch /mnt/new/f; kinfs eject $D --to /mnt/new", "no empty folder"),
                            ("mount -t tmpfs none $D/d; kinfs eject $D", "has a mount below it")):
            self.shell(f"D={SHARED}; {line}", REFUSED, words)
            self.assertTrue(self.is_mounted())
        self.assertEqual(self.shell("ls -A /srv/small; ls /srv").split(), ["b.kinfs-eject", "shared", "small"])
        os.chmod(self.desktop.path("/mnt/backup"), 0o700)
        self.shell(f"umount {SHARED}/d; kinfs eject {SHARED} --to /mnt/backup; kinfs status", DONE, "no longer mounted")
        self.assertEqual(read(self.desktop.path("/mnt/backup/large")), LARGE)
        self.assertEqual(self.shell("stat -c %a /mnt/backup"), "700\n")

    def test_force_brings_no_privileged_files(self):
        self.init(self.desktop, "--mount", SHARED)
        self.shell(f"cd {SHARED}; touch plain user able; chmod 4755 user; setcap cap_kill+p able; mknod null c 1 3")
        self.shell(f"kinfs eject --force {SHARED}", ATTENTION, "/user would", "/able would", "/null would")
        self.assertEqual(os.listdir(self.desktop.path(SHARED)), ["plain"])

    def test_the_files_come_even_if_fstab_cannot_be_replaced(self):
        self.init(self.desktop, "--mount", SHARED)
        self.shell(f"echo text >{SHARED}/f; echo home {SHARED} kinfs nofail >/srv/t; mount -B /srv/t /etc/fstab")
        self.shell(f"kinfs eject {SHARED}", ATTENTION, "remove the line", "now a plain folder")
        self.shell(f"cat {SHARED}/f; mount.kinfs home {SHARED}", REFUSED, "text", "not empty")

    def test_a_file_out_of_reach_stops_it_and_the_next_run_follows_all_changes(self):
        self.join_the_server("--roaming", "--evict")
        write(self.on(self.server, "large"), LARGE)
        self.shell(f"kinfs sync; cd {SHARED}; mkdir -p d gone/in; echo 1 >a; echo 2 >b; touch -r a b; echo 3 >c; "
                   "ln c d/c; touch gone/in/f kind same; chmod 500 gone/in; setfattr -n user.old d")
        self.stop(self.server)
        self.shell(f"kinfs eject {SHARED}", ATTENTION, f"{SHARED}/large", "--force", "stays mounted")
        self.assertEqual(os.stat(self.desktop.path(STAGING)).st_mode & 0o777, 0o700)
        same = os.stat(self.desktop.path(STAGING + "/files/same")).st_ctime_ns
        self.shell(f"cd {SHARED}; mv a t; mv b a; mv t b; rm -r gone kind d/c; mkdir kind; cp -a c d/c; chmod 700 d; "
                   "setfattr -x user.old d; rsync -aHX --exclude large ./ /srv/wanted")
        self.shell(f"kinfs eject --force {SHARED}", ATTENTION, f"{SHARED}/large", "NOT complete")
        self.assertFalse(self.is_mounted())
        self.assertEqual(*(described(self.desktop.path(top), False) for top in (SHARED, "/srv/wanted")))
        self.assertEqual(os.stat(self.on(self.desktop, "same")).st_ctime_ns, same)

    def test_a_file_of_which_only_the_start_is_here_is_called_absent(self):
        self.join_the_server("--roaming", "--evict")
        write(self.on(self.server, "other"), os.urandom(150 << 20))  # reading it empties the cache of the mount
        write(self.on(self.desktop, "film"), os.urandom(3 << 20))
        self.shell(f"kinfs sync; cat {SHARED}/other >/dev/null; kinfs evict {SHARED}; kinfs pause")
        with open(self.on(self.desktop, "film"), "rb") as film:  # the kernel keeps the start in its cache
            os.posix_fadvise(film.fileno(), 64 << 10, 0, os.POSIX_FADV_DONTNEED)
        self.assertNotIn("changed", self.shell(f"kinfs eject {SHARED}", ATTENTION, f"{SHARED}/film is absent"))

    def test_changes_during_the_copy_come_along(self):
        desktop = self.desktop
        self.init(desktop, "--mount", SHARED)
        self.shell(f"cd {SHARED}; mkdir d; echo old | tee a d/b z; ln a l")
        # The command stops itself at each sync: after the copy, and after the last comparison.
        command = f"strace -qqo /srv/calls -e trace=syncfs -e inject=syncfs:signal=STOP {e2e.BIN}/kinfs eject {SHARED}"
        with subprocess.Popen(desktop.enter + command.split()) as eject:
            try:
                for stops, line in enumerate(("echo new >a; mv d e; rm z", "echo late >late"), 1):
                    wait_until(lambda: desktop.run("cat", "/srv/calls").stdout.count(b"stopped by") == stops, 30, line)
                    self.shell(f"cd {SHARED}; {line}")
                    desktop.signal(signal.SIGCONT, "kinfs")
                self.assertEqual(eject.wait(60), DONE)
            finally:
                desktop.signal(signal.SIGKILL, "kinfs")
        self.assertEqual(self.shell(f"cd {SHARED}; test a -ef l; grep -r . . ../*early-1 | LC_ALL=C sort").split(),
                         ["../shared.kinfs-early-1/late:late", "./a:new", "./e/b:old", "./l:new"])

    def test_a_copy_stays_if_its_original_gets_out_of_reach(self):
        self.join_the_server("--roaming", "--evict")
        write(self.on(self.server, "a"), LARGE)
        self.server.must("sh", "-ec", f"cd {SHARED}; cp a b; ln b c; cp a program; chmod 4755 program")
        self.shell(f"kinfs sync; mkdir -m 700 {STAGING}")
        subprocess.run(["cp", "-a", self.server.path(SHARED), self.desktop.path(STAGING + "/files")], check=True)
        self.shell("kinfs pause")
        said = self.shell(f"kinfs eject --force {SHARED}", ATTENTION)
        self.assertEqual(sorted(os.listdir(self.desktop.path(SHARED))), ["a", "b", "c"])
        self.assertEqual({read(self.on(self.desktop, name)) for name in "abc"}, {LARGE})
        self.assertIn("is not verified", said)

    def test_the_return_with_siblings(self):
        self.init(self.desktop, "--mount", SHARED)
        back = f"kinfs mount --import home {SHARED}"
        self.shell(f"cd {SHARED}; kinfs local own; echo old | tee m n own/a own/b; cd /; kinfs eject {SHARED}")
        said = self.shell(f"cd {SHARED}; echo new | tee m n own/a own/b; cd /; {back}")
        with self.subTest("in a local folder"):
            self.assertIn("`mv` or `rm` (2):\n  own/a", said)
            self.assertEqual(self.shell(f"cd {SHARED}/own; mv a.+* a; rm b.+*; cat *"), "old\nnew\n")
        self.shell(f"kinfs eject {SHARED}; cd {SHARED}; mv m.+* m")
        with self.subTest("chosen"):
            self.shell(f"{back} --dry-run", DONE, "keeps the name (1):\n  m")
        self.shell(f"echo edited | tee {SHARED}/n.+*; {back}", ATTENTION, "name of a sibling", "is as it was")

    def test_the_return_to_a_folder_that_was_set_apart(self):
        self.init(self.desktop, "--mount", SHARED)
        self.shell(f"cd {SHARED}; mkdir d; kinfs local d.kinfs-local; touch d/a d.kinfs-local/b; echo /d >.stignore")
        self.shell(f"kinfs eject {SHARED}; touch {SHARED}/d/c; kinfs mount --import --yes home {SHARED}", DONE,
                   "d/ -> d.kinfs-local/ (exists; the two are merged)")

    def test_restore_warns_of_privileged_files(self):
        self.init(self.desktop, "--mount", SHARED)
        self.shell(f"cd {SHARED}; mkdir d; touch d/plain d/user; chmod 4755 d/user; kinfs snapshot create then .")
        restore = f"kinfs restore {SHARED}/d --at then --to"
        said = self.shell(f"{restore} /srv/d; test -u /srv/d/user; {restore} {SHARED}/e", DONE, "warning: /srv/d/user")
        self.assertEqual(said.count("further rights"), 1)

    def test_a_split_link_and_an_unfinished_import_are_explained(self):
        self.shell(f"mkdir -p {SHARED}/cache; cd {SHARED}; echo cache >.stignore; touch a; ln a cache/l")
        with self.subTest("link"):
            self.shell(f"kinfs init --mount {SHARED} --import --yes", DONE, "left out the hard link between")
        self.shell(f"mkdir {SHARED}.kinfs-import; kinfs eject --force {SHARED}", ATTENTION, "into the plain folder")

    def test_without_root(self):
        self.desktop.must("sh", "-c", howto.FOR_A_USER)
        line = ("cd; kinfs init --user --mount S; mkdir S/d; echo text >S/d/f; chmod 400 S/d/f; chmod 500 S/d S; "
                "kinfs eject S; kinfs status; stat -c %a S S/d S/d/f; cat S/d/f; mountpoint S || true")
        self.says(self.as_user(self.desktop, line), DONE, "500\n500\n400\ntext\nS is not a mountpoint")

    def test_names_that_exfat_cannot_store_are_named(self):
        self.init(self.desktop, "--mount", SHARED)
        self.shell(f"cd {SHARED}; echo upper >A; echo lower >a; ln A b; ln -s a link; touch 'why?'")
        disk = self.make_disk("exfat")
        for option in ("", "--force"):
            self.shell(f"kinfs eject {SHARED} --to {disk}/out {option}", ATTENTION, "/a is left out", "/link", "/why?")
        self.assertEqual(self.shell(f"cd {disk}/out; ls -A; cat *").split(), ["A", "b", "upper", "upper"])

    def test_restore_to_other_file_systems(self):
        self.init(self.desktop, "--mount", SHARED)
        self.shell(f"cd {SHARED}; mkdir -p d/in; echo a >d/a; ln d/a d/in/l; setfattr -n user.url -v x d/a")
        write(self.on(self.desktop, "d/in/large"), LARGE)
        os.setxattr(self.on(self.desktop, "d/in/large"), "system.posix_acl_access", ACL)
        self.shell(f"kinfs snapshot create then {SHARED}; rm -r {SHARED}/d")
        for kind, lost in (("ntfs", "the mode"), ("exfat", "the hard link"), ("ramfs", "the attribute user.url")):
            with self.subTest(kind):
                copy = self.make_disk(kind) + "/d"
                restore = f"kinfs restore {SHARED}/d --at then --to {copy}"
                self.shell(restore, DONE, f"note: left out {lost}", "Restored 5")
                self.assertEqual([read(self.desktop.path(f"{copy}/{name}")) for name in ("a", "in/l", "in/large")],
                                 [b"a\n", b"a\n", LARGE])
                self.shell(restore, DONE, "in that state already")
                self.shell(f"echo b >{copy}/a; {restore}", REFUSED, f"{copy}/a exists")
                self.assertEqual(self.shell(f"cd {copy}; ls -A; cat a").split(), ["a", "in", "b"])
        self.assertEqual(self.shell("stat -c %a /srv/ramfs/d/in/large"), "700\n")


if __name__ == "__main__":
    e2e.main()
