"""Tests `kinfs notify` on a private D-Bus, as a user without access to the daemon's socket."""
import glob
import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
import urllib.request

import lab as e2e
import notice_server
from conflicts import BERT, ConflictTest
from copies import MIB, rot
from lab import must, read, run, wait_until, write

HERE = os.path.dirname(os.path.abspath(__file__))
USER = 65534  # D-Bus admits only a user who has a name
BUS = """<busconfig><type>session</type><listen>unix:path={}/bus</listen><auth>EXTERNAL</auth>
<policy context="default"><allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>
</policy></busconfig>"""


class OnADesktop(ConflictTest):
    hosts = 2
    options = ("--roaming",)

    def start(self, *command, **options):
        process = self.enterContext(subprocess.Popen(command, env=self.env, **options))
        self.addCleanup(process.terminate)
        return process

    def setUp(self):
        super().setUp()
        self.home = tempfile.mkdtemp(dir=self.lab.directory)
        os.chmod(self.home, 0o777)
        self.env = {"HOME": self.home, "PATH": f"{self.home}:/usr/bin",
                    "DBUS_SESSION_BUS_ADDRESS": f"unix:path={self.home}/bus"}
        write(self.home + "/bus.conf", BUS.format(self.home))
        self.start("dbus-daemon", "--nofork", f"--config-file={self.home}/bus.conf", stderr=subprocess.DEVNULL)
        wait_until(lambda: os.path.exists(self.home + "/bus"), 10, "the bus is there")
        self.desktop = self.start("/usr/bin/python3", notice_server.__file__, stdin=subprocess.PIPE,
                                  stdout=self.enterContext(open(self.home + "/shown", "wb")))
        self.notice("ready")
        self.log_in()

    def log_in(self, **options):
        # A desktop has the mount of one host.
        script = f"umount -l {self.lab.at(2)}; exec setpriv --reuid={USER} --regid={USER} --clear-groups \"$@\""
        self.notify = self.start("unshare", "--mount", "sh", "-c", script, "sh",
                                 self.for_users, "notify", "--every", "1", **options)

    def log_out(self):
        self.notify.terminate()
        self.notify.wait()

    def shown(self, words=""):
        return [one for one in map(json.loads, read(self.home + "/shown").splitlines())
                if words in one["title"] + one["text"]]

    def notice(self, words):
        wait_until(lambda: self.shown(words), 40, lambda: f"{words} in {self.shown()}")
        return self.shown(words)[0]

    def sync(self):
        for host in (2, 1):
            must(e2e.program("kinfs"), "sync", self.path(host))

    def private_folder(self):
        os.mkdir(self.path(1, "private"), 0o700)
        os.chown(self.path(1, "private"), BERT, BERT)

    def make_conflicts(self, *names):
        self.cut(2)
        for host in (1, 2):
            self.fill(host, names, f"by host{host}")
        self.heal()


class Conflicts(OnADesktop):
    def test_each_conflict_that_the_user_may_see_is_told_once(self):
        self.private_folder()
        self.make_conflicts("private/secret", "<b>plan & more")
        first = self.notice("&lt;b&gt;plan &amp; more")
        self.assertEqual(first["title"], "A file has a conflict")
        wait_until(lambda: os.path.exists(self.home + "/.local/state/kinfs/notify/told"), 10, "the notice is noted")
        self.log_out()
        self.log_in()
        self.make_conflicts("second")
        self.notice("second")
        self.assertEqual((len(self.shown("plan")), self.shown("secret")), (1, []))
        self.assertNotIn(b"plan", read(self.home + "/.local/state/kinfs/notify/told"))
        again = run("setpriv", f"--reuid={USER}", self.for_users, "notify", env=self.env)
        self.assertIn(b"is running for this user already", again.stderr)

        write(self.home + "/xdg-open", '#!/bin/sh\necho "$PPID $1" > ~/link.new; mv ~/link.new ~/link\n')
        os.chmod(self.home + "/xdg-open", 0o755)
        self.desktop.stdin.write(b"%d\n" % self.notice("second")["number"])
        self.desktop.stdin.flush()
        wait_until(lambda: os.path.exists(self.home + "/link"), 20, "a click opens the page")
        server, link = read(self.home + "/link").decode().split()
        self.addCleanup(os.kill, int(server), signal.SIGTERM)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(link + "api/conflicts") as answer:
            self.assertIn(b"second", answer.read())

    def test_a_repository_is_told_in_the_words_of_git(self):
        def commit(host):
            for line in ("init -qb main", f"-c user.name=a -c user.email=a commit -q --allow-empty -m {host}"):
                must("setpriv", f"--reuid={USER}", "git", *line.split(), cwd=self.path(host, "app"), env=self.env)
        os.mkdir(self.path(1, "app"))
        os.chown(self.path(1, "app"), USER, USER)
        commit(1)
        self.cut(2)
        for host in (1, 2, 2):
            commit(host)
        self.heal()
        self.notice("app/.git: main has 2 commits of host2 and 1 of host1")

    def test_without_a_desktop_it_says_so(self):
        self.assertIn(b"D-Bus of a desktop session", run(self.for_users, "notify", env={"HOME": self.home}).stderr)
        for entry in glob.glob(HERE + "/../../packaging/desktop/*.desktop"):
            self.assertEqual(must("desktop-file-validate", entry), b"")


