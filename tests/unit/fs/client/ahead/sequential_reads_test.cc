#include "fs/client/ahead/sequential_reads.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

// Reads `count` pieces one after another, and returns the last window.
uint64_t window_after(SequentialReads& reads, uint64_t offset, uint32_t size, uint64_t count) {
  uint64_t window = 0;
  for (uint64_t i = 0; i < count; ++i)
    window = reads.note(offset + i * size, size).window_bytes();
  return window;
}

TEST(SequentialReads, TheWindowGrowsWithTheStreamUpToItsLimit) {
  SequentialReads reads;
  EXPECT_EQ(window_after(reads, 0, kMiB, 1), 0U);
  EXPECT_EQ(window_after(reads, kMiB, kMiB, 1), 8 * kMiB);
  EXPECT_EQ(window_after(reads, 2 * kMiB, kMiB, 100), kReadAheadBytesMax);
}

TEST(SequentialReads, RandomReadsAndPageFaultsGetNoWindow) {
  SequentialReads reads;
  for (uint64_t i = 1; i < 100; ++i) {
    EXPECT_EQ(window_after(reads, i * 37 % 101 * kGiB, 4 * kKiB, 8), 0U);
    EXPECT_EQ(window_after(reads, i * 37 % 101 * kGiB + 64 * kMiB, kMiB, 4), 0U);
  }
}

TEST(SequentialReads, SeveralStreamsInOneFileHaveTheirOwnWindows) {
  SequentialReads reads;
  for (uint64_t offset = 0; offset < 8 * kMiB; offset += kMiB) {
    for (uint64_t stream = 1; stream <= 16; ++stream)
      EXPECT_EQ(window_after(reads, stream * kGiB + offset, kMiB, 1) > 0, offset >= 4 * kMiB);
  }
}

TEST(SequentialReads, AStreamSurvivesReadsThatOvertakeEachOther) {
  SequentialReads reads;
  window_after(reads, 0, kMiB, 3);
  reads.note(3 * kMiB, kMiB).fetched = 20 * kMiB;
  EXPECT_EQ(reads.note(5 * kMiB, kMiB).begin, 0U);
  EXPECT_EQ(reads.note(4 * kMiB, kMiB).next, 6 * kMiB);
}

}  // namespace
}  // namespace cairn
