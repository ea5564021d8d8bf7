#include "fs/fuse/callers/removers.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/fuse/simulated_loop.h"

namespace cairn {
namespace {

// The threads 10 to 19 belong to process 10, and so on.
class RemoversTest : public ::testing::Test {
 protected:
  static constexpr InodeId kHere{5};
  Remover removes(uint32_t thread) { return removers.removes({.uid = kUnknownUser, .pid = thread}, kHere); }

  SimulatedLoop loop;
  CallerInfo callers{[](int thread, const char*) {
    return fmt::format("\nTgid:\t{}\nUid:\t1 1 1 1000\nGid:\t1 1 1 1\n", thread / 10 * 10);
  }};
  Removers removers{loop.world().clock(), callers};
};

TEST_F(RemoversTest, TheThreadsOfAProcessShareOneRemoval) {
  const Remover first = removes(11);
  removers.opens_directory(12);
  EXPECT_EQ(first.user, 1000u);
  EXPECT_EQ(removes(12).removal, first.removal);
  EXPECT_NE(removes(21).removal, first.removal);
}

TEST_F(RemoversTest, ListingAfterAChangeBeginsTheNextRemoval) {
  removers.changes_file(10);
  const uint64_t temporary = removes(10).removal;
  removers.opens_directory(10);
  const uint64_t tree = removes(10).removal;
  removers.opens_directory(10);
  EXPECT_NE(tree, temporary);
  EXPECT_EQ(removes(10).removal, tree);
}

TEST_F(RemoversTest, ChangesOfAnotherThreadDoNotSplitARemoval) {
  const uint64_t tree = removes(11).removal;
  removers.changes_file(12);
  removers.opens_directory(11);
  removers.opens_directory(12);
  EXPECT_EQ(removes(11).removal, tree);
}

TEST_F(RemoversTest, OnlyAnExclusiveLockInTheSameDirectoryCounts) {
  removers.locks(10, kHere);
  EXPECT_TRUE(removes(10).under_lock);
  EXPECT_FALSE(removes(20).under_lock);
  removers.locks(10, InodeId(6));
  EXPECT_FALSE(removes(10).under_lock);
}

TEST_F(RemoversTest, ARemovalOutlastsManyOtherThreads) {
  removers.changes_file(10);
  removers.opens_directory(10);
  const uint64_t tree = removes(10).removal;
  for (uint32_t thread = 100; thread < 4 * Removers::kThreadsKept; ++thread) {
    removers.changes_file(thread);
    if (thread % 1000 == 0) ASSERT_EQ(removes(10).removal, tree);
  }
}

TEST_F(RemoversTest, TheThreadsOfTheNfsServerNeitherNameRootNorSplitARemoval) {
  const CallerInfo server([](int thread, const char*) {
    return fmt::format("\nTgid:\t{}\nUid:\t0 0 0 0\nGid:\t0 0 0 0\nSigIgn:\tffffffffffffffff\n", thread);
  });
  Removers of_server(loop.world().clock(), server);
  const Remover first = of_server.removes({.uid = kUnknownUser, .pid = 7}, kHere);
  const Remover second = of_server.removes({.uid = 1000, .pid = 8}, kHere);  // older kernels name the user
  EXPECT_EQ(first.user, std::nullopt);
  EXPECT_EQ(second.user, 1000u);
  EXPECT_EQ(first.removal, second.removal);
}

TEST_F(RemoversTest, AThreadOfAnotherPidNamespaceHasNoRemoval) {
  removers.locks(0, kHere);
  EXPECT_EQ(removes(0).removal, 0u);
  EXPECT_FALSE(removes(0).under_lock);
}

}  // namespace
}  // namespace cairn
