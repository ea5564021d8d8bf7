"""A tiny system with the glibc of RHEL 8, busybox and the release's programs. It runs checks.sh in a chroot, or on
another kernel in QEMU. Its only network is loopback."""

import os
import shutil
import subprocess
from pathlib import Path

from local_cluster import run
from support.hosts import ALONE, INSTALL_PATIENCE, cached
from support.release.files import CONDA_PLATFORMS, Mirror

HERE = Path(__file__).parent
GLIBC_FILES = ("ld-*", "libc[.-]*", "libm[.-]*", "libdl[.-]*", "librt[.-]*", "libpthread[.-]*", "libnss_files[.-]*")
CHECKS_PATIENCE = 3600  # seconds, for an emulated processor on a busy machine
CHROOT = """
  mount --bind "$0" "$0"; cd "$0"
  mount -t proc none proc; mount -t sysfs none sys; mount -t tmpfs none tmp; mount -t tmpfs -o mode=755 none run
  mount -t tmpfs none dev; cp -a /dev/null /dev/zero /dev/urandom /dev/fuse dev
  exec chroot . /bin/busybox env -i /bin/busybox sh /checks.sh "$@"
"""
INIT = """#!/bin/busybox sh
busybox mount -t proc none /proc; busybox mount -t sysfs none /sys; busybox mount -t devtmpfs none /dev
busybox mount -t tmpfs none /tmp; busybox mount -t tmpfs -o mode=755 none /run
[ ! -e /fuse.ko ] || busybox insmod /fuse.ko
busybox sh /checks.sh {groups}
busybox poweroff -f
"""
MACHINES = {"amd64": ["qemu-system-x86_64", "-cpu", "max"], "arm64": ["qemu-system-aarch64", "-machine", "virt", "-cpu", "neoverse-n1"]}
CONSOLES = {"amd64": "ttyS0", "arm64": "ttyAMA0"}


def system_files(libraries):
    """busybox, and a libgcc_s that runs with the old glibc."""
    def make(folder):
        Mirror(Path(folder, "apt"), libraries.arch).unpack(["busybox-static"], Path(folder), dependencies=False)
        run(["micromamba", "create", "--yes", "--prefix", f"{folder}/conda", "--platform", CONDA_PLATFORMS[libraries.arch], "--no-deps",
             "--override-channels", "--channel", "conda-forge", "libgcc"], INSTALL_PATIENCE)
        shutil.rmtree(f"{folder}/apt")

    folder = cached(f"guest-{libraries.arch}", libraries.arch, make)
    return f"{folder}/bin/busybox", f"{folder}/conda/lib/libgcc_s.so.1"


def kernel(arch, release, package):
    """A directory with vmlinuz, and with fuse.ko unless that is built in."""
    def make(folder):
        work = Path(folder, "work")
        mirror = Mirror(work / "apt", arch, release)
        mirror.unpack([mirror.dependency(package)], work / "root", dependencies=False)
        shutil.copy(next((work / "root").rglob("vmlinuz*")), f"{folder}/vmlinuz")
        for module in (work / "root").rglob("fuse.ko*"):
            Path(folder, "fuse.ko").write_bytes(subprocess.check_output(["xz", "-dcf", module]))
        shutil.rmtree(work)

    return Path(cached(f"kernel-{release}-{arch}", package, make))


def passed(output):
    assert "all checks have passed" in output, output[-6000:]
    return output


class Guest:
    def __init__(self, release, folder):
        self.root = Path(folder)
        libraries = self.libraries = release.libraries
        for name in ("bin", "lib64", "etc", "proc", "sys", "dev", "tmp", "run", "root", "srv", "var/lib"):
            (self.root / name).mkdir(parents=True)
        (self.root / "lib").symlink_to("lib64")
        busybox, libgcc = system_files(libraries)
        for program in (busybox, *Path(release.unpacked, "bin").iterdir()):
            shutil.copy(program, self.root / "bin")
        shutil.copy(libgcc, self.root / "lib64")
        for pattern in GLIBC_FILES:
            for library in (libraries.glibc / "lib64").glob(f"{pattern}so*"):
                shutil.copy(library, self.root / "lib64", follow_symlinks=False)
        (self.root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\nalice:x:1000:1000::/:/bin/sh\n")
        shutil.copy(HERE / "checks.sh", self.root)
        run([*libraries.compiler(), "-static", "-fuse-ld=lld", "-o", self.root / "bin/calls", HERE / "calls.c"])

    def in_chroot(self, *groups):
        return passed(run([*ALONE, "--net", "sh", "-ec", CHROOT, self.root, *groups], CHECKS_PATIENCE, check=False).stdout)

    def on_kernel(self, kernel_folder, *groups):
        """The guest's clock counts instructions, so a busy machine causes no timeouts there. With fixed addresses, QEMU
        translates each program only once."""
        init, module, initrd = self.root / "init", self.root / "fuse.ko", Path(f"{self.root}.cpio")
        init.write_text(INIT.format(groups=" ".join(groups)))
        init.chmod(0o755)
        module.unlink(missing_ok=True)
        if (kernel_folder / module.name).exists():
            shutil.copy(kernel_folder / module.name, module)
        run(["sh", "-ec", 'find . | cpio --create --format=newc --quiet >"$0"', initrd], cwd=self.root)
        arch = self.libraries.arch
        done = run(["setpriv", "--pdeathsig", "KILL", *MACHINES[arch], "-accel", "tcg", "-icount", "shift=2,sleep=off", "-rtc", "clock=vm", "-m", "3072",
                    "-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio", "-kernel", kernel_folder / "vmlinuz", "-initrd", initrd,
                    "-append", f"console={CONSOLES[arch]} quiet panic=-1 norandmaps"], CHECKS_PATIENCE, check=False)
        os.unlink(initrd)
        return passed(done.stdout)
