"""Chunkservers with small disks: writers to a full cluster get ENOSPC without affecting anything else, and deleting
files frees the space."""

import contextlib
import errno
import mmap
import os
import random
import shutil
import sqlite3
import subprocess

from local_cluster import CAIRN, main, run, three_masters, wait_for
from support.filling import MIB, SETTINGS, block, check_file, drop_cache, write_file


def all_run(cluster):
    return all(p["running"] for p in cluster.programs().values())


def write_at_once(paths, count):
    """All files grow at the same time, so that each gets a chunk while there is space for it alone. Returns an errno
    for each."""
    files = {path: open(path, "wb", buffering=0) for path in paths}
    failed = {path: 0 for path in paths}

    def do(path, operation):
        try:
            if not failed[path]:
                operation()
        except OSError as e:
            failed[path] = e.errno

    for i in range(count):
        for n, path in enumerate(paths):
            do(path, lambda n=n, path=path, i=i: files[path].write(block(10_000 * n + i)))
    for file in files.values():
        os.fsync(file.fileno())
        file.close()
    return failed


def free_of_all(cluster):
    return [s["free_bytes"] for s in cluster.status()["servers"]]


@three_masters
def a_full_cluster_says_so_and_recovers(cluster):
    cluster.configure(SETTINGS)
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "200m")
    cluster.up()
    mnt = cluster.mount()
    for i in range(8):
        assert write_file(f"{mnt}/small{i}", 100 * i, 4) == 0
    paths = [f"{mnt}/large{n}" for n in range(8)]
    failed = write_at_once(paths, 30)
    codes = set(failed.values()) - {0}
    assert codes == {errno.ENOSPC}, failed
    assert write_file(f"{mnt}/one more", 0, 24) == errno.ENOSPC
    free = [shutil.disk_usage(disk).free / MIB for disk in cluster.disks]
    assert min(free) > 20, f"writers used the reserve of 24 MiB: {free} MiB are free"
    # Nothing else is affected: fsynced data is correct, names can be created and changed, and all programs run.
    os.mkdir(f"{mnt}/dir")
    os.rename(f"{mnt}/small0", f"{mnt}/dir/small0")
    other = cluster.mount("other")
    for root in (mnt, other):
        check_file(f"{root}/dir/small0", 0, 4)
        for i in range(1, 8):
            check_file(f"{root}/small{i}", 100 * i, 4)
    for n, path in enumerate(paths):
        check_file(path, 10_000 * n, os.path.getsize(path) // MIB if failed[path] else 30)
    assert all_run(cluster)
    status = wait_for("all servers to be up", lambda: (found := cluster.status()) and all(s["alive"] for s in found["servers"]) and found)
    assert status["chunks"]["lost"] == 0 and all(s["stores_failed"] == 0 for s in status["servers"])
    # Deleting frees the space shortly after the grace time.
    for path in [*paths, f"{mnt}/one more"]:
        os.unlink(path)
    wait_for("the room to come back", lambda: min(free_of_all(cluster)) > 100 * MIB)
    assert write_file(f"{mnt}/again", 5000, 24) == 0
    for root in (mnt, other):
        check_file(f"{root}/again", 5000, 24)
        check_file(f"{root}/dir/small0", 0, 4)
    cluster.umount(mnt)


@three_masters
def moved_files_are_whole_in_one_place(cluster):
    """Four machines move files into a cluster that fills up. A file that has reserved its space is written last."""
    cluster.configure(SETTINGS)
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "140m")
    cluster.up()
    mounts = [cluster.mount(f"machine{n}") for n in range(4)]
    reserved = os.open(f"{mounts[0]}/reserved", os.O_WRONLY | os.O_CREAT)
    os.posix_fallocate(reserved, 0, 16 * MIB)
    files = {(n, f"{n}-{i}"): block(100 * n + i)[:10_000 * (i + 1)] for n in range(4) for i in range(60)}
    sources = [f"{cluster.folder}/source{n}" for n in range(4)]
    for (n, name), data in files.items():
        os.makedirs(sources[n], exist_ok=True)
        with open(f"{sources[n]}/{name}", "wb") as file:
            file.write(data)
    movers = [subprocess.Popen(["mv", *os.listdir(source), mount], cwd=source, stderr=subprocess.PIPE, text=True)
              for source, mount in zip(sources, mounts)]
    errors = [line for mover in movers for line in mover.communicate()[1].splitlines()]
    assert errors and all("error writing" in line and line.endswith("No space left on device") for line in errors), errors
    for i in range(16):
        os.write(reserved, block(i))
    os.close(reserved)
    for mount in mounts:
        run([CAIRN, "sync", mount])
    check_file(f"{mounts[1]}/reserved", 0, 16)
    moved = {(n, name): data for (n, name), data in files.items() if not os.path.exists(f"{sources[n]}/{name}")}
    assert len(moved) + len(errors) == len(files) and sum(map(len, moved.values())) > 20 * MIB
    for (n, name), data in moved.items():
        with open(f"{mounts[n - 1]}/{name}", "rb") as file:
            assert file.read() == data, f"{name} is whole in neither place"


