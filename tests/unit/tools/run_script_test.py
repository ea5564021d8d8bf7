"""tests/run.sh: which tests it runs, and what it reports."""

import os
import re
import subprocess
import unittest

from small_project import SmallProject

SMALL = {"small_test", "small_sim", "small_sim_ci_test"}
EVERYTHING = SMALL | {"large_test", "script_test"}


class RunScript(SmallProject):
    def selected(self, *options):
        return set(re.findall(r"Test +#\d+: (\S+)", self.run_tests("--preset", "debug", "--no-system", *options)))

    def ran(self, tier):
        """The names of the tests in each preset."""
        found = {}
        for path in self.root.glob(f"build/results-{tier}/*/*.cost"):
            found.setdefault(path.parent.name.split("-")[0], set()).add(path.stem)
        return found

    def test_each_tier_runs_its_tests_and_names_the_later_tiers(self):
        quick = {"script_test", "large_test", "small_test", "small_sim", "mount_test"}
        ci = {"script_test", "small_sim_ci_test", "hosts_test"}
        sanitized = {"large_test", "small_test", "small_sim", "hosts_test"}
        self.assertRegex(self.run_tests(), r"(?s)all 5 tests.*== phases.*\ntotal .*run.sh --ci .*run.sh --long [^\n]*\n$")
        self.assertEqual(self.ran("quick"), {"release": quick})
        self.assertFalse((self.root / "build/asan").exists())
        self.run_tests("--ci")
        self.assertEqual(self.ran("ci"), {"release": ci, "asan": sanitized, "tsan": {"small_test"}})
        self.run_tests("--long", "-R", ".")
        self.assertEqual(self.ran("long"), {"release": quick | ci | {"small_sim_long_test"}, "ubsan": sanitized, "tsan": {"small_test"}})
        self.assertEqual(re.findall(r'"--seed" "(\d+)" "--count" "(\d+)"', self.run_command("ctest", "--test-dir", "build/release", "-N", "-V")),
                         [("1", "2"), ("3", "18"), ("21", "5")])

    def test_the_long_tier_resumes_after_the_parts_that_have_passed_on_these_sources(self):
        self.write("tests/parts.toml", "[long]\nfirst.run = 'echo first >>build/ran; test -e build/fixed'\nsecond.run = 'echo second >>build/ran'\n"
                   "[release]\nseeds.tests = 'small_sim_long_test'\n")
        self.assertRegex(self.run_tests("--long", status=1), r"first +FAILED: see build/parts/.*\nsecond .* passed")
        self.write("build/fixed", "")
        self.run_tests("--long")
        self.run_tests("--long")
        self.write("notes.md", "changed\n")
        self.run_tests("--long", "--part", "second")
        self.assertRegex(self.run_tests("--long", "--list"), r"first *\nsecond .* passed")
        self.assertEqual((self.root / "build/ran").read_text().split(), ["first", "second", "first", "second"])
        self.assertIn("the parts are first, second", self.run_tests("--long", "--part", "third", status=2))
        self.assertEqual(re.findall(r"Test +#\d+: (\S+)", self.run_tests("--release")), ["small_sim_long_test"])

    def test_a_part_runs_alone_and_with_sanitizers(self):
        self.write("tests/parts.toml", """[release]\nonly.run = '''
            test -z "$CAIRN_SKIP_ASAN"
            tests/run.sh --release --list >build/inner
            ! tests/run.sh --release 2>>build/inner
            '''""")
        os.symlink("nowhere", self.root / ".#notes.md")
        self.environment["CAIRN_SKIP_ASAN"] = "1"
        self.run_tests("--release", "--part", "only", "--part", "only")
        self.assertRegex((self.root / "build/inner").read_text(), r"(?s)only +not finished.*another part is running")
        self.assertIn("run --release alone", self.run_tests("--release", "--ci", status=2))

    def failure_after(self, name, text):
        self.run_command("git", "checkout", "-q", ".")
        self.write(name, text)
        return re.findall(r"^FAILED: (.*)$", self.run_tests(status=1).split("== phases")[1], re.M)

    def test_a_fault_in_the_source_tree_ends_the_run_before_the_build(self):
        self.assertEqual(self.failure_after("tests/style/check.py", '#!/bin/sh\n[ "$1" = --find-tools ]\n'), ["style"])
        self.assertEqual(self.failure_after("tests/style/check.py", "#!/bin/sh\nexit 1\n"), ["style"])
        self.assertEqual(self.failure_after("tests/helper.py", "raise ValueError\n"), ["release-source"])
        self.assertEqual(self.failure_after("tests/CMakeLists.txt", "cairn_register_test(a COMMAND true LABELS system)\n"), ["configure"])
        self.assertIn("test a needs one tier", (self.root / "build/results-quick/configure.log").read_text())
        self.assertEqual(list(self.root.glob("build/**/*.batch.cc.o")), [])

    def test_the_first_failed_phase_ends_the_run(self):
        self.assertEqual(self.failure_after("large/value.h", "misspelled\n"), ["release-build"])
        self.assertEqual(self.failure_after("small/small.cc", "int status() { return 1; }\n"), ["release-sim"])
        self.assertEqual(self.failure_after("large/value.h", "constexpr int kValue = 1;\n"), ["release-unit"])
        self.assertEqual(self.failure_after("tests/mount_test.py", "raise ValueError\n"), ["release-system"])

    def test_skipped_checks_fail_only_in_ci(self):
        self.write("tests/style/check.py", "#!/bin/sh\necho missing: mypy; exit 77\n")
        self.assertIn("SKIPPED: the checks of style: missing: mypy", self.run_tests("--changed"))
        self.environment["CI"] = "true"
        self.assertIn("FAILED: skipped tests", self.run_tests("--changed", status=1))

    def test_a_skipped_test_fails_in_ci(self):
        self.write("tests/mount_test.py", "raise SystemExit(77)\n")
        self.environment["CI"] = "true"
        self.assertIn("SKIPPED: mount_test", self.run_tests("-R", "mount_test", status=1))

    def test_a_test_cleans_up_when_the_run_is_terminated(self):
        os.mkfifo(self.root / "events")
        self.write("tests/mount_test.py", f"""if True:
            import time
            events = open("{self.root}/events", "w", buffering=1)
            try:
                print("started", file=events)
                time.sleep(180)
            except KeyboardInterrupt:
                print("cleaned up", file=events)""")
        with subprocess.Popen(["tests/run.sh", "--no-install", "-R", "mount_test"], cwd=self.root, env=self.environment,
                              stdout=subprocess.PIPE) as script, open(self.root / "events") as events:
            self.assertEqual(events.readline(), "started\n")
            script.terminate()
            self.assertEqual(events.read(), "cleaned up\n")
            script.stdout.read()

    def test_a_name_that_matches_nothing_fails(self):
        self.assertIn("FAILED: no test ran", self.run_tests("--preset", "debug", "-R", "misspelled", status=1))

    def test_changed_selects_what_a_change_can_affect(self):
        for name, expected in (("notes.md", set()), ("large/value.h", {"large_test"}), ("small/CMakeLists.txt", SMALL),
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
        self.assertEqual(self.selected("--changed"), SMALL)
        self.assertFalse((self.root / "build/debug/tests/large_test").exists())

    def test_an_unknown_commit_is_refused(self):
        self.assertIn("--changed misspelled: git knows no such commit", self.run_tests("--changed", "misspelled", status=2))


if __name__ == "__main__":
    unittest.main()
