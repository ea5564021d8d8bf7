"""Failover of real masters: three masters, three chunkservers, and two mounts with work that is compared with a
model. The leader is killed, or stopped and continued. No acknowledged operation may be lost or take effect twice,
no call may fail, and the tree must match the model.

    failover_test.py                 one kill and one stop, as in CI
    failover_test.py --rounds 50     prints how long changes and reads waited after each kill
"""

import os
import random
import re
import signal
import sys
import threading
import time

from cut_off import in_own_network
from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for

ROUNDS = 2


class Worker(threading.Thread):
    """Creates, renames, links, removes and writes files in its own directory, and keeps a model of it."""

    def __init__(self, folder, seed, pause=0.002):
        super().__init__()
        self.folder = folder
        self.pause = pause  # seconds between two operations
        self.random = random.Random(seed)
        self.files = {}  # name: inode (a key of contents)
        self.contents = {}
        self.next = 0
        self.answered = []  # times of the replies
        self.synced = 0  # number of writes that are durable
        self.failure = None
        self.ends = threading.Event()
        os.mkdir(folder)

    def path(self, name):
        return os.path.join(self.folder, name)

    def new_name(self):
        self.next += 1
        return f"f{self.next}"

    def create(self):
        name = self.new_name()
        os.close(os.open(self.path(name), os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644))  # EEXIST: it took effect twice
        self.files[name] = self.next
        self.contents[self.next] = b""

    def rename(self, name):
        to = self.new_name()
        os.rename(self.path(name), self.path(to))  # ENOENT: it took effect twice
        self.files[to] = self.files.pop(name)

    def link(self, name):
        to = self.new_name()
        os.link(self.path(name), self.path(to))
        self.files[to] = self.files[name]

    def remove(self, name):
        os.unlink(self.path(name))
        del self.files[name]

    def write(self, name):
        data = self.random.randbytes(self.random.randrange(1, 20_000))
        with open(self.path(name), "ab", buffering=0) as f:
            assert f.write(data) == len(data)
            os.fsync(f.fileno())
        self.contents[self.files[name]] += data
        self.synced += 1

    def step(self):
        if len(self.files) < 5:
            return self.create()
        what = self.random.choices([self.create, self.rename, self.link, self.remove, self.write], [4, 3, 2, 3, 2])[0]
        return what() if what == self.create else what(self.random.choice(sorted(self.files)))

    def run(self):
        try:
            while not self.ends.is_set():
                self.step()
                self.answered.append(time.monotonic())
                time.sleep(self.pause)
        except BaseException as error:
            self.failure = error

    def check(self, folder):
        """Compares names, links and contents with the model, through any mount."""
        assert sorted(os.listdir(folder)) == sorted(self.files), f"{folder}: {set(os.listdir(folder)) ^ set(self.files)}"
        inodes = {}
        for name, inode in self.files.items():
            path = os.path.join(folder, name)
            stat = os.stat(path)
            assert inodes.setdefault(inode, stat.st_ino) == stat.st_ino, f"{path}: another file"
            assert stat.st_nlink == list(self.files.values()).count(inode), f"{path}: {stat.st_nlink} links"
            with open(path, "rb") as f:
                assert f.read() == self.contents[inode], f"{path}: other contents"
        assert len(set(inodes.values())) == len(inodes)


