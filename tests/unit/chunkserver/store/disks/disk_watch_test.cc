#include "chunkserver/store/disks/disk_watch.h"

#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class DiskWatchTest : public ::testing::Test {
 protected:
  DiskWatchTest() {
    node_.start([this](World& world) {
      EXPECT_TRUE(world.disk().make_folder("/data"));
      const auto given_up = [this](const GivenUpDisk& disk) {
        reasons_.push_back(disk.why);
        return takes_it_;
      };
      auto watch = std::make_shared<DiskWatch>(
          world, "/data", given_up, [this](const Error&) { ++failures_; }, [this] { return work_; });
      watch->start();
      return watch;
    });
  }
  void each_sync_takes(Duration time) { node_.memory_disk().set_speed({.sync = time}); }

  bool takes_it_ = true;
  DiskWork work_;
  int failures_ = 0;
  std::vector<std::string> reasons_;
  Simulator simulator_{7};
  SimNode& node_ = simulator_.add_node("server");
};

TEST_F(DiskWatchTest, LeavesADiskAloneThatWorks) {
  each_sync_takes(20ms);
  simulator_.run_for(1h);
  each_sync_takes(900ms);  // too fast for clients to notice
  simulator_.run_for(1h);
  EXPECT_TRUE(reasons_.empty()) << reasons_.front();
}

TEST_F(DiskWatchTest, WaitsForABusyDiskUntilItIsStuck) {
  each_sync_takes(1ms);
  simulator_.run_for(1min);
  work_ = {.jobs = 80, .busy = true, .hard_disk = true};
  for (const Duration time : {2s, 30s}) {
    each_sync_takes(time);
    simulator_.run_for(10min);
  }
  EXPECT_TRUE(reasons_.empty()) << reasons_.front();
  work_.stuck = true;
  simulator_.run_for(1min);
  EXPECT_EQ(reasons_.size(), 1u);
}

TEST_F(DiskWatchTest, AHardDiskThatFinishesFewJobsIsNotBusy) {
  each_sync_takes(25ms);  // 15 ms of it for the disk
  simulator_.run_for(1min);
  work_ = {.jobs = 5, .busy = true, .hard_disk = true};
  each_sync_takes(900ms);
  simulator_.run_for(DiskWatch::kPeriod);
  each_sync_takes(1510ms);
  simulator_.run_for(90s);
  EXPECT_EQ(reasons_.size(), 1u);
}

TEST_F(DiskWatchTest, GivesUpADiskThatHangs) {
  simulator_.run_for(1min);
  each_sync_takes(24h);
  simulator_.run_for(DiskWatch::kPeriod + DiskWatch::kHangs + 1s);
  ASSERT_EQ(reasons_.size(), 1u);
  EXPECT_NE(reasons_.front().find("hangs"), std::string::npos) << reasons_.front();
  simulator_.run_for(1h);
  EXPECT_EQ(reasons_.size(), 1u);
}

TEST_F(DiskWatchTest, ReportsAnIdleDiskThatFailsButNotAFullOne) {
  node_.memory_disk().set_capacity(0);
  simulator_.run_for(1min);
  EXPECT_EQ(failures_, 0);
  node_.memory_disk().set_detached(true);
  simulator_.run_for(DiskWatch::kPeriod + 1s);
  EXPECT_EQ(failures_, 1);
}

TEST_F(DiskWatchTest, SaysItAgainWhereTheDiskWasKept) {
  takes_it_ = false;
  each_sync_takes(1min);
  simulator_.run_for(3min);
  EXPECT_GE(reasons_.size(), 2u);
  each_sync_takes(1ms);
  simulator_.run_for(2min);
  reasons_.clear();
  simulator_.run_for(1h);
  EXPECT_TRUE(reasons_.empty()) << reasons_.front();
}

TEST_F(DiskWatchTest, GivesUpADiskThatCrawls) {
  each_sync_takes(5ms);
  simulator_.run_for(10min);
  each_sync_takes(2s);
  simulator_.run_for((DiskWatch::kPeriod + 2s) * (DiskWatch::kSlowOnes - 1));
  EXPECT_TRUE(reasons_.empty()) << "the disk may just be busy";
  simulator_.run_for(2 * DiskWatch::kPeriod);
  ASSERT_EQ(reasons_.size(), 1u);
  EXPECT_NE(reasons_.front().find("times slower"), std::string::npos) << reasons_.front();
}

}  // namespace
}  // namespace cairn
