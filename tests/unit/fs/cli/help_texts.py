"""The help texts of the programs, and the commands that they list."""

import os
import re
import subprocess
from functools import cache
from pathlib import Path

PROGRAMS = Path(os.environ["CAIRN_BIN_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang
GROUPS = ["Start", "Use", "Operate", "Repair", "Look up"]


@cache
def help_of(*words):
    done = subprocess.run([PROGRAMS / words[0], *words[1:], "--help"], capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def subcommands(text):
    lists = re.findall(rf"^(?:SUBCOMMANDS|Subcommands|{'|'.join(GROUPS)}):\n((?:  .*\n)+)", text, re.M)
    return set(re.findall(r"^  ([a-z-]+) ", "".join(lists), re.M))


def commands(*above):
    """Yields the words of each command of `cairn`."""
    yield above
    for name in sorted(subcommands(help_of("cairn", *above))):
        yield from commands(*above, name)
