"""Tests that no control character of a name or a text reaches a terminal, and that commands outlive their reader."""
import json
import os
import subprocess

import conflicts
import lab as e2e
from lab import SLACK, must, program, read, run, write
from terminal import Running

CONTROLS = "\x1b[2J\x7f\x9b\u202e\u2066"
UNSAFE = "[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e\u2066\ufffd]"
READER_GONE = 141


class Output(conflicts.ConflictTest):
    def command(self, *arguments):
        return [program("kinfs"), "--socket", self.lab.state("host1", "kinfsd.sock"), *arguments]

    def is_escaped(self, text):
        self.assertNotRegex(text, UNSAFE)
        self.assertRegex(text, r"\\xc2\\x9b|\\u009b")

    def test_a_terminal_gets_escapes_and_a_program_gets_the_data(self):
        name = "a" + CONTROLS
        self.cut()
        for host in (1, 3):
            write(self.path(host, name), f"{host}{CONTROLS}\n")
        self.heal()
        must(*self.command("put", name, CONTROLS))
        must(*self.command("set", "add", "s", CONTROLS))
        data = (["diff", name], ["get", name], ["set", "list", "s"])
        for arguments in (*data, ["log", "."], ["conflicts"], ["conflicts", "--json"], ["keys"], ["keys", "--json"],
                          ["umount", name + "\udcff"], ["lab", "down", name], [name]):
            with self.subTest(arguments), Running(self.command(*arguments), cwd=self.path(1)) as running:
                running.end()
                self.is_escaped(running.text.replace("\r\n", "\n"))
        for arguments in data:
            self.assertIn(CONTROLS.encode(), run(*self.command(*arguments), cwd=self.path(1)).stdout)
        self.assertEqual(json.loads(must(*self.command("keys", "--json", "a")))["key"], name)

    def test_messages_and_logs_of_the_other_programs(self):
        place, log = (os.path.join(self.lab.directory, name) for name in (CONTROLS + "\nforged", "log"))
        self.is_escaped(run(program("kinfsd"), "--config", place).stderr.decode())
        self.is_escaped(run(program("mount.kinfs"), "home", place).stderr.decode())
        os.mkdir(place)
        must(*self.command("mount", "home", place, "-o", f"log={log}"))
        must(*self.command("umount", place))
        self.is_escaped(read(log).decode())
        self.assertNotIn(b"\nforged", read(log))

    def test_commands_finish_quietly_without_a_reader(self):
        names = [f"{n}{'€' * 70}" for n in range(60)]  # the output fills several buffers
        self.edit_apart(overlapping=names)
        self.heal()
        self.assertEqual(set(self.listed()), set(names))
        must(*self.command("put", "key", "value"))
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)

        def unread(line, stderr=subprocess.PIPE):
            done = subprocess.run(self.command(*line.split()), cwd=self.path(1), stdout=writer, stderr=stderr,
                                  timeout=60 * SLACK)
            return done.returncode, done.stderr or b""
        for line in ("log .", "conflicts .", "diff .", "get key", "help", "status --watch", "resolve --newest -r ."):
            self.assertEqual(unread(line), (READER_GONE, b""), line)
        self.assertCountEqual(os.listdir(self.path(1)), names)
        self.assertEqual(unread("web .", writer)[0], READER_GONE)
        self.assertEqual(unread("umount absent", writer)[0], conflicts.REFUSED)


if __name__ == "__main__":
    e2e.main()
