"""Tests who can read and write the files of a new share, for each way to make one and each kind of account."""
import lab as e2e
from hosts import SHARED
from joining import ATTENTION, DONE, REFUSED, USAGE
from lab import wait_until
from people import People, give_accounts, run_as
from terminal import Running

LOGINS = ("owner", "member", "reader", "stranger")
ALL, READS, NOTHING = {"read", "write", "create", "read removed"}, {"read", "read removed"}, set()
ATTEMPTS = {"read": "grep -q mark present", "write": "echo >> present", "create": "touch new-$(id -un)",
            "read removed": "grep -q mark .kinfs/removed/removed"}

# The name of a share, the commands that make it at $D, and those who can do anything in it.
WAYS = (
    ("sudo", "SUDO_USER=owner kinfs init --share sudo --mount $D", {"owner": ALL}),
    ("named", "SUDO_USER=stranger kinfs share create named $D --owner owner", {"owner": ALL}),
    ("later", "kinfs share create later $D | grep 'chown USER:'; chown owner: $D", {"owner": ALL}),
    ("prepared", "install -d -o owner $D; SUDO_USER=stranger kinfs share create prepared $D", {"owner": ALL}),
    ("bare", "SUDO_USER=owner kinfs init --share bare; mkdir $D; kinfs mount --share bare home $D", {"owner": ALL}),
    ("private", "install -d -o owner -m 700 $D; touch $D/old; kinfs share create private $D --import", {"owner": ALL}),
    ("public", "install -d -o owner -m 755 $D; touch $D/old; kinfs share create public $D --import",
     {"owner": ALL, "member": READS, "reader": READS, "stranger": READS}),
    ("team", "kinfs share create team $D --group team; setfacl -m user:reader:rx $D",
     {"owner": ALL, "member": ALL, "reader": READS}),
    ("user", "install -d -o owner $D; setpriv --reuid=owner --regid=owner --init-groups env -i HOME=/home/owner "
     "PATH=/srv/bin:/usr/bin kinfs init --user --mount $D", {"owner": ALL}),
    ("lab", "kinfs lab up --nodes 2 /srv/hosts; ln -s hosts/1 $D; chown owner: $D/",
     {"owner": ALL, "member": READS, "reader": READS, "stranger": READS}),
)


