"""The process of a mount crashes, hangs or is replaced on purpose. Programs keep everything that they have open. If
something cannot be kept, they get an error."""

import concurrent.futures
import contextlib
import errno
import itertools
import mmap
import os
import resource
import shutil
import signal
import threading
import time

from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for
from support.restart_checks import error_of, faulty_mount, get, keeps_what_is_open, start
from support.restarts import LONG_SESSIONS, Mount, cached_mount
from support.tree_tools import assert_consistent, assert_usage, cairn, repeating, write

MIB = 1 << 20


def session_of(cluster, mount):
    return next(session for session in cluster.status()["sessions"] if session["mountpoint"] == mount.path)


def open_files_stay(cluster):
    start(cluster)
    mount, other = cached_mount(cluster), cluster.mount("other")
    session = session_of(cluster, mount)["session"]
    ways = {"killed: signal 9": mount.kill, "crash: signal 11": lambda: mount.kill(signal.SIGSEGV), "remount": mount.remount}
    for count, (reason, replace) in enumerate(ways.items(), 1):
        keeps_what_is_open(f"{mount.path}/{count}", f"{other}/{count}", replace)
        wait_for("the reports of the restart", lambda: session_of(cluster, mount)["restarts"] >= count and len(mount.pauses()) >= count)
        status = session_of(cluster, mount)
        assert (status["session"], status["restarts"], status["restart_reason"]) == (session, count, reason), status
        assert reason in mount.events("mount.restarted")[-1]
        assert cluster.metrics(mount.path)["cairn_mount_restarts_total"] == count
    before_chmod = time.monotonic()
    os.chmod(mount.path, 0o775)
    mount.kill()
    assert time.monotonic() - before_chmod >= 0.2, "the kernel may not have applied the last answer of the previous process"
    wait_for("the report of the restart", lambda: session_of(cluster, mount)["restarts"] == 4)
    assert "restart 4 of its process" in run([CAIRN, "status", "--master", cluster.masters()], check=False).stdout
    mount.check_nothing_lost()
    cluster.umount(mount.path)
    wait_ended("the watchdog", mount.watchdog)


def reads_during_a_restart_have_all_appends(cluster):
    """A new process invalidates the inherited files, while the kernel asks for their sizes on behalf of readers."""
    start(cluster)
    mount, other = cached_mount(cluster), cluster.mount("other")
    names, record = [str(i) for i in range(16)], b"y" * 66
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(names)) as threads:
        files = [stack.enter_context(open(f"{mount.path}/{name}", "w+b", buffering=0)) for name in names]
        for count in range(1, 7):
            for name in names:
                with open(f"{other}/{name}", "ab") as f:
                    f.write(record)
            os.kill(mount.process(), signal.SIGSTOP)  # leaves the requests to the next process
            reads = [threads.submit(os.pread, f.fileno(), MIB, 0) for f in files]
            mount.kill()
            sizes = [len(read.result(PATIENCE)) for read in reads]
            assert sizes == [count * len(record)] * len(files), f"restart {count}: {sizes}"
    mount.check_nothing_lost()


def read_in_sequence(path, data, flags=0, midway=lambda: None):
    """Reads the file from its mount's process, and compares it with `data`."""
    with open(os.open(path, os.O_RDONLY | flags), "rb", buffering=0) as f, mmap.mmap(-1, MIB) as aligned:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        for at in range(0, len(data), MIB):
            if at == len(data) // 2:
                midway()
            assert f.readinto(aligned) == MIB and aligned[:] == data[at:at + MIB], f"{path} differs at {at}"


def large_sequential_reads_continue(cluster):
    """The process ends while it reads ahead for one reader, and serves another that never pauses. The files are larger
    than the disk cache, so the data comes from both the cache and the chunkservers."""
    start(cluster)
    other, buffered, direct = cluster.mount("other"), os.urandom(32 * MIB), os.urandom(20 * MIB)
    write(f"{other}/buffered", buffered)
    write(f"{other}/direct", direct)
    for mount in (Mount(cluster, "plain"), cached_mount(cluster, "cached")):
        with repeating(lambda: read_in_sequence(f"{mount.path}/direct", direct, os.O_DIRECT)):
            for replace in (mount.kill, mount.remount):
                read_in_sequence(f"{mount.path}/buffered", buffered, midway=replace)
        mount.check_nothing_lost()


