// A store deletes no data because its index is missing, old or damaged. Damage costs only the chunks that it affects.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <string>

#include "chunkserver/store/data_folders.h"
#include "common/base/log.h"
#include "common/kv/folder.h"
#include "tests/unit/chunkserver/store/leak_check.h"

namespace cairn {
namespace {

class StoreIndex : public testing::Test {
 protected:
  using Files = std::map<std::string, std::string>;
  static constexpr uint64_t kChunks = 240;

  StoreIndex() { set_log_level(LogLevel::kOff); }
  ~StoreIndex() override { set_log_level(LogLevel::kInfo); }

  void add(uint64_t id, size_t bytes) {
    const Buffer data = random_bytes(*random_, bytes);
    ASSERT_TRUE(t.write(ChunkId(id), 1, 1, 0, data));
    ASSERT_TRUE(t.seal(ChunkId(id), 1, 1));
    content_[id] = data.view();
  }
  // Chunks with inline data, chunks in the value log, and clones of these, all in one table.
  void add_many() {
    t.open();
    for (uint64_t id = 1; id <= kChunks; ++id) {
      if (id % 8 != 0) {
        add(id, id % 8 == 7 ? 20 * kKiB : 60);
        continue;
      }
      ASSERT_TRUE(t.world->wait(t.store->clone(ChunkId(id - 1), 1, ChunkId(id), 1, {})));
      content_[id] = content_[id - 1];
    }
    t.reopen();
    t.close();
  }
  Files files_in(const std::string& folder) {
    Files files;
    for (const std::string& name : t.disk().list(folder).value())
      files[name] = read_file(t.disk(), folder + "/" + name).value_or("");
    return files;
  }
  void replace(const std::string& folder, const Files& files) {
    ASSERT_TRUE(t.disk().remove_tree(folder));
    ASSERT_TRUE(make_durable_folder(t.disk(), folder));
    for (const auto& [name, bytes] : files)
      ASSERT_TRUE(write_file(t.disk(), folder + "/" + name, bytes));
  }
  std::string largest_table() {
    const Files files = files_in("/store/kv");
    const auto size = [](const auto& file) { return is_table(file.first) ? file.second.size() : 0; };
    return "/store/kv/" + std::ranges::max_element(files, {}, size)->first;
  }
  // The number of chunks that can be read. None may have wrong content.
  size_t readable() {
    size_t count = 0;
    for (const auto& [id, bytes] : content_) {
      const Result<std::string> read = t.read(ChunkId(id), 1, 0, static_cast<uint32_t>(bytes.size()));
      EXPECT_TRUE(!read || *read == bytes) << id;
      count += read.has_value();
    }
    return count;
  }
  void expect_refused(const std::string& reason) {
    const Files before = files_in("/store/log");
    const Result<void> opened = t.try_open();
    ASSERT_TRUE(opened.failed_with(ErrorCode::kCorrupt));
    EXPECT_THAT(opened.error().context, testing::HasSubstr(reason));
    EXPECT_TRUE(files_in("/store/log") == before);
  }
  // Only the value log knows these bytes.
  void expect_nothing_deleted() {
    std::string all;
    for (const char* folder : {"/store/log", "/store/damaged-1"}) {
      for (const auto& [name, bytes] : files_in(folder))
        all += bytes;
    }
    std::set<std::string_view> blocks;
    for (size_t at = 0; at < all.size(); at += kBlockSizeBytes)
      blocks.insert(std::string_view(all).substr(at, kBlockSizeBytes));
    for (uint64_t id = 7; id <= kChunks; id += 8)
      EXPECT_TRUE(blocks.contains(std::string_view(content_[id]).substr(0, kBlockSizeBytes))) << id;
  }

