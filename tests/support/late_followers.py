"""Followers that answer late, like distant or busy ones. On an idle machine, a commit is otherwise so fast that other
messages rarely overtake its reply."""

import contextlib
import functools
import os
import signal
import subprocess
import sys
from collections.abc import Iterator

from local_cluster import STEADY, Cluster, Test, three_masters, wait_for

# Another process, because the test's own threads would delay a thread. It also ends if the test is killed.
PAUSER = """
import os, signal, sys, time
test, *followers = map(int, sys.argv[1:])
while os.getppid() == test:
    for number, seconds in (signal.SIGSTOP, 0.010), (signal.SIGCONT, 0.002):
        for pid in followers:
            os.kill(pid, number)
        time.sleep(seconds)
"""


def start_steady(cluster: Cluster) -> None:
    """Starts a cluster whose leader stays, even if a busy machine keeps the followers stopped for seconds."""
    cluster.configure({"master": STEADY})
    cluster.up()


@contextlib.contextmanager
def late_followers(cluster: Cluster) -> Iterator[None]:
    """The followers run only for a moment every 12 ms. The masters need the settings STEADY."""
    leader = wait_for("a leader", cluster.leader)
    followers = [cluster.pid(name) for name in cluster.master_names() if name != leader]
    assert followers, "a single master has no followers"
    pauser = subprocess.Popen([sys.executable, "-S", "-c", PAUSER, *map(str, [os.getpid(), *followers])], cwd="/", start_new_session=True)
    try:
        yield
        assert pauser.poll() is None, "a follower has ended"
    finally:
        pauser.kill()
        pauser.wait()
        for pid in followers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def with_late_followers(test: Test) -> Test:
    """Marks a test that has no settings of its own, and ends no master."""
    @functools.wraps(test)
    def run(cluster: Cluster) -> None:
        start_steady(cluster)
        with late_followers(cluster):
            test(cluster)

    return three_masters(run)
