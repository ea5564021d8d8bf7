#!/usr/bin/env python3
"""Measure many mounts of one filesystem that use one file, each with one process.

  one_file.py --mounts NAME=DIR1,DIR2,... [--mounts ...] [--counts 4,16] [--seconds S] [--only WORKLOAD,...]
  HARNESS=one_file.py run-mounts.sh [options]

  records   each writes a record of 47,008 bytes at its own offset, and waits for the others, as IOR does in IO500's "hard" test
  appends   each appends lines of 128 bytes to an open log, as fast as it can
  counter   each locks the file with fcntl, increments a number in it, and unlocks it
  polled    one overwrites 8 bytes every 50 ms, while the others call read and fstat every 10 ms

A cell has the ms per write, the ms of the longest write, and on Cairn the recalls per write. The time per write is the
whole run, including a final fsync, divided by the writes of all mounts. For `polled`, it is the writer's mean call.

Processes that still run --grace seconds after the end are killed. Their cell says "starved", and counts the finished
writes. The file of every other run is verified. If that fails on Cairn, or a call does, the exit status is 1."""

import argparse
import contextlib
import fcntl
import multiprocessing
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from figures import record
from filesystem.measuring import in_child
from filesystem.pages import CAIRN, number
from mount_counters import totals

RECORD_BYTES, NUMBER_BYTES = 47_008, 8
LINE_BYTES = 128  # no line crosses a page boundary. On MooseFS, the lines of other mounts could get between its parts
WRITE_PAUSE_SECONDS, POLL_PAUSE_SECONDS = 0.05, 0.01
ENDING_SECONDS = 20  # a killed process ends only when its mount has answered
CHECK_SECONDS = 30  # for creating the file, and for verifying it
FORK = multiprocessing.get_context("fork")


class Progress:
    """Shared by the processes of a run. It stays readable if they hang. Each changes only the elements of its own rank."""

    def __init__(self, ranks: int, seconds: float) -> None:
        self.ranks, self.seconds = ranks, seconds
        self.writes = FORK.RawArray("q", ranks)
        self.writing_since, self.longest, self.busy, self.ended_at = (FORK.RawArray("d", ranks) for _ in range(4))
        self.began_at, self.is_over = FORK.RawValue("d", time.monotonic()), FORK.RawValue("b")
        self.start = FORK.Barrier(ranks, self._begin)
        self.step = FORK.Barrier(ranks, self._end_step)

    def _begin(self) -> None:
        self.began_at.value = time.monotonic()

    def _end_step(self) -> None:
        self.is_over.value = not self.has_time()

    def has_time(self) -> bool:
        return bool(time.monotonic() < self.began_at.value + self.seconds)

    @contextlib.contextmanager
    def writing(self, rank: int) -> Iterator[None]:
        self.writing_since[rank] = time.monotonic()
        yield
        self.end_write(rank)
        self.writes[rank] += 1

    def end_write(self, rank: int, at: float = 0) -> None:
        if self.writing_since[rank]:
            seconds = (at or time.monotonic()) - self.writing_since[rank]
            self.writing_since[rank] = 0
            self.longest[rank] = max(self.longest[rank], seconds)
            self.busy[rank] += seconds


def write_records(fd: int, rank: int, progress: Progress) -> None:
    data = bytes([rank % 255 + 1]) * RECORD_BYTES
    while not progress.is_over.value:
        with progress.writing(rank):
            os.pwrite(fd, data, (progress.writes[rank] * progress.ranks + rank) * RECORD_BYTES)
        progress.step.wait()


def has_records(content: bytes, writes: list[int]) -> bool:
    return content == b"".join(bytes([rank % 255 + 1]) * RECORD_BYTES for rank in range(len(writes))) * writes[0]


def line(rank: int, index: int) -> bytes:
    return f"{rank} {index}".encode().ljust(LINE_BYTES - 1) + b"\n"


def append_lines(fd: int, rank: int, progress: Progress) -> None:
    while progress.has_time():
        with progress.writing(rank):
            os.write(fd, line(rank, progress.writes[rank]))


