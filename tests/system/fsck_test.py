"""cairn fsck finds nothing after real work with faults. It finds and repairs the errors of a damaged metadata dump,
and mounts then show the correct state."""

import fcntl
import json
import multiprocessing
import os
import shutil

from local_cluster import BIN, CAIRN, PATIENCE, main, run, wait_for
from support.dumps import content, import_into, make_tree, metadata, restore_finished, snapshot

DAMAGE = os.path.join(BIN, "..", "tests", "damage_dump")


def fsck(cluster, *words):
    """Returns the exit status and the JSON report."""
    done = run([CAIRN, "fsck", "--master", cluster.masters(), "--json", *words], check=False)
    assert done.returncode in (0, 1, 4, 8), done.stdout
    return done.returncode, json.loads(done.stdout.splitlines()[-1])


def clean(cluster):
    def checked():
        """Status 8: a chunkserver could not be asked, because it is starting or slow."""
        status, report = fsck(cluster)
        return (status != 8 or report.get("errors")) and (status, report)

    status, report = wait_for("a check of all chunkservers", checked)
    assert status == 0 and report["errors"] == 0, [f for f in report["findings"] if f["error"]][:10]
    return report


def nothing_is_found_while_programs_work_and_servers_die(cluster):
    cluster.up()
    mnt = cluster.mount()
    # A process, because a command that this one starts would close the worker's files, which waits for the servers.
    forked = multiprocessing.get_context("fork")
    stop, trees = forked.Event(), forked.Value("i", 0)

    def work():
        while not stop.is_set():
            tree = f"{mnt}/tree-{trees.value}"
            make_tree(tree, trees.value, 60)
            if trees.value % 2:
                shutil.rmtree(tree)
            trees.value += 1

    def two_more_trees():
        done = trees.value
        wait_for("the work to go on", lambda: trees.value > done + 1 or not worker.is_alive())

    worker = forked.Process(target=work, daemon=True)
    worker.start()
    try:
        # A file that is open without a name, and a locked one.
        unlinked = open(f"{mnt}/unlinked", "wb")
        unlinked.write(b"u" * 100_000)
        unlinked.flush()
        os.unlink(f"{mnt}/unlinked")
        locked = open(f"{mnt}/locked", "wb")
        fcntl.flock(locked, fcntl.LOCK_EX)
        two_more_trees()
        clean(cluster)
        for name in ("chunkserver-2", "master"):
            cluster.kill(name)
            cluster.start(name)
            two_more_trees()
            clean(cluster)
    finally:
        stop.set()
        worker.join(PATIENCE)
    assert worker.exitcode == 0, "the work failed"
    unlinked.close()
    locked.close()
    run([CAIRN, "sync", mnt])
    # The same with a metadata dump, without a cluster.
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    done = run([CAIRN, "fsck", "--file", dump])
    assert "no errors" in done.stdout and done.stdout.count("\n") == 1, done.stdout
    assert f"cluster {cluster.status()['cluster']}: " in done.stdout, done.stdout
    for _ in range(5):  # more than the dumps that may be in progress
        report = clean(cluster)
    assert report["chunks"] > 100, report
    cluster.kill("chunkserver-3")
    assert fsck(cluster)[0] == 8, "one chunkserver could not be asked"


def damage_is_found_and_repaired_under_a_mount(cluster):
    cluster.up()
    mnt = cluster.mount()
    make_tree(f"{mnt}/tree", 1, 40)
    for name in ("links", "lost", "unnamed", "hole"):
        with open(f"{mnt}/{name}", "wb") as f:
            f.write(content(name, 150_000))
    run([CAIRN, "sync", mnt])
    before = snapshot(f"{mnt}/tree")
    inode = {name: os.stat(f"{mnt}/{name}").st_ino for name in ("links", "lost", "unnamed", "hole")}
    dump = os.path.join(cluster.folder, "dump")
    metadata("dump", dump, "--master", cluster.masters())
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])

    run([DAMAGE, dump, dump + ".bad", f"links={inode['links']},7", f"no-inode={inode['lost']}", "no-name=1,unnamed",
         f"no-place={inode['hole']},0"])
    looked = run([CAIRN, "fsck", "--file", dump + ".bad"], check=False)
    missing = run([CAIRN, "fsck", "--file", dump + ".none"], check=False)
    assert missing.returncode == 8, "it could not look"
    assert looked.returncode == 4 and "/links: link count 7, expected 1" in looked.stdout, looked.stdout
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    import_into(cluster, dump + ".bad")
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
    metadata("accept", "--master", cluster.masters())

    mnt = cluster.mount("again")
    assert os.stat(f"{mnt}/links").st_nlink == 7
    assert not os.path.exists(f"{mnt}/lost") and not os.path.exists(f"{mnt}/unnamed")
    with open(f"{mnt}/hole", "rb") as f:
        assert f.read() == bytes(150_000), "its chunk has lost its place"

    status, report = fsck(cluster)
    assert status == 4 and report["repaired"] == 0, report
    assert {"link-count", "inode-missing", "unnamed", "loose-chunk"} <= {f["what"] for f in report["findings"]}, report
    assert os.stat(f"{mnt}/links").st_nlink == 7, "a look changes nothing"
    status, report = fsck(cluster, "--repair")
    assert status == 1 and report["errors"] == 0 and report["repaired"] >= 4, report

    # A mount from before the repair shows the result.
    assert os.stat(f"{mnt}/links").st_nlink == 1
    for name, path in (("links", "links"), ("lost", "lost"), ("unnamed", f"lost+found/inode-{inode['unnamed']}"), ("hole", "hole")):
        with open(f"{mnt}/{path}", "rb") as f:
            assert f.read() == content(name, 150_000), name
    assert snapshot(f"{mnt}/tree") == before
    assert sorted(os.listdir(mnt)) == ["hole", "links", "lost", "lost+found", "tree"]
    make_tree(f"{mnt}/new", 2, 10)
    clean(cluster)


if __name__ == "__main__":
    main([nothing_is_found_while_programs_work_and_servers_die, damage_is_found_and_repaired_under_a_mount])
