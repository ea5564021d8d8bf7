// Commands of administrators for chunkservers: draining and maintenance.
#include <gtest/gtest.h>

#include "common/proto/warnings.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class ServerCareTest : public ::testing::Test {
 protected:
  Result<CareForServerReply> care(SimServers& servers, uint64_t id, ServerCare care, uint64_t for_ms = 0) {
    return servers.client.ask(
        CareForServerRequest{.server = ServerId{id}, .care = care, .for_ms = for_ms, .folder = {}});
  }
  static bool warns_of(SimServers& servers, std::string_view words) {
    const std::vector<std::string> warnings = sentences_of(servers.client.ask(StatusRequest{}).value().coded_warnings);
    return std::ranges::any_of(warnings, [words](const std::string& one) { return one.contains(words); });
  }
};

TEST_F(ServerCareTest, ADrainedServerIsEmptied) {
  SimServers servers(4);
  const SimServers::File file = servers.write("f");
  servers[file.servers[0]].space.chunks = 7;
  servers.run_for(2s);  // until the next heartbeat
  const Result<CareForServerReply> done = care(servers, file.servers[0], ServerCare::kDrain);
  ASSERT_TRUE(done) << done.error().message();
  EXPECT_EQ(done->warning, "");
  auto left = [&] {
    const Result<StatusReply> status = servers.client.ask(StatusRequest{});
    return std::ranges::find(status->servers, ServerId{file.servers[0]}, &ServerStatus::server)->chunks_left;
  };
  EXPECT_GT(left(), 0u) << "a script that waits for 0 would stop the server too early";
  servers.run_for(10s);
  EXPECT_EQ(left(), 0u);
  const ChunkRecord record = servers.record(file.chunk);
  EXPECT_EQ(record.replica_on(ServerId{file.servers[0]}), nullptr);
  EXPECT_EQ(record.redundancy().copies(), 3u);
}

TEST_F(ServerCareTest, AFileThatIsRemovedWhileItMovesLeavesNoCopy) {
  SimServers servers(4);
  const SimServers::File file = servers.write("f");
  auto& target = servers[1 + 2 + 3 + 4 - file.servers[0] - file.servers[1] - file.servers[2]];
  target.copy_delay = 5s;
  ASSERT_TRUE(care(servers, file.servers[0], ServerCare::kDrain));
  ASSERT_TRUE(servers.master.simulator().run_until([&] { return target.count("copy") == 1; }, 20s));
  ASSERT_TRUE(servers.client.mutate(UnlinkOp{.parent = kRootInode, .name = "f", .holders = {}}));
  ASSERT_TRUE(servers.master.simulator().run_until([&] { return target.chunks.contains(file.chunk); }, 20s));
  servers.run_for(90s);
  EXPECT_FALSE(target.chunks.contains(file.chunk));
}

TEST_F(ServerCareTest, WhatHindersIsSaidAtOnce) {
  SimServers servers(3);
  const Result<CareForServerReply> done = care(servers, 1, ServerCare::kDrain);
  ASSERT_TRUE(done) << done.error().message();
  EXPECT_NE(done->warning.find("only 2 other chunkservers accept chunks"), std::string::npos) << done->warning;
}

TEST_F(ServerCareTest, OneDirectoryIsTheServersOwnMatter) {
  SimServers servers(3);
  CareForServerRequest request{.server = ServerId{2}, .care = ServerCare::kDrain, .folder = "/disk2"};
  ASSERT_TRUE(servers.client.ask(request));
  EXPECT_EQ(servers[2].take_orders(), std::vector<std::string>{"empty /disk2"});
  request.care = ServerCare::kUndrain;
  ASSERT_TRUE(servers.client.ask(request));
  EXPECT_EQ(servers[2].take_orders(), std::vector<std::string>{"use /disk2"});
}

