"""Each figure in bench/results.md is of the build that the page names for it, and bench/release/measure.py keeps it so."""

import argparse
import os
import re
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
sys.path.insert(0, str(SOURCE / "bench" / "cluster"))
sys.path.insert(0, str(SOURCE / "bench" / "release"))
import measure  # noqa: E402
import page  # noqa: E402
from filesystem import pages  # noqa: E402
from filesystem.headlines import HEADLINES  # noqa: E402
from filesystem.measuring import Run  # noqa: E402
from filesystem.workloads import WORKLOADS  # noqa: E402

NOTES = {"cairn": "Cairn 9.1.0+git1, goal 3", "other-cairn": "Cairn 9.0.0, goal 3", "moosefs-3": "MooseFS 7.7, goal 3",
         "seaweedfs": "SeaweedFS 8.8, three copies", "fuse-passthrough": "libfuse", "cairn-three-masters": "Cairn 9.1.0+git1, goal 3"}
VALUES = {"cairn": 2000, "other-cairn": 4000, "moosefs-3": 500, "seaweedfs": 250, "fuse-passthrough": 8000, "cairn-three-masters": 1000}


def invented_run():
    results = {workload: {system: {"unit": unit, "runs": [{"value": value * factor} for factor in (5, 1, 0.5)]}
                          for system, value in VALUES.items()} for workload, (unit, *_) in WORKLOADS.items()}
    return {"results": results, "reps": 3, "seconds": 10, "mounts": [{"name": name, "note": note} for name, note in NOTES.items()],
            "machine": {"cpus": 2, "processor": "Z80", "kernel": "7.3.0-x"}, "options": {"size": 256, "files": 2000},
            "tarball": {"files": 8000}}


class MainTable(unittest.TestCase):
    def setUp(self):
        self.measured = invented_run()

    def fail_once(self, workload, system):
        self.measured["results"][workload][system]["runs"][0] = {"error": "wrong data"}

    def test_table_summary_and_headline_get_the_same_medians(self):
        self.assertIn("writes 2,000 MiB/s, each for 10 s and with a final sync. Cold reads reach 2,000 MiB/s. Without encryption, "
                      "MooseFS 7.7 reaches 500, 500 and 500;",
                      " ".join(pages.headline(self.measured).split()))
        self.assertIn("| write a large file | MiB/s | 2,000 | 500 | 250 | within the noise |\n", pages.summary(self.measured))
        self.assertIn("| write a large file | MiB/s | 2,000 | 1,000 | 500 | 250 | 8,000 |\n", pages.table(self.measured))

    def test_each_loss_is_shown_and_a_win_is_told_from_noise(self):
        self.assertNotIn("rename", pages.losses(self.measured))
        self.measured["results"]["rename_2k"]["cairn"]["runs"] = [{"value": 100}] * 3
        self.measured["results"]["seq_write_1"]["cairn"]["runs"] = [{"value": 3000}] * 3
        self.assertIn("| rename small files | renames/s | 100 | 500 | 250 |", pages.losses(self.measured))
        self.assertIn("| 3,000 | 500 | 250 | faster |", pages.summary(self.measured))

    def test_a_noisy_peer_does_not_hide_the_loss_to_another(self):
        for system, values in (("cairn", (100, 101, 102)), ("moosefs-3", (200, 201, 202)), ("seaweedfs", (95, 300, 310))):
            self.measured["results"]["seq_write_1"][system]["runs"] = [{"value": value} for value in values]
        self.assertIn("| 101 | 201 | 300 | slower |", pages.summary(self.measured))

    def test_times_become_rates_so_that_higher_is_always_better(self):
        self.assertIn("| `rm -rf` | files/s | 4 | 8 | 16 | 32 | 1 |", pages.table(self.measured))
        self.assertIn("| rm_rf_tree | 4 | 2 | 2.00 |", pages.comparison(self.measured))
        self.assertIn("| sqlite | 2,000 | 4,000 | 0.50 |", pages.comparison(self.measured))

    def test_a_failure_of_a_peer_is_shown(self):
        self.fail_once("sqlite", "moosefs-3")
        self.assertIn("| 1,000 | 375 (1 of 3 failed) |", pages.table(self.measured))
        self.assertFalse(pages.failed_on_cairn(self.measured))

    def test_a_failure_of_cairn_is_an_error(self):
        for system in ("cairn", "cairn-three-masters"):
            self.measured = invented_run()
            self.fail_once("sqlite", system)
            self.assertTrue(pages.failed_on_cairn(self.measured), system)

    def test_a_run_without_three_masters_has_no_such_column(self):
        self.assertIn("| Cairn | Cairn, three masters | MooseFS |", pages.table(self.measured))
        self.measured["mounts"].pop()
        self.assertIn("| Cairn | MooseFS |", pages.table(self.measured))


