// Checkpoints of a state in LevelDB: how much they read, and how damage is noticed.
#include "master/consensus/snapshot_store.h"

#include <algorithm>
#include <gtest/gtest.h>
#include <memory>
#include <string>

#include "common/base/log.h"
#include "common/kv/folder.h"
#include "common/kv/leveldb_store.h"
#include "common/sim/memory_disk.h"

namespace cairn {
namespace {

class SnapshotStoreTest : public testing::Test {
 protected:
  SnapshotStoreTest() {
    open_state("/state");
    open_checkpoints();
  }

  void open_state(const std::string& folder) {
    state.reset();
    Result<std::unique_ptr<LevelDbStore>> opened =
        LevelDbStore::open(disk, folder, {.write_buffer_bytes = 64 * kKiB, .table_bytes = kMiB});
    ASSERT_TRUE(opened) << opened.error().message();
    state = std::move(*opened);
  }
  void open_checkpoints() {
    Result<std::unique_ptr<SnapshotStore>> opened = SnapshotStore::open(disk, "/checkpoints", ClusterId(1));
    ASSERT_TRUE(opened) << opened.error().message();
    checkpoints = std::move(*opened);
  }
  void fill(int from, int to) {
    for (int i = from; i < to; ++i) {
      WriteBatch batch;
      batch.put("key " + std::to_string(100'000 + i), std::string(1000, 'v'));
      ASSERT_TRUE(state->write(batch, false));
    }
  }
  Result<Checkpoint> make() {
    return checkpoints->make(
        [this](const std::string& target, const std::function<void(uint64_t)>& freeze) {
          return state->checkpoint(target, [&freeze] { freeze(1); });
        },
        [this](uint64_t) { return CheckpointMeta{.index = ++index, .term = 1}; }, "boot");
  }
  // Makes a checkpoint, and returns how many reads it needed.
  uint64_t reads_of_making() {
    const uint64_t before = disk.counters().reads;
    Result<Checkpoint> made = make();
    EXPECT_TRUE(made) << made.error().message();
    return disk.counters().reads - before;
  }
  static size_t tables_in(const Checkpoint& checkpoint) {
    return static_cast<size_t>(
        std::ranges::count_if(checkpoint.files, [](const CheckpointFile& file) { return is_table(file.name); }));
  }

  MemoryDisk disk;
  std::unique_ptr<LevelDbStore> state;
  std::unique_ptr<SnapshotStore> checkpoints;
  uint64_t index = 0;
};

TEST_F(SnapshotStoreTest, ReadsOnlyTheTablesThatAreNotKnownYet) {
  fill(0, 10'000);
  ASSERT_TRUE(state->compact_all());  // LevelDB has nothing left to do in the background
  EXPECT_LT(reads_of_making(), 20u) << "tables that this process wrote need not be read";
  open_state("/state");
  open_checkpoints();
  const uint64_t all = reads_of_making();
  const size_t tables = tables_in(*checkpoints->newest());
  ASSERT_GT(tables, 5u);
  fill(10'000, 10'010);
  EXPECT_LT(reads_of_making(), all - tables) << "tables of the last checkpoint need not be read again";
}

TEST_F(SnapshotStoreTest, ARestartDoesNotMakeTheNextCheckpointReadAllTables) {
  fill(0, 10'000);
  ASSERT_TRUE(state->compact_all());
  const Result<Checkpoint> before = make();
  ASSERT_TRUE(before);
  state.reset();
  open_checkpoints();
  checkpoints->pass_on_sums("/state");
  open_state("/state");
  EXPECT_LT(reads_of_making(), 25u);
  EXPECT_TRUE(checkpoints->restore(*checkpoints->newest(), "/again")) << "the checksums must be right";
}

TEST_F(SnapshotStoreTest, AnotherTableWithTheSameNameDoesNotInheritTheChecksum) {
  fill(0, 1000);
  ASSERT_TRUE(state->compact_all());
  const Result<Checkpoint> made = make();
  ASSERT_TRUE(made && disk.make_folder("/other"));
  for (const CheckpointFile& file : made->files)
    ASSERT_TRUE(write_file(disk, "/other/" + file.name, std::string(file.size, 'x')));
  checkpoints->pass_on_sums("/other");
  EXPECT_TRUE(take_table_sums(disk, "/other").value().empty());
}

TEST_F(SnapshotStoreTest, ATableThatHasChangedOnDiskIsNoticedInTime) {
  fill(0, 3000);
  ASSERT_TRUE(state->compact_all());
  ASSERT_TRUE(make());
  std::string table;
  for (const CheckpointFile& file : checkpoints->newest()->files) {
    if (is_table(file.name)) table = file.name;
  }
  ASSERT_TRUE(disk.flip_byte("/state/" + table, 500));
  size_t refused = 0;
  for (size_t i = 0; i < 2 * tables_in(*checkpoints->newest()) + 2; ++i) {
    fill(10'000, 10'001);
    refused += make().failed_with(ErrorCode::kCorrupt);
  }
  EXPECT_GT(refused, 0u);
}

TEST_F(SnapshotStoreTest, AStateIsRestoredWithoutCopyingItsTables) {
  fill(0, 3000);
  Result<Checkpoint> made = make();
  ASSERT_TRUE(made);
  state.reset();
  const uint64_t free_before = disk.space("/")->free_bytes;
  ASSERT_TRUE(checkpoints->restore(*made, "/again"));
  EXPECT_LT(free_before - disk.space("/")->free_bytes, 512 * kKiB);
  ASSERT_TRUE(disk.sync_folder("/"));
  // restore() syncs everything except for the new directory's own name.
  disk.crash();
  open_state("/again");
  fill(3000, 4000);
  EXPECT_TRUE(state->get("key 102999"));
  state.reset();
  // Changes of the restored state do not affect the checkpoint.
  ASSERT_TRUE(checkpoints->restore(*made, "/third"));
  ASSERT_TRUE(disk.flip_byte(made->folder + "/state/" + made->files.front().name, 100));
  set_log_level(LogLevel::kOff);
  EXPECT_TRUE(checkpoints->restore(*made, "/fourth").failed_with(ErrorCode::kCorrupt));
  set_log_level(LogLevel::kInfo);
}

}  // namespace
}  // namespace cairn
