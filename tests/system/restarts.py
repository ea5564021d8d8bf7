"""Replaces the process of a mount, for restart_test and restart_programs_test.

Starting a command closes the inherited files, which waits for their mount. So nothing here starts one during a pause.
"""

import contextlib
import os
import re
import signal
import time

from local_cluster import CAIRN, run


def wait_for(what, condition, seconds):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"{what}: not within {seconds} s"
        time.sleep(0.01)


class Mount:
    """A mount in the background, unless its watchdog and log are given."""

    def __init__(self, cluster, name="mnt", options="", watchdog=None, log=None):
        self.path = os.path.join(cluster.folder, name) if watchdog else cluster.mount(name, options)
        self.watchdog = watchdog or int(cluster.mount_pids(self.path)["guardian_pid"])
        self.log = log or cluster.mount_pids(self.path)["log_file"]

    def process(self):
        """The newest child of the watchdog, or None."""
        children = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", errors="replace") as f:
                fields = f.read().rsplit(")", 1)[1].split()
                if int(fields[1]) == self.watchdog and fields[0] != "Z":
                    children.append((int(fields[19]), int(pid)))
        return max(children)[1] if children else None

    def events(self, name):
        with open(self.log, errors="replace") as f:
            return [line for line in f if f" {name} " in line]

    def pauses(self):
        """In seconds, of all restarts."""
        return [int(re.search(r"pause_ms=(\d+)", line)[1]) / 1000 for line in self.events("mount.restarted")]

    def kill(self, number=signal.SIGKILL):
        """Returns when the next process serves the mount."""
        before = len(self.pauses())
        os.kill(self.process(), number)
        wait_for("the next process", lambda: len(self.pauses()) > before, 30)

    def remount(self):
        run([CAIRN, "remount", self.path])

    def check_nothing_lost(self):
        for name in ("client.not_resumed", "client.writes_lost", "client.session_ended", "fuse.request_dropped"):
            assert not self.events(name), self.events(name)
