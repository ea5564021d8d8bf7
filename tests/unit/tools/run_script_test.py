"""tests/run.sh: which tests it runs, and what it reports."""

import re
import unittest

from small_project import SmallProject

EVERYTHING = {"large_test", "small_test", "small_sim", "script_test"}


class RunScript(SmallProject):
    def run_tests(self, *options, status=0):
        return self.run_command("tests/run.sh", "--no-install", "--no-system", *options, status=status)

    def selected(self, *options):
        return set(re.findall(r"Test +#\d+: (\S+)", self.run_tests("--preset", "dev", *options)))

    def test_a_full_run_ends_with_the_slowest_tests_and_the_phases(self):
        self.write("tests/helper.py", "import time\ntime.sleep(1)\n")
        slowest, phases = self.run_tests().split("== the slowest tests")[1].split("== phases")
        lines = re.findall(r"(\d+)  (\S+) \((\S+)\)", slowest)
        self.assertCountEqual([line[1:] for line in lines], [("script_test", "release-seeds"), ("small_sim", "release-seeds"), ("small_sim", "asan-sim"),
                                                             ("large_test", "asan-unit"), ("small_test", "asan-unit")])
        seconds = [int(line[0]) for line in lines]
        self.assertEqual(seconds, sorted(seconds, reverse=True))
        self.assertGreaterEqual(seconds[0], 1)
        self.assertCountEqual(re.findall(r"^(\S+) .*\d:\d\d$", phases, re.M),
                              ["release-build", "asan-build", "asan-sim", "asan-unit", "tsan-build", "release-seeds", "style",
                               "total"])

    def test_each_kind_of_failure_fails_the_run(self):
        for name, text, failed in (("small/small.cc", "int status() { return 1; }\n", {"asan-sim", "asan-unit", "release-seeds"}),
                                   ("large/value.h", "misspelled\n", {"asan-build"}),
                                   ("small/small.cc", "misspelled\n", {"release-build"}),
                                   ("tests/style/check.py", "#!/bin/sh\nexit 1\n", {"style"})):
            with self.subTest(failed):
                self.run_command("git", "checkout", "-q", ".")
                self.write(name, text)
                self.assertEqual(set(re.findall(r"^FAILED: (\S+)$", self.run_tests(status=1).split("== phases")[1], re.M)), failed)

    def test_a_name_that_matches_nothing_fails(self):
        self.assertIn("FAILED: no test ran", self.run_tests("--preset", "dev", "-R", "misspelled", status=1))

    def test_changed_selects_what_a_change_can_affect(self):
        for name, expected in (("notes.md", set()), ("large/value.h", {"large_test"}), ("small/CMakeLists.txt", {"small_test", "small_sim"}),
                               ("tests/helper.py", {"script_test"}), ("tests/system/cluster.py", {"script_test"}),
                               ("manual.md", {"script_test"}), ("cmake/CairnTests.cmake", EVERYTHING)):
            with self.subTest(name):
                self.write(name, (self.root / name).read_text() + "\n")
                self.assertEqual(self.selected("--changed"), expected)
                self.commit()
        self.assertEqual(self.selected("--changed"), set())
        self.assertEqual(self.selected("--changed", "HEAD~"), EVERYTHING)

    def test_changed_builds_only_what_it_runs(self):
        self.write("small/small.cc", "int status() { return 1 - 1; }\n")
        self.assertEqual(self.selected("--changed"), {"small_test", "small_sim"})
        self.assertFalse((self.root / "build/dev/tests/large_test").exists())

    def test_an_unknown_commit_is_refused(self):
        self.assertIn("--changed misspelled: git knows no such commit", self.run_tests("--changed", "misspelled", status=2))


if __name__ == "__main__":
    unittest.main()
