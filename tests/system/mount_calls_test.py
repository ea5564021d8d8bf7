"""Properties of a mount: limits, EXDEV, objects that were removed elsewhere, the end of its process, and constant
signals."""

import ctypes
import errno
import fcntl
import mmap
import os
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_ended, wait_for, wait_for_data
from support.hosts import reserved_port
from support.raw_calls import PAGE, in_c
from support.system_calls import LIBC, checked, idmapped, user_namespace
from support.tree_tools import repeating


def refused(number, call, *args, **named):
    try:
        result = call(*args, **named)
    except OSError as error:
        assert error.errno == number, f"{error}, and not {errno.errorcode[number]}"
        return
    raise AssertionError(f"{getattr(call, '__name__', call)} gave {result}, and not {errno.errorcode[number]}")


def attributes_have_limits(cluster):
    cluster.up()
    mount = cluster.mount()
    path = f"{mount}/file"
    open(path, "w").close()
    os.setxattr(path, "user.largest", b"x" * (1 << 16))
    assert os.getxattr(path, "user.largest") == b"x" * (1 << 16)
    refused(errno.E2BIG, os.setxattr, path, "user.larger", bytes((1 << 16) + 1))
    count = 0
    try:
        while count < 20:
            os.setxattr(path, f"user.{count}", b"y" * (1 << 16))
            count += 1
    except OSError as error:
        assert error.errno == errno.ENOSPC, error
    assert count == 14, count  # together with the first one, and including the names, slightly less than 1 MiB
    for i in range(count):
        os.removexattr(path, f"user.{i}")
    count = 0
    try:
        while count < 300:
            os.setxattr(path, f"user.{count}".ljust(255, "n"), b"")
            count += 1
    except OSError as error:
        assert error.errno == errno.ENOSPC, error
    assert 250 <= count < 257, count
    assert len(os.listxattr(path)) == count + 1
    refused(errno.EOPNOTSUPP, os.setxattr, path, "system.something", b"x")
    cluster.umount(mount)


