// Compares KernelSize with the size in the simulated kernel. Random calls overlap, and that kernel applies every third
// answer late, so the answers take effect in random order.
#include <algorithm>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <string>

#include "tests/sim/two_kernels.h"
#include "tests/support/repetitions.h"
#include "tests/support/sim_kernel_parts.h"

namespace cairn {
namespace {

class KnownSize : public Kernels {
 protected:
  void SetUp() override {
    SimKernelSettings late = settings();
    late.late_max = 150ms;
    late.late_one_in = 3;
    start({late, settings()});
  }

  // Each seed has its own file.
  void run_seeds(bool truncates) {
    for (uint64_t seed = 1; seed <= sampled<uint64_t>(5, 100) && !HasFailure(); ++seed) {
      random_ = make_seeded_random(seed);
      path_ = "/x" + std::to_string(seed);
      theirs_ = open(1, path_);
      ours_ = open(0, path_, O_RDWR);
      for (int round = 0; round < 10 && !HasFailure(); ++round) {
        SCOPED_TRACE(testing::Message() << "seed " << seed << ", round " << round);
        run_round(truncates);
      }
      EXPECT_EQ(0, run(0, kernel(0).close(ours_)));
      EXPECT_EQ(0, run(1, kernel(1).close(theirs_)));
    }
  }

 private:
  void run_round(bool truncates) {
    const uint64_t& actual = ours_->inode->size;
    uint64_t largest = actual;
    bool has_shrunk = false;
    const auto watch = [&] {
      has_shrunk = has_shrunk || actual < largest;
      largest = std::max(largest, actual);
      return false;
    };
    calls_.clear();
    // Nothing waits for the answer to a truncation, so it may undo another mount's growth (docs/limits.md).
    const bool is_local = truncates && random_->chance(1, 2);
    for (int i = 0; i < 6; ++i) {
      begin_a_call(truncates, is_local);
      cluster_->simulator().run_until(watch, std::chrono::milliseconds(random_->below(20)));
    }
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return watch() || running_ == 0; }, 60s)) << calls_;
    cluster_->simulator().run_until(watch, 10ms);  // for READs ahead
    const KernelSize& known = mounts_[0]->inodes().find(InodeId(SimKernel::inode_of(ours_)))->size();
    EXPECT_TRUE(truncates || !has_shrunk) << calls_;
    EXPECT_LE(known.min(), actual) << calls_;
    EXPECT_GE(known.max(), actual) << calls_;
    // Reading would settle the size, so some rounds leave it in doubt for the next one.
    if (random_->chance(1, 2)) return;
    const std::string content = read(1, theirs_);
    EXPECT_TRUE(content == read(0, ours_)) << calls_;
    EXPECT_EQ(content.size(), actual) << calls_;
  }

  void begin_a_call(bool truncates, bool is_local) {
    const uint64_t end = std::max(ours_->inode->size, theirs_->inode->size);
    const uint64_t bytes = 1 + random_->below(600);
    const std::string data(bytes, static_cast<char>('a' + random_->below(26)));
    SimKernel &here = kernel(0), &there = kernel(1);
    switch (random_->below(truncates ? 12 : 10)) {
      case 0:
        return call("fstat", 0, here.fstat(ours_));
      case 1:
        return call("stat", 0, here.stat(path_));
      case 2:
        return call("read", 0, here.read(ours_, 0, end + bytes));
      case 3:
        return call("load", 0, here.load(ours_, 0, end));
      case 4:
        return call("chmod", 0, here.chmod(path_, 0644));
      case 5:
        return call("link", 0, here.link(path_, path_ + "-" + std::to_string(++links_)));
      case 6:
        return call("write", 0, here.write(ours_, end + random_->below(100), data));
      case 7:
        return call("fallocate", 0, here.allocate(ours_, end, bytes));
      case 8:
      case 9:
        return is_local ? call("fstat", 0, here.fstat(ours_)) : call("their-write", 1, there.write(theirs_, end, data));
      default:
        const uint64_t size = random_->below(end + bytes);
        return is_local ? call("truncate", 0, here.ftruncate(ours_, size))
                        : call("their-truncate", 1, there.ftruncate(theirs_, size));
    }
  }

  template <class T>
  void call(const char* name, size_t mount, Task<T> task) {
    calls_.append(name).append(" ");
    ++running_;
    cluster_->kernel_node(mount).spawn(count_end(std::move(task), &running_));
  }
  template <class T>
  static Task<void> count_end(Task<T> task, int* running) {
    (void)co_await std::move(task);
    --*running;
  }

  std::unique_ptr<Random> random_;
  std::string path_;
  SimKernel::FilePtr ours_, theirs_;
  std::string calls_;  // of this round
  int running_ = 0;
  int links_ = 0;
};

TEST_F(KnownSize, NoLateAnswerUndoesGrowth) {
  run_seeds(false);
}

TEST_F(KnownSize, TheBoundsHoldDuringTruncations) {
  run_seeds(true);
}

}  // namespace
}  // namespace cairn
