"""The group of masters with real processes: which masters may join, adding and removing masters while a mount
writes, masters that were down for long, full disks, and damaged logs. In each case, the mount must continue, and
its data must survive."""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from cut_off import in_own_network
from local_cluster import BIN, CAIRN, PATIENCE, STEADY, main, run, wait_ended, wait_for, wait_for_data
from support.failovers import Worker, ask, go_on, group_of, other_leader, quiet, voters

MASTER = os.path.join(BIN, "cairn-master")
MIB = 1 << 20


def log_of(cluster, name):
    with contextlib.suppress(FileNotFoundError), open(os.path.join(cluster.dir, "log", name + ".log"), errors="replace") as f:
        return f.read()
    return ""


def free_address():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{s.getsockname()[1]}"


def command(cluster, *args, check=True):
    return ask([CAIRN, "master", args[0], "--master", cluster.masters(), *args[1:]], check)


def refused(cluster, *args, words):
    done = command(cluster, *args, check=False)
    assert done.returncode not in (0, 3), f"{args}: accepted: {done.stdout}"
    for word in words:
        assert word in done.stdout, f"{args}: '{word}' is missing in: {done.stdout}"


def state_of(cluster, name):
    """The master's entry in `cairn master status`, when it has answered."""
    address = cluster.programs()[name]["address"]
    return wait_for(f"an answer of {name}", lambda: next((m for m in cluster.group()["masters"] if m["address"] == address and m["answers"]), None))


def follower(cluster):
    leader = wait_for("a leader", cluster.leader)
    return next(name for name in ("master-3", "master-2", "master") if name != leader)


def make_leader(cluster, name):
    def leads():
        if cluster.leader() != name:
            command(cluster, "transfer", cluster.programs()[name]["address"], check=False)  # it may be behind
        return cluster.leader() == name

    wait_for(f"{name} to lead", leads)


def in_order(cluster, n):
    """There are `n` voters, and none of them is far behind."""
    masters = [m for m in group_of(cluster)["masters"] if m["role"] == "voter"]
    return len(masters) == n and all(m["answers"] and m.get("behind", 1e9) < 1000 for m in masters)


@contextlib.contextmanager
def work(cluster, mnt):
    """A program constantly changes names and writes data. Nothing may fail, and all of its data must survive."""
    worker = Worker(os.path.join(mnt, f"work{time.monotonic_ns()}"), 1, pause=0.01)
    worker.start()
    try:
        go_on([worker])
        yield worker
    finally:
        quiet([worker])
    worker.check(worker.folder)


