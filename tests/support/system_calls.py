"""System calls that Python does not provide, and results of calls in a comparable form."""

import contextlib
import ctypes
import errno
import os
import signal
import struct
import tempfile

KEEP_SIZE, PUNCH_HOLE, COLLAPSE, ZERO_RANGE, INSERT = 1, 2, 8, 16, 32  # fallocate's modes

HAS_IDMAP = tuple(map(int, os.uname().release.split(".")[:2])) >= (6, 12)  # idmapped mounts of FUSE filesystems

LIBC = ctypes.CDLL(None, use_errno=True)
LIBC.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_int64, ctypes.c_int64]


def checked(result):
    """Checks the result of a call through LIBC that returns 0 or fails."""
    if result != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


def fallocate(fd, mode, offset, length):
    checked(LIBC.fallocate(fd, mode, offset, length))


def exchange(one: str, other: str) -> None:
    """renameat2(RENAME_EXCHANGE)"""
    checked(LIBC.renameat2(-100, os.fsencode(one), -100, os.fsencode(other), 2))


def user_namespace(inside: int, outside: int, count: int) -> int:
    """Returns a descriptor of a user namespace that maps these ids to others."""
    ready, made = os.pipe()
    child = os.fork()
    if child == 0:
        os.write(made, b"1" if LIBC.unshare(0x10000000) == 0 else b"0")  # CLONE_NEWUSER
        signal.pause()
        os._exit(0)
    try:
        assert os.read(ready, 1) == b"1", "no user namespaces here"
        for name in ("uid_map", "gid_map"):
            with open(f"/proc/{child}/{name}", "w") as ids:
                ids.write(f"{inside} {outside} {count}")
        return os.open(f"/proc/{child}/ns/user", os.O_RDONLY)
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        os.close(ready)
        os.close(made)


@contextlib.contextmanager
def idmapped(directory: str, mountpoint: str, namespace: int):
    """Also mounts the directory at `mountpoint`. Files have the namespace's inner ids, processes the outer ones."""
    open_tree, move_mount, mount_setattr = 428, 429, 442
    tree = LIBC.syscall(open_tree, -100, os.fsencode(directory), 1)  # OPEN_TREE_CLONE
    checked(min(tree, 0))
    try:
        attributes = struct.pack("QQQQ", 0x100000, 0, 0, namespace)  # MOUNT_ATTR_IDMAP
        checked(LIBC.syscall(mount_setattr, tree, b"", 0x1000, attributes, len(attributes)))  # AT_EMPTY_PATH
        checked(LIBC.syscall(move_mount, tree, b"", -100, os.fsencode(mountpoint), 4))  # MOVE_MOUNT_F_EMPTY_PATH
    finally:
        os.close(tree)
    try:
        yield
    finally:
        checked(LIBC.umount2(os.fsencode(mountpoint), 2))  # MNT_DETACH


def outcome(call, *args, **kwargs):
    """The result of the call, or the name of its errno."""
    try:
        return call(*args, **kwargs)
    except OSError as error:
        return errno.errorcode[error.errno]


def same_as_locally(mount, test):
    """The test returns a list of its results."""
    with tempfile.TemporaryDirectory(prefix="cairn-api-") as local:
        expected = test(local)
    os.mkdir(f"{mount}/{test.__name__}")
    seen = test(f"{mount}/{test.__name__}")
    assert len(expected) == len(seen)
    for i, (here, there) in enumerate(zip(expected, seen)):
        assert here == there, f"{test.__name__}, {i}:\nlocal: {here}\nmount: {there}"
