#!/usr/bin/env python3
"""Compare coded files (4+2) with three copies, in one cluster of six chunkservers.

  cold_data.py [--gib 2] [--rounds 9] [--short] [--dir /var/tmp]

It measures the space on disk, cold reads with all servers and without one, the space of a file with 50 snapshots, the
first write to a chunk, and small requests during a conversion. Needs root to drop caches.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from figures import record
from upkeep import MIB, TESTS, make_files, read_anew, run, times, write_synced

sys.path.insert(0, TESTS)
from local_cluster import CAIRN, Cluster, wait_for  # noqa: E402

SERVERS = 6
CHUNK = 64 * MIB
GRACE_SECONDS = 25  # until replaced copies are deleted
KINDS = ("copies", "coded")


def written_bytes(path: Path) -> int:
    total = end = 0
    with suppress(OSError), path.open("rb", buffering=0) as f:  # until no data follows, or the file is deleted
        while True:
            begin = f.seek(end, os.SEEK_DATA)
            end = f.seek(begin, os.SEEK_HOLE)
            total += end - begin
    return total


def disk_bytes(cluster: Cluster) -> int:
    """The space of the chunkservers' files, without the up to 32 MiB that each store allocates in advance."""
    return sum(written_bytes(Path(parent, name)) for top in Path(cluster.dir).glob("chunks-*") for parent, _, names in os.walk(top) for name in names)


def settled_bytes(cluster: Cluster) -> int:
    """Waits until the garbage is deleted, and the stores have given its space back."""
    wait_for("the garbage to go", lambda: not cluster.status()["chunks"]["garbage"])
    sizes = [disk_bytes(cluster)]
    while len(sizes) < 4 or sizes[-4] != sizes[-1]:
        time.sleep(3)
        sizes.append(disk_bytes(cluster))
    return sizes[-1]


def is_converting(cluster: Cluster, result: str) -> bool:
    """`result`: a state that some data has at the end."""
    cold = cluster.status()["cold"]
    return cold["warm_bytes"] + cold["waiting_bytes"] > 0 or cold[f"{result}_bytes"] == 0


def fill(directory: str, gib: int) -> None:
    os.mkdir(directory)
    block = os.urandom(CHUNK)
    for number in range(gib * 4):
        with open(f"{directory}/{number}", "wb") as f:
            f.writelines([block] * 4)
    run(CAIRN, "sync", directory)


def percentile_99(took: list[float]) -> float:
    return statistics.quantiles(took, n=100)[98]


def convert_beside_clients(cluster: Cluster, mount: str, directory: str, gib: int) -> None:
    make_files(mount)
    settled_bytes(cluster)
    steps = {"synced write of 16 KiB": write_synced(mount), "read of 64 KiB": read_anew(mount)}

    def sample(into: dict[str, list[float]], seconds: float) -> None:
        with ThreadPoolExecutor() as programs:
            for name, took in zip(steps, programs.map(times, steps.values(), [seconds] * len(steps))):
                into.setdefault(name, []).extend(took)

    alone: dict[str, list[float]] = {}
    phases: dict[str, dict[str, list[float]]] = {"while parts are built": {}, "while copies are also deleted": {}}
    sample(alone, 20)
    run(CAIRN, "goal", "set", "-r", "--now", directory, "4+2")
    begin = time.monotonic()
    while time.monotonic() < begin + 2 or is_converting(cluster, "coded"):
        sample(list(phases.values())[time.monotonic() - begin > GRACE_SECONDS], 1)
    print(f"conversion beside clients: {gib * 1024 / (time.monotonic() - begin):.0f} MiB/s")
    for phase, samples in phases.items():
        for name, took in samples.items():
            before, during = percentile_99(alone[name]), percentile_99(took)
            print(f"  {name}, 99th percentile: {before * 1e3:.1f} ms alone, {during * 1e3:.1f} ms {phase}, ratio {during / before:.2f}")


def read_all(directory: str) -> float:
    """Returns MiB/s."""
    with open("/proc/sys/vm/drop_caches", "w") as caches:
        caches.write("1")
    buffer, size, begin = bytearray(MIB), 0, time.monotonic()
    for name in os.listdir(directory):
        with open(f"{directory}/{name}", "rb", buffering=0) as f:
            while count := f.readinto(buffer):
                size += count
    return size / MIB / (time.monotonic() - begin)