class Headlines(unittest.TestCase):
    def test_each_lasts_long_enough_and_each_writer_syncs_within_its_time(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "fsbench/trees/headline/tree").mkdir(parents=True)
        (root / "fsbench/trees/headline/tree/file").touch()
        options = argparse.Namespace(seconds=0.02, quiet=0, pretouch=0, cpu_group=None, tarball={"files": 1}, sync=["sleep", "0.2"])
        self.enterContext(mock.patch.object(os, "sync"))
        self.enterContext(mock.patch.object(Run, "cold"))
        self.assertEqual(pages.SUMMARY.keys(), HEADLINES.keys())
        for name, (_, workload) in HEADLINES.items():
            run = Run(options, "local", root, None, 0)
            workload(run)
            self.assertGreaterEqual(run.result["wall"], 0.02 if "read" in name else 0.2, name)
            self.assertGreater(run.result["value"], 0, name)


class Rewriting(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for directory in ("bench", "bin"):
            (self.root / directory).mkdir()
        self.page, self.kept = self.root / "bench/results.md", self.root / "kept"
        self.page.write_text("".join(f"By hand.\n<!-- measured: {name} -->old<!-- end -->\n" for name in ("version", "a", "b")))
        (self.root / "README.md").touch()
        self.build("9.1.0", *measure.PROGRAMS)
        self.busy_cores = self.enterContext(mock.patch.object(measure, "busy_cores", return_value=0))
        self.enterContext(mock.patch.object(measure, "IDLE_WAIT_SECONDS", 0))
        (self.root / "a").write_text('{"step": "s", "ms": [1, 12345]}\n{"step": "s", "ms": 2.345678}\n')
        (self.root / "b").write_text('{\n"table": {"rows": ["one", "two"]}\n}')
        texts = {"a": "median {x/s/ms}, worst {max x/s/ms}", "b": "{x/table/rows}"}
        sections = {name: {"run": {"x": f'cp "$BUILD/{name}" "$FIGURES"'}, "text": {name: text}} for name, text in texts.items()}
        self.enterContext(mock.patch.object(page, "SECTIONS", sections))
        self.assertEqual({}, self.measure("a", "b"))

    def build(self, version, *programs):
        for name in programs:
            (self.root / "bin" / name).write_text(f"#!/bin/sh\necho {name} {version}\n")
            (self.root / "bin" / name).chmod(0o755)

    def measure(self, *sections):
        measure.measure(sections, self.root, self.kept)
        return page.rewrite(self.root, measure.load(self.kept))

    def assert_only_b_has_figures(self, problems):
        self.assertEqual(["a"], list(problems))
        self.assertIn(f"<!-- measured: a -->\n\n{page.MISSING}\n\n<!-- end -->", self.page.read_text())
        self.assertIn("one\ntwo", self.page.read_text())

    def test_figures_and_version_appear_and_other_text_stays(self):
        text = self.page.read_text()
        self.assertIn("median 2.35, worst 12,300", text)
        self.assertEqual((1, 3), (text.count("9.1.0"), text.count("By hand.")))
        self.measure("b")
        self.assertEqual(text, self.page.read_text())

    def test_a_failed_section_loses_its_figures_and_the_next_one_runs(self):
        (self.root / "a").unlink()
        self.assert_only_b_has_figures(self.measure("a", "b"))

    def test_outdated_or_incomplete_figures_are_not_shown(self):
        kept = measure.load(self.kept)
        for change in ({"version": "9.0.0"}, {"sources": "other"}, {"machine": "Z80"}, {"commands": {}}, {"figures": {}},
                       {"figures": {"x/s/ms": [1, None]}}):
            with self.subTest(change):
                self.assert_only_b_has_figures(page.rewrite(self.root, {"a": kept["a"] | change, "b": kept["b"]}))

    def test_mixed_and_uncommitted_builds_are_refused(self):
        self.build("9.1.0+git1.changed", "cairn")
        self.assertRaisesRegex(ValueError, "different builds", self.measure, "a")
        self.build("9.1.0+git1.changed", *measure.PROGRAMS)
        self.assertRaisesRegex(ValueError, "uncommitted", self.measure, "a")

    def test_a_further_program_counts_only_for_its_section(self):
        page.SECTIONS["a"]["programs"] = ["driver"]
        self.build("9.0.0", "driver")
        self.assertRaisesRegex(ValueError, "different builds", self.measure, "a")
        self.assertEqual({}, self.measure("b"))

    def test_a_section_needs_an_idle_machine_before_and_afterwards(self):
        for readings in ([0, 0.5, 0, 0], [0, 0, 0.5, 0, 0]):
            self.busy_cores.side_effect = readings
            self.assert_only_b_has_figures(self.measure("a", "b"))

    def test_a_refusal_or_an_interruption_keeps_the_figures(self):
        kept = measure.load(self.kept)
        self.busy_cores.side_effect = [0.5, 0, 0, KeyboardInterrupt]
        self.assertRaisesRegex(ValueError, "busy", self.measure, "a", "b")
        self.assertRaises(KeyboardInterrupt, self.measure, "a", "b")
        self.build("9.2.0", *measure.PROGRAMS)
        self.assertRaisesRegex(ValueError, "only figures of 9.1.0, not of 9.2.0", self.measure, "a")
        self.assertEqual(kept, measure.load(self.kept))
        self.busy_cores.side_effect = None
        self.assertEqual({}, self.measure("a", "b"))

    def measure_some(self, *sections):
        measure.measure(sections, self.root, self.kept / "partial", partial=True)
        return page.rewrite_some(self.root, sections, measure.load(self.kept / "partial"))

    def test_a_partial_run_names_its_build_and_leaves_the_other_parts(self):
        before = self.page.read_text()
        (self.root / "b").write_text('{"table": {"rows": ["three"]}}')
        self.build("9.2.0", *measure.PROGRAMS)
        self.assertEqual({}, self.measure_some("b"))
        same, _, changed = self.page.read_text().partition("<!-- measured: b -->")
        self.assertTrue(before.startswith(same))
        self.assertRegex(changed, rf"^\n\nthree\n\n\*{page.ORIGIN} 9\.2\.0, \d+-\d+-\d+ \d+:\d+ UTC, on \d+ cores .*\*\n\n<!-- end -->")
        self.build("9.3.0", *measure.PROGRAMS)
        self.assertEqual({}, self.measure_some("a"))
        self.assertEqual(["9.1.0", "9.3.0", "9.2.0"], re.findall(r"Cairn ([\d.]+)", self.page.read_text()))
        self.measure("a", "b")
        self.assertEqual(["9.3.0"], re.findall(r"Cairn ([\d.]+)", self.page.read_text()))

    def test_a_section_that_fails_in_a_partial_run_keeps_its_part(self):
        (self.root / "a").unlink()
        self.assertEqual(["a"], list(self.measure_some("a", "b")))
        self.assertIn("median 2.35, worst 12,300\n\n<!-- end -->", self.page.read_text())

    def test_a_note_appears_below_the_figures(self):
        page.rewrite(self.root, {"b": measure.load(self.kept)["b"] | {"note": "Busy."}})
        self.assertIn("two\n\nBusy.\n\n<!-- end -->", self.page.read_text())

    def test_a_lost_marker_changes_no_page(self):
        text = self.page.read_text().replace("<!-- end -->", "", 1)
        self.page.write_text(text)
        self.assertRaisesRegex(ValueError, "^version: ", self.measure)
        self.assertEqual(text, self.page.read_text())


class RealPages(unittest.TestCase):
    def setUp(self):
        self.results, self.readme = ((SOURCE / name).read_text() for name in page.PAGES)

    def test_each_section_has_its_markers_and_figures(self):
        parts = [part for section in page.SECTIONS.values() for part in section["text"]]
        self.assertCountEqual(["version", *parts], page.PART.findall(self.results + self.readme))
        self.assertNotIn(page.MISSING, self.results)

    def test_there_are_no_targets(self):
        self.assertNotRegex(self.results, "(?i)target")

    def test_only_long_and_separate_measurements_name_further_versions(self):
        short, long = self.results.split("\n## Long measurements\n")
        short = re.sub(rf"\*{page.ORIGIN} .*\*\n\n<!-- end -->", "", short)
        versions = re.findall(r"(?<!MooseFS\s)(?<!SeaweedFS\s)(?<!Linux\s)(?<![\w.])\d+\.\d+\.\d+", short)
        self.assertEqual(1, len(versions), versions)
        self.assertNotIn("\n## ", long)
        for section in long.split("\n### ")[1:]:
            self.assertRegex(section, r"Version \d")

    def test_the_headline_has_the_figures_of_the_summary(self):
        readme, results = self.readme, self.results
        headline = r"creates (\S+) files of 4 KiB per second \(four programs\) and writes (\S+) MiB/s"
        files, mib = re.search(headline, " ".join(readme.split())).groups()
        summary = results.partition("\n## Files")[0]
        self.assertIn(f"| create files of 4 KiB, four programs | files/s | {files} |", summary)
        self.assertIn(f"| write a large file | MiB/s | {mib} |", summary)


if __name__ == "__main__":
    unittest.main()
