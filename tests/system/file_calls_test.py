"""Calls with extreme and invalid arguments, on a mount and in a directory on this machine's disk: the results must
be the same."""

import ctypes
import errno
import fcntl
import mmap
import os
import resource
import signal
import socket
import stat
import subprocess
import tempfile

from local_cluster import main, run
from support.raw_calls import LIBC, PAGE, in_c

AT_FDCWD = -100


class Calls:
    """Makes calls and records each result: a number, or the name of the errno."""

    def __init__(self, directory):
        self.directory, self.out = directory, []

    def path(self, name):
        return os.path.join(self.directory, name)

    def python(self, what, call, *args, **named):
        try:
            result = call(*args, **named)
        except OSError as error:
            result = errno.errorcode[error.errno]
        except ValueError as error:  # rejected by Python itself
            result = str(error)
        self.out.append((what, result))
        return result

    def libc(self, what, name, *args):
        result = in_c(name, *args)
        self.out.append((what, errno.errorcode[ctypes.get_errno()] if result == -1 else result))
        return result

    def file(self, name, data=b"", flags=os.O_RDWR | os.O_CREAT):
        fd = os.open(self.path(name), flags, 0o644)
        if data:
            os.write(fd, data)
        return fd


def the_same_on_both(cluster, *tests):
    cluster.up()
    mount = cluster.mount()
    for test in tests:
        seen = []
        with tempfile.TemporaryDirectory(prefix="cairn-calls-") as local:
            for directory in (local, os.path.join(mount, test.__name__)):
                os.makedirs(directory, exist_ok=True)
                calls = Calls(directory)
                test(calls)
                seen.append(calls.out)
        different = [f"{here[0]}: on the disk {here[1]}, on the mount {there[1]}" for here, there in zip(*seen) if here != there]
        assert not different, f"{test.__name__}:\n" + "\n".join(different)
        assert len(seen[0]) == len(seen[1]) > 0
    cluster.umount(mount)


# ---- reading and writing


def offsets_and_lengths(calls):
    fd = calls.file("file", b"0123456789")
    reader, writer = os.open(calls.path("file"), os.O_RDONLY), os.open(calls.path("file"), os.O_WRONLY)
    folder = os.open(calls.directory, os.O_RDONLY)
    buffer = ctypes.create_string_buffer(PAGE)
    for name in ("pread", "pwrite"):
        for which, this in (("both", fd), ("reader", reader), ("writer", writer), ("folder", folder), ("none", 9999)):
            for length in (0, 1):
                for offset in (-1, 0, 1 << 62, (1 << 63) - 1, (1 << 63) - 2):
                    if name == "pwrite" and length and this in (fd, writer) and 0 < offset:
                        continue  # the maximum file size depends on the filesystem; see below
                    calls.libc(f"{name} {which} {length} at {offset}", name, this, buffer, length, offset)
    calls.libc("pwrite at the end of offsets", "pwrite", fd, buffer, 1, (1 << 63) - 1)
    calls.libc("write of nothing", "write", fd, buffer, 0)
    calls.libc("read with a count that no file has", "pread", fd, buffer, (1 << 63) - 1, 5)
    calls.libc("read with a negative count", "pread", fd, buffer, -1, 5)
    calls.libc("write of nothing behind the end", "pwrite", fd, buffer, 0, 1000)
    calls.python("size", lambda: os.fstat(fd).st_size)
    for whence in (os.SEEK_SET, os.SEEK_CUR, os.SEEK_END, 5, 77):
        for offset in (-11, -1, 0, 5, -(1 << 63)):
            calls.python(f"lseek {whence} {offset}", os.lseek, fd, offset, whence)
    for which, this in (("both", fd), ("reader", reader), ("folder", folder)):
        for size in (-1, 3):
            calls.python(f"ftruncate {which} {size}", os.ftruncate, this, size)
    calls.python("truncate of a directory", os.truncate, calls.directory, 0)
    calls.python("truncate of nothing", os.truncate, calls.path("nothing"), 0)
    calls.python("fsync of a reader", os.fsync, reader)
    calls.python("fsync of a directory", os.fsync, folder)
    for this in (fd, reader, writer, folder):
        os.close(this)


