#include "fs/client/cache/block_store.h"

#include <algorithm>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "common/sim/memory_disk.h"
#include "tests/support/random_text.h"

namespace cairn {
namespace {

class BlockStoreTest : public testing::Test {
 protected:
  static constexpr uint64_t kCacheBytes = 16 * kMiB;
  static constexpr uint32_t kFileBytes = 100'000;

  BlockStoreTest() {
    CHECK(disk_.make_folder("/c").has_value());
    open();
  }
  void open(uint64_t bytes = kCacheBytes) {
    store_.reset();
    store_ = *BlockStore::open(disk_, "/c", bytes, now());
  }
  int64_t now() { return now_ns_ += 10'000'000; }
  static Buffer data_of(uint64_t file) { return Buffer::copy_of(random_text(kFileBytes, file)); }
  // Reads the files [first, end) from `offset` on as a mount does, and returns the number of hits.
  uint64_t epoch(uint64_t first, uint64_t end, uint32_t offset = 0) {
    uint64_t hits = 0;
    for (uint64_t file = first; file < end; ++file) {
      const BlockKey key{.inode = file};
      if (const Result<Buffer> found = store_->get(key, offset, kFileBytes - offset, now())) {
        EXPECT_TRUE(found->view() == data_of(file).view().substr(offset));
        ++hits;
      } else if (const std::optional<int64_t> since = store_->admit({key, offset}, now())) {
        (void)store_->put(key, data_of(file), *since, now());
      } else {
        store_->note_miss({key, offset}, now());
      }
    }
    return hits;
  }
  std::vector<std::string> files() { return *disk_.list("/c"); }
  uint64_t bytes_on_disk() {
    uint64_t bytes = 0;
    for (const std::string& name : files())
      bytes += *disk_.file_size("/c/" + name);
    return bytes;
  }

