// Repair after the loss of a chunkserver: many small chunks are copied quickly, and chunks that cannot be repaired do
// not delay the others.
#include <chrono>
#include <gtest/gtest.h>
#include <string>

#include "common/base/units.h"
#include "master/namespace/keys.h"
#include "tests/sim/repair_fixture.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class Repair : public RepairFixture {};

TEST_F(Repair, ManySmallChunksAreCopiedOneAfterAnotherWithoutPauses) {
  SimClusterOptions options{.chunkservers = 4};
  options.master.chunks.repair_delay_ms = 15'000;
  SimCluster cluster(31, options);
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 150; ++i)
    write(cluster, "f" + std::to_string(i));
  cluster.simulator().run_for(10s);  // until all chunks are sealed
  ASSERT_EQ(short_of(cluster, 3), 0u);
  lose_server(cluster, 0);
  cluster.simulator().run_for(14s);
  ASSERT_GT(short_of(cluster, 3), 50U);
  cluster.simulator().run_for(6s);  // a chunkserver counts as lost after 15 s
  EXPECT_EQ(short_of(cluster, 3), 0u);
}

TEST_F(Repair, WhatNoServerIsLeftForKeepsNothingElseWaiting) {
  SimClusterOptions options{.chunkservers = 3};
  options.master.chunks.repair_list = 4;
  SimCluster cluster(32, options);
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 12; ++i)
    write(cluster, "on_all" + std::to_string(i));
  auto set = cluster.run<Result<void>>(0, [&](FS&) { return set_goal_of_root(cluster.mount_node(0), 2); });
  ASSERT_TRUE(set && *set);
  for (int i = 0; i < 12; ++i)
    write(cluster, "on_two" + std::to_string(i));
  cluster.simulator().run_for(10s);
  lose_server(cluster, 1);
  ASSERT_GT(short_of(cluster, 2), 2u);
  cluster.simulator().run_for(60s);
  EXPECT_EQ(short_of(cluster, 2), 0u);
  EXPECT_EQ(short_of(cluster, 3), 12u);
}

// Chunks are granted in advance: those on the lost server must be replaced.
TEST_F(Repair, AFileWhoseOnlyServerIsGoneBeforeItHasAnythingGoesToAnother) {
  SimCluster cluster(35, {.chunkservers = 2});
  ASSERT_TRUE(cluster.start());
  auto set = cluster.run<Result<void>>(0, [&](FS&) { return set_goal_of_root(cluster.mount_node(0), 1); });
  ASSERT_TRUE(set && *set);
  for (int i = 0; i < 20; ++i)
    write(cluster, "before" + std::to_string(i));
  lose_server(cluster, 0);
  const TimePoint begun = cluster.simulator().now();
  for (int i = 0; i < 20; ++i)
    write(cluster, "after" + std::to_string(i), 100'000);
  EXPECT_LT(cluster.simulator().now() - begun, 20s);
}

// The writer pauses between its attempts, so it must not try all the chunks that were granted on the lost server.
TEST_F(Repair, WaitingFileGoesToTheFirstServerThatReturns) {
  SimCluster cluster(36, {.chunkservers = 2});
  ASSERT_TRUE(cluster.start());
  auto set = cluster.run<Result<void>>(0, [&](FS&) { return set_goal_of_root(cluster.mount_node(0), 1); });
  ASSERT_TRUE(set && *set);
  cluster.server(1).crash(Crash::kProcess);
  cluster.simulator().run_for(10s);
  for (int i = 0; i < 100; ++i)
    write(cluster, "before" + std::to_string(i));
  cluster.server(0).crash(Crash::kProcess);
  const auto write_waiting = [](FS& fs) { return write_small_file(fs, "waiting"); };
  ASSERT_FALSE(cluster.run<Result<void>>(0, write_waiting, 5s));
  cluster.start_server(1);
  const auto sync = [](FS& fs) { return fs.sync_all(kNever); };
  const auto synced = cluster.run<Result<void>>(0, sync, 10s);
  EXPECT_TRUE(synced && *synced);
}

// The server was down while the file was written, so its old copy should be deleted. A new copy replaces it
// immediately. With the first two servers lost one after the other, no other server is left.
TEST_F(Repair, AServerThatHasAnOldCopyGetsTheNewOneBeforeTheOldOneIsDeleted) {
  SimCluster cluster(34, {.chunkservers = 3});
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "database"); });
  ASSERT_TRUE(made && *made);
  Buffer data = Buffer::copy_of(std::string(kMiB, 'd'));
  const auto write_more = [&] {
    auto written = cluster.run<Result<void>>(0, [&](FS& fs) { return write_synced(fs, (*made)->handle, data); });
    return written && *written;
  };
  ASSERT_TRUE(write_more());
  cluster.server(0).crash(Crash::kProcess);
  ASSERT_TRUE(write_more());
  auto closed = cluster.run<Result<void>>(0, [&](FS& fs) { return close_file(fs, (*made)->handle); });
  ASSERT_TRUE(closed);
  cluster.simulator().run_for(5s);
  EXPECT_EQ(short_of(cluster, 3), 1u);
  cluster.start_server(0);
  cluster.simulator().run_for(10s);
  EXPECT_EQ(short_of(cluster, 3), 0u);
}

