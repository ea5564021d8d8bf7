// No way of using a store with damaged files makes a record seem absent, or brings an old one back.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/kv/folder.h"
#include "common/kv/watched_store.h"
#include "common/sim/memory_disk.h"
#include "tests/unit/common/kv/stores.h"

namespace cairn {
namespace {

class DamagedTable : public testing::Test {
 protected:
  static std::string key_of(int number) { return fmt::format("{:05}", number); }
  Result<void> try_open() {
    store_.reset();
    LevelDbOptions options = LevelDbKind::options();
    options.write_buffer_bytes = kMiB;  // so that only a start creates a table
    options.syncs_all_batches = true;
    Result<std::unique_ptr<LevelDbStore>> opened = LevelDbStore::open(disk_, "db", options);
    if (!opened) return opened.error();
    store_ = std::move(*opened);
    return {};
  }
  void reopen() { ASSERT_TRUE(try_open()); }
  void put(int number, const std::string& value) {
    WriteBatch batch;
    batch.put(key_of(number), value);
    ASSERT_TRUE(store_->write(batch, true));
    model_[key_of(number)] = value;
  }
  // Two tables: the newer one replaces or erases all records of the older one.
  void SetUp() override {
    for (const char version : {'a', 'b'}) {
      reopen();
      for (int i = 0; i < 100; ++i)
        put(i, std::string(300, version));
    }
    WriteBatch erased;
    for (int i = 0; i < 100; i += 3) {
      erased.erase(key_of(i));
      model_.erase(key_of(i));
    }
    ASSERT_TRUE(store_->write(erased, true));
    reopen();
  }
  std::string newest(std::string_view part) {
    std::string found;
    for (const std::string& name : disk_.list("db").value()) {
      if (name.contains(part)) found = "db/" + name;
    }
    return found;
  }
  void damage_newest_table() {
    ASSERT_TRUE(disk_.flip_byte(newest(".ldb"), 15'000));
    reopen();
  }

  MemoryDisk disk_;
  std::unique_ptr<LevelDbStore> store_;
  Model model_;
};

TEST_F(DamagedTable, AScanEndsBeforeTheDamageAndReadsByKeyAreRightOrFail) {
  const std::string table = newest(".ldb");
  const uint64_t size = disk_.file_size(table).value();
  int failed_scans = 0;
  // The end of a table has its filter, its index and its footer.
  for (uint64_t at = 0; at < size; at += at + 600 < size ? 3001 : 13) {
    ASSERT_TRUE(disk_.flip_byte(table, at));
    reopen();
    auto expected = model_.begin();
    std::unique_ptr<KvIterator> it = store_->iterate();
    for (it->seek(""); it->valid(); it->next(), ++expected) {
      ASSERT_EQ(it->key(), expected->first) << at;
      ASSERT_EQ(it->value(), expected->second) << at;
    }
    EXPECT_TRUE(expected == model_.end() || it->status().failed_with(ErrorCode::kCorrupt)) << at;
    failed_scans += !it->status();
    it.reset();
    for (int i = 0; i < 100; ++i) {
      const Result<std::string> value = store_->get(key_of(i));
      if (value.failed_with(ErrorCode::kCorrupt)) continue;
      ASSERT_EQ(value.value_or("none"), model_.contains(key_of(i)) ? model_[key_of(i)] : "none") << at;
    }
    ASSERT_TRUE(disk_.flip_byte(table, at));
  }
  EXPECT_GT(failed_scans, 10);
}

TEST_F(DamagedTable, TheRecordsOfATableThatDisappearsAreNotAbsent) {
  reopen();
  ASSERT_TRUE(disk_.remove(newest(".ldb")));
  EXPECT_TRUE(store_->get(key_of(1)).failed_with(ErrorCode::kCorrupt));
}

TEST_F(DamagedTable, AMergeFailsAndDropsNothing) {
  const std::string table = newest(".ldb");
  damage_newest_table();
  EXPECT_TRUE(store_->compact_all().failed_with(ErrorCode::kCorrupt));
  EXPECT_TRUE(store_->write(WriteBatch(), true).failed_with(ErrorCode::kCorrupt));
  ASSERT_TRUE(disk_.flip_byte(table, 15'000));
  reopen();
  EXPECT_EQ(contents(*store_), model_);
}

TEST_F(DamagedTable, ACheckpointDoesNotAcceptADamagedTableOfAnEarlierProcess) {
  damage_newest_table();
  EXPECT_TRUE(store_->checkpoint("copy", {}).failed_with(ErrorCode::kCorrupt));
}

TEST_F(DamagedTable, ACheckpointDoesNotCopyADamagedLog) {
  put(1, "new");
  ASSERT_TRUE(store_->checkpoint("intact", {}));
  ASSERT_TRUE(disk_.flip_byte(newest(".log"), 20));
  EXPECT_TRUE(store_->checkpoint("copy", {}).failed_with(ErrorCode::kCorrupt));
}

TEST_F(DamagedTable, ALogIsNotCutBeforeASyncedBatch) {
  for (int i = 0; i < 3; ++i)
    put(i, std::string(1000, 'c'));
  store_.reset();
  const std::string log = newest(".log");
  for (const uint64_t at : {4, 5, 500, 1500}) {  // 4 and 5 are the length of the first batch
    ASSERT_TRUE(disk_.flip_byte(log, at));
    EXPECT_TRUE(try_open().failed_with(ErrorCode::kCorrupt)) << at;
    ASSERT_TRUE(disk_.flip_byte(log, at));
  }
  ASSERT_TRUE(disk_.flip_byte(log, 2500));  // the last batch may be incomplete
  reopen();
  EXPECT_EQ(store_->get(key_of(1)).value_or(""), std::string(1000, 'c'));
}

TEST_F(DamagedTable, ALogInAValueIsNotTakenForLaterBatches) {
  put(0, "first");
  put(1, read_file(disk_, newest(".log")).value().substr(0, 100));
  store_.reset();
  ASSERT_TRUE(disk_.flip_byte(newest(".log"), 33));  // in the header of the second batch
  reopen();
  EXPECT_EQ(store_->get(key_of(0)).value_or(""), "first");
}

// A user runs LevelDB on Cairn, and its sequence numbers are just above the store's own.
TEST_F(DamagedTable, ATornBatchIsCutEvenIfItContainsALogWithLaterNumbers) {
  for (int i = 0; i < 3; ++i)
    put(i, "before");
  ASSERT_TRUE(store_->checkpoint("earlier", {}));
  for (int i = 0; i < 3; ++i)
    put(i, "of the user");
  const std::string users = read_file(disk_, newest(".log")).value().substr(0, 1000);
  store_.reset();
  ASSERT_TRUE(disk_.remove_tree("db"));
  ASSERT_TRUE(disk_.rename("earlier", "db"));
  reopen();
  put(7, users + std::string(40'000, 'x') + users + std::string(1000, 'x'));  // in two fragments
  const std::string log = newest(".log");
  store_.reset();
  ASSERT_TRUE(disk_.flip_byte(log, 41'500));
  reopen();
  EXPECT_EQ(store_->get(key_of(0)).value_or(""), "before");
}

TEST_F(DamagedTable, DamageInTheLastRecordOfTheManifestDeletesNothing) {
  store_.reset();
  const std::string manifest = newest("MANIFEST-");
  const uint64_t at = disk_.file_size(manifest).value() - 3;
  ASSERT_TRUE(disk_.flip_byte(manifest, at));
  EXPECT_TRUE(try_open().failed_with(ErrorCode::kCorrupt));
  ASSERT_TRUE(disk_.flip_byte(manifest, at));
  reopen();
  EXPECT_EQ(contents(*store_), model_);
}

TEST_F(DamagedTable, AStoreWithoutItsLogIsRefused) {
  put(1, "new");
  store_.reset();
  ASSERT_TRUE(disk_.remove(newest(".log")));
  EXPECT_TRUE(try_open().failed_with(ErrorCode::kCorrupt));
}

TEST_F(DamagedTable, AWatchedStoreNamesTheRemedyAndRemembersTheDamage) {
  damage_newest_table();
  int calls = 0;
  {
    WatchedStore watched(std::move(store_), disk_, "db", "Do this", [&calls](const Error&) { ++calls; });
    EXPECT_TRUE(watched.get(key_of(1)));
    EXPECT_FALSE(watched.damage());
    const std::unique_ptr<KvIterator> it = watched.iterate();
    for (it->seek(""); it->valid();)
      it->next();
    EXPECT_THAT(it->status().error().context, testing::EndsWith("Do this"));
    EXPECT_FALSE(it->status());
    EXPECT_TRUE(watched.get(key_of(1)));
  }
  EXPECT_EQ(calls, 1);
  ASSERT_TRUE(disk_.flip_byte(newest(".ldb"), 15'000));
  reopen();
  WatchedStore next(std::move(store_), disk_, "db", "Do this");
  EXPECT_TRUE(next.damage());
  EXPECT_TRUE(next.checkpoint("copy", {}).failed_with(ErrorCode::kCorrupt));
}

}  // namespace
}  // namespace cairn
