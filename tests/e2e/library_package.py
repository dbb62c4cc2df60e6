"""Builds the cart outside of the checkout, against the package libkinfs-dev, and takes it through a cut.

    library_package.py BUILD-FOLDER
"""
import glob
import os
import sys

import http_clients
import http_lab
from lab import must

BUILD = os.path.abspath(sys.argv.pop(1))


class Package(http_clients.ClientTest):
    def test_the_cart(self):
        at = self.lab.directory
        must("cpack", "--config", f"{BUILD}/CPackConfig.cmake", "-B", at, timeout=120)
        must("dpkg-deb", "-x", *glob.glob(f"{at}/libkinfs-dev_*.deb"), at)
        source = f"{at}/usr/share/doc/libkinfs-dev/examples/cart"
        must("cmake", "-S", source, "-B", f"{at}/cart", f"-DCMAKE_PREFIX_PATH={at}/usr")
        must("cmake", "--build", f"{at}/cart")
        self.check_cart("cmake", f"{at}/cart/cart")
        flags = must("pkg-config", "--cflags", "--libs", *glob.glob(f"{at}/usr/lib/**/kinfs.pc", recursive=True))
        must("g++", "-std=c++17", "-Wall", "-Wextra", "-Werror", f"{source}/cart.cc", *flags.split(), cwd=at)
        self.assertEqual(must(f"{at}/a.out", "cmake", env=self.environment(2)), b"lamp\ntea\n")


if __name__ == "__main__":
    http_lab.main()
