"""Tests a host whose disk stands still: programs wait and go on, and those that are killed end and destroy nothing."""
import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator

import lab as e2e
from hosts import SHARED, Hosts
from joining import ATTENTION, UNREACHABLE, Joining
from lab import SLACK, read, wait_until, write

DATA = "/var/lib/kinfs"
STALL_S = 14  # longer than the deadline of a call
LARGE = os.urandom(3 << 20)
# Syncs wait while a file exists. Reads and writes go on, as they do on a real disk while there is memory.
HELD_SYNCS = b"""
#include <sys/syscall.h>
#include <unistd.h>
static int held(long call, int fd) {
  while (access("/run/stall", F_OK) == 0) usleep(20000);
  return syscall(call, fd);
}
int fsync(int fd) { return held(SYS_fsync, fd); }
int fdatasync(int fd) { return held(SYS_fdatasync, fd); }
"""
COMMITS = """python3 -c "
import sqlite3
base = sqlite3.connect('db/base')
for number in range(3):
    base.execute('insert into rows values (?)', (number,))
    base.commit()" """


class StalledDisk(Joining):
    mount = "kinfs mount"

    def setUp(self) -> None:
        self.hosts = Hosts(2, disk_mib=1024)
        self.addCleanup(self.hosts.end)
        self.host, self.other = self.hosts.all

    def shell(self, script: str) -> str:
        return self.host.must("sh", "-ec", f"cd {SHARED}; {script}")

    def start(self, script: str) -> subprocess.Popen[bytes]:
        """The shell prints its number, and then runs the script in SHARED."""
        program = subprocess.Popen([*self.host.enter, "sh", "-ec", f"echo $$; cd {SHARED}; {script}"],
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(program.stdout.close)
        program.number = program.stdout.readline().decode().strip()
        return program

    def succeed(self, programs: list[subprocess.Popen[bytes]]) -> None:
        ends = [(program.communicate(timeout=30 * SLACK)[0], program.returncode) for program in programs]
        self.assertEqual(ends, [(b"", 0)] * len(programs))

    def mount_again(self) -> None:
        self.host.must("sh", "-ec", f"kinfs umount {SHARED}; {self.mount} home {SHARED}")

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        self.host.must("fsfreeze", "--freeze", DATA)
        try:
            yield
        finally:
            self.host.must("fsfreeze", "--unfreeze", DATA)

    def restart_daemon(self, *environment: str) -> None:
        self.host.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not self.host.pids("kinfsd"), 20, "kinfsd has ended")
        self.host.kill("kinfsd")
        self.host.must("env", *environment, "sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null &")
        wait_until(lambda: self.host.run("kinfs", "status").returncode != UNREACHABLE, 30, self.host.log)


