"""Tests that a daily backup thins and checks itself, and that one command fills a new server from it."""
import glob
import json
import os
import shutil
import subprocess

import backup
import lab as e2e
from backup import FILL, PASSWORD, REPOSITORY, described
from hosts import SHARED, Host
from joining import ATTENTION, DONE, INTERNAL, REFUSED, UNREACHABLE, USAGE
from lab import read, wait_until, write

THINNING = "/etc/kinfs/backup.thinning"


class Thinning(backup.Backups):
    COUNT = 1

    def setUp(self) -> None:
        super().setUp()
        self.host = self.hosts[1]
        self.start_cluster(self.host)
        write(self.on(self.host, "letter"), "dear")

    def snapshots(self) -> list[dict[str, object]]:
        return json.loads(self.restic(self.host, "snapshots", "--json"))

    def add(self, time: str, tags: str, host: str = "host1") -> None:
        self.restic(self.host, "backup", f"--time={time}", f"--tag={tags}", f"--host={host}", SHARED)

    def times(self) -> list[str]:
        return [str(one["time"])[:13] for one in self.snapshots()]

    def test_only_its_own_snapshots_go(self) -> None:
        self.backup(self.host, ATTENTION, "thins the earlier ones", options=("--daily", REPOSITORY))
        (own,) = set(self.tags(self.host)[0]) - {"kinfs"}
        for hour, tags in (("01", "kinfs"), ("02", "incomplete"), ("03", f"kinfs,{own}"), ("04", f"kinfs,{own}"),
                           ("05", f"incomplete,{own}")):
            self.add(f"2021-03-01 {hour}:00:00", tags)
        self.add("2021-03-01 00:00:00", f"kinfs,{own}")  # later releases of restic keep the very oldest one
        self.backup(self.host, DONE, options=())
        self.assertEqual([time[-2:] for time in self.times() if "2021-03-01T00" < time < "2022"], ["01", "02", "04"])
        self.assertEqual(len([time for time in self.times() if time > "2022"]), 2)

    def test_days_weeks_months_and_years_keep_one_each(self) -> None:
        self.backup(self.host, ATTENTION, options=("--daily", REPOSITORY))
        (own,) = set(self.tags(self.host)[0]) - {"kinfs"}
        # Today counts as one of the 14 days, the 8 weeks and the 12 months.
        days = [f"2021-12-{day}" for day in range(19, 32)]  # in three weeks and one month
        weeks = ["2021-12-12", "2021-12-05", "2021-11-28", "2021-11-21"]
        months = [f"2021-{month:02}-15" for month in range(2, 11)]
        kept = [*days, *weeks, *months, "2020-06-01", "2019-06-01"]
        for day in *kept, "2021-12-18", "2021-11-14", "2021-01-15", "2020-05-01":
            self.add(f"{day} 12:00:00", f"kinfs,{own}")
        self.backup(self.host, DONE, options=())
        self.assertEqual([time[:10] for time in self.times() if time < "2022"], sorted(kept))

    def test_an_earlier_set_up_thins_nothing_until_it_is_asked(self) -> None:
        self.backup(self.host, ATTENTION, options=("--daily", "--no-thin", REPOSITORY))
        self.assertFalse(os.path.exists(self.host.path(THINNING)))  # as after an upgrade
        for hour, host in (("00", "host1"), ("01", "host1"), ("02", "other"), ("03", "host1")):
            self.add(f"2021-03-01 {hour}:00:00", "kinfs", host)
        self.backup(self.host, ATTENTION, options=("--daily", REPOSITORY))
        self.assertEqual(self.tags(self.host), [["kinfs"]] * 6)
        self.backup(self.host, DONE, "thins the earlier ones", options=("--thin",))
        self.assertEqual([time[-2:] for time in self.times() if "2021-03-01T00" < time < "2022"], ["02", "03"])

    def test_damage_fails_each_backup_from_then_on(self) -> None:
        self.backup(self.host, ATTENTION, options=("--daily", REPOSITORY))
        write(self.on(self.host, "film"), os.urandom(1 << 20))
        self.backup(self.host, DONE, options=())
        self.assertEqual(read(self.host.path(THINNING)), b"3\n")
        pack = max(glob.glob(self.host.path(REPOSITORY + "/data/*/*")), key=os.path.getsize)
        write(pack, read(pack)[:1000] + b"rot!" + read(pack)[1004:])
        write(self.host.path(THINNING), str(int(os.path.basename(pack)[:2], 16) % 30 + 1))  # restic's part for it
        for _ in range(2):
            self.backup(self.host, UNREACHABLE, "fails its check", options=())
        self.assertEqual(len(self.snapshots()), 4)
        self.says(self.host.run("kinfs", "status"), None, "fails its check")

    def test_a_lock_is_no_damage(self) -> None:
        host = self.host
        self.backup(host, ATTENTION, options=("--daily", REPOSITORY))
        holder = f"restic --no-cache -r {REPOSITORY} -p {PASSWORD} backup --stdin"
        with subprocess.Popen([*host.enter, *holder.split()], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL):
            wait_until(lambda: os.listdir(host.path(REPOSITORY + "/locks")), 60, "restic has its lock")
            self.assertNotIn("damaged", self.backup(host, UNREACHABLE, "another program", options=()))
        # This restic finds a lock only during its check.
        write(host.path("/srv/restic"), f"""#!/bin/sh
[ $1 = check ] || exec {shutil.which("restic")} "$@"
{{ until [ -e /srv/checked ]; do sleep 0.1; done; echo text; }} | {holder} >/dev/null &
until [ -n "$(ls {REPOSITORY}/locks)" ]; do sleep 0.1; done
{shutil.which("restic")} "$@"; code=$?; : >/srv/checked; wait; exit $code""")
        os.chmod(host.path("/srv/restic"), 0o755)
        self.says(host.run("sh", "-c", "PATH=/srv:$PATH kinfs backup"), DONE, "the next backup checks")
        self.assertEqual(read(host.path(THINNING)), b"2\n")

    def test_a_disk_that_has_overflowed_recovers(self) -> None:
        host = self.host
        host.must("mount", "-o", "remount,size=60m", "/srv/disk")
        self.backup(host, ATTENTION, options=("--daily", REPOSITORY))
        write(self.on(host, "film"), os.urandom(70 << 20))
        self.backup(host, UNREACHABLE, "disk of the backup is full", "earlier backups stay", options=())
        self.says(host.run("kinfs", "status"), None, "disk of the backup is full")
        self.assertEqual(self.restic(host, "dump", "--tag=kinfs", "latest", SHARED + "/letter"), "dear")
        write(self.on(host, "film"), os.urandom(40 << 20))
        self.backup(host, DONE, options=())

    def test_the_data_of_another_failure_is_not_sent_again(self) -> None:
        host = self.host
        self.backup(host, ATTENTION, options=("--daily", REPOSITORY))
        write(self.on(host, "film"), os.urandom(5 << 20))
        write(host.path("/srv/restic"), f"""#!/bin/sh
{shutil.which("restic")} "$@" && [ $1 != backup ]""")
        os.chmod(host.path("/srv/restic"), 0o755)
        self.says(host.run("sh", "-c", "PATH=/srv:$PATH kinfs backup"), UNREACHABLE)
        self.assertRegex(self.backup(host, DONE, options=()), r"; [\d.]+ (KiB|B|bytes) of new data")

    def dailies(self) -> list[str]:
        return sorted(one["repository"] for one in self.host.status()["backups"] if one["daily"])

    def test_a_second_daily_backup_adds_a_place(self) -> None:
        host, far = self.host, REPOSITORY + "-far"
        self.backup(host, ATTENTION, options=("--daily", "--no-thin", REPOSITORY))
        self.assertEqual(read(host.path("/etc/kinfs/backup.repository")).decode(), REPOSITORY + "\n\n")  # as released
        self.backup(host, ATTENTION, f"{REPOSITORY} goes on too", options=("--daily", far))
        self.assertEqual(self.dailies(), [REPOSITORY, far])
        write(self.on(host, "letter"), "second")
        self.backup(host, DONE, options=("--scheduled",))
        for place in REPOSITORY, far:
            self.assertEqual(self.restic(host, "dump", "latest", SHARED + "/letter", repository=place), "second")
        self.assertEqual(self.tags(host), [["kinfs"]] * 2)  # only the other place thins
        host.must("mv", REPOSITORY, "/srv/disk/unplugged")
        write(self.on(host, "letter"), "third")
        self.backup(host, UNREACHABLE, "out of reach", options=("--scheduled",))
        self.assertEqual(self.restic(host, "dump", "latest", SHARED + "/letter", repository=far), "third")
        self.assertEqual([one["repository"] for one in host.status()["backups"] if one["last_failed"]], [REPOSITORY])
        self.backup(host, USAGE, "name one", options=("--new",))
        self.backup(host, DONE, options=("--stop", REPOSITORY))
        self.assertEqual(self.dailies(), [far])
        self.backup(host, DONE, options=())
        self.backup(host, DONE, options=("--stop",))
        self.backup(host, USAGE, "name a repository", options=())


