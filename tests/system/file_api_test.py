"""File operations other than data and locks: files without a name, access times, subdirectory mounts, mounts of
ordinary users, limits, and edge cases of names, links and times. Where a local directory behaves the same, both
are tested and must agree."""

import contextlib
import mmap
import os
import shutil
import signal
import stat
import subprocess
import time

from local_cluster import BIN, CAIRN, PATIENCE, device_for_everybody, main, run, three_masters, wait_ended, wait_for
from support.hosts import hide_other_mounts
from support.system_calls import LIBC, checked, outcome, same_as_locally

AT_FDCWD, AT_EMPTY_PATH = -100, 0x1000
HOUR = 3600 * 10**9
NOBODY = 65534


# ---- files without a name

def link_of(fd, path):
    """Links the open file through /proc, as ordinary users do."""
    os.link(f"/proc/self/fd/{fd}", path, src_dir_fd=0, follow_symlinks=True)


def unnamed(folder, flags=0, mode=0o666):
    return os.open(folder, os.O_TMPFILE | os.O_RDWR | flags, mode)


def unnamed_files(folder):
    out = []
    fd = unnamed(folder, mode=0o640)
    os.write(fd, b"data")
    found = os.fstat(fd)
    out += [found.st_nlink, stat.S_IMODE(found.st_mode), found.st_size, os.listdir(folder)]
    link_of(fd, f"{folder}/a")
    checked(LIBC.linkat(fd, b"", AT_FDCWD, f"{folder}/b".encode(), AT_EMPTY_PATH))
    out += [os.fstat(fd).st_nlink, sorted(os.listdir(folder)), outcome(link_of, fd, f"{folder}/a")]
    os.write(fd, b" and more")
    os.close(fd)
    with open(f"{folder}/b", "rb") as f:
        out.append(f.read())
    fd = unnamed(folder, os.O_EXCL)
    out.append(outcome(link_of, fd, f"{folder}/c"))
    os.close(fd)
    # A file that has lost its name cannot get a new one.
    fd = unnamed(folder)
    link_of(fd, f"{folder}/d")
    os.unlink(f"{folder}/d")
    out += [outcome(link_of, fd, f"{folder}/d"), os.fstat(fd).st_nlink]
    os.close(fd)
    out += [outcome(os.open, folder, os.O_TMPFILE | os.O_RDONLY), outcome(os.open, f"{folder}/a", os.O_TMPFILE | os.O_RDWR),
            outcome(os.open, f"{folder}/none", os.O_TMPFILE | os.O_RDWR), sorted(os.listdir(folder))]
    return out


def inodes_used(mount):
    space = os.statvfs(mount)
    return space.f_files - space.f_ffree


@three_masters
def files_without_a_name(cluster):
    cluster.up()
    one, two = cluster.mount("one", "norestart"), cluster.mount("two")
    same_as_locally(one, unnamed_files)
    # The masters restart while it is open and partly written.
    fd = unnamed(one)
    os.write(fd, b"first ")
    cluster.kill_masters()
    cluster.start_masters()
    os.write(fd, b"second")
    os.fsync(fd)
    link_of(fd, f"{one}/named")
    os.close(fd)
    with open(f"{two}/named", "rb") as f:
        assert f.read() == b"first second"
    # It is deleted with its last handle, and with its mount. Closes are reported with a delay, so those from above may
    # still be pending.
    before = 4  # the root, the first test's directory with its file, and this file
    wait_for("what has no name to go", lambda: inodes_used(two) == before)
    fds = [unnamed(one) for _ in range(3)]
    assert inodes_used(two) == before + 3
    os.close(fds.pop())
    wait_for("a closed one to go", lambda: inodes_used(two) == before + 2)
    pid = int(cluster.mount_pids(one)["pid"])
    os.kill(pid, signal.SIGKILL)
    wait_ended("the mount", pid)
    for left in fds:
        with contextlib.suppress(OSError):
            os.close(left)
    wait_for("those of a dead mount to go", lambda: inodes_used(two) == before)
    assert os.path.exists(f"{two}/named")


