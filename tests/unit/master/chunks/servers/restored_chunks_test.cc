// After a recovery from a metadata dump, chunks are used only when all chunkservers have reported theirs.
#include <gtest/gtest.h>

#include "common/proto/warnings.h"
#include "common/sim/memory_store.h"
#include "master/core/command_codec.h"
#include "master/core/dump_maker.h"
#include "master/restore/import.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimClient;
using testing::SimServers;

class RestoredChunksTest : public ::testing::Test {
 protected:
  // Writes a dump of the masters' current state.
  void take_export() {
    DumpMaker maker(servers_.master.server()->machine().records(), "test", 1);
    std::string all;
    while (!maker.ended())
      all += maker.next().value();
    ASSERT_TRUE(write_file(servers_.master.node().disk(), "/export", all));
  }
  void restore() {
    SimNode& node = servers_.master.node();
    ImportOptions options{.dump = "/export", .folder = "/restored", .address = "master:9400", .master = MasterId{9}};
    options.boot_id = node.boot_id();
    options.open_kv = open_memory_store;
    const Result<ImportResult> imported = import_dump(node.disk(), options);
    ASSERT_TRUE(imported) << imported.error().message();
    servers_.master.restart_on("/restored");
  }
  static Task<void> propose(ReplicatedLog* log, std::string command) {
    const Result<Committed> done = co_await log->propose({.bytes = std::move(command), .decoded = {}});
    EXPECT_TRUE(done);
  }
  static RestoreStatusReply status(SimClient& client) {
    auto reply = client.ask(RestoreStatusRequest{.after = {}});
    EXPECT_TRUE(reply);
    return reply ? std::move(*reply) : RestoreStatusReply{};
  }

  SimServers servers_{3, {.delete_grace = 1s}};
};

TEST_F(RestoredChunksTest, NothingIsUsedBeforeEveryServerIsHeard) {
  const SimServers::File file = servers_.write("f");
  take_export();
  servers_[2].kill();
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  EXPECT_FALSE(status(client).finished);
  EXPECT_EQ(status(client).waiting_for, std::vector<std::string>{"server-2:9500"});
  EXPECT_TRUE(client.ask(OpenChunkRequest{.inode = file.inode, .index = 0}).failed_with(ErrorCode::kOverload));
  servers_[2].start(servers_.master);
  servers_.run_for(5s);
  EXPECT_TRUE(status(client).finished);
  EXPECT_TRUE(client.ask(OpenChunkRequest{.inode = file.inode, .index = 0}));
}

TEST_F(RestoredChunksTest, WhatNoFileHasStaysUntilItIsAccepted) {
  const SimServers::File file = servers_.write("f");
  take_export();
  const SimServers::File later = servers_.write("made after the export");
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(60s);
  EXPECT_EQ(status(client).unknown_chunks, 1u);
  EXPECT_TRUE(servers_[1].chunks.contains(later.chunk));
  ASSERT_TRUE(client.ask(AcceptRestoreRequest{}));
  servers_.run_for(60s);
  EXPECT_FALSE(servers_[1].chunks.contains(later.chunk));
  EXPECT_TRUE(servers_[1].chunks.contains(file.chunk));
}

TEST_F(RestoredChunksTest, AnEarlierBackupThatIsGoneIsNotLostData) {
  const SimServers::File file = servers_.write("f");
  ReplicatedLog& log = servers_.master.server()->log();
  const auto apply = [&](const Command& command) {
    servers_.master.node().spawn(propose(&log, encode_command(command)));
    servers_.run_for(100ms);
  };
  apply(BeginKeptDump{});
  const InodeId backup{kKeptDumpInodeBase + log.status().applied};
  apply(GrantKeptDumpChunk{backup, {ServerId{1}, ServerId{2}}});
  apply(FinishKeptDump{backup, 100});
  ASSERT_EQ(servers_.master.server()->machine().counters().chunks, 2U);
  take_export();
  for (uint64_t id = 1; id <= 3; ++id)
    servers_[id].chunks.erase(file.chunk);
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  const RestoreStatusReply after = status(client);
  EXPECT_EQ(after.lost_chunks, 1U);
  EXPECT_EQ(after.lost.at(0).inode, file.inode);
}

