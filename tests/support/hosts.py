"""Test machines: a fresh Debian, from apt's mirror or Debian's archive, and hosts based on it. Each host has
systemd, a network and a disk in its own namespaces, so it disappears with its first process. The kernel's settings in /proc and
/sys are read-only there, except for the host's cgroups and the FUSE connections. Needs root, mmdebstrap, overlayfs and
cgroup2. The systems are made once for all clones, and Cairn's packages once per build.
Also separates the ports and mounts of tests that share this machine."""

import contextlib
import ctypes
import functools
import glob
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path

from local_cluster import PATIENCE, run, wait_for

sys.path.append(str(Path(__file__).resolve().parents[2] / "deploy" / "portable"))
from apt_mirror import NoSource, possible_sources, with_updates, working_sources  # noqa: E402
from cache import CACHE, cached, latest  # noqa: E402

SOURCE = os.environ.get("CAIRN_SOURCE_DIR") or os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
BUILD = os.environ.get("CAIRN_BUILD_DIR") or os.path.join(SOURCE, "build", "release")
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
RELEASES = {"bookworm": "Debian 12", "trixie": "Debian 13"}
PACKAGES = {"bookworm": "systemd-sysv,dbus,iproute2,openssh-server", "trixie": "systemd-sysv",
            "bullseye": "systemd-sysv,dbus,iproute2"}  # hosts do not boot Debian 13
MASKED_UNITS = (
    # These would change this machine's kernel or disks, or mount writable settings below /sys.
    "systemd-sysctl.service", "systemd-binfmt.service", "fstrim.timer", "sys-kernel-config.mount", "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    # These only take time.
    "apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_reap.service", "getty.target")
# All hosts share one ssh key, and accept each other without asking. The default key exchange is slow.
SSH_SETUP = """
  mkdir -p -m 700 /root/.ssh
  ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
  cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
  printf 'StrictHostKeyChecking accept-new\\nKexAlgorithms curve25519-sha256\\n' >/root/.ssh/config"""
# For dpkg-deb. Compression would take most of the time for building a package.
UNCOMPRESSED = {"DPKG_DEB_COMPRESSOR_TYPE": "none"}
INSTALL_PATIENCE = 10 * PATIENCE  # for commands that download and install packages
# Mounts /proc in "$root". Most kernel settings belong to no namespace, so writing them would change this machine.
MOUNT_PROC = """
mount -t proc proc "$root/proc"
for part in sys sysrq-trigger irq bus fs acpi; do
  [ ! -e "$root/proc/$part" ] || mount --bind -o ro "$root/proc/$part" "$root/proc/$part"
done
"""
# Runs a process in its own namespaces. It ends with its parent, and so do all processes that it has started.
ALONE = ["setpriv", "--pdeathsig", "KILL",
         "unshare", "--fork", "--kill-child", "--propagation", "private", "--mount", "--pid"]


class NotHere(Exception):
    """This machine lacks something that the test needs."""


def shared(name, inputs, make):
    """Returns a directory in the build directory that `make(directory)` has filled. Tests that run later or at the same
    time get the same one while `inputs` stays the same. They must not change it. For files that do not depend on the build,
    use cached()."""
    return latest(Path(os.path.abspath(BUILD), "shared", name), inputs, make)


def apt_settings():
    """apt's settings for reaching the mirror, such as proxies."""
    dump = run(["apt-config", "dump"]).stdout.splitlines()
    return "".join(f"{line}\n" for line in dump if line.startswith("Acquire::") and '""' not in line and "::Languages" not in line)


@functools.cache
def fresh_system(release="bookworm"):
    """The root directory of a minimal Debian with systemd. That of the hosts also allows root to log in with ssh."""
    options = ["--mode=root", "--variant=minbase", "--format=directory", f"--include={PACKAGES[release]}", "--dpkgopt=force-unsafe-io",
               "--dpkgopt=path-exclude=/usr/share/locale/*", '--aptopt=Acquire::Languages "none"']
    suites = with_updates(release) if release in RELEASES else [release]  # Debian 11 gets no updates any more
    mirrors, settings = [possible_sources(suite) for suite in suites], apt_settings()

    def make(folder):
        if not shutil.which("mmdebstrap"):
            raise NotHere("mmdebstrap is not installed (deploy/install-deps.sh --test)")
        try:
            sources = "".join(f"{line}\n" for line in working_sources(suites))
        except NoSource as error:
            raise NotHere(f"apt finds no source of {RELEASES.get(release, release)}: {error}") from None
        root = os.path.join(folder, "root")
        hide_other_mounts()  # if mmdebstrap is killed, its mounts of /dev and /sys must not remain for rmtree
        made = subprocess.run(["mmdebstrap", *options, release, root, "-"], input=sources, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=INSTALL_PATIENCE, check=False)
        if made.returncode != 0:
            raise NotHere(f"a fresh {RELEASES.get(release, release)} cannot be had from this machine's mirror: {made.stdout[-1000:]}")
        Path(root, "etc/apt/apt.conf.d/90test").write_text(settings)
        for unit in MASKED_UNITS:
            os.symlink("/dev/null", f"{root}/etc/systemd/system/{unit}")
        if "openssh-server" in PACKAGES[release]:
            run(["chroot", root, "sh", "-ec", SSH_SETUP])

    return os.path.join(cached(f"fresh-{release}", (options, MASKED_UNITS, SSH_SETUP, mirrors, settings), make), "root")


