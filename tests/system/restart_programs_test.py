"""git, SQLite, PostgreSQL and a compiler work on a mount whose process is replaced again and again. No program may see
an error, and the results must equal those on a local disk.

    restart_programs_test.py [--seconds N] [NAME...]

Each test runs for at least N seconds (default 3), and until all programs have made progress through several restarts.
"""

import concurrent.futures
import contextlib
import hashlib
import os
import random
import signal
import sqlite3
import sys
import threading
import time

from local_cluster import CAIRN, main, run, wait_for
from support.restarts import LONG_SESSIONS, cached_mount

SOURCE = os.environ.get("CAIRN_SOURCE_DIR") or os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(SOURCE, "deploy", "examples"))

from database_servers import PostgreSql  # noqa: E402
from database_work import PgBench  # noqa: E402

SECONDS = 3
RESTARTS_MIN, STEPS_MIN, TRANSACTIONS_MIN = 4, 3, 50
DATE = "2020-01-01T00:00:00Z"
GIT = {"PATH": os.environ["PATH"], "GIT_AUTHOR_DATE": DATE, "GIT_COMMITTER_DATE": DATE}
REST = 0.25  # seconds after each round; leaves processor time to the tests that run beside this one


def put(path, data):
    with open(path, "wb") as f:
        f.write(data)


class QuickPostgreSql(PostgreSql):
    """initdb ends before the first restart, so its thousand syncs would test nothing."""

    def run(self, name, *args):
        return super().run(name, *args, *(["--no-sync"] if name == "initdb" else []))


