"""deploy/install-deps.sh and deploy/portable/apt_mirror.py after Debian has moved a suite to its archive. apt, dpkg and the
signatures are real. The test has its own /etc/apt, package database and network, where a proxy plays all servers."""

import functools
import hashlib
import http.server
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

from local_cluster import run
from support.hosts import ALONE, SOURCE, NoSource, with_updates, working_sources

MIRROR, ARCHIVE = "mirror.example", "archive.debian.org"
BACKPORTS = "bookworm-backports"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
RAFT = {"bookworm": "0.15.0-1", BACKPORTS: "0.22.1-1"}
PRIVATE = ("/etc/apt", "/etc/dpkg", "/var/lib/apt", "/var/lib/dpkg", "/var/cache/apt", "/var/log")
TOP = Path(os.environ.get("OWN_DIRECTORY", ""))
requests = []


class Proxy(http.server.SimpleHTTPRequestHandler):
    def translate_path(self, path):
        requests.append(path)
        return str(TOP / "web" / path.removeprefix("http://"))

    def log_message(self, *_):
        pass


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)


def digest(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


def package(name, version, path, more=""):
    fields = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: Test\nDescription: empty\n{more}"
    write(TOP / "package/DEBIAN/control", fields)
    run(["dpkg-deb", "--build", "-Znone", TOP / "package", path])
    return fields


@functools.cache
def repository(suite, expired, signer):
    """A directory with the suite's signed lists and its libraft."""
    root = Path(tempfile.mkdtemp(dir=TOP))
    deb, index = root / f"pool/{suite}/raft.deb", root / f"dists/{suite}/main/binary-all/Packages"
    deb.parent.mkdir(parents=True)
    fields = package("libraft-dev", RAFT[suite], deb)
    write(index, f"{fields}Filename: {deb.relative_to(root)}\nSize: {deb.stat().st_size}\nSHA256: {digest(deb)}\n")
    release = root / f"dists/{suite}/Release"
    write(release, f"Codename: {suite}\nDate: Sat, 01 Jan 2022 00:00:00 UTC\nComponents: main\n"
          + "Valid-Until: Sat, 08 Jan 2022 00:00:00 UTC\n" * expired + "NotAutomatic: yes\n" * (suite == BACKPORTS)
          + f"SHA256:\n {digest(index)} {index.stat().st_size} main/binary-all/Packages\n")
    run(["gpg", "--local-user", signer, "--clearsign", "--output", release.with_name("InRelease"), release])
    return root


def publish(host, suite, expired=False, signer="debian"):
    shutil.copytree(repository(suite, expired, signer), TOP / "web" / host / "debian", dirs_exist_ok=True)


def withdraw(suite):
    for part in ("dists", "pool"):
        shutil.rmtree(TOP / "web" / MIRROR / "debian" / part / suite)


def install(*words):
    return run([f"{SOURCE}/deploy/install-deps.sh", *words], check=False)


def apt_files():
    return {path: path.read_text() for path in Path("/etc/apt").rglob("*") if path.is_file()}


def setUpModule():
    os.environ.update(GNUPGHOME=tempfile.mkdtemp(dir=TOP), SOURCE_DATE_EPOCH="0")  # a package is the same on both servers
    write(TOP / "os-release", "ID=debian\nVERSION_ID=12\nVERSION_CODENAME=bookworm\n")
    run(["mount", "--bind", TOP / "os-release", "/etc/os-release"])
    run(["mount", "-t", "tmpfs", "none", os.path.dirname(KEYRING)])
    for name in ("debian", "stranger"):
        run(["gpg", "--batch", "--passphrase", "", "--quick-generate-key", name, "ed25519", "sign", "never"])
    run(["gpg", "--output", KEYRING, "--export", "debian"])
    run(["ip", "link", "set", "lo", "up"])
    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    os.environ.update(http_proxy=f"http://127.0.0.1:{proxy.server_port}", no_proxy="")


class DebianArchive(unittest.TestCase):
    def setUp(self):
        for directory in PRIVATE:
            run(["mount", "-t", "tmpfs", "-o", "mode=755", "none", directory])
        for directory in ("/etc/apt/preferences.d", "/var/lib/dpkg/updates", "/var/lib/dpkg/info", "/var/log/apt"):
            os.mkdir(directory)
        write("/var/lib/dpkg/status", "")
        write("/etc/apt/apt.conf.d/test", 'Acquire::Retries "0"; Acquire::Languages "none";\n')
        write("/etc/apt/sources.list.d/debian.sources",
              f"Types: deb\nURIs: http://{MIRROR}/debian/\nSuites: bookworm\nComponents: main\nSigned-By: {KEYRING}\n")
        shutil.rmtree(TOP / "web", ignore_errors=True)
        requests.clear()
        publish(MIRROR, "bookworm")

    def assert_raft_is_installed(self, leaves=None):
        leaves = leaves or apt_files()
        done = install("libraft-dev")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual(run(["dpkg-query", "--show", "libraft-dev"]).stdout.split()[1], RAFT[BACKPORTS])
        self.assertEqual(apt_files(), leaves)

    def move_backports_after_an_update(self):
        """apt keeps lists that name packages which the mirror no longer has."""
        publish(MIRROR, BACKPORTS)
        run(["apt-get", "update"])
        withdraw(BACKPORTS)
        publish(ARCHIVE, BACKPORTS, expired=True)

    def test_only_debians_mirror_is_asked_while_it_has_the_backports(self):
        write("/etc/apt/sources.list.d/a-vendor.list", "deb http://vendor.example/debian bookworm stable\n")
        publish(MIRROR, BACKPORTS)
        self.assert_raft_is_installed()
        self.assertEqual({url.split("/")[2] for url in requests if BACKPORTS in url}, {MIRROR})

    def test_the_dead_source_of_an_earlier_release_is_removed(self):
        before = apt_files()
        write("/etc/apt/sources.list.d/cairn-backports.sources",
              f"Types: deb\nURIs: http://{MIRROR}/debian\nSuites: {BACKPORTS}\nComponents: main\nSigned-By: {KEYRING}\n")
        self.move_backports_after_an_update()
        self.assert_raft_is_installed(leaves=before)

    def test_the_users_dead_source_stays_and_does_no_harm(self):
        write("/etc/apt/sources.list", f"deb [signed-by={KEYRING}] http://{MIRROR}/debian {BACKPORTS} main contrib\n")
        self.move_backports_after_an_update()
        self.assert_raft_is_installed()

    def test_backports_that_have_expired_before_their_move_are_used(self):
        publish(MIRROR, BACKPORTS, expired=True)
        self.assert_raft_is_installed()

    def test_the_whole_release_may_move(self):
        withdraw("bookworm")
        publish(ARCHIVE, "bookworm", expired=True)
        package("own", "1", TOP / "own.deb", "Depends: libraft-dev\n")
        done = install(TOP / "own.deb")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual(run(["dpkg-query", "--show", "-f", "${Package} "]).stdout, "libraft-dev own ")

    def test_an_archive_with_a_foreign_signature_is_refused(self):
        publish(ARCHIVE, BACKPORTS, signer="stranger")
        before = apt_files()
        done = install("libraft-dev")
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertRegex(done.stdout, "(?s)is not signed.*cannot get the packages")
        self.assertEqual((Path("/var/lib/dpkg/status").read_text(), apt_files()), ("", before))
        self.assertRaisesRegex(NoSource, "is not signed", working_sources, [BACKPORTS])

    def test_portable_libraries_and_fresh_systems_take_each_suite_from_where_it_is(self):
        publish(MIRROR, BACKPORTS, expired=True)
        publish(ARCHIVE, BACKPORTS, expired=True)
        found = [line.split()[-3:-1] for line in working_sources([*with_updates("bookworm"), BACKPORTS])]
        self.assertEqual(found, [[f"http://{MIRROR}/debian", "bookworm"], [f"http://{ARCHIVE}/debian", BACKPORTS]])


if __name__ == "__main__":
    if "OWN_DIRECTORY" in os.environ:
        unittest.main()
    with tempfile.TemporaryDirectory(prefix="cairn-test-") as directory:
        os.chmod(directory, 0o755)
        sys.exit(subprocess.call([*ALONE, "--net", "--mount-proc", sys.executable, *sys.argv], env={**os.environ, "OWN_DIRECTORY": directory}))