@contextlib.contextmanager
def master_process(folder, address, *args, log=None):
    process = subprocess.Popen([MASTER, "--set", f"master.folder={folder}", "--set", f"master.listen={address}", *args,
                                *(["--set", f"log.file={log}"] if log else [])],
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def answers(cluster, address):
    """Also names the cluster's masters, because their certificates are known."""
    done = run([CAIRN, "master", "status", "--json", "--master", cluster.masters() + "," + address], check=False)
    return any(m["address"] == address and m["answers"] for m in json.loads(done.stdout)["masters"])


# ---- masters that may not join


def strangers_are_refused(cluster):
    cluster.up()
    identity = cluster.status()["cluster"]
    foreign = os.path.join(cluster.folder, "foreign")
    run([CAIRN, "cluster", "init", foreign + "/tls"])
    run([CAIRN, "cluster", "issue", foreign + "/tls", "--role", "master", "--name", "x", "--out", foreign + "/x"])
    address = free_address()
    tls = [w for key, name in (("ca", "ca.crt"), ("certificate", "master.crt"), ("key", "master.key"))
           for w in ("--set", f"tls.{key}={foreign}/x/{name}")]
    log = foreign + "/log"
    with master_process(foreign + "/data", address, "--init", *tls, log=log) as process:
        wait_for("the other cluster's master", lambda: os.path.exists(log) and "master.ready" in open(log).read())
        other = next(w for w in open(log).read().split() if w.startswith("cluster=")).split("=")[1]
        refused(cluster, "add", address, words=[address, identity, other])
        assert process.poll() is None
    # No program uses this address.
    silent = free_address()
    refused(cluster, "add", silent, words=[silent])
    assert len(voters(cluster)) == 3 and len(group_of(cluster)["masters"]) == 3


def a_master_of_another_cluster_is_refused_without_certificates_too(cluster):
    cluster.master_count = 1
    off = {"tls": {"mode": '"off"'}}
    cluster.configure({"master": off, "chunkserver": off})
    os.environ["CAIRN_TLS"] = "off"
    try:
        cluster.up()
        address = free_address()
        folder = os.path.join(cluster.folder, "foreign")
        log = folder + ".log"
        with master_process(folder, address, "--init", "--set", "tls.mode=off", log=log):
            wait_for("the other cluster's master", lambda: answers(cluster, address) and "master.ready" in open(log).read())
            other = next(w for w in open(log).read().split() if w.startswith("cluster=")).split("=")[1]
            refused(cluster, "add", address, words=[address, cluster.status()["cluster"], other, "belongs to cluster"])
            wait_for("it to answer again", lambda: answers(cluster, address))
            assert len(voters(cluster)) == 1
        # The last voter cannot be removed.
        refused(cluster, "remove", voters(cluster)[0], words=["last voter"])
        assert wait_for("a leader", cluster.leader) == "master"
    finally:
        del os.environ["CAIRN_TLS"]


def a_copied_folder_is_complained_about(cluster):
    cluster.configure({"master": STEADY})
    cluster.up()
    mnt = cluster.mount()
    victim = follower(cluster)
    cluster.kill(victim)
    os.mkdir(f"{mnt}/missed")
    run([CAIRN, "sync", mnt])
    refused(cluster, "transfer", cluster.programs()[victim]["address"], words=["is down or behind"])
    copy = os.path.join(cluster.dir, "copy")  # next to the certificates
    shutil.copytree(os.path.join(cluster.dir, victim), copy)
    cluster.start(victim)
    with work(cluster, mnt) as worker:
        wait_for("three masters in order", lambda: in_order(cluster, 3))
        term = group_of(cluster)["term"]
        address = free_address()
        with master_process(copy, address) as process:
            _, said = process.communicate(timeout=PATIENCE)
        assert process.returncode == 1, f"status {process.returncode}: {said}"
        for word in (copy, cluster.programs()[victim]["address"], address, "empty directory"):
            assert word in said, f"'{word}' is missing in: {said}"
        go_on([worker])
        assert group_of(cluster)["term"] == term, "the copy made an election"
        wait_for("three masters in order", lambda: in_order(cluster, 3))


def a_master_that_moved_gets_no_others(cluster):
    cluster.master_count = 1
    cluster.up()
    old = cluster.masters()
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    new, joining = free_address(), free_address()
    with master_process(os.path.join(cluster.dir, "master"), new), master_process(os.path.join(cluster.dir, "second"), joining, "--join"):
        wait_for("both", lambda: answers(cluster, new) and answers(cluster, joining))
        done = ask([CAIRN, "master", "add", "--master", f"{new},{old}", joining], check=False)
        assert done.returncode == 1, done.stdout
        for word in (old, new, "master.advertise"):
            assert word in done.stdout, f"'{word}' is missing in: {done.stdout}"
    cluster.up()
    assert wait_for("a leader", cluster.leader) == "master"


# ---- removing a master and adding it again


def the_leader_is_removed_and_a_wiped_master_added_again(cluster):
    cluster.up()
    mnt = cluster.mount()
    with work(cluster, mnt) as worker:
        leader = "master"
        make_leader(cluster, leader)
        address = cluster.programs()[leader]["address"]
        refused(cluster, "remove", "nowhere", words=["'nowhere'", *voters(cluster)])
        command(cluster, "remove", address)
        assert address not in voters(cluster) and len(voters(cluster)) == 2
        assert wait_for("a leader", cluster.leader) != leader
        go_on([worker])
        # It reports its removal, and does not lead again.
        wait_for("the removed master to say so", lambda: "master.removed" in log_of(cluster, leader) or any(
            m["address"] == address and m.get("joining") for m in cluster.group()["masters"]))
        assert not any(m["leading"] for m in cluster.group()["masters"] if m["address"] == address)
        cluster.kill(leader)
        # The addresses that commands use still include it.
        assert cluster.masters().startswith(address), "it is the first one that is asked"
        group = group_of(cluster)
        assert all(m["address"] != address for m in group["masters"]), group
        assert not any(address in warning for warning in group["warnings"]), group["warnings"]
        shutil.rmtree(os.path.join(cluster.dir, leader))
        cluster.start(leader)
        wait_for("it waits", lambda: any(m["address"] == address and m.get("joining") for m in cluster.group()["masters"]))
        cluster.umount(cluster.mount("other"))
        assert cluster.status()["servers"]
        command(cluster, "add", address)
        wait_for("three masters in order", lambda: in_order(cluster, 3))

        # Its directory was deleted without removing it from the group: its old id must be removed first.
        victim = follower(cluster)
        address = cluster.programs()[victim]["address"]
        old = state_of(cluster, victim)["master"]
        cluster.kill(victim)
        shutil.rmtree(os.path.join(cluster.dir, victim))
        cluster.start(victim)
        wait_for("it waits", lambda: any(m["address"] == address and m.get("joining") for m in cluster.group()["masters"]))
        refused(cluster, "add", address, words=[address, old, "remove"])
        shown = run([CAIRN, "master", "status", "--master", cluster.masters()], check=False).stdout
        assert old in shown, f"the id that has to be removed is not shown: {shown}"
        command(cluster, "remove", address)
        command(cluster, "add", address)
        wait_for("three masters in order", lambda: in_order(cluster, 3))
        assert state_of(cluster, victim)["master"] != old
        go_on([worker])


# ---- without a majority


def shows(path, text):
    with contextlib.suppress(OSError), open(path) as f:
        return f.read() == text
    return False


def one_of_three_masters_is_left(cluster):
    cluster.up()
    mnt, other = cluster.mount(), cluster.mount("other")
    os.mkdir(f"{mnt}/folder")
    with open(f"{mnt}/folder/file", "w") as f:
        f.write("synced")
        f.flush()
        os.fsync(f.fileno())
    left = follower(cluster)
    address = cluster.programs()[left]["address"]

    def has_all():
        committed = next(m["committed"] for m in group_of(cluster)["masters"] if m["leading"])
        return state_of(cluster, left)["last"] >= committed

    wait_for("the survivor to have every change", has_all)
    lost = [name for name in ("master", "master-2", "master-3") if name != left]
    for name in lost:
        cluster.kill(name)
    folder = os.path.join(cluster.dir, left)

    def recover(*args):
        return run([CAIRN, "master", "recover", "--directory", folder, *args], check=False)

    done = recover("--yes")
    assert done.returncode == 1 and "stop it first" in done.stdout, f"its master runs: {done.stdout}"
    cluster.kill(left)
    before = sorted(os.listdir(folder))
    cluster.start(lost[0])
    wait_for("another one to run", lambda: any(m["answers"] for m in cluster.group()["masters"]))
    done = recover("--yes")
    assert done.returncode == 1 and cluster.programs()[lost[0]]["address"] in done.stdout, f"another one of the group runs: {done.stdout}"
    cluster.kill(lost[0])
    done = recover()
    assert done.returncode == 1 and "nothing was changed" in done.stdout, done.stdout
    for name in lost:
        assert cluster.programs()[name]["address"] in done.stdout, done.stdout
    assert sorted(os.listdir(folder)) == before
    done = recover("--yes")
    assert done.returncode == 0, done.stdout
    assert any(name.startswith("former-") for name in os.listdir(folder)), os.listdir(folder)

    cluster.start(left)
    for path in (mnt, other):
        wait_for_data(f"{path} to go on", lambda: shows(f"{path}/folder/file", "synced"))
    with work(cluster, mnt) as worker:
        assert voters(cluster) == [address], cluster.group()
        with open(f"{other}/new", "w") as f:
            f.write("new")
        assert shows(f"{mnt}/new", "new")
        # The lost masters return. They are a majority of the old group.
        for name in lost:
            cluster.start(name)
        wait_for("one of them to learn that it was removed", lambda: any("master.removed" in log_of(cluster, name) for name in lost))
        # A mount whose options list them first.
        old = [cluster.programs()[name]["address"] for name in lost]
        late = os.path.join(cluster.folder, "late")
        os.mkdir(late)
        cluster.mounts.append(late)
        run([CAIRN, "mount", ",".join([*old, address]), late, "-o", f"mount_timeout={PATIENCE}"])
        assert shows(f"{late}/new", "new") and shows(f"{late}/folder/file", "synced")
        wait_for("the survivor to lead alone", lambda: cluster.leader() == left and voters(cluster) == [address])
        wait_for("warnings about the others", lambda: all(a in " ".join(group_of(cluster)["warnings"]) for a in old))
        assert len(cluster.status()["servers"]) == 3
        refused(cluster, "add", old[0], words=[old[0], "another group"])
        for name in lost:
            cluster.kill(name)
        done = run([CAIRN, "master", "recover", "--directory", os.path.join(cluster.dir, lost[0]), "--yes"], check=False)
        assert done.returncode == 1 and "has a leader" in done.stdout, done.stdout
        for name in lost:
            shutil.rmtree(os.path.join(cluster.dir, name))
        # An empty one must not create a new cluster, either.
        run([CAIRN, "local", "up", "--directory", cluster.dir])
        wait_for("three masters in order", lambda: in_order(cluster, 3))
        assert cluster.status()["inodes"] > 3, cluster.status()
        go_on([worker])


# ---- changing the size of the group


def local_up_replaces_a_master_whose_folder_is_lost(cluster):
    cluster.up()
    mnt = cluster.mount()
    cluster.kill("master")
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    with open(f"{mnt}/file", "w") as f:  # the others continue
        f.write("x")
    said = run([CAIRN, "local", "up", "--directory", cluster.dir]).stdout
    assert "lost its directory" in said, said
    assert len(voters(cluster)) == 3, cluster.group()
    wait_for("three masters in order", lambda: in_order(cluster, 3))
    with open(f"{mnt}/file") as f:
        assert f.read() == "x"


def a_group_grows_to_five_and_shrinks(cluster):
    cluster.master_count = 1
    cluster.up()
    mnt = cluster.mount()
    with work(cluster, mnt) as worker:
        for n in (3, 5):
            cluster.master_count = n
            cluster.up()
            assert len(voters(cluster)) == n, voters(cluster)
            go_on([worker])
        for n in (4, 3, 2, 1):
            # Every second time, remove the leader.
            address = next(m["address"] for m in group_of(cluster)["masters"] if m["role"] == "voter" and m["leading"] == (n % 2 == 0))
            command(cluster, "remove", address)
            assert len(voters(cluster)) == n
            go_on([worker])
        wait_for("a leader", cluster.leader)


def an_interrupted_add_is_completed_by_asking_again(cluster):
    cluster.up()
    mnt = cluster.mount()
    with work(cluster, mnt) as worker, contextlib.ExitStack() as stack:
        address = free_address()
        folder = os.path.join(cluster.dir, "new")
        log = os.path.join(cluster.dir, "log", "new.log")
        stack.enter_context(master_process(folder, address, "--join", log=log))
        wait_for("the new master", lambda: answers(cluster, address))
        # The command is killed.
        adding = subprocess.Popen([CAIRN, "master", "add", "--master", cluster.masters(), address], stdout=subprocess.DEVNULL)
        wait_for("it to be asked", lambda: "master.joins" in log_of(cluster, "new"))
        adding.kill()
        adding.wait()
        command(cluster, "add", address)
        assert len(voters(cluster)) == 4
        # The new master is killed as soon as it belongs to the cluster.
        second = free_address()
        folder = os.path.join(cluster.dir, "new2")
        log = os.path.join(cluster.dir, "log", "new2.log")
        with master_process(folder, second, "--join", log=log):
            wait_for("the new master", lambda: answers(cluster, second))
            adding = subprocess.Popen([CAIRN, "master", "add", "--master", cluster.masters(), second], stdout=subprocess.DEVNULL)
            wait_for("it to be asked", lambda: "master.joins" in log_of(cluster, "new2"))
        go_on([worker])
        stack.enter_context(master_process(folder, second, "--join", log=log))
        # The leader is killed.
        leader = "master"
        make_leader(cluster, leader)
        cluster.kill(leader)
        done = ask([CAIRN, "master", "add", "--master", cluster.masters() + "," + address, second])
        adding.wait(PATIENCE)
        assert len(voters(cluster)) == 5, done.stdout
        cluster.start(leader)
        wait_for("five masters in order", lambda: in_order(cluster, 5))
        go_on([worker])
        for extra in (address, second):
            ask([CAIRN, "master", "remove", "--master", cluster.masters() + "," + extra, extra])


# ---- masters that were down for long

SMALL = {"master": {"disk": {"checkpoint": '"1MiB"', "reserve": '"8MiB"'}}}


def fill(folder, count):
    os.makedirs(folder)
    for i in range(count):
        os.symlink(f"{i:04d}" + "x" * 900, f"{folder}/{i}")


def is_filled(folder, count):
    assert len(os.listdir(folder)) == count
    for i in range(0, count, 97):
        assert os.readlink(f"{folder}/{i}").startswith(f"{i:04d}xx"), f"{folder}/{i}"


def make_and_remove(path):
    for _ in range(100):
        os.mkdir(path)
        os.rmdir(path)


def a_master_that_was_away_gets_a_checkpoint(cluster):
    cluster.configure(SMALL)
    cluster.up()
    mnt = cluster.mount()
    victim = follower(cluster)
    there = state_of(cluster, victim)["last"]
    cluster.kill(victim)
    fill(f"{mnt}/fill", 2000)
    each = f"{cluster.mount('each', options='names=sync')}/each"  # its changes become separate log entries
    others = [name for name in cluster.programs() if name.startswith("master") and name != victim]
    # The log keeps 10,000 entries from before a checkpoint. Any of the others may have to send a checkpoint.
    while any((state := state_of(cluster, name))["first"] <= there + 1 for name in others):
        assert state["checkpoint"] < there + 100_000, "the log is not purged"
        with ThreadPoolExecutor(8) as pool:  # in parallel, to share syncs of the log
            list(pool.map(make_and_remove, [f"{each}{i}" for i in range(8)]))
    with work(cluster, mnt) as worker:
        leader = wait_for("a leader", cluster.leader)
        sender = cluster.pid(leader)
        cluster.start(victim)
        # The sender is killed after the first request, and the new leader sends the rest.
        end = time.monotonic() + PATIENCE  # wait_for() would poll too seldom
        while "checkpoint.fetching" not in log_of(cluster, victim):
            assert time.monotonic() < end, "nothing is fetched"
            time.sleep(0.002)
        os.kill(sender, signal.SIGKILL)
        wait_ended("the sender", sender)
        print(f"        cut off half-way: {'master.starting_anew' not in log_of(cluster, victim)}", flush=True)
        cluster.start(leader)
        wait_for("the log to be replaced", lambda: "master.log_replaced" in log_of(cluster, victim))
        wait_for("three masters in order", lambda: in_order(cluster, 3))
        go_on([worker])
    # The master serves the data that it has received.
    make_leader(cluster, victim)
    is_filled(f"{cluster.mount('uncached')}/fill", 2000)


# ---- disks


def fill_disk(path, leave=0):
    with open(os.path.join(path, "ballast"), "ab", buffering=0) as f:
        with contextlib.suppress(OSError):  # much faster than writing
            os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(path).free - leave - 4 * MIB)
        with contextlib.suppress(OSError):
            while shutil.disk_usage(path).free > leave:
                f.write(b"\0" * MIB)
        if leave:
            return
        with contextlib.suppress(OSError):
            while True:
                f.write(b"\0" * 512)


