"""Common programs on a mount, each with its own checks: packages, builds, editors, Python's modules, rsync and tar
with all attributes of files, fio with all ways to read and write, and a filesystem inside a file."""

import contextlib
import dbm.dumb
import json
import mailbox
import os
import shelve
import shutil
import sqlite3
import stat
import subprocess
import tempfile
import threading
import time

from local_cluster import PATIENCE, main, run

MIB = 1 << 20
GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_SYSTEM": "/dev/null", "GIT_AUTHOR_NAME": "t", "GIT_AUTHOR_EMAIL": "t@t",
       "GIT_COMMITTER_NAME": "t", "GIT_COMMITTER_EMAIL": "t@t", "HOME": "/nonexistent", "PATH": os.environ["PATH"]}


def put(path, data, mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as f:
        f.write(data.encode() if isinstance(data, str) else data)
    os.chmod(path, mode)


def get(path):
    with open(path, "rb") as f:
        return f.read()


def run_all(cluster, works):
    """Runs each in its own directory, on one mount. No file may be left open at the end."""
    cluster.up()
    mount = cluster.mount()
    for work in works:
        folder = os.path.join(mount, work.__name__)
        os.mkdir(folder)
        begin = time.monotonic()
        work(folder)
        print(f"        {work.__name__} ({time.monotonic() - begin:.1f} s)", flush=True)
        run(["rm", "-rf", folder])
    assert os.listdir(mount) == []
    cluster.umount(mount)


# ---- packages and builds


def npm_installs(folder):
    """Thirty packages that depend on each other, from archives, without a registry."""
    if not shutil.which("npm"):
        print("        npm is not installed: left out", flush=True)
        return
    environment = {**os.environ, "HOME": folder, "npm_config_cache": f"{folder}/cache", "npm_config_offline": "true", "npm_config_audit": "false",
                   "npm_config_fund": "false", "npm_config_update_notifier": "false"}
    count = 30
    for i in range(count):
        needs = {f"p{j}": f"file:{folder}/p{j}-1.0.{j}.tgz" for j in (2 * i + 1, 2 * i + 2) if j < count}
        package = {"name": f"p{i}", "version": f"1.0.{i}", "main": "lib/index.js", "bin": {f"run-p{i}": "bin.js"}, "dependencies": needs}
        put(f"{folder}/source/p{i}/package.json", json.dumps(package))
        put(f"{folder}/source/p{i}/lib/index.js", f"module.exports = {i}" + "".join(f" + require('{name}')" for name in needs))
        put(f"{folder}/source/p{i}/bin.js", "#!/usr/bin/env node\nconsole.log(require('./lib/index.js'))\n", 0o755)
        for j in range(20):
            put(f"{folder}/source/p{i}/lib/part{j}.js", f"// {i} {j}\n" * (j * 30))
    run(["npm", "pack", "--silent", *[f"{folder}/source/p{i}" for i in range(count)]], cwd=folder, env=environment)
    put(f"{folder}/app/package.json", json.dumps({"name": "app", "version": "1.0.0", "dependencies": {"p0": f"file:{folder}/p0-1.0.0.tgz"}}))
    run(["npm", "install", "--silent"], cwd=f"{folder}/app", env=environment)
    run(["npm", "ls", "--all"], cwd=f"{folder}/app", env=environment)
    assert run([f"{folder}/app/node_modules/.bin/run-p0"], env=environment).stdout.strip() == str(sum(range(count)))
    run(["npm", "ci", "--silent"], cwd=f"{folder}/app", env=environment)
    assert run(["node", "-p", "require('p0')"], cwd=f"{folder}/app", env=environment).stdout.strip() == str(sum(range(count)))


NODE_PROGRAM = """
const fs = require('fs'), {execFileSync, spawn} = require('child_process'), {Worker, isMainThread, workerData} = require('worker_threads');
const folder = isMainThread ? process.argv[2] : workerData;
if (!isMainThread) {
  for (let i = 0; i < 50; i++) fs.writeFileSync(`${folder}/worker${i}`, `${i}`);
} else (async () => {
  // Other programs are started while files are written: they are closed within execve().
  const streams = Array.from({length: 20}, (_, i) => fs.createWriteStream(`${folder}/stream${i}`));
  const written = streams.map((stream, i) => new Promise((done, failed) => stream.on('error', failed).on('finish', done)));
  for (let round = 0; round < 30; round++) {
    for (const stream of streams) stream.write(`${round}\\n`.repeat(1000));
    execFileSync('/bin/true');
  }
  const child = spawn('/bin/cat', [], {stdio: ['pipe', fs.openSync(`${folder}/piped`, 'w'), 'inherit']});
  child.stdin.end('through a pipe');
  await new Promise(done => child.on('close', done));
  streams.forEach(stream => stream.end());
  await Promise.all(written);
  await new Promise((done, failed) => new Worker(__filename, {workerData: folder}).on('exit', done).on('error', failed));
  await Promise.all(Array.from({length: 200}, async (_, i) => {
    await fs.promises.writeFile(`${folder}/new${i}`, 'x'.repeat(i));
    await fs.promises.rename(`${folder}/new${i}`, `${folder}/old${i}`);
  }));
  console.log(fs.readdirSync(folder).length, fs.readFileSync(`${folder}/piped`, 'utf8'));
})();
"""


def node_works(folder):
    put(f"{folder}/program.js", NODE_PROGRAM)
    os.mkdir(f"{folder}/made")
    assert run(["node", f"{folder}/program.js", f"{folder}/made"]).stdout == "271 through a pipe\n"
    lines = b"".join(b"%d\n" % turn * 1000 for turn in range(30))
    for i in range(20):
        assert get(f"{folder}/made/stream{i}") == lines, i
    assert all(os.path.getsize(f"{folder}/made/old{i}") == i for i in range(200))


def python_environments(folder):
    run(["python3", "-m", "venv", "--without-pip", f"{folder}/env"])
    site = run([f"{folder}/env/bin/python", "-c", "import site; print(site.getsitepackages()[0])"]).stdout.strip()
    assert site.startswith(f"{folder}/env/"), site
    for i in range(100):
        put(f"{site}/package/module{i}.py", f"value = {i}\n" + (f"from package import module{i // 2}\n" if i else ""))
    put(f"{site}/package/__init__.py", "")
    run([f"{folder}/env/bin/python", "-m", "compileall", "-q", "-j", "2", site])
    out = run([f"{folder}/env/bin/python", "-c", "import package.module99 as m, sys; print(m.value, sys.prefix)"]).stdout.split()
    assert out == ["99", f"{folder}/env"], out


def cmake_builds(folder):
    """Generated sources, a shared library, and parallel jobs. A second build must only rebuild what has changed."""
    for i in range(24):
        put(f"{folder}/source/part{i}.cc", f'#include "all.h"\nint part{i}() {{ return {i}; }}\n')
    put(f"{folder}/source/all.h", "#include <string>\n" + "".join(f"int part{i}();\n" for i in range(24)))
    put(f"{folder}/source/main.cc", '#include <cstdio>\n#include "all.h"\nint main() { std::printf("%d\\n", ' + " + ".join(f"part{i}()" for i in range(24)) +
        "); }\n")
    put(f"{folder}/source/CMakeLists.txt", "cmake_minimum_required(VERSION 3.20)\nproject(p CXX)\nfile(GLOB parts part*.cc)\nadd_library(parts SHARED ${parts})\n"
        "add_executable(program main.cc)\ntarget_link_libraries(program parts)\n")
    for generator in ("Ninja", "Unix Makefiles"):
        build = f"{folder}/{generator.split()[-1]}"
        run(["cmake", "-S", f"{folder}/source", "-B", build, "-G", generator, "-DCMAKE_CXX_COMPILER=g++"])
        run(["cmake", "--build", build, "-j4"])
        assert run([f"{build}/program"]).stdout == "276\n"
    assert "no work to do" in run(["cmake", "--build", f"{folder}/Ninja"]).stdout
    put(f"{folder}/source/part3.cc", '#include "all.h"\nint part3() { return 1003; }\n')
    assert "[1/2]" in run(["cmake", "--build", f"{folder}/Ninja"]).stdout.replace("[1/3]", "[1/2]")
    assert run([f"{folder}/Ninja/program"]).stdout == "1276\n"


def debian_packages(folder):
    for i in range(200):
        put(f"{folder}/tree/usr/share/thing/{i % 7}/file{i}", os.urandom(i * 50), 0o755 if i % 3 else 0o640)
    os.symlink("file1", f"{folder}/tree/usr/share/thing/1/link")
    put(f"{folder}/tree/DEBIAN/control", "Package: thing\nVersion: 1.0\nArchitecture: all\nMaintainer: t <t@t>\nDescription: a thing\n")
    run(["dpkg-deb", "--root-owner-group", "--build", f"{folder}/tree", f"{folder}/thing.deb"])
    run(["dpkg-deb", "--raw-extract", f"{folder}/thing.deb", f"{folder}/raw"])
    run(["diff", "-r", "--no-dereference", f"{folder}/tree", f"{folder}/raw"])
    # Install it into a separate root directory: dpkg's database with its lock, renames and fsyncs is also on the mount.
    os.makedirs(f"{folder}/root/var/lib/dpkg/updates")
    os.makedirs(f"{folder}/root/var/lib/dpkg/info")
    put(f"{folder}/root/var/lib/dpkg/status", "")
    dpkg = ["dpkg", f"--root={folder}/root", "--force-not-root", "--force-script-chrootless", "--log=/dev/null"]
    run([*dpkg, "--install", f"{folder}/thing.deb"])
    run([*dpkg, "--verify", "thing"])
    assert "install ok installed" in get(f"{folder}/root/var/lib/dpkg/status").decode()
    run(["diff", "-r", "--no-dereference", f"{folder}/tree/usr", f"{folder}/root/usr"])
    run([*dpkg, "--purge", "thing"])
    assert not os.path.exists(f"{folder}/root/usr/share/thing")


def git_packs(folder):
    def git(*args):
        return run(["git", "-C", f"{folder}/repo", *args], env=GIT).stdout

    run(["git", "init", "-q", "-b", "main", f"{folder}/repo"], env=GIT)
    for i in range(8):
        for j in range(30):
            put(f"{folder}/repo/{j % 5}/file{j}", f"line {i} {j}\n" * (i * j + 1))
        git("add", "-A")
        git("commit", "-qm", f"commit {i}")
    git("config", "core.fsync", "all")
    git("branch", "other", "HEAD~3")
    git("repack", "-adq", "--write-bitmap-index")
    git("worktree", "add", "-q", f"{folder}/tree", "other")
    put(f"{folder}/tree/new", "new\n")
    run(["git", "-C", f"{folder}/tree", "add", "new"], env=GIT)
    run(["git", "-C", f"{folder}/tree", "commit", "-qm", "new"], env=GIT)
    git("rebase", "-q", "main", "other~0")
    git("checkout", "-q", "main")
    git("merge", "-q", "other", "-m", "merged")
    put(f"{folder}/repo/0/file0", "changed\n")
    git("stash")
    assert git("status", "--porcelain") == ""
    git("stash", "pop")
    assert git("status", "--porcelain") == " M 0/file0\n"
    git("reset", "-q", "--hard")
    git("gc", "-q", "--prune=now", "--aggressive")
    git("pack-refs", "--all")
    git("fsck", "--full", "--strict")
    git("bundle", "create", f"{folder}/bundle", "--all")
    run(["git", "clone", "-q", "--local", f"{folder}/repo", f"{folder}/linked"], env={**GIT, "GIT_CONFIG_COUNT": "1",
                                                                                       "GIT_CONFIG_KEY_0": "safe.directory", "GIT_CONFIG_VALUE_0": "*"})
    run(["git", "clone", "-q", "-b", "main", f"{folder}/bundle", f"{folder}/unbundled"], env=GIT)
    run(["diff", "-r", "-x", ".git", f"{folder}/linked", f"{folder}/unbundled"])


# ---- editors and log rotation


def editors_save(folder):
    """Editors that overwrite the file, and ones that replace it with a new one and keep a backup. A program that has
    the old file open keeps its contents."""
    path = f"{folder}/text"
    put(path, "one\ntwo\n", 0o640)
    with open(path) as old:
        run(["sed", "-i.bak", "s/two/three/", path])
        assert old.read() == "one\ntwo\n" and get(path) == b"one\nthree\n" and get(path + ".bak") == b"one\ntwo\n"
    assert os.stat(path).st_mode & 0o777 == 0o640
    if shutil.which("vim"):
        for way in ("backupcopy=yes", "backupcopy=no"):
            run(["vim", "-u", "NONE", "-es", "-c", f"set {way} backup swapfile fsync undofile undodir={folder} writebackup", "-c", "normal Goadded", "-c", "wq", path],
                env={**os.environ, "TERM": "dumb", "HOME": folder})
        assert get(path) == b"one\nthree\nadded\nadded\n", get(path)
        assert os.stat(path).st_mode & 0o777 == 0o640
    # Like Emacs: the lock is a dangling symlink, the old file is renamed, and a new one written.
    os.symlink("user@host.1234:5678", f"{folder}/.#text")
    os.rename(path, path + "~")
    with open(path, "w") as f:
        f.write("a new start\n")
        f.flush()
        os.fsync(f.fileno())
    shutil.copystat(path + "~", path)
    os.unlink(f"{folder}/.#text")
    assert get(path) == b"a new start\n"


def logs_are_rotated(folder):
    """Copies a file and then truncates it, while a program appends to it. No copy may have a gap or a partial line."""
    path = f"{folder}/log"
    over = threading.Event()
    written = [0]

    def writer():
        with open(path, "ab", buffering=0) as log:
            while not over.is_set():
                log.write(b"%07d\n" % written[0])
                written[0] += 1

    open(path, "w").close()
    thread = threading.Thread(target=writer)
    thread.start()
    try:
        for turn in range(5):
            for old in range(turn, 0, -1):
                os.rename(f"{path}.{old}", f"{path}.{old + 1}")
            put(f"{path}.1", get(path)[:written[0] * 8])
            os.truncate(path, 0)
    finally:
        over.set()
        thread.join()
    for name in ["log", *[f"log.{i}" for i in range(1, 6)]]:
        lines = get(f"{folder}/{name}").split(b"\n")
        assert lines.pop() == b"" and all(len(line) == 7 for line in lines), f"{name}: a line in part, or a gap"
        numbers = [int(line) for line in lines]
        assert not numbers or numbers == list(range(numbers[0], numbers[0] + len(numbers))), f"{name}: lines are missing"


def text_tools(folder):
    lines = [f"{i * 7919 % 200_003:06d} {'x' * (i % 90)}" for i in range(200_000)]
    put(f"{folder}/lines", "\n".join(lines) + "\n")
    os.mkdir(f"{folder}/tmp")
    run(["sort", "-S", "2M", "--parallel=2", "-T", f"{folder}/tmp", "-o", f"{folder}/lines", f"{folder}/lines"], env={"LC_ALL": "C", "PATH": os.environ["PATH"]})
    assert get(f"{folder}/lines").decode().split("\n")[:-1] == sorted(lines)
    run(["sort", "-c", f"{folder}/lines"], env={"LC_ALL": "C", "PATH": os.environ["PATH"]})
    run(["split", "-b", "333333", "-a", "3", f"{folder}/lines", f"{folder}/tmp/part."])
    parts = sorted(os.listdir(f"{folder}/tmp"))
    assert b"".join(get(f"{folder}/tmp/{part}") for part in parts) == get(f"{folder}/lines") and len(parts) > 10
    run(["xz", "-0", "-k", "-T2", f"{folder}/lines"])
    run(["xz", "-t", f"{folder}/lines.xz"])
    run(["install", "-D", "-m", "4711", "-o", "7", "-g", "8", "-p", f"{folder}/lines", f"{folder}/a/b/c/installed"])
    there = os.stat(f"{folder}/a/b/c/installed")
    assert (there.st_mode & 0o7777, there.st_uid, there.st_gid) == (0o4711, 7, 8)
    assert there.st_mtime_ns == os.stat(f"{folder}/lines").st_mtime_ns
    run(["find", f"{folder}/tmp", "-name", "part.*", "-newer", f"{folder}/lines", "-delete"])
    assert os.listdir(f"{folder}/tmp") == []


# ---- Python's modules


def python_modules(folder):
    tempfile.tempdir = folder
    try:
        with tempfile.TemporaryFile() as nameless, tempfile.NamedTemporaryFile() as named, tempfile.SpooledTemporaryFile(max_size=10) as spooled:
            for f in (nameless, named, spooled):
                f.write(b"z" * 100_000)
                f.seek(99_990)
                assert f.read() == b"z" * 10
            assert os.listdir(folder) == [os.path.basename(named.name)]
        with tempfile.TemporaryDirectory() as deep:
            os.makedirs(f"{deep}/{'/'.join('abcdefgh' * 4)}")
    finally:
        tempfile.tempdir = None
    assert os.listdir(folder) == []
    with shelve.open(f"{folder}/shelf") as shelf:
        for i in range(2000):
            shelf[f"key{i % 500}"] = list(range(i % 50))
    with shelve.open(f"{folder}/shelf", "r") as shelf:
        assert len(shelf) == 500 and all(shelf[f"key{i}"] == list(range(i % 50)) for i in range(500))
    with dbm.dumb.open(f"{folder}/dumb", "c") as store:
        for i in range(300):
            store[str(i % 100)] = b"v" * i
    box = mailbox.mbox(f"{folder}/mbox")
    for i in range(50):
        box.lock()
        key = box.add(f"From: a\nSubject: {i}\n\nFrom the beginning {i}\n" + "text\n" * i)
        box.flush()
        if i % 3 == 0:
            box.remove(key)
            box.flush()
        box.unlock()
    box.close()
    assert [m["Subject"] for m in mailbox.mbox(f"{folder}/mbox")] == [str(i) for i in range(50) if i % 3]


def sqlite_in_each_mode(folder):
    for mode in ("delete", "truncate", "persist", "memory", "wal"):
        path = f"{folder}/{mode}.db"
        with contextlib.closing(sqlite3.connect(path, timeout=PATIENCE, isolation_level=None)) as db:
            assert db.execute(f"PRAGMA journal_mode={mode}").fetchone() == (mode,)
            db.execute("PRAGMA mmap_size=10000000")
            db.execute("CREATE TABLE t (who INTEGER, n INTEGER, text TEXT)")
            db.execute("CREATE INDEX i ON t (text)")
        program = (f"import sqlite3, sys\ndb = sqlite3.connect(sys.argv[1], timeout={PATIENCE}, isolation_level=None)\n"
                   "db.execute('PRAGMA mmap_size=10000000')\n"
                   "for n in range(60):\n    db.execute('BEGIN IMMEDIATE')\n    db.execute('INSERT INTO t VALUES (?, ?, ?)', (int(sys.argv[2]), n, 'x' * n * 20))\n"
                   "    db.execute('COMMIT')\ndb.close()\n")
        writers = [subprocess.Popen(["python3", "-c", program, path, str(who)]) for who in range(3)]
        assert [writer.wait(PATIENCE) for writer in writers] == [0, 0, 0], mode
        with contextlib.closing(sqlite3.connect(path)) as db:
            assert db.execute("SELECT count(*), sum(n) FROM t").fetchone() == (180, 3 * 1770), mode
            assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",), mode
            db.execute("VACUUM")


# ---- copies with all attributes


def make_special_tree(root):
    """Hard links, holes, attributes, unusual names and times, and a FIFO."""
    os.makedirs(f"{root}/d")
    put(f"{root}/plain", os.urandom(100_000))
    os.link(f"{root}/plain", f"{root}/d/linked")
    with open(f"{root}/sparse", "wb") as f:
        for at in (0, 5 * MIB + 4096, 70 * MIB):
            f.seek(at)
            f.write(os.urandom(20_000))
        f.truncate(80 * MIB)
    os.setxattr(f"{root}/plain", "user.origin", b"here\0\xff")
    os.setxattr(f"{root}/d", "user.empty", b"")
    os.mkfifo(f"{root}/fifo", 0o600)
    os.symlink("../nowhere", f"{root}/d/dangling")
    put(f"{root}/d/na\udcffme\nwith ' \"", "odd")
    for name in ("plain", "sparse", "d"):
        os.utime(f"{root}/{name}", ns=(1_111_111_111_222_222_222, 999_999_999_888_888_888))


def same_special_tree(one, two):
    run(["diff", "-r", "--no-dereference", "-x", "fifo", one, two])
    assert os.path.samefile(f"{two}/plain", f"{two}/d/linked") and os.stat(f"{two}/plain").st_nlink == 2
    for name in ("plain", "sparse", "d", "fifo", "d/dangling"):
        a, b = os.lstat(f"{one}/{name}"), os.lstat(f"{two}/{name}")
        assert (a.st_mode, a.st_uid) == (b.st_mode, b.st_uid), name
        assert name in ("fifo", "d/dangling") or a.st_mtime_ns == b.st_mtime_ns, f"{name}: {a.st_mtime_ns} {b.st_mtime_ns}"
    assert os.getxattr(f"{two}/plain", "user.origin") == b"here\0\xff" and os.getxattr(f"{two}/d", "user.empty") == b""
    fd = os.open(f"{two}/sparse", os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)
    assert os.stat(f"{two}/sparse").st_blocks * 512 < MIB, f"{two}: holes were filled"


def archives_and_copies(folder):
    with tempfile.TemporaryDirectory(prefix="cairn-programs-") as local:
        make_special_tree(f"{local}/tree")
        run(["tar", "--xattrs", "--sparse", "--format=posix", "-cf", f"{folder}/tree.tar", "-C", local, "tree"])
        run(["tar", "--xattrs", "-xpf", f"{folder}/tree.tar", "-C", folder])
        same_special_tree(f"{local}/tree", f"{folder}/tree")
        run(["tar", "--xattrs", "--sparse", "--format=posix", "-cf", f"{local}/back.tar", "-C", folder, "tree"])
        assert os.path.getsize(f"{local}/back.tar") < MIB, "holes were archived"
        run(["cp", "-a", "--reflink=auto", "--sparse=always", f"{folder}/tree", f"{folder}/copy"])
        same_special_tree(f"{local}/tree", f"{folder}/copy")
        run(["cp", "-a", f"{folder}/copy", f"{local}/copy"])
        same_special_tree(f"{folder}/tree", f"{local}/copy")
        assert run(["cp", "--reflink=always", f"{folder}/tree/plain", f"{folder}/reflink"], check=False).returncode == 1
        run(["mv", f"{local}/copy", f"{folder}/moved"])  # copies, then removes the source
        same_special_tree(f"{local}/tree", f"{folder}/moved")
        assert not os.path.exists(f"{local}/copy")


def rsync_in_its_modes(folder):
    with tempfile.TemporaryDirectory(prefix="cairn-programs-") as local:
        make_special_tree(f"{local}/tree")
        source, target = f"{local}/tree/", f"{folder}/tree/"

        def rsync(*options, changes=None):
            out = run(["rsync", "-aHX", "--itemize-changes", *options, source, target]).stdout
            assert changes is None or len(out.splitlines()) == changes, out

        rsync("--sparse", "--fsync")
        same_special_tree(source, target)
        rsync("--sparse", changes=0)
        rsync("--checksum", changes=0)
        with open(f"{source}/sparse", "r+b") as f:
            f.seek(30 * MIB)
            f.write(b"changed")
        with open(f"{source}/plain", "ab") as f:
            f.write(b"longer")
        inode = os.stat(f"{target}/sparse").st_ino
        rsync("--inplace", "--no-whole-file")
        assert os.stat(f"{target}/sparse").st_ino == inode
        run(["diff", "-r", "--no-dereference", "-x", "fifo", source, target])
        with open(f"{source}/plain", "ab") as f:
            f.write(b"and longer" * 1000)
        rsync("--append-verify")
        run(["cmp", f"{source}/plain", f"{target}/plain"])
        os.unlink(f"{source}/plain")
        put(f"{target}/extra/file", "more")
        rsync("--delete", "--delay-updates")
        assert sorted(os.listdir(target)) == sorted(os.listdir(source))
        run(["rsync", "-aHX", f"--link-dest={folder}/tree", source, f"{folder}/second"])
        assert os.path.samefile(f"{folder}/second/sparse", f"{folder}/tree/sparse")


# ---- fio, and a disk in a file


def fio_engines(folder):
    """Writes at random offsets, reads and verifies the data, with each I/O engine."""
    ways = [("sync", 0), ("psync", 1), ("vsync", 0), ("pvsync2", 1), ("mmap", 0), ("libaio", 1), ("libaio", 0), ("posixaio", 0), ("io_uring", 1), ("io_uring", 0),
            ("splice", 0)]
    for engine, direct in ways:
        done = run(["fio", "--name=v", f"--filename={folder}/{engine}{direct}", "--rw=randrw", "--bsrange=4k-128k", "--bs_unaligned" if not direct else "--blockalign=512",
                    "--size=12m", f"--ioengine={engine}", f"--direct={direct}", "--iodepth=16", "--verify=crc32c", "--verify_fatal=1", "--verify_state_save=0",
                    "--verify_backlog=64", "--norandommap=0", "--fdatasync=50"], check=False)
        if engine == "io_uring" and done.returncode and any(text in done.stdout for text in ("not permitted", "not implemented", "Invalid argument")):
            print("        io_uring is not allowed here: left out", flush=True)
            continue
        assert done.returncode == 0, f"{engine}, direct {direct}: {done.stdout[-1500:]}"


def a_disk_in_a_file(folder):
    """ext4 in an image on the mount, with a loop device if there is one."""
    image = f"{folder}/image"
    with open(image, "wb") as f:
        f.truncate(200 * MIB)
    with tempfile.TemporaryDirectory(prefix="cairn-programs-") as local:
        make_special_tree(f"{local}/tree")
        run(["mke2fs", "-q", "-t", "ext4", "-d", f"{local}/tree", image])
        run(["e2fsck", "-fn", image])
        looped = run(["losetup", "--find", "--show", image], check=False)
        if looped.returncode != 0:
            print("        no loop devices here: only made and checked", flush=True)
            return
        device = looped.stdout.strip()
        try:
            os.mkdir(f"{local}/disk")
            for turn in range(3):
                run(["mount", "-o", "discard", device, f"{local}/disk"])
                try:
                    run(["cp", "-a", f"{local}/tree", f"{local}/disk/copy{turn}"])
                    for i in range(turn):
                        run(["diff", "-r", "--no-dereference", "-x", "fifo", f"{local}/tree", f"{local}/disk/copy{i}"])
                    run(["fstrim", f"{local}/disk"])
                finally:
                    run(["umount", f"{local}/disk"])
        finally:
            run(["losetup", "--detach", device])
        run(["e2fsck", "-fn", image])


def changed_through_layers(folder):
    """Two layers, and changes as in a container: compares the merged tree, and then the upper layer."""
    lower, upper, work, merged = (f"{folder}/{name}" for name in ("lower", "upper", "work", "merged"))
    for path in (upper, work, merged):
        os.makedirs(path)
    for i in range(6):
        put(f"{lower}/d{i % 2}/f{i}", f"lower {i}", 0o640)
    run(["mount", "-t", "overlay", "overlay", "-o", f"lowerdir={lower},upperdir={upper},workdir={work}", merged])
    try:
        os.unlink(f"{merged}/d0/f0")
        os.rename(f"{merged}/d0/f2", f"{merged}/d1/moved")
        os.rename(f"{merged}/d1/f1", f"{merged}/d1/f3")
        with open(f"{merged}/d0/f4", "a") as f:
            f.write(" and more")
        shutil.rmtree(f"{merged}/d1")
        put(f"{merged}/d1/new", "made again")
        seen = {os.path.join(at, name): get(os.path.join(at, name)) for at, _, names in os.walk(merged) for name in names}
    finally:
        run(["umount", merged])
    layer = {os.path.join(at, name): os.lstat(os.path.join(at, name)) for at, _, names in os.walk(upper) for name in names}
    return ({path.removeprefix(folder): data for path, data in seen.items()},
            {path.removeprefix(folder): (stat.S_IFMT(found.st_mode), found.st_rdev) for path, found in layer.items()})


def containers_have_their_layers_here(folder):
    with tempfile.TemporaryDirectory(prefix="cairn-programs-") as local:
        if "overlay" not in get("/proc/filesystems").decode():
            print("        no overlay filesystem here: left out", flush=True)
            return
        assert changed_through_layers(folder) == changed_through_layers(local)


QUICK = [node_works, python_environments, editors_save, logs_are_rotated, archives_and_copies, rsync_in_its_modes, a_disk_in_a_file,
         containers_have_their_layers_here]
SLOW = [debian_packages, git_packs, python_modules, fio_engines, npm_installs, cmake_builds, text_tools, sqlite_in_each_mode]


def quick_programs(cluster):
    run_all(cluster, QUICK)


def slow_programs(cluster):
    run_all(cluster, SLOW)


if __name__ == "__main__":
    main([quick_programs], only_by_name=[slow_programs])
