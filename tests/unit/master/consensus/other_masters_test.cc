#include "master/consensus/other_masters.h"

#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "tests/unit/master/consensus/quiet_logs.h"
#include "tests/unit/master/consensus/test_steps.h"

namespace cairn {
namespace {

class OtherMastersTest : public testing::Test {
 protected:
  bool takes(const RaftMessage& message) { return others.take(encode_raft_message(message)).has_value(); }
  static RaftMessage heartbeat(uint64_t from, Term term) {
    return TestSteps::from(from, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES, term);
  }

  TestSteps test{3};
  std::vector<MasterId> told_removed;
  OtherMasters others{test.loop,
                      {.cluster = ClusterId(0xC1), .master = MasterId(1), .address = "m1"},
                      test.steps,
                      [this](MasterId to, const std::string&, const RaftMessage& message) {
                        EXPECT_EQ(message.core.type, kRemoved);
                        told_removed.push_back(to);
                      }};
};

TEST_F(OtherMastersTest, TakesOnlyWhatIsMeantForThisMaster) {
  EXPECT_TRUE(takes(heartbeat(2, 1)));
  EXPECT_FALSE(others.take("garbage"));
  RaftMessage other_cluster = heartbeat(2, 1);
  other_cluster.cluster = ClusterId(0xC2);
  EXPECT_FALSE(takes(other_cluster));
  EXPECT_FALSE(takes(heartbeat(1, 1))) << "a copy of this master";
  RaftMessage other_receiver = heartbeat(2, 9);
  other_receiver.to = MasterId(7);
  EXPECT_FALSE(takes(other_receiver));
  EXPECT_TRUE(told_removed.empty());
}

TEST_F(OtherMastersTest, KnowsSinceWhenEachIsSilentAndItsLevel) {
  EXPECT_EQ(others.members()[1].silent_ms, UINT64_MAX);
  takes(heartbeat(2, 1));
  RaftMessage older = heartbeat(3, 1);
  older.apply_level = kApplyLevel - 1;
  takes(older);
  EXPECT_EQ(others.members()[2].apply_level, kApplyLevel - 1);
  test.loop.advance(40ms);
  EXPECT_EQ(others.members()[0].silent_ms, 0u);
  EXPECT_EQ(others.members()[1].silent_ms, 40u);
  others.forget(MasterId(3));
  EXPECT_EQ(others.members()[2].apply_level, 0);
}

TEST_F(OtherMastersTest, MasterOfAReplacedGroupIsTold) {
  ASSERT_TRUE(test.lead());
  RaftMessage to_predecessor = heartbeat(2, 1);  // to the master that had this address before the recovery
  to_predecessor.to = MasterId(7);
  EXPECT_FALSE(takes(to_predecessor));
  EXPECT_EQ(told_removed, std::vector{MasterId(2)});
  EXPECT_FALSE(takes(TestSteps::from(8, CAIRN_RAFT_MESSAGE_REQUEST_VOTE, 99))) << "not a member";
  EXPECT_EQ(told_removed, (std::vector{MasterId(2), MasterId(8)}));
  EXPECT_TRUE(takes(TestSteps::from(3, CAIRN_RAFT_MESSAGE_REQUEST_VOTE, 99)));
}

TEST_F(OtherMastersTest, RemovedMasterIgnoresItsOldGroup) {
  EXPECT_FALSE(takes(TestSteps::from(9, kRemoved, 50)));
  ASSERT_TRUE(others.removal());
  EXPECT_EQ(others.removal()->by, MasterId(9));
  EXPECT_FALSE(takes(heartbeat(2, 49)));
  EXPECT_FALSE(takes(TestSteps::from(2, CAIRN_RAFT_MESSAGE_REQUEST_VOTE, 49)));
  ASSERT_TRUE(others.removal());
  // A leader of the new group has added it again.
  EXPECT_TRUE(takes(heartbeat(9, 51)));
  EXPECT_FALSE(others.removal());
}

TEST(RaftMessage, CarriesApplyLevelsAbove15) {
  for (const uint8_t level : std::to_array<uint8_t>({0, 10, 15, 16, 255})) {
    RaftMessage sent;
    sent.from = sent.to = MasterId(1);
    sent.core.type = kRemoved;
    sent.core.term = 1;
    sent.core.features = 1;
    sent.apply_level = level;
    const RaftMessage received = decode_raft_message(encode_raft_message(sent)).value();
    EXPECT_EQ(received.apply_level, level);
    EXPECT_EQ(received.core.features, 1);
  }
}

}  // namespace
}  // namespace cairn
