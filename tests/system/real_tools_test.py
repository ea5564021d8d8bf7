"""Real tools on a mount with three copies: archives, git, SQLite, rsync, a compiler, fio, large files and
directories.

    real_tools_test.py [NAME...]      only by name: the same with more data (see the end of this file)
"""

import os
import sqlite3

from local_cluster import PATIENCE, main, run, three_masters

GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_SYSTEM": "/dev/null", "GIT_AUTHOR_NAME": "t", "GIT_AUTHOR_EMAIL": "t@t",
       "GIT_COMMITTER_NAME": "t", "GIT_COMMITTER_EMAIL": "t@t", "HOME": "/nonexistent", "PATH": os.environ["PATH"]}
SOURCE = os.environ.get("CAIRN_SOURCE_DIR") or os.path.join(os.path.dirname(__file__), "..", "..")
LARGE_JOB = 5 * PATIENCE  # for commands that process ten thousand files


def make_tree(root, files):
    """A tree of many small and some large files, with links, modes and times."""
    for i in range(files):
        folder = os.path.join(root, f"d{i % 97:02d}", f"e{i % 7}")
        os.makedirs(folder, exist_ok=True)
        path = os.path.join(folder, f"file-{i:05d}")
        with open(path, "wb") as f:
            f.write((f"{i}:".encode() * 97)[: (i * 37) % 3000] if i % 50 else os.urandom(200_000))
        os.chmod(path, 0o600 + (i % 8) * 8)
        os.utime(path, ns=(1_500_000_000_000_000_000 + i * 1_000_007, 1_600_000_000_123_456_789 + i))
        if i % 100 == 0:
            os.symlink(f"file-{i:05d}", path + ".symlink")
            os.link(path, path + ".link")


def same_trees(a, b):
    run(["diff", "-r", "--no-dereference", a, b], LARGE_JOB)
    for folder, names, files in os.walk(a):
        for name in names + files:
            one = os.lstat(os.path.join(folder, name))
            two = os.lstat(os.path.join(b, os.path.relpath(folder, a), name))
            if not os.path.isdir(os.path.join(folder, name)):
                got = (two.st_mode, two.st_uid, two.st_gid, two.st_nlink, two.st_size, two.st_mtime_ns)
                want = (one.st_mode, one.st_uid, one.st_gid, one.st_nlink, one.st_size, one.st_mtime_ns)
                assert got == want, f"{folder}/{name}: {got}, want {want}"
            assert two.st_mode == one.st_mode, f"{folder}/{name}: mode {two.st_mode:o}, want {one.st_mode:o}"


@three_masters
def an_archive_unpacks_equal(cluster, files=400):
    cluster.up()
    mnt = cluster.mount()
    original = os.path.join(cluster.folder, "original")
    os.makedirs(original)
    make_tree(original, files)
    archive = os.path.join(cluster.folder, "tree.tar")
    run(["tar", "--format=posix", "-cf", archive, "-C", cluster.folder, "original"])
    run(["tar", "xf", archive, "-C", mnt], LARGE_JOB)
    same_trees(original, os.path.join(mnt, "original"))
    second = cluster.mount("second")
    run(["tar", "df", archive, "-C", second], LARGE_JOB)
    run(["rm", "-rf", os.path.join(mnt, "original")], LARGE_JOB)
    assert os.listdir(mnt) == []


@three_masters
def incremental_archives_go_on_after_a_new_mount(cluster):
    """The kernel gives each mount a new device number, and tar treats files with a different one as changed, unless
    it is told to ignore it."""
    cluster.up()
    first = cluster.mount()
    os.makedirs(f"{first}/d/sub")
    for name in ("one", "sub/two"):
        with open(f"{first}/d/{name}", "w") as f:
            f.write("text")

    def archived(mnt, *options):
        snapshot = os.path.join(cluster.folder, "snapshot" + "".join(options))
        archive = os.path.join(cluster.folder, "incremental.tar")
        run(["tar", *options, "-g", snapshot, "-cf", archive, "-C", mnt, "d"])
        return [name for name in run(["tar", "tf", archive]).stdout.split() if not name.endswith("/")]

    everything = ["d/one", "d/sub/two"]
    for options in ([], ["--no-check-device"]):
        assert archived(first, *options) == everything
        assert archived(first, *options) == []
    second = cluster.mount("second")
    assert os.stat(first).st_dev != os.stat(second).st_dev
    with open(f"{first}/d/new", "w") as f:
        f.write("text")
    assert archived(second, "--no-check-device") == ["d/new"]


