"""Decides which failures of a system test may be repeated (tests/runner/flaky.py).

A test can lose a race with the cluster's background work: it waits for a state that has already passed, or a command
comes too early. Only these failures may be repeated. Every other failure is final: an `assert`, an error of a system
call or of another program, a command that hangs, and any failure after a crash."""

import json
import os
import re
import signal

# A failed CHECK, a sanitizer's report, or a mount that disagrees with the masters, hangs, or dies without a SIGKILL.
CRASH = re.compile(r"CHECK failed|check\.failed|Sanitizer|runtime error:|client\.(journal_differs|change_refused)"
                   r'|mount\.hangs|mount\.died (?!.*how="signal 9")')
CRASH_SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGTRAP)
# Commands that can come too early. The failure of another one, such as `sync` or `fsck`, can mean lost data.
CONTROL = re.compile(r"(claim|client|export|goal|master|ok-to-stop|quota|rate|server|status|top|trace"
                     r"|mirror (demote|promote|status)|snapshot (create|delete|list|restore))\b")


class PossibleRace(AssertionError):
    """A failure that the test's own timing can cause."""


def is_refusal(words: list[str], status: int, output: str) -> bool:
    """True if `cairn` has refused a command in an orderly way."""
    return (os.path.basename(words[0]) == "cairn" and status == 1 and bool(CONTROL.match(" ".join(words[1:])))
            and not CRASH.search(output) and "corrupt" not in output)


def may_repeat(error: BaseException | None, logs: str) -> bool:
    """A failure during a cleanup must not hide the failure before it, so the whole chain of errors counts."""
    while isinstance(error, PossibleRace):
        error = error.__context__
    return error is None and not CRASH.search(logs)


def offer_repetition(logs_by_case: dict[str, str]) -> None:
    if path := os.environ.get("CAIRN_REPEATABLE"):
        with open(path, "w") as file:
            json.dump(logs_by_case, file)
