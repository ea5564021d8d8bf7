// Chunks with too few copies are repaired after a delay.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServer;
using testing::SimServers;

TEST(RepairTest, AServerThatStartsAgainIsWaitedFor) {
  SimServers servers(4, {.chunks = {.repair_delay_ms = 60'000}});
  const SimServers::File file = servers.write("f");
  servers[file.servers[0]].kill();
  servers.run_for(50s);
  EXPECT_EQ(servers.count("copy"), 0u);
  servers[file.servers[0]].start(servers.master);
  servers.run_for(60s);
  EXPECT_EQ(servers.count("copy"), 0u) << "no copy is missing";
}

TEST(RepairTest, ALastCopyIsNotTheLastForLong) {
  SimServers servers(5, {.chunks = {.repair_delay_ms = 600'000}});
  const SimServers::File file = servers.write("f");
  servers[file.servers[0]].kill();
  servers[file.servers[1]].kill();
  servers.run_for(25s);
  EXPECT_EQ(servers.count("copy " + to_string(file.chunk) + " from server-" + std::to_string(file.servers[2])), 1u)
      << "one more copy is enough until the delay is over";
}

// Found by simulation seed 8100975 with --survival --operator.
TEST(RepairTest, AnIdleWritersChunkReturnsToItsMinimumFromOneCopy) {
  SimServers servers(5, {.default_min_copies = 3, .chunks = {.repair_delay_ms = 20'000}});
  const SimServers::File file = servers.write("f", false);
  ASSERT_EQ(servers.record(file.chunk).min_copies, 3);
  servers[file.servers[0]].kill();
  servers[file.servers[1]].kill();
  servers.run_for(25s);
  EXPECT_EQ(servers.count("copy"), 2u);
  EXPECT_EQ(servers.record(file.chunk).state, ChunkState::kOpen);
}

TEST(RepairTest, ACopyThatFailsIsTriedElsewhere) {
  SimServers servers(5, {.chunks = {.repair_delay_ms = 20'000}});
  const SimServers::File file = servers.write("f");
  uint64_t spare = 1;
  while (std::ranges::find(file.servers, spare) != file.servers.end())
    ++spare;
  servers[spare].refuses = ErrorCode::kNoSpace;
  servers[file.servers[0]].kill();
  servers.run_for(120s);
  EXPECT_EQ(servers.record(file.chunk).replica_on(ServerId{spare}), nullptr);
  EXPECT_EQ(servers.record(file.chunk).redundancy().copies(), 3u);
}

TEST(RepairTest, ASourceWithWrongChecksumsIsNotUsedAgain) {
  SimServers servers(4, {.chunks = {.repair_delay_ms = 20'000}});
  const SimServers::File file = servers.write("f");
  uint64_t spare = 1;
  while (std::ranges::find(file.servers, spare) != file.servers.end())
    ++spare;
  servers[spare].refuses = ErrorCode::kCorrupt;
  servers[file.servers[0]].kill();
  ASSERT_TRUE(servers.master.simulator().run_until([&] { return servers.count("copy") > 0; }, 60s));
  const std::string damaged = servers[spare].take_orders().back();
  servers[spare].refuses.reset();
  const auto replaced = [&] { return servers[file.servers[1]].count("copy") + servers[file.servers[2]].count("copy"); };
  ASSERT_TRUE(servers.master.simulator().run_until([&] { return replaced() > 0; }, 120s));
  const std::vector<std::string> meanwhile = servers[spare].take_orders();
  EXPECT_EQ(std::ranges::count(meanwhile, damaged), 0) << damaged;
  servers.run_for(120s);
  EXPECT_EQ(replaced(), 1u);
}

TEST(RepairTest, ACopyThatCannotBeMovedApartIsTriedAgainWithinMinutes) {
  SimServers servers(0);
  for (const char* rack : {"a", "a", "b"})
    servers.add(rack);
  servers.run_for(2s);
  const SimServers::File file = servers.write("f");
  SimServer& third_rack = servers.add("c");
  third_rack.refuses = ErrorCode::kOverload;
  servers.run_for(30s);
  EXPECT_GT(third_rack.take_orders().size(), 0u);
  third_rack.refuses.reset();
  servers.run_for(300s);
  EXPECT_NE(servers.record(file.chunk).replica_on(third_rack.id()), nullptr);
}

// Racks a and b have two servers each. Rack c has one, which the tests make unusable while they write a file.
class MisplacedCopy : public ::testing::Test {
 protected:
  MisplacedCopy() {
    for (const char* rack : {"a", "a", "b", "b", "c"})
      servers_.add(rack);
    servers_.run_for(10s);
  }
  SimServer& third_rack() { return servers_[5]; }
  void write(bool closed = true) {
    servers_.run_for(5s);
    file_ = servers_.write("f", closed);
    servers_.run_for(10s);
    ASSERT_FALSE(is_apart_after(0s));
  }
  bool is_apart_after(Duration time) {
    servers_.run_for(time);
    return servers_.record(file_.chunk).replica_on(third_rack().id()) != nullptr;
  }
  void care(ServerCare what, uint64_t for_ms = 0) {
    ASSERT_TRUE(servers_.client.ask(CareForServerRequest{.server = third_rack().id(), .care = what, .for_ms = for_ms}));
  }

  SimServers servers_{0, {.chunks = {.repair_list = 1}}};
  SimServers::File file_;
};

TEST_F(MisplacedCopy, MovesWhenAServerReturns) {
  third_rack().kill();
  write();
  third_rack().start(servers_.master);
  EXPECT_TRUE(is_apart_after(10s));
}

TEST_F(MisplacedCopy, MovesWhenAServerReturnsToANewLeader) {
  third_rack().kill();
  write();
  servers_.master.restart();
  servers_.run_for(20s);
  third_rack().start(servers_.master);
  EXPECT_TRUE(is_apart_after(10s));
}

// Only a pass over all chunks would find the one among so many.
TEST_F(MisplacedCopy, IsNotSearchedForBecauseServersRegisterWithANewLeader) {
  third_rack().kill();
  servers_.run_for(5s);
  for (int i = 0; i < 16; ++i)
    ASSERT_TRUE(servers_.client.mutate(GrantChunksOp{.goal = 3, .placements = std::vector<std::vector<ServerId>>(64)}));
  write();
  servers_.master.restart();
  servers_.run_for(4s);
  third_rack().start(servers_.master);
  EXPECT_FALSE(is_apart_after(10s));
}

TEST_F(MisplacedCopy, MovesWhenAFullServerGetsSpace) {
  third_rack().space.free_bytes = 0;
  write();
  third_rack().space.free_bytes = 100 * kGiB;
  EXPECT_TRUE(is_apart_after(10s));
}

TEST_F(MisplacedCopy, MovesWhenMaintenanceEnds) {
  care(ServerCare::kMaintenance, 20'000);
  write();
  EXPECT_TRUE(is_apart_after(15s));
}

TEST_F(MisplacedCopy, MovesWhenADrainIsCancelled) {
  care(ServerCare::kDrain);
  write();
  care(ServerCare::kUndrain);
  EXPECT_TRUE(is_apart_after(10s));
}

TEST_F(MisplacedCopy, MovesWhenItsChunkIsSealedAfterTheReturn) {
  third_rack().kill();
  write(/*closed=*/false);
  third_rack().start(servers_.master);
  servers_.run_for(5s);
  CommitOp commit{.inode = file_.inode};
  commit.chunks.push_back({.chunk = file_.chunk,
                           .version = servers_.record(file_.chunk).version,
                           .allocated_bytes = kMiB,
                           .length = kMiB,
                           .seal = true});
  ASSERT_TRUE(servers_.client.mutate(std::move(commit)));
  EXPECT_TRUE(is_apart_after(30s));
}

// The new leader reads eight pages of one chunk, and must conclude that it has to read all.
TEST(RepairTest, ANewLeaderFindsTheMisplacedCopiesThatItsPredecessorHasLeft) {
  SimServers servers(0, {.chunks = {.repair_list = 1}});
  for (const char* rack : {"a", "a", "b"})
    servers.add(rack);
  servers.run_for(2s);
  for (int i = 0; i < 30; ++i)
    servers.write("f" + std::to_string(i));
  SimServer& third_rack = servers.add("c");
  servers.run_for(500ms);
  ASSERT_LT(third_rack.chunks.size(), 30U);
  servers.master.restart();
  servers.run_for(300s);
  EXPECT_EQ(third_rack.chunks.size(), 30U);
}

}  // namespace
}  // namespace cairn
