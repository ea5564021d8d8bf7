"""Links the programs of a build again, and packs them in all formats: release.py ARCH BUILD OUT

Replaces the files of that processor in OUT, and prints their paths."""

import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from libraries import HERE, ROOT, Libraries, prepare
from licences import write_notices, write_sources
from link import link

PROGRAMS = ("cairn", "cairn-master", "cairn-chunkserver")
DEBIAN = ROOT / "deploy" / "debian"


def runnable(programs: Path, libraries: Libraries, work: Path) -> Path:
    """A directory with the programs in a form that runs on this machine."""
    if libraries.arch == "amd64":
        return programs
    wrappers = work / "emulated"
    wrappers.mkdir()
    for name in PROGRAMS:
        command = shlex.join([f"qemu-{libraries.processor}", "-L", str(libraries.debian), str(programs / name)])
        (wrappers / name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (wrappers / name).chmod(0o755)
    return wrappers


def fill_tree(build: Path, linked: Path, programs: Path, tree: Path) -> None:
    subprocess.run([ROOT / "deploy/install-tree.sh", build, tree, programs], check=True)
    for name in PROGRAMS:
        subprocess.run(["llvm-strip-22", "-o", tree / "bin" / name, linked / name], check=True)
    # The systemd of Debian 11, Ubuntu 22.04 and RHEL 8 refuses this line, so cairn.postinst creates the directory.
    rules = tree / "lib/tmpfiles.d/cairn.conf"
    rules.write_text(re.sub(r"(?m)^(?=d /etc/cairn/tls )", "# ", rules.read_text()))


def pack_archive(tree: Path, version: str, archive: Path) -> None:
    top = tree.parent / f"cairn-{version}"
    shutil.copytree(tree, top, symlinks=True)
    shutil.copy(HERE / "install.sh", top)
    (top / "lib/cairn").mkdir()
    for script in [DEBIAN / "cairn.postinst", *DEBIAN.glob("*.prerm")]:
        shutil.copyfile(script, top / "lib/cairn" / script.name)
    for unit in (top / "lib/systemd/system").glob("cairn-*"):
        unit.write_text(unit.read_text().replace("file:/usr/share/", "file:/usr/local/share/"))
    compress = "--use-compress-program=libdeflate-gzip -10"  # gzip's format, but 4 % smaller
    subprocess.run(["tar", "--create", compress, "--sort=name", "--owner=root:0", "--group=root:0", "--file", archive, top.name], cwd=top.parent, check=True)


def pack_debs(tree: Path, version: str, revision: str, arch: str, out: Path) -> None:
    # The suffix tells them from the packages that use the system's libraries.
    subprocess.run([ROOT / "deploy/pack-debs.sh", tree, f"{version}-portable.{revision}", out], stdout=subprocess.DEVNULL, check=True,
                   env={**os.environ, "DEB_HOST_ARCH": arch, "CAIRN_PORTABLE": "1", "DH_QUIET": "1"})


def pack_rpms(tree: Path, version: str, revision: str, processor: str, out: Path) -> None:
    macros = {"_topdir": tree.parent / "rpm", "_dbpath": tree.parent / "rpm-database", "_rpmdir": out,
              "cairn_tree": tree, "cairn_scripts": DEBIAN, "cairn_version": version.replace("-", "_"), "cairn_revision": revision,
              "_build_name_fmt": "%%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm"}
    definitions = [f"--define={name} {value}" for name, value in macros.items()]
    subprocess.run(["rpmbuild", "--quiet", "-bb", f"--target={processor}-linux", *definitions, HERE / "cairn.spec"], stdout=sys.stderr, check=True)


def pack_packages(tree: Path, version: str, libraries: Libraries, out: Path) -> None:
    """Only the packages need a revision. The archive's installer replaces files without comparing versions."""
    revision = subprocess.check_output([ROOT / "deploy/package-revision.sh"], text=True).strip()
    pack_debs(tree, version, revision, libraries.arch, out)
    pack_rpms(tree, version, revision, libraries.processor, out)


def publish(made: Path, libraries: Libraries, out: Path) -> None:
    """Moves the new files to `out`, and lists all files there with their checksums."""
    for pattern in (f"cairn*_{libraries.arch}.deb", f"cairn*.{libraries.processor}.rpm", f"cairn-*-linux-{libraries.processor}.tar.gz"):
        for old in out.glob(pattern):
            old.unlink()
    for path in sorted(made.iterdir()):
        print(path.replace(out / path.name))
    for sources in out.glob("cairn-*-source.tar.gz"):
        if not any(out.glob(sources.name.replace("-source.", "-linux-*."))):
            sources.unlink()
    files = sorted(path for path in out.glob("cairn*") if path.is_file())
    (out / "SHA256SUMS").write_text("".join(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in files))
    print(out / "SHA256SUMS")


def release(libraries: Libraries, build: Path, out: Path, work: Path) -> None:
    linked, tree, made = work / "linked", work / "usr", work / "made"
    for folder in (linked, made):
        folder.mkdir()
    for name in PROGRAMS:
        link(build, name, libraries, linked / name)
    programs = runnable(linked, libraries, work)
    version = subprocess.check_output([programs / "cairn", "--version"], text=True).split()[1]
    fill_tree(build, linked, programs, tree)
    sources = made / f"cairn-{version}-source.tar.gz"
    write_notices(libraries, tree / "share/doc/cairn/licences", sources.name)
    write_sources(libraries, sources)
    pack_archive(tree, version, made / f"cairn-{version}-linux-{libraries.processor}.tar.gz")
    pack_packages(tree, version, libraries, made)
    publish(made, libraries, out)
    symbols = out / f"with-symbols-{libraries.arch}"
    shutil.rmtree(symbols, ignore_errors=True)
    linked.rename(symbols)


def main(arch: str, build: str, out: str) -> None:
    os.umask(0o022)
    os.makedirs(out, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=out, prefix="work-") as work:
        try:
            release(prepare(arch), Path(build), Path(out), Path(work))
        except subprocess.CalledProcessError as failed:
            raise SystemExit(f"build-packages: {failed.cmd[0]} has failed with status {failed.returncode}") from None


if __name__ == "__main__":
    main(*sys.argv[1:])
