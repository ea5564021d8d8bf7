#include "fs/client/write/unsent_writes.h"

#include <gtest/gtest.h>
#include <memory>
#include <string>

#include "common/base/random.h"
#include "common/base/units.h"
#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

class UnsentWritesTest : public testing::Test {
 protected:
  void put(uint64_t offset, std::string_view text) {
    Semaphore::Permit permit;
    ASSERT_TRUE(memory_.try_acquire(text.size(), permit));
    unsent_.put(offset, Buffer::copy_of(text), std::move(permit));
  }
  // Returns the unsent ranges as "offset:bytes offset:bytes", and frees their memory.
  std::string take(uint64_t index = 0) {
    std::string all;
    for (WriteRange& range : unsent_.take_chunk(index)) {
      EXPECT_EQ(payload_size(range.data), range.size);
      if (!all.empty()) all += ' ';
      all += std::to_string(range.offset) + ":" + std::string(flatten(range.data).view());
    }
    return all;
  }
  uint64_t held() const { return kMemory - memory_.free(); }

  static constexpr uint64_t kMemory = 64 * kMiB;
  ManualLoop loop_;
  Semaphore memory_{loop_, kMemory};
  UnsentWrites unsent_;
};

TEST_F(UnsentWritesTest, NeighboursAreOneRangeInWhateverOrderTheyCome) {
  put(8, "cc");
  put(4, "aa");
  put(20, "dd");
  put(6, "bb");
  EXPECT_EQ(unsent_.bytes(), 8u);
  EXPECT_EQ(take(), "4:aabbcc 20:dd");
  EXPECT_TRUE(unsent_.empty());
  EXPECT_EQ(unsent_.bytes(), 0u);
}

TEST_F(UnsentWritesTest, TheNewestBytesTakeThePlaceOfOlderOnes) {
  put(0, "aaaaaaaa");
  put(2, "bb");
  put(7, "cc");
  EXPECT_EQ(unsent_.bytes(), 9u);
  EXPECT_EQ(take(), "0:aabbaaacc");
}

