"""Programs with chosen names that load a mount, and commands that run beside a test."""

import contextlib
import os
import pty
import select
import shutil
import signal
import subprocess

from local_cluster import PATIENCE, wait_for

MARKUP = "<img src=x onerror=alert(1)>"


@contextlib.contextmanager
def running(words, **kwargs):
    process = subprocess.Popen(words, start_new_session=True, **{"stdin": subprocess.DEVNULL, **kwargs})
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(PATIENCE)


def program(cluster, name, script, directory, uid=0):
    """Runs a script again and again in a shell that has this name. Its builtins make their calls under that name."""
    os.chmod(cluster.folder, 0o755)
    shell = os.path.join(cluster.folder, name)
    shutil.copy("/bin/sh", shell)
    os.makedirs(directory, exist_ok=True)
    os.chown(directory, uid, uid)
    return running([shell, "-c", f"while :; do {script}; done"], cwd=directory, user=uid, group=uid, extra_groups=[])


class Terminal:
    def __init__(self, descriptor, process):
        self.descriptor, self.process, self.text = descriptor, process, b""

    def shows(self, wanted):
        """Waits for this output after the output that was awaited before."""
        def found():
            with contextlib.suppress(OSError):  # EIO: the command has ended
                while select.select([self.descriptor], [], [], 0)[0] and (part := os.read(self.descriptor, 1 << 16)):
                    self.text += part
            return wanted in self.text

        wait_for(f"{wanted} on the terminal", found)
        self.text = self.text.partition(wanted)[2]

    def type(self, keys):
        os.write(self.descriptor, keys)


@contextlib.contextmanager
def on_a_terminal(words):
    ours, theirs = pty.openpty()
    try:
        with running(words, stdin=theirs, stdout=theirs, stderr=theirs, env={**os.environ, "TERM": "xterm"}) as process:
            yield Terminal(ours, process)
    finally:
        os.close(ours)
        os.close(theirs)
