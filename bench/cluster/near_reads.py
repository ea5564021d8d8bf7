#!/usr/bin/env python3
"""Measure where reads go: the share of the own machine and of the other room, and a crowd at one chunkserver.

Needs root. Each of three chunkservers has its own network namespace and boot id, and so counts as a machine. The bytes are
those on its link, including the headers of TCP and TLS."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import time
import uuid
from collections.abc import Iterator

from figures import record
from full_link import read_file, run, write_file

NET = "10.213.79"
MASTER = f"{NET}.100:9400"
DOMAINS = ["room-a/1", "room-b/2", "room-b/3"]


class Cluster:
    """The master and all mounts run in the namespace of the switch."""

    def __init__(self, programs: str, top: str, cleanup: contextlib.ExitStack) -> None:
        self.programs, self.top, self.cleanup = programs, top, cleanup
        self.switch, *self.machines = (f"near-reads-{os.getpid()}-{name}" for name in ("switch", 1, 2, 3))
        self.make_network()
        run(f"{programs}/cairn", "cluster", "init", f"{top}/ca")
        for role in ("master", "chunkserver", "client"):
            run(f"{programs}/cairn", "cluster", "issue", f"{top}/ca", "--role", role, "--name", "bench", "--out", f"{top}/{role}")
        self.start(["ip", "netns", "exec", self.switch], "master", "metadata", "--init", f"--set=master.folder={top}/metadata",
                   f"--set=master.listen={MASTER}")
        for i, machine in enumerate(self.machines):
            pathlib.Path(top, f"boot-{i}").write_text(f"{uuid.uuid4()}\n")
            self.start(["ip", "netns", "exec", machine, *self.with_boot_id(i)], "chunkserver", f"chunks-{i}",
                       f"--set=store.directories={top}/chunks-{i}", f"--set=store.kinds={top}/chunks-{i}=flash",
                       f"--set=chunkserver.masters={MASTER}",
                       f"--set=chunkserver.listen={NET}.{i + 1}:9410", f"--set=chunkserver.domain={DOMAINS[i]}")
        status = ["ip", "netns", "exec", self.switch, f"{programs}/cairn", "status", "--master", MASTER, "--json"]
        for _ in range(60):
            time.sleep(0.5)
            if len(json.loads(subprocess.run(status, capture_output=True, text=True, check=False).stdout or "{}").get("servers", [])) == 3:
                return
        raise SystemExit("the cluster did not start")

    def make_network(self) -> None:
        for namespace in (self.switch, *self.machines):
            run("ip", "netns", "add", namespace)
            self.cleanup.callback(run, "ip", "netns", "delete", namespace)
            run("ip", "-n", namespace, "link", "set", "lo", "up")
        run("ip", "-n", self.switch, "link", "add", "switch", "up", "type", "bridge")
        run("ip", "-n", self.switch, "address", "add", f"{NET}.100/24", "dev", "switch")
        for i, machine in enumerate(self.machines):
            run("ip", "-n", self.switch, "link", "add", f"port{i}", "up", "master", "switch", "type", "veth", "peer", "name", "eth0", "netns", machine)
            run("ip", "-n", machine, "address", "add", f"{NET}.{i + 1}/24", "dev", "eth0")
            run("ip", "-n", machine, "link", "set", "eth0", "up")

    def with_boot_id(self, machine: int) -> list[str]:
        """A command prefix for a new mount namespace."""
        return ["sh", "-c", 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', f"{self.top}/boot-{machine}"]

    def start(self, prefix: list[str], role: str, name: str, *options: str) -> None:
        os.mkdir(f"{self.top}/{name}")
        command = [*prefix, f"{self.programs}/cairn-{role}", *options, f"--set=log.file={self.top}/{name}.log", f"--set=tls.ca={self.top}/ca/ca.crt",
                   f"--set=tls.certificate={self.top}/{role}/{role}.crt", f"--set=tls.key={self.top}/{role}/{role}.key"]
        self.cleanup.callback(self.cleanup.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)

    def limit_links(self, mbit: int) -> None:
        for machine in self.machines:
            run("tc", "-n", machine, "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", f"{mbit}mbit", "burst", "128k", "latency", "20ms")

    def bytes_sent(self) -> list[int]:
        links = (json.loads(run("ip", "-n", machine, "-s", "-j", "link", "show", "eth0"))[0] for machine in self.machines)
        return [link["stats64"]["tx"]["bytes"] for link in links]

    @contextlib.contextmanager
    def mounted(self, options: str = "rw", beside: int | None = None) -> Iterator[str]:
        """Yields the path of a new mount, which may have the boot id of a chunkserver."""
        mount = tempfile.mkdtemp(dir=self.top)
        script = '"$0" mount "$1" "$2" -o "$3" >&2 && echo mounted && read -r _; "$0" umount "$2"'
        command = ["ip", "netns", "exec", self.switch, *([] if beside is None else self.with_boot_id(beside)),
                   "sh", "-c", script, f"{self.programs}/cairn", MASTER, mount, options]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            if not shell.stdout or not shell.stdout.readline():
                raise SystemExit("mounting has failed")
            yield f"/proc/{shell.pid}/root{mount}"


def shares(cluster: Cluster, mib: int, options: str, beside: int | None) -> list[float]:
    """The percentage of one stream that each chunkserver sends."""
    with cluster.mounted(options, beside) as mount:
        before = cluster.bytes_sent()
        read_file(f"{mount}/file", mib)
        sent = [after - earlier for after, earlier in zip(cluster.bytes_sent(), before)]
    return [100 * one / sum(sent) for one in sent]


def crowd_mib_per_second(cluster: Cluster, mounts: int, mib: int, options: str) -> float:
    with contextlib.ExitStack() as cleanup:
        paths = [cleanup.enter_context(cluster.mounted(f"domain=room-a,{options}")) + "/crowd" for _ in range(mounts)]
        with concurrent.futures.ThreadPoolExecutor(mounts) as pool:
            began = time.monotonic()
            list(pool.map(read_file, paths, [mib] * mounts))
            seconds = time.monotonic() - began
    return mounts * mib / seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", default=str(pathlib.Path(__file__).resolve().parents[2] / "build/release/bin"))
    parser.add_argument("--dir", default="/var/tmp", help="where to create the cluster")
    parser.add_argument("--mib", type=int, default=512, help="of the single stream")
    parser.add_argument("--crowd", type=int, default=20, help="mounts in the room with one chunkserver")
    parser.add_argument("--crowd-mib", type=int, default=48, help="that each of them reads")
    parser.add_argument("--mbit", type=int, default=200, help="of each chunkserver's link, for the crowd")
    arguments = parser.parse_args()
    with contextlib.ExitStack() as cleanup:
        top = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="near-reads-", dir=arguments.dir))
        os.environ.update(CAIRN_RUN_DIR=f"{top}/run", CAIRN_TLS_DIR=f"{top}/client")
        os.mkdir(f"{top}/run")
        cluster = Cluster(arguments.programs, top, cleanup)
        with cluster.mounted() as mount:
            write_file(f"{mount}/file", arguments.mib)
            write_file(f"{mount}/crowd", arguments.crowd_mib)
        for reads in ("near", "spread"):
            own = [shares(cluster, arguments.mib, f"reads={reads}", machine)[machine] for machine in range(3)]
            crossing = 100 - shares(cluster, arguments.mib, f"domain=room-a,reads={reads}", None)[0]
            record(reads, own=sum(own) / 3, crossing=crossing)
            print(f"reads={reads}: {sum(own) / 3:.1f} % from the own machine; {crossing:.1f} % from the other room", flush=True)
        cluster.limit_links(arguments.mbit)
        for reads in ("near", "spread"):
            speed = crowd_mib_per_second(cluster, arguments.crowd, arguments.crowd_mib, f"reads={reads}")
            record(reads, crowd=speed)
            print(f"reads={reads}: {arguments.crowd} mounts read {speed:.1f} MiB/s", flush=True)


if __name__ == "__main__":
    main()
