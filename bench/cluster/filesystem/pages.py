"""Turns a run of main_table.py or headlines.py into the generated parts of bench/results.md and README.md.

A run is the JSON file of fsbench.py."""

import statistics
import textwrap
from typing import Any

Run = dict[str, Any]

CAIRN, OTHER, MOOSEFS, SEAWEEDFS, PASSTHROUGH = "cairn", "other-cairn", "moosefs-3", "seaweedfs", "fuse-passthrough"
THREE_MASTERS = "cairn-three-masters"
COLUMNS = {CAIRN: "Cairn", THREE_MASTERS: "Cairn, three masters", MOOSEFS: "MooseFS", SEAWEEDFS: "SeaweedFS", PASSTHROUGH: "FUSE alone"}
ROWS = {
    "seq_write_1": "write a large file",
    "seq_read_cold_1": "read a large file, cold",
    "seq_read_warm_1": "read a large file again",
    "rand_read_4k_cold": "read 4 KiB at random, four programs, cold",
    "rand_write_4k_4jobs": "write 4 KiB at random, four programs",
    "rand_write_4k_fsync": "write 4 KiB at random, each synced",
    "append_log": "append a line, each synced",
    "sqlite": "SQLite transactions",
    "small_create_1": "create files of 4 KiB",
    "small_create": "create files of 4 KiB, four programs",
    "small_stat_cold": "`stat` small files, cold",
    "small_read_cold": "read small files, four programs, cold",
    "rename_2k": "rename small files",
    "unlink_all": "remove small files, four programs",
    "mkdir_tree": "create directories",
    "readdir_10k_cold": "list a directory with `stat`, cold",
    "readdir_10k_warm": "list a directory again",
    "untar": "`tar -x` of a source tree",
    "cp_r_tree": "`cp -r`",
    "tar_tree_cold": "`tar -c`, cold",
    "rm_rf_tree": "`rm -rf`",
    "git_commit": "`git add` and `git commit`",
    "git_status_cold": "`git status`, cold",
    "git_status_warm": "`git status` again",
}
SUMMARY = {
    "seq_write_1": "write a large file",
    "seq_read_cold_1": "read a large file, cold",
    "small_create": "create files of 4 KiB, four programs",
    "small_read_cold": "read them, cold",
    "append_log": "append a line, each synced",
    "git_commit": "`git add` and `git commit`",
}


def rates(run: Run, workload: str, system: str) -> list[float]:
    """The results of the repetitions that succeeded. Times of whole trees become files per second."""
    entry = run["results"][workload][system]
    values = [one["value"] for one in entry["runs"] if "error" not in one]
    return [run["tarball"]["files"] / value for value in values] if entry["unit"] == "s" else values


