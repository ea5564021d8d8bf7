// The parts of the store that answer requests: StoreReader, StoreWriter, StoreInstaller, StoreRemover, StoreCloner.
// Other tests check the whole contract of ChunkStore.
#include "tests/unit/chunkserver/store/parts_fixture.h"

namespace cairn {
namespace {

class StoreReaderTest : public StorePartsTest {};

TEST_F(StoreReaderTest, ReadsDataWhereverItIs) {
  write_and_sync(kA, std::string(200'000, 'l'));             // the value log
  ASSERT_TRUE(write(kA, 2, 4096, std::string(4096, 'm')));   // memory
  ASSERT_TRUE(write(kA, 3, 300'000, std::string(10, 'e')));  // behind a hole
  EXPECT_EQ(read(kA, 0, 4096).value(), std::string(4096, 'l'));
  EXPECT_EQ(read(kA, 4096, 4096).value(), std::string(4096, 'm'));
  EXPECT_EQ(read(kA, 250'000, 50'010).value(), std::string(50'000, '\0') + std::string(10, 'e'));
  kill();
  open();
  EXPECT_EQ(read(kA, 8192, 4096).value(), std::string(4096, 'l'));
}

TEST_F(StoreReaderTest, ReportsAChunkThatDoesNotMatchItsChecksums) {
  write_and_sync(kA, "right");
  const BodyId body = parts->chunks.cached(kA)->body;
  ASSERT_TRUE(world->wait(
      parts->batches.commit([body](BatchWriter& writer) { writer.put(store_keys::inline_block(body, 0), "wrong"); })));
  kill();
  open();  // so that the data is not in memory
  std::vector<ChunkId> bad;
  parts->health.on_bad_chunk([&bad](ChunkId chunk, const Error&) { bad.push_back(chunk); });
  EXPECT_TRUE(world->wait(parts->reader.read(kA, 1, 0, 5))) << "the client compares the checksums";
  EXPECT_TRUE(world->wait(parts->reader.verify(kA, 1, 0, 5)).failed_with(ErrorCode::kCorrupt));
  EXPECT_EQ(bad, std::vector{kA});
  EXPECT_TRUE(write(kA, 2, 1, "x").failed_with(ErrorCode::kCorrupt)) << "the block would get a valid checksum";
}

TEST_F(StoreReaderTest, AcceptedWritesSurviveAShortage) {
  using Shortage = MemoryDisk::Shortage;
  uint64_t sequence = 0;
  for (const Shortage shortage : {Shortage::kDescriptors, Shortage::kMemory}) {
    for (const size_t bytes : {100'000U, 10U}) {
      const std::string data(bytes, static_cast<char>('a' + sequence));
      ASSERT_TRUE(write(kA, ++sequence, 0, data));
      disk.set_shortage(shortage);
      world->call_at(world->now() + 6s, [this] { disk.set_shortage(Shortage::kNone); });
      ASSERT_TRUE(world->wait(parts->committer.commit(parts->chunks.cached(kA))));
      disk.set_shortage(Shortage::kNone);
      cut_power();
      EXPECT_EQ(read(kA, 0, static_cast<uint32_t>(bytes)).value(), data);
    }
  }
}

TEST_F(StoreReaderTest, FindsDamageOnTheDiskWhileTheBlockIsCached) {
  write_and_sync(kA, "right");
  ASSERT_EQ(read(kA, 0, 5).value(), "right");
  EXPECT_TRUE(world->wait(parts->reader.verify(kA, 1, 0, 5)));
  const BodyId body = parts->chunks.cached(kA)->body;
  ASSERT_TRUE(world->wait(
      parts->batches.commit([body](BatchWriter& writer) { writer.put(store_keys::inline_block(body, 0), "wrong"); })));
  ASSERT_EQ(read(kA, 0, 5).value(), "right") << "from the cache";
  EXPECT_TRUE(world->wait(parts->reader.verify(kA, 1, 0, 5)).failed_with(ErrorCode::kCorrupt));
}

TEST_F(StoreReaderTest, AChunkThatIsRemovedDuringAReadIsNotReadAsZeros) {
  write_and_sync(kA, std::string(600'000, 'd'));
  kill();
  open();
  ASSERT_TRUE(world->wait(parts->chunks.find(kA)));
  Pending got(*world, parts->reader.read(kA, 1, 300'000, 4096));
  ASSERT_TRUE(world->hold_all_jobs());  // it waits for the extents
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->wait_idle();
  world->release();
  world->wait_idle();
  ASSERT_TRUE(got.done());
  EXPECT_TRUE(got->failed_with(ErrorCode::kNotFound));
}

TEST_F(StoreReaderTest, DamageInARemovedChunkIsNotReported) {
  write_and_sync(kA, std::string(600'000, 'd'));
  kill();
  open();
  parts->health.on_bad_chunk([](ChunkId, const Error&) { ADD_FAILURE() << "it may concern a new copy"; });
  ASSERT_TRUE(world->wait(parts->chunks.find(kA)));
  const BodyId body = parts->chunks.cached(kA)->body;
  ASSERT_TRUE(world->wait(
      parts->batches.commit([body](BatchWriter& writer) { writer.put(store_keys::extents(body, 1), ""); })));
  world->hold_pool("store-read");  // also the purger, so that the damaged record stays
  Pending got(*world, parts->reader.read(kA, 1, 300'000, 4096));
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->release();
  world->wait_idle();
  ASSERT_TRUE(got.done());
  EXPECT_TRUE(got->failed_with(ErrorCode::kNotFound));
}

// A copy fetches only these ranges, and then gets the writes after this sequence number.
TEST_F(StoreReaderTest, TheMapIncludesAWriteThatArrivesWhileExtentsAreLoaded) {
  write_and_sync(kA, std::string(512 * kKiB, 'd'));
  kill();
  open();
  ASSERT_TRUE(world->wait(parts->chunks.find(kA)));
  Pending map(*world, parts->reader.map(kA, 1));
  ASSERT_TRUE(world->hold_all_jobs());
  ASSERT_TRUE(write(kA, 2, 512 * kKiB, std::string(4096, 'e')));
  world->release();
  world->wait_idle();
  ASSERT_TRUE(map.done() && *map);
  EXPECT_EQ((*map)->status.sequence, 2u);
  ASSERT_EQ((*map)->data.size(), 1u);
  EXPECT_EQ((*map)->data.front().length, 516 * kKiB);
}

class StoreWriterTest : public StorePartsTest {};

TEST_F(StoreWriterTest, AppliesWritesInTheOrderOfTheirNumbers) {
  Pending second(*world, parts->writer.write(write_of(kA, 2, 0, "second"), world->now() + 10s));
  world->wait_idle();
  EXPECT_FALSE(second.done());
  ASSERT_TRUE(write(kA, 1, 0, "first, and longer"));
  world->wait_idle();
  ASSERT_TRUE(second.done() && *second);
  EXPECT_EQ(read(kA, 0, 17).value(), "second and longer");
}

class StoreInstallerTest : public StorePartsTest {};

TEST_F(StoreInstallerTest, ANewWriteWinsOverDataThatIsFilledLater) {
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 1, 0, {})));
  ASSERT_TRUE(write(kA, 1, 2, "new"));
  Buffer old = Buffer::copy_of(std::string(4096, 'o'));
  ASSERT_TRUE(world->wait(parts->installer.fill(kA, 1, 0, {old}, block_checksums(old.span()))));
  EXPECT_TRUE(read(kA, 0, 6).failed_with(ErrorCode::kMissingWrites));
  ASSERT_TRUE(world->wait(parts->installer.finish(kA, 1, 4096, Installed::kOpen)));
  EXPECT_EQ(read(kA, 0, 6).value(), "oonewo");
}

TEST_F(StoreInstallerTest, ACopyThatIsRemovedWhileItIsFilledKeepsNoMemory) {
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 1, 0, {})));
  ChunkPtr copy = parts->chunks.incoming(kA);
  Buffer data = Buffer::copy_of(std::string(256 * kKiB, 'd'));
  Pending filled(*world, parts->installer.fill(kA, 1, 0, {data}, block_checksums(data.span())));
  ASSERT_TRUE(world->hold_all_jobs());  // it waits for the value log's first segment
  ASSERT_TRUE(world->wait(parts->installer.abandon(kA, 1)));
  world->release();
  world->wait_idle();
  ASSERT_TRUE(filled.done());
  EXPECT_TRUE(filled->failed_with(ErrorCode::kNotFound));
  EXPECT_FALSE(copy->map.has_overlay());
}

TEST_F(StoreInstallerTest, ACopyDoesNotReplaceAChunkWhoseVersionWasBumpedMeanwhile) {
  write_and_sync(kA, "data");
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 2, 0, {})));
  ASSERT_TRUE(world->wait(parts->committer.raise(kA, 1, 3)));
  EXPECT_TRUE(world->wait(parts->installer.finish(kA, 2, 0, Installed::kSealed)).failed_with(ErrorCode::kOldVersion));
  EXPECT_EQ(world->wait(parts->chunks.status(kA))->version, 3u);
}

TEST_F(StoreInstallerTest, RemovalsThatWaitForAFailingBatchFailToo) {
  ASSERT_TRUE(world->wait(parts->installer.begin(kB, 1, 0, {})));
  ASSERT_TRUE(write(kA, 1, 0, std::string(64 * kKiB, 'a')));
  ASSERT_TRUE(write(kB, 1, 0, std::string(64 * kKiB, 'b')));
  world->hold_pool("store-commit");
  Pending chunk_commit(*world, parts->committer.commit(parts->chunks.cached(kA)));
  Pending copy_commit(*world, parts->committer.commit(parts->chunks.incoming(kB)));
  world->wait_idle();
  Pending removed(*world, parts->remover.remove(kA, 1));
  Pending abandoned(*world, parts->installer.abandon(kB, 1));
  world->wait_idle();
  disk.fail_after(0);
  world->hold_pool("");
  world->release();
  world->wait_idle();
  ASSERT_TRUE(removed.done() && abandoned.done());
  EXPECT_TRUE(removed->failed_with(ErrorCode::kIo));
  EXPECT_TRUE(abandoned->failed_with(ErrorCode::kIo));
  EXPECT_EQ(parts->log.unpunched_bytes() + parts->log.dead_bytes(), 0U);
}

TEST_F(StoreInstallerTest, AnOutdatedCopyDoesNotStopWritesOfTheBumpedVersion) {
  write_and_sync(kA, "data");
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 1, 1, {})));
  ASSERT_TRUE(world->wait(parts->committer.raise(kA, 1, 2)));
  ChunkWrite bumped = write_of(kA, 2, 0, "new");
  bumped.version = 2;
  EXPECT_TRUE(world->wait(parts->writer.write(std::move(bumped), world->now() + 1s)));
  EXPECT_EQ(world->wait(parts->chunks.status(kA))->sequence, 2u);
}

TEST_F(StoreInstallerTest, ALateFirstWriteOfAnOldVersionDoesNotOverwriteAFinishedCopy) {
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 2, 0, {})));
  world->hold_pool("store-commit");
  Pending finished(*world, parts->installer.finish(kA, 2, 0, Installed::kSealed));
  world->wait_idle();
  Pending late(*world, parts->writer.write(write_of(kA, 1, 0, "old"), world->now() + 10s));
  world->wait_idle();
  world->hold_pool("");
  world->release();
  world->run_for(10s);
  ASSERT_TRUE(finished.done() && *finished && late.done());
  EXPECT_TRUE(late->failed_with(ErrorCode::kOldVersion));
  cut_power();
  EXPECT_EQ(world->wait(parts->chunks.status(kA))->version, 2u);
  EXPECT_EQ(parts->numbers.chunks(), 1u);
}

// A drained disk is empty when the count reaches zero.
TEST_F(StoreInstallerTest, AChunkWithADamagedRecordCountsOnceAfterItIsReplaced) {
  write_and_sync(kA, "data");
  ASSERT_TRUE(world->wait(parts->batches.commit([](BatchWriter& writer) { writer.put(store_keys::chunk(kA), ""); })));
  kill();
  open();
  ASSERT_TRUE(read(kA, 0, 4).failed_with(ErrorCode::kCorrupt));
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 1, 0, {})));
  ASSERT_TRUE(world->wait(parts->installer.finish(kA, 1, 0, Installed::kSealed)));
  EXPECT_EQ(parts->numbers.chunks(), 1u);
}

