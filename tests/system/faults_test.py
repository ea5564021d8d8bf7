"""Faults of real processes: when any of them is killed or stopped, fsynced data survives, all data is correct, and
no call hangs."""

import contextlib
import errno
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_ended, wait_for, wait_for_data

MIB = 1 << 20
# With these options, no call gives up while the master is stopped, and close() always waits for the chunkservers.
NEVER_GIVES_UP = "names=sync,master_timeout=86400"


def block(i, size=MIB):
    return random.Random(i).randbytes(size)


def write_blocks(path, count, after=None):
    """Writes blocks with an fsync after each, and calls `after(i)` after block i."""
    with open(path, "wb", buffering=0) as f:
        for i in range(count):
            assert f.write(block(i)) == MIB
            os.fsync(f.fileno())
            if after:
                after(i)


def check_blocks(path, count):
    assert os.path.getsize(path) == count * MIB, f"{path}: {os.path.getsize(path)} bytes"
    with open(path, "rb") as f:
        for i in range(count):
            assert f.read(MIB) == block(i), f"{path}: wrong data in MiB {i}"


def drop_pages(path):
    """Drops the file from the page cache, so that the next read goes to the mount."""
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def stop(cluster, pids):
    """Takes process ids, because a newly started command would close the test's open files, which may wait."""
    for pid in pids:
        cluster.stopped.add(pid)
        os.kill(pid, signal.SIGSTOP)


def resume(pids):
    for pid in pids:
        os.kill(pid, signal.SIGCONT)


def a_chunkserver_killed_while_writing(cluster):
    cluster.up()
    mnt = cluster.mount()
    write_blocks(f"{mnt}/f", 16, lambda i: cluster.kill("chunkserver-2") if i == 7 else None)
    check_blocks(f"{mnt}/f", 16)
    drop_pages(f"{mnt}/f")
    check_blocks(f"{mnt}/f", 16)
    cluster.up()
    wait_for("every chunk to be whole again", lambda: healthy(cluster))


def healthy(cluster):
    status = cluster.status()
    return status["chunks"]["under_goal"] == 0 and status["chunks"]["at_risk"] == 0 and status["chunks"]["lost"] == 0


def a_chunkserver_killed_while_reading(cluster):
    cluster.up()
    mnt = cluster.mount()
    write_blocks(f"{mnt}/f", 40)
    for victim in ("chunkserver-1", "chunkserver-3"):
        drop_pages(f"{mnt}/f")
        with open(f"{mnt}/f", "rb") as f:
            for i in range(40):
                if i == 10:
                    cluster.kill(victim)
                assert f.read(MIB) == block(i), f"wrong data in MiB {i}"
        cluster.up()


def a_chunkserver_stopped_does_not_hang_anybody(cluster):
    cluster.up()
    mnt = cluster.mount()
    write_blocks(f"{mnt}/f", 12, lambda i: cluster.signal("chunkserver-3", signal.SIGSTOP) if i == 5 else None)
    check_blocks(f"{mnt}/f", 12)
    cluster.signal("chunkserver-3", signal.SIGCONT)


@three_masters
def small_files_do_not_need_a_stopped_chunkserver(cluster, chunkservers=3):
    """tests/sim/end_to_end_test.cc checks how long they wait."""
    cluster.chunkservers = chunkservers
    cluster.up()
    mnt = cluster.mount()
    count, at = 80, 20
    for i in range(count):
        if i == at:
            cluster.signal("chunkserver-2", signal.SIGSTOP)
        with open(f"{mnt}/{i}", "wb") as f:
            f.write(block(i, 5000))
    run([CAIRN, "sync", mnt])
    other = cluster.mount("other")
    for i in range(0, count, 3):
        with open(f"{other}/{i}", "rb") as f:
            assert f.read() == block(i, 5000)


@three_masters
def small_files_do_not_need_one_of_four(cluster):
    small_files_do_not_need_a_stopped_chunkserver(cluster, 4)


