#include "fs/client/write/write_back.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <vector>

#include "common/sim/sim_world.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

class WriteBackTest : public testing::Test {
 protected:
  WriteBackTest() {
    node_.start();
    simulator_.run_for(0ms);
    tasks_ = std::make_unique<TaskGroup>(node_.executor(), node_.clock());
    began_ = node_.clock().now();
  }
  Task<Result<void>> sync(std::vector<Duration>* times) {
    times->push_back(node_.clock().now() - began_);
    if (!answers_) co_return Error(ErrorCode::kIo);
    pending_.committed(pending_.state());
    pending_.clean();
    co_return Result<void>();
  }
  WriteBack write_back(std::vector<Duration>& times) {
    return WriteBack(pending_, due_, *tasks_, [this, &times] { return sync(&times); });
  }

  Simulator simulator_{1};
  SimNode& node_ = simulator_.add_node("client");
  Attributes known_;
  PendingAttributes pending_{known_};
  TimePoint due_{};
  bool answers_ = true;
  TimePoint began_;
  std::vector<Duration> times_;  // of the syncs
  std::unique_ptr<TaskGroup> tasks_;
};

TEST_F(WriteBackTest, WritesWithin300MillisecondsAreSyncedOnce) {
  WriteBack write_back = this->write_back(times_);
  for (int i = 0; i < 3; ++i) {
    pending_.written(0, 1, 1);
    write_back.plan();
    simulator_.run_for(90ms);
  }
  EXPECT_THAT(times_, IsEmpty());
  EXPECT_TRUE(write_back.planned());
  simulator_.run_for(10s);
  EXPECT_THAT(times_, ElementsAre(300ms));
  EXPECT_FALSE(write_back.planned());
}

TEST_F(WriteBackTest, AllDirtyFilesAreSyncedWhenTheFirstIsDue) {
  std::vector<Duration> others;
  WriteBack one = write_back(times_);
  WriteBack other = write_back(others);
  one.plan();
  simulator_.run_for(200ms);
  other.plan();
  simulator_.run_for(1s);
  EXPECT_THAT(times_, ElementsAre(300ms));
  EXPECT_EQ(times_, others);
}

TEST_F(WriteBackTest, ASyncWithoutAnAnswerIsRepeatedEverySecond) {
  WriteBack write_back = this->write_back(times_);
  answers_ = false;
  pending_.written(0, 1, 1);
  write_back.plan();
  simulator_.run_for(2s);
  answers_ = true;
  simulator_.run_for(10s);
  EXPECT_THAT(times_, ElementsAre(300ms, 1300ms, 2300ms));
}

TEST_F(WriteBackTest, FilesThatAreClosedWithin25MillisecondsAreSyncedTogether) {
  std::vector<Duration> others;
  WriteBack one = write_back(times_);
  WriteBack other = write_back(others);
  simulator_.run_for(kCloseBeat - node_.clock().now().time_since_epoch() % kCloseBeat + 5ms);
  one.last_close();
  simulator_.run_for(15ms);
  other.last_close();
  simulator_.run_for(1s);
  ASSERT_EQ(times_.size(), 1u);
  EXPECT_EQ(times_, others);
}

}  // namespace
}  // namespace cairn