def write_log(path, enough):
    """Makes 2,400 changes of 60 KB, which exceed the space that a full disk reserves for the log. Ends early when
    `enough()` is true. Returns the last value."""
    with open(path, "w"):
        pass
    for i in range(2400):
        value = bytes([i % 251]) * 60_000
        os.setxattr(path, "user.large", value)
        if i % 100 == 99 and enough():
            break
    return value


def a_full_disk_under_one_masters_log(cluster, all_changes=False):
    cluster.configure({"master": {**STEADY, "disk": {"reserve": '"32MiB"', "checkpoint": '"4MiB"'}}})
    for name in ("master", "master-2", "master-3"):
        cluster.give_disk(name, "900m")

    def enough(name):
        return not all_changes and not cluster.programs()[name]["running"]

    def recovers(name):
        """A master may end because its disk was full."""
        if not cluster.programs()[name]["running"]:
            cluster.start(name)
        return in_order(cluster, 3)

    cluster.up()
    mnt = cluster.mount()
    with work(cluster, mnt) as worker:
        victim = follower(cluster)
        disk = os.path.join(cluster.dir, victim)
        fill_disk(disk)
        one = write_log(f"{mnt}/one", lambda: enough(victim))
        go_on([worker])
        assert wait_for("a leader", cluster.leader) != victim
        if not cluster.programs()[victim]["running"]:  # if so, it must report the reason
            with open(os.path.join(cluster.dir, "log", victim + ".err")) as f:
                said = f.read()
            print(f"        the follower ended: {said.strip()[-300:]}", flush=True)
            assert "space" in said, f"{victim} ended, and said: {said}"
        os.unlink(disk + "/ballast")
        wait_for("three masters in order", lambda: recovers(victim))
        # Now the leader's disk.
        leader = wait_for("a leader", cluster.leader)
        disk = os.path.join(cluster.dir, leader)
        fill_disk(disk, leave=16 * MIB)  # below its reserve
        wait_for("it to step aside", lambda: "master.stepping_aside" in log_of(cluster, leader))
        other_leader(cluster, leader)
        go_on([worker])
        fill_disk(disk)
        two = write_log(f"{mnt}/two", lambda: enough(leader))
        warnings = cluster.group()["warnings"]
        assert any(cluster.programs()[leader]["address"] in w for w in warnings), warnings
        os.unlink(disk + "/ballast")
        wait_for("three masters in order", lambda: recovers(leader))
        go_on([worker])
    assert os.getxattr(f"{mnt}/one", "user.large") == one and os.getxattr(f"{mnt}/two", "user.large") == two


