"""The recipes of docs/backups.md, as they are printed there.

    snapshot_backup_test.py [NAME...]      only by name: samba_shows_previous_versions
"""

import ctypes
import glob
import os
import re
import subprocess

from local_cluster import BIN, main, run, three_masters, wait_for
from support.tree_tools import cairn, make_directory, read, snapshot_names, start, write

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/backups.md")
IN_ACCESS = 1
IMAGE_BYTES = 24 << 20


def recipe(heading, mount, backup=""):
    block = re.search(rf"^## {heading}\n.*?^```\w+\n(.*?)^```$", read(PAGE).decode(), re.S | re.M)[1]
    block = re.sub(r"(?m)^export (.*\n)(export .*\n)", "export RESTIC_REPOSITORY=/backup/restic\n", block)  # recipes_test has S3
    return re.sub(r"(?<!\w)/backup/", f"{backup}/", block).replace("/mnt/cairn", mount)


def files_read(directory, script, env):
    """Runs the script, and returns the numbers of the files in the directory that it has read."""
    libc = ctypes.CDLL(None)
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
        assert libc.inotify_add_watch(events.fileno(), os.fsencode(directory), IN_ACCESS) >= 0
        run(["bash", "-ec", script], env=env)
        return {int(number) for number in re.findall(rb"file(\d+)", events.read() or b"")}


