"""File locks on real mounts: fcntl (POSIX and open file description locks) and flock behave as on a local directory,
for processes on one mount and on two. Also waiting, signals, deadlocks, crashes, and SQLite."""

import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import json
import mmap
import os
import random
import select
import signal
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import time

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_ended, wait_for, wait_for_data
from support.late_followers import with_late_followers
from support.system_calls import LIBC

LIBC.mmap.restype = ctypes.c_void_p
LIBC.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long]
LIBC.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
OFD_GETLK, OFD_SETLK, OFD_SETLKW = 36, 37, 38
FLOCK = "hhqqi4x"  # struct flock


# ---- a process that executes commands

def ranged(fd, command, mode, start, length):
    kind = {"r": fcntl.F_RDLCK, "w": fcntl.F_WRLCK, "u": fcntl.F_UNLCK}[mode]
    return struct.unpack(FLOCK, fcntl.fcntl(fd, command, struct.pack(FLOCK, kind, os.SEEK_SET, start, length, 0)))


def obey(fds, words):
    what, *rest = words
    if what == "open":
        name, path, flags = rest
        fds[name] = os.open(path, os.O_RDONLY if flags == "r" else os.O_RDWR)
        return "ok"
    if what == "dup":
        fds[rest[1]] = os.dup(fds[rest[0]])
        return "ok"
    if what == "close":
        os.close(fds.pop(rest[0]))
        return "ok"
    if what == "close all":
        while fds:
            os.close(fds.popitem()[1])
        return "ok"
    if what == "map":  # Python's own mmap keeps a descriptor
        fds[rest[1]] = LIBC.mmap(None, 10, mmap.PROT_READ, mmap.MAP_SHARED, fds[rest[0]], 0)
        return "ok"
    if what == "unmap":
        return "ok" if LIBC.munmap(fds.pop(rest[0]), 10) == 0 else "failed"
    if what == "write":
        os.pwrite(fds[rest[0]], rest[1].encode(), 0)
        return "ok"
    if what == "sql":
        if rest[0] not in fds:
            fds[rest[0]] = sqlite3.connect(rest[0], isolation_level=None)
        fds[rest[0]].execute(rest[1]).fetchall()
        return "ok"
    if what == "flock":
        fcntl.flock(fds[rest[0]], {"r": fcntl.LOCK_SH, "w": fcntl.LOCK_EX, "u": fcntl.LOCK_UN}[rest[1]] | (0 if rest[2] else fcntl.LOCK_NB))
        return "ok"
    fd, mode, start, length = rest
    commands = {"set": fcntl.F_SETLK, "wait": fcntl.F_SETLKW, "get": fcntl.F_GETLK, "oset": OFD_SETLK, "owait": OFD_SETLKW, "oget": OFD_GETLK}
    result = ranged(fds[fd], commands[what], mode, start, length)
    if what not in ("get", "oget"):
        return "ok"
    return "free" if result[0] == fcntl.F_UNLCK else f"taken {result[4]}"


def player():
    """Reads one command per line, and replies to each with one line."""
    class Alarm(Exception):
        pass

    def alarmed(*_):
        raise Alarm

    signal.signal(signal.SIGALRM, alarmed)
    fds = {}
    for line in sys.stdin:
        try:
            answer = obey(fds, json.loads(line))
        except OSError as error:
            names = {errno.EACCES: "EAGAIN", errno.EDEADLK: "EDEADLK"}  # the usual one of two names
            answer = names.get(error.errno, errno.errorcode[error.errno])
        except sqlite3.OperationalError as error:
            answer = str(error)
        except Alarm:
            answer = "EINTR"
        print(json.dumps(answer), flush=True)