def a_master_with_a_full_disk_misses_many_changes(cluster):
    a_full_disk_under_one_masters_log(cluster, all_changes=True)


def a_damaged_log_stops_its_master(cluster):
    cluster.up()
    mnt = cluster.mount()
    fill(f"{mnt}/fill", 500)
    with work(cluster, mnt) as worker:
        victim = follower(cluster)
        address = cluster.programs()[victim]["address"]
        committed = next(m["committed"] for m in group_of(cluster)["masters"] if m["leading"])
        wait_for("it to have the entries", lambda: state_of(cluster, victim)["applied"] >= committed)
        cluster.kill(victim)
        folder = os.path.join(cluster.dir, victim)
        segment = max((os.path.join(folder, "log", n) for n in os.listdir(folder + "/log") if n.endswith(".log")))
        with open(segment, "r+b") as f:
            f.seek(200_000)
            assert f.read(100) != bytes(100), "the log does not reach so far"
            f.seek(200_000)
            f.write(b"damaged")
        done = run([MASTER, "--config", os.path.join(cluster.dir, "config", victim + ".toml")], check=False)
        assert done.returncode == 1, f"status {done.returncode}: {done.stdout}"
        for word in (segment, "remove this one", "add it again"):
            assert word in done.stdout, f"'{word}' is missing in: {done.stdout}"
        shutil.rmtree(folder)
        cluster.start(victim)
        command(cluster, "remove", address)
        wait_for("it waits", lambda: any(m["address"] == address and m.get("joining") for m in cluster.group()["masters"]))
        command(cluster, "add", address)
        wait_for("three masters in order", lambda: in_order(cluster, 3))
        go_on([worker])
    is_filled(f"{mnt}/fill", 500)


if __name__ == "__main__":
    in_own_network()  # so that no other test takes a free port, or the port of a master that is down
    main([strangers_are_refused, a_master_of_another_cluster_is_refused_without_certificates_too, a_copied_folder_is_complained_about,
          a_master_that_moved_gets_no_others,
          the_leader_is_removed_and_a_wiped_master_added_again, one_of_three_masters_is_left,
          local_up_replaces_a_master_whose_folder_is_lost, a_group_grows_to_five_and_shrinks,
          an_interrupted_add_is_completed_by_asking_again, a_full_disk_under_one_masters_log, a_damaged_log_stops_its_master],
         only_by_name=[a_master_that_was_away_gets_a_checkpoint, a_master_with_a_full_disk_misses_many_changes], masters=3, tcp=True)
