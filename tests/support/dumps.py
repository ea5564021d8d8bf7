"""Metadata dumps: the commands that make and load them, and a tree to compare before and after."""

import hashlib
import json
import os
import random

from local_cluster import CAIRN, run, wait_for


def content(name, size):
    return random.Random(name).randbytes(size)


def make_tree(root, seed, files):
    """Creates directories, files of several sizes, links and attributes."""
    rng = random.Random(seed)
    os.makedirs(root)
    folders = [root]
    for i in range(files // 10 + 1):
        folder = os.path.join(rng.choice(folders), f"d{i}")
        os.mkdir(folder)
        folders.append(folder)
    for i in range(files):
        path = os.path.join(rng.choice(folders), f"f{i}")
        with open(path, "wb") as f:
            f.write(content(path[len(root):], rng.choice([0, 10, 5000, 70_000, 300_000])))
        os.chmod(path, rng.choice([0o600, 0o644, 0o755]))
        os.utime(path, ns=(rng.randrange(10**18), rng.randrange(10**18)))
        if i % 7 == 0:
            os.link(path, path + ".link")
        if i % 11 == 0:
            os.symlink(f"to-{i}", path + ".sym")
        if i % 5 == 0:
            os.setxattr(path, "user.n", str(i).encode())


def snapshot(root):
    """Everything visible in a tree, except for what reading changes."""
    out = {}
    for folder, folders, files in os.walk(root):
        for name in sorted(folders + files):
            path = os.path.join(folder, name)
            s = os.lstat(path)
            entry = [oct(s.st_mode), s.st_uid, s.st_gid, s.st_nlink, s.st_ino]
            if os.path.islink(path):
                entry.append(os.readlink(path))
            elif os.path.isfile(path):
                with open(path, "rb") as f:
                    entry += [s.st_size, s.st_mtime_ns, hashlib.sha256(f.read()).hexdigest()]
                entry.append(sorted((n, os.getxattr(path, n)) for n in os.listxattr(path)))
            out[path[len(root):]] = entry
    return out


def metadata(*words, check=True):
    return run([CAIRN, "metadata", *words], check=check)


def check_of(cluster):
    done = metadata("differences", "--master", cluster.masters(), "--json", check=False)
    assert done.returncode in (0, 3), done.stdout
    return json.loads(done.stdout)


def import_into(cluster, dump):
    metadata("import", dump, "--directory", os.path.join(cluster.dir, "master"), "--address", cluster.masters())


def restore_finished(cluster):
    cluster.status()  # waits for a leader
    return check_of(cluster)["settled"]


def dumps_kept(cluster, event="master.dump_kept"):
    with open(os.path.join(cluster.dir, "log", "master.log")) as f:
        return sum(event in line for line in f)


def wait_for_dumps(cluster, mnt, more, event="master.dump_kept"):
    """Waits for this many more dumps. Makes changes in the meantime, because an unchanged state is stored only once.
    The second dump began after the call."""
    count = dumps_kept(cluster, event)

    def busy():
        for _ in range(5):
            with open(f"{mnt}/busy", "w"):
                pass
            os.unlink(f"{mnt}/busy")
        return dumps_kept(cluster, event) >= count + more

    wait_for("the metadata to be kept", busy)


def addresses(cluster):
    return {name: p["address"] for name, p in cluster.programs().items() if name.startswith("chunkserver")}


def rescue(cluster, *more, check=True):
    servers = [word for address in addresses(cluster).values() for word in ("--server", address)]
    return run([CAIRN, "rescue", "--directory", os.path.join(cluster.dir, "master"), "--address", cluster.masters(), *servers, *more],
               check=check)
