// The status, maintenance, `ok-to-stop` and writers agree on whether new data can be written.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "master/placement/choose.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class WritableTest : public ::testing::Test {
 protected:
  // The free space on each disk of the server.
  void leave(uint64_t id, const std::vector<uint64_t>& disks) {
    SpaceReport& space = servers_[id].space;
    space.free_bytes = 0;
    space.disks.clear();
    for (const uint64_t free_bytes : disks) {
      space.free_bytes += free_bytes;
      space.disks.push_back({.total_bytes = kGiB, .free_bytes = free_bytes, .state = "ok"});
    }
    servers_.run_for(2s);
  }
  // Empty if the status has no such warning.
  std::string warning(std::string_view code) {
    const std::vector<Warning> all = servers_.client.ask(StatusRequest{}).value().coded_warnings;
    const auto found = std::ranges::find(all, code, &Warning::code);
    return found == all.end() ? "" : found->text;
  }
  std::string care(uint64_t id, ServerCare care, uint64_t for_ms = 600'000) {
    return servers_.client.ask(CareForServerRequest{.server = ServerId{id}, .care = care, .for_ms = for_ms})
        .value()
        .warning;
  }
  bool may_stop(uint64_t id) {
    const CheckStopRequest request{.servers = {ServerId{id}}, .server = ServerId{id}};
    const CheckStopReply reply = servers_.client.ask(request).value();
    return reply.takers_left >= reply.takers_needed;
  }
  // The copies of a new chunk; 0 if the writer is refused.
  size_t copies(uint8_t min_copies = 2) {
    const auto granted = servers_.client.mutate(
        GrantChunksOp{.min_copies = min_copies, .placements = std::vector<std::vector<ServerId>>(1)});
    return granted ? granted->grants.front().replicas.size() : 0;
  }

  SimServers servers_{3};
};

TEST_F(WritableTest, AllCountTheSameServersAsFull) {
  for (const std::vector<uint64_t>& disks : {std::vector<uint64_t>{0}, {30 * kMiB}, {30 * kMiB, 30 * kMiB}}) {
    SCOPED_TRACE(disks.front());
    leave(3, disks);
    EXPECT_EQ(copies(), 2U);
    EXPECT_NE(warning("chunkserver_full"), "");
    EXPECT_THAT(warning("no_space_for_goal"), ::testing::HasSubstr("goal 3: only 2 chunkservers"));
    EXPECT_NE(warning("no_spare_chunkserver"), "");
    EXPECT_EQ(warning("cannot_write"), "");
    EXPECT_TRUE(may_stop(3));
    EXPECT_FALSE(may_stop(1));
    EXPECT_NE(care(1, ServerCare::kMaintenance), "");
    EXPECT_THAT(warning("cannot_write"), ::testing::HasSubstr("1 chunkservers accept new chunks, 2 are needed"));
    care(1, ServerCare::kMaintenance, 0);
  }
}

// Otherwise each new file would make the masters purge the trash.
TEST_F(WritableTest, SpaceCountsAlthoughItIsSpreadOverDisks) {
  for (const uint64_t id : {1U, 2U, 3U})
    leave(id, std::vector<uint64_t>(12, 60 * kMiB));
  EXPECT_EQ(warning("cannot_write"), "");
  EXPECT_TRUE(may_stop(1));
  leave(3, {30 * kMiB});
  EXPECT_EQ(copies(), 2U) << "the last resort would also use the third server";
}

TEST_F(WritableTest, AHigherMinCopiesWarnsOnlyAfterARefusal) {
  leave(3, {30 * kMiB});
  EXPECT_EQ(copies(3), 3U);
  EXPECT_EQ(warning("cannot_write"), "");
}

TEST_F(WritableTest, AFullClusterWarnsButWritersUseItsLastSpace) {
  leave(2, {30 * kMiB});
  leave(3, {0});
  EXPECT_EQ(warning("cannot_write"), "NEW DATA CANNOT BE WRITTEN: 1 chunkservers have free space, 2 are needed");
  EXPECT_EQ(copies(), 2U);
  EXPECT_FALSE(may_stop(2));
  EXPECT_TRUE(may_stop(3));
  leave(2, {0});
  EXPECT_EQ(copies(), 0U);
  EXPECT_TRUE(may_stop(2)) << "it may need a new disk";
}

TEST_F(WritableTest, WritingAlsoStopsWithoutAFullDisk) {
  care(1, ServerCare::kDrain);
  EXPECT_EQ(warning("cannot_write"), "");
  servers_[2].space = {.stores_failed = 1};
  servers_.run_for(2s);
  EXPECT_NE(warning("cannot_write"), "");
  EXPECT_EQ(copies(), 0U);
}

