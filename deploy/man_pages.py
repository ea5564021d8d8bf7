"""Writes the man pages from the --help texts of the programs: man_pages.py DIRECTORY_OF_PROGRAMS OUT

This file contains the sections that all commands share: environment variables, files and exit status."""

import functools
import pathlib
import re
import subprocess
import sys

SECTIONS_WITHOUT_COMMANDS = ("Positionals", "Options", "Examples", "Exit status")
ENVIRONMENT = {
    "CAIRN_MASTERS": "Addresses of the masters (HOST:PORT[,HOST:PORT]), used without --master.",
    "CAIRN_TLS_DIR": "Directory with the certificate to use.",
    "CAIRN_TLS": "auto (default: encrypt connections if a certificate is found), on or off.",
    "CAIRN_MOUNT_DOMAIN": "Domain of mounts that lack the option domain, such as room-1/rack-2.",
    "CAIRN_MOUNT_HARD": "With the value 0, mounts that lack the option hard are soft.",
    "CAIRN_MOUNT_HTTP": "Address (HOST:PORT) at which a mount also serves /metrics and /health.",
    "CAIRN_TLS_ROLE": "With the value master, commands use master.crt. Some need it while snapshots are locked.",
    "CAIRN_RUN_DIR": "Directory for the run files and logs of mounts (default for root: /run/cairn/mounts).",
    "NO_COLOR": "If set, the output has no colors.",
}
EXAMPLES = {
    "cairn": """\
  cairn local up --mount /mnt/cairn      # start a cluster on this machine and mount it
  cairn status                           # servers, free space, chunk health, mounts
  cairn info /mnt/cairn/file             # the chunks of a file and the servers that store them
  cairn goal set -r /mnt/cairn/data 2    # keep two replicas
  cairn trash set /mnt/cairn/data 7d     # keep removed files for a week
  cairn snapshot create /mnt/cairn/data  # a read-only version in data/.snapshots
  cairn help server drain                # options of a command
""",
    "cairn-master": """\
  cairn-master --example-config                        # all keys, with their defaults
  cairn-master --config /etc/cairn/master.toml --init  # the first start of a new cluster
""",
    "cairn-chunkserver": """\
  cairn-chunkserver --example-config                       # all keys, with their defaults
  cairn-chunkserver --config /etc/cairn/chunkserver.toml
""",
}
FILES = {
    "cairn": {
        "/etc/cairn/tls, ~/.config/cairn/tls": "Certificates of this machine and of a user.",
        "/etc/cairn/tls/masters": "Addresses of the masters, used without --master.",
        "/etc/cairn/mirror-NAME.conf": "Directory and options for the unit cairn-mirror@NAME.service.",
        "/etc/cairn/mount.conf": "Masters and mount options for the unit cairn-mount@.service, and CAIRN_MOUNT_UPGRADE.",
        "/var/lib/cairn/local, ~/.local/share/cairn": "The local cluster (cairn local up) of root and of a user.",
    },
    "cairn-master": {
        "/etc/cairn/master.toml": "Configuration. /usr/share/doc/cairn/config/master.toml describes all keys.",
        "/etc/cairn/tls": "The certificate.",
        "/var/lib/cairn/master": "Metadata.",
    },
    "cairn-chunkserver": {
        "/etc/cairn/chunkserver.toml": "Configuration. /usr/share/doc/cairn/config/chunkserver.toml describes all keys.",
        "/etc/cairn/tls": "The certificate.",
    },
}
EXIT_STATUS = {
    "cairn": {
        "0": "Success.",
        "1": "Failure; a message on standard error gives the reason.",
        "2": "Wrong options or arguments (cairn fsck: 16).",
        "3, 4": "Results of commands that check something, such as cairn status.",
    },
    "server": {
        "0": "Stopped by a signal.",
        "1": "The server could not start or continue.",
        "2": "Mistake in the configuration or the arguments.",
    },
}
MOUNT_HELPER = """.TH MOUNT.CAIRN 8 "" "Cairn" "Cairn"
.SH NAME
mount.cairn \\- mount a Cairn cluster
.SH SYNOPSIS
.B mount \\-t cairn cairn#HOST:PORT[,HOST:PORT] DIRECTORY
[\\-o OPTIONS]
.SH DESCRIPTION
The helper that mount(8) calls for this type, also for lines in fstab(5). Options are those of cairn\\-mount(1).
.SH EXAMPLES
.nf
mount \\-t cairn cairn#host1:9400,host2:9400,host3:9400 /mnt/cairn
.fi
.PP
A line in /etc/fstab:
.PP
.nf
cairn#host1:9400,host2:9400,host3:9400 /mnt/cairn cairn _netdev,nofail,mount_timeout=120,mount_anyway,\
x-systemd.mount-timeout=4min,x-systemd.after=cairn-servers.target,x-systemd.before=remote-fs.target 0 0
.fi
.SH FILES
.TP
.B /etc/cairn/tls, ~/.config/cairn/tls
Certificates of this machine and of a user.
.SH EXIT STATUS
0: mounted; 1: wrong options or arguments; 32: the mount failed.
.SH SEE ALSO
cairn(1), cairn\\-mount(1), /usr/share/doc/cairn/mount.md
"""


