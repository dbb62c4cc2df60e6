"""Tests what servers and backup programs need of a mount: file handles, access for root, and lasting inode numbers."""
import ctypes
import errno
import os
import struct

import howto
import joining
import lab as e2e
from joining import DONE
from lab import LabTest, must, read, wait_until, write

LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, REMOUNT = -100, 32 | 2 | 4  # with nosuid and nodev


def handle_of(path):
    handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
    assert LIBC.name_to_handle_at(AT_FDCWD, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
    return handle


class Handles(LabTest):
    hosts = 2

    def behind(self, handle):
        """Returns the contents of the file, the names in the folder, or the number of the error."""
        top = os.open(self.lab.at(1), os.O_RDONLY)
        fd = LIBC.open_by_handle_at(top, handle, os.O_RDONLY)
        os.close(top)
        if fd < 0:
            return ctypes.get_errno()
        try:
            return sorted(os.listdir(fd)) if os.path.isdir(fd) else os.read(fd, 100)
        finally:
            os.close(fd)

    def drop_cache(self):
        self.assertEqual(LIBC.mount(None, self.lab.at(1).encode(), None, REMOUNT, None), 0)

    def restart(self):
        must(e2e.program("kinfs"), "sync", self.path(1))
        self.lab.lab("kill", 1)
        self.lab.lab("start", 1)

    def test_handles_outlast_the_cache_and_the_mount(self):
        os.makedirs(self.path(1, "films/old"))
        self.lab.kinfs(1, "local", self.path(1, "cache")).check_returncode()
        for name in ("films/old/plain", "linked", "cache/object"):
            write(self.path(1, name), name)
        os.link(self.path(1, "linked"), self.path(1, "films/again"))
        wanted = {"films/old/plain": b"films/old/plain", "linked": b"linked", "cache/object": b"cache/object",
                  "films/old": ["plain"]}
        handles = {name: handle_of(self.path(1, name)) for name in wanted}
        for forget in (self.drop_cache, self.restart, self.drop_cache):
            forget()
            self.assertEqual({name: self.behind(handle) for name, handle in handles.items()}, wanted)

    def test_a_folder_moves_while_the_search_for_handles_pauses(self):
        for name in "ab":
            os.makedirs(self.path(1, name, "deep"))
            write(self.path(1, name, "deep/file"), name)
        handles = {name: handle_of(self.path(1, name, "deep/file")) for name in "ab"}
        for first, second in ("ab", "ba"):  # one of the two is found while the other is still ahead
            self.restart()
            self.assertEqual(self.behind(handles[first]), first.encode())
            os.rename(self.path(1, second, "deep"), self.path(1, first, "moved"))
            self.assertEqual(self.behind(handles[second]), second.encode())
            os.rename(self.path(1, first, "moved"), self.path(1, second, "deep"))

    def test_a_handle_follows_its_file_and_no_other(self):
        for name in ("moved", "removed", "edited"):
            write(self.path(1, name), name)
        handles = [handle_of(self.path(1, name)) for name in ("moved", "removed", "edited")]
        os.rename(self.path(1, "moved"), self.path(1, "elsewhere"))
        os.unlink(self.path(1, "removed"))
        write(self.path(1, "removed"), "another file")
        write(self.path(2, "edited"), " again", "a")
        self.drop_cache()
        wait_until(lambda: read(self.path(1, "edited")) == b"edited again", 5, "the edit has arrived")
        self.drop_cache()
        self.assertEqual(list(map(self.behind, handles)), [b"moved", errno.ESTALE, b"edited again"])

    def test_a_version_has_one_inode_number_in_all_snapshots(self):
        for name in ("same", "twin", "edited", "linked"):
            write(self.path(1, name), "equal")
        os.link(self.path(1, "linked"), self.path(1, "again"))

        def numbers(snapshot):
            must(e2e.program("kinfs"), "snapshot", "create", snapshot, self.path(1))
            top = self.lab.at(1, ".kinfs/at", snapshot, self.folder)
            found = {name: os.stat(f"{top}/{name}").st_ino for name in os.listdir(top)}
            self.assertEqual({entry.name: entry.inode() for entry in os.scandir(top)}, found)
            return found
        first = numbers("first")
        write(self.path(1, "edited"), "other")
        self.restart()
        second = numbers("second")
        self.assertEqual([name for name in first if first[name] != second[name]], ["edited"])
        self.assertEqual((first["linked"], len(set(first.values()))), (first["again"], 4))


class WithoutRoot(joining.Joining):
    COUNT = 1
    as_user = howto.Howto.as_user

    def test_allow_other_lets_root_in_or_is_refused(self):
        host, mount = self.hosts[1], howto.HOME + "/Shared"
        host.must("sh", "-ec", f"mount -t tmpfs none /mnt; {howto.FOR_A_USER}"
                               "touch /srv/fuse.conf; mount --bind /srv/fuse.conf /etc/fuse.conf")
        self.says(self.as_user(host, f"kinfs init --user --mount {mount}; echo dear > {mount}/letter; "
                                     f"chmod 600 {mount}/letter"), DONE)
        self.says(host.run("cat", mount + "/letter"), 1, "Permission denied")
        again = f"kinfs mount home {mount} -o allow_other"
        refused = self.as_user(host, f"kinfs umount {mount}; {again}")
        self.says(refused, None, "user_allow_other", "/etc/fuse.conf")
        self.assertNotEqual(refused.returncode, DONE)
        write(host.path("/srv/fuse.conf"), "user_allow_other\n")
        self.says(self.as_user(host, again), DONE)
        self.assertEqual(host.must("cat", mount + "/letter"), "dear\n")
        other = ("setpriv", "--reuid=4322", "--regid=4322", "--clear-groups")
        self.says(host.run(*other, "cat", mount + "/letter"), 1, "Permission denied")


if __name__ == "__main__":
    e2e.main()
