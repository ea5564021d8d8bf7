#!/usr/bin/env python3
"""Measure the short sections of bench/results.md, and rewrite them and the headline of README.md.

Needs root, an idle machine, and the programs that bench/README.md lists. build/results/ keeps the figures and the log of
each section. If a section fails, the others still run, the page shows no figures for it, and the exit status is 1.
All sections need programs of the same committed sources. The machine must be idle before and after each section.

Between releases, `--partial --only SECTION...` rewrites only these sections, and names the build, time and machine below
each of their parts. It needs no earlier run. All other parts stay as they are, and so do those of a section that fails."""

import argparse
import hashlib
import json
import os
import platform
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, TextIO

import page

ROOT = Path(__file__).resolve().parents[2]
RESULTS = ROOT / "build/results"
PARTIAL_RESULTS = RESULTS / "partial"
# SIGINT lets a benchmark stop its servers.
TIME_LIMIT = ["timeout", "--signal=INT", "--kill-after=2m", "20m"]
PROGRAMS = ("cairn", "cairn-master", "cairn-chunkserver")
PROGRAM_SOURCES = ("chunkserver", "common", "fs", "master", "cmake", "CMakeLists.txt", "CMakePresets.json")
BUSY_CORES_MAX = 0.15
IDLE_WAIT_SECONDS = 60  # the previous section may have left dirty pages


def version_of(build: Path, sections: list[str]) -> str:
    programs = {*PROGRAMS, *(name for section in sections for name in page.SECTIONS[section].get("programs", []))}
    versions = {subprocess.check_output([build / "bin" / name, "--version"], text=True).split()[1] for name in programs}
    if len(versions) > 1:
        raise ValueError(f"the programs in {build}/bin are of different builds: {', '.join(sorted(versions))}")
    return versions.pop()


def sources_of(version: str) -> str:
    """Equal for builds whose programs have equal sources."""
    if version.endswith(".changed"):
        raise ValueError(f"{version} was built with uncommitted changes: commit them, and build again")
    if "+git" not in version:
        return version
    trees = subprocess.run(["git", "ls-tree", version.rpartition(".")[2], *PROGRAM_SOURCES], cwd=ROOT, capture_output=True, check=False)
    if trees.returncode:
        raise ValueError(f"this clone lacks the commit of {version}")
    return hashlib.sha256(trees.stdout).hexdigest()


def busy_cores() -> float:
    """During the next two seconds, including waits for disks, and the time that the host has taken."""
    def busy_seconds() -> float:
        ticks = [int(field) for field in Path("/proc/stat").read_text().split()[1:9]]
        return (sum(ticks) - ticks[3]) / os.sysconf("SC_CLK_TCK")

    before = busy_seconds()
    time.sleep(2)
    return (busy_seconds() - before) / 2


def wait_until_idle() -> None:
    end = time.monotonic() + IDLE_WAIT_SECONDS
    while (busy := busy_cores()) > BUSY_CORES_MAX:
        if time.monotonic() >= end:
            raise ValueError(f"other programs keep {busy:.1f} cores busy: stop them")


def machine() -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return f"{os.cpu_count()} cores ({model[1] if model else platform.machine()}) with Linux {platform.release().split('-')[0]}"


def run(name: str, command: str, build: Path, log: TextIO) -> dict[str, list[Any]]:
    print(f"$ {command}", file=log, flush=True)
    with tempfile.TemporaryDirectory(prefix="bench-", ignore_cleanup_errors=True) as scratch:
        os.chmod(scratch, 0o755)  # MooseFS and the databases run as other users
        # The page describes the settings, so the caller's other variables must not reach the benchmarks.
        environment = {key: os.environ[key] for key in ("PATH", "HOME", "TMPDIR") if key in os.environ}
        environment |= {"BUILD": str(build), "CAIRN": f"{build}/bin/cairn", "CAIRN_BIN": f"{build}/bin", "CAIRN_BIN_DIR": f"{build}/bin",
                        "PEERS": scratch, "FIGURES": f"{scratch}/figures", "BENCH_GROUP": ""}
        with subprocess.Popen([*TIME_LIMIT, "bash", "-ec", command], cwd=ROOT / "bench", env=environment, stdin=subprocess.DEVNULL,
                              stdout=log, stderr=log) as process:
            try:
                process.wait()
            finally:
                process.send_signal(signal.SIGINT)  # Ctrl-C does not reach the process group of `timeout`
                process.wait()
        if process.returncode:
            raise ValueError(f"the command '{name}' exited with status {process.returncode}")
        return page.parse_figures(name, Path(environment["FIGURES"]).read_text())


