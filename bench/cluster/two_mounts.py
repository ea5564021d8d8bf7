#!/usr/bin/env python3
"""Measure the cost of keeping several mounts of one filesystem consistent.

  two_mounts.py --mounts NAME=DIR1,DIR2 [--mounts ...] [--reps N] [--count N] [--seconds S] [--out FILE]
  two_mounts.py --requests DIR                        for Cairn only: requests to servers while walking a tree

DIR1 and DIR2 are mounts of one filesystem. Each repetition runs on all filesystems in turn, and consists of:

  alone               chmod on one mount; the other mount has not accessed the file
  attributes recalled the same, after the other mount has called stat on the file (and may cache the result)
  name made           creating a file in a directory that the other mount has listed and searched
  data read           reading 4 KiB that the other mount has just written (and not synced or closed)
  data flushed        the same, while the writer has the file open
  database            SQLite with pages of 1 KiB: some transactions and a VACUUM on one mount, then on the other, twice

  made, one mount     creating files in one directory, with one process (files/s)
  made, two mounts    the same with one process on each mount
  written in turn     4 KiB of one file, written on one mount, then on the other (writes/s)
  written at once     4 KiB of one file, written as fast as possible by a process on each mount

After each change the other mount must see it: a result that shows the old state is reported as stale. Times are those of the
calling process. Standard library only.
"""

import argparse
import contextlib
import json
import os
import shutil
import sqlite3
import statistics
import subprocess
import tempfile
import time

from mount_counters import run_file, totals

PAGE = b"x" * 4096


class Result:
    def __init__(self):
        self.times, self.rates, self.stale, self.looks = {}, {}, 0, 0

    def saw(self, fresh):
        self.looks += 1
        self.stale += 0 if fresh else 1


def timed(times, work):
    begin = time.monotonic()
    value = work()
    times.append(time.monotonic() - begin)
    return value


def attributes(one, two, count, result):
    path = "attributes"
    open(f"{one}/{path}", "wb").close()
    for i in range(count):
        timed(result.times.setdefault("alone", []), lambda: os.chmod(f"{one}/{path}", 0o600 + i % 64))
    for i in range(count):
        os.stat(f"{two}/{path}")
        timed(result.times.setdefault("attributes recalled", []), lambda: os.chmod(f"{one}/{path}", 0o600 + i % 64))
        result.saw(os.stat(f"{two}/{path}").st_mode & 0o777 == 0o600 + i % 64)


def names(one, two, count, result):
    for mnt in (one, two):
        os.listdir(mnt)
    for i in range(count):
        os.path.exists(f"{two}/name{i}")
        timed(result.times.setdefault("name made", []), lambda: os.close(os.open(f"{one}/name{i}", os.O_CREAT | os.O_WRONLY, 0o644)))
        result.saw(os.path.exists(f"{two}/name{i}"))


def data(one, two, count, result):
    def read():
        with open(f"{two}/data", "rb", buffering=0) as f:
            return f.read(4096)

    for held in (False, True):
        what = "data flushed" if held else "data read"
        fd = os.open(f"{one}/data", os.O_CREAT | os.O_WRONLY, 0o644)
        for i in range(count):
            page = b"%08d" % i * 512
            writer = fd if held else os.open(f"{one}/data", os.O_WRONLY)
            os.pwrite(writer, page, 0)
            if not held:
                os.close(writer)
            result.saw(timed(result.times.setdefault(what, []), read) == page)
        os.close(fd)


