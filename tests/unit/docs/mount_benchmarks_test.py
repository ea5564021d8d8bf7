"""The benchmarks of several mounts verify their files, and end in time. A local directory stands for all mounts."""

import argparse
import dataclasses
import os
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

BENCH = Path(os.environ["CAIRN_SOURCE_DIR"], "bench")
sys.path[:0] = [str(BENCH / "cluster"), str(BENCH / "release")]
import handovers  # noqa: E402
import one_file  # noqa: E402
import page  # noqa: E402

PATIENCE_SECONDS = 180


class OneFile(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(mock.patch.object(os, "fsync"))

    def measure(self, name: str, grace_seconds: float = PATIENCE_SECONDS, **changes: object) -> one_file.Outcome:
        return one_file.measure(dataclasses.replace(one_file.WORKLOADS[name], **changes), [self.directory] * 3, 0.01, grace_seconds)

    def test_the_page_gets_each_of_its_cells(self) -> None:
        figures = Path(self.directory, "figures")
        subprocess.run([sys.executable, "-B", BENCH / "cluster/one_file.py", "--seconds", "0.01", "--grace", str(PATIENCE_SECONDS),
                        "--mounts", "cairn=" + ",".join([self.directory] * 16)],
                       env=os.environ | {"FIGURES": str(figures)}, check=True, stdout=subprocess.DEVNULL)
        cells = page.parse_figures("file", figures.read_text())
        wanted = [path for _, path in page.PLACEHOLDER.findall(page.SECTIONS["several-mounts"]["text"]["several-mounts"])]
        self.assertCountEqual([path for path in wanted if path.startswith("file/") and path.endswith("/cairn")], cells)

    def test_a_lost_write_is_found(self) -> None:
        def lose(fd: int, rank: int, progress: one_file.Progress) -> None:
            with progress.writing(rank):
                pass

        for name in one_file.WORKLOADS:
            self.assertEqual(one_file.Outcome("wrong data", has_failed=True), self.measure(name, work=lose), name)

    def test_lines_may_be_mixed_but_each_writer_keeps_its_order(self) -> None:
        first, second, other = one_file.line(0, 0), one_file.line(0, 1), one_file.line(1, 0)
        self.assertTrue(one_file.has_lines(first + other + second, [2, 1]))
        self.assertFalse(one_file.has_lines(second + other + first, [2, 1]))

    def test_starved_writers_are_ended(self) -> None:
        def starve(fd: int, rank: int, progress: one_file.Progress) -> None:
            with progress.writing(rank):
                time.sleep(PATIENCE_SECONDS)

        outcome = self.measure("records", 0.1, work=starve)
        self.assertRegex(outcome.cell, "^starved: no write in ")
        self.assertFalse(outcome.has_failed or outcome.is_blocked)

    def test_a_mount_that_hangs_before_the_run_is_starved_too(self) -> None:
        with mock.patch.object(one_file, "CHECK_SECONDS", 0.05), mock.patch.object(os, "fsync", lambda _: time.sleep(PATIENCE_SECONDS)):
            self.assertEqual(one_file.Outcome("starved while creating the file", is_blocked=True), self.measure("counter"))

    def test_an_error_ends_the_writers_that_wait_in_step(self) -> None:
        def fail(fd: int, rank: int, progress: one_file.Progress) -> None:
            one_file.write_records(fd if rank else -1, rank, progress)

        with mock.patch.object(one_file.traceback, "print_exc"):
            self.assertEqual(one_file.Outcome("failed", has_failed=True), self.measure("records", work=fail))


class Handovers(unittest.TestCase):
    def test_a_starved_workload_is_ended(self) -> None:
        with mock.patch.object(handovers, "measure", lambda *_: time.sleep(PATIENCE_SECONDS)):
            result = handovers.measure_with_limit("locks", [], argparse.Namespace(timeout=0.05))
        self.assertEqual("timed out", handovers.cell([1.0, result]))

    def test_only_a_wrong_result_of_cairn_costs_the_section(self) -> None:
        self.assertEqual("wrong result", handovers.for_page("moosefs-3", [1.0, None]))
        self.assertEqual("timed out", handovers.for_page("cairn", [1.0, "timed out"]))
        self.assertEqual([1.0, None], handovers.for_page("cairn", [1.0, None]))
        self.assertEqual([1.0], handovers.for_page("moosefs-3", [1.0]))


if __name__ == "__main__":
    unittest.main()