def package_inputs():
    """The size and time of each file from which the packages are made."""
    paths = [os.path.join(BUILD, name) for name in ("bin/cairn", "bin/cairn-master", "bin/cairn-chunkserver", "cmake_install.cmake")]
    paths += glob.glob(os.path.join(BUILD, "bin", "cairn-csi"))
    paths += [os.path.join(SOURCE, name) for name in ("README.md", "CHANGELOG.md", "LICENSE")]
    for top in ("deploy", "docs"):
        paths += [os.path.join(folder, name) for folder, _, names in os.walk(os.path.join(SOURCE, top)) for name in names if "__pycache__" not in folder]
    return [(path, os.stat(path).st_size, os.stat(path).st_mtime_ns) for path in sorted(paths)]


def build_packages(folder, **env):
    run([os.path.join(SOURCE, "deploy", "build-packages.sh"), "--build", BUILD, "--out", folder], INSTALL_PATIENCE, env={**os.environ, **UNCOMPRESSED, **env})


@functools.cache
def package_folder():
    """The packages of the programs in the build directory, with those of their debug symbols. Compiles nothing."""
    return shared("packages", package_inputs(), build_packages)


def packages():
    """The paths of the three packages that users install."""
    names = ("cairn-chunkserver", "cairn-master", "cairn")
    return [path for name in names for path in glob.glob(f"{package_folder()}/{name}_*.deb")]


def installed_system(release="bookworm"):
    """The layers of a fresh system in which the manual's commands have installed the packages. These stay in /root."""
    fresh = fresh_system(release)
    commands = Manual().block("apt-get install -y ./cairn")

    def make(folder):
        system = Layer([fresh], folder)
        os.mkdir(f"{system.upper}/root", 0o700)
        for package in packages():
            shutil.copy(package, f"{system.upper}/root")
        system.run("bash", "-ec", "cd; " + commands)

    return [os.path.join(shared(f"installed-{release}", (fresh, package_folder(), commands), make), "upper"), fresh]


def system_with_repository(*names):
    """The layers of a fresh system in which apt can install these packages and Cairn's dependencies, without a network."""
    fresh = fresh_system()
    needed = run([f"{SOURCE}/deploy/install-deps.sh", "--run", "--list"]).stdout.split()
    script = f"""
      apt-get -q update
      apt-get -q install -y --download-only --no-install-recommends {' '.join([*needed, *names])}
      mkdir /srv/apt
      mv /var/cache/apt/archives/*.deb /srv/apt
      rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /etc/apt/sources.list.d/*
      echo 'deb [trusted=yes] file:/srv/apt ./' >/etc/apt/sources.list"""

    def make(folder):
        system = Layer([fresh], folder)
        system.run("sh", "-ec", script)
        run(["sh", "-ec", "dpkg-scanpackages . >Packages"], cwd=f"{system.upper}/srv/apt")

    return [os.path.join(cached("with-repository", (fresh, script), make), "upper"), fresh]


class Manual:
    def __init__(self):
        self.blocks = []
        for page in ("install", "production", "by-hand", "upgrade", "mount", "security", "administration", "monitoring", "recovery", "ansible", "recipes",
                     "mirror", "encrypted-disks", "join", "trash", "backups"):
            with open(os.path.join(SOURCE, "docs", f"{page}.md")) as f:
                self.blocks += re.findall(r"^ *```\w*\n(.*?)^ *```$", f.read(), re.S | re.M)

    def block(self, words, number=0):
        """Returns the code block that contains `words`; `number` chooses among several, in the order of the pages."""
        found = [block for block in self.blocks if words in block]
        assert len(found) > number, f"the manual has no commands with '{words}'"
        return found[number]


