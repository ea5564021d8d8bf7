#!/usr/bin/env python3
"""Compare what /proc says that the servers write for small files with what the disk gets.

  disk_wear.py [--files 30000] [--sync]

Needs root, /dev/fuse, and a disk that nothing else writes to. Prints bytes per file, for three replicas and a master.
"""

import argparse
import json
import os
import shutil
import time
from pathlib import Path

from many_files import ROOT, say
from many_mounts import Cluster


def device_bytes(path: Path) -> int:
    device = path.stat().st_dev
    return int(Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()[6]) * 512


def counters(cluster: Cluster) -> dict[str, int]:
    os.sync()
    found = {"device": device_bytes(cluster.top), "write_bytes": 0, "wchar": 0}
    for program in json.loads(cluster.local("status", "--json"))["programs"]:
        io = dict(line.split(": ") for line in Path(f"/proc/{program['pid']}/io").read_text().splitlines())
        found["write_bytes"] += int(io["write_bytes"])
        found["wchar"] += int(io["wchar"])
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--programs", type=Path, help="directory with other programs to measure")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp/cairn-disk-wear"), help="must not exist")
    parser.add_argument("--files", type=int, default=30_000, help="of 100 bytes each")
    parser.add_argument("--sync", action="store_true", help="call fsync for each file")
    arguments = parser.parse_args()
    arguments.dir.mkdir()
    cluster = Cluster(arguments)
    try:
        mount = cluster.mount()
        time.sleep(5)  # the master prepares its log
        before = counters(cluster)
        for number in range(arguments.files):
            with open(mount / str(number), "wb", buffering=0) as file:
                file.write(os.urandom(100))
                if arguments.sync:
                    os.fsync(file.fileno())
        cluster.run("sync", mount)
        say("wear", **{name: (count - before[name]) // arguments.files for name, count in counters(cluster).items()})
    finally:
        cluster.local("down", check=False)
        shutil.rmtree(arguments.dir)


if __name__ == "__main__":
    main()
