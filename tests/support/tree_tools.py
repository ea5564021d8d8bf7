"""Tools for the tests of trash, snapshots and quotas: commands as other users, and trees to compare."""

import contextlib
import errno
import hashlib
import json
import os
import random
import stat
import threading

from local_cluster import CAIRN, PATIENCE, run

ALICE, BOB, STAFF = 1000, 1001, 2000
KIB, MIB = 1 << 10, 1 << 20


def as_user(uid, *command, groups=(), **kwargs):
    return run(command, user=uid, group=uid, extra_groups=list(groups), **kwargs)


def cairn(*words, uid=0, **kwargs):
    """Returns the command's output."""
    return attempt(*words, uid=uid, check=True, **kwargs).stdout


def attempt(*words, uid=0, check=False, **kwargs):
    if uid == 0:
        return run([CAIRN, *words], check=check, **kwargs)
    with open(CAIRN, "rb") as program:  # other users may have no access to the build directory
        return as_user(uid, f"/proc/self/fd/{program.fileno()}", *words, pass_fds=[program.fileno()], check=check, **kwargs)


def cairn_json(*words, **kwargs):
    return json.loads(cairn(*words, "--json", **kwargs))


def refused(text, *words, status=1, **kwargs):
    done = attempt(*words, **kwargs)
    assert done.returncode == status and text in done.stdout, f"{words}: expected '{text}', got status {done.returncode}: {done.stdout}"
    return done.stdout


@contextlib.contextmanager
def fails(number):
    try:
        yield
    except OSError as error:
        assert error.errno == number, f"{error} instead of {errno.errorcode[number]}"
        return
    raise AssertionError(f"it succeeded instead of {errno.errorcode[number]}")


def start(cluster, mounts=1):
    """Starts the cluster, and returns mounts that all users can reach."""
    cluster.up()
    os.chmod(cluster.folder, 0o711)
    return [cluster.mount(f"mnt{i}") for i in range(mounts)]


def write(path, data=b"data", uid=None):
    with open(path, "wb") as f:
        f.write(data)
        if uid is not None:
            os.fchown(f.fileno(), uid, uid)


def read(path):
    with open(path, "rb") as f:
        return f.read()


def make_directory(path, uid=0, mode=0o755):
    os.makedirs(path)
    os.chown(path, uid, uid)
    os.chmod(path, mode)
    return path


def make_varied_tree(root, files=40):
    """Creates everything that a copy must keep: owners, modes, times, ACLs, attributes, links, holes and odd names."""
    rng = random.Random(files)
    directories = [make_directory(root, ALICE, 0o750)]
    for name in ("a", "a/deep", "a/deep/er", "with space", "empty"):
        directories.append(make_directory(f"{root}/{name}", rng.choice([0, ALICE, BOB]), rng.choice([0o700, 0o755, 0o2775])))
    for i in range(files):
        path = f"{rng.choice(directories[:-1])}/file{i}"
        write(path, rng.randbytes(rng.choice([0, 10, 5000, 70_000])), rng.choice([0, ALICE, BOB]))
        os.chmod(path, rng.choice([0o600, 0o644, 0o755]))
        os.utime(path, ns=(10**18, rng.randrange(10**18)))
    write(f"{root}/line\nbreak \x1b[31m")
    write(os.fsencode(root) + b"/caf\xe9")
    write(f"{root}/large", rng.randbytes(3 * MIB))
    with open(f"{root}/sparse", "wb") as f:
        f.seek(70 * MIB)
        f.write(b"end")
    os.symlink("a/deep", f"{root}/link")
    os.mkfifo(f"{root}/fifo")
    os.link(f"{root}/large", f"{root}/a/deep/large again")
    for path in (root, f"{root}/a", f"{root}/large"):
        os.setxattr(path, "user.colour", b"blue")
        run(["setfacl", "-m", f"u:{BOB}:r", path])
    run(["setfacl", "-d", "-m", f"g:{STAFF}:rx", f"{root}/a"])