def number(value: float) -> str:
    """Three digits, because repetitions differ by more than that."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def cell(run: Run, workload: str, system: str) -> str:
    good, count = rates(run, workload, system), len(run["results"][workload][system]["runs"])
    if not good:
        return "failed"
    return number(statistics.median(good)) + (f" ({count - len(good)} of {count} failed)" if len(good) < count else "")


def failures(run: Run) -> list[str]:
    return [f"{workload} failed on {system}: {entry['error'].splitlines()[0]}"
            for workload, by_system in run["results"].items() for system, entry in by_system.items() if "error" in entry]


def failed_on_cairn(run: Run) -> bool:
    return any("error" in one for by_system in run["results"].values()
               for system, entry in by_system.items() if system in (CAIRN, THREE_MASTERS) for one in entry["runs"])


def product(run: Run, system: str) -> str:
    """The name and version, with which each note of run-peers.sh begins."""
    return next(mount["note"] for mount in run["mounts"] if mount["name"] == system).split(",")[0]


def grid(run: Run, rows: dict[str, str], systems: list[str]) -> str:
    lines = [f"| | unit | {' | '.join(COLUMNS[system] for system in systems)} |", "|---|---|" + "---:|" * len(systems)]
    for workload, title in rows.items():
        if workload in run["results"]:
            unit = run["results"][workload][CAIRN]["unit"]
            cells = [title, "files/s" if unit == "s" else unit, *(cell(run, workload, system) for system in systems)]
            lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines)


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False)


def table(run: Run) -> str:
    sizes, measured = run["options"], {mount["name"] for mount in run["mounts"]}
    return paragraph(
        f"Cairn over TCP with TLS, {product(run, MOOSEFS)} and {product(run, SEAWEEDFS)}. "
        f"Medians of {run['reps']} repetitions; higher is better. "
        f"The large file has {sizes['size']} MiB. Four programs create {sizes['files']:,} small files, and the source tree has "
        f"{run['tarball'].get('files', 0):,}.") + "\n\n" + grid(run, ROWS, [system for system in COLUMNS if system in measured])


def verdict(run: Run, workload: str) -> str:
    """Cairn is slower if it loses to any peer, and faster if it beats all. Repetitions that overlap decide nothing."""
    ours = rates(run, workload, CAIRN)
    peers = [found for peer in (MOOSEFS, SEAWEEDFS) if (found := rates(run, workload, peer))]
    if not ours or not peers:
        return "not compared"
    if any(max(ours) < min(theirs) for theirs in peers):
        return "slower"
    return "faster" if all(min(ours) > max(theirs) for theirs in peers) else "within the noise"


def summary(run: Run) -> str:
    verdicts = [" Cairn against the faster peer |", "---|", *(f" {verdict(run, workload)} |" for workload in SUMMARY)]
    lines = [line + end for line, end in zip(grid(run, SUMMARY, [CAIRN, MOOSEFS, SEAWEEDFS]).splitlines(), verdicts)]
    return paragraph(f"Medians of {run['reps']} repetitions. Each lasts at least {run['seconds']:g} s, including the final sync. "
                     "A difference is within the noise if the repetitions overlap.") + "\n\n" + "\n".join(lines)


def losses(run: Run) -> str:
    """The rows of the main table in which a peer is faster in every repetition."""
    if rows := {workload: title for workload, title in ROWS.items() if verdict(run, workload) == "slower"}:
        return "Beyond the noise, a peer is faster in these rows of the [shorter runs](#files):\n\n" + grid(run, rows, [CAIRN, MOOSEFS, SEAWEEDFS])
    return "In the [shorter runs](#files), no peer is faster beyond the noise."


def headline(run: Run) -> str:
    def figures(system: str) -> str:
        return f"{cell(run, 'small_create', system)}, {cell(run, 'seq_write_1', system)} and {cell(run, 'seq_read_cold_1', system)}"

    return paragraph(
        f"With three replicas, TLS, and all servers on one machine with {run['machine']['cpus']} cores, Cairn creates "
        f"{cell(run, 'small_create', CAIRN)} files of 4 KiB per second (four programs) and writes "
        f"{cell(run, 'seq_write_1', CAIRN)} MiB/s, each for {run['seconds']:g} s and with a final sync. "
        f"Cold reads reach {cell(run, 'seq_read_cold_1', CAIRN)} MiB/s. Without encryption, {product(run, MOOSEFS)} reaches "
        f"{figures(MOOSEFS)}; {product(run, SEAWEEDFS)} reaches {figures(SEAWEEDFS)} "
        "([all results](bench/results.md)).")


def comparison(run: Run) -> str:
    """Cairn's speed relative to the other build, for the terminal. Empty if the run had none."""
    if not any(mount["name"] == OTHER for mount in run["mounts"]):
        return ""
    lines = [f"{product(run, CAIRN)} against {product(run, OTHER)}; above 1 is faster.", "",
             "| workload | this build | other build | ratio | in each repetition |", "|---|---:|---:|---:|---|"]
    ratios = []
    for workload in run["results"]:
        this, other = rates(run, workload, CAIRN), rates(run, workload, OTHER)
        if len(this) == len(other) == run["reps"]:
            ratios.append(statistics.median(this) / statistics.median(other))
            each = " ".join(f"{a / b:.2f}" for a, b in zip(this, other))
            lines.append(f"| {workload} | {cell(run, workload, CAIRN)} | {cell(run, workload, OTHER)} | {ratios[-1]:.2f} | {each} |")
    if ratios:
        lines += ["", f"Geometric mean of {len(ratios)} workloads: {statistics.geometric_mean(ratios):.2f}"]
    return "\n".join(lines)
