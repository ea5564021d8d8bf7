"""The cache on a mount's local disk saves reads from chunkservers, and never changes their results. Also covers
`cairn warm` and the number of I/O threads."""

import contextlib
import json
import mmap
import os
import pathlib
import re
import shutil
import signal
import urllib.request

from local_cluster import PATIENCE, main, run, single_master, wait_ended, wait_for
from support.hosts import reserved_port
from support.restarts import LONG_SESSIONS, Mount
from support.tree_tools import ALICE, BOB, MIB, as_user, attempt, cairn, cairn_json, make_directory, read, refused, repeating, start, write

# Far fewer blocks than a mount queues for its cache's disk, so that it stores all of them even on a slow machine.
FILES = {"empty": b"", "large": os.urandom(12 * MIB + 123), **{f"small{i}": os.urandom(1 + i * 3000) for i in range(20)}}
TOTAL_BYTES = sum(map(len, FILES.values()))


def wait_until_sealed(cluster):
    """Mounts cache only sealed chunks."""
    wait_for("sealed chunks", lambda: cluster.status()["chunks"]["open"] == 0)


def write_files(cluster, directory):
    os.makedirs(directory, exist_ok=True)
    for name, data in FILES.items():
        write(f"{directory}/{name}", data)
    cairn("sync", directory)
    wait_until_sealed(cluster)


def read_cold(path):
    """Reads the file from the mount's process, not from the kernel's cache."""
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return f.read()


def read_direct(path):
    with open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as f, mmap.mmap(-1, MIB) as aligned:
        return b"".join(aligned[:count] for count in iter(lambda: f.readinto(aligned), 0))


def read_mapped(path):
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        with mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as mapped:
            return mapped[:]


def check_files(directory):
    wrong = [name for name, data in FILES.items() if read_cold(f"{directory}/{name}") != data]
    assert not wrong, f"wrong data in {wrong}"


class Cache:
    """A mount with a disk cache. The cache is on its own tmpfs, because a mount bypasses a disk that is slow."""

    def __init__(self, cluster, disk_size="128m", cache_size="100MiB"):
        self.cluster, self.disk = cluster, make_directory(f"{cluster.folder}/disk")
        run(["mount", "-t", "tmpfs", "-o", f"size={disk_size}", "cairn-test", self.disk])
        cluster.disks.append(self.disk)
        self.options = f"cache_dir={self.disk},cache_size={cache_size},mount_timeout={PATIENCE}"
        self.mount = Mount(cluster, "cached", self.options)
        self.path = self.mount.path

    @contextlib.contextmanager
    def unmounted(self):
        self.cluster.umount(self.path)
        wait_ended("the watchdog", self.mount.watchdog)
        yield
        self.mount = Mount(self.cluster, "cached", self.options)

    def metric(self, name):
        return self.cluster.metrics(self.path)[f"cairn_client_disk_cache_{name}"]

    def files(self, pattern="*"):
        found = list(pathlib.Path(self.disk).glob(f"*/{pattern}"))
        assert found, "the cache has no files"
        return found

    def check_only_hits(self):
        hits, misses = self.metric("hit_bytes_total"), self.metric("miss_bytes_total")
        check_files(self.path)
        assert self.metric("miss_bytes_total") == misses and self.metric("hit_bytes_total") > hits


def start_with_cache(cluster, **sizes):
    """Returns a mount without a cache, which has written FILES, and a Cache."""
    other, = start(cluster)
    write_files(cluster, other)
    return other, Cache(cluster, **sizes)


# ---- hits


def a_second_epoch_reads_nothing_from_chunkservers(cluster):
    ports = {f"chunkserver-{i}": reserved_port() for i in (1, 2, 3)}
    cluster.tcp = True
    cluster.configure({name: {"chunkserver": {"http": f'"127.0.0.1:{port}"'}} for name, port in ports.items()})
    _, cache = start_with_cache(cluster)

    def served_by(port):
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE) as answer:
            return float(re.search(r"(?m)^cairn_chunkserver_read_bytes_total (\S+)", answer.read().decode())[1])

    check_files(cache.path)
    with cache.unmounted():
        first_epoch = sum(map(served_by, ports.values()))
    assert first_epoch >= TOTAL_BYTES
    cache.check_only_hits()
    assert read_direct(f"{cache.path}/large") == read_mapped(f"{cache.path}/large") == FILES["large"]
    assert sum(map(served_by, ports.values())) == first_epoch


