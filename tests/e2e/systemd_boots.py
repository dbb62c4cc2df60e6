"""Installs the package in a virtual machine, and lets the real systemd run its units and timers. Needs qemu.

    systemd_boots.py BUILD-FOLDER      the package is made by cpack from what is built there

A boot takes most of a minute, so one machine has four hosts: the system's, two instances, and one of a user.
"""
import glob
import os
import re
import shlex
import sys
import unittest

import lab as e2e
from hosts import PREFIX, SHARED, Hosts
from lab import must, read, wait_until
from virtual_machine import InstalledMachine

BUILD = ""
ODD = "/srv/it's $all 100%"
USER = "runuser -u user -- env -C /home/user XDG_RUNTIME_DIR=/run/user/1000 "
# Makes a timer overdue, and takes its random delay away.
OVERDUE = """mkdir {units}/{name}.timer.d; printf '[Timer]\\nRandomizedDelaySec=0\\n' >{units}/{name}.timer.d/now.conf
touch -d '3 days ago' {stamps}/stamp-{name}.timer"""
# Keeps a database and a log open, and adds a number to each until it is told to end.
WRITER = ("""(n=0; until [ -e /run/enough ]; do n=$((n + 1)); echo $n >&3; echo "insert into t values($n) returning n;"
sleep 1; done 3>>log | sqlite3 db || true; cd /; touch /run/ended)""")
SYSTEM = {"units": "/etc/systemd/system", "stamps": "/var/lib/systemd/timers"}


