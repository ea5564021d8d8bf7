"""The output of `helm template`. Needs Helm in PATH."""

import json
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

SOURCE = Path(__file__).resolve().parents[2]
CHART = SOURCE / "deploy/helm/cairn"
WITH_SERVERS = ("--set=image=cairn", "--set=servers.enabled=true")


def helm(*options, chart=CHART, values=None):
    return subprocess.run(["helm", "template", "cairn", chart, "-ncairn", "--values=-", *options], input=json.dumps(values or {}),
                          capture_output=True, text=True, check=False)


class Rendered:
    def __init__(self, *options, base=WITH_SERVERS, **how):
        done = helm(*base, *options, **how)
        assert done.returncode == 0, done.stderr
        self.objects = [one for one in yaml.load_all(done.stdout, yaml.CSafeLoader) if one]
        self.pods = {one["metadata"]["labels"]["app.kubernetes.io/component"]: one["spec"]["template"]
                     for one in self.objects if "template" in one.get("spec", {})}

    def of_kind(self, kind):
        return [one for one in self.objects if one["kind"] == kind]

    def containers(self, part):
        return self.pods[part]["spec"]["containers"]

    def settings(self, part):
        """The last one of each key counts."""
        return dict(argument.removeprefix("--set=").split("=", 1) for argument in self.containers(part)[0]["args"])

    def priority_classes(self):
        return {part: pod["spec"].get("priorityClassName") for part, pod in self.pods.items() if part != "certificates"}


class Priorities(unittest.TestCase):
    def test_the_quota_covers_the_system_classes_in_use(self):
        chart = Rendered()
        scope, = chart.of_kind("ResourceQuota")[0]["spec"]["scopeSelector"]["matchExpressions"]
        self.assertEqual({name for name in chart.priority_classes().values() if name.startswith("system-")}, set(scope["values"]))

    def test_a_pod_that_starts_beside_its_predecessor_preempts_none(self):
        chart = Rendered()
        policies = {one["metadata"]["name"]: one["preemptionPolicy"] for one in chart.of_kind("PriorityClass")}
        surging = [one["spec"]["template"]["spec"] for one in chart.objects if "maxSurge" in json.dumps(one)]
        self.assertEqual(["Never"], [policies.get(pod["priorityClassName"]) for pod in surging])

    def test_the_classes_are_values(self):
        chart = Rendered(values={"priorityClasses": {"mount": "a", "node": "b", "controller": "", "servers": "c"}})
        self.assertEqual({"mount": "a", "hold": "b", "node": "b", "controller": "", "master": "c", "chunkserver": "c"}, chart.priority_classes())
        self.assertEqual([], chart.of_kind("ResourceQuota") + chart.of_kind("PriorityClass"))


class HardMounts(unittest.TestCase):
    def test_only_a_choice_reaches_the_mount_and_its_hold(self):
        required = "--set-string=storageClass.parameters.hard=true"
        for options, expected in (([], None), (["--set=mount.hard=true"], "1"), (["--set=mount.hard=false"], "0"), (["--set=mount.hard=false", required], "1")):
            chart = Rendered(*options)
            for part in ("mount", "hold"):
                variables = {one["name"]: one.get("value") for one in chart.containers(part)[0]["env"]}
                self.assertEqual(expected, variables.get("CAIRN_MOUNT_HARD"), options)


class Zones(unittest.TestCase):
    def test_are_off_by_default(self):
        chart = Rendered()
        self.assertEqual("$(NODE)", chart.settings("chunkserver")["chunkserver.domain"])
        self.assertNotIn("zone", json.dumps(chart.pods))

    def test_only_the_init_containers_of_chunkservers_and_mounts_get_a_token(self):
        chart = Rendered("--set=zones=true")
        self.assertNotIn("chunkserver.domain", chart.settings("chunkserver"))
        for part, need in (("chunkserver", "--required"), ("mount", "--optional")):
            pod = chart.pods[part]["spec"]
            self.assertEqual(["cairn-zone", need], pod["initContainers"][0]["command"][:2])
            self.assertIn("/run/cairn-zone/domain", pod["containers"][0]["command"][2])
            self.assertFalse(pod["automountServiceAccountToken"])
            self.assertNotIn("zone-token", json.dumps(pod["containers"]))


