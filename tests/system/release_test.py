"""The portable release for x86-64: its files, its programs with the glibc of RHEL 8, and the three ways to install it.
With --long, its packages and its archive are installed on Debian 11, whose systemd is older than that of Ubuntu 22.04."""

import contextlib
import itertools
import os
import re
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

from local_cluster import PATIENCE, device_for_everybody, run, wait_for
from support.hosts import BUILD, SOURCE, UNCOMPRESSED, Host, Manual, Network, NotHere, fresh_system, hide_other_mounts
from support.release.files import Release, pack_packages
from support.release.guest import Guest
from support.tree_tools import ALICE, as_user

SYSTEM = "bullseye" if "--long" in sys.argv else "bookworm"
ONE_MACHINE = """
  cairn cluster init ca --master 10.0.0.1:9400
  cairn cluster token ca --role master | cairn join
  cairn cluster token ca --role chunkserver | cairn join
  cairn cluster token ca --role client | cairn join --mount /mnt/cairn
  cairn goal set /mnt/cairn 1
  echo kept >/mnt/cairn/file && sync /mnt/cairn/file
  mkdir /mnt/second && mount -t cairn cairn#10.0.0.1:9400 /mnt/second && grep kept /mnt/second/file && umount /mnt/second
  test "$(stat -c '%a %U %G' /etc/cairn/tls)" = '2755 root cairn'"""


def the_files_are_complete(release, folder):
    listed = run(["sha256sum", "--check", "SHA256SUMS"], cwd=release.folder).stdout
    assert (listed.count(".deb: OK"), listed.count(".rpm: OK"), listed.count(".tar.gz: OK")) == (3, 3, 2), listed
    assert os.path.getsize(release.archive) <= 25_000_000
    assert sorted(os.listdir(f"{release.unpacked}/bin")) == ["cairn", "cairn-chunkserver", "cairn-master"]
    with open(f"{release.unpacked}/share/doc/cairn/README.md") as readme:
        assert "](concepts.md)" in readme.read(), "links lead to the installed pages"
    notices = f"{release.unpacked}/share/doc/cairn/licences"
    assert {"libssl.txt", "libfuse3.txt", "libisal.txt", "libraft.txt", "libjemalloc.txt", "libstdc++.txt"} <= set(os.listdir(notices))
    assert {"LGPL-2.1", "GPL-3", "Apache-2.0"} <= set(os.listdir(f"{notices}/common-licenses"))
    with tarfile.open(*release.find("*-source.tar.gz")) as sources:
        names = " ".join(sources.getnames())
    assert re.search(r"/libfuse/fuse3_\S+orig.tar", names) and "/deploy/build-packages.sh" in names


def the_programs_work_with_the_glibc_of_rhel_8(release, folder):
    Guest(release, folder).in_chroot("mounts", "write_store", "read_store")


def an_ordinary_user_mounts_from_the_archive(release, folder):
    with tempfile.TemporaryDirectory(prefix="cairn-test-") as home, device_for_everybody():
        os.chown(home, ALICE, ALICE)
        shutil.copy(release.archive, home)
        commands = Manual().block("tar -xf cairn-")
        script = f"trap 'cairn local down' EXIT\n{commands}\necho text >~/cairn/file; stat -f -c %T ~/cairn"
        assert "fuse" in as_user(ALICE, "bash", "-ec", script, cwd=home, env={"HOME": home, "PATH": "/usr/bin:/bin"}).stdout


def rpm_installs_the_same_programs(release, folder):
    """Without their scripts and dependencies, which need a system of the RHEL family."""
    rpm = ["rpm", "--root", folder, "--dbpath", "/database"]
    packages = release.find("*.rpm")
    run([*rpm, "--install", "--nodeps", "--noscripts", *packages])
    run([*rpm, "--verify", "--nodeps", "--all"])
    run(["diff", "-r", f"{folder}/usr/bin", f"{release.unpacked}/bin"])
    needs = {line.split("(")[0].split()[0] for line in run([*rpm, "--query", "--all", "--requires"]).stdout.splitlines()}
    assert {"fuse3", "libc.so.6", "libgcc_s.so.1"} <= needs and not [name for name in needs if "ssl" in name or "stdc" in name], needs


def a_rebuild_is_an_upgrade(release, folder):
    """Packs the same version again, with other programs. Packages of 0.5.0 had the revisions `1` and `portable`."""
    rpm = ["rpm", "--root", f"{folder}/root", "--dbpath", "/database"]
    upgrade = [*rpm, "--upgrade", "--nodeps", "--noscripts"]
    run([*upgrade, *release.find("*.rpm")])
    assert run([*rpm, "--query", "--queryformat=%{RELEASE}", "cairn"]).stdout.startswith("1.")
    tree = shutil.copytree(f"{folder}/root/usr", Path(folder, "usr"), symlinks=True)
    version = run([tree / "bin/cairn", "--version"]).stdout.split()[1]
    for program in tree.glob("bin/*"):
        program.write_text("rebuilt")
    pack_packages(tree, version, release.libraries, Path(folder))

    run([*upgrade, *Path(folder).glob("*.rpm")])
    run(["diff", "-r", f"{folder}/root/usr/bin", tree / "bin"])
    first, second = (run(["dpkg-deb", "--field", *Path(place).glob("cairn_*.deb"), "Version"]).stdout.strip() for place in (release.folder, folder))
    for earlier, later in itertools.pairwise([f"{version}-portable", first, second]):
        run(["dpkg", "--compare-versions", earlier, "lt", later])


