"""The table tests/costs.txt, and the measurements that it is made from. All times are processor seconds."""

import dataclasses
import json
import re
from pathlib import Path
from typing import NamedTuple

from select_tests import output_of, registered_tests

# "programs" is what the quickstart compiles. The tier long has no budget.
TIERS = ("programs", "quick", "ci")
PRESETS = ("release", "asan", "tsan")
PRESET_OF_LABEL = {"asan": "asan", "threads": "tsan"}
# A shorter test has no row, unless it is a system test. It is charged the mean of such tests.
SMALL_SECONDS = 2
FLAT_SECONDS = 0.35
PROGRAMS = ("bin/cairn", "bin/cairn-master", "bin/cairn-chunkserver")


class Item(NamedTuple):
    tier: str
    preset: str
    kind: str  # "build" or "test"
    name: str


@dataclasses.dataclass
class Table:
    head: list[str]  # the comments and the limits, as they are written
    limits: dict[str, float]
    seconds: dict[Item, float]

    @staticmethod
    def read(path: Path) -> "Table":
        table = Table([], {}, {})
        for number, line in enumerate(path.read_text().splitlines(), 1):
            if row := re.fullmatch(rf"({'|'.join(TIERS)}) +({'|'.join(PRESETS)}) +(build|test) +(\S+) +(\d+\.?\d*) *", line):
                table.seconds[Item(row[1], row[2], row[3], row[4])] = float(row[5])
                continue
            if limit := re.fullmatch(r"limit +(\w+) +(\d+) *", line):
                table.limits[limit[1]] = float(limit[2])
            elif line.strip() and not line.startswith("#"):
                raise SystemExit(f"{path}:{number}: expected 'TIER PRESET build|test NAME SECONDS' or 'limit TIER SECONDS'")
            table.head.append(line)
        if set(table.limits) != set(TIERS):
            raise SystemExit(f"{path}: needs one line 'limit TIER SECONDS' for each of {', '.join(TIERS)}")
        return table

    def write(self, path: Path) -> None:
        items = sorted(self.seconds, key=lambda item: (TIERS.index(item.tier), item))
        rows = [f"{item.tier:8} {item.preset:7} {item.kind:5} {item.name:56} {self.seconds[item]:6.1f}" for item in items]
        path.write_text("\n".join([*self.head, *rows, ""]))

    def charge(self, tests: set[Item]) -> None:
        """Gives the flat rate to those of these tests that have no row."""
        self.seconds = dict.fromkeys(tests, FLAT_SECONDS) | self.seconds

    def sum(self, tier: str) -> float:
        return sum(seconds for item, seconds in self.seconds.items() if item.tier == tier)


def tests(builds: Path, label: str = ".") -> set[Item]:
    """The tests that CI runs. The labels in the preset release also tell which tests the other presets run."""
    items = set()
    for name, properties in registered_tests(builds / "release", ["-L", label, "-LE", "^long$"]).items():
        labels = properties["LABELS"]
        items.add(Item("quick" if "quick" in labels else "ci", "release", "test", name))
        items |= {Item("ci", preset, "test", name) for mark, preset in PRESET_OF_LABEL.items() if mark in labels}
    return items


def inputs_of(build: Path, label: str, only: tuple[str, ...] = ()) -> set[str]:
    """All files from which the programs of the tests with this label are built."""
    selected = registered_tests(build, ["-L", f"^{label}$", "-LE", "^long$"])
    files = {Path(path).resolve() for properties in selected.values() for path in properties.get("REQUIRED_FILES", [])}
    targets = {str(path.relative_to(build.resolve())) for path in files if path.is_relative_to(build.resolve())}
    if only:
        targets &= set(only)
    return set(output_of("ninja", "-C", build, "-t", "inputs", *targets).splitlines()) if targets else set()


def objects(builds: Path, preset: str) -> dict[str, Item]:
    """The objects that CI compiles in a preset, by path. A batch has the name of its target; others are TARGET:SOURCE."""
    build = builds / preset
    if preset == "release":
        needed = {"programs": inputs_of(build, "quick", PROGRAMS), "quick": inputs_of(build, "quick"), "ci": inputs_of(build, "ci")}
    else:
        needed = {"ci": inputs_of(build, "asan" if preset == "asan" else "threads")}
    items = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        path, target, source = re.findall(r" -o (\S*CMakeFiles/(\S+?)\.dir/(\S+)\.\w+) ", entry["command"])[0]
        tier = next((tier for tier, paths in needed.items() if path in paths), None)
        if tier and (preset == "release" or "-fsanitize=" in entry["command"]):  # asan shares the others with release
            items[path] = Item(tier, preset, "build", target if source.endswith(".batch.cc") else f"{target}:{Path(source).name}")
    return items


def measured_objects(build: Path, items: dict[str, Item]) -> dict[Item, float]:
    """The latest time of each object that was compiled in this directory. An object from ccache has none."""
    log = build / "compile-times.txt"
    rows = log.read_text(errors="replace") if log.exists() else ""
    seconds: dict[str, float] = {}
    # GCC writes a line for the compiler, and then one for the assembler: user time, system time, and the command.
    for user, system, compiled, assembled in re.findall(r"^(\S+) (\S+) (?:cc1\S* .*-MT (\S+)|as .*-o (\S+)) ", rows, re.M):
        seconds[compiled or assembled] = float(user) + float(system) + seconds.get(assembled, 0)
    return {items[path]: spent for path, spent in seconds.items() if path in items}


def measured_tests(results: Path, items: set[Item], status: int = 0) -> dict[Item, float]:
    """The times of the tests that have ended with this status. Each group of tests has a directory PRESET-KIND."""
    by_name = {(item.preset, item.name): item for item in items}
    measured = {}
    for path in results.glob("*/*.cost"):
        ended, seconds = path.read_text().split()
        if int(ended) == status and (item := by_name.get((path.parent.name.split("-")[0], path.stem))):
            measured[item] = float(seconds)
    return measured
