#!/usr/bin/env python3
"""Measure the calls of cairn-csi on a local cluster, without Kubernetes. Prints Markdown tables. Needs root.

  volumes.py [--files N...] [--volumes N] [--reps N]

The first table has the calls for one volume with so many files. For the second, many volumes are created one after the
other, and in parallel, while a program syncs a file in another volume. A call that fails ends the measurement.

$CAIRN_BIN_DIR names the directory with the programs."""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import statistics
import sys
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from figures import record

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/system"))
os.environ.setdefault("CAIRN_BIN_DIR", str(ROOT / "build/release/bin"))

from csi_client import ONE_NODE  # noqa: E402
from csi_plugins import plugins  # noqa: E402
from local_cluster import Cluster, wait_for  # noqa: E402

FILES_PER_DIRECTORY = 1000


def fill(top: str, files: int) -> None:
    for number in range(files):
        directory = f"{top}/{number // FILES_PER_DIRECTORY}"
        if number % FILES_PER_DIRECTORY == 0:
            os.mkdir(directory)
        os.close(os.open(f"{directory}/{number}", os.O_CREAT))


def measure_life(controller: Any, node: Any, files: int, seconds: dict[str, list[float]]) -> None:
    def timed(step: str, call: Callable[[], Any]) -> Any:
        began = time.monotonic()
        result = call()
        seconds[step].append(time.monotonic() - began)
        return result

    def holds_only(*names: str) -> bool:
        return sorted(os.listdir(f"{controller.mount}/csi/default")) == sorted(names)

    volume = timed("create", lambda: controller.create("v", mode=ONE_NODE)).volume_id
    pod = node.publish(volume, "pod", ONE_NODE, volume_mount_group="5")
    fill(pod, files)
    node.unpublish(volume, pod)
    timed("stage and publish, with `fsGroup`", lambda: node.publish(volume, "pod", ONE_NODE, volume_mount_group="5"))
    timed("snapshot", lambda: controller.CreateSnapshot(name="s", source_volume_id=volume))
    timed("unpublish and unstage", lambda: node.unpublish(volume, pod))
    timed("delete the snapshot", lambda: controller.DeleteSnapshot(id="s"))
    copy = timed("clone", lambda: controller.create("c", volume=volume)).volume_id
    controller.DeleteVolume(id=copy)
    wait_for("the clone's removal", lambda: holds_only("v"), 3600)
    timed("delete the volume", lambda: controller.DeleteVolume(id=volume))
    timed("until its files are removed", lambda: wait_for("the removal", holds_only, 3600))


class Batch(NamedTuple):
    seconds: float
    syncs_per_second: float
    longest_sync_seconds: float


def keep_syncing(path: str, stop: threading.Event) -> list[float]:
    """Returns the seconds of each write with its sync."""
    seconds: list[float] = []
    with open(path, "ab", buffering=0) as file:
        while not seconds or not stop.wait(0.005):
            began = time.monotonic()
            file.write(b"record")
            os.fdatasync(file.fileno())
            seconds.append(time.monotonic() - began)
    return seconds


def measure_batch(controller: Any, pod: str, count: int, threads: int) -> Batch:
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as writer, concurrent.futures.ThreadPoolExecutor(threads) as pool:
        syncs = writer.submit(keep_syncing, f"{pod}/log", stop)
        began = time.monotonic()
        try:
            volumes = list(pool.map(lambda number: controller.create(f"v-{number}").volume_id, range(count)))
            seconds = time.monotonic() - began
        finally:
            stop.set()
    for volume in volumes:
        controller.DeleteVolume(id=volume)
    wait_for("the removal", lambda: os.listdir(f"{controller.mount}/csi/default") == ["busy"], 3600)
    return Batch(seconds, len(syncs.result()) / seconds, max(syncs.result()))


def compare_batches(controller: Any, node: Any, count: int, reps: int) -> str:
    """Returns the table, with the repetition of median time in each row."""
    pod = node.publish(controller.create("busy").volume_id, "busy")
    rounds = [[measure_batch(controller, pod, count, threads) for threads in (1, count)] for _ in range(reps)]
    serial, parallel = (statistics.median_low(batches) for batches in zip(*rounds))
    table = f"| {count} new volumes | time | ratio | the writer's syncs per second | its longest sync |\n|---|---|---|---|---|"
    for name, batch in (("one after the other", serial), ("in parallel", parallel)):
        record(name, **batch._asdict())
        table += (f"\n| {name} | {batch.seconds:.2f} s | {batch.seconds / serial.seconds:.2f} | "
                  f"{batch.syncs_per_second:,.0f} | {1000 * batch.longest_sync_seconds:,.0f} ms |")
    return table


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, nargs="+", default=[0, 10_000])
    parser.add_argument("--volumes", type=int, default=50)
    parser.add_argument("--reps", type=int, default=3)
    arguments = parser.parse_args()
    columns: list[dict[str, list[float]]] = [collections.defaultdict(list) for _ in arguments.files]
    cluster = Cluster(masters=3)
    try:
        with plugins(cluster) as (controller, node):
            for files, seconds in zip(arguments.files, columns):
                for _ in range(arguments.reps):
                    measure_life(controller, node, files, seconds)
            batches = compare_batches(controller, node, arguments.volumes, arguments.reps)
    finally:
        cluster.clean()
    print("| call | " + " | ".join(f"{files:,} files" for files in arguments.files) + " |\n|---" + "|---" * len(columns) + "|")
    for step in columns[0]:
        print(f"| {step} | " + " | ".join(f"{1000 * statistics.median(seconds[step]):,.0f} ms" for seconds in columns) + " |")
    print("\n" + batches)
    record("removal", files_per_second=arguments.files[-1] / statistics.median(columns[-1]["until its files are removed"]))


if __name__ == "__main__":
    main()
