"""Measures one part on a new cluster, and prints the figures as JSON. ceilings.py runs this module in a sandbox.

  python3 -m fast_hardware.parts PART cairn|moosefs DIRECTORY DELAY_LINE
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from filesystem.measuring import command

from . import caches, network, threads
from .clusters import Cairn, MooseFS
from .delay_line import DelayLine

DIRECT_PARTS = {"threads": threads.measure, "opens": caches.measure_opens, "cache": caches.measure_disk_cache}
DELAYED_PARTS = {"windows": network.measure_windows, "trips": network.measure_trips}


@contextlib.contextmanager
def running(filesystem: Cairn | MooseFS) -> Iterator[None]:
    try:
        filesystem.start()
        yield
    except Exception:
        filesystem.print_logs()
        raise
    finally:
        # Abort the mount's requests: a process that waits for one could keep the sandbox from ending.
        subprocess.run(["umount", "--force", "--lazy", "--no-canonicalize", filesystem.root], stderr=subprocess.DEVNULL, check=False)


def measure_direct(part: str) -> dict[str, float]:
    cairn = Cairn()
    with running(cairn):
        return DIRECT_PARTS[part](cairn)


def measure_delayed(part: str, system: str, line_program: str) -> dict[str, float]:
    # The servers store their data in memory, so that the disk's latency does not count.
    command(["mount", "-t", "tmpfs", "-o", "size=16G", "servers", tempfile.gettempdir()])
    line = DelayLine(line_program)
    filesystem: Cairn | MooseFS = MooseFS() if system == "moosefs" else Cairn()
    with running(filesystem):
        return DELAYED_PARTS[part](network.Network(filesystem, line))


def main() -> None:
    part, system, directory, line_program = sys.argv[1:]
    if os.getppid() != 1 or "CAIRN_BIN_DIR" not in os.environ:
        sys.exit("this module changes routes and mounts: run it through ceilings.py")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    tempfile.tempdir = directory
    print(json.dumps(measure_direct(part) if part in DIRECT_PARTS else measure_delayed(part, system, line_program)))


if __name__ == "__main__":
    main()
