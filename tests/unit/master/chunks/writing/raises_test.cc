// Opening a chunk for writing bumps its version on all usable replicas.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class RaisesTest : public ::testing::Test {
 protected:
  Result<OpenChunkReply> open(const SimServers::File& file) {
    return servers_.client.ask(OpenChunkRequest{.inode = file.inode, .index = 0});
  }
  SimServers servers_{4};
};

TEST_F(RaisesTest, EveryReplicaHearsOfTheNewVersion) {
  const SimServers::File file = servers_.write("f");
  const Result<OpenChunkReply> opened = open(file);
  ASSERT_TRUE(opened) << opened.error().message();
  EXPECT_EQ(opened->grant.version, 2u);
  EXPECT_EQ(opened->grant.replicas.size(), 3u);
  EXPECT_EQ(servers_.count("raise " + to_string(file.chunk) + " to 2"), 3u);
  EXPECT_EQ(servers_.record(file.chunk).state, ChunkState::kOpen);
}

TEST_F(RaisesTest, AServerThatHangsIsLeftOutSoon) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[1]].hangs = true;
  auto opened = servers_.client.begin(OpenChunkRequest{.inode = file.inode, .index = 0});
  ASSERT_TRUE(servers_.master.done(opened, 2s));
  ASSERT_TRUE(**opened) << (*opened)->error().message();
  ASSERT_EQ((**opened)->grant.replicas.size(), 2u);
  for (const ReplicaAddress& replica : (**opened)->grant.replicas)
    EXPECT_NE(replica.server.value, file.servers[1]);
}

// The earlier requests are from processes of the mount that have died.
TEST_F(RaisesTest, OnlyTheLastOfSeveralWaitingRequestsOpensTheChunk) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[1]].hangs = true;
  const OpenChunkRequest request{.inode = file.inode, .index = 0};
  auto first = servers_.client.begin(request);
  ASSERT_FALSE(servers_.master.done(first, 50ms));
  auto second = servers_.client.begin(request);
  ASSERT_FALSE(servers_.master.done(second, 10ms));
  auto last = servers_.client.begin(request);
  ASSERT_TRUE(servers_.master.done(last, 5s));
  ASSERT_TRUE(servers_.master.done(second, 5s));
  EXPECT_TRUE((*second)->failed_with(ErrorCode::kOverload));
  ASSERT_TRUE(**last) << (*last)->error().message();
  EXPECT_EQ(servers_.record(file.chunk).version, (**last)->grant.version);
  EXPECT_EQ(servers_.record(file.chunk).state, ChunkState::kOpen);
}

TEST_F(RaisesTest, AServerThatHasLostItGetsItAgain) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[2]].chunks.clear();
  const Result<OpenChunkReply> opened = open(file);
  ASSERT_TRUE(opened) << opened.error().message();
  EXPECT_EQ(opened->grant.replicas.size(), 3u);
  EXPECT_EQ(servers_[file.servers[2]].count("copy"), 1u);
}

// The writer would take the later writes of one replica for its own.
TEST_F(RaisesTest, ASealedChunksReplicasAreMadeEqualDespiteTooLowARecordedSequence) {
  const SimServers::File file = servers_.write("f");
  const ChunkGrant grant = open(file).value().grant;
  const CommitOp::Chunk closed{
      .chunk = file.chunk, .version = grant.version, .length = kMiB, .seal = true, .sequence = 1};
  ASSERT_TRUE(servers_.client.mutate(CommitOp{.inode = file.inode, .chunks = {closed}}));
  ASSERT_EQ(servers_.record(file.chunk).sequence, 1u);
  servers_[file.servers[0]].hold(file.chunk, grant.version, kMiB, 2);
  EXPECT_EQ(open(file).value().sequence, 2u);
  EXPECT_EQ(servers_.count("copy"), 2u);
}

TEST_F(RaisesTest, TheWriterOfALostChunkWaitsOnlyUntilItsFileIsDeleted) {
  const SimServers::File file = servers_.write("f", false, 1);
  const ServerId holder{file.servers.front()};
  servers_[holder.value].kill();
  servers_.run_for(20s);
  ASSERT_TRUE(servers_.client.ask(RemoveServerRequest{.server = holder, .force = true}));
  servers_.run_for(5s);
  const ReplicaFailedRequest failed{.chunk = file.chunk, .version = 1, .failed = {holder}};
  EXPECT_EQ(open(file).code(), ErrorCode::kTooFewReplicas);
  EXPECT_EQ(servers_.client.ask(failed).code(), ErrorCode::kTooFewReplicas);
  ASSERT_TRUE(servers_.client.mutate(UnlinkOp{.parent = kRootInode, .name = "f", .holders = {}}));
  EXPECT_EQ(open(file).code(), ErrorCode::kOldVersion);
  EXPECT_EQ(servers_.client.ask(failed).code(), ErrorCode::kOldVersion);
}

TEST_F(RaisesTest, ANewChunkIsNotLeftToADrainedServer) {
  const GrantChunksOp op{.goal = 2, .min_copies = 1, .placements = std::vector<std::vector<ServerId>>(1)};
  const ChunkGrant grant = servers_.client.mutate(op).value().grants.front();
  ASSERT_TRUE(
      servers_.client.ask(CareForServerRequest{.server = grant.replicas[0].server, .care = ServerCare::kDrain}));
  servers_[grant.replicas[1].server.value].kill();
  const Result<OpenChunkReply> repaired = servers_.client.ask(
      ReplicaFailedRequest{.chunk = grant.chunk, .version = grant.version, .failed = {grant.replicas[1].server}});
  ASSERT_TRUE(repaired) << repaired.error().message();
  EXPECT_EQ(repaired->grant.replicas.size(), 2U);
}

TEST_F(RaisesTest, ANewChunkIsNotLeftToADrainedServerIfTheJoinerFails) {
  const GrantChunksOp op{.goal = 2, .min_copies = 1, .placements = std::vector<std::vector<ServerId>>(1)};
  const ChunkGrant grant = servers_.client.mutate(op).value().grants.front();
  const ServerId drained = grant.replicas[0].server;
  servers_[drained.value].hold(grant.chunk, grant.version, kMiB);
  ASSERT_TRUE(servers_.client.ask(CareForServerRequest{.server = drained, .care = ServerCare::kDrain}));
  for (uint64_t id = 1; id <= 4; ++id) {
    if (id != drained.value) servers_[id].refuses = ErrorCode::kIo;
  }
  const ReplicaFailedRequest report{
      .chunk = grant.chunk, .version = grant.version, .failed = {grant.replicas[1].server}};
  EXPECT_TRUE(servers_.client.ask(report).failed_with(ErrorCode::kTooFewReplicas));
}

TEST_F(RaisesTest, WithTooFewServersNobodyWrites) {
  const SimServers::File file = servers_.write("f");
  for (uint64_t id = 1; id <= 4; ++id)
    servers_[id].refuses = ErrorCode::kIo;
  const Result<OpenChunkReply> opened = open(file);
  EXPECT_TRUE(opened.failed_with(ErrorCode::kTooFewReplicas));
}

}  // namespace
}  // namespace cairn
