"""The budget of the tests: what is measured and recorded, and which tables are refused."""

import re
import unittest

from small_project import SmallProject

# The script leaves a daemon behind, which uses two seconds of processor time.
WITH_DAEMON = """
import os, time
reader, writer = os.pipe()
if os.fork() == 0:
    if os.fork() == 0:
        os.setsid()
        while time.process_time() < 2:
            pass
    os._exit(0)
os.close(writer)
os.read(reader, 1)
"""


class Budget(SmallProject):
    def table(self):
        return (self.root / "tests/costs.txt").read_text()

    def test_each_fault_of_the_table_is_named(self):
        self.run_command("cmake", "--preset", "release")
        self.run_command("tests/runner/budget.py", "check")
        table = self.table()
        for old, new, message in (("limit ci 100", "limit ci 2", "the tier ci takes 7 s, and its limit is 2 s"),
                                  ("release test large_test 1", "release test large_test 31", "large_test (release) takes 31 s"),
                                  ("ci asan test hosts_test 1", "", "no row 'ci asan test hosts_test'"),
                                  ("quick release build cairn_large 1", "", "no row 'quick release build cairn_large'"),
                                  ("quick release test large_test", "ci release test large_test", "'ci release test large_test' belongs to no test"),
                                  ("test large_test 1", "test large_test 1,5", "expected 'TIER PRESET")):
            with self.subTest(message):
                self.write("tests/costs.txt", table.replace(old, new))
                self.assertIn(message, self.run_command("tests/runner/budget.py", "check", status=1))

    def test_a_test_without_a_row_costs_the_flat_rate(self):
        self.run_command("cmake", "--preset", "release")
        self.write("tests/costs.txt", re.sub(r"ci \w+ test small_.*\n", "", self.table()).replace("limit ci 100", "limit ci 3"))
        self.assertIn("the tier ci takes 4 s", self.run_command("tests/runner/budget.py", "check", status=1))

    def test_record_counts_daemons_and_keeps_the_other_rows(self):
        self.write("tests/helper.py", WITH_DAEMON)
        self.write("tests/costs.txt", re.sub(r".* cairn_large 1\n", "", self.table()).replace("script_test", "removed_test"))
        self.assertIn("FAILED: budget", self.run_tests(status=1))
        self.run_tests("--record")
        self.assertGreaterEqual(float(re.search(r"script_test +(\S+)", self.table())[1]), 2)
        self.assertRegex(self.table(), r"ci +asan +test +hosts_test +1\.0\n")
        self.assertNotRegex(self.table(), r"test +small_test")
        self.run_command("tests/runner/budget.py", "check")

    def test_a_slower_machine_changes_only_the_row_of_a_slower_test(self):
        names = [f"test{number}" for number in range(20)]
        self.write("tests/CMakeLists.txt", "".join(f"cairn_register_test({name} COMMAND true)\n" for name in names))
        self.write("tests/costs.txt", self.table() + "".join(f"quick release test {name} 5\n" for name in names))
        self.run_command("cmake", "--preset", "release")
        for name in names[:12]:
            self.write(f"results/release-unit/{name}.cost", "0 60" if name == "test0" else "0 15")
        for name in names[12:]:
            self.write(f"results/release-system/{name}.cost", "0 5")
        self.assertEqual(re.findall(r"(\S+) .* twice its share", self.run_command("tests/runner/budget.py", "compare", "results")), ["test0"])
        self.run_command("tests/runner/budget.py", "record", "results")
        self.assertEqual(re.findall(r" test\d+ +(\S+)", self.table()), ["20.0"] + 19 * ["5.0"])


if __name__ == "__main__":
    unittest.main()
