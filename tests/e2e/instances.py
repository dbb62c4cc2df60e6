"""Tests a machine that is in several clusters: with root and without, and that no command reaches the wrong one."""
import json
import os

import howto
import joining
import lab as e2e
from hosts import SHARED
from joining import DONE, REFUSED, UNREACHABLE, USAGE
from lab import read, wait_until, write

WORK = "/srv/work"


class Instances(joining.Joining):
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
                            (f"cd {SHARED}; kinfs --instance work", 2), (f"cd {WORK}; kinfs --instance default", 1)):
            status = json.loads(self.shell(f"{line} status --json").stdout)
            self.assertEqual(len(status["hosts"]), hosts, line)
            self.assertEqual([(one["name"], one["mounts"], one["is_shown"]) for one in status["instances"]],
                             [("default", [SHARED], hosts == 1), ("work", [WORK], hosts == 2)])
        self.says(self.shell(f"cd {SHARED}; rm {WORK}/plan; kinfs restore {WORK}/plan; grep shared {WORK}/plan"), DONE)
        self.says(self.shell("mkdir /mnt/m; KINFS_INSTANCE=work mount.kinfs home /mnt/m; ls /mnt/m"), DONE, "diary")
        self.says(self.shell("kinfs init --instance x --data-dir /var/lib/kinfs-work/x"), REFUSED, "instance work")
        self.says(self.shell("kinfs invite"), DONE, 'the instance "default"')
        self.assertNotIn("default", self.says(self.shell(f"kinfs sync {WORK}"), DONE))
        self.says(self.shell("kinfs init --instance work"), REFUSED, "kinfs --instance work reset")
        self.says(self.shell("kinfs reset --instance wrok --yes --force"), USAGE, "no instance here is called wrok")
        self.says(self.shell("kinfs reset --instance work --yes --force"), DONE, "kept /var/lib/kinfs-work.old-1")
        self.assertEqual(read(self.on(self.desktop, "diary")), b"private")
        self.assertEqual(self.desktop.status()["instances"], [])

    def test_names_and_ports(self):
        for bad in ("", "../x", "a b", "Work", "a@b", "x" * 33):
            self.says(self.desktop.run("kinfs", "init", "--instance", bad), USAGE, "instance")
        self.assertEqual(os.listdir(self.desktop.path("/etc/kinfs")), [])
        for number in range(5):
            self.desktop.kill("kinfsd")
            self.assertIn(f":{7947 + number}\n", self.init(self.desktop, "--instance", f"team-{number}"))
        self.says(self.shell("kinfs status"), UNREACHABLE, "--instance team-0 or --instance team-1", "team-4: safe")
        self.says(self.shell("kinfs status --instance team-4"), DONE, "team-0: down", "team-4 (shown here): safe")

    def test_without_root(self):
        def user(line):
            return self.says(self.as_user(self.desktop, f"cd; {line}"), DONE)
        self.desktop.must("sh", "-c", howto.FOR_A_USER)
        user("kinfs init --user --mount own; kinfs init --user --instance work --mount work")
        user("echo 1 >own/f; echo 2 >work/f")
        user("kinfs umount own; kinfs umount work")
        self.desktop.kill("kinfsd")
        user("kinfs mount home own; kinfs mount --instance work home work")
        self.assertIn("work (shown here): safe", user("cd work; kinfs status"))
        self.assertEqual(user("cat own/f work/f"), "1\n2\n")
        user("kinfs reset --yes --instance default")
        self.says(self.as_user(self.desktop, "kinfs reset --yes"), USAGE, "add --instance work")
        self.assertEqual(user("kinfs status >/dev/null; cat work/f"), "2\n")


if __name__ == "__main__":
    e2e.main()
