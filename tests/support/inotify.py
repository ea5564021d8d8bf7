"""Reads inotify events, for inotify_test and bench/cluster/changes.py."""

import ctypes
import os
import select
import struct
import time

EVENTS = {0x2: "modify", 0x4: "attrib", 0x8: "close_write", 0x40: "moved_from", 0x80: "moved_to", 0x100: "create", 0x200: "delete",
          0x400: "delete_self", 0x800: "move_self", 0x4000: "overflow"}
HEAD = struct.Struct("iIII")


class Watcher:
    """An event is (word, path). The event of a watched inode itself has its path in brackets."""

    def __init__(self, top: str, *paths: str) -> None:
        self._libc = ctypes.CDLL(None, use_errno=True)
        self._fd = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self._top = top
        self._paths: dict[int, str] = {}
        for path in paths:
            self.add(path)

    def __enter__(self) -> "Watcher":
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._fd)

    def add(self, path: str) -> None:
        watch = self._libc.inotify_add_watch(self._fd, os.fsencode(f"{self._top}/{path}"), sum(EVENTS) & 0xfff)
        assert watch >= 0, f"{path}: {os.strerror(ctypes.get_errno())}"
        self._paths[watch] = path

    def read(self, seconds: float = 0) -> list[tuple[str, str]]:
        """Waits at most that long for the first event."""
        found = []
        while select.select([self._fd], [], [], 0 if found else seconds)[0]:
            data, at = os.read(self._fd, 1 << 20), 0
            while at < len(data):
                watch, mask, _, length = HEAD.unpack_from(data, at)
                at += HEAD.size + length
                name, path = os.fsdecode(data[at - length:at].rstrip(b"\0")), self._paths.get(watch, "")
                found += [(word, os.path.normpath(f"{path}/{name}") if name else f"[{path}]") for bit, word in EVENTS.items() if mask & bit]
        return found

    def until(self, event: tuple[str, str], seconds: float) -> list[tuple[str, str]]:
        found: list[tuple[str, str]] = []
        end = time.monotonic() + seconds
        while event not in found:
            assert time.monotonic() < end, f"no {event} after {found[-20:]}"
            found += self.read(0.5)
        return found
