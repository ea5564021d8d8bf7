"""Fetches Debian's packages of any release and processor from the mirrors that apt uses on this machine, or from Debian's
archive. Needs no root, and changes nothing outside of its directory."""

import getpass
import subprocess
import sys
import tempfile
from pathlib import Path

INSTALL_DEPS = Path(__file__).resolve().parents[1] / "install-deps.sh"
OWN_RELEASE = "bookworm"


class NoSource(Exception):
    """Neither the mirror nor the archive has a suite with a valid signature."""


def with_updates(release: str) -> list[str]:
    return [release, f"{release}-updates", f"{release}-security"]


def possible_sources(suite: str) -> list[str]:
    """Lines for sources.list, the best first; none for updates that this machine does not use. Needs no network."""
    return subprocess.check_output([INSTALL_DEPS, "--sources", suite], text=True).splitlines()


def working_sources(suites: list[str]) -> list[str]:
    """For each suite, the first of its possible sources whose Release file apt accepts."""
    return [first_working(lines) for lines in map(possible_sources, suites) if lines]


def first_working(lines: list[str]) -> str:
    errors = ""
    for line in lines:
        with tempfile.TemporaryDirectory(prefix="cairn-apt-") as folder:
            done = subprocess.run(["apt-get", "-c", private_apt(Path(folder), [line]), "-qq", "update", "--error-on=any",
                                   "-o", "Acquire::IndexTargets::deb::Packages::DefaultEnabled=false"], capture_output=True, text=True, check=False)
        if done.returncode == 0:
            if errors:
                print(f"{errors}using instead: {line}", file=sys.stderr)
            return line
        errors += done.stderr
    raise NoSource(f"{errors}check the network and the proxy, and correct this machine's sources for apt")


def private_apt(folder: Path, sources: list[str], arch: str = "") -> Path:
    """Writes a configuration with which apt uses only `sources`, and keeps its state in `folder`. Returns its path."""
    for directory in ("lists/partial", "cache/archives/partial", "empty"):
        (folder / directory).mkdir(parents=True, exist_ok=True)
    (folder / "status").touch()
    (folder / "sources.list").write_text("".join(f"{line}\n" for line in sources))
    settings = {"APT::Sandbox::User": getpass.getuser(), "Acquire::Languages": "none",
                "Dir::State": folder, "Dir::State::status": folder / "status", "Dir::Cache": folder / "cache",
                "Dir::Etc::sourcelist": folder / "sources.list", "Dir::Etc::sourceparts": folder / "empty",
                "Dir::Etc::preferencesparts": folder / "empty"}
    if arch:
        settings |= {"APT::Architecture": arch, "APT::Architectures": arch}
    # A file, because only there can the machine's hooks be cleared.
    config = folder / "apt.conf"
    config.write_text("#clear APT::Update;\n" + "".join(f'{name} "{value}";\n' for name, value in settings.items()))
    return config


class Mirror:
    """apt with private lists in `folder`. Only this machine's own release comes with its updates."""

    def __init__(self, folder: Path, arch: str, release: str = OWN_RELEASE, sources: bool = False, backports: bool = False) -> None:
        suites = with_updates(release) if release == OWN_RELEASE else [release]
        lines = working_sources([*suites, f"{release}-backports"] if backports else suites)
        if sources:
            lines = [line.replace("deb", "deb-src", 1) for line in lines]
        self.downloads = folder / "cache" / "archives"
        self.config = private_apt(folder, lines, arch)
        self.apt("update", "--error-on=any")

    def apt(self, *words: str, cwd: Path | None = None) -> None:
        subprocess.run(["apt-get", "-c", self.config, "-qq", *words], cwd=cwd, stdout=subprocess.DEVNULL, check=True)

    def unpack(self, packages: list[str], root: Path, dependencies: bool = True) -> dict[str, str]:
        """Unpacks the packages into `root` without running their scripts. Returns their versions."""
        if dependencies:
            self.apt("install", "--download-only", "--no-install-recommends", *packages)
        else:
            self.apt("download", *packages, cwd=self.downloads)
        versions = {}
        for package in sorted(self.downloads.glob("*.deb")):
            subprocess.run(["dpkg-deb", "--extract", package, root], check=True)
            name, version = subprocess.check_output(["dpkg-deb", "--show", "--showformat=${Package} ${Version}", package], text=True).split()
            versions[name] = version
            package.unlink()
        for link in root.rglob("*"):
            if link.is_symlink() and link.readlink().is_absolute():
                target = link.readlink().relative_to("/")
                link.unlink()
                link.symlink_to(Path(*[".."] * (len(link.relative_to(root).parts) - 1), target))
        return versions

    def dependency(self, package: str) -> str:
        """The package that a metapackage such as linux-image-amd64 stands for."""
        shown = subprocess.check_output(["apt-cache", "-c", self.config, "depends", "--important", package], text=True)
        return shown.split("Depends:")[1].split()[0]
