#!/usr/bin/env python3
"""Measure the memory of a mount while a program creates, lists and reads many files.

  mount_memory.py --dir DIR [--files 20000] [--bytes 100] [--jobs 1] [--minutes 0] [--keep]

DIR is a directory on a Cairn mount. The program creates the files there, a hundred per directory, then calls stat on each,
reads each, and calls stat again. For each tenth of a phase it prints the number of files, the resident memory of the mount's
process, and the sizes of its caches (from its metrics). It does not drop the kernel's caches, so the result is that of a
machine with enough memory. With --minutes it continues until this much time has passed since the first file, to find leaks:
it replaces files all over the tree (by renaming a new file), reads them and calls stat, and prints a line every five minutes.
At the end it prints the memory per file, from the first line to the last.

A million files (--files 1000000) take about an hour, with --jobs 8 a third of that. Standard library only.
"""

import argparse
import concurrent.futures
import glob
import os
import random
import shutil
import socket
import time

import figures

METRICS = {"kernel": "cairn_fuse_inodes_known", "inodes": "cairn_client_inodes", "names": "cairn_client_names",
           "attributes": "cairn_client_attributes", "leases": "cairn_client_leases"}


def run_folders():
    return [os.environ.get("CAIRN_RUN_DIR"), "/run/cairn/mounts", os.path.join(os.environ.get("XDG_RUNTIME_DIR", ""), "cairn"),
            f"/tmp/cairn-{os.getuid()}"]


def mount_of(path):
    """The run file of the mount that the path is on."""
    path = os.path.realpath(path)
    for folder in filter(None, run_folders()):
        for name in glob.glob(os.path.join(folder, "*.mount")):
            with open(name) as f:
                record = dict(line.rstrip("\n").split("=", 1) for line in f if "=" in line)
            if path == record["mountpoint"] or path.startswith(record["mountpoint"] + "/"):
                return record
    raise SystemExit(f"{path} is not on a Cairn mount of this user")


def resident(pid):
    with open(f"/proc/{pid}/status") as f:
        return next(int(line.split()[1]) * 1024 for line in f if line.startswith("VmRSS:"))


def metrics(record):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(record["socket"])
        connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: mount\r\nConnection: close\r\n\r\n")
        answer = b""
        while part := connection.recv(1 << 16):
            answer += part
    lines = answer.split(b"\r\n\r\n", 1)[1].decode().splitlines()
    values = {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line and line[0] != "#")}
    return {short: int(values.get(name, 0)) for short, name in METRICS.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--dir", required=True)
    parser.add_argument("--files", type=int, default=20_000)
    parser.add_argument("--bytes", type=int, default=100)
    parser.add_argument("--jobs", type=int, default=1, help="number of files to create in parallel")
    parser.add_argument("--minutes", type=float, default=0, help="continue to replace and read files for this long")
    parser.add_argument("--keep", action="store_true", help="do not delete the files")
    arguments = parser.parse_args()
    record = mount_of(arguments.dir)
    root = os.path.join(arguments.dir, f"mount-memory-{os.getpid()}")
    os.mkdir(root)
    names = [os.path.join(root, f"d{i // 100}", f"f{i}") for i in range(arguments.files)]
    data = b"x" * arguments.bytes
    first = resident(record["pid"])
    began = time.monotonic()

    def do(work, names):
        for name in names:
            work(name)

    def make(name):
        with open(name, "wb") as f:
            f.write(data)

    def read(name):
        with open(name, "rb") as f:
            assert f.read() == data, name

    def replace_and_read(until):
        while time.monotonic() < until:
            name = random.choice(names)
            new = f"{name}.{random.getrandbits(64):x}"
            make(new)
            os.rename(new, name)
            for other in random.sample(names, 4):
                read(other)
                os.stat(other)

    def say(phase, files):
        kept = "  ".join(f"{count:>10}" for count in metrics(record).values())
        print(f"{phase:<7}{files:>9}{time.monotonic() - began:>9.1f}{resident(record['pid']) / 2**20:>8.1f}  {kept}", flush=True)

    print(f"{'phase':<7}{'files':>9}{'seconds':>9}{'MiB':>8}  " + "  ".join(f"{short:>10}" for short in METRICS), flush=True)
    for folder in range((arguments.files + 99) // 100):
        os.mkdir(os.path.join(root, f"d{folder}"))
    step = max(1, arguments.files // 10)
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        for phase, work in (("make", make), ("stat", os.stat), ("read", read), ("again", os.stat)):
            for at in range(0, arguments.files, step):
                end = min(at + step, arguments.files)
                share = (end - at + arguments.jobs - 1) // arguments.jobs
                list(pool.map(do, [work] * arguments.jobs, [names[begin:min(begin + share, end)] for begin in range(at, end, share)]))
                say(phase, end)
        while (now := time.monotonic()) < began + 60 * arguments.minutes:
            list(pool.map(replace_and_read, [min(now + 300, began + 60 * arguments.minutes)] * arguments.jobs))
            say("load", arguments.files)
    grown = resident(record["pid"]) - first
    print(f"{grown / 2**20:.1f} MiB more than at the beginning: {grown / arguments.files:.0f} bytes for each file")
    figures.record("grown", mib=grown / 2**20, kib_per_file=grown / 1024 / arguments.files)
    if not arguments.keep:
        shutil.rmtree(root)


if __name__ == "__main__":
    main()