def digest(path):
    """Of the data outside of holes, with its positions."""
    result = hashlib.sha256()
    with open(path, "rb", buffering=0) as f:
        position, size = 0, os.fstat(f.fileno()).st_size
        while position < size:
            try:
                position = os.lseek(f.fileno(), position, os.SEEK_DATA) // MIB * MIB
            except OSError as error:
                assert error.errno == errno.ENXIO, error
                break
            block = os.pread(f.fileno(), MIB, position)
            if block.count(0) < len(block):
                result.update(b"%d %s" % (position, block))
            position += MIB
    return result.hexdigest()


def describe(root, directory_times=True):
    """Everything about a tree that does not depend on where it is."""
    found, first_names = {}, {}
    paths = [root] + [os.path.join(parent, name) for parent, directories, files in os.walk(root) for name in directories + files]
    for path in sorted(paths):
        st = os.lstat(path)
        entry = {"mode": oct(st.st_mode), "owner": (st.st_uid, st.st_gid), "links": st.st_nlink,
                 "same as": first_names.setdefault(st.st_ino, path[len(root):]),
                 "xattrs": {name: os.getxattr(path, name, follow_symlinks=False) for name in os.listxattr(path, follow_symlinks=False)}}
        if directory_times or not stat.S_ISDIR(st.st_mode):
            entry["mtime"] = st.st_mtime_ns
        if stat.S_ISREG(st.st_mode):
            entry["content"] = (st.st_size, digest(path))
        if stat.S_ISLNK(st.st_mode):
            entry["target"] = os.readlink(path)
        found[path[len(root):]] = entry
    return found


def assert_tree(root, expected, directory_times=True):
    found = describe(root, directory_times)
    different = sorted(name for name in {*found, *expected} if found.get(name) != expected.get(name))
    assert not different, f"{root}: {len(different)} differ: {[(name, expected.get(name), found.get(name)) for name in different[:2]]}"


def count_tree(root):
    """The usage of a tree, in the terms of `cairn du --json`."""
    inodes = {}
    for parent, directories, files in os.walk(root):
        for path in [parent, *(os.path.join(parent, name) for name in directories + files)]:
            st = os.lstat(path)
            inodes[st.st_ino] = st
    directories = sum(stat.S_ISDIR(st.st_mode) for st in inodes.values())
    return {"files": len(inodes) - directories, "directories": directories,
            "bytes": sum(st.st_size for st in inodes.values() if stat.S_ISREG(st.st_mode))}


def assert_usage(root):
    reported, counted = cairn_json("du", root), count_tree(root)
    assert {key: reported[key] for key in counted} == counted, f"{reported} instead of {counted}"
    return reported


def trash_paths(directory, *words, **kwargs):
    return [entry["path"] for entry in cairn_json("trash", "list", directory, *words, **kwargs)["entries"]]


def snapshot_names(directory):
    return [snapshot["name"] for snapshot in cairn_json("snapshot", "list", directory)["snapshots"]]


def assert_consistent(cluster):
    done = attempt("fsck", "--master", cluster.masters())
    assert done.returncode == 0, done.stdout[-2000:]


@contextlib.contextmanager
def repeating(*steps):
    """Calls each step over and over in its own thread, and raises their errors at the end."""
    stop, errors = threading.Event(), []

    def repeat(step):
        try:
            while not stop.is_set():
                step()
        except Exception as error:
            errors.append(error)

    threads = [threading.Thread(target=repeat, args=(step,), daemon=True) for step in steps]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join(PATIENCE)
        if errors:
            raise errors[0]
    assert not any(thread.is_alive() for thread in threads), "a step hangs"


@contextlib.contextmanager
def tmpfs_on(path):
    run(["mount", "-t", "tmpfs", "inner", path])
    try:
        yield
    finally:
        run(["umount", path], check=False)