class Refill(backup.Backups):
    COUNT = 2

    def setUp(self) -> None:
        super().setUp()
        self.old, self.new = self.hosts.all
        for host in self.hosts.all:
            host.keep_etc_apart()
            # Further shares have their data beside that of the default one.
            host.must("sh", "-ec", "mkdir -p /srv/lib/kinfs; mount --bind /srv/lib /var/lib")
            host.must("useradd", "--uid", "4321", "first")
            self.start_cluster(host)
        self.old.must("sh", "-ec", FILL, SHARED)

    def move_the_disk(self) -> bytes:
        """Returns the password."""
        self.backup(self.old, DONE)
        e2e.must("cp", "-a", self.old.path(REPOSITORY), self.new.path(REPOSITORY))
        return read(self.old.path(PASSWORD))

    def restore(self, password: bytes, code: int, *words: str, options: tuple[str, ...] = ()) -> None:
        self.says(self.new.run("kinfs", "backup", "--restore", REPOSITORY, *options, stdin=password), code, *words)

    def rules(self, host: Host) -> list[str]:
        listed = host.must("sh", "-ec", f"kinfs local --list {SHARED}; kinfs per-host --list {SHARED}")
        return sorted(listed.replace(host.name, "HOST").splitlines())

    def test_volumes_and_rules_come_back(self) -> None:
        self.old.must("sh", "-ec", f"""cd {SHARED}; mkdir -p code/build; echo shared >code/build/old
            kinfs local --name build code; kinfs local --name '*.cache' code; kinfs local photos/thumbnails
            echo own >photos/thumbnails/one; kinfs per-host code/.env; echo secret >code/.env
            echo shared >code/settings; kinfs per-host code/settings; echo other >plan.+laptop-abcd.txt
            kinfs volume create music --files; mkdir /srv/music; kinfs mount music /srv/music
            echo tune >/srv/music/song""")
        password = self.move_the_disk()
        self.restore(b"wrong\n", REFUSED, "another password")
        self.restore(b" " + password.strip() + b"\r\n", DONE, f"home is back in {SHARED}", "mount --keep music",
                     "were siblings", "plan.+laptop-abcd.txt")
        self.assertEqual(described(self.on(self.new, "")), described(self.on(self.old, "")))
        self.assertEqual(self.rules(self.new), self.rules(self.old))
        self.assertEqual(self.new.must("findmnt", "-rnt", "fuse.kinfs", "-o", "TARGET").split(), [SHARED])
        song = self.new.must("sh", "-ec", "mkdir /srv/tunes; kinfs mount music /srv/tunes; cat /srv/tunes/song")
        self.assertEqual(song, "tune\n")
        self.assertNotIn("backup_password", self.problems(self.new))
        self.restore(b"", REFUSED, "has files")

    def test_a_volume_inside_another_one_stays_apart(self) -> None:
        self.old.must("sh", "-ec", f"""cd {SHARED}; kinfs volume create music --files; mkdir music
            kinfs mount music music; echo tune >music/song""")
        self.backup(self.old, DONE)
        self.assertEqual(self.restic(self.old, "dump", "latest", f"{SHARED}/music/song"), "tune\n")
        self.restore(self.move_the_disk(), DONE, "mount --keep music")
        self.assertEqual(os.listdir(self.on(self.new, "music")), [])
        self.new.must("kinfs", "mount", "music", f"{SHARED}/music")
        self.assertEqual(described(self.on(self.new, "")), described(self.on(self.old, "")))

    def test_covered_files_come_back_and_hidden_ones_are_named(self) -> None:
        self.old.must("sh", "-ec", f"""cd {SHARED}; kinfs volume create music --files; mkdir music /srv/again
            kinfs mount music music; echo tune >music/song; mount --bind . /srv/again; mount --make-private /srv/again
            echo covered >/srv/again/music/list; umount /srv/again
            echo shared >settings; kinfs per-host settings; echo own >settings""")
        self.restore(self.move_the_disk(), DONE, "--include /run/kinfs-backup/@hidden")
        self.assertEqual(os.listdir(self.on(self.new, "music")), ["list"])
        self.assertEqual(read(self.on(self.new, "settings")), b"own\n")
        self.assertNotIn("@hidden", self.new.must("find", "/run/kinfs-backup"))
        song = self.new.must("sh", "-ec", "mkdir /srv/tunes; kinfs mount music /srv/tunes; cat /srv/tunes/song")
        self.assertEqual(song, "tune\n")

    def test_a_damaged_backup_leads_to_an_earlier_one(self) -> None:
        write(self.new.path(PASSWORD), self.move_the_disk())
        os.chmod(self.new.path(PASSWORD), 0o600)
        good = json.loads(self.restic(self.new, "snapshots", "--json"))[0]["short_id"]
        write(self.new.path("/srv/@contents"), "rot")
        self.restic(self.new, "backup", "--tag=kinfs", "--host=host1", "/srv/@contents")
        self.restore(b"", INTERNAL, "cannot read the backup of host1", f"--from {good}   (host1")
        self.assertEqual(os.listdir(self.on(self.new, "")), [])
        self.restore(b"", DONE, options=("--from", good))
        self.assertIn("film", os.listdir(self.on(self.new, "")))

    def test_a_restore_that_has_failed_goes_on(self) -> None:
        self.old.must("sh", "-ec", f"cd {SHARED}; ln -s film \"$(printf 'th\\351')\"")
        password = self.move_the_disk()
        write(self.new.path(PASSWORD), password)
        os.chmod(self.new.path(PASSWORD), 0o600)
        self.backup(self.new, DONE, "has 0 files")  # the empty server's own backup is the latest one
        pack = max(glob.glob(self.new.path(REPOSITORY + "/data/*/*")), key=os.path.getsize)
        whole = read(pack)
        write(pack, whole[:100_000] + b"rot!" + whole[100_004:])
        self.restore(b"", UNREACHABLE, "same command continues")
        self.backup(self.new, REFUSED, "a restore is not finished")
        write(pack, whole)
        self.restore(b"", DONE)
        self.assertEqual(described(self.on(self.new, "")), described(self.on(self.old, "")))

    def test_the_user_chooses_among_hosts(self) -> None:
        write(self.new.path(PASSWORD), self.move_the_disk())
        os.chmod(self.new.path(PASSWORD), 0o600)
        write(self.on(self.new, "trial"), "does it work?")
        self.backup(self.new, DONE)
        os.unlink(self.on(self.new, "trial"))
        old = json.loads(self.restic(self.new, "snapshots", "--json"))[0]["short_id"]
        self.restore(b"", REFUSED, f"--from {old}   (host1")
        self.restore(b"", DONE, options=("--from", old))
        self.assertIn("film", os.listdir(self.on(self.new, "")))

    def add_shares(self, host: Host, *names: str) -> None:
        for name in names:
            host.must("sh", "-ec", "kinfs share create $0 /srv/$0", name)

    def test_no_share_gets_the_files_of_another_one(self) -> None:
        for host in self.hosts.all:
            self.add_shares(host, "team")
        password = self.move_the_disk()
        shutil.rmtree(self.new.path(REPOSITORY + "/share-team"))
        self.restore(password, REFUSED, "another share", "share-team", options=("--share", "team"))
        self.restore(b"", ATTENTION, "has no backup of it")
        self.assertEqual(os.listdir(self.new.path("/srv/team")), [])
        self.assertIn("film", os.listdir(self.on(self.new, "")))

    def test_one_command_restores_all_shares(self) -> None:
        self.add_shares(self.old, "team", "club", "ended")
        self.old.must("sh", "-ec", """kinfs share create large /srv/large --data-dir /srv/large-data
            for name in team club ended large; do echo $name >/srv/$name/file; done""")
        self.backup(self.old, DONE)
        self.old.must("kinfs", "share", "remove", "ended", "--yes")
        password = self.move_the_disk()
        self.new.must("kinfs", "reset", "--yes")
        self.add_shares(self.new, "team")
        self.restore(password, ATTENTION, "--share large --mount /srv/large --data-dir /srv/large-data")
        self.assertEqual(self.new.must("cat", "/srv/team/file", "/srv/club/file"), "team\nclub\n")
        self.assertEqual(described(self.on(self.new, "")), described(self.on(self.old, "")))
        self.assertNotIn("ended", self.new.must("kinfs", "share", "list"))
        self.add_shares(self.new, "large")
        self.restore(b"", DONE, options=("--share", "large"))
        self.assertEqual(self.new.must("cat", "/srv/large/file"), "large\n")

    def test_owners_go_by_their_login_names(self) -> None:
        self.old.must("sh", "-ec", f"""cd {SHARED}; useradd -u 4322 second; useradd -u 4323 third; useradd -u 4324 late
            for name in first second third late; do install -m 600 -o $name -g $name /dev/null $name; done
            install -o 4400 /dev/null nameless; setfacl -m u:second:r,g:late:r film""")
        self.new.must("sh", "-ec", """usermod -u 4322 first; groupmod -g 4322 first
            useradd -u 4323 second; useradd -u 4321 third; useradd -u 4324 stranger""")
        self.restore(self.move_the_disk(), DONE, "the user late")
        self.assertEqual(self.new.must("find", SHARED, "-user", "stranger", "-o", "-group", "stranger"), "")
        self.new.must("useradd", "-u", "5000", "late")
        owners = f"cd {SHARED}; stat -c '%n %U %G' first second third late; stat -c %u nameless; getfacl film"
        wait_until(lambda: self.new.must("sh", "-ec", owners) == self.old.must("sh", "-ec", owners), 10,
                   lambda: self.new.must("sh", "-ec", owners))

    def test_a_host_that_goes_by_numbers_gives_no_file_to_another_person(self) -> None:
        self.old.must("chown", "first", SHARED + "/film")
        password = self.move_the_disk()
        self.new.must("sh", "-ec", "kinfs people --keep-numbers; usermod --login second first")
        self.restore(password, REFUSED, "the user first had the number 4321; here second has 4321", "--by-name")
        self.assertEqual(os.listdir(self.on(self.new, "")), [])
        self.restore(b"", DONE, options=("--keep-numbers",))
        self.assertEqual(os.stat(self.on(self.new, "film")).st_uid, 4321)


if __name__ == "__main__":
    e2e.main()