def accepted_writes_stay_while_no_server_has_them(cluster):
    start(cluster)
    mount = Mount(cluster)
    data = os.urandom(3 * MIB)
    with open(f"{mount.path}/file", "wb", buffering=0) as f:
        f.write(b"old")
        os.fsync(f.fileno())
        servers = [f"chunkserver-{i}" for i in (1, 2, 3)]
        cluster.stopped = {cluster.pid(name) for name in servers}
        for pid in cluster.stopped:
            os.kill(pid, signal.SIGSTOP)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            os.pwrite(f.fileno(), b"new", 0)
            writing = threads.submit(f.write, data)
            for _ in range(2):
                mount.kill()
            for pid in cluster.stopped:
                os.kill(pid, signal.SIGCONT)
            assert writing.result(PATIENCE) == len(data)
    assert get(f"{cluster.mount('other')}/file") == b"new" + data
    mount.check_nothing_lost()


def a_hanging_process_is_replaced(cluster):
    start(cluster)
    mount = faulty_mount(cluster)
    hanging = mount.process()
    with open(f"{mount.path}/file", "wb", buffering=0) as f:
        open(os.environ["CAIRN_TEST_HANG"], "w").close()
        f.write(b"before")
        os.mkdir(f"{mount.path}/hang-once")
        f.write(b" and after")
    wait_ended("the process that could wake up", hanging)
    wait_for("the report", lambda: mount.events("mount.restarted"))
    assert 'reason="hang"' in mount.events("mount.restarted")[0] and mount.events("mount.stands_still")
    assert get(f"{cluster.mount('other')}/file") == b"before and after"
    mount.check_nothing_lost()


def limited_group(limit_bytes):
    """Creates a control group with a memory limit. Returns its directory, or None if this machine offers none."""
    with open("/proc/self/cgroup") as f:
        own = dict(line.strip().split(":", 2)[1:] for line in f)
    parent, limit = "/sys/fs/cgroup" + own.get("", ""), "memory.max"
    if "memory" in own:
        parent, limit = "/sys/fs/cgroup/memory" + own["memory"], "memory.limit_in_bytes"
    group = f"{parent}/cairn-test-{os.getpid()}"
    if not os.path.exists(f"{parent}/cgroup.procs") or error_of(os.mkdir, group):
        return None
    if not os.path.exists(f"{group}/{limit}"):
        return os.rmdir(group)
    with open(f"{group}/{limit}", "w") as f:
        f.write(str(limit_bytes))
    for no_swap in ("memory.swap.max", "memory.swappiness"):
        with contextlib.suppress(OSError), open(f"{group}/{no_swap}", "r+") as f:
            f.write("0")
    return group


def write_until_memory_runs_out(cluster, inside):
    path, data = f"{cluster.folder}/mnt", os.urandom(MIB)
    cluster.mounts.append(path)
    run([*inside, CAIRN, "mount", "--mkdir", cluster.masters(), path])
    record = cluster.mount_pids(path)
    mount = Mount(cluster, watchdog=int(record["guardian_pid"]), log=record["log_file"])
    with open(f"{path}/file", "wb", buffering=0) as f:
        for _ in range(400):
            f.write(data)
        assert not mount.events("mount.died"), "the mount alone must fit"
        with open(f"/proc/{mount.process()}/oom_score_adj", "w") as score:
            score.write("1000")
        run([*inside, "dd", "if=/dev/zero", "of=/dev/null", "bs=250M", "count=1"], check=False)
        wait_for("the next process", mount.pauses)
        f.write(data)
    with open(f"{cluster.mount('other')}/file", "rb") as f:
        assert [piece == data for piece in iter(lambda: f.read(MIB), b"")] == [True] * 401
    mount.check_nothing_lost()


