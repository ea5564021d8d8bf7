"""The node plugin of cairn-csi hands claims over, offers those that no pod uses, and applies fsGroup."""

import concurrent.futures
import contextlib
import errno
import os
import signal
import subprocess
import threading
import time

from csi_client import ONE_NODE, ONE_POD, Client, Refused, capability
from csi_plugins import plugins
from local_cluster import main, run, wait_for
from support.tree_tools import as_user, cairn, cairn_json, fails, read, refused, write


def offered(controller):
    """{path in the cluster: whether its claim is offered}"""
    return {claim["path"].removeprefix(controller.mount): claim["offered"] for claim in cairn_json("claim", "list", controller.mount)["claims"]}


def content(volume):
    return f"/csi/{volume}/data"


def forget(*pods):
    """Removes the binds without a call of the kubelet."""
    for pod in pods:
        run(["umount", "-lc", pod])


def restart(plugin):
    plugin.kill()
    write(plugin.log, b"")
    plugin.start()


def wait_for_log(plugin, text):
    wait_for(f"'{text}' in the log", lambda: text.encode() in read(plugin.log))


def a_reinstalled_node_offers_its_volumes(cluster):
    """The plugin starts before the mount. The certificate may use only two directories."""
    cluster.tcp = True
    with plugins(cluster, 2) as (controller, a, b):
        volumes = [controller.create("v", mode=ONE_NODE).volume_id, "/old/data"]
        os.makedirs(f"{controller.mount}/old/data")
        cairn("sync", controller.mount)
        for path in ("/csi", "/old"):
            cairn("export", "add", path, "--client", "*", "--master", cluster.masters())
        cairn("export", "remove", "/", "--client", "*", "--master", cluster.masters())
        for i, volume in enumerate(volumes):
            write(a.publish(volume, f"pod{i}", ONE_NODE) + "/file")
        a.kill()
        forget(*a.binds())
        cluster.umount(a.mount)
        restart(a)
        wait_for_log(a, "Cairn is not available")
        assert offered(controller) == {content(volumes[0]): False, "/old/data": False}
        cluster.mount("a", "noadmin,host=node-a")
        wait_for("the offers", lambda: list(offered(controller).values()) == [True, True])
        with fails(errno.EROFS):
            write(f"{b.mount}/old/data/file")
        for i, volume in enumerate(volumes):
            pod = b.publish(volume, f"pod{i}", ONE_NODE)
            assert read(f"{pod}/file") == b"data"
            write(f"{pod}/new")


def static_volumes_at_the_top_are_offered(cluster):
    with plugins(cluster) as (controller, node):
        os.mkdir(f"{node.mount}/data")
        for volume in ("/data", "/"):
            forget(node.publish(volume, "pod", ONE_NODE))
            restart(node)
            wait_for(f"the offer of {volume}", lambda: list(offered(controller).values()) == [True])
            cairn("claim", "release", node.mount + volume)


