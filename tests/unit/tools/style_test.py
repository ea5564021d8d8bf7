"""The check of formatting, and --fix."""

import unittest

from small_project import SOURCE, SmallProject


class Formatting(SmallProject):
    def test_new_lines_and_new_files_are_checked_and_fixed(self):
        for name in (".clang-format", "tests/style/check.py", "tests/style/phrases.py"):
            self.write(name, (SOURCE / name).read_text())
        self.write("old.cc", "int   old;\n\nint kept;\n\n")
        self.commit()
        self.write("old.cc", "int   old;\n\nint kept;\n\nint   added;\n")
        self.write("new.h", "int   added;\n")
        check = ("tests/style/check.py", "--since", "HEAD", "--only", "format")
        self.assertRegex(self.run_command(*check, status=1), r"new.h: not formatted.*\nold.cc: not formatted")
        self.run_command(*check, "--fix")
        self.assertEqual((self.root / "old.cc").read_text(), "int   old;\n\nint kept;\n\nint added;\n")
        self.assertEqual((self.root / "new.h").read_text(), "int added;\n")

    def test_a_missing_include_is_found_although_the_batch_compiles(self):
        for name in ("tests/style/check.py", "tests/style/phrases.py"):
            self.write(name, (SOURCE / name).read_text())
        self.write("small/CMakeLists.txt", "cairn_library(small SOURCES small.cc user.cc)\n")
        self.write("small/small.cc", '#include "small/value.h"\n')
        self.write("small/value.h", "#pragma once\nconstexpr int kValue = 0;\n")
        self.write("small/user.cc", '#include "small/value.h"\nint status() { return kValue; }\n')
        self.run_command("cmake", "--preset", "release")
        check = ("tests/style/check.py", "--since", "HEAD", "--only", "includes")
        self.run_command(*check)
        self.commit()
        self.write("small/user.cc", "int status() { return kValue; }\n")
        self.assertRegex(self.run_command(*check, status=1), "small/user.cc: does not compile alone: .*kValue")
        self.write("small/user.h", '#include "small/value.h"\n')
        self.write("small/user.cc", '#include "small/user.h"\nint status() { return kValue; }\n')
        self.commit()
        self.write("small/user.h", "")
        self.assertRegex(self.run_command(*check, status=1), "small/user.cc: does not compile alone: .*kValue")


if __name__ == "__main__":
    unittest.main()
