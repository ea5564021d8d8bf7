"""Fills small disks with files whose content can be checked."""

import os
import random

MIB = 1 << 20
# The defaults for large disks.
SETTINGS = {"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": {"reserve": '"24MiB"'}}}


def block(i):
    return random.Random(i).randbytes(MIB)


def write_file(path, first, count):
    """Writes blocks, then calls fsync and closes the file. Returns the errno of the failure, or 0."""
    try:
        with open(path, "wb", buffering=0) as f:
            for i in range(count):
                f.write(block(first + i))
            os.fsync(f.fileno())
    except OSError as e:
        return e.errno
    return 0


def check_file(path, first, count):
    with open(path, "rb") as f:
        drop_cache(f.fileno())
        for i in range(count):
            assert f.read(MIB) == block(first + i), f"{path}: wrong data in MiB {i}"
        assert f.read(1) == b"", f"{path} is too long"


def drop_cache(fd):
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
