"""Reads the run file and the metrics of a Cairn mount, without a call on the mount itself."""

import contextlib
import os
import socket
from pathlib import Path

TIMEOUT_SECONDS = 10


def run_file(mount: str) -> dict[str, str]:
    """Raises FileNotFoundError if this is not the mount point of a Cairn mount."""
    directory = Path(os.environ.get("CAIRN_RUN_DIR", "/run/cairn/mounts"))
    for path in directory.glob("*.mount"):
        with contextlib.suppress(FileNotFoundError):  # another mount has just ended
            record = dict(line.split("=", 1) for line in path.read_text().splitlines() if "=" in line)
            if record.get("mountpoint") == mount:
                return record
    raise FileNotFoundError(f"no Cairn mount at {mount}: found no run file in {directory}")


def totals(mount: str, *metrics: str) -> list[float]:
    """For each metric, its sum over all labels since the start of the mount's process."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(TIMEOUT_SECONDS)
        connection.connect(run_file(mount)["socket"])
        connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: mount\r\nConnection: close\r\n\r\n")
        with connection.makefile("rb") as answer:
            lines = answer.read().partition(b"\r\n\r\n")[2].decode().splitlines()
    return [sum(float(line.rpartition(" ")[2]) for line in lines if line.startswith(metric)) for metric in metrics]
