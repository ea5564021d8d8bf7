// How the names in a kernel's cache are recalled: other mounts see each change, and the kernel loses nothing else.
#include <array>
#include <gtest/gtest.h>
#include <string>

#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

// Mount 1 has a filesystem on /home/private. The parameter tells whether the kernels are recent.
class KernelNames : public Kernels, public testing::WithParamInterface<bool> {
 protected:
  void start_with_submount(ClientOptions client = {}, Duration late = {}) {
    SimKernelSettings kernels = settings();
    kernels.recent = kernels.expire_only = GetParam();
    kernels.late_max = late;
    kernels.late_one_in = 1;
    start(kernels, std::move(client));
    for (const char* path : {"/home", "/home/private", "/jobs"})
      ASSERT_EQ(0, run(0, kernel(0).mkdir(path)));
    cluster_->simulator().run_for(10s);
    ASSERT_EQ(0, run(1, kernel(1).mount_on("/home/private")));
  }
  // The kernel unmounts a filesystem when it next uses an invalid name above it.
  void expect_submount() {
    EXPECT_EQ(0, stat_error(1, "/home/private"));
    EXPECT_TRUE(kernel(1).unmounted().empty());
  }
  int stat_error(size_t i, const std::string& path) { return run(i, kernel(i).stat(path)).error; }
  void create(size_t i, const std::string& path) { EXPECT_EQ(0, run(i, kernel(i).close(open(i, path)))); }
  TimePoint now() { return cluster_->simulator().now(); }
  uint64_t answers_for_stat(const std::string& path) {
    const uint64_t before = kernel(1).answers();
    EXPECT_EQ(0, stat_error(1, path));
    return kernel(1).answers() - before;
  }
};
INSTANTIATE_TEST_SUITE_P(Linux, KernelNames, testing::Bool());

TEST_P(KernelNames, FailedChangesOfAParentUnmountNothing) {
  start_with_submount();
  EXPECT_EQ(ENOTEMPTY, run(0, kernel(0).rmdir("/home")));
  expect_submount();
  cluster_->simulator().run_for(10s);
  expect_submount();
  EXPECT_EQ(EINVAL, run(0, kernel(0).rename("/home", "/home/private/inside")));
  cluster_->simulator().run_for(10s);
  expect_submount();
}

TEST_P(KernelNames, ARealRenameOfAParentIsSeenAndUnmounts) {
  start_with_submount();
  EXPECT_EQ(0, run(0, kernel(0).rename("/home", "/moved")));
  EXPECT_EQ(ENOENT, stat_error(1, "/home/private"));
  EXPECT_EQ(1U, kernel(1).unmounted().size());
}

TEST_P(KernelNames, ALostSessionUnmountsNothing) {
  start_with_submount();
  cluster_->mount_node(1).pause();
  cluster_->simulator().run_for(30s);
  cluster_->mount_node(1).resume();
  cluster_->simulator().run_for(10s);
  expect_submount();
}

TEST_P(KernelNames, ALookupThatTheMastersDoNotAnswerFailsAndUnmountsNothing) {
  start_with_submount({.request_timeout = 2s});
  // The mount must ask for the directory, but not for its parent.
  EXPECT_EQ(0, run(0, kernel(0).chmod("/home/private", 0700)));
  cluster_->simulator().run_for(500ms);
  EXPECT_EQ(0, stat_error(1, "/home"));
  cluster_->block_masters(cluster_->mount_node(1));
  EXPECT_EQ(EIO, stat_error(1, "/home/private"));
  cluster_->simulator().unblock_all();
  cluster_->simulator().run_for(5s);
  expect_submount();
}

TEST_P(KernelNames, TwoMountsThatRemoveNamesInOneDirectoryWaitOnlyForTheTimeouts) {
  start_with_submount();
  const std::array<std::string, 2> paths{"/jobs/a", "/jobs/b"};
  for (size_t i : {0, 1})
    create(i, paths.at(i));
  cluster_->simulator().run_for(10s);
  for (size_t i : {0, 1, 0, 1}) {
    for (const std::string& path : paths)
      EXPECT_EQ(0, stat_error(i, path));
  }
  const auto first = begin(0, kernel(0).unlink(paths[0])), second = begin(1, kernel(1).unlink(paths[1]));
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return *first && *second; }, 600ms));
  EXPECT_EQ(ENOENT, stat_error(0, paths[1]));
  EXPECT_EQ(ENOENT, stat_error(1, paths[0]));
  expect_submount();
}

TEST_P(KernelNames, ANewNameDoesNotWaitForTheTimeoutsOfOthers) {
  start_with_submount();
  const TimePoint before = now();
  create(0, "/home/new");
  EXPECT_LT(now() - before, 100ms);
}

// The kernel holds no lock for a LOOKUP of a name that it has, and a recent one takes none for a name that it lacks. So
// it may process the answer after the notification.
TEST_P(KernelNames, AnAnswerThatTheKernelProcessesLateKeepsNoOldName) {
  start_with_submount({}, 150ms);
  for (int i = 0; i < 40; ++i) {
    const std::string path = "/" + std::to_string(i);
    create(0, path);
    if (i % 2 == 0) EXPECT_EQ(0, stat_error(1, path));
    cluster_->simulator().run_for(6s);  // names of the directory get timeouts again
    EXPECT_EQ(0, stat_error(0, path));
    EXPECT_EQ(0, stat_error(1, "/"));
    const auto renamed = begin(0, kernel(0).rename(path, path + "-moved"));
    const auto renames = [&] { return kernel(0).waiting().contains("(opcode " + std::to_string(FUSE_RENAME) + ")"); };
    ASSERT_TRUE(cluster_->simulator().run_until(renames, 2s));
    const auto looked = begin(1, kernel(1).stat(path));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return *renamed && *looked; }, 3s));
    EXPECT_EQ(ENOENT, stat_error(1, path)) << i;
  }
}

