// Ordinary work on two mounts does not keep waiting for the timeouts of names, and still sees each change.
#include <gtest/gtest.h>
#include <string>

#include "tests/sim/sleep_on.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

constexpr int kDirectories = 24;

// Three levels deep, in the order of `git checkout`.
std::string directory_of(int number) {
  return "/top/tree/" + std::to_string(number / 4) + "/" + std::to_string(number % 4);
}

Task<int> poll_tree(World* world, SimKernel* kernel, const bool* stops) {
  while (!*stops) {
    for (int i = 0; i < kDirectories; ++i)
      (void)co_await kernel->stat(directory_of(i) + "/file");
    co_await sleep_on(*world, 100ms);
  }
  co_return 0;
}

// Returns the number of renames that took as long as a timeout.
Task<int> commit_results(World* world, SimKernel* kernel, std::string job) {
  int slow = 0;
  for (int task = 0; task < 30; ++task) {
    const std::string own = job + "/" + std::to_string(task);
    const int made = co_await kernel->mkdir(own);
    const Sys<SimKernel::FilePtr> file = co_await kernel->open(own + "/result", O_RDWR | O_CREAT);
    const int closed = co_await kernel->close(file.value);
    const TimePoint began = world->clock().now();
    const int renamed = co_await kernel->rename(own + "/result", "/results" + job + std::to_string(task));
    EXPECT_EQ(0, made + closed + renamed);
    slow += world->clock().now() - began > 200ms ? 1 : 0;
  }
  co_return slow;
}

// The parameter tells whether the kernels are recent.
class KernelWaits : public Kernels, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    SimKernelSettings kernels = settings();
    kernels.recent = kernels.expire_only = GetParam();
    start(kernels, {.names_local = true});
  }
  void mkdir(size_t i, const std::string& path) { EXPECT_EQ(0, run(i, kernel(i).mkdir(path))) << path; }
  void create(size_t i, const std::string& path) { EXPECT_EQ(0, run(i, kernel(i).close(open(i, path)))); }
  int stat_error(size_t i, const std::string& path) { return run(i, kernel(i).stat(path)).error; }
  bool caches(const std::string& path) {
    EXPECT_EQ(0, stat_error(1, path));
    const uint64_t before = kernel(1).answers();
    EXPECT_EQ(0, stat_error(1, path));
    return kernel(1).answers() == before;
  }
  Simulator& sim() { return cluster_->simulator(); }

  void make_trees() {
    for (const char* path : {"/top", "/top/tree", "/top/tree/volume", "/other", "/other/sub"})
      mkdir(0, path);
    create(0, "/other/sub/file");
    for (int i = 0; i < kDirectories; ++i) {
      if (i % 4 == 0) mkdir(0, "/top/tree/" + std::to_string(i / 4));
      mkdir(0, directory_of(i));
      create(0, directory_of(i) + "/file");
    }
    ASSERT_EQ(0, run(1, kernel(1).mount_on("/top/tree/volume")));
  }
  // Mount 0 then knows that other mounts change /results.
  void share_results() {
    for (const char* path : {"/results", "/results/a", "/results/b", "/a", "/b"})
      mkdir(0, path);
    EXPECT_EQ(0, stat_error(1, "/results/a"));
    EXPECT_EQ(0, run(1, kernel(1).rmdir("/results/a")));
    EXPECT_EQ(0, run(1, kernel(1).rmdir("/results/b")));
  }
};
INSTANTIATE_TEST_SUITE_P(Linux, KernelWaits, testing::Bool());

TEST_P(KernelWaits, APollerDelaysAWriterOnlyAtTheBeginning) {
  make_trees();
  bool stops = false;
  const auto poller = begin(1, poll_tree(&cluster_->kernel_node(1), &kernel(1), &stops));
  sim().run_for(7s);
  int waits = 0;
  for (int i = 0; i < kDirectories; ++i) {
    const TimePoint began = sim().now();
    EXPECT_EQ(0, run(0, kernel(0).unlink(directory_of(i) + "/file")));
    waits += sim().now() - began > 60ms ? 1 : 0;
    EXPECT_EQ(ENOENT, stat_error(1, directory_of(i) + "/file"));
    create(0, directory_of(i) + "/file");
    sim().run_for(i * 37 % 300 * 1ms);
  }
  EXPECT_LE(waits, 3);  // one per level
  stops = true;
  ASSERT_TRUE(sim().run_until([&] { return poller->has_value(); }, 10s));
  sim().run_for(400ms);
  EXPECT_TRUE(caches("/other/sub/file"));
  EXPECT_FALSE(caches("/top/tree/5/3"));
  sim().run_for(5s);
  EXPECT_TRUE(caches(directory_of(0) + "/file"));
  EXPECT_EQ(0, stat_error(1, "/top/tree/volume"));
  EXPECT_TRUE(kernel(1).unmounted().empty());
}

TEST_P(KernelWaits, RenamesIntoASharedDirectoryDoNotSleep) {
  share_results();
  const auto first = begin(0, commit_results(&cluster_->kernel_node(0), &kernel(0), "/a"));
  const auto second = begin(1, commit_results(&cluster_->kernel_node(1), &kernel(1), "/b"));
  ASSERT_TRUE(sim().run_until([&] { return *first && *second; }, 60s));
  EXPECT_LE(first->value_or(99) + second->value_or(99), 2);
}

// Mount 1 takes the directory's lease in between, so only the lease of the file can announce the change.
TEST_P(KernelWaits, AMovedNameIsRecalledThroughItsInode) {
  share_results();
  for (int i = 0; i < 12; ++i) {
    const std::string own = "/a/" + std::to_string(i);
    const std::string target = "/results/" + std::to_string(i);
    mkdir(0, own);
    const auto busy = begin(1, replace_often(&kernel(1), "/results/x", "/results/y"));
    const auto also_busy = begin(0, replace_often(&kernel(0), "/results/v", "/results/w"));
    sim().run_for(i * 5ms);
    i % 2 == 0 ? create(0, own + "/result") : mkdir(0, own + "/result");
    EXPECT_EQ(0, run(0, kernel(0).rename(own + "/result", target)));
    sim().run_for(i * 5ms);
    EXPECT_EQ(0, run(1, kernel(1).rename(target, target + "-taken")));
    EXPECT_EQ(ENOENT, stat_error(0, target)) << i;
    ASSERT_TRUE(sim().run_until([&] { return *busy && *also_busy; }, 60s));
  }
}

}  // namespace
}  // namespace cairn
