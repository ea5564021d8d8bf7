"""Cold goals and coded files with real processes: programs, lost disks, tiers, and the loss of the masters."""

import contextlib
import errno
import filecmp
import json
import mmap
import os
import random
import shutil
import sqlite3

from local_cluster import CAIRN, main, run, three_masters, wait_for, wait_for_data
from support.coded_files import code, forms, uncached, wait_coded
from support.dumps import check_of, import_into, metadata, rescue, restore_finished, wait_for_dumps
from support.tree_tools import KIB, MIB, assert_consistent, attempt, cairn, cairn_json, fails, make_directory, read, refused, repeating, start, write
from support.upkeep import Load, care, server, wait_all_well


def set_up(cluster, servers=6, cold_after="1h", more=None, disk=None, **master):
    cluster.chunkservers = servers
    chunks = {"repair_delay": '"5s"', "cold_after": f'"{cold_after}"', "audit_period": '"5s"'}
    cluster.configure({"master": {"chunks": chunks, "cluster": {"delete_grace": '"2s"'}, **master}, **(more or {})})
    for number in range(1, servers + 1) if disk else []:
        cluster.give_disk(f"chunkserver-{number}", disk)
    return start(cluster)[0]


def wait_spread(*paths):
    """Waits until no server has two pieces of one chunk. That can happen if a server is slow during a conversion."""
    def spread(chunk):
        return len({replica["address"] for replica in chunk["replicas"]}) == (6 if chunk["cold"] == "coded" else 3)

    for path in paths:
        wait_for(f"{path} to be spread", lambda path=path: all(map(spread, cairn_json("info", path)["chunks"])), seconds=900)


def destroy(cluster, number):
    """Returns the id of the lost server."""
    lost = server(cluster, f"chunkserver-{number}")["server"]
    cluster.kill(f"chunkserver-{number}")
    run(["find", f"{cluster.dir}/chunks-{number}", "-mindepth", "1", "-delete"])
    return lost


def remove_servers(cluster, lost):
    for one in lost:
        wait_for("the lost server to be removed", lambda one=one: attempt("server", "remove", one, "--master", cluster.masters()).returncode == 0)


def installed_files(size):
    """Large files of this machine, up to this total size."""
    for parent, _, names in os.walk("/usr"):
        for path in (os.path.join(parent, name) for name in sorted(names)):
            if not os.path.islink(path) and 500 * KIB < os.path.getsize(path) <= size:
                size -= os.path.getsize(path)
                yield path


def two_lost_servers_are_survived_twice_and_a_third_is_reported(cluster, size=60 * MIB):
    mnt = set_up(cluster)
    os.mkdir(f"{mnt}/archive")
    originals = {f"archive/{number}": path for number, path in enumerate(installed_files(size))}
    for name, path in originals.items():
        shutil.copyfile(path, f"{mnt}/{name}")
    code(cluster, f"{mnt}/archive")
    wait_spread(*(f"{mnt}/{name}" for name in originals))
    cold = cluster.status()["cold"]
    print(f"        {cold['coded_bytes'] // MIB} MiB are coded, in {cold['parts_bytes'] // MIB} MiB", flush=True)
    assert 1.5 * cold["coded_bytes"] <= cold["parts_bytes"] < 1.55 * cold["coded_bytes"], cold
    cluster.umount(mnt)

    def compare_all():
        fresh = cluster.mount("fresh")
        assert all(filecmp.cmp(path, f"{fresh}/{name}", shallow=False) for name, path in originals.items())
        filecmp.clear_cache()
        cluster.umount(fresh)

    lost = [destroy(cluster, number) for number in (1, 2)]
    compare_all()
    for number in (1, 2):
        cluster.start(f"chunkserver-{number}")
    remove_servers(cluster, lost)
    victims = [cluster.programs()[f"chunkserver-{number}"]["address"] for number in (3, 4)]
    wait_for_data("the repair", lambda: not json.loads(attempt("ok-to-stop", *victims, "--master", cluster.masters(), "--json").stdout)["unreadable"], 900)
    wait_all_well(cluster)
    assert_consistent(cluster)
    for number in (1, 2, 5, 6):  # otherwise they would get the lost parts, and the third loss might be survived
        care(cluster, "maintenance", server(cluster, f"chunkserver-{number}")["server"], "1h")
    for number in (3, 4):
        destroy(cluster, number)
    compare_all()

    destroy(cluster, 5)
    wait_for("the loss to be reported", lambda: any("chunks are unreadable" in warning for warning in cluster.status()["warnings"]))
    assert attempt("status", "--master", cluster.masters()).returncode == 3
    mnt = cluster.mount(options="soft")  # the servers are only down, and may return
    name, path = max(originals.items(), key=lambda item: os.path.getsize(item[1]))
    with fails(errno.EIO), open(f"{mnt}/{name}", "rb", buffering=0) as damaged, open(path, "rb") as original:
        while block := damaged.read(MIB):
            assert block == original.read(len(block))


