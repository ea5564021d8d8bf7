"""Writes docs/commands.md and docs/settings.md: reference_pages.py DIRECTORY_OF_PROGRAMS

Like the man pages, they come from the programs' --help texts, and from the servers' --example-config."""

import pathlib
import re
import sys

from man_pages import ENVIRONMENT, Command, output_of

DOCS = pathlib.Path(__file__).resolve().parents[1] / "docs"
SERVERS = ("cairn-master", "cairn-chunkserver")
GENERATED = "<!-- Do not edit. To regenerate: python3 deploy/reference_pages.py build/release/bin -->\n\n"
COMMANDS_HEAD = """# Commands

All commands and their options. `cairn help COMMAND` and the man pages (`man cairn-goal`) also have examples. Other pages
list the [exit statuses](monitoring.md#exit-statuses), the [units](units.md) and the [mount options](mount.md#mount-options).

"""
SETTINGS_HEAD = """# Settings

All keys of the servers' [configuration files](administration.md#configure-servers). `chunks.repair_delay` stands for the
key `repair_delay` in the section `[chunks]`. Write [sizes and durations](units.md#in-configuration-files) in quotes.
Mounts have [options](mount.md#mount-options) instead.

"""
# Options of many commands, by their names and texts. They are explained once.
SHARED = {
    ("--master", "Addresses of the masters: HOST:PORT[,HOST:PORT]"): "--master ADDRESSES",
    ("--json", "Print JSON"): "--json",
}
TEXT_COLUMN = 30
# The left column of --help. CLI11 2.1 writes a default as "=3", later versions as " [3]".
ARGUMENT = re.compile(r"(?P<name>\S+)(?: (?P<type>[A-Z]+\b|\[[A-Z]+\]))?(?::\{(?P<choices>.*?)\}|:\w+ in \[(?P<range>.*?)\])?"
                      r"(?:=(?P<default>\S+)| \[(?P<later_default>.*?)\] ?)?(?P<many> \.\.\.)?(?P<required> REQUIRED)?")
PLACEHOLDERS = {"TEXT": "VALUE", "INT": "N", "UINT": "N"}


