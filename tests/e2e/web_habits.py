"""Uses the page in Chromium as people do: with double clicks, Back, the keyboard, and a host that has trouble."""
import os
import shutil
import stat
import subprocess
import unicodedata

import lab as e2e
import saves
import web_page
from joining import DONE
from lab import read, wait_until, write


class Habits(web_page.BrowserTest):
    hosts = 2
    options = ("--roaming",)

    def setUp(self) -> None:
        super().setUp()
        self.start_server(self.path(2), 0)

    def filter_by(self, words: str) -> None:
        self.browser.click("input[type=search]", "")
        self.browser.value("document.activeElement.select()")
        self.browser.call("Input.insertText", text=words)

    def lists(self, selector: str, names: list[str]) -> None:
        wait_until(lambda: self.browser.texts(selector) == names, 10, lambda: f"{self.browser.texts(selector)}")

    def mouse_click(self, place: dict[str, float], count: int) -> None:
        for kind in ("mousePressed", "mouseReleased"):
            self.browser.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count, **place)

    def test_a_double_click_acts_once(self) -> None:
        page = self.browser
        write(self.path(2, "film"), "film")
        page.open(self.link + "#files")
        for button, mark in (("Evict", "evicted"), ("Pin", "pinned")):
            page.shows("#files button", button)
            place = page.value(f"""(box => ({{x: box.x + box.width / 2, y: box.y + box.height / 2}}))(
                document.querySelector('[aria-label^={button}]').getBoundingClientRect())""")
            self.mouse_click(place, 1)
            page.shows("#files .pill", mark)
            self.finishes(mark.title())
            self.mouse_click(place, 2)
            self.assertEqual(page.texts(".toast"), [])

    def test_the_keyboard_keeps_its_place(self) -> None:
        self.fill(2, ["first", "second"], "text")
        self.browser.open(self.link + "#files")
        self.browser.click("#files li", "second", "[aria-label^=Pin]")
        self.browser.shows("#files .pill", "pinned")
        self.lists("li:focus-within a:not(.button)", ["second"])

    def test_the_filter_takes_words_as_people_type_them(self) -> None:
        names = [unicodedata.normalize("NFD", "Über uns.txt"), "Über.txt"]
        self.fill(2, [*names, "uber.txt", "\udcff.txt"], "text")
        for view, links in (("files", "#files a:not(.button)"), ("history", ".rows a")):
            self.browser.open(f"{self.link}#{view}")
            self.browser.shows("h1", view.title())
            for words, found in (("über", names), ("UNS über ", names[:1])):
                self.filter_by(words)
                wait_until(lambda: sorted(self.browser.texts(links)) == found, 10, lambda: self.browser.texts(links))

    def test_back_keeps_the_filter_and_the_page(self) -> None:
        page = self.browser
        self.fill(2, [f"note {number:03}" for number in range(101)] + ["other"], "text")
        page.open(self.link + "#files")
        self.filter_by("note")
        page.shows(".title", "101 names")
        page.click("#pager button", "Next")
        page.click("#files a", "note 100")
        page.shows(".title", "1 version")
        page.value("history.back()")
        self.lists("#files a:not(.button)", ["note 100"])
        self.assertEqual(page.value("document.querySelector('input[type=search]').value"), "note")

    def test_a_snapshot_names_its_folder_and_follows_it(self) -> None:
        page = self.browser
        self.fill(2, ["thesis/parts/one", "notes"], "first")
        self.says(DONE, "snapshot", "create", "draft", "thesis", host=2)
        self.addCleanup(self.says, DONE, "snapshot", "remove", "draft", host=2)
        os.rename(self.path(2, "thesis"), self.path(2, "book"))
        self.fill(2, ["book/later/two", "book/parts/one"], "second")
        page.open(self.link + "#files/book/later")
        page.shows(".card", "No snapshot has this folder")
        page.open(self.link + "#files/book/parts")
        page.shows("#snapshots li", "draft", "Covers book")
        page.click("#snapshots button", "Restore")
        page.click("dialog .primary", "Restore")
        self.finishes("Restored")
        self.assertEqual(read(self.path(2, "book/parts/one")), b"first")
        self.assertIn("/book ", self.says(DONE, "snapshot", "list", host=2))

    def test_removed_lately_says_that_there_is_more(self) -> None:
        names = [f"note {number}" for number in range(31)]
        self.fill(2, names, "text")
        for name in names:
            os.unlink(self.path(2, name))
        wait_until(lambda: len(self.ask("removed", path="")["entries"]) == 30, 10, "the removals are listed")
        self.browser.open(self.link + "#files")
        self.browser.shows("#removed", "More names were removed")

    def restore_as_copy(self, path: str) -> None:
        self.browser.open(f"{self.link}#history/{path}")
        self.browser.shows("h1", os.path.basename(path))
        self.browser.click(".rows button", "View or restore")
        self.browser.click("dialog button", "Restore as a copy")
        self.finishes("Restored")

    def test_a_copy_needs_neither_a_short_name_nor_its_folder(self) -> None:
        long_name = "n" * 251 + ".txt"
        e2e.must("git", "init", "-q", self.path(2))
        self.fill(2, [long_name, "diary/2026/may"], "first")
        os.unlink(self.path(2, long_name))
        shutil.rmtree(self.path(2, "diary"))
        self.restore_as_copy(long_name)
        self.assertEqual(read(self.path(2, "n" * 240 + " (restored).txt")), b"first")
        self.restore_as_copy("diary/2026/may")
        self.assertEqual(read(self.path(2, "diary (restored)/may")), b"first")
        self.assertEqual(stat.S_IMODE(os.stat(self.path(2, "diary (restored)")).st_mode), 0o700)
        self.assertNotIn(b"diary", e2e.must("git", "-C", self.path(2), "status", "--short"))

    def test_siblings_have_a_mark(self) -> None:
        self.addCleanup(self.lab.heal)
        self.lab.cut(2)
        for host in (1, 2):
            write(self.path(host, "plan"), f"by host {host}")
        self.lab.heal()
        self.browser.open(self.link + "#files")
        self.browser.shows("#files li", "plan.+host", "sibling")
        self.browser.click("#files a.pill", "conflict")
        self.browser.shows("main", "Keep this version")

    def test_the_lists_outlast_a_crash_of_the_mount(self) -> None:
        self.browser.open(self.link + "#files")
        self.browser.shows(".card", "Nothing here")
        shell = subprocess.Popen(["sleep", "1000"], cwd=self.path(2))
        self.addCleanup(shell.wait)
        self.addCleanup(shell.kill)
        self.lab.lab("kill", 2)
        self.lab.lab("start", 2)
        for name in ("first", "second"):
            write(self.path(2, name), "text")
            self.browser.open(self.link + "#overview")
            self.browser.shows("#changes", name)

    def test_a_history_shows_unfinished_versions_on_request(self) -> None:
        saves.copy_slowly(self.path(2, "film"))
        self.browser.open(self.link + "#history/film")
        self.browser.shows("main", "2 interim versions")
        self.browser.click("main button", "Show all")
        self.lists("main .pill.warn", ["unfinished"] * 2)

    def test_a_stopped_daemon_is_named(self) -> None:
        self.browser.open(self.link + "#history")
        self.browser.shows("h1", "History")
        self.addCleanup(self.lab.lab, "start", 2)
        self.lab.lab("kill", 2, "--daemon")
        self.browser.shows("#trouble", "kinfsd is not running", "start it with")
        self.assertIn("start it with", self.ask("history", 503, path="")["error"])


if __name__ == "__main__":
    e2e.main()
