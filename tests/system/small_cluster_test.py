"""A small cluster of three machines, each with a master, a chunkserver and a mount. It is created and repaired with
the manual's commands (docs/install.md, docs/recovery.md)."""

import json
import os
import shutil
import sys
import tempfile
import traceback

from local_cluster import wait_for
from support.hosts import BUILD, Host, NotHere
from support.manual_cluster import Cluster, skip

ADDRESSES = {"node1": "10.0.0.1", "node2": "10.0.0.2", "node3": "10.0.0.3", "desk": "10.0.0.21"}


def the_manual_creates_it(c):
    c.boot(c.install())
    for name in ("node1", "node2", "node3"):
        c.hosts[name].run("mkdir /disk1")
    c.do("cairn cluster token", "desk")
    desk = c.hosts["desk"]
    wait_for("the cluster to be healthy", lambda: desk.attempt("cairn status")[0] == 0)
    wait_for("three voters", lambda: desk.attempt("cairn master status --json")[1].count('"voter"') == 3)
    c.hosts["node1"].run("test -d /disk1/cairn; cp -a /usr/sbin /mnt/cairn/; cairn sync")


def a_lost_machine_is_replaced(c):
    """The new machine has the same address and another name."""
    desk, node1 = c.hosts["desk"], c.hosts["node1"]
    c.hosts["node2"].stop(power_lost=True)
    node1.run("diff -r --no-dereference /usr/sbin /mnt/cairn/sbin; seq 1000 >/mnt/cairn/written")
    servers = json.loads(desk.attempt("cairn status --json")[1])["servers"]
    old_server = next(server["server"] for server in servers if "10.0.0.2:" in server["address"])
    old_master = next(line.split()[0] for line in desk.attempt("cairn master status")[1].splitlines() if " 10.0.0.2:9400 " in line)
    c.hosts["node2"] = Host("node4", ADDRESSES["node2"], c.hosts["node2"].layer.below, c.network, c.folder)
    c.hosts["node2"].start()
    c.hosts["node2"].wait_booted()
    c.hosts["node2"].run("mkdir /disk1")
    desk.run("ssh-keygen -R 10.0.0.2 || true")
    desk.run(c.manual.block("cairn master remove MASTER_ID").replace("MASTER_ID", old_master))
    c.do("--name node4", "desk")
    refused = desk.attempt("cairn server remove 10.0.0.2:9410")
    assert refused[0] != 0 and "several" in refused[1], refused
    wait_for("the old one to be silent for long enough", lambda: desk.attempt(f"cairn server remove {old_server}")[0] == 0)
    desk.run("cairn cluster revoke node2")
    wait_for("the cluster to be healthy", lambda: desk.attempt("cairn status")[0] == 0)
    wait_for("three voters", lambda: desk.attempt("cairn master status --json")[1].count('"voter"') == 3)
    c.hosts["node2"].run("seq 1000 | cmp - /mnt/cairn/written; diff -r --no-dereference /usr/sbin /mnt/cairn/sbin")


def main():
    os.makedirs(BUILD, exist_ok=True)
    folder = tempfile.mkdtemp(prefix="small-cluster-test-", dir=BUILD)
    cluster = Cluster(folder, ADDRESSES)
    try:
        for step in (the_manual_creates_it, a_lost_machine_is_replaced):
            step(cluster)
            print(f"ok      {step.__name__}", flush=True)
    except NotHere as missing:
        sys.exit(skip(missing))
    except BaseException:
        for host in cluster.hosts.values():
            host.print_logs()
        print(f"FAILED  {step.__name__}\n{traceback.format_exc()}", flush=True)
        sys.exit(1)
    finally:
        cluster.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
