"""Tests what an import checks before it changes anything, whose the files are afterwards, and how --move goes on."""
import contextlib
import os
import re
import time
import unittest

import lab as e2e
from hosts import SHARED
from howto import FOR_A_USER, HOME
from joining import ATTENTION, DONE, REFUSED, USAGE
from lab import read, wait_until, write
from moving_in import ASIDE, Moving, digests, fill, names_in, sent_by
from sample_tree import described, plant
from terminal import Running

INIT = ("kinfs", "init", "--mount", SHARED, "--import")

# Makes each disk answer as NFS 4 does for a file that its server has not delegated.
LIKE_NFS = """#define _GNU_SOURCE
#include <errno.h>
#include <linux/fcntl.h>
#include <linux/magic.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>
int fcntl(int fd, int call, long argument) {
  if (call == F_SETLEASE) return errno = EAGAIN, -1;
  return syscall(SYS_fcntl, fd, call, argument);
}
int fcntl64(int fd, int call, long argument) { return fcntl(fd, call, argument); }
int fstatfs64(int fd, struct statfs64 *disk) {
  int failed = syscall(SYS_fstatfs, fd, disk);
  if (!failed && disk->f_type != FUSE_SUPER_MAGIC) disk->f_type = NFS_SUPER_MAGIC;
  return failed;
}
int fstatfs(int fd, struct statfs *disk) { return fstatfs64(fd, (struct statfs64 *)disk); }
"""


class Checks(Moving):
    @unittest.skipIf(e2e.SANITIZED, "a sanitizer's library must be the first")
    def test_a_refused_lease_on_nfs_is_no_open_file(self):
        server = self.server
        server.must("cc", "-shared", "-fPIC", "-x", "c", "-", "-o", "/srv/nfs.so", stdin=LIKE_NFS.encode())
        fill(server.path(SHARED), {"busy": "1", "idle": "2", "read": "3"})
        command = ("env", "LD_PRELOAD=/srv/nfs.so", *INIT)
        said = self.says(server.run("sh", "-c", f'exec 3>>{SHARED}/busy 4<{SHARED}/read; ("$@" 3>&- 4<&-); exit', "sh",
                                    *command), ATTENTION)
        self.assertEqual(set(re.findall(r"(\w+) is open for writing", said)), {"busy"})
        self.says(server.run(*command), DONE)
        self.assertEqual(names_in(server.path(SHARED)), {"busy", "idle", "read"})

    def test_a_dry_run_and_a_no_change_nothing(self):
        server, laptop = self.server, self.laptop
        for host in (server, laptop):
            plant(host.path(SHARED))
        files = described(laptop.path(SHARED))

        def is_untouched():
            wait_until(lambda: os.listdir(laptop.path("/srv")) == ["shared"], 5, "the plan's mount has gone")
            self.assertEqual(described(laptop.path(SHARED)), files)
        self.says(server.run("kinfs", "init", "--dry-run"), USAGE, "--import")
        self.says(server.run(*INIT, "--dry-run"), DONE, "nothing was changed")
        self.init(server, *INIT[2:])
        command = self.joining("--roaming")
        self.says(laptop.run(*command, "--dry-run", "--move"), DONE, "nothing was changed")
        self.assertEqual(os.listdir(laptop.path("/etc/kinfs")) + os.listdir(laptop.path("/var/lib/kinfs")), [])
        self.assertEqual(len(server.status()["hosts"]), 1)
        with Running([*laptop.enter, *command]) as running:
            running.expect("by this plan")
            self.says(laptop.run(*command), REFUSED, "by another command")
            running.type("n\n")
            running.expect(r"kinfs\s+leave")
            self.assertEqual(running.end(), ATTENTION)
        is_untouched()
        with Running([*laptop.enter, *command]) as running:
            running.expect("by this plan")
            running.type("\x03")
            is_untouched()
        for dry in (command, ("kinfs", "mount", "--import", "home", SHARED)):
            self.says(laptop.run(*dry, "--dry-run"), DONE, "to be added: 0 files", "nothing was changed")
            is_untouched()
        self.says(laptop.run(*command), DONE)

    def test_rights_attributes_and_patterns(self):
        host, top, command = self.server, HOME + "/Sync", "kinfs init --user --mount ~/Sync --import --yes"
        host.must("sh", "-c", FOR_A_USER)
        self.says(self.as_user(host, "mkdir ~/Sync; cd ~/Sync; touch closed able good; seq 600 >.gitignore"), DONE)
        host.must("sh", "-ec", f"cd {top}; chmod 0 closed; mkdir foreign; touch foreign/a; mknod device c 1 3")
        os.setxattr(host.path(top + "/able"), "security.capability", b"\0\0\0\2\0\x20" + bytes(14))
        os.setxattr(host.path(top + "/good"), "security.NTACL", b"label")
        self.says(self.as_user(host, command), REFUSED, "imported (4)", "closed: Permission denied", "capabilities",
                  "foreign has files", "is a device")
        host.must("sh", "-ec", f"cd {top}; rm -r closed able foreign device")
        self.says(self.as_user(host, command), REFUSED, "more than 512 patterns")
        self.assertEqual(names_in(host.path(HOME)), {"Sync/good", "Sync/.gitignore"})
        self.says(self.as_user(host, command + " --share-ignored; cat ~/Sync/good"), DONE, "security.NTACL")

    def test_keep_without_systemd(self):
        host = self.server
        host.must("sh", "-c", FOR_A_USER)
        self.says(self.as_user(host, "kinfs init --user --mount ~/First && mkdir ~/Sync && touch ~/Sync/a"), DONE)
        for option in ("", "--dry-run"):
            self.says(self.as_user(host, f"kinfs mount --keep --import home ~/Sync {option}"), REFUSED, "--keep out")
            self.assertEqual(os.listdir(host.path(HOME + "/Sync")), ["a"])

    def test_the_top_of_a_half_full_disk(self):
        host, top = self.server, "/mnt/new"
        host.must("mount", "-t", "tmpfs", "-o", "size=256m,mode=750,uid=7", "none", top)
        fill(host.path(top), {name: os.urandom(2 << 20) for name in (".hidden", "shared/a", *map(str, range(38)))})
        files = digests(host.path(top))
        said = self.says(host.run("kinfs", "init", "--import", "--mount", top), REFUSED, top + "/shared-2")
        host.must("sh", "-ec", "\n".join(re.findall(r"^  (.*)", said, re.MULTILINE)))
        command = ("kinfs", "init", "--import", "--mount", top + "/shared-2", "--data-dir", top + "/kinfs")
        self.says(host.run(*command), REFUSED, "add --move")
        self.assertEqual(os.listdir(host.path(top)), ["shared-2"])
        self.says(host.run(*command, "--move"), DONE)
        self.assertEqual(digests(host.path(top + "/shared-2")), files)
        self.assertEqual(host.must("stat", "-c", "%a %u", top + "/shared-2"), "750 7\n")


