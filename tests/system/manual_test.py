"""Creates a cluster of seven hosts, each with systemd and a fresh Debian 12, with the commands and configurations in
the manual (docs/*.md)."""

import os
import shutil
import sys
import tempfile
import textwrap
import time
import traceback

from local_cluster import wait_for
from support.hosts import BUILD, NotHere
from support.manual_cluster import ADDRESSES, Cluster, skip


def the_manual_makes_a_cluster(c):
    c.boot(c.install())
    c.do("do cairn cluster issue ~/cairn-authority", "desk")
    c.do("scp ~/cairn-authority", "desk")
    for name in ("m1", "m2", "m3"):
        c.configure("/etc/cairn/master.toml", name, ADDRESSES[name])
    c.do("--prepare --init", "m1")
    c.do("--prepare --join", "m2", "m3")
    c.do("cairn master add 10.0.0.2:9400\ncairn master add 10.0.0.3:9400", "desk")
    for name in ("s1", "s2", "s3"):
        c.configure("/etc/cairn/chunkserver.toml", name, ADDRESSES[name])
    c.do("install -d -o cairn -g cairn /disk1/cairn", "s1", "s2", "s3")
    c.do("systemctl enable --now cairn-mount@", "desk")
    desk = c.hosts["desk"]
    wait_for("the cluster to be healthy", lambda: desk.attempt("cairn status")[0] == 0)
    desk.run("cp -a /usr/sbin /mnt/cairn/ && cairn sync && diff -r --no-dereference /usr/sbin /mnt/cairn/sbin")


def every_master_is_healthy_and_one_leads(c):
    """As monitoring sees it: followers are also healthy."""
    def health(name):
        return c.hosts[name].run("""
          exec 3<>/dev/tcp/127.0.0.1/9401
          printf 'GET /health HTTP/1.0\\r\\n\\r\\n' >&3
          cat <&3""")

    wait_for("all masters to be healthy", lambda: all(" 200 " in health(name).splitlines()[0] for name in ("m1", "m2", "m3")))


def a_server_that_fails_often_is_started_again(c):
    """It fails more often than the five times after which systemd gives up by default."""
    s1 = c.hosts["s1"]
    s1.run("""
      mkdir -p /run/systemd/system/cairn-chunkserver.service.d
      printf '[Service]\nRestartSec=100ms\n' >/run/systemd/system/cairn-chunkserver.service.d/fast.conf
      systemctl daemon-reload
      mv /etc/cairn/tls/chunkserver.key /root/
      systemctl restart cairn-chunkserver || true""")
    restarts = "systemctl show -p NRestarts --value cairn-chunkserver"
    wait_for("seven failures", lambda: int(s1.run(restarts)) >= 7)
    s1.run("mv /root/chunkserver.key /etc/cairn/tls/")
    wait_for("the chunkserver", lambda: s1.attempt("systemctl is-active cairn-chunkserver")[0] == 0)


def chunkservers_may_read_what_disks_report_about_themselves(c):
    """Only root may query disks. The smartctl used here answers like the real one for a failing disk."""
    s1 = c.hosts["s1"]
    s1.write("/usr/local/bin/smartctl", "#!/bin/sh\necho 'SMART overall-health self-assessment test result: FAILED!'\nexit 8\n")
    s1.run("chmod +x /usr/local/bin/smartctl; systemctl start cairn-disk-health")
    disks = s1.run("for device in /sys/block/*/device; do [ ! -e $device ] || basename $(dirname $device); done").split()
    assert s1.run("runuser -u cairn -- ls /run/cairn-disk-health").split() == sorted(disks)
    for disk in disks:
        assert "FAILED!" in s1.run(f"runuser -u cairn -- cat /run/cairn-disk-health/{disk}")
    timer = "systemctl is-active cairn-disk-health.timer"
    wait_for("the timer to run", lambda: s1.attempt(timer)[0] == 0)
    s1.run("systemctl stop cairn-chunkserver")
    wait_for("the timer to stop", lambda: s1.attempt(timer)[1] == "inactive\n")
    s1.run("systemctl start cairn-chunkserver")


def a_mount_comes_back_when_its_processes_are_killed(c):
    desk = c.hosts["desk"]
    process = "systemctl show -p MainPID --value cairn-mount@mnt-cairn"
    killed = desk.run(process).strip()
    wait_for("systemd to keep all descriptors", lambda: desk.run("systemctl show -p NFileDescriptorStore --value cairn-mount@mnt-cairn").strip() == "7")
    desk.write("/run/systemd/system/reader.service", c.manual.block("ExecStartPre=findmnt") + "ExecStart=sleep infinity\n")
    reader = desk.run("systemctl start reader; systemctl show -p MainPID reader")
    desk.run("""exec 3>/mnt/cairn/kept; echo one >&3
      systemctl reload cairn-mount@mnt-cairn; echo two >&3
      systemctl kill --signal KILL --kill-who=all cairn-mount@mnt-cairn; echo three >&3""")
    wait_for("another process", lambda: desk.run(process).strip() not in ("0", killed))
    wait_for("it to be ready", lambda: desk.attempt("systemctl is-active cairn-mount@mnt-cairn")[0] == 0)
    assert desk.run("cat /mnt/cairn/kept") == "one\ntwo\nthree\n"
    assert desk.run("systemctl show -p MainPID reader; systemctl stop reader") == reader, "the mount must not wait for a service to stop"
    desk.run("cairn umount /mnt/cairn")  # this does not count as a failure
    show = "systemctl show -p ActiveState,Result cairn-mount@mnt-cairn"
    wait_for("the service to end", lambda: not {"ActiveState=active", "ActiveState=deactivating"} & set(desk.run(show).split()))
    assert sorted(desk.run(show).split()) == ["ActiveState=inactive", "Result=success"], desk.run(show)
    desk.run("systemctl start cairn-mount@mnt-cairn")


