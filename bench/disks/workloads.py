"""The groups of workloads. Each gets a new system. Changing a size or a seed makes figures incomparable with earlier ones."""

import contextlib
import os
import random
import statistics
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from meter import KIB, MIB, Meter, Row
from systems import Cairn, Cluster, System

DATA = random.Random(1).randbytes(MIB)
INDEX_WARM_UP_FILES = 50
INDEX_MEASURED_FILES = 150

Item = TypeVar("Item")


def for_each(items: Iterable[Item], action: Callable[[Item], object], threads: int = 1) -> None:
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(action, items))


def write(path: Path, size_bytes: int, sync: bool = True) -> None:
    with path.open("wb", buffering=0) as file:
        for offset in range(0, size_bytes, MIB):
            file.write(DATA[:size_bytes - offset])
        if sync:
            os.fsync(file.fileno())


def read(path: Path) -> None:
    with path.open("rb", buffering=0) as file:
        while file.read(MIB):
            pass


def measure_refill(system: System, meter: Meter, name: str, size_bytes: int, count: int = 0) -> None:
    """The row includes the start of the servers."""
    if isinstance(system, Cluster):
        system.replace_last_disk()
        with meter.row(name, read_bytes=2 * size_bytes, count=count):  # one disk reads each byte, and one writes it
            system.refill_last_disk()


def measure_deletion(system: System, meter: Meter, name: str, paths: list[Path], count: int) -> None:
    with meter.row(name, count=count):
        for_each(paths, Path.unlink)
        time.sleep(system.DELETE_SECONDS)


