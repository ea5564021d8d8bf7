// Which chunkservers may stop without making files unavailable.
#include <gtest/gtest.h>

#include "master/chunks/chunk_room.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class CheckStopTest : public ::testing::Test {
 protected:
  // Adds up the answers for each of the servers.
  CheckStopReply check(const std::vector<uint64_t>& ids) {
    CheckStopRequest request;
    for (uint64_t id : ids)
      request.servers.push_back(ServerId{id});
    CheckStopReply sum;
    for (ServerId server : request.servers) {
      request.server = server;
      Result<CheckStopReply> reply = servers_.client.ask(request);
      CHECK(reply);
      EXPECT_TRUE(reply->last);
      reply->chunks += sum.chunks;
      reply->unreadable += sum.unreadable;
      reply->unwritable += sum.unwritable;
      sum = std::move(*reply);
    }
    return sum;
  }
  SimServers servers_{4, {.chunks = {.repair_delay_ms = 600'000}}};
};

TEST_F(CheckStopTest, AServerThatReturnsBetweenTwoPagesHidesNoChunk) {
  const SimServers::File file = servers_.write("f", true, 2);
  const std::vector<ServerId> both{ServerId{file.servers[0]}, ServerId{file.servers[1]}};
  const auto unreadable_on = [&](ServerId server) {
    return servers_.client.ask(CheckStopRequest{.servers = both, .server = server}).value().unreadable;
  };
  servers_[file.servers[0]].kill();
  servers_.run_for(5s);
  const uint64_t in_first_page = unreadable_on(both[0]);
  servers_[file.servers[0]].start(servers_.master);
  servers_.run_for(2s);
  EXPECT_EQ(in_first_page + unreadable_on(both[1]), 1u);
}

TEST_F(CheckStopTest, OneOfThreeCopiesMayGoAndNoneAfterIt) {
  const SimServers::File file = servers_.write("f");
  const CheckStopReply one = check({file.servers[0]});
  EXPECT_EQ(one.chunks, 1u);
  EXPECT_EQ(one.unreadable + one.unwritable, 0u);
  EXPECT_GE(one.takers_left, one.takers_needed);
  EXPECT_EQ(check({file.servers[0], file.servers[1]}).unwritable, 1u) << "two servers are too many";
  EXPECT_EQ(check(file.servers).unreadable, 1u);
  EXPECT_EQ(check(file.servers).chunks, 1u) << "each chunk must count once";

  servers_[file.servers[0]].kill();
  servers_.run_for(5s);
  const CheckStopReply next = check({file.servers[1]});
  EXPECT_EQ(next.unwritable, 1u);
  EXPECT_EQ(next.inodes, std::vector{file.inode});
  EXPECT_EQ(next.missing, std::vector{ServerId{file.servers[0]}});
  EXPECT_EQ(check({file.servers[0]}).chunks, 0u) << "it is already down";
}

// Found by simulation seed 7511707 with --survival --operator.
TEST_F(CheckStopTest, AnOpenChunkMustNotBeLeftToARebootedServer) {
  const SimServers::File file = servers_.write("f", false, 2);
  EXPECT_EQ(check({file.servers[0]}).unwritable, 0u);
  testing::SimServer& other = servers_[file.servers[1]];
  other.kill();
  other.boot = "second";
  other.start(servers_.master);
  servers_.run_for(3s);
  const CheckStopReply reply = check({file.servers[0]});
  EXPECT_EQ(reply.unwritable, 1u);
  EXPECT_EQ(reply.unreadable, 0u);
  EXPECT_EQ(check({file.servers[1]}).unwritable, 0u);
}

TEST_F(CheckStopTest, AFileThatNoLongerHasTheChunkIsNotNamed) {
  const SimServers::File file = servers_.write("f", true, 1);
  const InodeId copy = servers_.client.make("copy");
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = copy, .goal = 1}));
  ASSERT_TRUE(servers_.client.mutate(CloneRangeOp{.source = file.inode, .target = copy, .length = kMiB}));
  EXPECT_EQ(check(file.servers).inodes, std::vector{file.inode});
  ASSERT_TRUE(servers_.client.mutate(UnlinkOp{.parent = kRootInode, .name = "f"}));
  servers_.run_for(2s);
  const CheckStopReply reply = check(file.servers);
  EXPECT_TRUE(reply.inodes.empty());
  EXPECT_EQ(reply.unnamed, 1u);

  servers_[file.servers[0]].kill();
  servers_.run_for(20s);
  EXPECT_EQ(servers_.client.ask(RemoveServerRequest{.server = ServerId{file.servers[0]}}).error().context,
            "1 chunks have no other reachable copy (1 only in snapshots or clones)");
}

