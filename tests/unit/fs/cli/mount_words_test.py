"""mount.cairn with the arguments of mount(8), and the manual's table of mount options. No cluster is needed, because
--fake does everything except the mount itself."""

import os
import re
import subprocess
import tempfile
import unittest
from functools import cache
from pathlib import Path

PROGRAM = Path(os.environ["CAIRN_BIN_DIR"]) / "cairn"
SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang
VALUES = {"cache=": "1.5G", "subdir=": "a/b", "comment=": "text", "tls_dir=": "/tmp", "x-": "any", "X-": "any",
          "write_buffer=": "256M", "cache_dir=": "/tmp/cache", "cache_size=": "1G,cache_dir=/tmp/cache",
          **dict.fromkeys(("context=", "fscontext=", "defcontext=", "rootcontext="), "system_u:object_r:nfs_t:s0")}
MOUNT_OPTIONS = ("rw", "ro", "defaults", "_netdev", "nofail", "noauto", "x-systemd.automount", "X-mount.mkdir", "comment=x",
                 "user,exec,suid,dev", "nosuid,nodev,noexec", "noatime", "relatime", "dirsync", "async", "owner", "users",
                 "nostrictatime", "strictatime", "nodiratime", "subdir=a/b", "allow_other", "kernel=6.1", "cache=256MiB", "mount_timeout=600",
                 "mount_anyway", "nomount_anyway", "hard", "soft", "")


class Helper(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.helper = f"{folder.name}/mount.cairn"
        os.symlink(PROGRAM, self.helper)
        self.directory = folder.name

    def call(self, *arguments):
        return subprocess.run([self.helper, "127.0.0.1:1", self.directory, *arguments], capture_output=True, text=True, timeout=PATIENCE)

    def test_flags_of_mount_are_taken(self):
        for flags in (["-f"], ["-f", "-n", "-s", "-v"], ["-sfnv"], ["-nf"], ["-f", "-o", "rw,_netdev"], ["-o", "rw", "-vf"],
                      ["-f", "-N", "/proc/1/ns/mnt", "-o", "rw", "-t", "cairn.x"]):
            result = self.call(*flags)
            self.assertEqual((result.returncode, result.stdout, result.stderr), (0, "", ""), flags)

    def test_general_options_are_taken(self):
        for options in MOUNT_OPTIONS:
            result = self.call("-f", "-o", options)
            self.assertEqual((result.returncode, result.stderr), (0, ""), options)

    def test_unknown_options_are_named_unless_sloppy(self):
        for option in ("fastplease", "sync", "remount", "cache=much", "mount_timeout=soon"):
            result = self.call("-f", "-o", f"rw,{option}")
            self.assertEqual(result.returncode, 1)  # mount(8): incorrect invocation
            self.assertIn(f"'{option}'", result.stderr)
        self.assertEqual(self.call("-f", "-s", "-o", "rw,fastplease").returncode, 0)

    def test_selinux_labels_may_have_commas_only_in_quotes(self):
        self.assertEqual(self.call("-f", "-o", 'ro,context="u:r:t:s0:c1,c2",noexec').returncode, 0)
        for options, named in (("context=u:r:t:s0:c1,c2", "'c2'"), ('context="u:r:t",fast', "'fast'"), ('context="u:r:t,suid', "SELinux"),
                               ('context="u:r:t"x', "SELinux"), ("context=", "SELinux")):
            self.assertIn(named, self.call("-f", "-o", options).stderr)

    def test_a_value_that_looks_like_a_flag_is_an_option(self):
        result = self.call("-f", "-o", "-s")
        self.assertEqual(result.returncode, 1, result.stderr)

    def test_a_master_needs_no_port(self):
        for masters in ("127.0.0.1", "[::1]", "[::1]:1,[::1],localhost"):
            result = subprocess.run([self.helper, masters, self.directory, "-f"], capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual((result.returncode, result.stderr), (0, ""), masters)

    def test_without_a_master_it_is_a_failed_mount(self):
        result = self.call("-o", "rw")
        self.assertEqual(result.returncode, 32)  # mount(8): mount failure
        self.assertIn("127.0.0.1:1", result.stderr)


class Manual(unittest.TestCase):
    """docs/mount.md, "Mount options", lists the options that the code accepts, and no others."""

    @staticmethod
    @cache
    def accepted(option):
        option += VALUES.get(option, "60" if option.endswith("=") else "")
        return subprocess.run([PROGRAM, "mount", "--fake", "-o", option, "127.0.0.1:1", "/tmp"], capture_output=True, timeout=PATIENCE).returncode == 0

    def test_the_table_is_complete(self):
        section = (SOURCE / "docs/mount.md").read_text().partition("\n## Mount options\n")[2].partition("\n## ")[0]
        rows = [line for line in section.splitlines() if line.startswith("| `")]
        # Options are also explained in the text of a row: `atime` means `relatime`.
        listed = {re.sub(r"[A-Z]+$|\*$", "", word) for word in re.findall("`([^`]+)`", " ".join([*rows, section.partition("change nothing:")[2]]))}
        code = (SOURCE / "fs/cli/mount_words.cc").read_text()
        known = {word for word in re.findall(r'"([a-zA-Z_][\w.=-]*)"', code) if self.accepted(word)}
        self.assertGreater(len(known), 50)
        self.assertEqual(known - listed, set(), "not in the manual")
        first_cells = {re.sub(r"[A-Z]+$", "", word) for row in rows for word in re.findall("`([^`]+)`", row.split("|")[1])}
        self.assertEqual({word for word in first_cells if not self.accepted(word)}, set(), "not in the code")


if __name__ == "__main__":
    unittest.main()
