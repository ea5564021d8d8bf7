"""inotify events for the changes of another mount (`-o inotify`). CAIRN_KILLS sets the number of kills and remounts."""

import contextlib
import ctypes
import fcntl
import os
import random
import select
import shutil
import signal
import struct
import subprocess
import threading

from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for
from support.inotify import Watcher
from support.restarts import LONG_SESSIONS, Mount
from support.tree_tools import assert_consistent, attempt, cairn, read, refused, repeating, start, tmpfs_on, write

AT_FDCWD, RENAME_EXCHANGE = -100, 2
BEFORE = "mkdir d d/e empty; echo 1 > f; echo 1 > g; echo 1 > d/x; ln g g2; echo 1 > run; chmod +x run"
WATCHED = (".", "f", "g", "d", "d/e", "d/x", "empty", "run")
CHANGES = ["echo 1 > new", "echo 2 >> f", "echo 2 > f", "truncate -s 0 f", "chmod 600 f", "chmod 700 d", "rm f", "rm g2", "mv f h", "mv f d/f",
           "mv f d/x", "echo 2 > tmp; mv tmp f", "ln f h", "ln -s f link", "mkfifo pipe", "mkdir new", "rmdir empty", "mv d d2", "mv d/e e",
           "mv -T d empty", "rm -r d", "rm f; echo 2 > f", "mkdir new; rmdir new", "mv f h; mv h i", "echo 2 > run"]


def start_pair(cluster, options="inotify"):
    """Returns the path of the writer's mount, and the watcher's Mount."""
    cluster.configure(LONG_SESSIONS)
    writer, = start(cluster)
    cairn("changes", "on", writer)
    return writer, Mount(cluster, "watcher", options)


def events_until_marker(cluster, mount, watcher, writer, name="marker"):
    """The events of a new watch may follow the marker's."""
    cairn("sync", writer)
    os.mkdir(f"{writer}/{name}")
    events = watcher.until(("create", name), PATIENCE)
    wait_for("the replays", lambda: cluster.metrics(mount.path)["cairn_mount_replays_waiting"] == 0)
    return [event for event in events + watcher.read() if event[1] != name]


def helpers_of(mount):
    found = run(["pgrep", "-P", str(mount.process())], check=False).stdout
    return [int(pid) for pid in found.split()]


@contextlib.contextmanager
def events_held_back(mount):
    """So that programs find the new names first. The mount must have raised an event before."""
    helpers = helpers_of(mount)
    for pid in helpers:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in helpers:
            os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def running(*command, **kwargs):
    with subprocess.Popen(command, **kwargs) as process:
        try:
            yield process
        finally:
            process.terminate()


def events_are_those_of_local_changes(cluster):
    writer, mount = start_pair(cluster)
    heard = {}
    for where, top in (("local", mount.path), ("foreign", writer)):
        cases = [f"{where}{number}" for number in range(len(CHANGES))]
        run(["sh", "-ec", "\n".join(f"mkdir {case}; cd {case}; {BEFORE}; cd .." for case in cases)], cwd=top)
        with Watcher(mount.path, ".") as watcher:
            events_until_marker(cluster, mount, watcher, writer, f"{where}-before")
            for path in (f"{case}/{path}" for case in cases for path in WATCHED):
                watcher.add(path)
            run(["sh", "-ec", "\n".join(f"cd {case}; {change}; cd .." for case, change in zip(cases, CHANGES))], cwd=top)
            events = events_until_marker(cluster, mount, watcher, writer, f"{where}-after")
        heard[where] = [{(word, path.replace(f"{case}/", "")) for word, path in events if f"{case}/" in path} for case in cases]
    same = 0
    for change, local, foreign in zip(CHANGES, heard["local"], heard["foreign"]):
        same += local == foreign
        if local != foreign:
            print(f"        {change}: lacks {sorted(local - foreign)}, adds {sorted(foreign - local)}")
        assert {path for _, path in local} <= {path for _, path in foreign}, change
    assert same >= 15, same
    assert run(["diff", "-r", "--no-dereference", "-x", "pipe", *(f"{writer}/{where}7" for where in heard)]).stdout == ""


