#!/usr/bin/env python3
"""The Debian package: made by cpack from the built tree, read, unpacked into a throwaway root and tried there.

    tests/packaging/deb.py BUILD-FOLDER VERSION

Nothing of the machine is changed: the maintainer scripts are run with programs in their way that only write down how
they were called.
"""
import glob
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile
import unittest

BUILD, VERSION = sys.argv[1:3]
SOURCE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PROGRAMS = ["usr/bin/kinfs", "usr/sbin/kinfsd", "usr/sbin/mount.kinfs", "usr/sbin/umount.fuse.kinfs",
            "usr/lib/systemd/system-sleep/kinfs"]
PAGES = [f"man{page[-1]}/{page}" for page in glob.glob("*.[1578]", root_dir=os.path.join(SOURCE, "man"))]
GUIDES = ["README.md", "GUIDE.md", "TEAM.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md",
          *glob.glob("man/internals/*.md", root_dir=SOURCE), *glob.glob("daemon/web/*.png", root_dir=SOURCE)]
EXAMPLE = "usr/share/doc/kinfs/examples/kinfs.toml"
AUTOSTART = "etc/xdg/autostart/kinfs-notify.desktop"
NEEDRESTART = "etc/needrestart/conf.d/kinfs.conf"
UNIT = "usr/lib/systemd/system/kinfsd.service"
TEMPLATE = "usr/lib/systemd/system/kinfsd@.service"


def run(*argv, **how):
    return subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **how)


class DebTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.mkdtemp(prefix="kinfs-deb-", dir="/var/tmp")
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        done = run("cpack", "-G", "DEB", "--config", os.path.join(BUILD, "CPackConfig.cmake"), "-B", cls.folder)
        packages = glob.glob(os.path.join(cls.folder, "kinfs_*.deb"))
        if done.returncode != 0 or len(packages) != 1:
            raise AssertionError(f"cpack made {packages}:\n{done.stdout}")
        cls.package = packages[0]
        cls.root, cls.control = os.path.join(cls.folder, "root"), os.path.join(cls.folder, "control")
        for argument, at in (("-x", cls.root), ("-e", cls.control)):
            done = run("dpkg-deb", argument, cls.package, at)
            if done.returncode != 0:
                raise AssertionError(done.stdout)

    def at(self, *names):
        return os.path.join(self.root, *names)

    def must(self, *argv, **how):
        done = run(*argv, **how)
        self.assertEqual(done.returncode, 0, f"{argv}: {done.stdout}")
        return done.stdout

    def field(self, name):
        return self.must("dpkg-deb", "-f", self.package, name).strip()

    def test_control(self):
        self.assertRegex(os.path.basename(self.package), rf"^kinfs_{re.escape(VERSION)}_\w+\.deb$")
        self.assertEqual(self.field("Package"), "kinfs")
        self.assertEqual(self.field("Version"), VERSION)
        depends = self.field("Depends")
        for name in ("fuse3", "adduser", "libc6", "librocksdb", "libzmq5", "libsystemd0", "libprotobuf", "libfuse3-",
                     "libmount1"):
            self.assertIn(name, depends)
        self.assertNotRegex(depends, "httplib|civetweb|prometheus-cpp-pull")  # libmicrohttpd serves all HTTP
        # What kinfs init writes is the host's own: an upgrade never asks about it.
        self.assertEqual(self.must("cat", os.path.join(self.control, "conffiles")), f"/{AUTOSTART}\n/{NEEDRESTART}\n")

    def test_contents(self):
        expected = set(PROGRAMS) | {UNIT, TEMPLATE, EXAMPLE} | {f"usr/share/man/{p}.gz" for p in PAGES} | {
            f"usr/share/doc/kinfs/{name}" for name in (*GUIDES, "copyright", "changelog.gz")}
        expected |= {"usr/share/kinfs/alerts.yml", "usr/share/kinfs/openapi.yaml"}
        expected.add("usr/share/doc/kinfs/examples/cart.py")
        expected |= {f"usr/share/doc/kinfs/examples/{name}"
                     for name in glob.glob("devices/*", root_dir=os.path.join(SOURCE, "packaging"))}
        expected |= {AUTOSTART, NEEDRESTART, "usr/share/applications/kinfs.desktop",
                     "usr/share/icons/hicolor/scalable/apps/kinfs.svg"}
        for shell, script in (("bash", "bash-completion/completions/kinfs"), ("zsh", "zsh/vendor-completions/_kinfs"),
                              ("fish", "fish/vendor_completions.d/kinfs.fish")):
            expected.add(f"usr/share/{script}")
            self.assertEqual(self.must("cat", self.at("usr/share", script)),
                             self.must(self.at("usr/bin/kinfs"), "completion", shell))
        links = {"usr/sbin/mount.fuse.kinfs": "mount.kinfs",
                 "usr/share/man/man8/mount.fuse.kinfs.8.gz": "mount.kinfs.8.gz",
                 "usr/share/man/man8/umount.fuse.kinfs.8.gz": "mount.kinfs.8.gz"}
        found = set()
        for folder, folders, names in os.walk(self.root):
            for name in folders:
                self.assertEqual(stat.S_IMODE(os.stat(os.path.join(folder, name)).st_mode), 0o755, name)
            for name in names:
                path = os.path.relpath(os.path.join(folder, name), self.root)
                if path in links:
                    self.assertEqual(os.readlink(self.at(path)), links.pop(path))
                    continue
                found.add(path)
                mode = stat.S_IMODE(os.stat(self.at(path)).st_mode)
                self.assertEqual(mode, 0o755 if path in PROGRAMS else 0o644, path)
        self.assertEqual(found, expected)
        self.assertEqual(links, {})
        listing = self.must("dpkg-deb", "-c", self.package)
        self.assertEqual([line for line in listing.splitlines() if " root/root " not in line], [])

    def test_programs(self):
        self.assertIn("one shared directory", self.must(self.at("usr/bin/kinfs"), "--help"))
        self.assertIn(VERSION, self.must(self.at("usr/sbin/kinfsd"), "--version"))
        self.assertIn("good;", self.must(self.at("usr/sbin/kinfsd"), "--check-config", "--config",
                                         self.at(EXAMPLE)))

    def test_kinfs_finds_the_others_in_the_sbin_next_to_its_bin(self):
        prefix = os.path.join(self.folder, "prefix")
        for folder in ("bin", "sbin"):
            os.makedirs(os.path.join(prefix, folder))
        shutil.copy(self.at("usr/bin/kinfs"), os.path.join(prefix, "bin"))
        for name in ("kinfsd", "mount.kinfs"):
            with open(os.path.join(prefix, "sbin", name), "w", encoding="utf-8") as out:
                out.write(f"#!/bin/sh\necho the {name} below the prefix was called >&2\nexit 4\n")
            os.chmod(os.path.join(prefix, "sbin", name), 0o755)
        done = run(os.path.join(prefix, "bin/kinfs"), "lab", "up", "--nodes", "1", os.path.join(self.folder, "lab"))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("the kinfsd below the prefix was called", done.stdout)

    def test_every_key_of_the_example_is_its_default(self):
        """With all comments of settings taken away, the example is the configuration that holds without it."""
        with open(self.at(EXAMPLE), encoding="utf-8") as file:
            text = file.read()
        settings = re.findall(r"^# ?(\w+) = ", text, re.M)
        with open(os.path.join(SOURCE, "daemon/base/config.h"), encoding="utf-8") as header:
            keys = re.findall(r"^//   [a-z]+\.(?:member\.)?(\w+) +(?:string|strings|integer|boolean) ",
                              header.read(), re.M)
        self.assertEqual(sorted(settings), sorted(keys))

    def test_manual(self):
        pages = []
        for page in PAGES:
            plain = os.path.join(self.folder, os.path.basename(page))
            with open(plain, "w", encoding="utf-8") as out:
                out.write(self.must("gzip", "-dc", self.at("usr/share/man", page + ".gz")))
            pages.append(plain)
        self.must("mandoc", "-T", "lint", "-W", "warning", *pages)

    def test_unit(self):
        with open(self.at(UNIT), encoding="utf-8") as unit:
            text = unit.read()
        for line in ("Type=notify", "User=kinfs", "ExecStart=/usr/sbin/kinfsd", "NoNewPrivileges=yes",
                     "ProtectSystem=strict", "ConditionPathExists=/etc/kinfs/node.key"):
            self.assertIn(line + "\n", text)
        self.assertNotRegex(text, r"(?m)^\w+=.*network-online", "a laptop without a network needs its files")
        if shutil.which("systemd-analyze"):
            self.assertEqual(self.must("systemd-analyze", "verify", "--man=no", "--recursive-errors=no",
                                       f"--root={self.root}", "kinfsd.service").strip(), "")

    def test_the_unit_of_an_instance_shares_no_place(self):
        with open(self.at(TEMPLATE), encoding="utf-8") as unit:
            text = unit.read()
        for line in ("ExecStart=/usr/sbin/kinfsd --config /etc/kinfs/instances/%i/kinfs.toml", "ProtectSystem=strict",
                     "ConditionPathExists=/etc/kinfs/instances/%i/node.key", "RuntimeDirectory=kinfs-%i",
                     "StateDirectory=kinfs-%i", "StateDirectory=kinfsd"):
            self.assertIn(line + "\n", text)

    def script(self, name, *arguments, root):
        """Runs a maintainer script with paths below `root` and programs that only say how they were called.
        `kinfs` succeeds only if the file "due" there has its arguments as a line."""
        tools = os.path.join(root, "tools")
        os.makedirs(tools, exist_ok=True)
        for tool in ("adduser", "chown", "deb-systemd-helper", "deb-systemd-invoke", "dpkg-statoverride", "install",
                     "kinfs", "systemctl"):
            outcome = {"dpkg-statoverride": "false", "kinfs": f'grep -qsxe "$*" "{root}/due"'}.get(tool, "true")
            with open(os.path.join(tools, tool), "w", encoding="utf-8") as out:
                out.write(f'#!/bin/sh\necho "{tool} $*" >>"{root}/calls"\n{outcome}\n')
            os.chmod(os.path.join(tools, tool), 0o755)
        with open(os.path.join(self.control, name), encoding="utf-8") as file:
            text = re.sub(r"(?<![\w.])/(etc|var|run|proc)/", lambda m: f"{root}/{m.group(1)}/", file.read())
        copy = os.path.join(root, name)
        with open(copy, "w", encoding="utf-8") as out:
            out.write(text)
        said = self.must("sh", copy, *arguments, env={"PATH": f"{tools}:/usr/bin:/bin"})
        calls = ""
        if os.path.exists(f"{root}/calls"):
            with open(f"{root}/calls", encoding="utf-8") as file:
                calls = file.read()
            os.remove(f"{root}/calls")
        return said, calls

    def fresh_root(self):
        root = tempfile.mkdtemp(dir=self.folder)
        for folder in ("etc/kinfs", "var/lib", "run/systemd/system", "proc"):
            os.makedirs(os.path.join(root, folder))
        return root

    def test_an_installation_starts_nothing_without_a_key(self):
        root = self.fresh_root()
        said, calls = self.script("postinst", "configure", "", root=root)
        self.assertIn("no key yet", said)
        self.assertIn("adduser --quiet --system --group", calls)
        self.assertIn(f"install -d -m 0700 -o kinfs -g kinfs {root}/var/lib/kinfs", calls)
        self.assertNotIn("start kinfsd", calls)
        open(f"{root}/etc/kinfs/node.key", "w", encoding="utf-8").close()
        said, calls = self.script("postinst", "configure", "", root=root)
        self.assertNotIn("start kinfsd", calls)
        open(f"{root}/etc/kinfs/kinfs.toml", "w", encoding="utf-8").close()
        said, calls = self.script("postinst", "configure", "", root=root)
        self.assertEqual(said, "")
        self.assertIn("deb-systemd-invoke restart kinfsd.service", calls)

    def test_an_upgrade_leaves_a_daemon_with_older_mounts_alone(self):
        root = self.fresh_root()
        for folder in ("etc/kinfs", "etc/kinfs/instances/club", "etc/kinfs/instances/work"):
            os.makedirs(f"{root}/{folder}", exist_ok=True)
            self.must("touch", f"{root}/{folder}/node.key", f"{root}/{folder}/kinfs.toml")

        def spares():
            """Returns the patterns of the units that needrestart leaves alone."""
            with open(self.at(NEEDRESTART), encoding="utf-8") as file:
                text = file.read().replace("/run/", f"{root}/run/")
            return self.must("perl", "-e", text + "print keys %{$nrconf{override_rc}}")
        self.assertEqual(self.script("postinst", "configure", "0.5.0", root=root)[1].count("invoke restart"), 3)
        self.assertNotIn("kinfsd", spares())
        with open(f"{root}/due", "w", encoding="utf-8") as out:
            out.write("--share default upgrade --is-due\n--share work upgrade --is-due\n")
        said, calls = self.script("postinst", "configure", "0.5.0", root=root)
        self.assertEqual(re.findall(r"invoke (.*)", calls), ["restart kinfsd@club.service"])
        self.assertIn("reboot, or run `sudo kinfs --share work upgrade`", said)
        self.assertIn("kinfsd", spares())
        shutil.rmtree(f"{root}/etc/kinfs/instances")
        self.assertIn("`sudo kinfs upgrade`", self.script("postinst", "configure", "0.5.0", root=root)[0])

    def test_a_removal_stops_and_a_purge_leaves_data_and_key(self):
        root = self.fresh_root()
        with open(f"{root}/proc/mounts", "w", encoding="utf-8") as out:
            out.write("home /srv/Büro fuse.kinfs rw 0 0\nwork /srv/it's\\040100 fuse.kinfs rw 0 0\n")
        said, calls = self.script("prerm", "remove", root=root)
        self.assertIn("  umount '/srv/Büro'\n  umount '/srv/it'\\''s 100'\n", said)
        self.assertIn("deb-systemd-invoke stop kinfsd.service", calls)
        self.assertEqual(self.script("prerm", "upgrade", VERSION, root=root), ("", ""))
        os.makedirs(f"{root}/var/lib/kinfs/rows")
        open(f"{root}/etc/kinfs/node.key", "w", encoding="utf-8").close()
        said, _ = self.script("postrm", "purge", root=root)
        self.assertIn("left in place", said)
        self.assertIn("/var/lib/kinfs ", said)
        self.assertTrue(os.path.isdir(f"{root}/var/lib/kinfs/rows"))
        self.assertTrue(os.path.exists(f"{root}/etc/kinfs/node.key"))

    def test_a_purge_knows_of_another_data_directory(self):
        for folder, unit in (("etc/kinfs", "kinfsd"), ("etc/kinfs/instances/work", "kinfsd@work")):
            root = self.fresh_root()
            data, config = f'{root}/my "big" disk', f"{root}/{folder}/kinfs.toml"
            drop_in = f"{root}/etc/systemd/system/{unit}.service.d/kinfs-data-dir.conf"
            quoted = data.replace('"', '\\"')
            for path in (f"{data}/FORMAT", drop_in, config):
                os.makedirs(os.path.dirname(path), exist_ok=True)
                with open(path, "w", encoding="utf-8") as out:
                    out.write(f'[node]\n# data_dir = "/old"\ndata_dir = "{quoted}"  # moved\n')
            said, _ = self.script("postrm", "purge", root=root)
            for path in (data, config, drop_in):
                self.assertIn(path + "  ", said)
                self.assertTrue(os.path.exists(path))
            shutil.rmtree(data)
            self.assertEqual(self.script("postrm", "purge", root=root)[0], "")
            self.assertFalse(os.path.exists(f"{root}/etc/kinfs") or os.path.exists(drop_in))

    def test_lintian(self):
        if not shutil.which("lintian"):
            self.skipTest("lintian is not installed")
        self.must("lintian", "--allow-root", "--fail-on", "error", "--display-level", ">=warning",
                  *glob.glob(os.path.join(self.folder, "*.deb")))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
