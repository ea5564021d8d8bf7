#!/usr/bin/env python3
"""Measure lists of changes: their cost for a writer, the delay until a line or an event appears, their space, and the speed of reading.

  changes.py [--files 4000] [--rounds 7] [--readers 1000] [--dir /var/tmp]

The writer unpacks an archive of small files with tar. Readers and inotify watchers use other mounts. The cluster has three masters.
The rounds alternate between the cases.
"""

import argparse
import contextlib
import io
import json
import os
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from figures import record
from upkeep import TESTS, run

sys.path.insert(0, TESTS)
from local_cluster import CAIRN, Cluster, wait_for  # noqa: E402
from support.inotify import Watcher  # noqa: E402

FILES_PER_DIRECTORY = 50
LEASE_PAUSE = 6  # seconds: a writer gets no lease for a directory in which another mount has just set a watch
READERS_PER_MOUNT = 250  # further ones would poll


def make_archive(path: str, files: int, directories: bool = True) -> None:
    with tarfile.open(path, "w") as archive:
        for number in range(files):
            directory = f"project/module{number // FILES_PER_DIRECTORY}/" if directories else ""
            member = tarfile.TarInfo(f"{directory}source_file_{number}.c")
            member.size = 2000
            archive.addfile(member, io.BytesIO(os.urandom(member.size)))


def unpack_seconds(archive: str, directory: str) -> float:
    os.makedirs(directory, exist_ok=True)
    begin = time.monotonic()
    run("tar", "-x", "-f", archive, "-C", directory)
    run(CAIRN, "sync", directory)
    return time.monotonic() - begin


@contextlib.contextmanager
def readers_of(directories: list[str]) -> Iterator[list[subprocess.Popen[bytes]]]:
    """Returns when all readers have their first position. Only a single reader's output can be read."""
    with tempfile.TemporaryDirectory() as positions:
        output = subprocess.PIPE if len(directories) == 1 else subprocess.DEVNULL
        readers = [subprocess.Popen([CAIRN, "watch", directory, "--position-file", f"{positions}/{number}"], stdout=output)
                   for number, directory in enumerate(directories)]
        try:
            wait_for("the readers", lambda: sum(entry.stat().st_size > 0 for entry in os.scandir(positions)) == len(readers), 300)
            yield readers
        finally:
            for reader in readers:
                reader.kill()
            for reader in readers:
                reader.wait()


def writer_rates(cluster: Cluster, archive: str, arguments: argparse.Namespace) -> None:
    writer, *others = cluster.mounts

    def measure(case: str, number: int) -> float:
        run(CAIRN, "changes", "off" if case == "off" else "on", f"{writer}/t")
        with contextlib.ExitStack() as stack:
            if case == "one_reader":
                reader = stack.enter_context(subprocess.Popen([CAIRN, "watch", f"{others[0]}/t/busy"], stdout=subprocess.DEVNULL))
                stack.callback(reader.kill)
            if case == "idle_readers":
                stack.enter_context(readers_of([f"{others[i // READERS_PER_MOUNT]}/t/idle/{i}" for i in range(arguments.readers)]))
            time.sleep(1)
            seconds = unpack_seconds(archive, f"{writer}/t/busy/{case}{number}")
        return float(arguments.files / seconds)

    cases = ["off", "on", "one_reader", "idle_readers"]
    rates: dict[str, list[float]] = {case: [] for case in cases}
    for number in range(arguments.rounds):
        for case in cases[number % len(cases):] + cases[:number % len(cases)]:
            rates[case].append(measure(case, number))
    record("writer", **rates)
    for case, values in rates.items():
        print(f"{case}: {statistics.median(values):.0f} files/s ({min(values):.0f} to {max(values):.0f})", flush=True)


def delays(cluster: Cluster) -> None:
    writer, reader = cluster.mounts[:2]
    took = []
    with readers_of([f"{reader}/t/inbox"]) as (command,):
        assert command.stdout
        for number in range(100):
            time.sleep(0.05 + number % 7 / 200)
            with open(f"{writer}/t/inbox/{number}", "wb") as f:
                f.write(b"data")
            begin = time.monotonic()
            while b" closed " not in command.stdout.readline():
                assert command.poll() is None
            took.append((time.monotonic() - begin) * 1000)
    record("delay", median_ms=statistics.median(took), longest_ms=max(took))
    print(f"from close to its line: median {statistics.median(took):.0f} ms, at most {max(took):.0f} ms", flush=True)


