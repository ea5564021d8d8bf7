// The disks of two replicas are full, and no other server has space, so an accepted write is given up. Later reads must
// return what is on disk (docs/internals/protocol.md, "Versions" 7). Found by simulation seed 7.
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/units.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Counts the requests to invalidate pages.
class CountingKernel : public KernelCaches {
 public:
  Task<void> forget_pages(InodeId) override {
    ++asked;
    co_return;
  }
  Task<void> forget_attributes(InodeId) override { co_return; }
  Task<void> forget_name(InodeId, std::string) override { co_return; }
  Task<void> forget_everything() override { co_return; }
  size_t asked = 0;
};

class GivenUp : public testing::Test {
 protected:
  static constexpr uint64_t kStart = kChunkSizeBytes;  // in the second chunk; the first one stays open
  static constexpr size_t kOld = 200'000;              // long enough for the value log
  static constexpr uint64_t kLostAt = kStart + 100'000;

  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    auto made = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "file"); });
    ASSERT_TRUE(made && *made);
    file_ = **made;
    ASSERT_EQ(put(0, 'a', 1), ErrorCode{});
    ASSERT_EQ(put(kStart, 'a', kOld), ErrorCode{});
    ASSERT_EQ(fsync(), ErrorCode{});
  }
  // Leaves less free space than the store's reserve.
  void fill_two_disks() {
    for (size_t i : {1, 2})
      cluster_.server(i).memory_disk().set_capacity(used_bytes(i) + 128 * kMiB);
    cluster_.simulator().run_for(5s);
  }
  uint64_t used_bytes(size_t server) {
    const DiskSpace space = *cluster_.server(server).memory_disk().space("/");
    return space.total_bytes - space.free_bytes;
  }
  static ErrorCode code_of(const std::optional<Result<void>>& done) {
    if (!done) return ErrorCode::kTimeout;
    return *done ? ErrorCode{} : done->code();
  }
  ErrorCode put(uint64_t offset, char letter, size_t size) {
    Buffer data = Buffer::copy_of(std::string(size, letter));
    return code_of(cluster_.run<Result<void>>(0, [&](FS& fs) { return fs.write(file_.handle, offset, data); }));
  }
  ErrorCode fsync() {
    return code_of(cluster_.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(file_.handle, false); }));
  }
  // The content as each mount reads it. Each one prefers another replica.
  std::vector<std::string> as_read() {
    std::vector<std::string> all;
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
      auto read = cluster_.run<Result<Payload>>(
          mount, [&](FS& fs) { return read_range(fs, file_.inode, kStart, 2 * kOld); });
      EXPECT_TRUE(read && *read);
      all.push_back(read && *read ? std::string(flatten(**read).view()) : std::string());
    }
    return all;
  }

  SimCluster cluster_{7, {.mounts = 3}};
  OpenFile file_;
};

TEST_F(GivenUp, WhatIsReadAfterTheNextFsyncIsTheSameOnAllReplicasAndSurvivesAPowerCut) {
  fill_two_disks();
  ASSERT_EQ(put(kLostAt, 'b', kOld), ErrorCode{});  // one of the three replicas accepts it
  ASSERT_EQ(fsync(), ErrorCode::kNoSpace);
  // The error was reported once, and there is still no space.
  ASSERT_EQ(fsync(), ErrorCode{});
  std::vector<std::string> before = as_read();
  ASSERT_EQ(before[0].substr(0, kLostAt - kStart), std::string(kLostAt - kStart, 'a'));
  EXPECT_TRUE(before[1] == before[0]);
  EXPECT_TRUE(before[2] == before[0]);
  cut_power(cluster_);
  ASSERT_TRUE(cluster_.start());
  for (const std::string& after : as_read())
    EXPECT_TRUE(after == before[0]);
}

// The full replicas cannot take a copy of the write that only one has, so that one must drop it.
TEST_F(GivenUp, WhereTwoOfThreeAreFullTheOneThatTookTheWriteGivesWay) {
  fill_two_disks();
  ASSERT_EQ(put(kLostAt, 'b', kOld), ErrorCode{});
  TimePoint before = cluster_.simulator().now();
  ASSERT_EQ(fsync(), ErrorCode::kNoSpace);
  EXPECT_LE(cluster_.simulator().now() - before, 10s);
  ASSERT_EQ(fsync(), ErrorCode{});
  std::string expected = std::string(kOld, 'a');
  for (const std::string& content : as_read())
    EXPECT_TRUE(content == expected);
  cut_power(cluster_);
  ASSERT_TRUE(cluster_.start());
  for (const std::string& content : as_read())
    EXPECT_TRUE(content == expected);
}

