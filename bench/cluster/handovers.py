#!/usr/bin/env python3
"""Measure workloads in which two mounts of one filesystem keep taking a file or a directory from each other.

  handovers.py --mounts NAME=DIR1,DIR2 [--mounts ...] [--reps N] [--seconds S] [--files N] [--only WORKLOAD,...]

DIR1 and DIR2 are mounts of one filesystem. Each workload runs on all filesystems in turn. The table shows medians.

  locks      CTDB's ping_pong: a process on each mount locks the next of three bytes, then unlocks the previous one
  locks_rw   the same, and each process increments the byte that it has locked (ping_pong -rw)
  appends    the mounts alternate in opening a file, appending a line and closing it
  sqlite     a process on each mount commits 12 transactions, while a third runs VACUUM on each mount
  listing    `ls -l` of a directory on one mount, while a process on each mount creates files there
  creates    a process on each mount creates empty files in one directory
  additions  the same in a directory that has many files already
  removal    `rm -r` of 1,000 files that the other mount has just listed

A run that takes longer than --timeout is killed, and shown as "timed out". Standard library only.
"""

import argparse
import concurrent.futures
import contextlib
import fcntl
import functools
import os
import shutil
import sqlite3
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from figures import record
from filesystem.measuring import in_child
from filesystem.pages import MOOSEFS

TIMED_OUT = "timed out"


@dataclass(frozen=True)
class Run:
    one: str  # an empty directory
    two: str  # the same directory on the other mount
    seconds: float
    files: int


class WrongResult(Exception):
    pass


@contextlib.contextmanager
def on_both(run: Run, work: Callable[[str, int], int]) -> Iterator[list[concurrent.futures.Future[int]]]:
    """Calls work(directory, index of the mount) in a process for each mount."""
    with concurrent.futures.ProcessPoolExecutor(2) as pool:
        futures = [pool.submit(work, directory, index) for index, directory in enumerate((run.one, run.two))]
        yield futures
        for future in futures:
            future.result()


def sum_of_both(run: Run, work: Callable[[str, int], int]) -> int:
    with on_both(run, work) as futures:
        return sum(future.result() for future in futures)


def touch(path: str) -> None:
    os.close(os.open(path, os.O_CREAT | os.O_WRONLY, 0o644))


def ping_pong(until: float, writes: bool, directory: str, _index: int) -> int:
    fd = os.open(f"{directory}/file", os.O_RDWR)
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 0)
    count = 0
    while time.monotonic() < until:
        at = count % 3
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, (at + 1) % 3)
        if writes:
            os.pwrite(fd, bytes([(os.pread(fd, 1, at)[0] + 1) % 256]), at)
        fcntl.lockf(fd, fcntl.LOCK_UN, 1, at)
        count += 1
    os.close(fd)
    return count


def locks(run: Run, writes: bool = False) -> float:
    with open(f"{run.one}/file", "wb") as file:
        file.write(bytes(3))
    begin = time.monotonic()
    count = sum_of_both(run, functools.partial(ping_pong, begin + run.seconds, writes))
    seconds = time.monotonic() - begin
    with open(f"{run.one}/file", "rb") as file:
        if writes and (sum(file.read()) - count) % 256 != 0:
            raise WrongResult
    return 1000 * seconds / max(count, 1)


def appends(run: Run) -> float:
    lines: list[str] = []
    begin = time.monotonic()
    while time.monotonic() < begin + run.seconds:
        for directory in run.one, run.two:
            lines.append(f"line {len(lines)}\n")
            with open(f"{directory}/log", "a") as file:
                file.write(lines[-1])
    seconds = time.monotonic() - begin
    with open(f"{run.one}/log") as file:
        if file.readlines() != lines:
            raise WrongResult
    return 1000 * seconds / len(lines)


def execute(directory: str, script: str) -> None:
    with contextlib.closing(sqlite3.connect(f"{directory}/db", timeout=120, isolation_level=None)) as db:
        db.executescript(script)


def transactions(directory: str, index: int) -> int:
    for n in range(12):
        execute(directory, f"BEGIN IMMEDIATE; INSERT INTO t VALUES (0, hex(randomblob(500)));"
                           f"DELETE FROM t WHERE n > 0 AND n % 26 = {2 * n + index}; COMMIT")
    return 12


def sqlite(run: Run) -> float:
    execute(run.one, "PRAGMA page_size = 1024; CREATE TABLE t (n, x); CREATE INDEX i ON t (x);"
                     "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 4000) "
                     "INSERT INTO t SELECT n, hex(randomblob(n % 60)) FROM c")
    begin = time.monotonic()
    with on_both(run, transactions):
        for directory in run.one, run.two:
            execute(directory, "VACUUM")
    seconds = time.monotonic() - begin
    with contextlib.closing(sqlite3.connect(f"{run.two}/db")) as db:
        intact = db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
        if not intact or db.execute("SELECT count(*) FROM t WHERE n = 0").fetchone() != (24,):
            raise WrongResult
    return 1000 * seconds


