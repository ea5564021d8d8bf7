"""A Kubernetes cluster in the namespaces of enter.py: a real control plane, and three nodes with real kubelets. It has
no kube-proxy, so only headless Services work. dnsmasq answers for their pods. Like GKE, it admits pods of the system's
priority classes only with a quota."""

import contextlib
import glob
import json
import os
import re
import secrets
import shutil
import signal
import ssl
import subprocess
import threading
import time
import traceback
import urllib.error
import urllib.request

from images import write_images
from local_cluster import run, wait_for

LAB = os.getcwd()
NODES = ("node1", "node2", "node3")
GATEWAY, API = "10.250.0.1", "10.96.0.1"  # the API has the address of its Service
SIDECARS = f"{LAB}/sidecars" if os.path.isdir(f"{LAB}/sidecars") else None


def save(path, content):
    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
    with open(path, "w") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))


def keep_doing(work):
    """Repeats it in the background, until the lab ends."""
    def repeat():
        while True:
            try:
                work()
            except Exception:
                with open(f"{LAB}/log/background", "a") as log:
                    traceback.print_exc(file=log)
            time.sleep(0.5)

    threading.Thread(target=repeat, daemon=True).start()


class Lab:
    def __init__(self):
        self.token, self.nodes, self.hosts = secrets.token_hex(), {}, None
        os.mkdir("log")
        save("resolv.conf", f"nameserver {GATEWAY}\n")
        run(["sh", "-ec", f"""mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t tmpfs tmpfs /run
            mount --bind resolv.conf /etc/resolv.conf; ip link set lo up; ip link add lan type bridge; ip link set lan up
            ip address add {GATEWAY}/24 dev lan; ip address add {API}/32 dev lan; echo 1 > /proc/sys/net/ipv4/ip_forward"""])
        self.start_control_plane()
        wait_for("the default account", lambda: self.get("/api/v1/namespaces/default/serviceaccounts/default"))

    def start_nodes(self):
        write_images("images.tar", SIDECARS)
        for node in NODES:
            self.start_node(node)
        save("hosts.txt", "")
        self.dns = self.spawn("dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/",
                              f"--listen-address={GATEWAY}", "--bind-interfaces", "--addn-hosts=hosts.txt")
        wait_for("the nodes", lambda: sum(map(is_ready, self.items("/api/v1/nodes"))) == len(NODES), 900)  # each unpacks the images
        keep_doing(self.publish_names)

    def add_disks(self, name, per_node, **storage_class):
        """A StorageClass with local disks."""
        disks = [{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
                  "metadata": {"name": name}, "volumeBindingMode": "WaitForFirstConsumer"} | storage_class]
        for node, disk in ((node, f"{name}-{node}-{number}") for node in NODES for number in range(per_node)):
            os.mkdir(f"{node}/lib/{disk}")
            place = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
            disks.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": disk}, "spec": {
                "storageClassName": name, "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                "local": {"path": f"/var/lib/{disk}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [place]}}}})
        self.apply(*disks)

    @staticmethod
    def spawn(*command, name=None, **how):
        with open(f"log/{name or command[0]}", "w") as log:
            return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **how)

    def start_control_plane(self):
        run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=lab",
             "-addext", f"subjectAltName=IP:{API}", "-keyout", "lab.key", "-out", "lab.crt"])
        self.tls = ssl.create_default_context(cafile="lab.crt")
        save("tokens", f"{self.token},admin,1,system:masters\n")
        save("kubeconfig", {"apiVersion": "v1", "kind": "Config", "current-context": "lab",
                            "users": [{"name": "lab", "user": {"token": self.token}}],
                            "clusters": [{"name": "lab", "cluster": {"server": f"https://{API}", "certificate-authority": f"{LAB}/lab.crt"}}],
                            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}]})
        os.environ["KUBECONFIG"] = f"{LAB}/kubeconfig"
        critical = {"scopeName": "PriorityClass", "operator": "In", "values": ["system-node-critical", "system-cluster-critical"]}
        save("admission.json", {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": [
            {"name": "ResourceQuota", "configuration": {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "ResourceQuotaConfiguration",
                                                        "limitedResources": [{"resource": "pods", "matchScopes": [critical]}]}}]})
        self.spawn("etcd", "--data-dir=/run/etcd", "--listen-client-urls=http://127.0.0.1:2379",
                   "--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={GATEWAY}", "--secure-port=443",
                   "--tls-cert-file=lab.crt", "--tls-private-key-file=lab.key", "--token-auth-file=tokens", "--authorization-mode=RBAC",
                   "--service-account-issuer=lab", "--service-account-key-file=lab.crt", "--service-account-signing-key-file=lab.key",
                   "--service-cluster-ip-range=10.96.0.0/24", "--allow-privileged", "--kubelet-preferred-address-types=InternalIP",
                   "--admission-control-config-file=admission.json")

        def answers():
            with contextlib.suppress(OSError):
                return self.get("/api/v1/namespaces/default/services/kubernetes")

        wait_for("the API server", answers)
        common = ("--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
        self.spawn("kube-controller-manager", *common, "--root-ca-file=lab.crt", "--service-account-private-key-file=lab.key",
                   "--flex-volume-plugin-dir=/run/flex")
        self.spawn("kube-scheduler", *common)

    def start_node(self, node):
        number = node[-1]
        save(f"{node}/cni/lab.conflist", {"cniVersion": "1.0.0", "name": "lab", "plugins": [
            {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": f"10.244.{number}.0/24"}}]})
        save(f"{node}/containerd.toml", f"""version = 2
            disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "localhost/pause:1"
            disable_cgroup = true
            disable_apparmor = true
            disable_hugetlb_controller = true
            restrict_oom_score_adj = true
            cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{LAB}/{node}/cni"}}
            """)
        with open("/proc/self/oom_score_adj") as file:
            save(f"{node}/kubelet.json", {
                "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "oomScoreAdj": int(file.read()),
                "featureGates": {"KubeletInUserNamespace": True, "CSIVolumeHealth": True},
                "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
                "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "failSwapOn": False, "makeIPTablesUtilChains": False,
                "evictionHard": {"memory.available": "0%"}, "imageGCHighThresholdPercent": 100,
                "volumePluginDir": "/run/flex", "volumeStatsAggPeriod": "5s", "syncFrequency": "10s",
                "resolvConf": "", "clusterDNS": [GATEWAY], "clusterDomain": "cluster.local"})
        outer = self.spawn("unshare", "--mount", "--net", "--uts", "--pid", "--kill-child", "bash",
                           f"{LAB}/source/tests/kubernetes/node.sh", number, name=node, cwd=node).pid
        wait_for("the node's network", lambda: os.readlink(f"/proc/{outer}/ns/net") != os.readlink("/proc/self/ns/net"))
        run(["sh", "-ec", f"""ip link add {node} type veth peer name eth0 netns {outer}; ip link set {node} master lan up
            ip route add 10.244.{number}.0/24 via 10.250.0.1{number}"""])
        self.nodes[node] = outer

    def publish_names(self):
        hosts = "".join(f"{pod['status']['podIP']} {pod['spec']['hostname']}.{pod['spec']['subdomain']}.{pod['metadata']['namespace']}"
                        ".svc.cluster.local\n" for pod in self.items("/api/v1/pods")
                        if "subdomain" in pod["spec"] and "podIP" in pod["status"])
        if hosts != self.hosts:
            save("hosts.txt", hosts)
            self.dns.send_signal(signal.SIGHUP)
            self.hosts = hosts

    # ---------------------------------------------------------------- the API

    def request(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(f"https://{API}{path}", body and json.dumps(body).encode(), method=method,
                                         headers={"Authorization": f"Bearer {self.token}", "Content-Type": kind})
        with urllib.request.urlopen(request, context=self.tls, timeout=60) as answer:
            return answer.read().decode()

    def get(self, path):
        """None if it does not exist."""
        try:
            return json.loads(self.request("GET", path))
        except urllib.error.HTTPError as error:
            if error.code != 404:
                raise
            return None

    def items(self, path):
        return self.get(path)["items"]

    @staticmethod
    def apply(*objects):
        subprocess.run(["kubectl", "apply", "-f-"], input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}),
                       stdout=subprocess.DEVNULL, text=True, check=True)

    # ---------------------------------------------------------------- the nodes

    def path_on(self, node, path):
        return f"/proc/{self.nodes[node]}/root{path}"

    def mounts_on(self, node):
        """The Cairn mounts: (device, mountpoint)."""
        with open(f"/proc/{self.nodes[node]}/mountinfo") as file:
            return [(line.split()[2], line.split()[4]) for line in file if re.search(r" fuse(blk)?\.cairn ", line)]

    @staticmethod
    def processes_of(pod, program="cairn"):
        """Those whose command begins with `program`."""
        found = []
        for folder in glob.glob("/proc/[0-9]*"):
            with contextlib.suppress(OSError), open(f"{folder}/environ", "rb") as variables, open(f"{folder}/cmdline", "rb") as command:
                if command.read().startswith(program.encode()) and f"HOSTNAME={pod}".encode() in variables.read().split(b"\0"):
                    found.append(int(folder[6:]))
        return found

    def save_logs(self):
        for node in NODES:
            if os.path.isdir(f"{node}/log/pods"):
                shutil.copytree(f"{node}/log/pods", f"log/pods-{node}", dirs_exist_ok=True)
        save("log/objects", run(["kubectl", "get", "-A", "-owide", "pods,pvc,events"], check=False).stdout)


def is_ready(thing):
    """For a node or a pod."""
    conditions = {condition["type"]: condition["status"] for condition in thing["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in thing["metadata"]
