"""Directories as programs see them: removed ones that are still open, and listings while entries are added and
removed. Where a local directory behaves the same, both are tested and must agree."""

import ctypes
import os
import tempfile

from local_cluster import CAIRN, main, run, wait_for_data
from support.system_calls import LIBC, outcome, same_as_locally


def removed_directories(folder, elsewhere=None):
    """Results of calls on a removed directory that is still open. `elsewhere`: the path through which it is removed."""
    out = []
    with open(f"{folder}/file", "w"):
        pass
    for used in (False, True):
        os.mkdir(f"{folder}/gone")
        fd = os.open(f"{folder}/gone", os.O_RDONLY)
        if used:
            os.mkdir("made", dir_fd=fd)
            os.rmdir("made", dir_fd=fd)
        os.rmdir(f"{elsewhere or folder}/gone")
        out += [os.fstat(fd).st_nlink, os.stat(".", dir_fd=fd).st_nlink, os.stat("..", dir_fd=fd).st_ino == os.stat(folder).st_ino,
                outcome(os.listdir, fd), outcome(os.stat, "x", dir_fd=fd), outcome(os.mkdir, "x", dir_fd=fd), outcome(os.rmdir, "x", dir_fd=fd),
                outcome(os.open, "x", os.O_CREAT | os.O_WRONLY, dir_fd=fd), outcome(os.symlink, "t", "x", dir_fd=fd),
                outcome(os.link, f"{folder}/file", "x", dst_dir_fd=fd), outcome(os.rename, f"{folder}/file", "x", dst_dir_fd=fd),
                os.fstatvfs(fd).f_bsize > 0, outcome(os.fsync, fd), os.path.exists(f"{folder}/file")]
        os.close(fd)
    return out


