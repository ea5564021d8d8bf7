"""ccache together with batches and precompiled headers."""

import re
import time
import unittest

from small_project import REAL_RULES, SmallProject


class CompilerCache(SmallProject):
    def setUp(self):
        super().setUp()
        self.write("CMakeLists.txt", REAL_RULES)
        self.write("small/small.cc", "int status() { return kValue; }  // only the precompiled header declares it\n")
        self.commit()

    def misses_of_a_build(self, clone, expected_status, preset="release"):
        """Builds a new clone, and runs its program."""
        self.run_command("git", "clone", "-q", ".", f"build/{clone}")
        self.run_command("cmake", "-S", f"build/{clone}", "--preset", preset)
        time.sleep(2)  # ccache does not trust files that were changed in the last second
        self.run_command("ccache", "--zero-stats")
        self.run_command("ninja", "-C", f"build/{clone}/build/{preset}", "program")
        self.run_command(f"build/{clone}/build/{preset}/bin/program", status=expected_status)
        return int(re.search(r"^cache_miss\t(\d+)", self.run_command("ccache", "--print-stats"), re.M)[1])

    def test_a_second_clone_compiles_nothing_until_a_precompiled_header_changes(self):
        self.assertEqual(self.misses_of_a_build("first", 0), 2)
        self.assertEqual(self.misses_of_a_build("second", 0), 0)
        self.write("large/value.h", "constexpr int kValue = 7;\n")
        self.commit()
        self.assertEqual(self.misses_of_a_build("third", 7), 2)

    def test_asan_compiles_only_the_product_again(self):
        self.write("small/small.cc", "int status() { return __has_feature(address_sanitizer); }\n")
        self.commit()
        self.assertEqual(self.misses_of_a_build("first", 0), 2)
        self.assertEqual(self.misses_of_a_build("second", 1, "asan"), 1)


if __name__ == "__main__":
    unittest.main()
