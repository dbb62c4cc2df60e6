"""Tests hosts that join with files of their own, and the move from Syncthing by kinfs-howto(7).

    moving_in.py [--files 300] [--mib 192]
"""
import contextlib
import glob
import hashlib
import json
import os
import random
import re
import shutil
import signal
import time

import howto
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED
from lab import read, wait_until, write
from sample_tree import LARGE, described, plant
from syncthing import syncthing_config
from terminal import Running

FILES, MIB = e2e.number_of("--files", 300), e2e.number_of("--mib", 192)
ASIDE = SHARED + ".kinfs-import"


def fill(top, files, days_ago=0):
    for name, data in files.items():
        path = os.path.join(top, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        write(path, data)
        os.utime(path, (time.time() - days_ago * 86400,) * 2)


def names_in(top):
    return {os.path.relpath(os.path.join(folder, name), top) for folder, _, names in os.walk(top) for name in names}


def digests(top):
    return {name: hashlib.md5(read(f"{top}/{name}")).digest() for name in names_in(top)}


def sent_by(host):
    line = next(line for line in read(f"/proc/{host.pid}/net/dev").splitlines() if line.split()[0] == b"eth0:")
    return int(line.split()[9])


class Moving(howto.Reader):
    def mount_by_hand(self, host):
        """Does what an import that has stopped proposes."""
        host.must("sh", "-ec", f"mkdir {SHARED}; kinfs mount --keep home {SHARED}")

    def joining(self, *options):
        return ["kinfs", "join", self.invite(self.server), "--mount", SHARED, "--import", *options]

    def versions(self, host, name, top=SHARED):
        """Returns the contents of the plain name, and then those of its siblings."""
        path = host.path(f"{top}/{name}")
        return [read(path), *sorted(map(read, glob.glob(path + ".+*")))]


class FromSyncthing(Moving):
    def sync_with_syncthing(self, is_done):
        for host in self.hosts.all:
            host.must("sh", "-c", "HOME=/srv STMONITORED=yes syncthing serve --home /srv/st --no-browser "
                                  ">/srv/st/log 2>&1 </dev/null & exit 0")
        wait_until(lambda: all(is_done(names_in(host.path(SHARED))) for host in reversed(self.hosts.all)),
                   120 + FILES // 10, lambda: read(self.laptop.path("/srv/st/log")).decode())
        for host in self.hosts.all:
            host.signal(signal.SIGTERM, "syncthing")
        wait_until(lambda: not any(host.pids("syncthing") for host in self.hosts.all), 60, "Syncthing has ended")

    def live_with_syncthing(self):
        rng, addresses = random.Random(1), {}
        for host in self.hosts.all:
            syncthing = ("env", "HOME=/srv", "syncthing")
            host.must(*syncthing, "generate", "--home", "/srv/st", "--no-default-folder", "--skip-port-probing")
            addresses[host.must(*syncthing, "--home", "/srv/st", "--device-id").strip()] = f"{host.address}:22000"
        for host in self.hosts.all:
            write(host.path("/srv/st/config.xml"), syncthing_config(SHARED, f"{host.address}:22000", addresses))
            fill(host.path(SHARED), {".stignore": "// built\n(?d)node_modules\n", "app/node_modules/own": host.name})
            os.mkdir(self.on(host, ".stfolder"))
        top = self.server.path(SHARED)
        fill(top, {f"notes/{i // 100}/{i}": rng.randbytes(rng.randrange(1000)) for i in range(FILES)}, 9)
        sizes = [MIB << 17] * 4 + [1 << 20] * (MIB * 3 // 8) + [1 << 17] * MIB
        for number, size in enumerate(sizes):
            fill(top, {f"media/{number}": rng.randbytes(size)}, 9)
        fill(top, {"plan": "as synced", "list": "of the server"}, 3)
        fill(self.desktop.path(SHARED), {"list": "of the desktop"}, 2)
        wanted = names_in(top)
        self.sync_with_syncthing(lambda names: names > wanted and not any(".syncthing." in name for name in names))
        write(self.on(self.laptop, "plan"), "not synced")

    def test_three_hosts_move_in(self):
        self.live_with_syncthing()
        before = {host: digests(host.path(SHARED)) for host in self.hosts.all}
        self.assertTrue(glob.glob(self.on(self.laptop, "list.sync-conflict-*")))
        sent, began = sum(map(sent_by, self.hosts.all)), time.monotonic()
        self.follow("MOVE FROM SYNCTHING", lambda line: line.replace("--import", "--import --local-caches"))
        for host in self.hosts.all:
            host.must("kinfs", "sync")
        sent = sum(map(sent_by, self.hosts.all)) - sent
        print(f"{FILES} small files, {MIB} MiB: {time.monotonic() - began:.0f} s, {sent >> 10} KiB on all lines")
        self.assertLess(sent, 0.05 * (MIB << 20))
        self.assertEqual([host.status()["node"]["roaming"] for host in self.hosts.all], [False, False, True])
        for host in self.hosts.all:
            self.hosts.cut(host)
        for host in self.hosts.all:
            self.assertEqual(self.versions(host, "plan"), [b"not synced", b"as synced"])
            now = digests(host.path(SHARED))
            differing = {name for name, _ in now.items() ^ before[host].items()}
            self.assertEqual({name.split(".+")[0] for name in differing}, {"plan"})
            self.assertFalse(os.path.exists(host.path(ASIDE)))


class Importing(Moving):
    def test_every_version_stays_and_the_later_one_has_the_name(self):
        server, laptop = self.server, self.laptop
        for host in (server, laptop):
            plant(host.path(SHARED))
            fill(host.path(SHARED), {"removed": "r", "moved": "m", "gone/inside": "g"})
        fill(server.path(SHARED), {"newer": "server", "older": "server", "emptied": "server", "video": LARGE}, 5)
        fill(laptop.path(SHARED), {"older": "laptop", "program": "laptop"}, 6)
        fill(laptop.path(SHARED), {"newer": "laptop", "emptied": "", "video": LARGE + b"!", "n" * 255: "laptop"}, 4)
        plant(self.on(laptop, "own"))
        own = described(self.on(laptop, "own"))
        os.setxattr(self.on(laptop, "holes"), "user.stars", b"5")
        self.init(server, "--mount", SHARED, "--import")
        server.must("sh", "-ec", f"cd {SHARED}; rm -r removed gone; mv moved elsewhere")
        command, originals = self.joining("--roaming"), described(laptop.path(SHARED))
        with open(self.on(laptop, "own/thesis/text"), "ab"):
            self.says(laptop.run(*command), ATTENTION, "brings them back (3):\n  gone/\n  moved\n  removed\n",
                      "sibling (3):\n  emptied\n  newer\n  video\n", "open for writing", "nothing was removed")
        self.assertEqual(described(laptop.path(ASIDE)), originals)
        self.assertNotIn("sibling", self.says(laptop.run(*command), DONE, "to be added: 1 file "))
        laptop.must("kinfs", "sync")
        wanted = {"newer": [b"laptop", b"server"], "older": [b"server", b"laptop"], "emptied": [b"", b"server"],
                  "video": [LARGE + b"!", LARGE], "program": [b"program", b"laptop"], "removed": [b"r"]}
        for host in (server, laptop):
            wait_until(lambda: {name: self.versions(host, name) for name in wanted} == wanted, 10,
                       lambda: os.listdir(host.path(SHARED)))
        self.assertEqual(described(self.on(server, "own")), own)
        self.assertEqual(os.getxattr(self.on(server, "holes"), "user.stars"), b"5")
        os.chmod(glob.glob(self.on(server, "older.+*"))[0], 0o600)
        server.must("kinfs", "resolve", "--newest", "-r", SHARED)
        for name, versions in wanted.items():
            self.assertTrue(self.versions(server, name) == versions[:1], name)

    def test_the_plan_stops_at_what_needs_a_person(self):
        server, laptop = self.server, self.laptop
        fill(server.path(SHARED), {"kind": "", "db": bytes(512), "private/a": "", "p/cache/a": ""})
        fill(laptop.path(SHARED), {"kind/a": "", "db": bytes(1024), "db-wal": bytes(32), "private/b": "",
                                   "p/cache/b": "", "p/.gitignore": "cache/"})
        fill(server.path(SHARED), {".git/HEAD": "", ".git/packed-refs": "b" * 40 + " refs/heads/main\n"})
        fill(laptop.path(SHARED), {".git/HEAD": "", ".git/refs/heads/main": "a" * 40})
        for host in (server, laptop):
            os.chmod(self.on(host, "private"), 0o750)
            os.chown(self.on(host, "private"), 0, host.number)
        self.init(server, "--mount", SHARED, "--import")
        files = [described(host.path(SHARED)) for host in (server, laptop)]
        self.says(laptop.run(*self.joining("--yes")), ATTENTION, "a folder and a file", "db is a part of a database",
                  "private is more private", "cache is ignored here, but the cluster shares it", "git pack-refs",
                  "nothing was removed")
        self.assertEqual([described(host.path(SHARED)) for host in (server, laptop)], files)

    def shared_of(self, host, other, *folders):
        """Makes a file in each of these new folders. Returns the folders whose file reaches the other host."""
        fill(host.path(SHARED), {f"{folder}/f": "" for folder in folders})
        write(self.on(host, "last"), str(folders))
        for one in (host, other):
            one.must("kinfs", "sync")
        wait_until(lambda: read(self.on(other, "last")) == str(folders).encode(), 10, "the last file")
        return [folder for folder in folders if os.path.exists(self.on(other, folder + "/f"))]

    def test_the_patterns_of_init_hold_for_one_host(self):
        server, laptop = self.server, self.laptop
        fill(server.path(SHARED), {".gitignore": "/films\n/music\n", "films/own": "", "home/.gitignore": "*",
                                   "app/.gitignore": "out/"})
        self.says(server.run("kinfs", "init", "--mount", SHARED, "--import", "--yes"), DONE,
                  "  in ./: /films /music\n  in ./home/: '*'\nNew folders are local if any host", "  in ./app/: out/\n")
        fill(laptop.path(SHARED), {"films/a": ""})
        self.says(laptop.run(*self.joining("--roaming")), DONE)
        self.assertEqual(self.shared_of(laptop, server, "music", "home/new", "app/out"), ["music", "home/new"])
        self.assertEqual([os.listdir(self.on(host, "films")) for host in (server, laptop)], [["own"], ["a"]])
        server.must("kinfs", "local", "--undo", f"{SHARED}/films")
        self.assertEqual(names_in(self.on(server, "films")), {"a", "own"})

        server.must("kinfs", "umount", SHARED)
        server.must("mount.kinfs", "home", SHARED, "-o", "host=renamed")
        self.assertEqual(self.shared_of(server, laptop, "home/own"), [])

    def test_the_patterns_of_a_laptop_hold_for_one_host(self):
        server, laptop = self.server, self.laptop
        fill(server.path(SHARED), {"docs/out/a": "", "photos/a": "", "films/a": "", "films/b": ""})
        self.init(server, "--mount", SHARED, "--import")
        fill(laptop.path(SHARED), {".stignore": "!/docs\n*\n", "docs/.gitignore": "out/", "photos/in/secret": "",
                                   "films/a": "", "own/secret": ""})
        self.says(laptop.run(*self.joining("--yes", "--roaming")), DONE, "photos/ -> photos.kinfs-local/",
                  "stay shared (1):\n  films/\n", "if this host makes", "'!/docs/**' '*'")
        self.assertEqual(self.shared_of(laptop, server, "docs/new", "films/own", "later"), ["docs/new"])
        folders = ["photos/wedding", "music", "docs/new/out"]
        self.assertEqual(self.shared_of(server, laptop, *folders), folders)
        self.assertEqual(names_in(laptop.path(SHARED)) - names_in(server.path(SHARED)),
                         {"photos.kinfs-local/in/secret", "own/secret", "films/own/f", "later/f"})
        self.assertEqual([host.status()["patterns"] for host in (server, laptop)], [[], []])
        laptop.must("sh", "-ec", f"kinfs local --undo {SHARED}/photos; kinfs sync")
        wait_until(lambda: os.path.exists(self.on(server, "photos/in/secret")), 10, "the files that were set apart")

    def test_ignored_files_wait_for_consent(self):
        server, laptop = self.server, self.laptop
        self.init(server, "--mount", SHARED)
        fill(laptop.path(SHARED), {"app/.gitignore": ".env\nlogs/\n*.egg-info\n", "app/.env": "secret", "app/src/a": "",
                                   "app/x.egg-info/a": "built", "app/.git/logs/HEAD": ""})
        os.link(self.on(laptop, "app/src/a"), self.on(laptop, "app/x.egg-info/linked"))
        command = self.joining("--roaming")
        self.says(laptop.run(*command), REFUSED, "(1):\n  app/.env\n", "(1):\n  app/x.egg-info/\n", "--yes")
        for answers, code in (("yn", REFUSED), ("yyn", ATTENTION), ("yyy", DONE)):
            self.assertEqual(os.listdir(server.path(SHARED)), [])
            with Running([*laptop.enter, e2e.program("kinfs"), *command[1:]]) as running:
                for question, answer in zip(("Keep all ignored", "Share all other", "by this plan"), answers):
                    running.expect(question)
                    running.type(answer + "\n")
                self.assertEqual(running.end(), code)
        fill(laptop.path(SHARED), {"app/src/logs/later": ""})
        laptop.must("kinfs", "sync")
        wait_until(lambda: os.path.exists(self.on(server, "app/src/logs")), 10, "the last folder")
        self.assertEqual(names_in(self.on(server, "app")), {".gitignore", ".env", "src/a", ".git/logs/HEAD"})
        self.assertEqual(read(self.on(laptop, "app/x.egg-info/a")), b"built")

    def test_a_plan_that_has_waited_is_made_again(self):
        server, laptop = self.server, self.laptop
        self.init(server, "--mount", SHARED)
        fill(laptop.path(SHARED), {"diary": "secret", "list": "laptop"}, 1)
        os.chmod(laptop.path(SHARED), 0o700)
        command = [*laptop.enter, e2e.program("kinfs"), *self.joining("--roaming")[1:]]

        def answer_after(running, text):
            running.expect("by this plan")
            fill(server.path(SHARED), {"list": text})
            shown = laptop.path(SHARED + ".kinfs-plan/mount")
            wait_until(lambda: os.listdir(shown) and read(shown + "/list") == text, 10, text)
            running.type("y\n")
        with Running(command) as running:
            answer_after(running, b"laptop")
            self.assertEqual(running.end(), ATTENTION)
            running.expect(r"more\s+private")
        self.assertEqual(os.listdir(server.path(SHARED)), ["list"])
        os.chmod(server.path(SHARED), 0o700)
        with Running(command) as running:
            answer_after(running, b"server")
            running.expect("(?s)changed meanwhile.*sibling.*by this plan")
            running.type("y\n")
            self.assertEqual(running.end(), DONE)
        self.assertEqual(self.versions(laptop, "list"), [b"server", b"laptop"])

    def test_late_ignored_files_and_private_attributes_stay_here(self):
        server, laptop = self.server, self.laptop
        for host in (server, laptop):
            fill(host.path(SHARED), {".gitignore": ".env", "folder/equal": ""})
        self.init(server, "--mount", SHARED, "--import")
        laptop.must("sh", "-ec", f"cd {SHARED}/folder; chmod 700 .; chgrp 7 .; setfattr -n user.origin -v secret equal")
        command = self.joining()
        with Running([*laptop.enter, *command]) as running:
            running.expect("by this plan")
            write(self.on(laptop, ".env"), "secret")
            running.type("y\n")
            self.assertEqual(running.end(), ATTENTION)
        self.mount_by_hand(laptop)
        self.assertNotIn(".env", os.listdir(laptop.path(SHARED)))
        self.says(laptop.run(*command, "--share-ignored"), ATTENTION, "folder is more private")
        self.assertEqual(os.listxattr(self.on(laptop, "folder/equal")), [])
        os.chmod(self.on(laptop, "folder"), 0o700)
        self.says(laptop.run(*command, "--share-ignored"), DONE)
        self.assertEqual(os.listxattr(self.on(laptop, "folder/equal")), ["user.origin"])

    def test_a_resumed_init_exposes_nothing(self):
        server, command = self.server, ["kinfs", "init", "--mount", SHARED, "--import"]
        secrets = {".env", "mode/open/a", "group/a", "acl/a"}
        fill(server.path(SHARED), {".gitignore": ".env", **dict.fromkeys(secrets, "secret")})
        server.must("sh", "-ec", f"cd {SHARED}; chmod 700 mode; chmod 705 group; setfacl -m u:1234:- acl")
        self.says(server.run(*command), REFUSED, "\n  .env\n", "--share-ignored")
        with Running([*server.enter, "sh", "-c", " ".join(command) + " 2>/srv/log"]) as script:
            self.assertEqual(script.end(), REFUSED)
        with contextlib.ExitStack() as busy:
            for name in secrets:
                busy.enter_context(open(self.on(server, name), "ab"))
            self.says(server.run(*command, "--share-ignored"), ATTENTION)
        self.mount_by_hand(server)
        server.must("sh", "-ec", f"cd {SHARED}; chmod 755 mode group; setfacl -b acl")
        with open(server.path(ASIDE + "/.env"), "ab"):
            self.says(server.run(*command, "--share-ignored"), ATTENTION,
                      *(f"{one} is more private" for one in ("mode", "group", "acl")))
        server.must("sh", "-ec", f"cd {SHARED}; rmdir mode/open mode group acl")
        self.join(self.laptop, self.invite(server), "--mount", SHARED)
        self.says(server.run(*command), REFUSED, "--share-ignored")
        self.assertEqual(names_in(server.path(SHARED)), {".gitignore"})
        self.says(server.run(*command, "--share-ignored"), DONE)
        self.assertEqual(names_in(self.laptop.path(SHARED)), {".gitignore", *secrets})

    def test_repositories_that_have_diverged(self):
        def git(host, line):
            return host.must("env", "HOME=/srv", "EMAIL=root@host.invalid", "sh", "-ec", f"cd {SHARED}; {line}")
        server, laptop = self.server, self.laptop
        for host in (server, laptop):
            fill(host.path(SHARED), {".gitignore": "b*/", "b[1]/tracked": "1", "b[1]/built/own": "", "f": host.name})
            git(host, "git init -q; git add -f f b*/tracked; git commit -qm $(hostname); git gc -q")
        self.init(server, "--mount", SHARED, "--import", "--yes")
        self.says(laptop.run(*self.joining("--yes")), DONE, "history (1):\n  b[1]/built/\n")
        git(laptop, "rm b*/tracked; git checkout -q .; echo 2 >'b[1]/tracked'")
        self.assertEqual(read(self.on(server, "b[1]/tracked")), b"2\n")
        git(server, "git branch later; git pack-refs --all")
        said = self.says(server.run("kinfs", "resolve", "--host", "server", SHARED + "/.git"), REFUSED, "has worked on")
        git(server, "kinfs resolve " + re.search(r"--keep \S+", said)[0])
        self.assertEqual(git(server, "git log --format=%s; git show :f"), "server\nhost1")

    def test_a_further_volume(self):
        server, laptop, top = self.server, self.laptop, "/srv/photos"
        self.init(server, "--mount", SHARED)
        self.join(laptop, self.invite(server), "--mount", SHARED, "--roaming")
        fill(server.path(top), {"film": os.urandom(16 << 20), "tags": "server"}, 2)
        os.chown(server.path(top), 1234, 100)
        shutil.copytree(server.path(top), laptop.path(top))
        fill(laptop.path(top), {"tags": "laptop"})
        command = ["kinfs", "mount", "photos", top, "--import"]
        self.says(server.run(*command), REFUSED, "no volume photos")
        server.must("kinfs", "volume", "create", "photos", "--files")
        self.says(server.run(*command), DONE, "to be added: 2 files")
        laptop.must("kinfs", "sync")
        sent = sent_by(laptop) + sent_by(server)
        self.says(laptop.run(*command), DONE, "in the cluster: 1 file ")
        laptop.must("kinfs", "sync")
        self.assertLess(sent_by(laptop) + sent_by(server) - sent, 800 << 10)
        wait_until(lambda: self.versions(server, "tags", top) == [b"laptop", b"server"], 10, "both versions")
        self.assertEqual(os.stat(laptop.path(top)).st_uid, 1234)
        self.says(laptop.run(*command), REFUSED, "mount point")

        # The laptop is shut down in order, and starts again without a network.
        laptop.must("kinfs", "umount", top)
        self.hosts.cut(laptop)
        for _ in range(2):
            laptop.must("kinfs", "umount", SHARED)
            self.stop(laptop)
            laptop.must("sh", "-c", "rm /run/kinfs/*.run")
            laptop.start()
            self.assertNotIn("incomplete", json.dumps(laptop.status()["attention"]))


if __name__ == "__main__":
    e2e.main()
