"""The parts "trips" and "windows": one program at a time, behind the delay line.

The line also counts the round trips of background work, so its counts are upper limits."""

import os
import pathlib
import shutil
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass

from filesystem.measuring import command
from full_link import BLOCK, write_file

from . import files
from .clusters import Cairn, MooseFS
from .delay_line import DelayLine

TIMING_MS = 1
COUNTING_MS = 5  # long enough that parallel requests leave before the first one arrives
WINDOW_MS = 60  # long enough that the window limits a stream, not the processors

SYNCED_WRITES = 40
STREAM_MIB = 192
MAPPED_MIB = 128
TREE_LEVELS, TREE_FAN_OUT, FILES_PER_LEAF, FILE_BYTES = 3, 4, 8, 2400
TREE_DIRECTORIES = sum(TREE_FAN_OUT**level for level in range(TREE_LEVELS + 1))
GIT = ["git", "--no-optional-locks", "-c", "gc.auto=0", "-c", "user.name=bench", "-c", "user.email=bench@example.org"]
IMPORT = "import asyncio, unittest, http.server, email.mime.multipart, xml.dom.minidom, json, argparse, pydoc, tarfile"


@dataclass
class Workload:
    name: str
    count: int  # of directories, modules, files, calls or MiB
    run: Callable[[], object]
    cold: bool = True


@dataclass
class Cost:
    seconds: float
    round_trips: float


class Network:
    """A filesystem behind the delay line. Only measured work is delayed."""

    def __init__(self, filesystem: Cairn | MooseFS, line: DelayLine) -> None:
        self.filesystem, self.line = filesystem, line
        self.root = filesystem.root
        self.output = f"{self.root}/output"  # a workload may create this file or directory

    def cost(self, workload: Workload, round_trip_ms: float) -> Cost:
        if workload.cold:
            self.filesystem.remount()
        trips_before, begin = self.line.set_round_trip(round_trip_ms), time.monotonic()
        workload.run()
        cost = Cost(time.monotonic() - begin, self.line.set_round_trip(0) - trips_before)
        command(["rm", "-rf", self.output])
        return cost


def create_tree(top: str, levels: int) -> None:
    os.mkdir(top)
    if levels:
        for number in range(TREE_FAN_OUT):
            create_tree(f"{top}/{number}", levels - 1)
    else:
        for number in range(FILES_PER_LEAF):
            pathlib.Path(f"{top}/{number}.c").write_text(f"// {top}/{number}\n".ljust(FILE_BYTES))


def commit_tree(tree: str) -> None:
    """The repository is outside the mount, so `git status` measures only the working tree."""
    repository = tempfile.mkdtemp()
    for words in (["init", "--separate-git-dir", repository], ["add", "."], ["commit", "-m", "Add the tree"]):
        command([*GIT, "-C", tree, *words])
    # git reads the contents of files that are not older than its index.
    time.sleep(1.1)
    os.utime(f"{repository}/index")


def run_python(code: str, library: str) -> str:
    return command([sys.executable, "-S", "-c", code], env={"PYTHONPATH": library})


def imported_from(library: str) -> list[pathlib.Path]:
    output = run_python(f"{IMPORT}, sys\nfor module in list(sys.modules.values()): print(getattr(module, '__file__', ''))", library)
    return [pathlib.Path(line) for line in output.splitlines() if line.startswith(library) and line.endswith(".py")]


def copy_modules(library: str) -> int:
    """Copies and compiles the modules that IMPORT needs. Returns the number that Python then loads from `library`."""
    standard_library = os.path.dirname(os.__file__)
    for source in imported_from(standard_library):
        copy = library / source.relative_to(standard_library)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, copy)
    return len(imported_from(library))


def append_synced(path: str) -> None:
    with open(path, "wb", buffering=0) as file:
        for _ in range(SYNCED_WRITES):
            file.write(BLOCK)
            os.fsync(file.fileno())


def replace_repeatedly(directory: str) -> None:
    os.mkdir(directory)
    for _ in range(SYNCED_WRITES):
        files.write_small(f"{directory}/next", files.PAGE_BYTES, sync=True)
        os.rename(f"{directory}/next", f"{directory}/current")


def measure_trips(network: Network) -> dict[str, float]:
    tree, library = f"{network.root}/tree", f"{network.root}/python"
    create_tree(tree, TREE_LEVELS)
    commit_tree(tree)
    modules = copy_modules(library)
    samples = files.create_samples(f"{network.root}/samples")
    network.filesystem.remount()  # otherwise the write-back of these files would count for the first workload
    write_file(f"{network.root}/connect", 1)
    figures = {}
    for workload in (Workload("synced_mib", SYNCED_WRITES, lambda: append_synced(network.output), cold=False),
                     Workload("replace", SYNCED_WRITES, lambda: replace_repeatedly(network.output), cold=False),
                     Workload("ls", TREE_DIRECTORIES, lambda: command(["ls", "-lR", tree])),
                     Workload("git_status", TREE_DIRECTORIES, lambda: command([*GIT, "-C", tree, "status"])),
                     Workload("import", modules, lambda: run_python(IMPORT, library)),
                     Workload("cold_file", len(samples), lambda: files.read_each(samples))):
        figures[f"{workload.name}.ms"] = network.cost(workload, TIMING_MS).seconds * 1000 / workload.count
        figures[f"{workload.name}.round_trips"] = network.cost(workload, COUNTING_MS).round_trips / workload.count
    return figures


def measure_windows(network: Network) -> dict[str, float]:
    large = f"{network.root}/large"
    write_file(large, STREAM_MIB)
    figures = {}
    for workload in (Workload("read", STREAM_MIB, lambda: files.read_stream(large)),
                     Workload("mmap", MAPPED_MIB, lambda: files.touch_pages(large, MAPPED_MIB)),
                     Workload("write", STREAM_MIB, lambda: write_file(network.output, STREAM_MIB))):
        figures[f"{workload.name}.mib_per_second"] = workload.count / network.cost(workload, TIMING_MS).seconds
        figures[f"{workload.name}.mib_per_round_trip"] = workload.count / network.cost(workload, WINDOW_MS).round_trips
    return figures
