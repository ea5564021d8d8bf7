"""Stress tests: several processes on two mounts create, rename, link, remove, list, read, write parts of pages and
store into mappings, all in the same few directories and files. No call may hang, no mount may lose its session, and
no call may return an error that a local disk would not return. There is one exception: opening a file that is removed
twice in the meantime returns ESTALE, because the kernel repeats the lookup only once.

    storm_test.py [TEST] [--seconds N]

By default, each process makes a fixed number of steps. With --seconds, the first test goes on for that long, and the
second for half as long.
"""

import errno
import mmap
import multiprocessing
import os
import random
import sys
import time
import traceback

from local_cluster import PATIENCE, main, wait_for
from support.late_followers import with_late_followers

SECONDS = 0
PAGE = 4096
FOLDERS = ("d0", "d1", "d0/sub")
NAMES = [f"n{i}" for i in range(6)]
FILES = ("shared0", "shared1")
SIZE = 40 * PAGE
EXPECTED = {errno.ENOENT, errno.EEXIST, errno.ENOTEMPTY, errno.ENOTDIR, errno.EISDIR}  # another process was faster
EXPECTED_TWICE = EXPECTED | {errno.ESTALE}  # for names that are removed


class Storm:
    def __init__(self, mnt, seed, steps, number):
        self.mnt = mnt
        self.steps, self.number = steps, number  # the number of steps that each process has begun
        self.random = random.Random(seed)
        self.counts = {}

    def place(self):
        return f"{self.mnt}/{self.random.choice(FOLDERS)}/{self.random.choice(NAMES)}"

    def shared(self):
        return f"{self.mnt}/{self.random.choice(FILES)}"

    def create(self):
        with open(self.place(), "xb", buffering=0) as f:
            f.write(b"x" * self.random.randrange(6000))

    def rename(self):
        os.rename(self.place(), self.place())

    def link(self):
        os.link(self.place(), self.place())

    def unlink(self):
        os.unlink(self.place())

    def folder(self):
        path = self.place() + ".d"
        os.mkdir(path) if self.random.random() < 0.5 else os.rmdir(path)

    def list(self):
        folder = f"{self.mnt}/{self.random.choice(FOLDERS)}"
        for entry in os.scandir(folder):
            entry.stat(follow_symlinks=False)

    def look(self):
        os.stat(self.place())

    def read(self):
        with open(self.place(), "rb", buffering=0) as f:
            f.read()

    def read_shared(self):
        with open(self.shared(), "rb", buffering=0) as f:
            os.pread(f.fileno(), self.random.randrange(1, 5 * PAGE), self.random.randrange(SIZE))

    def write_part(self):
        with open(self.shared(), "r+b", buffering=0) as f:
            for _ in range(self.random.randrange(1, 4)):
                os.pwrite(f.fileno(), b"w" * self.random.randrange(1, 6000), self.random.randrange(SIZE - 6000))

    def append_and_cut(self):
        with open(f"{self.mnt}/log", "ab", buffering=0) as f:
            f.write(b"a" * 100)
        if self.random.random() < 0.1:
            os.truncate(f"{self.mnt}/log", self.random.randrange(2000))

    def store(self):
        with open(self.shared(), "r+b", buffering=0) as f, mmap.mmap(f.fileno(), SIZE) as mapped:
            for _ in range(self.random.randrange(1, 5)):
                at = self.random.randrange(SIZE)
                mapped[at] = (mapped[at] + 1) % 256
            if self.random.random() < 0.5:
                mapped.flush()

    def change_attributes(self):
        os.chmod(self.place(), 0o600 + self.random.randrange(64))

    def step(self):
        self.steps[self.number] += 1
        work = self.random.choice([self.create, self.create, self.rename, self.link, self.unlink, self.folder, self.list, self.look, self.read,
                                   self.read_shared, self.read_shared, self.write_part, self.append_and_cut, self.store, self.change_attributes])
        try:
            work()
        except OSError as error:
            stays = work in (self.read_shared, self.write_part, self.store, self.append_and_cut)
            if error.errno not in (EXPECTED if stays else EXPECTED_TWICE):
                raise
        self.counts[work.__name__] = self.counts.get(work.__name__, 0) + 1

    def run(self, over, results):
        try:
            while not over.value:
                self.step()
            results.put((self.counts, None))
        except BaseException:
            results.put((self.counts, traceback.format_exc()))


