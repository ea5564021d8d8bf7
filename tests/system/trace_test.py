"""`cairn trace` shows calls, and what they have waited for."""

import contextlib
import fcntl
import json
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for
from support.tree_tools import ALICE, BOB, attempt, cairn
from support.workloads import program, running


def lines_of(text):
    return [json.loads(line) for line in text.splitlines()]


def past(path, *words, uid=0):
    return lines_of(cairn("trace", path, "--past", "--json", *words, uid=uid))


def waits(calls, kind):
    return [wait for call in calls for wait in call["waits"] if wait["for"] == kind]


def a_command_shows_only_its_own_calls(cluster):
    cluster.up()
    mnt = cluster.mount()
    # dd is an orphan. It replaces its standard output, so descriptor 3 makes the script wait for it.
    script = f"cd {mnt}; mkdir d; (dd if=/dev/zero of=d/f bs=4096 count=1 conv=fsync status=none 3>&1 &) | cat; ls d/missing 2>/dev/null; echo out; exit 7"
    with program(cluster, "other", ": > f; sleep 0.01", f"{mnt}/other"):
        done = subprocess.run([CAIRN, "trace", mnt, "--json", "--", "sh", "-c", script], capture_output=True, text=True, timeout=PATIENCE)
    assert (done.returncode, done.stdout) == (7, "out\n"), done
    *calls, summary = lines_of(done.stderr)
    seen = {(call["program"], call["call"], call["path"], call["result"], call["bytes"]) for call in calls}
    assert {("mkdir", "mkdir", f"{mnt}/d", "ok", 0), ("dd", "write", f"{mnt}/d/f", "ok", 4096), ("ls", "lookup", f"{mnt}/d/missing", "ENOENT", 0)} <= seen, seen
    assert not [call for call in calls if "other" in call["path"]], seen
    assert sum(row["calls"] for row in summary["summary"]) == len(calls) and summary["lost"] == 0, summary
    fsync = next(call for call in calls if call["call"] == "fsync")
    assert sum(wait["us"] for wait in fsync["waits"]) <= fsync["duration_us"], fsync
    assert any(wait["server"].startswith(("master ", "chunkserver ")) for wait in fsync["waits"]), fsync
    errors = cairn("trace", mnt, "--errors", "--", "sh", "-c", f"cat {mnt}/d/f {mnt}/none >/dev/null 2>&1; true")
    assert f"lookup {mnt}/none = ENOENT" in errors and "= ok" not in errors, errors
    assert attempt("trace", mnt, "--", "no-such-program").returncode == 127
    for words in (["--slow", "10"], ["--past", "--", "true"], ["--"]):
        assert attempt("trace", mnt, *words).returncode == 2, words


@three_masters
def a_stopped_mount_that_holds_a_lease_is_named(cluster):
    cluster.up()
    stopped, mnt = cluster.mount("stopped", "norestart"), cluster.mount()
    held = os.open(f"{stopped}/f", os.O_CREAT | os.O_WRONLY)
    with ThreadPoolExecutor() as pool:
        os.write(held, b"data")
        os.fsync(held)
        pid = int(cluster.mount_pids(stopped)["pid"])
        cluster.stopped.add(pid)
        os.kill(pid, signal.SIGSTOP)
        try:
            pool.submit(os.stat, f"{mnt}/f").result(PATIENCE)
        finally:
            os.kill(pid, signal.SIGCONT)
            with contextlib.suppress(OSError):  # its session has ended
                os.close(held)
    slowest = past(mnt)[0]
    assert slowest["call"] in ("lookup", "getattr") and slowest["program"].startswith("python"), slowest
    assert any(wait["object"].endswith(stopped) for wait in waits([slowest], "recall")), slowest
    assert f"recall from {os.uname().nodename}:{stopped}" in cairn("trace", mnt, "--past", "--slow", "1s")


