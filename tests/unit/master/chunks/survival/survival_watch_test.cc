// What a real leader says about survival while chunkservers and masters come and go.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class SurvivalWatchTest : public ::testing::Test {
 protected:
  StatusReply status(StatusRequest request = {}) { return servers_.client.ask(std::move(request)).value(); }
  Survival survival(StatusRequest request = {}) { return status(std::move(request)).survival.value_or(Survival()); }

  testing::SimServers servers_{3, {.chunks = {.repair_delay_ms = 600'000}}};
};

TEST_F(SurvivalWatchTest, ASilentServerLowersTheAnswerAtOnce) {
  servers_.write("f");
  EXPECT_EQ(survival().losses.machines, 2);
  EXPECT_EQ(survival({.without = {ServerId{1}}}).losses.machines, 1);
  servers_[1].kill();
  while (status().servers.front().alive)
    servers_.run_for(10ms);
  EXPECT_EQ(survival().losses.machines, 1);
  servers_.run_for(2s);
  EXPECT_EQ(survival().away_bytes, kMiB);
  EXPECT_THAT(survival().notes, ::testing::ElementsAre(::testing::HasSubstr("without chunkserver server-1:9500")));
}

TEST_F(SurvivalWatchTest, ChunksThatWereWrittenWithoutAServerDoNotLoseItTwice) {
  servers_.write("before");
  servers_[1].kill();
  servers_.run_for(5s);
  servers_.write("meanwhile");
  EXPECT_EQ(survival().losses.machines, 1);
  EXPECT_EQ(survival().lacking_bytes, kMiB);
  EXPECT_FALSE(survival().repairing);
}

TEST_F(SurvivalWatchTest, ACopyThatIsLostBesideASilentServerCountsAtOnce) {
  const testing::SimServers::File file = servers_.write("f");
  servers_[1].kill();
  servers_.run_for(5s);
  servers_[2].hangs = servers_[3].hangs = true;  // no repair
  const ReportBadReplicaRequest bad{
      .chunk = file.chunk, .version = 1, .server = ServerId{2}, .error = std::to_underlying(ErrorCode::kCorrupt)};
  ASSERT_TRUE(servers_.client.ask(bad));
  servers_.run_for(50ms);
  EXPECT_EQ(survival().losses.machines, 0);
}

TEST_F(SurvivalWatchTest, ADiskThatAHeartbeatReportsAsFailedCountsAtOnce) {
  servers_.write("f");
  servers_[1].stat_delay = 1h;  // the comparison cannot end
  servers_[1].chunks.clear();
  servers_[1].space.stores_failed = 1;
  servers_.run_for(1100ms);
  EXPECT_EQ(survival().losses.machines, 1);
}

// Servers 1 and 2 could share a machine. Found by `cairn_sim --survival`, seed 732516418.
TEST_F(SurvivalWatchTest, ARebootedServerCountsWhenTheOthersWereHeardAgain) {
  servers_.write("f");
  servers_[1].kill();
  servers_.run_for(5s);
  servers_[2].kill();
  servers_[1].boot = "second";
  servers_[1].space.chunks = 1;
  servers_[1].start(servers_.master);
  servers_.run_for(500ms);
  EXPECT_EQ(survival().losses.machines, 1);
  servers_[2].start(servers_.master);
  servers_.run_for(1s);
  EXPECT_EQ(survival().losses.machines, 2);
}

TEST_F(SurvivalWatchTest, ServersThatMoveIntoOneDomainAreCountedAgain) {
  servers_.write("f");
  EXPECT_TRUE(survival().known);
  for (const uint64_t id : {1, 2}) {
    servers_[id].kill();
    servers_[id].set_domain("rack");
    servers_[id].start(servers_.master);
  }
  servers_.run_for(10s);
  ASSERT_EQ(survival().losses.domains.size(), 1U);
  EXPECT_EQ(survival().losses.domains.front().count, 1);
}

TEST_F(SurvivalWatchTest, ANewLeaderSaysThatItDoesNotKnow) {
  servers_.write("f");
  servers_[1].kill();
  servers_.master.restart();
  EXPECT_FALSE(survival().known);
  servers_.run_for(5s);
  EXPECT_TRUE(survival().known);
  EXPECT_EQ(survival().losses.machines, 1);
}

}  // namespace
}  // namespace cairn
