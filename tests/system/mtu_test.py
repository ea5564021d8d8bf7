"""A network path that silently drops full-sized packets, like a link with a smaller MTU whose router's ICMP messages
are lost. Programs that use it must notice, log the reason, and continue without the server behind it.
rpc_narrow_path_test.cc checks how long that takes. `cairn doctor` must name such a path, and one that loses a few of all
packets. Uses network namespaces that this test creates (it needs root).

    mtu_test.py [NAME...]"""

import json
import os
import shutil
import sys
import time

from local_cluster import run, wait_for
from support.machines import TAG, Machines, Network, address

PORT = 9400
SERVERS = (1, 2, 3, 4)  # machines with a chunkserver. The first one also has the master, the fifth one the mount
CLIENT = 5


class Net(Network):
    def __init__(self):
        super().__init__(CLIENT)

    def make(self):
        super().make()
        for name in self.names:  # so that packets are not combined on their way
            run(["ip", "-n", name, "link", "set", "eth0", "gso_max_segs", "1"])

    def narrow(self, machine, mtu=1400):
        """The bridge's port to this machine drops larger packets, in both directions, without notice."""
        run(["ip", "link", "set", f"{TAG}v{machine}", "mtu", str(mtu)])


class Hosts(Machines):
    def __init__(self, network):
        super().__init__(network)
        self.masters = f"{address(1)}:{PORT}"

    def start_all(self):
        self.certify()
        self.start(1, "master", "master", "--init", "--set", f"master.folder={self.folder}/master", "--set", f"master.listen={address(1)}:{PORT}")
        for i in SERVERS:
            os.makedirs(f"{self.folder}/chunks-{i}")
            self.start(i, f"chunkserver-{i}", "chunkserver", "--set", f"store.directories={self.folder}/chunks-{i}", "--set",
                       f"chunkserver.masters={self.masters}", "--set", f"chunkserver.listen={address(i)}:9410")
        wait_for("the chunkservers", lambda: len(self.alive()) == len(SERVERS))
        self.mount(CLIENT)

    def alive(self):
        done = self.cairn(1, "status", "--master", self.masters, "--json", check=False)
        return [s["address"] for s in json.loads(done.stdout)["servers"] if s["alive"]] if done.returncode in (0, 3) else []

    def log_of(self, name):
        with open(os.path.join(self.folder, name + ".log"), errors="replace") as f:
            return f.read()

    def log_of_mount(self):
        folder = os.path.join(self.folder, "run")
        return "".join(open(os.path.join(folder, name), errors="replace").read() for name in os.listdir(folder) if name.endswith(".log"))


def write(path):
    begin = time.monotonic()
    with open(path, "wb") as f:
        f.write(os.urandom(300_000))
        os.fsync(f.fileno())
    return time.monotonic() - begin


def a_server_behind_a_narrow_link(hosts):
    write(os.path.join(hosts.mnt, "before"))
    hosts.network.narrow(3)
    waits = [write(os.path.join(hosts.mnt, f"file-{i}")) for i in range(30)]
    print(f"        writes waited {max(waits):.1f} s at most, {sum(w > 0.5 for w in waits)} of {len(waits)} more than 0.5 s", flush=True)
    # Its heartbeats are small, so it seems healthy until the next large ping.
    wait_for("it to find out why", lambda: f"rpc.full_packets_vanish address=tcp:{hosts.masters}" in hosts.log_of("chunkserver-3"))
    assert "MTU" in hosts.log_of("chunkserver-3")
    wait_for("the master to see it", lambda: (alive := hosts.alive()) and f"{address(3)}:9410" not in alive)
    time.sleep(3)
    assert f"{address(3)}:9410" not in hosts.alive(), "it comes and goes"
    hosts.network.narrow(3, 1500)
    wait_for("it to be back", lambda: len(hosts.alive()) == len(SERVERS))
    write(os.path.join(hosts.mnt, "after"))


def the_doctor_names_the_narrow_link(hosts):
    hosts.network.narrow(CLIENT)
    done = hosts.cairn(CLIENT, "doctor", "--master", hosts.masters, "--json", check=False)
    hosts.network.narrow(CLIENT, 1500)
    found = [one for one in json.loads(done.stdout[done.stdout.index("{"):])["findings"] if one["check"] == "large_messages"]
    assert found and f"master {hosts.masters}" in found[0]["text"] and "MTU" in found[0]["remedy"], done.stdout


def the_doctor_names_the_server_whose_packets_are_lost(hosts):
    def lossy():
        said = hosts.cairn(CLIENT, "doctor", "--master", hosts.masters, "--json", check=False).stdout
        return [one["text"] for one in json.loads(said[said.index("{"):])["findings"] if one["check"] == "packet_loss"]

    assert not lossy()
    rule = ["INPUT", "-s", address(CLIENT), "-p", "tcp", "-m", "statistic", "--mode", "nth", "--every", "10", "--packet", "9", "-j", "DROP"]
    run(hosts.inside(2, ["iptables", "-A", *rule]))
    found = wait_for("the finding", lossy)
    run(hosts.inside(2, ["iptables", "-D", *rule]))
    assert f"chunkserver {address(2)}:9410" in found[0] and found[0].count("are lost") == 1, found


def main():
    network = Net()
    hosts = None
    try:
        network.make()
        hosts = Hosts(network)
        hosts.start_all()
        for test in (the_doctor_names_the_server_whose_packets_are_lost, a_server_behind_a_narrow_link, the_doctor_names_the_narrow_link):
            if sys.argv[1:] and test.__name__ not in sys.argv[1:]:
                continue
            test(hosts)
            print(f"ok      {test.__name__}", flush=True)
    except BaseException:
        if hosts:
            hosts.logs()
            print(hosts.log_of_mount()[-3000:], file=sys.stderr)
        raise
    finally:
        if hosts:
            hosts.clean()
            shutil.rmtree(hosts.folder, ignore_errors=True)
        network.clean()


if __name__ == "__main__":
    main()
