"""deploy/container/cairn-zone, with shell functions in place of curl and the clock."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[3] / "deploy/container/cairn-zone"
LABEL = "topology.kubernetes.io/zone"
UNREACHABLE = None


def node(labels, taint="node.kubernetes.io/not-ready"):
    return {"metadata": {"name": "n1", "labels": labels, "annotations": {LABEL: "wrong"}}, "spec": {"taints": [{"key": taint}]}}


LABELED = node({LABEL: "west-1a", "zz": "other"})
UNLABELED = node({"a": "b"})
NEW = node({"a": "b"}, "node.cloudprovider.kubernetes.io/uninitialized")

# Each pause takes 20 s, and leads to the next answer. An empty answer is an error.
STAND_INS = """now=0
date() { echo $now; }
sleep() { now=$((now + 20)); echo paused; [ ! -e answer$now ] || mv answer$now answer0; }
curl() { grep . answer0; }
"""


def look_up(need, *answers):
    """Returns the exit status, the domain (None: no file), and whether the script has waited."""
    script = SCRIPT.read_text().replace("/var/run/secrets/kubernetes.io/serviceaccount", ".")
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "token").touch()
        for number, answer in enumerate(answers):
            Path(directory, f"answer{20 * number}").write_text(json.dumps(answer, indent=2) if answer else "")
        done = subprocess.run(["sh", "-c", STAND_INS + script, "sh", need, "n1", "domain"], cwd=directory, capture_output=True, check=False,
                              env={"PATH": os.defpath, "KUBERNETES_SERVICE_HOST": "unused", "KUBERNETES_SERVICE_PORT": "1"})
        domain = Path(directory, "domain")
        return done.returncode, domain.read_text() if domain.exists() else None, b"paused" in done.stdout


class PodZone(unittest.TestCase):
    def test_the_domain_is_the_zone_and_the_node(self):
        self.assertEqual((0, "west-1a/n1\n", False), look_up("--required", LABELED))

    def test_a_pod_waits_for_the_network_and_the_label_of_a_new_node(self):
        for need in ("--required", "--optional"):
            self.assertEqual((0, "west-1a/n1\n", True), look_up(need, UNREACHABLE, NEW, NEW, LABELED))

    def test_only_a_mount_starts_without_its_zone(self):
        for answer, waits in ((UNREACHABLE, True), (NEW, True), (UNLABELED, False)):
            self.assertEqual((1, None, waits), look_up("--required", answer))
            self.assertEqual((0, "\n", waits), look_up("--optional", answer))


if __name__ == "__main__":
    unittest.main()
