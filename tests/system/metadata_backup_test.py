"""Metadata dumps: an export while the cluster is in use, and the recovery when all masters are lost."""

import errno
import json
import os
import shutil
import socket
import threading
import time

from local_cluster import CAIRN, main, run, single_master, wait_for
from support.dumps import addresses, check_of, content, dumps_kept, import_into, make_tree, metadata, rescue, restore_finished, snapshot, wait_for_dumps


def uncached_snapshot(cluster, path):
    """The snapshot of a directory of the cluster, through a new mount."""
    mnt = cluster.mount("uncached")
    found = snapshot(f"{mnt}/{path}")
    cluster.umount(mnt)
    return found


def read_or_errno(file):
    """`file` is a path or a descriptor."""
    try:
        with open(file, "rb", closefd=isinstance(file, str)) as f:
            return f.read()
    except OSError as error:
        return error.errno


def store(path, data, mode="wb", offset=0):
    with open(path, mode, buffering=0) as f:
        f.seek(offset)
        f.write(data)
        os.fsync(f.fileno())


def healthy(cluster):
    chunks = cluster.status()["chunks"]
    return all(chunks[kind] == 0 for kind in ("under_goal", "at_risk", "lost", "open"))


def chunks_held(cluster):
    return sum(server["chunks"] for server in cluster.status()["servers"])


@single_master("a recovery creates a single master")
def all_masters_lost_last_export_at_hand(cluster):
    cluster.up()
    mnt = cluster.mount()
    make_tree(f"{mnt}/tree", 1, 120)
    with open(f"{mnt}/grows", "wb") as f:
        f.write(b"a" * 200_000)
    run([CAIRN, "sync", mnt])
    before = snapshot(f"{mnt}/tree")
    run([CAIRN, "snapshot", "create", f"{mnt}/tree/d0", "old"])
    # A workload runs during the export: it must not be interrupted, and the dump must contain no partial changes.
    stop = threading.Event()
    made = []

    def work():
        os.mkdir(f"{mnt}/busy")
        while not stop.is_set():
            path = f"{mnt}/busy/{len(made)}"
            with open(path, "wb") as f:
                f.write(content(path, 1000))
            os.rename(path, path + ".done")
            made.append(path)
            time.sleep(0.002)

    worker = threading.Thread(target=work)
    worker.start()
    dump = os.path.join(cluster.folder, "dump")
    try:
        wait_for("the workload to run", lambda: len(made) > 20)
        metadata("dump", dump, "--master", cluster.masters())
        count = len(made)
        wait_for("the workload to go on after the export", lambda: len(made) > count + 5)
    finally:
        stop.set()
        worker.join()
    assert os.stat(dump).st_mode & 0o777 == 0o600
    assert not os.path.exists(dump + ".part")
    held = json.loads(metadata("verify", dump, "--json").stdout)
    assert held["kinds"]["inodes"] > 120 and held["kinds"]["chunks"] > 50, held

    # Changes after the export: a new file, an existing one that grows (its chunk gets a new version), and a removed
    # one.
    with open(f"{mnt}/after", "wb") as f:
        f.write(b"n" * 150_000)
    with open(f"{mnt}/grows", "r+b") as f:
        f.write(b"B" * 1000)
        f.seek(200_000)
        f.write(b"c" * 100_000)
    after_inode = os.stat(f"{mnt}/after").st_ino
    os.unlink(f"{mnt}/tree/{next(n for n in before if n.count('/') == 1 and '/f' in n)}".replace("//", "/"))
    run([CAIRN, "sync", mnt])
    cluster.umount(mnt)
    held_before = None

    cluster.kill("master")
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    import_into(cluster, dump)
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
    status = cluster.status()
    assert any("imported from a metadata dump" in w and "metadata accept" in w for w in status["warnings"]), status["warnings"]
    found = check_of(cluster)
    assert found["restored"] and found["unknown_chunks"] >= 1, found
    assert after_inode in [c["inode"] for c in found["chunks"]], "the file made after the export is not listed"
    held_before = chunks_held(cluster)

    mnt = cluster.mount()
    assert not os.path.exists(f"{mnt}/after")
    now = snapshot(f"{mnt}/tree")
    # The file that was removed after the export exists again; its data may or may not be lost.
    missing = {n for n in before if before[n] != now.get(n)}
    assert not missing, f"{len(missing)} of {len(before)} differ: {[(n, before[n], now.get(n)) for n in list(missing)[:3]]}"
    with open(f"{mnt}/grows", "rb") as f:
        data = f.read()
    assert len(data) == 200_000 and data[:1000] == b"B" * 1000 and data[1000:] == b"a" * 199_000, "not what the newest version has"
    # New files: ids are not reused, and the data is correct.
    make_tree(f"{mnt}/new", 2, 30)
    assert os.stat(f"{mnt}/new").st_ino > after_inode + 2**32
    fresh = snapshot(f"{mnt}/new")
    assert uncached_snapshot(cluster, "new") == fresh
    wait_for("every chunk to be whole", lambda: healthy(cluster))
    # Chunks that only the chunkservers know are never deleted automatically, only after the operator has accepted the
    # recovery.
    wait_for("the chunkservers to report all their chunks", lambda: chunks_held(cluster) >= held_before)
    cluster.kill("master")
    cluster.up()
    wait_for("every chunkserver to be heard again", lambda: check_of(cluster)["unknown_chunks"] >= found["unknown_chunks"])
    assert any("may show later data" in w for w in cluster.status()["warnings"]), "a new leader must warn of snapshots, too"
    metadata("accept", "--master", cluster.masters())
    assert not check_of(cluster)["restored"]
    wait_for("what is of no file to be garbage", lambda: cluster.status()["chunks"]["garbage"] > 0)
    assert metadata("accept", "--master", cluster.masters(), check=False).returncode == 1
    assert uncached_snapshot(cluster, "new") == fresh
    cluster.umount(mnt)


