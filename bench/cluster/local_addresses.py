"""Finds the servers of a cluster that `cairn local up` has created."""

import re
from pathlib import Path


def local_masters(directory: str) -> str:
    """In the format of --master."""
    return ",".join(re.findall(r"^master=(.*)", Path(directory, "local.conf").read_text(), flags=re.MULTILINE))
