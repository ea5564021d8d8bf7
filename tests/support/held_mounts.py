"""Mounts that `cairn hold` keeps."""

import os
import subprocess

from local_cluster import CAIRN, wait_for
from support.restart_checks import get, start
from support.restarts import LONG_SESSIONS_NO_ELECTIONS, Mount


class Node:
    """`cairn hold`, and the mounts that use it, like the pods of one machine."""

    def __init__(self, cluster, *options, settings=LONG_SESSIONS_NO_ELECTIONS, mount_options=()):
        start(cluster, settings)
        self.cluster, self.path, self.processes = cluster, f"{cluster.folder}/mnt", []
        cluster.mounts.append(self.path)
        hold = f"{cluster.folder}/hold.sock"
        self.holders = [self.prepare("hold", hold, *options) for _ in range(3)]
        mount = ["mount", cluster.masters(), self.path, "--foreground", "--mkdir", "--hold", hold, "-o", cluster.with_disk_cache("mnt")]
        self.pods = [self.prepare(*mount, *mount_options) for _ in range(4)]
        self.hold()

    def prepare(self, *words):
        """The command waits for start(), and inherits no file of the mount (see restarts.py)."""
        log = f"{os.environ['CAIRN_RUN_DIR']}/{words[0]}{len(self.processes)}.log"
        with open(log, "w") as out:
            self.processes.append(subprocess.Popen(["sh", "-c", 'read go && exec "$@"', "sh", CAIRN, *words], stdin=subprocess.PIPE, stdout=out, stderr=out))
        return self.processes[-1], log

    @staticmethod
    def start(event, process, log):
        os.write(process.stdin.fileno(), b"\n")
        wait_for(event, lambda: event.encode() in get(log))
        return process, log

    def hold(self):
        self.holder, self.holder_log = self.start("hold.ready", *self.holders.pop(0))

    def wait_until_held(self):
        wait_for("the holder to have the mount", lambda: b"hold.keeping" in get(self.holder_log))

    def pod(self):
        process, log = self.start("mount.ready", *self.pods.pop(0))
        self.wait_until_held()
        return process, Mount(self.cluster, watchdog=process.pid, log=log)

    def changed_pod(self, masters, *options):
        """Returns at its first line of output."""
        return self.start("\n", *self.prepare("mount", masters, self.path, "--foreground", "--hold", f"{self.cluster.folder}/hold.sock", *options))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()
