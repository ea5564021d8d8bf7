"""Prepares the libraries that portable programs are linked with: libraries.py amd64|arm64

They stay in the cache (cache.py) until this directory's files or this machine's libraries change.
build/portable-libraries/ARCH links to them."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from apt_mirror import Mirror
from cache import cached

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
GLIBC = "2.28"
GCC = "16"
PROCESSORS = {"amd64": "x86_64", "arm64": "aarch64"}
CONDA_PLATFORMS = {"amd64": "linux-64", "arm64": "linux-aarch64"}
OWN_SOURCES = ("old_glibc.c", "static_openssl.c")


def linked_packages() -> list[str]:
    """Debian's packages whose code gets into the programs."""
    needed = subprocess.check_output([ROOT / "deploy/install-deps.sh", "--build", "--list"], text=True).split()
    return [name for name in needed if name.endswith("-dev") and name != "libc6-dev"]


def installed_versions() -> dict[str, str]:
    shown = subprocess.check_output(["dpkg-query", "--show", "--showformat=${Package} ${Version}\n", *linked_packages()], text=True)
    return {name: version for name, version in map(str.split, shown.splitlines())}


class Libraries:
    def __init__(self, arch: str, folder: Path) -> None:
        self.arch = arch
        self.processor = PROCESSORS[arch]
        self.triplet = f"{self.processor}-linux-gnu"
        self.folder = folder
        self.glibc = self.folder / "conda" / f"{self.processor}-conda-linux-gnu" / "sysroot"
        # conda-forge builds GCC's libraries for an old glibc.
        self.gcc = self.folder / "conda/lib/gcc" / f"{self.processor}-conda-linux-gnu"
        # The system whose headers the compiler uses.
        self.debian = Path("/") if arch == "amd64" else self.folder / "debian"
        self.built = self.folder / "lib"
        self.sources = self.folder / "sources"

    def versions(self) -> dict[str, str]:
        versions: dict[str, str] = json.loads((self.folder / "versions.json").read_text())
        return versions

    def archive_for(self, name: str) -> Path:
        """The archive that replaces the shared library lib`name`.so."""
        own = self.built / f"lib{name}.a"
        return own if own.exists() else self.debian / "usr/lib" / self.triplet / f"lib{name.replace('jemalloc', 'jemalloc_pic')}.a"

    def compiler(self, language: str = "clang") -> list[str]:
        """Unlike GCC, one clang compiles for both processors."""
        return [f"{language}-22", f"--target={self.triplet}", f"--sysroot={self.debian}", f"--gcc-install-dir={self.gcc_directory()}", "-O2", "-fPIC"]

    def gcc_directory(self) -> Path:
        """It has libstdc++ and its headers. Its name is GCC's version."""
        return next(self.gcc.glob(f"{GCC}.*"))

    def build(self) -> None:
        self.built.mkdir()
        print(f"fetching glibc {GLIBC}, libstdc++ and Debian's libraries for {self.arch}", file=sys.stderr)
        self.fetch()
        self.build_isal()
        self.build_prometheus()
        for source in OWN_SOURCES:
            subprocess.run([*self.compiler(), "-Wall", "-Werror", "-c", HERE / source], cwd=self.built, check=True)
        # The linker must find this library, but none of its neighbors.
        (self.built / "libgcc_s.so.1").symlink_to(self.debian / "lib" / self.triplet / "libgcc_s.so.1")
        for lists in self.folder.glob("apt*"):
            shutil.rmtree(lists)

    def fetch(self) -> None:
        platform = CONDA_PLATFORMS[self.arch]
        # Only libstdcxx has the licence.
        packages = [f"sysroot_{platform}={GLIBC}", f"libstdcxx-devel_{platform}={GCC}", f"libgcc-devel_{platform}={GCC}", f"libstdcxx={GCC}"]
        subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", self.folder / "conda", "--override-channels",
                        "--channel", "conda-forge", *packages], check=True)
        versions = installed_versions()
        if self.arch != "amd64":
            wanted = [name.replace("libraft-dev", "libraft-dev/bookworm-backports") for name in versions]
            mirror = Mirror(self.folder / "apt", self.arch, backports=True)
            unpacked = mirror.unpack([*wanted, "libraft0/bookworm-backports", "libgmock-dev", "libc6-dev", "libgcc-s1"], self.debian)
            versions = {name: unpacked[name] for name in versions}
        (self.folder / "versions.json").write_text(json.dumps(versions))
        self.sources.mkdir()
        Mirror(self.folder / "apt-sources", self.arch, sources=True).apt("source", "libisal", "prometheus-cpp", "fuse3", cwd=self.sources)

    def source(self, name: str) -> Path:
        return next(self.sources.glob(f"{name}-*"))

    def build_isal(self) -> None:
        """Debian has no archive of ISA-L. Its gf_mul gets another name, because OpenSSL has one, too."""
        source = self.source("libisal")
        compiler = [*self.compiler(), "-w", "-Dgf_mul=isal_gf_mul"]
        if self.arch == "arm64":
            compiler.append("-fno-integrated-as")  # only GNU's assembler understands its macros
            # An absolute address would need a relocation in the code, which SELinux forbids.
            for path in source.glob("erasure_code/aarch64/*.S"):
                path.write_text(re.sub(r"ldr\s+(\w+), =const_tbl", r"adrp \1, const_tbl; add \1, \1, :lo12:const_tbl", path.read_text()))
        options = ["units=crc erasure_code", "have_threads=n", f"host_cpu={self.processor}", f"CC={' '.join(compiler)}"]
        subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "-f", "Makefile.unx", *options, "AR=llvm-ar-22", "STRIP_LIB=true", "lib"],
                       cwd=source, stdout=subprocess.DEVNULL, check=True)
        shutil.copy(source / "bin" / "isa-l.a", self.built / "libisal.a")

    def build_prometheus(self) -> None:
        """Debian has no archive of prometheus-cpp. One file with all sources compiles fastest."""
        core = self.source("prometheus-cpp") / "core"
        batch = core / "all.cc"
        batch.write_text("".join(f'#include "{path}"\n' for path in sorted((core / "src").rglob("*.cc"))))
        subprocess.run([*self.compiler("clang++"), "-w", "-c", batch], cwd=core, check=True)
        subprocess.run(["llvm-ar-22", "rcs", self.built / "libprometheus-cpp-core.a", core / "all.o"], check=True)


def prepare(arch: str) -> Libraries:
    inputs = [(HERE / name).read_text() for name in ("libraries.py", "apt_mirror.py", *OWN_SOURCES)], installed_versions()
    return Libraries(arch, Path(cached(f"portable-libraries-{arch}", inputs, lambda folder: Libraries(arch, Path(folder)).build())))


def link_into_clone(libraries: Libraries) -> None:
    """arm64.cmake needs a constant path, because another one would compile everything again."""
    link = ROOT / "build" / "portable-libraries" / libraries.arch
    link.parent.mkdir(parents=True, exist_ok=True)
    if link.is_dir() and not link.is_symlink():  # from 0.5.0
        shutil.rmtree(link)
    subprocess.run(["ln", "--symbolic", "--force", "--no-target-directory", libraries.folder, link], check=True)


if __name__ == "__main__":
    link_into_clone(prepare(sys.argv[1]))