def reserved_port():
    """A port on 127.0.0.1 that the kernel gives to no other test while this process runs. It refuses connections until
    a server listens on it with SO_REUSEADDR."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        port = holder.getsockname()[1]
        holder.detach()
    return port


def hide_other_mounts():
    """Moves this process into its own mount namespace, without Cairn mounts and without the mounts of other tests.
    Commands that look at all mounts then see only this test's, and its containers keep no mount of another test alive."""
    libc = ctypes.CDLL(None, use_errno=True)
    clone_newns, detach_without_following = 0x20000, 0x2 | 0x8
    if libc.unshare(clone_newns) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a mount namespace")
    run(["mount", "--make-rprivate", "/"])
    with open("/proc/self/mounts", "rb") as f:
        mounts = [line.split()[1:3] for line in f]
    needed = [os.fsencode(os.path.realpath(path)) + b"/" for path in (SOURCE, BUILD, CACHE, tempfile.gettempdir())]
    for escaped, kind in mounts:
        path = re.sub(rb"\\([0-7]{3})", lambda match: bytes([int(match[1], 8)]), escaped)
        foreign = kind in (b"fuse.cairn", b"fuseblk.cairn") or path.startswith(needed[-1] + b"cairn-")
        if foreign and not any(folder.startswith(path + b"/") for folder in needed):
            libc.umount2(path, detach_without_following)  # fails if it was below an earlier one


class Layer:
    """An overlay: shows the directories in `below`, the uppermost first, and stores changes in its own files.
    Mounted only while it is used."""

    def __init__(self, below, folder):
        for name in ("upper", "work", "root"):
            os.makedirs(os.path.join(folder, name))
        self.upper = os.path.join(folder, "upper")
        self.root = os.path.join(folder, "root")
        self.below = below
        self.options = f"lowerdir={':'.join(below)},upperdir={folder}/upper,workdir={folder}/work"

    def run(self, *args):
        """Runs a command with the layer as its root, and this machine's network. Returns its output."""
        # The namespace must drop its copies of this machine's mounts, or other tests could not end theirs.
        script = """
          root=$2
          mount -t overlay overlay -o "$1" "$root" """ + MOUNT_PROC + """
          mount --bind /dev "$root/dev"
          mount --bind /etc/resolv.conf "$root/etc/resolv.conf"
          cd "$root"; shift 2
          mkdir -p old
          pivot_root . old
          umount -l /old
          exec "$@" """
        env = {"PATH": PATH, "HOME": "/root", "LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
        env.update({name: value for name, value in os.environ.items() if name.endswith("_proxy")})
        return run([*ALONE, "sh", "-ec", script, "sh", self.options, self.root, *args], INSTALL_PATIENCE, env=env).stdout

    def as_below(self):
        """For layers on top of this one, when it no longer changes."""
        return [self.upper, *self.below]


class Network:
    """A switch in its own namespace, which other networks cannot reach."""

    def __init__(self):
        self.holder = self.namespace()
        self.ports = 0
        self.port_of = {}
        self.inside(self.holder.pid, "ip link add switch type bridge; ip link set switch up")

    @staticmethod
    def namespace():
        """An idle process with its own network, for others to enter."""
        holder = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "sleep", "infinity"],
                                  stdin=subprocess.DEVNULL)
        ours = os.readlink("/proc/self/ns/net")
        wait_for("the network's namespace", lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != ours)
        return holder

    @staticmethod
    def inside(pid, script):
        """Runs a script in the network namespace of this process."""
        run(["nsenter", "-t", str(pid), "-n", "sh", "-ec", script])

    def plug_in(self, pid, address):
        """Gives the network namespace of `pid` an interface with this address. The hardware address follows from it, so
        the others' ARP caches stay valid when a host reboots or is replaced."""
        self.unplug(address)
        self.ports += 1
        port = self.port_of[address] = f"port{self.ports}"
        self.inside(self.holder.pid, f"""
          ip link add {port} type veth peer name eth0 address 02:00:{socket.inet_aton(address).hex(':')} netns {pid}
          ip link set {port} master switch up""")
        self.inside(pid, f"ip link set lo up; ip address add {address}/24 dev eth0; ip link set eth0 up")

    def unplug(self, address):
        """Pulls the cable. The port may be gone already, together with its host."""
        if port := self.port_of.pop(address, None):
            self.inside(self.holder.pid, f"ip link delete {port} || true")

    def end(self):
        self.holder.kill()
        self.holder.wait()