def buffers_that_are_not_there(calls):
    """Uses the accessible part of the buffer; EFAULT if there is none."""
    fd = calls.file("file", b"x" * (4 * PAGE))
    memory = mmap.mmap(-1, 4 * PAGE)
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    LIBC.mprotect(ctypes.c_void_p(address + 2 * PAGE), ctypes.c_size_t(2 * PAGE), 0)
    calls.libc("write from nowhere", "pwrite", fd, ctypes.c_void_p(address + 2 * PAGE), PAGE, 0)
    calls.libc("read to nowhere", "pread", fd, ctypes.c_void_p(address + 2 * PAGE), PAGE, 0)
    calls.libc("write that ends nowhere", "pwrite", fd, ctypes.c_void_p(address), 4 * PAGE, 0)
    calls.libc("read that ends nowhere", "pread", fd, ctypes.c_void_p(address), 4 * PAGE, 0)
    calls.python("the content", os.pread, fd, 5 * PAGE, 0)
    os.close(fd)


def flags_of_single_calls(calls):
    """preadv2 and pwritev2 must refuse unknown flags."""
    fd = calls.file("file", b"0123456789")
    for flag in (1 << 10, 1 << 20, 1 << 30):
        calls.python(f"preadv {flag}", os.preadv, fd, [bytearray(5)], 0, flag)
        calls.python(f"pwritev {flag}", os.pwritev, fd, [b"abc"], 0, flag)
    calls.python("RWF_SYNC", os.pwritev, fd, [b"abc"], 1, os.RWF_SYNC)
    calls.python("RWF_DSYNC", os.pwritev, fd, [b"def"], 2, os.RWF_DSYNC)
    calls.python("RWF_APPEND", os.pwritev, fd, [b"end"], 0, os.RWF_APPEND)
    calls.python("RWF_HIPRI", os.preadv, fd, [bytearray(5)], 0, os.RWF_HIPRI)
    calls.python("the content", os.pread, fd, 100, 0)
    for flag in (8, 64, 1 << 30):
        calls.libc(f"sync_file_range {flag}", "sync_file_range", fd, 0, 0, flag)
    calls.libc("copy_file_range with a flag", "copy_file_range", fd, None, fd, None, 1, 1)
    calls.libc("copy over itself", "copy_file_range", fd, ctypes.byref(ctypes.c_long(0)), fd, ctypes.byref(ctypes.c_long(2)), 5, 0)
    os.close(fd)


def the_limit_of_a_process(calls):
    """RLIMIT_FSIZE: data up to the limit is written, then EFBIG and a signal."""
    before, old = resource.getrlimit(resource.RLIMIT_FSIZE), signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    fd = calls.file("file")
    resource.setrlimit(resource.RLIMIT_FSIZE, (10_000, before[1]))
    try:
        calls.python("up to it", os.pwrite, fd, b"x" * 9_000, 0)
        calls.python("over it", os.pwrite, fd, b"y" * 9_000, 9_000)
        calls.python("behind it", os.pwrite, fd, b"y", 10_000)
        calls.python("ftruncate", os.ftruncate, fd, 10_001)
        calls.python("fallocate", os.posix_fallocate, fd, 0, 10_001)
        calls.python("size", lambda: os.fstat(fd).st_size)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)
        signal.signal(signal.SIGXFSZ, old)
    os.close(fd)


def mappings(calls):
    fd = calls.file("file", b"0123456789")
    reader = os.open(calls.path("file"), os.O_RDONLY)
    calls.python("writable, of a reader", lambda: mmap.mmap(reader, 10, mmap.MAP_SHARED, mmap.PROT_WRITE) and "mapped")
    private = mmap.mmap(reader, 10, mmap.MAP_PRIVATE, mmap.PROT_READ | mmap.PROT_WRITE)
    private[:3] = b"abc"
    calls.python("a private store", os.pread, fd, 10, 0)
    shared = mmap.mmap(fd, 10)
    shared[3:6] = b"def"
    calls.python("a shared store", os.pread, reader, 10, 0)
    os.close(fd)
    os.close(reader)
    shared[0:1] = b"!"  # the mapping survives its descriptors
    shared.flush()
    shared.close()
    calls.python("after the close", lambda: open(calls.path("file"), "rb").read())
    os.unlink(calls.path("file"))
    calls.python("private, without a name", lambda: private[:10])
    fd = calls.file("grows", b"x")
    os.ftruncate(fd, 3 * PAGE)
    memory = mmap.mmap(fd, 3 * PAGE)
    memory[2 * PAGE] = 7
    os.ftruncate(fd, PAGE)
    os.ftruncate(fd, 3 * PAGE)
    calls.python("a page that was cut off", lambda: memory[2 * PAGE])
    memory.resize(2 * PAGE)
    calls.python("size after resize", lambda: os.fstat(fd).st_size)
    os.close(fd)


