"""Ranges of files on real mounts: the modes of fallocate, SEEK_DATA and SEEK_HOLE, and the space that files use. The
same calls in a local directory must give the same results."""

import ctypes
import errno
import mmap
import os
import random
import signal
import subprocess
import tempfile

from local_cluster import CAIRN, main, run, three_masters, wait_ended, wait_for, wait_for_data
from support.system_calls import COLLAPSE, INSERT, KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE, fallocate, outcome

PAGE = 4096
CHUNK = 64 << 20


def extents(fd):
    """Ranges with data, according to lseek."""
    found, at, end = [], 0, os.fstat(fd).st_size
    while at < end:
        try:
            begin = os.lseek(fd, at, os.SEEK_DATA)
        except OSError as error:
            assert error.errno == errno.ENXIO, error
            break
        at = os.lseek(fd, begin, os.SEEK_HOLE)
        assert begin < at <= end, (begin, at, end)
        found.append((begin, at))
    return found


def both(cluster, test):
    """Compares the results of the test on a mount and in a local directory."""
    mount = cluster.mount()
    with tempfile.TemporaryDirectory(prefix="cairn-ranges-") as local:
        expected, seen = test(local), test(mount)
    cluster.umount(mount)
    for here, there in zip(expected, seen):
        assert here == there, f"local: {here}\nmount: {there}"
    assert len(expected) == len(seen)


# ---- single calls

def plain_calls(directory):
    """A list of calls, each with its result and the state of the file."""
    path, out = os.path.join(directory, "file"), []
    with open(path, "wb+", buffering=0) as file:
        fd = file.fileno()

        def note(what, *args, same_extents=True):
            os.utime(fd, ns=(1, 1))
            result = outcome(*args) if args else None
            moved = os.fstat(fd).st_mtime_ns != 1
            os.fsync(fd)
            out.append((what, result, moved, os.fstat(fd).st_size, hash(os.pread(fd, 1 << 20, 0)), extents(fd) if same_extents else None))

        # It depends on the filesystem whether allocated or zeroed ranges count as data.
        def note_call(what, *args):
            note(what, *args, same_extents=False)

        def blocks(what):
            os.fsync(fd)
            out.append((what, os.fstat(fd).st_blocks))

        os.pwrite(fd, b"a" * (40 * PAGE), 0)
        note("written")
        blocks("blocks when written")
        note("punch", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 4 * PAGE, 8 * PAGE)
        blocks("blocks after punch")
        note("punch within a page", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 20 * PAGE + 100, 200)
        note("punch over the end", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 39 * PAGE, 100 * PAGE)
        note("punch behind the end", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 100 * PAGE, PAGE)
        note("longer", os.ftruncate, fd, 60 * PAGE)
        note("punch behind the data", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 45 * PAGE + 5, PAGE)
        blocks("blocks unchanged")
        note("the same length", os.ftruncate, fd, 40 * PAGE)
        note("punch a hole again", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 5 * PAGE, PAGE)
        note_call("zero, unaligned", fallocate, fd, ZERO_RANGE, 13 * PAGE - 7, PAGE + 20)
        note_call("zero, keeping the size", fallocate, fd, ZERO_RANGE | KEEP_SIZE, 38 * PAGE, 20 * PAGE)
        note_call("zero, over the end", fallocate, fd, ZERO_RANGE, 38 * PAGE, 20 * PAGE)
        note_call("write into a hole", os.pwrite, fd, b"b" * 10, 50 * PAGE + 5)
        note_call("allocate within", fallocate, fd, 0, 0, 10 * PAGE)
        note_call("allocate behind, keeping the size", fallocate, fd, KEEP_SIZE, 60 * PAGE, 10 * PAGE)
        note_call("allocate behind", fallocate, fd, 0, 60 * PAGE, 10 * PAGE + 1)
        note_call("cut", os.ftruncate, fd, 30 * PAGE + 11)
        note_call("longer again", os.ftruncate, fd, 45 * PAGE)
        note_call("far behind", os.pwrite, fd, b"end", 3 * CHUNK + 17)
        note("punch over chunks", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, PAGE, 3 * CHUNK)
        note("all of it", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 0, 4 * CHUNK)
        note("not the end of the last block", os.pwrite, fd, b"little", 3 * CHUNK - PAGE - 128)
        os.ftruncate(fd, 3 * CHUNK - PAGE)
        note("cut behind it", os.lseek, fd, 3 * CHUNK - PAGE - 64, os.SEEK_HOLE)
        os.ftruncate(fd, 3 * CHUNK + 20)
        note("all of it again", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 0, 4 * CHUNK)
        blocks("blocks when nothing is left")
        for whence in (os.SEEK_DATA, os.SEEK_HOLE):
            for offset in (0, 3 * CHUNK, 3 * CHUNK + 19, 3 * CHUNK + 20, 1 << 40):
                note(f"seek {whence} {offset}", os.lseek, fd, offset, whence)
    return out