TEST_F(CheckStopTest, ACopyOnAServerThatWasJustRemovedDoesNotCount) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[0]].kill();
  servers_.run_for(20s);
  ASSERT_TRUE(servers_.client.ask(RemoveServerRequest{.server = ServerId{file.servers[0]}}));
  EXPECT_EQ(check({file.servers[1], file.servers[2]}).unreadable, 1U);
}

TEST_F(CheckStopTest, OnlyCopiesKeepTheirServerRunning) {
  const SimServers::File file = servers_.write("f", true, 1);
  EXPECT_EQ(check({file.servers[0]}).unreadable, 1u);
}

TEST_F(CheckStopTest, AnOnlyCopyThatIsArrivingKeepsItsTargetRunning) {
  const SimServers::File file = servers_.write("f", true, 1);
  std::vector<uint64_t> others;
  for (uint64_t id = 1; id <= 4; ++id) {
    servers_[id].copy_delay = 8s;
    if (id != file.servers[0]) others.push_back(id);
  }
  ASSERT_TRUE(
      servers_.client.ask(CareForServerRequest{.server = ServerId{file.servers[0]}, .care = ServerCare::kDrain}));
  servers_.run_for(4s);
  ASSERT_EQ(servers_.record(file.chunk).replicas.size(), 1U);
  ASSERT_EQ(servers_.record(file.chunk).replicas.front().server, ServerId{file.servers[0]});
  EXPECT_EQ(check(others).unreadable, 1U);
  EXPECT_EQ(check({1, 2, 3, 4}).unreadable, 1U) << "the chunk must count once";
}

TEST_F(CheckStopTest, AnOnlyCopyDoesNotMoveToServersThatMayStop) {
  const SimServers::File file = servers_.write("f", true, 1);
  const ServerId source{file.servers[0]};
  std::vector<uint64_t> others{1, 2, 3, 4};
  std::erase(others, source.value);
  ASSERT_EQ(check(others).unreadable, 0U);
  ASSERT_TRUE(servers_.client.ask(CareForServerRequest{.server = source, .care = ServerCare::kDrain}));
  servers_.run_for(AllowedStops::kHeld - 1s);
  EXPECT_TRUE(servers_.record(file.chunk).replica_on(source));
  servers_.run_for(2min);
  EXPECT_FALSE(servers_.record(file.chunk).replica_on(source));
}

// The target has more than a page of chunks. One arriving chunk belongs to the first page, and one to the last.
TEST_F(CheckStopTest, ArrivingCopiesCountOnceAcrossPages) {
  const uint64_t source = servers_.write("first", true, 1).servers[0];
  for (uint32_t granted = 0; granted < kListedAtOnce; granted += 64)
    ASSERT_TRUE(servers_.client.mutate(GrantChunksOp{.goal = 4, .placements = std::vector<std::vector<ServerId>>(64)}));
  for (int i = 0; servers_.write("last" + std::to_string(i), true, 1).servers[0] != source; ++i) {
  }
  std::vector<uint64_t> others;
  for (uint64_t id = 1; id <= 4; ++id) {
    servers_[id].copy_delay = 8s;
    if (id != source) others.push_back(id);
  }
  const uint64_t before = check(others).unreadable;
  servers_.run_for(AllowedStops::kHeld);
  ASSERT_TRUE(servers_.client.ask(CareForServerRequest{.server = ServerId{source}, .care = ServerCare::kDrain}));
  servers_.run_for(4s);
  EXPECT_EQ(check(others).unreadable, before + 2);
}

TEST_F(CheckStopTest, ADamagedCopyIsNeededIfNoneIsIntact) {
  const SimServers::File file = servers_.write("f", true, 1);
  ASSERT_TRUE(servers_.client.ask(ReportBadReplicaRequest{.chunk = file.chunk,
                                                          .version = servers_.record(file.chunk).version,
                                                          .server = ServerId{file.servers[0]},
                                                          .error = std::to_underlying(ErrorCode::kCorrupt)}));
  servers_.run_for(100ms);
  ASSERT_EQ(servers_.record(file.chunk).replicas.front().state, ReplicaState::kBad);
  EXPECT_EQ(check(file.servers).unreadable, 1U);
}

