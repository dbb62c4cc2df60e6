"""Tests the folder below a mount, which is closed while nothing is mounted, and the end of a mount at a shutdown."""
import os
import signal
import subprocess
import time

import lab as e2e
from devices import ANNA, SOURCE, add_user, as_user, let_users_mount
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, Joining
from lab import BIN, SLACK, read, wait_until, write

OWN = "/srv/anna/Shared"
JOBS = """ 91 shutdown.target            start waiting
 92 kinfsd.service             stop  waiting
 93 kinfs-mount.service        stop  running
 94 kinfs-mount-photos.service stop  running
"""
SESSION = "102 session-2.scope            stop  running\n"


class OneHost(Joining):
    COUNT = 1

    def setUp(self) -> None:
        super().setUp()
        self.host = self.hosts[1]
        add_user(self.host, "anna", ANNA)

    def root(self, script: str, code: int = DONE, *words: str) -> str:
        return self.says(self.host.run("sh", "-ec", script), code, *words)

    def anna(self, script: str, code: int = DONE, *words: str) -> str:
        return self.says(self.host.run(*as_user("anna", script)), code, *words)

    def rights(self, folder: str) -> str:
        return self.root(f"stat -c %U:%a '{folder}'").strip()


class OfRoot(OneHost):
    def setUp(self) -> None:
        super().setUp()
        self.root(f"install -d -o anna -m 750 {SHARED}; kinfs init --mount {SHARED}; echo dear >{SHARED}/letter")

    def test_it_is_closed_until_a_reset(self) -> None:
        top = self.rights(SHARED)
        self.root(f"kinfs umount {SHARED}")
        self.assertEqual(self.rights(SHARED), "root:700")
        self.anna(f"ls {SHARED}", 2, "Permission denied")
        self.root(f"kinfs init --mount {SHARED}")
        self.assertEqual(self.rights(SHARED), top)
        self.root(f"kinfs umount {SHARED}; kinfs reset --yes")
        self.assertEqual(self.rights(SHARED), "anna:750")
        self.root(f"touch {SHARED}/mine; kinfs init --mount {SHARED}", REFUSED, "not empty")

    def test_the_next_mount_closes_an_open_one(self) -> None:
        self.root(f"kinfs umount {SHARED}; chmod 777 {SHARED}; mount.kinfs home {SHARED}; kinfs umount {SHARED}")
        self.assertEqual(self.rights(SHARED), "root:700")

    def test_early_files_block_no_mount(self) -> None:
        for number, mount in enumerate(("kinfs mount home", "mount.kinfs home"), 1):
            self.root(f"kinfs umount --keep {SHARED}; echo early >{SHARED}/dump; {mount} {SHARED}")
            self.assertEqual(self.root(f"ls {SHARED}; cat {SHARED}.kinfs-early-{number}/dump"), "letter\nearly\n")
            self.root("kinfs status", ATTENTION, f"{SHARED}.kinfs-early-{number} were saved", "(dump)")
            self.anna(f"ls {SHARED}.kinfs-early-{number}", 2, "Permission denied")
        self.root(f"rm -r {SHARED}.kinfs-early-*; kinfs status; kinfs reset --yes")
        self.assertEqual(self.rights(SHARED), "anna:750")

    def test_other_folders_stay_as_they_are(self) -> None:
        self.root("install -d -m 700 /srv/private; touch /srv/private/key; mkdir /srv/typo")
        for mount in ("kinfs mount --keep home", "mount.kinfs -o nofail home"):
            self.root(f"{mount} /srv/private", REFUSED, "not empty")
        self.root("mount.kinfs absent /srv/typo", REFUSED)
        self.assertEqual(self.rights("/srv/typo"), "root:755")
        inner = SHARED + "/photos"  # all hosts share its rights
        self.root(f"kinfs volume create photos --files; mkdir {inner}; "
                  f"kinfs mount photos {inner}; kinfs umount {inner}")
        self.assertEqual(self.rights(inner), "root:755")

    def test_an_import_does_not_close_the_volume(self) -> None:
        self.root("kinfs volume create photos --files; install -d -o anna /srv/photos; kinfs mount photos /srv/photos; "
                  "kinfs umount /srv/photos; echo early >/srv/photos/one; kinfs mount --import photos /srv/photos")
        self.anna("cat /srv/photos/one", DONE, "early")

    def test_an_eject_opens_it(self) -> None:
        self.root(f"kinfs eject {SHARED} --to /srv/plain")
        self.assertEqual(self.rights(SHARED), "anna:750")
        self.root(f"touch {SHARED}/mine; kinfs mount home {SHARED}", REFUSED, "not empty")

    def test_a_purge_opens_it(self) -> None:
        self.root("for name in \"it's down\" replaced; do install -d -o anna -m 2775 \"/srv/$name\"; "
                  "kinfs mount home \"/srv/$name\"; kinfs umount \"/srv/$name\"; done; "
                  "mv /srv/replaced /srv/moved; install -d -m 700 /srv/replaced")
        top = self.rights(SHARED)
        self.root(f"mount -t tmpfs none /var/lib; sh {SOURCE}/packaging/debian/postrm purge")
        self.assertEqual(self.rights(SHARED), top)
        self.root(f"umount -i {SHARED}")
        self.assertEqual([self.rights(folder) for folder in (SHARED, "/srv/it'\\''s down", "/srv/replaced")],
                         ["anna:750", "anna:2775", "root:700"])


