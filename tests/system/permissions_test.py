"""Permissions: the same calls on a mount and in a local ext4 directory must give the same results, for ACLs, set-id
bits, capabilities, namespaces of extended attributes, sticky and set-gid directories, and 32-bit ids."""

import os
import pickle
import socket
import stat
import struct
import subprocess
import tempfile

from local_cluster import main, run, three_masters
from support.system_calls import outcome

ACCESS, DEFAULT, CAPABILITY = "system.posix_acl_access", "system.posix_acl_default", "security.capability"
OWNER, USER, OWNING_GROUP, GROUP, MASK, OTHER = 1, 2, 4, 8, 16, 32
ANN, BOB, EVE, BIG = 1001, 1002, 1003, 4_000_000_000  # users; each has a group with the same number
STAFF = 2000
# cap_net_raw=ep, as setcap(8) writes it
RAW = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)


def acl(*entries, version=2):
    return struct.pack("<I", version) + b"".join(struct.pack("<HHI", tag, perm, who) for tag, perm, who in entries)


def plain(u, g, o):
    return (OWNER, u, 0xFFFFFFFF), (OWNING_GROUP, g, 0xFFFFFFFF), (OTHER, o, 0xFFFFFFFF)


def as_user(uid, call, *args, groups=()):
    """The result when this user makes the call in the current directory."""
    read, write = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.setgroups(groups)
            os.setresgid(uid, uid, uid)
            os.setresuid(uid, uid, uid)
            result = outcome(call, *args)
        except BaseException as error:
            result = repr(error)
        os.write(write, pickle.dumps(result))
        os._exit(0)
    os.close(write)
    with os.fdopen(read, "rb") as answer:
        result = pickle.loads(answer.read())
    os.waitpid(child, 0)
    return result


def state(path):
    """All permissions of a file."""
    status = os.lstat(path)
    names = outcome(os.listxattr, path, follow_symlinks=False)
    values = [(name, os.getxattr(path, name, follow_symlinks=False)) for name in sorted(names)]
    return oct(status.st_mode), status.st_uid, status.st_gid, values


def put(path, data=b"text", flags=os.O_WRONLY | os.O_CREAT, mode=0o644):
    fd = os.open(path, flags, mode)
    try:
        return os.write(fd, data)
    finally:
        os.close(fd)


def names_in(path):
    return sorted(os.listdir(path))


def local_folder():
    """A local directory that supports ACLs."""
    for parent in (tempfile.gettempdir(), "/var/tmp", os.path.dirname(os.path.abspath(__file__))):
        kind = run(["stat", "-f", "-c", "%T", parent]).stdout
        if "ext" in kind:
            return tempfile.TemporaryDirectory(prefix="cairn-permissions-", dir=parent)
    raise AssertionError("no local directory of ext4")


def both(cluster, *tests):
    """Compares the results of each test in a directory on a mount and in a local one."""
    cluster.up()
    mount = cluster.mount()
    failed = []
    with local_folder() as local:
        for test in tests:
            results = []
            for parent in (local, mount):
                folder = os.path.join(parent, test.__name__)
                os.mkdir(folder)
                os.chmod(folder, 0o777)
                os.chdir(folder)
                umask = os.umask(0o022)
                try:
                    results.append(test())
                finally:
                    os.umask(umask)
                    os.chdir("/")
            for here, there in zip(*results, strict=True):
                if here != there:
                    failed.append(f"{test.__name__}:\n  local: {here}\n  mount: {there}")
    assert not failed, f"{len(failed)} differ:\n" + "\n".join(failed)


# ---- access control lists


