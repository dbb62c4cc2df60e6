"""Types the commands of kinfs-howto(7), as the page has them, on hosts in namespaces, and checks the outcome.

The hosts have no systemd. They leave out `apt install`, which tests/packaging/deb.py covers.
"""
import os
import re
import shlex
import shutil
import signal
import time

import joining
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, UNREACHABLE, USAGE
from lab import read, wait_until, write
from sample_tree import LARGE, described, plant

PAGE = read(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../man/kinfs-howto.7")).decode()
SECTIONS = {part.split("\n")[0]: commands for part in re.split(r"\n\.S[hs] ", PAGE)
            if (commands := re.findall(r"^(server|desktop|laptop|new)([#$]) (.*)", part, re.MULTILINE))}
HOME = "/srv/home"
# Gives the host an ordinary user, programs within that user's reach, and a /dev/fuse with Debian's usual mode.
FOR_A_USER = f"""set -e
install -d -o 4321 -g 4321 {HOME} /run/user/4321
(cat /etc/passwd; echo user:x:4321:4321::{HOME}:/bin/sh) >/srv/passwd; mount --bind /srv/passwd /etc/passwd
mkdir /srv/bin; mount --bind "$(dirname "$(command -v kinfs)")" /srv/bin
mknod -m 666 /mnt/fuse c 10 229; mount --bind /mnt/fuse /dev/fuse
"""
# Runs the commands of a user's units.
SYSTEMCTL = r"""#!/bin/sh
echo "$*" >>~/calls
start() { eval "$(sed -n 's/%%/%/g; s/\$\$/\\$/g; s/^ExecStart=//p' "$XDG_CONFIG_HOME/systemd/user/$1")"; }
case "$2 $3" in
  "enable --now") start kinfsd.service >/dev/null 2>&1 & ;;
  start*) start "$3" ;;
esac
"""


class Reader(joining.Joining):
    COUNT = 3
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.server, self.desktop, self.laptop = self.hosts.all
        self.code, self.followed = "", set()
        for name in ("server", "desktop", "laptop"):
            getattr(self, name).must("sh", "-ec", f"hostname {name}; mount -t tmpfs -o size=1g none /mnt; "
                                     "mkdir /mnt/new /mnt/backup")
        self.desktop.must("sh", "-ec", "mount -t tmpfs none /var/lib; mkdir /var/lib/kinfs")  # which can be renamed

    def as_user(self, host, line, *settings):
        return host.run("setpriv", "--reuid=4321", "--regid=4321", "--clear-groups", "env", "-i", f"HOME={HOME}",
                        "PATH=/srv/bin:/usr/bin:/usr/sbin", *settings, "sh", "-ec", line)

    def follow(self, section, adapt=lambda line: line):
        """Returns all that the commands have printed."""
        self.followed.add(section)
        said = []
        for name, prompt, line in SECTIONS[section]:
            host = getattr(self, name)
            print(f"{name}{prompt} {line}", flush=True)
            if line.startswith("apt install"):
                continue
            line = adapt(line).replace("CODE", self.code)
            as_root = ("env", "XDG_CACHE_HOME=/srv/cache", "sh", "-c", line)
            done = host.run(*as_root) if prompt == "#" else self.as_user(host, line)
            said.append(self.says(done, DONE))
            print(said[-1], end="", flush=True)
            if line.startswith("kinfs invite"):
                self.code = done.stdout.decode().strip()
        return "".join(said)

    def stop(self, host):
        host.signal(signal.SIGTERM, "kinfsd")
        wait_until(lambda: not host.pids("kinfsd"), 30, host.log)


class Howto(Reader):
    def all_is_well(self):
        for host in self.hosts.all:
            wait_until(lambda: (status := host.status())["safe"] and not status["tasks"] and
                       all(other["state"] == "up" for other in status["hosts"]), 60, host.status)
            wait_until(lambda: described(host.path(SHARED), False) == self.files, 10,
                       lambda: self.assertEqual(described(host.path(SHARED), False), self.files))

    def wait_for_absence(self, name):
        wait_until(lambda: any(h["name"] == name and h["state"] == "down" and not h["reached_by"]
                               for h in self.server.status()["hosts"]), 30, self.server.status)

    def test_the_life_of_a_cluster(self):
        plant(self.server.path(SHARED))
        self.files = described(self.server.path(SHARED), False)
        self.follow("SHARE A FOLDER THAT HAS FILES")
        self.assertEqual(os.listdir(self.server.path("/srv")), ["shared"])
        for step in (self.the_first_disk_fails, self.the_data_moves, self.a_host_dies, self.a_laptop_is_stolen,
                     self.a_laptop_is_mislaid, lambda: self.follow("UPGRADE"), self.files_are_removed,
                     self.night_falls, self.a_host_starts_over):
            self.all_is_well()
            step()
        # finding.py, shares.py, moving_in.py, last_copies.py, ejecting.py, one_server.py and clones.py
        # run the others.
        self.assertEqual(set(SECTIONS) - self.followed,
                         {"WITHOUT ROOT", "HOSTS BEHIND NAT", "SHARE ONE FOLDER WITH OTHER PEOPLE",
                          "MOVE FROM SYNCTHING", "A DISK THAT IS TOO SMALL", "LEAVE KINFS",
                          "The only server still works", "The only server is dead",
                          "A laptop that has not met the new server", "A MACHINE THAT WAS COPIED"})

    def the_first_disk_fails(self):
        server = self.server
        self.says(server.run("kinfs", "replace-disk", self.invite(server)), REFUSED, "from this host")
        self.says(server.run("kinfs", "replace-disk", self.invite(self.desktop)), REFUSED, "already runs")
        server.kill("kinfsd")
        server.must("sh", "-c", "rm -r /var/lib/kinfs/*")
        self.says(server.run("kinfsd"), REFUSED, "kinfs replace-disk CODE")
        self.says(server.run("kinfs", "replace-disk", "--data-dir", "/mnt/new"), REFUSED, "kinfs invite")
        self.says(server.run("kinfs", "replace-disk", "nonsense"), USAGE, "no invitation")
        server.must("kinfs", "replace-disk", self.invite(self.desktop))
        self.all_is_well()
        self.follow("REPLACE A FAILED DISK")
        self.assertEqual(server.status()["disk"]["path"], "/mnt/new/kinfs")

    def the_data_moves(self):
        for place, words in (("/mnt", "not empty"), ("/var/lib/kinfs/new", "overlaps"), (SHARED + "/new", "mount of")):
            self.says(self.desktop.run("kinfs", "replace-disk", "--data-dir", place), REFUSED, words)
        self.follow("MOVE TO ANOTHER DISK")
        self.assertEqual(self.desktop.status()["disk"]["path"], "/mnt/new/kinfs")
        old, new = (read(self.desktop.path(f"{at}/kinfs/db/IDENTITY")) for at in ("/var/lib", "/mnt/new"))
        self.assertEqual(old, new)

    def a_host_dies(self):
        self.desktop.kill("kinfsd", "mount.kinfs")
        self.desktop.must("sh", "-c", f"umount -l {SHARED}; rm -r /etc/kinfs/* /var/lib/kinfs/* /mnt/new/*")
        self.wait_for_absence("desktop")
        self.follow("REPLACE A HOST")

    def a_laptop_is_stolen(self):
        old = self.laptop.status()["node"]["id"]
        self.follow("A STOLEN LAPTOP")
        self.assertEqual([host["id"] for host in self.desktop.status()["stolen"] if host["is_theft"]], [old])
        self.laptop.run("kinfs", "export", "/var/lib/kinfs/lost+found/kinfs.old-1", "/srv/old")
        self.assertEqual(described(self.laptop.path("/srv/old"), False), self.files)

    def a_laptop_is_mislaid(self):
        self.laptop.must("kinfs", "sync")
        self.hosts.cut(self.laptop)
        write(self.on(self.laptop, "unsent"), "work")
        own = self.laptop.status()["node"]["id"]  # the stolen one had the same name
        self.follow("A COLLEAGUE LEAVES", lambda line: line.replace("laptop", own))
        self.hosts.heal(self.laptop)
        self.assertNotEqual(self.laptop.run("kinfs", "sync").returncode, DONE)
        self.assertFalse(os.path.exists(self.on(self.server, "unsent")))
        self.follow("A host that was removed", lambda line: line.replace("eject", "eject --suid"))
        self.laptop.must("kinfs", "sync")
        self.assertEqual(read(self.on(self.server, "unsent")), b"work")
        os.remove(self.on(self.server, "unsent"))

    def files_are_removed(self):
        self.server.must("mount", "-t", "tmpfs", "none", "/mnt/backup")
        self.follow("BACK UP")
        self.server.must("sh", "-c", "kinfs backup --confirm </etc/kinfs/backup.password")
        for folder in ("thesis", "photos"):
            shutil.rmtree(self.on(self.desktop, folder))
        wait_until(lambda: not os.path.exists(self.on(self.server, "photos")), 10, "the removal has arrived")
        self.follow("RESTORE")

    def night_falls(self):
        self.follow("A DESKTOP THAT IS OFF AT NIGHT")
        self.all_is_well()
        self.hosts.cut(self.desktop)
        self.wait_for_absence("desktop")
        write(self.on(self.server, "at night"), "written")
        self.files = described(self.server.path(SHARED), False)
        wait_until(lambda: self.server.status()["safe"], 30, self.server.status)
        self.hosts.heal(self.desktop)

    def a_host_starts_over(self):
        desktop = self.desktop
        self.says(desktop.run("kinfs", "reset", "--yes"), REFUSED, "kinfs leave", "--force")
        self.says(desktop.run("kinfs", "reset", "--force"), REFUSED, "--yes")
        self.says(desktop.run("kinfs", "--socket", "/srv/other", "reset", "--force", "--yes"), REFUSED, "--config")
        self.says(desktop.run("sh", "-c", f"cd {SHARED}; kinfs reset --force --yes"), REFUSED, "in use", "not reset")
        self.follow("START OVER")
        self.assertEqual(desktop.pids("kinfsd"), [])
        self.says(desktop.run("kinfs", "reset"), REFUSED, "no host is set up")
        self.init(desktop, "--mount", SHARED)
        self.assertEqual(os.listdir(desktop.path(SHARED)), [])
        self.stop(self.server)
        self.server.must("mount", "--bind", "-r", "--mkdir", "/mnt/new", "/mnt/old/var/lib")
        self.follow("GET FILES OUT OF A DATA DIRECTORY")
        self.assertEqual(described(self.server.path("/srv/rescued"), False), self.files)

    def test_a_new_disk_leaves_no_last_copy_behind(self):
        server, desktop, _ = self.hosts.all

        def is_refused(why):
            done = server.run("kinfs", "replace-disk", code, "--data-dir", "/mnt/new/a")
            self.says(done, REFUSED, "only copy", why, "leave the code out", "--force")
            self.assertEqual((server.pids("kinfsd"), os.listdir(server.path("/mnt/new"))), (daemon, []))
        self.init(server, "--mount", SHARED)
        daemon = server.pids("kinfsd")
        write(self.on(server, "photo"), LARGE)
        self.join(desktop, self.invite(server))
        code = self.invite(desktop)
        wait_until(lambda: server.status()["safe"], 30, server.status)
        time.sleep(20)  # tidy: allow sleep, the hosts come to rest, and each question would wake them
        desktop.signal(signal.SIGSTOP, "kinfsd")
        time.sleep(2)  # tidy: allow sleep, an answer of a moment ago may count
        is_refused("desktop does not answer")
        desktop.signal(signal.SIGCONT, "kinfsd")
        server.signal(signal.SIGSTOP, "kinfsd")
        is_refused("kinfsd runs, but does not answer")
        server.signal(signal.SIGCONT, "kinfsd")
        self.stop(desktop)
        self.wait_for_absence("desktop")
        write(self.on(server, "film"), LARGE)
        is_refused("desktop does not answer")

    def test_an_import_removes_nothing_until_all_is_verified(self):
        host, command = self.server, ["kinfs", "init", "--mount", SHARED, "--import"]
        self.says(host.run(*command), REFUSED, "no such folder")
        plant(host.path(SHARED))
        files, aside = described(host.path(SHARED)), host.path(SHARED + ".kinfs-import")
        host.must("mount", "-t", "tmpfs", "-o", "size=64k", "none", "/mnt/new")
        self.says(host.run(*command, "--data-dir", "/mnt/new"), REFUSED, "free")
        self.says(host.run(*command, "--data-dir", SHARED + "/data"), REFUSED, "for itself")
        with open(self.on(host, "thesis/text"), "ab"):
            self.says(host.run(*command), ATTENTION, "text is open for writing", "nothing was removed")
        self.assertEqual(described(aside), files)
        self.says(host.run("kinfs", "status"), ATTENTION, "shared.kinfs-import")
        self.says(host.run(*command[:-1]), ATTENTION, "--import")
        os.remove(aside + ".log")  # an earlier release has kept no record
        write(self.on(host, "photos/large"), LARGE[:-1] + b"!")
        host.must("sh", "-ec", f"cd {SHARED}; chown -h 7 link; touch holes; chmod 777 thesis/empty; "
                  "cp -a closed/second* copy; mv copy program")
        os.removexattr(self.on(host, "fifo"), "trusted.note")
        host.must("kinfs", "umount", SHARED)
        self.says(host.run(*command), ATTENTION, "large differs", "link in its owner", "holes in its time",
                  "in its mode", "fifo in its ACL or extended attributes", "program is a separate copy")
        self.assertEqual(described(aside), files)
        host.must("sh", "-ec", f"mkdir {SHARED}; kinfs mount --keep home {SHARED}")
        host.must("sh", "-ec", f"cd {SHARED}; rm -r photos/large link holes thesis fifo program ../*.log")
        self.says(host.run(*command), DONE, "imported and verified")
        self.assertEqual(described(host.path(SHARED)), files)
        self.assertFalse(os.path.exists(aside))

    def save_early(self, host, folder, mount, *settings):
        """Programs save into a mount point that is open, as that of an earlier release is."""
        def says(line, *outcome):
            self.says(self.as_user(host, line, f"D={folder}", *settings), *outcome)
        says('mkdir "$D/both" "$D/open"; echo shared >"$D/both/taken"; kinfs umount "$D"', DONE)
        says("kinfs status", ATTENTION, f"{folder} is not mounted")
        says("kinfs sync", DONE, f"{folder} is not mounted")
        says('chmod 755 "$D"; cd "$D"; mkdir both; mkdir -m 700 open; '
             'echo early | tee both/new both/taken open/secret busy', DONE)
        says("kinfs sync", ATTENTION, "takes them in")
        with open(host.path(folder + "/busy"), "ab") as busy:
            says(mount, DONE, "taken differs", "busy is open for writing", "more private", "no later mount takes")
            busy.write(b"late")
        says('cd "$D"; cat both/new both/taken; rmdir open', DONE, "early\nshared\n")
        says('cd "$D.kinfs-early-1"; test ! -e both/new; cat */* busy', DONE, "early\nearly\nearly\nlate")
        for command in ("status", "sync"):
            says(f"kinfs {command}", ATTENTION, ".kinfs-early-1")
        says(f'kinfs umount "$D"; chmod 755 "$D"; echo again >"$D/second"; {mount}; cat "$D/second"', DONE, "again")
        says('mv "$D.kinfs-early-1" ~/other; kinfs sync', DONE)
        says("kinfs mount home ~/other", REFUSED, "not empty")

    def test_without_root(self):
        for host in (self.desktop, self.laptop):
            host.must("sh", "-c", FOR_A_USER)
        self.says(self.desktop.run("kinfs", "init", "--user"), REFUSED, "without sudo")
        self.says(self.as_user(self.desktop, "kinfs init"), REFUSED, "--user")
        self.follow("WITHOUT ROOT")
        self.says(self.as_user(self.laptop, "echo hello >~/Shared/note; kinfs sync; kinfs umount ~/Shared"), DONE)
        self.says(self.as_user(self.desktop, "mkdir ~/two; mount.kinfs home ~/two; cat ~/two/note"), DONE, "hello")
        self.says(self.desktop.run("env", f"HOME={HOME}", "kinfs", "invite"), UNREACHABLE, "/run/kinfs/kinfsd.sock")
        self.stop(self.laptop)
        self.says(self.as_user(self.laptop, "kinfs mount home ~/Shared; cat ~/Shared/note"), DONE, "hello")
        self.save_early(self.laptop, HOME + "/Shared", "kinfs mount home ~/Shared")
        self.says(self.as_user(self.desktop, "kinfs reset --force -y; kinfs export ~/.local/share/kinfs.old-1 ~/two; "
                               "cat ~/two/note"), DONE, "hello")

    def test_the_units_of_a_user(self):
        host, folder = self.desktop, HOME + '/50%h of "$HOME"'
        write(host.path("/mnt/new/systemctl"), SYSTEMCTL)
        host.must("sh", "-c", FOR_A_USER + "chmod 755 /mnt/new/systemctl; mkdir -p /run/systemd/system; "
                  "mount -t overlay none -o lowerdir=/mnt/new:/usr/bin /usr/bin")
        settings = [f"XDG_CONFIG_HOME={HOME}/c", f"XDG_DATA_HOME={HOME}/d", "XDG_RUNTIME_DIR=/run/user/4321"]
        self.says(self.as_user(host, f"kinfs init --user --mount {shlex.quote(folder)}", *settings), DONE, "log in")
        self.says(self.as_user(host, "kinfs status -v", settings[0]), DONE, folder, HOME + "/d/kinfs")
        self.assertTrue(os.path.exists(host.path("/run/user/4321/kinfs/kinfsd.sock")))
        units = HOME + "/c/systemd/user"
        self.assertIn(rb'50%%h of \"$$HOME\""', read(host.path(units + "/kinfs-mount.service")))
        self.assertIn(f"--user enable {units}/kinfs-mount.service", read(host.path(HOME + "/calls")).decode())
        self.says(self.as_user(host, "kinfs volume create photos --files; kinfs mount --keep photos ~/Photos; "
                               "findmnt -no SOURCE ~/Photos | grep -x photos", *settings), DONE, "each login")
        self.assertIn("kinfs-mount-photos.service", os.listdir(host.path(units)))
        self.save_early(host, folder, "systemctl --user start kinfs-mount.service", *settings)
        self.says(self.as_user(host, "kinfs mount --keep photos ~/other", *settings), REFUSED, "not empty")
        self.says(self.as_user(host, "kinfs eject ~/Photos", *settings), DONE)
        self.assertCountEqual(os.listdir(host.path(units)), ["kinfsd.service", "kinfs-mount.service"])
        self.says(self.as_user(host, "kinfs reset --yes", *settings), DONE)
        self.assertEqual(os.listdir(host.path(units)), [])


if __name__ == "__main__":
    e2e.main()
