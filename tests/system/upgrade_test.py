"""Upgrades a cluster from an earlier release to this one, server by server, while programs use it. Masters go back
while one of them is still old, to 0.6.0 until the upgrade is finalized, and to 0.7.0 at any time.
Builds the earlier release first.

    upgrade_test.py [VERSION|COMMIT...]        default: all versions below
"""

import contextlib
import errno
import fcntl
import json
import os
import subprocess
import sys
import time
from typing import NamedTuple

import local_cluster
from local_cluster import Cluster, run, wait_for
from support.earlier_releases import build
from support.restart_checks import keeps_what_is_open
from support.restarts import LONG_SESSIONS, Mount
from support.tree_tools import (MIB, assert_consistent, assert_tree, assert_usage, attempt, cairn, cairn_json, describe, fails, make_varied_tree,
                                read, refused, tmpfs_on, trash_paths, write)
from support.upkeep import HEAVY, Load


class Release(NamedTuple):
    commit: str
    goes_back: bool = True  # its chunkserver opens a directory that this release has used
    has_trees: bool = False  # it has a trash, snapshots and quotas
    remounts: bool = False  # `cairn remount` can replace the process of its mounts
    has_cold_data: bool = False  # it also has `cairn top`, and an index of the trash
    has_lists: bool = False  # it has lists of changes, locked snapshots and compression
    same_level: bool = False  # it has this release's apply level, so there is nothing to finalize


# As in docs/older-releases.md, "Versions".
RELEASES = {
    "0.1.0": Release("5ff77f7", goes_back=False),
    "0.1.1": Release("ec43ad4"),
    "0.2.0": Release("76cd37c"),
    "0.3.0": Release("20834fd0", has_trees=True, remounts=True),
    "0.4.0": Release("aff30d72", has_trees=True, remounts=True, has_cold_data=True),
    "0.5.0": Release("7e957e64", has_trees=True, remounts=True, has_cold_data=True),
    "0.6.0": Release("60bc247a", has_trees=True, remounts=True, has_cold_data=True, has_lists=True),
    "0.7.0": Release("48839ae2", has_trees=True, remounts=True, has_cold_data=True, has_lists=True, same_level=True),
}
NEW = local_cluster.BIN


def find_release(name):
    """`name` is a version or any commit."""
    by_commit = {release.commit: release for release in RELEASES.values()}
    return RELEASES.get(name) or by_commit.get(name) or Release(name)


class Mixed(Cluster):
    def use(self, programs):
        """Selects the programs for the next starts."""
        local_cluster.BIN, local_cluster.CAIRN = programs, os.path.join(programs, "cairn")
        is_new = "--directory" in run([local_cluster.CAIRN, "local", "up", "--help"]).stdout  # since 0.6.0
        local_cluster.DIRECTORY_OPTION = "--directory" if is_new else "--dir"

    def told(self):
        done = run([os.path.join(NEW, "cairn"), "status", "--master", self.masters(), "--json"], check=False)
        return json.loads(done.stdout) if done.returncode in (0, 3) else None

    def well(self, since):
        """A killed chunkserver counts as alive for some seconds, so each must have been heard after the time `since`."""
        passed_ms = (time.monotonic() - since) * 1000
        told = self.told()
        heard = told and all(s["alive"] and s["silent_ms"] < passed_ms for s in told["servers"])
        return heard and told["chunks"]["under_goal"] + told["chunks"]["at_risk"] == 0

    def wait_for_renewals(self):
        time.sleep(3)  # until a renewal is due, because other messages also reset idle_ms
        began = time.monotonic()

        def heard():
            passed_ms = (time.monotonic() - began) * 1000
            told = self.told()
            return told and all(session["idle_ms"] < passed_ms for session in told["sessions"])

        wait_for("all mounts to renew their sessions", heard)

    def restart_all(self, programs):
        """In the order of docs/upgrade.md: masters, with the leader last, then chunkservers."""
        self.restart(self.masters_in_order() + [name for name in self.programs() if name.startswith("chunkserver")], programs)

    def masters_in_order(self):
        leader = wait_for("a leader", self.leader)
        return sorted((name for name in self.programs() if name.startswith("master")), key=lambda name: name == leader)

    def restart(self, names, programs):
        self.use(programs)
        for name in names:
            self.kill(name)
            killed = time.monotonic()
            self.start(name)
            wait_for(f"all to be well after the restart of {name}", lambda killed=killed: self.leader() and self.well(killed))