def lists_and_modes():
    out = []
    put("f")
    os.mkdir("d")
    os.symlink("f", "s")
    os.mkfifo("p")
    for args in (["-m", f"u:{ANN}:rwx"], ["-m", f"g:{STAFF}:r-x,m::r"], ["-m", "o::-"], ["-x", f"u:{ANN}"], ["-m", f"u:{BIG}:w"], ["-b"],
                 ["-m", "u::rw,g::r,o::-"], ["-d", "-m", f"u:{BOB}:rw"], ["-k"]):
        for name in ("f", "d", "p"):
            done = subprocess.run(["setfacl", *args, name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            out.append((args, name, done.returncode, done.stdout, state(name), run(["getfacl", "-n", name]).stdout))
    for mode in (0o640, 0o751, 0o2770, 0o4711, 0o1777, 0):
        os.setxattr("f", ACCESS, acl((OWNER, 7, 0), (USER, 6, ANN), (OWNING_GROUP, 5, 0), (MASK, 6, 0), (OTHER, 4, 0)))
        os.chmod("f", mode)
        out.append((oct(mode), state("f")))
        out.append((oct(mode), outcome(os.removexattr, "f", ACCESS), state("f")))
    return out


def wrong_lists():
    out = []
    put("f")
    os.mkdir("d")
    os.symlink("f", "s")
    good = acl((OWNER, 7, 0), (USER, 6, ANN), (OWNING_GROUP, 5, 0), (MASK, 6, 0), (OTHER, 4, 0))
    bad = {"nothing": b"", "no entry": acl(), "half an entry": good[:-3], "version": acl(*plain(7, 5, 4), version=1), "no mask": acl(
        (OWNER, 7, 0), (USER, 6, ANN), (OWNING_GROUP, 5, 0), (OTHER, 4, 0)), "no owner": acl(*plain(7, 5, 4)[1:]),
        "order": acl(*reversed(plain(7, 5, 4))), "permissions": acl(*plain(15, 5, 4)), "tag": acl(*plain(7, 5, 4), (64, 7, 0)),
        "nobody": acl((OWNER, 7, 0), (USER, 6, 0xFFFFFFFF), (OWNING_GROUP, 5, 0), (MASK, 6, 0), (OTHER, 4, 0))}
    for what, value in {**bad, "good": good}.items():
        for kind in (ACCESS, DEFAULT):
            for name in ("f", "d", "s"):
                out.append((what, kind, name, outcome(os.setxattr, name, kind, value, follow_symlinks=False), state(name)))
    many = [(OWNER, 7, 0), *((USER, 4, i) for i in range(1, 600)), (OWNING_GROUP, 5, 0), (MASK, 6, 0), (OTHER, 4, 0)]
    out.append(outcome(os.setxattr, "f", ACCESS, acl(*many)) in ("E2BIG", "ENOSPC"))
    for name in ("f", "d", "s"):
        for kind in (ACCESS, DEFAULT):
            out.append((name, kind, outcome(os.removexattr, name, kind, follow_symlinks=False), outcome(os.removexattr, name, kind,
                                                                                                     follow_symlinks=False)))
    for uid, groups in ((ANN, ()), (BOB, ()), (ANN, (STAFF,))):
        os.chown("f", ANN, STAFF)
        os.chmod("f", 0o2770)
        out.append((uid, groups, as_user(uid, os.setxattr, "f", ACCESS, good, groups=groups), state("f")))
        out.append((uid, as_user(uid, os.removexattr, "f", ACCESS), state("f")))
    return out


def made_in_a_folder():
    """With several umasks, with and without a default ACL."""
    out = []
    defaults = {"none": None, "names": acl((OWNER, 7, 0), (USER, 6, ANN), (OWNING_GROUP, 5, 0), (GROUP, 7, STAFF), (MASK, 7, 0),
                                          (OTHER, 5, 0)), "a mode": acl(*plain(7, 5, 1)), "strict": acl(*plain(6, 0, 0))}
    for what, value in defaults.items():
        for umask in (0, 0o022, 0o077, 0o777):
            folder = f"{what}-{umask:o}"
            os.mkdir(folder)
            if value:
                os.setxattr(folder, DEFAULT, value)
            os.chmod(folder, 0o2777)
            os.chown(folder, BOB, STAFF)
            os.umask(umask)
            for mode in (0o666, 0o777, 0o600, 0o4755, 0o2775, 0):
                os.close(os.open(f"{folder}/file{mode:o}", os.O_CREAT | os.O_WRONLY, mode))
                os.mkdir(f"{folder}/dir{mode:o}", mode)
                os.mknod(f"{folder}/fifo{mode:o}", mode | stat.S_IFIFO)
            os.mknod(f"{folder}/device", 0o666 | stat.S_IFCHR, os.makedev(1, 3))
            os.symlink("to", f"{folder}/link")
            with socket.socket(socket.AF_UNIX) as listener:
                listener.bind(f"{folder}/socket")
            as_user(ANN, put, f"{folder}/anns")
            as_user(ANN, os.mkdir, f"{folder}/annsdir", 0o2777)
            as_user(ANN, put, f"{folder}/annsgid", b"", os.O_WRONLY | os.O_CREAT, 0o2775)
            for name in sorted(os.listdir(folder)):
                out.append((folder, name, state(f"{folder}/{name}")))
            os.umask(0o022)
            if value:
                os.mkdir(f"{folder}/below")
                put(f"{folder}/below/f")
                out.append((folder, "below", state(f"{folder}/below"), state(f"{folder}/below/f")))
    return out


def who_may():
    """The kernel's checks for the owner, a named user, a named group, others, and a user in two groups."""
    out = []
    lists = {"mode": None, "user": acl((OWNER, 6, 0), (USER, 4, BOB), (OWNING_GROUP, 0, 0), (MASK, 7, 0), (OTHER, 2, 0)),
             "masked": acl((OWNER, 0, 0), (USER, 6, BOB), (OWNING_GROUP, 6, 0), (GROUP, 6, EVE), (MASK, 2, 0), (OTHER, 4, 0)),
             "groups": acl((OWNER, 7, 0), (OWNING_GROUP, 4, 0), (GROUP, 3, EVE), (MASK, 7, 0), (OTHER, 0, 0)),
             "nobody": acl((OWNER, 0, 0), (USER, 0, BOB), (OWNING_GROUP, 0, 0), (MASK, 0, 0), (OTHER, 7, 0)),
             "big": acl((OWNER, 0, 0), (USER, 6, BIG), (OWNING_GROUP, 0, 0), (MASK, 6, 0), (OTHER, 0, 0))}
    for what, value in lists.items():
        os.mkdir(what)
        put(f"{what}/inside")
        put(f"f-{what}")
        for name in (what, f"f-{what}"):
            if value:
                os.setxattr(name, ACCESS, value)
            os.chown(name, ANN, STAFF)
        for uid, groups in ((0, ()), (ANN, ()), (BOB, ()), (EVE, ()), (EVE, (STAFF,)), (BIG, ()), (3000, ()), (3000, (STAFF, EVE))):
            def can(*args, uid=uid, groups=groups):
                return as_user(uid, *args, groups=groups)

            checks = [can(os.access, f"f-{what}", how) for how in (os.R_OK, os.W_OK, os.X_OK)]
            checks += [can(put, f"f-{what}", b"x", os.O_WRONLY), can(names_in, what), can(os.access, f"{what}/inside", os.F_OK),
                       can(put, f"{what}/new-{uid}-{len(groups)}")]
            out.append((what, uid, groups, checks))
    return out


# ---- permissions that a change removes


def append(path):
    return put(path, b"more", os.O_WRONLY | os.O_APPEND)


def cut_by_open(path):
    os.close(os.open(path, os.O_WRONLY | os.O_TRUNC))


def with_descriptor(path, call, *args):
    fd = os.open(path, os.O_RDWR)
    try:
        call(fd, *args)
    finally:
        os.close(fd)


def what_changes_take_away():
    out = []
    changes = {
        "write": (put, b"new", os.O_WRONLY), "append": (append,), "truncate": (os.truncate, 1), "the same size": (os.truncate, 4),
        "O_TRUNC": (cut_by_open,), "ftruncate": (with_descriptor, os.ftruncate, 2), "fallocate": (with_descriptor, os.posix_fallocate, 0, 9000),
        "nothing written": (put, b"", os.O_WRONLY), "read": (os.stat,), "times": (os.utime,), "chmod": (os.chmod, 0o6777),
        "chgrp": (os.chown, -1, ANN), "chown": (os.chown, ANN, -1),
    }
    for mode in (0o6777, 0o6767, 0o2777, 0o2767, 0o4777, 0o777):
        for uid, groups in ((0, ()), (ANN, ()), (ANN, (STAFF,)), (BOB, ())):
            for what, (call, *args) in changes.items():
                put("f")
                os.chown("f", ANN, STAFF)
                os.chmod("f", mode)
                if mode == 0o6777 or mode == 0o777:
                    os.setxattr("f", CAPABILITY, RAW)
                done = as_user(uid, call, "f", *args, groups=groups)
                out.append((oct(mode), uid, groups, what, done if isinstance(done, str) else "done", state("f")))
                os.unlink("f")
    os.mkdir("d")
    os.chmod("d", 0o6777)
    os.chown("d", ANN, STAFF)
    out.append(state("d"))
    out.append((as_user(ANN, os.chown, "d", -1, ANN), state("d")))
    return out


# ---- extended attributes, directories, ids


def each_name(path):
    """The results for attributes with all kinds of names."""
    out = []
    for name in ("user.a", "user.", "trusted.a", "trusted.", "security.a", "security.capability", "system.a", "system.", "other.a", "a", "user",
                 "user." + "n" * 250, "user." + "n" * 251):
        def can(call, *args, name=name):
            return outcome(call, path, name, *args, follow_symlinks=False)

        out.append((name[:30], can(os.getxattr), can(os.setxattr, b"v"), can(os.getxattr), sorted(os.listxattr(path, follow_symlinks=False)),
                    can(os.setxattr, b"w", os.XATTR_CREATE), can(os.setxattr, b"w", os.XATTR_REPLACE), can(os.removexattr), can(os.removexattr)))
    return out


def namespaces():
    out = []
    put("f")
    os.mkdir("d")
    os.mkdir("sticky")
    os.chmod("sticky", 0o1777)
    os.symlink("f", "s")
    os.mkfifo("p")
    os.mknod("c", 0o666 | stat.S_IFCHR, os.makedev(1, 3))
    put("read-only")
    os.chmod("read-only", 0o644)
    for name in ("f", "d", "p", "c"):
        os.chmod(name, 0o777)
    for name in ("f", "d", "sticky", "s", "p", "c", "read-only"):
        for uid in (0, ANN):
            out += [(name, uid, *result) for result in as_user(uid, each_name, name)]
    os.setxattr("f", "trusted.t", b"1")
    os.setxattr("f", "security.s", b"2")
    os.setxattr("f", "user.u", b"3")
    for uid in (0, ANN):
        out.append((uid, sorted(as_user(uid, os.listxattr, "f"))))
    return out


def directories_and_ids():
    out = []
    os.mkdir("tmp")
    os.chmod("tmp", 0o1777)
    os.mkdir("group")
    os.chown("group", 0, STAFF)
    os.chmod("group", 0o2777)
    for uid in (ANN, BOB, BIG):
        out.append(as_user(uid, put, f"tmp/{uid}"))
        out.append(as_user(uid, os.mkdir, f"tmp/{uid}.d"))
        out.append((as_user(uid, os.mkdir, f"group/{uid}"), state(f"group/{uid}")))
        out.append((as_user(uid, put, f"group/{uid}.f"), state(f"group/{uid}.f")))
    for uid in (BOB, ANN, BIG):
        for name in (ANN, BIG):
            out.append((uid, name, as_user(uid, os.rename, f"tmp/{name}", f"tmp/{uid}-{name}"), as_user(uid, os.rmdir, f"tmp/{name}.d"),
                        as_user(uid, os.unlink, f"tmp/{name}"), sorted(os.listdir("tmp"))))
    put("f")
    for uid, gid in ((BIG, BIG + 1), (0xFFFFFFFE, 0xFFFFFFFE), (2**31, 0)):
        out.append((outcome(os.chown, "f", uid, gid), state("f"), as_user(uid, os.chmod, "f", 0o640), state("f")))
    return out


def lists_are_kept_and_held_to(cluster):
    both(cluster, lists_and_modes, wrong_lists, made_in_a_folder, who_may)


def changes_take_away_what_they_take_locally(cluster):
    both(cluster, what_changes_take_away, namespaces, directories_and_ids)


# ---- tools and costs


def dump(folder):
    facl = run(["getfacl", "-R", "-n", "."], cwd=folder).stdout
    fattr = run(["getfattr", "-R", "-h", "-d", "-m", "-", "-e", "hex", "."], cwd=folder).stdout
    blocks = (sorted(text.split("\n\n")) for text in (facl, fattr))
    return [sorted(block.splitlines()) for part in blocks for block in part]


def tools_keep_them(cluster):
    cluster.up()
    mount = cluster.mount()
    with local_folder() as local:
        os.makedirs(f"{local}/from/sub")
        for name in ("f", "sub/g"):
            put(f"{local}/from/{name}")
            run(["setfacl", "-m", f"u:{ANN}:rw,g:{STAFF}:r,m::r", f"{local}/from/{name}"])
            os.setxattr(f"{local}/from/{name}", "user.note", name.encode())
        run(["setfacl", "-d", "-m", f"u:{BOB}:rwx", f"{local}/from/sub"])
        os.chown(f"{local}/from/f", BIG, STAFF)
        os.setxattr(f"{local}/from/f", CAPABILITY, RAW)
        expected = dump(f"{local}/from")
        assert any("user:1001:rw-" in line for block in expected for line in block), expected
        run(["tar", "--acls", "--xattrs", "--xattrs-include=*", "-C", f"{local}/from", "-cf", f"{local}/a.tar", "."])
        os.mkdir(f"{mount}/tar")
        run(["tar", "--acls", "--xattrs", "--xattrs-include=*", "-C", f"{mount}/tar", "-xpf", f"{local}/a.tar"])
        run(["cp", "-a", f"{local}/from", f"{mount}/cp"])
        run(["rsync", "-aAX", f"{local}/from/", f"{mount}/rsync"])
        run(["cp", "-a", f"{mount}/cp", f"{local}/back"])
        for folder in (f"{mount}/tar", f"{mount}/cp", f"{mount}/rsync", f"{local}/back"):
            seen = dump(folder)
            assert seen == expected, f"{folder}: {seen}\nnot {expected}"


def requests(cluster, mount):
    metrics = cluster.metrics(mount)
    count = 'cairn_fuse_request_seconds_count{op="%s"}'
    # Without reports of local changes: the slower a program is, the fewer changes share one.
    return metrics["cairn_client_master_requests_total"] - metrics["cairn_client_journal_messages_total"], metrics.get(count % "getxattr", 0)


@three_masters
def looking_for_lists_asks_no_master(cluster):
    """The kernel requests an ACL from the mount when a user other than the owner enters a directory."""
    cluster.up()
    mount, other = cluster.mount("one"), cluster.mount("two")
    for i in range(100):
        os.makedirs(f"{other}/work/tree/{i}/sub")
    for i in range(10):
        os.setxattr(f"{other}/work/tree/{i}", ACCESS, acl((OWNER, 7, 0), (USER, 5, ANN), (OWNING_GROUP, 5, 0), (MASK, 5, 0), (OTHER, 5, 0)))
    os.chdir(f"{mount}/work")  # the kernel keeps no ACL of the mount's root
    try:
        def cost(what, call):
            before = requests(cluster, mount)
            call()
            asked, lists = (now - then for now, then in zip(requests(cluster, mount), before))
            print(f"        {what}: {asked:.0f} requests to masters, {lists:.0f} for lists", flush=True)
            return asked, lists

        def walk(uid):
            assert "sub" in as_user(uid, lambda: run(["find", "tree"]).stdout)

        def make(folder):
            for i in range(100):
                os.close(os.open(f"{folder}/{i}", os.O_CREAT | os.O_WRONLY))

        assert cost("201 directories", lambda: walk(ANN))[0] < 201 + 30
        assert cost("again", lambda: walk(ANN))[0] < 5
        asked, lists = cost("by their owner", lambda: walk(0))
        assert asked < 5 and lists == 0
        os.mkdir("new")
        os.chown("new", BOB, BOB)
        os.chmod("new", 0o777)
        asked, lists = cost("100 files made by the owner", lambda: as_user(BOB, make, "new"))
        assert asked < 100 and lists < 5
        run(["rm", "-r", "new"])
        os.mkdir("new")
        os.chmod("new", 0o777)
        assert cost("100 files created by another user", lambda: as_user(BOB, make, "new"))[0] < 100
    finally:
        os.chdir("/")


if __name__ == "__main__":
    main([lists_are_kept_and_held_to, changes_take_away_what_they_take_locally, tools_keep_them, looking_for_lists_asks_no_master])
