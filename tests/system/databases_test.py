"""Databases on a mount of a cluster with three masters, while servers are killed: all acknowledged transactions must
survive, and nothing else. Clients must see no errors, and the databases' own checks of their files must find
none. The setup is that of deploy/examples/databases.py.

    databases_test.py            MariaDB with Redis; a chunkserver and the leading master are killed
    databases_test.py NAME...    the longer tests: power_fails_under_mariadb_and_redis,
                                 another_machine_takes_mariadb_over, postgresql_survives
"""

import os
import re
import sys
import time

from local_cluster import PATIENCE, main, wait_for

SOURCE = os.environ.get("CAIRN_SOURCE_DIR") or os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(SOURCE, "deploy", "examples"))

from database_servers import MariaDb, PostgreSql  # noqa: E402
from database_work import PgBench, figures, pymysql  # noqa: E402
from databases import Scene, cut_power, kill_at_once, machine_of, return_power  # noqa: E402

TRANSACTIONS_MIN = 30  # per client, after each event


class PatientScene(Scene):
    """Continues only when all clients have made progress. A killed server is started again after that, so the clients
    must not need it."""

    def watch(self, seconds):
        begin = time.monotonic()
        super().watch(seconds)
        wait_for("a leader", self.cluster.leader)
        goals = {client: len(client.waits) + TRANSACTIONS_MIN for client in self.work.all()}
        wait_for("more transactions", lambda: self.work.failure() or all(len(client.waits) >= goal for client, goal in goals.items()))
        if self.work.failure():
            self.work.stop()  # raises it
        return self.work.figures(begin, time.monotonic())

    def kill_the_leader(self, seconds):
        name = wait_for("a leader", self.cluster.leader)  # a busy machine causes elections at any time
        found = self.after(f"{name}, the leading master, is killed", lambda: self.cluster.kill(name), seconds)
        self.after(f"{name} is started again", lambda: self.cluster.start(name), seconds)
        return found


def report(what, found):
    print(f"        {what}: {found['per_second']:.0f} transactions/s, 99 % within {found['p99'] * 1000:.0f} ms, the longest {found['longest']:.2f} s",
          flush=True)


def data_lost_by_mounts():
    """Returns the mounts' log lines about lost data. A failed background write is not a loss if it is repeated."""
    words = ("client.chunk_lost", "client.commit_refused", "client.write_failed", 'client.write_back_failed .*error="invalid')
    folder = os.environ["CAIRN_RUN_DIR"]
    lines = []
    for name in os.listdir(folder):
        if name.endswith(".log"):
            with open(os.path.join(folder, name), errors="replace") as f:
                lines += [line for line in f if re.search("|".join(words), line)]
    return lines


def through_failures(cluster, seconds, rounds, power):
    scene = PatientScene(cluster)
    try:
        scene.start()
        for _ in range(rounds):
            report("nothing killed", scene.watch(seconds))
            report("a chunkserver killed", scene.kill_a_chunkserver(seconds))
            report("the leading master killed", scene.kill_the_leader(seconds))
            if power:
                scene.lose_power()
                scene.compare()
                scene.work.start()
        scene.finish()
        for server in scene.servers:
            with open(server.log, errors="replace") as f:
                errors = [line for line in f if "[ERROR]" in line]
            assert not errors, f"{server.name} reports {errors[:5]}"
        assert not data_lost_by_mounts(), data_lost_by_mounts()[:5]
    finally:
        scene.end()


def mariadb_and_redis_survive(cluster):
    through_failures(cluster, seconds=1, rounds=1, power=False)


def power_fails_under_mariadb_and_redis(cluster):
    through_failures(cluster, seconds=10, rounds=2, power=True)


def another_machine_takes_mariadb_over(cluster):
    """Each mount acts as a machine. The second one cannot start the database while the first one runs it, but can
    after the first one has died."""
    scene = PatientScene(cluster)
    local = os.path.join(cluster.folder, "second")
    os.mkdir(local)
    second = MariaDb(os.path.join(cluster.mount("two"), "mariadb"), local)
    try:
        scene.start()
        scene.watch(2)
        try:
            second.start()
            raise AssertionError("two servers work on the same files")
        except RuntimeError as error:
            assert "Unable to lock" in str(error), error
        scene.watch(2)
        kill_at_once(machine_of(cluster, scene.mountpoint, scene.servers))
        died = time.monotonic()
        scene.work.stop(killed=True)
        second.start()  # it retries for longer than the first mount's session lives
        print(f"        another machine serves {time.monotonic() - died:.1f} s after the first one died", flush=True)
        db = pymysql.connect(unix_socket=second.socket, user="root", read_timeout=PATIENCE)
        with db.cursor() as cursor:
            cursor.execute("SELECT id, value FROM example.items")
            found = dict(cursor.fetchall())
        db.close()
        clients = scene.work.clients[0]
        for client in clients:
            client.resolve(found)
        assert found == {key: value for client in clients for key, value in client.rows.items()}, "rows are missing or unexpected"
        second.check()
    finally:
        second.kill()
        scene.end()


def postgresql_survives(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.chmod(cluster.folder, 0o711)  # PostgreSQL does not run as root
    local = os.path.join(cluster.folder, "databases")
    os.mkdir(local)
    server = PostgreSql(os.path.join(mnt, "postgresql"), local)
    try:
        server.start()
        bench = PgBench(server)
        for _ in range(2):
            one_round_of_pgbench(cluster, mnt, server, bench)
        server.check()
    finally:
        server.kill()


def pgbench_without(cluster, bench, what, name):
    """Kills the server `name`, if any, while pgbench runs. Starts it again only when new transactions have succeeded."""
    bench.start(12)
    time.sleep(2)
    if name:
        cluster.kill(name)
    killed = time.monotonic()
    bench.finish()
    while not any(begin > killed for begin, _ in bench.waits):
        bench.start(2)
        bench.finish()
    report(what, figures(bench.waits, killed, time.monotonic()))
    if name:
        cluster.start(name)


def one_round_of_pgbench(cluster, mnt, server, bench):
    pgbench_without(cluster, bench, "nothing killed", None)
    pgbench_without(cluster, bench, "a chunkserver killed", "chunkserver-2")
    pgbench_without(cluster, bench, "the leading master killed", wait_for("a leader", cluster.leader))
    bench.compare()
    # Kill everything at the same time, and start it again.
    bench.start(60)
    time.sleep(10)
    cut_power(cluster, mnt, [server])
    bench.finish(killed=True)
    return_power(cluster, mnt, [server])
    print(f"        after a loss of power: {bench.compare()} transactions, all balances agree", flush=True)


if __name__ == "__main__":
    main([mariadb_and_redis_survive], only_by_name=[power_fails_under_mariadb_and_redis, another_machine_takes_mariadb_over, postgresql_survives], masters=3)
