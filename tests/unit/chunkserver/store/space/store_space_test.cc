// The parts of the store that watch and free space: SpaceGuard, StorePurger, TableMerger, SegmentCleaner,
// StoreReclaimer.
#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

class SpaceGuardTest : public StorePartsTest {};

TEST_F(SpaceGuardTest, RefusesDataForWhichTheDiskHasNoSpace) {
  disk.set_capacity(disk.space("/")->total_bytes - disk.space("/")->free_bytes + 1 * kMiB);
  int reclaims = 0;
  SpaceGuard space(*world, *parts->read_pool, SpaceAccount(0), parts->flusher, parts->log, parts->health,
                   [&] { ++reclaims; });
  EXPECT_TRUE(world->wait(space.take(600 * kKiB)));
  EXPECT_EQ(reclaims, 0);
  EXPECT_TRUE(world->wait(space.take(2 * kMiB)).failed_with(ErrorCode::kNoSpace));
  EXPECT_EQ(reclaims, 1);
}

class StorePurgerTest : public StorePartsTest {};

TEST_F(StorePurgerTest, DeletesDoomedBodiesAlsoAfterARestart) {
  write_and_sync(kA, "data");
  const BodyId body = parts->chunks.cached(kA)->body;
  ASSERT_TRUE(world->wait(parts->batches.commit([body](BatchWriter& writer) {
    writer.erase(store_keys::chunk(kA));
    writer.put(store_keys::doomed(body), {});
  })));
  kill();
  open();
  world->run_for(1s);
  for (const std::string& key :
       {store_keys::doomed(body), store_keys::extents(body, 0), store_keys::inline_block(body, 0)})
    EXPECT_FALSE(has_record(key));
}

class TableMergerTest : public StorePartsTest {};

TEST_F(TableMergerTest, MergesWhenMuchIsErasedComparedWithTheFreeSpace) {
  disk.set_capacity(disk.space("/")->total_bytes - disk.space("/")->free_bytes + 80 * kMiB);
  ASSERT_TRUE(world->wait(parts->space.sample()));
  int reclaims = 0;
  TableMerger merger(16 * kMiB, BodyId(1), *parts->kv, *parts->merge_pool, *world, parts->space, parts->health,
                     [&] { ++reclaims; });
  merger.erased(BodyId(1), 9 * kMiB);
  EXPECT_FALSE(world->wait(merger.merge()));
  merger.erased(BodyId(2), 9 * kMiB);
  EXPECT_EQ(reclaims, 1);
  EXPECT_EQ(merger.reclaimable_bytes(), 18 * kMiB);
  EXPECT_TRUE(world->wait(merger.merge()));
  EXPECT_EQ(merger.reclaimable_bytes(), 0u);
}

class SegmentCleanerTest : public StorePartsTest {};

