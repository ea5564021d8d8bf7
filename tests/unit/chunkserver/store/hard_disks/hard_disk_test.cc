// What a store does differently on a hard disk.
#include <gmock/gmock.h>

#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

class HardDisk : public StorePartsTest {
 protected:
  HardDisk() {
    options.hard_disk = true;
    options.segment_size_bytes = 64 * kMiB;
    cut_power();
  }
  static ChunkId chunk(uint64_t number) { return ChunkId(100 + number); }
  void append(ChunkId id, size_t bytes) {
    const ChunkPtr known = parts->chunks.cached(id);
    const uint32_t end = known ? known->length_bytes : 0;
    const std::string data(bytes, static_cast<char>('a' + content[id].size() % 23));
    ASSERT_TRUE(write(id, known ? known->sequence + 1 : 1, end, data));
    content[id] += data;
  }
  std::vector<Result<WriteResult>> sync(const std::vector<ChunkId>& ids) {
    std::vector<SyncItem> items;
    for (const ChunkId id : ids)
      items.push_back({.chunk = id, .version = 1, .sequence = parts->chunks.cached(id)->sequence});
    return world->wait(parts->committer.sync(std::move(items)));
  }
  ExtentMap::View view(ChunkId id, uint64_t offset) {
    return parts->chunks.cached(id)->map.view(static_cast<uint32_t>(offset / kBlockSizeBytes), true);
  }
  void expect_content_after_power_cut() {
    cut_power();
    for (const auto& [id, data] : content)
      EXPECT_TRUE(read(id, 0, static_cast<uint32_t>(data.size())).value() == data) << id.value;
  }
  // The seeks that `action` costs.
  template <class Action>
  int64_t seeks_of(Action action) {
    disk.set_speed({.seek = 1s});
    (void)disk.take_cost();
    action();
    return disk.take_cost() / 1s;
  }

  std::map<ChunkId, std::string> content;
};

TEST_F(HardDisk, ARoundWritesInterleavedStreamsOneAfterAnotherAndSyncsOnce) {
  append(chunk(0), kMiB);
  ASSERT_TRUE(sync({chunk(0)}).front());
  const DiskCounters before = disk.counters();
  for (int piece = 0; piece < 4; ++piece) {
    for (const uint64_t number : {3, 1, 2})
      append(chunk(number), 128 * kKiB);
  }
  EXPECT_EQ(disk.counters().writes, before.writes);
  for (const Result<WriteResult>& synced : sync({chunk(3), chunk(1), chunk(2)}))
    ASSERT_TRUE(synced);
  EXPECT_EQ(disk.counters().syncs - before.syncs, 2u) << "the segment and the key-value store";
  const LogPlace first = view(chunk(1), 0).place;
  for (uint32_t block = 0; block < 3 * 128; ++block)
    ASSERT_EQ(view(chunk(1 + block / 128), block % 128 * kBlockSizeBytes).place, first.plus(block));
  expect_content_after_power_cut();
}

TEST_F(HardDisk, ShortAdditionsTakeOneSyncAndMoveTogetherLater) {
  append(kA, 32 * kKiB);
  append(kB, 32 * kKiB);
  sync({kA, kB});
  for (int i = 0; i < 8; ++i) {
    const uint64_t syncs = disk.counters().syncs;
    append(kA, 32 * kKiB);
    append(kB, 32 * kKiB);
    sync({kA, kB});
    EXPECT_EQ(disk.counters().syncs - syncs, 1u);
  }
  EXPECT_EQ(view(kA, 32 * kKiB).where, ExtentMap::View::Where::kInline);
  world->run_for(32s);
  for (const ChunkId id : {kA, kB})
    EXPECT_EQ(view(id, 32 * kKiB).place.plus(63), view(id, 284 * kKiB).place);
  EXPECT_FALSE(has_record(store_keys::inline_block(parts->chunks.cached(kA)->body, 8)));
  expect_content_after_power_cut();
}

TEST_F(HardDisk, AChunkThatNeverRestsMovesItsAdditionsAt4MiB) {
  for (int i = 0; i < 24; ++i) {
    append(kA, 256 * kKiB);
    sync({kA});
    world->run_for(500ms);
  }
  EXPECT_EQ(view(kA, 4 * kMiB).where, ExtentMap::View::Where::kLog);
  expect_content_after_power_cut();
}

