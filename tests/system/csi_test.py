"""Every method of cairn-csi through a gRPC client: its effect, repeated calls, wrong arguments and the status codes of
the CSI specification. tests/kubernetes has the checks with real kubelets."""

import concurrent.futures
import contextlib
import errno
import functools
import os
import re
import signal
import stat
import subprocess
import time
import urllib.request

from csi_client import ALL_NODES, ONE_NODE, ONE_POD, READERS, Client, Refused, capability
from csi_plugins import Plugin, plugins
from local_cluster import BIN, CAIRN, PATIENCE, STEADY, main, run, wait_for
from support.hosts import reserved_port
from support.tree_tools import assert_consistent, assert_tree, cairn, cairn_json, describe, fails, make_varied_tree, read, refused, repeating, write

MIB = 1 << 20
SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


@contextlib.contextmanager
def answers(code, text=""):
    try:
        yield
    except Refused as error:
        assert error.code == code and text in error.details, error
    else:
        raise AssertionError(f"no {code}")


def size_of(path):
    space = os.statvfs(path)
    return space.f_blocks * space.f_frsize


def leftovers(controller):
    """Everything in the directories of namespaces, and in the index of snapshots."""
    top = f"{controller.mount}/csi"
    return sorted(f"{name}/{entry}" for name in os.listdir(top) for entry in os.listdir(f"{top}/{name}"))


def wait_for_leftovers(controller, expected=()):
    wait_for("the reaper", lambda: leftovers(controller) == sorted(expected))


def describes_itself(cluster):
    with plugins(cluster) as (controller, node):
        for plugin in (controller, node):
            info = plugin.GetPluginInfo()
            assert info.name == "cairn.csi" and info.vendor_version in run([CAIRN, "--version"]).stdout
            assert len(plugin.GetPluginCapabilities().capabilities) == 2 and plugin.Probe().ready.value
        assert {able.rpc.type for able in controller.ControllerGetCapabilities().capabilities} == {1, 5, 6, 7, 9, 13}
        assert {able.rpc.type for able in node.NodeGetCapabilities().capabilities} == {1, 2, 4, 5, 6}
        assert node.NodeGetInfo().node_id == "node-a"
        assert stat.S_IMODE(os.stat(node.socket).st_mode) & 0o077 == 0
        kubelet = Client(f"{cluster.folder}/a-reg.sock")
        info = kubelet.GetInfo()
        assert (info.type, info.name, info.endpoint) == ("CSIPlugin", "cairn.csi", node.socket)
        kubelet.NotifyRegistrationStatus(plugin_registered=False, error="no such node")
        assert b"no such node" in read(node.log)
        for method in ("ControllerPublishVolume", "ControllerUnpublishVolume", "ListVolumes", "GetCapacity",
                       "ControllerGetVolume", "ControllerModifyVolume"):
            with answers("UNIMPLEMENTED"):
                controller.call(f"/csi.v1.Controller/{method}", b"")
        for method in ("Node/NodeExpandVolume", "Controller/CreateVolume"):
            with answers("UNIMPLEMENTED"):
                node.call(f"/csi.v1.{method}", b"")
        with answers("INTERNAL"):
            controller.call("/csi.v1.Controller/CreateVolume", b"\xff" * 9)
        node.process.terminate()
        assert node.process.wait() == 0 and not os.path.exists(kubelet.socket)
        start = [f"{BIN}/cairn-csi", "--mount", node.mount, "--socket"]
        assert run([*start, node.socket], check=False).returncode == 2
        assert run([*start, node.socket, "--controller", "--directory", "../x"], check=False).returncode == 2
        assert "cannot listen" in run([*start, "/no/such/socket", "--controller"], check=False).stdout
        refuses_wrong_arguments(controller, node)