def has_lines(content: bytes, writes: list[int]) -> bool:
    """The sort is stable, so each writer's lines must be in their order."""
    found = sorted(content.splitlines(keepends=True), key=lambda one: one.partition(b" ")[0])
    return found == [line(rank, index) for rank in sorted(range(len(writes)), key=str) for index in range(writes[rank])]


def increment(fd: int, rank: int, progress: Progress) -> None:
    while progress.has_time():
        with progress.writing(rank):
            fcntl.lockf(fd, fcntl.LOCK_EX)
            os.pwrite(fd, (int.from_bytes(os.pread(fd, NUMBER_BYTES, 0)) + 1).to_bytes(NUMBER_BYTES), 0)
            fcntl.lockf(fd, fcntl.LOCK_UN)


def has_count(content: bytes, writes: list[int]) -> bool:
    return content == sum(writes).to_bytes(NUMBER_BYTES)


def write_or_poll(fd: int, rank: int, progress: Progress) -> None:
    while progress.has_time():
        if rank == 0:
            time.sleep(WRITE_PAUSE_SECONDS)
            with progress.writing(rank):
                os.pwrite(fd, (progress.writes[rank] + 1).to_bytes(NUMBER_BYTES), 0)
        else:
            os.pread(fd, NUMBER_BYTES, 0)
            os.fstat(fd)
            time.sleep(POLL_PAUSE_SECONDS)


@dataclass(frozen=True)
class Workload:
    work: Callable[[int, int, Progress], None]
    is_right: Callable[[bytes, list[int]], bool]
    initial: bytes = b""
    flags: int = os.O_RDWR  # as MPI-IO and HDF5 open their files
    has_one_writer: bool = False


WORKLOADS = {
    "records": Workload(write_records, has_records),
    "appends": Workload(append_lines, has_lines, flags=os.O_WRONLY | os.O_APPEND),
    "counter": Workload(increment, has_count, bytes(NUMBER_BYTES)),
    "polled": Workload(write_or_poll, has_count, bytes(NUMBER_BYTES), has_one_writer=True),
}


def start_process(workload: Workload, path: str, rank: int, progress: Progress) -> int:
    """Not multiprocessing.Process: Python would wait for a blocked one at its exit."""
    if pid := os.fork():
        return pid
    status = 1
    try:
        is_writer = rank == 0 or not workload.has_one_writer
        fd = os.open(path, workload.flags if is_writer else os.O_RDONLY)
        progress.start.wait()
        workload.work(fd, rank, progress)
        if is_writer:
            os.fsync(fd)
        os.close(fd)
        progress.ended_at[rank] = time.monotonic()
        status = 0
    except threading.BrokenBarrierError:
        pass  # another process has failed
    except Exception:
        traceback.print_exc()
        progress.start.abort()
        progress.step.abort()
    finally:
        os._exit(status)


def reap(pids: set[int], until: Callable[[], float]) -> bool:
    """Removes the processes that end in time from the set. Returns whether all of those have succeeded."""
    statuses = []
    while pids and time.monotonic() < until():
        time.sleep(0.05)
        for pid in list(pids):
            ended, status = os.waitpid(pid, os.WNOHANG)
            if ended:
                pids.remove(pid)
                statuses.append(status)
    return not any(statuses)


def count_recalls(mounts: list[str]) -> float | None:
    try:
        return sum(totals(mount, "cairn_client_recalls_total")[0] for mount in mounts)
    except OSError:
        return None  # another filesystem


@dataclass
class Outcome:
    cell: str
    has_failed: bool = False
    is_blocked: bool = False  # a process could not be ended, and would disturb further runs


def figures(workload: Workload, progress: Progress, recalls: float | None) -> str:
    writes = sum(progress.writes)
    seconds = progress.busy[0] if workload.has_one_writer else max(progress.ended_at) - progress.began_at.value
    if not writes:
        return f"no write in {number(seconds)} s"
    values = [1000 * seconds / writes, 1000 * max(progress.longest), *([] if recalls is None else [recalls / writes])]
    return "; ".join(map(number, values))