// A file that is being written has two copies, one of them with a wrong byte, and should get a third.
TEST_F(Repair, AChunkThatIsOpenIsCopiedFromAnotherServerWhenOneGivesWrongBytes) {
  for (size_t wrong : {1, 2}) {
    SimCluster cluster(33, {.chunkservers = 3});
    ASSERT_TRUE(cluster.start());
    auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "database"); });
    ASSERT_TRUE(made && *made);
    cluster.server(0).crash(Crash::kProcess);
    Buffer data = Buffer::copy_of(std::string(kMiB, 'd'));
    auto written = cluster.run<Result<void>>(0, [&](FS& fs) { return write_synced(fs, (*made)->handle, data); });
    ASSERT_TRUE(written && *written);
    MemoryDisk& disk = cluster.server(wrong).memory_disk();
    Result<std::vector<std::string>> logs = disk.list("/data/log");
    ASSERT_TRUE(logs && !logs->empty());
    ASSERT_TRUE(disk.flip_byte("/data/log/" + logs->back(), 5000));
    cluster.start_server(0);
    cluster.simulator().run_for(20s);
    Result<std::vector<ChunkEntry>> chunks = cluster.master_server()->machine().chunks(ChunkId{}, 1);
    ASSERT_TRUE(chunks && !chunks->empty());
    const ReplicaRecord* joined = chunks->front().chunk.replica_on(cluster.chunk_server(0)->server());
    EXPECT_TRUE(joined && joined->state == ReplicaState::kCurrent) << wrong;
    cluster.simulator().run_for(130s);  // the damaged copy is replaced when the file is no longer written
    EXPECT_EQ(short_of(cluster, 3), 0u) << wrong;
  }
}

