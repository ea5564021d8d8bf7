// The leader compares the chunks of servers with its records, page by page.
#include <gtest/gtest.h>
#include <vector>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimClient;
using testing::SimMaster;
using testing::SimServers;

// Four servers with at least twelve files. Server 1 lists two chunks per page.
class Comparison : public ::testing::Test {
 protected:
  explicit Comparison(uint64_t audit_period_ms = 0) : servers_(4, {.chunks = {.audit_period_ms = audit_period_ms}}) {
    for (int i = 0; i < 12 || here_.size() < 5 || elsewhere_.empty(); ++i) {
      const SimServers::File file = servers_.write("f" + std::to_string(i));
      (std::ranges::count(file.servers, 1) > 0 ? here_ : elsewhere_).push_back(file.chunk);
    }
    servers_[1].page_chunks = 2;
    servers_[1].space.chunks = here_.size();
    servers_.run_for(2s);
  }
  // Server 1 loses its last chunk, and gets one that belongs elsewhere.
  void disturb() {
    ASSERT_FALSE(here_.size() < 5 || elsewhere_.empty());
    servers_[1].chunks.erase(here_.back());
    servers_[1].hold(elsewhere_.front(), 1, kMiB);
  }
  void expect_put_right() {
    servers_.run_for(150s);
    EXPECT_EQ(servers_.count("copy " + to_string(here_.back()) + " "), 1U);
    EXPECT_EQ(servers_.count("copy"), 1U);
    EXPECT_FALSE(servers_[1].chunks.contains(elsewhere_.front()));
    for (const ChunkId chunk : here_)
      EXPECT_TRUE(chunk == here_.back() || servers_[1].chunks.contains(chunk));
  }

  SimServers servers_;
  std::vector<ChunkId> here_, elsewhere_;
};

TEST_F(Comparison, FindsWhatAServerWithoutAProofLacksAndHasTooMuch) {
  servers_[1].kill();
  disturb();
  servers_[1].start(servers_.master);
  expect_put_right();
}

TEST_F(Comparison, IsLeftOutForServersWithAProof) {
  servers_.master.restart();
  servers_.run_for(60s);
  EXPECT_TRUE(servers_.master.server()->log().leading());
  EXPECT_EQ(servers_[1].listed + servers_[2].listed, 0U);
}

TEST_F(Comparison, IsRepeatedByTheNextLeaderIfItHadNotEnded) {
  servers_[1].kill();
  disturb();
  servers_[1].stat_delay = 5s;
  servers_[1].start(servers_.master);
  servers_.run_for(3s);  // two heartbeats
  servers_[1].stat_delay = {};
  servers_.master.restart();
  expect_put_right();
}

TEST_F(Comparison, FollowsARequestOfFsckAlthoughTheServerHasAProof) {
  disturb();
  ASSERT_TRUE(servers_.client.ask(CheckServerRequest{.server = ServerId{1}, .report_again = true}));
  expect_put_right();
}

TEST_F(Comparison, ACloneWithTheAddressOfItsOriginalIsRefused) {
  RegisterServerRequest clone{.server = ServerId{1}, .address = "server-1:9500", .incarnation = 2, .boot_id = "clone"};
  EXPECT_TRUE(servers_.client.ask(clone).failed_with(ErrorCode::kBusy));
  servers_[1].stat_incarnation = 2;
  EXPECT_TRUE(servers_.client.ask(clone)) << "as after a quick reboot";
}

TEST_F(Comparison, AHeartbeatFromAnotherAddressDoesNotCount) {
  HeartbeatRequest beat{.server = ServerId{1}, .incarnation = 1, .address = "clone:9500"};
  EXPECT_TRUE(servers_.client.ask(beat).value().register_again);
  beat.address = "server-1:9500";
  EXPECT_FALSE(servers_.client.ask(beat).value().register_again);
}

TEST_F(Comparison, AServerThatCannotReachAnotherOneStaysUp) {
  for (uint64_t id = 1; id <= 4; ++id) {
    servers_[id].refuses = ErrorCode::kUnavailable;
    ASSERT_FALSE(servers_.client.ask(CareForServerRequest{.server = ServerId{id}, .folder = "/data"}));
  }
  EXPECT_EQ(servers_.write("new").servers.size(), 3U);
}

class AuditTest : public Comparison {
 protected:
  AuditTest() : Comparison(60'000) {}
};

TEST_F(AuditTest, FindsWhatChangesUnderARunningServer) {
  disturb();
  expect_put_right();
}

TEST_F(AuditTest, ReadsEachReplicaOncePerPeriod) {
  servers_[1].listed = 0;
  servers_.run_for(600s);
  EXPECT_GE(servers_[1].listed, 6 * here_.size());
  EXPECT_LE(servers_[1].listed, 11 * here_.size());
}

TEST(ComparisonOfNewestChunks, KeepsAServerOfOtherMastersOut) {
  SimServers servers(0);
  servers.add().hold(ChunkId{7}, 1, kMiB);
  servers.run_for(200s);
  EXPECT_EQ(servers.count("delete"), 0U);
  GrantChunksOp grant{.goal = 1, .min_copies = 1, .placements = std::vector<std::vector<ServerId>>(1)};
  EXPECT_FALSE(servers.client.mutate(grant));
}

// Masters that started with empty records must neither delete the files of an earlier cluster, nor mix them with new
// ones.
TEST(Reports, AServerWithChunksThatWereNeverCreatedIsRefusedUntilItIsReplaced) {
  SimMaster master(1, {});
  SimClient anna(master, "anna", "");
  const auto refusals = [&anna] {
    return std::ranges::count(anna.ask(StatusRequest{}).value().coded_warnings, "chunkserver_refused", &Warning::code);
  };
  testing::SimServer server(master, 5);
  server.hold(ChunkId{1}, 1, 100);
  server.hold(ChunkId{7}, 1, 100);
  master.simulator().run_for(3s);
  EXPECT_EQ(refusals(), 1);
  EXPECT_EQ(master.server()->machine().counters().garbage, 0u);
  EXPECT_EQ(master.server()->machine().counters().next_chunk, 1u);
  GrantChunksOp grant{.goal = 1, .min_copies = 1, .placements = std::vector<std::vector<ServerId>>(1)};
  EXPECT_FALSE(anna.mutate(grant)) << "a refused server must not get chunks";
  server.kill();
  server.replace_disk(6);
  server.start(master);
  master.simulator().run_for(3s);
  EXPECT_EQ(refusals(), 0);
}

}  // namespace
}  // namespace cairn
