"""Rate limits on real mounts: the commands, signals, files without a name, and a new process of the mount."""

import contextlib
import json
import os
import signal
import subprocess
import sys

from local_cluster import PATIENCE, main, wait_for
from support.restarts import LONG_SESSIONS, Mount
from support.tree_tools import ALICE, KIB, MIB, assert_consistent, cairn, cairn_json, make_directory, refused, repeating, start, write

# Appends forever, so a limit always holds it up. It ends with status 0 only after a SIGTERM.
APPENDER = """
import ctypes, os, signal, sys
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
file, size = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND), int(sys.argv[2])
write = ctypes.CDLL(None).write  # unlike os.write, it does not hide EINTR
while write(file, bytes(size), size) == size:
    pass
sys.exit(3)
"""


@contextlib.contextmanager
def appender(path, size):
    write(path, b"")
    with subprocess.Popen([sys.executable, "-c", APPENDER, path, str(size)]) as program:
        try:
            yield program
        finally:
            program.kill()


def limits(path):
    return [(one["kind"], one["path"], one["bytes_per_second"], one["changes_per_second"]) for one in cairn_json("rate", "get", path)]


def limited_us(mount):
    return cairn_json("top", mount)["total"]["limited_us_per_second"]


def commands_set_and_show_limits(cluster):
    mount, = start(cluster)
    inner = make_directory(f"{mount}/a/b", ALICE)
    assert "no rate limits" in cairn("rate", "get", inner)
    for typed, value in (("100MiB", 100 * MIB), ("100M", 100 * MIB), ("100Mi", 100 * MIB), ("1.5 GB/s", 15 * 10**8), ("0", None), ("none", None)):
        cairn("rate", "set", f"{mount}/a", "--bytes-per-second", typed, "--changes-per-second", "2k")
        assert limits(inner) == [("tree", "/a", value, 2000)], typed
    assert "'cairn rate get' shows those above" in cairn("rate", "list", inner)
    cairn("rate", "set", inner, "--bytes-per-second", "1G")
    assert "1.0 GiB/s, 7 changes/s" in cairn("rate", "set", inner, "--changes-per-second", "7/s")
    assert limits(inner) == [("tree", "/a/b", 1 << 30, 7), ("tree", "/a", None, 2000)]
    for text, words in (("add a unit", ["--bytes-per-second", "100"]), ("not a valid size", ["--bytes-per-second", "100Mbit"]),
                        ("not a valid count", ["--changes-per-second", "fast"]), ("a limit is missing", [])):
        refused(text, "rate", "set", inner, *words, status=2)
    refused("only root", "rate", "set", inner, "--changes-per-second", "none", uid=ALICE)
    refused("only root", "rate", "list", mount, uid=ALICE)
    cairn("trash", "set", f"{mount}/a", "1h")
    os.rmdir(inner)
    cairn("trash", "restore", inner)
    for top in (mount, f"{mount}/a/"):
        listed = [(one["path"], one["bytes_per_second"], one["changes_per_second"]) for one in cairn_json("rate", "list", top)]
        assert listed == [(f"{mount}/a", None, 2000), (inner, 1 << 30, 7)], listed
    assert_consistent(cluster)
    cairn("purge", f"{mount}/a")
    assert_consistent(cluster)

    masters = ("--master", cluster.masters())
    assert "at most 64 KiB/s" in cairn("export", "add", "/", "--client", "*", "--bytes-per-second", "64k", *masters)
    export, = cairn_json("export", "list", *masters)
    assert (export["bytes_per_second"], export["changes_per_second"]) == (64 * KIB, None), export


def a_waiting_program_is_shown_and_gets_no_error(cluster):
    cluster.configure(LONG_SESSIONS)
    start(cluster, 0)
    mount = Mount(cluster)
    slow = make_directory(f"{mount.path}/slow")
    cairn("rate", "set", slow, "--bytes-per-second", "64KiB")
    with appender(f"{slow}/log", 16 * KIB) as program:
        wait_for("the limit", lambda: limited_us(mount.path) > 0)
        wait_for("the note", lambda: "[rate limit: waits" in cairn("top", mount.path, "--once", "--view", "programs"))
        calls = [json.loads(line) for line in cairn("trace", mount.path, "--past", "--json").splitlines()]
        assert any(call["call"] == "write" and call["waits"][0]["for"] == "rate_limit" for call in calls if call.get("waits")), calls
        for replace in (mount.kill, mount.remount):
            replace()
            wait_for("the limit in the new process", lambda: limited_us(mount.path) > 0)
        assert program.poll() is None
        program.terminate()
        assert program.wait(PATIENCE) == 0
    assert os.path.getsize(f"{slow}/log") % (16 * KIB) == 0  # the limit would apply to reading it
    mount.check_nothing_lost()


def signals_end_a_wait(cluster):
    """The programs are in a queue that takes longer than the test's patience."""
    mount, = start(cluster)
    slow = make_directory(f"{mount}/slow")
    cairn("rate", "set", slow, "--bytes-per-second", "64KiB")
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(appender(f"{slow}/first", 16 * KIB))
        wait_for("the limit", lambda: limited_us(mount) > 0)
        first.kill()
        programs = []
        for i in range(PATIENCE // 16 + 5):
            programs.append(stack.enter_context(appender(f"{slow}/{i}", MIB)))
            wait_for("its write", lambda: cluster.metrics(mount)["cairn_fuse_requests_waiting"] >= len(programs))
        write(f"{mount}/beside", bytes(4 * MIB))
        for program, number, status in ((programs[-1], signal.SIGTERM, 0), (programs[-2], signal.SIGKILL, -signal.SIGKILL)):
            program.send_signal(number)
            assert program.wait(PATIENCE) == status
        assert all(program.poll() is None for program in programs[:-2])


def files_without_a_name_are_limited(cluster):
    mount, = start(cluster)
    slow = make_directory(f"{mount}/slow")
    cairn("rate", "set", slow, "--bytes-per-second", "64KiB")

    def write_without_a_name():
        with open(os.open(slow, os.O_TMPFILE | os.O_WRONLY), "wb") as file:
            file.write(bytes(128 * KIB))

    with repeating(write_without_a_name):
        wait_for("a wait", lambda: "rate_limit" in cairn("trace", mount, "--past", "--json"))


if __name__ == "__main__":
    main([commands_set_and_show_limits, a_waiting_program_is_shown_and_gets_no_error, signals_end_a_wait,
          files_without_a_name_are_limited])
