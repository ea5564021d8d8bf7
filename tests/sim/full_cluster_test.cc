// A full or nearly full cluster: writers wait while rebalancing makes space, and otherwise get ENOSPC quickly.
#include <chrono>
#include <gtest/gtest.h>
#include <string>

#include "common/base/units.h"
#include "tests/sim/full_cluster_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

TEST_F(FullCluster, AnOpenChunkMovesOffFullServers) {
  SimClusterOptions options = small_disks(6, 2 * kGiB);
  options.server.store.segment_size_bytes = 4 * kMiB;  // so that little space is reserved in advance
  SimCluster cluster(3, options);
  ASSERT_TRUE(cluster.start());
  ask(cluster, "master:9400", SetBalancingRequest{.off = true});
  auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "log"); });
  ASSERT_TRUE(made && *made);
  const auto append = [&](uint64_t at, size_t bytes) {
    return code_of(
        cluster.run<Result<void>>(0, [&](FS& fs) { return write_synced_at(fs, (*made)->handle, at, bytes); }));
  };
  ASSERT_EQ(append(0, 5 * kMiB), ErrorCode{});
  const ChunkRecord before = cluster.master_server()->machine().chunks(ChunkId{}, 1)->front().chunk;
  for (size_t i = 0; i < cluster.servers(); ++i) {
    if (before.replica_on(cluster.chunk_server(i)->server())) leave(cluster, i, 0);
  }
  cluster.simulator().run_for(5s);
  const TimePoint began = cluster.simulator().now();
  // Small writes go to all replicas in parallel, and each one refuses them.
  constexpr size_t kLine = 60'000;
  constexpr uint64_t kLines = 400;
  for (uint64_t i = 0; i < kLines; ++i)
    ASSERT_EQ(append(5 * kMiB + i * kLine, kLine), ErrorCode{}) << i;
  EXPECT_LT(cluster.simulator().now() - began, 20s);
  EXPECT_LT(highest_version(cluster), 6u);
  const ChunkRecord after = cluster.master_server()->machine().chunks(ChunkId{}, 1)->front().chunk;
  EXPECT_EQ(after.redundancy().copies(), 3u);
  for (const ReplicaRecord& replica : after.replicas)
    EXPECT_EQ(before.replica_on(replica.server), nullptr);
  for (uint64_t at : {uint64_t{0}, 5 * kMiB, 5 * kMiB + (kLines - 1) * kLine}) {
    auto read = cluster.run<Result<Payload>>(0, [&](FS& fs) { return read_range(fs, (*made)->inode, at, kLine); });
    ASSERT_TRUE(read && *read);
    EXPECT_TRUE(flatten(**read).view() == content_at(at, kLine)) << at;
  }
}

// The replicas differ in the last write, and neither server has space for a second copy of the chunk.
class TwoFullServers : public FullCluster {
 protected:
  static constexpr size_t kSyncedBytes = 20 * kMiB;  // more than a recovery may take from the reserve

  TwoFullServers() : cluster(4, options()) {}
  static SimClusterOptions options() {
    SimClusterOptions options = small_disks(2, kGiB);
    options.server.store.segment_size_bytes = 4 * kMiB;  // so that little space is reserved in advance
    options.mounts = 2;
    return options;
  }
  void SetUp() override {
    FullCluster::SetUp();
    ASSERT_TRUE(cluster.start());
    auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "image"); });
    ASSERT_TRUE(made && *made);
    file = **made;
    ASSERT_EQ(code_of(cluster.run<Result<void>>(
                  0, [&](FS& fs) { return write_synced_at(fs, file.handle, 0, kSyncedBytes); })),
              ErrorCode{});
  }
  // The mount accepts a small write just before that. It goes to both replicas directly, and the one with space takes
  // it.
  void fill_disks_after_a_write() {
    const Buffer data = Buffer::copy_of(content_at(kSyncedBytes, 60'000));
    ASSERT_EQ(code_of(cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(file.handle, kSyncedBytes, data); })),
              ErrorCode{});
    cluster.mount_node(0).pause();
    leave(cluster, 0, 0);
    leave(cluster, 1, 2 * kMiB);
    const DiskSpace space = *cluster.server(0).memory_disk().space("/");
    cluster.server(0).memory_disk().set_capacity(space.total_bytes - 6 * kMiB);  // also what the value log has reserved
    cluster.simulator().run_for(3s);
    cluster.mount_node(0).resume();
  }
  void expect_synced_data_on_the_other_mount() {
    for (uint64_t at : {uint64_t{0}, uint64_t{kSyncedBytes - kMiB}}) {
      const Result<Payload> read =
          cluster.run<Result<Payload>>(1, [&](FS& fs) { return read_range(fs, file.inode, at, kMiB); }).value();
      ASSERT_TRUE(read) << read.error().message();
      EXPECT_TRUE(flatten(*read).view() == content_at(at, kMiB));
    }
    const ChunkRecord chunk = cluster.machine().chunks(ChunkId{}, 1)->front().chunk;
    EXPECT_EQ(chunk.redundancy().copies(), 2u);
    EXPECT_FALSE(chunk.pending);
  }

  SimCluster cluster;
  OpenFile file;
};

