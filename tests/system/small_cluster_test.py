"""Runs all commands of docs/production.md in their order, on three empty machines and the administrator's, and checks their
effects. Then replaces a machine as in docs/recovery.md, and boots one whose disks are dead."""

import json
import os
import re
import shutil
import sys
import tempfile
import traceback
from pathlib import Path

from local_cluster import wait_for
from support.hosts import BUILD, SOURCE, Host, NotHere, installed_system, packages, system_with_repository
from support.manual_cluster import Cluster, skip

ADDRESSES = {"node1": "10.0.0.1", "node2": "10.0.0.2", "node3": "10.0.0.3", "desk": "10.0.0.21"}
NODES = ("node1", "node2", "node3")
DAY_MS = 86_400_000
# Serves one SMTP connection on standard input and output.
MAIL_SERVER = r"""
reply() { printf '%s ok\r\n' "$1"; }
reply 220
while read -r line; do
  case $line in
    DATA*) reply 354; sed '/^\.\r$/q' >>/root/mail; reply 250 ;;
    QUIT*) reply 221; exit ;;
    *) reply 250 ;;
  esac
done"""


class GuidedCluster(Cluster):
    def __init__(self, folder):
        super().__init__(folder, ADDRESSES)
        self.unread = re.findall(r"^```sh\n(.*?)^```$", Path(SOURCE, "docs/production.md").read_text(), re.S | re.M)

    def next_block(self, words):
        assert words in self.unread[0], f"the guide's next commands lack '{words}':\n{self.unread[0]}"
        return self.unread.pop(0)

    def do_next(self, words):
        self.follow("set -o pipefail\n" + self.next_block(words), "desk")

    def wait_until(self, name, command):
        wait_for(f"'{command}' to succeed on {name}", lambda: self.hosts[name].attempt(command)[0] == 0)


def the_packages_are_installed(c):
    files = packages()
    c.boot(system_with_repository("cron", "prometheus", "prometheus-alertmanager"), own_boot_id=True)
    for file in files:
        shutil.copy(file, f"/proc/{c.hosts['desk'].init}/root/root")
    for name in NODES:
        c.hosts[name].run("test ! -e /usr/bin/cairn; mkdir /disk1")
    c.do_next("apt-get install")


def the_cluster_is_created(c):
    c.do_next("cairn join")
    c.wait_until("desk", "cairn status | grep 'survives: .*any 2 machines; 1 of 3 masters'")
    for name in NODES:
        c.hosts[name].run("test -e /disk1/cairn/IDENTITY; findmnt -t fuse.cairn,fuseblk.cairn /mnt/cairn")
    c.hosts["node1"].run("cp -a /usr/share/doc/cairn /mnt/cairn/docs; cairn sync")


def snapshots_are_scheduled(c):
    c.do_next("cairn snapshot schedule")
    schedule = json.loads(c.hosts["node2"].run("cairn snapshot schedule /mnt/cairn --json"))["schedule"]
    assert schedule == {"every_ms": DAY_MS, "keep": [{"for_ms": 30 * DAY_MS, "every_ms": DAY_MS}], "lock_ms": 0}, schedule
    c.hosts["node2"].run("cairn snapshot schedule /mnt/cairn --every 2s")  # instead of waiting for midnight
    c.wait_until("node2", "ls /mnt/cairn/.snapshots/auto-*/docs/README.md")
    c.hosts["node2"].run("cairn snapshot schedule /mnt/cairn --every 1d")


def prometheus_reaches_all_servers(c):
    desk = c.hosts["desk"]
    desk.write("/root/mail-server", MAIL_SERVER)
    desk.run("""
      echo 127.0.0.1 localhost mail.example.com >>/etc/hosts
      systemd-run systemd-socket-activate --listen 127.0.0.1:25 --accept --inetd bash /root/mail-server""")
    c.do_next("prometheus.yml")
    c.wait_until("desk", "promtool query instant http://localhost:9090 'sum(up)' | grep '=> 6 '")


def the_metadata_is_backed_up(c):
    c.do_next("cairn metadata dump")
    c.hosts["desk"].run("""
      diff -r cairn-authority /backup/cairn/cairn-authority
      systemctl is-active cron
      rm /backup/cairn/meta-*.dump
      env -i HOME=/root PATH=/usr/bin:/bin run-parts --exit-on-error /etc/cron.hourly
      cairn metadata verify "$(ls /backup/cairn/meta-*.dump | head -1)" """)


def a_machine_dies(c):
    desk = c.hosts["desk"]
    c.do_next("cairn master transfer")
    c.network.unplug(ADDRESSES["node3"])  # or its kernel would close the connections
    c.hosts["node3"].stop(power_lost=True)
    status, output = desk.attempt(c.next_block("/mnt/cairn/during"))
    assert status == 3 and re.search("warning.*10.0.0.3", output), output


