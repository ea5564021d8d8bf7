#!/usr/bin/env python3
"""Measure a mount whose network link is the limit: throughput, bytes on the link per byte, and the delay of small calls.

Needs root. The cluster and the mount run in two new network namespaces. The link between them has one deep FIFO queue in each
direction, which is the worst case for small calls. Bytes on the link include the headers of TCP and TLS: about 1.05 per byte."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

from figures import record

MIB = 1 << 20
BLOCK = os.urandom(MIB)
SERVERS, CLIENT = f"full-link-{os.getpid()}-servers", f"full-link-{os.getpid()}-client"
ADDRESSES = {SERVERS: "10.213.78.1", CLIENT: "10.213.78.2"}
MASTER = f"{ADDRESSES[SERVERS]}:9400"


def run(*words: str) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def inside(namespace: str) -> list[str]:
    return ["nsenter", f"--net=/run/netns/{namespace}"]


def make_network(cleanup: contextlib.ExitStack) -> None:
    for namespace in ADDRESSES:
        run("ip", "netns", "add", namespace)
        cleanup.callback(run, "ip", "netns", "delete", namespace)
    run("ip", "-n", SERVERS, "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", CLIENT)
    for namespace, address in ADDRESSES.items():
        run("ip", "-n", namespace, "address", "add", f"{address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            run("ip", "-n", namespace, "link", "set", device, "up")


def limit_link(mbit: int) -> None:
    for namespace in ADDRESSES:
        run("tc", "-n", namespace, "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", f"{mbit}mbit", "burst", "128k", "limit", "64m")


def bytes_sent(namespace: str) -> int:
    return int(json.loads(run("tc", "-n", namespace, "-s", "-j", "qdisc", "show", "dev", "eth0"))[0]["bytes"])


def start_cluster(programs: str, top: str, cleanup: contextlib.ExitStack) -> None:
    def start(role: str, name: str, options: list[str], *settings: str) -> None:
        settings += (f"tls.ca={top}/ca/ca.crt", f"tls.certificate={top}/{role}/{role}.crt", f"tls.key={top}/{role}/{role}.key",
                     f"log.file={top}/{name}.log")
        os.mkdir(f"{top}/{name}")
        command = [*inside(SERVERS), f"{programs}/cairn-{role}", *options, *(word for setting in settings for word in ("--set", setting))]
        cleanup.callback(cleanup.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)

    run(f"{programs}/cairn", "cluster", "init", f"{top}/ca")
    for role in ("master", "chunkserver", "client"):
        run(f"{programs}/cairn", "cluster", "issue", f"{top}/ca", "--role", role, "--name", "bench", "--out", f"{top}/{role}")
    start("master", "metadata", ["--init"], f"master.folder={top}/metadata", f"master.listen={MASTER}")
    for i in range(3):
        start("chunkserver", f"chunks-{i}", [], f"store.directories={top}/chunks-{i}", f"chunkserver.masters={MASTER}",
              f"chunkserver.listen={ADDRESSES[SERVERS]}:{9410 + i}")
    status = [*inside(SERVERS), f"{programs}/cairn", "status", "--master", MASTER, "--json"]
    for _ in range(60):
        time.sleep(0.5)
        answer = subprocess.run(status, capture_output=True, text=True, check=False).stdout
        if len(json.loads(answer or "{}").get("servers", [])) == 3:
            return
    raise SystemExit("the cluster did not start")


@contextlib.contextmanager
def mounted(programs: str, mount: str) -> Iterator[None]:
    run(*inside(CLIENT), f"{programs}/cairn", "mount", MASTER, mount)
    try:
        yield
    finally:
        run(*inside(CLIENT), f"{programs}/cairn", "umount", mount)


def write_file(path: str, mib: int) -> None:
    with open(path, "wb", buffering=0) as file:
        for _ in range(mib):
            file.write(BLOCK)
        os.fsync(file.fileno())


def read_file(path: str, mib: int) -> None:
    with open(path, "rb", buffering=0) as file:
        for _ in range(mib):
            assert file.read(MIB) == BLOCK


def measure(work: Callable[[str, int], None], paths: list[str], mib_each: int, sender: str, mbit: int) -> str:
    """Runs `work` on all paths in parallel, and meanwhile writes and syncs 4 KiB of another file."""
    delays_ms: list[float] = []
    with open(f"{paths[0]}-small", "wb", buffering=0) as small, concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        def sync_small() -> float:
            began = time.monotonic()
            os.pwrite(small.fileno(), BLOCK[:4096], 0)
            os.fdatasync(small.fileno())
            return (time.monotonic() - began) * 1000

        def work_on(path: str) -> float:
            work(path, mib_each)
            return time.monotonic()

        sync_small()
        before, begin = bytes_sent(sender), time.monotonic()
        jobs = [pool.submit(work_on, path) for path in paths]
        while concurrent.futures.wait(jobs, timeout=0.3).not_done or not delays_ms:
            delays_ms.append(sync_small())
        seconds = max(job.result() for job in jobs) - begin
    mib = mib_each * len(paths)
    record(f"{mbit}/{work.__name__}", speed=mib / seconds, ms=delays_ms)
    return (f"{mib / seconds:7.2f} MiB/s ({mib * MIB * 8 / seconds / mbit / 1e4:3.0f} % of the link), "
            f"{(bytes_sent(sender) - before) / mib / MIB:.2f} bytes per byte, "
            f"synced 4 KiB: median {statistics.median(delays_ms):.0f} ms, longest {max(delays_ms):.0f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", default=str(pathlib.Path(__file__).resolve().parents[2] / "build/release/bin"))
    parser.add_argument("--dir", default="/var/tmp", help="where to create the cluster")
    parser.add_argument("--mbit", type=int, nargs="+", default=[10, 200, 1000], help="speeds of the link")
    parser.add_argument("--streams", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=6, help="of each measurement, if the link is fully used")
    arguments = parser.parse_args()
    with contextlib.ExitStack() as cleanup:
        top = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="full-link-", dir=arguments.dir))
        os.environ.update(CAIRN_RUN_DIR=f"{top}/run", CAIRN_TLS_DIR=f"{top}/client")
        for name in ("run", "mnt"):
            os.mkdir(f"{top}/{name}")
        make_network(cleanup)
        start_cluster(arguments.programs, top, cleanup)
        for mbit in arguments.mbit:
            limit_link(mbit)
            paths = [f"{top}/mnt/{mbit}-{i}" for i in range(arguments.streams)]
            mib_each = max(1, round(mbit * 1e6 / 8 * arguments.seconds / len(paths) / MIB))
            for name, work, sender in (("write", write_file, CLIENT), ("read", read_file, SERVERS)):
                with mounted(arguments.programs, f"{top}/mnt"):
                    print(f"{mbit:5} Mbit/s, {name:5}: {measure(work, paths, mib_each, sender, mbit)}", flush=True)


if __name__ == "__main__":
    main()
