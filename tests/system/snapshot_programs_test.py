"""Snapshots under real programs. A database that starts from a snapshot has every transaction that was confirmed
before the command, and none that began after it. git and make do not notice snapshots, and continue from each one.

    snapshot_programs_test.py [NAME...]      only by name: postgresql_starts_from_a_snapshot
"""

import itertools
import os
import sys

from local_cluster import PATIENCE, main, run, wait_for
from support.hosts import SOURCE
from support.tree_tools import assert_consistent, cairn, make_directory, read, repeating, snapshot_names, start, write

sys.path.insert(0, os.path.join(SOURCE, "deploy", "examples"))

from database_servers import MariaDb, PostgreSql  # noqa: E402
from database_work import PgBench, pymysql  # noqa: E402


class Ledger:
    """A connection whose transactions each add two rows with the next number."""

    def __init__(self, server, client):
        self.db, self.client, self.confirmed = pymysql.connect(unix_socket=server.socket, user="root", read_timeout=PATIENCE), client, 0

    def step(self):
        with self.db.cursor() as cursor:
            for table in ("debit", "credit"):
                cursor.execute(f"INSERT INTO bank.{table} VALUES (%s, %s, %s)", (self.client, self.confirmed + 1, "x" * 500))
        self.db.commit()
        self.confirmed += 1


def query(server, sql):
    done = server.client("mariadb", "-N", "-e", sql)
    assert done.returncode == 0, done.stdout
    return [line.split("\t") for line in done.stdout.splitlines()]


def mariadb_starts_from_a_snapshot(cluster):
    one, two = start(cluster, 2)
    server = MariaDb(f"{one}/db", make_directory(f"{cluster.folder}/local"))
    copy = MariaDb(f"{two}/copy", make_directory(f"{cluster.folder}/local-copy"))
    try:
        server.start(PATIENCE)
        query(server, "CREATE DATABASE bank; CREATE TABLE bank.debit (client INT, number INT, text TEXT, PRIMARY KEY (client, number)); "
                      "CREATE TABLE bank.credit LIKE bank.debit")
        ledgers = [Ledger(server, client) for client in range(4)]
        with repeating(*(ledger.step for ledger in ledgers)):
            for name in ("1", "2", "3"):  # the last one follows writes to shared chunks
                goal = ledgers[0].confirmed + 30
                wait_for("transactions", lambda: ledgers[0].confirmed > goal)
                least = [ledger.confirmed for ledger in ledgers]
                cairn("snapshot", "create", f"{two}/db", name)
                most = [ledger.confirmed + 1 for ledger in ledgers]
            wait_for("later transactions", lambda: ledgers[0].confirmed > most[0] + 30)
        cairn("snapshot", "restore", f"{two}/db/.snapshots/3", copy.data)
        copy.start(PATIENCE)
        debit, credit = (query(copy, f"SELECT COUNT(*), MAX(number) FROM bank.{table} GROUP BY client ORDER BY client") for table in ("debit", "credit"))
        assert debit == credit and len(debit) == len(ledgers), f"transactions are incomplete: {debit}, {credit}"
        for (count, newest), low, high in zip(debit, least, most):
            assert count == newest and low <= int(count) <= high, f"{count} transactions up to {newest}, not {low} to {high}"
        query(copy, "DELETE FROM bank.debit")
        copy.check()
        assert query(server, "SELECT COUNT(*) FROM bank.debit") == [[str(sum(ledger.confirmed for ledger in ledgers))]]
        server.check()
        assert_consistent(cluster)
    finally:
        server.kill()
        copy.kill()


def postgresql_starts_from_a_snapshot(cluster):
    one, two = start(cluster, 2)
    server = PostgreSql(f"{one}/db", make_directory(f"{cluster.folder}/local"))
    copy = PostgreSql(f"{two}/copy", make_directory(f"{cluster.folder}/local-copy", mode=0o777))

    def transactions(database):
        return int(database.query("SELECT count(*) FROM pgbench_history"))

    try:
        server.start(PATIENCE)
        bench = PgBench(server, scale=2)
        bench.start(12)
        least = 0
        for name in ("1", "2", "3"):
            wait_for("transactions", lambda: transactions(server) > least + 100)
            least = transactions(server)
            cairn("snapshot", "create", f"{two}/db", name)
            most = transactions(server) + bench.connections
        bench.finish()
        cairn("snapshot", "restore", f"{two}/db/.snapshots/3", copy.data)
        os.unlink(f"{copy.data}/postmaster.pid")  # it names the first server, which still runs
        copy.start(PATIENCE)
        assert least <= transactions(copy) <= most, f"{transactions(copy)} transactions, not {least} to {most}"
        sums = copy.query("SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), "
                          "(SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)").split("|")
        assert len(set(sums)) == 1, f"the balances differ: {sums}"
        copy.check()
        bench.compare()
        server.check()
    finally:
        server.kill()
        copy.kill()


MAKEFILE = b"""program: $(patsubst %.c,%.o,$(wildcard *.c))
\t$(CC) -o $@.new $^ && mv $@.new $@
%.o: %.c
\t$(CC) -c -o $@.new $< && mv $@.new $@
"""
PARTS = 6


def git_and_make_work_while_snapshots_are_taken(cluster):
    one, two = start(cluster, 2)
    work = make_directory(f"{one}/work")

    def git(*words, cwd=work):
        return run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *words], cwd=cwd).stdout

    def build(directory):
        run(["make", "-j2", "CC=gcc"], cwd=directory)
        return int(run(["./program"], cwd=directory).stdout)

    def commit(number):
        for i in range(PARTS):
            write(f"{work}/new", b"int part%d(void) { return %d; }\n" % (i, number))
            os.rename(f"{work}/new", f"{work}/part{i}.c")
        git("add", "Makefile", "*.c")
        git("commit", "-m", str(number))
        assert build(work) == number * PARTS

    names = [f"part{i}()" for i in range(PARTS)]
    write(f"{work}/Makefile", MAKEFILE)
    write(f"{work}/main.c", f'int printf(const char*, ...), {", ".join(names)};\nint main() {{ printf("%d", {" + ".join(names)}); }}\n'.encode())
    git("init")
    commit(0)
    cairn("snapshot", "schedule", work, "--every", "1s")
    numbers = itertools.count(1)

    def work_and_count_snapshots():
        commit(next(numbers))
        git("gc", "--quiet")
        return len(snapshot_names(work))

    wait_for("four snapshots", lambda: work_and_count_snapshots() >= 4)
    cairn("snapshot", "schedule", work, "--off")
    git("fsck", "--strict")
    taken = snapshot_names(work)
    for name in taken[:: len(taken) // 4]:  # a slow machine takes many more
        copy = f"{two}/{name}"
        cairn("snapshot", "restore", f"{two}/work/.snapshots/{name}", copy)
        git("fsck", "--strict", cwd=copy)
        assert build(copy) == sum(int(read(f"{copy}/part{i}.c").split()[-2].rstrip(b";")) for i in range(PARTS)), name
    print(f"        {next(numbers) - 1} commits and builds", flush=True)


if __name__ == "__main__":
    main([mariadb_starts_from_a_snapshot, git_and_make_work_while_snapshots_are_taken], only_by_name=[postgresql_starts_from_a_snapshot], masters=3)
