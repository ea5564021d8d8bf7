"""Compression with real processes and disks: existing data, incompressible data, and a disk that is full."""

import errno
import glob
import os
import random
import shutil

from local_cluster import CAIRN, main, run, wait_for
from support.tree_tools import MIB, assert_consistent, assert_tree, cairn, cairn_json, describe, make_varied_tree, read, start, write

# The cleaner would move the data of short segments into the open one.
QUICK = {"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": {"compress_delay": '"1s"', "clean_rate": "0"}}}


def text(seed, size):
    """Shrinks to about a quarter."""
    rng = random.Random(seed)
    lines = b"".join(b"%d: the request for /home/user%d/file%d took some time\n" % (n, rng.randrange(999), rng.randrange(9999)) for n in range(20000))
    return (lines * (size // len(lines) + 1))[:size]


def restart(cluster, *options):
    """Also closes the segments. Returns a new mount, whose cache is empty."""
    for path in list(cluster.mounts):
        cluster.umount(path)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    run([CAIRN, "local", "up", "--directory", cluster.dir, *options])
    return cluster.mount()


def disks(cluster):
    return cairn_json("server", "disks", "--master", cluster.masters())


def wait_compressed(cluster, suffix):
    """Waits until each server has a segment with this suffix, and none that waits."""
    def done():
        return all(disk["compresses"] and not disk["uncompressed_bytes"] and glob.glob(f"{disk['directory']}/log/*{suffix}") for disk in disks(cluster))

    wait_for("the compressor", done)


def segment_bytes(cluster):
    return sum(os.stat(path).st_blocks * 512 for path in glob.glob(f"{cluster.dir}/chunks-*/log/*"))


def existing_data_shrinks_and_stays_the_same(cluster):
    cluster.configure(QUICK)
    mnt, = start(cluster)
    make_varied_tree(f"{mnt}/tree")
    for number in range(4):
        write(f"{mnt}/tree/log-{number}", text(number, 10 * MIB + number))
    expected = describe(f"{mnt}/tree")
    cairn("snapshot", "create", f"{mnt}/tree", "before")
    assert not any(disk["compresses"] for disk in disks(cluster))

    mnt = restart(cluster, "--compress")
    wait_compressed(cluster, ".zlog")
    assert segment_bytes(cluster) < 3 * 20 * MIB
    wait_for("the saving", lambda: cluster.status()["space"]["saved_bytes"] > 3 * 20 * MIB)
    assert "compression: saves" in run([CAIRN, "status", "--master", cluster.masters()], check=False).stdout
    assert "compression saves" in cairn("server", "disks", "--master", cluster.masters())
    assert_tree(f"{mnt}/tree", expected)
    with open(f"{mnt}/tree/log-0", "r+b") as f:
        os.pwrite(f.fileno(), b"changed", 70_000)

    mnt = restart(cluster)
    original = text(0, 10 * MIB)
    assert read(f"{mnt}/tree/log-0") == original[:70_000] + b"changed" + original[70_007:]
    assert read(f"{mnt}/tree/.snapshots/before/log-0") == original
    assert_consistent(cluster)
    cairn("snapshot", "delete", f"{mnt}/tree", "before")
    shutil.rmtree(f"{mnt}/tree")
    wait_for("the space to be freed", lambda: not glob.glob(f"{cluster.dir}/chunks-*/log/*.zlog"))


def incompressible_data_is_not_rewritten(cluster):
    cluster.configure(QUICK)
    mnt, = start(cluster)
    write(f"{mnt}/archive", os.urandom(20 * MIB))
    cairn("sync", mnt)
    before = {path: os.stat(path).st_ino for path in glob.glob(f"{cluster.dir}/chunks-*/log/*")}
    restart(cluster, "--compress")
    wait_compressed(cluster, ".log")
    assert not glob.glob(f"{cluster.dir}/chunks-*/log/*.zlog")
    assert before == {path: os.stat(path).st_ino for path in before}


def a_full_disk_begins_to_compress_and_takes_more_than_its_size(cluster):
    cluster.chunkservers = 1
    cluster.configure(QUICK)
    cluster.give_disk("chunkserver-1", "1200M")
    mnt, = start(cluster)
    data = text(0, 32 * MIB)

    def store(name):
        try:
            with open(f"{mnt}/{name}", "wb", buffering=0) as f:
                is_whole = f.write(data) == len(data)
                os.fsync(f.fileno())
            return is_whole
        except OSError as error:
            assert error.errno == errno.ENOSPC, error
            return False

    files = 0
    while store(files):
        files += 1
    mnt = restart(cluster, "--compress")
    for number in range(files, 40):
        wait_for("space", lambda number=number: store(number))
    mnt = restart(cluster)
    assert all(read(f"{mnt}/{number}") == data for number in range(40))


if __name__ == "__main__":
    main([existing_data_shrinks_and_stays_the_same, incompressible_data_is_not_rewritten, a_full_disk_begins_to_compress_and_takes_more_than_its_size])
