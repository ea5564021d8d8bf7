"""Upgrades a cluster from an earlier release to this one. From 0.7.0, it goes server by server, while programs use the
cluster, and also back. From all others, everything stops once, and this release opens the stored data.
Builds the earlier release first.

    upgrade_test.py [VERSION|COMMIT...]        default: all versions below. Other commits count as 0.7.0
"""

import contextlib
import errno
import fcntl
import json
import os
import sys
import time
from typing import NamedTuple

import local_cluster
from local_cluster import Cluster, run, wait_for
from support.earlier_releases import build
from support.restart_checks import keeps_what_is_open
from support.restarts import LONG_SESSIONS, Mount
from support.tree_tools import (MIB, assert_consistent, assert_tree, assert_usage, attempt, cairn, cairn_json, describe, fails, make_varied_tree,
                                read, trash_paths, write)
from support.upkeep import HEAVY, Load


class Release(NamedTuple):
    commit: str
    has_trees: bool = False  # it has a trash, snapshots and quotas
    has_cold_data: bool = False  # it also has an index of the trash
    has_lists: bool = False  # it has lists of changes, locked snapshots and compression
    rolls: bool = False  # its programs can run beside those of this release


# As in docs/older-releases.md, "Versions".
RELEASES = {
    "0.1.0": Release("5ff77f7"),
    "0.1.1": Release("ec43ad4"),
    "0.2.0": Release("76cd37c"),
    "0.3.0": Release("20834fd0", has_trees=True),
    "0.4.0": Release("aff30d72", has_trees=True, has_cold_data=True),
    "0.5.0": Release("7e957e64", has_trees=True, has_cold_data=True),
    "0.6.0": Release("60bc247a", has_trees=True, has_cold_data=True, has_lists=True),
    "0.7.0": Release("48839ae2", has_trees=True, has_cold_data=True, has_lists=True, rolls=True),
}
NEW = local_cluster.BIN
REMEDY = "upgrade through 0.7.0"


def find_release(name):
    """`name` is a version or any commit."""
    by_commit = {release.commit: release for release in RELEASES.values()}
    return RELEASES.get(name) or by_commit.get(name) or RELEASES["0.7.0"]._replace(commit=name)


class Mixed(Cluster):
    rolls = False  # as in Release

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

    def down(self):
        for path in list(self.mounts):
            self.umount(path)
        run([local_cluster.CAIRN, "local", "down", local_cluster.DIRECTORY_OPTION, self.dir])

    def stop_all(self):
        """Two servers crash, so that the next release must also recover their directories."""
        for path in list(self.mounts):
            self.umount(path)
        self.kill("master")
        self.kill("chunkserver-1")
        self.down()

    def upgrade(self):
        """Mounts keep their program if the release rolls. Otherwise this release mounts the same paths again."""
        if self.rolls:
            self.restart_all(NEW)
            return
        names = [os.path.basename(path) for path in self.mounts]
        self.stop_all()
        self.use(NEW)
        self.up()
        for name in names:
            self.mount(name)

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


@contextlib.contextmanager
def old_cluster(old, release):
    """Yields a cluster of the earlier release, and its mount with the directory `tree`."""
    cluster = Mixed(chunkservers=4, masters=3)
    cluster.rolls = release.rolls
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
        cluster.use(NEW)
        cluster.clean()


def upgrade_under_load(cluster, old, mnt):
    os.mkdir(f"{mnt}/load")
    with Load(f"{mnt}/load", workers=2, **HEAVY) as load:
        load.wait_for_steps(6)
        first = cluster.masters_in_order()[:2]
        cluster.restart(first, NEW)
        load.wait_for_steps(6)
        cluster.restart(first, old)
        cluster.restart_all(NEW)
        other = cluster.mount("new")
        for writer, reader in ((mnt, other), (other, mnt)):
            write(f"{writer}/shared", writer.encode())
            assert read(f"{reader}/shared") == writer.encode()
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


def write_under_load(directory):
    os.mkdir(directory)
    with Load(directory, workers=2, **HEAVY) as load:
        load.wait_for_steps(6)
    return load


def old_programs_are_refused_but_their_files_survive(cluster, old, mount):
    old_load = write_under_load(f"{mount}/old")
    tree = describe(f"{mount}/tree")
    done = attempt("status", "--master", cluster.masters())
    assert done.returncode != 0 and REMEDY in done.stdout and done.stdout.startswith("cairn: "), done.stdout

    cluster.stop_all()
    cluster.use(NEW)
    cluster.start_masters()
    cluster.use(old)
    cluster.start("chunkserver-2")
    cluster.use(NEW)
    wait_for("the old chunkserver to be refused", lambda: REMEDY in cluster.log_text())
    cluster.kill("chunkserver-2")

    cluster.up()
    cluster.mount(os.path.basename(mount))
    assert cluster.status()["format"]["finalized"]
    new_load = write_under_load(f"{mount}/new")
    cairn("sync", mount)
    old_load.check_all()
    new_load.check_all()
    assert_tree(f"{mount}/tree", tree)
    assert_consistent(cluster)


def new_trees_cover_old_files(cluster, mount):
    """The cluster is upgraded. A release without a trash, snapshots and quotas has created the tree."""
    tree = f"{mount}/tree"
    cairn("trash", "set", tree, "1d")
    cairn("usage", "on", tree)
    cairn("quota", "set", tree, "--bytes", str(assert_usage(tree)["bytes"] + MIB))
    with fails(errno.EDQUOT), open(f"{tree}/too large", "wb") as f:
        f.write(b"x" * (2 * MIB))
        f.flush()
        os.fsync(f.fileno())
    os.unlink(f"{tree}/too large")
    write(f"{tree}/removed", b"it returns")
    os.unlink(f"{tree}/removed")
    cairn("trash", "restore", tree, "removed")
    assert read(f"{tree}/removed") == b"it returns"

    before = describe(tree)
    cairn("snapshot", "create", tree, "upgraded")
    with open(f"{tree}/large", "r+b") as f:
        f.write(b"changed")
    run(["rm", "-r", f"{tree}/a"])
    assert_tree(f"{tree}/.snapshots/upgraded", before)
    assert_usage(tree)
    assert_consistent(cluster)


