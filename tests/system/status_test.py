"""`cairn status`: warnings about full disks and incomplete upgrades. Wrong arguments of other commands for operators."""

import errno
import json
import os
import time

import local_cluster
from cut_off import in_own_network
from local_cluster import CAIRN, main, run, wait_for
from support.filling import write_file


def status(cluster):
    """Waits until the master answers."""
    done = wait_for("the status", lambda: (done := run([CAIRN, "status", "--master", cluster.masters()], check=False)).returncode != 4 and done)
    return done.returncode, done.stdout


def a_full_disk_is_no_healthy_one(cluster):
    cluster.chunkservers = 1
    cluster.configure({"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": {"reserve": '"16MiB"'}}})
    cluster.give_disk("chunkserver-1", "240m")
    cluster.up()
    mnt = cluster.mount()
    assert " full" not in status(cluster)[1], status(cluster)
    path = os.path.join(mnt, "large")
    assert write_file(path, 0, 170) == errno.ENOSPC
    wait_for("a warning", lambda: "is full and gets no new chunks" in status(cluster)[1])
    wait_for("its consequence", lambda: "NEW DATA CANNOT BE WRITTEN" in status(cluster)[1])
    assert status(cluster)[0] == 3 and "[cannot_write, critical]" in status(cluster)[1]
    found = cluster.status()
    assert found["health"]["level"] == "critical" and "cannot_write" in [warning["code"] for warning in found["coded_warnings"]], found
    os.unlink(path)
    wait_for("room, and no warning", lambda: " full" not in status(cluster)[1])


def an_unknown_version_is_not_another_version(cluster):
    """A new leader does not know the version of a chunkserver that is down. A new cluster has no upgrade to finalize."""
    cluster.up()
    cluster.kill("chunkserver-1")
    cluster.kill("master")
    cluster.start("master")
    wait_for("the master to list the chunkservers", lambda: "chunkserver-1" in status(cluster)[1])
    assert "several versions" not in status(cluster)[1], status(cluster)
    assert "downgrade: not possible" in status(cluster)[1] and cluster.status()["format"]["finalized"]
    assert "already finalized" in run([CAIRN, "cluster", "finalize", "--master", cluster.masters()]).stdout


def a_new_leader_is_given_time_to_hear_its_chunkservers(cluster):
    cluster.up()
    cluster.kill("chunkserver-1")
    cluster.kill("master")
    cluster.start("master")
    assert "the leader is new" not in status(cluster)[1]


def a_chunkserver_that_cannot_store_the_term_registers_slowly(cluster):
    cluster.chunkservers = 1
    cluster.up()
    os.mkdir(os.path.join(cluster.dir, "chunks-1", "STATE.new"))
    cluster.kill("master")
    before, began = cluster.log_text().count("master.server_registered"), time.monotonic()
    cluster.start("master")
    wait_for("four attempts", lambda: cluster.log_text().count("master.server_registered") >= before + 4)
    assert time.monotonic() - began >= 3


def an_unfinished_upgrade_is_seen(cluster):
    """One chunkserver reports another version: its program is a copy with a changed version string."""
    cluster.up()
    assert "several versions" not in status(cluster)[1], status(cluster)
    version = run([CAIRN, "--version"]).stdout.split()[-1]
    other = "9" + version[1:]
    with open(os.path.join(local_cluster.BIN, "cairn-chunkserver"), "rb") as f:
        program = f.read()
    path = os.path.join(cluster.folder, "cairn-chunkserver")
    with open(path, "wb") as f:
        f.write(program.replace(version.encode(), other.encode()))
    os.chmod(path, 0o755)
    cluster.kill("chunkserver-1")
    programs, local_cluster.BIN = local_cluster.BIN, cluster.folder
    try:
        cluster.start("chunkserver-1")
    finally:
        local_cluster.BIN = programs
    wait_for("both versions", lambda: "several versions run" in status(cluster)[1])
    wait_for("their programs", lambda: f"{version} (chunkservers 2, masters 1); {other} (chunkservers 1)" in status(cluster)[1])


def chunkservers_are_listed_where_a_name_is_wrong(cluster):
    cluster.chunkservers = 1
    cluster.tcp = True
    cluster.configure({})
    path = os.path.join(cluster.dir, "config", "chunkserver-1.toml")
    with open(path) as f:
        lines = [line for line in f if not line.startswith("domain")]
    with open(path, "w") as f:
        f.writelines(lines)
    cluster.up()
    server = cluster.status()["servers"][0]
    assert server["domain"] == "127.0.0.1", "scripts group chunkservers by it"
    for verb in ("drain", "undrain", "maintenance", "disks", "remove"):
        for name in ("0123456789abcdef", "0", "127.0.0.1:1", "elsewhere"):
            if server["server"].startswith(name):
                continue
            arguments = [name, "1h30min"] if verb == "maintenance" else [name]
            done = run([CAIRN, "server", verb, *arguments, "--master", cluster.masters()], check=False)
            assert done.returncode in (1, 2) and f"'{name}'" in done.stdout and server["server"] in done.stdout, done.stdout
    assert json.loads(run([CAIRN, "server", "disks", "--json", "--master", cluster.masters()]).stdout)


def a_patience_of_fifty_days_is_not_cut_short(cluster):
    """In 32 bits, this many milliseconds would be 704."""
    cluster.chunkservers = 1
    cluster.configure({"master": {"chunks": {"server_dead": '"4294968 s"', "repair_delay": '"4294968 s"'}}})
    cluster.up()
    cluster.kill("chunkserver-1")
    time.sleep(2)
    assert cluster.status()["servers"][0]["alive"]


def empty_arguments_are_refused(cluster):
    """An unset shell variable must not turn a command into another one."""
    for words in (["cluster", "revoke", ""], ["export", "add", "", "--client", "*"], ["export", "remove", "", "--client", "*"],
                  ["server", "maintenance", "1", ""], ["server", "drain", "1", "--disk", ""]):
        done = run([CAIRN, *words, "--master", f"unix:{cluster.folder}/none"], check=False)
        assert done.returncode == 2 and "must not be empty" in done.stdout, (words, done.stdout)


def a_token_can_be_made_after_the_masters_were_added(cluster):
    authority = f"{cluster.folder}/authority"
    run([CAIRN, "cluster", "init", authority])
    token = [CAIRN, "cluster", "token", authority, "--role", "client", "--name", "laptop"]
    assert "masters are missing" in run(token, check=False).stdout
    with open(f"{authority}/masters", "w") as f:
        f.write("127.0.0.1:9400\n")
    run(token)


if __name__ == "__main__":
    in_own_network()  # so that no other test takes the cluster's ports
    main([an_unknown_version_is_not_another_version, a_new_leader_is_given_time_to_hear_its_chunkservers,
          a_chunkserver_that_cannot_store_the_term_registers_slowly,
          an_unfinished_upgrade_is_seen, chunkservers_are_listed_where_a_name_is_wrong, a_full_disk_is_no_healthy_one,
          a_patience_of_fifty_days_is_not_cut_short, empty_arguments_are_refused,
          a_token_can_be_made_after_the_masters_were_added])
