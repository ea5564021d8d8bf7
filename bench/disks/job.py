"""A job runs one group of workloads on one system, in its own network, mount and PID namespaces.

hard_disks.py calls Job.run(), which starts this file as a program in the namespaces. The program prints each row as a
line of JSON, and stops early when its input ends. The kernel removes any processes and mounts that it leaves behind."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path

from meter import Meter, Row
from systems import SYSTEMS, Options
from workloads import GROUPS

UNSHARE = ["unshare", "--net", "--mount", "--propagation", "private", "--pid", "--mount-proc", "--kill-child"]
# The shell stays as process 1, and reaps the daemons that end. The name of MooseFS's network namespace is fixed, so each
# job needs its own /run/netns.
INIT = """set -e
ip link set lo up
for directory in /run/netns /run/cairn; do
  mkdir -p $directory
  mount -t tmpfs -o mode=755 job $directory
done
"$@"
exit"""
STOP_SECONDS = 60


@dataclass(frozen=True)
class Job:
    system: str
    group: str

    def run(self, options: Options, lifeline: int, report: Callable[[Row], None]) -> bool:
        """Returns whether the job succeeded. `lifeline` is the read end of a pipe; closing the other end stops the job."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CAIRN_")}
        with tempfile.TemporaryDirectory(prefix="disks-") as directory:
            os.chmod(directory, 0o755)  # MooseFS's servers run as another user
            program = [sys.executable, __file__, self.system, self.group, os.path.realpath(directory), json.dumps(asdict(options))]
            # In a new session, Ctrl-C does not kill the disks' servers while their filesystems are mounted.
            with subprocess.Popen([*UNSHARE, "sh", "-c", INIT, "init", *program], env=environment, stdin=lifeline, stdout=subprocess.PIPE,
                                  text=True, start_new_session=True) as process:
                assert process.stdout
                for line in process.stdout:
                    report(Row(**json.loads(line)))
        return process.returncode == 0


def stop_at_end_of_input() -> None:
    os.read(sys.stdin.fileno(), 1)
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(STOP_SECONDS)
    os._exit(1)  # the cleanup hangs


def main() -> None:
    name, group, directory, options = sys.argv[1:]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    threading.Thread(target=stop_at_end_of_input, daemon=True).start()
    with contextlib.ExitStack() as cleanup:
        system = SYSTEMS[name](cleanup, Path(directory), Options(**json.loads(options)))
        cleanup.callback(system.stop)
        system.start()
        GROUPS[group](system, Meter(system, lambda row: print(json.dumps(asdict(row)), flush=True)))


if __name__ == "__main__":
    main()