def a_mount_fits_into_its_memory_limit_and_survives_a_neighbor_that_does_not(cluster):
    start(cluster)
    group = limited_group(200 * MIB)
    if not group:
        return print("        skipped: this process cannot create a control group with a memory limit", flush=True)
    try:
        write_until_memory_runs_out(cluster, ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group])
    finally:
        for path in list(cluster.mounts):
            run([CAIRN, "umount", path], check=False)
        wait_for("the group to be empty", lambda: not error_of(os.rmdir, group))


def a_request_that_crashes_two_processes_is_dropped(cluster):
    """The library crashes a process only when it reads a request, and the next one inherits it. So the test must crash
    that one, while the request waits for the master."""
    start(cluster)
    mount = faulty_mount(cluster)
    with open(f"{mount.path}/file", "wb", buffering=0) as f, concurrent.futures.ThreadPoolExecutor() as threads:
        f.write(b"kept")
        assert error_of(os.stat, f"{mount.path}/poison") == errno.ENOENT, "one crash does no harm"
        wait_for("the next process", mount.pauses)
        other = Mount(cluster, "other")
        os.mkdir(f"{other.path}/held")
        os.mkdir(f"{other.path}/held/exclusively")
        os.kill(other.process(), signal.SIGSTOP)
        try:
            waiting = threads.submit(error_of, os.mkdir, f"{mount.path}/held/exclusively/x")
            wait_for("the request to wait for the stopped mount", lambda: session_of(cluster, other)["unanswered_recalls"])
            for _ in range(2):
                mount.kill(signal.SIGSEGV)
            assert waiting.result(PATIENCE) == errno.EIO
        finally:
            os.kill(other.process(), signal.SIGCONT)
        assert len(wait_for("the report", lambda: mount.events("fuse.request_dropped"))) == 1
    assert get(f"{other.path}/file") == b"kept"


def a_crash_during_a_renewal_keeps_the_certificate(cluster):
    cluster.tcp = True
    start(cluster)
    keys = shutil.copytree(f"{cluster.dir}/tls", f"{cluster.folder}/keys")
    mount = Mount(cluster, options=f"tls_dir={keys},mount_timeout={PATIENCE}")
    with open(f"{mount.path}/file", "wb", buffering=0) as f:
        for damage in (lambda: os.truncate(f"{keys}/client.key", 0), lambda: os.unlink(f"{keys}/client.crt")):
            damage()
            f.write(b"accepted ")
            mount.kill()
            os.fsync(f.fileno())
    assert get(f"{mount.path}/file") == b"accepted " * 2
    assert all(keys in line for line in mount.events("tls.on"))
    mount.check_nothing_lost()


def a_failed_upgrade_leaves_the_previous_program(cluster):
    start(cluster)
    mount = faulty_mount(cluster)
    for name in ("new", "broken"):
        shutil.copy(CAIRN, f"{cluster.folder}/{name}")
    with open(f"{mount.path}/file", "wb", buffering=0) as f:
        f.write(b"one")
        assert mount.path in run([f"{cluster.folder}/new", "remount", "--all"]).stdout
        assert os.readlink(f"/proc/{mount.process()}/exe") == f"{cluster.folder}/new"
        os.unlink(f"{cluster.folder}/new")  # as a package does
        mount.kill()
        run([f"{cluster.folder}/broken", "remount", mount.path], check=False)
        f.write(b" two")
        wait_for("the report", lambda: "the previous one runs again" in mount.events("mount.restarted")[-1])
        assert os.readlink(f"/proc/{mount.process()}/exe") == f"{cluster.folder}/new (deleted)"
    assert get(f"{cluster.mount('other')}/file") == b"one two"
    mount.check_nothing_lost()


def remounts_that_cannot_work_are_refused(cluster):
    start(cluster, LONG_SESSIONS)
    mount, fixed = Mount(cluster, options=""), cluster.mount("fixed", "norestart")  # a remount below waits for all of mount_timeout
    shutil.copy(CAIRN, f"{mount.path}/cairn")
    process = mount.process()

    def refused(words, *command):
        done = run(command, check=False)
        assert done.returncode == 1 and words in done.stdout, done

    refused("norestart", CAIRN, "remount", fixed)
    refused("not the mountpoint", CAIRN, "remount", cluster.folder)
    refused("stored on the mount itself", f"{mount.path}/cairn", "remount", mount.path)
    refused("container", "unshare", "--pid", "--fork", CAIRN, "remount", mount.path)
    assert run([CAIRN, "remount"], check=False).returncode == 2
    cluster.kill_masters()
    refused("the previous process continues", CAIRN, "remount", mount.path)
    cluster.start_masters()
    assert mount.process() == process and os.listdir(mount.path) == ["cairn"]


