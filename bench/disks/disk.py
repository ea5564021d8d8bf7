"""A simulated hard disk: ext4 on a loop device, whose file disk_server.cc serves."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
from dataclasses import astuple, dataclass
from pathlib import Path

from commands import ROOT, run, succeeds, wait_for

SERVER = ROOT / "build" / "disks" / "disk_server"
BYTES_PER_SECOND = 200e6  # as in disk_model.h
IMAGE_BYTES = 40 << 30  # sparse
QUEUE_SETTINGS = {"scheduler": "mq-deadline", "rotational": "1", "read_ahead_kb": "128"}  # as Linux sets up a hard disk


def build_server() -> None:
    SERVER.parent.mkdir(parents=True, exist_ok=True)
    flags = run("pkg-config", "--cflags", "--libs", "fuse3").split()
    new = SERVER.with_suffix(f".{os.getpid()}")  # another run may be using the program
    run("g++", "-std=c++20", "-O2", f"-I{ROOT}", Path(__file__).with_name("disk_server.cc"), *flags, "-o", new)
    new.replace(SERVER)


@dataclass(frozen=True)
class Work:
    """The counters of one or more disks."""

    accesses: int = 0
    flushes: int = 0
    moved_bytes: int = 0
    busy_seconds: float = 0

    def __add__(self, other: "Work") -> "Work":
        return Work(*(ours + theirs for ours, theirs in zip(astuple(self), astuple(other))))

    def __sub__(self, other: "Work") -> "Work":
        return Work(*(ours - theirs for ours, theirs in zip(astuple(self), astuple(other))))


class Disk:
    """Keeps its image in `directory`, and stays mounted until `cleanup` closes."""

    def __init__(self, cleanup: contextlib.ExitStack, directory: Path, mountpoint: Path) -> None:
        self.mountpoint = mountpoint
        self.served = directory / "served"
        self.served.mkdir(parents=True)
        mountpoint.mkdir(parents=True)
        image = directory / "image"
        run("truncate", "--size", str(IMAGE_BYTES), image)
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=1,lazy_journal_init=1", image)

        server = subprocess.Popen([SERVER, image, self.served], stdin=subprocess.DEVNULL)
        cleanup.callback(self._stop_server, server)
        wait_for("the disk's server", (self.served / "disk").exists, 30)

        self.device = Path(run("losetup", "--find", "--show", "--direct-io=on", self.served / "disk"))
        # The kernel defers detaching an open device until its last close. So the device is freed even after SIGKILL.
        try:
            cleanup.enter_context(self.device.open("rb", buffering=0))
        finally:
            run("losetup", "--detach", self.device)
        self._configure_queue(cleanup)
        cleanup.callback(succeeds, "umount", "--lazy", mountpoint)
        self._mount()

    def work(self) -> Work:
        return Work(**json.loads((self.served / "counters").read_text()))

    def sync(self) -> None:
        run("sync", "--file-system", self.mountpoint)

    def drop_caches(self) -> None:
        """Remounts the filesystem. Unlike vm.drop_caches, this does not affect other jobs."""
        wait_for(f"{self.mountpoint} to be unused", lambda: succeeds("umount", self.mountpoint), 30)
        self._mount()

    def erase(self) -> None:
        for path in list(self.mountpoint.iterdir()):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def _mount(self) -> None:
        # Without noinit_itable, ext4 would zero its inode tables during the measurements.
        run("mount", "-o", "noatime,noinit_itable", self.device, self.mountpoint)

    def _configure_queue(self, cleanup: contextlib.ExitStack) -> None:
        """A loop device keeps these settings for its next user, so `cleanup` restores them."""
        for name, value in QUEUE_SETTINGS.items():
            path = Path("/sys/block", self.device.name, "queue", name)
            try:
                previous = path.read_text().split("[")[-1].split("]")[0]  # the scheduler reads like "[none] mq-deadline"
                path.write_text(value)
                cleanup.callback(path.write_text, previous)
            except OSError as error:
                print(f"warning: cannot set {path} to {value}: {error.strerror}", file=sys.stderr)

    def _stop_server(self, server: subprocess.Popen[bytes]) -> None:
        succeeds("umount", "--lazy", self.served)
        with contextlib.suppress(subprocess.TimeoutExpired):
            server.wait(5)
        server.kill()
        server.wait()
