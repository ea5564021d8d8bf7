"""Mounts with the certificates of other machines, and the exports that admit them."""

import os

from local_cluster import CAIRN, run


class Guests:
    """Creates certificates for other machines, and mounts with them."""

    def __init__(self, cluster):
        self.cluster = cluster

    def certificate(self, name):
        folder = os.path.join(self.cluster.folder, f"tls-{name}")
        if not os.path.exists(folder):
            run([CAIRN, "cluster", "issue", os.path.join(self.cluster.dir, "tls"), "--role", "client", "--name", name, "--out", folder])
        return folder

    def mount(self, name, options="", subdir=None, place=None, check=True):
        mnt = os.path.join(self.cluster.folder, place or f"mnt-{name}")
        os.makedirs(mnt, exist_ok=True)
        if check:
            self.cluster.mounts.append(mnt)
        words = ["-o", f"tls_dir={self.certificate(name)}{options}"] + (["--subdir", subdir] if subdir else [])
        done = run([CAIRN, "mount", *words, self.cluster.masters(), mnt], check=check)
        self.cluster.check_group()
        return mnt if check else done


def exports(cluster, *words, check=True):
    return run([CAIRN, "export", *words, "--master", cluster.masters()], check=check)


def close(cluster):
    """Removes access for all clients except mounts of this machine's own user."""
    exports(cluster, "add", "/", "--client", "local")
    exports(cluster, "remove", "/", "--client", "*")
