// A follower whose disk has returned to an earlier state.
#include <gtest/gtest.h>

#include "tests/support/saved_folder.h"
#include "tests/unit/master/consensus/test_group.h"

namespace cairn {
namespace {

class RestoredFollower : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(group.make(3));
    group.simulator.run_for(1s);
    saved.emplace(group.node(1).disk(), "/master");
  }
  void commit(int count) {
    for (int i = 0; i < count; ++i)
      ASSERT_TRUE(group.propose(0, "change"));
    group.simulator.run_for(200ms);
  }
  void restore() {
    group.crash(1, Crash::kPower);
    saved->restore(group.node(1).disk());
    group.forget_history(1);
    group.start(1);
  }
  void expect_repair() {
    const Term term = group.log(0)->term();
    ASSERT_TRUE(group.wait([&] { return group.same_state(0, 1); }, 10s));
    group.crash(2);
    EXPECT_TRUE(group.propose(0, "with the restored follower only"));
    EXPECT_EQ(group.log(0)->term(), term);
  }

  TestGroup group{3};
  std::optional<SavedFolder> saved;
};

TEST_F(RestoredFollower, GetsTheEntriesAgain) {
  commit(20);
  restore();
  expect_repair();
}

TEST_F(RestoredFollower, GetsACheckpointIfTheLogIsTooShort) {
  for (int i = 0; i < 3; ++i) {
    commit(20);
    ASSERT_TRUE(group.checkpoint(0));
  }
  restore();
  expect_repair();
}

// Only the leader and the restored follower had the last entries. The other two would be a majority without them.
TEST_F(RestoredFollower, ElectsNoMasterThatLacksCommittedEntries) {
  group.crash(2);
  commit(5);
  group.on_send = [](size_t from, const RaftMessage& message) { return from != 0 || message.entries.empty(); };
  restore();
  ASSERT_TRUE(group.wait([&] { return group.log(1)->status().leader == group.id(0); }));
  group.crash(0);
  group.start(2);
  EXPECT_FALSE(group.wait([&] { return group.leader().has_value(); }, 10s));
  group.on_send = nullptr;
  group.start(0);
  ASSERT_TRUE(group.wait([&] { return group.master(1)->machine().count() == 5 && group.same_state(1, 2); }));
}

}  // namespace
}  // namespace cairn