class Waiting(StalledDisk):
    def outlast(self, stall: contextlib.AbstractContextManager[None]) -> None:
        write(self.host.path("/srv/large"), LARGE)
        self.shell("mkdir a b c d e db; cp /srv/large c/old; echo first >d/log; echo text >e/from; "
                   """python3 -c "import sqlite3; sqlite3.connect('db/base').execute('create table rows (n)')" """)
        with stall:
            programs = [self.start(script) for script in (
                "dd if=/srv/large of=a/saved bs=1M conv=fsync status=none", "cp /srv/large b/copied; sync b/copied",
                "cmp /srv/large c/old", "echo second >>d/log; sync d/log", "mv e/from e/to; mkdir e/new; sync e",
                COMMITS)]
            time.sleep(STALL_S)  # tidy: allow sleep, the length of the fault
            self.assertIsNone(programs[0].poll(), programs[0].poll() and programs[0].stdout.read())
        self.succeed(programs)
        self.assertEqual(self.shell("cmp /srv/large a/saved; cmp /srv/large b/copied; cat d/log; ls a b d e db"),
                         "first\nsecond\na:\nsaved\n\nb:\ncopied\n\nd:\nlog\n\ndb:\nbase\n\ne:\nnew\nto\n")
        self.assertEqual(self.shell("""python3 -c "import sqlite3; """
                                    """print(*sqlite3.connect('db/base').execute('select * from rows'))" """),
                         "(0,) (1,) (2,)\n")

    def test_the_only_host(self) -> None:
        self.init(self.host, "--mount", SHARED)
        self.outlast(self.frozen())

    def test_a_laptop(self) -> None:
        self.init(self.other)
        self.join(self.host, self.invite(self.other), "--mount", SHARED, "--roaming")
        self.host.must("kinfs", "sync")
        self.outlast(self.frozen())

    def test_a_near_host_that_reaches_no_other(self) -> None:
        self.two_near_hosts()
        self.hosts.cut(self.other)
        self.outlast(self.frozen())

    def test_only_the_syncs_stand_still(self) -> None:
        @contextlib.contextmanager
        def held() -> Iterator[None]:
            write(self.host.path("/run/stall"), "")
            yield
            os.remove(self.host.path("/run/stall"))
        self.init(self.host, "--mount", SHARED)
        self.host.must("cc", "-shared", "-fPIC", "-x", "c", "-", "-o", "/srv/held.so", stdin=HELD_SYNCS)
        self.restart_daemon("LD_PRELOAD=/srv/held.so", "ASAN_OPTIONS=verify_asan_link_order=0")
        self.outlast(held())

    def test_a_daemon_that_starts_slowly_after_a_crash(self) -> None:
        @contextlib.contextmanager
        def starting() -> Iterator[None]:
            self.host.kill("kinfsd")
            with self.frozen():
                self.host.must("sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null &")
                yield
        self.init(self.host, "--mount", SHARED)
        self.outlast(starting())

    def two_near_hosts(self) -> None:
        self.init(self.other, "--mount", SHARED)
        self.join(self.host, self.invite(self.other), "--mount", SHARED)
        self.host.must("kinfs", "sync")
        self.mount_again()  # it learns of the other host

    def test_a_near_host_goes_on_through_another(self) -> None:
        self.two_near_hosts()
        with self.frozen():
            began = time.monotonic()
            self.shell("echo one >>log; echo two >>log; sync log")
            self.assertLess(time.monotonic() - began, 5 * SLACK)
        self.host.must("kinfs", "sync")
        self.assertEqual(self.shell("ls; cat log"), "log\none\ntwo\n")

    def test_a_stopped_daemon_is_not_waited_for(self) -> None:
        self.init(self.host, "--mount", SHARED)
        self.host.signal(signal.SIGSTOP, "kinfsd")
        self.assertNotEqual(self.host.run("mkdir", SHARED + "/new", timeout=30).returncode, 0)

    def test_status_names_the_disk_and_the_watchdog_is_calmed(self) -> None:
        self.init(self.host, "--mount", SHARED)
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(self.host.path("/run/notify"))
        self.restart_daemon("NOTIFY_SOCKET=/run/notify", "WATCHDOG_USEC=9000000")
        with self.frozen():
            program = self.start("mkdir new")
            time.sleep(1)  # tidy: allow sleep, the daemon runs into the disk
            self.says(self.host.run("kinfs", "status"), UNREACHABLE, "waits for its disk")
            self.assertIsNone(program.poll())
            self.host.must("kill", "-9", program.number)  # the watchdog must not depend on programs that wait
            program.wait(timeout=5 * SLACK)
            self.host.signal(signal.SIGSTOP, "mount.kinfs")
            systemd.settimeout(1)
            with contextlib.suppress(TimeoutError):
                while True:
                    systemd.recv(100)
            systemd.settimeout(9)
            self.assertEqual([systemd.recv(100), systemd.recv(100)], [b"WATCHDOG=1"] * 2)


