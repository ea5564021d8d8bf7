"""Each disk of a chunkserver can have its own labels. A disk that is moved to another chunkserver, or gets other
labels, keeps its chunks: files with a single copy can be read from it."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import time

from local_cluster import CAIRN, main, run, wait_ended, wait_for, wait_for_data
from support.disks import Disk, disks
from support.upkeep import KIB, MIB, content, start_and_wait, use_directories, was_avoided

FILES = {f"f{i}": size for i, size in enumerate([1, 5000, 300 * KIB, 3 * MIB] * 8)}


def stop(cluster, name):
    pid = cluster.pid(name)
    cluster.signal(name, signal.SIGTERM)
    wait_ended(name, pid)


def use(cluster, name, folders, labels=()):
    """Takes effect at the next start."""
    use_directories(cluster, name, folders)
    config = os.path.join(cluster.dir, "config", name + ".toml")
    with open(config) as f:
        text = re.sub(r"(?m)^labels = .*\n", "", f.read())
    if labels:
        text = text.replace("[store]\n", f"[store]\nlabels = {json.dumps(labels)}\n")
    with open(config, "w") as f:
        f.write(text)


def new_folders(cluster, *names):
    folders = [os.path.join(cluster.folder, name) for name in names]
    for folder in folders:
        os.mkdir(folder)
    return folders


def places(path):
    info = json.loads(run([CAIRN, "info", path, "--json"]).stdout)
    return {replica["address"] for chunk in info["chunks"] for replica in chunk["replicas"]}


def a_file_lies_on_the_disks_with_its_label(cluster):
    cluster.configure({"master": {"chunks": {"server_dead": '"10min"'}}})  # a busy machine must not change the placement
    for i in (1, 2, 3):
        slow, fast = new_folders(cluster, f"slow{i}", f"fast{i}")
        use(cluster, f"chunkserver-{i}", [slow, fast], [f"{fast}=flash"])
    cluster.up()
    mnt = cluster.mount()
    wait_for("a chunkserver for each kind", lambda: sum(s["alive"] for s in cluster.status()["servers"]) == 6)
    flash = {s["address"] for s in cluster.status()["servers"] if s["labels"] == ["flash"]}
    assert len(flash) == 3, cluster.status()["servers"]
    assert run([CAIRN, "status", "--master", cluster.masters()], check=False).stdout.count("  flash") == 3
    os.mkdir(f"{mnt}/d")
    os.mkdir(f"{mnt}/all")
    run([CAIRN, "goal", "set", f"{mnt}/all", "2"])
    run([CAIRN, "goal", "set", f"{mnt}/d", "2@flash"])
    # All six share one filesystem, and each learns its share with its next heartbeat.
    wait_for("df of a label to count its three disks", lambda: 0.45 < os.statvfs(f"{mnt}/d").f_blocks / os.statvfs(f"{mnt}/all").f_blocks < 0.55)
    for name in ("d/new", "old"):
        with open(f"{mnt}/{name}", "wb") as f:
            f.write(content(name, MIB))
    run([CAIRN, "sync", mnt])
    assert places(f"{mnt}/d/new") < flash or was_avoided(cluster, mnt)
    run([CAIRN, "goal", "set", f"{mnt}/old", "3@flash"])
    wait_for("the file to move", lambda: places(f"{mnt}/old") == flash)
    wait_for("the disks to say so", lambda: all(disks(cluster)[os.path.join(cluster.folder, f"fast{i}")]["chunks"] for i in (1, 2, 3)))


def check_all(cluster, mnt):
    """Call it when every server has reported its chunks."""
    def none_lost():
        status = cluster.status()
        return status["chunks"]["lost"] == 0 and status["chunks"]["at_risk"] == 0 and not unreadable(mnt)

    wait_for_data("every file to be there", none_lost)


def write_files(mnt):
    for name, size in FILES.items():
        with open(f"{mnt}/d/{name}", "wb") as f:
            f.write(content(name, size))
    run([CAIRN, "sync", mnt])


def unreadable(mnt):
    wrong = []
    for name, size in FILES.items():
        try:
            with open(f"{mnt}/d/{name}", "rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                assert f.read() == content(name, size), f"{name}: wrong bytes"
        except OSError as error:
            wrong.append((name, error))
    return wrong


def a_disk_is_known_wherever_it_is(cluster):
    cluster.configure({})
    stays, moves, own = new_folders(cluster, "stays", "moves", "own")
    use(cluster, "chunkserver-1", [stays, moves])
    use(cluster, "chunkserver-2", [own])
    cluster.up()
    stop(cluster, "chunkserver-3")
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/d")
    run([CAIRN, "goal", "set", f"{mnt}/d", "1"])
    write_files(mnt)
    more = itertools.count()

    def some_on_each():
        """The masters choose the server for several new chunks together, so it can take a few attempts."""
        for _ in range(30):
            with open(f"{mnt}/d/more{next(more)}", "wb") as f:
                f.write(b"x" * 5000)
        run([CAIRN, "sync", mnt])
        return all(disks(cluster)[folder]["chunks"] > 2 for folder in (stays, moves))

    wait_for("chunks on each disk", some_on_each)
    cluster.umount(mnt)  # so that reads do not come from its cache

    print("        to a machine without others, while its server goes on", flush=True)
    stop(cluster, "chunkserver-1")
    use(cluster, "chunkserver-1", [stays])
    start_and_wait(cluster, "chunkserver-1")
    wait_for("its disk to be in use", lambda: disks(cluster)[stays]["state"] == "ok")
    use(cluster, "chunkserver-3", [moves])
    cluster.start("chunkserver-3")
    mnt = cluster.mount()
    check_all(cluster, mnt)
    cluster.umount(mnt)

    print("        to a server with a disk of its own", flush=True)
    stop(cluster, "chunkserver-3")
    stop(cluster, "chunkserver-2")
    use(cluster, "chunkserver-2", [own, moves])
    cluster.start("chunkserver-2")
    mnt = cluster.mount()
    check_all(cluster, mnt)

    print("        it gets a label, while its files are read", flush=True)
    stop(cluster, "chunkserver-2")
    use(cluster, "chunkserver-2", [own, moves], [f"{moves}=flash"])
    cluster.start("chunkserver-2")
    check_all(cluster, mnt)
    wait_for("the label", lambda: any(s["alive"] and s["labels"] == ["flash"] for s in cluster.status()["servers"]))

    print("        a copy of it takes nothing away", flush=True)
    stop(cluster, "chunkserver-2")
    copied = f"{moves}-copied"
    shutil.copytree(moves, copied)
    cluster.start("chunkserver-2")
    check_all(cluster, mnt)
    use(cluster, "chunkserver-3", [copied])
    cluster.start("chunkserver-3")
    wait_for("it to have said what it has", lambda: disks(cluster)[copied]["chunks"])
    stop(cluster, "chunkserver-3")
    check_all(cluster, mnt)


def only_copies_on(cluster, folders):
    """Returns a mount whose files are only in these directories, which belong to the only chunkserver."""
    use(cluster, "chunkserver-1", folders)
    cluster.up()
    for name in ("chunkserver-2", "chunkserver-3"):
        stop(cluster, name)
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/d")
    run([CAIRN, "goal", "set", f"{mnt}/d", "1"])
    write_files(mnt)
    return mnt


def files_are_back_with_the_disk_that_was_not_mounted(cluster):
    """Including files with a single copy."""
    cluster.configure({})
    stays, away = new_folders(cluster, "stays", "away")
    cluster.umount(only_copies_on(cluster, [stays, away]))
    stop(cluster, "chunkserver-1")
    os.rename(away, f"{away}-unmounted")
    cluster.start("chunkserver-1")
    wait_for("the disk to be missed", lambda: disks(cluster)[away]["state"] == "failed")
    wait_for("the loss", lambda: cluster.status()["chunks"]["lost"] > 0)
    shutil.copytree(stays, away)  # a copy of another disk: the server would not start with it
    time.sleep(12)  # the server looks for returned disks every 10 s
    assert disks(cluster)[stays]["state"] == "ok" and disks(cluster)[away]["state"] == "failed"
    with open(os.path.join(cluster.dir, "log", "chunkserver-1.log")) as f:
        assert "starts_again" not in f.read()
    shutil.rmtree(away)
    os.rename(f"{away}-unmounted", away)
    wait_for("the disk to be taken up", lambda: disks(cluster)[away]["state"] == "ok")
    check_all(cluster, cluster.mount())


def files_are_back_with_the_disk_that_had_failed(cluster):
    """One of several disks of a chunkserver, with the only copies of some files."""
    cluster.configure({})
    stays, = new_folders(cluster, "stays")
    disk = Disk(cluster.folder, os.path.join(cluster.folder, "fails"))
    fails = os.path.join(disk.place, "cairn")
    os.mkdir(fails)
    try:
        mnt = only_copies_on(cluster, [stays, fails])
        wait_for("chunks on it", lambda: disks(cluster)[fails]["chunks"] > 2)
        with disk.failing():
            for i in range(20):  # some of them are on the failed disk
                with contextlib.suppress(OSError), open(f"{mnt}/d/more{i}", "wb") as f:
                    f.write(bytes(100000))
            wait_for("the disk to be left out", lambda: disks(cluster)[fails]["state"] == "failed")
            wait_for("the loss", lambda: cluster.status()["chunks"]["lost"] > 0)
            cluster.kill("chunkserver-1")
            disk.detach()
        disk.attach()
        run(["mount", disk.loop, disk.place])
        cluster.start("chunkserver-1")
        check_all(cluster, mnt)
    finally:
        with contextlib.suppress(AssertionError):
            cluster.kill("chunkserver-1")
        disk.clean()


def the_indexes_of_hard_disks_move_to_flash(cluster):
    cluster.configure({})
    first, second, solid, flash = new_folders(cluster, "first", "second", "solid", "flash")
    cluster.umount(only_copies_on(cluster, [first, second, solid]))
    cluster.kill("chunkserver-1")
    kinds = json.dumps([f"{first}=hdd", f"{second}=hdd", f"{solid}=flash"])
    config = pathlib.Path(cluster.dir, "config", "chunkserver-1.toml")
    config.write_text(config.read_text().replace("[store]\n", f'[store]\nkinds = {kinds}\nindex = "{flash}/"\n'))
    cluster.start("chunkserver-1")
    wait_for("the new place", lambda: all(f"index in {flash}/" in disks(cluster)[one].get("reason", "") for one in (first, second)))
    assert [disks(cluster)[one]["kind"] for one in (first, solid)] == ["hdd", "flash"]
    assert [os.path.exists(f"{one}/kv") for one in (first, second, solid)] == [False, False, True]
    mnt = cluster.mount()
    check_all(cluster, mnt)
    write_files(mnt)

    stop(cluster, "chunkserver-1")
    os.rename(flash, f"{flash}-unmounted")
    cluster.start("chunkserver-1")
    wait_for("the index to be missed", lambda: disks(cluster)[first]["state"] == "failed")
    assert "Mount its disk" in disks(cluster)[first]["reason"]
    os.rename(f"{flash}-unmounted", flash)
    wait_for("the disks to be taken up", lambda: all(disks(cluster)[one]["state"] == "ok" for one in (first, second)))
    check_all(cluster, mnt)


if __name__ == "__main__":
    main([the_indexes_of_hard_disks_move_to_flash, files_are_back_with_the_disk_that_had_failed, files_are_back_with_the_disk_that_was_not_mounted,
          a_file_lies_on_the_disks_with_its_label, a_disk_is_known_wherever_it_is])
