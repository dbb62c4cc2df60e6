"""Tests `kinfs help`, `kinfs status --watch`, and completion by pressing Tab in bash, zsh and fish."""
import json
import os
import re
import signal
import unittest

from common import DONE, UNREACHABLE, USAGE, DaemonTest, must, program, run, write
from terminal import Running

# Each key is typed before Tab; its value lists the arguments afterwards.
TABS = {
    "rest": "restore",
    "lab he": "lab,heal",
    "help volume cr": "help,volume,create",
    "--socket lab status --wa": "--socket,lab,status,--watch",
    "completion z": "completion,zsh",
    "volume set v --policy l": "volume,set,v,--policy,lww",
    "volume set v --policy=s": "volume,set,v,--policy=siblings",
    "restore --at 18:00 my": "restore,--at,18:00,my notes.txt",
    "restore --at '2 hours ago' my\\ n": "restore,--at,2 hours ago,my notes.txt",
    "restore x --to=my": "restore,x,--to=my notes.txt",
    "mount home m": "mount,home,mnt",
    "remove-host h": "remove-host,h1",
    "get my": "get,my",
}


def kinfs(*words):
    return run(program("kinfs"), *words)


def candidates(*words):
    return [line.split("\t")[0] for line in must(program("kinfs"), "--complete", *words).decode().splitlines()[1:]]


class Help(DaemonTest):
    def test_each_command_is_listed_once_and_explained(self):
        text = self.says(kinfs("help"), DONE, "\nConflicts:\n  conflicts ", "\nOther commands:\n")
        self.assertEqual(text, self.says(kinfs("--help"), DONE))
        listed = re.findall(r"^  ([a-z][a-z-]*)  ", text, re.M)
        self.assertCountEqual(listed, re.search("commands: (.*)", self.says(kinfs(), USAGE))[1].split(", "))
        self.assertCountEqual(listed, candidates(""))
        for name in listed:
            text += self.says(kinfs("help", name), DONE, f"Usage: kinfs {name}")
        self.assertEqual([line for line in text.splitlines() if len(line) > 80], [])
        self.assertEqual(self.says(kinfs("help", "lab", "up"), DONE, "kinfs lab up [OPTIONS] DIR", "--nodes N"),
                         self.says(kinfs("lab", "up", "--help"), DONE))

    def test_wrong_words_are_named(self):
        self.says(kinfs("help", "restor"), USAGE, "did you mean restore?")
        self.says(kinfs("help", "lab", "bogus"), USAGE, "lab bogus", "`kinfs help lab`")
        self.says(kinfs("completion", "csh"), USAGE, "csh", "bash, zsh or fish")


class Completion(DaemonTest):
    def test_only_words_that_fit_are_offered(self):
        self.assertEqual(candidates("resolve", "--h"), ["--help", "--host"])
        self.assertEqual(candidates("resolve", "--newest", "--h"), ["--help"])
        self.assertEqual(candidates("nodes", "h1", "--roaming", ""), ["yes", "no"])
        for words in (["get", "--", "-"], ["bogus", ""], ["--socket", self.at("none"), "nodes", ""], ["--bogus="]):
            self.assertEqual(candidates(*words), [], words)

    def press_tab(self, command, setup):
        os.mkdir(self.at("mnt"))
        write(self.at("my notes.txt"), "")
        write(self.at("show"), '#!/bin/sh\nshift; IFS=,; echo "<<$*>>"\n')
        self.start(1)
        # fish would otherwise read all manual pages in the background.
        os.makedirs(self.at("fish", "generated_completions"))
        homes = dict.fromkeys(("HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"), self.directory)
        with Running(command, (24, 200), {**homes, "KINFS_SOCKET": self.socket(1), "TERM": "dumb"},
                     self.directory) as shell:
            shell.type(setup + "\n")
            for typed, expected in TABS.items():
                shell.expect("ready:")
                shell.text = ""
                shell.type(f"kinfs {typed}\t\x01sh show \n")  # Ctrl-A goes to the start of the line
                self.assertEqual(shell.expect("(?s)<<(.*)>>.*ready:")[1].rstrip("/"), expected, shell.text)

    def test_bash(self):
        self.press_tab(["bash", "--norc"], "source <(kinfs completion bash); PS1='ready':")

    def test_zsh(self):
        self.press_tab(["zsh", "-f"],
                       "bindkey -e; autoload compinit; compinit -u; source <(kinfs completion zsh); PS1='ready':")

    def test_zsh_finds_the_script_in_its_path(self):
        write(self.at("_kinfs"), kinfs("completion", "zsh").stdout)
        self.press_tab(["zsh", "-f"], "bindkey -e; fpath=(~ $fpath); autoload compinit; compinit -u; PS1='ready':")

    def test_fish(self):
        self.press_tab(["fish"], "set fish_autosuggestion_enabled 0; kinfs completion fish | source; "
                                 "function fish_prompt; echo 'ready':; end")


class Watch(DaemonTest):
    def watch(self, size, *options):
        return Running(["kinfs", "--socket", self.socket(1), "status", "--watch", *options], size)

    def test_it_fits_the_window_and_outlasts_the_daemon(self):
        self.says(self.kinfs(1, "status", "--watch"), UNREACHABLE)
        self.start(1)
        with self.watch((10, 50), "-v") as screen, self.watch(None) as piped, self.watch(None, "--json") as objects:
            rows = screen.expect(r"(?s)\x1b\[H(.*?)\x1b\[J")[1].replace("\x1b[K", "").splitlines()
            self.assertEqual((len(rows), rows[-1]), (9, "... (a larger window shows more)"))
            self.assertIn("Your files have only one copy, on h1.", rows)
            self.assertLess(max(map(len, rows)), 50)
            self.assertTrue(json.loads(objects.expect(r".*\n(.*)\n")[1])["safe"])
            piped.expect(r"traffic in +0 B/s")
            self.stop(1)
            piped.expect("no kinfsd")
            self.start(1)
            piped.expect("(?s)no kinfsd.*Your files have only one copy")
            self.assertNotIn("\x1b", piped.text)
            screen.type("\x03")
            self.assertEqual(screen.end(), -signal.SIGINT)

    def test_it_ends_with_its_reader(self):
        self.start(1)
        done = run("sh", "-c", '"$0" --socket "$1" status --watch | head -1', program("kinfs"), self.socket(1))
        self.says(done, DONE, "kinfs status at")


if __name__ == "__main__":
    unittest.main(verbosity=2)
