"""A local cluster can be moved, and a copy never uses the data of the original."""

import contextlib
import os
import re
import shutil
import signal
import subprocess

from local_cluster import CAIRN, Cluster, device_for_everybody, main, run, wait_ended

FILE = "kept"
NOBODY = 65534


def local(command, folder, *more):
    done = run([CAIRN, "local", command, "--directory", folder, *more], check=False)
    return done.returncode, done.stdout


def filled(cluster):
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/{FILE}", "w") as f:
        f.write(FILE)
    cluster.umount(mnt)
    run([CAIRN, "local", "down", "--directory", cluster.dir])


def check_whole(cluster):
    mnt = cluster.mount("again")
    with open(f"{mnt}/{FILE}") as f:
        assert f.read() == FILE
    # Every program has its files in the new directory.
    for name, program in cluster.programs().items():
        files = f"/proc/{program['pid']}/fd"
        opened = []
        for fd in os.listdir(files):
            with contextlib.suppress(FileNotFoundError):  # closed in the meantime
                opened.append(os.readlink(f"{files}/{fd}"))
        assert any(path.startswith(cluster.dir + "/") for path in opened), f"{name}: {opened}"
    cluster.umount(mnt)


def moved(cluster, name):
    new = os.path.join(cluster.folder, name)
    os.rename(cluster.dir, new)
    cluster.dir = new


def as_released(folder):
    """Restores the state of an earlier release: without a link for the sockets, and without the directory's name."""
    conf = os.path.join(folder, "local.conf")
    with open(conf) as f:
        text = f.read()
    link = re.search("^link=(.*)$", text, re.MULTILINE)[1]
    for path in [conf, *(os.path.join(folder, "config", name) for name in os.listdir(f"{folder}/config"))]:
        with open(path) as f:
            text = f.read().replace(f"unix:{link}/", f"unix:{folder}/run/").replace("version=3", "version=2")
        with open(path, "w") as f:
            f.write(re.sub("(?m)^(home|link)=.*\n", "", text))
    os.unlink(link)


def a_moved_cluster_works_where_it_is(cluster):
    for masters, tcp in ((3, False), (1, True)):
        made = Cluster(chunkservers=1, masters=masters, tcp=tcp)
        try:
            filled(made)
            moved(made, "elsewhere, with blanks")
            made.up()
            check_whole(made)
        finally:
            made.clean()


def a_copy_is_refused_while_its_original_exists(cluster):
    cluster.up()  # and is running
    copy = os.path.join(cluster.folder, "copy")
    shutil.copytree(cluster.dir, copy, ignore=shutil.ignore_patterns("*.sock"))
    for command in ("up", "status", "down"):
        status, said = local(command, copy)
        assert status == 1 and copy in said and cluster.dir in said, f"{command}: {status}: {said}"
    assert all(program["running"] for program in cluster.programs().values())
    # The copy works in the original's place.
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    shutil.rmtree(cluster.dir)
    cluster.dir = copy
    cluster.up()
    assert cluster.status()["servers"]


def folders_of_an_earlier_release_go_on(cluster):
    filled(cluster)
    as_released(cluster.dir)
    cluster.up()
    check_whole(cluster)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    as_released(cluster.dir)
    copy = os.path.join(cluster.folder, "copy")
    shutil.copytree(cluster.dir, copy, ignore=shutil.ignore_patterns("*.sock"))
    status, said = local("up", copy)
    assert status == 1 and cluster.dir in said, said
    shutil.rmtree(copy)
    # A path that the user has changed stays, and is not mistaken for the cluster's directory.
    own = os.path.join(cluster.folder, "disk", "chunks-1")
    os.makedirs(os.path.dirname(own))
    shutil.move(os.path.join(cluster.dir, "chunks-1"), own)
    config = os.path.join(cluster.dir, "config", "chunkserver-1.toml")
    with open(config) as f:
        text = f.read().replace(f"{cluster.dir}/chunks-1", own)
    with open(config, "w") as f:
        f.write(text)
    moved(cluster, "elsewhere")
    cluster.up()
    with open(config.replace("/data/", "/elsewhere/")) as f:
        assert f'["{own}"]' in f.read()
    check_whole(cluster)


def a_cluster_that_was_moved_while_it_ran_is_stopped_first(cluster):
    cluster.up()
    moved(cluster, "elsewhere")
    status, said = local("up", cluster.dir)
    assert status == 1 and "local down" in said, said
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    cluster.up()


def an_ordinary_user_can_write_to_a_new_cluster(cluster):
    os.chmod(cluster.folder, 0o711)
    home, mnt = (os.path.join(cluster.folder, name) for name in ("home", "mnt"))
    for path in (home, mnt):
        os.mkdir(path)
        os.chown(path, NOBODY, NOBODY)
    cluster.dir = f"{home}/data"

    def as_nobody(*args):
        run(args, user=NOBODY, group=NOBODY, extra_groups=[], env={"HOME": home, "CAIRN_RUN_DIR": f"{home}/run", "PATH": os.environ["PATH"]})

    with device_for_everybody():
        as_nobody(CAIRN, "local", "up", "--directory", cluster.dir, "--mount", mnt)
        try:
            as_nobody("cp", "-a", "/usr/include/linux", mnt)
            as_nobody(CAIRN, "status", "--master", cluster.masters())
            as_nobody(CAIRN, "info", f"{mnt}/linux/fuse.h")
        finally:
            as_nobody(CAIRN, "local", "down", "--directory", cluster.dir)


