"""Runs linux_rules_test, coherence_test and parts of restart_test, hold_test and sync_test on Debian 12's own kernel (6.1) in a virtual machine: QEMU with the
kernel from its package, and this machine's files, read-only, below a layer in memory. Needs `deploy/install-deps.sh
--long`. It is slow, because the processor is emulated. CAIRN_KVM=1 uses hardware virtualization, which does not work
inside every virtual machine.

    old_kernel_test.py [--package FILE.deb | --linux 6.12] [--command 'COMMAND ...' | --only-sync]

The default is the kernel of linux-image-amd64, fetched with apt-get.
"""

import glob
import os
import shutil
import subprocess
import sys
import tempfile
import time

from support.hosts import BUILD, cached
from support.virtual_machine import EMULATED, FASTER

ROOT = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
SYSTEM = os.path.join(ROOT, "tests", "system")
MODULES = ["virtio_pci", "virtio_console", "9pnet_virtio", "9p", "overlay", "fuse", "loop"]
MEMORY = "6144"
LONGEST = 5400  # seconds until the virtual machine counts as hanging
KERNEL_PACKAGES = {"6.1": "linux-image-amd64", "6.12": "linux-image-6.12-amd64"}
SYNC_COMMAND = ["python3", f"{SYSTEM}/sync_test.py", "twenty_kills_also_after_sync", "syncfs_covers_stores_into_mappings",
                "a_waiting_call_survives_the_process", "killed_processes_release_a_waiting_call", "an_idle_mount_that_is_stopped_blocks_no_sync",
                "a_container_ends_with_its_files_stored"]
COMMANDS = [
    SYNC_COMMAND,
    [f"{BUILD}/tests/linux_rules_test", "--gtest_brief=1"],
    ["python3", f"{SYSTEM}/coherence_test.py", "each_kind_of_change_is_seen_at_once"],
    ["python3", f"{SYSTEM}/restart_test.py", "open_files_stay", "accepted_writes_stay_while_no_server_has_them",
     "a_hanging_process_is_replaced", "a_request_that_crashes_two_processes_is_dropped"],
    ["python3", f"{SYSTEM}/hold_test.py", "a_held_mount_survives_its_pods"],
]
INIT = """#!/bin/busybox sh
export PATH=/bin
busybox mount -t proc none /proc
busybox mount -t sysfs none /sys
busybox mount -t devtmpfs none /dev
for module in @MODULES@; do busybox insmod /modules/$module || echo "no module $module"; done
busybox mount -t tmpfs -o size=80% none /layer
busybox mkdir /layer/upper /layer/work /layer/root /layer/lower
busybox mount -t 9p -o trans=virtio,version=9p2000.L,ro,cache=loose,msize=262144 host /layer/lower || busybox poweroff -f
busybox mount -t overlay -o lowerdir=/layer/lower,upperdir=/layer/upper,workdir=/layer/work none /layer/root || busybox poweroff -f
cd /layer/root
for folder in proc sys dev; do busybox mount --move /$folder $folder; done
busybox mkdir -p dev/shm dev/pts
busybox mount -t tmpfs none dev/shm
busybox mount -t devpts none dev/pts
busybox ip link set lo up
busybox mount --move . /  # otherwise Linux refuses new user namespaces after chroot
busybox chroot . /bin/bash @SCRIPT@ 2>&1
busybox poweroff -f
"""


def modules_of(lib, version):
    """The files of the modules and their dependencies, in the order in which they must be loaded."""
    done = []
    for module in MODULES:
        shown = subprocess.run(["modprobe", "--show-depends", "-d", lib, "-S", version, module], stdout=subprocess.PIPE, check=True, text=True)
        for line in shown.stdout.splitlines():
            if line.startswith("insmod ") and line.split()[1] not in done:
                done.append(line.split()[1])
    return done


def default_package(version):
    depends = subprocess.run(["apt-cache", "depends", KERNEL_PACKAGES[version]], stdout=subprocess.PIPE, check=True, text=True).stdout
    name = next(line.split()[1] for line in depends.splitlines() if f"linux-image-{version}." in line)

    def download(folder):
        subprocess.run(["apt-get", "download", name], cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)

    return glob.glob(f"{cached(f'kernel-package-{version}', name, download)}/*.deb")[0]


