"""Random calls on two files, each immediately compared with a model in memory: through one mount, through two
alternately, while chunkservers and masters die, and after the mount itself was killed.

    file_random_test.py [TEST] [--seed N] [--seeds N] [--steps N] [--seconds N] [--local DIRECTORY]

A failure prints its seed, and the calls that led to it. With --local, the calls use directories on this machine's
disk.
"""

import errno
import faulthandler
import itertools
import mmap
import os
import random
import signal
import subprocess
import sys
import time
import traceback

from local_cluster import main, run, three_masters, wait_ended, wait_for
from support.file_model import PAGE, ZEROS, FileModel, pages_of
from support.system_calls import KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE, fallocate

CHUNK = 64 << 20
LARGEST = 5 * CHUNK
FILES = ("a", "b")
HOW = {"plain": os.O_RDWR, "append": os.O_RDWR | os.O_APPEND, "direct": os.O_RDWR | os.O_DIRECT, "sync": os.O_RDWR | os.O_SYNC,
       "dsync": os.O_RDWR | os.O_DSYNC, "reader": os.O_RDONLY}
ARGUMENTS = {"seed": None, "seeds": None, "steps": None, "seconds": 0, "local": None}


def pieces(data, sizes):
    """Splits the data into parts of about these sizes, for calls that take several buffers."""
    at, parts = 0, []
    for size in itertools.cycle(sizes):
        if at >= len(data):
            return parts
        parts.append(data[at:at + size])
        at += size


class Mapping:
    """A shared mapping of a part of a file."""

    def __init__(self, fd, offset, length):
        self.begin, self.end = offset, offset + length
        self.memory = mmap.mmap(fd, length, mmap.MAP_SHARED, mmap.PROT_READ | mmap.PROT_WRITE, offset=offset)


