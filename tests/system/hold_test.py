"""`cairn hold` keeps a mount while its container is replaced."""

import errno
import os
import signal
import socket
import unittest.mock

from local_cluster import CAIRN, PATIENCE, Cluster, main, run, three_masters, wait_for
from support.held_mounts import Node
from support.hosts import reserved_port
from support.restart_checks import error_of, get, keeps_what_is_open
from support.restarts import Mount
from support.tree_tools import write


@three_masters
def a_held_mount_survives_its_pods(cluster):
    with Node(cluster) as node:
        other = cluster.mount("other")
        pods = [node.pod()[0]]

        def replace(number):
            if number:
                pods[-1].send_signal(number)
                pods[-1].wait(PATIENCE)
            pods.append(node.pod()[0])
            assert pods[-2].wait(PATIENCE) == (-number if number == signal.SIGKILL else 0)

        def with_new_holder():
            node.holder.kill()
            node.holder.wait()
            node.hold()
            node.wait_until_held()
            replace(signal.SIGKILL)

        for count, way in enumerate((lambda: replace(None), lambda: replace(signal.SIGTERM), with_new_holder)):
            keeps_what_is_open(f"{node.path}/{count}", f"{other}/{count}", way)
        cluster.umount(node.path)
        assert pods[-1].wait(PATIENCE) == 0 and not os.path.ismount(node.path)


@three_masters
def a_pod_that_comes_too_late_reports_the_losses(cluster):
    with Node(cluster, settings={}) as node:
        servers, _ = node.prepare("local", "up", "--directory", cluster.dir)
        other = cluster.mount("other")
        pod, mount = node.pod()
        synced, unsynced = (os.open(f"{node.path}/{name}", os.O_RDWR | os.O_CREAT) for name in ("synced", "unsynced"))
        inode = os.fstat(unsynced).st_ino
        os.write(synced, b"safe")
        run([CAIRN, "sync", node.path])
        process = mount.process()
        for i in (1, 2, 3):  # so that the mount cannot write the data back before it is stopped
            cluster.kill(f"chunkserver-{i}")
        os.write(unsynced, b"lost")
        os.kill(process, signal.SIGSTOP)
        pod.kill()
        os.write(servers.stdin.fileno(), b"\n")
        assert servers.wait(PATIENCE) == 0
        os.stat(f"{other}/unsynced")  # ends the session
        _, mount = node.pod()
        assert [error_of(os.fsync, fd) for fd in (unsynced, unsynced, synced)] == [errno.EIO] * 3, "this job is fenced"
        assert [f"inode={inode} " in line for line in wait_for("the report", lambda: mount.events("client.writes_lost"))] == [True]
        assert (os.pread(synced, 10, 0), os.pread(unsynced, 10, 0)) == (b"safe", b"")
        for fd in (synced, unsynced):
            assert error_of(os.close, fd) == errno.EIO
        cluster.umount(node.path)


@three_masters
def signals_during_a_handover_lose_nothing(cluster):
    """Stopped chunkservers keep the process from syncing, so it hands over with unwritten data."""
    def stop_with_unwritten_data(mount, name, begin, meanwhile):
        servers = cluster.stopped = {cluster.pid(f"chunkserver-{i}") for i in (1, 2, 3)}
        fd = os.open(f"{mount.path}/{name}", os.O_WRONLY | os.O_CREAT)
        for pid in servers:
            os.kill(pid, signal.SIGSTOP)
        os.write(fd, b"accepted")
        begin()
        wait_for("the handover", lambda: mount.events("mount.handing_over"))
        meanwhile()
        wait_for("the next process", mount.pauses)
        for pid in servers:
            os.kill(pid, signal.SIGCONT)
        assert error_of(os.close, fd) in (0, errno.ENOTCONN, errno.ECONNABORTED)  # the mount waits only 3 s for open files
        wait_for("a clean end", lambda: "clean=true" in "".join(mount.events("mount.ended")))
        assert get(f"{other}/{name}") == b"accepted"

    with Node(cluster) as node:
        other, plain = cluster.mount("other"), Mount(cluster, "plain")
        remount, _ = node.prepare("remount", plain.path)
        stop_with_unwritten_data(plain, "remounted", lambda: os.write(remount.stdin.fileno(), b"\n"),
                                 lambda: os.kill(plain.watchdog, signal.SIGTERM))
        pod, held = node.pod()
        stop_with_unwritten_data(held, "held", pod.terminate, node.holder.kill)
        assert pod.wait(PATIENCE) == 0


def a_holder_does_not_wait_forever(cluster):
    with Node(cluster, "--timeout", "1") as node:
        pod, _ = node.pod()
        pod.kill()
        wait_for("errors", lambda: error_of(os.statvfs, node.path) in (errno.ENOTCONN, errno.ECONNABORTED))
        node.pod()
        assert os.listdir(node.path) == []
        cluster.umount(node.path)


