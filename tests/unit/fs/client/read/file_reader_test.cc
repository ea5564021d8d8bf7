// The tests change the letter that the chunkserver returns. So "a" comes from a cache, and "b" from the chunkserver.
#include "fs/client/read/file_reader.h"

#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

class FileReaderTest : public testing::Test {
 protected:
  void start(uint64_t file_bytes, DiskCacheOptions cache = {}) {
    cluster_.emplace(file_bytes, std::vector<uint64_t>(file_bytes > 0 ? 1 : 0), std::move(cache));
    take_shared_lease();
  }
  void remount() {
    cluster_->simulator.run_for(1s);  // the disk cache stores its blocks
    tasks_.reset();
    cluster_->remount();
    take_shared_lease();
  }
  void take_shared_lease() {
    if (!tasks_) tasks_.emplace(cluster_->world().executor(), cluster_->world().clock());
    ASSERT_TRUE(run(client().get_attributes(inode().id())));
  }

  FileScript& script() { return cluster_->script; }
  Client& client() { return cluster_->client(); }
  Inode& inode() { return cluster_->inode(); }
  FileReader& reader() { return client().files.reader(inode()); }
  FileWriter& writer() { return client().files.writer(inode()); }

  template <class T>
  T run(Task<T> task) {
    return cluster_->run(*tasks_, std::move(task));
  }
  void finish(Task<void> task) {
    auto finished = [](Task<void> work) -> Task<bool> {
      co_await std::move(work);
      co_return true;
    };
    run(finished(std::move(task)));
  }
  Task<Result<Payload>> begin_read(uint64_t offset, uint32_t size = 1) {
    return reader().read(offset, size, client().view.seen(inode().attributes).size);
  }
  // The first letter of the range.
  std::string read(uint64_t offset = 0, uint32_t size = 1) {
    const Result<Payload> data = run(begin_read(offset, size));
    return data ? std::string(flatten(*data).view().substr(0, 1)) : data.error().message();
  }
  void write(uint64_t offset) { ASSERT_TRUE(run(writer().write(offset, Buffer::copy_of("x"), {}))); }
  // The lease is recalled, and comes back with the same attributes, as after a writer that died before its commit.
  void recall() {
    Recall recall;
    recall.inode = inode().id();
    recall.kind = RecallKind::kContent;
    finish(client().recalls.handle(recall));
  }
  // Recalls the lease while the chunkserver's answer "a" to `task` is in flight.
  template <class T>
  T recall_during(Task<T> task) {
    script().read_delay = 1s;
    const auto result = FileCluster::begin(*tasks_, std::move(task));
    cluster_->simulator.run_for(500ms);
    script().read_delay = {};
    script().letter = 'b';
    recall();
    CHECK(cluster_->simulator.run_until([&] { return result->has_value(); }, 10s));
    return std::move(**result);
  }

  std::optional<FileCluster> cluster_;
  std::optional<TaskGroup> tasks_;
};

// ---------------------------------------------------------------- data that was read ahead

class FetchedData : public FileReaderTest {
 protected:
  void SetUp() override { start(100); }
  void fetch() {
    finish(reader().fetch(100));
    script().letter = 'b';
  }
};

TEST_F(FetchedData, IsUsedWhileNothingChanges) {
  fetch();
  EXPECT_EQ(read(), "a");
}

TEST_F(FetchedData, IsNotUsedDuringARecall) {
  fetch();
  inode().recalls = std::make_unique<PendingRecalls>();
  EXPECT_EQ(read(), "b");
}

TEST_F(FetchedData, IsNotUsedWhileTheMastersChangeTheFile) {
  fetch();
  ++inode().changing;
  EXPECT_EQ(read(), "b");
}

TEST_F(FetchedData, EndsWithACommit) {
  fetch();
  ++inode().attributes.data_change;
  EXPECT_EQ(read(), "b");
}

TEST_F(FetchedData, EndsWithAWriteThatIsNeverCommitted) {
  fetch();
  write(50);
  ASSERT_TRUE(run(writer().flush()));
  writer().discard();
  EXPECT_EQ(read(), "b");
}

TEST_F(FetchedData, IsNotKeptBeforeOwnWritesAreCommitted) {
  write(50);
  fetch();
  EXPECT_EQ(read(0, 100), "b");
}

TEST_F(FileReaderTest, AStreamDoesNotUseWhatWasReadAheadOfACommit) {
  constexpr uint32_t kStepBytes = 64 * kKiB;
  start(kMiB);
  uint64_t offset = 0;
  for (; offset < 13 * kStepBytes; offset += kStepBytes)
    ASSERT_EQ(read(offset, kStepBytes), "a");
  cluster_->simulator.run_for(1s);
  script().letter = 'b';
  ASSERT_EQ(read(offset, kStepBytes), "a");
  ++inode().attributes.data_change;
  EXPECT_EQ(read(offset + kStepBytes, kStepBytes), "b");
}