def store_in_a_mapping(fd, data):
    os.ftruncate(fd, len(data))
    with mmap.mmap(fd, len(data)) as memory:
        memory[:] = data
        memory.flush()


def copy_range(fd, source):
    at = 0
    while count := os.copy_file_range(source, fd, 8 * MIB - at, at, at):
        at += count


def write_all(fd, data):
    while data:
        data = data[os.write(fd, data):]


def each_way_to_write_says_so(cluster):
    """Including descriptors that are used again when there is space."""
    cluster.configure(SETTINGS)
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "200m")
    cluster.up()
    mnt = cluster.mount()
    data = block(1) * 8
    assert write_file(f"{mnt}/source", 100, 8) == 0
    source = os.open(f"{mnt}/source", os.O_RDONLY)
    number = 0
    while write_file(f"{mnt}/filler{number}", number, 20) == 0:
        number += 1
    ways = {
        "write": (0, lambda fd: write_all(fd, data)), "append": (os.O_APPEND, lambda fd: write_all(fd, data)),
        "synchronous": (os.O_SYNC, lambda fd: write_all(fd, data)), "direct": (os.O_DIRECT, lambda fd: write_all(fd, data)),
        "mapping": (0, lambda fd: store_in_a_mapping(fd, data)), "copy_file_range": (0, lambda fd: copy_range(fd, source)),
        "fallocate": (0, lambda fd: os.posix_fallocate(fd, 0, 1 << 30)), "overwrite": (None, lambda fd: write_all(fd, data)),
    }
    needs_none = ("copy_file_range", "overwrite")  # they share or replace existing data
    files = {}
    for name, (flags, write) in ways.items():
        path = f"{mnt}/source" if flags is None else f"{mnt}/{name}"
        fd = files[name] = os.open(path, os.O_RDWR | os.O_CREAT | (flags or 0), 0o600)
        try:
            if name == "mapping":  # stores take no share, so they can use the servers' last 64 MiB
                store_in_a_mapping(fd, data * 11)
            write(fd)
            os.fsync(fd)
            code = 0
        except OSError as error:
            code = error.errno
        assert code == errno.ENOSPC or (code == 0 and name in needs_none), f"{name}: {errno.errorcode.get(code, 0)}"
        os.ftruncate(fd, 0)  # needs no space
        with contextlib.suppress(OSError):  # a mapping's last pages may have failed after its msync
            os.fsync(fd)
    for i in range(number + 1):
        os.unlink(f"{mnt}/filler{i}")
    wait_for("the room to come back", lambda: min(free_of_all(cluster)) > 150 * MIB)
    for name, (flags, write) in ways.items():
        fd = files[name]
        if name == "fallocate" or name == "copy_file_range":
            write = ways["write"][1]  # the source was truncated
        os.lseek(fd, 0, os.SEEK_SET)
        write(fd)
        os.fsync(fd)
        drop_cache(fd)
        assert os.pread(fd, len(data) + 1, 0) == data, f"{name}: wrong data when there is room again"
        os.ftruncate(fd, 0)
        os.close(fd)
    os.close(source)
    assert all_run(cluster)
    cluster.umount(mnt)


def transfer(database, source, target):
    """Returns whether it was committed."""
    with contextlib.suppress(sqlite3.DatabaseError):
        database.execute(f"UPDATE accounts SET money = money + iif(rowid = {source}, -7, 7) WHERE rowid IN ({source}, {target})")
        return True
    return False