def image_of(folder, package):
    """Unpacks the kernel's package. Returns (kernel, its modules)."""
    subprocess.run(["dpkg-deb", "-x", package, f"{folder}/package"], check=True)
    if not os.path.exists(f"{folder}/package/lib"):
        os.symlink("usr/lib", f"{folder}/package/lib")
    version = os.listdir(f"{folder}/package/lib/modules")[0]
    subprocess.run(["depmod", "-b", f"{folder}/package", version], check=True)
    return f"{folder}/package/boot/vmlinuz-{version}", modules_of(f"{folder}/package", version)


def first_files(folder, modules, script):
    """The initramfs: it loads the modules and switches to this machine's files."""
    root = f"{folder}/first"
    for name in ("bin", "modules", "proc", "sys", "dev", "layer"):
        os.makedirs(f"{root}/{name}")
    shutil.copy("/bin/busybox", f"{root}/bin/busybox")
    for module in modules:
        with open(f"{root}/modules/{os.path.basename(module).removesuffix('.xz')}", "wb") as f:
            subprocess.run(["xz", "-dcf", module], stdout=f, check=True)
    init = INIT.replace("@MODULES@", " ".join(os.path.basename(module).removesuffix(".xz") for module in modules)).replace("@SCRIPT@", script)
    with open(f"{root}/init", "w") as f:
        f.write(init)
    os.chmod(f"{root}/init", 0o755)
    made = f"{folder}/first.cpio"
    with open(made, "wb") as f:
        subprocess.run("find . | cpio -o -H newc --quiet", shell=True, cwd=root, stdout=f, check=True)
    return made


def boot(folder, kernel, first):
    """Boots the virtual machine and prints its output. Returns the last words of the command's script."""
    said = f"{folder}/said"
    fast = os.environ.get("CAIRN_KVM") == "1"
    command = ["qemu-system-x86_64", "-nodefaults", "-no-reboot", "-display", "none", "-m", MEMORY,
               *(["-enable-kvm", "-cpu", "host", "-smp", "2"] if fast else EMULATED), "-kernel", kernel, "-initrd", first,
               "-append", f"console=ttyS0 panic=-1 {FASTER}", "-serial", "stdio",
               "-fsdev", "local,id=host,path=/,security_model=none,readonly=on,multidevs=remap", "-device", "virtio-9p-pci,fsdev=host,mount_tag=host"]
    words = None
    begin = time.monotonic()
    with open(said, "wb") as out:
        machine = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT)
        try:
            machine.wait(LONGEST)
        except subprocess.TimeoutExpired:
            print(f"        it has not ended after {LONGEST} s", flush=True)
        finally:
            machine.kill()
            machine.wait()
    with open(said, errors="replace") as f:
        for line in f:
            print(f"        {line.rstrip()}", flush=True)
            if line.startswith("OLD-KERNEL "):
                words = line.split()[1:]
    print(f"        {time.monotonic() - begin:.0f} s{'' if fast else ', emulated'}", flush=True)
    return words


def main():
    arguments = sys.argv[1:]
    package = arguments[arguments.index("--package") + 1] if "--package" in arguments else None
    commands = [arguments[arguments.index("--command") + 1].split()] if "--command" in arguments else COMMANDS
    if "--only-sync" in arguments:
        commands = [SYNC_COMMAND]
    version = arguments[arguments.index("--linux") + 1] if "--linux" in arguments else "6.1"
    for program in ("qemu-system-x86_64", "busybox", "cpio"):
        assert shutil.which(program), f"{program} is missing: deploy/install-deps.sh --long installs it"
    folder = tempfile.mkdtemp(prefix="cairn-old-kernel-", dir=os.path.join(ROOT, "build"))
    try:
        kernel, modules = image_of(folder, os.path.abspath(package) if package else default_package(version))
        script = f"{folder}/commands.sh"
        with open(script, "w") as f:
            f.write("export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM=dumb\nuname -r\nfailed=0\n")
            for command in commands:
                f.write(f"{' '.join(command)} || {{ echo 'failed: {' '.join(command[:3])}'; failed=$((failed + 1)); }}\n")
            f.write("echo OLD-KERNEL $(uname -r) $failed\n")
        words = boot(folder, kernel, first_files(folder, modules, script))
        assert words and (package or words[0].startswith(f"{version}.")), "it did not get to the end"
        assert words[1] == "0", f"{words[1]} of {len(commands)} failed on {words[0]}"
        print(f"ok      the tests of several mounts on Linux {words[0]}", flush=True)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
