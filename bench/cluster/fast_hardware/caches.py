"""The parts "opens" and "cache": the load on the servers when a program reads the same files again."""

import tempfile
import time

from full_link import MIB, write_file

from . import files
from .clusters import Cairn

OPENED_FILES = 4000  # far more than the deferred closes of a mount
IDLE_SECONDS = 6  # lets deferred closes and other background work finish
SHARD_MIB = 64


def measure_opens(cairn: Cairn) -> dict[str, float]:
    paths = files.create_small_files(f"{cairn.root}/small", OPENED_FILES, files.PAGE_BYTES, directories=20)
    cairn.remount()  # the mount that created the files has exclusive leases, which a mere reader does not get
    files.read_each(paths)
    time.sleep(IDLE_SECONDS)
    before = cairn.master_requests()
    files.read_each(paths)
    return {"warm_open.requests": (cairn.master_requests() - before) / len(paths)}


def measure_disk_cache(cairn: Cairn) -> dict[str, float]:
    """Reads small files and a large one twice, each time through a new mount."""
    def epoch_bytes() -> float:
        cairn.remount(options)
        before = cairn.bytes_from_chunkservers()
        files.read_each(samples)
        files.read_stream(shard)
        return cairn.bytes_from_chunkservers() - before

    options = f"cache_dir={tempfile.mkdtemp()},cache_size=1GiB"
    samples, shard = files.create_samples(f"{cairn.root}/samples"), f"{cairn.root}/shard"
    write_file(shard, SHARD_MIB)
    first, second = epoch_bytes(), epoch_bytes()
    if first < files.SAMPLE_COUNT * files.SAMPLE_BYTES + SHARD_MIB * MIB:
        raise RuntimeError(f"the chunkservers counted only {first:.0f} bytes in the first epoch, which is less than the data set")
    return {"first_epoch.bytes": first, "second_epoch.bytes": second}
