"""A job that loses a lock or a change with its mount's session is fenced, and its files are saved. Other jobs go on."""

import contextlib
import errno
import fcntl
import json
import mmap
import multiprocessing
import os
import signal
import sqlite3
import stat
from pathlib import Path

from local_cluster import CAIRN, PATIENCE, main, run, wait_for

OLD, NEW = b"the first holder", b"the later holder"
USER = 4321
MERGE = 'for part in "$1".parts/*; do dd if="$part" of="../$1" seek="${part##*/}" oflag=seek_bytes conv=notrunc; done'


class Job:
    """A process group that runs Python statements. It inherits this module."""

    def __init__(self, **variables):
        self.pipe, theirs = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=self._serve, args=(theirs, variables), daemon=True)
        self.process.start()

    @staticmethod
    def _serve(pipe, variables):
        os.setpgid(0, 0)
        variables.update(globals())
        while True:
            statement = pipe.recv()
            try:
                exec(statement, variables)
                pipe.send("ok")
            except OSError as error:
                pipe.send(errno.errorcode[error.errno])
            except sqlite3.Error as error:
                pipe.send(str(error))

    def __call__(self, statement):
        self.pipe.send(statement)
        assert self.pipe.poll(PATIENCE), statement
        return self.pipe.recv()

    def must(self, *statements):
        for statement in statements:
            assert (answer := self(statement)) == "ok", f"{statement}: {answer}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.join()


def lock(path):
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    fcntl.flock(fd, fcntl.LOCK_EX)
    return fd


def open_synced(path):
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.write(fd, OLD)
    os.fsync(fd)
    return fd


def map_synced(path):
    return mmap.mmap(open_synced(path), len(OLD))


@contextlib.contextmanager
def stopped(cluster, mount):
    """The block must end the mount's session."""
    pid = int(cluster.mount_pids(mount)["pid"])
    cluster.stopped.add(pid)
    os.kill(pid, signal.SIGSTOP)
    yield
    os.kill(pid, signal.SIGCONT)
    cluster.stopped.discard(pid)
    os.statvfs(mount)  # waits for the next session


def a_lost_lock_file_guards_the_other_files(cluster, here, there):
    with Job(top=here) as holder, Job(top=here) as bystander, Job(top=there) as rival:
        holder.must("held, fd, mapping = lock(f'{top}/lock'), open_synced(f'{top}/write'), map_synced(f'{top}/mapping')",
                    "os.close(open_synced(f'{top}/open'))")
        bystander.must("fd = open_synced(f'{top}/own')")
        run([CAIRN, "sync", here])
        with stopped(cluster, here):
            rival.must("held = lock(f'{top}/lock')", "[Path(top, name).write_bytes(NEW) for name in ('write', 'mapping', 'open')]")
        changes = ["os.pwrite(fd, OLD, 0)", "mapping[:] = OLD; mapping.flush()", "Path(top, 'open').write_bytes(OLD)",
                   "os.unlink(f'{top}/lock')", "os.mkdir(f'{top}/new')", "os.chmod(f'{top}/open', 0)"]
        assert [holder(change) for change in changes] == ["EIO"] * len(changes)
        holder.must("assert Path(top, 'open').read_bytes() == NEW", "assert os.system(f'touch {top}/child 2> /dev/null') != 0")
        run([CAIRN, "remount", here])
        assert holder("os.mkdir(f'{top}/new')") == "EIO"
        bystander.must("os.write(fd, NEW); os.fsync(fd)", "os.mkdir(f'{top}/new')")
        assert [Path(there, name).read_bytes() for name in ("write", "mapping", "open")] == [NEW] * 3


def sqlite_leaves_the_next_owners_journal(cluster, here, there):
    connect = "db = sqlite3.connect(f'{top}/db', isolation_level=None, timeout=60)"
    with Job(top=here) as first, Job(top=there) as second:
        second.must(connect, "db.execute('create table t (n)')", "db.execute('insert into t values (0)')")
        first.must(connect, "db.execute('begin')", "db.execute('update t set n = 1')")
        with stopped(cluster, here):
            second.must("db.execute('begin')", "db.execute('update t set n = 2')")
        assert first("db.execute('commit')") != "ok"
        first("db.close()")
        assert os.path.exists(f"{there}/db-journal")
        second.must("db.execute('commit')", "assert db.execute('select n from t').fetchall() == [(2,)]")


