"""Names that a mount creates locally, in a directory that it holds exclusively: all other mounts see them
immediately. A killed mount may lose its last changes, but none before them, and nothing that was synced."""

import concurrent.futures
import contextlib
import errno
import os
import signal
import subprocess
import sys
import tempfile
import threading

from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for, wait_for_data

WRITER = "import os, sys; os.write(os.open(sys.argv[1], os.O_WRONLY), b'data'); print(flush=True); sys.stdin.read()"


def tree(root):
    """{path: (kind, mode, size or target)} of everything below `root`."""
    found = {}
    for folder, folders, files in os.walk(root):
        for name in folders + files:
            path = os.path.join(folder, name)
            seen = os.lstat(path)
            what = os.readlink(path) if os.path.islink(path) else seen.st_nlink if os.path.isdir(path) else seen.st_size
            found[os.path.relpath(path, root)] = (oct(seen.st_mode), seen.st_uid, what)
    return found


def make_much(root):
    """All kinds of changes of names, in directories that no other mount has read."""
    os.mkdir(root)
    for i in range(40):
        folder = f"{root}/d{i}"
        os.mkdir(folder, 0o750)
        for j in range(10):
            with open(f"{folder}/f{j}", "w") as f:
                f.write("x" * j)
            os.chmod(f"{folder}/f{j}", 0o600 + j % 8)
        os.rename(f"{folder}/f0", f"{folder}/zero")
        os.replace(f"{folder}/f1", f"{folder}/f2")
        os.link(f"{folder}/f3", f"{folder}/three")
        os.symlink("f4", f"{folder}/four")
        os.unlink(f"{folder}/f5")
        os.mkdir(f"{folder}/gone")
        os.rmdir(f"{folder}/gone")
        os.chown(f"{folder}/f6", 1234, 1234)
        os.utime(f"{folder}/f7", (1, 2))
        os.rename(f"{folder}/f8", f"{root}/d{i // 2}/from{i}")


def other_mounts_see_it_at_once(cluster):
    cluster.up()
    here, there = cluster.mount("here"), cluster.mount("there")
    make_much(f"{here}/tree")
    assert tree(f"{there}/tree") == tree(f"{here}/tree")
    for i in range(60):  # alternately: each mount reads right after the other's change
        writer, reader = (here, there) if i % 2 else (there, here)
        os.mkdir(f"{writer}/tree/turn{i}")
        os.rename(f"{writer}/tree/turn{i}", f"{writer}/tree/turned{i}")
        assert not os.path.exists(f"{reader}/tree/turn{i}") and os.path.isdir(f"{reader}/tree/turned{i}"), i
        with open(f"{writer}/tree/turned{i}/file", "w") as f:
            f.write(str(i))
        os.chmod(f"{writer}/tree/turned{i}/file", 0o640)
        assert oct(os.stat(f"{reader}/tree/turned{i}/file").st_mode) == "0o100640", i
        with open(f"{reader}/tree/turned{i}/file") as f:
            assert f.read() == str(i)


def mount_to_kill(cluster, name):
    """Mounts the cluster, and creates a directory with the same name. Returns it, and the mount's process."""
    mount = cluster.mount(name, "norestart")
    os.mkdir(f"{mount}/{name}")
    return f"{mount}/{name}", int(cluster.mount_pids(mount)["pid"])


def a_killed_mount_loses_only_the_end(cluster):
    """Creates files one after the other, syncs some of them, and kills the mount in the middle."""
    cluster.up()
    other = cluster.mount("other")
    for life in range(4):
        root, pid = mount_to_kill(cluster, f"life{life}")
        made, synced = [], []

        def work(root=root, made=made, synced=synced):
            try:
                for i in range(1_000_000):
                    os.mkdir(f"{root}/{i:06}")
                    made.append(i)
                    if i % 50 == 49:
                        fd = os.open(f"{root}/{i:06}", os.O_RDONLY)
                        os.fsync(fd)
                        os.close(fd)
                        synced.append(i)
            except OSError:
                pass  # the mount is gone

        worker = threading.Thread(target=work)
        worker.start()
        wait_for("some hundred directories", lambda made=made: len(made) > 300 * (life + 1))
        os.kill(pid, signal.SIGKILL)
        wait_ended("the mount", pid)
        worker.join(PATIENCE)
        assert not worker.is_alive(), "a change hangs on a mount that is gone"
        wait_for_data("the dead mount's names", lambda life=life: os.path.isdir(f"{other}/life{life}"))
        left = sorted(int(name) for name in os.listdir(f"{other}/life{life}"))
        assert left == list(range(len(left))), f"something in the middle is missing: {left[-5:]}"
        assert len(left) > (synced or [-1])[-1], f"{len(left)} left, {synced[-1]} was synced"
        print(f"killed after {len(made)} directories: {len(left)} are left", flush=True)


