"""cairn snapshot and cairn clone -r: snapshots equal the tree of one instant on every mount, and can be compared and
restored.

    snapshot_test.py [NAME...]      some tests run only by name: see the end of the file
"""

import errno
import fcntl
import itertools
import os
import signal
import subprocess
import time

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for, wait_for_data
from support.guests import Guests, close, exports
from support.tree_tools import (ALICE, BOB, MIB, STAFF, as_user, assert_consistent, assert_tree, cairn, cairn_json, describe, fails, make_directory,
                                make_varied_tree, read, refused, repeating, snapshot_names, start, tmpfs_on, trash_paths, write)


def change_everything(tree):
    with open(f"{tree}/large", "r+b") as f:
        f.write(b"changed")
    os.truncate(f"{tree}/sparse", 5)
    os.setxattr(f"{tree}/a", "user.colour", b"red")
    os.setxattr(tree, "user.new", b"new")
    os.chown(tree, BOB, BOB)
    os.chmod(tree, 0o777)
    os.rename(f"{tree}/a/deep", f"{tree}/moved")
    run(["rm", "-rf", f"{tree}/with space", f"{tree}/link"])
    write(f"{tree}/new")


@three_masters
def a_snapshot_keeps_everything(cluster):
    one, two = start(cluster, 2)
    tree, kept = f"{one}/tree", f"{two}/tree/.snapshots/first"
    make_varied_tree(tree, 20)
    before = describe(tree)
    assert not os.path.exists(f"{two}/tree/.snapshots")
    assert cairn("snapshot", "create", f"{tree}/", "first") == f"{tree}/.snapshots/first\n"
    run(["diff", "-r", "--exclude=fifo", tree, kept])
    change_everything(tree)
    after = describe(tree)
    second = cairn("snapshot", "create", f"{two}/tree").strip()
    assert_tree(kept, before)
    assert_tree(f"{tree}/.snapshots/first", before)
    assert_tree(second, after)
    assert ".snapshots" not in os.listdir(tree)
    assert sorted(os.listdir(f"{tree}/.snapshots")) == sorted(snapshot_names(tree)) == [os.path.basename(second), "first"]
    entries = [entry for top in (tree, f"{two}/tree/.snapshots", kept, second) for entry in os.scandir(top) if entry.is_dir(follow_symlinks=False)]
    assert all(entry.inode() == entry.stat().st_ino < 2**53 for entry in entries), "JavaScript would round them"
    assert len({entry.inode() for entry in entries}) == len(entries)
    cairn("info", f"{kept}/large")
    assert os.stat(f"{kept}/sparse").st_blocks < 100
    assert "Permission denied" in as_user(BOB, "cat", f"{kept}/large", check=False).stdout  # the mode of that instant

    run(["cp", "-a", kept, f"{two}/copied"])
    run(["rsync", "-aHAXS", "--modify-window=-1", f"{kept}/", f"{two}/synced"])  # compares nanoseconds, too
    assert_tree(f"{one}/copied", before)
    assert_tree(f"{one}/synced", before)

    file = f"{kept}/large"
    for change in (lambda: open(file, "r+b"), lambda: write(f"{kept}/new"), lambda: os.unlink(file), lambda: os.mkdir(f"{kept}/new"),
                   lambda: os.rmdir(f"{kept}/empty"), lambda: os.chmod(file, 0), lambda: os.truncate(file, 0), lambda: os.utime(file),
                   lambda: os.setxattr(file, "user.new", b""), lambda: os.rename(file, f"{two}/out"), lambda: os.symlink("x", f"{kept}/new"),
                   lambda: os.rename(f"{two}/copied", f"{kept}/in"), lambda: os.mkdir(f"{two}/tree/.snapshots/new"), lambda: os.rmdir(kept)):
        with fails(errno.EROFS):
            change()

    run(["find", tree, "-mindepth", "1", "-delete"])
    with fails(errno.EBUSY):
        os.rmdir(tree)
    cairn("snapshot", "delete", second)
    assert_tree(kept, before)
    assert_consistent(cluster)
    cairn("snapshot", "delete", tree, "first")
    assert not os.path.exists(kept) and not os.path.exists(f"{two}/tree/.snapshots")
    os.rmdir(tree)
    assert_tree(f"{one}/copied", before)
    assert_consistent(cluster)


