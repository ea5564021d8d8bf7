"""A process of coherence_random_test that makes calls of all kinds on one shared file. one_file_oracle.py judges them.

The file consists of cells. Each cell repeats one number in decimal digits, so written data has no zero bytes.

    page 0         a counter in its first cell, which a lock protects
    pages 1 to 6   one page for each worker
    the rest       a log: all workers append to it, extend it and truncate it, and change the cells that they have appended

The workers keep the manual's rules for mappings: no worker stores into a page that another one may change. A lock keeps
truncations away from changes of the log's cells. Nothing else is synchronized.
"""

import contextlib
import ctypes
import dataclasses
import errno
import fcntl
import itertools
import math
import mmap
import os
import random
import struct
import time

from support.raw_calls import LIBC, in_c
from support.system_calls import KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE, checked, fallocate

WORKERS = 6
CELL = 512  # bytes. All other positions and sizes count cells
PAGE = mmap.PAGESIZE // CELL
LOG = (1 + WORKERS) * PAGE
SIZE_MAX = LOG + 512 * PAGE  # no round grows that far
DIGITS = 8
EACH = 10 ** (DIGITS - 1)  # a value's first digit names its writer
INITIAL, COUNTER = 8 * EACH, 9 * EACH
TORN = -1  # the value of a cell that does not repeat one number
MODE = 0o600
TIME_MAX = 10 ** 18  # ns. Workers set earlier times than this
LOCKS = ("counter", "size")
BURST = 0.1  # seconds of work between two pauses
# The steps of a worker, and their weights.
STEPS = {"append": 6, "read": 8, "load": 4, "stat": 4, "seek": 1, "write": 2, "store": 4, "zero": 1, "sync": 2, "count": 2, "rewrite": 2,
         "truncate": 1, "allocate": 1, "chmod": 1, "utime": 1, "link": 1, "reopen": 1, "remap": 1}


@dataclasses.dataclass
class Round:
    """The work on one file. Each round leaves some steps out, so that the gaps which they open cannot hide other faults."""

    seed: int
    weights: dict
    mounts: list  # of each worker
    o_append: bool  # otherwise workers lock the size, and write at the end
    flock: str  # the lock that uses flock(2) instead of fcntl(2), if any

    @staticmethod
    def draw(seed, mount_count):
        choose = random.Random(seed)
        weights = {step: weight * choose.choice((1, 1, 3)) for step, weight in STEPS.items() if step in ("append", "read") or choose.random() < 0.65}
        mounts = choose.sample(range(mount_count), choose.randint(2, mount_count))
        return Round(seed, weights, [mounts[i % len(mounts)] for i in range(WORKERS)], choose.random() < 0.7, choose.choice((*LOCKS, "")))


@dataclasses.dataclass(eq=False)
class Call:
    worker: int
    mount: int
    kind: str
    how: str
    begin: float
    end: float = math.inf
    first: int = 0  # the cell of values[0]; unknown for an append
    values: tuple = ()  # written or read
    size: float = None  # set or seen. A read sees it if it ends early
    synced: float = math.inf  # for a store: when other mounts must see it
    mode: int = None
    mtime: int = None
    links: int = None


