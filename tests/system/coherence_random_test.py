"""Several processes on two or three mounts of a cluster do random work on a few objects. Each object is a register
(a range of a file, an owner, a size, the target of a name...), and its history must be linearizable: no read
returns an older value than the last acknowledged write, on any mount. This must also hold during failovers, and
while mounts are stopped, continued and killed.

In all_calls_meet_on_one_file, the processes share a single file instead (tests/support/one_file_worker.py).

    coherence_random_test.py [TEST] [--seed N] [--seconds N] [--pause MS]

By default, each test makes a fixed number of calls and faults. With --seconds, it goes on for that long. With --pause,
all_calls_meet_on_one_file rests for that long after every 100 ms of work. Its rounds have consecutive seeds.
"""

import collections
import errno
import itertools
import math
import multiprocessing
import os
import pickle
import signal
import subprocess
import sys
import time
import traceback

from local_cluster import PATIENCE, main, wait_ended, wait_for
from support import one_file_worker
from support.coherence_worker import FILES, MAPPED, PAGE, RECORD, WORD, Worker
from support.linearizability import first_wrong, without_unseen, wrong_log
from support.one_file_oracle import Oracle, Wrong, over_ceiling
from support.one_file_worker import SIZE_MAX, OneFileWorker, Round

SEED = None
SECONDS = None
PAUSE_MS = 0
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


def first_seed():
    seed = SEED if SEED is not None else int.from_bytes(os.urandom(4), "big")
    print(f"        seed {seed}", flush=True)
    return seed


def random_work(cluster, options, steps, faults=None, fsyncs=False, allowed=(), maps=True, each=2):
    """Runs workers on mounts with these options. `faults(mounts, pace)` runs meanwhile, and returns the Blind times.
    Each worker makes `steps` steps before the faults, and again after them."""
    seed = first_seed()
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


# ---- one file


def work_on_one_file(worker, failed, pipe):
    try:
        worker.run(100, PAUSE_MS / 1000, failed)
        pipe.send((worker.calls, None))
    except BaseException:
        failed.set()
        pipe.send((worker.calls, f"worker {worker.number}: {traceback.format_exc()}"))


def kernel_stacks(processes):
    stacks = ""
    for number, process in enumerate(processes, 1):
        if process.is_alive():
            with open(f"/proc/{process.pid}/stack") as f:
                stacks += f"worker {number}:\n{f.read()}"
    return stacks


def calls_of_round(plan, paths):
    """Returns the calls of all workers, and the texts of their exceptions."""
    fork = multiprocessing.get_context("fork")
    failed = fork.Event()
    pipes = [fork.Pipe(duplex=False) for _ in plan.mounts]
    processes = [fork.Process(target=work_on_one_file, args=(OneFileWorker(number, mount, paths[mount], plan), failed, pipe[1]), daemon=True)
                 for number, (mount, pipe) in enumerate(zip(plan.mounts, pipes), 1)]
    for process in processes:
        process.start()
    try:
        results = []
        for pipe, _ in pipes:
            assert pipe.poll(PATIENCE * (1 + PAUSE_MS / 100)), f"a call hangs in {plan}\n{kernel_stacks(processes)}"
            results.append(pipe.recv())
    finally:
        for process in processes:
            process.kill()
            process.join(PATIENCE)
    return [call for calls, _ in results for call in calls], [failure for _, failure in results if failure]


def round_on_one_file(plan, mounts):
    """Returns the oracle, which has accepted all calls. At the end, "worker 0" reads the file on each mount."""
    paths = [f"{mnt}/file{plan.seed}" for mnt in mounts]
    one_file_worker.create(paths[0])
    calls, failures = calls_of_round(plan, paths)
    if failures:
        oracle = Oracle(calls)
        failed = next((call for call in oracle.calls if call.end == math.inf), oracle.calls[-1])
        raise AssertionError(f"{plan}\n{oracle.story(failed)}\n{''.join(failures)}")
    for mount, path in enumerate(paths):
        reader = OneFileWorker(0, mount, path, plan)
        for o_direct in (False, True):
            reader.read_opened(0, SIZE_MAX, o_direct)
        calls += reader.calls
    oracle = Oracle(calls)
    try:
        oracle.check()
    except Wrong as wrong:
        reason, call, cells = wrong.args
        raise AssertionError(f"{plan}\n{oracle.story(call, cells)}\nseed {plan.seed}, {call.how} of worker {call.worker}: {reason}") from None
    for name in os.listdir(mounts[0]):
        os.unlink(f"{mounts[0]}/{name}")
    return oracle


# ---- tests


def all_calls_meet_on_one_file(cluster):
    cluster.up()
    mounts = [mount_for_work(cluster, f"m{i}", options) for i, options in enumerate(["", "", "kernel=6.1"])]
    calls, gaps, rounds_by_gap = collections.Counter(), collections.Counter(), collections.Counter()
    until = time.monotonic() + (SECONDS or 0)
    for rounds, seed in enumerate(itertools.count(first_seed()), 1):
        oracle = round_on_one_file(Round.draw(seed, len(mounts)), mounts)
        calls.update(call.kind for call in oracle.calls)
        gaps.update(oracle.gaps)
        rounds_by_gap.update(oracle.gaps.keys())
        if rounds >= 4 and time.monotonic() >= until:
            break
    print(f"        {rounds} rounds; calls: {dict(sorted(calls.items()))}\n        excused: {dict(gaps)}, in rounds: {dict(rounds_by_gap)}", flush=True)
    assert not (excess := over_ceiling(rounds_by_gap, rounds)), f"too many rounds need the excuses {excess}"
    log = cluster.log_text()
    assert not any(f"session_{event}" in log for event in ("fenced", "lapsed", "ended")), "a mount has not answered in time"


def three_mounts(cluster):
    cluster.up()
    random_work(cluster, ["", "", "kernel=6.1"], 100)


def two_mounts_with_what_linux_6_1_has(cluster):
    cluster.up()
    random_work(cluster, ["kernel=6.1", "kernel=6.1"], 80)


def leaders_are_killed(cluster):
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

    # After a loss, the workers open their files again, like a file server.
    random_work(cluster, [f"{DURABLE},jobs=handles"] * 2, 30, faults, fsyncs=True, allowed=(errno.EIO,))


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
        for number in pace.rounds(8):
            mnt = mounts[number % len(mounts)]
            pid = cluster.mount_pids(mnt)["pid"]
            os.kill(int(pid), signal.SIGKILL)
            wait_for("the next process", lambda: cluster.mount_pids(mnt)["pid"] != pid)
            pace.work(15)  # a process that is killed before it works counts as a failed start

    random_work(cluster, ["", ""], 30, faults)


def take_option(name):
    if name not in sys.argv:
        return None
    at = sys.argv.index(name)
    value = int(sys.argv[at + 1])
    del sys.argv[at:at + 2]
    return value


if __name__ == "__main__":
    SEED, SECONDS, PAUSE_MS = take_option("--seed"), take_option("--seconds"), take_option("--pause") or 0
    main([three_mounts, two_mounts_with_what_linux_6_1_has, leaders_are_killed, mounts_are_stopped, mounts_are_killed,
          processes_of_mounts_are_replaced, all_calls_meet_on_one_file],
         only_by_name=[a_mount_is_stopped_for_a_minute], is_random=True, masters=3)