class Git:
    @staticmethod
    def git(root, *words):
        return run(["git", "-C", root, "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "gc.auto=0", *words], env=GIT).stdout

    def step(self, root, number):
        if number == 0:
            self.git(root, "init", "-q")
        chooser = random.Random(number)
        for _ in range(10):
            put(f"{root}/file{chooser.randrange(100)}", chooser.randbytes(chooser.randrange(30_000)))
        self.git(root, "add", "-A")
        self.git(root, "commit", "-q", "-m", str(number))
        if number % 20 == STEPS_MIN - 1:
            self.git(root, "repack", "-q", "-d")

    def result(self, root):
        self.git(root, "fsck", "--strict")
        return self.git(root, "rev-parse", "HEAD"), self.git(root, "status", "--porcelain")


class Sqlite:
    MODES = ("delete", "wal")

    def step(self, root, number):
        chooser = random.Random(number)
        for mode in self.MODES:
            with contextlib.closing(sqlite3.connect(f"{root}/{mode}.db")) as db:
                db.execute(f"PRAGMA journal_mode={mode}")
                db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, data BLOB)")
                for _ in range(5):
                    db.executemany("REPLACE INTO t VALUES (?, ?)", [(chooser.randrange(2000), chooser.randbytes(700)) for _ in range(20)])
                    db.commit()

    def result(self, root):
        found = []
        for mode in self.MODES:
            with contextlib.closing(sqlite3.connect(f"{root}/{mode}.db")) as db:
                assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
                found.append(db.execute("SELECT * FROM t ORDER BY id").fetchall())
        return found


class Compile:
    def step(self, root, number):
        put(f"{root}/part{number % 8}.c", f"int part{number % 8}(void) {{ return {number}; }}\n".encode())
        if number == 0:
            put(f"{root}/main.c", b"int part0(void);\nint main(void) { return part0() < 0; }\n")
            put(f"{root}/Makefile", b"program: $(patsubst %.c,%.o,$(sort $(wildcard *.c)))\n\t$(CC) -o $@ $^\n")
        run(["make", "CC=gcc"], cwd=root)
        run([f"{root}/program"])

    def result(self, root):
        with open(f"{root}/program", "rb") as f:
            return hashlib.sha256(f.read()).hexdigest()


class Log:
    """Appends without fsync: a write that is lost or repeated changes the result."""

    def step(self, root, number):
        with open(f"{root}/log", "ab", buffering=0) as f:
            for line in range(200):
                f.write(f"{number} {line}\n".encode())

    def result(self, root):
        with open(f"{root}/log", "rb") as f:
            return f.read()


def work(program, root, steps, over):
    """Adds the number of each finished step to `steps`."""
    os.mkdir(root)
    while not over.wait(REST):
        program.step(root, len(steps))
        steps.append(len(steps))


def start(cluster):
    cluster.configure(LONG_SESSIONS)
    cluster.up()
    return cached_mount(cluster)


def under_programs(cluster, mount, replace, pause_max=5):
    seed = int.from_bytes(os.urandom(4), "big")
    print(f"        seed {seed}", flush=True)
    chooser, over = random.Random(seed), threading.Event()
    programs = {"git": Git(), "sqlite": Sqlite(), "compile": Compile(), "log": Log()}
    steps, restarts, pause_max = {name: [] for name in programs}, 0, min(pause_max, SECONDS / 4)
    os.chmod(cluster.folder, 0o711)  # PostgreSQL does not run as root
    os.mkdir(f"{cluster.folder}/sockets")
    server = QuickPostgreSql(f"{mount.path}/postgresql", f"{cluster.folder}/sockets")
    try:
        server.start()
        bench = PgBench(server, connections=2, scale=1)
        with concurrent.futures.ThreadPoolExecutor(len(programs)) as threads:
            workers = [threads.submit(work, program, f"{mount.path}/{name}", steps[name], over) for name, program in programs.items()]
            try:
                while restarts < RESTARTS_MIN or min(map(len, steps.values())) < STEPS_MIN or bench.acknowledged < TRANSACTIONS_MIN:
                    bench.start(SECONDS, per_second=100)
                    while bench.process.poll() is None:
                        time.sleep(chooser.uniform(pause_max / 5, pause_max))
                        replace()
                        restarts += 1
                    bench.finish()
                    if any(worker.done() for worker in workers):  # it has failed
                        break
            finally:
                over.set()
        for worker in workers:
            worker.result()
        transactions = bench.compare()
        assert transactions == bench.acknowledged
        server.check()
    finally:
        server.kill()
    with open(server.log, errors="replace") as f:
        assert not [line for line in f if "ERROR" in line or "PANIC" in line]
    other = cluster.mount("other")
    for name, program in programs.items():
        local = f"{cluster.folder}/{name}"
        os.mkdir(local)
        for number in steps[name]:
            program.step(local, number)
        assert program.result(f"{other}/{name}") == program.result(local), f"{name} differs"
    mount.check_nothing_lost()
    run([CAIRN, "fsck", "--master", cluster.masters()])
    print(f"        {restarts} restarts, {transactions} transactions, steps: { {name: len(done) for name, done in steps.items()} }", flush=True)


def the_process_is_killed(cluster):
    mount = start(cluster)
    under_programs(cluster, mount, mount.kill)


def the_mount_is_remounted(cluster):
    mount = start(cluster)
    under_programs(cluster, mount, mount.remount, pause_max=0.5)


def the_leader_dies_too(cluster):
    mount = start(cluster)
    ways = [mount.kill, mount.remount]

    def replace():
        leader = wait_for("three masters", lambda: sum(master["answers"] for master in cluster.group()["masters"]) == 3 and cluster.leader())
        cluster.kill(leader)
        ways[0]()
        ways.reverse()
        cluster.start(leader)

    under_programs(cluster, mount, replace)


def the_machine_of_the_mount_has_a_full_disk(cluster):
    """Neither the run file nor the log can grow. restart_test has a full cluster."""
    full = os.environ["CAIRN_RUN_DIR"]
    run(["mount", "-t", "tmpfs", "-o", "size=1m", "cairn-test", full])
    cluster.disks.append(full)
    mount = start(cluster)

    def replace():
        with contextlib.suppress(OSError), open(f"{full}/filler", "wb", buffering=0) as f:
            while True:
                f.write(bytes(4096))
        process = mount.process()
        os.kill(process, signal.SIGKILL)
        wait_for("the next process", lambda: mount.process() not in (None, process))
        os.statvfs(mount.path)
        mount.remount()
        os.unlink(f"{full}/filler")

    under_programs(cluster, mount, replace)


if __name__ == "__main__":
    if "--seconds" in sys.argv:
        at = sys.argv.index("--seconds")
        SECONDS = int(sys.argv[at + 1])
        del sys.argv[at:at + 2]
    main([the_process_is_killed, the_mount_is_remounted, the_leader_dies_too, the_machine_of_the_mount_has_a_full_disk], is_random=True, masters=3)
