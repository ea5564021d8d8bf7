"""What users and administrators can find out about old data: cairn versions, the figures of status and du, and the trash's list."""

import os
import pty
import shutil
import subprocess
import time

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for
from support.tree_tools import ALICE, BOB, MIB, as_user, cairn, cairn_json, make_directory, read, refused, start, write


def versions(path, **kwargs):
    return cairn_json("versions", path, **kwargs)["versions"]


def restore(path, version, **kwargs):
    return cairn_json("versions", path, "--restore", version["id"], **kwargs)["restored"]


def a_user_finds_versions_in_all_snapshots_and_in_the_trash(cluster):
    (mount,) = start(cluster)
    home = make_directory(f"{mount}/home/alice", ALICE)
    file = f"{home}/the thesis"
    assert "found no version in 0 snapshots, or in the trash, which is off" in cairn("versions", file, uid=ALICE)
    cairn("trash", "set", mount, "1d")
    cairn("snapshot", "create", mount, "before")
    write(file, b"first", ALICE)
    cairn("snapshot", "create", mount, "monday")
    cairn("snapshot", "create", f"{mount}/home", "also")
    write(file, b"second")
    cairn("snapshot", "create", home, "own")
    write(file, b"third")
    write(f"{file}.new", b"fourth", ALICE)
    os.rename(f"{file}.new", file)
    cairn("snapshot", "create", mount, "now")

    found = versions("the thesis", uid=ALICE, cwd=home)
    assert [(one["in"], len(one.get("paths", [])), one.get("current")) for one in found] == [
        ("snapshots", 2, False), ("snapshots", 1, False), ("snapshots", 1, True), ("trash", 0, None)], found
    assert "home/.snapshots/also and 1 more" in cairn("versions", file, uid=ALICE)
    restored = [restore(file, found[number], uid=ALICE) for number in (0, 1, 3)]
    assert restored == [f"{file}.restored", f"{file}.restored-2", f"{file}.restored-3"], restored
    assert [read(path) for path in (*restored, file)] == [b"first", b"second", b"third", b"fourth"]
    refused("no version has the id", "versions", file, "--restore", found[3]["id"], uid=ALICE)
    refused("use the file's own path", "versions", found[0]["paths"][0])
    refused("not on a Cairn mount", "versions", "/etc/passwd")

    # A directory comes back only for users with the right to clone it.
    oldest = versions(home, uid=ALICE)[1]
    os.chown(f"{mount}/home", ALICE, ALICE)
    refused("cp -a", "versions", home, "--restore", oldest["id"], uid=ALICE)
    assert read(restore(home, oldest) + "/the thesis") == b"first"


