// The parts of the store that make data durable: StoreFlusher, LogRuns, SegmentRecords, BatchQueue, StoreCommitter.
#include "tests/unit/chunkserver/store/parts_fixture.h"
#include "tests/unit/chunkserver/store/test_pieces.h"

namespace cairn {
namespace {

class StoreFlusherTest : public testing::Test {
 protected:
  ~StoreFlusherTest() override { world.wait(tasks.stop()); }
  Task<Result<void>> commit() {
    ++commits;
    co_return Result<void>{};
  }

  MemoryDisk disk;
  LocalWorld world{disk, 1};
  TaskGroup tasks{world, world};
  StoreHealth health{"/store"};
  int commits = 0;
  StoreFlusher flusher{8 * kBlockSizeBytes, false, health, tasks, [this](ChunkPtr) { return commit(); }};
  ChunkPtr chunk = std::make_shared<Chunk>(world, kA, StoredChunkRecord{.body = BodyId(1)});
};

TEST_F(StoreFlusherTest, CommitsDataBeforeItIsTooOld) {
  flusher.mark_dirty(chunk);
  world.run_for(kMaxUnsyncedAge / 2);
  EXPECT_EQ(commits, 0);
  world.run_for(kMaxUnsyncedAge / 2);
  EXPECT_EQ(commits, 1);
}

TEST_F(StoreFlusherTest, WritersWaitWhileTooMuchDataIsUnsynced) {
  std::vector<LogPlace> unused;
  chunk->map.put(0, piece_of(8), {}, unused);
  flusher.recount(*chunk);
  EXPECT_EQ(flusher.memory_only_bytes(), 8 * kBlockSizeBytes);
  EXPECT_TRUE(world.wait(flusher.wait_for_memory(world.now() + 1s)).failed_with(ErrorCode::kOverload));
  chunk->map.drop_overlay();
  flusher.recount(*chunk);
  EXPECT_TRUE(world.wait(flusher.wait_for_memory(world.now() + 1s)));
}

class LogRunsTest : public StorePartsTest {};

TEST_F(LogRunsTest, StoredBlocksAreDurable) {
  Result<std::vector<LogPlace>> places = world->wait(parts->runs.store(blocks_of(piece_of(300, 'd'))));
  ASSERT_TRUE(places);
  ASSERT_EQ(places->size(), 300u);
  const std::string path = parts->log.path_of(places->back().segment);
  kill();
  disk.crash();
  std::string block(kBlockSizeBytes, '\0');
  SegmentFile file(disk, path);
  ASSERT_TRUE(file.read(places->back().block, std::as_writable_bytes(std::span(block))));
  EXPECT_EQ(block, std::string(kBlockSizeBytes, 'd'));
  open();
}

TEST_F(LogRunsTest, ReturnsTheSpaceOfRunsThatAreNotNeeded) {
  Result<std::vector<LogRange>> runs = world->wait(parts->runs.allocate(parts->log.max_run_blocks() + 10));
  ASSERT_TRUE(runs);
  const uint32_t segment = runs->back().place.segment;
  EXPECT_EQ(parts->log.find(segment)->uncommitted_blocks, 10u);
  parts->runs.free(*runs);
  EXPECT_EQ(parts->log.find(segment)->uncommitted_blocks, 0u);
}

class SegmentRecordsTest : public StorePartsTest {};

TEST_F(SegmentRecordsTest, ARemovedSegmentLosesItsRecordInTheNextBatch) {
  auto commit = [this] { return world->wait(parts->batches.commit([](BatchWriter&) {})); };
  Result<std::vector<LogRange>> runs = world->wait(parts->runs.allocate(10));
  ASSERT_TRUE(runs);
  const uint32_t segment = runs->front().place.segment;
  parts->runs.free(*runs);
  ASSERT_TRUE(commit());
  EXPECT_TRUE(has_record(store_keys::segment(segment)));
  parts->log.retire_active();
  ASSERT_TRUE(world->wait(parts->segments.reclaim()));
  ASSERT_TRUE(commit());
  EXPECT_EQ(parts->log.find(segment), nullptr);
  EXPECT_FALSE(has_record(store_keys::segment(segment)));
}

class BatchQueueTest : public StorePartsTest {};

TEST_F(BatchQueueTest, ChangesThatWaitTogetherShareABatch) {
  std::vector<BatchWriter*> writers;
  auto change = [&writers](BatchWriter& writer) { writers.push_back(&writer); };
  Pending first(*world, parts->batches.commit(change));
  Pending second(*world, parts->batches.commit(change));
  world->wait_idle();
  ASSERT_TRUE(first.done() && second.done());
  EXPECT_EQ(writers.at(0), writers.at(1));
}

TEST_F(BatchQueueTest, ACommittedChangeIsDurable) {
  ASSERT_TRUE(world->wait(parts->batches.commit([](BatchWriter& writer) { writer.put("x", "1"); })));
  cut_power();
  EXPECT_TRUE(has_record("x"));
}

TEST_F(BatchQueueTest, ABatchThatFailsFailsTheStore) {
  disk.fail_after(0);
  EXPECT_TRUE(world->wait(parts->batches.commit([](BatchWriter& writer) { writer.put("x", "1"); }))
                  .failed_with(ErrorCode::kIo));
  EXPECT_TRUE(parts->health.failed());
  disk.heal();
}

class StoreCommitterTest : public StorePartsTest {};

TEST_F(StoreCommitterTest, ACommitMakesTheAcceptedWritesDurable) {
  const std::string small(5000, 's');
  const std::string large(200'000, 'l');  // in the value log
  write_and_sync(kA, small);
  write_and_sync(ChunkId(102), large);
  ASSERT_TRUE(write(kA, 2, 0, "lost"));
  cut_power();
  EXPECT_EQ(read(kA, 0, 5000).value(), small);
  EXPECT_EQ(read(ChunkId(102), 0, 200'000).value(), large);
}

TEST_F(StoreCommitterTest, AVersionBumpRefusesTheOldVersionBeforeItIsDurable) {
  write_and_sync(kA, "data");
  Pending raised(*world, parts->committer.raise(kA, 1, 2));
  EXPECT_TRUE(parts->chunks.cached(kA)->check_version(1).failed_with(ErrorCode::kOldVersion));
  EXPECT_FALSE(raised.done());
  world->wait_idle();
  ASSERT_TRUE(raised.done() && *raised);
  cut_power();
  EXPECT_EQ(world->wait(parts->chunks.status(kA))->version, 2u);
}

class RepeatedRequestTest : public StorePartsTest {
 protected:
  // The second request arrives while the batch of the first is being written.
  template <class Request>
  void expect_both_wait_for_the_disk(Request request) {
    Pending first(*world, request());
    ASSERT_TRUE(world->hold_all_jobs());
    Pending second(*world, request());
    world->wait_idle();
    EXPECT_FALSE(first.done());
    EXPECT_FALSE(second.done());
    world->release();
    world->wait_idle();
    EXPECT_TRUE(first.done() && second.done());
  }
};

TEST_F(RepeatedRequestTest, ASealIsAnsweredWhenItIsDurable) {
  write_and_sync(kA, "data");
  expect_both_wait_for_the_disk([this] { return parts->committer.seal(kA, 1, 1); });
}

TEST_F(RepeatedRequestTest, AVersionBumpIsAnsweredWhenItIsDurable) {
  write_and_sync(kA, "data");
  expect_both_wait_for_the_disk([this] { return parts->committer.raise(kA, 1, 2); });
}

TEST_F(RepeatedRequestTest, TheSyncOfAnEmptyChunkIsAnsweredWhenItIsDurable) {
  ASSERT_TRUE(world->wait(
      parts->writer.write({.chunk = kA, .version = 1, .sequence = 1, .kind = WriteKind::kTruncate}, kNever)));
  expect_both_wait_for_the_disk([this] { return parts->committer.sync({{.chunk = kA, .version = 1}}); });
}

}  // namespace
}  // namespace cairn
