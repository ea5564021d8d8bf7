"""The workloads of the summary. Each is measured for at least --seconds, and what writes ends with a sync."""

import itertools
import os
import time
from collections.abc import Callable, Iterator

from filesystem.large_files import block, read_file
from filesystem.measuring import MIB, Run, check, command, parallel, remove
from filesystem.small_files import DIRS, create_small, make_small_dirs, read_small
from filesystem.trees import ensure_tree, git_make

PROGRAMS = 4
# No two programs share a directory.
OWN_DIRECTORIES = [range(program, DIRS, PROGRAMS) for program in range(PROGRAMS)]


def for_seconds(run: Run) -> Iterator[int]:
    end = time.monotonic() + run.opts.seconds
    return itertools.takewhile(lambda _: time.monotonic() < end, itertools.count())


def sync(run: Run) -> None:
    """The kernel does not pass sync(2) to FUSE. The peers' mounts send their data at `close`, but their servers do not sync."""
    if run.opts.sync:
        command(run.opts.sync)
    os.sync()


def repeat(run: Run, amount: int, once: Callable[[], None]) -> None:
    """Repeats `once` until its timed parts have taken long enough."""
    times: list[float] = []
    while sum(times) < run.opts.seconds:
        once()
        times.append(run.result["wall"])
    run.result["wall"] = sum(times)
    run.rate(amount * len(times))


def write_large(run: Run) -> None:
    block(0, 0)
    with run.timed(), open(run.path("large"), "xb", buffering=0) as file:
        for mib in for_seconds(run):
            check(file.write(block(0, mib)) == MIB, "short write")
        os.fsync(file.fileno())
        sync(run)
    run.rate(os.path.getsize(run.path("large")) // MIB)


def read_large(run: Run) -> None:
    mib = os.path.getsize(run.path("large")) // MIB

    def once() -> None:
        run.cold()
        with run.timed():
            read_file(run.path("large"), mib, 0, whole=False)

    repeat(run, mib, once)


def small_files(run: Run) -> list[list[int]]:
    """The numbers of the files that each program has created."""
    return [sorted(int(name[1:]) for number in directories for name in os.listdir(run.path("small", f"d{number:02d}")))
            for directories in OWN_DIRECTORIES]


def create_small_files(run: Run) -> None:
    def create(program: int) -> None:
        create_small(run.path("small"), (step * DIRS + number for step in for_seconds(run) for number in OWN_DIRECTORIES[program]))
        sync(run)

    make_small_dirs(run.path("small"))
    parallel(run, PROGRAMS, create)
    run.rate(sum(map(len, small_files(run))))


def read_small_files(run: Run) -> None:
    files = small_files(run)

    def once() -> None:
        run.cold()
        parallel(run, PROGRAMS, lambda program: read_small(run.path("small"), files[program]))

    repeat(run, sum(map(len, files)), once)


def append_lines(run: Run) -> None:
    line = b"l" * 199 + b"\n"
    with run.timed(), open(run.path("log"), "ab", buffering=0) as file:
        for _ in for_seconds(run):
            check(file.write(line) == len(line), "short write")
            os.fdatasync(file.fileno())
        sync(run)
    run.rate(os.path.getsize(run.path("log")) // len(line))


def commit_tree(run: Run) -> None:
    root = ensure_tree(run, "headline")

    def once() -> None:
        remove(os.path.join(root, ".git"))
        sync(run)
        with run.timed():
            git_make(root)
            sync(run)

    repeat(run, run.opts.tarball["files"], once)


# name: (unit, function). The workloads that read use the files of the one before. The large file comes last, because
# servers may work on it for a long time.
HEADLINES = {
    "append_log": ("appends/s", append_lines),
    "git_commit": ("files/s", commit_tree),
    "small_create": ("files/s", create_small_files),
    "small_read_cold": ("files/s", read_small_files),
    "seq_write_1": ("MiB/s", write_large),
    "seq_read_cold_1": ("MiB/s", read_large),
}