def old_servers_are_not_reported(cluster):
    refused("older version", "top", "--master", cluster.masters())
    assert "are not reported" in attempt("doctor", "--master", cluster.masters()).stdout


def an_old_mount_is_not_reported(cluster, old_mount, new_mount):
    def reported():
        return {row["name"].partition(":")[2]: row["reported"] for row in cairn_json("top", "--master", cluster.masters())["mounts"]}

    wait_for("the mounts in top", lambda: reported() == {old_mount: False, new_mount: True})
    refused("older version", "trace", old_mount, "--past")


@contextlib.contextmanager
def old_cluster(old):
    """Yields a cluster of the earlier release, and its mount with the directory `tree`."""
    cluster = Mixed(chunkservers=4, masters=3)
    try:
        cluster.use(old)
        cluster.up()
        assert os.readlink(f"/proc/{cluster.pid('master')}/exe").startswith(os.path.realpath(old)), "it is not the release that runs"
        mount = cluster.mount()
        make_varied_tree(f"{mount}/tree")
        yield cluster, mount
        cluster.check_logs()
    except BaseException:
        cluster.logs()
        raise
    finally:
        cluster.use(old)
        cluster.clean()


def upgrade_under_load(cluster, old, mnt, release):
    if not release.has_cold_data:
        old_servers_are_not_reported(cluster)
    os.mkdir(f"{mnt}/load")
    with Load(f"{mnt}/load", workers=2, **HEAVY) as load:
        load.wait_for_steps(6)
        first = cluster.masters_in_order()[:2]  # a downgrade is possible until the last master is new
        cluster.restart(first, NEW)
        load.wait_for_steps(6)
        cluster.restart(first, old)
        cluster.restart_all(NEW)
        other = cluster.mount("new")
        for writer, reader in ((mnt, other), (other, mnt)):
            write(f"{writer}/shared", writer.encode())
            assert read(f"{reader}/shared") == writer.encode()
        if not release.has_cold_data:
            an_old_mount_is_not_reported(cluster, mnt, other)
        os.mkdir(f"{other}/second")
        with Load(f"{other}/second", workers=1) as second:
            second.wait_for_steps()
        cluster.umount(other)
        load.end()
        print(f"        the longest step of a program took {load.slowest:.1f} s", flush=True)
    run([os.path.join(old, "cairn"), "sync", mnt])
    load.check_all()
    checked = run([os.path.join(NEW, "cairn"), "fsck", "--master", cluster.masters()], check=False)
    assert checked.returncode == 0, checked.stdout


def new_features_cover_old_files(cluster, old, old_mount):
    """The earlier release has created the tree, and still runs `old_mount`."""
    tree = cluster.mount("features") + "/tree"
    refused("older version", "trash", "get", old_mount)
    cairn("trash", "set", tree, "1d")
    cairn("usage", "on", tree)
    cairn("quota", "set", tree, "--bytes", str(assert_usage(tree)["bytes"] + MIB))
    for _ in range(2):  # the old mount learns of limits when it renews its session; a second renewal follows the first one's reply
        cluster.wait_for_renewals()
    with fails(errno.EDQUOT), open(f"{old_mount}/tree/too large", "wb") as f:
        f.write(b"x" * (2 * MIB))
        f.flush()
        os.fsync(f.fileno())
    os.unlink(f"{old_mount}/tree/too large")
    write(f"{old_mount}/tree/removed", b"by the old mount")
    cairn("sync", old_mount)  # it knows no trash, and would discard the unwritten data of a removed file
    os.unlink(f"{old_mount}/tree/removed")
    cairn("trash", "restore", tree, "removed")
    assert read(f"{tree}/removed") == b"by the old mount"
    refused("mount", "snapshot", "create", tree)

    cluster.umount(old_mount)
    before = describe(tree)
    cairn("snapshot", "create", tree, "upgraded")
    # A mount of the earlier release that connects later leaves the snapshot unchanged.
    cluster.use(old)
    mount = cluster.mount("old")
    with open(f"{mount}/tree/large", "r+b") as f:
        f.write(b"changed")
    run(["rm", "-r", f"{mount}/tree/a"])
    cluster.umount(mount)
    assert_tree(f"{tree}/.snapshots/upgraded", before)
    assert_usage(tree)
    assert_consistent(cluster)


