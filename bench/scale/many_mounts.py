#!/usr/bin/env python3
"""Measure three masters with TLS and thousands of played mounts. Prints a line of JSON for each step.

  many_mounts.py [--idle 10000] [--failover 1000] [--servers 0] [--rounds 5] [--pause 12] [--programs DIR]

The mounts that write are real ones. Needs root, /dev/fuse and a build with -DCAIRN_BENCHMARKS=ON. Played chunkservers
have no chunks, and use the ports from 20000 on.
"""

import argparse
import contextlib
import json
import os
import re
import shutil
import signal
import statistics
import subprocess
import threading
import time
import urllib.request
from pathlib import Path
from typing import Any, Iterator

from many_files import ROOT, say
from processes import cpu_seconds, free_port, memory_mb, next_line, running, wait_for

MOUNTS_PER_PROCESS = 5000


class Cluster:
    def __init__(self, arguments: argparse.Namespace) -> None:
        self.cairn = (arguments.programs or arguments.build / "bin") / "cairn"
        self.load = arguments.build / "bench/scale_load"
        self.top = arguments.dir
        self.mounts: list[Path] = []
        self.http_ports: dict[str, int] = {}

    def run(self, *words: object, check: bool = True) -> str:
        environment = {**os.environ, "CAIRN_TLS_DIR": str(self.top / "local/tls")}
        return subprocess.run([self.cairn, *map(str, words)], check=check, stdout=subprocess.PIPE, text=True,
                              env=environment).stdout

    def local(self, *words: object, check: bool = True) -> str:
        return self.run("local", *words, "--directory", self.top / "local", check=check)

    def masters(self) -> list[Any]:
        programs = json.loads(self.local("status", "--json", check=False))["programs"]
        return [program for program in programs if program["name"].startswith("master")]

    def addresses(self) -> str:
        return ",".join(master["address"] for master in self.masters())

    def ask(self, *words: object) -> Any:
        """Repeats the command until a master leads, because a busy one may answer too late."""
        answers = []

        def has_leader() -> bool:
            answers.append(json.loads(self.run(*words, "--json", "--master", self.addresses(), check=False) or "{}"))
            return "error" not in answers[-1] and any(master["leading"] for master in answers[-1].get("masters", []))

        wait_for("a leader", has_leader, seconds=120)
        return answers[-1]

    def leading(self) -> Any:
        return next(master for master in self.ask("master", "status")["masters"] if master["leading"])

    def leader(self) -> int:
        address = self.leading()["address"]
        return int(next(master["pid"] for master in self.masters() if master["address"] == address))

    def sessions(self) -> set[int]:
        return {session["session"] for session in self.ask("status")["sessions"] if session["mountpoint"]}

    def logged(self, event: str) -> int:
        return sum(path.read_text(errors="replace").count(f" {event} ") for path in self.top.glob("local/log/master*.log"))

    def open_metrics(self) -> None:
        self.local("down")
        for master in self.masters():
            port = self.http_ports[master["name"]] = free_port()
            config = self.top / f"local/config/{master['name']}.toml"
            config.write_text(config.read_text().replace("[master]\n", f'[master]\nhttp = "127.0.0.1:{port}"\n'))
        self.local("up")

    def handshakes(self, master: Any) -> int:
        """Since the start of its process."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self.http_ports[master['name']]}/metrics", timeout=60) as page:
            return int(float(re.findall(r"^cairn_tls_handshakes_total (\S+)$", page.read().decode(), re.MULTILINE)[0]))

    def mount(self) -> Path:
        path = self.top / f"mount-{len(self.mounts)}"
        path.mkdir()
        self.local("up", "--mount", path)
        self.mounts.append(path)
        return path

    @contextlib.contextmanager
    def played(self, count: int) -> Iterator[list[subprocess.Popen]]:
        """Uses several processes, because each mount has a connection to each master."""
        with contextlib.ExitStack() as stack:
            loads = []
            for first in range(0, count, MOUNTS_PER_PROCESS):
                loads.append(stack.enter_context(running(
                    self.load, "mounts", f"--mounts={min(MOUNTS_PER_PROCESS, count - first)}",
                    f"--masters={self.addresses()}", f"--tls={self.top}/local/tls")))
                next_line(loads[-1])
            yield loads

    @contextlib.contextmanager
    def played_servers(self, count: int) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            if count:
                next_line(stack.enter_context(running(self.load, "servers", f"--servers={count}", "--first-port=20000",
                                                      f"--masters={self.addresses()}", f"--tls={self.top}/local/tls")))
            yield


@contextlib.contextmanager
def cluster_for(arguments: argparse.Namespace) -> Iterator[Cluster]:
    arguments.dir.mkdir()
    cluster = Cluster(arguments)
    try:
        cluster.local("up", "--tcp", "--masters", 3)
        yield cluster
    finally:
        for path in cluster.mounts:
            subprocess.run(["umount", "--lazy", path], check=False)
        cluster.local("down", check=False)
        shutil.rmtree(arguments.dir)


class Writer(threading.Thread):
    """Appends 4 KiB to a file every 10 ms, and notes when each write began and how long it took."""

    def __init__(self, path: Path) -> None:
        super().__init__(daemon=True)
        self.path = path
        self.ended = threading.Event()
        self.writes: list[tuple[float, float]] = []
        self.start()

    def run(self) -> None:
        with open(self.path, "wb", buffering=0) as file:
            while not self.ended.wait(0.01):
                begun = time.monotonic()
                file.write(bytes(4096))
                self.writes.append((begun, time.monotonic() - begun))


def latest_messages(load: subprocess.Popen) -> int:
    """Skips the lines that were waiting."""
    while True:
        begun = time.monotonic()
        messages = int(next_line(load)["messages"])
        if time.monotonic() - begun > 0.2:
            return messages


def idle_and_snapshots(cluster: Cluster, count: int) -> None:
    mounts = [cluster.mount() for _ in range(10)]
    (mounts[0] / "data").mkdir()
    leader = cluster.leader()
    before_mb = memory_mb(leader)
    with cluster.played(count) as loads:
        time.sleep(3)
        cpu = cpu_seconds(leader)
        time.sleep(10)
        say("idle", mounts=count, leader_percent=(cpu_seconds(leader) - cpu) * 10,
            kb_per_mount=(memory_mb(leader) - before_mb) * 1000 / count, same_leader=leader == cluster.leader())
        writers = [Writer(path / "data" / path.name) for path in mounts]
        try:
            time.sleep(1)
            messages = sum(map(latest_messages, loads))
            pauses = []
            for number in range(7):
                begun = time.monotonic()
                cluster.run("snapshot", "create", mounts[0] / "data", f"s{number}")
                time.sleep(1)
                pauses.append(max(took for writer in writers for at, took in writer.writes if at + took > begun))
            say("snapshot", median_pause_ms=statistics.median(pauses) * 1000, longest_pause_ms=max(pauses) * 1000,
                messages_to_readers=sum(map(latest_messages, loads)) - messages)
        finally:
            for writer in writers:
                writer.ended.set()
                writer.join()


def one_failover(cluster: Cluster, directory: Path, pause_s: float) -> dict[str, Any]:
    """Kills the leader, creates the directory, and starts the master again. The counts include the pause after that."""
    sessions, lapses, term = cluster.sessions(), cluster.logged("master.session_lapsed"), cluster.leading()["term"]
    handshakes = {master["pid"]: cluster.handshakes(master) for master in cluster.masters()}
    registered = cluster.logged("master.server_registered") + len(cluster.ask("status")["servers"])
    killed = cluster.leader()
    cpu = {pid: cpu_seconds(pid) for pid in handshakes if pid != killed}
    os.kill(killed, signal.SIGKILL)
    begun = time.monotonic()
    parent = os.open(directory.parent, os.O_RDONLY)
    directory.mkdir()
    os.fsync(parent)
    os.close(parent)
    resumed_s = time.monotonic() - begun
    wait_for("the servers", lambda: cluster.logged("master.server_registered") >= registered, seconds=120)
    servers_s = time.monotonic() - begun
    cluster.local("up")
    time.sleep(pause_s)
    leader = cluster.leader()
    return {"resumed_s": round(resumed_s, 2),
            "servers_registered_s": round(servers_s, 2),
            "leader_cpu_s": round(cpu_seconds(leader) - cpu.get(leader, 0), 2),
            "elections": cluster.leading()["term"] - term,
            "sessions_lapsed": cluster.logged("master.session_lapsed") - lapses,
            "sessions_ended": len(sessions - cluster.sessions()),
            "handshakes": [cluster.handshakes(master) - handshakes.get(master["pid"], 0) for master in cluster.masters()]}


def failover(cluster: Cluster, count: int, servers: int, rounds: int, pause_s: float) -> None:
    cluster.open_metrics()
    mount = cluster.mount()
    with cluster.played_servers(servers), cluster.played(count):
        found = [one_failover(cluster, mount / f"all-{number}", pause_s) for number in range(rounds)]
        figures = {name: [one[name] for one in found] for name in found[0] if name != "handshakes"}
        say("failover", mounts=count, played_servers=servers, **figures, most_handshakes=[max(one["handshakes"]) for one in found],
            handshakes_by_master=[one["handshakes"] for one in found])
        with cluster.played(10) as silent:
            silent[0].send_signal(signal.SIGSTOP)
            say("failover_with_silent_mounts", resumed_s=one_failover(cluster, mount / "silent", 0)["resumed_s"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--programs", type=Path, help="directory with other programs to measure")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp/cairn-many-mounts"), help="must not exist")
    parser.add_argument("--idle", type=int, default=10_000, help="mounts for idling and snapshots; 0: skip")
    parser.add_argument("--failover", type=int, default=1000, help="mounts for the leader's death; 0: skip")
    parser.add_argument("--servers", type=int, default=0, help="played chunkservers for the leader's death")
    parser.add_argument("--rounds", type=int, default=5, help="deaths of the leader")
    parser.add_argument("--pause", type=float, default=12, help="seconds after each restart; above the session time, so that each end is counted")
    arguments = parser.parse_args()
    if arguments.idle > 0:
        with cluster_for(arguments) as cluster:
            idle_and_snapshots(cluster, arguments.idle)
    if arguments.failover > 0:
        with cluster_for(arguments) as cluster:
            failover(cluster, arguments.failover, arguments.servers, arguments.rounds, arguments.pause)


if __name__ == "__main__":
    main()
