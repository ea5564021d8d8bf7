// ValueLog alone: when blocks are durable, and when their space may be reclaimed.
#include "chunkserver/store/log/value_log.h"

#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "common/sim/memory_disk.h"
#include "tests/unit/chunkserver/store/local_world.h"

namespace cairn {
namespace {

constexpr uint32_t kSegmentBlocks = 64;

class ValueLogTest : public testing::Test {
 protected:
  ValueLogTest() {
    EXPECT_TRUE(disk_.make_folder("/log"));
    EXPECT_TRUE(disk_.sync_folder("/"));
  }

  // Allocates and writes blocks full of `byte`.
  std::vector<LogPlace> write(uint32_t blocks, char byte) {
    EXPECT_TRUE(world_.wait(log_.make_room(blocks, kGiB)));
    const LogPlace first = log_.allocate(blocks).value();
    auto piece = std::make_shared<Piece>(Buffer::copy_of(std::string(blocks * kBlockSizeBytes, byte)),
                                         std::vector<uint32_t>(blocks));
    EXPECT_TRUE(world_.wait(log_.write(first, blocks_of(piece))));
    std::vector<LogPlace> places(blocks);
    for (uint32_t i = 0; i < blocks; ++i)
      places[i] = first.plus(i);
    return places;
  }
  // The same, followed by a batch that refers to them.
  std::vector<LogPlace> store(uint32_t blocks, char byte) {
    std::vector<LogPlace> places = write(blocks, byte);
    EXPECT_TRUE(world_.wait(log_.sync({places.front().segment})));
    log_.add_references(places);
    log_.free({});
    return places;
  }
  void drop(const std::vector<LogPlace>& places) { log_.free(log_.drop_references(places)); }
  // Returns the removed segments.
  std::vector<uint32_t> reclaim() { return world_.wait(log_.reclaim()).value(); }
  // Zero in a hole.
  char byte_on_disk(LogPlace place) {
    Buffer block = Buffer::allocate(kBlockSizeBytes);
    EXPECT_TRUE(SegmentFile(disk_, log_.path_of(place.segment)).read(place.block, block.mutable_span()));
    return block.view().front();
  }

  MemoryDisk disk_;
  LocalWorld world_{disk_, 1};
  std::unique_ptr<BlockingPool> pool_ = world_.make_pool("log", 2);
  ValueLog log_{world_, "/log", uint64_t{kSegmentBlocks} * kBlockSizeBytes, *pool_};
};

TEST_F(ValueLogTest, SyncedBlocksOfANewSegmentSurviveAPowerCut) {
  const LogPlace place = store(4, 'a').back();
  disk_.crash();
  EXPECT_EQ(byte_on_disk(place), 'a');
}

TEST_F(ValueLogTest, ARunThatDoesNotFitBeginsANewSegment) {
  store(kSegmentBlocks - 2, 'a');
  EXPECT_EQ(store(4, 'b').front(), (LogPlace{2, 0}));
  reclaim();
  EXPECT_TRUE(log_.find(1)->record.closed);
  EXPECT_FALSE(log_.find(2)->record.closed);
}

TEST_F(ValueLogTest, OnlyLongRangesBecomeHoles) {
  const std::vector<LogPlace> few = store(kHoleBlocksMin - 1, 'a');
  const std::vector<LogPlace> many = store(kHoleBlocksMin, 'b');
  drop(few);
  drop(many);
  reclaim();
  EXPECT_EQ(byte_on_disk(few.front()), 'a');
  EXPECT_EQ(byte_on_disk(many.front()), '\0');
  EXPECT_EQ(log_.dead_bytes(), few.size() * kBlockSizeBytes);
}

TEST_F(ValueLogTest, BlocksStayUntilTheBatchThatDropsThemIsDurable) {
  const std::vector<LogPlace> places = store(kHoleBlocksMin, 'a');
  log_.retire_active();
  const std::vector<LogRange> unused = log_.drop_references(places);
  EXPECT_TRUE(reclaim().empty());
  EXPECT_EQ(byte_on_disk(places.front()), 'a');
  log_.free(unused);
  EXPECT_EQ(reclaim(), std::vector<uint32_t>{1});
  EXPECT_FALSE(disk_.exists(log_.path_of(1)).value());
}

TEST_F(ValueLogTest, OnlyReadsThatBeganEarlierDelayAHole) {
  const std::vector<LogPlace> places = store(kHoleBlocksMin, 'a');
  ValueLog::Pin earlier = log_.pin();
  drop(places);
  const ValueLog::Pin later = log_.pin();
  reclaim();
  EXPECT_EQ(byte_on_disk(places.front()), 'a');
  earlier.reset();
  reclaim();
  EXPECT_EQ(byte_on_disk(places.front()), '\0');
}

TEST_F(ValueLogTest, ALimitedPassLeavesTheRestOfARangeAndItsSegment) {
  const std::vector<LogPlace> places = store(40, 'a');
  log_.retire_active();
  drop(places);
  EXPECT_TRUE(world_.wait(log_.reclaim(25 * kBlockSizeBytes)).value().empty());
  EXPECT_EQ(byte_on_disk(places[24]), '\0');
  EXPECT_EQ(byte_on_disk(places[25]), 'a');
  EXPECT_EQ(log_.unpunched_bytes(), 15 * kBlockSizeBytes);
  EXPECT_EQ(log_.find(1)->record.dead_blocks, 15U);
  EXPECT_EQ(world_.wait(log_.reclaim(25 * kBlockSizeBytes)).value(), std::vector<uint32_t>{1});
}

TEST_F(ValueLogTest, SharedBlocksStayUntilTheirLastReferenceIsDropped) {
  const std::vector<LogPlace> places = store(kHoleBlocksMin, 'a');
  log_.share(places);
  drop(places);
  reclaim();
  EXPECT_EQ(byte_on_disk(places.front()), 'a');
  drop(places);
  reclaim();
  EXPECT_EQ(byte_on_disk(places.front()), '\0');
}

TEST_F(ValueLogTest, UncommittedBlocksKeepTheirSegment) {
  const std::vector<LogPlace> places = write(4, 'a');
  log_.retire_active();
  EXPECT_TRUE(reclaim().empty());
  EXPECT_FALSE(log_.find(1)->record.closed);
  log_.free_uncommitted(places);
  EXPECT_EQ(reclaim(), std::vector<uint32_t>{1});
}

}  // namespace
}  // namespace cairn
