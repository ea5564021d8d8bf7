// Rebalancing moves chunks from full chunkservers to empty ones.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

void fill(SimServers& servers, size_t files) {
  for (size_t i = 0; i < files; ++i)
    servers.write("f" + std::to_string(i));
  for (uint64_t id = 1; id <= 3; ++id)
    servers[id].space.free_bytes = 10 * kGiB;
}

TEST(BalancerTest, ANewServerGetsSomeOfWhatTheOthersHave) {
  SimServers servers(3);
  fill(servers, 30);
  servers.run_for(5s);
  EXPECT_EQ(servers.count("copy"), 0u) << "no server is emptier";
  servers.add();
  servers.run_for(20s);
  EXPECT_GT(servers[4].count("copy"), 5u);
  for (const auto& [chunk, status] : servers[4].chunks) {
    const ChunkRecord record = servers.record(chunk);
    EXPECT_EQ(record.replicas.size(), 3u) << "the chunk must be moved, not copied";
    EXPECT_NE(record.replica_on(ServerId{4}), nullptr);
  }
}

TEST(BalancerTest, NothingMovesWhenItIsSwitchedOff) {
  SimServers servers(3);
  fill(servers, 10);
  ASSERT_TRUE(servers.client.ask(SetBalancingRequest{.off = true}));
  servers.add();
  servers.run_for(20s);
  EXPECT_EQ(servers.count("copy"), 0u);
  ASSERT_TRUE(servers.client.ask(SetBalancingRequest{.off = false}));
  servers.run_for(20s);
  EXPECT_GT(servers.count("copy"), 0u);
}

TEST(BalancerTest, NothingMovesAmongServersThatAreAlike) {
  SimServers servers(4);
  for (int i = 0; i < 10; ++i)
    servers.write("f" + std::to_string(i));
  servers.run_for(20s);
  EXPECT_EQ(servers.count("copy"), 0u);
}

TEST(BalancerTest, AnEmptierServerThatCannotTakeChunksDoesNotBlockTheOthers) {
  SimServers servers(3);
  fill(servers, 10);
  servers[3].space.total_bytes = servers[3].space.free_bytes = 10'000 * kGiB;  // it has a copy of each chunk
  servers.add().space.free_bytes = 90 * kGiB;
  servers.run_for(20s);
  EXPECT_GT(servers[4].count("copy"), 0U);
}

}  // namespace
}  // namespace cairn