def a_snapshot_follows_a_lower_goal_and_the_command_says_so(cluster):
    mnt, = start(cluster)
    write(f"{mnt}/f")
    assert "snapshots" not in cairn("goal", "set", f"{mnt}/f", "3")
    kept = cairn("snapshot", "create", mnt).strip()
    assert "snapshots share" in cairn("goal", "set", f"{mnt}/f", "2")
    wait_for("two copies in the snapshot", lambda: len(cairn_json("info", f"{kept}/f")["chunks"][0]["replicas"]) == 2)


def diff_names_each_change(cluster):
    (mount,) = start(cluster)
    tree = f"{mount}/tree"
    make_directory(f"{tree}/directory")
    for name in ("same", "written", "removed", "renamed", "saved", "private", "directory/inside"):
        write(f"{tree}/{name}")
    cairn("snapshot", "create", tree, "a")
    assert cairn("snapshot", "diff", tree, "a") == ""
    write(f"{tree}/written", b"more")
    write(f"{tree}/added")
    write(f"{tree}/temporary")
    os.rename(f"{tree}/temporary", f"{tree}/saved")
    os.unlink(f"{tree}/removed")
    os.rename(f"{tree}/directory", f"{tree}/moved")
    os.rename(f"{tree}/renamed", f"{tree}/moved/new name")
    os.chmod(f"{tree}/private", 0o600)
    cairn("snapshot", "create", tree, "b")
    expected = ["added       added", "renamed     directory/ -> moved/", "renamed     renamed -> moved/new name", "attributes  private",
                "removed     removed", "replaced    saved", "modified    written"]
    for newer in (["b"], []):
        found = cairn("snapshot", "diff", tree, "a", *newer).splitlines()
        assert found == expected, found
    changes = cairn_json("snapshot", "diff", tree, "b", "a")["changes"]
    assert {"change": "renamed", "path": "directory", "old_path": "moved", "directory": True} in changes, changes

    # The name of a moved directory is used again, and other changes hide those of extended attributes.
    os.rename(f"{tree}/moved", f"{tree}/old")
    os.renames(f"{tree}/old/inside", f"{tree}/moved/inside")
    os.unlink(f"{tree}/old/new name")
    write(f"{tree}/moved/new name")
    for path in (tree, f"{tree}/old"):
        os.setxattr(path, "user.new", b"")
    found = cairn("snapshot", "diff", tree, "b").splitlines()
    assert found == ["attributes  ./", "added       moved/", "renamed     moved/inside -> moved/inside", "removed     moved/new name",
                     "added       moved/new name", "renamed     moved/ -> old/", "attributes  old/"], found


