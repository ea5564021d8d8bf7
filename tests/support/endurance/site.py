"""A cluster with certificates whose machines can be cut off and lose power. Each machine is a network namespace."""

import contextlib
import dataclasses
import fcntl
import json
import os
import signal
import struct
import subprocess
import sys
import uuid
from pathlib import Path

from local_cluster import CAIRN, PATIENCE, run, wait_for
from support import races
from support.hosts import hide_other_mounts
from support.machines import MASTERS, PORT, Machines, Network, address

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


@dataclasses.dataclass
class Plan:
    """Machines count from 1. The first three have a master. The administrator's desk follows the last machine."""

    chunkservers: int  # on the first machines
    disks: int  # per chunkserver
    mounts: dict  # the options of each machine's mount; {path} is its mountpoint
    desk_mount: str  # its options
    master_settings: dict = dataclasses.field(default_factory=dict)
    chunkserver_settings: dict = dataclasses.field(default_factory=dict)


def survives_a_machine(status):
    survives = status["survives"]
    return survives["known"] and survives["machines"] > 0 and survives["masters"] > 0 and all(server["alive"] for server in status["servers"])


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
            return {**self.site.plan.master_settings, "master.folder": directories[0], "master.group": self.site.masters,
                    "master.listen": f"{address(self.machine)}:{PORT}"}
        return {**self.site.plan.chunkserver_settings, "store.directories": ",".join(directories), "chunkserver.masters": self.site.masters,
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
    def __init__(self, site, machine, options):
        self.site, self.machine, self.name, self.options = site, machine, f"mount-{machine}", options
        self.path = f"{site.folder}/{self.name}"

    def start(self):
        with contextlib.suppress(FileExistsError):
            os.mkdir(self.path)
        options = f"mount_timeout={PATIENCE},host={self.name},{self.options.format(path=self.path)}"
        self.site.cairn(self.machine, "mount", self.site.masters, self.path, "-o", options)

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
    def __init__(self, plan):
        self.plan, self.desk = plan, max(plan.chunkservers, *plan.mounts) + 1
        super().__init__(Network(self.desk))
        self.server_machines = range(1, plan.chunkservers + 1)
        self.master_servers = [Server(self, machine, "master", [""]) for machine in self.server_machines[:MASTERS]]
        self.chunkservers = [Server(self, machine, "chunkserver", "abcd"[:plan.disks]) for machine in self.server_machines]
        self.all_servers = self.master_servers + self.chunkservers
        self.mounts = [Mount(self, machine, options) for machine, options in plan.mounts.items()]
        self.desk_mount = Mount(self, self.desk, plan.desk_mount)

    def inside(self, i, args):
        """Cairn tells the servers' machines apart by their boot ids. A mount must stay in this mount namespace."""
        if args[0] != CAIRN:
            args = ["unshare", "--mount", "--propagation", "slave", "sh", "-ec", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"',
                    f"{self.folder}/boot-{i}", "setpriv", "--pdeathsig", "KILL", *args]
        return super().inside(i, args)

    def servers_of(self, machine):
        return [server for server in self.all_servers if server.machine == machine]

    def switch_on(self, machine):
        Path(f"{self.folder}/boot-{machine}").write_text(f"{uuid.uuid4()}\n")

    def boot(self, machine):
        self.switch_on(machine)
        for server in self.servers_of(machine):
            server.start()

    def up(self):
        self.network.make()
        self.certify()
        for disk in self.disks():
            disk.create()
        for machine in self.server_machines:
            self.boot(machine)
        wait_for("all servers", lambda: (status := self.overview()) and len(status["servers"]) == len(self.chunkservers) and status["survives"]["masters"])
        for mount in self.mounts:
            mount.start()

    def disks(self):
        return [disk for server in self.all_servers for disk in server.disks]

    def command(self, *words):
        """Runs a command for the masters at the desk. It may fail."""
        return self.cairn(self.desk, *words, "--master", self.masters, check=False)

    def overview(self):
        """The output of `cairn status`, or None while no leader answers."""
        done = self.command("status", "--json")
        return json.loads(done.stdout) if done.returncode in (0, 3) else None

    def leading_master(self):
        def found():
            leader = self.status(self.desk)["leader"]
            return next((master for master in self.master_servers if leader == master.settings()["master.listen"]), None)

        return wait_for("a leader", found)

    def make_leader(self, master):
        wait_for(f"{master.name} to lead", lambda: self.leading_master() is master or self.transfer_leadership(master))

    def transfer_leadership(self, master):
        """May have no effect, as during an election."""
        done = self.command("master", "transfer", f"{address(master.machine)}:{PORT}")
        assert done.returncode in (0, 1), done.stdout

    def check_logs(self):
        for pattern in ("*.log", "*.err", "run/*.log"):
            for file in Path(self.folder).glob(pattern):
                assert not (crash := races.CRASH.search(file.read_text(errors="replace"))), f"{file}: {crash[0]}"

    def clean(self):
        """Leaves only the logs and the certificates."""
        for mount in [*self.mounts, self.desk_mount]:
            mount.end()
            subprocess.run(["umount", "--lazy", "--no-canonicalize", mount.path], stderr=subprocess.DEVNULL, timeout=PATIENCE)
        for process in self.processes:
            process.kill()
            process.wait(PATIENCE)
        for disk in self.disks():
            subprocess.run(["umount", "--lazy", disk.place], stderr=subprocess.DEVNULL, timeout=PATIENCE)
            Path(f"{disk.place}.image").unlink(missing_ok=True)
        self.network.clean()
