"""deploy/container: builds the image from the packages, creates a cluster with the compose file, and runs a
container with its own mount. With --compiled, the image compiles Cairn itself, on Debian 13."""

import os
import shutil
import subprocess
import sys
import tempfile

from local_cluster import PATIENCE, run, wait_for
from support.hosts import BUILD, NotHere, fresh_system, hide_other_mounts
from support.podman import Podman, build_image


def a_cluster_of_containers(podman):
    subprocess.run(["mount", "--bind", podman.mount, podman.mount], check=True)
    subprocess.run(["mount", "--make-shared", podman.mount], check=True)
    podman.compose("up", "-d")
    wait_for("the cluster to be mounted", lambda: f" {os.path.realpath(podman.mount)} fuse" in open("/proc/mounts").read())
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
    done = subprocess.run([*start, "--rm", "--interactive", *work, "cat > /work/file; exit 7"], input=b"written\n",
                          env=podman.env, timeout=PATIENCE, check=False)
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
        compiled = "--compiled" in sys.argv
        build_image(podman, "trixie" if compiled else "bookworm", compiled)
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