def the_alerts_arrive_by_mail(c):
    """The delays are shortened only now, so that no earlier restart can have caused the mail. An alert in the
    first 5 s after a reload would be sent a minute late."""
    c.hosts["desk"].run("""
      cd /etc/prometheus
      sed -i -E 's/for: [0-9]+m/for: 8s/; s/(_interval|group_wait): [0-9]+[sm]/\\1: 1s/g; s/require_tls: true/require_tls: false/' *.yml
      systemctl reload prometheus-alertmanager prometheus""")
    for alert in ("CairnServerDown", "CairnChunkserverSilent"):
        c.wait_until("desk", f"grep '^Subject:.*FIRING.*{alert}' mail")
    c.hosts["desk"].run("systemctl stop prometheus prometheus-alertmanager")


def the_machine_returns_and_mounts(c):
    c.hosts["node3"].start()
    c.hosts["node3"].wait_booted()
    c.do_next("rm /mnt/cairn/")
    c.hosts["node1"].run("cairn trash restore /mnt/cairn/before; seq 1000000 | cmp - /mnt/cairn/before")
    assert not c.unread, f"not run: {c.unread}"


def a_lost_machine_is_replaced(c):
    """The new machine has the same address and another name."""
    desk, node1 = c.hosts["desk"], c.hosts["node1"]
    c.hosts["node2"].stop(power_lost=True)
    node1.run("diff -r /usr/share/doc/cairn /mnt/cairn/docs; seq 1000 >/mnt/cairn/written")
    servers = json.loads(desk.attempt("cairn status --json")[1])["servers"]
    old_server = next(server["server"] for server in servers if "10.0.0.2:" in server["address"])
    c.hosts["node2"] = Host("node4", ADDRESSES["node2"], installed_system(), c.network, c.folder, own_boot_id=True)
    c.hosts["node2"].start()
    c.hosts["node2"].wait_booted()
    c.hosts["node2"].run("mkdir /disk1")
    c.do("--name node4", "desk")
    refused = desk.attempt("cairn server remove 10.0.0.2:9410")
    assert refused[0] != 0 and "several" in refused[1], refused
    wait_for("the old one to be silent for long enough", lambda: desk.attempt(f"cairn server remove {old_server}")[0] == 0)
    desk.run("cairn cluster revoke node2")
    wait_for("the cluster to be healthy", lambda: desk.attempt("cairn status")[0] == 0)
    wait_for("three voters", lambda: desk.attempt("cairn master status --json")[1].count('"voter"') == 3)
    c.hosts["node2"].run("seq 1000 | cmp - /mnt/cairn/written; diff -r /usr/share/doc/cairn /mnt/cairn/docs")


def a_machine_boots_without_its_disks(c):
    """A cluster of its own. Its lines in fstab name images that do not exist, and bind mounts stand in for working disks."""
    host = c.hosts["alone"] = Host("alone", "10.0.0.31", installed_system(), c.network, c.folder)
    host.start()
    host.wait_booted()
    line = c.manual.block("UUID=...")
    host.write("/etc/fstab", "".join(line.replace("UUID=...", "/dead.img").replace("/disk1", place) for place in ("/disk1", "/var/lib/cairn")))
    host.run("mkdir /disk1 master disk1; cairn cluster init ca --master 10.0.0.31:9400")
    joins = [f"cairn cluster token ca --role {role} | cairn join --force {words}" for role, words in (("master", ""), ("chunkserver", "--disk /disk1"))]
    written = "find /disk1 /var/lib/cairn -mindepth 1"
    mount_disks = "mount --bind master /var/lib/cairn; mount --bind disk1 /disk1"
    for join in joins:
        status, output = host.attempt(join)
        assert status != 0 and "but it is not mounted" in output, output
    assert host.run(written) == ""

    # Only fstab can stop these servers now: the master would create a cluster, and the chunkserver finds an empty directory.
    host.run("\n".join(["install -d -o cairn -g cairn /disk1/cairn", mount_disks, *joins]))
    host.run("""sed -i '/^.master.$/a group = ["10.0.0.31:9400"]' /etc/cairn/master.toml; grep ^group /etc/cairn/master.toml""")
    host.stop()
    host.start()
    host.wait_booted()
    host.run("systemctl is-active multi-user.target; systemctl is-failed disk1.mount")
    assert "disk1.mount" in host.run("systemctl show -P After cairn-chunkserver").split()
    for server in ("master", "chunkserver"):
        c.wait_until("alone", f"systemctl show -P NRestarts cairn-{server} | grep -vx 0")
        c.wait_until("alone", f"journalctl -u cairn-{server} | grep '/etc/fstab has a disk'")
    assert host.run(written) == "/disk1/cairn\n"
    host.run(mount_disks)
    c.wait_until("alone", "systemctl is-active cairn-master && systemctl is-active cairn-chunkserver")


def main():
    os.makedirs(BUILD, exist_ok=True)
    folder = tempfile.mkdtemp(prefix="small-cluster-test-", dir=BUILD)
    cluster = GuidedCluster(folder)
    try:
        for step in (the_packages_are_installed, the_cluster_is_created, snapshots_are_scheduled, prometheus_reaches_all_servers,
                     the_metadata_is_backed_up, a_machine_dies, the_alerts_arrive_by_mail, the_machine_returns_and_mounts,
                     a_lost_machine_is_replaced, a_machine_boots_without_its_disks):
            step(cluster)
            print(f"ok      {step.__name__}", flush=True)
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
