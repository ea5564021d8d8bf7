#include "fs/admin/metadata/scratch_memory.h"

#include <gtest/gtest.h>
#include <map>

namespace cairn {
namespace {

TEST(ScratchMemory, ContinuesInAFileWhenItsHeapIsUsedUp) {
  ScratchMemory memory(kMiB);
  std::pmr::map<uint64_t, uint64_t> squares(&memory);
  squares[1] = 1;
  EXPECT_EQ(memory.file_bytes(), 0U);
  for (uint64_t i = 0; i < 100'000; ++i)
    squares[i] = i * i;
  EXPECT_GT(memory.file_bytes(), 3 * kMiB);
  for (const auto& [i, square] : squares)
    ASSERT_EQ(square, i * i);
}

}  // namespace
}  // namespace cairn
