"""Tests what the members of a team can do and learn without root: pins, pauses, restores, alarms, and leaving."""
import json
import os

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED
from lab import read, wait_until
from people import People, give_accounts, run_as

MANY = "for n in $(seq 120); do echo $n > {}/$n{}; done"


class Members(People):
    COUNT = 2

    def setUp(self):
        super().setUp()
        self.server, self.laptop = self.hosts.all
        give_accounts(self.server, "server", "editor", "writer")
        give_accounts(self.laptop, "laptop", "writer", "editor")
        for host in self.hosts.all:
            host.must("sh", "-ec", "groupadd team; for one in editor writer; do usermod -aG team $one; done")
        self.init(self.server, "--mount", SHARED)
        self.server.must("sh", "-ec", f"cd {SHARED}; chgrp team .; chmod 2775 .; setfacl -m d:g::rwx .")
        self.join(self.laptop, self.invite(self.server), "--mount", SHARED, "--roaming")

    def notices(self, host, login):
        return json.loads(run_as(host, login, "kinfs status --json").stdout)["notices"]

    def test_a_user_chooses_files_and_learns_no_closed_name(self):
        self.does(self.server, "editor", "mkdir open; mkdir -m 700 closed; for f in open/film closed/secret; do "
                                         "head -c 300000 /dev/urandom > $f; done")
        self.sync(self.laptop)
        self.does(self.laptop, "writer", "kinfs evict open")
        self.does(self.laptop, "editor", "kinfs evict closed/secret")
        for login, has_secret in (("writer", False), ("editor", True)):
            said = self.says(run_as(self.laptop, login, "kinfs not-here"), ATTENTION, "open/film")
            self.assertEqual("secret" in said, has_secret, said)
            for line in ("kinfs evict --list", "kinfs status -v", "kinfs status --json"):
                said = self.says(run_as(self.laptop, login, line), None)
                self.assertFalse("secret" in said and not has_secret, said)
        self.assertIn("secret", self.does(self.laptop, "editor", "kinfs evict --list"))
        for verb in ("pin", "unpin"):
            self.assertNotEqual(run_as(self.laptop, "writer", f"kinfs {verb} {SHARED}/closed/secret").returncode, DONE)
        self.assertIn("open", self.does(self.laptop, "writer", "kinfs pin open; kinfs not-here; kinfs pin --list"))
        self.does(self.laptop, "writer", "kinfs pause; cat open/film > /dev/null")
        self.says(run_as(self.laptop, "writer", "kinfs sync"), ATTENTION, "paused")
        self.does(self.laptop, "writer", "kinfs resume; kinfs sync")
        self.says(run_as(self.server, "writer", "kinfs pause"), REFUSED)

    def test_a_member_restores_the_removal_of_a_colleague_who_is_away(self):
        self.does(self.server, "editor", "mkdir -m 700 plans; chmod 2775 plans; echo one > plans/one")
        self.sync(self.laptop)
        self.does(self.laptop, "editor", "echo two > plans/two; kinfs sync; rm -r plans; kinfs sync; kinfs pause")
        self.does(self.server, "writer", "kinfs restore plans")
        self.assertEqual(self.does(self.server, "writer", "cat plans/*"), "one\ntwo\n")
        self.belongs(self.server, "plans/two", "editor:team")

    def test_alarms_reach_those_who_can_see_the_files(self):
        self.does(self.laptop, "editor", f"""mkdir -m 700 closed; mkdir photos build; {MANY.format("closed", "")}
            {MANY.format("photos", "")}; {MANY.format("build", ".o")}; echo old | tee beside > kept
            git init -q code; cd code; {MANY.format(".", "")}; git add .
            git -c user.name=editor -c user.email=editor@example.org commit -qm first; kinfs sync""")
        self.does(self.laptop, "editor", "git -C code gc -q --prune=now; rm build/*.o; rm closed/*; kinfs sync")
        notice, = wait_until(lambda: self.notices(self.server, "editor"), 20, "the owner is alarmed")
        self.assertIn(f"120 files in {SHARED}/closed ", notice)
        self.assertEqual(self.notices(self.server, "writer"), [])
        self.says(run_as(self.server, "editor", "kinfs status --dismiss-alarms"), None)
        self.assertEqual(self.notices(self.server, "editor"), [])

        self.does(self.server, "writer", "rm photos/*; echo new > kept")
        self.does(self.laptop, "editor", "rm beside; kinfs sync")
        notice, = wait_until(lambda: [one for one in self.notices(self.laptop, "editor") if one.startswith("server ")],
                             20, "a colleague is alarmed")
        self.assertIn(f"server removed 120 files in {SHARED}/photos ", notice)
        self.does(self.laptop, "editor", notice.split("`")[1])
        self.assertEqual(len(os.listdir(self.on(self.laptop, "photos"))), 120)
        self.assertEqual(self.does(self.laptop, "editor", "cat kept; ls"), "new\nbuild\nclosed\ncode\nkept\nphotos\n")

    def test_a_removed_laptop_is_told_so_and_removes_nothing(self):
        self.does(self.server, "editor", "echo dear > letter")
        self.does(self.laptop, "editor", "kinfs sync; kinfs pause; rm letter")
        self.says(self.server.run("kinfs", "remove-host", "laptop"), DONE, "is shut out")
        self.assertNotIn("laptop", self.server.must("kinfs", "nodes"))
        self.laptop.must("kinfs", "resume")
        wait_until(lambda: self.laptop.status()["cluster"]["is_shut_out"], 30, self.laptop.log)
        for command in ("status", "sync"):
            said = self.says(self.laptop.run("kinfs", command), ATTENTION, "was removed from the share", "kinfs eject")
            self.assertNotIn("by themselves", said)
        self.assertEqual(read(self.on(self.server, "letter")), b"dear\n")


if __name__ == "__main__":
    e2e.main()