def database(one: str, two: str, result: Result) -> None:
    def connect(folder: str) -> contextlib.closing[sqlite3.Connection]:
        return contextlib.closing(sqlite3.connect(f"{folder}/db", timeout=60, isolation_level=None))

    def by_turns() -> None:
        for turn, folder in enumerate((one, two, one, two)):
            with connect(folder) as db:
                for n in range(12):
                    db.execute("BEGIN IMMEDIATE")
                    db.execute("INSERT INTO t VALUES (?, hex(randomblob(500)))", (turn,))
                    db.execute("DELETE FROM t WHERE n > 3 AND n % 50 = ?", (turn * 12 + n,))
                    db.execute("COMMIT")
                db.execute("VACUUM")

    with connect(one) as db:
        db.execute("PRAGMA page_size = 1024")
        db.execute("CREATE TABLE t (n, x)")
        db.execute("CREATE INDEX i ON t (x)")
        db.execute("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 20000) "
                   "INSERT INTO t SELECT n, hex(randomblob(n % 60)) FROM c")
    timed(result.times.setdefault("database", []), by_turns)
    for folder in (one, two):
        with connect(folder) as db:
            right = db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
            result.saw(right and db.execute("SELECT count(*) FROM t WHERE n < 4 AND length(x) = 1000").fetchone() == (48,))


def together(works, seconds):
    """Repeats each work in its own process, all at the same time. Returns how often per second each was done."""
    counts = []
    until = time.monotonic() + seconds
    pipes = []
    for work in works:
        out, into = os.pipe()
        pid = os.fork()
        if pid == 0:
            done = 0
            while time.monotonic() < until:
                work(done)
                done += 1
            os.write(into, b"%d" % done)
            os._exit(0)
        os.close(into)
        pipes.append((pid, out))
    for pid, out in pipes:
        counts.append(int(os.read(out, 64)))
        os.close(out)
        os.waitpid(pid, 0)
    return counts


def rates(one, two, seconds, result):
    def maker(folder, tag):
        return lambda i: os.close(os.open(f"{folder}/{tag}{i}", os.O_CREAT | os.O_WRONLY, 0o644))

    def writer(folder):
        fd = os.open(f"{folder}/shared", os.O_CREAT | os.O_WRONLY, 0o644)
        return lambda i: os.pwrite(fd, PAGE, 0)

    def note(what, count, each=None):
        result.rates.setdefault(what, []).append(count / seconds)
        if each and min(each) * 10 < max(each):
            print(f"    {what}: {each} by each: not fair", flush=True)

    for folder in ("one", "both"):
        os.mkdir(f"{one}/{folder}")
    note("made, one mount", sum(together([maker(f"{one}/one", "a")], seconds)))
    both = together([maker(f"{one}/both", "a"), maker(f"{two}/both", "b")], seconds)
    note("made, two mounts", sum(both), both)
    first, second = writer(one), writer(two)

    def in_turn(i):
        (second if i % 2 else first)(i)

    note("written in turn", sum(together([in_turn], seconds)))
    both = together([first, second], seconds)
    note("written at once", sum(both), both)


def one_repetition(dirs, repetition, arguments, result):
    folders = [os.path.join(d, f"two-mounts-{os.getpid()}-{repetition}") for d in dirs]
    os.mkdir(folders[0])
    try:
        attributes(*folders, arguments.count, result)
        names(*folders, arguments.count, result)
        data(*folders, arguments.count, result)
        database(*folders, result)
        rates(*folders, arguments.seconds, result)
    finally:
        shutil.rmtree(folders[0], ignore_errors=True)


def quantile(times, part):
    times = sorted(times)
    return times[min(len(times) - 1, int(part * len(times)))]


def table(results):
    names_of = list(results)
    print(f"\n| ms: median; p99 | {' | '.join(names_of)} |\n|---|{'---:|' * len(names_of)}")
    for what in next(iter(results.values())).times:
        cells = [f"{quantile(r.times[what], 0.5) * 1000:.2f}; {quantile(r.times[what], 0.99) * 1000:.2f}" for r in results.values()]
        print(f"| {what} | {' | '.join(cells)} |")
    print(f"\n| a second, median | {' | '.join(names_of)} |\n|---|{'---:|' * len(names_of)}")
    for what in next(iter(results.values())).rates:
        print(f"| {what} | {' | '.join(f'{statistics.median(r.rates[what]):.0f}' for r in results.values())} |")
    stale = [f"{r.stale} of {r.looks}" for r in results.values()]
    print(f"| looks that showed what was before | {' | '.join(stale)} |")