class Boots(unittest.TestCase):
    def setUp(self):
        hosts = self.enterContext(Hosts(1))
        for name, revision in (("first", ""), ("later", "1")):
            must("cpack", "-G", "DEB", "--config", os.path.join(BUILD, "CPackConfig.cmake"), "-B",
                 f"{hosts.directory}/{name}", "-D", f"CPACK_DEBIAN_PACKAGE_RELEASE={revision}", timeout=300)
        self.other = hosts[1]
        first, later = sorted(glob.glob(hosts.directory + "/*/kinfs_*.deb"))
        self.machine = self.enterContext(InstalledMachine(hosts, ["restic", "sqlite3", first], [later]))

    def comes_to_print(self, command, expected):
        def output():
            return self.machine.must(f"{command} || true")
        wait_until(lambda: output() == expected, 90,
                   lambda: output() + self.machine.must("journalctl -b -o cat | grep -a kinfs | tail -n 60"),
                   pause_s=2)

    def set_four_hosts_up(self):
        run = self.machine.must
        self.assertIn("at each boot", run(f"kinfs init --mount {SHARED}"))
        self.other.must("kinfs", "join", re.search(r"^kinfs-\S+", run("kinfs invite"), re.M)[0], "--mount", SHARED)
        run(f"mkdir /home/data; kinfs init --share odd --address {PREFIX}200:7950 --data-dir /home/data/odd "
            f"--mount {shlex.quote(ODD)}")
        said = run(f"kinfs init --share work --address {PREFIX}200:7951 --mount /srv/work")
        run(f"echo {shlex.quote(re.search(r'home /srv/work .*', said)[0])} >>/etc/fstab")
        run("useradd -m user; loginctl enable-linger user; systemctl start user@1000")
        run(f"{USER} kinfs init --user --address {PREFIX}200:7952 --mount Shared")

    def ask_for_daily_backups(self):
        run = self.machine.must
        run("echo /dev/vdb /mnt ext4 defaults >>/etc/fstab; mount /mnt; install -d -o user /mnt/user")
        self.assertIn("`kinfs backup --stop` ends", run("kinfs backup --daily /mnt/vault"))
        self.assertIn("`kinfs --share work backup --stop` ends",
                      run("kinfs --share work backup --daily /mnt/safe"))
        run(f"{USER} kinfs backup --daily /mnt/user/vault")
        run(OVERDUE.format(name="kinfs-backup", **SYSTEM))
        run(OVERDUE.format(name="kinfs-backup-work", **SYSTEM))
        run(OVERDUE.format(name="kinfs-backup", units="/home/user/.config/systemd/user",
                           stamps="/home/user/.local/share/systemd/timers"))

    def upgrade_under_running_programs(self):
        run = self.machine.must
        run(f"cd {SHARED}; sqlite3 db 'create table t(n)'; {WRITER} >/run/commits 2>/run/errors & true")
        self.comes_to_print("grep -x 3 /run/commits", "3\n")
        self.assertIn("Setting up kinfs", run("dpkg --install /root/kinfs_*.deb"))
        self.comes_to_print(f"grep -cx {int(run('tail -n 1 /run/commits')) + 3} /run/commits", "1\n")
        self.assertIn(f"the mount {SHARED} still runs", run("kinfs status --share default || true"))
        self.assertIn("is in use by", run("! kinfs --share default upgrade"))
        run("touch /run/enough")
        self.comes_to_print("cat /run/errors; ls /run/ended", "/run/ended\n")
        self.assertIn(f"mounted {SHARED} again", run("kinfs --share default upgrade"))
        self.assertNotIn("still runs", run("kinfs status --share default || true"))
        self.assertEqual(run(f"cd {SHARED}; sqlite3 db 'select n from t'; cat log"), 2 * run("cat /run/commits"))

    def test_from_the_installation_to_the_removal(self):
        run = self.machine.must
        self.set_four_hosts_up()
        self.upgrade_under_running_programs()
        self.ask_for_daily_backups()

        # The files are still open when the machine goes down, and no other host is in reach.
        self.machine.plug(False)
        for who, folder in (("", SHARED), ("", ODD), ("", "/srv/work"), (USER, "Shared")):
            run(f"""{who} sh -c 'exec >"$0/letter"; echo dear; exec sleep 1000' {shlex.quote(folder)} & true""")
            self.comes_to_print(f"{who} stat -c %s {shlex.quote(folder)}/letter", "5\n")
        self.machine.reboot()
        for repository, folder, settings in (("/mnt/vault", SHARED, "/etc/kinfs"),
                                             ("/mnt/safe", "/srv/work", "/etc/kinfs"),
                                             ("/mnt/user/vault", "/home/user/Shared", "/home/user/.config/kinfs")):
            self.comes_to_print(f"restic -q --no-lock -r {repository} -p {settings}/backup.password "
                                f"dump --tag kinfs latest {folder}/letter", "dear\n")
        self.assertEqual(run(f"cat {shlex.quote(ODD)}/letter; systemctl --failed --no-legend"), "dear\n")
        self.machine.plug(True)
        arrived = self.other.path(SHARED + "/letter")
        wait_until(lambda: os.path.exists(arrived) and read(arrived) == b"dear\n", 60, self.other.log)

        run("systemctl kill --signal KILL kinfsd kinfs-mount")
        self.comes_to_print(f"cat {SHARED}/letter", "dear\n")

        run(f"sync; echo synced >{SHARED}/note; sync {SHARED}/note")
        self.machine.cut_the_power()
        self.assertEqual(run(f"cat {SHARED}/note /srv/work/letter"), "synced\ndear\n")

        run("kinfs --share work backup --stop; kinfs --share odd backup --stop")
        self.assertEqual(re.findall(r"^\S+", run("systemctl list-units --plain --no-legend 'kinfs*.timer'"), re.M),
                         ["kinfs-backup.timer"])
        run(f"kinfs eject {SHARED}; kinfs leave --share default; kinfs reset --share default --yes")
        self.assertEqual(run("ls /etc/systemd/system | grep -x 'kinfs.*[.]\\(service\\|timer\\)'").split(),
                         ["kinfs-mount@odd.service", "kinfs-mount@work.service"])
        self.assertEqual(run(f"cat {SHARED}/note"), "synced\n")

        run(f"{USER} systemctl --user stop kinfs-mount")
        run("\n".join(re.findall(r"^  umount .*", run("dpkg --remove kinfs"), re.M)))
        self.assertEqual(run("findmnt --types fuse.kinfs || true"), "")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    BUILD = sys.argv.pop(1)
    e2e.main()
