// Another program fills the disks of two replicas after the mount has accepted a write, and no other server has space.
// The mount keeps the data, and gives it up only for another mount (docs/decisions/073-shares.md).
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>

#include "common/base/units.h"
#include "tests/sim/keep_result.h"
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

Task<Result<void>> close_and_remove(FS& fs, FS::HandleId handle) {
  co_await fs.release(handle);
  const Result<void> removed = co_await fs.unlink(kRootInode, "file");
  co_return removed;
}

class WithoutSpace : public testing::Test {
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
  // Leaves less free space than the store's reserve. The mount sends nothing until the chunkservers have noticed.
  void fill_two_disks() {
    cluster_.mount_node(0).pause();
    for (size_t i : {1, 2})
      cluster_.server(i).memory_disk().set_capacity(used_bytes(i) + 128 * kMiB);
    cluster_.simulator().run_for(3s);
    cluster_.mount_node(0).resume();
  }
  void free_the_disks() {
    for (size_t i : {1, 2})
      cluster_.server(i).memory_disk().set_capacity(8 * kGiB);
    cluster_.simulator().run_for(10s);
  }
  // One of the three replicas accepts the data.
  void write_without_space(uint64_t offset = kLostAt) {
    ASSERT_EQ(put(offset, 'b', kOld), ErrorCode{});
    fill_two_disks();
    ASSERT_EQ(fsync(), ErrorCode::kNoSpace);
  }
  ErrorCode truncate(size_t mount, uint64_t size) {
    const auto set = [&](FS& fs) { return fs.set_attributes(file_.inode, {.size = size}); };
    const Result<AttributesView> done = cluster_.run<Result<AttributesView>>(mount, set).value();
    return done ? ErrorCode{} : done.code();
  }
  std::string read_on(size_t mount, uint64_t offset = kStart) {
    const auto read = [&](FS& fs) { return read_range(fs, file_.inode, offset, 2 * kOld); };
    const Result<Payload> data = cluster_.run<Result<Payload>>(mount, read).value();
    return data ? std::string(flatten(*data).view()) : data.error().message();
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
  // Each mount prefers another replica.
  void expect_on_all_mounts(const std::string& content, uint64_t offset = kStart) {
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount)
      EXPECT_TRUE(read_on(mount, offset) == content) << "mount " << mount;
  }

  const std::string old_ = std::string(kOld, 'a');
  const std::string new_ = old_.substr(0, kLostAt - kStart) + std::string(kOld, 'b');
  SimCluster cluster_{7, {.mounts = 3, .client = {.hard = true, .write_buffer_bytes = kMiB}}};
  OpenFile file_;
};

TEST_F(WithoutSpace, DataIsKeptUntilThereIsSpace) {
  write_without_space();
  cluster_.simulator().run_for(15min);
  EXPECT_EQ(fsync(), ErrorCode::kNoSpace);
  EXPECT_EQ(put(kStart, 'c', 1), ErrorCode::kNoSpace);
  EXPECT_TRUE(read_on(0) == new_);
  free_the_disks();
  cut_power(cluster_);
  ASSERT_TRUE(cluster_.start());
  expect_on_all_mounts(new_);
}

TEST_F(WithoutSpace, DataForANewChunkIsKeptToo) {
  constexpr uint64_t kNext = 2 * kStart;
  write_without_space(kNext);
  EXPECT_TRUE(read_on(0, kNext - 1) == '\0' + std::string(kOld, 'b'));
  free_the_disks();
  EXPECT_EQ(fsync(), ErrorCode{}) << "nothing was lost";
  expect_on_all_mounts(std::string(kOld, 'b'), kNext);
}

TEST_F(WithoutSpace, AnotherMountWaitsForSpace) {
  write_without_space();
  const auto stat = [this](FS& fs) { return fs.get_attributes(file_.inode); };
  EXPECT_FALSE(cluster_.run<Result<AttributesView>>(1, stat, 40s));
  free_the_disks();
  EXPECT_EQ(fsync(), ErrorCode{});
  expect_on_all_mounts(new_);
}

// The full replicas cannot take a copy of the write that only one has, so that one must drop it. Found by simulation
// seed 7.
TEST_F(WithoutSpace, AfterATimeoutAnotherMountReadsWhatAllReplicasHave) {
  CountingKernel kernel;
  write_without_space();
  cluster_.file_system(0)->set_kernel_caches(&kernel);
  const SessionId session = cluster_.file_system(0)->session();
  EXPECT_TRUE(read_on(1) == old_);
  EXPECT_EQ(cluster_.file_system(0)->session(), session);
  EXPECT_GE(kernel.asked, 1u);
  cluster_.file_system(0)->set_kernel_caches(nullptr);
  EXPECT_EQ(fsync(), ErrorCode::kNoSpace);
  EXPECT_EQ(fsync(), ErrorCode::kIo) << "a second try must not hide the loss";
  expect_on_all_mounts(old_);
  cut_power(cluster_);
  ASSERT_TRUE(cluster_.start());
  expect_on_all_mounts(old_);
}

// As a logger does: it reopens its file after errors. The lost append lies in an open chunk, or crosses into a new one.
class LostAppend : public WithoutSpace, public testing::WithParamInterface<uint64_t> {};

