"""The oracle of coherence_random_test's shared file accepts right histories, and finds each kind of error."""

import dataclasses
import unittest

from support.one_file_oracle import Oracle, Wrong, over_ceiling
from support.one_file_worker import COUNTER, INITIAL, LOG, MODE, TIME_MAX, TORN, Call


def call(mount, kind, begin, end, **details):
    return Call(mount + 1, mount, kind, details.pop("how", kind), begin, end, **details)


def stat(mount, begin, end, **details):
    return call(mount, "stat", begin, end, **{"size": LOG, "mode": MODE, "mtime": TIME_MAX, "links": 1, **details})


class OneFile(unittest.TestCase):
    def check(self, earlier, right, *wrong):
        """The last call is right, but not with any of the changes in `wrong`."""
        oracle = Oracle([*earlier, right])
        oracle.check()
        self.assertEqual({}, oracle.gaps)
        for change in wrong:
            with self.subTest(change), self.assertRaises(Wrong):
                Oracle([*earlier, dataclasses.replace(right, **change)]).check()

    def test_a_read_sees_a_write_that_has_returned(self):
        write = call(0, "write", 1, 4, first=9, values=(7,))
        self.check([write], call(1, "read", 5, 6, first=9, values=(7,)), {"values": (INITIAL,)}, {"values": (TORN,)}, {"values": (0,)})
        self.check([write], call(1, "read", 2, 3, first=9, values=(INITIAL,)), {"values": (0,)})

    def test_other_mounts_see_a_store_after_its_sync(self):
        store = call(0, "store", 1, 2, first=9, values=(7,), synced=5)
        self.check([store], call(1, "read", 3, 4, first=9, values=(INITIAL,)), {"mount": 0}, {"begin": 6, "end": 7})

    def test_only_munmap_during_a_change_may_leave_a_store_unseen(self):
        def history(how, change_ends):
            return [call(0, "store", 1, 2, first=9, values=(7,), synced=5), call(0, "sync", 4, 5, how=how),
                    call(1, "write", 3, change_ends, first=20, values=(8,))]

        oracle = Oracle([*history("munmap", 8), call(1, "read", 6, 7, first=9, values=(INITIAL,))])
        oracle.check()
        self.assertEqual(1, oracle.gaps.total())
        self.check(history("munmap", 8), call(1, "read", 6, 7, first=9, values=(7,)), {"values": (0,)})
        for earlier in history("msync", 8), history("munmap", 5.5):
            self.check(earlier, call(1, "read", 6, 7, first=9, values=(7,)), {"values": (INITIAL,)})

    def test_appends_are_whole_and_in_order(self):
        appends = [call(0, "append", 1, 2, values=(7, 8)), call(1, "append", 3, 4, values=(9,))]
        self.check(appends, call(2, "read", 5, 6, first=LOG, values=(7, 8, 9), size=LOG + 3),
                   {"values": (9, 7, 8)}, {"values": (7, 0, 9)}, {"values": (7, 8, 0)}, {"values": (7, 8, 9, 9)}, {"values": (7, 8), "size": LOG + 2})

    def test_truncated_cells_do_not_return(self):
        earlier = [call(0, "append", 1, 2, values=(7,)), call(0, "truncate", 3, 4, size=LOG), call(1, "allocate", 5, 6, size=LOG + 1)]
        self.check(earlier, call(0, "read", 7, 8, first=LOG, values=(0,)), {"values": (7,)})

    def test_a_mapping_reaches_the_size_that_fstat_has_returned(self):
        earlier = [call(0, "append", 1, 2, values=(7,)), stat(1, 3, 4, size=LOG + 1)]
        self.check(earlier, call(1, "load", 3, 5, first=LOG, values=(7,)), {"values": (), "size": LOG}, {"values": (0,)})

    def test_stat_sees_the_last_changes(self):
        earlier = [call(0, "append", 1, 2, values=(7,)), call(0, "chmod", 3, 4, mode=0o644), call(0, "utime", 5, 6, mtime=5), call(0, "link", 7, 8)]
        self.check(earlier, stat(1, 9, 10, size=LOG + 1, mode=0o644, mtime=5, links=2),
                   {"size": LOG}, {"size": LOG + 2}, {"mode": MODE}, {"mtime": TIME_MAX}, {"links": 1}, {"links": 3})

    def test_a_write_changes_the_time(self):
        self.check([call(0, "utime", 1, 2, mtime=5), call(1, "write", 3, 4, first=9, values=(7,))], stat(0, 5, 6), {"mtime": 5})

    def test_locks_exclude_each_other(self):
        self.check([call(0, "share", 1, 4, how="size")], call(1, "share", 2, 3, how="size"), {"kind": "hold"})

    def test_the_counter_misses_no_increment(self):
        self.check([call(0, "write", 1, 2, values=(COUNTER + 1,))], call(1, "write", 3, 4, values=(COUNTER + 2,)), {"values": (COUNTER + 1,)})

    def test_a_known_gap_needs_its_cause(self):
        earlier = [call(0, "append", 1, 2, values=(7,)), call(0, "truncate", 3, 4, size=LOG)]
        oracle = Oracle([*earlier, call(1, "seek", 5, 6, size=LOG + 1)])
        oracle.check()
        self.assertEqual(1, oracle.gaps.total())
        self.check(earlier, call(0, "seek", 5, 6, size=LOG), {"size": LOG + 1})

    def test_only_this_mounts_truncation_may_keep_the_size_from_before_its_append(self):
        earlier = [call(0, "append", 1, 2, values=(7,)), call(1, "append", 3, 5, values=(8,)), stat(0, 5.2, 5.5, size=LOG + 2)]
        read = call(1, "read", 6, 7, first=LOG, values=(7,), size=LOG + 1)
        Oracle([*earlier, call(1, "truncate", 4, 8, size=LOG + 9), read]).check()
        with self.assertRaises(Wrong):
            Oracle([*earlier, call(0, "truncate", 4, 8, size=LOG + 9), read]).check()

    def test_only_a_delayed_chmod_may_discard_a_store(self):
        def history(chmod_seconds):
            return [call(0, "append", 1, 2, values=(7,)), call(0, "store", 3, 4, first=LOG, values=(8,), synced=7), call(0, "chmod", 5, 5 + chmod_seconds)]

        self.check(history(1), call(1, "read", 8, 9, first=LOG, values=(8,)), {"values": (0,)})
        oracle = Oracle([*history(1), call(1, "read", 8, 9, first=LOG, values=(7,))])
        oracle.check()
        self.assertEqual({"delayed-call": 1}, oracle.gaps)
        self.check(history(0.1), call(1, "read", 8, 9, first=LOG, values=(8,)), {"values": (7,)})

    def test_only_an_excess_that_chance_does_not_explain_breaks_a_ceiling(self):
        self.assertEqual([], over_ceiling({"truncation-refused": 2}, 4))
        self.assertEqual(["truncation-refused"], over_ceiling({"truncation-refused": 200}, 400))


if __name__ == "__main__":
    unittest.main()
