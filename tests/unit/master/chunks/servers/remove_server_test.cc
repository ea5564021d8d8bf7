// A chunkserver is removed from the records only if no data is lost, or with `force`.
#include <algorithm>
#include <gtest/gtest.h>

#include "common/proto/warnings.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

class RemoveServerTest : public ::testing::Test {
 protected:
  Result<RemoveServerReply> remove(uint64_t id, bool force = false) {
    return servers_.client.ask(RemoveServerRequest{.server = ServerId{id}, .force = force});
  }
  bool warns_of(std::string_view words) {
    const std::vector<std::string> warnings = sentences_of(servers_.client.ask(StatusRequest{}).value().coded_warnings);
    return std::ranges::any_of(warnings, [words](const std::string& one) { return one.contains(words); });
  }
  SimServers servers_{4};
};

TEST_F(RemoveServerTest, OneThatIsThereStays) {
  EXPECT_TRUE(remove(1).failed_with(ErrorCode::kBusy));
  EXPECT_TRUE(remove(9).failed_with(ErrorCode::kNotFound));
}

TEST_F(RemoveServerTest, WhatHasCopiesElsewhereIsNoHindrance) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[0]].kill();
  servers_.run_for(20s);
  const Result<RemoveServerReply> removed = remove(file.servers[0]);
  ASSERT_TRUE(removed) << removed.error().message();
  EXPECT_EQ(removed->chunks, 1u);
  EXPECT_EQ(removed->lost, 0u);
  servers_.run_for(5s);
  EXPECT_EQ(servers_.record(file.chunk).redundancy().copies(), 3u) << "the missing copy must be made immediately";
}

TEST_F(RemoveServerTest, TheStatusWarnsWhileRecordsStillNameIt) {
  const SimServers::File file = servers_.write("f");
  servers_[file.servers[0]].kill();
  servers_.run_for(20s);
  ASSERT_TRUE(remove(file.servers[0]));
  ASSERT_NE(servers_.record(file.chunk).replica_on(ServerId{file.servers[0]}), nullptr);
  EXPECT_TRUE(warns_of("removed chunkserver"));
  servers_.run_for(5s);
  EXPECT_FALSE(warns_of("removed chunkserver"));
}

TEST_F(RemoveServerTest, ChunksThatAreOnlyGrantedAreNoReplicas) {
  const auto granted =
      servers_.client.mutate(GrantChunksOp{.goal = 1, .placements = std::vector<std::vector<ServerId>>(1)});
  ASSERT_TRUE(granted);
  const uint64_t id = granted->grants.front().replicas.front().server.value;
  servers_[id].kill();
  servers_.run_for(20s);
  const Result<RemoveServerReply> removed = remove(id);
  ASSERT_TRUE(removed) << removed.error().message();
  EXPECT_EQ(removed->chunks, 0u);
  EXPECT_FALSE(warns_of("removed chunkserver"));
}

TEST_F(RemoveServerTest, TheOnlyCopyOfSomethingGoesOnlyByForce) {
  const SimServers::File file = servers_.write("f", true, 1);
  servers_[file.servers[0]].kill();
  servers_.run_for(20s);
  const Result<RemoveServerReply> refused = remove(file.servers[0]);
  ASSERT_TRUE(refused.failed_with(ErrorCode::kNotEmpty));
  EXPECT_NE(refused.error().message().find(to_string(file.inode)), std::string::npos) << refused.error().message();
  const Result<RemoveServerReply> removed = remove(file.servers[0], true);
  ASSERT_TRUE(removed) << removed.error().message();
  EXPECT_EQ(removed->lost_inodes, std::vector{file.inode});
}

TEST_F(RemoveServerTest, ACopyDoesNotCountWhileItsServerIsCompared) {
  const SimServers::File file = servers_.write("f", true, 2);
  servers_[file.servers[0]].kill();
  servers_[file.servers[1]].stat_delay = 5s;
  servers_[file.servers[1]].chunks.erase(file.chunk);
  servers_.run_for(14s);
  ASSERT_TRUE(servers_.client.ask(CheckServerRequest{.server = ServerId{file.servers[1]}, .report_again = true}));
  servers_.run_for(2s);
  const Result<RemoveServerReply> refused = remove(file.servers[0]);
  ASSERT_TRUE(refused.failed_with(ErrorCode::kBusy));
  EXPECT_TRUE(refused.error().message().contains("still reporting")) << refused.error().message();
}

TEST_F(RemoveServerTest, ADamagedLastCopyGoesOnlyByForce) {
  const SimServers::File file = servers_.write("f", true, 1);
  ReportBadReplicaRequest report{.chunk = file.chunk, .version = 1, .server = ServerId{file.servers[0]}};
  report.error = static_cast<uint16_t>(ErrorCode::kCorrupt);
  ASSERT_TRUE(servers_.client.ask(report));
  servers_.run_for(100ms);
  servers_[file.servers[0]].kill();
  servers_.run_for(20s);
  ASSERT_EQ(servers_.record(file.chunk).replicas.at(0).state, ReplicaState::kBad);
  EXPECT_TRUE(remove(file.servers[0]).failed_with(ErrorCode::kNotEmpty));
}

}  // namespace
}  // namespace cairn
