"""Uses the page's view of files in Chromium. `--files N` is the size of the large folder."""
import os
import shutil
import time

import lab as e2e
import web_page
from conflicts import BERT
from joining import DONE
from lab import read, wait_until, write
from web_lab import USER

FILES = e2e.number_of("--files", 250)


class Files(web_page.BrowserTest):
    def test_snapshots_and_removed_files_come_back(self):
        page = self.browser
        self.fill(1, ["thesis/one", "thesis/two", "notes", web_page.SCRIPT], "first")
        for name in ("", "thesis", "thesis/one", "thesis/two", "notes"):
            os.chown(self.path(1, name), USER, USER)
        page.open(self.link + "#files")
        page.shows("#files li", "notes", "5 bytes", "here")
        self.assertEqual(page.texts("#files button"), [])
        page.click("#files a", "thesis")
        page.click("button", "Make a snapshot")
        page.click("dialog input", "")
        page.value("document.activeElement.select()")
        page.call("Input.insertText", text="draft")
        page.click("dialog .primary", "Make it")
        self.finishes("Made the snapshot")
        page.shows("#snapshots li", "draft", "2 files")
        write(self.path(2, "thesis/one"), "second")
        os.unlink(self.path(2, "notes"))
        self.sync()
        page.click("#snapshots button", "Restore")
        page.shows("dialog[open]", "replaces 1 present file")
        page.click("dialog .primary", "Restore")
        self.finishes("Restored")
        self.assertEqual(read(self.path(1, "thesis/one")), b"first")
        page.click("h1 a", "Files")
        page.shows("#removed li", "notes")
        self.look("files")
        page.click("#removed li", "notes", "button")
        page.click("dialog .primary", "Restore")
        self.finishes("Restored")
        self.assertEqual(read(self.path(1, "notes")), b"first")
        page.click("#snapshots button", "Remove")
        page.click("dialog .primary", "Remove")
        self.finishes("Removed the snapshot")
        self.assertNotIn("draft", self.says(DONE, "snapshot", "list"))
        page.click("#files li", "notes", ".button")
        page.shows("main .title", "version")

    def test_a_user_sees_nothing_of_a_private_folder(self):
        self.fill(1, ["private/secret-kept", "private/secret-gone", "open/kept", "open/gone"], "text")
        os.chown(self.path(1, "private"), BERT, BERT)
        os.chmod(self.path(1, "private"), 0o700)
        self.says(DONE, "snapshot", "create", "secret-plans", "private")
        for name in ("private/secret-gone", "open/gone"):
            os.unlink(self.path(1, name))
        self.sync()
        wait_until(lambda: "open/gone" in str(self.ask("removed", path="")), 10, "the removal is listed")
        self.assertEqual(self.ask("copies")["all"], 1)
        for call in ("files", "removed", "snapshots"):
            for path in ("", "private"):
                self.assertNotIn(b"secret-kept", (body := self.send("GET", self.target(call, path=path))[2]))
                self.assertNotIn(b"secret-gone", body)
        for call, query in (("evict", {}), ("snapshot", {"name": "secret-plans", "undo": "yes"})):
            self.assertNotEqual(self.send("POST", self.target(call, path="", **query))[0], 200)
        self.assertIn("secret-plans", self.says(DONE, "snapshot", "list"))
        self.says(DONE, "snapshot", "remove", "secret-plans")

    def test_without_an_ancestor_the_newer_lines_are_added(self):
        self.cut()
        for first, second in ((1, 3), (3, 1)):
            write(self.path(first, f"from{first}"), "milk\n")
            write(self.path(second, f"from{first}"), "milk\nbread\n")
        self.heal()
        self.wait_for_conflicts("from1", "from3")
        for name in ("from1", "from3"):
            self.browser.open(f"{self.link}#conflicts/{name}")
            self.browser.shows("h1", name)
            self.assertEqual((self.browser.texts(".line.new span"), self.browser.texts(".line.gone")), (["bread"], []))

    def test_a_large_folder(self):
        page = self.browser
        os.mkdir(self.path(1, "many"))
        for number in range(FILES):
            write(self.path(1, f"many/{number:06}.txt"), "text")
        self.sync()
        began = time.monotonic()
        page.open(self.link + "#files/many")
        page.shows(".title", f"{FILES:,} names")
        shown = time.monotonic()
        self.assertEqual(len(page.texts("#files li")), 100)
        page.click("#pager button", "Next")
        page.shows("#files li", "000100.txt", "here")
        print(f"{FILES} files: shown after {shown - began:.1f} s, the next page after {time.monotonic() - shown:.1f} s")
        self.look("large-folder")
        page.click("input[type=search]", "")
        page.call("Input.insertText", text=f"{FILES - 1:06}")
        wait_until(lambda: page.texts("#files a:not(.button)") == [f"{FILES - 1:06}.txt"], 30, "only the last name")
        page.open("about:blank")
        if FILES < 1000:
            shutil.rmtree(self.path(1, "many"))


class Laptop(web_page.BrowserTest):
    hosts = 2
    options = ("--roaming",)

    def test_each_file_says_where_it_is(self):
        page = self.browser
        write(self.path(1, "film"), os.urandom(3 << 20))
        self.says(DONE, "sync", host=1)
        self.says(DONE, "local", "cache", host=2)
        self.start_server(self.path(2), 0)
        page.open(self.link + "#files")
        page.shows("#files li", "cache", "local")
        page.click("#files li", "film", "[aria-label^=Pin]")
        self.finishes("Pinned")
        page.shows("#files li", "film", "pinnedhere")
        page.click("#files li", "film", "[aria-label^=Evict]")
        self.finishes("Evicted")
        page.shows("#files li", "film", "evictednot here")
        self.addCleanup(self.lab.heal)
        self.lab.cut(2)
        write(self.path(2, "letter"), "written on a train")
        page.shows("#files li", "letter", "only 1 copy")
        self.look("laptop-files")
        page.click("nav a", "Overview")
        page.shows("#copies li", "letter", "1 copy")
        self.look("laptop-copies")


if __name__ == "__main__":
    e2e.main()