TEST_F(WritableTest, AllUseTheMinCopiesOfTheRoot) {
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = kRootInode, .goal = 3, .min_copies = 3}));
  EXPECT_EQ(warning("no_spare_chunkserver"), "") << "such a cluster could never be healthy";
  EXPECT_FALSE(may_stop(1));
  EXPECT_NE(care(1, ServerCare::kMaintenance), "");
  EXPECT_NE(warning("cannot_write"), "");

  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = kRootInode, .min_copies = 1}));
  EXPECT_FALSE(may_stop(2)) << "a stop must also leave the default min_copies";
  EXPECT_EQ(care(2, ServerCare::kMaintenance), "");
  EXPECT_EQ(warning("cannot_write"), "");
  EXPECT_EQ(copies(1), 1U);
  EXPECT_EQ(copies(3), 0U);
  EXPECT_THAT(warning("cannot_write"), ::testing::HasSubstr("files with min_copies 3"));
}

TEST_F(WritableTest, AWriterOfAnExistingChunkRevealsItsMinCopies) {
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = kRootInode, .min_copies = 1}));
  const SimServers::File file = servers_.write("f");
  servers_[1].kill();
  servers_[2].kill();
  servers_.run_for(5s);
  EXPECT_EQ(warning("cannot_write"), "");
  ASSERT_FALSE(servers_.client.ask(OpenChunkRequest{.inode = file.inode}));
  EXPECT_THAT(warning("cannot_write"), ::testing::HasSubstr("files with min_copies 2"));
}

TEST_F(WritableTest, PromisedSpaceAloneRefusesNoWriterOfAnExistingChunk) {
  const SimServers::File file = servers_.write("f", /*closed=*/false, /*goal=*/2);
  const uint64_t third = 1 + 2 + 3 - file.servers[0] - file.servers[1];
  leave(third, {kChunkSizeBytes + kMiB});
  ASSERT_EQ(copies(), 3U);
  const auto replaced = servers_.client.ask(ReplicaFailedRequest{
      .chunk = file.chunk, .version = servers_.record(file.chunk).version, .failed = {ServerId{file.servers[0]}}});
  ASSERT_TRUE(replaced) << replaced.error().message();
  EXPECT_TRUE(servers_.record(file.chunk).is_on(ServerId{third}));
}

TEST_F(WritableTest, DfExpectsNoSpaceFromAServerInMaintenance) {
  servers_.add();
  leave(3, {0});
  leave(4, {0});
  care(2, ServerCare::kMaintenance);
  servers_.run_for(2s);
  servers_[1].space.total_bytes += kGiB;  // until the balancer has looked at this growth, it may free space
  servers_[1].space.free_bytes += kGiB;
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(servers_.client.ask(StatFsRequest{.inode = kRootInode}).value().free_bytes, 0U);
    servers_.run_for(10ms);
  }
}

// Copies in three domains use up the small server of "c" earlier, so more fits while "a" takes no chunks.
TEST(Df, TheSizeIsNeverBelowTheFreeSpace) {
  SimServers servers(0);
  for (const auto& [domain, gib] : {std::pair("a", 10U), {"b", 100}, {"c", 1000}, {"c", 1000}, {"c", 100}})
    servers.add(domain).space = {.total_bytes = gib * kGiB, .free_bytes = gib * kGiB, .stores = 1};
  servers.run_for(3s);
  ASSERT_TRUE(servers.client.mutate(SetGoalOp{.inode = kRootInode, .goal = 3, .min_copies = 3}));
  const CareForServerRequest maintenance{.server = ServerId{1}, .care = ServerCare::kMaintenance, .for_ms = 600'000};
  ASSERT_TRUE(servers.client.ask(maintenance));
  servers.run_for(5s);
  const StatFsReply space = servers.client.ask(StatFsRequest{.inode = kRootInode}).value();
  EXPECT_EQ(space.free_bytes, 2 * (100 * kGiB - kMarginBytes));
  EXPECT_EQ(space.total_bytes, space.free_bytes);
}

TEST_F(WritableTest, ADrainWarnsOfDataWithAHigherGoalThanTheDefault) {
  servers_.add();
  servers_.run_for(2s);
  EXPECT_EQ(care(1, ServerCare::kDrain), "");
  care(1, ServerCare::kUndrain);
  servers_.write("f", /*closed=*/true, /*goal=*/4);
  EXPECT_THAT(care(1, ServerCare::kDrain), ::testing::HasSubstr("files with goal 4 stay"));
}

}  // namespace
}  // namespace cairn
