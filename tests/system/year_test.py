"""An administrator's year, with the manual's own commands, on hosts with systemd and the packages. Each machine runs a job on its
mount all the time. node4 has no master, and only its renewal touches it, so it must learn the masters' new addresses itself."""

import json
import os
import shutil
import sys
import tempfile
import time
import traceback

from local_cluster import wait_for
from support.hosts import BUILD, Host, NotHere
from support.manual_cluster import Cluster, skip

ADDRESSES = {"node1": "10.0.0.1", "node2": "10.0.0.2", "node3": "10.0.0.3", "node4": "10.0.0.4", "desk": "10.0.0.21"}
NODES = ("node1", "node2", "node3", "node4")
ALL_ROLES = "--role master,chunkserver,client"
JOB = r"""
cd /mnt/cairn && mkdir -p "$HOSTNAME" && cd "$HOSTNAME" && exec 3>>log && flock 3 || exit
for ((n = 0; ; n++)); do
  seq $n $((n + 999)) | dd of=next conv=fsync status=none && mv next done && seq $n $((n + 999)) | cmp - done && echo $n >&3 || exit
  echo $n >/run/rounds.new && mv /run/rounds.new /run/rounds
  sleep 0.5
done"""


def start_job(c, name):
    c.hosts[name].write("/root/job", JOB)
    c.hosts[name].run("findmnt -t fuse.cairn,fuseblk.cairn /mnt/cairn; systemd-run --unit job bash /root/job")


def all_jobs_advance(c):
    """A job ends at its first error."""
    def rounds(name):
        assert c.hosts[name].attempt("systemctl is-active job")[0] == 0, c.hosts[name].run("journalctl -u job")
        return c.hosts[name].attempt("cat /run/rounds")

    before = {name: rounds(name) for name in NODES}
    for name in NODES:
        wait_for(f"the job on {name}", lambda name=name: rounds(name) != before[name])


def wait_healthy(c):
    """A host has only one disk, so its second directory causes a warning."""
    seen = []

    def healthy():
        status = json.loads(c.hosts["desk"].attempt("cairn status --json")[1])
        seen[:] = [one for one in status["coded_warnings"] if "/disk2/cairn" not in one["text"]]
        return not seen and [one["role"] for one in status["masters"]] == ["voter"] * 3 and len(status["servers"]) == 4

    try:
        wait_for("a healthy cluster", healthy)
    finally:
        if seen:
            print(seen)


def findings(c, check):
    return [one["text"] for one in json.loads(c.hosts["desk"].attempt("cairn doctor --json")[1])["findings"] if one["check"] == check]


def the_cluster_is_set_up(c):
    c.system = c.install()
    c.boot(c.system, own_boot_id=True)
    desk = c.hosts["desk"]
    for name in NODES:
        c.hosts[name].run("mkdir /disk1")
    early = f"cairn cluster token ~/cairn-authority {ALL_ROLES} --name early >early-token\nfor n in"
    c.follow("set -o pipefail\n" + c.manual.block("cairn cluster token").replace("for n in", early), "desk")
    desk.run(c.manual.block("chunkserver,client --name node5").replace("node5", "node4").replace("10.0.0.5", "10.0.0.4").replace("master,", ""))
    c.do("cairn snapshot schedule /mnt/cairn", "desk")
    assert " 200 " in desk.run(r"exec 3<>/dev/tcp/10.0.0.2/9411; printf 'GET /health HTTP/1.0\r\n\r\n' >&3; cat <&3")
    for name in NODES:
        start_job(c, name)


def wrong_options_of_a_later_role_change_nothing(c):
    node1 = c.hosts["node1"]
    state = "md5sum /etc/cairn/*.toml /etc/cairn/tls/*; systemctl show -p MainPID cairn-master cairn-chunkserver"
    before = node1.run(state)
    for words, text in (("--restart --mount /disk1", "would hide the data"), ("--restart --disk /nowhere", "/nowhere"),
                        ("--restart --address 10.0.0.1:9400", "only the host"), ("--force --address 10.0.0.31", "--restart")):
        status, output = c.hosts["desk"].attempt(f"cairn cluster token ~/cairn-authority {ALL_ROLES} --name node1 --force |"
                                                 f"ssh root@10.0.0.1 cairn join {words}")
        assert status == 1 and text in output and node1.run(state) == before, (words, output)


