#!/usr/bin/env python3
"""Compare a cluster that compresses with one that does not.

  compression.py [--mib 1024] [--rounds 5] [--dir /var/tmp]

It measures the space for a sample of /usr in copies and with 4+2, the compressor's speed, writes, cold reads, and the time
that deleting takes to free space. Needs root to drop caches, and to mount a small disk.
"""

import argparse
import mmap
import os
import random
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from cold_data import disk_bytes, is_converting, read_all, settled_bytes
from figures import record
from upkeep import MIB, TESTS, run

sys.path.insert(0, TESTS)
from local_cluster import CAIRN, Cluster, wait_for  # noqa: E402

KINDS = ("plain", "compressed")
LARGE_FILE = 64 * MIB


def use(cluster: Cluster) -> None:
    """Each cluster has its own directory for sockets and run files."""
    os.environ["CAIRN_RUN_DIR"] = f"{cluster.folder}/run"


@contextmanager
def running(kind: str, servers: int, disk: str = "") -> Iterator[Cluster]:
    cluster = Cluster(chunkservers=servers)
    try:
        # After a restart, the cleaner would move the last, short segment into the open one, which stays plain.
        store = {"clean_rate": "0"} | ({"compress": '["all"]'} if kind == "compressed" else {})
        cluster.configure({"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": store}})
        for number in range(1, servers + 1) if disk else []:
            cluster.give_disk(f"chunkserver-{number}", disk, "ext4")
        cluster.up()
        cluster.mount()
        yield cluster
    finally:
        use(cluster)
        cluster.clean()


def restart(cluster: Cluster) -> None:
    """Empties the servers' caches. It also closes all segments, and these are then compressed without a delay."""
    use(cluster)
    cluster.umount(cluster.mounts[0])
    run(CAIRN, "local", "down", "--directory", cluster.dir)
    cluster.up()
    cluster.mount()


def sample_of_usr(size: int) -> list[Path]:
    """Files of all sizes have the same chance, except for the few that would dominate the sample."""
    files = sorted(Path(parent, name) for parent, _, names in os.walk("/usr") for name in names)
    random.Random(1).shuffle(files)
    chosen = []
    for path in files:
        if size > 0 and path.is_file() and not path.is_symlink() and path.stat().st_size < 2 * LARGE_FILE:
            chosen.append(path)
            size -= path.stat().st_size
    return chosen


def space(kind: str, files: list[Path]) -> None:
    size = sum(path.stat().st_size for path in files)
    with running(kind, 6) as cluster:
        empty, top = settled_bytes(cluster), f"{cluster.mounts[0]}/usr"
        os.mkdir(top)
        for number, path in enumerate(files):
            shutil.copyfile(path, f"{top}/{number}")
        restart(cluster)
        copies = settled_bytes(cluster) - empty
        run(CAIRN, "goal", "set", "-r", "--now", top, "4+2")
        wait_for("the conversion", lambda: not is_converting(cluster, "coded"), 3600)
        settled_bytes(cluster)
        restart(cluster)
        coded = settled_bytes(cluster) - empty
    record(f"space {kind}", copies=copies / size, coded=coded / size)
    print(f"{kind}: {copies / size:.2f} bytes per byte in copies, {coded / size:.2f} with 4+2", flush=True)


def write_files(directory: str, data: bytes, count: int) -> float:
    """Returns MiB/s."""
    os.mkdir(directory)
    begin = time.monotonic()
    for number in range(count):
        with open(f"{directory}/{number}", "wb") as f:
            f.write(data)
            os.fsync(f.fileno())
    return count * len(data) / MIB / (time.monotonic() - begin)


def read_blocks(path: str) -> float:
    """Returns the median in ms."""
    took, buffer = [], mmap.mmap(-1, 4096)
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECT)
    for offset in random.sample(range(0, LARGE_FILE, 2 * 65536), 400):
        begin = time.monotonic()
        os.preadv(descriptor, [buffer], offset)
        took.append(time.monotonic() - begin)
    os.close(descriptor)
    return statistics.median(took) * 1000


def compare(what: str, unit: str, rounds: int, measure: Callable[[str, int], float]) -> None:
    """Alternates between the kinds."""
    found: dict[str, list[float]] = {kind: [] for kind in KINDS}
    for number in range(rounds):
        for kind in KINDS if number % 2 else reversed(KINDS):
            found[kind].append(measure(kind, number))
    record(what, **found)
    texts = [f"{kind} {statistics.median(values):.4g} ({min(values):.4g} to {max(values):.4g})" for kind, values in found.items()]
    print(f"{what}, {unit}: {', '.join(texts)}", flush=True)


def speed(data: bytes, rounds: int) -> None:
    with running("plain", 3) as plain, running("compressed", 3) as compressed:
        clusters = dict(zip(KINDS, (plain, compressed)))

        def read_cold(kind: str, number: int) -> float:
            restart(clusters[kind])
            return read_all(f"{clusters[kind].mounts[0]}/{number}")

        def read_small(kind: str, number: int) -> float:
            Path("/proc/sys/vm/drop_caches").write_text("1")
            return read_blocks(f"{clusters[kind].mounts[0]}/{(number + 1) % rounds}/0")

        compare("writes", "MiB/s", rounds, lambda kind, number: write_files(f"{clusters[kind].mounts[0]}/{number}", data, 4))
        for cluster in clusters.values():
            restart(cluster)
        settled_bytes(compressed)
        compare("cold stream", "MiB/s", rounds, read_cold)
        compare("cold 4 KiB", "ms", rounds, read_small)


def small_disk(data: bytes) -> None:
    """One chunkserver gets more than its disk could hold uncompressed. Then the disk is filled, and every other file deleted."""
    with running("compressed", 1, "2G") as cluster:
        mount = cluster.mounts[0]
        write_files(f"{mount}/first", data, 20)
        rate = write_files(f"{mount}/second", data, 16)
        try:
            write_files(f"{mount}/rest", data, 1000)
        except OSError as error:
            print(f"the disk is full: {error}")
        files = sorted(Path(mount).glob("*/*"))
        before = settled_bytes(cluster)
        begin = time.monotonic()
        for path in files[::2]:
            path.unlink()
        wait_for("90 % of the space", lambda: before - disk_bytes(cluster) > 0.9 * before * len(files[::2]) / len(files), 600)
        seconds = time.monotonic() - begin
    record("small disk", mib_per_second=rate, stored=len(files) * len(data) / 2**31, seconds=seconds)
    print(f"a disk of 2 GiB: {rate:.0f} MiB/s when nearly full, {len(files) * len(data) // MIB} MiB in all; freed in {seconds:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mib", type=int, default=1024, help="size of the sample of /usr")
    parser.add_argument("--rounds", type=int, default=5, help="of the writes and reads")
    parser.add_argument("--dir", default="/var/tmp", help="where the clusters keep their data")
    arguments = parser.parse_args()
    tempfile.tempdir = arguments.dir
    files = sample_of_usr(arguments.mib * MIB)
    for kind in KINDS:
        space(kind, files)
    data = b"".join(path.read_bytes()[:MIB] for path in sample_of_usr(16 * LARGE_FILE))[:LARGE_FILE]
    speed(data, arguments.rounds)
    small_disk(data)


if __name__ == "__main__":
    main()