def between_descriptors(calls):
    """sendfile, splice, and flags that are set on open descriptors."""
    source, target = calls.file("source", b"abcdefghij" * 1000), calls.file("target")
    calls.python("sendfile", os.sendfile, target, source, 5, 5000)
    calls.python("sendfile behind the end", os.sendfile, target, source, 20_000, 5000)
    reader, writer = os.pipe()
    calls.python("splice to a pipe", os.splice, source, writer, 3000, offset_src=7)
    calls.python("splice from a pipe", os.splice, reader, target, 3000, offset_dst=6000)
    calls.python("splice between files", os.splice, source, target, 10)
    calls.python("target", os.pread, target, 20_000, 0)
    fcntl.fcntl(target, fcntl.F_SETFL, os.O_APPEND)
    calls.python("F_SETFL O_APPEND", os.pwrite, target, b"end", 0)
    calls.python("sendfile to an appender", os.sendfile, target, source, 0, 10)
    calls.python("its end", lambda: os.pread(target, 100, os.fstat(target).st_size - 3))
    calls.python("FIONREAD", lambda: fcntl.ioctl(source, 0x541B, bytes(4)))
    calls.python("an ioctl of terminals", fcntl.ioctl, source, 0x5401, bytes(64))
    for advice in range(8):
        calls.python(f"posix_fadvise {advice}", os.posix_fadvise, source, 0, 0, advice)
    for fd in (source, target, reader, writer):
        os.close(fd)


# ---- names


def opening(calls):
    os.close(calls.file("file", b"data"))
    os.mkdir(calls.path("folder"))
    os.symlink("file", calls.path("link"))
    os.symlink("loop", calls.path("loop"))
    os.symlink("nowhere", calls.path("dangling"))
    os.symlink("folder", calls.path("to directory"))
    os.mkfifo(calls.path("fifo"))
    flags = {"RDONLY": 0, "WRONLY": 1, "RDWR": 2, "both bits": 3, "CREAT": os.O_CREAT, "EXCL": os.O_CREAT | os.O_EXCL, "DIRECTORY": os.O_DIRECTORY,
             "NOFOLLOW": os.O_NOFOLLOW, "TRUNC": os.O_TRUNC | os.O_WRONLY, "PATH": os.O_PATH, "PATH NOFOLLOW": os.O_PATH | os.O_NOFOLLOW,
             "CREAT DIRECTORY": os.O_CREAT | os.O_DIRECTORY, "CREAT WRONLY": os.O_CREAT | os.O_WRONLY, "APPEND TRUNC": os.O_APPEND | os.O_TRUNC | 1,
             "NONBLOCK WRONLY": os.O_NONBLOCK | os.O_WRONLY}
    names = ["file", "file/", "file/x", "folder", "folder/", "folder/.", "folder/..", "link", "link/", "loop", "dangling", "dangling/", "to directory/",
             "nothing", "nothing/", "nothing/x", "", ".", "n" * 255, "n" * 256, "x/" * 2100, "new\nline", "\udcff\udcfe", "folder//double"]
    for name in names:
        for flag, value in flags.items():
            if name == "":
                calls.python(f"open '' {flag}", lambda value=value: os.close(os.open("", value)))
                continue
            calls.python(f"open {name[:20]!r} {flag}", lambda name=name, value=value: os.close(os.open(calls.path(name), value, 0o600)))
            for made in ("nothing", "nowhere", "n" * 255, "new\nline", "\udcff\udcfe", "folder/double"):
                if os.path.lexists(calls.path(made)):
                    calls.out.append(("made", made))
                    os.unlink(calls.path(made))
    calls.python("the remaining names", lambda: sorted(os.listdir(calls.directory)))


