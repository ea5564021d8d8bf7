#include "fs/client/write/file_writer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class FileWriterTest : public testing::Test {
 protected:
  FileWriterTest() { writer_.opened(); }
  template <class T>
  T run(Task<T> task) {
    return cluster_.run(tasks_, std::move(task));
  }
  Result<uint64_t> append(size_t size) {
    return run(writer_.write(std::nullopt, Buffer::copy_of(std::string(size, 'x')), {}));
  }
  // What the handler of a recall waits for.
  void give_up_lease(bool forget) {
    auto give_up = [](FileWriter* writer, bool forget_all) -> Task<bool> {
      co_await writer->give_up_lease(forget_all);
      co_return true;
    };
    (void)run(give_up(&writer_, forget));
  }

  FileCluster cluster_;
  FileWriter writer_{cluster_.client().for_writers, cluster_.inode()};
  TaskGroup tasks_{cluster_.world().executor(), cluster_.world().clock()};
};

TEST_F(FileWriterTest, AppendsFollowOneAnother) {
  EXPECT_EQ(append(10), 0u);
  EXPECT_EQ(append(5), 10u);
  EXPECT_THAT(cluster_.seen(), ElementsAre("lease"));
}

TEST_F(FileWriterTest, NoWriteOvertakesOneThatWaitsForItsChecksums) {
  const Buffer large = Buffer::zeros(WriteThreads::kLargeBytes);
  EXPECT_TRUE(append(1));
  (void)run(cluster_.client().for_writers.threads.checksums(InodeId(99), 0, large));
  const FileWriter::StillWanted always;
  const auto first = FileCluster::begin(tasks_, writer_.write(1, large, always));
  EXPECT_EQ(append(5), 1 + large.size());
  EXPECT_TRUE(first->has_value());
}

TEST_F(FileWriterTest, DataIsWrittenBackWithoutASync) {
  EXPECT_TRUE(append(10));
  cluster_.simulator.run_for(1s);
  EXPECT_THAT(cluster_.seen(), ElementsAre("lease", "write 0+10, sync", "commit size 10 chunk 0"));
}

TEST_F(FileWriterTest, ARecallWaitsForTheCommitOfDirtyData) {
  EXPECT_TRUE(append(10));
  (void)cluster_.seen();
  give_up_lease(true);
  EXPECT_THAT(cluster_.seen(), ElementsAre("write 0+10, sync", "commit size 10 chunk 0"));
  EXPECT_THAT(writer_.release_chunks(), testing::SizeIs(1)) << "the next writer continues the chunk";
}

TEST_F(FileWriterTest, ARecallOfACleanFileWaitsForNothing) {
  EXPECT_TRUE(append(10));
  EXPECT_TRUE(run(writer_.sync()));
  (void)cluster_.seen();
  give_up_lease(false);
  EXPECT_THAT(cluster_.seen(), IsEmpty());
}

// At the master, that commit may be queued behind the operation that waits for the recall.
TEST_F(FileWriterTest, ARecallDoesNotWaitForACommitThatOnlySeals) {
  EXPECT_TRUE(append(10));
  EXPECT_TRUE(run(writer_.sync()));
  cluster_.cut_off_master();
  EXPECT_TRUE(writer_.closed());
  writer_.last_close();
  cluster_.simulator.run_for(2s);
  const TimePoint began = cluster_.simulator.now();
  give_up_lease(true);
  EXPECT_LT(cluster_.simulator.now() - began, 1ms);
}

TEST_F(FileWriterTest, DataThatCannotBeWrittenBeforeARecallIsLostWithOneError) {
  EXPECT_TRUE(append(10));
  cluster_.script.commit_error = ErrorCode::kAccess;
  give_up_lease(true);
  EXPECT_EQ(writer_.error_count(), 1u);
  EXPECT_FALSE(writer_.uncommitted());
}

TEST_F(FileWriterTest, TheEndOfTheSessionLosesOnlyUnsyncedData) {
  EXPECT_TRUE(append(10));
  EXPECT_TRUE(run(writer_.fsync(false)));
  writer_.lose(Error(ErrorCode::kIo));
  EXPECT_EQ(writer_.error_count(), 0u);
  EXPECT_TRUE(append(10));
  writer_.lose(Error(ErrorCode::kIo));
  EXPECT_EQ(writer_.error_count(), 1u);
}

TEST_F(FileWriterTest, AQuietFileMayBeReadByOthers) {
  EXPECT_TRUE(append(10));
  EXPECT_FALSE(writer_.may_lower());
  cluster_.simulator.run_for(6s);
  EXPECT_TRUE(writer_.may_lower());
}

}  // namespace
}  // namespace cairn
