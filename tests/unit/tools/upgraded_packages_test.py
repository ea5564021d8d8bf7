"""A build after `apt upgrade`, which replaces headers by files with old times."""

import os
import time
import unittest

from small_project import REAL_RULES, SmallProject

PACKAGE = "Package: {}\nStatus: install ok installed\nVersion: {}\nArchitecture: all\nMaintainer: none\nDescription: none\n\n"


class UpgradedPackages(SmallProject):
    def install(self, version, *others):
        self.write("system/library.h", f"constexpr int kVersion = {version};\n")
        os.utime(self.root / "system/library.h", (1e9 + version, 1e9 + version))
        self.write("dpkg/status", "".join(PACKAGE.format(name, version) for name in ("library-dev", *others)))
        time.sleep(2)  # ccache must take part, and it does not trust files that were changed in the last second

    def build(self, version):
        output = self.run_command("ninja", "-C", "build/release", "program")
        self.run_command("build/release/bin/program", status=version)
        return output

    def test_an_upgrade_is_built_and_an_additional_package_is_not(self):
        self.environment["DPKG_ADMINDIR"] = f"{self.root}/dpkg"
        self.write("CMakeLists.txt", REAL_RULES)
        self.write("large/value.h", "#include <library.h>\n")
        self.write("small/small.cc", "int status() { return kVersion; }\n")
        self.install(1)
        self.run_command("cmake", "--preset", "release", f"-DCMAKE_CXX_FLAGS=-isystem {self.root}/system")
        self.assertIn("Building", self.build(1))
        self.install(1, "other-dev")
        self.assertNotIn("Building", self.build(1))
        self.install(2)
        self.build(2)


if __name__ == "__main__":
    unittest.main()
