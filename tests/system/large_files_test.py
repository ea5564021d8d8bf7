"""Large sparse files, such as disk images and restored databases: all written data survives, and holes cost no
requests. Temporary files that are removed before they are written back do not count as lost data."""

import os
import random

from local_cluster import CAIRN, main, run, three_masters
from support.system_calls import KEEP_SIZE, PUNCH_HOLE, fallocate

CHUNK = 64 << 20


def block(index):
    return index.to_bytes(4, "little") * 1024


def requests(cluster, mount):
    return cluster.metrics(mount)["cairn_client_master_requests_total"]


def write_blocks(path, count):
    """Writes 4 KiB to each of `count` chunks."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    for index in range(count):
        os.pwrite(fd, block(index), index * CHUNK)
    return fd


def assert_blocks(path, count):
    fd = os.open(path, os.O_RDONLY)
    wrong = [index for index in range(count) if os.pread(fd, 4096, index * CHUNK) != block(index)]
    os.close(fd)
    assert not wrong, f"{len(wrong)} of {count} blocks are not what was written, the first one at {wrong[0]}"


@three_masters
def test_many_chunks_are_synced_at_once(cluster):
    """More chunks than fit into one command of the masters' log."""
    cluster.up()
    mount, other = cluster.mount(), cluster.mount("other")
    fd = write_blocks(f"{mount}/image", 7000)
    os.fsync(fd)
    os.close(fd)
    cluster.umount(mount)
    assert_blocks(f"{other}/image", 7000)


@three_masters
def test_what_is_removed_is_no_loss(cluster):
    """They are removed before they are written back. No data is lost, so the log must not report any loss."""
    cluster.up()
    mount, other = cluster.mount(), cluster.mount("other")
    log = cluster.mount_pids(mount)["log_file"]
    for remover, count in ((mount, 800), (other, 30)):
        for number in range(count):
            with open(f"{mount}/temporary{number}", "wb") as file:
                file.write(b"x" * 5000)
            os.unlink(f"{remover}/temporary{number}")
    run([CAIRN, "sync", mount])
    cluster.umount(mount)  # so that the log is complete
    with open(log) as file:
        told = [line for line in file if "client.write" in line or "client.commit" in line]
    assert not told, f"{len(told)} lines, the first one: {told[0]}"


def test_a_sparse_image_costs_few_requests(cluster):
    """Like mkfs: punches the whole image, then writes a little data at many places."""
    cluster.up()
    mount = cluster.mount()
    size = 1 << 40
    with open(f"{mount}/image", "wb", buffering=0) as file:
        os.ftruncate(file.fileno(), size)
        before = requests(cluster, mount)
        for at in range(0, size, 2 << 30):
            fallocate(file.fileno(), PUNCH_HOLE | KEEP_SIZE, at, 2 << 30)
        assert requests(cluster, mount) - before < 50
        before = requests(cluster, mount)
        for at in range(0, size, 2 << 30):
            os.pwrite(file.fileno(), b"group", at)
        os.fsync(file.fileno())
        assert requests(cluster, mount) - before < 100
    with open(f"{mount}/formatted", "wb") as file:
        file.truncate(size)
    before = requests(cluster, mount)
    run(["mkfs.ext4", "-q", "-F", f"{mount}/formatted"])
    assert requests(cluster, mount) - before < 100


@three_masters
def test_random_reads_of_a_large_file_ask_no_master(cluster):
    cluster.up()
    mount, other = cluster.mount(), cluster.mount("other")
    os.close(write_blocks(f"{mount}/data", 1000))
    run([CAIRN, "sync", mount])
    fd = os.open(f"{other}/data", os.O_RDONLY)
    os.pread(fd, 4096, 0)
    before = requests(cluster, other)
    order = random.Random(1)
    for _ in range(2000):
        index = order.randrange(1000)
        assert os.pread(fd, 4096, index * CHUNK) == block(index)
        os.posix_fadvise(fd, index * CHUNK, 4096, os.POSIX_FADV_DONTNEED)
    assert requests(cluster, other) - before < 60, "it asked where the data is each time"
    os.close(fd)


if __name__ == "__main__":
    main([
        test_many_chunks_are_synced_at_once,
        test_what_is_removed_is_no_loss,
        test_a_sparse_image_costs_few_requests,
        test_random_reads_of_a_large_file_ask_no_master,
    ])
