#include "fs/client/ops/copy_plan.h"

#include <gtest/gtest.h>

#include "common/base/units.h"

namespace cairn {
namespace {

constexpr uint64_t kChunkBytes = kChunkSizeBytes;

void expect_plan(const CopyPlan& plan, uint64_t copied, uint64_t cloned) {
  EXPECT_EQ(plan.copied, copied);
  EXPECT_EQ(plan.cloned, cloned);
}

TEST(CopyPlan, WholeFilesAreSharedToTheirEnds) {
  expect_plan(plan_copy(0, 3 * kChunkBytes + 5, 0, 0, 3 * kChunkBytes + 5, kMiB), 0, 3 * kChunkBytes + 5);
  expect_plan(plan_copy(0, 2 * kMiB, 0, 2 * kMiB, UINT64_MAX, kMiB), 0, 2 * kMiB);
}

TEST(CopyPlan, AnEndWithinAChunkIsLeft) {
  expect_plan(plan_copy(0, 10 * kChunkBytes, 0, 0, 2 * kChunkBytes + 5, kMiB), 0, 2 * kChunkBytes);
  expect_plan(plan_copy(0, 2 * kChunkBytes + 5, 0, 9 * kChunkBytes, 2 * kChunkBytes + 5, kMiB), 0, 2 * kChunkBytes);
}

TEST(CopyPlan, ABeginningWithinAChunkIsCopied) {
  expect_plan(plan_copy(kChunkBytes - 7, 4 * kChunkBytes, 5 * kChunkBytes - 7, 0, 3 * kChunkBytes, kMiB), 7,
              2 * kChunkBytes);
  expect_plan(plan_copy(5, kChunkBytes + 2 * kMiB, 5, 0, 2 * kChunkBytes, kMiB), 0, 0);  // more to copy than to share
}

TEST(CopyPlan, WhatLiesOtherwiseInItsChunksIsNotShared) {
  expect_plan(plan_copy(0, 9 * kChunkBytes, 1, 0, 9 * kChunkBytes, kMiB), 0, 0);
  expect_plan(plan_copy(0, kMiB - 1, 0, 0, kMiB, kMiB), 0, 0);
  expect_plan(plan_copy(kChunkBytes, kChunkBytes, 0, 0, kMiB, kMiB), 0, 0);
  expect_plan(plan_copy(10, 9 * kChunkBytes, 10, 0, 100, 1), 0, 0);
}

TEST(CopyPlan, OneOperationHasABound) {
  expect_plan(plan_copy(0, 1ull << 50, 0, 0, 1ull << 50, kMiB), 0, 4096 * kChunkBytes);
  expect_plan(plan_copy(0, 1ull << 50, 0, 5 * kChunkBytes, 1ull << 50, kMiB), 0, 512 * kChunkBytes);
}

}  // namespace
}  // namespace cairn