class Killing(StalledDisk):
    mount = "mount.kinfs -o writethrough"  # or the queue would answer some of these calls

    def setUp(self) -> None:
        super().setUp()
        self.init(self.host, "--mount", SHARED)
        self.mount_again()

    def kill_while_waiting(self, *scripts: str) -> None:
        """Each script must end with the `exec` of a program that waits for the daemon."""
        programs = [self.start(script) for script in scripts]
        time.sleep(1.5)  # tidy: allow sleep, a program that does not wait would end
        self.assertEqual([program.poll() for program in programs], [None] * len(programs))
        self.host.must("kill", "-9", *(program.number for program in programs))
        wait_until(lambda: None not in [program.poll() for program in programs], 4,
                   lambda: [program.args[-1] for program in programs if program.poll() is None])

    def test_each_call_ends(self) -> None:
        calls = ["mkdir new", "rm file", "rmdir folder", "mv file other", "ln file other", "ln -s file other",
                 "mkfifo other", "chmod 600 file", "truncate -s 1 file", "setfattr -n user.note -v 1 file",
                 "cp /etc/passwd file", "cp /etc/passwd other", "flock file sync file", "cat file", "ls folder",
                 "stat absent",
                 """python3 -c "import signal; f = open('file', 'a'); f.write('x'); f.flush(); signal.pause()" """]
        self.shell("".join(f"mkdir -p {n}/folder; echo text >{n}/file; " for n in range(len(calls))))
        self.mount_again()
        self.shell("ls -l")
        with self.frozen():
            self.kill_while_waiting("exec mkdir first")
            self.kill_while_waiting(*(f"cd {number}; exec {call}" for number, call in enumerate(calls)))
        self.shell("timeout 20 flock 12/file true; ls -lR; rm -r *")
        self.host.must("kinfs", "umount", SHARED)

    def test_a_program_with_many_unsaved_files_ends(self) -> None:
        self.host.must("mkfifo", "/run/go")
        program = self.start("""exec python3 -c "
import os, signal
files = [os.open(f'file{number}', os.O_WRONLY | os.O_CREAT) for number in range(40)]
open('/run/go').read()
for file in files: os.write(file, b'text')
print(flush=True)
signal.pause()" """)
        wait_until(lambda: os.path.exists(self.on(self.host, "file39")), 10, "the files are open")
        with self.frozen():
            write(self.host.path("/run/go"), "")
            program.stdout.readline()
            self.host.must("kill", "-9", program.number)
            program.wait(timeout=4 * SLACK)
        self.mount_again()
        self.assertEqual(self.shell("cat *"), "text" * 40)

    def test_the_call_of_a_killed_program_undoes_no_later_save(self) -> None:
        for killed in ("rm file", "mv file other", "mv draft file", "truncate -s 1 file", "cp draft file"):
            with self.subTest(killed):
                self.shell("rm -rf *; mkdir a; echo old >a/file; echo draft >a/draft; sync a/*")
                with self.frozen():
                    self.kill_while_waiting(f"cd a; exec {killed}")
                    later = self.start("echo later >a/file; sync a/file")
                    time.sleep(1)  # tidy: allow sleep, it comes to wait too
                self.succeed([later])
                self.assertEqual(read(self.on(self.host, "a/file")), b"later\n")
                shown = self.shell("grep -r . | sort")
                self.mount_again()
                self.assertEqual(self.shell("grep -r . | sort"), shown)
                self.assertIn("a/file:later\n", shown)


class ReadOnly(StalledDisk):
    def test_the_disk_is_named_and_can_be_read(self) -> None:
        host = self.host
        host.must("mount", "-o", "remount,errors=remount-ro", DATA)
        self.init(host, "--mount", SHARED)
        self.shell("echo old >note; sync note")
        disk = os.path.basename(host.must("findmnt", "-no", "SOURCE", DATA).split()[-1])
        write(f"/sys/fs/ext4/{disk}/trigger_fs_error", "a test")
        wait_until(lambda: host.run("touch", DATA + "/probe").returncode != 0, 10, "the disk is read-only")
        self.assertNotEqual(host.run("dd", "if=/etc/hostname", f"of={SHARED}/new", "conv=fsync").returncode, 0)
        self.says(host.run("kinfs", "status"), ATTENTION, "has become read-only", "dmesg")
        self.assertEqual(self.shell("cat note"), "old\n")
        host.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not host.pids("kinfsd"), 20, "the daemon ends")
        self.assertNotIn("Assertion", host.log())
        said = self.says(host.run("env", "-u", "INVOCATION_ID", "kinfsd"), None, "Read-only file system", "dmesg")
        self.assertNotIn("ReadWritePaths", said)


if __name__ == "__main__":
    e2e.main()
