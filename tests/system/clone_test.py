"""Copies by the servers on real mounts: copy_file_range gives the same results as in a local directory, moves no
data if chunks can be shared, and later changes of one file do not affect the other. Also `cairn clone`."""

import errno
import fcntl
import hashlib
import itertools
import json
import mmap
import os
import random
import signal
import subprocess
import tempfile
import time

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for, wait_for_data
from support.tree_tools import read, repeating

PAGE = 4096
CHUNK = 64 << 20
WAS_SHARED = 0x43A4  # kWasSharedIoctl


def copy_all(source, target, count, source_offset, target_offset):
    """Copies in a loop, like programs do. Returns the number of bytes copied, or the errno."""
    done = 0
    while done < count:
        try:
            copied = os.copy_file_range(source, target, count - done, source_offset + done, target_offset + done)
        except OSError as error:
            return errno.errorcode[error.errno]
        if copied == 0:
            break
        done += copied
    return done


def chunks(path):
    """{index: (id, number of references)}"""
    info = json.loads(run([CAIRN, "info", "--json", path]).stdout)
    return {chunk["index"]: (chunk["chunk"], chunk["places"]) for chunk in info["chunks"]}


def sparse_file(path, size, seed):
    """Writes some data around each chunk boundary, and at both ends of the file."""
    with open(path, "wb") as file:
        file.truncate(size)
        for at in sorted({0, *range(CHUNK - 3 * PAGE - 11, size, CHUNK), max(0, size - 5000)}):
            file.seek(at)
            file.write(random.Random(seed + at).randbytes(min(8 * PAGE, size - at)))


def look(fd, places):
    """The size, and a hash of the bytes around these offsets."""
    digest = hashlib.sha256()
    for place in places:
        digest.update(os.pread(fd, 16 * PAGE, max(0, place - 8 * PAGE)))
    return os.fstat(fd).st_size, digest.hexdigest()


# ---- as in a local directory

def copies(directory, seed):
    """Copies random ranges, many of them near chunk boundaries, between two files and within one."""
    chooser, out = random.Random(seed), []
    sizes = [2 * CHUNK + 12345, chooser.choice((0, 100, CHUNK, CHUNK + 7, 3 * CHUNK))]
    paths = [os.path.join(directory, name) for name in ("one", "two")]
    for path, size in zip(paths, sizes):
        sparse_file(path, size, seed)
    files = [os.open(path, os.O_RDWR) for path in paths]
    borders = [i * CHUNK for i in range(6)]
    for step in range(12):
        source, target = chooser.choice(((0, 1), (0, 1), (1, 0), (0, 0), (1, 1)))
        apart = chooser.choice((0, 0, 0, PAGE, 100))
        source_offset = chooser.choice(borders[:3]) + chooser.choice((0, 0, 0, CHUNK - 50000))
        target_offset = chooser.choice(borders[:3]) + source_offset % CHUNK + apart
        count = chooser.choice((CHUNK, 2 * CHUNK, 2 * CHUNK + 100, 1 << 20, 1 << 40)) if apart == 0 else chooser.randrange(1, 300000)
        if source == target:
            count = min(count, abs(target_offset - source_offset))
            count = min(count, max(0, os.fstat(files[source]).st_size - source_offset))
        copied = copy_all(files[source], files[target], count, source_offset, target_offset)
        places = [*borders, source_offset, target_offset, source_offset + count, target_offset + count]
        out.append((seed, step, source, target, source_offset, target_offset, count, copied,
                    [look(fd, [place for place in places if place < 8 * CHUNK]) for fd in files]))
        change = chooser.randrange(4)
        if change == 0:
            os.pwrite(files[chooser.randrange(2)], b"changed" * 100, chooser.choice(borders[:4]) + chooser.randrange(5000))
        elif change == 1:
            os.ftruncate(files[chooser.randrange(2)], chooser.choice(borders[1:4]) + chooser.choice((0, 3000)))
        elif change == 2:
            os.fsync(files[0])
    for fd in files:
        os.close(fd)
    return out