# ---- subdirectory mounts

@three_masters
def a_subdirectory_is_a_root(cluster):
    cluster.up()
    whole = cluster.mount("whole")
    os.makedirs(f"{whole}/a/b/c")
    with open(f"{whole}/a/b/file", "w") as f:
        f.write("inside")
    with open(f"{whole}/secret", "w") as f:
        f.write("outside")
    os.symlink("/", f"{whole}/a/up")
    part = cluster.mount("part", "subdir=a/b")
    assert sorted(os.listdir(part)) == ["c", "file"]
    assert os.stat(part).st_ino == os.stat(f"{whole}/a/b").st_ino
    assert os.stat(f"{part}/c/..").st_ino == os.stat(part).st_ino
    with os.scandir(f"{part}/c") as entries:
        assert list(entries) == []
    # Directories above it cannot be reached by name: ".." of its root leads out of the mount.
    assert os.stat(f"{part}/..").st_dev != os.stat(part).st_dev
    assert not os.path.exists(f"{part}/../secret") and not os.path.exists(f"{part}/secret")
    # Each mount sees the other's changes immediately, in the root and below it, including renames between both.
    for i in range(10):
        os.rename(f"{part}/file", f"{part}/c/file")
        assert os.listdir(f"{whole}/a/b/c") == ["file"] and os.listdir(part) == ["c"]
        os.rename(f"{whole}/a/b/c/file", f"{whole}/a/b/file")
        assert sorted(os.listdir(part)) == ["c", "file"] and not os.path.exists(f"{part}/c/file")
        os.chmod(f"{whole}/a/b", 0o700 + i)
        assert stat.S_IMODE(os.stat(part).st_mode) == 0o700 + i
        os.mkdir(f"{part}/new")
        assert os.stat(part).st_nlink == os.stat(f"{whole}/a/b").st_nlink == 4
        os.rmdir(f"{whole}/a/b/new")
    fd = unnamed(part)
    link_of(fd, f"{part}/linked")
    os.close(fd)
    assert os.path.exists(f"{whole}/a/b/linked")
    refused = os.path.join(cluster.folder, "refused")
    os.mkdir(refused)
    for path, words in (("a/none", "does not exist"), ("secret", "not a directory"), ("a/up", "not a directory"), ("a/../a", "'..'")):
        done = run([CAIRN, "mount", "--subdir", path, cluster.masters(), refused], check=False)
        assert done.returncode == 1 and words in done.stdout, (path, done.stdout)


# ---- mounts of ordinary users

def as_nobody(*args):
    home = os.environ["CAIRN_RUN_DIR"] + "-nobody"
    return subprocess.run(args, user=NOBODY, group=NOBODY, extra_groups=[], timeout=PATIENCE, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, env={"CAIRN_RUN_DIR": home, "CAIRN_TLS_DIR": home, "PATH": os.environ["PATH"]},
                          check=False)


@three_masters
def ordinary_users_mount_too(cluster):
    with device_for_everybody():
        mounts_of_nobody(cluster)