def bytes_of(values):
    return b"".join(b"%d" % value * (CELL // DIGITS) for value in values)


def values_of(data):
    def value(cell):
        word = cell[:DIGITS]
        if cell != word * (CELL // DIGITS):
            return TORN
        return int(word) if word.isdigit() else TORN if any(word) else 0

    return tuple(value(data[at:at + CELL]) for at in range(0, len(data), CELL))


def in_cells(size):
    return size / CELL if size % CELL else size // CELL


def create(path):
    """Without a chmod, which would open a known gap in each round."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, MODE), "wb") as file:
        file.write(bytes_of([COUNTER] + [INITIAL] * (LOG - 1)))


class Mapping:
    """A shared mapping. The kernel copies from and to it, so that a bad page gives EFAULT instead of SIGBUS."""

    def __init__(self, fd):
        LIBC.mmap.restype = ctypes.c_ssize_t
        self.address = LIBC.mmap(None, ctypes.c_size_t(SIZE_MAX * CELL), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        checked(self.address == -1)
        self.buffer = os.memfd_create("cells")

    def load(self, first, count):
        """Ends before a bad page."""
        copied = in_c("pwrite", self.buffer, self.address + first * CELL, count * CELL, 0)
        return os.pread(self.buffer, max(copied, 0), 0)

    def store(self, first, data):
        os.pwrite(self.buffer, data, 0)
        return in_c("pread", self.buffer, self.address + first * CELL, len(data), 0) == len(data)

    def sync(self):
        checked(in_c("msync", self.address, SIZE_MAX * CELL, 4))  # MS_SYNC

    def close(self):
        checked(in_c("munmap", self.address, SIZE_MAX * CELL))
        os.close(self.buffer)


class OneFileWorker:
    """Workers count from 1. Each method that STEPS names is one step."""

    def __init__(self, number, mount, path, plan):
        self.number, self.mount, self.path, self.plan = number, mount, path, plan
        self.random = random.Random(f"{plan.seed}/{number}")
        self.numbers = itertools.count(number * EACH + 1)
        self.calls = []
        self.unsynced = []
        self.linked = False
        self.size = LOG  # as last seen

    def run(self, steps, pause, failed):
        """All workers pause at the same time, so that their calls still meet."""
        self.open()
        for step in self.random.choices(list(self.plan.weights), list(self.plan.weights.values()), k=steps):
            if failed.is_set():
                break
            if (phase := time.monotonic() % (BURST + pause)) > BURST:
                time.sleep(BURST + pause - phase)
            getattr(self, step)()
        self.close()

    @contextlib.contextmanager
    def call(self, kind, how, **details):
        call = Call(self.number, self.mount, kind, how, time.monotonic(), **details)
        self.calls.append(call)
        yield call
        call.end = time.monotonic()

    def new_values(self, count):
        return tuple(itertools.islice(self.numbers, count))

    def some_cells(self):
        return self.random.choice((1, 1, 2, 3, self.random.randint(1, 3 * PAGE)))

    # ---- descriptors

    def name(self):
        return f"{self.path}.{self.number}" if self.linked and self.random.random() < 0.5 else self.path

    def open(self):
        with self.call("open", "open"):
            self.fd, self.writer, self.appender = (os.open(self.name(), flags) for flags in (os.O_RDWR, os.O_WRONLY, os.O_WRONLY | os.O_APPEND))
            self.mapping = Mapping(self.fd)

    def close(self):
        with self.syncing("close"):
            self.mapping.close()
            for fd in (self.fd, self.writer, self.appender):
                os.close(fd)

    def reopen(self):
        self.close()
        self.open()

    @contextlib.contextmanager
    def syncing(self, how):
        with self.call("sync", how) as call:
            yield
        while self.unsynced:
            self.unsynced.pop().synced = call.end

    def sync(self):
        how = self.random.choice(("msync", "fsync"))
        with self.syncing(how):
            if how == "msync":
                self.mapping.sync()
            else:
                os.fsync(self.fd)

    def remap(self):
        with self.syncing("munmap"):
            self.mapping.close()
            self.mapping = Mapping(self.fd)

    @contextlib.contextmanager
    def locked(self, name, shared=False):
        """Close no descriptor inside: that would release a POSIX lock."""
        how = "flock" if name == self.plan.flock else self.random.choice(("POSIX", "OFD"))

        def set_lock(flock_type, fcntl_type):
            if how == "flock":
                fcntl.flock(self.fd, flock_type)
            else:
                fcntl.fcntl(self.fd, fcntl.F_SETLKW if how == "POSIX" else fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", fcntl_type, 0, LOCKS.index(name), 1, 0))

        with self.call("wait", f"{how} {name}"):
            set_lock(*((fcntl.LOCK_SH, fcntl.F_RDLCK) if shared else (fcntl.LOCK_EX, fcntl.F_WRLCK)))
        try:
            with self.call("share" if shared else "hold", name):
                yield
        finally:
            set_lock(fcntl.LOCK_UN, fcntl.F_UNLCK)

    # ---- reading

    def stat(self):
        how = self.random.choice(("fstat", "fstat", "stat"))
        with self.call("stat", how) as call:
            seen = os.stat(self.fd if how == "fstat" else self.name())
            call.size, call.mode, call.mtime, call.links = in_cells(seen.st_size), seen.st_mode & 0o7777, seen.st_mtime_ns, seen.st_nlink
        self.size = int(call.size)

    def seek(self):
        with self.call("seek", "lseek") as call:
            call.size = in_cells(os.lseek(self.fd, 0, os.SEEK_END))
        self.size = int(call.size)

    def read_cells(self, first, count, fd=None, how="pread"):
        with self.call("read", how, first=first) as call:
            data = os.pread(fd or self.fd, count * CELL, first * CELL)
        call.values = values_of(data)
        if len(data) < count * CELL:
            self.size = call.size = first + in_cells(len(data))
        return call.values

    def load_cells(self, first, count):
        """The cells must exist according to the last call, which is part of this one: it has updated the kernel's size."""
        with self.call("load", "load", first=first) as call:
            call.begin = self.calls[-2].begin if first + count > LOG else call.begin
            data = self.mapping.load(first, count)
        call.values = values_of(data)
        if len(data) < count * CELL:
            call.size = first + in_cells(len(data))
        return call.values

    def some_range(self):
        """Mostly the end of the log."""
        size = int(self.size)
        below = self.random.randrange
        first = self.random.choice((size - self.some_cells(), size - below(6 * PAGE), below(LOG), below(size + 1)))
        return max(first, 0), self.random.randint(1, 8 * PAGE)

    def read(self):
        if self.random.random() < 0.8:
            self.read_cells(*self.some_range())
        else:
            self.read_opened(*self.some_range())

    def read_opened(self, first, count, o_direct=False):
        with self.call("open", "open"):
            fd = os.open(self.name(), os.O_RDONLY | (os.O_DIRECT if o_direct else 0))
        try:
            return self.read_cells(first, count, fd, "O_DIRECT" if o_direct else "O_RDONLY")
        finally:
            os.close(fd)

    def load(self):
        self.random.choice((self.stat, self.stat, self.seek))()
        first, count = self.some_range()
        if first < self.size:
            self.load_cells(first, min(count, self.size - first))

    # ---- changing cells

    def write_cells(self, first, values):
        """The write-only descriptor may bypass the kernel's pages, so a later write-back could undo its writes."""
        fd = self.fd if self.unsynced else self.random.choice((self.fd, self.writer))
        with self.call("write", "pwrite" if fd == self.fd else "O_WRONLY", first=first, values=values):
            assert os.pwrite(fd, bytes_of(values), first * CELL) == len(values) * CELL

    def store_cells(self, first, values):
        with self.call("store", "store", first=first, values=values) as call:
            if not self.mapping.store(first, bytes_of(values)):
                call.kind, call.how = "refused", "SIGBUS"
        self.unsynced.append(call)

    def zero_cells(self, first, count):
        how, mode = self.random.choice((("punch", PUNCH_HOLE), ("zero", ZERO_RANGE)))
        with self.call("write", how, first=first, values=(0,) * count):
            fallocate(self.fd, mode | KEEP_SIZE, first * CELL, count * CELL)

    def own_cells(self):
        count = min(self.some_cells(), PAGE)
        return self.number * PAGE + self.random.randint(0, PAGE - count), count

    def write(self):
        first, count = self.own_cells()
        self.write_cells(first, self.new_values(count))

    def store(self):
        first, count = self.own_cells()
        self.store_cells(first, self.new_values(count))
        if self.random.random() < 0.5:
            self.sync()

    def zero(self):
        self.zero_cells(*self.own_cells())

    def count(self):
        with self.locked("counter"):
            value, = self.random.choice((self.read_cells, self.load_cells))(0, 1)
            assert value >= COUNTER, f"the counter is {value}"
            self.random.choice((self.write_cells, self.store_cells))(0, (value + 1,))
            if self.unsynced:
                self.sync()

    def rewrite(self):
        """Changes cells that this worker has appended."""
        with self.locked("size", shared=True):
            self.seek()
            first = max(LOG, self.size - 8 * PAGE)
            own = [first + i for i, value in enumerate(self.read_cells(first, 12 * PAGE)) if value // EACH == self.number]
            pages = [cell for cell in own if cell % PAGE == 0 and set(range(cell, cell + PAGE)) <= set(own)]
            if pages and "store" in self.plan.weights:
                self.store_cells(pages[-1], self.new_values(PAGE))
                self.sync()
            elif own and "zero" in self.plan.weights and self.random.random() < 0.3:
                self.zero_cells(self.random.choice(own), 1)
            elif own:
                self.write_cells(self.random.choice(own), self.new_values(1))

    # ---- changing the size

    def append(self):
        values = self.new_values(self.some_cells())
        if self.plan.o_append:
            with self.call("append", "O_APPEND", values=values):
                assert os.write(self.appender, bytes_of(values)) == len(values) * CELL
            return
        with self.locked("size"):
            self.stat()
            fd = self.random.choice((self.fd, self.writer))
            with self.call("append", "pwrite" if fd == self.fd else "O_WRONLY", values=values):
                assert os.pwrite(fd, bytes_of(values), self.size * CELL) == len(values) * CELL

    def allocate(self):
        with contextlib.nullcontext() if self.plan.o_append else self.locked("size"):
            end = max(int(self.size) + self.random.randint(-PAGE, PAGE), LOG)
            first = self.random.choice((0, self.random.randrange(end)))
            keeps_size = self.random.random() < 0.2
            with self.call("allocate", f"fallocate from {first} to {end}", size=0 if keeps_size else end):
                fallocate(self.fd, KEEP_SIZE if keeps_size else 0, first * CELL, (end - first) * CELL)

    def truncate(self):
        with self.locked("size"):
            size = int(self.size)
            size = max(LOG, self.random.choice((size - self.some_cells(), size + self.some_cells(), self.random.randrange(size + 1))))
            how = self.random.choice(("ftruncate", "truncate"))
            with self.call("truncate", how, size=size) as call:
                try:
                    os.truncate(self.fd if how == "ftruncate" else self.name(), size * CELL)
                    self.size = size
                except OSError as error:
                    if error.errno != errno.EBUSY:
                        raise
                    call.kind, call.how = "refused", "EBUSY"

    # ---- changing attributes

    def chmod(self):
        with self.call("chmod", "chmod", mode=MODE | self.random.randrange(0o100)) as call:
            os.chmod(self.random.choice((self.fd, self.name())), call.mode)

    def utime(self):
        with self.call("utime", "utime", mtime=next(self.numbers)) as call:
            os.utime(self.random.choice((self.fd, self.name())), ns=(call.mtime, call.mtime))

    def link(self):
        kind = "unlink" if self.linked else "link"
        with self.call(kind, kind):
            if self.linked:
                os.unlink(f"{self.path}.{self.number}")
            else:
                os.link(self.path, f"{self.path}.{self.number}")
        self.linked = not self.linked
