"""A mount's domain decides from which chunkserver it reads. tests/sim/near_reads_test.cc covers machines and crowds."""

import os
import re
import unittest.mock
import urllib.request

from local_cluster import CAIRN, PATIENCE, main, run
from support.hosts import reserved_port
from support.tree_tools import MIB, cairn, read, write


def a_mount_reads_from_its_domain(cluster):
    ports = {f"chunkserver-{i}": reserved_port() for i in (1, 2, 3)}
    cluster.configure({name: {"chunkserver": {"http": f'"127.0.0.1:{port}"'}} for name, port in ports.items()})
    cluster.up()

    def served_by(name):
        with urllib.request.urlopen(f"http://127.0.0.1:{ports[name]}/metrics", timeout=PATIENCE) as answer:
            return float(re.search(r"(?m)^cairn_chunkserver_read_bytes_total (\S+)", answer.read().decode())[1])

    # Fewer reads than come before the first probe.
    files = {name: os.urandom(MIB // 16) for name in "ab"}
    writer = cluster.mount("writer")
    for name, data in files.items():
        write(f"{writer}/{name}", data)
    cairn("sync", writer)
    with unittest.mock.patch.dict(os.environ, CAIRN_MOUNT_DOMAIN="chunkserver-2"):
        near = {"chunkserver-2": cluster.mount("from-variable"), "chunkserver-3": cluster.mount("from-option", "domain=chunkserver-3")}
    cairn("remount", near["chunkserver-2"])
    domains = {session["mountpoint"]: session["domain"] for session in cluster.status()["sessions"] if session["mountpoint"]}
    assert domains == {writer: "", **{mount: server for server, mount in near.items()}}, domains
    for server, mount in near.items():
        assert served_by(server) == 0
        assert all(read(f"{mount}/{name}") == data for name, data in files.items())
        assert served_by(server) == cluster.metrics(mount)['cairn_client_read_bytes_total{from="machine"}'] >= len(files) * MIB // 16
    cluster.mount("mistyped", "domain=Chunkserver-1/rack")
    notes = [line for line in run([CAIRN, "status", "--master", cluster.masters()], check=False).stdout.splitlines() if "no chunkserver is in" in line]
    assert len(notes) == 1 and 'mistyped: no chunkserver is in "Chunkserver-1"' in notes[0], notes
    for option in ("reads=far", "domain=" + "x" * 256):
        refused = run([CAIRN, "mount", "--fake", cluster.masters(), cluster.folder, "-o", option], check=False)
        assert refused.returncode == 2 and option in refused.stdout, refused


if __name__ == "__main__":
    main([a_mount_reads_from_its_domain], tcp=True, masters=3)