def test_each_call_does_what_it_does_locally(cluster):
    cluster.up()
    both(cluster, plain_calls)


def reserving_calls(directory):
    """Each call with the blocks that the file uses immediately and after a sync. At most four extents, because ext4
    needs another block for more."""
    out = []
    with open(os.path.join(directory, "reserved"), "wb+", buffering=0) as file:
        fd = file.fileno()

        def note(what, call, *args, at_once=True):
            call(*args)
            seen = os.fstat(fd).st_blocks if at_once else None
            os.fsync(fd)
            out.append((what, seen, os.fstat(fd).st_blocks, os.fstat(fd).st_size))

        note("allocated", fallocate, fd, 0, 0, 64 * PAGE)
        note("the beginning written", os.pwrite, fd, b"a" * (16 * PAGE), 0)
        note("more behind the end", fallocate, fd, KEEP_SIZE, 64 * PAGE, 32 * PAGE - 7)
        note("cut where it ends", os.ftruncate, fd, 64 * PAGE)
        note("all written", os.pwrite, fd, b"b" * (64 * PAGE), 0)
        note("punched where it was written", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 8 * PAGE, 8 * PAGE, at_once=False)
        note("allocated there", fallocate, fd, 0, 0, 64 * PAGE)
        note("punched where it was not", fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 8 * PAGE + 1, 4 * PAGE, at_once=False)
        note("emptied", os.ftruncate, fd, 0)
        note("allocated again", fallocate, fd, 0, 0, 64 * PAGE)
        note("all written again", os.pwrite, fd, b"c" * (64 * PAGE), 0)
        note("zeros", fallocate, fd, ZERO_RANGE, 32 * PAGE, 16 * PAGE)
        note("cut", os.ftruncate, fd, 40 * PAGE + 1)
        note("behind a hole, over a chunk's end", fallocate, fd, 0, CHUNK - 4 * PAGE, 8 * PAGE)
        note("written there", os.pwrite, fd, b"d" * (8 * PAGE), CHUNK - 4 * PAGE, at_once=False)
        note("nothing", os.ftruncate, fd, 0)
    return out


def test_what_is_reserved_counts_as_locally(cluster):
    cluster.up()
    both(cluster, reserving_calls)


