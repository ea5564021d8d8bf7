"""The Helm chart and cairn-csi with real kubelets. tests/run.sh --kubernetes starts this program through enter.py.
Arguments select checks."""

import contextlib
import glob
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import traceback
import urllib.error

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))

import api_checks  # noqa: E402
import release_checks  # noqa: E402
from lab import NODES, SIDECARS, Lab, save  # noqa: E402
from local_cluster import run  # noqa: E402
from release import DEFAULT, Release, kubectl, pod, until  # noqa: E402
from users import Writer, shell, start, timed, wait_until_refused, wait_until_running  # noqa: E402

SNAPSHOT_API = "snapshot.storage.k8s.io"


def pods_keep_their_files(lab, cairn):
    def kill(part):
        def restarts():
            status = cairn.pods(part, "node1")[0]["status"]["containerStatuses"][0]
            return status["restartCount"] if status["ready"] else -1

        before = restarts()
        cairn.signal(signal.SIGKILL, part, node="node1")
        until(f"the restart of {part}", lambda: restarts() > before)

    def upgrade():
        cairn.helm("upgrade", "image=localhost/cairn:2")

    writer = Writer(cairn)
    for part in ("mount", "hold", "node"):
        writer.survives(f"{part} rolled", lambda: kubectl("rollout", "restart", "-ncairn", f"daemonset/cairn-{part}"))
        assert not any(one["status"]["containerStatuses"][0]["restartCount"] for one in cairn.pods(part))
        writer.survives(f"{part} deleted", lambda: cairn.delete_pods(part, node="node1"))
        writer.survives(f"{part} killed", lambda: kill(part))
    writer.survives("mount killed again", lambda: kill("mount"))
    writer.survives("all three deleted together", lambda: cairn.delete_pods("mount", "hold", "node", node="node1"))
    writer.survives("helm upgrade, with all servers", upgrade)


def sizes_are_exact_and_grow(lab, cairn):
    start(lab, cairn.claim("small", "16Mi"), pod("user", "node1", "small"))
    assert shell("user", "df -k /small").split()[-5] == "16384"
    shell("user", "dd if=/dev/zero of=/small/full bs=1M count=16")
    assert "quota exceeded" in shell("user", "echo x | dd of=/small/more", check=False)
    lab.request("PATCH", f"{DEFAULT}/persistentvolumeclaims/small", {"spec": {"resources": {"requests": {"storage": "32Mi"}}}})
    until("the expansion", lambda: lab.get(f"{DEFAULT}/persistentvolumeclaims/small")["status"]["capacity"]["storage"] == "32Mi")
    shell("user", "dd if=/dev/zero of=/small/more bs=1M count=16")
    assert shell("user", "df -k /small").split()[-5] == "32768"
    metric = 'kubelet_volume_stats_used_bytes{namespace="default",persistentvolumeclaim="small"} 3.3554432e+07'
    until("the kubelet's statistics", lambda: metric in lab.request("GET", "/api/v1/nodes/node1/proxy/metrics"))


def large_volumes_are_as_quick_as_small_ones(lab, cairn):
    start(lab, cairn.claim("large", mode="ReadWriteOnce"), pod("first", "node1", "large", group=500))
    volume = cairn.volume_of("large")
    shell("first", "umask 002; cd /large; for d in $(seq 100); do mkdir $d; (cd $d; seq 1000 | xargs touch); done")
    times = "find /large | sort | xargs stat -c '%n %z %a %g' | sha256sum"
    before = shell("first", "chmod 600 /large/2/2; " + times)
    controller = cairn.controller()
    timed("snapshot of 100,000 files", lambda: controller.CreateSnapshot(name="s", source_volume_id=volume), 2)
    copies = [timed(f"clone of the {next(iter(source))}", lambda: controller.create(f"of-{next(iter(source))}", **source), 2).volume_id
              for source in ({"volume": volume}, {"snapshot": "s"})]
    kubectl("delete", "pod", "first")
    start(lab, pod("second", "node2", "large", user=1001, group=500))
    assert shell("second", times) == before
    shell("second", "echo x >> /large/1/1")
    for copy in copies:
        timed("deletion of a volume", lambda: controller.DeleteVolume(id=copy), 2)
    timed("deletion of the snapshot", lambda: controller.DeleteSnapshot(id="s"), 2)