def programs_keep_their_names_and_mounts(cluster):
    writer, mount = start_pair(cluster)
    with Watcher(mount.path, ".") as watcher, contextlib.ExitStack() as stack:
        run(["sh", "-ec", "mkdir -p d/inner; echo old > f; cp /bin/sleep run"], cwd=writer)
        opened = stack.enter_context(open(f"{mount.path}/f", "ab", buffering=0))
        stack.enter_context(tmpfs_on(f"{mount.path}/d/inner"))
        watcher.add("d")
        write(f"{mount.path}/d/inner/kept")
        assert {"d", "f", "run"} <= {path for _, path in events_until_marker(cluster, mount, watcher, writer)}
        assert os.readlink(f"/proc/self/fd/{opened.fileno()}") == f"{mount.path}/f"

        for there, back in (("d", "e"), ("e", "d")):
            run(["sh", "-ec", f"touch {there}/x; mv {there} {back}; echo new >> f"], cwd=writer)
            events = events_until_marker(cluster, mount, watcher, writer, f"marker-{back}")
            assert {("move_self", "[d]"), ("attrib", "d/x"), ("attrib", "f")} <= set(events) and ("modify", "f") not in events, events
            assert os.path.exists(f"{mount.path}/{back}/inner/kept")
        opened.write(b"own\n")
        assert read(f"{writer}/f") == b"old\nnew\nnew\nown\n"

        os.mkdir(f"{writer}/other")
        assert not ctypes.CDLL(None).renameat2(AT_FDCWD, f"{writer}/d".encode(), AT_FDCWD, f"{writer}/other".encode(), RENAME_EXCHANGE)
        assert ("attrib", "d") in events_until_marker(cluster, mount, watcher, writer, "marker-exchange")
        assert f" {mount.path}/" in read("/proc/self/mountinfo").decode()
        stack.callback(run, ["umount", f"{mount.path}/other/inner"], check=False)

        watcher.add("run")
        with running(f"{mount.path}/run", "infinity"):
            run(["sh", "-c", "echo >> run"], cwd=writer)
            assert ("close_write", "run") not in events_until_marker(cluster, mount, watcher, writer, "marker-running")
            wait_for("the log", lambda: any("IN_CLOSE_WRITE" in line for line in mount.events("mount.inotify_attrib")))
        with repeating(lambda: run([f"{mount.path}/run", "0"])):  # fails with ETXTBSY if the replayer has it open
            wait_for("IN_CLOSE_WRITE", lambda: run(["sh", "-c", "echo >> run"], cwd=writer) and ("close_write", "run") in watcher.read(0.2))


def a_directory_that_was_found_first_gets_its_event(cluster):
    writer, mount = start_pair(cluster)
    os.makedirs(f"{writer}/staging/moved")
    bound = f"{cluster.folder}/bound"
    os.mkdir(bound)
    with Watcher(mount.path, ".") as watcher, contextlib.ExitStack() as stack:
        events_until_marker(cluster, mount, watcher, writer)
        run(["mount", "--bind", mount.path, bound])
        stack.callback(run, ["umount", "--lazy", bound])
        with contextlib.ExitStack() as users:
            with events_held_back(mount):
                run(["sh", "-ec", "mkdir -p listed covered/inner entered/inner opened run; cp /bin/sleep run; mv staging/moved ."], cwd=writer)
                run(["ls", "-l", mount.path])
                stack.enter_context(tmpfs_on(f"{mount.path}/covered/inner"))
                users.enter_context(running("sleep", "infinity", cwd=f"{mount.path}/entered/inner"))
                users.enter_context(running(f"{mount.path}/run/sleep", "infinity"))
                users.callback(os.close, os.open(f"{bound}/opened", os.O_PATH))
            events = set(events_until_marker(cluster, mount, watcher, writer, "in-use"))
            first = {("create", "listed"), ("create", "covered"), ("moved_to", "moved"), ("attrib", "entered"), ("attrib", "opened"), ("attrib", "run")}
            wait_for("the first events", lambda: events.update(watcher.read(0.1)) or first <= events)
            assert f" {mount.path}/covered/inner " in read("/proc/self/mountinfo").decode()
            wait_for("the log", lambda: any('"./entered"' in line for line in mount.events("mount.inotify_attrib")))
            stack.enter_context(Watcher(mount.path, "entered"))  # this watch does not serve the first watcher
            mount.remount()
            events.update(events_until_marker(cluster, mount, watcher, writer, "remounted"))
            postponed = {("create", "entered"), ("create", "opened"), ("create", "run")}
            assert not postponed & events, events
            assert f" {mount.path}/covered/inner " in read("/proc/self/mountinfo").decode()
        wait_for("the postponed events", lambda: events.update(watcher.read(1)) or postponed <= events)
    assert not any(path.startswith(".cairn") for _, path in events), events