class Access(People):
    COUNT = 2
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.server, self.laptop = self.hosts.all
        give_accounts(self.server, "server", *LOGINS)
        give_accounts(self.laptop, "laptop", "member")
        self.server.must("sh", "-ec", "groupadd team; usermod -aG team owner; usermod -aG team member")
        self.laptop.must("sh", "-ec", "groupadd team; usermod -aG team member")

    def succeeds(self, host, login, line):
        return run_as(host, login, line).returncode == 0

    def test_each_way_and_each_account(self):
        for name, commands, _ in WAYS:
            self.server.must("sh", "-ec", f"D=/srv/{name}; {commands}")
            self.does_in(name, "owner", "umask 022; echo mark > present; echo mark > removed; sync removed")
        for name, _, wanted in WAYS:
            self.does_in(name, "owner", "rm removed")
            wait_until(lambda: self.succeeds(self.server, "owner", f"cd /srv/{name}; {ATTEMPTS['read removed']}"), 10,
                       name)
            found = {login: {what for what, line in ATTEMPTS.items()
                             if self.succeeds(self.server, login, f"cd /srv/{name}; {line}")} for login in LOGINS}
            self.assertEqual(found, {login: wanted.get(login, NOTHING) for login in LOGINS}, name)

        self.join(self.laptop, self.invite(self.server, "/srv/team"), "--mount", "/srv/team", "--roaming")
        self.says(run_as(self.laptop, "member", "echo before >> /srv/team/present; kinfs sync"), DONE)
        self.says(self.server.run("kinfs", "remove-host", "laptop", "--share", "team"), DONE)
        self.does_in("team", "owner", "echo secret > late; sync late; rm late; echo secret >> present")
        self.says(run_as(self.laptop, "member", "cd /srv/team; echo after >> present; touch made"), DONE)
        wait_until(lambda: self.laptop.status()["cluster"]["is_shut_out"], 30, self.laptop.log)
        self.assertFalse(self.succeeds(self.laptop, "member", "cd /srv/team; grep secret present .kinfs/removed/*"))
        self.assertFalse(self.succeeds(self.server, "owner", "cd /srv/team; grep after present* || ls made"))

    def does_in(self, share, login, line):
        return self.says(run_as(self.server, login, f"cd /srv/{share}; {line}"), DONE)

    def test_init_asks_for_the_owner_and_join_names_a_closed_folder(self):
        self.says(self.server.run("kinfs", "init", "--mount", SHARED, "--owner", "nosuch"), USAGE, "adduser nosuch")
        with Running([*self.server.enter, "kinfs", "init", "--mount", SHARED]) as running:
            running.expect("Which login")
            running.type("nosuch\n")
            running.expect("(?s)no login.*Which login")
            running.type(" owner \n")
            self.assertEqual(running.end(), DONE)
        self.assertEqual(self.server.must("stat", "-c", "%U:%G %a", SHARED), "owner:owner 700\n")
        said = self.join(self.laptop, self.invite(self.server), "--mount", SHARED, "--roaming")
        self.assertIn(f"member cannot enter {SHARED}, which belongs to owner", said)

    def test_files_that_are_moved_in_become_the_groups(self):
        self.server.must("sh", "-ec", "groupadd few; usermod -aG few owner")
        self.server.must("kinfs", "share", "create", "team", "/srv/team", "--group", "team")
        self.does_in("team", "owner", """umask 022; top=$PWD; cd; mkdir -p tree/below ours
            for name in letter stick diary copy listed tree/below/file ours/file; do echo text > $name; done
            chmod 777 stick; chmod 600 diary; chgrp few ours; chmod 2770 ours; setfacl -m user:reader:r listed
            mv letter stick diary listed tree ours $top; cp -p copy $top; cd $top; touch tree/below/new""")

        def rights():
            return self.does_in("team", "owner", "stat -c '%n %a %G' * tree/below tree/below/*").splitlines()
        wanted = ["copy 664 team", "diary 600 owner", "letter 664 team", "listed 644 owner", "ours 2770 few",
                  "stick 775 team", "tree 2775 team", "tree/below 2775 team", "tree/below/file 664 team",
                  "tree/below/new 664 team"]
        self.assertEqual(rights(), wanted)
        self.does_in("team", "member", "for name in letter stick tree/below/*; do echo more >> $name; done")
        self.does_in("team", "owner", "chmod 644 letter; chgrp few letter; sed -i s/text/saved/ letter")
        self.assertIn("letter 644 few", rights())
        self.does_in("team", "owner", "chmod 644 tree/below/file; kinfs local tree")
        self.assertIn("tree/below/file 644 team", rights())

    def test_a_join_stops_for_accounts_of_a_directory_service(self):
        self.server.must("sh", "-ec", "userdel member; sed -i 's/^passwd:.*/passwd: files ldap/' /etc/nsswitch.conf")
        self.init(self.server, "--mount", SHARED)
        command = ("kinfs", "join", self.invite(self.server), "--mount", SHARED, "--roaming")
        self.says(self.laptop.run(*command), REFUSED, "server may have member from a directory service", "--uidmap")
        self.says(self.laptop.run(*command, "--uidmap", "10001:1000"), DONE)
        self.server.must("install", "-o", "10001", "-m", "600", "/etc/hostname", f"{SHARED}/diary")
        self.sync(self.laptop)
        self.does(self.laptop, "member", "cat diary")

    def test_a_repeated_join_does_not_stop_for_its_own_directory_service(self):
        self.laptop.must("sh", "-ec", "useradd local; sed -i 's/^passwd:.*/passwd: files ldap/' /etc/nsswitch.conf; "
                                      f"mkdir -p {SHARED}; touch {SHARED}/busy")
        self.init(self.server, "--mount", SHARED)
        command = ("kinfs", "join", self.invite(self.server), "--mount", SHARED, "--roaming", "--import", "--yes")
        with open(self.on(self.laptop, "busy"), "ab"):
            self.says(self.laptop.run(*command), ATTENTION, "open for writing")
        self.says(self.laptop.run(*command), DONE)


if __name__ == "__main__":
    e2e.main()
