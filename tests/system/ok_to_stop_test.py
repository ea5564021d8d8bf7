"""cairn ok-to-stop and cairn master remove with real processes, as a script for rolling restarts uses them."""

import os
from unittest import mock

from local_cluster import CAIRN, PATIENCE, main, run, wait_for


def a_second_server_may_stop_only_when_the_first_is_back(cluster):
    cluster.up()

    def ask(*words):
        return run([CAIRN, *words, "--master", cluster.masters()], timeout=2 * PATIENCE, check=False)

    leader = wait_for("a leader", cluster.leader)
    followers = [name for name in ("master", "master-2", "master-3") if name != leader]
    servers = {one["domain"]: one["server"] for one in cluster.status()["servers"]}
    master = cluster.programs()[followers[1]]["address"]
    for first, second in (("chunkserver-1", servers["chunkserver-2"]), (followers[0], master)):
        assert ask("ok-to-stop", second, "--wait", f"{PATIENCE}s").returncode == 0
        cluster.kill(first)
        assert ask("ok-to-stop", second).returncode in (3, 4)
        assert ask("ok-to-stop", second, "--wait", "1s").returncode in (3, 4)
        if second == master:
            removal = ask("master", "remove", master)
            assert removal.returncode == 1 and "are needed" in removal.stdout, removal.stdout
        cluster.start(first)
        assert ask("ok-to-stop", second, "--wait").returncode == 0
    assert ask("ok-to-stop", "no-such-host", "--wait").returncode == 2

    # The masters keep their connections, but the command cannot learn the followers' machines.
    leader = wait_for("a leader", cluster.leader)
    for name, program in cluster.programs().items():
        if name.startswith("master") and name != leader:
            os.unlink(program["address"].removeprefix("unix:"))
    assert ask("ok-to-stop", servers["chunkserver-2"]).returncode in (3, 4)


def a_chunkserver_that_is_down_only_for_the_leader_may_be_needed(cluster):
    cluster.master_count = cluster.chunkservers = 1
    cluster.up()
    mount = cluster.mount()
    with open(f"{mount}/file", "w") as f:
        f.write("data")
    cluster.umount(mount)
    question = [CAIRN, "ok-to-stop", cluster.status()["servers"][0]["server"], "--master", cluster.masters()]
    cluster.kill("chunkserver-1")
    wait_for("a dead server may stop", lambda: run(question, check=False).returncode == 0)
    with mock.patch.object(cluster, "masters", lambda: f"unix:{cluster.folder}/none"):
        cluster.start("chunkserver-1")
    wait_for("the refusal", lambda: "answers this command" in run(question, check=False).stdout)


if __name__ == "__main__":
    main([a_second_server_may_stop_only_when_the_first_is_back, a_chunkserver_that_is_down_only_for_the_leader_may_be_needed], masters=3)