CHOKIDAR = """require("chokidar").watch(".").on("all", (event, path) => console.log(event, path)).on("ready", () => console.log("ready ."))"""


def files_in(top):
    return {os.path.relpath(f"{directory}/{name}", top) for directory, _, names in os.walk(top) for name in names}


def lsyncd_and_chokidar_miss_nothing(cluster):
    assert shutil.which("lsyncd"), "lsyncd is missing: deploy/install-deps.sh --test installs it"
    writer, mount = start_pair(cluster)
    run(["sh", "-ec", "mkdir -p site staging/album; echo 1 > site/index; echo 1 > site/old; echo 1 > staging/album/photo"], cwd=writer)
    site, copy, log = f"{mount.path}/site", f"{cluster.folder}/copy", f"{cluster.folder}/chokidar.out"

    def last_events():
        return {path: event for event, path in map(str.split, read(log).decode().splitlines())}

    def wait_for_both(what):
        wait_for(f"lsyncd's copy of {what}", lambda: run(["diff", "-r", f"{writer}/site", copy], check=False).returncode == 0)
        wait_for(f"chokidar's events of {what}",
                 lambda: {path for path, event in last_events().items() if event in ("add", "change")} == files_in(copy))

    with (open(log, "w") as output, running("lsyncd", "-nodaemon", "-log", "scarce", "-delay", "1", "-rsync", site, copy),
          running("node", "-e", CHOKIDAR, cwd=site, stdout=output, env={**os.environ, "NODE_PATH": "/usr/share/nodejs"})):
        wait_for("chokidar", lambda: "ready" in last_events().values())
        write(f"{writer}/site/first")
        wait_for_both("the first files")
        with events_held_back(mount):
            run(["sh", "-ec", "mkdir -p a/deep b; echo 1 > a/deep/upload; mv ../staging/album .; rm old"], cwd=f"{writer}/site")
            run(["ls", "-lR", site])
        wait_for_both("new directories")
        run(["sh", "-ec", "for d in a a/deep b album; do echo 1 > $d/later; done; echo 22 > tmp; mv tmp index"], cwd=f"{writer}/site")
        wait_for_both("later files")
        wait_for("chokidar's event of a replaced file", lambda: "change index" in read(log).decode())


class Churn(threading.Thread):
    """Changes a few names at random. `model` has the content of each."""

    def __init__(self, top):
        super().__init__()
        self.top, self.model, self.error, self.stopping = top, {}, None, threading.Event()

    def run(self):
        chooser = random.Random(1)
        try:
            for step in iter(lambda: self.stopping.wait(0.004) or chooser.getrandbits(30) + 2, True):
                name, other = chooser.sample("abcdef", 2)
                if name not in self.model:
                    self.model[name] = b"%d" % step
                    write(f"{self.top}/{name}", self.model[name])
                    continue
                assert read(f"{self.top}/{name}") == self.model[name]
                if step % 2:
                    os.rename(f"{self.top}/{name}", f"{self.top}/{other}")
                    self.model[other] = self.model[name]
                else:
                    os.unlink(f"{self.top}/{name}")
                del self.model[name]
        except (OSError, AssertionError) as error:
            self.error = error


def no_replay_reaches_the_tree_through_kills_and_remounts(cluster):
    writer, mount = start_pair(cluster)
    os.mkdir(f"{writer}/t")
    churn = Churn(f"{writer}/t")
    last = {}
    with Watcher(mount.path, "t") as watcher:
        def listen(seconds):
            events = watcher.read(seconds)
            last.update((path[2:], word not in ("delete", "moved_from")) for word, path in events if path.startswith("t/"))
            return events

        churn.start()
        try:
            for number in range(int(os.environ.get("CAIRN_KILLS", 12))):
                listen(0)
                wait_for("a replay", lambda: listen(1) or churn.error)
                if number % 12 == 10:
                    os.kill(helpers_of(mount)[-1], signal.SIGKILL)
                if number % 12 == 11:
                    name = wait_for("a leader", cluster.leader)
                    cluster.kill(name)
                    cluster.start(name)
                    wait_for("the next leader", cluster.leader)  # a remount waits only for seconds
                (mount.remount if number % 4 == 3 else mount.kill)()
        finally:
            churn.stopping.set()
            churn.join()
        assert not churn.error, churn.error
        wait_for("the last events", lambda: not listen(1) and {name for name in last if last[name]} == set(churn.model))
    for top in (writer, mount.path):
        assert {name: read(f"{top}/t/{name}") for name in os.listdir(f"{top}/t")} == churn.model
    assert "cairn-inotify" not in attempt("watch", writer, "--since", "1d", "--once").stdout
    mount.check_nothing_lost()
    assert_consistent(cluster)