# ---- requests of one mount


def counts(mount: str) -> list[float]:
    """Requests to the masters and from the kernel, since the start of the mount."""
    return totals(mount, "cairn_client_master_requests_total", "cairn_fuse_request_seconds_count")


def requests(mount):
    folder = os.path.join(mount, f"requests-{os.getpid()}")
    source = tempfile.mkdtemp()
    files = 2000
    for i in range(files):
        os.makedirs(f"{source}/tree/d{i // 50}", exist_ok=True)
        with open(f"{source}/tree/d{i // 50}/f{i}", "wb") as f:
            f.write(b"line\n" * (i % 500))
    subprocess.run(["tar", "-C", source, "-cf", f"{source}/tree.tar", "tree"], check=True)
    git = {**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_SYSTEM": "/dev/null", "GIT_AUTHOR_NAME": "t", "GIT_AUTHOR_EMAIL": "t@t",
           "GIT_COMMITTER_NAME": "t", "GIT_COMMITTER_EMAIL": "t@t", "GIT_OPTIONAL_LOCKS": "0"}
    os.mkdir(folder)

    def measure(what, *command):
        before = counts(mount)
        subprocess.run(command, env=git, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
        after = counts(mount)
        masters, kernel = ((b - a) / files for a, b in zip(before, after))
        print(f"| {what} | {masters:.2f} | {kernel:.2f} |", flush=True)

    print("| | requests to masters a file | of the kernel a file |\n|---|---:|---:|")
    try:
        measure("untar", "tar", "-C", folder, "-xf", f"{source}/tree.tar")
        tree = f"{folder}/tree"
        subprocess.run(f"cd {tree} && git init -q && git add -A && git commit -qm all && sync -f .", shell=True, env=git, check=True)
        time.sleep(8)  # by then, the mount has lowered the leases of written files
        for again in ("", ", again"):
            measure("git status" + again, "git", "-C", tree, "status", "--short")
        for again in ("", ", again"):
            measure("find -size" + again, "find", tree, "-type", "f", "-size", "+1")
        cairn = os.environ.get("CAIRN_BIN", os.path.join(os.path.dirname(__file__), "..", "..", "build", "release", "bin"))
        masters = run_file(mount)["masters"]
        subprocess.run([f"{cairn}/cairn", "umount", mount], check=True, stdout=subprocess.DEVNULL)
        subprocess.run([f"{cairn}/cairn", "mount", masters, mount], check=True, stdout=subprocess.DEVNULL)
        for what, command in (("git status, after a remount", ["git", "-C", tree, "status", "--short"]),
                              ("the same, again", ["git", "-C", tree, "status", "--short"]),
                              ("find -size, likewise", ["find", tree, "-type", "f", "-size", "+1"])):
            measure(what, *command)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
        shutil.rmtree(source, ignore_errors=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mounts", action="append", default=[], metavar="NAME=DIR1,DIR2")
    parser.add_argument("--requests", metavar="DIR")
    parser.add_argument("--reps", type=int, default=3)
    parser.add_argument("--count", type=int, default=200)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--out", metavar="FILE")
    arguments = parser.parse_args()
    if arguments.requests:
        return requests(os.path.abspath(arguments.requests))
    systems = {}
    for named in arguments.mounts:
        name, _, dirs = named.partition("=")
        systems[name] = dirs.split(",")
        if len(systems[name]) != 2:
            parser.error(f"--mounts {named}: give two directories")
    if not systems:
        parser.error("--mounts is missing")
    results = {name: Result() for name in systems}
    for repetition in range(arguments.reps):
        for name, dirs in systems.items():
            print(f"  {name}, repetition {repetition + 1}", flush=True)
            one_repetition(dirs, repetition, arguments, results[name])
    table(results)
    if arguments.out:
        with open(arguments.out, "w") as f:
            json.dump({name: {"times": r.times, "rates": r.rates, "stale": r.stale, "looks": r.looks} for name, r in results.items()}, f)
    return None


if __name__ == "__main__":
    main()
