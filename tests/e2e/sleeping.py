"""Tests the hook that holds the users of a mount while the machine sleeps. It sees only the processes of its host."""
import os
import signal
import threading
import time

import lab as e2e
from hosts import SHARED
from joining import Joining
from lab import read, wait_until, write

HOOK = os.path.join(e2e.BIN, "../lib/systemd/system-sleep/kinfs")
# Each look is a call to the mount, by a program that has nothing open there. A shell would take SIGSTOP for Ctrl-Z.
SEARCH = f"""import os, subprocess, sys
look = "import os\\nwhile True: os.statvfs('{SHARED}'); os.write(1, b'.')"
child = subprocess.Popen([sys.executable, "-c", look], stdout=open("/srv/looks", "w"))
status = os.waitpid(child.pid, os.WUNTRACED)[1]
open("/srv/ended", "w").write(str(status))
"""


class Sleeping(Joining):
    COUNT = 1

    def setUp(self) -> None:
        super().setUp()
        self.host = self.hosts[1]
        self.init(self.host, "--mount", SHARED)
        write(self.host.path("/srv/search.py"), SEARCH)
        self.host.must("sh", "-c", f"""exec >/dev/null 2>&1 </dev/null; touch /srv/looks; python3 /srv/search.py &
            (cd {SHARED}; exec sleep 1000) & (cd /srv; exec tail -f /dev/null) &""")
        self.goes_on()

    def looks(self) -> int:
        return os.path.getsize(self.host.path("/srv/looks"))

    def goes_on(self) -> None:
        before = self.looks()
        wait_until(lambda: self.looks() > before + 100, 10, "the search goes on")
        self.assertFalse(os.path.exists(self.host.path("/srv/ended")))

    def is_held(self, program: str) -> bool:
        return any(b"tracing stop" in read(f"/proc/{pid}/status") for pid in self.host.pids(program))

    def prepare_for_sleep_beside_stopped_mount(self) -> None:
        """The mount goes on a second after the hook has begun, so a caller is sure to be waiting then."""
        def wake() -> None:
            wait_until(lambda: os.path.exists(self.host.path("/run/kinfs-sleep")), 10, "the hook has begun")
            time.sleep(1)  # tidy: allow sleep, a slow call
            self.host.signal(signal.SIGCONT, "mount.kinfs")
        waker = threading.Thread(target=wake)
        waker.start()
        self.addCleanup(waker.join)
        self.host.must(HOOK, "pre", "suspend")

    def test_only_the_users_of_the_mount_are_held(self) -> None:
        for _ in range(3):
            self.host.signal(signal.SIGSTOP, "mount.kinfs")
            self.prepare_for_sleep_beside_stopped_mount()
            before = self.looks()
            self.assertEqual([self.is_held(name) for name in ("sleep", "tail", "mount.kinfs", "kinfsd")],
                             [True, False, False, False])
            write(self.on(self.host, "letter"), "the mount still answers")
            self.assertEqual(self.looks(), before)
            self.host.must(HOOK, "post", "suspend")
            self.goes_on()
            wait_until(lambda: not self.is_held("sleep"), 5, "all programs go on")

    def test_the_hook_waits_for_a_slow_read(self) -> None:
        write(self.on(self.host, "film"), os.urandom(1 << 20))
        self.host.must("sh", "-c", f"""exec >/dev/null 2>&1 </dev/null; mkfifo /srv/go
            dd if={SHARED}/film iflag=nocache count=0; (read -r _ </srv/go; exec cat) <{SHARED}/film &""")
        self.host.signal(signal.SIGKILL, "python3")
        self.host.signal(signal.SIGSTOP, "mount.kinfs")
        write(self.host.path("/srv/go"), "\n")
        wait_until(lambda: self.host.pids("cat"), 5, "the reader runs")
        self.prepare_for_sleep_beside_stopped_mount()
        self.assertTrue(self.is_held("cat"))

    def test_the_programs_go_on_if_the_holder_is_killed(self) -> None:
        self.host.must(HOOK, "pre", "suspend")
        self.assertTrue(self.is_held("sleep"))
        self.host.signal(signal.SIGKILL, "kinfs")
        self.goes_on()


if __name__ == "__main__":
    e2e.main()
