"""Trash, snapshots and quotas together: a full cluster, metadata dumps, mistakes of users, and the commands of the
manual."""

import errno
import os
import re
import shutil

from local_cluster import BIN, main, run, three_masters, wait_for
from support.dumps import import_into, restore_finished
from support.hosts import SOURCE
from support.tree_tools import (ALICE, MIB, STAFF, assert_consistent, assert_tree, assert_usage, cairn, cairn_json, describe, fails, make_directory,
                                make_varied_tree, read, refused, snapshot_names, start, trash_paths, write)


def write_synced(path, mib):
    with open(path, "wb") as f:
        for _ in range(mib):
            f.write(os.urandom(MIB))
        f.flush()
        os.fsync(f.fileno())


def a_full_cluster_names_what_to_delete(cluster):
    cluster.configure({"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": {"reserve": '"24MiB"'}}})
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "264m")
    (mount,) = start(cluster)
    data, home = make_directory(f"{mount}/data"), make_directory(f"{mount}/home")
    cairn("trash", "set", home, "1w")
    for i in range(4):
        write_synced(f"{home}/old{i}", 20)
        os.unlink(f"{home}/old{i}")
    assert len(trash_paths(home)) == 4
    # The trash makes way for this, but snapshots do not.
    for i in range(7):
        write_synced(f"{data}/file", 20)
        cairn("snapshot", "create", data, f"version{i}")
        os.unlink(f"{data}/file")
    assert "old0" not in trash_paths(home)
    with fails(errno.ENOSPC):
        for i in range(20):
            write_synced(f"{data}/filler{i}", 4)

    def advice():
        return [warning for warning in cluster.status()["warnings"] if "cairn snapshot delete" in warning]

    wait_for("advice that names the oldest snapshot", lambda: any("/data" in warning and "version0" in warning for warning in advice()))
    assert [snapshot["kept_bytes"] for snapshot in cairn_json("snapshot", "list", data)["snapshots"]] == [20 * MIB] * 7
    cairn("snapshot", "delete", *(f"{data}/.snapshots/version{i}" for i in range(6)))
    wait_for("free space", lambda: min(server["free_bytes"] for server in cluster.status()["servers"]) > 164 * MIB)
    write_synced(f"{data}/again", 60)
    assert len(read(f"{data}/.snapshots/version6/file")) == 20 * MIB
    wait_for("the advice to end", lambda: not advice())


def a_metadata_dump_has_all_of_it(cluster):
    (mount,) = start(cluster)
    tree = f"{mount}/tree"
    make_varied_tree(tree)
    before = describe(tree)
    cairn("trash", "set", tree, "1d")
    cairn("quota", "set", tree, "--bytes", "200M")
    cairn("quota", "set", tree, "--user", str(ALICE), "--soft-files", "1000")
    cairn("snapshot", "schedule", tree, "--every", "50y", "--keep", "100y")
    cairn("snapshot", "create", tree, "kept")
    removed = describe(f"{tree}/with space", directory_times=False)
    shutil.rmtree(f"{tree}/with space")
    write(f"{tree}/large", b"overwritten")
    cairn("snapshot", "restore", f"{tree}/.snapshots/kept", f"{mount}/clone")
    cairn("sync", mount)

    def settings():
        listed = cairn_json("snapshot", "list", tree)
        return cairn_json("quota", "list", mount)["accounts"][0], listed["schedule"], snapshot_names(tree), trash_paths(tree)

    expected = settings()
    dump = f"{cluster.folder}/dump"
    cairn("metadata", "dump", dump, "--master", cluster.masters())
    summary = cairn_json("metadata", "verify", dump)
    assert sum(summary["kinds"].values()) == summary["records"] and "unknown" not in summary["kinds"], summary
    cairn("fsck", "--file", dump)
    cluster.umount(mount)
    cairn("local", "down", "--directory", cluster.dir)
    shutil.rmtree(f"{cluster.dir}/master")
    import_into(cluster, dump)
    cluster.up()
    wait_for("the reports of the chunkservers", lambda: restore_finished(cluster))
    cluster.mount("mnt0")
    assert settings() == expected, f"{settings()} instead of {expected}"
    assert_tree(f"{tree}/.snapshots/kept", before)
    assert_tree(f"{mount}/clone", before)
    cairn("trash", "restore", tree)
    assert_tree(f"{tree}/with space", removed, directory_times=False)
    with fails(errno.EDQUOT):
        os.truncate(f"{tree}/large", 200 * MIB)
    # Inode numbers are much higher after an import.
    write(f"{tree}/new")
    cairn("snapshot", "create", tree, "later")
    assert_tree(f"{tree}/.snapshots/later", describe(tree))
    assert cairn("snapshot", "diff", tree, "later") == ""
    assert_usage(tree)
    assert_consistent(cluster)


