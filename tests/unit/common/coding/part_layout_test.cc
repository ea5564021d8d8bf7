// Where the bytes of a coded chunk are, and the ids of its parts.
#include "common/coding/part_layout.h"

#include <gtest/gtest.h>

#include "common/base/part_id.h"
#include "common/base/random.h"
#include "common/base/units.h"

namespace cairn {
namespace {

PartLayout four_plus_two(uint64_t bytes) {
  return PartLayout::of(kFourPlusTwo.number, bytes).value();
}

TEST(PartLayout, HasTheDocumentedSizes) {
  const PartLayout whole = four_plus_two(kChunkSizeBytes);
  EXPECT_EQ(whole.part_bytes(3), 16 * kMiB);
  EXPECT_EQ(whole.part_bytes(4), 16 * kMiB + 64 * kKiB + 2 * kKiB);
  EXPECT_EQ(whole.as_sequence(), 0xA'0400'0000U);
  const PartLayout odd = four_plus_two(16'385);
  EXPECT_EQ(odd.part_bytes(1), 8192U);
  EXPECT_EQ(odd.part_bytes(2), 1U);
  EXPECT_EQ(odd.part_bytes(3), 0U);
  EXPECT_EQ(odd.part_bytes(5), 8192U + 5 * 4 + 1);
}

TEST(PartLayout, PiecesCoverEachByteOnce) {
  const std::unique_ptr<Random> random = make_seeded_random(2);
  for (int round = 0; round < 2000; ++round) {
    const auto size = static_cast<uint32_t>(1 + random->below(uint64_t{1} << (1 + random->below(26))));
    const PartLayout layout = four_plus_two(size);
    const auto offset = static_cast<uint32_t>(random->below(size));
    const auto length = static_cast<uint32_t>(random->below(size + 10));
    uint32_t at = offset;
    for (const PartLayout::Piece& piece : layout.pieces(offset, length)) {
      ASSERT_EQ(piece.number * layout.stride() + piece.offset, at);
      ASSERT_LT(piece.number, kFourPlusTwo.data);
      ASSERT_LE(piece.offset + piece.length, layout.part_bytes(piece.number));
      at += piece.length;
    }
    ASSERT_EQ(at, std::min(offset + length, size));
    ASSERT_EQ(PartLayout::from_sequence(layout.as_sequence()), layout);
  }
}

TEST(PartLayout, RefusesWhatNoChunkHas) {
  EXPECT_FALSE(PartLayout::of(3, 100));
  EXPECT_FALSE(PartLayout::of(kFourPlusTwo.number, 0));
  EXPECT_FALSE(PartLayout::of(kFourPlusTwo.number, kChunkSizeBytes + 1));
  EXPECT_FALSE(PartLayout::from_sequence(7));
  EXPECT_FALSE(layout_of({.code = kFourPlusTwo.number, .length = 1, .servers = std::vector<ReplicaAddress>(5)}));
}

TEST(PartIds, NameTheirChunkAndSortAfterAllChunks) {
  EXPECT_EQ(part_id(ChunkId{0x123}, 5).value, 0x8000'0000'0000'1235U);
  for (const ChunkId chunk : {ChunkId{1}, kLastCodableChunk}) {
    EXPECT_FALSE(is_part(chunk));
    EXPECT_EQ(whole_of(chunk), chunk);
    EXPECT_EQ(whole_of(part_id(chunk, 5)), chunk);
    EXPECT_EQ(part_number(part_id(chunk, 5)), 5);
    EXPECT_GT(part_id(chunk, 0), kLastCodableChunk);
  }
}

}  // namespace
}  // namespace cairn
