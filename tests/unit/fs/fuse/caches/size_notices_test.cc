#include "fs/fuse/caches/size_notices.h"

#include <gtest/gtest.h>

#include "fs/fuse/caches/notifier.h"
#include "tests/unit/fs/fuse/simulated_loop.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Also the kernel, in which notices take effect late.
class SizeNoticesTest : public ::testing::Test, public KernelNotifications {
 protected:
  using Kind = Notification::Kind;

  SizeNoticesTest() {
    inodes_.looked_up(*file_, FileType::kRegular);
    file_->told({.inode = file_->id(), .size = 100}, 1h);
    file_->pages_given();
  }
  Task<int> notify(Notification what, std::shared_ptr<std::atomic<bool>> begun) override {
    if (what.kind == Kind::kSize) (void)co_await tasks_.sleep_for(50ms);
    *begun = true;
    applied_.push_back(what.kind);
    co_return 0;
  }

  Task<void> extend() { (void)co_await notifier_.sizes().extend(file_, 200); }
  Task<void> recall_during_a_notice() {
    tasks_.spawn(extend());
    (void)co_await tasks_.sleep_for(1ms);
    co_await notifier_.forget_pages(file_->id());
  }
  Task<void> and_stop(Task<void> work) {
    co_await std::move(work);
    co_await tasks_.stop();
    co_await notifier_.stop();
  }

  SimulatedLoop loop_;
  KernelInodes inodes_{loop_.world().clock(), 5s};
  InodeRef file_ = inodes_.get(InodeId(2));
  Notifier notifier_{loop_.world(), *this, inodes_, [] {}};
  TaskGroup tasks_{loop_.world().executor(), loop_.world().clock()};
  std::vector<Kind> applied_;
};

TEST_F(SizeNoticesTest, ARecallWaitsForANotice) {
  loop_.run(and_stop(recall_during_a_notice()));
  EXPECT_EQ((std::vector{Kind::kSize, Kind::kPages}), applied_);
}

TEST_F(SizeNoticesTest, TheLastPageIsDroppedFirstDuringADirectWrite) {
  PageTraffic::Write write(file_->traffic(), {100, 200}, {}, PageTraffic::WriteWay::kDirect);
  loop_.run(and_stop(extend()));
  EXPECT_EQ((std::vector{Kind::kPages, Kind::kSize}), applied_);
}

}  // namespace
}  // namespace cairn
