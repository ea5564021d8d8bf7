#!/usr/bin/env python3
"""Measure Cairn, MooseFS and ext4 on simulated hard disks, and print a Markdown table.

  hard_disks.py --jobs 2
  hard_disks.py --systems cairn --only streams,small --kind hdd

Most figures are the busy time of all disks together, so lower is better. The unit x is a multiple of the time to
transfer the data. bench/README.md has the method and the caveats.

Needs root, g++, libfuse3-dev, iproute2, and for each job three loop devices and 5 GB in $TMPDIR.
Exit status: 1 if a group failed or the run was interrupted."""

import argparse
import json
import os
import shutil
import signal
import sys
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from commands import ROOT
from disk import build_server
from job import Job
from meter import Row
from systems import SYSTEMS, Options
from workloads import CAIRN_ONLY, GROUPS, INDEX_MEASURED_FILES, INDEX_WARM_UP_FILES

TOOLS = ["g++", "pkg-config", "mkfs.ext4", "losetup", "unshare", "ip"]


class Run:
    """Runs jobs and collects their rows."""

    def __init__(self, jobs: list[Job], options: Options) -> None:
        self.options = options
        self.rows: dict[Job, list[Row]] = {job: [] for job in jobs}
        self.lifeline, writer = os.pipe()
        self.lifeline_writer = os.fdopen(writer, "wb")

    def measure(self, parallel_jobs: int) -> list[Job]:
        """Returns the jobs that did not finish, after all jobs have cleaned up."""
        with ThreadPoolExecutor(parallel_jobs) as pool:
            return [job for job, finished in zip(self.rows, pool.map(self._run_job, self.rows)) if not finished]

    def stop(self) -> None:
        self.lifeline_writer.close()

    def figures(self, system: str) -> dict[str, float]:
        return {row.name: row.figure for job, rows in self.rows.items() if job.system == system for row in rows}

    def table(self, systems: list[str], groups: list[str]) -> str:
        lines = [f"| group | row | unit | {' | '.join(SYSTEMS[system].TITLE for system in systems)} |", "|---|---|---|" + "---:|" * len(systems)]
        columns = [self.figures(system) for system in systems]
        for group in groups:
            # Some rows apply only to some systems. The longest list has them in their order.
            lists = sorted((rows for job, rows in self.rows.items() if job.group == group), key=len, reverse=True)
            for name, unit in {row.name: row.unit for rows in lists for row in rows}.items():
                cells = [format_figure(column[name]) if name in column else "-" for column in columns]
                lines.append(f"| {group} | {name} | {unit} | {' | '.join(cells)} |")
        return "\n".join(lines)

    def _run_job(self, job: Job) -> bool:
        def report(row: Row) -> None:
            self.rows[job].append(row)
            line = f"{job.system:8}{job.group:8}{row.name:42}{format_figure(row.figure):>7} {row.unit:2} {row.details}"
            print(line.rstrip() + "\n", end="", flush=True)  # a single write, so that the lines of jobs do not mix

        return not self.lifeline_writer.closed and job.run(self.options, self.lifeline, report)


def format_figure(figure: float) -> str:
    decimals = 0 if isinstance(figure, int) or figure >= 100 else 1 if figure >= 10 else 2
    return f"{figure:.{decimals}f}"


def names_from(choices: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = list(dict.fromkeys(text.split(",")))
        for name in names:
            if name not in choices:
                raise argparse.ArgumentTypeError(f"'{name}' is not one of {', '.join(choices)}")
        return names

    return parse


def parse_arguments() -> argparse.Namespace:
    groups = "\n".join(f"  {name:9}{group.__doc__}" for name, group in GROUPS.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"groups:\n{groups}", formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, metavar="DIR", default=ROOT / "build/release/bin", help="Cairn's programs (default: build/release/bin)")
    parser.add_argument("--systems", type=names_from(SYSTEMS), metavar="SYSTEM,...", default=list(SYSTEMS), help=f"default: {','.join(SYSTEMS)}")
    parser.add_argument("--only", type=names_from(GROUPS), metavar="GROUP,...", default=list(GROUPS), help="run only these groups")
    parser.add_argument("--kind", choices=("detect", "hdd", "flash"), default="detect", help="set store.kinds in Cairn's chunkservers (default: detect)")
    parser.add_argument("--files", type=int, metavar="N", default=30_000, help="number of files in the group index (default: %(default)s)")
    parser.add_argument("--jobs", type=int, metavar="N", default=1, help="run N groups in parallel, each with its own cluster and disks")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the figures to FILE, by system and row")
    arguments = parser.parse_args()
    if arguments.jobs < 1:
        parser.error("--jobs must be at least 1")
    if arguments.files < (files_min := INDEX_WARM_UP_FILES + INDEX_MEASURED_FILES):
        parser.error(f"--files must be at least {files_min}")
    if arguments.json and not arguments.json.parent.is_dir():
        parser.error(f"--json: {arguments.json.parent} is not a directory")
    return arguments


def check_requirements(systems: set[str], programs: Path) -> None:
    if os.geteuid() != 0:
        sys.exit("run this as root: it sets up loop devices and mounts")
    if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
        sys.exit(f"not in PATH: {', '.join(missing)}")
    if "moosefs" in systems and not shutil.which("mfsmaster"):
        sys.exit("mfsmaster is not in PATH: install MooseFS as in bench/README.md, or use --systems cairn,local")
    if "cairn" in systems and not (programs / "cairn").is_file():
        sys.exit(f"{programs / 'cairn'} does not exist: build it, or use --bin")


def main() -> None:
    arguments = parse_arguments()
    jobs = [Job(system, group) for group in arguments.only for system in arguments.systems if system == "cairn" or group not in CAIRN_ONLY]
    if not jobs:
        sys.exit("nothing to measure: these groups run only on Cairn")
    check_requirements({job.system for job in jobs}, arguments.bin)
    run = Run(jobs, Options(str(arguments.bin.resolve()), arguments.kind, arguments.files))
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: run.stop())
    build_server()
    unfinished = run.measure(arguments.jobs)
    if arguments.json:
        arguments.json.write_text(json.dumps({system: run.figures(system) for system in arguments.systems}, indent=1) + "\n")
    print("\n" + run.table(arguments.systems, arguments.only))
    if unfinished:
        sys.exit("not finished: " + ", ".join(f"{job.group} on {job.system}" for job in unfinished))


if __name__ == "__main__":
    main()