def refuses_wrong_arguments(controller, node):
    node.start()
    good = {"name": "v", "volume_capabilities": [capability()]}
    for wrong in ({"name": ""}, {"name": "n" * 5000}, {"volume_capabilities": []},
                  {"volume_capabilities": [{"block": {}, "access_mode": {"mode": ONE_NODE}}]},
                  {"volume_capabilities": [capability("UNKNOWN")]}, {"volume_capabilities": [capability(fs_type="ext4")]},
                  {"volume_capabilities": [capability(mount_flags=["noatime"])]},
                  {"capacity_range": {"required_bytes": -1}}, {"capacity_range": {"required_bytes": 2, "limit_bytes": 1}},
                  {"parameters": {"gaol": "2"}}, {"parameters": {"goal": "0"}}, {"parameters": {"goal": "2@nowhere"}},
                  {"parameters": {"maxFiles": "many"}}, {"parameters": {"trashTime": "soon"}},
                  {"parameters": {"bytesPerSecond": "100"}}, {"parameters": {"changesPerSecond": "-1"}},
                  {"mutable_parameters": {"a": "b"}}, {"volume_content_source": {}},
                  {"volume_content_source": {"volume": {"id": "/static"}}}):
        with answers("INVALID_ARGUMENT"):
            controller.CreateVolume(**good | wrong)
    volume = controller.CreateVolume(**good).volume.volume_id
    use = {"volume_id": volume, "staging_target_path": "/staging", "volume_capability": capability()}
    publish = use | {"target_path": f"{node.pods}/p"}
    at_path = {"volume_id": volume, "path": f"{node.pods}/p"}
    for method, complete in ((controller.DeleteVolume, {"id": "x"}), (controller.DeleteSnapshot, {"id": "x"}),
                             (controller.ValidateVolumeCapabilities, {"volume_id": volume, "volume_capabilities": [capability()]}),
                             (controller.ControllerExpandVolume, {"volume_id": volume, "capacity_range": {"required_bytes": 1}}),
                             (controller.CreateSnapshot, {"name": "s", "source_volume_id": volume}),
                             (node.NodeStageVolume, use), (node.NodeUnstageVolume, at_path),
                             (node.NodeUnpublishVolume, at_path), (node.NodeGetVolumeStats, at_path)):
        for missing in complete:
            with answers("INVALID_ARGUMENT"):
                method(**complete | {missing: None})
    for wrong in ({"volume_id": None}, {"target_path": None}, {"target_path": "relative"}, {"volume_capability": None},
                  {"volume_capability": capability(volume_mount_group="staff")}, {"volume_id": "/csi/../csi"}):
        with answers("INVALID_ARGUMENT"):
            node.NodePublishVolume(**publish | wrong)
    with answers("FAILED_PRECONDITION"):
        node.NodePublishVolume(**publish | {"staging_target_path": None})

    os.mkdir(f"{controller.mount}/csi/default/bare")
    os.symlink("csi", f"{controller.mount}/link")
    for unknown in ("x", "default/x", "default/bare", "default/v/data", "../csi", "default/..", "x" * 1000, "/no", "/link"):
        for method, fields in ((node.NodePublishVolume, publish), (node.NodeStageVolume, use),
                               (controller.ValidateVolumeCapabilities, {"volume_capabilities": [capability()]})):
            with answers("NOT_FOUND"):
                method(**fields | {"volume_id": unknown})
        controller.DeleteVolume(id=unknown)
        controller.DeleteSnapshot(id=unknown)
        node.unpublish(unknown, f"{node.pods}/p")
    for call in (lambda: controller.create("c", snapshot="x"), lambda: controller.create("c", volume="default/x"),
                 lambda: controller.CreateSnapshot(name="s", source_volume_id="default/x"),
                 lambda: controller.ControllerExpandVolume(volume_id="default/x", capacity_range={"required_bytes": 1}),
                 lambda: node.NodeGetVolumeStats(**at_path)):
        with answers("NOT_FOUND"):
            call()
    with answers("ABORTED"):
        controller.ListSnapshots(starting_token="7")
    with answers("INVALID_ARGUMENT"):
        controller.CreateSnapshot(name="s", source_volume_id=volume, parameters={"a": "b"})
    assert controller.ValidateVolumeCapabilities(volume_id=volume, volume_capabilities=[capability()]).HasField("confirmed")
    refusal = controller.ValidateVolumeCapabilities(volume_id=volume, volume_capabilities=[{"block": {}}])
    assert not refusal.HasField("confirmed") and "block" in refusal.message
    wait_for_leftovers(controller, ["default/bare", volume])
    assert os.listdir(node.pods) == []