def a_covered_bind_causes_a_warning(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        pod = node.publish(volume, "pod", ONE_NODE)
        run(["mount", "-t", "tmpfs", "cover", pod])
        try:
            restart(node)
            wait_for_log(node, "csi.claims_stuck")
            assert pod.encode() in read(node.log).partition(b"csi.claims_stuck")[2]
            assert offered(controller) == {content(volume): False}
        finally:
            run(["umount", pod])


def claims_in_use_are_kept(cluster):
    """The plugin works in the order of the paths, so the offer of the last one ends its pass."""
    with plugins(cluster, 2) as (controller, a, b):
        used, alias, shared, remote = (controller.create(name).volume_id for name in ("used", "alias", "shared", "remote"))
        pods = [a.publish(used, "used", ONE_NODE), a.publish(content(alias), "alias", ONE_NODE), a.publish(shared, "shared") + "/db"]
        os.mkdir(pods[2])
        cairn("claim", "take", pods[2])
        pods.append(b.publish(remote, "remote", ONE_NODE))
        os.makedirs(f"{a.mount}/other-cluster/default/v/data")
        os.setxattr(f"{a.mount}/other-cluster/default/v", "user.cairn.csi.request", b"{}")
        cairn("claim", "take", f"{a.mount}/other-cluster/default/v/data")
        os.mkdir(f"{a.mount}/z")
        a.publish("/z", "reader", ONE_NODE, readonly=True)
        a.kill()
        cairn("claim", "take", f"{a.mount}/z")
        cairn("remount", a.mount)
        a.start()
        wait_for("the offer", lambda: offered(controller)["/z"])
        assert [path for path, state in offered(controller).items() if state] == ["/z"] and len(offered(controller)) == 6
        for pod in pods:
            write(f"{pod}/file")


def a_replaced_mount_keeps_the_claims_of_its_pods(cluster):
    """The old mount is detached, and still serves a pod. The new one has the same name, but not its binds."""
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        pod = node.publish(volume, "pod", ONE_NODE)
        run(["umount", "-l", node.mount])
        container = os.environ | {"CAIRN_RUN_DIR": f"{cluster.folder}/second-run"}  # each container has its own
        cairn("mount", cluster.masters(), node.mount, "-o", "noadmin,host=node-a", env=container)
        try:
            restart(node)
            wait_for("an attempt", lambda: b"also named node-a:" in read(node.log) or b"csi.claim_offered" in read(node.log))
            assert offered(controller) == {content(volume): False}
            write(f"{pod}/file")
            forget(pod)
            wait_for("the offer", lambda: offered(controller)[content(volume)])
        finally:
            node.kill()
            cairn("umount", node.mount, env=container)


def a_claim_is_kept_until_its_volume_is_bound(cluster):
    """One plugin stops between taking the claim and binding, while its successor looks for unused claims."""
    with plugins(cluster) as (controller, node), concurrent.futures.ThreadPoolExecutor(1) as pool:
        volume = controller.create("v").volume_id
        os.mkdir(f"{node.mount}/z")
        old = node.process
        tracer = subprocess.Popen(["strace", "-f", f"-p{old.pid}", "-etrace=open_tree", "-einject=open_tree:signal=STOP"], stderr=subprocess.PIPE)
        try:
            assert b"attached" in tracer.stderr.readline()
            publishing = pool.submit(node.publish, volume, "pod", ONE_NODE)
            assert any(b"stopped by SIGSTOP" in line for line in tracer.stderr)
            cairn("claim", "take", f"{node.mount}/z")
            os.unlink(node.socket)
            write(node.log, b"")
            node.start()
            wait_for("an attempt", lambda: b"being published" in read(node.log) or b"csi.claim_offered" in read(node.log))
            old.send_signal(signal.SIGCONT)
            publishing.result()
            wait_for("the offer", lambda: offered(controller)["/z"])
            assert offered(controller) == {content(volume): False, "/z": True}
        finally:
            old.kill()
            old.wait()
            tracer.communicate()


def a_waiting_call_is_not_overtaken(cluster):
    """Two calls time out while the mount is stopped, and the kubelet gives their pods up."""
    def remove(pod):
        with contextlib.suppress(Refused):
            return node.NodeUnpublishVolume(volume_id=volume, path=f"{node.pods}/{pod}")

    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        mount, impatient = int(cluster.mount_pids(node.mount)["pid"]), Client(node.socket, timeout=1)
        cluster.stopped.add(mount)
        os.kill(mount, signal.SIGSTOP)
        for pod in ("first", "second"):
            with contextlib.suppress(Refused):
                impatient.NodePublishVolume(volume_id=volume, staging_target_path="/staging", volume_capability=capability(ONE_NODE),
                                            target_path=f"{node.pods}/{pod}")
        threading.Timer(1, os.kill, (mount, signal.SIGCONT)).start()
        for pod in ("second", "first"):
            wait_for("the pod's end", lambda pod=pod: remove(pod))
        node.NodeUnstageVolume(volume_id=volume, path="/staging")
        assert node.binds() == []


def assert_refused(text, call, *arguments):
    try:
        call(*arguments)
    except Refused as error:
        assert text in error.details, error
    else:
        raise AssertionError(f"not refused: {arguments}")


def a_volume_changes_hands_safely(cluster):
    with plugins(cluster, 2) as (controller, a, b):
        volume = controller.create("v", mode=ONE_NODE).volume_id
        os.makedirs(f"{controller.mount}/top/static/inner")
        for each in (volume, "/top/static"):
            a_replaced_pod_never_writes_again(a, b, each)
        cairn("claim", "release", "--force", f"{controller.mount}/top/static")
        other_handles_leave_a_writer_alone(a, b)
        unsynced_data_keeps_the_claim(a, volume)
        for node in (b, a):  # the volume has become ReadWriteMany
            write(node.publish(volume, "many", context={"writers": "node"}) + "/file")
        shared = content(controller.create("shared").volume_id)
        a.unpublish(shared, a.publish(shared, "restore", ONE_NODE))
        write(f"{b.mount}{shared}/file")


def a_replaced_pod_never_writes_again(a, b, volume):
    old = a.publish(volume, "old", ONE_NODE)
    cairn("claim", "offer", old)  # as if the node were cut off
    b.unpublish(volume, b.publish(volume, "new", ONE_NODE))
    path = volume if volume.startswith("/") else content(volume)
    b.unpublish(path, b.publish(path, "backup", readonly=True))
    for pod in ("old", "next"):
        assert_refused(old, a.publish, volume, pod, ONE_NODE)
    with fails(errno.EROFS):
        write(f"{old}/file")
    a.unpublish(volume, old, unstage=False)
    a.unpublish(volume, a.publish(volume, "next", ONE_NODE))


def other_handles_leave_a_writer_alone(a, b):
    pod = a.publish("/top/static", "writer", ONE_NODE)
    a.unpublish("/top/static/", a.publish("/top/static/", "reader", readonly=True))
    for text, handles in (("only one node", ["/top/static"]), ("nested", ["/top", "/top/static/inner"]),
                          ("contains other volumes", ["/", "/csi/.", "/csi/default/"])):
        for handle in handles:
            assert_refused(text, b.publish, handle, "other", ONE_NODE)
    write(f"{pod}/inner/file")
    a.unpublish("/top/static", pod)
    write(f"{b.mount}/top/static/file")


def unsynced_data_keeps_the_claim(a, volume):
    """The second ioctl of the call is the sync."""
    pod = a.publish(volume, "job", ONE_NODE)
    a.unpublish(volume, pod, unstage=False)
    tracer = subprocess.Popen(["strace", "-f", "-o/dev/null", f"-p{a.process.pid}", "-etrace=ioctl", "-einject=ioctl:error=EIO:when=2"],
                              stderr=subprocess.PIPE)
    try:
        assert b"attached" in tracer.stderr.readline()
        assert_refused("until its data is durable", a.unpublish, volume, pod)
    finally:
        tracer.terminate()
        tracer.communicate()
    a.unpublish(volume, pod)


def nested_directories_fail_over_together(cluster):
    with plugins(cluster, 2) as (controller, a, b):
        os.makedirs(f"{controller.mount}/app/db")
        outer, inner = a.publish("/app", "outer", ONE_NODE), a.publish("/app/db", "inner", ONE_NODE)
        for pod in (outer, inner):
            assert_refused("nested", b.publish, "/app", "outer", ONE_NODE)
            write(f"{inner}/file")
            cairn("claim", "offer", pod)  # as if the node were cut off
        for volume in ("/app/db", "/app"):
            pod = b.publish(volume, "new", ONE_NODE)
            write(f"{pod}/file")
            b.unpublish(volume, pod)
        a.unpublish("/app", outer)
        assert_refused(inner, a.publish, "/app", "next", ONE_NODE)
        with fails(errno.EROFS):
            write(f"{inner}/file")
        a.unpublish("/app/db", inner)
        write(a.publish("/app", "next", ONE_NODE) + "/db/file")


def a_running_plugin_looks_again(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        pod = node.publish(volume, "pod", ONE_NODE)
        time.sleep(65)
        assert offered(controller) == {content(volume): False}
        forget(pod)
        wait_for("the offer", lambda: offered(controller)[content(volume)])


def the_controller_restores_from_the_trash_of_a_claimed_volume(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v", trashTime="1h").volume_id
        pod, data = node.publish(volume, "pod", ONE_NODE), controller.mount + content(volume)
        os.makedirs(f"{pod}/kept/gone")
        write(f"{pod}/kept/gone/file", uid=1000)
        run(["rm", "-r", f"{pod}/kept/gone"])
        cairn("sync", pod)
        refused(f"stop its programs, run 'cairn claim take {data}'", "trash", "restore", f"{data}/kept/gone")
        refused("has claimed it", "claim", "take", data)
        node.unpublish(volume, pod)
        for command in ("restore", "empty"):
            refused(f"{data}: run 'cairn claim take {data}'", "trash", command, f"{controller.mount}/csi/default")
        cairn("claim", "take", data)
        cairn("trash", "restore", f"{data}/kept/gone")
        cairn("claim", "offer", data)
        assert read(node.publish(volume, "pod", ONE_NODE) + "/kept/gone/file") == b"data"


def assert_umask_applies(directory, group):
    as_user(1000, "sh", "-ec", "umask 077; mkdir private; echo secret > key", groups=[group], cwd=directory)
    made = [os.stat(f"{directory}/{name}") for name in ("private", "key")]
    assert [(status.st_mode & 0o7777, status.st_gid) for status in made] == [(0o2700, group), (0o600, group)]


def default_acls(top):
    return sorted(path[len(top):] for path, _, _ in os.walk(top) if "system.posix_acl_default" in os.listxattr(path))


def set_acl_of_0_4_0(*directories):
    run(["setfacl", "-d", "-m", "u::rwx,g::rwx,o::rx", *directories])


def a_group_leaves_the_umask_alone(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("new").volume_id
        pod = node.publish(volume, "first", volume_mount_group="500")
        assert_umask_applies(pod, 500)
        set_acl_of_0_4_0(f"{pod}/private")  # the user's own
        for name, again in (("second", volume), ("clone", controller.create("clone", volume=volume).volume_id)):
            assert default_acls(node.publish(again, name, volume_mount_group="500")) == ["/private"]


def only_a_new_pod_restores_the_group(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        pod = node.publish(volume, "first", ONE_POD, volume_mount_group="500")
        os.chown(pod, 0, 0)  # like `cp -a SOURCE/. VOLUME`
        node.unpublish(volume, pod)
        pod = node.publish(volume, "second", ONE_POD, volume_mount_group="500")
        assert os.stat(pod).st_gid == 500
        os.chown(pod, 0, 0)
        run(["mount", "--bind", "--mkdir", pod, f"{node.pods}/subpath"])
        node.publish(volume, "second", ONE_POD, volume_mount_group="500")  # as after a restart of the kubelet
        assert os.stat(pod).st_gid == 0


def a_failed_change_of_the_group_keeps_the_acls_of_users(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        data = controller.mount + content(volume)
        set_acl_of_0_4_0(data)  # the user's own, before the volume has a group
        pod = node.publish(volume, "first", volume_mount_group="500")
        os.makedirs(f"{pod}/busy/below")
        cairn("claim", "take", f"{data}/busy")
        try:
            node.publish(volume, "second", volume_mount_group="600")
        except Refused:
            cairn("claim", "release", f"{data}/busy")
        else:
            raise AssertionError("the group has changed in a claimed directory")
        assert default_acls(node.publish(volume, "second", volume_mount_group="600")) == ["", "/busy", "/busy/below"]
        node.publish(volume, "first", volume_mount_group="500")  # as after a restart of the kubelet
        assert default_acls(node.publish(volume, "third", volume_mount_group="500")) == ["", "/busy", "/busy/below"]


def an_interrupted_change_by_0_4_0_loses_its_acls(cluster):
    """0.4.0 leaves no record of the group if it was the first one, and otherwise an empty record."""
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        data = controller.mount + content(volume)
        os.mkdir(f"{data}/a")
        os.chmod(data, 0o2777)
        set_acl_of_0_4_0(data, f"{data}/a")
        assert default_acls(node.publish(volume, "first", volume_mount_group="500")) == []
        os.setxattr(os.path.dirname(data), "user.cairn.csi.group", b"")
        set_acl_of_0_4_0(data, f"{data}/a")
        assert default_acls(node.publish(volume, "second", volume_mount_group="600")) == []


def the_acls_of_0_4_0_are_removed_once(cluster):
    with plugins(cluster) as (controller, node):
        for name, group in (("same", "500"), ("other", "600"), ("none", "")):
            volume = controller.create(name).volume_id
            data = controller.mount + content(volume)
            directories = [data, *(f"{data}/{below}" for below in ("a", "a/b", "named", "closed"))]
            for directory in directories:
                os.makedirs(directory, exist_ok=True)
                os.chown(directory, 0, 500)
                os.chmod(directory, 0o2777)
            set_acl_of_0_4_0(*directories)
            run(["setfacl", "-d", "-m", "u:7:r", f"{data}/named"])
            run(["setfacl", "-d", "-m", "o::-", f"{data}/closed"])
            os.setxattr(os.path.dirname(data), "user.cairn.csi.group", b"500")
            if name == "same":  # a directory that cannot be changed yet
                cairn("claim", "take", f"{data}/a")
                assert "/a" in default_acls(node.publish(volume, "early", volume_mount_group=group))
                wait_for_log(node, "csi.acls_kept")
                cairn("claim", "release", f"{data}/a")
                assert "/a" in default_acls(node.publish(volume, "early", volume_mount_group=group)), "a repeated call has walked again"
            pod = node.publish(volume, name, volume_mount_group=group)
            assert default_acls(pod) == ["/closed", "/named"]
            assert_umask_applies(f"{pod}/a/b", int(group or 500))
            set_acl_of_0_4_0(pod)  # the user's own
            assert "" in default_acls(node.publish(volume, f"{name}-again", volume_mount_group=group))


if __name__ == "__main__":
    main([a_reinstalled_node_offers_its_volumes, claims_in_use_are_kept, a_replaced_mount_keeps_the_claims_of_its_pods,
          a_claim_is_kept_until_its_volume_is_bound, the_controller_restores_from_the_trash_of_a_claimed_volume,
          static_volumes_at_the_top_are_offered, a_group_leaves_the_umask_alone, a_failed_change_of_the_group_keeps_the_acls_of_users,
          an_interrupted_change_by_0_4_0_loses_its_acls, the_acls_of_0_4_0_are_removed_once, a_volume_changes_hands_safely,
          only_a_new_pod_restores_the_group, a_waiting_call_is_not_overtaken, nested_directories_fail_over_together],
         only_by_name=[a_running_plugin_looks_again, a_covered_bind_causes_a_warning], masters=3)
