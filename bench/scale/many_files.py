#!/usr/bin/env python3
"""Measure one master with a generated state and played chunkservers. Prints a line of JSON for each step.

  many_files.py --files 10000000 [--servers 1000] [--memory MB] [--steps reboot,lookups,...]

The steps are census, reboot, lookups, reports, fsck, changes and backup. Each begins with cold caches. The step age
runs only on request: it measures after --changes random changes. Needs a build with -DCAIRN_BENCHMARKS=ON, and root
for --memory. Uses the ports from 20000 on, one for each server.
"""

import argparse
import contextlib
import json
import shutil
import socket
import subprocess
import time
from pathlib import Path
from typing import Iterator

from processes import Watch, cpu_seconds, evict, free_port, memory_group, next_line, running, wait_for

ROOT = Path(__file__).resolve().parents[2]
CHANGES = ("create", "chmod")
AGEING_ROUNDS = 10


def say(step: str, **figures: object) -> None:
    rounded = {name: round(value, 2) if isinstance(value, float) else value for name, value in figures.items()}
    print(json.dumps({"step": step, **rounded}), flush=True)


class Bench:
    def __init__(self, arguments: argparse.Namespace, limit: list[str]) -> None:
        self.arguments = arguments
        self.limit = limit
        self.programs = arguments.programs or arguments.build / "bin"
        self.folder = arguments.dir / "master"
        self.log = arguments.dir / "master.log"
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.shape = [f"--files={arguments.files}", f"--servers={arguments.servers}", "--first-port=20000"]

    def generate(self) -> None:
        begun = time.monotonic()
        subprocess.run([self.arguments.build / "bench/scale_state", self.folder, f"--address={self.address}",
                        *self.shape], check=True)
        size = sum(path.stat().st_size for path in (self.folder / "checkpoints").rglob("*"))
        say("state", files=self.arguments.files, bytes_per_file=size / self.arguments.files,
            generated_s=time.monotonic() - begun)

    def listens(self, master: subprocess.Popen) -> bool:
        if master.poll() is not None:
            raise RuntimeError(f"the master has ended: {self.log.read_text()[-2000:]}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    @contextlib.contextmanager
    def master(self, *settings: str, cold: bool = True) -> Iterator[subprocess.Popen]:
        if cold:
            evict(self.folder)
        self.log.write_text("")
        every = [f"master.folder={self.folder}", f"master.listen={self.address}", f"log.file={self.log}",
                 "tls.mode=off", "rescue.interval=0 s", *settings]
        with running(*self.limit, self.programs / "cairn-master", *(f"--set={one}" for one in every)) as master:
            self.start_s = wait_for("the master", lambda: self.listens(master), step=0.005)
            yield master

    def load(self, role: str, *words: str) -> contextlib.AbstractContextManager[subprocess.Popen]:
        return running(self.arguments.build / "bench/scale_load", role, f"--masters={self.address}", *self.shape, *words)

    def requests(self, kind: str, *words: str) -> dict[str, float]:
        with self.load(kind, *words) as load:
            figures = dict(next_line(load))
            load.wait()
            return figures

    def logged(self, event: str) -> list[str]:
        return [line for line in self.log.read_text().splitlines() if f" {event} " in line]

    def wait_compared(self) -> float:
        return wait_for("all reports", lambda: len(self.logged("master.report")) >= self.arguments.servers, step=0.2)

    def survives(self) -> dict[str, object]:
        words = ["env", "CAIRN_TLS=off", str(self.programs / "cairn"), "status", "--json", "--master", self.address]
        return dict(json.loads(subprocess.run(words, capture_output=True, check=False).stdout)["survives"])

    def census(self) -> None:
        """The generated state has no census."""
        with self.master() as master:
            took = wait_for("the census", lambda: "counting" not in str(self.survives()["text"]), step=0.5)
            say("census", took_s=took, cpu_s=cpu_seconds(master.pid))
            with self.load("servers"):
                self.wait_compared()
                wait_for("the judgement", lambda: self.survives()["known"], step=0.5)
                cpu = cpu_seconds(master.pid)
                texts = [self.survives()["text"] for _ in range(20)]
                say("status", master_cpu_ms=(cpu_seconds(master.pid) - cpu) * 1000 / len(texts), survives=texts[-1])

    def reboot(self) -> None:
        with self.master():
            pass
        (self.folder / "state-origin").write_text("another boot")
        with self.master() as master:
            first = self.requests("lookup", "--seconds=0.001")
            say("reboot", answers_s=self.start_s + first["max_ms"] / 1000, cpu_s=cpu_seconds(master.pid))
            if sum(path.stat().st_size for path in (self.folder / "state").iterdir()) > 2**28:
                say("verified", after_s=wait_for("the verification", lambda: self.logged("checkpoint.verified")))

    def lookups(self) -> None:
        with self.master() as master, Watch(master.pid) as watch:
            say("first_lookups", **self.requests("lookup", "--seconds=3"))
            say("lookups", **self.requests("lookup", "--seconds=5"), memory_mb=watch.most_mb)

    def reports(self) -> None:
        with self.master() as master:
            self.requests("lookup", "--seconds=2")  # fills the cache of blocks
            with Watch(master.pid) as watch, self.load("servers") as servers:
                begun = time.monotonic()
                repair = next_line(servers)
                lookups = self.requests("lookup", "--seconds=1")
                self.wait_compared()
                say("reports", all_s=time.monotonic() - begun, grew_mb=watch.most_mb - watch.first_mb,
                    cpu_s=cpu_seconds(master.pid), lookup_p99_ms=lookups["p99_ms"], **repair)
                time.sleep(2)  # for the heartbeats with the proofs
                master.kill()
                master.wait()
                self.next_leader()

    def next_leader(self) -> None:
        """A restarted master knows as little about the servers as a newly elected one."""
        with self.master() as master, Watch(master.pid) as watch:
            cpu = cpu_seconds(master.pid)
            took = wait_for("the servers", lambda: len(self.logged("master.server_registered")) >= self.arguments.servers)
            time.sleep(5)
            say("election", registered_s=took, cpu_s=cpu_seconds(master.pid) - cpu,
                compared=len(self.logged("master.report")), memory_mb=watch.most_mb)

    def changes(self) -> None:
        with self.master() as master, Watch(master.pid) as watch:
            for kind in CHANGES:
                say(kind, **self.requests(kind, "--in-flight=256", f"--seconds={self.arguments.seconds}"),
                    memory_mb=watch.most_mb)

    def age(self) -> None:
        """Generated tables do not overlap. After these changes, LevelDB has several levels, and merges them during the measurement."""
        each = self.arguments.changes // (2 * AGEING_ROUNDS)
        with self.master() as master, Watch(master.pid) as watch:
            for number in range(1, AGEING_ROUNDS + 1):
                rates = {kind: self.requests(kind, "--in-flight=256", "--seconds=1e6", f"--count={each}")["per_second"] for kind in CHANGES}
                say("ageing", changes=2 * each * number, **rates, free_gb=shutil.disk_usage(self.folder).free / 1e9)
            for kind in CHANGES:
                # Followers would elect another leader if the event loop paused for the election timeout.
                with self.load("status", "--per-second=50", f"--seconds={self.arguments.seconds}") as probe:
                    figures = self.requests(kind, "--in-flight=256", f"--seconds={self.arguments.seconds}")
                    say(f"aged_{kind}", **figures, loop_pause_ms=next_line(probe)["max_ms"], memory_mb=watch.most_mb)
            used = subprocess.check_output(["du", "-sb", self.folder], text=True).split()[0]
            say("aged_lookups", **self.requests("lookup", "--seconds=10"), directory_gb=int(used) / 1e9)

    def backup(self) -> None:
        """The short interval makes backups of the log follow the dump at any size."""
        with self.master("rescue.interval=10 s") as master, self.load("servers"):
            with Watch(master.pid) as watch, self.load("create", "--in-flight=16", "--per-second=1000", "--seconds=1e6"):
                took = wait_for("a dump", lambda: self.logged("master.dump_kept"))
            say("dump", took_s=took, cpu_s=watch.threads().get("dump", 0.0),
                megabytes=int(self.logged("master.dump_kept")[0].split("bytes=")[1]) / 1e6)
            logs = len(self.logged("master.log_kept"))
            cpu = cpu_seconds(master.pid)
            with Watch(master.pid) as watch:
                self.requests("create", "--in-flight=16", "--per-second=1000", "--seconds=15")
            # The threads of these backups end too soon to be sampled.
            cpu = cpu_seconds(master.pid) - cpu - sum(spent for name, spent in watch.threads().items() if name != "dump")
            sizes = [int(line.split("bytes=")[1]) for line in self.logged("master.log_kept")[logs:]]
            say("logs", count=len(sizes), bytes=sum(sizes), cpu_s=cpu)

    def fsck(self) -> None:
        with self.master(), self.load("servers") as servers:
            next_line(servers)
            begun = time.monotonic()
            with running("env", "CAIRN_TLS=off", self.programs / "cairn", "fsck", "--master", self.address) as fsck:
                with Watch(fsck.pid) as watch:
                    found = fsck.communicate()[0]
            say("fsck", took_s=time.monotonic() - begun, memory_mb=watch.most_mb, status=fsck.returncode,
                result=found.splitlines()[-1:])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--programs", type=Path, help="directory with other programs to measure")
    parser.add_argument("--dir", type=Path, default=Path("/var/tmp/cairn-many-files"), help="must not exist")
    parser.add_argument("--files", type=int, default=10**6)
    parser.add_argument("--servers", type=int, default=1000)
    parser.add_argument("--memory", type=int, help="limit for the master and its page cache, in MB")
    parser.add_argument("--seconds", type=int, default=15, help="for each kind of change")
    parser.add_argument("--changes", type=int, default=10**7, help="for the step age: half create a file, and half are chmod")
    parser.add_argument("--steps", default="census,reboot,lookups,reports,fsck,changes,backup")
    arguments = parser.parse_args()
    arguments.dir.mkdir()
    try:
        with memory_group(arguments.memory) as limit:
            bench = Bench(arguments, limit)
            bench.generate()
            for step in arguments.steps.split(","):
                getattr(bench, step)()
    finally:
        shutil.rmtree(arguments.dir)


if __name__ == "__main__":
    main()