@three_masters
def clones_and_restores_equal_the_original(cluster):
    one, two = start(cluster, 2)
    tree, kept = f"{one}/tree", f"{one}/tree/.snapshots/good"
    make_varied_tree(tree, 20)
    os.setxattr(f"{tree}/link", "trusted.label", b"kept", follow_symlinks=False)
    cairn("trash", "set", tree, "1d")
    before, inode = describe(tree), os.stat(tree).st_ino
    cairn("clone", "-r", tree, f"{one}/clone/")
    cairn("clone", "-r", f"{two}/clone", f"{two}/clone of clone")
    cairn("snapshot", "create", tree, "good")
    change_everything(f"{two}/clone")
    assert_tree(tree, before)
    change_everything(tree)
    after = describe(tree)
    assert_tree(f"{one}/clone of clone", before)
    cairn("snapshot", "restore", kept, f"{one}/copy")
    assert_tree(f"{two}/copy", before)

    trash = trash_paths(tree)
    assert f"{one}/tree.before-good" in cairn("snapshot", "restore", f"{kept}/")
    assert_tree(f"{two}/tree", before)
    found = describe(f"{two}/tree.before-good")
    found[""]["mtime"] = after[""]["mtime"]
    assert found == after
    assert os.stat(tree).st_ino == inode and snapshot_names(tree) == ["good"] and len(trash_paths(tree)) <= len(trash)

    # Parts: a file that has changed, and a link, a FIFO and a directory that are missing.
    write(f"{tree}/sparse", b"newer")
    run(["rm", "-rf", f"{tree}/link", f"{tree}/fifo", f"{tree}/with space"])
    for name in ("sparse", "link", "fifo", "with space"):
        cairn("snapshot", "restore", f".snapshots/good/{name}", cwd=tree)
    assert os.getxattr(f"{tree}/link", "trusted.label", follow_symlinks=False) == b"kept"
    assert read(f"{tree}/sparse.before-good") == b"newer"
    os.unlink(f"{tree}/sparse.before-good")
    os.utime(tree, ns=(0, before[""]["mtime"]))
    assert_tree(f"{two}/tree", before)

    # The previous content cannot leave a tree with a quota, or the mount.
    cairn("quota", "set", tree, "--bytes", "1T")
    assert f"{tree}/.before-good" in cairn("snapshot", "restore", kept)
    cairn("snapshot", "create", one, "all")
    write(f"{one}/late")
    assert f"{one}/.before-all" in cairn("snapshot", "restore", f"{one}/.snapshots/all")
    assert os.path.exists(f"{two}/.before-all/late") and not os.path.exists(f"{two}/late")
    assert_tree(f"{two}/copy", before)
    assert_consistent(cluster)


def an_interrupted_restore_loses_nothing(cluster):
    (mount,) = start(cluster)
    tree = make_directory(f"{mount}/tree")
    for i in range(600):
        write(f"{tree}/old{i}", b"")
    before = describe(tree)
    cairn("snapshot", "create", tree, "s")
    for i in range(600):
        os.rename(f"{tree}/old{i}", f"{tree}/new{i}")
    with subprocess.Popen([CAIRN, "snapshot", "restore", f"{tree}/.snapshots/s"], stdout=subprocess.DEVNULL) as restore:
        while restore.poll() is None and os.path.exists(f"{tree}/new0"):
            pass
        restore.kill()
    cairn("snapshot", "restore", f"{tree}/.snapshots/s")
    assert_tree(tree, before)
    assert sum(name.startswith("new") for _, _, names in os.walk(mount) for name in names) == 600


def shortened_names_keep_whole_characters(cluster):
    (mount,) = start(cluster)
    tree, name = make_directory(f"{mount}/tree"), "xx" + "\u20ac" * 84
    cairn("trash", "set", tree, "1d")
    write(f"{tree}/{name}")
    cairn("snapshot", "create", tree, name)
    os.unlink(f"{tree}/{name}")
    write(f"{tree}/{name}")
    cairn("trash", "restore", tree, "--keep-both", "--all")
    cairn("snapshot", "restore", f"{tree}/.snapshots/{name}/{name}")
    assert len([found.decode() for found in os.listdir(tree.encode())]) == 3


