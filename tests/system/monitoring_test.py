"""Tests deploy/monitoring with the real Prometheus: every query in alerts and dashboard returns data, and a dead
chunkserver triggers its alert."""

import contextlib
import glob
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

from local_cluster import CAIRN, PATIENCE, main, run, wait_for
from support.disks import disks
from support.hosts import cached, reserved_port
from support.restarts import Mount
from support.tree_tools import read, write
from support.upkeep import use_directories

MONITORING = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "deploy", "monitoring")
CAUSED_BY_THE_TEST_MACHINE = {"disk_shared", "master_disk_nearly_full", "chunkserver_nearly_full"}


def prometheus():
    """The program from Debian's package. The package is not installed, because that would start a service."""
    def make(folder):
        if run(["apt-get", "download", "prometheus"], cwd=folder, check=False).returncode != 0:
            run(["apt-get", "update"], check=False)
            done = run(["apt-get", "download", "prometheus"], cwd=folder, check=False)
            if done.returncode != 0:
                print(f"not tested: apt has no package prometheus: {done.stdout[-300:]}", flush=True)
                sys.exit(77)
        package, = glob.glob(f"{folder}/*.deb")
        run(["dpkg-deb", "-x", package, folder])
        os.unlink(package)

    return f"{cached('prometheus', None, make)}/usr/bin/prometheus"


def promtool():
    return os.path.join(os.path.dirname(prometheus()), "promtool")


class Prometheus:
    def __init__(self, folder, targets):
        program = prometheus()
        self.address = f"127.0.0.1:{reserved_port()}"
        with open(os.path.join(MONITORING, "alerts.yml")) as f:
            rules = re.sub(r"for: \w+", "for: 1s", f.read())
        with open(os.path.join(folder, "alerts.yml"), "w") as f:
            f.write(rules)
        jobs = "".join(f"  - job_name: {job}\n    static_configs:\n      - targets: {json.dumps(addresses)}\n" for job, addresses in targets.items())
        with open(os.path.join(folder, "prometheus.yml"), "w") as f:
            f.write(f"global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [alerts.yml]\nscrape_configs:\n{jobs}")
        run([promtool(), "check", "config", f"{folder}/prometheus.yml"])
        self.process = subprocess.Popen([program, f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/series",
                                         f"--web.listen-address={self.address}"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                        stderr=open(f"{folder}/prometheus.err", "w"))

    def ask(self, path, **words):
        query = "?" + urllib.parse.urlencode(words) if words else ""
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}{query}", timeout=PATIENCE) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{words}: {error.read().decode()[:500]}") from None

    def series(self, query):
        return self.ask("query", query=query)["result"]

    def alerts(self):
        """The names of the firing alerts, or their codes if they have one."""
        firing = [alert["labels"] for alert in self.ask("alerts")["alerts"] if alert["state"] == "firing"]
        return {labels.get("code", labels["alertname"]) for labels in firing} - CAUSED_BY_THE_TEST_MACHINE

    def ready(self):
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{self.address}/-/ready", timeout=PATIENCE) as answer:
            return answer.status == 200
        return False

    def end(self):
        self.process.kill()
        self.process.wait()


def every_query_keeps_clusters_apart(_):
    with open(os.path.join(MONITORING, "alerts.yml")) as f:
        queries = re.findall(r"(?ms)^ +expr:(.*?)^ +(?:for|labels):", f.read())
    with open(os.path.join(MONITORING, "dashboard.json")) as f:
        queries += [target["expr"] for panel in json.load(f)["panels"] for target in panel["targets"]]
    for query in queries:
        other = re.search(r"\b(sum|max|min|avg|count|group)\b(?! by \(cluster, namespace, job\b)", query)
        assert not other, f"use '{other[1]} by (cluster, namespace, job)' in {query}"
        assert "cairn_cluster_" not in query or " by (" in query, f"an election restarts {query}"


def alerts_belong_to_one_cluster_and_outlast_elections(_):
    run([promtool(), "test", "rules", os.path.join(os.path.dirname(os.path.abspath(__file__)), "alert_cases.yml")])


