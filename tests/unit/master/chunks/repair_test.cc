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
  servers.run_for(120s);
  const std::vector<std::string> later = servers[spare].take_orders();
  EXPECT_EQ(std::ranges::count(later, damaged), 0) << damaged;
  EXPECT_EQ(servers[file.servers[1]].count("copy") + servers[file.servers[2]].count("copy"), 1u)
      << "the damaged copy is replaced";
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
