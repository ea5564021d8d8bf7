#!/usr/bin/env python3
"""Measure the time from unpacking a portable archive to the first synced file on its mount.

  first_mount.py build/portable/cairn-*-linux-x86_64.tar.gz

Runs as the calling user, in a temporary home directory. Prints the median of five runs."""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

RUNS = 5


def measure(archive: Path) -> float:
    with tempfile.TemporaryDirectory() as home:
        env = {"HOME": home, "PATH": os.defpath, "CAIRN_RUN_DIR": home}
        mountpoint, cluster = Path(home, "mnt"), ["--directory", f"{home}/cluster"]
        began = time.monotonic()
        subprocess.run(["tar", "-xf", archive, "-C", home], check=True)
        cairn = next(Path(home).glob("cairn-*/bin/cairn"))
        mountpoint.mkdir()
        try:
            subprocess.run([cairn, "local", "up", *cluster, "--mount", mountpoint], env=env, capture_output=True, check=True)
            with open(mountpoint / "file", "wb", buffering=0) as file:
                file.write(b"text")
                os.fsync(file.fileno())
            return time.monotonic() - began
        finally:
            subprocess.run([cairn, "local", "down", *cluster], env=env, capture_output=True, check=True)


def main() -> None:
    if len(sys.argv) != 2 or not os.path.isfile(sys.argv[1]):
        sys.exit(__doc__)
    archive = Path(sys.argv[1])
    seconds = statistics.median(measure(archive) for _ in range(RUNS))
    print(f"{archive.stat().st_size / 1e6:.1f} MB; {seconds:.1f} s to the first synced file, as user {os.getuid()}")


if __name__ == "__main__":
    main()
