"""Each mutation applies to the source tree, and names a test that CI runs. run.sh checks that this test then fails."""

import collections
import json
import os
import re
import subprocess
import unittest
from pathlib import Path

SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
BUILD = Path(os.environ["CAIRN_BUILD_DIR"])
PATCHES = sorted(SOURCE.glob("tests/mutations/*.patch"))


def split_seeds(words):
    """Splits the command of a simulator into its other words, and its seeds."""
    text = " ".join(words)
    numbers = {"seed": "1", "count": "1"} | dict(re.findall(r"--(seed|count) (\d+)", text))
    first = int(numbers["seed"])
    return frozenset(re.sub(r"--(seed|count) \d+|--quiet", "", text).split()), set(range(first, first + int(numbers["count"])))


def commands_of_ci():
    """Each begins with the name of a program in BUILD/tests."""
    listed = subprocess.check_output(["ctest", "--test-dir", BUILD, "--show-only=json-v1", "-LE", "^long$"])
    for test in json.loads(listed)["tests"]:
        for index, word in enumerate(test["command"]):
            if Path(word).parent == BUILD / "tests":
                yield [Path(word).name, *test["command"][index + 1:]]


class Patches(unittest.TestCase):
    def test_each_applies(self):
        environment = {**os.environ, "GIT_CEILING_DIRECTORIES": str(SOURCE.parent)}
        self.assertTrue(PATCHES)
        self.assertEqual([patch.name for patch in PATCHES
                          if subprocess.run(["git", "apply", "--check", patch], cwd=SOURCE, env=environment).returncode], [])

    def test_each_names_a_test_that_ci_runs(self):
        google_tests, seeds_of_ci = set(), collections.defaultdict(set)
        for command in commands_of_ci():
            if "--gtest_brief=1" in command:
                google_tests.add(command[0])
            else:
                options, seeds = split_seeds(command)
                seeds_of_ci[options] |= seeds

        def runs_in_ci(patch):
            command = re.search(r"^Test: (.*)", patch.read_text(), re.M)[1].split()
            options, seeds = split_seeds(command)
            return command[0] in google_tests or seeds <= seeds_of_ci[options]

        self.assertEqual([patch.name for patch in PATCHES if not runs_in_ci(patch)], [])


if __name__ == "__main__":
    unittest.main()
