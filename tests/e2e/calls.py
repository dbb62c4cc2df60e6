"""Tests a bit of everything: each kind of system call on files, then siblings, a cut, and a killed host.

The test is short, so that builds with sanitizers can run it. The other tests check each part more closely. """
import errno
import fcntl
import mmap
import os
import stat
import subprocess
from collections.abc import Callable

import lab as e2e
from lab import LabTest, read, wait_until, write

LARGE = 3 << 20


class Calls(LabTest):
    def refused(self, number: int, call: Callable[..., object], *arguments: object) -> None:
        """Fails unless the call fails with this errno."""
        with self.assertRaises(OSError) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.errno, number)

    def test_contents(self) -> None:
        """Opens, reads and writes a file in every way."""
        name, whole = self.path(1, "f"), bytearray(os.urandom(LARGE))
        file = os.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
        self.refused(errno.EEXIST, os.open, name, os.O_CREAT | os.O_EXCL)
        self.assertEqual(os.write(file, whole), LARGE)
        self.assertEqual(os.pwritev(file, [b"one", b"two"], 70_000), 6)
        whole[70_000:70_006] = b"onetwo"
        os.fsync(file)
        os.ftruncate(file, LARGE - 5000)
        os.posix_fallocate(file, 0, LARGE)
        whole[LARGE - 5000:] = bytes(5000)
        self.assertEqual(os.lseek(file, -3, os.SEEK_END), LARGE - 3)
        self.assertEqual(os.read(file, 10), bytes(3))
        self.assertEqual(os.pread(file, 6, 70_000), b"onetwo")
        os.fdatasync(file)
        os.close(file)
        with open(name, "rb") as opened, open(self.path(1, "copy"), "wb") as copy:
            with mmap.mmap(opened.fileno(), 0, prot=mmap.PROT_READ) as mapped:
                self.assertEqual(mapped[:], whole)
            self.assertEqual(os.copy_file_range(opened.fileno(), copy.fileno(), 100, 0, 0), 100)
        write(name, b"appended", "a")
        os.truncate(self.path(1, "copy"), 10)
        block = mmap.mmap(-1, 1 << 16)  # aligned
        file = os.open(self.path(1, "direct"), os.O_WRONLY | os.O_CREAT | os.O_DIRECT | os.O_APPEND)
        self.assertEqual(os.write(file, block), len(block))
        os.close(file)
        self.lab.hold({"f": bytes(whole) + b"appended", "copy": bytes(whole[:10]), "direct": bytes(1 << 16)},
                      self.folder)

    def test_names_and_attributes(self) -> None:
        """Makes, moves, changes and removes directories, files, links and pipes. Another host must see each
        change."""
        os.makedirs(self.path(1, "a/b/c"))
        write(self.path(1, "a/b/c/f"), "deep\n")
        os.symlink("b/c/f", self.path(1, "a/link"))
        os.mkfifo(self.path(1, "a/pipe"))
        os.chmod(self.path(1, "a/b/c/f"), 0o4751)
        os.chown(self.path(1, "a/b/c/f"), 1234, 4321)
        os.utime(self.path(1, "a/b/c/f"), ns=(5, 1_234_567_890_123_456_789))
        os.rename(self.path(1, "a/b/c"), self.path(1, "a/moved"))
        self.lab.agree(["b", "link", "moved", "pipe"], self.folder + "/a")
        wait_until(lambda: os.path.exists(self.path(2, "a/moved/f")), 5, "the file at its new place on host 2")
        found = os.stat(self.path(2, "a/moved/f"))
        self.assertEqual((found.st_uid, found.st_gid, found.st_mtime_ns), (1234, 4321, 1_234_567_890_123_456_789))
        self.assertTrue(stat.S_ISFIFO(os.stat(self.path(2, "a/pipe")).st_mode))
        self.assertEqual(os.readlink(self.path(2, "a/link")), "b/c/f")
        self.refused(errno.ENOTEMPTY, os.rmdir, self.path(2, "a"))
        self.refused(errno.ENOENT, os.stat, self.path(2, "absent"))
        self.refused(errno.ENOTDIR, os.stat, self.path(2, "a/moved/f/x"))
        self.refused(errno.ENAMETOOLONG, os.mkdir, self.path(2, "x" * 256))
        os.link(self.path(2, "a/moved/f"), self.path(2, "a/hard"))
        os.setxattr(self.path(2, "a/hard"), "user.a", b"1")
        self.assertEqual(os.getxattr(self.path(2, "a/moved/f"), "user.a"), b"1")
        self.assertGreater(os.statvfs(self.path(2)).f_blocks, 0)
        folder = os.open(self.path(2), os.O_RDONLY | os.O_DIRECTORY)
        os.fsync(folder)
        os.close(folder)
        with open(self.path(2, "held"), "w+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            fcntl.lockf(file, fcntl.LOCK_EX)
            file.write(b"still here")
            file.flush()
            os.unlink(self.path(2, "held"))
            self.assertEqual(os.pread(file.fileno(), 20, 0), b"still here")
        e2e.must("rm", "-r", self.path(2, "a"))
        self.lab.agree([], self.folder)

    def test_many_programs(self) -> None:
        """Makes, moves and removes files in one directory from all hosts at once."""
        count = 10 if e2e.SANITIZED else 30
        script = 'for i in $(seq "$2"); do echo $i >"$1$i" && mv "$1$i" "$1kept$i" && cat "$1kept$i" && ' \
                 'ls "${1%/*}" && touch "$1gone" && rm "$1gone" || exit 1; done'
        running = [subprocess.Popen(["sh", "-c", script, "sh", self.path(1 + w % 3, f"w{w}-"), str(count)],
                                    stdout=subprocess.DEVNULL) for w in range(6)]
        self.assertEqual([program.wait(timeout=300) for program in running], [0] * 6)
        self.lab.agree([f"w{w}-kept{i}" for w in range(6) for i in range(1, count + 1)], self.folder, 10)

    def test_a_cut_leaves_siblings(self) -> None:
        """Writes one file on both sides of a cut. Both versions must be there; then one is chosen."""
        write(self.path(1, "report.txt"), "before\n")
        self.lab.hold({"report.txt": "before\n"}, self.folder)
        self.lab.cut(3)
        for host in (1, 3):
            write(self.path(host, "report.txt"), f"by {host}\n" * 5000)
            os.mkdir(self.path(host, "d"))
            write(self.path(host, "d", f"from{host}"), "")
        self.lab.heal()
        wait_until(lambda: all(len(self.lab.names(h, self.folder)) == 3 for h in self.lab.each()), 5, "d and two files")
        self.lab.agree(["from1", "from3"], self.folder + "/d")
        sibling = next(n for n in self.lab.names(2, self.folder) if e2e.SIBLING.match(n))
        self.assertEqual(self.lab.conflicts(2, self.folder)[0], 1)
        chosen = read(self.path(2, sibling))
        os.rename(self.path(2, sibling), self.path(2, "report.txt"))
        e2e.must("rm", "-r", self.path(2, "d"))
        self.lab.hold({"report.txt": chosen}, self.folder)
        self.assertEqual(self.lab.conflicts(1, self.folder), (0, ""))

    def test_a_daemon_is_killed_and_a_host(self) -> None:
        """Kills a daemon. Its mount must go on through another host, and closed files must be there after the
        restart."""
        write(self.path(2, "before"), b"b" * LARGE)
        self.lab.lab("kill", 2, "--daemon")
        write(self.path(2, "meanwhile"), b"m" * 100_000)
        self.lab.lab("start", 2)
        self.lab.lab("kill", 2)
        write(self.path(1, "after"), "a")
        self.lab.lab("start", 2)
        self.lab.hold({"before": b"b" * LARGE, "meanwhile": b"m" * 100_000, "after": "a"}, self.folder, 20)


if __name__ == "__main__":
    e2e.main()
