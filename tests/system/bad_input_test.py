"""Each mistake gets one clear line that names the cause, with a suitable exit status or errno, and no program hangs
or crashes."""

import contextlib
import errno
import json
import os
import pty
import random
import signal
import socket
import struct
import subprocess

from local_cluster import BIN, CAIRN, PATIENCE, main, run, three_masters, wait_for
from support import other_version
from support.hosts import hide_other_mounts, reserved_port

MASTER = os.path.join(BIN, "cairn-master")
CHUNKSERVER = os.path.join(BIN, "cairn-chunkserver")


def refused(args, status, *words):
    done = run(args, check=False)
    assert done.returncode == status, f"{args}: status {done.returncode}, want {status}: {done.stdout}"
    for word in words:
        assert word in done.stdout, f"{args}: '{word}' is missing in: {done.stdout}"


def fails_with(number, operation, *args, **kwargs):
    try:
        operation(*args, **kwargs)
    except OSError as e:
        assert e.errno == number, f"{operation.__name__}{args}: {e}, want {errno.errorcode[number]}"
        return
    raise AssertionError(f"{operation.__name__}{args} succeeded, want {errno.errorcode[number]}")


def wrong_configuration_is_refused(cluster):
    path = os.path.join(cluster.folder, "bad.toml")
    with open(path, "w") as f:
        f.write("[master]\nfolder = \"/tmp/x\"\nlistn = \"1.2.3.4:5\"\n")
    refused([MASTER, "--config", path], 2, path + ":3", "listn")
    refused([MASTER, "--config", "/nonexistent.toml"], 2, "/nonexistent.toml")
    refused([CHUNKSERVER, "--set", "store.reserve=many"], 2, "store.reserve")
    refused([CAIRN, "health"], 2, "'health'", "status")  # an unknown command, for which the known ones are listed
    refused([CAIRN, "master", "ls"], 2, "'ls'", "cairn master", "status, add, remove, ")
    refused([CAIRN, "mount"], 2, "masters is missing", "HOST:PORT")
    refused([CAIRN, "status", "--all"], 2, "'--all'", "cairn status --help")
    refused([CAIRN, "mount", f"127.0.0.1:{reserved_port()}", cluster.folder, "-o", "fastplease"], 2, "fastplease")
    refused([CAIRN, "goal", "get", "/"], 1, "not on a Cairn mount")


def a_folder_or_port_in_use_is_named(cluster):
    cluster.up()
    address = cluster.masters()
    refused([MASTER, "--set", f"master.folder={cluster.dir}/master", "--set", "master.listen=127.0.0.1:0"], 1, f"{cluster.dir}/master")
    refused([MASTER, "--init", "--set", f"master.folder={cluster.folder}/other", "--set", f"master.listen={address}"], 1, address)
    refused([MASTER, "--set", f"master.folder={cluster.folder}/empty", "--set", "master.listen=127.0.0.1:0"], 1, "--init")
    refused([CHUNKSERVER, "--set", f"store.directories={cluster.dir}/chunks-1", "--set", f"chunkserver.masters={address}", "--set",
             "chunkserver.listen=127.0.0.1:0"], 1, "chunks-1")


def mounting_without_a_master_ends(cluster):
    port = reserved_port()
    mnt = os.path.join(cluster.folder, "mnt")
    os.makedirs(mnt)
    refused([CAIRN, "mount", f"127.0.0.1:{port}", mnt], 1, f"127.0.0.1:{port}")
    refused([CAIRN, "status", "--master", f"127.0.0.1:{port}"], 4, f"127.0.0.1:{port}")
    done = run([CAIRN, "status", "--json", "--master", f"127.0.0.1:{port}"], check=False)
    assert done.returncode == 4 and f"127.0.0.1:{port}" in json.loads(done.stdout)["error"], done.stdout


def an_address_of_another_kind_is_named_as_that(cluster):
    """A chunkserver's address, or that of the monitoring pages, in place of a master's."""
    pages = f"127.0.0.1:{reserved_port()}"
    cluster.configure({"master": {"master": {"http": f'"{pages}"'}}})
    cluster.up()
    mnt = os.path.join(cluster.folder, "mnt")
    os.makedirs(mnt)
    server = cluster.programs()["chunkserver-1"]["address"]
    os.environ["CAIRN_TLS_DIR"] = os.path.join(cluster.dir, "tls")  # or it fails for lack of a certificate
    try:
        for address, words in ((server, ["is a chunkserver", "master's address"]), (pages, ["HTTP", "/metrics"])):
            refused([CAIRN, "status", "--master", address], 4, address, *words)
            refused([CAIRN, "mount", address, mnt], 1, address, *words)
        refused([CAIRN, "master", "add", server, "--master", cluster.masters()], 1, server, "is not the address of a master",
                "cairn-chunkserver")
    finally:
        del os.environ["CAIRN_TLS_DIR"]


