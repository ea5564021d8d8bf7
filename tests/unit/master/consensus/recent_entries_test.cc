#include "master/consensus/recent_entries.h"

#include <gtest/gtest.h>
#include <string>

namespace cairn {
namespace {

RaftEntryPtr raft_entry(LogIndex index, std::string payload) {
  return std::make_shared<RaftEntry>(RaftEntry{.index = index, .payload = std::move(payload)});
}

// The payloads of the entries that were found, or "none".
std::string find(const RecentEntries& recent, LogIndex from, uint64_t count) {
  std::optional<std::vector<RaftEntryPtr>> found = recent.find(from, count);
  if (!found) return "none";
  std::string payloads;
  for (const RaftEntryPtr& one : *found)
    payloads += one->payload;
  return payloads;
}

TEST(RecentEntries, FindsRangesThatAreWhollyInMemory) {
  RecentEntries recent(100);
  EXPECT_EQ(find(recent, 1, 1), "none");
  for (LogIndex index : {5, 6, 7})
    recent.add(raft_entry(index, std::to_string(index)));
  EXPECT_EQ(find(recent, 5, 3), "567");
  EXPECT_EQ(find(recent, 6, 1), "6");
  EXPECT_EQ(find(recent, 4, 2), "none");
  EXPECT_EQ(find(recent, 7, 2), "none");
}

TEST(RecentEntries, OldestGoFirstAndTheNewestStays) {
  RecentEntries recent(10);
  recent.add(raft_entry(1, "aaaa"));
  recent.add(raft_entry(2, "bbbb"));
  recent.add(raft_entry(3, "cccc"));
  EXPECT_EQ(find(recent, 1, 1), "none");
  EXPECT_EQ(find(recent, 2, 2), "bbbbcccc");
  const std::string large(20, 'd');
  recent.add(raft_entry(4, large));
  EXPECT_EQ(find(recent, 4, 1), large);
  EXPECT_EQ(find(recent, 3, 1), "none");
}

TEST(RecentEntries, AnotherLeadersEntriesReplaceThem) {
  RecentEntries recent(100);
  for (LogIndex index : {1, 2, 3})
    recent.add(raft_entry(index, "old"));
  recent.add(raft_entry(2, "new"));
  EXPECT_EQ(find(recent, 1, 2), "oldnew");
  EXPECT_EQ(find(recent, 3, 1), "none");
}

TEST(RecentEntries, NothingIsKeptFromBeforeAGap) {
  RecentEntries recent(100);
  recent.add(raft_entry(1, "a"));
  recent.add(raft_entry(5, "b"));
  EXPECT_EQ(find(recent, 1, 1), "none");
  EXPECT_EQ(find(recent, 5, 1), "b");
}

}  // namespace
}  // namespace cairn
