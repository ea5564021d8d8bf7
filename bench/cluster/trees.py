#!/usr/bin/env python3
"""Measure trash, snapshots and quotas on local clusters with three masters. Prints Markdown tables.

  trees.py [--dir DIR] [--old PROGRAMS] [--sizes N...] [--reps N] [PART...]

The parts are `files` (small files and rm -rf, with and without each feature), `pause` (what snapshots cost other
programs), `metadata` (the size of a dump), `sizes` (commands on trees of each size) and `versions` (`cairn versions` with a year of
snapshots). --old names the directory with the programs of another build, for `files`."""

import argparse
import contextlib
import itertools
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

from figures import record
from local_addresses import local_masters

PROGRAMS = os.environ.get("CAIRN_BIN_DIR") or str(pathlib.Path(__file__).resolve().parents[2] / "build/release/bin")
BLOCK = os.urandom(4096)
FILES_PER_DIRECTORY = 100
SEED_FILES = 10_000  # larger trees are clones of a tree of this size
SMALL_FILES = 2000


class Cluster:
    """Masters and three chunkservers, with two mounts."""

    def __init__(self, directory: str, programs: str) -> None:
        self.data, self.program = f"{directory}/cluster", f"{programs}/cairn"
        self.master = ""  # the addresses, once the cluster runs
        self.mount, self.other = f"{directory}/one", f"{directory}/two"

    def cairn(self, *words: str) -> str:
        return subprocess.run([self.program, *words], check=True, stdout=subprocess.PIPE, text=True).stdout

    def milliseconds(self, *words: str) -> float:
        return 1000 * seconds_of(lambda: self.cairn(*words))

    def filling(self) -> bool:
        return bool(json.loads(self.cairn("snapshot", "list", self.mount, "--json"))["unfilled_directories"])

    def wait_until_filled(self) -> None:
        while self.filling():
            time.sleep(0.25)

    def dump_bytes(self) -> int:
        self.cairn("sync", self.mount)
        self.cairn("metadata", "dump", f"{self.data}/dump", "--master", self.master)
        size = os.path.getsize(f"{self.data}/dump")
        os.unlink(f"{self.data}/dump")
        return size


@contextlib.contextmanager
def running(directory: str, programs: str = PROGRAMS, masters: int = 3) -> Iterator[Cluster]:
    cluster = Cluster(directory, programs)
    os.makedirs(directory)
    try:
        cluster.cairn("local", "up", "--directory", cluster.data, "--masters", str(masters))
        cluster.master = local_masters(cluster.data)
        for mount in (cluster.mount, cluster.other):
            os.mkdir(mount)
            cluster.cairn("mount", cluster.master, mount)
        yield cluster
    finally:
        for words in (["umount", cluster.mount], ["umount", cluster.other], ["local", "down", "--directory", cluster.data]):
            subprocess.run([cluster.program, *words], check=False, stdout=subprocess.DEVNULL)
        shutil.rmtree(cluster.data, ignore_errors=True)
        for path in (cluster.mount, cluster.other, directory):
            with contextlib.suppress(OSError):
                os.rmdir(path)


def seconds_of(action: Callable[[], object]) -> float:
    begin = time.monotonic()
    action()
    return time.monotonic() - begin


def print_table(head: list[str], rows: list[list[str]]) -> None:
    lines = [f"| {' | '.join(row)} |" for row in rows]
    print(f"| {' | '.join(head)} |", "|---" * len(head) + "|", *lines, "", sep="\n", flush=True)
    record(head[0], rows=lines)


