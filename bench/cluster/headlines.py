#!/usr/bin/env python3
"""Measure and print the summary of bench/results.md, and the headline of README.md.

  headlines.py [--reps 3] [--seconds 10]

Starts Cairn with TCP and TLS, MooseFS and SeaweedFS alternately, each alone and empty. Each workload runs for at least
--seconds, including its final sync. Needs the same as main_table.py, and disk space for three copies of what the disk
writes in that time. If a run fails on Cairn, the exit status is 1."""

import argparse
import json
import os
import sys
import tempfile
from pathlib import Path

from figures import record
from filesystem import pages
from filesystem.headlines import HEADLINES
from filesystem.measuring import Run, in_child
from filesystem.trees import build_tarball
from main_table import ROOT, run_peers

PEERS = ("cairn", "moosefs", "seaweedfs")
TREE_FILES, TREE_MIB = 1000, 16
TIMEOUT_SECONDS = 300


def measure_mount(options: argparse.Namespace) -> None:
    """Adds one repetition to the file --out, which has the form of fsbench.py's."""
    (name, _, root), cold, note = options.mount.partition("="), options.cold.partition("=")[2], options.note.partition("=")[2]
    options.tarball = build_tarball(str(options.out.with_name("tree.tar")), TREE_FILES, TREE_MIB)
    options.sync = [f"{os.environ.get('CAIRN_BIN', ROOT / 'build/release/bin')}/cairn", "sync", root] if name == pages.CAIRN else None
    found = json.loads(options.out.read_text())
    found["mounts"].append({"name": name, "note": note})
    for workload, (unit, function) in HEADLINES.items():
        def work() -> dict[str, float]:
            run = Run(options, name, root, cold, 0)
            os.makedirs(run.base, exist_ok=True)
            function(run)
            return dict(run.result)

        result = in_child(TIMEOUT_SECONDS, work)
        print(f"{workload} on {name}: {result}", file=sys.stderr, flush=True)
        found["results"].setdefault(workload, {}).setdefault(name, {"unit": unit, "runs": []})["runs"].append(result)
    options.out.write_text(json.dumps(found))


def measure_all(reps: int, seconds: float) -> pages.Run:
    with tempfile.TemporaryDirectory() as scratch:
        out = Path(scratch, "headlines.json")
        out.write_text(json.dumps({"reps": reps, "seconds": seconds, "machine": {"cpus": os.cpu_count()}, "mounts": [], "results": {}}))
        for peer in PEERS * reps:
            run_peers({"SET": peer, "HARNESS": "headlines.py"}, ["--seconds", str(seconds), "--out", str(out)])
        return dict(json.loads(out.read_text()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--reps", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=10)
    for option in ("--mount", "--cold", "--note"):  # run-peers.sh starts this program again with these
        parser.add_argument(option, help=argparse.SUPPRESS)
    parser.add_argument("--out", type=Path, help=argparse.SUPPRESS)
    parser.set_defaults(quiet=5, pretouch=0, cpu_group=None)
    options = parser.parse_args()
    if options.mount:
        measure_mount(options)
        return
    run = measure_all(options.reps, options.seconds)
    print(pages.summary(run))
    if pages.failed_on_cairn(run):
        sys.exit("a workload failed on Cairn")
    record("text", summary=pages.summary(run), headline=pages.headline(run))


if __name__ == "__main__":
    main()
