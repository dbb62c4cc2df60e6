"""Tests that `kinfs-sim --find` succeeds only for a failure that the planted bug has caused. Usage: find.py PROGRAM"""
import pathlib
import subprocess
import sys
import tempfile
import unittest

SIM = sys.argv.pop(1)
STORY = (pathlib.Path(__file__).parents[1] / "cluster/scenarios/03_two_writers_and_siblings.txt").read_text()
SHOWN, UNRELATED = "prefix-supersede", "hear-banned"  # by that story
FOUND, NOT_FOUND, USAGE = range(3)


class Find(unittest.TestCase):
    def setUp(self):
        self.file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "story.txt")

    def expect(self, code, *arguments):
        done = subprocess.run([SIM, "--find", *arguments], capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)

    def test_each_bug_must_change_the_story(self):
        self.file.write_text(STORY)
        self.expect(FOUND, "--bug", SHOWN, "--scenario", self.file)
        self.expect(NOT_FOUND, "--bug", f"{UNRELATED},{SHOWN}", "--scenario", self.file)

    def test_a_missing_file_finds_nothing(self):
        self.expect(USAGE, "--bug", SHOWN, "--scenario", self.file)

    def test_a_story_that_always_fails_finds_nothing(self):
        for line in ("dance", "wait long", "kill nobody", "get unwritten via 1 shows something"):
            for bug in (SHOWN, UNRELATED):
                with self.subTest(line=line, bug=bug):
                    self.file.write_text(f"{STORY}{line}\n")
                    self.expect(USAGE, "--bug", bug, "--scenario", self.file)

    def test_a_search_needs_a_bug_and_a_range(self):
        self.expect(USAGE, "--bug", UNRELATED, "1")
        self.expect(USAGE, "--seeds", "1..1")


if __name__ == "__main__":
    unittest.main()