BOOT = """
root=$1 name=$2 options=$3 boot_id=$4
mount -t overlay overlay -o "$options" "$root"
""" + MOUNT_PROC + """
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
while read -r device major minor; do mknod -m 666 "$root/dev/$device" c "$major" "$minor"; done <<DEVICES
null 1 3
zero 1 5
full 1 7
random 1 8
urandom 1 9
tty 5 0
fuse 10 229
loop-control 10 237
DEVICES
while read -r link target; do ln -s "$target" "$root/dev/$link"; done <<LINKS
ptmx pts/ptmx
fd /proc/self/fd
stdin fd/0
stdout fd/1
stderr fd/2
LINKS
if [ -n "$boot_id" ]; then
  echo "$boot_id" >"$root/run/boot_id"
  mount --bind -o ro "$root/run/boot_id" "$root/proc/sys/kernel/random/boot_id"
fi
hostname "$name"
echo "$name" >"$root/etc/hostname"
cd "$root"
mkdir -p old
pivot_root . old
umount -l /old
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --log-target=null --show-status=false
"""


class Host:
    """A host with its own layer on top of `below`, stored in `folder`. Its disk survives stop(); start() boots it.
    Cairn takes all hosts for one machine that never reboots, unless they have `own_boot_id`."""

    def __init__(self, name, address, below, network, folder, own_boot_id=False):
        self.name, self.address, self.network = name, address, network
        self.layer = Layer(below, os.path.join(folder, name))
        self.boot_log = os.path.join(folder, name, "boot.log")
        self.own_boot_id = own_boot_id
        self.cgroup = None
        self.process = None
        self.init = None

    def start(self):
        with open("/proc/mounts") as f:
            mounts = [line.split() for line in f]
        tree = next((words[1] for words in mounts if words[2] == "cgroup2"), None)
        if tree is None:
            raise NotHere("systemd on a host needs cgroup2 to be mounted here")
        self.cgroup = os.path.join(tree, f"cairn-test-{os.getpid()}-{self.name}")
        os.makedirs(self.cgroup, exist_ok=True)
        boot = [*ALONE, "--uts", "--ipc", "--cgroup", "--net", "bash", "-ec", BOOT, "bash", self.layer.root, self.name,
                self.layer.options, str(uuid.uuid4()) if self.own_boot_id else ""]
        with open(self.boot_log, "a") as log:
            self.process = subprocess.Popen(["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.cgroup, *boot],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for(f"{self.name} to have a first process", self._find_init)
        self.network.plug_in(self.init, self.address)

    def wait_booted(self):
        # This fails until systemd and D-Bus respond.
        wait_for(f"{self.name} to boot", lambda: self.attempt("systemctl is-system-running --wait")[1].strip() in ("running", "degraded"))

    def _find_init(self):
        if self.process.poll() is not None:
            with open(self.boot_log) as f:
                raise AssertionError(f"{self.name} did not boot: {f.read()[-2000:]}")
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as f:
            children = f.read().split()
        if not children:
            return False
        self.init = int(children[0])
        with open(f"/proc/{self.init}/comm") as f:
            return f.read().strip() == "systemd"

    def _enter(self, *args):
        return ["nsenter", "-t", str(self.init), "-m", "-u", "-i", "-n", "-p", "-C",
                "env", "-i", f"PATH={PATH}", "HOME=/root", "LC_ALL=C.UTF-8", *args]

    def run(self, script, timeout=PATIENCE):
        """Runs a script as root, up to the first command that fails. Returns its output."""
        status, output = self.attempt(script, timeout)
        assert status == 0, f"on {self.name}: {script}\nstatus {status}: {output[-3000:]}"
        return output

    def attempt(self, script, timeout=PATIENCE):
        """The same, but returns status and output."""
        done = subprocess.run(self._enter("bash", "-ec", f"cd; {script}"), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                              timeout=timeout, check=False)
        return done.returncode, done.stdout

    def write(self, path, text):
        done = subprocess.run(self._enter("tee", path), input=text, text=True, stdout=subprocess.DEVNULL, timeout=PATIENCE,
                              check=False)
        assert done.returncode == 0, f"{path} on {self.name}"

    def print_logs(self):
        if self.init:
            print(f"--- {self.name}\n{self.attempt('journalctl -q -n 15 --no-pager')[1]}", file=sys.stderr)

    def stop(self, power_lost=False):
        """Shuts down, or cuts the power. The disk keeps its data."""
        if self.process is None:
            return
        if not power_lost and self.init:
            os.kill(self.init, signal.SIGRTMIN + 4)  # systemd(1): like `systemctl poweroff`
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(PATIENCE)
        self.process.kill()  # also kills all processes of the host
        self.process.wait()
        self.process = self.init = None
        wait_for(f"the end of {self.name}'s last processes", self._remove_cgroup)

    def _remove_cgroup(self):
        try:
            for folder, _, _ in os.walk(self.cgroup, topdown=False):
                os.rmdir(folder)
        except OSError:  # some processes are still ending
            return False
        return True
