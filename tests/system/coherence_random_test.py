"""Several processes on two or three mounts of a cluster do random work on a few objects. Each object is a register
(a range of a file, an owner, a size, the target of a name...), and its history must be linearizable: no read
returns an older value than the last acknowledged write, on any mount. This must also hold during failovers, and
while mounts are stopped, continued and killed.

    coherence_random_test.py [TEST] [--seed N] [--seconds N]

By default, each test makes a fixed number of calls and faults. With --seconds, it goes on for that long.
"""

import contextlib
import errno
import itertools
import mmap
import multiprocessing
import os
import pickle
import random
import signal
import struct
import subprocess
import sys
import time
import traceback

from linearizability import NEVER, Op, first_wrong, without_unseen, wrong_log
from local_cluster import PATIENCE, main, wait_ended, wait_for

SEED = None
SECONDS = None
PAGE = 4096
WORD = 8
# (offset, size) of single writes: within a page, across a page boundary, a whole page, and many pages from the middle
# of one to the middle of another.
RANGES = [(0, 64), (PAGE - 40, 80), (4 * PAGE, PAGE), (8 * PAGE + 1000, 150_000)]
FILES = 2
MAPPED = 64 * PAGE  # one page for each mount's stores into a mapping
RECORD = 16
NAMES = "abc"
FOLDERS = "xy"


