"""Programs go on while hosts die, stand still, leave or are cut off: through haproxy, and with libkinfs."""
import json
import os
import re
import signal
import socket
import sys

import http_lab
from http_lab import BALANCER, TOP, call, load, url
from lab import must, processes_of, program, wait_until


class ClientTest(http_lab.HttpTest):
    def requests(self, host):
        sockets = must("ss", "-Hti", "state", "established", f"sport = :{http_lab.PORT + host - 1}")
        return sum(map(int, re.findall(rb"data_segs_in:(\d+)", sockets)))

    def wait_for_load(self, host):
        seen = []  # the count falls when a connection ends
        wait_until(lambda: seen.append(self.requests(host)) or seen[-1] > min(seen) + 200, 10, f"load at host {host}")

    def environment(self, host):
        return {**os.environ, "KINFS_URL": url(host), "KINFS_TOKEN": self.token, "no_proxy": "*"}

    def check_cart(self, name, *command):
        """The cart of the Dynamo paper keeps the additions of all sides of a cut."""
        def cart(host, *words):
            return must(*command, name, *words, env=self.environment(host)).decode().split()
        self.assertEqual(cart(1, "add", "book"), ["book"])
        self.cut(3)
        self.assertEqual(cart(3, "add", "tea"), ["book", "tea"])
        wait_until(lambda: self.lab.status(1)["safe"] is False, 10, "host 1 notices the cut")
        self.ask(1, "PUT", "kv/cart/" + name, b"book\nlamp\n", status=204, Kinfs_Context="*")
        self.mend()
        self.assertEqual(self.values(2, "kv/cart/" + name), [b"book\nlamp\n", b"book\ntea\n"])
        self.assertEqual(cart(2), ["book", "lamp", "tea"])
        cart(1, "remove", "book")
        self.assertEqual(self.values(3, "kv/cart/" + name), [b"lamp\ntea\n"])


class Calls(ClientTest):
    def test_the_calls_of_the_library(self):
        must(program("library_calls"), env=self.environment(1))


class ThreeHosts(ClientTest):
    def test_the_cart_in_python(self):
        self.check_cart("python", sys.executable, f"{TOP}/examples/cart/cart.py")

    def test_the_layout_tells_a_silent_host_from_one_that_has_lost_its_port(self):
        def wait_for(**host):
            wait_until(lambda: host in json.loads(call(1, "GET", "/layout", token=self.token).body)["hosts"], 20, host)
        wait_for(name="host3", url=url(3), silent=False)
        self.lab.lab("kill", 3)
        wait_for(name="host3", url="", silent=True)
        with socket.create_server(("127.0.0.1", http_lab.PORT + 2)):
            self.lab.lab("start", 3)
            wait_for(name="host3", url="", silent=False)
            self.lab.lab("kill", 3)
        self.lab.lab("start", 3)

    def test_a_program_that_takes_the_port_of_a_dead_host_gets_no_token(self):
        self.mend()
        with load(self.token, "put", "owners", url(1), 2, 100, 600):
            self.wait_for_load(3)
            self.lab.lab("kill", 3)
            self.addCleanup(self.lab.lab, "start", 3)
            self.wait_for_load(1)
            with socket.create_server(("127.0.0.1", http_lab.PORT + 2)) as other:
                other.settimeout(30)
                with other.accept()[0] as connection:
                    self.assertNotIn(self.token.encode(), connection.recv(4096))

    def kill_under_load(self, routing, host):
        with load(self.token, "put", routing, url(host), 16, 100, 6) as result:
            self.wait_for_load(1)
            self.lab.lab("kill", 1)
            self.addCleanup(self.mend)
            self.addCleanup(self.lab.lab, "start", 1)
            return result()

    def test_no_acknowledged_put_is_lost_behind_haproxy(self):
        with http_lab.balancer(self.lab):
            figures = self.kill_under_load("given", BALANCER)
        self.assertEqual(figures["lost"], 0)
        self.assertLessEqual(figures["failed"], 2 * 16, "only requests that were under way may fail")

    def test_the_library_outlives_the_host_that_it_was_given(self):
        figures = self.kill_under_load("owners", 1)
        self.assertEqual((figures["lost"], figures["failed"]), (0, 0))

    def test_the_library_leaves_a_silent_host_and_comes_back(self):
        pid, = [pid for pid, words in processes_of(self.lab.root) if "host2/kinfsd.toml" in words]
        with load(self.token, "put", "owners", url(2), 2, 100, 600):
            self.wait_for_load(2)
            os.kill(pid, signal.SIGSTOP)
            try:
                self.wait_for_load(1)
            finally:
                os.kill(pid, signal.SIGCONT)
            self.wait_for_load(2)


class NineHosts(ClientTest):
    """Here no host has all keys."""
    hosts = 9

    def test_any_host_serves_any_key(self):
        for i in range(90):
            self.ask(1, "PUT", f"last/{i:02}?w=3", b"x", status=204, If_None_Match="*")
            self.ask(1 + i % 9, "POST", "counters/n", b"1", status=204)
        self.assertEqual(self.values(5, "counters/n"), [b'{"value":90}\n'])
        listed = self.lab.kinfs(2, "keys", "--volume", "last")
        self.assertEqual(listed.stdout.split(), [b"%02d" % i for i in range(90)], listed.stderr)

    def test_the_library_goes_to_the_owner_and_follows_the_members(self):
        def owner():
            ring = json.loads(self.lab.kinfs(1, "ring", "--json", "--key", "bench-0-0").stdout)
            return int(ring["key"]["owners"][0][4:])
        first = owner()
        with load(self.token, "get", "owners", url(1 + first % 9), 1, 1, 600):
            self.wait_for_load(first)
            self.lab.kinfs(first, "nodes", f"host{first}", "--roaming", "yes").check_returncode()
            wait_until(lambda: owner() != first, 20, "another owner")
            self.wait_for_load(owner())

    def test_tokens_of_a_stolen_host_end(self):
        token = http_lab.new_token(self.lab, "exposed", "--volume", "kv", host=9)
        self.lab.kinfs(9, "sync")
        self.ask(2, "GET", "kv/none", status=404, token=token)
        self.lab.kinfs(1, "remove-host", "--stolen", "host9")
        wait_until(lambda: call(2, "GET", "/v1/kv/none", token=token).status == 401, 5, "the token is refused")
        self.assertNotIn(b"exposed", self.lab.kinfs(1, "token", "list").stdout)


if __name__ == "__main__":
    http_lab.main()
