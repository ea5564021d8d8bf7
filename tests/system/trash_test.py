"""cairn trash: removed and replaced files come back as they were, on any mount, for their owners, and until their time
ends."""

import os
import re
import shutil
import sqlite3
from contextlib import closing

from local_cluster import main, run, three_masters, wait_for
from support.tree_tools import (ALICE, BOB, MIB, as_user, assert_consistent, assert_tree, attempt, cairn, cairn_json, describe, make_directory,
                                make_varied_tree, read, refused, start, trash_paths, write)


@three_masters
def a_removed_tree_comes_back(cluster):
    one, two = start(cluster, 2)
    make_varied_tree(f"{one}/home/tree", 160)  # more than one page of the list
    assert cairn_json("trash", "get", f"{one}/home")["trash_ms"] == 0
    cairn("trash", "set", f"{two}/home", "1w")
    cairn("trash", "set", f"{two}/home/tree/a", "2d")
    assert "kept for 7d" in cairn("trash", "get", f"{one}/home/tree/with space/")
    before = describe(f"{one}/home/tree", directory_times=False)
    for remover, restorer in ((one, two), (two, two)):
        run(["rm", "-rf", f"{remover}/home/tree"])
        assert len(trash_paths(f"{restorer}/home")) == len(before)
        assert "\x1b" not in cairn("trash", "list", f"{restorer}/home")
        cairn("trash", "restore", f"{restorer}/home/tree")
        for mount in (one, two):
            assert_tree(f"{mount}/home/tree", before, directory_times=False)
        assert trash_paths(f"{one}/home") == []
    assert "kept for 2d" in cairn("trash", "get", f"{one}/home/tree/a/deep")

    # A part of a removed tree comes back with its parents, and the rest is merged into them.
    run(["rm", "-rf", f"{one}/home/tree"])
    cairn("trash", "restore", f"{one}/home", "tree/a/deep/")
    assert os.listdir(f"{two}/home/tree") == ["a"] and os.listdir(f"{two}/home/tree/a") == ["deep"]
    cairn("trash", "restore", f"{one}/home")
    assert_tree(f"{two}/home/tree", before, directory_times=False)

    run(["rm", "-rf", f"{one}/home/tree"])
    assert_consistent(cluster)
    assert f"deleted {len(before)} entries" in cairn("trash", "empty", f"{two}/home")
    assert trash_paths(f"{one}/home") == []
    assert_consistent(cluster)


