"""The commands for services that move between machines: `cairn claim`, `cairn sync --tree` and `cairn purge`."""

import errno
import mmap
import os
import signal
import sqlite3
import subprocess

from local_cluster import CAIRN, PATIENCE, main, three_masters, wait_for
from support.dumps import metadata
from support.restarts import Mount
from support.tree_tools import assert_consistent, cairn, cairn_json, fails, make_varied_tree, read, refused, start, trash_paths, write


@three_masters
def a_claim_moves_with_its_database(cluster):
    start(cluster, 0)
    first = Mount(cluster, "a", "host=one,jobs=handles")
    a, b = f"{first.path}/db", cluster.mount("b", "host=two") + "/db"
    os.mkdir(a)
    assert cairn_json("claim", "get", b) == {"claim": None}
    refused("only root", "claim", "take", a, uid=1000)
    cairn("claim", "take", a)
    assert sorted(session["host"] for session in cluster.status()["sessions"] if session["mountpoint"]) == ["one", "two"]
    old = sqlite3.connect(f"{a}/db", isolation_level=None)
    old.executescript("create table t(x); insert into t values (1)")
    write(f"{a}/mapped", bytes(4096))
    first.kill()
    for change in ("take", "offer", "release"):
        advice = refused("the mount one:", "claim", change, b)
        assert ("'cairn claim offer'" in advice) == (change != "release"), advice
    for change in (lambda: write(f"{b}/new"), lambda: os.truncate(f"{b}/db", 0), lambda: os.chmod(b, 0o700),
                   lambda: os.rename(f"{b}/db", f"{b}/../db2")):
        with fails(errno.EROFS):
            change()

    with fails(errno.EIO), open(f"{a}/mapped", "r+b") as file, mmap.mmap(file.fileno(), 0) as pages:
        assert cairn_json("claim", "take", b, "--force")["claim"]["this_mount"]
        pages[:4] = b"late"
        write(f"{b}/mapped", b"new!" + bytes(4092))
        try:
            pages.flush()
        except OSError:
            pass  # the kernel reports it at most once
    assert read(f"{b}/mapped")[:4] == read(f"{a}/mapped")[:4] == b"new!"
    try:
        old.execute("insert into t values (2)")
        raise AssertionError("the old machine has written")
    except sqlite3.OperationalError:
        old.close()
    new = sqlite3.connect(f"{b}/db", isolation_level=None)
    new.execute("insert into t values (3)")
    assert new.execute("select x from t").fetchall() == [(1,), (3,)]
    new.close()
    assert "two:" in cairn("claim", "get", a)
    cairn("trash", "set", b, "1d")
    os.unlink(f"{b}/mapped")
    refused("has claimed", "trash", "empty", a)
    cairn("claim", "release", b)
    assert trash_paths(a) == ["mapped"]
    write(f"{a}/new")
    assert_consistent(cluster)


@three_masters
def claims_are_listed(cluster):
    a, = start(cluster)
    b = cluster.mount("b", "host=two,noadmin")
    assert "no claims" in cairn("claim", "list", a)
    for path in ("top/offered", "top/deep/gone", "top-beside"):
        os.makedirs(f"{a}/{path}")
    for path in (f"{b}/top/offered", f"{b}/top/deep/gone", f"{a}/top", f"{a}/top-beside"):
        cairn("claim", "take", path)
    for path in (f"{a}/top", f"{b}/top/offered"):
        assert "but no mount may change" in cairn("claim", "get", path)
    os.mkdir(f"{a}/top-beside/inner")
    assert "has claimed /top-beside above it" in cairn("claim", "list", f"{a}/top-beside/inner")
    cairn("claim", "offer", f"{b}/top/offered")
    assert cairn_json("claim", "list", f"{b}/top/deep/")["claims"] == [
        {"path": f"{b}/top/deep/gone", "host": "two", "mountpoint": b, "this_mount": True, "offered": False, "connected": True}]
    refused("only root", "claim", "list", a, uid=1000)
    cluster.umount(b)
    rows = [line.split() for line in cairn("claim", "list", f"{a}/top").splitlines()[1:]]
    assert [(row[0], row[-1]) for row in rows] == [("held", f"{a}/top"), ("disconnected", f"{a}/top/deep/gone"), ("offered", f"{a}/top/offered")]

    long = f"{a}/" + "/".join(["x" * 250] * 12)  # a few such paths fill a page
    for i in range(10):
        os.makedirs(f"{long}/{i}")
        cairn("claim", "take", f"{long}/{i}")
    assert [claim["path"] for claim in cairn_json("claim", "list", a)["claims"]][4:] == [f"{long}/{i}" for i in range(10)]
    an_import_lists_the_claims(cluster, f"/top/deep/gone/  two:{b}")


