"""File operations and data sets that several parts use."""

import mmap
import os
import random

from full_link import BLOCK, MIB

PAGE_BYTES = 4096
SAMPLE_COUNT = 400
SAMPLE_BYTES = 100 * 1024


def write_small(path: str, size_bytes: int, sync: bool = False) -> None:
    with open(path, "wb", buffering=0) as file:
        file.write(BLOCK[:size_bytes])
        if sync:
            os.fsync(file.fileno())


def create_small_files(top: str, count: int, size_bytes: int, directories: int) -> list[str]:
    """Returns their paths in a random order, which is the same in every run."""
    for number in range(directories):
        os.makedirs(f"{top}/{number}")
    paths = [f"{top}/{number % directories}/{number}" for number in range(count)]
    for path in paths:
        write_small(path, size_bytes)
    random.Random(0).shuffle(paths)
    return paths


def create_samples(top: str) -> list[str]:
    """A data set for a training job."""
    return create_small_files(top, SAMPLE_COUNT, SAMPLE_BYTES, directories=4)


def read_each(paths: list[str]) -> None:
    for path in paths:
        with open(path, "rb") as file:
            file.read()


def read_stream(path: str) -> None:
    """Reuses one buffer and ignores the data, so that the reader is not the limit."""
    buffer = bytearray(MIB)
    with open(path, "rb", buffering=0) as file:
        while file.readinto(buffer):
            pass


def touch_pages(path: str, mib: int) -> None:
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as pages:
        for offset in range(0, mib * MIB, PAGE_BYTES):
            pages[offset]
