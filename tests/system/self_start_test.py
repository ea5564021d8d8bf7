"""Servers that always start with the same command line, as in a StatefulSet: master.group and /ready."""

import contextlib
import json
import os
import shutil
import socket
import subprocess
import urllib.error
import urllib.request

from local_cluster import BIN, CAIRN, main, run, wait_for
from support.tree_tools import read, write


class Servers:
    def __init__(self, cluster):
        self.folder, self.processes = cluster.folder, {}
        with contextlib.ExitStack() as stack:
            sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(12)]
            addresses = iter([f"127.0.0.1:{one.getsockname()[1]}" for one in sockets])
        self.addresses = {f"{role}{i}": (next(addresses), next(addresses)) for role in ("master", "chunkserver") for i in range(3)}
        self.masters = ",".join(self.addresses[f"master{i}"][0] for i in range(3))

    def command(self, name):
        role, (listen, http) = name[:-1], self.addresses[name]
        settings = [f"{role}.listen={listen}", f"{role}.http={http}", "tls.mode=off"]
        if role == "master":
            settings += [f"master.folder={self.folder}/{name}", f"master.group={self.masters}"]
        else:
            os.makedirs(f"{self.folder}/{name}", exist_ok=True)
            settings += [f"store.directories={self.folder}/{name}", f"chunkserver.masters={self.masters}"]
        return [f"{BIN}/cairn-{role}", *(f"--set={setting}" for setting in settings)]

    def log(self, name):
        return f"{os.environ['CAIRN_RUN_DIR']}/{name}.log"

    def start(self, *names):
        for name in names:
            with open(self.log(name), "w") as log:
                self.processes[name] = subprocess.Popen(self.command(name), stdout=log, stderr=log)

    def kill(self, *names):
        for name in names:
            self.processes[name].kill()
            self.processes[name].wait()

    def readiness(self, name):
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.addresses[name][1]}/ready") as page:
                return page.read().decode().strip()
        except urllib.error.HTTPError as error:
            return error.read().decode()
        except OSError:
            return "no answer"

    def wait_until_ready(self, *names):
        wait_for(f"{names} to be ready", lambda: all(self.readiness(name) == "ok" for name in names))

    def ask(self, *words):
        return json.loads(run([CAIRN, *words, "--master", self.masters, "--json"], check=False).stdout)


def masters_find_each_other_and_never_create_a_second_cluster(cluster):
    os.environ["CAIRN_TLS"] = "off"
    servers = Servers(cluster)
    masters, chunkservers = ([f"{role}{i}" for i in range(3)] for role in ("master", "chunkserver"))
    try:
        for wrong in ("--init", "--set=master.advertise=127.0.0.1:1"):
            done = run([*servers.command("master0"), wrong], check=False)
            assert done.returncode == 2 and "master.group" in done.stdout, done.stdout
        servers.start("master0", "master1", *chunkservers)
        wait_for("the first master to wait", lambda: b"master.waits_for_group" in read(servers.log("master0")))
        assert "ok" not in (servers.readiness("master0"), servers.readiness("chunkserver0"))
        servers.start("master2")
        servers.wait_until_ready(*masters, *chunkservers)
        mount = f"{cluster.folder}/mnt"
        cluster.mounts.append(mount)
        run([CAIRN, "mount", servers.masters, mount, "--mkdir"])

        servers.kill("chunkserver0")
        for i in range(20):
            write(f"{mount}/{i}", bytes(100_000))
        run([CAIRN, "sync", mount])
        assert servers.ask("status")["chunks"]["healthy"] == 0
        servers.start("chunkserver0")
        servers.wait_until_ready("chunkserver0")
        assert servers.ask("status")["chunks"]["healthy"] == 20

        before = {master["master"] for master in servers.ask("master", "status")["masters"]}
        servers.kill(*masters)
        shutil.rmtree(f"{cluster.folder}/master0")
        for name, reason in (("master0", b"asking the master"), ("master1", b"master.ready")):
            servers.start(name)
            wait_for("the master to wait", lambda name=name, reason=reason: reason in read(servers.log(name)))
        servers.start("master2")
        servers.wait_until_ready(*masters)
        after = servers.ask("master", "status")["masters"]
        assert [master["role"] for master in after] == ["voter"] * 3 and len(before & {master["master"] for master in after}) == 2
        assert b"master.cluster_made" not in read(servers.log("master0"))
        servers.kill("master1")
        write(f"{mount}/last")
        assert len(os.listdir(mount)) == 21
        cluster.umount(mount)
    finally:
        servers.kill(*servers.processes)


