"""The table of certificates in docs/security.md lists every command, its requests, and the role that servers require
for them (common/proto/methods.h). The table of settings lists every key."""

import os
import re
import unittest
from pathlib import Path

from help_texts import help_of, subcommands

SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
ALL_ROLES = {"client", "admin", "chunkserver", "master"}
ROLES_OF_CALLERS = {"kAnybody": ALL_ROLES, "kClients": {"client", "admin", "master"}, "kAdmins": {"admin", "master"},
                    "kChunkservers": {"chunkserver"}, "kMasters": {"master"}, "kGroup": {"master", "admin"}}
# cairn-master sends the requests of these commands.
RUN_ELSEWHERE = {"cmd_metadata.cc": ["master/restore/rescue.cc"], "cmd_cluster.cc": ["fs/cli/cmd_revoke.cc", "fs/cli/cmd_finalize.cc"],
                 "cmd_join.cc": ["fs/admin/setup/master_join.cc"]}
# A local cluster has its own certificates.
LOCAL_CLUSTER = ("cmd_local.cc", "local_cluster.cc", "top_directory.cc")
# A mount sends these requests, with its own certificate.
THROUGH_A_MOUNT = ("mounted_directory.cc",)
# Requests that these commands do not send to a server, although a source that they use names them.
LOCKS = {"locked_snapshots", "unlock_snapshots"}
NOT_SENT = {"cmd_trace.cc": {"activity", "trace"},
            "cmd_send.cc": {"status", *LOCKS},
            "cmd_mirror.cc": LOCKS,
            "cmd_snapshot.cc": {"status"},
            "cmd_usage.cc": {"snapshot_changes", *LOCKS},
            "cmd_doctor.cc": {"care_for_server", "remove_server", "set_balancing"},
            "cmd_dashboard.cc": {"remove_server", "set_balancing", "snapshot_changes", "why", *LOCKS}}


def methods():
    """Name and roles of each request that only some certificates may send."""
    found = re.findall(r'^CAIRN_METHOD\(\d+, "(\w+)", (\w+), \w+, (\w+)\)', (SOURCE / "common/proto/methods.h").read_text(), re.M)
    return {request: (name, ROLES_OF_CALLERS[callers]) for name, request, callers in found if callers != "kAnybody"}


def section(heading):
    return (SOURCE / "docs/security.md").read_text().partition(f"# {heading}\n")[2].partition("\n#")[0]


def rows():
    """Commands, certificate and requests of each row."""
    for line in re.findall(r"^\|( `cairn .*)\|$", section("Certificates that commands need"), re.M):
        names, certificate, requests = line.split("|")
        known = re.findall(r"`cairn ([a-z -]+)`", names)
        yield known, certificate.strip(" `"), set(re.findall(r"`(\w+)`", requests))


def commands(*words):
    below = subcommands(help_of("cairn", *words))
    return [command for word in sorted(below) for command in commands(*words, word)] if below else [" ".join(words)]


def file_of(command):
    pattern = re.compile(rf'\b(?:app\.add_subcommand\(|add\(app,)\s*"{command.split()[0]}"')
    return next(path for path in sorted((SOURCE / "fs/cli").glob("*.cc")) if pattern.search(path.read_text()))


def sources_of(path, found):
    """Adds the file to `found`, with the sources of fs/admin that it uses, directly or not."""
    if path in found or not path.exists() or path.name in LOCAL_CLUSTER + THROUGH_A_MOUNT:
        return
    found.add(path)
    for part in re.findall(r'#include "(fs/(?:admin|dashboard|mirror)/[\w/]+)\.h"', path.read_text()):
        sources_of(SOURCE / f"{part}.cc", found)


def sent_by(path):
    """Requests that the commands in the file send."""
    files = set()
    for first in [*path.parent.glob(f"{path.stem}[._]*"), *(SOURCE / other for other in RUN_ELSEWHERE.get(path.name, []))]:
        sources_of(first, files)
    text = "".join(file.read_text() for file in files)
    known = methods()
    sent = {known[request][0] for request in re.findall(r"\b\w+Request\b", text) if request in known}
    return (sent - NOT_SENT.get(path.name, set())) | ({"mutate"} if "link.mutate(" in text else set())


class CertificateTable(unittest.TestCase):
    def test_has_every_command(self):
        listed = {command.partition(" --")[0] for names, _, _ in rows() for command in names}
        self.assertEqual(sorted(listed), sorted(commands()))

    def test_has_the_role_that_servers_ask_for(self):
        roles_of = dict(methods().values())
        for names, certificate, requests in rows():
            with self.subTest(commands=names):
                self.assertLessEqual(requests, set(roles_of), "unknown requests, or open to every certificate")
                accepted = ALL_ROLES.intersection(*(roles_of[request] for request in requests))
                if requests:
                    self.assertIn(certificate, accepted)
                self.assertFalse(certificate == "admin" and "client" in accepted, "a client's certificate is enough")

    def test_has_every_request(self):
        listed = {}
        for names, _, requests in rows():
            for command in names:
                listed.setdefault(file_of(command), set()).update(requests)
        for path, requests in listed.items():
            with self.subTest(file=path.name):
                self.assertEqual(requests, sent_by(path))

    def test_has_every_setting(self):
        for program in ("master", "chunkserver"):
            configuration = (SOURCE / f"deploy/config/{program}.toml").read_text().partition("\n[tls]\n")[2].partition("\n[")[0]
            keys = re.findall(r"^#(\w+) = ", configuration, re.M)
            self.assertEqual(set(re.findall(r"`tls\.(\w+)`", "\n".join(re.findall(r"^\| `tls.*", section("TLS settings"), re.M)))), set(keys))


if __name__ == "__main__":
    unittest.main()
