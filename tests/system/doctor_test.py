"""`cairn doctor` names problems that the tests cause. mtu_test.py has a link that drops packets."""

import json
import os
import signal
import tarfile

from local_cluster import BIN, CAIRN, PATIENCE, main, run, wait_for
from support.disks import Disk
from support.tree_tools import ALICE, attempt, cairn
from support.workloads import on_a_terminal, program

WRONG_CLOCK = os.path.realpath(os.path.join(BIN, "..", "tests", "libwrong_clock.so"))


def doctor(cluster):
    """Its exit status, and the texts of its problems by check."""
    done = attempt("doctor", "--json", "--master", cluster.masters())
    findings = json.loads(done.stdout)["findings"]
    assert all(one["remedy"] for one in findings), findings
    return done.returncode, {one["check"]: one["text"] for one in findings if one["level"] == "problem"}


def a_wrong_clock_and_dead_servers_are_named(cluster):
    cluster.up()
    status, problems = doctor(cluster)
    # Other tests use this machine's disk, and kill their mounts.
    assert status == (3 if problems else 0) and set(problems) <= {"slow_disk", "slow_master_disk", "dead_mount"}, problems
    cluster.kill("chunkserver-2")
    cluster.inside["chunkserver-2"] = ["env", f"LD_PRELOAD={WRONG_CLOCK}"]
    cluster.start("chunkserver-2")
    status, problems = wait_for("the clock", lambda: "clock" in (found := doctor(cluster))[1] and found)
    assert status == 3 and problems["clock"] == "the clock of chunkserver chunkserver-2.sock is 5 min ahead of the others", problems
    assert "-> synchronize it" in attempt("doctor", "--master", cluster.masters()).stdout
    cluster.signal("master", signal.SIGSTOP)
    status, problems = doctor(cluster)
    assert status == 4 and "no_leader" in problems and "master master.sock" in problems["no_answer"], problems


def a_delayed_disk_is_named_by_doctor_trace_and_top(cluster):
    cluster.chunkservers = 2  # with more, writers would leave out the slow one
    cluster.up()
    cluster.kill("chunkserver-2")
    place = os.path.join(cluster.dir, "slow")
    disk = Disk(os.path.join(cluster.folder, "disk"), place)
    try:
        os.rename(os.path.join(cluster.dir, "chunks-2"), os.path.join(cluster.dir, "moved"))
        directory = os.path.join(cluster.dir, "chunks-2")
        run(["cp", "-a", os.path.join(cluster.dir, "moved"), os.path.join(place, "chunks")])
        os.symlink(os.path.join(place, "chunks"), directory)
        cluster.up()
        mnt = cluster.mount()
        open(f"{disk.image}.slow", "w").close()
        wait_for("the doctor", lambda: "chunks-2 of chunkserver chunkserver-2.sock takes" in doctor(cluster)[1].get("slow_disk", ""))

        def bottleneck():
            tests = json.loads(cairn("doctor", "--speed", link, "--duration", "2", "--json"))["tests"]
            assert [test["name"] for test in tests] == ["large_write", "large_read", "small_files", "fsync"], tests
            return tests[-1]["bottleneck"]["text"] == f"chunkserver chunkserver-2.sock: disk {directory}"

        link = os.path.join(cluster.folder, "link")
        os.mkdir(f"{mnt}/below")
        os.symlink(f"{mnt}/below", link)
        wait_for("the bottleneck", bottleneck)
        os.rmdir(f"{mnt}/below")
        assert os.listdir(mnt) == []
        assert f"chunkserver-2.sock: disk {directory}" in cairn("trace", mnt, "--past")

        def slowest_disk():
            disks = json.loads(cairn("top", "--json", "--master", cluster.masters()))["disks"]
            return max(disks, key=lambda row: row["wait_us_per_second"])["name"] == directory and disks[0]["calls_per_second"] > 0

        with program(cluster, "syncer", "echo x > f; sync f", f"{mnt}/d"):
            wait_for("the disk in top", slowest_disk)
        os.unlink(f"{disk.image}.slow")
    finally:
        if cluster.programs()["chunkserver-2"]["running"]:
            cluster.kill("chunkserver-2")
        disk.clean()


def a_measurement_shows_progress_and_cleans_up(cluster):
    cluster.up()
    mnt = cluster.mount()
    with on_a_terminal([CAIRN, "doctor", "--speed", mnt, "--duration", "600"]) as terminal:
        terminal.shows(b"measuring [")
        terminal.shows(b" left")
        terminal.process.send_signal(signal.SIGINT)
        terminal.shows(b"interrupted")
        assert terminal.process.wait(PATIENCE) == 1
    assert os.listdir(mnt) == []
    done = attempt("doctor", "--speed", cluster.folder)
    assert done.returncode == 1 and "not on a Cairn mount" in done.stdout, done.stdout


