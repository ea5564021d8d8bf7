"""The memory for files that a mount has seen is limited by -o cache."""

import os

from local_cluster import main, wait_for

FILES = 2000
BOUND = 1024  # entries: the limit for 1 MiB
KEPT = ("cairn_fuse_inodes_known", "cairn_client_inodes", "cairn_client_names", "cairn_client_attributes", "cairn_client_leases")


def kernel():
    return tuple(int(part) for part in os.uname().release.split(".")[:2])


def a_walk_over_many_files_leaves_only_what_fits(cluster):
    cluster.up()
    mnt = cluster.mount(options="cache=1MiB")
    names = [f"{mnt}/d{i // 100}/f{i}" for i in range(FILES)]
    held = None
    for name in names:
        os.makedirs(os.path.dirname(name), exist_ok=True)
        with open(name, "w") as f:
            f.write(name)
        held = held or open(name)  # stays open
    for name in names:
        os.stat(name)
    assert cluster.metrics(mnt)["cairn_client_cache_entries_max"] == BOUND
    # Before 6.18, the kernel cannot be asked to release inodes, and the mount keeps its data about those that were
    # open.
    bounded = KEPT if kernel() >= (6, 18) else KEPT[2:]
    # Leases are returned after 10 s.
    wait_for("the rest to be forgotten", lambda: all(cluster.metrics(mnt)[name] <= BOUND * 1.1 for name in bounded))
    assert held.read() == names[0]
    held.close()
    for name in names[::50]:
        with open(name) as f:
            assert f.read() == name
    cluster.umount(mnt)


if __name__ == "__main__":
    main([a_walk_over_many_files_leaves_only_what_fits])
