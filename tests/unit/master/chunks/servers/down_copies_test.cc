// Chunks whose copies are on chunkservers that are down, while the records still contain them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/proto/warnings.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class DownCopiesTest : public ::testing::Test {
 protected:
  ChunkHealth reachable() {
    Result<StatusReply> status = servers_.client.ask(StatusRequest{});
    CHECK(status);
    EXPECT_EQ(status->health.healthy, status->health.total) << "the records must still contain all copies";
    EXPECT_FALSE(status->reachable.counting);
    return status->reachable;
  }
  SimServers servers_{5, {.chunks = {.repair_delay_ms = 600'000}}};
};

TEST_F(DownCopiesTest, AreCountedWhileTheirServersAreWaitedFor) {
  const SimServers::File one = servers_.write("one");
  const SimServers::File alone = servers_.write("alone", true, 1);
  EXPECT_EQ(reachable().healthy, 2u);

  const std::vector<uint64_t>& three = one.servers;
  servers_[three[0]].kill();
  servers_.run_for(5s);
  const uint64_t lost = alone.servers[0] == three[0];
  EXPECT_EQ(reachable().under_goal, 1u);
  EXPECT_EQ(reachable().lost, lost);

  servers_[three[1]].kill();
  servers_.run_for(5s);
  EXPECT_EQ(reachable().at_risk, 1u);
  EXPECT_EQ(reachable().under_goal, 0u);

  servers_[three[0]].start(servers_.master);
  servers_.run_for(5s);
  EXPECT_EQ(reachable().under_goal, 1u) << "only one of the servers is still down";
  servers_[three[1]].start(servers_.master);
  servers_.run_for(5s);
  EXPECT_EQ(reachable().healthy, 2u);
}

TEST_F(DownCopiesTest, TheWarningHasTheSameNumberAsTheStatus) {
  servers_.write("more copies than servers", true, 6);
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[0]].kill();
  servers_.run_for(5s);
  Result<StatusReply> status = servers_.client.ask(StatusRequest{});
  ASSERT_TRUE(status);
  EXPECT_EQ(status->health.under_goal, 1u);
  EXPECT_EQ(status->reachable.under_goal, 2u);
  EXPECT_THAT(sentences_of(status->coded_warnings),
              ::testing::Contains(::testing::StartsWith("2 chunks have fewer copies than their goal")));
}

TEST(ReplacedServer, IsNotReadyBeforeItHasTheCopies) {
  SimServers servers(3, {.chunks = {.repair_delay_ms = 90'000}});
  const SimServers::File file = servers.write("f");
  servers[1].kill();
  servers[1].replace_disk(9);
  servers[1].catching_up = true;
  servers[1].start(servers.master);
  for (int second = 0; second < 80; ++second) {
    servers.run_for(1s);
    ASSERT_TRUE(servers[1].catching_up) << second;
  }
  EXPECT_FALSE(servers[2].catching_up);
  servers.run_for(120s);
  EXPECT_TRUE(servers[1].chunks.contains(file.chunk));
  EXPECT_FALSE(servers[1].catching_up);
}

TEST_F(DownCopiesTest, AreCountedByAMasterThatBeginsToLead) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[0]].kill();
  servers_.run_for(5s);
  servers_.master.restart();
  servers_.run_for(8s);
  EXPECT_EQ(reachable().under_goal, 1u);
}

}  // namespace
}  // namespace cairn
