"""The next operation on one mount sees every change by another: each kind of change on two real mounts, in both
directions, without any pause. Before the change, the reading mount has everything in its cache, and the file has
unwritten data on the mount that changes it, on the one that reads it, or on a third one. One of the two mounts has
a disk cache."""

import contextlib
import ctypes
import errno
import mmap
import os
import stat
import struct
import sys
import tempfile
import time

from local_cluster import main
from support.late_followers import late_followers, start_steady
from support.system_calls import HAS_IDMAP, exchange, idmapped, user_namespace

PAGE = 4096
# u::rw,u:1234:r,g::-,m::r,o::-
ACCESS_LIST = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in (
    (1, 6, 0), (2, 4, 1234), (4, 0, 0), (16, 4, 0), (32, 0, 0)))


def put(path, data, mode="wb"):
    with open(path, mode, buffering=0) as f:
        assert f.write(data) == len(data)


def get(path):
    with open(path, "rb", buffering=0) as f:
        return f.read()


def absent(path):
    try:
        os.lstat(path)
    except FileNotFoundError:
        return True
    return False


def look(folder):
    """Loads everything about the directory into the caches of the mount and its kernel. The second pass reads from
    the caches."""
    for _ in range(2):
        os.stat(folder)
        for name in os.listdir(folder):
            path = os.path.join(folder, name)
            mode = os.lstat(path).st_mode
            if stat.S_ISREG(mode):
                os.listxattr(path)
                get(path)
            elif stat.S_ISLNK(mode):
                os.readlink(path)
            elif stat.S_ISDIR(mode):
                os.listdir(path)
        assert absent(f"{folder}/new") and absent(f"{folder}/sub/new")


class Scene:
    """A directory as seen by the mount that changes it (w), the one that reads it (r), and the one that has created
    its contents (m)."""

    def __init__(self, w, r, m, name):
        self.w, self.r, self.m = (os.path.join(mnt, name) for mnt in (w, r, m))
        os.mkdir(self.m)
        put(f"{self.m}/f", b"first\n")
        put(f"{self.m}/g", b"the other one\n")
        os.mkdir(f"{self.m}/sub")
        put(f"{self.m}/sub/inner", b"inner\n")
        os.mkdir(f"{self.m}/empty")
        os.symlink("f", f"{self.m}/s")
        os.link(f"{self.m}/f", f"{self.m}/f2")
        os.setxattr(f"{self.m}/f", "user.a", b"1")
        put(f"{self.m}/pages", bytes(range(256)) * 256)  # 16 pages
        look(self.r)

    def names(self):
        return sorted(os.listdir(self.r))


FIRST = ["empty", "f", "f2", "g", "pages", "s", "sub"]

# ---- names


def create(s):
    before = os.stat(s.r).st_mtime_ns
    put(f"{s.w}/new", b"text")
    assert get(f"{s.r}/new") == b"text"
    assert s.names() == sorted([*FIRST, "new"])
    assert os.stat(s.r).st_mtime_ns > before


def create_while_it_is_open(s):
    with open(f"{s.w}/new", "wb", buffering=0) as f:
        assert os.stat(f"{s.r}/new").st_size == 0
        f.write(b"text")
        assert os.stat(f"{s.r}/new").st_size == 4
        assert get(f"{s.r}/new") == b"text"
        f.write(b" more")
        assert get(f"{s.r}/new") == b"text more"


def create_where_the_other_would(s):
    os.close(os.open(f"{s.w}/new", os.O_CREAT | os.O_EXCL | os.O_WRONLY))
    try:
        os.close(os.open(f"{s.r}/new", os.O_CREAT | os.O_EXCL | os.O_WRONLY))
    except FileExistsError:
        return
    raise AssertionError("made twice")


def unlink(s):
    os.unlink(f"{s.w}/g")
    assert absent(f"{s.r}/g")
    assert s.names() == ["empty", "f", "f2", "pages", "s", "sub"]
    try:
        get(f"{s.r}/g")
    except FileNotFoundError:
        return
    raise AssertionError("a file without a name was opened")


