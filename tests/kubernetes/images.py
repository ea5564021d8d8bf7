"""Container images from programs of this machine, as an archive that containerd imports."""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import tarfile

CAIRN_PROGRAMS = ("cairn", "cairn-master", "cairn-chunkserver", "cairn-csi", "steady_writer", "curl", "busybox")
SIDECARS = ("provisioner", "resizer", "snapshotter")
SLEEP = ["sh", "-c", "trap exit TERM; sleep 10d & wait"]


def layer_of(programs, links=()):
    """The programs in /bin, with their libraries."""
    libraries = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", dereference=True) as tar:
        for path in sorted(set(re.findall(r"(/\S+) \(0x", libraries))):
            tar.add(path)
        for path in programs:
            tar.add(path, f"bin/{os.path.basename(path)}", filter=as_root)
        for name in links:
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
    return out.getvalue()


def as_root(entry):
    entry.uid = entry.gid = 0
    return entry


def write_images(path, scripts, sidecars):
    """localhost/cairn:1 and :2, localhost/pause:1, and one for each sidecar. Without real sidecars, those only sleep."""
    applets = set(subprocess.check_output(["busybox", "--list"], text=True).split()) - {"busybox"}
    base = layer_of([*map(shutil.which, CAIRN_PROGRAMS), *scripts], sorted(applets))
    images = {"cairn:1": ([base], []), "cairn:2": ([base], []), "pause:1": ([base], SLEEP)}
    for name in SIDECARS:
        images[f"{name}:1"] = ([base, layer_of([f"{sidecars}/csi-{name}"])], [f"csi-{name}"]) if sidecars else ([base], SLEEP)
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    files, manifest = {}, []
    for name, (layers, entrypoint) in images.items():
        digests = [hashlib.sha256(layer).hexdigest() for layer in layers]
        files.update(zip(digests, layers))
        files[f"{name}.json"] = json.dumps({
            "architecture": architecture, "os": "linux", "config": {"Env": ["PATH=/bin"], "Entrypoint": entrypoint},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]}}).encode()
        manifest.append({"Config": f"{name}.json", "RepoTags": [f"localhost/{name}"], "Layers": digests})
    files["manifest.json"] = json.dumps(manifest).encode()
    with tarfile.open(path, "w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