def roff(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"(?m)^([.'])", r"\\&\1", text)


def literal(text: str) -> str:
    return f".nf\n{roff(text.rstrip())}\n.fi\n"


def terms(entries: dict[str, str]) -> str:
    return "".join(f".TP\n.B {roff(name)}\n{roff(text)}\n" for name, text in entries.items())


@functools.cache
def output_of(program: pathlib.Path, *words: str) -> str:
    return subprocess.run([program, *words], stdout=subprocess.PIPE, text=True, check=True).stdout


class Command:
    """The --help text of a command and its subcommands."""

    def __init__(self, program: pathlib.Path, words: list[str]) -> None:
        about, rest = output_of(program, *words, "--help").split("\nUsage: ", 1)
        self.about = about.strip()
        self.usage, rest = rest.split("\n", 1)
        self.sections = {title: body.rstrip() for title, body in re.findall(r"(?ms)^(\w[\w ]*):\n(.*?)(?=^\S|\Z)", rest)}
        self.groups = {title: [Command(program, [*words, name]) for name in re.findall(r"(?m)^  ([\w-]+)", body)]
                       for title, body in self.sections.items() if "SUBCOMMAND" in self.usage and title not in SECTIONS_WITHOUT_COMMANDS}
        self.below = [command for group in self.groups.values() for command in group]

    def all(self) -> list["Command"]:
        return [self, *(command for one in self.below for command in one.all())]

    def arguments(self) -> str:
        return ".PP\n".join(literal(self.sections[title]) for title in ("Positionals", "Options") if title in self.sections)


def page(name: str, command: Command, section: int) -> str:
    """Returns the page of a command and its subcommands. The page of `cairn` only lists its commands, which have their own pages."""
    top = name == "cairn"
    program = command.usage.split()[0]  # cairn-master(1) is the command `cairn master`
    commands = [command] if top else command.all()
    what = re.sub(r"^[\w-]+: ", "", command.about.splitlines()[0]).split(". ")[0].rstrip(".")
    out = f'.TH {name.upper()} {section} "" "Cairn" "Cairn"\n.SH NAME\n{roff(name)} \\- {roff(what)}\n'
    out += f".SH SYNOPSIS\n.B {roff(command.usage)}\n.SH DESCRIPTION\n{roff(command.about)}\n.SH OPTIONS\n{command.arguments()}"
    if top:
        out += ".SH COMMANDS\n" + "".join(f".SS {title}\n{literal(command.sections[title])}" for title in command.groups)
        out += ".PP\nEach command has its own page, such as cairn\\-mount(1).\n"
    else:
        for one in commands[1:]:
            out += f".SS {roff(one.usage)}\n{roff(one.about)}\n.PP\n{one.arguments()}"
    examples = [EXAMPLES[name]] if top or section == 8 else [one.sections["Examples"] for one in commands if "Examples" in one.sections]
    if examples:
        out += ".SH EXAMPLES\n" + literal("\n".join(examples))
    if program == "cairn":
        out += ".SH ENVIRONMENT\n" + terms(ENVIRONMENT)
    out += ".SH FILES\n" + terms(FILES[program]) + ".SH EXIT STATUS\n"
    own = [one for one in commands if "Exit status" in one.sections]
    for one in own:
        out += f"{roff(one.usage.split(' [')[0])}:\n.PP\n{literal(one.sections['Exit status'])}.PP\n"
    if own != [command]:
        out += terms(EXIT_STATUS["cairn" if program == "cairn" else "server"])
    return out + ".SH SEE ALSO\n" + ("" if top else "cairn(1), ") + "/usr/share/doc/cairn/README.md\n"


def write_pages(programs: pathlib.Path, out: pathlib.Path) -> None:
    out.mkdir(parents=True, exist_ok=True)
    cairn = Command(programs / "cairn", [])
    (out / "cairn.1").write_text(page("cairn", cairn, 1))
    for command in cairn.below:
        name = "cairn-" + command.usage.split()[1]
        (out / f"{name}.1").write_text(page(name, command, 1))
    for server in ("cairn-master", "cairn-chunkserver"):
        (out / f"{server}.8").write_text(page(server, Command(programs / server, []), 8))
    (out / "mount.cairn.8").write_text(MOUNT_HELPER)


if __name__ == "__main__":
    write_pages(*map(pathlib.Path, sys.argv[1:]))
