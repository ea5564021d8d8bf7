// If a writer dies, the replicas of its chunks are made equal.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class RecoveryTest : public ::testing::Test {
 protected:
  // A file whose writer has sent more data to one chunkserver than to the others.
  SimServers::File left() {
    const SimServers::File file = servers_.write("f", false);
    servers_[file.servers[1]].hold(file.chunk, 1, 2 * kMiB, 9);
    return file;
  }
  void end_session() { ASSERT_TRUE(servers_.client.ask(CloseSessionRequest{})); }

  SimServers servers_{3};
};

TEST_F(RecoveryTest, AllGetWhatTheOneWithMostHas) {
  const SimServers::File file = left();
  end_session();
  servers_.run_for(5s);
  const std::string copy = "copy " + to_string(file.chunk) + " from server-" + std::to_string(file.servers[1]);
  EXPECT_EQ(servers_.count(copy), 2u);
  const ChunkRecord record = servers_.record(file.chunk);
  EXPECT_EQ(record.state, ChunkState::kSealed);
  EXPECT_EQ(record.length, 2 * kMiB);
  EXPECT_EQ(record.redundancy().copies(), 3u);
}

TEST_F(RecoveryTest, ItGoesOnWhenAServerThatWasAwayIsBack) {
  const SimServers::File file = left();
  for (uint64_t id = 1; id <= 3; ++id)
    servers_[id].kill();
  servers_.run_for(5s);
  end_session();
  servers_.run_for(10s);
  EXPECT_EQ(servers_.record(file.chunk).state, ChunkState::kOpen);
  for (uint64_t id = 1; id <= 3; ++id)
    servers_[id].start(servers_.master);
  servers_.run_for(10s);
  EXPECT_EQ(servers_.record(file.chunk).state, ChunkState::kSealed);
}

}  // namespace
}  // namespace cairn
