"""Mounts whose process will be replaced (restarts.py), and the check that programs keep what they have open."""

import contextlib
import errno
import fcntl
import mmap
import os
import subprocess

from local_cluster import BIN, PATIENCE, wait_for
from support.restarts import LONG_SESSIONS_NO_ELECTIONS, cached_mount

FAULTY_PROCESS = os.path.realpath(os.path.join(BIN, "..", "tests", "libfaulty_process.so"))


def get(path):
    with open(path, "rb") as f:
        return f.read()


def error_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return error.errno
    return 0


def start(cluster, settings=LONG_SESSIONS_NO_ELECTIONS):
    cluster.configure(settings)
    cluster.up()


def faulty_mount(cluster):
    os.environ.update(LD_PRELOAD=FAULTY_PROCESS, CAIRN_TEST_HANG=f"{cluster.folder}/hang")
    try:
        return cached_mount(cluster)
    finally:
        del os.environ["LD_PRELOAD"]


def waits_with_open_file(pid, path):
    with contextlib.suppress(FileNotFoundError):  # it has just closed a file
        opened = [os.readlink(entry.path) for entry in os.scandir(f"/proc/{pid}/fd")]
        return os.path.realpath(path) in opened and b"(running)" not in get(f"/proc/{pid}/status")


def keeps_what_is_open(root, other, replace):
    """`other`: the same directory on another mount."""
    os.makedirs(f"{root}/listed")
    names = {f"a name that is long enough to need several requests {i}" for i in range(700)}
    for name in names:
        os.close(os.open(f"{root}/listed/{name}", os.O_CREAT))
    listing = os.scandir(f"{root}/listed")
    listed = [next(listing).name for _ in range(10)]
    shell = subprocess.Popen(["sh", "-c", "read go; cat unsynced"], cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    files = {name: os.open(f"{root}/{name}", os.O_RDWR | os.O_CREAT) for name in ("unsynced", "removed", "mapped", "flock", "fcntl")}
    with contextlib.suppress(OSError):  # since Linux 6.2
        files["unnamed"] = os.open(root, os.O_RDWR | os.O_TMPFILE)
    os.unlink(f"{root}/removed")
    fcntl.flock(files["flock"], fcntl.LOCK_EX)
    fcntl.lockf(files["fcntl"], fcntl.LOCK_EX)
    waiter = subprocess.Popen(["flock", f"{root}/flock", "true"])
    os.ftruncate(files["mapped"], 8192)
    mapping = mmap.mmap(files["mapped"], 8192)
    mapping[5000:5003] = b"map"
    wait_for("flock to wait for the lock", lambda: waits_with_open_file(waiter.pid, f"{root}/flock"))
    for name, fd in files.items():
        os.write(fd, name.encode())

    replace()

    assert sorted(listed + [entry.name for entry in listing]) == sorted(names)
    assert shell.communicate(b"\n", timeout=PATIENCE)[0] == b"unsynced"
    for name, fd in files.items():
        os.write(fd, b"+")
        os.fsync(fd)
        assert os.pread(fd, len(name) + 1, 0) == name.encode() + b"+", name
    mapping[0:1] = b"M"
    mapping.flush()
    assert get(f"{other}/mapped") == b"Mapped+".ljust(5000, b"\0") + b"map".ljust(3192, b"\0")
    with open(f"{other}/flock") as f, open(f"{other}/fcntl", "r+") as g:
        assert error_of(fcntl.flock, f, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EAGAIN
        assert error_of(fcntl.lockf, g, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EAGAIN
    with open(f"{other}/unsynced", "wb") as f:  # the kernel's cached pages must go
        f.write(b"from elsewhere")
    assert os.pread(files["unsynced"], 100, 0) == b"from elsewhere"
    assert waiter.poll() is None
    mapping.close()
    for fd in files.values():
        os.close(fd)
    assert waiter.wait(PATIENCE) == 0