TEST_F(ServerCareTest, WhatIsAwayForMaintenanceIsNotReplaced) {
  SimServers servers(4, {.chunks = {.repair_delay_ms = 20'000}});
  const SimServers::File file = servers.write("f");
  ASSERT_TRUE(care(servers, file.servers[0], ServerCare::kMaintenance, 60'000));
  servers[file.servers[0]].kill();
  servers.run_for(50s);
  EXPECT_EQ(servers.count("copy"), 0u);
  servers.run_for(40s);
  EXPECT_EQ(servers.count("copy"), 1u) << "the maintenance time is over";
}

TEST_F(ServerCareTest, TheOnlyCopyOfAnOpenChunkLeaves) {
  SimServers servers(2);
  const SimServers::File file = servers.write("f", false, 1);
  ASSERT_TRUE(care(servers, file.servers[0], ServerCare::kDrain));
  servers.run_for(10s);
  const ChunkRecord record = servers.record(file.chunk);
  EXPECT_EQ(record.state, ChunkState::kOpen);
  EXPECT_FALSE(record.is_on(ServerId{file.servers[0]}));
  EXPECT_EQ(record.redundancy().copies(), 1U);
}

TEST_F(ServerCareTest, AServerIsNotEmptiedWhileAMountMayWriteToItAlone) {
  SimServers servers(2);
  const auto granted =
      servers.client.mutate(GrantChunksOp{.goal = 1, .placements = std::vector<std::vector<ServerId>>(1)});
  const ServerId id = granted.value().grants.front().replicas.front().server;
  ASSERT_TRUE(care(servers, id.value, ServerCare::kDrain));
  for (const auto& [time, left] : {std::pair(0s, 1U), std::pair(300s, 1U), std::pair(70s, 0U)}) {
    servers.run_for(time);
    EXPECT_EQ(servers.client.ask(StatusRequest{}).value().servers.at(id.value - 1).chunks_left, left);
    EXPECT_EQ(servers.client.ask(CheckStopRequest{.servers = {id}, .server = id}).value().unreadable, left);
  }
}

TEST_F(ServerCareTest, TheWarningCountsAllDrainsAndTheSpaceThatMovesLeaveFree) {
  SimServers servers(5);
  for (uint64_t id = 1; id <= 5; ++id)
    servers[id].space.free_bytes = 41 * kGiB;
  servers.run_for(2s);
  EXPECT_EQ(care(servers, 1, ServerCare::kDrain).value().warning, "");
  EXPECT_TRUE(care(servers, 2, ServerCare::kDrain).value().warning.contains("too little free space"));
}

TEST_F(ServerCareTest, AFullServerCannotTakeTheCopiesOfADrainedOne) {
  SimServers servers(4);
  servers[1].space.free_bytes = 99 * kGiB;
  servers[2].space.free_bytes = kGiB;
  servers.run_for(2s);
  EXPECT_TRUE(care(servers, 1, ServerCare::kDrain).value().warning.contains("too little free space"));
}

TEST_F(ServerCareTest, OneServerIsEnoughForWritingIfTheRootHasGoal1) {
  SimServers servers(2);
  ASSERT_TRUE(care(servers, 1, ServerCare::kDrain));
  EXPECT_TRUE(warns_of(servers, "CANNOT BE WRITTEN"));
  ASSERT_TRUE(servers.client.mutate(SetGoalOp{.inode = kRootInode, .goal = 1, .label = {}}));
  EXPECT_FALSE(warns_of(servers, "CANNOT BE WRITTEN"));
}

TEST_F(ServerCareTest, DrainingADiskWarnsIfTheOthersAreTooFull) {
  SimServers servers(1);
  for (const char* folder : {"/a", "/b"})
    servers[1].space.disks.push_back({.folder = folder, .total_bytes = 3 * kGiB, .free_bytes = kGiB, .state = "ok"});
  servers.run_for(2s);
  const CareForServerRequest request{.server = ServerId{1}, .care = ServerCare::kDrain, .folder = "/a"};
  EXPECT_TRUE(servers.client.ask(request).value().warning.contains("too little free space"));
}

TEST_F(ServerCareTest, TheWarningKnowsThatCompressedDataGrowsOnOtherDisks) {
  for (const bool compresses : {false, true}) {
    SimServers servers(4);
    for (uint64_t id = 1; id <= 4; ++id) {
      servers[id].space.free_bytes = 90 * kGiB;
      servers[id].space.disks.push_back({.folder = "/b", .free_bytes = kGiB, .state = "ok", .compresses = compresses});
    }
    servers[1].space.saved_bytes = 500 * kGiB;
    servers[1].space.disks.push_back({.folder = "/a", .state = "ok", .saved_bytes = 500 * kGiB});
    servers.run_for(2s);
    const CareForServerRequest request{.server = ServerId{1}, .care = ServerCare::kDrain, .folder = "/a"};
    EXPECT_EQ(servers.client.ask(request).value().warning.contains("too little free space"), !compresses);
    EXPECT_EQ(care(servers, 1, ServerCare::kDrain).value().warning.contains("too little free space"), !compresses);
  }
}

TEST_F(ServerCareTest, AWriterThatNeedsMoreCopiesThanTheRootCausesAWarning) {
  SimServers servers(3);
  ASSERT_TRUE(care(servers, 1, ServerCare::kMaintenance, 600'000));
  EXPECT_FALSE(warns_of(servers, "min_copies 3"));
  GrantChunksOp grant;
  grant.min_copies = 3;
  grant.placements.resize(1);
  ASSERT_FALSE(servers.client.mutate(grant));
  EXPECT_TRUE(warns_of(servers, "min_copies 3"));
  ASSERT_TRUE(care(servers, 1, ServerCare::kMaintenance, 0));
  EXPECT_FALSE(warns_of(servers, "min_copies 3"));
}

}  // namespace
}  // namespace cairn