def events(cluster: Cluster, arguments: argparse.Namespace) -> None:
    """All files go into one directory, which a mount with -o inotify watches in every other round. Replays count from the first event."""
    writer, watching = cluster.mounts[0], cluster.mount("watching", "inotify")
    took = []
    with Watcher(watching, "t/inbox") as watcher:
        for number in range(100):
            time.sleep(0.05 + number % 7 / 200)
            with open(f"{writer}/t/inbox/event{number}", "wb") as f:
                f.write(b"data")
            begin = time.monotonic()
            watcher.until(("close_write", f"t/inbox/event{number}"), 60)
            took.append((time.monotonic() - begin) * 1000)
    archive = f"{cluster.folder}/flat.tar"
    make_archive(archive, arguments.files, directories=False)
    rates: dict[str, list[float]] = {"unwatched": [], "watched": [], "replayed": []}
    for number in range(2 * min(arguments.rounds, 3)):
        os.mkdir(f"{writer}/t/flat{number}")
        with Watcher(watching, *([f"t/flat{number}"] if number % 2 else [])) as watcher, ThreadPoolExecutor() as pool:
            time.sleep(LEASE_PAUSE)
            unpacking = pool.submit(unpack_seconds, archive, f"{writer}/t/flat{number}")
            closed = 0
            if number % 2:
                closed = sum(word == "close_write" for word, _ in watcher.read(60))
            begin = time.monotonic()
            while number % 2 and closed < arguments.files:
                heard = watcher.read(60)
                assert heard, f"only {closed} files were replayed"
                closed += sum(word == "close_write" for word, _ in heard)
            if number % 2:
                rates["replayed"].append(arguments.files / (time.monotonic() - begin))
            rates["watched" if number % 2 else "unwatched"].append(arguments.files / unpacking.result())
    cluster.umount(watching)
    record("inotify", median_ms=statistics.median(took), longest_ms=max(took), **rates)
    print(f"from close to its event: median {statistics.median(took):.0f} ms, at most {max(took):.0f} ms; files/s:",
          ", ".join(f"{case} {statistics.median(values):.0f}" for case, values in rates.items()), flush=True)


def history(cluster: Cluster, archive: str) -> None:
    writer, reader = cluster.mounts[:2]
    run(CAIRN, "changes", "on", f"{writer}/history")
    run(CAIRN, "snapshot", "create", f"{writer}/history", "start")
    for number in range(3):
        unpack_seconds(archive, f"{writer}/history/{number}")
    figures = {}
    for form in ("text", "json"):
        options = ["--json"] if form == "json" else []
        begin = time.monotonic()
        changes = subprocess.check_output([CAIRN, "watch", f"{reader}/history", "--since", "snapshot:start", "--once", *options]).count(b"\n")
        figures[f"{form}_per_second"] = changes / (time.monotonic() - begin)
    figures["bytes"] = json.loads(subprocess.check_output([CAIRN, "changes", "get", f"{writer}/history", "--json"]))[0]["bytes"] / changes
    record("history", **figures)
    print(f"{changes} changes:", ", ".join(f"{name} {value:.0f}" for name, value in figures.items()), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=4000, help="in the archive")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--readers", type=int, default=1000, help="that wait in other directories")
    parser.add_argument("--dir", default="/var/tmp", help="where the cluster keeps its data")
    arguments = parser.parse_args()
    tempfile.tempdir = arguments.dir
    cluster = Cluster(masters=3)
    try:
        cluster.up()
        writer, *_ = (cluster.mount(f"mnt{i}") for i in range(2 + (max(arguments.readers, 1) - 1) // READERS_PER_MOUNT))
        for path in ("history", "t/busy", "t/inbox", *(f"t/idle/{i}" for i in range(arguments.readers))):
            os.makedirs(f"{writer}/{path}")
        archive = f"{cluster.folder}/archive.tar"
        make_archive(archive, arguments.files)
        run(CAIRN, "changes", "on", f"{writer}/t")
        delays(cluster)
        writer_rates(cluster, archive, arguments)
        events(cluster, arguments)
        history(cluster, archive)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
