"""Runs one program of the endurance test in its own process.

Threads would not do: starting a command closes the inherited files, which waits for their mount and takes their errors."""

import multiprocessing
import os
import random
import signal
import sys
import time

from local_cluster import PATIENCE

PROCESSES = multiprocessing.get_context("fork")
NOTABLE_SECONDS = 15
# Commands do not wait for the masters as long as a `hard` mount does. So an outage of all masters takes this lock.
COMMANDS = PROCESSES.Lock()


def say(text):
    print(time.strftime("%H:%M:%S", time.gmtime()), text, flush=True)


class Program:
    """A subclass has step(), which changes files and checks them, and check(directory), which compares all its files
    with what was confirmed. The amount of its data is bounded."""

    rest = 1.0  # seconds between two steps

    def __init__(self, site, seed):
        self.site, self.name = site, type(self).__name__.lower()
        self.random = random.Random(f"{seed} {self.name}")
        # The program's directory on the first three mounts. Only the third one ever loses its session.
        *self.places, self.fragile_place = [f"{mount.path}/{self.name}" for mount in site.mounts[:3]]
        self.local = f"{site.folder}/local/{self.name}"
        self.steps, self.ends = PROCESSES.RawValue("q"), PROCESSES.Event()
        self.process = PROCESSES.Process(target=self._run, name=self.name)

    def prepare(self):
        pass

    def clean(self):
        pass

    def anywhere(self):
        return self.random.choice(self.places)

    def cairn(self, *words):
        with COMMANDS:
            return self.site.cairn(self.site.desk, *words).stdout

    def _run(self):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        try:
            os.makedirs(self.local)
            os.mkdir(self.places[0])
            self.prepare()
            while not self.ends.wait(self.rest):
                began = time.monotonic()
                self.step()
                if (took := time.monotonic() - began) > NOTABLE_SECONDS:
                    say(f"  a step of {self.name} took {took:.0f} s")
                self.steps.value += 1
            self.check(f"{self.site.desk_mount.path}/{self.name}")
        finally:
            signal.signal(signal.SIGTERM, signal.SIG_IGN)  # follows Ctrl-C, and would leave a database running
            self.clean()

    def finish(self):
        """Lets the program check its files through a mount that has cached nothing."""
        self.ends.set()
        self.process.join(2 * PATIENCE)
        assert self.process.exitcode == 0, f"the last check of {self.name} has failed or hangs"