class OfAUser(OneHost):
    def setUp(self) -> None:
        super().setUp()
        let_users_mount(self.host)

    def test_it_is_closed_until_a_reset(self) -> None:
        self.anna(f"mkdir -m 750 {OWN}; kinfs init --user --mount {OWN}; echo dear >{OWN}/letter; kinfs umount {OWN}")
        self.assertEqual(self.rights(OWN), "anna:0")
        self.anna(f"kinfs init --user --mount {OWN}; cat {OWN}/letter; kinfs umount {OWN}", DONE, "dear")
        write(self.host.path(OWN + "/dump"), "early")
        self.anna("kinfs status", ATTENTION, f"the files in {OWN} are not shared")
        self.assertEqual(self.rights(OWN), "anna:0")
        self.anna(f"kinfs mount home {OWN}; cat {OWN}/letter {OWN}.kinfs-early-1/dump", DONE, "dear\nearly")
        self.anna("kinfs status", ATTENTION, "(dump)")
        self.anna("kinfs reset --yes")
        self.assertEqual(self.rights(OWN), "anna:750")

    def test_files_that_cannot_be_set_aside_are_named(self) -> None:
        self.root(f"install -d -o anna {SHARED}")
        self.anna(f"kinfs init --user --mount {SHARED}; kinfs umount {SHARED}")
        write(self.host.path(SHARED + "/dump"), "early")
        self.anna(f"kinfs mount home {SHARED}")
        self.anna("kinfs status", ATTENTION, f"{SHARED} hides files")
        self.anna(f"kinfs umount {SHARED}")
        os.remove(self.host.path(SHARED + "/dump"))
        self.anna(f"kinfs mount home {SHARED}; kinfs status")

    def test_an_eject_leaves_an_open_folder(self) -> None:
        self.anna(f"kinfs init --user --mount {OWN}; echo dear >{OWN}/letter; kinfs eject {OWN}")
        self.anna(f"cat {OWN}/letter", DONE, "dear")


class Shutdown(OneHost):
    """A script stands in for systemctl, and a file for the control group that names the unit."""

    def setUp(self) -> None:
        super().setUp()
        os.mkdir(self.host.path("/srv/bin"))
        write(self.host.path("/srv/bin/systemctl"), "#!/bin/sh\ncat /srv/jobs\n")
        self.root("chmod 755 /srv/bin/systemctl; mount -t overlay none -o lowerdir=/srv/bin:/usr/bin /usr/bin; "
                  f"kinfs init --mount {SHARED}")

    def stop_unit(self) -> None:
        self.root("echo 0::/system.slice/kinfs-mount.service >/srv/group; for process in /proc/[0-9]*; do "
                  "! grep -qsx mount.kinfs $process/comm || mount --bind /srv/group $process/cgroup; done")
        self.host.signal(signal.SIGTERM, "mount.kinfs")

    def programs_can_save(self) -> None:
        time.sleep(2)  # tidy: allow sleep, a program takes this long to save
        self.root(f"mountpoint {SHARED}; echo last words >{SHARED}/draft")
        write(self.host.path("/srv/jobs"), JOBS)
        wait_until(lambda: not self.host.pids("mount.kinfs"), 5, "the mount has ended")
        self.root(f"kinfs mount home {SHARED}")
        self.assertEqual(read(self.on(self.host, "draft")), b"last words\n")

    def test_a_unit_serves_until_the_programs_have_ended(self) -> None:
        write(self.host.path("/srv/jobs"), JOBS + SESSION)
        self.stop_unit()
        self.programs_can_save()

    def test_so_does_a_line_of_fstab(self) -> None:
        write(self.host.path("/srv/jobs"), JOBS + SESSION)
        umount = subprocess.Popen([*self.host.enter, "sh", "-ec", "echo 0::/system.slice/srv-shared.mount >/srv/group; "
                                   f"mount --bind /srv/group /proc/$$/cgroup; exec {BIN}/kinfs umount --keep {SHARED}"])
        self.programs_can_save()
        self.assertEqual(umount.wait(timeout=5 * SLACK), DONE)

    def test_without_a_shutdown_it_ends_at_once(self) -> None:
        write(self.host.path("/srv/jobs"), SESSION)
        self.stop_unit()
        wait_until(lambda: not self.host.pids("mount.kinfs"), 5, "the mount has ended")


if __name__ == "__main__":
    e2e.main()
