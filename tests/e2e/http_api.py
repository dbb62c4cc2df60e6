"""Uses keys over HTTP, and by the command line beside it."""
import base64
import json
import os
import random
import resource
import socket
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, urlencode

import http_lab
from http_lab import PORT, call, new_token
from lab import SANITIZED, read, wait_until, write


def at_once(count, work):
    with ThreadPoolExecutor(24) as pool:
        return list(pool.map(work, range(count)))


class Api(http_lab.HttpTest):
    def test_keys_and_values_are_any_bytes(self):
        for key, value in ((bytes(range(256)), os.urandom(1 << 20)), (b"a/../b+ c", b""), (b"\xff" * 4096, b"\0")):
            path = "kv/" + quote(key)
            self.ask(1, "GET", path, status=404)
            self.ask(2, "PUT", path, value, status=204)
            self.assertEqual(self.values(3, path), [value])
            self.assertEqual(self.ask(3, "HEAD", path, status=200).headers["Content-Length"], str(len(value)))
            self.ask(1, "DELETE", path, status=204)
            self.ask(2, "GET", path, status=404)
        self.ask(1, "PUT", "kv/chunks", iter([b"x" * 1000] * 300), status=204, Expect="100-continue")
        self.assertEqual(self.lab.kinfs(2, "get", "chunks").stdout, b"x" * 300_000)

    def test_a_write_replaces_what_its_context_names(self):
        first = self.ask(1, "PUT", "kv/a", b"first", status=204)
        self.ask(2, "PUT", "kv/a", b"unseen", status=204)
        self.ask(3, "PUT", "kv/a", b"second", status=204, Kinfs_Context=first.context)
        both = self.ask(1, "GET", "kv/a", status=300)
        self.assertEqual(both.values, [b"second", b"unseen"])
        self.ask(2, "PUT", "kv/a", b"later", status=204)
        self.ask(3, "DELETE", "kv/a", status=204, Kinfs_Context=both.context)
        self.assertEqual(self.values(1, "kv/a"), [b"later"])
        context = self.ask(2, "PUT", "kv/a", b"over all", status=204, Kinfs_Context="*").context
        for save in range(500):
            context = self.ask(1 + save % 3, "PUT", "kv/a?sync=0", str(save), status=204, Kinfs_Context=context).context
        self.assertEqual(self.values(1, "kv/a"), [b"499"])
        whole = json.loads(self.lab.kinfs(1, "get", "--json", "a").stdout)["context"]
        self.assertLess(len(whole), 600, "the row must not grow")
        context = self.ask(1, "PUT", "kv/a", b"x", status=204, If_Match=whole).context
        self.lab.kinfs(2, "put", "--if-unchanged", "--context", context, "a", "").check_returncode()
        self.assertEqual(self.values(3, "kv/a"), [b""])

    def test_the_last_writer_wins_where_the_volume_says_so(self):
        for number in range(30):
            self.ask(1 + number % 3, "PUT", "last/k", str(number), status=204)
            self.assertEqual(self.values(1, "last/k"), [b"%d" % number])

    def test_conditions(self):
        self.ask(1, "PUT", "kv/c", b"0", status=412, If_Match="*")
        tag = self.ask(1, "PUT", "kv/c", b"0", status=204, If_None_Match="*").headers["ETag"]
        self.ask(2, "PUT", "kv/c", b"1", status=412, If_None_Match="*")
        self.assertEqual(self.ask(3, "GET", "kv/c", status=200).headers["ETag"], tag)
        for _ in range(40):
            old = tag
            racers = at_once(9, lambda i: call(1 + i % 3, "PUT", "/v1/kv/c", str(i), self.token, If_Match=old))
            self.assertEqual([r.status for r in racers if r.status not in (412, 504)], [204])
            now = self.ask(1, "GET", "kv/c?r=3", status=200)
            self.assertEqual(racers[int(now.body)].status, 204)
            tag = now.headers["ETag"]
        self.ask(1, "DELETE", "kv/c", status=412, If_Match=old)
        self.ask(1, "DELETE", "kv/c", status=204, If_Match=tag)

    def test_lists_of_tags_and_conditional_reads(self):
        old = self.ask(1, "PUT", "kv/t", b"old", status=204).headers["ETag"]
        tag = self.ask(2, "PUT", "kv/t", b"new", status=204, If_Match=f'"a,b", {old}').headers["ETag"]
        for tags, with_match, with_none in ((tag, 200, 304), ("*", 200, 304), (f"{old},, {tag}", 200, 304),
                                            ("W/" + tag, 412, 304), (old, 412, 200), ('"x"', 412, 200)):
            self.ask(3, "GET", "kv/t", status=with_match, If_Match=tags)
            self.assertEqual(self.ask(3, "HEAD", "kv/t", status=with_none, If_None_Match=tags).headers["ETag"], tag)
            self.ask(3, "DELETE", "kv/t", status=412, **{"If_Match" if with_match == 412 else "If_None_Match": tags})
        self.assertRegex(self.raw("GET /v1/kv/t", f"If-None-Match: {tag}"), rb"(?s)^HTTP/1.1 304.*\r\n\r\n$")
        self.assertTrue(self.raw("GET HTTP://any:1/v1/kv/t?r=2", "Accept: */*").endswith(b"\r\n\r\nnew"))
        self.ask(1, "PUT", "kv/t", b"newer", status=204, If_Match=f"{old}, {tag}")
        self.ask(1, "PUT", "kv/t", b"beside", status=204, If_None_Match=tag)
        self.assertEqual(self.ask(1, "GET", "kv/t", status=300, If_None_Match="*").values, [b"beside", b"newer"])

    def raw(self, request, header):
        with socket.create_connection(("127.0.0.1", PORT), timeout=60) as connection:
            connection.sendall(f"{request} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {self.token}\r\n"
                               f"Connection: close\r\n{header}\r\n\r\n".encode())
            return b"".join(iter(lambda: connection.recv(1000), b""))

    def test_a_malformed_condition_removes_nothing(self):
        tag = self.ask(1, "PUT", "kv/m", b"x", status=204).headers["ETag"]
        for header in ('If-Match : "x"', 'If-Match\t: "x"', 'If Match: "x"', "If-Match:", "If-Match: ,", 'If-Match: "x',
                       "If-Match:\r\n x", f"If-Match: {tag} x", f"If-Match: *, {tag}", "If-None-Match: x",
                       "If-Match: ab\r\n cd", "Kinfs-Context: ab\r\n cd", "If-Match: ab\r\n -cd",
                       ': x\r\nIf-Match: "x"', ':\r\nIf-Match: "x"', ':\nIf-Match: "x"', 'A: b\n:\r\nIf-Match: "x"',
                       '\0x\r\nIf-Match: "x"',
                       "Kinfs-Context : none", 'If-None-Match: "*"', f'If-None-Match: {tag[:-4]}"', 'If_Match: "x"'):
            self.assertRegex(self.raw("DELETE /v1/kv/m", header), rb"^HTTP/1.1 400", header)
        for header in ("A:", "A: b  ", "A: b\nC: d"):
            self.assertRegex(self.raw("GET /v1/kv/m", header), rb"^HTTP/1.1 200", header)
        self.assertEqual(self.ask(1, "GET", "kv/m", status=200, If_None_Match="", Kinfs_Context_Id="1").body, b"x")

    def test_keys_are_listed_in_pages(self):
        keys = [b"a b/%d" % i for i in range(2500)] + [b"a b/", b"a b/\0+\xff"]
        at_once(len(keys), lambda i: self.ask(1, "PUT", f"kv/{quote(keys[i])}?sync=false&w=3", b"v", status=204))
        self.ask(1, "PUT", "kv/a%20c", b"v", status=204)
        self.ask(1, "DELETE", f"kv/{quote(keys.pop(7))}?w=3", status=204)
        for limit in (37, 5000):
            found, page = [], {"next": ""}
            while "next" in page:
                query = urlencode({"prefix": "a b/", "limit": limit, "page": page["next"]})
                page = json.loads(self.ask(1 + len(found) % 3, "GET", "kv?" + query, status=200).body)
                self.assertLessEqual(len(page["keys"]), min(limit, 1000))
                found += map(base64.b64decode, page["keys_base64"])
            self.assertEqual(sorted(found), sorted(keys))
        for path, status in (("kv?page=1024", 400), ("kv?prefix=b&page=.YQ~~", 400), ("kv?limit=0", 400),
                             ("kv?prefx=a", 400), ("kv/", 400), ("home", 403), ("access%20tokens", 403)):
            self.ask(1, "GET", path, status=status)
        self.ask(1, "GET", "kv", status=401, token=None)

    def test_many_writers_of_one_key(self):
        at_once(900, lambda i: self.ask(1 + i % 3, "POST", "counters/n", str(i - 100), status=204))
        self.assertEqual(int(self.lab.kinfs(2, "counter", "get", "n").stdout), sum(range(-100, 800)))
        self.ask(1, "DELETE", "counters/n", status=204)
        self.ask(1, "POST", "counters/n", "010\n", status=204)
        self.assertEqual(self.values(3, "counters/n"), [b'{"value":10}\n'])
        at_once(200, lambda i: self.ask(1 + i % 3, "POST", "sets/s", f"{i:03}", status=204))
        at_once(100, lambda i: self.ask(1 + i % 3, "POST", "sets/s?op=erase", f"{2 * i:03}", status=204))
        self.assertEqual(json.loads(self.values(1, "sets/s")[0])["members"], [f"{i:03}" for i in range(1, 200, 2)])
        blind = at_once(120, lambda i: call(1, "PUT", "/v1/kv/blind", f"{i:03}", self.token).status)
        self.assertEqual(sorted(blind), [204] * 100 + [413] * 20)
        siblings = self.ask(2, "GET", "kv/blind", status=300)
        self.assertEqual(siblings.values, [b"%03d" % i for i in range(120) if blind[i] == 204])
        self.ask(3, "PUT", "kv/blind", b"one", status=204, Kinfs_Context=siblings.context)
        self.assertEqual(self.values(1, "kv/blind"), [b"one"])

    def test_both_sides_of_a_cut_go_on(self):
        context = self.ask(1, "PUT", "kv/cut?w=3", b"old", status=204).context
        self.cut(3)
        self.assertEqual(call(3, "GET", "/health").status, 200)
        self.ask(3, "GET", "kv/cut?r=2", status=503)
        self.ask(1, "GET", "kv/cut?r=3", status=503)
        self.ask(1, "PUT", "kv/few?w=3", b"x", status=504)
        self.ask(3, "PUT", "kv/cut", b"x", status=503, If_Match=context)
        self.ask(3, "PUT", "kv/alone?w=1", b"x", status=204, If_None_Match="*")
        unseen = self.ask(1, "PUT", "kv/unseen", b"x", status=204).headers["ETag"]
        self.ask(3, "DELETE", "kv/unseen", status=503, Kinfs_Context=unseen)
        self.ask(3, "DELETE", "kv/unseen?w=2", status=503)
        self.assertIn("Kinfs-Degraded", self.ask(3, "DELETE", "kv/unseen", status=204).headers)
        for host in (1, 2):
            self.ask(host, "DELETE", "kv/unseen?w=3", status=504)
        for host in (1, 3):
            done = self.ask(host, "PUT", "kv/cut", str(host), status=204, Kinfs_Context=context)
            self.assertEqual("Kinfs-Degraded" in done.headers, host == 3)
            at_once(100, lambda _: self.ask(host, "POST", "counters/cut", str(host), status=204))
        context = "none"
        for save in range(500):  # as behind a load balancer that reaches both sides
            context = self.ask(2 + save % 2, "PUT", "kv/both", str(save), status=204, Kinfs_Context=context).context
        context = self.ask(1, "PUT", "kv/removed", b"x", status=204).context
        self.ask(3, "DELETE", "kv/removed", status=204, Kinfs_Context=context)
        self.mend()
        self.assertEqual((self.values(1, "kv/both"), self.values(1, "kv/removed")), ([b"499"], []))
        self.assertEqual(self.values(2, "kv/cut"), [b"1", b"3"])
        self.assertEqual(self.values(2, "counters/cut"), [b'{"value":400}\n'])

    def test_tokens(self):
        reader = new_token(self.lab, "reader", "--volume", "kv", "--read-only", host=2)
        self.assertNotIn(reader[-48:].encode(), self.lab.kinfs(3, "token", "list", "--json").stdout)
        self.assertRegex(self.lab.kinfs(3, "token", "list").stdout, rb"reader +read-only .* host2 +kv\n")
        for host in self.lab.each():
            self.ask(host, "GET", "kv/none", status=404, token=reader)
        for method, path in (("PUT", "kv/x"), ("DELETE", "kv/x"), ("POST", "kv/x"), ("GET", "sets/x")):
            self.ask(1, method, path, status=403, token=reader)
        for wrong in (None, "x", reader[:-1] + "x", reader[:6] + "0" * 12 + reader[18:]):
            self.ask(1, "PUT", "kv/x", bytes(1 << 20), status=401, token=wrong)
            self.assertEqual(call(1, "GET", "/layout", token=wrong).status, 401)
        self.cut(3)
        self.ask(3, "GET", "kv/none", status=404, token=reader)
        unheard = self.lab.kinfs(3, "token", "revoke", new_token(self.lab, "--volume", "kv"))
        self.assertEqual(unheard.returncode, 3)
        self.assertIn(b"may still be valid", unheard.stderr)
        self.assertIn(b"cut off", self.lab.kinfs(3, "token", "list").stderr)
        self.lab.kinfs(1, "token", "revoke", "reader").check_returncode()
        self.ask(2, "GET", "kv/none", status=401, token=reader)
        self.mend()
        self.ask(3, "GET", "kv/none", status=401, token=reader)
        self.assertEqual(self.lab.kinfs(1, "token", "revoke", reader).returncode, 1)
        self.lab.kinfs(1, "volume", "create", "photos", "--files").check_returncode()
        for volume in ("home", "photos", "access tokens", "*"):
            done = self.lab.kinfs(1, "token", "create", "--volume", volume)
            self.assertEqual((done.returncode, done.stdout), (4, b""))
            self.ask(1, "GET", quote(volume) + "/x", status=403)

    def test_a_token_ends_with_its_volume(self):
        self.lab.kinfs(1, "volume", "create", "draft").check_returncode()
        own = new_token(self.lab, "--volume", "draft")
        shared = new_token(self.lab, "--volume", "draft", "--volume", "kv")
        refused = self.lab.kinfs(1, "volume", "remove", "draft")
        self.assertEqual(refused.returncode, 4)
        self.assertIn(b"kinfs token revoke", refused.stderr)
        self.ask(1, "GET", "draft/none", status=404, token=own)
        self.lab.kinfs(1, "token", "revoke", shared).check_returncode()
        for verb in ("remove", "create"):
            self.lab.kinfs(1, "volume", verb, "draft").check_returncode()
        self.ask(1, "GET", "draft/none", status=401, token=own)

    def test_refusals_name_the_fault(self):
        other = self.ask(1, "PUT", "kv/other", b"x", status=204).context
        described = call(1, "GET", "/openapi.yaml").body.decode()
        for method, path, body, headers, status, words in (
                ("PUT", "kv/r", bytes((1 << 20) + 1), {}, 413, "1048576"),
                ("PUT", "kv/r", bytes(30 << 20), {}, 413, "1048576"),
                ("PUT", "kv/r", None, {"Content_Length": str(1 << 40)}, 413, "1048576"),
                ("PUT", "kv/r", iter([bytes(1 << 19)] * 5), {}, 413, "1048576"),
                ("PUT", "kv/" + "k" * 70_000, b"", {}, 414, "4096"),
                ("PUT", "kv/r", b"", {"Kinfs_Context": other}, 400, "no context of this key"),
                ("PUT", "kv/r", b"", {"Kinfs_Context": ""}, 400, "no context of this key"),
                ("DELETE", "kv/other", b"", {"If_Match": other[:-8]}, 400, "If-Match"),
                ("DELETE", "kv/", b"", {}, 400, "key is missing"),
                ("DELETE", "sets/r", b"member", {}, 400, "op=erase"),
                ("PUT", "kv/100%", b"", {}, 400, "%25"),
                ("PUT", "kv/r?w=4", b"", {}, 400, "1 to 3"),
                ("PUT", "kv/r?synk=1", b"", {}, 400, "synk"),
                ("POST", "counters/r", b"1.5", {}, 400, "decimal"),
                ("POST", "sets/r?op=add", b"1", {}, 405, "op=insert"),
                ("PUT", "counters/r", b"1", {}, 405, "POST")):
            said = json.loads(self.ask(1, method, path, body, status=status, **headers).body)
            self.assertIn(words, said["message"])
            self.assertIn(said["error"], described)
        self.assertIn(call(1, "GET", "/v1/kv/" + "k" * 500_000).status, (414, 431))
        self.ask(1, "GET", "kv/r", status=404)

    def test_broken_requests_do_no_harm(self):
        good = f"PUT /v1/kv/b?w=2 HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {self.token}\r\nKinfs-Context: *\r\n"
        dice = random.Random(1)
        for end in ("Content-Length: 3\r\n\r\nabc", "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n") * 300:
            text = bytearray((good + end).encode() * 2)
            text[dice.randrange(len(text))] = dice.randrange(256)
            with socket.create_connection(("127.0.0.1", PORT)) as connection:
                connection.sendall(text[:dice.randrange(len(text))])
        self.ask(1, "PUT", "kv/after", b"x", status=204)

    def test_idle_connections_are_refused_and_files_keep_working(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        idle = [socket.create_connection(("127.0.0.1", PORT), timeout=60) for _ in range(1500)]
        self.ask(1, "PUT", "kv/beside", b"x", status=204)
        write(self.path(1, "file"), "works")
        wait_until(lambda: read(self.path(2, "file")) == b"works", 5, "the file arrives")
        for connection in idle:
            with connection:
                self.assertRegex(connection.recv(1000), rb"(?s)^HTTP/1.1 (408.*5 seconds|503.*connections at most)")

    def test_large_values_leave_room_for_files(self):
        value, refused = bytes(1 << 20), self.lab.status(1)["overload"]["refused"]

        def put_large(number):
            response = call(1, "PUT", f"/v1/kv/large{number}", value, self.token)
            # A sanitized host on a busy machine can miss the five seconds even for one put. The value must arrive then.
            if SANITIZED and response.status == 504 and b"no answer in time" in response.body:
                wait_until(lambda: self.values(1, f"kv/large{number}") == [value], 30, "the late put is stored")
                return 204
            return response.status
        with ThreadPoolExecutor(100) as pool:
            puts = [pool.submit(put_large, number) for number in range(100)]
            while not all(put.done() for put in puts):
                write(self.path(1, "file"), "works")
        self.assertEqual({put.result() for put in puts} - {503}, {204})
        self.assertEqual(self.lab.status(1)["overload"]["refused"], refused)

    def test_the_command_puts_a_value_as_it_is_typed(self):
        for value in (b"{}", b"[1,2]", b'"a"', b"status", b"join", b"a b\n"):
            self.lab.kinfs(1, "put", "typed", value).check_returncode()
            self.assertEqual(self.values(2, "kv/typed"), [value])

    def test_the_command_lists_keys(self):
        keys = [b"list/%d" % i for i in range(1500)] + [b"list/", b"list/\0\n\xff"]
        at_once(len(keys), lambda i: self.ask(1, "PUT", f"last/{quote(keys[i])}?sync=false", b"v", status=204))
        self.ask(2, "DELETE", "last/list/7", status=204)
        keys[7] = b"list/" + b"x" * 65_000
        self.lab.kinfs(2, "put", "--volume", "last", keys[7], "-5").check_returncode()
        done = self.lab.kinfs(3, "keys", "--volume", "last", "--json", "list/")
        self.assertEqual([base64.b64decode(json.loads(k)["key_base64"]) for k in done.stdout.splitlines()],
                         sorted(keys))
        self.assertIn(b"\nlist/\\x00\\x0a\\xff\n", self.lab.kinfs(1, "keys", "--volume", "last").stdout)
        self.assertEqual(self.lab.kinfs(1, "keys", "list/").stdout, b"")


if __name__ == "__main__":
    http_lab.main()