def a_snapshot_outlasts_its_volume(lab, cairn):
    start(lab, cairn.claim("source"), pod("user", "node1", "source"))
    shell("user", "cd /source; for i in $(seq 20); do head -c 1000000 /dev/urandom > $i; done; sha256sum [0-9]* > sum")
    volume = cairn.volume_of("source")
    start(lab, cairn.claim("clone", dataSource={"kind": "PersistentVolumeClaim", "name": "source"}), pod("cloned", "node2", "clone"))
    if SIDECARS:
        lab.apply({"apiVersion": f"{SNAPSHOT_API}/v1", "kind": "VolumeSnapshot", "metadata": {"name": "s"},
                   "spec": {"volumeSnapshotClassName": "cairn", "source": {"persistentVolumeClaimName": "source"}}})
        kubectl("wait", "volumesnapshot/s", "--for=jsonpath={.status.readyToUse}=true", "--timeout=5m")
    else:
        cairn.controller().CreateSnapshot(name="s", source_volume_id=volume)
    kubectl("delete", "pod/user", "pvc/source")
    until("the deletion", lambda: volume not in cairn.stored())
    if SIDECARS:
        restored = [cairn.claim("restored", dataSource={"apiGroup": SNAPSHOT_API, "kind": "VolumeSnapshot", "name": "s"})]
    else:
        restored = cairn.existing_volume("restored", cairn.controller().create("restored", snapshot="s").volume_id)
    start(lab, *restored, pod("user", "node3", "restored"))
    for name, directory in (("user", "/restored"), ("cloned", "/clone")):
        shell(name, f"cd {directory}; sha256sum -c sum")
    cairn.clean_up(empty=False)
    if SIDECARS:
        kubectl("delete", "volumesnapshot/s")
    else:
        cairn.controller().DeleteSnapshot(id="s")
        cairn.controller().DeleteVolume(id="default/restored")
    backups = 3  # chunks of the masters' own
    until("all space to be free", lambda: cairn.stored() == [] and cairn.cairn("status")["chunks"]["total"] <= backups)


@contextlib.contextmanager
def killed_at(system_call, pid):
    """The work in the block must reach that system call."""
    with subprocess.Popen(["strace", "-f", "-o/dev/null", f"-p{pid}", f"-etrace={system_call}", f"-einject={system_call}:signal=KILL"],
                          stderr=subprocess.PIPE) as tracer:
        assert b"attached" in tracer.stderr.readline()
        try:
            yield
            until(f"the kill at {system_call}", lambda: tracer.poll() is not None)
        finally:
            tracer.kill()


def killed_calls_are_repeated(lab, cairn):
    def plugin(part, node=None):
        return until(f"the {part}", lambda: cairn.processes(part, node, "cairn-csi"))[0]

    with killed_at("renameat2", plugin("controller")):
        lab.apply(cairn.claim("data", mode="ReadWriteOnce"))
    volume = cairn.volume_of("data")
    with killed_at("move_mount", plugin("node", "node1")):
        lab.apply(pod("user", "node1", "data", group=5))
    wait_until_running(lab, "user")
    until("only that volume", lambda: cairn.stored() == [volume])
    with killed_at("umount2", plugin("node", "node1")):
        kubectl("delete", "pod/user", "--wait=false")
    kubectl("wait", "pod/user", "--for=delete", "--timeout=5m")
    with killed_at("unlinkat", plugin("controller")):
        kubectl("delete", "pvc/data")


def pods_do_not_start_without_the_mount(lab, cairn):
    start(lab, cairn.claim("data"), pod("old", "node1", "data"), pod("leaving", "node2", "data"))
    cairn.signal(signal.SIGSTOP, "master")
    try:
        until("the condition", lambda: cairn.condition("leaving", "data").abnormal)
        assert timed("statistics without masters", lambda: cairn.condition("leaving", "data"), 2.5).abnormal
        timed("deletion of a pod without masters", lambda: kubectl("delete", "pod/leaving"))
    finally:
        cairn.signal(signal.SIGCONT, "master")
    cairn.wait_until_ready()

    cairn.signal(signal.SIGSTOP, "mount", "hold", node="node1")
    kubectl("delete", "-ncairn", "daemonset/cairn-mount", "daemonset/cairn-hold")
    cairn.signal(signal.SIGKILL, "mount", "hold", node="node1")
    lab.apply(pod("new", "node1", "data"))
    wait_until_refused(lab, "new", "Cairn is not available")
    cairn.helm("upgrade")
    wait_until_running(lab, "new")
    shell("new", "echo x > /data/file")
    assert "delete the pod" in cairn.condition("old", "data").message and not cairn.condition("new", "data").abnormal
    metric = 'kubelet_volume_stats_health_status_abnormal{namespace="default",persistentvolumeclaim="data"}'
    until("the kubelet's condition", lambda: metric in lab.request("GET", "/api/v1/nodes/node1/proxy/metrics"))


