// Removed and refused data takes no space, and writers wait while its space is being freed.
#include <chrono>
#include <gtest/gtest.h>
#include <string>

#include "common/base/units.h"
#include "tests/sim/full_cluster_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Closes a file without an fsync, and removes it before it is written back.
Task<Result<void>> use_a_temporary_file(FS& fs, std::string name, size_t bytes) {
  Result<OpenFile> file = co_await make_open_file(fs, name);
  if (!file) co_return file.error();
  Result<void> done;
  for (size_t at = 0; done && at < bytes; at += kMiB)
    done = co_await fs.write(file->handle, at, Buffer::copy_of(std::string(kMiB, 't')));
  co_await fs.release(file->handle);
  Result<void> removed = co_await fs.unlink(kRootInode, name);
  co_return done ? removed : done;
}

TEST_F(FullCluster, TemporaryFilesTakeNoSpaceWhenTheyAreGone) {
  SimCluster cluster(1, small_disks(3, kGiB));
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(2s);
  const uint64_t before = least_free(cluster);
  for (int i = 0; i < sampled(3, 20); ++i) {
    const std::string name = "t" + std::to_string(i);
    auto used = cluster.run<Result<void>>(0, [&](FS& fs) { return use_a_temporary_file(fs, name, 10 * kMiB); });
    ASSERT_TRUE(used && *used);
  }
  cluster.simulator().run_for(90s);  // longer than the grace time
  EXPECT_GT(least_free(cluster), before - 20 * kMiB);
}

TEST_F(FullCluster, WhatItRefusedTakesNoSpace) {
  SimCluster cluster(2, small_disks(3, 400 * kMiB));
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(2s);
  const uint64_t before = least_free(cluster);
  for (int i = 0; i < repetitions(sampled(1, 2), 4); ++i) {
    const std::string name = "f" + std::to_string(i);
    (void)cluster.run<Result<void>>(0, [&](FS& fs) { return use_a_temporary_file(fs, name, 500 * kMiB); });
  }
  cluster.simulator().run_for(90s);
  EXPECT_GT(least_free(cluster), before - 20 * kMiB);
}

// The mount has chunks that were granted before the servers became full. If it gave up one after the other, the masters
// would see more space being freed each time.
TEST_F(FullCluster, AWriterStopsWaitingWhenTheFreedSpaceIsTooLittle) {
  SimCluster cluster(9, small_disks(3, 2 * kGiB));
  ASSERT_TRUE(cluster.start());
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(try_to_write(cluster, "f" + std::to_string(i), 1000), ErrorCode{});
  for (size_t i = 0; i < 3; ++i)
    leave(cluster, i, kMarginBytes);
  cluster.simulator().run_for(5s);
  ASSERT_EQ(code_of(cluster.run<Result<void>>(0, [](FS& fs) { return fs.unlink(kRootInode, "f0"); })), ErrorCode{});
  const TimePoint began = cluster.simulator().now();
  EXPECT_EQ(try_to_write(cluster, "too large", 40 * kMiB), ErrorCode::kNoSpace);
  EXPECT_LT((cluster.simulator().now() - began) / 1s, 15);
}

TEST_F(FullCluster, AWriterWaitsForTheSpaceOfRemovedFiles) {
  if (only_samples()) GTEST_SKIP() << "the next case waits for a smaller file";
  SimCluster cluster(7, small_disks(3, 400 * kMiB));
  ASSERT_TRUE(cluster.start());
  int files = 0;
  while (try_to_write(cluster, "f" + std::to_string(files), 30 * kMiB) == ErrorCode{})
    ++files;
  for (int i = 0; i < 4; ++i) {
    auto removed = cluster.run<Result<void>>(0, [&](FS& fs) { return fs.unlink(kRootInode, "f" + std::to_string(i)); });
    ASSERT_EQ(code_of(removed), ErrorCode{});
  }
  EXPECT_EQ(try_to_write(cluster, "instead", 60 * kMiB), ErrorCode{});
}

