"""A local cluster with a network that can be interrupted: each chunkserver has its own network namespace, connected
by a switch to the masters and mounts. Needs root."""

import os
import sys

from local_cluster import BIN, run
from support.hosts import Network

OURS = "10.213.77.100"


def in_own_network():
    """Restarts this program in a network namespace that no other program uses."""
    if os.environ.get("CAIRN_TEST_NETWORK") != str(os.getpid()):
        os.environ["CAIRN_TEST_NETWORK"] = str(os.getpid())
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv])
    run(["ip", "link", "set", "lo", "up"])


class Cuttable:
    """Gives the chunkservers of `cluster` their networks, and starts it. The cluster must use TCP, and be configured
    but not running."""

    def __init__(self, cluster):
        self.cluster, self.network, self.holders = cluster, Network(), {}
        self.network.plug_in(os.getpid(), OURS)

    def __enter__(self):
        try:
            self._up()
            return self
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_):
        for holder in self.holders.values():
            holder.kill()
            holder.wait()
        self.network.end()

    def _up(self):
        cluster = self.cluster
        addresses = {}
        for name, program in cluster.programs().items():
            host, port = program["address"].rsplit(":", 1)
            assert host == "127.0.0.1", program
            number = name.removeprefix("chunkserver-")
            addresses[program["address"]] = f"{OURS if number == name else f'10.213.77.{number}'}:{port}"
        configs = [os.path.join(cluster.dir, "config", name + ".toml") for name in cluster.programs()]
        for path in [os.path.join(cluster.dir, "local.conf"), *configs]:
            with open(path) as f:
                text = f.read()
            for old, new in addresses.items():
                text = text.replace(old, new)
            with open(path, "w") as f:
                f.write(text)
        # `cairn local up` would mistake chunkservers without a master for a cluster that has lost its metadata.
        run([os.path.join(BIN, "cairn-master"), "--config", os.path.join(cluster.dir, "config", "master.toml"), "--prepare", "--init"])
        for name in cluster.programs():
            if name.startswith("chunkserver"):
                self.holders[name] = holder = self.network.namespace()
                self.network.plug_in(holder.pid, f"10.213.77.{name.removeprefix('chunkserver-')}")
                cluster.inside[name] = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
                cluster.start(name)
        cluster.up()

    def cut(self, name, off=True):
        """Interrupts all traffic from and to the chunkserver, without closing its connections."""
        self.network.inside(self.holders[name].pid, f"ip link set eth0 {'down' if off else 'up'}")
