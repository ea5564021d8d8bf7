"""Jobs that work alone in a directory with a quota, and must not notice an outage.

Only child processes touch files. Starting a command closes the inherited files, which would wait for their mount."""

import contextlib
import errno
import fcntl
import os
import signal
import sqlite3
import subprocess
import time
from pathlib import Path

from local_cluster import PATIENCE, wait_for
from support.endurance.program import PROCESSES


class Child:
    """Calls a function in a new process group."""

    def __init__(self, name, function, *arguments):
        def run():
            os.setpgid(0, 0)
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            function(*arguments)

        self.process = PROCESSES.Process(target=run, name=name, daemon=True)
        self.process.start()
        with contextlib.suppress(ProcessLookupError):  # the group must exist before the first signal
            os.setpgid(self.process.pid, self.process.pid)

    def signal(self, number):
        if self.process.exitcode is None:
            os.killpg(self.process.pid, number)

    def wait(self):
        self.process.join(PATIENCE)
        if self.process.exitcode is None:
            self.signal(signal.SIGKILL)
            raise AssertionError(f"{self.process.name} hangs")
        assert self.process.exitcode == 0, f"{self.process.name} has failed; see above"


class Job:
    """A subclass has work(), a generator that yields after each step, and check(directory). After the death of its
    machine, work() continues from the files. Any error ends the process."""

    def __init__(self, mount, rest=1.0):
        self.mount, self.rest = mount, rest  # seconds per step
        kind = type(self).__name__.lower()
        self.name, self.place = f"{kind} on {mount.name}", f"jobs/{kind}-{mount.machine}"
        self.directory = f"{mount.path}/{self.place}"
        self.steps, self.ends = PROCESSES.RawValue("q"), PROCESSES.RawValue("b")
        self.confirmed = PROCESSES.RawValue("q")  # this many records must exist
        self.longest_pause = PROCESSES.RawValue("d")  # seconds between two steps
        self.child = None

    @property
    def process(self):
        return self.child.process

    def create(self):
        Child(self.name, os.makedirs, self.directory).wait()
        self.mount.site.cairn(self.mount.machine, "quota", "set", self.directory, "--bytes", "1GiB")

    def start(self):
        self.child = Child(self.name, self._run)

    def _run(self):
        last = time.monotonic()
        with contextlib.closing(self.work()) as steps:
            for _ in steps:
                now = time.monotonic()
                self.longest_pause.value, last = max(self.longest_pause.value, now - last), now
                self.steps.value += 1
                if self.ends.value:
                    return

    def finish(self):
        self.ends.value = True
        self.child.wait()
        self.child = None

    def kill(self):
        if self.child:
            self.child.signal(signal.SIGKILL)
            self.process.join(PATIENCE)
        self.child = None

    def check_through(self, mount):
        Child(f"the check of {self.name}", self.check, f"{mount.path}/{self.place}").wait()


class Database(Job):
    """SQLite adds rows. It rests within its transactions, so an outage meets its lock."""

    def __init__(self, mount, rest=1.0):
        super().__init__(mount, rest)
        self.journal_mode = "wal" if mount.machine % 2 else "delete"

    @staticmethod
    def connect(directory):
        return contextlib.closing(sqlite3.connect(f"{directory}/db", timeout=PATIENCE, isolation_level=None))

    def count_rows(self, db):
        assert (found := db.execute("PRAGMA integrity_check").fetchall()) == [("ok",)], found
        rows = db.execute("SELECT number, text FROM rows ORDER BY number").fetchall()
        assert rows == [(number, f"{number:100}") for number in range(len(rows))], "the rows differ"
        assert len(rows) - self.confirmed.value in (0, 1), f"{len(rows)} rows after {self.confirmed.value} commits"
        return len(rows)

    def work(self):
        with self.connect(self.directory) as db:
            db.execute(f"PRAGMA journal_mode={self.journal_mode}")
            db.execute("PRAGMA synchronous=extra")
            db.execute("CREATE TABLE IF NOT EXISTS rows (number INTEGER PRIMARY KEY, text TEXT)")
            self.confirmed.value = self.count_rows(db)
            while True:
                db.execute("BEGIN IMMEDIATE")
                db.execute("INSERT INTO rows VALUES (?, ?)", (self.confirmed.value, f"{self.confirmed.value:100}"))
                time.sleep(self.rest)
                db.execute("COMMIT")
                self.confirmed.value += 1
                yield

    def check(self, directory):
        with self.connect(directory) as db:
            self.count_rows(db)


