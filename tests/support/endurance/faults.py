"""The faults of the endurance test. Each lasts for a `with` block, and takes the server or mount that it hits.

The end of a fault only removes its cause. No command helps the cluster to recover."""

import contextlib
import os
import signal
import subprocess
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
def loses_power(victim):
    """Hits the whole machine. Its peers get no notice, and its disks keep only what has reached them."""
    servers = victim.site.servers_of(victim.machine)
    disks = [disk for server in servers for disk in server.disks]
    with is_cut_off(victim):
        for server in servers:
            server.end()
        for disk in disks:
            disk.lose_power()
        yield
    for disk in disks:
        disk.remount()
    victim.site.boot(victim.machine)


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
# These end the mount's session, if they are long.
OF_SESSIONS = (is_suspended, is_cut_off, dies)


def may_end_process(kind, victim):
    return kind in (is_killed, is_shut_down, loses_power, crashes, is_remounted, dies) or (kind is has_a_full_disk and victim.program == "master")