def rename(s):
    inode = os.stat(f"{s.r}/g").st_ino
    os.rename(f"{s.w}/g", f"{s.w}/new")
    assert absent(f"{s.r}/g") and os.stat(f"{s.r}/new").st_ino == inode and get(f"{s.r}/new") == b"the other one\n"
    assert s.names() == ["empty", "f", "f2", "new", "pages", "s", "sub"]


def rename_over(s):
    inode = os.stat(f"{s.r}/g").st_ino
    os.rename(f"{s.w}/g", f"{s.w}/f")
    assert absent(f"{s.r}/g") and get(f"{s.r}/f") == b"the other one\n" and os.stat(f"{s.r}/f").st_ino == inode
    assert os.stat(f"{s.r}/f2").st_nlink == 1 and get(f"{s.r}/f2") == b"first\n"


def rename_over_as_editors_do(s):
    for i in range(5):
        put(f"{s.w}/.f.tmp", b"version %d" % i)
        os.rename(f"{s.w}/.f.tmp", f"{s.w}/f")
        assert get(f"{s.r}/f") == b"version %d" % i


def rename_into_another_directory(s):
    os.rename(f"{s.w}/g", f"{s.w}/sub/new")
    assert absent(f"{s.r}/g") and get(f"{s.r}/sub/new") == b"the other one\n"
    assert sorted(os.listdir(f"{s.r}/sub")) == ["inner", "new"]


def rename_a_directory(s):
    os.rename(f"{s.w}/sub", f"{s.w}/empty/new")
    assert absent(f"{s.r}/sub") and absent(f"{s.r}/sub/inner") and get(f"{s.r}/empty/new/inner") == b"inner\n"
    assert os.stat(s.r).st_nlink == 3 and os.stat(f"{s.r}/empty").st_nlink == 3
    assert os.stat(f"{s.r}/empty/new/..").st_ino == os.stat(f"{s.r}/empty").st_ino


def exchange_names_of_two_directories(s):
    """The reading mount exchanges them. Its kernel may cache a name of q for some time, but not those of p: each
    keeps its own validity time."""
    for directory in ("p", "q"):
        os.mkdir(f"{s.w}/{directory}")
        put(f"{s.w}/{directory}/f", b"of " + directory.encode())
        os.link(f"{s.w}/{directory}/f", f"{s.w}/{directory}/another")
    put(f"{s.w}/p/new", b"new")
    assert absent(f"{s.r}/p/other")
    put(f"{s.w}/p/other", b"")
    os.stat(f"{s.r}/p/f")
    os.stat(f"{s.r}/q/f")
    exchange(f"{s.r}/p/f", f"{s.r}/q/f")
    os.rename(f"{s.w}/p/new", f"{s.w}/p/f")
    assert get(f"{s.r}/p/f") == b"new" and get(f"{s.r}/q/f") == b"of p"


def rename_over_a_directory(s):
    os.rename(f"{s.w}/sub", f"{s.w}/empty")
    assert absent(f"{s.r}/sub") and get(f"{s.r}/empty/inner") == b"inner\n" and os.stat(s.r).st_nlink == 3


def mkdir(s):
    os.mkdir(f"{s.w}/new")
    assert os.listdir(f"{s.r}/new") == [] and os.stat(s.r).st_nlink == 5
    put(f"{s.w}/new/x", b"x")
    assert os.listdir(f"{s.r}/new") == ["x"] and get(f"{s.r}/new/x") == b"x"


def rmdir(s):
    os.rmdir(f"{s.w}/empty")
    assert absent(f"{s.r}/empty") and os.stat(s.r).st_nlink == 3 and "empty" not in s.names()


def rmdir_refused_by_what_the_other_made(s):
    put(f"{s.w}/empty/x", b"x")
    try:
        os.rmdir(f"{s.r}/empty")
    except OSError:
        return
    raise AssertionError("a directory with a file in it was removed")


def link(s):
    os.link(f"{s.w}/g", f"{s.w}/new")
    assert os.stat(f"{s.r}/g").st_nlink == 2 and os.stat(f"{s.r}/new").st_ino == os.stat(f"{s.r}/g").st_ino
    os.unlink(f"{s.w}/g")
    assert os.stat(f"{s.r}/new").st_nlink == 1


