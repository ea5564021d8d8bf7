"""Unchanged data costs no messages: a second `git status`, `find` or `ls -lR` sends no requests to servers, on one
mount or two, and few to the mount's process. Measured with the mounts' metrics."""

import os
import subprocess
import time

from local_cluster import CAIRN, main, run, three_masters, wait_for

GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_SYSTEM": "/dev/null", "GIT_AUTHOR_NAME": "t", "GIT_AUTHOR_EMAIL": "t@t",
       "GIT_COMMITTER_NAME": "t", "GIT_COMMITTER_EMAIL": "t@t", "HOME": "/nonexistent", "PATH": os.environ["PATH"],
       "GIT_OPTIONAL_LOCKS": "0"}  # otherwise each `git status` creates and removes a file: three requests


def make_tree(root, files, each=50):
    for i in range(files):
        folder = os.path.join(root, f"d{i // each // 20}", f"e{i // each}")
        if i % each == 0:
            os.makedirs(folder)
        with open(os.path.join(folder, f"f{i}"), "wb") as f:
            f.write(b"line\n" * (i % 7))


class Counts:
    def __init__(self, cluster, mnt):
        self.cluster, self.mnt = cluster, mnt
        self.before = self.now()

    def now(self):
        metrics = self.cluster.metrics(self.mnt)
        kernel = {name: value for name, value in metrics.items() if name.startswith("cairn_fuse_request_seconds_count")}
        # Free space always needs a request, and `find` asks for it once.
        space = kernel.get('cairn_fuse_request_seconds_count{op="statfs"}', 0)
        return metrics["cairn_client_master_requests_total"] - space, sum(kernel.values())

    def since(self):
        """(requests to masters, requests from the kernel) since the last call."""
        before, self.before = self.before, self.now()
        return self.before[0] - before[0], self.before[1] - before[1]


def walk(what, mnt):
    commands = {"find": ["find", mnt, "-type", "f", "-size", "+1"], "ls": ["ls", "-lR", mnt], "git": ["git", "-C", f"{mnt}/repo", "status", "--short"]}
    done = subprocess.run(commands[what], env={**os.environ, **GIT}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=True)
    return done.stdout


def wait_until_quiet(cluster, mounts):
    """Waits for the requests that follow earlier calls. A sync reports changes and access times; closes are reported
    every 0.2 s."""
    for mnt in mounts:
        run([CAIRN, "sync", mnt])
    for mnt in mounts:
        counts = Counts(cluster, mnt)

        def quiet(counts=counts):
            time.sleep(0.5)
            return counts.since()[0] == 0

        wait_for("the mount to be quiet", quiet)


def asks_nobody(cluster, what, mnt, expected):
    wait_until_quiet(cluster, [mnt])
    counts = Counts(cluster, mnt)
    assert walk(what, mnt) == expected, f"{what} on {mnt}: another answer"
    to_masters, of_kernel = counts.since()
    print(f"        {what} on {os.path.basename(mnt)}: {to_masters:.0f} requests to masters, {of_kernel:.0f} of the kernel", flush=True)
    assert to_masters < 20, f"{what} asked {to_masters:.0f} times"
    return to_masters == 0


def second_walks_ask_nobody(cluster, mounts, whats):
    wait_until_quiet(cluster, mounts)
    for what in whats:
        for mnt in mounts:
            first = walk(what, mnt)  # now everything is in the cache
            # A minute after a change, a mount lowers its exclusive lease with a request, perhaps during a walk.
            wait_for(f"{what} without a request", lambda: asks_nobody(cluster, what, mnt, first))


@three_masters
def a_quiet_tree_on_two_mounts(cluster):
    cluster.up()
    mounts = [cluster.mount("one"), cluster.mount("two")]
    repo = f"{mounts[0]}/repo"
    make_tree(repo, 1500)
    run(["git", "init", "-q", repo], env={**os.environ, **GIT})
    time.sleep(1.1)  # git reads files again that were written in the same second as its index
    run(["git", "-C", repo, "add", "."], env={**os.environ, **GIT})
    run(["git", "-C", repo, "commit", "-qm", "all"], env={**os.environ, **GIT})
    second_walks_ask_nobody(cluster, mounts, ("git", "find", "ls"))

    def few_reach_the_process():
        """For 1,500 files: one request per directory, none per file."""
        counts = Counts(cluster, mounts[1])
        walk("find", mounts[1])
        of_kernel = counts.since()[1]
        print(f"        find again: {of_kernel:.0f} requests of the kernel", flush=True)
        return of_kernel < 700

    # Entries of the kernel's cache expire after some seconds, perhaps during a walk.
    wait_for("a walk with fewer than 700 requests to the mount's process", few_reach_the_process)
    # A change of one file costs a few requests, not another scan of the tree.
    with open(f"{repo}/d0/e0/f1", "ab") as f:
        f.write(b"more\n")
    counts = Counts(cluster, mounts[1])
    assert walk("git", mounts[1]) == b" M d0/e0/f1\n"
    to_masters = counts.since()[0]
    print(f"        git status after a change elsewhere: {to_masters:.0f} requests to masters", flush=True)
    assert to_masters < 40, f"git status asked {to_masters:.0f} times after one change"


def copies_with_their_modes(cluster):
    """`cp -a` sets a time for each file, and an ACL that is equivalent to its mode."""
    cluster.up()
    mnt = cluster.mount()
    source = os.path.join(cluster.dir, "source")
    make_tree(source, 500)
    os.chmod(f"{source}/d0/e0/f1", 0o4751)
    os.mkdir(f"{mnt}/to")
    told = "cairn_client_journal_messages_total"  # reports of local changes
    counts, before = Counts(cluster, mnt), cluster.metrics(mnt)[told]
    run(["cp", "-a", source, f"{mnt}/to"])
    asked = counts.since()[0] - (cluster.metrics(mnt)[told] - before)
    print(f"        cp -a of 500 files: {asked:.0f} questions to masters", flush=True)
    assert asked < 60, f"cp -a asked {asked:.0f} times for 500 files"
    listed = [run(["find", ".", "-printf", "%p %m %T@\n"], cwd=folder).stdout.splitlines() for folder in (source, f"{mnt}/to/source")]
    assert sorted(listed[0]) == sorted(listed[1])


def a_tree_of_two_hundred_thousand_files(cluster):
    cluster.up()
    mnt = cluster.mount()
    make_tree(f"{mnt}/tree", 200_000, each=200)
    second_walks_ask_nobody(cluster, [mnt], ("find", "ls"))


if __name__ == "__main__":
    main([a_quiet_tree_on_two_mounts, copies_with_their_modes], only_by_name=[a_tree_of_two_hundred_thousand_files])
