"""Five chunkservers with a disk each are drained, taken down, replaced, filled and slowed down, while programs read
and write. There may be no errors and no wrong data, and every file must have all its copies at the end."""

import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import sys
import threading
import time

from cut_off import Cuttable, in_own_network
from local_cluster import CAIRN, main, run, three_masters, wait_for
from support.disks import Disk, disks
from support.upkeep import HEAVY, KIB, MIB, Load, all_well, care, content, server, start_and_wait, use_directories, wait_all_well, was_avoided

SERVERS = 5


def configure(cluster, size="1500m", settings=None):
    cluster.chunkservers = SERVERS
    cluster.configure({"master": {"chunks": {"repair_delay": '"20s"'}, "cluster": {"delete_grace": '"5s"'}},
                       "chunkserver": {"store": {"reserve": '"1MiB"'}}, **(settings or {})})
    for i in range(1, SERVERS + 1):
        cluster.give_disk(f"chunkserver-{i}", size)


def set_up(cluster, settings=None):
    configure(cluster, settings=settings)
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/load")
    return mnt


def wait_all_well_beside(cluster, load):
    """While a mount avoids slow servers, its new files may lack a copy. So the programs pause after some steps."""
    load.wait_for_steps(15, unless=lambda: all_well(cluster))
    load.paused = True
    wait_all_well(cluster)
    load.paused = False


def work_without(cluster, load, name):
    """The programs must continue after the master has noticed that the server is down."""
    wait_for(f"the master to miss {name}", lambda: not server(cluster, name)["alive"])
    load.wait_for_steps()


def drain(cluster, load, name):
    care(cluster, "drain", cluster.programs()[name]["address"])
    wait_for(f"{name} to be emptied", lambda: server(cluster, name)["chunks_left"] == 0)
    care(cluster, "undrain", server(cluster, name)["server"])


def restart(cluster, load, name):
    cluster.kill(name)
    load.wait_for_steps()
    start_and_wait(cluster, name)


def stand_still(cluster, load, name):
    cluster.signal(name, signal.SIGSTOP)
    work_without(cluster, load, name)
    cluster.signal(name, signal.SIGCONT)


def take_down(cluster, load, name):
    care(cluster, "maintenance", server(cluster, name)["server"], "1h")
    cluster.kill(name)
    work_without(cluster, load, name)
    start_and_wait(cluster, name)
    care(cluster, "maintenance", server(cluster, name)["server"], "0")


def replace(cluster, load, name):
    """Loses its disk permanently, and starts it with an empty one."""
    old = server(cluster, name)["server"]
    cluster.kill(name)
    folder = os.path.join(cluster.dir, name.replace("chunkserver", "chunks"))
    run(["sh", "-ec", 'rm -rf "$0"/*', folder])
    cluster.start(name)
    address = cluster.programs()[name]["address"]

    def new_ones():
        return [s for s in cluster.status()["servers"] if s["address"].endswith(address) and s["server"] != old]

    wait_for("the new server to come", new_ones)
    done = run([CAIRN, "server", "drain", old, "--master", cluster.masters()], check=False)  # without waiting for it
    assert done.returncode == 0, done.stdout

    def removed():
        return run([CAIRN, "server", "remove", old, "--master", cluster.masters()], check=False).returncode == 0

    wait_for("the old server to be removed", removed)


def rot(cluster, load, name):
    """Changes a few bytes on its disk."""
    folder = os.path.join(cluster.dir, name.replace("chunkserver", "chunks"), "log")
    segments = [os.path.join(folder, f) for f in os.listdir(folder)] if os.path.isdir(folder) else []
    for path in segments[:1]:
        with open(path, "r+b") as f:
            for _ in range(3):
                at = random.randrange(max(os.path.getsize(path), 2) - 1)
                f.seek(at)
                old = f.read(1)
                f.seek(at)
                f.write(bytes([(old[0] if old else 0) ^ 0x55]))


