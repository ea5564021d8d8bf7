#!/usr/bin/env python3
"""Measure how long programs wait while the process of a mount is replaced.

  pauses.py [--rounds N] [--files N]

Starts a local cluster. A program calls statvfs on the mount in a loop, which always needs the mount's process. Its longest
call during a restart is the pause. The restart "none" shows how long calls take anyway. In the rows for writes, the
program instead writes 1 MiB per call: paced to at most 50 MiB/s, or as fast as it can.
Needs root, and a build with the tests' libfaulty_process.so (for the hang).
"""

import argparse
import os
import signal
import statistics
import sys
import threading
import time
from typing import Callable

from figures import record

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tests", "system"))

from local_cluster import Cluster  # noqa: E402
from support.restart_checks import faulty_mount  # noqa: E402


def longest_call(call: Callable[[], object], during: Callable[[], object], rest: float) -> float:
    over, took = threading.Event(), [0.0]

    def loop() -> None:
        while not over.wait(rest):
            begin = time.monotonic()
            call()
            took.append(time.monotonic() - begin)

    thread = threading.Thread(target=loop)
    thread.start()
    try:
        time.sleep(0.3)
        during()
        time.sleep(0.3)
    finally:
        over.set()
        thread.join()
    return max(took)


def measure(cluster: Cluster, rounds: int, files: int) -> None:
    cluster.up()
    mount = faulty_mount(cluster)

    def hang() -> None:
        open(os.environ["CAIRN_TEST_HANG"], "w").close()
        os.path.exists(f"{mount.path}/hang-once")

    def report(load: str, call: Callable[[], object], hangs: bool = False, rest: float = 0.001) -> None:
        ways = {"none": lambda: time.sleep(0.2), "remount": mount.remount, "SIGKILL": mount.kill, "SIGSEGV": lambda: mount.kill(signal.SIGSEGV)}
        for name, way in {**ways, **({"hang": hang} if hangs else {})}.items():
            pauses = []
            for _ in range(rounds):
                pauses.append(longest_call(call, way, rest) * 1000)
                time.sleep(1.9 if name == "SIGSEGV" else 0)  # crashes in quick succession count as failed starts
            record(load, **{name: pauses})
            print(f"{load:<32}{name:<9}{statistics.median(pauses):>10.0f}{max(pauses):>12.0f}", flush=True)

    print(f"{'load':<32}{'restart':<9}{'median ms':>10}{'longest ms':>12}")
    report("idle", lambda: os.statvfs(mount.path), hangs=True)
    data = os.urandom(1 << 20)

    def write() -> None:
        with open(f"{mount.path}/large", "r+b", buffering=0) as f:
            f.seek(time.monotonic_ns() % 256 << 20)
            f.write(data)

    open(f"{mount.path}/large", "w").close()
    report("paced writes", write, rest=0.02)
    report("fast writes", write)
    for number in range(files):
        if number % 1000 == 0:
            os.mkdir(f"{mount.path}/{number // 1000}")
        os.mknod(f"{mount.path}/{number // 1000}/{number}")
    report("many cached files", lambda: os.statvfs(mount.path))
    mount.check_nothing_lost()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="restarts per row")
    parser.add_argument("--files", type=int, default=300_000, help="for the last rows")
    arguments = parser.parse_args()
    cluster = Cluster()
    try:
        measure(cluster, arguments.rounds, arguments.files)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