def old_trees_survive(cluster, old, old_mount):
    """The earlier release creates a trash, a snapshot and a quota. Both releases then use them, with any leader."""
    old_cairn, tree = os.path.join(old, "cairn"), f"{old_mount}/tree"
    before = describe(tree)
    for words in (["trash", "set", tree, "1d"], ["quota", "set", tree, "--bytes", "100M"], ["snapshot", "create", tree, "old"]):
        run([old_cairn, *words])
    removed = describe(f"{tree}/with space", directory_times=False)
    run(["rm", "-r", f"{tree}/with space"])
    cluster.use(NEW)
    new_tree = cluster.mount("features") + "/tree"

    def use_trees(name):
        for program, top in ((old_cairn, tree), (os.path.join(NEW, "cairn"), new_tree), (old_cairn, new_tree)):
            write(f"{top}/file", name.encode())
            os.unlink(f"{top}/file")
            run([program, "trash", "restore", top, "file"])
            run([program, "snapshot", "create", top, name])
            assert read(f"{top}/.snapshots/{name}/file") == name.encode()
            run([program, "snapshot", "delete", top, name])
        assert len(trash_paths(new_tree)) == len(removed)
        assert_consistent(cluster)

    *first, last = cluster.masters_in_order()
    cluster.restart(first, NEW)
    use_trees("old leader")
    cluster.kill(last)
    wait_for("a leader of this release", lambda: cluster.leader() in first)
    cluster.use(old)
    cluster.start(last)
    use_trees("new leader")
    refused("older version", "trash", "limit", new_tree, "1h")
    cluster.restart(first, old)
    use_trees("downgraded")
    cluster.restart_all(NEW)
    use_trees("upgraded")

    refused("older version", "trash", "limit", tree, "1h")
    cairn("trash", "limit", new_tree, "1h")
    cairn("trash", "restore", f"{new_tree}/with space", "--all")
    assert_tree(f"{tree}/with space", removed, directory_times=False)
    assert_tree(f"{new_tree}/.snapshots/old", before)
    assert "quota exceeded" in run(["fallocate", "--keep-size", "-l", "200M", f"{new_tree}/file"], check=False).stdout
    assert_usage(new_tree)
    assert_consistent(cluster)


def coding_waits_for_the_upgrade(cluster, old, old_mount, goes_back):
    """All servers are new. `old_mount` may still run the earlier release."""
    if old_mount not in cluster.mounts:
        cluster.use(old)
        cluster.mount(os.path.basename(old_mount))
    cluster.use(NEW)
    path = cluster.mount("coding") + "/cold"
    data = os.urandom(2 * MIB)
    write(f"{old_mount}/cold", data)
    cairn("goal", "set", "--now", path, "4+2")
    if goes_back:
        cluster.restart(["chunkserver-1"], old)
        cluster.use(NEW)
        assert f"{cluster.programs()['chunkserver-1']['address']} runs" in cairn("goal", "set", "--now", path, "4+2")
        cluster.restart(["chunkserver-1"], NEW)
    wait_for("the old mount to be named", lambda: any(f"{old_mount} runs" in warning for warning in cluster.status()["warnings"]))
    assert read(f"{old_mount}/cold") == data and not cluster.status()["cold"]["coded_bytes"]
    cluster.umount(old_mount)
    wait_for("the file to be coded", lambda: cluster.status()["cold"]["coded_bytes"])
    assert read(path) == data
    done = run([os.path.join(old, "cairn"), "mount", cluster.masters(), old_mount], check=False)
    assert done.returncode != 0 and "coded files" in done.stdout, done.stdout