class Player:
    def __init__(self):
        self.process = subprocess.Popen([sys.executable, __file__, "--player"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        process_group=0)
        self.pid = self.process.pid

    def tell(self, *words):
        self.process.stdin.write(json.dumps(words) + "\n")
        self.process.stdin.flush()

    def answer(self):
        assert self.ready(PATIENCE), f"no answer in {PATIENCE} s"
        return json.loads(self.process.stdout.readline())

    def ready(self, seconds=0):
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def ask(self, *words):
        self.tell(*words)
        return self.answer()

    def end(self):
        self.process.kill()
        self.process.wait()


def players(count):
    return [Player() for _ in range(count)]


# ---- comparison with a local directory

def script(seed):
    """Random commands for three processes, each with its own open files. Locks do not wait."""
    rng = random.Random(seed)
    steps, opened, number = [], {0: [], 1: [], 2: []}, 0
    for _ in range(120):
        who = rng.randrange(3)
        if not opened[who] or (len(opened[who]) < 4 and rng.random() < 0.1):
            number += 1
            name = f"fd{number}"
            if opened[who] and rng.random() < 0.3:
                steps.append((who, "dup", rng.choice(opened[who]), name))
            else:
                steps.append((who, "open", name, f"file{rng.randrange(2)}", "rw"))
            opened[who].append(name)
            continue
        fd = rng.choice(opened[who])
        what = rng.choices(["set", "oset", "flock", "get", "oget", "close"], [6, 4, 4, 2, 2, 1])[0]
        mode = rng.choice("rwwu" if what in ("set", "oset", "flock") else "rw")
        if what == "close":
            opened[who].remove(fd)
            steps.append((who, "close", fd))
        elif what == "flock":
            steps.append((who, "flock", fd, mode, False))
        else:
            steps.append((who, what, fd, mode, rng.randrange(0, 12), rng.choice([0, 1, 2, 5])))
    return steps


def play(actors, seed, folders, expected=None):
    """The results of all steps. `folders`: the working directories of the processes."""
    for name in ("file0", "file1"):
        with open(os.path.join(folders[0], name), "w") as f:
            f.write("x" * 20)
    answers = []
    for i, (who, what, *rest) in enumerate(script(seed)):
        if what == "open":
            rest = [rest[0], os.path.join(folders[who % len(folders)], rest[1]), rest[2]]
        answer = simple(actors[who].ask(what, *rest))
        if expected and answer != expected[i]:
            difference = f"seed {seed}, step {i} {(who, what, *rest)}: {answer}, on a local directory {expected[i]}"
            assert expected[i] in ("ok", "free"), difference
            # The kernel reports the end of an open file only after close() has returned.
            wait_for_data(difference, lambda: actors[who].ask(what, *rest) == expected[i])
        answers.append(answer)
    for actor in actors:
        assert actor.ask("close all") == "ok"
    for name in ("file0", "file1"):
        os.unlink(os.path.join(folders[0], name))
    return answers


def simple(answer):
    return answer.split()[0] if isinstance(answer, str) else answer


def compare_with_local(folders, seeds):
    actors = players(3)
    try:
        with tempfile.TemporaryDirectory() as local:
            for seed in seeds:
                play(actors, seed, folders, expected=play(actors, seed, [local]))
    finally:
        for actor in actors:
            actor.end()


def one_mount_is_like_a_local_directory(cluster):
    cluster.up()
    compare_with_local([cluster.mount()], range(1, 5))


@three_masters
def two_mounts_are_like_a_local_directory(cluster):
    cluster.up()
    compare_with_local([cluster.mount("a"), cluster.mount("b")], range(101, 106))


# ---- two mounts and a file on them

class Pair:
    def __init__(self, cluster, options=""):
        cluster.up()
        self.cluster = cluster
        self.mounts = [cluster.mount("a", options), cluster.mount("b")]
        with open(os.path.join(self.mounts[0], "f"), "w") as f:
            f.write("x" * 100)
        self.actors = players(2)
        for actor, mount in zip(self.actors, self.mounts):
            assert actor.ask("open", "f", os.path.join(mount, "f"), "rw") == "ok"

    def wait_for_waiters(self, count):
        """Waits until the masters know of this many processes that wait for a lock on the file."""
        def waiters():
            listed = json.loads(run([CAIRN, "lock", "list", os.path.join(self.mounts[1], "f"), "--json"]).stdout)["locks"]
            return sum(lock["state"] == "waits" for lock in listed)

        wait_for(f"{count} waiters", lambda: waiters() == count)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for actor in self.actors:
            actor.end()


def waits_and_signals(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        for how in (("set", "wait"), ("oset", "owait"), ("flock", "flock")):
            lock = (lambda what, mode, wait=False: ("flock", "f", mode, wait) if what == "flock" else (what, "f", mode, 0, 10))
            assert one.ask(*lock(how[0], "w")) == "ok"
            assert two.ask(*lock(how[0], "r")) == "EAGAIN"
            # Any signal interrupts the wait.
            two.tell(*lock(how[1], "r", True))
            pair.wait_for_waiters(1)
            two.process.send_signal(signal.SIGALRM)
            assert two.answer() == "EINTR", how
            pair.wait_for_waiters(0)
            # An interrupted request must not take effect later.
            two.tell(*lock(how[1], "w", True))
            pair.wait_for_waiters(1)
            assert not two.ready()
            assert one.ask(*lock(how[0], "u")) == "ok"
            assert two.answer() == "ok"
            assert one.ask(*lock(how[0], "r")) == "EAGAIN"
            assert two.ask(*lock(how[0], "u")) == "ok"
            assert one.ask(*lock(how[0], "w")) == "ok"
            assert one.ask(*lock(how[0], "u")) == "ok"


def a_circle_of_two_mounts_is_a_deadlock(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        assert one.ask("set", "f", "w", 0, 1) == "ok"
        assert two.ask("set", "f", "w", 1, 1) == "ok"
        one.tell("wait", "f", "w", 1, 1)
        pair.wait_for_waiters(1)
        assert not one.ready()
        assert two.ask("wait", "f", "w", 0, 1) == "EDEADLK"
        assert two.ask("set", "f", "u", 0, 0) == "ok"
        assert one.answer() == "ok"


def getlk_names_who_is_here(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        three = Player()
        assert three.ask("open", "f", os.path.join(pair.mounts[0], "f"), "rw") == "ok"
        assert one.ask("set", "f", "w", 5, 5) == "ok"
        assert three.ask("get", "f", "r", 0, 0) == f"taken {one.pid}"
        assert two.ask("get", "f", "r", 0, 0) == "taken 0"
        assert three.ask("get", "f", "r", 0, 0) == f"taken {one.pid}"
        assert two.ask("get", "f", "r", 10, 0) == "free"
        three.end()


@three_masters
def whoever_dies_lets_go(cluster):
    with Pair(cluster, options="norestart") as pair:
        one, two = pair.actors
        # Kill the process that holds the lock.
        for words in (("set", "f", "w", 0, 0), ("oset", "f", "w", 0, 0), ("flock", "f", "w", False)):
            holder = Player()
            assert holder.ask("open", "f", os.path.join(pair.mounts[0], "f"), "rw") == "ok"
            assert holder.ask(*words) == "ok"
            assert two.ask(*words) == "EAGAIN"
            holder.end()
            wait_for("the lock of a process that died", lambda: two.ask(*words) == "ok")
            assert two.ask(words[0], "f", "u", *words[3:]) == "ok"
        # A process that is killed while it waits must leave no lock behind.
        assert two.ask("set", "f", "w", 0, 0) == "ok"
        waiting = Player()
        assert waiting.ask("open", "f", os.path.join(pair.mounts[0], "f"), "rw") == "ok"
        waiting.tell("wait", "f", "w", 0, 0)
        pair.wait_for_waiters(1)
        assert not waiting.ready()
        waiting.end()
        assert two.ask("set", "f", "u", 0, 0) == "ok"
        pair.wait_for_waiters(0)
        time.sleep(0.5)  # time for the mount to take the lock by mistake
        wait_for("the lock that a killed process waited for", lambda: two.ask("set", "f", "w", 0, 0) == "ok")
        assert two.ask("set", "f", "u", 0, 0) == "ok"
        # Kill the mount that holds the lock.
        assert one.ask("set", "f", "w", 0, 0) == "ok"
        two.tell("wait", "f", "w", 0, 0)
        pair.wait_for_waiters(1)
        assert not two.ready()
        pid = int(cluster.mount_pids(pair.mounts[0])["pid"])
        os.kill(pid, signal.SIGKILL)
        wait_ended("the mount", pid)
        assert two.answer() == "ok"


def a_closed_descriptor_takes_its_process_locks(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        assert one.ask("set", "f", "w", 0, 0) == "ok"
        # A read-only descriptor that was opened when there were locks: its close also releases them.
        assert one.ask("open", "again", os.path.join(pair.mounts[0], "f"), "r") == "ok"
        assert two.ask("set", "f", "r", 0, 0) == "EAGAIN"
        assert one.ask("close", "again") == "ok"
        assert two.ask("set", "f", "w", 0, 0) == "ok"
        assert two.ask("set", "f", "u", 0, 0) == "ok"
        # Two read-only descriptors that were opened before the file had any locks; a duplicate counts as well.
        os.mknod(os.path.join(pair.mounts[0], "g"))
        for second in ("open", "dup"):
            assert one.ask("open", "reader", os.path.join(pair.mounts[0], "g"), "r") == "ok"
            words = ["open", "second", os.path.join(pair.mounts[0], "g"), "r"] if second == "open" else ["dup", "reader", "second"]
            assert one.ask(*words) == "ok"
            assert two.ask("open", "g", os.path.join(pair.mounts[1], "g"), "rw") == "ok"
            assert one.ask("set", "reader", "r", 0, 0) == "ok"
            assert two.ask("set", "g", "w", 0, 0) == "EAGAIN"
            assert one.ask("close", "second") == "ok"
            assert two.ask("set", "g", "w", 0, 0) == "ok"
            for actor, name in ((two, "g"), (one, "reader")):
                assert actor.ask("close", name) == "ok"
        # A lock set through a read-only descriptor.
        assert one.ask("open", "reader", os.path.join(pair.mounts[0], "f"), "r") == "ok"
        assert one.ask("set", "reader", "r", 0, 0) == "ok"
        assert two.ask("set", "f", "w", 0, 0) == "EAGAIN"
        assert one.ask("close", "reader") == "ok"
        wait_for("the lock of a closed descriptor", lambda: two.ask("set", "f", "w", 0, 0) == "ok")


def a_late_end_of_a_handle_takes_no_later_lock(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        assert one.ask("open", "reader", os.path.join(pair.mounts[0], "f"), "r") == "ok"
        assert one.ask("set", "reader", "r", 0, 10) == "ok"
        assert one.ask("map", "reader", "mapping") == "ok"
        assert one.ask("close", "reader") == "ok"
        assert one.ask("set", "f", "w", 0, 10) == "ok"
        assert one.ask("unmap", "mapping") == "ok"  # only now does the kernel release the handle
        time.sleep(0.3)
        assert two.ask("set", "f", "r", 0, 10) == "EAGAIN"
        assert one.ask("set", "f", "u", 0, 0) == "ok"
        assert two.ask("set", "f", "r", 0, 10) == "ok"


@three_masters
def a_mount_ends_though_somebody_waits_for_a_lock(cluster):
    cluster.configure({"master": {"cluster": {"session_time": '"10min"'}}})  # its locks must not stay until its session expires
    with Pair(cluster) as pair:
        one, two = pair.actors
        three, four = players(2)
        pair.actors += [three, four]
        for actor in (three, four):
            assert actor.ask("open", "f", os.path.join(pair.mounts[0], "f"), "rw") == "ok"
        assert two.ask("set", "f", "w", 0, 10) == "ok"
        assert three.ask("set", "f", "w", 20, 10) == "ok"
        one.tell("wait", "f", "w", 0, 10)  # held by another mount
        four.tell("flock", "f", "w", True)
        assert four.answer() == "ok"
        three.tell("flock", "f", "w", True)  # held by a process on the same mount
        pair.wait_for_waiters(2)
        assert not one.ready() and not three.ready()
        pid = int(cluster.mount_pids(pair.mounts[0])["pid"])
        os.kill(pid, signal.SIGTERM)
        wait_ended("the mount", pid)
        for actor in (one, three):
            assert actor.answer() != "ok"
        wait_for("the locks of a mount that has ended", lambda: two.ask("set", "f", "w", 20, 10) == "ok")
        subprocess.run(["umount", "-l", pair.mounts[0]], stderr=subprocess.DEVNULL, check=False)
        cluster.mounts.remove(pair.mounts[0])


def breaking_tells_the_holder(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        assert one.ask("set", "f", "w", 0, 10) == "ok"
        two.tell("wait", "f", "w", 0, 0)
        pair.wait_for_waiters(1)
        assert not two.ready()
        path = os.path.join(pair.mounts[1], "f")
        listed = json.loads(run([CAIRN, "lock", "list", path, "--json"]).stdout)["locks"]
        assert [lock["state"] for lock in listed] == ["held", "waits"], listed
        assert listed[0]["mountpoint"] == pair.mounts[0] and listed[0]["pid"] == one.pid, listed
        assert listed[0]["host"] == socket.gethostname(), listed
        for name in (path, f"/proc/{two.pid}/fd/3"):
            assert "exclusive" in run([CAIRN, "lock", "list", name]).stdout
        why = json.loads(run([CAIRN, "why", path, "--json"]).stdout)
        assert len(why["locks"]) == 2 and len(why["open"]) == 2, why
        assert pair.mounts[0] in run([CAIRN, "why", path]).stdout
        broken = json.loads(run([CAIRN, "lock", "break", path, "--json"]).stdout)["broken"]
        assert len(broken) == 1 and broken[0]["pid"] == one.pid, broken
        assert two.answer() == "ok"
        assert one.ask("set", "f", "u", 0, 0) == "ok"
        assert [one.ask("set", "f", "r", 0, 1), one.ask("write", "f", "late")] == ["EIO"] * 2, "the job is fenced"
        assert run([CAIRN, "lock", "list", os.path.join(pair.mounts[0], "missing")], check=False).returncode == 1


SHORT_SCENES = [waits_and_signals, a_circle_of_two_mounts_is_a_deadlock, getlk_names_who_is_here, a_closed_descriptor_takes_its_process_locks,
                a_late_end_of_a_handle_takes_no_later_lock, breaking_tells_the_holder]


@with_late_followers
def short_scenes_of_two_mounts(cluster):
    """They share a cluster, whose start costs more than a scene."""
    for scene in SHORT_SCENES:
        scene(cluster)
        for mount in list(cluster.mounts):
            cluster.umount(mount)


# ---- SQLite

def sqlite_on_one_mount_asks_nobody_for_locks(cluster):
    cluster.up()
    mount = cluster.mount()

    def metric(decided):
        return cluster.metrics(mount)[f'cairn_client_locks_total{{decided="{decided}"}}']

    db = sqlite3.connect(os.path.join(mount, "db"), isolation_level=None)
    for journal in ("delete", "wal"):
        assert db.execute(f"pragma journal_mode={journal}").fetchone()[0] == journal
        db.execute("create table if not exists t (n integer)")
        for i in range(3):
            db.execute("insert into t values (?)", (i,))
        asked, here = metric("at_master"), metric("here")
        for i in range(20):
            db.execute("insert into t values (?)", (i,))
            assert db.execute("select count(*) from t").fetchone()[0] > i
        assert metric("at_master") == asked, journal
        assert metric("here") > here, "they are asked of the mount"
    db.close()


COUNT = """
import sqlite3, sys
db = sqlite3.connect(sys.argv[1], timeout=int(sys.argv[3]), isolation_level=None)
for _ in range(int(sys.argv[2])):
    db.execute("begin immediate")
    n = db.execute("select n from t").fetchone()[0]
    db.execute("update t set n = ?", (n + 1,))
    db.execute("commit")
"""


@with_late_followers
def sqlite_writers_on_two_mounts_lose_nothing(cluster):
    cluster.up()
    mounts = [cluster.mount("a"), cluster.mount("b")]
    db = sqlite3.connect(os.path.join(mounts[0], "db"), isolation_level=None)
    db.execute("create table t (n integer)")
    db.execute("insert into t values (0)")
    db.close()
    writers = [subprocess.Popen([sys.executable, "-c", COUNT, os.path.join(mount, "db"), "8", str(PATIENCE)], stderr=subprocess.PIPE, text=True)
               for mount in mounts for _ in range(2)]
    for writer in writers:
        _, errors = writer.communicate(timeout=PATIENCE)
        assert writer.returncode == 0, errors
    for mount in mounts:
        db = sqlite3.connect(os.path.join(mount, "db"))
        assert db.execute("select n from t").fetchone()[0] == 32, mount
        assert db.execute("pragma integrity_check").fetchone()[0] == "ok"
        db.close()


@three_masters
def sqlite_in_wal_mode_admits_one_mount_at_a_time(cluster):
    cluster.up()
    here, there = (os.path.join(cluster.mount(name), "db") for name in "ab")

    def count(path):
        return subprocess.run([sys.executable, "-c", COUNT, path, "1", "0"], capture_output=True, text=True, check=False).stderr

    db = sqlite3.connect(here, isolation_level=None)
    db.executescript("pragma journal_mode=wal; create table t (n integer); insert into t values (0)")
    assert "locking protocol" in count(there)
    assert count(here) == ""
    db.close()
    assert count(there) == ""


def sqlite_without_its_lock_undoes_no_commit(cluster):
    cluster.up()
    mnt = cluster.mount()
    other, *losers = players(4)
    try:
        for loser, (mode, locked, ending) in zip(losers, (("delete", "db", "rollback"), ("delete", "db", "commit"), ("wal", "db-shm", "commit"))):
            directory = tempfile.mkdtemp(dir=mnt)
            path = f"{directory}/db"
            rows = "with recursive r(n) as (select 1 union select n + 1 from r limit 60) insert into t select 0, zeroblob(3000) from r"
            # The small cache makes SQLite write before the commit.
            for statement in (f"pragma journal_mode={mode}", "create table t (n, b)", rows, "pragma cache_size=10", "begin", "update t set n = 2"):
                assert loser.ask("sql", path, statement) == "ok"
            run([CAIRN, "lock", "break", f"{directory}/{locked}"])
            for statement in (rows, "update t set n = 3"):
                assert other.ask("sql", path, statement) == "ok"
            assert loser.ask("sql", path, ending) != "ok" or ending == "rollback"
            with contextlib.closing(sqlite3.connect(path)) as db:
                assert db.execute("select n, count(*) from t group by n").fetchall() == [(3, 120)], (mode, ending)
            assert loser.ask("sql", path, rows) != "ok", "it must be restarted"
    finally:
        for one in (other, *losers):
            one.end()


# ---- failures of masters

@three_masters
def the_first_calls_after_a_sleep_succeed(cluster):
    """Another mount has needed a lock in the meantime, which has ended the session. Programs that have lost nothing
    must not notice. SQLite has lost the lock of its transaction, and must."""
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("second")
    os.mkdir(f"{mnt}/sqlite")
    committer = Player()
    assert committer.ask("sql", f"{mnt}/sqlite/db", "pragma journal_mode=wal") == "ok"
    for statement in ("create table t (n integer)", "begin", "insert into t values (0)"):
        assert committer.ask("sql", f"{mnt}/sqlite/db", statement) == "ok"
    for name in ("changed", "cut", "locked", "removed", "renamed"):
        with open(f"{mnt}/{name}", "w") as f:
            f.write("content")
    run([CAIRN, "sync", mnt])
    locker = Player()
    assert locker.ask("open", "f", f"{mnt}/locked", "rw") == "ok"
    calls = {
        "mkdir": lambda: os.mkdir(f"{mnt}/made"),
        "create": lambda: os.close(os.open(f"{mnt}/created", os.O_CREAT | os.O_EXCL)),
        "rename": lambda: os.rename(f"{mnt}/renamed", f"{mnt}/other"),
        "chmod": lambda: os.chmod(f"{mnt}/changed", 0o600),
        "truncate": lambda: os.truncate(f"{mnt}/cut", 1),
        "unlink": lambda: os.unlink(f"{mnt}/removed"),
    }
    pid = int(cluster.mount_pids(mnt)["pid"])
    os.kill(pid, signal.SIGSTOP)
    cluster.stopped.add(pid)
    with open(f"{other}/sqlite/db", "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
    assert not any(s["mountpoint"] == mnt for s in cluster.status()["sessions"])
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as threads:
        results = {name: threads.submit(call) for name, call in calls.items()}
        locker.tell("set", "f", "w", 0, 0)
        os.kill(pid, signal.SIGCONT)
        cluster.stopped.discard(pid)
    failed = {name: str(result.exception()) for name, result in results.items() if result.exception()}
    assert not failed, failed
    assert locker.answer() == "ok"
    locker.end()
    assert committer.ask("sql", f"{mnt}/sqlite/db", "commit") == "disk I/O error"
    committer.end()


def an_election_keeps_locks(cluster):
    with Pair(cluster) as pair:
        one, two = pair.actors
        for _ in range(6):  # until the mount decides about locks itself
            assert one.ask("set", "f", "w", 0, 10) == "ok"
        assert two.ask("flock", "f", "w", False) == "ok"
        leader = wait_for("a leader", cluster.leader)
        cluster.kill(leader)
        wait_for("another master to lead", lambda: cluster.leader() not in (None, leader))
        assert two.ask("set", "f", "r", 5, 1) == "EAGAIN"
        assert one.ask("flock", "f", "r", False) == "EAGAIN"
        two.tell("wait", "f", "w", 0, 0)
        pair.wait_for_waiters(1)
        assert not two.ready()
        cluster.start(leader)
        wait_for("three masters", lambda: all(p["running"] for p in cluster.programs().values()))
        second = wait_for("a leader", cluster.leader)
        cluster.kill(second)
        wait_for("another master to lead", lambda: cluster.leader() not in (None, second))
        assert not two.ready(1)
        assert one.ask("set", "f", "u", 0, 0) == "ok"
        assert two.answer() == "ok", "it has asked the new leader"
        cluster.start(second)


TESTS = [one_mount_is_like_a_local_directory, two_mounts_are_like_a_local_directory, short_scenes_of_two_mounts, whoever_dies_lets_go,
         a_mount_ends_though_somebody_waits_for_a_lock, the_first_calls_after_a_sleep_succeed, sqlite_on_one_mount_asks_nobody_for_locks,
         sqlite_writers_on_two_mounts_lose_nothing, sqlite_in_wal_mode_admits_one_mount_at_a_time, sqlite_without_its_lock_undoes_no_commit]

if __name__ == "__main__":
    if sys.argv[1:] == ["--player"]:
        player()
    elif sys.argv[1:2] == ["--masters"]:
        sys.argv[1:3] = []
        main([an_election_keeps_locks], masters=3)
    else:
        main(TESTS)