class Build(Job):
    """Changes a source, runs make, and runs the program. It syncs nothing, so each start begins with new sources."""

    FILES = {"Makefile": "program: main.o number.o\n\t$(CC) -o $@ $^\n",
             "main.c": 'int printf(const char*, ...);\nextern int number;\nint main(void) { printf("%d", number); }\n'}

    @staticmethod
    def run(directory, *words):
        """Has no time limit, because an outage may be long."""
        done = subprocess.run(words, cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        assert done.returncode == 0, f"{words} in {directory}: status {done.returncode}: {done.stdout}"
        return done.stdout

    def work(self):
        for file in Path(self.directory).iterdir():
            file.unlink()
        for name, text in self.FILES.items():
            Path(self.directory, name).write_text(text)
        while True:
            time.sleep(3 * self.rest)  # a compiler is expensive
            self.confirmed.value += 1
            Path(self.directory, "number.c").write_text(f"int number = {self.confirmed.value};\n")
            self.run(self.directory, "make", "CC=gcc", "--assume-new=number.c")
            self.check(self.directory)
            yield

    def check(self, directory):
        assert (printed := self.run(directory, "./program")) == str(self.confirmed.value), f"{printed} instead of {self.confirmed.value}"


class Log(Job):
    """Holds an flock, and appends records. It syncs only some of them, so an outage meets unsynced data."""

    SYNC_EVERY = 4
    OTHERS_RECORD = b"another mount has written this\n"

    def __init__(self, mount, rest=1.0):
        super().__init__(mount, rest)
        self.is_taken_over = PROCESSES.RawValue("b")

    @staticmethod
    def records(first, end):
        return b"".join(b"%15d\n" % number for number in range(first, end))

    def count_records(self, data):
        count = data.count(b"\n")
        assert data == self.records(0, count), f"the log is damaged: {len(data)} bytes, which end with {data[-200:]}"
        assert count >= self.confirmed.value, f"{count} of {self.confirmed.value} confirmed records"
        return count

    def work(self):
        with open(f"{self.directory}/log", "a+b", buffering=0) as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            log.seek(0)
            count = self.count_records(log.read())
            try:
                while True:
                    log.write(self.records(count, count + 1))
                    count += 1
                    if count % self.SYNC_EVERY == 1:
                        os.fsync(log.fileno())
                        self.confirmed.value = count
                    time.sleep(self.rest)
                    yield
            except OSError as error:
                if error.errno != errno.EIO or not self.is_taken_over.value:
                    raise
                self.write_in_vain(log)
                os._exit(0)  # close() may report the loss again
            except GeneratorExit:
                os.fsync(log.fileno())
                self.confirmed.value = count

    @staticmethod
    def write_in_vain(log):
        """Like a daemon that ignores errors."""
        for _ in range(3):
            try:
                log.write(b"written without the lock\n")
            except OSError as error:
                assert error.errno == errno.EIO, error
            else:
                raise AssertionError("a write has succeeded without the lock")
            with contextlib.suppress(OSError):
                os.fsync(log.fileno())

    def assert_locked_for(self, mount):
        def probe():
            with open(f"{mount.path}/{self.place}/log", "rb") as log, contextlib.suppress(BlockingIOError):
                fcntl.flock(log, fcntl.LOCK_SH | fcntl.LOCK_NB)
                raise AssertionError(f"{self.name} has lost its lock")

        Child(f"the test of the lock of {self.name}", probe).wait()

    def take_over_through(self, mount):
        def append():
            with open(f"{mount.path}/{self.place}/log", "ab", buffering=0) as log:
                fcntl.flock(log, fcntl.LOCK_EX)
                log.write(self.OTHERS_RECORD)
                os.fsync(log.fileno())

        self.is_taken_over.value = True
        Child(f"the successor of {self.name}", append).wait()

    def check(self, directory):
        data = Path(directory, "log").read_bytes()
        if self.is_taken_over.value:
            assert data.endswith(self.OTHERS_RECORD), f"the log ends with {data[-200:]}"
            data = data.removesuffix(self.OTHERS_RECORD)
        self.count_records(data)


KINDS = (Database, Build, Log)


@contextlib.contextmanager
def are_stopped(jobs):
    for job in jobs:
        job.child.signal(signal.SIGSTOP)
    yield
    for job in jobs:
        if job.child:
            job.child.signal(signal.SIGCONT)


def assert_running(jobs):
    for job in jobs:
        assert job.process.exitcode is None, f"{job.name} has failed; see above"


def wait_for_steps(jobs):
    """Of two steps, the second one began after this call."""
    goals = {job: job.steps.value + 2 for job in jobs}

    def late():
        assert_running(jobs)
        return [job.name for job in jobs if job.steps.value < goals[job]]

    try:
        wait_for("the jobs", lambda: not late(), failure=TimeoutError)
    except TimeoutError:
        raise AssertionError(f"stuck: {', '.join(late())}") from None
