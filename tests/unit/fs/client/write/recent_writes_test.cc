#include "fs/client/write/recent_writes.h"

#include <gtest/gtest.h>
#include <string>

namespace cairn {
namespace {

constexpr InodeId kWrittenFile{7};
constexpr RecentWrites::Content kWritten{.generation = 3};

// Three pages, the last one incomplete, in two buffers that do not end at a page.
Payload three_pages() {
  return {Buffer::copy_of(std::string(5000, 'a')), Buffer::copy_of(std::string(4000, 'b'))};
}

std::string found(const RecentWrites& recent, RecentWrites::Content content, uint64_t offset, uint64_t size) {
  std::optional<Buffer> data = recent.find(kWrittenFile, content, offset, size);
  return data ? std::string(data->view()) : "none";
}

TEST(RecentWrites, KeepsThePagesThatItIsGiven) {
  RecentWrites recent;
  recent.keep(kWrittenFile, kWritten, three_pages(), {1, 2});
  EXPECT_EQ(found(recent, kWritten, 4096, 4096), std::string(904, 'a') + std::string(3192, 'b'));
  EXPECT_EQ(found(recent, kWritten, 8192, 808), std::string(808, 'b'));
  EXPECT_EQ(found(recent, kWritten, 8190, 4), "none") << "two pages";
  EXPECT_EQ(found(recent, kWritten, 8192, 809), "none") << "past the end";
  EXPECT_EQ(found(recent, kWritten, 0, 10), "none") << "the kernel has this page";
}

TEST(RecentWrites, KnowsWhichContentItKeeps) {
  RecentWrites recent;
  recent.keep(kWrittenFile, kWritten, three_pages(), {2});
  EXPECT_EQ(found(recent, {.generation = 4}, 8192, 1), "none") << "written since";
  recent.writer_left(kWrittenFile, 3, 9);
  EXPECT_EQ(found(recent, kWritten, 8192, 1), "none");
  EXPECT_EQ(found(recent, {.change = 9}, 8192, 1), "b");
  recent.forget(kWrittenFile);
  EXPECT_EQ(found(recent, {.change = 9}, 8192, 1), "none");
  EXPECT_EQ(recent.bytes(), 0u);
}

TEST(RecentWrites, ForgetsWhatItsWriterHasChangedSince) {
  RecentWrites recent;
  recent.keep(kWrittenFile, {.generation = 1}, three_pages(), {2});
  recent.writer_left(kWrittenFile, 2, 9);
  EXPECT_EQ(found(recent, {.generation = 1}, 8192, 1), "none") << "the first change of the next writer";
  EXPECT_EQ(found(recent, {.change = 9}, 8192, 1), "none");
}

TEST(RecentWrites, DropsTheOldestFilesAtItsLimit) {
  RecentWrites recent(64 * kKiB);
  for (uint64_t i = 1; i <= 100; ++i)
    recent.keep(InodeId{i}, kWritten, three_pages(), {0});
  EXPECT_LE(recent.bytes(), 64 * kKiB);
  EXPECT_FALSE(recent.find(InodeId{1}, kWritten, 0, 1));
  EXPECT_TRUE(recent.find(InodeId{100}, kWritten, 0, 1));
}

TEST(RecentWrites, DoesNotKeepLargeFiles) {
  RecentWrites recent;
  recent.keep(kWrittenFile, kWritten, {Buffer::zeros(RecentWrites::kFileBytesMax + 1)}, {0});
  EXPECT_EQ(recent.bytes(), 0u);
}

}  // namespace
}  // namespace cairn