class Worker:
    """A process on one mount. Records its calls as operations on registers, by name."""

    def __init__(self, number, mount, path, shared, seed):
        self.number, self.mount, self.path, self.shared = number, mount, path, shared
        self.random = random.Random(seed)
        self.token = number * 1_000_000_000
        self.ops = []  # (register, Op)
        self.appends, self.logs = [], []
        self.errors = []
        self.begin = 0.0
        self.held = {}
        self.dir = -1

    # ---- open files

    def open_all(self):
        self.dir = os.open(f"{self.path}/work", os.O_RDONLY | os.O_DIRECTORY)
        for i in range(FILES):
            self.held[i] = os.open(f"data{i}", os.O_RDWR, dir_fd=self.dir)
        self.held["log"] = os.open("log", os.O_RDWR | os.O_APPEND, dir_fd=self.dir)
        self.held["size"] = os.open("size", os.O_RDWR, dir_fd=self.dir)
        self.held["map"] = mmap.mmap(self.held[0], MAPPED + 8 * PAGE)

    def close_all(self):
        with contextlib.suppress(OSError, KeyError):
            self.held.pop("map").close()
        for fd in [*self.held.values(), self.dir]:
            with contextlib.suppress(OSError):
                os.close(fd)
        self.held, self.dir = {}, -1

    # ---- recording

    def new_token(self):
        self.token += 1
        return self.token

    def did(self, register, kind, value, failed=False):
        self.ops.append((register, Op(self.begin, NEVER if failed else time.monotonic(), kind, value, f"mount {self.mount} worker {self.number}")))

    def changed(self, register, kind, value, work):
        """Records a change. If it fails with an expected error, it may have taken effect, or still will."""
        try:
            work()
        except OSError:
            self.did(register, kind, value, failed=True)
            raise
        self.did(register, kind, value)

    # ---- ranges of files

    def write_range(self):
        i, at = self.random.randrange(FILES), self.random.randrange(len(RANGES))
        offset, size = RANGES[at]
        token = self.new_token()
        data = struct.pack("<Q", token) * (size // WORD)
        fresh = self.random.random() < 0.3

        def write():
            fd = os.open(f"data{i}", os.O_WRONLY, dir_fd=self.dir) if fresh else self.held[i]
            try:
                wrote = os.pwrite(fd, data, offset)
                if wrote != len(data):  # the kernel has split the write, and a part has failed
                    raise OSError(errno.EIO, f"{wrote} of {len(data)} bytes were written")
                if self.shared.fsyncs or self.random.random() < 0.05:
                    os.fsync(fd)
            finally:
                if fresh:
                    os.close(fd)

        # A write counts as several registers, because readers may see only some of its pages.
        failure = None
        try:
            write()
        except OSError as error:
            failure = error
        for end in ("first", "last"):
            self.did(f"data{i}.{at}.{end}", "write", token, failed=failure is not None)
        if failure:
            raise failure

    def read_all(self, fd, size, offset):
        data = os.pread(fd, size, offset)
        if self.shared.allowed and 0 < len(data) < size:
            # The mount has died during the read: the kernel returns what it has, and reports the error with the next
            # call.
            data += os.pread(fd, size - len(data), offset + len(data))
        return data

    def read_range(self):
        i, at = self.random.randrange(FILES), self.random.randrange(len(RANGES))
        offset, size = RANGES[at]
        how = self.random.random()
        if how < 0.4:
            data = self.read_all(self.held[i], size, offset)
        elif how < 0.6 and i == 0 and at < 3 and self.shared.maps:
            data = self.held["map"][offset : offset + size]
        else:
            fd = os.open(f"data{i}", os.O_RDONLY, dir_fd=self.dir)
            try:
                data = self.read_all(fd, size, offset)
            finally:
                os.close(fd)
        assert len(data) == size, f"{len(data)} of {size} bytes"
        words = struct.unpack(f"<{size // WORD}Q", data)
        self.did(f"data{i}.{at}.first", "read", words[0])
        self.did(f"data{i}.{at}.last", "read", words[-1])

    def store(self):
        """Stores into a mapping and calls msync. Until then, only this mount has the data, so only others read it.
        One worker per mount does this."""
        token = self.new_token()
        offset = MAPPED + self.mount * PAGE

        def work():
            self.held["map"][offset : offset + WORD] = struct.pack("<Q", token)
            self.held["map"].flush(offset, PAGE)

        self.changed(f"store{self.mount}", "write", token, work)

    def read_store(self):
        other = self.random.choice([m for m in range(self.shared.mounts) if m != self.mount])
        offset = MAPPED + other * PAGE
        data = self.held["map"][offset : offset + WORD] if self.random.random() < 0.5 else os.pread(self.held[0], WORD, offset)
        self.did(f"store{other}", "read", struct.unpack("<Q", data)[0])

    # ---- attributes

    def set_owner(self):
        uid = self.new_token() % 0x7FFF_FFFF
        self.changed("uid", "write", uid, lambda: os.chown("attributes", uid, -1, dir_fd=self.dir))

    def set_time(self):
        ns = self.new_token()
        self.changed("mtime", "write", ns, lambda: os.utime("attributes", ns=(0, ns), dir_fd=self.dir))

    def set_xattr(self):
        token = self.new_token()
        path = f"/proc/self/fd/{self.dir}/attributes"
        self.changed("xattr", "write", token, lambda: os.setxattr(path, "user.token", struct.pack("<Q", token)))

    def read_attributes(self):
        if self.random.random() < 0.3:
            value = os.getxattr(f"/proc/self/fd/{self.dir}/attributes", "user.token")
            return self.did("xattr", "read", struct.unpack("<Q", value)[0])
        found = os.stat("attributes", dir_fd=self.dir)
        self.did("uid", "read", found.st_uid)
        self.did("mtime", "read", found.st_mtime_ns)

    def set_size(self):
        size = self.new_token()

        def work():
            if self.random.random() < 0.5:
                os.ftruncate(self.held["size"], size)
            else:
                os.truncate(f"/proc/self/fd/{self.dir}/size", size)

        self.changed("size", "write", size, work)

    def read_size(self):
        # Not with lseek(SEEK_END): during a recall, the kernel may use an old size (docs/consistency.md, "Known gaps").
        found = os.fstat(self.held["size"]) if self.random.random() < 0.5 else os.stat("size", dir_fd=self.dir)
        self.did("size", "read", found.st_size)

    # ---- names

    def name(self):
        """The register of a name contains the token in its symlink."""
        return self.random.choice(NAMES)

    def create_name(self):
        name, token = self.name(), self.new_token()
        try:
            self.changed(f"name.{name}", "create", token, lambda: os.symlink(str(token), f"names/{name}", dir_fd=self.dir))
        except FileExistsError:
            self.ops.pop()
            self.did(f"name.{name}", "present", True)

    def replace_name(self):
        name, token = self.name(), self.new_token()
        os.symlink(str(token), f"names/.{token}", dir_fd=self.dir)
        self.changed(f"name.{name}", "write", token,
                     lambda: os.rename(f"names/.{token}", f"names/{name}", src_dir_fd=self.dir, dst_dir_fd=self.dir))

    def remove_name(self):
        name = self.name()
        try:
            self.changed(f"name.{name}", "remove", None, lambda: os.unlink(f"names/{name}", dir_fd=self.dir))
        except FileNotFoundError:
            self.ops.pop()
            self.did(f"name.{name}", "present", False)

    def read_name(self):
        name = self.name()
        try:
            self.did(f"name.{name}", "read", int(os.readlink(f"names/{name}", dir_fd=self.dir)))
        except FileNotFoundError:
            self.did(f"name.{name}", "read", None)

    def look_at_name(self):
        name = self.name()
        try:
            os.stat(f"names/{name}", dir_fd=self.dir, follow_symlinks=False)
            self.did(f"name.{name}", "present", True)
        except FileNotFoundError:
            self.did(f"name.{name}", "present", False)

    def list_names(self):
        fd = os.open("names", os.O_RDONLY | os.O_DIRECTORY, dir_fd=self.dir)
        try:
            found = os.listdir(fd)
        finally:
            os.close(fd)
        for name in NAMES:
            self.did(f"name.{name}", "present", name in found)
        for name in FOLDERS:
            self.did(f"folder.{name}", "present", name in found)

    def make_folder(self):
        name = self.random.choice(FOLDERS)
        try:
            self.changed(f"folder.{name}", "create", 1, lambda: os.mkdir(f"names/{name}", dir_fd=self.dir))
        except FileExistsError:
            self.ops.pop()
            self.did(f"folder.{name}", "present", True)

    def remove_folder(self):
        name = self.random.choice(FOLDERS)
        try:
            self.changed(f"folder.{name}", "remove", None, lambda: os.rmdir(f"names/{name}", dir_fd=self.dir))
        except FileNotFoundError:
            self.ops.pop()
            self.did(f"folder.{name}", "present", False)

    def look_at_folder(self):
        name = self.random.choice(FOLDERS)
        try:
            os.stat(f"names/{name}", dir_fd=self.dir)
            self.did(f"folder.{name}", "present", True)
        except FileNotFoundError:
            self.did(f"folder.{name}", "present", False)

    # ---- a log

    def append(self):
        record = b"%015d\n" % self.new_token()

        def work():
            fd = os.open("log", os.O_WRONLY | os.O_APPEND, dir_fd=self.dir) if self.random.random() < 0.3 else self.held["log"]
            try:
                assert os.write(fd, record) == RECORD
                if self.shared.fsyncs:
                    os.fsync(fd)
            finally:
                if fd != self.held["log"]:
                    os.close(fd)

        try:
            work()
        except OSError:
            self.appends.append((self.begin, NEVER, record))
            raise
        self.appends.append((self.begin, time.monotonic(), record))

    def read_log(self):
        data = b""
        while part := os.pread(self.held["log"], 1 << 20, len(data)):
            data += part
        assert len(data) % RECORD == 0, f"the log ends within a record: {data[-40:]}"
        self.logs.append((self.begin, time.monotonic(), [data[i : i + RECORD] for i in range(0, len(data), RECORD)]))

    # ---- choosing the next operation

    def choices(self):
        weights = {self.write_range: 8, self.read_range: 12, self.read_store: 3, self.set_owner: 1, self.set_time: 1, self.set_xattr: 1,
                   self.read_attributes: 4, self.set_size: 1, self.read_size: 2, self.create_name: 2, self.replace_name: 2,
                   self.remove_name: 3, self.read_name: 4, self.look_at_name: 3, self.list_names: 2, self.make_folder: 1,
                   self.remove_folder: 1, self.look_at_folder: 2, self.append: 2, self.read_log: 0.5}
        if not self.shared.maps:
            # A dead mount loses data that it has not synced, although others on the same mount may have read it.
            del weights[self.read_store], weights[self.read_log]
        elif self.number < self.shared.mounts:
            weights[self.store] = 3
        return list(weights), list(weights.values())

    def step(self, work):
        self.begin = time.monotonic()
        try:
            work()
        except OSError as error:
            self.errors.append((time.monotonic(), work.__name__, errno.errorcode[error.errno]))
            if error.errno in self.shared.allowed:
                return self.open_again()
            raise AssertionError(f"mount {self.mount}: {work.__name__}: {error}") from error
        longest = time.monotonic() - self.begin
        if longest > 3:
            print(f"        {time.strftime('%H:%M:%S')} mount {self.mount}: {work.__name__} took {longest:.1f} s", flush=True)
        self.shared.longest[self.number] = max(self.shared.longest[self.number], longest)
        self.shared.steps[self.number] += 1

    def open_again(self):
        """After an error, the handles may belong to a mount that has died."""
        self.close_all()
        while not self.shared.over.is_set():
            try:
                return self.open_all()
            except OSError:
                time.sleep(0.05)

    def run(self):
        self.open_all()
        works, weights = self.choices()
        while not self.shared.over.is_set():
            self.step(self.random.choices(works, weights)[0])
            pause = self.random.random()
            if pause < 0.02:
                time.sleep(pause)
        self.close_all()


class Shared:
    """State shared by the processes."""

    def __init__(self, workers, mounts, fsyncs, allowed, maps):
        self.over = multiprocessing.Event()
        self.longest = multiprocessing.Array("d", workers)
        self.steps = multiprocessing.Array("L", workers, lock=False)  # those without an error
        self.mounts, self.fsyncs, self.allowed, self.maps = mounts, fsyncs, allowed, maps


class Pace:
    """Paces a test by the progress of its workers."""

    def __init__(self, shared, processes):
        self.shared, self.processes = shared, processes
        self.until = time.monotonic() + (SECONDS or 0)

    def failed(self):
        return not all(process.is_alive() for process in self.processes)

    def work(self, steps, seconds_if_long=0):
        """Waits until each worker has made this many more steps, or one has failed."""
        goals = [done + steps for done in self.shared.steps]
        if SECONDS:
            time.sleep(seconds_if_long)
        wait_for(f"{steps} steps of each worker", lambda: self.failed() or all(done >= goal for done, goal in zip(self.shared.steps, goals)))

    def rounds(self, count):
        """The numbers of at least this many rounds. More follow until the time of --seconds is over."""
        return itertools.takewhile(lambda number: not self.failed() and (number < count or time.monotonic() < self.until), itertools.count())


def work_in_a_process(worker, path):
    try:
        os.setpgid(0, 0)
        worker.run()
        failure = None
    except BaseException:
        failure = traceback.format_exc()
    with open(path, "wb") as f:
        pickle.dump((worker.ops, worker.appends, worker.logs, worker.errors, failure), f)


def prepare(mnt):
    os.mkdir(f"{mnt}/work")
    os.mkdir(f"{mnt}/work/names")
    for i in range(FILES):
        with open(f"{mnt}/work/data{i}", "wb") as f:
            f.write(bytes(MAPPED + 8 * PAGE))
    for name in ("attributes", "size", "log"):
        open(f"{mnt}/work/{name}", "wb").close()
    os.setxattr(f"{mnt}/work/attributes", "user.token", bytes(WORD))
    os.utime(f"{mnt}/work/attributes", ns=(0, 0))


class Blind:
    """A time in which a mount's kernel may return old values, such as from the stop of the mount's process to its first
    reply after it continues."""

    def __init__(self, mount, begin, end):
        self.mount, self.begin, self.end = mount, begin, end

    def covers(self, mount, begin, end):
        return mount == self.mount and begin < self.end and end > self.begin


def check(results, blind, final):
    registers, appends, logs = {}, [], [final["log"]]
    # The kernel stores written data in its pages before the mount receives it. Readers on the same mount may therefore
    # see it before the write returns or fails; readers on other mounts may not.
    written = {(op.mount(), register, op.value): op.end for ops, *_ in results for register, op in ops if op.kind == "write"}
    # During a truncation, Linux 7.3 ignores the size that its mount returns (docs/consistency.md, "Known gaps").
    truncations = [Blind(op.mount(), op.begin, op.end) for ops, *_ in results for register, op in ops if (register, op.kind) == ("size", "write")]
    for ops, own_appends, own_logs, _, _ in results:
        for register, op in ops:
            if (register, op.kind) == ("size", "read") and any(one.covers(op.mount(), op.begin, op.end) for one in truncations):
                continue
            pages = op.kind == "read" and register.startswith(("data", "store"))
            unfinished = written.get((op.mount(), register, op.value), 0) > op.begin
            if pages and (unfinished or any(b.covers(op.mount(), op.begin, op.end) for b in blind)):
                continue
            registers.setdefault(register, []).append(op)
        appends += own_appends
        logs += own_logs
    wrong = []
    for register, ops in sorted(registers.items()):
        ops = without_unseen(ops)
        first = first_wrong(ops, None if register.startswith(("name", "folder")) else 0)
        if first:
            around = sorted((op for op in ops if op.begin < first.end and op.end > first.begin - 0.5), key=lambda op: op.begin)[-25:]
            wrong.append(f"{register}: fits into no order: {first}\n  " + "\n  ".join(map(str, around)))
    logs.append(logs.pop(0))
    failure = wrong_log(appends, logs)
    if failure:
        wrong.append(f"log: {failure}")
    assert not wrong, "\n".join(wrong)
    return sum(map(len, registers.values())), len(appends)


def read_log_at_last(mnt):
    begin = time.monotonic()
    with open(f"{mnt}/work/log", "rb") as f:
        data = f.read()
    return {"log": (begin, time.monotonic(), [data[i : i + RECORD] for i in range(0, len(data), RECORD)])}


def mount_for_work(cluster, name, options):
    """The second mount has a disk cache. It must bypass it, because the workers keep their files open for writing."""
    return cluster.mount(name, cluster.with_disk_cache(name, options) if name == "m1" else options)


def random_work(cluster, options, steps, faults=None, fsyncs=False, allowed=(), maps=True, each=2):
    """Runs workers on mounts with these options. `faults(mounts, pace)` runs meanwhile, and returns the Blind times.
    Each worker makes `steps` steps before the faults, and again after them."""
    seed = SEED if SEED is not None else int.from_bytes(os.urandom(4), "big")
    print(f"        seed {seed}", flush=True)
    mounts = [mount_for_work(cluster, f"m{i}", option) for i, option in enumerate(options)]
    prepare(mounts[0])
    count = each * len(mounts)
    shared = Shared(count, len(mounts), fsyncs, allowed, maps)
    fork = multiprocessing.get_context("fork")
    files = [os.path.join(cluster.folder, f"history{i}") for i in range(count)]
    workers = [Worker(i, i % len(mounts), mounts[i % len(mounts)], shared, f"{seed}/{i}") for i in range(count)]
    processes = [fork.Process(target=work_in_a_process, args=(w, f), daemon=True) for w, f in zip(workers, files)]
    for process in processes:
        process.start()
    pace = Pace(shared, processes)
    try:
        pace.work(steps)
        blind = faults(mounts, pace) if faults else None
        for _ in pace.rounds(1):
            pace.work(steps)
    finally:
        shared.over.set()
        for process in processes:
            process.join(PATIENCE)
    assert not any(p.is_alive() for p in processes), "an operation hangs"
    results = []
    for path in files:
        with open(path, "rb") as f:
            results.append(pickle.load(f))
    failures = [r[4] for r in results if r[4]]
    assert not failures, "\n".join(failures)
    operations, appends = check(results, blind or [], read_log_at_last(mounts[-1]))
    errors = [e for r in results for e in r[3]]
    print(f"        {operations} answers, {appends} records, longest operation {max(shared.longest):.2f} s, errors: "
          f"{sorted({e[1:] for e in errors})}", flush=True)
    return errors, max(shared.longest)


# ---- tests


def three_mounts(cluster):
    cluster.up()
    random_work(cluster, ["", "", "kernel=6.1"], 200)


def two_mounts_with_what_linux_6_1_has(cluster):
    cluster.up()
    random_work(cluster, ["kernel=6.1", "kernel=6.1"], 150)


def leaders_are_killed(cluster):
    cluster.master_count = 3
    cluster.tcp = True
    cluster.up()

    def faults(mounts, pace):
        for _ in pace.rounds(3):
            leader = wait_for("a leader", cluster.leader)
            cluster.kill(leader)
            pace.work(30, seconds_if_long=2)
            cluster.start(leader)
            wait_for("three masters", lambda: sum(1 for m in cluster.group()["masters"] if m["answers"]) == 3)
            pace.work(10, seconds_if_long=2)

    random_work(cluster, ["", ""], 30, faults)


def mounts_are_stopped(cluster, how_long=(0.5, 3, 12)):
    cluster.up()

    def faults(mounts, pace):
        blind = []
        for i, seconds in enumerate(how_long):
            mnt = mounts[i % len(mounts)]
            pid = int(cluster.mount_pids(mnt)["pid"])
            begin = time.monotonic()
            os.kill(pid, signal.SIGSTOP)
            cluster.stopped.add(pid)
            time.sleep(seconds)
            os.kill(pid, signal.SIGCONT)
            cluster.stopped.discard(pid)
            os.statvfs(mnt)
            blind.append(Blind(str(i % len(mounts)), begin, time.monotonic()))
            pace.work(30)
        return blind

    random_work(cluster, ["", ""], 30, faults, fsyncs=True, allowed=(errno.EIO,))


def a_mount_is_stopped_for_a_minute(cluster):
    mounts_are_stopped(cluster, (60,))


def mounts_are_killed(cluster):
    cluster.up()

    def faults(mounts, pace):
        for number in pace.rounds(4):
            mnt = mounts[number % len(mounts)]
            pid = int(cluster.mount_pids(mnt)["pid"])
            os.kill(pid, signal.SIGKILL)
            wait_ended("the mount", pid)
            subprocess.run(["umount", "-l", mnt], stderr=subprocess.DEVNULL, check=False)
            cluster.mounts.remove(mnt)
            mount_for_work(cluster, os.path.basename(mnt), "norestart")
            pace.work(40, seconds_if_long=2)

    # No mappings: accessing one on a dead mount causes SIGBUS.
    random_work(cluster, ["norestart"] * 2, 30, faults, fsyncs=True, maps=False,
                allowed=(errno.EIO, errno.ENOTCONN, errno.ECONNABORTED, errno.ENODEV))


def processes_of_mounts_are_replaced(cluster):
    """No call may fail."""
    cluster.up()

    def faults(mounts, pace):
        for number in pace.rounds(16):
            mnt = mounts[number % len(mounts)]
            pid = cluster.mount_pids(mnt)["pid"]
            os.kill(int(pid), signal.SIGKILL)
            wait_for("the next process", lambda: cluster.mount_pids(mnt)["pid"] != pid)
            pace.work(15)  # a process that is killed before it works counts as a failed start

    random_work(cluster, ["", ""], 30, faults)


if __name__ == "__main__":
    for option in ("--seed", "--seconds"):
        if option in sys.argv:
            at = sys.argv.index(option)
            value = int(sys.argv[at + 1])
            del sys.argv[at:at + 2]
            SEED, SECONDS = (value, SECONDS) if option == "--seed" else (SEED, value)
    main([three_mounts, two_mounts_with_what_linux_6_1_has, leaders_are_killed, mounts_are_stopped, mounts_are_killed,
          processes_of_mounts_are_replaced],
         only_by_name=[a_mount_is_stopped_for_a_minute])
