// Tests the checks of cairn_sim --kernel: which histories they accept.
#include <gtest/gtest.h>
#include <memory>

#include "tests/sim/faults/dead_sessions.h"
#include "tests/sim/gaps.h"
#include "tests/sim/kernel_history.h"
#include "tests/sim/kernel_overlaps.h"
#include "tests/sim/lock_history.h"
#include "tests/sim/lost_names.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using Mode = LockHistory::Mode;

TimePoint at(int64_t milliseconds) {
  return TimePoint(std::chrono::milliseconds(milliseconds));
}

class LockJudge : public testing::Test {
 protected:
  // An owner is a file of a mount.
  static LockHistory::Wanted of(uint64_t owner, Mode mode, uint64_t cell = 0, bool waits = false) {
    return {.inode = 1,
            .owner = owner,
            .file = owner,
            .mount = owner,
            .mode = mode,
            .first = cell,
            .last = cell,
            .waits = waits};
  }
  void gets(uint64_t owner, Mode mode, int64_t begin, int64_t end, uint64_t cell = 0) {
    EXPECT_EQ("", locks_.done(locks_.begin(of(owner, mode, cell), at(begin), false), at(end)));
  }
  LockHistory locks_;
};

TEST_F(LockJudge, TwoHoldersAreFound) {
  gets(1, Mode::kShared, 0, 10);
  gets(2, Mode::kShared, 0, 10);
  EXPECT_NE("", locks_.done(locks_.begin(of(3, Mode::kExclusive), at(20), false), at(30)));
}

TEST_F(LockJudge, WhoIsLettingGoMayNotHaveItAnyMore) {
  gets(1, Mode::kExclusive, 0, 10);
  LockHistory::Attempt end = locks_.begin(of(1, Mode::kNone), at(20), false);
  gets(2, Mode::kExclusive, 15, 21);
  EXPECT_EQ("", locks_.done(end, at(30)));
}

TEST_F(LockJudge, ARefusalNeedsSomebody) {
  gets(1, Mode::kExclusive, 0, 10);
  EXPECT_EQ("", locks_.refused(locks_.begin(of(2, Mode::kShared), at(20), false), at(30)));
  gets(1, Mode::kNone, 40, 50);
  EXPECT_NE("", locks_.refused(locks_.begin(of(2, Mode::kShared), at(60), false), at(70)));
}

TEST_F(LockJudge, ADeadlockIsACircle) {
  gets(1, Mode::kExclusive, 0, 10, 0);
  gets(2, Mode::kExclusive, 0, 10, 1);
  LockHistory::Attempt first = locks_.begin(of(1, Mode::kExclusive, 1, true), at(20), false);
  LockHistory::Attempt second = locks_.begin(of(2, Mode::kExclusive, 0, true), at(20), false);
  EXPECT_EQ("", locks_.watch(at(30), 1s, 1s));
  EXPECT_NE("", locks_.watch(at(2000), 1s, 1s)) << "the deadlock is not reported";
  EXPECT_EQ("", locks_.deadlocked(second, at(2010)));
  gets(2, Mode::kNone, 2020, 2030, 1);
  EXPECT_EQ("", locks_.done(first, at(2040)));
  LockHistory::Attempt third = locks_.begin(of(1, Mode::kExclusive, 1, true), at(2050), false);
  EXPECT_NE("", locks_.deadlocked(third, at(2060)));
}

TEST_F(LockJudge, WhoseMountHasJustDiedMayBeTakenToWait) {
  for (bool dies : {true, false}) {
    LockHistory locks;
    EXPECT_EQ("", locks.done(locks.begin(of(1, Mode::kExclusive, 0), at(0), false), at(1)));
    EXPECT_EQ("", locks.done(locks.begin(of(2, Mode::kExclusive, 1), at(0), false), at(1)));
    LockHistory::Attempt waits = locks.begin(of(2, Mode::kExclusive, 0, true), at(10), false);
    if (dies) locks.killed(2, at(20));
    if (!dies) locks.interrupted(waits, at(20));
    EXPECT_EQ(dies, locks.deadlocked(locks.begin(of(1, Mode::kExclusive, 1, true), at(30), false), at(40)).empty());
  }
}

