"""Checks that every source file is built, and every test is registered in CTest."""

import json
import re
import subprocess
from pathlib import Path

from source_text import CODE_FOLDERS, Finding, files, read

# These are built only with an option, so it is sufficient if a CMake file names them.
NAMED_IS_ENOUGH = {
    "bench/cluster/": "bench/cluster/CMakeLists.txt",
    "bench/disks/": "bench/disks/disk.py",
    "bench/micro/": "bench/micro/CMakeLists.txt",
    "bench/scale/": "bench/scale/CMakeLists.txt",
    "common/base/allocator.cc": "common/base/CMakeLists.txt",
    "fs/csi/": "fs/csi/CMakeLists.txt",
}


def compiled_files(root, build):
    """Paths of all compiled files, relative to the root. For generated files, relative to the build tree's
    generated/."""
    root, build = Path(root).resolve(), Path(build).resolve()
    compiled = set()
    for entry in json.loads((build / "compile_commands.json").read_text()):
        path = (Path(entry["directory"]) / entry["file"]).resolve()
        if path.is_relative_to(build) and not path.is_relative_to(build / "generated"):  # made by cairn_batch
            compiled.update(re.findall(r'^#include "(.+)"$', path.read_text(), re.MULTILINE))
            continue
        for base in (build / "generated", root):
            if path.is_relative_to(base):
                compiled.add(path.relative_to(base).as_posix())
                break
    return compiled


def missing_dependencies(build):
    """Objects that include a generated header, but could be compiled before it exists."""
    if not (Path(build) / "build.ninja").exists():
        return []
    report = subprocess.run(["ninja", "-C", build, "-t", "missingdeps"], stdout=subprocess.PIPE, text=True, check=False).stdout
    return [Finding(target, 1, f"uses {header}: add its library (cairn::messages) to DEPS")
            for target, header in re.findall(r"^Missing dep: (\S+) uses (\S+)", report, re.MULTILINE)]


def check(root, build):
    findings = missing_dependencies(build)
    compiled = compiled_files(root, build)
    for path in files(root, (".cc", ".c", ".cpp", ".cxx")):
        if path in compiled:
            continue
        listing = next((value for key, value in NAMED_IS_ENOUGH.items() if path.startswith(key)), None)
        if listing and (Path(root) / listing).exists() and Path(path).name in read(root, listing):
            continue
        findings.append(Finding(path, 1, "is not compiled: list it in its directory's CMakeLists.txt or delete it"))
    for path in files(root, (".capnp",)):
        if path + ".c++" not in compiled:
            findings.append(Finding(path, 1, "is not compiled: list it in a cairn_capnp()"))
    for path in files(root, ("_test.py", "_test.sh"), CODE_FOLDERS + ("deploy",)):
        listing = Path(root) / Path(path).parent / "CMakeLists.txt"
        if not listing.exists() or Path(path).name not in listing.read_text():
            findings.append(Finding(path, 1, "is not registered with CTest: name it in its directory's CMakeLists.txt"))
    return findings