def old_cold_data_survives(cluster, old, old_mount):
    """The earlier release codes a file, and keeps its previous version in a snapshot and a file in the trash."""
    old_cairn, top = os.path.join(old, "cairn"), f"{old_mount}/cold"
    data = os.urandom(3 * MIB)
    os.mkdir(top)
    run([old_cairn, "trash", "set", top, "1d"])
    for name in ("coded", "removed"):
        write(f"{top}/{name}", data)
    run([old_cairn, "goal", "set", "--now", f"{top}/coded", "4+2"])
    wait_for("the file to be coded", lambda: cluster.told()["cold"]["coded_bytes"])
    run([old_cairn, "snapshot", "create", top, "old"])
    os.unlink(f"{top}/removed")
    cluster.restart_all(NEW)
    wait_for("the old chunks to be counted", lambda: cluster.told()["survives"].get("chunkservers") == 1)
    new_top = cluster.mount("features") + "/cold"
    cairn("trash", "restore", new_top, "removed")
    for directory in (top, new_top):
        assert read(f"{directory}/coded") == read(f"{directory}/removed") == data
    for directory, offset in ((top, 0), (new_top, 3)):
        with open(f"{directory}/coded", "r+b") as f:
            f.seek(offset)
            f.write(b"new")
    for directory in (top, new_top):
        assert read(f"{directory}/coded") == b"newnew" + data[6:]
        assert read(f"{directory}/.snapshots/old/coded") == data
    assert_consistent(cluster)


def old_data_is_compressed_and_then_refused(cluster, old, old_mount):
    """The earlier release would take compressed segments for lost, and delete their records."""
    text = b"".join(b"line %d\n" % number for number in range(1_000_000)) * 12
    write(f"{old_mount}/tree/text", text)
    expected = describe(f"{old_mount}/tree")
    cluster.umount(old_mount)
    run([local_cluster.CAIRN, "local", "down", "--directory", cluster.dir])
    config = f"{cluster.dir}/config/chunkserver-1.toml"
    old_config = f"{config}.old"
    write(old_config, read(config))
    cluster.use(NEW)
    cairn("local", "up", "--directory", cluster.dir, "--compress")
    wait_for("the compressor", lambda: cluster.told()["space"]["saved_bytes"] > len(text) / 2)
    cluster.kill("chunkserver-1")
    done = run([f"{old}/cairn-chunkserver", "--config", old_config], check=False)
    assert done.returncode == 1 and "format 3" in done.stdout + cluster.log_text(), done.stdout
    cluster.up()
    assert_tree(cluster.mount() + "/tree", expected)
    assert_consistent(cluster)


