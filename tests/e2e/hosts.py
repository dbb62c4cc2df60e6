"""The hosts of one test program, each with its own namespaces for network, mounts, processes and host name.

The hosts share this machine's file system, except the directories that make a host: /etc/kinfs, /var/lib/kinfs,
/run, /var/log, /srv and /etc/systemd/system. Their only network is a bridge in a further namespace. Each host is the
first process of its process namespace, and the kernel kills it when the test ends, however the test ends. """
import ctypes
import glob
import json
import os
import shutil
import signal
import subprocess
import tempfile

from lab import BIN, SLACK, read, wait_until

# Each host needs its own /run: mounts leave files there that are named by process numbers, which are the same on
# several hosts, and `kinfs init` would find this machine's systemd there.
OWN = ("/etc/kinfs", "/var/lib/kinfs", "/run", "/var/log", "/srv", "/etc/systemd/system")
SHARED = "/srv/shared"
PREFIX = "192.0.2."  # RFC 5737: reserved for examples


def _die_with_the_test():
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


class Namespace:
    """The processes in the namespaces of one `unshare`."""

    def __init__(self, flags, script):
        self.process = subprocess.Popen(["unshare", *flags, "--kill-child", "--fork", "sh", "-c",
                                         script + "\necho ready; exec sleep infinity"],
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        preexec_fn=_die_with_the_test)
        if self.process.stdout.readline() != b"ready\n":
            self.end()
            raise AssertionError(f"no namespaces here: {flags} {script}")
        children = f"/proc/{self.process.pid}/task/{self.process.pid}/children"
        with open(children, encoding="ascii") as file:
            self.pid = int(file.read().split()[0])

    def in_network(self, *command):
        """Runs a command in the network namespace alone, so process numbers are those that this test sees."""
        subprocess.run(["nsenter", "-t", str(self.pid), "-n", "--", *command], check=True, capture_output=True)

    def end(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()


class Host(Namespace):
    programs = BIN  # the directory with kinfs; "": kinfs is installed
    search_path = os.environ.get("PATH", "")

    def __init__(self, directory, number, disk_mib=0):
        self.number = number
        self.name = f"host{number}"
        self.address = f"{PREFIX}{number}"
        self.directory = os.path.join(directory, self.name)
        script = ["set -e", "mount --make-rprivate /", f"hostname {self.name}", "ip link set lo up"]
        script += self.own_folders()
        if disk_mib:  # its own disk, which can be full; the last unmount frees the loop device
            image = self.directory + "/disk"
            script += [f"truncate -s {disk_mib}M {image}", f"mkfs.ext4 -q -O ^has_journal {image}",
                       f"mount -o loop {image} /var/lib/kinfs", "rmdir /var/lib/kinfs/lost+found"]
        super().__init__(["--net", "--mount", "--uts", "--pid", "--mount-proc"], "\n".join(script))
        self.enter = ["nsenter", "-t", str(self.pid), "-n", "-m", "-u", "-p", "--"]

    def own_folders(self):
        """Returns the commands that give the host its own directories."""
        script = []
        for folder in OWN:
            own = self.directory + folder
            os.makedirs(own)
            os.makedirs(folder, exist_ok=True)
            script.append(f"mount --bind {own} {folder}")
        return [*script, "mkdir -p /run/kinfs"]

    def keep_etc_apart(self):
        """Lets the host change all of /etc, such as fstab, without changing that of this machine."""
        self.must("sh", "-ec", "mkdir /run/etc; mount -t tmpfs none /run/etc; cd /run/etc; mkdir upper work; "
                  "mount -t overlay none -o lowerdir=/etc,upperdir=upper,workdir=work /etc")
        for folder in OWN:
            if folder.startswith("/etc/"):
                self.must("mount", "--bind", self.directory + folder, folder)

    def path(self, name):
        """Returns the path at which this test sees the host's file `name`, mounts included."""
        return f"/proc/{self.pid}/root{name}"

    def run(self, *command, stdin=b"", timeout=120, cwd="/"):
        env = dict(os.environ, PATH=f"{self.programs}:{self.search_path}" if self.programs else self.search_path)
        return subprocess.run(self.enter + list(command), input=stdin, capture_output=True, timeout=timeout * SLACK,
                              env=env, cwd=cwd)

    def must(self, *command, **options):
        done = self.run(*command, **options)
        if done.returncode != 0:
            raise AssertionError(f"{self.name}: {command} returned {done.returncode}\n" +
                                 (done.stdout + done.stderr).decode("utf-8", "replace"))
        return done.stdout.decode()

    def pids(self, program):
        """Returns the process numbers, as this test sees them, of the host's processes called `program`."""
        mine = os.readlink(f"/proc/{self.pid}/ns/pid")
        found = []
        for folder in glob.glob("/proc/[0-9]*"):
            try:
                if os.readlink(folder + "/ns/pid") != mine:
                    continue
                with open(folder + "/cmdline", "rb") as file:
                    first = file.read().split(b"\0")[0].decode()
            except OSError:
                continue
            if os.path.basename(first) == program:
                found.append(int(os.path.basename(folder)))
        return found

    def signal(self, number, *programs):
        for pid in [p for name in programs for p in self.pids(name)]:
            try:
                os.kill(pid, number)
            except ProcessLookupError:
                pass

    def kill(self, *programs):
        """Kills the programs with SIGKILL, and waits until they are gone."""
        self.signal(signal.SIGKILL, *programs)
        mine = os.readlink(f"/proc/{self.pid}/ns/pid")

        def is_left(folder):
            # A process loses its command line before its last thread lets go of files and locks.
            try:
                return (read(folder + "/comm").decode(errors="replace").strip() in programs
                        and os.readlink(folder + "/ns/pid") == mine
                        and (len(os.listdir(folder + "/task")) > 1 or b") Z " not in read(folder + "/stat")))
            except OSError:
                return False
        wait_until(lambda: not any(map(self.pids, programs)) and not any(map(is_left, glob.glob("/proc/[0-9]*"))), 10,
                   f"{programs} of {self.name} are gone")

    def start(self):
        """Starts the daemon and the mount at SHARED, also after a crash of either."""
        self.run("umount", "-l", SHARED)
        if not self.pids("kinfsd"):
            self.must("sh", "-c", "kinfsd >>/var/log/kinfsd.log 2>&1 </dev/null & exit 0")
        wait_until(lambda: self.run("kinfs", "mount", "home", SHARED).returncode == 0, 30,
                   lambda: f"{self.name} is mounted: {self.log()[-2000:]}")

    def status(self):
        return json.loads(self.run("kinfs", "status", "--json").stdout)

    def is_whole(self):
        """Whether the host sees all others as up, and keeps no hints for them."""
        try:
            status = self.status()
        except ValueError:
            return False
        return status["hints"] == 0 and all(h["state"] == "up" for h in status["hosts"])

    def log(self):
        try:
            with open(self.directory + "/var/log/kinfsd.log", encoding="utf-8", errors="replace") as file:
                return file.read()
        except OSError:
            return ""


class Machine(Host):
    """A host with its own root, in which packages can be installed: this machine's root with an overlay in memory.
    The host is new even if this machine belongs to a cluster."""
    programs = ""
    search_path = "/usr/sbin:/usr/bin:/sbin:/bin"  # the caller's may lead to a build, as after packaging/quickstart
    base = "/"  # below the overlay

    def own_folders(self):
        at = self.directory + "/root"
        os.makedirs(at)
        # The upper layer must not be below /, the lower one: the kernel refuses such a loop.
        return [f"mount -t tmpfs kinfs-root {self.directory}", f"cd {self.directory}", "mkdir upper work root",
                f"mount -t overlay kinfs-root -o lowerdir={self.base},upperdir=upper,workdir=work root",
                "mount --rbind /dev root/dev", "mount --rbind /sys root/sys", "mount -t proc proc root/proc",
                "mount -t tmpfs run root/run", "cd root", "mkdir -p old-root", "pivot_root . old-root",
                "umount -l /old-root", "cd /", "test $(stat -f -c %T /) = overlayfs",
                "rm -rf /etc/kinfs /var/lib/kinfs /var/log/kinfsd.log /etc/systemd/system/kinfs-mount*"]


class Hosts:
    """Use as `with Hosts(3) as hosts:`. hosts[1] is the first host."""

    def __init__(self, count, disk_mib=0, kind=Host):
        self.kind = kind
        self.directory = tempfile.mkdtemp(prefix="kinfs-hosts-", dir="/var/tmp")
        self.all, self.routers = [], []
        self.switch = None
        try:
            self.switch = Namespace(["--net"], "ip link add lan type bridge && ip link set lan up")
            for number in range(1, count + 1):
                self.add(number, disk_mib)
        except BaseException:
            self.end()
            raise

    def add(self, number, disk_mib=0):
        host = self.kind(self.directory, number, disk_mib)
        self.all.append(host)
        port = f"port{number}"
        self.at_switch("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", str(host.pid))
        self.at_switch("ip", "link", "set", port, "master", "lan", "up")
        host.must("ip", "address", "add", f"{host.address}/24", "dev", "eth0")
        host.must("ip", "link", "set", "eth0", "up")
        return host

    def remove(self, host):
        """Ends a host. The others keep their names, but their places in the list change."""
        self.at_switch("ip", "link", "delete", f"port{host.number}")
        self.all.remove(host)
        host.end()
        shutil.rmtree(host.directory, ignore_errors=True)

    def put_behind_nat(self, host):
        """Moves the host into a LAN of its own. A router takes its place and address, and lets no connection in."""
        router = Namespace(["--net", "--mount", "--pid", "--mount-proc"],
                           "set -e; echo 1 >/proc/sys/net/ipv4/ip_forward")
        self.routers.append(router)
        lan = f"10.{host.number}.0"
        host.in_network("ip", "link", "set", "eth0", "netns", str(router.pid))
        router.in_network("sh", "-ec", f"""ip address add {host.address}/24 dev eth0; ip link set eth0 up
            ip link add inner type veth peer name eth0 netns {host.pid}
            ip address add {lan}.1/24 dev inner; ip link set inner up""")
        router.in_network("nft", "add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; "
                                 "add rule ip nat out oifname eth0 masquerade")
        host.must("sh", "-ec", f"ip address add {lan}.2/24 dev eth0; ip link set eth0 up; "
                               f"ip route add default via {lan}.1")

    def at_switch(self, *command):
        self.switch.in_network(*command)

    def cut(self, host):
        """Silently drops all traffic to and from this host."""
        self.at_switch("ip", "link", "set", f"port{host.number}", "nomaster")

    def cut_one_way(self, host):
        """Drops all traffic to this host. Its own messages still arrive."""
        host.must("nft", "add table inet cut; add chain inet cut in { type filter hook input priority 0; }; "
                         "add rule inet cut in iifname eth0 drop")

    def cut_between(self, host, other):
        """Cuts two hosts off from each other, but not from the others."""
        host.must("nft", "add table inet cut; add chain inet cut in { type filter hook input priority 0; }; "
                         f"add rule inet cut in ip saddr {other.address} drop")

    def heal(self, host):
        self.at_switch("ip", "link", "set", f"port{host.number}", "master", "lan")
        host.run("nft", "delete table inet cut")

    def __getitem__(self, number):
        return self.all[number - 1]

    def __enter__(self):
        return self

    def __exit__(self, kind, *what):
        if kind:
            print(self.state(), flush=True)
        self.end()

    def state(self):
        """Returns the processes, connections and logs of all hosts, for the report of a failed test."""
        parts = []
        for host in self.all:
            pids = {name: host.pids(name) for name in ("kinfsd", "mount.kinfs")}
            network = host.run("sh", "-c", "ip neighbour; ss -tano").stdout.decode()
            parts.append(f"--- {host.name}: {pids}\n{network}its log ends:\n{host.log()[-3000:]}")
        return "\n".join(parts)

    def end(self):
        for namespace in self.all + self.routers + ([self.switch] if self.switch else []):
            namespace.end()
        shutil.rmtree(self.directory, ignore_errors=True)
