"""Disks that fail, lose power or are missing, with real filesystems."""

import contextlib
import os
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for
from support.disks import Disk, disks

ATTRIBUTES = ["user.one", "user.two", "user.three", "user.four"]
LONG = b"x" * 50_000  # more than a page, so that the next write also writes the rest of its last page to the disk


def add_directory(cluster):
    """Gives the first chunkserver a second data directory, and returns both."""
    config, second = os.path.join(cluster.dir, "config", "chunkserver-1.toml"), os.path.join(cluster.dir, "second")
    with open(config) as f:
        text = f.read()
    first = os.path.join(cluster.dir, "chunks-1")
    assert f'"{first}"' in text
    with open(config, "w") as f:
        f.write(text.replace(f'"{first}"', f'"{first}", "{second}"'))
    os.makedirs(second)
    return first, second


def write_synced(path, data):
    with open(path, "wb", buffering=0) as f:
        f.write(data)
        os.fsync(f.fileno())


def use_up_inodes(folder):
    with contextlib.suppress(OSError):
        while True:
            tempfile.mkdtemp(dir=folder)


def damage(folder, data):
    """Changes a bit where the data directory stores these bytes. Returns False if it does not have them."""
    for segment in Path(folder).glob("log/*.log"):
        if (offset := segment.read_bytes().find(data[:100])) >= 0:
            with open(segment, "r+b", buffering=0) as f:
                os.pwrite(f.fileno(), bytes([data[0] ^ 1]), offset)
            return True
    return False


def names_outlive_a_failed_sync_and_then_a_loss_of_power(cluster):
    """After a failed sync, Linux still returns pages that the disk does not have, and never writes them again. The
    next start of the master must not rely on them, or the next power failure would lose everything after them."""
    cluster.configure({})
    disk = Disk(cluster.folder, os.path.join(cluster.dir, "master"))
    background = ThreadPoolExecutor()
    try:
        cluster.up()
        mnt = cluster.mount(options=f"master_timeout={PATIENCE}")
        os.mkdir(f"{mnt}/before")
        for attribute in ATTRIBUTES:  # several times, because the failure may hit different log entries
            master = cluster.pid("master")
            with disk.failing():
                change = background.submit(os.setxattr, f"{mnt}/before", attribute, LONG)
                wait_for("the failed sync", lambda: not cluster.programs()["master"]["running"])
                wait_ended("the master", master)
            if not disk.accepts_changes():
                disk.lose_power()
            cluster.start("master")
            change.result(timeout=PATIENCE)
        names = [f"after-{i}" for i in range(100)]
        for name in names:
            os.mkdir(f"{mnt}/{name}")
        cluster.kill("master")
        disk.lose_power()
        cluster.start("master")
        found = os.listdir(mnt)
        assert sorted(found) == sorted(["before", *names]), f"{len(names) + 1 - len(found)} of {len(names) + 1} are gone"
        for attribute in ATTRIBUTES:
            assert os.getxattr(f"{mnt}/before", attribute) == LONG, attribute
        cluster.umount(mnt)
    finally:
        with contextlib.suppress(AssertionError, ProcessLookupError):
            cluster.kill("master")  # otherwise its disk cannot be unmounted
        disk.clean()


def a_missing_disk_is_named_and_the_others_serve(cluster):
    cluster.configure({})
    first, second = add_directory(cluster)
    cluster.up()
    mnt = cluster.mount()
    for i in range(40):
        with open(f"{mnt}/{i}", "wb") as f:
            f.write(bytes([i]) * 200_000)
    cluster.umount(mnt)
    wait_for("a copy of each chunk on the two disks", lambda: sum(disks(cluster)[folder]["chunks"] for folder in (first, second)) >= 40)
    kept = disks(cluster)[first]["chunks"]
    assert 0 < kept < 40, f"{kept} chunks on the first disk"
    run([CAIRN, "local", "down", "--directory", cluster.dir])

    os.rename(second, f"{second}-unmounted")
    os.makedirs(second)  # the empty mount point of a disk that is not mounted
    cluster.up()
    wait_for("the missing disk to be named", lambda: any(second in w for w in cluster.status()["warnings"]))
    assert os.listdir(second) == [], "the empty mount point is used"
    mnt = cluster.mount()
    for i in range(40):
        with open(f"{mnt}/{i}", "rb") as f:
            assert f.read() == bytes([i]) * 200_000
    # Repair may have added chunks to it by now.
    wait_for("the chunks of the disk that is left", lambda: disks(cluster)[first]["chunks"] >= kept)
    assert disks(cluster)[second]["chunks"] == 0, "the chunks of the missing disk are counted"
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])

    os.rmdir(second)
    os.rename(f"{second}-unmounted", second)
    cluster.up()
    wait_for("all chunks to be healthy", lambda: cluster.status()["chunks"]["healthy"] == 40)


def a_disk_with_a_damaged_chunk_is_drained(cluster):
    cluster.configure({"chunkserver": {"store": {"scrub_rate": '"0"', "clean_rate": '"0"'}}})
    folders, data = add_directory(cluster), os.urandom(300_000)
    cluster.up()
    mnt = cluster.mount()
    write_synced(f"{mnt}/file", data)
    cluster.umount(mnt)
    damaged = wait_for("a copy", lambda: next((folder for folder in folders if damage(folder, data)), None))
    run([CAIRN, "server", "drain", disks(cluster)[damaged]["server"], "--disk", damaged, "--master", cluster.masters()])
    wait_for("the end of the drain", lambda: disks(cluster)[damaged]["state"] == "empty")


