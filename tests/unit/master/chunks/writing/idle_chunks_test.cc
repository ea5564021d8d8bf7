// Chunks that a living writer leaves open are sealed after a while.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

TEST(IdleChunksTest, WhatNobodyWritesAnyMoreIsSealed) {
  SimServers servers(3);
  const SimServers::File held = servers.write("held", false);
  const SimServers::File left = servers.write("left", false);
  ASSERT_TRUE(servers.client.ask(ReleaseWriteLeaseRequest{.inode = left.inode}));
  servers.run_for(std::chrono::milliseconds(kIdleChunkSealMs) - 5s);
  EXPECT_EQ(servers.record(left.chunk).state, ChunkState::kOpen) << "its writer may come back";
  servers.run_for(40s);
  EXPECT_EQ(servers.record(left.chunk).state, ChunkState::kSealed);
  EXPECT_EQ(servers.record(held.chunk).state, ChunkState::kOpen) << "its client may still write to it";
}

}  // namespace
}  // namespace cairn
