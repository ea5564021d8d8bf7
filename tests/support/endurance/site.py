"""The cluster of the endurance test: four machines with servers and three with a mount, with certificates and small caches."""

import contextlib
import fcntl
import json
import os
import signal
import struct
import subprocess
import sys
import uuid
from pathlib import Path

from local_cluster import PATIENCE, run, wait_for
from support import races
from support.hosts import hide_other_mounts
from support.machines import MASTERS, PORT, Machines, Network, address

SERVER_MACHINES, MOUNT_MACHINES, DESK = (1, 2, 3, 4), (5, 6, 7), 8
# Long enough that a busy machine does not end a session during a short fault.
SESSION_SECONDS = 40
MASTER_SETTINGS = {"cluster.session_time": f"{SESSION_SECONDS}s", "cluster.delete_grace": "5s", "memory.records": "1MiB",
                   "memory.blocks": "1MiB", "disk.checkpoint": "1MiB", "chunks.repair_delay": "20s", "chunks.cold_after": "20s",
                   "chunks.audit_period": "5min", "rescue.interval": "1min"}
CHUNKSERVER_SETTINGS = {"memory.unsynced": "16MiB", "memory.cache": "1MiB", "store.scrub_rate": "256KiB"}
MOUNT_OPTIONS = f"cache=4MiB,read_ahead=8MiB,write_buffer=16MiB,mount_timeout={PATIENCE},master_timeout={PATIENCE}"
# Free memory returns to the system soon and in small pages, so the resident size is close to what a program uses.
ALLOCATOR = "thp:never,dirty_decay_ms:1000"
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


def in_own_namespaces():
    """Restarts this program with its own network and mounts. Unmounting a disk also unmounts it for the servers."""
    if os.environ.get("CAIRN_TEST_NETWORK") != str(os.getpid()):
        os.environ["CAIRN_TEST_NETWORK"] = str(os.getpid())
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv])
    hide_other_mounts()
    run(["mount", "--mkdir", "-t", "tmpfs", "cairn-test", "/run/netns"])
    run(["mount", "--make-rshared", "/"])


class Disk:
    """ext4 on a loop device."""

    def __init__(self, place):
        self.place, self.directory = place, f"{place}/cairn"

    def create(self):
        run(["mkfs.ext4", "-q", "-m", "0", "-E", "lazy_journal_init=1", f"{self.place}.image", "2G"])
        self.mount()
        os.mkdir(self.directory)
        run(["sync", "--file-system", self.place])

    def mount(self):
        run(["mount", "--mkdir", "-o", "loop,noinit_itable", f"{self.place}.image", self.place])

    def remount(self):
        wait_for(f"{self.place} to be unused", lambda: run(["umount", self.place], check=False).returncode == 0)
        self.mount()

    def lose_power(self):
        """Data that is not on the disk is lost. All calls fail until remount()."""
        root = os.open(self.place, os.O_RDONLY)
        fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(root)


class Server:
    def __init__(self, site, machine, program, disk_names):
        self.site, self.machine, self.program, self.name = site, machine, program, f"{program}-{machine}"
        self.disks = [Disk(f"{site.folder}/{self.name}{name}") for name in disk_names]
        self.process = None

    def settings(self):
        directories = [disk.directory for disk in self.disks]
        if self.program == "master":
            return {**MASTER_SETTINGS, "master.folder": directories[0], "master.group": self.site.masters,
                    "master.listen": f"{address(self.machine)}:{PORT}"}
        return {**CHUNKSERVER_SETTINGS, "store.directories": ",".join(directories), "chunkserver.masters": self.site.masters,
                "store.kinds": ",".join(f"{directory}=flash" for directory in directories), "chunkserver.listen": f"{address(self.machine)}:9410"}

    def start(self):
        self.site.start(self.machine, self.name, self.program, *[word for key, value in self.settings().items() for word in ("--set", f"{key}={value}")])
        self.process = self.site.processes[-1]

    def pid(self):
        return self.process.pid

    def supervise(self):
        """Only a master without any disk space may exit. It is started again, as its systemd unit would do."""
        if not self.process or self.process.poll() is None:
            return
        last_words = Path(f"{self.site.folder}/{self.name}.err").read_text().strip().rpartition("\n")[2]
        assert self.process.returncode == 1 and last_words.startswith("cairn-master: no_space"), f"{self.name}: status {self.process.returncode}: {last_words}"
        self.start()

    def end(self, number=signal.SIGKILL):
        process, self.process = self.process, None
        process.send_signal(number)
        assert process.wait(PATIENCE) in (0, -number), f"{self.name} ended with status {process.returncode}"


