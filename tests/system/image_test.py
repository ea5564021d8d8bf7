"""deploy/container: builds the image from the packages, creates a cluster with the compose file, and runs a
container with its own mount."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile

from local_cluster import PATIENCE, run, wait_for
from support.hosts import BUILD, INSTALL_PATIENCE, SOURCE, Network, NotHere, fresh_system, hide_other_mounts, package_folder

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


def build_image(podman):
    tree = f"{podman.folder}/tree"
    shutil.copytree(package_folder(), f"{tree}/build/packages", copy_function=os.link)
    shutil.copytree(CONTAINER, f"{tree}/deploy/container")
    # Without documents, like Debian's slim images.
    run(["tar", "-C", fresh_system(), "--exclude=./usr/share/doc/*", "--exclude=./usr/share/man/*.gz", "-cf", f"{podman.folder}/base.tar", "."])
    podman("import", "--quiet", f"{podman.folder}/base.tar", "localhost/base")
    os.unlink(f"{podman.folder}/base.tar")
    # With this machine's network, because the packages come from its mirror.
    run(["podman", "build", "--quiet", "--layers=false", "--network", "host", "--build-arg", "BASE=localhost/base", "--tag", "localhost/cairn",
         "--file", f"{tree}/deploy/container/Containerfile", tree], INSTALL_PATIENCE, env=podman.env)


def a_cluster_of_containers(podman):
    subprocess.run(["mount", "--bind", podman.mount, podman.mount], check=True)
    subprocess.run(["mount", "--make-shared", podman.mount], check=True)
    podman.compose("up", "-d")
    wait_for("the cluster to be mounted", lambda: f" {os.path.realpath(podman.mount)} fuse.cairn " in open("/proc/mounts").read())
    original = f"{fresh_system()}/etc"
    shutil.copytree(original, f"{podman.mount}/etc", symlinks=True)
    run(["diff", "-r", "--no-dereference", original, f"{podman.mount}/etc"])
    wait_for("the cluster to be healthy", lambda: "healthy" in podman("exec", "cairn-test_master_1", "cairn", "status", check=False))
    packages = podman("exec", "cairn-test_master_1", "dpkg-query", "--show", "cairn*")
    assert "cairn-master" in packages and "dbgsym" not in packages, packages


def a_container_has_its_own_mount(podman):
    """The container is in the cluster's network. When it has ended, its data is stored, and its mount is gone."""
    start = [*podman.inside, "podman", "run", "--name", "worker", "--privileged", "--device", "/dev/fuse", "--network", "cairn-test_default",
             "--env", "CAIRN_TLS=off"]
    work = ["localhost/cairn", "with-cairn", "master:9400", "/work", "sh", "-c"]
    done = subprocess.run([*start, "--rm", *work, "echo written > /work/file; exit 7"], env=podman.env, timeout=PATIENCE, check=False)
    assert done.returncode == 7, done
    with open(f"{podman.mount}/file") as f:
        assert f.read() == "written\n"
    # When the container is stopped, the command can finish, and its last data is stored, too.
    run([*start, "--detach", *work, "trap 'echo last words > /work/left; exit 3' TERM; touch /work/started; while :; do sleep 0.1; done"], env=podman.env)
    wait_for("the worker", lambda: os.path.exists(f"{podman.mount}/started"))
    podman("stop", "--time", str(PATIENCE), "worker")
    assert podman("inspect", "worker", "--format", "{{.State.ExitCode}}").strip() == "3"
    with open(f"{podman.mount}/left") as f:
        assert f.read() == "last words\n"
    status = podman("exec", "cairn-test_master_1", "cairn", "status", check=False)
    assert "/work" not in status, status


def main():
    hide_other_mounts()
    folder = tempfile.mkdtemp(prefix="image-test-", dir=BUILD)
    podman = Podman(folder)
    try:
        build_image(podman)
        a_cluster_of_containers(podman)
        a_container_has_its_own_mount(podman)
        podman("rm", "worker")
        podman.compose("down")
        print("ok      an image, a cluster of it, and a mount in a container", flush=True)
    except NotHere as missing:
        print(f"not tested: {missing}", flush=True)
        sys.exit(77)
    finally:
        podman.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