def an_import_lists_the_claims(cluster, line):
    """They may have moved since the dump, and their former holders could write as soon as the master starts."""
    cairn("metadata", "dump", f"{cluster.folder}/dump", "--master", cluster.masters())
    address = cluster.programs()["master"]["address"]
    imported = metadata("import", f"{cluster.folder}/dump", "--directory", f"{cluster.folder}/new", "--address", address).stdout
    assert line in imported and "claim take --force" in imported, imported


def a_tree_is_synced_without_its_neighbor(cluster):
    mount, = start(cluster)
    for name in ("quiet", "busy"):
        os.mkdir(f"{mount}/{name}")
        cairn("quota", "set", f"{mount}/{name}", "--bytes", "1G")
    with open(f"{mount}/busy/file", "wb", buffering=0) as file:
        for i in (1, 2, 3):
            cluster.signal(f"chunkserver-{i}", signal.SIGSTOP)
        file.write(b"not durable")
        with subprocess.Popen([CAIRN, "sync", "--tree", f"{mount}/busy"]) as busy:
            os.mkdir(f"{mount}/quiet/directory")
            cairn("sync", "--tree", f"{mount}/quiet", uid=1000)
            assert busy.poll() is None
            for i in (1, 2, 3):
                cluster.signal(f"chunkserver-{i}", signal.SIGCONT)
            assert busy.wait(PATIENCE) == 0
    refused("not on a Cairn mount", "sync", "--tree", cluster.folder)


@three_masters
def purge_leaves_nothing(cluster):
    a, b = start(cluster, 2)
    cairn("trash", "set", a, "1d")
    os.mkdir(f"{a}/old")
    make_varied_tree(f"{a}/old/tree")
    write(f"{a}/kept")
    os.symlink(a, f"{a}/old/up")
    write(f"{a}/old/removed")
    os.unlink(f"{a}/old/removed")
    cairn("trash", "set", f"{a}/old/tree", "2d")
    cairn("claim", "take", f"{b}/old/tree")
    deep = os.open(f"{a}/old", os.O_RDONLY)
    for _ in range(1100):  # deeper than paths, and than the usual limit of open files
        os.mkdir("deep", dir_fd=deep)
        deep, parent = os.open("deep", os.O_RDONLY, dir_fd=deep), deep
        os.close(parent)
    os.close(deep)

    cairn("snapshot", "create", f"{a}/old/tree", "s")
    for path in ("old", "old/tree"):
        refused("has snapshots", "purge", f"{a}/{path}")
    cairn("snapshot", "delete", f"{a}/old/tree", "s")
    refused("mountpoint", "purge", a)
    refused("not a directory", "purge", f"{a}/old/up/")
    refused("only", "purge", f"{a}/old", uid=1000)
    cairn("purge", f"{a}/old")
    assert os.listdir(b) == ["kept"] and trash_paths(b) in ([], ["old"], ["old/"])
    wait_for("the chunks to go", lambda: cluster.status()["chunks"]["total"] == 1)
    assert_consistent(cluster)


if __name__ == "__main__":
    main([a_claim_moves_with_its_database, claims_are_listed, a_tree_is_synced_without_its_neighbor, purge_leaves_nothing])
