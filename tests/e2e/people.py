"""Tests hosts with their own accounts, on each of which another person is user 1000."""
import os

import backup
import lab as e2e
from hosts import SHARED
from joining import DONE, REFUSED, USAGE
from lab import wait_until
from terminal import Running

# Leaves the system's accounts, and gives users programs within their reach and a /dev/fuse with Debian's usual mode.
OWN_MACHINE = """for folder in /var/lib /mnt /home /var/mail; do mount -t tmpfs none $folder; done
mkdir /var/lib/kinfs /var/lib/dpkg; mount --bind /srv/dpkg /var/lib/dpkg
mkdir /srv/bin; mount --bind "$(dirname "$(command -v kinfs)")" /srv/bin
mknod -m 666 /mnt/fuse c 10 229; mount --bind /mnt/fuse /dev/fuse
for login in $(awk -F: '$3 >= 1000 && $3 < 60000 { print $1 }' /etc/passwd); do userdel --force $login; done
for group in $(awk -F: '$3 >= 1000 && $3 < 60000 { print $1 }' /etc/group); do groupdel $group; done"""


def give_accounts(host, name, *logins):
    """Makes the host a fresh machine with that name, whose users have the numbers from 1000 on."""
    host.keep_etc_apart()
    host.must("sh", "-ec", f"hostname {name}; mkdir /srv/dpkg; mount --bind /var/lib/dpkg /srv/dpkg\n{OWN_MACHINE}")
    for login in logins:
        host.must("useradd", "--no-log-init", "--create-home", login)


def run_as(host, login, line):
    """Runs a line as after a new login."""
    return host.run("setpriv", f"--reuid={login}", f"--regid={login}", "--init-groups", "env", "-i",
                    f"HOME=/home/{login}", "PATH=/srv/bin:/usr/bin", "sh", "-ec", line)


def rights(host, top):
    """Returns owners, groups and ACLs of a tree, by the names that this host has for them."""
    return host.must("sh", "-ec", f"cd {top}; find . -mindepth 1 | sort | xargs getfacl")


class People(backup.Backups):
    def does(self, host, login, line):
        return self.says(run_as(host, login, f"cd {SHARED}; {line}"), DONE)

    def is_denied(self, host, login, line):
        self.says(run_as(host, login, f"cd {SHARED}; {line}"), None, "Permission denied")

    def belongs(self, host, name, owner):
        def shown():
            return host.run("stat", "-c%U:%G", f"{SHARED}/{name}").stdout.decode().strip()
        wait_until(lambda: shown() == owner, 10, lambda: f"{name} is of {shown()}")

    def sync(self, *hosts):
        for host in hosts:
            host.must("kinfs", "sync")


