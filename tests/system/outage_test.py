"""Ordinary outages do not reach programs. The three machines of the production guide and a client each run SQLite, a
build, and a job that holds an flock and appends to a log. Meanwhile a schedule takes snapshots of the jobs' directories,
a second site mirrors them, and another mount replaces files that the client has cached. No job on a surviving machine
may get an error or lose its lock, unless another mount needs its file. A failed run keeps its logs."""

import argparse
import contextlib
import json
import os
import random
import shlex
import signal
import sys
import time
from pathlib import Path

from local_cluster import CAIRN, wait_for
from support import mirrors
from support.endurance import faults, jobs
from support.endurance.production import production
from support.endurance.program import PROCESSES, say
from support.endurance.site import in_own_namespaces
from support.machines import address
from support.workloads import running


class SharedFiles:
    """The client reads and closes them. Another mount overwrites one, and renames a new file over the other."""

    NAMES = ("overwritten", "renamed")

    def __init__(self, cluster):
        self.ours, self.theirs = Path(cluster.client.path, "shared"), Path(cluster.desk.path, "shared")
        self.version, self.replaced = 0, PROCESSES.RawValue("q")
        self.child = jobs.Child("mkdir", self.theirs.mkdir)
        self.wait()
        self.begin_change()
        self.wait()

    def content(self, name):
        return f"{name} {self.version:10}\n" * 1000

    def change(self):
        with open(self.theirs / "overwritten", "r+" if self.version > 1 else "w") as file:
            file.write(self.content("overwritten"))
        (self.theirs / "new").write_text(self.content("renamed"))
        (self.theirs / "new").replace(self.theirs / "renamed")
        self.replaced.value = self.version
        for name in self.NAMES:  # a silent client must wait until it has returned
            assert (found := (self.ours / name).read_text()) == self.content(name), f"the client reads '{found[:30]}' in version {self.version}"

    def begin_change(self):
        self.version += 1
        self.child = jobs.Child("the change of the shared files", self.change)

    def wait_until_replaced(self):
        wait_for("the other mount to replace the files", lambda: self.replaced.value == self.version or self.child.process.exitcode)

    def wait(self):
        self.child.wait()


