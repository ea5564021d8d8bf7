"""Real programs work on three mounts, while servers, disks and mounts fail within what `cairn status` says is survived.
Nothing confirmed may be lost or wrong, the cluster must become healthy without help, and its use of memory, descriptors
and disk space must level off. The seed determines the faults and the data, but not their timing. A failed run keeps its logs."""

import argparse
import contextlib
import random
import shutil
import signal
import sys
import time

from local_cluster import PATIENCE
from support.endurance import faults
from support.endurance.database_programs import Databases, Sqlite
from support.endurance.file_programs import Archive, Backup, Git, Ledger, Queue
from support.endurance.levels import Levels
from support.endurance.program import say
from support.endurance.site import DESK, SESSION_SECONDS, Site, in_own_namespaces


def is_healthy(status):
    return not status["warnings"] and survives_a_machine(status)


def survives_a_machine(status):
    survives = status["survives"]
    return survives["known"] and survives["machines"] > 0 and survives["masters"] > 0 and all(server["alive"] for server in status["servers"])


class Run:
    def __init__(self, site, seed):
        self.site, self.random = site, random.Random(seed)
        self.ledger = Ledger(site, seed)
        self.programs = [self.ledger, *(kind(site, seed) for kind in (Databases, Sqlite, Git, Queue, Backup, Archive))]
        self.long_lived = [*site.servers_of(1), site.mounts[0]]
        self.levels = Levels(site, self.long_lived)

    def watch(self, seconds):
        for _ in range(seconds):
            time.sleep(1)
            for server in self.site.all_servers:
                server.supervise()
            for program in self.programs:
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
        goals = {program: program.steps.value + 2 for program in self.programs}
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
        self.ledger.may_fail.value = True
        with self.fault(faults.OF_SESSIONS, self.site.mounts[-1:]):
            self.watch(SESSION_SECONDS + 5)
        self.wait_for_steps()
        self.ledger.may_fail.value = False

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
            self.wait_for_status(is_healthy)
            say("  healthy")
            self.levels.sample()

    def work(self, seconds):
        self.site.up()
        for program in self.programs:
            program.process.start()
        self.wait_for_steps()
        end = time.monotonic() + seconds
        while time.monotonic() < end or not self.levels.suffice():
            self.one_round()

    def check(self):
        self.wait_for_status(is_healthy)
        self.site.fresh_mount.start()
        for program in self.programs:
            program.finish()
        for mount in [*self.site.mounts, self.site.fresh_mount]:
            self.site.cairn(mount.machine, "umount", mount.path)
        self.site.cairn(DESK, "fsck", "--master", self.site.masters)
        self.site.check_logs()
        self.levels.check()

    def end(self):
        say("steps: " + ", ".join(f"{program.name} {program.steps.value}" for program in self.programs))
        self.levels.report()
        running = [program.process for program in self.programs if program.process.is_alive()]
        for process in running:
            process.terminate()
        self.site.clean()
        for process in running:
            process.join(PATIENCE)
            process.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10, help="how long faults go on (default: 10)")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    in_own_namespaces()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    site = Site()
    say(f"seed {options.seed}, logs in {site.folder}")
    run = Run(site, options.seed)
    try:
        run.work(options.minutes * 60)
        run.check()
    finally:
        run.end()
    shutil.rmtree(site.folder)
    print("ok")


if __name__ == "__main__":
    main()
