#include "chunkserver/store/log/compressed_file.h"

#include "chunkserver/store/compression/compressed_copy.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {
namespace {

// Units of all three kinds; the last one is short.
class CompressedSegment : public testing::Test {
 protected:
  static constexpr uint32_t kBlocks = 70 * kUnitBlocks + 3;
  static constexpr const char* kPlain = "00000001.log";
  static constexpr const char* kPath = "00000001.zlog";

  void SetUp() override {
    for (uint32_t unit = 0; unit < units_for(kBlocks); ++unit) {
      const unsigned bits = unit % 7 == 3 ? 0 : (unit % 7 == 5 ? 8 : 2);
      plain_ += compressible_bytes(*random_, kUnitBytes, bits).view();
    }
    plain_.resize(size_t{kBlocks} * kBlockSizeBytes);
    ASSERT_TRUE(write_file(disk_, kPlain, plain_));
  }
  CompressedCopy new_copy(std::vector<bool> live = std::vector<bool>(kBlocks, true)) {
    return {disk_, std::make_shared<SegmentFile>(disk_, kPlain), std::move(live), kPath};
  }
  static Result<bool> finish(CompressedCopy& copy) {
    Result<bool> more = true;
    while (more && *more)
      more = copy.step(UINT64_MAX);
    return more;
  }
  void compress() {
    CompressedCopy copy = new_copy();
    ASSERT_TRUE(finish(copy));
    ASSERT_EQ(disk_.file_size(kPath).value(), copy.file_bytes());
  }
  Result<std::string> read(uint32_t block, uint32_t blocks, bool past_cache = false) {
    Buffer out = Buffer::allocate(size_t{blocks} * kBlockSizeBytes);
    const Result<void> done = SegmentFile(disk_, kPath).read(block, out.mutable_span(), past_cache);
    return done ? Result<std::string>(std::string(out.view())) : done.error();
  }
  bool is_intact(uint32_t block, uint32_t blocks, bool past_cache = false) {
    return read(block, blocks, past_cache).value_or("") ==
           plain_.substr(size_t{block} * kBlockSizeBytes, size_t{blocks} * kBlockSizeBytes);
  }

  std::unique_ptr<Random> random_ = make_seeded_random(1);
  MemoryDisk disk_;
  std::string plain_;
};

TEST_F(CompressedSegment, EachRangeReadsAsBefore) {
  compress();
  EXPECT_LT(disk_.file_size(kPath).value(), plain_.size() / 2);
  EXPECT_TRUE(is_intact(0, kBlocks));
  for (int i = 0; i < 200; ++i) {
    const auto block = static_cast<uint32_t>(random_->below(kBlocks));
    const auto blocks = static_cast<uint32_t>(1 + random_->below(std::min(kBlocks - block, 50U)));
    ASSERT_TRUE(is_intact(block, blocks, i % 2 == 0)) << block << "+" << blocks;
  }
  EXPECT_TRUE(read(kBlocks - 1, 2).failed_with(ErrorCode::kIo));
}

TEST_F(CompressedSegment, TheEstimateIsNearTheSize) {
  CompressedCopy copy = new_copy();
  const auto estimate = static_cast<double>(copy.estimate_bytes().value());
  ASSERT_TRUE(finish(copy));
  EXPECT_NEAR(estimate / static_cast<double>(copy.file_bytes()), 1, 0.15);
}

TEST_F(CompressedSegment, AHoleSparesTheUnitsAtItsEdges) {
  compress();
  const uint64_t before = disk_.space("").value().free_bytes;
  ASSERT_TRUE(SegmentFile(disk_, kPath).punch(kUnitBlocks + 1, 40 * kUnitBlocks));
  EXPECT_GT(disk_.space("").value().free_bytes - before, disk_.file_size(kPath).value() / 2);
  EXPECT_TRUE(is_intact(0, 2 * kUnitBlocks));
  EXPECT_TRUE(is_intact(41 * kUnitBlocks, kBlocks - 41 * kUnitBlocks));
  EXPECT_TRUE(read(8 * kUnitBlocks, 1).failed_with(ErrorCode::kCorrupt));
}

TEST_F(CompressedSegment, EitherTableIsEnough) {
  compress();
  const uint64_t second = disk_.file_size(kPath).value() - UnitTable::bytes_for(kBlocks);
  for (const uint64_t offset : {0U, 3U, 4U, 40U}) {
    for (const uint64_t table : {uint64_t{0}, second}) {
      ASSERT_TRUE(disk_.flip_byte(kPath, table + offset));
      EXPECT_TRUE(is_intact(0, kBlocks)) << table + offset;
      compress();
    }
  }
  ASSERT_TRUE(disk_.flip_byte(kPath, 40) && disk_.flip_byte(kPath, second + 40));
  EXPECT_TRUE(read(0, 1).failed_with(ErrorCode::kCorrupt));
  EXPECT_TRUE(SegmentFile(disk_, kPath).punch(0, kBlocks)) << "an error would fail the whole store";
}

TEST_F(CompressedSegment, ATruncatedFileEndsWithItsLastWholeUnit) {
  compress();
  ASSERT_TRUE(disk_.open(kPath, {}).value()->truncate(disk_.file_size(kPath).value() / 2));
  const auto blocks = static_cast<uint32_t>(open_segment(disk_, kPath, {}).value()->size().value() / kBlockSizeBytes);
  EXPECT_NEAR(blocks, kBlocks / 2.0, 4 * kUnitBlocks);
  EXPECT_TRUE(is_intact(0, blocks));
  EXPECT_TRUE(read(blocks, 1).failed_with(ErrorCode::kIo));
}

TEST_F(CompressedSegment, DeadBlocksTakeNoSpace) {
  std::vector<bool> live(kBlocks);
  live[5 * kUnitBlocks + 2] = true;
  CompressedCopy copy = new_copy(live);
  ASSERT_TRUE(finish(copy));
  EXPECT_LE(copy.file_bytes(), 4 * kBlockSizeBytes);
  EXPECT_TRUE(is_intact(5 * kUnitBlocks + 2, 1));
}

// The byte is in a unit that is stored as it is, so only the comparison can notice.
TEST_F(CompressedSegment, ACopyThatTheDiskHasChangedIsRefused) {
  compress();
  const size_t offset = read_file(disk_, kPath).value().find(plain_.substr(5 * kUnitBytes, 64));
  CompressedCopy copy = new_copy();
  ASSERT_TRUE(copy.step(UINT64_MAX).value());
  ASSERT_TRUE(disk_.flip_byte(kPath, offset));
  EXPECT_TRUE(finish(copy).failed_with(ErrorCode::kCorrupt));
}

}  // namespace
}  // namespace cairn
