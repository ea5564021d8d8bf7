"""Real programs work on four mounts, while servers, disks and mounts fail within what `cairn status` says is survived.
Now and then the network or all servers are down for a minute, which programs on `hard` mounts must not notice.
Nothing confirmed may be lost or wrong, the cluster must become healthy without help, and its use of memory, descriptors
and disk space must level off. The seed determines the faults and the data, but not their timing. A failed run keeps its logs."""

import argparse
import contextlib
import itertools
import os
import random
import shutil
import signal
import sys
import time

from local_cluster import PATIENCE, run
from support.endurance import faults, jobs
from support.endurance.database_programs import Databases, Sqlite
from support.endurance.file_programs import Archive, Backup, Git, Ledger, Queue
from support.endurance.levels import Levels
from support.endurance.program import COMMANDS, say
from support.endurance.site import Plan, Site, in_own_namespaces, survives_a_machine

# Long enough that a busy machine does not end a session during a short fault.
SESSION_SECONDS = 40
OUTAGE_SECONDS = SESSION_SECONDS + 15
EXTRA_SECONDS = 1200
MOUNT = "hard,master_timeout=20s,cache=4MiB,read_ahead=8MiB,write_buffer=16MiB"
CACHING_MOUNT = MOUNT + ",cache_dir={path}.cache,cache_size=16MiB"
PLAN = Plan(chunkservers=4, disks=2, mounts={5: MOUNT, 6: CACHING_MOUNT, 7: MOUNT, 8: MOUNT}, desk_mount=CACHING_MOUNT,
            master_settings={"cluster.session_time": f"{SESSION_SECONDS}s", "cluster.delete_grace": "5s", "memory.records": "1MiB",
                             "memory.blocks": "1MiB", "disk.checkpoint": "1MiB", "chunks.repair_delay": "20s", "chunks.cold_after": "20s",
                             "chunks.audit_period": "5min", "rescue.interval": "1min"},
            chunkserver_settings={"memory.unsynced": "16MiB", "memory.cache": "1MiB", "store.scrub_rate": "256KiB"})
# Free memory returns to the system soon and in small pages, so the resident size is close to what a program uses.
ALLOCATOR = "thp:never,dirty_decay_ms:1000"


def is_healthy(status):
    return not status["warnings"] and survives_a_machine(status)


