#!/usr/bin/env python3
"""Count the entries that the masters log while a new mount reads a tree of small files. Needs root.

These are the mount's footprints, its renewals and the files' access times. The count does not depend on the machine's speed,
except for the renewals."""

import argparse
import json
import os
import sys
from pathlib import Path

from figures import record

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/system"))

from local_cluster import CAIRN, Cluster, run  # noqa: E402

FILES_PER_DIRECTORY = 500


def log_entries(cluster: Cluster) -> int:
    status = json.loads(run([CAIRN, "master", "status", "--master", cluster.masters(), "--json"]).stdout)
    return int(status["masters"][0]["last"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=100_000)
    arguments = parser.parse_args()
    names = [f"{number // FILES_PER_DIRECTORY}/{number}" for number in range(arguments.files)]
    cluster = Cluster()
    try:
        cluster.up()
        writer = cluster.mount("writer")
        for name in names:
            os.makedirs(os.path.dirname(f"{writer}/{name}"), exist_ok=True)
            Path(writer, name).write_bytes(b"x")
        cluster.umount(writer)
        for options in ("noatime", "relatime"):
            reader = cluster.mount(options, options)
            before = log_entries(cluster)
            for directory, _, files in os.walk(reader):
                for name in files:
                    assert Path(directory, name).read_bytes() == b"x"
            cluster.umount(reader)
            entries = log_entries(cluster) - before
            print(f"{options}: {entries} log entries for {arguments.files} files", flush=True)
            record(options, entries=entries)
    finally:
        cluster.clean()


if __name__ == "__main__":
    main()
