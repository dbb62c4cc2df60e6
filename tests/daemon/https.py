"""Tests the settings of [http] on one daemon: TLS, and what happens without it."""
import http.client
import json
import os
import socket
import ssl
import unittest

from common import ATTENTION, DONE, USAGE, DaemonTest, address, must, program, run, wait_until

HOST, PORT = address(1)[6:].split(":")[0], 7980
LISTEN = f'[http]\nlisten = "{HOST}:{PORT}"\n'


class Https(DaemonTest):
    def certificate(self, name):
        must("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
             "/CN=test", "-addext", f"subjectAltName=IP:{HOST}",
             "-keyout", self.at(name + ".pem"), "-out", self.at(name))
        return self.at(name)

    def test_tls(self):
        trusted = self.certificate("a")
        self.start(1, more=LISTEN + f'certificate = "{trusted}"\nprivate_key = "{trusted}.pem"\n')
        token = self.kinfs(1, "token", "create", "--volume", "kv,counters,sets").stdout.decode().strip()
        connection = http.client.HTTPSConnection(HOST, PORT, context=ssl.create_default_context(cafile=trusted))
        self.addCleanup(connection.close)
        connection.request("PUT", "/v1/kv/k", b"v" * 500_000, {"Authorization": "Bearer " + token})
        self.assertEqual(connection.getresponse().status, 204)
        self.assertEqual(self.get(1, "k"), b"v" * 500_000)
        for ca_file, code in ((trusted, 0), (self.certificate("b"), 1)):
            done = run(program("library_calls"), "--gtest_filter=*Sets:*Siblings*", env={
                **os.environ, "KINFS_URL": self.status(1)["http"], "KINFS_TOKEN": token, "KINFS_CA_FILE": ca_file})
            self.says(done, code, "2 FAILED TESTS" if code else "2 tests")
        self.stop(1)

    def connect(self, trusted=None, port=PORT):
        if trusted:
            context = ssl.create_default_context(cafile=trusted)
            out = http.client.HTTPSConnection(HOST, port, timeout=60, context=context)
        else:
            out = http.client.HTTPConnection(HOST, port, timeout=60)
        self.addCleanup(out.close)
        return out

    def fetch(self, connection, path="/health"):
        connection.request("GET", path)
        response = connection.getresponse()
        self.assertEqual(response.status, 200)
        return response.read().decode()

    def send_endless_body(self, connection):
        token = self.kinfs(1, "token", "create", "--volume", "kv").stdout.decode().strip()
        headers = {"Authorization": "Bearer " + token, "Transfer-Encoding": "chunked"}
        connection.request("PUT", "/v1/kv/k", None, headers)
        connection.send((b"10000\r\n" + bytes(0x10000) + b"\r\n") * 20)
        response = connection.getresponse()
        self.assertEqual((response.status, json.load(response)["error"]), (413, "too_large"))

    def test_a_certificate_is_renewed_in_two_steps(self):
        live, renewed = self.certificate("a"), self.certificate("b")
        self.start(1, more=LISTEN + f'certificate = "{live}"\nprivate_key = "{live}.pem"\n')
        earlier = self.connect(live)
        os.rename(renewed, live)
        wait_until(lambda: not self.status(1)["safe"], 20, lambda: self.log(1))
        self.says(self.kinfs(1, "status"), ATTENTION, "certificate from before")
        self.fetch(earlier)
        os.rename(renewed + ".pem", live + ".pem")
        wait_until(lambda: self.status(1)["safe"], 20, lambda: self.log(1))
        self.send_endless_body(self.connect(live))
        self.fetch(earlier)
        self.stop(1)

    def test_requests_count_in_the_metrics(self):
        self.start(1, more=LISTEN + f'[metrics]\nlisten = "{HOST}:{PORT + 1}"\n')
        self.send_endless_body(self.connect())
        connection = self.connect()
        for _ in range(50):
            self.fetch(connection)
        lines = self.fetch(self.connect(port=PORT + 1), "/metrics").splitlines()
        for line in ('requests_total{kind="http_read"} 50', 'requests_total{kind="http_write"} 1',
                     'http_responses_total{code="413"} 1', 'request_errors_total{kind="http_write"} 0'):
            self.assertIn("kinfs_" + line, lines)

    def test_the_description_is_valid_openapi(self):
        self.start(1, more=LISTEN)
        with open(self.at("openapi.yaml"), "w", encoding="utf-8") as file:
            file.write(self.fetch(self.connect(), "/openapi.yaml"))
        must(os.path.join(os.path.dirname(__file__), "check_openapi.py"), self.at("openapi.yaml"))

    def test_without_tls_only_loopback_is_allowed(self):
        for text, code, words in (('listen = "0.0.0.0:7980"', USAGE, "http.insecure"),
                                  ('listen = "[::]:7980"', USAGE, "http.insecure"),
                                  ('listen = "127.example:7980"', USAGE, "IP address"),
                                  ('listen = "0.0.0.0:7980"\ncertificate = "/a"', USAGE, "http.private_key"),
                                  ('listen = "0.0.0.0:7980"\ninsecure = true', DONE, "good"),
                                  ('listen = "[::1]:7980"', DONE, "good")):
            file = self.configure(1, more=f"[http]\n{text}\n")
            self.says(run(program("kinfsd"), "--check-config", "--config", file), code, words)

    def test_the_daemon_goes_on_without_http_and_tries_again(self):
        with socket.create_server((HOST, PORT)):
            self.start(1, more=LISTEN)
            self.says(self.kinfs(1, "status"), ATTENTION, "HTTP is not served", "in use")
            self.stop(1)
        self.start(1, more=LISTEN + f'certificate = "{self.certificate("a")}"\n'
                                    f'private_key = "{self.certificate("b")}.pem"\n')
        self.says(self.kinfs(1, "status"), ATTENTION, "not a certificate and its key")
        os.rename(self.at("b"), self.at("a"))
        wait_until(lambda: self.status(1)["safe"], 20, lambda: self.log(1))


if __name__ == "__main__":
    unittest.main(verbosity=2)