@three_masters
def a_standby_serves_between_pods_that_stay(cluster):
    stay = ("--stay", f"{PATIENCE}s")
    with Node(cluster, "--standby", *stay, mount_options=("-omaster_timeout=1h", *stay)) as node:
        other = cluster.mount("other")
        pods = [node.pod()[0]]

        def kill_pod():
            pods[-1].kill()
            wait_for("the standby", lambda: b"mount.ready" in get(node.holder_log))

        def stop_hold_while_its_standby_serves():
            node.holder.terminate()
            pods.append(node.start("mount.ready", *node.pods.pop(0))[0])
            assert node.holder.wait(PATIENCE) == 0

        def stop_pod_before_the_next_hold():
            pods[-1].terminate()
            waiting, log = node.start("cairn hold", *node.pods.pop(0))
            node.hold()
            assert pods[-1].wait(PATIENCE) == 0
            wait_for("the next pod", lambda: b"mount.ready" in get(log))
            pods.append(waiting)

        def hand_over_and_take_back():
            newer, _ = node.pod()
            wait_for("the old pod to idle", lambda: b"--idle" in get(f"/proc/{pods[-1].pid}/cmdline"))
            newer.kill()
            wait_for("the old pod to return", lambda: cluster.mount_pids(node.path)["guardian_pid"] == str(pods[-1].pid))

        for count, way in enumerate((kill_pod, stop_hold_while_its_standby_serves, stop_pod_before_the_next_hold,
                                     hand_over_and_take_back)):
            keeps_what_is_open(f"{node.path}/{count}", f"{other}/{count}", way)
        cluster.umount(node.path)
        assert pods[-1].wait(PATIENCE) == 0


@three_masters
def a_failing_standby_leaves_the_mount_to_the_next_pod(cluster):
    with Node(cluster, "--standby") as node:
        other, (pod, _) = cluster.mount("other"), node.pod()
        node.holder.kill()
        with unittest.mock.patch.dict(os.environ, CAIRN_TLS="on"):  # without a certificate
            node.holders[0] = node.prepare("hold", f"{cluster.folder}/hold.sock", "--standby")
        node.hold()
        node.wait_until_held()

        def fail_then_succeed():
            pod.kill()
            wait_for("two failed standbys", lambda: get(node.holder_log).count(b"standby=true") > 2)
            assert b"mount.ready" not in get(node.holder_log)
            node.pod()

        keeps_what_is_open(f"{node.path}/d", f"{other}/d", fail_then_succeed)


@three_masters
def the_last_of_pod_and_hold_unmounts(cluster):
    with Node(cluster, "--standby", "--stay", "1", mount_options=("--stay", "1")) as node:
        other = cluster.mount("other")
        for name in ("hold first", "pod first"):
            pod, _ = node.pod()
            write(f"{node.path}/{name}")
            for process in (node.holder, pod) if name == "hold first" else (pod, node.holder):
                process.terminate()
                assert process.wait(PATIENCE) == 0
                if process is pod and name == "pod first":
                    wait_for("the standby", lambda: b"mount.ready" in get(node.holder_log))
            assert node.path.encode() + b" " not in get("/proc/self/mountinfo") and get(f"{other}/{name}") == b"data"
            node.hold()


def a_pod_of_another_cluster_does_not_take_over(cluster):
    with Node(cluster) as node:
        pod, _ = node.pod()
        write(f"{node.path}/old")
        with unittest.mock.patch.dict(os.environ):  # like a container, it has its own run directory
            other = Cluster(chunkservers=1)
            try:
                other.up()
                stranger, log = node.changed_pod(other.masters())
                wait_for("one pod to end", lambda: (pod.poll(), stranger.poll()) != (None, None))
                assert stranger.poll() == 1 and f"'umount -l {node.path}'".encode() in get(log)
                assert os.listdir(node.path) == ["old"]
                run(["umount", "-l", node.path])
                pod.wait(PATIENCE)
                _, log = node.changed_pod(other.masters())
                wait_for("the new mount", lambda: b"mount.ready" in get(log))
                assert os.listdir(node.path) == []
                cluster.umount(node.path)
            finally:
                other.clean()


def a_pod_with_another_host_name_keeps_the_claims(cluster):
    with Node(cluster, settings={"master": {"limits": {"session_grace": '"0"'}}}) as node:
        pod, _ = node.pod()
        run([CAIRN, "claim", "take", node.path])
        pod.kill()
        wait_for("the end of the session", lambda: b"master.session_expired" in get(f"{cluster.dir}/log/master.log"))
        node.changed_pod(cluster.masters(), "-ohost=renamed")
        wait_for("the next session", lambda: error_of(os.listdir, node.path) == 0)
        write(f"{node.path}/file")
        cluster.umount(node.path)


def each_pod_serves_the_metrics_on_the_same_port(cluster):
    def page(path):
        return run(["curl", "--silent", "--noproxy", "*", "--write-out", "%{http_code}", f"http://{address}{path}"], check=False).stdout

    port = reserved_port()
    address = f"127.0.0.1:{port}"
    refused = run([CAIRN, "mount", "--fake", address, cluster.folder], env={**os.environ, "CAIRN_MOUNT_HTTP": "9421"}, check=False)
    assert refused.returncode == 2 and "CAIRN_MOUNT_HTTP" in refused.stdout, refused
    with unittest.mock.patch.dict(os.environ, CAIRN_MOUNT_HTTP=address), Node(cluster) as node:
        with socket.create_server(("127.0.0.1", port)):
            _, mount = node.pod()
            wait_for("the warning", lambda: b"mount.no_http" in get(mount.log))
            write(f"{node.path}/file")
        wait_for("the metrics", lambda: "cairn_mount_restarts_total 0" in page("/metrics"))
        node.pod()
        wait_for("the next pod's metrics", lambda: "cairn_mount_restarts_total 1" in page("/metrics"))
        assert page("/health") == "ok\n200" and page("/sync").endswith("404")


if __name__ == "__main__":
    main([a_held_mount_survives_its_pods, a_pod_that_comes_too_late_reports_the_losses, signals_during_a_handover_lose_nothing,
          a_holder_does_not_wait_forever, a_standby_serves_between_pods_that_stay, a_failing_standby_leaves_the_mount_to_the_next_pod,
          the_last_of_pod_and_hold_unmounts, each_pod_serves_the_metrics_on_the_same_port, a_pod_of_another_cluster_does_not_take_over,
          a_pod_with_another_host_name_keeps_the_claims])