def old_lists_locks_and_compression_survive(cluster, old, old_mount):
    """Each release must read what the other has stored, because both have the same formats until the upgrade is finalized."""
    old_cairn, tree = os.path.join(old, "cairn"), f"{old_mount}/tree"
    text = b"".join(b"line %d\n" % number for number in range(1_000_000)) * 12
    write(f"{tree}/text", text)
    cluster.umount(old_mount)
    run([old_cairn, "local", "down", "--directory", cluster.dir])
    run([old_cairn, "local", "up", "--directory", cluster.dir, "--compress"])
    mount = Mount(cluster, os.path.basename(old_mount))
    run([old_cairn, "trash", "set", tree, "1d"])
    run([old_cairn, "changes", "on", tree])
    run([old_cairn, "snapshot", "create", tree, "start"])
    states = {}
    for name, programs in (("old", old), ("upgraded", NEW), ("downgraded", old)):
        if states:
            cluster.restart_all(programs)
            run([f"{programs}/cairn", "remount", mount.path])
            assert os.path.samefile(f"/proc/{mount.process()}/exe", f"{programs}/cairn")
        # A restart ends a segment, so this release compresses the last text. Each of its three copies saves over half.
        wait_for("the compressor", lambda: cluster.told()["space"]["saved_bytes"] > 3 * (len(states) + 0.5) * len(text))
        program = os.path.join(programs, "cairn")
        write(f"{tree}/{name}", name.encode() + text)
        states[name] = describe(tree)
        run([program, "snapshot", "create", tree, name, "--lock", "1d"])
        lines = run([program, "watch", tree, "--since", "snapshot:start", "--once", "--json"]).stdout.splitlines()
        assert [one["path"] for one in map(json.loads, lines) if one["kind"] == "created"] == list(states), lines
        for earlier, expected in states.items():
            assert_tree(f"{tree}/.snapshots/{earlier}", expected)
            assert "is locked" in run([program, "snapshot", "delete", tree, earlier], check=False).stdout
    mount.check_nothing_lost()
    assert_consistent(cluster)


def the_way_back_ends_with_finalize(cluster, old, old_mount):
    """The cluster works with this release, returns to the earlier one, and is then upgraded for good."""
    def work_and_check(programs, name):
        cluster.use(programs)
        mount = cluster.mount(name)
        os.mkdir(f"{mount}/{name}")
        with Load(f"{mount}/{name}", workers=2, **HEAVY) as load:
            load.wait_for_steps(6)
            load.end()
        run([f"{programs}/cairn", "sync", mount])
        load.check_all()
        assert_tree(f"{mount}/tree", tree)
        cluster.umount(mount)
        run([f"{programs}/cairn", "fsck", "--master", cluster.masters()])

    tree = describe(f"{old_mount}/tree")
    finalize = ["cluster", "finalize", "--master", cluster.masters()]
    cluster.restart_all(NEW)
    work_and_check(NEW, "upgraded")
    assert cluster.told()["format"]["downgrade_to"] == "0.6.0"
    assert "downgrade: to 0.6.0 is possible" in attempt("status", "--master", cluster.masters()).stdout
    cluster.restart_all(old)
    work_and_check(old, "downgraded")

    cluster.use(NEW)
    refused("older version", *finalize)
    cluster.restart(cluster.masters_in_order(), NEW)
    wait_for("the old chunkservers to be named", lambda: "runs an older version" in attempt(*finalize).stdout)
    cluster.restart_all(NEW)
    wait_for("the timer to start", lambda: cluster.told()["format"]["finalizes_in_ms"])
    assert cairn_json(*finalize)["changed"] and cluster.told()["format"]["finalized"]
    work_and_check(NEW, "finalized")

    address = f"unix:{cluster.dir}/older.sock"
    words = [f"{old}/cairn-master", "--join", "--set", f"master.folder={cluster.dir}/older", "--set", f"master.listen={address}"]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as older:
        try:
            wait_for("the older master to listen", lambda: os.path.exists(address.removeprefix("unix:")))
            refused("cannot read this cluster's metadata", "master", "add", address, "--master", cluster.masters())
        finally:
            older.kill()
    assert len(cluster.told()["masters"]) == 3


def the_way_back_stays_open(cluster, old, old_mount):
    """The earlier release has finalized the cluster, and stored a default goal and the session of a hard mount with a lock."""
    run([f"{old}/cairn", "goal", "set", "--default", old_mount, "2"])
    mount = Mount(cluster, "hard", "hard")
    tree = describe(f"{old_mount}/tree")
    lines = b""
    with open(f"{mount.path}/locked", "ab", buffering=0) as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        for name, programs in (("upgraded", NEW), ("downgraded", old)):
            cluster.restart_all(programs)
            run([f"{programs}/cairn", "remount", mount.path])
            assert os.path.samefile(f"/proc/{mount.process()}/exe", f"{programs}/cairn")
            assert cluster.told()["format"]["finalized"]
            assert not cairn_json("cluster", "finalize", "--master", cluster.masters())["changed"]
            assert cluster.told()["default_goal"] == 2
            locked.write(name.encode())
            os.fsync(locked.fileno())
            lines += name.encode()
            with open(f"{old_mount}/locked", "rb") as other:
                with fails(errno.EWOULDBLOCK):
                    fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
                assert other.read() == lines
            assert_tree(f"{mount.path}/tree", tree)
    mount.check_nothing_lost()
    assert_consistent(cluster)


