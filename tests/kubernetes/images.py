"""The lab's container images, as an archive that containerd imports."""

import functools
import glob
import hashlib
import io
import json
import re
import shutil
import subprocess
import tarfile

TOOLS = ("cairn", "steady_writer", "busybox", "setfacl", "getfacl", "inotifywait")
POSTGRESQL = ("initdb", "postgres", "psql", "pgbench")
SIDECARS = ("provisioner", "resizer", "snapshotter")
SLEEP = ["sh", "-c", "trap exit TERM; sleep 10d & wait"]


def layer_of(files, programs=(), links=(), texts=()):
    """`files` maps paths in the image to those of this machine. Adds the libraries of `programs`, and links to busybox."""
    libraries = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", dereference=True) as tar:
        for name, path in ({path: path for path in sorted(re.findall(r"(/\S+) \(0x", libraries))} | files).items():
            tar.add(path, name, filter=as_root)
        for name in links:
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
        for name, text in dict(texts).items():
            add_bytes(tar, name, text.encode())
    return out.getvalue()


def as_root(entry):
    entry.uid = entry.gid = 0
    return entry


def add_bytes(tar, name, content):
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    tar.addfile(entry, io.BytesIO(content))


def tools_layer():
    """Programs of this machine, for the pods of users. PostgreSQL finds its other files by the path of its programs."""
    postgresql = max(glob.glob("/usr/lib/postgresql/*"))
    programs = {f"bin/{name}": shutil.which(name) for name in TOOLS}
    programs |= {path: path for path in [f"{postgresql}/bin/{name}" for name in POSTGRESQL]}
    data = [f"{postgresql}/lib/plpgsql.so", f"{postgresql}/lib/dict_snowball.so", postgresql.replace("/lib/", "/share/"), "/usr/share/zoneinfo/Etc"]
    data.append("/etc/ld.so.cache")  # GCC's libraries may lie outside the loader's default path
    applets = set(subprocess.check_output(["busybox", "--list"], text=True).split()) - set(TOOLS)
    return layer_of(programs | dict(zip(data, data)), [*programs.values(), "./libwhole_ids.so"], sorted(applets),
                    {"etc/passwd": "postgres:x:999:999::/:/bin/sh\n", "etc/profile": f"PATH=$PATH:{postgresql}/bin\n"})


def write_images(path, sidecars):
    """localhost/cairn:1 and :2 are the Containerfile's image, with whole_ids.cc. The others are localhost/tools:1,
    localhost/pause:1, and one for each sidecar. Without real sidecars, those only sleep."""
    preload = layer_of({"opt/libwhole_ids.so": "libwhole_ids.so"}, texts={"etc/ld.so.preload": "/opt/libwhole_ids.so\n"})
    with open("cairn.tar", "rb") as file:
        cairn, tools = [file.read(), preload], [tools_layer(), preload]
    images = {"cairn:1": (cairn, []), "cairn:2": (cairn, []), "tools:1": (tools, []), "pause:1": (tools, SLEEP)}
    for name in SIDECARS:
        program = f"{sidecars}/csi-{name}"
        images[f"{name}:1"] = ([*tools, layer_of({f"bin/csi-{name}": program}, [program])], [f"csi-{name}"]) if sidecars else (tools, SLEEP)
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    files, manifest, digest_of = {}, [], functools.cache(lambda layer: hashlib.sha256(layer).hexdigest())
    for name, (layers, entrypoint) in images.items():
        digests = [digest_of(layer) for layer in layers]
        files.update(zip(digests, layers))
        files[f"{name}.json"] = json.dumps({
            "architecture": architecture, "os": "linux", "config": {"Env": ["PATH=/usr/sbin:/usr/bin:/bin"], "Entrypoint": entrypoint},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]}}).encode()
        manifest.append({"Config": f"{name}.json", "RepoTags": [f"localhost/{name}"], "Layers": digests})
    files["manifest.json"] = json.dumps(manifest).encode()
    with tarfile.open(path, "w") as tar:
        for name, content in files.items():
            add_bytes(tar, name, content)
