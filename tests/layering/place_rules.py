"""Checks that tests are where one looks for them, and that no test depends on another."""

import re
from pathlib import Path, PurePosixPath

from source_text import Finding, files, line_of, read

UNIT = "tests/unit/"
# These directories of unit tests have no source directory of the same name: they test the scripts that build and test.
WITHOUT_SOURCES = ("tools",)
SYSTEM_LIST = "tests/system/CMakeLists.txt"
REGISTRATION = re.compile(r"^cairn_(?:system_test\(|script_test\(NAME )(\w+)\s+(?:SCRIPT )?(\w+)_test\.py", re.MULTILINE)
IMPORT = re.compile(r"^[ \t]*(?:from|import) (\w+)", re.MULTILINE)


def unit_tests(root):
    for path in files(root, ("_test.cc", "_test.py"), (UNIT,)):
        test = PurePosixPath(path).relative_to(UNIT)
        sources = Path(root) / test.parent
        if str(test.parent) in WITHOUT_SOURCES:
            continue
        if not sources.is_dir():
            yield Finding(path, 1, f"there is no directory {test.parent}: move the test to the one that mirrors its source")
            continue
        header = test.name.removesuffix("_test.cc") + ".h"
        if not (sources / header).exists() and (below := sorted(sources.glob(f"*/{header}"))):
            yield Finding(path, 1, f"move it to {UNIT}{below[0].parent.relative_to(root)}, which mirrors the directory of {header}")


def system_tests(root):
    """A script may also run with other arguments. The name of such a variant begins with the script's subject."""
    text = read(root, SYSTEM_LIST)
    tests = list(REGISTRATION.finditer(text))
    names = {test[1] for test in tests}
    for test in tests:
        name, subject = test.groups()
        if f"{subject}_test" not in names or not name.startswith(subject + "_"):
            yield Finding(SYSTEM_LIST, line_of(text, test.start()),
                          f"{name}: name it {subject}_test like its script, or {subject}_VARIANT_test if that exists")


def imports(root):
    helpers = {PurePosixPath(path).stem for path in files(root, (".py",), ("tests/support",))}
    for path in files(root, (".py",), ("tests",)):
        text = read(root, path)
        for found in IMPORT.finditer(text):
            module, line = found[1], line_of(text, found.start())
            if module.endswith("_test"):
                yield Finding(path, line, f"imports the test {module}: move what they share to tests/support")
            elif module in helpers and path.startswith(("tests/system/", "tests/support/")):
                yield Finding(path, line, f"{module} is in tests/support: import it as support.{module}")


def check(root):
    return [*unit_tests(root), *system_tests(root), *imports(root)]
