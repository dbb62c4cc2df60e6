"""Decides overlaps on the page of `kinfs web`, in Chromium. KINFS_SCREENSHOTS names a folder for pictures of it."""
import os

import lab as e2e
from conflicts import text
from git_merges import RepositoryTest, commit
from lab import read, wait_until, write
from web_lab import USER
from web_page import MARKUP, BrowserTest


class Merge(BrowserTest):
    def visit(self, name):
        self.browser.open(f"{self.link}#conflicts/{name}")
        self.browser.shows("h1", name)

    def take(self, number, label):
        self.browser.click(f"[aria-label^='Overlap {number} of'] button", label)

    def type_into(self, selector, words):
        """Types at the end of a field."""
        self.browser.click(selector, "")
        self.browser.value("document.activeElement.setSelectionRange(1e9, 1e9)")
        for key in words:
            self.browser.press(key) if key.isdigit() else self.browser.call("Input.insertText", text=key)

    def fields(self, selector):
        return self.browser.value(f"[...document.querySelectorAll('{selector} textarea')].map(one => one.value)")

    def go_on(self):
        """Presses Ctrl+Enter."""
        self.browser.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", windowsVirtualKeyCode=13, modifiers=2)

    def test_overlaps_are_decided_and_edited(self):
        page = self.browser
        self.fill(1, ["plan"], text(lines=12))
        self.cut()
        write(self.path(1, "plan"), text("Leave on Friday", "=======", MARKUP, 12))
        write(self.path(3, "plan"), text("Leave on Monday", "two", "by train", 12))
        self.heal()
        self.visit("plan")
        self.assertEqual(page.texts(".side pre"), ["Leave on Monday", "Leave on Friday", "by train", MARKUP])
        self.assertEqual(page.texts(".side mark")[:2], ["Monday", "Friday"])
        self.enter("Take host1")
        self.type_into(".overlap textarea", " at 2")
        self.take(1, "Take host3")
        self.assertEqual(self.fields(".overlap"), ["Leave on Monday"])
        self.take(1, "Take host1")
        self.look("overlaps")
        self.go_on()
        self.assertEqual(page.texts(".overlap.warn :focus"), ["Take host3"])
        self.enter("Both, host1 first")
        page.click(".merge .fold", "19 merged lines")
        page.call("Input.insertText", text="new\n")
        typed = self.fields(".merge")

        page.click("nav a", "Overview")
        page.shows("#hosts")
        self.visit("plan")
        self.assertEqual(self.fields(".merge"), typed)
        self.type_into(".overlap textarea", "3")
        page.value("window.dispatchEvent(new Event('acted'))")
        self.type_into(".overlap textarea", "0")
        self.go_on()
        self.finishes("Merged")
        wanted = text("Leave on Friday at 230", "=======", f"{MARKUP}\nby train", 12).decode()
        self.assertEqual(read(self.path(1, "plan")).decode().replace("new\n", "", 1), wanted)
        self.assertIn(b"new\n", read(self.path(1, "plan")))
        self.assertEqual(self.listed(), {})

    def test_a_version_that_arrives_is_not_overwritten(self):
        page = self.browser
        self.fill(1, ["plan"], text())
        self.edit_apart(overlapping=["plan"])
        self.heal()
        self.visit("plan")
        stamp = self.listed()["plan"]["stamp"]
        self.take(1, "Take host1")
        self.type_into(".overlap textarea", " mine")
        write(self.path(2, "plan"), text("late"))
        page.shows(".banner", "has changed")
        self.assertEqual(page.texts(".bottom button:disabled"), ["Save the result"])
        self.assertIn("changed", self.ask("merge", 404, "POST", path="plan", stamp=stamp, step=1)["error"])
        stamp = self.listed()["plan"]["stamp"]
        for wrong in ({"step": 1}, {"stamp": stamp}, {"stamp": stamp, "step": 2}, {"stamp": stamp, "step": -1}):
            self.ask("merge", 400, "POST", path="plan", **wrong)
        page.click("button", "Look again")
        page.shows(".side", "late")
        self.assertEqual(self.fields(".earlier"), [text("home mine").decode()])
        self.look("earlier-result")
        self.take(1, "Both, host2 first")
        os.chmod(self.path(1), 0o755)
        page.click("button", "Save the result")
        self.finishes("may not write")
        os.chmod(self.path(1), 0o777)
        page.click("button", "Save the result")
        self.finishes("Merged")
        self.hold({"plan": text("late\nhome")})

    def test_the_form_of_a_text_stays(self):
        def saved(name, first):
            code, end, last = forms[name]
            return (end.join([first, *["Grüße"] * 20_000, first]) + last).encode(code)
        forms = {"crlf": ("utf-8", "\r\n", "\r\n"), "bom": ("utf-8-sig", "\n", ""), "wide": ("utf-16", "\r\n", ""),
                 "mixed": ("utf-8", "\n", "\r\n"), "latin": ("latin-1", "\n", "\n")}
        page = self.browser
        for name in [*forms][1:]:
            write(self.path(1, name), saved(name, "old"))
        self.cut()
        for host in (1, 3):
            for name in forms:
                write(self.path(host, name), saved(name, f"ä{host}"))
            write(self.path(host, "encodings"), "ä".encode("utf-8" if host == 1 else "latin-1"))
        self.heal()
        for name in forms:
            self.visit(name)
            for number in (1, 2):
                self.take(number, "Take host1")
                self.type_into(f"[aria-label='Result of overlap {number}']", "ö")
            if name == "mixed":
                page.shows(".merge", "cannot be edited here", "mixed line ends")
            if name == "latin":
                self.take(1, "Take host3")
                self.type_into(".overlap textarea", "€")
                page.click("button", "Save the result")
                self.finishes("Latin-1 lacks")
                self.take(1, "Take host1")
            page.click("button", "Save the result")
            self.finishes("Merged")
            self.assertTrue(read(self.path(1, name)) == saved(name, "ä1" if name == "mixed" else "ä1ö"), name)
        self.visit("encodings")
        page.shows("main", "cannot be merged here", "different encodings")

    def test_three_versions_and_additions(self):
        page = self.browser
        self.fill(1, ["plan", "list"], text())
        self.cut(2, 3)
        for host in (1, 2, 3):
            write(self.path(host, "plan"), text(first=host))
            write(self.path(host, "list"), f"{host}\n", "a")
        self.heal()
        wait_until(lambda: [len(one["siblings"]) for one in self.listed().values()] == [3, 3], 30, self.listed)
        self.visit("list")
        page.shows(".column", "only added at the end")
        page.click("button", "Keep all changes")
        self.finishes("Merged")
        self.visit("plan")
        first, second, third = (one["host"] for one in self.listed()["plan"]["siblings"])
        self.take(1, f"Both, {second} first")
        page.click("button", f"Continue with {third}")
        self.finishes("Not saved yet")
        self.take(1, f"Both, {third} first")
        self.type_into(".overlap textarea", "!")
        self.look("third-version")
        page.click(".bottom button", "Back")
        page.click("button", f"Continue with {third}")
        self.assertEqual(len(self.listed()["plan"]["siblings"]), 3)
        page.click("button", "Save the result")
        self.finishes("Merged")
        self.hold({"plan": text(f"{third[-1]}\n{second[-1]}\n{first[-1]}!"), "list": text() + b"1\n2\n3\n"})


class Repository(BrowserTest, RepositoryTest):
    def test_a_repository_is_merged_or_resolved(self):
        page = self.browser
        self.tell({"merged": ("", commit("a"), commit("b")), "chosen": ("", commit("a"), commit("b")),
                   "overlap": ("", commit("a"), commit("a", 2))}, USER)
        for name, label, said in (("merged", "Merge the repository", "has a new commit"),
                                  ("overlap", "Merge the repository", "Changes overlap in a"),
                                  ("chosen", "Keep these versions", "is kept as main-host3")):
            page.open(f"{self.link}#conflicts")
            page.click("li a", name)
            page.shows(".title", "main has 1 commit of host3 and 1 of host1")
            self.look("repository")
            page.click("button", label)
            self.finishes(said)
            self.assertEqual(self.sh(f"git -C {name} rev-list --count --branches --no-merges", user=USER), "3\n")


if __name__ == "__main__":
    e2e.main()
