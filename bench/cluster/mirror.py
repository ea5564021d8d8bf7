#!/usr/bin/env python3
"""Measure a mirror between two local clusters, beside rsync from a snapshot. Prints the rows of a Markdown table.

  mirror.py [--dir DIR] [--files N] [--old PROGRAMS] [PART...]

The parts are `tree` (one change, and a renamed directory, among --files files), `image` (blocks of a sparse file), `copy`
(the first copy), `databases`, `resync` (of trees that differ by 1 %), `link` (a kill, a slow link and --rate) and `opening`
(scattered writes after a snapshot; --old names the directory with the programs of another build). Verification is off, except for `databases`."""

import argparse
import contextlib
import json
import os
import pathlib
import random
import re
import signal
import sqlite3
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

from figures import record
from trees import BLOCK, PROGRAMS, SEED_FILES, Cluster, Probe, create_files, running, seconds_of

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "deploy/examples"))

from database_servers import PostgreSql  # noqa: E402
from database_work import PgBench  # noqa: E402

KIB, MIB = 1 << 10, 1 << 20
CHUNK = 64 * MIB
DATABASE_SECONDS = 22
RSYNC_IMAGE_SECONDS = 5


def row(what: str, cairn: str, rsync: str = "") -> None:
    line = f"| {what} | {cairn} | {rsync} |"
    print(line, flush=True)
    record("table", rows=[line])


def write_random(path: str, mib: int) -> None:
    with open(path, "wb") as f:
        for _ in range(mib):
            f.write(os.urandom(MIB))
        os.fsync(f.fileno())


def bytes_received_by(rsync: list[str]) -> int:
    output = subprocess.run(rsync, check=True, stdout=subprocess.PIPE, text=True).stdout
    return int(re.findall(r"Total bytes received: (\d+)", output)[0])