def link_to_a_file_that_is_open(s):
    with open(f"{s.r}/g", "rb") as held:
        os.link(f"{s.w}/g", f"{s.w}/new")
        assert os.fstat(held.fileno()).st_nlink == 2


def symlink(s):
    os.symlink("g", f"{s.w}/new")
    assert os.readlink(f"{s.r}/new") == "g" and get(f"{s.r}/new") == b"the other one\n"


def symlink_that_points_elsewhere(s):
    assert get(f"{s.r}/s") == b"first\n"
    os.symlink("g", f"{s.w}/s2")
    os.rename(f"{s.w}/s2", f"{s.w}/s")
    assert os.readlink(f"{s.r}/s") == "g" and get(f"{s.r}/s") == b"the other one\n"


def make_fifo(s):
    os.mkfifo(f"{s.w}/new", 0o640)
    assert stat.S_ISFIFO(os.lstat(f"{s.r}/new").st_mode)


def listing_that_is_read_again(s):
    fd = os.open(s.r, os.O_RDONLY | os.O_DIRECTORY)
    try:
        assert sorted(os.listdir(fd)) == FIRST
        put(f"{s.w}/new", b"")
        os.unlink(f"{s.w}/g")
        assert sorted(os.listdir(fd)) == ["empty", "f", "f2", "new", "pages", "s", "sub"]
    finally:
        os.close(fd)


def no_directory_goes_below_who_is_in_it(s):
    here = os.open(".", os.O_RDONLY)
    os.chdir(f"{s.r}/sub")
    try:
        put(f"{s.w}/new", b"")  # next to it
        put(f"{s.w}/sub/new", b"")  # inside it
        assert os.path.basename(os.getcwd()) == "sub" and sorted(os.listdir(".")) == ["inner", "new"]
        os.rename(f"{s.w}/sub", f"{s.w}/moved")
        assert sorted(os.listdir(f"{s.r}/moved")) == ["inner", "new"]
        assert sorted(os.listdir(".")) == ["inner", "new"]
    finally:
        os.fchdir(here)
        os.close(here)


# ---- attributes


def chmod(s):
    os.chmod(f"{s.w}/f", 0o4750)
    assert stat.S_IMODE(os.stat(f"{s.r}/f").st_mode) == stat.S_IMODE(os.stat(f"{s.r}/f2").st_mode) == 0o4750
    os.chmod(f"{s.w}/sub", 0o700)
    assert stat.S_IMODE(os.stat(f"{s.r}/sub").st_mode) == 0o700


def chown(s):
    os.chown(f"{s.w}/f", 1234, 5678)
    assert (os.stat(f"{s.r}/f").st_uid, os.stat(f"{s.r}/f").st_gid) == (1234, 5678)
    os.chown(f"{s.w}/s", 12, 34, follow_symlinks=False)
    assert (os.lstat(f"{s.r}/s").st_uid, os.lstat(f"{s.r}/s").st_gid) == (12, 34)


def as_user(uid, folder, call, *args):
    """Makes the call as this user in the directory. Returns 0 or an errno."""
    child = os.fork()
    if child == 0:
        code = 255
        try:
            os.chdir(folder)
            os.setgroups([])
            os.setresgid(uid, uid, uid)
            os.setresuid(uid, uid, uid)
            call(*args)
            code = 0
        except OSError as error:
            code = error.errno
        finally:
            os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def who_owned_it_before_changes_it_no_more(s):
    """The kernel uses the owner that it knows, and does not ask again."""
    for call, *args in [(os.chmod, 0o640), (os.utime, (1, 2)), (os.chown, -1, 1234)]:
        os.chown(f"{s.w}/f", 1234, 1234)
        assert os.stat(f"{s.r}/f").st_uid == 1234
        assert as_user(1234, s.r, call, "f", *args) == 0, call
        os.chown(f"{s.w}/f", 4321, 4321)
        assert as_user(1234, s.r, call, "f", *args) == errno.EPERM, call


def with_all_capabilities(call, *args):
    """Any user has all capabilities in their own user namespace."""
    assert ctypes.CDLL(None).unshare(0x10000000) == 0  # CLONE_NEWUSER
    call(*args)


