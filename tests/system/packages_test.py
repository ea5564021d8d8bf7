"""Tests the Debian packages in fresh systems of Debian 12 and 13: installs them, creates a cluster, stores and reads
files, upgrades and removes them."""

import os
import shutil
import sys
import tempfile

from local_cluster import run
from support.hosts import BUILD, RELEASES, UNCOMPRESSED, Layer, NotHere, installed_system, packages

USED = """
  cd /root
  cairn --version; cairn-master --version; cairn-chunkserver --version
  test -d /etc/cairn/tls && getent passwd cairn && test -e /usr/share/bash-completion/completions/cairn
  test -e /usr/share/zsh/vendor-completions/_cairn
  for document in administration.md decisions/007-recalls.md monitoring/dashboard.json config/master.toml; do test -e /usr/share/doc/cairn/$document; done
  cairn local up --dir /srv/cairn --mount /mnt
  trap 'cairn local down --dir /srv/cairn' EXIT
  cp -a /usr/sbin /mnt/; cairn sync; diff -r --no-dereference /usr/sbin /mnt/sbin
  echo "a file" >/mnt/kept"""
UPGRADED = """
  cd /root
  apt-get -q install -y ./later/*.deb
  dpkg -l cairn cairn-master cairn-chunkserver | grep -c later
  cairn local up --dir /srv/cairn --mount /mnt
  cat /mnt/kept
  cairn local down --dir /srv/cairn
  apt-get -q purge -y cairn
  ! command -v cairn-master
  test -e /srv/cairn/local.conf && test -d /etc/cairn/tls
  left=$(find /usr /lib/systemd -name 'cairn*' -o -name '*.cairn')
  test -z "$left" || { echo "left: $left"; exit 1; }"""


def later_versions(folder):
    """The same packages with a later version."""
    os.makedirs(folder)
    for package in packages():
        tree = os.path.join(folder, "tree")
        run(["dpkg-deb", "-R", package, tree])
        control = os.path.join(tree, "DEBIAN", "control")
        with open(control) as f:
            text = f.read()
        version = next(line.split()[1] for line in text.splitlines() if line.startswith("Version: "))
        with open(control, "w") as f:
            f.write(text.replace(version, version + ".later"))
        run(["dpkg-deb", "--root-owner-group", "-b", tree, folder], env={**os.environ, **UNCOMPRESSED})
        shutil.rmtree(tree)


def check(release, folder):
    system = Layer(installed_system(release), os.path.join(folder, release))
    home = os.path.join(system.upper, "root")
    os.makedirs(home, mode=0o700)
    later_versions(os.path.join(home, "later"))
    system.run("bash", "-ec", USED)
    system.run("bash", "-ec", UPGRADED)
    print(f"ok      {RELEASES[release]}", flush=True)


def main():
    folder = tempfile.mkdtemp(prefix="packages-test-", dir=BUILD)
    try:
        for release in RELEASES:
            check(release, folder)
    except NotHere as missing:
        print(f"not tested: {missing}", flush=True)
        sys.exit(77)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
