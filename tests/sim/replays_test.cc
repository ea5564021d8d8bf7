// Which calls mount 1 replays for the changes of mount 0. `cairn_sim --kernel --inotify` adds races and faults.
#include <algorithm>
#include <gtest/gtest.h>

#include "tests/sim/change_follower.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

class Replays : public Kernels {
 protected:
  using Kind = ReplayCall::Kind;
  using Kinds = std::vector<Kind>;

  void SetUp() override {
    second_inotify_ = InotifyMode::kWatched;
    start(settings());
    const auto begin_list = [](FileSystem& fs) { return begin_change_list(fs, kRootInode); };
    ASSERT_TRUE(cluster_->run<Result<void>>(0, begin_list).value_or(Error(ErrorCode::kTimeout)));
    ASSERT_EQ(0, run(0, kernel(0).mkdir("/d")));
    ASSERT_EQ(0, run(1, kernel(1).watch("/d")));
    replayed();
  }
  void write_file(const std::string& path) {
    const SimKernel::FilePtr file = open(0, path);
    write(0, file, 0, "data");
    EXPECT_EQ(0, run(0, kernel(0).close(file)));
  }
  Kinds replayed() {
    cluster_->simulator().run_for(3s);
    return kernel(1).take_replayed();
  }
};

TEST_F(Replays, OpenNoFileThatIsBeingExecuted) {
  write_file("/d/f");
  EXPECT_EQ(replayed(), (Kinds{Kind::kCreateFile, Kind::kModify, Kind::kCloseWrite}));
  ASSERT_EQ(0, run(1, kernel(1).chmod("/d/f", 0755)));
  constexpr int kForExecve = 040;  // __FMODE_EXEC
  const SimKernel::FilePtr program = run(1, kernel(1).open("/d/f", O_RDONLY | kForExecve)).value;
  write_file("/d/f");
  EXPECT_EQ(replayed(), (Kinds{Kind::kModify, Kind::kAttributes}));
  ASSERT_EQ(0, run(1, kernel(1).close(program)));
  write_file("/d/f");
  EXPECT_EQ(replayed(), (Kinds{Kind::kModify, Kind::kCloseWrite}));
}

TEST_F(Replays, ModifyAFileWhoseLastPageMayBeCleared) {
  write_file("/d/f");
  const SimKernel::FilePtr reader = open(1, "/d/f", O_RDONLY);
  ASSERT_EQ("data", read(1, reader));
  ASSERT_EQ(0, run(0, kernel(0).truncate("/d/f", 2)));
  ASSERT_EQ(2U, run(1, kernel(1).fstat(reader)).value.size);
  replayed();
  KernelInode& known = *mounts_[1]->inodes().find(InodeId(SimKernel::inode_of(reader)));
  known.report(&KernelSize::read_answered, ByteRange{0, 4096}, 4U);  // a READ overtakes the next write's event
  ASSERT_NE(0U, known.size().cleared_end());
  write_file("/d/f");
  EXPECT_EQ(replayed(), (Kinds{Kind::kModify, Kind::kCloseWrite}));
}

TEST_F(Replays, UnlinkAWatchedFileOnlyWhenItIsGone) {
  write_file("/f");
  ASSERT_EQ(0, run(0, kernel(0).link("/f", "/g")));
  replayed();
  ASSERT_EQ(0, run(1, kernel(1).watch("/f")));
  ASSERT_EQ(0, run(0, kernel(0).unlink("/f")));
  EXPECT_EQ(replayed(), (Kinds{Kind::kAttributes, Kind::kRemoveFile}));  // the last call removes a ghost
  ASSERT_EQ(0, run(0, kernel(0).unlink("/g")));
  EXPECT_EQ(replayed(), (Kinds{Kind::kRemoveFile, Kind::kRemoveFile}));
}

TEST_F(Replays, HideNoRemovedDirectoryAboveALiveOne) {
  for (const char* path : {"/d/old", "/d/old/live", "/d/empty", "/elsewhere"})
    ASSERT_EQ(0, run(1, kernel(1).mkdir(path)));
  ASSERT_EQ(0, run(0, kernel(0).rename("/d/old/live", "/elsewhere/live")));
  ASSERT_EQ(0, run(0, kernel(0).rmdir("/d/old")));
  EXPECT_EQ(0, std::ranges::count(replayed(), Kind::kRemoveDirectory));
  ASSERT_EQ(0, run(0, kernel(0).rmdir("/d/empty")));
  EXPECT_EQ(1, std::ranges::count(replayed(), Kind::kRemoveDirectory));
}

