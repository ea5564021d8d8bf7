#!/usr/bin/env python3
"""Count what `cairn top` and `cairn trace` cost a mount.

  instructions.py [--calls 20000]

Runs a mount under Callgrind, and counts its instructions for each call, from reading the request to the answer. The
watcher's own requests are included. Shares are relative to an unwatched mount. The kernel's instructions are not
counted, and the workloads are the cheapest calls that reach the mount, so real shares are smaller. Needs root and
Debian's valgrind.
"""

import argparse
import contextlib
import glob
import os
import re
import subprocess
import sys
import time
from typing import Callable, Iterator

from figures import record

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tests", "system"))

from local_cluster import CAIRN, Cluster, run, wait_for  # noqa: E402

PAGE = os.urandom(4096)
WATCHERS: dict[str, list[str]] = {"top": ["top"], "trace --slow": ["trace", "--slow", "1s"], "trace": ["trace"]}
ON_A_TERMINAL = [sys.executable, "-c", "import pty, sys; pty.spawn(sys.argv[1:])"]


def write(folder: str, count: int) -> None:
    fd = os.open(f"{folder}/pages", os.O_WRONLY | os.O_CREAT)
    for number in range(count):
        os.pwrite(fd, PAGE, number % 16 * len(PAGE))
    os.close(fd)


def read_direct(folder: str, count: int) -> None:
    fd = os.open(f"{folder}/pages", os.O_RDONLY | os.O_DIRECT)
    for number in range(count):
        os.pread(fd, len(PAGE), number % 16 * len(PAGE))
    os.close(fd)


def look_up(folder: str, count: int) -> None:
    prefix = f"{folder}/{time.monotonic_ns()}"
    for number in range(count):
        os.access(f"{prefix}-{number}", os.F_OK)


WORKLOADS: dict[str, Callable[[str, int], None]] = {"write": write, "read": read_direct, "lookup": look_up}


@contextlib.contextmanager
def started(command: list[str]) -> Iterator[None]:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def instructions(folder: str, prefix: str, work: Callable[[], None]) -> int:
    """Callgrind writes its counts to a new file at each lseek."""
    with open(f"{folder}/marker", "rb") as marker:
        os.lseek(marker.fileno(), 0, os.SEEK_HOLE)
        work()
        os.lseek(marker.fileno(), 0, os.SEEK_HOLE)
    with open(max(glob.glob(f"{prefix}.*"), key=lambda name: int(name.rpartition(".")[2]))) as f:
        return sum(int(total) for total in re.findall(r"^totals: (\d+)", f.read(), re.MULTILINE))


def measure(cluster: Cluster, name: str, watcher: list[str], calls: int) -> dict[str, float]:
    """Instructions per call, by workload."""
    path = os.path.join(cluster.folder, name)
    os.mkdir(path)
    cluster.mounts.append(path)
    prefix = f"{path}-callgrind"
    stripped = f"{path}-cairn"  # Valgrind cannot read Clang's debug information
    run(["objcopy", "--strip-debug", CAIRN, stripped])
    with contextlib.ExitStack() as stack:
        stack.enter_context(started(["valgrind", "--tool=callgrind", f"--callgrind-out-file={prefix}", "--dump-before=fuse_reply_lseek",
                                     "--toggle-collect=cairn::FuseServer::serve()", stripped, "mount", "-f",
                                     cluster.masters(), path, "-o", "norestart"]))
        wait_for("the mount", lambda: os.path.ismount(path))
        folder = f"{path}/{name}"
        os.mkdir(folder)
        run(["truncate", "--size=1", f"{folder}/marker"])
        if watcher:
            stack.enter_context(started([*ON_A_TERMINAL, CAIRN, *watcher, path]))
        counts = {}
        for workload, work in WORKLOADS.items():
            work(folder, calls // 4)
            counts[workload] = min(instructions(folder, prefix, lambda: work(folder, calls)) for _ in range(2)) / calls
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--calls", type=int, default=20_000)
    arguments = parser.parse_args()
    os.environ["TERM"] = "xterm"
    cluster = Cluster()
    try:
        cluster.up()
        base = measure(cluster, "unwatched", [], arguments.calls)
        print(f"{'':<14}" + "".join(f"{workload:>18}" for workload in WORKLOADS))
        print(f"{'unwatched':<14}" + "".join(f"{count:>18.0f}" for count in base.values()))
        for number, (name, watcher) in enumerate(WATCHERS.items()):
            counts = measure(cluster, f"watched{number}", watcher, arguments.calls)
            record(name, **{one: round(100 * (counts[one] / base[one] - 1)) for one in WORKLOADS})
            print(f"{name:<14}" + "".join(f"{counts[one]:>10.0f} {counts[one] / base[one] - 1:>+7.1%}" for one in WORKLOADS), flush=True)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
