#!/usr/bin/env python3
"""Measure how the loss of a chunkserver affects programs, and how long it takes to restore all copies.

  upkeep.py stalls [--peer cairn|moosefs]     the longest read and synced write after a chunkserver is killed, stopped, or slowed down
                                              to a hundredth of its speed
  upkeep.py cut-off [--peer moosefs]          the same when a chunkserver is disconnected from the network
  upkeep.py repair [--gib 4] [--peer moosefs] one of five chunkservers with this much data is lost for good: the speed of its repair, and small
                                              synced writes meanwhile. With --idle, Cairn has no client meanwhile
  upkeep.py balance [--gib 4]                 an empty chunkserver joins four that have this much data: the time to rebalance, and small synced
                                              writes meanwhile

For Cairn it starts a cluster below --dir; for MooseFS it runs peers/up-moosefs.sh. Needs root to drop caches.
"""

import argparse
import json
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress

from figures import record

HERE = os.path.dirname(os.path.abspath(__file__))
CAIRN = os.environ.get("CAIRN", os.path.join(HERE, "../../build/release/bin/cairn"))
PEERS = os.environ.get("PEERS", "/tmp/peers")
TESTS = os.path.join(HERE, "../../tests/system")  # contains clusters with separate networks and disks
MIB = 1 << 20


def run(*command: str, check: bool = True) -> str:
    return subprocess.run(command, check=check, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True).stdout


class Cluster:
    """A Cairn cluster with this many chunkservers."""

    def __init__(self, directory: str, chunkservers: int) -> None:
        self.directory, self.mount = f"{directory}/cluster", f"{directory}/mnt"
        os.makedirs(self.mount)
        run(CAIRN, "local", "up", "--directory", self.directory, "--chunkservers", str(chunkservers), "--mount", self.mount)
        self.master = f"unix:{self.directory}/run/master.sock"

    def pid(self, number: int) -> int:
        with open(f"{self.directory}/run/chunkserver-{number}.pid") as f:
            return int(f.read().split()[0])

    def back(self) -> None:
        """Starts all servers again, and mounts with empty caches."""
        run(CAIRN, "umount", self.mount)
        run(CAIRN, "local", "up", "--directory", self.directory, "--mount", self.mount)

    def status(self) -> dict:
        return json.loads(run(CAIRN, "status", "--json", "--master", self.master, check=False))

    def end(self) -> None:
        run(CAIRN, "local", "down", "--directory", self.directory, check=False)


class MooseFs:
    """The cluster of peers/up-moosefs.sh: three chunkservers, goal 3."""

    def __init__(self, chunkservers: int = 3) -> None:
        os.environ["SERVERS"] = str(chunkservers)
        self.back()
        self.mount = f"{PEERS}/moosefs/mnt"

    def whole(self, names: list[str]) -> bool:
        """Returns whether every file has three copies."""
        paths = [f"{self.mount}/{name}" for name in names]
        told = run("ip", "netns", "exec", "peers-mfs", "mfscheckfile", *paths)
        return len(re.findall(r"chunks with 3 copies: +1$", told, re.MULTILINE)) == len(names)

    def pid(self, number: int) -> int:
        with open(f"{PEERS}/moosefs/run/cs{number}.pid") as f:
            return int(f.read().split()[0])

    def back(self) -> None:
        run(f"{HERE}/peers/up-moosefs.sh", "3")
        run(f"{HERE}/peers/remount.sh", "moosefs")

    def end(self) -> None:
        run(f"{HERE}/peers/down-moosefs.sh", check=False)


@contextmanager
def slowly(pid: int) -> Iterator[None]:
    """Lets the process run only a hundredth of the time."""
    ended = threading.Event()

    def work() -> None:
        while not ended.is_set():
            os.kill(pid, signal.SIGSTOP)
            time.sleep(0.198)
            os.kill(pid, signal.SIGCONT)
            time.sleep(0.002)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


@contextmanager
def stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@contextmanager
def killed(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGKILL)
    yield


def times(step: Callable[[int], None], seconds: float) -> list[float]:
    took, end, i = [], time.monotonic() + seconds, 0
    while time.monotonic() < end:
        begin = time.monotonic()
        step(i)
        took.append(time.monotonic() - begin)
        time.sleep(0.01)
        i += 1
    return took


def write_synced(directory: str) -> Callable[[int], None]:
    def step(i: int) -> None:
        with open(f"{directory}/w{i % 50}", "wb") as f:
            f.write(os.urandom(16 << 10))
            f.flush()
            os.fsync(f.fileno())

    return step


