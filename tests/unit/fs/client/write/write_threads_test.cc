#include "fs/client/write/write_threads.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

class WriteThreadsTest : public testing::Test {
 protected:
  PieceChecksums checksums(uint64_t inode) {
    return cluster_.run(tasks_, threads_.checksums(InodeId(inode), kOffset, data_));
  }

  static constexpr uint64_t kOffset = 100;
  const Buffer data_ = Buffer::copy_of(std::string(WriteThreads::kLargeBytes, 'x'));
  FileCluster cluster_;
  WriteThreads threads_{cluster_.world()};
  TaskGroup tasks_{cluster_.world().executor(), cluster_.world().clock()};
};

TEST_F(WriteThreadsTest, AThreadComputesChecksumsOnlyWhileFilesTakeTurns) {
  EXPECT_THAT(checksums(5), testing::IsEmpty());
  EXPECT_THAT(checksums(5), testing::IsEmpty());
  EXPECT_EQ(checksums(6), piece_checksums(kOffset, {&data_, 1}));
  EXPECT_EQ(checksums(5), piece_checksums(kOffset, {&data_, 1}));
  EXPECT_THAT(checksums(5), testing::IsEmpty());
}

TEST_F(WriteThreadsTest, AWriteAcrossTwoChunksGetsChecksumsForEachPart) {
  FileParts parts(cluster_);
  cluster_.grant_lease();
  size_t pieces = 0;
  const Sender::Collected check = [&pieces](uint64_t offset, const Buffer& piece, const PieceChecksums& sums) {
    EXPECT_EQ(sums, piece_checksums(offset, {&piece, 1}));
    ++pieces;
  };
  const uint64_t offset = kChunkSizeBytes - kOffset;
  const Deadline until = parts.shared.deadline();
  EXPECT_TRUE(parts.run(parts.sender.write(offset, data_, {}, until, check, piece_checksums(offset, {&data_, 1}))));
  EXPECT_EQ(pieces, 2U);
}

}  // namespace
}  // namespace cairn