class Values(unittest.TestCase):
    def test_mistakes_are_refused_by_name(self):
        for value in ("imagePullSecret=x", "cluster.master=x", "storageClass.parameter.goal=2", "mount.option=ro", "controller.resources.request.cpu=1",
                      "servers.enable=true", "servers.masters.replica=1", "servers.chunkservers.size=1TB", "servers.force=no",
                      "priorityClasses.hold=x", "metrics.mountPort=70000", "cluster.directory=/"):
            done = helm(*WITH_SERVERS, f"--set={value}")
            self.assertIn("schema", done.stderr, value)
            self.assertRegex(done.stderr, "|".join(value.split("=")[0].split(".")[-2:]))

    def test_each_node_needs_its_own_host_name(self):
        self.assertIn("ReadWriteOnce", helm(*WITH_SERVERS, values={"mount": {"options": "noatime,host=east"}}).stderr)
        Rendered(values={"mount": {"options": "host=$(NODE).east"}, "cluster": {"directory": "/k8s/east/"}})

    def test_nodes_mount_the_same_directory_as_the_controller(self):
        self.assertIn("cluster.directory", helm(*WITH_SERVERS, values={"mount": {"options": "subdir=/k8s"}}).stderr)

    def test_values_of_other_types_mean_the_same(self):
        def given(options, domain, default, label):
            return Rendered(values={"mount": {"options": options, "nodeSelector": {"storage": label}}, "clusterDomain": domain,
                                    "storageClass": {"default": default}}).objects

        self.assertEqual(given("", "cluster.local", False, "true"), given(None, None, "false", True))

    def test_null_removes_a_key(self):
        keys = ("storageClass.parameters.goal", "mount.nodeSelector.disk", "controller.podAnnotations.note")
        self.assertEqual(Rendered().objects, Rendered(*(f"--set={key}=null" for key in keys)).objects)
        self.assertEqual([], Rendered("--set=storageClass=null").of_kind("StorageClass"))

    def test_names_may_be_numbers(self):
        chart = Rendered("-n2027", values={"cluster": {"directory": 20270101}})
        self.assertEqual({"2027"}, {one["subjects"][0]["namespace"] for one in chart.objects if "subjects" in one})
        for part in ("node", "controller"):
            self.assertIn("--directory=20270101", chart.containers(part)[0]["args"])

    def test_other_forms_of_values_still_work(self):
        Rendered(values={
            "imagePullSecrets": [{"name": "registry"}], "global": {"any": 1},
            "storageClass": {"default": "true"}, "mount": {"staySeconds": "30", "tolerations": None, "options": None, "resources": None},
            "controller": {"resources": {"limits": {"cpu": 0.5, "memory": "1Gi"}}},
            "servers": {"storageClass": "local", "force": "true", "masters": {"replicas": "5", "size": 30_000_000_000}, "chunkservers": {"size": "1.5Ti"}}})
        for masters in ("a:9400,b:9400", ["a:9400", "b:9400"]):
            chart = Rendered(base=["--set=image=cairn"], values={"cluster": {"masters": masters, "tls": False}})
            self.assertIn({"name": "CAIRN_MASTERS", "value": "a:9400,b:9400"}, chart.containers("mount")[0]["env"])

    def test_it_works_as_a_subchart(self):
        with tempfile.TemporaryDirectory() as parent:
            shutil.copytree(CHART, f"{parent}/charts/cairn")
            Path(parent, "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [
                {"name": "cairn", "version": "*", "condition": "cairn.enabled"}]}))
            values = {"global": {"any": 1}, "cairn": {"enabled": True, "image": "cairn", "servers": {"enabled": True}}}
            self.assertEqual(Rendered().pods, Rendered(base=[], chart=parent, values=values).pods)

    def test_the_defaults_of_0_4_0_give_the_same_objects(self):
        """`helm upgrade --reuse-values` replaces the chart's defaults by those of the installed one."""
        with tempfile.TemporaryDirectory() as chart:
            shutil.copytree(CHART, chart, dirs_exist_ok=True)
            Path(chart, "values.yaml").write_bytes(subprocess.check_output(["git", "-C", SOURCE, "show", "aff30d72:deploy/helm/cairn/values.yaml"]))
            self.assertEqual(Rendered().objects, Rendered(chart=chart).objects)

    def test_parameters_of_the_class_pass_through(self):
        chart = Rendered(values={"storageClass": {"parameters": {"goal": 2, "maxFiles": 10_000_000, "later": "1GiB"}}})
        self.assertEqual({"goal": "2", "maxFiles": "10000000", "later": "1GiB"}, chart.of_kind("StorageClass")[0]["parameters"])

    def test_settings_may_be_nested(self):
        chart = Rendered(values={"servers": {"chunkservers": {"settings": {
            "chunkserver": {"labels": ["flash", "near"], "threads": 0}, "store.reserve": 2_000_000_000, "log": {"level": "debug", "file": None}}}}})
        added = chart.settings("chunkserver").items() - Rendered().settings("chunkserver").items()
        self.assertEqual({"chunkserver.labels": "flash,near", "chunkserver.threads": "0", "store.reserve": "2000000000", "log.level": "debug"}, dict(added))

    def test_the_settings_of_the_manual_work(self):
        example = re.search(r"```yaml\n(.*?)```", (SOURCE / "docs/kubernetes-servers.md").read_text(), re.S)[1]
        self.assertEqual("1GiB", Rendered(values=yaml.safe_load(example)).settings("master")["memory.records"])

    def test_only_a_single_chunkserver_lowers_the_copies_for_fsync(self):
        for replicas, copies in ((1, "1"), (2, None)):
            self.assertEqual(copies, Rendered(f"--set=servers.chunkservers.replicas={replicas}").settings("master").get("cluster.default_min_copies"))

    def test_all_pods_take_annotations(self):
        def given(name):
            return {"podAnnotations": {"from": name, "scrape": True}}

        chart = Rendered(values={"mount": given("m"), "controller": given("c"), "servers": {"masters": given("a"), "chunkservers": given("b")}})
        found = {part: pod["metadata"]["annotations"] for part, pod in chart.pods.items()}
        self.assertEqual("driver", found["controller"].pop("kubectl.kubernetes.io/default-container"))
        origins = {"mount": "m", "hold": "m", "node": "m", "controller": "c", "certificates": "c", "master": "a", "chunkserver": "b"}
        self.assertEqual({part: {"from": name, "scrape": "true"} for part, name in origins.items()}, found)


