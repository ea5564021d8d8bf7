"""The playbook in deploy/ansible, on hosts with systemd and a fresh Debian 12. Ansible runs on this machine, inside of
their network, with the example's inventory."""

import contextlib
import glob
import json
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

from local_cluster import BIN, PATIENCE, run, wait_for
from support.earlier_releases import build
from support.hosts import BUILD, INSTALL_PATIENCE, SOURCE, UNCOMPRESSED, Layer, Manual, Network, NotHere, cached, fresh_system
from support.manual_cluster import Cluster, skip
from support.release.files import Release, build_release

ADDRESSES = {"node1": "10.0.0.1", "node2": "10.0.0.2", "node3": "10.0.0.3", "node4": "10.0.0.4"}
FIRST = ["node1", "node2", "node3"]
OLD_VERSION, OLD_RELEASE = "0.7.0", "48839ae2"
# Appends numbers through one descriptor, and syncs each.
WRITER = """
import os, time
fd, count = os.open("/mnt/cairn/numbers", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 0
while not os.path.exists("/root/stop"):
    os.write(fd, b"%d\\n" % (count := count + 1))
    os.fsync(fd)
    time.sleep(0.1)
os.close(fd)
print(count)
"""


def base_system():
    """The hosts cannot reach a mirror, so they have the packages' dependencies already."""
    needed = ["python3", *run([f"{SOURCE}/deploy/install-deps.sh", "--run", "--list"]).stdout.split()]
    script = f"""
      mkdir /disk1
      echo 'APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/91test
      apt-get -q update; apt-get -q install -y {' '.join(needed)}"""

    def make(folder):
        Layer([fresh_system()], folder).run("sh", "-ec", script)

    return [f"{cached('with-python', (fresh_system(), script), make)}/upper", fresh_system()]


class Control:
    """The machine that runs Ansible. Its home directory is `folder`."""

    def __init__(self, cluster, folder):
        self.cluster, self.home = cluster, Path(folder)
        self.process = Network.namespace()
        cluster.network.plug_in(self.process.pid, "10.0.0.21")
        self.inventory = self.home / "inventory.ini"
        shutil.copy(f"{SOURCE}/deploy/ansible/inventory.example.ini", self.inventory)
        (self.home / "cairn-release").symlink_to(Release().folder)
        (self.home / "deploy").symlink_to(os.path.abspath(f"{SOURCE}/deploy"))
        ssh = f"-i {fresh_system()}/root/.ssh/id_ed25519 -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error"
        self.env = {"HOME": folder, "PATH": f"{os.path.abspath(BIN)}:/usr/bin:/bin", "LC_ALL": "C.UTF-8", "SSH": f"ssh {ssh}",
                    "ANSIBLE_SSH_ARGS": f"{ssh} -o ControlMaster=auto -o ControlPersist=20", "ANSIBLE_PIPELINING": "1",
                    "CAIRN_TLS_DIR": f"{folder}/cairn-authority/ansible/tls", "CAIRN_RUN_DIR": folder}

    def run(self, script, check=True):
        """The script sees no mount of this machine's other clusters, because `cairn` would send its commands there."""
        alone = ["nsenter", "-t", str(self.process.pid), "-n", "unshare", "--mount", "--propagation", "private"]
        script = f"umount --all --types fuse.cairn,fuseblk.cairn --lazy --no-canonicalize --internal-only\n{script}"
        return run([*alone, "bash", "-ec", script], INSTALL_PATIENCE, check, cwd=self.home, env=self.env)

    def play(self, words="", check=True):
        """Runs the manual's command. Returns its output."""
        done = self.run(f"{Manual().block('ansible-playbook').strip().splitlines()[-1]} {words}", check=False)
        assert (done.returncode == 0) == check, done.stdout[-5000:]
        assert "PRIVATE KEY" not in done.stdout and not any(path.read_text().strip() in done.stdout for path in self.home.rglob("*.token"))
        return done.stdout

    def status(self):
        wait_for("a healthy cluster", lambda: self.run("cairn status", check=False).returncode == 0)
        return json.loads(self.run("cairn status --json").stdout)

    def state(self):
        files = "-type f -printf '%p %i %T@\\n' | sort"
        processes = "grep -ls ^cairn /proc/[0-9]*/comm || true"
        on_hosts = [host.run(f"find /etc /usr/bin {files}; {processes}") for host in self.cluster.hosts.values()]
        return [self.run(f"find cairn-authority {files}").stdout, *on_hosts]

    def check_second_run(self):
        before = self.state()
        output = self.play("-vvv")
        assert set(re.findall(r" changed=(\d+) ", output)) == {"0"}, re.findall(r"(?m)^changed: .*", output)
        assert self.state() == before


@contextlib.contextmanager
def machines():
    with tempfile.TemporaryDirectory(prefix="ansible-test-", dir=BUILD) as disks, tempfile.TemporaryDirectory(prefix="cairn-test-") as home:
        cluster, control = Cluster(os.path.abspath(disks), ADDRESSES), None
        try:
            cluster.boot(base_system())
            control = Control(cluster, home)
            yield cluster.hosts, control
        finally:
            if control:
                control.process.kill()
            cluster.end()