TEST_F(RestoredChunksTest, DisksThatReturnLateBringTheirChunksToAnyServer) {
  std::vector<SimServers::File> files;
  for (const char* name : {"written", "moved", "written and moved"})
    files.push_back(servers_.write(name, true, 1));
  take_export();
  for (uint64_t id = 1; id <= 3; ++id)
    servers_[id].chunks.clear();
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  const auto bring = [&](const SimServers::File& file, uint64_t version, bool is_moved) {
    testing::SimServer& server = servers_[is_moved ? file.servers.front() % 3 + 1 : file.servers.front()];
    server.kill();
    server.hold(file.chunk, version, kMiB);
    server.start(servers_.master);
    servers_.run_for(10s);
    EXPECT_EQ(servers_.record(file.chunk).version, version) << file.name;
    EXPECT_TRUE(servers_.record(file.chunk).redundancy().is_readable()) << file.name;
    EXPECT_TRUE(server.chunks.contains(file.chunk)) << file.name;
  };
  bring(files[0], 3, false);
  bring(files[1], 1, true);
  ASSERT_TRUE(client.ask(AcceptRestoreRequest{}));
  bring(files[2], 3, true);
}

// If the server returned in between, its replica would count without a comparison of the versions.
TEST_F(RestoredChunksTest, NothingIsUsedWhileTheRecordsNameARemovedServer) {
  const SimServers::File file = servers_.write("f");
  take_export();
  servers_[2].kill();
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  ASSERT_TRUE(client.ask(RemoveServerRequest{.server = ServerId{2}, .force = true}));
  for (int step = 0; step < 500 && !status(client).finished; ++step)
    servers_.run_for(10ms);
  EXPECT_TRUE(status(client).finished);
  EXPECT_EQ(servers_.record(file.chunk).replicas.size(), 2U);
}

TEST_F(RestoredChunksTest, AnUnsealedReplicaThatIsReportedEarlyBecomesTheLastCopy) {
  const SimServers::File file = servers_.write("f", true, 1);
  take_export();
  servers_[file.servers.front()].chunks.clear();
  testing::SimServer& other = servers_[file.servers.front() % 3 + 1];
  other.hold(file.chunk, 1, 2 * kMiB, 9);
  restore();
  servers_.run_for(20s);
  EXPECT_TRUE(servers_.record(file.chunk).is_on(other.id()));
}

TEST_F(RestoredChunksTest, ALateReplicaGivesTheRecordItsSequenceNumber) {
  const SimServers::File file = servers_.write("f", true, 1);
  take_export();
  testing::SimServer& server = servers_[file.servers.front()];
  server.chunks.clear();
  restore();
  servers_.run_for(20s);
  server.kill();
  server.hold(file.chunk, 3, kMiB, 9);
  server.start(servers_.master);
  servers_.run_for(3s);
  EXPECT_EQ(servers_.record(file.chunk).sequence, 9U);
}

TEST_F(RestoredChunksTest, AChunkThatWasOpenTakesAnUnnamedReplicaAfterTheAcceptance) {
  const SimServers::File file = servers_.write("f", false, 1);
  take_export();
  servers_[file.servers.front()].chunks.clear();
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  ASSERT_TRUE(client.ask(AcceptRestoreRequest{}));
  testing::SimServer& other = servers_[file.servers.front() % 3 + 1];
  other.kill();
  other.hold(file.chunk, 1, kMiB, 9);
  other.start(servers_.master);
  servers_.run_for(10s);
  EXPECT_TRUE(servers_.record(file.chunk).is_on(other.id()));
}

