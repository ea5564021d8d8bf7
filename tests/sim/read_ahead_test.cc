// A mount fetches the next small files of a directory while a program reads one after another.
#include <gtest/gtest.h>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr size_t kListedFiles = 40;
constexpr size_t kWriter = 0;
constexpr size_t kReader = 1;

Task<Result<InodeId>> make_text_file(FS& fs, std::string text) {
  Result<OpenFile> file = co_await make_open_file(fs, text);
  if (!file) co_return file.error();
  Result<void> done = co_await fs.write(file->handle, 0, Buffer::copy_of(text));
  if (done) done = co_await fs.fsync(file->handle, false);
  co_await fs.release(file->handle);
  co_return done ? Result<InodeId>(file->inode) : done.error();
}

class ReadAheadTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    for (size_t i = 0; i < kListedFiles; ++i) {
      auto made = cluster_.run<Result<InodeId>>(kWriter, [i](FS& fs) { return make_text_file(fs, text_of(i)); });
      ASSERT_TRUE(made && *made);
      files_.push_back(**made);
    }
    cluster_.simulator().run_for(10s);  // the writer lowers its leases
    auto listed = cluster_.run<Result<FS::Listing>>(
        kReader, [](FS& fs) { return fs.read_directory(kRootInode, 0, 2 * kListedFiles, true); });
    ASSERT_TRUE(listed && *listed);
  }

  static std::string text_of(size_t file) { return "file " + std::to_string(file); }
  std::string read(size_t file, Duration limit = 60s) {
    auto data =
        cluster_.run<Result<Payload>>(kReader, [&](FS& fs) { return read_range(fs, files_[file], 0, 100); }, limit);
    return data && *data ? std::string(flatten(**data).view()) : "no answer";
  }
  void read_first(size_t count) {
    for (size_t i = 0; i < count; ++i)
      ASSERT_EQ(read(i), text_of(i));
    cluster_.simulator().run_for(100ms);
  }
  bool reads_without_servers(size_t file) {
    cluster_.pause_masters();
    for (size_t i = 0; i < cluster_.servers(); ++i)
      cluster_.server(i).pause();
    const bool answered = read(file, 50ms) == text_of(file);
    cluster_.resume_masters();
    for (size_t i = 0; i < cluster_.servers(); ++i)
      cluster_.server(i).resume();
    cluster_.simulator().run_for(1s);
    return answered;
  }

  SimCluster cluster_{1, {.mounts = 2}};
  std::vector<InodeId> files_;
};

TEST_F(ReadAheadTest, TheNextFileNeedsNoServer) {
  read_first(5);
  EXPECT_TRUE(reads_without_servers(5));
}

// The kernel drops pages long before it forgets their inode.
TEST_F(ReadAheadTest, FilesThatWereOpenBeforeAreFetchedAgain) {
  read_first(kListedFiles);
  read_first(5);
  EXPECT_TRUE(reads_without_servers(5));
}

TEST_F(ReadAheadTest, FilesInAnotherOrderStartNoFetches) {
  for (size_t i = 0; i < 5; ++i)
    ASSERT_EQ(read(5 * i), text_of(5 * i));
  cluster_.simulator().run_for(100ms);
  EXPECT_FALSE(reads_without_servers(21));
}

TEST_F(ReadAheadTest, AWriteAfterTheFetchIsSeen) {
  read_first(5);
  for (const auto& [mount, file] : {std::pair<size_t, size_t>{kWriter, 5}, {kReader, 6}}) {
    auto written = cluster_.run<Result<void>>(mount, [&](FS& fs) { return overwrite(fs, files_[file], "FILE"); });
    ASSERT_TRUE(written && *written);
    EXPECT_EQ(read(file), "FILE " + std::to_string(file));
  }
}

TEST_F(ReadAheadTest, AFetchedFileThatIsRemovedIsDeleted) {
  read_first(5);
  auto removed = cluster_.run<Result<void>>(kWriter, [](FS& fs) { return fs.unlink(kRootInode, text_of(5)); });
  ASSERT_TRUE(removed && *removed);
  cluster_.simulator().run_for(10s);
  auto found = cluster_.run<Result<AttributesView>>(kWriter, [&](FS& fs) { return fs.get_attributes(files_[5]); });
  ASSERT_TRUE(found);
  EXPECT_TRUE(found->failed_with(ErrorCode::kStale));
}

TEST_F(ReadAheadTest, FetchesDoNotDelayAnUnmountWithoutMasters) {
  read_first(5);
  cluster_.crash_masters(Crash::kPower);
  for (size_t i = 5; i < 8; ++i)
    ASSERT_EQ(read(i, 50ms), text_of(i));
  const TimePoint deadline = cluster_.mount_node(kReader).clock().now() + 1s;
  EXPECT_TRUE(cluster_.run<Result<void>>(kReader, [&](FS& fs) { return fs.close(deadline); }, 30s));
}

TEST_F(ReadAheadTest, ADeadChunkserverFailsNoRead) {
  read_first(5);
  cluster_.server(0).crash(Crash::kPower);
  for (size_t i = 5; i < kListedFiles; ++i)
    EXPECT_EQ(read(i), text_of(i));
}

}  // namespace
}  // namespace cairn