def write_once(path: str, offset: int) -> float:
    """Returns seconds."""
    begin = time.monotonic()
    with open(path, "r+b", buffering=0) as f:
        os.pwrite(f.fileno(), b"x" * 4096, offset)
        os.fsync(f.fileno())
    return time.monotonic() - begin


def compare(what: str, unit: str, rounds: int, measure: Callable[[str, int], float]) -> None:
    """Alternates between the kinds."""
    found: dict[str, list[float]] = {kind: [] for kind in KINDS}
    for number in range(rounds):
        for kind in KINDS:
            found[kind].append(measure(kind, number))
    record(what, **found)
    texts = [f"{kind} {statistics.median(values):.4g} ({min(values):.4g} to {max(values):.4g})" for kind, values in found.items()]
    ratio = statistics.median(coded / copies for copies, coded in zip(*found.values()))
    print(f"{what}, {unit}: {', '.join(texts)}, ratio {ratio:.2f}", flush=True)


def snapshots(cluster: Cluster, directory: str) -> None:
    """Half of the file's chunks change before each snapshot."""
    empty = settled_bytes(cluster)
    os.mkdir(directory)
    with open(f"{directory}/file", "wb") as f:
        f.write(os.urandom(4 * CHUNK))
    for number in range(50):
        for chunk in (0, 1):
            write_once(f"{directory}/file", chunk * CHUNK + number * MIB)
        run(CAIRN, "snapshot", "create", directory, str(number))
    before = settled_bytes(cluster) - empty
    run(CAIRN, "goal", "set", "-r", "--now", directory, "4+2")
    peak = before
    while is_converting(cluster, "postponed") or cluster.status()["chunks"]["garbage"]:
        peak = max(peak, disk_bytes(cluster) - empty)
    print(f"256 MiB with 50 snapshots: {before // MIB} MiB in copies, {(settled_bytes(cluster) - empty) // MIB} MiB with 4+2, "
          f"at most {peak // MIB} MiB while copies and parts exist")


def space(cluster: Cluster, directory: str, gib: int) -> None:
    empty = settled_bytes(cluster)
    fill(directory, gib)
    in_copies = settled_bytes(cluster) - empty
    begin = time.monotonic()
    run(CAIRN, "goal", "set", "-r", "--now", directory, "4+2")
    wait_for("the conversion", lambda: not is_converting(cluster, "coded"), 3600)
    speed = gib * 1024 / (time.monotonic() - begin)
    copies, coded = (size / gib / 2**30 for size in (in_copies, settled_bytes(cluster) - empty))
    print(f"conversion without clients: {speed:.0f} MiB/s")
    print(f"disk space per byte: copies {copies:.3f}, coded {coded:.3f}", flush=True)
    record("conversion", mib_per_second=speed)
    record("space", copies=copies, coded=coded)


def measure_all(cluster: Cluster, gib: int, rounds: int, short: bool) -> None:
    mount = cluster.mount()
    space(cluster, f"{mount}/coded", gib)
    fill(f"{mount}/copies", gib)
    compare("cold reads", "MiB/s", rounds, lambda kind, _: read_all(f"{mount}/{kind}"))
    cluster.kill("chunkserver-1")
    time.sleep(5)
    compare("cold reads without one server", "MiB/s", rounds, lambda kind, _: read_all(f"{mount}/{kind}"))
    cluster.up()
    if not short:
        snapshots(cluster, f"{mount}/versions")
    compare("first synced write", "ms", gib * 4, lambda kind, number: 1000 * write_once(f"{mount}/{kind}/{number}", 0))
    if not short:
        run("rm", "-r", f"{mount}/coded")
        convert_beside_clients(cluster, mount, f"{mount}/copies", gib)
    cluster.umount(mount)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gib", type=int, default=2, help="size of each of the two data sets")
    parser.add_argument("--rounds", type=int, default=9, help="of the reads")
    parser.add_argument("--short", action="store_true", help="skip the snapshots, and the conversion beside clients")
    parser.add_argument("--dir", default="/var/tmp", help="where the cluster keeps its data")
    arguments = parser.parse_args()
    tempfile.tempdir = arguments.dir
    cluster = Cluster(chunkservers=SERVERS)
    try:
        cluster.configure({"master": {"cluster": {"delete_grace": f'"{GRACE_SECONDS}s"'}}})
        cluster.up()
        measure_all(cluster, arguments.gib, arguments.rounds, arguments.short)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