def who_owned_it_before_changes_it_no_more_through_a_descriptor(s):
    """The kernel does not even look up the name."""
    os.chown(f"{s.w}/f", 1234, 1234)
    with open(f"{s.r}/f", "rb") as held:
        assert as_user(1234, s.r, os.fchmod, held.fileno(), 0o640) == 0
        os.chown(f"{s.w}/f", 4321, 4321)
        assert as_user(1234, s.r, os.fchmod, held.fileno(), 0o4755) == errno.EPERM
        assert as_user(1234, s.r, with_all_capabilities, os.fchmod, held.fileno(), 0o4755) == errno.EPERM
        for call, *args in [(os.setxattr, ACCESS_LIST), (os.removexattr,)]:
            assert as_user(1234, s.r, call, held.fileno(), "system.posix_acl_access", *args) == errno.EPERM
        assert stat.S_IMODE(os.stat(f"{s.r}/f").st_mode) == 0o640


def users_of_an_idmapped_mount(s):
    """As in containers: the files' user 5 is user 100005 for processes. The kernel does not tell the mount which
    user changes a file."""
    if not HAS_IDMAP:
        return
    namespace = user_namespace(0, 100_000, 65_536)
    try:
        with tempfile.TemporaryDirectory(prefix="cairn-idmapped-") as place, idmapped(s.r, place, namespace), open(f"{place}/f", "rb") as held:
            assert as_user(100_000, place, os.fchmod, held.fileno(), 0o640) == 0
            os.chown(f"{s.w}/f", 5, 5)
            assert as_user(100_000, place, os.fchmod, held.fileno(), 0o4755) == errno.EPERM
            assert as_user(100_005, place, os.chmod, "f", 0o600) == 0
            assert as_user(100_005, place, os.utime, "f", (1, 2)) == 0
            assert os.stat(f"{place}/f").st_uid == 100_005 and stat.S_IMODE(os.stat(f"{s.w}/f").st_mode) == 0o600
            for owner in (6, 7, 8):
                os.chown(f"{s.w}/f", owner, owner)
                assert os.stat(f"{place}/f").st_uid == 100_000 + owner
            assert as_user(100_007, place, os.chmod, "f", 0o640) == errno.EPERM
            assert as_user(100_008, place, os.chmod, "f", 0o640) == 0
    finally:
        os.close(namespace)


def who_loses_a_file_is_never_quicker(s):
    """The owner changes while the previous owner repeatedly tries to make the file set-user-id."""
    for delay in range(8):
        os.chown(f"{s.w}/f", 1234, 1234)
        with open(f"{s.r}/f", "rb") as held:
            child = os.fork()
            if child == 0:
                os.setresuid(1234, 1234, 1234)
                with contextlib.suppress(PermissionError):
                    while True:
                        os.fchmod(held.fileno(), 0o4755)
                os._exit(0)
            time.sleep(delay / 500)
            os.chown(f"{s.w}/f", 4321, 4321)
            os.waitpid(child, 0)
        assert not os.stat(f"{s.w}/f").st_mode & stat.S_ISUID, delay


def a_set_group_id_bit_is_for_the_group_of_now(s):
    """The same for the group: the kernel uses the one that it knows."""
    os.chown(f"{s.w}/f", 1234, 1234)
    with open(f"{s.r}/f", "rb") as held:
        assert as_user(1234, s.r, os.fchmod, held.fileno(), 0o2750) == 0
        assert stat.S_IMODE(os.stat(f"{s.w}/f").st_mode) == 0o2750
        os.chown(f"{s.w}/f", -1, 4321)
        assert as_user(1234, s.r, os.fchmod, held.fileno(), 0o2750) == 0
        assert stat.S_IMODE(os.stat(f"{s.w}/f").st_mode) == 0o750
        os.chmod(f"{s.w}/f", 0o2750)
        assert as_user(1234, s.r, os.setxattr, held.fileno(), "system.posix_acl_access", ACCESS_LIST) == 0
        assert stat.S_IMODE(os.stat(f"{s.w}/f").st_mode) == 0o640