def write_image(path):
    """A sparse file, with data only in its middle."""
    with open(path, "wb") as image:
        image.seek(IMAGE_BYTES // 2)
        image.write(b"data")
        image.truncate(IMAGE_BYTES)


def has_holes(path):
    return os.stat(path).st_blocks * 512 < IMAGE_BYTES // 2  # borg keeps only holes that fill one of its chunks


def backups_read_only_changed_files(cluster):
    (mount,) = start(cluster)
    db, kept, backup = f"{mount}/db", f"{mount}/db/.snapshots/backup", make_directory(f"{cluster.folder}/archives")
    env = {"PATH": f"{os.path.abspath(BIN)}:{os.environ['PATH']}", "HOME": backup, "BORG_PASSPHRASE": "test", "RESTIC_PASSWORD": "test"}
    run(["borg", "init", "--encryption", "repokey", f"{backup}/borg"], env=env)
    run(["restic", "-r", f"{backup}/restic", "init"], env=env)
    make_directory(f"{db}/sub")
    for i in range(20):
        write(f"{db}/sub/file{i}", b"old")
    write_image(f"{db}/image")
    run(["setfacl", "-m", "u:1000:rw", f"{db}/sub/file0"])
    wait_for("a later time", lambda: write(f"{db}/newest") or os.stat(f"{db}/newest").st_ctime_ns > os.stat(f"{db}/sub/file19").st_ctime_ns)

    for content, expected in ((b"one", set(range(20))), (b"two", {3, 7})):
        env["taken"] = run(["bash", "-ec", recipe("Take the snapshot", mount) + "echo $taken"], env=env).stdout.split()[-1]
        write(f"{db}/sub/file3", content)  # after the snapshot, but before the programs start
        assert run(["bash", "-c", re.sub(r'-cf ".*?"', "-cf /dev/full", recipe("GNU tar", mount, backup))], env=env, check=False).returncode != 0
        found = {program: files_read(f"{kept}/sub", recipe(program, mount, backup), env) for program in ("borg", "restic", "GNU tar")}
        assert all(numbers == expected for numbers in found.values()), found
        write(f"{db}/sub/file7", content)
        other = cairn("snapshot", "create", db).strip()

    out = {program: make_directory(f"{backup}/from {program}") for program in ("borg", "restic", "tar")}
    newest = run(["borg", "list", "--short", f"{backup}/borg"], env=env).stdout.split()[-1]
    run([*re.search(r"`(borg extract.*?)`", read(PAGE).decode())[1].split(), f"{backup}/borg::{newest}"], env=env, cwd=out["borg"])
    run(["restic", "-r", f"{backup}/restic", "restore", "latest", "--target", out["restic"]], env=env)
    for archive in sorted(glob.glob(f"{backup}/*.tar")):
        run(["tar", "-g", "/dev/null", "--acls", "--xattrs", "--xattrs-include=*", "-xf", archive, "-C", out["tar"]])
    for restored in (out["borg"] + kept, out["restic"] + kept, out["tar"]):
        run(["diff", "-r", kept, restored])
        assert "system.posix_acl_access" in os.listxattr(f"{restored}/sub/file0"), restored
    assert has_holes(f"{out['borg']}{kept}/image") and has_holes(f"{out['tar']}/image")

    for newer in (db, other):
        assert len(run(["diff", "-rq", kept, newer], check=False).stdout.splitlines()) == 2
    run(["cp", f"{kept}/sub/file0", f"{db}/sub/file0"])


def rsync_keeps_holes_and_sees_changes_within_a_second(cluster):
    (mount,) = start(cluster)
    file = make_directory(f"{mount}/db") + "/file"
    backup = make_directory(f"{mount}/copies")
    write_image(f"{mount}/db/image")
    for version in (1, 2):
        write(file, bytes([version]))
        os.utime(file, ns=(0, 10**18 + version))
        run(["bash", "-ec", recipe("Take the snapshot", mount) + recipe("rsync", mount, backup)],
            env={"PATH": f"{os.path.abspath(BIN)}:{os.environ['PATH']}"})
        assert read(f"{backup}/db/file") == bytes([version])
    assert has_holes(f"{backup}/db/image") and read(f"{backup}/db/image") == read(f"{mount}/db/image")

    # If the masters are away for a moment, the previous snapshot stays. It must not count as a new backup.
    job = 'cairn() { [ $2 = delete ] || command cairn "$@"; }\n' + recipe("Take the snapshot", mount) + "true"
    assert run(["bash", "-c", job], env={"PATH": f"{os.path.abspath(BIN)}:{os.environ['PATH']}"}, check=False).returncode == 1


@three_masters
def listings_show_the_same_numbers(cluster):
    """The kernel asks for the later parts of a long listing without attributes."""
    one, two = start(cluster, 2)
    for i in range(300):
        os.symlink("target", f"{one}/{i:0200}")
    numbers = []
    for mount in (one, two):
        kept = cairn("snapshot", "create", mount, "s").strip()
        numbers.append({entry.name: entry.inode() for entry in os.scandir(kept)})
        assert all(os.lstat(f"{kept}/{name}").st_ino == number for name, number in numbers[-1].items())
        cairn("snapshot", "delete", kept)
    assert numbers[0] == numbers[1]


def samba_shows_previous_versions(cluster):
    (mount,) = start(cluster)
    db, state = make_directory(f"{mount}/db"), make_directory(f"{cluster.folder}/samba")
    write(f"{db}/file", b"old")
    cairn("snapshot", "schedule", db, "--every", "1s")
    wait_for("a scheduled snapshot", lambda: snapshot_names(db))
    cairn("snapshot", "schedule", db, "--off")
    write(f"{db}/file", b"new")
    places = "".join(f"{name} = {state}\n" for name in ("private dir", "lock dir", "state directory", "cache directory", "pid directory", "ncalrpc dir"))
    share = recipe("Previous versions with Samba", mount)
    write(f"{state}/smb.conf", f"[global]\n{places}interfaces = lo\nload printers = no\nmap to guest = bad user\nguest ok = yes\n{share}".encode())
    # The server has its own network, and all its processes end with unshare.
    command = ["unshare", "--net", "--pid", "--kill-child", "sh", "-ec", 'ip link set lo up; echo up; smbd -F -s "$0/smb.conf" -l "$0"', state]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as server:
        def client(words, check=True):
            return run(["nsenter", "--net", "--target", str(server.pid), "smbclient", "-s", f"{state}/smb.conf", "-N", "//127.0.0.1/cairn", "-c", words],
                       check=check)

        try:
            assert server.stdout.readline() == b"up\n"
            wait_for("Samba", lambda: client("ls", check=False).returncode == 0)
            output = client("allinfo db/file").stdout
            assert "@GMT" in output, output
            oldest = min(re.findall(r"@GMT-[-.\d]+", output))
            client(f"get {oldest}/db/file {state}/previous; get db/file {state}/present")
        finally:
            server.kill()
    assert (read(f"{state}/previous"), read(f"{state}/present")) == (b"old", b"new")


if __name__ == "__main__":
    main([backups_read_only_changed_files, rsync_keeps_holes_and_sees_changes_within_a_second, listings_show_the_same_numbers],
         only_by_name=[samba_shows_previous_versions])