class Outages:
    def __init__(self, cluster, mirror, options):
        self.cluster, self.site, self.client, self.mirror = cluster, cluster.site, cluster.client, mirror
        self.seconds, self.random = options.seconds, random.Random(options.seed)
        self.shared = SharedFiles(cluster)

    def watch(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            jobs.assert_running(self.cluster.running())
            time.sleep(0.25)

    def snapshots(self):
        def answer():
            done = self.site.cairn(self.site.desk, "snapshot", "list", f"{self.cluster.desk.path}/jobs", "--json", check=False)
            return done.returncode == 0 and json.loads(done.stdout)

        return {snapshot["name"] for snapshot in wait_for("the snapshots", answer)["snapshots"] if snapshot["scheduled"]}

    def wait_until_all_works(self):
        jobs.wait_for_steps(self.cluster.running())
        before = self.snapshots()
        mirrors.wait_rounds(self.mirror)
        wait_for("a scheduled snapshot", lambda: self.snapshots() - before)
        self.cluster.wait_until_healthy()

    @contextlib.contextmanager
    def unnoticed(self, survivors):
        """The block has an outage, and calls self.shared.begin_change() during it."""
        def sessions():
            return {name: session["session"] for name, session in self.cluster.sessions().items() if name in {mount.name for mount in survivors}}

        before = sessions()
        yield
        say("  the outage has ended")
        self.shared.wait()
        self.wait_until_all_works()
        assert sessions() == before, f"a session has ended:\n{self.site.command('events').stdout}"
        for job in self.cluster.running():
            if isinstance(job, jobs.Log):
                job.assert_locked_for(self.cluster.desk)
        assert "is silent" not in (status := self.site.command("status").stdout), status

    def wait_until_silent(self):
        """Returns the words with which commands name the client."""
        words = f"the mount {self.client.name}:{self.client.path} is silent for "
        wait_for("the status to name the client", lambda: words in self.site.command("status").stdout)
        return words

    def commands_name_the_silent_client(self):
        words = self.wait_until_silent()
        assert [name for name, session in self.cluster.sessions().items() if session["lapsed"]] == [self.client.name]
        self.cluster.wait_until_healthy("the scheduled snapshot of /jobs is overdue", "the mirror ")  # both wait for the client

        def names_it_for_the_leader():
            done = self.site.command("ok-to-stop", address(self.site.leading_master().machine))
            return done.returncode == 0 and words in done.stdout

        wait_for("ok-to-stop to agree, and to name the client", names_it_for_the_leader)

    def the_client_is_silent(self, *how):
        with self.unnoticed([*self.site.mounts, self.cluster.desk]), contextlib.ExitStack() as lasting:
            for fault in how:
                lasting.enter_context(fault)
            end = time.monotonic() + self.seconds
            self.shared.begin_change()
            self.shared.wait_until_replaced()
            self.commands_name_the_silent_client()
            self.watch(end - time.monotonic())
            jobs.wait_for_steps(self.cluster.running(*self.cluster.server_mounts))

    def the_client_is_cut_off(self):
        self.the_client_is_silent(faults.is_cut_off(self.client))

    def the_client_is_stopped(self):
        self.the_client_is_silent(jobs.are_stopped(self.cluster.running(self.client)), faults.is_suspended(self.client))

    def the_switch_is_off(self):
        with self.unnoticed([*self.site.mounts, self.cluster.desk]), faults.switch_is_off(self.site, self.random):
            self.shared.begin_change()
            self.watch(self.seconds)

    def all_servers_lose_power(self, *groups):
        """The groups of servers return a third of the outage's time after each other."""
        with self.unnoticed([self.client, self.cluster.desk]):
            with self.cluster.without_power(self.cluster.server_mounts):
                self.shared.begin_change()
                self.watch(self.seconds - self.seconds / 3 * (len(groups) - 1))
            for group in groups:
                self.watch(0 if group is groups[0] else self.seconds / 3)
                for server in self.random.sample(group, len(group)):
                    say(f"  {server.name} returns")
                    server.start()
            self.cluster.start_again(self.cluster.server_mounts)

    def the_masters_return_first(self):
        self.all_servers_lose_power(self.site.master_servers, self.site.chunkservers)

    def the_chunkservers_return_first(self):
        self.all_servers_lose_power(self.site.chunkservers, self.site.master_servers)

    def the_machines_return_one_by_one(self):
        self.all_servers_lose_power(*map(self.site.servers_of, self.random.sample(self.site.server_machines, 3)))

    def the_servers_return_in_a_random_order(self):
        servers = self.random.sample(self.site.all_servers, len(self.site.all_servers))
        self.all_servers_lose_power(servers[:2], servers[2:4], servers[4:])

    def the_leaders_machine_dies(self):
        dying = self.cluster.server_mounts[self.site.leading_master().machine - 1]
        with self.unnoticed([mount for mount in [*self.site.mounts, self.cluster.desk] if mount is not dying]):
            with self.cluster.without_power([dying]):
                self.shared.begin_change()
                self.shared.wait()
                jobs.wait_for_steps(self.cluster.running())
            self.site.boot(dying.machine)
            self.cluster.start_again([dying])

    def another_mount_needs_the_clients_log(self):
        """This ends the client's jobs, so it comes last."""
        *others, log = self.cluster.running(self.client)
        for job in others:
            job.finish()
            job.check_through(self.cluster.desk)
        with faults.is_cut_off(self.client):
            self.wait_until_silent()
            log.take_over_through(self.cluster.desk)
            assert self.client.name not in self.cluster.sessions()
            event = f"the session of the silent mount {self.client.name}:{self.client.path} was ended, because "
            wait_for("the event", lambda: event in self.site.command("events").stdout)
        log.child.wait()  # it ends only after an EIO
        log.kill()
        self.site.cairn(self.client.machine, "sync", self.client.path, check=False)  # may report the loss
        log.check_through(self.cluster.desk)
        self.wait_until_all_works()

    def check_the_data(self):
        def files(top):
            return {path.relative_to(top): path.read_bytes() for path in Path(top).glob("*/**/*") if path.is_file()}

        def compare():
            assert files(self.mirror) == files(f"{self.cluster.desk.path}/jobs"), "the mirror differs"

        self.cluster.finish()
        mirrors.wait_rounds(self.mirror, 2)
        jobs.Child("the comparison of the mirror", compare).wait()
        assert (done := self.site.command("fsck")).returncode == 0, done.stdout


@contextlib.contextmanager
def schedule_and_mirror(cluster):
    """Yields the mirror's directory. The link between the sites never fails."""
    site, source = cluster.site, f"{cluster.desk.path}/jobs"
    site.cairn(site.desk, "snapshot", "schedule", source, "--every", "5s", "--keep", "30s:5s")
    serve = ["env", *(f"{name}={site.env[name]}" for name in ("HOME", "CAIRN_RUN_DIR")), *site.inside(site.desk, [CAIRN, "mirror", "serve", source])]
    os.environ["CAIRN_RUN_DIR"] = site.env["CAIRN_RUN_DIR"]
    with mirrors.second_site() as (_, mount), open(f"{site.folder}/pull.log", "w") as log:
        with running([CAIRN, "mirror", "pull", f"{mount}/jobs", "--from", f"exec {shlex.join(serve)}", "--every", "5s"], stdout=log, stderr=log):
            yield f"{mount}/jobs"


def jobs_survive(options, outages):
    with production(options.mount) as cluster:
        cluster.start_jobs(cluster.site.mounts)
        with schedule_and_mirror(cluster) as mirror:
            test = Outages(cluster, mirror, options)
            test.wait_until_all_works()
            for outage in outages:
                say(outage.__name__.replace("_", " "))
                outage(test)
            test.check_the_data()


def jobs_continue_before_the_dead_mounts_session_lapses(options):
    """The session lasts longer than this test waits."""
    say("the leader's machine dies, and its mount's session lasts")
    with production(options.mount, {"cluster.session_time": "10min"}) as cluster:
        dying = cluster.server_mounts[0]
        cluster.start_jobs_apart(dying)
        with schedule_and_mirror(cluster) as mirror:
            mirrors.wait_rounds(mirror)
            cluster.wait_until_healthy()
            cluster.site.make_leader(cluster.site.master_servers[0])
            jobs.wait_for_steps(cluster.running())
            with cluster.without_power([dying]):
                jobs.wait_for_steps(cluster.running())
                cluster.finish()
                assert not cluster.sessions()[dying.name]["lapsed"]


SHORT = [Outages.the_client_is_cut_off, Outages.the_switch_is_off, Outages.the_servers_return_in_a_random_order,
         Outages.the_leaders_machine_dies, Outages.another_mount_needs_the_clients_log]
LONG = [*SHORT[:-1], Outages.the_client_is_stopped, Outages.the_masters_return_first, Outages.the_chunkservers_return_first,
        Outages.the_machines_return_one_by_one, SHORT[-1]]


def main():
    apart = jobs_continue_before_the_dead_mounts_session_lapses
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--long", action="store_true", help="outages of three minutes, the default master_timeout, and more outages")
    parser.add_argument("--seed", type=int, default=1, help="for the orders of return")
    parser.add_argument("names", nargs="*", metavar="NAME", help="only these of: " + ", ".join(case.__name__ for case in [*LONG, apart]))
    options = parser.parse_args()
    if unknown := set(options.names) - {case.__name__ for case in [*LONG, apart]}:
        parser.error(f"no outage is named {', '.join(sorted(unknown))}")
    # The session time stays 10 s: returning mounts must report within that time, also on a busy machine.
    options.seconds, options.mount = (180, "hard") if options.long else (15, "hard,master_timeout=2s")
    in_own_namespaces()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    if outages := [outage for outage in LONG if outage.__name__ in options.names] if options.names else LONG if options.long else SHORT:
        jobs_survive(options, outages)
    if apart.__name__ in options.names or (options.long and not options.names):
        apart(options)
    print("ok")


if __name__ == "__main__":
    main()
