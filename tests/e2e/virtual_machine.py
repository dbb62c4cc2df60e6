"""Virtual machines in qemu, with a Debian in their memory or on their disk. Making one needs a mirror of Debian."""
import glob
import os
import platform
import re
import shutil
import socket
import subprocess

from hosts import PREFIX
from lab import SLACK, must, program, write

TOOLS = "base-files,bash,coreutils,dash,diffutils,iproute2,kmod,libc-bin,mount,util-linux"
MODULES = ("fuse.", "virtio", "net_failover.", "failover.")
BOOT = """#!/bin/sh
set -e
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /srv
modprobe -a fuse virtio_pci virtio_net virtio_rng
ip link set lo up
ip link set eth0 up
"""
INSTALLED = "linux-image-cloud-amd64,systemd-sysv,udev,dbus,dbus-user-session,libpam-systemd,iproute2,procps"
CONSOLE = f"""[Unit]
After=multi-user.target

[Service]
Environment=HOME=/root LANG=C.UTF-8 SYSTEMD_PAGER= SYSTEMD_COLORS=0 PS1= PS2=
ExecStartPre=sh -ec "ip link set eth0 up; ip address add {PREFIX}200/24 dev eth0"
ExecStart=sh -c "stty -echo; echo booted; exec sh"
StandardInput=tty
TTYPath=/dev/ttyS0
KillSignal=SIGHUP

[Install]
WantedBy=multi-user.target
"""


def make_root(root, release, architecture, packages, script, drivers=()):
    """Only unpacks the packages, since this machine may not run their scripts. Returns the kernel's file."""
    must("unshare", "--mount", "mmdebstrap", "--variant=extract", f"--architectures={architecture}",
         f"--include={TOOLS},{packages}", release, root, timeout=900)
    (modules,) = glob.glob(root + "/lib/modules/*")
    for module in glob.glob(modules + "/**/*.ko*", recursive=True):
        if not os.path.basename(module).startswith(MODULES + drivers):
            os.unlink(module)
    must("depmod", "-b", root, os.path.basename(modules))
    write(root + "/etc/passwd", "root:x:0:0::/root:/bin/sh\n")
    write(root + "/init", BOOT + script)
    os.chmod(root + "/init", 0o755)
    return f"{root}/boot/vmlinuz-{os.path.basename(modules)}"


def pack(root):
    """Returns the file from which qemu loads that root."""
    must("sh", "-c", 'find . | cpio -o -H newc >"$0"', root + ".cpio", cwd=root)
    return root + ".cpio"


def ask(line, command, end):
    """Returns the match of the pattern `end` in the answer."""
    line.sendall(command.encode())
    answer = ""
    while not (found := re.search(end, answer, re.DOTALL)):
        more = line.recv(1 << 16)
        if not more:
            raise AssertionError(f"the virtual machine has ended: {command}{answer}")
        answer += more.decode(errors="replace").replace("\r", "")
    return found