class Owners(Moving):
    def give(self, host, top, user, name="passwords"):
        fill(host.path(top), {name: "secret"})
        host.must("sh", "-ec", f"chown -R {user}:{user} {top}; chmod -R go= {top}")

    def test_root_stops_for_a_map_that_then_holds(self):
        server, laptop = self.server, self.laptop
        self.give(server, SHARED, 1000)
        self.give(laptop, SHARED, 1001, "own")
        self.init(server, *INIT[2:], "--keep-numbers")  # this machine may have logins with these numbers
        command = self.joining("--roaming", "--keep-numbers")
        self.says(laptop.run(*command), ATTENTION, "./ belongs to user 1001", "uidmap=1000:1001")
        self.give(laptop, SHARED, 1001)
        said = self.says(laptop.run(*command), REFUSED, "passwords belongs to user 1001", "is as it was")
        self.says(laptop.run(*command, "--uidmap", "1000:7"), REFUSED, "replace the map")
        self.says(laptop.run(*command, "-o", re.search("`-o (.*)`", said)[1]), DONE)
        for options, owner in (("rw", (1001, 1001)), ("uidmap=0:0", (1000, 1001))):
            laptop.must("sh", "-ec", f"kinfs umount {SHARED}; mount.kinfs home {SHARED} -o {options}")
            self.assertEqual([os.stat(self.on(laptop, name))[4:6] for name in ("passwords", "own")], [owner] * 2)
        self.give(self.desktop, SHARED, 1002)
        self.says(self.desktop.run(*self.joining("--roaming", "--keep-numbers", "--cluster-owners")), DONE)
        self.assertEqual(os.stat(self.on(self.desktop, "passwords")).st_uid, 1000)

    def test_a_user_is_mapped_if_the_cluster_has_one_owner(self):
        server, laptop = self.server, self.laptop
        laptop.must("sh", "-c", FOR_A_USER)
        for name in ("passwords", "other"):
            self.give(server, SHARED, 1000, name)
            self.give(laptop, HOME + "/Sync", 4321, name)
        os.chown(self.on(server, "other"), 1002, 1000)
        self.init(server, *INIT[2:], "--keep-numbers")  # this machine may have an account with that number
        command = f"kinfs join {self.invite(server)} --user --roaming --mount ~/Sync --import"
        self.says(self.as_user(laptop, command), REFUSED, "No uidmap or gidmap fits")
        os.chown(self.on(server, "other"), 1000, 1000)
        self.says(self.as_user(laptop, command), DONE, "uidmap=1000:4321,gidmap=1000:4321")
        self.says(self.as_user(laptop, "kinfs umount ~/Sync; kinfs mount home ~/Sync; cp ~/Sync/passwords ~/Sync/new; "
                                       "kinfs sync"), DONE)
        wait_until(lambda: os.stat(self.on(server, "new"))[4:6] == (1000, 1000), 10, "the new file's owner")