class StoreRecoveryTest : public StorePartsTest {};

TEST_F(StoreRecoveryTest, ADamagedExtentRecordInAnUnclosedSegmentAffectsOnlyItsChunk) {
  const std::string large(64 * kKiB, 'x');
  write_and_sync(kA, large);
  write_and_sync(kB, large);
  const std::string key = store_keys::extents(parts->chunks.cached(kA)->body, 0);
  ASSERT_TRUE(world->wait(parts->batches.commit([&key](BatchWriter& writer) { writer.put(key, ""); })));
  cut_power();
  EXPECT_TRUE(read(kA, 0, 4).failed_with(ErrorCode::kCorrupt));
  EXPECT_EQ(read(kB, 0, 64 * kKiB).value(), large);

  // When repair has replaced the chunk, the next start recovers the segment.
  ASSERT_TRUE(world->wait(parts->installer.begin(kA, 1, 0, {})));
  ASSERT_TRUE(world->wait(parts->installer.finish(kA, 1, 0, Installed::kSealed)));
  world->run_for(5s);
  EXPECT_FALSE(parts->log.find(1)->record.closed);
  cut_power();
  EXPECT_TRUE(parts->log.find(1)->record.closed);
  EXPECT_EQ(parts->log.find(1)->live_blocks, blocks_for(large.size()));
  EXPECT_EQ(read(kB, 0, 64 * kKiB).value(), large);
}

