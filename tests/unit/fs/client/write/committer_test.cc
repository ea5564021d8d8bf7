#include "fs/client/write/committer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

using CommitKind = Committer::Kind;
using testing::ElementsAre;
using testing::IsEmpty;

class CommitterTest : public testing::Test {
 protected:
  explicit CommitterTest(uint64_t size = 0, const std::vector<uint64_t>& chunks = {}) : cluster_(size, chunks) {
    cluster_.grant_lease();
  }
  Result<void> write_and_sync(uint64_t offset, size_t size, CommitKind kind) {
    EXPECT_TRUE(parts_.write(offset, size));
    return parts_.run(committer_.sync(kind));
  }

  FileCluster cluster_;
  FileParts parts_{cluster_};
  bool open_ = true;  // a handle can write
  Committer committer_{parts_.shared, cluster_.inode(), parts_.chunks, parts_.pending,
                       parts_.sender, parts_.errors,    parts_.tasks,  [this] { return open_; }};
};

class CommitterOfAWrittenFileTest : public CommitterTest {
 protected:
  CommitterOfAWrittenFileTest() : CommitterTest(8192, {0}) {}
};

TEST_F(CommitterTest, DataIsOnDiskBeforeTheMastersLearnOfIt) {
  EXPECT_TRUE(write_and_sync(0, 5, CommitKind::kFsync));
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 0+5, sync", "commit size 5 chunk 0"));
  EXPECT_FALSE(parts_.pending.dirty());
  EXPECT_TRUE(parts_.run(committer_.sync(CommitKind::kFsync)));
  EXPECT_THAT(cluster_.seen(), IsEmpty()) << "nothing has changed since";
}

TEST_F(CommitterTest, TheSecondFsyncOfAGrowingFileNeedsNoMaster) {
  EXPECT_TRUE(write_and_sync(0, 5, CommitKind::kFsync));
  EXPECT_TRUE(write_and_sync(5, 5, CommitKind::kFsync));
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 0+5, sync", "commit size 5 chunk 0", "write 5+5, sync"));
  EXPECT_TRUE(parts_.pending.uncommitted());
  EXPECT_TRUE(parts_.run(committer_.sync(CommitKind::kBackground)));
  EXPECT_THAT(cluster_.seen(), ElementsAre("commit size 10 chunk 0"));
  EXPECT_FALSE(parts_.pending.uncommitted());
}

TEST_F(CommitterOfAWrittenFileTest, AnFdatasyncWithinTheFileNeedsNoMaster) {
  EXPECT_TRUE(write_and_sync(4096, 100, CommitKind::kFdatasync));
  EXPECT_THAT(cluster_.seen(), ElementsAre("open chunk 0", "write 4096+100, sync"));
  EXPECT_TRUE(parts_.pending.uncommitted()) << "its time is left for later";
}

TEST_F(CommitterTest, TheBackgroundSyncAfterTheLastCloseSealsTheChunks) {
  EXPECT_TRUE(write_and_sync(0, 5, CommitKind::kBackground));
  EXPECT_EQ(parts_.chunks.size(), 1u);
  open_ = false;
  EXPECT_TRUE(parts_.run(committer_.sync(CommitKind::kBackground)));
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 0+5, sync", "commit size 5 chunk 0", "commit sealed chunk 0"));
  EXPECT_TRUE(parts_.chunks.empty());
}

TEST_F(CommitterTest, AnFsyncWithoutAnAnswerFailsAndKeepsTheData) {
  EXPECT_TRUE(parts_.write(0, 5));
  cluster_.cut_off_master();
  EXPECT_FALSE(parts_.run(committer_.sync(CommitKind::kFsync)));
  EXPECT_EQ(parts_.errors.count(), 1u);
  EXPECT_TRUE(parts_.pending.dirty());
}

TEST_F(CommitterTest, AnFsyncWithoutAnAnswerKeepsAnExtension) {
  parts_.pending.grow_to(8192);
  parts_.pending.written(0, 0, {});
  cluster_.cut_off_master();
  EXPECT_FALSE(parts_.run(committer_.sync(CommitKind::kFsync)));
  EXPECT_EQ(parts_.errors.count(), 1u);
  EXPECT_EQ(parts_.pending.size(), 8192u);
  EXPECT_TRUE(parts_.pending.dirty());
}

// `cairn_sim --silence --seed 987172391` found this for the flush before a snapshot.
TEST_F(CommitterTest, ASyncWithoutAnAnswerThatNoProgramAskedForIsNotAnErrorOfTheHandles) {
  EXPECT_TRUE(parts_.write(0, 5));
  cluster_.cut_off_master();
  for (const CommitKind kind : {CommitKind::kBackground, CommitKind::kAll, CommitKind::kSeal})
    EXPECT_FALSE(parts_.run(committer_.sync(kind)));
  EXPECT_EQ(parts_.errors.count(), 0u);
  EXPECT_TRUE(parts_.pending.dirty());
}

TEST_F(CommitterTest, RefusedDataIsReportedOnceAndDropped) {
  cluster_.script.commit_error = ErrorCode::kAccess;
  EXPECT_TRUE(write_and_sync(0, 5, CommitKind::kFsync).failed_with(ErrorCode::kAccess));
  EXPECT_EQ(parts_.errors.count(), 1u);
  EXPECT_FALSE(parts_.pending.uncommitted());
  EXPECT_TRUE(parts_.run(committer_.sync(CommitKind::kFsync)));
  EXPECT_EQ(parts_.errors.count(), 1u);
}

TEST_F(CommitterTest, WhileCommitsArePausedNoneBegins) {
  Semaphore::Permit pause = parts_.run(committer_.pause());
  EXPECT_TRUE(parts_.write(0, 5));
  auto synced = FileCluster::begin(parts_.tasks, committer_.sync(CommitKind::kFsync));
  cluster_.simulator.run_for(100ms);
  EXPECT_THAT(cluster_.seen(), IsEmpty());
  pause = {};
  cluster_.simulator.run_for(100ms);
  EXPECT_TRUE(*synced);
}

TEST_F(CommitterTest, TheWaitForAWriteBeforeSealingEndsAtTheDeadline) {
  EXPECT_TRUE(parts_.write(0, 5));
  auto synced = FileCluster::begin(parts_.tasks, committer_.sync(CommitKind::kSeal));
  Result<Semaphore::Permit> writing = parts_.run(parts_.sender.lock(kNever));
  cluster_.simulator.run_for(61s);
  EXPECT_TRUE(*synced && (*synced)->failed_with(ErrorCode::kIo));
  writing = Semaphore::Permit();
  EXPECT_TRUE(parts_.run(committer_.sync(CommitKind::kSeal)));
  EXPECT_EQ(cluster_.script.file.size, 5u);
}

TEST_F(CommitterTest, TheWaitForANewVersionEndsAtTheDeadlineAndKeepsTheData) {
  cluster_.script.commit_error = ErrorCode::kOldVersion;
  EXPECT_TRUE(write_and_sync(0, 5, CommitKind::kFsync).failed_with(ErrorCode::kIo));
  cluster_.script.commit_error = {};
  EXPECT_TRUE(parts_.run(committer_.sync(CommitKind::kFsync)));
  EXPECT_EQ(cluster_.script.file.size, 5u);
}

}  // namespace
}  // namespace cairn
