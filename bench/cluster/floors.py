#!/usr/bin/env python3
"""Measure what this machine needs for some workloads of fsbench.py, without any code of a filesystem.

  floors.py [--dir DIRECTORY] [--reps N]

Small processes stand in for the mount and the servers. They only pass messages over Unix sockets, and read, write and
sync plain files. A message to the mount stands in for a FUSE request. No filesystem with three durable replicas on this
machine can be much faster.
"""

import argparse
import contextlib
import mmap
import multiprocessing
import os
import random
import socket
import statistics
import tempfile
import time
from typing import Any, Callable, Iterator

MIB = 1 << 20
PAGE = 4096
REPLICAS = 3
LOG_BYTES = 16 * MIB
READ_BYTES = 512 * MIB
# The first byte of a message to the mount.
LOCAL, REPLICATED, LOGGED = b"l", b"r", b"m"


@contextlib.contextmanager
def process(serve: Callable[..., None], *arguments: Any) -> Iterator[socket.socket]:
    """Runs serve(connection, *arguments) in a new process, and yields the other end of the connection."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    child = multiprocessing.get_context("fork").Process(target=serve, args=(theirs, *arguments), daemon=True)
    with ours:
        with theirs:
            child.start()
        try:
            yield ours
        finally:
            child.kill()
            child.join()


def ask(connection: socket.socket, message: bytes) -> bytes:
    connection.send(message)
    reply = connection.recv(2 * PAGE)
    if not reply:
        raise SystemExit("a process of the benchmark has failed")
    return reply


def serve_log(connection: socket.socket, directory: str) -> None:
    """Appends each message to a file that is already filled with zeros, and syncs it."""
    with tempfile.TemporaryFile(dir=directory, buffering=0) as log:
        log.write(bytes(LOG_BYTES))
        os.fsync(log.fileno())
        at = 0
        while message := connection.recv(2 * PAGE):
            at = (at + os.pwrite(log.fileno(), message, at)) % (LOG_BYTES - 2 * PAGE)
            os.fdatasync(log.fileno())
            connection.send(b"ok")


def serve_mount(connection: socket.socket, replicas: list[socket.socket], master: socket.socket) -> None:
    receivers: dict[bytes, list[socket.socket]] = {LOCAL: [], REPLICATED: replicas, LOGGED: [master]}
    while message := connection.recv(2 * PAGE):
        for server in receivers[message[:1]]:
            server.send(message)
        for server in receivers[message[:1]]:
            server.recv(PAGE)
        connection.send(b"ok")


def synced(directory: str, requests: list[bytes], count: int) -> float:
    """Operations per second, if each consists of these requests."""
    with contextlib.ExitStack() as stack:
        master, *replicas = (stack.enter_context(process(serve_log, directory)) for _ in range(1 + REPLICAS))
        mount = stack.enter_context(process(serve_mount, replicas, master))
        ask(mount, REPLICATED)  # waits until the logs are filled
        ask(mount, LOGGED)
        begin = time.monotonic()
        for _ in range(count):
            for request in requests:
                ask(mount, request)
        seconds = time.monotonic() - begin
    return count / seconds


def in_parallel(work: Callable[[int], None], count: int) -> float:
    """The seconds that work(0) to work(count - 1) take, each in its own process."""
    children = [multiprocessing.get_context("fork").Process(target=work, args=(i,)) for i in range(count)]
    begin = time.monotonic()
    for child in children:
        child.start()
    for child in children:
        child.join()
    if any(child.exitcode != 0 for child in children):
        raise SystemExit("a process of the benchmark has failed")
    return time.monotonic() - begin


def write_direct(path: str, size_bytes: int) -> None:
    data = mmap.mmap(-1, MIB)
    data.write(os.urandom(MIB))
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    os.posix_fallocate(fd, 0, size_bytes)
    for _ in range(size_bytes // MIB):
        os.write(fd, data)
    os.fsync(fd)
    os.close(fd)


def large_writes(directory: str) -> float:
    with tempfile.TemporaryDirectory(dir=directory) as files:
        return 512 / in_parallel(lambda i: write_direct(f"{files}/{i}", 512 * MIB), REPLICAS)


def serve_reads(connection: socket.socket, path: str) -> None:
    fd = os.open(path, os.O_RDONLY)
    while message := connection.recv(PAGE):
        connection.send(os.pread(fd, PAGE, int(message) * PAGE))


def forward(connection: socket.socket, server: socket.socket) -> None:
    while message := connection.recv(PAGE):
        connection.send(ask(server, message))


def cold_reads(directory: str) -> float:
    programs, count = 4, 10_000

    def read(seed: int) -> None:
        pages = random.Random(seed).choices(range(READ_BYTES // PAGE), k=count)
        with process(serve_reads, path) as server, process(forward, server) as mount:
            for page in pages:
                ask(mount, b"%d" % page)

    with tempfile.TemporaryDirectory(dir=directory) as files:
        path = f"{files}/data"
        write_direct(path, READ_BYTES)
        return programs * count / in_parallel(read, programs)


def with_sync(size_bytes: int) -> list[bytes]:
    return [LOCAL + bytes(size_bytes), REPLICATED + bytes(size_bytes)]


# A transaction syncs its journal twice and the database once. The masters log the new journal file.
SQLITE = [LOCAL] * 39 + with_sync(PAGE) * 3 + [LOGGED]

FLOORS: dict[str, tuple[str, Callable[[str], float]]] = {
    "seq_write_N": ("MiB/s", large_writes),
    "rand_read_4k_cold": ("IOPS", cold_reads),
    "rand_write_4k_fsync": ("IOPS", lambda directory: synced(directory, with_sync(PAGE), 2000)),
    "append_log": ("appends/s", lambda directory: synced(directory, with_sync(200), 2000)),
    "sqlite": ("txn/s", lambda directory: synced(directory, SQLITE, 400)),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--dir", default=tempfile.gettempdir(), help="on the disk to measure (default: %(default)s)")
    parser.add_argument("--reps", type=int, default=3, help="repetitions (default: %(default)s)")
    arguments = parser.parse_args()
    if not os.path.isdir(arguments.dir) or arguments.reps < 1:
        parser.error("--dir must be a directory, and --reps at least 1")
    print("| workload | unit | median | range |\n|---|---|---:|---|")
    for name, (unit, measure) in FLOORS.items():
        rates = [measure(arguments.dir) for _ in range(arguments.reps)]
        print(f"| {name} | {unit} | {statistics.median(rates):.0f} | {min(rates):.0f} to {max(rates):.0f} |", flush=True)


if __name__ == "__main__":
    main()