  StoreUnderTest t{{.kv = kLevelDb}};
  std::unique_ptr<Random> random_ = make_seeded_random(1);
  std::map<uint64_t, std::string> content_;
};

TEST_F(StoreIndex, AStoreWithoutItsIndexIsLeftOutUntilItIsBack) {
  t.open();
  add(1, 100 * kKiB);
  t.close();
  const Files index = files_in("/store/kv");
  for (const bool of_earlier_release : {false, true}) {
    if (of_earlier_release) ASSERT_TRUE(t.disk().remove("/store/STARTS"));
    ASSERT_TRUE(t.disk().remove_tree("/store/kv"));
    expect_refused("is missing or empty");
    EXPECT_FALSE(t.disk().exists("/store/kv").value());
    const ChosenFolders chosen = choose_data_folders(t.disk(), {"/store", "/other"}, {}).value();
    EXPECT_THAT(chosen.left_out, testing::ElementsAre(testing::HasSubstr("--new-directory /store")));
    replace("/store/kv", {});
    expect_refused("is missing or empty");
    replace("/store/kv", {{"LOCK", ""}});
    expect_refused("is missing or empty");
    replace("/store/kv", index);
    ASSERT_TRUE(t.disk().remove("/store/kv/CURRENT"));
    expect_refused("CURRENT");
  }
  replace("/store/kv", index);
  t.open();
  EXPECT_EQ(readable(), 1u);
}

TEST_F(StoreIndex, AStoreWithOnlySmallChunksAlsoMissesItsIndex) {
  t.open();
  add(1, 100);
  t.close();
  ASSERT_TRUE(t.disk().remove_tree("/store/kv"));
  expect_refused("is missing or empty");
}

TEST_F(StoreIndex, AnIndexFromBeforeTheLastStartIsRefused) {
  t.open();
  t.close();
  const Files older = files_in("/store/kv");
  t.open();
  add(1, 100 * kKiB);
  t.close();
  replace("/store/kv", older);
  expect_refused("is older than the data");
}

TEST_F(StoreIndex, AStoreOfAnEarlierReleaseHasNoNumberOfStarts) {
  t.open();
  add(1, 100 * kKiB);
  t.close();
  WriteBatch batch;
  batch.erase(store_keys::starts());
  ASSERT_TRUE(LevelDbStore::open(t.disk(), "/store/kv").value()->write(batch, true));
  ASSERT_TRUE(t.disk().remove("/store/STARTS"));
  t.open();
  EXPECT_EQ(readable(), 1u);
}

TEST_F(StoreIndex, ADamagedLogOfTheIndexIsNotTakenForAPowerFailure) {
  t.open();
  for (uint64_t id = 1; id <= 3; ++id)
    add(id, 100 * kKiB);
  t.kill();
  t.new_world();
  for (const auto& [name, bytes] : files_in("/store/kv")) {
    if (name.ends_with(".log")) ASSERT_TRUE(t.memory().flip_byte("/store/kv/" + name, 200));
  }
  expect_refused("damaged at byte");
}

TEST_F(StoreIndex, EachDamagedBlockCostsOnlyItsChunksAndDeletesNothing) {
  add_many();
  const Files index = files_in("/store/kv"), log = files_in("/store/log");
  const std::string table = largest_table(), starts = read_file(t.disk(), "/store/STARTS").value();
  const uint64_t size = t.disk().file_size(table).value();
  size_t salvaged = 0;
  for (uint64_t at = 100; at < size - 2000; at += 4000) {
    SCOPED_TRACE(at);
    replace("/store/kv", index);
    replace("/store/log", log);
    ASSERT_TRUE(write_file(t.disk(), "/store/STARTS", starts));
    ASSERT_TRUE(t.disk().remove_tree("/store/damaged-1"));
    ASSERT_TRUE(t.memory().flip_byte(table, at));
    t.open();
    const Result<ChunkPage> page = t.world->wait(t.store->list(ChunkId(), 1000));
    EXPECT_EQ(t.store->failed(), !page);
    (void)readable();
    t.reopen();
    if (!t.disk().exists("/store/damaged-1/kv").value()) {
      EXPECT_EQ(readable(), kChunks);  // no request has needed this block
      t.close();
      continue;
    }
    ++salvaged;
    const size_t left = readable();
    EXPECT_GT(left, kChunks / 4);
    EXPECT_EQ(t.world->wait(t.store->list(ChunkId(), 1000)).value().chunks.size(), left);
    EXPECT_EQ(t.store->space().chunks, left);
    expect_nothing_deleted();
    t.close();
    expect_records_agree(t);
  }
  EXPECT_GT(salvaged, 4u);
}

TEST_F(StoreIndex, ThePowerMayFailAtAnyStepOfASalvage) {
  t.options.open_kv = open_memory_store;
  t.open();
  add(1, 100 * kKiB);
  add(2, 100);
  t.store->leave_note(7);
  t.close();
  for (uint64_t steps = 0;; ++steps) {
    SCOPED_TRACE(steps);
    ASSERT_TRUE(write_file(t.disk(), "/store/kv/DAMAGED", ""));
    t.memory().fail_after(steps);
    const bool finished = t.try_open() && !t.memory().failing();
    t.power_cut(random_.get());
    ASSERT_TRUE(choose_data_folders(t.disk(), {"/store"}, {}));
    t.open();
    ASSERT_EQ(readable(), 2u);
    EXPECT_EQ(t.store->note(), 0u) << "the masters must compare the chunks";
    EXPECT_FALSE(t.disk().exists("/store/kv/DAMAGED").value());
    t.close();
    if (finished) break;
  }
}

}  // namespace
}  // namespace cairn