class Mirrors(Moving):
    def test_the_folder_is_whole_or_absent(self):
        files = {".stfolder/marker": "", "busy": "", **{f"{number}": "text" for number in range(300)}}
        names = {name.split("/")[0] for name in files}

        def run_beside_mirror(host, command):
            """Returns the exit code, and the sizes of all listings. An empty mount point is there for an instant."""
            sizes = set()
            with Running([*host.enter, *command]) as running:
                while running.process.poll() is None:
                    with contextlib.suppress(OSError):
                        sizes.add(len(os.listdir(host.path(SHARED))))
                    time.sleep(0.01)  # tidy: allow sleep, between two looks of the mirror
                return running.end(), sizes - {0}
        for host in (self.server, self.laptop):
            fill(host.path(SHARED), files)
        with open(self.on(self.server, "busy"), "ab"):
            self.assertEqual(run_beside_mirror(self.server, (*INIT, "--yes")), (ATTENTION, {len(names)}))
        self.assertFalse(os.path.exists(self.server.path(SHARED)))
        self.assertLessEqual(run_beside_mirror(self.server, (*INIT, "--yes"))[1], {len(names)})
        self.assertEqual(run_beside_mirror(self.laptop, self.joining("--roaming", "--yes")), (DONE, {len(names)}))
        for host in (self.server, self.laptop):
            self.assertEqual(set(os.listdir(host.path(SHARED))), names)