def services_wait_for_a_mount_that_waits_for_its_masters(c):
    desk = c.hosts["desk"]
    desk.run("""systemctl stop cairn-mount@mnt-cairn
      cp /etc/cairn/mount.conf /tmp/mount.conf; echo CAIRN_MASTERS=127.0.0.1:9 >/etc/cairn/mount.conf
      systemctl start --no-block cairn-mount@mnt-cairn
      systemd-run --no-block -p After=cairn-mount@mnt-cairn.service touch /mnt/cairn/early
      sleep 10  # longer than a mount waits by default""")
    assert desk.run("ls -A /mnt/cairn; systemctl show -p SubState,NRestarts cairn-mount@mnt-cairn | sort").split() == ["NRestarts=0", "SubState=start"]
    desk.run("""systemctl stop 'run-*.service'; systemctl stop cairn-mount@mnt-cairn
      cp /tmp/mount.conf /etc/cairn/mount.conf; systemctl start cairn-mount@mnt-cairn""")


def servers_start_while_a_mount_on_home_waits(c):
    for name, unit in (("m3", "cairn-master"), ("s3", "cairn-chunkserver")):
        c.hosts[name].run(f"""cairn mount 127.0.0.1:9 /home -o soft,mount_timeout=1,master_timeout=1,mount_anyway
          systemctl restart {unit}; cairn umount /home""")


def a_mirror_runs_as_a_service_through_ssh(c):
    """The desk plays both sites. The machine a1 refuses connections."""
    desk = c.hosts["desk"]
    desk.write("/etc/cairn/mirror-db.conf", textwrap.dedent(c.manual.block("CAIRN_MIRROR_DIRECTORY")).replace("/db", "/copy"))
    permission = c.manual.block("restrict,command=").split("ssh-ed25519")[0]
    desk.run(f"""cd /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f mirror
      echo '{permission.strip()}' $(cat mirror.pub) >>authorized_keys
      printf 'Host a1\\nPort 9\\nHost a1 a2\\nHostName desk\\nIdentityFile ~/.ssh/mirror\\n' >>config
      mkdir /mnt/cairn/db
      ssh a2 </dev/null
      cairn mirror pull /mnt/cairn/copy --from 'ssh -T a2' --once
      seq 100000 >/mnt/cairn/db/numbers
      systemctl enable --now cairn-mirror@db""")
    wait_for("the first round", lambda: desk.attempt("cmp /mnt/cairn/db/numbers /mnt/cairn/copy/numbers")[0] == 0)
    assert "Connection refused" in desk.run("journalctl -u cairn-mirror@db")
    desk.run("echo last >/mnt/cairn/db/last; cairn mirror demote /mnt/cairn/db; cairn mirror promote /mnt/cairn/copy")
    assert desk.run("cat /mnt/cairn/copy/last") == "last\n"
    wait_for("the service to wait", lambda: "it is writable" in desk.run("journalctl -u cairn-mirror@db"))
    desk.run("""systemctl disable --now cairn-mirror@db; cairn mirror promote --force /mnt/cairn/db
      for one in db copy; do cairn mirror forget /mnt/cairn/$one $(cairn mirror status /mnt/cairn/$one | awk 'NR == 2 { print $4 }'); done""")


def packages_remount_only_on_request(c):
    desk = c.hosts["desk"]
    program = "readlink /proc/$(systemctl show -p MainPID --value cairn-mount@mnt-cairn)/exe"
    assert "cairn remount --all" in desk.run("dpkg -i cairn_*.deb")
    assert "(deleted)" in desk.run(program)
    c.do("CAIRN_MOUNT_UPGRADE=auto", "desk")
    desk.run("exec 3>>/mnt/cairn/kept; dpkg -i cairn_*.deb; echo four >&3")
    assert desk.run(program) == "/usr/bin/cairn\n"


def needrestart_leaves_the_services_alone(c):
    """needrestart evaluates its configuration as Perl, and looks for a matching pattern."""
    script = 'do "/etc/needrestart/conf.d/cairn-needrestart.conf"; $r = $nrconf{override_rc}; for $p (keys %$r) { print $$r{$p} for grep /$p/, @ARGV }'
    assert c.hosts["desk"].run(f"perl -e '{script}' cairn-mount@mnt-cairn.service cairn-master.service cairn-chunkserver@b.service ssh.service") == "000"