def write(path, text):
    """Repeats the write until it succeeds: a mount that loses its session loses its open files, and reports that
    once."""
    def done():
        try:
            with open(path, "w") as f:
                f.write(text)
            return True
        except OSError:
            return False

    wait_for(f"{path} to be written", done)


@single_master("a recovery creates a single master")
def mounts_live_through_several_recoveries_from_one_export(cluster, recoveries=2):
    """The dump does not know of the previous recovery, whose sessions, terms and log time must not be reused."""
    cluster.up()
    mnt = cluster.mount()
    write(f"{mnt}/file", "first")
    run([CAIRN, "sync", mnt])
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    other = cluster.mount("other")
    run([CAIRN, "snapshot", "create", mnt, "lost"])
    in_lost_snapshot = os.open(f"{other}/.snapshots/lost/file", os.O_RDONLY)
    for attempt in range(recoveries):
        cluster.kill("master")
        shutil.rmtree(os.path.join(cluster.dir, "master"))
        import_into(cluster, dump)
        cluster.start("master")
        wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
        for writer, reader in ((mnt, other), (other, mnt)):
            write(f"{writer}/file", f"{attempt} by {writer}")
            with open(f"{reader}/file") as f:
                assert f.read() == f"{attempt} by {writer}", f"{reader} shows old data after recovery {attempt + 1}"
    run([CAIRN, "snapshot", "create", mnt, "new"])
    assert (found := read_or_errno(in_lost_snapshot)) == errno.ESTALE, found
    os.close(in_lost_snapshot)
    for path in (mnt, other):
        cluster.umount(path)


@single_master("a recovery creates a single master")
def mounts_live_through_five_recoveries(cluster):
    mounts_live_through_several_recoveries_from_one_export(cluster, 5)


def a_damaged_export_is_refused_and_nothing_is_made(cluster):
    cluster.up()
    mnt = cluster.mount()
    make_tree(f"{mnt}/tree", 3, 20)
    run([CAIRN, "sync", mnt])
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    folder = os.path.join(cluster.folder, "restored")
    with open(dump, "rb") as f:
        whole = f.read()
    bad = os.path.join(cluster.folder, "bad")
    middle = len(whole) // 2
    for what, data in (("cut", whole[:-1]), ("cut in the middle", whole[:middle]), ("empty", b""),
                       ("altered", whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1:]), ("longer", whole + b"\0")):
        with open(bad, "wb") as f:
            f.write(data)
        for done in (metadata("verify", bad, check=False),
                     metadata("import", bad, "--directory", folder, "--address", cluster.masters(), check=False)):
            assert done.returncode == 1 and "dump" in done.stdout, f"{what}: {done.returncode} {done.stdout}"
        assert not os.path.exists(folder), what
    # A directory with other contents must not be changed.
    os.mkdir(folder)
    with open(os.path.join(folder, "mine"), "w") as f:
        f.write("x")
    done = metadata("import", dump, "--directory", folder, "--address", cluster.masters(), check=False)
    assert done.returncode == 1 and "not empty" in done.stdout, done.stdout
    assert os.listdir(folder) == ["mine"]
    done = metadata("import", dump, "--directory", os.path.join(cluster.dir, "master"), "--address", cluster.masters(), check=False)
    assert done.returncode == 1, "a running master's directory was accepted"
    # No master: no file may be left behind.
    with socket.socket() as closed:  # holds a port on which nothing listens
        closed.bind(("127.0.0.1", 0))
        done = metadata("dump", os.path.join(cluster.folder, "none"), "--master", f"127.0.0.1:{closed.getsockname()[1]}", check=False)
    assert done.returncode == 1 and not [n for n in os.listdir(cluster.folder) if n.startswith("none")]
    cluster.umount(mnt)


