"""The commands and options in the documents exist."""

import os
import re
import unittest
from pathlib import Path

from help_texts import FORMER_SPELLING, help_of, subcommands

SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
DOCUMENTS = ["README.md", *sorted(str(path.relative_to(SOURCE)) for folder in ("docs", "docs/internals") for path in (SOURCE / folder).glob("*.md"))]
COMMAND = re.compile(r"(?:^|; |&& |do |\(| -- ) *(cairn(?:-master|-chunkserver)?)(?= |$)([^;|&`#>)]*)")


def shown():
    """Document and words of each command."""
    for name in DOCUMENTS:
        text = (SOURCE / name).read_text().replace("\\\n", " ")
        for block in re.findall(r"^ *```sh\n(.*?)^ *```", text, re.M | re.S):
            for line in block.splitlines():
                for program, rest in COMMAND.findall(line.split(" #")[0]):
                    yield name, [program, *re.sub(r"[][]|'[^']*'?", " ", rest).split()]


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

    def test_only_the_pages_on_upgrades_have_former_spellings(self):
        found = [(name, words) for name in DOCUMENTS if not name.startswith(("docs/upgrade", "docs/internals/"))
                 for words in FORMER_SPELLING.findall((SOURCE / name).read_text())]
        self.assertEqual(found, [])


if __name__ == "__main__":
    unittest.main()