TEST_F(TwoFullServers, SyncedDataCanBeReadAfterAWriteWasGivenUp) {
  fill_disks_after_a_write();
  ASSERT_EQ(code_of(cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(file.handle, false); })),
            ErrorCode::kNoSpace);
  (void)cluster.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(file.inode); });  // waits in vain
  expect_synced_data_on_the_other_mount();
}

// Here the replica with more data is the source, so the full server must take the difference.
TEST_F(TwoFullServers, SyncedDataCanBeReadAfterTheWriterHasDied) {
  fill_disks_after_a_write();
  cluster.simulator().run_for(1s);
  cluster.mount_node(0).crash(Crash::kPower);
  cluster.simulator().run_for(30s);
  expect_synced_data_on_the_other_mount();
}

// Rebalancing to the large server helps little, because it can store only one copy of each chunk.
TEST_F(FullCluster, WhatDfShowsCanBeWritten) {
  if (only_samples()) GTEST_SKIP() << "other cases fill smaller disks";
  SimCluster cluster(4, small_disks(4, 400 * kMiB));
  ASSERT_TRUE(cluster.start());
  cluster.server(0).memory_disk().set_capacity(2 * kGiB);
  constexpr uint64_t kFile = 20 * kMiB;
  int files = 0;
  for (;; ++files) {
    cluster.simulator().run_for(10s);  // until rebalancing has finished
    const uint64_t free = free_in_df(cluster);
    if (free < kFile + 10 * kMiB) break;
    ASSERT_EQ(try_to_write(cluster, "f" + std::to_string(files), kFile), ErrorCode{})
        << files << " files, " << free / kMiB << " MiB are free";
  }
  EXPECT_GT(files, 20);
  const TimePoint began = cluster.simulator().now();
  EXPECT_EQ(try_to_write(cluster, "too large", 3 * kFile), ErrorCode::kNoSpace);
  EXPECT_LT(cluster.simulator().now() - began, 15s);
  EXPECT_LT(highest_version(cluster), 10u);
}

TEST_F(FullCluster, AReservationCanTakeTheShareOfItsMount) {
  SimCluster cluster(4, small_disks(3, 400 * kMiB));
  ASSERT_TRUE(cluster.start());
  ASSERT_EQ(try_to_write(cluster, "small", 1), ErrorCode{});
  const OpenFile file = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "large"); })->value();
  const uint64_t bytes = free_in_df(cluster) - 8 * kMiB;
  const auto reserve = [&](FS& fs) {
    return fs.change_range(file.handle, FS::RangeChange::kAllocate, 0, bytes, false, {});
  };
  EXPECT_EQ(code_of(cluster.run<Result<void>>(0, reserve, 10s)), ErrorCode{});
}

class Reservation : public FullCluster {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    file_ = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); })->value();
  }
  ErrorCode reserve(uint64_t offset, uint64_t bytes) {
    const auto call = [&](FS& fs) {
      return fs.change_range(file_.handle, FS::RangeChange::kAllocate, offset, bytes, true, {});
    };
    return code_of(cluster_.run<Result<void>>(0, call));
  }
  // Writes `before` bytes, and then reserves as much behind them.
  void write_and_reserve(uint64_t before) {
    for (uint64_t at = 0; at < before; at += kPiece) {
      const auto write = [&](FS& fs) { return fs.write(file_.handle, at, Buffer::copy_of(content_at(at, kPiece))); };
      ASSERT_EQ(code_of(cluster_.run<Result<void>>(0, write)), ErrorCode{});
    }
    ASSERT_EQ(reserve(before, before), ErrorCode{});
    ASSERT_EQ(write_synced(0, 0), ErrorCode{});
  }
  ErrorCode write_synced(uint64_t offset, size_t bytes) {
    const auto write = [&](FS& fs) { return write_synced_at(fs, file_.handle, offset, bytes); };
    return code_of(cluster_.run<Result<void>>(0, write));
  }
  void fill_the_disks() {
    for (size_t server = 0; server < cluster_.servers(); ++server)
      leave(cluster_, server, kMarginBytes / 2);  // the open segment has almost the other half
    cluster_.simulator().run_for(15s);
  }

  static constexpr uint64_t kPiece = 256 * kKiB;
  SimCluster cluster_{4, {.server = small_disks(3, 0).server, .client = {.clone_min_bytes = 1}}};
  OpenFile file_;
};

TEST_F(Reservation, EarlierDataDoesNotUseItUp) {
  ASSERT_NO_FATAL_FAILURE(write_and_reserve(2 * kMiB));
  EXPECT_EQ(cluster_.master_server()->machine().counters().reserved_bytes, 2 * kMiB);
}