def change_interval(cluster, old, new):
    """Changes the interval between dumps for the master's next start."""
    path = os.path.join(cluster.dir, "config", "master.toml")
    with open(path) as f:
        text = f.read()
    with open(path, "w") as f:
        f.write(text.replace(f'interval = "{old}"', f'interval = "{new}"'))


@single_master("a recovery creates a single master")
def every_master_and_every_export_lost(cluster):
    cluster.configure({"master": {"rescue": {"interval": '"1s"'}}})
    cluster.up()
    mnt = cluster.mount()
    make_tree(f"{mnt}/tree", 5, 80)
    with open(f"{mnt}/grows", "wb") as f:
        f.write(b"a" * 200_000)
    with open(f"{mnt}/goes", "wb") as f:
        f.write(b"g" * 100_000)
    run([CAIRN, "sync", mnt])
    before = snapshot(f"{mnt}/tree")
    wait_for_dumps(cluster, mnt, 1)
    refused = rescue(cluster, check=False)
    assert refused.returncode == 1 and "is not empty" in refused.stdout, refused.stdout

    wait_for_dumps(cluster, mnt, 2)
    # The following changes are in no dump.
    cluster.kill("master")
    change_interval(cluster, "1s", "0")
    cluster.up()
    count = dumps_kept(cluster)
    with open(f"{mnt}/after", "wb") as f:
        f.write(b"n" * 150_000)
        f.flush()
        os.fsync(f.fileno())
        after_inode = os.fstat(f.fileno()).st_ino
    with open(f"{mnt}/grows", "r+b") as f:
        f.write(b"B" * 1000)
        f.flush()
        os.fsync(f.fileno())
        f.seek(64 << 20)
        f.write(b"c" * 5000)
        f.flush()
        os.fsync(f.fileno())
        grows_inode = os.fstat(f.fileno()).st_ino
    os.unlink(f"{mnt}/goes")
    cluster.kill("master")
    assert dumps_kept(cluster) == count, "a dump came in between: the test proves nothing"
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    # A new master would start an empty cluster with the old chunks.
    done = run([CAIRN, "local", "up", "--directory", cluster.dir], check=False)
    assert done.returncode == 1 and f"cairn rescue --directory {cluster.dir}/master" in done.stdout, done.stdout

    found = json.loads(rescue(cluster, "--json").stdout)
    assert [(c["inode"], c["index"], c["length"]) for c in found["lost_and_found"]] == [(after_inode, 0, 150_000)], found
    assert [(c["inode"], c["index"], c["length"]) for c in found["attached"]] == [(grows_inode, 1, 5000)], found
    assert found["servers"] == 3 and found["dumps_passed_over"] == 0, found
    change_interval(cluster, "0", "1s")
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
    assert any("rescued from chunkservers" in w for w in cluster.status()["warnings"]), cluster.status()["warnings"]
    again = cluster.mount("again")
    now = snapshot(f"{again}/tree")
    assert now == before, [n for n in before if before[n] != now.get(n)][:5]
    with open(f"{again}/lost+found/inode-{after_inode}", "rb") as f:
        assert f.read() == b"n" * 150_000
    with open(f"{again}/grows", "rb") as f:
        data = f.read()
    assert len(data) == (64 << 20) + 5000 and data[:1000] == b"B" * 1000 and data[1000:200_000] == b"a" * 199_000
    assert data[200_000:64 << 20] == bytes((64 << 20) - 200_000) and data[64 << 20:] == b"c" * 5000
    # It was removed after the dump: it exists again if its data does.
    assert os.path.getsize(f"{again}/goes") == 100_000
    make_tree(f"{again}/new", 6, 10)
    metadata("accept", "--master", cluster.masters())
    # The new master stores its own dumps.
    wait_for_dumps(cluster, again, 1)
    cluster.umount(again)


