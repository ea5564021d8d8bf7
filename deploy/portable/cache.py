"""Directories that take long to fill, for the portable release and the tests. Any number of processes may ask for the
same one: the first fills it, and the others wait. Callers must not change it afterwards.

An entry is the directory NAME/KEY-RANDOM, and is valid once it contains the file COMPLETE. It is never renamed, so it may
contain its own path. Each attempt gets a new directory, because the children of a killed process may still be writing."""

import contextlib
import fcntl
import hashlib
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "cairn").absolute()
MONTH = time.strftime("%Y-%m", time.gmtime())
COMPLETE = ".complete"

Make = Callable[[str], object]


def cached(name: str, inputs: object, make: Make) -> str:
    """Returns a directory that `make(directory)` has filled this month, in any clone, for the same repr(inputs). Entries
    expire so that downloads follow Debian's updates. Those for other inputs stay until then: another clone may need them."""
    for lock in CACHE.glob("*.lock"):
        with contextlib.suppress(BlockingIOError, PermissionError), locked(lock.with_suffix(""), fcntl.LOCK_NB):
            remove_unused(lock.with_suffix(""), keep=MONTH)
    return entry(CACHE / name, f"{MONTH}-{digest(inputs)}", make, keep=MONTH)


def latest(parent: Path, inputs: object, make: Make) -> str:
    """Like cached(), for inputs that change often. The entry is in `parent`, and replaces those for other inputs."""
    return entry(parent, digest(inputs), make, keep=digest(inputs))


def digest(inputs: object) -> str:
    return hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]


@contextlib.contextmanager
def locked(parent: Path, flags: int = 0) -> Iterator[None]:
    parent.mkdir(parents=True, exist_ok=True)
    with open(f"{parent}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | flags)
        yield


def entry(parent: Path, key: str, make: Make, keep: str) -> str:
    with locked(parent):
        remove_unused(parent, keep)
        folder = next((str(mark.parent) for mark in parent.glob(f"{key}-*/{COMPLETE}")), None)
        if folder is None:
            folder = tempfile.mkdtemp(prefix=f"{key}-", dir=parent)
            os.chmod(folder, 0o755)
            make(folder)
            Path(folder, COMPLETE).touch()
        fcntl.flock(os.open(folder, os.O_RDONLY), fcntl.LOCK_SH)  # marks it as used until this process ends
    return folder


def remove_unused(parent: Path, keep: str) -> None:
    """Keeps entries that are in use, and complete ones whose key begins with `keep`. The caller has locked `parent`."""
    for folder in parent.iterdir():
        if not folder.is_dir() or (folder.name.startswith(keep) and (folder / COMPLETE).exists()):
            continue
        fd = os.open(folder, os.O_RDONLY)
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
            (folder / COMPLETE).unlink(missing_ok=True)  # first, because the removal may be interrupted
            shutil.rmtree(folder, ignore_errors=True)
        os.close(fd)