def directories_outlive_their_names(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    same_as_locally(one, removed_directories)
    os.mkdir(f"{one}/elsewhere")
    with tempfile.TemporaryDirectory(prefix="cairn-api-") as local:
        assert removed_directories(local) == removed_directories(f"{one}/elsewhere", f"{two}/elsewhere")


def wait_until_stale(directory):
    """The masters recall a deleted snapshot in the background. Until then, a mount may list it from its cache."""
    def is_stale():
        found = outcome(os.listdir, directory)
        assert found == "ESTALE" or (isinstance(found, list) and found), found
        return found == "ESTALE"

    wait_for_data("ESTALE", is_stale)


def lost_directories_do_not_look_empty(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    os.makedirs(f"{one}/tree/many")
    os.makedirs(f"{one}/volume/data")
    for i in range(2100):  # more than a mount reads ahead
        os.mknod(f"{one}/tree/many/{i:0100}")
    run([CAIRN, "snapshot", "create", f"{one}/tree", "old"])
    snapshot, volume = cluster.mount("snapshot", "ro,subdir=tree/.snapshots/old"), cluster.mount("volume", "subdir=volume")
    assert os.listdir(snapshot) == ["many"] and os.listdir(volume) == ["data"]
    held = [os.open(f"{mount}/tree/.snapshots/{path}", os.O_RDONLY) for mount in (one, two) for path in ("", "old", "old/many")]
    with os.scandir(f"{two}/tree/.snapshots/old/many") as half_read:
        next(half_read)
        run([CAIRN, "snapshot", "delete", f"{one}/tree", "old"])
        assert outcome(list, half_read) == "ESTALE"
    for fd in held:
        wait_until_stale(fd)
        assert outcome(os.stat, "name", dir_fd=fd) == "ESTALE"
        os.close(fd)
    assert outcome(os.stat, f"{two}/tree/.snapshots/old") == "ENOENT"
    run(["rm", "-r", f"{one}/volume"])
    for mount in (snapshot, volume):
        wait_until_stale(mount)
        cluster.umount(mount)


class Dirent(ctypes.Structure):
    _fields_ = [("ino", ctypes.c_uint64), ("off", ctypes.c_int64), ("reclen", ctypes.c_ushort), ("type", ctypes.c_ubyte),
                ("name", ctypes.c_char * 256)]


LIBC.opendir.restype = LIBC.readdir.restype = ctypes.c_void_p
LIBC.readdir.argtypes = LIBC.closedir.argtypes = LIBC.telldir.argtypes = LIBC.rewinddir.argtypes = [ctypes.c_void_p]
LIBC.telldir.restype = ctypes.c_long
LIBC.seekdir.argtypes = [ctypes.c_void_p, ctypes.c_long]


def next_names(stream, count=1 << 30):
    """[(name, offset after it)], without "." and ".."."""
    out = []
    while len(out) < count and (entry := LIBC.readdir(stream)):
        name = Dirent.from_address(entry).name.decode()
        if name not in (".", ".."):
            out.append((name, LIBC.telldir(stream)))
    return out


def offsets_stay(cluster, count):
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    os.mkdir(f"{mnt}/d")
    for i in range(count):
        os.mknod(f"{mnt}/d/{i}")
    stream = LIBC.opendir(f"{mnt}/d".encode())
    before = next_names(stream)
    assert len({offset for _, offset in before}) == count and {name for name, _ in before} == {str(i) for i in range(count)}
    # Remove some entries, including ones whose offsets were returned, and add new ones.
    step = max(7, count // 1000)
    gone = {name for name, _ in before[::step]}
    for name in gone:
        os.unlink(f"{other}/d/{name}")
    for i in range(50):
        os.mknod(f"{other}/d/new{i}")
    for place in (0, step, count // 2 // step * step, count // 2, count - 2):
        LIBC.seekdir(stream, before[place][1])
        rest = [name for name, _ in next_names(stream)]
        expected = [name for name, _ in before[place + 1:] if name not in gone]
        assert rest == expected, f"after {place}"  # the listing ends where the directory ended when it was opened
    LIBC.rewinddir(stream)
    assert {f"new{i}" for i in range(50)} <= {name for name, _ in next_names(stream)}
    LIBC.closedir(stream)


def directory_offsets_stay_while_entries_come_and_go(cluster):
    offsets_stay(cluster, 1500)


def those_of_a_hundred_thousand_entries_too(cluster):
    offsets_stay(cluster, 100_000)


def make_files(folder, names):
    os.mkdir(folder)
    for name in names:
        os.mknod(f"{folder}/{name}")


def a_listing_ends_while_the_directory_grows(cluster):
    """For each listed entry, a file is created, alternately on this mount and the other."""
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    count = 1200  # more than the mount reads at a time
    make_files(f"{mnt}/d", range(count))
    seen = []
    for entry in os.scandir(f"{mnt}/d"):
        seen.append(entry.name)
        assert len(seen) <= count, "it does not end"
        os.mknod(f"{(mnt, other)[len(seen) % 2]}/d/new{len(seen)}")
    assert sorted(seen, key=int) == [str(i) for i in range(count)]
    assert len(os.listdir(other + "/d")) == 2 * count


def what_is_renamed_while_it_is_listed_is_seen_once(cluster):
    """Renames to names before and after the listing's position, also when another master takes over in the middle."""
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    count = 1200
    for where in (mnt, other):
        make_files(f"{mnt}/d", range(count))
        seen, left = [], set(range(count))

        def rename(number):
            if number in left:
                left.remove(number)
                os.rename(f"{where}/d/{number}", f"{where}/d/{number}.x")

        for entry in os.scandir(f"{mnt}/d"):
            seen.append(int(entry.name.removesuffix(".x")))
            assert len(seen) <= count, "it does not end"
            rename(seen[-1])
            rename(count - 1 - seen[-1])
            if len(seen) == 100:
                cluster.restart_leader()
        assert sorted(seen) == list(range(count))
        for name in os.listdir(f"{mnt}/d"):
            os.unlink(f"{mnt}/d/{name}")
        os.rmdir(f"{mnt}/d")


if __name__ == "__main__":
    main([directories_outlive_their_names, directory_offsets_stay_while_entries_come_and_go, a_listing_ends_while_the_directory_grows,
          what_is_renamed_while_it_is_listed_is_seen_once, lost_directories_do_not_look_empty],
         only_by_name=[those_of_a_hundred_thousand_entries_too], masters=3)
