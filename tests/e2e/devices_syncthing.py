"""Tests the recipe for phones in kinfs-devices(7). A second Syncthing on a plain disk stands in for each device."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import signal
import socket
import subprocess
from xml.etree import ElementTree

import lab as e2e
from devices import GatewayTest, as_user, example, files_in
from hosts import SHARED
from lab import SLACK, read, wait_until, write
from syncthing import syncthing_config

PASSWORD = "A-LONG-PASSWORD"


class Syncthing:
    """A Syncthing that anna runs on a host."""

    def __init__(self, host):
        self.host, self.address = host, f"{host.address}:22000"
        self.id = host.must(*as_user("anna", "syncthing generate --home st --no-default-folder --skip-port-probing "
                                             ">&2; syncthing --home st --device-id")).strip()

    def start(self, other, folder, device=None):
        """Shares the XML element `folder` with `other`. `device` has further settings for `other`."""
        config = ElementTree.fromstring(syncthing_config("", self.address, {other.id: other.address}))
        for tag in ("folder", "gui"):
            config.remove(config.find(tag))
        config.append(folder)
        config.find("device").extend([] if device is None else device)
        config.append(ElementTree.XML('<gui enabled="true"><address>/srv/anna/api</address><apikey>key</apikey></gui>'))
        ElementTree.SubElement(config.find("options"), "autoUpgradeIntervalH").text = "0"
        write(self.host.path("/srv/anna/st/config.xml"), ElementTree.tostring(config))
        self.host.must(*as_user("anna", "STMONITORED=yes syncthing serve --home st --no-browser >log 2>&1 &"))
        wait_until(lambda: self.ask("GET", "system/ping"), 30, self.log)

    def ask(self, method, path):
        """Returns the answer of the REST API; None for an error."""
        with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(60 * SLACK)
            connection.sock.connect(self.host.path("/srv/anna/api"))
            connection.request(method, "/rest/" + path, headers={"X-API-Key": "key"})
            answer = connection.getresponse()
            return json.loads(answer.read() or "true") if answer.status == 200 else None

    def scan(self, folder):
        wait_until(lambda: self.ask("POST", "db/scan?folder=" + folder), 30, self.log)

    def log(self):
        return read(self.host.path("/srv/anna/log")).decode()[-1500:]


class SyncthingTest(GatewayTest):
    """Shares the example's folder FOLDER with the device, whose own folder has the type TYPE."""
    TYPE = "sendreceive"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.gateway, cls.other = Syncthing(cls.server), Syncthing(cls.device)
        examples = ElementTree.fromstring(example("syncthing.xml"))
        folder = examples.find(f"folder[@id='{cls.FOLDER}']")
        device = examples.find(f"device[@id='{folder.find('device').get('id')}']")
        folder.find("device").set("id", cls.other.id)
        cls.gateway.start(cls.other, folder, device)
        cls.other.start(cls.gateway, ElementTree.XML(
            f'<folder id="{cls.FOLDER}" path="/srv/anna/{cls.FOLDER}" type="{cls.TYPE}" ignorePerms="true" '
            f'fsWatcherEnabled="true" fsWatcherDelayS="1"><device id="{cls.gateway.id}"/>'
            '<maxConflicts>10</maxConflicts></folder>'))
        cls.gateway.scan(cls.FOLDER)

    def setUp(self):
        self.folder = f"{self.FOLDER}/{self.id().rsplit('.test_', 1)[-1]}"
        self.server.must(*as_user("anna", f"mkdir {SHARED}/{self.folder}"))
        self.sync()
        self.there = self.device.path(f"/srv/anna/{self.folder}")

    def on_the_device(self, script):
        self.device.must(*as_user("anna", f"cd {self.folder}; {script}"))
        self.other.scan(self.FOLDER)

    def wait_for_the_device(self):
        wait_until(lambda: files_in(self.there) == files_in(self.on(self.desktop)), 60,
                   lambda: f"{files_in(self.there)} is {files_in(self.on(self.desktop))}\n{self.gateway.log()}")