@three_masters
def test_what_is_reserved_is_missing_elsewhere(cluster):
    cluster.configure({"chunkserver": {"store": {"reserve": '"1MiB"'}}})
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "4g")  # other programs change the free space of the machine's disk
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")

    def free():
        seen = os.statvfs(two)
        return seen.f_bavail * seen.f_frsize

    before = free()
    with open(f"{one}/file", "wb") as file:
        fallocate(file.fileno(), KEEP_SIZE, 0, before // 2)
        os.fsync(file.fileno())
    assert os.stat(f"{two}/file").st_blocks * 512 >= before // 2
    assert free() < before * 0.6, (before, free())
    with open(f"{two}/other", "wb") as file:
        assert outcome(fallocate, file.fileno(), 0, 0, before * 3 // 4) == "ENOSPC"
    os.unlink(f"{one}/file")
    wait_for("the room to be free again", lambda: free() > before * 0.9)
    cluster.umount(one)
    cluster.umount(two)


def wrong_calls(directory):
    path = os.path.join(directory, "file")
    with open(path, "wb") as file:
        file.write(b"x" * 100)
    os.mkfifo(os.path.join(directory, "fifo"))
    out = []
    writer, reader, folder = os.open(path, os.O_RDWR), os.open(path, os.O_RDONLY), os.open(directory, os.O_RDONLY)
    for fd, name in ((writer, "writer"), (reader, "reader"), (folder, "folder"), (9999, "no descriptor")):
        for mode in (0, KEEP_SIZE, PUNCH_HOLE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, PUNCH_HOLE | ZERO_RANGE | KEEP_SIZE, 1 << 20):
            for offset, length in ((0, 0), (-1, 10), (0, -1), ((1 << 63) - 1, 10)):
                out.append((name, mode, offset, length, outcome(fallocate, fd, mode, offset, length)))
    out.append(("size", os.fstat(writer).st_size))
    for whence in (os.SEEK_DATA, os.SEEK_HOLE):
        out.append(outcome(os.lseek, writer, -1, whence))
    for fd in (writer, reader, folder):
        os.close(fd)
    return out


def test_wrong_arguments_are_refused_as_locally(cluster):
    cluster.up()
    both(cluster, wrong_calls)


def test_what_is_not_there_to_give_is_refused(cluster):
    cluster.up()
    mount = cluster.mount()
    with open(os.path.join(mount, "file"), "wb+", buffering=0) as file:
        fd = file.fileno()
        assert outcome(fallocate, fd, 0, 0, 1 << 55) == "ENOSPC"
        assert os.fstat(fd).st_size == 0
        # Modes that ext4 does not support, either, must be refused and not ignored.
        for mode in (COLLAPSE, INSERT, 1 << 12):
            refused = outcome(fallocate, fd, mode, 0, PAGE)
            assert refused == errno.errorcode[errno.EOPNOTSUPP], (mode, refused)
        # The largest possible file: punching all of it is fast, and data at its end appears only there.
        end = 1 << 60
        assert outcome(fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 0, end) is None
        os.ftruncate(fd, end)
        assert outcome(fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 0, end) is None
        assert outcome(os.lseek, fd, 0, os.SEEK_DATA) == "ENXIO"
        assert os.lseek(fd, 5, os.SEEK_HOLE) == 5
        os.pwrite(fd, b"end", end - 3)
        os.fsync(fd)
        assert os.lseek(fd, 0, os.SEEK_DATA) == end - PAGE
        assert os.pread(fd, 3, end - 3) == b"end" and os.pread(fd, 3, (1 << 32) - 3) == bytes(3)
        os.ftruncate(fd, end - 1)
        assert os.pread(fd, 3, end - 3) == b"en"
        for refused in ((fallocate, fd, ZERO_RANGE, end, 1), (os.ftruncate, fd, end + 1), (os.pwrite, fd, b"x", end)):
            assert outcome(*refused) == "EFBIG", refused
    cluster.umount(mount)


# ---- many random calls

def random_calls(directory, seed):
    chooser = random.Random(seed)
    path, out = os.path.join(directory, "file"), []
    file = open(path, "wb+", buffering=0)
    for step in range(150):
        fd = file.fileno()
        offset, length = chooser.randrange(60 * PAGE), chooser.randrange(1, 20 * PAGE)
        if chooser.random() < 0.3:
            offset, length = offset // PAGE * PAGE, (length // PAGE + 1) * PAGE
        base = chooser.choice((0, 0, CHUNK - 30 * PAGE))  # also around the end of a chunk
        what = chooser.choice(("write", "write", "punch", "zero", "zero+", "allocate", "allocate+", "cut", "sync", "reopen", "map"))
        result = None
        if what == "write":
            result = os.pwrite(fd, bytes([chooser.randrange(1, 255)]) * length, base + offset)
        elif what == "punch":
            result = outcome(fallocate, fd, PUNCH_HOLE | KEEP_SIZE, base + offset, length)
        elif what.startswith("zero"):
            result = outcome(fallocate, fd, ZERO_RANGE | (0 if "+" in what else KEEP_SIZE), base + offset, length)
        elif what.startswith("allocate"):
            result = outcome(fallocate, fd, 0 if "+" in what else KEEP_SIZE, base + offset, length)
        elif what == "cut":
            os.ftruncate(fd, base + offset)
        elif what == "sync":
            os.fsync(fd)
        elif what == "reopen":
            file.close()
            file = open(path, "rb+", buffering=0)
        size = os.fstat(file.fileno()).st_size
        at = chooser.randrange(size + 1)
        out.append((seed, step, what, base + offset, length, result, size, os.pread(file.fileno(), 30 * PAGE, at)))
        if what == "map" and size < CHUNK // 2:
            # Holes must be zeros, and everything else must count as data.
            data = bytearray(os.pread(file.fileno(), size, 0))
            for begin, end in extents(file.fileno()):
                data[begin:end] = bytes(end - begin)
            assert not any(data), (seed, step)
    file.close()
    os.unlink(path)
    return out


def test_many_calls_give_what_they_give_locally(cluster):
    cluster.up()
    seeds = [int(os.environ["SEED"])] if "SEED" in os.environ else range(1, 6)
    for seed in seeds:
        both(cluster, lambda directory, seed=seed: random_calls(directory, seed))


# ---- two mounts, and tools

@three_masters
def test_the_other_mount_sees_it_at_once(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    with open(f"{one}/file", "wb+", buffering=0) as ours:
        os.pwrite(ours.fileno(), b"x" * (64 * PAGE), 0)
        with open(f"{two}/file", "rb+", buffering=0) as theirs:
            for turn in range(20):
                there, here = (theirs, ours) if turn % 2 else (ours, theirs)
                assert os.pread(here.fileno(), PAGE, turn * PAGE) == b"x" * PAGE
                fallocate(there.fileno(), PUNCH_HOLE | KEEP_SIZE, turn * PAGE, PAGE)
                assert os.pread(here.fileno(), PAGE, turn * PAGE) == bytes(PAGE)
                fallocate(there.fileno(), 0, 0, (65 + turn) * PAGE)
                assert os.fstat(here.fileno()).st_size == (65 + turn) * PAGE
                assert os.lseek(here.fileno(), 0, os.SEEK_DATA) == (turn + 1) * PAGE
    cluster.umount(one)
    cluster.umount(two)


def killed_in(cluster, mount, call, *args):
    """Makes the call while no chunkserver answers, and kills its process before they do."""
    servers = [program["pid"] for name, program in cluster.programs().items() if name.startswith("chunkserver")]
    for pid in servers:
        os.kill(pid, signal.SIGSTOP)
        cluster.stopped.add(pid)
    child = os.fork()
    if child == 0:
        try:
            call(*args)
        finally:
            os._exit(0)

    def waits_or_has_ended():
        with open(f"/proc/{child}/stat") as f:
            ended = f.read().rsplit(")", 1)[1].split()[0] == "Z"
        return ended or cluster.metrics(mount)["cairn_fuse_requests_waiting"] > 0

    wait_for("the call", waits_or_has_ended)
    os.kill(child, signal.SIGKILL)
    wait_ended("the killed process", child)
    for pid in servers:
        os.kill(pid, signal.SIGCONT)
        cluster.stopped.discard(pid)
    os.waitpid(child, 0)


@three_masters
def test_who_is_killed_while_it_asks_harms_nobody(cluster):
    """The reply arrives when no process waits for it, and the kernel may still have the old data."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    with open(f"{one}/file", "wb+", buffering=0) as file, open(f"{two}/file", "rb", buffering=0) as theirs:
        fd = file.fileno()
        os.pwrite(fd, b"x" * (16 * PAGE), 0)
        os.fsync(fd)
        killed_in(cluster, one, os.lseek, fd, 0, os.SEEK_HOLE)
        assert os.lseek(fd, 0, os.SEEK_HOLE) == 16 * PAGE
        assert os.pread(fd, PAGE, 0) == b"x" * PAGE
        killed_in(cluster, one, fallocate, fd, PUNCH_HOLE | KEEP_SIZE, 0, 4 * PAGE)
        wait_for_data("the range to be as the other mount sees it", lambda: os.pread(fd, PAGE, 0) == os.pread(theirs.fileno(), PAGE, 0))
        assert os.lseek(fd, 0, os.SEEK_DATA) == os.lseek(theirs.fileno(), 0, os.SEEK_DATA)
    cluster.umount(one)
    cluster.umount(two)


def test_a_sparse_copy_takes_no_more_than_the_file(cluster):
    cluster.up()
    mount = cluster.mount()
    with open(f"{mount}/sparse", "wb") as file:
        for at in (0, 100 * PAGE, CHUNK + 5 * PAGE, 3 * CHUNK):
            file.seek(at)
            file.write(os.urandom(3 * PAGE))
    run(["cp", f"{mount}/sparse", f"{mount}/copy"])
    run(["cmp", f"{mount}/sparse", f"{mount}/copy"])
    run(["sync", "-f", mount])
    used = [int(subprocess.check_output(["du", "-k", f"{mount}/{name}"]).split()[0]) for name in ("sparse", "copy")]
    assert used == [48, 48], used
    run(["fallocate", "--dig-holes", f"{mount}/copy"])
    run(["cmp", f"{mount}/sparse", f"{mount}/copy"])
    cluster.umount(mount)


@three_masters
def test_a_failed_direct_write_keeps_the_data_of_others(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    run([CAIRN, "quota", "set", one, "--bytes", "1MiB"])
    with open(os.open(f"{one}/file", os.O_CREAT | os.O_RDWR | os.O_DIRECT), "r+b", buffering=0) as ours, \
            open(f"{two}/file", "r+b", buffering=0) as theirs:
        fd = ours.fileno()
        libc = ctypes.CDLL(None)
        over_quota, bad_address = (b"x", 1, ctypes.c_long(CHUNK)), (None, 1, ctypes.c_long(0))
        # To notice the second failure, the mount must be allowed to trace this process.
        for arguments in (over_quota, bad_address) if os.geteuid() == 0 else (over_quota,):
            os.pwrite(theirs.fileno(), b"theirs", 0)
            assert libc.pwrite(fd, *arguments) == -1
            assert os.pread(theirs.fileno(), PAGE, 0) == b"theirs"
            os.ftruncate(fd, 0)
            assert os.fstat(theirs.fileno()).st_size == 0


@three_masters
def test_the_last_cached_page_keeps_the_data_of_others(cluster):
    """The kernel clears that page from the size that it knows."""
    def store(_, mapping):
        mapping[0] = 1
        mapping.flush()

    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    changes = [lambda fd, _: os.pwrite(fd, b"a", 2000), lambda fd, _: os.pwrite(fd, b"a", 2 * PAGE),
               lambda fd, _: fallocate(fd, 0, PAGE, PAGE), store]
    for number, change in enumerate(changes):
        with open(f"{one}/{number}", "w+b", buffering=0) as ours, open(f"{two}/{number}", "r+b", buffering=0) as theirs:
            fd = ours.fileno()
            ours.write(b"a" * 100)
            with mmap.mmap(fd, 100) as mapping:
                os.pwrite(theirs.fileno(), b"b" * 1000, 100)
                os.pwrite(fd, b"a", 0)
                os.fsync(fd)
                os.pread(fd, 100, 0)
                change(fd, mapping)
                assert os.pread(fd, 1000, 100) == b"b" * 1000, number


@three_masters
def test_a_lookup_after_chmod_keeps_the_data_of_others(cluster):
    """That lookup repeats the size that the kernel knows. The last page still has the data past that size."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    for number in range(3):
        with open(f"{one}/{number}", "w+b", buffering=0) as ours, open(f"{two}/{number}", "r+b", buffering=0) as theirs:
            ours.write(b"a" * 100)
            os.link(f"{two}/{number}", f"{two}/{number}-link")
            with mmap.mmap(ours.fileno(), 100) as mapping:
                os.fchmod(ours.fileno(), 0o600)
                os.pwrite(theirs.fileno(), b"b" * 1000, 100)
                assert mapping[0] == ord("a")
                os.close(os.open(f"{one}/{number}-link", os.O_PATH))
                os.pwrite(ours.fileno(), b"a", 2000)
                mapping[0] = 1
                mapping.flush()
            assert os.pread(theirs.fileno(), 1000, 100) == b"b" * 1000, number


def test_stores_into_a_hole_count_as_blocks(cluster):
    """Otherwise `tar --sparse` archives zeros. It does not run here, because a new process would write the mapping back."""
    cluster.up()
    path = f"{cluster.mount()}/file"
    with open(path, "w+b") as file:
        file.truncate(4 * PAGE)
        with mmap.mmap(file.fileno(), 0) as mapping:
            mapping[PAGE] = 1
            with open(path, "rb") as reader:
                assert os.fstat(reader.fileno()).st_blocks > 0


if __name__ == "__main__":
    main([
        test_each_call_does_what_it_does_locally,
        test_what_is_reserved_counts_as_locally,
        test_what_is_reserved_is_missing_elsewhere,
        test_wrong_arguments_are_refused_as_locally,
        test_what_is_not_there_to_give_is_refused,
        test_many_calls_give_what_they_give_locally,
        test_the_other_mount_sees_it_at_once,
        test_who_is_killed_while_it_asks_harms_nobody,
        test_a_sparse_copy_takes_no_more_than_the_file,
        test_a_failed_direct_write_keeps_the_data_of_others,
        test_the_last_cached_page_keeps_the_data_of_others,
        test_a_lookup_after_chmod_keeps_the_data_of_others,
        test_stores_into_a_hole_count_as_blocks,
    ])
