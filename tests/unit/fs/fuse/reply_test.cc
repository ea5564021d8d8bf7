#define FUSE_USE_VERSION 314

#include "fs/fuse/reply.h"

#include <fuse_lowlevel.h>
#include <gtest/gtest.h>
#include <set>

#include "common/namespace/snapshot_inodes.h"
#include "tests/unit/fs/fuse/simulated_loop.h"

namespace cairn {
namespace {

TEST(ToStat, KeepsNanosecondsAlsoBefore1970) {
  Attributes attributes{.inode = InodeId(5), .mode = 0644, .atime = -1, .mtime = 1'500'000'000'000'000'007};
  struct stat out = to_stat(attributes);
  EXPECT_EQ(-1, out.st_atim.tv_sec);
  EXPECT_EQ(999'999'999, out.st_atim.tv_nsec);
  EXPECT_EQ(1'500'000'000, out.st_mtim.tv_sec);
  EXPECT_EQ(7, out.st_mtim.tv_nsec);
}

TEST(ToStat, TypesModesAndBlocks) {
  Attributes attributes{
      .inode = InodeId(5), .type = FileType::kDirectory, .mode = 01777, .nlink = 3, .size = 10, .allocated_bytes = 513};
  struct stat out = to_stat(attributes);
  EXPECT_EQ(S_IFDIR | 01777u, out.st_mode);
  EXPECT_EQ(2, out.st_blocks);  // blocks of 512 bytes
  EXPECT_EQ(10, out.st_size);
  EXPECT_EQ(3u, out.st_nlink);
  EXPECT_EQ(5u, out.st_ino);
}

TEST(ToEntryParam, CarriesWhatIsLeftOfTheLease) {
  fuse_entry_param param = to_entry_param({.inode = InodeId(5)}, {.name = 250ms, .attributes = 500ms});
  EXPECT_DOUBLE_EQ(0.25, param.entry_timeout);
  EXPECT_DOUBLE_EQ(0.5, param.attr_timeout);
  EXPECT_EQ(5u, param.ino);
}

TEST(Reply, InodeNumbersInSnapshotsAreDistinctAndExactInJavaScript) {
  std::set<uint64_t> shown;
  const auto show = [&shown](InodeId inode) { return shown.insert(to_stat({.inode = inode}).st_ino).second; };
  for (uint64_t slot = 0; slot < kSnapshotSlots; ++slot)
    ASSERT_TRUE(show(snapshot_inode(slot, 7)));
  for (uint64_t block = 0; block < 1024; ++block)  // after recoveries of the metadata
    ASSERT_TRUE(show(snapshot_inode(kSnapshotSlots - 1, ((block + 1) << kLiveInodeBits) - 1)));
  EXPECT_TRUE(show(InodeId(7)));
  EXPECT_LT(*shown.rbegin(), uint64_t{1} << 53);
}

TEST(RequestGate, TakesMoreWritesWhileARecallIsBlocked) {
  SimulatedLoop loop;
  RequestGate gate;
  const Reply write({.bytes = RequestGate::kBytesMax}, gate, loop.world().clock());
  bool is_open = false;
  gate.when_open([&is_open] { is_open = true; });
  EXPECT_TRUE(gate.full());
  gate.force_open(true);
  EXPECT_TRUE(is_open && !gate.full());
  gate.force_open(false);
  EXPECT_TRUE(gate.full());
}

}  // namespace
}  // namespace cairn
