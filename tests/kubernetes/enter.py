"""enter.py DIRECTORY COMMAND...: runs the command in that directory, as process 1 of new namespaces.

Root inside is an ordinary user outside, so it can change no setting of the machine and signal none of its processes.
The network has no link to the outside. When the command or this program ends, so do all processes and mounts inside.
"""

import ctypes
import os
import signal
import stat
import subprocess
import sys

OUTSIDE_ROOT = 1 << 29  # far above the ids of users, and above the ranges in /etc/subuid
MOUNTS, CGROUPS, HOST_NAME, IPC, USERS, PROCESSES, NETWORK = 1 << 17, 1 << 25, 1 << 26, 1 << 27, 1 << 28, 1 << 29, 1 << 30
LIBC = ctypes.CDLL(None, use_errno=True)


def unshare(namespaces):
    if LIBC.unshare(namespaces) != 0:
        sys.exit(f"this machine allows no new namespaces: {os.strerror(ctypes.get_errno())}")


def end_with_parent():
    LIBC.prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG; a change of the user clears it


def status_of(child):
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def prepare_mounts(folder):
    """The user namespace would lock these mounts. Copies of FUSE mounts would keep them alive."""
    unshare(MOUNTS)
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    with open("/proc/self/mounts") as mounts:
        fuse = [line.split()[1] for line in mounts if line.split()[2].startswith(("fuse.", "fuseblk."))]
    for path in ["/sys/fs/cgroup", *reversed(fuse)]:
        subprocess.run(["umount", "-lci", path], check=False)
    os.mkdir(f"{folder}/dev")
    subprocess.run(["mount", "-t", "tmpfs", "lab", f"{folder}/dev"], check=True)
    os.mknod(f"{folder}/dev/fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
    os.chmod(f"{folder}/dev/fuse", 0o666)
    subprocess.run(["mount", "--bind", f"{folder}/dev/fuse", "/dev/fuse"], check=True)


def run_inside(folder, command):
    unshare(USERS | MOUNTS | CGROUPS | HOST_NAME | IPC | PROCESSES | NETWORK)
    os.kill(os.getpid(), signal.SIGSTOP)  # until the ids are mapped
    os.setgroups([])
    os.setresgid(0, 0, 0)
    os.setresuid(0, 0, 0)
    end_with_parent()
    if child := os.fork():
        return status_of(child)
    end_with_parent()
    os.chdir(folder)
    os.execve(command[0], command, {"PATH": f"{folder}/bin:/usr/sbin:/usr/bin", "HOME": folder, "PYTHONDONTWRITEBYTECODE": "1",
                                    "PYTHONUNBUFFERED": "1"})


def main(folder, *command):
    os.chown(folder, OUTSIDE_ROOT, OUTSIDE_ROOT)
    prepare_mounts(folder)
    if not (child := os.fork()):
        sys.exit(run_inside(folder, command))
    if not os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1]):
        return 1
    for ids in ("uid_map", "gid_map"):
        with open(f"/proc/{child}/{ids}", "w") as file:
            file.write(f"0 {OUTSIDE_ROOT} 65536")
    os.kill(child, signal.SIGCONT)
    return status_of(child)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
