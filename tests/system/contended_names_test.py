"""Names that mounts replace, create and remove without a pause, while others open them."""

import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from local_cluster import CAIRN, main, run, wait_for
from support.system_calls import outcome


def what_is_replaced_all_the_time_can_be_opened(cluster, replacements=80):
    """Like a web server that reads pages, and a link to the newest release, which another machine replaces. Replaced
    files must be deleted soon."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    for name in ("a", "b"):
        Path(f"{two}/{name}").write_bytes(b"release")
    Path(f"{two}/page").write_bytes(b"0" * 5000)
    os.symlink("a", f"{two}/current")

    def inodes():
        space = os.statvfs(two)
        return space.f_files - space.f_ffree

    run([CAIRN, "sync", two])
    before = inodes()
    over = threading.Event()
    failed, opened = [], [0] * 4

    def replace():
        try:
            for i in itertools.count():
                if failed or (i >= replacements and min(opened) > 10):
                    break
                Path(f"{two}/page.new").write_bytes(b"%d" % (i % 10) * 5000)
                os.rename(f"{two}/page.new", f"{two}/page")
                os.symlink("ab"[i % 2], f"{two}/current.new")
                os.rename(f"{two}/current.new", f"{two}/current")
        finally:
            over.set()

    def look_at(number):
        while not over.is_set():
            try:
                page = Path(f"{one}/page").read_bytes()
                assert len(page) == 5000 and len(set(page)) == 1, "not of one version"
                assert Path(f"{one}/current").read_bytes() == b"release"
                os.stat(f"{one}/page")
                opened[number] += 1
            except Exception as error:
                failed.append(repr(error))

    threads = [threading.Thread(target=replace)]
    threads += [threading.Thread(target=look_at, args=(i,)) for i in range(len(opened))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failed, f"{len(failed)} of {sum(opened)}: {failed[:3]}"
    assert min(opened) > 10, opened
    wait_for("what was replaced to go", lambda: inodes() == before)


def what_is_replaced_1500_times_can_be_opened(cluster):
    what_is_replaced_all_the_time_can_be_opened(cluster, 1500)


def what_comes_and_goes(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    what_is_made_and_removed_all_the_time_can_be_opened(one, two)
    a_moved_directory_is_found_during_renames(one, two)
    a_directory_that_has_left_a_busy_one_can_be_renamed(one, two)
    only_one_mount_wins_a_rename(one, two)
    a_new_name_is_usable_right_after_the_old_one(one, two)


def a_new_name_is_usable_right_after_the_old_one(one, two):
    """For the mount, the two lookups of this thread look like those of a rename."""
    os.mkdir(f"{two}/published")
    directory = os.open(f"{one}/published", os.O_RDONLY)
    with ThreadPoolExecutor(1) as other:
        for i in range(10):
            (os.mkdir if i % 2 else os.mknod)(f"{two}/published/{i}.new")
            old = os.open(f"{i}.new", os.O_PATH, dir_fd=directory)
            os.rename(f"{two}/published/{i}.new", f"{two}/published/{i}")
            other.submit(os.access, ".", os.X_OK, dir_fd=directory).result()
            new = os.open(str(i), os.O_PATH, dir_fd=directory)
            assert os.path.sameopenfile(old, new)
            os.close(old)
            os.close(new)
    os.close(directory)


def only_one_mount_wins_a_rename(one, two, jobs=120):
    """Files and directories, within a directory and into another one, and over existing files."""
    os.makedirs(f"{one}/jobs/taken")
    moves = [(f"jobs/{i}", f"jobs/taken/{i}" if i % 2 else f"jobs/{i}.taken") for i in range(jobs)]
    for i, (source, target) in enumerate(moves):
        (os.mkdir if i % 3 == 0 else os.mknod)(f"{one}/{source}")
        if i % 3 == 1:
            os.mknod(f"{one}/{target}")
    together = threading.Barrier(2)
    stalled = set()  # docs/limits.md makes no promise for a rename that stalls

    def take_all(mount):
        results = []
        for source, target in moves:
            together.wait()
            began = time.monotonic()
            results.append(outcome(os.rename, f"{mount}/{source}", f"{mount}/{target}"))
            if time.monotonic() > began + 0.2:
                stalled.add((source, target))
        return results

    with ThreadPoolExecutor(2) as pool:
        wrong = [(move, both) for move, *both in zip(moves, *pool.map(take_all, (one, two))) if set(both) != {None, "ENOENT"}]
    assert all(move in stalled and both == [None, None] for move, both in wrong), wrong


def what_is_made_and_removed_all_the_time_can_be_opened(one, two):
    """Like a lock file: both mounts open it with O_CREAT and remove it."""
    failed = []

    def take_turns(path, flags):
        for _ in range(150):
            try:
                os.close(os.open(path, flags, 0o600))
                os.unlink(path)
            except FileNotFoundError:  # from unlink: the other thread was first
                pass
            except OSError as error:
                failed.append(repr(error))

    for flags in (os.O_CREAT | os.O_RDWR, os.O_CREAT | os.O_WRONLY | os.O_TRUNC):
        threads = [threading.Thread(target=take_turns, args=(f"{mount}/lock", flags)) for mount in (one, two)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert not failed, f"{len(failed)} of 600: {failed[:3]}"


def a_moved_directory_is_found_during_renames(one, two):
    """The first mount uses it, and renames files between other directories, while the second one moves it."""
    for path in ("from", "to"):
        os.mkdir(f"{two}/{path}")
    Path(f"{one}/from/f").write_bytes(b"")
    over = threading.Event()

    def rename_all_the_time():
        while not over.is_set():
            os.rename(f"{one}/from/f", f"{one}/to/f")
            os.rename(f"{one}/to/f", f"{one}/from/f")

    numbers = itertools.count()

    def is_found():
        i = next(numbers)
        os.makedirs(f"{two}/{i}/old/d")
        os.mkdir(f"{two}/{i}/new")
        used = os.open(f"{one}/{i}/old/d", os.O_RDONLY)
        os.rename(f"{two}/{i}/old/d", f"{two}/{i}/new/d")
        result = outcome(os.stat, f"{one}/{i}/new/d")
        os.close(used)
        assert isinstance(result, os.stat_result) or result == "ESTALE", result
        return result != "ESTALE"

    def most_are_found():
        found = sum(is_found() for _ in range(50))
        print(f"        {found} of 50 moved directories were found", flush=True)
        return found >= 45

    renaming = threading.Thread(target=rename_all_the_time)
    renaming.start()
    try:
        # The mount holds renames back only for a moment, so a lookup fails if its thread gets no CPU time for longer.
        wait_for("nine of ten moved directories to be found", most_are_found)
    finally:
        over.set()
        renaming.join()


def a_directory_that_has_left_a_busy_one_can_be_renamed(one, two):
    """Only another call than rename(2) can make the kernel move the directory, so the mount must drop its old name."""
    for path in ("queued", "taken", "finished"):
        os.mkdir(f"{one}/{path}")
    over = threading.Event()

    def produce():
        while not over.is_set():
            os.mknod(f"{one}/queued/f")
            os.unlink(f"{one}/queued/f")

    def finish(job):
        return outcome(os.rename, f"{one}/taken/{job}", f"{one}/finished/{job}") != "ESTALE"

    with ThreadPoolExecutor(1) as threads:
        threads.submit(produce)
        try:
            for job in range(10):
                os.makedirs(f"{one}/queued/{job}/input")
                os.rename(f"{two}/queued/{job}", f"{two}/taken/{job}")
                finish(job)
        finally:
            over.set()
    # If the machine stalls for half a second, the mount gives up one name (docs/limits.md, "Directories").
    wait_for("the remaining renames", lambda: sum(finish(job) for job in range(10)) >= 9)
    assert len(os.listdir(f"{two}/finished")) >= 9


if __name__ == "__main__":
    main([what_is_replaced_all_the_time_can_be_opened, what_comes_and_goes], only_by_name=[what_is_replaced_1500_times_can_be_opened], masters=3)