def a_mistyped_address_removes_no_master(c):
    desk = c.hosts["desk"]
    for address, text in (("10.0.0.2", "another master answers there"), ("10.0.0.13", "does not answer there")):
        status, output = desk.attempt(f"cairn cluster token ~/cairn-authority {ALL_ROLES} --name node3 --force |"
                                      f"ssh root@10.0.0.3 cairn join --restart --address {address}")
        assert status == 1 and text in output and "removing" not in output, output


def a_setting_is_changed_on_each_master(c):
    for number in (1, 2, 3):
        assert ("snapshots.lock_max" in str(findings(c, "masters_differ"))) == (number > 1)
        c.hosts["desk"].run(f"cairn ok-to-stop 10.0.0.{number}:9400 --wait 1min")
        c.hosts[f"node{number}"].run("""printf '[snapshots]\\nlock_max = "90d"\\n[cluster]\\nsession_time = "20s"\\n' >>/etc/cairn/master.toml
          systemctl restart cairn-master""")
        wait_healthy(c)
    assert not findings(c, "masters_differ") and "cluster.session_time" in findings(c, "ignored_setting")[0]


def a_disk_is_added(c):
    master = "systemctl show -p MainPID cairn-master"
    before = c.hosts["node1"].run("mkdir /disk2; " + master)
    c.follow(c.manual.block("--restart --disk /disk1").replace("--restart", "--restart --compress"), "desk")
    wait_for("the new disk", lambda: "/disk2/cairn" in c.hosts["desk"].run("cairn server disks"))
    assert c.hosts["node1"].run(master) == before and "10.0.0.1" in findings(c, "chunkservers_differ")[0]


def the_first_machine_is_reinstalled(c):
    desk, old = c.hosts["desk"], c.hosts["node1"]
    servers = {one["server"] for one in json.loads(desk.attempt("cairn status --json")[1])["servers"]}
    desk.run("cairn ok-to-stop 10.0.0.1 --wait 1min")
    old.stop()
    node1 = c.hosts["node1"] = Host("node1", old.address, c.system, c.network, c.folder + "/new", own_boot_id=True)
    for disk in ("disk1", "disk2"):
        os.rename(f"{old.layer.upper}/{disk}", f"{node1.layer.upper}/{disk}")
    node1.start()
    node1.wait_booted()

    # No master answers the new system. The token of the second attempt is older than the cluster.
    node1.run("ip route add unreachable 10.0.0.2/31")
    line = c.manual.block("ssh-keygen -R 10.0.0.1")
    for command, text in ((line, "this cluster exists"),
                          ("ssh root@10.0.0.1 cairn join --force --disk /disk1 <early-token", "has data of an existing cluster")):
        status, output = desk.attempt(command)
        assert status == 1 and text in output, output
    node1.run("test ! -e /var/lib/cairn/master/identity; rm /etc/cairn/tls/master.*; ip route del unreachable 10.0.0.2/31")

    desk.run(line.replace("/disk2", "/disk2/cairn"))
    node1.run("test ! -e /disk2/cairn/cairn")
    assert 'lock_max = "90 d"' in node1.run("cat /etc/cairn/master.toml").replace("90d", "90 d")
    start_job(c, "node1")
    wait_healthy(c)
    assert {one["server"] for one in json.loads(desk.attempt("cairn status --json")[1])["servers"]} == servers
    assert not findings(c, "masters_differ")


def move(c, number):
    host, new = c.hosts[f"node{number}"], f"10.0.0.3{number}"
    c.hosts["desk"].run(f"cairn ok-to-stop {host.address} --wait 1min")
    host.run(f"ip address del {host.address}/24 dev eth0; ip address add {new}/24 dev eth0")
    host.address = new
    return c.manual.block("--restart --address").replace("node1", f"node{number}").replace("10.0.0.31", new)


def all_masters_move(c):
    for number in (1, 2, 3):
        line = move(c, number)
        if number == 1:  # the others have no majority
            c.hosts["node2"].run("systemctl stop cairn-master")
            status, output = c.hosts["desk"].attempt(line)
            assert status == 1 and "cannot move" in output, output
            c.hosts["node2"].run("systemctl start cairn-master")
        c.hosts["desk"].run(line)
        c.hosts[f"node{number}"].run("test -e /var/lib/cairn/master.before-move/identity")
        wait_healthy(c)
        all_jobs_advance(c)


