"""`cairn changes` and `cairn watch` between two real mounts."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for
from support.restarts import LONG_SESSIONS, Mount
from support.tree_tools import ALICE, BOB, as_user, assert_consistent, attempt, cairn, cairn_json, make_directory, read, refused, start, write

GAP = 5


class Follower:
    """Runs `cairn watch --once` with a position file."""

    def __init__(self, cluster, directory):
        self.words = ("watch", directory, "--position-file", f"{cluster.folder}/position", "--once", "--json")
        assert cairn(*self.words) == ""

    def changes(self):
        return [json.loads(line) for line in cairn(*self.words).splitlines()]


def brief(changes):
    return [(one["kind"], one.get("path")) for one in changes]


@contextlib.contextmanager
def watching(cluster, directory):
    """Yields the running command, and a function that returns its lines so far."""
    output, position = f"{cluster.folder}/output", f"{cluster.folder}/live-position"
    with open(output, "w") as f, subprocess.Popen([CAIRN, "watch", directory, "--position-file", position], stdout=f, stderr=f) as command:
        try:
            wait_for("the first position", lambda: os.path.exists(position) and read(position))
            yield command, lambda: read(output).decode().splitlines()
        finally:
            command.kill()


@three_masters
def changes_name_their_path_user_and_program(cluster):
    a, b = start(cluster, 2)
    top = make_directory(f"{a}/t", ALICE)
    refused("cairn changes on", "watch", top)
    refused("only root", "changes", "on", top, uid=ALICE)
    refused("use a size with a unit", "changes", "on", top, "--max", "32", status=2)
    refused("limits.change_lists", "changes", "on", top, "--max", "5GiB")
    refused("is not a start", "watch", top, "--since", "soon", status=2)
    cairn("changes", "on", top, "--keep", "2d")
    for lists in (cairn_json("changes", "get", top), cairn_json("changes", "list", b)):
        assert [(one["path"], one["on"], one["keep_ms"], one["max_bytes"]) for one in lists] == [("/t", True, 172_800_000, 32 << 20)], lists
    refused("keep it elsewhere", "watch", top, "--position-file", f"{top}/position")
    follower = Follower(cluster, f"{b}/t")

    for command, expected in (("mkdir d", [("created", "d")]), ("cp /etc/passwd d/f", [("created", "d/f"), ("written", "d/f"), ("closed", "d/f")]),
                              ("chmod 600 d/f", [("attributes", "d/f")]), ("mv d/f g", [("moved", "g")]),
                              ("truncate -s 1 g", [("written", "g"), ("closed", "g")]), ("rm g", [("removed", "g")]),
                              ("cp --preserve=timestamps /etc/passwd p", [("created", "p"), ("attributes", "p"), ("written", "p"), ("closed", "p")])):
        as_user(ALICE, *command.split(), cwd=top)
        found = []
        wait_for(command, lambda: found.extend(follower.changes()) or expected[-1] in brief(found))
        assert set(brief(found)) == set(expected), found
        assert {(one["uid"], one["program"], one["host"]) for one in found} == {(ALICE, command.split()[0], socket.gethostname())}, found

    # The mount has known this process as root for a while.
    run([sys.executable, "-c", f"import os\nfor _ in range(2000): os.utime('.')\nos.seteuid({ALICE})\nos.unlink('p')"], cwd=top)
    cairn("sync", top)
    assert [one["uid"] for one in follower.changes() if one["kind"] == "removed"] == [ALICE]

    cairn("snapshot", "create", a, "above")
    refused("lists of changes, exports, claims or mirrors of t ", "snapshot", "restore", f"{a}/.snapshots/above")
    cairn("snapshot", "create", top, "monday")
    odd = os.fsencode(top) + b"/a -> b\n\x1b[31m\xe9"
    os.mkdir(odd)
    line, = cairn("watch", top, "--since", "snapshot:monday", "--once").splitlines()
    assert "\x1b" not in line and r"created $'a -> b\n" in line, line
    assert bytes.fromhex(follower.changes()[-1]["path_hex"]) == os.path.basename(odd)
    assert " gap: " in refused("changes are missing", "watch", top, "--since", "1h", "--once", status=GAP)

    cairn("changes", "off", top)
    refused("turned off", *follower.words, status=GAP)
    assert "turned off the list of changes of /t" in cairn("events", "--master", cluster.masters())
    assert_consistent(cluster)


def a_reader_learns_that_its_directory_is_another_one(cluster):
    mount, = start(cluster)
    for name in ("hot", "cold"):
        cairn("changes", "on", make_directory(f"{mount}/{name}"))
    link = f"{cluster.folder}/link"
    os.symlink(make_directory(f"{mount}/hot/in"), link)
    follower = Follower(cluster, link)
    run(["sh", "-c", "rmdir hot/in; mkdir hot/in"], cwd=mount)
    refused("belongs to another directory", *follower.words, status=GAP)
    assert follower.changes() == []
    run(["sh", "-c", f"mv hot/in cold; mkdir hot/later cold/in/new; ln -sfn {mount}/cold/in {link}"], cwd=mount)
    assert '"path":"new"' in refused("changes are missing", *follower.words, status=GAP)


def users_see_only_what_they_can_list(cluster):
    mount, = start(cluster)
    cairn("changes", "on", mount)
    cairn("snapshot", "create", mount, "start")
    home = make_directory(f"{mount}/alice", ALICE, 0o700)
    os.mkdir(f"{home}/diary")
    for uid, sees in ((ALICE, True), (BOB, False)):
        shown = cairn("watch", mount, "--since", "snapshot:start", "--once", uid=uid)
        assert "created alice/" in shown and ("diary" in shown) == sees, shown
    os.chmod(home, 0o744)
    refused("needs the permission", "watch", home, uid=BOB)
    with open(f"{mount}/log", "w") as log:
        assert b"keep it elsewhere" in subprocess.run([CAIRN, "watch", mount], stdout=log, stderr=subprocess.PIPE, timeout=PATIENCE).stderr


@three_masters
def a_running_watch_survives_restarts(cluster):
    cluster.configure(LONG_SESSIONS)
    start(cluster, 0)
    writer, reader = Mount(cluster, "writer"), Mount(cluster, "reader")
    top = make_directory(f"{writer.path}/t")
    cairn("changes", "on", writer.path)
    with watching(cluster, f"{reader.path}/t") as (command, lines), open(f"{top}/log", "wb", buffering=0) as log:
        for i, trouble in enumerate((reader.kill, reader.remount, writer.remount, cluster.restart_leader)):
            trouble()
            os.mkdir(f"{top}/d{i}")
            wait_for(f"d{i}", lambda: any(f" created d{i}/ " in line for line in lines()))
        assert sum(" created d" in line for line in lines()) == 4, lines()

        # The writer's mount does not know this name, so the command must find it.
        os.rename(f"{reader.path}/t/log", f"{reader.path}/t/log.1")
        log.write(b"more")
        wait_for("the write", lambda: any(" written log.1 (present name) " in line for line in lines()))
        log.close()
        run(["rm", "-r", top])
        assert command.wait(PATIENCE) == 1 and lines()[-1].endswith("the directory was removed"), lines()


def a_stopped_reader_gets_one_gap(cluster):
    mount, = start(cluster)
    cairn("changes", "on", mount, "--max", "1MiB")
    with watching(cluster, mount) as (command, lines):
        refused("another 'cairn watch'", "watch", mount, "--position-file", f"{cluster.folder}/live-position")
        command.send_signal(signal.SIGSTOP)
        old, new = f"{mount}/{'o' * 250}", f"{mount}/{'n' * 250}"
        write(old)
        for _ in range(2500):
            os.rename(old, new)
            old, new = new, old
        assert cairn_json("changes", "get", mount)[0]["bytes"] <= 1 << 20
        command.send_signal(signal.SIGCONT)
        assert command.wait(PATIENCE) == GAP and sum(" gap: the list" in line for line in lines()) == 1
    wait_for("the warning", lambda: "has reached its 1.0 MiB" in attempt("status", "--master", cluster.masters()).stdout)


if __name__ == "__main__":
    main([changes_name_their_path_user_and_program, a_reader_learns_that_its_directory_is_another_one, users_see_only_what_they_can_list,
          a_running_watch_survives_restarts, a_stopped_reader_gets_one_gap])
