#!/usr/bin/env python3
"""Prints the tests of a build directory, one per line: the name, and then the Ninja targets that the test needs.

Other arguments go to CTest, such as -L and -R. With --since, only the tests that the changes since that commit can
affect are printed. A test is affected by the sources of its programs, by its script, by all files that these include or
import, and by the files that it declares with READS (cmake/CairnTests.cmake). Uncommitted changes and new files count
too. The build directory must be configured, but need not be built.
"""

import argparse
import functools
import json
import re
import subprocess
import sys
from pathlib import Path

# These files decide how all tests are built and run.
AFFECT_EVERYTHING = ("CMakePresets.json", "cmake", "deploy/install-deps.sh", "deploy/install-toolchain.sh", "tests/run.sh", "tests/runner")
INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)
IMPORT = re.compile(r"^\s*(?:from|import)\s+(\w+)", re.MULTILINE)
SUPPORT_IMPORT = re.compile(r"^\s*from support(?:\.| import )(\w+)", re.MULTILINE)


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(map(str, command))}: {done.stderr.strip()}")
    return done.stdout


def registered_tests(build: Path, ctest_options: list[str]) -> dict[str, dict[str, list[str]]]:
    """The properties of each test."""
    tests = json.loads(output_of("ctest", "--test-dir", build, "--show-only=json-v1", *ctest_options))["tests"]
    return {test["name"]: {item["name"]: item["value"] for item in test["properties"]} for test in tests}


def required_files(build: Path, ctest_options: list[str]) -> dict[str, list[Path]]:
    """For each test, the programs that it runs, and the files and directories that it reads."""
    return {name: [Path(path) for path in properties.get("REQUIRED_FILES", [])]
            for name, properties in registered_tests(build, ctest_options).items()}


class Changes:
    """The changes of a source tree since a commit."""

    def __init__(self, build: Path, commit: str) -> None:
        self.build = build
        self.root = Path(re.findall(r"^CMAKE_HOME_DIRECTORY:INTERNAL=(.*)$", (build / "CMakeCache.txt").read_text(), re.MULTILINE)[0])
        names = output_of("git", "-C", self.root, "diff", "-z", "--name-only", "--no-renames", commit, "--")
        names += output_of("git", "-C", self.root, "ls-files", "-z", "--others", "--exclude-standard")
        files = {self.root / name for name in names.split("\0") if name}
        # A CMakeLists.txt stands for its whole directory, because it decides how that directory is built.
        self.paths = {path.parent if path.name == "CMakeLists.txt" else path for path in files}
        self.directories = {directory for path in self.paths for directory in path.parents}

    def affect_everything(self) -> bool:
        return any(self.touch(self.root / name) for name in AFFECT_EVERYTHING)

    @functools.cache
    def affect(self, required: Path) -> bool:
        """True if something has changed that this program is built from, or that this script or directory consists of."""
        found = {required}
        if required.is_relative_to(self.build):
            inputs = output_of("ninja", "-C", self.build, "-t", "inputs", required.relative_to(self.build))
            found = {self.build / line.strip("'") for line in inputs.splitlines()}
        unread = list(found)
        while unread:
            new = self.named_by(unread.pop()) - found
            found |= new
            unread += new
        return any(map(self.touch, found))

    @functools.cache
    def touch(self, path: Path) -> bool:
        """True if the path was changed, contains a change, or is in a changed directory."""
        return path in self.paths or path in self.directories or not self.paths.isdisjoint(path.parents)

    @functools.cache
    def named_by(self, path: Path) -> set[Path]:
        """The files that a source may include or import. Some of them do not exist, for example deleted ones."""
        if path.suffix not in (".py", ".c", ".cc", ".h") or not path.is_file():
            return set()
        text = path.read_text(errors="replace")
        if path.suffix == ".py":
            # The helpers in tests/support are imported by system tests, and see their directory.
            helpers = self.root / "tests/support"
            directory = self.root / "tests/system" if path.parent == helpers else path.parent
            return ({directory / f"{module}.py" for module in IMPORT.findall(text)}
                    | {helpers / f"{module}.py" for module in SUPPORT_IMPORT.findall(text)})
        return {directory / name for name in INCLUDE.findall(text) for directory in (self.root, path.parent)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="build directory, such as build/release")
    parser.add_argument("--since", metavar="COMMIT")
    arguments, ctest_options = parser.parse_known_args()
    # The path as CMake has recorded it, which may contain symbolic links.
    build = Path(re.findall(r"^CMAKE_CACHEFILE_DIR:INTERNAL=(.*)$", (arguments.build / "CMakeCache.txt").read_text(), re.MULTILINE)[0])
    tests = required_files(build, ctest_options)
    if arguments.since:
        changes = Changes(build, arguments.since)
        if not changes.affect_everything():
            tests = {name: required for name, required in tests.items() if any(map(changes.affect, required))}
    for name, required in tests.items():
        print(name, *(path.relative_to(build) for path in required if path.is_relative_to(build)))


if __name__ == "__main__":
    main()