def removed_directories_and_links_do_not_mislead(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    file = make_directory(f"{mount}/project/src", ALICE, 0o750) + "/main.c"
    run(["setfacl", "-m", f"u:{BOB}:rx", f"{mount}/project/src"])
    write(file, b"in the snapshot", ALICE)
    cairn("snapshot", "create", mount, "directory")
    write(file, b"in the trash")
    shutil.rmtree(f"{mount}/project")
    write(make_directory(f"{mount}/other/src") + "/main.c", b"another file")
    os.symlink(f"{mount}/other", f"{mount}/project")
    cairn("snapshot", "create", mount, "link")
    os.unlink(f"{mount}/project")

    old, removed = versions(file)
    assert restore(file, old) == file and read(file) == b"in the snapshot"
    assert (os.stat(f"{mount}/project/src").st_uid, os.stat(f"{mount}/project/src").st_mode & 0o777) == (ALICE, 0o750)
    assert "system.posix_acl_access" in os.listxattr(f"{mount}/project/src")
    assert versions(file)[1] == removed, "the directories are new ones"
    assert read(restore(file, removed)) == b"in the trash"


def the_trash_of_an_earlier_directory_counts_although_the_new_one_has_none(cluster):
    (mount,) = start(cluster)
    project = make_directory(f"{mount}/project")
    cairn("trash", "set", project, "7d")
    write(f"{project}/file", b"old")
    shutil.rmtree(project)
    make_directory(project)
    assert [one["in"] for one in versions(f"{project}/file")] == ["trash"]


@three_masters
def gaps_are_named_and_errors_are_errors(cluster):
    (mount,) = start(cluster)
    directory = make_directory(f"{mount}/team/private", BOB, 0o700)
    write(f"{directory}/file")
    cairn("snapshot", "create", mount, "closed")
    os.chmod(directory, 0o755)
    found = cairn_json("versions", f"{directory}/file", uid=ALICE)
    assert found["versions"] == [] and "1 snapshot in which the old permissions" in found["not_searched"][0], found
    inner = cluster.mount("inner", "subdir=/team")
    assert "1 snapshot of higher directories" in cairn("versions", f"{inner}/private/file")
    assert as_user(ALICE, "test", "-r", f"{directory}/file").returncode == 0

    soft = cluster.mount("soft", "soft,master_timeout=1")
    cluster.kill_masters()
    refused("cairn: versions", "versions", f"{soft}/team/private/file")
    cluster.start_masters()


def the_status_and_du_show_what_fills_the_cluster(cluster):
    (mount,) = start(cluster)
    for name in ("home/alice", "home/bob", "scratch"):
        make_directory(f"{mount}/{name}")
    cairn("trash", "set", mount, "1d")
    for name in ("home", "home/alice", "home/bob"):
        cairn("usage", "on", f"{mount}/{name}")
    write(f"{mount}/home/alice/old", b"o" * 4 * MIB)
    cairn("snapshot", "create", mount, "monday")
    os.truncate(f"{mount}/home/alice/old", 0)
    for name, size in (("home/alice/file", 1), ("home/bob/file", 8), ("home/loose", 16), ("scratch/removed", 2)):
        write(f"{mount}/{name}", b"x" * size * MIB)
    cairn("sync", mount)
    os.unlink(f"{mount}/scratch/removed")
    cairn("sync", mount)
    expected = {"files_bytes": 25 * MIB, "trash_bytes": 2 * MIB, "snapshot_bytes": 4 * MIB}
    wait_for("the three figures", lambda: {key: round(value / MIB) * MIB for key, value in cluster.status()["data"].items()} == expected)

    found = cairn_json("du", mount, "--all")
    assert [(os.path.relpath(one["path"], mount), one["bytes"], one["snapshot_bytes"]) for one in found["trees"]] == [
        ("home", 25 * MIB, 0), ("home/bob", 8 * MIB, 0), (".", None, 4 * MIB), ("home/alice", MIB, 0)], found
    assert found["untracked"] == ["scratch"] and "cairn usage on" in cairn("du", mount, "--all")
    assert cairn_json("du", f"{mount}/home", "--all")["rest_bytes"] == 16 * MIB
    assert f"snapshots      not counted: snapshots of {mount}\n" in cairn("du", f"{mount}/home/alice")
    refused("or root", "du", mount, "--all", uid=ALICE)


def on_terminal(*words):
    ours, theirs = pty.openpty()
    with open(ours, "rb", buffering=0) as screen, open(theirs, "wb") as terminal:
        subprocess.run([CAIRN, *words], stdout=terminal, check=True, timeout=PATIENCE)
        terminal.write(b"END")
        terminal.flush()
        text = b""
        while not text.endswith(b"END"):
            text += screen.read(4096)
    return text.decode()


def journals_take_one_line_on_a_terminal(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    for name in ["notes"] + ["db-journal"] * 21:
        write(f"{mount}/{name}")
        os.unlink(f"{mount}/{name}")
    shown = on_terminal("trash", "list", mount)
    assert shown.count("./db-journal") == 1 and "(21 entries" in shown and "./notes" in shown and "22 entries" in shown, shown
    assert on_terminal("trash", "list", mount, "db-journal").count("./db-journal") == cairn("trash", "list", mount).count("./db-journal") == 21


def info_has_the_birth_time(cluster):
    (mount,) = start(cluster)
    write(f"{mount}/file")
    born = time.strftime("%Y-%m-%dT%H:%M", time.gmtime(os.stat(mount).st_mtime))
    os.utime(f"{mount}/file", (0, 0))
    assert cairn_json("info", f"{mount}/file")["created"].startswith(born) and "\ncreated 20" in cairn("info", f"{mount}/file")


if __name__ == "__main__":
    main([a_user_finds_versions_in_all_snapshots_and_in_the_trash, removed_directories_and_links_do_not_mislead, gaps_are_named_and_errors_are_errors,
          the_trash_of_an_earlier_directory_counts_although_the_new_one_has_none,
          the_status_and_du_show_what_fills_the_cluster, journals_take_one_line_on_a_terminal, info_has_the_birth_time])
