"""Creates a cluster with one command per machine (`cairn join`), on hosts with systemd, a fresh Debian 12 and the
packages."""

import os
import shutil
import sys
import tempfile
import traceback

from local_cluster import wait_for
from support.hosts import BUILD, NotHere
from support.manual_cluster import ADDRESSES, SKIPPED, Cluster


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
    m1.write("/root/token", token(desk, "master", "--name", "m1"))
    careful = m1.attempt("cairn join --existing /root/token")
    assert careful[0] == 1 and "recovery.md" in careful[1], careful
    m1.write("/root/token", token(desk, "master", "--name", "m1", "--force"))
    assert "created a new cluster" in m1.run("cairn join /root/token 2>&1")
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


def the_same_join_changes_nothing(c):
    """Also with a new token for the same name, and after the administrator has changed other settings."""
    desk = c.hosts["desk"]
    state = "find /etc/cairn -type f -printf '%p %i %T@\\n' | sort; systemctl show --property=MainPID cairn-master cairn-chunkserver cairn-mount@mnt-cairn"
    desk.write("/root/token", token(desk, "client", "--name", "desk"))
    desk.run("cairn join --force --mount /mnt/cairn /root/token && echo CAIRN_MOUNT_OPTIONS=rw >>/etc/cairn/mount.conf")
    desk.write("/root/token", token(desk, "client", "--name", "desk", "--force"))
    c.hosts["s3"].write("/root/token", token(desk, "chunkserver"))
    c.hosts["s3"].run("cairn join --force /root/token && printf '[log]\\nlevel = \"info\"\\n' >>/etc/cairn/chunkserver.toml")
    for name, words in (("m2", ""), ("m2", "--force"), ("s3", "--force --disk /disk2=flash --disk /disk1"), ("desk", "--mount /mnt/cairn")):
        host = c.hosts[name]
        before = host.run(state)
        output = host.run(f"cairn join /root/token {words} 2>&1")
        assert "nothing changed" in output and host.run(state) == before, (name, output)
        assert ("systemctl restart" in output) == (name != "m2"), output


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
    assert "use its target" in desk.attempt("ln -s /srv /link; cairn join --mount /link/ /root/token")[1]
    assert "not a directory" in desk.attempt("cairn join --mount /etc/passwd /root/token")[1]


def a_token_file_may_follow_the_disks_and_come_from_windows(c):
    assert "nothing changed" in c.hosts["s3"].run("cairn join --disk /disk1 /disk2 /root/token")
    assert "nothing changed" in c.hosts["s3"].run(r"printf '\xef\xbb\xbf' | cat - /root/token | cairn join")


def a_missing_package_is_named(c):
    desk = c.hosts["desk"]
    desk.run("dpkg -r cairn-master cairn-chunkserver")
    for role in ("master", "chunkserver"):
        desk.write("/root/token", token(desk, role))
        assert f"install the package cairn-{role}" in desk.attempt("cairn join /root/token")[1]
        desk.run(f"test ! -e /etc/cairn/{role}.toml")


def wrong_words_are_refused(c):
    desk, s1 = c.hosts["desk"], c.hosts["s1"]
    good = token(desk, "chunkserver")
    s1.write("/root/good", good)
    s1.write("/root/short", good[:-20])
    s1.run("mkdir -p /var/tmp/disk /closed/disk; chmod 700 /closed")
    for words, status, text in (("/root/short", 2, "incomplete"), ("nonsense", 2, "reading the token"), ("</dev/null", 2, "begins with"),
                                (f"'{good}'", 2, "use standard input or a file"),
                                ("/root/good --role master", 2, "chunkserver"), ("/root/good", 1, "--force"),
                                ("/root/good --force --disk /nowhere", 1, "/nowhere"), ("/root/good --force --disk /var/tmp/disk", 1, "PrivateTmp"),
                                ("/root/good --force --disk /closed/disk", 1, "would lose its data in /disk1/cairn"),
                                ("/root/good --force --domain other", 1, "--restart"), ("/root/good --mount /mnt", 1, "does not use --mount")):
        done = s1.attempt("cairn join " + words)
        assert done[0] == status and text in done[1], (words[-40:], done)
    assert c.hosts["s1"].attempt("systemctl is-active cairn-chunkserver")[0] == 0
    closed = s1.attempt("systemctl stop cairn-chunkserver; cairn join /root/good --force --disk /disk1 --disk /disk2 --disk /closed/disk")
    assert closed[0] == 1 and "cannot write there" in closed[1], closed


def data_in_hidden_places_is_refused_by_both(c):
    """The service refuses it and logs the reason. So does `cairn join`, unless the unit was changed."""
    s1 = c.hosts["s1"]
    s1.run("""
      install -d -o cairn -g cairn /var/tmp/disk/cairn
      sed 's|^directories = .*|directories = ["/var/tmp/disk/cairn"]|; /^labels/d' /etc/cairn/chunkserver.toml >/etc/cairn/chunkserver-tmp.toml
      systemctl start cairn-chunkserver@tmp || true""")
    wait_for("the reason", lambda: "PrivateTmp" in s1.run("journalctl -u cairn-chunkserver@tmp"))
    s1.run("""
      mkdir -p /etc/systemd/system/cairn-chunkserver.service.d
      printf '[Service]\nPrivateTmp=no\n' >/etc/systemd/system/cairn-chunkserver.service.d/tmp.conf
      systemctl daemon-reload""")
    assert "is up" in s1.run("cairn join /root/good --force --disk /disk1 --disk /disk2=flash --disk /var/tmp/disk")
    wait_for("the new disk", lambda: "/var/tmp/disk/cairn" in c.hosts["desk"].run("cairn server disks"))


