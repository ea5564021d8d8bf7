#include "fs/client/write/sender.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class SenderTest : public testing::Test {
 protected:
  SenderTest() { cluster_.grant_lease(); }

  FileCluster cluster_;
  FileParts parts_{cluster_};
};

TEST_F(SenderTest, SmallWritesAreCollectedAndSentInOneMessage) {
  EXPECT_TRUE(parts_.write(0, 10));
  EXPECT_TRUE(parts_.write(100, 10));
  EXPECT_TRUE(parts_.write(10, 10));
  EXPECT_THAT(cluster_.seen(), IsEmpty());
  EXPECT_TRUE(parts_.run(parts_.sender.flush(parts_.shared.deadline())));
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 0+20 100+10"));
}

TEST_F(SenderTest, AMebibyteIsSentWithTheNextWrite) {
  EXPECT_TRUE(parts_.write(0, kMiB / 2));
  EXPECT_TRUE(parts_.write(kMiB / 2, kMiB / 2));
  cluster_.simulator.run_for(10ms);
  EXPECT_THAT(cluster_.seen(), ElementsAre()) << "an fsync may follow";
  EXPECT_TRUE(parts_.write(kMiB, 10));
  cluster_.simulator.run_for(10ms);
  EXPECT_THAT(cluster_.seen(),
              ElementsAre("write 0+262144", "write 262144+262144", "write 524288+262144", "write 786432+262144"))
      << "messages are short until the link is known to be fast";
}

TEST_F(SenderTest, AWriteAcrossTwoChunksIsSplit) {
  EXPECT_TRUE(parts_.write(kChunkSizeBytes - 10, 30));
  EXPECT_TRUE(parts_.run(parts_.sender.flush(parts_.shared.deadline())));
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 67108854+10", "write 0+20"));
}

TEST_F(SenderTest, OnlyEightChunksWaitToBeOpened) {
  for (uint64_t index = 0; index < 8; ++index)
    EXPECT_TRUE(parts_.write(index * kChunkSizeBytes, 1));
  EXPECT_TRUE(parts_.chunks.empty());
  EXPECT_TRUE(parts_.write(8 * kChunkSizeBytes, 1));
  EXPECT_EQ(parts_.chunks.size(), 8u);
}

TEST_F(SenderTest, WhileServersAreMissingTheDataIsKept) {
  cluster_.script.too_few_servers = true;
  EXPECT_TRUE(parts_.write(0, 10));
  EXPECT_TRUE(parts_.send_all().failed_with(ErrorCode::kTooFewReplicas));
  EXPECT_EQ(parts_.errors.count(), 0u);
  cluster_.script.too_few_servers = false;
  EXPECT_TRUE(parts_.run(parts_.sender.flush(parts_.shared.deadline())));
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 0+10"));
}

TEST_F(SenderTest, ALostChunkIsReportedOnce) {
  cluster_.script.loses_chunks = true;
  EXPECT_TRUE(parts_.write(0, 10));
  EXPECT_FALSE(parts_.run(parts_.sender.flush(parts_.shared.deadline())));
  EXPECT_EQ(parts_.errors.count(), 1u);
  EXPECT_FALSE(parts_.pending.uncommitted()) << "nothing is left to write";
  EXPECT_TRUE(parts_.run(parts_.sender.flush(parts_.shared.deadline())));
  EXPECT_EQ(parts_.errors.count(), 1u);
}

TEST_F(SenderTest, ANewChunkIsGivenUpIfItsDataIsDroppedWhileItIsRequested) {
  EXPECT_TRUE(parts_.write(0, 10));
  cluster_.script.too_few_servers = true;
  auto sent = FileCluster::begin(parts_.tasks, parts_.sender.send_all(Delivery::kAccepted, parts_.shared.deadline()));
  cluster_.simulator.run_for(10ms);
  ASSERT_FALSE(*sent);
  parts_.sender.discard();
  cluster_.script.too_few_servers = false;
  cluster_.simulator.run_for(5s);
  ASSERT_TRUE(*sent);
  EXPECT_TRUE(parts_.chunks.empty()) << "a commit would name a chunk that no server has";
  EXPECT_TRUE(parts_.chunks.has_unused());
}

TEST_F(SenderTest, ZeroingSkipsWhatHasNoChunk) {
  EXPECT_TRUE(parts_.write(2 * kChunkSizeBytes, 100));
  auto zero = [this](uint64_t begin) {
    return *parts_.run(parts_.sender.zero_next(begin, 4 * kChunkSizeBytes, parts_.shared.deadline()));
  };
  EXPECT_EQ(zero(0), 3 * kChunkSizeBytes);
  EXPECT_EQ(zero(3 * kChunkSizeBytes), 4 * kChunkSizeBytes);
  cluster_.simulator.run_for(10ms);
  EXPECT_THAT(cluster_.seen(), testing::Contains("zero 0+100"));
}

TEST_F(SenderTest, OneWriteHoldsTheLockAtATime) {
  auto first = parts_.run(parts_.sender.lock(parts_.shared.deadline()));
  EXPECT_TRUE(first);
  auto second = FileCluster::begin(parts_.tasks, parts_.sender.lock(parts_.shared.deadline()));
  cluster_.simulator.run_for(10ms);
  EXPECT_FALSE(*second);
  EXPECT_TRUE(parts_.sender.writer_waits());
  first = Semaphore::Permit();
  cluster_.simulator.run_for(10ms);
  EXPECT_TRUE(*second);
}

// The request for the chunk first waits for the file's changes in the journal.
TEST(Sender, DataIsKeptWhileTheMastersDoNotAcceptEarlierChanges) {
  FileCluster cluster(8192, {0});
  cluster.grant_lease();
  FileParts parts(cluster);
  cluster.cut_off_master();
  cluster.client().journal.add(SetAttributesOp{.inode = FileCluster::kFile}, {}, {FileCluster::kFile});
  EXPECT_TRUE(parts.write(0, 10));
  const TimePoint soon = cluster.world().clock().now() + 1s;
  EXPECT_TRUE(parts.run(parts.sender.send_all(Delivery::kWithOthers, soon)).failed_with(ErrorCode::kIo));
  EXPECT_EQ(parts.errors.count(), 0u);
  EXPECT_EQ(parts.unsent.bytes(), 10u);
}

}  // namespace
}  // namespace cairn