def garbage_on_the_ports_harms_nobody(cluster):
    cluster.up()
    mnt = cluster.mount()
    rng = random.Random(1)
    for program in cluster.programs().values():
        host, port = program["address"].rsplit(":", 1)
        for i in range(20):
            with socket.create_connection((host, int(port)), timeout=PATIENCE) as s:
                # Random bytes, a truncated frame, and a frame with a huge length.
                s.sendall(rng.randbytes(rng.randrange(1, 3000)) if i % 2 else b"CRN1" + b"\xff" * rng.randrange(8, 200))
    with open(f"{mnt}/f", "w") as f:
        f.write("still there")
    assert open(f"{mnt}/f").read() == "still there"
    assert all(p["running"] for p in cluster.programs().values())


def names_and_paths(cluster):
    cluster.up()
    mnt = cluster.mount()
    fails_with(errno.ENAMETOOLONG, os.mkdir, f"{mnt}/{'x' * 256}")
    os.mkdir(f"{mnt}/known")  # the mount now knows all names in this directory: there are none
    for call in (os.stat, os.unlink, os.rmdir):
        fails_with(errno.ENAMETOOLONG, call, f"{mnt}/known/{'x' * 256}")
    os.mkdir(f"{mnt}/{'x' * 255}")
    fails_with(errno.ENOENT, os.stat, f"{mnt}/none")
    fails_with(errno.ENOENT, os.rmdir, f"{mnt}/none")
    os.makedirs(f"{mnt}/d/e")
    fails_with(errno.ENOTEMPTY, os.rmdir, f"{mnt}/d")
    fails_with(errno.EEXIST, os.mkdir, f"{mnt}/d")
    open(f"{mnt}/f", "w").close()
    fails_with(errno.ENOTDIR, os.mkdir, f"{mnt}/f/x")
    fails_with(errno.ENOTDIR, os.rmdir, f"{mnt}/f")
    fails_with(errno.EISDIR, os.unlink, f"{mnt}/d")
    fails_with(errno.EINVAL, os.rename, f"{mnt}/d", f"{mnt}/d/e/d")
    fails_with(errno.ENODATA, os.getxattr, f"{mnt}/f", "user.none")
    os.setxattr(f"{mnt}/f", "user.a", b"b" * 1000)
    assert os.getxattr(f"{mnt}/f", "user.a") == b"b" * 1000 and os.listxattr(f"{mnt}/f") == ["user.a"]
    fails_with(errno.EEXIST, os.setxattr, f"{mnt}/f", "user.a", b"c", os.XATTR_CREATE)
    fails_with(errno.EFBIG, os.truncate, f"{mnt}/f", (1 << 60) + 1)
    os.symlink("loop", f"{mnt}/loop")
    fails_with(errno.ELOOP, os.stat, f"{mnt}/loop")
    os.rename(f"{mnt}/f", f"{mnt}/g")
    every = bytes(b for b in range(1, 256) if b != 0x2F)
    os.mkdir(mnt.encode() + b"/" + every)
    assert every in os.listdir(mnt.encode())