class Phone(SyncthingTest):
    FOLDER = "phone"

    def everywhere(self, name, *contents):
        self.expect(name, *contents, tops=(self.on(self.server), self.on(self.desktop), self.there))

    def test_edits_across_a_cut(self):
        self.work(self.desktop, "for name in both all removed kept; do printf first >$name.txt; done")
        self.wait_for_the_device()
        self.cut()
        self.other.ask("POST", "system/pause")
        self.on_the_device("rm removed.txt; for name in both all new kept; do printf phone >$name.txt; done")
        self.work(self.server, "printf server >all.txt")
        self.work(self.desktop, "rm kept.txt; for name in both all new removed; do printf desktop >$name.txt; done")
        self.other.ask("POST", "system/resume")
        for name, contents in {"both": ["phone"], "all": ["phone", "server"], "new": ["phone"], "kept": ["phone"],
                               "removed": []}.items():
            self.expect(name, *contents, tops=[self.on(self.server), self.there])
        self.heal()
        for name, contents in {"both": ["desktop", "phone"], "all": ["desktop", "phone", "server"],
                               "new": ["desktop", "phone"], "kept": ["phone"], "removed": ["desktop"]}.items():
            self.everywhere(name, *contents)

        # The phone settles a conflict.
        (sibling,) = (name for name in os.listdir(self.there) if name.startswith("both.+"))
        chosen = read(f"{self.there}/{sibling}").decode()
        self.on_the_device(f"mv {sibling} both.txt")
        self.everywhere("both", chosen)

    def test_a_save_on_the_phone_makes_a_new_file(self):
        self.work(self.desktop, "printf first >notes; chmod 600 notes; setfattr -n user.stars -v 5 notes")
        self.wait_for_the_device()
        self.on_the_device("printf phone >notes")
        self.everywhere("notes", "phone")
        self.assertEqual(os.stat(self.on(self.desktop, "notes")).st_mode & 0o777, 0o644)
        self.assertEqual(os.listxattr(self.on(self.desktop, "notes")), [])

    def test_a_removal_on_the_phone_is_undone(self):
        self.work(self.desktop, "mkdir photos; printf one >photos/1; printf two >photos/2")
        self.wait_for_the_device()
        self.on_the_device("rm -r photos")
        wait_until(lambda: not os.listdir(self.on(self.desktop)), 30, self.gateway.log)
        self.desktop.must("kinfs", "restore", f"{SHARED}/{self.folder}/photos")
        wait_until(lambda: files_in(self.there) == {"photos/1": b"one", "photos/2": b"two"}, 30, self.gateway.log)


