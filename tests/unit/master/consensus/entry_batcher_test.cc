#include "master/consensus/entry_batcher.h"

#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

class EntryBatcherTest : public testing::Test {
 protected:
  Future<Committed> add(size_t bytes = 10) { return batcher.add({.bytes = std::string(bytes, 'x'), .decoded = {}}); }
  // The number of commands in each entry that was submitted.
  std::vector<size_t> sizes() const {
    std::vector<size_t> sizes;
    for (const auto& waiters : submitted)
      sizes.push_back(waiters.size());
    return sizes;
  }

  ManualLoop loop;
  size_t in_flight = 0;
  std::vector<std::vector<Promise<Committed>>> submitted;
  EntryBatcher batcher{loop,
                       {.in_flight = [this] { return in_flight; },
                        .stamp = [] { return LogEntryFields{}; },
                        .submit =
                            [this](const std::shared_ptr<RaftEntry>& entry, std::vector<Promise<Committed>> waiters) {
                              EXPECT_EQ(decode_log_entry(entry->payload)->commands.size(), waiters.size());
                              EXPECT_EQ(entry->decoded.size(), waiters.size());
                              submitted.push_back(std::move(waiters));
                              ++in_flight;
                            }}};
};

using Sizes = std::vector<size_t>;

TEST_F(EntryBatcherTest, CommandsOfOnePassOfTheLoopShareAnEntry) {
  for (int i = 0; i < 3; ++i)
    add();
  EXPECT_TRUE(submitted.empty());
  loop.drain();
  EXPECT_EQ(sizes(), Sizes{3});
  EXPECT_EQ(batcher.bytes(), 0u);
}

TEST_F(EntryBatcherTest, ManyCommandsDoNotWaitForTheRestOfThePass) {
  for (int i = 0; i < 20; ++i)
    add();
  EXPECT_EQ(sizes(), Sizes{8});
  loop.drain();
  EXPECT_EQ(sizes(), (Sizes{8, 12}));
}

TEST_F(EntryBatcherTest, CommandsWaitWhileManyEntriesAreInFlight) {
  in_flight = 4;
  add();
  loop.drain();
  add();
  loop.drain();
  EXPECT_TRUE(submitted.empty());
  in_flight = 3;
  batcher.flush();
  EXPECT_EQ(sizes(), Sizes{2});
}

TEST_F(EntryBatcherTest, FullEntryIsSubmittedAnyway) {
  in_flight = 4;
  add(kMaxEntryBytes / 2);
  add(kMaxEntryBytes / 2);
  EXPECT_EQ(sizes(), Sizes{1});
  EXPECT_EQ(batcher.bytes(), kMaxEntryBytes / 2 + kLogEntryCommandOverheadBytes);
}

TEST_F(EntryBatcherTest, RefusedCommandsAreNotSubmitted) {
  Future<Committed> refused = add();
  batcher.refuse(ErrorCode::kNotLeader);
  EXPECT_TRUE(refused.ready());
  loop.drain();
  EXPECT_TRUE(submitted.empty());
  Future<Committed> later = add();
  loop.drain();
  EXPECT_EQ(sizes(), Sizes{1});
  EXPECT_FALSE(later.ready());
}

TEST_F(EntryBatcherTest, StoppedAnswersNothing) {
  Future<Committed> waiting = add();
  batcher.stop();
  loop.drain();
  EXPECT_TRUE(submitted.empty());
  EXPECT_FALSE(waiting.ready());
}

}  // namespace
}  // namespace cairn
