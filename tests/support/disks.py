"""Disks that a test can break, and what the cluster says about them."""

import collections
import contextlib
import json
import os
import subprocess

from local_cluster import CAIRN, run, wait_for

FAILING_DISK = os.path.join(os.path.dirname(os.environ["CAIRN_BIN_DIR"]), "tests", "failing_disk")


class Disk:
    """ext4 on a loop device that can fail and lose power."""

    def __init__(self, folder, place):
        self.image, self.device, self.place, self.loop = f"{folder}/image", f"{folder}/device", place, None
        os.makedirs(self.device)
        os.makedirs(place, exist_ok=True)
        with open(self.image, "w") as f:
            f.truncate(2 << 30)
        self.process = subprocess.Popen([FAILING_DISK, self.image, self.device], stdin=subprocess.DEVNULL)
        wait_for("the device", lambda: os.path.exists(f"{self.device}/disk"))
        self.attach()
        run(["mkfs.ext4", "-q", self.loop])
        run(["mount", self.loop, place])

    def attach(self):
        self.loop = run(["losetup", "--find", "--show", "--direct-io=on", f"{self.device}/disk"]).stdout.strip()

    def unmount(self):
        """Returns False if the filesystem is still in use."""
        run(["umount", self.place], check=False)
        with open("/proc/self/mounts") as f:
            return not any(line.split()[0] == self.loop for line in f)

    def detach(self):
        """Returns when the kernel has released the filesystem, which then writes nothing more."""
        if not self.loop:
            return
        wait_for("the disk to be unmounted", self.unmount)
        # The mount namespaces of other programs may have copies of the mount. They end with the mount point.
        with contextlib.suppress(OSError):
            os.rmdir(self.place)
            os.mkdir(self.place)
        run(["losetup", "--detach", self.loop])
        loop, self.loop = os.path.basename(self.loop), None

        def released():
            with contextlib.suppress(OSError), open(f"/sys/block/{loop}/loop/backing_file") as f:
                return os.path.realpath(self.device) not in f.read()
            return True

        wait_for("the loop device to be released", released)

    @contextlib.contextmanager
    def failing(self):
        with open(f"{self.image}.fail", "w"):
            pass
        try:
            yield
        finally:
            os.unlink(f"{self.image}.fail")

    def accepts_changes(self):
        """False if ext4 has aborted its journal, because a commit fell into a failure. A timer or any program that
        calls sync(2) can start that commit. The filesystem then stays read-only until it is mounted again."""
        directory = os.open(self.place, os.O_RDONLY)
        try:
            os.utime(directory)
            os.fsync(directory)
            return True
        except OSError:
            return False
        finally:
            os.close(directory)

    def lose_power(self):
        """Data that is not on the disk by now is lost, and so is everything in memory."""
        with self.failing():
            self.detach()
        self.attach()
        run(["mount", self.loop, self.place])

    def clean(self):
        try:
            self.detach()
        finally:
            subprocess.run(["umount", "--lazy", self.device], stderr=subprocess.DEVNULL)
            self.process.kill()
            self.process.wait()


def disks(cluster):
    """The output of `cairn server disks`, by directory."""
    answer = run([CAIRN, "server", "disks", "--json", "--master", cluster.masters()]).stdout
    known = {disk["directory"]: disk for disk in json.loads(answer)}
    return collections.defaultdict(lambda: {"chunks": 0, "state": "not heard of"}, known)