// While mount 1 changes the target directory, mount 0 may get no lease on it, and then no recall of the new name.
TEST_P(KernelNames, ANameThatIsMovedIntoABusyDirectoryIsRecalledToo) {
  start_with_submount();
  for (int i = 0; i < 30; ++i) {
    const std::string name = std::to_string(i), target = "/target" + name;
    EXPECT_EQ(0, run(1, kernel(1).mkdir(target)));
    cluster_->simulator().run_for(6s);
    create(0, "/jobs/" + name);
    const auto busy = begin(1, replace_often(&kernel(1), target + "/a", target + "/b"));
    cluster_->simulator().run_for(i * 1ms);
    EXPECT_EQ(0, run(0, kernel(0).rename("/jobs/" + name, target + "/x")));
    EXPECT_EQ(0, run(1, kernel(1).rename(target + "/x", target + "/y")));
    EXPECT_EQ(ENOENT, stat_error(0, target + "/x")) << i;
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return busy->has_value(); }, 30s));
  }
}

TEST_P(KernelNames, NamesOfAReadOnlyMountLastLongerIfTheKernelCanEndTheirTimeouts) {
  second_is_read_only_ = true;
  start_with_submount();
  create(0, "/jobs/a");
  cluster_->simulator().run_for(10s);
  for (int i = 0; i < 2; ++i)
    (void)answers_for_stat("/jobs/a");
  cluster_->simulator().run_for(1s);
  EXPECT_EQ(GetParam(), answers_for_stat("/jobs/a") == 0);
  const TimePoint before = now();
  EXPECT_EQ(0, run(0, kernel(0).unlink("/jobs/a")));
  EXPECT_EQ(0, run(0, kernel(0).rmdir("/jobs")));
  EXPECT_LT(now() - before, 1s);
  EXPECT_EQ(ENOENT, stat_error(1, "/jobs"));
  expect_submount();
}

TEST_P(KernelNames, AReadOnlyMountDoesNotDelayChangesOfAFileWithManyNames) {
  second_is_read_only_ = true;
  start_with_submount();
  create(0, "/jobs/0");
  for (int i = 1; i < 8; ++i)
    EXPECT_EQ(0, run(0, kernel(0).link("/jobs/0", "/jobs/" + std::to_string(i))));
  cluster_->simulator().run_for(10s);
  for (int i = 0; i < 8; ++i)
    EXPECT_EQ(0, stat_error(1, "/jobs/" + std::to_string(i)));
  const TimePoint before = now();
  EXPECT_EQ(0, run(0, kernel(0).unlink("/jobs/0")));
  EXPECT_LT(now() - before, 500ms);
  EXPECT_EQ(ENOENT, stat_error(1, "/jobs/0"));
}

TEST_P(KernelNames, ANameThatBothMountsHaveRenamedDoesNotKeepARemovedFile) {
  start_with_submount();
  create(0, "/first");
  EXPECT_EQ(0, run(0, kernel(0).rename("/first", "/second")));
  EXPECT_EQ(0, run(1, kernel(1).rename("/second", "/third")));
  EXPECT_EQ(0, run(0, kernel(0).unlink("/third")));
  EXPECT_TRUE(cluster_->simulator().run_until([&] { return kept() == 0; }, 20s));
}

TEST_P(KernelNames, ADirectoryThatIsLostWithTheSessionDoesNotLookRemoved) {
  silence_ends_sessions_ = true;
  start_with_submount({.names_local = true});
  const SimKernel::InodePtr removed = run(1, kernel(1).hold("/jobs")).value;
  for (const char* path : {"/own", "/own/a", "/own/b"}) {
    ASSERT_EQ(0, run(1, kernel(1).mkdir(path)));
    cluster_->simulator().run_for(100ms);
  }
  cluster_->block_masters(cluster_->mount_node(1));
  ASSERT_EQ(0, run(1, kernel(1).mkdir("/own/lost")));
  const SimKernel::InodePtr lost = run(1, kernel(1).hold("/own/lost")).value;
  ASSERT_TRUE(lost && removed);
  cluster_->simulator().run_for(90s);
  cluster_->simulator().unblock_all();
  cluster_->simulator().run_for(15s);
  EXPECT_EQ(ESTALE, run(1, kernel(1).stat_held(lost)).error);

  EXPECT_EQ(2U, run(1, kernel(1).stat_held(removed)).value.nlink);
  ASSERT_EQ(0, run(0, kernel(0).rmdir("/jobs")));
  EXPECT_EQ(0, run(1, kernel(1).stat_held(removed)).error);
}

Task<Result<void>> end_mount(KernelMount* mount, FileSystem* file_system) {
  co_await mount->stop();
  Result<void> closed = co_await file_system->close(kNever);
  co_return closed;
}

TEST_F(Kernels, AMountWithoutChangesDoesNotWaitForTheMastersAtItsEnd) {
  start(settings());
  cluster_->pause_masters();
  cluster_->simulator().run_for(12s);
  const auto listed = begin(1, kernel(1).list("/"));
  cluster_->simulator().run_for(2s);
  ASSERT_FALSE(listed->has_value());
  const auto closed =
      cluster_->run<Result<void>>(1, [this](FileSystem& fs) { return end_mount(mounts_[1], &fs); }, 10s);
  EXPECT_TRUE(closed && *closed);
}

}  // namespace
}  // namespace cairn