class Tester:
    """A process that makes calls alternately on the mounts. `crash(mount)` kills a mount and mounts it again.
    While servers fail, st_blocks may include holes (docs/consistency.md)."""

    def __init__(self, mounts, seed, log, crash=None, servers_fail=False):
        self.mounts, self.log, self.crash, self.servers_fail = mounts, log, crash, servers_fail
        self.random = random.Random(seed)
        self.models = {name: FileModel() for name in FILES}
        self.last_mount = dict.fromkeys(FILES)
        self.handles, self.mappings = {}, {}
        self.calls = []
        for name in FILES:
            fd = os.open(f"{mounts[0]}/{name}", os.O_CREAT | os.O_EXCL | os.O_RDWR)
            if crash:
                os.fsync(fd)  # the first step may kill the mount, and the model has no lost names
            os.close(fd)
        self.works = [(self.write, 30), (self.read, 25), (self.append, 5), (self.truncate, 6), (self.open_truncated, 1), (self.punch_or_zero, 8),
                      (self.allocate, 3), (self.copy_range, 5), (self.store, 8), (self.load, 6), (self.sync, 5), (self.reopen, 4), (self.seek, 5),
                      (self.look, 8), (self.check_all, 1), (self.forget, 1)]
        if crash:
            self.works.append((self.killed, 1))

    # ---- choosing arguments

    def place(self):
        """An offset: mostly near the beginning, sometimes around the end of a chunk, and often at a boundary."""
        base = self.random.choice((0,) * 8 + (CHUNK - 30 * PAGE, 2 * CHUNK - 300 * PAGE, 4 * CHUNK - 10 * PAGE))
        offset = base + self.random.randrange(self.random.choice((2 * PAGE, 60 * PAGE, 60 * PAGE, 500 * PAGE)))
        edge = self.random.random()
        if edge < 0.3:
            offset = max(0, offset // PAGE * PAGE + self.random.choice((0, 0, 0, -1, 1, 512)))
        elif edge < 0.4:
            offset = max(0, self.models[self.name].size + self.random.choice((0, 0, -1, 1, -PAGE, PAGE)))
        return min(offset, LARGEST)

    def length(self):
        kind = self.random.random()
        if kind < 0.3:
            return self.random.randrange(0, 20)
        if kind < 0.6:
            return self.random.randrange(1, 20) * PAGE
        if kind < 0.97:
            return self.random.randrange(30 * PAGE)
        return self.random.randrange(700 * PAGE)

    def handle(self, *kinds):
        """A descriptor of the file on the mount. It stays open until the file is opened again."""
        kind = self.random.choice(kinds)
        if kind == "direct" and ARGUMENTS["local"]:
            kind = "plain"  # a mount accepts any offset and length, a disk does not
        key = (self.mount, self.name, kind)
        if key not in self.handles:
            self.handles[key] = os.open(f"{self.mounts[self.mount]}/{self.name}", HOW[kind])
        return kind, self.handles[key]

    def note(self, what, offset=0, length=0):
        line = f"{len(self.calls)} {self.name}@{self.mount} {what} {offset}+{length} (size {self.model.size})"
        self.calls.append((line, self.name, offset, offset + length))
        self.log.write(line + "\n")

    def run(self, steps):
        works, weights = zip(*self.works)
        for _ in range(steps):
            self.name, self.mount = self.random.choice(FILES), self.random.randrange(len(self.mounts))
            self.model = self.models[self.name]
            work = self.random.choices(works, weights)[0]
            if self.last_mount[self.name] != self.mount and work not in (self.reopen, self.forget):  # neither accesses the file
                self.write_back_stores(self.name)
                self.model.synced()  # access from another mount makes the data durable first
                self.last_mount[self.name] = self.mount
            self.counted = False  # blocks, after an fsync
            work()
        for self.name in FILES:
            self.model = self.models[self.name]
            self.write_back_stores(self.name)
            for self.mount in range(len(self.mounts)):
                self.check_all()
        self.close_all()

    # ---- calls that change the file

    def write(self):
        offset, data = self.place(), self.random.randbytes(self.length())
        kind, fd = self.handle("plain", "plain", "plain", "direct", "sync", "dsync")
        self.note(f"write {kind}", offset, len(data))
        if not data:
            os.fstat(fd)  # the mount does not see this call, and another one may have written
        way = self.random.random()
        if way < 0.7:
            count = os.pwrite(fd, data, offset)
        elif way < 0.85:
            count = os.pwritev(fd, pieces(data, (1, 700, PAGE, 100_000))[:1000], offset) if len(data) < 3_000_000 else os.pwrite(fd, data, offset)
        else:
            os.lseek(fd, offset, os.SEEK_SET)
            count = os.write(fd, data)
        self.written(kind, offset, data, count)

    def append(self):
        data = self.random.randbytes(self.length())
        offset = self.model.size
        if offset + len(data) > LARGEST:
            return
        kind, fd = self.handle("append")
        self.note("append", offset, len(data))
        if not data:
            os.fstat(fd)
        self.written(kind, offset, data, os.write(fd, data))

    def written(self, kind, offset, data, count):
        self.model.write(offset, data)
        self.expect(count == len(data), f"wrote {count} of {len(data)}")
        if kind in ("sync", "dsync") and data:
            self.model.synced(offset, offset + len(data))

    def truncate(self):
        size = self.place() if self.random.random() < 0.8 else 0
        self.note("truncate", size, abs(self.model.size - size))
        if self.random.random() < 0.7:
            os.ftruncate(self.handle("plain", "direct")[1], size)
        else:
            os.truncate(f"{self.mounts[self.mount]}/{self.name}", size)
        shrinks = size < self.model.size
        self.model.truncate(size)
        if shrinks:  # otherwise it is only as durable as a write (docs/consistency.md)
            self.model.synced(0, 0)

    def open_truncated(self):
        self.note("open O_TRUNC", 0, self.model.size)
        os.close(os.open(f"{self.mounts[self.mount]}/{self.name}", os.O_WRONLY | os.O_TRUNC))
        self.model.truncate(0)
        self.model.synced(0, 0)

    def punch_or_zero(self):
        offset, length = self.place(), max(1, self.length())
        if self.random.random() < 0.1:
            length += CHUNK
        mode = self.random.choice((PUNCH_HOLE | KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE))
        self.note(f"fallocate {mode}", offset, length)
        fallocate(self.handle("plain", "direct")[1], mode, offset, length)
        self.model.zero(offset, length, mode & KEEP_SIZE, mode & PUNCH_HOLE)

    def allocate(self):
        offset, length, mode = self.place(), max(1, self.length()), self.random.choice((0, KEEP_SIZE))
        self.note(f"allocate {mode}", offset, length)
        fallocate(self.handle("plain")[1], mode, offset, length)
        self.model.allocate(offset, length, mode)

    def copy_range(self):
        """Copies from one file to the other, or within one."""
        source, begin, offset = self.random.choice(FILES), self.place(), self.place()
        length = min(self.length(), max(0, self.models[source].size - begin))
        if source == self.name and begin < offset + length and offset < begin + length:
            return
        if self.last_mount[source] != self.mount:
            self.write_back_stores(source)
            self.models[source].synced()
            self.last_mount[source] = self.mount
        data = self.models[source].read(begin, length)
        self.note(f"copy_file_range from {source} {begin} to", offset, length)
        target = self.handle("plain")[1]
        if not length:
            os.fstat(target)
        name, self.name = self.name, source
        fd = self.handle("plain", "reader")[1]
        os.fstat(fd)  # like `cp`, because the kernel uses the file size that it knows
        self.name, done = name, 0
        while done < length:
            count = os.copy_file_range(fd, target, length - done, begin + done, offset + done)
            self.expect(count > 0, f"copied {done} of {length}")
            done += count
        self.model.write(offset, data)

    def store(self):
        """Stores into a mapping. The data is written by a sync, or when another mount accesses the file."""
        mapping, offset, length = self.mapped_range()
        if not length:
            return
        data = self.random.randbytes(length)
        self.note("store", offset, length)
        at = offset - mapping.begin
        mapping.memory[at:at + length] = data
        self.model.write(offset, data)
        self.model.mapped.update(pages_of(offset, length))
        if self.random.random() < 0.3:
            begin, end = at // PAGE * PAGE, at + length
            self.note("msync", mapping.begin + begin, end - begin)
            mapping.memory.flush(begin, end - begin)
            self.model.synced(mapping.begin + begin, mapping.begin + end)

    def sync(self):
        kind, fd = self.handle("plain", "direct", "append")
        how = self.random.choice((os.fsync, os.fdatasync))
        self.note(f"{how.__name__} {kind}")
        how(fd)
        self.model.synced()
        self.counted = how is os.fsync
        self.look()

    def write_back_stores(self, name):
        """Writes back stores through mappings, so that other mounts see them."""
        model = self.models[name]
        if model.mapped:
            fd = os.open(f"{self.mounts[self.last_mount[name]]}/{name}", os.O_RDONLY)
            os.fsync(fd)
            os.close(fd)
            model.synced()

    def reopen(self):
        self.note("reopen")
        for key in [key for key in self.handles if key[:2] == (self.mount, self.name) and self.random.random() < 0.7]:
            os.close(self.handles.pop(key))
        mapping = self.mappings.pop((self.mount, self.name), None)
        if mapping:
            mapping.memory.close()  # stored data may still be dirty in the kernel

    def forget(self):
        """Drops the kernel's clean pages."""
        self.note("drop pages")
        os.posix_fadvise(self.handle("plain")[1], 0, 0, os.POSIX_FADV_DONTNEED)

    # ---- calls that read the file

    def read(self):
        offset, length = self.place(), self.length()
        kind, fd = self.handle("plain", "plain", "direct", "reader", "sync")
        self.note(f"read {kind}", offset, length)
        if len(self.mounts) > 1:
            os.fstat(fd)  # or zeros may appear after another mount's truncation (docs/limits.md, "Known gaps")
        way = self.random.random()
        if way < 0.7:
            seen = os.pread(fd, length, offset)
        elif way < 0.85:
            buffers = [bytearray(size) for size in (1, 4095, PAGE, 100_000, max(1, length))]
            count = os.preadv(fd, buffers, offset)
            length, seen = sum(map(len, buffers)), b"".join(buffers)[:count]
        else:
            os.lseek(fd, offset, os.SEEK_SET)
            seen = os.read(fd, length)
        self.same(offset, seen, self.model.read(offset, length))

    def mapped_range(self):
        """A mapping, and a range in it that is part of the file."""
        size = os.fstat(self.handle("plain")[1]).st_size
        self.expect(size == self.model.size, f"size {size}")
        key = (self.mount, self.name)
        mapping = self.mappings.get(key)
        if mapping is None or mapping.begin >= size or self.random.random() < 0.1:
            begin = min(self.place(), max(0, size - 1)) // PAGE * PAGE
            length = min(size - begin, 100 * PAGE)
            if length <= 0:
                return None, 0, 0
            if mapping:
                mapping.memory.close()
            self.note("mmap", begin, length)
            mapping = self.mappings[key] = Mapping(self.handle("plain")[1], begin, length)
        end = min(mapping.end, size)
        offset = self.random.randrange(mapping.begin, end)
        return mapping, offset, min(self.length(), end - offset)

    def load(self):
        mapping, offset, length = self.mapped_range()
        if length:
            self.note("load", offset, length)
            self.same(offset, mapping.memory[offset - mapping.begin:offset - mapping.begin + length], self.model.read(offset, length))

    def seek(self):
        """Holes must be zeros. Data may be zeros, too."""
        fd, offset = self.handle("plain", "reader")[1], self.place()
        self.note("seek", offset)
        if offset >= self.model.size:
            for whence in (os.SEEK_DATA, os.SEEK_HOLE):
                try:
                    self.expect(False, f"lseek {whence} behind the end gave {os.lseek(fd, offset, whence)}")
                except OSError as error:
                    self.expect(error.errno == errno.ENXIO, f"lseek {whence}: {error}")
            return
        hole = os.lseek(fd, offset, os.SEEK_HOLE)
        self.expect(offset <= hole <= self.model.size, f"hole at {hole}")
        data = self.next_data(fd, offset)
        self.expect(data >= offset and (data > offset) == (hole == offset), f"data at {data}, hole at {hole}")
        known = self.model._known(offset, data) if data > offset else []
        wrong = [page for page in known if self.model.read(max(page * PAGE, offset), min((page + 1) * PAGE, data) - max(page * PAGE, offset)).strip(b"\0")]
        self.expect(not wrong, f"pages {wrong} are reported as a hole up to {data}")

    def next_data(self, fd, offset):
        try:
            return os.lseek(fd, offset, os.SEEK_DATA)
        except OSError as error:
            self.expect(error.errno == errno.ENXIO, f"SEEK_DATA: {error}")
            return os.fstat(fd).st_size

    def look(self):
        way = self.random.random()
        path = f"{self.mounts[self.mount]}/{self.name}"
        seen = os.stat(path) if way < 0.5 else os.fstat(self.handle("plain", "reader")[1])
        self.expect(seen.st_size == self.model.size, f"stat: size {seen.st_size}")
        if way < 0.3:
            end = os.lseek(self.handle("plain")[1], 0, os.SEEK_END)
            self.expect(end == self.model.size, f"SEEK_END: {end}")
        if self.counted and not self.model.has_crashed and not ARGUMENTS["local"]:
            least, most = self.model.data_pages() * 8, len(self.model.stored) * 8
            estimated = self.model.guessed or self.servers_fail
            self.expect(least <= seen.st_blocks and (seen.st_blocks <= most or estimated),
                        f"{seen.st_blocks} blocks, and not {least} to {most}")

    def check_all(self):
        """Checks the whole file: data in the reported ranges, zeros elsewhere."""
        self.note("check all", 0, self.model.size)
        size, pages = self.contents()
        self.expect(size == self.model.size, f"size {size}")
        for page in sorted(pages.keys() | self.model.pages.keys()):
            seen, expected = pages.get(page, ZEROS), self.model.pages.get(page, ZEROS)
            if seen != expected:
                self.same(page * PAGE, seen, expected)

    def contents(self):
        fd, at, pages = os.open(f"{self.mounts[self.mount]}/{self.name}", os.O_RDONLY), 0, {}
        size = os.fstat(fd).st_size
        while at < size:
            begin = self.next_data(fd, at)
            if begin >= size:
                break
            at = os.lseek(fd, begin, os.SEEK_HOLE)
            for part in range(begin // PAGE * PAGE, at, 1 << 20):
                data = os.pread(fd, min(1 << 20, at - part), part)
                for i in range(0, len(data), PAGE):
                    pages[(part + i) // PAGE] = data[i:i + PAGE].ljust(PAGE, b"\0")
        os.close(fd)
        return size, pages

    # ---- killing the mount

    def killed(self):
        """Synced data must survive. Each byte written later may be old or new."""
        self.note("the mount is killed")
        for key in [key for key in self.mappings if key[0] == self.mount]:
            self.mappings.pop(key).memory.close()  # accessing it would fail after the mount has died
        lost = [key for key in self.handles if key[0] == self.mount]
        self.crash(self.mount)
        for key in lost:
            try:
                os.close(self.handles.pop(key))
            except OSError as error:
                self.expect(error.errno in (errno.ENOTCONN, errno.ECONNABORTED), f"close after the end of the mount: {error}")
        for self.name in FILES:
            self.model = self.models[self.name]
            if self.last_mount[self.name] != self.mount:
                self.check_all()
                continue
            size, pages = self.contents()
            sizes = self.model.sizes
            self.expect(min(sizes) <= size <= max(sizes), f"size {size} after a crash, and not {min(sizes)} to {max(sizes)}")
            for page in sorted(pages.keys() | self.model.pages.keys()):
                seen = pages.get(page, ZEROS)
                wrong = self.model.wrong_after_a_crash(size, page, seen)
                if wrong is not None:
                    self.same(page * PAGE + wrong, seen[wrong:], self.model.pages.get(page, ZEROS)[wrong:])
            self.model.adopt(size, pages)

    def close_all(self):
        for mapping in self.mappings.values():
            mapping.memory.close()
        for fd in self.handles.values():
            os.close(fd)
        self.mappings, self.handles = {}, {}

    # ---- errors

    def expect(self, fact, otherwise):
        if not fact:
            raise AssertionError(f"{otherwise}; expected size {self.model.size}\n{self.story(0, LARGEST * 2)}")

    def same(self, offset, seen, expected):
        if seen == expected:
            return
        if len(seen) != len(expected):
            raise AssertionError(f"{len(seen)} bytes from {offset}, and not {len(expected)}\n{self.story(offset, offset + len(expected) + 1)}")
        wrong = [i for i, pair in enumerate(zip(seen, expected)) if pair[0] != pair[1]]
        first, last = wrong[0], wrong[-1]
        raise AssertionError(f"{len(wrong)} wrong bytes from {offset + first} to {offset + last}: {seen[first:first + 16]}, and not "
                             f"{expected[first:first + 16]}\n{self.story(offset + first, offset + last + 1)}")

    def story(self, begin, end):
        """The last calls that changed the range, and the last calls of all."""
        touched = [line for line, name, first, last in self.calls if name == self.name and first < end and last > begin and "read" not in line]
        return "\n".join(["calls on the range:", *touched[-15:], "last calls:", *(call[0] for call in self.calls[-12:])])


# ---- one run


def in_a_child(work, log_path, faults):
    """Makes the calls in a child process, because an unreadable mapping ends it. In the meantime, `faults()` is
    called repeatedly."""
    with open(log_path, "w", buffering=1) as log:
        child = os.fork()
        if child == 0:
            status = 1
            try:
                faulthandler.enable()
                work(log)
                status = 0
            except BaseException:
                log.write(traceback.format_exc())
            finally:
                os._exit(status)
    status, logged = None, 0

    def goes_on():
        nonlocal status, logged
        if faults:
            faults()
        pid, ended = os.waitpid(child, os.WNOHANG)
        status = ended if pid else None
        before, logged = logged, os.path.getsize(log_path)
        return pid or logged > before

    try:
        while status is None:
            wait_for("the next call", goes_on)
    finally:
        if status is None:
            os.kill(child, signal.SIGKILL)
        if status != 0:
            with open(log_path) as log:
                print("".join(log.readlines()[-60:]), flush=True)
    assert status == 0, f"status {status:#x}"


def random_calls(cluster, mounts, steps, faults=None, crash=None, seeds=1):
    """Uses a new pair of files for each seed."""
    steps, seeds = ARGUMENTS["steps"] or steps, ARGUMENTS["seeds"] or seeds
    first = ARGUMENTS["seed"] if ARGUMENTS["seed"] is not None else int.from_bytes(os.urandom(4), "big")
    until = time.monotonic() + ARGUMENTS["seconds"]
    for number in itertools.count():
        if number >= seeds and time.monotonic() >= until:
            break
        seed = first + number
        print(f"        seed {seed}", flush=True)
        folders = [f"{mount}/{seed}" for mount in mounts]
        os.mkdir(folders[0])
        begin = time.monotonic()
        in_a_child(lambda log, seed=seed, folders=folders: Tester(folders, seed, log, crash, bool(faults)).run(steps),
                   f"{cluster.folder}/calls", faults)
        if time.monotonic() - begin > 30:
            print(f"        {time.monotonic() - begin:.0f} s", flush=True)
        run(["rm", "-r", folders[0]])


def mounts_of(cluster, options):
    if ARGUMENTS["local"]:
        return [ARGUMENTS["local"]] * len(options)
    cluster.up()
    return [cluster.mount(f"m{i}", options=option) for i, option in enumerate(options)]


def on_one_mount(cluster):
    random_calls(cluster, mounts_of(cluster, [""]), 400)


@three_masters
def on_two_mounts_by_turns(cluster):
    random_calls(cluster, mounts_of(cluster, ["", ""]), 200)


@three_masters
def on_two_mounts_with_what_linux_6_1_has(cluster):
    random_calls(cluster, mounts_of(cluster, ["kernel=6.1", "kernel=6.1"]), 120)


@three_masters
def while_servers_die(cluster):
    """A chunkserver or the leading master is killed, and restarted when the mounts have noticed."""
    cluster.tcp = True
    mounts = mounts_of(cluster, ["", ""])
    chooser = random.Random(ARGUMENTS["seed"])
    victims = itertools.cycle(("chunkserver", "leader", "chunkserver", "leader", "chunkserver"))

    def faults():
        name = wait_for("a leader", cluster.leader) if next(victims) == "leader" else f"chunkserver-{chooser.randrange(1, 4)}"
        cluster.kill(name)
        time.sleep(chooser.random() * 3)
        cluster.start(name)
        wait_for("three masters", lambda: sum(1 for m in cluster.group()["masters"] if m["answers"]) == 3)
        wait_for("three chunkservers", lambda: sum(1 for s in cluster.status()["servers"] if s["alive"]) == 3)
        time.sleep(chooser.random() * 3)

    random_calls(cluster, mounts, 120, faults, seeds=2)  # each seed has at least one fault


def crashes(cluster, count, steps):
    mounts = mounts_of(cluster, ["norestart"] * count)

    def crash(number):
        path = mounts[number]
        pid = int(cluster.mount_pids(path)["pid"])
        os.kill(pid, signal.SIGKILL)
        wait_ended("the mount", pid)
        subprocess.run(["umount", "-l", path], stderr=subprocess.DEVNULL, check=False)
        cluster.mount(os.path.basename(path), "norestart")

    random_calls(cluster, mounts, steps, crash=crash)


def after_the_mount_was_killed(cluster):
    crashes(cluster, 1, 150)


@three_masters
def after_one_of_two_mounts_was_killed(cluster):
    crashes(cluster, 2, 150)


if __name__ == "__main__":
    for option in ARGUMENTS:
        if f"--{option}" in sys.argv:
            at = sys.argv.index(f"--{option}")
            ARGUMENTS[option] = sys.argv[at + 1] if option == "local" else int(sys.argv[at + 1])
            del sys.argv[at:at + 2]
    main([on_one_mount, on_two_mounts_by_turns, on_two_mounts_with_what_linux_6_1_has, while_servers_die, after_the_mount_was_killed,
          after_one_of_two_mounts_was_killed], is_random=True)