class Faults(SyncthingTest):
    """A scan walks the folder, and then looks for each known file, to find the removed ones. A fault lasts from the
    first to the last file of one pass. So the mount is back when Syncthing checks its marker, .stfolder."""
    FOLDER = "phone"

    def setUp(self):
        super().setUp()
        self.work(self.desktop, "mkdir m; for name in a b m/1 m/2 y z; do printf $name >$name; done")
        self.sync()
        self.gateway.scan("phone")  # its watches have ended with the first mount
        self.wait_for_the_device()
        self.files = files_in(self.there)

    def scan_in_steps(self):
        """Scans, and yields "a" or "z" while Syncthing stands still after a look at that file."""
        (pid,), log = self.server.pids("syncthing"), self.hosts.directory + "/strace"
        write(log, "")
        paths = [word for name in "az" for word in ("-P", f"{SHARED}/{self.folder}/{name}")]
        with subprocess.Popen(["strace", "-f", "-o", log, "-p", str(pid), *paths, "-e", "trace=%%stat",
                               "-e", "inject=%%stat:signal=STOP"], stderr=subprocess.PIPE) as strace, \
                concurrent.futures.ThreadPoolExecutor() as threads:
            try:
                self.assertIn(b"attached", strace.stderr.readline())
                scan, steps = threads.submit(self.gateway.ask, "POST", "db/scan?folder=phone"), 0

                def stops():
                    return re.findall(r'(?s)/([az])", .*?stopped by SIGSTOP', read(log).decode())[steps:]
                while wait_until(lambda: stops() or scan.done(), 60, lambda: read(log), pause_s=0.01) and stops():
                    yield stops()[0]
                    steps += 1
                    os.kill(pid, signal.SIGCONT)
            finally:
                strace.terminate()
                strace.wait()
                os.kill(pid, signal.SIGCONT)

    def interrupt(self, fault, in_the_second_pass):
        seen, state = "", "before"
        for name in self.scan_in_steps():
            seen += name
            if state == "before" and name == "a" and ("z" in seen) == in_the_second_pass:
                fault()
                state = "down"
            elif state == "down" and name == "z":
                self.server.start()
                state = "after"
        self.assertNotEqual(state, "before", seen)
        if state == "down":
            self.server.start()
        self.gateway.scan("phone")

    def removals(self):
        """Returns the names that Syncthing has announced as removed, also if a later scan has found them again."""
        changes = (event["data"] for event in self.gateway.ask("GET", "events/disk?timeout=0"))
        paths = ("phone/" + change["path"] for change in changes if change["action"] == "deleted")
        return [os.path.relpath(path, self.folder) for path in paths if path.startswith(self.folder)]

    def check(self, fault):
        for in_the_second_pass in (False, True):
            self.interrupt(fault, in_the_second_pass)
            self.assertEqual(self.removals(), [])
        self.sync()
        self.work(self.desktop, "printf last >last")
        self.gateway.scan("phone")
        self.wait_for_the_device()
        self.assertEqual(files_in(self.there), {**self.files, "last": b"last"})

    def test_mount_and_daemon_are_killed(self):
        self.check(lambda: self.server.kill("mount.kinfs", "kinfsd"))

    def test_the_daemon_is_killed(self):
        self.check(lambda: self.server.kill("kinfsd"))

    def test_the_serving_process_is_killed(self):
        def kill():
            (pid,) = (pid for pid in self.server.pids("mount.kinfs") if len(os.listdir(f"/proc/{pid}/task")) > 1)
            os.kill(pid, signal.SIGKILL)
        self.check(kill)

    def test_the_directory_is_unmounted(self):
        self.check(lambda: self.server.must("umount", "-l", SHARED))

    def test_an_open_mount_point_would_pass_for_removals(self):
        """Shows that these tests reach their case, and that the mount point must be closed."""
        def unmount():
            self.server.must("sh", "-ec", f"umount -l {SHARED}; chmod 755 {SHARED}")
        self.addCleanup(self.server.start)
        self.addCleanup(self.server.must, "sh", "-ec", f"umount -l {SHARED}; chmod 700 {SHARED}")
        self.interrupt(unmount, True)
        wait_until(lambda: "b" in self.removals(), 10, self.removals)


class Reader(SyncthingTest):
    FOLDER = "music"

    def test_a_reader_changes_nothing(self):
        self.work(self.desktop, "printf first >edited; printf first >removed")
        self.wait_for_the_device()
        self.on_the_device("printf reader >edited; printf reader >new; rm removed")

        def has_heard():
            status = self.gateway.ask("GET", "db/status?folder=music")
            return (status["needFiles"], status["needDeletes"]) == (2, 1)
        wait_until(has_heard, 30, self.gateway.log)
        self.work(self.desktop, "printf last >last")
        self.expect("last", "last", tops=[self.there])
        self.assertEqual(files_in(self.on(self.server)), {"edited": b"first", "removed": b"first", "last": b"last"})


class Untrusted(SyncthingTest):
    FOLDER, TYPE = "papers", "receiveencrypted"

    def test_the_copy_needs_the_password(self):
        self.work(self.desktop, "printf 'secret text' >secret-name")

        def decrypted(word):
            self.device.run(*as_user("anna", f"rm -rf plain; syncthing decrypt papers --to plain --password {word}"))
            return files_in(self.device.path("/srv/anna/plain"))
        wanted = {self.folder.removeprefix("papers/") + "/secret-name": b"secret text"}
        wait_until(lambda: decrypted(PASSWORD) == wanted, 60, self.other.log, pause_s=1)
        self.assertEqual(decrypted("wrong"), {})
        self.assertNotIn("secret", str(files_in(self.device.path("/srv/anna/papers"))))


if __name__ == "__main__":
    e2e.main()
