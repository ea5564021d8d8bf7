"""The commands report which losses the data survives, and the report holds when the servers are really gone."""

import os
import re

from local_cluster import main, wait_for
from support.coded_files import code, uncached
from support.tree_tools import MIB, attempt, cairn, start, write
from support.upkeep import server


def survives(cluster, what, **wanted):
    """Waits until the judgement has these fields, and returns the status."""
    def status():
        found = cluster.status()
        return found if wanted.items() <= found["survives"].items() else None

    return wait_for(what, status)


def ask(cluster, *words):
    return attempt(*words, "--master", cluster.masters())


def a_local_cluster_is_healthy_and_says_how_little_it_survives(cluster):
    mnt = start(cluster)[0]
    write(f"{mnt}/scratch", b"")
    cairn("goal", "set", f"{mnt}/scratch", "1")
    for name in ("scratch", "file"):
        write(f"{mnt}/{name}", b"data")
    cairn("sync", mnt)
    wait_for("a healthy cluster", lambda: ask(cluster, "status").stdout.endswith("\nhealthy\n"))
    line = "no disk, any 2 chunkservers, no machine; 0 of 1 master"
    status = survives(cluster, "all copies to count", text=line, below_goal=False)
    assert [(one["goal"], one["chunkservers"]) for one in status["survives"]["apart"]] == [("1", 0)]
    wait_for("the line in the status", lambda: f"\nsurvives: {line}\n  counted apart" in ask(cluster, "status").stdout)
    wait_for("the line from doctor", lambda: f"survives: {line}" in ask(cluster, "doctor").stdout)

    os.unlink(f"{mnt}/scratch")
    first = server(cluster, "chunkserver-1")["server"]
    wait_for("the consent", lambda: "at least: no disk, any 1 chunkserver," in ask(cluster, "ok-to-stop", first).stdout)
    consent = ask(cluster, "ok-to-stop", first)
    assert consent.returncode == 0 and consent.stdout.startswith("ok to stop: ") and "but some data may not survive" in consent.stdout, consent.stdout
    cluster.kill("chunkserver-1")
    status = survives(cluster, "the loss to count", chunkservers=1, below_goal=True, repairing=False)
    assert any("start what is down" in note for note in status["survives"]["notes"]), status


def move_to_room(cluster, number, room):
    name = f"chunkserver-{number}"
    cluster.kill(name)
    with open(f"{cluster.dir}/config/{name}.toml", "r+") as config:
        text = re.sub(r"(?m)^domain = .*$", f'domain = "{room}"', config.read())
        config.seek(0)
        config.truncate()
        config.write(text)
    cluster.start(name)


def coded_data_survives_a_room_as_soon_as_there_are_three(cluster):
    cluster.chunkservers = 6
    mnt = start(cluster)[0]
    for number, room in enumerate("aaabbb", 1):
        move_to_room(cluster, number, room)
    data = os.urandom(2 * MIB)
    write(f"{mnt}/file", data)
    code(cluster, f"{mnt}/file")
    status = survives(cluster, "the warning", domains=[{"level": 1, "count": 0, "example": "a"}], chunkservers=2, below_goal=True)
    assert any('4+2 does not survive the loss of 1 domain like "a"' in warning for warning in status["warnings"]), status
    assert ask(cluster, "status").returncode == 3
    wait_for("the warning of goal set", lambda: "although copies do" in cairn("goal", "set", f"{mnt}/file", "4+2"))
    last = server(cluster, "chunkserver-6")["server"]
    assert "will no longer survive the loss of 2 chunkservers" in ask(cluster, "server", "drain", last).stdout
    ask(cluster, "server", "undrain", last)

    move_to_room(cluster, 4, "a")
    move_to_room(cluster, 6, "c")
    survives(cluster, "the parts to move", domains=[{"level": 1, "count": 1, "example": "a"}], below_goal=False)
    cluster.umount(mnt)
    for number in (1, 2, 3, 4):
        cluster.kill(f"chunkserver-{number}")
    assert uncached(cluster.mount("fresh") + "/file") == data


if __name__ == "__main__":
    main([a_local_cluster_is_healthy_and_says_how_little_it_survives, coded_data_survives_a_room_as_soon_as_there_are_three])
