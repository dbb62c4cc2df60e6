"""Tests a laptop that is 20 ms away from its server, on a line with room to spare."""
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait

import lab as e2e
from hosts import SHARED, Host
from lab import SLACK, read, write
from laptop import WithLaptop, on
from long_line import long_line

ROUND_TRIP_SECONDS = 0.02


def plant_first_copy(host: Host) -> dict[str, bytes]:
    """Writes 3000 files with 28 MiB, of which one in ten has blocks."""
    dice = random.Random(1)
    files = {f"{n % 300}/{n}": dice.randbytes(dice.randrange(20_000, 100_000) if n % 11 == 0 else dice.randrange(9500))
             for n in range(3000)}
    for name, content in files.items():
        os.makedirs(on(host, os.path.dirname(name)), exist_ok=True)
        write(on(host, name), content)
    return files


def received_by(host: Host) -> int:
    lines = read(f"/proc/{host.pid}/net/dev").splitlines()
    return next(int(line.split()[1]) for line in lines if line.split()[0] == b"eth0:")


class FarLaptop(WithLaptop):
    def setUp(self) -> None:
        self.begin(1)
        self.server = self.hosts[1]
        self.laptop = self.hosts.add(2, 0)
        self.enterContext(long_line(self.hosts, self.laptop, ROUND_TRIP_SECONDS))

    def join_laptop(self) -> None:
        self.laptop.must("kinfs", "join", self.server.must("kinfs", "invite").strip(), "--mount", SHARED, "--roaming")

    def test_the_first_copy_takes_few_round_trips(self) -> None:
        files = plant_first_copy(self.server)
        began = time.monotonic()
        self.join_laptop()
        with ThreadPoolExecutor() as pool:
            sync = pool.submit(self.laptop.must, "kinfs", "sync", timeout=300)
            seen = [(time.monotonic(), received_by(self.laptop))]
            while not wait([sync], 0.05).done:
                seen.append((time.monotonic(), received_by(self.laptop)))
            sync.result()
        round_trips = (time.monotonic() - began) / ROUND_TRIP_SECONDS
        # The last comparison takes some bytes too.
        tail = time.monotonic() - min(when for when, count in seen if count > seen[-1][1] - 100_000)
        print(f"the join and the first copy took {round_trips:.0f} round-trip times, {tail:.1f} s after the last file")
        self.hosts.cut(self.laptop)
        self.assertEqual([name for name, content in files.items() if read(on(self.laptop, name)) != content], [])
        self.assertLess(round_trips, 400 * SLACK)
        self.assertLess(tail, 2 * SLACK)

    def test_a_file_that_is_synced_without_a_pause_reaches_the_server(self) -> None:
        self.join_laptop()
        first_bytes, record_bytes = 20_000, 100
        write(on(self.laptop, "records"), os.urandom(first_bytes))
        self.laptop.must("kinfs", "sync")
        synced, ends = [time.monotonic()], time.monotonic() + 20

        def add_records() -> None:
            with open(on(self.laptop, "records"), "ab", buffering=0) as file:
                while synced[-1] < ends:
                    time.sleep(0.005)  # tidy: allow sleep, the pace of the program
                    file.write(os.urandom(record_bytes))
                    os.fsync(file.fileno())
                    synced.append(time.monotonic())
        writer = threading.Thread(target=add_records)
        writer.start()
        behind = 0.0
        while writer.is_alive():
            records = (len(read(on(self.server, "records"))) - first_bytes) // record_bytes
            behind = max(behind, synced[-1] - synced[min(records, len(synced) - 1)])
            writer.join(0.2)
        print(f"{len(synced)} records; the server was at most {behind:.1f} s behind")
        self.assertLess(behind, 2 * SLACK)


if __name__ == "__main__":
    e2e.main()
