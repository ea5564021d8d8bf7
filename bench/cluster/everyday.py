#!/usr/bin/env python3
"""Measure everyday jobs with many small files: rsync, git, files that another mount has seen, the trash.

  everyday.py [OTHER_CAIRN] [--only NAME,...] [--rounds N] [--requests]

Each round starts a local cluster with three masters and two mounts, for this build and then for the other. Prints the
median time per file, and the ratio of the builds. Needs root, git and rsync.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import os
import shutil
import statistics
import subprocess
import sys
import time
from typing import Callable, ContextManager, Iterator

from figures import record

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tests", "system"))

from local_cluster import CAIRN, Cluster, run  # noqa: E402

FILES = 2000
LISTED_FILES = 30_000
POLL = "import os, sys, time\nwhile True:\n for path in sys.argv[1:]: os.path.exists(path)\n time.sleep(0.1)"
CREATE = "import os, sys\nfor i in range(int(sys.argv[2])): os.close(os.open(f'{sys.argv[1]}{i}', os.O_CREAT))"


class Mounts:
    def __init__(self, cluster: Cluster, program: str) -> None:
        self.program = program
        self.local, self.one, self.two = (os.path.join(cluster.folder, name) for name in ("local", "one", "two"))
        run([program, "local", "up", "--directory", cluster.dir, "--masters", str(cluster.master_count)])
        self.masters = cluster.masters()
        for path in (self.one, self.two):
            os.mkdir(path)
            cluster.mounts.append(path)
            run([program, "mount", self.masters, path])


# Prepares a job, and yields its number of files and the function to measure.
Job = tuple[int, Callable[[], object]]


def create_files(directory: str, count: int, size: int = 0) -> None:
    os.makedirs(directory)
    for number in range(count):
        with open(f"{directory}/{number}", "wb", buffering=0) as f:
            f.write(bytes(size))


@contextlib.contextmanager
def rsync(options: list[str], mounts: Mounts) -> Iterator[Job]:
    for directory in range(20):
        create_files(f"{mounts.local}/{directory}", FILES // 20, 3000)
    yield FILES, lambda: run(["rsync", "-a", *options, mounts.local, mounts.one])


@contextlib.contextmanager
def change_seen(change: Callable[[str], None], mounts: Mounts) -> Iterator[Job]:
    create_files(f"{mounts.one}/d", FILES, 100)
    run([mounts.program, "sync", mounts.one])
    run(["ls", "-l", f"{mounts.two}/d"])

    def change_all() -> None:
        for number in range(FILES):
            change(f"{mounts.one}/d/{number}")

    yield FILES, change_all


@contextlib.contextmanager
def remove_watched(mounts: Mounts) -> Iterator[Job]:
    """The other mount looks at each file just before its removal."""
    create_files(f"{mounts.one}/d", FILES, 100)
    run([mounts.program, "sync", mounts.one])

    def remove_all() -> None:
        for number in range(FILES):
            os.stat(f"{mounts.two}/d/{number}")
            os.unlink(f"{mounts.one}/d/{number}")

    yield FILES, remove_all


@contextlib.contextmanager
def list_busy(mounts: Mounts) -> Iterator[Job]:
    create_files(f"{mounts.one}/d", LISTED_FILES)
    with contextlib.ExitStack() as cleanup:
        for number, mount in enumerate([mounts.one, mounts.two] * 2):
            command = [sys.executable, "-c", CREATE, f"{mount}/d/{number}-", str(LISTED_FILES)]
            cleanup.callback(cleanup.enter_context(subprocess.Popen(command)).kill)
        time.sleep(0.3)
        yield LISTED_FILES, lambda: run(["ls", "-l", f"{mounts.two}/d"])


@contextlib.contextmanager
def git_status(options: str, mounts: Mounts) -> Iterator[Job]:
    """Repeated after a second, when names with a short timeout have expired."""
    for directory in range(100):
        create_files(f"{mounts.one}/tree/{directory}", FILES // 20, 100)
    time.sleep(1)  # git reads files again that are as new as its index
    for words in (["init"], ["add", "."], ["-c", "user.name=a", "-c", "user.email=a@localhost", "commit", "-m", "all"]):
        run(["git", "-C", f"{mounts.one}/tree", *words])
    run([mounts.program, "umount", mounts.two])
    run([mounts.program, "mount", "-o", options, mounts.masters, mounts.two])
    status = ["git", "--no-optional-locks", "-C", f"{mounts.two}/tree", "status"]
    for _ in range(2):
        run(status)
        time.sleep(1)
    yield FILES * 5, lambda: run(status)


@contextlib.contextmanager
def checkout(options: str, polled: bool, mounts: Mounts) -> Iterator[Job]:
    """Replaces 1,000 files in 100 directories, three levels deep. The other mount has seen them, and may poll one in each."""
    git = ["git", "-C", f"{mounts.one}/tree", "-c", "user.name=a", "-c", "user.email=a@localhost"]
    directories = [f"tree/{number // 25}/{number // 5 % 5}/{number % 5}" for number in range(100)]
    for size in (100, 200):
        for directory in directories:
            shutil.rmtree(f"{mounts.one}/{directory}", ignore_errors=True)
            create_files(f"{mounts.one}/{directory}", 10, size)
        for words in (["init"], ["add", "."], ["commit", "-m", "all"]):
            run([*git, *words])
    run([mounts.program, "umount", mounts.two])
    run([mounts.program, "mount", "-o", options, mounts.masters, mounts.two])
    run(["ls", "-lR", f"{mounts.two}/tree"])
    with contextlib.ExitStack() as cleanup:
        if polled:
            command = [sys.executable, "-c", POLL, *(f"{mounts.two}/{directory}/0" for directory in directories)]
            cleanup.callback(cleanup.enter_context(subprocess.Popen(command)).kill)
        time.sleep(2)
        yield 1000, lambda: run([*git, "checkout", "HEAD~1"])


@contextlib.contextmanager
def remove_colliding(mounts: Mounts) -> Iterator[Job]:
    """Two mounts remove a name of one directory at the same time, just after both have listed it."""
    create_files(f"{mounts.one}/d", 2)
    run(["ls", "-l", f"{mounts.two}/d"])
    time.sleep(6)  # after a conflict, names get no timeouts for a while
    run(["ls", "-l", f"{mounts.one}/d", f"{mounts.two}/d"])
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        yield 1, lambda: list(pool.map(os.unlink, [f"{mounts.one}/d/0", f"{mounts.two}/d/1"]))


@contextlib.contextmanager
def list_trash(mounts: Mounts) -> Iterator[Job]:
    run([mounts.program, "trash", "set", mounts.one, "1d"])
    for name, count in [("own/d", 1), *((f"others/{number}", 1000) for number in range(200))]:
        create_files(f"{mounts.one}/{name}", count)
        shutil.rmtree(f"{mounts.one}/{name}")
    run([mounts.program, "sync", mounts.one])
    yield 1, lambda: run([mounts.program, "trash", "list", f"{mounts.one}/own"])


WORKLOADS: dict[str, Callable[[Mounts], ContextManager[Job]]] = {
    "rsync": functools.partial(rsync, []),
    "rsync-inplace": functools.partial(rsync, ["--inplace"]),
    "rsync-append": functools.partial(rsync, ["--append"]),
    "link-seen": functools.partial(change_seen, lambda path: os.link(path, path + ".link")),
    "remove-seen": functools.partial(change_seen, os.unlink),
    "remove-watched": remove_watched,
    "remove-colliding": remove_colliding,
    "git-status": functools.partial(git_status, "rw"),
    "git-status-ro": functools.partial(git_status, "ro"),
    "checkout": functools.partial(checkout, "rw", False),
    "checkout-polled": functools.partial(checkout, "rw", True),
    "checkout-6.1": functools.partial(checkout, "kernel=6.1", False),
    "checkout-polled-6.1": functools.partial(checkout, "kernel=6.1", True),
    "list-busy": list_busy,
    "list-trash": list_trash,
}


def seconds_per_file(program: str, workload: str, show_requests: bool) -> float:
    cluster = Cluster(masters=3)
    try:
        mounts = Mounts(cluster, program)
        with WORKLOADS[workload](mounts) as (files, job):
            before = {mount: cluster.metrics(mount) for mount in cluster.mounts if show_requests}
            begin = time.monotonic()
            job()
            seconds = time.monotonic() - begin
            for mount, earlier in before.items():
                for name, value in cluster.metrics(mount).items():
                    per_file = (value - earlier.get(name, 0)) / files
                    if per_file >= 0.005 and ("_count" in name or "_total" in name):
                        print(f"  {os.path.basename(mount)} {per_file:8.2f} {name}")
        return seconds / files
    finally:
        cluster.clean()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", metavar="OTHER_CAIRN", nargs="?", help="the program cairn of the other build")
    parser.add_argument("--only", default=",".join(WORKLOADS), help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--requests", action="store_true", help="also print the mounts' counters per file")
    arguments = parser.parse_args()
    workloads = arguments.only.split(",")
    if unknown := set(workloads) - set(WORKLOADS):
        parser.error(f"unknown workload: {', '.join(sorted(unknown))}")
    programs = [CAIRN, *filter(None, [arguments.other])]
    print("| workload | this build, ms | other build, ms | ratio |\n|---|---:|---:|---:|")
    for workload in workloads:
        rounds = [[seconds_per_file(program, workload, arguments.requests) for program in programs]
                  for _ in range(arguments.rounds)]
        this, *other = (statistics.median(times) * 1000 for times in zip(*rounds))
        record(workload, ms=this)
        compared = f"{other[0]:.3f} | {this / other[0]:.2f}" if other else "|"
        print(f"| {workload} | {this:.3f} | {compared} |", flush=True)


if __name__ == "__main__":
    main()
