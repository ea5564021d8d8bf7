#include "fs/client/ahead/sequential_reads.h"

#include <algorithm>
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
  EXPECT_EQ(window_after(reads, kMiB, kMiB, 1), 1152 * kKiB);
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

TEST(SequentialReads, SkippedDataClosesTheWindow) {
  SequentialReads reads;
  window_after(reads, 0, kMiB, 7);
  SequentialReads::Stream& stream = reads.note(7 * kMiB, kMiB);
  stream.fetched = stream.next + stream.window_bytes();
  for (uint64_t offset = 10 * kMiB; offset < 100 * kMiB; offset += 3 * kMiB) {
    SequentialReads::Stream& now = reads.note(offset, kMiB);
    now.fetched = std::max(now.fetched, now.next + now.window_bytes());
    if (offset > 20 * kMiB) EXPECT_EQ(now.fetched, offset + kMiB);
  }
}

TEST(SequentialReads, AFileThatWasReadWholeSpeedsUpOneMore) {
  constexpr uint64_t kFileBytes = 20 * kMiB;
  uint64_t credit_bytes = 0;
  auto read_start = [&](uint64_t bytes) {
    SequentialReads reads;
    uint64_t window = 0;
    for (uint64_t offset = 0; offset < bytes; offset += kMiB) {
      SequentialReads::Stream& stream = reads.note(offset, kMiB);
      stream.share_credit(credit_bytes, kFileBytes);
      window = stream.window_bytes();
    }
    return window;
  };
  read_start(kFileBytes);
  EXPECT_EQ(read_start(2 * kMiB), 8 * kMiB);
  EXPECT_LT(read_start(2 * kMiB), 2 * kMiB);
}

}  // namespace
}  // namespace cairn
