"""Work that is compared with a model while masters fail over, and questions to their group."""

import os
import random
import re
import threading
import time

from local_cluster import PATIENCE, run, wait_for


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


def report(name, times):
    times = sorted(times)
    print(f"        {name}: median {times[len(times) // 2]:.2f} s, worst {times[-1]:.2f} s", flush=True)
    for low in range(0, int(times[-1] / 0.25) + 1):
        count = sum(1 for t in times if low * 0.25 <= t < (low + 1) * 0.25)
        if count:
            print(f"        {low * 0.25:5.2f} s {'#' * count}", flush=True)