def a_lost_node_cannot_write(lab, cairn):
    def errors():
        return [line for line in lab.request("GET", f"{DEFAULT}/pods/first/log").splitlines() if line.startswith("error")]

    start(lab, cairn.claim("data", mode="ReadWriteOnce"), pod("first", "node1", "data", command=["steady_writer", "/data/file"]))
    lab.apply(pod("second", "node2", "data"))
    wait_until_refused(lab, "second", "the mount node1:")
    assert errors() == []
    run(["ip", "link", "set", "node1", "down"])
    try:
        timed("takeover", lambda: wait_until_running(lab, "second"))
        before = shell("second", "echo x > /data/new; sha256sum /data/file")
    finally:
        run(["ip", "link", "set", "node1", "up"])
    until("the old pod to be refused", lambda: errors() or "Running" not in kubectl("get", "pod/first"))  # EIO, for its lost lock
    if "Running" in kubectl("get", "pod/first"):
        assert "Read-only" in shell("first", "! touch /data/late 2>&1")
    assert shell("second", "sha256sum /data/file") == before
    assert "node2" in cairn.condition("first", "data").message


def volumes_share_a_mount_and_nothing_else(lab, cairn):
    names = [f"v{i}" for i in range(100)]
    timed("100 volumes and their pod", lambda: start(lab, *map(cairn.claim, names), pod("user", "node1", *names, user=0, capabilities=["SYS_ADMIN"])))
    mounts = lab.mounts_on("node1")
    assert len(mounts) >= 101 and len({device for device, _ in mounts}) == 1
    sessions = [session for session in cairn.cairn("status")["sessions"] if not session["lapsed"]]  # earlier checks kill mounts
    assert [session["host"] for session in sessions if "cairn-csi" in session["mountpoint"]].count("node1") == 1
    shell("user", "touch /v1/file; test /v1/.. -ef /; ! ln /v1/file /v2/link; ! mknod /v1/disk b 8 0 || ! cat /v1/disk")
    for command in ("quota set /v1 --bytes 1T", "quota set /v1 --user 5 --bytes 1K", "clone -r /v2 /v1/copy"):
        assert re.search("noadmin|only root", answer := shell("user", f"cairn {command}", check=False)), answer
    assert shell("user", "df -k /v1").split()[-5] == "1048576"


def servers_return_and_move(lab, cairn):
    def addresses():
        return {one["status"]["podIP"] for part in ("master", "chunkserver") for one in cairn.pods(part)}

    def replace_all():
        before = addresses()
        cairn.delete_pods("master", "chunkserver")
        cairn.wait_until_ready()
        assert len(addresses() - before) == 6

    def lose_first_disk():
        first = lab.processes_of("cairn-master-0")[0]
        os.kill(first, signal.SIGSTOP)
        shutil.rmtree(f"/proc/{first}/root/data/master")
        os.kill(first, signal.SIGKILL)
        until("a new master", lambda: len(ids() - before) == 1 and len(ids()) == 3)

    def ids():
        return {master["master"] for master in cairn.cairn("master", "status")["masters"] if master["role"] == "voter"}

    def drain():
        kubectl("drain", "node3", "--ignore-daemonsets", "--delete-emptydir-data")
        for part in ("master", "chunkserver"):
            name = cairn.pods(part, "node2")[0]["metadata"]["name"]
            with contextlib.suppress(urllib.error.HTTPError):
                lab.request("POST", f"/api/v1/namespaces/cairn/pods/{name}/eviction?dryRun=All",
                            {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
                raise AssertionError(f"a second {part} may be evicted")
        assert "is not ready" in cairn.refusal()
        reports = len(writer.lines())
        until("writes without the node", lambda: len(writer.lines()) > reports + 10)
        kubectl("uncordon", "node3")

    def renew():
        def reloads():
            return [kubectl("logs", "-ncairn", one["metadata"]["name"]).count("tls.loaded")
                    for part in ("master", "chunkserver", "mount") for one in cairn.pods(part)]

        earlier = reloads()
        kubectl("create", "-ncairn", "job", "renewal", "--from=cronjob/cairn-certificates")
        until("the new certificates", lambda: all(now > then for now, then in zip(reloads(), earlier)))

    writer = Writer(cairn)
    before = ids()
    assert len(before) == 3 and sorted(server["domain"] for server in cairn.cairn("status")["servers"]) == list(NODES)
    assert "for good" in cairn.refusal("servers.chunkservers.replicas=2") and "do not change" in cairn.refusal("cluster.directory=new")
    writer.survives("all servers get new addresses", replace_all)
    writer.survives("the first master loses its disk", lose_first_disk)
    writer.survives("a node is drained", drain)
    writer.survives("certificates are renewed", renew)


def release_without_servers(lab, name, *values):
    """Uses the servers of the release `cairn`."""
    kubectl("create", "namespace", name)
    lab.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "client", "namespace": name},
               "data": lab.get("/api/v1/namespaces/cairn/secrets/cairn-client")["data"]})
    return Release(lab, name, f"{name}.cairn.csi", "cluster.masters={cairn-master-1.cairn-master.cairn.svc.cluster.local:9400}",
                   "cluster.secret=client", f"cluster.directory=k8s/{name}", *values)