def missing_disk(cluster, program):
    """Returns a mountpoint, and the command that runs the program with an fstab that has a disk for it."""
    disk, etc = f"{cluster.folder}/disk", f"{cluster.folder}/etc"
    for directory in (disk, etc):
        os.mkdir(directory)
    write(f"{etc}/fstab", f"UUID=1 {disk} ext4 nofail 0 2\n".encode())
    return disk, ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', etc, f"{BIN}/{program}"]


def a_master_waits_for_its_disk(cluster):
    disk, with_fstab = missing_disk(cluster, "cairn-master")
    address = f"unix:{cluster.folder}/master.sock"
    settings = [f"--set=master.folder={disk}/master", f"--set=master.listen={address}", "--set=tls.mode=off"]
    prepare = [*settings, "--init", "--prepare"]
    for words in (prepare, [*settings, f"--set=master.group={address}"], [*settings, "--init"], [*settings, "--join"],
                  ["import", "dump", "--folder", f"{disk}/master", "--address", address]):
        done = run([*with_fstab, *words], check=False)
        assert done.returncode == 1 and f"{disk}, but it is not mounted" in done.stdout, (words, done.stdout)
        assert os.listdir(disk) == []
    run(["mount", "-t", "tmpfs", "cairn-test", disk])
    cluster.disks.append(disk)
    run([*with_fstab, *prepare])


def a_new_chunkserver_writes_nothing_in_place_of_a_missing_disk(cluster):
    disk, with_fstab = missing_disk(cluster, "cairn-chunkserver")
    other, log = f"{cluster.folder}/other", f"{cluster.folder}/output"
    for directory in (f"{disk}/cairn", f"{disk}/index", other):
        os.mkdir(directory)
    settings = [f"--set=chunkserver.listen=unix:{cluster.folder}/server.sock", f"--set=chunkserver.masters=unix:{cluster.folder}/master.sock",
                "--set=chunkserver.http=", "--set=tls.mode=off"]
    for words in ([*settings, f"--set=store.directories={disk}/cairn"], [*settings, f"--set=store.directories={disk}"],
                  ["--new-directory", f"{disk}/cairn"]):
        done = run([*with_fstab, *words], check=False)
        assert done.returncode == 1 and "/etc/fstab has a disk" in done.stdout, (words, done.stdout)

    # With another disk it runs, and keeps that disk's index there.
    settings += [f"--set=store.directories={disk}/cairn,{other}", f"--set=store.kinds={other}=hdd", f"--set=store.index={disk}/index"]
    with open(log, "w") as output, subprocess.Popen([*with_fstab, *settings], stdout=output, stderr=output) as server:
        try:
            wait_for("the chunkserver", lambda: b" directories=1" in read(log) or server.poll() is not None)
        finally:
            server.kill()
    assert os.path.isdir(f"{other}/kv"), read(log)
    assert sorted(os.listdir(disk)) == ["cairn", "index"] and os.listdir(f"{disk}/cairn") == os.listdir(f"{disk}/index") == []


if __name__ == "__main__":
    main([masters_find_each_other_and_never_create_a_second_cluster, a_master_waits_for_its_disk,
          a_new_chunkserver_writes_nothing_in_place_of_a_missing_disk])
