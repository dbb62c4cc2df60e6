"""Lets Prometheus scrape a lab, with the alert rules of the package. All runs in a network namespace of its own."""
import contextlib
import ctypes
import gzip
import http.client
import json
import os
import re
import socket
import subprocess

import lab as e2e
from copies import rot
from lab import must, read, wait_until, write

TOP = os.path.abspath(os.path.join(os.path.dirname(__file__), "../.."))
RULES = f"{TOP}/packaging/prometheus/alerts.yml"
PORT, PROMETHEUS_PORT, CLONE_NEWNET = 9946, 9090, 0x40000000
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207


def get(port, path):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        if answer.status != 200:
            raise OSError(f"{path}: status {answer.status}")
        return answer.read().decode()
    finally:
        connection.close()


def scrape(host):
    def once():
        lines = dict(re.findall(r"^kinfs_(\S+) (\S+)$", get(PORT + host - 1, "/metrics"), re.M))
        return "conflicts" in lines and {name: float(value) for name, value in lines.items()}
    return wait_until(once, 30, f"all metrics of host {host}")


class Metrics(e2e.LabTest):
    options = ("--metrics", str(PORT))

    def test_the_rules_and_the_manual_fit_the_metrics(self):
        must("promtool", "test", "rules", f"{TOP}/tests/packaging/alerts_test.yml")
        scrape(1)
        text = "".join(line + "\n" for line in get(PORT, "/metrics").splitlines() if "kinfs_" in line)
        must("promtool", "check", "metrics", stdin=text.encode())
        for name in re.findall(r"kinfs_\w+", read(RULES).decode()):
            self.assertRegex(text, f"\n{name}[ {{]")
        listed = " ".join(re.findall(r"^\.It Li (.*)", read(f"{TOP}/man/kinfs-metrics.7").decode(), re.M))
        self.assertCountEqual(re.findall(r"# TYPE kinfs_(\w+)", text), re.findall(r"\w+", listed))

    def test_routes_and_encodings(self):
        def send(request):
            with socket.create_connection(("127.0.0.1", PORT), 30) as connection:
                connection.sendall(f"{request}\r\nHost: a\r\n\r\n".encode())
                return connection.makefile("rb").read().split(b"\r\n\r\n", 1)
        for line, status in (("GET /metrics?a=b", 200), ("GET /", 404), ("POST /metrics", 404), ("PUT /metrics", 405)):
            self.assertEqual(send(line + " HTTP/1.1")[0][:12], b"HTTP/1.1 %d" % status, line)
        head, body = send("GET /metrics HTTP/1.1\r\nAccept-Encoding: gzip")
        self.assertIn(b"Content-Encoding: gzip", head)
        self.assertRegex(gzip.decompress(body), rb"(?s)\nexposer_scrapes_total [1-9].*\nkinfs_responding 1\n")

    def test_idle_connections_are_closed_and_scrapes_go_on(self):
        with contextlib.ExitStack() as stack:
            idle = [stack.enter_context(socket.create_connection(("127.0.0.1", PORT), 30)) for _ in range(100)]
            self.assertIn("kinfs_responding", get(PORT, "/metrics"))
            self.assertEqual({connection.recv(1) for connection in idle}, {b""})

    def test_a_scrape_tells_that_the_loop_hangs(self):
        pid = json.loads(e2e.kinfs("lab", "status", "--json", self.lab.root).stdout)["hosts"][0]["daemon"]
        ptrace = ctypes.CDLL(None).ptrace
        self.assertEqual(ptrace(PTRACE_SEIZE, pid, None, None), 0)  # the first thread alone, which runs the loop
        try:
            ptrace(PTRACE_INTERRUPT, pid, None, None)
            os.waitpid(pid, 0)
            self.assertIn("\nkinfs_responding 0\n", get(PORT, "/metrics"))
        finally:
            ptrace(PTRACE_DETACH, pid, None, None)
        wait_until(lambda: all(h["state"] == "up" for host in self.lab.each() for h in self.lab.status(host)["hosts"]),
                   30, "all hosts are up")

    def test_the_values_follow_a_cut(self):
        before = scrape(1)
        self.lab.cut(1)
        for host in (1, 2):
            for number in range(20):
                write(self.path(host, str(number)), os.urandom(50_000))
        after = scrape(1)
        for name in ("degraded_writes_total", "hints", "block_bytes", 'requests_total{kind="put"}',
                     'request_duration_seconds_count{kind="put_block"}'):
            self.assertGreaterEqual(after[name] - before[name], 20, name)
        self.assertEqual(after["safe"], 0)
        self.lab.heal()
        wait_until(lambda: (scrape(1)["conflicts"], scrape(1)["hints"]) == (20, 0), 20, lambda: scrape(1))

    def test_the_values_follow_the_count_of_copies(self):
        def shows(**wanted):
            wait_until(lambda: wanted.items() <= scrape(1).items(), 20, lambda: scrape(1))

        self.assertEqual(self.lab.kinfs(1, "local", self.path(1, "cache")).returncode, 0)
        write(self.path(1, "cache", "object"), data := os.urandom(100_000))
        must("sync", self.path(1, "cache", "object"))
        shows(local_files=1, local_bytes=len(data), lost_files=0)
        rot(self.lab, 1, data)
        self.lab.kinfs(1, "scrub")
        shows(lost_files=1, safe=0)
        os.unlink(self.path(1, "cache", "object"))
        shows(local_files=0, lost_files=0)

    def test_an_alert_fires_when_a_host_is_killed(self):
        def api(path):
            return json.loads(get(PROMETHEUS_PORT, "/api/v1/" + path))["data"]

        def firing():
            return [(alert["labels"]["alertname"], alert["labels"].get("host"))
                    for alert in api("alerts")["alerts"] if alert["state"] == "firing"]
        config = os.path.join(self.lab.directory, "prometheus.yml")
        targets = [f"127.0.0.1:{PORT + host}" for host in range(3)]
        write(config, json.dumps({"global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
                                  "rule_files": [RULES],
                                  "scrape_configs": [{"job_name": "kinfs", "static_configs": [{"targets": targets}]}]}))
        server = subprocess.Popen(["prometheus", f"--config.file={config}", f"--storage.tsdb.path={config}.data",
                                   f"--web.listen-address=127.0.0.1:{PROMETHEUS_PORT}", "--log.level=error"])
        self.addCleanup(lambda: (server.kill(), server.wait()))
        wait_until(lambda: len(api("query?query=kinfs_host_up>0")["result"]) == 9, 30, "all hosts are scraped")
        self.assertEqual(firing(), [])
        self.lab.lab("kill", 3)
        wait_until(lambda: ("KinfsHostDown", "host3") in firing(), 60, firing)
        with socket.create_server(("127.0.0.1", PORT + 2)):  # the files must not depend on the port
            self.lab.lab("start", 3)
            write(self.path(3, "file"), "served")
            self.assertIn(b"metrics.listen", read(self.lab.state("host3", "kinfsd.log")))
        wait_until(lambda: scrape(3)["responding"] and not firing(), 30, firing)


if __name__ == "__main__":
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        raise SystemExit("this test makes a network namespace: it needs root")
    must("ip", "link", "set", "lo", "up")
    e2e.main()
