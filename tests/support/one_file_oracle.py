"""Judges the calls of one_file_worker.py on one file. It knows only their results and times.

A call must see the result of the last change that had returned when it began, or of a change that was under way. This
holds for each cell, the size, the mode, the modification time and the link count. The oracle accepts the known gaps of
docs/limits.md, each only in the situation that the manual describes, and counts them. They have the names of
tests/sim/gaps.cc.
"""

import collections
import dataclasses
import itertools
import math
import os

from support.one_file_worker import COUNTER, INITIAL, LOG, MODE, TIME_MAX, TORN, Call

CLEARS_TAILS = tuple(map(int, os.uname().release.split(".")[:2])) >= (7, 3)
LATE = 0.2  # seconds after which a program counts as one that gets no processor time
CREATION = Call(0, -1, "write", "create", -math.inf, -math.inf, values=(COUNTER,) + (INITIAL,) * (LOG - 1), size=LOG, mode=MODE)

# The ceilings: percent of the rounds that may need each excuse.
ROUNDS_PERCENT_MAX = {
    "size-after-chmod": 25,
    "zeros-after-chmod": 25,
    "zeros-in-truncation": 60,
    "read-ends-early": 25,
    "zeros-in-tail": 25,
    "seek-after-truncation": 60,
    "stat-in-truncation": 25,
    "delayed-call": 60,
    "stores-after-munmap": 25,
    "truncation-refused": 25,
}
FALSE_ALARMS_MAX = 1e-6


def over_ceiling(rounds_by_gap, rounds):
    """The gaps that more rounds have needed than their ceiling and chance explain (Chernoff's bound)."""
    def is_over(share, limit):
        divergence = sum(seen * math.log(seen / expected) for seen, expected in ((share, limit), (1 - share, 1 - limit)) if seen)
        return share > limit and rounds * divergence > -math.log(FALSE_ALARMS_MAX)

    return [gap for gap, count in rounds_by_gap.items() if is_over(count / rounds, ROUNDS_PERCENT_MAX[gap] / 100)]


class Wrong(Exception):
    """Its arguments are the reason, the call, and the cells that are wrong."""


def overlap(one, other):
    return one.begin < other.end and other.begin < one.end


def seen_from(change, call):
    """The time from which the call's mount must show the change."""
    return change.synced if change.kind == "store" and change.mount != call.mount else change.end


def current(changes, call, optional=()):
    """The changes whose result the call may see. The optional ones may have had no effect."""
    newest = max((change.begin for change in changes if seen_from(change, call) < call.begin), default=-math.inf)
    return [change for change in (*changes, *optional) if change.begin < call.end and change.end >= newest]


