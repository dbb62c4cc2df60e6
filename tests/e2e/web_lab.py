"""A lab in which each test has `kinfs web` for its folder on host 1, run by a user without access to the socket."""
import http.client
import json
import os
import subprocess
from urllib.parse import quote, urlencode, urlsplit

from conflicts import ConflictTest
from lab import SLACK, wait_until

USER = 5001


class WebTest(ConflictTest):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0))
        super().setUp()
        self.start_server(self.path(1), USER)

    def start_server(self, folder, user):
        self.server = subprocess.Popen([self.for_users, "web", folder], user=user, group=user, extra_groups=[],
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(self.end_server, self.server)
        self.link = self.server.stdout.readline().strip()
        self.assertRegex(self.link, r"^http://127\.0\.0\.1:\d+/[0-9a-f]{32}/$")
        self.url = urlsplit(self.link)

    def end_server(self, server):
        server.terminate()
        said = server.communicate()[1]
        self.assertEqual(server.returncode, 0, said)

    def send(self, method, target, **headers):
        """Returns the status, the headers and the body. A header that is None is left out."""
        connection = http.client.HTTPConnection(self.url.netloc, timeout=60 * SLACK)
        self.addCleanup(connection.close)
        headers = {"Origin": f"http://{self.url.netloc}", **headers}
        connection.request(method, target, headers={name: value for name, value in headers.items() if value})
        with connection.getresponse() as response:
            return response.status, response.headers, response.read()

    def target(self, call, **query):
        return f"{self.url.path}api/{call}?{urlencode(query, quote_via=quote, errors='surrogateescape')}"

    def ask(self, call, status=200, method="GET", **query):
        got, _, body = self.send(method, self.target(call, **query))
        self.assertEqual(got, status, body)
        return json.loads(body)

    def wait_for_conflicts(self, *names):
        wait_until(lambda: set(self.listed()) == set(names), 30, lambda: f"{names} in {self.listed()}")