class Resuming(Moving):
    def test_changes_in_the_mount_stay(self):
        for host in (self.server, self.laptop):
            command, top = INIT if host is self.server else self.joining(), f"{SHARED}/{host.name}"
            changed = {"edited", "removed", "moved", "folder/a"}
            fill(host.path(top), dict.fromkeys({"busy", "closed", *changed}, "old"))
            with open(host.path(top + "/busy"), "ab"):
                self.says(host.run(*command), ATTENTION, "open for writing")
            self.mount_by_hand(host)
            host.must("sh", "-ec", f"cd {top}; echo new >edited; rm -r removed folder; mv moved elsewhere; "
                                   f"chmod 600 closed; chmod 700 .; cd /; kinfs umount {SHARED}")
            self.says(host.run(*command), DONE, "and left so (4)", "shared.kinfs-outdated-1")
            self.assertEqual(sorted(os.listdir(host.path(top))), ["busy", "closed", "edited", "elsewhere"])
            self.assertEqual(host.must("sh", "-c", f"cd {top}; cat edited; stat -c %a . closed"), "new\n700\n600\n")
            self.assertEqual(names_in(host.path(f"{SHARED}.kinfs-outdated-1/{host.name}")), changed)

    def test_an_original_with_new_attributes_stays(self):
        host, again = self.server, ("kinfs", "mount", "--import", "home", SHARED)
        fill(host.path(SHARED), dict.fromkeys(("busy", "acl", "bare", "folder/a", "other"), ""))
        host.must("sh", "-ec", f"cd {SHARED}; setfattr -n user.a bare other")
        with open(self.on(host, "busy"), "ab"):
            self.says(host.run(*INIT), ATTENTION)
        self.mount_by_hand(host)
        change = "setfacl -m u:7:- acl; setfattr -x user.a bare; setfattr -n user.b folder"
        host.must("sh", "-ec", f"cd {ASIDE}; {change}; setfattr -x user.a {SHARED}/other")
        for command in (INIT, again):
            self.says(host.run(*command), ATTENTION, "acl differs", "bare differs", "folder differs")
        host.must("sh", "-ec", f"cd {SHARED}; {change}")
        self.says(host.run(*again), DONE)
        self.assertEqual(os.listdir(host.path("/srv")), ["shared"])

    def test_a_record_holds_for_one_volume(self):
        host = self.server
        fill(host.path(SHARED), {"busy": "", "copied": ""})
        with open(self.on(host, "busy"), "ab"):
            self.says(host.run(*INIT), ATTENTION)
        host.must("sh", "-ec", f"kinfs volume create other --files; kinfs mount --import other {SHARED}")
        self.assertEqual(names_in(host.path(SHARED)), {"busy", "copied"})

    def test_a_move_keeps_links_siblings_and_local_folders(self):
        server, laptop = self.server, self.laptop
        films = {f"films/{number}": os.urandom(2 << 20) for number in range(8)}
        fill(server.path(SHARED), {"list": "server", "photos/a": "", **films}, 2)
        self.init(server, *INIT[2:], "--move")
        fill(laptop.path(SHARED), {"list": "laptop", ".stignore": "#include more\n", "more": "/photos\ncache\n",
                                   "photos/early": "", "photos/busy": "", "cache/early": "", **films})
        plant(self.on(laptop, "own"))
        own, command = described(self.on(laptop, "own")), self.joining("--roaming", "--move", "--yes")
        with open(self.on(laptop, "list"), "ab"):
            self.says(laptop.run(*command), REFUSED, "open for writing")
        with Running([*laptop.enter, *command[:-1]]) as running:
            running.type("y\n")
            running.expect("by this plan")
            with open(self.on(laptop, "own/program"), "ab"), open(self.on(laptop, "photos/busy"), "ab") as busy:
                running.type("y\nn\n")
                self.assertEqual(running.end(), ATTENTION)
                busy.write(b"late")
        self.assertEqual(names_in(laptop.path(ASIDE)),
                         {".stignore", "more", "photos/busy", "own/program", "own/closed/second name"})
        # A kill in the midst of a removal leaves this.
        laptop.must("sh", "-ec", f"cd {ASIDE}/own/closed; chmod u+w .; mkdir .kinfs-removing; mv s* .kinfs-removing")
        self.says(laptop.run(*command), DONE)
        laptop.must("kinfs", "sync")
        self.assertLess(sent_by(server), 2 << 20)
        self.assertEqual(os.listdir(laptop.path("/srv")), ["shared"])
        wait_until(lambda: described(self.on(server, "own")) == own, 5,
                   lambda: self.assertEqual(described(self.on(server, "own")), own))
        self.assertEqual(self.versions(server, "list"), [b"laptop", b"server"])
        self.assertEqual(names_in(laptop.path(SHARED)) - names_in(server.path(SHARED)),
                         {"photos.kinfs-local/early", "photos.kinfs-local/busy", "cache/early"})
        self.assertEqual(read(self.on(laptop, "photos.kinfs-local/busy")), b"late")

    def test_an_original_stays_if_it_or_its_copy_changes(self):
        host, beside = self.server, self.server.path(SHARED + ".kinfs-plan/mount")
        fill(host.path(SHARED), {"a": "#old", "b": "b", "c": "c", **{f"files/{number}": "" for number in range(1000)}})
        with Running([*host.enter, *INIT]) as running:
            wait_until(lambda: os.path.exists(host.path(ASIDE)) and read(beside + "/c"), 30, "the copies")
            os.remove(beside + "/b")
            times = os.stat(original := host.path(ASIDE + "/a"))
            write(original, "#new")
            os.utime(original, ns=(times.st_atime_ns, times.st_mtime_ns))
            self.assertEqual(running.end(), ATTENTION)
        self.assertEqual(read(original), b"#new")
        self.assertEqual(names_in(host.path(ASIDE)), {"a", "b"})


if __name__ == "__main__":
    e2e.main()
