"""A lab that serves keys over HTTP, with a client and a load balancer. All runs in a network namespace of its own."""
import base64
import contextlib
import ctypes
import http.client
import json
import os
import subprocess

import lab as e2e
from lab import must, wait_until, write

TOP = os.path.abspath(os.path.join(os.path.dirname(__file__), "../.."))
PORT, BALANCER, CLONE_NEWNET = 7980, 101, 0x40000000  # BALANCER is used as the number of a host


def own_network():
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        raise SystemExit("this program makes a network namespace: it needs root")
    must("ip", "link", "set", "lo", "up")


def url(host):
    return f"http://127.0.0.1:{PORT + host - 1}"


def call(host, method, path, body=None, token=None, **headers):
    """Returns the response, with `body`, `context`, and all `values` of a key."""
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    if token:
        headers["Authorization"] = "Bearer " + token
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT + host - 1, timeout=60)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        response.body, response.context = response.read(), response.headers["Kinfs-Context"]
    response.values = [response.body] if response.status == 200 else []
    if response.status == 300:
        response.values = sorted(base64.b64decode(one["value"]) for one in json.loads(response.body)["siblings"])
    return response


def new_token(lab, *arguments, host=1):
    done = lab.kinfs(host, "token", "create", *arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode().strip()


def wait_for_all(lab):
    wait_until(lambda: all(h["state"] == "up" for host in lab.each() for h in lab.status(host)["hosts"]), 30, "all up")


@contextlib.contextmanager
def running(*command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def balancer(lab):
    """Runs haproxy with the configuration of the manual."""
    manual = e2e.read(f"{TOP}/man/kinfs-http.7").decode()
    path = os.path.join(lab.directory, "haproxy.cfg")
    write(path, manual[manual.index("listen kinfs"):].split(".Ed")[0])
    with running("haproxy", "-q", "-db", "-n", "400", "-f", path):
        wait_until(lambda: call(BALANCER, "GET", "/health").status == 200, 10, "haproxy answers")
        yield


@contextlib.contextmanager
def load(token, *arguments):
    """Starts kinfs-keys-bench, and yields a function that waits for its result."""
    with running(e2e.program("kinfs-keys-bench"), *map(str, arguments), env={**os.environ, "KINFS_TOKEN": token},
                 stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        first = process.stdout.readline()
        assert first == "started\n", first

        def result():
            text = process.stdout.read()
            assert text.startswith("{"), text
            return json.loads(text)
        yield result


class HttpTest(e2e.LabTest):
    options = ("--http", str(PORT))

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.lab.kinfs(1, "volume", "create", "last", "--policy", "lww").check_returncode()
        cls.token = new_token(cls.lab, "--volume", "kv,counters,sets,last")

    def ask(self, host, method, path, body=None, *, status, **headers):
        response = call(host, method, "/v1/" + path, body, **{"token": self.token, **headers})
        self.assertEqual(response.status, status, response.body[:500])
        return response

    def values(self, host, path):
        return call(host, "GET", "/v1/" + path, token=self.token).values

    def mend(self):
        self.lab.heal()
        wait_for_all(self.lab)
        for host in self.lab.each():
            self.lab.kinfs(host, "sync").check_returncode()

    def cut(self, *hosts):
        self.mend()
        self.addCleanup(self.mend)
        self.lab.cut(*hosts)
        for host in hosts:
            wait_until(lambda: self.lab.status(host) and call(host, "GET", "/health?quorum=true").status == 503, 20,
                       f"host {host} notices the cut")


def main():
    own_network()
    e2e.main()
