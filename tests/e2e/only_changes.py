"""Tests that a large file which is saved again costs the line and the disks little more than what has changed."""
import os
import random
import shutil
import sys

import lab as e2e

SIZE = e2e.number_of("--mib", 16) << 20


class Costs(e2e.LabTest):
    """Host 3 writes. Its bytes on the line are counted for one receiver."""
    receivers = 2

    def spent(self):
        """Waits until all hosts have everything. Returns the bytes that were sent, received and stored."""
        for host in (3, 1):
            e2e.must(e2e.program("kinfs"), "sync", self.lab.at(host))
        e2e.wait_until(lambda: all(self.lab.status(h)["hints"] == 0 for h in (3, 1, 2)), 120, "no hints")
        line = self.lab.status(3)["line"]
        stored = max(self.lab.status(host)["disk"]["block_bytes"] for host in self.lab.each())
        return line["bytes_sent"] // self.receivers, line["bytes_received"], stored

    def cost(self, what, change, name, content, reader):
        before = self.spent()
        change()
        e2e.wait_until(lambda: e2e.read(self.path(reader, name)) == content, 60, f"{what} on host {reader}")
        sent, received, stored = (after - earlier for after, earlier in zip(self.spent(), before))
        print(f"{what}: {sent >> 10} KiB sent, {received >> 10} received, {stored >> 10} stored", file=sys.stderr)
        return sent, received, stored

    def overwrite(self, host, content):
        e2e.write(self.path(host, "film"), content)

    def replace(self, host, content):
        e2e.write(self.path(host, "film.tmp"), content)
        os.rename(self.path(host, "film.tmp"), self.path(host, "film"))

    def begin(self):
        content = os.urandom(SIZE)
        sent, _, stored = self.cost("first copy", lambda: self.overwrite(3, content), "film", content, 1)
        self.assertGreater(min(sent, stored), SIZE)
        return content


class Near(Costs):
    def test_saves_and_a_copy(self):
        content = self.begin()
        for save in (self.overwrite, self.replace):
            for offset in (0, 5_000_000, SIZE - 100):
                content = content[:offset] + os.urandom(100) + content[offset + 100:]
            sent, _, stored = self.cost(save.__name__, lambda: save(3, content), "film", content, 1)
            self.assertLess(sent, SIZE // 50)
            self.assertLess(stored, 1 << 20)
        film, copy = self.path(3, "film"), self.path(3, "copy")
        self.assertLess(max(self.cost("copy", lambda: shutil.copyfile(film, copy), "copy", content, 1)), SIZE // 50)


class Roaming(Near):
    options = ("--roaming",)
    receivers = 1

    def test_insertions(self):
        content = self.begin()
        for length, save in ((6, self.overwrite), (100_000, self.replace)):
            for writer, reader in ((3, 1), (1, 3)):
                content = content[:3000] + os.urandom(length) + content[3000:]
                what = f"{length} bytes inserted on host {writer}"
                sent, received, _ = self.cost(what, lambda: save(writer, content), "film", content, reader)
                self.assertLess(sent + received, SIZE // 20)

    def test_texts_are_compressed(self):
        words = [os.urandom(4).hex() for _ in range(300)]
        for what, count, size in (("small", 200, 10_000), ("large", 1, 2_000_000)):
            texts = [" ".join(random.choices(words, k=size // 9)).encode() for _ in range(count)]

            def write_all():
                for number, text in enumerate(texts):
                    e2e.write(self.path(3, f"{what}{number}"), text)

            sent, _, _ = self.cost(f"{what} texts", write_all, f"{what}{count - 1}", texts[-1], 1)
            self.assertLess(sent, count * size // 2)


class Offline(Costs):
    options = ("--roaming",)
    receivers = 1

    def test_a_day_offline(self):
        content = self.begin()
        before, _, _ = self.spent()
        self.lab.cut(3)
        for save in range(12):
            content = content[:save << 20] + os.urandom(777) + content[save << 20:]
            self.replace(3, content)
        e2e.kinfs("lab", "heal", self.lab.root)  # on a busy machine it gives up waiting; spent() waits on
        self.assertLess(self.spent()[0] - before, 12 * SIZE // 50)
        self.assertTrue(e2e.read(self.path(1, "film")) == content)


if __name__ == "__main__":
    e2e.main()
