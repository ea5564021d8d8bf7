"""Creates a cluster with one command per machine (`cairn join`), on hosts with systemd, a fresh Debian 12 and the
packages."""

import os
import shutil
import sys
import tempfile
import traceback

from hosts import NotHere
from local_cluster import wait_for
from manual_test import ADDRESSES, BUILD, SKIPPED, Cluster


def token(desk, role, *more):
    return desk.run(f"cairn cluster token ~/cairn-authority --role {role} {' '.join(more)} 2>/dev/null").strip()


def join(desk, name, role, words=""):
    """As in the manual: the token goes through a pipe, so that it appears in no command line."""
    return desk.run(f"cairn cluster token ~/cairn-authority --role {role} | ssh root@{ADDRESSES[name]} 'cairn join {words}'")


def one_command_a_machine(c):
    c.boot(c.install())
    desk, m1, m2 = c.hosts["desk"], c.hosts["m1"], c.hosts["m2"]
    desk.run(next(line for line in c.manual.block("cairn cluster token").splitlines() if "cluster init" in line))
    m2.write("/root/token", token(desk, "master") + "\n")
    early = m2.attempt("cairn join /root/token")
    assert early[0] == 1 and "10.0.0.1:9400" in early[1] and "first" in early[1], early
    old = m1.run(f"cairn join '{token(desk, 'master', '--name', 'm1')}' 2>&1")
    assert "created a new cluster" in old and "ps" in old, old
    for _ in range(2):
        assert "is up" in m2.run("cairn join /root/token"), "the same command again"
    assert "is up" in join(desk, "m3", "master")
    for name in ("s1", "s2", "s3"):
        c.hosts[name].run("mkdir /disk1 /disk2")
        joined = join(desk, name, "chunkserver", f"--role chunkserver --disk /disk1 --disk ../disk2=flash --domain rack-{name}")
        assert "is up" in joined, joined
    assert "mounted" in join(desk, "desk", "client", "--mount /mnt/cairn")
    wait_for("the cluster to be healthy", lambda: desk.attempt("cairn status")[0] == 0)
    wait_for("three voters", lambda: desk.attempt("cairn master status --json")[1].count('"voter"') == 3)
    wait_for("each to have a disk with that label", lambda: desk.attempt("cairn status --json")[1].count('"flash"') == 3)
    assert c.hosts["s1"].run("ls /disk2/cairn"), "a relative path is one from the current directory"
    desk.run("cp -a /usr/sbin /mnt/cairn/ && cairn sync && diff -r --no-dereference /usr/sbin /mnt/cairn/sbin")


def a_mountpoint_may_have_any_name(c):
    desk = c.hosts["desk"]
    desk.write("/root/token", token(desk, "client"))
    desk.run("""
      path='/mnt/.team-a/für alle'
      cairn join --force --mount "$path/" /root/token
      cmp /usr/sbin/nologin "$path/sbin/nologin"
      systemctl disable --now "cairn-mount@$(systemd-escape --path "$path")"
      test ! -e "$path/sbin"
    """)


def wrong_words_are_refused(c):
    desk, s1 = c.hosts["desk"], c.hosts["s1"]
    good = token(desk, "chunkserver")
    s1.write("/root/good", good)
    s1.run("mkdir -p /home/disk /closed/disk; chmod 700 /closed")
    for words, status, text in ((f"'{good[:-20]}'", 2, "incomplete"), ("nonsense", 2, "neither a token"), ("</dev/null", 2, "begins with"),
                                ("/root/good --role master", 2, "chunkserver"), ("/root/good", 1, "--force"),
                                ("/root/good --force --disk /nowhere", 1, "/nowhere"), ("/root/good --force --disk /home/disk", 1, "ProtectHome"),
                                ("/root/good --force --disk /closed/disk", 1, "cannot write there")):
        done = s1.attempt("cairn join " + words)
        assert done[0] == status and text in done[1], (words[-40:], done)
    assert c.hosts["s1"].attempt("systemctl is-active cairn-chunkserver")[0] == 0


def data_in_hidden_places_is_refused_by_both(c):
    """The service refuses it and logs the reason. So does `cairn join`, unless the unit was changed."""
    s1 = c.hosts["s1"]
    s1.run("""
      install -d -o cairn -g cairn /home/disk/cairn
      sed 's|^directories = .*|directories = ["/home/disk/cairn"]|; /^labels/d' /etc/cairn/chunkserver.toml >/etc/cairn/chunkserver-home.toml
      systemctl start cairn-chunkserver@home || true""")
    wait_for("the reason", lambda: "ProtectHome" in s1.run("journalctl -u cairn-chunkserver@home"))
    s1.run("""
      mkdir -p /etc/systemd/system/cairn-chunkserver.service.d
      printf '[Service]\nProtectHome=no\n' >/etc/systemd/system/cairn-chunkserver.service.d/home.conf
      systemctl daemon-reload""")
    assert "is up" in s1.run("cairn join /root/good --force --disk /home/disk && systemctl restart cairn-chunkserver")


def without_a_disk_the_directory_is_named(c):
    s2 = c.hosts["s2"]
    s2.write("/root/token", token(c.hosts["desk"], "chunkserver"))
    assert "/var/lib/cairn/chunks, on the system disk" in s2.run("cairn join --force /root/token 2>&1")


def main():
    folder = tempfile.mkdtemp(prefix="join-test-", dir=BUILD)
    cluster = Cluster(folder)
    try:
        for step in (one_command_a_machine, a_mountpoint_may_have_any_name, wrong_words_are_refused, data_in_hidden_places_is_refused_by_both,
                     without_a_disk_the_directory_is_named):
            step(cluster)
            print(f"ok      {step.__name__}", flush=True)
    except NotHere as missing:
        print(f"not tested: {missing}", flush=True)
        sys.exit(SKIPPED)
    except BaseException:
        for host in cluster.hosts.values():
            host.print_logs()
        print(f"FAILED  {step.__name__}\n{traceback.format_exc()}", flush=True)
        sys.exit(1)
    finally:
        cluster.end()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    os.makedirs(BUILD, exist_ok=True)
    main()
