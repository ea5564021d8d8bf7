"""Commands whose output is lost at close(2) or fsync(2), as on a full network filesystem. strace makes these calls fail."""

import os

from local_cluster import BIN, CAIRN, main, run


def failing(call, path):
    return ["strace", "-f", "-o", "/dev/null", "-P", path, "-e", f"inject={call}:error=ENOSPC"]


def redirected(path):
    return ["sh", "-c", 'exec "$@" >"$0"', path]


def expect_failure(words):
    done = run(words, check=False)
    assert done.returncode != 0 and "No space left" in done.stdout, (words, done.returncode, done.stdout)


def each_program_checks_the_close(cluster):
    path = f"{cluster.folder}/output"
    for words in ([CAIRN, "completion", "bash"], [f"{BIN}/cairn-master", "--example-config"], [f"{BIN}/cairn-chunkserver", "--example-config"]):
        run([*redirected(path), *words])
        expect_failure([*redirected(path), *failing("close", path), *words])


def backups_and_keys_are_synced(cluster):
    cluster.up()
    mnt, backups = cluster.mount(), f"{cluster.folder}/backups"
    path = f"{backups}/stream"
    os.mkdir(backups)
    run([CAIRN, "snapshot", "create", mnt, "monday"])
    send = [CAIRN, "send", f"{mnt}/.snapshots/monday"]
    for target in (path, "/dev/null"):
        run([*redirected(target), *send])
    for call, of in (("close", path), ("fsync", path), ("fsync", backups)):
        expect_failure([*redirected(path), *failing(call, of), *send])
    bundle = f"{backups}/bundle.tar.gz"
    expect_failure([*failing("fsync", bundle), CAIRN, "doctor", "--master", cluster.masters(), "--bundle", bundle])
    assert not os.path.exists(bundle)
    expect_failure([*failing("fsync", backups), CAIRN, "cluster", "init", backups, "--master", "127.0.0.1"])


if __name__ == "__main__":
    main([each_program_checks_the_close, backups_and_keys_are_synced])