def a_new_name_of_what_was_synced_is_on_disk(cluster):
    """write, fsync, rename: like editors and databases, without a sync of the directory."""
    cluster.up()
    other = cluster.mount("other")
    for life in range(5):
        root, pid = mount_to_kill(cluster, f"careful{life}")
        with open(f"{root}/new", "w") as f:
            f.write("whole")
            f.flush()
            os.fsync(f.fileno())
        os.rename(f"{root}/new", f"{root}/document")
        os.kill(pid, signal.SIGKILL)
        wait_ended("the mount", pid)
        wait_for_data("the document", lambda life=life: os.path.exists(f"{other}/careful{life}/document"))
        with open(f"{other}/careful{life}/document") as f:
            assert f.read() == "whole"


def a_restart_of_the_master_loses_nothing(cluster):
    cluster.up()
    here, there = cluster.mount("here"), cluster.mount("there")
    root = f"{here}/restarts"
    os.mkdir(root)

    def make(life, numbers):
        for number in numbers:
            os.mkdir(f"{root}/{life}-{number}")

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        for life in range(3):
            make(life, range(300))
            run([CAIRN, "sync", here])
            cluster.kill_masters()
            make(life, [300])  # it needs no master
            # Once a change has been unreported for a second, later ones wait for a master.
            making = thread.submit(make, life, range(301, 350))
            concurrent.futures.wait([making], timeout=1)
            cluster.up()
            making.result()
    assert len(os.listdir(f"{there}/restarts")) == 1050
    assert len(os.listdir(root)) == 1050


def a_log_outlives_its_mount(cluster):
    """Each line is synced, mostly without a request to the master. The mount is killed, and another one reads the
    log."""
    cluster.up()
    other = cluster.mount("other")
    for life in range(5):
        root, pid = mount_to_kill(cluster, f"log{life}")
        lines = []

        def work(root=root, lines=lines):
            with contextlib.suppress(OSError), open(f"{root}/log", "ab", buffering=0) as log:  # until the mount is gone
                while True:
                    log.write(f"line {len(lines):08}\n".encode())
                    (os.fsync if len(lines) % 2 else os.fdatasync)(log.fileno())
                    lines.append(1)

        worker = threading.Thread(target=work)
        worker.start()
        wait_for("some hundred lines", lambda lines=lines: len(lines) > 200 + 70 * life)
        os.kill(pid, signal.SIGKILL)
        wait_ended("the mount", pid)
        worker.join(PATIENCE)
        with open(f"{other}/log{life}/log") as log:
            read = log.read().splitlines()
        assert len(read) >= len(lines), f"{len(lines)} were synced, {len(read)} were read"
        assert read[:len(lines)] == [f"line {i:08}" for i in range(len(lines))]


def flags_of(path):
    return run(["lsattr", "-d", path]).stdout.split()[0].replace("-", "")


def chattr_has_names_and_data_on_disk_at_once(cluster):
    """Changes in a directory with S or D, and writes to a file with S, survive the mount without a sync."""
    cluster.up()
    other = cluster.mount("other")
    for letters in ("S", "D"):
        root, pid = mount_to_kill(cluster, f"chattr{letters}")
        os.mkdir(f"{root}/plain")
        run(["chattr", f"+{letters}", root])
        assert flags_of(root) == letters
        refused = run(["env", "LC_ALL=C", "chattr", "+i", root], check=False)
        assert refused.returncode != 0 and "Operation not supported" in refused.stdout and flags_of(root) == letters
        os.mkdir(f"{root}/below")
        assert flags_of(f"{root}/below") == letters and flags_of(f"{root}/plain") == ""
        for i in range(100):
            with open(f"{root}/below/{i}", "wb", buffering=0) as f:
                f.write(b"all of it")
            os.rename(f"{root}/below/{i}", f"{root}/below/{i}.done")
        assert flags_of(f"{root}/below/0.done") == letters.replace("D", "")
        os.kill(pid, signal.SIGKILL)
        wait_ended("the mount", pid)
        left = f"{other}/chattr{letters}/below"
        assert sorted(os.listdir(left)) == sorted(f"{i}.done" for i in range(100))
        if letters == "S":
            assert all(os.path.getsize(f"{left}/{i}.done") == 9 for i in range(100))
        run(["chattr", f"-{letters}", left])
        assert flags_of(left) == ""