def what_the_cluster_says_is_understood(cluster):
    ports = {name: reserved_port() for name in ("master", "chunkserver-1", "chunkserver-2", "chunkserver-3")}
    cluster.configure({name: {name.split("-")[0]: {"http": f'"127.0.0.1:{port}"'}} for name, port in ports.items()})
    cluster.up()
    mount = Mount(cluster)
    with open(f"{mount.path}/file", "wb") as f:
        f.write(b"x" * 100000)
    with open(os.path.join(MONITORING, "dashboard.json")) as f:
        panels = json.load(f)["panels"]
    prom = Prometheus(cluster.folder, {"cairn-master": [f"127.0.0.1:{ports['master']}"],
                                       "cairn-chunkserver": [f"127.0.0.1:{port}" for name, port in ports.items() if name != "master"]})
    try:
        wait_for("all servers to be asked", lambda: prom.ready() and len(prom.series("up == 1")) == 4)
        wait_for("two answers of each", lambda: prom.series("rate(cairn_rpc_server_requests_total[15s])"))
        for panel in panels:
            for target in panel["targets"]:
                query = target["expr"].replace("$__rate_interval", "15s")
                wait_for(f"{panel['title']}: values for {query}", lambda query=query: prom.series(query))
        for fact in ("cairn_master_leading == 1", 'cairn_cluster_chunkservers{state="up"} == 3',
                     'count(cairn_cluster_chunkservers{state=~"down|silent|maintenance|draining|emptied|disk_failed"} == 0) == 6',
                     "min(cairn_tls_certificate_expires_timestamp_seconds) - time() > 86400"):
            wait_for(fact, lambda fact=fact: prom.series(fact))  # a scrape that is late leaves a gap
        wait_for("no alert", lambda: not prom.alerts())
        for _ in range(3):
            mount.kill()
        wait_for("the alert about restarts", lambda: prom.alerts() == {"CairnMountRestarts"})
        cluster.kill("chunkserver-2")
        wait_for("its alerts", lambda: {"CairnChunkserverSilent", "CairnServerDown", "too_few_chunkservers"} <= prom.alerts())
        cluster.signal("master", signal.SIGKILL)
        wait_for("that there is no leader", lambda: "CairnNoLeader" in prom.alerts())
    finally:
        prom.end()


def alerts_and_sums_do_not_depend_on_who_leads(cluster):
    cluster.master_count = 3
    names = ("master", "master-2", "master-3")
    ports = {name: reserved_port() for name in names}
    cluster.configure({name: {"master": {"http": f'"127.0.0.1:{port}"'}, "consensus": {"election_timeout": '"3 s"'}} for name, port in ports.items()})
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/file", "wb") as f:
        f.write(b"x" * 100000)
    run([CAIRN, "sync", mnt])
    prom = Prometheus(cluster.folder, {"cairn-master": [f"127.0.0.1:{port}" for port in ports.values()]})

    def silent():
        alerts = [a for a in prom.ask("alerts")["alerts"] if a["labels"]["alertname"] == "CairnChunkserverSilent"]
        return [(a["state"], a["activeAt"]) for a in alerts]

    def value(query):
        found = prom.series(query)
        return float(found[0]["value"][1]) if len(found) == 1 else None

    try:
        wait_for("all masters to be asked", lambda: prom.ready() and len(prom.series("up == 1")) == 3)
        wait_for("the sum of mounts", lambda: value("sum(cairn_cluster_sessions)") == 1)
        wait_for("all copies", lambda: cluster.status()["chunks"]["under_goal"] == 0)
        cluster.kill("chunkserver-2")
        wait_for("the alert", lambda: [state for state, _ in silent()] == ["firing"])
        wait_for("chunks that lack a copy", lambda: (value('sum(cairn_cluster_chunks_reachable{health="under_goal"})') or 0) > 0)
        recorded = wait_for("the count of the records", lambda: prom.series('sum(cairn_cluster_chunks{health="under_goal"})'))
        assert recorded[0]["value"][1] == "0", "the records name the copies still"
        before, leader = silent(), wait_for("a leader", cluster.leader)
        run([CAIRN, "master", "transfer", "--master", cluster.masters()])
        successor = wait_for("a leader", cluster.leader)
        assert successor != leader
        instance = f"127.0.0.1:{ports[successor]}"
        wait_for("the series of the new leader alone",
                 lambda: [s["metric"]["instance"] for s in prom.series("cairn_cluster_sessions")] == [instance])
        assert silent() == before, "the alert lost its time"
        wait_for("the same sum of mounts", lambda: value("sum(cairn_cluster_sessions)") == 1)
    finally:
        prom.end()


