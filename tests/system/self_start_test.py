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


def a_master_waits_for_its_disk(cluster):
    disk, fstab, address = f"{cluster.folder}/disk", f"{cluster.folder}/etc/fstab", f"unix:{cluster.folder}/master.sock"
    for directory in (disk, os.path.dirname(fstab)):
        os.mkdir(directory)
    write(fstab, f"UUID=1 {disk} ext4 nofail 0 2\n".encode())
    with_fstab = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', os.path.dirname(fstab), f"{BIN}/cairn-master"]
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


if __name__ == "__main__":
    main([masters_find_each_other_and_never_create_a_second_cluster, a_master_waits_for_its_disk])
