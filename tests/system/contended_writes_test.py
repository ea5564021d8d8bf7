"""Mounts that compete for the lease of one file: each grant permits a write, and a reader under a lock sees all
earlier writes. The tests count recalls, because durations depend on the machine."""

import contextlib
import fcntl
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from local_cluster import PATIENCE, main, wait_for, wait_for_data
from support.late_followers import with_late_followers
from support.restart_checks import start
from support.tree_tools import read, repeating, write

RECALLS = "cairn_client_recalls_total"
WRITE_REQUESTS = 'cairn_fuse_request_seconds_count{op="write"}'


def total(cluster, mounts, metric):
    return sum(cluster.metrics(mount).get(metric, 0) for mount in mounts)


def opened(files, path, mode="r+b"):
    return files.enter_context(open(path, mode, buffering=0)).fileno()


def finish_within(recalls_max, cluster, mounts, before, calls):
    """Waits for the calls. Fails as soon as the mounts have got too many recalls, because a livelock may never end."""
    def done():
        are_done = all(call.done() for call in calls)
        recalls = total(cluster, mounts, RECALLS) - before
        assert recalls <= recalls_max(), f"{recalls:.0f} recalls instead of at most {recalls_max():.0f}"
        return are_done

    wait_for_data("the writes", done)
    for call in calls:
        call.result()


@with_late_followers
def each_of_four_writers_uses_its_grants(cluster):
    """Like the ranks of an MPI job, they stay in step, and their records share pages."""
    mounts, records, size = [cluster.mount(f"m{rank}") for rank in range(4)], 12, 47_008
    write(f"{mounts[0]}/output", b"")
    in_step = threading.Barrier(len(mounts), timeout=PATIENCE)

    def write_records(rank, fd):
        for record in range(records):
            with contextlib.suppress(threading.BrokenBarrierError):  # the test has failed
                in_step.wait()
                assert os.pwrite(fd, bytes([rank + 1]) * size, (record * len(mounts) + rank) * size) == size

    def recalls_max():
        """The metric counts a request when it ends."""
        return total(cluster, mounts, WRITE_REQUESTS) + 10 * len(mounts)

    with contextlib.ExitStack() as files, ThreadPoolExecutor(len(mounts)) as threads:
        fds = [opened(files, f"{mount}/output") for mount in mounts]
        before = total(cluster, mounts, RECALLS)
        try:
            finish_within(recalls_max, cluster, mounts, before, [threads.submit(write_records, *writer) for writer in enumerate(fds)])
        finally:
            in_step.abort()
    assert read(f"{mounts[1]}/output") == b"".join(bytes([rank + 1]) * size for rank in range(len(mounts))) * records


@with_late_followers
def a_writer_uses_its_grants_beside_polling_readers(cluster):
    """The readers' requests recall each lease of the writer immediately."""
    writer, *readers = (cluster.mount(f"m{number}") for number in range(7))
    writes, seen = 10, {}
    write(f"{writer}/file", bytes(8))

    def poll(fd):
        seen[fd] = os.pread(fd, 8, 0)
        os.fstat(fd)
        time.sleep(0.01)

    def write_versions(fd):
        for version in range(1, writes + 1):
            os.pwrite(fd, bytes([version]) * 8, 0)
            wait_for_data("the readers to see it", lambda: list(seen.values()) == [bytes([version]) * 8] * len(readers))

    with contextlib.ExitStack() as files, ThreadPoolExecutor(1) as thread:
        fd, polled = opened(files, f"{writer}/file"), [opened(files, f"{reader}/file", "rb") for reader in readers]
        with repeating(*(lambda one=one: poll(one) for one in polled)):
            wait_for("the readers", lambda: len(seen) == len(readers))
            before = total(cluster, [writer], RECALLS)
            finish_within(lambda: 3 * writes, cluster, [writer], before, [thread.submit(write_versions, fd)])


def a_read_under_a_lock_is_complete_while_many_writes_wait(cluster):
    """Mounts add lines to a list, each at the end that it has read under the lock. Meanwhile, writes to other files
    wait for a stopped mount. Each keeps a page locked, and so blocks a notification of the first mount."""
    start(cluster)
    first, second, third, absent = mounts = [cluster.mount(name) for name in ("first", "second", "third", "absent")]
    pids = {mount: int(cluster.mount_pids(mount)["pid"]) for mount in mounts}
    names, lines = [f"other{number}" for number in range(20)], []
    write(f"{second}/list", b"")
    for name in names:
        write(f"{second}/{name}", bytes(40_000))

    def add_line(fd):
        os.pread(fd, 1 << 20, 0)
        fcntl.flock(fd, fcntl.LOCK_EX)
        try:
            content = b""
            while part := os.pread(fd, 1 << 20, len(content)):
                content += part
            assert content == b"".join(lines), f"the read has returned {len(content)} of {10 * len(lines)} bytes"
            lines.append(b"%09d\n" % len(lines))
            os.pwrite(fd, lines[-1], len(content))
            os.fsync(fd)
        finally:
            fcntl.flock(fd, fcntl.LOCK_UN)

    with contextlib.ExitStack() as files, ThreadPoolExecutor(2 * len(names)) as threads:
        lists = [opened(files, f"{mount}/list") for mount in (first, second, third)]
        others = {mount: [opened(files, f"{mount}/{name}") for name in names] for mount in (first, second)}
        for name, fd in zip(names, others[first]):
            read(f"{absent}/{name}")
            os.pread(fd, 1, 0)
            os.posix_fadvise(fd, 16_384, 0, os.POSIX_FADV_DONTNEED)
        with repeating(*(lambda fd=fd: add_line(fd) for fd in lists)):
            try:
                for mount in (absent, first):  # the first one must find its own writes together with their recalls
                    os.kill(pids[mount], signal.SIGSTOP)
                writes = []
                for mount in (second, first):
                    writes += [threads.submit(os.pwrite, fd, b"x", 20_000) for fd in others[mount]]
                    time.sleep(0.3)
                os.kill(pids[first], signal.SIGCONT)
                # The blocked notifications may delay the list's calls, so the outage must also end without new lines.
                goal, end = len(lines) + 100, time.monotonic() + 3
                wait_for("more lines", lambda: len(lines) >= goal or time.monotonic() > end)
            finally:
                for pid in pids.values():
                    os.kill(pid, signal.SIGCONT)
            assert [call.result(PATIENCE) for call in writes] == [1] * len(writes)
    assert read(f"{absent}/list") == b"".join(lines)


if __name__ == "__main__":
    main([each_of_four_writers_uses_its_grants, a_writer_uses_its_grants_beside_polling_readers,
          a_read_under_a_lock_is_complete_while_many_writes_wait], masters=3)
