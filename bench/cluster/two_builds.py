#!/usr/bin/env python3
"""Compare this build with another, closely enough to see a few percent.

  two_builds.py OTHER_CAIRN [--servers] [--tls] [--mounts N] [--only NAME,...]

Starts a local cluster, and mounts it once with this build and twice with the other. Each round runs a short batch on
all three, in a random order, so that changes of the machine's speed affect them alike. Two processes of one build differ
by several percent, so new mounts follow after ten rounds. Prints the median ratio of these mounts, and their range. The
second mount of the other build shows what chance alone gives. Needs root.

With --servers, each mount has a new cluster of its own build, so that the servers are compared too. The
processor time then includes theirs.
"""

import argparse
import contextlib
import glob
import json
import os
import random
import shutil
import statistics
import sys
import time
from dataclasses import dataclass, field
from typing import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tests", "system"))

from local_cluster import CAIRN, Cluster, run  # noqa: E402

ROUNDS = 10
PAGE = os.urandom(4096)
MIB = os.urandom(1 << 20)


def overwrite(folder: str, count: int, sync: bool) -> None:
    fd = os.open(f"{folder}/pages", os.O_WRONLY | os.O_CREAT)
    for number in range(count):
        os.pwrite(fd, PAGE, number * 1237 % 8192 * len(PAGE))
        if sync:
            os.fsync(fd)
    os.close(fd)


def append(folder: str, count: int) -> None:
    with open(f"{folder}/log", "ab", buffering=0) as f:
        for _ in range(count):
            f.write(PAGE[:200])
            os.fdatasync(f.fileno())


def create(folder: str, count: int) -> None:
    batch = f"{folder}/{time.monotonic_ns()}"
    os.mkdir(batch)
    for number in range(count):
        fd = os.open(f"{batch}/{number}", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        os.write(fd, PAGE)
        os.close(fd)


def list_files(folder: str, count: int) -> None:
    """The first batch creates the files."""
    files = f"{folder}/listed"
    if not os.path.exists(files):
        os.mkdir(files)
        for number in range(count):
            os.close(os.open(f"{files}/{number}", os.O_WRONLY | os.O_CREAT))
    with os.scandir(files) as entries:
        for entry in entries:
            entry.stat(follow_symlinks=False)


def stream(folder: str, count: int) -> None:
    with open(f"{folder}/large", "wb", buffering=0) as f:
        for _ in range(count):
            f.write(MIB)


def read_stream(folder: str, count: int) -> None:
    """The first batch writes the file. The chunkservers then have it in their page cache, but the mount does not."""
    if not os.path.exists(f"{folder}/large"):
        stream(folder, count)
    piece = bytearray(len(MIB))
    with open(f"{folder}/large", "rb", buffering=0) as f:
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        while f.readinto(piece):
            assert piece[:4096] == MIB[:4096]


# Each has the operations in a batch, and the function that runs them.
WORKLOADS: dict[str, tuple[int, Callable[[str, int], None]]] = {
    "write": (4000, lambda folder, count: overwrite(folder, count, sync=False)),
    "write+fsync": (100, lambda folder, count: overwrite(folder, count, sync=True)),
    "append+fsync": (100, append),
    "create": (600, create),
    "list": (4000, list_files),
    "large": (64, stream),
    "read": (128, read_stream),
}


@dataclass
class Subject:
    path: str
    pid: int
    server_pids: list[int]
    seconds: list[float] = field(default_factory=list)
    processor_seconds: list[float] = field(default_factory=list)

    def used_seconds(self) -> float:
        total_ns = 0
        for name in (name for pid in [self.pid, *self.server_pids] for name in glob.glob(f"/proc/{pid}/task/*/schedstat")):
            with open(name) as f:
                total_ns += int(f.read().split()[0])
        return total_ns / 1e9

    def run_batch(self, workload: str) -> None:
        """The elapsed time ends with the last call. The mount's processor time includes its write-back."""
        count, work = WORKLOADS[workload]
        used, begin = self.used_seconds(), time.monotonic()
        work(f"{self.path}/{self.pid}", count)
        self.seconds.append((time.monotonic() - begin) / count)
        run([CAIRN, "sync", self.path])
        self.processor_seconds.append((self.used_seconds() - used) / count)


@contextlib.contextmanager
def mounted(cluster: Cluster, program: str, name: str, own_servers: bool) -> Iterator[Subject]:
    path = os.path.join(cluster.folder, name)
    os.makedirs(path, exist_ok=True)
    servers = []
    with contextlib.ExitStack() as cleanup:
        if own_servers:
            data = f"{path}-data"
            cleanup.callback(shutil.rmtree, data, ignore_errors=True)
            cleanup.callback(run, [program, "local", "down", "--directory", data], check=False)
            run([program, "local", "up", "--directory", data, "--mount", path, *(["--tcp"] if cluster.tcp else [])])
            servers = json.loads(run([program, "local", "status", "--directory", data, "--json"]).stdout)["programs"]
        else:
            cluster.mounts.append(path)
            run([program, "mount", cluster.masters(), path])
            cleanup.callback(cluster.umount, path)
        subject = Subject(path, int(cluster.mount_pids(path)["pid"]), [server["pid"] for server in servers])
        os.mkdir(f"{path}/{subject.pid}")
        yield subject
        shutil.rmtree(f"{path}/{subject.pid}")


def run_rounds(cluster: Cluster, other_program: str, workload: str, own_servers: bool) -> list[Subject]:
    with contextlib.ExitStack() as mounts:
        subjects = [mounts.enter_context(mounted(cluster, program, name, own_servers))
                    for name, program in (("this", CAIRN), ("other", other_program), ("again", other_program))]
        for subject in subjects:
            subject.run_batch(workload)  # to warm up
            subject.seconds, subject.processor_seconds = [], []
        for _ in range(ROUNDS):
            for subject in random.sample(subjects, len(subjects)):
                subject.run_batch(workload)
    return subjects


def ratio(pairs: list[tuple[list[float], list[float]]]) -> str:
    """Each pair has the times of two mounts in their rounds."""
    ratios = [statistics.median(one / other for one, other in zip(*pair)) for pair in pairs]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def start_shared_servers(cluster: Cluster) -> None:
    # Where the scheduler puts a program and its mount matters more than their code. So they share one processor.
    *for_servers, for_mounts = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, for_servers or [for_mounts])
    cluster.up()
    os.sched_setaffinity(0, [for_mounts])


