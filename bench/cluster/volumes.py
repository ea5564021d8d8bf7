#!/usr/bin/env python3
"""Measure the calls of cairn-csi on a local cluster, without Kubernetes. Prints a Markdown table. Needs root.

  volumes.py [--files N...] [--reps N]

$CAIRN_BIN_DIR names the directory with the programs."""

import argparse
import collections
import os
import pathlib
import statistics
import sys
import time
from collections.abc import Callable
from typing import Any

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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, nargs="+", default=[0, 10_000])
    parser.add_argument("--reps", type=int, default=3)
    arguments = parser.parse_args()
    columns: list[dict[str, list[float]]] = [collections.defaultdict(list) for _ in arguments.files]
    cluster = Cluster(masters=3)
    try:
        with plugins(cluster) as (controller, node):
            for files, seconds in zip(arguments.files, columns):
                for _ in range(arguments.reps):
                    measure_life(controller, node, files, seconds)
    finally:
        cluster.clean()
    print("| call | " + " | ".join(f"{files:,} files" for files in arguments.files) + " |\n|---" + "|---" * len(columns) + "|")
    for step in columns[0]:
        print(f"| {step} | " + " | ".join(f"{1000 * statistics.median(seconds[step]):,.0f} ms" for seconds in columns) + " |")


if __name__ == "__main__":
    main()