class ThreePeople(People):
    COUNT = 3
    maxDiff = None

    def test_owners_and_acls_are_right_everywhere(self):
        logins = ("editor", "writer", "intern")
        server, desktop, laptop = hosts = self.hosts.all
        for host, login, name in zip(hosts, logins, ("server", "desktop", "laptop")):
            give_accounts(host, name, login)
        self.start_cluster(server, desktop)
        self.says(laptop.run("kinfs", "join", self.invite(server), "--mount", SHARED, "--roaming"), DONE,
                  "intern counts as a new person. If that is the same person as editor or writer",
                  "root on each host of this share can read")
        server.must("chmod", "1777", SHARED)
        self.sync(laptop)
        for host, login in zip(hosts, logins):
            self.does(host, login, f"mkdir -m 700 {login}; echo diary > {login}/diary; ln {login}/diary {login}/same; "
                                   f"ln -s diary {login}/link; kinfs sync")
        self.sync(laptop)
        for host, login in zip(hosts, logins):
            for other in set(logins) - {login}:
                self.is_denied(host, login, f"cat {other}/diary")

        # Accounts that are made later count at once, and get other numbers on each host.
        for place, host in enumerate(hosts):
            host.must("groupadd", "--gid", str(1100 + place), "team")
            for other in (logins[(place + 1) % 3], logins[(place + 2) % 3]):
                host.must("useradd", "--no-log-init", other)
            for login in logins:
                self.belongs(host, f"{login}/diary", f"{login}:{login}")
        self.does(laptop, "intern", "setfacl -m u:writer:rx,d:g:team:r intern; echo plan > intern/plan; kinfs sync")
        expected = rights(laptop, SHARED)
        for words in ("user:writer:r-x", "default:group:team:r--", "# owner: editor"):
            self.assertIn(words, expected)
        for host in hosts:
            wait_until(lambda host=host: rights(host, SHARED) == expected, 10, lambda host=host: rights(host, SHARED))
            self.assertEqual(self.does(host, "writer", "cat intern/diary"), "diary\n")
            self.is_denied(host, "editor", "cat intern/diary")
        self.they_outlast_each_way_out(expected)

    def they_outlast_each_way_out(self, expected):
        server, desktop, laptop = self.hosts.all
        self.does(desktop, "intern", "rm -r intern; kinfs restore intern")
        self.sync(laptop)
        for host in self.hosts.all:
            wait_until(lambda host=host: rights(host, SHARED) == expected, 10, lambda host=host: rights(host, SHARED))
        self.keep_cache_apart(desktop)
        self.plug_disk_in(desktop)
        desktop.must("kinfs", "backup", backup.REPOSITORY)
        self.restic(desktop, "restore", "latest", "--tag", "kinfs", "--target", "/srv/back")
        self.assertEqual(rights(desktop, "/srv/back" + SHARED), expected)
        laptop.must("kinfs", "eject", SHARED)
        self.assertEqual(rights(laptop, SHARED), expected)
        # The disk of one machine, read on another.
        laptop.kill("kinfsd")
        laptop.must("cp", "-a", "/var/lib/kinfs", "/srv/old")
        server.must("kinfs", "export", laptop.directory + "/srv/old", "/srv/rescued")
        self.assertEqual(rights(server, "/srv/rescued"), expected)