def an_existing_cluster_and_its_directories(lab, cairn):
    second = release_without_servers(lab, "second", "storageClass.parameters.goal=2", "storageClass.parameters.maxFiles=1000000",
                                     "mount.cacheDirectory=/var/lib/cache", "mount.options=cache_size=64MiB")
    os.makedirs(f"{cairn.root_on('node1')}/datasets/images")
    start(lab, second.claim("new"), *second.existing_volume("old", "/datasets"), pod("user", "node2", "new", "old"))
    shell("user", "touch /new/file; test -d /old/images")
    assert os.listdir(f"{cairn.root_on('node1')}/k8s/second/{second.volume_of('new')}/data") == ["file"]
    second.clean_up(empty=False)
    second.uninstall()


def pods_get_inotify_events_from_other_nodes(lab, cairn):
    def write_and_hear(name):
        shell("writer", f"cd /data; echo 1 > new; mv new {name}")
        until(f"the event of {name}", lambda: f"MOVED_TO {name}" in kubectl("logs", "watcher"))

    release = release_without_servers(lab, "watching", "storageClass.parameters.changes=1d", "mount.options=inotify")
    watcher = pod("watcher", "node2", "data", command=["inotifywait", "-m", "/data"], group=500)
    watcher["spec"]["containers"][0]["volumeMounts"][0]["readOnly"] = True
    start(lab, release.claim("data"), pod("writer", "node1", "data", group=500), watcher)
    until("the watch", lambda: "Watches established" in kubectl("logs", "watcher"))
    write_and_hear("first")
    release.delete_pods("mount", node="node2")
    release.wait_until_ready()
    write_and_hear("second")
    assert shell("watcher", "ls /data").split() == ["first", "second"]
    release.clean_up(empty=False)
    release.uninstall()


def acls_apply_on_all_nodes(lab, cairn):
    start(lab, cairn.claim("data"), pod("owner", "node1", "data", group=500), pod("guest", "node2", "data", user=1001, group=500))
    shell("owner", "cd /data; echo secret > file; chmod 600 file; mkdir -m 700 inbox")
    assert "Permission denied" in shell("guest", "cat /data/file", check=False)
    shell("owner", "cd /data; setfacl -m u:1001:r file; setfacl -m u:1001:rwx,d:u:1000:r inbox")
    assert shell("guest", "cat /data/file; echo letter > /data/inbox/new") == "secret\n"
    assert "Permission denied" in shell("guest", "echo x >> /data/file", check=False)
    assert "user:1000:r--" in shell("owner", "getfacl -n /data/inbox/new")


def fs_group_respects_the_umask(lab, cairn):
    start(lab, cairn.claim("data"), pod("user", "node1", "data", group=500))
    assert (found := shell("user", "umask 077; echo secret > /data/key; stat -c '%a %g' /data/key")) == "600 500\n", found


