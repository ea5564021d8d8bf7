#include "fs/fuse/replay/replay_queue.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

class ReplayQueueTest : public ::testing::Test {
 protected:
  static constexpr InodeId kInbox{2}, kStaging{3};

  void add(InodeId directory, const char* name, ChangeKind kind = ChangeKind::kCreated) {
    queue.add({.kind = kind, .inode = InodeId(9), .place = {.directory = directory, .name = name}});
  }
  std::string replayed() {
    std::string names;
    for (const ForeignChange* change = queue.begin_next(); change != nullptr; change = queue.begin_next()) {
      names += change->place.name.empty() ? "." : change->place.name;
      queue.done();
    }
    return names;
  }

  ReplayQueue queue;
};

TEST_F(ReplayQueueTest, ANewWatchGetsTheChangesSinceTheLastScan) {
  add(kStaging, "a");
  add(kInbox, "b");
  const uint64_t end = queue.decidable_end();
  add(kStaging, "c");
  EXPECT_FALSE(queue.needs_scan(end, [](InodeId /*inode*/) { return false; }));
  EXPECT_EQ(replayed(), "");
  queue.scanned(end, {kInbox});
  EXPECT_EQ(queue.oldest_serial(), 2U);
  EXPECT_EQ(replayed(), "b");
  queue.scanned(queue.decidable_end(), {kStaging});
  EXPECT_EQ(replayed(), "c");
  EXPECT_EQ(queue.oldest_serial(), queue.next_serial());
}

TEST_F(ReplayQueueTest, ChangesInANewDirectoryWaitUntilItsCreationIsReplayed) {
  add(kInbox, "d");
  add(kStaging, "f");
  queue.scanned(queue.decidable_end(), {kInbox});
  EXPECT_EQ(replayed(), "d");
  queue.scanned(queue.decidable_end(), {kInbox, kStaging});
  EXPECT_EQ(replayed(), "f");
}

TEST_F(ReplayQueueTest, NoEarlierChangeOfANameFollowsItsMove) {
  queue.scanned(0, {kInbox});
  add(kStaging, "a");
  queue.add({.kind = ChangeKind::kMoved, .place = {kInbox, "b"}, .from = {kStaging, "a"}});
  EXPECT_EQ(replayed(), "b");
  queue.scanned(0, {kInbox, kStaging});
  EXPECT_EQ(replayed(), "");
}

TEST_F(ReplayQueueTest, EachOfManyBusyFilesWaitsOnlyTwice) {
  constexpr size_t kFiles = 2000;
  queue.scanned(0, {kInbox});
  for (size_t i = 0; i < 3 * kFiles; ++i)
    add(kInbox, std::to_string(i % kFiles).c_str(), ChangeKind::kWritten);
  EXPECT_EQ(queue.ready(), 2 * kFiles);
  EXPECT_TRUE(replayed().starts_with("0123"));
  add(kInbox, "0", ChangeKind::kWritten);
  EXPECT_EQ(replayed(), "0");
}

TEST_F(ReplayQueueTest, ARepeatedChangeKeepsItsTurn) {
  queue.scanned(0, {kInbox});
  for (const char* name : {"a", "b", "a", "c", "a"})
    add(kInbox, name, ChangeKind::kWritten);
  EXPECT_EQ(replayed(), "abca");
}

TEST_F(ReplayQueueTest, OnlyManyWatchedNamesAreABurst) {
  queue.scanned(0, {kInbox});
  for (size_t i = 0; i < 3 * BurstMeter::kNames; ++i) {
    add(kStaging, std::to_string(i).c_str());
    add(kInbox, std::to_string(i).c_str(), ChangeKind::kWritten);
    add(kInbox, std::to_string(i % (BurstMeter::kNames - 1)).c_str());
  }
  EXPECT_EQ(queue.burst_end(), TimePoint());
  add(kInbox, "one more");
  EXPECT_EQ(queue.burst_end(), TimePoint() + BurstMeter::kWindow);
}

TEST_F(ReplayQueueTest, WatchersAreToldApart) {
  queue.scanned(0, {kInbox, InodeId(), kStaging});
  EXPECT_TRUE(queue.has_watcher_without(kInbox, kStaging));
  queue.scanned(0, {kInbox, kStaging, InodeId(), kStaging});
  EXPECT_FALSE(queue.has_watcher_without(kInbox, kStaging));
  EXPECT_TRUE(queue.has_watcher_without(kInbox, InodeId()));
}

TEST_F(ReplayQueueTest, APostponedChangeKeepsThePositionAndWaitsForAScan) {
  queue.scanned(0, {kInbox});
  add(kInbox, "d");
  add(kInbox, "f");
  ForeignChange change = *queue.begin_next();
  change.due = TimePoint() + std::chrono::seconds(1);
  queue.postpone(change);
  queue.done();
  EXPECT_FALSE(queue.resume(TimePoint()));
  EXPECT_EQ(replayed(), "f");
  EXPECT_EQ(queue.oldest_serial(), change.serial);
  EXPECT_TRUE(queue.resume(change.due));
  EXPECT_EQ(replayed(), "");
  EXPECT_EQ(queue.oldest_serial(), change.serial);
  queue.scanned(queue.decidable_end(), {kInbox});
  EXPECT_EQ(replayed(), "d");
  EXPECT_EQ(queue.oldest_serial(), queue.next_serial());
}

TEST_F(ReplayQueueTest, SearchesTakeATenthOfTheTimeAndPostponedOnesGoFirst) {
  constexpr Duration kSearch = std::chrono::milliseconds(10);
  const ForeignChange postponed{.postponed = 1};
  int searches = 0;
  TimePoint now;
  for (; now < TimePoint() + 10'000 * kSearch; now += kSearch) {
    if (!queue.may_search(postponed, now)) continue;
    queue.searched(now, now + kSearch);
    ++searches;
  }
  EXPECT_NEAR(searches, 1000, 25);
  EXPECT_FALSE(queue.may_search({}, now + 50 * kSearch));
  EXPECT_TRUE(queue.may_search(postponed, now + 50 * kSearch));
}

TEST_F(ReplayQueueTest, AGapReachesEachWatchAndMemoryIsBounded) {
  queue.add_gap();
  queue.scanned(0, {kInbox, InodeId()});
  for (int i = 0; i < 3; ++i) {
    add(kInbox, "w", ChangeKind::kWritten);
    add(kInbox, "w", ChangeKind::kClosed);
  }
  EXPECT_EQ(replayed(), ".wwww");
  for (size_t i = 0; i < ReplayQueue::kAsideMax; ++i)
    add(kStaging, "f");
  EXPECT_TRUE(queue.is_full());
}

}  // namespace
}  // namespace cairn
