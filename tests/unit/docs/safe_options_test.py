"""The manual's commands have the options whose absence hurts only months later."""

import os
import re
import unittest
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3]).resolve()


class SafeOptions(unittest.TestCase):
    def require(self, command, option):
        """Each line of the manual that matches `command` must also match `option`."""
        lines = [(page.name, line) for page in SOURCE.glob("docs/*.md") for line in page.read_text().replace("\\\n", "").splitlines()
                 if re.search(command, line)]
        self.assertTrue(lines, f"the manual has no {command}")
        self.assertEqual([], [found for found in lines if not re.search(option, found[1])], option)

    def test_copies_keep_holes(self):
        for command in (r"\brsync -a", r"\btar .* -cf ", r"\bborg extract", r"\brestic restore"):
            self.require(command, r" --sparse\b")
        self.require(r"\bdd if=FILE", r" conv=sparse\b")

    def test_a_dead_disk_does_not_stop_the_boot(self):
        self.require(r" (ext4|xfs|btrfs|swap|cairn) +\S+ +0 +[012]\b|>>/etc/crypttab", r"\bnofail\b")

    def test_a_key_in_the_tpm_depends_on_no_register(self):
        self.require(r"systemd-cryptenroll .*--tpm2-device", r" --tpm2-pcrs= ")


if __name__ == "__main__":
    unittest.main()
