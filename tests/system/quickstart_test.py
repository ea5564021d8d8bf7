"""deploy/quickstart.sh on a system that cannot build Cairn: Debian 11 with its own podman, and a locally made image of
Debian 12. Each test continues where the previous one has ended. This machine's ccache saves most of the compiling."""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from local_cluster import run, wait_for
from support.hosts import ALONE, BUILD, INSTALL_PATIENCE, PATH, SOURCE, Layer, NotHere, fresh_system, hide_other_mounts
from support.podman import pack_builder_base

BUILD_PATIENCE = 3 * INSTALL_PATIENCE  # with an empty ccache
IMAGES = ["CAIRN_BUILD_BASE=localhost/base", "CAIRN_MICROMAMBA=localhost/base"]
# The mirror needs this machine's network. Podman cannot store images on an overlay, so they go to /home.
BOOT = """
  mount -t overlay overlay -o "$1" "$2"
  cd "$2"
  mkdir -p old headers
  mount -t proc proc proc
  mount -t sysfs sysfs sys
  mount -t cgroup2 -o ro cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs dev
  cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/fuse /dev/fd /dev/std* dev/
  chmod 666 dev/fuse
  mkdir -m 1777 dev/shm dev/pts
  mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  mount --bind "$3" home
  mount --bind -o ro /usr/include headers
  cp /etc/resolv.conf /etc/hosts etc/
  ln -sf /proc/self/mounts etc/mtab
  pivot_root . old
  umount -l /old
  trap "exit 0" TERM
  touch /home/booted
  sleep infinity & wait"""
INSTALL = """
  apt-get -q update
  apt-get -q install -y --no-install-recommends podman crun uidmap fuse-overlayfs fuse3 sudo libnss-systemd
  useradd --create-home --uid 1000 alice
  echo 'alice ALL=(ALL:ALL) NOPASSWD:SETENV: ALL' >/etc/sudoers.d/alice
  install -d -m 700 -o alice /run/user/1000
  mkdir -p /home/containers /var/lib/containers
  mount --bind /home/containers /var/lib/containers
  rm /usr/bin/{diff,cmp,find,xargs,awk,setpriv}"""
CONTAINERS_CONF = """
[containers]
cgroups = "disabled"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
"""
# ccache compares the locale and the system's headers, and the mirror may have later ones than this machine.
LOCALE = shlex.join(f"--env={name}={os.environ[name]}" for name in ("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES") if name in os.environ)
PODMAN = f"""#!/bin/bash
[ "$1" != run ] || set -- run --volume /headers:/usr/include:ro {LOCALE} "${{@:2}}"
exec /usr/bin/podman "$@"
"""
# Like Docker for a user outside of its group.
DOCKER = """#!/bin/sh
[ "$(id -u)" != 0 ] || exec podman "$@"
echo 'permission denied while trying to connect to the Docker daemon socket' >&2
exit 1
"""


def link_or_copy(source, target):
    with contextlib.suppress(FileNotFoundError):  # another build may use the cache
        try:
            os.link(source, target)
        except OSError:
            shutil.copy(source, target)


class ForeignSystem:
    """Debian 11, where the user alice has a clone. All its processes and mounts end with its first process."""

    def __init__(self, folder):
        self.home = Path(folder, "home")
        self.home.mkdir()
        self.clone = "/home/alice/my clone"
        layer = Layer([fresh_system("bullseye")], folder)
        self.process = subprocess.Popen([*ALONE, "bash", "-ec", BOOT, "bash", layer.options, layer.root, self.home], stdin=subprocess.DEVNULL)
        wait_for("Debian 11 to start", (self.home / "booted").exists)
        self.init = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().strip()

    def install(self):
        self.as_root(INSTALL)
        for path, text in (("/etc/containers/containers.conf", CONTAINERS_CONF), ("/usr/local/bin/podman", PODMAN), ("/usr/local/bin/docker", DOCKER)):
            self.as_root(f"printf %s {shlex.quote(text)} >{path}; chmod 755 {path}")
        shutil.copytree(SOURCE, self.home / "alice/my clone", symlinks=True, ignore=shutil.ignore_patterns("build", ".git", ".cache", "node_modules"))
        (self.home / "alice/my clone/build/container").mkdir(parents=True)
        self.as_root("chown -R alice: /home/alice")
        pack_builder_base("bookworm", self.home / "base.tar", "--exclude=./dev/*")
        self.run("podman import --quiet /home/base.tar localhost/base")

    def share_compiler_cache(self):
        """ccache replaces files instead of changing them, so alice needs to own only the directories."""
        original = run(["ccache", "--get-config", "cache_dir"]).stdout.strip()
        cache = self.home / "alice/my clone/build/container/ccache"
        if os.path.isdir(original):
            shutil.copytree(original, cache, copy_function=link_or_copy, ignore=shutil.ignore_patterns("tmp", "*lock", "stats"))
        for directory, _, _ in os.walk(cache):
            os.chown(directory, 1000, 1000)

    def enter(self, user, *words):
        proxies = [f"{name}={value}" for name, value in os.environ.items() if name.endswith("_proxy")]
        return ["nsenter", "-t", self.init, "-m", "-p", f"--setuid={user}", f"--setgid={user}", "env", "-i", f"PATH={PATH}", *proxies, *words]

    def as_root(self, script):
        return run(self.enter(0, "HOME=/root", "DEBIAN_FRONTEND=noninteractive", "bash", "-ec", script), INSTALL_PATIENCE).stdout

    def command(self, script):
        return self.enter(1000, "HOME=/home/alice", "XDG_RUNTIME_DIR=/run/user/1000", *IMAGES,
                          "bash", "-ec", f'cd {shlex.quote(self.clone)}; export PATH="$PWD/build/release/bin:$PATH"; {script}')

    def run(self, script):
        """Runs a script as alice, in the clone."""
        return run(self.command(script), BUILD_PATIENCE).stdout

    def assert_alice_owns_the_build(self):
        assert self.run("shopt -s globstar; stat -c %U build/release/** build/container/release/** | sort -u") == "alice\n"

    def end(self):
        os.kill(int(self.init), signal.SIGTERM)
        self.process.wait()


