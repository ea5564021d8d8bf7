#include "fs/client/cache/range_cache.h"

#include <chrono>
#include <gtest/gtest.h>
#include <string>

namespace cairn {
namespace {

class RangeCacheTest : public testing::Test {
 protected:
  using Range = RangeCache::Range;
  static constexpr InodeId kFile{7};
  static constexpr uint64_t kWindow = RangeCache::kWindowBytes;
  static constexpr uint64_t kFileBytes = 3 * kWindow + 100;
  static constexpr Content kWritten{.generation = 3};
  static constexpr Content kCommitted{.data_change = 9};

  // Three pages, the last one incomplete, in two buffers that do not end at a page.
  static Payload three_pages() {
    return {Buffer::copy_of(std::string(5000, 'a')), Buffer::copy_of(std::string(4000, 'b'))};
  }
  static Buffer window_of(char letter) { return Buffer::copy_of(std::string(kWindow, letter)); }
  std::string found(Content content, Range range, InodeId inode = kFile) const {
    const std::optional<Buffer> data = cache_.find(inode, content, range);
    return data ? std::string(data->view()) : "none";
  }
  Range widen(Range wanted) { return cache_.widen(kFile, kCommitted, wanted, kFileBytes, now_); }
  bool second_read_is_widened(Range wanted) {
    widen(wanted);
    return widen(wanted) != wanted;
  }

  RangeCache cache_{64 * kKiB, 2 * kWindow};
  TimePoint now_ = TimePoint{} + std::chrono::hours(1);
};

TEST_F(RangeCacheTest, KeepsOnlyTheGivenPages) {
  cache_.put_pages(kFile, kWritten, three_pages(), {1, 2, 2, 3});
  EXPECT_EQ(found(kWritten, {4096, 4096}), std::string(904, 'a') + std::string(3192, 'b'));
  EXPECT_EQ(found(kWritten, {8192, 808}), std::string(808, 'b'));
  EXPECT_EQ(found(kWritten, {8190, 4}), "none") << "two pages";
  EXPECT_EQ(found(kWritten, {8192, 809}), "none") << "past the end";
  EXPECT_EQ(found(kWritten, {0, 10}), "none") << "the kernel has this page";
  cache_.clear();
  EXPECT_EQ(cache_.bytes(), 0U);
}

TEST_F(RangeCacheTest, KeepsNoPagesOfLargeFiles) {
  cache_.put_pages(kFile, kWritten, {Buffer::zeros(RangeCache::kWrittenFileBytesMax + 1)}, {0});
  EXPECT_EQ(cache_.bytes(), 0U);
}

TEST_F(RangeCacheTest, FindsOnlyTheSameContentOfTheSameFile) {
  cache_.put_window(kFile, kCommitted, 0, window_of('a'));
  EXPECT_EQ(found(kCommitted, {0, 1}), "a");
  EXPECT_EQ(found({.data_change = 10}, {0, 1}), "none");
  EXPECT_EQ(found({.data_change = 9, .generation = 1}, {0, 1}), "none");
  EXPECT_EQ(found(kCommitted, {0, 1}, InodeId{8}), "none");
}

TEST_F(RangeCacheTest, RelabelingKeepsOnlyTheNamedContent) {
  cache_.put_pages(kFile, kWritten, three_pages(), {2});
  cache_.relabel(kFile, kWritten, kCommitted);
  EXPECT_EQ(found(kWritten, {8192, 1}), "none");
  EXPECT_EQ(found(kCommitted, {8192, 1}), "b");

  cache_.put_pages(kFile, {.generation = 1}, three_pages(), {2});
  cache_.relabel(kFile, {.generation = 2}, kCommitted);
  EXPECT_EQ(found({.generation = 1}, {8192, 1}), "none") << "the first change of the next writer";
  EXPECT_EQ(found(kCommitted, {8192, 1}), "none");
}

TEST_F(RangeCacheTest, TheEndOfALeaseDropsPagesAndWindowsOfOneFile) {
  for (const InodeId inode : {InodeId{6}, kFile, InodeId{8}})
    cache_.put_pages(inode, kCommitted, three_pages(), {0});
  cache_.put_window(kFile, kCommitted, 0, window_of('a'));
  cache_.lease_ended(kFile, now_);
  EXPECT_EQ(found(kCommitted, {0, 1}), "none");
  EXPECT_EQ(found(kCommitted, {0, 1}, InodeId{6}), "a");
  EXPECT_EQ(found(kCommitted, {0, 1}, InodeId{8}), "a");
}

TEST_F(RangeCacheTest, PagesAndWindowsHaveSeparateLimits) {
  for (const uint64_t index : {0, 1, 2})
    cache_.put_window(kFile, kCommitted, index * kWindow, window_of('w'));
  for (uint64_t i = 101; i <= 200; ++i)
    cache_.put_pages(InodeId{i}, kWritten, three_pages(), {0});
  EXPECT_LE(cache_.bytes(), 64 * kKiB + 2 * kWindow);
  EXPECT_EQ(found(kCommitted, {0, 1}), "none");
  EXPECT_EQ(found(kCommitted, {kWindow, 1}), "w");
  EXPECT_EQ(found(kWritten, {0, 1}, InodeId{101}), "none");
  EXPECT_EQ(found(kWritten, {0, 1}, InodeId{200}), "a");
}

TEST_F(RangeCacheTest, TheSecondReadInAWindowGetsAllOfIt) {
  cache_.lease_ended(kFile, now_);
  const Range first{kWindow + 4096, 1024}, second{kWindow, 1024};
  EXPECT_EQ(widen(first), first);
  EXPECT_EQ(found(kCommitted, first), "none");
  EXPECT_EQ(widen(second), (Range{kWindow, kWindow}));
  const std::string data = std::string(4096, 'a') + std::string(kWindow - 4096, 'b');
  cache_.put_window(kFile, kCommitted, kWindow, Buffer::copy_of(data));
  EXPECT_EQ(found(kCommitted, first), std::string(1024, 'b'));
  EXPECT_EQ(found(kCommitted, second), std::string(1024, 'a'));
}

TEST_F(RangeCacheTest, TheWindowAfterACompleteOneIsReadWhole) {
  cache_.lease_ended(kFile, now_);
  cache_.put_window(kFile, kCommitted, 2 * kWindow, window_of('a'));
  EXPECT_EQ(widen({3 * kWindow + 10, 10}), (Range{3 * kWindow, 100}));
}

TEST_F(RangeCacheTest, WidensOnlySmallReadsOfContendedFiles) {
  EXPECT_FALSE(second_read_is_widened({10, 4096}));
  cache_.lease_ended(kFile, now_);
  now_ += std::chrono::seconds(30);
  EXPECT_TRUE(second_read_is_widened({10, 4096}));
  EXPECT_FALSE(second_read_is_widened({kWindow - 10, 20}));
  now_ += std::chrono::minutes(1);
  EXPECT_FALSE(second_read_is_widened({10, 4096}));
}

}  // namespace
}  // namespace cairn
