"""The databases of the endurance test."""

import contextlib
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from local_cluster import PATIENCE
from support.endurance.program import Program

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "deploy" / "examples"))

from database_servers import MariaDb, Redis  # noqa: E402
from database_work import Work  # noqa: E402


class Databases(Program):
    """MariaDB and Redis. Now and then they are killed, and recover on the other mount."""

    rest = 0.2
    servers = ()

    def start(self, place):
        self.servers = [MariaDb(f"{place}/mariadb", self.local), Redis(f"{place}/redis", self.local)]
        for server in self.servers:
            server.start(PATIENCE)

    def connect(self):
        for client in self.work.all():
            client.store = client.connect()

    def prepare(self):
        self.start(self.places[0])
        self.work = Work(*(server.socket for server in self.servers), connections=2)
        self.connect()

    def move_to(self, place):
        self.clean()
        self.start(place)
        self.work.compare()
        self.connect()

    def step(self):
        for client in self.work.all():
            client.step()
        if self.steps.value % 500 == 250:
            self.work.all()[-1].store.db.bgrewriteaof()
        if self.steps.value % 500 == 499:
            self.places.reverse()
            self.move_to(self.places[0])

    def check(self, directory):
        self.move_to(directory)
        for server in self.servers:
            server.check()

    def clean(self):
        for server in self.servers:
            server.kill()
            if server.process:
                server.process.wait(PATIENCE)


class Sqlite(Program):
    """Two mounts add to the same rows at the same time. Only locks keep their transactions apart."""

    ROWS = 50

    @staticmethod
    def connect(place):
        return contextlib.closing(sqlite3.connect(f"{place}/db", timeout=PATIENCE, isolation_level=None))

    def prepare(self):
        self.counts = [0] * self.ROWS
        with self.connect(self.anywhere()) as db:
            db.execute("CREATE TABLE counts (id INTEGER PRIMARY KEY, count INTEGER, padding BLOB)")
            db.execute("INSERT INTO counts VALUES " + ", ".join(f"({row}, 0, '')" for row in range(self.ROWS)))

    def add(self, place, rows):
        with self.connect(place) as db:
            db.execute("BEGIN IMMEDIATE")
            db.executemany("UPDATE counts SET count = count + 1, padding = randomblob(count * 997 % 9000) WHERE id = ?", zip(rows))
            db.execute("COMMIT")

    def step(self):
        rows = self.random.sample(range(self.ROWS), 3)
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda place: self.add(place, rows), self.places))
        for row in rows:
            self.counts[row] += len(self.places)
        self.check(self.anywhere())

    def check(self, directory):
        with self.connect(directory) as db:
            assert (found := db.execute("PRAGMA integrity_check").fetchall()) == [("ok",)], found
            assert (found := [count for count, in db.execute("SELECT count FROM counts ORDER BY id")]) == self.counts, (found, self.counts)
