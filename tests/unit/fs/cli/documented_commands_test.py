"""The commands and options in the documents exist."""

import os
import re
import subprocess
import unittest
from functools import cache
from pathlib import Path

PROGRAMS = Path(os.environ["CAIRN_BIN_DIR"])
SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang
DOCUMENTS = ["README.md", *sorted(str(path.relative_to(SOURCE)) for folder in ("docs", "docs/internals") for path in (SOURCE / folder).glob("*.md"))]
COMMAND = re.compile(r"(?:^|; |&& |do |\(| -- ) *(cairn(?:-master|-chunkserver)?)(?= |$)([^;|&`#>)]*)")


@cache
def help_of(*words):
    done = subprocess.run([PROGRAMS / words[0], *words[1:], "--help"], capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def subcommands(text):
    return set(re.findall(r"^  ([a-z-]+) ", text.partition("SUBCOMMANDS:")[2] or text.partition("Subcommands:")[2], re.M))


def shown():
    """Document and words of each command."""
    for name in DOCUMENTS:
        text = (SOURCE / name).read_text().replace("\\\n", " ")
        for block in re.findall(r"^ *```sh\n(.*?)^ *```", text, re.M | re.S):
            for line in block.splitlines():
                for program, rest in COMMAND.findall(line.split(" #")[0]):
                    yield name, [program, *re.sub(r"[][]", " ", rest).split()]


class DocumentedCommands(unittest.TestCase):
    def test_each_is_there(self):
        commands = list(shown())
        self.assertGreater(len(commands), 70)
        for document, words in commands:
            with self.subTest(document=document, command=" ".join(words)):
                path = words[:1]
                while subcommands(help_of(*path)):
                    self.assertGreater(len(words), len(path), "a command is missing")
                    self.assertIn(words[len(path)], subcommands(help_of(*path)))
                    path.append(words[len(path)])
                for option in (word.split("=")[0] for word in words if word.startswith("-")):
                    self.assertRegex(help_of(*path), rf"(^|[\s,]){re.escape(option)}([\s,]|$)")


if __name__ == "__main__":
    unittest.main()