class Oracle:
    def __init__(self, calls):
        self.calls = sorted(calls, key=lambda call: call.begin)
        self.gaps = collections.Counter()
        self.kinds = collections.defaultdict(list)
        for call in self.calls:
            self.kinds[call.kind].append(call)
        self.growth = self.of("append", "allocate", "truncate")
        self.places = {}  # by append: its first cell, if a read has seen it
        self.changes = collections.defaultdict(dict)  # by cell: {change: value}
        self.floors = {}  # by call: the file had at least this size during all of it

    def of(self, *kinds):
        return [call for kind in kinds for call in self.kinds[kind]]

    def check(self):
        """Raises Wrong."""
        self.check_locks()
        self.find_appends()
        for change in (CREATION, *self.of("write", "store"), *self.places):
            for cell, value in enumerate(change.values, self.places.get(change, change.first)):
                self.changes[cell][change] = value
        floor = LOG
        for _, ends, _, call in sorted((time, ends, i, call) for i, call in enumerate(self.calls) for ends, time in enumerate((call.begin, call.end))):
            cut = self.lowest_cut(call.begin, call.end)
            if ends:
                floor = max(floor, min(self.check_call(call), cut))
            else:
                self.floors[call] = min(floor, cut)
                floor = min(floor, call.size) if call.kind == "truncate" else floor

    def check_call(self, call):
        """Returns a size that the file certainly had during the call."""
        if call.kind == "append":
            return self.check_append(call)
        if call.kind in ("allocate", "truncate"):
            return call.size
        if call.kind == "refused":
            self.accept(self.gap_of_refusal(call), "the call has failed", call)
        if call.kind == "stat":
            self.check_attributes(call)
        if call.kind in ("stat", "seek"):
            is_right = self.check_size(call, call.size, call.size)
            return call.size if is_right and not (call.kind == "seek" and self.may_know_old_end(call, call.size)) else 0
        if call.kind in ("read", "load"):
            # Zeros past the end count as wrong cells.
            reached = max((cell + 1 for cell, value in enumerate(call.values, call.first) if value > 0), default=0)
            if self.check_size(call, reached, math.inf if call.size is None else call.size) & self.check_cells(call):
                self.check_nothing_is_lost(call)
                return reached
        return 0

    def accept(self, gap, reason, call, cells=()):
        if not gap:
            raise Wrong(reason, call, cells)
        self.gaps[gap] += 1

    # ---- locks and attributes

    def check_locks(self):
        for one, other in itertools.product(self.kinds["hold"], self.of("hold", "share")):
            if one is not other and one.how == other.how and overlap(one, other):
                raise Wrong(f"worker {other.worker} holds the same lock", one, ())
        increments = [call for call in self.calls if call.kind in ("write", "store") and call.first == 0]
        for value, call in enumerate(increments, COUNTER + 1):
            if call.values != (value,):
                raise Wrong(f"the counter must become {value}", call, (0,))

    def check_attributes(self, call):
        modes = {change.mode for change in current([CREATION, *self.kinds["chmod"]], call)}
        if call.mode not in modes:
            raise Wrong(f"the mode must be one of {sorted(map(oct, modes))}", call, ())
        # A store changes the time at its write-back.
        write_backs = [Call(0, store.mount, "write", "", store.begin, store.synced) for store in self.kinds["store"]]
        changes = current([CREATION, *self.of("utime", "write", "append")], call, [*write_backs, *self.of("allocate", "truncate")])
        times = {change.mtime for change in changes}
        if (call.mtime if call.mtime < TIME_MAX else None) not in times:
            raise Wrong(f"the time must be one of {times} (None: that of a write)", call, ())
        least = 1 + sum(link.end < call.begin for link in self.kinds["link"]) - sum(link.begin < call.end for link in self.kinds["unlink"])
        most = 1 + sum(link.begin < call.end for link in self.kinds["link"]) - sum(link.end < call.begin for link in self.kinds["unlink"])
        if not max(least, 1) <= call.links <= most:
            raise Wrong(f"the file has {least} to {most} links", call, ())

    # ---- the size

    def lowest_cut(self, begin, end):
        return min((cut.size for cut in self.kinds["truncate"] if cut.begin < end and begin < cut.end), default=math.inf)

    def ceiling(self, call):
        """The file had at most this size during the call."""
        cut = next((cut for cut in reversed(self.kinds["truncate"]) if cut.end < call.begin), CREATION)
        since = [change for change in self.growth if change.end > cut.begin and change.begin < call.end]
        return max(change.size or 0 for change in (cut, *since)) + sum(len(change.values) for change in since)

    def check_size(self, call, at_least, at_most):
        """Returns whether the call has seen a right size."""
        if at_most < self.floors[call]:
            self.accept(self.gap_of_small_size(call), f"the file has at least {self.floors[call]} cells", call)
        elif at_least > self.ceiling(call):
            self.accept(self.gap_of_large_size(call), f"the file has at most {self.ceiling(call)} cells", call)
        elif at_most != math.inf and at_most % 1:
            raise Wrong("the file cannot end within a cell", call, ())
        else:
            return True
        return False

    # ---- appends

    def find_appends(self):
        appended = {value: (append, i) for append in self.kinds["append"] for i, value in enumerate(append.values)}
        for read in self.of("read", "load"):
            for cell, value in enumerate(read.values, read.first):
                if value in appended:
                    append, i = appended[value]
                    if self.places.setdefault(append, cell - i) != cell - i:
                        raise Wrong(f"another read has seen {value} in cell {self.places[append] + i}", read, (cell, self.places[append] + i))

    def check_append(self, append):
        place = self.places.get(append, self.floors[append])
        if place < self.floors[append]:
            raise Wrong(f"it went to cell {place}, but the file had at least {self.floors[append]} cells", append, (place,))
        for cell in range(place, place + len(append.values)) if append in self.places else ():
            if self.appended_in_place_of(append, cell):
                raise Wrong(f"another append went to cell {cell}, too", append, (cell,))
        return place + len(append.values)

    def appended_in_place_of(self, call, cell):
        """Whether another append went to the cell, without a truncation between the two calls."""
        return any(other.kind == "append" and other is not call and self.lowest_cut(min(call.begin, other.begin), max(call.end, other.end)) > cell
                   for other in self.changes[cell])

    def check_nothing_is_lost(self, read):
        for append in self.kinds["append"] if read.kind == "read" and read.size is not None else ():
            unseen = append not in self.places and append.end < read.begin and read.first <= self.floors[append]
            if unseen and self.lowest_cut(append.begin, read.end) == math.inf and TORN not in read.values:
                raise Wrong(f"it lacks the append of {append.values[0]}", read, ())

    # ---- cells

    def check_cells(self, read):
        """Returns whether all cells are right."""
        wrong = {}
        for cell, value in enumerate(read.values, read.first):
            if value not in (possible := self.possible_values(read, cell)):
                wrong[cell] = possible
        gaps = {cell: self.gap_of_cell(read, cell, read.values[cell - read.first]) for cell in wrong}
        for gap in set(gaps.values()):
            cells = [cell for cell in wrong if gaps[cell] == gap]
            value = read.values[cells[0] - read.first]
            self.accept(gap, f"cells {cells} are wrong; the first has {value} instead of {wrong[cells[0]] or 'nothing'}", read, cells)
        return not wrong

    def possible_values(self, read, cell, unseen=()):
        changes = self.changes[cell]
        cuts = [cut for cut in self.kinds["truncate"] if cut.size <= cell]
        extensions = [call for call in self.growth if call.kind != "append" and self.floors.get(call, math.inf) <= cell < call.size]
        optional = [change for change in changes if change in unseen]
        values = set()
        for change in current([change for change in changes if change not in optional] + cuts, read, optional + extensions):
            if change in changes:
                values.add(changes[change])
                if change.kind != "append" and seen_from(change, read) > read.begin:
                    values.add(TORN)
            elif cell < change.size and not self.appended_in_place_of(change, cell):
                values.add(0)
            elif cell >= change.size and read.kind == "load" and change.end > read.begin:
                values |= {0, TORN}  # as on a local disk
        return values

    # ---- known gaps: each method returns the name of one that applies, or None

    def on_mount(self, call, *kinds):
        return [other for other in self.of(*kinds) if other.mount == call.mount and other.begin < call.end]

    def elsewhere(self, call, *kinds):
        return [other for other in self.of(*kinds) if other.mount != call.mount and other.begin < call.end]

    def still_cached(self, cause, call):
        """Whether no other mount has written between the two calls."""
        return not any(cause.end < write.begin and write.end < call.begin for write in self.elsewhere(call, "write", "append"))

    def may_be_delayed(self, call, *kinds):
        """Whether this kernel may have applied an answer so late that an old size has returned."""
        return any(other.end - other.begin > LATE and self.still_cached(other, call) for other in self.on_mount(call, *kinds))

    def may_know_old_end(self, call, size):
        """Whether another mount has cut the file below this size, and no lseek or read has shown that this kernel knows."""
        ends = [other for other in self.on_mount(call, "seek", "read") if other.end < call.begin and other.size is not None and other.size < size]
        appends = [append for append in self.on_mount(call, "append") if append.how == "O_APPEND"]  # these bring back the old end
        shown = [end.begin for end in ends if not any(overlap(end, append) for append in appends)]
        return any(cut.end > max(shown, default=-math.inf) and cut.size < size for cut in self.elsewhere(call, "truncate"))

    def may_be_cleared(self, read, cell):
        """Whether this kernel may have got a size while it was reading the cell, just after another mount had appended it."""
        appends = [append for append in self.changes[cell] if append.kind == "append" and append.mount != read.mount]
        fills = [fill for fill in self.on_mount(read, "read", "load") if self.still_cached(fill, read)]
        sizes = self.on_mount(read, "stat", "seek", "read", "open", "truncate", "chmod", "utime", "link", "unlink")
        return any(size.worker != fill.worker and overlap(size, fill) and overlap(size, append)
                   for append in appends for fill in fills for size in sizes)

    def may_be_unseen(self, store, read):
        """Whether only munmap has synced the store, during another mount's change that has not returned before the read."""
        syncs = [sync for sync in self.kinds["sync"] if sync.mount == store.mount and store.synced <= sync.end < read.begin]
        if store.mount == read.mount or not syncs or any(sync.how != "munmap" and sync.begin > store.end for sync in syncs):
            return False
        write_backs = [sync for sync in self.kinds["sync"] if any(other.synced == sync.end for other in self.kinds["store"])]
        return any(change.mount != store.mount and change.begin < store.synced and read.begin < change.end
                   for change in (*self.of("write", "append", "allocate", "truncate", "refused"), *write_backs))

    def gap_of_cell(self, read, cell, value):
        stores = [store for store in self.changes[cell] if store.kind == "store"]
        discarded = [store for store in stores if self.may_be_discarded(store)]
        if discarded and value in self.possible_values(read, cell, discarded):
            return "delayed-call"
        unseen = [store for store in stores if self.may_be_unseen(store, read)]
        if unseen and value in self.possible_values(read, cell, unseen + discarded):
            return "stores-after-munmap"
        return self.gap_of_zeros(read, cell) if value in (0, TORN) else None

    def gap_of_small_size(self, call):
        if call.kind == "read" and any(overlap(call, other) for other in self.on_mount(call, "link", "chmod", "utime")):
            return "read-ends-early"
        # The append leaves an old size in the kernel, which then ignores all sizes until the truncation ends.
        cuts = [cut for cut in self.on_mount(call, "truncate") if call.kind == "read" and overlap(call, cut)]
        if any(overlap(cut, append) for cut in cuts for append in self.on_mount(call, "append")):
            return "read-ends-early"
        if call.kind == "load" and self.elsewhere(call, "chmod") and self.call_before(call).kind == "stat":
            return "size-after-chmod"
        if call.kind == "load" and self.may_be_delayed(call, "link", "chmod", "utime"):
            return "delayed-call"
        if call.kind == "stat" and CLEARS_TAILS and any(overlap(call, cut) for cut in self.on_mount(call, "truncate", "refused", "allocate")):
            return "stat-in-truncation"
        return None

    def gap_of_large_size(self, call):
        if call.kind == "seek" and self.may_know_old_end(call, call.size):
            return "seek-after-truncation"
        return None

    def gap_of_zeros(self, read, cell):
        if self.floors[read] <= cell and self.may_know_old_end(read, cell + 1):
            return "zeros-in-truncation"
        if any(cut.size <= cell and overlap(cut, read) for cut in self.on_mount(read, "truncate")):
            return "zeros-in-truncation"
        if self.elsewhere(read, "chmod") and self.may_be_cleared(read, cell):
            return "zeros-after-chmod"
        if cell >= LOG and self.may_be_delayed(read, "link"):
            return "delayed-call"
        for extension in self.on_mount(read, "append", "allocate") if CLEARS_TAILS and cell >= LOG else ():
            if self.still_cached(extension, read) and any(overlap(extension, other) for other in self.on_mount(read, "read", "load", "stat", "open")):
                return "zeros-in-tail"
        return None

    def gap_of_refusal(self, call):
        dirty = {store.mount for store in self.kinds["store"] if store.begin < call.end and store.synced > call.begin}
        if call.how == "EBUSY" and call.mount in dirty and len(dirty) > 1:
            return "truncation-refused"
        if call.how == "SIGBUS" and call.first >= LOG and self.may_be_delayed(call, "link", "chmod", "utime"):
            return "delayed-call"
        return None

    def may_be_discarded(self, store):
        unwritten = dataclasses.replace(store, end=store.synced)
        delayed = [other for other in self.on_mount(unwritten, "link", "chmod", "utime") if other.end - other.begin > LATE]
        return store.first >= LOG and any(overlap(other, unwritten) for other in delayed)

    def call_before(self, load):
        return next(call for call in self.of("stat", "seek") if (call.worker, call.begin) == (load.worker, load.begin))

    # ---- reports

    def text_of(self, call):
        """One line. Consecutive values are shown as FIRST+COUNT, and equal ones as VALUE*COUNT."""
        runs = []
        for value in call.values:
            if runs and value == runs[-1][0] + (runs[-1][1] if 0 < value != INITIAL else 0):
                runs[-1][1] += 1
            else:
                runs.append([value, 1])
        values = " ".join(f"{value}{'+' if 0 < value != INITIAL else '*'}{count}" for value, count in runs)
        first = self.places.get(call, "?") if call.kind == "append" else call.first
        details = {"size": call.size, "mode": call.mode and oct(call.mode), "mtime": call.mtime, "links": call.links}
        begin, end = (1000 * (time - self.calls[0].begin) for time in (call.begin, call.end))
        return " ".join([f"{begin:9.2f} {end:9.2f} ms  mount {call.mount} worker {call.worker}  {call.kind}", *([call.how] if call.how != call.kind else []),
                         *(f"{name}={value}" for name, value in details.items() if value is not None), *([f"at {first}: {values}"] if values else [])])

    def story(self, wrong, cells=()):
        """The calls around the wrong one, all changes of its first wrong cell, and the last reads."""
        at = self.calls.index(wrong)
        around = self.calls[max(at - 60, 0):at + 20]
        changes = self.changes[cells[0]] if cells else ()
        shown = [call for call in self.calls if call in around or overlap(call, wrong) or call in changes or call.worker == 0]
        return "\n".join(f"{'>' if call is wrong else ' '}{self.text_of(call)}" for call in shown)