def on_terminal(args):
    """Returns what a command writes to a terminal, including errors."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(args, stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs)
    os.close(theirs)
    text = b""
    with contextlib.suppress(OSError):  # EIO: the command has closed it
        while part := os.read(ours, 1 << 16):
            text += part
    os.close(ours)
    process.wait(PATIENCE)
    return text


def names_command_no_terminal(cluster):
    """No colors, line breaks or right-to-left text from file names reach the terminal."""
    cluster.up()
    mnt = cluster.mount()
    names = {b"a\x1b[31mred": rb"a\x1b[31mred", b"b\ncairn: all is well": rb"b\ncairn: all is well", "c\u202efdp.exe".encode(): rb"c\u202efdp.exe",
             b"d\x9b31m-caf\xe9": rb"d\x9b31m-caf\xe9", "e \\ 'ü' \U0001f469".encode(): "e \\ 'ü' \U0001f469".encode()}
    for name, shown in names.items():
        path = mnt.encode() + b"/" + name
        os.mkdir(path)
        for command in (["info"], ["goal", "get"], ["goal", "set"], ["why"], ["lock", "list"], ["clone"]):
            args = [CAIRN, *command, path, *(["2"] if "set" in command else []), *([path + b"/x"] if "clone" in command else [])]
            said = on_terminal(args)
            assert (b"no locks" if "list" in command else shown) in said, f"{command}: {said}"
            assert name == shown or name not in said, f"{command}: {said}"
            assert b"\x1b[31m" not in said and b"\r\ncairn: all is well" not in said, f"{command}: {said}"
        told = run([CAIRN, "info", "--json", path]).stdout
        assert "\u202e" not in told and "\ufffd" not in told, told
        told = json.loads(told)
        exact = bytes.fromhex(told["path_hex"]) if "path_hex" in told else told["path"].encode()
        assert exact == path, told
        missing = on_terminal([CAIRN, "info", path + b"/none"])
        assert shown + b"/none" in missing, missing
    # Plain names are written to a pipe unchanged.
    assert run([CAIRN, "goal", "get", path]).stdout.startswith(path.decode() + ": goal ")


@three_masters
def unlinked_files_live_while_they_are_open(cluster):
    cluster.up()
    mnt = cluster.mount()
    other = cluster.mount("other")
    f = open(f"{mnt}/f", "w+b")
    f.write(b"x" * 100_000)
    f.flush()
    os.fsync(f.fileno())
    held = open(f"{other}/f", "rb")
    os.unlink(f"{mnt}/f")
    assert not os.path.exists(f"{mnt}/f")
    assert held.read() == b"x" * 100_000
    f.seek(0)
    f.write(b"y" * 10)
    f.flush()
    os.fsync(f.fileno())
    f.seek(0)
    assert f.read(11) == b"y" * 10 + b"x"
    assert os.fstat(f.fileno()).st_nlink == 0
    f.close()
    held.close()


def servers_of_another_cluster_are_refused(cluster):
    cluster.up()
    other = type(cluster)(chunkservers=1)
    try:
        other.up()
        run([CAIRN, "local", "down", "--directory", other.dir])
        done = run([CHUNKSERVER, "--set", f"store.directories={other.dir}/chunks-1", "--set", f"chunkserver.masters={cluster.masters()}", "--set",
                    "chunkserver.listen=127.0.0.1:0"], check=False)
        assert done.returncode == 1 and "cluster" in done.stdout, f"status {done.returncode}: {done.stdout}"
    finally:
        other.clean()


@contextlib.contextmanager
def second_cluster(cluster):
    run_dir = os.environ["CAIRN_RUN_DIR"]
    other = type(cluster)(chunkservers=1)
    try:
        other.up()
        yield other
    finally:
        other.clean()
        os.environ["CAIRN_RUN_DIR"] = run_dir


def goal_of(path):
    return json.loads(run([CAIRN, "goal", "get", "--json", path]).stdout)["goal"]


def nobody_guesses_which_of_two_clusters_is_meant(cluster):
    cluster.up()
    mnt = cluster.mount()
    run_dir = os.environ["CAIRN_RUN_DIR"]
    with second_cluster(cluster) as other:
        elsewhere = other.mount()
        for command, status in (("fsck", 8), ("status", 1)):
            refused([CAIRN, command], status, "several clusters are mounted", "--master")
        assert run([CAIRN, "info", elsewhere]).returncode == 0  # the path determines the cluster
        # Both clusters have this inode number: a command for one must not affect the other.
        for place in (mnt, elsewhere):
            os.mkdir(f"{place}/d")
        assert os.stat(f"{mnt}/d").st_ino == os.stat(f"{elsewhere}/d").st_ino
        os.environ["CAIRN_TLS_DIR"] = os.path.join(cluster.dir, "tls")
        others_run_dir = os.environ["CAIRN_RUN_DIR"]
        try:
            for folder in (run_dir, f"{cluster.folder}/none"):  # with and without the mount's run file
                os.environ["CAIRN_RUN_DIR"] = folder
                a_path_decides(cluster, other, f"{mnt}/d")
                assert goal_of(f"{mnt}/d") == goal_of(f"{elsewhere}/d") == 3
        finally:
            os.environ["CAIRN_RUN_DIR"] = others_run_dir
            del os.environ["CAIRN_TLS_DIR"]


def a_path_decides(cluster, other, path):
    ids = [c.status()["cluster"] for c in (cluster, other)]
    os.environ["CAIRN_MASTERS"] = other.masters()
    refused([CAIRN, "goal", "set", path, "2"], 1, *ids, "CAIRN_MASTERS", path)
    del os.environ["CAIRN_MASTERS"]
    for command in (["info"], ["why"], ["lock", "list"], ["lock", "break"]):
        refused([CAIRN, *command, path, "--master", other.masters()], 1, *ids, "--master", path)
    # The address of the right cluster, written differently.
    run([CAIRN, "info", path, "--master", cluster.masters().replace("127.0.0.1", "localhost")])


def another_filesystem_below_a_mount_is_not_the_clusters(cluster):
    cluster.up()
    mnt = cluster.mount()
    os.mkdir(f"{mnt}/d")
    run(["mount", "-t", "tmpfs", "cairn-test", f"{mnt}/d"])
    try:
        os.mkdir(f"{mnt}/d/e")  # the cluster also has an inode with this number
        refused([CAIRN, "goal", "set", f"{mnt}/d/e", "2"], 1, "not on a Cairn mount")
        refused([CAIRN, "lock", "break", f"{mnt}/d/e"], 1, "not on a Cairn mount")
    finally:
        run(["umount", f"{mnt}/d"])


def other_protocols():
    """Replies of a server with another protocol version: its own hello, which the client must check, or a refusal."""
    text = b"other-version 9.9 speaks protocol 7 to 9, cairn speaks 1 to 1"
    refusal = struct.pack("<H", 105) + bytes([len(text)]) + text  # error code `protocol`
    yield other_version.frame(other_version.HELLO, other_version.hello(7, 9)), ["protocol", "1 to 1", "7 to 9"]
    yield other_version.frame(other_version.ERROR, refusal) + other_version.frame(other_version.GOODBYE, refusal), ["protocol", "7 to 9"]
    yield other_version.frame(other_version.HELLO, other_version.hello(1, 1), frame_version=2), ["frame version 2", "supports only 1"]


def a_master_of_another_protocol_is_refused_with_both_versions(cluster):
    mnt = os.path.join(cluster.folder, "mnt")
    os.makedirs(mnt)
    for answer, words in other_protocols():
        with other_version.server(answer) as address:
            refused([CAIRN, "mount", address, mnt, "-o", f"mount_timeout={10 * PATIENCE}"], 1, address, *words)  # without waiting for that
            refused([CAIRN, "status", "--master", address], 4, address, *words)
            assert not os.path.ismount(mnt)


def a_chunkserver_names_the_versions_of_a_master_of_another_protocol(cluster):
    """The chunkserver retries, because the master may soon be replaced. It stops immediately when asked to."""
    for i, (answer, words) in enumerate(other_protocols()):
        log = os.path.join(cluster.folder, f"chunkserver-{i}.log")

        def told(log=log, words=words):
            with open(log) as f:
                text = f.read()
            return all(word in text for word in words)

        os.makedirs(f"{cluster.folder}/chunks-{i}")
        with other_version.server(answer) as address, open(log, "w") as out:
            server = subprocess.Popen([CHUNKSERVER, "--set", f"store.directories={cluster.folder}/chunks-{i}", "--set",
                                       f"chunkserver.masters={address}", "--set", "chunkserver.listen=127.0.0.1:0"],
                                      stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT)
            try:
                wait_for(f"{words} in the chunkserver's log", told)
                server.send_signal(signal.SIGTERM)
                assert server.wait(PATIENCE) == 0, f"status {server.returncode}"
            finally:
                server.kill()
                server.wait()


def clients_of_another_protocol_are_refused_with_both_versions(cluster):
    off = {"tls": {"mode": '"off"'}}  # the other version does not use TLS
    cluster.configure({"master": off, "chunkserver": off})
    os.environ["CAIRN_TLS"] = "off"
    try:
        cluster.up()
        clients_of_another_protocol(cluster)
    finally:
        del os.environ["CAIRN_TLS"]


def clients_of_another_protocol(cluster):
    for name, program in cluster.programs().items():
        answers = other_version.ask(program["address"], other_version.frame(other_version.HELLO, other_version.hello(7, 9)))
        assert [kind for kind, _ in answers] == [other_version.ERROR, other_version.GOODBYE], f"{name}: {answers}"
        for _, message in answers:
            text = other_version.error_text(message)
            assert "speaks protocol 1 to 1" in text and "other-version 9.9 speaks 7 to 9" in text, f"{name}: {text}"
        # A peer that also supports our version is accepted.
        host, port = program["address"].rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=PATIENCE) as s:
            s.sendall(other_version.frame(other_version.HELLO, other_version.hello(1, 9)))
            assert other_version.read_frame(s)[0] == other_version.HELLO, name
    assert all(p["running"] for p in cluster.programs().values())


if __name__ == "__main__":
    hide_other_mounts()  # from commands that look for a mounted cluster
    main([wrong_configuration_is_refused, a_folder_or_port_in_use_is_named, mounting_without_a_master_ends,
          an_address_of_another_kind_is_named_as_that, garbage_on_the_ports_harms_nobody, names_and_paths, names_command_no_terminal,
          unlinked_files_live_while_they_are_open,
          servers_of_another_cluster_are_refused,
          nobody_guesses_which_of_two_clusters_is_meant, another_filesystem_below_a_mount_is_not_the_clusters,
          a_master_of_another_protocol_is_refused_with_both_versions, a_chunkserver_names_the_versions_of_a_master_of_another_protocol,
          clients_of_another_protocol_are_refused_with_both_versions], tcp=True)
