#include "fs/client/data/replica_round.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <memory>
#include <vector>

#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using testing::ElementsAre;

class ReplicaRoundTest : public testing::Test {
 protected:
  ReplicaRoundTest() {
    node_.start([this](World& world) {
      auto servers = std::make_shared<ServerPool>(world, Hello{});
      servers_ = servers.get();
      return servers;
    });
    simulator_.run_for(Duration::zero());
    place_.chunk = ChunkId(3);
    place_.replicas = {{ServerId(1), "tcp:a:9410"}, {ServerId(2), "tcp:b:9410"}, {ServerId(3), "tcp:c:9410"}};
  }
  ~ReplicaRoundTest() override { node_.crash(Crash::kProcess); }

  // The servers that the round asks if they fail with these errors.
  static std::vector<uint64_t> asked(ReplicaRound& round, const std::vector<ErrorCode>& errors) {
    std::vector<uint64_t> servers;
    while (const ReplicaAddress* replica = round.next()) {
      round.failed(Error(errors.at(servers.size())));
      servers.push_back(replica->server.value);
    }
    return servers;
  }

  Simulator simulator_{1};
  SimNode& node_ = simulator_.add_node("client");
  ServerPool* servers_ = nullptr;
  ChunkPlace place_;
};

TEST_F(ReplicaRoundTest, EachReaderBeginsWithAnotherReplica) {
  const std::vector<ErrorCode> errors(3, ErrorCode::kIo);
  ReplicaRound one(*servers_, place_, 0, true);
  ReplicaRound other(*servers_, place_, 1, true);
  EXPECT_THAT(asked(one, errors), ElementsAre(1u, 2u, 3u));
  EXPECT_THAT(asked(other, errors), ElementsAre(2u, 3u, 1u));
}

TEST_F(ReplicaRoundTest, ASilentServerComesAfterThoseThatWereSlow) {
  for (const ReplicaAddress& replica : place_.replicas)
    servers_->note_late_read(replica);
  servers_->note_failure(place_.replicas[0], TimePoint() - std::chrono::seconds(1));
  ReplicaRound round(*servers_, place_, 0, false);
  EXPECT_THAT(asked(round, std::vector(3, ErrorCode::kIo)), ElementsAre(2u, 3u, 1u));
}

TEST_F(ReplicaRoundTest, AnOldVersionEndsOnlyTheFirstRound) {
  const std::vector<ErrorCode> errors(3, ErrorCode::kOldVersion);
  ReplicaRound first(*servers_, place_, 0, true);
  ReplicaRound later(*servers_, place_, 0, false);
  EXPECT_THAT(asked(first, errors), ElementsAre(1u));
  EXPECT_THAT(asked(later, errors), ElementsAre(1u, 2u, 3u));
}

TEST_F(ReplicaRoundTest, ATimeoutDoesNotHideThatTheChunkHasMoved) {
  ReplicaRound round(*servers_, place_, 0, true);
  asked(round, {ErrorCode::kIo, ErrorCode::kNotFound, ErrorCode::kTimeout});
  ASSERT_TRUE(round.error());
  EXPECT_EQ(round.error()->code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace cairn
