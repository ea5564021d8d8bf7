"""`cairn top` names the program, directory, user and mount that cause the load."""

import contextlib
import json
import os

from local_cluster import CAIRN, PATIENCE, main, wait_for
from support.tree_tools import ALICE, BOB, attempt, cairn
from support.workloads import on_a_terminal, program


def top(*words, uid=0):
    done = attempt("top", "--json", *words, uid=uid)
    return json.loads(done.stdout) if done.returncode == 0 else None


def first(view, answer):
    return max(answer[view], key=lambda row: row["calls_per_second"], default={"name": None}) if answer else {"name": None}


def names(view, answer):
    return {row["name"] for row in answer[view]}


def one_program_among_ten_floods_a_directory(cluster):
    cluster.master_count = 3
    cluster.up()
    one = cluster.mount("one")
    os.mkdir(f"{one}/projects")
    two = cluster.mount("two", "subdir=projects/")
    masters = ["--master", cluster.masters()]
    with contextlib.ExitStack() as programs:
        for i in range(9):
            programs.enter_context(program(cluster, f"calm{i}", "echo x > file; sleep 0.5", f"{one}/calm{i}"))
        flood = programs.enter_context(program(cluster, "flood", "for i in 1 2 3 4 5 6 7 8; do : > f$i; done; sleep 0.01", f"{two}/spool", ALICE))

        def named():
            answer = top(*masters)
            return first("programs", answer)["name"] == "flood" and len(answer["programs"]) >= 10 and answer

        answer = wait_for("the flood", named)
        assert first("programs", answer)["pid"] == flood.pid and first("programs", answer)["place"].endswith(two), answer["programs"]
        assert first("directories", answer)["name"] == "/projects/spool", answer["directories"]
        assert first("files", answer)["name"].startswith("/projects/spool/f"), answer["files"]
        assert first("mounts", answer)["name"].endswith(two) and first("users", answer)["name"] != "root", answer
        assert len(answer["disks"]) == 3 and all(row["reported"] for row in answer["chunkservers"]), answer
        wait_for("the load of the disks", lambda: any(row["written_bytes_per_second"] > 0 for row in top(*masters)["disks"]))

        with on_a_terminal([CAIRN, "top", *masters]) as terminal:
            terminal.shows(b"flood  (pid")
            terminal.type(b"2")
            terminal.shows(b"DIRECTORY")
            cluster.kill(cluster.leader())
            programs.enter_context(program(cluster, "late", ": > f; sleep 0.01", f"{one}/after-failover"))
            terminal.shows(b"/after-failover")
            terminal.type(b"q")
            terminal.shows(b"\033[?1049l")
            assert terminal.process.wait(PATIENCE) == 0


def users_see_only_their_own_calls_and_names_stay_text(cluster):
    cluster.up()
    mnt = cluster.mount()
    script = ": > f; sleep 0.01"
    with program(cluster, "a\033[31m", script, f"{mnt}/alice\033[2J", ALICE), program(cluster, "bobs", script, f"{mnt}/secret", BOB):
        wait_for("both programs", lambda: {"a\033[31m", "bobs"} <= names("programs", top(mnt)))
        own = wait_for("her calls", lambda: (answer := top(mnt, uid=ALICE)) and answer["programs"] and answer)
        assert "a\033[31m" in names("programs", own) and "secret" not in json.dumps(own) and "bobs" not in json.dumps(own), own
        assert own["own_only"] and not top(mnt)["own_only"] and "only your own calls" in cairn("top", mnt, uid=ALICE)
        assert names("directories", top(f"{mnt}/secret")) <= {f"{mnt}/secret"}
        text = wait_for("her directory", lambda: "alice" in (text := cairn("top", mnt)) and text)
        assert "alice\\x1b[2J" in text and "\033" not in text, text
        assert attempt("top", "--master", cluster.masters(), uid=ALICE).returncode != 0


def mistakes_are_explained(cluster):
    cluster.up()
    mnt = cluster.mount()
    for words, status, text in ((["/"], 1, "not on a Cairn mount"), ([mnt, "--view", "disks"], 2, "leave out the directory"),
                                (["--sort", "size"], 2, "calls"), ([f"{mnt}/missing"], 1, "No such file")):
        done = attempt("top", *words)
        assert done.returncode == status and text in done.stdout, (words, done.returncode, done.stdout)


main([one_program_among_ten_floods_a_directory, users_see_only_their_own_calls_and_names_stay_text, mistakes_are_explained])