def the_cache_survives_the_process_of_its_mount(cluster):
    cluster.configure(LONG_SESSIONS)
    _, cache = start_with_cache(cluster)
    cairn("warm", cache.path)
    for replace in (cache.mount.kill, cache.mount.remount):
        replace()
        wait_for("the new process to open the cache", lambda: cache.metric("bytes") >= TOTAL_BYTES)
        cache.check_only_hits()


# ---- cairn warm


def warm_fills_the_cache_once(cluster):
    other, cache = start_with_cache(cluster)
    totals = {"files": len(FILES), "bytes": TOTAL_BYTES, "fetched_bytes": 0, "present_bytes": 0, "changing_bytes": 0, "unfit_bytes": 0, "errors": 0}
    os.symlink("large", f"{other}/link")
    os.mkfifo(f"{other}/fifo")
    assert cairn_json("warm", cache.path) == {**totals, "fetched_bytes": TOTAL_BYTES}
    assert cairn_json("warm", cache.path) == {**totals, "present_bytes": TOTAL_BYTES}
    assert cairn("warm", f"{cache.path}/link") == "1 file, 12 MiB: 0 B fetched, 12 MiB cached already\n"
    cache.check_only_hits()

    with open(f"{other}/sparse", "wb") as f:
        f.seek(1 << 40)
        f.write(b"end")
    cairn("sync", other)
    wait_until_sealed(cluster)
    assert cairn_json("warm", f"{cache.path}/sparse")["fetched_bytes"] == 3


def warm_fails_unless_everything_is_cached(cluster):
    other, cache = start_with_cache(cluster, cache_size="16MiB")
    refused("path is missing", "warm", status=2)
    refused("No such file", "warm", f"{cache.path}/missing")
    refused("not on a Cairn mount", "warm", cache.disk)
    refused("no disk cache", "warm", other)
    os.chmod(f"{other}/large", 0o600)
    refused("large: Permission denied", "warm", cache.path, uid=ALICE)
    with open(f"{cache.path}/open", "wb", buffering=0) as f:
        f.write(b"unfinished")
        refused("being written", "warm", f.name)
    os.unlink(f"{cache.path}/open")

    write_files(cluster, f"{other}/more")
    output = refused("did not fit", "warm", cache.path, "--json")
    totals = json.loads(output[output.index("{"):output.rindex("}") + 1])
    assert totals["fetched_bytes"] + totals["present_bytes"] + totals["unfit_bytes"] == 2 * TOTAL_BYTES, totals
    assert 8 * MIB < sum(file.stat().st_size for file in cache.files()) <= 16 * MIB
    check_files(f"{cache.path}/more")


# ---- sharing a machine


def other_users_cannot_read_the_cache(cluster):
    """Not even in a cache_dir that is open to all users, like /tmp."""
    _, cache = start_with_cache(cluster)
    cairn("warm", cache.path)
    assert as_user(BOB, "ls", cache.disk).stdout == "cairn-0\n"
    for file in cache.files():
        assert "Permission denied" in as_user(BOB, "cat", file, check=False, env={"LC_ALL": "C"}).stdout, file

    with cache.unmounted():
        shutil.rmtree(f"{cache.disk}/cairn-0")
        foreign = make_directory(f"{cache.disk}/cairn-0", BOB, 0o700)
    check_files(cache.path)
    assert attempt("warm", cache.path).returncode == 1 and not os.listdir(foreign)
    wait_for("the warning", lambda: "open to other users" in "".join(cache.mount.events("client.disk_cache_failed")))