def streams(system: System, meter: Meter) -> None:
    """Large files: one of 256 MiB, and 16 of 32 MiB."""
    single, single_bytes = system.root / "alone", 256 * MIB
    paths, each_bytes = [system.root / f"stream{number}" for number in range(16)], 32 * MIB
    all_bytes = len(paths) * each_bytes
    with meter.row("write 1 stream", written_bytes=single_bytes):
        write(single, single_bytes)
    with meter.cold_row("read 1 stream", read_bytes=single_bytes):
        read(single)
    with meter.row("write 16 streams", written_bytes=all_bytes):
        for_each(paths, lambda path: write(path, each_bytes), threads=len(paths))
    with meter.cold_row("read them, one by one", read_bytes=all_bytes):
        for_each(paths, read)
    with meter.cold_row("read them, all at once", read_bytes=all_bytes):
        for_each(paths, read, threads=len(paths))
    measure_refill(system, meter, "refill a disk with them", single_bytes + all_bytes)
    measure_deletion(system, meter, "delete half of them, per MiB", paths[::2], all_bytes // 2 // MIB)
    if isinstance(system, Cairn):
        system.erasure_code(single, single_bytes)
        with meter.cold_row("read 1 coded stream", read_bytes=single_bytes):
            read(single)


def logs(system: System, meter: Meter) -> None:
    """24 files each grow by 32 KiB every 0.4 s, without syncs, like logs or recordings."""
    paths = [system.root / f"log{number}" for number in range(24)]
    rounds, round_seconds, piece = 64, 0.4, DATA[:32 * KIB]
    write(system.root / "other", 80 * MIB)  # Cairn rewrites a nearly empty segment, which would defragment the files
    with meter.row("append to 24 slow files", written_bytes=len(paths) * rounds * len(piece)), contextlib.ExitStack() as opened:
        files = [opened.enter_context(path.open("wb", buffering=0)) for path in paths]
        began = time.monotonic()
        for step, file in enumerate(files * rounds):
            due = began + step * round_seconds / len(files)
            time.sleep(max(0, due - time.monotonic()))
            file.write(piece)
    time.sleep(system.REWRITE_SECONDS)
    six = paths[::4]
    with meter.cold_row("read six of them", read_bytes=len(six) * rounds * len(piece)):
        for_each(six, read)


def small(system: System, meter: Meter) -> None:
    """1,500 files of 1 to 362 KiB, in 30 directories."""
    tree, exponents = system.root / "tree", random.Random(2)
    sizes = {tree / f"{directory}/{number}": int(2 ** exponents.uniform(10, 18.5)) for directory in range(30) for number in range(50)}
    paths, all_bytes = list(sizes), sum(sizes.values())
    with meter.row("write small files, per file", written_bytes=all_bytes, count=len(paths)):
        for path in paths:
            os.makedirs(path.parent, exist_ok=True)
            write(path, sizes[path], sync=False)
        write(tree / "end", 1)
    with meter.cold_row("read them in order, per file", read_bytes=all_bytes, count=len(paths)):
        for_each(paths, read)
    tenth = random.Random(3).sample(sorted(paths, key=str), len(paths) // 10)
    with meter.cold_row("read a tenth at random, per file", read_bytes=sum(sizes[path] for path in tenth), count=len(tenth)):
        for_each(tenth, read, threads=8)
    disks = len(system.disks)
    if isinstance(system, Cairn):
        system.stop_and_drop_caches()
        with meter.row("scrub them, per copy", read_bytes=disks * all_bytes, count=disks * len(paths)):
            system.start(scrub_rate="1 GiB")  # so high that the scrubber never pauses
    with meter.row("idle, per disk and second", count=disks * 30):
        time.sleep(29)  # settling adds the last second
    measure_refill(system, meter, "refill a disk with them, per file", all_bytes, len(paths))
    measure_deletion(system, meter, "delete half of them, per file", paths[::2], len(paths) // 2)


def image(system: System, meter: Meter) -> None:
    """A database or disk image of 128 MiB, of which a tenth is overwritten at random."""
    path, size_bytes, offsets = system.root / "image", 128 * MIB, random.Random(4)
    write(path, size_bytes)
    writes, writes_per_sync, page = 800, 8, DATA[:16 * KIB]
    with meter.row("overwrite 16 KiB at random, per write", written_bytes=writes * len(page), count=writes), path.open("r+b", buffering=0) as file:
        for _ in range(writes // writes_per_sync):
            for _ in range(writes_per_sync):
                os.pwrite(file.fileno(), page, offsets.randrange(0, size_bytes, len(page)))
            os.fsync(file.fileno())
    time.sleep(system.REWRITE_SECONDS)
    with meter.cold_row("read the image", read_bytes=size_bytes):
        read(path)
    chosen = offsets.sample(range(0, size_bytes, 256 * KIB), 400)
    with meter.cold_row("read 4 KiB at random, per read", read_bytes=len(chosen) * 4 * KIB, count=len(chosen)), path.open("rb", buffering=0) as reader:
        os.posix_fadvise(reader.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        for_each(chosen, lambda offset: os.pread(reader.fileno(), 4 * KIB, offset), threads=32)


def append_and_sync(path: Path, count: int) -> list[float]:
    """Returns the latency of each append in milliseconds."""
    latencies_ms = []
    with path.open("ab", buffering=0) as file:
        for _ in range(count):
            began = time.monotonic()
            file.write(DATA[:4 * KIB])
            os.fdatasync(file.fileno())
            latencies_ms.append((time.monotonic() - began) * 1000)
    return latencies_ms


def latency_row(name: str, latencies_ms: list[float]) -> Row:
    return Row(name, statistics.median(latencies_ms), "ms", f"longest {max(latencies_ms):.0f} ms")


def synced(system: System, meter: Meter) -> None:
    """Synced appends of 4 KiB, alone and beside a program that writes at full speed."""
    journal, appends = system.root / "journal", 200
    with meter.row("synced append, per call", written_bytes=appends * 4 * KIB, count=appends):
        latencies_ms = append_and_sync(journal, appends)
    meter.report(latency_row("its latency", latencies_ms))
    finished = threading.Event()

    def write_until_finished() -> None:
        while not finished.is_set():
            write(system.root / "flood", 256 * MIB)

    with ThreadPoolExecutor(1) as pool:
        stream = pool.submit(write_until_finished)
        try:
            time.sleep(1)
            latencies_ms = append_and_sync(journal, 40)
        finally:
            finished.set()
        stream.result()
    meter.report(latency_row("its latency beside a stream", latencies_ms))


def crowd(system: System, meter: Meter) -> None:
    """Overload: 50 threads each read a file of 8 MiB, while 50 others each write one."""
    pairs, size_bytes = 50, 8 * MIB
    for number in range(pairs):
        write(system.root / f"old{number}", size_bytes)

    def read_or_write(number: int) -> None:
        if number % 2:
            write(system.root / f"new{number}", size_bytes)
        else:
            read(system.root / f"old{number // 2}")

    with meter.cold_row("50 readers and 50 writers", read_bytes=pairs * size_bytes, written_bytes=pairs * size_bytes):
        for_each(range(2 * pairs), read_or_write, threads=2 * pairs)
    if isinstance(system, Cairn):
        meter.report(Row("healthy replicas that were given up", system.count_failed_replicas(), "replicas"))


def index(system: System, meter: Meter) -> None:
    """Cairn only: random reads among many files of 8 KiB, with a cold index on the hard disks and off them."""
    assert isinstance(system, Cairn)
    size_bytes, files_per_directory = 8 * KIB, 100
    paths = [system.root / f"{number // files_per_directory}/{number}" for number in range(system.options.index_files)]

    def fill_directory(first: int) -> None:
        paths[first].parent.mkdir()
        for path in paths[first:first + files_per_directory]:
            write(path, size_bytes, sync=False)

    for_each(range(0, len(paths), files_per_directory), fill_directory, threads=4)
    chosen = random.Random(5).sample(paths, INDEX_WARM_UP_FILES + INDEX_MEASURED_FILES)
    warm_up, measured = chosen[:INDEX_WARM_UP_FILES], chosen[INDEX_WARM_UP_FILES:]

    def measure_reads(name: str) -> None:
        assert isinstance(system, Cairn)
        system.restart_cold()
        for_each(warm_up, read)  # opens LevelDB's tables, which a server does only once
        with meter.row(f"{name}, per file", read_bytes=len(measured) * size_bytes, count=len(measured)):
            for path in measured:
                system.uncache_indexes()
                read(path)
        meter.report(Row(f"{name}, accesses per file", meter.last_work.accesses / len(measured), "accesses"))

    system.settle()
    measure_reads("cold index on the disk")
    system.move_indexes_off_disks()
    measure_reads("cold index on flash")


GROUPS = {group.__name__: group for group in (streams, logs, small, image, synced, crowd, index)}
CAIRN_ONLY = {"index"}
