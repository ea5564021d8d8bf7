"""`cairn help`, suggestions for mistyped words, the man pages and the manual's reference. No cluster is needed."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from datetime import date
from pathlib import Path

from help_texts import GROUPS, commands, help_of, subcommands

PROGRAMS = Path(os.environ["CAIRN_BIN_DIR"])
SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang

sys.path.insert(0, str(SOURCE / "deploy"))
import man_pages  # noqa: E402
import reference_pages  # noqa: E402


def cairn(*words):
    return subprocess.run([PROGRAMS / "cairn", *words], capture_output=True, text=True, timeout=PATIENCE)


class Usage(unittest.TestCase):
    def test_help_shows_each_command(self):
        known = list(commands())
        self.assertIn(("server", "drain"), known)
        for words in known:
            shown = cairn("help", *words)
            self.assertEqual((shown.returncode, shown.stdout), (0, help_of("cairn", *words)), words)

    def test_the_help_is_short_and_each_command_is_in_a_group(self):
        text = help_of("cairn")
        self.assertLessEqual(len(text.splitlines()), 65)
        self.assertEqual(re.findall(r"(?m)^(\S.*):$", text), ["Options", *GROUPS])
        self.assertEqual(subcommands(text), set(re.findall(r"use_subcommand -a (\S+)", cairn("completion", "fish").stdout)))

    def test_the_usage_of_trace_has_its_command(self):
        self.assertIn("[directory] [-- COMMAND...]\n", help_of("cairn", "trace"))

    def test_mistyped_words_get_a_suggestion(self):
        for words, nearest in (("stauts", "'status'"), ("server drian x", "'drain'"), ("drain x", "'server drain'"), ("help goal st", "'set'"),
                               ("status --jsn", "'--json'"), ("export add / --cleint=x", "'--client'"), ("--vesion", "'--version'"),
                               ("local status --dir x", "'--directory'")):
            refused = cairn(*words.split())
            self.assertEqual((refused.returncode, refused.stdout), (2, ""), words)
            self.assertIn(f"did you mean {nearest}?", refused.stderr)

    def test_other_unknown_words_are_named(self):
        for words, texts in (("health", ["'health'", "status, "]), ("server", ["drain, undrain"]), ("status --everything", ["'--everything'"]),
                             ("status please", ["'please'"]), ("goal set /x", ["goal is missing"]), ("goal set /x /y", ["'/y'"]),
                             ("metadata export", ["dump, "])):
            refused = cairn(*words.split())
            self.assertEqual(refused.returncode, 2, words)
            self.assertNotIn("did you mean", refused.stderr)
            for text in texts:
                self.assertIn(text, refused.stderr)

    def test_wrong_usage_of_fsck_has_the_status_of_fsck_8(self):
        for words in (["--repiar"], ["extra"], ["--file", "x", "--repair"]):
            self.assertEqual(cairn("fsck", *words).returncode, 16, words)
        self.assertEqual(cairn("fsck", "--help").returncode, 0)

    def test_output_to_a_full_disk_is_a_failure(self):
        with tempfile.TemporaryDirectory() as folder, open("/dev/full", "w") as full:
            self.assertEqual(cairn("cluster", "init", folder, "--master", "127.0.0.1").returncode, 0)
            for words in (["cluster", "token", folder, "--role", "client"], ["cluster", "show", folder, "--json"], ["completion", "fish"]):
                done = subprocess.run([PROGRAMS / "cairn", *words], stdout=full, stderr=subprocess.PIPE, text=True, timeout=PATIENCE)
                self.assertEqual(done.returncode, 1, words)
                self.assertIn("standard output is incomplete", done.stderr)


class Spellings(unittest.TestCase):
    def test_each_released_command_and_option_is_known(self):
        for line in Path(__file__).with_name("released_spellings.txt").read_text().splitlines()[1:]:
            command, _, options = line.partition(":")
            text = help_of("cairn", *command.split())
            self.assertNotIn("SUBCOMMAND", text, command)
            self.assertLessEqual(set(options.split()), set(re.findall(r"(?m)(?:^  |,)(-[\w-]+)", text)), command)


class Times(unittest.TestCase):
    def test_each_option_for_a_time_takes_units(self):
        tried = set()
        for words in commands():
            for left, text in reference_pages.entries(help_of("cairn", *words)):
                option = left.split()[0]
                if "INT" in left:
                    self.assertNotRegex(f"{option} {text}", r"(?i)second|minute|hour|day|time|long", words)
                if option.startswith("--") and re.search("DURATION|TIME", left):
                    tried.add(option)
                    for value, is_refused in (("2d" if option == "--valid-for" else "2min", False), ("2pints", True)):
                        self.assertEqual(f"'{value}'" in cairn(*words, option, value, "--no-such-option").stderr, is_refused, (words, option))
        self.assertLessEqual({"--timeout", "--stay", "--duration", "--valid-for"}, tried)

    def test_mount_options_take_units(self):
        self.assertEqual(cairn("mount", "--fake", "127.0.0.1:1", "/tmp", "-o", "mount_timeout=2min,master_timeout=90s").returncode, 0)

    def test_a_number_alone_still_counts_the_days_of_a_certificate(self):
        with tempfile.TemporaryDirectory() as folder:
            cairn("cluster", "init", folder)
            for name, option in (("a", "--valid-for=14"), ("b", "--valid-for=2w")):
                cairn("cluster", "issue", folder, "--role", "client", "--name", name, option)
                shown = json.loads(cairn("cluster", "show", f"{folder}/issued/client-{name}", "--json").stdout)
                expires = next(date.fromisoformat(one["expires"][:10]) for one in shown if one["name"] == name)
                self.assertAlmostEqual((expires - date.today()).days, 14, delta=2)  # time zones and midnight


class ManPages(unittest.TestCase):
    def test_each_has_examples_environment_files_and_statuses(self):
        with tempfile.TemporaryDirectory() as folder:
            man_pages.write_pages(PROGRAMS, Path(folder))
            pages = {path.name: path.read_text() for path in Path(folder).iterdir()}
            for title in ("EXAMPLES", "ENVIRONMENT", "FILES", "EXIT STATUS"):
                for name in ("cairn.1", "cairn-goal.1", "cairn-fsck.1", "cairn-master.1"):
                    self.assertIn(f".SH {title}\n", pages[name], name)
            for title in ("EXAMPLES", "FILES", "EXIT STATUS"):
                for name in ("cairn-master.8", "cairn-chunkserver.8", "mount.cairn.8"):
                    self.assertIn(f".SH {title}\n", pages[name], name)
            self.assertIn("16  wrong", pages["cairn-fsck.1"])
            if shutil.which("groff"):
                checked = subprocess.run(["groff", "-man", "-ww", "-z", *Path(folder).iterdir()], capture_output=True, text=True, timeout=PATIENCE)
                self.assertEqual(checked.stderr, "")


class ReferencePages(unittest.TestCase):
    maxDiff = None

    def test_the_manual_has_the_current_texts(self):
        for path, text in reference_pages.pages(PROGRAMS).items():
            self.assertEqual(path.read_text(), text, f"{path.name} is outdated: run deploy/reference_pages.py {PROGRAMS}")

    def test_they_do_not_depend_on_the_user_or_the_version_of_cli11(self):
        for left in ("--n UINT:INT in [1 - 9]=3 Needs: --m", "--n UINT:INT in [1 - 9] [3]  Needs: --m"):
            self.assertEqual(reference_pages.argument_row(left, "Count"), ["`--n N`", "Count (1 to 9; default: 3)"])
        for left in ("--dir TEXT=/var/lib/cairn/local", "--dir TEXT [/home/me/.local/share/cairn]"):
            self.assertEqual(reference_pages.argument_row(left, "Place"), ["`--dir VALUE`", "Place"])


if __name__ == "__main__":
    unittest.main()
