"""Commands and mounts reach a master by a name, through the system's resolver and a slow name server. The test has its
own network, with its own name server."""

import ctypes
import os
import socket
import threading

from local_cluster import CAIRN, PATIENCE, main, run
from support.hosts import hide_other_mounts

NAME_SERVER = "127.0.0.2"
ADDRESSES = ("127.0.0.9", "127.0.0.1")  # the master has only the second one
DELAY_S = 2.5  # longer than a connection may take


def serve_names(server):
    while True:
        query, client = server.recvfrom(512)
        end = query.index(0, 12) + 5  # of the question
        addresses = ADDRESSES if query[end - 4:end - 2] == b"\0\1" else ()
        records = b"".join(b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(address) for address in addresses)
        answer = query[:2] + b"\x85\x80\0\1\0" + bytes([len(addresses)]) + bytes(4) + query[12:end] + records
        timer = threading.Timer(DELAY_S, server.sendto, (answer, client))
        timer.daemon = True
        timer.start()


def use_own_name_server(folder):
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((NAME_SERVER, 53))
    threading.Thread(target=serve_names, args=(server,), daemon=True).start()
    for name, text in (("resolv.conf", f"nameserver {NAME_SERVER}\n"), ("nsswitch.conf", "passwd: files\ngroup: files\nhosts: dns\n")):
        with open(f"{folder}/{name}", "w") as f:
            f.write(text)
        run(["mount", "--bind", f"{folder}/{name}", f"/etc/{name}"])


def a_slow_name_server_only_delays_the_start(cluster):
    use_own_name_server(cluster.folder)
    cluster.up()
    named = cluster.masters().replace("127.0.0.1", "master.cairn.test")
    status = run([CAIRN, "master", "status", "--master", named], env={**os.environ, "CAIRN_TLS_DIR": f"{cluster.dir}/tls"}).stdout
    assert " leads " in status, status
    path = f"{cluster.folder}/mnt"
    os.mkdir(path)
    cluster.mounts.append(path)
    run([CAIRN, "mount", named, path, "-o", f"tls_dir={cluster.dir}/tls,mount_timeout={PATIENCE}"])
    os.mkdir(f"{path}/made")


hide_other_mounts()
CLONE_NEWNET = 0x40000000
if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
    raise OSError(ctypes.get_errno(), "cannot create a network namespace")
run(["ip", "link", "set", "lo", "up"])
main([a_slow_name_server_only_delays_the_start], tcp=True)
