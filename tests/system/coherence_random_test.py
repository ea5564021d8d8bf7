"""Several processes on two or three mounts of a cluster do random work on a few objects. Each object is a register
(a range of a file, an owner, a size, the target of a name...), and its history must be linearizable: no read
returns an older value than the last acknowledged write, on any mount. This must also hold during failovers, and
while mounts are stopped, continued and killed.

    coherence_random_test.py [TEST] [--seed N] [--seconds N]

By default, each test makes a fixed number of calls and faults. With --seconds, it goes on for that long.
"""

import errno
import itertools
import multiprocessing
import os
import pickle
import signal
import subprocess
import sys
import time
import traceback

from local_cluster import PATIENCE, main, wait_ended, wait_for
from support.coherence_worker import FILES, MAPPED, PAGE, RECORD, WORD, Worker
from support.linearizability import first_wrong, without_unseen, wrong_log

SEED = None
SECONDS = None
# For mounts that lose their sessions. By default, they may also lose their last changes of names and attributes.
DURABLE = "names=sync"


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
    # During a truncation, Linux 7.3 ignores the size that its mount returns (docs/limits.md, "Known gaps").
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

    random_work(cluster, [DURABLE] * 2, 30, faults, fsyncs=True, allowed=(errno.EIO,))


def a_mount_is_stopped_for_a_minute(cluster):
    mounts_are_stopped(cluster, (60,))


def mounts_are_killed(cluster):
    cluster.up()
    options = f"norestart,{DURABLE}"

    def faults(mounts, pace):
        for number in pace.rounds(4):
            mnt = mounts[number % len(mounts)]
            pid = int(cluster.mount_pids(mnt)["pid"])
            os.kill(pid, signal.SIGKILL)
            wait_ended("the mount", pid)
            subprocess.run(["umount", "-l", mnt], stderr=subprocess.DEVNULL, check=False)
            cluster.mounts.remove(mnt)
            mount_for_work(cluster, os.path.basename(mnt), options)
            pace.work(40, seconds_if_long=2)

    # No mappings: accessing one on a dead mount causes SIGBUS.
    random_work(cluster, [options] * 2, 30, faults, fsyncs=True, maps=False,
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
         only_by_name=[a_mount_is_stopped_for_a_minute], is_random=True)