def the_original_of_a_lost_copy_stays(cluster):
    """The removals wait for their paths until the session is replaced, so they reach the mount in the new one."""
    cluster.configure({"master": {"cluster": {"session_time": '"2 s"'}}})
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    for name in ("removed", "renamed", "copy"):
        os.mknod(f"{mnt}/{name}")
    run([CAIRN, "sync", mnt])
    servers = [name for name in cluster.programs() if name.startswith("chunkserver")]
    for name in servers:
        cluster.signal(name, signal.SIGSTOP)
    # This process must not have the file open: its children would wait for the stopped mount when they close it.
    writer = subprocess.Popen([sys.executable, "-c", WRITER, f"{mnt}/copy"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    writer.stdout.readline()
    pid = int(cluster.mount_pids(mnt)["pid"])
    cluster.stopped.add(pid)
    os.kill(pid, signal.SIGSTOP)
    for name in servers:
        cluster.signal(name, signal.SIGCONT)
    os.stat(f"{other}/copy")  # ends the session
    cluster.signal_masters(signal.SIGSTOP)
    os.kill(pid, signal.SIGCONT)
    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        calls = [threads.submit(os.unlink, f"{mnt}/removed"), threads.submit(os.rename, f"{mnt}/renamed", f"{mnt}/done")]
        wait_for("the calls to arrive", lambda: cluster.metrics(mnt)["cairn_fuse_requests_waiting"] >= len(calls))
        cluster.signal_masters(signal.SIGCONT)
    writer.communicate()
    assert [call.exception() and call.exception().errno for call in calls] == [errno.EIO, errno.EIO]
    assert sorted(name for name in os.listdir(mnt) if not name.startswith((".recovered-", ".incomplete-"))) == ["copy", "removed", "renamed"]


def mv_keeps_its_source_if_copies_are_lost(cluster):
    cluster.configure({"master": {"cluster": {"session_time": '"2 s"'}}})
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    pid = int(cluster.mount_pids(mnt)["pid"])
    source, names = f"{mnt}-source", [f"{i:0250}" for i in range(400)]  # a pipe cannot hold half of these names
    os.mkdir(source)
    for name in names:
        with open(f"{source}/{name}", "w") as f:
            f.write("data")
    with subprocess.Popen(["mv", "-v", source, f"{mnt}/moved"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as mv:
        for _ in range(100):
            mv.stdout.readline()
        os.kill(pid, signal.SIGSTOP)
        try:
            run(["ls", "-lR", other])  # ends the session
        finally:
            os.kill(pid, signal.SIGCONT)
        mv.communicate(timeout=PATIENCE)
    complete = source if mv.returncode else f"{mnt}/moved"
    assert [os.path.getsize(f"{complete}/{name}") for name in names] == [4] * len(names)


def a_command_leaves_a_loss_to_the_next_fsync(cluster):
    cluster.configure({"master": {"cluster": {"session_time": '"2 s"'}}})
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    pid = int(cluster.mount_pids(mnt)["pid"])

    def lose_a_name():
        directory = tempfile.mkdtemp(dir=mnt)
        run(["sync", directory])
        os.mkdir(f"{directory}/lost")
        os.kill(pid, signal.SIGSTOP)
        try:
            os.listdir(f"{other}/{os.path.basename(directory)}")  # ends the session
        finally:
            os.kill(pid, signal.SIGCONT)
        os.statvfs(mnt)  # waits for the next session
        return "lost" not in os.listdir(directory) and directory

    directory = wait_for("a lost name", lose_a_name)
    run([CAIRN, "goal", "get", directory])
    assert "Input/output error" in run(["setsid", "--wait", "sync", directory], check=False).stdout


if __name__ == "__main__":
    main([other_mounts_see_it_at_once, a_killed_mount_loses_only_the_end, a_new_name_of_what_was_synced_is_on_disk,
          a_restart_of_the_master_loses_nothing, a_log_outlives_its_mount,
          chattr_has_names_and_data_on_disk_at_once, the_original_of_a_lost_copy_stays, mv_keeps_its_source_if_copies_are_lost,
          a_command_leaves_a_loss_to_the_next_fsync], masters=3)
