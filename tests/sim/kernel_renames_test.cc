// Mount 0 renames a file while the kernel of mount 1 is between the lookups of its two names.
#include <functional>
#include <gtest/gtest.h>
#include <string>

#include "tests/sim/late_followers.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

// The parameter is the thread that calls on mount 1.
class RacingRenames : public Kernels, public testing::WithParamInterface<uint32_t> {
 protected:
  static constexpr int kRounds = 16;

  void SetUp() override {
    SimKernelSettings slow = settings();
    slow.late_max = 20ms;
    slow.late_one_in = 1;
    slow.thread = GetParam();
    start({settings(), slow});
    for (const char* path : {"/new", "/taken"})
      ASSERT_EQ(0, run(0, kernel(0).mkdir(path)));
  }
  void create(const std::string& path) { EXPECT_EQ(0, run(0, kernel(0).close(open(0, path)))); }
  void choose_names(int round) {
    from_ = "/new/" + std::to_string(round);
    to_ = "/taken/" + std::to_string(round);
  }
  // Returns the results of both mounts. Mount 0 begins later in each round.
  std::pair<int, int> race(int round, Task<int> call) {
    const auto slow = begin(1, std::move(call));
    cluster_->simulator().run_for(round * 4ms);
    const int fast = run(0, kernel(0).rename(from_, to_));
    EXPECT_TRUE(cluster_->simulator().run_until([&] { return slow->has_value(); }, 10s));
    return {fast, slow->value_or(ETIMEDOUT)};
  }
  void expect_one_winner(const std::function<void()>& prepare) {
    for (int round = 0; round < kRounds; ++round) {
      choose_names(round);
      prepare();
      const auto [fast, slow] = race(round, kernel(1).rename(from_, to_));
      EXPECT_EQ(0, std::min(fast, slow)) << round;
      EXPECT_EQ(ENOENT, std::max(fast, slow)) << round;
    }
  }

  std::string from_, to_;
};
INSTANTIATE_TEST_SUITE_P(Thread, RacingRenames, testing::Values(0U, 77U));

TEST_P(RacingRenames, OnlyOneSucceeds) {
  expect_one_winner([this] { create(from_); });
}

TEST_P(RacingRenames, OnlyOneSucceedsWhileOtherNamesGetStandIns) {
  expect_one_winner([this] {
    create(from_);
    create(from_ + "-other");
    EXPECT_EQ(0, run(1, kernel(1).stat(from_ + "-other")).error);
    EXPECT_EQ(0, run(0, kernel(0).rename(from_ + "-other", to_ + "-other")));
    EXPECT_EQ(0, run(1, kernel(1).stat(to_ + "-other")).error);
  });
}

TEST_P(RacingRenames, OnlyOneReplacesATarget) {
  expect_one_winner([this] {
    create(from_);
    create(to_);
    EXPECT_EQ(0, run(1, kernel(1).stat(to_)).error);
  });
}

TEST_P(RacingRenames, OnlyOneMovesACachedName) {
  expect_one_winner([this] {
    create(from_);
    cluster_->simulator().run_for(6s);  // names get timeouts again
    for (size_t i : {1, 1})
      EXPECT_EQ(0, run(i, kernel(i).stat(from_)).error);
  });
}

TEST_P(RacingRenames, OnlyOneMovesAFileWithAnotherLink) {
  expect_one_winner([this] {
    create(from_);
    EXPECT_EQ(0, run(0, kernel(0).link(from_, from_ + "-link")));
  });
}

TEST_P(RacingRenames, ALinkOntoTheNewNameGetsNoEstale) {
  for (int round = 0; round < kRounds; ++round) {
    choose_names(round);
    create(from_);
    const int error = race(round, kernel(1).link(from_, to_)).second;
    EXPECT_TRUE(error == 0 || error == EEXIST || error == ENOENT) << round << ": " << error;
  }
}

TEST_P(RacingRenames, OtherCallsFindTheNewName) {
  make_followers_late(*cluster_);
  for (int round = 0; round < kRounds; ++round) {
    choose_names(round);
    create(from_);
    cluster_->simulator().run_for(round % 4 * 1s);
    const uint64_t inode = run(1, kernel(1).stat(from_)).value.inode;
    ASSERT_EQ(0, run(0, kernel(0).rename(from_, to_)));
    if (round % 3 == 0) EXPECT_EQ(EEXIST, run(1, kernel(1).mkdir(to_)));
    if (round % 3 == 1) EXPECT_EQ(0, run(1, kernel(1).open(to_, O_RDWR | O_CREAT)).error);
    EXPECT_EQ(inode, run(1, kernel(1).stat(to_)).value.inode);
  }
}

TEST_P(RacingRenames, HardLinksRemainOneInode) {
  create("/a");
  ASSERT_EQ(0, run(0, kernel(0).link("/a", "/b")));
  const SimKernel::InodePtr inode = run(1, kernel(1).hold("/a")).value;
  EXPECT_EQ(inode, run(1, kernel(1).hold("/b")).value);
  EXPECT_EQ(0, run(1, kernel(1).rename("/b", "/a")));
  EXPECT_EQ(2U, run(1, kernel(1).stat("/a")).value.nlink);
  ASSERT_EQ(0, run(1, kernel(1).unlink("/a")));
  kernel(1).drop_untimed_names(true);
  EXPECT_EQ(inode, run(1, kernel(1).hold("/b")).value);
}

// For the mount, a call that follows ESTALE is the kernel's last attempt.
TEST_P(RacingRenames, ARaceDuringARetryGivesNoEstale) {
  create("/gone");
  const SimKernel::InodePtr gone = run(1, kernel(1).hold("/gone")).value;
  ASSERT_EQ(0, run(0, kernel(0).unlink("/gone")));
  for (int round = 0; round < kRounds; ++round) {
    choose_names(round);
    create(from_);
    ASSERT_EQ(ESTALE, run(1, kernel(1).stat_held(gone)).error);
    const auto [fast, slow] = race(round, kernel(1).rename(from_, to_));
    EXPECT_NE(ESTALE, slow) << round;
    if (GetParam() != 0) EXPECT_EQ(ENOENT, fast + slow) << round;  // for thread 0, see docs/limits.md
  }
}

TEST_F(Kernels, AnUnlinkFailsIfAnEarlierCopyIsLostMeanwhile) {
  silence_ends_sessions_ = true;
  start(settings(), {.names_local = true});
  cluster_->simulator().run_for(2s);
  ASSERT_EQ(0, run(0, kernel(0).fsync(open(0, "/original"))));
  write(0, open(0, "/copy"), 0, "data");
  ASSERT_EQ(0, run(0, kernel(0).stat("/original")).error);
  cluster_->mount_node(0).pause();
  const auto removed = begin(0, kernel(0).unlink("/original"));
  cluster_->simulator().run_for(15s);
  cluster_->mount_node(0).resume();
  cluster_->simulator().run_for(5s);
  EXPECT_EQ(EIO, *removed);
  EXPECT_EQ(0, run(1, kernel(1).stat("/original")).error);
}

}  // namespace
}  // namespace cairn