  MemoryDisk disk_;
  std::shared_ptr<BlockStore> store_;
  int64_t now_ns_ = 0;
};

TEST_F(BlockStoreTest, ReturnsAnyPartOfABlockButNothingBeyondIt) {
  epoch(1, 2);
  EXPECT_EQ(store_->get({.inode = 1}, 5000, 9000, now())->view(), data_of(1).slice(5000, 9000).view());
  EXPECT_EQ(store_->get({.inode = 1}, kFileBytes - 1, 1, now())->size(), 1U);
  EXPECT_TRUE(store_->get({.inode = 1}, kFileBytes - 1, 2, now()).failed_with(ErrorCode::kNotFound));
  EXPECT_TRUE(store_->get({.inode = 1, .version = 1}, 0, 1, now()).failed_with(ErrorCode::kNotFound));
}

TEST_F(BlockStoreTest, KeepsItsBlocksUntilItsSizeChanges) {
  epoch(0, 100);
  open();
  EXPECT_EQ(epoch(0, 100), 100U);
  open(2 * kCacheBytes);
  EXPECT_EQ(files().size(), 1U);
  EXPECT_EQ(epoch(0, 100), 0U);
}

TEST_F(BlockStoreTest, OnlyOneProcessUsesIt) {
  EXPECT_TRUE(BlockStore::open(disk_, "/c", kCacheBytes, now()).failed_with(ErrorCode::kBusy));
}

TEST_F(BlockStoreTest, ADataSetThatIsTooLargeKeepsItsHits) {
  epoch(0, 500);
  for (int i = 0; i < 3; ++i) {
    EXPECT_GT(epoch(0, 500), 140U);
    EXPECT_LE(bytes_on_disk(), kCacheBytes);
    open();
  }
}

TEST_F(BlockStoreTest, AScanEvictsNothingButARepeatedDataSetDoes) {
  epoch(0, 200);
  const uint64_t cached = epoch(0, 200);
  epoch(1000, 1100);
  EXPECT_EQ(epoch(0, 200), cached);
  epoch(2000, 2100);
  open();
  epoch(2000, 2100);
  EXPECT_EQ(epoch(2000, 2100), 100U);
}

TEST_F(BlockStoreTest, RepeatedReadsAtAnyOffsetReplaceUnusedData) {
  epoch(0, 200);
  epoch(1000, 1100, 8192);
  epoch(1000, 1100, 4096);
  EXPECT_EQ(epoch(1000, 1100, 8192), 0U) << "reads at other offsets may belong to one scan";
  EXPECT_EQ(epoch(1000, 1100, 4096), 100U);
}

TEST_F(BlockStoreTest, PagesOfZerosTakeNoSpace) {
  constexpr uint32_t kLength = kCacheBlockBytes - 5;
  Buffer data = Buffer::allocate(kLength);
  std::ranges::fill(data.mutable_span(), std::byte{0});
  ASSERT_TRUE(store_->put({.inode = 1}, data, 0, now()));
  EXPECT_EQ(store_->used_bytes(), 4 * kKiB);
  EXPECT_TRUE(store_->get({.inode = 1}, 0, kLength, now())->view() == data.view());
  for (const uint32_t at : {8191U, 8192U, 20'000U, kLength - 1})
    data.mutable_span()[at] = std::byte{7};
  ASSERT_TRUE(store_->put({.inode = 2}, data, 0, now()));
  EXPECT_LT(store_->used_bytes(), 24 * kKiB);
  for (const uint32_t from : {0U, 4096U, 8192U, 13'000U, 19'999U, 500'000U}) {
    for (const uint32_t size : {1U, 9000U, kLength - from})
      EXPECT_TRUE(store_->get({.inode = 2}, from, size, now())->view() == data.view().substr(from, size)) << from;
  }
}

TEST_F(BlockStoreTest, NothingIsStoredInFilesThatWereRemoved) {
  for (const char* path : {"/c/segment-1", "/c/index-2"}) {
    epoch(0, 1);
    ASSERT_TRUE(disk_.remove(path));
    EXPECT_TRUE(store_->put({.inode = 1}, data_of(1), 0, now()).failed_with(ErrorCode::kStale)) << path;
    open();
  }
}

TEST_F(BlockStoreTest, ACacheOfVersion1IsEmptied) {
  store_.reset();
  ASSERT_TRUE(disk_.remove("/c/index-2"));
  for (const char* when : {"after an upgrade", "after a downgrade and another upgrade"}) {
    ASSERT_TRUE(write_file(disk_, "/c/index-1", std::string(BlockIndex::bytes_for(kCacheBytes), '\0')));
    ASSERT_TRUE(write_file(disk_, "/c/segment-1", std::string(5000, 'x')));
    open();
    EXPECT_EQ(files(), std::vector<std::string>{"index-2"}) << when;
    EXPECT_EQ(epoch(0, 10), 0U);
    EXPECT_EQ(epoch(0, 10), 10U);
  }
}

TEST_F(BlockStoreTest, AFullDiskOnlyLimitsIt) {
  disk_.set_capacity(5 * kMiB);
  epoch(0, 100);
  EXPECT_GT(epoch(0, 100), 30U);
}

TEST_F(BlockStoreTest, DamageNeverGivesWrongData) {
  const std::unique_ptr<Random> random = make_seeded_random(1);
  for (int round = 0; round < 20; ++round) {
    epoch(0, 30);
    if (round % 2 == 0) disk_.crash(random.get());
    CHECK(disk_.make_folder("/c").has_value());
    for (const std::string& name : files()) {
      const uint64_t size = *disk_.file_size("/c/" + name);
      for (const uint64_t range : {size, std::min<uint64_t>(size, 200)})
        (void)disk_.flip_byte("/c/" + name, random->below(range + 1));
    }
    open();
  }
  epoch(0, 30);
  epoch(0, 30);
  EXPECT_EQ(epoch(0, 30), 30U);
}

}  // namespace
}  // namespace cairn
