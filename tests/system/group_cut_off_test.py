"""The leader is isolated from all other machines, in network namespaces that this test creates (it needs root). The
others must elect a new leader, the mount must continue, the old leader must stop leading, and it
must rejoin the group afterwards. The programs use certificates from `cairn cluster init` and `issue`, as on
separate machines.

    group_cut_off_test.py                 once, as in CI
    group_cut_off_test.py --rounds 20     prints how long the mount waited
"""

import os
import shutil
import sys
import time

from local_cluster import wait_for
from support.failovers import Worker, go_on, quiet, report
from support.machines import MASTERS, PORT, Machines, Network, address


def one_round(machines, worker, waits):
    """Appends how long the mount waited to `waits`. Returns whether the old leader came back without an election."""
    go_on([worker], writes=20)
    old, term = machines.leader()
    own = f"{address(old)}:{PORT}"
    begin = time.monotonic()
    machines.network.cut(old)
    # Ask the old leader on its own machine.
    wait_for("it to stop leading",
             lambda: any(m["address"] == own and m["answers"] and not m["leading"] for m in machines.status(old, address(old))["masters"]))
    assert machines.leader(other_than=old)[1] > term
    go_on([worker])
    late = [t for t in worker.answered if t > begin]
    waits.append(max(b - a for a, b in zip([begin, *late], late)))
    print(f"        the mount waited for {waits[-1]:.2f} s", flush=True)
    # It must not answer reads with its old state.
    done = machines.cairn(old, "status", "--master", own, "--json", check=False)
    assert done.returncode not in (0, 3), f"the old leader answers: {done.stdout}"
    assert address(old) in done.stdout, f"the error does not name it: {done.stdout}"
    new = machines.leader()
    machines.network.cut(old, off=False)

    def follows():
        masters = machines.status(4)["masters"]
        return all(m["answers"] and m["behind"] < 1000 and m["term"] == masters[0]["term"] for m in masters) and sum(m["leading"] for m in masters) == 1

    wait_for("it to follow again", follows)
    return machines.leader() == new


def a_leader_that_is_cut_off(machines, rounds):
    machines.up()
    wait_for("three masters", lambda: sum(m["role"] == "voter" for m in machines.status(4)["masters"]) == MASTERS)
    worker = Worker(os.path.join(machines.mnt, "work"), 1)
    worker.start()
    waits = []
    try:
        if not any([one_round(machines, worker, waits) for _ in range(rounds)]):
            # A busy machine causes elections, too, but not in every round.
            wait_for("a return that costs no election", lambda: one_round(machines, worker, waits))
        go_on([worker])
    finally:
        quiet([worker])
    worker.check(worker.folder)
    report("the mount's wait", waits)
    machines.cairn(4, "umount", machines.mnt)


def main():
    rounds = int(sys.argv[sys.argv.index("--rounds") + 1]) if "--rounds" in sys.argv else 1
    network = Network()
    machines = Machines(network)
    begin = time.monotonic()
    try:
        network.make()
        a_leader_that_is_cut_off(machines, rounds)
        print(f"ok      a_leader_that_is_cut_off ({time.monotonic() - begin:.1f} s)", flush=True)
    except BaseException:
        machines.logs()
        raise
    finally:
        machines.clean()
        network.clean()
        shutil.rmtree(machines.folder, ignore_errors=True)


if __name__ == "__main__":
    main()
