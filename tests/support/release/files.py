"""The files of `deploy/build-packages.sh --portable`. They are made once for all tests."""

import glob
import os
import shutil
import sys

from local_cluster import run
from support.hosts import BUILD, INSTALL_PATIENCE, SOURCE, UNCOMPRESSED, NotHere, package_inputs, shared

sys.path.insert(0, os.path.join(SOURCE, "deploy", "portable"))
from apt_mirror import Mirror  # noqa: E402
from libraries import CONDA_PLATFORMS, prepare  # noqa: E402
from release import pack_packages  # noqa: E402

__all__ = ["CONDA_PLATFORMS", "Mirror", "Release", "build_release", "pack_packages"]
BUILD_PATIENCE = 5400  # seconds for compiling everything for arm64


def build_release(folder, arch="amd64"):
    words, patience = (["--build", BUILD], INSTALL_PATIENCE) if arch == "amd64" else (["--arch", arch], BUILD_PATIENCE)
    run([os.path.join(SOURCE, "deploy", "build-packages.sh"), "--portable", "--out", folder, *words], patience, env={**os.environ, **UNCOMPRESSED})


class Release:
    """The programs for x86-64 are those of the build directory. Those for arm64 are compiled first."""

    def __init__(self, arch="amd64"):
        with open("/etc/os-release") as f:
            if "VERSION_CODENAME=bookworm" not in f.read() or not shutil.which("micromamba"):
                raise NotHere("the portable release needs Debian 12 and micromamba")

        def make(folder):
            build_release(folder, arch)
            os.mkdir(f"{folder}/unpacked")
            run(["tar", "-x", "--strip-components=1", "-f", *glob.glob(f"{folder}/*-linux-*.tar.gz"), "-C", f"{folder}/unpacked"])

        self.folder = shared(f"portable-{arch}", package_inputs(), make)
        self.libraries = prepare(arch)
        self.unpacked = f"{self.folder}/unpacked"
        self.archive, = self.find("*-linux-*.tar.gz")

    def find(self, pattern):
        return sorted(glob.glob(f"{self.folder}/{pattern}"))