def unsynced_files_are_saved(cluster, here, there):
    """Stopped chunkservers keep the mount from writing the data."""
    servers = [name for name in cluster.programs() if name.startswith("chunkserver")]
    os.mkdir(f"{here}/work")
    os.chmod(f"{here}/work", 0o2775)
    with Job(top=f"{here}/work") as writer:
        writer.must("fd = open_synced(f'{top}/log')", f"os.fchown(fd, {USER}, {USER})")
        writer.must("new = os.open(f'{top}/new', os.O_WRONLY | os.O_CREAT)", f"os.fchown(new, {USER}, 600)", "os.fchmod(new, 0o664)")
        run([CAIRN, "sync", here], check=False)  # reports the losses of the other scenes
        for name in servers:
            cluster.signal(name, signal.SIGSTOP)
        writer.must("os.write(fd, NEW)", "os.write(new, NEW)")
        with stopped(cluster, here):
            for name in servers:
                cluster.signal(name, signal.SIGCONT)
            os.stat(f"{there}/work/log")
        assert writer("os.fsync(fd)") == "EIO"
    event = wait_for("the saved files", lambda: [line for line in Path(cluster.mount_pids(here)["log_file"]).read_text().splitlines()
                                                 if "client.files_saved" in line and "/work/" in line])[0]
    saved = Path(json.loads(event.split("path=")[1].split(" files=")[0]))
    assert saved.parent == Path(here, "work") and saved.name in os.listdir(f"{there}/work"), event
    assert (saved / "log.parts" / str(len(OLD))).read_bytes() == (saved / "new").read_bytes() == NEW
    for path, group, mode in ((saved, None, 0o700), (saved / "log.parts", None, 0o700), (saved / "new", 600, 0o664)):
        found = path.stat()
        assert (found.st_uid, stat.S_IMODE(found.st_mode)) == (USER, mode) and group in (None, found.st_gid), (path, found)
    run(["sh", "-c", MERGE, "sh", "log"], cwd=saved)
    assert Path(there, "work/log").read_bytes() == OLD + NEW


def with_handles_as_jobs_a_server_goes_on(cluster, _, there):
    served = cluster.mount("served", "jobs=handles")
    with Job(top=served) as server:
        server.must("first, second = lock(f'{top}/first'), lock(f'{top}/second')")
        run([CAIRN, "lock", "break", f"{there}/first"])
        wait_for("the fence", lambda: server("os.write(first, OLD)") == "EIO")
        server.must("os.write(second, OLD)", "os.write(lock(f'{top}/first'), OLD)")


def a_group_from_outside_the_namespace_is_a_job(cluster, *_):
    """The mount sees the processes, but not the leader of their group."""
    script = """
        "$0" mount "$1" "$2"
        (flock 9; "$0" lock break "$2/outer"; while mkdir "$2/late" && rmdir "$2/late"; do :; done) 9>"$2/outer"
        setsid --wait mkdir "$2/free" && "$0" umount "$2" """
    os.mkdir(inner := f"{cluster.folder}/inner")
    done = run(["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", script, CAIRN, cluster.masters(), inner])
    assert "Input/output error" in done.stdout, done.stdout


def scenes_of_two_mounts(cluster):
    cluster.configure({"master": {"cluster": {"session_time": '"3 s"'}}})
    cluster.up()
    here, there = cluster.mount(), cluster.mount("other")
    for scene in (a_lost_lock_file_guards_the_other_files, sqlite_leaves_the_next_owners_journal, unsynced_files_are_saved,
                  with_handles_as_jobs_a_server_goes_on, a_group_from_outside_the_namespace_is_a_job):
        scene(cluster, here, there)


if __name__ == "__main__":
    main([scenes_of_two_mounts], masters=3)
