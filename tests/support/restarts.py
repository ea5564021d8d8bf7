"""Replaces the process of a mount, for restart_test, hold_test and restart_programs_test.

Starting a command closes the inherited files, which waits for their mount. So nothing here starts one during a pause.
"""

import contextlib
import os
import re
import signal

from local_cluster import CAIRN, PATIENCE, STEADY, run, wait_for

# A slow restart must not end the session. bench/cluster/pauses.py measures how long restarts take.
LONG_SESSIONS = {"master": {"cluster": {"session_time": '"10min"'}}}
LONG_SESSIONS_NO_ELECTIONS = {"master": {**LONG_SESSIONS["master"], **STEADY}}


class Mount:
    """A mount in the background, unless its watchdog and log are given."""

    def __init__(self, cluster, name="mnt", options=f"mount_timeout={PATIENCE}", watchdog=None, log=None):
        self.path = os.path.join(cluster.folder, name) if watchdog else cluster.mount(name, options)
        self.watchdog = watchdog or int(cluster.mount_pids(self.path)["guardian_pid"])
        self.log = log or cluster.mount_pids(self.path)["log_file"]

    def process(self):
        """The newest child of the watchdog, or None."""
        children = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                # Reading `stat` can wait for an execve on another test's stopped mount. Reading `status` cannot.
                with open(f"/proc/{pid}/status", errors="replace") as f:
                    if f"\nPPid:\t{self.watchdog}\n" not in f.read():
                        continue
                with open(f"/proc/{pid}/stat", errors="replace") as f:
                    fields = f.read().rsplit(")", 1)[1].split()
                if fields[0] != "Z":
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
        before, process = len(self.pauses()), self.process()
        os.kill(process, number)
        # After a remount, the line about the killed process may still be on its way to the log.
        wait_for("the next process", lambda: any(f" pid={process} " not in line for line in self.events("mount.restarted")[before:]))

    def remount(self):
        run([CAIRN, "remount", self.path])

    def check_nothing_lost(self):
        for name in ("client.not_resumed", "client.writes_lost", "client.session_ended", "fuse.request_dropped"):
            assert not self.events(name), self.events(name)


def cached_mount(cluster, name="mnt"):
    """A mount with a disk cache of the smallest size, so that tests also fill it."""
    return Mount(cluster, name, cluster.with_disk_cache(name, f"cache_size=16MiB,mount_timeout={PATIENCE}"))
