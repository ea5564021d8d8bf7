// Merges of a LevelDbStore with concurrent writers, on disks that fail or become full during the merge.
#include <atomic>
#include <condition_variable>
#include <fmt/format.h>
#include <future>
#include <gtest/gtest.h>
#include <mutex>

#include "common/base/random.h"
#include "common/kv/folder.h"
#include "common/kv/leveldb_store.h"
#include "common/sim/memory_disk.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

// Pauses the thread that creates the next table, so that a test can act during a merge.
class PausingDisk final : public Disk {
 public:
  MemoryDisk memory;
  std::atomic<bool> lacks_descriptors = false;  // every second call of open() fails, on each thread

  void pause_at_next_table() {
    std::scoped_lock lock(mutex_);
    state_ = State::kArmed;
  }
  void wait_until_paused() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return state_ == State::kPaused; });
  }
  // `next_table_fails`: the next table that is created after this one fails.
  void go_on(bool next_table_fails = false) {
    std::scoped_lock lock(mutex_);
    state_ = State::kRuns;
    fails_ = next_table_fails;
    changed_.notify_all();
  }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
    thread_local bool refused = false;
    refused = lacks_descriptors && !refused;
    if (refused) return Error(from_errno(EMFILE), path);
    if (flags.create && is_table(path)) {
      std::unique_lock lock(mutex_);
      if (state_ == State::kArmed) {
        state_ = State::kPaused;
        changed_.notify_all();
        changed_.wait(lock, [this] { return state_ == State::kRuns; });
      } else if (std::exchange(fails_, false)) {
        return Error(ErrorCode::kNoSpace, path);
      }
    }
    return memory.open(path, flags);
  }
  Result<bool> exists(const std::string& path) override { return memory.exists(path); }
  Result<uint64_t> file_size(const std::string& path) override { return memory.file_size(path); }
  Result<std::vector<std::string>> list(const std::string& folder) override { return memory.list(folder); }
  Result<void> make_folder(const std::string& path) override { return memory.make_folder(path); }
  Result<void> remove(const std::string& path) override { return memory.remove(path); }
  Result<void> remove_tree(const std::string& path) override { return memory.remove_tree(path); }
  Result<void> rename(const std::string& from, const std::string& to) override { return memory.rename(from, to); }
  Result<void> link(const std::string& from, const std::string& to) override { return memory.link(from, to); }
  Result<void> sync_folder(const std::string& folder) override { return memory.sync_folder(folder); }
  Result<DiskSpace> space(const std::string& folder) override { return memory.space(folder); }
  Result<std::unique_ptr<FolderLock>> lock_folder(const std::string& folder) override {
    return memory.lock_folder(folder);
  }

 private:
  enum class State { kRuns, kArmed, kPaused };
  std::mutex mutex_;
  std::condition_variable changed_;
  State state_ = State::kRuns;
  bool fails_ = false;
};

class Merge : public testing::Test {
 protected:
  static constexpr int kKeys = 3000;
  static constexpr size_t kValueBytes = 2000;
  static constexpr uint64_t kDataBytes = kKeys * kValueBytes;
  static std::string key(int i) { return fmt::format("{:06}", i); }

  void SetUp() override {
    open();
    for (int i = 0; i < kKeys; i++)
      ASSERT_TRUE(put(i, 'a'));
    ASSERT_TRUE(store_->compact_all());
    // A table that overlaps all others, so that they are merged together.
    for (int i = 0; i < kKeys; i += kKeys / 10)
      ASSERT_TRUE(put(i, 'b'));
    open();
  }
  void open() {
    store_.reset();
    LevelDbOptions options;
    options.write_buffer_bytes = 64 * kKiB;
    options.table_bytes = kMiB;
    options.log_fill_bytes = 8 * kKiB;
    Result<std::unique_ptr<LevelDbStore>> opened = LevelDbStore::open(disk_, "db", options);
    ASSERT_TRUE(opened) << opened.error().message();
    store_ = std::move(*opened);
  }
  Result<void> put(int i, char content, bool sync = false) {
    WriteBatch batch;
    batch.put(key(i), value(content));
    return store_->write(batch, sync);
  }
  // The data would compress to almost nothing, but the store does not compress.
  static std::string value(char content) { return std::string(kValueBytes, content); }
  void expect_all_there() {
    for (int i = 0; i < kKeys; i++)
      ASSERT_TRUE(store_->get(key(i))) << i;
  }

