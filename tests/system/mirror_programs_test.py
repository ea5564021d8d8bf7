"""PostgreSQL, SQLite and git work in a mirrored directory. They pass their own checks on the mirror's data after its
receiver was stopped for longer than its session lasts, after a failover within a round, and after the failback."""

import contextlib
import os
import random
import re
import signal
import sqlite3
import sys

from local_cluster import PATIENCE, main, run, wait_for
from support.hosts import SOURCE
from support.mirrors import pull_once, pulling, second_site, serving, status_of, wait_rounds
from support.tree_tools import MIB, assert_consistent, assert_tree, attempt, cairn, describe, make_directory, refused, repeating, start, write

sys.path.insert(0, os.path.join(SOURCE, "deploy", "examples"))

from database_servers import PostgreSql  # noqa: E402
from database_work import PgBench  # noqa: E402


class Programs:
    """The three programs, with their data in one directory."""

    def __init__(self, directory, local):
        self.directory, self.commits = directory, 0
        self.postgresql = PostgreSql(f"{directory}/postgresql", make_directory(local, mode=0o777))

    def git(self, *words):
        return run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", "-C", f"{self.directory}/git", *words]).stdout

    def sql(self, script="", query="SELECT 1"):
        with contextlib.closing(sqlite3.connect(f"{self.directory}/sqlite.db")) as db:
            return db.executescript(script).execute(query).fetchone()[0]

    def create(self):
        self.postgresql.start(PATIENCE)
        self.sql("CREATE TABLE debit (text); CREATE TABLE credit (text); CREATE INDEX texts ON debit (text)")
        make_directory(f"{self.directory}/git")
        self.git("init")
        self.commit()

    def commit(self):
        self.commits += 1
        write(f"{self.directory}/git/file{self.commits % 5}", os.urandom(100))
        self.git("add", "--all")
        self.git("commit", "-m", "change")
        self.sql("BEGIN; INSERT INTO debit VALUES (randomblob(900)); INSERT INTO credit VALUES (1); COMMIT")

    @contextlib.contextmanager
    def recovered(self, least_commits):
        """Checks everything, and leaves PostgreSQL running meanwhile."""
        assert self.sql(query="PRAGMA integrity_check") == "ok"
        assert self.sql(query="SELECT count(*) FROM debit") == self.sql(query="SELECT count(*) FROM credit") >= least_commits
        run(["find", f"{self.directory}/git/.git", "-name", "*.lock", "-delete"])  # as after any crash
        self.git("fsck", "--strict")
        assert int(self.git("rev-list", "--count", "HEAD")) >= least_commits
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{self.postgresql.data}/postmaster.pid")  # its process may run at the other site, on this machine
        try:
            self.postgresql.start(PATIENCE)
            sums = self.postgresql.query("SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(bbalance) FROM pgbench_branches), "
                                         "(SELECT coalesce(sum(delta), 0) FROM pgbench_history)").split("|")
            assert len(set(sums)) == 1, f"the balances differ: {sums}"
            yield
            self.postgresql.check()
        finally:
            self.postgresql.kill()


def stop_within_a_round(pull, mirror, source):
    """Without help, a round could be too short to meet."""
    def is_stopped_within():
        write(f"{source}/ballast", random.randbytes(4 * MIB))
        pull.send_signal(signal.SIGSTOP)
        if status_of(mirror)["in_round"]:
            return True
        return pull.send_signal(signal.SIGCONT)

    wait_for("a stop within a round", is_stopped_within)


def programs_survive_a_stopped_receiver_a_failover_and_a_failback(cluster):
    mount, = start(cluster)
    source = make_directory(f"{mount}/data")
    programs = Programs(source, f"{cluster.folder}/local")
    with second_site() as (site, other), contextlib.ExitStack() as cleanup:
        mirror = f"{other}/data"
        cleanup.callback(programs.postgresql.kill)
        programs.create()
        bench = PgBench(programs.postgresql, connections=2, scale=1)
        pull_once(mirror, source)
        bench.start(3600, per_second=20)
        cleanup.callback(bench.process.kill)
        with pulling(mirror, source, "--rate", "8MiB") as pull:
            with repeating(programs.commit):
                wait_rounds(mirror)
                stop_within_a_round(pull, mirror, source)
                wait_for("the end of its session", lambda: not any(s["mountpoint"].startswith("mirror:") for s in site.status()["sessions"]))
                least = programs.commits - 1
                pull.send_signal(signal.SIGCONT)
                wait_rounds(mirror, 2)
                wait_for("a state that --keep has not deleted", lambda: attempt(
                    "snapshot", "restore", f"{mirror}/.snapshots/{status_of(mirror)['state']}", f"{other}/drill").returncode == 0)
                stop_within_a_round(pull, mirror, source)
            for name in cluster.programs():
                cluster.kill(name)
            programs.postgresql.kill()
            cairn("mirror", "promote", "--force", mirror)
        cluster.up()
        with Programs(f"{other}/drill", f"{site.folder}/drill").recovered(least):
            pass
        promoted = Programs(mirror, f"{site.folder}/local")
        with promoted.recovered(least):
            promoted.postgresql.query("CREATE TABLE later AS SELECT 7")
            promoted.commit()

        cairn("mirror", "demote", source)
        refusal = refused("last common state", "mirror", "pull", source, *serving(mirror), "--once")
        cairn("mirror", "revert", source, re.search(r"last common state is (\S+)\.", refusal)[1])
        with pulling(source, mirror) as pull:
            wait_rounds(source)
            cairn("mirror", "demote", mirror)
            cairn("mirror", "promote", source)
            assert pull.wait(PATIENCE) == 0
        assert_tree(source, describe(mirror))
        returned = Programs(source, f"{cluster.folder}/returned")
        with returned.recovered(least + 1):
            assert returned.postgresql.query("SELECT * FROM later") == "7"
        assert_consistent(site)
    assert_consistent(cluster)


if __name__ == "__main__":
    main([programs_survive_a_stopped_receiver_a_failover_and_a_failback])