def read_anew(directory: str) -> Callable[[int], None]:
    def step(i: int) -> None:
        fd = os.open(f"{directory}/r{i % 100}", os.O_RDONLY)
        try:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            os.pread(fd, 64 << 10, random.randrange(15) * (64 << 10))
        finally:
            os.close(fd)

    return step


def make_files(mount: str) -> None:
    for i in range(100):
        with open(f"{mount}/r{i}", "wb") as f:
            f.write(os.urandom(MIB))
    os.sync()


def stall(name: str, mount: str, fault: Callable[[], AbstractContextManager[None]], back: Callable[[], None], seconds: float) -> None:
    for what, step in ("read", read_anew(mount)), ("synced write", write_synced(mount)):
        back()
        times(step, 1)
        with fault():
            took = times(step, seconds)
        print(f"  {name:12} {what:13} {max(took):6.2f} s  {sum(t for t in took if t > 0.1):6.2f} s", flush=True)
        record(f"{name}/{what}", longest=max(took), waited=sum(t for t in took if t > 0.1))
        time.sleep(2)


def stalls(peer: str, directory: str, seconds: float) -> None:
    cluster: Cluster | MooseFs = MooseFs() if peer == "moosefs" else Cluster(directory, 3)
    try:
        make_files(cluster.mount)
        print(f"{peer}: the longest of {seconds} s, and all that took over 0.1 s together")
        stall("killed", cluster.mount, lambda: killed(cluster.pid(1)), cluster.back, seconds)
        stall("stopped", cluster.mount, lambda: stopped(cluster.pid(1)), cluster.back, seconds)
        stall("a hundredth", cluster.mount, lambda: slowly(cluster.pid(1)), cluster.back, seconds)
    finally:
        cluster.end()


def cut_off_cairn(seconds: float) -> None:
    sys.path.insert(0, TESTS)
    from cut_off import Cuttable, in_own_network  # a cluster whose network can be interrupted
    from local_cluster import Cluster as TestCluster

    in_own_network()
    cluster = TestCluster(tcp=True)
    cluster.configure({})

    @contextmanager
    def cut() -> Iterator[None]:
        network.cut("chunkserver-1")
        yield
        network.cut("chunkserver-1", off=False)

    def back() -> None:
        cluster.umount(mount)
        cluster.mount()

    try:
        with Cuttable(cluster) as network:
            mount = cluster.mount()
            make_files(mount)
            stall("cut off", mount, cut, back, seconds)
            cluster.umount(mount)
    finally:
        cluster.clean()


def cut_off_moosefs(seconds: float) -> None:
    os.environ["APART"] = "1"
    cluster = MooseFs()

    @contextmanager
    def cut() -> Iterator[None]:
        run("ip", "-n", "peers-mfs-1", "link", "set", "eth0", "down")
        yield
        run("ip", "-n", "peers-mfs-1", "link", "set", "eth0", "up")
        run("ip", "-n", "peers-mfs-1", "route", "replace", "default", "via", "10.99.1.1")

    try:
        make_files(cluster.mount)
        stall("cut off", cluster.mount, cut, cluster.back, seconds)
    finally:
        cluster.end()


def waiting(status: dict) -> int:
    repair = status["repair"]
    return repair["last_copies"] + repair["under_goal"] + repair["misplaced"] + repair["running"]


def fill(mount: str, gib: int) -> None:
    block = os.urandom(64 * MIB)
    for i in range(gib * 16):
        with open(f"{mount}/f{i}", "wb") as f:
            f.write(block)
    run(CAIRN, "sync", mount)


def tell_writes(**found: list[float]) -> None:
    for name, took in found.items():
        p99 = statistics.quantiles(took, n=100)[98]
        record(name, p99_ms=p99 * 1e3)
        name = name.replace("_", " ")
        print(f"  a synced write of 16 KiB, {name}: median {statistics.median(took) * 1e3:.1f} ms, 99 % below {p99 * 1e3:.1f} ms")


def balance(gib: int) -> None:
    sys.path.insert(0, TESTS)
    from local_cluster import Cluster as TestCluster

    cluster = TestCluster()
    cluster.chunkservers = 5
    cluster.configure({})
    try:
        for i in range(1, 6):
            cluster.give_disk(f"chunkserver-{i}", f"{gib * 2}g")
        cluster.up()
        mount = cluster.mount()
        cluster.kill("chunkserver-5")
        time.sleep(4)
        fill(mount, gib)
        alone = times(write_synced(mount), 4)
        cluster.start("chunkserver-5")
        begin = last = time.monotonic()
        beside: list[float] = []
        while time.monotonic() < last + 5:  # the cluster may seem idle between two checks
            beside += times(write_synced(mount), 0.5)
            if cluster.status()["repair"]["balancing"]:
                last = time.monotonic()
        used = {s["address"].rpartition("/")[2]: s["total_bytes"] - s["free_bytes"] for s in cluster.status()["servers"]}
        print(f"{used['chunkserver-5.sock'] / 2**30:.1f} GiB came to the new server in {last - begin:.1f} s")
        record("moved", gib=used["chunkserver-5.sock"] / 2**30, mib_per_second=used["chunkserver-5.sock"] / MIB / (last - begin))
        tell_writes(alone=alone, beside_it=beside)
        cluster.umount(mount)
    finally:
        cluster.clean()


