"""deploy/portable/cache.py, with a process for each user of the cache."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PORTABLE = Path(__file__).resolve().parents[3] / "deploy" / "portable"
# Prints a line when it begins to fill the entry, and one when it has the entry. After each, it waits for input.
USER = """
import sys, cache
name, inputs, cache.MONTH = sys.argv[1:]
def report(folder):
    print(folder, flush=True)
    sys.stdin.readline()
report(cache.cached(name, inputs, report))
"""


class CacheTest(unittest.TestCase):
    def setUp(self):
        self.home = self.enterContext(tempfile.TemporaryDirectory())

    def start(self, name="system", inputs="a", month="2026-01"):
        user = self.enterContext(subprocess.Popen([sys.executable, "-c", USER, name, inputs, month], cwd=PORTABLE, text=True,
                                                  env={**os.environ, "XDG_CACHE_HOME": self.home}, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(user.kill)
        return user

    def get(self, **request):
        return Path(self.start(**request).communicate()[0].splitlines()[-1])

    def test_concurrent_users_fill_an_entry_once(self):
        first = self.start()
        folder = first.stdout.readline()
        second = self.start()
        self.get(name="other")  # neither waits for the unfinished entry, nor removes it
        self.assertEqual(first.communicate()[0], folder)
        self.assertEqual(second.communicate()[0], folder)

    def test_clones_with_different_inputs_keep_their_entries(self):
        folder = self.get()
        self.assertTrue(folder.is_relative_to(f"{self.home}/cairn"))
        self.assertNotEqual(self.get(inputs="b"), folder)
        self.assertEqual(self.get(), folder)

    def test_an_interrupted_entry_is_replaced(self):
        killed = self.start()
        unfinished = Path(killed.stdout.readline().strip())
        killed.kill()
        self.assertNotEqual(self.get(), unfinished)
        self.assertFalse(unfinished.exists())

    def test_an_expired_entry_is_removed_after_its_last_use(self):
        folder = self.get()
        user = self.start()
        user.stdout.readline()
        self.assertNotEqual(self.get(month="2026-02"), folder)
        self.assertTrue(folder.exists())
        user.communicate()
        self.get(name="other", month="2026-02")
        self.assertFalse(folder.exists())


if __name__ == "__main__":
    unittest.main()