@three_masters
def a_rollback_is_not_alone(cluster):
    one, two = start(cluster, 2)
    tree, names = make_directory(f"{one}/tree"), {str(i) for i in range(40)}
    for name in names:
        os.mkdir(f"{tree}/{name}")
    with open(f"{two}/tree/.restoring.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        kept = cairn("snapshot", "create", tree).strip()
        refused("another command", "snapshot", "restore", kept)
        fcntl.flock(lock, fcntl.LOCK_UN)
    cairn("claim", "take", f"{two}/tree/1")
    refused("claims or mirrors of 1 ", "snapshot", "restore", kept)
    with repeating(lambda: run(["mkdir", "-p", f"{two}/tree/0"], check=False)):
        assert "claim or mirror of 1," in cairn("snapshot", "restore", kept, "--force")
    assert set(os.listdir(tree)) == names
    cairn("quota", "set", tree, "--files", "50")  # too few for both versions
    cairn("snapshot", "restore", kept)
    refused("raise the limit", "snapshot", "restore", kept)


def a_rollback_keeps_the_settings_below(cluster):
    (mount,) = start(cluster)
    home, outside = f"{mount}/home", make_directory(f"{mount}/outside")
    alice = make_directory(f"{home}/staff/alice", ALICE)
    others = [make_directory(f"{home}/{i}") for i in range(25)]  # more than one page of the masters' list
    write(f"{alice}/file", bytes(700))
    os.symlink(outside, f"{home}/later")
    cairn("snapshot", "create", home, "s")
    os.unlink(f"{home}/later")
    for directory in (alice, make_directory(f"{home}/later"), *others):
        cairn("trash", "set", directory, "7d")
    cairn("quota", "set", alice, "--bytes", "1000")
    cairn("snapshot", "allow", alice)
    assert "the next at 20" in cairn("snapshot", "schedule", alice, "--every", "50y", uid=ALICE)
    cairn("snapshot", "create", alice, "own")

    def roll_back():
        output = cairn("snapshot", "restore", f"{home}/.snapshots/s")
        assert "7d" in cairn("trash", "get", alice).replace(mount, "")
        assert cairn_json("snapshot", "schedule", alice, "--keep", "all", uid=ALICE)["schedule"]
        assert cairn_json("du", alice)["bytes"] == 700
        with fails(errno.EDQUOT):
            write(f"{alice}/more", bytes(301))
        return output

    output = roll_back()
    assert "snapshots of staff/alice" in output and "settings of later" in output, output
    assert [path for path in (outside, *others) if "7d" in cairn("trash", "get", path).replace(mount, "")] == others
    assert "no schedule" in cairn("snapshot", "schedule", f"{home}.before-s/staff/alice")
    os.renames(f"{home}/staff", f"{home}/.restoring-t/staff")  # as after an interrupted rollback to another snapshot
    cairn("snapshot", "schedule", make_directory(f"{home}/.before-t/staff/alice"), "--every", "50y")
    assert "not in the snapshot" not in roll_back()
    for leftover in (".restoring-t", ".before-t"):
        assert "no schedule" in cairn("snapshot", "schedule", f"{home}.before-s-2/{leftover}/staff/alice")
    assert_consistent(cluster)


def a_rollback_moves_no_export_or_mountpoint_aside(cluster):
    (mount,) = start(cluster)
    tree, inner = f"{mount}/my tree", make_directory(f"{mount}/my tree/a/inner")
    cairn("trash", "set", tree, "1d")
    kept = cairn("snapshot", "create", tree).strip()
    with tmpfs_on(inner):
        refused("inner is a mountpoint", "snapshot", "restore", kept)
    exports(cluster, "add", "/my tree/a/inner", "--client", "laptop", "--read-only")
    before = describe(mount)
    refused("mirrors of a/inner ", "snapshot", "restore", kept)
    assert_tree(mount, before)
    write(f"{inner}/new")
    assert f"{inner}/.before-" in cairn("snapshot", "restore", f"{kept}/a/inner")
    run(["rm", "-r", inner])  # its export has ended
    assert "mount them again" in cairn("snapshot", "restore", kept)

    os.symlink("a", f"{tree}/db")
    link = cairn("snapshot", "create", tree, "link").strip() + "/db"
    os.unlink(f"{tree}/db")
    for claimed in (make_directory(f"{tree}/db/data"), f"{tree}/db"):
        cairn("claim", "release", f"{tree}/db/data")
        cairn("claim", "take", claimed)
        refused("is now a directory", "snapshot", "restore", link)
    cairn("snapshot", "restore", link, "--force")


def a_refused_rollback_leaves_nothing(cluster):
    (mount,) = start(cluster)
    home = make_directory(f"{mount}/alice", ALICE)
    make_directory(f"{home}/own", ALICE)
    cairn("snapshot", "allow", home)
    cairn("snapshot", "create", home, "without")
    write(make_directory(f"{home}/of root") + "/file")
    cairn("snapshot", "create", home, "with")

    def assert_refused(text, name):
        before = describe(home)
        output = refused(text, "snapshot", "restore", f"{home}/.snapshots/{name}", uid=ALICE)
        assert_tree(home, before)
        assert "ask root" in output, output

    assert_refused("of root", "without")
    run(["rm", "-r", f"{home}/of root"])
    assert_refused("of root", "with")
    cairn("trash", "set", f"{home}/own", "1d", uid=ALICE)
    cairn("usage", "on", f"{home}/own")
    assert "tracked usage of own" in cairn("snapshot", "restore", f"{home}/.snapshots/without", uid=ALICE)
    cairn("trash", "limit", f"{home}/own", "2d")
    assert_refused("settings of own", "without")
    cairn("snapshot", "restore", f"{home}/.snapshots/without")
    assert "limited to 2d" in cairn("trash", "get", f"{home}/own")
    cairn("trash", "limit", f"{home}/own", "off")
    cairn("quota", "set", f"{home}/own", "--files", "5")
    assert_refused("settings of own", "without")

    # The owner's quota is too small for both versions.
    team = make_directory(f"{mount}/team", BOB, 0o777)
    for name in "abc":
        write(f"{team}/{name}", uid=BOB)
        os.chown(f"{team}/{name}", BOB, STAFF)
    before = describe(team)
    kept = cairn("snapshot", "create", team).strip()
    cairn("quota", "set", mount, "--user", str(BOB), "--files", "7")
    cairn("snapshot", "restore", kept)
    refused("raise the limit", "snapshot", "restore", kept)
    assert_tree(team, {**before, "": describe(team)[""]})
    cairn("snapshot", "restore", f"{kept}/a", uid=ALICE, groups=[STAFF])
    assert os.stat(f"{team}/a").st_gid == STAFF


@three_masters
def a_snapshot_is_one_instant(cluster):
    """A writer alternates between three mounts, without fsync. Each snapshot must have a prefix of its steps."""
    mounts = start(cluster, 3)
    tree = f"{mounts[0]}/tree"
    for i in range(3):
        make_directory(f"{tree}/{i}")
    logs = [open(f"{mount}/tree/{i}/log", "wb", buffering=0) for i, mount in enumerate(mounts)]
    done = [0]

    def step():
        number, i = done[0] // 2, done[0] // 2 % 3
        if done[0] % 2 == 0:
            logs[i].write(b"%7d\n" % number)
        else:
            os.mkdir(f"{mounts[i]}/tree/{i}/{number}")
        done[0] += 1
        time.sleep(0.001)

    bounds = []
    with repeating(step):
        for i in range(6):
            least = done[0]
            cairn("snapshot", "create", f"{mounts[i % 3]}/tree", str(i))
            bounds.append((least, done[0] + 1))
            wait_for("more steps", lambda: done[0] > bounds[-1][1] + 10)
    for log in logs:
        log.close()
    for number, (least, most) in enumerate(bounds):
        top = f"{tree}/.snapshots/{number}"
        steps = sorted([2 * int(line) for i in range(3) for line in read(f"{top}/{i}/log").split()] +
                       [2 * int(name) + 1 for i in range(3) for name in os.listdir(f"{top}/{i}") if name != "log"])
        assert steps == list(range(len(steps))), f"snapshot {number} lacks steps {sorted(set(range(steps[-1])) - set(steps))[:10]}"
        assert least <= len(steps) <= most, f"snapshot {number} has {len(steps)} steps, not {least} to {most}"


@three_masters
def a_schedule_survives_a_failover(cluster):
    (mount,) = start(cluster)
    tree = make_directory(f"{mount}/tree")
    cairn("snapshot", "create", tree, "by hand")
    cairn("snapshot", "schedule", tree, "--every", "1s")
    cairn("snapshot", "schedule", tree, "--keep", "3s:1s")
    assert cairn_json("snapshot", "schedule", tree)["schedule"] == {"every_ms": 1000, "keep": [{"for_ms": 3000, "every_ms": 1000}], "lock_ms": 0}
    first = wait_for("a scheduled snapshot", lambda: snapshot_names(tree)[1:])[0]
    assert first.startswith("auto-"), first
    cluster.kill(wait_for("a leader", cluster.leader))
    write(f"{tree}/after")
    wait_for_data("a snapshot by the new leader", lambda: os.path.exists(f"{tree}/.snapshots/{snapshot_names(tree)[-1]}/after"))
    wait_for("the oldest to be deleted", lambda: first not in snapshot_names(tree))
    assert "no schedule" in cairn("snapshot", "schedule", tree, "--off")
    names = snapshot_names(tree)
    assert names[0] == "by hand" and 2 <= len(names) <= 6, names


def create_while_stopped(cluster, resume):
    """Work on the other mount continues while the snapshot waits."""
    if resume:
        cluster.configure({"master": {"cluster": {"session_time": '"10 min"'}}})
    one, two = start(cluster, 2)
    tree, other = make_directory(f"{one}/tree"), make_directory(f"{one}/work/unknown to the stopped mount")
    write(f"{tree}/confirmed")
    pid = int(cluster.mount_pids(two)["pid"])
    file = open(f"{two}/tree/unwritten", "wb", buffering=0)
    file.write(b"u" * MIB)
    # Started first: closing the inherited file would wait for the stopped mount.
    command = ["sh", "-c", 'echo; read go; exec "$0" snapshot create "$1" s', CAIRN, tree]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as create:
        create.stdout.readline()
        os.kill(pid, signal.SIGSTOP)
        try:
            create.stdin.close()
            numbers = itertools.count()

            def work():
                number = next(numbers)
                os.mkdir(f"{other}/{number}")
                return create.poll() is not None or (resume and number == 15)

            wait_for("the work on the other mount", work)
            assert (create.poll() is None) == resume, "the snapshot must wait for the mount, but only while its session lasts"
        finally:
            os.kill(pid, signal.SIGCONT)
        assert create.wait(PATIENCE) == 0
    assert read(f"{tree}/.snapshots/s/confirmed") == b"data"
    return tree, file


@three_masters
def a_snapshot_waits_for_a_stopped_mount(cluster):
    tree, file = create_while_stopped(cluster, resume=True)
    file.close()
    assert read(f"{tree}/.snapshots/s/unwritten") == b"u" * MIB


@three_masters
def a_stopped_mount_delays_a_snapshot_until_its_session_ends(cluster):
    _, file = create_while_stopped(cluster, resume=False)
    log = cluster.mount_pids(cluster.mounts[1])["log_file"]
    wait_for("the mount to notice its loss", lambda: b"client.write_failed" in read(log))  # close does not wait for 1 MiB
    with fails(errno.EIO):
        file.close()
    assert_consistent(cluster)


@three_masters
def owners_and_exports_limit_access(cluster):
    cluster.tcp = True  # for the guest's certificate
    (mount,) = start(cluster)
    home, secret = make_directory(f"{mount}/home/alice", ALICE), make_directory(f"{mount}/secret")
    as_user(ALICE, "sh", "-c", f"mkdir {home}/work {home}/work/read-only; echo text >{home}/work/file; chmod 555 {home}/work/read-only")
    for words in (["snapshot", "create", home], ["snapshot", "allow", home], ["snapshot", "schedule", home, "--every", "1h"],
                  ["clone", "-r", f"{home}/work", f"{home}/copy"]):
        refused("only root", *words, uid=ALICE)
    cairn("snapshot", "allow", f"{mount}/home")
    cairn("snapshot", "create", f"{home}/work", "mine", uid=ALICE)
    cairn("clone", "-r", f"{home}/work", f"{home}/copy", uid=ALICE)
    cairn("snapshot", "restore", f"{home}/work/.snapshots/mine", uid=ALICE)
    assert_tree(f"{home}/work", describe(f"{home}/copy"))
    refused("owner", "snapshot", "create", home, uid=BOB)
    refused("owner", "snapshot", "delete", f"{home}/work", "mine", uid=BOB)
    refused("secret", "clone", "-r", secret, f"{home}/taken", uid=ALICE)
    cairn("snapshot", "create", home, "of root")
    cairn("snapshot", "schedule", home, "--every", "1d")
    refused("only root may delete", "snapshot", "delete", home, "of root", uid=ALICE)
    refused("only root may change", "snapshot", "schedule", home, "--keep", "1s", uid=ALICE)
    cairn("snapshot", "deny", home)
    refused("only root", "snapshot", "create", home, uid=ALICE)

    write(f"{secret}/file")
    cairn("snapshot", "create", mount, "all")
    exports(cluster, "add", "/home", "--client", "laptop", "--root-squash")
    close(cluster)
    guest = Guests(cluster).mount("laptop")
    assert read(f"{guest}/home/alice/work/.snapshots/mine/file") == b"text\n"
    assert not os.path.exists(f"{guest}/.snapshots/all/secret/file")
    refused("owner or root", "snapshot", "create", f"{guest}/home")
    refused("only root", "quota", "set", f"{guest}/home", "--files", "5")


@three_masters
def the_list_leads_to_the_snapshots_above(cluster):
    cluster.tcp = True
    (mount,) = start(cluster)
    make_directory(f"{mount}/home", mode=0o711)
    home = make_directory(f"{mount}/home/alice", ALICE)
    assert "or of a directory above it" in cairn("snapshot", "list", home)
    cairn("snapshot", "create", mount, "monday")
    cairn("snapshot", "create", f"{mount}/home", "unlisted")
    cairn("snapshot", "schedule", mount, "--every", "52w")
    printed = cairn("snapshot", "list", home, uid=ALICE)
    assert f"{mount}/.snapshots/*/home/alice" in printed and "cannot open on this mount have 1 snapshot:" in printed, printed
    listed = cairn_json("snapshot", "list", home, uid=ALICE)
    assert [(one["path"], one["path_below"], one["snapshots"][0]["name"]) for one in listed["above"]] == [(mount, "home/alice", "monday")], listed
    assert f"{mount}: a snapshot every" in cairn("snapshot", "schedule", home)

    exports(cluster, "add", "/home/alice", "--client", "laptop")
    close(cluster)
    guests = Guests(cluster)
    # The path of the second mount leads through a directory that has snapshots, but does not contain it.
    cairn("snapshot", "create", make_directory(f"{mount}/beside"), "unrelated")
    for inner in (guests.mount("laptop") + "/home/alice", guests.mount("laptop", subdir="/home/alice", place=f"{mount}/beside/inner")):
        listed = cairn_json("snapshot", "list", inner)
        assert (listed["above"], listed["hidden_above"]) == ([], {"snapshots": 2, "schedules": 1}), listed
        assert "2 snapshots: ask an administrator" in cairn("snapshot", "list", inner)
        assert "1 schedule: ask an administrator" in cairn("snapshot", "schedule", inner)
    cluster.umount(inner)


if __name__ == "__main__":
    main([a_snapshot_keeps_everything, diff_names_each_change, clones_and_restores_equal_the_original, an_interrupted_restore_loses_nothing,
          a_refused_rollback_leaves_nothing, a_snapshot_follows_a_lower_goal_and_the_command_says_so,
          a_rollback_moves_no_export_or_mountpoint_aside, shortened_names_keep_whole_characters, a_snapshot_is_one_instant,
          a_snapshot_waits_for_a_stopped_mount, owners_and_exports_limit_access],
         only_by_name=[a_rollback_is_not_alone, a_rollback_keeps_the_settings_below, a_schedule_survives_a_failover,
                       the_list_leads_to_the_snapshots_above, a_stopped_mount_delays_a_snapshot_until_its_session_ends])