  std::future<Result<void>> merge_until_paused() {
    disk_.pause_at_next_table();
    auto merged = std::async(std::launch::async, [this] { return store_->compact_all(); });
    disk_.wait_until_paused();
    return merged;
  }

  PausingDisk disk_;
  std::unique_ptr<LevelDbStore> store_;
};

TEST_F(Merge, WritersDoNotWaitForIt) {
  auto merged = merge_until_paused();
  EXPECT_TRUE(put(1, 'c', /*sync=*/true));
  EXPECT_EQ(store_->get(key(1)).value_or("none"), value('c'));
  disk_.go_on();
  EXPECT_TRUE(merged.get());
}

TEST_F(Merge, GivesBackTheSpaceOfWhatWasErasedJustBefore) {
  WriteBatch batch;
  for (int i = 0; i < kKeys; i++)
    batch.erase(key(i));
  ASSERT_TRUE(store_->write(batch, false));
  EXPECT_GT(store_->disk_bytes(), kDataBytes);
  ASSERT_TRUE(store_->compact("0", "9"));
  EXPECT_LT(store_->disk_bytes(), kDataBytes / 10);
}

TEST_F(Merge, SaysThatAReaderHoldsTheSpace) {
  auto reader = store_->iterate();
  EXPECT_TRUE(store_->compact_all().failed_with(ErrorCode::kAgain));
  reader.reset();
  EXPECT_TRUE(store_->compact_all());
  EXPECT_LT(store_->disk_bytes(), 2 * kDataBytes);
}

// In the next two tests, LevelDB forgets a running merge because of an error. The store must wait for the end of that
// merge, or LevelDB dereferences a null pointer.
TEST_F(Merge, SurvivesAWriteWhoseSyncFails) {
  auto merged = merge_until_paused();
  disk_.memory.fail_next_sync();
  const uint64_t writes = disk_.memory.counters().writes;
  auto written = std::async(std::launch::async, [this] { return put(1, 'c', /*sync=*/true); });
  while (disk_.memory.counters().writes == writes && written.wait_for(1ms) == std::future_status::timeout) {
  }
  (void)merged.wait_for(200ms);  // the writer has reached its log, and syncs it next
  disk_.go_on();
  EXPECT_TRUE(written.get().failed_with(ErrorCode::kIo));
  EXPECT_TRUE(merged.get().failed_with(ErrorCode::kIo));
}

TEST_F(Merge, SurvivesAFullDiskWhereManyWriteMeanwhile) {
  auto merged = merge_until_paused();
  auto written = std::async(std::launch::async, [this] {
    for (int i = 0; i < 100; i++) {  // more than the write buffer holds
      Result<void> done = put(i, 'c');
      if (!done) return done;
    }
    return Result<void>();
  });
  (void)written.wait_for(200ms);
  disk_.go_on(/*next_table_fails=*/true);
  (void)merged.get();
  (void)written.get();
  EXPECT_TRUE(put(0, 'd', /*sync=*/true)) << "the store must accept writes again";
  expect_all_there();
}

TEST_F(Merge, WhatItLeftBehindOnAFullDiskIsNotMissing) {
  auto merged = merge_until_paused();
  DiskSpace space = disk_.memory.space("db").value();
  disk_.memory.set_capacity(space.total_bytes - space.free_bytes + kDataBytes / 2);
  disk_.go_on();
  EXPECT_TRUE(merged.get().failed_with(ErrorCode::kNoSpace));
  EXPECT_TRUE(put(0, 'c', /*sync=*/true)) << "the unfinished tables of the merge must be removed first";
  EXPECT_GT(disk_.memory.space("db")->free_bytes, kDataBytes / 4);
  expect_all_there();
}

TEST(LevelDbShortage, NewLogsAndTablesWaitForDescriptors) {
  PausingDisk disk;
  LevelDbOptions options;
  options.write_buffer_bytes = 64 << 10;
  const auto store = LevelDbStore::open(disk, "/kv", options).value();
  disk.lacks_descriptors = true;
  const std::string value(100'000, 'v');
  for (const char* key : {"a", "b", "c", "d"}) {
    WriteBatch batch;
    batch.put(key, value);
    ASSERT_TRUE(store->write(batch, /*sync=*/true));
  }
  EXPECT_EQ(store->get("a").value_or(""), value);
}

}  // namespace
}  // namespace cairn
