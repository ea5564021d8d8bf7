#!/usr/bin/env python3
"""Checks new lines with clang-format, clang-tidy, flake8, shellcheck and mypy, their text for unclear phrases, changed
sources for missing includes, and the dashboard's page with ESLint and tsc.

  check.py [--since COMMIT] [--build DIR] [--tidy-minutes N] [--only PART,...] [--fix] [--find-tools]

Lines are new if they were added after COMMIT or are not committed yet. The default is the newest commit that is at
least a day older than HEAD. Exit status: 1 if there are findings or a tool fails to run, 77 if a tool or the history
is missing."""

import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

import phrases

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "fs/dashboard/page"
NEW_FOR_SECONDS = 24 * 3600
HUNK = re.compile(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@")
ESLINT, TSC = (str(ROOT / "node_modules/.bin" / name) for name in ("eslint", "tsc"))  # from package-lock.json
# Node.js can deadlock at its exit with a compilation in the background (its issue 54918).
TOOL_ENVIRONMENT = os.environ | {"NODE_OPTIONS": "--jitless"}
TOOL_SECONDS_MAX = 900  # so that a tool that hangs is named before a test's own limit
TOOLS_OF_PART = {"format": ["clang-format-22"], "python": ["flake8", "mypy"], "shell": ["shellcheck"], "javascript": [ESLINT, TSC],
                 "text": [], "includes": [], "tidy": ["clang-tidy-22"]}
# With these findings, flake8, shellcheck or clang-tidy could not parse the file. So they also count on old lines.
UNCHECKED_FILE = re.compile(r": (?:E999|E902) |\[(?:SC107[123]|clang-diagnostic-error)\]$")
FINDING = re.compile(r"(?:\./)?([^:\s][^:]*):(\d+):")
COMPILER_ERROR = re.compile(FINDING.pattern + r"\d+: error: ")


class ToolFailed(Exception):
    """A tool has not done its work, so its silence proves nothing."""


def run(*command: str, findings: re.Pattern[str] | None = None) -> str:
    """Returns the tool's output. Linters exit with 1 if they have findings, but so does a Python or Node.js program that crashes.
    So that status is accepted only if a line of the output matches `findings`."""
    try:
        done = subprocess.run(command, cwd=ROOT, env=TOOL_ENVIRONMENT, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace",
                              timeout=TOOL_SECONDS_MAX, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ToolFailed(f"{command[0]} failed to run: {error}") from None
    has_findings = done.returncode == 1 and findings and any(map(findings.match, done.stdout.splitlines())) and "Traceback (" not in done.stderr
    if done.returncode != 0 and not has_findings:
        raise ToolFailed(f"{command[0]} failed to run (status {done.returncode}):\n{(done.stdout[-2000:] + done.stderr[-2000:]).strip()}")
    return done.stdout


def beginning() -> str:
    """The newest commit that is a day older than HEAD. In a shallow clone without one, the oldest commit."""
    newest = int(run("git", "log", "-1", "--format=%ct"))
    return (run("git", "rev-list", "-1", f"--before={newest - NEW_FOR_SECONDS}", "HEAD") or run("git", "rev-list", "--max-parents=0", "HEAD")).split()[0]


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
        if (ROOT / path).is_file():
            lines[path] = set(range(1, len((ROOT / path).read_bytes().splitlines()) + 1))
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
            if found and (int(found[2]) in self.lines.get(found[1], ()) or UNCHECKED_FILE.search(line)) and ": note:" not in line:
                into.append(line.replace(f"{ROOT}/", ""))

    def misformatted(self) -> dict[str, str]:
        """The formatted text of each file whose new lines are not formatted."""
        def formatted(path: str) -> str:
            numbers = self.lines[path]
            ranges = zip(sorted(n for n in numbers if n - 1 not in numbers), sorted(n for n in numbers if n + 1 not in numbers))
            return run("clang-format-22", *(f"--lines={first}:{last}" for first, last in ranges), path)

        files = [path for path in self.files(".cc", ".h") if self.lines[path]]
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            return {path: text for path, text in zip(files, pool.map(formatted, files)) if text != (ROOT / path).read_text()}

    def fix(self) -> None:
        """Formatting can change neighboring lines, which are then new, too."""
        for _ in range(3):
            if not (texts := self.misformatted()):
                break
            for path, text in texts.items():
                (ROOT / path).write_text(text)
                print(f"formatted {path}")
            self.lines = new_lines(self.since)

    def format(self) -> None:
        self.findings += [f"{path}: not formatted; tests/run.sh --fix formats it" for path in self.misformatted()]

    def python(self) -> None:
        if files := self.files(".py"):
            self.take(run("flake8", "--max-line-length", "160", "--extend-ignore", "E203,W503", *files, findings=FINDING))
        # mypy refuses two modules with the same name, so it runs once per directory from which modules are imported.
        by_directory = collections.defaultdict(list)
        for path in self.files(".py", but="tests/"):
            by_directory[next(above for above in (ROOT / path).parents if not (above / "__init__.py").exists())].append(path)
        with tempfile.TemporaryDirectory(prefix="cairn-mypy-") as cache:
            for source in by_directory.values():
                self.take(run("mypy", "--ignore-missing-imports", "--disallow-untyped-defs", "--no-error-summary", "--cache-dir", cache,
                              "--scripts-are-modules", *source, findings=FINDING))

    def shell(self) -> None:
        if files := self.files(".sh", ".ci/run"):
            self.take(run("shellcheck", "-x", "-f", "gcc", *files, findings=FINDING))

    def javascript(self) -> None:
        """Checks all lines of the page, because a new rule or a new version of a tool also affects old lines."""
        report = run(ESLINT, "--format", "json", PAGE, *self.files(".js"), findings=re.compile(r"\[\{"))
        try:
            results = json.loads(report)
        except ValueError:
            raise ToolFailed(f"{ESLINT} failed to run: its report is not JSON:\n{report[-2000:]}") from None
        for result in results:
            path = os.path.relpath(result["filePath"], ROOT)
            self.findings += [f"{path}:{one.get('line', 1)}: {one['message']} [{one['ruleId'] or 'eslint'}]" for one in result["messages"]]
        self.findings += run(TSC, "--project", PAGE, "--pretty", "false", findings=re.compile(r".*error TS\d+")).splitlines()

    def text(self) -> None:
        """Unclear phrases in documents, comments and messages."""
        for path, numbers in sorted(self.lines.items()):
            if not path.endswith(phrases.READ_BY_PEOPLE):
                continue
            lines = (ROOT / path).read_text(errors="replace").splitlines()
            for number in sorted(numbers & set(range(1, len(lines) + 1))):
                self.findings += [f"{path}:{number}: {finding}" for finding in phrases.findings(path, lines[number - 1])]

    def newest_first(self, tool: str, look: Callable[[str], str]) -> list[str]:
        """Calls `look` for the most recently changed sources, as long as there is time. NAME.cc stands for NAME.h, too."""
        def sources(paths: list[str]) -> list[str]:
            return [source for path in paths if (ROOT / (source := re.sub(r"\.h$", ".cc", path))).exists()]

        changed = sources(self.files(".cc", ".h"))
        newest = [path for path in sources(run("git", "log", "--name-only", "--format=", f"{self.since}..").splitlines()) if path in changed]
        files, end = list(dict.fromkeys([*(path for path in changed if path not in newest), *newest])), time.monotonic() + self.tidy_seconds
        if not (ROOT / self.build / "compile_commands.json").exists():
            print(f"{tool}: nothing is built in {self.build}")
            return []
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            told = list(pool.map(lambda path: None if time.monotonic() > end else look(path), files))
        if left := told.count(None):
            print(f"{tool}: {left} of {len(files)} files were not looked at within {self.tidy_seconds:.0f} s")
        return [text for text in told if text is not None]

    def includes(self) -> None:
        """A batch or a precompiled header hides a missing include, until the preset debug compiles the source alone."""
        commands = ROOT / self.build / "compile_commands.json"
        entries = json.loads(commands.read_text()) if commands.exists() else []

        def compiles(entry: dict[str, str], path: str) -> bool:
            source = pathlib.Path(entry["file"])
            return source == ROOT / path or (source.name.endswith(".batch.cc") and f'{path}"' in source.read_text())

        def look(path: str) -> str:
            entry = next((entry for entry in entries if compiles(entry, path)), None)
            if entry is None:
                return ""
            options = re.findall(r"(?<= )(?:-std=\S+|-[DI]\S+|-isystem \S+)", entry["command"])
            compiler = shlex.split(entry["command"])[0]
            done = subprocess.run([compiler, "-fsyntax-only", "-w", *shlex.split(" ".join(options)), str(ROOT / path)], cwd=entry["directory"],
                                  capture_output=True, text=True, errors="replace", check=False)
            errors = [line for line in done.stderr.splitlines() if "error: " in line]
            if done.returncode != 0 and not errors:
                raise ToolFailed(f"{compiler} failed to run (status {done.returncode}):\n{done.stderr[-2000:].strip()}")
            return f"{path}: does not compile alone: {errors[0].replace(f'{ROOT}/', '')}" if errors else ""

        self.findings += filter(None, self.newest_first("includes", look))

    def tidy(self) -> None:
        """Only prints hints, because there is no time for all files. The analyzer takes half a minute per file, so
        run it by hand (docs/internals/testing.md)."""
        def look(path: str) -> str:
            return run("clang-tidy-22", "-quiet", "-p", self.build, "--checks=-clang-analyzer-*", path, findings=COMPILER_ERROR)

        for told in self.newest_first("clang-tidy", look):
            self.take(told, self.hints)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--since", default="")
    parser.add_argument("--build", default="build/release")
    parser.add_argument("--tidy-minutes", type=float, default=1)
    parser.add_argument("--only", default=",".join(TOOLS_OF_PART), help="default: %(default)s")
    parser.add_argument("--fix", action="store_true", help="format the new lines of C++ first")
    parser.add_argument("--find-tools", action="store_true", help="only check that the tools and the history exist")
    arguments = parser.parse_args()
    parts = arguments.only.split(",")
    if not set(parts) <= set(TOOLS_OF_PART):
        parser.error(f"--only {arguments.only}: the parts are {', '.join(TOOLS_OF_PART)}")
    if missing := [tool for part in parts for tool in TOOLS_OF_PART[part] if not shutil.which(tool)]:
        print(f"missing: {', '.join(missing)} (deploy/install-deps.sh --check)")
        return 77
    if (git := subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=False)).returncode:
        print(f"git cannot tell which lines are new: {git.stderr.strip()}")
        return 77
    if arguments.find_tools:
        return 0
    check = Check(arguments.since or beginning(), arguments.build, arguments.tidy_minutes)
    if arguments.fix:
        check.fix()
    for part in parts:
        begin = time.monotonic()
        try:
            getattr(check, part)()
        except ToolFailed as failure:
            check.findings.append(f"{part}: {failure}")
        print(f"{part}: {time.monotonic() - begin:.0f} s")
    if check.hints:
        print("hints from clang-tidy:", *sorted(set(check.hints)), sep="\n")
    findings = sorted(set(check.findings))
    print(*findings, f"{len(findings)} findings on the new lines of {len(check.lines)} files", sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except ToolFailed as failure:
        sys.exit(str(failure))