def a_second_mount_waits_for_the_same_cache_dir(cluster):
    _, cache = start_with_cache(cluster)
    cairn("warm", cache.path)
    second = Mount(cluster, "second", cache.options)
    check_files(second.path)
    assert attempt("warm", second.path).returncode == 1
    wait_for("the warning", lambda: "another mount uses it" in "".join(second.events("client.disk_cache_failed")))
    cluster.umount(cache.path)
    wait_for("the second mount to open the cache", lambda: cluster.metrics(second.path)["cairn_client_disk_cache_bytes"])
    assert cairn_json("warm", second.path)["present_bytes"] == TOTAL_BYTES


# ---- faults of the cache's disk


def a_full_or_read_only_disk_gives_right_data(cluster):
    _, cache = start_with_cache(cluster, disk_size="6m")
    refused("did not fit", "warm", cache.path)
    for _ in range(2):
        check_files(cache.path)
    assert cache.metric("hit_bytes_total") > 0 and cache.metric("miss_bytes_total") > 0
    with cache.unmounted():
        run(["mount", "-o", "remount,ro", cache.disk])
    check_files(cache.path)
    assert attempt("warm", cache.path).returncode == 1


def nothing_waits_for_a_frozen_cache_disk(cluster):
    """Threads that write to a frozen filesystem cannot be killed, so their processes cannot end."""
    cluster.configure(LONG_SESSIONS)
    other, = start(cluster)
    write_files(cluster, other)
    disk, image = make_directory(f"{cluster.folder}/disk"), f"{cluster.folder}/image"
    run(["mkfs.ext4", "-q", image, "40M"])
    run(["mount", "-o", "loop", image, disk])
    cluster.disks.append(disk)
    run(["fsfreeze", "--freeze", disk])
    try:
        mount = Mount(cluster, "cached", f"cache_dir={disk},mount_timeout={PATIENCE}")
        mount.remount()
        with open(f"{mount.path}/log", "wb", buffering=0) as f:
            f.write(b"accepted")
            mount.kill()
        check_files(mount.path)
        cluster.umount(mount.path)
        wait_ended("the watchdog", mount.watchdog)
    finally:
        run(["fsfreeze", "--unfreeze", disk])
    assert read(f"{other}/log") == b"accepted"


def a_link_into_the_mount_gives_no_cache(cluster):
    other, = start(cluster)
    os.mkdir(f"{other}/cache")
    os.symlink("cached/cache", f"{cluster.folder}/link")
    mount = Mount(cluster, "cached", f"cache_dir={cluster.folder}/link,mount_timeout={PATIENCE}")
    mount.remount()
    wait_for("the warning", lambda: "inside the mount" in "".join(mount.events("client.disk_cache_failed")))
    assert not os.listdir(f"{other}/cache")


