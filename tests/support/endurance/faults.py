"""Faults of a Site. Each lasts for a `with` block, and takes the server or mount that it hits.

The end of a fault only removes its cause. No command helps the cluster to recover."""

import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

from local_cluster import run, wait_for


@contextlib.contextmanager
def is_killed(server):
    server.end()
    yield
    server.start()


@contextlib.contextmanager
def is_shut_down(server):
    server.end(signal.SIGTERM)
    yield
    server.start()


@contextlib.contextmanager
def is_stopped(server):
    os.kill(server.pid(), signal.SIGSTOP)
    yield
    os.kill(server.pid(), signal.SIGCONT)


@contextlib.contextmanager
def has_a_full_disk(server):
    filler = Path(server.disks[0].place, "filler")
    run(["fallocate", "--length", "1T", filler], check=False)  # keeps what it gets
    assert filler.stat().st_blocks > 0
    yield
    filler.unlink()


@contextlib.contextmanager
def has_a_frozen_disk(server):
    """The shell thaws the disk even if this program is killed."""
    script = 'trap "" INT TERM PIPE; fsfreeze --freeze "$0" && { echo frozen; read -r _; fsfreeze --unfreeze "$0"; }'
    with subprocess.Popen(["sh", "-c", script, server.disks[-1].place], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as shell:
        assert shell.stdout.readline() == b"frozen\n"
        yield


@contextlib.contextmanager
def is_cut_off(victim):
    """Hits the whole machine."""
    victim.site.network.cut(victim.machine)
    yield
    victim.site.network.cut(victim.machine, off=False)


@contextlib.contextmanager
def switch_is_off(site, random):
    """The machines return in a random order, within three seconds."""
    machines = range(1, site.desk + 1)
    for machine in machines:
        site.network.cut(machine)
    yield
    for machine in random.sample(machines, len(machines)):
        site.network.cut(machine, off=False)
        time.sleep(random.uniform(0, 3 / len(machines)))


@contextlib.contextmanager
def have_no_power(site, machines, mounts=()):
    """The machines and the mounts on them. Their peers get no notice, and their disks keep only what has reached them.
    Afterwards the machines are switched on, but nothing runs there."""
    servers = [server for machine in machines for server in site.servers_of(machine)]
    disks = [disk for server in servers for disk in server.disks]
    with contextlib.ExitStack() as cables:
        for victim in {victim.machine: victim for victim in [*servers, *mounts]}.values():
            cables.enter_context(is_cut_off(victim))
        for victim in [*servers, *mounts]:
            victim.end()
        for disk in disks:
            disk.lose_power()
        yield
    for disk in disks:
        disk.remount()
    for machine in machines:
        site.switch_on(machine)


@contextlib.contextmanager
def loses_power(victim, mounts=()):
    """Hits the whole machine."""
    with have_no_power(victim.site, [victim.machine], mounts):
        yield
    for part in [*victim.site.servers_of(victim.machine), *mounts]:
        part.start()


@contextlib.contextmanager
def crashes(mount):
    old = mount.pid()
    os.kill(old, signal.SIGKILL)
    yield
    wait_for(f"the next process of {mount.name}", lambda: mount.pid() != old)


@contextlib.contextmanager
def is_remounted(mount):
    mount.site.cairn(mount.machine, "remount", mount.path)
    yield


@contextlib.contextmanager
def is_suspended(mount):
    processes = [int(mount.record()["guardian_pid"]), mount.pid()]
    for pid in processes:
        os.kill(pid, signal.SIGSTOP)
    yield
    for pid in reversed(processes):
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def dies(mount):
    with is_cut_off(mount):
        mount.end()
        yield
    mount.start()


OF_SERVERS = (is_killed, is_shut_down, is_stopped, has_a_full_disk, has_a_frozen_disk)
OF_MACHINES = (is_cut_off, loses_power)
# Programs must not notice these, if they are short.
OF_MOUNTS = (crashes, is_remounted, is_suspended, is_cut_off)
# If these are long, the mount's session lapses.
OF_SESSIONS = (is_suspended, is_cut_off, dies)


def may_end_process(kind, victim):
    return kind in (is_killed, is_shut_down, loses_power, crashes, is_remounted, dies) or (kind is has_a_full_disk and victim.program == "master")
