// One file that is open on a mount while servers fail, fill up or lose data: which writes are reported as lost, and
// what other mounts read. Most of these failures were found by the random simulation.
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <utility>

#include "common/base/units.h"
#include "tests/sim/end_to_end.h"

namespace cairn {
namespace {

class OneOpenFile : public EndToEnd {
 protected:
  static Task<Result<void>> write_at(FS& fs, FS::HandleId handle, uint64_t offset, Buffer data) {
    Result<void> written = co_await fs.write(handle, offset, std::move(data));
    co_return written;
  }
  static Task<Result<void>> sync(FS& fs, FS::HandleId handle) {
    Result<void> synced = co_await fs.fsync(handle, false);
    co_return synced;
  }
  static Task<void> write_and_flush(FS* fs, FS::HandleId handle, Buffer data) {
    (void)co_await fs->write(handle, 0, std::move(data));
    (void)co_await fs->flush(handle);
  }
  static Task<void> read_into(FS* fs, std::shared_ptr<std::optional<Result<Payload>>> out) {
    Result<Payload> read = co_await read_file_of(*fs, "file");
    *out = std::move(read);
  }

  // Creates a file on mount 0 with `old_` in it, durable, and keeps it open.
  void open_file(SimCluster& cluster) {
    auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); });
    ASSERT_DONE(made);
    file_ = **made;
    put(cluster, 0, old_, {});
    fsync(cluster, {});
  }
  // `expected`: none for success.
  void put(SimCluster& cluster, uint64_t offset, const Buffer& data, std::optional<ErrorCode> expected) {
    auto done = cluster.run<Result<void>>(0, [&](FS& fs) { return write_at(fs, file_.handle, offset, data); });
    expect(done, expected);
  }
  void fsync(SimCluster& cluster, std::optional<ErrorCode> expected) {
    auto done = cluster.run<Result<void>>(0, [&](FS& fs) { return sync(fs, file_.handle); });
    expect(done, expected);
  }
  static void expect(const std::optional<Result<void>>& done, std::optional<ErrorCode> expected) {
    ASSERT_TRUE(done.has_value()) << "it did not end";
    if (expected) {
      EXPECT_TRUE(done->failed_with(*expected)) << (*done ? "succeeded" : done->error().message());
    } else {
      EXPECT_TRUE(done->has_value()) << done->error().message();
    }
  }
  // Leaves less free space than the store's reserve.
  static void fill_disk(SimNode& server) {
    DiskSpace space = *server.memory_disk().space("/");
    server.memory_disk().set_capacity(space.total_bytes - space.free_bytes + 128 * kMiB);
    server.simulator().run_for(5s);
  }
  static void empty_disk(SimNode& server) {
    server.memory_disk().set_capacity(SimClusterOptions{}.chunkserver_disk_bytes);
    server.simulator().run_for(5s);
  }
  static void between_servers(SimCluster& cluster, bool blocked) {
    for (size_t a = 0; a < cluster.servers(); ++a) {
      for (size_t b = 0; b < a; ++b) {
        if (blocked) cluster.simulator().block(cluster.server(a), cluster.server(b));
        if (blocked) continue;
        cluster.simulator().reset_connections(cluster.server(a), cluster.server(b));  // no delayed messages
        cluster.simulator().unblock(cluster.server(a), cluster.server(b));
      }
    }
  }
  // A writer dies when only the head of the chain has its last write, `new_`.
  void die_with_a_write_on_one_replica(SimCluster& cluster) {
    open_file(cluster);
    between_servers(cluster, true);
    cluster.mount_node(0).spawn(write_and_flush(cluster.file_system(0), file_.handle, new_));
    cluster.simulator().run_for(300ms);
    cluster.mount_node(0).crash(Crash::kProcess);
    cluster.simulator().run_for(7s);  // the head stops forwarding the write; the session has not ended yet
    between_servers(cluster, false);
  }

  Buffer old_ = pattern(200'000, 1);  // long enough for the value log
  Buffer new_ = pattern(200'000, 2);
  OpenFile file_;
};

TEST_F(OneOpenFile, WhereTwoCopiesDoAFullServerIsLeftOut) {
  SimCluster cluster(8, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  open_file(cluster);
  fill_disk(cluster.server(1));
  put(cluster, 0, new_, {});
  fsync(cluster, {});
  cluster.server(0).crash(Crash::kPower);
  expect_content(cluster, 1, "file", new_);
}

TEST_F(OneOpenFile, AWriteIsRefusedWhileFewerThanMinCopiesServersHaveSpace) {
  SimCluster cluster(8, {.mounts = 2, .master = {.default_min_copies = 3}});
  ASSERT_TRUE(cluster.start());
  open_file(cluster);
  fill_disk(cluster.server(1));
  put(cluster, 0, pattern(200'000, 9), ErrorCode::kNoSpace);
  fsync(cluster, {});
  expect_content(cluster, 1, "file", old_);
  empty_disk(cluster.server(1));
  put(cluster, 0, new_, {});
  fsync(cluster, {});
  for (size_t i = 0; i < cluster.servers(); ++i) {
    cluster.server(i).crash(Crash::kPower);
    cluster.simulator().run_for(2s);
    expect_content(cluster, 1, "file", new_);
    cluster.start_server(i);
    ASSERT_TRUE(cluster.simulator().run_until([&] { return cluster.registered_servers() == 3; }, 60s));
  }
}

TEST_F(OneOpenFile, AFlippedByteOnAnyServerDoesNotHoldUpTheRecoveryOfADeadWritersChunk) {
  for (size_t victim = 0; victim < 3; ++victim) {
    SimCluster cluster(10, {.mounts = 1});
    ASSERT_TRUE(cluster.start());
    open_file(cluster);
    MemoryDisk& disk = cluster.server(victim).memory_disk();
    std::vector<std::string> segments = *disk.list("/data/log");
    ASSERT_FALSE(segments.empty());
    ASSERT_TRUE(disk.flip_byte("/data/log/" + segments.front(), 20'000));
    cut_power(cluster);
    ASSERT_TRUE(cluster.start());
    cluster.simulator().run_for(30s);  // the dead writer's session has ended, and its chunks are recovered
    expect_content(cluster, 0, "file", old_);
    write(cluster, "another", new_);
    auto opened =
        cluster.run<Result<FS::Opened>>(0, [&](FS& fs) { return fs.open(file_.inode, {.read = true, .write = true}); });
    ASSERT_DONE(opened);
    file_.handle = (*opened)->handle;
    put(cluster, 0, new_, {});
    fsync(cluster, {});
    expect_content(cluster, 0, "file", new_);
  }
}

TEST_F(OneOpenFile, TheReplicaWithMostIsWhatADeadWriterLeft) {
  SimCluster cluster(11, {.mounts = 2, .master = {.session_grace = 0s, .log_segment_bytes = kMiB}});
  ASSERT_TRUE(cluster.start());
  die_with_a_write_on_one_replica(cluster);
  cluster.simulator().run_for(20s);
  for (size_t i = 0; i < cluster.servers(); ++i) {
    cluster.server(i).crash(Crash::kProcess);
    cluster.simulator().run_for(2s);
    expect_content(cluster, 1, "file", new_);
    cluster.start_server(i);
    ASSERT_TRUE(cluster.simulator().run_until([&] { return cluster.registered_servers() == 3; }, 60s));
  }
}

TEST_F(OneOpenFile, NobodyReadsWhatADeadWriterLeftBeforeItIsRecovered) {
  SimCluster cluster(12, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  die_with_a_write_on_one_replica(cluster);
  // The masters cannot recover chunks while they reach no chunkserver.
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.block_masters(cluster.server(i));
  cluster.simulator().run_for(12s);  // the session has ended
  auto read = std::make_shared<std::optional<Result<Payload>>>();
  cluster.mount_node(1).spawn(read_into(cluster.file_system(1), read));
  cluster.simulator().run_for(3s);
  EXPECT_FALSE(read->has_value()) << "read before it was recovered";
  cluster.simulator().unblock_all();
  ASSERT_TRUE(cluster.simulator().run_until([&] { return read->has_value(); }, 60s));
  ASSERT_TRUE(**read) << (**read).error().message();
  EXPECT_TRUE(text_of(***read) == new_.view());
}

// Rule 1: accepted data is not durable, so the writer keeps it. All replicas lose it, and the fsync must send it again.
TEST_F(OneOpenFile, WhatEveryReplicaForgotBeforeTheFsyncIsSentAgain) {
  SimCluster cluster(14, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  open_file(cluster);
  cluster.mount_node(0).spawn(write_and_flush(cluster.file_system(0), file_.handle, new_));
  cluster.simulator().run_for(100ms);  // less than the mount's write-back delay
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.server(i).crash(Crash::kPower);
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.start_server(i);
  fsync(cluster, {});
  expect_content(cluster, 1, "file", new_);
}

// A mount must see its own writes even if they are not durable, and some or all replicas have lost them.
TEST_F(OneOpenFile, WhatReplicasForgotIsNotReadFromThem) {
  for (bool all : {false, true}) {
    SimCluster cluster(16, {.mounts = 1});
    ASSERT_TRUE(cluster.start());
    open_file(cluster);
    cluster.mount_node(0).spawn(write_and_flush(cluster.file_system(0), file_.handle, new_));
    cluster.simulator().run_for(100ms);
    for (size_t i = 0; i < cluster.servers(); ++i) {
      if (all || i < 2) cluster.server(i).crash(Crash::kPower);
    }
    for (size_t i = 0; i < cluster.servers(); ++i) {
      if (all || i < 2) cluster.start_server(i);
    }
    expect_content(cluster, 0, "file", new_);
  }
}

TEST_F(OneOpenFile, AnFsyncWithoutServersEndsAndNothingIsLostWhenTheyAreBack) {
  SimCluster cluster(15, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  open_file(cluster);
  cluster.mount_node(0).spawn(write_and_flush(cluster.file_system(0), file_.handle, new_));
  cluster.simulator().run_for(100ms);
  for (size_t i = 1; i < cluster.servers(); ++i)
    cluster.server(i).crash(Crash::kPower);
  TimePoint before = cluster.simulator().now();
  fsync(cluster, ErrorCode::kIo);
  EXPECT_LE(cluster.simulator().now() - before, 70s);
  for (size_t i = 1; i < cluster.servers(); ++i)
    cluster.start_server(i);
  fsync(cluster, {});
  expect_content(cluster, 1, "file", new_);
}

}  // namespace
}  // namespace cairn
