"""The hosts (hosts.py) on which a test runs the manual's commands."""

import os
import re

from local_cluster import PATIENCE
from support.hosts import Host, Layer, Manual, Network, installed_system

ADDRESSES = {"m1": "10.0.0.1", "m2": "10.0.0.2", "m3": "10.0.0.3",
             "s1": "10.0.0.11", "s2": "10.0.0.12", "s3": "10.0.0.13", "desk": "10.0.0.21"}
SKIPPED = 77


class Cluster:
    """The hosts, and their current state."""

    def __init__(self, folder, addresses=ADDRESSES):
        self.folder = folder
        self.addresses = addresses
        self.manual = Manual()
        self.hosts = {}
        self.network = None

    def do(self, words, *names, number=0):
        """Runs the manual's commands that contain these words on each of these hosts."""
        self.follow(self.manual.block(words, number), *names)

    def follow(self, block, *names):
        """Like a reader, it repeats `cairn status` until the cluster is healthy."""
        commands = re.sub(r"(?m)^cairn status\b *(#.*)?$", "until cairn status; do sleep 0.5; done", block)
        for name in names:
            self.hosts[name].run(commands, timeout=PATIENCE * len(commands.splitlines()))

    def install(self):
        """Creates one system with the packages, for all hosts."""
        system = Layer(installed_system(), os.path.join(self.folder, "system"))
        for program in ("cairn", "cairn-master", "cairn-chunkserver"):
            libraries = system.run("ldd", f"/usr/bin/{program}")
            assert "not found" not in libraries, f"{program}: {libraries}"
            system.run(program, "--version")
        os.makedirs(os.path.join(system.upper, "etc"), exist_ok=True)
        with open(os.path.join(system.upper, "etc", "hosts"), "w") as f:
            f.write("127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in self.addresses.items()))
        return system.as_below()

    def boot(self, below, own_boot_id=False):
        self.network = Network()
        for name, address in self.addresses.items():
            self.hosts[name] = Host(name, address, below, self.network, self.folder, own_boot_id)
            self.hosts[name].start()
        for host in self.hosts.values():
            host.wait_booted()

    def configure(self, path, name, address):
        """Writes the manual's configuration file, with the host's own address. A host has only one disk, and a second
        directory on it would cause a warning."""
        text = self.manual.block("# " + path).replace(', "/disk2/cairn"', "")
        self.hosts[name].write(path, re.sub(r'advertise = "[0-9.]+:', f'advertise = "{address}:', text))

    def end(self):
        for host in self.hosts.values():
            host.stop(power_lost=True)
        if self.network:
            self.network.end()


def skip(missing):
    print(f"not tested: {missing}", flush=True)
    return SKIPPED
