"""Tests the settings of [http] on one daemon: TLS, and what happens without it."""
import http.client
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
