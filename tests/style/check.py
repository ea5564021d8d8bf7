#!/usr/bin/env python3
"""Checks new lines with clang-format, clang-tidy, flake8, shellcheck, ESLint, mypy and tsc, and their text for unclear phrases.

  check.py [--since COMMIT] [--build DIR] [--tidy-minutes N]

Lines are new if they were added after COMMIT or are not committed yet. The default is the newest commit that is at
least a day older than HEAD. Exit status: 1 if there are findings, 77 if a tool is missing."""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import phrases

ROOT = pathlib.Path(__file__).resolve().parents[2]
NEW_FOR_SECONDS = 24 * 3600
HUNK = re.compile(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@")
FINDING = re.compile(r"(?:\./)?([^:\s][^:]*):(\d+):")


def run(*command: str, text: str = "") -> str:
    return subprocess.run(command, cwd=ROOT, input=text, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, errors="replace",
                          check=False).stdout


def beginning() -> str:
    """The newest commit that is a day older than HEAD. Empty if there is none, or no history."""
    if run("git", "rev-parse", "--is-shallow-repository").strip() != "false":
        return ""
    newest = int(run("git", "log", "-1", "--format=%ct"))
    return run("git", "rev-list", "-1", f"--before={newest - NEW_FOR_SECONDS}", "HEAD").strip()


def new_lines(since: str) -> dict[str, set[int]]:
    """The numbers of the new lines, by file. Ignores deleted files, and the old lines of moved ones."""
    lines: dict[str, set[int]] = collections.defaultdict(set)
    path = ""
    for line in run("git", "diff", "-U0", "--find-renames", since, "--", ".", ":!tests/fuzz/corpus").split("\n"):
        if line.startswith("+++ "):
            path = line[6:]
        elif hunk := HUNK.match(line):
            first, count = int(hunk[1]), int(hunk[2] or 1)
            lines[path].update(range(first, first + count))
    for path in run("git", "ls-files", "--others", "--exclude-standard").splitlines():
        lines[path] = set(range(1, 1_000_000))
    return {path: numbers for path, numbers in lines.items() if (ROOT / path).is_file()}


class Check:
    def __init__(self, since: str, build: str, tidy_minutes: float) -> None:
        self.since, self.build, self.tidy_seconds = since, build, tidy_minutes * 60
        self.lines = new_lines(since)
        self.findings: list[str] = []
        self.hints: list[str] = []

    def files(self, *endings: str, but: str = "nothing/") -> list[str]:
        return sorted(path for path in self.lines if path.endswith(endings) and not path.startswith(but))

    def take(self, told: str, into: list[str] | None = None) -> None:
        """Adds findings on new lines. Notes that follow a finding belong to it."""
        into = self.findings if into is None else into
        for line in told.splitlines():
            found = FINDING.match(line.replace(f"{ROOT}/", ""))
            if found and int(found[2]) in self.lines.get(found[1], ()) and ": note:" not in line:
                into.append(line.replace(f"{ROOT}/", ""))

    def format(self) -> None:
        changes = run("git", "diff", "-U0", "--no-color", self.since, "--", "*.cc", "*.h")
        wanted = run("clang-format-diff-19", "-p1", "-binary", "clang-format-19", text=changes)
        for path in set(re.findall(r"^--- (\S+)", wanted, re.MULTILINE)):
            self.findings.append(f"{path}: not as clang-format has it: git diff -U0 {self.since[:12]} | clang-format-diff-19 -p1 -i")

    def python(self) -> None:
        if files := self.files(".py"):
            self.take(run("flake8", "--max-line-length", "160", "--extend-ignore", "E203,W503", *files))
        if source := self.files(".py", but="tests/"):
            self.take(run("mypy", "--ignore-missing-imports", "--disallow-untyped-defs", "--no-error-summary", "--cache-dir", os.devnull,
                          "--scripts-are-modules", *source))

    def shell(self) -> None:
        if files := self.files(".sh", ".ci/run"):
            self.take(run("shellcheck", "-x", "-f", "gcc", *files))

    def javascript(self) -> None:
        if files := self.files(".js"):
            # Node.js of other origins does not look for Debian's modules.
            self.take(run("env", "NODE_PATH=/usr/share/nodejs", "eslint", "--format", "unix", *files))
            self.findings += run("tsc", "--project", "fs/dashboard/page").splitlines()

    def text(self) -> None:
        """Unclear phrases in documents, comments and messages."""
        for path, numbers in sorted(self.lines.items()):
            if not path.endswith(phrases.READ_BY_PEOPLE):
                continue
            lines = (ROOT / path).read_text(errors="replace").splitlines()
            for number in sorted(numbers & set(range(1, len(lines) + 1))):
                self.findings += [f"{path}:{number}: {finding}" for finding in phrases.findings(path, lines[number - 1])]

    def tidy(self) -> None:
        """Only prints hints, because there is no time for all files. The analyzer takes half a minute per file, so
        run it by hand (docs/internals/testing.md)."""
        changed = self.files(".cc")
        newest = [path for path in run("git", "log", "--name-only", "--format=", f"{self.since}..").splitlines() if path in changed]
        files, end = list(dict.fromkeys([*(path for path in changed if path not in newest), *newest])), time.monotonic() + self.tidy_seconds
        if not (ROOT / self.build / "compile_commands.json").exists():
            print(f"clang-tidy: nothing is built in {self.build}")
            return

        def look(path: str) -> str | None:
            if time.monotonic() > end:
                return None
            return run("clang-tidy-19", "-quiet", "-p", self.build, "--checks=-clang-analyzer-*", path)

        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            told = list(pool.map(look, files))
        for one in told:
            self.take(one or "", self.hints)
        if left := told.count(None):
            print(f"clang-tidy: {left} of {len(files)} files were not looked at within {self.tidy_seconds:.0f} s")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--since", default="")
    parser.add_argument("--build", default="build/release")
    parser.add_argument("--tidy-minutes", type=float, default=1)
    arguments = parser.parse_args()
    since = arguments.since or beginning()
    if not since:
        print("not checked: there is no history here that says what is new")
        return 0
    if missing := [tool for tool in ("clang-format-diff-19", "clang-tidy-19", "flake8", "mypy", "shellcheck", "eslint", "tsc") if not shutil.which(tool)]:
        print(f"missing: {', '.join(missing)} (deploy/install-deps.sh)")
        return 77
    check = Check(since, arguments.build, arguments.tidy_minutes)
    for part in (check.format, check.python, check.shell, check.javascript, check.text, check.tidy):
        begin = time.monotonic()
        part()
        print(f"{part.__name__}: {time.monotonic() - begin:.0f} s")
    if check.hints:
        print("hints from clang-tidy:", *sorted(set(check.hints)), sep="\n")
    findings = sorted(set(check.findings))
    print(*findings, f"{len(findings)} findings on the new lines of {len(check.lines)} files", sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