def postgresql_moves_to_another_node(lab, cairn):
    def start_database(name, node):
        script = ". /etc/profile; [ -e /db/data ] || initdb --data-checksums --locale=C /db/data; exec postgres -D /db/data -k '' -c jit=off"
        start(lab, pod(name, node, "db", command=["sh", "-ec", script], user=999, group=999))
        until("the database", lambda: client(name, "psql -Atc 'select 1'", check=False) == "1\n")

    def client(name, command, check=True):
        return shell(name, f". /etc/profile; export PGHOST=127.0.0.1; {command}", check)

    lab.apply(cairn.claim("db", mode="ReadWriteOnce"))
    start_database("first", "node1")
    client("first", "pgbench --initialize --quiet; pgbench --client=4 --transactions=100")
    shell("first", "kill -QUIT 1", check=False)  # without a checkpoint
    kubectl("delete", "pod/first")
    start_database("second", "node2")
    assert "automatic recovery" in kubectl("logs", "second")
    query = "select count(*), sum(delta) = (select sum(abalance) from pgbench_accounts) from pgbench_history"
    assert client("second", f"psql -Atc '{query}'") == "400|t\n"


def the_manual_works(lab, cairn):
    with open("source/docs/kubernetes.md") as file:
        manual = file.read()
    os.makedirs(f"{cairn.root_on('node1')}/datasets", exist_ok=True)
    for block in re.findall(r"```yaml\n(.*?)```", manual, re.S):
        if SIDECARS or "VolumeSnapshot" not in block:
            save("example.yaml", block.replace("debian:13-slim", "localhost/tools:1"))
            kubectl("apply", "-fexample.yaml")
        until("the pod's output", lambda: "10.0G" in kubectl("logs", "hello", check=False))
    kubectl("wait", "pvc", "--all", "--for=jsonpath={.status.phase}=Bound", "--timeout=5m")
    for command in re.findall(r"^kubectl -n cairn exec [^$\n]*$", manual, re.M):  # those without a variable
        run(["sh", "-c", command])
    if SIDECARS:
        kubectl("delete", "volumesnapshot/monday")
    kubectl("delete", "pod/hello", "pvc/datasets", "pv/datasets", "--now")


def install_snapshot_controller(lab):
    kubectl("create", *(f"-f{path}" for path in glob.glob(f"{SIDECARS}/*.yaml")))
    kubectl("wait", "crd", "--all", "--for=condition=Established")
    lab.spawn(f"{SIDECARS}/snapshot-controller", "--kubeconfig=kubeconfig", name="snapshot-controller")


def install(lab):
    lab.add_disks("local", 2, metadata={"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}})
    return timed("helm install", lambda: Release(lab, "cairn", "cairn.csi", "servers.enabled=true"))


CHECKS = [pods_keep_their_files, sizes_are_exact_and_grow, large_volumes_are_as_quick_as_small_ones, a_snapshot_outlasts_its_volume,
          killed_calls_are_repeated, pods_do_not_start_without_the_mount, a_lost_node_cannot_write,
          volumes_share_a_mount_and_nothing_else, servers_return_and_move, an_existing_cluster_and_its_directories,
          pods_get_inotify_events_from_other_nodes, acls_apply_on_all_nodes, postgresql_moves_to_another_node,
          fs_group_respects_the_umask, the_manual_works]


def run_checks(checks, *arguments, after=lambda: None):
    for check in checks:
        began = time.monotonic()
        check(*arguments)
        after()
        print(f"ok      {check.__name__} ({time.monotonic() - began:.0f} s)")


def main(names):
    groups = (api_checks.CHECKS, release_checks.CHECKS, CHECKS)
    known = [check.__name__ for group in groups for check in group]
    if unknown := set(names) - set(known):
        sys.exit(f"unknown checks: {' '.join(unknown)}; use {' '.join(known)}")
    without_nodes, with_own_release, with_shared_release = ([check for check in group if check.__name__ in (names or known)] for group in groups)
    lab = Lab()
    print(f"Kubernetes runs, with {'the real sidecars' if SIDECARS else 'a stand-in for the sidecars'}")
    try:
        if SIDECARS:
            install_snapshot_controller(lab)
        run_checks(without_nodes, lab)
        if with_own_release or with_shared_release:
            lab.start_nodes()
        run_checks(with_own_release, lab)
        if with_shared_release:
            cairn = install(lab)
            run_checks(with_shared_release, lab, cairn, after=cairn.clean_up)
    except Exception:
        print(f"FAILED\n{traceback.format_exc()}")
        lab.save_logs()
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