def writing_goes_on_after_two_chunkservers_were_stopped_for_a_while(cluster):
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/f", "wb", buffering=0) as f:
        f.write(block(0)[:30000])
        os.fsync(f.fileno())
        pids = [cluster.pid(name) for name in ("chunkserver-1", "chunkserver-2")]
        stop(cluster, pids)
        cont = threading.Timer(6, resume, [pids])
        cont.start()
        f.write(block(1)[:30000])
        os.fsync(f.fileno())
        cont.join()
    assert open(f"{mnt}/f", "rb").read() == block(0)[:30000] + block(1)[:30000]
    wait_for("every chunk to be whole again", lambda: healthy(cluster))


def who_waits_for_a_master_can_be_killed(cluster):
    cluster.up()
    mnt = cluster.mount(options=NEVER_GIVES_UP)
    # One directory for each, because the kernel allows one change at a time in a directory, and the others wait in the
    # kernel.
    numbers = (signal.SIGKILL, signal.SIGINT, signal.SIGTERM)
    for name in ["d", "file", *map(int, numbers)]:
        os.mkdir(f"{mnt}/{name}")
    master = cluster.pid("master")
    # This process constantly gets signals, and calls mkdir through the C library, because Python would hide an EINTR.
    busy = subprocess.Popen([sys.executable, "-c", """
import ctypes, os, select, signal, sys
libc = ctypes.CDLL(None, use_errno=True)
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
made, left = 0, 100
while left:
    if libc.mkdir(f"{sys.argv[1]}/busy-{made}".encode(), 0o755) != 0:
        print(os.strerror(ctypes.get_errno()), flush=True)
        os._exit(1)
    made += 1
    if made == 100:
        print("ready", flush=True)
    if select.select([0], [], [], 0)[0]:  # its input is closed
        left -= 1
print(made, flush=True)
os._exit(0)  # at an ordinary end the handler goes before the timer
""", f"{mnt}/d"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert busy.stdout.readline() == "ready\n"
    stop(cluster, [master])
    waiting = {number: subprocess.Popen(["mkdir", f"{mnt}/{int(number)}/new"]) for number in numbers}
    writer = subprocess.Popen(["dd", "if=/dev/zero", f"of={mnt}/file/unwritten", "bs=64k", "count=10", "status=none"])
    wait_for("all five processes to wait for the mount", lambda: cluster.metrics(mnt)["cairn_fuse_requests_waiting"] >= 5)
    for number, process in [*waiting.items(), (signal.SIGKILL, writer)]:
        assert process.poll() is None, "it did not wait for the master"
        process.send_signal(number)
        assert process.wait(PATIENCE) == -number
    time.sleep(6)  # after 5 s, some other signals with a handler would cause EINTR
    assert busy.poll() is None, busy.stdout.read()
    resume([master])
    count, _ = busy.communicate(timeout=PATIENCE)
    assert busy.returncode == 0, count
    # Interrupted calls may have taken effect, but only once. The mount still works.
    os.mkdir(f"{mnt}/d/after")
    made = os.listdir(f"{mnt}/d")
    assert len(made) == len(set(made)) and {f"busy-{i}" for i in range(int(count))} <= set(made), len(made)
    with open(f"{mnt}/d/written", "wb") as f:
        f.write(block(1))
        os.fsync(f.fileno())
    run([CAIRN, "sync", mnt])


def sleeps(process):
    """The shell has run its other commands."""
    with open(f"/proc/{process.pid}/cmdline", "rb") as f:
        return f.read().startswith(b"sleep")


def who_is_killed_does_not_wait_for_what_it_wrote(cluster):
    cluster.up()
    mnt = cluster.mount(options=NEVER_GIVES_UP)
    master, *servers = [cluster.pid(name) for name in ("master", "chunkserver-1", "chunkserver-2")]
    stop(cluster, servers)
    writer = subprocess.Popen(["sh", "-c", f"exec >{mnt}/f; echo written; exec sleep 1000"])
    wait_for_data("it to be written", lambda: sleeps(writer))
    stop(cluster, [master])  # otherwise the wait for the chunkservers would end with an error
    writer.kill()
    writer.wait(PATIENCE)
    resume([master, *servers])
    run([CAIRN, "sync", mnt])
    with open(f"{mnt}/f") as f:
        assert f.read() == "written\n"


def who_is_ended_does_not_wait_for_any_chunkserver(cluster):
    """Its files are closed by the kernel. Its written data follows when a chunkserver is available again."""
    cluster.up()
    mnt = cluster.mount(options=NEVER_GIVES_UP)
    master, *servers = [cluster.pid(name) for name in ("master", "chunkserver-1", "chunkserver-2", "chunkserver-3")]
    writers = {number: subprocess.Popen(["sh", "-c", f"exec >{mnt}/{int(number)}; echo written; read _; echo more; exec sleep 1000"],
                                        stdin=subprocess.PIPE) for number in (signal.SIGKILL, signal.SIGTERM)}
    for number in writers:
        path = f"{mnt}/{int(number)}"
        wait_for_data("it to be written", lambda path=path: os.path.exists(path) and os.path.getsize(path) == 8)
    stop(cluster, servers)
    for writer in writers.values():
        writer.stdin.write(b"\n")
        writer.stdin.flush()
    wait_for("more to be written", lambda: all(map(sleeps, writers.values())))
    stop(cluster, [master])  # otherwise the wait for the chunkservers would end with an error
    for number, writer in writers.items():
        writer.send_signal(number)
        writer.wait(PATIENCE)
    resume([master, *servers])
    run([CAIRN, "sync", mnt])
    for number in writers:
        with open(f"{mnt}/{int(number)}") as f:
            assert f.read() == "written\nmore\n"


def a_chunkserver_restarted_between_write_and_fsync(cluster):
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/f", "wb", buffering=0) as f:
        for i in range(8):
            f.write(block(i))
            cluster.kill(f"chunkserver-{i % 3 + 1}")
            cluster.up()
            os.fsync(f.fileno())
    for name in ("chunkserver-1", "chunkserver-2", "chunkserver-3"):
        cluster.kill(name)
    cluster.up()
    drop_pages(f"{mnt}/f")
    check_blocks(f"{mnt}/f", 8)


def the_master_restarts_in_the_middle_of_a_copy(cluster):
    cluster.up()
    mnt = cluster.mount()
    source = os.path.join(cluster.folder, "source")
    os.makedirs(source)
    for i in range(200):
        with open(f"{source}/{i}", "wb") as f:
            f.write(block(i, (i * 911) % 60000))
    master, enough = cluster.pid("master"), os.path.join(cluster.folder, "enough")
    # Copies again and again, so that a copy is under way whenever the master is killed.
    copy = subprocess.Popen(["sh", "-ec", 'i=0; until [ -e "$2" ]; do cp -a "$0" "$1/$i"; i=$((i + 1)); done', source, mnt, enough])
    try:
        wait_for("the copy to be under way", lambda: os.path.isdir(f"{mnt}/0") and len(os.listdir(f"{mnt}/0")) > 50)
        os.kill(master, signal.SIGKILL)
        wait_ended("the master", master)
        cluster.up()
        open(enough, "w").close()
        assert copy.wait(PATIENCE) == 0, "the copy failed"
    finally:
        copy.kill()
    for name in os.listdir(mnt):
        run(["diff", "-r", source, f"{mnt}/{name}"])


def fails_with_eio(action):
    try:
        action()
    except OSError as error:
        assert error.errno == errno.EIO, error
        return
    raise AssertionError("it succeeded without a master")


@three_masters
def data_waits_for_the_master_as_long_as_it_is_away(cluster):
    cluster.up()
    masters = list(map(cluster.pid, cluster.master_names()))
    mnt, patient = cluster.mount(options="soft,master_timeout=5"), cluster.mount("patient", "soft")
    # A mount may know all names of a directory. It has to ask for the target of another mount's link.
    os.symlink("target", f"{mnt}/for-patient")
    os.symlink("target", f"{patient}/for-mnt")
    write_blocks(f"{mnt}/open", 2)
    half_written = open(f"{mnt}/open", "r+b", buffering=0)
    unsent = open(f"{mnt}/unsent", "wb", buffering=0)
    half_written.seek(2 * MIB)
    # The first writes get the leases. Those after the master's end cannot be committed.
    half_written.write(block(2)[:1000])
    unsent.write(block(0)[:1000])
    for master in masters:
        os.kill(master, signal.SIGKILL)
        wait_ended("a master", master)
    begin = time.monotonic()
    half_written.write(block(2)[1000:])
    unsent.write(block(0)[1000:5000])
    with ThreadPoolExecutor() as pool:
        default_timeout = pool.submit(os.readlink, f"{patient}/for-patient")
        time.sleep(1)  # the mount begins to write the data back
        fails_with_eio(lambda: os.fsync(unsent.fileno()))
        assert not default_timeout.done(), "master_timeout has no effect"
        assert time.monotonic() - begin > 4.5, "fsync did not wait for the master"
        asked = time.monotonic()
        fails_with_eio(lambda: os.readlink(f"{mnt}/for-mnt"))
        assert time.monotonic() - asked > 4, "readlink did not wait for the master"
        status = run([CAIRN, "status", "--master", cluster.masters()], check=False)
        assert status.returncode == 4 and "does not answer" in status.stdout, status.stdout
        time.sleep(max(0, begin + 12 - time.monotonic()))  # longer than the session timeout
        cluster.up()
    wait_for("the data to be durable", lambda: run([CAIRN, "sync", mnt], check=False).returncode == 0)
    half_written.close()
    unsent.close()
    other = cluster.mount("other")
    check_blocks(f"{other}/open", 3)
    with open(f"{other}/unsent", "rb") as f:
        assert f.read() == block(0)[:5000]


@three_masters
def a_writer_killed_in_mid_write_leaves_one_answer(cluster):
    cluster.up()
    one = cluster.mount("one", "norestart")
    two = cluster.mount("two")
    write_blocks(f"{one}/f", 4)
    # Write more without an fsync, and kill the mount's process.
    f = open(f"{one}/f", "r+b", buffering=0)
    f.seek(4 * MIB)
    for i in range(4, 12):
        f.write(block(i))
    os.kill(int(cluster.mount_pids(one)["pid"]), signal.SIGKILL)
    try:
        f.close()
    except OSError as e:
        assert e.errno in (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO), e
    first = open(f"{two}/f", "rb").read()
    assert first[: 4 * MIB] == b"".join(block(i) for i in range(4)), "what was fsynced is lost"
    for name in ("chunkserver-1", "chunkserver-2"):  # all replicas return the same data
        drop_pages(f"{two}/f")
        cluster.kill(name)
        assert open(f"{two}/f", "rb").read() == first
        cluster.up()
    with open(f"{two}/f", "ab") as f:  # the file can be written again
        f.write(b"more")
    assert open(f"{two}/f", "rb").read()[-4:] == b"more"


def the_session_of_a_killed_mount_ends_at_once(cluster):
    """Its watchdog ends the session, so that other mounts do not have to wait for the timeout. A session that expires
    is logged as another event."""
    cluster.up()
    one = cluster.mount("one", "norestart")
    open(f"{one}/f", "wb").write(b"text")

    def ended():
        folder = os.path.join(cluster.dir, "log")
        return sum(open(os.path.join(folder, name), errors="replace").read().count("master.session_closed")
                   for name in os.listdir(folder) if name.startswith("master"))

    before = ended()
    os.kill(int(cluster.mount_pids(one)["pid"]), signal.SIGKILL)
    wait_for("the end of the session", lambda: ended() > before)


def everything_killed_at_once(cluster):
    cluster.up()
    mnt = cluster.mount(options="norestart")
    write_blocks(f"{mnt}/f", 10)
    for i in range(50):
        with open(f"{mnt}/small-{i}", "wb") as f:
            f.write(block(i, 5000))
            f.flush()
            os.fsync(f.fileno())
    os.kill(int(cluster.mount_pids(mnt)["pid"]), signal.SIGKILL)
    for name in ("master", "chunkserver-1", "chunkserver-2", "chunkserver-3"):
        os.kill(cluster.pid(name), signal.SIGKILL)
    wait_for("all to end", lambda: not any(p["running"] for p in cluster.programs().values()))
    subprocess.run(["umount", "-l", mnt], stderr=subprocess.DEVNULL)
    cluster.up()
    again = cluster.mount("again")
    check_blocks(f"{again}/f", 10)
    for i in range(50):
        assert open(f"{again}/small-{i}", "rb").read() == block(i, 5000)


def places(folder, needle):
    """[(path, offset)] of these bytes in all files below the directory."""
    found = []
    for where, _, files in os.walk(folder):
        for name in files:
            path = os.path.join(where, name)
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:  # the server also renames files
                at = f.read().find(needle)
                if at >= 0:
                    found.append((path, at))
    return found


def flip(folder, needle):
    """Changes the first of these bytes in the files below the directory."""
    found = places(folder, needle)
    assert found, "the bytes were not found on disk"
    for path, at in found:
        with open(path, "r+b") as f:
            f.seek(at)
            f.write(bytes([needle[0] ^ 0xFF]))


@three_masters
def a_flipped_byte_is_found_and_repaired(cluster):
    cluster.up()
    mnt = cluster.mount()
    data = block(1) + block(2)
    with open(f"{mnt}/f", "wb") as f:
        f.write(data)
        f.flush()
        os.fsync(f.fileno())
    wait_for("the chunk to be sealed", lambda: cluster.status()["chunks"]["open"] == 0 and healthy(cluster))
    # Change the same byte of the file in the value logs of two chunkservers.
    for server in (1, 2):
        flip(os.path.join(cluster.dir, f"chunks-{server}"), data[5000:5064])
    for _ in range(3):  # because any replica may be asked first
        drop_pages(f"{mnt}/f")
        assert open(f"{mnt}/f", "rb").read() == data, "damaged data reached the reader"
    second = cluster.mount("second")
    third = cluster.mount("third")
    assert open(f"{second}/f", "rb").read() == data and open(f"{third}/f", "rb").read() == data
    wait_for("the bad replicas to be repaired", lambda: healthy(cluster))


def a_flipped_byte_that_nobody_reads_is_found_and_repaired(cluster):
    cluster.up()
    mnt = cluster.mount()
    data = block(1) + block(2)
    with open(f"{mnt}/f", "wb") as f:
        f.write(data)
    cluster.umount(mnt)  # so that no client reads the file
    wait_for("the chunk to be sealed", lambda: cluster.status()["chunks"]["open"] == 0 and healthy(cluster))
    needle = data[5000:5064]
    folder = os.path.join(cluster.dir, "chunks-1")
    cluster.signal("chunkserver-1", signal.SIGTERM)
    wait_for("it to end", lambda: not cluster.programs()["chunkserver-1"]["running"])
    flip(folder, needle)
    cluster.up()  # a scrub begins when a server starts, and an hour after the last one
    log = os.path.join(cluster.dir, "log", "chunkserver-1.log")
    wait_for("the scrubber to find it", lambda: "chunk.bad" in open(log).read())
    wait_for("it to be repaired", lambda: places(folder, needle) and healthy(cluster))


def a_server_that_is_gone_for_good_is_removed(cluster):
    cluster.chunkservers = 4
    cluster.configure({"master": {"chunks": {"repair_delay": '"3s"'}}})
    cluster.up()
    mnt = cluster.mount()
    for i in range(12):
        write_blocks(f"{mnt}/f{i}", 1)
    wait_for("all chunks to be sealed", lambda: cluster.status()["chunks"]["open"] == 0)

    def first():
        address = cluster.programs()["chunkserver-1"]["address"]
        return next(s for s in cluster.status()["servers"] if s["address"].endswith(address))

    wait_for("it to say what it holds", lambda: first()["chunks"] > 0)
    gone = first()

    def remove(*more, server=gone["server"]):
        return run([CAIRN, "server", "remove", server, "--master", cluster.masters(), *more], check=False)

    # Files with a single copy, some of them only on that server.
    os.mkdir(f"{mnt}/single")
    run([CAIRN, "goal", "set", f"{mnt}/single", "1"])
    singles = []

    def one_is_there_only():
        singles.append(f"{mnt}/single/{len(singles)}")
        write_blocks(singles[-1], 1)
        return gone["address"].split(":", 1)[1] in run([CAIRN, "info", singles[-1]]).stdout

    # New chunks may avoid the server for a while, if it was slow to answer.
    wait_for("a file with its one copy on it", one_is_there_only)
    while len(singles) < 16:
        one_is_there_only()
    wait_for("another one elsewhere", lambda: not one_is_there_only())
    cluster.kill("chunkserver-1")
    wait_for("it to count as gone", lambda: first()["silent_ms"] > 4000)
    wait_for("the table to name its state as JSON does", lambda: "  down for " in run([CAIRN, "status", "--master", cluster.masters()], check=False).stdout)
    assert any(" down" in run([CAIRN, "info", path]).stdout for path in singles)
    wait_for("what had several copies to be repaired",
             lambda: not any(" down" in run([CAIRN, "info", f"{mnt}/f{i}"]).stdout for i in range(12)))
    refused = remove()
    assert refused.returncode == 1 and "no other reachable copy" in refused.stdout and "--force" in refused.stdout, refused.stdout
    assert remove(server="123").returncode == 1 and remove(server="nonsense").returncode == 2
    removed = remove("--force")
    assert removed.returncode == 0, removed.stdout
    lost = {int(line) for line in removed.stdout.splitlines() if line.isdigit()}
    assert lost and lost < {os.stat(path).st_ino for path in singles}, removed.stdout
    assert len(cluster.status()["servers"]) == 3
    wait_for("no silent server", lambda: all(s["alive"] for s in cluster.status()["servers"]))
    wait_for("no warning about one", lambda: not any("has been down" in w for w in cluster.status()["warnings"]))
    for i in range(12):
        drop_pages(f"{mnt}/f{i}")
        check_blocks(f"{mnt}/f{i}", 1)
    for path in singles:
        if os.stat(path).st_ino not in lost:
            drop_pages(path)
            check_blocks(path, 1)
        os.unlink(path)
    # If the server returns after all, it is a new one, and its old chunks cause no problems.
    cluster.up()
    wait_for("it to be there again", lambda: len(cluster.status()["servers"]) == 4 and healthy(cluster))
    check_blocks(f"{mnt}/f0", 1)


def what_is_started_again_from_the_mount_does_not_keep_it_busy(cluster):
    cluster.up()
    mnt = cluster.mount()
    cluster.kill("chunkserver-1")
    with open(f"{mnt}/f", "w") as f:
        subprocess.run([CAIRN, "local", "up", "--directory", cluster.dir], cwd=mnt, pass_fds=[f.fileno()], check=True, stdout=subprocess.DEVNULL)
    run([CAIRN, "local", "down", "--directory", cluster.dir])


def cairn_reports_and_ends_cleanly(cluster):
    cluster.up()
    mnt = cluster.mount()
    write_blocks(f"{mnt}/f", 2)
    wait_for("a good replica", lambda: "ok" in run([CAIRN, "info", f"{mnt}/f"]).stdout)
    run([CAIRN, "goal", "set", f"{mnt}/f", "2"])
    assert "goal 2" in run([CAIRN, "goal", "get", f"{mnt}/f"]).stdout
    wait_for("no chunk to be at risk", lambda: (chunks := cluster.status()["chunks"])["single_copy"] == chunks["at_risk"] == 0)
    status = cluster.status()
    refused = run([CAIRN, "server", "remove", status["servers"][0]["server"], "--force", "--master", cluster.masters()], check=False)
    assert refused.returncode == 1 and "may still run" in refused.stdout, refused.stdout
    for words in ("export list", "export list --json", "server disks", "metadata differences", "metadata differences --json", "fsck", "fsck --json"):
        assert status["cluster"] in run([CAIRN, *words.split(), "--master", cluster.masters()]).stdout, words
    # A link given as an argument stands for its target; links found inside a directory do not.
    os.mkdir(f"{mnt}/dir")
    os.symlink("../f", f"{mnt}/dir/to-f")
    os.symlink("dir", f"{mnt}/to-dir")
    run([CAIRN, "goal", "set", f"{mnt}/dir/to-f", "1"])
    run([CAIRN, "goal", "set", "-r", f"{mnt}/to-dir", "2"])
    for name, goal in (("f", 1), ("dir/to-f", 1), ("dir", 2)):
        assert f"goal {goal}" in run([CAIRN, "goal", "get", f"{mnt}/{name}"]).stdout, name
    # Several paths, one of which does not exist.
    paths = [f"{mnt}/f", f"{mnt}/dir"]
    run([CAIRN, "goal", "set", *paths, "-r", "3"])
    for command in (["goal", "get"], ["info"]):
        done = run([CAIRN, *command, "--json", *paths])
        assert [(one["path"], one["goal"]) for one in map(json.loads, done.stdout.splitlines())] == [(path, 3) for path in paths]
        done = run([CAIRN, *command, f"{mnt}/none", paths[0]], check=False)
        assert done.returncode == 1 and f"{mnt}/none" in done.stdout and f"{paths[0]}: " in done.stdout, done.stdout
    run([CAIRN, "goal", "set", f"{mnt}/f", "1"])
    refused = run([CAIRN, "goal", "set", f"{mnt}/f", "2", "--min-copies", "3"], check=False)
    assert refused.returncode == 2 and "more than the goal" in refused.stdout, refused.stdout
    assert "goal 1" in run([CAIRN, "goal", "get", f"{mnt}/f"]).stdout
    run([CAIRN, "sync", mnt])
    os.truncate(f"{mnt}/f", 0)
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    assert run([CAIRN, "local", "status", "--directory", cluster.dir], check=False).returncode == 4
    cluster.up()
    mnt = cluster.mount()
    assert os.path.getsize(f"{mnt}/f") == 0
    cluster.kill("chunkserver-1")
    wait_for("a warning", lambda: run([CAIRN, "status", "--master", cluster.masters()], check=False).returncode == 3)


if __name__ == "__main__":
    main([a_chunkserver_killed_while_writing, a_chunkserver_killed_while_reading, a_chunkserver_stopped_does_not_hang_anybody,
          small_files_do_not_need_a_stopped_chunkserver, writing_goes_on_after_two_chunkservers_were_stopped_for_a_while,
          who_waits_for_a_master_can_be_killed, who_is_killed_does_not_wait_for_what_it_wrote, who_is_ended_does_not_wait_for_any_chunkserver,
          a_chunkserver_restarted_between_write_and_fsync, the_master_restarts_in_the_middle_of_a_copy,
          data_waits_for_the_master_as_long_as_it_is_away, a_writer_killed_in_mid_write_leaves_one_answer,
          the_session_of_a_killed_mount_ends_at_once, everything_killed_at_once, a_flipped_byte_is_found_and_repaired,
          what_is_started_again_from_the_mount_does_not_keep_it_busy, cairn_reports_and_ends_cleanly],
         only_by_name=[small_files_do_not_need_one_of_four, a_flipped_byte_that_nobody_reads_is_found_and_repaired,
                       a_server_that_is_gone_for_good_is_removed])
