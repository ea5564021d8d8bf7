"""Locked snapshots with real certificates: an attack and the manual's steps after it, mirrors, and a recovery."""

import errno
import json
import os
import re
import shutil
import subprocess
import time
from datetime import datetime

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for
from support.dumps import import_into, metadata
from support.guests import Guests
from support.mirrors import pull_once, second_site, serving
from support.tree_tools import (MIB, assert_consistent, assert_tree, attempt, cairn, cairn_json, describe, fails, make_directory, make_varied_tree,
                                refused, snapshot_names, start, write)

DAY_MS = 86_400_000


def locks(cluster):
    """{path: milliseconds left}"""
    found = cairn_json("snapshot", "list", "--locked", "--master", cluster.masters())["snapshots"]
    return {f"{one['path']}/.snapshots/{one['name']}": one["locked_ms"] for one in found}


def warnings(cluster):
    return [warning["code"] for warning in cluster.status()["coded_warnings"]]


@three_masters
def the_manual_brings_a_tree_back_after_an_attack(cluster):
    cluster.tcp = True
    mnt, = start(cluster)
    masters = ["--master", cluster.masters()]
    make_varied_tree(f"{mnt}/home")
    write(f"{mnt}/home/large", os.urandom(3 * MIB))
    expected = describe(f"{mnt}/home")
    cairn("snapshot", "create", f"{mnt}/home", "good", "--lock", "1d")
    time.sleep(1.1)  # the next time has whole seconds
    attack = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())

    guests = Guests(cluster)
    home = guests.mount("laptop") + "/home"
    cairn("cluster", "issue", f"{cluster.dir}/tls", "--role", "admin", "--name", "laptop", "--out", guests.certificate("laptop"), "--force")
    stolen = {"env": {**os.environ, "CAIRN_TLS_DIR": guests.certificate("laptop"), "CAIRN_RUN_DIR": cluster.folder}}
    refused("is locked for another", "snapshot", "delete", home, "good", **stolen)
    refused("is locked for another", "goal", "set", f"{home}/large", "1", **stolen)
    refused("master", "snapshot", "unlock", "/home/.snapshots/good", *masters, **stolen)
    refused("needs a master's certificate", "cluster", "revoke", "local", *masters, **stolen)
    attempt("purge", "--yes", home, **stolen)
    with fails(errno.EROFS):
        write(f"{home}/.snapshots/good/large")
    run(["find", home, "-type", "f", "-exec", "shred", "--iterations=1", "--size=4096", "{}", "+"], check=False)
    run(["find", home, "-mindepth", "1", "-delete"])
    refused("at most 90", "snapshot", "create", home, "garbage", "--lock", "91d", **stolen)
    cairn("snapshot", "create", home, "garbage", "--lock", "90d", **stolen)
    os.rename(home, f"{home}-hidden")
    cluster.umount(os.path.dirname(home))

    assert "garbage of /home, with the certificate laptop" in cairn("events", *masters)
    cairn("cluster", "revoke", "laptop", *masters)
    cairn("snapshot", "unlock", "--since", attack, *masters)
    assert list(locks(cluster)) == ["/home-hidden/.snapshots/good"]
    cairn("snapshot", "restore", f"{mnt}/home-hidden/.snapshots/good")
    assert_tree(f"{mnt}/home-hidden", expected)
    assert_consistent(cluster)


def the_owner_of_a_local_cluster_can_end_a_lock(cluster):
    mnt, = start(cluster)
    os.mkdir(f"{mnt}/db")
    cairn("snapshot", "create", f"{mnt}/db", "trial")
    cairn("snapshot", "lock", f"{mnt}/db/.snapshots/trial", "2d")
    cairn("snapshot", "lock", f"{mnt}/db/.snapshots/trial", "1h")
    assert locks(cluster)["/db/.snapshots/trial"] > DAY_MS
    assert "LOCKED UNTIL" in cairn("snapshot", "list", f"{mnt}/db")
    refused("is locked for another", "snapshot", "delete", f"{mnt}/db", "trial")
    cairn("snapshot", "unlock", f"{mnt}/db/.snapshots/trial")
    cairn("snapshot", "delete", f"{mnt}/db", "trial")


