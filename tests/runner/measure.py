"""Usage: measure.py NAME COMMAND...

CTest starts each test through this program. It adopts the test's daemons, so it can count their processor time. If one
of Cairn's daemons crashes, the test fails. If CAIRN_RESULTS names a directory, the program writes NAME.cost there, and
tells the test where to list the failed cases that may be repeated (flaky.py)."""

import contextlib
import ctypes
import os
import resource
import signal
import sys
import time

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGTRAP)
INTERRUPTIONS = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)
# A test kills its daemons just before it ends. Their time counts only when they have ended, too.
DAEMONS_END_SECONDS = 2


def start(command: list[str]) -> int:
    """However the run is interrupted, the test gets one SIGINT, so that it can clean up undisturbed."""
    libc = ctypes.CDLL(None)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    test = os.posix_spawnp(command[0], command, os.environ, setpgroup=0, setsigdef=(*INTERRUPTIONS, signal.SIGPIPE, signal.SIGXFSZ),
                           file_actions=[(os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0)])

    def interrupt(*_: object) -> None:
        for number in INTERRUPTIONS:
            signal.signal(number, signal.SIG_IGN)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(test, signal.SIGINT)

    for number in INTERRUPTIONS:
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, interrupt)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    return test


def wait_for_all(test: int) -> tuple[int, list[str]]:
    """Returns the test's exit status, where a negative one is a signal, and the crashes of its daemons."""
    test_status, crashes, end = 0, [], 0.0
    with contextlib.suppress(ChildProcessError):
        while not end or time.monotonic() < end:
            child = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT | (os.WNOHANG if end else 0))
            if not child:
                time.sleep(0.01)
                continue
            with open(f"/proc/{child.si_pid}/comm", errors="replace") as file:
                program = file.read().strip()
            status = os.waitstatus_to_exitcode(os.waitpid(child.si_pid, 0)[1])
            if child.si_pid == test and not end:
                test_status, end = status, time.monotonic() + DAEMONS_END_SECONDS
            elif -status in CRASHES and program.startswith("cairn"):
                crashes.append(f"{program} (process {child.si_pid}) has crashed: {signal.strsignal(-status)}")
    return test_status, crashes


def main() -> int:
    name, *command = sys.argv[1:]
    results = os.environ.pop("CAIRN_RESULTS", "")
    repeatable = f"{results}/{name}.repeatable"
    if results:
        os.environ["CAIRN_REPEATABLE"] = repeatable
    status, crashes = wait_for_all(start(command))

    if status < 0:
        print(f"{name}: {signal.strsignal(-status)}")
        status = 128 - status
    if crashes:
        print("failed:", *crashes, "", sep="\n")
        status = 1
        if results and os.path.exists(repeatable):
            os.remove(repeatable)
    if results:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        with open(f"{results}/{name}.cost", "w") as file:
            print(status, f"{usage.ru_utime + usage.ru_stime:.2f}", file=file)
    return status


if __name__ == "__main__":
    sys.exit(main())