def long_timeouts_of_names_are_honored(mount, other):
    """Up to 0.4.0, the kernel may keep a name for 10 s. The next process does not know which names these are."""
    for directory in ("single", "whole", "point"):
        os.mkdir(f"{other}/{directory}")
        write(f"{other}/{directory}/name", b"")
    with tmpfs_on(f"{mount.path}/point"):
        for directory in ("single", "whole"):
            os.stat(f"{mount.path}/{directory}/name")
        mount.remount()
        os.rename(f"{other}/single/name", f"{other}/single/moved")
        assert not os.path.exists(f"{mount.path}/single/name")
        for number in range(20):  # the other mount takes the directory's exclusive lease
            write(f"{other}/whole/{number}", b"")
        os.rename(f"{other}/whole/name", f"{other}/whole/moved")
        assert not os.path.exists(f"{mount.path}/whole/name")
        assert os.path.ismount(f"{mount.path}/point")


def a_remount_keeps_open_files(old):
    """The last step of an upgrade: the servers are new, and this release takes over a mount of the earlier one."""
    cluster = Mixed()
    try:
        cluster.use(NEW)
        cluster.configure(LONG_SESSIONS)
        cluster.up()
        other = cluster.mount("other")
        cluster.use(old)
        mount = Mount(cluster)
        second = Mount(cluster, "second")
        cluster.use(NEW)

        def runs(programs):
            return os.path.samefile(f"/proc/{mount.process()}/exe", f"{programs}/cairn")

        assert runs(old)
        keeps_what_is_open(f"{mount.path}/upgraded", f"{other}/upgraded", mount.remount)
        assert runs(NEW), "the earlier release runs again"
        assert not mount.events("mount.durable_close")
        assert "format 3" in run([f"{old}/cairn", "remount", other], check=False).stdout
        mount.check_nothing_lost()
        cluster.umount(mount.path)
        long_timeouts_of_names_are_honored(second, other)
        second.check_nothing_lost()
        cluster.check_logs()
    except BaseException:
        cluster.logs()
        raise
    finally:
        cluster.clean()


def main():
    for name in sys.argv[1:] or RELEASES:
        release = find_release(name)
        old = build(release.commit)
        if release.remounts:
            a_remount_keeps_open_files(old)
            print(f"ok      remount from {name}", flush=True)
        with old_cluster(old) as (cluster, old_mount):
            upgrade_under_load(cluster, old, old_mount, release)
            if not release.has_trees:
                new_features_cover_old_files(cluster, old, old_mount)
            if not release.has_cold_data:
                coding_waits_for_the_upgrade(cluster, old, old_mount, release.goes_back)
        if release.has_trees:
            with old_cluster(old) as (cluster, old_mount):
                (old_cold_data_survives if release.has_cold_data else old_trees_survive)(cluster, old, old_mount)
        if release.has_cold_data:
            with old_cluster(old) as (cluster, old_mount):
                (old_lists_locks_and_compression_survive if release.has_lists else old_data_is_compressed_and_then_refused)(cluster, old, old_mount)
        if release.has_lists:
            with old_cluster(old) as (cluster, old_mount):
                (the_way_back_stays_open if release.same_level else the_way_back_ends_with_finalize)(cluster, old, old_mount)
        print(f"ok      from {name}", flush=True)


if __name__ == "__main__":
    main()