TEST_F(Reservation, ARefusedOrTruncatedOneDoesNotCoverLaterData) {
  ASSERT_EQ(reserve(0, uint64_t{1} << 42), ErrorCode::kNoSpace);
  ASSERT_EQ(reserve(0, 8 * kMiB), ErrorCode{});
  const auto truncate = [&](FS& fs) { return fs.set_attributes(file_.inode, {.size = 0}); };
  ASSERT_TRUE(*cluster_.run<Result<AttributesView>>(0, truncate));
  ASSERT_NO_FATAL_FAILURE(write_and_reserve(2 * kMiB));
  EXPECT_EQ(cluster_.master_server()->machine().counters().reserved_bytes, 2 * kMiB);
}

// Found by simulation seed 7100036 with --fill.
TEST_F(Reservation, CanBeWrittenAfterTheFileWasCopied) {
  ASSERT_NO_FATAL_FAILURE(write_and_reserve(kMiB));
  const OpenFile copy = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "copy"); })->value();
  const auto copy_all = [&](FS& fs) { return fs.copy_range(file_.handle, 0, copy.handle, 0, kMiB, {}); };
  ASSERT_EQ(cluster_.run<Result<uint64_t>>(0, copy_all)->value_or(0), kMiB);
  fill_the_disks();
  EXPECT_EQ(write_synced(0, kMiB), ErrorCode::kNoSpace);
  EXPECT_EQ(write_synced(kMiB, kMiB), ErrorCode{});
}

TEST_F(Reservation, AWriteCanBeginInTheDataBeforeIt) {
  ASSERT_NO_FATAL_FAILURE(write_and_reserve(kMiB));
  fill_the_disks();
  EXPECT_EQ(write_synced(kMiB - 100, kPiece), ErrorCode{});
  EXPECT_EQ(write_synced(2 * kMiB - 100, kPiece), ErrorCode::kNoSpace);
}

TEST_F(Reservation, IsNotNeededToOverwriteAcrossChunks) {
  ASSERT_NO_FATAL_FAILURE(write_and_reserve(kPiece));
  ASSERT_EQ(write_synced(0, kChunkSizeBytes + kMiB), ErrorCode{});
  fill_the_disks();
  EXPECT_EQ(write_synced(kChunkSizeBytes - 100, kPiece), ErrorCode{});
  EXPECT_EQ(write_synced(kChunkSizeBytes + kMiB, kPiece), ErrorCode::kNoSpace);
}

TEST_F(FullCluster, AWriterFasterThanRebalancingWaitsForIt) {
  if (only_samples()) GTEST_SKIP() << "the next case waits for the rebalancing of smaller disks";
  SimCluster cluster(2, small_disks(4, 512 * kMiB));  // with about one seed in six, a writer gets ENOSPC
  ASSERT_TRUE(cluster.start());
  cluster.server(3).crash(Crash::kProcess);
  cluster.simulator().run_for(5s);
  int files = 0;
  while (try_to_write(cluster, "f" + std::to_string(files), 30 * kMiB) == ErrorCode{})
    ++files;
  cluster.start_server(3);
  cluster.simulator().run_for(3s);
  // The new server adds a third of the capacity. Chunks that have just moved still take space on both servers.
  const uint64_t room = free_in_df(cluster);
  EXPECT_GT(room, 80 * kMiB);
  for (uint64_t written = 0; written + 60 * kMiB < room; written += 30 * kMiB)
    ASSERT_EQ(try_to_write(cluster, "g" + std::to_string(written), 30 * kMiB), ErrorCode{}) << written / kMiB;
  EXPECT_LT(highest_version(cluster), 10u);
}

// The server arrives between two passes of the balancer, while the writer still counts as waiting.
TEST_F(FullCluster, AWriterWaitsAsSoonAsANewServerHasRegistered) {
  SimCluster cluster(8, small_disks(4, 300 * kMiB));
  ASSERT_TRUE(cluster.start());
  cluster.server(3).crash(Crash::kProcess);
  cluster.simulator().run_for(5s);
  int files = 0;
  while (try_to_write(cluster, "f" + std::to_string(files), 16 * kMiB) == ErrorCode{})
    ++files;
  cluster.simulator().run_for(5s);
  ASSERT_EQ(try_to_write(cluster, "refused", 16 * kMiB), ErrorCode::kNoSpace);
  cluster.start_server(3);
  while (!std::ranges::all_of(ask(cluster, "master:9400", ServerDisksRequest{}).servers, &ServerStatus::alive))
    cluster.simulator().run_for(1ms);
  EXPECT_GT(free_in_df(cluster), 40 * kMiB);
  EXPECT_EQ(try_to_write(cluster, "accepted", 16 * kMiB), ErrorCode{});
}

TEST_F(FullCluster, SmallFilesFitIntoTheLastSpace) {
  SimCluster cluster(6, small_disks(4, 400 * kMiB));
  ASSERT_TRUE(cluster.start());
  for (size_t i = 0; i < 4; ++i)
    leave(cluster, i, kMarginBytes + 40 * kMiB);  // less than a chunk
  cluster.simulator().run_for(3s);
  EXPECT_GT(free_in_df(cluster), 40 * kMiB);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(try_to_write(cluster, "f" + std::to_string(i), 3 * kMiB), ErrorCode{}) << i;
    cluster.simulator().run_for(1s);
  }
}

}  // namespace
}  // namespace cairn