class Mount:
    def __init__(self, site, machine):
        self.site, self.machine, self.name = site, machine, f"mount-{machine}"
        self.path = f"{site.folder}/{self.name}"

    def start(self):
        with contextlib.suppress(FileExistsError):
            os.mkdir(self.path)
        cache = f",cache_dir={self.path}.cache,cache_size=16MiB" if self.machine % 2 == 0 else ""
        self.site.cairn(self.machine, "mount", self.site.masters, self.path, "-o", f"{MOUNT_OPTIONS},host={self.name}{cache}")

    def record(self):
        for file in Path(self.site.env["CAIRN_RUN_DIR"]).glob("*.mount"):
            record = dict(line.split("=", 1) for line in file.read_text().splitlines() if "=" in line)
            if record["mountpoint"] == self.path:
                return record
        return None

    def pid(self):
        return int(self.record()["pid"])

    def end(self):
        """Kills the watchdog and the process, as the death of their machine would."""
        if record := self.record():
            for role in ("guardian_pid", "pid"):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(record[role]), signal.SIGKILL)


class Site(Machines):
    def __init__(self):
        super().__init__(Network(DESK))
        self.env["MALLOC_CONF"] = ",".join(filter(None, [ALLOCATOR, os.environ.get("MALLOC_CONF")]))
        self.master_servers = [Server(self, machine, "master", [""]) for machine in SERVER_MACHINES[:MASTERS]]
        self.chunkservers = [Server(self, machine, "chunkserver", "ab") for machine in SERVER_MACHINES]
        self.all_servers = self.master_servers + self.chunkservers
        self.mounts = [Mount(self, machine) for machine in MOUNT_MACHINES]
        self.fresh_mount = Mount(self, DESK)

    def inside(self, i, args):
        """Cairn tells machines apart by their boot ids."""
        if i in SERVER_MACHINES:
            args = ["unshare", "--mount", "--propagation", "slave", "sh", "-ec", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"',
                    f"{self.folder}/boot-{i}", "setpriv", "--pdeathsig", "KILL", *args]
        return super().inside(i, args)

    def servers_of(self, machine):
        return [server for server in self.all_servers if server.machine == machine]

    def boot(self, machine):
        Path(f"{self.folder}/boot-{machine}").write_text(f"{uuid.uuid4()}\n")
        for server in self.servers_of(machine):
            server.start()

    def up(self):
        self.network.make()
        self.certify()
        for disk in self.disks():
            disk.create()
        for machine in SERVER_MACHINES:
            self.boot(machine)
        wait_for("all servers", lambda: (status := self.overview()) and len(status["servers"]) == len(self.chunkservers) and status["survives"]["masters"])
        for mount in self.mounts:
            mount.start()

    def disks(self):
        return [disk for server in self.all_servers for disk in server.disks]

    def overview(self):
        """The output of `cairn status`, or None while no leader answers."""
        done = self.cairn(DESK, "status", "--master", self.masters, "--json", check=False)
        return json.loads(done.stdout) if done.returncode in (0, 3) else None

    def transfer_leadership(self, master):
        """May have no effect, as during an election."""
        done = self.cairn(DESK, "master", "transfer", "--master", self.masters, f"{address(master.machine)}:{PORT}", check=False)
        assert done.returncode in (0, 1), done.stdout

    def check_logs(self):
        for pattern in ("*.log", "*.err", "run/*.log"):
            for file in Path(self.folder).glob(pattern):
                assert not (crash := races.CRASH.search(file.read_text(errors="replace"))), f"{file}: {crash[0]}"

    def clean(self):
        """Leaves only the logs and the certificates."""
        for mount in [*self.mounts, self.fresh_mount]:
            mount.end()
            subprocess.run(["umount", "--lazy", "--no-canonicalize", mount.path], stderr=subprocess.DEVNULL, timeout=PATIENCE)
        for process in self.processes:
            process.kill()
            process.wait(PATIENCE)
        for disk in self.disks():
            subprocess.run(["umount", "--lazy", disk.place], stderr=subprocess.DEVNULL, timeout=PATIENCE)
            Path(f"{disk.place}.image").unlink(missing_ok=True)
        self.network.clean()
