"""The leader is isolated from all other machines, in network namespaces that this test creates (it needs root). The
others must elect a new leader, the mount must continue, the old leader must stop leading, and it
must rejoin the group afterwards. The programs use certificates from `cairn cluster init` and `issue`, as on
separate machines.

    group_cut_off_test.py                 once, as in CI
    group_cut_off_test.py --rounds 20     prints how long the mount waited
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from failover_test import Worker, ask, go_on, quiet, report
from local_cluster import BIN, CAIRN, PATIENCE, run, wait_for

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
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=open(os.path.join(self.folder, name + ".err"), "w")))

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
        for process in self.processes:
            process.send_signal(signal.SIGKILL)
            process.wait()

    def logs(self):
        for name in sorted(os.listdir(self.folder)):
            if name.endswith((".log", ".err")):
                with open(os.path.join(self.folder, name), errors="replace") as f:
                    print(f"--- {name}\n{''.join(f.readlines()[-12:])}", file=sys.stderr)


def one_round(machines, worker, waits):
    """Appends how long the mount waited to `waits`. Returns whether the old leader came back without an election."""
    go_on([worker], writes=20)
    old, term = machines.leader()
    own = f"{address(old)}:{PORT}"
    begin = time.monotonic()
    machines.network.cut(old)
    # Ask the old leader on its own machine.
    wait_for("it to stop leading",
             lambda: any(m["address"] == own and m["answers"] and not m["leading"] for m in machines.status(old, address(old))["masters"]))
    assert machines.leader(other_than=old)[1] > term
    go_on([worker])
    late = [t for t in worker.answered if t > begin]
    waits.append(max(b - a for a, b in zip([begin, *late], late)))
    print(f"        the mount waited for {waits[-1]:.2f} s", flush=True)
    # It must not answer reads with its old state.
    done = machines.cairn(old, "status", "--master", own, "--json", check=False)
    assert done.returncode not in (0, 3), f"the old leader answers: {done.stdout}"
    assert address(old) in done.stdout, f"the error does not name it: {done.stdout}"
    new = machines.leader()
    machines.network.cut(old, off=False)

    def follows():
        masters = machines.status(4)["masters"]
        return all(m["answers"] and m["behind"] < 1000 and m["term"] == masters[0]["term"] for m in masters) and sum(m["leading"] for m in masters) == 1

    wait_for("it to follow again", follows)
    return machines.leader() == new


def a_leader_that_is_cut_off(machines, rounds):
    machines.up()
    wait_for("three masters", lambda: sum(m["role"] == "voter" for m in machines.status(4)["masters"]) == MASTERS)
    worker = Worker(os.path.join(machines.mnt, "work"), 1)
    worker.start()
    waits = []
    try:
        if not any([one_round(machines, worker, waits) for _ in range(rounds)]):
            # A busy machine causes elections, too, but not in every round.
            wait_for("a return that costs no election", lambda: one_round(machines, worker, waits))
        go_on([worker])
    finally:
        quiet([worker])
    worker.check(worker.folder)
    report("the mount's wait", waits)
    machines.cairn(4, "umount", machines.mnt)


def main():
    rounds = int(sys.argv[sys.argv.index("--rounds") + 1]) if "--rounds" in sys.argv else 1
    network = Network()
    machines = Machines(network)
    begin = time.monotonic()
    try:
        network.make()
        a_leader_that_is_cut_off(machines, rounds)
        print(f"ok      a_leader_that_is_cut_off ({time.monotonic() - begin:.1f} s)", flush=True)
    except BaseException:
        machines.logs()
        raise
    finally:
        machines.clean()
        network.clean()
        shutil.rmtree(machines.folder, ignore_errors=True)


if __name__ == "__main__":
    main()
