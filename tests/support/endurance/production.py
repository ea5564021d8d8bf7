"""The cluster of docs/production.md with jobs: three machines with a master, a chunkserver and a mount, and a client.
The administrator's desk has a mount, too. All mounts are `hard`."""

import contextlib
import os
import shutil
import signal
import sys
from pathlib import Path

from local_cluster import wait_for
from support.endurance import faults, jobs
from support.endurance.site import Plan, Site, survives_a_machine

INODES_PER_BIT = 512  # of a footprint (docs/decisions/068-footprints.md)


class Production:
    def __init__(self, site, rest):
        self.site, self.rest, self.jobs = site, rest, []
        *self.server_mounts, self.client = site.mounts
        self.desk = site.desk_mount

    def up(self):
        self.site.up()
        self.desk.start()
        jobs.Child("mkdir", os.mkdir, f"{self.desk.path}/jobs").wait()

    def start_jobs(self, mounts, kinds=jobs.KINDS):
        new = [kind(mount, self.rest) for mount in mounts for kind in kinds]
        self.jobs += new
        for job in new:
            job.create()
            job.start()
        jobs.wait_for_steps(new)

    def start_jobs_apart(self, mount):
        """The jobs of other mounts lie outside the footprint of this one. Its own jobs create no further inodes, whose
        numbers could lie between theirs. So it runs no build, and must be one whose database has a write-ahead log."""
        self.skip_inode_numbers(f"{self.desk.path}/jobs")
        self.start_jobs([mount], (jobs.Database, jobs.Log))
        self.skip_inode_numbers(*(job.directory for job in self.jobs))
        self.start_jobs([other for other in self.site.mounts if other is not mount])

    def skip_inode_numbers(self, *directories):
        """Later inodes share no bit of a footprint with the directories and their files."""
        def skip():
            last = max(path.stat().st_ino for directory in map(Path, directories) for path in [directory, *directory.iterdir()])
            filler, number = Path(self.desk.path, "filler"), 0
            while number // INODES_PER_BIT <= last // INODES_PER_BIT:
                os.mknod(filler)
                number = filler.stat().st_ino
                filler.unlink()

        jobs.Child("skipping inode numbers", skip).wait()

    def running(self, *mounts):
        """The jobs that run on these mounts, or on any."""
        return [job for job in self.jobs if job.child and job.mount in (mounts or self.site.mounts)]

    def sessions(self):
        """The newest session of each mount, by the mount's name."""
        status = wait_for("the status", self.site.overview)
        return {session["host"]: session for session in sorted(status["sessions"], key=lambda session: session["session"]) if session["mountpoint"]}

    def wait_until_healthy(self, *allowed):
        """`allowed`: the beginnings of warnings that may remain."""
        def is_healthy(status):
            return status and survives_a_machine(status) and all(warning.startswith(allowed) for warning in status["warnings"])

        try:
            wait_for("health", lambda: is_healthy(self.site.overview()), failure=TimeoutError)
        except TimeoutError:
            raise AssertionError(f"not healthy:\n{self.site.command('status').stdout}") from None

    @contextlib.contextmanager
    def without_power(self, mounts):
        """The machines of these mounts, with their jobs. Afterwards the caller starts the servers, and then the rest."""
        with contextlib.ExitStack() as power:
            with jobs.are_stopped(self.running(*mounts)):  # so that they do not see the end of their mounts
                power.enter_context(faults.have_no_power(self.site, [mount.machine for mount in mounts], mounts))
                for job in self.running(*mounts):
                    job.kill()
            yield

    def start_again(self, mounts):
        for mount in mounts:
            mount.start()
        for job in self.jobs:
            if job.mount in mounts:
                job.start()

    def finish(self, *mounts):
        """Ends the jobs of these mounts or of all, and checks their files through the desk."""
        finishing = self.running(*mounts)
        for job in finishing:
            job.ends.value = True
        for job in finishing:
            job.finish()
            job.check_through(self.desk)


@contextlib.contextmanager
def production(options="hard", settings=None, rest=1.0):
    """A failed run keeps its logs."""
    site = Site(Plan(chunkservers=3, disks=1, mounts=dict.fromkeys((1, 2, 3, 4), options), desk_mount=options, master_settings=settings or {}))
    cluster = Production(site, rest)
    try:
        cluster.up()
        yield cluster
        site.check_logs()
    except BaseException:
        site.logs()
        print(f"logs in {site.folder}", file=sys.stderr)
        raise
    finally:
        for job in cluster.running():
            job.child.signal(signal.SIGKILL)
        site.clean()
        for job in cluster.jobs:
            job.kill()
    shutil.rmtree(site.folder)
