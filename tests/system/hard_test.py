"""Hard mounts, with real processes: calls wait for servers, but killed programs, `df` and the end of the mount
do not. Lost chunks and full disks still give errors."""

import contextlib
import errno
import os
import signal
import subprocess
import sys

from local_cluster import CAIRN, PATIENCE, main, run, wait_ended, wait_for, wait_for_data
from support.tree_tools import fails, read, write

MIB = 1 << 20
HARD = "master_timeout=1s"  # mounts are hard by default
SHORT_SESSIONS = {"master": {"cluster": {"session_time": '"4s"'}}}
SERVERS = [f"chunkserver-{number}" for number in (1, 2, 3)]
NOBODY = {"user": 65534, "group": 65534, "extra_groups": []}
OPENS = "f = os.open(path, os.O_RDWR)"
MAPS = OPENS + "; m = mmap.mmap(f, 4096); m[0]"


class Programs(contextlib.ExitStack):
    """Python programs that prepare, and then make their call when go() tells them to. Each is its own job."""

    def prepare(self, path, call, preparation="pass"):
        text = f"import mmap, os, sys; path = sys.argv[1]; {preparation}; print(flush=True); input(); {call}"
        program = subprocess.Popen([sys.executable, "-c", text, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT, text=True, cwd="/", process_group=0)
        self.callback(program.kill)
        assert program.stdout.readline() == "\n"
        return program


def go(*programs):
    for program in programs:
        print(file=program.stdin, flush=True)


def assert_waiting(*programs):
    for program in programs:
        assert program.poll() is None, f"{program.args[2]} did not wait: {program.stdout.read()}"


def assert_success(*programs):
    for program in programs:
        assert program.wait(PATIENCE) == 0, f"{program.args[2]}: {program.stdout.read()}"


def kill(*programs):
    for program in programs:
        program.kill()
    for program in programs:
        assert program.wait(PATIENCE) == -signal.SIGKILL


def wait_for_outage(cluster, servers, seconds):
    """Until a mount has logged that it has waited so long."""
    def waited():
        lines = [line for line in cluster.log_text().splitlines() if f"client.waits_for_servers servers={servers} " in line]
        return any(int(line.split("seconds=")[1].split()[0]) >= seconds for line in lines)

    wait_for(f"the wait for the {servers}", waited)


def wait_for_timeouts(cluster):
    """Until the calls that are waiting would have failed on a soft mount. The mount logs once per timeout."""
    def logged():
        return cluster.log_text().count("client.waits_for_servers ")

    before = logged()
    wait_for("two more timeouts", lambda: logged() > before + 2)


def calls_wait_for_the_master_but_signals_and_df_do_not(cluster):
    cluster.configure(SHORT_SESSIONS)
    cluster.up()
    os.chmod(cluster.folder, 0o755)
    mnt, other = cluster.mount(options=HARD), cluster.mount("other")
    for name in ("file", "mapped", "doomed"):
        write(f"{other}/{name}", bytes(4096))
    with Programs() as programs:
        jobs = [programs.prepare(f"{mnt}/new", "os.mkdir(path)"),
                programs.prepare(f"{mnt}/file", "os.write(f, b'written'); os.fsync(f)", OPENS),
                programs.prepare(f"{mnt}/mapped", "m[:6] = b'stored'; m.flush()", MAPS)]
        victims = [programs.prepare(f"{mnt}/never", "os.mkdir(path)"), programs.prepare(f"{mnt}/doomed", "m[0] = 1; m.flush()", MAPS)]
        outsider = programs.prepare(f"{mnt}/file", "os.stat(path)", "os.setgid(65534); os.setuid(65534)")
        size = run(["df", "--output=size", mnt], **NOBODY).stdout
        os.chmod(other, 0o700)  # the first mount does not learn the new mode
        cluster.umount(other)
        cluster.kill_masters()
        go(*jobs[1:], victims[1])
        wait_for_outage(cluster, "masters", 5)
        go(victims[0], outsider)
        assert run(["df", "--output=size", mnt], **NOBODY).stdout == size
        wait_for_timeouts(cluster)
        assert_waiting(*jobs[1:], *victims, outsider)
        kill(*victims)
        waiting = cluster.metrics(mnt)["cairn_fuse_requests_waiting"]
        for _ in range(5):
            assert run(["timeout", "-s", "KILL", "0.2", "stat", f"{mnt}/file"], check=False).returncode != 1
        wait_for("the calls of killed programs to end", lambda: cluster.metrics(mnt)["cairn_fuse_requests_waiting"] <= waiting)
        go(jobs[0])  # only now, because the kernel cannot kill a program that waits for this one's directory
        wait_for_timeouts(cluster)
        assert_waiting(*jobs)
        cluster.up()
        assert_success(*jobs)
        refusal = outsider.stdout.read()
        assert "Permission denied" in refusal, refusal
    other = cluster.mount("other")
    assert sorted(os.listdir(other)) == ["doomed", "file", "mapped", "new"]
    assert read(f"{other}/file").startswith(b"written") and read(f"{other}/mapped").startswith(b"stored")


def calls_wait_for_chunkservers_also_after_a_remount(cluster):
    cluster.up()
    mnt, other = cluster.mount(options=HARD), cluster.mount("other")
    write(f"{other}/file", b"content")
    cluster.umount(other)
    run([CAIRN, "remount", mnt])
    with Programs() as programs:
        reader, victim = (programs.prepare(f"{mnt}/file", "assert os.read(f, 4096) == b'content'",
                                           "f = os.open(path, os.O_RDONLY | os.O_DIRECT)") for _ in range(2))
        writer = programs.prepare(f"{mnt}/new", "os.write(f, b'written'); os.fsync(f)", "f = os.open(path, os.O_WRONLY | os.O_CREAT)")
        for name in SERVERS:
            cluster.kill(name)
        go(reader, victim, writer)
        wait_for_outage(cluster, "chunkservers", 6)
        assert_waiting(reader, victim, writer)
        kill(victim)
        cluster.up()
        assert_success(reader, writer)


def ctrl_c_ends_a_read_of_a_program_with_a_handler(cluster):
    """The kernel reports no signal to the mount for read-ahead, or with O_DIRECT. Each program has its own file, because
    a wait for another program's page cannot be ended."""
    cluster.up()
    mnt, other = cluster.mount(options=HARD), cluster.mount("other")
    ways, content = {"plain": 0, "direct": os.O_DIRECT}, os.urandom(MIB)
    for name in ways:
        write(f"{other}/{name}", content)
    cluster.umount(other)
    handler = "import signal; signal.signal(signal.SIGINT, lambda *_: os._exit(130))"
    with Programs() as programs:
        readers = {name: programs.prepare(f"{mnt}/{name}", f"os.pread(f, 4096, {MIB // 2})", f"{handler}; f = os.open(path, {flags})")
                   for name, flags in ways.items()}
        for name in SERVERS:
            cluster.kill(name)
        go(*readers.values())
        wait_for("both reads", lambda: cluster.metrics(mnt)["cairn_fuse_requests_waiting"] >= len(readers))
        wait_for_outage(cluster, "chunkservers", 1)
        assert_waiting(*readers.values())
        for reader in readers.values():
            reader.send_signal(signal.SIGINT)
        for name, reader in readers.items():
            wait_for_data(f"the {name} read to end", lambda reader=reader: reader.poll() is not None)
            assert reader.returncode == 130, f"{name}: {reader.stdout.read()}"
    cluster.up()
    assert all(read(f"{mnt}/{name}") == content for name in ways), "an interrupted read has left wrong pages"


def a_signal_does_not_double_a_synchronous_append(cluster):
    """Python repeats a write after EINTR. An ordinary fsync shows when the mount has acted on the signals."""
    cluster.up()
    mnt = cluster.mount(options=HARD)
    ways = {"pages": os.O_DSYNC, "direct": os.O_DSYNC | os.O_DIRECT}
    opens = ("import signal; signal.signal(signal.SIGHUP, lambda *_: {}); record = mmap.mmap(-1, 4096);"
             " f = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | {})")
    with Programs() as programs:
        appenders = [programs.prepare(f"{mnt}/{name}", "os.write(f, record)", opens.format(None, flags)) for name, flags in ways.items()]
        syncer = programs.prepare(f"{mnt}/other", "os.write(f, record); os.fsync(f)", opens.format("os._exit(129)", 0))
        for name in SERVERS:
            cluster.kill(name)
        go(*appenders)
        wait_for_outage(cluster, "chunkservers", 2)
        for appender in appenders:
            appender.send_signal(signal.SIGHUP)
        go(syncer)
        wait_for("the fsync", lambda: cluster.metrics(mnt)["cairn_fuse_requests_waiting"] > len(appenders))
        syncer.send_signal(signal.SIGHUP)
        assert syncer.wait(PATIENCE) == 129
        cluster.up()
        assert_success(*appenders)
    assert {name: os.stat(f"{mnt}/{name}").st_size for name in ways} == dict.fromkeys(ways, 4096)


def a_replaced_process_waits_for_the_master_and_releases_killed_programs(cluster):
    cluster.up()
    mnt = cluster.mount(options=HARD)
    with Programs() as programs:
        writer = programs.prepare(f"{mnt}/log", "os.write(f, b' second'); os.fsync(f)",
                                  "f = os.open(path, os.O_WRONLY | os.O_CREAT); os.write(f, b'first')")
        victims = [programs.prepare(mnt, "os.statvfs(path + '/log')"), programs.prepare(mnt, "os.listdir(path + '/absent')")]
        cluster.kill_masters()
        go(writer, victims[0])
        wait_for_outage(cluster, "masters", 1)
        old = cluster.mount_pids(mnt)["pid"]
        os.kill(int(old), signal.SIGKILL)
        wait_for("the next process", lambda: cluster.mount_pids(mnt)["pid"] != old)
        go(victims[1])
        wait_for_timeouts(cluster)
        assert_waiting(writer, *victims)
        kill(*victims)
        cluster.up()
        assert_success(writer)
    assert read(f"{cluster.mount('other')}/log") == b"first second"


def the_mount_ends_during_an_outage(cluster):
    cluster.up()
    signalled, replaced, unmounted = (cluster.mount(name, HARD) for name in ("signalled", "replaced", "unmounted"))
    with Programs() as programs:
        callers = [programs.prepare(f"{mnt}/absent", "os.stat(path)") for mnt in (signalled, replaced, unmounted)]
        records = [cluster.mount_pids(mnt) for mnt in (signalled, replaced, unmounted)]
        cluster.kill_masters()
        go(*callers)
        os.kill(int(records[1]["pid"]), signal.SIGKILL)
        wait_for_outage(cluster, "masters", 3)
        assert_waiting(*callers)
        assert f"'kill {records[2]['guardian_pid']}'" in run([CAIRN, "umount", unmounted], check=False).stdout
        kill(callers[2])
        for record in records[:2]:
            os.kill(int(record["guardian_pid"]), signal.SIGTERM)
        cluster.umount(unmounted)
        for record in records:
            wait_ended("the mount's watchdog", int(record["guardian_pid"]))
        assert [caller.wait(PATIENCE) for caller in callers[:2]] == [1, 1]


def full_disks_and_lost_chunks_give_errors(cluster):
    cluster.chunkservers = 1
    cluster.configure({"chunkserver": {"store": {"reserve": '"24MiB"'}}})
    cluster.give_disk("chunkserver-1", "96M")
    cluster.up()
    mnt = cluster.mount(options=HARD)
    write(f"{mnt}/file", b"content")
    with fails(errno.ENOSPC), open(f"{mnt}/large", "wb", buffering=0) as large:
        for _ in range(200):
            large.write(os.urandom(MIB))
        os.fsync(large.fileno())
    fresh = cluster.mount("fresh", HARD)
    server = cluster.status()["servers"][0]["server"]
    with Programs() as programs:
        reader = programs.prepare(f"{fresh}/file", "os.read(f, 100)", OPENS)
        cluster.kill("chunkserver-1")
        go(reader)
        wait_for_outage(cluster, "chunkservers", 3)
        assert_waiting(reader)
        remove = [CAIRN, "server", "remove", server, "--force", "--master", cluster.masters()]
        wait_for("the removal", lambda: run(remove, check=False).returncode == 0)
        assert reader.wait(PATIENCE) == 1 and "Input/output error" in reader.stdout.read()


if __name__ == "__main__":
    main([calls_wait_for_the_master_but_signals_and_df_do_not, calls_wait_for_chunkservers_also_after_a_remount,
          a_replaced_process_waits_for_the_master_and_releases_killed_programs, the_mount_ends_during_an_outage,
          ctrl_c_ends_a_read_of_a_program_with_a_handler, a_signal_does_not_double_a_synchronous_append,
          full_disks_and_lost_chunks_give_errors], masters=3)
