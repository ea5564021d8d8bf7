"""The commands for trash, snapshots and quotas as containers use them: on read-only and idmapped bind mounts, and on a
mount whose process has its own PID namespace."""

import contextlib
import fcntl
import os
import struct
import subprocess

from local_cluster import CAIRN, main, run, three_masters, wait_for
from support.system_calls import HAS_IDMAP, idmapped, user_namespace
from support.tree_tools import ALICE, BOB, STAFF, cairn, make_directory, read, refused, repeating, snapshot_names, start, trash_paths, write


def make_home(mount):
    """Alice's directory, with one of her files and one of Bob's in the trash."""
    home = make_directory(f"{mount}/home", ALICE)
    cairn("trash", "set", home, "1d")
    cairn("snapshot", "allow", home)
    for name, uid in ("hers", ALICE), ("his", BOB):
        write(f"{home}/{name}", uid=uid)
        os.unlink(f"{home}/{name}")
    assert len(trash_paths(home)) == 2
    return home


@contextlib.contextmanager
def mounted(place, *words):
    run(["mount", "--mkdir", *words, place])
    try:
        yield place
    finally:
        run(["umount", "-l", place])


def change_without_proofs(directory):
    """Sends an empty change without proofs (fs/fuse/tree_ioctl.h). Returns the text of its error."""
    mutate, size = 4, 16_376
    exchange = bytearray(struct.pack("H", mutate).ljust(size, b"\0"))
    fd = os.open(directory, os.O_RDONLY)
    try:
        fcntl.ioctl(fd, 3 << 30 | size << 16 | ord("C") << 8 | 0xa1, exchange)
    finally:
        os.close(fd)
    return exchange[8:].rstrip(b"\0").decode()


def a_read_only_bind_mount_refuses_changes(cluster):
    home = make_home(*start(cluster))
    os.mkdir(f"{home}/sub")
    cairn("snapshot", "create", home, "backup")
    with mounted(f"{cluster.folder}/view", "--bind", "-o", "ro", home) as view:
        for words in (["trash", "restore", f"{view}/hers"], ["trash", "restore", f"{home}/hers", "--to", f"{view}/sub"],
                      ["trash", "empty", view], ["trash", "set", view, "1h"], ["snapshot", "delete", view, "backup"],
                      ["snapshot", "create", view, "new"], ["clone", "-r", f"{view}/sub", f"{view}/copy"],
                      ["quota", "set", view, "--files", "9"]):
            refused("read-only", *words)
        assert len(trash_paths(view)) == 2 and snapshot_names(view) == ["backup"]
        os.seteuid(ALICE)
        try:
            assert "cannot tell whether you may change" in change_without_proofs(view)
        finally:
            os.seteuid(0)


def the_trash_does_not_open_closed_directories(cluster):
    mount, = start(cluster)
    cairn("trash", "set", mount, "1d")
    team = make_directory(f"{mount}/team", STAFF, 0o2770)
    home = make_directory(f"{mount}/bob", BOB)
    write(make_directory(f"{team}/plans") + "/next", uid=BOB)
    run(["rm", "-r", f"{team}/plans"])
    assert trash_paths(mount, uid=BOB, groups=[STAFF]) == ["team/plans/next"]
    # Bob has left the team.
    assert trash_paths(mount, uid=BOB) == []
    refused("directories that they may enter", "trash", "restore", mount, "team/plans/next", "--to", home, uid=BOB)
    cairn("trash", "empty", mount, uid=BOB)
    run(["setfacl", "-m", f"u:{BOB}:x", team])
    cairn("trash", "restore", mount, "--to", home, uid=BOB)
    assert read(f"{home}/team/plans/next") == b"data"

    for directory in team, home:
        write(f"{directory}/file")
        os.unlink(f"{directory}/file")
    cairn("trash", "restore", mount, "team/file", "bob/file", "--to", f"{mount}/found", umask=0o022)
    assert [os.stat(f"{mount}/found/{name}").st_mode & 0o777 for name in ("team", "bob")] == [0o700, 0o755]
    write(f"{team}/file")
    os.unlink(f"{team}/file")
    cairn("trash", "restore", team, "file", "--to", f"{mount}/closed", umask=0o022)
    assert os.stat(f"{mount}/closed").st_mode & 0o777 == 0o700


def check_alice(home, alice, bob):
    """`alice` and `bob`: the ids of their processes."""
    assert trash_paths(home, uid=alice) == ["hers"]
    cairn("trash", "restore", f"{home}/hers", uid=alice)
    assert read(f"{home}/hers") == b"data"
    cairn("snapshot", "create", home, "mine", uid=alice)
    refused("only root", "quota", "set", home, "--files", "9", uid=alice)
    assert "mine" in cairn("snapshot", "list", home, uid=bob)
    assert trash_paths(home) == ["his"] and os.listdir(home) == ["hers"]
    cairn("quota", "set", home, "--files", "9")


def owners_are_known_on_an_idmapped_mount(cluster):
    if not HAS_IDMAP:
        return
    home = make_home(*start(cluster))
    view = make_directory(f"{cluster.folder}/view")
    with open(user_namespace(0, 100_000, 65_536)) as namespace, idmapped(home, view, namespace.fileno()):
        check_alice(view, 100_000 + ALICE, 100_000 + BOB)
        refused("cannot tell which user you are", "trash", "list", view, uid=100_000 + BOB)
        os.seteuid(100_000 + ALICE)
        try:
            assert "cannot tell" in change_without_proofs(view)
        finally:
            os.seteuid(0)


@three_masters
def callers_are_known_to_a_mount_in_a_container(cluster, options="rw"):
    make_home(*start(cluster))
    with mounted(f"{cluster.folder}/shared", "-t", "tmpfs", "--make-shared", "shared") as shared:
        mount = make_directory(f"{shared}/mnt")
        container = subprocess.Popen(["unshare", "--pid", "--kill-child", "--mount-proc", "--propagation", "unchanged",
                                      CAIRN, "mount", "-f", cluster.masters(), mount, "-o", options],
                                     env={**os.environ, "CAIRN_RUN_DIR": f"{shared}/run"}, stderr=subprocess.DEVNULL)
        try:
            wait_for("the mount", lambda: os.path.ismount(mount))
            check_alice(f"{mount}/home", ALICE, BOB)
            assert "cannot tell" in change_without_proofs(f"{mount}/home")
            limited = run(["setpriv", "--bounding-set", "-sys_admin", CAIRN, "quota", "set", mount, "--files", "99"], check=False)
            assert "only root" in limited.stdout, limited.stdout
        finally:
            container.kill()
            container.wait()


@three_masters
def likewise_with_what_linux_6_1_has(cluster):
    callers_are_known_to_a_mount_in_a_container(cluster, "kernel=6.1")


def commands_outlive_the_process_that_has_their_proofs(cluster):
    mount, = start(cluster)
    home = make_home(mount)
    names = [f"{home}/{i}" for i in range(300)]
    for name in names:
        write(name)
    run(["rm", *names])
    with repeating(lambda: cairn("remount", mount)):
        cairn("trash", "restore", home, *names)
    assert len(os.listdir(home)) == len(names)


if __name__ == "__main__":
    main([a_read_only_bind_mount_refuses_changes, the_trash_does_not_open_closed_directories, owners_are_known_on_an_idmapped_mount,
          callers_are_known_to_a_mount_in_a_container, likewise_with_what_linux_6_1_has,
          commands_outlive_the_process_that_has_their_proofs])
