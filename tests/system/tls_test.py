"""Transport security in a real cluster: it is enabled by default, refusals have clear messages, and certificates can
be replaced without a restart."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import time

from cut_off import in_own_network
from local_cluster import BIN, CAIRN, PATIENCE, main, run, three_masters, wait_for
from support.hosts import reserved_port
from support.other_version import ERROR, HELLO, REQUEST, error_code, frame, hello, read_frame

MASTER = os.path.join(BIN, "cairn-master")
CHUNKSERVER = os.path.join(BIN, "cairn-chunkserver")
CLOCK_AHEAD = {"LD_PRELOAD": os.path.realpath(os.path.join(BIN, "..", "tests", "libwrong_clock.so"))}
UNAUTHORIZED = 112  # common/base/error.h
NEVER = 10 * PATIENCE  # a timeout for which a refusal must not wait


def log_of(cluster, name):
    with open(os.path.join(cluster.dir, "log", name + ".log"), errors="replace") as f:
        return f.read()


def wait_logged(read_log, *words):
    """Programs write their logs in another thread."""
    wait_for(f"{words} in the log", lambda: all(word in read_log() for word in words))


def copy(source, target):
    with open(source, "rb") as a, open(target, "wb") as b:
        shutil.copyfileobj(a, b)


def issue(authority, role, name, out):
    run([CAIRN, "cluster", "issue", authority, "--role", role, "--name", name, "--out", out])
    return out


def tls_settings(folder, role):
    return [word for key, name in (("ca", "ca.crt"), ("certificate", role + ".crt"), ("key", role + ".key"))
            for word in ("--set", f"tls.{key}={folder}/{name}")]


@contextlib.contextmanager
def greeted(cluster, address, certificate=None, protocols=("cairn/1",)):
    """A TLS connection to a server of the cluster, after the handshake and the first byte."""
    folder = os.path.join(cluster.dir, "tls")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(folder + "/ca.crt")
    context.set_alpn_protocols(list(protocols))
    if certificate:
        context.load_cert_chain(certificate + ".crt", certificate + ".key")
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=PATIENCE) as plain, context.wrap_socket(plain) as s:
        assert s.version() == "TLSv1.3" and s.selected_alpn_protocol() == "cairn/1", f"{s.version()} {s.selected_alpn_protocol()}"
        assert s.recv(1) == b"\x01"
        yield s


def greet(cluster, address, certificate=None):
    """The name in the certificate of a server."""
    with greeted(cluster, address, certificate) as s:
        return dict(s.getpeercert()["subjectAltName"])["URI"]


def refused_to(cluster, role, program, method):
    """Returns whether a server refuses the method to this role. The request itself is empty."""
    with greeted(cluster, cluster.programs()[program]["address"], os.path.join(cluster.dir, "tls", role)) as s:
        s.sendall(frame(HELLO, hello(1, 1)) + frame(REQUEST, b"", method=method, deadline_ms=PATIENCE * 1000))
        assert read_frame(s)[0] == HELLO
        kind, message = read_frame(s)
        return kind == ERROR and error_code(message) == UNAUTHORIZED


@three_masters
def a_local_cluster_speaks_tls_without_being_asked(cluster):
    cluster.up()
    mnt = cluster.mount()
    data = os.urandom(8 << 20)
    with open(os.path.join(mnt, "file"), "wb") as f:
        f.write(data)
        os.fsync(f.fileno())
    other = cluster.mount("other")
    with open(os.path.join(other, "file"), "rb") as f:
        assert f.read() == data, "another mount reads something else"
    identity = cluster.status()["cluster"]
    mine = os.path.join(cluster.dir, "tls", "client")
    for name, program in cluster.programs().items():
        role = name.split("-")[0]
        assert greet(cluster, program["address"], mine) == f"cairn://{identity}/{role}/local", name
        try:
            greet(cluster, program["address"])
            raise AssertionError(f"{name} accepts a client without a certificate")
        except ssl.SSLError as error:
            assert "CERTIFICATE_REQUIRED" in str(error).upper().replace(" ", "_"), error
        wait_for(f"{name} to say why", lambda name=name: "it did not present a certificate" in log_of(cluster, name))
    for name in os.listdir(os.path.dirname(mine)):
        assert not name.endswith(".key") or os.stat(os.path.join(os.path.dirname(mine), name)).st_mode & 0o077 == 0, f"{name} can be read by others"


def a_chunkserver_with_a_foreign_certificate_is_refused_and_named(cluster):
    cluster.up()
    identity = cluster.status()["cluster"]
    foreign, forged = os.path.join(cluster.folder, "foreign"), os.path.join(cluster.folder, "forged")
    run([CAIRN, "cluster", "init", foreign])
    run([CAIRN, "cluster", "init", forged, "--cluster", identity])

    def start(folder, log):
        os.makedirs(f"{cluster.folder}/chunks-{os.path.basename(folder)}")
        return subprocess.Popen(
            [CHUNKSERVER, "--set", f"store.directories={cluster.folder}/chunks-{os.path.basename(folder)}", "--set",
             f"chunkserver.masters={cluster.masters()}", "--set", "chunkserver.listen=127.0.0.1:0", "--set", f"log.file={log}",
             *tls_settings(folder, "chunkserver")], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    log = os.path.join(cluster.folder, "foreign.log")
    server = start(issue(foreign, "chunkserver", "stranger", os.path.join(cluster.folder, "f1")), log)
    try:
        _, said = server.communicate(timeout=PATIENCE)
        assert server.returncode == 1 and f"belongs to cluster {identity}" in said, f"status {server.returncode}: {said}"
    finally:
        server.kill()
        server.wait()
    # This one has the cluster's id and trusts the right CA, but its own certificate comes from another one.
    folder = issue(forged, "chunkserver", "intruder", os.path.join(cluster.folder, "f2"))
    with open(os.path.join(folder, "ca.crt"), "ab") as bundle, open(os.path.join(cluster.dir, "tls", "ca.crt"), "rb") as real:
        bundle.write(real.read())
    server = start(folder, log)
    try:
        wait_for("the master's refusal", lambda: f"cairn://{identity}/chunkserver/intruder is not signed" in log_of(cluster, "master"))
        assert server.poll() is None, "it ended: a new certificate could not be given to it"
        assert len(cluster.status()["servers"]) == 3
    finally:
        server.kill()
        server.communicate()


def refused(args, env, *words):
    if "mount" in args:
        args = [*args, "-o", f"mount_timeout={NEVER}"]
    done = run(args, check=False, env={**os.environ, **env})
    assert done.returncode != 0, f"{args}: {done.stdout}"
    for word in words:
        assert word in done.stdout, f"{args}: '{word}' is missing in: {done.stdout}"


def expired_certificate(cluster, folder):
    """`cairn cluster issue` cannot create expired certificates: this one expired yesterday."""
    os.makedirs(folder)
    authority = os.path.join(cluster.dir, "tls")
    copy(authority + "/ca.crt", folder + "/ca.crt")
    identity = cluster.status()["cluster"]
    with open(folder + "/extensions", "w") as f:
        f.write(f"subjectAltName=URI:cairn://{identity}/client/old\nkeyUsage=critical,digitalSignature\nextendedKeyUsage=clientAuth\n")
    run(["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", folder + "/client.key",
         "-subj", "/CN=old", "-out", folder + "/request"])
    run(["openssl", "x509", "-req", "-in", folder + "/request", "-CA", authority + "/ca.crt", "-CAkey", authority + "/ca.key", "-days", "-1",
         "-extfile", folder + "/extensions", "-out", folder + "/client.crt"])
    os.chmod(folder + "/client.key", 0o600)


def a_mount_without_a_good_certificate_fails_and_says_what_to_do(cluster):
    cluster.up()
    address = cluster.masters()
    mnt = os.path.join(cluster.folder, "mnt")
    empty = os.path.join(cluster.folder, "empty")
    os.makedirs(mnt)
    os.makedirs(empty)
    # As on another machine, without the local cluster's certificates.
    elsewhere = {"CAIRN_RUN_DIR": empty, "HOME": empty}
    refused([CAIRN, "mount", address, mnt], elsewhere, address, "cairn cluster issue", "/etc/cairn/tls")
    refused([CAIRN, "status", "--master", address], elsewhere, "cairn cluster issue")
    refused([CAIRN, "mount", address, mnt, "-o", "tls=on"], elsewhere, "client.crt", "cairn cluster issue")
    refused([CAIRN, "mount", address, mnt, "-o", f"tls_dir={empty}"], elsewhere, "has no client.crt")
    # Without a network, so that nothing leaves this machine if the check fails.
    refused(["unshare", "--net", CAIRN, "mount", "192.0.2.1:9400", mnt], elsewhere, "another machine", "cairn cluster issue")
    foreign = os.path.join(cluster.folder, "foreign")
    run([CAIRN, "cluster", "init", foreign])
    folder = issue(foreign, "client", "stranger", os.path.join(cluster.folder, "f1"))
    refused([CAIRN, "mount", address, mnt, "-o", f"tls_dir={folder}"], elsewhere, "belongs to cluster")
    old = os.path.join(cluster.folder, "old")
    expired_certificate(cluster, old)
    refused([CAIRN, "mount", address, mnt, "-o", f"tls_dir={old}"], elsewhere, "client.crt", "expired on")
    assert not os.path.ismount(mnt)
    good = issue(os.path.join(cluster.dir, "tls"), "client", "guest", os.path.join(cluster.folder, "f2"))
    env = {**os.environ, **elsewhere}
    run([CAIRN, "mount", address, mnt, "-o", f"tls_dir={good}"], env=env)
    run([CAIRN, "umount", mnt], env=env)


def servers_do_not_listen_for_others_in_clear(cluster):
    folder, unused = os.path.join(cluster.folder, "m"), f"127.0.0.1:{reserved_port()}"
    master = [MASTER, "--init", "--set", f"master.folder={folder}/master", "--set", "master.listen=0.0.0.0:0", "--set",
              f"master.advertise={unused}"]
    refused(master, {}, "cairn cluster init", 'tls.mode = "off"')
    os.makedirs(folder + "/chunks")
    refused([CHUNKSERVER, "--set", f"store.directories={folder}/chunks", "--set", "chunkserver.listen=0.0.0.0:0", "--set",
             f"chunkserver.advertise={unused}", "--set", f"chunkserver.masters={unused}"], {}, "cairn cluster init")
    refused([*master, "--set", "tls.mode=on"], {}, "master.crt", "cairn cluster issue")
    authority = os.path.join(cluster.folder, "authority")
    run([CAIRN, "cluster", "init", authority])
    refused([CAIRN, "cluster", "init", authority], {}, "--force")
    wrong = issue(authority, "client", "x", os.path.join(cluster.folder, "x"))
    refused([*master, *tls_settings(wrong, "client")], {}, "client.crt", "a master certificate is required")
    listed = json.loads(run([CAIRN, "cluster", "show", wrong, "--json"]).stdout)
    assert [(c["role"], c["valid"]) for c in listed] == [("authority", True), ("client", True)], listed


def a_new_certificate_needs_no_restart(cluster):
    cluster.up()
    mnt = cluster.mount()
    folder = os.path.join(cluster.dir, "tls")
    renewed = issue(folder, "chunkserver", "renewed", f"{cluster.folder}/renewed")
    cluster.signal("chunkserver-2", signal.SIGSTOP)
    for name in ("chunkserver.key", "chunkserver.crt"):  # with the same inode and mtime
        run(["touch", "-r", f"{folder}/{name}", f"{renewed}/{name}"])
        run(["cp", "-p", f"{renewed}/{name}", folder])
    cluster.signal("chunkserver-2", signal.SIGCONT)
    cluster.signal("chunkserver-1", signal.SIGHUP)
    wait_for("the new certificate", lambda: "/chunkserver/renewed" in log_of(cluster, "chunkserver-1"))
    programs = cluster.programs()
    assert greet(cluster, programs["chunkserver-1"]["address"], folder + "/client").endswith("/chunkserver/renewed")
    # The other servers notice changed files automatically.
    wait_for("the new certificate, without a signal",
             lambda: greet(cluster, programs["chunkserver-2"]["address"], folder + "/client").endswith("/renewed"))
    with open(folder + "/chunkserver.crt", "w") as f:
        f.write("rubbish")
    cluster.signal("chunkserver-1", signal.SIGHUP)
    wait_for("the complaint", lambda: "tls.not_reloaded" in log_of(cluster, "chunkserver-1"))
    assert greet(cluster, programs["chunkserver-1"]["address"], folder + "/client").endswith("/renewed")
    with open(os.path.join(mnt, "file"), "wb") as f:
        f.write(b"x" * (1 << 20))
        os.fsync(f.fileno())


def mount_log(cluster, path):
    with open(cluster.mount_pids(path)["log_file"], errors="replace") as f:
        return f.read()


def renewed_certificates_disturb_nobody(cluster):
    cluster.up()
    mnt = cluster.mount()
    folder = os.path.join(cluster.dir, "tls")
    logs = {"client": [cluster.mount_pids(mnt)["log_file"]], "master": [f"{cluster.dir}/log/master.log"],
            "chunkserver": [f"{cluster.dir}/log/chunkserver-{i}.log" for i in (1, 2, 3)]}
    written = 0

    def loaded(role):
        return all(f"/{role}/renewed" in pathlib.Path(path).read_text(errors="replace") for path in logs[role])

    def work_until(what, condition):
        def step():
            nonlocal written
            for _ in range(5):  # each write uses all chunkservers, and each sync and new name the master
                written += log.write(os.urandom(100_000))
                log.flush()
                os.fsync(log.fileno())
                os.close(os.open(os.path.join(mnt, f"file-{written}"), os.O_CREAT | os.O_WRONLY))
            return condition()

        wait_for(what, step)

    with open(os.path.join(mnt, "log"), "wb") as log:
        work_until("connections with the old certificates", lambda: True)
        for role in logs:
            run([CAIRN, "cluster", "issue", folder, "--role", role, "--name", "renewed", "--out", folder, "--force"])
            work_until(f"the new {role} certificate", lambda role=role: loaded(role))
        retired = time.monotonic() + 11  # programs keep their old connections for up to 10 s
        work_until("the end of the old connections", lambda: time.monotonic() > retired)
    said = mount_log(cluster, mnt)
    assert "renewal_failed" not in said, said
    if "delays=writes" not in said:  # a mount disconnects a server whose disk stalls
        assert "replica_failed" not in said and "server_silent" not in said, said
    assert os.path.getsize(os.path.join(mnt, "log")) == written
    wait_for("all copies", lambda: cluster.status()["chunks"]["under_goal"] == 0)


@three_masters
def whoever_is_shut_out_is_out(cluster):
    """The cluster gets a new CA. The mount still has its old certificate, connections and open file."""
    cluster.up()
    folder = os.path.join(cluster.dir, "tls")
    old = issue(folder, "client", "guest", os.path.join(cluster.folder, "guest"))
    mnt = cluster.mount("guest-mnt", f"tls_dir={old},master_timeout={NEVER}")
    names = (os.path.join(mnt, f"file-{number}") for number in range(1_000_000))
    os.close(os.open(next(names), os.O_CREAT | os.O_WRONLY))
    new = os.path.join(cluster.folder, "new")
    run([CAIRN, "cluster", "init", new, "--cluster", cluster.status()["cluster"]])
    for role in ("master", "chunkserver", "client", "admin"):
        copies = issue(new, role, "second", os.path.join(cluster.folder, "new-" + role))
        for end in (".crt", ".key"):
            copy(f"{copies}/{role}{end}", f"{folder}/{role}{end}")
    copy(new + "/ca.crt", folder + "/ca.crt")
    for name in cluster.programs():
        cluster.signal(name, signal.SIGHUP)

    def is_refused():
        try:
            os.close(os.open(next(names), os.O_CREAT | os.O_WRONLY))
        except OSError:
            return True
        return False

    wait_for("the mount to give errors", is_refused)
    wait_logged(cluster.master_log, "rpc.revoked", "/client/guest is not signed")
    wait_logged(lambda: mount_log(cluster, mnt), "rpc.shut_out", "/client/guest is not signed")
    assert is_refused(), "it makes files again"
    began, record = time.monotonic(), cluster.mount_pids(mnt)
    log = pathlib.Path(record["log_file"])
    before = log.read_text().count("renewal_failed")
    os.kill(int(record["pid"]), signal.SIGKILL)
    wait_logged(log.read_text, "client.not_resumed")
    assert log.read_text().count("renewal_failed") - before < 10 * (time.monotonic() - began + 1), "the next process floods the log"
    # Servers and clients with certificates from the new CA can connect again.
    wait_for("the chunkservers", lambda: sum(s["alive"] for s in cluster.status()["servers"]) == 3)
    with open(os.path.join(cluster.mount(), "file"), "wb") as f:
        f.write(b"x" * (1 << 20))
        os.fsync(f.fileno())


def authenticated_data_is_encrypted(cluster):
    cluster.configure({"chunkserver": {"tls": {"data": '"authenticated"'}}})
    cluster.up()
    mnt = cluster.mount("mnt", "tls_data=authenticated")
    data = os.urandom(1 << 20)
    with open(os.path.join(mnt, "file"), "wb") as f:
        f.write(data)
        os.fsync(f.fileno())
    # Earlier versions offer unencrypted records first if they have this setting.
    server = cluster.programs()["chunkserver-1"]["address"]
    with greeted(cluster, server, os.path.join(cluster.dir, "tls", "client"), ("cairn-authenticated/1", "cairn/1")) as s:
        s.sendall(frame(HELLO, hello(1, 1)))
        assert read_frame(s)[0] == HELLO


def a_role_opens_its_methods_and_no_others(cluster):
    cluster.up()
    # Numbers as in common/proto/methods.h and master/service/raft_peers.h.
    for role, program, closed, open_ in (
            ("client", "master", (200, 201, 252, 254, 255, 256, 260, 261, 270, 271, 272, 280, 281, 282, 297), (5, 250, 253)),
            ("admin", "master", (200, 201, 270, 271, 272, 297), (5, 250, 253, 256, 260, 261)),
            ("chunkserver", "master", (1, 4, 5, 21, 250, 251, 252, 254, 255, 256, 260, 261, 270, 271, 272, 280), (200, 253)),
            ("master", "master", (200, 201), (5, 253, 254, 260, 271, 297)),
            ("client", "chunkserver-1", (150, 151, 152, 153, 154, 155, 160, 283, 284), (102,)),
            ("chunkserver", "chunkserver-1", (150, 151, 152, 153, 154, 155, 283, 284), (102, 103)),
            ("master", "chunkserver-1", (), (102, 155))):
        for method in closed:
            assert refused_to(cluster, role, program, method), f"a {role} may ask the {program} for {method}"
        for method in open_:
            assert not refused_to(cluster, role, program, method), f"a {role} may not ask the {program} for {method}"
    wait_logged(lambda: log_of(cluster, "master"), "rpc.role_refused")
    guest = issue(os.path.join(cluster.dir, "tls"), "client", "guest", os.path.join(cluster.folder, "guest"))
    only_looks = {"CAIRN_TLS_DIR": guest}
    address = cluster.masters()
    done = run([CAIRN, "status", "--master", address], check=False, env={**os.environ, **only_looks})
    assert done.returncode in (0, 3), done.stdout  # a busy machine may cause warnings
    export = [CAIRN, "metadata", "dump", "--master", address, os.path.join(cluster.folder, "dump")]
    refused(export, only_looks, "administrator's certificate", "cairn cluster issue")
    # 'cairn local up' replaces certificates that are missing.
    for end in (".crt", ".key"):
        os.unlink(os.path.join(cluster.dir, "tls", "admin" + end))
    refused(export, {}, "administrator's certificate")
    cluster.up()
    run(export)


def an_address_of_another_kind_is_named(cluster):
    http = f"127.0.0.1:{reserved_port()}"
    cluster.configure({"master": {"master": {"http": f'"{http}"'}}})
    cluster.up()
    chunkserver = cluster.programs()["chunkserver-1"]["address"]
    mnt = os.path.join(cluster.folder, "mnt")
    os.makedirs(mnt)
    known = {"CAIRN_TLS_DIR": os.path.join(cluster.dir, "tls")}
    for command in ([CAIRN, "mount", "ADDRESS", mnt], [CAIRN, "status", "--master", "ADDRESS"]):
        def at(address, command=command):
            return [address if word == "ADDRESS" else word for word in command]
        refused(at(chunkserver), known, "is a chunkserver: give a master's address")
        refused(at(http), known, "/metrics and /health")
        refused(at(http), {}, "/metrics and /health", "master.listen")
        refused(at(chunkserver), {}, "it accepts only TLS")
    # One master among the addresses is enough for a mount; the other address only causes a warning.
    both = chunkserver + "," + cluster.masters()
    done = run([CAIRN, "status", "--master", both], check=False, env={**os.environ, **known})
    assert done.returncode == 3 and "it is a chunkserver, not a master" in done.stdout, done.stdout


def answers(path, user):
    """Returns the number of bytes that a process of this user receives."""
    pid = os.fork()
    if pid == 0:
        got = 0
        try:
            os.setgid(user)
            os.setuid(user)
            with socket.socket(socket.AF_UNIX) as s:
                s.settimeout(PATIENCE)
                s.connect(path)
                s.sendall(b"GET /health HTTP/1.1\r\nHost: mount\r\n\r\n")
                got = min(len(s.recv(1000)), 100)
        except (BrokenPipeError, ConnectionResetError):
            pass
        except BaseException:
            got = 255
        os._exit(got)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    assert status <= 100, f"user {user} could not try"
    return status


def unix_sockets_are_for_their_user(cluster):
    cluster.up()
    mnt = cluster.mount()
    record = cluster.mount_pids(mnt)
    for folder in (cluster.folder, os.environ["CAIRN_RUN_DIR"]):
        os.chmod(folder, 0o755)
    os.chmod(record["socket"], 0o777)  # so that only the check of the user refuses the connection
    assert answers(record["socket"], 0) > 0
    assert answers(record["socket"], 65534) == 0
    with open(record["log_file"]) as f:
        wait_for("the log", lambda: any("transport.user_refused" in line for line in f))  # another thread writes it


def lets_in(cluster, address, certificate):
    try:
        greet(cluster, address, certificate)
        return True
    except (OSError, AssertionError):
        return False


@three_masters
def who_is_revoked_is_shut_out_at_once(cluster):
    cluster.up()
    mnt = cluster.mount()
    authority = os.path.join(cluster.dir, "tls")
    laptop = issue(authority, "client", "laptop", os.path.join(cluster.folder, "laptop"))
    theirs = cluster.mount("theirs", f"tls_dir={laptop},master_timeout=20")  # a call that meets the end of the session waits this long
    for folder in (mnt, theirs):
        with open(f"{folder}/{os.path.basename(folder)}", "wb") as f:
            f.write(os.urandom(1 << 20))
    run([CAIRN, "sync", theirs])
    done = run([CAIRN, "cluster", "revoke", "laptpo", "--master", cluster.masters()]).stdout
    assert "'laptpo'" in done and "check the spelling" in done, done
    done = run([CAIRN, "cluster", "revoke", "laptop", "--master", cluster.masters()]).stdout
    assert "disconnected 1 mounts" in done and "spelling" not in done, done
    assert len(cluster.status()["sessions"]) == 1
    assert "laptop" in run([CAIRN, "cluster", "revoked", "--master", cluster.masters()]).stdout

    def gives_errors():
        try:
            os.stat(f"{theirs}/new-{time.monotonic()}")
        except FileNotFoundError:
            return False
        except OSError:
            return True
        return False

    wait_for("their mount to give errors", gives_errors)
    refused([CAIRN, "status", "--master", cluster.masters()], {"CAIRN_TLS_DIR": laptop}, "client/laptop was revoked", "cairn cluster issue")
    mine = os.path.join(cluster.dir, "tls", "client")
    for name, program in cluster.programs().items():
        wait_for(f"{name} to refuse it", lambda address=program["address"]: not lets_in(cluster, address, f"{laptop}/client"))
        assert lets_in(cluster, program["address"], mine)
        wait_logged(lambda name=name: log_of(cluster, name), "is revoked")
    # Revocations survive a restart of the servers, and a new certificate works again.
    cluster.kill("chunkserver-2")
    cluster.start("chunkserver-2")
    address = cluster.programs()["chunkserver-2"]["address"]
    wait_for("it to be there", lambda: lets_in(cluster, address, mine))
    wait_for("it to hear of it", lambda: not lets_in(cluster, address, f"{laptop}/client"))
    run([CAIRN, "cluster", "issue", authority, "--role", "client", "--name", "laptop", "--out", laptop, "--force"])
    again = cluster.mount("again", f"tls_dir={laptop}")
    assert os.path.getsize(f"{again}/theirs") == 1 << 20

    # By the masters' clock, this certificate is newer than its revocation.
    ahead = {**os.environ, **CLOCK_AHEAD}
    early = f"{cluster.folder}/early"
    run([CAIRN, "cluster", "issue", authority, "--role", "client", "--name", "early", "--out", early], env=ahead)
    cluster.mount("early-mnt", f"tls_dir={early}")
    revoke = [CAIRN, "cluster", "revoke", "--master", cluster.masters()]
    run([*revoke, "early"])
    assert not lets_in(cluster, cluster.programs()[wait_for("a leader", cluster.leader)]["address"], f"{early}/client")
    assert "are not revoked" in run([*revoke, "switched-off"], env=ahead).stdout
    assert "matches no certificate" in run([*revoke, "one,two"], check=False).stdout


def four_writers_send_each_byte_once(cluster):
    """A mount must not take its own queue for a hung chain, and send to each replica. A rate limit makes the queue
    build up on fast machines too. sim_test.slow_link checks the exact bounds."""
    cluster.up()
    block, blocks, writers = os.urandom(1 << 20), 8, 4

    def write(path):
        with open(path, "wb", buffering=0) as f:
            for _ in range(blocks):
                f.write(block)
            os.fsync(f.fileno())

    def times_sent(name):
        mnt = cluster.mount(name)
        with concurrent.futures.ThreadPoolExecutor(writers) as threads:
            list(threads.map(write, [f"{mnt}/{name}-{i}" for i in range(writers)]))
        times = cluster.metrics(mnt)["cairn_rpc_client_sent_bytes_total"] / (writers * blocks * len(block))
        cluster.umount(mnt)
        print(f"        each byte was sent {times:.2f} times", flush=True)
        return times

    run(["tc", "qdisc", "add", "dev", "lo", "root", "tbf", "rate", "200mbit", "burst", "512k", "limit", "256m"])
    try:
        # On a busy machine a chain can really hang, and the mount is then right to send to each replica.
        assert any(1 <= times_sent(f"mnt{attempt}") <= 1.1 for attempt in range(5))
    finally:
        run(["tc", "qdisc", "del", "dev", "lo", "root"])


if __name__ == "__main__":
    in_own_network()  # for the rate limit on loopback
    main([a_local_cluster_speaks_tls_without_being_asked, a_chunkserver_with_a_foreign_certificate_is_refused_and_named,
          a_mount_without_a_good_certificate_fails_and_says_what_to_do, servers_do_not_listen_for_others_in_clear,
          a_new_certificate_needs_no_restart, renewed_certificates_disturb_nobody, whoever_is_shut_out_is_out, authenticated_data_is_encrypted,
          a_role_opens_its_methods_and_no_others, an_address_of_another_kind_is_named, unix_sockets_are_for_their_user,
          who_is_revoked_is_shut_out_at_once, four_writers_send_each_byte_once], tcp=True)