def who_owns_it_now_changes_it_at_once(s):
    """The new owner has not looked at the file yet: the mount must make the kernel update its attributes."""
    for name, calls in (("g", [(os.chmod, 0o640), (os.utime, (1, 2)), (os.chown, -1, 1234)]), ("sub", [(os.chmod, 0o750)]), ("f2", [(os.chmod, 0o600)])):
        for call, *args in calls:
            os.chown(f"{s.w}/{name}", 1234, 1234)
            assert as_user(1234, s.r, call, name, *args) == 0, (name, call)
            os.chown(f"{s.w}/{name}", 4321, 4321)
    os.chmod(s.w, 0o1777)
    assert as_user(1234, s.r, os.unlink, "g") == errno.EPERM
    os.chown(f"{s.w}/g", 1234, 1234)
    assert as_user(1234, s.r, os.unlink, "g") == 0


def who_owns_now_what_was_renamed_changes_it_at_once(s):
    """By then, the old name belongs to another file."""
    put(f"{s.r}/new", b"text")
    os.rename(f"{s.r}/new", f"{s.r}/g")
    put(f"{s.r}/new", b"another")
    os.chown(f"{s.w}/g", 1234, 1234)
    assert as_user(1234, s.r, os.chmod, "g", 0o640) == 0


def access_lists(s):
    """For a user with access only through the file's ACL."""
    def may_read():
        return {0: True, errno.EACCES: False}[as_user(1234, s.r, get, "g")]

    os.chmod(f"{s.w}/g", 0o600)
    assert not may_read()
    os.setxattr(f"{s.w}/g", "system.posix_acl_access", ACCESS_LIST)
    assert may_read() and stat.S_IMODE(os.stat(f"{s.r}/g").st_mode) == 0o640
    os.chmod(f"{s.w}/g", 0o600)
    assert not may_read()
    os.chmod(f"{s.w}/g", 0o640)
    assert may_read()
    os.removexattr(f"{s.w}/g", "system.posix_acl_access")
    assert not may_read()
    os.setxattr(f"{s.w}/sub", "system.posix_acl_default", ACCESS_LIST)
    put(f"{s.r}/sub/new", b"text")
    assert os.getxattr(f"{s.w}/sub/new", "system.posix_acl_access") == os.getxattr(f"{s.r}/sub/new", "system.posix_acl_access")


def utimes(s):
    os.utime(f"{s.w}/f", ns=(1_000_000_001, 2_000_000_002))
    assert (os.stat(f"{s.r}/f").st_atime_ns, os.stat(f"{s.r}/f").st_mtime_ns) == (1_000_000_001, 2_000_000_002)


def times_of_what_is_written(s):
    before = os.stat(f"{s.r}/f").st_mtime_ns
    put(f"{s.w}/f", b"FIRST", "r+b")
    after = os.stat(f"{s.r}/f").st_mtime_ns
    assert after > before and after == os.stat(f"{s.w}/f").st_mtime_ns


def xattrs(s):
    os.setxattr(f"{s.w}/f", "user.a", b"22")
    assert os.getxattr(f"{s.r}/f", "user.a") == b"22"
    os.setxattr(f"{s.w}/f", "user.b", b"b")
    assert sorted(os.listxattr(f"{s.r}/f")) == ["user.a", "user.b"] and os.getxattr(f"{s.r}/f2", "user.b") == b"b"
    os.removexattr(f"{s.w}/f", "user.a")
    assert os.listxattr(f"{s.r}/f") == ["user.b"]
    os.setxattr(f"{s.w}/sub", "user.c", b"c")
    assert os.getxattr(f"{s.r}/sub", "user.c") == b"c"


# ---- content


def truncate_up_and_down(s):
    with open(f"{s.r}/pages", "rb", buffering=0) as held:
        for size in (0, 100, PAGE, 3 * PAGE + 7, 10, 20):
            os.truncate(f"{s.w}/pages", size)
            assert os.stat(f"{s.r}/pages").st_size == os.fstat(held.fileno()).st_size == size
            data = os.pread(held.fileno(), 1 << 20, 0)
            assert data == bytes(size), f"{size}: {data[:40]}"


def truncate_of_what_is_there(s):
    os.truncate(f"{s.w}/pages", 300)
    os.truncate(f"{s.w}/pages", PAGE)
    assert get(f"{s.r}/pages") == bytes(range(256)) + bytes(range(44)) + bytes(PAGE - 300)


def open_with_o_trunc(s):
    put(f"{s.w}/f", b"anew")
    assert get(f"{s.r}/f") == get(f"{s.r}/f2") == b"anew"


def write_inside(s):
    with open(f"{s.r}/pages", "rb", buffering=0) as held, open(f"{s.w}/pages", "r+b", buffering=0) as f:
        for at in (0, 5, PAGE - 3, 2 * PAGE, 9 * PAGE + 100, 16 * PAGE - 8):
            text = b"here%04d" % (at % 10_000)
            os.pwrite(f.fileno(), text, at)
            assert os.pread(held.fileno(), 8, at) == text
            assert get(f"{s.r}/pages")[at : at + 8] == text
        assert len(get(f"{s.r}/pages")) == 16 * PAGE


def write_and_extend(s):
    with open(f"{s.r}/f", "rb", buffering=0) as held, open(f"{s.w}/f", "r+b", buffering=0) as f:
        os.pwrite(f.fileno(), b"-and more", 5)
        assert os.fstat(held.fileno()).st_size == 14 and os.pread(held.fileno(), 100, 0) == b"first-and more"
        os.pwrite(f.fileno(), b"far", 10_000)
        assert os.stat(f"{s.r}/f").st_size == 10_003 and get(f"{s.r}/f")[-6:] == b"\0\0\0far"


def append(s):
    with open(f"{s.r}/f", "rb", buffering=0) as held:
        for i in range(20):
            put(f"{s.w}/f", b"line %d\n" % i, "ab")
            assert held.read() == (b"first\n" if i == 0 else b"") + b"line %d\n" % i


def append_in_turn(s):
    want = b"first\n"
    with open(f"{s.w}/f", "ab", buffering=0) as one, open(f"{s.r}/f", "ab", buffering=0) as other:
        for i in range(10):
            for f in (one, other):
                f.write(b"line %d\n" % i)
                want += b"line %d\n" % i
    assert get(f"{s.r}/f") == get(f"{s.w}/f") == want


def write_in_turn(s):
    want = bytearray(get(f"{s.r}/pages"))
    with open(f"{s.w}/pages", "r+b", buffering=0) as one, open(f"{s.r}/pages", "r+b", buffering=0) as other:
        for i in range(12):
            for f, seen_by in ((one, other), (other, one)):
                at = i * 1111
                text = struct.pack(">Q", at) * 50
                os.pwrite(f.fileno(), text, at)
                want[at : at + 400] = text
                assert os.pread(seen_by.fileno(), 1 << 20, 0) == want


def pages_that_are_mapped(s):
    with open(f"{s.r}/pages", "rb") as held:
        with contextlib.closing(mmap.mmap(held.fileno(), 16 * PAGE, mmap.MAP_SHARED, mmap.PROT_READ)) as mapped:
            assert mapped[:] == bytes(range(256)) * 256
            with open(f"{s.w}/pages", "r+b", buffering=0) as f:
                for at in (0, 3 * PAGE + 17, 16 * PAGE - 4):
                    os.pwrite(f.fileno(), b"seen", at)
                    assert mapped[at : at + 4] == b"seen"


def stores_in_a_mapping(s):
    with open(f"{s.w}/pages", "r+b") as f, open(f"{s.r}/pages", "rb", buffering=0) as held:
        with contextlib.closing(mmap.mmap(f.fileno(), 16 * PAGE)) as mapped:
            for at in (0, 3 * PAGE + 17, 16 * PAGE - 4):
                mapped[at : at + 4] = b"seen"
                mapped.flush()
                assert os.pread(held.fileno(), 4, at) == b"seen" and get(f"{s.r}/pages")[at : at + 4] == b"seen"


def an_extension_keeps_what_the_other_has_appended_to_a_mapped_page(s):
    """The kernel clears the page past its old size, if the page is written back before the truncation returns."""
    for number in range(30):
        with open(f"{s.w}/grown{number}", "w+b", buffering=0) as f:
            f.write(b"first")
            with contextlib.closing(mmap.mmap(f.fileno(), 5)) as mapped:
                with open(f"{s.r}/grown{number}", "ab") as other:
                    other.write(b"-second")
                mapped[:1] = b"F"
                f.truncate(2 * PAGE)
        assert get(f"{s.r}/grown{number}") == b"First-second".ljust(2 * PAGE, b"\0")


