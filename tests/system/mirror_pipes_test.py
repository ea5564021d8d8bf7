"""The processes and descriptors around `cairn mirror pull`, `send` and `receive`.

    mirror_pipes_test.py [NAME...]
"""

import contextlib
import os
import random
import signal
import socket
import subprocess

from local_cluster import CAIRN, PATIENCE, main, three_masters, wait_for
from support.mirrors import serving, wait_rounds
from support.tree_tools import MIB, cairn, make_directory, read, start, write


@contextlib.contextmanager
def process_group(*command, stdin=subprocess.DEVNULL, **streams):
    process = subprocess.Popen(command, stdin=stdin, start_new_session=True, **streams)
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(PATIENCE)


def make_snapshot(mount):
    write(f"{make_directory(f'{mount}/db')}/file", random.Random(1).randbytes(4 * MIB))
    cairn("snapshot", "create", f"{mount}/db", "one")
    return f"{mount}/db/.snapshots/one"


@three_masters
def nohup_protects_commands_from_a_logout(cluster):
    mount, = start(cluster)
    with process_group("nohup", CAIRN, "send", make_snapshot(mount), stdout=subprocess.PIPE) as send:
        send.stdout.read(1)
        os.killpg(send.pid, signal.SIGHUP)
        assert len(send.stdout.read()) > 4 * MIB and send.wait(PATIENCE) == 0

    other = make_directory(f"{cluster.folder}/other")
    cluster.mounts.append(other)
    pull = ["mirror", "pull", f"{mount}/copy", *serving(f"{mount}/db"), "--every", "1s"]
    with process_group("nohup", CAIRN, *pull, stdout=subprocess.DEVNULL) as pulling, \
            process_group("nohup", CAIRN, "mount", "-f", cluster.masters(), other, stdout=subprocess.DEVNULL) as mounting:
        wait_for("the mount", lambda: os.path.ismount(other))
        wait_rounds(f"{mount}/copy")
        for process in (pulling, mounting):
            os.killpg(process.pid, signal.SIGHUP)
        write(f"{mount}/db/later", b"text")
        wait_rounds(f"{mount}/copy", 2)
        assert read(f"{other}/copy/later") == b"text"
        for process in (pulling, mounting):
            process.terminate()
            assert process.wait(PATIENCE) == 0


def a_source_command_that_hangs_is_ended_with_its_children(cluster):
    mount, = start(cluster)
    ours, theirs = os.pipe2(os.O_NONBLOCK)  # it ends when all processes have ended
    hanging = "(trap '' TERM; echo this is not a stream at all; sleep 1000; true) | cat"
    with process_group(CAIRN, "mirror", "pull", f"{mount}/copy", "--once", "--from", hanging, pass_fds=[theirs]) as pull:
        os.close(theirs)
        assert pull.wait(PATIENCE) == 1
        assert os.read(ours, 1) == b""


def receive_reads_whole_blocks_as_a_tape_demands(cluster):
    mount, = start(cluster)
    stream = subprocess.run([CAIRN, "send", make_snapshot(mount)], stdout=subprocess.PIPE, timeout=PATIENCE, check=True).stdout
    ours, tape = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with process_group(CAIRN, "receive", f"{mount}/copy", stdin=tape) as receive:
        tape.close()
        with ours:
            for offset in range(0, len(stream), 65536):
                ours.send(stream[offset:offset + 65536])
        assert receive.wait(PATIENCE) == 0
    assert read(f"{mount}/copy/file") == read(f"{mount}/db/file")


def mistyped_commands_only_complain(cluster):
    mount, = start(cluster)
    for words, status in (["serve", f"{mount}/missing"], 1), (["revert", mount, "/"], 2):
        done = subprocess.run([CAIRN, "mirror", *words], input=b"", capture_output=True, timeout=PATIENCE, check=False)
        assert (done.returncode, done.stdout) == (status, b""), done


if __name__ == "__main__":
    main([nohup_protects_commands_from_a_logout, a_source_command_that_hangs_is_ended_with_its_children,
          receive_reads_whole_blocks_as_a_tape_demands, mistyped_commands_only_complain])