def an_old_file_is_coded(cluster, mount):
    """The cluster is upgraded. A release without codes has written the file."""
    path = f"{mount}/tree/large"
    data = read(path)
    cairn("goal", "set", "--now", path, "4+2")
    wait_for("the file to be coded", lambda: cluster.status()["cold"]["coded_bytes"])
    assert read(path) == data
    assert_consistent(cluster)


def old_trees_survive(cluster, old, mount):
    """The earlier release creates a trash, a snapshot and a quota."""
    old_cairn, tree = os.path.join(old, "cairn"), f"{mount}/tree"
    before = describe(tree)
    for words in (["trash", "set", tree, "1d"], ["quota", "set", tree, "--bytes", "100M"], ["snapshot", "create", tree, "old"]):
        run([old_cairn, *words])
    removed = describe(f"{tree}/with space", directory_times=False)
    run(["rm", "-r", f"{tree}/with space"])
    cluster.upgrade()

    write(f"{tree}/file", b"new")
    os.unlink(f"{tree}/file")
    cairn("trash", "restore", tree, "file")
    cairn("snapshot", "create", tree, "new")
    assert read(f"{tree}/.snapshots/new/file") == b"new"
    cairn("snapshot", "delete", tree, "new")
    assert len(trash_paths(tree)) == len(removed)
    cairn("trash", "limit", tree, "1h")
    cairn("trash", "restore", f"{tree}/with space", "--all")
    assert_tree(f"{tree}/with space", removed, directory_times=False)
    assert_tree(f"{tree}/.snapshots/old", before)
    assert "quota exceeded" in run(["fallocate", "--keep-size", "-l", "200M", f"{tree}/file"], check=False).stdout
    assert_usage(tree)
    assert_consistent(cluster)


def old_cold_data_survives(cluster, old, old_mount):
    """The earlier release codes a file, and keeps its previous version in a snapshot and a file in the trash."""
    old_cairn, top = os.path.join(old, "cairn"), f"{old_mount}/cold"
    data = os.urandom(3 * MIB)
    os.mkdir(top)
    run([old_cairn, "trash", "set", top, "1d"])
    for name in ("coded", "removed"):
        write(f"{top}/{name}", data)
    run([old_cairn, "goal", "set", "--now", f"{top}/coded", "4+2"])
    wait_for("the file to be coded", lambda: cluster.status()["cold"]["coded_bytes"])
    run([old_cairn, "snapshot", "create", top, "old"])
    os.unlink(f"{top}/removed")
    cluster.upgrade()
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
    cluster.down()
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
    """A release that rolls must also read what this one has stored, because both have the same formats."""
    old_cairn, tree = os.path.join(old, "cairn"), f"{old_mount}/tree"
    text = b"".join(b"line %d\n" % number for number in range(1_000_000)) * 12
    write(f"{tree}/text", text)
    cluster.down()
    run([old_cairn, "local", "up", "--directory", cluster.dir, "--compress"])
    mount = Mount(cluster, os.path.basename(old_mount))
    run([old_cairn, "trash", "set", tree, "1d"])
    run([old_cairn, "changes", "on", tree])
    run([old_cairn, "snapshot", "create", tree, "start"])
    states = {}
    for name, programs in [("old", old), ("upgraded", NEW), *([("downgraded", old)] if cluster.rolls else [])]:
        if states and not cluster.rolls:
            cluster.upgrade()
        elif states:
            cluster.restart_all(programs)
            run([f"{programs}/cairn", "remount", mount.path])
            assert os.path.samefile(f"/proc/{mount.process()}/exe", f"{programs}/cairn")
        # A restart ends a segment, so this release compresses the last text. Each of its three copies saves over half.
        wait_for("the compressor", lambda: cluster.status()["space"]["saved_bytes"] > 3 * (len(states) + 0.5) * len(text))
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
        cluster.use(NEW)

        def runs(programs):
            return os.path.samefile(f"/proc/{mount.process()}/exe", f"{programs}/cairn")

        assert runs(old)
        keeps_what_is_open(f"{mount.path}/upgraded", f"{other}/upgraded", mount.remount)
        assert runs(NEW), "the earlier release runs again"
        assert not mount.events("mount.durable_close")
        assert "format 3" in run([f"{old}/cairn", "remount", other], check=False).stdout
        mount.check_nothing_lost()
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
        if release.rolls:
            a_remount_keeps_open_files(old)
            print(f"ok      remount from {name}", flush=True)
        with old_cluster(old, release) as (cluster, mount):
            (upgrade_under_load if release.rolls else old_programs_are_refused_but_their_files_survive)(cluster, old, mount)
            if not release.has_cold_data:
                an_old_file_is_coded(cluster, mount)
            if not release.has_trees:
                new_trees_cover_old_files(cluster, mount)
        for case, applies in ((old_trees_survive, release.has_trees and not release.rolls),
                              (old_cold_data_survives, release.has_cold_data),
                              (old_data_is_compressed_and_then_refused, release.has_cold_data and not release.has_lists),
                              (old_lists_locks_and_compression_survive, release.has_lists),
                              (the_way_back_stays_open, release.rolls)):
            if applies:
                with old_cluster(old, release) as (cluster, mount):
                    case(cluster, old, mount)
        print(f"ok      from {name}", flush=True)


if __name__ == "__main__":
    main()