def table(titles: list[str], rows: list[list[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |\n" for row in [titles, *rows]]
    return lines[0] + "|---" * len(titles) + "|\n" + "".join(lines[1:]) + "\n" if rows else ""


def prose(text: str) -> str:
    """Commands in quotes become code, and asterisks stay asterisks."""
    return re.sub(r"'(cairn [^']*|\*)'", r"`\1`", text)


def entries(section: str) -> list[tuple[str, str]]:
    """The left column and the text of each argument. After a long left column, the text is on the next line."""
    found = re.findall(r"(?m)^(  \S.*)((?:\n {3,}.*)*)", section)
    pairs = [(first, more) if more else (first[:TEXT_COLUMN], first[TEXT_COLUMN:]) for first, more in found]
    return [(left.strip(), " ".join(text.split())) for left, text in pairs]


def argument_row(left: str, text: str) -> list[str]:
    found = ARGUMENT.match(left)
    assert found, left
    name, notes = found["name"].replace(",", ", "), []
    if name.startswith("-") and found["type"]:
        name += " " + PLACEHOLDERS.get(found["type"], found["type"]) + (found["many"] or "")
    if name.startswith("-") and found["required"]:
        notes.append("required")
    choices = found["choices"].split(",") if found["choices"] else []
    if not all(choice in text for choice in choices):
        notes.append(", ".join(choices))
    if found["range"]:
        notes.append(found["range"].replace("-", "to"))
    default = found["default"] or found["later_default"]
    if default and not default.startswith("/"):  # a default path differs between users
        notes.append(f"default: {default}")
    return [f"`{name}`", prose(text) + (f" ({'; '.join(notes)})" if notes else "")]


def command_section(command: Command, level: int) -> str:
    name = command.usage.split(" [")[0]
    out = f"{'#' * level} {name}\n\n"
    if command.below:
        return out + "".join(command_section(one, level + 1) for one in command.below)
    shared, rows = [], []
    for left, text in entries(command.sections.get("Positionals", "")) + entries(command.sections["Options"]):
        if (left.split()[0], text) in SHARED:
            shared.append(f" [{SHARED[left.split()[0], text]}]")
        elif left.split()[0] not in ("-h,--help", "--version"):
            rows.append(argument_row(left, text))
    if "[-- COMMAND...]" in command.usage:
        rows.append(["`-- COMMAND...`", "Run this command, show only its calls, on standard error, and exit with its status"])
    options = " [OPTIONS]" if any(row[0].startswith("`-") for row in rows) else ""
    usage = command.usage.replace(" [OPTIONS]", options + "".join(shared))
    about = prose(command.about.removeprefix(f"{name}: "))
    return out + f"`{usage}`: {about[0].lower()}{about[1:]}.\n\n" + table(["argument", "meaning"], rows)


def commands_page(programs: pathlib.Path) -> str:
    groups = Command(programs / "cairn", []).groups
    servers = [Command(programs / server, []) for server in SERVERS]
    rows = []
    for title, commands in groups.items():
        for command in commands:
            name = command.usage.split()[1]
            rows.append([f"**{title}**" if command is commands[0] else "", f"[{name}](#cairn-{name})", prose(command.about)])
    out = COMMANDS_HEAD + table(["", "command", "purpose"], rows)
    out += table(["for many commands", "meaning"], [[f"`{option}`", text] for (_, text), option in SHARED.items()]
                 + [[f"`${name}`", text.rstrip(".")] for name, text in ENVIRONMENT.items()])
    for title, commands in groups.items():
        out += f"## {title}\n\n" + "".join(command_section(command, 3) for command in commands)
    return out + "## Servers\n\n" + "".join(command_section(server, 3) for server in servers)


def settings_sections(example: str) -> dict[str, str]:
    """The text of each section of an example configuration, by its name."""
    sections = {}
    for about, name, body in re.findall(r"(?ms)^# ([^\n]*)\n\[(\w+)\]\n(.*?)(?=^# [^\n]*\n\[|\Z)", example):
        keys = re.findall(r"(?m)^# (.*)\n# (Allowed|Required): (.*)\.\n#?(\w+) = (.*)", body)
        assert len(keys) == body.count("\n# Allowed: ") + body.count("\n# Required: ") > 0, body
        rows = []
        for text, kind, allowed, key, default in keys:
            limits = re.search(r"(?:from|of) (\d.*? to [^,]*|at least [1-9][^,]*)|one of \[(.*)\]", allowed)
            values = (limits[1] or limits[2].replace('"', "`")) if limits else ""
            rows.append([f"`{name}.{key}`", "required" if kind == "Required" else f"`{default}`", values, text.rstrip(".")])
        sections[name] = f"### [{name}]\n\n{about}\n\n" + table(["key", "default", "allowed", "meaning"], rows)
    return sections


def settings_page(programs: pathlib.Path) -> str:
    master, chunkserver = (list(settings_sections(output_of(programs / server, "--example-config")).values()) for server in SERVERS)
    parts = {
        "Masters": [section for section in master if section not in chunkserver],
        "Chunkservers": [section for section in chunkserver if section not in master],
        "Masters and chunkservers": [section for section in master if section in chunkserver],
    }
    return SETTINGS_HEAD + "".join(f"## {title}\n\n" + "".join(sections) for title, sections in parts.items())


def pages(programs: pathlib.Path) -> dict[pathlib.Path, str]:
    made = {"commands.md": commands_page(programs), "settings.md": settings_page(programs)}
    return {DOCS / name: GENERATED + text.rstrip() + "\n" for name, text in made.items()}


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for path, text in pages(pathlib.Path(sys.argv[1])).items():
        path.write_text(text)


if __name__ == "__main__":
    main()