def sqlite_commits_no_half_transaction(cluster):
    """SQLite reads back what it has not synced: its journal for a rollback, and its log for a checkpoint."""
    cluster.configure(SETTINGS)
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "100m")
    cluster.up()
    mnt = cluster.mount()
    databases = {}
    for journal, sync in ("delete", "full"), ("persist", "normal"), ("wal", "full"), ("wal", "normal"):
        database = databases[f"{journal}.{sync}"] = sqlite3.connect(f"{mnt}/{journal}.{sync}", isolation_level=None)
        database.executescript(f"PRAGMA journal_mode = {journal}; PRAGMA synchronous = {sync}; CREATE TABLE accounts(money, padding);"
                               f"INSERT INTO accounts VALUES {', '.join(['(100, zeroblob(3000))'] * 3)}")
    run([CAIRN, "sync", mnt])

    # Chunkservers give up their preallocated space when it gets short, so this takes several rounds.
    def fill_into_the_reserve():
        for disk in cluster.disks:
            with open(f"{disk}/foreign", "ab") as f:
                os.posix_fallocate(f.fileno(), f.tell(), max(shutil.disk_usage(disk).free - 16 * MIB, 1))
        return write_file(f"{mnt}/filler", 0, 1) == errno.ENOSPC and max(free_of_all(cluster)) == 0

    wait_for("the disks to be full", fill_into_the_reserve)
    committed = [name for name, database in databases.items() if transfer(database, 1, 2)]
    assert set(committed) <= {"wal.normal"}, committed
    run([CAIRN, "sync", mnt], check=False)
    for disk in cluster.disks:
        os.unlink(f"{disk}/foreign")
    wait_for("the room to come back", lambda: min(free_of_all(cluster)) > 30 * MIB)
    found = {}
    for name, database in databases.items():
        works = any(transfer(database, 2, 3) for _ in range(4))
        database.close()
        with contextlib.closing(sqlite3.connect(f"{mnt}/{name}", isolation_level=None)) as again:
            kept = again.execute("SELECT money FROM accounts WHERE rowid = 3").fetchone() == (107,)
            # After a lost commit, the connection may fail. If it goes on, its commits must stay.
            found[name] = (works or name in committed, kept == works, transfer(again, 3, 1), again.execute("SELECT sum(money) FROM accounts").fetchone()[0])
    assert found == {name: (True, True, True, 300) for name in databases}, found


def removed_small_files_give_their_room_back(cluster, disk_size="224m", reserve="64MiB"):
    """They are stored in LevelDB, which normally frees space only when more is written, and that needs free space."""
    cluster.configure({**SETTINGS, "chunkserver": {"store": {"reserve": f'"{reserve}"'}}})
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", disk_size)
    cluster.up()
    mnt = cluster.mount()
    room = min(free_of_all(cluster))
    data, files = random.Random(1).randbytes(60_000), 0
    try:
        while files < 10_000:
            files += 1
            with open(f"{mnt}/{files}", "wb") as f:
                f.write(data)
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
    for name in os.listdir(mnt):
        os.unlink(f"{mnt}/{name}")
    wait_for("the room to come back", lambda: min(free_of_all(cluster)) > room * 0.87)
    cluster.umount(mnt)


def removed_small_files_give_their_room_back_on_larger_disks(cluster):
    removed_small_files_give_their_room_back(cluster, "600m", "200MiB")


def a_full_cluster_is_written_on_when_a_server_is_added(cluster):
    cluster.chunkservers = 4
    cluster.configure({"chunkserver": {"store": {"reserve": '"1MiB"'}}})  # with the default grace time
    for i in range(1, 5):
        cluster.give_disk(f"chunkserver-{i}", "400m")
    cluster.up()
    mnt = cluster.mount()
    cluster.kill("chunkserver-4")
    wait_for("the master to miss it", lambda: not all(s["alive"] for s in cluster.status()["servers"]))
    files = 0
    while write_file(f"{mnt}/{files}", 10 * files, 4) == 0:
        files += 1
    assert write_file(f"{mnt}/one more", 0, 4) == errno.ENOSPC
    # df lags by one heartbeat. Without this wait, its old figure could pass for the new server's space.
    wait_for("df to show that the cluster is full", lambda: shutil.disk_usage(mnt).free < 20 * MIB)
    cluster.start("chunkserver-4")
    wait_for("df to show the new room", lambda: shutil.disk_usage(mnt).free > 40 * MIB)
    for i in range(files, files + 8):
        assert write_file(f"{mnt}/{i}", 10 * i, 4) == 0, f"file {i - files + 1} after the server had come"
    for i in range(files + 8):
        check_file(f"{mnt}/{i}", 10 * i, 4)
    cluster.umount(mnt)


if __name__ == "__main__":
    main([a_full_cluster_says_so_and_recovers, moved_files_are_whole_in_one_place, each_way_to_write_says_so,
          removed_small_files_give_their_room_back, sqlite_commits_no_half_transaction, a_full_cluster_is_written_on_when_a_server_is_added],
         only_by_name=[removed_small_files_give_their_room_back_on_larger_disks])
