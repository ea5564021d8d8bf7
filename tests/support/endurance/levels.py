"""Checks that the memory, descriptors and disk space of a cluster level off under steady work."""

import collections
import os
import shutil
from pathlib import Path

from support.filling import MIB

# The growth that is not taken for a leak. LevelDB's write buffers and the log's segments take many minutes to fill.
TOLERANCES = {"MiB of memory": 24, "descriptors": 16, "MiB on disk": 96}
SAMPLES_MIN = 4


def growth(values):
    """How far all values of the last quarter lie above all values of the first half. A steady leak gives a quarter of
    its total, so a longer run finds a slower leak. Peaks, and buffers that fill and empty, give nothing."""
    return min(values[-(len(values) // 4):]) - max(values[:len(values) // 2])


class Levels:
    def __init__(self, site, long_lived):
        """`long_lived`: the servers and mounts whose processes are never replaced."""
        self.site, self.long_lived = site, long_lived
        self.samples = collections.defaultdict(list)

    def sample(self):
        for part in self.long_lived:
            fields = dict(line.split(":", 1) for line in Path(f"/proc/{part.pid()}/status").read_text().splitlines())
            self.samples[part.name, "MiB of memory"].append(sum(int(fields[key].split()[0]) for key in ("RssAnon", "RssShmem", "VmSwap")) // 1024)
            self.samples[part.name, "descriptors"].append(len(os.listdir(f"/proc/{part.pid()}/fd")))
        # Chunks move between servers, so only the mean says something.
        for name, servers in (("mean master", self.site.master_servers), ("mean chunkserver", self.site.chunkservers)):
            used = sum(shutil.disk_usage(disk.place).used for server in servers for disk in server.disks)
            self.samples[name, "MiB on disk"].append(used // len(servers) // MIB)

    def suffice(self):
        return any(len(values) >= SAMPLES_MIN for values in self.samples.values())

    def report(self):
        for (name, unit), values in self.samples.items():
            print(f"{name:17} {unit:14}", *(f"{value:4}" for value in values[::len(values) // 20 + 1]), flush=True)

    def growing(self):
        return [f"{name} keeps growing: {values} {unit}" for (name, unit), values in self.samples.items() if growth(values) > TOLERANCES[unit]]

    def check(self):
        assert not self.growing(), "; ".join(self.growing())
