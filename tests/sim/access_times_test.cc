// What other mounts see of access times.
#include <gtest/gtest.h>

#include "common/namespace/access_time.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Mount 1 has cached the attributes of a file whose access time is ancient. Mount 0 then reads the file.
class OldAccessTime : public testing::Test {
 protected:
  static constexpr FileTime kAncient = -365 * kAccessTimeDay;

  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    const auto file = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "input"); });
    ASSERT_TRUE(file && *file);
    file_ = (*file)->inode;
    ASSERT_TRUE(*cluster_.run<Result<void>>(0, [this](FS& fs) { return overwrite(fs, file_, "data"); }));
    change(0, {.atime = kAncient});
    cluster_.simulator().run_for(5s);
    for (size_t mount : {1, 0, 1})
      ASSERT_EQ(kAncient, atime(mount));
    ASSERT_TRUE(*cluster_.run<Result<Payload>>(0, [this](FS& fs) { return read_range(fs, file_, 0, 4); }));
    read_at_ = atime(0);
    ASSERT_GT(read_at_, kAncient);
  }
  void change(size_t mount, FS::Changes changes) {
    ASSERT_TRUE(
        *cluster_.run<Result<AttributesView>>(mount, [&](FS& fs) { return fs.set_attributes(file_, changes); }));
  }
  FileTime atime(size_t mount) {
    const auto view = cluster_.run<Result<AttributesView>>(mount, [this](FS& fs) { return fs.get_attributes(file_); });
    return view && *view ? (*view)->attributes.atime : 0;
  }

  SimCluster cluster_{5, {.mounts = 2, .client = {.access_times = AccessTimeRule::kRelative}}};
  InodeId file_;
  FileTime read_at_ = 0;
};

TEST_F(OldAccessTime, IsReplacedOnOtherMountsWithinSeconds) {
  cluster_.simulator().run_for(15s);
  EXPECT_EQ(read_at_, atime(1));
}

TEST_F(OldAccessTime, AChmodElsewhereKeepsTheNewOne) {
  change(1, {.mode = 0600});
  EXPECT_EQ(read_at_, atime(1));
}

TEST_F(OldAccessTime, AWriteElsewhereKeepsTheNewOne) {
  ASSERT_TRUE(*cluster_.run<Result<void>>(1, [this](FS& fs) { return overwrite(fs, file_, "more"); }));
  cluster_.simulator().run_for(15s);
  EXPECT_EQ(read_at_, atime(1));
}

TEST_F(OldAccessTime, ATimeThatAnotherMountSetsAfterTheReadStays) {
  change(1, {.atime = kAncient + 1});
  cluster_.simulator().run_for(30s);
  EXPECT_EQ(kAncient + 1, atime(0));
  EXPECT_EQ(kAncient + 1, atime(1));
}

TEST_F(OldAccessTime, TheReaderDoesNotWaitForAStoppedMount) {
  cluster_.mount_node(1).pause();
  const TimePoint before = cluster_.simulator().now();
  const auto sync = [](FS& fs) { return fs.sync_all(kNever); };  // reports the access time
  ASSERT_TRUE(*cluster_.run<Result<void>>(0, sync));
  EXPECT_EQ(read_at_, atime(0));
  EXPECT_LT(cluster_.simulator().now() - before, 1s);
  cluster_.mount_node(1).resume();
  cluster_.simulator().run_for(1s);
  EXPECT_EQ(read_at_, atime(1));
}

Task<Result<void>> unmount_after_read(FS& fs) {
  fs.callers_are_gone();
  return fs.close(kNever);
}

TEST_F(OldAccessTime, AnUnmountReportsIt) {
  ASSERT_TRUE(*cluster_.run<Result<void>>(0, unmount_after_read));
  cluster_.simulator().run_for(1s);
  EXPECT_EQ(read_at_, atime(1));
}

TEST_F(OldAccessTime, AnUnmountWithoutMastersDoesNotWaitToReportIt) {
  cluster_.pause_masters();
  cluster_.simulator().run_for(14s);
  const TimePoint before = cluster_.simulator().now();
  ASSERT_TRUE(*cluster_.run<Result<void>>(0, unmount_after_read));
  EXPECT_LT(cluster_.simulator().now() - before, 8s);
}

}  // namespace
}  // namespace cairn
