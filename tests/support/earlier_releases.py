"""Builds earlier releases from the repository's history, once for all clones."""

import subprocess
import sys
from pathlib import Path

from local_cluster import run
from support.hosts import SOURCE, cached

PROGRAMS = ["cairn", "cairn-master", "cairn-chunkserver"]
# Tests move little data with these programs, and the optimizer would take most of the time.
OPTIONS = ["-DCAIRN_TESTS=OFF", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_CXX_FLAGS_DEBUG=-O0"]


def build(commit):
    """Returns the release's programs, built from the repository's history without optimization. They are kept for later runs."""
    def make(folder):
        archive = subprocess.run(["git", "-C", SOURCE, "archive", commit], stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False)
        if archive.returncode != 0:
            print(f"not tested: the history has no {commit} (a shallow clone?): {archive.stderr.decode()}", flush=True)
            sys.exit(77)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        run(["cmake", "-S", folder, "--preset", "release", *OPTIONS])
        run(["cmake", "--build", f"{folder}/build/release", "--target", *PROGRAMS], timeout=3000)
        for path in Path(folder, "build").rglob("*"):
            if path.suffix in (".o", ".a", ".pch", ".gch"):
                path.unlink()

    # A name such as HEAD~1 differs between clones.
    full_hash = run(["git", "-C", SOURCE, "rev-parse", "--quiet", "--verify", commit], check=False).stdout
    return f"{cached('earlier-release', (full_hash, OPTIONS), make)}/build/release/bin"
