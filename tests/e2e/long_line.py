"""Delays the traffic of one host (hosts.py). It needs neither netem nor another program.

As a program, it is the line itself: long_line.py TAP TAP SECONDS passes each frame to the other device that much later.
"""
import collections
import contextlib
import fcntl
import os
import select
import struct
import subprocess
import sys
import time
from typing import Iterator

from hosts import Host, Hosts

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002


@contextlib.contextmanager
def long_line(hosts: Hosts, host: Host, round_trip_seconds: float) -> Iterator[None]:
    """Connects `host` by the bridge "far". The host is cut off afterwards."""
    hosts.at_switch("ip", "link", "add", "far", "up", "type", "bridge")
    command = ["nsenter", "-t", str(hosts.switch.pid), "-n", sys.executable, "-B", __file__, "far-end", "near-end",
               str(round_trip_seconds / 2)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as line:
        assert line.stdout.readline() == b"ready\n", "no tap devices here"
        for device, bridge in (("far-end", "far"), ("near-end", "lan"), (f"port{host.number}", "far")):
            hosts.at_switch("ip", "link", "set", device, "master", bridge, "up")
        yield


def tap(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITHOUT_HEADER))
    return device


def carry(one: int, other: int, seconds: float) -> None:
    """Ends with its standard input."""
    under_way = collections.deque()
    while True:
        wait = max(0, under_way[0][0] - time.monotonic()) if under_way else None
        for device in select.select([0, one, other], [], [], wait)[0]:
            if device == 0:
                return
            under_way.append((time.monotonic() + seconds, other if device == one else one, os.read(device, 65536)))
        while under_way and under_way[0][0] <= time.monotonic():
            with contextlib.suppress(OSError):  # the device is not up yet
                os.write(*under_way.popleft()[1:])


if __name__ == "__main__":
    ends = tap(sys.argv[1]), tap(sys.argv[2])
    print("ready", flush=True)
    carry(*ends, float(sys.argv[3]))