class Servers(unittest.TestCase):
    def test_a_new_server_refuses_a_volume_of_its_own_cluster(self):
        chart = Rendered()
        own = chart.settings("master")["master.group"]
        for role, directory in (("master", "master"), ("chunkserver", "chunks")):
            for masters, has_data, starts in ((own, False, False), (own, True, True), ("other:9400", False, True)):
                with tempfile.TemporaryDirectory() as data:
                    Path(data, "mounts").write_text(f"cairn\\043{masters} {data} fuse.cairn rw 0 0\n")
                    if has_data:
                        Path(data, directory).mkdir()
                    script = chart.containers(role)[0]["command"][2].replace("/data", data).replace("/proc/mounts", f"{data}/mounts")
                    output = subprocess.getoutput(script.replace(f"exec cairn-{role}", "exec echo started"))
                    self.assertIn("started" if starts else "servers.storageClass", output)


class Platforms(unittest.TestCase):
    def test_sidecars_have_the_selinux_type_of_the_driver(self):
        for options, expected in (([], {"type": "spc_t"}), (["--set=controller.sidecarSeLinuxType="], None)):
            sidecars = Rendered("--api-versions=snapshot.storage.k8s.io/v1", *options).containers("controller")[1:]
            self.assertEqual([expected] * 3, [sidecar["securityContext"].get("seLinuxOptions") for sidecar in sidecars])

    def test_the_job_is_a_hook_of_argo_cd_with_a_new_name_after_each_change(self):
        first, second = (Rendered(*options).of_kind("Job")[0]["metadata"] for options in ([], ["--set=imagePullSecrets[0].name=registry"]))
        self.assertEqual({"argocd.argoproj.io/hook": "Sync"}, first["annotations"])
        self.assertNotEqual(first["name"], second["name"])

    def test_the_monthly_job_never_creates_an_authority(self):
        chart = Rendered()
        jobs = chart.of_kind("Job")[0], chart.of_kind("CronJob")[0]["spec"]["jobTemplate"]
        self.assertEqual([True, False], [job["spec"]["template"]["spec"]["volumes"][0]["secret"]["optional"] for job in jobs])

    def test_old_kubernetes_gets_no_admission_policy(self):
        self.assertEqual([0, 2], [len(Rendered(f"--kube-version={version}").of_kind("ValidatingAdmissionPolicy")) for version in ("1.29.9", "1.30.1-gke.1")])


class Metrics(unittest.TestCase):
    def test_they_are_optional(self):
        chart = Rendered()
        self.assertEqual([], chart.of_kind("ServiceMonitor"))
        self.assertNotIn("CAIRN_MOUNT_HTTP", json.dumps(chart.objects))

    def test_the_alert_rules_and_their_label_are_included(self):
        chart = Rendered(values={"metrics": {"serviceMonitor": True, "alerts": True}})
        self.assertEqual(yaml.safe_load((CHART / "files/alerts.yml").read_text()), chart.of_kind("PrometheusRule")[0]["spec"])
        self.assertIn("cairn", [rule["targetLabel"] for rule in chart.of_kind("ServiceMonitor")[0]["spec"]["endpoints"][0]["relabelings"]])

    def test_the_monitor_selects_the_services_of_servers_and_mounts(self):
        chart = Rendered(values={"metrics": {"mounts": True, "mountPort": 9500, "serviceMonitor": True, "serviceMonitorLabels": {"release": "p"}}})
        monitor, = chart.of_kind("ServiceMonitor")
        selector, ports = monitor["spec"]["selector"], {}
        for service in chart.of_kind("Service"):
            labels = service["metadata"]["labels"]
            if selector["matchLabels"].items() <= labels.items() and all(labels[rule["key"]] in rule["values"] for rule in selector["matchExpressions"]):
                ports[service["metadata"]["name"]] = {port["name"]: port["port"] for port in service["spec"]["ports"]}[monitor["spec"]["endpoints"][0]["port"]]
        self.assertEqual({"cairn-master": 9401, "cairn-chunkserver": 9411, "cairn-mount": 9500}, ports)
        self.assertEqual("p", monitor["metadata"]["labels"]["release"])
        self.assertIn({"name": "CAIRN_MOUNT_HTTP", "value": "0.0.0.0:9500"}, chart.containers("mount")[0]["env"])


if __name__ == "__main__":
    unittest.main()