def copying_tools_agree(cluster, files=300):
    cluster.up()
    mnt = cluster.mount()
    original = os.path.join(cluster.folder, "original")
    os.makedirs(original)
    make_tree(original, files)
    run(["cp", "-a", original, os.path.join(mnt, "cp")])
    # By default, rsync does not set the time of a new link or directory if the second is already right.
    run(["rsync", "-aH", "--modify-window=-1", original + "/", os.path.join(mnt, "rsync")])
    same_trees(original, os.path.join(mnt, "cp"))
    same_trees(original, os.path.join(mnt, "rsync"))
    again = run(["rsync", "-aH", "--itemize-changes", original + "/", os.path.join(mnt, "rsync")]).stdout
    assert again.strip() == "", again
    os.makedirs(os.path.join(mnt, "into"))
    run(["mv", os.path.join(mnt, "cp"), os.path.join(mnt, "into", "moved")])
    same_trees(original, os.path.join(mnt, "into", "moved"))
    found = run(["find", mnt, "-name", "file-*", "-type", "f"]).stdout.splitlines()
    assert len(found) == 2 * (files + files // 100), len(found)


def git_works(cluster):
    cluster.up()
    mnt = cluster.mount()
    repo = os.path.join(mnt, "repo")
    os.makedirs(repo)
    run(["cp", "-r", os.path.join(SOURCE, "common"), repo])
    for args in (["init", "-q"], ["add", "."], ["commit", "-qm", "tree"], ["fsck", "--full"], ["gc", "-q"], ["fsck", "--full"]):
        run(["git", *args], cwd=repo, env=GIT)
    assert run(["git", "status", "--porcelain"], cwd=repo, env=GIT).stdout == ""
    run(["git", "-c", "safe.directory=*", "clone", "-q", repo, os.path.join(mnt, "clone")], env=GIT)
    run(["diff", "-r", "-x", ".git", repo, os.path.join(mnt, "clone")])


def sqlite_commits(cluster, count=100):
    cluster.up()
    path = os.path.join(cluster.mount(), "db")
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("PRAGMA synchronous=FULL")
    db.execute("CREATE TABLE t (k INTEGER PRIMARY KEY, v TEXT)")
    for i in range(count):
        db.execute("BEGIN")
        db.execute("INSERT INTO t VALUES (?, ?)", (i, f"value {i} " * 9))
        db.execute("COMMIT")
    db.close()
    db = sqlite3.connect(path)
    assert db.execute("SELECT count(*), sum(k) FROM t").fetchone() == (count, sum(range(count)))
    assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    db.close()  # otherwise Python closes it only at its next garbage collection, and an open file keeps the mount busy


def a_program_compiles(cluster):
    cluster.up()
    mnt = cluster.mount()
    names = ("one", "two", "three")
    with open(f"{mnt}/parts.h", "w") as f:
        f.write("".join(f"int {name}();\n" for name in names))
    with open(f"{mnt}/main.cc", "w") as f:
        f.write('#include "parts.h"\nint main() { return one() + two() + three(); }\n')
    for value, name in enumerate(names, 1):
        with open(f"{mnt}/{name}.cc", "w") as f:  # the compiler maps only large sources into memory
            f.write('#include "parts.h"\n' + "// padding\n" * 10_000 + f"int {name}() {{ return {value}; }}\n")
        run(["g++", "-c", f"{name}.cc"], cwd=mnt)
    run(["ar", "rcs", "lib.a", *(f"{name}.o" for name in names)], cwd=mnt)
    assert len(run(["ar", "t", f"{mnt}/lib.a"]).stdout.split()) == 3
    run(["g++", "main.cc", "lib.a", "-o", "program"], cwd=mnt)
    assert run([f"{mnt}/program"], check=False).returncode == 6


def fio_verifies(cluster, size="8m"):
    cluster.up()
    mnt = cluster.mount()
    for mode, block in (("randwrite", "4k"), ("write", "1m"), ("randrw", "13k")):
        run(["fio", "--name=v", f"--filename={mnt}/fio-{mode}", f"--rw={mode}", f"--bs={block}", f"--size={size}", "--verify=crc32c", "--do_verify=1",
             "--verify_fatal=1", "--verify_state_save=0", "--ioengine=psync", "--fsync=200"])


def a_large_file_keeps_every_byte(cluster, blocks=(*range(130), 2047, 2048, 4095, 4096)):
    """`blocks` are the numbers of the MiB to write. By default they fill two chunks, and cross 2 GiB and 4 GiB."""
    cluster.up()
    mnt = cluster.mount()
    path = os.path.join(mnt, "large")
    # Numbered blocks, to detect blocks at the wrong place as well as wrong bytes.
    with open(path, "wb") as f:
        base = os.urandom(1 << 20)
        for i in blocks:
            f.seek(i << 20)
            f.write(i.to_bytes(8, "little") + base[8:])
        f.flush()
        os.fsync(f.fileno())
    assert os.path.getsize(path) == (blocks[-1] + 1) << 20
    with open(path, "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        for i in blocks:
            f.seek(i << 20)
            block = f.read(1 << 20)
            assert block[:8] == i.to_bytes(8, "little") and block[8:] == base[8:], f"wrong data in MiB {i}"
    os.truncate(path, 100_000_000)
    assert os.path.getsize(path) == 100_000_000
    os.truncate(path, 200_000_000)
    with open(path, "rb") as f:
        f.seek(100_000_000)
        assert f.read(1 << 20) == bytes(1 << 20), "old bytes show after a truncate"


def fill_list_and_empty(cluster, count):
    cluster.up()
    mnt = cluster.mount()
    big = os.path.join(mnt, "big")
    os.makedirs(big)
    for i in range(count):
        os.close(os.open(os.path.join(big, f"entry-{i:06d}"), os.O_CREAT | os.O_WRONLY, 0o644))
    assert len(set(os.listdir(big))) == count
    with os.scandir(big) as entries:  # the listing stays complete while its entries are removed
        seen = 0
        for entry in entries:
            seen += 1
            os.unlink(entry.path)
    assert seen == count and os.listdir(big) == []
    os.rmdir(big)


def a_directory_of_five_thousand_entries(cluster):
    fill_list_and_empty(cluster, 5_000)


def a_directory_of_fifty_thousand_entries(cluster):
    fill_list_and_empty(cluster, 50_000)


@three_masters
def an_archive_of_ten_thousand_files_unpacks_equal(cluster):
    an_archive_unpacks_equal(cluster, 10_000)


def copying_tools_agree_on_more_files(cluster):
    copying_tools_agree(cluster, 800)


def sqlite_commits_a_thousand_times(cluster):
    sqlite_commits(cluster, 1000)


def fio_verifies_larger_files(cluster):
    fio_verifies(cluster, "48m")


def a_file_of_four_gib_keeps_every_byte(cluster):
    a_large_file_keeps_every_byte(cluster, range(int(os.environ.get("CAIRN_LARGE_FILE_MIB", "4096"))))


if __name__ == "__main__":
    main([an_archive_unpacks_equal, incremental_archives_go_on_after_a_new_mount, copying_tools_agree, git_works,
          sqlite_commits, a_program_compiles, fio_verifies, a_large_file_keeps_every_byte, a_directory_of_five_thousand_entries],
         only_by_name=[a_directory_of_fifty_thousand_entries, an_archive_of_ten_thousand_files_unpacks_equal, copying_tools_agree_on_more_files,
                       sqlite_commits_a_thousand_times, fio_verifies_larger_files, a_file_of_four_gib_keeps_every_byte])