TEST_F(HardDisk, AMoveKeepsAWriteThatIsNotSyncedYet) {
  append(kA, 32 * kKiB);
  sync({kA});
  append(kA, 64 * kKiB);
  sync({kA});
  world->run_for(29s);
  ASSERT_TRUE(write(kA, 3, 40 * kKiB + 1, "new"));
  content[kA].replace(40 * kKiB + 1, 3, "new");
  world->run_for(2500ms);
  ASSERT_EQ(view(kA, 32 * kKiB).where, ExtentMap::View::Where::kLog);
  EXPECT_TRUE(read(kA, 0, 96 * kKiB).value() == content[kA]);
  ASSERT_TRUE(sync({kA}).front());
  expect_content_after_power_cut();
}

TEST_F(HardDisk, KeepsAcceptedDataWhileAnotherProgramFillsTheDisk) {
  append(kA, 4 * kMiB);
  append(kB, 8 * kKiB);
  disk.set_capacity(kMiB);
  const std::vector<Result<WriteResult>> synced = sync({kA, kB});
  EXPECT_TRUE(synced[0].failed_with(ErrorCode::kNoSpace));
  EXPECT_TRUE(synced[1]) << "small data fits into the key-value store";
  disk.set_capacity(kGiB);
  EXPECT_TRUE(sync({kA}).front());
  expect_content_after_power_cut();
}

TEST_F(HardDisk, ThatIsAlmostFullWritesDataAsItArrives) {
  disk.set_capacity(100 * kMiB);
  ASSERT_TRUE(world->wait(parts->space.sample()));
  append(kA, 4 * kMiB);
  world->wait_idle();
  EXPECT_GE(disk.counters().bytes_written, 4 * kMiB);
}

TEST_F(HardDisk, StreamsThatTakeTurnsSeekOnceEach) {
  for (const ChunkId id : {kA, kB}) {
    append(id, 4 * kMiB);
    append(id, 4 * kMiB);
    sync({id});
  }
  cut_power();
  const auto read_all = [this] {
    for (uint32_t at = 0; at < 8 * kMiB; at += kMiB) {
      for (const ChunkId id : {kB, kA})
        EXPECT_TRUE(read(id, at, kMiB).value() == content[id].substr(at, kMiB));
    }
  };
  EXPECT_EQ(seeks_of(read_all), 2);
}

TEST_F(HardDisk, RandomReadsFetchNothing) {
  append(kA, 4 * kMiB);
  sync({kA});
  cut_power();
  disk.set_nothing_cached(true);
  const auto read_some = [this] {
    for (const uint64_t at : {0 * kKiB, 512 * kKiB, 128 * kKiB, 768 * kKiB, 256 * kKiB, 3 * kMiB})
      EXPECT_TRUE(read(kA, static_cast<uint32_t>(at), 64 * kKiB));
  };
  EXPECT_EQ(seeks_of(read_some), 6);
}

TEST_F(HardDisk, FreesDeletedDataWithOneSync) {
  for (int i = 0; i < 4; ++i)
    append(kA, 4 * kMiB);
  append(kB, kMiB);
  sync({kA, kB});
  world->run_for(10s);
  const uint64_t free = disk.space("/store")->free_bytes;
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->wait_idle();
  const uint64_t syncs = disk.counters().syncs;
  world->run_for(10s);
  EXPECT_EQ(disk.counters().syncs - syncs, 1u);
  EXPECT_GE(disk.space("/store")->free_bytes, free + 15 * kMiB);
}

TEST(RangesToFetch, AreSortedAndIncludeShortGaps) {
  const std::vector<LogRange> ranges = ranges_to_fetch({{2, 7}, {1, 200}, {1, 10}, {1, 75}, {1, 10}, {1, 141}});
  EXPECT_THAT(ranges, testing::ElementsAre(LogRange{{1, 10}, 66}, LogRange{{1, 141}, 60}, LogRange{{2, 7}, 1}));
}

}  // namespace
}  // namespace cairn
