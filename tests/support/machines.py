"""A cluster with certificates on four machines, each of which is a network namespace."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from local_cluster import BIN, CAIRN, PATIENCE, run, wait_for
from support.failovers import ask

MASTERS = 3
PORT = 9400
TAG = f"ct{os.getpid() % 100000}"  # in the names of kernel objects; interface names have at most 15 bytes


def address(i):
    return f"10.213.77.{i}"


class Network:
    """Masters 1 to 3 and "machine 4", which has the chunkservers and the mount, each in its own namespace, on one
    bridge."""

    def __init__(self, machines=MASTERS + 1):
        self.names = [f"{TAG}n{i}" for i in range(1, machines + 1)]
        self.bridge = f"{TAG}b"

    def make(self):
        run(["ip", "link", "add", self.bridge, "type", "bridge"])
        run(["ip", "link", "set", self.bridge, "up"])
        for i, name in enumerate(self.names, 1):
            run(["ip", "netns", "add", name])
            run(["ip", "link", "add", f"{TAG}v{i}", "type", "veth", "peer", "name", "eth0", "netns", name])
            run(["ip", "link", "set", f"{TAG}v{i}", "master", self.bridge, "up"])
            run(["ip", "-n", name, "address", "add", f"{address(i)}/24", "dev", "eth0"])
            run(["ip", "-n", name, "link", "set", "eth0", "up"])
            run(["ip", "-n", name, "link", "set", "lo", "up"])

    def clean(self):
        for i, name in enumerate(self.names, 1):
            subprocess.run(["ip", "link", "delete", f"{TAG}v{i}"], stderr=subprocess.DEVNULL, timeout=PATIENCE)
            subprocess.run(["ip", "netns", "delete", name], stderr=subprocess.DEVNULL, timeout=PATIENCE)
        subprocess.run(["ip", "link", "delete", self.bridge], stderr=subprocess.DEVNULL, timeout=PATIENCE)

    def cut(self, i, off=True):
        run(["ip", "link", "set", f"{TAG}v{i}", "down" if off else "up"])


class Machines:
    def __init__(self, network):
        self.network = network
        self.folder = tempfile.mkdtemp(prefix="cairn-test-")
        self.processes = []
        self.mnt = os.path.join(self.folder, "mnt")
        self.masters = ",".join(f"{address(i)}:{PORT}" for i in range(1, MASTERS + 1))
        self.tls = os.path.join(self.folder, "tls")
        self.env = {**os.environ, "CAIRN_RUN_DIR": os.path.join(self.folder, "run"), "HOME": self.folder}
        for name in ("run", "mnt"):
            os.makedirs(os.path.join(self.folder, name))

    def inside(self, i, args):
        return ["nsenter", f"--net=/run/netns/{self.network.names[i - 1]}", *args]

    def start(self, i, name, program, *args):
        settings = [f"tls.ca={self.tls}/ca.crt", f"tls.certificate={self.tls}/{program}.crt", f"tls.key={self.tls}/{program}.key",
                    f"log.file={self.folder}/{name}.log"]
        self.processes.append(subprocess.Popen(
            self.inside(i, [os.path.join(BIN, "cairn-" + program), *args, *[w for s in settings for w in ("--set", s)]]), env=self.env,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=open(os.path.join(self.folder, name + ".err"), "a")))

    def cairn(self, i, *args, check=True):
        return run(self.inside(i, [CAIRN, *args]), env=self.env, check=check)

    def certify(self):
        run([CAIRN, "cluster", "init", self.tls])
        for role in ("master", "chunkserver", "client", "admin"):
            run([CAIRN, "cluster", "issue", self.tls, "--role", role, "--name", "test", "--out", f"{self.folder}/{role}"])
            for end in (".crt", ".key"):
                shutil.copy(f"{self.folder}/{role}/{role}{end}", f"{self.tls}/{role}{end}")
        os.makedirs(os.path.join(self.folder, ".config", "cairn"))
        for role in ("client", "admin"):
            shutil.copytree(f"{self.folder}/{role}", os.path.join(self.folder, ".config", "cairn", "tls"), dirs_exist_ok=True)

    def up(self):
        self.certify()
        for i in range(1, MASTERS + 1):
            self.start(i, f"master-{i}", "master", "--init" if i == 1 else "--join", "--set", f"master.folder={self.folder}/master-{i}",
                       "--set", f"master.listen={address(i)}:{PORT}")
        wait_for("the first master", lambda: self.status(4, address(1))["leader"] != "")
        for i in range(2, MASTERS + 1):
            wait_for("a master", lambda i=i: any(m["answers"] for m in self.status(4, address(i))["masters"]))
            ask(self.inside(4, [CAIRN, "master", "add", "--master", self.masters, f"{address(i)}:{PORT}"]), env=self.env)
        for i in range(1, 4):
            os.makedirs(f"{self.folder}/chunks-{i}")
            self.start(4, f"chunkserver-{i}", "chunkserver", "--set", f"store.directories={self.folder}/chunks-{i}", "--set",
                       f"chunkserver.masters={self.masters}", "--set", f"chunkserver.listen={address(4)}:{9410 + i}")
        wait_for("three chunkservers", lambda: self.servers() == 3)
        self.mount(4)

    def mount(self, i):
        self.cairn(i, "mount", self.masters, self.mnt, "-o", f"mount_timeout={PATIENCE}")

    def servers(self):
        done = self.cairn(4, "status", "--master", self.masters, "--json", check=False)
        return sum(1 for s in json.loads(done.stdout)["servers"] if s["alive"]) if done.returncode in (0, 3) else 0

    def status(self, i, *hosts):
        """The output of `cairn master status` on that machine, about all masters or the given ones."""
        named = ",".join(f"{host}:{PORT}" for host in hosts) or self.masters
        return json.loads(self.cairn(i, "master", "status", "--json", "--master", named, check=False).stdout)

    def leader(self, other_than=None):
        """Waits for a leader. Returns its machine and its term."""
        def found():
            status = self.status(4)
            machine = next((i for i in range(1, MASTERS + 1) if status["leader"] == f"{address(i)}:{PORT}"), None)
            return machine not in (None, other_than) and (machine, status["term"])

        return wait_for("a leader", found)

    def clean(self):
        with contextlib.suppress(Exception):
            subprocess.run(["umount", "-l", self.mnt], stderr=subprocess.DEVNULL, timeout=PATIENCE)
            subprocess.run([CAIRN, "umount", self.mnt], env=self.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=PATIENCE)
        for record in glob.glob(f"{self.env['CAIRN_RUN_DIR']}/*.mount"):  # its process would keep unwritable data forever
            with contextlib.suppress(OSError), open(record) as f:
                for pid in re.findall(r"^(?:guardian_)?pid=([1-9]\d*)$", f.read(), re.MULTILINE)[::-1]:
                    os.kill(int(pid), signal.SIGKILL)
        for process in self.processes:
            process.send_signal(signal.SIGKILL)
            process.wait()

    def logs(self):
        for name in sorted(os.listdir(self.folder)):
            if name.endswith((".log", ".err")):
                with open(os.path.join(self.folder, name), errors="replace") as f:
                    print(f"--- {name}\n{''.join(f.readlines()[-12:])}", file=sys.stderr)
