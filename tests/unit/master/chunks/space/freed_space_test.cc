// Writers wait for as long as full chunkservers report that they are freeing space.
#include "master/chunks/space/freed_space.h"

#include <gtest/gtest.h>

#include "common/rpc/room_hint.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class FreedSpaceTest : public ::testing::Test {
 protected:
  FreedSpaceTest() { EXPECT_TRUE(servers_.client.ask(SetBalancingRequest{.off = true})); }
  void report(uint64_t free_bytes, uint64_t freeing_bytes) {
    for (uint64_t id = 1; id <= 3; ++id) {
      servers_[id].space.free_bytes = free_bytes;
      servers_[id].space.freeing_bytes = freeing_bytes;
    }
    servers_.run_for(1100ms);
  }
  // Reports that all replicas have refused a write.
  Result<OpenChunkReply> refused(ChunkId chunk, ErrorCode error = ErrorCode::kNoSpace, std::string reason = "full") {
    return servers_.client.ask(ReplicaFailedRequest{.chunk = chunk,
                                                    .version = 1,
                                                    .failed = {ServerId{1}, ServerId{2}, ServerId{3}},
                                                    .reason = std::move(reason),
                                                    .error = static_cast<uint16_t>(error)});
  }
  bool must_wait() {
    const Result<OpenChunkReply> reply = refused(open_.chunk);
    return !reply && waits_for_room(reply.error());
  }
  double seconds_of_waiting() {
    const Simulator& simulator = servers_.master.simulator();
    const TimePoint began = simulator.now();
    while (simulator.now() < began + 60s && must_wait()) {
    }
    return (simulator.now() - began) / 1.0s;
  }

  SimServers servers_{3};
  const SimServers::File open_ = servers_.write("open", false);
};

TEST_F(FreedSpaceTest, AWriterWaitsWhileTheServersMakeProgress) {
  for (uint64_t left = 15; left > 0; --left) {  // 3 s each
    report(0, left * kMiB);
    ASSERT_TRUE(must_wait()) << left;
  }
  report(45 * kMiB, 0);
  EXPECT_TRUE(refused(open_.chunk));
}

TEST_F(FreedSpaceTest, AWriterGivesUpIfTheServersMakeNoProgress) {
  report(0, kMiB);
  EXPECT_NEAR(seconds_of_waiting(), 30, 1);
}

TEST_F(FreedSpaceTest, AWriterDoesNotWaitForAServerThatHasSpace) {
  servers_[1].space.freeing_bytes = kMiB;
  servers_[2].space.free_bytes = servers_[3].space.free_bytes = 0;
  servers_.run_for(2s);
  EXPECT_TRUE(refused(open_.chunk).failed_with(ErrorCode::kNoSpace));
}

TEST_F(FreedSpaceTest, ServersThatReportNoFreeingGetThreeHeartbeatsAfterADeletion) {
  servers_.write("old");
  report(0, 0);
  ASSERT_TRUE(servers_.client.mutate(UnlinkOp{.parent = kRootInode, .name = "old", .holders = {}}));
  ASSERT_TRUE(servers_.master.simulator().run_until([&] { return servers_.count("delete") == 3; }, 20s));
  EXPECT_NEAR(seconds_of_waiting(), 2.7, 0.7);
}

TEST_F(FreedSpaceTest, ARestartedServerGetsThreeHeartbeats) {
  report(0, 0);
  servers_[1].kill();
  servers_[1].start(servers_.master);
  servers_.run_for(300ms);
  EXPECT_NEAR(seconds_of_waiting(), 2.7, 0.7);
}

TEST_F(FreedSpaceTest, OneAbsentServerWithSpaceIsWorthWaitingForOnlyWithGoal1) {
  servers_[2].space.free_bytes = servers_[3].space.free_bytes = 0;
  servers_[1].kill();
  servers_.run_for(5s);
  for (const uint8_t goal : {1, 2}) {
    const auto granted =
        servers_.client.mutate(GrantChunksOp{.goal = goal, .placements = std::vector<std::vector<ServerId>>(1)});
    ASSERT_FALSE(granted);
    EXPECT_EQ(waits_for_room(granted.error()), goal == 1) << granted.error().message();
  }
}

TEST(FreedByCompression, AGrowingSavingCountsAlthoughTheBacklogStays) {
  FreedSpace space;
  EXPECT_FALSE(space.reported({.freeing_bytes = kGiB}));
  EXPECT_FALSE(space.reported({.freeing_bytes = kGiB}));
  EXPECT_TRUE(space.reported({.freeing_bytes = kGiB, .saved_bytes = kMiB}));
  EXPECT_FALSE(space.reported({.freeing_bytes = kGiB, .saved_bytes = kMiB}));
}

TEST_F(FreedSpaceTest, ALateCommitCannotAddAChunkThatWasGivenUp) {
  const InodeId file = servers_.client.make("new");
  auto granted = servers_.client.mutate(GrantChunksOp{.goal = 3, .placements = std::vector<std::vector<ServerId>>(1)});
  ASSERT_TRUE(granted);
  const ChunkId chunk = granted->grants.front().chunk;
  for (uint32_t id = 1; id <= 3; ++id)
    servers_[id].hold(chunk, 1, id * 4096, id);  // the replicas differ
  report(0, 0);
  ASSERT_TRUE(refused(chunk).failed_with(ErrorCode::kNoSpace));
  CommitOp commit{.inode = file, .size_at_least = 4096, .mtime = {}, .chunks = {}};
  commit.chunks.push_back({.index = 0, .chunk = chunk, .version = 1, .allocated_bytes = 4096, .length = 4096});
  EXPECT_TRUE(servers_.client.mutate(std::move(commit)).failed_with(ErrorCode::kOldVersion));
}

}  // namespace
}  // namespace cairn