def each_alert_ends_when_what_the_manual_says_is_done(cluster):
    ports = {name: reserved_port() for name in ("master", "chunkserver-1", "chunkserver-2", "chunkserver-3")}
    cluster.tcp = True
    more = {"master": {"cluster": {"delete_grace": '"1s"'}}, "chunkserver": {"store": {"reserve": '"24MiB"'}}}
    cluster.configure({name: {name.split("-")[0]: {"http": f'"127.0.0.1:{port}"'}, **more[name.split("-")[0]]} for name, port in ports.items()})
    for i in (1, 2, 3):
        cluster.give_disk(f"chunkserver-{i}", "200m")
    first, second = folders = [f"{cluster.dir}/chunks-1/{name}" for name in ("first", "second")]
    os.mkdir(first)
    os.mkdir(second)
    os.symlink(f"{cluster.dir}/tls", f"{cluster.dir}/chunks-1/tls")  # certificates are next to the data directories
    use_directories(cluster, "chunkserver-1", folders)
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/single")
    run([CAIRN, "goal", "set", f"{mnt}/single", "1"])
    wait_for("all servers", lambda: sum(s["alive"] for s in cluster.status()["servers"]) == 3)
    # Both directories are on one disk, so this server seems to be fuller, and its chunks would move away.
    run([CAIRN, "server", "balance", "off", "--master", cluster.masters()])
    names = itertools.count()

    def some_are_there():
        """Until the new disk has chunks with a single copy. The masters choose the server for each."""
        for _ in range(30):
            write(f"single/{next(names)}")
        run([CAIRN, "sync", mnt])
        return disks(cluster)[second]["chunks"] > 2

    def write(name):
        with open(f"{mnt}/{name}", "wb") as f:
            f.write(b"x" * 50000)

    wait_for("files on the disk that will be away", some_are_there)
    for i in range(20):
        write(i)
    run([CAIRN, "sync", mnt])
    prom = Prometheus(cluster.folder, {"cairn-master": [f"127.0.0.1:{ports['master']}"],
                                       "cairn-chunkserver": [f"127.0.0.1:{port}" for name, port in ports.items() if name != "master"]})

    def comes(*names):
        wait_for(f"the alerts {names}", lambda: set(names) <= prom.alerts())

    def fill_until_alert():
        """Writers leave 64 MiB of each disk, which is a third of these. So another program takes most of the rest."""
        try:
            with open(f"{mnt}/single/large/{next(names)}", "wb") as f:
                f.write(bytes(8 << 20))
                os.fsync(f.fileno())
        except OSError:
            for disk in cluster.disks:
                with open(f"{disk}/foreign", "ab") as f:
                    os.posix_fallocate(f.fileno(), f.tell(), max(shutil.disk_usage(disk).free - (30 << 20), 1))
        return "CairnNearlyFull" in prom.alerts()

    def all_well():
        wait_for("no alert", lambda: not prom.alerts())

    def restart(name):
        cluster.kill(name)
        cluster.start(name)

    def servers():
        return {s["address"].removeprefix("tcp:"): s["server"] for s in cluster.status()["servers"]}

    def lose(name):
        """Loses the server permanently. Returns its id."""
        known = servers()[cluster.programs()[name]["address"]]
        cluster.kill(name)
        run(["sh", "-ec", 'rm -rf "$0"/*', f"{cluster.dir}/{name.replace('chunkserver', 'chunks')}"])
        return known

    def removed(known):
        return run([CAIRN, "server", "remove", known, "--force", "--master", cluster.masters()], check=False).returncode == 0

    def certificate(days):
        folder = os.path.join(cluster.dir, "tls")
        run([CAIRN, "cluster", "issue", folder, "--role", "chunkserver", "--name", "local", "--valid-for", days, "--out", folder, "--force"])

    try:
        wait_for("all servers to be asked", lambda: prom.ready() and len(prom.series("up == 1")) == 4)
        all_well()
        print("        servers are gone, and started again", flush=True)
        cluster.kill("chunkserver-2")
        with open(f"{mnt}/cold", "wb") as f:
            f.write(os.urandom(2 << 20))
        run([CAIRN, "sync", mnt])
        run([CAIRN, "goal", "set", "--now", f"{mnt}/cold", "4+2"])
        comes("CairnChunkserverSilent", "CairnServerDown", "CairnCodingBlocked")
        os.unlink(f"{mnt}/cold")
        cluster.start("chunkserver-2")
        all_well()
        cluster.kill("master")
        comes("CairnNoLeader")
        cluster.start("master")
        all_well()
        print("        a disk is not mounted, and mounted again", flush=True)
        os.rename(second, f"{second}-away")
        restart("chunkserver-1")
        comes("CairnDiskFailed", "CairnDataLost")
        os.rename(f"{second}-away", second)
        restart("chunkserver-1")
        all_well()
        print("        the disks are nearly full, and files are deleted", flush=True)
        os.mkdir(f"{mnt}/single/large")
        wait_for("the alert CairnNearlyFull", fill_until_alert)
        shutil.rmtree(f"{mnt}/single/large")
        for disk in cluster.disks:
            pathlib.Path(f"{disk}/foreign").unlink(missing_ok=True)
        all_well()
        print("        a certificate expires soon, and is renewed", flush=True)
        certificate("3")
        comes("CairnCertificateExpires", "CairnCertificateNeedsRenewal")
        certificate("300")
        all_well()
        print("        two servers are lost for good, and others take their place", flush=True)
        shutil.rmtree(f"{mnt}/single")
        lost = [lose(name) for name in ("chunkserver-2", "chunkserver-3")]
        wait_for("them to be removed", lambda: all(known not in servers().values() or removed(known) for known in lost))
        comes("CairnSingleCopies", "cannot_write")
        cluster.start("chunkserver-2")
        comes("CairnUnderGoal")
        cluster.start("chunkserver-3")
        all_well()
    finally:
        prom.end()


