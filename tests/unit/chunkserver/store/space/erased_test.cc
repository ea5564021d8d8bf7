// Removed small data, which LevelDB keeps until it merges its tables.
#include <gtest/gtest.h>

#include "common/base/log.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {
namespace {

constexpr StoreParam kInLevelDb{DiskKind::kMemory, kLevelDb, 64 * kKiB, ""};

// Writes and syncs chunks with ids from 1, until one is refused or there are `most`. Returns their number.
uint64_t write_small_chunks(StoreUnderTest& t, uint64_t most) {
  auto random = make_seeded_random(1);
  const Buffer data = random_bytes(*random, 60'000);
  uint64_t written = 0;
  while (written < most && t.write(ChunkId(written + 1), 1, 1, 0, data)) {
    ++written;
    EXPECT_TRUE(t.sync(ChunkId(written), 1, 1));
  }
  return written;
}

void remove_chunks(StoreUnderTest& t, uint64_t count) {
  for (uint64_t i = 1; i <= count; ++i)
    ASSERT_TRUE(t.remove(ChunkId(i), 1));
}

TEST(StoreErased, AListingDoesNotReadThroughIt) {
  StoreUnderTest t(kInLevelDb);
  t.options.cache_limit_bytes = kMiB;  // smaller than the erased data
  t.open();
  remove_chunks(t, write_small_chunks(t, 500));
  t.world->run_for(10s);
  uint64_t fewest_reads = UINT64_MAX;  // LevelDB may also read in the background
  for (int i = 0; i < 5; ++i) {
    const uint64_t before = t.memory().counters().reads;
    EXPECT_TRUE(t.world->wait(t.store->list({}, 10))->chunks.empty());
    fewest_reads = std::min(fewest_reads, t.memory().counters().reads - before);
  }
  EXPECT_LT(fewest_reads, 100u);
}

TEST(StoreErased, ItsSpaceComesBackWhereItIsShort) {
  set_log_level(LogLevel::kError);
  StoreUnderTest t(kInLevelDb);
  t.memory().set_capacity(192 * kMiB);
  t.options.reserve_bytes = 64 * kMiB;
  t.open();
  const uint64_t free = t.store->space().free_bytes;
  const uint64_t written = write_small_chunks(t, 10'000);
  EXPECT_GT(written, 1000u);
  remove_chunks(t, written);
  for (int i = 0; i < 30; ++i) {
    (void)t.store->space();  // as each heartbeat does
    t.world->run_for(2s);
  }
  EXPECT_GT(t.disk().space("")->free_bytes - 64 * kMiB, free * 7 / 8);
  EXPECT_FALSE(t.store->failed());
}

}  // namespace
}  // namespace cairn
