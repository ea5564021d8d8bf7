"""Runs other programs, and waits for their effects."""

import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
POLL_SECONDS = 0.2


def run(*words: str | Path, environment: dict[str, str] | None = None, accepted: tuple[int, ...] = (0,)) -> str:
    """Returns the program's output. Raises RuntimeError with its messages if the exit status is not accepted."""
    done = subprocess.run(words, env=os.environ | (environment or {}), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode not in accepted:
        raise RuntimeError(f"{' '.join(map(str, words))}: exit status {done.returncode}: {done.stderr.strip()}")
    return done.stdout.strip()


def succeeds(*words: str | Path) -> bool:
    return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode == 0


def wait_for(event: str, condition: Callable[[], bool], seconds: float = 300) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {event}")
        time.sleep(POLL_SECONDS)