def volumes_have_their_sizes_and_settings(cluster):
    with plugins(cluster) as (controller, node):
        parameters = {"goal": "2", "maxFiles": "1k", "trashTime": "1h", "csi.storage.k8s.io/pvc/namespace": "team"}
        first, again = (controller.create("pvc-1", 8 * MIB, **parameters) for _ in range(2))
        assert first == again and (first.volume_id, first.capacity_bytes) == ("team/pvc-1", 8 * MIB)
        volume = first.volume_id
        for size, other in ((9 * MIB, parameters), (8 * MIB, parameters | {"goal": "3"})):
            with answers("ALREADY_EXISTS"):
                controller.create("pvc-1", size, **other)
        strange = controller.create("../\N{SNOWMAN}" * 20)
        assert strange.capacity_bytes == 1 << 30 and len(strange.volume_id) <= 128

        pod, _ = (node.publish(volume, "pod", mount_flags=["noexec"]) for _ in range(2))
        assert node.binds() == [pod] and size_of(pod) == 8 * MIB and os.listdir(pod) == []
        flags = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC
        assert os.statvfs(pod).f_flag & flags == flags
        for other in ({"volume": volume, "readonly": True}, {"volume": strange.volume_id}):
            with answers("ALREADY_EXISTS"):
                node.publish(pod="pod", **other)
        write(f"{pod}/full", bytes(8 * MIB))
        with fails(errno.EDQUOT):
            write(f"{pod}/more")
        for size in (12 * MIB, 12 * MIB, MIB):
            grown = controller.ControllerExpandVolume(volume_id=volume, capacity_range={"required_bytes": size})
            assert (grown.capacity_bytes, grown.node_expansion_required) == (12 * MIB, False)
        with answers("OUT_OF_RANGE"):
            controller.ControllerExpandVolume(volume_id=volume, capacity_range={"limit_bytes": MIB})
        write(f"{pod}/more", bytes(MIB))
        cairn("sync", "--tree", pod)
        stats = node.NodeGetVolumeStats(volume_id=volume, path=pod)
        assert [(usage.total, usage.used) for usage in stats.usage] == [(12 * MIB, 9 * MIB), (1000, 4)], stats
        assert not stats.volume_condition.abnormal
        assert cairn_json("goal", "get", f"{node.mount}/csi/{volume}/data/more")["goal"] == 2

        # Root in a pod has its trash, and nothing else.
        os.unlink(f"{pod}/more")
        cairn("trash", "restore", f"{pod}/more")
        for words in (("quota", "set", pod, "--user", "0", "--bytes", "1T"), ("trash", "set", pod, "9d"),
                      ("snapshot", "create", pod), ("quota", "remove", f"{node.mount}/csi/{volume}")):
            refused("noadmin", *words)
        with fails(errno.EROFS):
            write(node.publish(volume, "reader", READERS) + "/x")

        os.unlink(f"{pod}/full")
        for path in node.binds() * 2:
            node.unpublish(volume, path)
        assert os.listdir(node.pods) == []
        for gone in (volume, volume, strange.volume_id):
            controller.DeleteVolume(id=gone)
        wait_for_leftovers(controller)
        wait_for("all chunks to go", lambda: cluster.status()["chunks"]["total"] == 0)
        assert_consistent(cluster)


