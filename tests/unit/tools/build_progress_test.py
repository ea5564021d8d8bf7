"""deploy/build-with-progress.sh, which the quickstart builds with."""

import re
import unittest

from small_project import SOURCE, SmallProject


class BuildProgress(SmallProject):
    def build(self, status=0):
        self.run_command("cmake", "--preset", "release")
        return self.run_command(SOURCE / "deploy/build-with-progress.sh", "build/release", "large_test", "small_test", status=status)

    def test_progress_follows_the_size_of_the_sources_and_names_the_time_left(self):
        output = self.build()
        percents = [0, *map(int, re.findall(r"(\d+) % built", output))]
        steps = [after - before for before, after in zip(percents, percents[1:])]
        self.assertEqual(percents[-1], 100, output)
        self.assertGreaterEqual(min(steps), 0, output)
        self.assertGreater(max(steps), 75, "one of the four sources is most of the work")
        self.assertRegex(output, r"% built, about (a minute|\d+ minutes) left")
        self.run_command("build/release/tests/large_test")
        self.assertNotIn("% built", self.build(), "nothing is left to do")

    def test_an_error_of_the_compiler_is_shown_and_fails(self):
        self.write("small/small.cc", "int status() { return misspelled; }\n")
        self.assertRegex(self.build(status=1), "misspelled. was not declared")


if __name__ == "__main__":
    unittest.main()