def create_until(until: float, directory: str, index: int) -> int:
    count = 0
    while time.monotonic() < until:
        touch(f"{directory}/{index}-{count}")
        count += 1
    return count


def creates(run: Run) -> float:
    begin = time.monotonic()
    count = sum_of_both(run, functools.partial(create_until, begin + run.seconds))
    return 1000 * (time.monotonic() - begin) / max(count, 1)


def fill(run: Run) -> None:
    for n in range(run.files):
        touch(f"{run.two}/old-{n}")


def additions(run: Run) -> float:
    fill(run)
    return creates(run)


def create_while(path: str, directory: str, index: int) -> int:
    count = 0
    while os.path.exists(path):
        touch(f"{directory}/{index}-{count}")
        count += 1
    return count


def listing(run: Run) -> float:
    fill(run)
    with tempfile.NamedTemporaryFile() as flag, on_both(run, functools.partial(create_while, flag.name)):
        try:
            time.sleep(1)
            begin = time.monotonic()
            lines = subprocess.run(["ls", "-l", run.one], check=True, capture_output=True).stdout.count(b"\n")
            return 1000 * (time.monotonic() - begin) / lines
        finally:
            flag.close()


def removal(run: Run) -> float:
    os.mkdir(f"{run.one}/tree")
    for n in range(1000):
        touch(f"{run.one}/tree/{n}")
    os.listdir(f"{run.two}/tree")
    begin = time.monotonic()
    subprocess.run(["rm", "-r", f"{run.one}/tree"], check=True)
    return 1000 * (time.monotonic() - begin)


WORKLOADS: dict[str, tuple[Callable[[Run], float], str]] = {
    "locks": (locks, "lock"),
    "locks_rw": (functools.partial(locks, writes=True), "lock"),
    "appends": (appends, "line"),
    "sqlite": (sqlite, "run"),
    "listing": (listing, "file"),
    "creates": (creates, "file"),
    "additions": (additions, "file"),
    "removal": (removal, "run"),
}


def measure(workload: str, mounts: list[str], arguments: argparse.Namespace) -> float | None:
    name = f"handovers-{time.time_ns()}"
    one, two = (f"{mount}/{name}" for mount in mounts)
    os.mkdir(one)
    try:
        return WORKLOADS[workload][0](Run(one, two, arguments.seconds, arguments.files))
    except WrongResult:
        return None
    finally:
        if not arguments.keep:
            shutil.rmtree(one, ignore_errors=True)


def measure_with_limit(workload: str, mounts: list[str], arguments: argparse.Namespace) -> float | str | None:
    result = in_child(arguments.timeout, lambda: {"ms": measure(workload, mounts, arguments)})
    if "error" not in result:
        return None if result["ms"] is None else float(result["ms"])
    if result.get("timed_out"):
        return TIMED_OUT
    raise RuntimeError(f"{workload} on {mounts[0]}: {result.get('trace', result['error'])}")


def cell(results: list[float | str | None]) -> str:
    right = [result for result in results if isinstance(result, float)]
    if len(right) < len(results):
        return "wrong result" if None in results else TIMED_OUT
    median = statistics.median(right)
    return f"{median:.0f}" if median >= 100 else f"{median:.3g}"


def for_page(system: str, results: list[float | str | None]) -> str | list[float | str | None]:
    """The page shows a wrong result of the peer. One of Cairn stays None, so that its section fails."""
    if all(isinstance(result, float) for result in results) or (None in results and system != MOOSEFS):
        return results
    return cell(results)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mounts", action="append", required=True, metavar="NAME=DIR1,DIR2")
    parser.add_argument("--reps", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--files", type=int, default=3000, help="in the directory before `listing` and `additions`")
    parser.add_argument("--timeout", type=float, default=300, help="seconds for one run, with its preparation; default: %(default)s")
    parser.add_argument("--only", default=",".join(WORKLOADS), metavar="WORKLOAD,...")
    parser.add_argument("--keep", action="store_true", help="do not remove the files, which can take longer than the workload")
    arguments = parser.parse_args()
    systems = {name: mounts.split(",") for name, _, mounts in (named.partition("=") for named in arguments.mounts)}
    if any(len(mounts) != 2 for mounts in systems.values()):
        parser.error("--mounts needs two directories")
    workloads = arguments.only.split(",")
    if unknown := set(workloads) - set(WORKLOADS):
        parser.error(f"unknown workloads: {', '.join(sorted(unknown))}")
    print(f"| workload | ms per | {' | '.join(systems)} |\n|---|---|{'---:|' * len(systems)}")
    for workload in workloads:
        results: dict[str, list[float | str | None]] = {name: [] for name in systems}
        for _ in range(arguments.reps):
            for name, mounts in systems.items():
                results[name].append(measure_with_limit(workload, mounts, arguments))
        record(workload, **{name: for_page(name, runs) for name, runs in results.items()})
        print(f"| {workload} | {WORKLOADS[workload][1]} | {' | '.join(map(cell, results.values()))} |", flush=True)


if __name__ == "__main__":
    main()
