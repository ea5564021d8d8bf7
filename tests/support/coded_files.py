"""Has files coded, and reads them from the chunkservers."""

import os

from local_cluster import wait_for
from support.tree_tools import cairn, cairn_json


def forms(path):
    return {chunk["cold"] for chunk in cairn_json("info", path)["chunks"]}


def wait_coded(cluster, *paths):
    """Also waits until the copies are deleted."""
    def coded():
        status = cluster.status()
        busy = status["cold"]["warm_bytes"] + status["cold"]["waiting_bytes"] + status["chunks"]["garbage"]
        return status["cold"]["coded_bytes"] > 0 and busy == 0 and all(forms(path) == {"coded"} for path in paths)

    wait_for("the files to be coded", coded, seconds=900)


def code(cluster, *paths):
    cairn("sync", paths[0])
    cairn("goal", "set", "-r", "--now", *paths, "4+2")
    wait_coded(cluster, *filter(os.path.isfile, paths))


def uncached(path):
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return f.read()
