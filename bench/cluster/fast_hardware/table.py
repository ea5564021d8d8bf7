"""The rows of the result, with their targets."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Row:
    key: str  # of the figure, also in the JSON file
    title: str
    target: str = ""
    digits: int = 2


ROWS = (
    Row("aes.seconds_per_gib", "AES-128-GCM alone, s per GiB"),
    Row("mount.read.loop", "mount's loop, read, in multiples of AES", "≤ 0.6"),
    Row("mount.write.loop", "mount's loop, write, in multiples of AES", "≤ 1"),
    Row("chunkserver.read.loop", "chunkserver's loop, read, in multiples of AES", "≤ 0.5"),
    Row("chunkserver.write.loop", "chunkserver's loop, write, in multiples of AES", "≤ 1"),
    Row("mount.read.busiest", "busiest thread's share: mount, read", "≤ 0.4"),
    Row("mount.write.busiest", "busiest thread's share: mount, write", "≤ 0.4"),
    Row("chunkserver.read.busiest", "busiest thread's share: chunkserver, read", "≤ 0.4"),
    Row("chunkserver.write.busiest", "busiest thread's share: chunkserver, write", "≤ 0.4"),
    Row("warm_open.requests", "master requests per open of a cached file", "≤ 0.05"),
    Row("read.mib_per_round_trip", "MiB per round trip: `read`", "≥ 16", digits=1),
    Row("mmap.mib_per_round_trip", "MiB per round trip: `mmap`", "≥ 10", digits=1),
    Row("write.mib_per_round_trip", "MiB per round trip: `write`", "≥ 10", digits=1),
    Row("ls.round_trips", "round trips: `ls -lR`, per directory", "≤ 0.5"),
    Row("git_status.round_trips", "round trips: `git status`, per directory", "≤ 0.7"),
    Row("import.round_trips", "round trips: Python `import`, per module", "≤ 0.7"),
    Row("cold_file.round_trips", "round trips: cold small file in random order", "≤ 1.4"),
    Row("synced_mib.round_trips", "round trips: synced 1 MiB", "≤ 1.5"),
    Row("replace.round_trips", "round trips: new file, `fsync`, `rename`", "≤ 2.4"),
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
    Row("second_epoch.bytes", "bytes from chunkservers: second epoch, after a remount", "0", digits=0),
)


def markdown(columns: dict[str, dict[str, float]]) -> str:
    """`columns` has the figures of each filesystem, by its heading. Omits the rows that were not measured."""
    lines = [f"| | {' | '.join(columns)} | target |", "|---|" + "---:|" * (len(columns) + 1)]
    for row in ROWS:
        cells = [f"{figures[row.key]:,.{row.digits}f}" if row.key in figures else "" for figures in columns.values()]
        if any(cells):
            lines.append(f"| {' | '.join([row.title, *cells, row.target])} |")
    if uncached := [heading for heading, figures in columns.items() if not figures.get("disk_cache.enabled", True)]:
        lines += ["", f"Measured without a disk cache, which these builds do not have: {', '.join(uncached)}."]
    return "\n".join(lines)
