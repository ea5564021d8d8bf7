"""Failover of real masters: three masters, three chunkservers, and two mounts with work that is compared with a
model. The leader is killed, or stopped and continued. No acknowledged operation may be lost or take effect twice,
no call may fail, and the tree must match the model.

    failover_test.py                 one kill and one stop, as in CI
    failover_test.py --rounds 50     prints how long changes and reads waited after each kill
"""

import os
import signal
import sys
import threading
import time

from cut_off import in_own_network
from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for
from support.failovers import Worker, ask, go_on, other_leader, quiet, report, voters

ROUNDS = 2


class Reader(threading.Thread):
    """Reads repeatedly: listings and absent names, which a mount answers from its cache while it has a lease, and
    free space, which only a master knows."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.answered = []
        self.failure = None
        self.ends = threading.Event()

    def run(self):
        i = 0
        try:
            while not self.ends.is_set():
                os.listdir(self.folder)
                i += 1
                assert not os.path.exists(os.path.join(self.folder, f"absent{i}"))
                os.statvfs(self.folder)  # always needs a master
                self.answered.append(time.monotonic())
                time.sleep(0.005)
        except BaseException as error:
            self.failure = error


def recovery(times, at):
    """The time from the kill to the end of the longest wait after it. Replies that were already in transit may still
    have arrived."""
    late = [t for t in times if t > at]
    gaps = [(end - begin, end) for begin, end in zip([at, *late], late)]
    return max(gaps)[1] - at


def one_round(cluster, workers, readers, how):
    leader = wait_for("a leader", cluster.leader)
    pid = cluster.pid(leader)
    at = time.monotonic()
    if how == "kill":
        os.kill(pid, signal.SIGKILL)
    else:
        cluster.stopped.add(pid)
        os.kill(pid, signal.SIGSTOP)
    other_leader(cluster, leader)
    go_on(workers, readers)
    if how == "kill":
        wait_ended(leader, pid)
        cluster.start(leader)
    else:
        os.kill(pid, signal.SIGCONT)
        cluster.stopped.discard(pid)
    wait_for("three masters in order", lambda: sum(1 for m in cluster.group()["masters"] if m["answers"] and m.get("behind", 1e9) < 1000) == 3)
    changes = [recovery(list(w.answered), at) for w in workers]
    reads = [recovery(list(r.answered), at) for r in readers]
    return min(changes), max(changes), max(reads)


def work_survives(cluster, rounds):
    cluster.up()
    mounts = [cluster.mount("a"), cluster.mount("b")]
    workers = [Worker(os.path.join(mnt, f"w{i}"), i) for i, mnt in enumerate(mounts)]
    readers = [Reader(mnt) for mnt in mounts]
    for thread in workers + readers:
        thread.start()
    first, changes, reads = [], [], []
    try:
        for i in range(rounds):
            go_on(workers, readers, writes=8)
            how = "kill" if i % 2 == 0 else "stop"
            begin, change, read = one_round(cluster, workers, readers, how)
            print(f"        round {i + 1}, {how}: first change after {begin:.2f} s, one of each mount {change:.2f} s, reads {read:.2f} s", flush=True)
            first.append(begin)
            changes.append(change)
            reads.append(read)
        go_on(workers, readers, writes=8)
    finally:
        quiet(workers + readers)
    for worker in workers:
        for mnt in mounts:
            worker.check(os.path.join(mnt, os.path.basename(worker.folder)))
    report("first change", first)
    report("a change of each mount", changes)
    report("reads", reads)
    return changes  # for bench/cluster/failover.py


def the_leader_is_killed_and_stopped(cluster):
    work_survives(cluster, ROUNDS)


def a_mount_that_was_told_one_master_survives_it(cluster):
    cluster.up()
    path = os.path.join(cluster.folder, "mnt")
    os.makedirs(path)
    cluster.mounts.append(path)
    run([CAIRN, "mount", cluster.programs()["master"]["address"], path, "-o", f"mount_timeout={PATIENCE}"])
    with open(f"{path}/before", "w") as f:
        f.write("x" * 5000)
    wait_for("the mount to learn of the other masters", lambda: cluster.mount_pids(path)["masters"].count(",") == 2)
    cluster.kill("master")
    with open(f"{path}/after", "w") as f:
        f.write("y" * 5000)
        f.flush()
        os.fsync(f.fileno())
    assert sorted(os.listdir(path)) == ["after", "before"]
    # A command that finds the cluster through the mount uses the masters that the mount has learned of.
    other_leader(cluster, "master")
    assert "5000" in ask([CAIRN, "info", f"{path}/after"]).stdout


def leadership_is_moved_and_a_master_replaced(cluster):
    cluster.up()
    mnt = cluster.mount()

    def transferred():
        """An election at the same time may bring the old leader back."""
        before = wait_for("a leader", cluster.leader)
        ask([CAIRN, "master", "transfer", "--master", cluster.masters()])
        return wait_for("a leader", cluster.leader) != before

    wait_for("another leader", transferred)
    with open(f"{mnt}/f", "w") as f:
        f.write("after the transfer")
    victim = next(name for name in ("master-3", "master-2") if name != cluster.leader())
    address = cluster.programs()[victim]["address"]
    cluster.kill(victim)
    wait_for("a warning", lambda: any("ONE MORE FAILURE" in w for w in cluster.status()["warnings"]))
    ask([CAIRN, "master", "remove", "--master", cluster.masters(), address])
    assert address not in voters(cluster)
    run(["rm", "-rf", os.path.join(cluster.dir, victim)])
    cluster.start(victim)
    wait_for("it waits to be added", lambda: any(m.get("joining") for m in cluster.group()["masters"]))
    ask([CAIRN, "master", "add", "--master", cluster.masters(), address])
    assert len(voters(cluster)) == 3
    with open(f"{mnt}/f") as f:
        assert f.read() == "after the transfer"


if __name__ == "__main__":
    in_own_network()  # so that no other test takes the port of a master that is down
    if "--rounds" in sys.argv:
        at = sys.argv.index("--rounds")
        ROUNDS = int(sys.argv[at + 1])
        del sys.argv[at:at + 2]
        sys.argv.append("the_leader_is_killed_and_stopped")
    main([the_leader_is_killed_and_stopped, a_mount_that_was_told_one_master_survives_it, leadership_is_moved_and_a_master_replaced], masters=3, tcp=True)