def refuse_other_build(sections: list[str], version: str, directory: Path) -> None:
    """The page would lose the figures of the sections that stay."""
    kept = {path.stem: json.loads(path.read_text()) for path in directory.glob("*.json") if path.stem in page.SECTIONS}
    others = sorted(name for name, result in kept.items() if result["sources"] != sources_of(version))
    if len(others) == len(kept) and set(others) - set(sections):
        raise ValueError(f"{directory} has only figures of {kept[others[0]]['version']}, not of {version}: measure all sections")


def measure(sections: list[str], build: Path, directory: Path, partial: bool = False) -> None:
    """A section keeps its old figures until it has succeeded or failed. A refusal raises ValueError."""
    version = version_of(build, sections)
    sources = sources_of(version)
    directory.mkdir(parents=True, exist_ok=True)
    if not partial:
        refuse_other_build(sections, version, directory)
    wait_until_idle()
    for section in sections:
        commands, figures, begin = page.SECTIONS[section]["run"], {}, time.monotonic()
        with (directory / f"{section}.log").open("w") as log:
            try:
                wait_until_idle()
                for name, command in commands.items():
                    figures.update(run(name, command, build, log))
                wait_until_idle()  # other work may have begun meanwhile
                if version_of(build, sections) != version:
                    raise ValueError("the programs were built again meanwhile")
            except (OSError, ValueError) as error:
                (directory / f"{section}.json").unlink(missing_ok=True)
                print(f"{section}: {error}; see {log.name}", file=sys.stderr)
                continue
        result = {"version": version, "sources": sources, "machine": machine(), "time": time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime()),
                  "commands": commands, "figures": figures}
        (directory / f"{section}.json").write_text(json.dumps(result, indent=1) + "\n")
        print(f"{section}: {time.monotonic() - begin:.0f} s", flush=True)


def load(directory: Path) -> dict[str, page.Result]:
    """The newest result comes last."""
    if paths := sorted(directory.glob("*.json"), key=os.path.getmtime):
        return {path.stem: json.loads(path.read_text()) for path in paths}
    raise ValueError(f"{directory} has no results: measure at least one section")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, metavar="DIR", default=ROOT / "build/release", help="default: build/release")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", action="extend", choices=page.SECTIONS, metavar="SECTION",
                        help="measure only these, and use the kept figures of the others: %(choices)s")
    choice.add_argument("--render", action="store_true", help="measure nothing, and use the kept figures")
    parser.add_argument("--partial", action="store_true", help="with --only or --render: leave the other sections' parts unchanged")
    arguments = parser.parse_args()
    if arguments.partial and not (arguments.only or arguments.render):
        parser.error("--partial needs --only or --render")
    if not arguments.render and os.geteuid() != 0:
        parser.error("run this as root: the benchmarks mount filesystems and drop caches")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    directory = PARTIAL_RESULTS if arguments.partial else RESULTS
    try:
        if not arguments.render:
            measure(arguments.only or list(page.SECTIONS), arguments.build.resolve(), directory, arguments.partial)
        results = load(directory)
        problems = page.rewrite_some(ROOT, arguments.only or list(results), results) if arguments.partial else page.rewrite(ROOT, results)
    except (OSError, ValueError, KeyboardInterrupt) as error:
        sys.exit(f"the pages are unchanged: {str(error) or 'interrupted'}")
    print(f"Rewrote {' and '.join(page.PAGES)}.")
    for name, reason in problems.items():
        print(f"{name} has no {'new ' if arguments.partial else ''}figures: {reason}", file=sys.stderr)
    if problems:
        sys.exit(f"repeat with {'--partial ' if arguments.partial else ''}--only {' '.join(problems)}")


if __name__ == "__main__":
    main()