def a_rescue_follows_later_writes(cluster):
    cluster.configure({"master": {"rescue": {"interval": '"1s"'}}})
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/dir")
    names = ["appended", "shorter", "hole", "twice", "dir/written", "dir/same", "dir/open"]
    for name in names:
        store(f"{mnt}/{name}", b"a" * 5000)
        os.utime(f"{mnt}/{name}", (1, 1))
    run([CAIRN, "sync", mnt])
    wait_for("the chunks to be sealed", lambda: healthy(cluster))
    os.truncate(f"{mnt}/hole", 100)
    os.truncate(f"{mnt}/hole", 5000)
    held = os.open(f"{mnt}/dir/open", os.O_WRONLY | os.O_APPEND | os.O_SYNC)
    os.write(held, b"before")
    run([CAIRN, "snapshot", "create", f"{mnt}/dir", "deleted"])
    wait_for_dumps(cluster, mnt, 2)
    cluster.kill("master")
    change_interval(cluster, "1s", "0")
    cluster.up()
    run([CAIRN, "snapshot", "delete", f"{mnt}/dir", "deleted"])
    os.write(held, b"after")
    os.close(held)
    store(f"{mnt}/appended", b"end", "ab")
    store(f"{mnt}/shorter", b"new")
    store(f"{mnt}/hole", b"filled", "r+b", 2000)
    store(f"{mnt}/dir/written", b"later", "r+b")
    store(f"{mnt}/twice", b"first")
    store(f"{mnt}/twice", b"second")
    expected = {name: read_or_errno(f"{mnt}/{name}") for name in names if name != "twice"}
    expected |= {"dir/.snapshots/deleted/written": errno.EIO, "dir/.snapshots/deleted/same": b"a" * 5000}
    cluster.umount(mnt)
    cluster.kill("master")
    shutil.rmtree(os.path.join(cluster.dir, "master"))

    found = json.loads(rescue(cluster, "--json").stdout)
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
    mnt = cluster.mount()
    assert not (wrong := [name for name, data in expected.items() if read_or_errno(f"{mnt}/{name}") != data]), wrong
    assert os.stat(f"{mnt}/dir/written").st_mtime > os.stat(f"{mnt}/dir/same").st_mtime == 1
    other, = os.listdir(f"{mnt}/lost+found")
    assert {read_or_errno(f"{mnt}/twice"), read_or_errno(f"{mnt}/lost+found/{other}")} == {b"first", b"second"}
    assert len(found["written"]) == 4 and len(found["uncertain"]) == 1 and found["lost_in_snapshots"], found
    run([CAIRN, "snapshot", "delete", f"{mnt}/dir", "deleted"])
    wait_for("every chunk to be whole", lambda: healthy(cluster))
    run([CAIRN, "fsck", "--master", cluster.masters()])


@single_master("a recovery creates a single master")
def a_large_cluster_is_rescued_from_a_dump_and_the_log(cluster):
    cluster.configure({"master": {"rescue": {"interval": '"1s"', "dump_rate": "1"}}})
    cluster.up()
    mnt = cluster.mount()
    wait_for("the first dump", lambda: dumps_kept(cluster))
    make_tree(f"{mnt}/first", 8, 150)  # the next dump is due in minutes
    wait_for_dumps(cluster, mnt, 1, "master.log_kept")
    cluster.kill("master")
    cluster.up()
    os.rename(f"{mnt}/first", f"{mnt}/tree")
    shutil.rmtree(f"{mnt}/tree/d0/d1", ignore_errors=True)
    make_tree(f"{mnt}/tree/more", 9, 20)
    run([CAIRN, "sync", mnt])
    before = snapshot(f"{mnt}/tree")
    wait_for_dumps(cluster, mnt, 2, "master.log_kept")
    assert cluster.status()["backup_age_ms"] is not None
    cluster.kill("master")
    shutil.rmtree(os.path.join(cluster.dir, "master"))

    found = json.loads(rescue(cluster, "--json").stdout)
    assert found["logs_applied"] >= 2 and not found["logs_missed"] and not found["lost_and_found"], found
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
    assert uncached_snapshot(cluster, "tree") == before