def everything_reboots(c):
    node4 = c.hosts["node4"]
    assert "10.0.0.3:" in node4.run("cat /etc/cairn/mount.conf") and "10.0.0.31" not in node4.run("cat /etc/cairn/mount.conf /etc/cairn/chunkserver.toml")
    for host in c.hosts.values():
        host.stop(power_lost=True)
    for host in c.hosts.values():
        host.start()
    for host in c.hosts.values():
        host.wait_booted()
    for name in NODES:
        start_job(c, name)


def the_certificates_are_renewed(c):
    state = "systemctl show -p MainPID cairn-master cairn-chunkserver cairn-mount@mnt-cairn"
    before = {name: c.hosts[name].run(state) for name in NODES}
    loop = c.manual.block("cairn join --force").replace("10.0.0.$n", "10.0.0.3$n").replace("$n --force", "$n --force --valid-for 1000d")
    output = c.hosts["desk"].run(loop + loop.replace("1 2 3", "4").replace("10.0.0.3$n", "10.0.0.4").replace("master,", ""))
    assert "warning" not in output, output
    assert {name: c.hosts[name].run(state) for name in NODES} == before
    metrics = r"exec 3<>/dev/tcp/10.0.0.4/9411; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; awk '/^cairn_tls_certificate_expires/ { print $2 }' <&3"
    wait_for("the new certificate to be in use", lambda: float(c.hosts["desk"].run(metrics)) > time.time() + 900 * 86400)


def a_user_restores_a_file(c):
    c.hosts["node4"].run("""useradd --uid 1000 alice; install -d -o alice /mnt/cairn/alice; cd /mnt/cairn/alice
      runuser -u alice -- sh -c 'echo good >thesis.tex'; cairn snapshot create /mnt/cairn monday; echo bad >thesis.tex""")
    listing, restore = c.manual.block("cairn versions").splitlines()
    user = "cd /mnt/cairn/alice; runuser -u alice -- "
    version = c.hosts["node4"].run(user + listing).splitlines()[1].split()[0]
    c.hosts["node4"].run(user + restore.replace("s17", version))
    assert c.hosts["node2"].run("cat /mnt/cairn/alice/thesis.tex{.restored,}") == "good\nbad\n"


def a_person_leaves(c):
    c.hosts["desk"].run(c.manual.block("cairn cluster revoke laptop"))
    c.hosts["node4"].run("useradd --uid 1001 bob; cairn quota set /mnt/cairn --user alice --bytes 1G")
    c.hosts["node4"].run(c.manual.block("-user alice").replace("find /mnt/cairn", "find /mnt/cairn/alice"))  # the jobs' files come and go
    assert c.hosts["node4"].run("stat -c %U /mnt/cairn/alice/thesis.tex; cairn quota list /mnt/cairn") == "bob\nno quotas\n"
    assert "admits it again" in c.hosts["desk"].run("cairn cluster token ~/cairn-authority --role client --name laptop")


def main():
    os.makedirs(BUILD, exist_ok=True)
    folder = tempfile.mkdtemp(prefix="year-test-", dir=BUILD)
    cluster = Cluster(folder, ADDRESSES)
    try:
        for step in (the_cluster_is_set_up, wrong_options_of_a_later_role_change_nothing, a_mistyped_address_removes_no_master,
                     a_setting_is_changed_on_each_master, a_disk_is_added, the_first_machine_is_reinstalled, all_masters_move, everything_reboots,
                     the_certificates_are_renewed, a_user_restores_a_file, a_person_leaves):
            begin = time.monotonic()
            step(cluster)
            wait_healthy(cluster)
            all_jobs_advance(cluster)
            print(f"ok      {step.__name__} ({time.monotonic() - begin:.1f} s)", flush=True)
    except NotHere as missing:
        sys.exit(skip(missing))
    except BaseException:
        for host in cluster.hosts.values():
            host.print_logs()
        print(f"FAILED  {step.__name__}\n{traceback.format_exc()}", flush=True)
        sys.exit(1)
    finally:
        cluster.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