def with_two_gigabytes(cluster):
    two_lost_servers_are_survived_twice_and_a_third_is_reported(cluster, 2048 * MIB)


@three_masters
def programs_notice_nothing(cluster):
    mnt = set_up(cluster, servers=3)
    other = cluster.mount("other")
    data = bytearray(random.Random(1).randbytes(5 * MIB + 7))
    for name in ("mapped", "cut", "cloned"):
        write(f"{mnt}/{name}", data)
    with sqlite3.connect(f"{mnt}/db") as database:
        database.execute("create table t (x)")
        database.executemany("insert into t values (?)", [(os.urandom(1000),) for _ in range(3000)])
    cairn("usage", "on", mnt)
    cairn("sync", mnt)
    blocks, size = os.stat(f"{mnt}/cut").st_blocks, shutil.disk_usage(mnt).total
    code(cluster, mnt)
    assert os.stat(f"{other}/cut").st_blocks == blocks
    wait_for("du to show the parts", lambda: (usage := cairn_json("du", mnt))["stored_bytes"] < 1.55 * usage["bytes"])
    wait_for("df to show the gain", lambda: shutil.disk_usage(mnt).total > size + 8 * MIB)
    assert "4+2 when cold" in cairn("info", f"{mnt}/cut") and "\ncold: " in attempt("status", "--master", cluster.masters()).stdout
    cairn("snapshot", "create", mnt, "coded")

    with open(f"{other}/mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        assert pages[:] == data
        pages[2 * MIB:2 * MIB + 3] = b"new"
    assert uncached(f"{mnt}/mapped") == data[:2 * MIB] + b"new" + data[2 * MIB + 3:]
    os.truncate(f"{other}/cut", MIB + 1)
    os.truncate(f"{other}/cut", 2 * MIB)
    assert uncached(f"{mnt}/cut") == data[:MIB + 1] + bytes(MIB - 1)
    run(["cp", f"{other}/cloned", f"{other}/clone"])
    with open(f"{other}/clone", "ab") as f:
        f.write(b"more")
    assert uncached(f"{mnt}/clone") == data + b"more" and uncached(f"{mnt}/cloned") == data
    with database:
        database.execute("delete from t where rowid % 2 = 0")
    assert database.execute("select count(*), (select * from pragma_integrity_check) from t").fetchone() == (1500, "ok")
    database.close()
    cluster.kill("chunkserver-2")
    for name in ("mapped", "cut", "cloned"):
        assert uncached(f"{other}/.snapshots/coded/{name}") == data


def conversions_survive_killed_servers_beside_programs(cluster):
    cluster.master_count = 3
    mnt = set_up(cluster, cold_after="0s")
    cairn("goal", "set", mnt, "4+2")
    rows = [1]

    def execute(statement):
        with contextlib.closing(sqlite3.connect(f"{mnt}/db", isolation_level=None)) as database:
            return database.execute(statement).fetchone()

    def database_is_coded():
        told = attempt("info", f"{mnt}/db", "--json")  # fails during a long election
        return told.returncode == 0 and {chunk["cold"] for chunk in json.loads(told.stdout)["chunks"]} == {"coded"}

    def insert_when_coded():
        attempt("goal", "set", "--now", f"{mnt}/db", "4+2")  # after one slow scan, the next one for aged data may come late
        wait_for("the database to be coded", database_is_coded)
        execute("insert into t values (randomblob(5000))")
        rows[0] += 1

    execute("create table t as select randomblob(2000000) as x")
    with Load(mnt, workers=2, rest=0.1, files_max=20) as load, repeating(insert_when_coded):
        for victim in ("chunkserver-1", None, "chunkserver-4", None):
            wait_for("the database to be coded and written", lambda before=rows[0]: rows[0] > before)
            name = victim or wait_for("a leader", cluster.leader)
            cluster.kill(name)
            load.wait_for_steps(2)
            cluster.start(name)
            wait_for("the masters to be complete", lambda: attempt("master", "status", "--master", cluster.masters()).returncode == 0)
    assert execute("select count(*), (select * from pragma_integrity_check) from t") == (rows[0], "ok")
    wait_coded(cluster)
    load.folder = cluster.mount("other")
    load.check_all()
    assert_consistent(cluster)


def cold_data_moves_to_other_disks(cluster):
    kinds = {f"chunkserver-{i}": {"chunkserver": {"labels": '["flash"]' if i <= 3 else '["disk"]'}} for i in range(1, 7)}
    mnt = set_up(cluster, more=kinds)
    flash, disks = ({cluster.programs()[f"chunkserver-{i}"]["address"] for i in numbers} for numbers in ((1, 2, 3), (4, 5, 6)))
    data = os.urandom(2 * MIB)

    def lies_on(addresses, count):
        places = [replica["address"] for replica in cairn_json("info", f"{mnt}/f")["chunks"][0]["replicas"]]
        return len(places) == count and set(places) <= addresses

    wait_for("what coded data survives", lambda: "any 1 chunkserver" in cairn("goal", "set", mnt, "3@flash", "--cold", "4+2@disk"))
    write(f"{mnt}/f", data)
    cairn("sync", mnt)
    wait_for("copies on flash", lambda: lies_on(flash, 3))
    assert forms(f"{mnt}/f") == {"warm"}
    for words, addresses, count in ((["--now"], disks, 6), (["--cold", "2@disk"], disks, 2), (["--cold", "none"], flash, 3)):
        cairn("goal", "set", f"{mnt}/f", *words)
        wait_for(f"the effect of {words}", lambda addresses=addresses, count=count: lies_on(addresses, count))
        assert uncached(f"{mnt}/f") == data


def a_full_cluster_refuses_writes_to_coded_files_until_there_is_space(cluster):
    mnt = set_up(cluster, servers=3, more={"chunkserver": {"store": {"reserve": '"1MiB"'}}}, disk="150m")
    data = os.urandom(20 * MIB)
    write(f"{mnt}/cold", data)
    code(cluster, f"{mnt}/cold")

    def change():
        with open(f"{mnt}/cold", "r+b", buffering=0) as f:
            f.write(b"new")
            os.fsync(f.fileno())

    with fails(errno.ENOSPC), open(f"{mnt}/filler", "wb", buffering=0) as f:
        while True:
            f.write(bytes(MIB))
            os.fsync(f.fileno())
    with fails(errno.ENOSPC):
        change()
    assert uncached(f"{mnt}/cold") == data and forms(f"{mnt}/cold") == {"coded"}
    os.unlink(f"{mnt}/filler")
    cairn("sync", mnt)
    wait_for("free space", lambda: shutil.disk_usage(mnt).free > 36 * MIB)
    change()
    assert uncached(f"{mnt}/cold") == b"new" + data[3:]


def the_command_explains_itself(cluster):
    mnt = set_up(cluster, servers=2)
    home = make_directory(f"{mnt}/home")
    write(f"{home}/1")
    assert "4+2 needs 3 machines" in cairn("goal", "set", "-r", home, "4+2")
    assert cairn_json("goal", "get", f"{home}/1") | {"path": ""} == {"path": "", "goal": 3, "label": "", "min_copies": 2, "cold_goal": "4+2", "cold_label": ""}
    write(f"{mnt}/moved")
    os.rename(f"{mnt}/moved", f"{home}/moved")
    assert f"'cairn goal set -r {home}/moved --cold 4+2'" in cairn("goal", "get", f"{home}/moved")
    assert "moved here later keep their own goals" in cairn("goal", "set", "-r", home, "--cold", "4+2")
    assert "lacks" not in cairn("goal", "get", f"{home}/moved")
    assert "the cold goal 4+2 stays" in cairn("goal", "set", home, "2")
    refused("tape", "goal", "set", home, "4+2@tape")
    for text, words in (("4+2", ["6+3"]), ("or none", ["--cold", "0"]), ("cold goal already", ["4+2", "--cold", "2"]),
                        ("other than none", ["--cold", "none", "--now"]), ("./1", ["--cold", "2", "1"])):
        refused(text, "goal", "set", home, *words, status=2, cwd=home)
    assert cairn_json("goal", "get", home)["goal"] == 2


def a_repeated_command_finishes_the_tree(cluster):
    mnt = set_up(cluster, servers=3)
    os.mkdir(f"{mnt}/tree")
    for number in range(200):
        write(f"{mnt}/tree/{number}")
    paths = [entry.path for entry in os.scandir(f"{mnt}/tree")]
    cairn("goal", "set", f"{mnt}/tree", *paths[:100], *paths[150:160], "4+2")  # as an interrupted command leaves it
    cairn("goal", "set", "-r", f"{mnt}/tree", "4+2")
    assert cairn("goal", "get", *paths).count("4+2 when cold") == len(paths)


def lose_the_master(cluster):
    cluster.kill("master")
    shutil.rmtree(f"{cluster.dir}/master")


def expect_recovered(cluster, files):
    cluster.up()
    wait_for("every chunkserver to be heard", lambda: restore_finished(cluster))
    mnt = cluster.mount("recovered")
    for name in files:
        cairn("goal", "set", f"{mnt}/{name}", "4+2")
    metadata("accept", "--master", cluster.masters())
    wait_all_well(cluster)
    wait_for("the garbage to go", lambda: not check_of(cluster)["unknown_chunks"] and not cluster.status()["chunks"]["garbage"])
    assert_consistent(cluster)
    cluster.kill("chunkserver-1")
    for name, data in files.items():
        assert read(f"{mnt}/{name}") == data, name


def an_older_export_finds_the_parts(cluster):
    mnt = set_up(cluster, servers=4)
    files = {name: os.urandom(2 * MIB) for name in ("coded before", "coded after", "written after", "coded again")}
    for name, data in files.items():
        write(f"{mnt}/{name}", data)
    code(cluster, *(f"{mnt}/{name}" for name in files if name != "coded after"))
    dump = f"{cluster.folder}/dump"
    metadata("dump", dump, "--master", cluster.masters())
    cluster.kill("master")  # in a copy of a running master, the state can be ahead of the log
    shutil.copytree(f"{cluster.dir}/master", f"{cluster.folder}/old-master")
    cluster.up()
    for name in ("written after", "coded again"):
        files[name] = b"new" + files[name][3:]
        with open(f"{mnt}/{name}", "r+b") as f:
            f.write(b"new")
    cairn("sync", mnt)
    cairn("goal", "set", f"{mnt}/written after", "--cold", "none")
    code(cluster, f"{mnt}/coded after", f"{mnt}/coded again")
    cluster.umount(mnt)
    lose_the_master(cluster)

    # Masters that start with old metadata must not take the parts for garbage.
    os.rename(f"{cluster.folder}/old-master", f"{cluster.dir}/master")
    cluster.start("master")
    wait_for("the chunkservers to be refused", lambda: any("is refused" in warning for warning in cluster.status()["warnings"]))
    lose_the_master(cluster)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    import_into(cluster, dump)
    expect_recovered(cluster, files)


def servers_that_the_export_does_not_know_bring_their_parts_late(cluster):
    mnt = set_up(cluster)
    remove_servers(cluster, [destroy(cluster, number) for number in (4, 5, 6)])
    data = os.urandom(2 * MIB)
    write(f"{mnt}/f", data)
    cairn("sync", mnt)
    dump = f"{cluster.folder}/dump"
    metadata("dump", dump, "--master", cluster.masters())
    cluster.up()
    write(f"{mnt}/unknown", data)
    code(cluster, f"{mnt}/f", f"{mnt}/unknown")
    wait_spread(f"{mnt}/f", f"{mnt}/unknown")
    cluster.umount(mnt)
    lose_the_master(cluster)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    import_into(cluster, dump)
    for name in ("master", "chunkserver-1", "chunkserver-2", "chunkserver-3"):
        cluster.start(name)
    wait_for("the known chunkservers to be heard", lambda: restore_finished(cluster))
    assert check_of(cluster)["lost_chunks"] == 1
    cluster.up()
    wait_for_data("the parts to be found", lambda: check_of(cluster)["lost_chunks"] == 0)
    assert [check_of(cluster)[key] for key in ("unknown_chunks", "unknown_bytes")] == [1, len(data)]
    expect_recovered(cluster, {"f": data})


def a_rescue_finds_coded_files_that_no_backup_knows(cluster):
    mnt = set_up(cluster, servers=4, rescue={"interval": '"1s"'})
    files = {"known": os.urandom(2 * MIB), "new": os.urandom(3 * MIB + 5)}
    write(f"{mnt}/known", files["known"])
    wait_for_dumps(cluster, mnt, 2)
    cluster.kill("master")
    config = f"{cluster.dir}/config/master.toml"
    write(config, read(config).replace(b'interval = "1s"', b'interval = "0s"'))
    cluster.up()
    write(f"{mnt}/new", files["new"])
    code(cluster, f"{mnt}/known", f"{mnt}/new")
    inode = os.stat(f"{mnt}/new").st_ino
    cluster.umount(mnt)
    lose_the_master(cluster)
    assert json.loads(rescue(cluster, "--json").stdout)["lost_and_found"]
    expect_recovered(cluster, {"known": files["known"], f"lost+found/inode-{inode}": files["new"]})


if __name__ == "__main__":
    main([the_command_explains_itself, a_repeated_command_finishes_the_tree, programs_notice_nothing, cold_data_moves_to_other_disks,
          a_full_cluster_refuses_writes_to_coded_files_until_there_is_space,
          two_lost_servers_are_survived_twice_and_a_third_is_reported, conversions_survive_killed_servers_beside_programs,
          a_rescue_finds_coded_files_that_no_backup_knows],
         only_by_name=[an_older_export_finds_the_parts, servers_that_the_export_does_not_know_bring_their_parts_late, with_two_gigabytes])