def a_cluster_is_created_and_grows():
    with machines() as (hosts, control):
        assert "a unit" in control.play("-e cairn_wait=600", check=False)
        example = control.inventory.read_text()
        control.inventory.write_text(example.replace("node1 ", 'node1 cairn_address="{{ ansible_eth9.ipv4.address }}" '))
        assert "unknown variable" in control.play(check=False)
        control.inventory.write_text(example.replace("node1 ", "node1 cairn_address=10.0.0.11 "))
        control.play(check=False)
        control.inventory.write_text(example)
        assert "Start over" in control.play(check=False)
        shutil.rmtree(control.home / "cairn-authority")
        hosts["node1"].run(Manual().block("rm -rf /var/lib/cairn/master /etc/cairn/master.toml"))

        control.play()
        assert len(control.status()["servers"]) == 3
        assert control.run("cairn master status --json").stdout.count('"voter"') == 3
        hosts["node1"].run("echo text >/mnt/cairn/file")

        with open(control.inventory, "a") as f:
            f.write("[cairn_chunkservers]\nnode4 ansible_host=10.0.0.4 cairn_domain=rack-2\n[cairn_clients]\nnode4\n")
        control.play("--limit node4")
        assert "rack-2" in json.dumps(control.status()["servers"])
        hosts["node4"].run("grep text /mnt/cairn/file")
        with open(control.inventory, "a") as f:
            f.write("[all:vars]\ncairn_compress=true\n")
        assert control.play().count("TASK [Restart the chunkserver]") == 4
        assert [disk["compresses"] for disk in json.loads(control.run("cairn server disks --json").stdout)] == [True] * 4
        control.check_second_run()

        assert "correct cairn_authority" in control.play("--limit node4 -e cairn_authority=~/typo", check=False)
        assert not (control.home / "typo").exists()
        control.run("cairn cluster init other")
        assert "another cluster" in control.play("--limit node4 -e cairn_authority=~/other", check=False)
        assert "--restart when" in control.play("--limit node4 -e cairn_domain=rack-3", check=False), "a change is not ignored"
        (control.home / "cairn-authority/ansible/chunkserver-node4.token").unlink()
        hosts["node4"].run("sed -i /^advertise/s/10.0.0.4/10.0.0.3/ /etc/cairn/chunkserver.toml")
        assert "is a clone" in control.play("--limit node4", check=False)
        for name in FIRST:
            hosts[name].run("systemctl disable --now cairn-master")
        hosts["node1"].run("rm -r /etc/cairn/tls/* /etc/cairn/master.toml /var/lib/cairn/master")
        assert "without --limit" in control.play("--limit node1 -e cairn_authority=~/typo", check=False)
        assert "recovery.md" in control.play("--limit node1", check=False)
        hosts["node1"].run("test ! -e /var/lib/cairn/master")


def old_packages():
    programs = Path(build(OLD_RELEASE))

    def make(folder):
        run([programs.parents[2] / "deploy/build-packages.sh", "--build", programs.parent, "--out", folder], INSTALL_PATIENCE,
            env={**os.environ, **UNCOMPRESSED})

    return [path for path in glob.glob(f"{cached('earlier-packages', OLD_RELEASE, make)}/*.deb") if "dbgsym" not in path]


def upgrade(control):
    output = control.play()
    assert output.count("TASK [Restart the master]") == output.count("TASK [Restart the chunkserver]") == 3
    assert output.count("TASK [Wait until the cluster can do without this server]") == 6
    for name in FIRST:
        assert control.cluster.hosts[name].run("readlink /proc/$(systemctl show -p MainPID --value cairn-mount@mnt-cairn)/exe") == "/usr/bin/cairn\n"


def the_previous_release_is_upgraded_under_a_writer():
    packages = old_packages()
    with machines() as (hosts, control):
        for name in FIRST:
            control.run(f"tar -c -C {os.path.dirname(packages[0])} {' '.join(map(os.path.basename, packages))} | $SSH root@{ADDRESSES[name]} tar -x")
            hosts[name].run(f"dpkg --install *.deb; cairn --version | grep -F {OLD_VERSION}")
        by_hand = "".join(Manual().block("cairn cluster token").splitlines(keepends=True)[:2]) + """
          for join in 'master' 'chunkserver --disk /disk1' 'client --mount /mnt/cairn'; do
            for n in 1 2 3; do
              set -- $join
              cairn cluster token ~/cairn-authority --role $1 --name node$n | $SSH root@10.0.0.$n cairn join $2 $3
            done
          done"""
        control.run(f"PATH={build(OLD_RELEASE)}:$PATH\n{by_hand}")
        writer = hosts["node1"]
        writer.write("/root/writer.py", WRITER)
        writer.run("systemd-run --unit writer --remain-after-exit sh -c 'python3 /root/writer.py >/root/count 2>&1'")
        wait_for("the first number", lambda: writer.attempt("test -s /mnt/cairn/numbers")[0] == 0)

        upgrade(control)
        status = control.status()
        assert status["format"]["finalized"], "both releases have the same apply level"
        assert OLD_VERSION not in json.dumps(status), status
        (control.home / "cairn-release").unlink()
        build_release(control.home / "cairn-release")  # the same version again
        upgrade(control)
        count = writer.run("touch stop; until test -s count; do sleep 0.2; done; cat count", PATIENCE).strip()
        assert count.isdigit(), count
        hosts["node2"].run(f"seq {count} | cmp - /mnt/cairn/numbers")
        control.check_second_run()


def main():
    try:
        for test in (a_cluster_is_created_and_grows, the_previous_release_is_upgraded_under_a_writer):
            if test.__name__ in sys.argv or len(sys.argv) == 1:
                test()
                print(f"ok      {test.__name__}", flush=True)
    except NotHere as missing:
        sys.exit(skip(missing))


if __name__ == "__main__":
    main()