@three_masters
def two_mounts_are_two_filesystems(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    with open(f"{one}/file", "w") as f:
        f.write("data")
    refused(errno.EXDEV, os.rename, f"{one}/file", f"{two}/other")
    refused(errno.EXDEV, os.link, f"{one}/file", f"{two}/other")
    run(["mv", f"{one}/file", f"{two}/other"])
    assert os.listdir(one) == ["other"]
    cluster.umount(one)
    cluster.umount(two)


@three_masters
def what_is_removed_elsewhere(cluster):
    """Open files remain usable, and calls in a removed directory fail."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    os.makedirs(f"{one}/folder/inside")
    with open(f"{one}/folder/file", "w") as f:
        f.write("data")
    held, folder = os.open(f"{one}/folder/file", os.O_RDWR), os.open(f"{one}/folder", os.O_RDONLY)
    run(["rm", "-r", f"{two}/folder"])
    assert os.pread(held, 10, 0) == b"data" and os.fstat(held).st_nlink == 0
    os.ftruncate(held, 2)
    os.setxattr(held, "user.a", b"value")
    os.fchmod(held, 0o600)
    os.pwrite(held, b"more", 2)
    os.fsync(held)
    assert os.pread(held, 10, 0) == b"damore" and os.getxattr(held, "user.a") == b"value"
    for call in (lambda: os.open("file", os.O_RDONLY, dir_fd=folder), lambda: os.open("new", os.O_CREAT | os.O_WRONLY, dir_fd=folder),
                 lambda: os.mkdir("new", dir_fd=folder)):
        try:
            raise AssertionError(f"in a removed directory: {call()}")
        except OSError as error:
            assert error.errno in (errno.ENOENT, errno.ESTALE), error
    refused(errno.ENOENT, os.stat, f"{one}/folder")
    os.mkdir(f"{two}/folder")  # another directory with the same name
    assert os.listdir(f"{one}/folder") == []
    os.close(held)
    os.close(folder)
    cluster.umount(one)
    cluster.umount(two)


@three_masters
def file_handles_work_on_every_mount(cluster):
    """NFS servers open files by handle, including files that this kernel has never looked up."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    os.makedirs(f"{one}/a/b")
    with open(f"{one}/a/b/file", "w") as f:
        f.write("data")
    root = os.open(two, os.O_RDONLY)

    def opened_elsewhere(path, flags):
        handle = ctypes.create_string_buffer(struct.pack("Ii", 128, 0), 8 + 128)
        checked(LIBC.name_to_handle_at(-100, os.fsencode(path), handle, ctypes.byref(ctypes.c_int()), 0))
        fd = LIBC.open_by_handle_at(root, handle, flags)
        assert fd >= 0, os.strerror(ctypes.get_errno())
        return fd

    file, directory = opened_elsewhere(f"{one}/a/b/file", os.O_RDONLY), opened_elsewhere(f"{one}/a/b", os.O_RDONLY)
    assert os.read(file, 10) == b"data"
    assert os.readlink(f"/proc/self/fd/{directory}") == f"{two}/a/b" and os.listdir(directory) == ["file"]
    for fd in (file, directory, root):
        os.close(fd)
    cluster.umount(one)
    cluster.umount(two)


def descriptors_outlive_the_mount(cluster):
    """All calls return ENOTCONN, and none hangs."""
    cluster.up()
    mount = cluster.mount(options="norestart")
    with open(f"{mount}/file", "wb") as f:
        f.write(b"x" * PAGE)
    held, folder = os.open(f"{mount}/file", os.O_RDWR), os.open(mount, os.O_RDONLY)
    pid = int(cluster.mount_pids(mount)["pid"])
    os.kill(pid, signal.SIGKILL)
    wait_ended("the mount", pid)
    calls = {
        "write": lambda: os.pwrite(held, b"y", 0), "fsync": lambda: os.fsync(held), "truncate": lambda: os.ftruncate(held, 0),
        "read past the pages": lambda: os.pread(os.open(f"/proc/self/fd/{held}", os.O_RDONLY), 10, 0),
        "stat": lambda: os.stat("other", dir_fd=folder), "create": lambda: os.open("x", os.O_CREAT | os.O_WRONLY, dir_fd=folder),
        "statvfs": lambda: os.statvfs(folder), "list": lambda: os.listdir(folder), "lock": lambda: fcntl.flock(held, fcntl.LOCK_EX)}
    for what, call in calls.items():
        try:
            raise AssertionError(f"{what} gave {call()}")
        except OSError as error:
            assert error.errno in (errno.ENOTCONN, errno.ECONNABORTED), f"{what}: {error}"
    for fd in (held, folder):
        try:
            os.close(fd)
        except OSError as error:
            assert error.errno == errno.ENOTCONN, error
    subprocess.run(["umount", "-l", mount], stderr=subprocess.DEVNULL, check=False)  # its watchdog may have been faster
    cluster.mounts.remove(mount)
    again = cluster.mount()
    with open(f"{again}/file", "rb") as f:
        assert f.read() in (b"x" * PAGE, b"")
    cluster.umount(again)


@three_masters
def umount_reports_losses_without_a_log_file(cluster):
    """The systemd unit and containers run the mount in the foreground."""
    cluster.configure({"master": {"cluster": {"session_time": '"2 s"'}}})
    cluster.up()
    mnt, servers = f"{cluster.folder}/mnt", [name for name in cluster.programs() if name.startswith("chunkserver")]
    cluster.mounts.append(mnt)
    script = "import os, sys; os.write(os.open(sys.argv[1], os.O_WRONLY), b'data'); print(flush=True); sys.stdin.read()"
    mount = subprocess.Popen([CAIRN, "mount", "--foreground", "--mkdir", cluster.masters(), mnt], stderr=subprocess.DEVNULL)
    wait_for("the mount", lambda: run([CAIRN, "sync", mnt], check=False).returncode == 0)
    other = cluster.mount("other")
    os.mknod(f"{mnt}/file")
    run([CAIRN, "sync", mnt])
    for name in servers:
        cluster.signal(name, signal.SIGSTOP)
    writer = subprocess.Popen([sys.executable, "-c", script, f"{mnt}/file"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    writer.stdout.readline()
    pid = int(cluster.mount_pids(mnt)["pid"])
    cluster.stopped.add(pid)
    os.kill(pid, signal.SIGSTOP)
    for name in servers:
        cluster.signal(name, signal.SIGCONT)
    os.stat(f"{other}/file")  # ends the session
    os.kill(pid, signal.SIGCONT)
    writer.communicate()
    done = run([CAIRN, "umount", mnt], check=False)
    assert done.returncode == 1 and "could not be written" in done.stdout, done
    mount.wait(PATIENCE)


def umount_names_the_copies_of_a_mount(cluster):
    cluster.up()
    mnt, bound = cluster.mount(), f"{cluster.folder}/bound"
    process = int(cluster.mount_pids(mnt)["pid"])
    os.mkdir(bound)
    run(["mount", "--bind", mnt, bound])
    cluster.mounts.append(bound)
    # The new namespace lets go of the mounts of other tests.
    script = 'findmnt -rn -t fuse.cairn,fuseblk.cairn -o TARGET | grep -vxF "$0" | xargs -rn1 umount -lc 2>/dev/null; echo ready; exec cat'
    with subprocess.Popen(["unshare", "-m", "sh", "-c", script, mnt], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
        container.stdout.readline()
        said = run([CAIRN, "umount", mnt]).stdout
        assert f"still mounted on {bound}, " in said and f"{mnt} in the mount namespace of process {container.pid} (cat)" in said, said
        os.mkdir(f"{bound}/still served")
        run([CAIRN, "local", "down", "--directory", cluster.dir])
        assert not os.path.ismount(bound)
    wait_ended("the mount's process", process)


def the_term_signal_keeps_stores_into_mappings(cluster):
    cluster.up()
    mnt = cluster.mount()
    watchdog = int(cluster.mount_pids(mnt)["guardian_pid"])
    fd = os.open(f"{mnt}/file", os.O_CREAT | os.O_RDWR)
    os.write(fd, b"old")
    with mmap.mmap(fd, 3) as mapping:
        os.close(fd)
        mapping[:] = b"new"
        os.kill(watchdog, signal.SIGTERM)
        wait_ended("the mount", watchdog)
    with open(f"{cluster.mount('other')}/file") as f:
        assert f.read() == "new"


@three_masters
def the_term_signal_waits_only_once_for_the_masters(cluster):
    cluster.up()
    mnt, other = cluster.mount(options="master_timeout=2s"), cluster.mount("other")
    watchdog, masters = int(cluster.mount_pids(mnt)["guardian_pid"]), list(map(cluster.pid, cluster.master_names()))
    pages = 20
    with open(f"{other}/file", "wb") as f:
        f.truncate(pages * mmap.PAGESIZE)
    fd = os.open(f"{mnt}/file", os.O_RDWR)
    with mmap.mmap(fd, 0) as mapping:
        os.close(fd)
        mapping[:] = b"x" * len(mapping)
        for master in masters:
            os.kill(master, signal.SIGKILL)
        os.kill(watchdog, signal.SIGTERM)
        wait_ended("the mount", watchdog)
    cluster.start_masters()
    waited = [line for line in cluster.log_text().splitlines() if "client.pages_not_written" in line and '"fenced"' not in line]
    assert 0 < len(waited) < pages / 2
    assert "mount.not_flushed" in cluster.log_text()


def a_mount_leaves_its_callers_process_group_when_it_is_ready(cluster):
    """Only the automounter's process group may use an automount point while it is being mounted."""
    cluster.up()
    mnt, silent_path = f"{cluster.folder}/mnt", f"{cluster.folder}/silent"
    cluster.mounts.append(mnt)
    masters = f"unix:{silent_path},{cluster.masters()}"
    cluster.kill("master")
    with socket.create_server(silent_path, family=socket.AF_UNIX) as silent:
        silent.settimeout(PATIENCE)
        command = subprocess.Popen([CAIRN, "mount", "--mkdir", "-o", f"mount_timeout={PATIENCE:.0f}", masters, mnt])
        with silent.accept()[0] as connection:
            group = os.getpgid(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED))
    cluster.start("master")
    assert command.wait(PATIENCE) == 0 and group == os.getpgrp()
    for process in ("pid", "guardian_pid"):
        assert os.getsid(int(cluster.mount_pids(mnt)[process])) != os.getsid(0)


def commands_name_a_stopped_mount(cluster):
    cluster.up()
    mnt = cluster.mount()
    record = cluster.mount_pids(mnt)
    for pid in (int(record["guardian_pid"]), int(record["pid"])):
        cluster.stopped.add(pid)
        os.kill(pid, signal.SIGSTOP)
        wait_for("it to stop", lambda pid=pid: run(["ps", "-o", "state=", str(pid)]).stdout.strip() == "T")
    for command in ("remount", "umount"):
        done = run([CAIRN, command, mnt], check=False)
        assert done.returncode == 1 and f"kill -CONT {record['guardian_pid']} {record['pid']}" in done.stdout, done.stdout


def a_signal_ends_the_wait_for_the_masters(cluster):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        os.mkdir(f"{cluster.folder}/mnt")
        command = [CAIRN, "mount", "-f", "-o", "tls=off,mount_timeout=86400", f"127.0.0.1:{silent.getsockname()[1]}", f"{cluster.folder}/mnt"]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as mount:
            try:
                silent.settimeout(PATIENCE)
                with silent.accept()[0]:
                    mount.terminate()
                    assert mount.wait(PATIENCE) == 1
            finally:
                mount.kill()


@three_masters
def mount_anyway_hides_the_mountpoint_until_a_master_answers(cluster):
    cluster.up()
    path = cluster.mount()
    os.makedirs(f"{path}/part/inside")
    cluster.umount(path)
    masters = cluster.masters()
    cluster.kill_masters()
    paths = {}
    for name, options in (("whole", ""), ("part", ",subdir=part"), ("missing", ",subdir=missing"), ("unused", "")):
        path = paths[name] = f"{cluster.folder}/{name}"
        os.makedirs(f"{path}/below")
        cluster.mounts.append(path)
        run([CAIRN, "mount", masters, path, "-o", f"soft,mount_anyway,mount_timeout=1,master_timeout=1{options}"])
    cluster.umount(paths.pop("unused"))
    killed = cluster.mount_pids(paths["part"])["pid"]
    os.kill(int(killed), signal.SIGKILL)
    wait_for("the next process", lambda: cluster.mount_pids(paths["part"])["pid"] != killed)
    for name in ("whole", "part"):
        refused(errno.EIO, os.listdir, paths[name])

    def names(path):
        try:
            return os.listdir(path)
        except OSError as error:
            return errno.errorcode[error.errno]

    cluster.start_masters()
    wait_for_data("the whole tree", lambda: names(paths["whole"]) == ["part"])
    wait_for_data("the directory", lambda: names(paths["part"]) == ["inside"])
    wait_for_data("the error", lambda: names(paths["missing"]) == "ESTALE")
    with open(f"{paths['part']}/file", "w") as f:
        f.write("written")
        f.flush()
        os.fsync(f.fileno())
    os.rename(f"{paths['whole']}/part", f"{paths['whole']}/missing")
    wait_for_data("the directory that was missing", lambda: "file" in names(paths["missing"]))


def calls_that_wait_for_a_late_subdir_succeed(cluster):
    cluster.up()
    path, subdir = cluster.mount(), "a/b/c/d/e/f/g/h"
    os.makedirs(f"{path}/{subdir}/inside")
    os.setxattr(f"{path}/{subdir}", "trusted.mark", b"1")
    inode = os.stat(f"{path}/{subdir}").st_ino
    cluster.umount(path)
    masters = cluster.masters()
    cluster.kill("master")
    cluster.mounts.append(path)
    run([CAIRN, "mount", masters, path, "-o", f"mount_anyway,mount_timeout=1,master_timeout={PATIENCE},subdir={subdir}"])
    top = os.open(path, os.O_PATH)  # the kernel does not repeat calls on a descriptor
    calls = [lambda: os.listdir(path) == ["inside"], lambda: os.fstat(top).st_ino == inode, lambda: os.fstatvfs(top).f_blocks > 0,
             lambda: os.getxattr(path, "trusted.mark") == b"1", lambda: os.mkdir(f"{path}/inside/new") is None]
    with ThreadPoolExecutor(len(calls)) as pool:
        try:
            results = [pool.submit(call) for call in calls]
            wait_for("the calls to wait", lambda: cluster.metrics(path)["cairn_fuse_requests_waiting"] == len(calls))
        finally:
            cluster.start("master")
    os.close(top)
    assert [result.result() for result in results] == [True] * len(calls)


@three_masters
def synchronous_writes_outlive_the_mount(cluster):
    """All ways to write with O_SYNC and O_DSYNC: when the call returns, the mount may die immediately. Includes
    files that another mount is using."""
    cluster.up()
    mount, other = cluster.mount(options="norestart"), cluster.mount("other")
    ways = {"pwrite": (0, lambda fd: os.pwrite(fd, b"data", 0)), "writev": (0, lambda fd: os.writev(fd, [b"da", b"ta"])),
            "direct": (os.O_DIRECT, lambda fd: os.pwrite(fd, b"data", 0)), "append": (os.O_APPEND, lambda fd: os.write(fd, b"data"))}
    for flag in (os.O_SYNC, os.O_DSYNC):
        for shared in (False, True):
            for name, (more, write) in ways.items():
                path = f"{flag}-{shared}-{name}"
                if shared:
                    with open(f"{other}/{path}", "w") as f:
                        f.write("x")
                    with open(f"{mount}/{path}") as f:
                        assert f.read() == "x"
                    os.truncate(f"{other}/{path}", 0)
                assert write(os.open(f"{mount}/{path}", os.O_CREAT | os.O_WRONLY | flag | more)) == 4
            pid = int(cluster.mount_pids(mount)["pid"])
            os.kill(pid, signal.SIGKILL)
            wait_ended("the mount", pid)
            for name in ways:
                with open(f"{other}/{flag}-{shared}-{name}") as f:
                    assert f.read() == "data", f"{name}, shared {shared}, flags {flag:#o}: lost"
            subprocess.run(["umount", "-l", mount], stderr=subprocess.DEVNULL, check=False)
            cluster.mounts.remove(mount)
            mount = cluster.mount(options="norestart")
    cluster.umount(mount)
    cluster.umount(other)


@three_masters
def signals_all_the_time(cluster):
    """A timer fires every half millisecond, with a handler without SA_RESTART. No call on a file may return EINTR or
    a partial result."""
    cluster.up()
    mount = cluster.mount()
    other = cluster.mount("other")
    count = [0]

    def handler(number, frame):
        count[0] += 1

    before = signal.signal(signal.SIGALRM, handler)
    signal.setitimer(signal.ITIMER_REAL, 0.0005, 0.0005)
    data = os.urandom(3 << 20)
    buffer = ctypes.create_string_buffer(len(data))

    def c(name, *args, want=0):
        result = in_c(name, *args)
        assert result == want if want is not None else result >= 0, f"{name}{args}: {result}, {os.strerror(ctypes.get_errno())}"
        return result

    try:
        turns = 0
        while turns < 25 or count[0] <= 100:  # many more are sent: Python counts those during one call as one
            turns += 1
            name = f"{mount}/{turns}".encode()
            fd = c("open", name, os.O_CREAT | os.O_RDWR, 0o644, want=None)
            c("write", fd, data, len(data), want=len(data))
            c("fsync", fd)
            c("ftruncate", fd, 2 << 20)
            c("fallocate", fd, 3, 4096, 8192)
            c("posix_fadvise", fd, 0, 0, 4)
            c("pread", fd, buffer, len(data), 0, want=2 << 20)
            c("close", fd)
            c("rename", name, name + b"x")
            fd = c("open", f"{other}/{turns}x".encode(), os.O_RDWR, want=None)  # recalled from the first mount
            c("pwrite", fd, data, 100_000, 5, want=100_000)
            c("close", fd)
            c("mkdir", name, 0o755)
            c("rmdir", name)
            c("unlink", name + b"x")
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)
    print(f"        {turns} turns, {count[0]} signals", flush=True)
    cluster.umount(mount)
    cluster.umount(other)


@three_masters
def jobs_are_stopped_and_go_on(cluster):
    """Shells stop jobs: a stopped writer must not block other mounts, and can be continued and killed."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    writer = subprocess.Popen(["dd", "if=/dev/zero", f"of={one}/file", "bs=16k", "count=3000", "iflag=fullblock",
                               "conv=fsync"], stderr=subprocess.DEVNULL)
    for _ in range(20):
        writer.send_signal(signal.SIGTSTP)
        with open(f"{two}/file", "ab") as f:  # the stopped process's mount must return the lease nevertheless
            f.write(b"")
        os.stat(f"{two}/file")
        writer.send_signal(signal.SIGCONT)
        if writer.poll() is not None:
            break
        time.sleep(0.02)
    assert writer.wait(PATIENCE) == 0
    assert os.path.getsize(f"{two}/file") == 3000 << 14
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGKILL):
        # Background jobs of a shell inherit an ignored SIGINT.
        writer = subprocess.Popen(["env", "--default-signal", "dd", "if=/dev/zero", f"of={one}/endless", "bs=1M"], stderr=subprocess.DEVNULL)
        try:
            wait_for("the first writes", lambda: os.path.exists(f"{one}/endless") and os.path.getsize(f"{one}/endless") > 4 << 20)
            writer.send_signal(number)
            assert writer.wait(PATIENCE) == -number
        finally:
            writer.kill()
        os.unlink(f"{two}/endless")
    cluster.umount(one)
    cluster.umount(two)


def linux_6_1_has_unnamed_files_but_no_idmapped_mounts(cluster):
    cluster.up()
    mount = cluster.mount(options="kernel=6.1")
    os.close(os.open(mount, os.O_TMPFILE | os.O_RDWR))

    def map_ids():
        with open(user_namespace(0, 100_000, 65_536)) as namespace, idmapped(mount, mount, namespace.fileno()):
            pass
    refused(errno.EINVAL, map_ids)


def the_source_of_a_mount_separates_its_masters(cluster):
    """Also after an address that ends like the source's prefix."""
    cluster.up()
    masters, mount = f"unix:{cluster.folder}/absent#,{cluster.masters()}", f"{cluster.folder}/mnt"
    cluster.mounts.append(mount)
    run([CAIRN, "mount", "--mkdir", masters, mount])
    assert run(["findmnt", "-n", "-o", "SOURCE", mount]).stdout.strip() == f"cairn#{masters}"
    cluster.umount(mount)
    as_in_fstab = f"cairn#{cluster.masters()},tcp:127.0.0.1:{reserved_port()}"
    cluster.mounts.append(mount)
    run([CAIRN, "mount", as_in_fstab, mount])
    assert run(["findmnt", "-n", "-o", "SOURCE", mount]).stdout.strip() == as_in_fstab


@three_masters
def a_read_has_all_appends_while_more_follow(cluster):
    """Each append invalidates the reader's attributes, also while its kernel asks for the size."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    with open(f"{one}/log", "ab", buffering=0) as writer, open(f"{two}/log", "rb", buffering=0) as reader:
        appended, grown = 0, threading.Event()

        def append():
            nonlocal appended
            appended += writer.write(b"y" * 66)
            grown.set()

        with repeating(append, lambda: os.pread(reader.fileno(), PAGE, appended)):
            for _ in range(100):
                assert grown.wait(PATIENCE)
                grown.clear()
                end = appended
                assert os.pread(reader.fileno(), 66, end - 66) == b"y" * 66, end


main([umount_reports_losses_without_a_log_file,
      attributes_have_limits, two_mounts_are_two_filesystems, what_is_removed_elsewhere, file_handles_work_on_every_mount,
      descriptors_outlive_the_mount, synchronous_writes_outlive_the_mount, signals_all_the_time, jobs_are_stopped_and_go_on,
      umount_names_the_copies_of_a_mount, commands_name_a_stopped_mount, a_signal_ends_the_wait_for_the_masters,
      linux_6_1_has_unnamed_files_but_no_idmapped_mounts, the_source_of_a_mount_separates_its_masters,
      a_read_has_all_appends_while_more_follow,
      the_term_signal_keeps_stores_into_mappings, the_term_signal_waits_only_once_for_the_masters,
      a_mount_leaves_its_callers_process_group_when_it_is_ready,
      mount_anyway_hides_the_mountpoint_until_a_master_answers, calls_that_wait_for_a_late_subdir_succeed])