def in_the_kernel(pids):
    """Processes in an uninterruptible wait, and where they wait."""
    found = {}
    for pid in pids:
        try:
            with open(f"/proc/{pid}/stat") as f:
                state = f.read().rsplit(")", 1)[1].split()[0]
            if state == "D":
                with open(f"/proc/{pid}/stack") as f:
                    found[pid] = f.read()
        except (FileNotFoundError, ProcessLookupError):
            continue
    return found


def watch(processes, steps, count):
    """Waits until each process has begun this many more steps, or one has failed."""
    goals = [begun + count for begun in steps]
    try:
        wait_for(f"{count} steps of each process",
                 lambda: all(begun >= goal for begun, goal in zip(steps, goals)) or not all(p.is_alive() for p in processes))
    except AssertionError:
        for pid, stack in in_the_kernel([p.pid for p in processes]).items():
            print(f"        process {pid} waits in the kernel:\n{stack}", flush=True)
        raise


def storm(cluster, options, count, seconds, each=3):
    cluster.up()
    mounts = [cluster.mount(f"m{i}", options=option) for i, option in enumerate(options)]
    for folder in FOLDERS:
        os.mkdir(f"{mounts[0]}/{folder}")
    for name in (*FILES, "log"):
        with open(f"{mounts[0]}/{name}", "wb") as f:
            f.write(bytes(SIZE))
    seed = int.from_bytes(os.urandom(4), "big")
    print(f"        seed {seed}", flush=True)
    fork = multiprocessing.get_context("fork")
    results = fork.Queue()
    until = time.monotonic() + seconds
    over = fork.Value("b", lock=False)
    steps = fork.Array("L", each * len(mounts), lock=False)
    processes = [fork.Process(target=Storm(mnt, f"{seed}/{i}/{mnt[-1]}", steps, at * each + i).run, args=(over, results), daemon=True)
                 for at, mnt in enumerate(mounts) for i in range(each)]
    for process in processes:
        process.start()
    try:
        watch(processes, steps, count)
        while time.monotonic() < until and all(p.is_alive() for p in processes):
            watch(processes, steps, 100)
    finally:
        over.value = True
    ended = [results.get(timeout=PATIENCE) for _ in processes]
    for process in processes:
        process.join(PATIENCE)
    failures = [failure for _, failure in ended if failure]
    assert not failures, "\n".join(failures)
    total = {}
    for counts, _ in ended:
        for name, made in counts.items():
            total[name] = total.get(name, 0) + made
    print(f"        {sum(total.values())} operations ({min(total.values())} of the rarest kind)", flush=True)
    log = "".join(open(os.path.join(cluster.dir, "log", name), errors="replace").read() for name in os.listdir(os.path.join(cluster.dir, "log")))
    assert "session_fenced" not in log and "session_lapsed" not in log, "a mount has not answered in time"
    assert sorted(os.listdir(f"{mounts[0]}/d1")) == sorted(os.listdir(f"{mounts[1]}/d1"))
    for name in FILES:
        with open(f"{mounts[0]}/{name}", "rb") as one, open(f"{mounts[1]}/{name}", "rb") as two:
            assert one.read() == two.read(), f"{name} is not the same on both mounts"


def on_two_mounts(cluster):
    storm(cluster, ["", ""], 300, SECONDS)


@with_late_followers
def with_what_linux_6_1_has(cluster):
    storm(cluster, ["kernel=6.1", "kernel=6.1"], 100, SECONDS / 2)


if __name__ == "__main__":
    if "--seconds" in sys.argv:
        at = sys.argv.index("--seconds")
        SECONDS = int(sys.argv[at + 1])
        del sys.argv[at:at + 2]
    main([on_two_mounts, with_what_linux_6_1_has], is_random=True, masters=3)
