#!/usr/bin/env python3
"""Measures synced puts and gets of 1 KiB on three hosts, beside etcd with three members. Needs root, and the packages
etcd-server, etcd-client, nghttp2-client and haproxy.

    KINFS_BIN=build/release/bin tests/bench/keys.py [--rounds 3] [--seconds 4]

Prints the median of the rounds for each figure. Times are in milliseconds.
"""
import collections
import contextlib
import json
import os
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
import http_lab  # noqa: E402
from lab import Lab, must, number_of, read, run, wait_until, write  # noqa: E402

ROUNDS, SECONDS = number_of("--rounds", 3), number_of("--seconds", 4)
LOADS = [(verb, clients) for verb in ("put", "get") for clients in (1, 32)]
VALUE, KEYS = b"x" * 1024, 1024
Figures = dict[str, float]
Results = Iterator[tuple[tuple[str, int, str], Figures]]


def h2load(folder: str, clients: int, body: bytes, *arguments: str) -> Figures:
    """All clients use one key, and have one request under way each."""
    write(f"{folder}/body", body)
    write(f"{folder}/log", b"")
    must("h2load", "-D", str(SECONDS), "--warm-up-time", "1", "-c", str(clients), "--log-file", f"{folder}/log",
         *(("-d", f"{folder}/body") if body else ()), *arguments, timeout=SECONDS + 60)
    lines = [line.split() for line in read(f"{folder}/log").splitlines()]
    took = sorted(int(us) / 1000 for _, status, us in lines if status in (b"200", b"204"))
    shares = {"p50": 0.5, "p99": 0.99, "p999": 0.999, "most": 1}
    return {"rate": len(took) / SECONDS, **{name: took[int((len(took) - 1) * s)] for name, s in shares.items()},
            "failed": len(lines) - len(took)}


def etcd() -> Results:
    """Asks the leader over gRPC. Gets are linearizable."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder, contextlib.ExitStack() as members:
        hosts = {f"n{i}": f"http://127.0.0.1{i}" for i in (1, 2, 3)}
        for name, host in hosts.items():
            members.enter_context(http_lab.running(
                "etcd", "--name", name, "--data-dir", f"{folder}/{name}",
                "--listen-client-urls", f"{host}:2379", "--advertise-client-urls", f"{host}:2379",
                "--listen-peer-urls", f"{host}:2380", "--initial-advertise-peer-urls", f"{host}:2380",
                "--initial-cluster", ",".join(f"{n}={h}:2380" for n, h in hosts.items()), stderr=subprocess.DEVNULL))
        ask = ("etcdctl", "--endpoints", ",".join(f"{host}:2379" for host in hosts.values()))
        wait_until(lambda: run(*ask, "endpoint", "health").returncode == 0, 30, "etcd answers")
        leader, = [one["Endpoint"] for one in json.loads(must(*ask, "endpoint", "status", "-w", "json"))
                   if one["Status"]["leader"] == one["Status"]["header"]["member_id"]]
        for verb, clients in LOADS:
            message = b"\x0a\x03key" + (b"\x12\x80\x08" + VALUE if verb == "put" else b"")
            yield (verb, clients, "etcd"), h2load(
                folder, clients, struct.pack(">BI", 0, len(message)) + message, "-H", "content-type: application/grpc",
                "-H", "te: trailers", f"{leader}/etcdserverpb.KV/{'Put' if verb == 'put' else 'Range'}")
        assert VALUE in must(*ask, "get", "key")


def kinfs() -> Results:
    with Lab(3, ("--http", str(http_lab.PORT))) as lab, http_lab.balancer(lab):
        token = http_lab.new_token(lab, "--volume", "kv")
        ways = {"libkinfs": ("owners", http_lab.url(1)), "haproxy": ("given", http_lab.url(http_lab.BALANCER))}
        for verb, clients in LOADS:
            yield (verb, clients, "one host"), h2load(
                lab.directory, clients, VALUE if verb == "put" else b"", "--h1", "-H", f":method: {verb.upper()}",
                "-H", f"authorization: Bearer {token}", f"{http_lab.url(1)}/v1/kv/key")
            for name, way in ways.items():
                with http_lab.load(token, verb, *way, clients, KEYS // clients, SECONDS) as result:
                    yield (verb, clients, name), result()
        for verb, name in [(verb, name) for verb in ("put", "get") for name in ways]:
            with http_lab.load(token, verb, *ways[name], 32, KEYS // 32, SECONDS) as result:
                killer = threading.Timer(SECONDS / 3, lab.lab, ("kill", 2))
                killer.start()
                yield (verb + ", a host dies", 32, name), result()
            killer.join()
            lab.lab("start", 2)
            http_lab.wait_for_all(lab)
            lab.kinfs(2, "sync").check_returncode()


def main() -> None:
    http_lab.own_network()
    rounds = collections.defaultdict(list)
    for system in (etcd, kinfs) * ROUNDS:
        for case, figures in system():
            assert not figures.pop("lost", 0), f"{case}: an acknowledged put is lost"
            rounds[case].append(figures)
    for (verb, clients, name), all_figures in sorted(rounds.items()):
        medians = {figure: statistics.median(one[figure] for one in all_figures) for figure in all_figures[0]}
        print(f"{verb:17} {clients:2} {name:9}", *(f"{figure} {value:<9.2f}" for figure, value in medians.items()))


if __name__ == "__main__":
    main()
