#!/usr/bin/env python3
"""Measure the limits of Cairn on fast hardware and on a real network, and print a Markdown table.

  ceilings.py before=/opt/old/bin after=build/release/bin --moosefs

Parts:
  threads  processor time of the event loops and of the busiest threads, with four streams
  opens    requests to the master when a program opens cached files again
  cache    bytes from chunkservers when a new mount reads a data set again, with a cache on the client's disk
  windows  MiB per round trip of one stream, and its speed at a round trip of 1 ms
  trips    round trips of everyday work, and its duration at a round trip of 1 ms

Each part gets a new cluster with TLS and three replicas, in its own namespaces. In the last two parts, all TCP packets
pass a delay line, and the servers store their data in memory. Times and windows need a quiet machine.

Needs root, /dev/net/tun, c++, git, iproute2, openssl, 3 GiB of disk and 4 GiB of memory. peers/README.md lists the
packages for --moosefs. Exit status: 1 if a part failed."""

import argparse
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field

from fast_hardware import delay_line, sandbox, table
from fast_hardware.clusters import BENCH
from fast_hardware.parts import DELAYED_PARTS, DIRECT_PARTS

PARTS = [*DIRECT_PARTS, *DELAYED_PARTS]


@dataclass
class Column:
    heading: str
    system: str  # "cairn" or "moosefs"
    programs: str = ""
    figures: dict[str, float] = field(default_factory=dict)


def parse_build(argument: str) -> Column:
    heading, separator, directory = argument.partition("=")
    programs = os.path.abspath(directory if separator else argument)
    for name in ("cairn", "cairn-master", "cairn-chunkserver"):
        if not os.access(f"{programs}/{name}", os.X_OK):
            raise argparse.ArgumentTypeError(f"{name} not found in {programs}")
    return Column(heading, "cairn", programs)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("columns", metavar="[NAME=]BIN", type=parse_build, nargs="*", help="the directory with the programs of a build")
    parser.add_argument("--moosefs", action="store_true", help="also run windows and trips on the installed MooseFS")
    parser.add_argument("--only", metavar="PART", choices=PARTS, action="append", help="run only this part; may be repeated")
    parser.add_argument("--json", metavar="FILE", type=pathlib.Path, help="also write the figures to this file")
    parser.add_argument("--dir", default="/var/tmp", help="where to create the clusters (default: %(default)s)")
    arguments = parser.parse_args()
    if arguments.moosefs:
        if not shutil.which("mfsmaster"):
            parser.error("MooseFS is not installed: see peers/README.md")
        arguments.columns = [*arguments.columns, Column("MooseFS", "moosefs")]
    if not arguments.columns:
        parser.error("nothing to measure: name a build, or use --moosefs")
    if len({column.heading for column in arguments.columns}) < len(arguments.columns):
        parser.error("two columns have the same heading: use NAME=BIN")
    if os.geteuid() != 0:
        parser.error("only root can create the namespaces")
    return arguments


def measure(part: str, column: Column, top: str, line_program: str) -> bool:
    """Adds the figures to the column. Returns false after a failure, which it reports."""
    begin = time.monotonic()
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("CAIRN_", "GIT_"))}
    environment["CAIRN_BIN_DIR"] = column.programs
    with tempfile.TemporaryDirectory(dir=top) as directory:
        os.chmod(directory, 0o755)
        words = [sys.executable, "-m", "fast_hardware.parts", part, column.system, directory, line_program]
        try:
            column.figures.update(json.loads(sandbox.run(words, str(BENCH), environment)))
        except subprocess.SubprocessError as error:
            print(f"{part}, {column.heading}: failed: {error}", file=sys.stderr)
            return False
    print(f"{part}, {column.heading}: {time.monotonic() - begin:.0f} s", file=sys.stderr)
    return True


def main() -> int:
    arguments = parse_arguments()
    parts = [part for part in PARTS if part in (arguments.only or PARTS)]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("interrupted"))
    with tempfile.TemporaryDirectory(prefix="ceilings-", dir=os.path.realpath(arguments.dir)) as top:
        os.chmod(top, 0o755)  # for the servers of MooseFS
        line_program = f"{top}/delay_line"
        if DELAYED_PARTS.keys() & parts:
            delay_line.build(line_program)
        # All columns of a part run in a row, so that slow changes of the machine's speed affect them alike.
        succeeded = [measure(part, column, top, line_program) for part in parts for column in arguments.columns
                     if column.system == "cairn" or part in DELAYED_PARTS]
    figures = {column.heading: column.figures for column in arguments.columns}
    print(table.markdown(figures))
    if arguments.json:
        arguments.json.write_text(json.dumps(figures, indent=2) + "\n")
    return 0 if all(succeeded) else 1


if __name__ == "__main__":
    sys.exit(main())
