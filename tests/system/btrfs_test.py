"""A chunkserver on Btrfs, where a hole frees nothing while the file uses any part of the extent around it."""

import os
import shutil
import sys

from local_cluster import CAIRN, main, run, wait_for
from support.filling import MIB, SETTINGS, check_file, write_file
from support.tree_tools import cairn_json

FILES = 128  # space is then short enough to clean the segment that is still being filled


def deleting_every_second_file_frees_half_of_the_space(cluster):
    cluster.chunkservers = 1
    cluster.configure({**SETTINGS, "master": {"cluster": {"delete_grace": '"1s"', "default_goal": "1"}}})
    cluster.give_disk("chunkserver-1", "300m", "btrfs")
    cluster.up()
    wait_for("the disk below Btrfs, which SMART needs",
             lambda: any(disk["device"].startswith("loop") for disk in cairn_json("server", "disks", "--master", cluster.masters())))
    mnt = cluster.mount()
    for i in range(FILES):
        assert write_file(f"{mnt}/{i}", i, 1) == 0
    run([CAIRN, "clone", f"{mnt}/1", f"{mnt}/clone"])
    with open(f"{mnt}/clone", "ab") as f:  # its own chunk shares blocks, so the segment cannot be moved
        f.write(b"more")
    run([CAIRN, "sync", mnt])
    free = shutil.disk_usage(cluster.disks[0]).free
    for i in range(0, FILES, 2):
        os.unlink(f"{mnt}/{i}")
    wait_for("Btrfs to have the space again", lambda: shutil.disk_usage(cluster.disks[0]).free > free + FILES * MIB // 3)
    for i in range(1, FILES, 2):
        check_file(f"{mnt}/{i}", i, 1)
    cluster.umount(mnt)


if __name__ == "__main__":
    if shutil.which("modprobe"):
        run(["modprobe", "btrfs"], check=False)
    with open("/proc/filesystems") as known:
        if "btrfs" not in known.read().split() or not shutil.which("mkfs.btrfs"):
            print("not tested: needs a kernel with Btrfs, and mkfs.btrfs", flush=True)
            sys.exit(77)
    main([deleting_every_second_file_frees_half_of_the_space])
