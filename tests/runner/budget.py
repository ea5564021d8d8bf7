#!/usr/bin/env python3
"""Keeps the tests within their budget (docs/internals/testing.md). The preset release must be configured.

  budget.py check            judges tests/costs.txt, never the clock
  budget.py compare RESULTS  prints the times of a run beside those of the table
  budget.py record RESULTS   writes the times of a run into the table"""

import statistics
import sys
from pathlib import Path

import costs
from costs import Item, Table

ROOT = Path(__file__).resolve().parents[2]
BUILDS = ROOT / "build"
TABLE = ROOT / "tests/costs.txt"
TEST_SECONDS_MAX = {"quick": 30, "ci": 120}
# Shorter tests and smaller differences are mostly noise.
TELLING_SECONDS = 2
# With fewer tests, a change of one test would pass for the speed of the machine.
TESTS_FOR_SPEED_MIN = 8
SKIPPED = 77
# These targets exist only where gRPC is installed.
OPTIONAL = ("cairn-csi", "cairn_csi")


def faults(table: Table, required: set[Item]) -> list[str]:
    found = []
    for item in sorted(required - set(table.seconds)):
        if item.kind == "test":
            options = f"-R '^{item.name}$' " if item.preset == "release" else f"--ci -R '^{item.name}$' "
        else:
            options = "--ci " if item.tier == "ci" else ""
        found.append(f"no row '{' '.join(item)}': run sudo tests/run.sh {options}--record")
    for item, seconds in table.seconds.items():
        if item.kind == "test" and item not in required:
            found.append(f"the row '{' '.join(item)}' belongs to no test: delete it")
        elif item.kind == "test" and seconds > TEST_SECONDS_MAX[item.tier]:
            found.append(f"{item.name} ({item.preset}) takes {seconds:.0f} s, and the tier {item.tier} allows"
                         f" {TEST_SECONDS_MAX[item.tier]} s per test: shorten the test, or move it to a later tier")
    for tier, limit in table.limits.items():
        if table.sum(tier) > limit:
            found.append(f"the tier {tier} takes {table.sum(tier):.0f} s, and its limit is {limit:.0f} s:"
                         " shorten something, or move tests to a later tier")
    return found


def slowness(table: Table, measured: dict[Item, float], default: float = 1) -> float:
    """How many seconds this machine needs for one second of the table."""
    ratios = [seconds / table.seconds[item] for item, seconds in measured.items() if table.seconds.get(item, 0) >= TELLING_SECONDS]
    return statistics.median(ratios) if len(ratios) >= TESTS_FOR_SPEED_MIN else default


def scaled(table: Table, measured: dict[Item, float], results: Path) -> dict[Item, float]:
    """The times on the table's machine. System tests have their own factor, because many run for a fixed time. So have
    the builds, which may be older than the run."""
    groups: dict[str, dict[Item, float]] = {}
    for item, seconds in measured.items():
        is_system = (results / f"{item.preset}-system/{item.name}.cost").exists()
        groups.setdefault("system" if is_system else item.kind, {})[item] = seconds
    factors = {name: slowness(table, group, slowness(table, measured)) for name, group in groups.items()}
    return {item: seconds / factors[name] for name, group in groups.items() for item, seconds in group.items()}


def is_batch(item: Item) -> bool:
    return ":" not in item.name


def may_lack_rows() -> set[Item]:
    return costs.tests(BUILDS) - costs.tests(BUILDS, "^system$")


def check(table: Table) -> int:
    table.charge(may_lack_rows())
    found = faults(table, costs.tests(BUILDS) | set(filter(is_batch, costs.objects(BUILDS, "release").values())))
    print("processor minutes:", ", ".join(f"{tier} {table.sum(tier) / 60:.1f} of {limit / 60:.1f}" for tier, limit in table.limits.items()))
    for fault in found:
        print(f"tests/costs.txt: {fault}")
    return 1 if found else 0


def compare(table: Table, results: Path) -> None:
    table.charge(may_lack_rows())
    measured = costs.measured_tests(results, {item for item in table.seconds if item.kind == "test"})
    if not measured:
        return
    print("\n== the most expensive tests, in processor seconds\nmeasured recorded")
    for item in sorted(measured, key=lambda item: -measured[item])[:10]:
        print(f"{measured[item]:8.0f} {table.seconds[item]:8.0f}  {item.name} ({item.preset})")
    print(f"{sum(measured.values()):8.0f} {sum(table.seconds[item] for item in measured):8.0f}  all {len(measured)} tests")
    for item, seconds in sorted(scaled(table, measured, results).items()):
        if seconds > 2 * table.seconds[item] + TELLING_SECONDS:
            print(f"{item.name} ({item.preset}) took more than twice its share: {seconds:.0f} s of the table instead of {table.seconds[item]:.0f}")


def record(table: Table, results: Path) -> None:
    existing = costs.tests(BUILDS)
    measured = costs.measured_tests(results, existing)
    skipped = costs.measured_tests(results, existing, SKIPPED)
    built = {(item.tier, item.preset) for item in measured} | {("programs", "release")}
    for preset in {preset for _, preset in built}:
        objects = costs.objects(BUILDS, preset)
        existing |= set(objects.values())
        measured |= {item: seconds for item, seconds in costs.measured_objects(BUILDS / preset, objects).items()
                     if is_batch(item) or seconds >= TELLING_SECONDS}

    # An item keeps its time if it has only changed its tier, or if the new time differs by noise.
    before = {item[1:]: seconds for item, seconds in table.seconds.items()}
    known = {item[1:] for item in existing}
    table.seconds = {item: seconds for item, seconds in table.seconds.items()
                     if item.kind == "build" and (item[:2] not in built or item.name.startswith(OPTIONAL)) and item[1:] not in known}
    table.seconds |= skipped | {item: before[item[1:]] for item in existing if item[1:] in before}
    factor = slowness(table, measured)
    for item, seconds in scaled(table, measured, results).items():
        if item not in table.seconds or abs(seconds - table.seconds[item]) > 0.2 + table.seconds[item] / 10:
            table.seconds[item] = seconds
    flat = may_lack_rows()
    table.seconds = {item: seconds for item, seconds in table.seconds.items() if item not in flat or seconds >= costs.SMALL_SECONDS}
    table.write(TABLE)
    print(f"recorded {len(measured)} times; this machine needs {factor:.2f} s for a second of the table")
    for item in sorted(existing - set(table.seconds)):
        if item.kind == "build" and is_batch(item) and item.preset == "release":
            print(f"{item.name} was not compiled here: touch one of its sources, and build it with CCACHE_RECACHE=1")


def main() -> int:
    match sys.argv[1:]:
        case ["check"]:
            return check(Table.read(TABLE))
        case ["compare", results]:
            compare(Table.read(TABLE), Path(results))
        case ["record", results]:
            record(Table.read(TABLE), Path(results))
        case _:
            print(__doc__, file=sys.stderr)
            return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
