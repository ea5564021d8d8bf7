"""A git repository with Cairn's own build rules and test runner, but with sources that compile in a moment."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3])
COPIED = ("CMakePresets.json", "cmake/CairnBuildTime.cmake", "cmake/CairnCompiler.cmake", "cmake/CairnTargets.cmake",
          "cmake/CairnTests.cmake", "tests/run.sh", "tests/runner/select_tests.py")
FILES = {
    ".gitignore": "/build/\n__pycache__/\n",
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 3.25)
        project(Small LANGUAGES C CXX)
        set(CAIRN_BATCHES ON)
        find_package(Python3 REQUIRED)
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
          cairn_register_test(${name}_test COMMAND ${name}_test NEEDS ${name}_test)
        endforeach()
        cairn_register_test(small_sim COMMAND $<TARGET_FILE:small_test> LABELS sim seeds NEEDS small_test)
        cairn_script_test(NAME script_test SCRIPT script_test.py LABELS layering READS manual.md)
        """,
    "tests/main.cc": "int status();\nint main() { return status(); }\n",
    "tests/script_test.py": "import helper\nif False:\n    from support.hosts import Host\n",
    "tests/support/hosts.py": "import cluster\n",
    "tests/system/cluster.py": "",
    "tests/helper.py": "",
    "tests/style/check.py": "#!/bin/sh\n",
    "bin/chrt": "#!/bin/sh\n",  # at idle priority, a busy machine would delay the run for minutes
}


class SmallProject(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp(prefix="cairn-project-"))
        self.addCleanup(shutil.rmtree, self.root)
        for name, text in {**FILES, **{name: (SOURCE / name).read_text() for name in COPIED}}.items():
            self.write(name, text)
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
        """Returns the output. The settings of the run that contains this test must not reach the command."""
        environment = {name: value for name, value in os.environ.items() if name != "CI" and not name.startswith(("CAIRN_", "CTEST_"))}
        environment["PATH"] = f"{self.root}/bin:{environment['PATH']}"
        done = subprocess.run(command, cwd=self.root, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout
