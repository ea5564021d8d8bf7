#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

// No server accepts a copy, so the records keep the marks.
TEST(Unreadable, AReplicaOnAFailedDiskIsMissingAndAnotherOneIsDamaged) {
  SimServers servers(3);
  const ChunkId lost = servers.write("lost").chunk;
  const ChunkId damaged = servers.write("damaged").chunk;
  servers[1].refuses = ErrorCode::kIo;
  servers[1].space.stores_failed = 1;
  servers.run_for(3s);
  servers[1].chunks.erase(lost);
  ASSERT_TRUE(servers.client.ask(HeartbeatRequest{
      .server = ServerId{1}, .incarnation = 1, .space = servers[1].space, .bad_chunks = {damaged, lost}}));
  servers.run_for(1s);
  EXPECT_EQ(servers.record(lost).replica_on(ServerId{1})->state, ReplicaState::kMissing);
  EXPECT_EQ(servers.record(damaged).replica_on(ServerId{1})->state, ReplicaState::kBad);
}

}  // namespace
}  // namespace cairn