TEST_P(LostAppend, LeavesNoZerosInTheFile) {
  const uint64_t start = GetParam();
  ASSERT_EQ(put(start - 1, 'a', 1), ErrorCode{});
  ASSERT_EQ(fsync(), ErrorCode{});
  write_without_space(start);
  EXPECT_EQ(read_on(1, start).find('\0'), std::string::npos);
  free_the_disks();
  EXPECT_EQ(fsync(), ErrorCode::kNoSpace);
  const auto open = [this](FS& fs) { return fs.open(file_.inode, {.write = true}); };
  file_.handle = cluster_.run<Result<FS::Opened>>(0, open).value().value().handle;
  const auto append = [this](FS& fs) { return fs.append(file_.handle, Buffer::copy_of("c")); };
  const Result<uint64_t> at = cluster_.run<Result<uint64_t>>(0, append).value();
  ASSERT_TRUE(at);
  ASSERT_EQ(fsync(), ErrorCode{});
  expect_on_all_mounts(std::string(*at - start, 'b') + 'c', start);
}

INSTANTIATE_TEST_SUITE_P(Places, LostAppend,
                         testing::Values<uint64_t>(uint64_t{kChunkSizeBytes} + 200'000,
                                                   uint64_t{2} * kChunkSizeBytes - 100, uint64_t{2} * kChunkSizeBytes));

// The chunk's version was bumped in the meantime. Found by simulation seeds 1190 and 1584 with three masters.
TEST_F(WithoutSpace, AnotherMountWritesAfterTheDataWasGivenUp) {
  write_without_space();
  EXPECT_TRUE(read_on(1) == old_);
  free_the_disks();
  const auto open = [this](FS& fs) { return fs.open(file_.inode, {.write = true}); };
  const FS::HandleId handle = cluster_.run<Result<FS::Opened>>(1, open).value().value().handle;
  const auto write = [handle](FS& fs) { return fs.write(handle, kStart, Buffer::copy_of("c")); };
  ASSERT_EQ(code_of(cluster_.run<Result<void>>(1, write)), ErrorCode{});
  expect_on_all_mounts('c' + old_.substr(1));
}

TEST_F(WithoutSpace, ATruncationDropsTheDataPastItsSize) {
  write_without_space();
  EXPECT_EQ(truncate(0, kLostAt + 1), ErrorCode::kNoSpace);
  EXPECT_TRUE(read_on(0) == new_);
  const TimePoint began = cluster_.simulator().now();
  EXPECT_EQ(truncate(0, kLostAt), ErrorCode{});
  EXPECT_LT(cluster_.simulator().now() - began, 10s);
  EXPECT_EQ(fsync(), ErrorCode{});
  expect_on_all_mounts(old_.substr(0, kLostAt - kStart));
}

// The replica with space has the data, and a truncation to the committed size would not hide it.
TEST_F(WithoutSpace, AnAppendThatWasTakenBackStaysAway) {
  write_without_space(kStart + kOld);
  EXPECT_EQ(truncate(0, kStart + kOld), ErrorCode{});
  free_the_disks();
  EXPECT_EQ(truncate(1, kStart + 2 * kOld), ErrorCode{});
  expect_on_all_mounts(old_ + std::string(kOld, '\0'));
}

TEST_F(WithoutSpace, AnotherMountCanTruncateTheFile) {
  write_without_space();
  EXPECT_EQ(truncate(1, 0), ErrorCode{});
  expect_on_all_mounts("", 0);
}

TEST_F(WithoutSpace, RemovingTheFileFreesItsSpace) {
  write_without_space();
  const auto remove = [this](FS& fs) { return close_and_remove(fs, file_.handle); };
  EXPECT_EQ(code_of(cluster_.run<Result<void>>(0, remove, 10s)), ErrorCode{});
  cluster_.simulator().run_for(10s);
  EXPECT_TRUE(cluster_.file_system(0)->unsynced().empty());
  EXPECT_EQ(cluster_.machine().counters().allocated_bytes, 0u);
}

// The kernel has locked the file of such a write, so no program could remove it.
TEST_F(WithoutSpace, AWriteDoesNotWaitForMemoryThatOnlySpaceCanFree) {
  const OpenFile other = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "other"); })->value();
  ASSERT_EQ(put(kLostAt, 'b', kOld), ErrorCode{});
  const auto written = std::make_shared<std::optional<Result<void>>>();
  const Buffer data = Buffer::copy_of(std::string(kMiB, 'c'));
  cluster_.mount_node(0).spawn(keep_result(cluster_.file_system(0)->write(other.handle, 0, data), written));
  cluster_.simulator().run_for(1ms);
  ASSERT_FALSE(written->has_value());
  fill_two_disks();
  cluster_.simulator().run_for(10s);
  EXPECT_EQ(code_of(*written), ErrorCode::kNoSpace);
}

TEST_F(WithoutSpace, AWriteWaitsForMemoryWhileKeptDataIsSentAgain) {
  const OpenFile other = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "other"); })->value();
  write_without_space();
  cluster_.mount_node(0).uplink().bytes_per_second = kOld / 4;
  for (size_t i : {1, 2})
    cluster_.server(i).memory_disk().set_capacity(8 * kGiB);
  cluster_.simulator().run_for(3s);
  const auto write = [&](FS& fs) { return fs.write(other.handle, 0, Buffer::copy_of(std::string(kMiB, 'c'))); };
  EXPECT_EQ(code_of(cluster_.run<Result<void>>(0, write)), ErrorCode{});
}

// Found by simulation seed 3031 with copies.
TEST_F(WithoutSpace, TheFileIsNotCopiedWithoutItsKeptData) {
  const OpenFile copy = cluster_.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "copy"); })->value();
  write_without_space();
  const auto copy_all = [&](FS& fs) { return fs.copy_range(file_.handle, 0, copy.handle, 0, kStart + kOld, {}); };
  EXPECT_TRUE(cluster_.run<Result<uint64_t>>(0, copy_all)->failed_with(ErrorCode::kNoSpace));
  free_the_disks();
  EXPECT_TRUE(*cluster_.run<Result<uint64_t>>(0, copy_all));
}

}  // namespace
}  // namespace cairn