def a_damaged_cache_gives_right_data(cluster):
    _, cache = start_with_cache(cluster)

    def flip_bits():
        for file in cache.files("segment-*"):
            data = bytearray(file.read_bytes())
            for at in range(2000, len(data), 50_000):
                data[at] ^= 1
            file.write_bytes(data)

    def exchange_segments():
        files = cache.files("segment-*")
        contents = [file.read_bytes() for file in files]
        for file, data in zip(files, contents[1:] + contents[:1]):
            file.write_bytes(data)

    def cut_short():
        for file in cache.files():
            os.truncate(file, file.stat().st_size // 2)

    def overwrite():
        for file in cache.files():
            file.write_bytes(os.urandom(file.stat().st_size))

    def remove():
        shutil.rmtree(f"{cache.disk}/cairn-0")

    for damage in (flip_bits, exchange_segments, cut_short, overwrite, remove):
        cairn("warm", cache.path)
        misses = cache.metric("miss_bytes_total")
        damage()
        check_files(cache.path)
        assert cache.metric("miss_bytes_total") > misses, f"{damage.__name__} had no effect"
        with cache.unmounted():  # a new process must also cope with the damage, and repair it
            if damage is not remove:
                damage()
        check_files(cache.path)
        cairn("warm", cache.path)
        cache.check_only_hits()
        with cache.unmounted():
            remove()


# ---- coherence


def changes_by_another_mount_are_seen(cluster):
    other, cache = start_with_cache(cluster)
    changed, cached, model = f"{other}/tree/file", f"{cache.path}/tree/file", f"{cluster.folder}/model"
    original = FILES["large"][:3 * MIB]
    os.mkdir(f"{other}/tree")
    for path in (changed, model):
        write(path, original)
    cairn("snapshot", "create", f"{other}/tree", "before")
    cairn("clone", changed, f"{other}/clone")
    copies = [f"{cache.path}/clone", f"{cache.path}/tree/.snapshots/before/file"]

    def overwrite_with_the_same_times(path):
        before = os.stat(path)
        with open(path, "r+b") as f:
            os.pwrite(f.fileno(), b"overwritten", MIB - 5)
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def shorten_and_extend(path):
        os.truncate(path, 2 * MIB + 7)
        os.truncate(path, 3 * MIB + 9)

    def append(path):
        with open(path, "ab") as f:
            f.write(b"more")

    def punch_a_hole(path):
        run(["fallocate", "--punch-hole", "--offset", "5000", "--length", "70000", path])

    def replace(path):
        write(f"{path}.new", original[::-1])
        os.rename(f"{path}.new", path)

    def warm():
        with cache.unmounted():
            cairn("sync", other)
            wait_until_sealed(cluster)
        cairn("warm", cached, *copies)

    for change in (overwrite_with_the_same_times, shorten_and_extend, append, punch_a_hole, replace):
        warm()
        change(model)
        change(changed)
        assert read(cached) == read_direct(cached) == read(model), change.__name__
    warm()
    with cache.unmounted():
        overwrite_with_the_same_times(model)
        overwrite_with_the_same_times(changed)
    assert read(cached) == read(model)
    assert all(read(copy) == original for copy in copies)


def changes_during_reads_leave_no_old_blocks(cluster):
    """Each version of the file has its number in every byte. Every third one stays until it can be cached."""
    other, cache = start_with_cache(cluster)
    size, path, acknowledged = 2 * MIB + 5, f"{cache.path}/file", 0
    write(f"{other}/file", bytes(size))

    def check():
        oldest, data = acknowledged, read_direct(path)
        assert len(data) == size and min(data[::4096]) >= oldest, f"versions {set(data)} after {oldest} was written"

    with repeating(check, check):
        for version in range(1, 13):
            with open(f"{other}/file", "r+b") as f:
                f.write(bytes([version]) * size)
            acknowledged = version
            if version % 3 == 0:
                wait_until_sealed(cluster)
            check()


def a_file_that_was_read_during_its_writing_is_cached_later(cluster):
    other, cache = start_with_cache(cluster)
    with open(f"{other}/file", "wb", buffering=0) as f:
        f.write(FILES["large"])
        assert read(f"{cache.path}/file") == FILES["large"]
    cluster.umount(other)
    wait_until_sealed(cluster)
    cairn("warm", f"{cache.path}/file")


def a_file_can_be_warmed_just_after_it_was_written(cluster):
    _, cache = start_with_cache(cluster)
    with open(f"{cache.path}/file", "wb") as f:
        f.write(FILES["large"])
    with open(f"{cache.path}/file", "rb"):
        wait_for("the file in the cache", lambda: attempt("warm", f"{cache.path}/file").returncode == 0)


def a_removed_cache_is_made_again(cluster):
    _, cache = start_with_cache(cluster)
    cairn("warm", cache.path)
    shutil.rmtree(f"{cache.disk}/cairn-0")
    wait_for("a new cache", lambda: attempt("warm", cache.path).returncode == 0)
    assert os.listdir(f"{cache.disk}/cairn-0")


def synced_writes_of_a_dead_mount_are_seen(cluster):
    _, cache = start_with_cache(cluster)
    cairn("warm", cache.path)
    dying = cluster.mount("dying", "norestart")
    pid = int(cluster.mount_pids(dying)["pid"])
    fd = os.open(f"{dying}/large", os.O_WRONLY)
    try:
        os.write(fd, b"synced")
        os.fdatasync(fd)
        os.kill(pid, signal.SIGKILL)
        wait_ended("the writer", pid)
    finally:
        with contextlib.suppress(OSError):
            os.close(fd)
    assert read(f"{cache.path}/large") == b"synced" + FILES["large"][6:]


@single_master("an import creates a single master")
def older_metadata_does_not_bring_back_cached_data(cluster):
    """After an import, a file has the attributes under which it was cached, but the chunkservers have newer data."""
    other, cache = start_with_cache(cluster)
    dump, master = f"{cluster.folder}/dump", f"{cluster.dir}/master"
    cairn("warm", cache.path)
    with cache.unmounted():
        cairn("metadata", "dump", dump, "--master", cluster.masters())
        with open(f"{other}/large", "r+b") as f:
            f.write(b"newer")
        cluster.umount(other)
        cluster.kill("master")
        shutil.rmtree(master)
        cairn("metadata", "import", dump, "--directory", master, "--address", cluster.masters())
        cluster.up()
    assert read(f"{cache.path}/large") == b"newer" + FILES["large"][5:]


# ---- threads


def the_number_of_threads_can_be_set(cluster):
    def io_threads(pid):
        return sum(name.read_text().startswith("io-") for name in pathlib.Path(f"/proc/{pid}/task").glob("*/comm"))

    cluster.tcp = True
    cluster.configure({"chunkserver-1": {"chunkserver": {"threads": 1}}, "chunkserver-2": {"chunkserver": {"threads": 7}}})
    default, = start(cluster)
    one, many = Mount(cluster, "one", "threads=1,read_ahead=0,write_buffer=8MiB"), Mount(cluster, "many", "threads=9")
    write_files(cluster, one.path)
    many.remount()
    check_files(many.path)
    assert [io_threads(pid) for pid in (one.process(), many.process(), cluster.pid("chunkserver-1"), cluster.pid("chunkserver-2"))] == [1, 9, 1, 7]
    assert io_threads(cluster.mount_pids(default)["pid"]) >= 4 and io_threads(cluster.pid("chunkserver-3")) >= 4


def wrong_options_are_refused(cluster):
    cluster.up()
    mnt = make_directory(f"{cluster.folder}/mnt")
    cluster.mounts.append(mnt)
    for option, text in (("threads=0", "use 1 to"), ("read_ahead=much", "use a size"), ("write_buffer=1MiB", "use at least"),
                         ("cache_dir=relative", "use an absolute path"), (f"cache_dir={cluster.folder}/cache,cache_size=100", "use at least"),
                         (f"cache_dir={mnt}/cache", "inside the mount")):
        refused(text, "mount", cluster.masters(), mnt, "-o", option, status=2)
    refused("inside the mount", "mount", "-f", "--hold", f"{cluster.folder}/socket", cluster.masters(), mnt, "-o", f"cache_dir={mnt}/cache", status=2)


if __name__ == "__main__":
    main([a_second_epoch_reads_nothing_from_chunkservers, the_cache_survives_the_process_of_its_mount, warm_fills_the_cache_once,
          warm_fails_unless_everything_is_cached, other_users_cannot_read_the_cache, a_second_mount_waits_for_the_same_cache_dir,
          a_full_or_read_only_disk_gives_right_data, a_damaged_cache_gives_right_data, changes_by_another_mount_are_seen,
          changes_during_reads_leave_no_old_blocks, synced_writes_of_a_dead_mount_are_seen, the_number_of_threads_can_be_set,
          wrong_options_are_refused, a_file_that_was_read_during_its_writing_is_cached_later,
          a_file_can_be_warmed_just_after_it_was_written, a_removed_cache_is_made_again, nothing_waits_for_a_frozen_cache_disk,
          a_link_into_the_mount_gives_no_cache],
         only_by_name=[older_metadata_does_not_bring_back_cached_data], masters=3)