class Reader(threading.Thread):
    """Reads repeatedly: listings and absent names, which a mount answers from its cache while it has a lease, and
    free space, which only a master knows."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.answered = []
        self.failure = None
        self.ends = threading.Event()

    def run(self):
        i = 0
        try:
            while not self.ends.is_set():
                os.listdir(self.folder)
                i += 1
                assert not os.path.exists(os.path.join(self.folder, f"absent{i}"))
                os.statvfs(self.folder)  # always needs a master
                self.answered.append(time.monotonic())
                time.sleep(0.005)
        except BaseException as error:
            self.failure = error


def recovery(times, at):
    """The time from the kill to the end of the longest wait after it. Replies that were already in transit may still
    have arrived."""
    late = [t for t in times if t > at]
    gaps = [(end - begin, end) for begin, end in zip([at, *late], late)]
    return max(gaps)[1] - at


def quiet(workers):
    for worker in workers:
        worker.ends.set()
    for worker in workers:
        worker.join(PATIENCE)
        assert not worker.is_alive(), "an operation hangs"
        if worker.failure:
            raise worker.failure


def go_on(workers, readers=(), writes=2):
    """Waits until each worker has synced this many more writes, and each reader has as many more answers. Of two, the
    second one began after this call."""
    def counts():
        for thread in (*workers, *readers):
            if thread.failure:
                raise thread.failure
        return [w.synced for w in workers] + [len(r.answered) for r in readers]

    before = counts()
    wait_for("the mounts to go on", lambda: all(now >= then + writes for now, then in zip(counts(), before)))


def ask(args, check=True, **kwargs):
    """Runs a command that needs a leader. A command waits only 4 s for one, so it is repeated after a longer election."""
    def answer():
        done = run(args, check=False, **kwargs)
        return (done.returncode == 0 or not re.search("no master leads at (?!the moment)", done.stdout)) and done

    done = wait_for("a leader to answer", answer)
    assert not check or done.returncode == 0, f"{args}: status {done.returncode}: {done.stdout}"
    return done


def group_of(cluster):
    """The output of `cairn master status`, when a leader has answered."""
    return wait_for("a leader", lambda: (group := cluster.group())["leader"] and group)


def voters(cluster):
    return sorted(m["address"] for m in group_of(cluster)["masters"] if m["role"] == "voter")


def other_leader(cluster, old):
    return wait_for(f"a leader other than {old}", lambda: (leader := cluster.leader()) != old and leader)


def one_round(cluster, workers, readers, how):
    leader = wait_for("a leader", cluster.leader)
    pid = cluster.pid(leader)
    at = time.monotonic()
    if how == "kill":
        os.kill(pid, signal.SIGKILL)
    else:
        cluster.stopped.add(pid)
        os.kill(pid, signal.SIGSTOP)
    other_leader(cluster, leader)
    go_on(workers, readers)
    if how == "kill":
        wait_ended(leader, pid)
        cluster.start(leader)
    else:
        os.kill(pid, signal.SIGCONT)
        cluster.stopped.discard(pid)
    wait_for("three masters in order", lambda: sum(1 for m in cluster.group()["masters"] if m["answers"] and m.get("behind", 1e9) < 1000) == 3)
    changes = [recovery(list(w.answered), at) for w in workers]
    reads = [recovery(list(r.answered), at) for r in readers]
    return min(changes), max(changes), max(reads)


def report(name, times):
    times = sorted(times)
    print(f"        {name}: median {times[len(times) // 2]:.2f} s, worst {times[-1]:.2f} s", flush=True)
    for low in range(0, int(times[-1] / 0.25) + 1):
        count = sum(1 for t in times if low * 0.25 <= t < (low + 1) * 0.25)
        if count:
            print(f"        {low * 0.25:5.2f} s {'#' * count}", flush=True)


def work_survives(cluster, rounds):
    cluster.up()
    mounts = [cluster.mount("a"), cluster.mount("b")]
    workers = [Worker(os.path.join(mnt, f"w{i}"), i) for i, mnt in enumerate(mounts)]
    readers = [Reader(mnt) for mnt in mounts]
    for thread in workers + readers:
        thread.start()
    first, changes, reads = [], [], []
    try:
        for i in range(rounds):
            go_on(workers, readers, writes=20)
            how = "kill" if i % 2 == 0 else "stop"
            begin, change, read = one_round(cluster, workers, readers, how)
            print(f"        round {i + 1}, {how}: first change after {begin:.2f} s, one of each mount {change:.2f} s, reads {read:.2f} s", flush=True)
            first.append(begin)
            changes.append(change)
            reads.append(read)
        go_on(workers, readers, writes=20)
    finally:
        quiet(workers + readers)
    for worker in workers:
        for mnt in mounts:
            worker.check(os.path.join(mnt, os.path.basename(worker.folder)))
    report("first change", first)
    report("a change of each mount", changes)
    report("reads", reads)


def the_leader_is_killed_and_stopped(cluster):
    work_survives(cluster, ROUNDS)


def a_mount_that_was_told_one_master_survives_it(cluster):
    cluster.up()
    path = os.path.join(cluster.folder, "mnt")
    os.makedirs(path)
    cluster.mounts.append(path)
    run([CAIRN, "mount", cluster.programs()["master"]["address"], path, "-o", f"mount_timeout={PATIENCE}"])
    with open(f"{path}/before", "w") as f:
        f.write("x" * 5000)
    wait_for("the mount to learn of the other masters", lambda: cluster.mount_pids(path)["masters"].count(",") == 2)
    cluster.kill("master")
    with open(f"{path}/after", "w") as f:
        f.write("y" * 5000)
        f.flush()
        os.fsync(f.fileno())
    assert sorted(os.listdir(path)) == ["after", "before"]
    # A command that finds the cluster through the mount uses the masters that the mount has learned of.
    other_leader(cluster, "master")
    assert "5000" in ask([CAIRN, "info", f"{path}/after"]).stdout


def leadership_is_moved_and_a_master_replaced(cluster):
    cluster.up()
    mnt = cluster.mount()

    def transferred():
        """An election at the same time may bring the old leader back."""
        before = wait_for("a leader", cluster.leader)
        ask([CAIRN, "master", "transfer", "--master", cluster.masters()])
        return wait_for("a leader", cluster.leader) != before

    wait_for("another leader", transferred)
    with open(f"{mnt}/f", "w") as f:
        f.write("after the transfer")
    victim = next(name for name in ("master-3", "master-2") if name != cluster.leader())
    address = cluster.programs()[victim]["address"]
    cluster.kill(victim)
    wait_for("a warning", lambda: any("ONE MORE FAILURE" in w for w in cluster.status()["warnings"]))
    ask([CAIRN, "master", "remove", "--master", cluster.masters(), address])
    assert address not in voters(cluster)
    run(["rm", "-rf", os.path.join(cluster.dir, victim)])
    cluster.start(victim)
    wait_for("it waits to be added", lambda: any(m.get("joining") for m in cluster.group()["masters"]))
    ask([CAIRN, "master", "add", "--master", cluster.masters(), address])
    assert len(voters(cluster)) == 3
    with open(f"{mnt}/f") as f:
        assert f.read() == "after the transfer"


if __name__ == "__main__":
    in_own_network()  # so that no other test takes the port of a master that is down
    if "--rounds" in sys.argv:
        at = sys.argv.index("--rounds")
        ROUNDS = int(sys.argv[at + 1])
        del sys.argv[at:at + 2]
        sys.argv.append("the_leader_is_killed_and_stopped")
    main([the_leader_is_killed_and_stopped, a_mount_that_was_told_one_master_survives_it, leadership_is_moved_and_a_master_replaced], masters=3, tcp=True)