def commands_show_how_they_understand_times(cluster):
    def output_of(*words):
        done = subprocess.run([CAIRN, *words], capture_output=True, text=True, check=True, env={**os.environ, "TZ": "EAST-5"})
        return done.stdout, done.stderr

    def check_lock(minutes, *words):
        began = int(time.time())
        output, errors = output_of("snapshot", *words)
        end = datetime.fromisoformat(re.search(r"until (.*)", errors)[1] + "+05:00").timestamp()
        assert began - PATIENCE <= end - minutes * 60 <= time.time() + PATIENCE, errors
        return output

    mnt, = start(cluster)
    db = make_directory(f"{mnt}/db")
    path, = check_lock(36, "create", db, "--lock", "36m").splitlines()
    assert "locked until" in check_lock(72, "lock", path, "72m")
    assert json.loads(check_lock(48, "schedule", db, "--every", "1d", "--keep", "7d", "--lock", "48m", "--json"))
    for command in (("snapshot", "unlock", db), ("trash", "list", db)):
        assert "is in the future" in output_of(*command, "--since", "2199-01-01T00:00:00.5+01:00")[1]
    assert output_of("snapshot", "unlock", db, "--since", os.path.basename(path))[1] == ""
    assert path.removeprefix(mnt) not in locks(cluster)


def an_ended_schedule_is_a_warning(cluster):
    mnt, = start(cluster)
    os.mkdir(f"{mnt}/home")
    cairn("snapshot", "schedule", f"{mnt}/home", "--every", "1s", "--keep", "1h", "--lock", "1d")
    wait_for("a locked snapshot", lambda: locks(cluster))
    assert max(locks(cluster).values()) <= DAY_MS / 24
    assert "locking_weakened" not in warnings(cluster)
    cairn("snapshot", "schedule", f"{mnt}/home", "--off")
    wait_for("the warning", lambda: "locking_weakened" in warnings(cluster))
    cairn("snapshot", "unlock", f"{mnt}/home", "--since", "2020-01-01")
    wait_for("the warning to end", lambda: "locking_weakened" not in warnings(cluster))


def a_mirror_locks_what_it_receives(cluster):
    mnt, = start(cluster)
    make_varied_tree(f"{mnt}/db", 10)
    with second_site() as (site, other):
        os.mkdir(f"{other}/db")
        refused("needs --keep", "mirror", "pull", f"{other}/db", *serving(f"{mnt}/db"), "--once", "--lock", "1d")
        os.rmdir(make_directory(f"{other}/db/still-writable"))
        assert "locked at most until" in pull_once(f"{other}/db", f"{mnt}/db", "--keep", "1h", "--lock", "1d")
        first, = snapshot_names(f"{other}/db")
        shutil.rmtree(f"{mnt}/db", ignore_errors=True)
        pull_once(f"{other}/db", f"{mnt}/db", "--keep", "1s")
        cairn("mirror", "promote", "--force", f"{other}/db")
        refused("is locked for another", "snapshot", "delete", f"{other}/db", first)
        assert f"/db/.snapshots/{first}" in locks(site)


def locks_outlast_a_recovery_from_a_dump(cluster):
    mnt, = start(cluster)
    os.mkdir(f"{mnt}/db")
    cairn("snapshot", "create", f"{mnt}/db", "kept", "--lock", "1h")
    cluster.umount(mnt)
    dump = f"{cluster.folder}/dump"
    metadata("dump", dump, "--master", cluster.masters())
    cluster.kill("master")
    shutil.rmtree(f"{cluster.dir}/master")
    import_into(cluster, dump)
    run([CAIRN, "local", "up", "--directory", cluster.dir])
    assert 0 < locks(cluster)["/db/.snapshots/kept"] <= DAY_MS / 24


if __name__ == "__main__":
    main([the_manual_brings_a_tree_back_after_an_attack, the_owner_of_a_local_cluster_can_end_a_lock, an_ended_schedule_is_a_warning,
          a_mirror_locks_what_it_receives, locks_outlast_a_recovery_from_a_dump, commands_show_how_they_understand_times])
