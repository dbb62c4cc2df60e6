"""Tests a machine that has several shares: with root and without, and that no command reaches the wrong one."""
import json
import os
import subprocess

import backup
import howto
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, USAGE
from lab import read, wait_until, write

WORK = "/srv/work"


class Shares(backup.Backups):
    COUNT = 2
    as_user = howto.Howto.as_user

    def setUp(self):
        super().setUp()
        self.desktop, self.laptop = self.hosts.all
        for host in self.hosts.all:
            host.must("sh", "-ec", "mount -t tmpfs none /var/lib; mount -t tmpfs none /mnt")

    def shell(self, line):
        return self.desktop.run("sh", "-ec", line)

    def test_a_colleague_gets_one_folder_and_not_the_other(self):
        self.init(self.desktop, "--mount", SHARED)
        self.assertEqual(self.desktop.status()["instances"], [])
        write(self.on(self.desktop, "diary"), "private")
        said = []
        for name, _, line in howto.SECTIONS["SHARE ONE FOLDER WITH OTHER PEOPLE"]:
            said.append(getattr(self, name).must(*(said[-1].strip() if w == "CODE" else w for w in line.split())))
        for words in ("tcp://192.0.2.1:7947", "socket=/run/kinfs-work/kinfsd.sock", "after=kinfsd@work.service"):
            self.assertIn(words, said[0])
        write(self.desktop.path(f"{WORK}/plan"), "shared")
        wait_until(lambda: os.listdir(self.laptop.path(WORK)) == ["plan"], 10, "the colleague has the plan alone")
        self.assertEqual(len(self.laptop.status()["hosts"]), 2, "the only instance needs no name")
        for line, hosts in (("kinfs", 1), (f"cd {WORK}; kinfs", 2), ("KINFS_INSTANCE=work kinfs", 2),
                            (f"cd {SHARED}; kinfs --share work", 2), (f"cd {WORK}; kinfs --share default", 1)):
            status = json.loads(self.shell(f"{line} status --json").stdout)
            self.assertEqual(len(status["hosts"]), hosts, line)
            self.assertEqual([(one["name"], one["mounts"], one["is_shown"]) for one in status["instances"]],
                             [("default", [SHARED], hosts == 1), ("work", [WORK], hosts == 2)])
        self.says(self.shell(f"cd {SHARED}; rm {WORK}/plan; kinfs restore {WORK}/plan; grep shared {WORK}/plan"), DONE)
        self.says(self.shell("mkdir /mnt/m; KINFS_INSTANCE=work mount.kinfs home /mnt/m; ls /mnt/m"), DONE, "diary")
        self.says(self.shell("kinfs init --share x --data-dir /var/lib/kinfs-work/x"), REFUSED, "share work")
        self.says(self.shell("kinfs invite"), DONE, 'the share "default"')
        self.assertNotIn("default", self.says(self.shell(f"kinfs sync {WORK}"), DONE))
        self.says(self.shell("kinfs init --share work"), REFUSED, "kinfs --share work reset")
        self.says(self.shell("kinfs reset --share wrok --yes --force"), USAGE, "no share here is called wrok")
        self.says(self.shell("kinfs reset --share work --yes --force"), DONE, "kept /var/lib/kinfs-work.old-1")
        self.assertEqual(read(self.on(self.desktop, "diary")), b"private")
        self.assertEqual(self.desktop.status()["instances"], [])

    def test_names_and_ports(self):
        for bad in ("", "../x", "a b", "Work", "a@b", "x" * 33):
            self.says(self.desktop.run("kinfs", "init", "--share", bad), USAGE, "share")
        self.assertEqual(os.listdir(self.desktop.path("/etc/kinfs")), [])
        for number in range(5):
            self.desktop.kill("kinfsd")
            self.assertIn(f":{7947 + number}\n", self.init(self.desktop, "--share", f"team-{number}"))
        self.says(self.shell("kinfs status"), ATTENTION, "the share team-0 is down", "team-4 (shown here): safe",
                  "In the share team-4: `kinfs invite`")
        self.says(self.shell("kinfs status --share team-4"), DONE, "team-0: down", "team-4 (shown here): safe")

    def test_without_root(self):
        def user(line):
            return self.says(self.as_user(self.desktop, f"cd; {line}"), DONE)
        self.desktop.must("sh", "-c", howto.FOR_A_USER)
        user("kinfs init --user --mount own; kinfs init --user --share work --mount work")
        user("echo 1 >own/f; echo 2 >work/f")
        user("kinfs umount own; kinfs umount work")
        self.desktop.kill("kinfsd")
        user("kinfs mount home own; kinfs mount --instance work home work")  # as in released units
        self.assertIn("work (shown here): safe", user("cd work; kinfs status"))
        self.assertEqual(user("cat own/f work/f"), "1\n2\n")
        self.desktop.must("kinfs", "share", "create", "club", "/srv/club", "--owner", "user")
        self.desktop.must("chown", "user", "/mnt")
        self.assertIn("left to the backup of its administrator", user("kinfs backup /mnt/backup"))
        self.desktop.must("kinfs", "share", "remove", "club", "--yes")
        user("kinfs backup --confirm < .config/kinfs/backup.password")
        user("kinfs reset --yes --share default")
        self.assertEqual(user("kinfs status >/dev/null; cat work/f"), "2\n")

    def create(self, *names):
        """The laptop joins each of these shares."""
        for name in names:
            self.desktop.must("kinfs", "share", "create", name, f"/srv/{name}")
            self.join(self.laptop, self.invite(self.desktop, f"/srv/{name}"), "--mount", f"/srv/{name}", "--roaming")

    def test_an_import_for_a_group_and_its_removal(self):
        self.says(self.shell(f"""mkdir -p {WORK}/plans; cd {WORK}; echo a > plans/a; (umask 077; echo b > own); cd
            kinfs share create work {WORK} --import --group users"""), DONE, "left as it was: 1 file")
        self.assertEqual(self.says(self.shell(f"cd {WORK}; umask 077; : > plans/new; stat -c%a%G . * plans/*"), DONE),
                         "2770users\n600root\n2775users\n664users\n664users\n")
        self.says(self.shell("kinfs share create x /srv/x --group nosuch"), USAGE, "addgroup nosuch")
        self.says(self.shell(f"kinfs share create inner {WORK}/inner"), REFUSED, WORK)
        self.says(self.shell(f"kinfs invite {WORK}/plans"), REFUSED, "only a part of a share")
        self.says(self.shell(f"kinfs invite {WORK}"), DONE, f"gets all files of {WORK}")
        self.assertEqual(json.loads(self.shell("kinfs share list --json").stdout)["mounts"], [WORK])
        self.says(self.shell("kinfs share remove work"), REFUSED, "--yes")
        self.says(self.shell("kinfs share remove work --yes; kinfs share list"), DONE, "has no share")

    def test_the_everyday_commands_cover_all_shares(self):
        self.create("home", "work")
        wait_until(lambda: self.laptop.run("kinfs", "status").returncode == DONE, 20, self.laptop.status)
        self.laptop.must("kinfs", "pause", "--share", "work")
        self.says(self.laptop.run("kinfs", "status"), ATTENTION, "the share work needs attention")
        self.says(self.laptop.run("kinfs", "status", "--share", "home"), DONE)
        self.says(self.laptop.run("kinfs", "sync"), ATTENTION, "paused")
        self.laptop.must("kinfs", "pause")
        for name in ("home", "work"):
            for host in self.hosts.all:
                write(host.path(f"/srv/{name}/plan"), host.name)
        self.says(self.laptop.run("kinfs", "sync", "/srv/home"), ATTENTION, "paused")
        self.says(self.laptop.run("sh", "-ec", "kinfs resume; kinfs sync"), DONE)
        self.assertEqual([len(os.listdir(self.desktop.path(f"/srv/{name}"))) for name in ("home", "work")], [2, 2])
        self.says(self.laptop.run("kinfs", "status"), None, "home: 1 conflict", "work: 1 conflict")
        self.says(self.laptop.run("kinfs", "conflicts"), ATTENTION, "/srv/home/plan", "/srv/work/plan")
        self.says(self.laptop.run("kinfs", "remove-host", "--help"), DONE, "--stolen")
        self.assertEqual([(one["name"], one["conflicts"]) for one in self.overview(self.laptop)["volumes"]],
                         [("home", 1), ("work", 1)])

    def overview(self, host):
        with subprocess.Popen([*host.enter, f"{host.programs}/kinfs", "web"], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as page:
            try:
                return json.loads(host.must("curl", "-sf", page.stdout.readline().decode().strip() + "api/overview"))
            finally:
                host.kill("kinfs")

    def test_the_daily_backup_covers_later_shares_each_in_its_repository(self):
        host = self.desktop
        self.keep_cache_apart(host)
        self.plug_disk_in(host)
        self.says(self.shell(f"kinfs share create work {WORK}; echo plan > {WORK}/plan"), DONE)
        self.says(host.run("kinfs", "backup", "--daily", backup.REPOSITORY), ATTENTION, "crontab")
        self.says(host.run("kinfs", "init", "--mount", SHARED), None, "covers this share too")
        write(self.on(host, "diary"), "private")
        self.says(host.run("kinfs", "backup"), DONE)
        for place, has, lacks in (("", "plan", "diary"), ("/share-default", "diary", "plan")):
            names = self.restic(host, "ls", "latest", repository=backup.REPOSITORY + place)
            self.assertIn(has, names)
            self.assertNotIn(lacks, names)
        self.says(self.shell("kinfs share remove work --yes"), DONE)
        self.says(host.run("kinfs", "share", "create", "work", WORK), None, "covers this share too")

    def test_a_theft_concerns_each_share_and_a_removal_one(self):
        self.create("home", "work")
        self.desktop.must("kinfs", "share", "create", "club", "/srv/club")
        self.join(self.laptop, self.invite(self.desktop, "/srv/club"), "--name", "other", "--roaming")
        self.laptop.must("kinfs", "sync")

        def shut_out():
            return [name for name in ("club", "home", "work")
                    if json.loads(self.shell(f"kinfs status --json --share {name}").stdout)["stolen"]]
        self.says(self.shell("cd /srv/work; kinfs remove-host host2"), USAGE, "--share work")
        self.says(self.shell("kinfs remove-host host2 --share work"), DONE, "is still in the share club")
        self.assertEqual(shut_out(), ["work"])
        self.says(self.shell("kinfs remove-host --stolen host2"), DONE)
        self.assertEqual(shut_out(), ["club", "home", "work"])

    def test_the_key_of_one_share_opens_no_other(self):
        self.init(self.desktop, "--mount", SHARED)
        write(self.on(self.desktop, "diary"), "private")
        self.create("work")
        other = self.desktop.status()
        write(self.laptop.path("/srv/other.toml"), f"""[node]
            name = "host2"
            key_file = "/etc/kinfs/instances/work/node.key"
            socket = "/srv/other.sock"
            data_dir = "/srv/other"
            [cluster]
            id = "{other["cluster"]["id"]}"
            by_invitation = true
            address = "tcp://{self.laptop.address}:7946"
            [[cluster.member]]
            name = "host1"
            address = "{other["hosts"][0]["address"]}"
            public_key = "{other["hosts"][0]["public_key"]}"
            """)
        self.laptop.must("sh", "-c", "kinfsd --config /srv/other.toml >/var/log/kinfsd.log 2>&1 </dev/null &")
        wait_until(lambda: "refused" in self.desktop.log(), 10, self.desktop.log)
        self.assertEqual([host["name"] for host in self.desktop.status()["hosts"]], ["host1"])
        for word in ("diary", "private"):
            self.says(self.laptop.run("grep", "-rl", word, "/srv/other", "/var/lib/kinfs-work"), 1)


if __name__ == "__main__":
    e2e.main()