def synced_data_outlives_a_rotation_of_the_log_files(cluster):
    cluster.up()
    mnt, data = cluster.mount(), os.urandom(300_000)
    write_synced(f"{mnt}/before", data)
    for log in list(Path(cluster.dir).glob("chunks-*/*/*.log")):
        shutil.copy(log, f"{log}.copy")
        os.link(log, f"{log}.1")
        os.rename(f"{log}.copy", log)
    write_synced(f"{mnt}/after", data)
    cluster.umount(mnt)
    for number in 1, 2, 3:
        cluster.kill(f"chunkserver-{number}")
    cluster.up()
    assert Path(cluster.mount(), "after").read_bytes() == data


def a_directory_is_used_when_its_files_have_the_right_owner_again(cluster):
    cluster.configure({})
    _, second = add_directory(cluster)
    cluster.up()
    cluster.kill("chunkserver-1")
    os.chown(f"{second}/kv/CURRENT", 1, -1)
    probe = Path(second, "PROBE")
    probe.unlink(missing_ok=True)
    cluster.inside["chunkserver-1"] = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    cluster.start("chunkserver-1")
    for _ in range(2):
        wait_for("the next test of the directory", probe.exists)
        probe.unlink()
    wait_for("the failure", lambda: disks(cluster)[second]["state"] == "failed")
    os.chown(f"{second}/kv/CURRENT", 0, -1)
    wait_for("the directory to be used", lambda: disks(cluster)[second]["state"] == "ok")


def a_directory_that_was_too_full_to_open_is_used_when_it_has_space(cluster):
    cluster.configure({})
    _, second = add_directory(cluster)
    run(["mount", "-t", "tmpfs", "-o", "size=100m", "cairn-test", second])
    cluster.disks.append(second)
    cluster.up()
    cluster.kill("chunkserver-1")
    Path(second, "PROBE").write_text("an earlier probe")
    filler = Path(second, "filler")
    run(["dd", "if=/dev/zero", f"of={filler}", "bs=1M", "count=100"], check=False)
    cluster.start("chunkserver-1")
    log = Path(cluster.dir, "log", "chunkserver-1.log")
    wait_for("the first attempt to open the directory", lambda: "store_set.unusable" in log.read_text())
    os.truncate(filler, filler.stat().st_size - os.statvfs(second).f_bsize)  # enough for a probe, but not for LevelDB
    wait_for("a second attempt to open the directory", lambda: log.read_text().count("store_set.unusable") >= 2)
    filler.unlink()
    wait_for("the directory to be used", lambda: disks(cluster)[second]["state"] == "ok")


def a_disk_without_inodes_is_full_and_stays_in_use(cluster):
    cluster.configure({})
    folder, image = os.path.join(cluster.dir, "chunks-1"), os.path.join(cluster.folder, "image")
    run(["mkfs.ext4", "-q", "-N", "128", image, "1G"])
    run(["mount", "-o", "loop", image, folder])
    cluster.disks.append(folder)
    cluster.up()

    def fill():
        use_up_inodes(folder)
        return disks(cluster)[folder].get("free_bytes") == 0

    def saved_term():
        return Path(folder, "STATE").read_bytes()[9:17]

    wait_for("the disk to count as full", fill)
    term = saved_term()
    cluster.kill("master")
    cluster.start("master")
    wait_for("the new term", lambda: saved_term() != term)


def fsck_names_the_files_that_share_a_damaged_chunk(cluster):
    cluster.up()
    mnt, data = cluster.mount(), os.urandom(2 << 20)
    write_synced(f"{mnt}/original", data)
    for name in "one", "two":
        run([CAIRN, "clone", f"{mnt}/original", f"{mnt}/{name}"])
    write_synced(f"{mnt}/original", b"intact")
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    for number in 1, 2, 3:
        damage(f"{cluster.dir}/chunks-{number}", data)
    cluster.up()
    wait_for("the scrubs", lambda: cluster.status()["chunks"]["lost"] == 1)
    report = run([CAIRN, "fsck", "--master", cluster.masters()], check=False).stdout
    assert sorted(line.split(":")[0] for line in report.splitlines() if line.startswith("/")) == ["/one", "/two"], report
    assert "damaged copies" in report, report


def a_failed_copy_is_repeated_on_another_disk(cluster):
    cluster.configure({})
    first, second = add_directory(cluster)
    run(["mount", "-t", "tmpfs", "-o", "size=2G,nr_inodes=64", "cairn-test", second])
    cluster.disks.append(second)
    cluster.up()

    def server(command, *arguments):
        run([CAIRN, "server", command, disks(cluster)[first]["server"], *arguments, "--master", cluster.masters()])

    server("drain", "--disk", first)
    server("maintenance", "1h")
    mnt = cluster.mount()
    write_synced(f"{mnt}/file", os.urandom(300_000))
    cluster.umount(mnt)
    use_up_inodes(second)
    server("maintenance", "0")
    wait_for("a copy to fail", lambda: " copy.failed " in cluster.log_text())
    server("undrain", "--disk", first)
    run(["mount", "-o", "remount,size=64M", second])
    wait_for("the repair", lambda: cluster.status()["chunks"]["under_goal"] == 0)


if __name__ == "__main__":
    main([a_missing_disk_is_named_and_the_others_serve, names_outlive_a_failed_sync_and_then_a_loss_of_power,
          a_disk_with_a_damaged_chunk_is_drained,
          synced_data_outlives_a_rotation_of_the_log_files,
          a_directory_is_used_when_its_files_have_the_right_owner_again,
          a_directory_that_was_too_full_to_open_is_used_when_it_has_space,
          a_disk_without_inodes_is_full_and_stays_in_use,
          fsck_names_the_files_that_share_a_damaged_chunk,
          a_failed_copy_is_repeated_on_another_disk])
