// A mount must answer a recall of its dirty mapped pages while one of its own calls waits at the masters.
#include <cerrno>
#include <fcntl.h>
#include <functional>
#include <gtest/gtest.h>
#include <set>
#include <string>

#include "tests/sim/sleep_on.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

class RecallOfAMappedPage : public Kernels {
 protected:
  void SetUp() override { start(settings(), {.clone_min_bytes = 1}); }

  // Creates a file on the second mount, and stores into it on the first one.
  void store_into_new_file() {
    const std::string path = "/x" + std::to_string(++files_);
    theirs_ = open(1, path);
    write(1, theirs_, 0, "aaaa");
    ours_ = open(0, path, O_RDWR);
    ASSERT_EQ(0, run(0, kernel(0).store(ours_, 0, "bb")));
  }

  // The call begins at each moment of the recall.
  void expect_no_deadlock(Duration limit, const std::function<Task<int>()>& call) {
    for (int i = 0; i < 40; ++i) {
      store_into_new_file();
      const auto written = begin(1, kernel(1).write(theirs_, 4, "cccc"));
      cluster_->simulator().run_for(i * 200us);
      const auto done = begin(0, call());
      ASSERT_TRUE(cluster_->simulator().run_until([&] { return done->has_value(); }, limit)) << i;
      ASSERT_EQ(0, **done) << i;
      ASSERT_TRUE(cluster_->simulator().run_until([&] { return written->has_value(); }, 2s));
      EXPECT_EQ("bbaacccc", read(1, theirs_)) << i;
    }
  }

  // The kernel writes the target's pages back before a clone. So another thread makes a page dirty again.
  Task<int> clone_during_stores(SimKernel::FilePtr source) {
    const auto copied = begin(0, kernel(0).copy(source, ours_, 0, 8));
    while (!copied->has_value()) {
      co_await sleep_on(cluster_->kernel_node(0), 200us);
      const int failed = co_await kernel(0).store(ours_, 0, "bb", false);
      if (failed != 0) co_return failed;
    }
    EXPECT_TRUE((*copied)->value.by_mount);
    co_return (*copied)->error;
  }

  int files_ = 0;
  SimKernel::FilePtr ours_, theirs_;
};

TEST_F(RecallOfAMappedPage, DoesNotWaitForANewTime) {
  expect_no_deadlock(400ms, [&] { return kernel(0).set_mtime(ours_, 1s); });
}

TEST_F(RecallOfAMappedPage, WaitsOnlyBrieflyForATruncation) {
  expect_no_deadlock(2s, [&] { return kernel(0).ftruncate(ours_, 8); });
  EXPECT_GT(kernel(0).held_back(), 0U);
}

TEST_F(RecallOfAMappedPage, WaitsOnlyBrieflyForAClone) {
  const SimKernel::FilePtr source = open(0, "/source");
  write(0, source, 0, "bbaacccc");
  expect_no_deadlock(2s, [&] { return clone_during_stores(source); });
}

TEST_F(RecallOfAMappedPage, RefusesOneOfTwoTruncationsThatWaitForEachOther) {
  store_into_new_file();
  ASSERT_EQ(0, run(1, kernel(1).store(theirs_, 2, "dd")));
  const auto first = begin(0, kernel(0).ftruncate(ours_, 8));
  const auto second = begin(1, kernel(1).ftruncate(theirs_, 8));
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return *first && *second; }, 4s));
  EXPECT_EQ((std::set{0, EBUSY}), (std::set{**first, **second}));
}

}  // namespace
}  // namespace cairn