def a_full_cluster_loses_nothing_silently(cluster):
    cluster.configure({"master": {"cluster": {"delete_grace": '"1s"', **LONG_SESSIONS["master"]["cluster"]}},
                       "chunkserver": {"store": {"reserve": '"24MiB"'}}})
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "120m")
    cluster.up()
    mount, data, outcomes = Mount(cluster), os.urandom(5 * MIB), []

    def write_synced(path):
        with open(path, "wb", buffering=0) as f:
            for at in range(0, len(data), MIB):
                f.write(data[at:at + MIB])
            os.fsync(f.fileno())

    def fill():
        while outcomes.count(errno.ENOSPC) < 5 and len(outcomes) < 100:
            outcomes.append(error_of(write_synced, f"{mount.path}/{len(outcomes)}"))

    filling = threading.Thread(target=fill, daemon=True)
    filling.start()
    rest = 0.05
    while filling.is_alive():
        done = len(outcomes)
        mount.kill()
        filling.join(rest)
        rest = 2 * rest if len(outcomes) == done else 0.05  # each new process waits for free space from the beginning
    assert set(outcomes) == {0, errno.ENOSPC}, outcomes
    other = cluster.mount("other")
    for number, outcome in enumerate(outcomes):
        assert outcome != 0 or get(f"{other}/{number}") == data, number
        os.unlink(f"{mount.path}/{number}")
    wait_for("free space", lambda: error_of(write_synced, f"{mount.path}/again") == 0)


def quotas_and_snapshots_stay_exact(cluster):
    start(cluster)
    mounts = [Mount(cluster, "one"), cached_mount(cluster, "two")]
    trees = [f"{mount.path}/tree" for mount in mounts]
    os.mkdir(trees[0])
    blocks, block = 160, bytes(1000)
    cairn("quota", "set", trees[0], "--bytes", str(blocks * len(block)))
    turns, snapshots = itertools.cycle(mounts), []

    def append(number):
        with open(f"{trees[number % 2]}/{number % 2}", "ab", buffering=0) as f:
            f.write(block)

    def kill():
        next(turns).kill()
        time.sleep(0.1)

    def snapshot():
        cairn("snapshot", "create", trees[0], str(len(snapshots)))
        snapshots.append(f"{trees[1]}/.snapshots/{len(snapshots)}")

    append(0)
    append(1)
    with repeating(kill), repeating(snapshot):
        for number in range(2, blocks):
            append(number)
            if number % 40 == 0:
                wait_for("snapshots and restarts", lambda: min(len(snapshots), sum(len(mount.pauses()) for mount in mounts)) >= number // 40)
        assert error_of(append, 0) == error_of(append, 1) == errno.EDQUOT
    assert assert_usage(trees[0])["bytes"] == blocks * len(block)
    assert len(snapshots) > 2 and all(mount.pauses() for mount in mounts)
    for path in snapshots:
        assert len(get(f"{path}/0")) - len(get(f"{path}/1")) in (0, len(block)), f"{path} is not one instant"
    for mount in mounts:
        mount.check_nothing_lost()
    assert_consistent(cluster)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    main([open_files_stay, accepted_writes_stay_while_no_server_has_them, a_hanging_process_is_replaced,
          a_request_that_crashes_two_processes_is_dropped, a_failed_upgrade_leaves_the_previous_program,
          a_crash_during_a_renewal_keeps_the_certificate, reads_during_a_restart_have_all_appends, remounts_that_cannot_work_are_refused],
         only_by_name=[large_sequential_reads_continue, quotas_and_snapshots_stay_exact, a_full_cluster_loses_nothing_silently,
                       a_mount_fits_into_its_memory_limit_and_survives_a_neighbor_that_does_not], masters=3)