class Slowly:
    """Lets the process run only a hundredth of the time."""

    def __init__(self, pid):
        self.pid, self.ended = pid, threading.Event()
        self.thread = threading.Thread(target=self._run)

    def _run(self):
        while not self.ended.is_set():
            os.kill(self.pid, signal.SIGSTOP)
            time.sleep(0.198)
            os.kill(self.pid, signal.SIGCONT)
            time.sleep(0.002)

    def __enter__(self):
        self.thread.start()

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()


def crawl(cluster, load, name):
    """Slows the server down to a hundredth of its speed."""
    with Slowly(cluster.pid(name)):
        load.wait_for_steps(8)


def fill(cluster, load, name):
    """Fills its disk with other data."""
    folder = os.path.join(cluster.dir, name.replace("chunkserver", "chunks"))
    ballast = os.path.join(folder, "not-ours")
    try:
        with contextlib.suppress(OSError), open(ballast, "ab", buffering=0) as f:
            with contextlib.suppress(OSError):  # much faster than writing
                os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(folder).free - 32 * MIB)
            while f.write(bytes(MIB)) == MIB:
                pass
        load.wait_for_steps(8)
    finally:
        os.unlink(ballast)


def servers_come_and_go_while_programs_work(cluster, seconds=0, disk_size="600m", **load_options):
    """Each event happens once. Random ones follow until `seconds` have passed."""
    cluster.tcp = True
    configure(cluster, disk_size)
    with Cuttable(cluster) as network:
        run_with_events(cluster, network, seconds, load_options)


def run_with_events(cluster, network, seconds, load_options):
    def cut_off(cluster, load, name):
        network.cut(name)
        work_without(cluster, load, name)
        network.cut(name, off=False)

    mnt = cluster.mount()
    os.mkdir(f"{mnt}/load")
    chance = random.Random(time.time_ns())
    with Load(f"{mnt}/load", **load_options) as load:
        load.wait_for_steps(10)
        events = [cut_off, fill, crawl, drain, restart, stand_still, take_down, replace, rot]
        end, rounds = time.monotonic() + seconds, 0
        while time.monotonic() < end or rounds < len(events):
            event = events[rounds] if rounds < len(events) else chance.choice(events)
            name = f"chunkserver-{chance.randrange(SERVERS) + 1}"
            print(f"        {event.__name__} {name}", flush=True)
            event(cluster, load, name)
            # Only one at a time, or a chunk might lose all its copies.
            wait_all_well_beside(cluster, load)
            rounds += 1
        load.end()
        print(f"        {rounds} events, the longest step of a program took {load.slowest:.1f} s", flush=True)
    run([CAIRN, "sync", mnt])
    wait_all_well(cluster)
    load.check_all()


def for_long(cluster):
    servers_come_and_go_while_programs_work(cluster, 1200, "1500m", **HEAVY)


@three_masters
def files_are_read_and_written_beside_a_server_at_a_hundredth_of_its_speed(cluster):
    """`bench/cluster/upkeep.py stalls` measures the delays."""
    mnt = set_up(cluster)
    names = [str(i) for i in range(30)]
    for name in names:
        with open(f"{mnt}/{name}", "wb") as f:
            f.write(content(name, MIB))
    run([CAIRN, "sync", mnt])
    other = cluster.mount("other")
    with Slowly(cluster.pid("chunkserver-2")):
        for name in names:
            with open(f"{other}/{name}", "rb") as f:
                assert f.read() == content(name, MIB)
        for name in names:
            with open(f"{mnt}/new-{name}", "wb") as f:
                f.write(content(name, 100 * KIB))
                f.flush()
                os.fsync(f.fileno())
            with open(f"{other}/new-{name}", "rb") as f:
                assert f.read() == content(name, 100 * KIB)


def mount_with_directories(cluster, folders):
    """Gives these directories to the first chunkserver, and mounts the cluster."""
    for folder in folders:
        os.mkdir(folder)
    use_directories(cluster, "chunkserver-1", folders)
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/load")
    return mnt


