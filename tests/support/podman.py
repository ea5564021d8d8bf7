"""Podman for tests, and the image of deploy/container/Containerfile. Needs root, but no registry."""

import contextlib
import os
import shutil
import subprocess

from local_cluster import run
from support.hosts import INSTALL_PATIENCE, SOURCE, Network, NotHere, fresh_system, package_folder

CONTAINER = os.path.join(SOURCE, "deploy", "container")
# Debian's podman sets limits that only a fully privileged root may raise.
CONTAINERS_CONF = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
"""


class Podman:
    """Stores everything in a directory of the test, and the containers' networks in a namespace."""

    def __init__(self, folder):
        self.folder = folder
        with open(f"{folder}/containers.conf", "w") as f:
            f.write(CONTAINERS_CONF)
        with open(f"{folder}/storage.conf", "w") as f:
            f.write(f'[storage]\ndriver = "overlay"\ngraphroot = "{folder}/store"\nrunroot = "{folder}/run"\n')
        self.network = Network.namespace()
        Network.inside(self.network.pid, "ip link set lo up")
        self.inside = ["nsenter", f"--net=/proc/{self.network.pid}/ns/net"]
        self.mount = f"{folder}/mnt"
        os.mkdir(self.mount)
        self.env = {**os.environ, "CONTAINERS_CONF": f"{folder}/containers.conf", "CONTAINERS_STORAGE_CONF": f"{folder}/storage.conf",
                    "CAIRN_IMAGE": "localhost/cairn", "CAIRN_MOUNT": self.mount}

    def __call__(self, *words, program="podman", check=True):
        return run([*self.inside, program, *words], env=self.env, timeout=INSTALL_PATIENCE, check=check).stdout

    def compose(self, *words, **how):
        return self("-p", "cairn-test", "-f", f"{CONTAINER}/compose.yaml", *words, program="podman-compose", **how)

    def end(self):
        with contextlib.suppress(AssertionError, subprocess.TimeoutExpired):
            self("rm", "--all", "--force", "--time", "5", check=False)
            self("network", "rm", "--force", "cairn-test_default", check=False)
        for line in reversed(open("/proc/self/mountinfo").read().splitlines()):
            if line.split()[4].startswith(self.folder):
                subprocess.run(["umount", "-l", line.split()[4]], check=False)
        self.network.kill()
        self.network.wait()


def pack_builder_base(release, archive, *tar_options):
    """A fresh Debian that can also stand in for micromamba's image. It trusts the authorities that this machine's
    administrator has added, as a proxy may need."""
    if not shutil.which("micromamba"):
        raise NotHere("a build in a container needs micromamba")
    run(["tar", "-C", fresh_system(release), *tar_options, "-cf", archive, "."])
    run(["tar", "-C", os.path.dirname(shutil.which("micromamba")), "--dereference", "--transform=s|^|./usr/bin/|", "-rf", archive, "micromamba"])
    run(["tar", "-C", "/", "--ignore-failed-read", "-rf", archive, "./usr/local/share/ca-certificates"])


def build_image(podman, release="bookworm", compiled=False):
    """localhost/cairn, on a fresh Debian. Takes the programs of the build directory, unless the image is `compiled`."""
    tree, options = SOURCE, []
    if not compiled:
        tree, options = f"{podman.folder}/tree", ["--build-arg", "PACKAGES=prebuilt"]
        shutil.copytree(package_folder(), f"{tree}/build/packages", copy_function=os.link)
        shutil.copytree(CONTAINER, f"{tree}/deploy/container")
        for name in (".dockerignore", "deploy/install-deps.sh", "deploy/install-toolchain.sh"):
            shutil.copy(f"{SOURCE}/{name}", f"{tree}/{name}")
    # Without documents, like Debian's slim images.
    slim = ["--exclude=./usr/share/doc/*", "--exclude=./usr/share/man/*.gz"]
    if compiled:
        pack_builder_base(release, f"{podman.folder}/base.tar", *slim)
    else:
        run(["tar", "-C", fresh_system(release), *slim, "-cf", f"{podman.folder}/base.tar", "."])
    podman("import", "--quiet", f"{podman.folder}/base.tar", "localhost/base")
    os.unlink(f"{podman.folder}/base.tar")
    # With this machine's network, because the packages come from its mirror.
    run(["podman", "build", "--quiet", "--layers=false", "--network", "host", "--build-arg", "BASE=localhost/base", *options,
         "--build-arg", "MICROMAMBA=localhost/base",
         "--tag", "localhost/cairn", "--file", f"{tree}/deploy/container/Containerfile", tree], (3 if compiled else 1) * INSTALL_PATIENCE, env=podman.env)