def a_list_that_returns_repeats_no_events(cluster):
    writer, = start(cluster)
    cairn("changes", "on", writer)
    os.makedirs(f"{writer}/t/old")
    cairn("changes", "off", writer)
    mount = Mount(cluster, "watcher", "inotify,subdir=/t")
    with Watcher(mount.path, ".") as watcher:
        wait_for("the warning", lambda: mount.events("mount.no_inotify"))
        cairn("changes", "on", writer)
        assert ("create", "old") not in events_until_marker(cluster, mount, watcher, f"{writer}/t")


def drop_names(path):
    """As memory pressure does, but only for this mount: fspick and FSCONFIG_CMD_RECONFIGURE."""
    libc = ctypes.CDLL(None)
    picked = libc.syscall(433, AT_FDCWD, os.fsencode(path), 1)
    assert picked >= 0 and libc.syscall(431, picked, 7, None, None, 0) == 0
    os.close(picked)


def ask_for_path(directory):
    """Sends a ChangeListsRequest with `pathBelow` as a command (fs/fuse/tree_ioctl.h). Returns the text of its error."""
    change_lists, size, root = 38, 16_376, 1
    message = struct.pack("<II IHH 6Q", 0, 7, 0, 5, 1, 0, 0, 0, 0, root, 0)
    exchange = bytearray((struct.pack("<HHI", change_lists, 0, len(message)) + message).ljust(size, b"\0"))
    fd = os.open(directory, os.O_RDONLY)
    try:
        fcntl.ioctl(fd, 3 << 30 | size << 16 | ord("C") << 8 | 0xa1, exchange)
    finally:
        os.close(fd)
    return exchange[8:].decode(errors="replace")


