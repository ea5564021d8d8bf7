"""The rows of the result."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Row:
    key: str  # of the figure, also in the JSON file
    title: str
    digits: int = 2


ROWS = (
    Row("aes.seconds_per_gib", "AES-128-GCM alone, s per GiB"),
    Row("mount.read.loop", "mount's loop, read, in multiples of AES"),
    Row("mount.write.loop", "mount's loop, write, in multiples of AES"),
    Row("mount.write.total", "all of the mount's threads, write, in multiples of AES"),
    Row("mount.read.loop_ceiling", "ceiling of the mount's loop, read, GiB/s"),
    Row("mount.write.loop_ceiling", "ceiling of the mount's loop, write, GiB/s"),
    Row("chunkserver.read.loop", "chunkserver's loop, read, in multiples of AES"),
    Row("chunkserver.write.loop", "chunkserver's loop, write, in multiples of AES"),
    Row("mount.read.busiest", "busiest thread's share: mount, read"),
    Row("mount.write.busiest", "busiest thread's share: mount, write"),
    Row("chunkserver.read.busiest", "busiest thread's share: chunkserver, read"),
    Row("chunkserver.write.busiest", "busiest thread's share: chunkserver, write"),
    Row("warm_open.requests", "master requests per open of a cached file"),
    Row("read.mib_per_round_trip", "MiB per round trip: `read`", digits=1),
    Row("mmap.mib_per_round_trip", "MiB per round trip: `mmap`", digits=1),
    Row("write.mib_per_round_trip", "MiB per round trip: `write`", digits=1),
    Row("ls.round_trips", "round trips: `ls -lR`, per directory"),
    Row("git_status.round_trips", "round trips: `git status`, per directory"),
    Row("import.round_trips", "round trips: Python `import`, per module"),
    Row("cold_file.round_trips", "round trips: cold small file in random order"),
    Row("synced_mib.round_trips", "round trips: synced 1 MiB"),
    Row("replace.round_trips", "round trips: new file, `fsync`, `rename`"),
    Row("read.mib_per_second", "MiB/s at 1 ms: `read`", digits=0),
    Row("mmap.mib_per_second", "MiB/s at 1 ms: `mmap`", digits=0),
    Row("write.mib_per_second", "MiB/s at 1 ms: `write`", digits=0),
    Row("ls.ms", "ms at 1 ms: `ls -lR`, per directory"),
    Row("git_status.ms", "ms at 1 ms: `git status`, per directory"),
    Row("import.ms", "ms at 1 ms: Python `import`, per module"),
    Row("cold_file.ms", "ms at 1 ms: cold small file in random order"),
    Row("synced_mib.ms", "ms at 1 ms: synced 1 MiB"),
    Row("replace.ms", "ms at 1 ms: new file, `fsync`, `rename`"),
    Row("first_epoch.bytes", "bytes from chunkservers: first epoch", digits=0),
    Row("second_epoch.bytes", "bytes from chunkservers: second epoch, after a remount", digits=0),
)


def markdown(columns: dict[str, dict[str, float]]) -> str:
    """`columns` has the figures of each filesystem, by its heading. Omits the rows that were not measured."""
    lines = [f"| | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns)]
    for row in ROWS:
        cells = [f"{figures[row.key]:,.{row.digits}f}" if row.key in figures else "" for figures in columns.values()]
        if any(cells):
            lines.append(f"| {' | '.join([row.title, *cells])} |")
    return "\n".join(lines)
