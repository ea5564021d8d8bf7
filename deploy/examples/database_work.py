"""Database clients that know the expected contents. Each has its own rows, changes them in transactions, and remembers what was acknowledged.
A transaction that was running when the database died may have happened or not, but only as a whole."""

import glob
import random
import subprocess
import sys
import threading
import time

try:
    import pymysql
    import redis
except ImportError:  # Debian's packages, if another Python comes first in PATH
    sys.path.append("/usr/lib/python3/dist-packages")
    import pymysql
    import redis

TIMEOUT = 120  # seconds for any answer; longer means that it hangs


class Table:
    """Rows in MariaDB, with Redis as the cache in front of them."""

    name = "MariaDB"
    errors = (pymysql.err.OperationalError, pymysql.err.InterfaceError, redis.ConnectionError)

    def __init__(self, mariadb_socket, redis_socket):
        self.cache = redis.Redis(unix_socket_path=redis_socket, socket_timeout=TIMEOUT)
        self.db = pymysql.connect(unix_socket=mariadb_socket, user="root", read_timeout=TIMEOUT, write_timeout=TIMEOUT)
        with self.db.cursor() as cursor:
            cursor.execute("SET sql_notes = 0")
            cursor.execute("CREATE DATABASE IF NOT EXISTS example")
            cursor.execute("USE example")
            cursor.execute("CREATE TABLE IF NOT EXISTS items (id VARCHAR(40) PRIMARY KEY, value MEDIUMBLOB NOT NULL) ENGINE=InnoDB")

    def change(self, changes):
        """Runs one transaction of (key, value before, value after); None: no such row. Returns the keys that had another value before."""
        # Delete from the cache first: if the machine dies before the commit returns, the cache must not have the old value. (Here, only one client
        # reads each row. With several, delete it again after the commit, because another one may have put the old value back.)
        self.cache.delete(*(f"cache:{key}" for key, _, _ in changes))
        wrong = []
        with self.db.cursor() as cursor:
            for key, before, after in changes:
                if before is None:
                    count = cursor.execute("INSERT INTO items VALUES (%s, %s)", (key, after))
                elif after is None:
                    count = cursor.execute("DELETE FROM items WHERE id = %s AND value = %s", (key, before))
                else:
                    count = cursor.execute("UPDATE items SET value = %s WHERE id = %s AND value = %s", (after, key, before))
                if count != 1:
                    wrong.append(key)
        self.db.commit()
        return wrong

    def read(self, key):
        value = self.cache.get(f"cache:{key}")
        if value is None:
            with self.db.cursor() as cursor:
                cursor.execute("SELECT value FROM items WHERE id = %s", (key,))
                row = cursor.fetchone()
            self.db.commit()
            if row is None:
                return None
            value = row[0]
            self.cache.set(f"cache:{key}", value)
        return value

    def everything(self):
        """Returns all rows. Raises an error if the cache has another value for one of them."""
        with self.db.cursor() as cursor:
            cursor.execute("SELECT id, value FROM items")
            rows = dict(cursor.fetchall())
        self.db.commit()
        for name in self.cache.scan_iter("cache:*", count=1000):
            key = name.decode().removeprefix("cache:")
            assert self.cache.get(name) == rows.get(key), f"the cache has another value of {key} than the table"
        return rows

    def close(self):
        self.db.close()
        self.cache.close()


class Keys:
    """Values that are stored only in Redis."""

    name = "Redis"
    errors = (redis.ConnectionError,)

    def __init__(self, redis_socket):
        self.db = redis.Redis(unix_socket_path=redis_socket, socket_timeout=TIMEOUT)

    def change(self, changes):
        with self.db.pipeline(transaction=True) as transaction:
            for key, _, after in changes:
                if after is None:
                    transaction.getdel(f"item:{key}")
                else:
                    transaction.set(f"item:{key}", after, get=True)
            found = transaction.execute()
        return [key for (key, before, _), value in zip(changes, found) if value != before]

    def read(self, key):
        return self.db.get(f"item:{key}")

    def everything(self):
        names = list(self.db.scan_iter("item:*", count=1000))
        return {name.decode().removeprefix("item:"): self.db.get(name) for name in names}

    def close(self):
        self.db.close()