TEST_F(Repair, WhatAChunkserverHoldsOtherwiseThanRecordedIsToldAndResolvedByItsReport) {
  SimCluster cluster(33);
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 5; ++i)
    write(cluster, "f" + std::to_string(i));
  cluster.simulator().run_for(10s);
  Machine& machine = cluster.master_server()->machine();
  const ServerId server = cluster.chunk_server(1)->server();
  const ChunkId chunk = machine.chunks(ChunkId{}, 10)->front().id;
  const auto check = [&](bool report_again) {
    return ask(cluster, "master:9400", CheckServerRequest{.server = server, .report_again = report_again});
  };
  const CheckServerReply before = check(false);
  EXPECT_TRUE(before.last);
  EXPECT_GE(before.held, 5u);
  EXPECT_EQ(before.missing.size() + before.old.size() + before.unknown.size(), 0u);

  // Simulates a disk that has lost the chunk.
  DeleteChunksRequest lose;
  lose.header = {.term = machine.applied_term(), .cluster = machine.cluster().cluster};
  lose.chunks = {{chunk, 100}};
  ask(cluster, machine.server(server)->address, lose);
  const CheckServerReply lost = check(false);
  ASSERT_EQ(lost.missing.size(), 1u);
  EXPECT_EQ(lost.missing[0].chunk, chunk);

  check(true);
  cluster.simulator().run_for(20s);
  EXPECT_EQ(check(false).missing.size(), 0u);
  EXPECT_EQ(short_of(cluster, 3), 0u);

  // The master reports an error of the chunkserver: the client must not look for another master.
  cluster.server(1).crash(Crash::kProcess);
  const TimePoint begin = cluster.mount_node(0).clock().now();
  auto gone = cluster.run<Result<CheckServerReply>>(0, [&](FS&) {
    return ask_server(cluster.mount_node(0), *parse_address("master:9400"), CheckServerRequest{.server = server});
  });
  ASSERT_TRUE(gone && gone->failed_with(ErrorCode::kIo));
  EXPECT_LT(cluster.mount_node(0).clock().now() - begin, 5s);
}

Task<void> write_for_ever(FS* fs, FS::HandleId handle) {
  for (uint64_t i = 0;; ++i) {
    Result<void> done = co_await fs->write(handle, i * 4096, Buffer::copy_of(std::string(4096, 'x')));
    if (done) done = co_await fs->fsync(handle, false);
    if (!done) co_return;
  }
}

// The master reaches the chunkservers, so it sees no fault.
TEST_F(Repair, ChunkOfAWriterThatNoChunkserverHearsIsRaisedEverMoreSeldom) {
  SimCluster cluster(35);
  ASSERT_TRUE(cluster.start());
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "f"); });
  ASSERT_TRUE(made && *made);
  cluster.mount_node(0).spawn(write_for_ever(cluster.file_system(0), (*made)->handle));
  cluster.simulator().run_for(2s);
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.simulator().block(cluster.mount_node(0), cluster.server(i));
  const auto version = [&] {
    return cluster.master_server()->machine().chunks(ChunkId{}, 1)->front().chunk.highest_version;
  };
  const uint64_t before = version();
  cluster.simulator().run_for(60s);
  EXPECT_GT(version(), before);
  EXPECT_LT(version(), before + 25);
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.simulator().unblock(cluster.mount_node(0), cluster.server(i));
  // The writer continues.
  const uint64_t size = cluster.master_server()->machine().get_attributes((*made)->inode, ReadMode::kMayBlock)->size;
  cluster.simulator().run_for(40s);
  EXPECT_GT(cluster.master_server()->machine().get_attributes((*made)->inode, ReadMode::kMayBlock)->size, size);
}

// Otherwise masters created by `cairn rescue` would wait for this server before they allow reads.
TEST_F(Repair, MetadataOnTheChunkserversKnowAtOnceThatAServerWasRemoved) {
  SimClusterOptions options{.chunkservers = 4};
  options.master.chunks.dump_interval_ms = 600'000;
  SimCluster cluster(34, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(70s);  // until the first metadata dump is stored
  lose_server(cluster, 0);
  cluster.simulator().run_for(20s);
  Machine& machine = cluster.master_server()->machine();
  const uint64_t before = machine.applied_index();
  ask(cluster, "master:9400", RemoveServerRequest{.server = gone_});
  cluster.simulator().run_for(5s);
  const std::unique_ptr<KvIterator> records = machine.records();
  uint64_t newest = 0;
  for (records->seek(keys::inode(InodeId{kKeptDumpInodeBase})); records->valid(); records->next()) {
    if (!records->key().starts_with(keys::prefix(keys::Kind::kInode))) break;
    const InodeId inode{keys::first_id(records->key())};
    if (machine.get_attributes(inode, ReadMode::kMayBlock)->size > 0) newest = inode.value - kKeptDumpInodeBase;
  }
  EXPECT_GT(newest, before);
}

}  // namespace
}  // namespace cairn