class Run:
    def __init__(self, site, seed):
        self.site, self.random = site, random.Random(seed)
        self.ledger = Ledger(site, seed)
        self.programs = [self.ledger, *(kind(site, seed) for kind in (Databases, Sqlite, Git, Queue, Backup, Archive))]
        self.fragile, self.client = site.mounts[2:]
        self.jobs = [kind(self.client) for kind in jobs.KINDS]  # no other mount needs their files
        self.long_lived = [*site.servers_of(1), site.mounts[0]]
        self.levels = Levels(site, self.long_lived)

    def watch(self, seconds):
        for _ in range(seconds):
            time.sleep(1)
            for server in self.site.all_servers:
                server.supervise()
            for program in self.programs + self.jobs:
                assert program.process.exitcode in (None, 0), f"{program.name} has failed; see above"

    def wait_until_nothing(self, obstacle):
        end = time.monotonic() + 2 * PATIENCE
        while found := obstacle():
            assert time.monotonic() < end, f"after {2 * PATIENCE} s: {found}"
            self.watch(1)

    def wait_for_status(self, condition):
        def obstacle():
            status = self.site.overview()
            if not status:
                return "no leader"
            return not condition(status) and f"not {condition.__name__}: {[status[key] for key in ('warnings', 'survives', 'chunks', 'repair')]}"

        self.wait_until_nothing(obstacle)

    def wait_for_steps(self):
        """Of two steps, the second one began after this call."""
        goals = {program: program.steps.value + 2 for program in self.programs + self.jobs}
        self.wait_until_nothing(lambda: [f"{program.name} is stuck" for program, goal in goals.items() if program.steps.value < goal])

    @contextlib.contextmanager
    def fault(self, kinds, victims):
        kind = self.random.choice(kinds)
        victim = self.random.choice([one for one in victims if one not in self.long_lived or not faults.may_end_process(kind, one)])
        say(f"{victim.name} {kind.__name__.replace('_', ' ')}")
        with kind(victim):
            yield
        say(f"  the fault of {victim.name} has ended")

    def disturb_a_mount(self):
        if self.random.random() < 0.85:
            with self.fault(faults.OF_MOUNTS, self.site.mounts):
                self.watch(self.random.randint(1, 4))
            return
        with self.ledger_is_needed(self.fault(faults.OF_SESSIONS, [self.fragile])):
            self.watch(SESSION_SECONDS + 5)

    @contextlib.contextmanager
    def ledger_is_needed(self, fault):
        """Another mount looks at the ledger before the fault ends. That ends the session of a silent writer."""
        self.ledger.may_fail.value = True
        with fault:
            yield
            run(["stat", f"{self.ledger.places[0]}/pages"])
        self.wait_for_steps()
        self.ledger.may_fail.value = False

    def the_client_is_cut_off(self):
        with faults.is_cut_off(self.client):
            self.watch(OUTAGE_SECONDS)

    def the_client_is_stopped(self):
        with jobs.are_stopped(self.jobs), faults.is_suspended(self.client):
            self.watch(OUTAGE_SECONDS)

    def the_switch_is_off(self):
        with COMMANDS, faults.switch_is_off(self.site, self.random):
            self.watch(OUTAGE_SECONDS)

    def all_servers_lose_power(self):
        """The long-lived servers are only cut off."""
        first, *others = self.site.server_machines
        with COMMANDS, faults.is_cut_off(self.site.servers_of(first)[0]):
            with faults.have_no_power(self.site, others):
                self.watch(OUTAGE_SECONDS)
            servers = [server for server in self.site.all_servers if server.machine != first]
            for server in self.random.sample(servers, len(servers)):
                server.start()
                self.watch(self.random.choice([0, 1, 4]))

    def the_leaders_machine_dies(self):
        """The ledger's mount dies with it."""
        leader = self.random.choice([master for master in self.site.master_servers if master not in self.long_lived])
        self.site.make_leader(leader)
        with self.ledger_is_needed(faults.loses_power(leader, [self.fragile])):
            self.watch(OUTAGE_SECONDS)

    def outages(self):
        """All kinds occur before one is repeated."""
        kinds = [self.the_client_is_cut_off, self.the_client_is_stopped, self.the_switch_is_off, self.all_servers_lose_power,
                 self.the_leaders_machine_dies]
        while True:
            yield from self.random.sample(kinds, len(kinds))

    def outage(self, kind):
        self.wait_for_status(survives_a_machine)
        say(kind.__name__.replace("_", " "))
        kind()
        say("  the outage has ended")
        self.wait_for_steps()
        self.sample_when_healthy()

    def sample_when_healthy(self):
        self.wait_for_status(is_healthy)
        say("  healthy")
        self.levels.sample()

    def one_round(self):
        """At most one master and one chunkserver fail at a time. The next round may begin before repair has ended."""
        master, chunkserver = (faults.OF_SERVERS, self.site.master_servers), (faults.OF_SERVERS, self.site.chunkservers)
        machine = (faults.OF_MACHINES, self.site.chunkservers)
        self.wait_for_status(survives_a_machine)
        if self.random.random() < 0.3:  # otherwise the master that is never killed would mostly lead
            self.site.transfer_leadership(self.random.choice(self.site.master_servers))
        with contextlib.ExitStack() as lasting:
            for kinds, victims in self.random.choice([[machine], [machine], [chunkserver], [master, chunkserver], [chunkserver, master]]):
                lasting.enter_context(self.fault(kinds, victims))
                self.watch(self.random.choice([0, 1, 4]))
            if self.random.random() < 0.6:
                self.disturb_a_mount()
            if self.random.random() < 0.6:
                self.watch(self.random.choice([0, 10, 25]))
                self.wait_for_steps()
        self.wait_for_steps()
        if self.random.random() < 0.7:
            self.sample_when_healthy()

    def work(self, seconds, outage_every):
        self.site.up()
        for program in self.programs:
            program.process.start()
        for job in self.jobs:
            job.create()
            job.start()
        self.wait_for_steps()
        end, rounds, outages = time.monotonic() + seconds, itertools.count(1), self.outages()
        # On a slow machine, buffers may still be filling at the end. More time ends that growth, but makes a leak larger.
        while time.monotonic() < end or not self.levels.suffice() or (self.levels.growing() and time.monotonic() < end + EXTRA_SECONDS):
            if next(rounds) % outage_every == 0:
                self.outage(next(outages))
            else:
                self.one_round()

    def check(self):
        self.wait_for_status(is_healthy)
        self.site.desk_mount.start()
        for program in self.programs:
            program.finish()
        for job in self.jobs:
            job.finish()
            job.check_through(self.site.desk_mount)
        for mount in [*self.site.mounts, self.site.desk_mount]:
            self.site.cairn(mount.machine, "umount", mount.path)
        self.site.cairn(self.site.desk, "fsck", "--master", self.site.masters)
        self.site.check_logs()
        self.levels.check()

    def end(self):
        """Prints last, because printing fails once Ctrl-C has ended CTest."""
        running = [program.process for program in self.programs if program.process.is_alive()]
        for process in running:
            process.terminate()
        self.site.clean()
        for job in self.jobs:
            job.kill()
        for process in running:
            process.join(PATIENCE)
            process.kill()
        say("steps: " + ", ".join(f"{program.name} {program.steps.value}" for program in self.programs + self.jobs))
        self.levels.report()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10, help="how long faults go on (default: 10)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--outage-every", type=int, default=4, metavar="N", help="every Nth round is a long outage (default: 4)")
    options = parser.parse_args()
    in_own_namespaces()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    site = Site(PLAN)
    site.env["MALLOC_CONF"] = ",".join(filter(None, [ALLOCATOR, os.environ.get("MALLOC_CONF")]))
    say(f"seed {options.seed}, logs in {site.folder}")
    test = Run(site, options.seed)
    try:
        test.work(options.minutes * 60, options.outage_every)
        test.check()
    finally:
        test.end()
    shutil.rmtree(site.folder)
    print("ok")


if __name__ == "__main__":
    main()
