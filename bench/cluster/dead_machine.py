#!/usr/bin/env python3
"""Measure how long jobs on the other machines pause when only the leader dies, and when its whole machine dies with a
chunkserver and a mount. Needs root.

The cluster and its checks are those of outage_test. Each figure is the longest time between two steps of any surviving
job of that kind. With --together, the jobs' inodes lie in the dead mount's footprint."""

import argparse
import contextlib
import statistics
import sys
import time
from pathlib import Path
from typing import Any

from figures import record

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/system"))

from support.endurance import faults, jobs  # noqa: E402
from support.endurance.production import production  # noqa: E402
from support.endurance.site import in_own_namespaces  # noqa: E402

REST_SECONDS = 0.2
WATCHED_SECONDS = 15  # longer than the dead mount's session


def pauses(cluster: Any, fault: contextlib.AbstractContextManager[Any]) -> dict[str, float]:
    survivors = cluster.running(*cluster.site.mounts[1:])
    cluster.wait_until_healthy()
    cluster.site.make_leader(cluster.site.master_servers[0])
    time.sleep(3)  # the mounts report to this leader
    jobs.wait_for_steps(cluster.running())
    for job in survivors:
        job.longest_pause.value = 0
    with fault:
        time.sleep(WATCHED_SECONDS)
        jobs.wait_for_steps(survivors)
        return {kind.__name__.lower(): max(job.longest_pause.value for job in survivors if isinstance(job, kind)) for kind in jobs.KINDS}


def one_round(together: bool) -> dict[str, dict[str, float]]:
    """Each round has a new cluster, because a mount that has returned gets inode numbers beside the others'."""
    with production(rest=REST_SECONDS) as cluster:
        dying = cluster.server_mounts[0]
        if together:
            cluster.start_jobs(cluster.site.mounts)
        else:
            cluster.start_jobs_apart(dying)
        found = {"nothing": pauses(cluster, contextlib.nullcontext()),
                 "leader": pauses(cluster, faults.is_killed(cluster.site.master_servers[0])),
                 "machine": pauses(cluster, cluster.without_power([dying]))}
        cluster.finish()
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--together", action="store_true", help="the jobs of all machines have adjacent inode numbers")
    arguments = parser.parse_args()
    in_own_namespaces()
    rounds = [one_round(arguments.together) for _ in range(arguments.rounds)]
    print("seconds between two steps: median (worst)")
    for dies, kinds in rounds[0].items():
        seconds = {kind: [round(found[dies][kind], 2) for found in rounds] for kind in kinds}
        print(f"{dies:7} dies:", ", ".join(f"{kind} {statistics.median(times):.2f} ({max(times):.2f})" for kind, times in seconds.items()))
        record(dies, **seconds)


if __name__ == "__main__":
    main()
