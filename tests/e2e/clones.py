"""Tests a laptop whose disk was copied to a second machine: status names it, and kinfs new-key parts the two."""
import os

import joining
import lab as e2e
from hosts import SHARED
from joining import DONE, REFUSED
from lab import read, wait_until, write


class Clones(joining.Joining):
    COUNT = 3

    def cloned(self, host):
        return [one["subject"] for one in host.status()["problems"] if one["kind"] == "clone"]

    def all_name(self, names):
        for host in self.hosts.all:
            wait_until(lambda: self.cloned(host) == names, 30, lambda: f"{host.name}: {host.status()['problems']}")

    def sh(self, host, script):
        return host.must("sh", "-ec", f"cd {SHARED}; {script}")

    def copy_the_disk(self, laptop, copy):
        laptop.must("kinfs", "umount", SHARED)
        laptop.kill("kinfsd")
        for folder in ("/etc/kinfs/.", "/var/lib/kinfs/."):
            e2e.must("cp", "-a", laptop.directory + folder, copy.directory + folder)
        copy.must("mkdir", SHARED)
        for host in laptop, copy:
            host.start()

    def test_the_copy_gets_its_own_key_and_keeps_its_files(self):
        server, laptop, copy = self.hosts.all
        self.init(server, "--mount", SHARED)
        self.join(laptop, self.invite(server), "--roaming", "--mount", SHARED)
        self.sh(laptop, "kinfs sync; echo private >.stignore; kinfs local --from .stignore; kinfs local cache; "
                        "kinfs per-host .env; mkdir private; echo old | tee private/diary >.env; kinfs sync")
        self.copy_the_disk(laptop, copy)
        self.all_name(["host2"])
        self.sh(copy, "echo copy | tee private/diary cache/built >saved")

        for code, options, words in ((self.invite(copy), [], "from this machine"),
                                     (self.invite(server), ["--name", "host1"], "its own --name")):
            self.assertNotIn("remove-host", self.says(copy.run("kinfs", "new-key", code, *options), REFUSED, words))
        self.assertEqual(read(copy.path("/etc/kinfs/node.key")), read(laptop.path("/etc/kinfs/node.key")))
        self.assertFalse(os.path.exists(copy.path("/etc/kinfs/node.key.new-key")))

        # The first run cannot write the configuration, and so stops after it has replaced the key.
        config = "/etc/kinfs/kinfs.toml"
        copy.must("mount", "--bind", config, config)
        self.says(copy.run("kinfs", "new-key", self.invite(server)), None, "run `kinfs new-key` again")
        self.says(copy.run("timeout", "5", "kinfsd"), REFUSED, "another key", "new-key")
        copy.must("umount", config)
        self.says(copy.run("kinfs", "new-key"), DONE, "this machine is host3 now")

        self.sh(copy, "kinfs sync")
        self.all_name([])
        self.assertEqual([host["name"] for host in server.status()["hosts"]], ["host1", "host2", "host3"])
        self.assertEqual(self.sh(copy, "cat private/diary cache/built saved .env"), "copy\ncopy\ncopy\nold\n")
        self.sh(copy, "mkdir -p project/private; echo new | tee project/private/secret >.env; kinfs sync")
        write(self.on(laptop, "later"), "laptop\n")
        self.assertEqual(self.sh(laptop, "kinfs sync >/dev/null; cat private/diary saved .env"), "old\ncopy\nold\n")
        self.assertEqual(self.sh(server, "find cache project -type f; ls"), "cache\nlater\nproject\nsaved\n")


if __name__ == "__main__":
    e2e.main()