def unfinished(action: str, result: dict[str, object]) -> Outcome:
    print(f"{action} the file: {result['error']}", file=sys.stderr)
    return Outcome(f"starved while {action} the file", is_blocked=True) if result.get("timed_out") else Outcome("failed", has_failed=True)


def measure(workload: Workload, mounts: list[str], seconds: float, grace_seconds: float) -> Outcome:
    """This process makes no call on a mount, because any call could hang."""
    name = f"one-file-{time.time_ns()}"
    progress = Progress(len(mounts), seconds)

    def create() -> dict[str, bool]:
        with open(f"{mounts[0]}/{name}", "xb", buffering=0) as file:
            file.write(workload.initial)
            os.fsync(file.fileno())
        return {}

    def verify() -> dict[str, bool]:
        with open(f"{mounts[-1]}/{name}", "rb") as file:
            is_right = workload.is_right(file.read(), list(progress.writes))
        os.unlink(file.name)
        return {"is_right": is_right}

    if "error" in (created := in_child(CHECK_SECONDS, create)):
        return unfinished("creating", created)
    before = count_recalls(mounts)
    progress.began_at.value = time.monotonic()  # the limit also holds if an `open` hangs
    running = {start_process(workload, f"{mount}/{name}", rank, progress) for rank, mount in enumerate(mounts)}
    try:
        has_succeeded = reap(running, lambda: progress.began_at.value + seconds + grace_seconds)
    finally:
        end = time.monotonic()
        for pid in running:
            os.kill(pid, signal.SIGKILL)
    after = count_recalls(mounts)
    recalls = None if before is None or after is None else after - before
    if running:
        for rank in range(len(mounts)):
            progress.end_write(rank, end)
            progress.ended_at[rank] = end
        text = f"starved: {figures(workload, progress, recalls)}" if has_succeeded else "failed"
        reap(running, lambda: end + ENDING_SECONDS)
        return Outcome(text, not has_succeeded, is_blocked=bool(running))
    if not has_succeeded:
        return Outcome("failed", has_failed=True)
    verdict = in_child(CHECK_SECONDS, verify)
    if "error" in verdict:
        return unfinished("reading", verdict)
    if not verdict["is_right"]:
        return Outcome("wrong data", has_failed=True)
    return Outcome(figures(workload, progress, recalls))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mounts", action="append", required=True, metavar="NAME=DIR1,DIR2,...")
    parser.add_argument("--counts", type=lambda text: [int(count) for count in text.split(",")], default="4,16", metavar="N,...",
                        help="how many of the mounts take part; default: %(default)s")
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--grace", type=float, default=8, metavar="SECONDS", help="default: %(default)s")
    parser.add_argument("--only", default=",".join(WORKLOADS), metavar="WORKLOAD,...")
    arguments = parser.parse_args()
    systems = {name: [os.path.abspath(mount) for mount in mounts.split(",")] for name, _, mounts in (named.partition("=") for named in arguments.mounts)}
    if min(arguments.counts) < 1 or max(arguments.counts) > min(map(len, systems.values())):
        parser.error("--counts must be between 1 and the number of directories in each --mounts")
    workloads = arguments.only.split(",")
    if unknown := set(workloads) - set(WORKLOADS):
        parser.error(f"unknown workloads: {', '.join(sorted(unknown))}")
    print(f"| ms per write; longest, ms; recalls per write | mounts | {' | '.join(systems)} |\n|---|---:|{'---:|' * len(systems)}", flush=True)
    blocked, failed = set(), set()
    for count in arguments.counts:
        for workload in workloads:
            cells = dict.fromkeys(systems, "not run: an earlier call hangs")
            for name in [name for name in systems if name not in blocked]:
                outcome = measure(WORKLOADS[workload], systems[name][:count], arguments.seconds, arguments.grace)
                cells[name] = outcome.cell
                if outcome.is_blocked:
                    blocked.add(name)
                if outcome.has_failed:
                    failed.add(name)
            record(f"{workload}/{count}", **cells)
            print(f"| {workload} | {count} | {' | '.join(cells.values())} |", flush=True)
    if CAIRN in failed:
        sys.exit("a workload failed on Cairn")


if __name__ == "__main__":
    main()