def only_the_first_volume_freezes_the_mounts(cluster):
    port = reserved_port()
    cluster.configure({"master": {"master": {"http": f'"127.0.0.1:{port}"'}, **STEADY}, "master-2": STEADY, "master-3": STEADY})

    def freezes():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE) as answer:
            return int(re.search(r"(?m)^cairn_master_freeze_seconds_count (\d+)", answer.read().decode())[1])

    with plugins(cluster) as (controller, node), concurrent.futures.ThreadPoolExecutor(50) as pool:
        busy, *_ = pool.map(lambda number: controller.create(f"first-{number}", MIB).volume_id, range(4))
        assert freezes() == 1
        controller.CreateSnapshot(name="s", source_volume_id=busy)
        before = freezes()

        def create(number):
            """Calls with the same source take turns. Like Kubernetes, this repeats a call that has waited too long."""
            source = {"snapshot": "s"} if number % 10 == 0 else {}
            deadline = time.monotonic() + PATIENCE
            while True:
                try:
                    return controller.create(f"v-{number}", MIB, trashTime="1h", **source).volume_id
                except Refused as refusal:
                    if not source or refusal.code != "ABORTED" or time.monotonic() > deadline:
                        raise

        def live(number):
            volume = create(number)
            controller.ControllerExpandVolume(volume_id=volume, capacity_range={"required_bytes": 2 * MIB})
            assert size_of(f"{controller.mount}/csi/{volume}") == 2 * MIB
            controller.DeleteVolume(id=volume)

        with open(node.publish(busy, "pod") + "/file", "wb", buffering=0) as file:
            for call in concurrent.futures.as_completed([pool.submit(live, number) for number in range(50)]):
                call.result()
                file.write(bytes(1000))
            wait_for_leftovers(controller, ["_snapshots/s", *(f"default/first-{number}" for number in range(4))])
            assert freezes() == before and file.write(bytes(MIB - 50_000)) == MIB - 50_000
            with fails(errno.EDQUOT):
                file.write(b"x")

        cairn("trash", "limit", f"{controller.mount}/csi", "1h")
        with answers("FAILED_PRECONDITION", "trashTime"):
            controller.create("long", trashTime="2h")
        pod = node.publish(controller.create("short", MIB, trashTime="1h", maxFiles="1k").volume_id, "short")
        assert (size_of(pod), os.statvfs(pod).f_files) == (MIB, 1000)
        write(f"{pod}/file")
        os.unlink(f"{pod}/file")
        cairn("trash", "restore", f"{pod}/file")