class Pair:
    """A directory at site A, and the places of its mirror and of other copies at site B."""

    def __init__(self, a: Cluster, b: Cluster, name: str) -> None:
        self.a, self.b, self.snapshots = a, b, 0
        self.source, self.mirror, self.copy = f"{a.mount}/{name}", f"{b.mount}/{name}", f"{b.mount}/{name}-copy"
        os.mkdir(self.source)

    def pull_command(self, *options: str, link: str = "") -> list[str]:
        return [self.b.program, "mirror", "pull", self.mirror, "--from", f"{link} {self.a.program} mirror serve {self.source}", *options]

    def pull(self, *options: str, link: str = "") -> tuple[float, int, int]:
        """One round: its seconds, the bytes of its stream, and the most memory of `pull` or `serve` in MiB."""
        begin = time.monotonic()
        with subprocess.Popen(self.pull_command("--once", "--verify-rate", "0", *options, link=link), stdout=subprocess.PIPE, text=True) as pull:
            output = pull.stdout.read() if pull.stdout else ""
            _, status, usage = os.wait4(pull.pid, 0)
        if status != 0:
            raise RuntimeError("the round has failed")
        return time.monotonic() - begin, sum(map(int, re.findall(r"in (\d+) bytes", output))), usage.ru_maxrss // KIB

    @contextlib.contextmanager
    def pulling(self, *options: str, link: str = "", end: int = signal.SIGTERM) -> Iterator[None]:
        with subprocess.Popen(self.pull_command(*options, link=link), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as pull:
            try:
                yield
            finally:
                pull.send_signal(end)

    def snapshot(self) -> str:
        self.snapshots += 1
        return self.a.cairn("snapshot", "create", self.source, str(self.snapshots)).strip()

    def copy_with(self, *command: str) -> tuple[float, str]:
        """From a new snapshot, until the copy is durable: the seconds, and the output."""
        begin = time.monotonic()
        output = subprocess.run([*command, f"{self.snapshot()}/.", self.copy], check=True, stdout=subprocess.PIPE, text=True).stdout
        self.b.cairn("sync", self.b.mount)
        return time.monotonic() - begin, output

    def rsync(self) -> tuple[float, int]:
        seconds, output = self.copy_with("rsync", "-aHAX", "--delete", "--stats", "--no-human-readable", "--no-inc-recursive")
        return seconds, int(re.findall(r"Total bytes sent: (\d+)", output)[0])

    def rsync_through(self, link: str, *options: str) -> list[str]:
        """The command. rsync passes the host `env` to the link, which runs it as the start of the command."""
        return ["rsync", "-aHAX", "--stats", "--no-human-readable", *options, "-e", link, f"env:{self.snapshot()}/.", self.copy]

    def rsync_rate(self, link: str, *options: str) -> float:
        """Bytes per second on the link, until the copy is durable."""
        begin = time.monotonic()
        received = bytes_received_by(self.rsync_through(link, *options))
        self.b.cairn("sync", self.b.mount)
        return received / (time.monotonic() - begin)

    def bytes_read_by_servers(self) -> int:
        programs = json.loads(self.a.cairn("local", "status", "--directory", self.a.data, "--json"))["programs"]
        return sum(int(pathlib.Path(f"/proc/{one['pid']}/io").read_text().split()[1]) for one in programs if one["name"] != "master")


def measure_tree_of(pair: Pair, count: int, with_rsync: bool) -> None:
    create_files(pair.a, f"{pair.source}/0", min(count, SEED_FILES), b"")
    for number in range(1, count // SEED_FILES):
        pair.a.cairn("clone", "-r", f"{pair.source}/0", f"{pair.source}/{number}")
    pair.a.wait_until_filled()
    seconds, _, memory = pair.pull()
    pair.snapshot()
    rounds = []
    for number in range(5):
        pathlib.Path(f"{pair.source}/0/0/file{number}").write_bytes(BLOCK)
        rounds.append(pair.pull()[0])
    pair.snapshot()
    diff_ms = pair.a.milliseconds("snapshot", "diff", pair.source, "1", "2")
    by_rsync = ["", ""]  # last, because its mount then delays the snapshots of site B for a while
    if with_rsync:
        by_rsync[0] = f"{pair.rsync()[0]:.1f} s"
        pathlib.Path(f"{pair.source}/0/0/file5").write_bytes(BLOCK)
        by_rsync[1] = f"{pair.rsync()[0]:.1f} s"
    row(f"one change among {count:,} files", f"{statistics.median(rounds):.2f} s", by_rsync[1])
    if count >= SEED_FILES:
        row("the same: `snapshot diff`", f"{diff_ms / 1000:.2f} s")
        row(f"the first copy of these {count:,} empty files", f"{seconds:.1f} s, {memory} MiB of memory", by_rsync[0])


def measure_tree(a: Cluster, b: Cluster, arguments: argparse.Namespace) -> None:
    measure_tree_of(Pair(a, b, "few"), 1000, True)
    measure_tree_of(Pair(a, b, "many"), arguments.files, arguments.files <= 100_000)


def measure_image(a: Cluster, b: Cluster, _: argparse.Namespace) -> None:
    pair, data_bytes = Pair(a, b, "image"), 256 * KIB
    places = [number * 16 * CHUNK for number in range(1000)]
    with open(f"{pair.source}/image", "wb") as f:
        f.truncate(1 << 40)
        for place in places:
            os.pwrite(f.fileno(), os.urandom(data_bytes), place)
        pair.pull()
        for place in random.sample(places, 100):
            os.pwrite(f.fileno(), os.urandom(len(BLOCK)), place + random.randrange(0, data_bytes, len(BLOCK)))
        os.fsync(f.fileno())
    before = pair.bytes_read_by_servers()
    seconds, sent, _memory = pair.pull()
    read = pair.bytes_read_by_servers() - before
    rsync = ["timeout", str(RSYNC_IMAGE_SECONDS), "rsync", "-a", "--sparse", "--progress", "--no-human-readable", f"{pair.snapshot()}/.", pair.copy]
    passed = int(re.findall(r"(\d+) +\d+%", subprocess.run(rsync, check=False, capture_output=True, text=True).stdout)[-1])
    row("100 blocks of a sparse 1 TiB image with 1,000 chunks", f"{sent // KIB} KiB sent, {read / MIB:.1f} MiB read, {seconds:.1f} s",
        f"reads all of it: {RSYNC_IMAGE_SECONDS * (1 << 40) / passed / 60:.0f} min, at the rate of its first {RSYNC_IMAGE_SECONDS} s")


def measure_copy(a: Cluster, b: Cluster, _: argparse.Namespace) -> None:
    large, small = Pair(a, b, "large"), Pair(a, b, "small")
    for number in range(4):
        write_random(f"{large.source}/{number}", 64)
    create_files(a, f"{small.source}/old", 2000)
    for what, pair in (("4 files of 64 MiB", large), ("2,000 files of 4 KiB", small)):
        pulled, synced = pair.pull()[0], pair.rsync()[0]
        pair.copy += "-by-cp"
        copied = pair.copy_with("cp", "-a")[0]
        pair.copy = pair.copy.removesuffix("-by-cp")
        row(f"the first copy of {what}: speed, if `cp -a` has 1", f"{copied / pulled:.2f}", f"{copied / synced:.2f}")
    os.rename(f"{small.source}/old", f"{small.source}/new")
    row("a renamed directory with those 2,000 files", f"{small.pull()[1]} bytes", f"{small.rsync()[1] / MIB:.0f} MiB")


def sqlite_rate(path: str, seconds: float) -> float:
    with contextlib.closing(sqlite3.connect(path, check_same_thread=False)) as db:
        db.execute("CREATE TABLE IF NOT EXISTS rows (text)")
        with Probe(lambda _: db.executescript("INSERT INTO rows VALUES (randomblob(200))")) as probe:
            time.sleep(seconds)
    return len(probe.steps) / seconds


def measure_databases(a: Cluster, b: Cluster, arguments: argparse.Namespace) -> None:
    pair = Pair(a, b, "sqlite")
    before = sqlite_rate(f"{pair.source}/db", 3)
    with pair.pulling():
        beside = sqlite_rate(f"{pair.source}/db", 10)
    row("SQLite at the source: its rate, if it has 1 without a mirror", f"{2 * beside / (before + sqlite_rate(f'{pair.source}/db', 3)):.2f}")
    pair = Pair(a, b, "postgresql")
    os.mkdir(f"{arguments.dir}/local")
    server = PostgreSql(f"{pair.source}/data", f"{arguments.dir}/local")
    try:
        server.start()
        bench = PgBench(server, scale=2)
        pair.pull()
        lags = []
        with pair.pulling():
            bench.start(DATABASE_SECONDS, per_second=100)
            while bench.process.poll() is None:
                lags.append(json.loads(b.cairn("mirror", "status", pair.mirror, "--json"))["mirrors"][0]["lag_ms"])
                time.sleep(0.25)
        bench.finish()
        row(f"beside pgbench at {bench.acknowledged / DATABASE_SECONDS:.0f} transactions/s: the longest lag", f"{max(lags) / 1000:.1f} s")
    finally:
        server.kill()
        subprocess.run(["rm", "-rf", server.local], check=False)


def wait_for_kill(counter: pathlib.Path) -> int:
    """Until shortly before the mirror's second checkpoint. Returns the bytes that the link has carried."""
    while (carried := sum(map(int, counter.read_text().split()))) < 370 * MIB:
        time.sleep(0.02)
    return carried


def measure_kill(pair: Pair, counter: pathlib.Path) -> None:
    write_random(f"{pair.source}/file", 512)
    link = f"{HERE}/slow_pipe.py 100000 0 {counter}"
    counter.write_text("")
    with pair.pulling(link=link, end=signal.SIGKILL):
        pulled = wait_for_kill(counter)
    pulled += pair.pull()[1]
    counter.write_text("")
    with subprocess.Popen(pair.rsync_through(link, "--inplace"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True) as rsync:
        try:
            synced = wait_for_kill(counter)
        finally:
            os.killpg(rsync.pid, signal.SIGKILL)
    synced += bytes_received_by(pair.rsync_through(link, "--inplace"))
    row("repeated after a kill", f"{pulled / MIB - 512:.0f} MiB", f"{max(synced / MIB - 512, 0):.0f} MiB, with `--inplace`")
    counter.unlink()


def measure_link(a: Cluster, b: Cluster, arguments: argparse.Namespace) -> None:
    measure_kill(Pair(a, b, "killed"), pathlib.Path(f"{arguments.dir}/counter"))
    pair, link = Pair(a, b, "slow"), f"{HERE}/slow_pipe.py 100 50 {os.devnull}"
    write_random(f"{pair.source}/file", 128)
    seconds, sent, _ = pair.pull(link=link)
    row("use of a link with 100 Mbit/s and 50 ms", f"{sent / seconds / 125_000:.0f} %", f"{pair.rsync_rate(link) / 125_000:.0f} %")
    write_random(f"{pair.source}/other", 50)
    seconds, sent, _ = pair.pull("--rate", "5MiB", link=link)
    row("the same with `--rate 5MiB`", f"{sent / seconds / MIB:.2f} MiB/s", f"{pair.rsync_rate(link, '--bwlimit=5M') / MIB:.2f} MiB/s")


def measure_resync(a: Cluster, b: Cluster, _: argparse.Namespace) -> None:
    pair, files, runs = Pair(a, b, "resync"), 10_000, 5
    paths = [pathlib.Path(f"{pair.source}/{number // 100}/{number}") for number in range(files)]
    for path in paths:
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(os.urandom(len(BLOCK)))
    write_random(f"{pair.source}/large", 100 * runs)
    pair.pull()
    for path in random.sample(paths, files // 100):
        path.write_bytes(os.urandom(len(BLOCK)))
    with open(f"{pair.source}/large", "r+b") as f:
        for run in range(runs):
            os.pwrite(f.fileno(), os.urandom(MIB), run * 100 * MIB + random.randrange(99 * MIB))
    b.cairn("mirror", "resync", pair.mirror)
    seconds, sent, memory = pair.pull(link=f"{HERE}/slow_pipe.py 1000 100 {os.devnull}")
    state = json.loads(b.cairn("mirror", "status", pair.mirror, "--json"))["mirrors"][0]["state"]
    checksums = {site.cairn("snapshot", "checksum", f"{top}/.snapshots/{state}").split()[0] for site, top in ((a, pair.source), (b, pair.mirror))}
    if len(checksums) != 1:
        raise RuntimeError("the trees differ after the resync")
    differing = runs * MIB + files // 100 * len(BLOCK)
    record("mib", differing=differing / MIB, sent=sent / MIB)
    row(f"a resync of {files:,} files and one of {100 * runs} MiB, in which {differing / MIB:.1f} MiB differ, with 100 ms of latency",
        f"{sent / MIB:.1f} MiB sent, {seconds:.1f} s, {memory} MiB of memory")


def first_writes_seconds(cluster: Cluster, files: int) -> float:
    directory = f"{cluster.mount}/opening{files}"
    os.mkdir(directory)
    descriptors = [os.open(f"{directory}/{number}", os.O_CREAT | os.O_WRONLY) for number in range(files)]

    def write_to_all_chunks() -> None:
        for number in range(400):
            os.pwrite(descriptors[number % files], BLOCK, number // files * CHUNK)
        cluster.cairn("sync", cluster.mount)

    write_to_all_chunks()
    cluster.cairn("snapshot", "create", directory)
    seconds = seconds_of(write_to_all_chunks)
    for descriptor in descriptors:
        os.close(descriptor)
    return seconds


def measure_opening(a: Cluster, _: Cluster, arguments: argparse.Namespace) -> None:
    what = "after a snapshot, first writes to 400 chunks of one file; of 16 files"
    row(what, f"{first_writes_seconds(a, 1):.2f}; {first_writes_seconds(a, 16):.2f} s")
    if arguments.old:
        with running(f"{arguments.dir}/old", arguments.old, masters=1) as old:
            row("the same with --old", f"{first_writes_seconds(old, 1):.2f}; {first_writes_seconds(old, 16):.2f} s")


def main() -> None:
    parts = {"opening": measure_opening, "image": measure_image, "copy": measure_copy, "databases": measure_databases, "link": measure_link,
             "resync": measure_resync, "tree": measure_tree}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--dir", default=f"/var/tmp/mirror-{os.getpid()}")
    parser.add_argument("--files", type=int, default=100_000)
    parser.add_argument("--old", default="")
    parser.add_argument("parts", nargs="*", metavar="PART")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    for name in arguments.parts or parts:
        with running(f"{arguments.dir}/a", PROGRAMS, masters=1) as a, running(f"{arguments.dir}/b", PROGRAMS, masters=1) as b:
            parts[name](a, b, arguments)
    os.rmdir(arguments.dir)


if __name__ == "__main__":
    main()
