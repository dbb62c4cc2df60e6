#!/usr/bin/env python3
"""Renders the manual as HTML, and follows all of its links."""
import os
import subprocess
import tempfile
import unittest
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

SOURCE = Path(__file__).resolve().parents[2]
COMMAND = SOURCE / "packaging/render-manual"


class Page(HTMLParser):
    """The anchors of an HTML file, and its links as pairs of a file and an anchor, which may be empty."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.path = path
        self.anchors = {""}
        self.links: set[tuple[Path, str]] = set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if name == "id":
                self.anchors.add(value or "")
            elif name in ("href", "src") and not (url := urlsplit(value or "")).scheme:
                target = (self.path.parent / unquote(url.path)).resolve() if url.path else self.path
                self.links.add((target, unquote(url.fragment)))


class ManualTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kinfs-manual-"))).resolve()
        subprocess.run([COMMAND, cls.root], check=True)
        cls.pages = {path: Page(path) for path in cls.root.rglob("*.html")}

    def test_each_link_leads_to_a_file_and_an_anchor_of_the_manual(self) -> None:
        files = {path for path in self.root.rglob("*") if path.is_file()}
        broken = [f"{path.relative_to(self.root)}: {target}#{anchor}"
                  for path, page in self.pages.items() for target, anchor in page.links
                  if target not in files or (target in self.pages and anchor not in self.pages[target].anchors)]
        self.assertEqual(broken, [])

    def test_each_file_of_the_manual_can_be_reached_from_the_index(self) -> None:
        reached, waiting = set(), [self.root / "index.html"]
        while waiting:
            path = waiting.pop()
            if path in self.pages and path not in reached:
                reached.add(path)
                waiting += [target for target, _ in self.pages[path].links]
        sources = [str(path.relative_to(SOURCE)) for path in (SOURCE / "man").rglob("[!.]*") if path.is_file()]
        expected = {self.root / (name.removesuffix(".md") + ".html") for name in sources}
        self.assertEqual((expected | set(self.pages)) - reached, set())

    def test_manual_pages_link_to_each_other_and_to_the_chapters(self) -> None:
        links = self.pages[self.root / "man/kinfsd.8.html"].links
        for target in ("man/kinfs.toml.5.html", "man/internals/network.html"):
            self.assertIn((self.root / target, ""), links)

    def test_tables_and_pictures_are_rendered(self) -> None:
        index = (self.root / "index.html").read_text(encoding="utf-8")
        self.assertIn("<th>workload</th>", index)
        self.assertIn('<img src="daemon/web/screenshot.png"', index)

    def test_a_folder_that_cannot_be_made_is_refused_in_words(self) -> None:
        done = subprocess.run([COMMAND, os.path.join(self.root, "index.html", "manual")], capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"^render-manual: .*Not a directory")


if __name__ == "__main__":
    unittest.main()