def the_age_of_the_last_scrub_survives_a_restart(cluster):
    port, config = reserved_port(), f"{cluster.dir}/config/chunkserver-1.toml"
    cluster.configure({"chunkserver-1": {"chunkserver": {"http": f'"127.0.0.1:{port}"'}, "store": {"scrub_rate": '"4MiB"'}}})
    cluster.up()
    mnt = cluster.mount()
    write(f"{mnt}/file", os.urandom(100_000))
    cluster.umount(mnt)
    wait_for("three sealed copies", lambda: (chunks := cluster.status()["chunks"])["open"] + chunks["under_goal"] == 0)

    def scrub(name):
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE) as answer:
            found = re.search(rf"(?m)^cairn_chunkserver_scrub_{name} (\S+)", answer.read().decode())
        assert found, f"the metric cairn_chunkserver_scrub_{name} is missing"
        return float(found[1])

    def answers():
        with contextlib.suppress(OSError, AssertionError):
            return scrub("rounds") >= 0

    def restart(rate):
        """A pass begins at each start."""
        cluster.kill("chunkserver-1")
        write(config, re.sub(rb"scrub_rate = .*", b'scrub_rate = "%d"' % rate, read(config)))
        cluster.start("chunkserver-1")
        wait_for("its metrics", answers)

    restart(1 << 30)
    wait_for("a full pass", lambda: scrub("rounds") and scrub("bytes"))
    wait_for("the age to grow", lambda: scrub("age_seconds") >= 3)
    restart(1)  # this pass would take a day
    wait_for("the next pass to begin", lambda: scrub("bytes"))
    assert scrub("age_seconds") >= 3 and scrub("rounds") == 0, "neither a restart nor a partial pass resets the age"
    began = time.time()
    restart(1 << 30)
    wait_for("a full pass", lambda: scrub("rounds"))
    assert scrub("age_seconds") <= time.time() - began, "a full pass resets the age"
    restart(0)
    assert scrub("age_seconds") == 0, "scrubbing is off"


main([every_query_keeps_clusters_apart, alerts_belong_to_one_cluster_and_outlast_elections,
      what_the_cluster_says_is_understood, alerts_and_sums_do_not_depend_on_who_leads, each_alert_ends_when_what_the_manual_says_is_done,
      the_age_of_the_last_scrub_survives_a_restart])
