"""`cairn mirror`, `send` and `receive` between real clusters. mirror_sim_test has the faults.

    mirror_test.py [NAME...]
"""

import json
import os
import random
import re
import shlex
import shutil
import signal
import subprocess

from local_cluster import BIN, CAIRN, PATIENCE, main, run, wait_for, wait_for_data
from support.coded_files import forms
from support.dumps import import_into, restore_finished
from support.hosts import SOURCE
from support.mirrors import pull_once, pulling, second_site, serving, status_of, wait_rounds
from support.tree_tools import (ALICE, MIB, assert_consistent, assert_tree, attempt, cairn, cairn_json, describe, make_directory,
                                make_varied_tree, read, refused, start, write)


def manual_block(words, page="mirror"):
    blocks = re.findall(r"^```sh\n(.*?)^```$", read(f"{SOURCE}/docs/{page}.md").decode(), re.S | re.M)
    return next(block for block in blocks if words in block)


def shell(script, **kwargs):
    return run(["bash", "-ec", script], env={**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}"}, **kwargs)


def checksum(snapshot):
    return cairn("snapshot", "checksum", snapshot).split()[0]


def code(path):
    cairn("sync", path)
    cairn("goal", "set", "--now", path, "4+2")
    wait_for("the file to be coded", lambda: forms(path) == {"coded"})


def the_manual_leads_to_a_failover_and_back(cluster):
    def do(words):
        return shell(manual_block(words).replace("/var/lib/", f"{cluster.folder}/").replace("/mnt/", f"{cluster.folder}/")).stdout

    cluster.mounts += [f"{cluster.folder}/a", f"{cluster.folder}/b"]
    try:
        assert do("echo one").endswith("one\n")
        assert do("echo two").endswith("one\nthree\none\ntwo\n")
        do("down --directory /var/lib/cairn-b")
    finally:
        for site in "ab":
            attempt("local", "down", "--directory", f"{cluster.folder}/cairn-{site}")


def two_services_follow_the_commands_for_an_emergency(cluster):
    mount, = start(cluster)
    a, b = make_directory(f"{mount}/a"), f"{mount}/b"
    etc = make_directory(f"{cluster.folder}/etc/cairn")

    def commands(words):
        lines = manual_block(words).splitlines()
        return "\n".join(line.replace("/mnt/cairn/db", a if line.endswith("# at A") else b) for line in lines)

    def with_unit(script):
        """Only the script sees this /etc."""
        write(f"{etc}/mirror-db.conf",
              f"CAIRN_MIRROR_DIRECTORY={a}/\nCAIRN_MIRROR_OPTIONS=\"--standby --from false \\\n --from 'cairn mirror serve {b}'\"\n".encode())
        return shell(shlex.join(["unshare", "--mount", "sh", "-ec", f"mount --bind {cluster.folder}/etc /etc; {script}"])).stdout

    refused("without --standby", "mirror", "pull", b, *serving(a), "--standby")
    pull_once(b, a)
    with pulling(a, b, "--standby") as at_a, pulling(b, a, "--standby") as at_b:
        shell(commands("promote --force /mnt/cairn/db"))
        write(f"{a}/late")
        write(f"{b}/new")
        wait_for("both warnings", lambda: all("both have changed" in (status_of(one)["warning"] or "") for one in (a, b)))
        refused(f"'cairn mirror failback {a}'", "mirror", "failback", b, *serving(a))
        refused("add --from", "mirror", "failback", a, status=2)
        assert "nothing was changed" in with_unit(f"cairn mirror failback --dry-run --master {cluster.masters()} /a")
        said = with_unit(commands("failback /mnt/cairn/db"))
        assert "1 change since" in said and "\n  late\n" in said, said
        assert os.listdir(re.search("previous content is in (.*)", said)[1]) == ["late"] and os.listdir(a) == ["new"]
        shell(commands("demote /mnt/cairn/db"))
        write(f"{a}/back")
        wait_for_data("B to follow", lambda: os.path.exists(f"{b}/back"))
        wait_for("no warning", lambda: attempt("mirror", "status", "--master", cluster.masters()).returncode == 0)
        for service in (at_a, at_b):
            assert service.poll() is None
            service.terminate()
            assert service.wait(PATIENCE) == 0


def the_single_steps_of_a_failback_work(cluster):
    mount, = start(cluster)
    a, b = make_directory(f"{mount}/a"), f"{mount}/b"
    pull_once(b, a)
    write(f"{a}/late")
    cairn("mirror", "promote", "--force", b)
    write(f"{b}/new")
    cairn("mirror", "demote", a)
    refusal = run([CAIRN, "mirror", "pull", a, *serving(b), "--once"], check=False)
    assert refusal.returncode == 1, refusal.stdout
    kept = cairn("mirror", "revert", a, re.search(r"last common state is (\S+)\.", refusal.stdout)[1]).split()[-1]
    pull_once(a, b)
    assert os.listdir(kept) == ["late"] and os.listdir(a) == ["new"]
    cairn("mirror", "demote", b)
    with pulling(a, b) as pull:
        assert "has everything that its source had" in cairn("mirror", "promote", a)
        assert pull.wait(PATIENCE) == 0
    write(f"{a}/back")
    pull_once(b, a)
    assert_tree(b, describe(a))


def a_failback_allows_for_a_third_site(cluster):
    mount, = start(cluster)
    a, b, c = make_directory(f"{mount}/a"), f"{mount}/b", f"{mount}/c"
    pull_once(b, a)
    pull_once(c, a)
    cairn("mirror", "promote", "--force", b)
    refused(f"{status_of(b)['name']}, may have taken over", "mirror", "failback", a, *serving(c))
    cairn("mirror", "promote", "--force", c)  # B is lost, too
    cairn("mirror", "failback", a, *serving(c))
    pull_once(a, c, "--keep", "1d")  # the service stores rules, too
    cairn("mirror", "promote", "--force", a)
    cairn("mirror", "failback", c, *serving(a))
    refused("Choose the site", "mirror", "pull", b, *serving(a), "--once", status=2)
    for name in os.listdir(f"{a}/.snapshots"):
        attempt("snapshot", "delete", a, name)
    for one, other in ((a, b), (b, a)):
        refused("nothing shows whether", "mirror", "failback", one, *serving(other))
    cairn("mirror", "forget", "--force", a, status_of(b)["name"])
    refused("nothing shows whether", "mirror", "failback", a, *serving(b), "--resync")
    refused("is empty", "mirror", "failback", a, *serving(b), "--resync", "--force")
    write(f"{a}/still writable")
    cairn("mirror", "demote", b, "--to", status_of(a)["name"])
    refused("nothing shows whether", "mirror", "failback", b, *serving(a), "--resync")


def warnings_with_code(cluster, code):
    return [f"{one['text']}; {one['remedy']}" for one in cluster.status()["coded_warnings"] if one["code"] == code]


def advised(text, command):
    """The words of the first `cairn COMMAND ...` that the text has in quotes."""
    return shlex.split(re.search(f"'cairn ({command} [^']*)'", text)[1])


def a_failback_names_the_settings_that_a_rollback_has_displaced(cluster):
    mount, = start(cluster)
    a, b, masters = f"{mount}/a", f"{mount}/b", ["--master", cluster.masters()]
    reports, inbox = make_directory(f"{a}/reports"), make_directory(f"{a}/team/inbox")
    cairn("export", "add", "/a/reports", "--client", "laptop", "--read-only", "--as", "7:8,9", "--bytes-per-second", "1MiB", *masters)
    cairn("export", "add", "/a/team", "--client", "desk", *masters)  # it limits nothing
    cairn("changes", "on", inbox)
    cairn("rate", "set", inbox, "--changes-per-second", "1k")
    cairn("trash", "set", inbox, "1h")
    cairn("claim", "take", inbox)
    pull_once(b, a)
    state = status_of(b)["state"]
    cairn("mirror", "promote", "--force", b)
    os.rename(f"{b}/team", f"{b}/renamed")
    assert "another directory" not in cairn("mirror", "failback", a, *serving(b))
    os.rename(f"{b}/renamed", f"{b}/team")
    assert "another directory" not in pull_once(a, b) and not warnings_with_code(cluster, "export_displaced")

    previous = re.search("previous content is in (.*)", cairn("snapshot", "restore", f"{b}/.snapshots/{state}"))[1]
    assert dict(re.findall(r"(\S+) is now another directory.* has lost its (.*?)\.", cairn("mirror", "failback", a, *serving(b)))) == {
        reports: "exports", f"{a}/team": "exports", inbox: "claim, list of changes, rate limit, trash time"}
    moved, = warnings_with_code(cluster, "export_displaced")
    assert "/a/reports to laptop has moved away" in moved, moved
    before = [one for one in cairn_json("export", "list", *masters) if one["client"] == "laptop"]
    cairn(*advised(moved, "export add"), *masters)
    assert {**before[0], "path": "/a/reports"} in cairn_json("export", "list", *masters)
    assert not warnings_with_code(cluster, "export_displaced")

    cairn("export", "remove", "/a/reports", "--client", "laptop", *masters)
    shutil.rmtree(previous)
    pull_once(a, b)
    ended, = warnings_with_code(cluster, "export_displaced")
    cairn(*advised(ended, "export remove"), *masters)
    assert not warnings_with_code(cluster, "export_displaced")


def changes_of_roles_tell_what_becomes_of_locks(cluster):
    mount, = start(cluster)
    a, b = make_directory(f"{mount}/a"), f"{mount}/b"
    cairn("snapshot", "schedule", a, "--every", "1s", "--keep", "1h:1h", "--lock", "1h")
    wait_for("a locked snapshot", lambda: os.path.isdir(f"{a}/.snapshots"))
    pull_once(b, a, "--with-settings")
    assert "new snapshots of /b are not locked" in cairn("mirror", "promote", "--force", b)

    home = make_directory(f"{a}/home")
    cairn("snapshot", "create", home, "own", "--lock", "1h")
    advice = refused("Their last lock ends in", "mirror", "failback", a, *serving(b))
    cairn(*advised(advice, "snapshot unlock"), "--master", cluster.masters())
    shell(f"cairn {' '.join(advised(advice, 'snapshot delete'))}")
    cairn("mirror", "failback", a, *serving(b))
    weakened, = warnings_with_code(cluster, "locking_weakened")
    assert "a failback" in weakened and "--lock 1h" in weakened, weakened
    pull_once(a, b, "--keep", "1h:1h", "--lock", "1h")
    assert not warnings_with_code(cluster, "locking_weakened")
    assert "not locked" not in cairn("mirror", "promote", "--force", a)


def a_promoted_site_keeps_its_states_until_they_are_pruned(cluster):
    mount, = start(cluster)
    a, b = make_directory(f"{mount}/a"), f"{mount}/b"
    states = []
    for options in (["--keep", "all", "--lock", "1h"], ["--lock", "0"], [], [], []):
        write(f"{a}/file", os.urandom(MIB))
        pull_once(b, a, *options)
        states.append(status_of(b)["state"])
    locked, kept, *_, needed = states
    cairn("mirror", "keep", b, kept)
    refused("it is a mirror", "mirror", "prune", b)
    assert not cluster.status()["leftover_states"]
    prune = advised(cairn("mirror", "promote", "--force", b), "mirror prune")
    cairn("snapshot", "create", b, "own")
    assert cluster.status()["leftover_states"] == [{"path": "/b", "count": 3, "locked": 1, "kept_bytes": 3 * MIB}]
    assert "'cairn mirror prune MOUNTPOINT/b'" in attempt("status", "--master", cluster.masters()).stdout
    weakened, = warnings_with_code(cluster, "locking_weakened")
    assert "end with 'cairn mirror promote'" in weakened, weakened

    assert "would delete 2 received states, which frees up to 2" in cairn(*prune, "--dry-run")
    assert "deleted 0" in cairn(*prune, "--older-than", "1d")
    assert "deleted 2" in cairn(*prune)
    assert set(os.listdir(f"{b}/.snapshots")) == {locked, kept, needed, "own"}
    cairn("mirror", "failback", a, *serving(b))


def a_stream_between_rounds_keeps_the_roles(cluster):
    mount, = start(cluster)
    a, b = make_directory(f"{mount}/a"), f"{mount}/b"
    pull_once(b, a)
    cairn("snapshot", "create", a, "disk")
    send = f"cairn send --since {status_of(b)['state']} {a}/.snapshots/disk"
    assert "has this state already" in shell(f"{send} | cairn receive {a}", check=False).stdout
    shell(f"{send} | cairn receive {b}")
    cairn("mirror", "promote", "--force", b)
    cairn("mirror", "failback", a, *serving(b))


def the_limit_of_inodes_stops_no_failover(cluster):
    cluster.configure({"master": {"limits": {"inodes": 15}}})
    mount, = start(cluster)
    a, b = make_directory(f"{mount}/a"), f"{mount}/b"
    write(f"{a}/old")
    pull_once(b, a)
    before = describe(b)
    os.unlink(f"{a}/old")
    for i in range(8):
        make_directory(f"{a}/new/{i}")
    refused("limits.inodes", "mirror", "pull", b, *serving(a), "--once")
    cairn("mirror", "promote", "--force", b)
    assert_tree(b, before)


def the_end_of_a_chain_undoes_its_promotion(cluster):
    mount, = start(cluster)
    a, b, c = make_directory(f"{mount}/a"), f"{mount}/b", f"{mount}/c"
    pull_once(b, a)
    pull_once(c, b)
    refused("may have taken over", "mirror", "failback", a, *serving(c), "--force")
    cairn("mirror", "promote", "--force", c)
    write(f"{c}/drill")
    write(f"{a}/production")
    pull_once(b, a)
    refused("which may be in use", "mirror", "failback", c, *serving(b))
    cairn("mirror", "failback", c, *serving(b), "--force")
    assert_tree(c, describe(a))


def streams_keep_everything_and_damaged_ones_change_no_snapshot(cluster):
    mount, = start(cluster)
    db, restored = f"{mount}/db", f"{mount}/restored"
    make_varied_tree(db)
    cairn("snapshot", "create", db, "monday")
    os.rename(f"{db}/a", f"{db}/empty/a")
    os.unlink(f"{db}/link")
    write(f"{db}/new", random.Random(1).randbytes(3 * MIB))
    cairn("snapshot", "create", db, "tuesday")
    shell(manual_block("cairn send", "streams").replace("/mnt/cairn", mount), cwd=cluster.folder)
    assert_tree(restored, describe(db))
    for name in ("monday", "tuesday"):
        assert checksum(f"{restored}/.snapshots/{name}") == checksum(f"{db}/.snapshots/{name}")
    assert checksum(f"{db}/.snapshots/monday") != checksum(f"{db}/.snapshots/tuesday")

    def receive(stream):
        return subprocess.run([CAIRN, "receive", f"{mount}/again"], input=stream, capture_output=True, timeout=PATIENCE, check=False)

    monday, tuesday = read(f"{cluster.folder}/monday.cairn"), read(f"{cluster.folder}/tuesday.cairn")
    estimate, unit = cairn("send", "--dry-run", f"{db}/.snapshots/monday").split()[:2]
    assert unit == "bytes" and abs(int(estimate) - len(monday)) < len(monday) // 100, (estimate, len(monday))
    assert b"begins at the snapshot monday" in receive(tuesday).stderr
    assert not os.path.exists(f"{mount}/again")
    assert receive(monday).returncode == 0
    changed = tuesday[:-MIB] + bytes([tuesday[-MIB] ^ 1]) + tuesday[1 - MIB:]
    for stream, reason in ((tuesday[:-1], b"cut off"), (changed, b"damaged"), (monday, b"already"), (b"text" * 9, b"not a stream")):
        done = receive(stream)
        assert done.returncode == 1 and reason in done.stderr, done.stderr
    assert_tree(f"{mount}/again/.snapshots/monday", describe(f"{db}/.snapshots/monday"))
    assert receive(tuesday).returncode == 0
    assert_tree(f"{mount}/again", describe(db))
    assert_consistent(cluster)


def streams_of_version_1_are_read(cluster):
    mount, = start(cluster)
    shell(f"cat version-1-whole version-1-changes | cairn receive {mount}/old", cwd=f"{SOURCE}/tests/fuzz/corpus/stream")
    found = describe(f"{mount}/old")
    assert sorted(found) == ["", "/fifo", "/large", "/link", "/new", "/new/again", "/new/moved", "/new/moved/file", "/new/one", "/new/two"]
    assert read(f"{mount}/old/new/moved/file") == bytes(4096) + b"x" * 4096 + b"end"
    assert read(f"{mount}/old/large") == b"changed" + b"y" * (2 * MIB - 7)
    assert (found["/new/moved/file"]["same as"], found["/new/two"]["same as"]) == ("/new/again", "/new/one")
    assert found["/link"]["target"] == "old/file"
    file = found["/new/again"]
    assert (file["mode"], file["owner"], file["mtime"], file["xattrs"]) == ("0o100640", (1000, 2000), 10**18, {"user.colour": b"blue"})


def coded_files_are_mirrored_and_both_sites_notice_a_stall(cluster):
    mount, = start(cluster)
    source = make_directory(f"{mount}/db")
    write(f"{source}/cold", random.Random(1).randbytes(8 * MIB))
    code(f"{source}/cold")
    with second_site() as (site, other):
        mirror, link = f"{other}/db", f"{site.folder}/newest"
        pull_once(mirror, source)
        first = f"{mirror}/.snapshots/{status_of(mirror)['state']}"  # --keep may delete later ones
        code(f"{mirror}/cold")
        with open(f"{source}/cold", "r+b") as f:
            os.pwrite(f.fileno(), b"changed", 5 * MIB)
        assert int(re.search(r"in (\d+) bytes", pull_once(mirror, source))[1]) < 10_000
        assert_tree(mirror, describe(source))
        assert status_of(source)["peer"] == status_of(mirror)["name"] != status_of(mirror)["peer"] == status_of(source)["name"]

        with pulling(mirror, source, "--max-lag", "2s", "--link", link) as pull:
            wait_for_data("the link and the verification", lambda: os.path.islink(link) and status_of(mirror)["verified"])
            cairn("snapshot", "restore", first, f"{other}/drill")
            write(f"{other}/drill/cold")
            write(f"{source}/new")
            wait_rounds(mirror, 2)
            wait_for_data("the new file", lambda: os.path.exists(f"{link}/new"))
            pull.send_signal(signal.SIGTERM)
            assert pull.wait(PATIENCE) == 0
        for one, directory in ((cluster, source), (site, mirror)):
            wait_for("the warning", lambda: "behind" in (status_of(directory)["warning"] or ""))
            refused("cairn mirror pull", "mirror", "status", directory, status=3)
            assert any("behind" in warning for warning in one.status()["warnings"])
            assert "behind" in json.dumps(json.loads(attempt("doctor", "--master", one.masters(), "--json").stdout))
        refused("says: no route", "mirror", "pull", mirror, "--once", "--from", "echo no route >&2")
        assert "no route" in status_of(mirror)["error"]
        assert_consistent(site)


def the_trees_are_compared_after_a_recovery(cluster):
    mount, = start(cluster)
    source, mirror, dump = make_directory(f"{mount}/db"), f"{mount}/copy", f"{cluster.folder}/dump"
    write(f"{source}/file")
    pull_once(mirror, source)
    cairn("metadata", "dump", dump, "--master", cluster.masters())
    cluster.kill("master")
    shutil.rmtree(f"{cluster.dir}/master")
    import_into(cluster, dump)
    cluster.start("master")
    wait_for("the recovery", lambda: restore_finished(cluster))
    assert "not yet compared" in status_of(mirror)["warning"]
    for _ in range(2):  # the first round reports the source's recovery
        pull_once(mirror, source, "--verify-rate", "0")
    assert status_of(mirror)["warning"] is None and status_of(mirror)["verified"]


def a_mirror_inside_its_source_is_refused(cluster):
    mount, = start(cluster)
    inside = make_directory(f"{mount}/db/inside")
    for source in (inside, f"{mount}/db"):
        refused("outside its source", "mirror", "pull", inside, *serving(source), "--once")
    refused("--empty", "mirror", "promote", "--force", inside)
    cairn("mirror", "revert", inside, "--empty")
    os.rmdir(inside)
    assert cairn_json("mirror", "status", "--master", cluster.masters())["mirrors"] == []
    refused("not a symbolic link", "mirror", "pull", f"{mount}/copy", *serving(f"{mount}/db"), "--once", "--link", f"{mount}/db")
    for rules in ("8d", "all"):
        refused("20000 snapshots", "mirror", "pull", f"{mount}/copy", *serving(f"{mount}/db"), "--keep", rules, status=2)
    refused("echoes its input", "mirror", "pull", f"{mount}/copy", "--from", "cat", "--once")
    refused("source is lost", "mirror", "promote", f"{mount}/copy", "--wait", "1s")


def keep_is_stored_and_a_change_is_reported(cluster):
    mount, = start(cluster)
    source, mirror = make_directory(f"{mount}/db"), f"{mount}/copy"
    pull_once(mirror, source)
    assert status_of(mirror)["keep"] is None
    state = cairn("mirror", "keep", mirror).strip()
    pull_once(mirror, source, "--keep", "365d:1d")
    pull_once(mirror, source)
    assert status_of(mirror)["keep"] == [{"for_ms": 365 * 86_400_000, "every_ms": 86_400_000}]
    refused("which deletes", "mirror", "pull", mirror, "--from", "false", "--once", "--keep", "1s")
    assert " 1s\n" in attempt("mirror", "status", mirror).stdout
    refused("cairn mirror keep", "snapshot", "create", mirror, "backup")
    assert os.path.isdir(state)
    cairn("mirror", "keep", mirror, state, "--release")


def diff_finds_data_with_a_restored_time(cluster):
    mount, = start(cluster)
    db = make_directory(f"{mount}/db")
    for name in ("written", "chmod", "same"):
        write(f"{make_directory(f'{db}/{name}')}/file")
        os.utime(f"{db}/{name}/file", (1, 1))
    cairn("snapshot", "create", db, "one")
    write(f"{db}/written/file", b"DATA")
    os.utime(f"{db}/written/file", (1, 1))
    os.chmod(f"{db}/chmod/file", 0o600)
    cairn("snapshot", "create", db, "two")
    changes = cairn_json("snapshot", "diff", db, "one", "two")["changes"]
    assert {change["path"]: change.pop("written") for change in changes} == {"chmod/file": False, "written/file": True}
    assert cairn_json("snapshot", "diff", db, "one", "two", uid=ALICE)["changes"] == changes

    assert run(["mv", "-T", f"{db}/same", f"{db}/.snapshots"], check=False).returncode != 0
    assert sorted(os.listdir(f"{db}/.snapshots")) == ["one", "two"]
    os.rename(f"{db}/same", f"{db}/written/.snapshots")


if __name__ == "__main__":
    main([the_manual_leads_to_a_failover_and_back, two_services_follow_the_commands_for_an_emergency, the_single_steps_of_a_failback_work,
          a_failback_allows_for_a_third_site,
          a_failback_names_the_settings_that_a_rollback_has_displaced,
          changes_of_roles_tell_what_becomes_of_locks,
          a_promoted_site_keeps_its_states_until_they_are_pruned,
          a_stream_between_rounds_keeps_the_roles,
          the_limit_of_inodes_stops_no_failover,
          the_end_of_a_chain_undoes_its_promotion,
          streams_keep_everything_and_damaged_ones_change_no_snapshot, streams_of_version_1_are_read,
          coded_files_are_mirrored_and_both_sites_notice_a_stall, the_trees_are_compared_after_a_recovery,
          a_mirror_inside_its_source_is_refused, keep_is_stored_and_a_change_is_reported, diff_finds_data_with_a_restored_time])