def a_dead_mount_is_mounted_again(cluster):
    cluster.up()
    mnt = cluster.mount()
    again = ["local", "up", "--directory", cluster.dir, "--mount", os.path.relpath(mnt)]
    assert "already mounted" in run([CAIRN, *again]).stdout
    record = cluster.mount_pids(mnt)
    os.stat(mnt)  # the kernel's cache must not make the mount look alive
    # Each process would remove the mount after the other's end. Only the watchdog can be kept stopped: Linux continues
    # a stopped process group when its parent ends.
    os.kill(int(record["guardian_pid"]), signal.SIGSTOP)
    for process in ("pid", "guardian_pid"):
        os.kill(int(record[process]), signal.SIGKILL)
        wait_ended(process, int(record[process]))
    run([CAIRN, *again])
    assert os.listdir(mnt) == []


def kill_all_with_unwritten_data(cluster):
    """Returns the mount."""
    cluster.up()
    mnt = cluster.mount()
    with open(f"{mnt}/{FILE}", "wb", buffering=0) as f:
        os.fsync(f.fileno())
        writer = subprocess.Popen(["sh", "-c", f"read _; printf {FILE}; echo >&2; exec sleep 1000"], stdin=subprocess.PIPE, stdout=f, stderr=subprocess.PIPE)
    with writer:
        try:
            for name in cluster.programs():
                if name != "master":
                    cluster.kill(name)
            os.write(writer.stdin.fileno(), b"\n")
            writer.stderr.readline()
            cluster.kill("master")
        finally:
            writer.kill()
    return mnt


def down_starts_servers_that_a_mount_needs(cluster):
    mnt = kill_all_with_unwritten_data(cluster)
    run([CAIRN, "local", "down", "--directory", cluster.dir])
    assert not os.path.ismount(mnt) and not any(program["running"] for program in cluster.programs().values())
    cluster.up()
    check_whole(cluster)


def down_ends_a_mount_whose_servers_cannot_start(cluster):
    mnt = kill_all_with_unwritten_data(cluster)
    shutil.rmtree(os.path.join(cluster.dir, "master"))
    status, said = local("down", cluster.dir)
    assert status == 1 and f"umount {mnt}: " in said, said
    assert not os.path.ismount(mnt) and not any(program["running"] for program in cluster.programs().values())


def a_directory_may_have_quotes_and_backslashes(cluster):
    cluster.dir = os.path.join(cluster.folder, 'the "first" \\one')
    filled(cluster)
    moved(cluster, 'the\\ "second"')
    cluster.up()
    check_whole(cluster)
    status, text = local("up", os.path.join(cluster.folder, "two\nlines"))
    assert status == 1 and "newline" in text, text


def a_mountpoint_may_have_a_newline(cluster):
    cluster.up()
    mnt = os.path.join(cluster.folder, "two\npid=1")
    run([CAIRN, "local", "up", "--directory", cluster.dir, "--mount", mnt])
    try:
        for command in ("sync", "remount", "umount"):
            run([CAIRN, command, mnt])
        assert not os.path.ismount(mnt)
    finally:
        run(["umount", "--lazy", mnt], check=False)


def certificates_may_have_a_relative_path(cluster):
    cluster.tcp = True
    cluster.up()
    masters, mnt = cluster.masters(), os.path.join(cluster.folder, "mnt")
    os.mkdir(mnt)
    cluster.mounts.append(mnt)
    shutil.rmtree(os.path.join(os.environ["CAIRN_RUN_DIR"], "clusters"))  # as on another machine
    for options, variables in ((["-o", "tls_dir=tls"], {}), ([], {"CAIRN_TLS_DIR": "tls"})):
        run([CAIRN, "mount", masters, mnt, *options], cwd=cluster.dir, env={**os.environ, **variables})
        run([CAIRN, "remount", mnt])
        assert os.listdir(mnt) == []
        run([CAIRN, "umount", mnt])


def a_log_file_that_cannot_be_opened_is_named(cluster):
    cluster.configure({})
    config = os.path.join(cluster.dir, "config", "master.toml")
    with open(config) as f:
        text = f.read()
    with open(config, "w") as f:
        f.write(text.replace("/log/master.log", "/missing/master.log"))
    cluster.up()
    with open(os.path.join(cluster.dir, "log", "master.err")) as f:
        assert f"cannot open the log file {cluster.dir}/missing/master.log: No such file" in f.read()
    mnt = os.path.join(cluster.folder, "mnt")
    cluster.mounts.append(mnt)
    text = run([CAIRN, "mount", "--mkdir", cluster.masters(), mnt, "--log-file", cluster.dir]).stdout
    assert f"no log: {cluster.dir}: Is a directory" in text, text


def a_hung_master_ends_the_wait_after_a_minute(cluster):
    cluster.up()
    cluster.signal("master", signal.SIGSTOP)
    done = run([CAIRN, "local", "up", "--directory", cluster.dir], check=False)
    assert done.returncode == 1 and "came up within 60 s" in done.stdout, done.stdout


if __name__ == "__main__":
    main([a_moved_cluster_works_where_it_is, a_copy_is_refused_while_its_original_exists, folders_of_an_earlier_release_go_on,
          a_cluster_that_was_moved_while_it_ran_is_stopped_first, an_ordinary_user_can_write_to_a_new_cluster,
          a_dead_mount_is_mounted_again, down_starts_servers_that_a_mount_needs, down_ends_a_mount_whose_servers_cannot_start,
          a_directory_may_have_quotes_and_backslashes,
          a_mountpoint_may_have_a_newline,
          certificates_may_have_a_relative_path,
          a_log_file_that_cannot_be_opened_is_named],
         only_by_name=[a_hung_master_ends_the_wait_after_a_minute])
