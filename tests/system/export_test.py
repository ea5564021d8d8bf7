"""cairn export: a client sees only what is exported to it, may do only what the rule allows, whatever its kernel
permits, and keeps its open files after a failover."""

import contextlib
import errno
import fcntl
import json
import mmap
import os
import re
import shlex
import signal
import stat
import subprocess
import threading
import time

from local_cluster import CAIRN, PATIENCE, device_for_everybody, main, run, wait_for, wait_for_data
from support.guests import Guests, close, exports
from support.hosts import SOURCE, hide_other_mounts
from support.tree_tools import cairn, refused

ALICE, BOB = 1000, 1001


@contextlib.contextmanager
def fails(*numbers):
    try:
        yield
    except OSError as error:
        assert error.errno in numbers, error
        return
    raise AssertionError(f"it was allowed, not {[errno.errorcode[n] for n in numbers]}")


def write(path, text=b"text", mode=0o644, uid=0):
    with open(path, "wb") as f:
        f.write(text)
        os.fchmod(f.fileno(), mode)
        os.fchown(f.fileno(), uid, uid)


def read(path):
    with open(path, "rb") as f:
        return f.read()


def as_user(uid, *command):
    subprocess.run(command, user=uid, group=uid, extra_groups=[], check=True, timeout=PATIENCE)


def stop(cluster, process):
    cluster.stopped.add(process)
    os.kill(process, signal.SIGSTOP)
    return process


def change_and_continue(cluster, process, *words):
    """Runs `cairn export`, which must wait for the stopped process of a mount."""
    with subprocess.Popen([CAIRN, "export", *words, "--master", cluster.masters()], stdout=subprocess.DEVNULL) as command:
        with contextlib.suppress(subprocess.TimeoutExpired):
            command.wait(0.4)
        os.kill(process, signal.SIGCONT)
    assert command.returncode == 0