@contextlib.contextmanager
def machine(folder, files):
    """A fresh system with the files in /root."""
    network = Network()
    host = Host("one", "10.0.0.1", [fresh_system(SYSTEM)], network, folder)
    try:
        os.mkdir(f"{host.layer.upper}/root", 0o700)
        for path in files:
            shutil.copy(path, f"{host.layer.upper}/root")
        yield host
    except BaseException:
        host.print_logs()
        raise
    finally:
        host.stop(power_lost=True)
        network.end()


def boot(host):
    host.start()
    host.wait_booted()


def assert_removed(host):
    left = host.run("find /usr /sbin/ /lib/systemd -name 'cairn*' -o -name '*[._]cairn*'")
    assert not left, left
    wait_for("the processes to end", lambda: host.attempt("grep -qs ^cairn /proc/[0-9]*/comm")[0] != 0)


def the_archive_installs_a_real_cluster(release, folder):
    with machine(folder, [release.archive]) as host:
        boot(host)
        install = Manual().block("/install.sh")
        host.run(install)
        host.run(ONE_MACHINE, 3 * PATIENCE)
        assert "cairn remount --all" in host.run(install), "a second installation replaces the running programs"
        assert "(deleted)" in host.run("readlink /proc/$(systemctl show -p MainPID --value cairn-master)/exe"), "also those of the same version"
        host.run("cairn remount --all; systemd-tmpfiles --create cairn.conf")
        host.stop()
        boot(host)
        wait_for("the mount after a boot", lambda: host.attempt("grep kept /mnt/cairn/file")[0] == 0)
        host.run("cairn-*/install.sh --remove; test -e /etc/cairn/master.toml")
        assert_removed(host)


def the_debian_packages_install_a_real_cluster(release, folder):
    with machine(folder, [*release.find("*.deb"), release.archive]) as host:
        host.layer.run("bash", "-ec", "cd; " + Manual().block("apt-get install -y ./cairn"))
        boot(host)
        host.run(ONE_MACHINE, 3 * PATIENCE)
        status, output = host.attempt(Manual().block("/install.sh"))
        assert status == 1 and "would hide it" in output, output


def the_scripts_of_the_rpms_install_a_real_cluster(release, folder):
    """With Debian's rpm, which does not know the installed dependencies."""
    with machine(folder, release.find("*.rpm")) as host:
        host.layer.run("sh", "-ec", "apt-get -q update; apt-get -q install -y --no-install-recommends rpm")
        boot(host)
        host.run("rpm --force-debian --install --nodeps *.rpm")
        host.run(ONE_MACHINE, 3 * PATIENCE)
        host.run("rpm --force-debian --reinstall --nodeps *.rpm; systemctl is-active cairn-master; grep kept /mnt/cairn/file")
        host.run("rpm --force-debian --erase --nodeps cairn cairn-master cairn-chunkserver")
        assert_removed(host)


def scripts_name_what_they_need(release, folder):
    os.makedirs(folder)
    for tool in ("bash", "dirname", "realpath", "grep", "uname"):
        os.symlink(shutil.which(tool), f"{folder}/{tool}")
    done = run([f"{SOURCE}/deploy/build-packages.sh", "--portable"], env={"PATH": folder}, check=False)
    assert done.returncode == 1 and "bin/micromamba" in done.stdout, done.stdout


INSTALLATIONS = [the_archive_installs_a_real_cluster, the_debian_packages_install_a_real_cluster, the_scripts_of_the_rpms_install_a_real_cluster]
QUICK = [the_files_are_complete, the_programs_work_with_the_glibc_of_rhel_8, an_ordinary_user_mounts_from_the_archive,
         rpm_installs_the_same_programs, a_rebuild_is_an_upgrade, the_archive_installs_a_real_cluster, scripts_name_what_they_need]


def main():
    hide_other_mounts()
    os.environ.update(UNCOMPRESSED)
    named = [test for test in (*QUICK, *INSTALLATIONS[1:]) if test.__name__ in sys.argv]
    try:
        release = Release()
        for test in named or (INSTALLATIONS if "--long" in sys.argv else QUICK):
            with tempfile.TemporaryDirectory(prefix="release-test-", dir=BUILD) as folder:
                test(release, os.path.abspath(f"{folder}/files"))
            print(f"ok      {test.__name__}", flush=True)
    except NotHere as missing:
        print(f"not tested: {missing}", flush=True)
        sys.exit(77)


if __name__ == "__main__":
    main()
