"""A local cluster of real processes for tests, with mounts and faults. Everything is in a temporary directory. The
mounts and processes of a test are always removed at its end."""

import contextlib
import fcntl
import inspect
import json
import os
import shutil
import signal
import socket
import stat
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable

from support import races

BIN = os.environ.get("CAIRN_BIN_DIR") or os.path.join(os.path.dirname(__file__), "..", "..", "build", "release", "bin")
CAIRN = os.path.join(BIN, "cairn")
DIRECTORY_OPTION = "--directory"  # upgrade_test changes these three for earlier releases
# Seconds until a wait counts as a hang. A test that passes never waits this long, even on a slow and busy machine.
PATIENCE = 180
# The servers of Cluster.start(). They are children of this process, so tests/runner/measure.py cannot see their crashes.
own_servers = []
# Settings of masters, for tests in which no leader dies: a master that gets no processor for a while causes no election.
STEADY = {"consensus": {"election_timeout": '"60s"'}}

Test = Callable[["Cluster"], None]


def crashed_servers():
    """Also reaps the servers that have ended."""
    return [server.args for server in list(own_servers) if -(server.poll() or 0) in races.CRASH_SIGNALS]


def run(args, timeout=PATIENCE, check=True, **kwargs):
    """Runs a command. If it fails, the error contains its output."""
    crashed_servers()
    done = subprocess.run(args, timeout=timeout, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", **kwargs)
    if check and done.returncode != 0:
        words = list(map(str, args))
        kind = races.PossibleRace if races.is_refusal(words, done.returncode, done.stdout) else AssertionError
        raise kind(f"{' '.join(words)[:200]}: status {done.returncode}: {done.stdout[-2000:]}")
    return done


def wait_for(what, condition, seconds=PATIENCE, failure=races.PossibleRace):
    """Polls until the condition has a true value, and returns that value. Changes in other processes cause no events.
    The pauses grow, because many conditions start a program."""
    end = time.monotonic() + seconds
    pause = 0.02
    while not (value := condition()):
        if time.monotonic() >= end:
            raise failure(f"{what}: not within {seconds} s")
        time.sleep(pause)
        pause = min(pause * 1.3, 0.25)
    return value


def wait_for_data(what, condition, seconds=PATIENCE):
    """Like wait_for(), for a condition on the names, attributes or content of files. A failure is never repeated."""
    return wait_for(what, condition, seconds, AssertionError)


def wait_ended(what, pid):
    """Waits until a killed process has no threads left: the last one still holds its files, and with them the lock
    on its directory."""
    def ended():
        try:
            with open(f"/proc/{pid}/stat") as f:
                zombie = f.read().rsplit(")", 1)[1].split()[0] in "ZX"
            return zombie and len(os.listdir(f"/proc/{pid}/task")) == 1
        except (FileNotFoundError, ProcessLookupError):
            return True

    wait_for(f"{what} to end", ended)


@contextlib.contextmanager
def device_for_everybody():
    """Sets the permissions that udev gives the device. Without udev, only root may have access. Tests take turns,
    because the first one to finish would restore the old mode for all."""
    with open("/dev/fuse", "rb", buffering=0) as device:
        fcntl.flock(device, fcntl.LOCK_EX)
        mode = stat.S_IMODE(os.stat("/dev/fuse").st_mode)
        os.chmod("/dev/fuse", 0o666)
        try:
            yield
        finally:
            os.chmod("/dev/fuse", mode)


class Cluster:
    def __init__(self, chunkservers=3, masters=1, tcp=False):
        self.folder = tempfile.mkdtemp(prefix="cairn-test-")
        self.dir = os.path.join(self.folder, "data")
        self.mounts = []
        self.stopped = set()
        os.environ["CAIRN_RUN_DIR"] = os.path.join(self.folder, "run")
        os.makedirs(os.environ["CAIRN_RUN_DIR"])
        self.chunkservers = chunkservers
        self.master_count = masters
        self.tcp = tcp
        self.disks = []
        self.inside = {}  # by program: a command prefix with which it is started
        self.mounts_need_group = False  # see check_group()
        self.masters_by_layout = {}

    def configure(self, settings):
        """Creates a new cluster with these settings: {program: {section: {key: value as in TOML}}}. "chunkserver"
        applies to all of them."""
        self.up()
        run([CAIRN, "local", "down", DIRECTORY_OPTION, self.dir])
        for name in self.programs():
            folder = name.replace("chunkserver", "chunks")
            if not os.path.ismount(os.path.join(self.dir, folder)):
                shutil.rmtree(os.path.join(self.dir, folder), ignore_errors=True)
                if name.startswith("chunkserver"):
                    os.makedirs(os.path.join(self.dir, folder))  # the chunkserver does not create it
            path = os.path.join(self.dir, "config", name + ".toml")
            with open(path) as f:
                text = f.read()
            for section, keys in settings.get(name, settings.get(name.split("-")[0], {})).items():
                lines = "".join(f"{key} = {value}\n" for key, value in keys.items())
                header = f"[{section}]\n"
                text = text.replace(header, header + lines) if header in text else f"{text}\n{header}{lines}"
            with open(path, "w") as f:
                f.write(text)

    def give_disk(self, name, size, filesystem="tmpfs"):
        """Gives the chunkserver's directory its own disk of this size. Call it before the chunkserver is started."""
        path = os.path.join(self.dir, name.replace("chunkserver", "chunks"))
        os.makedirs(path, exist_ok=True)
        if filesystem == "tmpfs":
            run(["mount", "-t", "tmpfs", "-o", f"size={size}", "cairn-test", path])
        else:
            image = os.path.join(self.folder, name + ".image")
            run(["truncate", "--size", size, image])
            run([f"mkfs.{filesystem}", "-q", image])
            run(["mount", "-o", "loop", image, path])
        self.disks.append(path)
        config = os.path.join(self.dir, "config", name + ".toml")
        with open(config) as f:
            text = f.read()
        with open(config, "w") as f:
            f.write(text.replace(f"disk_shared_by = {self.chunkservers}", "disk_shared_by = 1"))

    def up(self):
        run([CAIRN, "local", "up", DIRECTORY_OPTION, self.dir, "--chunkservers", str(self.chunkservers), "--masters", str(self.master_count),
             *(["--tcp"] if self.tcp else [])])

    def programs(self):
        out = run([CAIRN, "local", "status", DIRECTORY_OPTION, self.dir, "--json"], check=False).stdout
        return {p["name"]: p for p in json.loads(out)["programs"]}

    def pid(self, name):
        program = self.programs()[name]
        assert program["running"], f"{name} does not run"
        return program["pid"]

    def signal(self, name, number):
        pid = self.pid(name)
        os.kill(pid, number)
        if number == signal.SIGSTOP:
            self.stopped.add(pid)
        if number == signal.SIGCONT:
            self.stopped.discard(pid)
        if number == signal.SIGKILL:
            wait_ended(name, pid)

    def kill(self, name):
        self.signal(name, signal.SIGKILL)

    def master_names(self) -> list[str]:
        return [name for name in self.programs() if name.split("-")[0] == "master"]

    def signal_masters(self, number: int) -> None:
        for name in self.master_names():
            self.signal(name, number)

    def kill_masters(self) -> None:
        """Causes an outage. If only one master of a group is killed, another one takes over."""
        self.signal_masters(signal.SIGKILL)

    def start_masters(self) -> None:
        for name in self.master_names():
            self.start(name)

    def restart_leader(self) -> None:
        """Does not wait for the next leader."""
        name = wait_for("a leader", self.leader)
        self.kill(name)
        self.start(name)

    def masters(self):
        """The addresses of all masters, in the format of --master. Most commands need them, so they are kept until the
        cluster's layout changes."""
        with open(os.path.join(self.dir, "local.conf")) as f:
            layout = (self.dir, f.read())
        if layout not in self.masters_by_layout:
            self.masters_by_layout[layout] = ",".join(p["address"] for name, p in self.programs().items() if name.split("-")[0] == "master")
        return self.masters_by_layout[layout]

    def group(self):
        """The output of `cairn master status`."""
        return json.loads(run([CAIRN, "master", "status", "--master", self.masters(), "--json"], check=False).stdout)

    def leader(self):
        """The program of the leading master, or None if there is no leader at the moment."""
        address = self.group()["leader"]
        return next((name for name, p in self.programs().items() if address and p["address"] == address), None)

    def start(self, name):
        """Starts a killed program again, without waiting for it."""
        path = os.path.join(self.dir, "config", name + ".toml")
        if name.startswith("chunkserver"):
            command = ["cairn-chunkserver", "--config", path, "--set", "chunkserver.masters=" + self.masters()]
        else:
            command = ["cairn-master", "--config", path, *(["--join"] if self.master_count > 1 else [])]
        with open(os.path.join(self.dir, "log", name + ".err"), "a") as log:
            process = subprocess.Popen([*self.inside.get(name, []), os.path.join(BIN, command[0]), *command[1:]], stdin=subprocess.DEVNULL, stdout=log,
                                       stderr=log, start_new_session=True)
        with open(f"/proc/{process.pid}/stat") as f:
            started = f.read().rsplit(")", 1)[1].split()[19]
        own_servers.append(process)
        with open(os.path.join(self.dir, "run", name + ".pid"), "w") as f:
            f.write(f"{process.pid} {started}\n")

    def status(self):
        """The output of `cairn status`, as soon as a leader answers."""
        def answer():
            done = run([CAIRN, "status", "--master", self.masters(), "--json"], check=False)
            return done.returncode in (0, 3) and json.loads(done.stdout)

        return wait_for("the status", answer)

    def mount(self, name="mnt", options=""):
        path = os.path.join(self.folder, name)
        os.makedirs(path, exist_ok=True)
        self.mounts.append(path)
        run([CAIRN, "mount", self.masters(), path, *(["-o", options] if options else [])])
        self.check_group()
        return path

    def check_group(self) -> None:
        """Mounts must meet on a group of masters. There, a reply waits for the followers, and other messages overtake it."""
        if not self.mounts_need_group or self.master_count > 1:
            return
        with open("/proc/self/mountinfo", errors="replace") as f:
            # By device, because a bind mount is not another mount.
            mounted = {fields[2]: fields[4] for fields in map(str.split, f) if {"fuse.cairn", "fuseblk.cairn"} & set(fields) and fields[4] in self.mounts}
        assert len(mounted) < 2, f"{' and '.join(mounted.values())} meet on one master: mark the test with @three_masters or @single_master"

    def with_disk_cache(self, name, options=""):
        """Returns the options, with a disk cache that belongs to the mount of this name."""
        return f"cache_dir={self.folder}/cache-{name},{options}".rstrip(",")

    def remount(self, path):
        """After the mount's process was killed: the command also removes the dead mount."""
        run([CAIRN, "mount", self.masters(), path])

    def mount_pids(self, path):
        """The mount's process and its watchdog, according to the run file."""
        for name in os.listdir(os.environ["CAIRN_RUN_DIR"]):
            if not name.endswith(".mount"):
                continue
            with contextlib.suppress(FileNotFoundError), open(os.path.join(os.environ["CAIRN_RUN_DIR"], name)) as f:  # a mount may just end
                record = dict(line.rstrip("\n").split("=", 1) for line in f if "=" in line)
                if record["mountpoint"] == path:
                    return record
        raise AssertionError(f"no run file of {path}")

    def metrics(self, path):
        """Metrics of the mount's process: {name, or name{labels}: value}."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(self.mount_pids(path)["socket"])
            connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: mount\r\nConnection: close\r\n\r\n")
            answer = b""
            while part := connection.recv(1 << 16):
                answer += part
        lines = answer.split(b"\r\n\r\n", 1)[1].decode().splitlines()
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line and line[0] != "#")}

    def umount(self, path):
        run([CAIRN, "umount", path])
        self.mounts.remove(path)

    def has_servers(self) -> bool:
        """False if so many of the cluster's programs are gone that a mount cannot write its data."""
        with contextlib.suppress(Exception):
            running = [name.split("-")[0] for name, program in self.programs().items() if program["running"]]
            return running.count("master") > self.master_count // 2 and running.count("chunkserver") >= min(2, self.chunkservers)
        return True

    def clean(self):
        for pid in self.stopped:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
        patience = 60 if self.has_servers() else 3  # a hard mount would wait for them forever
        for path in list(self.mounts):
            with contextlib.suppress(subprocess.TimeoutExpired, AssertionError):
                record = self.mount_pids(path)
                unmounting = subprocess.Popen(["umount", "-l", path], stderr=subprocess.DEVNULL)  # no signal ends its wait
                try:
                    unmounting.wait(patience)
                    subprocess.run([CAIRN, "umount", path], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=patience)
                except subprocess.TimeoutExpired:  # open files, or unwritable data: the watchdog cleans up
                    print(f"        {path}: still used after {patience} s, killed", flush=True)
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(int(record["guardian_pid"]), signal.SIGTERM)  # otherwise it replaces the process
                        os.kill(int(record["pid"]), signal.SIGKILL)
                    unmounting.wait(PATIENCE)
        with contextlib.suppress(Exception):
            for program in self.programs().values():
                if program["running"]:
                    os.kill(program["pid"], signal.SIGKILL)
        for path in [*self.mounts, *self.disks]:  # dead mounts remain
            subprocess.run(["umount", "-l", path], stderr=subprocess.DEVNULL, timeout=30)
        shutil.rmtree(self.folder, ignore_errors=True)

    def log_text(self, last_lines=0):
        """The logs of all programs: the last lines of each, or all lines."""
        text = ""
        for folder in (os.path.join(self.dir, "log"), os.environ["CAIRN_RUN_DIR"]):
            for name in sorted(os.listdir(folder)) if os.path.isdir(folder) else []:
                if not name.endswith((".log", ".err")):
                    continue
                with open(os.path.join(folder, name), errors="replace") as f:
                    text += f"--- {name}\n{''.join(f.readlines()[-last_lines:])}\n"
        return text

    def master_log(self) -> str:
        """The logs of all masters, because any of them may have been the leader."""
        text = ""
        for name in self.master_names():
            with open(os.path.join(self.dir, "log", name + ".log"), errors="replace") as f:
                text += f.read()
        return text

    def logs(self):
        print(self.log_text(15), end="", file=sys.stderr)

    def check_logs(self):
        """A mount logs when its own result of a change differs from the masters'. That is an error in every test."""
        folder = os.environ["CAIRN_RUN_DIR"]
        for name in os.listdir(folder) if os.path.isdir(folder) else []:
            if not name.endswith(".log"):
                continue
            with open(os.path.join(folder, name), errors="replace") as f:
                wrong = [line for line in f if (" client.journal_differs " in line or " client.change_refused " in line)
                         and 'error="unauthorized' not in line]  # expected: the mount has no access
            assert not wrong, f"{name}: {len(wrong)} times: {wrong[0]}"


def three_masters(test: Test) -> Test:
    """Marks a test that needs a group of masters, in a script whose other tests do not."""
    vars(test)["masters"] = 3
    return test


def single_master(reason: str) -> Callable[[Test], Test]:
    """Marks a test in which mounts meet on a single master on purpose."""
    def mark(test: Test) -> Test:
        vars(test).update(masters=1, single_master_reason=reason)
        return test

    return mark


def place_in(test, error):
    """The last line of the test's file that ran before the error. An `assert` without a message needs it."""
    frames = traceback.extract_tb(error.__traceback__)
    frame = ([f for f in frames if f.filename == inspect.unwrap(test).__code__.co_filename] or frames)[-1]
    return f"line {frame.lineno}: {frame.line[:150]}"


def main(tests, only_by_name=(), masters=1, tcp=False, is_random=False):
    """Runs each test with a new cluster. Names on the command line select tests, including those in `only_by_name`.
    Prints the results. tests/runner/flaky.py sets CAIRN_ONLY_CASE to repeat one test. A random test is never repeated,
    because its second run would make other calls."""
    wanted = os.environ.pop("CAIRN_ONLY_CASE", "").split() or sys.argv[1:] or [test.__name__ for test in tests]
    if unknown := set(wanted) - {test.__name__ for test in [*tests, *only_by_name]}:
        sys.exit(f"this script has no test named {', '.join(sorted(unknown))}")
    failed = []
    repeatable = {}
    for test in [*tests, *only_by_name]:
        if test.__name__ not in wanted:
            continue
        cluster = Cluster(masters=getattr(test, "masters", masters), tcp=tcp)
        cluster.mounts_need_group = not hasattr(test, "single_master_reason")
        begin = time.monotonic()
        try:
            test(cluster)
            cluster.check_group()  # for mounts that the test has started without Cluster.mount()
            cluster.check_logs()
            assert not crashed_servers(), f"crashed: {crashed_servers()}"
            print(f"ok      {test.__name__} ({time.monotonic() - begin:.1f} s)", flush=True)
        except BaseException as error:
            # Print the reason after the logs: they are long, and their reader may see only the end of the output.
            cluster.logs()
            reason = traceback.format_exc().strip()
            failed.append(f"{test.__name__}: {place_in(test, error)}: {reason.splitlines()[-1][:300]}")
            print(f"FAILED  {test.__name__}\n{reason}", flush=True)
            if isinstance(error, KeyboardInterrupt):
                raise
            if not is_random and not crashed_servers() and races.may_repeat(error, cluster.log_text()):
                repeatable[test.__name__] = cluster.log_text(15) + reason
        finally:
            cluster.clean()
            own_servers.clear()
    if failed and len(repeatable) == len(failed):
        races.offer_repetition(repeatable)
    sys.exit("failed:\n" + "\n".join(failed) if failed else 0)
