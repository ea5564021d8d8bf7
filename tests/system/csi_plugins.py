"""cairn-csi on a local cluster, without Kubernetes: a controller and node plugins, each with its own mount."""

import contextlib
import os
import subprocess

from csi_client import ALL_NODES, Client, Refused, capability
from local_cluster import BIN, wait_for


class Plugin(Client):
    def __init__(self, cluster, name, options, *arguments):
        super().__init__(f"{cluster.folder}/{name}.sock")
        self.pods = f"{cluster.folder}/{name}-pods"
        os.mkdir(self.pods)
        self.mount = cluster.mount(name, options)
        self.log = f"{os.environ['CAIRN_RUN_DIR']}/csi-{name}.log"
        self.command = [f"{BIN}/cairn-csi", "--socket", self.socket, "--mount", self.mount, *arguments]
        self.start()

    def start(self):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)

        def answers():
            assert self.process.poll() is None, "cairn-csi has ended"
            with contextlib.suppress(Refused):
                return self.GetPluginInfo().name

        wait_for("cairn-csi", answers)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def publish(self, volume, pod, mode=ALL_NODES, readonly=False, context=None, **mount):
        """Returns the directory that the pod sees."""
        use = {"volume_id": volume, "staging_target_path": "/staging", "volume_capability": capability(mode, **mount)}
        self.NodeStageVolume(**use)
        self.NodePublishVolume(**use, target_path=f"{self.pods}/{pod}", readonly=readonly, volume_context=context)
        return f"{self.pods}/{pod}"

    def unpublish(self, volume, path, unstage=True):
        self.NodeUnpublishVolume(volume_id=volume, path=path)
        if unstage:
            self.NodeUnstageVolume(volume_id=volume, path="/staging")

    def binds(self):
        with open("/proc/self/mountinfo") as file:
            return [path for path in (line.split()[4] for line in file) if path.startswith(self.pods + "/")]


@contextlib.contextmanager
def plugins(cluster, nodes=1):
    """Gives the controller and the nodes, with the options of the Helm chart."""
    cluster.up()
    started = []
    try:
        started.append(Plugin(cluster, "controller", "soft,noatime", "--controller"))
        for name in "ab"[:nodes]:
            started.append(Plugin(cluster, name, f"noadmin,host=node-{name}", "--node", f"node-{name}",
                                  "--register", f"{cluster.folder}/{name}-reg.sock"))
        yield started
    finally:
        for plugin in started:
            plugin.kill()
            for path in plugin.binds():
                subprocess.run(["umount", "-lc", path], check=False)
