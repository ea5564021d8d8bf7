#include "fs/mount/gate/durable_wait.h"

#include <gtest/gtest.h>
#include <optional>

#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

class DurableWaitTest : public ::testing::Test {
 protected:
  static constexpr Duration kPatience = 60s;

  void begin() {
    wait_.begin({.backlog = [this] { return backlog_; },
                 .take_pages = [this] { return take_pages(); },
                 .sync = [this] { return sync(); }});
  }
  Task<void> take_pages() {
    backlog_.size += 4096;
    co_return;
  }
  Task<Result<void>> sync() {
    ++syncs_;
    co_await sync_ends_.wait();
    co_return outcome_;
  }
  void end_sync() {
    sync_ends_.notify_all();
    loop_.drain();
  }
  void run(std::optional<bool>& result) {
    tasks_.spawn(keep(wait_.run(), &result));
    loop_.drain();
  }

  ManualLoop loop_;
  FileSystem::Backlog backlog_{.size = 100};
  Result<void> outcome_;
  int syncs_ = 0;
  std::optional<bool> first_, second_, third_;
  Condition sync_ends_{loop_};
  DurableWait wait_{loop_, loop_, kPatience};
  TaskGroup tasks_{loop_, loop_};
};

TEST_F(DurableWaitTest, ASyncThatHadBegunDoesNotCount) {
  begin();
  run(first_);
  run(second_);
  run(third_);
  end_sync();
  EXPECT_EQ(first_, true);
  EXPECT_FALSE(second_.has_value());
  end_sync();
  EXPECT_EQ(second_, true);
  EXPECT_EQ(third_, true);
  EXPECT_EQ(syncs_, 2);
}

TEST_F(DurableWaitTest, GivesUpOnceWithoutProgressAndThenImmediately) {
  begin();
  run(first_);
  loop_.advance(kPatience - 1s);
  EXPECT_FALSE(first_.has_value());
  loop_.advance(1s);
  EXPECT_EQ(first_, false);
  run(second_);
  EXPECT_EQ(second_, false);
  --backlog_.size;
  run(third_);
  EXPECT_FALSE(third_.has_value());
  end_sync();
  end_sync();
  EXPECT_EQ(third_, true);
}

TEST_F(DurableWaitTest, ASlowLinkIsNoOutage) {
  begin();
  run(first_);
  for (int step = 0; step < 10; ++step) {
    loop_.advance(kPatience - 5s);
    --backlog_.size;
  }
  EXPECT_FALSE(first_.has_value());
}

TEST_F(DurableWaitTest, OtherFilesDoNotProlongTheWaitForOneThatIsStuck) {
  begin();
  run(first_);
  for (int second = 0; second < kPatience / 1s; ++second) {
    backlog_.size = second % 2 == 0 ? 5000 : 100;
    loop_.advance(1s);
  }
  EXPECT_EQ(first_, false);
}

TEST_F(DurableWaitTest, AFailedSyncIsRepeated) {
  begin();
  outcome_ = Error(ErrorCode::kIo);
  run(first_);
  end_sync();
  outcome_ = {};
  loop_.advance(1s);
  EXPECT_FALSE(first_.has_value());
  end_sync();
  EXPECT_EQ(first_, true);
}

TEST_F(DurableWaitTest, PagesOfMappingsComeBeforeTheSync) {
  backlog_ = {.has_mappings = true};
  begin();
  run(first_);
  EXPECT_EQ(syncs_, 1);
}

TEST_F(DurableWaitTest, NothingIsDurableBeforeTheTakeover) {
  backlog_ = {};
  run(first_);
  loop_.advance(10s);
  EXPECT_FALSE(first_.has_value());
  begin();
  loop_.advance(1s);
  EXPECT_EQ(first_, true);
}

TEST_F(DurableWaitTest, TheEndReleasesAllCalls) {
  begin();
  run(first_);
  wait_.end();
  run(second_);
  EXPECT_EQ(first_, false);
  EXPECT_EQ(second_, false);
}

}  // namespace
}  // namespace cairn