def mounts_of_nobody(cluster):
    cluster.tcp = True
    cluster.up()
    os.chmod(cluster.folder, 0o711)
    whole = cluster.mount("whole")
    os.chmod(whole, 0o777)
    home = os.environ["CAIRN_RUN_DIR"] + "-nobody"
    os.mkdir(home)
    os.chown(home, NOBODY, NOBODY)
    for name in ("ca.crt", "client.crt", "client.key"):
        shutil.copy(os.path.join(cluster.dir, "tls", name), home)
        os.chown(os.path.join(home, name), NOBODY, NOBODY)
    roots, own = os.path.join(cluster.folder, "roots"), os.path.join(cluster.folder, "own")
    for path in (roots, own):
        os.mkdir(path)
    os.chown(own, NOBODY, NOBODY)
    done = as_nobody(CAIRN, "mount", cluster.masters(), roots)
    assert done.returncode == 1 and "can write to" in done.stdout, done.stdout
    with open("/etc/fuse.conf", "a+") as f:
        f.seek(0)
        allowed = "user_allow_other" in (line.split("#")[0].strip() for line in f)
    if not allowed:
        done = as_nobody(CAIRN, "mount", cluster.masters(), own, "-o", "allow_other")
        assert done.returncode == 1 and "/etc/fuse.conf" in done.stdout, done.stdout
    done = as_nobody(CAIRN, "mount", cluster.masters(), own)
    assert done.returncode == 0, done.stdout
    try:
        assert as_nobody("touch", f"{own}/mine").returncode == 0
        assert os.stat(f"{whole}/mine").st_uid == NOBODY
        assert outcome(os.listdir, own) == "EACCES"  # not even root: FUSE denies access to others
        with open("/proc/mounts") as f:
            options = next(line.split()[3].split(",") for line in f if line.split()[1] == own)
        assert {"nosuid", "nodev"} <= set(options), options
        # Each user syncs their own mounts, and is informed about the others.
        assert as_nobody(CAIRN, "sync", own).returncode == 0
        for done, other in ((as_nobody(CAIRN, "sync"), whole), (as_nobody(CAIRN, "sync", f"{whole}/mine"), whole),
                            (run([CAIRN, "sync"], check=False), own)):
            assert done.returncode == 1 and f"{other}: not synced: it is a mount of " in done.stdout, done.stdout
    finally:
        done = as_nobody(CAIRN, "umount", own)
    assert done.returncode == 0, done.stdout
    done = as_nobody(CAIRN, "sync")  # a user without a mount
    assert done.returncode == 1 and f"{whole}: not synced" in done.stdout, done.stdout


@three_masters
def words_of_mount_hold(cluster):
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/program", "w") as f:
        f.write("#!/bin/sh\nexit 0\n")
    os.chmod(f"{mnt}/program", 0o755)
    os.mknod(f"{mnt}/null", 0o666 | stat.S_IFCHR, os.makedev(1, 3))
    assert subprocess.run([f"{mnt}/program"], check=False).returncode == 0
    with open(f"{mnt}/null", "w") as f:
        f.write("x")
    strict = cluster.mount("strict", "ro,nosuid,nodev,noexec,noatime")
    assert outcome(subprocess.run, [f"{strict}/program"], check=False) == "EACCES"
    assert outcome(open, f"{strict}/null") == "EACCES"
    for call in ((os.mkdir, f"{strict}/d"), (os.unlink, f"{strict}/null"), (os.truncate, f"{strict}/program", 0), (unnamed, strict)):
        assert outcome(*call) == "EROFS", call
    with open("/proc/mounts") as f:
        options = next(line.split()[3].split(",") for line in f if line.split()[1] == strict)
    assert {"ro", "nosuid", "nodev", "noexec", "noatime"} <= set(options), options


# ---- times

@three_masters
def times_follow_each_other(cluster, seconds=4):
    """make(1) relies on this, under any load, and also while the mount adjusts its estimate of the master's clock.
    It does so at least every 3 s."""
    cluster.up()
    one, two = cluster.mount("one"), cluster.mount("two")
    last, end = 0, time.monotonic() + seconds
    with open(f"{one}/a", "wb", buffering=0) as a, open(f"{one}/b", "wb", buffering=0) as b:
        while time.monotonic() < end:
            for file in (a, b) * 100:
                file.write(b"x")
                written = os.fstat(file.fileno()).st_mtime_ns
                assert written > last, f"written later, and {last - written} ns older"
                last = written
            for mount in (two, one):  # a file created on one mount after a change on another
                os.mkdir(f"{mount}/{last}")
                made = os.stat(f"{mount}/{last}").st_mtime_ns
                assert made > last, f"made later, and {last - made} ns older"
                last = made