TEST_F(RestoredChunksTest, ALastCopyWithLaterWritesOutdatesTheOtherGarbage) {
  const SimServers::File file = servers_.write("f", true, 2);
  testing::SimServer& newer = servers_[file.servers.front()];
  testing::SimServer& older = servers_[file.servers.back()];
  ReplicatedLog& log = servers_.master.server()->log();
  servers_.master.node().spawn(propose(&log, encode_command(NoteSequences{{{file.chunk, 1, 1}}})));
  servers_.run_for(1s);
  take_export();
  newer.kill();
  older.kill();
  newer.hold(file.chunk, 1, 2 * kMiB, 9);
  servers_[6 - file.servers.front() - file.servers.back()].refuses = ErrorCode::kIo;
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  for (const uint64_t id : file.servers)
    ASSERT_TRUE(client.ask(RemoveServerRequest{.server = ServerId{id}, .force = true}));
  servers_.run_for(20s);
  ASSERT_TRUE(client.ask(AcceptRestoreRequest{}));
  older.refuses = ErrorCode::kIo;
  newer.start(servers_.master);
  servers_.run_for(10s);
  older.start(servers_.master);
  servers_.run_for(10s);
  EXPECT_TRUE(servers_.record(file.chunk).is_on(newer.id()));
  EXPECT_EQ(servers_.record(file.chunk).sequence, 9U);
  EXPECT_FALSE(servers_.record(file.chunk).is_on(older.id()));
}

TEST_F(RestoredChunksTest, ANewLeaderAcceptsOnlyAfterTheReports) {
  servers_.write("f");
  take_export();
  restore();
  servers_.run_for(20s);
  servers_[2].kill();
  servers_.master.restart_on("/restored");
  SimClient client(servers_.master, "after it");
  EXPECT_TRUE(client.ask(AcceptRestoreRequest{}).failed_with(ErrorCode::kOverload));
  servers_[2].start(servers_.master);
  servers_.run_for(5s);
  EXPECT_TRUE(client.ask(AcceptRestoreRequest{}));
}

TEST_F(RestoredChunksTest, TheStatusWarnsOfSnapshotsWithLaterData) {
  const SimServers::File file = servers_.write("f");
  const MutateRequest snapshot{.session = servers_.client.session(),
                               .sequence = servers_.client.last_sequence() + 1,
                               .first_unacknowledged = 1,
                               .op = SnapshotOp{.directory = kRootInode, .name = "s", .user = {.admin = true}}};
  servers_.master.node().spawn(propose(&servers_.master.server()->log(), encode_command(snapshot)));
  servers_.run_for(1s);
  ASSERT_EQ(servers_.master.server()->machine().counters().trees.last_epoch, 1U);
  take_export();
  servers_[1].hold(file.chunk, 2, kMiB, 9);
  restore();
  SimClient client(servers_.master, "after it");
  servers_.run_for(20s);
  const auto names_it = [](const std::string& text) { return text.contains("may show later data, as in inode"); };
  EXPECT_TRUE(std::ranges::any_of(sentences_of(client.ask(StatusRequest{}).value().coded_warnings), names_it));
}

// A disk with a newer version misses the import. The other copy has the recorded version, and repair is refused.
class NewerReplica : public RestoredChunksTest {
 protected:
  void SetUp() override {
    file_ = servers_.write("f", true, 2);
    take_export();
    newer().chunks.clear();
    for (uint64_t id = 1; id <= 3; ++id)
      servers_[id].refuses = ErrorCode::kIo;
    restore();
    servers_.run_for(20s);
    client_ = std::make_unique<SimClient>(servers_.master, "after it");
  }
  testing::SimServer& newer() { return servers_[file_.servers.front()]; }
  testing::SimServer& older() { return servers_[file_.servers.back()]; }
  void report_newer() {
    newer().kill();
    newer().hold(file_.chunk, 9, kMiB);
    newer().start(servers_.master);
    servers_.run_for(10s);
  }
  void accept() {
    ASSERT_TRUE(client_->ask(AcceptRestoreRequest{}));
    servers_.run_for(10s);
  }
  bool is_named() { return servers_.record(file_.chunk).is_on(newer().id()); }
  void expect_adoption_after_removal() {
    servers_.run_for(60s);
    ASSERT_TRUE(client_->ask(RemoveServerRequest{.server = older().id(), .force = true}));
    servers_.run_for(5s);
    report_newer();
    EXPECT_EQ(servers_.record(file_.chunk).version, 9U);
    EXPECT_TRUE(servers_.record(file_.chunk).redundancy().is_readable());
  }

  SimServers::File file_;
  std::unique_ptr<SimClient> client_;
};

TEST_F(NewerReplica, StaysInTheRecordUntilTheAcceptance) {
  report_newer();
  EXPECT_TRUE(is_named());
  EXPECT_EQ(servers_.record(file_.chunk).redundancy().copies(), 1U);
  EXPECT_EQ(servers_.count("delete"), 0U);
}