def test_copies_are_what_they_are_locally(cluster):
    cluster.up()
    mount = cluster.mount()
    seeds = [int(os.environ["SEED"])] if "SEED" in os.environ else range(1, 4)
    for seed in seeds:
        with tempfile.TemporaryDirectory(prefix="cairn-copies-") as local:
            expected, seen = copies(local, seed), copies(mount, seed)
        for here, there in zip(expected, seen):
            assert here == there, f"local: {here}\nmount: {there}"
    cluster.umount(mount)


def test_wrong_calls_are_refused_as_locally(cluster):
    def calls(directory):
        path, out = os.path.join(directory, "file"), []
        sparse_file(path, 2 * CHUNK, 1)
        reader, writer, end = os.open(path, os.O_RDONLY), os.open(path, os.O_RDWR), os.open(path, os.O_WRONLY | os.O_APPEND)
        for source, target, offset, to in ((writer, reader, 0, CHUNK), (reader, end, 0, CHUNK), (writer, writer, 0, CHUNK - 1),
                                           (writer, writer, 0, 0), (reader, writer, 2 * CHUNK, 0), (reader, writer, 3 * CHUNK, 0)):
            out.append(copy_all(source, target, CHUNK, offset, to))
        for fd in (reader, writer, end):
            os.close(fd)
        return out

    cluster.up()
    mount = cluster.mount()
    with tempfile.TemporaryDirectory(prefix="cairn-copies-") as local:
        expected, seen = calls(local), calls(mount)
    assert expected == seen, (expected, seen)
    cluster.umount(mount)


# ---- copies move no data, and files stay independent