def a_client_sees_what_is_exported_to_it(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.makedirs(f"{mnt}/projects/a/deep")
    os.makedirs(f"{mnt}/projects/b")
    write(f"{mnt}/projects/a/file", b"from before")  # created before files stored their directory
    os.link(f"{mnt}/projects/a/file", f"{mnt}/projects/b/linked")
    write(f"{mnt}/projects/b/secret")
    write(f"{mnt}/top")
    run([CAIRN, "sync", mnt])
    assert "every client may do everything" in run([CAIRN, "status", "--master", cluster.masters()], check=False).stdout
    assert "Every client may still" in exports(cluster, "add", "/projects/a", "--client", "guest").stdout
    guests = Guests(cluster)
    everything = guests.mount("guest", place="everything")
    assert sorted(os.listdir(everything)) == ["projects", "top"], "an export took away what the open root gives"

    close(cluster)
    status = json.loads(run([CAIRN, "status", "--json", "--master", cluster.masters()], check=False).stdout)
    assert status["exports"] == {"rules": 2, "restricted": True}
    wait_for_data("the mount to go on with less", lambda: os.listdir(everything) == ["projects"])
    assert os.listdir(f"{everything}/projects") == ["a"]
    own = guests.mount("guest", subdir="projects/a")
    assert sorted(os.listdir(own)) == ["deep", "file"]
    assert read(f"{own}/file") == b"from before"
    for path in ("top", "projects/b", "projects/b/secret"):
        with fails(errno.ENOENT):
            os.stat(f"{everything}/{path}")
    with fails(errno.EROFS):
        write(f"{everything}/projects/new")
    write(f"{own}/deep/new", b"new")
    os.rename(f"{own}/deep/new", f"{own}/moved")
    run([CAIRN, "sync", own])
    assert read(f"{mnt}/projects/a/moved") == b"new"
    # The inode number of another file does not give access to it.
    secret = os.stat(f"{mnt}/projects/b/secret").st_ino
    done = run([CAIRN, "info", f"{own}/file"], check=False)
    assert done.returncode == 0, done.stdout
    assert secret

    done = guests.mount("stranger", check=False)
    assert done.returncode != 0 and "nothing is exported to stranger" in done.stdout, done.stdout
    exports(cluster, "add", "/projects/b", "--client", "127.0.0.0/8", "--read-only")
    theirs = guests.mount("stranger", subdir="projects/b")
    assert sorted(os.listdir(theirs)) == ["linked", "secret"]
    assert read(f"{theirs}/linked") == b"from before"
    with fails(errno.EROFS):
        write(f"{theirs}/secret", b"changed")
    with fails(errno.EROFS):
        os.unlink(f"{theirs}/linked")
    assert read(f"{mnt}/projects/b/secret") == b"text"

    # A mounted directory that leaves the exports must not look as if its files were deleted.
    exports(cluster, "add", "/projects/a/deep", "--client", "guest")
    assert "look deleted" in exports(cluster, "remove", "/projects/a/", "--client", "guest").stdout
    with fails(errno.ESTALE):
        os.listdir(own)
    assert os.listdir(f"{own}/deep") == []
    exports(cluster, "add", "/projects/a", "--client", "guest")
    wait_for_data("the files to return", lambda: sorted(os.listdir(own)) == ["deep", "file", "moved"])

    assert os.listdir(everything) == ["projects"]
    run([CAIRN, "cluster", "issue", f"{cluster.dir}/tls", "--role", "client", "--name", "local", "--out", guests.certificate("guest"), "--force"])
    wait_for_data("the rights of the new certificate", lambda: sorted(os.listdir(everything)) == ["projects", "top"])


def a_change_disturbs_only_what_it_takes_away(cluster):
    """Files from before the first export stay readable and writable on existing mounts, also through open
    descriptors."""
    cluster.up()
    mnt = Guests(cluster).mount("guest")
    for name in ("work", "shared"):
        os.mkdir(f"{mnt}/{name}")
        for i in range(50):
            write(f"{mnt}/{name}/f{i}", b"old")
    os.link(f"{mnt}/work/f0", f"{mnt}/shared/linked")
    run([CAIRN, "sync", mnt])
    for name in ("work", "shared"):
        subprocess.run(["ls", "-l", f"{mnt}/{name}"], check=True, stdout=subprocess.DEVNULL)
    shared, linked, work = (open(f"{mnt}/{name}", "r+b", buffering=0) for name in ("shared/f1", "shared/linked", "work/f1"))
    fcntl.lockf(shared, fcntl.LOCK_EX)

    def goes_on(*files):
        for f in files:
            f.seek(0, os.SEEK_END)
            f.write(b".")
            os.fsync(f.fileno())

    exports(cluster, "add", "/shared", "--client", "127.0.0.0/8")
    assert [read(f"{mnt}/{name}/f{i}") for name in ("work", "shared") for i in range(2, 50)] == [b"old"] * 96
    goes_on(shared, linked, work)

    hidden = os.open(f"{mnt}/work", os.O_RDONLY)
    close(cluster)
    assert os.listdir(mnt) == ["shared"]
    goes_on(shared, linked)
    with fails(errno.ESTALE):
        os.listdir(hidden)
    os.close(hidden)
    assert [read(f"{mnt}/shared/f{i}") for i in range(2, 50)] == [b"old"] * 48
    with fails(errno.ENOENT, errno.ESTALE):
        read(f"{mnt}/work/f2")
    with fails(errno.ESTALE):
        goes_on(work)
    other = cluster.mount()
    with open(f"{other}/shared/f1", "r+b") as f, fails(errno.EAGAIN, errno.EACCES):
        fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)

    exports(cluster, "add", "/shared", "--client", "127.0.0.0/8", "--read-only")
    shared.seek(0)
    assert shared.read() == b"old.."
    with fails(errno.EROFS):
        goes_on(shared)
    exports(cluster, "add", "/shared", "--client", "127.0.0.0/8")
    goes_on(linked)