TEST_F(Replays, AnnounceADirectoryThatAProgramHasFoundFirstAndKeepItsMounts) {
  ASSERT_EQ(0, run(0, kernel(0).mkdir("/staged")));
  replayed();
  ASSERT_EQ(0, run(0, kernel(0).mkdir("/d/new")));
  ASSERT_EQ(0, run(1, kernel(1).mount_on("/d/new")));
  EXPECT_EQ(replayed(), Kinds{Kind::kCreateDirectory});
  ASSERT_EQ(0, run(0, kernel(0).rename("/staged", "/d/moved")));
  ASSERT_EQ(0, run(1, kernel(1).mount_on("/d/moved")));
  EXPECT_EQ(2, std::ranges::count(replayed(), Kind::kMove));  // one call for each name
  EXPECT_EQ(kernel(1).last_events(), (std::map<std::string, bool>{{"/d/moved", true}, {"/d/new", true}}));
  EXPECT_TRUE(kernel(1).unmounted().empty());
}

TEST_F(Replays, LeaveNoGhostInTheKernel) {
  write_file("/d/f");
  ASSERT_FALSE(replayed().empty());
  const SimKernel::InodePtr found = run(1, kernel(1).hold("/d/f")).value;
  EXPECT_EQ(run(1, kernel(1).stat_held(found)).value.size, 4U);
}

TEST_F(Replays, LeaveNoOldModeInTheKernel) {
  for (const char* path : {"/above", "/above/watched"})
    ASSERT_EQ(0, run(0, kernel(0).mkdir(path)));
  const SimKernel::InodePtr above = run(1, kernel(1).hold("/above")).value;
  ASSERT_EQ(0, run(1, kernel(1).watch("/above/watched")));
  replayed();
  ASSERT_EQ(0, run(0, kernel(0).chmod("/above", 0700)));
  ASSERT_EQ(0, run(0, kernel(0).mkdir("/above/watched/new")));
  ASSERT_FALSE(replayed().empty());
  EXPECT_EQ(run(1, kernel(1).stat_held(above)).value.mode & 0777, 0700U);
}

TEST_F(Replays, WaitForTheEndOfABurst) {
  constexpr int kBurstLength = 1500;
  for (int number = 0; number < kBurstLength; ++number) {
    ASSERT_EQ(0, run(0, kernel(0).mkdir("/d/" + std::to_string(number))));
    cluster_->simulator().run_for(500us);
  }
  EXPECT_EQ(kernel(1).take_replayed(), Kinds());
  EXPECT_EQ(replayed().size(), kBurstLength);
}

TEST_F(Replays, WaitForABurstThatIsSlowAndContinuesInANewDirectory) {
  const auto create = [this](const std::string& path, Duration pause) {
    ASSERT_EQ(0, run(0, kernel(0).mkdir(path)));
    cluster_->simulator().run_for(pause);
  };
  for (int number = 0; number < 30; ++number)
    create("/d/early" + std::to_string(number), 20ms);
  EXPECT_LE(kernel(1).take_replayed().size(), 20U);
  create("/d/tree", 0ms);
  for (int number = 0; number < 100; ++number)
    create("/d/tree/" + std::to_string(number), 20ms);
  EXPECT_EQ(kernel(1).take_replayed(), Kinds());
  for (int number = 100; number < 250; ++number)
    create("/d/tree/" + std::to_string(number), 20ms);
  EXPECT_FALSE(kernel(1).take_replayed().empty());  // no burst delays events for more than 5 s
}

TEST_F(Replays, SkipOwnChangesAndThoseThatNobodyWatches) {
  ASSERT_EQ(0, run(1, kernel(1).mkdir("/d/own")));
  write_file("/d/own/f");
  EXPECT_EQ(replayed(), Kinds());
}

}  // namespace
}  // namespace cairn
