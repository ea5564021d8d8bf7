"""Runs a program in new network, mount and PID namespaces. Its servers, mounts and routes end with it."""

import contextlib
import os
import signal
import subprocess

UNSHARE = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
# The shell stays as process 1, and reaps the daemons that end.
INIT = ["sh", "-c", 'ip link set lo up && "$@"; exit $?', "init"]
TIMEOUT_SECONDS = 600
STOP_SECONDS = 20


def stop(process: subprocess.Popen[str]) -> None:
    """SIGTERM reaches only the program, because unshare and process 1 ignore it. It can then abort its mount."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        if process.poll() is None:
            os.killpg(process.pid, number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(STOP_SECONDS)


def run(words: list[str], directory: str, environment: dict[str, str]) -> str:
    """Returns the program's output, after all processes in the sandbox have ended. Raises SubprocessError."""
    process = subprocess.Popen([*UNSHARE, *INIT, *words], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                               stdout=subprocess.PIPE, text=True, start_new_session=True)
    try:
        output, _ = process.communicate(timeout=TIMEOUT_SECONDS)
    finally:
        stop(process)
    if process.returncode:
        raise subprocess.SubprocessError(f"exit status {process.returncode}")
    return output
