"""`syncfs` and `umount` return when a mount's data is durable, and never hang the machine (docs/mount.md, "The sync gate").

    sync_test.py [TEST...]

Plain `sync` would wait for the stopped mounts of other tests, so only old_kernel_test calls it, in a virtual machine.
"""

import concurrent.futures
import contextlib
import ctypes
import errno
import glob
import itertools
import json
import mmap
import os
import signal
import stat
import struct
import subprocess
import threading

from local_cluster import CAIRN, PATIENCE, STEADY, main, run, single_master, wait_ended, wait_for
from support.held_mounts import Node
from support.hosts import hide_other_mounts
from support.restarts import LONG_SESSIONS_NO_ELECTIONS, Mount
from support.tree_tools import fails, read, write

LIBC = ctypes.CDLL(None, use_errno=True)
SERVERS = [f"chunkserver-{number}" for number in (1, 2, 3)]
MNT_FORCE, MNT_DETACH = 1, 2
HARD_XATTR = "system.cairn.hard"
IN_CONTAINER = ["unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]


def syncfs(fd):
    """Returns the errno, or 0."""
    return 0 if LIBC.syncfs(fd) == 0 else ctypes.get_errno()


def umount(path, flags=0):
    assert LIBC.umount2(os.fsencode(path), flags) == 0, os.strerror(ctypes.get_errno())


def table_entry(path):
    """The device, the type and the source."""
    with open("/proc/self/mountinfo") as table:
        fields = [line.split() for line in table if line.split()[4] == path][-1]
    return fields[2], fields[-3], fields[-2].replace("\\043", "#")


class Gated(Mount):
    def __init__(self, cluster, name="mnt", options=f"mount_timeout={PATIENCE}"):
        super().__init__(cluster, name, options)
        self.cluster = cluster
        device, kind, source = table_entry(self.path)
        assert (kind, source) == ("fuseblk.cairn", f"cairn#{cluster.masters()}"), (kind, source, self.events("mount.durable_close"))
        self.block = os.path.realpath(f"/sys/dev/block/{device}")
        self.use = read(f"{self.block}/diskseq")  # changes when the device is detached
        self.pids = [self.watchdog, int(cluster.mount_pids(self.path)["pid"])]

    def is_waited_for(self):
        return read(f"{self.block}/inflight").split()[1] != b"0"

    def signal(self, number):
        for pid in self.pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def lose_power(self):
        self.signal(signal.SIGSTOP)
        self.signal(signal.SIGKILL)

    def wait_until_gone(self):
        for pid in self.pids:
            wait_ended("the mount's process", pid)
        LIBC.umount2(os.fsencode(self.path), MNT_DETACH)
        self.cluster.mounts.remove(self.path)
        wait_for("the loop device to go", lambda: read(f"{self.block}/diskseq") != self.use)


@contextlib.contextmanager
def paused(cluster, names):
    """Starts no command at its end, so the caller may have files open."""
    pids = [cluster.pid(name) for name in names]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def in_thread(call, *arguments):
    return concurrent.futures.ThreadPoolExecutor(1).submit(call, *arguments)


def some_files(top, count=12):
    """Writes files of several sizes in a new directory, and returns them by their path."""
    os.mkdir(top)
    files = {f"{top}/{number}": os.urandom(1 + 3 ** number % 300_000) for number in range(count)}
    for path, data in files.items():
        write(f"{path}.new", data)
        os.rename(f"{path}.new", path)
    return files


def assert_stored(cluster, files):
    """Through a new mount at the same place."""
    path = cluster.mount()
    wrong = [name for name, data in files.items() if not os.path.exists(name) or not read(name).startswith(data)]
    cluster.umount(path)
    assert not wrong, f"{len(wrong)} of {len(files)} files are missing or incomplete: {wrong[:5]}"


def keep_writing(top, done, stop):
    """Adds each closed file to `done`, until the mount dies."""
    with contextlib.suppress(OSError):
        os.mkdir(top)
        for number in itertools.takewhile(lambda _: not stop.wait(0.001), itertools.count()):
            write(f"{top}/{number}", data := os.urandom(3000))
            done[f"{top}/{number}"] = data


def kill_after_sync(cluster, name, sync):
    """Returns what must have survived: also an open file, and the files of other writers."""
    mount = Gated(cluster)
    top, others, stop = f"{mount.path}/{name}/own", {}, threading.Event()
    writers = [in_thread(keep_writing, f"{top}-{writer}", others, stop) for writer in range(2)]
    files = some_files(top)
    fd = os.open(f"{top}/open", os.O_WRONLY | os.O_CREAT)
    if int(name[-1]) % 2 == 1:
        assert sync(fd) == 0  # the next changes must make the gate dirty again
    os.write(fd, files.setdefault(f"{top}/open", os.urandom(100_000)))
    files.update(others.copy())
    result = sync(fd)
    mount.lose_power()
    stop.set()
    concurrent.futures.wait(writers)
    LIBC.close(fd)
    mount.wait_until_gone()
    assert result == 0, os.strerror(result)
    return files


def kill_after_umount(cluster, name):
    mount = Gated(cluster)
    files = some_files(f"{mount.path}/{name}/own")
    umount(mount.path)
    mount.lose_power()
    mount.wait_until_gone()
    return files


def start_with_short_sessions(cluster):
    """Each killed mount leaves a session behind, with leases that the next mount needs."""
    cluster.configure({"master": {"cluster": {"session_time": '"4s"'}, **STEADY}})
    cluster.up()


def kill_after_calls(cluster, rounds, syncs):
    """Each round has its own directory, so it needs no lease of a killed mount."""
    start_with_short_sessions(cluster)
    path = cluster.mount()
    names = [(f"{kind}-{number}", sync) for number in range(rounds) for kind, sync in [*enumerate(syncs), ("umount", None)]]
    for name, _ in names:
        os.mkdir(f"{path}/{name}")
    cluster.umount(path)
    files = {}
    for name, sync in names:
        files |= kill_after_sync(cluster, name, sync) if sync else kill_after_umount(cluster, name)
    assert_stored(cluster, files)
    print(f"        {len(files)} files have survived {len(names)} kills")


def syncfs_and_umount_wait(cluster):
    kill_after_calls(cluster, 4, [syncfs])


def two_hundred_kills(cluster):
    kill_after_calls(cluster, 200, [syncfs])


def twenty_kills_also_after_sync(cluster):
    kill_after_calls(cluster, 20, [syncfs, lambda _: os.sync() or 0])


def syncfs_covers_stores_into_mappings(cluster):
    start_with_short_sessions(cluster)
    mount = Gated(cluster)
    write(path := f"{mount.path}/mapped", bytes(size := 4 << 20))
    fd = os.open(path, os.O_RDWR)
    mapping = mmap.mmap(fd, size)
    for _ in range(3):  # later stores cause no request at all
        mapping[:] = data = os.urandom(size)
        assert syncfs(fd) == 0
    mount.lose_power()
    with contextlib.suppress(OSError):
        mapping.close()
    LIBC.close(fd)
    mount.wait_until_gone()
    assert_stored(cluster, {path: data})


def a_waiting_call_survives_the_process(cluster):
    cluster.configure(LONG_SESSIONS_NO_ELECTIONS)
    cluster.up()
    mount = Gated(cluster, options=f"mount_timeout={PATIENCE},master_timeout={PATIENCE}")
    mount.remount()
    root = os.open(mount.path, os.O_RDONLY)
    fd = os.open(f"{mount.path}/synced", os.O_WRONLY | os.O_CREAT)
    with paused(cluster, SERVERS):
        os.write(fd, b"data")
        call = in_thread(syncfs, root)
        wait_for("syncfs to reach the gate", mount.is_waited_for)
        for number in signal.SIGKILL, signal.SIGSEGV:
            mount.kill(number)
        os.write(fd, b" and more")  # makes the other page dirty
        assert not call.done()
    assert call.result(PATIENCE) == 0
    os.close(fd), os.close(root)
    mount.pids[1] = mount.process()
    umount(mount.path)
    mount.lose_power()
    mount.wait_until_gone()
    assert not mount.events("mount.durable_close")


def an_outage_does_not_hang_the_machine_and_loses_nothing(cluster):
    cluster.configure(LONG_SESSIONS_NO_ELECTIONS)
    cluster.up()
    mount = Gated(cluster, options="hard,master_timeout=2s")
    fd = os.open(path := f"{mount.path}/file", os.O_WRONLY | os.O_CREAT)
    with paused(cluster, SERVERS):
        os.write(fd, b"kept")
        assert [syncfs(fd), syncfs(fd)] == [errno.EIO, errno.EIO]
    os.fsync(fd)  # the gate has not used up a report, and has caused none
    wait_for("syncfs to succeed again", lambda: syncfs(fd) == 0)
    os.close(fd)
    script = 'exec 3>>"$0"; echo; read _; printf " twice" >&3; echo; read _'
    with subprocess.Popen(["sh", "-c", script, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as writer:
        writer.stdout.readline()
        with paused(cluster, SERVERS):
            writer.stdin.write(b"\n"), writer.stdout.readline()
            writer.kill(), writer.wait(PATIENCE)  # its close would wait
            umount(mount.path)
    mount.wait_until_gone()
    assert mount.events("mount.sync_gave_up") and "clean=true" in mount.events("mount.ended")[0]
    assert_stored(cluster, {path: b"kept twice"})


def killed_processes_release_a_waiting_call(cluster):
    cluster.up()
    for end in Gated.lose_power, lambda mount: LIBC.umount2(os.fsencode(mount.path), MNT_FORCE):
        mount = Gated(cluster, options=f"master_timeout={10 * PATIENCE}")
        fd = os.open(f"{mount.path}/{mount.watchdog}", os.O_WRONLY | os.O_CREAT)
        with paused(cluster, SERVERS):
            os.write(fd, b"data")
            call = in_thread(syncfs, fd)
            wait_for("syncfs to reach the gate", mount.is_waited_for)
            end(mount)
            assert call.result(PATIENCE) == errno.EIO
        LIBC.close(fd)
        mount.wait_until_gone()


def an_idle_mount_that_is_stopped_blocks_no_sync(cluster):
    cluster.up()
    mount = Gated(cluster)
    root = os.open(mount.path, os.O_RDONLY)
    writes = read(f"{mount.block}/stat").split()[4]
    os.mkdir(f"{mount.path}/new")
    wait_for("the gate to become clean", lambda: read(f"{mount.block}/stat").split()[4] != writes)
    mount.signal(signal.SIGSTOP)
    try:
        assert in_thread(syncfs, root).result(PATIENCE) == 0
        os.close(root)
        assert "processes are stopped" in run([CAIRN, "umount", mount.path], check=False).stdout
    finally:
        mount.signal(signal.SIGCONT)


def a_held_mount_without_a_process_releases_syncfs(cluster):
    """Takes a minute."""
    with Node(cluster) as node:
        pod, mount = node.pod()
        fd = os.open(f"{node.path}/mapped", os.O_RDWR | os.O_CREAT)  # keeps the gate dirty
        os.write(fd, b"kept")
        process = mount.process()
        pod.kill()
        wait_ended("the mount's process", process)
        assert in_thread(syncfs, fd).result(60 + PATIENCE) == errno.EIO
        assert b"hold.gate_aborted" in read(node.holder_log)
        assert node.pod()[1].events("mount.durable_close")
        os.close(fd)
        assert read(f"{node.path}/mapped") == b"kept"
        cluster.umount(node.path)


@single_master("the mounts share no file")
def the_gate_identifies_its_mountpoint(cluster):
    """The NFS server asks blkid, and otherwise uses the device's number."""
    cluster.up()

    def identities(names):
        mounts = {name: Gated(cluster, name) for name in names}
        found = {}
        for name, mount in mounts.items():
            os.mknod(device := f"{cluster.folder}/device", stat.S_IFBLK | 0o600, os.stat(mount.path).st_dev)
            found[name] = run(["blkid", "--probe", "--match-tag", "UUID", "--output", "value", device]).stdout
            os.unlink(device)
            umount(mount.path)
            mount.wait_until_gone()
        return found

    first = identities("ab")
    assert first["a"] != first["b"] and identities("ba") == first, first


def doctor_note(cluster):
    findings = json.loads(run([CAIRN, "doctor", "--master", cluster.masters(), "--json"], check=False).stdout)["findings"]
    return [json.dumps(finding) for finding in findings if "durable_close" in finding.values()]


@single_master("the mounts share no file")
def a_mount_without_a_gate_defers_nothing(cluster):
    start_with_short_sessions(cluster)
    chosen = Mount(cluster, "chosen", "nogate,names=local")
    assert not chosen.events("mount.durable_close") and not doctor_note(cluster)
    mount = Mount(cluster, options="nogate")
    assert table_entry(mount.path)[1] == "fuse.cairn"
    assert len(wait_for("the note in the log", lambda: mount.events("mount.durable_close"))) == 1
    assert "names=local" in doctor_note(cluster)[0]
    pids = mount.watchdog, mount.process()
    files = some_files(f"{mount.path}/closed")
    for number, pid in itertools.product((signal.SIGSTOP, signal.SIGKILL), pids):
        os.kill(pid, number)
    wait_ended("the mount's process", pids[1])
    umount(mount.path, MNT_DETACH)
    cluster.mounts.remove(mount.path)
    assert_stored(cluster, files)


def a_mount_of_the_previous_release_keeps_its_defaults(cluster):
    """Its state has format 1. upgrade_test takes over from the real program."""
    cluster.configure(LONG_SESSIONS_NO_ELECTIONS)
    cluster.up()
    mount = Mount(cluster, options=f"nogate,mount_timeout={PATIENCE}")
    assert os.getxattr(mount.path, HARD_XATTR) == b""
    state = next(path for path in glob.glob(f"/proc/{mount.watchdog}/fd/*") if "memfd:cairn-mount-state " in os.readlink(path))
    with open(state, "r+b", buffering=0) as memory:
        assert memory.read(16) == b"CAIRNMNT" + struct.pack("=II", 3, 3)
        os.pwrite(memory.fileno(), struct.pack("=II", 1, 1), 8)
    mount.remount()
    assert len(mount.events("mount.durable_close")) == 1 and not doctor_note(cluster)
    with fails(errno.EOPNOTSUPP):
        os.getxattr(mount.path, HARD_XATTR)


def a_mount_that_loses_its_gate_defers_nothing(cluster):
    start_with_short_sessions(cluster)
    mount = Gated(cluster)
    files = some_files(f"{mount.path}/before")
    device = os.stat(mount.path).st_dev
    own = f"/{os.major(device) << 20 | os.minor(device)}/abort"
    for path in glob.glob(f"/proc/{mount.pids[1]}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(path).endswith("/abort") and not os.readlink(path).endswith(own):
                write(path, b"1")
    wait_for("the note in the log", lambda: mount.events("mount.durable_close"))
    run([CAIRN, "sync", mount.path])
    files |= some_files(f"{mount.path}/after")
    mount.lose_power()
    mount.wait_until_gone()
    assert_stored(cluster, files)


def a_container_ends_with_its_files_stored(cluster):
    """The last job ends with a dirty gate, and its mount's process is the last one of the mount namespace."""
    start_with_short_sessions(cluster)
    os.mkdir(source := f"{cluster.folder}/source")
    os.mkdir(path := f"{cluster.folder}/mnt")
    files = {}
    for number, (options, end) in enumerate((("rw", "true"), ("names=local", 'umount "$2"'), ("names=local", 'sync -f "$2"; mkdir "$2/last"'))):
        made = some_files(f"{source}/{number}")
        job = f'"$0" mount "$1" "$2" -o {options}; cp -r "$3" "$2"; {end}'
        subprocess.run([*IN_CONTAINER, "sh", "-ec", job, CAIRN, cluster.masters(), path, f"{source}/{number}"], check=True, timeout=PATIENCE,
                       env={**os.environ, "CAIRN_RUN_DIR": f"{cluster.folder}/run-{number}"})
        files |= {name.replace(source, path): data for name, data in made.items()}
    assert len(glob.glob(f"{cluster.folder}/run-*/*.log")) == 3
    assert_stored(cluster, files)


if __name__ == "__main__":
    hide_other_mounts()  # only the last unmount waits, so no other test's namespace may get a copy
    main([syncfs_and_umount_wait, syncfs_covers_stores_into_mappings, a_waiting_call_survives_the_process,
          an_outage_does_not_hang_the_machine_and_loses_nothing, killed_processes_release_a_waiting_call,
          an_idle_mount_that_is_stopped_blocks_no_sync, a_mount_without_a_gate_defers_nothing, a_mount_that_loses_its_gate_defers_nothing,
          a_mount_of_the_previous_release_keeps_its_defaults, a_container_ends_with_its_files_stored, the_gate_identifies_its_mountpoint],
         only_by_name=[a_held_mount_without_a_process_releases_syncfs, two_hundred_kills, twenty_kills_also_after_sync])
