"""Each excuse of an oracle has one name, and a line in docs/limits.md (docs/decisions/074-strict-seeds.md)."""

import os
import re
import unittest
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3]).resolve()
ROWS = re.findall(r'\{Gap::(k\w+), "([a-z-]+)", ([\d.]+),\s+"([^"]+)"\}', (SOURCE / "tests/sim/gaps.cc").read_text())
ORACLE = (SOURCE / "tests/support/one_file_oracle.py").read_text()
ORACLE_GAPS = set(re.findall(r'return "([^"]+)"$', ORACLE, re.M))


class Gaps(unittest.TestCase):
    def test_each_has_a_row_with_its_name(self):
        enumerators = re.findall(r"^  (k\w+),", (SOURCE / "tests/support/gap.h").read_text(), re.M)
        self.assertTrue(enumerators)
        self.assertEqual(enumerators, [gap for gap, *_ in ROWS])
        self.assertEqual(enumerators, ["k" + name.title().replace("-", "") for _, name, *_ in ROWS])

    def test_each_has_its_line_in_the_manual(self):
        page = " ".join((SOURCE / "docs/limits.md").read_text().split())
        self.assertEqual([], [name for _, name, _, words in ROWS if page.count(words) != 1])

    def test_the_oracle_in_python_has_the_same_names_and_a_ceiling_for_each(self):
        self.assertTrue(ORACLE_GAPS)
        self.assertLessEqual(ORACLE_GAPS, {name for _, name, *_ in ROWS})
        self.assertEqual(ORACLE_GAPS, set(re.findall(r'^    "([^"]+)": \d', ORACLE, re.M)))

    def test_each_is_used_and_no_simulation_cites_the_manual_instead(self):
        paths = [*SOURCE.glob("tests/sim/**/*.[ch]*"), *SOURCE.glob("tests/support/sim_kernel*")]
        texts = {path: path.read_text() for path in paths if not re.fullmatch(r"gaps\.cc|.*_test\.cc", path.name)}
        self.assertEqual([], [path.name for path, text in texts.items() if "limits.md" in text])
        used = set(re.findall(r"Gap::(k\w+)", "".join(texts.values())))
        self.assertEqual([], [name for gap, name, *_ in ROWS if gap not in used and name not in ORACLE_GAPS])


if __name__ == "__main__":
    unittest.main()
