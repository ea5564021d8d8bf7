// The data of a damaged record is freed when its chunk is replaced or removed. Other chunks keep theirs.
#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

enum class DamagedRecord { kChunk, kExtents };

class OrphanedData : public StorePartsTest, public testing::WithParamInterface<DamagedRecord> {
 protected:
  static constexpr ChunkId kClone{103};
  static constexpr uint32_t kBytes = 64 * kKiB;

  // Both chunks are in one segment. kA also has an inline block.
  OrphanedData() {
    write_and_sync(kA, std::string(kBytes, 'a'));
    EXPECT_TRUE(write(kA, 2, kBytes, "inline"));
    EXPECT_TRUE(world->wait(parts->committer.seal(kA, 1, 2)));
    write_and_sync(kB, std::string(kBytes, 'b'));
    cut_power();  // closes the segment
  }
  void clone() { ASSERT_TRUE(world->wait(parts->cloner.clone(kA, 1, kClone, 1, {}))); }
  void damage(ChunkId chunk) {
    const BodyId body = world->wait(parts->chunks.find(chunk)).value()->body;
    const std::string key =
        GetParam() == DamagedRecord::kChunk ? store_keys::chunk(chunk) : store_keys::extents(body, 0);
    ASSERT_TRUE(world->wait(parts->batches.commit([&key](BatchWriter& writer) { writer.put(key, ""); })));
    cut_power();
  }
  void replace(ChunkId chunk) {
    ASSERT_TRUE(world->wait(parts->installer.begin(chunk, 1, 0, {})));
    ASSERT_TRUE(world->wait(parts->installer.finish(chunk, 1, 0, Installed::kSealed)));
  }
  void remove(ChunkId chunk) {
    EXPECT_TRUE(world->wait(parts->remover.remove(chunk, 1)));
    world->run_for(5s);
  }
  void expect_no_leak() {
    world->run_for(5s);
    EXPECT_EQ(read(kB, 0, kBytes).value(), std::string(kBytes, 'b'));
    for (ChunkId chunk : {kA, kB, kClone})
      remove(chunk);
    world->wait(parts->close());
    std::string letters;
    std::unique_ptr<KvIterator> it = parts->kv->iterate();
    for (it->seek(""); it->valid(); it->next())
      letters += it->key()[0];
    EXPECT_EQ(letters, store_keys::store() + store_keys::starts() + store_keys::fence());
    EXPECT_TRUE(disk.list("/store/log")->empty());
    EXPECT_EQ(parts->numbers.chunks(), 0u);
  }
};

TEST_P(OrphanedData, IsFreedWhenItsChunkIsReplaced) {
  damage(kA);
  replace(kA);
  expect_no_leak();
}

TEST_P(OrphanedData, IsFreedAfterAPowerCut) {
  damage(kA);
  replace(kA);
  cut_power();
  expect_no_leak();
}

TEST_P(OrphanedData, StaysForAClone) {
  clone();
  damage(kA);
  remove(kA);
  cut_power();
  EXPECT_EQ(read(kClone, 0, kBytes + 6).value(), std::string(kBytes, 'a') + "inline");
  expect_no_leak();
}

TEST_P(OrphanedData, IsFreedWithTheLastOfSeveralDamagedRecords) {
  clone();
  damage(kA);
  damage(kClone);
  expect_no_leak();
}

TEST_P(OrphanedData, DoesNotIncludeACopyThatIsBeingFilled) {
  damage(kA);
  ASSERT_TRUE(world->wait(parts->installer.begin(kClone, 1, 0, {})));
  ASSERT_TRUE(write(kClone, 1, 0, std::string(kBytes, 'c')));
  ASSERT_TRUE(world->wait(parts->committer.commit(parts->chunks.incoming(kClone))));
  remove(kA);
  ASSERT_TRUE(world->wait(parts->installer.finish(kClone, 1, kBytes, Installed::kSealed)));
  cut_power();
  EXPECT_EQ(read(kClone, 0, kBytes).value(), std::string(kBytes, 'c'));
  expect_no_leak();
}

TEST_P(OrphanedData, DoesNotIncludeANewerChunkWhoseRecordCanBeReadAgain) {
  WriteBatch intact;
  intact.put(store_keys::chunk(kA), parts->kv->get(store_keys::chunk(kA)).value());
  damage(kA);
  parts->health.on_bad_chunk([&](ChunkId, const Error&) { EXPECT_TRUE(parts->kv->write(intact, true)); });
  EXPECT_FALSE(world->wait(parts->remover.remove(kA, 0)));
  EXPECT_TRUE(world->wait(parts->chunks.status(kA)));
}

INSTANTIATE_TEST_SUITE_P(Records, OrphanedData, testing::Values(DamagedRecord::kChunk, DamagedRecord::kExtents));

}  // namespace
}  // namespace cairn