@three_masters
def mistakes_get_one_clear_message(cluster):
    one, two = start(cluster, 2)
    tree, local = make_directory(f"{one}/my tree"), cluster.folder
    write(f"{tree}/file")
    write(make_directory(f"{one}/taken") + "/.snapshots")
    os.symlink(tree, f"{local}/link")
    for path, cwd in ((f"{local}/link", "/"), ("link/", local), (".", tree), ("../my tree//", tree)):
        snapshot = cairn("snapshot", "create", path, cwd=cwd).strip()
        assert os.listdir(os.path.join(cwd, snapshot)) == ["file"]
        cairn("snapshot", "delete", snapshot, cwd=cwd)
        cairn("trash", "set", path, "1 week", cwd=cwd)
        cairn("trash", "list", path, cwd=cwd)
        cairn("quota", "set", path, "--bytes", "10 GB", cwd=cwd)
        assert cairn_json("du", path, cwd=cwd)["hard_bytes"] == 10**10
    cairn("snapshot", "create", tree, "s")
    kept = f"{tree}/.snapshots/s"

    for text, *words in (("minutes or months", "trash", "set", tree, "1m"), ("needs a unit", "trash", "set", tree, "7"),
                         ("without a space", "trash", "set", tree, "7d", "h"), ("time is missing", "trash", "set", tree),
                         ("not a valid time", "trash", "list", tree, "--since", "12/25"), ("not a valid name", "snapshot", "create", tree, "a/b"),
                         ("not a valid name", "snapshot", "create", tree, ""), ("not a valid name", "snapshot", "create", tree, "n" * 256),
                         ("too short", "snapshot", "schedule", tree, "--every", "0"), ("AGE:INTERVAL", "snapshot", "schedule", tree, "--keep", "1h:1d"),
                         ("--off", "snapshot", "schedule", tree, "--every", "1h", "--off"), ("empty", "snapshot", "restore", kept, ""),
                         ("a limit is missing", "quota", "set", tree), ("'--bytes'", "quota", "set", tree, "--byte", "1G"),
                         ("without a space", "quota", "set", tree, "--bytes", "10", "GB"), ("comma", "quota", "set", tree, "--files", "1,000"),
                         ("no user 'no-such-user'", "quota", "get", tree, "--user", "no-such-user"),
                         ("--group", "quota", "get", tree, "--user", "0", "--group", "0")):
        refused(text, *words, status=2)
    for command in (["trash", "get"], ["trash", "list"], ["snapshot", "create"], ["snapshot", "restore"], ["quota", "get"], ["usage", "on"], ["du"]):
        refused("not on a Cairn mount", *command, local)
        assert "\x1b" not in refused("missing", *command, f"{tree}/missing\x1b[31m")
    for text, *words in (("Not a directory", "snapshot", "create", f"{tree}/file"), ("exists", "snapshot", "create", tree, "s"),
                         (".snapshots", "snapshot", "create", f"{one}/taken"), ("snapshot", "snapshot", "create", kept),
                         ("no snapshot 'x'", "snapshot", "delete", tree, "x"), ("not in a snapshot", "snapshot", "delete", tree),
                         ("only a part", "snapshot", "delete", f"{kept}/file"), ("no snapshot 'x'", "snapshot", "diff", tree, "s", "x"),
                         ("not in a snapshot", "snapshot", "restore", f"{tree}/.snapshots"), ("exists", "snapshot", "restore", kept, tree),
                         ("same mount", "snapshot", "restore", kept, f"{two}/copy"), ("add --every", "snapshot", "schedule", tree, "--keep", "1d"),
                         ("exists", "clone", "-r", "-f", tree, f"{one}/taken"), ("No such file", "clone", "-r", tree, f"{one}/no/copy"),
                         ("snapshot", "clone", "-r", tree, f"{kept}/copy"), ("snapshot", "trash", "set", kept, "1d"),
                         ("trash, which is off", "trash", "restore", f"{one}/never-there"),
                         ("trash is empty", "trash", "restore", tree), ("not in the trash", "trash", "empty", tree, "file"),
                         ("above the hard limit", "quota", "set", tree, "--soft-bytes", "1T"), ("no quota", "quota", "remove", one),
                         ("cairn quota remove", "usage", "off", tree)):
        assert len(refused(text, *words).splitlines()) == 1, words
    read_only = cluster.mount("read-only", "ro")
    assert snapshot_names(f"{read_only}/my tree") == ["s"]
    refused("only", "snapshot", "delete", f"{read_only}/my tree", "s")
    assert snapshot_names(tree) == ["s"] and os.listdir(tree) == ["file"]