def a_bundle_has_logs_but_no_secrets(cluster):
    cluster.up()
    cluster.mount()
    with open(f"{cluster.dir}/tls/admin.key") as f:
        key = f.read()
    with open(f"{cluster.dir}/log/master.err", "a") as f:
        f.write(f"before\n{key}http://127.0.0.1:9480/#token=0123abcd\nafter\n")
    path = f"{cluster.folder}/report.tar.gz"
    cairn("doctor", "--master", cluster.masters(), "--bundle", path)
    assert os.stat(path).st_mode & 0o077 == 0
    with tarfile.open(path) as archive:
        files = {os.path.basename(one.name): archive.extractfile(one).read().decode() for one in archive if one.isfile()}
    assert {"doctor.json", "master.toml", "chunkserver-1.log", "machine.txt"} <= set(files), set(files)
    assert len(json.loads(files["status.json"])["servers"]) == 3
    everything = "".join(files.values())
    assert "before\n[removed]" in everything and "[removed]\nafter" in everything
    assert not [secret for secret in (*key.splitlines(), "0123abcd") if secret in everything]
    done = attempt("doctor", "--master", cluster.masters(), "--bundle", path)
    assert done.returncode == 1 and "exists" in done.stdout, done.stdout


def issue(cluster, role, name, days, out):
    cairn("cluster", "issue", f"{cluster.dir}/tls", "--role", role, "--name", name, "--valid-for", str(days), "--out", out, "--force")


def certificates_that_end_soon_are_named_until_they_are_renewed(cluster):
    cluster.tcp, cluster.master_count, cluster.chunkservers = True, 3, 1
    cluster.up()
    keys = f"{cluster.folder}/keys"

    def renew(days):
        issue(cluster, "client", "laptop", days, keys)
        for role in "master", "chunkserver":
            issue(cluster, role, "local", days, f"{cluster.dir}/tls")

    def holders():
        return [use["holder"] for use in cluster.status()["certificates"]["expiring"]]

    renew(29)
    mnt = cluster.mount(options=f"tls_dir={keys}")
    found = wait_for("the leader, the followers (which share a host), the chunkserver and the mount", lambda: len(found := holders()) == 4 and found)
    assert f"chunkserver {cluster.programs()['chunkserver-1']['address']}" in found and found[-1].endswith(f":{mnt}"), found
    status = cluster.status()
    assert [one for one in status["warnings"] if "'laptop' expires on 20" in one and mnt in one and "cairn cluster issue" in one], status
    assert status["sessions"][0]["certificate_expires"] == status["certificates"]["expiring"][-1]["expires"], status
    said = attempt("doctor", "--master", cluster.masters()).stdout
    assert said.count("'laptop' expires") == 1 and f"{keys}/client.crt" in said, said
    renew(31)
    wait_for("the warnings to end", lambda: not holders())
    assert "expiry" not in doctor(cluster)[1]
    # The files count even if nothing runs.
    cluster.umount(mnt)
    issue(cluster, "client", "laptop", 2, keys)
    said = attempt("doctor", "--master", f"unix:{cluster.folder}/none.sock", env={**os.environ, "CAIRN_TLS_DIR": keys}).stdout
    assert "'laptop' expires" in said and f"{keys}/client.crt" in said, said


def a_client_learns_that_its_clock_is_wrong(cluster):
    cluster.tcp, cluster.chunkservers = True, 1
    cluster.up()
    keys = f"{cluster.folder}/keys"
    issue(cluster, "client", "laptop", 100, keys)
    done = attempt("doctor", "--json", "--master", cluster.masters(), env={**os.environ, "CAIRN_TLS_DIR": keys, "LD_PRELOAD": WRONG_CLOCK})
    texts = {one["check"]: one["text"] for one in json.loads(done.stdout)["findings"]}
    assert "not_administrator" in texts and texts.get("clock", "").startswith("the clock of this machine is 5 min ahead of"), texts


def a_user_without_access_is_told_that_and_nothing_else(cluster):
    cluster.up()
    keys, empty = f"{cluster.folder}/keys", f"{cluster.folder}/empty"
    cairn("cluster", "init", f"{cluster.folder}/ca")
    cairn("cluster", "issue", f"{cluster.folder}/ca", "--role", "client", "--name", "laptop", "--out", keys)
    for path in cluster.folder, keys:
        os.chmod(path, 0o755)
    for folder, reason in (keys, "client.key"), (empty, "may not use the socket"):
        how = {"uid": ALICE, "cwd": "/", "env": {"CAIRN_TLS_DIR": folder, "HOME": empty}}
        done = attempt("doctor", "--json", "--master", cluster.masters(), **how)
        findings = [one for one in json.loads(done.stdout)["findings"] if one["area"] != "machine"]
        assert done.returncode == 3 and [one["check"] for one in findings] == ["no_access"] and reason in findings[0]["remedy"], done.stdout
        for command in ["status"], ["master", "status"], ["master", "remove", "1"], ["master", "transfer"], ["ok-to-stop", "1"]:
            done = attempt(*command, "--master", cluster.masters(), **how)
            assert done.returncode == (4 if command[-1] == "status" else 1), (command, done.returncode, done.stdout)
            assert reason in done.stdout and done.stdout.count("\n") == 1, (command, done.stdout)
        assert json.loads(attempt("status", "--json", "--master", cluster.masters(), **how).stdout)["health"]["level"] == "unknown"


main([a_wrong_clock_and_dead_servers_are_named, a_delayed_disk_is_named_by_doctor_trace_and_top, a_measurement_shows_progress_and_cleans_up,
      a_bundle_has_logs_but_no_secrets, certificates_that_end_soon_are_named_until_they_are_renewed,
      a_client_learns_that_its_clock_is_wrong, a_user_without_access_is_told_that_and_nothing_else])
