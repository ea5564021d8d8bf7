#!/usr/bin/env python3
"""Measure how long two busy mounts wait when the leader of three masters is killed or stopped. Needs root.

The work and its checks are those of failover_test: no call may fail, and no change may be lost or made twice."""

import argparse
import sys
from pathlib import Path

from figures import record

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/system"))

from cut_off import in_own_network  # noqa: E402
from failover_test import work_survives  # noqa: E402
from local_cluster import Cluster  # noqa: E402


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=50, help="kills and stops, which alternate")
    arguments = parser.parse_args()
    in_own_network()
    cluster = Cluster(masters=3, tcp=True)
    try:
        seconds = work_survives(cluster, arguments.rounds)
    finally:
        cluster.clean()
    record("seconds", killed=seconds[0::2], stopped=seconds[1::2])


if __name__ == "__main__":
    main()