class StoreRemoverTest : public StorePartsTest {};

TEST_F(StoreRemoverTest, ASmallChunkWithDamagedExtentsCanBeRemoved) {
  write_and_sync(kA, "data");
  const std::string key = store_keys::extents(parts->chunks.cached(kA)->body, 0);
  ASSERT_TRUE(world->wait(parts->batches.commit([&key](BatchWriter& writer) { writer.put(key, ""); })));
  cut_power();
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->run_for(5s);
  EXPECT_EQ(parts->numbers.chunks(), 0u);
  EXPECT_FALSE(has_record(key));
}

TEST_F(StoreRemoverTest, ARemovedChunkDoesNotReturnAfterAPowerCut) {
  write_and_sync(kA, "data");
  write_and_sync(kB, "data");
  EXPECT_TRUE(world->wait(parts->remover.remove(kA, 0)).failed_with(ErrorCode::kConflict)) << "it has a newer version";
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  EXPECT_EQ(parts->numbers.chunks(), 1u);
  cut_power();
  EXPECT_TRUE(read(kA, 0, 4).failed_with(ErrorCode::kNotFound));
  EXPECT_EQ(read(kB, 0, 4).value(), "data");
}

class StoreClonerTest : public StorePartsTest {};

TEST_F(StoreClonerTest, ACloneKeepsTheDataOfARemovedSource) {
  const std::string data(200'000, 'd');  // in the value log, which both share
  write_and_sync(kA, data);
  EXPECT_TRUE(world->wait(parts->cloner.clone(kA, 1, kB, 1, {})).failed_with(ErrorCode::kConflict)) << "not sealed";
  ASSERT_TRUE(world->wait(parts->committer.seal(kA, 1, 1)));
  ASSERT_TRUE(world->wait(parts->cloner.clone(kA, 1, kB, 1, {})));
  ASSERT_TRUE(world->wait(parts->remover.remove(kA, 1)));
  world->run_for(60s);
  cut_power();
  EXPECT_EQ(read(kB, 0, 200'000).value(), data);
}

}  // namespace
}  // namespace cairn
