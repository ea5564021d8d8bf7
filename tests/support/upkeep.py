"""A load of programs, and the commands that take care of chunkservers meanwhile."""

import json
import os
import random
import re
import threading
import time

from local_cluster import CAIRN, PATIENCE, run, wait_for

KIB, MIB = 1 << 10, 1 << 20
HEAVY = {"rest": 0.05, "files_max": 60}  # a Load for long tests


def content(name, size):
    return random.Random(name).randbytes(size)


class Load:
    """Programs that write files, read them again and remove some of them, until they are stopped."""

    def __init__(self, folder, workers=3, rest=0.3, files_max=10):
        """Each program rests for `rest` seconds after a step, and keeps up to `files_max` files."""
        self.folder, self.ended, self.failures, self.slowest = folder, threading.Event(), [], 0.0
        self.files, self.paused = [{} for _ in range(workers)], False
        self.steps, self.rest, self.files_max = [0] * workers, rest, files_max
        self.threads = [threading.Thread(target=self._work, args=(i,)) for i in range(workers)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.end()

    def end(self):
        self.ended.set()
        for thread in self.threads:
            thread.join(PATIENCE)
        assert not any(thread.is_alive() for thread in self.threads), "a program did not end"
        assert not self.failures, self.failures[0]

    def wait_for_steps(self, count=3, unless=lambda: False):
        """Returns when each program has finished `count` more steps, or when `unless` is true."""
        goals = [steps + count for steps in self.steps]
        wait_for("the programs to continue", lambda: self.failures or all(steps >= goal for steps, goal in zip(self.steps, goals)) or unless())
        assert not self.failures, self.failures[0]

    def _work(self, number):
        rng, files = random.Random(number), self.files[number]
        try:
            while not self.ended.is_set():
                if self.paused:
                    self.ended.wait(0.05)
                    continue
                begin = time.monotonic()
                name = f"{number}-{rng.randrange(1 << 40)}"
                size = rng.choice([1, 5000, 300 * KIB, 3 * MIB])
                with open(f"{self.folder}/{name}", "wb") as f:
                    f.write(content(name, size))
                    if rng.random() < 0.5:
                        f.flush()
                        os.fsync(f.fileno())
                files[name] = size
                self.check(rng.choice(list(files)), files)
                while len(files) > self.files_max:
                    old = rng.choice(list(files))
                    os.unlink(f"{self.folder}/{old}")
                    del files[old]
                self.slowest = max(self.slowest, time.monotonic() - begin)
                self.steps[number] += 1
                self.ended.wait(self.rest)
        except Exception as error:  # any error is a failure that a program has seen
            self.failures.append(f"program {number}: {type(error).__name__}: {error}")

    def check(self, name, files):
        with open(f"{self.folder}/{name}", "rb") as f:
            data = f.read()
        if data != content(name, files[name]):
            raise AssertionError(f"{name}: wrong bytes among {len(data)}")

    def check_all(self):
        for files in self.files:
            for name in files:
                self.check(name, files)


def server(cluster, name):
    address = cluster.programs()[name]["address"]
    return next(s for s in cluster.status()["servers"] if s["address"].endswith(address))


def care(cluster, *words):
    return run([CAIRN, "server", *words, "--master", cluster.masters()]).stdout


def all_well(cluster):
    status = cluster.status()
    if not status or not all(s["alive"] for s in status["servers"]):
        return False
    repair, chunks = status["repair"], status["chunks"]
    waiting = repair["last_copies"] + repair["under_goal"] + repair["misplaced"] + repair["running"]
    return waiting == 0 and chunks["under_goal"] + chunks["at_risk"] + chunks["lost"] == 0


def wait_all_well(cluster):
    try:
        wait_for("every file to have its copies", lambda: all_well(cluster))
    except AssertionError as error:
        status = cluster.status()
        raise AssertionError(f"{error}: {status.get('repair')} {status.get('chunks')} {status.get('warnings')}") from None


def start_and_wait(cluster, name):
    """Returns when the master has heard from the new process. Until then, the status may describe the old one."""
    began = time.monotonic()
    cluster.start(name)

    def heard():
        passed_ms = (time.monotonic() - began) * 1000
        status = server(cluster, name)
        return status["alive"] and status["silent_ms"] < passed_ms

    wait_for(f"{name} to be back", heard)


def use_directories(cluster, name, folders):
    config = os.path.join(cluster.dir, "config", name + ".toml")
    with open(config) as f:
        text = re.sub(r"(?m)^directories = .*$", f"directories = {json.dumps(folders)}", f.read())
    with open(config, "w") as f:
        f.write(text)


def was_avoided(cluster, mnt):
    """Whether the mount has avoided a chunkserver for writes. A busy machine can cause that, and new files may then be
    placed on other servers."""
    with open(cluster.mount_pids(mnt)["log_file"], errors="replace") as f:
        return any("client.server_silent" in line or "delays=writes" in line for line in f)
