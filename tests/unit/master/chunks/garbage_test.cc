// Chunks that no longer belong to a file are deleted on each chunkserver.
#include <gtest/gtest.h>

#include "common/rpc/room_hint.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

void remove_file(SimServers& servers, const SimServers::File& file) {
  ASSERT_TRUE(servers.client.mutate(UnlinkOp{.parent = kRootInode, .name = file.name, .holders = {}}));
}

TEST(GarbageTest, WhatIsRemovedIsDeletedWhenTheGraceTimeIsOver) {
  SimServers servers(3, {.delete_grace = 10s});
  const SimServers::File file = servers.write("f");
  const SimServers::File other = servers.write("other");
  remove_file(servers, file);
  servers.run_for(8s);
  EXPECT_EQ(servers.count("delete"), 0u) << "a client may still be reading it";
  servers.run_for(8s);
  for (uint64_t id = 1; id <= 3; ++id) {
    EXPECT_FALSE(servers[id].chunks.contains(file.chunk));
    EXPECT_TRUE(servers[id].chunks.contains(other.chunk));
  }
  EXPECT_EQ(servers.count("delete"), 3u) << "each chunkserver must get one order";
}

TEST(GarbageTest, AChunkAtItsGoalKeepsNoGarbageDespiteAHigherMinCopies) {
  SimServers servers(3, {.delete_grace = 1s});
  const InodeId inode = servers.client.make("f");
  const ChunkGrant grant =
      servers.client.mutate(GrantChunksOp{.goal = 3, .placements = std::vector<std::vector<ServerId>>(1)})
          ->grants.at(0);
  ASSERT_TRUE(servers.client.mutate(SetGoalOp{.inode = inode, .goal = 1, .label = {}}));
  servers.run_for(2s);
  for (uint64_t id = 1; id <= 3; ++id)
    servers[id].hold(grant.chunk, grant.version, kMiB);
  const CommitOp::Chunk written{.chunk = grant.chunk, .version = grant.version, .length = kMiB, .seal = true};
  ASSERT_TRUE(servers.client.mutate(CommitOp{.inode = inode, .size_at_least = kMiB, .chunks = {written}}));
  ASSERT_EQ(servers.record(grant.chunk).min_copies, 2);
  servers.run_for(60s);
  EXPECT_EQ(servers[1].chunks.size() + servers[2].chunks.size() + servers[3].chunks.size(), 1U);
}

TEST(GarbageTest, ASlowAnswerDoesNotPostponeTheNextSearchForALastCopy) {
  SimServers servers(3);
  const SimServers::File file = servers.write("f", true, 1);
  testing::SimServer& holder = servers[file.servers.front()];
  const auto restart = [&](Duration time) {
    holder.kill();
    servers.run_for(time);
    holder.start(servers.master);
  };
  restart(1s);
  servers.run_for(5s);
  ASSERT_EQ(servers.record(file.chunk).sequence, 1U);
  holder.kill();
  servers.run_for(20s);
  ASSERT_TRUE(servers.client.ask(RemoveServerRequest{.server = holder.id(), .force = true}));
  servers.run_for(5s);
  holder.stat_delay = 60s;
  holder.start(servers.master);
  servers.run_for(6s);
  ASSERT_FALSE(servers.record(file.chunk).redundancy().is_readable());
  holder.stat_delay = {};
  restart(1s);
  servers.run_for(10s);
  EXPECT_TRUE(servers.record(file.chunk).redundancy().is_readable());
}

TEST(GarbageTest, AServerThatHangsHoldsUpNoOther) {
  SimServers servers(3, {.delete_grace = 1s});
  const SimServers::File file = servers.write("f");
  servers[2].hangs = true;
  remove_file(servers, file);
  servers.run_for(6s);
  EXPECT_FALSE(servers[1].chunks.contains(file.chunk));
  EXPECT_TRUE(servers[2].chunks.contains(file.chunk));
  EXPECT_FALSE(servers[3].chunks.contains(file.chunk));
  servers[2].hangs = false;
  servers.run_for(30s);
  EXPECT_FALSE(servers[2].chunks.contains(file.chunk)) << "the order must be repeated";
}

TEST(GarbageTest, WhereThereIsLittleRoomItGoesSooner) {
  SimServers servers(3, {.delete_grace = 60s});
  const SimServers::File file = servers.write("f");
  servers[1].space.free_bytes = kGiB;
  servers.run_for(2s);
  remove_file(servers, file);
  servers.run_for(10s);
  EXPECT_FALSE(servers[1].chunks.contains(file.chunk));
  EXPECT_TRUE(servers[2].chunks.contains(file.chunk));
}

TEST(GarbageTest, AWriterWaitsForARemovedFileEvenIfOthersHaveGrownByAsMuch) {
  SimServers servers(3, {.delete_grace = 60s});
  const SimServers::File file = servers.write("f");
  servers.run_for(4s);
  servers.write("other");
  remove_file(servers, file);
  for (uint64_t id = 1; id <= 3; ++id) {
    servers[id].hangs = true;
    servers[id].space.free_bytes = 0;
  }
  servers.run_for(2s);
  auto granted = servers.client.mutate(GrantChunksOp{.goal = 3, .placements = std::vector<std::vector<ServerId>>(1)});
  ASSERT_FALSE(granted);
  EXPECT_TRUE(waits_for_room(granted.error())) << granted.error().message();
}

}  // namespace
}  // namespace cairn