@three_masters
def locks_and_a_missing_leader_are_named(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    with open(f"{one}/f", "w") as held, ThreadPoolExecutor() as pool:
        fcntl.flock(held, fcntl.LOCK_EX)
        waiting = pool.submit(run, ["flock", f"{two}/f", "true"])
        wait_for("the waiter", lambda: "waits" in cairn("lock", "list", f"{one}/f"))
        fcntl.flock(held, fcntl.LOCK_UN)
        waiting.result(PATIENCE)
        assert [call["program"] for call in past(two) if waits([call], "lock")] == ["flock"], past(two)
        cluster.kill_masters()
        waiting = pool.submit(os.statvfs, two)
        wait_for("the call", lambda: cluster.metrics(two)["cairn_fuse_requests_waiting"] > 0)
        cluster.up()
        waiting.result(PATIENCE)
    assert waits(past(two), "leader"), past(two)


def an_interrupted_wait_for_a_lock_is_named_and_is_not_latency(cluster):
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/f", "w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        with running(["flock", f"{mnt}/f", "true"]) as waiter:
            wait_for("the waiter", lambda: "waits" in cairn("lock", "list", f"{mnt}/f"))
            cairn("top", mnt, "--json")  # takes a second, and the mount goes on counting
            waiter.kill()
            waiter.wait(PATIENCE)
        loads = []
        wait_for("the load", lambda: loads.append(json.loads(cairn("top", mnt, "--json"))["total"]) or loads[-1] != loads[0] or len(loads) > 20)
    call, = [call for call in past(mnt) if call["call"] == "setlkw" and call["result"] == "EINTR"]
    assert call["waits"][0]["for"] == "lock", call
    assert max(load["wait_us_per_second"] for load in loads) < call["duration_us"] / 2, (loads, call)


def users_see_only_their_own_calls(cluster):
    cluster.up()
    mnt = cluster.mount()
    with program(cluster, "bobs", "echo x > f; sync f", f"{mnt}/secret", BOB):
        # On a busy machine, root's mkdir and the calls of `cairn trace` itself are slow, too.
        wait_for("a slow call of Bob", lambda: any(call["program"] in ("bobs", "sync") and "secret" in call["path"] for call in past(mnt)))
        bobs = wait_for("a slow call that Bob sees", lambda: past(mnt, uid=BOB))
        alices = past(mnt, uid=ALICE)
        assert not {call["user"] for call in alices} & {"root", *(call["user"] for call in bobs)}, (alices, bobs)
        assert "calls of other users" in cairn("trace", mnt, "--past", uid=ALICE) and "other users" not in cairn("trace", mnt, "--past")
        text = cairn("trace", mnt, "--", "sh", "-c", f"sleep 0.2; ls {mnt}/mine; true", uid=ALICE)
        assert f"{mnt}/mine = ENOENT" in text and "secret" not in text, text


def a_slow_reader_loses_lines_and_delays_no_call(cluster):
    cluster.up()
    mnt = cluster.mount()
    with running([CAIRN, "trace", mnt, "--pid", str(os.getpid())], stdout=subprocess.PIPE) as trace:
        os.set_blocking(trace.stdout.fileno(), False)
        wait_for("the trace to begin", lambda: os.listxattr(mnt) or trace.stdout.read())
        for _ in range(40_000):
            os.listxattr(mnt)
        wait_for("the number of lost calls", lambda: b"calls were lost: the output is too slow" in b"".join(iter(trace.stdout.read, None)))
        trace.send_signal(signal.SIGINT)
        os.set_blocking(trace.stdout.fileno(), True)
        trace.stdout.read()
        assert trace.wait(PATIENCE) == 0


main([a_command_shows_only_its_own_calls, a_stopped_mount_that_holds_a_lease_is_named, locks_and_a_missing_leader_are_named,
      an_interrupted_wait_for_a_lock_is_named_and_is_not_latency, users_see_only_their_own_calls, a_slow_reader_loses_lines_and_delays_no_call])
