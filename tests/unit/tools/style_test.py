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


if __name__ == "__main__":
    unittest.main()