def a_directory_is_emptied_into_the_others_of_its_server(cluster):
    cluster.configure({"master": {"cluster": {"delete_grace": '"5s"'}}})
    folders = [os.path.join(cluster.folder, f"disk{i}") for i in range(3)]
    mnt = mount_with_directories(cluster, folders)
    with Load(f"{mnt}/load") as load:
        wait_for("chunks on every disk", lambda: all(disks(cluster)[folder]["chunks"] > 3 for folder in folders))
        name = server(cluster, "chunkserver-1")["server"]
        care(cluster, "drain", name, "--disk", folders[1])
        wait_for("the disk to be empty", lambda: disks(cluster)[folders[1]]["state"] == "empty")
        restart(cluster, load, "chunkserver-1")  # the setting is stored on the disk
        wait_for("the disk to be empty again", lambda: disks(cluster)[folders[1]]["state"] == "empty")
        load.end()
        load.check_all()
        care(cluster, "undrain", name, "--disk", folders[1])
        for i in range(40):
            with open(f"{mnt}/new{i}", "wb") as f:
                f.write(b"new")
        wait_for("new chunks on it", lambda: disks(cluster)[folders[1]]["chunks"] > 0)
    wait_all_well(cluster)
    done = run([CAIRN, "server", "drain", name, "--disk", "/nowhere", "--master", cluster.masters()], check=False)
    assert done.returncode == 1 and "/nowhere" in done.stdout, done.stdout


def a_disk_with_several_directories_and_chunkservers_counts_once(cluster):
    cluster.configure({})
    folders = [os.path.join(cluster.folder, f"disk{i}") for i in range(2)]
    for folder in folders:
        os.mkdir(folder)
    use_directories(cluster, "chunkserver-1", folders)
    for config in pathlib.Path(cluster.dir, "config").glob("chunkserver-*.toml"):
        config.write_text(re.sub(r"(?m)^disk_shared_by = .*$", "", config.read_text()))
    cluster.up()
    size = shutil.disk_usage(cluster.folder).total
    wait_for("the disk to count once",
             lambda: abs(sum(one["total_bytes"] for one in cluster.status()["servers"]) - size) < size / 100)
    named = [text for text in cluster.status()["warnings"] if "on one disk" in text]
    assert len(named) == 1 and ", ".join(folders) in named[0], named
    assert f"on the same disk as {folders[1]}" in care(cluster, "disks")


def write_resting_files(mnt):
    """Files that no program changes or removes, so that only repair can restore their copies."""
    paths = [f"{mnt}/resting-{i}" for i in range(12)]
    for path in paths:
        with open(path, "wb") as f:
            f.write(content(path, 300 * KIB))
    run([CAIRN, "sync", mnt])
    return paths


def wait_repaired_then_end(cluster, load, paths):
    """The resting files must get their copies while the programs work. New files need not have all of them at any one
    moment: a mount avoids a server that it found slow, for up to five minutes, and there is no fourth server."""
    def has_copies(path):
        chunks = json.loads(run([CAIRN, "info", path, "--json"]).stdout)["chunks"]
        return all([replica["state"] for replica in chunk["replicas"]] == ["ok"] * 3 for chunk in chunks)

    wait_for("the resting files to have their copies", lambda: all(has_copies(path) for path in paths))
    load.end()
    wait_all_well(cluster)
    load.check_all()


def a_disk_that_hangs_is_left_out_and_its_server_goes_on(cluster):
    cluster.configure({"master": {"cluster": {"delete_grace": '"5s"'}}})
    disk = Disk(cluster.folder, os.path.join(cluster.folder, "hanging"))
    folders = [os.path.join(cluster.folder, name) for name in ("hanging/cairn", "other")]
    try:
        mnt = mount_with_directories(cluster, folders)
        resting = write_resting_files(mnt)
        with Load(f"{mnt}/load") as load:
            load.wait_for_steps()
            disk.process.send_signal(signal.SIGSTOP)
            wait_for("the disk to be given up", lambda: disks(cluster)[folders[0]]["state"] == "failed")
            assert "hangs" in disks(cluster)[folders[0]]["reason"]
            wait_repaired_then_end(cluster, load, resting)
        print(f"        the longest step of a program took {load.slowest:.1f} s", flush=True)
    finally:
        disk.process.send_signal(signal.SIGCONT)
        with contextlib.suppress(AssertionError):
            cluster.kill("chunkserver-1")
        disk.clean()


