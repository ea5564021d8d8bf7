"""deploy/install-toolchain.sh, with stand-ins for the tools and for micromamba."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[3] / "deploy/install-toolchain.sh"
# Creates a CMake, or a GCC that prints its first argument if that is not a question for its version.
MICROMAMBA = r"""
  while [ "$1" != --prefix ]; do shift; done
  mkdir -p "$2/bin" "$2/lib/gcc/target/16" && echo -rpath >"$2/lib/gcc/target/16/specs" && cd "$2/bin"
  for name in cmake ctest; do printf '#!/bin/sh\necho cmake version 4.4.1' >$name; done
  for name in gcc g++; do printf '#!/bin/sh\n[ "$2" = -dumpfullversion ] && echo 16.1.0 || echo "$1"' >"$(uname -m)-conda-linux-gnu-$name"; done
  chmod +x *"""


class Toolchain(unittest.TestCase):
    def setUp(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-test-")))
        self.prefix, self.system = top / "my prefix", top / "system"
        for directory in (self.prefix / "bin", self.prefix / "lib", self.system):
            directory.mkdir(parents=True)
        for name in ("bash", "chmod", "grep", "install", "ln", "mkdir", "rm", "sort", "uname"):
            (self.system / name).symlink_to(shutil.which(name))
        self.program(self.system / "g++", "echo 12.2.0")
        self.program(self.system / "cmake", "echo cmake version 3.25.1")

    def program(self, path, script):
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)

    def install(self, *tools, status=0, path=None):
        environment = {"PATH": path or f"{self.prefix}/bin:{self.system}", "CAIRN_TOOLCHAIN_PREFIX": str(self.prefix)}
        done = subprocess.run([SCRIPT, *tools], env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_later_versions_are_enough(self):
        self.program(self.system / "g++", "echo 17.1.0")
        self.program(self.system / "cmake", "echo cmake version 4.10.0")
        self.program(self.system / "node", "echo v26.0.0")
        self.assertEqual(self.install("gcc", "cmake", "node"), "")

    def test_without_micromamba_it_names_the_version_and_both_remedies(self):
        self.assertRegex(self.install("gcc", status=1), "needs GCC 16 or later, and PATH has 12.2.0. Install it. Or put micromamba")
        self.assertIn("Node.js 26 or later, and PATH has none", self.install("node", status=1))

    def test_old_tools_are_replaced_once_and_the_default_compiler_stays(self):
        self.program(self.system / "micromamba", MICROMAMBA)
        self.assertEqual(self.install("gcc", "cmake").count("from conda-forge"), 2)
        self.assertEqual(sorted(path.name for path in (self.prefix / "bin").iterdir()), ["cmake", "ctest", "g++-16", "gcc-16"])
        compiler = subprocess.check_output([self.prefix / "bin/gcc-16", "file.c"], text=True)
        self.assertEqual(compiler, "--sysroot=/\n")
        self.assertEqual(list(self.prefix.glob("lib/*/gcc/**/specs")), [], "programs would get an RPATH")
        self.assertEqual(self.install("gcc", "cmake"), "")

    def test_possible_only_asks(self):
        self.assertEqual(self.install("--possible", "gcc", "cmake", status=1), "")
        self.program(self.system / "micromamba", MICROMAMBA)
        self.assertEqual(self.install("--possible", "gcc", "cmake"), "")

    def test_the_users_own_command_is_not_overwritten(self):
        self.program(self.system / "micromamba", MICROMAMBA)
        self.program(self.prefix / "bin/cmake", "echo cmake version 3.31.0")
        self.assertIn("bin/cmake is too old", self.install("cmake", status=1))
        self.assertIn("3.31.0", (self.prefix / "bin/cmake").read_text())

    def test_a_path_that_hides_the_new_tool_is_named(self):
        self.program(self.system / "micromamba", MICROMAMBA)
        self.assertIn("PATH leads to another version first", self.install("cmake", status=1, path=f"{self.system}:{self.prefix}/bin"))


if __name__ == "__main__":
    unittest.main()