def unlinked_while_the_other_has_it_open(s):
    with open(f"{s.r}/g", "r+b", buffering=0) as held:
        os.unlink(f"{s.w}/g")
        assert os.fstat(held.fileno()).st_nlink == 0 and held.read() == b"the other one\n"
        held.write(b"more")
        assert os.pread(held.fileno(), 100, 0) == b"the other one\nmore"


def replaced_while_the_other_has_it_open(s):
    with open(f"{s.r}/f", "rb", buffering=0) as held:
        os.rename(f"{s.w}/g", f"{s.w}/f")
        assert held.read() == b"first\n" and get(f"{s.r}/f") == b"the other one\n"


KINDS = [create, create_while_it_is_open, create_where_the_other_would, unlink, rename, rename_over, rename_over_as_editors_do,
         rename_into_another_directory, rename_a_directory, exchange_names_of_two_directories, rename_over_a_directory, mkdir, rmdir,
         rmdir_refused_by_what_the_other_made, link, link_to_a_file_that_is_open, symlink, symlink_that_points_elsewhere,
         make_fifo, listing_that_is_read_again, no_directory_goes_below_who_is_in_it, chmod, chown,
         who_owned_it_before_changes_it_no_more, who_owned_it_before_changes_it_no_more_through_a_descriptor,
         users_of_an_idmapped_mount, who_loses_a_file_is_never_quicker,
         a_set_group_id_bit_is_for_the_group_of_now, who_owns_it_now_changes_it_at_once,
         who_owns_now_what_was_renamed_changes_it_at_once, access_lists, utimes, times_of_what_is_written, xattrs,
         truncate_up_and_down, truncate_of_what_is_there, open_with_o_trunc, write_inside, write_and_extend, append,
         append_in_turn, write_in_turn, pages_that_are_mapped, stores_in_a_mapping,
         an_extension_keeps_what_the_other_has_appended_to_a_mapped_page, unlinked_while_the_other_has_it_open,
         replaced_while_the_other_has_it_open]


def each_kind(cluster, options, stride=1):
    """A kind has six scenes. With a stride of 2, it gets three of them, which still have both directions and all three
    creators. The followers are late in every third scene."""
    start_steady(cluster)
    one, three = (cluster.mount(name, options=options) for name in ("one", "three"))
    two = cluster.mount("two", cluster.with_disk_cache("two", options))
    casts = [(w, r, m, whose) for w, r in ((one, two), (two, one)) for m, whose in ((w, "the writer's"), (r, "the reader's"), (three, "a third's"))]
    kinds = [kind for kind in KINDS if kind is not users_of_an_idmapped_mount or options != "kernel=6.1"]
    scenes = [(kind, *cast) for number, kind in enumerate(kinds) for cast in casts[number % stride::stride]]
    failed = []

    def play(kind, w, r, m, whose):
        try:
            kind(Scene(w, r, m, f"{kind.__name__}-{os.path.basename(w)}-{os.path.basename(m)}"))
        except Exception as error:  # try the others, too
            at = error.__traceback__
            while at.tb_next:
                at = at.tb_next
            failed.append(f"{kind.__name__} ({os.path.basename(w)} to {os.path.basename(r)}, {whose} file): "
                          f"line {at.tb_lineno}: {type(error).__name__} {error}")

    for scene in scenes[1::3] + scenes[2::3]:
        play(*scene)
    with late_followers(cluster):
        for scene in scenes[::3]:
            play(*scene)
    assert not failed, f"{len(failed)} of {len(scenes)}:\n" + "\n".join(failed)
    assert cluster.metrics(two)["cairn_client_disk_cache_bytes"] > 0, "the disk cache was not used"


def each_kind_of_change_is_seen_at_once(cluster):
    each_kind(cluster, "", stride=2)


def likewise_in_all_scenes(cluster):
    each_kind(cluster, "")


def likewise_with_what_linux_6_1_has(cluster):
    each_kind(cluster, "kernel=6.1")


if __name__ == "__main__":
    assert sys.platform == "linux"
    main([each_kind_of_change_is_seen_at_once, likewise_with_what_linux_6_1_has], only_by_name=[likewise_in_all_scenes], masters=3)