@three_masters
def test_ten_gigabytes_are_copied_at_once(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    size = 160 * CHUNK
    with open(f"{one}/large", "wb", buffering=0) as file:
        for index in range(160):
            os.pwrite(file.fileno(), b"%4d" % index * 1024, index * CHUNK)
        os.ftruncate(file.fileno(), size)
    with open(f"{one}/large", "rb") as source, open(f"{one}/copy", "wb") as target:
        begin = time.monotonic()
        copied = copy_all(source.fileno(), target.fileno(), size, 0, 0)
        print(f"        10 GiB in {time.monotonic() - begin:.3f} s", flush=True)
    assert copied == size, copied
    run([CAIRN, "clone", f"{one}/large", f"{one}/clone"])
    ours = chunks(f"{one}/large")
    assert len(ours) > 1 and all(places == 3 for _, places in ours.values()), ours
    assert chunks(f"{one}/copy") == ours and chunks(f"{one}/clone") == ours
    # A writer gets its own copy of the data.
    for mount, name, text in ((one, "large", b"mine"), (two, "copy", b"your")):
        with open(f"{mount}/{name}", "rb+", buffering=0) as file:
            os.pwrite(file.fileno(), text, 3 * CHUNK + 4)
            os.fsync(file.fileno())
    for mount in (one, two):
        for name, text in (("large", b"mine"), ("copy", b"your"), ("clone", b"   3")):
            with open(f"{mount}/{name}", "rb") as file:
                assert os.pread(file.fileno(), 12, 3 * CHUNK) == b"   3" + text + b"   3", (mount, name)
                assert os.pread(file.fileno(), 4, 159 * CHUNK) == b" 159"
    after = chunks(f"{one}/copy")
    assert after[3] == (after[3][0], 1) and after[3][0] != ours[3][0] and after[4] == ours[4], after[3]
    os.unlink(f"{two}/large")
    os.unlink(f"{one}/copy")
    with open(f"{two}/clone", "rb") as file:
        assert os.pread(file.fileno(), 8, 3 * CHUNK) == b"   3   3"
    wait_for("the other files' chunks to go", lambda: chunks(f"{two}/clone")[4] == (ours[4][0], 1))
    cluster.umount(one)
    cluster.umount(two)


@three_masters
def test_shared_chunks_survive_a_killed_server(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    data = os.urandom(8 << 20)
    with open(f"{one}/file", "wb") as file:
        file.write(data)
    run([CAIRN, "clone", f"{one}/file", f"{one}/clone"])
    cluster.kill("chunkserver-1")
    with open(f"{two}/clone", "rb+", buffering=0) as file:
        os.pwrite(file.fileno(), b"changed", 1000)
        os.fsync(file.fileno())
    changed = data[:1000] + b"changed" + data[1007:]
    for mount in (one, two):
        for name, expected in (("file", data), ("clone", changed)):
            with open(f"{mount}/{name}", "rb") as file:
                assert file.read() == expected, (mount, name)
    cluster.start("chunkserver-1")
    wait_for("all copies to be there", lambda: healthy(cluster))
    cluster.kill("chunkserver-2")
    cluster.kill("chunkserver-3")
    for name, expected in (("file", data), ("clone", changed)):
        with open(f"{one}/{name}", "rb") as file:
            assert file.read() == expected, name
    cluster.start("chunkserver-2")
    cluster.start("chunkserver-3")
    cluster.umount(one)
    cluster.umount(two)


def healthy(cluster):
    status = cluster.status()
    health = status["chunks"] if status else {}
    return health and health["total"] == health["healthy"]


@three_masters
def test_no_page_from_before_is_served(cluster):
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    for name, byte in (("a", b"a"), ("b", b"b")):
        with open(f"{one}/{name}", "wb") as file:
            file.write(byte * (4 << 20))
    with open(f"{one}/a", "rb+", buffering=0) as source, open(f"{one}/b", "rb+", buffering=0) as target, open(f"{two}/b", "rb") as theirs:
        mapped, stored = mmap.mmap(target.fileno(), 0), mmap.mmap(source.fileno(), 0)
        assert mapped[5000:5001] == b"b" and os.pread(theirs.fileno(), 1, 5000) == b"b"
        stored[5000:5001] = b"s"  # not on disk yet, only in the kernel's cache
        assert copy_all(source.fileno(), target.fileno(), 4 << 20, 0, 0) == 4 << 20
        assert mapped[4999:5002] == b"asa" and os.pread(target.fileno(), 3, 4999) == b"asa"
        assert os.pread(theirs.fileno(), 3, 4999) == b"asa"
        stored[5000:5001] = b"t"
        stored.flush()
        assert mapped[5000:5001] == b"s" and os.pread(theirs.fileno(), 1, 5000) == b"s"
        mapped.close()
        stored.close()
    assert chunks(f"{one}/b")[0][0] != chunks(f"{one}/a")[0][0]
    cluster.umount(one)
    cluster.umount(two)


# ---- tools

def test_tools_copy_without_moving_data(cluster):
    cluster.up()
    mount = cluster.mount()
    file, small = f"{mount}/file", f"{mount}/small"
    with open(file, "wb") as out:
        out.write(os.urandom((5 << 20) + 3))
    with open(small, "w") as out:
        out.write("small\n")
    os.chmod(file, 0o750)
    os.setxattr(file, "user.colour", b"blue")
    for name, command in (("cp", ["cp"]), ("reflink", ["cp", "--reflink=auto"]), ("clone", [CAIRN, "clone"])):
        run([*command, file, f"{mount}/{name}"])
        run(["cmp", file, f"{mount}/{name}"])
        assert chunks(f"{mount}/{name}")[0][0] == chunks(file)[0][0], name
        run([*command, small, f"{mount}/small-{name}"])
        run(["cmp", small, f"{mount}/small-{name}"])
    clone = f"{mount}/clone"
    assert os.stat(clone).st_mode & 0o7777 == 0o750 and os.getxattr(clone, "user.colour") == b"blue"
    for arguments, said in (([file, clone], "--force"), ([mount, f"{mount}/x"], "clone -r"), ([file, mount], "is a directory"),
                            ([file, "/tmp/elsewhere"], "not on a Cairn mount"), ([f"{mount}/none", f"{mount}/x"], "none")):
        refused = run([CAIRN, "clone", *arguments], check=False)
        assert refused.returncode == 1 and said in refused.stdout, refused.stdout
    run([CAIRN, "clone", "--force", small, clone])
    run(["cmp", small, clone])
    left = subprocess.run(["ls", "-A", mount], stdout=subprocess.PIPE, text=True, check=True).stdout.split()
    assert not [name for name in left if name.startswith(".")], left
    cluster.umount(mount)


def test_a_file_is_no_copy_of_itself(cluster):
    cluster.up()
    mount = cluster.mount()
    with open(f"{mount}/one", "w") as file:
        file.write("data")
    os.link(f"{mount}/one", f"{mount}/two")
    os.symlink("one", f"{mount}/link")
    for source, new in (("one", "one"), ("one", "two"), ("link", "one")):
        refused = run([CAIRN, "clone", "-f", f"{mount}/{source}", f"{mount}/{new}"], check=False)
        assert refused.returncode == 1 and "are the same file" in refused.stdout, refused.stdout
    assert os.stat(f"{mount}/one").st_nlink == 2 and sorted(os.listdir(mount)) == ["link", "one", "two"]
    cluster.umount(mount)


def test_a_clone_of_a_changing_file_is_one_instant(cluster):
    cluster.up()
    mount, numbers = cluster.mount(), itertools.count()
    with open(f"{mount}/file", "wb", buffering=0) as file:
        def step():
            number = next(numbers)
            for place in (0, 900_000):
                os.pwrite(file.fileno(), b"%8d" % number, place)
            time.sleep(0.001)

        step()
        with repeating(step):
            for _ in range(3):
                done = run([CAIRN, "clone", "-f", file.name, f"{mount}/clone"], check=False)
                if "keeps changing" not in done.stdout:
                    data = read(f"{mount}/clone")
                    assert int(data[:8]) - int(data[-8:]) in (0, 1)
    # The command accepts a changing file if the mount reports that it has shared the chunks.
    with open(f"{mount}/file", "rb") as file, open(f"{mount}/copy", "wb") as copy:
        for size, expected in ((2 << 20, 0), (PAGE, errno.ENOTTY)):
            os.truncate(file.name, size)
            assert os.copy_file_range(file.fileno(), copy.fileno(), size, 0, 0) == size
            try:
                result = fcntl.ioctl(copy, WAS_SHARED)
            except OSError as error:
                result = error.errno
            assert result == expected, (size, result)
    cluster.umount(mount)


def test_a_clone_that_is_killed_leaves_nothing(cluster):
    cluster.up()
    mount = cluster.mount()
    with open(f"{mount}/file", "wb") as file:
        file.write(os.urandom(100_000))
    run([CAIRN, "sync", mount])
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGKILL):
        for server in ("chunkserver-1", "chunkserver-2", "chunkserver-3"):
            cluster.signal(server, signal.SIGSTOP)  # so that the clone waits
        with subprocess.Popen([CAIRN, "clone", f"{mount}/file", f"{mount}/new"], stdin=subprocess.DEVNULL) as clone:
            wait_for("the clone to begin", lambda: len(os.listdir(mount)) == 2)
            clone.send_signal(number)
            wait_for_data("the unfinished file to go", lambda: os.listdir(mount) == ["file"])
            for server in ("chunkserver-1", "chunkserver-2", "chunkserver-3"):
                cluster.signal(server, signal.SIGCONT)
            assert clone.wait(PATIENCE) == -number
    cluster.umount(mount)


def test_holes_take_no_time(cluster):
    """The holes of an exbibyte would take days in steps of 256 GiB."""
    cluster.up()
    mount = cluster.mount()
    size, places = 1 << 60, (0, (1 << 50) + 12345, (1 << 60) - 5)
    for name, written in (("some", places), ("none", ())):
        with open(f"{mount}/{name}", "wb", buffering=0) as file:
            for place in written:
                os.pwrite(file.fileno(), b"data", place)
            os.ftruncate(file.fileno(), size)
        run([CAIRN, "clone", f"{mount}/{name}", f"{mount}/{name}-2"])
        with open(f"{mount}/{name}-2", "rb") as file:
            assert os.fstat(file.fileno()).st_size == size
            for place in places:
                assert os.pread(file.fileno(), 4, place) == (b"data" if written else bytes(4)), (name, place)
    cluster.umount(mount)


if __name__ == "__main__":
    main([
        test_copies_are_what_they_are_locally,
        test_wrong_calls_are_refused_as_locally,
        test_ten_gigabytes_are_copied_at_once,
        test_shared_chunks_survive_a_killed_server,
        test_no_page_from_before_is_served,
        test_tools_copy_without_moving_data,
        test_a_file_is_no_copy_of_itself,
        test_a_clone_that_is_killed_leaves_nothing,
        test_a_clone_of_a_changing_file_is_one_instant,
        test_holes_take_no_time,
    ])