def a_line_in_fstab_mounts(c):
    line = c.manual.block("cairn#10.0.0.1:9400").replace("/mnt/cairn", "/mnt/fstab")
    desk = c.hosts["desk"]
    desk.run(f"mkdir /mnt/fstab; echo '{line}' >>/etc/fstab; mount -a; mount -a; test -e /mnt/fstab/sbin/sshd")


def a_shutdown_waits_for_the_data_of_a_mount_from_fstab(c):
    """A service saves its state when it stops. The link is slow, and goes down as with a network manager."""
    desk = c.hosts["desk"]
    desk.run("""systemctl daemon-reload; systemctl start /mnt/fstab
      systemd-run -r -p Wants=network.target -p Before=network.target -p ExecStop='ip link set eth0 down' true
      systemd-run -r -p RequiresMountsFor=/mnt/fstab -p ExecStop='cp -r /usr/share/doc/cairn /mnt/fstab/saved' true
      tc qdisc add dev eth0 root tbf rate 5mbit burst 32k latency 200ms""")
    desk.stop()
    desk.start()
    desk.wait_booted()
    desk.run("diff -rq /usr/share/doc/cairn /mnt/fstab/saved")


def packages_stop_what_they_remove(c):
    """An upgrade does not restart a server. A removal stops it, and unmounts only after all data was written."""
    s3, desk = c.hosts["s3"], c.hosts["desk"]
    process = "systemctl show -p MainPID --value cairn-chunkserver"
    before = s3.run(process)
    s3.run("dpkg -i cairn-chunkserver_*.deb")
    assert s3.run(process) == before != "0\n"
    s3.run("dpkg -r cairn-chunkserver")
    assert s3.run(process) == "0\n"
    s3.run("dpkg -i cairn-chunkserver_*.deb; systemctl enable --now cairn-chunkserver")

    desk.run("umount /mnt/fstab; seq 1000000 >/mnt/cairn/written; dpkg -r cairn-chunkserver cairn-master cairn")
    assert ".cairn " not in desk.run("cat /proc/mounts")
    desk.run("dpkg -i cairn*.deb; systemctl start cairn-mount@mnt-cairn; seq 1000000 | cmp - /mnt/cairn/written")


def everything_comes_back_after_a_power_failure(c):
    """All machines lose power at the same time, and the client boots first. No manual step is needed."""
    for host in c.hosts.values():
        host.stop(power_lost=True)
    for host in reversed(c.hosts.values()):
        host.start()
    desk = c.hosts["desk"]
    for mountpoint in ("/mnt/cairn", "/mnt/fstab"):
        wait_for(mountpoint, lambda path=mountpoint: desk.attempt(f"test -e {path}/sbin/sshd")[0] == 0)
        desk.run(f"diff -r --no-dereference /usr/sbin {mountpoint}/sbin")


def machines_are_switched_off_in_order(c):
    desk = c.hosts["desk"]
    desk.run("seq 100000 >/mnt/cairn/last")
    for name in ("desk", "s1", "s2", "s3", "m1", "m2", "m3"):
        c.hosts[name].stop()
    for host in c.hosts.values():
        host.start()
    wait_for("the mount", lambda: desk.attempt("test -e /mnt/cairn/last")[0] == 0)
    desk.run("seq 100000 | cmp - /mnt/cairn/last")


def an_export_replaces_masters_that_are_lost(c):
    """The mounts wait in the meantime, and continue."""
    desk = c.hosts["desk"]
    desk.run("mkdir -p /backup")
    c.do("cairn metadata dump /backup/meta.dump", "desk")
    for name in ("m1", "m2", "m3"):
        c.hosts[name].run("systemctl stop cairn-master; rm -r /var/lib/cairn/master")
    desk.run("scp -r /backup root@m1:/")
    c.do("cairn metadata import /backup/meta.dump", "m1")
    desk.run("seq 100000 | cmp - /mnt/cairn/last")


STEPS = [the_manual_makes_a_cluster, every_master_is_healthy_and_one_leads, a_server_that_fails_often_is_started_again,
         chunkservers_may_read_what_disks_report_about_themselves,
         a_mount_comes_back_when_its_processes_are_killed, services_wait_for_a_mount_that_waits_for_its_masters,
         servers_start_while_a_mount_on_home_waits, a_mirror_runs_as_a_service_through_ssh, packages_remount_only_on_request,
         needrestart_leaves_the_services_alone, a_line_in_fstab_mounts, packages_stop_what_they_remove,
         a_shutdown_waits_for_the_data_of_a_mount_from_fstab]
LONG_STEPS = [everything_comes_back_after_a_power_failure, machines_are_switched_off_in_order,
              an_export_replaces_masters_that_are_lost]


def main():
    """All steps use one cluster, and each continues where the previous one has ended. --long: also the boots and
    losses."""
    os.makedirs(BUILD, exist_ok=True)
    folder = tempfile.mkdtemp(prefix="manual-test-", dir=BUILD)
    cluster = Cluster(folder)
    try:
        for step in STEPS + (LONG_STEPS if "--long" in sys.argv else []):
            begin = time.monotonic()
            step(cluster)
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
