#include "master/consensus/raft_steps.h"

#include <gtest/gtest.h>

#include "tests/unit/master/consensus/test_steps.h"

namespace cairn {
namespace {

TEST(RaftSteps, SoleVoterLeadsAndCommitsWhatIsDurable) {
  TestSteps test(1);
  ASSERT_TRUE(test.steps.leading());
  EXPECT_TRUE(test.steps.is_sole_voter());
  auto entry = TestSteps::command("a");
  ASSERT_TRUE(test.steps.submit(entry, 1000));
  EXPECT_EQ(test.entries.back(), entry) << "the entry itself must be written, not a copy";
  EXPECT_EQ(entry->index, test.steps.last_index());
  EXPECT_EQ(entry->term, test.steps.term());
  EXPECT_LT(test.steps.committed(), entry->index);
  test.loop.drain();
  EXPECT_EQ(test.steps.committed(), entry->index);
}

TEST(RaftSteps, FollowerRefusesEntriesAndNamesTheLeader) {
  TestSteps test(3);
  Result<void> refused = test.steps.submit(TestSteps::command("a"), 1000);
  EXPECT_TRUE(refused.failed_with(ErrorCode::kNotLeader));
  RaftMessage heartbeat = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES, 4);
  heartbeat.core.index = 1;
  heartbeat.core.log_term = 1;
  test.steps.receive(heartbeat, true, 1000);
  EXPECT_EQ(test.steps.not_leader().context, to_string(MasterId(2)) + " m2 4");
}

TEST(RaftSteps, EntriesThatAreNotTakenCountAsAHeartbeat) {
  TestSteps test(3);
  RaftMessage message = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES, 4);
  message.core.index = 1;
  message.core.log_term = 1;
  message.entries = {{.term = 4, .type = CAIRN_RAFT_COMMAND, .payload = "a"}};
  test.steps.receive(message, false, 1000);
  EXPECT_EQ(test.steps.last_index(), 1u);
  EXPECT_EQ(test.steps.leader().master, MasterId(2));
  test.steps.receive(message, true, 1000);
  EXPECT_EQ(test.steps.last_index(), 2u);
  EXPECT_EQ(test.entries.back()->payload, "a");
}

TEST(RaftSteps, LeaderIsElectedByAMajorityAndCommitsWithIt) {
  TestSteps test(3);
  ASSERT_TRUE(test.lead());
  ASSERT_TRUE(test.steps.submit(TestSteps::command("a"), 1000));
  test.loop.drain();
  EXPECT_LT(test.steps.committed(), test.steps.last_index());
  test.confirm_all(2);
  EXPECT_EQ(test.steps.committed(), test.steps.last_index());
}

TEST(RaftSteps, ARejectionThatAConfirmationHasOvertakenOnlyCostsAProbe) {
  TestSteps test(3);
  ASSERT_TRUE(test.lead());
  auto submit = [&test](int count) {
    for (int i = 0; i < count; ++i)
      EXPECT_TRUE(test.steps.submit(TestSteps::command("a"), 1000));
    test.loop.drain();
  };
  auto reject = [&test](uint64_t rejected, uint64_t last_index) {
    RaftMessage result = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT, test.steps.term());
    result.core.rejected = rejected;
    result.core.index = last_index;
    result.core.features = 1;
    result.core.capacity_kib = 1000;
    test.steps.receive(result, true, 1000);
  };
  submit(5);
  test.confirm_all(2);
  const uint64_t confirmed = test.steps.last_index();
  submit(2);
  reject(confirmed + 1, confirmed);  // the leader now probes just after the confirmed index
  test.sent.clear();
  reject(confirmed, confirmed - 3);
  std::erase_if(test.sent, [](const CairnRaftMessage& message) { return message.peer != 2; });
  ASSERT_EQ(test.sent.size(), 1u);
  // The follower has all entries of the probe.
  RaftMessage answer = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT, test.steps.term());
  answer.core.index = test.sent[0].index;
  test.sent.clear();
  test.steps.receive(answer, true, 1000);
  ASSERT_EQ(test.sent.size(), 1u);
  EXPECT_EQ(test.sent[0].index + test.sent[0].n_entries, test.steps.last_index());
}

TEST(RaftSteps, EntriesThatAFollowerHasLostDoNotCountForACommit) {
  TestSteps test(5);
  ASSERT_TRUE(test.lead());
  ASSERT_TRUE(test.steps.submit(TestSteps::command("a"), 1000));
  test.loop.drain();
  test.confirm_all(2);
  RaftMessage rejection = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT, test.steps.term());
  rejection.core.rejected = test.steps.last_index();
  rejection.core.index = 1;
  test.steps.receive(rejection, true, 1000);
  test.confirm_all(3);
  EXPECT_LT(test.steps.committed(), test.steps.last_index());
  test.confirm_all(2);
  EXPECT_EQ(test.steps.committed(), test.steps.last_index());
}

TEST(RaftSteps, NoVoteIsGivenInATermThatHasALeader) {
  TestSteps test(3);
  RaftMessage heartbeat = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES, 4);
  heartbeat.core.index = heartbeat.core.log_term = 1;
  test.steps.receive(heartbeat, true, 1000);
  RaftMessage request = TestSteps::from(3, CAIRN_RAFT_MESSAGE_REQUEST_VOTE, 4);
  request.core.index = request.core.log_term = 1;
  request.core.disrupt_leader = true;
  test.steps.receive(request, true, 1000);
  EXPECT_EQ(test.steps.voted_for(), 0u);
  request.core.term = 5;
  test.steps.receive(request, true, 1000);
  EXPECT_EQ(test.steps.voted_for(), 3u);
}

TEST(RaftSteps, StoppedHoldsNoElection) {
  TestSteps test(3);
  test.steps.stop();
  test.loop.advance(10s);
  EXPECT_TRUE(test.sent.empty());
  EXPECT_EQ(test.loop.timers(), 0u);
}

}  // namespace
}  // namespace cairn
