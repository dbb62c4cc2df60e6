"""Uses the page of `kinfs web` in Chromium. KINFS_SCREENSHOTS names a folder for pictures of it."""
import json
import os
import random
import shutil
import time
from urllib.parse import quote

import lab as e2e
import web_lab
from browser import Browser
from conflicts import text
from lab import read, wait_until, write

SCRIPT = "<script>alert(1)</script>.txt"  # a folder and a file
MARKUP = "<img src=x onerror=alert(1)>"
ODD = "-ä \"'&#?+=%41\n\udcff.txt"


class BrowserTest(web_lab.WebTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    def setUp(self):
        super().setUp()
        self.browser.troubles.clear()
        self.browser.screen()

    def tearDown(self):
        self.browser.open("about:blank")
        self.assertEqual(self.browser.troubles, [])

    def look(self, name):
        """Checks that the view fits a narrow screen, follows the colour scheme, and has taken no name for markup."""
        page, colours = self.browser, set()
        for width, scheme in ((360, "dark"), (1280, "light")):
            page.screen(width, scheme=scheme)
            self.assertLessEqual(page.value("document.documentElement.scrollWidth"), width)
            colours.add(page.value("getComputedStyle(document.body).backgroundColor"))
            if folder := os.environ.get("KINFS_SCREENSHOTS"):
                page.screenshot(f"{folder}/{name}-{scheme}.png")
        self.assertEqual(len(colours), 2)
        self.assertEqual(page.texts("body script, [onerror]"), [])

    def finishes(self, words):
        self.browser.shows(".toast", words)
        self.browser.click(".toast button", "Close")

    def enter(self, words):
        """Goes to a control with Tab, and presses Enter."""
        self.browser.shows("main", words)
        for _ in range(30):
            self.browser.press("Tab")
            if words in "".join(self.browser.texts(":focus")):
                return self.browser.press("Enter")
        self.fail(f"Tab does not reach {words}")


class Page(BrowserTest):
    def test_the_overview_follows_the_cluster(self):
        page = self.browser
        page.open(self.link)
        page.shows("h1", "All files are safe")
        page.shows(".card", "Backup", "There is none", "kinfs backup --daily")
        page.shows(".card", "free of", "30 days")
        self.assertEqual(page.texts(".verdict button"), [])
        for call in ("invite", "pause"):
            self.assertNotEqual(self.send("POST", self.target(call))[0], 200)
        self.fill(2, [SCRIPT, MARKUP], "new")
        page.shows("#changes", SCRIPT, MARKUP)
        self.cut()
        write(self.path(1, "late"), "late")
        page.shows("#hosts li", "host3", "down")
        page.shows("h1", "Your work may not be safe", "host3 is down")
        page.shows(".verdict", "What to do: switch it on")
        page.shows(".gauge", "To host3", "Waits until host3 is back")
        self.look("down")
        self.heal()
        page.shows("h1", "All files are safe")
        self.assertEqual(self.lab.kinfs(1, "local", self.path(1, "cache")).returncode, 0)
        write(self.path(1, "cache", "object"), "12345")
        page.shows(".verdict", "All shared files are safe", "Local folders hold 1 file")
        os.unlink(self.path(1, "cache", "object"))
        loaded = page.value("performance.getEntriesByType('resource').map(one => one.name)")
        self.assertEqual({name[:len(self.link)] for name in loaded}, {self.link})
        self.server.terminate()
        page.shows("#trouble", "does not answer")
        self.assertEqual(page.texts("h1"), ["Last known state"])

    def test_rate_and_time_left(self):
        self.browser.open(self.link)
        self.browser.shows("#hosts")
        shown = self.browser.value("""(async status => {
            const copying = new (await import('./copying.js')).Copying();
            return [[0, 700, 'down'], [10, 700, 'up'], [20, 600, 'up']].map(([now, hints, state]) => {
                Object.assign(status.hosts[2], {hints, state});
                copying.take({...status, line: {bytes_sent: now << 20, bytes_received: 0}}, now);
                return copying.draw().textContent;
            });
        })""" + f"({json.dumps(self.ask('overview')['status'])})")
        self.assertIn("700 items to goThe time left is not known", shown[1])
        self.assertRegex(shown[2], "↑ 1.0 MiB/s.*600 items to go10 items a second · about 1 minute left")

    def test_conflicts_are_settled(self):
        page, names = self.browser, ["clean", SCRIPT, ODD, "repo/.git/config"]
        self.fill(1, names[:1], text())
        self.fill(1, names[1:], text(first=MARKUP))
        self.edit_apart(names[:1], names[1:])
        self.heal()
        page.open(self.link)
        page.shows("nav .pill", "4")
        page.press("2")
        page.shows("h1", "Conflicts")
        self.enter("clean")
        self.enter("Keep all changes")
        self.finishes("Merged")
        self.assertEqual(read(self.path(1, "clean")), text("home", "two", "away"))
        page.shows("nav .pill", "3")
        self.look("conflicts")

        page.click("li a", SCRIPT)
        page.shows(".column", "Common ancestor", MARKUP)
        self.assertCountEqual(page.texts(".line.new span"), ["home", "away"])
        self.look("conflict")
        write(self.path(2, SCRIPT), text("late"))
        page.shows(".banner", "has changed")
        self.assertCountEqual(page.texts(".line.new span"), ["home", "away"])
        self.assertEqual(page.texts("button.primary:enabled"), [])
        self.sync()
        page.click("button", "Look again")
        page.click(".column", "late", "button")
        self.finishes("Kept the version of host2")
        self.assertEqual(read(self.path(1, SCRIPT)), text("late"))

        for name, label, host, first in ((ODD, "%41%0A%FF.txt", 3, "away"), (names[3], ".git", 1, "home")):
            page.click("li a", label)
            page.click(".column", f"host{host}", "button")
            self.finishes("Kept")
            self.assertEqual(read(self.path(1, name)), text(first))
        page.shows("main", "No conflicts")

        page.press("3")
        page.click("li a", "%FF.txt")
        page.click("li", "Saved on host1", "button")
        page.click("dialog button", "Restore as a copy")
        self.finishes("Restored")
        self.assertEqual(read(self.path(1, ODD.replace(".txt", " (restored).txt"))), text("home"))

    def test_conflicts_that_are_not_two_texts(self):
        self.fill(1, ["binary", "three", "linked"], text())
        os.link(self.path(1, "linked"), self.path(1, "other name"))
        self.cut(2, 3)
        for host, edit in ((1, "first"), (2, "second"), (3, "third")):
            self.fill(host, ["three", "linked"], text(**{edit: host}))
        self.fill(1, ["binary", "folder/inside"], "\0one")
        self.fill(3, ["binary", "folder", "link"], "\0three")
        os.symlink("target", self.path(1, "link"))
        self.heal()
        wait_until(lambda: [len(one["siblings"]) for one in self.listed().values()] == [2, 2, 2, 3, 3], 30, self.listed)
        for name, column, outcome in (("folder", "host3", "not empty"), ("binary", "host1", "Kept"),
                                      ("link", "link to target", "Kept"), ("linked", "host2", "Kept"),
                                      ("three", "Merged", "Merged")):
            self.browser.open(f"{self.link}#conflicts/{name}")
            self.browser.shows("h1", name)
            self.browser.click(".column", column, "button")
            self.finishes(outcome)
        self.assertEqual(list(self.listed()), ["folder"])
        self.assertEqual(os.readlink(self.path(1, "link")), "target")
        self.hold({"binary": "\0one", "other name": text(second=2), "three": text(1, 2, 3)}, only=False)

    def test_each_column_has_exactly_its_version(self):
        rng, names = random.Random(1), [f"file{i}" for i in range(8)]
        base = [f"{rng.choice(['', '-', '+', '@@ -1 ', '-- '])}line {i}" for i in range(30)]
        self.fill(1, names[2:], "\n".join(base))
        self.cut()
        written = {name: [base] if name in names[2:] else [] for name in names}
        for name in names:
            for host in (1, 3):
                lines = [new for old in base for new in rng.choice([[old]] * 12 + [[], ["x"], ["", "\\", old]])]
                written[name].append(lines + [f"end {host}"])
                write(self.path(host, name), "\n".join(written[name][-1]) + rng.choice(["", "\n"]))
        self.heal()
        self.wait_for_conflicts(*names)
        for name in names:
            self.browser.open(f"{self.link}#conflicts/{name}")
            self.browser.shows("h1", name)
            self.browser.value("document.querySelector('.column .fold')?.click()")
            shown = [self.browser.texts(f".column:nth-child({i + 1}) .line:not(.gap, .gone) span") for i in range(3)]
            self.assertCountEqual(filter(None, shown), written[name])

    def test_history_is_browsed_and_restored(self):
        page = self.browser
        self.fill(1, ["notes", "same", "thesis/one", SCRIPT], MARKUP)
        os.chown(self.path(1, "thesis"), web_lab.USER, web_lab.USER)
        self.sync()
        before_ms = int(time.time() * 1000)
        page.open(self.link + "#history")
        page.shows("li", "thesis")
        write(self.path(1, "notes"), "second")
        shutil.rmtree(self.path(2, "thesis"))
        self.sync()
        page.shows("li", "thesis", "removed")
        self.look("history")
        page.click("li", "thesis", "button")
        page.shows("dialog[open]", "brings back 2 removed names")
        page.click("dialog .primary", "Restore")
        self.finishes("Restored")
        self.assertEqual(read(self.path(1, "thesis/one")), MARKUP.encode())

        page.click("input[type=search]", "")
        for key in "NOT":
            page.press(key)
        wait_until(lambda: page.texts("li a") == ["notes"], 30, "only the names that fit the filter")
        page.click("li a", "notes")
        for late, outcome, content in ((b"unseen", "has changed", b"unseen"), (None, "Restored", MARKUP.encode())):
            page.shows("main .title", f"{self.ask('history', path='notes')['count']} versions")
            page.click("li", f"{len(MARKUP)} bytes", "button")
            page.shows("dialog[open]", MARKUP, "replaces 1 present file")
            if late:
                self.look("version")
                write(self.path(1, "notes"), late)
            page.click("dialog .primary", "Restore")
            self.finishes(outcome)
            self.assertEqual(read(self.path(1, "notes")), content)

        self.fill(1, [SCRIPT, "later"], "later")
        page.open(f"{self.link}#history/{quote(os.path.dirname(SCRIPT))}?{before_ms}")
        page.click("button", "Restore this folder")
        page.shows("dialog[open] li", SCRIPT)
        page.click("dialog .primary", "Restore")
        self.finishes("Restored")
        self.assertEqual(read(self.path(1, SCRIPT)), MARKUP.encode())
        page.click("h1 a", "History")
        page.shows("li", "same")
        self.assertNotIn("later", page.texts("li a"))
        self.assertNotIn("same", str(self.ask("preview", at=f"@{before_ms / 1000}")["replaced"]))
        os.chmod(self.path(1, "thesis"), 0o700)
        page.click("button", "Restore this folder")
        page.shows("dialog[open]", "permissions of 1 name", "mode 700 becomes", "thesis")


if __name__ == "__main__":
    e2e.main()
