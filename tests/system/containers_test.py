"""Containers with images, layers and volumes on a mount: podman builds an image, runs programs in it, and stores
what they change."""

import os
import shutil
import stat
import subprocess
import tarfile

from local_cluster import PATIENCE, main, run
from support.hosts import hide_other_mounts
from support.system_calls import HAS_IDMAP, idmapped, user_namespace

BUSYBOX = "/bin/busybox"
PROGRAMS = ("sh", "cat", "chmod", "chown", "cp", "ls", "mv", "rm", "sync", "seq", "sort", "sha256sum", "tar", "vi", "wc")
# Debian's podman sets limits that only a fully privileged root may raise. Networks do not matter here.
PLAIN = ["--network", "none", "--ulimit", "nofile=1024:1024", "--ulimit", "nproc=1024:1024"]
FIRST_USER = 100_000  # the container's root as seen from outside, if it has its own user namespace


class Podman:
    """Stores everything on the mount, except for its locks and run files, which podman requires to be local."""

    def __init__(self, cluster, mount):
        self.run_folder = os.path.join(cluster.folder, "podman")
        self.words = ["podman", "--root", f"{mount}/store", "--runroot", self.run_folder, "--tmpdir", f"{self.run_folder}/tmp", "--runtime", "runc",
                      "--storage-driver", "overlay", "--cgroup-manager", "cgroupfs", "--events-backend", "none"]

    def __call__(self, *words):
        return run([*self.words, *words]).stdout.strip()

    def end(self):
        """Removes the containers, and what podman has mounted for them, even after a failed test."""
        subprocess.run([*self.words, "rm", "--all", "--force", "--time", "0"], capture_output=True, timeout=PATIENCE, check=False)
        subprocess.run([*self.words, "unmount", "--all", "--force"], capture_output=True, timeout=PATIENCE, check=False)
        for line in reversed(open("/proc/self/mountinfo").read().splitlines()):
            path = line.split()[4]
            if path.startswith((self.words[2], self.run_folder)):
                subprocess.run(["umount", "-l", path], check=False)


def root_archive(path):
    """An archive of a root directory with a single program that has many names. A container needs nothing else."""
    with tarfile.open(path, "w") as archive:
        archive.add(BUSYBOX, "bin/busybox")
        for name in PROGRAMS:
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            archive.addfile(link)


def images_and_containers_live_on_a_mount(cluster):
    cluster.up()
    mount = cluster.mount()
    podman = Podman(cluster, mount)
    try:
        os.mkdir(f"{mount}/volume")
        root_archive(f"{cluster.folder}/root.tar")
        podman("import", "--quiet", f"{cluster.folder}/root.tar", "base:1")
        assert podman("run", "--rm", *PLAIN, "base:1", "/bin/sh", "-c", "seq 1000 | wc -l") == "1000"

        # A container's changes are in its own layer, and in an image made from it.
        script = "for i in $(seq 200); do echo $i > /data/$i; done; rm /bin/vi; mv /bin/wc /bin/count; sync"
        podman("run", "--name", "changer", *PLAIN, "--volume", f"{mount}/volume:/data", "base:1", "/bin/sh", "-c", script)
        podman("commit", "--quiet", "changer", "base:2")
        programs = podman("run", "--rm", *PLAIN, "base:2", "/bin/ls", "/bin").split()
        assert "count" in programs and "vi" not in programs, programs
        assert "vi" in podman("run", "--rm", *PLAIN, "base:1", "/bin/ls", "/bin").split()

        # Data in its volume is visible on another mount.
        other = cluster.mount("other")
        assert sorted(os.listdir(f"{other}/volume"), key=int) == [str(i) for i in range(1, 201)]
        assert open(f"{other}/volume/200").read() == "200\n"
        podman("rm", "changer")

        # With its own user namespace, the container's root is an ordinary user outside, and owns root's files in the
        # volume. New runtimes set up this mapping themselves (`--volume ...:idmap`).
        if HAS_IDMAP:
            os.makedirs(f"{mount}/own")
            place = f"{cluster.folder}/own"
            os.mkdir(place)
            users = ["--uidmap", f"0:{FIRST_USER}:65536", "--gidmap", f"0:{FIRST_USER}:65536"]
            script = "echo text > /data/f; chmod 600 /data/f; chown 5:5 /data/f; chmod 640 /data/f; ls -ln /data"
            namespace = user_namespace(0, FIRST_USER, 65_536)
            with idmapped(f"{mount}/own", place, namespace):
                listing = podman("run", "--rm", *PLAIN, *users, "--volume", f"{place}:/data", "base:1", "/bin/sh", "-c", script)
            os.close(namespace)
            assert listing.split()[2:6] == ["-rw-r-----", "1", "5", "5"], listing
            found = os.stat(f"{other}/own/f")
            assert (found.st_uid, found.st_gid, stat.S_IMODE(found.st_mode)) == (5, 5, 0o640)
        podman("rmi", "base:1", "base:2")
    finally:
        podman.end()
    shutil.rmtree(f"{mount}/store")
    cluster.umount(mount)


if __name__ == "__main__":
    hide_other_mounts()
    main([images_and_containers_live_on_a_mount], masters=3)
