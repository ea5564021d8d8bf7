#!/usr/bin/env python3
"""Measure three masters with TLS and thousands of played mounts. Prints a line of JSON for each step.

  many_mounts.py [--idle 10000] [--failover 1000] [--programs DIR]

The mounts that write are real ones. Needs root, /dev/fuse and a build with -DCAIRN_BENCHMARKS=ON.
"""

import argparse
import contextlib
import json
import os
import shutil
import signal
import statistics
import subprocess
import threading
import time
from pathlib import Path
from typing import Any, Iterator

from many_files import ROOT, say
from processes import cpu_seconds, memory_mb, next_line, running

MOUNTS_PER_PROCESS = 5000


class Cluster:
    def __init__(self, arguments: argparse.Namespace) -> None:
        self.cairn = (arguments.programs or arguments.build / "bin") / "cairn"
        self.load = arguments.build / "bench/scale_load"
        self.top = arguments.dir
        self.mounts: list[Path] = []

    def run(self, *words: object, check: bool = True) -> str:
        environment = {**os.environ, "CAIRN_TLS_DIR": str(self.top / "local/tls")}
        return subprocess.run([self.cairn, *map(str, words)], check=check, stdout=subprocess.PIPE, text=True,
                              env=environment).stdout

    def local(self, *words: object, check: bool = True) -> str:
        return self.run("local", *words, "--dir", self.top / "local", check=check)

    def masters(self) -> list[Any]:
        programs = json.loads(self.local("status", "--json", check=False))["programs"]
        return [program for program in programs if program["name"].startswith("master")]

    def addresses(self) -> str:
        return ",".join(master["address"] for master in self.masters())

    def leader(self) -> int:
        status = json.loads(self.run("status", "--json", "--master", self.addresses(), check=False))
        address = next(master["address"] for master in status["masters"] if master["leading"])
        return int(next(master["pid"] for master in self.masters() if master["address"] == address))

    def mount(self) -> Path:
        path = self.top / f"mount-{len(self.mounts)}"
        path.mkdir()
        self.local("up", "--mount", path)
        self.mounts.append(path)
        return path

    @contextlib.contextmanager
    def played(self, count: int) -> Iterator[list[subprocess.Popen]]:
        """Uses several processes, because each mount has a connection to each master."""
        with contextlib.ExitStack() as stack:
            loads = []
            for first in range(0, count, MOUNTS_PER_PROCESS):
                loads.append(stack.enter_context(running(
                    self.load, "mounts", f"--mounts={min(MOUNTS_PER_PROCESS, count - first)}",
                    f"--masters={self.addresses()}", f"--tls={self.top}/local/tls")))
                next_line(loads[-1])
            yield loads


@contextlib.contextmanager
def cluster_for(arguments: argparse.Namespace) -> Iterator[Cluster]:
    arguments.dir.mkdir()
    cluster = Cluster(arguments)
    try:
        cluster.local("up", "--tcp", "--masters", 3)
        yield cluster
    finally:
        for path in cluster.mounts:
            subprocess.run(["umount", "--lazy", path], check=False)
        cluster.local("down", check=False)
        shutil.rmtree(arguments.dir)


class Writer(threading.Thread):
    """Appends 4 KiB to a file every 10 ms, and notes when each write began and how long it took."""

    def __init__(self, path: Path) -> None:
        super().__init__(daemon=True)
        self.path = path
        self.ended = threading.Event()
        self.writes: list[tuple[float, float]] = []
        self.start()

    def run(self) -> None:
        with open(self.path, "wb", buffering=0) as file:
            while not self.ended.wait(0.01):
                begun = time.monotonic()
                file.write(bytes(4096))
                self.writes.append((begun, time.monotonic() - begun))


def latest_messages(load: subprocess.Popen) -> int:
    """Skips the lines that were waiting."""
    while True:
        begun = time.monotonic()
        messages = int(next_line(load)["messages"])
        if time.monotonic() - begun > 0.2:
            return messages


def idle_and_snapshots(cluster: Cluster, count: int) -> None:
    mounts = [cluster.mount() for _ in range(10)]
    (mounts[0] / "data").mkdir()
    leader = cluster.leader()
    before_mb = memory_mb(leader)
    with cluster.played(count) as loads:
        time.sleep(3)
        cpu = cpu_seconds(leader)
        time.sleep(10)
        say("idle", mounts=count, leader_percent=(cpu_seconds(leader) - cpu) * 10,
            kb_per_mount=(memory_mb(leader) - before_mb) * 1000 / count, same_leader=leader == cluster.leader())
        writers = [Writer(path / "data" / path.name) for path in mounts]
        try:
            time.sleep(1)
            messages = sum(map(latest_messages, loads))
            pauses = []
            for number in range(7):
                begun = time.monotonic()
                cluster.run("snapshot", "create", mounts[0] / "data", f"s{number}")
                time.sleep(1)
                pauses.append(max(took for writer in writers for at, took in writer.writes if at + took > begun))
            say("snapshot", median_pause_ms=statistics.median(pauses) * 1000, longest_pause_ms=max(pauses) * 1000,
                messages_to_readers=sum(map(latest_messages, loads)) - messages)
        finally:
            for writer in writers:
                writer.ended.set()
                writer.join()


def failover(cluster: Cluster, count: int) -> None:
    mount = cluster.mount()

    def change_after_death(name: str) -> float:
        os.kill(cluster.leader(), signal.SIGKILL)
        begun = time.monotonic()
        directory = os.open(mount, os.O_RDONLY)
        os.mkdir(mount / name)
        os.fsync(directory)
        os.close(directory)
        took = time.monotonic() - begun
        cluster.local("up")
        time.sleep(3)
        return round(took, 2)

    with cluster.played(count):
        say("failover", mounts=count, resumed_s=[change_after_death(f"all-{number}") for number in range(3)])
        with cluster.played(10) as silent:
            silent[0].send_signal(signal.SIGSTOP)
            say("failover_with_silent_mounts", resumed_s=change_after_death("silent"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--programs", type=Path, help="directory with other programs to measure")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp/cairn-many-mounts"), help="must not exist")
    parser.add_argument("--idle", type=int, default=10_000, help="mounts for idling and snapshots; 0: skip")
    parser.add_argument("--failover", type=int, default=1000, help="mounts for the leader's death; 0: skip")
    arguments = parser.parse_args()
    for measure, count in ((idle_and_snapshots, arguments.idle), (failover, arguments.failover)):
        if count > 0:
            with cluster_for(arguments) as cluster:
                measure(cluster, count)


if __name__ == "__main__":
    main()
