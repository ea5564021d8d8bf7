"""Links a program of a build again: against the old glibc, and with all other libraries inside, except libgcc_s. It
takes the build's own link command, so the objects and their order stay the same."""

import re
import shlex
import subprocess
from pathlib import Path

from libraries import GLIBC, Libraries

ALLOWED_LIBRARY = re.compile(r"lib(c|m|dl|rt|pthread|gcc_s)\.so\.\d|ld-linux-[\w-]+\.so\.\d")
NEWEST_VERSIONS = {"GLIBC": GLIBC, "GCC": "7.0.0"}  # as on RHEL 8


def build_command(build: Path, program: str) -> list[str]:
    """The link command without its output file."""
    line = subprocess.check_output(["ninja", "-C", build, "-t", "commands", "-s", f"bin/{program}"], text=True)
    words = [word for word in shlex.split(line) if word not in (":", "&&") and not word.startswith(("--sysroot", "-Wl,-rpath"))]
    output = words.index("-o")
    return words[:output] + words[output + 2:]


def link(build: Path, program: str, libraries: Libraries, output: Path) -> None:
    def static(word: str) -> str:
        shared = re.fullmatch(r".*/lib([^/]+)\.so[.\d]*", word)
        return str(libraries.archive_for(shared[1])) if shared else word

    glibc = libraries.glibc
    command = [*map(static, build_command(build, program)), *map(str, sorted(libraries.built.glob("*.o"))), "-o", str(output),
               f"--sysroot={glibc}", f"-B{glibc}/usr/lib64", f"-L{glibc}/usr/lib64", f"-L{glibc}/lib64",
               f"-L{libraries.built}", f"-L{libraries.gcc_directory()}",
               "-lpthread", "-ldl", "-lrt", "-Wl,--gc-sections,-z,noexecstack",
               "-Wl,--allow-shlib-undefined"]  # this machine's libgcc_s needs a later glibc
    subprocess.run(command, cwd=build, check=True)
    check_needs(output)


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def check_needs(program: Path) -> None:
    """Ends the build if the program would not start on the oldest system."""
    headers = subprocess.check_output(["llvm-objdump-22", "--private-headers", program], text=True)
    too_much = [name for name in re.findall(r"NEEDED +(\S+)", headers) if not ALLOWED_LIBRARY.fullmatch(name)]
    too_much += re.findall(r"R(?:UN)?PATH +\S+", headers)
    too_much += [f"{kind}_{version}" for kind, version in re.findall(r"\b(GLIBC|GCC)_([\d.]+)", headers)
                 if numbers(version) > numbers(NEWEST_VERSIONS[kind])]
    if too_much:
        raise SystemExit(f"{program.name} is not portable: it needs {', '.join(too_much)}")
