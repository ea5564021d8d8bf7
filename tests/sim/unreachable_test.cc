// Chunkservers that send heartbeats, but cannot be called.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sim/coded_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class Unreachable : public CodedTest {
 protected:
  void start_with(size_t masters, size_t chunkservers) {
    SimClusterOptions options = quickly(chunkservers);
    options.masters = masters;
    options.master.chunks.repair_delay_ms = 40'000;
    start(options);
    make("f", 100);
    pass(2s);
  }
  ServerId id(size_t server) { return cluster().chunk_server(server)->server(); }
  bool has_copy(size_t server) { return chunk_of("f").chunk.replica_on(id(server)) != nullptr; }
  int survived() { return status().survival.value().losses.machines; }
  size_t leader() { return cluster().leading_master().value(); }
  uint64_t term() { return user().ask(MasterStatusRequest{}).value().term; }
  void shut_out(const SimNode* caller, Firewall rule = Firewall::kRejects) {
    for (size_t server = 0; server < cluster().servers(); ++server)
      cluster().server(server).set_firewall(rule, caller);
  }
};

TEST_F(Unreachable, AServerBehindAFirewallIsDownUntilItOpens) {
  for (const Firewall rule : {Firewall::kDrops, Firewall::kRejects}) {
    start_with(1, 3);
    cluster().server(0).set_firewall(rule);
    pass(30s);
    for (int look = 0; look < 30; ++look, pass(700ms))
      ASSERT_EQ(survived(), 1);
    EXPECT_THAT(warnings(), HasSubstr(cluster().server(0).name() + ":9410 sends heartbeats, but"));
    EXPECT_TRUE(user().ask(RemoveServerRequest{.server = id(0)}).failed_with(ErrorCode::kBusy));
    EXPECT_EQ(user().ask(CheckStopRequest{.servers = {id(1)}, .server = id(1)}).value().unwritable, 1U);
    EXPECT_TRUE(has_copy(0));
    cluster().server(0).set_firewall(Firewall::kOpen);
    pass(6s);
    EXPECT_EQ(survived(), 2);
    EXPECT_EQ(warnings(), "");
  }
}

TEST_F(Unreachable, RepairWaitsForItsDelayAndARestartDoesNotExtendIt) {
  start_with(1, 4);
  const size_t hidden = holder("f", 0);
  const size_t spare = 6 - hidden - holder("f", 1) - holder("f", 2);
  cluster().server(hidden).set_firewall(Firewall::kRejects);
  pass(35s);
  EXPECT_FALSE(has_copy(spare));
  kill(hidden);
  revive(hidden);
  pass(25s);
  EXPECT_TRUE(has_copy(spare));
  EXPECT_EQ(stored_on(hidden).size(), 1U);
}

TEST_F(Unreachable, ItsStopIsJudgedBecauseMountsMayReachIt) {
  start_with(1, 3);
  cluster().server(0).set_firewall(Firewall::kRejects, &cluster().master());
  kill(0);  // ends the leader's connection
  revive(0);
  pass(30s);
  EXPECT_GT(user().ask(CheckStopRequest{.servers = {id(0)}, .server = id(0)}).value().chunks, 0U);
}