def times_go_back_after_a_wrong_clock(cluster):
    def restart_master(*prefix):
        cluster.kill("master")
        cluster.inside["master"] = prefix
        cluster.start("master")
        cluster.status()

    cluster.up()
    restart_master("env", f"LD_PRELOAD={BIN}/../tests/libwrong_clock.so")
    mnt = cluster.mount()
    run(["sh", "-c", "echo old > file"], cwd=mnt)
    assert os.stat(f"{mnt}/file").st_mtime > time.time()
    cluster.umount(mnt)
    restart_master()
    mnt = cluster.mount()
    for change in "touch file", ": > file", "echo new >> file":
        before = os.stat(f"{mnt}/file")
        run(["sh", "-c", change], cwd=mnt)
        after = os.stat(f"{mnt}/file")
        assert after.st_mtime < time.time() and after.st_ctime_ns != before.st_ctime_ns, change


@three_masters
def times_follow_each_other_for_longer(cluster):
    times_follow_each_other(cluster, 10)


# ---- access times

def read(path):
    with open(path, "rb") as f:
        f.read()


def relative_access_times(folder):
    """Determines which reads change the access time."""
    out = []
    path = f"{folder}/file"
    with open(path, "wb") as f:
        f.write(b"x" * 5000)
    os.mkdir(f"{folder}/d")
    now = time.time_ns()

    def moved(what, use):
        time.sleep(0.02)  # a local disk gives the same time to all calls within one tick of the kernel's clock
        before = os.stat(what).st_atime_ns
        use(what)
        return os.stat(what).st_atime_ns > before

    def read_and_wait(what):
        """A read from the kernel's cache does not wait until the kernel has dropped the old access time."""
        read(what)
        wait_for("a new access time", lambda: os.stat(what).st_atime_ns > now - HOUR)

    os.utime(path, ns=(now - HOUR, now - HOUR))
    out += [moved(path, read_and_wait), moved(path, read)]    # once after a change
    os.utime(path, ns=(now - 25 * HOUR, now - 30 * HOUR))
    out += [moved(path, read_and_wait), moved(path, read)]    # the inode has also changed
    out.append(moved(path, lambda p: os.stat(p)))
    fd = os.open(path, os.O_RDONLY | os.O_NOATIME)
    os.utime(path, ns=(now - HOUR, now - HOUR))
    out.append(moved(path, lambda _: os.read(fd, 10)))
    os.close(fd)
    out += [moved(f"{folder}/d", os.listdir), moved(f"{folder}/d", os.listdir)]
    os.utime(path, ns=(5 * HOUR, now))                        # an explicitly set time stays
    out.append(os.stat(path).st_atime_ns)
    return out


@three_masters
def access_times(cluster):
    cluster.up()
    mnt, other, never = cluster.mount(), cluster.mount("other"), cluster.mount("never", "noatime")
    same_as_locally(mnt, relative_access_times)
    path = f"{mnt}/read"
    with open(path, "wb") as f:
        f.write(b"x" * 5000)
    os.utime(path, ns=(HOUR, HOUR))
    read(f"{never}/read")
    assert os.stat(f"{never}/read").st_atime_ns == HOUR
    requests = "cairn_client_master_requests_total"
    read(path)
    run([CAIRN, "sync", mnt])  # this also reports access times

    def asked():
        before = cluster.metrics(mnt)[requests]
        read(path)
        os.stat(path)
        return cluster.metrics(mnt)[requests] > before

    wait_for("a read that asks no master", lambda: not asked())  # other requests run in the background
    wait_for("a new access time", lambda: os.stat(path).st_atime_ns > HOUR)
    seen = os.stat(path).st_atime_ns
    # Access times are reported with a delay, at the latest when the mount ends.
    with open(f"{mnt}/late", "w") as f:
        f.write("x")
    os.utime(f"{mnt}/late", ns=(HOUR, HOUR))
    read(f"{mnt}/late")
    wait_for("a new access time", lambda: os.stat(f"{mnt}/late").st_atime_ns > HOUR)
    late = os.stat(f"{mnt}/late").st_atime_ns
    cluster.umount(mnt)
    again = cluster.mount("again")
    assert os.stat(f"{again}/read").st_atime_ns == seen
    assert os.stat(f"{again}/late").st_atime_ns == late > os.stat(f"{again}/late").st_mtime_ns
    assert os.stat(f"{other}/read").st_mtime_ns == HOUR


