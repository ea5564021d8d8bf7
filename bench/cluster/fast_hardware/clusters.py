"""The filesystems to measure: one master, three chunkservers and one mount each, with three replicas over TCP.

Create them only in a sandbox, which stops their processes. Their files are in the directory for temporary files."""

import http.client
import os
import pathlib
import sys
import tempfile

from filesystem.measuring import command

BENCH = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(BENCH.parents[1] / "tests/system"))

from local_cluster import Cluster  # noqa: E402

METRICS_PORTS = {"chunkserver-1": 9411, "chunkserver-2": 9412, "chunkserver-3": 9413}


def chunkserver_counter(port: int, name: str) -> float:
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request("GET", "/metrics")
    lines = connection.getresponse().read().decode().splitlines()
    connection.close()
    return float(dict(line.rsplit(" ", 1) for line in lines if line and not line.startswith("#"))[name])


class Cairn:
    """The build in $CAIRN_BIN_DIR, with TLS."""

    def __init__(self) -> None:
        self.cluster = Cluster(tcp=True)
        self.root = f"{self.cluster.folder}/mnt"

    def start(self) -> None:
        self.cluster.configure({name: {"chunkserver": {"http": f'"127.0.0.1:{port}"'}} for name, port in METRICS_PORTS.items()})
        self.cluster.up()
        self.cluster.mount(options="names=local")  # the default outside this PID namespace

    def remount(self, options: str = "") -> None:
        self.cluster.umount(self.root)
        self.cluster.mount(options=f"names=local,{options}")

    def pids(self) -> dict[str, list[int]]:
        """The processes of "mount" and "chunkserver"."""
        programs = self.cluster.programs()
        return {"mount": [int(self.cluster.mount_pids(self.root)["pid"])], "chunkserver": [programs[name]["pid"] for name in METRICS_PORTS]}

    def master_requests(self) -> float:
        """Requests of the current mount, without session renewals."""
        return self.cluster.metrics(self.root)["cairn_client_master_requests_total"]

    def bytes_from_chunkservers(self) -> float:
        return sum(chunkserver_counter(port, "cairn_chunkserver_read_bytes_total") for port in METRICS_PORTS.values())

    def print_logs(self) -> None:
        self.cluster.logs()


class MooseFS:
    """The installed MooseFS as shipped: it neither encrypts nor syncs."""

    def __init__(self) -> None:
        self.directory = tempfile.mkdtemp()
        os.chmod(self.directory, 0o755)  # the servers run as the user mfs
        self.root = f"{self.directory}/moosefs/mnt"

    def run_script(self, name: str, *arguments: str) -> None:
        command([str(BENCH / "peers" / name), *arguments], env={**os.environ, "PEERS": self.directory})

    def start(self) -> None:
        # The scripts use the network namespace named peers-mfs. Give ours that name, only within the sandbox.
        os.makedirs("/run/netns", exist_ok=True)
        command(["mount", "-t", "tmpfs", "netns", "/run/netns"])
        command(["ip", "netns", "attach", "peers-mfs", str(os.getpid())])
        self.run_script("up-moosefs.sh")

    def remount(self) -> None:
        self.run_script("remount.sh", "moosefs")

    def print_logs(self) -> None:
        for log in sorted(pathlib.Path(self.directory, "moosefs/log").glob("*")):
            print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n", file=sys.stderr)