TEST_F(Unreachable, MaintenanceCoversIt) {
  start_with(1, 4);
  const size_t hidden = holder("f", 0);
  const size_t spare = 6 - hidden - holder("f", 1) - holder("f", 2);
  ASSERT_TRUE(soon([&] { return chunk_of("f").chunk.state == ChunkState::kSealed; }));
  ASSERT_TRUE(
      user().ask(CareForServerRequest{.server = id(hidden), .care = ServerCare::kMaintenance, .for_ms = 600'000}));
  cluster().server(hidden).set_firewall(Firewall::kRejects);
  pass(70s);
  EXPECT_EQ(survived(), 1);
  EXPECT_EQ(warnings(), "");
  EXPECT_FALSE(has_copy(spare));
}

TEST_F(Unreachable, ASingleMasterThatReachesFewServersRepairsNothing) {
  start_with(1, 6);
  size_t spare = 0;
  while (has_copy(spare))
    ++spare;
  shut_out(&cluster().master());
  for (const size_t server : {holder("f", 0), spare})
    cluster().server(server).set_firewall(Firewall::kOpen, &cluster().master());
  const size_t lost = holder("f", 1);
  kill(lost);
  pass(70s);
  EXPECT_THAT(warnings(), HasSubstr("cannot call most chunkservers"));
  expect_intact();
  revive(lost);
  shut_out(&cluster().master(), Firewall::kOpen);
  pass(10s);
  EXPECT_EQ(warnings(), "");
  EXPECT_TRUE(has_copy(lost));
  EXPECT_TRUE(stored_on(spare).empty());
}

TEST_F(Unreachable, ALeaderThatIsCutOffPromisesNothingButPlacesNewChunks) {
  start_with(1, 3);
  shut_out(&cluster().master());
  pass(30s);
  EXPECT_FALSE(status().survival.value().known);
  EXPECT_EQ(user().ask(CheckStopRequest{.servers = {id(1)}, .server = id(1)}).value().unreadable, 1U);
  cluster().mount_node(0).crash(Crash::kProcess);  // drops its unused grants
  cluster().start_mount(0);
  ASSERT_TRUE(cluster().wait_for_mount(0));
  make("g", 100);
  expect_intact();
}

TEST_F(Unreachable, ALeaderThatIsCutOffPrefersTheServersThatItReaches) {
  start_with(1, 7);
  for (size_t server = 3; server < 7; ++server)
    cluster().server(server).set_firewall(Firewall::kRejects, &cluster().master());
  pass(30s);
  cluster().mount_node(0).crash(Crash::kProcess);  // drops its unused grants
  cluster().start_mount(0);
  ASSERT_TRUE(cluster().wait_for_mount(0));
  make("g", 100);
  for (size_t server = 0; server < 3; ++server)
    EXPECT_NE(chunk_of("g").chunk.replica_on(id(server)), nullptr);
}

TEST_F(Unreachable, TheMasterThatReachesTheServersGetsToLead) {
  for (const size_t offset : {1, 2}) {
    start_with(3, 3);
    const size_t able = (leader() + offset) % 3;
    shut_out(&cluster().master((able + 1) % 3));
    shut_out(&cluster().master((able + 2) % 3));
    pass(35s);
    EXPECT_EQ(leader(), able);
    EXPECT_EQ(warnings(), "");
  }
}

TEST_F(Unreachable, AFormerLeaderPromisesNothingBecauseOfItsOldConnections) {
  start_with(3, 3);
  const uint64_t first = term();
  shut_out(nullptr, Firewall::kDrops);
  for (int look = 0; look < 300 && term() < first + 3; ++look)
    pass(500ms);
  ASSERT_EQ(term(), first + 3);
  for (int look = 0; look < 20; ++look, pass(500ms))
    ASSERT_FALSE(status().survival.value().known);
}

TEST_F(Unreachable, EachMasterGetsOneTurnIfNoChunkserverIsHeard) {
  start_with(3, 3);
  const uint64_t first = term();
  for (size_t server = 0; server < 3; ++server)
    kill(server);
  pass(25s);
  EXPECT_EQ(term(), first);
  pass(3min);
  EXPECT_EQ(term(), first + 3);
  revive(0);
  pass(11min);
  EXPECT_EQ(term(), first + 3);
}

TEST_F(Unreachable, ElectionsPauseWhenEachMasterHasTried) {
  start_with(3, 3);
  const uint64_t first = term();
  shut_out(nullptr);
  pass(2min);
  EXPECT_EQ(term(), first + 3);
  EXPECT_THAT(warnings(), HasSubstr("cannot call most chunkservers"));
  const size_t able = (leader() + 1) % 3;
  shut_out(&cluster().master(able), Firewall::kOpen);
  pass(9min);
  EXPECT_EQ(leader(), able);
}

}  // namespace
}  // namespace cairn
