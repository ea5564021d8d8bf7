"""The commands in the documents and in the programs' messages exist, and have the arguments that they require."""

import os
import re
import unittest
from pathlib import Path

from help_texts import help_of, subcommands

SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
DOCUMENTS = ["README.md", *sorted(str(path.relative_to(SOURCE)) for folder in ("docs", "docs/internals") for path in (SOURCE / folder).glob("*.md"))]
COMMAND = re.compile(r"(?:^|; |&& |do |\(| -- ) *(cairn(?:-master|-chunkserver)?)(?= |$)([^;|&`#>)]*)")
CODE = ("chunkserver", "common", "fs", "master")
QUOTED = re.compile(r"['`(](cairn(?:-master|-chunkserver)? [^'`();|]*)(?=['`)])")
OPTION = re.compile(r"(?m)^  (-\S+)((?: \S+)*)")


def shown():
    """Document and words of each command."""
    for name in DOCUMENTS:
        text = (SOURCE / name).read_text().replace("\\\n", " ")
        for block in re.findall(r"^ *```sh\n(.*?)^ *```", text, re.M | re.S):
            for line in block.splitlines():
                for program, rest in COMMAND.findall(line.split(" #")[0]):
                    yield name, [program, *re.sub(r"'[^']*'?", " VALUE ", re.sub(r"[][]", " ", rest)).split()]


def advised():
    """Source file and words of each command that a message quotes. "{}" stands for text that the program fills in."""
    for path in sorted(path for top in CODE for ending in ("cc", "h") for path in (SOURCE / top).rglob(f"*.{ending}")):
        text = re.sub(r"(?m)^\s*//.*", "", path.read_text())
        text = re.sub(r'"\s*\+[^";]*\+\s*"', "{}", re.sub(r'"\s*\n\s*"', "", text))
        for literal in re.findall(r'"((?:[^"\\\n]|\\.)*)"', text):
            for command in QUOTED.findall(literal):
                yield str(path.relative_to(SOURCE)), re.sub(r"\{\d*\}", "{}", command).split()


def split_command(words):
    """The words that name the command, and its arguments."""
    count = 1
    while words[count:] and words[count] in subcommands(help_of(*words[:count])):
        count += 1
    return words[:count], words[count:]


def faults_of(command, arguments, whole):
    """Compares the arguments with the help, which the parser writes. `whole`: nothing that it requires may be missing."""
    text = help_of(*command)
    if subcommands(text) and not {"--help", "--version"} & set(arguments):
        return ["a command is missing or unknown"] if whole or arguments else []
    options = {name: (names, rest) for names, rest in OPTION.findall(text) for name in names.split(",")}
    faults, given, values = [], set(), []
    words = iter(arguments)
    for word in words:
        name = word.split("=")[0]
        if not word.startswith("-") or word == "-":
            values.append(word)
        elif word == "--":
            values += words
        elif name not in options:
            faults.append(f"{name} does not exist")
        else:
            given.add(options[name][0])
            if name == word and re.match(r" [A-Z]+\b", options[name][1]):
                next(words, None)
    if not whole or "-h,--help" in given:
        return faults
    usage = re.search(rf"(?m)^(?:Usage: )?\S*{' '.join(command)} (\[OPTIONS\].*)", text)[1]
    required = re.sub(r"\[.*?\]", "", usage).split()
    if "{}" not in values[len(required):]:  # otherwise the program may fill in the options
        faults += [f"{names} is missing" for names, rest in set(options.values()) if "REQUIRED" in rest and names not in given]
    return faults + [f"{name} is missing" for name in required[len(values):]]


class DocumentedCommands(unittest.TestCase):
    def test_each_is_complete(self):
        commands = list(shown())
        self.assertGreater(len(commands), 70)
        for document, words in commands:
            with self.subTest(document=document, command=" ".join(words)):
                self.assertEqual(faults_of(*split_command(words), whole=True), [])

    def test_messages_advise_only_what_the_parser_accepts(self):
        """A message may just name a command or an option. Once it has a value, people copy it."""
        commands = list(advised())
        self.assertGreater(len(commands), 150)
        for source, words in commands:
            command, arguments = split_command(words)
            if subcommands(help_of(*command)) and arguments[:1] == ["{}"]:
                continue
            whole = any(not word.startswith("-") for word in arguments) and not any("{}{}" in word or word == "..." for word in arguments)
            with self.subTest(source=source, command=" ".join(words)):
                self.assertEqual(faults_of(command, arguments, whole), [])


if __name__ == "__main__":
    unittest.main()
