"""A file with 50 clones of its earlier states takes no more space on a replaced chunkserver than on the lost one."""

import hashlib
import os
import random
import signal

from local_cluster import CAIRN, main, run, wait_for

MIB = 1 << 20
PAGE = 8192
SIZE = 16 * MIB
GENERATIONS = 50
DELETED = 5


def folder_of(cluster, name):
    return os.path.join(cluster.dir, name.replace("chunkserver", "chunks"))


def used_bytes(cluster, name):
    """Stops the chunkserver first: it then frees the space that it has reserved in advance."""
    cluster.signal(name, signal.SIGTERM)
    wait_for(f"{name} to end", lambda: not cluster.programs()[name]["running"])
    return int(run(["du", "-sB1", folder_of(cluster, name)]).stdout.split()[0])


def make_generations(mnt):
    """Returns {name: hash of the content}."""
    chooser, hashes = random.Random(1), {}
    content = bytearray(chooser.randbytes(SIZE))
    with open(f"{mnt}/db", "wb", buffering=0) as db:
        db.write(content)
        for generation in range(GENERATIONS):
            os.fsync(db.fileno())
            run([CAIRN, "clone", f"{mnt}/db", f"{mnt}/{generation}"])
            hashes[str(generation)] = hashlib.sha256(content).digest()
            for _ in range(chooser.choice((2, 12))):  # stored inline, or in the value log
                at = chooser.randrange(SIZE // PAGE) * PAGE
                content[at:at + PAGE] = chooser.randbytes(PAGE)
                os.pwrite(db.fileno(), content[at:at + PAGE], at)
        os.fsync(db.fileno())
    for generation in range(DELETED):
        os.unlink(f"{mnt}/{generation}")
        del hashes[str(generation)]
    return hashes | {"db": hashlib.sha256(content).digest()}


def a_replaced_chunkserver_keeps_the_sharing(cluster):
    cluster.configure({"master": {"chunks": {"repair_delay": '"4s"'}}})
    cluster.up()
    mnt = cluster.mount()
    hashes = make_generations(mnt)
    cluster.umount(mnt)
    wait_for("all copies", lambda: cluster.status()["chunks"]["under_goal"] == 0)

    name = "chunkserver-1"
    known = {s["server"] for s in cluster.status()["servers"]}
    before = used_bytes(cluster, name)
    run(["find", folder_of(cluster, name), "-mindepth", "1", "-delete"])
    cluster.start(name)

    def repaired():
        status = cluster.status()
        new = [s for s in status["servers"] if s["server"] not in known]
        return new and new[0]["chunks"] >= len(hashes) and status["repair"]["running"] == status["repair"]["under_goal"] == 0

    wait_for("the new chunkserver to have all chunks", repaired)

    for other in ("chunkserver-2", "chunkserver-3"):
        cluster.kill(other)
    mnt = cluster.mount()
    for file, expected in hashes.items():
        with open(f"{mnt}/{file}", "rb") as f:
            assert hashlib.sha256(f.read()).digest() == expected, f"{file} has wrong content"
    cluster.umount(mnt)
    after = used_bytes(cluster, name)
    print(f"        {len(hashes)} files of {SIZE // MIB} MiB: {before / MIB:.1f} MiB before, {after / MIB:.1f} MiB after")
    assert before < 2 * SIZE, f"the clones take {before} bytes"
    assert after < 1.2 * before, f"{before} bytes have grown to {after}"


if __name__ == "__main__":
    main([a_replaced_chunkserver_keeps_the_sharing])
