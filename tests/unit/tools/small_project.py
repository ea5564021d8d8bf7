"""A git repository with Cairn's own build rules and test runner, but with sources that compile in a moment."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3])
COPIED = ("CMakePresets.json", "cmake/*.cmake", "tests/run.sh", "tests/runner/*.*")
COSTS = {"quick release build": "cairn_large cairn_small large_test small_test",
         "quick release test": "large_test small_test small_sim script_test mount_test",
         "ci release test": "small_sim_ci_test hosts_test",
         "ci asan test": "large_test small_test small_sim hosts_test",
         "ci tsan test": "small_test"}
# Another CMakeLists.txt, with Cairn's own flags, ccache and a precompiled header.
REAL_RULES = """
    cmake_minimum_required(VERSION 4.4)
    project(Small LANGUAGES C CXX)
    set(CAIRN_BATCHES ON)
    set(CAIRN_PRECOMPILE ON)
    foreach(part IN ITEMS Compiler Sanitizers UpgradedPackages BuildTime Targets)
      include(cmake/Cairn${part}.cmake)
    endforeach()
    set(cairn_product_headers large/value.h)
    cairn_library(messages)
    cairn_library(small SOURCES small/small.cc)
    cairn_instrument(OFF)
    add_executable(program tests/main.cc)
    target_link_libraries(program cairn::small)
    cairn_use_precompiled(program product)
    """
FILES = {
    ".gitignore": "/build/\n__pycache__/\n",
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 4.4)
        project(Small LANGUAGES CXX)
        set(CAIRN_BATCHES ON)
        set(Python3_EXECUTABLE python3)
        set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
        set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
        string(APPEND CMAKE_DEPFILE_FLAGS_CXX " -time=compile-times.txt")
        set(cairn_gcc ON)
        add_library(cairn_warnings INTERFACE)
        include(cmake/CairnBuildTime.cmake)
        include(cmake/CairnTargets.cmake)
        include(cmake/CairnTests.cmake)
        enable_testing()
        add_subdirectory(large)
        add_subdirectory(small)
        add_subdirectory(tests)
        """,
    "large/CMakeLists.txt": "cairn_library(large SOURCES large.cc)\n",
    "large/large.cc": '#include "large/status.h"\nint status() { return kStatus; }\n' + "// filler\n" * 100_000,
    "large/status.h": '#include "large/value.h"\nconstexpr int kStatus = kValue;\n',
    "large/value.h": "constexpr int kValue = 0;\n",
    "small/CMakeLists.txt": "cairn_library(small SOURCES small.cc)\n",
    "small/small.cc": "int status() { return 0; }\n",
    "manual.md": "text\n",
    "notes.md": "text\n",
    "tests/CMakeLists.txt": """
        foreach(name IN ITEMS large small)
          cairn_test_program(${name}_test SOURCES main.cc DEPS cairn::${name})
        endforeach()
        cairn_register_test(large_test COMMAND $<TARGET_FILE:large_test> LABELS asan NEEDS large_test)
        cairn_register_test(small_test COMMAND $<TARGET_FILE:small_test> LABELS asan threads NEEDS small_test)
        cairn_seeds_test(small_sim PROGRAM small_test SEED 1 COUNT 20 LONG 5)
        cairn_script_test(NAME script_test SCRIPT script_test.py LABELS source READS manual.md)
        cairn_script_test(NAME mount_test SCRIPT mount_test.py LABELS system quick)
        cairn_script_test(NAME hosts_test SCRIPT mount_test.py LABELS system ci asan)
        """,
    "tests/costs.txt": "limit programs 100\nlimit quick 100\nlimit ci 100\n"
                       + "".join(f"{group} {name} 1\n" for group, names in COSTS.items() for name in names.split()),
    "tests/mount_test.py": "",
    "tests/main.cc": "int status();\nint main() { return status(); }\n",
    "tests/script_test.py": "import helper\nif False:\n    from support.hosts import Host\n",
    "tests/support/hosts.py": "import cluster\n",
    "tests/system/cluster.py": "",
    "tests/helper.py": "",
    "tests/style/check.py": "#!/bin/sh\n",
    "bin/id": "#!/bin/sh\necho 0\n",  # its system tests need no root
    "bin/chrt": "#!/bin/sh\n",  # at idle priority, a busy machine would delay the run for minutes
}


class SmallProject(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp(prefix="cairn-project-"))
        self.addCleanup(shutil.rmtree, self.root, ignore_errors=True)
        # The settings of the run that contains this test must not reach its commands.
        self.environment = {name: value for name, value in os.environ.items() if name != "CI" and not name.startswith(("CAIRN_", "CTEST_"))}
        self.environment |= {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "CCACHE_DIR": f"{self.root}/build/cache"}
        for name, text in FILES.items():
            self.write(name, text)
        (self.root / "bin/python3").symlink_to("/usr/bin/python3")  # another one in PATH may start slowly
        for path in (path for pattern in COPIED for path in SOURCE.glob(pattern)):
            self.write(path.relative_to(SOURCE), path.read_text().replace("-c /dev/fuse", "-c /dev/null"))
        self.run_command("git", "init", "-q")
        self.commit()

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        if text.startswith("#!"):
            path.chmod(0o755)

    def commit(self):
        self.run_command("git", "add", "-A")
        self.run_command("git", "-c", "user.name=Test", "-c", "user.email=test@example.invalid", "-c", "commit.gpgsign=false", "commit", "-qm", "change")

    def run_command(self, *command, status=0):
        """Returns the output."""
        done = subprocess.run(command, cwd=self.root, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def run_tests(self, *options, status=0):
        return self.run_command("tests/run.sh", "--no-install", *options, status=status)
