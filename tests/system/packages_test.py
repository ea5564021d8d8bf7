"""Tests the Debian packages in a fresh Debian 12, or with --long in Debian 13: installs them, creates a cluster, stores
and reads files, upgrades them to a rebuild of the same version, and removes them."""

import os
import shutil
import sys
import tempfile

from support.hosts import BUILD, RELEASES, Layer, NotHere, build_packages, installed_system

USED = """
  cd /root
  cairn --version; cairn-master --version; cairn-chunkserver --version
  test -d /etc/cairn/tls && getent passwd cairn && test -e /usr/share/bash-completion/completions/cairn
  test -e /usr/share/zsh/vendor-completions/_cairn
  for document in administration.md decisions/007-recalls.md monitoring/dashboard.json config/master.toml; do test -e /usr/share/doc/cairn/$document; done
  cairn local up --directory /srv/cairn --mount /mnt
  trap 'cairn local down --directory /srv/cairn' EXIT
  cp -a /usr/sbin /mnt/; cairn sync; diff -r --no-dereference /usr/sbin /mnt/sbin
  echo "a file" >/mnt/kept"""
UPGRADED = """
  cd /root
  installed() { dpkg-query --show --showformat='${Version}' "$1"; }
  before=$(installed cairn)
  dpkg --compare-versions "$before" gt "$(cairn --version | cut -d' ' -f2)"  # packages of 0.5.0 had no revision
  apt-get -q install -y ./later/cairn{,-master,-chunkserver}_*.deb
  for package in cairn{,-master,-chunkserver}; do dpkg --compare-versions "$(installed $package)" gt "$before"; done
  cairn local up --directory /srv/cairn --mount /mnt
  cat /mnt/kept
  cairn local down --directory /srv/cairn
  systemctl enable cairn-master cairn-chunkserver@flash cairn-mount@mnt cairn-mirror@db
  apt-get -q purge -y cairn{,-master,-chunkserver}
  ! command -v cairn-master
  test -e /srv/cairn/local.conf && test -d /etc/cairn/tls
  left=$(find /usr /lib/systemd /etc/systemd -name 'cairn*' -o -name '*.cairn')
  test -z "$left" || { echo "left: $left"; exit 1; }"""


def check(release, folder):
    system = Layer(installed_system(release), os.path.join(folder, release))
    home = os.path.join(system.upper, "root")
    os.makedirs(home, mode=0o700)
    build_packages(os.path.join(home, "later"), CAIRN_PORTABLE="1")  # skips the two slowest steps: dh_strip and dh_shlibdeps
    system.run("bash", "-ec", USED)
    system.run("bash", "-ec", UPGRADED)
    print(f"ok      {RELEASES[release]}", flush=True)


def main():
    folder = tempfile.mkdtemp(prefix="packages-test-", dir=BUILD)
    try:
        check("trixie" if "--long" in sys.argv else "bookworm", folder)
    except NotHere as missing:
        print(f"not tested: {missing}", flush=True)
        sys.exit(77)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
