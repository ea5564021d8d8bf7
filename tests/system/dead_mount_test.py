"""After a mount was killed, other mounts must not see its uncommitted data, however many files it had open."""

import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for

BLOCK = 4096
CHUNK = 1 << 26


def open_with(path, content):
    """Creates a file with this content, syncs it, and returns its descriptor."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.write(fd, content)
    os.fsync(fd)
    return fd


def uncommitted_bytes_are_not_seen_behind_thousands_of_chunks(cluster, chunks=4500, logs=20):
    """The dead mount had a large database open, and appended to logs while no master was running."""
    cluster.up()
    dying, other = cluster.mount("dying", "norestart"), cluster.mount("other")
    database = os.open(f"{dying}/database", os.O_RDWR | os.O_CREAT)
    for i in range(chunks):
        os.pwrite(database, b"D" * BLOCK, i * CHUNK)
        if i % 1000 == 999:
            os.fsync(database)
    os.fsync(database)
    open_logs = [open_with(f"{dying}/log{i}", b"A" * BLOCK) for i in range(logs)]
    run([CAIRN, "sync", dying])  # commit everything: synced files may still grow by data that follows
    masters, dying_pid = list(map(cluster.pid, cluster.master_names())), int(cluster.mount_pids(dying)["pid"])
    for master in masters:
        os.kill(master, signal.SIGKILL)
        wait_ended("a master", master)

    def sent():
        return cluster.metrics(dying)["cairn_rpc_client_sent_bytes_total"]

    before = sent()
    for fd in open_logs:  # the mount still has their leases
        os.write(fd, b"B" * BLOCK)
    closing = [threading.Thread(target=os.close, args=(fd,), daemon=True) for fd in open_logs]
    for thread in closing:  # the data reaches the chunkservers, but the commit finds no master
        thread.start()
    wait_for("the data to be sent", lambda: sent() - before >= logs * BLOCK)
    os.kill(dying_pid, signal.SIGKILL)
    cluster.up()
    wrong, missed = [], []

    def look(i):
        """As soon as other mounts get access: the size must be unchanged. Then extends the file."""
        path = f"{other}/log{i}"

        def lengthened():
            try:
                if os.stat(path).st_size != BLOCK:
                    missed.append(i)  # its commit has succeeded
                os.truncate(path, 2 * BLOCK)
                return True
            except OSError:
                return False

        wait_for(f"{path} to be free", lengthened)
        with open(path, "rb") as f:
            if i not in missed and f.read() != b"A" * BLOCK + bytes(BLOCK):
                wrong.append(i)

    with ThreadPoolExecutor(logs) as pool:
        list(pool.map(look, range(logs)))
    assert len(missed) < logs, "every commit came through: the test has missed its moment"
    assert not wrong, f"{len(wrong)} of {logs - len(missed)} files show what was never committed"
    for thread in closing:
        thread.join(PATIENCE)


if __name__ == "__main__":
    main([uncommitted_bytes_are_not_seen_behind_thousands_of_chunks], masters=3)