def repair(gib: int, directory: str, is_idle: bool) -> None:
    cluster = Cluster(directory, 5)
    try:
        fill(cluster.mount, gib)
        alone = times(write_synced(cluster.mount), 4)
        lost = f"{cluster.directory}/chunks-1"
        size = int(run("du", "-sB1", lost).split()[0])
        status = cluster.status()
        gone = next(s["server"] for s in status["servers"] if s["address"].endswith("chunkserver-1.sock"))
        os.kill(cluster.pid(1), signal.SIGKILL)
        time.sleep(16)
        run(CAIRN, "server", "drain", gone, "--master", cluster.master)  # without waiting for it
        begin = time.monotonic()
        beside: list[float] = []
        while True:
            beside += times((lambda _: None) if is_idle else write_synced(cluster.mount), 0.5)
            status = cluster.status()
            left = next(s["chunks_left"] for s in status["servers"] if s["server"] == gone)
            if waiting(status) + left == 0 and time.monotonic() - begin > 3:
                break
        took = time.monotonic() - begin
        print(f"{size / 2**30:.1f} GiB were on the lost server: repaired in {took:.1f} s, at {size / MIB / took:.0f} MiB/s")
        record("moved", gib=size / 2**30, mib_per_second=size / MIB / took)
        if not is_idle:
            tell_writes(alone=alone, beside_repair=beside)
    finally:
        cluster.end()


def repair_moosefs(gib: int) -> None:
    """Default settings, except that it does not wait for the lost server to return. It searches for chunks to copy
    every five minutes."""
    os.environ["MFSMASTER_SETTINGS"] = "REPLICATIONS_DELAY_DISCONNECT = 0\nREPLICATIONS_DELAY_INIT = 0"
    cluster = MooseFs(5)
    try:
        block = os.urandom(64 * MIB)
        names = [f"f{i}" for i in range(gib * 16)]
        for name in names:
            with open(f"{cluster.mount}/{name}", "wb") as f:
                f.write(block)
        os.sync()
        lost = f"{PEERS}/moosefs/cs1/data"
        size = int(run("du", "-sB1", lost).split()[0])
        os.kill(cluster.pid(1), signal.SIGKILL)
        begin = time.monotonic()
        while cluster.whole(names):  # until it notices the loss
            time.sleep(0.1)
        beside: list[float] = []
        while not cluster.whole(names):
            beside += times(write_synced(cluster.mount), 0.5)
        print(f"{size / 2**30:.1f} GiB were on the lost server: repaired in {time.monotonic() - begin:.1f} s")
        print(f"  a synced write of 16 KiB beside repair: 99 % below {statistics.quantiles(beside, n=100)[98] * 1e3:.1f} ms")
    finally:
        cluster.end()
        run(f"{HERE}/peers/down-moosefs.sh", "--wipe", check=False)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["stalls", "cut-off", "repair", "balance"])
    parser.add_argument("--peer", choices=["cairn", "moosefs"], default="cairn")
    parser.add_argument("--gib", type=int, default=4)
    parser.add_argument("--idle", action="store_true", help="repair without a client")
    parser.add_argument("--seconds", type=float, default=20, help="duration of each fault in stalls and cut-off")
    parser.add_argument("--dir", default=f"/tmp/upkeep-{os.getpid()}")
    arguments = parser.parse_args()
    if arguments.what == "cut-off":
        (cut_off_moosefs if arguments.peer == "moosefs" else cut_off_cairn)(arguments.seconds)
        return
    if arguments.what == "balance":
        balance(arguments.gib)
        return
    os.makedirs(arguments.dir)
    try:
        if arguments.what == "stalls":
            stalls(arguments.peer, arguments.dir, arguments.seconds)
        elif arguments.peer == "moosefs":
            repair_moosefs(arguments.gib)
        else:
            repair(arguments.gib, arguments.dir, arguments.idle)
    finally:
        with suppress(OSError):
            shutil.rmtree(arguments.dir)


if __name__ == "__main__":
    main()
