#!/usr/bin/env python3
"""Usage: flaky.py BUILD RESULTS

Repeats the failed cases of a group of system tests, once and alone. RESULTS is the group's directory (measure.py). A
script lists its failed cases there only if each may be a race of the test (tests/support/races.py). Any other failure
is final, and then nothing is repeated.

Each case that passes now is added to RESULTS/flaky, with its first log. Exit status: 0 if all pass now."""

import json
import os
import subprocess
import sys
from pathlib import Path

# More cases in one run are not an accident.
FLAKY_CASES_MAX = 2
PASSED_OR_SKIPPED = ("0", "77")


def failed_tests(results: Path) -> list[str]:
    """Includes the tests that CTest has killed or could not start, which have no result."""
    names = [line.split()[0] for line in (results / "selected").read_text().splitlines()]
    passed = {path.stem for path in results.glob("*.cost") if path.read_text().split()[0] in PASSED_OR_SKIPPED}
    return [name for name in names if name not in passed]


def main() -> int:
    build, results = map(Path, sys.argv[1:])
    lists = [results / f"{name}.repeatable" for name in failed_tests(results)]
    if not lists or not all(path.exists() for path in lists):
        return 1
    cases = [(path.stem, case, log) for path in lists for case, log in json.loads(path.read_text()).items()]
    if len(cases) > FLAKY_CASES_MAX:
        print(f"{len(cases)} cases have failed, and at most {FLAKY_CASES_MAX} are repeated")
        return 1
    for test, case, log in cases:
        print(f"\nRepeating {test} {case}", flush=True)
        command = ["ctest", "--test-dir", str(build), "--verbose", "--no-tests=error", "-R", f"^{test}$"]
        done = subprocess.run(command, env={**os.environ, "CAIRN_ONLY_CASE": case}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace", check=False)
        print(done.stdout)
        if done.returncode != 0 or f"ok      {case} " not in done.stdout:  # a skipped test has status 0, too
            return 1
        with open(results / "flaky", "a") as file:
            print(f"\n== {test} {case}: the first attempt\n{log}\nFLAKY: {test} {case}", file=file)
    return 0


if __name__ == "__main__":
    sys.exit(main())