TEST_F(UnsentWritesTest, ReadsRangesThatAreComplete) {
  auto read = [this](uint64_t offset, uint64_t size) {
    std::optional<Payload> data = unsent_.read(offset, size);
    return data ? std::string(flatten(*data).view()) : "none";
  };
  EXPECT_EQ(read(0, 1), "none");
  put(10, "aaaa");
  put(14, std::string(20'000, 'b'));
  put(12, "cc");
  put(30'000, "d");
  EXPECT_EQ(read(10, 6), "aaccbb");
  EXPECT_EQ(read(11, 2), "ac");
  EXPECT_EQ(read(9, 2), "none");
  EXPECT_EQ(read(20'013, 1), "b");
  EXPECT_EQ(read(20'013, 2), "none");
  EXPECT_EQ(read(29'999, 2), "none");
}

TEST_F(UnsentWritesTest, MemoryIsHeldAsLongAsAnyByteOfItsWrite) {
  put(0, "aaaaaaaa");
  put(2, "bb");
  EXPECT_EQ(held(), 10u);
  put(0, "cc");
  EXPECT_EQ(held(), 12u) << "the end of the first write still needs its memory";
  put(4, "dddd");
  EXPECT_EQ(held(), 8u);
  EXPECT_EQ(take(), "0:ccbbdddd");
  EXPECT_EQ(held(), 0u);
}

TEST_F(UnsentWritesTest, APageThatIsWrittenAgainAndAgainTakesTheMemoryOfOne) {
  for (int i = 0; i < 100; ++i)
    put(40960, std::string(8192, static_cast<char>('a' + i % 26)));
  EXPECT_EQ(held(), 8192u);
  EXPECT_EQ(unsent_.pieces(), 1u);
}

TEST_F(UnsentWritesTest, WhatIsDroppedIsNotSent) {
  put(0, "aaaaaaaa");
  put(kChunkSizeBytes, "b");
  unsent_.drop(2, 4);
  unsent_.drop(6, UINT64_MAX);
  EXPECT_EQ(take(), "0:aa 4:aa");
  EXPECT_TRUE(unsent_.empty());
  EXPECT_EQ(held(), 0u);
}

TEST_F(UnsentWritesTest, ARangeEndsWithItsChunk) {
  put(kChunkSizeBytes - 2, "aa");
  put(kChunkSizeBytes, "bb");
  EXPECT_EQ(take(1), std::to_string(kChunkSizeBytes) + ":bb");
  EXPECT_EQ(unsent_.first_offset(), kChunkSizeBytes - 2);
  EXPECT_EQ(take(0), std::to_string(kChunkSizeBytes - 2) + ":aa");
}

TEST_F(UnsentWritesTest, SmallWritesThatFollowOneAnotherBecomeFewPieces) {
  for (uint64_t i = 0; i < 1000; ++i)
    put(i * 100, std::string(100, 'x'));
  EXPECT_LE(unsent_.pieces(), 3u);
  EXPECT_EQ(take(), "0:" + std::string(100'000, 'x'));
}

TEST_F(UnsentWritesTest, OverlapsOnlyWhereBytesAre) {
  put(10, "aaaa");
  put(20, "aaaa");
  EXPECT_FALSE(unsent_.overlaps(0, 10));
  EXPECT_TRUE(unsent_.overlaps(0, 11));
  EXPECT_TRUE(unsent_.overlaps(13, 14));
  EXPECT_FALSE(unsent_.overlaps(14, 20));
  EXPECT_FALSE(unsent_.overlaps(24, UINT64_MAX));
  EXPECT_FALSE(unsent_.overlaps(12, 12));
}

TEST_F(UnsentWritesTest, ChecksumsStayOnlyWhileTheyAreRight) {
  size_t kept = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    auto random = make_seeded_random(seed);
    const uint64_t unit = seed % 2 == 0 ? 4096 : 1024;
    for (int i = 0; i < 6; ++i) {
      const uint64_t offset = random->below(16) * unit;
      const Buffer data = Buffer::copy_of(std::string((1 + random->below(5)) * unit, static_cast<char>('a' + i)));
      unsent_.put(offset, data, {}, piece_checksums(offset, {&data, 1}));
    }
    for (const WriteRange& range : unsent_.take_chunk(0)) {
      if (range.checksums.empty()) continue;
      kept += range.data.size() > 1 ? 1 : 0;
      ASSERT_EQ(range.checksums, piece_checksums(range.offset, range.data)) << seed;
    }
  }
  EXPECT_GT(kept, 10u) << "neighbors that meet at the end of a block keep theirs";
}

// Compares random writes with an array of bytes.
TEST_F(UnsentWritesTest, AnyWritesGiveWhatAFileWouldHave) {
  constexpr size_t kSize = 300'000;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    auto random = make_seeded_random(seed);
    std::string file(kSize, '\0');
    std::string there(kSize, '\0');  // marks the bytes that have been written
    for (int i = 0; i < 300; ++i) {
      uint64_t offset = random->below(kSize);
      uint64_t size = 1 + random->below(std::min<uint64_t>(kSize - offset, random->chance(1, 3) ? 20'000 : 500));
      if (random->chance(1, 10)) {
        unsent_.drop(offset, offset + size);
        there.replace(offset, size, size, '\0');
        continue;
      }
      std::string text(size, static_cast<char>('a' + random->below(26)));
      put(offset, text);
      file.replace(offset, size, text);
      there.replace(offset, size, size, '\1');
    }
    uint64_t end = 0;
    for (WriteRange& range : unsent_.take_chunk(0)) {
      ASSERT_TRUE(end == 0 || range.offset > end) << "ranges must be in order, with gaps between them";
      end = range.offset + range.size;
      ASSERT_EQ(flatten(range.data).view(), std::string_view(file).substr(range.offset, range.size)) << seed;
      ASSERT_EQ(there.find('\0', range.offset), end < kSize ? end : std::string::npos) << seed;
      there.replace(range.offset, range.size, range.size, '\0');
    }
    EXPECT_EQ(there.find('\1'), std::string::npos) << seed;
    EXPECT_EQ(held(), 0u);
  }
}

TEST(UnsentRange, BothPartsOfACutRangeHaveTheirDataAndChecksums) {
  const Payload data{Buffer::copy_of(std::string(5000, 'a')), Buffer::copy_of(std::string(9000, 'b'))};
  WriteRange rest{.offset = 100, .size = 14'000, .data = data, .checksums = piece_checksums(100, data)};
  const WriteRange front = rest.take_front(8092);
  EXPECT_EQ(flatten(front.data).view(), flatten(data).view().substr(0, 8092));
  EXPECT_EQ(flatten(rest.data).view(), flatten(data).view().substr(8092));
  EXPECT_EQ(front.checksums, piece_checksums(100, front.data));
  EXPECT_EQ(rest.checksums, piece_checksums(8192, rest.data));
  EXPECT_EQ(rest.offset + rest.size, 14'100u);
}

}  // namespace
}  // namespace cairn