def measure(cluster: Cluster, other_program: str, workloads: list[str], mounts: int, own_servers: bool) -> None:
    if not own_servers:
        start_shared_servers(cluster)
    print("| workload | time | other build, us | this build / other | other / itself |\n|---|---|---:|---:|---:|")
    for workload in workloads:
        runs = [run_rounds(cluster, other_program, workload, own_servers) for _ in range(mounts)]
        for name, attribute in (("elapsed", "seconds"), ("processor", "processor_seconds")):
            times = [[getattr(subject, attribute) for subject in subjects] for subjects in runs]
            usual = statistics.median(one for _, other, _ in times for one in other)
            print(f"| {workload} | {name} | {usual * 1e6:.1f} | {ratio([(this, other) for this, other, _ in times])} | "
                  f"{ratio([(again, other) for _, other, again in times])} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", metavar="OTHER_CAIRN", help="the program cairn of the other build")
    parser.add_argument("--servers", action="store_true", help="give each mount a cluster of its own build")
    parser.add_argument("--tls", action="store_true", help="use TCP with TLS instead of Unix sockets")
    parser.add_argument("--mounts", type=int, default=9, help="of each kind, one after the other")
    parser.add_argument("--only", default=",".join(WORKLOADS), help="default: %(default)s")
    arguments = parser.parse_args()
    workloads = arguments.only.split(",")
    if unknown := set(workloads) - set(WORKLOADS):
        parser.error(f"unknown workload: {', '.join(sorted(unknown))}")
    cluster = Cluster(tcp=arguments.tls)
    try:
        measure(cluster, arguments.other, workloads, arguments.mounts, arguments.servers)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