TEST_F(SegmentCleanerTest, MovesTheLastDataOutOfASegmentThatIsMostlyHoles) {
  const std::string kept(100'000, 'k');
  write_and_sync(kA, kept);
  write_and_sync(kB, std::string(900'000, 'd'));  // fills the segment
  const uint32_t segment = parts->log.segments().begin()->first;
  ASSERT_TRUE(world->wait(parts->remover.remove(kB, 1)));
  parts->log.retire_active();
  world->run_for(60s);
  EXPECT_EQ(parts->log.find(segment), nullptr);
  EXPECT_EQ(read(kA, 0, 100'000).value(), kept);
}

// On this disk, holes would free nothing. So dead data must count until the blocks around it were written again.
class DiskThatKeepsExtents : public StorePartsTest {
 protected:
  static constexpr uint64_t kChunkBytes = 128 * kKiB;

  DiskThatKeepsExtents() {
    kill();
    disk.set_keeps_extents(true);
    open();
    for (uint64_t id = 1; id <= 8; ++id)  // one segment
      write_and_sync(ChunkId(id), content_of(id));
  }
  static std::string content_of(uint64_t id) { return std::string(kChunkBytes, static_cast<char>('a' + id)); }
  void remove(std::initializer_list<uint64_t> ids) {
    for (const uint64_t id : ids)
      ASSERT_TRUE(world->wait(parts->remover.remove(ChunkId(id), 1)));
    world->run_for(10s);
  }
};

TEST_F(DiskThatKeepsExtents, CountsRemovedChunksAsDeadAlsoAfterACrash) {
  remove({2});
  EXPECT_EQ(parts->log.dead_bytes(), kChunkBytes);
  cut_power();
  EXPECT_EQ(parts->log.dead_bytes(), kChunkBytes);
}

TEST_F(DiskThatKeepsExtents, RewritesASegmentThatIsHalfDeadAndKeepsItsBlocksShared) {
  cut_power();  // closes the segment
  ASSERT_TRUE(world->wait(parts->committer.seal(ChunkId(1), 1, 1)));
  ASSERT_TRUE(world->wait(parts->cloner.clone(ChunkId(1), 1, ChunkId(9), 1, {})));
  const uint64_t written = disk.counters().bytes_written;
  remove({2, 4, 6, 8});
  EXPECT_EQ(parts->log.dead_bytes(), 0u);
  EXPECT_EQ((disk.counters().bytes_written - written) / kChunkBytes, 4u);
  cut_power();
  for (const uint64_t id : {1, 3, 5, 7, 9})
    EXPECT_TRUE(read(ChunkId(id), 0, kChunkBytes).value() == content_of(id % 8)) << id;
}

class StoreReclaimerTest : public StorePartsTest {};

TEST_F(StoreReclaimerTest, FreesTheSpaceOfRemovedChunks) {
  const uint64_t free = disk.space("/")->free_bytes;
  write_and_sync(kA, std::string(10 * kMiB, 'd'));
  EXPECT_LT(disk.space("/")->free_bytes, free - 9 * kMiB);
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->run_for(10s);
  EXPECT_GT(disk.space("/")->free_bytes, free - 2 * kMiB);
}

TEST_F(StoreReclaimerTest, FreedSpaceIsCountedImmediately) {
  write_and_sync(kA, std::string(10 * kMiB, 'd'));
  world->run_for(10s);
  ASSERT_TRUE(world->wait(parts->space.sample()));
  const uint64_t free = parts->space.free_bytes();
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->run_for(500ms);
  EXPECT_GT(parts->space.free_bytes(), free + 8 * kMiB);
}

// The parameter is the size of a chunk. The space of small ones is freed only by the cleaner.
class FreeingPace : public StorePartsTest {
 protected:
  // Removes a chunk of 6 MiB. Returns the most bytes that the disk frees at once.
  uint64_t largest_step(uint64_t free_bytes) {
    const auto used = [this] { return disk.space("/")->total_bytes - disk.space("/")->free_bytes; };
    write_and_sync(ChunkId(1), std::string(kMiB, 'd'));
    for (uint32_t i = 1; i < 6; ++i)
      EXPECT_TRUE(write(ChunkId(1), i + 1, i * kMiB, std::string(kMiB, 'd')));
    EXPECT_TRUE(world->wait(parts->committer.commit(parts->chunks.cached(ChunkId(1)))));
    disk.set_capacity(used() + free_bytes);
    EXPECT_TRUE(world->wait(parts->space.sample()));
    EXPECT_TRUE(world->wait(parts->remover.remove(ChunkId(1), 1)));
    uint64_t largest = 0;
    for (int i = 0; i < 2000; ++i) {
      const uint64_t before = used();
      world->run_for(1ms);
      largest = std::max(largest, before - std::min(before, used()));
    }
    EXPECT_LT(used(), kMiB);
    return largest;
  }
};

TEST_F(FreeingPace, IsOneMiBAtATime) {
  EXPECT_EQ(largest_step(kGiB), kMiB);
}

TEST_F(FreeingPace, IsUnlimitedIfSpaceIsShort) {
  EXPECT_GE(largest_step(10 * kMiB), 5 * kMiB);
}

class FreeingSpace : public StorePartsTest, public testing::WithParamInterface<size_t> {};

TEST_P(FreeingSpace, IsReportedUntilWritersCanUseIt) {
  const uint64_t chunks = 4 * kMiB / GetParam();
  for (uint64_t id = 1; id <= chunks; ++id)
    write_and_sync(ChunkId(id), std::string(GetParam(), 'd'));
  disk.set_capacity(disk.space("/")->total_bytes - disk.space("/")->free_bytes + 100 * kKiB);
  ASSERT_TRUE(world->wait(parts->space.sample()));
  for (uint64_t id = 1; id <= chunks; id += 2)
    ASSERT_TRUE(world->wait(parts->remover.remove(ChunkId(id), 1)));
  const auto freeing = [&] { return parts->purger.queued_bytes() + parts->reclaimer.freeing_bytes(); };
  EXPECT_GT(freeing(), kMiB);
  world->hold_pool("store-log");
  world->run_for(20s);
  EXPECT_GT(freeing(), kMiB);
  world->hold_pool("");
  world->release();
  for (int i = 0; i < 1000 && freeing() > 0; ++i)
    world->run_for(10ms);
  EXPECT_EQ(freeing(), 0u);
  EXPECT_GT(parts->space.free_bytes(), 1400 * kKiB);  // the rest can wait until space is short again
}

INSTANTIATE_TEST_SUITE_P(Chunks, FreeingSpace, testing::Values<size_t>(32 * kKiB, 512 * kKiB));

}  // namespace
}  // namespace cairn
