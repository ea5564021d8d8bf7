// A replica with the right version but too few writes is outdated. It is replaced, and is never a source.
#include <gtest/gtest.h>
#include <string>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

// Three servers with one chunk. Its writer reports no sequence numbers, like a mount of 0.4.0.
class Sequences : public ::testing::Test {
 protected:
  static constexpr uint64_t kLast = 7;

  explicit Sequences(uint64_t audit_period_ms = 0) : servers_(3, {.chunks = {.audit_period_ms = audit_period_ms}}) {}

  // Server 1 is outdated.
  void write(bool closed = true) {
    file_ = servers_.write("f", closed);
    for (uint64_t id = 2; id <= 3; ++id)
      held(id).sequence = held(id).synced_sequence = kLast;
  }
  void commit(bool seal) {
    const CommitOp::Chunk chunk{
        .chunk = file_.chunk, .version = 1, .allocated_bytes = kMiB, .length = kMiB, .seal = seal, .sequence = kLast};
    ASSERT_TRUE(servers_.client.mutate(CommitOp{.inode = file_.inode, .chunks = {chunk}}));
  }
  void restart(uint64_t id) {
    servers_[id].kill();
    servers_[id].start(servers_.master);
  }
  ReplicaStatus& held(uint64_t id) { return servers_[id].chunks[file_.chunk]; }
  ChunkRecord record() { return servers_.record(file_.chunk); }
  ChunkLocation location() {
    return servers_.client.ask(GetLayoutRequest{.inode = file_.inode, .count = 1}).value().chunks.at(0);
  }
  void expect_repaired() {
    EXPECT_EQ(servers_.count("copy " + to_string(file_.chunk) + " from server-1"), 0U);
    EXPECT_EQ(held(1).sequence, kLast);
    EXPECT_EQ(record().redundancy().copies(), 3U);
    EXPECT_EQ(record().sequence, kLast);
  }

  SimServers servers_;
  SimServers::File file_;
};

TEST_F(Sequences, ReplicasWithoutARecordedNumberAreComparedWithEachOther) {
  write();
  ASSERT_EQ(record().sequence, 0U);
  restart(1);
  servers_.run_for(10s);
  expect_repaired();
}

// As after a recovery from a dump that lacks later writes of the same version.
TEST_F(Sequences, ARecordedNumberThatIsTooLowIsRaised) {
  write(/*closed=*/false);
  held(1).sequence = held(1).synced_sequence = kLast;
  commit(/*seal=*/true);
  for (uint64_t id = 2; id <= 3; ++id)
    held(id).sequence = held(id).synced_sequence = kLast + 2;
  restart(2);
  servers_.run_for(10s);
  EXPECT_EQ(record().sequence, kLast + 2);
  EXPECT_EQ(held(1).sequence, kLast + 2);
}

TEST_F(Sequences, NoReplicaIsDroppedWhileTheUpToDateOnesAreSilent) {
  write();
  servers_[2].stat_delay = servers_[3].stat_delay = 1h;
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file_.inode, .goal = 1}));
  servers_.run_for(30s);
  EXPECT_EQ(record().redundancy().copies(), 3U);
}

TEST_F(Sequences, NoReplicaIsDroppedForCopiesOnServersThatAreStopping) {
  file_ = servers_.write("f");
  servers_[1].doubtful = servers_[2].doubtful = servers_[3].doubtful = true;
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file_.inode, .goal = 1}));
  servers_.run_for(30s);
  EXPECT_EQ(record().redundancy().copies(), 3U);
}

TEST_F(Sequences, AComparisonWaitsForServersThatStartLater) {
  write();
  servers_[2].stat_delay = servers_[3].stat_delay = 1h;
  restart(1);
  servers_.run_for(3s);
  const ChunkLocation meanwhile = location();
  EXPECT_EQ(meanwhile.replicas.size(), 2U);
  EXPECT_EQ(std::ranges::count(meanwhile.replicas, ServerId{1}, &ReplicaAddress::server), 0);
  servers_[2].stat_delay = {};
  servers_.run_for(20s);
  expect_repaired();
}

TEST_F(Sequences, ReplicasOfAnOpenChunkAreEvenedOutForItsWriter) {
  write(/*closed=*/false);
  restart(1);
  servers_.run_for(5s);
  expect_repaired();
  EXPECT_EQ(record().state, ChunkState::kOpen);
}

TEST_F(Sequences, WritesThatAreNotDurableElsewhereDisturbNoWriter) {
  write(/*closed=*/false);
  held(2).synced_sequence = 1;
  restart(1);
  servers_.run_for(5s);
  EXPECT_EQ(record().version, 1U);
  EXPECT_EQ(record().redundancy().copies(), 3U);
}

TEST_F(Sequences, FsckNamesOutdatedReplicas) {
  write();
  for (uint64_t id = 1; id <= 3; ++id)
    EXPECT_EQ(servers_.client.ask(CheckServerRequest{.server = ServerId{id}}).value().old.size(), id == 1 ? 1U : 0U);
}

