#!/usr/bin/env python3
"""Runs the parts of `tests/run.sh --long` or `--release` (tests/parts.toml), and skips those that have passed on these sources.

A failed part does not stop the others. Exit status: 0 if all chosen parts have passed, now or earlier."""

import argparse
import hashlib
import os
import subprocess
import sys
import time
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MINUTES_MAX = {"long": 45, "release": 90}  # on two cores: for each part of --long, and for all of --release
LOCKED = 75  # the status of flock if another part is running


def git(*words: str) -> bytes:
    return subprocess.check_output(["git", "-c", f"safe.directory={ROOT}", *words], cwd=ROOT)


def sources() -> str:
    """The commit, and a digest of the uncommitted changes if there are any."""
    changes = git("diff", "--binary", "HEAD")
    for name in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]:
        if (path := ROOT / os.fsdecode(name)).is_file():
            changes += name + path.read_bytes()
    return git("rev-parse", "HEAD").decode().strip() + (f"+{hashlib.sha256(changes).hexdigest()[:12]}" if changes else "")


def run_part(part: dict[str, str], options: str, log: Path) -> bool:
    # With CI=true, a skipped test fails its part. Each commit has its own seeds.
    environment = os.environ | {"CI": "true", "CAIRN_SKIP_ASAN": "", "OPTIONS": options, "TESTS": part.get("tests", ""),
                                "SEED": str(int(git("rev-parse", "HEAD")[:6], 16) * 10_000), "LOG": str(log)}
    command = part.get("run", 'tests/run.sh $OPTIONS --long --preset release -R "^($TESTS)$"')
    script = f'{{ {command}\n}} 2>&1 | tee "$LOG"'
    # Two parts would delete each other's results. A part keeps the lock even if this program is killed.
    lock = ["flock", "--nonblock", "--close", f"--conflict-exit-code={LOCKED}", "build/parts"]
    status = subprocess.run([*lock, "bash", "-e", "-o", "pipefail", "-c", script], cwd=ROOT, env=environment, check=False).returncode
    if status == LOCKED:
        sys.exit("another part is running in this clone: wait for its end, or stop it")
    return status == 0


def summarize(tier: str, names: list[str], results: Path) -> bool:
    """Returns whether all have passed."""
    print(f"\n== parts of --{tier}, in minutes")
    minutes = {name: float(path.read_text()) for name in names if (path := results / f"{name}.passed").exists()}
    for name in names:
        log = (results / f"{name}.log").relative_to(ROOT)
        state = "FAILED" if (results / f"{name}.failed").exists() else "not finished"
        print(f"{name:20}", f"{minutes[name]:6.1f}  passed" if name in minutes else f"{'':6}  {state}: see {log}" if (ROOT / log).exists() else "")
    print(f"{'total':20} {sum(minutes.values()):6.1f}")
    for name, took in (minutes if tier == "long" else {"this tier": sum(minutes.values())}).items():
        if took > MINUTES_MAX[tier]:
            print(f"{name} took more than {MINUTES_MAX[tier]} minutes: unless the machine is slow or busy, split or shorten it in tests/parts.toml")
    return len(minutes) == len(names)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tier", choices=MINUTES_MAX)
    parser.add_argument("--part", action="append", default=[], metavar="NAME", help="run only this part; may be repeated")
    parser.add_argument("--list", action="store_true", help="only show the parts, and which have passed")
    parser.add_argument("--no-install", action="store_true")
    arguments = parser.parse_args()
    parts = tomllib.loads((ROOT / "tests/parts.toml").read_text())[arguments.tier]
    if unknown := set(arguments.part) - set(parts):
        parser.error(f"--part {min(unknown)}: the parts are {', '.join(parts)}")
    names, tested = list(dict.fromkeys(arguments.part or parts)), sources()
    results = ROOT / "build/parts" / tested / arguments.tier
    for name in [] if arguments.list else names:
        if (results / f"{name}.passed").exists():
            continue
        print(f"\n==== {name}", flush=True)
        results.mkdir(parents=True, exist_ok=True)
        (results / f"{name}.failed").unlink(missing_ok=True)
        begin = time.monotonic()
        has_passed = run_part(parts[name], "--no-install" if arguments.no_install else "", results / f"{name}.log")
        if sources() != tested:
            sys.exit(f"the sources have changed while {name} ran: keep your logs in build/, and start again\n{git('status', '--short').decode()}")
        (results / f"{name}.{'passed' if has_passed else 'failed'}").write_text(f"{(time.monotonic() - begin) / 60:.1f}\n")
    return 0 if summarize(arguments.tier, names, results) or arguments.list else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError:
        sys.exit(f"the parts remember their commit, so {ROOT} must be a git clone")
    except KeyboardInterrupt:
        sys.exit("interrupted; the next run continues with this part")