def ctrl_c_ends_the_container(system):
    # The lock keeps the build from ending first.
    command = system.command("exec 9>build/container/lock; flock 9; deploy/quickstart.sh 9>&- || exit")
    log = system.home / "interrupted.log"
    with open(log, "w") as output:
        script = subprocess.Popen(["env", "--default-signal=INT", *command], stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
    wait_for("the container", lambda: script.poll() is not None or "Waiting for another build" in log.read_text(), INSTALL_PATIENCE)
    assert script.poll() is None, log.read_text()[-3000:]
    os.killpg(script.pid, signal.SIGINT)
    script.wait(INSTALL_PATIENCE)
    # podman fails if a container disappears during the listing.
    wait_for("the container to be removed", lambda: not system.run("podman ps --all --quiet 2>/dev/null || echo failed"))
    system.run("test ! -e build/release/bin")


def the_readme_works_with_rootless_podman(system):
    system.share_compiler_cache()
    start, tour = re.findall(r"^```sh\n(.*?)^```", Path(SOURCE, "README.md").read_text(), re.S | re.M)[:2]
    output = system.run(re.sub(r".*(tests/run.sh|cairn dashboard).*", "", start + tour))
    assert "all are identical" in output, output
    assert system.run("stat -c %U /mnt/cairn/quickstart") == "alice\n"
    system.assert_alice_owns_the_build()


def the_programs_load_nothing_from_the_host(system):
    """For an unknown name, glibc would load libnss_systemd. OpenSSL would lack its algorithms with this configuration."""
    system.run(r"""
      printf 'openssl_conf=a\n[a]\nproviders=b\n[b]\nnull=c\n[c]\nactivate=1\n' >/tmp/openssl.cnf
      export OPENSSL_CONF=/tmp/openssl.cnf LD_LIBRARY_PATH=$(echo /lib/*-linux-gnu)
      cairn local up --directory ~/tls --tcp
      cairn local down --directory ~/tls""")
    output = system.run("grep systemd /etc/nsswitch.conf; LD_DEBUG=libs cairn quota set /mnt/cairn --user unknown --bytes 1G || true")
    loaded = re.findall("calling init: (.*)", output)
    assert "'unknown'" in output and "libnss" not in output and loaded and all(path.startswith(system.clone) for path in loaded), output


def a_second_run_with_sudo_builds_nothing(system):
    files = "stat -c '%n %i %y' build/release/*/* build/container/release/bin/*"
    before = system.run(files)
    output = system.run(f"sudo {shlex.join(IMAGES)} deploy/quickstart.sh")
    assert "is up to date" in output and system.run(files) == before, output
    assert system.run("stat -c %U /mnt/cairn/quickstart") == "alice\n"


def an_open_file_survives_a_crash_and_a_remount_after_an_update(system):
    system.run("""
      exec 3>/mnt/cairn/open
      for file in build/release/*/*; do cp "$file" new; mv new "$file"; done
      kill -KILL "$(sed -n 's/^pid=//p' /run/user/1000/cairn/*.mount)"
      echo one >&3
      cairn remount /mnt/cairn
      echo two >&3""")
    assert system.run("cat /mnt/cairn/open") == "one\ntwo\n"


def a_moved_clone_works_with_an_engine_of_root_and_without_fusermount(system):
    moved = "/home/alice/it's \"moved\", $1"
    system.run(f"""
      cairn local down
      podman save --quiet -o ~/builder.tar localhost/cairn-builder
      sudo podman load --quiet -i ~/builder.tar
      sudo rm /bin/fusermount3 ~/builder.tar
      mv "$PWD" {shlex.quote(moved)}""")
    system.clone = moved
    output = system.run("CAIRN_ENGINE=docker deploy/quickstart.sh '/mnt/of root'")
    assert "the cluster will belong to root" in output and "all are identical" in output, output
    system.assert_alice_owns_the_build()
    system.run("sudo build/release/bin/cairn local down")


TESTS = [ctrl_c_ends_the_container, the_readme_works_with_rootless_podman, the_programs_load_nothing_from_the_host,
         a_second_run_with_sudo_builds_nothing, an_open_file_survives_a_crash_and_a_remount_after_an_update,
         a_moved_clone_works_with_an_engine_of_root_and_without_fusermount]


def main():
    hide_other_mounts()
    try:
        if "VERSION_CODENAME=bookworm" not in Path("/etc/os-release").read_text():
            raise NotHere("the container shares this machine's headers, which needs Debian 12")
        with tempfile.TemporaryDirectory(prefix="quickstart-test-", dir=BUILD) as folder:
            system = ForeignSystem(os.path.abspath(folder))
            try:
                system.install()
                for test in TESTS:
                    test(system)
                    print(f"ok      {test.__name__}", flush=True)
            finally:
                system.end()
    except NotHere as missing:
        print(f"not tested: {missing}", flush=True)
        sys.exit(77)


if __name__ == "__main__":
    main()