def the_commands_of_the_manual_work(cluster):
    (mount,) = start(cluster)
    for path in ("home/alice/project/main.c", "home/alice/build/main.o", "home/alice/notes.txt", "db/my.cnf", "projects/web/index.html"):
        os.makedirs(os.path.dirname(f"{mount}/{path}"), exist_ok=True)
        write(f"{mount}/{path}", b"old\n")
    local = {"/mnt/cairn": mount, " /tmp/ ": " " + make_directory(f"{cluster.folder}/copies") + " ", "--user alice": f"--user {ALICE}",
             "--group staff": f"--group {STAFF}"}
    # The mistakes that the blocks with these words undo.
    mistakes = {"trash list": "rm -r project", "--to found": "rm project/main.c notes.txt"}
    for page in ("trash", "snapshots", "quotas"):
        blocks = re.findall(r"^```sh\n(.*?)^```$", read(f"{SOURCE}/docs/{page}.md").decode(), re.S | re.M)
        assert len(blocks) >= 3, page
        for block in (block for block in blocks if "cairn versions" not in block):  # year_test runs that one
            for words, mistake in mistakes.items():
                if words in block:
                    run(["bash", "-ec", mistake], cwd=f"{mount}/home/alice")
            for printed, here in local.items():
                block = block.replace(printed, here)
            run(["bash", "-exc", block], env={**os.environ, "PATH": f"{os.path.abspath(BIN)}:{os.environ['PATH']}"})
    assert read(f"{mount}/home/alice/notes.txt") == read(f"{mount}/home/alice/found/project/main.c") == b"old\n"


def an_outage_is_not_a_reason_to_delete_snapshots(cluster):
    cluster.up()
    mount = cluster.mount()
    write_synced(f"{mount}/file", 1)
    cairn("snapshot", "create", mount, "kept")
    os.unlink(f"{mount}/file")
    cluster.umount(mount)
    for name in ("chunkserver-1", "chunkserver-2"):
        cluster.kill(name)
    wait_for("two servers to be down", lambda: sum(server["alive"] for server in cluster.status()["servers"]) == 1)
    assert not [warning for warning in cluster.status()["warnings"] if "snapshot delete" in warning]


if __name__ == "__main__":
    main([a_full_cluster_names_what_to_delete, a_metadata_dump_has_all_of_it, mistakes_get_one_clear_message, the_commands_of_the_manual_work,
          an_outage_is_not_a_reason_to_delete_snapshots])