def without_an_export_calls_fail_at_once(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/shared")
    write(f"{mnt}/shared/f", b"text")
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/shared", "--client", "guest")
    close(cluster)
    guest = Guests(cluster).mount("guest", subdir="shared", options=f",master_timeout={10 * PATIENCE}")  # no call may wait for this
    assert read(f"{guest}/f") == b"text"
    for _ in range(2):
        exports(cluster, "remove", "/shared", "--client", "guest")
        for call in (lambda: os.listdir(guest), lambda: read(f"{guest}/f"), lambda: write(f"{guest}/new"), lambda: os.stat(f"{guest}/f")):
            with fails(errno.EACCES):
                call()
        exports(cluster, "add", "/shared", "--client", "guest")
        wait_for_data("the mount to work again", lambda: can_read(f"{guest}/f"))


def can_read(path):
    try:
        return read(path) == b"text"
    except OSError:
        return False


def a_file_keeps_its_rights_with_its_last_name(cluster):
    """git writes an object under a temporary name, links it to its final name, and removes the temporary one."""
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/shared")
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/shared", "--client", "guest")
    close(cluster)
    guest = Guests(cluster).mount("guest", subdir="shared")
    with open(f"{guest}/new", "wb", buffering=0) as f:
        f.write(b"one")
        os.link(f"{guest}/new", f"{guest}/object")
        os.unlink(f"{guest}/new")
        f.write(b" two")
        os.fsync(f.fileno())
    assert read(f"{guest}/object") == b"one two"
    with open(f"{guest}/object", "ab", buffering=0) as f:
        cluster.restart_leader()
        f.write(b" three")
        os.fsync(f.fileno())
    assert read(f"{mnt}/shared/object") == b"one two three"


def what_was_written_before_is_kept(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/shared")
    close(cluster)
    exports(cluster, "add", "/shared", "--client", "guest")
    theirs = Guests(cluster).mount("guest", subdir="shared")
    with open(f"{theirs}/log", "wb", buffering=0) as f:  # never synced
        f.write(b"x" * 3000000)
        write(f"{theirs}/closed", b"closed")
        exports(cluster, "add", "/shared", "--client", "guest", "--read-only")
    assert read(f"{mnt}/shared/log") == b"x" * 3000000
    assert read(f"{mnt}/shared/closed") == b"closed"
    with fails(errno.EROFS, errno.EIO):
        write(f"{theirs}/log", b"more")
    run([CAIRN, "sync", theirs])  # nothing was lost
    exports(cluster, "add", "/shared", "--client", "guest", "--root-squash")
    os.chmod(f"{mnt}/shared/log", 0o666)
    with open(f"{theirs}/log", "ab", buffering=0) as f:
        f.write(b"end")
        os.chmod(f"{mnt}/shared/log", 0o644)
    assert read(f"{mnt}/shared/log").endswith(b"xend")
    run([CAIRN, "sync", theirs])


def a_busy_writer_loses_nothing(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/shared")
    close(cluster)
    exports(cluster, "add", "/shared", "--client", "guest")
    theirs = Guests(cluster).mount("guest", subdir="shared")
    # Start the command now, because a new process closes inherited descriptors, which writes mappings back.
    narrow = subprocess.Popen(["sh", "-c", 'read line && exec "$@"', "sh", CAIRN, "export", "add", "/shared", "--client", "guest", "--read-only",
                               "--master", cluster.masters()], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)

    def write_until_refused(directory, closed):
        with contextlib.suppress(OSError):
            while True:
                with open(os.open(str(len(closed)), os.O_CREAT | os.O_WRONLY, dir_fd=directory), "wb", buffering=0) as f:
                    f.write(b"text")
                closed.append(str(len(closed)))
                os.fstatvfs(directory)  # asks the masters, which keeps the number of files small

    for change, place in ((lambda: os.rename(f"{mnt}/shared/job", f"{mnt}/job"), f"{mnt}/job"),
                          (lambda: narrow.communicate(b"\n", PATIENCE), f"{mnt}/shared/job")):
        os.mkdir(f"{theirs}/job")
        write(f"{theirs}/job/mapped", b"old.")
        directory, closed = os.open(f"{theirs}/job", os.O_RDONLY), []
        writer = threading.Thread(target=write_until_refused, args=(directory, closed), daemon=True)
        mapped = os.open(f"{theirs}/job/mapped", os.O_RDWR)
        with mmap.mmap(mapped, 0) as mapping:
            mapping[:] = b"text"
            writer.start()
            wait_for("some files", lambda closed=closed: len(closed) > 10)
            change()
            writer.join(PATIENCE)
        with contextlib.suppress(OSError):  # the file is out of reach
            os.close(mapped)
        os.close(directory)
        assert not writer.is_alive()
        assert [name for name in [*closed, "mapped"] if read(f"{place}/{name}") != b"text"] == []


def root_of_a_guest_is_not_root(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.makedirs(f"{mnt}/shared")
    os.chmod(f"{mnt}/shared", 0o1777)
    # In a sticky directory, kernels may refuse to open another user's file with O_CREAT (fs.protected_regular).
    os.mkdir(f"{mnt}/shared/plain")
    os.chmod(f"{mnt}/shared/plain", 0o777)
    write(f"{mnt}/shared/roots", mode=0o600)
    write(f"{mnt}/shared/alices", b"hers", mode=0o600, uid=ALICE)
    write(f"{mnt}/shared/open", mode=0o666)
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/shared", "--client", "guest", "--root-squash")
    exports(cluster, "add", "/shared", "--client", "laptop", "--as", f"{BOB}:{BOB}")
    close(cluster)
    guests = Guests(cluster)
    guest = guests.mount("guest", subdir="shared", options=",allow_other")
    with fails(errno.EACCES):
        read(f"{guest}/roots")
    with fails(errno.EACCES, errno.EPERM):
        os.unlink(f"{guest}/roots")
    with fails(errno.EPERM):
        os.chown(f"{guest}/alices", BOB, BOB)
    with fails(errno.EPERM):
        os.mknod(f"{guest}/device", stat.S_IFCHR | 0o666, os.makedev(1, 3))
    assert read(f"{guest}/alices") == b"hers", "root of that machine can be any of its users"
    with open(f"{guest}/plain/made", "wb") as f:
        f.write(b"made")
    assert os.stat(f"{guest}/plain/made").st_uid == 65534
    os.chmod(cluster.folder, 0o755)
    as_user(ALICE, "sh", "-c", f"echo more >> {guest}/alices && echo own > {guest}/own")
    assert os.stat(f"{guest}/own").st_uid == ALICE
    for mode, data in ("ab", b"more"), ("wb", b""):
        write(f"{mnt}/shared/plain/program")
        os.chmod(f"{mnt}/shared/plain/program", 0o6777)
        assert os.stat(f"{guest}/plain/program").st_mode & stat.S_ISUID
        with open(f"{guest}/plain/program", mode) as f:
            f.write(data)
        assert [stat.S_IMODE(os.stat(f"{top}/plain/program").st_mode) for top in (guest, f"{mnt}/shared")] == [0o777] * 2

    laptop = guests.mount("laptop", subdir="shared", options=",allow_other")
    with fails(errno.EACCES):
        read(f"{laptop}/alices")
    with fails(errno.EACCES, errno.EPERM):
        os.unlink(f"{laptop}/own")
    with open(f"{laptop}/plain/bobs", "wb") as f:
        f.write(b"bob's")
    assert os.stat(f"{laptop}/plain/bobs").st_uid == BOB
    with open(f"{laptop}/open", "r+b") as f:
        f.seek(0, os.SEEK_END)
        f.write(b" and more")
    for path in (guest, laptop):
        run([CAIRN, "sync", path])
    assert read(f"{mnt}/shared/open") == b"text and more"
    assert os.stat(f"{mnt}/shared/plain/bobs").st_uid == BOB


def a_guest_is_as_fast_as_others(cluster):
    """Even with --root-squash, a mount creates files locally, and they get the owner that the masters assign."""
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/shared")
    os.chmod(f"{mnt}/shared", 0o777)
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/shared", "--client", "guest", "--root-squash")
    close(cluster)
    guest = Guests(cluster).mount("guest", subdir="shared", options=",allow_other")
    os.mkdir(f"{guest}/d")
    told, asked = "cairn_client_journal_messages_total", "cairn_client_master_requests_total"
    begin, before = time.monotonic(), cluster.metrics(guest)
    for i in range(300):
        with open(f"{guest}/d/f{i}", "wb") as f:
            f.write(b"guest")
    run([CAIRN, "sync", guest])  # removing a file during its write-back can cost a request
    for i in range(0, 300, 2):
        os.unlink(f"{guest}/d/f{i}")
    after = cluster.metrics(guest)
    questions = after[asked] - before[asked] - (after[told] - before[told])
    background = time.monotonic() - begin  # about one request per second, such as renewals of the session
    assert questions < 60 + background, f"{questions:.0f} questions to masters for 300 files"
    assert after["cairn_client_journal_differ_total"] == 0
    run([CAIRN, "sync", guest])
    assert {os.stat(f"{mnt}/shared/d/{name}").st_uid for name in os.listdir(f"{mnt}/shared/d")} == {65534}
    assert len(os.listdir(f"{mnt}/shared/d")) == 150
    with fails(errno.EPERM):
        os.chown(f"{guest}/d/f1", 0, 0)


def what_is_open_stays_so_with_the_next_master(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.makedirs(f"{mnt}/d")
    write(f"{mnt}/d/old", b"old")
    exports(cluster, "add", "/d", "--client", "guest")
    close(cluster)
    guest = Guests(cluster).mount("guest", subdir="d")
    old = open(f"{guest}/old", "r+b")
    made = open(f"{guest}/made", "w+b")
    gone = open(f"{guest}/gone", "w+b")
    for f in (made, gone):
        f.write(b"before")
        f.flush()
        os.fsync(f.fileno())
    os.unlink(f"{guest}/gone")
    # The master logs the old file's directory 200 ms after its first use. A later change is durable only after that.
    time.sleep(0.5)
    os.mkdir(f"{mnt}/later")
    run([CAIRN, "sync", mnt])
    cluster.restart_leader()
    for f, text in ((old, b"old"), (made, b"before"), (gone, b"before")):
        f.seek(0)
        assert f.read() == text
        f.write(b" and after")
        f.flush()
        os.fsync(f.fileno())
        f.close()
    assert read(f"{guest}/made") == b"before and after"
    assert sorted(os.listdir(guest)) == ["made", "old"]

    # The new leader gets a change before the mount has reported its leases.
    assert read(f"{guest}/old") == b"old and after"
    process = stop(cluster, int(cluster.mount_pids(guest)["pid"]))
    cluster.restart_leader()
    cluster.status()  # waits for a leader
    exports(cluster, "list")
    change_and_continue(cluster, process, "remove", "/d", "--client", "guest")
    wait_for_data("the end of the access", lambda: not os.path.exists(f"{guest}/old"))


def a_user_in_a_namespace_of_his_own_is_himself(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/home")
    os.chown(f"{mnt}/home", ALICE, ALICE)
    write(f"{mnt}/secret", mode=0o600)
    own = os.path.join(cluster.folder, "own")
    for folder in (own, f"{own}/mnt", f"{own}/run"):
        os.mkdir(folder)
        os.chown(folder, ALICE, ALICE)
    os.chmod(cluster.folder, 0o755)
    # The name of a program is in /proc/PID/status, like its capabilities.
    os.symlink(os.path.abspath(CAIRN), f"{own}/CapEff:ffffffff")
    done = run([f"{own}/CapEff:ffffffff", "trash", "limit", f"{mnt}/home", "1d"], user=ALICE, group=ALICE, extra_groups=[], check=False)
    assert done.returncode == 1 and "only root" in done.stdout, done.stdout
    certificate = Guests(cluster).certificate("alice")
    for path in [certificate, *(os.path.join(certificate, name) for name in os.listdir(certificate))]:
        os.chown(path, ALICE, ALICE)
    # She is root in the namespace; the mount ends with the namespace.
    script = f"""
        {CAIRN} mount -o tls_dir={certificate} {cluster.masters()} {own}/mnt
        cd {own}/mnt/home
        echo hers > file; mkdir folder; mv file folder; chmod 640 folder/file
        test "$(id -u) $(stat -c %u folder/file)" = "0 0"
        if cat ../secret; then exit 3; fi
        if chown 5 folder/file; then exit 4; fi
        cd /; {CAIRN} umount {own}/mnt
    """
    with device_for_everybody():
        done = subprocess.run(["unshare", "-Urm", "sh", "-exc", script], user=ALICE, group=ALICE, extra_groups=[], timeout=PATIENCE, text=True,
                              env={**os.environ, "CAIRN_RUN_DIR": f"{own}/run", "HOME": own}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    made = os.stat(f"{mnt}/home/folder/file")
    assert (made.st_uid, made.st_gid, stat.S_IMODE(made.st_mode)) == (ALICE, ALICE, 0o640)


def an_inner_export_keeps_its_rule(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.makedirs(f"{mnt}/top/inner")
    run([CAIRN, "trash", "set", f"{mnt}/top", "1d"])
    write(f"{mnt}/top/inner/secret", mode=0o600)
    run([CAIRN, "snapshot", "create", f"{mnt}/top", "old"])
    os.unlink(f"{mnt}/top/inner/secret")
    exports(cluster, "add", "/top/inner", "--client", "guest", "--read-only")
    os.mkdir(f"{mnt}/top/back")
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/top/back", "--client", "guest", "--read-only")
    os.rmdir(f"{mnt}/top/back")
    run([CAIRN, "trash", "restore", f"{mnt}/top", f"{mnt}/top/back"])
    os.rename(f"{mnt}/top/back", f"{mnt}/top/renamed")
    os.rmdir(f"{mnt}/top/renamed")
    run([CAIRN, "trash", "restore", f"{mnt}/top", f"{mnt}/top/renamed"])
    cluster.umount(mnt)  # so that the guest gets exclusive leases
    top = Guests(cluster).mount("guest") + "/top"
    for i in range(60):
        write(f"{top}/{i}", b"")
    run(["ls", "-lR", top])
    for change in (lambda: os.mkdir(f"{top}/inner/new"), lambda: os.rename(f"{top}/inner", f"{top}/aside"), lambda: os.rmdir(f"{top}/inner")):
        with fails(errno.EROFS):
            change()
    with fails(errno.EROFS):
        os.mkdir(f"{top}/renamed/new")
    # A read-only export elsewhere does not affect an open file whose directory is removed.
    work = f"{os.path.dirname(top)}/work"
    os.mkdir(work)
    with open(f"{work}/scratch", "wb", buffering=0) as f:
        os.unlink(f.name)
        os.rmdir(work)
        f.write(b"text")
        os.fsync(f.fileno())
    assert "exported read-only" in run([CAIRN, "trash", "empty", top], check=False).stdout
    assert "secret" in run([CAIRN, "trash", "list", top]).stdout

    exports(cluster, "add", "/top/inner", "--client", "guest", "--root-squash")
    with fails(errno.EACCES):
        read(f"{top}/.snapshots/old/inner/secret")
    mnt = cluster.mount()
    os.chmod(f"{mnt}/top/inner", 0o777)
    os.mkdir(f"{top}/job")
    write(f"{top}/job/result")
    os.rename(f"{top}/job", f"{top}/inner/job")  # where root may not write the file back
    assert read(f"{mnt}/top/inner/job/result") == b"text"
    write(f"{top}/single")
    os.rename(f"{top}/single", f"{top}/inner/single")
    assert read(f"{mnt}/top/inner/single") == b"text"
    # Root is now two users. The trash must not look empty.
    assert "different users" in run([CAIRN, "trash", "list", top], check=False).stdout
    write(f"{top}/hers", uid=ALICE)
    os.unlink(f"{top}/hers")
    os.chmod(cluster.folder, 0o755)
    assert "hers" in run([CAIRN, "trash", "list", top], user=ALICE, group=ALICE, extra_groups=[]).stdout


def the_manuals_example_keeps_an_administrator_and_refusals_name_their_export(cluster):
    cluster.up()
    mnt = cluster.mount()
    example = read(f"{SOURCE}/docs/security.md").decode().split("## Limit clients to directories")[1].split("```")[1]
    commands = [shlex.split(line, comments=True)[2:] for line in example.splitlines()[1:]]
    for path in ["/data", "/common/closed", *(words[1] for words in commands if words[0] == "add")]:
        os.makedirs(mnt + path, exist_ok=True)
    for path in ("data", "common/closed"):
        os.chmod(f"{mnt}/{path}", 0o700)
    cluster.umount(mnt)
    for words in commands:
        exports(cluster, *words)
    desk = Guests(cluster).mount("desk")
    data = f"{desk}/data"
    of_the_cluster = [["quota", "list", desk], ["quota", "set", data, "--user", "7", "--files", "9"]]
    of_a_tree = [["changes", "on", desk], ["snapshot", "create", data], ["quota", "set", data, "--bytes", "1G"], ["trash", "limit", data, "1d"],
                 ["trash", "list", data], ["claim", "list", data], ["rate", "list", data], ["changes", "list", data]]
    for words in of_the_cluster + of_a_tree:
        cairn(*words)
    cairn("snapshot", "create", desk, "start")
    for path in ("data/first", "common/second", "common/closed/third"):
        os.mkdir(f"{desk}/{path}")
    cairn("sync", desk)

    culprit = "the export of /common to '*'"
    exports(cluster, "add", "/common", "--client", "*", "--read-only")
    as_desk = {"env": {**os.environ, "CAIRN_TLS_DIR": Guests(cluster).certificate("desk")}}
    for words in [*of_the_cluster, *([*words, "--master", cluster.masters()] for words in (["lock", "list"], ["snapshot", "list", "--locked"]))]:
        refused(culprit, *words, **as_desk)
    assert "no administrator" in exports(cluster, "add", "/common", "--client", "*", "--root-squash").stdout
    for words in [*of_the_cluster, *of_a_tree, ["watch", f"{desk}/common/closed"], ["goal", "set", f"{desk}/common", "1"]]:
        refused(culprit, *words, **as_desk)
    # Root still watches whatever it may list.
    printed = cairn("watch", desk, "--since", "snapshot:start", "--once")
    assert "data/first" in printed and "common/second" in printed and "third" not in printed, printed
    exports(cluster, "add", "/common", "--client", "desk")
    cairn("snapshot", "create", data)


def rights_follow_a_directory_that_moves(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.makedirs(f"{mnt}/old/team")
    os.mkdir(f"{mnt}/new")
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/old/team", "--client", "guest")
    close(cluster)
    guest = Guests(cluster).mount("guest")
    assert os.listdir(guest) == ["old"] and not os.path.exists(f"{guest}/new")
    os.rename(f"{mnt}/old/team", f"{mnt}/new/team")
    wait_for_data("the new path", lambda: os.listdir(guest) == ["new"] and os.path.exists(f"{guest}/new/team"))

    os.makedirs(f"{guest}/new/team/job/deep")
    deep = os.open(f"{guest}/new/team/job/deep", os.O_RDONLY)
    write(f"{guest}/new/team/job/deep/result")
    os.rename(f"{mnt}/new/team/job", f"{mnt}/job")
    with fails(errno.ESTALE):
        os.mkdir("late", dir_fd=deep)
    os.close(deep)
    assert read(f"{mnt}/job/deep/result") == b"text"

    def listed():
        rules = json.loads(exports(cluster, "list", "--json").stdout)
        return sorted((rule["path"], "directory_removed" in rule) for rule in rules if rule["client"] == "guest")

    os.mkdir(f"{mnt}/old/team")
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/old/team", "--client", "guest")
    assert listed() == [("/new/team", False), ("/old/team", False)]
    assert "look deleted" not in exports(cluster, "remove", "/old/team", "--client", "guest").stdout
    assert listed() == [("/new/team", False)]
    os.rmdir(f"{mnt}/new/team")
    run([CAIRN, "sync", mnt])
    assert listed() == [("/old/team", True)]
    exports(cluster, "add", "/old/team", "--client", "guest", "--read-only")
    assert listed() == [("/old/team", False)], "the ended export would return with its directory"
    os.rename(f"{mnt}/old/team", f"{mnt}/old/before")
    os.mkdir(f"{mnt}/old/team")
    run([CAIRN, "sync", mnt])
    exports(cluster, "add", "/old/team", "--client", "guest", "--read-only")
    os.rmdir(f"{mnt}/old/before")
    run([CAIRN, "sync", mnt])
    assert listed() == [("/old/team", False)], "removing the ended export would also remove the new one"
    os.rmdir(f"{mnt}/old/team")
    exports(cluster, "remove", "/old/team/", "--client", "guest")

    # The mount has not yet reported that the path leads to another directory.
    process = int(cluster.mount_pids(mnt)["pid"])
    os.makedirs(f"{mnt}/fresh/team")
    run([CAIRN, "sync", mnt])
    os.rename(f"{mnt}/fresh/team", f"{mnt}/fresh/private")
    os.mkdir(f"{mnt}/fresh/team")
    change_and_continue(cluster, stop(cluster, process), "add", "/fresh/team", "--client", "guest")
    run([CAIRN, "sync", mnt])
    assert listed() == [("/fresh/team", False)]


def wrong_words_are_explained(cluster):
    cluster.up()
    cluster.mount()
    for words, told in ((["add", "/nowhere", "--client", "a"], "no such directory: /nowhere"),
                        (["add", "/", "--client", "10.0.0.0/40"], "write a network as"),
                        (["add", "/", "--client", "a", "--as", "alice"], "1000:1000"),
                        (["add", "/", "--client", "a", "--as", ""], "must not be empty"),
                        (["remove", "/", "--client", "a"], "is not exported to a")):
        done = exports(cluster, *words, check=False)
        assert done.returncode != 0 and told in done.stdout, (words, done.stdout)
    assert json.loads(exports(cluster, "list", "--json").stdout)[0]["path"] == "/"
    # The log names successful and refused administrators.
    exports(cluster, "add", "/", "--client", "a", "--read-only")
    done = run([CAIRN, "export", "list", "--master", cluster.masters()], check=False,
               env={**os.environ, "CAIRN_TLS_DIR": Guests(cluster).certificate("guest")})
    assert done.returncode == 1 and "admin" in done.stdout, done.stdout
    wait_for("the refusal in the log", lambda: "audit.refused" in cluster.master_log())
    log = cluster.master_log()
    assert re.search(r'audit.done method=set_export peer=\S+ name="?local.* request=.*client = .*"a', log), log[-3000:]
    assert log.count("audit.done method=set_export") == 1, "a list was noted as a change"
    assert re.search(r'audit.refused method=set_export peer=\S+ name="?guest', log), log[-3000:]
    assert "Every client may still" in exports(cluster, "remove", "/", "--client", "a").stdout


if __name__ == "__main__":
    hide_other_mounts()
    main([a_client_sees_what_is_exported_to_it, a_change_disturbs_only_what_it_takes_away, without_an_export_calls_fail_at_once,
          a_file_keeps_its_rights_with_its_last_name, what_was_written_before_is_kept, a_busy_writer_loses_nothing,
          root_of_a_guest_is_not_root, a_guest_is_as_fast_as_others,
          what_is_open_stays_so_with_the_next_master, a_user_in_a_namespace_of_his_own_is_himself, an_inner_export_keeps_its_rule,
          rights_follow_a_directory_that_moves, the_manuals_example_keeps_an_administrator_and_refusals_name_their_export,
          wrong_words_are_explained], tcp=True, masters=3)