class Client:
    """One connection, which a separate thread uses between start() and stop()."""

    def __init__(self, name, connect):
        self.name = name
        self.connect = connect
        self.random = random.Random(name)
        self.rows = {}  # all acknowledged values
        self.under_way = []  # changes without an answer
        self.begun = None  # when the transaction that has no answer yet began
        self.waits = []  # (when it began, when it was answered)
        self.count = 0
        self.failure = None
        self.ends = threading.Event()
        self.thread = None

    def start(self):
        self.failure = None
        self.ends.clear()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self):
        try:
            self.store = self.connect()
            while not self.ends.is_set():
                self.begun = time.monotonic()
                self.step()
                self.waits.append((self.begun, time.monotonic()))
                self.begun = None
            self.store.close()
        except Exception as error:  # stop() decides whether it was expected
            self.failure = error
            self.begun = None

    def stop(self, killed=False):
        """`killed`: the database was killed, so the connection may be broken. Raises any other failure."""
        self.ends.set()
        self.thread.join(2 * TIMEOUT)
        assert not self.thread.is_alive(), f"{self.name}: an operation hangs"
        if self.failure and not (killed and isinstance(self.failure, self.store.errors)):
            raise self.failure

    def new_value(self, key):
        self.count += 1
        text = f"{key} {self.count} ".encode()
        size = self.random.choice((100, 100, 1000, 1000, 4000, 30_000))
        return (text * (size // len(text) + 1))[:size]

    def step(self):
        """Reads or changes, equally often. A change is an insert, a delete, or an update of one or several rows."""
        known = list(self.rows)
        kind = self.random.choice(("read", "read", "read", "read", "insert", "insert", "update", "several", "delete"))
        if len(known) < 10:
            kind = "insert"
        elif len(known) > 500 and kind == "insert":
            kind = "delete"
        if kind == "read":
            key = self.random.choice(known)
            value = self.store.read(key)
            assert value == self.rows[key], f"{self.name}: {key} is {value and value[:60]}, not {self.rows[key][:60]}"
            return
        if kind == "insert":
            key = f"{self.name}-{self.count}"
            changes = [(key, None, self.new_value(key))]
        elif kind == "delete":
            key = self.random.choice(known)
            changes = [(key, self.rows[key], None)]
        else:
            keys = self.random.sample(known, 3 if kind == "several" else 1)
            changes = [(key, self.rows[key], self.new_value(key)) for key in keys]
        self.under_way = changes
        wrong = self.store.change(changes)
        assert not wrong, f"{self.name}: lost or changed: {wrong}"
        self.adopt()

    def adopt(self):
        for key, _, after in self.under_way:
            if after is None:
                del self.rows[key]
            else:
                self.rows[key] = after
        self.under_way = []

    def resolve(self, found: dict[object, object]) -> None:
        """After the database was killed: checks that the unanswered transaction happened completely or not at all."""
        happened = {found.get(key) == after for key, _, after in self.under_way}
        assert len(happened) < 2, f"{self.name}: a transaction happened in part: {[key for key, _, _ in self.under_way]}"
        if happened == {True}:
            self.adopt()
        self.under_way = []


class Work:
    """All clients together."""

    def __init__(self, mariadb_socket, redis_socket, connections=4):
        self.stores = [lambda: Table(mariadb_socket, redis_socket), lambda: Keys(redis_socket)]
        self.clients = [[Client(f"m{i}", self.stores[0]) for i in range(connections)], [Client(f"r{i}", self.stores[1]) for i in range(connections // 2)]]
        self.begin = time.monotonic()

    def all(self):
        return [client for clients in self.clients for client in clients]

    def start(self):
        self.begin = time.monotonic()
        for client in self.all():
            client.start()

    def stop(self, killed=False):
        for client in self.all():
            client.ends.set()
        for client in self.all():
            client.stop(killed)

    def failure(self):
        return next((client.failure for client in self.all() if client.failure), None)

    def compare(self):
        """Checks that the databases have exactly the acknowledged rows. Returns how many: {database: rows}."""
        counts = {}
        for connect, clients in zip(self.stores, self.clients):
            store = connect()
            found = store.everything()
            store.close()
            for client in clients:
                client.resolve(found)
            want = {key: value for client in clients for key, value in client.rows.items()}
            lost = [key for key in want if key not in found]
            strange = [key for key in found if key not in want]
            changed = [key for key in want if key in found and found[key] != want[key]]
            assert not (lost or strange or changed), f"{store.name}: lost {lost[:9]}, never acknowledged {strange[:9]}, other values {changed[:9]}"
            counts[store.name] = len(found)
        return counts

    def figures(self, begin, end):
        """For transactions answered between the two times: number per second; 99th percentile and maximum of their duration, in seconds."""
        return figures([wait for client in self.all() for wait in list(client.waits)], begin, end)

    def longest_wait(self, begin, end):
        """The longest duration of a transaction that waited at some time between the two, answered or not."""
        waits = [wait for client in self.all() for wait in client.waits[-2000:] if wait[1] >= begin and wait[0] <= end]
        waits += [(begun, end) for client in self.all() if (begun := client.begun) is not None]
        return max((last - first for first, last in waits), default=0.0)


def figures(waits, begin, end):
    times = sorted(last - first for first, last in waits if begin <= last <= end)
    if not times:
        return {"per_second": 0.0, "p99": 0.0, "longest": 0.0}
    return {"per_second": len(times) / (end - begin), "p99": times[len(times) * 99 // 100], "longest": times[-1]}


class PgBench:
    """pgbench's standard transactions on PostgreSQL: each changes three balances and adds a row to the history."""

    def __init__(self, server, connections=4, scale=5):
        self.server = server
        self.connections = connections
        self.acknowledged = 0
        self.runs = 0
        self.waits = []
        server.run("pgbench", "-h", server.local, "-i", "-q", "-s", str(scale), "postgres")

    def start(self, seconds: int, per_second: int = 0) -> None:
        """Runs in the background for `seconds`, or until the server dies. `per_second`: a limit for transactions."""
        self.runs += 1
        self.prefix = f"{self.server.local}/pgbench-{self.runs}"
        command = [self.server.tool("pgbench"), "-h", self.server.local, "-n", "-c", str(self.connections), "-T", str(seconds), "-l",
                   f"--log-prefix={self.prefix}", *([f"--rate={per_second}"] if per_second else []), "postgres"]
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                        user=self.server.user, extra_groups=[], cwd=self.server.local, start_new_session=True)

    def finish(self, killed=False):
        """Waits until pgbench ends, and reads its log."""
        text = self.process.communicate(timeout=600)[0]
        assert killed or self.process.returncode == 0, f"pgbench: status {self.process.returncode}: {text[-1000:]}"
        offset = time.monotonic() - time.time()
        for path in glob.glob(self.prefix + ".*"):
            with open(path) as f:
                lines = [line.split() for line in f]
            for _, _, took_us, _, seconds, micros, *_ in lines:
                end = int(seconds) + int(micros) / 1e6 + offset
                self.waits.append((end - int(took_us) / 1e6, end))
        self.acknowledged = len(self.waits)

    def compare(self):
        """Checks that the history has all acknowledged transactions and at most one more per connection and run, and that all balances agree."""
        rows = int(self.server.query("SELECT count(*) FROM pgbench_history"))
        assert self.acknowledged <= rows <= self.acknowledged + self.connections * self.runs, f"{rows} rows of {self.acknowledged} transactions"
        sums = self.server.query("SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), "
                                 "(SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)").split("|")
        assert len(set(sums)) == 1, f"balances of accounts, tellers, branches and history differ: {sums}"
        return rows
