#include "fs/client/write/chunk_opener.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class ChunkOpenerTest : public testing::Test {
 protected:
  // Four chunks, with a hole after the first.
  ChunkOpenerTest() { cluster_.grant_lease(); }
  std::shared_ptr<ChunkWriter> open(uint64_t index, bool make = true) {
    auto opened = parts_.run(parts_.opener.open(index, parts_.shared.deadline(), make));
    EXPECT_TRUE(opened);
    return opened.value_or(nullptr);
  }

  FileCluster cluster_{4 * kChunkSizeBytes, {0, 3}};
  FileParts parts_{cluster_};
};

TEST_F(ChunkOpenerTest, AChunkPastTheEndOfTheFileNeedsNoRequestAboutTheFile) {
  EXPECT_EQ(open(4)->chunk(), ChunkId(101));
  EXPECT_THAT(cluster_.seen(), IsEmpty());
}

TEST_F(ChunkOpenerTest, AChunkOfTheFileIsOpenedOnce) {
  EXPECT_EQ(open(0)->chunk(), ChunkId(1));
  EXPECT_EQ(open(0), open(0));
  EXPECT_THAT(cluster_.seen(), ElementsAre("open chunk 0"));
}

TEST_F(ChunkOpenerTest, WhereOneChunkIsMissingTheNextOnesAreAskedForTogether) {
  EXPECT_EQ(open(1, false), nullptr);
  EXPECT_EQ(open(2, false), nullptr);
  EXPECT_EQ(open(1, false), nullptr);
  EXPECT_THAT(cluster_.seen(), ElementsAre("open chunk 1", "chunks from 2"));
}

TEST_F(ChunkOpenerTest, AReleasedChunkIsContinued) {
  const ChunkId chunk = open(0)->chunk();
  parts_.chunks.retire_all();
  (void)open(0);
  EXPECT_EQ(cluster_.script.released.chunk, chunk);
}

TEST_F(ChunkOpenerTest, NoChunkIsOpenedWhileALossIsUnreported) {
  cluster_.script.loses_chunks = true;
  ASSERT_TRUE(parts_.write(0, 10));
  ASSERT_TRUE(parts_.send_all());
  ASSERT_TRUE(cluster_.simulator.run_until([this] { return parts_.chunks.broken().has_value(); }, 10s));
  EXPECT_FALSE(parts_.run(parts_.opener.open(4, parts_.shared.deadline())));
}

TEST_F(ChunkOpenerTest, AChunkIsNotOpenedForASessionThatHasEnded) {
  auto opened = FileCluster::begin(parts_.tasks, parts_.opener.open(0, parts_.shared.deadline()));
  ASSERT_TRUE(cluster_.simulator.run_until([this] { return !cluster_.script.seen.empty(); }, 1s));
  parts_.errors.session_ended();
  ASSERT_TRUE(cluster_.simulator.run_until([&] { return opened->has_value(); }, 1s));
  EXPECT_FALSE(**opened);
  EXPECT_TRUE(parts_.chunks.empty());
}

TEST_F(ChunkOpenerTest, TooFewServersAreAnErrorAfter30Seconds) {
  cluster_.script.too_few_servers = true;
  const TimePoint began = cluster_.simulator.now();
  auto opened = parts_.run(parts_.opener.open(4, parts_.shared.deadline()));
  EXPECT_TRUE(opened.failed_with(ErrorCode::kTooFewReplicas));
  EXPECT_GE(cluster_.simulator.now() - began, kServersWait);
}

}  // namespace
}  // namespace cairn