# ---- limits

def room_is_what_can_be_written(cluster):
    mib = 1 << 20
    cluster.configure({"master": {"limits": {"inodes": 20}}, "chunkserver": {"store": {"reserve": '"24MiB"'}}})
    for i, size in ((1, "1064m"), (2, "124m"), (3, "664m")):
        cluster.give_disk(f"chunkserver-{i}", size)
    cluster.up()
    mnt = cluster.mount()
    for name, goal in (("two", ["2"]), ("three", ["3"]), ("all", ["3", "--min-copies", "3"])):
        os.mkdir(f"{mnt}/{name}")
        run([CAIRN, "goal", "set", f"{mnt}/{name}", *goal])
    free = {name: os.statvfs(f"{mnt}/{name}").f_bavail * 4096 // mib for name in ("two", "three", "all")}
    # Each chunk needs two copies, so the smaller disks decide. Three copies fit only as long as the smallest has space.
    assert 500 < free["three"] <= 600 and 20 < free["all"] <= 40 and abs(free["two"] - free["three"] - free["all"]) <= 2, free
    with open(f"{mnt}/two/f", "wb") as f:
        f.write(bytes(range(256)) * 4096 * 100)
        os.fsync(f.fileno())
    # A whole chunk on the smallest disk takes 28 MiB that df has left out.
    wait_for("the room to go down", lambda: os.statvfs(f"{mnt}/two").f_bavail * 4096 // mib <= free["two"] - 62)
    space = os.statvfs(mnt)
    assert space.f_files == 20 and space.f_ffree == 20 - inodes_used(mnt) > 0
    made = 0
    while (failed := outcome(os.mkdir, f"{mnt}/d{made}")) is None:
        made += 1
    assert failed == "ENOSPC" and made == space.f_ffree and os.statvfs(mnt).f_ffree == 0
    os.rmdir(f"{mnt}/d0")
    open(f"{mnt}/again", "w").close()


def a_disk_that_servers_share_counts_once(cluster):
    cluster.up()
    mnt = cluster.mount()
    disk, space = os.statvfs(cluster.dir), os.statvfs(mnt)
    # It stores three copies of everything. Other programs may free space on it in the meantime.
    assert 0 < space.f_blocks * space.f_frsize <= disk.f_blocks * disk.f_frsize // 3, (disk, space)
    assert 0 < space.f_bavail * space.f_frsize <= disk.f_bavail * disk.f_frsize // 2, (disk, space)


# ---- edge cases

def names(folder):
    out = []
    every = bytes(b for b in range(1, 256) if b != ord("/"))
    root = folder.encode()
    for name in (every, *(bytes([b]) for b in every if b != ord(".")), b"...", b" ", b"\n"):
        open(root + b"/" + name, "w").close()
    out.append(sorted(os.listdir(root)))
    out += [outcome(os.mkdir, f"{folder}/{'x' * 255}"), outcome(os.mkdir, f"{folder}/{'x' * 256}"),
            outcome(os.mkdir, f"{folder}/{'ä' * 127}"), outcome(os.mkdir, f"{folder}/{'ä' * 128}")]
    return out


def long_paths_and_loops(folder):
    out = []
    here = os.open(".", os.O_RDONLY)
    try:
        os.chdir(folder)
        for _ in range(40):  # deeper than a path can be long
            os.mkdir("d" * 120)
            os.chdir("d" * 120)
        open("deep", "w").close()
        out.append(os.listdir("."))
        os.chdir(folder)
        for length in (4095, 4096):
            path = "/".join(["d" * 120] * 33) + "/"
            out.append(outcome(os.lstat, (path + "." + "/" * 4096)[:length]) == "ENAMETOOLONG")
    finally:
        os.chdir(here)
        os.close(here)
    os.symlink("loop", f"{folder}/loop")
    open(f"{folder}/0", "w").close()
    for i in range(41):
        os.symlink(str(i), f"{folder}/{i + 1}")
    out += [outcome(open, f"{folder}/loop"), outcome(os.stat, f"{folder}/40") != "ELOOP", outcome(os.stat, f"{folder}/41"),
            outcome(os.symlink, "t" * 4095, f"{folder}/longest"), outcome(os.readlink, f"{folder}/longest"),
            outcome(os.symlink, "t" * 4096, f"{folder}/longer"), outcome(os.symlink, "", f"{folder}/none")]
    # Remove directories that no single path can reach.
    checked(0 if subprocess.run(["rm", "-rf", f"{folder}/{'d' * 120}"], check=False).returncode == 0 else -1)
    return out


def times(folder):
    out = []
    path = f"{folder}/f"
    open(path, "w").close()
    second = 10**9
    for year in (1902, 1969, 1970, 2038, 2039, 2106, 2107, 2200):
        at = (year - 1970) * 31_556_952 * second
        for rest in (0, 1, second - 1):
            os.utime(path, ns=(at + rest, at - rest))
            found = os.stat(path)
            out.append((year, rest, found.st_atime_ns - at, found.st_mtime_ns - at))
    return out


def times_of_a_mapped_file(folder):
    """With stores before and after the time is set, which the kernel writes back later."""
    out = []
    path = f"{folder}/f"
    with open(path, "wb") as f:
        f.truncate(3 * mmap.PAGESIZE)
    with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as mapped:
        for set_by in (path, f.fileno()):
            mapped[:5] = b"first"
            os.utime(set_by, (1000, 2000))
            mapped.flush()
            out.append(os.stat(path).st_mtime)
            mapped[mmap.PAGESIZE : mmap.PAGESIZE + 5] = b"later"
            mapped.flush()
            out.append(os.stat(path).st_mtime > 2000)
        mapped[:5] = b"third"
        os.utime(path, (1000, 2000))
    out.append(os.stat(path).st_mtime)
    return out


def links_and_flags(folder):
    out = [os.stat(folder).st_nlink]
    for i in range(5):
        os.mkdir(f"{folder}/d{i}")
        open(f"{folder}/f{i}", "w").close()
    out.append(os.stat(folder).st_nlink)
    os.rename(f"{folder}/d0", f"{folder}/d1/d0")
    os.rename(f"{folder}/d2", f"{folder}/d3")
    os.rmdir(f"{folder}/d4")
    out += [os.stat(folder).st_nlink, os.stat(f"{folder}/d1").st_nlink, os.stat(f"{folder}/d3").st_nlink]
    for flags in (8, 1 << 30, 3):
        out.append(outcome(lambda flags=flags: checked(LIBC.renameat2(AT_FDCWD, f"{folder}/f0".encode(), AT_FDCWD, f"{folder}/f9".encode(), flags))))
    out += [outcome(os.setxattr, f"{folder}/f0", "user.a", b"b", 4), outcome(os.setxattr, f"{folder}/f0", "nowhere.a", b"b"),
            outcome(os.link, f"{folder}/d1", f"{folder}/l"), outcome(os.mknod, f"{folder}/n", 0o070644)]
    return out


def emptied_again(folder):
    """`: > stamp` is how makefiles record that a step is done."""
    path = f"{folder}/stamp"
    open(path, "w").close()
    os.utime(path, ns=(0, 0))
    changed = os.stat(path).st_ctime_ns
    time.sleep(0.05)
    open(path, "w").close()
    after = os.stat(path)
    return [after.st_mtime_ns > 0, after.st_ctime_ns > changed, after.st_atime_ns]


def used_without_being_open(folder):
    """Inodes that the kernel still uses after their last name is gone, although they were never opened as files."""
    out = []

    def seen(fd):
        found = os.fstat(fd)
        return found.st_nlink, found.st_size, stat.S_IFMT(found.st_mode)

    os.mkfifo(f"{folder}/fifo")
    fifo = os.open(f"{folder}/fifo", os.O_RDWR)
    os.unlink(f"{folder}/fifo")
    os.write(fifo, b"through it")
    out += [seen(fifo), os.read(fifo, 100), outcome(os.fchmod, fifo, 0o600), stat.S_IMODE(os.fstat(fifo).st_mode)]
    os.close(fifo)
    os.symlink("target", f"{folder}/link")
    os.mknod(f"{folder}/null", 0o600 | stat.S_IFCHR, os.makedev(1, 3))
    for name in ("file", "replaced"):
        with open(f"{folder}/{name}", "w") as f:
            f.write(name)
    paths = {name: os.open(f"{folder}/{name}", os.O_PATH | os.O_NOFOLLOW) for name in ("link", "null", "file", "replaced")}
    for name in ("link", "null", "file"):
        os.unlink(f"{folder}/{name}")
    open(f"{folder}/new", "w").close()
    os.rename(f"{folder}/new", f"{folder}/replaced")
    time.sleep(0.5)  # by then, released inodes have been reported
    out += [seen(fd) for fd in paths.values()] + [os.readlink("", dir_fd=paths["link"])]
    for name in ("file", "replaced"):
        for _ in range(2):  # closing the file once must not delete it
            with open(f"/proc/self/fd/{paths[name]}", "r+") as f:
                out.append(f.read())
                f.write("+")
            time.sleep(0.3)
    for fd in paths.values():
        os.close(fd)
    # A single file that is mounted, as in containers, and replaced, as by editors.
    for name in ("conf", "new", "place"):
        with open(f"{folder}/{name}", "w") as f:
            f.write(name)
    run(["mount", "--bind", f"{folder}/conf", f"{folder}/place"])
    try:
        os.rename(f"{folder}/new", f"{folder}/conf")
        for _ in range(2):
            with open(f"{folder}/place", "a+") as f:
                f.write("+")
                f.seek(0)
                out.append(f.read())
            time.sleep(0.3)
        out.append(os.stat(f"{folder}/place").st_nlink)
    finally:
        run(["umount", f"{folder}/place"])
    return out


def files_are_used_on_without_a_name(cluster):
    cluster.up()
    mnt = cluster.mount()
    before = inodes_used(mnt)
    same_as_locally(mnt, used_without_being_open)
    left = len(os.listdir(f"{mnt}/{used_without_being_open.__name__}")) + 1
    wait_for("the removal of unused inodes", lambda: inodes_used(mnt) == before + left)


def corners(cluster):
    cluster.up()
    mnt = cluster.mount()
    for test in (names, long_paths_and_loops, times, times_of_a_mapped_file, links_and_flags, emptied_again):
        same_as_locally(mnt, test)
    # Times outside the range of 64-bit nanoseconds are set to the nearest limit.
    open(f"{mnt}/f", "w").close()
    os.utime(f"{mnt}/f", (10**11, -10**11))
    found = os.stat(f"{mnt}/f")
    assert (found.st_atime_ns, found.st_mtime_ns) == (2**63 - 1, -2**63), found


if __name__ == "__main__":
    hide_other_mounts()  # from `cairn sync`
    main([files_without_a_name, a_subdirectory_is_a_root, ordinary_users_mount_too, words_of_mount_hold,
          times_follow_each_other, access_times, room_is_what_can_be_written, a_disk_that_servers_share_counts_once, corners,
          files_are_used_on_without_a_name, times_go_back_after_a_wrong_clock], only_by_name=[times_follow_each_other_for_longer])
