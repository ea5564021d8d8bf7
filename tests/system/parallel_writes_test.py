"""The process of a mount is killed and replaced while a thread reads large parallel writes from the kernel. No write fails, and each
takes effect exactly once."""

import concurrent.futures
import itertools
import mmap
import os
import random
import signal
import threading
import time

from local_cluster import PATIENCE, main, wait_for
from support.restart_checks import start
from support.restarts import Mount

MIB = 1 << 20
RECORDS = 6  # per file
WAYS = (os.O_APPEND, os.O_APPEND, os.O_DIRECT, 0)


def record(writer, number):
    return (writer << 32 | number).to_bytes(8, "little") * (MIB // 8)


def keep_writing(mount, other, writer, stop):
    """Another mount checks each file."""
    aligned = mmap.mmap(-1, MIB)
    for first in itertools.count(0, RECORDS):
        name = f"{writer}-{first}"
        fd = os.open(f"{mount}/{name}", os.O_WRONLY | os.O_CREAT | os.O_EXCL | WAYS[writer])
        try:
            for number in range(first, first + RECORDS):
                aligned[:] = record(writer, number)
                assert os.write(fd, aligned) == MIB
            os.fsync(fd)
        finally:
            os.close(fd)
        with open(f"{other}/{name}", "rb") as file:
            wrong = [number for number in range(first, first + RECORDS) if file.read(MIB) != record(writer, number)]
            assert not wrong and not file.read(1), (name, wrong)
        os.unlink(f"{mount}/{name}")
        if stop.is_set():
            return


def restarts_disturb_no_write(cluster, restarts):
    start(cluster, {"master": {"cluster": {"session_time": '"10min"', "delete_grace": '"1s"'}}})
    mount, other = Mount(cluster), cluster.mount("other")
    stop, dice = threading.Event(), random.Random(1)

    def thread_reads():
        for writer in writers:
            if writer.done():
                writer.result()
        return cluster.metrics(mount.path)["cairn_fuse_thread_reads_total"]

    with concurrent.futures.ThreadPoolExecutor(len(WAYS)) as threads:
        writers = [threads.submit(keep_writing, mount.path, other, writer, stop) for writer in range(len(WAYS))]
        try:
            for count in range(restarts):
                wait_for("the thread to read requests", thread_reads)
                time.sleep(dice.uniform(0, 0.03))
                if count % 10 == 5:
                    mount.remount()
                else:
                    mount.kill(signal.SIGKILL)
        finally:
            stop.set()
        for writer in writers:
            writer.result(PATIENCE)
    mount.check_nothing_lost()


def some_restarts(cluster):
    restarts_disturb_no_write(cluster, 10)


def five_hundred_restarts(cluster):
    restarts_disturb_no_write(cluster, 500)


if __name__ == "__main__":
    main([some_restarts], only_by_name=[five_hundred_restarts], masters=3)
