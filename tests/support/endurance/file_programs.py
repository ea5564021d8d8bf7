"""The programs of the endurance test that work on plain files."""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from local_cluster import run
from support.endurance.program import PROCESSES, Program
from support.failovers import Worker
from support.filling import MIB, drop_cache


def read_uncached(path):
    with open(path, "rb") as file:
        drop_cache(file.fileno())
        return file.read()


def write_synced(path, data, mode="wb", offset=0):
    with open(path, mode) as file:
        file.seek(offset)
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


class Git(Program):
    """Two mounts commit to one repository. After some commits, the repository is packed, checked and replaced."""

    rest = 3

    @staticmethod
    def git(place, *words):
        return run(["git", "-C", f"{place}/work", "-c", "user.name=test", "-c", "user.email=test@example.org", *words]).stdout.strip()

    def prepare(self):
        run(["git", "init", "--template=", f"{self.anywhere()}/work"])
        self.files, self.commits = {}, 0
        self.commit()

    def commit(self):
        for name in self.random.sample(range(12), 2):
            self.files[name] = self.random.randbytes(self.random.randrange(1, 20_000)).hex()
            Path(f"{self.anywhere()}/work/{name}").write_text(self.files[name])
        self.git(self.anywhere(), "add", "--all")
        self.git(self.anywhere(), "commit", "--message", "change")
        self.commits += 1

    def step(self):
        self.commit()
        if self.commits == 20:
            self.git(self.anywhere(), "gc")
            self.check(self.anywhere())
            shutil.rmtree(f"{self.anywhere()}/work")
            self.prepare()

    def check(self, directory):
        self.git(directory, "fsck", "--strict")
        assert self.git(directory, "status", "--porcelain") == ""
        assert int(self.git(directory, "rev-list", "--count", "HEAD")) == self.commits
        for name, text in self.files.items():
            assert self.git(directory, "show", f"HEAD:{name}") == text, f"{directory}: file {name} differs"


class Queue(Program):
    """Two mounts race for jobs by renaming them. Exactly one gets each job. Finished jobs go to the trash."""

    def prepare(self):
        self.cairn("trash", "set", self.anywhere(), "1min")
        for name in ("draft", "new", "taken"):
            os.mkdir(f"{self.anywhere()}/{name}")

    def take_jobs(self, place):
        """Each worker has its own target, as docs/limits.md advises. Otherwise both renames can succeed during a remount."""
        jobs = []
        for name in os.listdir(f"{place}/new"):
            try:
                taken = Path(place, "new", name).rename(f"{place}/taken/{name}.{self.places.index(place)}")
            except FileNotFoundError:
                continue
            jobs.append((name, taken.read_bytes()))
            taken.unlink()
        return jobs

    def step(self):
        jobs = [(f"{self.steps.value}-{number}", self.random.randbytes(self.random.randrange(3000))) for number in range(3)]
        for name, data in jobs:
            Path(self.anywhere(), "draft", name).write_bytes(data)
            place = self.anywhere()
            os.rename(f"{place}/draft/{name}", f"{place}/new/{name}")
        with ThreadPoolExecutor() as threads:
            done = sorted(sum(threads.map(self.take_jobs, self.places), []))
        assert done == jobs, f"jobs are lost, changed or done twice: {[(name, len(data)) for name, data in done]}"

    def check(self, directory):
        assert not (left := list(Path(directory).glob("*/*"))), left


