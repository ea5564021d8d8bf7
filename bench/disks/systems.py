"""The filesystems under test. Each chunkserver has its own simulated disk; masters use the machine's disk."""

import abc
import contextlib
import json
import os
import re
import shutil
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from commands import ROOT, run, wait_for
from disk import Disk, Work

CHUNKSERVERS = (1, 2, 3)
IDLE_BUSY_SECONDS_MAX = 0.02  # per second, for all disks together
SETTLE_SECONDS_MAX = 60


@dataclass(frozen=True)
class Options:
    programs: str  # the directory with Cairn's programs
    kind: str  # detect, hdd or flash
    index_files: int


class System:
    """A local filesystem on one disk, and the base of the clusters. Its disks exist until `cleanup` closes."""

    TITLE = "ext4"
    MOUNTPOINT = "mnt"
    DISK_MOUNTPOINTS = ["mnt"]
    # Workloads wait this long for background work: freeing deleted data, and rewriting fragmented data.
    DELETE_SECONDS = 0
    REWRITE_SECONDS = 0

    def __init__(self, cleanup: contextlib.ExitStack, directory: Path, options: Options) -> None:
        self.directory = directory
        self.options = options
        self.root = directory / self.MOUNTPOINT
        self.disks = [Disk(cleanup, directory / f"disk-{number}", directory / path) for number, path in enumerate(self.DISK_MOUNTPOINTS, 1)]
        self.root.mkdir(exist_ok=True)

    def start(self) -> None:
        """Starts all programs, and mounts `root`."""

    def stop(self) -> None:
        """Unmounts `root`, and stops the programs that are running."""

    def stop_and_drop_caches(self) -> None:
        self.stop()
        for disk in self.disks:
            disk.drop_caches()

    def restart_cold(self) -> None:
        self.stop_and_drop_caches()
        self.start()

    def work(self) -> Work:
        return sum((disk.work() for disk in self.disks), Work())

    def settle(self) -> None:
        """Writes back the disks' dirty pages, and waits for a second in which the disks are nearly idle."""
        for disk in self.disks:
            disk.sync()
        for _ in range(SETTLE_SECONDS_MAX):
            before = self.work()
            time.sleep(1)
            if (self.work() - before).busy_seconds < IDLE_BUSY_SECONDS_MAX:
                return


class Cluster(System, abc.ABC):
    @abc.abstractmethod
    def replace_last_disk(self) -> None:
        """Stops the cluster, and gives the last chunkserver an empty disk."""

    @abc.abstractmethod
    def refill_last_disk(self) -> None:
        """Starts the cluster, and waits until the empty disk has a replica of every chunk."""


class MooseFS(Cluster):
    TITLE = "MooseFS"
    MOUNTPOINT = "moosefs/mnt"
    DISK_MOUNTPOINTS = [f"moosefs/cs{number}/data" for number in CHUNKSERVERS]
    DELETE_SECONDS = 60
    SCRIPTS = ROOT / "bench" / "cluster" / "peers"
    # With the defaults, repairs and deletions would take many minutes.
    MASTER_SETTINGS = ["REPLICATIONS_DELAY_INIT = 1", "CHUNKS_LOOP_MIN_TIME = 60", "CHUNKS_WRITE_REP_LIMIT = 16",
                       "CHUNKS_READ_REP_LIMIT = 16", "CHUNKS_SOFT_DEL_LIMIT = 100"]

    def start(self) -> None:
        environment = dict.fromkeys(("MFSOPTS", "SERVERS", "APART"), "")  # ignore the caller's values
        environment["PEERS"] = str(self.directory)
        environment["MFSMASTER_SETTINGS"] = "\n".join(self.MASTER_SETTINGS)
        # The script copies FSYNC into the chunkservers' configuration. The second line turns off their scrubber.
        environment["FSYNC"] = "0\nHDD_TEST_SPEED = 0"
        run(self.SCRIPTS / "up-moosefs.sh", environment=environment)

    def stop(self) -> None:
        run(self.SCRIPTS / "down-moosefs.sh", environment={"PEERS": str(self.directory)})

    def replace_last_disk(self) -> None:
        self.stop_and_drop_caches()
        self.disks[-1].erase()
        shutil.rmtree(self.disks[-1].mountpoint.with_name("state"))

    def refill_last_disk(self) -> None:
        def count_chunks(disk: Disk) -> int:
            return len(list(disk.mountpoint.glob("*/chunk_*")))

        def is_refilled() -> bool:
            time.sleep(1)  # counting lists hundreds of directories
            return count_chunks(self.disks[-1]) >= count_chunks(self.disks[0])

        self.start()
        wait_for("the refill", is_refilled)


