"""Follows the sections of kinfs-howto(7) that change hosts or disks, with one server and a laptop that lacks files.

Afterwards each file is readable, or a command has named it. `self.desktop` plays that part of a section.
"""
import os
import random
from concurrent.futures import ThreadPoolExecutor

import howto
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED
from lab import read, wait_until, write

PHOTOS = {f"{number}.jpg": random.Random(number).randbytes(600_000) for number in range(6)}
LETTERS = {"short.odt": b"a letter", "long.odt": random.Random(9).randbytes(100_000)}


def typed_with(options):
    """Adds options to the command that gives up the disk. The test checks the outcome of sync itself."""
    def adapt(line):
        gives_up = "replace-disk" in line or "remove-host" in line
        return f"{line} {options}" if gives_up else line.replace("sync", "sync || true")
    return adapt


class OneServer(howto.Reader):
    def begin(self, room_mib=2):
        """The letters were removed before the laptop joined, so only the server's history has them."""
        self.files = {**PHOTOS, "note": b"small"}
        self.init(self.server, "--mount", SHARED)
        for name, data in (self.files | LETTERS).items():
            write(self.on(self.server, name), data)
        for name in LETTERS:
            os.unlink(self.on(self.server, name))
        write(self.laptop.path("/etc/kinfs/kinfs.toml"), f"[node]\nroom_mib = {room_mib}\n")
        self.join(self.laptop, self.invite(self.server), "--mount", SHARED, "--roaming")
        self.settle(self.laptop)
        wait_until(lambda: self.laptop.status()["disk"]["block_bytes"] <= room_mib << 20, 30, self.laptop.status)

    def settle(self, host):
        host.must("kinfs", "sync")
        wait_until(lambda: not host.status()["tasks"] and not self.server.status()["tasks"], 30, host.status)

    def add_desktop(self):
        self.join(self.desktop, self.invite(self.server), "--mount", SHARED)
        self.settle(self.desktop)

    def unreadable(self, host):
        host.must("sh", "-ec", f"kinfs umount {SHARED}; kinfs mount home {SHARED}")
        return {name for name, data in self.files.items() if host.run("cat", f"{SHARED}/{name}").stdout != data}

    def named(self, said):
        return {name for name in self.files if f"/{name}\n" in said}

    def has_everything(self, host):
        for name in LETTERS:
            host.must("kinfs", "restore", f"{SHARED}/{name}")
        self.files |= LETTERS
        self.assertEqual(self.unreadable(host), set())

    def has_all_but_the_named(self, host, said):
        self.assertTrue(self.named(said), said)
        self.assertEqual(self.unreadable(host), self.named(said), said)
        wait_until(lambda: host.run("kinfs", "sync").returncode == ATTENTION, 30, host.status)

    def refill(self, host, by):
        return host.run("kinfs", "replace-disk", self.invite(by), "--data-dir", "/mnt/new/kinfs")

    def save_local(self, host):
        host.must("sh", "-ec", f"cd {SHARED}; mkdir cache; kinfs local cache; echo own >cache/own")

    def test_a_new_server_takes_over(self):
        self.begin()
        self.assertTrue(self.named(self.says(self.refill(self.server, self.laptop), REFUSED, "leave the code out")))
        self.add_desktop()
        new, self.desktop = self.desktop, self.server
        self.assertNotIn("only copy", self.follow("START OVER"))
        self.has_everything(new)

    def test_the_server_moves_to_another_disk(self):
        self.begin()
        self.desktop = self.server
        self.follow("MOVE TO ANOTHER DISK")
        self.has_everything(self.server)

    def test_a_desktop_with_a_small_disk_chooses_its_folders(self):
        self.begin()
        for name in ("thesis/text", "photos/large"):
            self.files[name] = os.urandom(3 << 20)
            os.mkdir(self.on(self.server, os.path.dirname(name)))
            write(self.on(self.server, name), self.files[name])
        self.add_desktop()
        self.assertIn("one copy", self.follow("A DISK THAT IS TOO SMALL"))
        self.hosts.cut(self.desktop)
        self.assertEqual(self.unreadable(self.desktop), {"photos/large"})
        self.hosts.heal(self.desktop)
        self.settle(self.desktop)
        self.has_everything(self.desktop)

    def test_a_failing_disk_is_replaced_by_force(self):
        self.begin()
        self.desktop = self.laptop
        self.stop(self.server)
        self.assertTrue(self.named(self.says(self.refill(self.server, self.laptop), REFUSED)))
        self.assertEqual((self.server.pids("kinfsd"), os.listdir(self.server.path("/mnt/new"))), ([], []))
        self.server.must("mount", "--bind", "-r", "/var/lib/kinfs", "/var/lib/kinfs")
        self.says(self.refill(self.server, self.laptop), REFUSED, "cannot be counted without kinfsd")
        self.server.must("umount", "/var/lib/kinfs")
        self.server.start()
        self.settle(self.laptop)
        said = self.follow("REPLACE A FAILED DISK", typed_with("--force"))
        self.assertIn("/var/lib/kinfs may have the only copy", said)
        self.has_all_but_the_named(self.server, said)
        self.server.must("kinfs", "restore", f"{SHARED}/short.odt")
        if "/long.odt, until" not in said:
            self.server.must("kinfs", "restore", f"{SHARED}/long.odt")

    def test_a_dead_disk_is_replaced(self):
        self.begin()
        self.desktop = self.laptop
        self.server.kill("kinfsd")
        self.server.must("sh", "-c", "rm -r /var/lib/kinfs/*")
        self.has_all_but_the_named(self.server, self.follow("REPLACE A FAILED DISK", typed_with("")))

    def test_a_laptop_with_all_files_fills_the_new_disk(self):
        self.begin(room_mib=100)
        self.desktop = self.laptop
        self.save_local(self.server)
        self.says(self.refill(self.server, self.laptop), REFUSED, "local folders", "/cache/own")
        os.unlink(self.on(self.server, "cache/own"))
        self.follow("REPLACE A FAILED DISK")
        self.laptop.must("kinfs", "history", "--days", "0")
        self.stop(self.laptop)
        self.has_everything(self.server)

    def refill_while_saving(self, by):
        """Each save succeeds, and is there afterwards."""
        with ThreadPoolExecutor() as pool:
            done = pool.submit(self.refill, self.server, by)
            while not done.done():
                name = f"late{len(self.files)}"
                self.files[name] = os.urandom(20_000)
                write(self.on(self.server, name), self.files[name])
        self.says(done.result(), DONE)
        self.settle(self.server)
        self.server.must("sh", "-ec", f"kinfs umount {SHARED}; kinfs mount home {SHARED}")
        self.assertEqual([name for name, data in self.files.items() if read(self.on(self.server, name)) != data], [])

    def test_saves_wait_while_the_only_server_gets_a_new_disk(self):
        self.begin(room_mib=1000)
        self.refill_while_saving(self.laptop)

    def test_saves_go_through_another_host_while_a_disk_is_replaced(self):
        self.begin()
        self.add_desktop()
        self.refill_while_saving(self.desktop)

    def test_a_file_that_is_open_across_a_new_disk_is_whole(self):
        self.init(self.server, "--mount", SHARED)
        write(self.laptop.path("/etc/kinfs/kinfs.toml"), "[node]\nroom_mib = 0\n")
        self.join(self.laptop, self.invite(self.server), "--mount", SHARED, "--roaming")
        self.settle(self.laptop)
        code, self.files = self.invite(self.laptop), {"film": os.urandom(1 << 20)}
        # A child of this process would close its copy of the descriptor, and so publish the file.
        with ThreadPoolExecutor() as pool:
            done = pool.submit(self.server.run, "sh", "-c", "touch /mnt/new/ready; while [ -e /mnt/new/ready ]; do "
                               f"sleep 0.05; done; kinfs replace-disk {code} --data-dir /mnt/new/kinfs")
            wait_until(lambda: os.path.exists(self.server.path("/mnt/new/ready")), 10, "the shell runs")
            with open(self.on(self.server, "film"), "wb", buffering=0) as film:
                film.write(self.files["film"])
                os.unlink(self.server.path("/mnt/new/ready"))
                self.says(done.result(), DONE)
        self.assertEqual(self.unreadable(self.server), set())

    def test_a_dead_server_is_replaced(self):
        self.begin()
        self.save_local(self.server)
        wait_until(lambda: "files on server" in self.laptop.must("kinfs", "local", "--list", SHARED), 20, "it is known")
        self.server.kill("kinfsd", "mount.kinfs")
        self.server = self.laptop
        said = self.follow("REPLACE A HOST", lambda line: typed_with("--force")(line).replace("desktop", "server"))
        self.assertIn(f"local folders:\n  {SHARED}/cache\n", said)
        self.has_all_but_the_named(self.desktop, said)

    def test_the_laptop_is_stolen_and_then_the_server(self):
        self.begin()
        self.assertNotIn("lost:", self.follow("A STOLEN LAPTOP", lambda line: line.replace(
            "kinfs join", r"printf '[node]\nroom_mib = 2\n' >/etc/kinfs/kinfs.toml; kinfs join")))
        self.settle(self.laptop)
        self.assertEqual(self.unreadable(self.laptop), set())
        wait_until(lambda: self.laptop.status()["disk"]["block_bytes"] <= 2 << 20, 30, self.laptop.status)
        said = self.says(self.laptop.run("kinfs", "remove-host", "--stolen", "server"), DONE)
        self.has_all_but_the_named(self.laptop, said)

    def test_the_laptop_becomes_the_server(self):
        self.begin()
        self.server.must("kinfs", "umount", SHARED)
        self.says(self.server.run("kinfs", "leave"), REFUSED, "only server", "--roaming no")
        self.server.start()
        self.laptop.must("kinfs", "nodes", "laptop", "--roaming", "no")
        self.desktop = self.server
        self.follow("START OVER")
        self.has_everything(self.laptop)

    def test_the_laptop_leaves_with_unsent_files_and_their_history(self):
        self.begin()
        self.desktop = self.laptop
        self.hosts.cut(self.laptop)
        for name in ("kept", "removed"):
            self.files[name] = os.urandom(300_000)
            write(self.on(self.laptop, name), self.files[name])
        os.unlink(self.on(self.laptop, "removed"))
        self.laptop.must("kinfs", "umount", SHARED)
        self.says(self.laptop.run("kinfs", "leave"), REFUSED, "reaches no other host")
        self.laptop.start()
        self.hosts.heal(self.laptop)
        wait_until(lambda: all(host["state"] == "up" for host in self.laptop.status()["hosts"]), 30, self.laptop.log)
        self.follow("START OVER")
        self.server.must("kinfs", "restore", f"{SHARED}/removed")
        self.has_everything(self.server)

    def test_a_history_that_nobody_takes_is_named(self):
        self.begin()
        self.laptop.must("kinfs", "history", "--days", "0")
        self.laptop.must("kinfs", "nodes", "laptop", "--roaming", "no")
        self.server.must("kinfs", "umount", SHARED)
        self.says(self.server.run("kinfs", "leave"), REFUSED, *LETTERS, "--drop-history")
        self.assertNotIn("about to give up", self.laptop.run("kinfs", "copies").stdout.decode())
        for options in (["--drop-history"], []):
            self.says(self.server.run("kinfs", "leave", *options), DONE, *LETTERS, "except for what is named")
        os.unlink(self.server.path("/var/lib/kinfs/left-behind"))
        self.says(self.server.run("kinfs", "leave"), DONE, "history may stay behind", "except for what is named")
        self.assertEqual(self.unreadable(self.laptop), set())

    def test_the_server_roams_only_when_another_host_has_room(self):
        self.begin()
        self.says(self.server.run("kinfs", "nodes", "server", "--roaming", "yes"), REFUSED, "one has to stay")
        small = self.desktop
        small.must("mount", "-t", "tmpfs", "-o", "size=200m", "none", "/var/lib/kinfs")
        self.add_desktop()
        small.must("sh", "-c", "mkdir /var/lib/kinfs/lost+found; fallocate -l 100M /var/lib/kinfs/lost+found/other")
        wait_until(lambda: any(host["full"] for host in self.server.status()["hosts"]), 30, small.status)
        self.files["film"] = os.urandom(4 << 20)
        write(self.on(self.server, "film"), self.files["film"])
        self.server.must("kinfs", "umount", SHARED)
        wait_until(lambda: self.laptop.status()["disk"]["block_bytes"] <= 2 << 20, 30, self.laptop.status)
        for words in (["nodes", "server", "--roaming", "yes"], ["leave"]):
            self.says(self.server.run("kinfs", *words), REFUSED, "/film", "desktop has a full disk")
        os.unlink(small.path("/var/lib/kinfs/lost+found/other"))
        wait_until(lambda: not any(host["full"] for host in self.server.status()["hosts"]), 30, self.server.status)
        self.desktop = self.server
        self.follow("A DESKTOP THAT IS OFF AT NIGHT", lambda line: line.replace("desktop", "server"))
        self.stop(self.server)
        self.assertEqual(self.unreadable(small), set())

    def test_the_server_hands_its_history_over_before_it_roams(self):
        self.begin()
        film = os.urandom(1 << 20)
        write(self.on(self.server, "film"), film)
        os.unlink(self.on(self.server, "film"))
        self.add_desktop()
        roam = ("kinfs", "nodes", "server", "--roaming", "yes")
        self.hosts.cut(self.server)
        wait_until(lambda: any(host["state"] == "down" for host in self.desktop.status()["hosts"]), 30, "the cut")
        waited = self.desktop.run("timeout", "3", *roam)
        self.assertFalse(self.desktop.status()["tasks"])
        self.assertIn(b"server does not answer", waited.stderr)
        self.hosts.heal(self.server)
        wait_until(lambda: all(host["state"] == "up" for host in self.server.status()["hosts"]), 30, self.server.status)
        self.desktop.must("kinfs", "history", "--days", "0")
        self.says(self.desktop.run(*roam), REFUSED, "/film", "--drop-history")
        self.desktop.must("kinfs", "history", "--days", "30")
        self.laptop.must(*roam)
        self.hosts.cut(self.desktop)
        self.assertTrue(self.desktop.run("cat", f"{SHARED}/.kinfs/removed/film").stdout == film)

    def test_a_reset_names_the_last_copies_and_an_export_has_them(self):
        self.begin()
        said = self.says(self.server.run("kinfs", "reset", "--force", "--yes"), DONE, "sets aside the only copy")
        self.assertEqual(self.unreadable(self.laptop), self.named(said))
        self.follow("GET FILES OUT OF A DATA DIRECTORY",
                    lambda line: line.replace("/mnt/old/var/lib/kinfs", "/var/lib/kinfs/lost+found/kinfs.old-1"))
        self.assertEqual({name: read(self.server.path(f"/srv/rescued/{name}")) for name in self.files}, self.files)


if __name__ == "__main__":
    e2e.main()