class Backup(Program):
    """One mount changes a tree with a quota, and takes snapshots. rsync copies an older snapshot from the other mount."""

    rest = 4

    def prepare(self):
        self.tree, self.snapshots = Worker(f"{self.places[0]}/tree", self.random.random()), {}
        self.cairn("quota", "set", self.tree.folder, "--bytes", "1GiB")

    def step(self):
        tree = self.tree
        for _ in range(20):
            tree.step()
        while len(tree.files) > 30:
            tree.remove(self.random.choice(sorted(tree.files)))
        snapshot = f"s{self.steps.value}"
        self.cairn("snapshot", "create", f"{self.anywhere()}/tree", snapshot)
        self.snapshots[snapshot] = {name: tree.contents[inode] for name, inode in tree.files.items()}
        if len(self.snapshots) > 3:
            snapshot = self.random.choice(sorted(self.snapshots))
            self.copy(self.places[1], snapshot)
            self.cairn("snapshot", "delete", tree.folder, snapshot)
            del self.snapshots[snapshot]

    def copy(self, place, snapshot):
        run(["rsync", "--archive", "--delete", f"{place}/tree/.snapshots/{snapshot}/", self.local])
        assert {file.name: file.read_bytes() for file in Path(self.local).iterdir()} == self.snapshots[snapshot], f"the copy of {snapshot} differs"

    def check(self, directory):
        self.tree.check(f"{directory}/tree")
        for snapshot in self.snapshots:
            self.copy(directory, snapshot)


class Archive(Program):
    """Large files that are coded soon after a write, and are then read, changed and replaced."""

    rest = 4

    def prepare(self):
        self.files = {}
        self.cairn("goal", "set", self.anywhere(), "4+2")

    def step(self):
        name = self.random.randrange(10)
        path = f"{self.anywhere()}/{name}"
        if name in self.files:
            self.compare(self.anywhere(), name)
        if name not in self.files or self.random.random() < 0.3:
            self.files[name] = bytearray(self.random.randbytes(self.random.randrange(MIB, 3 * MIB)))
            write_synced(f"{path}.new", self.files[name])
            os.rename(f"{path}.new", path)
        elif self.random.random() < 0.5:
            offset, data = self.random.randrange(len(self.files[name])), self.random.randbytes(100_000)
            write_synced(path, data, "r+b", offset)
            self.files[name][offset:offset + len(data)] = data

    def compare(self, place, name):
        assert read_uncached(f"{place}/{name}") == self.files[name], f"{place}/{name} differs"

    def check(self, directory):
        for name in self.files:
            self.compare(directory, name)


class Ledger(Program):
    """Overwrites and appends pages through the mount that loses sessions, and reads them through the others. After an
    error, a page may have its old or its new content."""

    rest = 0.3
    PAGE, PAGES = 4096, 40

    def __init__(self, site, seed):
        super().__init__(site, seed)
        self.may_fail = PROCESSES.RawValue("b")

    def prepare(self):
        self.allowed = []  # for each page, the confirmed content and all later attempts
        write_synced(f"{self.anywhere()}/pages", b"")

    def step(self):
        """Returns when one write is confirmed."""
        page = self.random.randrange(len(self.allowed) + 1)
        if page == len(self.allowed):
            self.allowed.append({b""})
        while not self.write(page):
            self.check(self.anywhere())
            self.ends.wait(1)
        if self.random.random() < 0.2:
            self.check(self.anywhere())
        if len(self.allowed) == self.PAGES:
            self.prepare()

    def write(self, page):
        data = self.random.randbytes(self.PAGE)
        self.allowed[page].add(data)
        done = subprocess.run(["dd", f"of={self.fragile_place}/pages", f"bs={self.PAGE}", f"seek={page}", "conv=notrunc,fsync"],
                              input=data, capture_output=True, check=False, process_group=0)  # a loss fences this job
        if done.returncode != 0:
            assert self.may_fail.value, done.stderr
            return False
        self.allowed[page] = {data}
        return True

    def check(self, directory):
        data = Path(directory, "pages").read_bytes()
        assert len(data) <= len(self.allowed) * self.PAGE, f"{directory}/pages is too long: {len(data)}"
        for page, allowed in enumerate(self.allowed):
            assert data[page * self.PAGE:(page + 1) * self.PAGE] in allowed, f"{directory}/pages: page {page} differs; size {len(data)}"
