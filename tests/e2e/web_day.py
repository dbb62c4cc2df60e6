"""Uses the page on a laptop that comes home with 1,000 conflicts in two volumes. See web_page.py for pictures."""
import os

import lab as e2e
import web_page
from conflicts import text
from joining import DONE
from lab import read, wait_until, write

BASE, HOME, AWAY = "We meet on Monday at noon.", "We meet on Friday at noon.", "We meet on Monday at ten o'clock."
TOP_OF_ROW = "document.querySelector('[data-key$=\"/%s\"]').getBoundingClientRect().top"


class Day(web_page.BrowserTest):
    options = ("--roaming",)

    def mount_photos(self, host):
        at = os.path.join(self.lab.directory, f"photos{host}")
        wait_until(lambda: self.lab.kinfs(host, "mount", "--keep", "photos", at).returncode == DONE, 10, at)
        self.addCleanup(wait_until, lambda: self.lab.kinfs(host, "umount", at).returncode == DONE, 10, at)
        return at

    def find(self, words, amount):
        self.browser.click("input[type=search]", "")
        self.browser.value("document.activeElement.select()")
        self.browser.call("Input.insertText", text=words)
        self.browser.shows(".tools", f"of {amount} conflicts selected")

    def settle_all(self, words, amount, button, outcome="Settled"):
        self.find(words, amount)
        self.browser.click(".tools label", "", "input")
        self.browser.shows(".tools", f"{amount} of {amount}")
        self.browser.click(".tools button", button)
        self.browser.click("dialog .primary", f"Settle {amount} conflicts")
        self.finishes(outcome)

    def come_home(self):
        self.lab.kinfs(1, "volume", "create", "photos", "--files").check_returncode()
        tops = {host: self.mount_photos(host) for host in (1, 3)}
        clean, overlapping = [f"clean/{i:03}" for i in range(20)], [f"notes/{i:03}" for i in range(480)]
        self.fill(1, clean + overlapping, text(BASE))
        self.cut()
        self.fill(1, clean + overlapping, text(HOME))
        self.fill(3, clean, text(BASE, third="three or four"))
        self.fill(3, overlapping, text(AWAY))
        for host, top in tops.items():
            for i in range(500):
                write(f"{top}/lake{i:03}.txt", f"by host{host}")
        self.heal()
        return tops[3]

    def test_a_thousand_conflicts(self):
        page, photos = self.browser, self.come_home()
        self.lab.kinfs(2, "sync").check_returncode()
        self.start_server(self.lab.at(2), 0)
        page.open(self.link + "#conflicts")
        page.shows(".banner", "Volume photos has 500 conflicts")
        self.start_server(self.lab.at(3), 0)
        page.open(self.link)
        page.shows("#volumes li", "photos", "500 conflicts")
        self.look("volumes")
        page.click("a", "Settle 1,000 conflicts")
        self.find("NOTES/ host3", 480)
        page.click("button", "Show more")
        page.click("li", "notes/301", "input")
        self.look("many")
        page.value("document.querySelector('[data-key$=\"/300\"] a').scrollIntoView({block: 'center'})")
        place = page.value(TOP_OF_ROW % 299)
        page.click("li a", "notes/300")
        page.shows(".column", "Common ancestor")
        self.assertCountEqual(page.texts(".column mark"), ["Monday", "noon", "Friday", "ten o'clock"])
        self.look("words")
        self.says(DONE, "resolve", "--newest", "notes/000", "notes/001", host=3)
        page.click("button", "Keep both")
        self.finishes("Kept each")
        page.shows(".tools", "1 of 477 conflicts selected")
        self.assertAlmostEqual(page.value(TOP_OF_ROW % 299), place, delta=3)
        self.assertEqual([read(self.path(3, "notes", name)) for name in ("300", "300 (host1)")],
                         [text(AWAY), text(HOME)])
        write(self.path(3, "notes/301"), text("unseen"))
        page.shows(".tools", "0 of 477")

        self.settle_all("notes/01", 10, "Keep all changes", "Not all of that has worked")
        self.settle_all("notes/", 477, "Keep those of host1")
        self.find("clean/", 20)
        page.click("li a", "clean/000")
        page.shows(".column", "Merged")
        self.assertEqual(page.texts("main button")[0], "Keep all changes")
        self.look("merged")
        page.click("a", "All conflicts")
        self.settle_all("clean/", 20, "Keep all changes")
        self.settle_all("lake00", 10, "Keep both")
        self.find("photos:", 490)
        page.click("li a", "lake010")
        page.click(".column", "by host1", "button")
        self.finishes("Kept")
        self.settle_all("photos:", 489, "Keep the newest")
        page.shows("main", "No conflicts")
        self.assertEqual([read(self.path(3, name)) for name in ("notes/479", "clean/019")],
                         [text(HOME), text(HOME, third="three or four")])
        self.assertEqual([read(f"{photos}/lake{name}.txt")[-1:] for name in ("009 (host1)", "009", "010", "499")],
                         [b"1", b"3", b"1", b"3"])
        page.press("3")
        page.click("a.button", "photos")
        page.click("li a", "lake499")
        page.shows("li", "Saved on host1")
        page.click("button", "Pin to this host")
        self.finishes("Pinned")
        self.assertEqual(self.lab.kinfs(3, "pin", "--list").stdout.decode(), f"{photos}/lake499.txt\n")
        page.press("1")
        page.click("#pins li", "photos:/lake499", "button")
        self.finishes("Unpinned")
        self.assertEqual(self.lab.kinfs(3, "pin", "--list").stdout, b"")

    def test_the_host_is_paused_and_invites(self):
        page = self.browser
        self.start_server(self.lab.at(3), 0)
        page.open(self.link)
        page.click("button", "Pause")
        page.click("dialog button", "For an hour")
        self.finishes("Paused")
        self.assertTrue(self.lab.status(3)["line"]["paused_until"])
        page.click("button", "Resume")
        self.finishes("Resumed")
        self.assertFalse(self.lab.status(3)["line"]["paused"])
        page.click("button", "Invite a host")
        page.shows("dialog[open] pre", "kinfs join")
        self.look("invite")
        self.lab.kinfs(3, "invite", "--withdraw", page.texts("dialog pre")[0].split()[2]).check_returncode()


if __name__ == "__main__":
    e2e.main()
