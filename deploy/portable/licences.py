"""The notices and sources that a release must include for its libraries."""

import re
import shutil
import subprocess
import tarfile
from pathlib import Path

from libraries import ROOT, Libraries

COMMON = Path("/usr/share/common-licenses")
NOTICE = """\
Cairn's programs contain these libraries: libstdc++ from conda-forge, and the others from Debian 12. This directory has
the notice of each. Licence texts that the notices locate in /usr/share/common-licenses are in common-licenses here.

{table}
libfuse is under the LGPL 2.1, so you may change it and link the programs again. The file {sources} of this
release has libfuse's source, Cairn's source and the build scripts. Install your libfuse3.a in the place of Debian's, and
run deploy/build-packages.sh --portable.
"""


def write_notices(libraries: Libraries, folder: Path, sources: str) -> None:
    (folder / COMMON.name).mkdir(parents=True)
    versions = libraries.versions()
    for package in versions:
        notice = (libraries.debian / "usr/share/doc" / package / "copyright").read_text()
        (folder / f"{package.removesuffix('-dev')}.txt").write_text(notice)
        for name in re.findall(r"common-licenses/([\w.-]*\w)", notice):
            if (COMMON / name).exists():
                shutil.copy(COMMON / name, folder / COMMON.name)
    shutil.copy(libraries.folder / "conda/share/licenses/libstdc++/RUNTIME.LIBRARY.EXCEPTION", folder / "libstdc++.txt")
    shutil.copy(COMMON / "GPL-3", folder / COMMON.name)
    versions["libstdc++"] = libraries.gcc_directory().name
    table = "".join(f"  {package.removesuffix('-dev'):20} {version}\n" for package, version in sorted(versions.items()))
    (folder / "README.txt").write_text(NOTICE.format(table=table, sources=sources))


def cairn_sources() -> list[str]:
    if not (ROOT / ".git").exists():
        return [path.name for path in sorted(ROOT.iterdir()) if path.name != "build"]
    listed = subprocess.check_output(["git", "-c", f"safe.directory={ROOT}", "-C", ROOT, "ls-files", "-z"], text=True)
    return [name for name in listed.split("\0") if name and (ROOT / name).exists()]


def write_sources(libraries: Libraries, archive: Path) -> None:
    top = archive.name.removesuffix(".tar.gz")
    with tarfile.open(archive, "w:gz", compresslevel=6) as tar:
        for name in cairn_sources():
            tar.add(ROOT / name, f"{top}/{name}", filter=owned_by_root)
        for path in sorted(libraries.sources.glob("fuse3_*")):
            tar.add(path, f"{top}/libfuse/{path.name}", filter=owned_by_root)


def owned_by_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    return entry