def removing_and_renaming(calls):
    kinds = ("file", "other", "empty", "full", "link", "nothing", "full/inside", "full/..", "full/.", ".", "file/", "empty/", "nothing/", "n" * 256)

    def prepare():
        run(["rm", "-rf", calls.path("x")])
        for folder in ("x", "x/empty", "x/full", "x/full/inside"):
            os.mkdir(calls.path(folder))
        for name in ("x/file", "x/other"):
            os.close(calls.file(name))
        os.symlink("full", calls.path("x/link"))

    def at(name):
        return calls.path("x/" + name)

    prepare()
    for one in kinds:
        for call in (os.unlink, os.rmdir, os.mkdir, os.readlink):
            if calls.python(f"{call.__name__} {one[:20]}", call, at(one)) is None:
                prepare()
        for two in kinds:
            for call in (os.rename, os.link, os.symlink):
                if call is os.symlink and one != "file":
                    continue
                if calls.python(f"{call.__name__} {one[:20]} {two[:20]}", call, at(one), at(two)) is None:
                    calls.python("there", lambda: sorted(os.listdir(at("."))))
                    prepare()
        for flags in (3, 4 | 2, 8, 1 << 20):
            calls.libc(f"renameat2 {one[:20]} {flags}", "renameat2", AT_FDCWD, os.fsencode(at(one)), AT_FDCWD, os.fsencode(at("new")), flags)
    calls.python("an empty symlink", os.symlink, "", at("s"))
    calls.python("a long symlink", os.symlink, "y" * 4095, at("s"))
    calls.python("one too long", os.symlink, "y" * 4096, at("t"))
    calls.python("its length", lambda: (os.lstat(at("s")).st_size, len(os.readlink(at("s")))))


def a_folder_that_is_gone(calls):
    os.mkdir(calls.path("gone"))
    fd = os.open(calls.path("gone"), os.O_RDONLY)
    os.rmdir(calls.path("gone"))
    calls.python("create", lambda: os.open("file", os.O_CREAT | os.O_WRONLY, dir_fd=fd))
    calls.python("mkdir", os.mkdir, "x", dir_fd=fd)
    calls.python("symlink", os.symlink, "x", "y", dir_fd=fd)
    calls.python("stat of a name", os.stat, "x", dir_fd=fd)
    os.close(fd)  # the directory itself: see docs/limits.md, "Limits"


def attributes(calls):
    fd = calls.file("file")
    os.symlink("file", calls.path("link"))
    os.mkfifo(calls.path("fifo"))
    os.mkdir(calls.path("folder"))
    path = calls.path("file")
    for name in ("user.a", "user.", "user", "", "nothing.a", "user." + "n" * 250, "user." + "n" * 251, "user.\udcff", "trusted.t", "security.s"):
        calls.python(f"setxattr {name[:20]!r}", os.setxattr, path, name, b"value")
        calls.python(f"getxattr {name[:20]!r}", os.getxattr, path, name)
        calls.python(f"removexattr {name[:20]!r}", os.removexattr, path, name)
        calls.python(f"removexattr again {name[:20]!r}", os.removexattr, path, name)
    for flags in (os.XATTR_REPLACE, os.XATTR_CREATE, os.XATTR_CREATE, os.XATTR_REPLACE, 3, 4, 1 << 20):
        calls.python(f"setxattr with {flags}", os.setxattr, path, "user.f", b"%d" % flags, flags)
    calls.python("value", os.getxattr, path, "user.f")
    calls.python("empty value", os.setxattr, path, "user.e", b"")
    calls.python("its value", os.getxattr, path, "user.e")
    calls.python("a value over 64 KiB", os.setxattr, path, "user.big", bytes((1 << 16) + 1))
    buffer = ctypes.create_string_buffer(100)
    for size in (0, 1, 2, 100):
        calls.libc(f"getxattr, {size} bytes of room", "fgetxattr", fd, b"user.f", buffer, size)
    calls.libc("listxattr without room", "flistxattr", fd, buffer, 1)
    calls.python("list", lambda: sorted(os.listxattr(path)))
    for name in ("link", "fifo", "folder"):
        calls.python(f"user attribute of a {name}", os.setxattr, calls.path(name), "user.a", b"v", follow_symlinks=False)
        calls.python(f"trusted attribute of a {name}", os.setxattr, calls.path(name), "trusted.a", b"v", follow_symlinks=False)
    bare = os.open(path, os.O_PATH)
    calls.python("fsetxattr of O_PATH", os.setxattr, bare, "user.a", b"v")
    calls.python("fchmod of O_PATH", os.fchmod, bare, 0o600)
    calls.python("read of O_PATH", os.read, bare, 1)
    for times in ((0, 0), (1, 999_999_999), (-1_000_000_000, 5), (-1, 5), (1 << 32, 7), (0, -5)):
        try:
            stamp = times[0] * 1_000_000_000 + times[1]
            calls.python(f"utime {times}", os.utime, path, ns=(stamp, stamp))
            calls.python("time", lambda: (os.stat(path).st_mtime_ns, os.stat(path).st_atime_ns))
        except OverflowError:
            calls.out.append(("overflow", times))
    times = (ctypes.c_long * 4)(5, 1_000_000_000, 6, 0)
    calls.libc("utimensat with too many nanoseconds", "utimensat", AT_FDCWD, os.fsencode(path), times, 0)
    times = (ctypes.c_long * 4)(5, (1 << 30) - 2, 6, 7)
    calls.libc("utimensat that omits one", "utimensat", AT_FDCWD, os.fsencode(path), times, 0)
    calls.python("time", lambda: os.stat(path).st_mtime_ns)
    calls.libc("utimensat with a flag", "utimensat", AT_FDCWD, os.fsencode(path), times, 1 << 20)
    calls.libc("fchmodat2 with a flag", "fchmodat", AT_FDCWD, os.fsencode(path), 0o600, 1 << 20)
    calls.libc("fchownat with a flag", "fchownat", AT_FDCWD, os.fsencode(path), 0, 0, 1 << 20)
    calls.libc("linkat with a flag", "linkat", AT_FDCWD, os.fsencode(path), AT_FDCWD, os.fsencode(path + "2"), 1 << 20)
    calls.libc("unlinkat with a flag", "unlinkat", AT_FDCWD, os.fsencode(path), 1 << 20)
    os.close(fd)
    os.close(bare)