// As a logger does: it goes on after errors. The appends begin in an open chunk, or cross into a new one.
class GivenUpAppends : public GivenUp, public testing::WithParamInterface<std::tuple<uint64_t, bool>> {};

TEST_P(GivenUpAppends, LeaveNoZerosInTheFile) {
  const auto [start, syncs] = GetParam();
  const auto append = [&](char letter) {
    const Buffer data = Buffer::copy_of(std::string(300'000, letter));
    const bool written =
        cluster_.run<Result<uint64_t>>(0, [&](FS& fs) { return fs.append(file_.handle, data); }).value().has_value();
    return written && (!syncs || fsync() == ErrorCode{});
  };
  ASSERT_EQ(put(start - 1, 'a', 1), ErrorCode{});
  ASSERT_EQ(fsync(), ErrorCode{});
  fill_two_disks();
  int failures = 0;
  for (int i = 0; i < 1000 && failures < 2; ++i) {
    failures += append('b') ? 0 : 1;
    cluster_.simulator().run_for(100ms);
  }
  ASSERT_EQ(failures, 2);
  for (size_t i : {1, 2})
    cluster_.server(i).memory_disk().set_capacity(8ull << 30);
  cluster_.simulator().run_for(10s);
  (void)fsync();  // may report the last loss
  ASSERT_TRUE(append('c'));
  ASSERT_EQ(fsync(), ErrorCode{});
  const Result<Payload> read =
      cluster_.run<Result<Payload>>(1, [&](FS& fs) { return read_range(fs, file_.inode, start, kMiB); }).value();
  ASSERT_TRUE(read);
  const Buffer tail = flatten(*read);
  EXPECT_EQ(tail.view().find('\0'), std::string_view::npos);
  EXPECT_TRUE(tail.view().ends_with(std::string(300'000, 'c')));
}

// The masters keep the lines that reached all replicas, although no fsync has confirmed them.
TEST_F(GivenUp, AWriterThatWasAheadAppendsAtTheEndThatTheMastersHave) {
  const auto append = [&](char letter) {
    const Buffer data = Buffer::copy_of(std::string(kMiB, letter));
    return cluster_.run<Result<uint64_t>>(0, [&](FS& fs) { return fs.append(file_.handle, data); }).value();
  };
  for (size_t i : {1, 2})
    cluster_.server(i).memory_disk().set_capacity(used_bytes(i) + StoreOptions().reserve_bytes + 8 * kMiB);
  cluster_.simulator().run_for(5s);
  ASSERT_TRUE(append('a'));
  ASSERT_EQ(fsync(), ErrorCode{});
  for (int i = 0; i < 60 && append('b'); ++i) {
  }
  (void)fsync();
  for (size_t i : {1, 2})
    cluster_.server(i).memory_disk().set_capacity(8ull << 30);
  cluster_.simulator().run_for(10s);
  (void)fsync();
  const Result<uint64_t> at = append('c');
  ASSERT_TRUE(at);
  ASSERT_EQ(fsync(), ErrorCode{});
  EXPECT_LT(*at, kStart + 60 * kMiB) << "nothing was lost";
  EXPECT_EQ(cluster_.machine().inode(file_.inode, ReadMode::kMayBlock)->attributes.size, *at + kMiB);
}

INSTANTIATE_TEST_SUITE_P(Places, GivenUpAppends,
                         testing::Combine(testing::Values<uint64_t>(uint64_t{kChunkSizeBytes} + 200'000,
                                                                    uint64_t{2} * kChunkSizeBytes - 100,
                                                                    uint64_t{2} * kChunkSizeBytes),
                                          testing::Bool()));

Task<Result<void>> open_write_and_sync(FS& fs, InodeId inode, uint64_t offset, Buffer data) {
  Result<FS::Opened> opened = co_await fs.open(inode, {.read = true, .write = true});
  if (!opened) co_return opened.error();
  Result<void> done = co_await fs.write(opened->handle, offset, std::move(data));
  if (done) done = co_await fs.fsync(opened->handle, false);
  co_await fs.release(opened->handle);
  co_return done;
}

// The data is still there, but the chunk's version was bumped in the meantime. Found by simulation seeds 1190 and 1584
// with three masters.
TEST_F(GivenUp, WhereAnotherMountGaveItsWriteUpTheFirstOneWritesOn) {
  fill_two_disks();
  Buffer data = Buffer::copy_of(std::string(kOld, 'b'));
  auto other =
      cluster_.run<Result<void>>(1, [&](FS& fs) { return open_write_and_sync(fs, file_.inode, kLostAt, data); });
  ASSERT_EQ(code_of(other), ErrorCode::kNoSpace);
  for (size_t i : {1, 2})
    cluster_.server(i).memory_disk().set_capacity(8ull << 30);
  cluster_.simulator().run_for(5s);
  ASSERT_EQ(put(kStart, 'c', 1), ErrorCode{});
  ASSERT_EQ(fsync(), ErrorCode{});
  for (const std::string& content : as_read())
    EXPECT_EQ(content.substr(0, 2), "ca");
}

TEST_F(GivenUp, AFileThatLostAWriteCanBeRemovedWhileThereIsNoRoom) {
  fill_two_disks();
  ASSERT_EQ(put(kLostAt, 'b', kOld), ErrorCode{});
  ASSERT_EQ(fsync(), ErrorCode::kNoSpace);
  auto removed = cluster_.run<Result<void>>(0, [](FS& fs) { return fs.unlink(kRootInode, "file"); });
  EXPECT_EQ(code_of(removed), ErrorCode{});
}

Task<Result<void>> create_small_file(FS& fs, std::string name) {
  const Result<Entry> made = co_await fs.create(kRootInode, name, 0644, {.pid = 7});
  if (!made) co_return made.error();
  const FS::HandleId handle = *fs.opened_by_create(made->attributes.inode, {.write = true});
  Result<void> written = co_await fs.write(handle, 0, Buffer::copy_of("small"));
  co_await fs.release(handle);
  co_return written;
}

TEST_F(GivenUp, AClosedFileThatDoesNotFitFailsTheNextCreationForLackOfSpace) {
  const auto create = [this](const char* name) {
    return code_of(cluster_.run<Result<void>>(0, [name](FS& fs) { return create_small_file(fs, name); }));
  };
  ASSERT_EQ(create("fits"), ErrorCode{});  // the mount now has chunks for further files
  cluster_.simulator().run_for(2s);
  fill_two_disks();
  ASSERT_EQ(create("lost"), ErrorCode{});
  cluster_.simulator().run_for(30s);
  const auto link = [](FS& fs) { return fs.make_symlink(kRootInode, "next", "target", {.pid = 7}); };
  EXPECT_TRUE(cluster_.run<Result<Entry>>(0, link)->failed_with(ErrorCode::kNoSpace));
  EXPECT_TRUE(*cluster_.run<Result<Entry>>(0, link));
}

// Found by simulation seed 3031 with copies.
TEST_F(GivenUp, WhatWasLostIsNotCopiedBeforeItsWriterKnows) {
  auto copy = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "copy"); });
  ASSERT_TRUE(copy && *copy);
  auto copied = [&] {
    auto done = cluster_.run<Result<uint64_t>>(
        0, [&](FS& fs) { return fs.copy_range(file_.handle, 0, (*copy)->handle, 0, kStart + kOld, {}); });
    if (!done) return ErrorCode::kTimeout;
    return *done ? ErrorCode{} : done->code();
  };
  fill_two_disks();
  ASSERT_EQ(put(kLostAt, 'b', kOld), ErrorCode{});
  cluster_.simulator().run_for(10s);
  EXPECT_EQ(copied(), ErrorCode::kNoSpace);
  EXPECT_EQ(fsync(), ErrorCode::kNoSpace);
  EXPECT_EQ(copied(), ErrorCode{});
}

TEST_F(GivenUp, TheKernelForgetsThePagesOfWhatWasLost) {
  CountingKernel kernel;
  cluster_.file_system(0)->set_kernel_caches(&kernel);
  fill_two_disks();
  kernel.asked = 0;
  ASSERT_EQ(put(kLostAt, 'b', kOld), ErrorCode{});
  ASSERT_EQ(fsync(), ErrorCode::kNoSpace);
  EXPECT_GE(kernel.asked, 1u);
  cluster_.file_system(0)->set_kernel_caches(nullptr);
}

}  // namespace
}  // namespace cairn