// The masters may set a lock long after its call was interrupted, if they had to wait for a session to end. Found by
// seed 7502801 with --kernel --names.
TEST_F(LockJudge, WhatWasInterruptedMayBeSetForAMomentWhenAMountHasDied) {
  for (bool dies : {true, false}) {
    LockHistory locks;
    if (dies) locks.killed(3, at(0));
    locks.interrupted(locks.begin(of(1, Mode::kExclusive, 0, true), at(10), false), at(20));
    EXPECT_EQ(dies, locks.refused(locks.begin(of(2, Mode::kExclusive), at(10'000), false), at(10'010)).empty());
  }
}

TEST_F(LockJudge, WhatIsFreeIsGivenToWhoWaits) {
  gets(1, Mode::kExclusive, 0, 10);
  locks_.begin(of(2, Mode::kExclusive, 0, true), at(20), false);
  EXPECT_EQ("", locks_.watch(at(9000), 1s, 1s));
  gets(1, Mode::kNone, 9010, 9020);
  EXPECT_EQ("", locks_.watch(at(9500), 1s, 1s));
  EXPECT_NE("", locks_.watch(at(11'000), 1s, 1s));
}

// A master was killed repeatedly before the session of a dead mount had ended. Found by seed 9000789 with --kernel.
TEST_F(LockJudge, AWaiterMayWaitForTheSessionOfADeadMountToEnd) {
  locks_.killed(3, at(0));
  locks_.begin(of(1, Mode::kShared, 0, true), at(10), false);
  for (int64_t second = 10; second <= 40; second += 10)
    locks_.masters_changed(at(second * 1000));
  EXPECT_EQ("", locks_.watch(at(45'000), 30s, 30s));
  EXPECT_NE("", locks_.watch(at(120'000), 30s, 30s));
}

// Found by seed 20006897 with --kernel.
TEST_F(LockJudge, WhatIsClosedOnAMountThatIsCutOffStaysUntilItsSessionEnds) {
  for (bool cut : {true, false}) {
    LockHistory locks;
    EXPECT_EQ("", locks.done(locks.begin(of(1, Mode::kShared), at(0), false), at(10)));
    if (cut) locks.doubt(1, at(20), at(25'000));
    locks.closing(1, 1, 1, at(30));
    locks.closed(1, 1, 1, at(40));
    EXPECT_EQ(cut, locks.refused(locks.begin(of(2, Mode::kExclusive), at(6000), false), at(6010)).empty());
  }
}

TEST_F(LockJudge, WhatWentWithASessionIsTold) {
  gets(1, Mode::kExclusive, 0, 10);
  locks_.doubt(1, at(15), at(20'000));
  gets(2, Mode::kExclusive, 20, 15'000);
  locks_.well(1, at(20'000));
  EXPECT_NE("", locks_.told_nothing(1, at(20'010)));
  EXPECT_TRUE(locks_.told(1));
  EXPECT_EQ("", locks_.told_nothing(1, at(20'020)));
}

// Found by seed 20000955 with --names.
TEST(NamesJudge, AFileWhoseCreationWasNotAnsweredIsThereOnlyIfItIsFound) {
  EXPECT_FALSE(may_be_there({}, {}));
  EXPECT_TRUE(may_be_there({}, {.inode = InodeId{5}}));
  EXPECT_TRUE(may_be_there(InodeId{5}, {.inode = InodeId{5}}));
  EXPECT_FALSE(may_be_there(InodeId{5}, {.inode = InodeId{6}}));
}

class LostNamesJudge : public testing::Test {
 protected:
  using File = std::shared_ptr<ModelObject>;
  static File file(uint64_t inode) {
    auto made = std::make_shared<ModelObject>();
    made->inode = InodeId{inode};
    return made;
  }
  // Whether the names `a` and `b` may be these inodes. 0: none.
  bool may_be(uint64_t a, uint64_t b) {
    LostNames lost = lost_;
    return lost.resolve({{&a_, {.inode = InodeId{a}}}, {&b_, {.inode = InodeId{b}}}}).has_value();
  }
  ModelName a_;
  ModelName b_;
  LostNames lost_;
};

TEST_F(LostNamesJudge, AMountKeepsItsChangesUpToSomePoint) {
  lost_.lose({{{&a_, nullptr, file(1)}}, {{&b_, nullptr, file(2)}}}, {});
  EXPECT_TRUE(may_be(0, 0));
  EXPECT_TRUE(may_be(1, 0));
  EXPECT_TRUE(may_be(1, 2));
  EXPECT_FALSE(may_be(0, 2));
}

// The masters were making `b` when the mount made `a` locally. Found by seed 35000264 with --names.
TEST_F(LostNamesJudge, AChangeMayOvertakeOnlyThoseThatHadNotEndedWhenItBegan) {
  const std::vector<NameChanges> made{{{&a_, nullptr, file(1)}}, {{&b_, nullptr, file(2)}}};
  lost_.lose(made, {}, {0, 0});
  EXPECT_TRUE(may_be(0, 2));
  lost_ = {};
  a_.frozen = b_.frozen = false;
  lost_.lose(made, {}, {0, 1});
  EXPECT_FALSE(may_be(0, 2));
}

// One mount has renamed `a` to `b`, and the other one was creating `a`. Found by seed 20011770 with --names.
TEST_F(LostNamesJudge, ANameThatTwoDeadMountsWereChangingMayBeAnything) {
  File old = file(1);
  const NameChanges rename = {{&a_, old, nullptr}, {&b_, nullptr, old}};
  const NameChanges create = {{&a_, nullptr, file(0)}};
  for (bool renamer_first : {true, false}) {
    lost_ = {};
    a_.frozen = b_.frozen = false;
    a_.busy = true;
    if (renamer_first) lost_.lose({rename}, {});
    lost_.lose({}, {create});
    if (!renamer_first) lost_.lose({rename}, {});
    EXPECT_TRUE(may_be(2, 1));
    EXPECT_TRUE(may_be(1, 0));
    EXPECT_FALSE(may_be(2, 3));
  }
}

// A master was killed every few seconds, until a call that waited for the session failed. Found by seed 20009007 with
// --names.
TEST(DeadSessionsJudge, FaultsMustNotKeepThemForever) {
  DeadSessions sessions;
  EXPECT_FALSE(sessions.left(at(0)));
  sessions.mount_died(at(0));
  for (int64_t second = 5; second <= 25; second += 5) {
    EXPECT_FALSE(sessions.need_calm(at(second * 1000)));
    sessions.master_starts(at(second * 1000));
  }
  EXPECT_TRUE(sessions.need_calm(at(31'000)));
  EXPECT_TRUE(sessions.left(at(31'000)));
  EXPECT_FALSE(sessions.left(at(56'000)));
  EXPECT_FALSE(sessions.need_calm(at(56'000)));
}

TEST(RegisterJudge, WhatHasBeenSeenIsCertainForAll) {
  Register cell(0);
  Register::Change one = cell.begin(1, at(0)), two = cell.begin(2, at(5));
  cell.acknowledge(one, at(10));
  cell.acknowledge(two, at(12));
  EXPECT_TRUE(cell.may_be(at(20), at(21), 1));
  cell.seen(at(20), at(21), 1);
  EXPECT_TRUE(cell.may_be(at(22), at(23), 1));
  EXPECT_FALSE(cell.may_be(at(22), at(23), 2));
}

TEST(RegisterJudge, WhatIsSeenOfAChangeUnderWayMakesNothingCertain) {
  Register cell(0);
  Register::Change one = cell.begin(1, at(1));
  cell.seen(at(5), at(6), 1);
  EXPECT_TRUE(cell.may_be(at(8), at(9), 0));
  cell.acknowledge(one, at(10));
  EXPECT_FALSE(cell.may_be(at(11), at(12), 0));
}

TEST(RegisterJudge, AValueThatAGapBringsBackNeedsAnExcuse) {
  Register cell(0);
  cell.acknowledge(cell.begin(1, at(1)), at(2));
  (void)cell.begin_return(0, at(1));
  EXPECT_TRUE(cell.has_only_come_back(at(3), at(4), 0));
  EXPECT_FALSE(cell.has_only_come_back(at(3), at(4), 1));
  EXPECT_FALSE(cell.has_only_come_back(at(1), at(4), 0));
}

// The first `wrong` seeds need an excuse for their only read.
size_t violations_of(int wrong, int seeds, double exact_percent_min) {
  GapTotals totals(1, exact_percent_min);
  for (int seed = 0; seed < seeds; ++seed) {
    Gaps gaps;
    gaps.count_read(seed >= wrong || !gaps.excuse(Gap::kShortCopy));
    totals.add(gaps);
  }
  return totals.violations().size();
}

TEST(GapJudge, OnlyAnExcessThatChanceDoesNotExplainBreaksACeilingOrFloor) {
  EXPECT_EQ(violations_of(1, 4, 90), 0U);
  EXPECT_EQ(violations_of(50, 100, 0), 1U);
  EXPECT_EQ(violations_of(50, 100, 90), 2U);
}

TEST(GapJudge, AStrictSeedAvoidsGapsAndRefusesExcuses) {
  Gaps strict(true), other;
  EXPECT_TRUE(strict.avoids(Gap::kLateParts));
  EXPECT_FALSE(other.avoids(Gap::kLateParts));
  EXPECT_FALSE(strict.excuse(Gap::kShortCopy));
  EXPECT_EQ(strict.refused(), "short-copy");
}

TEST(GapJudge, AWriteMayMeetAnotherMountsDirtyPageButNotItsStore) {
  const FileUse write{.kind = FileUse::Kind::kWrite, .mount = 0, .first = 0, .end = 1};
  FileUse store{.kind = FileUse::Kind::kStore, .mount = 1, .first = 7, .end = 9};
  EXPECT_EQ(gap_beside(write, {&store, 1}, true), Gap::kStoreUndoesWrite);
  store.kind = FileUse::Kind::kUnsynced;
  EXPECT_EQ(gap_beside(write, {&store, 1}, true), std::nullopt);
}

}  // namespace
}  // namespace cairn