TEST_F(FullCluster, AWriterWaitsForFilesThatWereRemovedBeforeTheMasterRestarted) {
  SimCluster cluster(7, small_disks(3, kGiB));
  ASSERT_TRUE(cluster.start());
  ASSERT_EQ(try_to_write(cluster, "old", 8 * kMiB), ErrorCode{});
  cluster.simulator().run_for(301s);  // the mount's grants expire
  for (size_t i = 0; i < 3; ++i)
    cluster.server(i).memory_disk().set_capacity(kGiB + kMarginBytes -
                                                 cluster.chunk_server(i)->store().space().free_bytes);
  cluster.simulator().run_for(20s);
  ASSERT_EQ(code_of(cluster.run<Result<void>>(0, [](FS& fs) { return fs.unlink(kRootInode, "old"); })), ErrorCode{});
  cluster.stop_master(0);  // it writes a checkpoint, so the removal is not applied again
  cluster.simulator().run_for(300ms);
  if (cluster.master().running()) cluster.master().crash(Crash::kProcess);
  cluster.start_master();
  EXPECT_EQ(try_to_write(cluster, "new", 1000), ErrorCode{});
}

Task<Result<void>> write_and_report(FS& fs, size_t bytes, std::optional<Result<void>>* outcome) {
  *outcome = co_await write_new_file(fs, "large", bytes);
  co_return Result<void>();
}

TEST_F(FullCluster, AWriterWaitsForDisksThatFreeSpaceSlowly) {
  SimClusterOptions options = small_disks(3, kGiB);
  options.server.store.segment_size_bytes = 128 * kKiB;  // so that there are many to remove
  SimCluster cluster(11, options);
  ASSERT_TRUE(cluster.start());
  ASSERT_EQ(try_to_write(cluster, "old", 12 * kMiB), ErrorCode{});
  cluster.simulator().run_for(5s);
  for (size_t i = 0; i < 3; ++i) {
    leave(cluster, i, kMarginBytes);
    cluster.server(i).memory_disk().set_speed({.operation = 100ms});
  }
  cluster.simulator().run_for(5s);
  ASSERT_EQ(code_of(cluster.run<Result<void>>(0, [](FS& fs) { return fs.unlink(kRootInode, "old"); })), ErrorCode{});
  const TimePoint began = cluster.simulator().now();
  EXPECT_EQ(try_to_write(cluster, "new", 256 * kKiB), ErrorCode{});
  EXPECT_GT((cluster.simulator().now() - began) / 1s, 12) << "the disks were not slow";
}

TEST_F(FullCluster, AWriterUsesFreedSpaceAlsoAfterSeveralRefusals) {
  std::optional<Result<void>> written;
  SimClusterOptions options = small_disks(3, 2 * kGiB);
  options.server.store.segment_size_bytes = 4 * kMiB;  // so that little space is reserved in advance
  SimCluster cluster(10, options);
  ASSERT_TRUE(cluster.start());
  constexpr int kSmallFiles = 16;
  for (int i = 0; i < kSmallFiles; ++i)
    ASSERT_EQ(try_to_write(cluster, "f" + std::to_string(i), 1000), ErrorCode{});
  ASSERT_EQ(try_to_write(cluster, "old", 100 * kMiB), ErrorCode{});
  const auto remove = [&](const std::string& name) {
    return code_of(cluster.run<Result<void>>(0, [&](FS& fs) { return fs.unlink(kRootInode, name); }));
  };
  for (int i = 0; i < kSmallFiles; ++i) {
    for (size_t server = 0; server < 3; ++server)
      leave(cluster, server, kMarginBytes + 2 * kMiB);        // in all rounds together, too little for the file
    ASSERT_EQ(remove("f" + std::to_string(i)), ErrorCode{});  // so that the writer keeps waiting
    if (i == 3) cluster.run<Result<void>>(0, [&](FS& fs) { return write_and_report(fs, 63 * kMiB, &written); }, 1ms);
    cluster.simulator().run_for(1s);
  }
  ASSERT_FALSE(written);
  ASSERT_EQ(remove("old"), ErrorCode{});
  cluster.simulator().run_for(20s);
  EXPECT_EQ(code_of(written), ErrorCode{});
}

}  // namespace
}  // namespace cairn