class SilentMounts(OnADesktop):
    def test_a_mount_that_does_not_answer_is_named_once(self):
        self.log_out()
        for host in (1, 2):  # else the mount goes on through the other daemon
            self.lab.lab("kill", host, "--daemon")
        wait_until(lambda: not os.path.exists(self.lab.at(1)), 60, "the kernel has forgotten the top's attributes")
        self.log_in(stderr=self.enterContext(open(self.home + "/said", "wb")))
        complaint = f"no notices for {self.lab.at(1)} until it answers".encode()
        wait_until(lambda: complaint in read(self.home + "/said"), 40, lambda: read(self.home + "/said"))
        for host in (1, 2):
            self.lab.lab("start", host)
        self.make_conflicts("afterwards")
        self.notice("afterwards")
        self.assertEqual(read(self.home + "/said").count(complaint), 1)


class MassChanges(OnADesktop):
    def test_a_mass_change_names_its_undo(self):
        self.private_folder()
        for folder in ("private/letters", "photos"):
            self.fill(1, [f"{folder}/{number}" for number in range(120)], "dear")
        self.sync()
        shutil.rmtree(self.path(2, "photos"))
        told = self.notice("Many files were changed")
        for words in ("host2", "/photos", "kinfs restore"):
            self.assertIn(words, told["text"])
        shutil.rmtree(self.path(2, "private/letters"))
        self.make_conflicts("later")
        self.notice("later")
        self.assertEqual(self.shown("letters"), [])


class Losses(OnADesktop):
    def test_a_lost_file_is_told(self):
        self.private_folder()
        films = {name: os.urandom(MIB) for name in ("wedding", "private/secret")}
        for name, data in films.items():
            write(self.path(1, name), data)
            must("sync", self.path(1, name))
        self.sync()
        for data in films.values():
            for host in (1, 2):
                rot(self.lab, host, data)
        for host in (1, 2):
            self.lab.kinfs(host, "scrub")
        self.assertEqual(self.notice("wedding")["title"], "A file is at risk")
        self.assertEqual(self.shown("secret"), [])


class Backups(OnADesktop):
    @unittest.skipIf(e2e.SANITIZED, "a sanitizer's library must be the first, and libfaketime would be")
    def test_an_overdue_backup_is_told_without_its_place(self):
        settings = {**os.environ, "XDG_CONFIG_HOME": self.home + "/root", "XDG_STATE_HOME": self.home + "/root"}
        library = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0]
        must("cp", e2e.program("mount.kinfs"), os.path.dirname(self.for_users))  # for the backup's private mount
        done = run("unshare", "--mount", "sh", "-c", 'mount -t tmpfs none ~root; exec "$@"', "sh", "env",
                   f"LD_PRELOAD={library}", "FAKETIME=-3d", "NO_FAKE_STAT=1", "FAKETIME_DONT_FAKE_MONOTONIC=1",
                   self.for_users, "--socket", self.lab.state("host1", "kinfsd.sock"),
                   "backup", "--daily", os.path.expanduser("~root/vault"), env=settings)
        self.assertIn(b"The backup has", done.stdout, done.stderr)
        self.assertIn("the daily backup of host1 is overdue", self.notice("The backup is overdue")["text"])
        self.assertEqual(self.shown("vault"), [])


if __name__ == "__main__":
    e2e.main()
