"""Runs the commands of docs/recipes.md, and those of docs/backups.md for S3 and for moving data.
rclone comes from conda-forge, because that of Debian 12 cannot serve S3."""

import contextlib
import os
import shutil
import subprocess

from local_cluster import CAIRN, PATIENCE, main, run, three_masters, wait_for_data
from support.hosts import INSTALL_PATIENCE, Manual, cached, hide_other_mounts, reserved_port
from support.tree_tools import assert_tree, cairn, describe, make_varied_tree, read, start, write


def rclone_folder():
    def make(folder):
        run(["micromamba", "create", "--yes", "--prefix", f"{folder}/conda", "--override-channels", "--channel", "conda-forge", "rclone>=1.65"],
            INSTALL_PATIENCE)

    return cached("rclone", 1, make) + "/conda/bin"


@three_masters
def s3_clients_see_the_changes_of_other_mounts(cluster):
    if not shutil.which("micromamba"):
        return print("        skipped: rclone needs micromamba", flush=True)
    served, other = start(cluster, 2)
    bucket, address = f"{other}/buckets/data", f"127.0.0.1:{reserved_port()}"
    os.makedirs(bucket)
    write(f"{bucket}/first", b"short")
    env = {"PATH": f"{rclone_folder()}:/usr/bin:/bin", "HOME": cluster.folder, "ACCESS_KEY": "key", "SECRET_KEY": "secret"}
    client = {"PROVIDER": "Rclone", "ENDPOINT": f"http://{address}", "ACCESS_KEY_ID": "key", "SECRET_ACCESS_KEY": "secret", "NO_CHECK_BUCKET": "true"}

    def s3(*words, check=True):
        return run(["rclone", "--quiet", "--retries=1", "--low-level-retries=1", *words], check=check,
                   env={**env, **{f"RCLONE_S3_{name}": value for name, value in client.items()}})

    command = Manual().block("rclone serve s3").replace("/mnt/cairn", served).replace("127.0.0.1:9000", address)
    with subprocess.Popen(["bash", "-c", command.replace("rclone serve", "exec rclone serve")], env=env, stderr=subprocess.DEVNULL) as server:
        try:
            wait_for_data("rclone", lambda: s3("cat", ":s3:data/first", check=False).stdout == "short")
            write(f"{bucket}/first", b"much longer")
            write(f"{bucket}/second")
            assert s3("cat", ":s3:data/first").stdout == "much longer"
            assert s3("lsf", ":s3:data").stdout.split() == ["first", "second"]
            assert s3("lsf", ":s3:data", "--s3-secret-access-key=wrong", check=False).returncode != 0
            assert s3("copyto", __file__, ":s3:data/third", check=False).returncode != 0
            s3("deletefile", ":s3:data/second", check=False)
            assert sorted(os.listdir(bucket)) == ["first", "second"]
        finally:
            server.kill()


def data_moves_in_and_out(cluster):
    (mount,) = start(cluster)
    old, new = f"{cluster.folder}/old", f"{cluster.folder}/new"
    make_varied_tree(old)
    script = Manual().block("old:/srv/data") + Manual().block("new:/srv/data")
    script = script.replace("old:/srv/data", old).replace("new:/srv/data", new).replace("/mnt/cairn", mount).replace("cairn sync", f"cairn sync {mount}")
    run(["bash", "-ec", script], env={**os.environ, "PATH": f"{os.path.dirname(os.path.abspath(CAIRN))}:{os.environ['PATH']}"})
    for copy in (f"{mount}/data", new):
        assert_tree(copy, describe(old))


def restic_backs_a_snapshot_up_to_s3(cluster):
    if not shutil.which("micromamba"):
        return print("        skipped: rclone needs micromamba", flush=True)
    (mount,) = start(cluster)
    store, address = f"{cluster.folder}/store", f"127.0.0.1:{reserved_port()}"
    os.makedirs(f"{store}/cairn-backups")
    os.makedirs(f"{mount}/db")
    write(f"{mount}/db/file", b"saved")
    write(f"{cluster.folder}/restic-password")
    env = {"PATH": f"{os.path.dirname(os.path.abspath(CAIRN))}:{rclone_folder()}:/usr/bin:/bin", "HOME": cluster.folder,
           "ACCESS_KEY": "key", "SECRET_KEY": "secret"}
    *variables, backup = Manual().block("restic backup").replace("https://s3.example.com", f"http://{address}").splitlines()
    script = "\n".join([Manual().block("taken=$(date"), "echo later >/mnt/cairn/db/file", *variables, "restic init", backup,
                        "restic check --read-data", "restic dump latest /mnt/cairn/db/.snapshots/backup/file"]).replace("/mnt/cairn", mount)
    with subprocess.Popen(["rclone", "serve", "s3", store, "--auth-key", "key,secret", "--addr", address], env=env, stderr=subprocess.DEVNULL) as server:
        try:
            wait_for_data("rclone", lambda: run(["curl", "--silent", "--noproxy", "*", f"http://{address}"], check=False).returncode == 0)
            assert run(["bash", "-ec", script], env=env).stdout.endswith("saved") and os.listdir(f"{store}/cairn-backups/snapshots")
        finally:
            server.kill()


@three_masters
def two_machines_share_an_encrypted_directory(cluster):
    mounts = start(cluster, 2)
    homes = [f"{cluster.folder}/home{number}" for number in range(3)]
    first, second, past = (f"{home}/plain" for home in homes)
    write(f"{cluster.folder}/password")
    commands = Manual().block("gocryptfs -init").replace("gocryptfs ", f"gocryptfs -nosyslog -passfile {cluster.folder}/password ").splitlines()

    with contextlib.ExitStack() as mounted:
        def unlock(home, script):
            os.makedirs(f"{home}/plain")
            mounted.callback(run, ["umount", "-l", f"{home}/plain"], check=False)
            with open(f"{home}/output", "w") as output:  # not a pipe, which the daemon would keep open
                done = subprocess.run(["bash", "-ec", script], env={**os.environ, "HOME": home}, stdout=output, stderr=output, timeout=PATIENCE, check=False)
            assert done.returncode == 0, read(f"{home}/output")

        unlock(homes[0], "\n".join(commands).replace("/mnt/cairn", mounts[0]))
        unlock(homes[1], commands[-1].replace("/mnt/cairn", mounts[1]))
        assert not os.path.exists(f"{second}/secret name")
        write(f"{first}/secret name", b"secret text")
        assert read(f"{second}/secret name") == b"secret text"
        cairn("snapshot", "create", f"{mounts[0]}/vault", "before")
        write(f"{second}/secret name", b"another secret, which is longer")
        assert read(f"{first}/secret name") == b"another secret, which is longer"
        stored = os.listdir(f"{mounts[0]}/vault")
        assert len(stored) == 3 and not any("secret" in name or b"secret" in read(f"{mounts[0]}/vault/{name}") for name in stored), stored
        unlock(homes[2], f"gocryptfs -nosyslog -passfile {cluster.folder}/password -ro {mounts[1]}/vault/.snapshots/before ~/plain")
        assert read(f"{past}/secret name") == b"secret text"


hide_other_mounts()
main([data_moves_in_and_out, restic_backs_a_snapshot_up_to_s3,
      s3_clients_see_the_changes_of_other_mounts, two_machines_share_an_encrypted_directory])