def a_restore_continues_in_the_restored_directory(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    top = make_directory(f"{mount}/top")
    make_directory(f"{top}/sub")
    for name in ("old", "a", "b", "sub/c", "sub/d"):
        write(f"{top}/{name}")
    os.unlink(f"{top}/old")
    for _ in range(2):
        run(["rm", "-r", top])
        for name in ("a", "b", "sub/c"):
            cairn("trash", "restore", f"{top}/{name}")
        assert trash_paths(top) == ["old", "sub/d"]
        assert "1 older entry stays" in cairn("trash", "restore", top)
        assert sorted(os.listdir(top)) == ["a", "b", "sub"] and sorted(os.listdir(f"{top}/sub")) == ["c", "d"]
    cairn("trash", "restore", top, "--all")
    assert os.path.exists(f"{top}/old")

    # Directories outlast the entries below them, even if their own time is shorter.
    cairn("trash", "set", f"{top}/sub", "2d")
    for time in ("1h", "0"):
        cairn("trash", "set", mount, time)
        run(["rm", "-r", top])
        left_ms = {entry["path"]: entry["left_ms"] for entry in cairn_json("trash", "list", top)["entries"]}
        assert left_ms["top"] > 86_400_000, left_ms
        cairn("trash", "restore", top)
        assert sorted(os.listdir(f"{top}/sub")) == ["c", "d"]
    assert_consistent(cluster)


@three_masters
def versions_of_one_path(cluster):
    one, two = start(cluster, 2)
    home = make_directory(f"{one}/home")
    cairn("trash", "set", home, "1h")
    for version in (b"first", b"second", b"third"):  # as an editor saves, without fsync
        write(f"{home}/new", version)
        os.rename(f"{home}/new", f"{home}/notes")
    entries = cairn_json("trash", "list", f"{two}/home")["entries"]
    assert [(entry["path"], entry["size_bytes"], entry["removed_by"]) for entry in entries] == [("notes", 5, 0), ("notes", 6, 0)], entries
    refused("--keep-both", "trash", "restore", home)
    assert read(f"{home}/notes") == b"third"
    cairn("trash", "restore", "notes", "--keep-both", cwd=home)
    cairn("trash", "restore", home, "--id", str(entries[0]["id"]), "--to", f"{one}/found/here")
    assert read(f"{two}/home/notes.restored") == b"second" and read(f"{two}/found/here/notes") == b"first"

    # Data that was written just before the removal, or after it, is kept.
    write(f"{home}/fresh", b"f" * (2 * MIB))
    os.unlink(f"{home}/fresh")
    with open(f"{home}/open", "wb") as f:
        f.write(b"before ")
        f.flush()
        os.unlink(f"{two}/home/open")
        f.write(b"after")
    assert trash_paths(home, "--since", "1h") == ["fresh", "open"] and trash_paths(home, "--before", "1h") == []
    cairn("trash", "restore", f"{two}/home", f"{two}/home/fresh", "./open")
    assert read(f"{two}/home/fresh") == b"f" * (2 * MIB) and read(f"{two}/home/open") == b"before after"

    # A symbolic link in the place of a removed directory is not followed.
    write(make_directory(f"{home}/sub") + "/file")
    shutil.rmtree(f"{home}/sub")
    os.symlink("../found", f"{home}/sub")
    refused("sub exists", "trash", "restore", home, "sub")
    assert os.listdir(f"{one}/found") == ["here"]

    write(f"{home}/.snapshots")
    os.unlink(f"{home}/.snapshots")
    cairn("snapshot", "create", home)
    refused(".snapshots exists", "trash", "restore", home, ".snapshots")


@three_masters
def a_directory_that_was_just_moved_in_has_the_trash(cluster):
    one, two = start(cluster, 2)
    cairn("trash", "set", make_directory(f"{one}/home"), "1d")
    for name, mover in enumerate((one, two)):
        write(make_directory(f"{one}/{name}") + "/temporary")
        os.unlink(f"{one}/{name}/temporary")  # the mount learns that the trash is off here
        os.rename(f"{mover}/{name}", f"{mover}/home/{name}")
        write(f"{one}/home/{name}/file")
        os.unlink(f"{one}/home/{name}/file")
    cairn("trash", "restore", f"{one}/home")
    assert read(f"{two}/home/0/file") == read(f"{two}/home/1/file") == b"data"


@three_masters
def hard_links_come_back_as_links(cluster):
    one, two = start(cluster, 2)
    cairn("trash", "set", one, "1d")
    top = make_directory(f"{one}/top")
    directories = [make_directory(f"{top}/{name}") for name in "abc"]
    for number in range(20):  # the first ten also have a name that stays
        write(f"{top}/{number}", bytes([number]))
        for directory in [*directories, one] if number < 10 else directories:
            os.link(f"{top}/{number}", f"{directory}/{number}")
    inodes = [os.stat(f"{top}/{number}").st_ino for number in range(20)]
    run(["rm", "-r", top])
    assert os.stat(f"{two}/0").st_nlink == 1
    assert sum(entry["hard_link"] for entry in cairn_json("trash", "list", one)["entries"]) == 70
    assert "restored 20 files" in cairn("trash", "restore", one, "top/b")
    assert "restored 60 files" in cairn("trash", "restore", top)
    for _ in range(2):
        for number, inode in enumerate(inodes):
            for path in (f"{mount}/top/{name}/{number}" for mount in (one, two) for name in ".abc"):
                assert (os.stat(path).st_ino, os.stat(path).st_nlink, read(path)) == (inode, 5 if number < 10 else 4, bytes([number]))
        assert trash_paths(one) == []
        run(["rm", "-r", top])
        assert_consistent(cluster)
        cairn("trash", "restore", top)


def two_versions_of_a_database_are_not_mixed(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    for name in ("removed/sub/db", "removed/log", "emptied/db", "emptied/db-wal"):
        os.makedirs(os.path.dirname(f"{mount}/{name}"), exist_ok=True)
        write(f"{mount}/{name}")
    run(["rm", "-r", "removed", "emptied/db", "emptied/db-wal"], cwd=mount)
    write(make_directory(f"{mount}/removed/sub") + "/db", b"new")
    write(f"{mount}/emptied/db", b"new")
    refused(f"cairn trash list {mount} removed", "trash", "restore", f"{mount}/removed")
    assert "restored 0 files" in refused("--keep-both", "trash", "restore", mount)
    cairn("trash", "restore", mount, "--keep-both")
    assert {name: sorted(os.listdir(f"{mount}/{name}")) for name in os.listdir(mount)} == {
        "removed": ["sub"], "removed.restored": ["log", "sub"], "emptied": ["db", "db.restored", "db.restored-wal"]}


def commit_rows(path, mode):
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute(f"pragma journal_mode={mode}")
        db.execute("create table t(x)")
        for row in range(3):
            db.execute("insert into t values(?)", (row,))


def assert_rows(path):
    assert run(["sqlite3", path, "pragma integrity_check; select count(*) from t"]).stdout.split() == ["ok", "3"]


def a_directory_returns_as_it_was_when_its_removal_began(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    for name, remove in (("by rm", lambda path: run(["rm", "-rf", path])), ("by the writer", shutil.rmtree)):
        project = make_directory(f"{mount}/{name}")
        run(["git", "init", "-q", project])
        for text in (b"first", b"second"):  # as vim saves
            write(f"{project}/.notes.swp")
            if os.path.exists(f"{project}/notes"):
                os.rename(f"{project}/notes", f"{project}/notes~")
            write(f"{project}/notes", text)
            run(["git", "-C", project, "add", "notes"])
            run(["git", "-C", project, "-c", "user.name=a", "-c", "user.email=a@localhost", "commit", "-qm", "notes"])
            os.unlink(f"{project}/.notes.swp")
        os.unlink(f"{project}/notes~")
        run(["git", "-C", project, "gc", "-q"])
        commit_rows(f"{project}/wal.db", "wal")
        commit_rows(f"{project}/journal.db", "delete")
        before = describe(project, directory_times=False)
        remove(project)
        assert "older entries stay" in cairn("trash", "restore", project)
        assert_tree(project, before, directory_times=False)
        refused("--all restores", "trash", "restore", mount, name, "--since", "1h")
        assert_rows(f"{project}/wal.db")
        assert_rows(f"{project}/journal.db")
        run(["git", "-C", project, "fsck", "--strict"])

    cairn("trash", "restore", mount, "by rm/notes~")
    assert read(f"{mount}/by rm/notes~") == b"first"
    cairn("trash", "restore", mount, "by rm", "--all", "--to", f"{mount}/all")
    assert {".notes.swp", "journal.db-journal"} <= set(os.listdir(f"{mount}/all/by rm"))
    assert_consistent(cluster)


def journals_stay_in_the_trash_of_an_existing_directory(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    for mode in ("delete", "wal"):
        commit_rows(f"{mount}/{mode}.db", mode)
    run(["rm", f"{mount}/delete.db", f"{mount}/wal.db"])
    cairn("trash", "restore", mount)
    assert sorted(os.listdir(mount)) == ["delete.db", "wal.db"]
    for mode in ("delete", "wal"):
        assert_rows(f"{mount}/{mode}.db")


def git_works_after_its_clean_is_undone(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    commit = ["git", "-C", mount, "-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "--allow-empty", "-m", "text"]
    run(["git", "init", mount])
    run(commit)
    write(f"{mount}/work")
    write(f"{mount}/empty", b"")
    run(["git", "-C", mount, "clean", "-f"])
    refused("exists", "trash", "restore", mount)  # earlier versions of git's own files
    refused("no version of this file", "trash", "restore", f"{mount}/work")
    assert sorted(os.listdir(mount)) == [".git", "empty", "work"]
    run(commit)


def a_closed_directory_stays_closed(cluster):
    (mount,) = start(cluster)
    team = make_directory(f"{mount}/team", mode=0o777)
    cairn("trash", "set", team, "1d")
    secret = make_directory(f"{team}/secret", BOB, 0o2770)
    os.chown(secret, BOB, ALICE)
    write(f"{secret}/of alice", uid=ALICE)
    run(["rm", "-r", secret])
    refused("only its owner or root", "trash", "restore", secret, uid=ALICE)
    assert os.listdir(team) == []
    assert "1 file of other users" in cairn("trash", "restore", secret, uid=BOB)
    assert "other users" not in cairn("trash", "restore", team, "secret", uid=ALICE)
    found = os.stat(secret)
    assert (found.st_uid, found.st_mode & 0o7777, os.listdir(secret)) == (BOB, 0o2770, ["of alice"])

    # Without the directory's entry, its mode is unknown.
    run(["rm", "-r", secret])
    (directory,) = (entry["id"] for entry in cairn_json("trash", "list", team)["entries"] if entry["directory"])
    cairn("trash", "empty", team, "--id", str(directory))
    cairn("trash", "restore", team)
    assert os.stat(f"{team}/lost-{directory}").st_mode & 0o777 == 0o700


def a_closed_directory_returns_with_its_acls(cluster):
    """Only its ACL admits Alice and keeps the outsider out. A new directory in its place would admit both."""
    (mount,) = start(cluster)
    outsider = 1002
    team = make_directory(f"{mount}/team", mode=0o777)
    cairn("trash", "set", team, "1d")
    secret = make_directory(f"{team}/secret", BOB, 0o2775)
    make_directory(f"{secret}/without acl", BOB)
    run(["setfacl", "-m", f"u:{ALICE}:rwx,u:{outsider}:-,d:u:{ALICE}:rw,d:o::-", secret])
    run(["setfacl", "-m", f"d:u:{outsider}:rwx", team])
    write(f"{secret}/of alice", uid=ALICE)
    write(f"{secret}/without acl/of bob", uid=BOB)
    os.chmod(f"{secret}/without acl/of bob", 0o644)
    before = describe(secret, directory_times=False)
    for restorer in (0, BOB):
        run(["rm", "-r", secret])
        attempt("trash", "restore", f"{secret}/of alice", uid=ALICE)
        assert os.listdir(team) == [], "only the owner can give the directory its ACLs"
        cairn("trash", "restore", f"{secret}/without acl/of bob", uid=restorer)  # with its parents
        cairn("trash", "restore", f"{secret}/of alice", uid=ALICE)
        assert_tree(secret, before, directory_times=False)
        as_user(ALICE, "cat", f"{secret}/without acl/of bob")
        assert as_user(outsider, "cat", f"{secret}/without acl/of bob", check=False).returncode == 1


def an_owner_restores_read_only_directories(cluster):
    (mount,) = start(cluster)
    home = make_directory(f"{mount}/alice", ALICE)
    cairn("trash", "set", home, "1d")
    as_user(ALICE, "sh", "-c", "mkdir -p modules/a/b && echo text > modules/a/b/file && chmod -R a-w modules", cwd=home)
    before = describe(f"{home}/modules", directory_times=False)
    run(["rm", "-r", f"{home}/modules"])
    cairn("trash", "restore", f"{home}/modules", uid=ALICE)
    assert_tree(f"{home}/modules", before, directory_times=False)


@three_masters
def owners_see_only_their_files(cluster):
    (mount,) = start(cluster)
    shared = make_directory(f"{mount}/shared", mode=0o777)
    refused("shared", "trash", "set", shared, "1d", uid=ALICE)
    cairn("trash", "set", make_directory(f"{mount}/alice", ALICE), "1d", uid=ALICE)
    cairn("trash", "set", shared, "1d")
    write(f"{shared}/of alice", uid=ALICE)
    write(f"{shared}/of bob", uid=BOB)
    as_user(BOB, "rm", "-f", f"{shared}/of alice", f"{shared}/of bob")
    (entry,) = cairn_json("trash", "list", shared, uid=ALICE)["entries"]
    assert (entry["path"], entry["owner"], entry["removed_by"]) == ("of alice", ALICE, BOB), entry
    refused("shows you no entry with the id", "trash", "restore", shared, "--id", str(entry["id"]), uid=BOB)
    hint = "1 file of other users"
    assert hint in cairn("trash", "list", shared, uid=BOB) and hint in cairn("trash", "empty", shared, uid=BOB)
    assert trash_paths(shared) == ["of alice"]
    # Bob has removed her file, so he learns that it exists. Carol learns only that she does not see everything.
    for uid, text in ((BOB, hint), (BOB + 1, "only their own files")):
        for words in (["list", shared], ["list", shared, "--since", "1h"], ["restore", shared], ["restore", shared, "lost"], ["restore", f"{shared}/lost"]):
            printed = attempt("trash", *words, uid=uid).stdout
            assert text in printed and not re.search("of alice|is empty|not in the trash|has nothing", printed), printed
    for uid, sight in ((0, (True, 0)), (BOB, (False, 1)), (BOB + 1, (False, 0))):
        listed = cairn_json("trash", "list", shared, uid=uid)
        assert (listed["all_users"], listed["hidden_files"]) == sight, listed
    assert "noadmin" in cairn("trash", "list", cluster.mount("limited", "noadmin") + "/shared")
    refused("ermission denied", "trash", "list", make_directory(f"{mount}/private", mode=0o700) + "/below", uid=BOB)
    refused("not restored", "trash", "restore", shared, "--to", make_directory(f"{mount}/closed"), uid=ALICE)
    cairn("trash", "restore", shared, uid=ALICE)
    assert os.listdir(shared) == ["of alice"]


def entries_expire_and_count_as_free(cluster):
    cluster.configure({"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": {"reserve": '"24MiB"'}}})
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "300m")
    (mount,) = start(cluster)

    def free_mib():
        space = os.statvfs(mount)
        return space.f_bavail * space.f_frsize / MIB

    for name, time in (("long", "1d"), ("short", "2s"), ("long/off", "0")):
        cairn("trash", "set", make_directory(f"{mount}/{name}"), time)
    empty = free_mib()
    write(f"{mount}/long/large", os.urandom(40 * MIB))
    cairn("sync", mount)
    wait_for("df to show the file", lambda: free_mib() < empty - 35)
    write(f"{mount}/long/off/file")
    for path in ("long/large", "long/off/file"):
        os.unlink(f"{mount}/{path}")
    assert trash_paths(mount) == ["long/large"]

    def listed_after_removal():
        write(f"{mount}/short/file")
        os.unlink(f"{mount}/short/file")
        return trash_paths(mount) == ["long/large", "short/file"]

    wait_for("an entry that is listed before it expires", listed_after_removal)
    wait_for("df to count the trash as free", lambda: abs(free_mib() - empty) < 8)
    wait_for("the entry to expire", lambda: trash_paths(mount) == ["long/large"])

    cairn("trash", "restore", f"{mount}/long/large")
    cairn("snapshot", "create", mount)
    os.unlink(f"{mount}/long/large")
    assert trash_paths(mount) == ["long/large"]
    wait_for("df to count what the snapshot keeps", lambda: free_mib() < empty - 35)


def an_open_file_counts_with_its_present_size(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    cairn("usage", "on", mount)
    with open(f"{mount}/log", "wb") as log:
        os.unlink(log.name)
        log.write(os.urandom(MIB))
    cairn("sync", mount)
    assert cairn_json("du", mount)["trash_bytes"] == MIB
    assert_consistent(cluster)


def administrators_limit_the_time(cluster):
    (mount,) = start(cluster)
    home = make_directory(f"{mount}/alice", ALICE)
    cairn("trash", "set", home, "1y", uid=ALICE)
    assert "limited to 2d" in cairn("trash", "limit", mount, "2d")
    refused("only root", "trash", "limit", home, "1y", uid=ALICE)
    refused("limited to 2d", "trash", "set", home, "3d", uid=ALICE)
    write(f"{home}/file")
    os.unlink(f"{home}/file")
    (entry,) = cairn_json("trash", "list", home)["entries"]
    assert entry["left_ms"] <= cairn_json("trash", "get", home)["trash_limit_ms"] == 2 * 86_400_000
    cairn("trash", "limit", home, "5d")
    os.rmdir(home)
    cairn("trash", "restore", home)
    assert "kept for 5d" in cairn("trash", "get", home)
    assert "limited to 2d" in cairn("trash", "limit", home, "off")
    assert "no limit" in cairn("trash", "limit", mount, "off")
    assert cairn_json("trash", "get", home)["trash_ms"] > 300 * 86_400_000


def a_restore_names_what_it_has_missed(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    run(["sh", "-ec", "mkdir d; cd d; echo 1 >f; mv f f~; echo 2 >f; rm f~"], cwd=mount)  # as Vim saves
    refused("d/f~", "trash", "restore", f"{mount}/d/f")
    number = os.stat(f"{mount}/d").st_ino
    shutil.rmtree(f"{mount}/d")
    assert "name its path" in cairn("trash", "restore", mount, "--id", str(number))


def only_the_named_entries_are_deleted(cluster):
    (mount,) = start(cluster)
    cairn("trash", "set", mount, "1d")
    for name in ("id", "[id]", "[]", "++"):
        write(f"{mount}/{name}")
        os.unlink(f"{mount}/{name}")
        if name != "id":
            cairn("trash", "empty", mount, name)
        assert trash_paths(mount) == ["id"], name

    build = make_directory(f"{mount}/build")
    refused("absolute path", "trash", "empty", mount, ".", cwd=build)
    write(f"{build}/id")
    os.unlink(f"{build}/id")
    refused("absolute path", "trash", "empty", mount, "id", cwd=build)
    cairn("trash", "empty", ".", "id", cwd=build)
    assert trash_paths(mount) == ["id"]


if __name__ == "__main__":
    main([a_removed_tree_comes_back, versions_of_one_path, hard_links_come_back_as_links, a_directory_that_was_just_moved_in_has_the_trash,
          a_directory_returns_as_it_was_when_its_removal_began, two_versions_of_a_database_are_not_mixed,
          journals_stay_in_the_trash_of_an_existing_directory, a_closed_directory_stays_closed, owners_see_only_their_files,
          entries_expire_and_count_as_free, an_open_file_counts_with_its_present_size, administrators_limit_the_time,
          git_works_after_its_clean_is_undone, an_owner_restores_read_only_directories,
          a_restore_continues_in_the_restored_directory, a_closed_directory_returns_with_its_acls, only_the_named_entries_are_deleted,
          a_restore_names_what_it_has_missed])
