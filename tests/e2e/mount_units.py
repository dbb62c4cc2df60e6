"""Tests the unit that mounts the directory of a host with root at each boot. A script stands in for systemctl."""
import os

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, USAGE, Joining
from lab import read, write

UNITS = "/etc/systemd/system"
UNIT = f"{UNITS}/kinfs-mount.service"
WANTS = f"{UNITS}/multi-user.target.wants"
SYSTEMCTL = rf"""#!/bin/sh
[ "$1" != --system ] || shift
run() {{ eval "$(sed -n "s/^$1=//p" "{UNITS}/$2")"; }}
case "$1 $2" in
  show*) echo User= ;;
  "enable --now") kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & ;;
  enable*) ln -sf "$2" {WANTS} ;;
  disable*) rm -f "{WANTS}/$2" ;;
  is-enabled*) [ -L "{WANTS}/$2" ] || echo disabled ;;
  is-active*) [ -n "$STARTS" ] && echo activating || echo inactive ;;
  start*) echo "$2" >>/run/started; export STARTS=1; ! run ExecCondition "$2" || run ExecStart "$2" ;;
esac
"""


class MountUnits(Joining):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.host, self.other = self.hosts.all
        os.mkdir(self.host.path("/srv/bin"))
        write(self.host.path("/srv/bin/systemctl"), SYSTEMCTL)
        self.host.keep_etc_apart()
        self.host.must("sh", "-ec", "chmod 755 /srv/bin/systemctl; : >/etc/fstab; "
                       f"mkdir -p /run/systemd/system {WANTS}; "
                       "mount -t overlay none -o lowerdir=/srv/bin:/usr/bin /usr/bin")

    def mounts(self):
        return sorted(self.host.run("findmnt", "-rnt", "fuse.kinfs", "-o", "TARGET").stdout.decode().split())

    def shut_down(self):
        for directory in self.mounts():
            self.host.must("kinfs", "umount", "--keep", directory)

    def boot(self):
        """Returns the directories that the enabled units mount."""
        self.shut_down()
        for unit in os.listdir(self.host.path(WANTS)):
            self.host.must("systemctl", "start", unit)
        return self.mounts()

    def has_no_units(self):
        self.assertEqual(self.host.must("find", UNITS, "!", "-type", "d"), "")

    def test_a_mount_by_hand_goes_through_the_unit(self):
        self.init(self.host, "--mount", SHARED)
        self.host.must("sh", "-ec", f"kinfs umount {SHARED}; : >/run/started; kinfs mount home {SHARED}")
        self.assertEqual((self.mounts(), read(self.host.path("/run/started"))), ([SHARED], b"kinfs-mount.service\n"))

    def test_the_folder_is_there_after_a_boot(self):
        host = self.host
        self.init(self.other, "--mount", SHARED)
        write(self.on(self.other, "letter"), "kept")
        os.chown(self.on(self.other, "letter"), 7, 0)
        self.assertIn("now and at each boot",
                      self.join(host, self.invite(self.other), "--mount", SHARED, "--uidmap", "7:8"))
        host.must("sh", "-ec", "kinfs volume create photos --files; kinfs mount --keep photos /srv/photos")
        self.says(host.run("kinfs", "umount", SHARED), DONE, "mounts it again at the next boot")
        self.says(host.run("kinfs", "mount", "--keep", "home", "/srv/typo", "-o", "nonsense"), USAGE, "nonsense")
        self.assertEqual(self.boot(), ["/srv/photos", SHARED])
        self.assertEqual(os.stat(self.on(host, "letter")).st_uid, 8)
        host.must("systemctl", "start", "kinfs-mount.service")  # a mount that is up is no failure
        host.must("kinfs", "eject", "/srv/photos")
        self.assertEqual(self.boot(), [SHARED])
        self.shut_down()
        host.must("sh", "-ec", f"mv {SHARED} /srv/elsewhere; ln -s elsewhere {SHARED}")
        self.assertEqual(self.boot(), [])
        host.must("kinfs", "reset", "--force", "--yes")
        self.has_no_units()

    def test_status_misses_the_mount_of_an_enabled_unit(self):
        host = self.host
        self.init(host, "--mount", SHARED)
        host.must("kinfs", "umount", SHARED)
        host.must("kinfs", "status")
        host.kill("kinfsd")
        self.init(host)
        self.assertNotIn("fstab", self.says(host.run("kinfs", "status"), ATTENTION, "systemctl restart kinfs-mount"))
        host.must("systemctl", "disable", "kinfs-mount.service")
        host.must("kinfs", "status")

    def test_a_later_line_in_fstab_wins(self):
        line = self.init(self.host, "--mount", SHARED).split("/etc/fstab:\n")[1].splitlines()[0]
        for text, mounts in ((line, []), (f"home {SHARED}/ kinfs noauto", []), ("home /srv/b kinfs nofail", []),
                             ("home /srv/b kinfs socket=/srv/other", [SHARED]), ("#" + line, [SHARED])):
            write(self.host.path("/etc/fstab"), text + "\n")
            self.assertEqual(self.boot(), mounts, text)

    def test_an_earlier_line_needs_no_unit_and_eject_ends_it(self):
        lines = f"# disks\n/dev/sda1\t/  ext4 defaults 0 1\n%shome {SHARED} kinfs nofail 0 0\n\nb /srv/b kinfs ro\n"
        write(self.host.path("/etc/fstab"), lines % "")
        self.init(self.host, "--mount", SHARED)
        self.assertEqual(self.mounts(), [SHARED])
        self.has_no_units()
        self.says(self.host.run("kinfs", "eject", SHARED), DONE, "is now a comment")
        self.assertEqual(read(self.host.path("/etc/fstab")).decode(), lines % "# ")

    def test_another_configuration_leaves_the_folders_of_the_system_alone(self):
        host, listing = self.host, "find /etc/kinfs /etc/systemd /etc/fstab /var/lib/kinfs -printf '%p %T@\n'"
        self.init(host, "--mount", SHARED)
        self.shut_down()
        host.kill("kinfsd")
        before = host.must("sh", "-c", listing)
        write(host.path("/srv/own.toml"), '[node]\ndata_dir = "/srv/data"\nsocket = "/srv/s"\nkey_file = "/srv/key"\n')
        self.assertNotIn("now and at each boot", self.init(host, "--config", "/srv/own.toml", "--mount", "/srv/own"))
        host.must("sh", "-ec", "kinfs --socket /srv/s mount --keep home /srv/second; kinfs eject /srv/own; "
                  "kinfs reset --config /srv/own.toml --yes")
        self.assertEqual(host.must("sh", "-c", listing), before)
        self.assertIn(SHARED.encode(), read(host.path(UNIT)))


if __name__ == "__main__":
    e2e.main()
