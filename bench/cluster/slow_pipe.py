#!/usr/bin/env python3
"""Run a command behind a slow link: its standard input and output get a delay and a bandwidth.

  slow_pipe.py MBIT ROUND_TRIP_MS COUNTER COMMAND...      appends the size of each piece of output to the file COUNTER"""

import contextlib
import os
import queue
import subprocess
import sys
import threading
import time

PIECE_BYTES = 64 << 10
WINDOW_PIECES = 32  # 2 MiB, as in ssh


def carry(source: int, target: int, bytes_per_second: float, delay: float, counter: str) -> None:
    pieces: queue.Queue[tuple[float, bytes]] = queue.Queue(WINDOW_PIECES)

    def take() -> None:
        busy_until = 0.0
        while piece := os.read(source, PIECE_BYTES):
            busy_until = max(busy_until, time.monotonic()) + len(piece) / bytes_per_second
            pieces.put((busy_until + delay, piece))
        pieces.put((0, b""))

    threading.Thread(target=take, daemon=True).start()
    with contextlib.suppress(BrokenPipeError), open(counter, "a", buffering=1) as sizes, open(target, "wb") as output:
        for due, piece in iter(pieces.get, (0, b"")):
            time.sleep(max(due - time.monotonic(), 0))
            output.write(piece)
            output.flush()
            print(len(piece), file=sizes)


def main() -> None:
    mbit, round_trip_ms, counter, *command = sys.argv[1:]
    link = (float(mbit) * 125_000, float(round_trip_ms) / 2000)
    (its_input, to_it), (from_it, its_output) = os.pipe(), os.pipe()
    with subprocess.Popen(command, stdin=its_input, stdout=its_output) as process:
        os.close(its_output)
        os.set_blocking(0, True)
        os.set_blocking(1, True)
        threading.Thread(target=carry, args=(0, to_it, *link, os.devnull), daemon=True).start()
        carry(from_it, 1, *link, counter)
        process.terminate()


if __name__ == "__main__":
    main()