TEST_F(NewerReplica, IsAdoptedIfTheOtherCopyWasDead) {
  accept();
  older().kill();
  report_newer();
  EXPECT_TRUE(is_named());
  expect_adoption_after_removal();
}

TEST_F(NewerReplica, IsAdoptedIfTheOtherCopyDiesBeforeItsRepair) {
  accept();
  report_newer();
  EXPECT_FALSE(is_named());
  older().kill();
  expect_adoption_after_removal();
}

TEST_F(NewerReplica, IsOverwrittenIfNoOtherServerCanTakeACopy) {
  servers_[6 - file_.servers.front() - file_.servers.back()].kill();
  newer().refuses = older().refuses = std::nullopt;
  report_newer();
  servers_.run_for(60s);
  EXPECT_EQ(newer().chunks.at(file_.chunk).version, 9U);
  newer().kill();
  servers_.run_for(60s);
  accept();
  report_newer();
  servers_.run_for(60s);
  EXPECT_EQ(servers_.record(file_.chunk).redundancy().copies(), 2U);
}

// The dump has an open chunk of 1 MiB, whose writer has synced 2 MiB. All its disks are missing at the import.
class LostSinceDump : public RestoredChunksTest {
 protected:
  void SetUp() override {
    file_ = servers_.write("f", false);
    const CommitOp ahead{.inode = file_.inode, .stays_ahead = true};
    ASSERT_TRUE(servers_.client.mutate(JournalOp{.entries = {{.op = ahead}}}));
    take_export();
    for (const uint64_t id : file_.servers)
      servers_[id].chunks.clear();
    restore();
    servers_.run_for(20s);
    client_ = std::make_unique<SimClient>(servers_.master, "after it");
    ASSERT_EQ(status(*client_).lost_chunks, 1U);
  }
  void return_disk() {
    servers_[1].kill();
    servers_[1].hold(file_.chunk, 1, 2 * kMiB, 9);
    servers_[1].start(servers_.master);
    servers_.run_for(5s);
  }
  AttributesReply stat() { return client_->ask(GetAttributesRequest{.inode = file_.inode}).value(); }
  Result<WriteLeaseReply> write_lease() { return client_->ask(WriteLeaseRequest{.inode = file_.inode}, 5s); }
  Result<MutationReply> empty() {
    return client_->ask(MutateRequest{.op = SetAttributesOp{.inode = file_.inode, .size = 0}}, 5s);
  }

  SimServers::File file_;
  std::unique_ptr<SimClient> client_;
};

TEST_F(LostSinceDump, NoAppendOverwritesTheEndThatReturnsWithADisk) {
  EXPECT_EQ(stat().attributes.size, kMiB);
  EXPECT_EQ(stat().lease.duration_ms, 0U);
  EXPECT_TRUE(write_lease().failed_with(ErrorCode::kIo));
  return_disk();
  EXPECT_EQ(write_lease().value().attributes.size, 2 * kMiB);
  EXPECT_EQ(servers_.record(file_.chunk).state, ChunkState::kSealed);
}

TEST_F(LostSinceDump, ChangesWaitForTheRecoveryOnceTheDiskIsBack) {
  servers_[1].refuses = ErrorCode::kBusy;
  return_disk();
  EXPECT_FALSE(write_lease());
  EXPECT_FALSE(empty());
  servers_.run_for(1s);
  servers_[1].refuses.reset();
  EXPECT_EQ(write_lease().value().attributes.size, 2 * kMiB);
}

TEST_F(LostSinceDump, TruncatingToThePresentSizeGivesUpTheEnd) {
  ASSERT_TRUE(client_->mutate(SetAttributesOp{.inode = file_.inode, .size = kMiB}));
  EXPECT_TRUE(write_lease());
  return_disk();
  EXPECT_EQ(stat().attributes.size, kMiB);
}

TEST_F(LostSinceDump, TheFileCanBeOverwrittenAndItsOldDataStaysAway) {
  ASSERT_TRUE(empty());
  EXPECT_TRUE(write_lease());
  return_disk();
  EXPECT_EQ(stat().attributes.size, 0U);
}

}  // namespace
}  // namespace cairn
