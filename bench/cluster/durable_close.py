#!/usr/bin/env python3
"""Measure what a durable close costs: new files on a mount with names=sync, beside one with names=local.

  durable_close.py [--masters N] [--tls] [--rounds N] [--only NAME,...]

Starts a local cluster. Each round runs a batch on both mounts, and ends it with `cairn sync`, so both have made the same data
durable. Prints medians. The processor time includes the servers'. Needs root.
"""

import argparse
import os
import shutil
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests" / "system"))

from local_cluster import CAIRN, Cluster, run  # noqa: E402

MIB = 1 << 20
DATA = os.urandom(MIB)
MODES = ("local", "sync")


@dataclass(frozen=True)
class Workload:
    files: int  # of each writer
    size: int
    writers: int = 1
    sets_attributes: bool = False  # as `cp -a` and tar do

    def write_files(self, directory: str) -> None:
        os.mkdir(directory)
        for number in range(self.files):
            fd = os.open(f"{directory}/{number}", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            for offset in range(0, self.size, MIB):
                os.write(fd, DATA[:self.size - offset])
            if self.sets_attributes:
                os.utime(fd, (1e9, 1e9))
                os.fchown(fd, 1, 1)
                os.fchmod(fd, 0o644)
            os.close(fd)


WORKLOADS = {
    "4k": Workload(files=500, size=4096),
    "4k-16-writers": Workload(files=100, size=4096, writers=16),
    "4k-attributes": Workload(files=300, size=4096, sets_attributes=True),
    "1m": Workload(files=64, size=MIB),
    "16m": Workload(files=8, size=16 * MIB),
    "256m": Workload(files=1, size=256 * MIB),
}


def counters(cluster: Cluster, mount: str, pids: list[int]) -> list[float]:
    """Processor time in ms, the mount's requests to the masters, and entries of their log."""
    threads = [path for pid in pids for path in Path(f"/proc/{pid}/task").glob("*/schedstat")]
    requests = [value for name, value in cluster.metrics(mount).items() if name.startswith("cairn_client_master_requests_total")]
    entries = max(master["applied"] for master in cluster.group()["masters"])
    return [sum(int(path.read_text().split()[0]) for path in threads) / 1e6, sum(requests), entries]


def run_batch(cluster: Cluster, mount: str, workload: Workload) -> list[float]:
    """Returns files per second, and the growth of each counter per file."""
    pids = [int(cluster.mount_pids(mount)["pid"]), *(program["pid"] for program in cluster.programs().values())]
    batch, files = f"{mount}/{os.path.basename(mount)}", workload.files * workload.writers
    os.mkdir(batch)
    before, begin = counters(cluster, mount, pids), time.monotonic()
    with ThreadPoolExecutor(workload.writers) as pool:
        list(pool.map(workload.write_files, [f"{batch}/{writer}" for writer in range(workload.writers)]))
    run([CAIRN, "sync", mount])
    rate = files / (time.monotonic() - begin)
    after = counters(cluster, mount, pids)
    shutil.rmtree(batch)
    run([CAIRN, "sync", mount])
    return [rate, *((new - old) / files for old, new in zip(before, after))]


def measure(cluster: Cluster, names: list[str], rounds: int) -> None:
    cluster.up()
    mounts = [cluster.mount(mode, f"names={mode}") for mode in MODES]
    print("| workload | names | files/s | MiB/s | processor ms per file | requests to masters per file | log entries per file |")
    print("|---|---|---:|---:|---:|---:|---:|")
    for name in names:
        workload = WORKLOADS[name]
        batches = [[run_batch(cluster, mount, workload) for mount in mounts] for _ in range(rounds)]
        for mode, of_mode in zip(MODES, zip(*batches)):
            rate, used_ms, requests, entries = (float(statistics.median(column)) for column in zip(*of_mode))
            print(f"| {name} | {mode} | {rate:.1f} | {rate * workload.size / MIB:.1f} | {used_ms:.2f} | {requests:.2f} | {entries:.2f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--masters", type=int, default=1)
    parser.add_argument("--tls", action="store_true", help="use TCP with TLS instead of Unix sockets")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default=",".join(WORKLOADS), help="default: %(default)s")
    arguments = parser.parse_args()
    names = arguments.only.split(",")
    if unknown := set(names) - set(WORKLOADS):
        parser.error(f"unknown workload: {', '.join(sorted(unknown))}")
    cluster = Cluster(masters=arguments.masters, tcp=arguments.tls)
    try:
        measure(cluster, names, arguments.rounds)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
