#include "chunkserver/store/parts/chunk_table.h"

#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

class ChunkTableTest : public StorePartsTest {
 protected:
  ChunkTable& chunks() { return parts->chunks; }
};

class SmallChunkTableTest : public ChunkTableTest {
 protected:
  SmallChunkTableTest() {
    kill();
    options.cache_limit_bytes = 8 * kKiB;  // about ten chunks
    open();
  }
};

TEST_F(ChunkTableTest, LoadsAChunkWhenItIsNeeded) {
  write_and_sync(kA, "some data");
  kill();
  open();
  EXPECT_EQ(chunks().cached(kA), nullptr);
  Result<ChunkPtr> found = world->wait(chunks().find(kA));
  ASSERT_TRUE(found);
  EXPECT_EQ((*found)->length_bytes, 9u);
  EXPECT_EQ(chunks().cached(kA), *found);
  EXPECT_TRUE(world->wait(chunks().find(ChunkId(7))).failed_with(ErrorCode::kNotFound));
}

TEST_F(ChunkTableTest, AChunkThatIsCreatedWhileItIsLookedUpStays) {
  write_and_sync(ChunkId(200), "data");
  kill();
  open();  // now the table does not know whether 101 exists
  Pending found(*world, chunks().find(kA));
  ChunkPtr created = chunks().add(kA, 1, {});
  world->wait_idle();
  ASSERT_TRUE(found.done());
  EXPECT_EQ(found->value_or(nullptr), created);
  EXPECT_EQ(chunks().cached(kA), created);
}

TEST_F(SmallChunkTableTest, DropsTheLeastRecentlyUsedChunks) {
  for (uint64_t id = 1; id <= 30; ++id)
    chunks().add(ChunkId(id), 1, {})->in_kv = true;
  EXPECT_EQ(chunks().cached(ChunkId(1)), nullptr);
  EXPECT_NE(chunks().cached(ChunkId(30)), nullptr);
}

TEST_F(SmallChunkTableTest, KeepsChunksWithUnsyncedData) {
  for (uint64_t id = 1; id <= 30; ++id)
    chunks().add(ChunkId(id), 1, {});
  EXPECT_NE(chunks().cached(ChunkId(1)), nullptr);
  EXPECT_EQ(chunks().unsynced().size(), 30u);
}

TEST_F(ChunkTableTest, RequestsWaitForAChunkThatIsBeingCreated) {
  ChunkPtr reserved = chunks().reserve(kA, 1, {});
  EXPECT_EQ(chunks().reserve(kA, 1, {}), nullptr);
  Pending found(*world, chunks().find(kA));
  world->wait_idle();
  EXPECT_FALSE(found.done());
  chunks().publish(reserved);
  world->wait_idle();
  ASSERT_TRUE(found.done());
  EXPECT_EQ(found->value(), reserved);
}

TEST_F(ChunkTableTest, AnIncomingCopyReplacesTheChunk) {
  ChunkPtr old = chunks().add(kA, 1, {});
  ChunkPtr copy = chunks().add_incoming(kA, 2, 7, {});
  EXPECT_EQ(chunks().add_incoming(kA, 2, 7, {}), nullptr);
  EXPECT_EQ(chunks().cached(kA), old);
  chunks().promote(copy);
  EXPECT_EQ(chunks().cached(kA), copy);
  EXPECT_EQ(chunks().incoming(kA), nullptr);
}

}  // namespace
}  // namespace cairn
