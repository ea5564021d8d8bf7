// fallocate in a cluster: reserved space counts as used by the file, and is not available to others.
#include <gtest/gtest.h>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

constexpr auto kWanted = [] { return true; };

struct Space {
  uint64_t taken = 0, free = 0;  // by the file; in the cluster
};

Task<Result<Space>> space(FS& fs, InodeId inode) {
  Result<AttributesView> seen = co_await fs.get_attributes(inode);
  if (!seen) co_return seen.error();
  Result<StatFsReply> all = co_await fs.stat_fs(inode);
  if (!all) co_return all.error();
  co_return Space{seen->attributes.allocated_bytes, all->free_bytes};
}

class Reserved : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster.start());
    auto made = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); });
    ASSERT_TRUE(made && *made);
    file = **made;
  }
  Result<void> change(FS::RangeChange change, uint64_t offset, uint64_t length, bool keep_size) {
    auto done = cluster.run<Result<void>>(
        0, [&](FS& fs) { return fs.change_range(file.handle, change, offset, length, keep_size, kWanted); });
    return done.value_or(Error(ErrorCode::kTimeout));
  }
  Space space_on(size_t mount) {
    auto found = cluster.run<Result<Space>>(mount, [&](FS& fs) { return space(fs, file.inode); });
    EXPECT_TRUE(found && *found);
    return **found;
  }

  void pause_servers_for(Duration time) {
    for (size_t i = 0; i < cluster.servers(); ++i) {
      cluster.server(i).pause();
      cluster.simulator().after(time, [this, i] { cluster.server(i).resume(); });
    }
  }

  SimCluster cluster{3, {.mounts = 2}};
  OpenFile file;
};

TEST_F(Reserved, IsSeenAtOnceHereAndElsewhere) {
  const uint64_t free = space_on(1).free;
  EXPECT_TRUE(change(FS::RangeChange::kAllocate, 100, kGiB, true));
  const uint64_t reserved = kGiB + kBlockSizeBytes;  // it begins and ends within a block
  EXPECT_EQ(space_on(0).taken, reserved);
  EXPECT_EQ(space_on(1).taken, reserved);
  EXPECT_LE(space_on(1).free, free - reserved);
  EXPECT_TRUE(change(FS::RangeChange::kPunch, 0, kGiB, true));
  EXPECT_EQ(space_on(1).taken, kBlockSizeBytes);
}

TEST_F(Reserved, RoomIsPromisedOnce) {
  const uint64_t free = space_on(0).free;
  EXPECT_TRUE(change(FS::RangeChange::kAllocate, 0, free - kMiB, true));
  EXPECT_LE(space_on(1).free, kMiB);
  EXPECT_TRUE(change(FS::RangeChange::kAllocate, 0, free - kMiB, false)) << "it has that already";
  EXPECT_TRUE(change(FS::RangeChange::kAllocate, free, kGiB, false).failed_with(ErrorCode::kNoSpace));
  EXPECT_TRUE(change(FS::RangeChange::kAllocate, 0, 2 * free, false).failed_with(ErrorCode::kNoSpace));
}

TEST_F(Reserved, ANewLeaderWaitsForTheSpaceOfItsChunkservers) {
  pause_servers_for(std::chrono::seconds(8));
  cluster.crash_masters(Crash::kProcess);  // all, so that none remembers an earlier report
  cluster.start_masters();
  EXPECT_TRUE(change(FS::RangeChange::kAllocate, 0, kGiB, false));
}

TEST_F(Reserved, AShortSilenceOfTheChunkserversIsNoFullCluster) {
  const uint64_t free = space_on(0).free;
  pause_servers_for(std::chrono::seconds(8));
  cluster.simulator().run_for(std::chrono::seconds(5));
  EXPECT_EQ(space_on(0).free, free);
}

TEST_F(Reserved, ChunkserversThatStayDownHaveNoSpace) {
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.server(i).crash(Crash::kProcess);
  cluster.simulator().run_for(std::chrono::seconds(5));
  EXPECT_EQ(space_on(0).free, 0);
}

}  // namespace
}  // namespace cairn
