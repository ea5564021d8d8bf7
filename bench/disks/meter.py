"""Turns the work of a system's disks into rows of the table."""

import contextlib
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from disk import BYTES_PER_SECOND, Work
from systems import System

KIB = 1 << 10
MIB = 1 << 20


@dataclass(frozen=True)
class Row:
    name: str
    figure: float
    unit: str
    details: str = ""


class Meter:
    def __init__(self, system: System, report: Callable[[Row], None]) -> None:
        self.system = system
        self.report = report
        self.last_work = Work()

    @contextlib.contextmanager
    def row(self, name: str, *, written_bytes: int = 0, read_bytes: int = 0, count: int = 0) -> Iterator[None]:
        """Reports the disks' busy time for the block, including the background work that immediately follows it.

        With `count`, the figure is milliseconds per item. Otherwise it is a multiple of the time to transfer the bytes."""
        self.system.settle()
        before, began = self.system.work(), time.monotonic()
        yield
        seconds = time.monotonic() - began
        self.system.settle()
        work = self.last_work = self.system.work() - before

        details = f"{work.accesses:6} accesses {work.flushes:5} flushes {seconds:6.1f} s"
        needed_bytes = written_bytes * len(self.system.disks) + read_bytes  # each disk stores a replica
        if needed_bytes:
            details += f" {(written_bytes + read_bytes) / MIB / seconds:6.1f} MiB/s {work.moved_bytes / needed_bytes:6.2f} bytes per byte"
        if count:
            self.report(Row(name, work.busy_seconds * 1000 / count, "ms", details))
        else:
            self.report(Row(name, work.busy_seconds * BYTES_PER_SECOND / needed_bytes, "x", details))

    @contextlib.contextmanager
    def cold_row(self, name: str, *, written_bytes: int = 0, read_bytes: int = 0, count: int = 0) -> Iterator[None]:
        """Like row(), after a restart with empty caches."""
        self.system.restart_cold()
        with self.row(name, written_bytes=written_bytes, read_bytes=read_bytes, count=count):
            yield