def a_class_gives_its_volumes_lists_of_changes(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("listed", 8 * MIB, changes="2d").volume_id
        pod = node.publish(volume, "pod")
        watch = functools.partial(cairn, "watch", pod, "--position-file", f"{cluster.folder}/position", "--once")
        assert watch() == ""
        write(f"{pod}/file")
        cairn("sync", pod)
        assert " created file " in watch()
        refused("noadmin", "changes", "off", f"{node.mount}/csi/{volume}")
        node.unpublish(volume, pod)


def a_class_can_require_a_hard_mount(cluster):
    with plugins(cluster) as (controller, hard):
        with answers("INVALID_ARGUMENT", "hard"):
            controller.create("patient", hard="yes")
        volume = controller.create("patient", hard="true")
        soft = Plugin(cluster, "soft", "noadmin,soft", "--node", "node-soft")
        try:
            with answers("FAILED_PRECONDITION", "mount.hard"):
                soft.publish(volume.volume_id, "pod", context=dict(volume.volume_context))
        finally:
            soft.kill()
        hard.unpublish(volume.volume_id, hard.publish(volume.volume_id, "pod", context=dict(volume.volume_context)))


def a_class_limits_the_rates_of_its_volumes(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("slow", 8 * MIB, bytesPerSecond="100Mi", changesPerSecond="5").volume_id
        pod = node.publish(volume, "pod")
        limit, = cairn_json("rate", "get", pod)
        assert limit == {"kind": "tree", "path": f"/csi/{volume}", "bytes_per_second": 100 * MIB, "changes_per_second": 5}
        refused("noadmin", "rate", "set", pod, "--changes-per-second", "none")
        with repeating(lambda: os.chmod(pod, 0o777)):
            wait_for("a wait", lambda: "rate_limit" in cairn("trace", node.mount, "--past", "--json"))
        controller.DeleteVolume(id=volume)
        wait_for_leftovers(controller)
        wait_for("the condition", lambda: "was removed" in node.NodeGetVolumeStats(volume_id=volume, path=pod).volume_condition.message)
        node.unpublish(volume, pod)
        assert_consistent(cluster)


def snapshots_and_clones_outlast_their_source(cluster):
    """The certificate of the nodes may use only the directory of the volumes."""
    cluster.tcp = True
    with plugins(cluster) as (controller, node):
        os.mkdir(f"{controller.mount}/csi")
        cairn("sync", controller.mount)
        cairn("export", "add", "/csi", "--client", "*", "--master", cluster.masters())
        cairn("export", "remove", "/", "--client", "*", "--master", cluster.masters())
        volume, other = (controller.create(name, 256 * MIB).volume_id for name in ("v", "other"))
        pod = node.publish(volume, "pod", ONE_NODE)
        make_varied_tree(f"{pod}/tree")
        os.mkdir(f"{pod}/.snapshots")
        expected = describe(f"{pod}/tree")
        first, again = (controller.CreateSnapshot(name="s", source_volume_id=volume).snapshot for _ in range(2))
        assert first == again and first.ready_to_use and first.size_bytes == 256 * MIB
        assert abs(first.creation_time.seconds - time.time()) < 3600
        with answers("ALREADY_EXISTS"):
            controller.CreateSnapshot(name="s", source_volume_id=other)
        second = controller.CreateSnapshot(name="t", source_volume_id=other).snapshot

        def listed(**fields):
            page = controller.ListSnapshots(**fields)
            return [entry.snapshot for entry in page.entries], page.next_token

        assert listed() == ([first, second], "") and listed(snapshot_id="x") == ([], "")
        assert listed(source_volume_id=other) == listed(snapshot_id="t") == ([second], "")
        page, token = listed(max_entries=1)
        assert page == [first] and listed(max_entries=1, starting_token=token) == ([second], "")

        for source in ({"snapshot": "s"}, {"volume": volume}):
            with answers("OUT_OF_RANGE"):
                controller.create("small", MIB, **source)
        clone = controller.create("clone", volume=volume)
        assert clone.capacity_bytes == 256 * MIB and clone.content_source.volume.id == volume
        write(f"{pod}/tree/later")
        node.unpublish(volume, pod)
        controller.DeleteVolume(id=volume)
        wait_for("the deleted volume to be empty", lambda: [
            name for name in leftovers(controller) if "_deleted" in name and not os.listdir(f"{controller.mount}/csi/{name}")])
        assert controller.create("v").volume_id == volume and listed(snapshot_id="s") == ([first], "")
        restored, again = (controller.create("restored", 512 * MIB, snapshot="s") for _ in range(2))
        assert restored == again
        for name in ("s", "s", "t"):
            controller.DeleteSnapshot(id=name)
        assert listed() == ([], "") and controller.create("restored", 512 * MIB, snapshot="s") == restored
        for copy in (clone, restored):
            pod = node.publish(copy.volume_id, "copy", ONE_NODE)
            assert_tree(f"{pod}/tree", expected)
            assert size_of(pod) == copy.capacity_bytes
            write(f"{pod}/own")
            node.unpublish(copy.volume_id, pod)
        clones = [clone.volume_id]
        for name, goal, expected in (("coded", "4+2", [3, "4+2"]), ("fewer", "2", [2, None])):
            clones.append(controller.create(name, volume=clones[-1], goal=goal).volume_id)
            found = cairn_json("goal", "get", f"{node.mount}/csi/{clones[-1]}/data/own")
            assert [found["goal"], found["cold_goal"]] == expected, found
        foreign = ["default/_deleted-1", "default/_new-design"]
        for name in foreign:
            os.mkdir(f"{controller.mount}/csi/{name}")
        for name in (*clones, restored.volume_id, volume, other):
            controller.DeleteVolume(id=name)
        wait_for_leftovers(controller, foreign)
        assert_consistent(cluster)


def snapshots_return_with_a_volume_that_was_moved_aside(cluster):
    """The reaper works in the order of the names, so the last entry ends its pass."""
    with plugins(cluster, 0) as (controller,):
        top = f"{controller.mount}/csi"
        for name in ("moved", "never-taken"):
            controller.CreateSnapshot(name=name, source_volume_id=controller.create(name).volume_id)
            os.utime(f"{top}/_snapshots/{name}", (0, 0), follow_symlinks=False)
        controller.kill()
        cairn("snapshot", "delete", f"{top}/default/never-taken", "never-taken")
        os.rename(f"{top}/default/moved", f"{top}/default/aside")
        controller.start()
        wait_for("the reaper", lambda: "_snapshots/never-taken" not in leftovers(controller))
        os.rename(f"{top}/default/aside", f"{top}/default/moved")
        controller.create("restored", snapshot="moved")


def a_locked_snapshot_stays_after_its_deletion(cluster):
    with plugins(cluster, 0) as (controller,):
        volume = controller.create("v").volume_id
        with answers("INVALID_ARGUMENT", "lock"):
            controller.CreateSnapshot(name="s", source_volume_id=volume, parameters={"lock": "soon"})
        controller.CreateSnapshot(name="s", source_volume_id=volume, parameters={"lock": "1d"})
        controller.DeleteSnapshot(id="s")
        assert not controller.ListSnapshots().entries
        wait_for_leftovers(controller, ["_snapshots/_deleted-s", volume])
        cairn("snapshot", "unlock", f"{controller.mount}/csi/{volume}/.snapshots/s")
        controller.kill()
        controller.start()
        wait_for_leftovers(controller, [volume])


def a_clone_is_as_safe_as_an_empty_volume_of_its_class(cluster):
    with plugins(cluster, 0) as (controller,):
        scratch, lowered = (controller.create(name, goal=goal).volume_id for name, goal in (("scratch", "1"), ("lowered", "3")))
        cairn("goal", "set", f"{controller.mount}/csi/{lowered}/data", "1")
        found = []
        for number, (source, goal) in enumerate(((scratch, "3"), (scratch, "4+2"), (lowered, "3"))):
            write(f"{controller.mount}/csi/{source}/data/file")
            clone = controller.create(f"clone-{number}", volume=source, goal=goal).volume_id
            found.append(cairn_json("goal", "get", f"{controller.mount}/csi/{clone}/data/file"))
        assert [(one["goal"], one["min_copies"]) for one in found] == [(3, 2)] * 3, found


def one_node_writes_at_a_time(cluster):
    with plugins(cluster, 2) as (controller, a, b):
        volume = controller.create("v", mode=ONE_NODE).volume_id
        pod = a.publish(volume, "first", ONE_NODE)
        a.unpublish(volume, a.publish(volume, "second", ONE_NODE), unstage=False)
        with answers("FAILED_PRECONDITION", "only one pod"):
            a.publish(volume, "third", ONE_POD)
        a.kill()
        a.start()
        with answers("FAILED_PRECONDITION", "node-a"):
            b.publish(volume, "first", ONE_NODE)
        b.NodeUnstageVolume(volume_id=volume, path="/staging")
        reader = b.publish(volume, "reader", ONE_NODE, readonly=True)
        with open(f"{pod}/file", "wb", buffering=0) as old:
            old.write(b"old")
            cairn("claim", "offer", pod)  # as if the node were cut off
            new = b.publish(volume, "first", ONE_NODE)
            with fails(errno.EROFS):
                old.write(b"late")
            assert "node-b" in a.NodeGetVolumeStats(volume_id=volume, path=pod).volume_condition.message
            assert not b.NodeGetVolumeStats(volume_id=volume, path=new).volume_condition.abnormal
            b.unpublish(volume, new)
            with fails(errno.EROFS):
                old.write(b"later")
        assert read(f"{reader}/file") == b"old"

        # The kubelet passes only the first access mode.
        both = controller.CreateVolume(name="both", volume_capabilities=[capability(ONE_NODE), capability(ALL_NODES)]).volume
        for node in (a, b):
            write(node.publish(both.volume_id, "both", ONE_NODE, context=dict(both.volume_context)) + "/file")

        os.makedirs(f"{controller.mount}/old/data")
        pod = a.publish("/old/data", "static", ONE_NODE, volume_mount_group="77")
        write(f"{pod}/file")
        a.unpublish("/old/data", pod)
        controller.DeleteVolume(id="/old/data")
        write(f"{b.mount}/old/data/other")
        assert os.stat(f"{b.mount}/old/data").st_gid == 0 and sorted(os.listdir(f"{b.mount}/old/data")) == ["file", "other"]


def a_group_changes_the_files_only_once(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        pod = node.publish(volume, "first", volume_mount_group="500")
        script = "umask 007; mkdir d; echo x >> d/file; ln -sf /etc/passwd link"
        run(["sh", "-ec", script], cwd=pod, user=1000, group=1000, extra_groups=[500])
        run(["sh", "-ec", "echo y >> d/file"], cwd=pod, user=1001, group=1001, extra_groups=[500])
        os.chmod(pod, 0o700)
        os.chown(f"{pod}/d", 1000, 1000)
        before = describe(pod)
        assert_tree(node.publish(volume, "second", volume_mount_group="500"), before)
        assert_tree(node.publish(volume, "reader", readonly=True, volume_mount_group="600"), before)
        assert_tree(node.publish(controller.create("c", volume=volume).volume_id, "clone", volume_mount_group="500"), before)
        passwd = os.stat("/etc/passwd")
        node.publish(volume, "third", volume_mount_group="600")
        assert {os.lstat(f"{pod}/{name}").st_gid for name in (".", "d", "d/file", "link")} == {600}
        assert os.stat("/etc/passwd") == passwd
        run(["sh", "-ec", "echo z >> d/file"], cwd=pod, user=1002, group=1002, extra_groups=[600])


def killed_at(system_call, plugin, call):
    """Kills the plugin at the first such system call of a thread, then at the second, until the call succeeds."""
    for number in range(1, 100):
        tracer = subprocess.Popen(["strace", "-f", "-o/dev/null", f"-p{plugin.process.pid}", f"-etrace={system_call}",
                                   f"-einject={system_call}:signal=KILL:when={number}"], stderr=subprocess.PIPE)
        assert b"attached" in tracer.stderr.readline()
        try:
            return call()
        except Refused as error:
            assert error.code == "UNAVAILABLE", error
        finally:
            plugin.kill()
            tracer.communicate()
            plugin.start()
    raise AssertionError("the call never ends")


def live_a_life(controller, node, repeat):
    volume = repeat(controller, lambda: controller.create("v", MIB, trashTime="1h")).volume_id
    pod = repeat(node, lambda: node.publish(volume, "pod", ONE_NODE, volume_mount_group="5"))
    write(f"{pod}/file")
    repeat(controller, lambda: controller.CreateSnapshot(name="s", source_volume_id=volume))
    copy = repeat(controller, lambda: controller.create("c", snapshot="s")).volume_id
    wait_for_leftovers(controller, [volume, copy, "_snapshots/s"])
    assert node.binds() == [pod] and read(f"{node.mount}/csi/{copy}/data/file") == b"data"
    assert (size_of(pod), os.stat(pod).st_gid) == (MIB, 5)
    repeat(node, lambda: node.unpublish(volume, pod))
    repeat(controller, lambda: controller.DeleteSnapshot(id="s"))
    for name in (volume, copy):
        repeat(controller, lambda name=name: controller.DeleteVolume(id=name))
    wait_for_leftovers(controller)
    assert os.listdir(node.pods) == []


def killed_calls_leave_nothing(cluster):
    with plugins(cluster) as (controller, node):
        for system_call in ("ioctl", "fsetxattr,symlinkat,move_mount,umount2,unlinkat", "renameat2,rmdir", "fsync"):
            live_a_life(controller, node, functools.partial(killed_at, system_call))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            assert len({made.volume_id for made in pool.map(create_patiently, [controller] * 4)}) == 1
        wait_for_leftovers(controller, ["default/same"])


def create_patiently(controller):
    while True:
        try:
            return controller.create("same")
        except Refused as error:
            assert error.code == "ABORTED", error


def a_broken_mount_starts_no_pod(cluster):
    with plugins(cluster) as (controller, node):
        volume = controller.create("v").volume_id
        pod, other = (node.publish(volume, name) for name in ("pod", "other"))
        cluster.signal_masters(signal.SIGSTOP)
        wait_for("the condition", lambda: node.NodeGetVolumeStats(volume_id=volume, path=pod).volume_condition.abnormal)
        node.unpublish(volume, other, unstage=False)
        assert node.binds() == [pod]
        cluster.signal_masters(signal.SIGCONT)

        record = cluster.mount_pids(node.mount)
        os.kill(int(record["guardian_pid"]), signal.SIGSTOP)
        for name in ("pid", "guardian_pid"):
            os.kill(int(record[name]), signal.SIGKILL)
        wait_for("the condition",
                 lambda: "delete the pod" in node.NodeGetVolumeStats(volume_id=volume, path=pod).volume_condition.message)
        for _ in ("dead", "missing"):
            with answers("UNAVAILABLE", node.mount):
                node.publish(volume, "new")
            run(["umount", "-lc", node.mount], check=False)
        assert not node.Probe().ready.value
        cluster.remount(node.mount)
        write(node.publish(volume, "pod") + "/file")
        assert node.binds() == [pod]

        run(["umount", "-l", controller.mount])
        with answers("UNAVAILABLE"):
            controller.DeleteVolume(id=volume)
        assert controller.process.wait() == 1


# Stands in for curl and the API server. Each Secret is a file in the working directory.
FAKE_CURL = r"""
curl() {
  sent=
  for word; do
    case ${previous:-} in --output) output=$word ;; --data-binary) sent=${word#@} ;; esac
    previous=$word
  done
  case $word in */statefulsets/*) word=statefulset ;; esac
  if [ -n "$sent" ]; then cp "$sent" "$(cut -d'"' -f14 "$sent")"; else cp "${word##*/}" "$output" 2>/dev/null; fi && echo 200 || echo 404
}
"""


def the_certificates_of_a_cluster_are_not_replaced_by_foreign_ones(cluster):
    def job(authority):
        script = read(f"{SOURCE}/deploy/container/cairn-secrets").decode().replace("/var/run/secrets/kubernetes.io/serviceaccount", ".")
        return run(["sh", "-c", FAKE_CURL + script, "sh", "cairn", authority], cwd=cluster.folder, check=False,
                   env={"PATH": f"{BIN}:{os.defpath}", "KUBERNETES_SERVICE_HOST": "unused", "KUBERNETES_SERVICE_PORT": "1"})

    for name in ("namespace", "token"):
        write(f"{cluster.folder}/{name}")
    for name, number in (("own", "1"), ("replaced", "1"), ("foreign", "2")):
        cairn("cluster", "init", f"{cluster.folder}/{name}", "--cluster", number * 16)
    assert job("own").returncode == 0
    os.unlink(f"{cluster.folder}/cairn-master")
    before = read(f"{cluster.folder}/cairn-client")
    for authority, text in (("foreign", "2" * 16), ("missing", "is missing")):
        done = job(authority)
        assert done.returncode == 1 and text in done.stdout and read(f"{cluster.folder}/cairn-client") == before, done.stdout
    assert job("replaced").returncode == 0 and read(f"{cluster.folder}/cairn-client") != before
    for role in ("master", "chunkserver", "client", "admin"):
        os.unlink(f"{cluster.folder}/cairn-{role}")
    for status, creates in ((b'{"readyReplicas": 3}', False), (b'{"replicas": 3}', True)):
        write(f"{cluster.folder}/statefulset", status)
        assert (job("missing").returncode == 0) == os.path.exists(f"{cluster.folder}/cairn-authority") == creates


def the_quick_start_needs_no_grpc(cluster):
    packages = run([f"{SOURCE}/deploy/install-deps.sh", "--build", "--run", "--list"]).stdout
    commands = run(["ninja", "-C", f"{BIN}/..", "-t", "commands", "cairn", "cairn-master", "cairn-chunkserver"]).stdout
    assert "leveldb" in packages and "fs/cli" in commands
    assert not [word for word in ("grpc", "protobuf", "fs/csi") if word in packages + commands]


if __name__ == "__main__":
    assert os.path.exists(f"{BIN}/cairn-csi"), "cairn-csi was not built: run deploy/install-deps.sh --csi, then cmake"
    main([describes_itself, volumes_have_their_sizes_and_settings, snapshots_and_clones_outlast_their_source,
          only_the_first_volume_freezes_the_mounts, a_class_limits_the_rates_of_its_volumes, a_clone_is_as_safe_as_an_empty_volume_of_its_class,
          one_node_writes_at_a_time, a_group_changes_the_files_only_once, killed_calls_leave_nothing, snapshots_return_with_a_volume_that_was_moved_aside,
          a_broken_mount_starts_no_pod, the_certificates_of_a_cluster_are_not_replaced_by_foreign_ones,
          a_locked_snapshot_stays_after_its_deletion, a_class_gives_its_volumes_lists_of_changes, a_class_can_require_a_hard_mount,
          the_quick_start_needs_no_grpc], masters=3)
