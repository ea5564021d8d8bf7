"""Does the work of the sidecars csi-provisioner and csi-resizer, which neither Debian nor conda-forge has. It turns
claims into calls of the controller, and the results into PersistentVolumes."""

import contextlib
import re

from csi_client import ALL_NODES, ONE_NODE, ONE_POD, READERS, Refused

MODES = {"ReadWriteOnce": ONE_NODE, "ReadWriteOncePod": ONE_POD, "ReadWriteMany": ALL_NODES, "ReadOnlyMany": READERS}
VOLUMES = "/api/v1/persistentvolumes"


def bytes_of(quantity):
    number, unit = re.fullmatch(r"(\d+)([KMGT]i)?", quantity).groups()
    return int(number) << (10 * (1 + "KMGT".index(unit[0])) if unit else 0)


def provision(lab, controller, claim, storage_class, name):
    spec, metadata = claim["spec"], claim["metadata"]
    source = None
    if "dataSource" in spec:
        origin = lab.get(f"/api/v1/namespaces/{metadata['namespace']}/persistentvolumeclaims/{spec['dataSource']['name']}")
        source = lab.get(f"{VOLUMES}/{origin['spec']['volumeName']}")["spec"]["csi"]["volumeHandle"]
    parameters = storage_class.get("parameters", {}) | {"csi.storage.k8s.io/pvc/namespace": metadata["namespace"]}
    volume = controller.create(name, bytes_of(spec["resources"]["requests"]["storage"]), MODES[spec["accessModes"][0]],
                               volume=source, **parameters)
    driver = storage_class["provisioner"]
    lab.request("POST", VOLUMES, {"metadata": {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": driver}}, "spec": {
        "capacity": {"storage": str(volume.capacity_bytes)}, "accessModes": spec["accessModes"],
        "storageClassName": spec["storageClassName"], "persistentVolumeReclaimPolicy": storage_class["reclaimPolicy"],
        "claimRef": {"namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"]},
        "csi": {"driver": driver, "volumeHandle": volume.volume_id, "volumeAttributes": dict(volume.volume_context)}}})


def expand(lab, controller, claim, volume):
    size = claim["spec"]["resources"]["requests"]["storage"]
    controller.ControllerExpandVolume(volume_id=volume["spec"]["csi"]["volumeHandle"], capacity_range={"required_bytes": bytes_of(size)})
    lab.request("PATCH", f"{VOLUMES}/{volume['metadata']['name']}", {"spec": {"capacity": {"storage": size}}})
    lab.request("PATCH", "/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}/status".format(**claim["metadata"]),
                {"status": {"capacity": {"storage": size}}})


def reconcile(lab, controller, storage_class):
    """One pass. The next one repeats the calls that have failed."""
    volumes = {volume["metadata"]["name"]: volume for volume in lab.items(VOLUMES)}
    for claim in lab.items("/api/v1/persistentvolumeclaims"):
        if claim["spec"].get("storageClassName") != storage_class["metadata"]["name"]:
            continue
        name, requested = f"pvc-{claim['metadata']['uid']}", bytes_of(claim["spec"]["resources"]["requests"]["storage"])
        with contextlib.suppress(Refused):
            if name not in volumes and "volumeName" not in claim["spec"]:
                provision(lab, controller, claim, storage_class, name)
            elif name in volumes and bytes_of(volumes[name]["spec"]["capacity"]["storage"]) < requested:
                expand(lab, controller, claim, volumes[name])
    for name, volume in volumes.items():
        spec = volume["spec"]
        if (volume["status"].get("phase"), spec["persistentVolumeReclaimPolicy"]) == ("Released", "Delete") and \
                spec.get("storageClassName") == storage_class["metadata"]["name"]:
            with contextlib.suppress(Refused):
                controller.DeleteVolume(id=spec["csi"]["volumeHandle"])
                lab.request("PATCH", f"{VOLUMES}/{name}", {"metadata": {"finalizers": None}})
                lab.request("DELETE", f"{VOLUMES}/{name}")
