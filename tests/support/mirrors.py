"""A second cluster for the tests of mirrors, and `cairn mirror pull` in the background."""

import contextlib
import json
import os
import signal
import subprocess

from local_cluster import CAIRN, PATIENCE, Cluster, wait_for
from support.tree_tools import attempt, cairn, start


@contextlib.contextmanager
def second_site():
    """Yields another cluster, and its mount. All mounts keep their run files with those of the test's own cluster."""
    run_files = os.environ["CAIRN_RUN_DIR"]
    site = Cluster()
    os.environ["CAIRN_RUN_DIR"] = run_files
    try:
        yield site, start(site)[0]
    except BaseException:
        site.logs()
        raise
    finally:
        site.clean()


def serving(source):
    return ["--from", f"exec {CAIRN} mirror serve '{source}'"]


def pull_once(mirror, source, *options):
    return cairn("mirror", "pull", mirror, *serving(source), "--once", *options)


def status_of(directory):
    """Empty until the directory is a mirror, or a source."""
    done = attempt("mirror", "status", directory, "--json")
    return json.loads(done.stdout)["mirrors"][0] if done.returncode in (0, 3) else {}


def wait_rounds(mirror, count=1):
    """Two rounds bring everything that the source has now."""
    for _ in range(count):
        before = status_of(mirror).get("state")
        wait_for("a round", lambda: status_of(mirror).get("state") not in (before, None))


@contextlib.contextmanager
def pulling(mirror, source, *options):
    """Yields the process. Its `serve` is in the same process group."""
    command = [CAIRN, "mirror", "pull", mirror, *serving(source), "--every", "1s", *options]
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        yield process
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(PATIENCE)