class Cairn(Cluster):
    TITLE = "Cairn"
    MOUNTPOINT = "mnt"
    DISK_MOUNTPOINTS = [f"cairn/chunks-{number}" for number in CHUNKSERVERS]
    DELETE_SECONDS = 65
    REWRITE_SECONDS = 60
    NEW_LEADER_SECONDS = 15  # a new leader refuses to remove servers for this long

    def __init__(self, cleanup: contextlib.ExitStack, directory: Path, options: Options) -> None:
        super().__init__(cleanup, directory, options)
        self.home = directory / "cairn"
        self.program = Path(options.programs, "cairn")
        self.lost_server: dict[str, Any] = {}

    def start(self, scrub_rate: str = "0") -> None:
        if not self._exists():  # only a first start creates the configuration files
            run(self.program, "local", "up", "--directory", self.home)
            self.stop()
        for number, disk in zip(CHUNKSERVERS, self.disks):
            settings = f'scrub_rate = "{scrub_rate}"\n'
            if self.options.kind != "detect":
                settings += f'kinds = ["{disk.mountpoint}={self.options.kind}"]\n'
            path = self.home / "config" / f"chunkserver-{number}.toml"
            text = re.sub(r"^(scrub_rate|kinds) = .*\n", "", path.read_text(), flags=re.MULTILINE)
            path.write_text(text.replace("[store]\n", f"[store]\n{settings}"))
        run(self.program, "local", "up", "--directory", self.home)
        status = json.loads(run(self.program, "local", "status", "--directory", self.home, "--json"))
        master = next(program["address"] for program in status["programs"] if program["name"] == "master")
        run(self.program, "mount", master, self.root, "--mkdir", "-o", "names=local")  # the default outside this PID namespace

    def stop(self) -> None:
        if self._exists():
            run(self.program, "local", "down", "--directory", self.home)

    def replace_last_disk(self) -> None:
        self.lost_server = next(server for server in self._status()["servers"] if server["address"].endswith(f"-{CHUNKSERVERS[-1]}.sock"))
        self.stop_and_drop_caches()
        self.disks[-1].erase()
        run(self.program.with_name("cairn-chunkserver"), "--new-directory", self.disks[-1].mountpoint)

    def refill_last_disk(self) -> None:
        self.start()
        time.sleep(self.NEW_LEADER_SECONDS)
        self._command("server", "remove", self.lost_server["server"])
        # The number of chunks can change without a new file.
        wait_for("the refill", self._is_repaired)

    def _is_repaired(self) -> bool:
        status = self._status()
        waiting = sum(status["repair"][key] for key in ("last_copies", "under_goal", "misplaced", "running"))
        return waiting == 0 and all(server["chunks"] > 0 for server in status["servers"])

    def erasure_code(self, path: Path, size_bytes: int) -> None:
        self._command("goal", "set", path, "4+2", "--now")
        wait_for("the erasure coding", lambda: self._status()["cold"]["coded_bytes"] >= size_bytes)

    def move_indexes_off_disks(self) -> None:
        """Stops the cluster, and moves each chunkserver's LevelDB to the machine's own disk."""
        self.stop()
        for number, disk in zip(CHUNKSERVERS, self.disks):
            index, moved = disk.mountpoint / "kv", self.directory / f"kv-{number}"
            shutil.move(index, moved)
            index.symlink_to(moved)

    def uncache_indexes(self) -> None:
        """Drops LevelDB's tables from the page cache. The index of a full disk does not fit there."""
        for disk in self.disks:
            for table in (disk.mountpoint / "kv").glob("*.ldb"):
                with contextlib.suppress(FileNotFoundError), table.open("rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def count_failed_replicas(self) -> int:
        return (self.home / "log" / "master.log").read_text().count(" master.replica_failed ")

    def _exists(self) -> bool:
        return (self.home / "local.conf").exists()

    def _command(self, *words: str | Path, accepted: tuple[int, ...] = (0,)) -> str:
        masters = re.findall(r"^master=(.*)", (self.home / "local.conf").read_text(), flags=re.MULTILINE)
        return run(self.program, *words, environment={"CAIRN_MASTERS": ",".join(masters), "CAIRN_TLS_DIR": str(self.home / "tls")}, accepted=accepted)

    def _status(self) -> dict[str, Any]:
        return json.loads(self._command("status", "--json", accepted=(0, 3)))  # 3: the cluster is not healthy


SYSTEMS: dict[str, type[System]] = {"cairn": Cairn, "moosefs": MooseFS, "local": System}
