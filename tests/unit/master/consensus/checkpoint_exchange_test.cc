#include "master/consensus/checkpoint_exchange.h"

#include <gtest/gtest.h>
#include <optional>
#include <string>

#include "tests/unit/common/runtime/manual_loop.h"
#include "tests/unit/master/consensus/quiet_logs.h"
#include "tests/unit/master/consensus/test_files.h"
#include "tests/unit/master/consensus/test_steps.h"

namespace cairn {
namespace {

// Passes questions to the other exchange without a network.
class DirectPeers final : public Peers {
 public:
  void send(MasterId, const std::string&, std::string) override {}
  Task<Result<std::string>> ask(MasterId, std::string, std::string question, TimePoint) override {
    ++questions;
    if (questions == fail_at) co_return ErrorCode::kUnavailable;
    Result<std::string> answer = co_await other->serve(std::move(question));
    co_return answer;
  }

  CheckpointExchange* other = nullptr;
  int questions = 0;
  int fail_at = 0;
};

class CheckpointExchangeTest : public testing::Test {
 protected:
  CheckpointExchangeTest() {
    node.start();
    peers.other = &leader;
  }

  // Makes a checkpoint of the leader's state. The follower's log ends before `index`.
  void make_checkpoint(LogIndex index) {
    Result<Checkpoint> made = leader_files.checkpoints.make(
        [this](const std::string& target, const std::function<void(uint64_t)>& freeze) -> Result<void> {
          freeze(1);
          Result<void> folder = node.disk().make_folder(target);
          if (!folder) return folder;
          return write_file(node.disk(), target + "/large", std::string(640 * kKiB, 'x'));
        },
        [&](uint64_t) { return CheckpointMeta{.index = index, .term = 1}; }, "boot");
    ASSERT_TRUE(made) << made.error().message();
  }
  void offer() { follower.on_offer(MasterId(1), "leader", true); }
  bool wait(const std::function<bool()>& condition) { return simulator.run_until(condition, 10s); }

  Task<void> take(Checkpoint checkpoint) {
    fetched = std::move(checkpoint);
    co_return;
  }

  Simulator simulator{1};
  SimNode& node = simulator.add_node("m");
  TestFiles leader_files{node, "/leader", MasterId(1)};
  TestFiles follower_files{node, "/follower", MasterId(2)};
  TestSteps test{3};
  DirectPeers peers;
  std::optional<Checkpoint> fetched;
  CheckpointExchange leader{
      node.clock(), leader_files.self(), nullptr, test.steps, leader_files.checkpoints, *leader_files.threads, {}};
  CheckpointExchange follower{node.clock(),
                              follower_files.self(),
                              &peers,
                              test.steps,
                              follower_files.checkpoints,
                              *follower_files.threads,
                              [this](Checkpoint checkpoint) { return take(std::move(checkpoint)); }};
};

TEST_F(CheckpointExchangeTest, OfferedCheckpointIsFetchedInParts) {
  make_checkpoint(100);
  EXPECT_EQ(leader.pinned(), 0u);
  offer();
  offer();  // the leader repeats it with each heartbeat
  ASSERT_TRUE(wait([&] { return fetched.has_value(); }));
  EXPECT_EQ(peers.questions, 4) << "the manifest and three parts";
  EXPECT_EQ(leader.pinned(), 100u);
  EXPECT_TRUE(follower.still_lacks(fetched->meta.index));
  EXPECT_TRUE(follower_files.checkpoints.take_incoming(*fetched));
  EXPECT_EQ(follower_files.checkpoints.newest()->meta.index, 100u);
  simulator.run_for(std::chrono::minutes(2));
  EXPECT_EQ(leader.pinned(), 0u);
  EXPECT_FALSE(follower.still_lacks(fetched->meta.index)) << "the offer is old";
}

TEST_F(CheckpointExchangeTest, InterruptedFetchContinues) {
  make_checkpoint(100);
  peers.fail_at = 4;  // the third part
  offer();
  ASSERT_TRUE(wait([&] { return peers.questions == 4; }));
  simulator.run_for(2s);
  EXPECT_FALSE(fetched);
  offer();
  ASSERT_TRUE(wait([&] { return fetched.has_value(); }));
  EXPECT_EQ(peers.questions, 6) << "the manifest and the third part again";
}

TEST_F(CheckpointExchangeTest, CheckpointWithNothingNewIsNotFetched) {
  make_checkpoint(1);
  test.steps.receive(
      [] {
        RaftMessage heartbeat = TestSteps::from(2, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES, 2);
        heartbeat.core.index = heartbeat.core.log_term = heartbeat.core.commit = 1;
        return heartbeat;
      }(),
      true, 1000);
  ASSERT_EQ(test.steps.committed(), 1u);
  offer();
  simulator.run_for(1s);
  EXPECT_EQ(peers.questions, 1);
  EXPECT_FALSE(fetched);
}

TEST_F(CheckpointExchangeTest, QuestionForAnotherMasterIsRefused) {
  std::optional<Result<std::string>> answer;
  node.spawn(keep(leader.serve(encode_checkpoint_question({.cluster = ClusterId(0xC1), .to = MasterId(9)})), &answer));
  ASSERT_TRUE(wait([&] { return answer.has_value(); }));
  EXPECT_TRUE(answer->failed_with(ErrorCode::kWrongCluster));
}

}  // namespace
}  // namespace cairn
