"""ccache together with batches and precompiled headers."""

import re
import time
import unittest

from small_project import SmallProject

RULES = """
    cmake_minimum_required(VERSION 3.25)
    project(Small LANGUAGES C CXX)
    set(CAIRN_BATCHES ON)
    set(CAIRN_PRECOMPILE ON)
    include(cmake/CairnCompiler.cmake)
    include(cmake/CairnBuildTime.cmake)
    include(cmake/CairnTargets.cmake)
    set(cairn_product_headers large/value.h)
    cairn_library(messages)
    cairn_library(small SOURCES small/small.cc)
    add_executable(program tests/main.cc)
    target_link_libraries(program cairn::small)
    """


class CompilerCache(SmallProject):
    def setUp(self):
        super().setUp()
        self.write("CMakeLists.txt", RULES)
        self.write("small/small.cc", "int status() { return kValue; }  // only the precompiled header declares it\n")
        self.commit()

    def misses_of_a_build(self, clone, expected_status):
        """Builds a new clone, and runs its program."""
        cache = ("env", f"CCACHE_DIR={self.root}/build/cache")
        self.run_command("git", "clone", "-q", ".", f"build/{clone}")
        self.run_command("cmake", "-S", f"build/{clone}", "--preset", "release")
        time.sleep(2)  # ccache does not trust files that were changed in the last second
        self.run_command(*cache, "ccache", "--zero-stats")
        self.run_command(*cache, "ninja", "-C", f"build/{clone}/build/release", "program")
        self.run_command(f"build/{clone}/build/release/bin/program", status=expected_status)
        return int(re.search(r"^cache_miss\t(\d+)", self.run_command(*cache, "ccache", "--print-stats"), re.M)[1])

    def test_a_second_clone_compiles_nothing_until_a_precompiled_header_changes(self):
        self.assertEqual(self.misses_of_a_build("first", 0), 2)
        self.assertEqual(self.misses_of_a_build("second", 0), 0)
        self.write("large/value.h", "constexpr int kValue = 7;\n")
        self.commit()
        self.assertEqual(self.misses_of_a_build("third", 7), 1)


if __name__ == "__main__":
    unittest.main()