TEST_F(Sequences, AReportOfAReaderIsCheckedFirst) {
  write(/*closed=*/false);
  commit(/*seal=*/true);
  EXPECT_EQ(location().sequence, kLast);
  const auto error = static_cast<uint16_t>(ErrorCode::kMissingWrites);
  ASSERT_TRUE(servers_.client.ask(
      ReportBadReplicaRequest{.chunk = file_.chunk, .version = 1, .server = ServerId{2}, .error = error}));
  servers_.run_for(10s);
  expect_repaired();
  EXPECT_EQ(servers_.count("copy"), 1U);
}

TEST_F(Sequences, OpeningASealedChunkFillsOutdatedReplicas) {
  write();
  EXPECT_EQ(servers_.client.ask(OpenChunkRequest{.inode = file_.inode}).value().sequence, kLast);
  expect_repaired();
}

TEST_F(Sequences, AVersionBumpFillsReplicasThatLackWhatTheWriterHasSynced) {
  write(/*closed=*/false);
  const ReplicaFailedRequest request{.chunk = file_.chunk, .version = 1, .synced_sequence = kLast};
  EXPECT_EQ(servers_.client.ask(request).value().sequence, kLast);
  expect_repaired();
}

TEST_F(Sequences, ARecoveryWaitsForAReplicaThatIsUpToDate) {
  write(/*closed=*/false);
  commit(/*seal=*/false);
  servers_[2].refuses = servers_[3].refuses = ErrorCode::kIo;
  ASSERT_TRUE(servers_.client.ask(CloseSessionRequest{}));
  servers_.run_for(5s);
  EXPECT_EQ(record().state, ChunkState::kOpen);
  servers_[2].refuses = servers_[3].refuses = std::nullopt;
  servers_.run_for(60s);
  EXPECT_EQ(record().state, ChunkState::kSealed);
  expect_repaired();
}

TEST_F(Sequences, ARecoveryPrefersMoreWritesToAVerifiedReplica) {
  write(/*closed=*/false);
  held(2).verified = held(3).verified = false;
  ASSERT_TRUE(servers_.client.ask(CloseSessionRequest{}));
  servers_.run_for(5s);
  expect_repaired();
}

TEST_F(Sequences, AnOutdatedReplicaIsNotClonedForAWriter) {
  write(/*closed=*/false);
  commit(/*seal=*/true);
  const InodeId copy = servers_.client.make("copy");
  ASSERT_TRUE(servers_.client.mutate(CloneRangeOp{.source = file_.inode, .target = copy, .length = kMiB}));
  const OpenChunkReply opened = servers_.client.ask(OpenChunkRequest{.inode = copy}).value();
  EXPECT_EQ(opened.sequence, kLast);
  EXPECT_EQ(servers_[1].count("raise " + to_string(opened.grant.chunk)), 0U);
}

TEST_F(Sequences, ALowerGoalNeverKeepsTheOutdatedReplica) {
  write();
  servers_[1].space.total_bytes = servers_[1].space.free_bytes = 1000 * kGiB;
  servers_[2].space.free_bytes = servers_[3].space.free_bytes = 50 * kGiB;
  servers_.run_for(2s);
  ASSERT_TRUE(servers_.client.mutate(SetGoalOp{.inode = file_.inode, .goal = 1}));
  servers_.run_for(60s);
  ASSERT_EQ(record().replicas.size(), 1U);
  EXPECT_EQ(held(record().replicas.front().server.value).sequence, kLast);
}

TEST_F(Sequences, AnOverwriteRaisesTheNumberOnlyUnderTheChunksVersion) {
  write(/*closed=*/false);
  ASSERT_TRUE(servers_.client.mutate(CommitOp{.inode = file_.inode, .overwritten = {{file_.chunk, 2, kLast}}}));
  EXPECT_EQ(record().sequence, 0U);
  ASSERT_TRUE(servers_.client.mutate(CommitOp{.inode = file_.inode, .overwritten = {{file_.chunk, 1, kLast}}}));
  EXPECT_EQ(record().sequence, kLast);
}

class AuditedSequences : public Sequences {
 protected:
  AuditedSequences() : Sequences(10'000) {}
};

TEST_F(AuditedSequences, TheAuditRecordsTheNumbersOfOlderChunks) {
  write();
  servers_.run_for(30s);
  expect_repaired();
}

TEST_F(AuditedSequences, AnOutdatedReplicaDoesNotCountAgainWhileItWaitsForItsRepair) {
  write();
  servers_[1].refuses = ErrorCode::kIo;
  servers_.run_for(30s);
  EXPECT_FALSE(servers_.master.simulator().run_until([this] { return record().redundancy().copies() != 2; }, 30s));
}

}  // namespace
}  // namespace cairn