def the_index_of_a_hard_disk_goes_to_flash(c):
    s3 = c.hosts["s3"]
    s3.write("/root/token", token(c.hosts["desk"], "chunkserver"))
    s3.run("systemctl stop cairn-chunkserver")
    s3.run("""sed -i '/^\\[store\\]/a kinds = ["/disk1/cairn=hdd"]' /etc/cairn/chunkserver.toml""")
    assert "/ssd is not a directory" in s3.attempt("cairn join --force --index /ssd /root/token")[1]
    assert "use a mirror" in s3.run("mkdir /ssd && cairn join --force --index /ssd/ /root/token 2>&1")
    s3.run("test -e /ssd/cairn-index/*/kv/CURRENT && test ! -e /disk1/cairn/kv")


def a_chunkserver_is_not_up_at_its_former_address(c):
    s3, own = c.hosts["s3"], ADDRESSES["s3"]
    s3.run(f"systemctl stop cairn-chunkserver; sed -i 's/{own}:/10.0.0.99:/' /etc/cairn/chunkserver.toml")
    status, output = s3.attempt("cairn join --force /root/token")
    assert status == 1 and "cannot reach it at 10.0.0.99:9410" in output and "--address" in output, output
    assert f"{own}:9410 is up" in s3.run(f"systemctl stop cairn-chunkserver; cairn join --force --address {own} /root/token")


def a_master_that_has_lost_its_directory_joins_again(c):
    desk, m2 = c.hosts["desk"], c.hosts["m2"]
    running = m2.attempt("rm /var/lib/cairn/master/identity; cairn join /root/token")
    assert running[0] == 1 and "systemctl stop cairn-master" in running[1], running
    assert "is up" in m2.run("systemctl stop cairn-master; rm -r /var/lib/cairn/master; cairn join /root/token")
    wait_for("three voters", lambda: (group := desk.attempt("cairn master status --json"))[0] == 0 and group[1].count('"voter"') == 3)


def a_reinstalled_machine_keeps_its_disks(c):
    s2 = c.hosts["s2"]
    s2.write("/root/token", token(c.hosts["desk"], "chunkserver"))
    s2.run("systemctl stop cairn-chunkserver; rm /etc/cairn/chunkserver.toml; chown -R 777:777 /disk[12]/cairn")
    assert "is up" in s2.run("cairn join --force /root/token --disk /disk1 --disk /disk2=flash")


def without_a_disk_the_directory_is_named(c):
    s2 = c.hosts["s2"]
    s2.write("/root/token", token(c.hosts["desk"], "chunkserver"))
    s2.run("systemctl stop cairn-chunkserver; rm /etc/cairn/chunkserver.toml")
    assert "/var/lib/cairn/chunks, on the system disk" in s2.run("cairn join --force /root/token 2>&1")


def one_machine_with_a_host_name_is_a_cluster(c):
    s2 = c.hosts["s2"]
    s2.run("systemctl disable --now cairn-chunkserver; rm -r /etc/cairn/*")
    output = s2.run("""
      echo 127.0.1.1 alone >>/etc/hosts; mkdir /disk3
      cairn cluster init ca --master alone:9400
      cairn cluster token ca --role master | cairn join
      sed -i 's/$/\\r/' ca/ca.crt /etc/cairn/tls/ca.crt  # as saved on Windows
      cairn cluster token ca --role chunkserver | cairn join --disk /disk3
      cairn cluster token ca --role client | cairn join --mount /mnt/cairn
      cairn cluster issue ca --role admin --name me --out ~/.config/cairn/tls
      ssh() { shift; "$@"; }
      """ + c.manual.block("goal set --default") + """
      seq 100000 >/mnt/cairn/file; cairn sync""")
    assert '"default_goal":1' in s2.attempt("cairn status --json")[1].replace(" ", "")
    assert "chunkserver alone:9410" in output, output
    inside = s2.attempt("cairn cluster token ca --role chunkserver | cairn join --force --disk /disk3 --disk /mnt")
    assert "on a mount of Cairn" in inside[1], inside
    gone = s2.attempt("exec 3</mnt/cairn; umount -l /mnt/cairn; cairn cluster token ca --role client | cairn join --force --mount /mnt/cairn")
    assert "detached" in gone[1], gone


def main():
    folder = tempfile.mkdtemp(prefix="join-test-", dir=BUILD)
    cluster = Cluster(folder)
    try:
        for step in (one_command_a_machine, the_same_join_changes_nothing, a_mountpoint_may_have_any_name,
                     a_token_file_may_follow_the_disks_and_come_from_windows, a_missing_package_is_named, wrong_words_are_refused,
                     data_in_hidden_places_is_refused_by_both, the_index_of_a_hard_disk_goes_to_flash,
                     a_chunkserver_is_not_up_at_its_former_address, a_master_that_has_lost_its_directory_joins_again, a_reinstalled_machine_keeps_its_disks,
                     without_a_disk_the_directory_is_named, one_machine_with_a_host_name_is_a_cluster):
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