def a_chunkserver_goes_on_when_its_only_disk_is_well_again(cluster):
    """It restarts without an operator."""
    cluster.configure({"master": {"cluster": {"delete_grace": '"5s"'}}})
    disk = Disk(cluster.folder, os.path.join(cluster.folder, "failing"))
    try:
        mnt = mount_with_directories(cluster, [os.path.join(cluster.folder, "failing/cairn")])
        resting = write_resting_files(mnt)
        with Load(f"{mnt}/load") as load:
            load.wait_for_steps()
            with disk.failing():
                wait_for("the server to close the disk", lambda: "server.starts_again" in run(["cat", f"{cluster.dir}/log/chunkserver-1.log"]).stdout)
                work_without(cluster, load, "chunkserver-1")
                disk.detach()
            disk.attach()
            run(["mount", disk.loop, disk.place])
            wait_for("the server to be back", lambda: server(cluster, "chunkserver-1")["alive"])
            wait_repaired_then_end(cluster, load, resting)
        print(f"        the longest step of a program took {load.slowest:.1f} s", flush=True)
    finally:
        with contextlib.suppress(AssertionError):
            cluster.kill("chunkserver-1")
        disk.clean()


def files_lie_where_their_label_is(cluster):
    labelled = {f"chunkserver-{i}": {"chunkserver": {"labels": '["flash"]'}, "store": {"reserve": '"1MiB"'}} for i in (1, 2, 4)}
    mnt = set_up(cluster, {**labelled, "master": {"chunks": {"server_dead": '"10min"'}}})  # a busy machine must not change the placement
    with open(f"{mnt}/f", "wb") as f:
        f.write(content("f", MIB))
    run([CAIRN, "sync", mnt])
    flash = {cluster.programs()[f"chunkserver-{i}"]["address"] for i in (1, 2, 4)}

    def places(path):
        info = json.loads(run([CAIRN, "info", path, "--json"]).stdout)
        return {replica["address"] for chunk in info["chunks"] for replica in chunk["replicas"]}

    assert "3@flash" in run([CAIRN, "goal", "set", f"{mnt}/f", "3@flash"]).stdout
    wait_for("the file to move", lambda: places(f"{mnt}/f") == flash)
    os.mkdir(f"{mnt}/d")
    run([CAIRN, "goal", "set", f"{mnt}/d", "2@flash"])
    assert "goal 2@flash" in run([CAIRN, "goal", "get", f"{mnt}/d"]).stdout
    with open(f"{mnt}/d/new", "wb") as f:
        f.write(b"new")
    run([CAIRN, "sync", mnt])
    assert places(f"{mnt}/d/new") < flash or was_avoided(cluster, mnt)
    done = run([CAIRN, "goal", "set", f"{mnt}/d", "2@flesh"], check=False)
    assert done.returncode == 1 and "flesh" in done.stdout, done.stdout
    assert run([CAIRN, "goal", "set", f"{mnt}/d", "10"], check=False).returncode == 2


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("not root: no disks to give to the chunkservers")
        sys.exit(77)
    in_own_network()
    with contextlib.suppress(KeyboardInterrupt):
        main([a_disk_with_several_directories_and_chunkservers_counts_once,
              a_directory_is_emptied_into_the_others_of_its_server, a_disk_that_hangs_is_left_out_and_its_server_goes_on,
              a_chunkserver_goes_on_when_its_only_disk_is_well_again, files_lie_where_their_label_is,
              files_are_read_and_written_beside_a_server_at_a_hundredth_of_its_speed],
             only_by_name=[servers_come_and_go_while_programs_work, for_long], is_random=True)