// ---------------------------------------------------------------- RangeCache

TEST_F(FileReaderTest, AWindowOfAContendedFileLastsUntilTheNextRecall) {
  start(kMiB);
  recall();
  EXPECT_EQ(read(100), "a");
  EXPECT_EQ(read(200), "a");
  script().letter = 'b';
  inode().file->reader.reset();
  EXPECT_EQ(read(50'000), "a");
  recall();
  EXPECT_EQ(read(50'000), "b");
}

TEST_F(FileReaderTest, AWindowThatArrivesAfterARecallIsNotKept) {
  start(kMiB);
  recall();
  EXPECT_EQ(read(100), "a");
  EXPECT_TRUE(recall_during(begin_read(200)));
  EXPECT_EQ(read(50'000), "b");
}

class WrittenPage : public FileReaderTest {
 protected:
  void SetUp() override {
    start(0);
    write(0);
    ASSERT_EQ(read(), "x") << "unsent";
    ASSERT_TRUE(run(writer().flush()));
    ASSERT_EQ(read(), "x") << "sent";
    ASSERT_TRUE(run(writer().seal()));
    ASSERT_EQ(read(), "x") << "committed";
    finish(writer().stop());
    inode().file->writer.reset();
    ASSERT_EQ(read(), "x") << "without a writer";
    script().letter = 'b';
  }
};

TEST_F(WrittenPage, EndsWithTheLease) {
  recall();
  EXPECT_EQ(read(), "b");
}

TEST_F(WrittenPage, EndsWithAChangeThatGetsNoAnswer) {
  writer().size_in_doubt();
  EXPECT_EQ(read(), "b");
}

TEST_F(WrittenPage, EndsWithTheSession) {
  finish(client().session_loss.run());
  take_shared_lease();
  ASSERT_TRUE(client().leases.usable(inode()));
  EXPECT_EQ(read(), "b");
}

// ---------------------------------------------------------------- the disk cache

class CachedBlock : public FileReaderTest {
 protected:
  void SetUp() override { start(kCacheBlockBytes + 100, {.folder = "/cache", .bytes = kDiskCacheBytesMin}); }
  // Caches the last block, calls `change` while the file is not mounted, and reads the block again.
  template <class Change>
  std::string read_after(Change change) {
    EXPECT_EQ(read(kCacheBlockBytes), "a");
    script().letter = 'b';
    change(script());
    remount();
    return read(kCacheBlockBytes);
  }
};

TEST_F(CachedBlock, SurvivesARemount) {
  EXPECT_EQ(read_after([](FileScript&) {}), "a");
}

TEST_F(CachedBlock, BelongsToOneCluster) {
  EXPECT_EQ(read_after([](FileScript& now) { now.cluster = ClusterId(2); }), "b");
}

TEST_F(CachedBlock, BelongsToOneLineage) {
  EXPECT_EQ(read_after([](FileScript& now) { ++now.lineage; }), "b");
}

TEST_F(CachedBlock, BelongsToOneInode) {
  EXPECT_EQ(read_after([](FileScript& now) { now.file.inode = InodeId(4); }), "b");
}

TEST_F(CachedBlock, BelongsToOneCreationTime) {
  EXPECT_EQ(read_after([](FileScript& now) { ++now.file.btime; }), "b");
}

TEST_F(CachedBlock, BelongsToOneCommit) {
  EXPECT_EQ(read_after([](FileScript& now) { ++now.file.data_change; }), "b");
}

TEST_F(CachedBlock, BelongsToOneChunk) {
  EXPECT_EQ(read_after([](FileScript& now) { now.chunks[0] = ChunkId(50); }), "b");
}

TEST_F(CachedBlock, BelongsToOneVersion) {
  EXPECT_EQ(read_after([](FileScript& now) { ++now.version; }), "b");
}

TEST_F(CachedBlock, BelongsToOneLimit) {
  EXPECT_EQ(read_after([](FileScript& now) { now.limit = kCacheBlockBytes + 1; }), "b");
}

TEST_F(CachedBlock, BelongsToOnePosition) {
  EXPECT_EQ(read(kCacheBlockBytes), "a");
  script().letter = 'b';
  EXPECT_EQ(read(0), "b");
}

TEST_F(CachedBlock, IsNotStoredIfItArrivesAfterARecall) {
  EXPECT_TRUE(recall_during(begin_read(kCacheBlockBytes)));
  remount();
  EXPECT_EQ(read(kCacheBlockBytes), "b");
}

TEST_F(CachedBlock, IsNotWarmedIfItArrivesAfterARecall) {
  EXPECT_EQ(recall_during(reader().warm(kCacheBlockBytes, cluster_->world().clock().wall())), Warmed::kChanging);
  remount();
  EXPECT_EQ(read(kCacheBlockBytes), "b");
}

}  // namespace
}  // namespace cairn
