"""Filesystems that are mounted inside a mount stay mounted, and cached files stay cached, whatever other mounts do
nearby."""

import contextlib
import errno
import fcntl
import os
import signal

from local_cluster import CAIRN, main, run, wait_for_data
from support.tree_tools import MIB, fails, read, tmpfs_on, write


def change_neighbors(writer, reader, name):
    """The writer gets the exclusive lease of directories whose names the reader has cached."""
    for job in range(3):
        directory = f"{name}{job}"
        os.mkdir(f"{writer}/{directory}")
        for number in range(10):
            write(f"{writer}/{directory}/{number}", b"")
            if number == 0:
                run(["ls", "-l", f"{reader}/{directory}"])


def a_submount_survives_others(cluster, options=""):
    cluster.up()
    other, mount = cluster.mount("other"), cluster.mount("mnt", options)
    os.makedirs(f"{other}/home/private")
    os.makedirs(f"{other}/full/inside")
    os.mknod(f"{other}/lock")

    def fail_to_remove():
        with fails(errno.ENOTEMPTY):
            os.rmdir(f"{other}/home")

    def fail_to_rename():
        with fails(errno.ENOTEMPTY):
            os.rename(f"{other}/home", f"{other}/full")

    @contextlib.contextmanager
    def stopped(new_mode):
        record = cluster.mount_pids(mount)
        processes = [int(record["guardian_pid"]), int(record["pid"])]
        try:
            for pid in processes:
                os.kill(pid, signal.SIGSTOP)
            os.chmod(f"{other}/home", new_mode)  # returns when the session has lapsed
            yield
        finally:
            for pid in reversed(processes):
                os.kill(pid, signal.SIGCONT)
        wait_for_data("the new mode", lambda: os.stat(f"{mount}/home").st_mode & 0o777 == new_mode)

    def let_the_session_lapse():
        with stopped(0o751):
            pass

    def lose_the_session():
        held = os.open(f"{mount}/lock", os.O_RDONLY)
        fcntl.flock(held, fcntl.LOCK_EX)
        with stopped(0o750), open(f"{other}/lock") as wanted:
            fcntl.flock(wanted, fcntl.LOCK_EX)
        with fails(errno.EIO):
            os.close(held)

    steps = [fail_to_rename, lambda: run([CAIRN, "remount", mount]), fail_to_remove, lambda: change_neighbors(other, mount, "job")]
    with tmpfs_on(f"{mount}/home/private"):
        write(f"{mount}/home/private/secret", b"text")
        for number, step in enumerate(steps + ([] if options else [let_the_session_lapse, lose_the_session])):
            assert os.path.ismount(f"{mount}/home/private")
            step()
            assert read(f"{mount}/home/private/secret") == b"text", number


def a_submount_survives_others_on_an_old_kernel(cluster):
    a_submount_survives_others(cluster, "kernel=6.1")


def a_submount_of_a_read_only_mount_survives_others(cluster):
    a_submount_survives_others(cluster, "ro")


def changes_of_names_keep_files_in_the_kernel(cluster):
    """Memory pressure may drop cached pages at any time, so this looks at an open file: it must keep its name."""
    cluster.up()
    other, mount = cluster.mount("other"), cluster.mount()
    os.mkdir(f"{other}/set")
    write(f"{other}/set/file", bytes(MIB))
    with open(f"{mount}/set/file") as file:
        change_neighbors(other, mount, "job")
        os.chown(f"{other}/set/file", 5, 5)
        assert os.stat(f"{mount}/set/file").st_uid == 5
        assert os.readlink(f"/proc/self/fd/{file.fileno()}") == f"{mount}/set/file"


def a_directory_that_another_mount_has_moved_can_be_renamed(cluster):
    """The kernel still has the directory under its old name, and cannot move it during a rename."""
    cluster.up()
    other, mount = cluster.mount("other"), cluster.mount()
    for name in ("old/moved", "new", "third"):
        os.makedirs(f"{other}/{name}")
    for target in ("old", "third"):
        os.stat(f"{mount}/old/moved")
        os.rename(f"{other}/old/moved", f"{other}/new/moved")
        os.rename(f"{mount}/new/moved", f"{mount}/{target}/moved")
        assert os.listdir(f"{other}/{target}") == ["moved"]


if __name__ == "__main__":
    main([a_submount_survives_others, a_submount_survives_others_on_an_old_kernel,
          a_submount_of_a_read_only_mount_survives_others, changes_of_names_keep_files_in_the_kernel,
          a_directory_that_another_mount_has_moved_can_be_renamed], masters=3)
