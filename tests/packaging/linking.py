"""Checks what the programs load and contain. Usage: linking.py BUILD-FOLDER"""
import os
import subprocess
import sys
import unittest

BUILD = sys.argv.pop(1)


def lines_with(word: str, tool: str, program: str) -> list[str]:
    output = subprocess.check_output([tool, os.path.join(BUILD, "bin", program)], text=True)
    return [line for line in output.splitlines() if word in line]


class Linking(unittest.TestCase):
    def test_the_mount_does_not_load_rocksdb(self) -> None:
        self.assertTrue(lines_with("librocksdb", "ldd", "kinfsd"))
        self.assertEqual(lines_with("librocksdb", "ldd", "mount.kinfs"), [])

    def test_no_program_has_the_store_of_the_tests(self) -> None:
        for program in ("kinfs", "kinfsd", "mount.kinfs"):
            self.assertTrue(lines_with("5kinfs", "nm", program), f"{program} has no symbols")
            self.assertEqual(lines_with("MemStore", "nm", program), [], program)


if __name__ == "__main__":
    unittest.main()