class VirtualMachine:
    """An amd64 machine with the programs of this build, on the switch of `hosts`. Use it in a `with` statement."""

    def __init__(self, hosts, *options, packages=(), drivers=()):
        self.hosts, root = hosts, hosts.directory + "/machine"
        kernel = make_root(root, platform.freedesktop_os_release()["VERSION_CODENAME"], "amd64",
                           ",".join(("linux-image-cloud-amd64", "curl", "fuse3", "procps", *packages)),
                           f"ip address add {PREFIX}200/24 dev eth0\n"
                           "stty -echo; echo booted; PS1= PS2= exec sh\n", drivers)
        for name in ("kinfs", "kinfsd", "mount.kinfs"):
            must("strip", "-o", f"{root}/usr/bin/{name}", program(name))
            for library in re.findall(r"=> (/\S+)", must("ldd", program(name)).decode()):
                shutil.copy(library, root + "/usr/lib")  # the loader prefers those of the packages
        must("qemu-img", "create", "-f", "qcow2", root + ".snapshots", "1M")
        # The emulated cycle counter would not go back with a snapshot.
        self.power_on(kernel, pack(root), "clocksource=hpet", "-no-reboot", "-drive", f"if=none,file={root}.snapshots",
                      *options)

    def power_on(self, kernel, initrd, parameters, *options):
        hosts = self.hosts
        hosts.at_switch("ip", "tuntap", "add", "guest", "mode", "tap")
        self.plug(True)
        (self.console, console), (self.monitor, monitor) = socket.socketpair(), socket.socketpair()
        with console, monitor:
            self.qemu = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "nsenter", "-t", str(hosts.switch.pid), "-n", "qemu-system-x86_64",
                 "-nodefaults", "-display", "none", "-m", "6G", "-kernel", kernel, "-initrd", initrd,
                 "-append", "console=ttyS0 loglevel=0 panic=-1 " + parameters, *options,
                 "-netdev", "tap,id=net,ifname=guest,script=no,downscript=no",
                 "-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
                 "-chardev", f"socket,id=console,fd={console.fileno()}", "-serial", "chardev:console",
                 "-chardev", f"socket,id=monitor,fd={monitor.fileno()}", "-mon", "monitor"],
                pass_fds=(console.fileno(), monitor.fileno()))
        for line, ready in ((self.monitor, r"\(qemu\) $"), (self.console, "booted\n")):
            line.settimeout(180 * SLACK)
            ask(line, "", ready)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.qemu.kill()
        self.qemu.wait()
        self.console.close()
        self.monitor.close()

    def plug(self, is_in):
        """Connects the machine to the other hosts, or silently drops its traffic."""
        self.hosts.at_switch("ip", "link", "set", "guest", "up", *(["master", "lan"] if is_in else ["nomaster"]))

    def must(self, script):
        """Runs a shell script in the machine, and returns its output."""
        output, code = ask(self.console, f"(set -e; {script}) </dev/null; echo exit code $?\n",
                           r"^(.*)exit code (\d+)\n").groups()
        if code != "0":
            raise AssertionError(f"{script} returned {code}\n{output}")
        return output

    def control(self, command):
        """Runs a command of qemu's monitor that prints only errors, such as `savevm NAME`."""
        if error := ask(self.monitor, command + "\n", r"\n(.*)\(qemu\) $")[1]:
            raise AssertionError(f"{command}: {error}")


class InstalledMachine(VirtualMachine):
    """A Debian that apt has installed on a disk, and that systemd boots. `packages` are names, or files of packages.
    `files` are copied to /root. /dev/vdb is a second disk, with an empty file system."""

    def __init__(self, hosts, packages, files=()):
        self.hosts, root = hosts, hosts.directory + "/machine"
        must("unshare", "--mount", "mmdebstrap", "--variant=apt", f"--include={INSTALLED},{','.join(packages)}",
             "--hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount",
             platform.freedesktop_os_release()["VERSION_CODENAME"], root, timeout=900)
        for file in files:
            shutil.copy(file, root + "/root")
        write(root + "/etc/hostname", "guest\n")
        write(root + "/etc/systemd/system/console.service", CONSOLE)
        must("chroot", root, "sh", "-ec", "systemctl enable console.service; systemctl mask serial-getty@ttyS0.service")
        must("mkfs.ext4", "-qd", root, root + ".disk", "6G")
        must("mkfs.ext4", "-q", root + ".spare", "256M")
        self.power_on(root + "/vmlinuz", root + "/initrd.img", "root=/dev/vda rw net.ifnames=0 systemd.show_status=0",
                      "-drive", f"if=virtio,format=raw,cache=unsafe,file={root}.disk",
                      "-drive", f"if=virtio,format=raw,cache=unsafe,file={root}.spare")

    def reboot(self):
        ask(self.console, "systemctl reboot\n", "booted\n")

    def cut_the_power(self):
        """The machine boots again at once."""
        self.control("system_reset")
        ask(self.console, "", "booted\n")
