#!/usr/bin/env python3
"""Measure how a mount that writes at full speed affects another one: the time to write and sync a 16 KiB file, with and without it.
The cluster has three masters.

  neighbours.py [--dir DIR] [--local]      --local: run the same programs on the directory itself, without a cluster"""

import argparse
import os
import pathlib
import shutil
import statistics
import subprocess
import threading
import time

from local_addresses import local_masters

CAIRN = os.path.join(os.environ.get("CAIRN_BIN_DIR") or pathlib.Path(__file__).resolve().parents[2] / "build/release/bin", "cairn")
SMALL = os.urandom(16 << 10)
LARGE = os.urandom(1 << 20)


def cairn(*words: str) -> None:
    subprocess.run([CAIRN, *words], check=True, stdout=subprocess.DEVNULL)


def small_files(folder: str, seconds: float) -> str:
    times: list[float] = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        begin = time.monotonic()
        with open(f"{folder}/small{len(times) % 50}", "wb") as f:
            f.write(SMALL)
            f.flush()
            os.fsync(f.fileno())
        times.append(time.monotonic() - begin)
    return f"median {statistics.median(times) * 1e3:.1f} ms, 99 % below {statistics.quantiles(times, n=100)[98] * 1e3:.1f} ms"


class Flood:
    """Four programs, each of which writes large files one after the other."""

    def __init__(self, folder: str) -> None:
        self.folder, self.ended, self.written = folder, threading.Event(), 0
        self.threads = [threading.Thread(target=self.write, args=(number,)) for number in range(4)]
        for thread in self.threads:
            thread.start()

    def write(self, number: int) -> None:
        while not self.ended.is_set():
            with open(f"{self.folder}/large{number}", "wb") as f:
                for _ in range(256):
                    f.write(LARGE)
                    self.written += 1
                    if self.ended.is_set():
                        break

    def end(self) -> None:
        self.ended.set()
        for thread in self.threads:
            thread.join()


def compare(greedy: str, modest: str) -> None:
    print("alone:     ", small_files(modest, 4), flush=True)
    flood = Flood(greedy)
    time.sleep(2)
    begin, written = time.monotonic(), flood.written
    beside = small_files(modest, 8)
    rate = (flood.written - written) / (time.monotonic() - begin)
    flood.end()
    print(f"beside it:  {beside}; it writes {rate:.0f} MiB/s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--dir", default=f"/var/tmp/neighbours-{os.getpid()}")
    parser.add_argument("--local", action="store_true")
    arguments = parser.parse_args()
    mounts = [f"{arguments.dir}/greedy", f"{arguments.dir}/modest"]
    for mount in mounts:
        os.makedirs(mount)
    cluster = f"{arguments.dir}/cluster"
    try:
        if not arguments.local:
            cairn("local", "up", "--directory", cluster, "--masters", "3")
            for mount in mounts:
                cairn("mount", local_masters(cluster), mount)
        compare(*mounts)
    finally:
        if not arguments.local:
            for mount in mounts:
                subprocess.run([CAIRN, "umount", mount], check=False)
            subprocess.run([CAIRN, "local", "down", "--directory", cluster], check=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        shutil.rmtree(arguments.dir, ignore_errors=True)


if __name__ == "__main__":
    main()
