"""package-lock.json works with any mirror of npm's registry."""

import json
import os
import unittest
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3])


class LockFile(unittest.TestCase):
    packages = json.loads((SOURCE / "package-lock.json").read_text())["packages"]

    def test_it_names_no_registry(self):
        self.assertIn("omit-lockfile-registry-resolved=true", (SOURCE / ".npmrc").read_text().splitlines())
        for name, package in self.packages.items():
            fields = {key: value for key, value in package.items() if key not in ("funding", "deprecated")}
            self.assertNotIn("://", json.dumps(fields), f"{name}: run 'npm install', which applies .npmrc")

    def test_each_package_has_a_checksum(self):
        self.assertEqual([], [name for name, package in self.packages.items() if name and "integrity" not in package])

    def test_it_matches_package_json(self):
        self.assertEqual(json.loads((SOURCE / "package.json").read_text())["devDependencies"], self.packages[""]["devDependencies"])


if __name__ == "__main__":
    unittest.main()
