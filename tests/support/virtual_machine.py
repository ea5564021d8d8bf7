"""A Debian 12 with its own kernel, systemd and Cairn's packages, in QEMU. It has real disks and a TPM, and can reboot.
Its network reaches nothing; commands arrive through ssh. Needs `deploy/install-deps.sh --test --long`."""

import glob
import os
import shutil
import subprocess
from pathlib import Path

from local_cluster import run, wait_for
from support.hosts import ALONE, INSTALL_PATIENCE, SOURCE, Layer, cached, fresh_system, packages, reserved_port

ADDRESS = "10.0.0.1"
SLOW_PATIENCE = 1800  # seconds, for an emulated processor on a busy machine
# The guest's clock counts instructions while it works, so a busy machine causes no timeouts there.
EMULATED = ["-accel", "tcg", "-cpu", "Westmere", "-icount", "shift=1"]
FASTER = "mitigations=off norandmaps init_on_alloc=0 apparmor=0 audit=0 quiet"  # options of the kernel, for an emulated processor
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]
SETUP = f"""
  dpkg -i /root/*.deb
  echo node1 >/etc/hostname
  echo '/dev/vda / ext4 defaults 0 0' >/etc/fstab
  printf '[Match]\\nName=e*\\n[Network]\\nAddress={ADDRESS}/24\\nLinkLocalAddressing=no\\n' >/etc/systemd/network/test.network
  systemctl enable systemd-networkd"""


def bootable_system(commands):
    """The layers of a fresh system with a kernel and Cairn's dependencies, in which these commands have run."""
    fresh = fresh_system()
    needed = run([f"{SOURCE}/deploy/install-deps.sh", "--run", "--list"]).stdout.split()
    script = f"""
      apt-get -q update
      apt-get -q install -y --no-install-recommends linux-image-cloud-amd64 udev e2fsprogs {' '.join(needed)}
      {commands}
      apt-get clean"""
    folder = cached("bootable", (fresh, script), lambda folder: Layer([fresh], folder).run("sh", "-ec", script))
    return [os.path.join(folder, "upper"), fresh]


class VirtualMachine:
    """`disks` are names: each becomes /dev/disk/by-id/virtio-NAME. `commands` run once, with this machine's network."""

    def __init__(self, folder, disks, commands):
        self.folder, self.disks, self.port, self.processes = folder, disks, reserved_port(), []
        below = bootable_system(commands)
        self.kernel, self.initrd = (glob.glob(f"{below[0]}/boot/{name}-*")[0] for name in ("vmlinuz", "initrd.img"))
        system = Layer(below, f"{folder}/system")
        os.mkdir(f"{system.upper}/root", 0o700)
        for package in packages():
            shutil.copy(package, f"{system.upper}/root")
        system.run("sh", "-ec", SETUP)
        run([*ALONE, "sh", "-ec", 'mount -t overlay overlay -o "$0" "$1"; mke2fs -q -t ext4 -d "$1" "$2" 3G', system.options, system.root,
             f"{folder}/system.disk"], INSTALL_PATIENCE)
        for name in disks:
            run(["truncate", "--size=8G", f"{folder}/{name}.disk"])

    def start(self):
        tpm, fast = Path(self.folder, "tpm.sock"), os.environ.get("CAIRN_KVM") == "1"
        tpm.unlink(missing_ok=True)
        self._spawn("swtpm", "socket", "--tpm2", "--tpmstate", f"dir={self.folder}", "--ctrl", f"type=unixio,path={tpm}")
        wait_for("the TPM", tpm.exists)
        drives = [word for name in ("system", *self.disks) for word in (
            "-drive", f"file={self.folder}/{name}.disk,format=raw,if=none,id={name},cache=unsafe,discard=unmap",
            "-device", f"virtio-blk-pci,drive={name},serial={name}")]
        self._spawn("qemu-system-x86_64", "-nodefaults", "-no-reboot", "-display", "none", "-m", "2048", "-serial", "stdio",
                    *(["-enable-kvm", "-cpu", "host"] if fast else EMULATED), *drives,
                    "-kernel", self.kernel, "-initrd", self.initrd, "-append", f"root=/dev/vda rw console=ttyS0 panic=-1 {FASTER}",
                    "-nic", f"user,model=virtio-net-pci,restrict=on,net=10.0.0.0/24,hostfwd=tcp:127.0.0.1:{self.port}-{ADDRESS}:22",
                    "-chardev", f"socket,id=tpm,path={tpm}", "-tpmdev", "emulator,id=tpm,chardev=tpm", "-device", "tpm-tis,tpmdev=tpm")
        wait_for("the machine to boot", lambda: self.processes[-1].poll() is not None or self.attempt("true").returncode == 0, SLOW_PATIENCE)
        assert self.processes[-1].poll() is None, Path(self.folder, "console").read_text(errors="replace")[-3000:]

    def _spawn(self, *command):
        with open(f"{self.folder}/console", "a") as log:
            self.processes.append(subprocess.Popen([*WITH_PARENT, *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def attempt(self, script):
        """Runs a script as root, up to the first command that fails."""
        options = ("BatchMode=yes", "ConnectTimeout=60", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=error",
                   "KexAlgorithms=curve25519-sha256", "IdentitiesOnly=yes")
        return run(["ssh", "-F", "none", *(f"-o{option}" for option in options), "-i", f"{fresh_system()}/root/.ssh/id_ed25519",
                    "-p", str(self.port), "root@127.0.0.1", f"set -e; {script}"], SLOW_PATIENCE, check=False)

    def run(self, script):
        """The same, but the script must succeed. Returns its output."""
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\nstatus {done.returncode}: {done.stdout[-3000:]}"
        return done.stdout

    def reboot(self):
        self.attempt("systemctl poweroff")  # the connection may end first
        self.processes[-1].wait(SLOW_PATIENCE)
        self.end()
        self.start()

    def end(self):
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.wait()
