"""Tests that a stolen host is out, and that invitations can be withdrawn.

KINFS_RELEASED names the folder with the programs of an older release, for one more test; tests/run --upgrade sets it.
"""
import json
import os
import signal
import unittest

import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, USAGE, Joining
from lab import Lab, read, wait_until, write
from sample_tree import described

OLDER = os.environ.get("KINFS_RELEASED", "")
FILES = {"small": b"kept\n", "large": b"kept" * 200_000}


class Theft(Joining):
    COUNT = 4

    def found(self, server, *others, roaming=()):
        """Makes a cluster in which all hosts have FILES."""
        self.init(server, "--mount", SHARED)
        for host in others:
            self.join(host, self.invite(server), "--mount", SHARED, *(["--roaming"] if host in roaming else []))
        os.mkdir(self.on(server, "work"))
        for name, data in FILES.items():
            write(self.on(server, f"work/{name}"), data)
        self.settled(server, *others)
        for host in others:
            host.must("kinfs", "sync")

    def settled(self, *hosts):
        for host in hosts:
            wait_until(lambda: host.status()["safe"], 60, lambda: host.run("kinfs", "status").stdout.decode())

    def has_files(self, *hosts):
        for host in hosts:
            host.must("kinfs", "sync")
            self.assertEqual({name: read(self.on(host, f"work/{name}")) for name in FILES}, FILES, host.name)

    def is_refused_anew(self, stolen, host, since=0):
        wait_until(lambda: f"{stolen.name} is refused, since it is shut out" in host.log()[since:], 20, host.log)

    def test_a_stolen_laptop_changes_nothing_and_reads_nothing_new(self):
        server, away, laptop, thief = self.hosts.all
        self.found(server, away, laptop, roaming=[laptop])
        codes = [self.invite(server), self.invite(away)]
        away.kill("kinfsd", "mount.kinfs")
        self.says(server.run("kinfs", "remove-host", "--stolen", "host1"), REFUSED, "is this host")
        self.says(server.run("kinfs", "remove-host", "--stolen", "host9"), ATTENTION, "is or was called host9")
        for words in (["remove-host", "--stolen", ""], ["leave", "--force"], ["leave", "--lost", "host2"]):
            self.says(server.run("kinfs", *words), USAGE)
        self.says(server.run("kinfs", "remove-host", "--stolen", "host3"), ATTENTION, "host3 is shut out",
                  "host2 has not heard of that yet")
        self.says(server.run("kinfs", "status"), ATTENTION, "- host2 has not heard that host3 is shut out")
        laptop.must("rm", "-rf", f"{SHARED}/work")
        self.is_refused_anew(laptop, server)  # it dials again only when its connection has ended

        # The host that was away hears of it from a server that was started anew, and then meets the laptop.
        server.kill("kinfsd", "mount.kinfs")
        server.start()
        self.hosts.cut(laptop)
        away.start()
        self.settled(server, away)
        server.kill("kinfsd", "mount.kinfs")
        away.kill("kinfsd", "mount.kinfs")
        logged = len(server.log())
        self.hosts.heal(laptop)
        for host in (away, server):
            host.start()
        write(self.on(server, "secret"), "new\n")
        self.is_refused_anew(laptop, away)
        self.is_refused_anew(laptop, server, logged)
        self.settled(server, away)
        self.has_files(server, away)
        self.assertEqual(os.listdir(self.on(laptop, "")), [])
        self.assertGreater(laptop.status()["only_here"], 0)
        self.says(away.run("kinfs", "remove-host", "--stolen", "host3"), DONE, "host3 is shut out on all hosts")
        self.assertEqual([h["name"] for h in away.status()["hosts"]], ["host1", "host2"])

        for code in codes:
            self.says(thief.run("kinfs", "join", code), REFUSED, "withdrawn, because a host was reported as stolen")
        self.join(thief, self.invite(server), "--name", "host3")  # the laptop that replaces it
        self.settled(server, away, thief)
        self.says(thief.run("kinfs", "remove-host", "--stolen", "host3"), REFUSED, "is shut out already", "is a member")

    def test_a_host_that_the_thief_lets_in_is_out_too(self):
        server, away, laptop, thief = self.hosts.all
        self.found(server, away, laptop)
        self.hosts.cut(server)
        self.says(server.run("kinfs", "remove-host", "--stolen", "host3"), ATTENTION, "host2 has not heard")
        self.says(thief.run("kinfs", "join", self.invite(laptop)), None, "has joined")
        wait_until(lambda: "host4 is a member now; host3 let it in" in away.log(), 20, away.log)
        self.hosts.heal(server)
        self.settled(server, away)
        for host in (server, away):
            self.assertEqual(sorted(s["name"] for s in host.status()["stolen"]), ["host3", "host4"])
            self.assertEqual([h["name"] for h in host.status()["hosts"]], ["host1", "host2"])
        self.is_refused_anew(thief, away)

    def test_a_laptop_that_met_the_thief_does_not_leave_with_its_own_edit(self):
        server, laptop, stolen, _ = self.hosts.all
        self.found(server, laptop, stolen, roaming=[laptop, stolen])
        for host in (server, stolen):
            self.hosts.cut(host)
        self.says(server.run("kinfs", "remove-host", "--stolen", "host3"), ATTENTION, "host2 has not heard")
        write(self.on(stolen, "work/small"), "forged")
        write(self.on(laptop, "work/small"), "mine")
        self.hosts.heal(stolen)
        (sibling,) = wait_until(lambda: set(os.listdir(self.on(laptop, "work"))) - set(FILES), 30, laptop.log)
        self.hosts.heal(server)
        wait_until(lambda: laptop.status()["withheld"] == 1, 30, laptop.log)
        self.says(laptop.run("kinfs", "status"), ATTENTION, "a stolen host stay on this host alone")
        self.says(laptop.run("kinfs", "accept", "--all"), ATTENTION, "work/small is not accepted", "kinfs resolve")
        self.says(laptop.run("kinfs", "nodes", "host2", "--roaming", "no"), REFUSED, "on this host alone")
        laptop.must("kinfs", "umount", SHARED)
        self.says(laptop.run("kinfs", "leave"), REFUSED, "some files are on this host alone")
        laptop.kill("kinfsd")
        laptop.start()
        self.assertEqual(read(self.on(laptop, f"work/{sibling}")), b"forged")
        os.unlink(self.on(laptop, f"work/{sibling}"))
        wait_until(lambda: laptop.status()["withheld"] == 0, 30, laptop.log)
        laptop.must("kinfs", "umount", SHARED)
        for _ in range(2):
            self.says(laptop.run("kinfs", "leave"), DONE, "the other hosts have all of its data.")
        self.assertEqual(read(self.on(server, "work/small")), b"mine")

    def test_changes_of_a_stolen_host_are_named_and_accepted(self):
        server, laptop, stolen, _ = self.hosts.all

        def accept(*words):
            return sorted(laptop.must("kinfs", "accept", *words).replace(SHARED, "").splitlines())
        self.found(server, laptop, stolen, roaming=[laptop, stolen])
        self.hosts.cut(server)
        stolen.must("sh", "-ec", f"cd {SHARED}; mkdir -m 775 trip junk; mv work/large trip; rm work/small; "
                    "mv work job; seq 99999 >trip/plan; ln trip/plan trip/link; echo x >junk/x; echo x >tripwire")
        wait_until(lambda: read(self.on(laptop, "tripwire")), 30, laptop.log)
        write(self.on(laptop, "trip/mine"), "notes")
        stolen.kill("kinfsd", "mount.kinfs")
        self.says(server.run("kinfs", "remove-host", "--stolen", "host3"), ATTENTION, "host2 has not heard")
        self.hosts.heal(server)
        wait_until(lambda: (status := laptop.status())["withheld"] and not status["only_here"], 30, laptop.log)
        for command in (["status"], ["sync", SHARED]):
            self.says(laptop.run("kinfs", *command), ATTENTION, "/trip, ", "/job/small", "kinfs accept PATH")
        self.says(laptop.run("kinfs", "accept"), USAGE, "--all")
        self.says(laptop.run("kinfs", "accept", f"{SHARED}/trip/mine"), ATTENTION, "no change")
        self.assertEqual(accept("-nr", f"{SHARED}/trip"), ["/trip", "/trip/large", "/trip/link", "/trip/plan"])
        self.says(laptop.run("kinfs", "accept", f"{SHARED}/trip/large"), REFUSED, f"`kinfs accept {SHARED}/trip` first")
        self.assertEqual(accept(f"{SHARED}/trip"), ["/trip"])
        wait_until(lambda: os.listdir(self.on(server, "trip")) == ["mine"], 30, "only the own file arrives")
        self.assertEqual(os.stat(self.on(server, "trip")).st_mode & 0o777, 0o775)
        self.has_files(server)
        laptop.must("mv", f"{SHARED}/trip", f"{SHARED}/tour")
        laptop.must("rm", "-r", f"{SHARED}/junk", f"{SHARED}/tripwire")
        files = described(laptop.path(SHARED), False)
        accept("-r", SHARED)
        laptop.must("kinfs", "sync")
        self.settled(server, laptop)
        for host in (server, laptop):
            self.assertEqual(described(host.path(SHARED), False), files)

    def withhold_rights(self):
        server, laptop, stolen, _ = self.hosts.all
        self.found(server, laptop, stolen, roaming=[laptop, stolen])
        self.hosts.cut(server)
        stolen.must("sh", "-ec", f"cd {SHARED}; chmod 700 work; mkdir -m 700 trip")
        wait_until(lambda: os.path.isdir(self.on(laptop, "trip")), 30, laptop.log)
        laptop.must("sh", "-ec", f"cd {SHARED}; seq 99999 | tee work/secret >trip/secret; mv trip tour")
        stolen.kill("kinfsd", "mount.kinfs")
        self.says(server.run("kinfs", "remove-host", "--stolen", "host3"), ATTENTION, "host2 has not heard")
        self.hosts.heal(server)
        wait_until(lambda: (status := laptop.status())["withheld"] and not status["only_here"], 30, laptop.log)
        self.assertEqual(server.must("find", SHARED, "-name", "secret", "-o", "-name", "tour"), "")
        return server, laptop

    def test_own_changes_wait_on_a_host_that_no_longer_roams(self):
        server, laptop = self.withhold_rights()
        server.must("kinfs", "nodes", "host2", "--roaming", "no")
        wait_until(lambda: not (status := laptop.status())["node"]["roaming"] and not status["tasks"], 30, laptop.log)
        write(self.on(laptop, "work/late"), "secret")
        self.assertEqual(server.must("find", SHARED, "-name", "secret", "-o", "-name", "late"), "")
        laptop.must("kinfs", "accept", "--all")
        write(self.on(laptop, "work/last"), "secret")
        laptop.must("kinfs", "sync")
        files = described(laptop.path(SHARED), False)
        wait_until(lambda: described(server.path(SHARED), False) == files, 30, laptop.log)

    def test_a_new_disk_gets_the_history_of_such_a_laptop_at_a_second_run(self):
        server, laptop = self.withhold_rights()
        server.kill("kinfsd")
        server.must("sh", "-c", "rm -r /var/lib/kinfs/*")
        command = ("kinfs", "replace-disk", self.invite(laptop))
        done = server.run(*command)
        self.says(done, None, "does not have the history back", "the old disk was not counted", "runs again")
        self.assertNotEqual(done.returncode, DONE)
        laptop.must("kinfs", "accept", "--all")
        laptop.must("kinfs", "sync")
        self.says(server.run(*command), DONE, "continuing where the last run stopped")
        self.assertEqual(described(server.path(SHARED), False), described(laptop.path(SHARED), False))

    def test_own_changes_wait_for_withheld_rights(self):
        server, laptop = self.withhold_rights()
        laptop.must("kinfs", "snapshot", "create", "trip", SHARED)
        laptop.must("mv", f"{SHARED}/tour", f"{SHARED}/journey")
        self.says(laptop.run("kinfs", "sync"), ATTENTION, ": /journey, /work.", "Your own changes")
        self.assertNotIn("trip", server.must("kinfs", "snapshot", "list", SHARED))
        laptop.must("kinfs", "accept", "--all")
        laptop.must("kinfs", "sync")
        self.assertIn("trip", server.must("kinfs", "snapshot", "list", SHARED))
        self.assertEqual(described(server.path(SHARED), False), described(laptop.path(SHARED), False))

    def test_a_lost_host_is_reported_as_stolen_later(self):
        server, desktop, laptop, _ = self.hosts.all
        self.found(server, desktop, laptop)
        self.hosts.cut(laptop)
        desktop.kill("kinfsd", "mount.kinfs")
        wait_until(lambda: [h["state"] for h in server.status()["hosts"]] == ["up", "down", "down"], 20, server.log)
        self.says(server.run("timeout", str(e2e.SLACK + 1), "kinfs", "remove-host", "host3", "--force"), None,
                  "host3 is shut out", "run: kinfs remove-host host2 --force")
        self.says(server.run("kinfs", "status"), ATTENTION, "run: kinfs remove-host host2 --force")
        desktop.start()
        self.settled(server, desktop)
        self.assertEqual([one["is_theft"] for one in desktop.status()["stolen"]], [False])
        laptop.must("rm", "-rf", f"{SHARED}/work")
        self.says(desktop.run("kinfs", "remove-host", "--stolen", "host3", "--force"), DONE, "shut out on all hosts")
        self.hosts.heal(laptop)
        for host in (server, desktop):
            self.is_refused_anew(laptop, host)
            self.assertEqual([one["is_theft"] for one in host.status()["stolen"]], [True])
        self.has_files(server, desktop)

    def test_invitations_are_listed_and_withdrawn(self):
        one, two = self.hosts.all[:2]
        self.init(one)
        self.says(one.run("kinfs", "invite", "--list"), DONE, "no open invitation")
        codes = [self.invite(one) for _ in range(4)]
        ids = [entry["id"] for entry in json.loads(one.must("kinfs", "invite", "--list", "--json"))]
        self.says(one.run("kinfs", "invite", "--list"), DONE, *ids)
        for word in (ids[0], codes[1]):
            self.says(one.run("kinfs", "invite", "--withdraw", word), DONE, "withdrawn 1 invitation")
            self.says(one.run("kinfs", "invite", "--withdraw", word), ATTENTION, "no open invitation")
        self.says(one.run("kinfs", "invite", "--withdraw", ""), ATTENTION, "no open invitation")
        for code in codes[:2]:
            self.says(two.run("kinfs", "join", code), REFUSED, "was withdrawn")
        self.join(two, codes[2])
        self.says(one.run("kinfs", "invite", "--withdraw", "all"), DONE, "withdrawn 1 invitation")
        self.assertEqual(json.loads(one.must("kinfs", "invite", "--list", "--json")), [])

    @unittest.skipUnless(OLDER, "needs the programs of an older release in KINFS_RELEASED")
    def test_a_member_of_an_older_release_is_named_until_it_is_upgraded(self):
        def upgrade(host):
            host.programs = e2e.BIN
            host.must("kinfs", "upgrade")
        server, old, laptop, _ = self.hosts.all
        server.programs = old.programs = laptop.programs = OLDER
        self.found(server, old, laptop, roaming=[laptop])
        upgrade(server)
        upgrade(laptop)
        self.says(server.run("kinfs", "remove-host", "--stolen", "host3"), ATTENTION, "host2 runs another release")
        self.assertEqual([one["older_release"] for one in server.status()["stolen"]], [["host2"]])
        upgrade(old)
        self.settled(server, old)
        self.is_refused_anew(laptop, old)
        self.has_files(server, old)


class ListedHosts(unittest.TestCase):
    def test_the_mount_of_a_stolen_host_gets_in_nowhere(self):
        """The configuration lists the stolen host, and its mount turns to the other hosts when its daemon ends."""
        with Lab() as lab:
            write(lab.at(1, "kept"), "kept\n")
            lab.hold({"kept": "kept\n"})
            done = lab.kinfs(1, "remove-host", "--stolen", "host3")
            self.assertEqual(done.returncode, DONE, done.stderr)
            write(lab.at(2, "secret"), "new\n")
            (daemon,) = (pid for pid, arguments in e2e.processes_of(lab.root)
                         if os.path.basename(arguments.split()[0]) == "kinfsd" and "/host3/" in arguments)
            os.kill(daemon, signal.SIGKILL)
            self.assertRaises(OSError, read, lab.at(3, "secret"))
            lab.hold({"kept": "kept\n", "secret": "new\n"}, hosts=[1, 2])
            self.assertEqual([s["name"] for s in lab.status(2)["stolen"]], ["host3"])


if __name__ == "__main__":
    e2e.main()
