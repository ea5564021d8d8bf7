#!/usr/bin/env python3
"""Measure and print the main table of bench/results.md. bench/release/measure.py puts it into the page.

  main_table.py [--other PROGRAMS] [--out FILE]
  main_table.py --from FILE               print the table of an earlier run
  main_table.py --reps 1 --size 8 ...     with options of fsbench.py

Starts Cairn with one master and with three (both with TCP and TLS), MooseFS, SeaweedFS and the FUSE passthrough, runs
fsbench.py on all of them, and deletes them again. Needs root, a quiet machine, and the programs that bench/README.md
lists. If a run fails on Cairn, the exit status is 1."""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from figures import record
from filesystem import pages

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# SeaweedFS takes the longest. These sizes keep the whole run below ten minutes on two cores.
SIZES = ("--reps 3 --size 256 --rand-mib 16 --seconds 1 --files 1000 --appends 50 --tree-files 250 --tree-mib 4 --timeout 60 "
         "--skip seq_write_4,seq_read_cold_4").split()


def run_peers(settings: dict[str, str], options: list[str]) -> None:
    if missing := [tool for tool in ("mfsmaster", "weed", "fio", "git", "gcc", "curl") if not shutil.which(tool)]:
        sys.exit(f"not in PATH: {', '.join(missing)}; bench/README.md has the commands to install them")
    # The pages describe these settings, so the caller's variables must not change them.
    fixed = {"CAIRN_TCP": "1", "FRESH": "1"}
    fixed |= dict.fromkeys(("BENCH_GROUP", "FSYNC", "GOAL1", "MFSOPTS", "MFSMASTER_SETTINGS", "SERVERS", "APART", "PTOPTS"), "")
    signal.signal(signal.SIGINT, lambda *_: None)  # after Ctrl-C, wait until run-peers.sh has stopped the peers
    done = subprocess.run([str(HERE / "run-peers.sh"), *options], env=os.environ | fixed | settings, stdout=subprocess.DEVNULL, check=False)
    if done.returncode:
        sys.exit(f"run-peers.sh failed with status {done.returncode}")


def measure(out: Path, other: Path | None, options: list[str]) -> None:
    peers = "cairn cairn-three-masters moosefs seaweedfs fuse-passthrough"
    settings = {"SET": peers, "HARNESS": "fsbench.py"}
    if other:
        settings |= {"SET": f"other-cairn {peers}", "OTHER_BIN": str(other.resolve())}
    out.parent.mkdir(parents=True, exist_ok=True)
    run_peers(settings, [*SIZES, *options, "--out", str(out)])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("--other", type=Path, metavar="PROGRAMS", help="directory with another build: also print the ratios to it")
    parser.add_argument("--out", type=Path, metavar="FILE", default=ROOT / "build" / "main-table.json", help="for all runs, as JSON")
    parser.add_argument("--from", dest="earlier", type=Path, metavar="FILE", help="the --out of an earlier run")
    arguments, options = parser.parse_known_args()
    if not arguments.earlier:
        measure(arguments.out, arguments.other, options)
    run = json.loads((arguments.earlier or arguments.out).read_text())
    if failed := pages.failures(run):
        print(*failed, "", sep="\n")
    print(pages.table(run), pages.comparison(run), sep="\n\n")
    if pages.failed_on_cairn(run):
        sys.exit("a workload failed on Cairn")
    if pages.ROWS.keys() <= run["results"].keys():
        record("text", table=pages.table(run), losses=pages.losses(run))


if __name__ == "__main__":
    main()