def special_files(calls):
    path = calls.path("s")
    server = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    here = os.getcwd()
    os.chdir(calls.directory)  # because the path of a socket must be short
    try:
        calls.python("bind", server.bind, "s")
        calls.python("bind again", socket.socket(socket.AF_UNIX).bind, "s")
        calls.python("connect before listen", socket.socket(socket.AF_UNIX).connect, "s")
        server.listen()
        client = socket.socket(socket.AF_UNIX)
        calls.python("connect", client.connect, "s")
        client.close()
    finally:
        os.chdir(here)
    calls.python("open of a socket", os.open, path, os.O_RDONLY)
    calls.python("kind", lambda: stat.S_IFMT(os.stat(path).st_mode))
    server.close()
    calls.python("null device", os.mknod, calls.path("null"), stat.S_IFCHR | 0o666, os.makedev(1, 3))
    calls.python("its numbers", lambda: os.stat(calls.path("null")).st_rdev)
    calls.python("large numbers", os.mknod, calls.path("large"), stat.S_IFBLK | 0o600, os.makedev(4000, 1_000_000))
    calls.python("its numbers", lambda: os.stat(calls.path("large")).st_rdev)
    calls.python("mknod of a directory", os.mknod, calls.path("d"), stat.S_IFDIR | 0o700)
    calls.python("mknod of a file", os.mknod, calls.path("f"), stat.S_IFREG | 0o640)
    os.mkfifo(calls.path("fifo"))
    reader = os.open(calls.path("fifo"), os.O_RDONLY | os.O_NONBLOCK)
    writer = os.open(calls.path("fifo"), os.O_WRONLY | os.O_NONBLOCK)
    calls.python("write to a fifo", os.write, writer, b"through")
    calls.python("read of a fifo", os.read, reader, 100)
    os.close(writer)
    os.close(reader)


def programs_that_run(calls):
    path = calls.path("true")
    run(["cp", "/bin/sleep", path])
    process = subprocess.Popen([path, "infinity"])
    try:
        calls.python("write to a program that runs", os.open, path, os.O_WRONLY)
        calls.python("truncate it", os.truncate, path, 0)
        calls.python("replace it", lambda: run(["cp", "--remove-destination", "/bin/true", path]).returncode)
    finally:
        process.kill()
        process.wait()
    calls.python("run the new one", lambda: run([path]).returncode)
    fd = os.open(path, os.O_WRONLY)
    calls.python("run what is open for writing", subprocess.call, [path])
    os.close(fd)
    os.chmod(path, 0o644)
    calls.python("run a file that is not a program", subprocess.call, [path])
    with open(calls.path("script"), "w") as f:
        f.write("#!/bin/sh\nexit 7\n")
    os.chmod(calls.path("script"), 0o755)
    calls.python("run a script", subprocess.call, [calls.path("script")])


def calls_give_what_they_give_on_a_disk(cluster):
    the_same_on_both(cluster, offsets_and_lengths, buffers_that_are_not_there, flags_of_single_calls, the_limit_of_a_process, mappings,
                     between_descriptors, opening, removing_and_renaming, a_folder_that_is_gone, attributes, special_files, programs_that_run)


if __name__ == "__main__":
    main([calls_give_what_they_give_on_a_disk])
