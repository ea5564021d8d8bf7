"""programs.py DIRECTORY: copies the programs of Kubernetes, Helm, etcd and containerd there. Downloads are cached."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "deploy" / "portable"))
from cache import cached  # noqa: E402

RELEASE = "1.34.3"
KUBERNETES = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kubectl", "helm")
FROM_DEBIAN = ("etcd", "ctr", "containerd", "containerd-shim-runc-v2")


def fail(reason):
    sys.exit(f"run.sh --kubernetes: {reason}")


def copy(programs, source, target):
    for name in programs:
        shutil.copy(f"{source}/{name}", target)


def unpack_debian_packages(folder):
    """Installing them would start services."""
    with tempfile.TemporaryDirectory(dir=folder) as work:
        if subprocess.call(["apt-get", "-q", "download", "containerd", "etcd-server"], cwd=work) != 0:
            fail("apt cannot download containerd and etcd-server: run 'apt-get update'")
        for package in Path(work).glob("*.deb"):
            subprocess.check_call(["dpkg", "-x", package, work])
        copy(FROM_DEBIAN, f"{work}/usr/bin", folder)


def download_kubernetes(folder):
    """Debian has no packages with these programs."""
    if not shutil.which("micromamba"):
        missing = " ".join(name for name in KUBERNETES if not shutil.which(name))
        fail(f"missing: {missing}. Put Kubernetes {RELEASE} and Helm into PATH, or install micromamba, which gets them from conda-forge")
    packages = [f"kubernetes-{part}={RELEASE}" for part in ("server", "node", "client")]
    if subprocess.call(["micromamba", "create", "-y", "-q", "-p", f"{folder}/conda", "-c", "conda-forge", *packages, "kubernetes-helm"]) != 0:
        fail(f"micromamba could not install Kubernetes {RELEASE} and Helm")
    copy(KUBERNETES, f"{folder}/conda/bin", folder)
    shutil.rmtree(f"{folder}/conda")


def main(target):
    copy(FROM_DEBIAN, cached("etcd-containerd", FROM_DEBIAN, unpack_debian_packages), target)
    if all(map(shutil.which, KUBERNETES)):
        for name in KUBERNETES:
            shutil.copy(shutil.which(name), target)
    else:
        copy(KUBERNETES, cached("kubernetes", (RELEASE, KUBERNETES), download_kubernetes), target)


if __name__ == "__main__":
    main(sys.argv[1])
