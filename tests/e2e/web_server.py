"""Tests what the server of `kinfs web` refuses."""
import contextlib
import os
import signal
import socket

import lab as e2e
import web_lab
from conflicts import ATTENTION, DONE, REFUSED, USAGE, text
from lab import SLACK, read, write


class Server(web_lab.WebTest):
    def test_only_the_page_decides_and_only_about_what_it_has_shown(self):
        self.fill(1, ["plan", "other"], text())
        self.edit_apart(["plan", "other"])
        self.heal()
        self.wait_for_conflicts("plan", "other")
        stamp = self.ask("conflict", path="plan")["stamp"]
        ancestor = self.ask("conflict", path="plan")["ancestor"]
        self.assertEqual(self.send("GET", f"{self.target('file', path='plan')}&version={ancestor['version']}")[2],
                         text())
        target = self.target("settle", path="plan", stamp=stamp, keep="plan")
        for prefix in ("/", f"/{'0' * 32}/", self.url.path[:-2] + "/"):
            self.assertEqual(self.send("GET", prefix)[0], 403)
            self.assertEqual(self.send("POST", target.replace(self.url.path, prefix))[0], 403)
        for origin in (None, "null", "http://other.invalid", "http://127.0.0.1:1"):
            self.assertEqual(self.send("POST", target, Origin=origin)[0], 403)
        other = f"other.invalid:{self.url.port}"
        self.assertEqual(self.send("POST", target, Host=other, Origin=f"http://{other}")[0], 403)
        self.assertEqual(self.send("GET", self.target("overview"), Host=other, Origin=None)[0], 403)
        self.assertEqual(self.send("GET", self.target("overview"), Origin=f"http://{other}")[0], 403)
        self.assertEqual(self.send("GET", target)[0], 404)
        self.assertEqual(self.send("PUT", target)[0], 405)
        self.ask("settle", 400, "POST", path="plan", keep="plan")
        self.ask("settle", 400, "POST", path="plan", stamp=stamp, keep="")
        self.assertEqual(self.listed()["plan"]["stamp"], stamp)

        sibling = self.listed()["plan"]["siblings"][1]["name"]
        unseen = read(self.path(1, sibling)).replace(b"two", b"TWO")
        write(self.path(1, sibling), unseen)
        for choice in ({"keep": "plan"}, {"host": "host3"}, {"merge": "yes"}):
            self.assertIn("changed", self.ask("settle", 409, "POST", path="plan", stamp=stamp, **choice)["error"])
        self.ask("settle", 200, "POST", path="plan", stamp=self.ask("conflict", path="plan")["stamp"], merge="yes")
        self.assertEqual(read(self.path(1, "plan")), text("home", "TWO", "away"))
        self.says(ATTENTION, "resolve", "--newest", "--if-unchanged", stamp, "other")
        self.says(DONE, "resolve", "--newest", "--if-unchanged", self.listed()["other"]["stamp"], "other")

    def request_as(self, user, line, address="127.0.0.1"):
        """Sends a request from a socket of `user`, and returns the socket."""
        os.seteuid(user)
        try:
            connection = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
        finally:
            os.seteuid(0)
        connection.connect((address, self.url.port))
        host = self.url.netloc
        connection.sendall(f"{line} HTTP/1.1\r\nHost: {host}\r\nOrigin: http://{host}\r\n\r\n".encode())
        return connection

    def test_the_link_is_of_no_use_to_another_user(self):
        for address in ("127.0.0.1", "::ffff:127.0.0.1"):
            for user, status in ((web_lab.USER, 200), (web_lab.USER + 1, 403)):
                with self.request_as(user, f"GET {self.url.path}", address) as connection:
                    self.assertEqual(connection.recv(12), b"HTTP/1.1 %d" % status)
        # The kernel names root as the owner of a socket that is closed before the server looks.
        write(self.path(1, "plan"), "text")
        self.server.send_signal(signal.SIGSTOP)
        try:
            self.request_as(web_lab.USER + 1, f"POST {self.target('copy', path='plan', at='now')}").close()
            e2e.wait_until(lambda: e2e.must("ss", "-Ht", "state", "fin-wait-2", f"dport = :{self.url.port}"), 5, "FIN")
        finally:
            self.server.send_signal(signal.SIGCONT)
        self.ask("overview")
        self.ask("copy", 200, "POST", path="plan", at="now")
        self.assertEqual(len(os.listdir(self.path(1))), 2)

    def test_oversized_requests_are_refused_before_their_end(self):
        head = f"POST {self.target('restore')} HTTP/1.1\r\nHost: {self.url.netloc}\r\n" \
               f"Origin: http://{self.url.netloc}\r\n"
        for begun, status in ((head + "Content-Length: 99999999999\r\n\r\n", 413),
                              (head + "Transfer-Encoding: chunked\r\n\r\n", 413),
                              (head + "Long: " + "x" * 40_000, 431), (head + "Many: x\r\n" * 5000, 431),
                              ("GET /" + "x" * 40_000, 431), ("\0\r\n\r\n", 403)):
            with socket.create_connection(("127.0.0.1", self.url.port), 30 * SLACK) as connection:
                with contextlib.suppress(ConnectionError):
                    connection.sendall(begun.encode())
                self.assertEqual(connection.recv(12), b"HTTP/1.1 %d" % status)
        self.assertEqual(self.ask("overview")["status"]["node"]["name"], "host1")

    def test_a_head_may_come_in_pieces_but_not_for_ever(self):
        with contextlib.ExitStack() as stack:
            stalled, slow = (stack.enter_context(socket.create_connection(("127.0.0.1", self.url.port), 30 * SLACK))
                             for _ in range(2))
            for connection in (stalled, slow):
                connection.sendall(f"GET {self.url.path} HTTP/1.1\r\nHost: {self.url.netloc}\r\n\r".encode())
            self.assertIn("frame-ancestors 'none'", self.send("GET", self.url.path)[1]["Content-Security-Policy"])
            slow.sendall(b"\n")
            self.assertEqual(slow.recv(12), b"HTTP/1.1 200")
            with contextlib.suppress(ConnectionResetError):
                self.assertEqual(stalled.recv(1), b"")

    def test_files_are_read_with_the_rights_of_the_user_and_below_the_folder(self):
        write(self.lab.at(1, "outside"), "secret")
        os.mkdir(self.path(1, "private"), 0o700)
        write(self.path(1, "private/secret"), "secret")
        os.symlink(self.lab.at(1), self.path(1, "up"))
        os.symlink("../outside", self.path(1, "link"))
        os.mkfifo(self.path(1, "pipe"))
        for path in ("../outside", "..", "up/outside", "up/", "link", "pipe", "a\0b", self.lab.at(1, "outside")):
            self.assertEqual(self.send("GET", self.target("file", path=path))[0], 400, path)
        self.ask("file", 400, path="link", version="../../../../outside")
        self.ask("file", 400, path="link", at="../..")
        self.ask("history", 400, path="up", at="now")
        self.ask("restore", 400, "POST", path="..")
        self.ask("file", 409, path="private/secret")
        self.ask("history", 409, path="private")
        self.assertNotIn("secret", str(self.ask("overview")))
        for data in (b"", b"<script>alert(1)</script>" * 100_000):
            write(self.path(1, "a.html"), data)
            status, headers, body = self.send("GET", self.target("file", path="a.html"))
            self.assertEqual((status, headers["Content-Type"], headers["Content-Disposition"], body),
                             (200, "application/octet-stream", "attachment", data))

    def test_bad_arguments(self):
        write(self.path(1, "file"), "")
        self.assertIn("not in a mount", self.says(REFUSED, "web", self.lab.directory))
        self.assertIn("Not a directory", self.says(REFUSED, "web", "file"))
        self.assertIn("absent", self.says(ATTENTION, "web", "absent"))
        self.assertIn("--port", self.says(REFUSED, "web", "--port", str(self.url.port)))
        self.says(USAGE, "web", "--port", "65536")
        self.says(USAGE, "web", "")


if __name__ == "__main__":
    e2e.main()