def a_rescue_finds_what_an_import_has_missed(cluster):
    cluster.configure({"master": {"rescue": {"interval": '"1s"'}}})
    cluster.up()
    mnt = cluster.mount()
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    with open(f"{mnt}/later", "wb") as f:
        f.write(b"later")
    cluster.umount(mnt)
    cluster.kill("master")
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    import_into(cluster, dump)
    count = dumps_kept(cluster)
    cluster.up()
    wait_for("a backup of the imported state", lambda: dumps_kept(cluster) > count)
    cluster.kill("master")
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    partial = run([CAIRN, "rescue", "--directory", f"{cluster.folder}/partial", "--address", cluster.masters(),
                   "--server", addresses(cluster)["chunkserver-1"]]).stdout
    assert partial.count("was left out") == 2, partial
    found = json.loads(rescue(cluster, "--json").stdout)
    assert [chunk["length"] for chunk in found["lost_and_found"]] == [5], found
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))


def a_chunkserver_is_lost_with_the_masters(cluster):
    cluster.up()
    mnt = cluster.mount()
    make_tree(f"{mnt}/tree", 7, 30)
    run([CAIRN, "sync", mnt])
    before = snapshot(f"{mnt}/tree")
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    import_into(cluster, dump)
    for name in ("master", "chunkserver-1", "chunkserver-2"):
        cluster.start(name)

    def lost():
        """Servers that `cairn status` suggests to remove, because they have been down for a while."""
        status = cluster.status()
        return [s["server"] for s in status["servers"] if any(f"cairn server remove {s['server']}" in w and "lost for good" in w and
                                                              "has been down" in w for w in status["warnings"])]

    gone, = wait_for("the lost one to be named", lambda: len(servers := lost()) == 1 and servers)
    assert not check_of(cluster)["settled"], "a replica may be on a server that has not been heard"
    assert any("waiting for" in w for w in cluster.status()["warnings"]), cluster.status()["warnings"]
    run([CAIRN, "server", "remove", gone, "--force", "--master", cluster.masters()])
    wait_for("the others to be enough", lambda: restore_finished(cluster))
    mnt = cluster.mount("again")
    assert snapshot(f"{mnt}/tree") == before
    cluster.umount(mnt)


def newer_data_that_returns_late_is_not_given_up_unasked(cluster):
    cluster.up()
    mnt = cluster.mount()
    store(f"{mnt}/file", b"old")
    run([CAIRN, "sync", mnt])
    wait_for("the chunk to be sealed", lambda: healthy(cluster))
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    late = [s["server"] for s in cluster.status()["servers"] if s["address"] != addresses(cluster)["chunkserver-3"]]
    cluster.kill("chunkserver-3")
    store(f"{mnt}/file", b"new", "r+b")
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    import_into(cluster, dump)
    for name in ("master", "chunkserver-3"):
        cluster.start(name)
    for server in late:
        remove = [CAIRN, "server", "remove", server, "--force", "--master", cluster.masters()]
        wait_for("the removal", lambda remove=remove: run(remove, check=False).returncode == 0)
    wait_for("one chunkserver to be enough", lambda: restore_finished(cluster))
    cluster.up()
    wait_for("the newer copies to be reported", lambda: check_of(cluster)["stale_replicas"] >= 2)
    refused = metadata("accept", "--master", cluster.masters(), check=False)
    assert refused.returncode == 1 and "newer data" in refused.stdout, refused.stdout
    assert any("newer data" in w for w in cluster.status()["warnings"])
    assert cluster.status()["chunks"]["at_risk"] == 1, "repair must not replace the newer copies"
    store(f"{cluster.mount()}/file", b"given up")
    wait_for("the acceptance", lambda: metadata("accept", "--master", cluster.masters(), check=False).returncode == 0)


if __name__ == "__main__":
    main([all_masters_lost_last_export_at_hand, a_chunkserver_is_lost_with_the_masters, mounts_live_through_several_recoveries_from_one_export,
          a_damaged_export_is_refused_and_nothing_is_made, every_master_and_every_export_lost, a_rescue_finds_what_an_import_has_missed,
          a_rescue_follows_later_writes, newer_data_that_returns_late_is_not_given_up_unasked],
         only_by_name=[a_large_cluster_is_rescued_from_a_dump_and_the_log, mounts_live_through_five_recoveries])