def create_file(root: str, number: int, data: bytes) -> None:
    directory = f"{root}/{number // FILES_PER_DIRECTORY}"
    if number % FILES_PER_DIRECTORY == 0:
        os.makedirs(directory)
    fd = os.open(f"{directory}/file{number}", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
    if data:
        os.write(fd, data)
    os.close(fd)


def create_files(cluster: Cluster, root: str, count: int, data: bytes = BLOCK) -> None:
    for number in range(count):
        create_file(root, number, data)
    cluster.cairn("sync", cluster.mount)


def remove_tree(cluster: Cluster, root: str) -> None:
    subprocess.run(["rm", "-rf", root], check=True)
    cluster.cairn("sync", cluster.mount)


class Probe:
    """Repeats a step while the context lasts, and records how long each one takes."""

    def __init__(self, step: Callable[[int], object]) -> None:
        self.step, self.stop, self.thread = step, threading.Event(), threading.Thread(target=self.work)
        self.steps: list[tuple[float, float]] = []

    def work(self) -> None:
        for number in itertools.takewhile(lambda _: not self.stop.is_set(), itertools.count()):
            begin = time.monotonic()
            self.step(number)
            self.steps.append((begin, time.monotonic()))

    def __enter__(self) -> "Probe":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        if not self.thread.is_alive():
            raise RuntimeError("the probe has failed")
        self.stop.set()
        self.thread.join()

    def longest_ms(self, begin: float = 0, end: float = float("inf")) -> float:
        return 1000 * max((last - first for first, last in self.steps if last >= begin and first <= end), default=0)

    def figures(self) -> list[str]:
        return [f"{len(self.steps) / (self.steps[-1][1] - self.steps[0][0]):,.0f}", f"{self.longest_ms():.0f} ms"]


def creating(root: str) -> Probe:
    return Probe(lambda number: create_file(root, number, BLOCK))


def measure_files(arguments: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        plain, used = (stack.enter_context(running(f"{arguments.dir}/{name}")) for name in ("plain", "used"))
        places = {"no feature in the cluster": (plain, "tree"), "features in other trees": (used, "tree"), "with a quota": (used, "quota"),
                  "with a trash": (used, "trash"), "with a snapshot before `rm -rf`": (used, "snapshots")}
        if arguments.old:
            places = {"the other build": (stack.enter_context(running(f"{arguments.dir}/old", arguments.old)), "tree"), **places}
        for cluster, name in places.values():
            os.mkdir(f"{cluster.mount}/{name}")
        used.cairn("quota", "set", f"{used.mount}/quota", "--bytes", "1T", "--files", "100M")
        used.cairn("trash", "set", f"{used.mount}/trash", "1d")
        used.cairn("snapshot", "create", f"{used.mount}/snapshots")
        rates: dict[str, list[tuple[float, float]]] = {label: [] for label in places}
        for rep in range(arguments.reps):
            labels = list(places)
            for label in labels[rep % len(labels):] + labels[:rep % len(labels)]:
                cluster, name = places[label]
                root = f"{cluster.mount}/{name}/{rep}"
                created = seconds_of(lambda: create_files(cluster, root, SMALL_FILES))
                if name == "snapshots":
                    cluster.cairn("snapshot", "create", f"{cluster.mount}/{name}")
                rates[label].append((SMALL_FILES / created, SMALL_FILES / seconds_of(lambda: remove_tree(cluster, root))))
        restored = seconds_of(lambda: used.cairn("trash", "restore", f"{used.mount}/trash/0"))
    medians = {label: [statistics.median(column) for column in zip(*found)] for label, found in rates.items()}
    first = next(iter(medians.values()))
    print_table(["tree", "create, files/s", "`rm -rf`, files/s"],
                [[label, *(f"{rate:,.0f} ({rate / base:.2f}x)" for rate, base in zip(found, first))] for label, found in medians.items()])
    record("trash restore", per_second=SMALL_FILES / restored)
    print(f"`cairn trash restore`: {SMALL_FILES / restored:,.0f} files/s\n", flush=True)


def pause_under(cluster: Cluster, probe: Probe, tree: str) -> list[str]:
    """The longest step of the probe during each of some snapshots, and during equally long times between them."""
    windows = []
    with probe:
        for _ in range(10):
            time.sleep(0.3)
            begin = time.monotonic()
            cluster.cairn("snapshot", "create", tree)
            windows.append((begin, time.monotonic()))
        time.sleep(0.05)
    during = [probe.longest_ms(begin, end) for begin, end in windows]
    between = [probe.longest_ms(begin - min(end - begin, 0.2) - 0.01, begin - 0.01) for begin, end in windows]
    return [f"{statistics.median(end - begin for begin, end in windows) * 1000:.0f} ms", f"{statistics.median(during):.1f} ms",
            f"{max(during):.0f} ms", f"{statistics.median(between):.1f} ms"]


def measure_pause(arguments: argparse.Namespace) -> None:
    with running(f"{arguments.dir}/pause") as cluster:
        tree, theirs = f"{cluster.mount}/tree", f"{cluster.other}/tree"
        os.mkdir(tree)
        log = os.open(f"{theirs}/log", os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
        stream = os.open(f"{theirs}/stream", os.O_WRONLY | os.O_CREAT)
        large = BLOCK * 256
        probes = {"writes 4 KiB with `O_DSYNC`": Probe(lambda number: os.pwrite(log, BLOCK, number * len(BLOCK))),
                  "creates files of 4 KiB": creating(f"{theirs}/small"),
                  "writes 1 MiB at full speed": Probe(lambda number: os.pwrite(stream, large, number % 512 * len(large)))}
        rates: dict[str, list[int]] = {"no snapshots": [], "a snapshot of another tree every second": [], "a snapshot of its tree every second": []}
        os.mkdir(f"{cluster.mount}/elsewhere")
        for rep in range(3):
            for (label, found), scheduled in zip(rates.items(), ("", f"{cluster.mount}/elsewhere", tree)):
                if scheduled:
                    cluster.cairn("snapshot", "schedule", scheduled, "--every", "1s")
                with creating(f"{theirs}/{label} {rep}") as probe:
                    time.sleep(2)
                found.append(len(probe.steps) // 2)
                if scheduled:
                    cluster.cairn("snapshot", "schedule", scheduled, "--off")
                cluster.cairn("sync", cluster.other)
        print_table(["meanwhile", "files/s"], [[label, f"{statistics.median(found):,.0f}"] for label, found in rates.items()])
        print_table(["a program on another mount", "`snapshot create`", "pause, median", "pause, longest", "longest call without a snapshot"],
                    [[label, *pause_under(cluster, probe, tree)] for label, probe in probes.items()])
        os.close(log)
        os.close(stream)


def measure_metadata(arguments: argparse.Namespace) -> None:
    count, snapshots = 2000, 100
    with running(f"{arguments.dir}/metadata") as cluster:
        tree, rows = f"{cluster.mount}/tree", []
        create_files(cluster, f"{tree}/files", count)
        sizes = [cluster.dump_bytes()]  # the masters allow four dumps per minute

        def note(label: str, items: int) -> None:
            sizes.append(cluster.dump_bytes())
            rows.append([label, f"{(sizes[-1] - sizes[-2]) / items:.0f}"])

        rows.append(["a file of 4 KiB", f"{sizes[0] / count:.0f}"])
        for _ in range(snapshots):
            cluster.cairn("snapshot", "create", tree)
        note("a snapshot", snapshots)
        subprocess.run(["chmod", "-R", "go-r", f"{tree}/files"], check=True)
        note("the first change of a file's attributes after a snapshot", count)
        remove_tree(cluster, f"{tree}/files")
        note("removing that file then", count)
        print_table(["item", "bytes in a metadata dump"], rows)


def measure_size(cluster: Cluster, count: int) -> list[str]:
    tree = f"{cluster.mount}/tree{count}"
    if count <= SEED_FILES:
        create_files(cluster, tree, count, b"")
    else:
        create_files(cluster, f"{tree}/0", SEED_FILES, b"")
        for number in range(1, count // SEED_FILES):
            cluster.cairn("clone", "-r", f"{tree}/0", f"{tree}/{number}")
        cluster.wait_until_filled()
    created = statistics.median(cluster.milliseconds("snapshot", "create", tree, str(number)) for number in range(5))
    deleted = statistics.median(cluster.milliseconds("snapshot", "delete", tree, str(number)) for number in range(1, 5))
    begin = time.monotonic()
    restored = cluster.milliseconds("snapshot", "restore", f"{tree}/.snapshots/0")
    if count > SEED_FILES:
        measure_background(cluster, count, "a restored tree is filled", cluster.wait_until_filled, seconds=0)
    cluster.wait_until_filled()
    filled = time.monotonic() - begin
    if count > SEED_FILES:
        measure_background(cluster, count, "nothing", lambda: None)
        removed = count // SEED_FILES // 10
        for number in range(removed):
            remove_tree(cluster, f"{tree}.before-0/{number}")
        measure_background(cluster, count, f"a snapshot with {removed * SEED_FILES:,} removed files is deleted",
                           lambda: print(f"that command: {cluster.milliseconds('snapshot', 'delete', tree, '0'):.0f} ms"))
    cloned = cluster.milliseconds("clone", "-r", tree, f"{tree}.clone")
    if count <= SEED_FILES:
        cluster.wait_until_filled()
    return [f"{count:,}", *(f"{ms:.0f} ms" for ms in (created, deleted, cloned, restored)), f"{filled:.1f} s"]


def measure_background(cluster: Cluster, count: int, label: str, start: Callable[[], None], seconds: float = 3) -> None:
    with creating(f"{cluster.other}/{label} {count}") as probe:
        start()
        time.sleep(seconds)
    cluster.cairn("sync", cluster.other)
    record(label, per_second=probe.figures()[0], longest_ms=probe.longest_ms())
    print("meanwhile {}: another mount creates {} files/s, the slowest in {}\n".format(label, *probe.figures()), flush=True)


def measure_sizes(arguments: argparse.Namespace) -> None:
    with running(f"{arguments.dir}/sizes") as cluster:
        print_table(["files", "`snapshot create`", "`snapshot delete`", "`clone -r`", "`snapshot restore`", "until it is filled"],
                    [measure_size(cluster, count) for count in arguments.sizes])


def measure_versions(arguments: argparse.Namespace) -> None:
    """Each snapshot has another version of the file. Each listing runs on a new mount."""
    with running(f"{arguments.dir}/versions") as cluster:
        path = "home/alice/papers/thesis.tex"
        os.makedirs(os.path.dirname(f"{cluster.mount}/{path}"))
        for day in range(365):
            pathlib.Path(cluster.mount, path).write_text(str(day))
            cluster.cairn("snapshot", "create", f"{cluster.mount}/home", f"day-{day}")
        runs = []
        for _ in range(arguments.reps):
            cluster.cairn("umount", cluster.other)
            cluster.cairn("mount", cluster.master, cluster.other)
            runs.append(cluster.milliseconds("versions", f"{cluster.other}/{path}"))
        record("versions", ms=statistics.median(runs))
        print(f"`cairn versions` with 365 snapshots takes {statistics.median(runs):.0f} ms.")


def main() -> None:
    parts = {"files": measure_files, "pause": measure_pause, "metadata": measure_metadata, "sizes": measure_sizes, "versions": measure_versions}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--dir", default=f"/var/tmp/trees-{os.getpid()}")
    parser.add_argument("--old", default="")
    parser.add_argument("--sizes", type=int, nargs="+", default=[10, 10_000, 1_000_000])
    parser.add_argument("--reps", type=int, default=5)
    parser.add_argument("parts", nargs="*", metavar="PART")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    for name in arguments.parts or parts:
        parts[name](arguments)
    with contextlib.suppress(OSError):
        os.rmdir(arguments.dir)


if __name__ == "__main__":
    main()