def a_watch_needs_no_cached_parents_and_no_rights_of_root(cluster):
    writer, mount = start_pair(cluster)
    os.makedirs(f"{writer}/a/b/c")
    with Watcher(mount.path, "a/b/c") as watcher:
        os.mkdir(f"{writer}/a/b/c/first")
        watcher.until(("create", "a/b/c/first"), PATIENCE)
        wait_for("the replays", lambda: cluster.metrics(mount.path)["cairn_mount_replays_waiting"] == 0)
        drop_names(mount.path)
        os.mkdir(f"{writer}/a/b/c/second")
        os.rename(f"{writer}/a", f"{writer}/z")
        watcher.until(("create", "a/b/c/second"), PATIENCE)
        drop_names(mount.path)
        for state in ("off", "on"):
            cairn("changes", state, writer)
        watcher.until(("attrib", "[a/b/c]"), PATIENCE)

        os.mkdir(f"{writer}/public")
        os.chown(f"{writer}/z/b/c", 1000, 1000)
        os.chmod(f"{writer}/z/b/c", 0o700)
        cairn("export", "add", "/", "--client", "*", "--root-squash", "--master", cluster.masters())
        run(["setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "mkdir", "private"], cwd=f"{writer}/z/b/c")
        watcher.until(("create", "a/b/c/private"), PATIENCE)
    printed = attempt("watch", mount.path, "--since", "1d", "--once").stdout
    assert "public" in printed and "private" not in printed, printed
    assert "only the mount" in ask_for_path(f"{mount.path}/z/b")


def a_root_that_only_leads_to_an_export_is_not_silent(cluster):
    writer, = start(cluster)
    os.mkdir(f"{writer}/data")
    cairn("changes", "on", f"{writer}/data")
    cairn("export", "add", "/data", "--client", "*", "--master", cluster.masters())
    cairn("export", "remove", "/", "--client", "*", "--master", cluster.masters())
    mount = Mount(cluster, "watcher", "inotify")
    wait_for("the warning", lambda: any("mount the directory of a list" in line for line in mount.events("mount.no_inotify")))


def moves_keep_their_events_without_cached_parents(cluster):
    writer, mount = start_pair(cluster)
    for path in ("a/b/c", "old/parent/x", "inbox"):
        os.makedirs(f"{writer}/{path}")
    with Watcher(mount.path, ".", "a/b", "a/b/c", "old/parent", "old/parent/x") as watcher:
        for change, event in (("mkdir a/b/c/new; mv a/b/c a/b/d", ("moved_to", "a/b/d")),
                              ("mv old/parent/x inbox; rmdir old/parent; mkdir inbox/x/new", ("create", "old/parent/x/new"))):
            events_until_marker(cluster, mount, watcher, writer, f"marker-{len(change)}")
            drop_names(mount.path)
            run(["sh", "-ec", change], cwd=writer)
            watcher.until(event, PATIENCE)


def fanotify_is_heard_and_hidden_watchers_are_logged_once(cluster):
    writer, mount = start_pair(cluster)
    libc = ctypes.CDLL(None)
    reports_names, add, create = 0xc00, 1, 0x100
    listener = libc.fanotify_init(reports_names, os.O_RDONLY)
    if libc.fanotify_mark(listener, add, ctypes.c_uint64(create), AT_FDCWD, mount.path.encode()) == 0:
        write(f"{writer}/saved")
        assert select.select([listener], [], [], PATIENCE)[0] and b"saved" in os.read(listener, 4096)
    else:
        print("        fanotify with names needs Linux 6.8 on FUSE")
    if listener >= 0:
        os.close(listener)

    path = f"{cluster.folder}/limited"
    os.mkdir(path)
    cluster.mounts.append(path)
    run(["setpriv", "--bounding-set=-sys_ptrace", CAIRN, "mount", cluster.masters(), path, "-o", "inotify"])
    limited = Mount(cluster, "limited", watchdog=cluster.mount_pids(path)["guardian_pid"])
    wait_for("the warning", lambda: write(f"{writer}/f") or limited.events("mount.inotify_hidden_watches"))
    write(f"{writer}/g")
    wait_for("the next search", lambda: cluster.metrics(path)["cairn_mount_replays_waiting"] == 0)
    assert len(limited.events("mount.inotify_hidden_watches")) == 1


def the_option_says_what_it_needs(cluster):
    plain, = start(cluster)
    os.mkdir(f"{plain}/t")
    os.mkdir(f"{cluster.folder}/ro")
    refused("read-only bind mount", "mount", cluster.masters(), f"{cluster.folder}/ro", "-o", "ro,inotify")
    mount = Mount(cluster, "watcher", "inotify=all,subdir=/t,norestart,noadmin")
    wait_for("the warning", lambda: any("cairn changes on" in line for line in mount.events("mount.no_inotify")))
    os.mkdir(f"{plain}/t/u")
    cairn("changes", "on", f"{plain}/t/u")
    with Watcher(mount.path, "u") as watcher:
        write(f"{plain}/t/u/f")
        assert watcher.until(("close_write", "u/f"), PATIENCE)[0] == ("create", "u/f")
        cairn("trash", "set", f"{plain}/t/u", "1h")
        os.mkdir(f"{plain}/t/u/d")
        watcher.until(("create", "u/d"), PATIENCE)
        os.stat(f"{mount.path}/u/d")
        os.rmdir(f"{plain}/t/u/d")
        watcher.until(("delete", "u/d"), PATIENCE)
    assert "cairn_mount_replayed_total" not in cluster.metrics(plain)
    replayer, = helpers_of(mount)
    with subprocess.Popen(["sh", "-c", "while :; do mkdir t/u/x; rmdir t/u/x; done"], cwd=plain) as flood:
        try:
            run([CAIRN, "umount", mount.path])
        finally:
            flood.kill()
    wait_ended("the replayer", replayer)


if __name__ == "__main__":
    main([events_are_those_of_local_changes, programs_keep_their_names_and_mounts, a_directory_that_was_found_first_gets_its_event,
          lsyncd_and_chokidar_miss_nothing, no_replay_reaches_the_tree_through_kills_and_remounts,
          a_list_that_returns_repeats_no_events, a_watch_needs_no_cached_parents_and_no_rights_of_root, moves_keep_their_events_without_cached_parents,
          a_root_that_only_leads_to_an_export_is_not_silent, fanotify_is_heard_and_hidden_watchers_are_logged_once,
          the_option_says_what_it_needs], masters=3)
