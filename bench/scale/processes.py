"""Starts and watches the processes of a benchmark in this directory."""

import collections
import contextlib
import json
import os
import socket
import subprocess
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Optional


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def wait_for(what: str, condition: Callable[[], object], seconds: float = 1800, step: float = 0.1) -> float:
    """Returns the time that it took."""
    begun = time.monotonic()
    while not condition():
        if time.monotonic() - begun > seconds:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(step)
    return time.monotonic() - begun


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_mb(pid: int) -> float:
    """Without pages of files, which the kernel can drop."""
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("RssAnon:"):
                return int(line.split()[1]) * 1024 / 1e6
    return 0


def evict(folder: Path) -> None:
    """Drops the files in the directory from the page cache."""
    os.sync()
    for path in folder.rglob("*"):
        with contextlib.suppress(OSError), open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def running(*words: object) -> Iterator[subprocess.Popen]:
    with subprocess.Popen([str(word) for word in words], stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def next_line(process: subprocess.Popen) -> Any:
    line = process.stdout.readline() if process.stdout else ""
    if not line:
        raise RuntimeError(f"{process.args!r} has ended")
    return json.loads(line)


@contextlib.contextmanager
def memory_group(limit_mb: Optional[int]) -> Iterator[list[str]]:
    """Yields words to put before a command. They limit its memory and page cache, in a group below this process's."""
    if limit_mb is None:
        yield []
        return
    groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in groups:
        parent, setting = "/sys/fs/cgroup/memory" + groups["memory"], "memory.limit_in_bytes"
    else:
        parent, setting = "/sys/fs/cgroup" + groups[""], "memory.max"
    group = Path(parent, f"cairn-scale-{os.getpid()}")
    group.mkdir()
    try:
        (group / setting).write_text(str(limit_mb * 10**6))
        yield ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', str(group)]
    finally:
        group.rmdir()


class Watch:
    """Samples a process while it is entered: its largest memory, and the processor time of each kind of thread."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.first_mb = self.most_mb = memory_mb(pid)
        self.latest: dict[tuple[str, str], float] = {}
        self.sample()
        self.first = dict(self.latest)
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def sample(self) -> None:
        self.most_mb = max(self.most_mb, memory_mb(self.pid))
        with contextlib.suppress(OSError):
            for task in list(Path(f"/proc/{self.pid}/task").iterdir()):
                with contextlib.suppress(OSError):
                    name = (task / "comm").read_text().strip().rstrip("0123456789-")
                    self.latest[task.name, name] = int((task / "schedstat").read_text().split()[0]) / 1e9

    def run(self) -> None:
        while not self.ended.wait(0.1):
            self.sample()

    def __enter__(self) -> "Watch":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.thread.join()
        self.sample()

    def threads(self) -> dict[str, float]:
        spent: dict[str, float] = collections.defaultdict(float)
        for key, seconds in self.latest.items():
            spent[key[1]] += seconds - self.first.get(key, 0)
        return spent
