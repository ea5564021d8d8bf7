"""Kernels differ in what they report and offer. older_kernel.cc hides what older ones lack."""

import contextlib
import fcntl
import os

from local_cluster import BIN, CAIRN, main, run
from support.hosts import hide_other_mounts
from support.tree_tools import attempt, cairn, read, refused, start, write

OLDER = {"LD_PRELOAD": os.path.join(BIN, "..", "tests", "libolder_kernel.so")}


def older(**more):
    return {**os.environ, **OLDER, **more}


@contextlib.contextmanager
def mounted(path, *options):
    os.makedirs(path)
    run(["mount", *options, path])
    try:
        yield path
    finally:
        run(["umount", "-l", path])


def purge_stays_on_its_mount(cluster):
    mount, = start(cluster)
    os.mkdir(f"{mount}/outside")
    for name, options in (("other", ["-t", "tmpfs", "none"]), ("bound", ["--bind", f"{mount}/outside"])):
        with mounted(f"{mount}/{name}/below/inner", *options) as inner:
            write(f"{inner}/kept")
            refused("inner is a mountpoint", "purge", f"{mount}/{name}", env=older())
            refused("a mountpoint", "purge", inner, env=older())
            assert read(f"{inner}/kept") == b"data"
    refused("a mountpoint", "purge", mount, env=older())
    cairn("purge", "other", env=older(), cwd=mount)
    assert sorted(os.listdir(mount)) == ["bound", "outside"]


def a_rollback_names_a_mountpoint_before_it_begins(cluster):
    mount, = start(cluster)
    os.mkdir(f"{mount}/tree")
    cairn("snapshot", "create", f"{mount}/tree", "empty")
    with mounted(f"{mount}/tree/inner", "-t", "tmpfs", "none"):
        refused("inner is a mountpoint", "snapshot", "restore", f"{mount}/tree/.snapshots/empty", env=older())
        assert os.listdir(f"{mount}/tree") == ["inner"]


def daemons_keep_no_lock_of_their_caller(cluster):
    mountpoint = f"{cluster.folder}/mnt"
    os.mkdir(mountpoint)
    cluster.mounts.append(mountpoint)
    with open(f"{cluster.folder}/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        cairn("local", "up", "--directory", cluster.dir, env=older(), pass_fds=[lock.fileno()])
        cairn("mount", cluster.masters(), mountpoint, env=older(), pass_fds=[lock.fileno()])
    with open(f"{cluster.folder}/lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert os.readlink(f"/proc/{cluster.pid('master')}/cwd") == "/"


def a_kernel_that_would_show_old_sizes_is_refused(cluster):
    start(cluster, 0)
    mountpoint = f"{cluster.folder}/mnt"
    os.mkdir(mountpoint)
    cluster.mounts.append(mountpoint)
    refused("need Linux 5.10", "mount", cluster.masters(), mountpoint, env=older(OLDER_FUSE_MINOR="31"))
    cairn("mount", cluster.masters(), mountpoint, env=older(OLDER_FUSE_MINOR="32"))
    run(["chattr", "+S", mountpoint])


def the_doctor_judges_the_kernel_by_its_offer(cluster):
    def notes():
        return attempt("doctor", "--master", cluster.masters()).stdout

    start(cluster, 0)
    assert "lack features" not in notes()
    cluster.mount("mnt", "kernel=6.1")
    assert "containers cannot use idmapped mounts" in notes()


def selinux_labels_reach_the_kernel(cluster):
    start(cluster, 0)
    mountpoint, trace = f"{cluster.folder}/mnt", f"{cluster.folder}/trace"
    os.mkdir(mountpoint)
    label = 'context="no_user:object_r:no_type:s0:c1,c2"'
    done = run(["strace", "-f", "-s", "999", "-e", "trace=mount", "-e", "inject=mount:error=EINVAL", "-o", trace,
                CAIRN, "mount", cluster.masters(), mountpoint, "-o", f"ro,{label},noexec"], check=False)
    assert done.returncode == 1 and "does SELinux run here" in done.stdout, done.stdout
    assert label in read(trace).decode().replace("\\", "")


def a_refused_mount_shows_the_reason(cluster):
    """After EPERM, libfuse calls fusermount3, which prints the reason. It logs other errors itself."""
    start(cluster, 0)
    mountpoint = f"{cluster.folder}/mnt"
    os.mkdir(mountpoint)
    for error, reason in (("EPERM", "Operation not permitted"), ("EACCES", "Permission denied")):
        done = run(["strace", "-f", "-e", "trace=mount", "-e", f"inject=mount:error={error}", "-o", os.devnull,
                    CAIRN, "mount", cluster.masters(), mountpoint], check=False)
        assert done.returncode == 1 and reason in done.stdout and "SYS_ADMIN" in done.stdout, done.stdout


hide_other_mounts()
main([purge_stays_on_its_mount, a_rollback_names_a_mountpoint_before_it_begins, daemons_keep_no_lock_of_their_caller,
      a_kernel_that_would_show_old_sizes_is_refused, the_doctor_judges_the_kernel_by_its_offer, selinux_labels_reach_the_kernel,
      a_refused_mount_shows_the_reason])
