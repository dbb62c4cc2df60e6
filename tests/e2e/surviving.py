"""Tests what may happen to a mount: crashes, lazy unmounts, bind mounts, a late daemon, and the flags of mount(8).
`kinfs status` must tell the truth about it. One host in its own namespaces, with an /etc/fstab of its own."""
import contextlib
import ctypes
import os
import signal
import subprocess
import threading
import unittest

import lab as e2e
from hosts import SHARED, Hosts
from lab import SLACK, program, read, wait_until, write

DONE, ATTENTION, USAGE, UNREACHABLE, REFUSED, INTERNAL = range(6)


class Surviving(unittest.TestCase):
    def setUp(self):
        self.hosts = Hosts(1)
        self.addCleanup(self.hosts.end)
        self.host = self.hosts[1]
        # mount(8) finds its helpers in /sbin.
        self.host.must("sh", "-c", f"mkdir /srv/sbin && ln -s {program('mount.kinfs')} /srv/sbin && touch /srv/fstab &&"
                       "mount -t overlay none -o lowerdir=/srv/sbin:/sbin /sbin && mount --bind /srv/fstab /etc/fstab")
        self.line = self.host.must("kinfs", "init", "--mount", SHARED).split("/etc/fstab:\n")[1].splitlines()[0]

    def says(self, command, code, *words):
        done = self.host.run("sh", "-c", command, timeout=20)
        text = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, code, text)
        for word in words:
            self.assertIn(word, text)

    def on(self, name):
        return self.host.path(f"{SHARED}/{name}")

    def is_mounted(self):
        return f" {SHARED} fuse.kinfs " in read(f"/proc/{self.host.pid}/mounts").decode()

    def server(self):
        """Returns the process that serves the only mount. The guardian has one thread."""
        return wait_until(lambda: next((p for p in self.host.pids("mount.kinfs")
                                        if len(os.listdir(f"/proc/{p}/task")) > 1), None), 10, "a process serves")

    def works(self):
        write(self.on("probe"), "works")
        return True

    def unmount(self):
        self.says(f"kinfs umount {SHARED}", DONE)
        wait_until(lambda: not self.host.pids("mount.kinfs"), 10, "both processes have ended")

    def mount_states(self):
        return {m["directory"]: m["state"] for m in self.host.status()["mounts"]}

    def test_a_crash_on_any_thread_is_taken_over(self):
        ends = threading.Event()

        def work(worker):
            while not ends.is_set():
                with contextlib.suppress(OSError):  # a call that was under way
                    write(self.on(f"file{worker}"), "data")
                    os.unlink(self.on(f"file{worker}"))
        for worker in [threading.Thread(target=work, args=[i]) for i in range(3)]:
            worker.start()
            self.addCleanup(worker.join)
        self.addCleanup(ends.set)
        for number, thread in ((signal.SIGSEGV, 0), (signal.SIGABRT, -1), (signal.SIGSEGV, -2), (signal.SIGABRT, -3)):
            server = self.server()
            threads = sorted(map(int, os.listdir(f"/proc/{server}/task")))
            self.assertEqual(ctypes.CDLL(None).tgkill(server, threads[thread], number), 0)
            wait_until(lambda: server not in self.host.pids("mount.kinfs"), 10, "the process has died")
            wait_until(self.works, 10, "the mount works again")

    def test_a_crash_closes_the_connection_before_the_kernel_ends_the_threads(self):
        """Newer kernels recover without that, so this looks at the order of the calls."""
        server = self.server()
        notices = max(map(int, os.listdir(f"/proc/{server}/task")))  # it has descriptors of its own
        with subprocess.Popen(["strace", "-e", "close_range", "-p", str(server)], stderr=subprocess.PIPE) as trace:
            self.assertIn(b"attached", trace.stderr.readline())
            ctypes.CDLL(None).tgkill(server, notices, signal.SIGABRT)
            self.assertRegex(trace.communicate(timeout=10 * SLACK)[1].decode(),
                             r"(?s)close_range\(0, 4294967295, 0\) += 0.*killed by SIGABRT")

    def test_sigterm_after_a_lazy_unmount_leaves_the_next_mount(self):
        for is_taken_over in (False, True):
            if is_taken_over:
                first = self.server()
                os.kill(first, signal.SIGKILL)
                wait_until(lambda: first not in self.host.pids("mount.kinfs") and self.works(), 10, "a takeover")
            old, server = self.host.pids("mount.kinfs"), self.server()
            with contextlib.suppress(OSError), open(self.on("held"), "wb", buffering=0) as held:  # closing fails
                held.write(b"written before")
                self.says(f"umount -l {SHARED} && kinfs mount home {SHARED}", DONE)
                os.kill(server, signal.SIGTERM)
                wait_until(lambda: not set(old) & set(self.host.pids("mount.kinfs")), 10, "the old mount has ended")
            self.assertTrue(self.is_mounted())
            wait_until(lambda: read(self.on("held")) == b"written before", 5, "the old mount has published")

    def test_umount_returns_although_a_bind_mount_exists(self):
        self.says(f"mkdir /srv/bound {SHARED}/part && mount --bind {SHARED}/part /srv/bound", DONE)
        self.says(f"kinfs umount {SHARED}", DONE, "still mounted at /srv/bound")
        self.assertFalse(self.is_mounted())
        self.says("echo later > /srv/bound/file && kinfs umount /srv/bound", DONE)
        self.assertEqual(self.host.pids("mount.kinfs"), [])
        self.assertEqual([n for n in os.listdir(self.host.path("/run")) if n.startswith("kinfs-")], [])
        self.says(f"kinfs mount home {SHARED} && cat {SHARED}/part/file", DONE, "later")
        # A container has a copy of each mount.
        self.says("unshare -m sleep 600 >/dev/null 2>&1 & "
                  'until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.05; done', DONE)
        self.says(f"kinfs umount {SHARED}", DONE, "in the namespace of process")

    def test_the_fstab_line_needs_no_network_and_waits_for_the_daemon(self):
        write(self.on("file"), "kept")
        self.unmount()
        self.host.kill("kinfsd")
        self.host.must("ip", "link", "set", "eth0", "down")
        self.assertNotIn("_netdev", self.line)
        write(self.host.path("/srv/fstab"), self.line + "\n")
        self.says(f"mount -o wait=01 {SHARED}", UNREACHABLE, "waiting up to 1 s", "no kinfsd listens")
        self.says(f"mount -o wait=0x1 {SHARED}", USAGE, "number of seconds")
        with subprocess.Popen(self.host.enter + ["mount", "-a"], stderr=subprocess.PIPE) as mount:
            self.assertIn(b"waiting up to 30 s", mount.stderr.readline())
            self.says("kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null &", DONE)
            self.assertEqual(mount.wait(timeout=20 * SLACK), DONE)
        self.assertEqual(read(self.on("file")), b"kept")

    def test_f_is_fake_for_mount_and_foreground_for_a_person(self):
        self.unmount()
        write(self.host.path("/srv/fstab"), self.line + "\n")
        self.says(f"mount -fa && mount -fav && mount.kinfs home {SHARED} -f -n -o rw", DONE)
        self.says(f"mount -f -o nosuch {SHARED}", USAGE, "nosuch")
        self.assertEqual((self.is_mounted(), self.host.pids("mount.kinfs")), (False, []))
        with subprocess.Popen(self.host.enter + [program("mount.kinfs"), "home", SHARED, "-f", "-o", "rw"],
                              stderr=subprocess.PIPE) as person:
            self.assertIn(b"home mounted at", person.stderr.readline())
            self.assertTrue(self.works())
            self.assertIsNone(person.poll())
            self.unmount()
            self.assertEqual(person.wait(timeout=10 * SLACK), DONE)

    def test_mount_in_another_namespace(self):
        self.unmount()
        self.says("unshare -m sleep 600 >/dev/null 2>&1 & "
                  'until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.05; done; '
                  f"mount -N $! -t kinfs home {SHARED} && cat /proc/$!/mounts", DONE, f"{SHARED} fuse.kinfs")
        self.assertFalse(self.is_mounted())
        self.says(f"mount.kinfs home {SHARED} -N /srv/fstab", REFUSED, "cannot enter the mount namespace")

    def test_status_about_a_mount_that_has_failed(self):
        self.says("kinfs status -v", DONE, f"mount             {SHARED}\n", "Your files have only one copy")
        server = self.server()
        os.kill(server, signal.SIGSTOP)
        self.says("kinfs status", ATTENTION, f"- the mount {SHARED} does not answer")
        self.host.kill("mount.kinfs")
        self.says("kinfs status", ATTENTION, f"- the mount {SHARED} has failed", f"umount -l {SHARED}")
        self.assertEqual((self.host.status()["safe"], self.mount_states()), (False, {SHARED: "dead"}))
        self.says(f"umount -l {SHARED} && kinfs status", DONE)
        write(self.host.path("/srv/fstab"), f"{self.line}\nhome /srv/other kinfs socket=/srv/other.sock 0 0\n"
                                            "home /srv/seldom kinfs noauto 0 0\n")
        write(self.on("in the way"), "")
        self.says("kinfs status", ATTENTION, f"{SHARED} is not mounted, so files that are put there are not shared")
        self.assertEqual(self.mount_states(), {SHARED: "missing"})
        os.unlink(self.on("in the way"))
        self.says(f"mount {SHARED} && kinfs status", DONE)
        self.assertEqual(self.mount_states(), {SHARED: "up"})

    def test_status_about_an_automount_that_has_failed(self):
        """The automount is real; a script stands in for systemctl."""
        self.unmount()
        write(self.host.path("/srv/fstab"), self.line + "\n")
        os.mkdir(self.host.path("/srv/bin"))
        write(self.host.path("/srv/bin/systemctl"), f'#!/bin/sh\n[ "$*" = "is-failed {SHARED}" ] && cat /srv/state\n')
        self.says("chmod 755 /srv/bin/systemctl && mount -t overlay none -o lowerdir=/srv/bin:/usr/bin /usr/bin", DONE)
        if self.host.run("mount", "-t", "autofs", "-o", "fd=1,pgrp=1,direct", "systemd-1", SHARED).returncode != 0:
            self.skipTest("no automounts here")
        self.says("kinfs status -v", DONE, f"{SHARED}, at the first access")
        write(self.host.path("/srv/state"), "failed\n")
        self.says("kinfs status", ATTENTION, "could not be mounted at the last access")
        self.assertEqual(self.mount_states(), {SHARED: "failed"})


if __name__ == "__main__":
    e2e.main()