TEST_F(CheckStopTest, AMaintenanceThatStopsWritersWarnsAndAllowsNoStop) {
  for (uint64_t id = 1; id <= 3; ++id) {
    const CareForServerRequest request{.server = ServerId{id}, .care = ServerCare::kMaintenance, .for_ms = 600'000};
    EXPECT_EQ(servers_.client.ask(request).value().warning.contains("cannot be written"), id == 3);
    const CheckStopReply reply = check({id});
    EXPECT_EQ(reply.takers_left < reply.takers_needed, id == 3);
  }
}

// The chunk is open, so it keeps its copies for now.
TEST_F(CheckStopTest, SurplusCopiesDoNotCount) {
  const SimServers::File file = servers_.write("f", false);
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file.inode, .goal = 2}));
  servers_.run_for(2s);
  const CheckStopReply spare = check({file.servers[0]});
  EXPECT_EQ(spare.unreadable + spare.unwritable, 0u);
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file.inode, .goal = 1}));
  servers_.run_for(2s);
  EXPECT_EQ(check({file.servers[0]}).unreadable, 1u);
}

TEST_F(CheckStopTest, AGoalWithoutASpareCopyLetsOneServerStop) {
  const SimServers::File file = servers_.write("f", true, 2);
  EXPECT_EQ(check({file.servers[0]}).unwritable, 0u) << "writers can use another server";
  std::vector<uint64_t> others;
  for (uint64_t id = 1; id <= 4; ++id) {
    if (id != file.servers[1]) others.push_back(id);
  }
  EXPECT_EQ(check(others).unwritable, 1u) << "no other server is left";
}

TEST_F(CheckStopTest, NewFilesNeedServersToo) {
  const CheckStopReply reply = check({1, 2, 3});
  EXPECT_LT(reply.takers_left, reply.takers_needed);
  EXPECT_TRUE(servers_.client.ask(CheckStopRequest{.servers = {ServerId{9}}, .server = ServerId{9}})
                  .failed_with(ErrorCode::kNotFound));
}

TEST_F(CheckStopTest, AServerThatHasJustEndedDoesNotCount) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[0]].kill();
  const CheckStopReply reply = check({file.servers[1]});
  EXPECT_EQ(reply.unwritable, 1U);
  EXPECT_EQ(reply.unconfirmed, std::vector{ServerId{file.servers[0]}});
}

TEST_F(CheckStopTest, HeartbeatsDoNotReplaceASoundAnswer) {
  const SimServers::File file = servers_.write("f");
  testing::SimServer& other = servers_[file.servers[0]];
  other.stat_delay = 1min;
  EXPECT_EQ(check({file.servers[1]}).unwritable, 1U) << "it hangs";
  other.stat_delay = {};
  other.doubtful = true;
  EXPECT_EQ(check({file.servers[1]}).unwritable, 1U) << "it is stopping, or has lost a disk";
  other.doubtful = false;
  EXPECT_EQ(check({file.servers[1]}).unwritable, 0U);
}

TEST_F(CheckStopTest, AServerThatIsStillReportingKeepsItsOnlyCopiesAvailable) {
  const SimServers::File file = servers_.write("f", true, 1);
  const ServerId holder{file.servers[0]};
  servers_[holder.value].stat_delay = 5s;
  servers_[holder.value].chunks[file.chunk].version = 0;  // so that its comparison asks, and waits
  ASSERT_TRUE(servers_.client.ask(CheckServerRequest{.server = holder, .report_again = true}));
  servers_.run_for(2s);
  EXPECT_EQ(check({holder.value}).unreadable, 1U);
}

TEST_F(CheckStopTest, NewFilesNeedTheMinCopiesOfTheRoot) {
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = kRootInode, .goal = 3, .min_copies = 3}));
  EXPECT_EQ(check({1, 2}).takers_needed, 3U);
}

TEST_F(CheckStopTest, FilesWithoutChunksNeedTheirMinCopies) {
  const InodeId file = servers_.client.make("f");
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file, .goal = 3, .min_copies = 3}));
  EXPECT_TRUE(check({1}).inodes.empty());
  const CheckStopReply reply = check({1, 2});
  EXPECT_EQ(reply.takers_needed, 3U);
  EXPECT_EQ(reply.inodes, std::vector{file});
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file, .min_copies = 2}));
  EXPECT_EQ(check({1, 2}).takers_needed, 2U);
}

TEST_F(CheckStopTest, TwoOperatorsCanPrepareOneServerAtTheSameTime) {
  const ServerId id{1};
  const auto drain = servers_.client.begin(CareForServerRequest{.server = id, .care = ServerCare::kDrain});
  const CareForServerRequest maintenance{.server = id, .care = ServerCare::kMaintenance, .for_ms = 600'000};
  ASSERT_TRUE(servers_.client.ask(maintenance));
  ASSERT_TRUE(servers_.master.done(drain, 5s));
  const ServerStatus server = servers_.client.ask(StatusRequest{}).value().servers.front();
  EXPECT_TRUE(server.draining);
  EXPECT_GT(server.maintenance_ms, 0U);
}

}  // namespace
}  // namespace cairn
