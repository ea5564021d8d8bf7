"""bench/cluster/main_table.py rewrites the figures in the real pages, all together or not at all."""

import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
sys.path.insert(0, str(SOURCE / "bench" / "cluster"))
from filesystem import pages  # noqa: E402
from filesystem.workloads import WORKLOADS  # noqa: E402

PAGES = ("README.md", "bench/results.md")
NOTES = {"cairn": "Cairn 9.1.0+git1, goal 3", "other-cairn": "Cairn 9.0.0, goal 3", "moosefs-3": "MooseFS 7.7, goal 3",
         "seaweedfs": "SeaweedFS 8.8, three copies", "fuse-passthrough": "libfuse"}
VALUES = {"cairn": 2000, "other-cairn": 4000, "moosefs-3": 500, "seaweedfs": 250, "fuse-passthrough": 8000}


def invented_run():
    results = {workload: {system: {"unit": unit, "runs": [{"value": value * factor} for factor in (5, 1, 0.5)]}
                          for system, value in VALUES.items()} for workload, (unit, *_) in WORKLOADS.items()}
    return {"results": results, "reps": 3, "mounts": [{"name": name, "note": note} for name, note in NOTES.items()],
            "machine": {"cpus": 2, "processor": "Z80", "kernel": "7.3.0-x"}, "options": {"size": 256, "files": 2000},
            "tarball": {"files": 8000}}


def by_hand(text):
    return re.sub("<!-- main_table.py.*?<!-- end -->", "", text, flags=re.DOTALL)


class MainTable(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "bench").mkdir()
        for page in PAGES:
            shutil.copy(SOURCE / page, self.root / page)
        self.measured = invented_run()

    def texts(self):
        return [(self.root / page).read_text() for page in PAGES]

    def fail_once(self, workload, system):
        self.measured["results"][workload][system]["runs"][0] = {"error": "wrong data"}

    def assert_refused(self, reason):
        before = self.texts()
        with self.assertRaisesRegex(ValueError, reason):
            pages.rewrite(self.root, self.measured)
        self.assertEqual(before, self.texts())

    def test_table_summary_and_headline_get_the_same_medians_and_other_text_stays(self):
        before = self.texts()
        pages.rewrite(self.root, self.measured)
        readme, results = self.texts()
        self.assertIn("writes 2,000 MiB/s. MooseFS 7.7 reaches 500 and 500", " ".join(readme.split()))
        self.assertIn("| write a large file | MiB/s | 2,000 | 500 | 250 |\n", results)
        self.assertIn("| write a large file | MiB/s | 2,000 | 500 | 250 | 8,000 |\n", results)
        self.assertEqual(2, results.count("| write a large file |"))
        self.assertNotIn("9.0.0", readme + results)
        self.assertEqual([by_hand(text) for text in before], [by_hand(readme), by_hand(results)])
        pages.rewrite(self.root, self.measured)
        self.assertEqual([readme, results], self.texts())

    def test_times_become_rates_so_that_higher_is_always_better(self):
        self.assertIn("| `rm -rf` | files/s | 4 | 16 | 32 | 1 |", pages.table(self.measured))
        self.assertIn("| rm_rf_tree | 4 | 2 | 2.00 |", pages.comparison(self.measured))
        self.assertIn("| sqlite | 2,000 | 4,000 | 0.50 |", pages.comparison(self.measured))

    def test_a_failure_of_a_peer_is_shown(self):
        self.fail_once("sqlite", "moosefs-3")
        self.assertIn("| 2,000 | 375 (1 of 3 failed) |", pages.table(self.measured))

    def test_a_failure_of_cairn_changes_no_page(self):
        self.fail_once("sqlite", "cairn")
        self.assert_refused("sqlite failed on Cairn")

    def test_a_lost_marker_changes_no_page(self):
        page = self.root / "bench/results.md"
        page.write_text(page.read_text().replace("<!-- end -->", "", 1))
        self.assert_refused("lacks '<!-- main_table.py: summary -->'")

    def test_the_headline_has_the_figures_of_the_table(self):
        readme, results = self.texts()
        files, mib = re.search(r"creates (\S+) files of 4 KiB per second and writes (\S+) MiB/s", " ".join(readme.split())).groups()
        self.assertIn(f"| the same, four programs | files/s | {files} |", results)
        self.assertEqual(2, results.count(f"| write a large file | MiB/s | {mib} |"))


if __name__ == "__main__":
    unittest.main()