class TwoLogins(People):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.server, self.laptop = self.hosts.all
        give_accounts(self.server, "server", "editor")
        # So the private group of writer has another number than that user.
        self.server.must("sh", "-ec", "groupadd team; useradd --no-log-init writer")

    def begin(self, login, *options):
        give_accounts(self.laptop, "laptop", login)
        self.init(self.server, "--mount", SHARED, *options)
        self.server.must("chmod", "1777", SHARED)
        for one in ("editor", "writer"):
            self.does(self.server, one, f"umask 077; echo diary > {one}")
        return self.invite(self.server), "--mount", SHARED

    def test_an_option_pairs_them(self):
        words = self.begin("me")
        self.says(self.laptop.run("kinfs", "join", *words, "--same-person", "me:writer"), USAGE, "which has: me")
        self.assertIn("me here is writer on server", self.join(self.laptop, *words, "--same-person", "writer:me"))
        self.belongs(self.laptop, "writer", "me:me")
        self.is_denied(self.laptop, "me", "cat editor")
        self.says(self.laptop.run("kinfs", "people", "--same-person", "nobody:me"), USAGE, "editor, writer")

    def test_a_late_pair_says_how_to_get_the_earlier_files_and_holds_in_later_shares(self):
        self.join(self.laptop, *self.begin("me"))
        self.does(self.laptop, "me", "umask 077; echo early > early")
        command = self.laptop.must("kinfs", "people", "--same-person", "writer:me").splitlines()[-1]
        self.belongs(self.laptop, "writer", "me:me")
        self.laptop.must("sh", "-ec", command)
        self.belongs(self.server, "early", "writer:writer")
        self.belongs(self.server, "editor", "editor:editor")
        self.server.must("kinfs", "share", "create", "own", "/srv/own")
        self.assertIn("me here is writer on server", self.join(self.laptop, self.invite(self.server, "own")))

    def test_the_join_asks(self):
        words = self.begin("me")
        with Running([*self.laptop.enter, f"{self.laptop.programs}/kinfs", "join", *words]) as terminal:
            terminal.expect("Is me on this machine the same person as editor on server?")
            terminal.type("y\n")
            terminal.expect("me here is editor on server")
            self.assertEqual(terminal.end(), DONE)
        self.belongs(self.laptop, "editor", "me:me")

    def test_a_no_leads_to_the_other_logins(self):
        words = self.begin("me")
        with Running([*self.laptop.enter, f"{self.laptop.programs}/kinfs", "join", *words]) as terminal:
            terminal.expect("the same person as editor on server?")
            terminal.type("n\n")
            self.assertEqual(terminal.end(), DONE)
        self.assertIn("the same person as editor or writer", terminal.text)

    def test_a_reset_that_has_failed_leaves_the_names(self):
        self.join(self.laptop, *self.begin("writer"))
        self.laptop.must("sh", "-ec", "mount --bind /var/lib/kinfs /var/lib/kinfs; "
                                      "mount -o remount,bind,ro /var/lib/kinfs")
        self.assertNotEqual(self.laptop.run("kinfs", "reset", "--force", "--yes").returncode, DONE)
        self.laptop.must("umount", "/var/lib/kinfs")
        self.laptop.start()
        self.belongs(self.laptop, "writer", "writer:writer")

    def test_uidmap_on_a_first_host_maps_the_private_group(self):
        self.assertIn("uidmap=1500:1001,gidmap=1500:1002",
                      self.init(self.server, "--mount", SHARED, "--uidmap", "1500:1001"))

    def test_two_people_with_one_login(self):
        self.assertIn("--other-person LOGIN", self.join(self.laptop, *self.begin("editor")))
        self.belongs(self.laptop, "editor", "editor:editor")
        self.says(self.laptop.run("kinfs", "join", self.invite(self.server), "--other-person", "editor"), None,
                  "the other options have changed nothing")
        self.laptop.must("kinfs", "people", "--other-person", "editor")
        self.belongs(self.laptop, "editor", "UNKNOWN:UNKNOWN")
        self.is_denied(self.laptop, "editor", "cat editor")

    def test_a_join_that_has_stopped_gives_no_file_to_another(self):
        self.says(self.laptop.run("kinfs", "join", *self.begin("me"), "--same-person", "writter:me"), None, "writer")
        self.laptop.must("sh", "-ec", f"mkdir -p {SHARED}; kinfs mount home {SHARED}")
        self.belongs(self.laptop, "editor", "UNKNOWN:UNKNOWN")
        self.is_denied(self.laptop, "me", "cat editor")

    def test_an_import_makes_no_user_another_person(self):
        words = self.begin("me")
        self.does(self.server, "editor", "head -c 100000 /dev/zero > film")
        done = run_as(self.laptop, "me", f"mkdir ~/m; head -c 100000 /dev/zero > ~/m/film; "
                                         f"kinfs join {words[0]} --user --mount ~/m --import")
        self.says(done, REFUSED, "kinfs people --same-person")

    def test_numbers_are_kept_until_a_switch(self):
        self.join(self.laptop, *self.begin("writer"), "--keep-numbers")
        self.belongs(self.laptop, "editor", "writer:writer")
        self.says(self.laptop.run("kinfs", "people"), DONE, "goes by numbers",
                  "the files of writer on server would belong to writer here, in place of the number 1001")
        self.belongs(self.laptop, "editor", "writer:writer")
        self.says(self.laptop.run("kinfs", "people", "--by-name"), DONE, "goes by names")
        self.belongs(self.laptop, "writer", "writer:writer")
        wait_until(lambda: run_as(self.laptop, "writer", f"cat {SHARED}/editor").returncode != 0, 5, "it is closed")
        self.laptop.kill("kinfsd", "mount.kinfs")
        self.laptop.start()
        self.belongs(self.laptop, "writer", "writer:writer")

    def test_a_cluster_can_keep_numbers_for_all_hosts(self):
        self.assertIn("files belong to user numbers", self.join(self.laptop, *self.begin("writer", "--keep-numbers")))
        self.assertEqual(os.stat(self.on(self.laptop, "writer")).st_uid, 1001)
        self.laptop.must("kinfs", "people", "--by-name")
        self.belongs(self.laptop, "writer", "writer:writer")

    def test_uidmap_alone_gives_no_file_to_the_group_of_another(self):
        self.join(self.laptop, *self.begin("writer"), "--uidmap", "1001:1000")
        self.does(self.laptop, "writer", "umask 007; echo letter > letter")
        self.belongs(self.server, "letter", "writer:writer")
        self.belongs(self.laptop, "writer", "writer:writer")
        self.is_denied(self.server, "editor", "cat letter")


if __name__ == "__main__":
    e2e.main()
