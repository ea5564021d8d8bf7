// StoreSet: several data directories that work as one store.
#include "chunkserver/store/disks/store_set.h"

#include <map>

#include "common/base/log.h"
#include "common/base/part_id.h"
#include "tests/unit/chunkserver/store/disks/store_set_fixture.h"

namespace cairn {
namespace {

TEST_F(StoreSetTest, AListingOfManyDirectoriesReadsEachRecordOnce) {
  ASSERT_TRUE(open(kTestIdentity, 36));
  for (uint64_t i = 1; i <= 1000; ++i)
    ASSERT_TRUE(write(ChunkId(i), 1, filled(10, 'a')));
  uint64_t listed = 0;
  for (bool last = false; !last;) {
    const ChunkPage page = world.wait(set->list(ChunkId(listed), 50)).value();
    for (const ReplicaStatus& status : page.chunks)
      ASSERT_EQ(status.chunk.value, ++listed);
    last = page.last;
  }
  EXPECT_EQ(listed, 1000U);
  EXPECT_EQ(dynamic_cast<StoreSet&>(*set).listing().read_count(), 1000U);
}

TEST_F(StoreSetTest, ChunksSpreadOverDirectoriesAndAreFoundAgain) {
  ASSERT_TRUE(open());
  std::vector<SyncItem> items;
  for (uint64_t i = 1; i <= 60; ++i) {
    ASSERT_TRUE(write(ChunkId(i), 1, filled(5000, static_cast<char>('a' + i % 26))));
    items.push_back({ChunkId(i), 1, 1});
  }
  for (const auto& result : world.wait(set->sync(items)))
    EXPECT_TRUE(result);
  world.wait(set->close());
  set.reset();
  ASSERT_TRUE(open({}));
  EXPECT_EQ(set->identity().cluster, kTestIdentity.cluster);
  EXPECT_EQ(set->space().chunks, 60u);
  EXPECT_EQ(set->space().stores, 3u);
  for (uint64_t i = 1; i <= 60; ++i)
    EXPECT_EQ(read(ChunkId(i), 5000), std::string(5000, static_cast<char>('a' + i % 26)));
  std::vector<uint64_t> listed;
  ChunkId after;
  for (bool last = false; !last;) {
    Result<ChunkPage> page = world.wait(set->list(after, 7));
    ASSERT_TRUE(page);
    for (const ReplicaStatus& status : page->chunks)
      listed.push_back(status.chunk.value);
    last = page->last;
    if (!page->chunks.empty()) after = page->chunks.back().chunk;
  }
  ASSERT_EQ(listed.size(), 60u);
  EXPECT_TRUE(std::is_sorted(listed.begin(), listed.end()));
}

TEST_F(StoreSetTest, ALateRemovalKeepsANewerCopyThatIsBeingFilled) {
  ASSERT_TRUE(open());
  ASSERT_TRUE(write(kA, 1, filled(5000, 'a')));
  ASSERT_TRUE(world.wait(set->begin_install(kA, 2, 0, {})));
  EXPECT_TRUE(world.wait(set->remove(kA, 1)).failed_with(ErrorCode::kConflict));
  EXPECT_TRUE(world.wait(set->finish_install(kA, 2, 0, Installed::kSealed)));
  EXPECT_EQ(set->space().chunks, 1u);
}

TEST_F(StoreSetTest, ACopyThatBeginsDuringTheRemovalOfTheOldOneIsKept) {
  ASSERT_TRUE(open());
  ASSERT_TRUE(world.wait(set->list({}, 10)));  // from now on, the set asks no directory for unknown chunks
  ASSERT_TRUE(write(kA, 1, filled(5000, 'a')));
  ASSERT_TRUE(world.wait(set->seal(kA, 1, 1)));
  world.hold_pool("store-commit");
  Pending removed(world, set->remove(kA, 1));
  world.wait_idle();
  ASSERT_TRUE(world.wait(set->begin_install(kA, 2, 0, {})));
  world.hold_pool("");
  world.release();
  world.wait_idle();
  ASSERT_TRUE(removed.done() && *removed);
  EXPECT_TRUE(world.wait(set->finish_install(kA, 2, 0, Installed::kSealed)));
}

TEST_F(StoreSetTest, AChunkThatIsWrittenDuringTheRemovalOfItsOldVersionIsKept) {
  // After a restart, each directory must read its records to learn that it lacks a lower id.
  ASSERT_TRUE(open());
  for (uint64_t id = 100; id < 130; ++id)
    ASSERT_TRUE(write(ChunkId(id), 1, filled(5000, 'a')) && world.wait(set->seal(ChunkId(id), 1, 1)));
  world.wait(set->close());
  set.reset();
  ASSERT_TRUE(open({}));
  ASSERT_TRUE(world.wait(set->list({}, 100)));
  for (uint64_t id = 1; id <= 12; ++id) {  // some go to a directory that the removal has passed
    const Buffer data = filled(kBlockSizeBytes, 'b');
    ChunkWrite first{.chunk = ChunkId(id), .version = 2, .sequence = 1};
    first.length = kBlockSizeBytes;
    first.checksums = piece_checksums(0, data.span());
    first.data = data;
    world.hold_pool("store-read");
    Pending removed(world, set->remove(ChunkId(id), 1));
    Pending written(world, set->write(std::move(first), world.now() + 1s));
    world.wait_idle();
    world.hold_pool("");
    world.release();
    world.wait_idle();
    ASSERT_TRUE(removed.done() && written.done() && *written);
    EXPECT_TRUE(world.wait(set->seal(ChunkId(id), 2, 1))) << id;
  }
}

TEST_F(StoreSetTest, ADirectoryThatFailsIsTakenOutAndItsChunksAreReported) {
  set_log_level(LogLevel::kOff);
  ASSERT_TRUE(open());
  std::vector<SyncItem> items;
  for (uint64_t i = 1; i <= 60; ++i) {
    ASSERT_TRUE(write(ChunkId(i), 1, filled(5000, 'a')));
    items.push_back({ChunkId(i), 1, 1});
  }
  for (const auto& result : world.wait(set->sync(items)))
    ASSERT_TRUE(result);
  disk.fail("/d2");
  for (SyncItem& item : items) {
    // The first failing write shows that the directory has failed.
    Result<WriteResult> second = write(item.chunk, 2, filled(5000, 'b'));
    if (second) item.sequence = 2;
  }
  size_t failed = 0;
  for (const auto& result : world.wait(set->sync(items)))
    failed += !result;
  world.wait_idle();
  EXPECT_GT(failed, 5u);
  EXPECT_LT(failed, 40u);
  std::sort(bad.begin(), bad.end());
  bad.erase(std::unique(bad.begin(), bad.end()), bad.end());
  EXPECT_EQ(bad.size(), failed);
  EXPECT_EQ(set->space().stores, 2u);
  EXPECT_EQ(set->space().stores_failed, 1u);
  EXPECT_FALSE(set->failed());
  Result<ChunkPage> page = world.wait(set->list(ChunkId(), 100));
  ASSERT_TRUE(page);
  EXPECT_EQ(page->chunks.size(), 60u - failed);
  // The lost chunk can be copied to another directory, and new chunks go to the remaining ones.
  Buffer copy = filled(5000, 'c');
  ASSERT_TRUE(world.wait(set->begin_install(bad.front(), 1, 1, {})));
  ASSERT_TRUE(world.wait(set->fill(bad.front(), 1, 0, {copy}, block_checksums(copy.span()))));
  ASSERT_TRUE(world.wait(set->finish_install(bad.front(), 1, 5000, Installed::kSealed)));
  EXPECT_EQ(read(bad.front(), 5000), copy.view());
  for (uint64_t i = 100; i < 120; ++i)
    EXPECT_TRUE(write(ChunkId(i), 1, filled(100, 'n')));
}

TEST_F(StoreSetTest, ADirectoryThatCannotBeReadIsLeftOutAndAWrongOneRefusesAll) {
  set_log_level(LogLevel::kOff);
  ASSERT_TRUE(open());
  world.wait(set->close());
  set.reset();
  EXPECT_TRUE(open({ClusterId(9), ServerId(9), 0}).failed_with(ErrorCode::kWrongCluster));
  disk.fail("/d3");
  ASSERT_TRUE(open());
  EXPECT_EQ(set->space().stores, 2u);
  EXPECT_EQ(set->space().stores_failed, 1u);
}

// After one listing, the set knows which directory has which chunk, and which chunks do not exist.
TEST_F(StoreSetTest, NoDirectoryIsAskedForAChunkThatIsElsewhere) {
  ASSERT_TRUE(open());
  for (uint64_t i = 1; i <= 30; ++i) {
    ASSERT_TRUE(write(ChunkId(i), 1, filled(100'000, 'a')));
    ASSERT_TRUE(world.wait(set->seal(ChunkId(i), 1, 1)));
  }
  world.wait(set->close());
  set.reset();
  ASSERT_TRUE(open());
  ASSERT_TRUE(world.wait(set->list(ChunkId(), 100))->last);
  ChunkStore& second = *set->disks()[1];
  const uint64_t elsewhere = 30 - second.space().chunks;
  world.wait(second.close());  // now all its calls fail
  uint64_t found = 0;
  for (uint64_t i = 1; i <= 30; ++i)
    found += world.wait(set->status(ChunkId(i))).has_value();
  EXPECT_EQ(found, elsewhere);
  EXPECT_TRUE(world.wait(set->status(ChunkId(1000))).failed_with(ErrorCode::kNotFound));
}

TEST_F(StoreSetTest, SaysWhichDirectoryFailedAndWhy) {
  set_log_level(LogLevel::kOff);
  ASSERT_TRUE(open());
  EXPECT_TRUE(set->failures().empty());
  world.wait(set->close());
  set.reset();
  disk.fail("/d3");
  ASSERT_TRUE(open());
  ASSERT_EQ(set->failures().size(), 1u);
  EXPECT_TRUE(set->failures().front().starts_with("/d3: ")) << set->failures().front();
}

TEST_F(StoreSetTest, ADirectoryIsEmptiedIntoTheOthersWithAllThatWasWritten) {
  ASSERT_TRUE(open());
  for (uint64_t i = 1; i <= 60; ++i) {
    ASSERT_TRUE(write(ChunkId(i), 1, filled(50'000, static_cast<char>('a' + i % 26))));
    if (i % 2 == 0) {
      ASSERT_TRUE(world.wait(set->seal(ChunkId(i), 1, 1)));
    }
  }
  ChunkStore& second = *set->disks()[1];
  ASSERT_GT(second.space().chunks, 5u);
  EXPECT_TRUE(world.wait(set->drain_disk("/d4", true)).failed_with(ErrorCode::kNotFound));
  ASSERT_TRUE(world.wait(set->drain_disk("/d2", true)));
  world.run_for(30s);
  EXPECT_EQ(second.space().chunks, 0u);
  EXPECT_EQ(set->disk_reports()[1].state, "empty");
  EXPECT_EQ(set->space().chunks, 60u);
  for (uint64_t i = 1; i <= 60; ++i) {
    EXPECT_EQ(read(ChunkId(i), 50'000), std::string(50'000, static_cast<char>('a' + i % 26)));
    EXPECT_EQ(write(ChunkId(i), 2, filled(100, 'z')).has_value(), i % 2 == 1) << "open chunks must remain writable";
  }
  for (uint64_t i = 100; i < 130; ++i)
    EXPECT_TRUE(write(ChunkId(i), 1, filled(100, 'n')));
  EXPECT_EQ(second.space().chunks, 0u) << "a drained directory gets no new chunks";
  world.wait(set->close());
  set.reset();
  ASSERT_TRUE(open());
  EXPECT_EQ(set->disk_reports()[1].state, "empty") << "the state must survive a restart";
  ASSERT_TRUE(world.wait(set->drain_disk("/d2", false)));
  EXPECT_EQ(set->disk_reports()[1].state, "ok");
  ASSERT_TRUE(world.wait(set->drain_disk("/d1", true)));
  ASSERT_TRUE(world.wait(set->drain_disk("/d2", true)));
  EXPECT_TRUE(world.wait(set->drain_disk("/d3", true)).failed_with(ErrorCode::kInvalid)) << "it is the last one";
}

TEST_F(StoreSetTest, ACancelledDrainStaysCancelledAfterAPowerFailure) {
  ASSERT_TRUE(open());
  ASSERT_TRUE(world.wait(set->drain_disk("/d2", true)));
  ASSERT_TRUE(world.wait(set->drain_disk("/d2", false)));
  world.drop_everything();
  memory.crash();
  set.reset();
  ASSERT_TRUE(open());
  EXPECT_EQ(set->disk_reports()[1].state, "ok");
}

TEST_F(StoreSetTest, RebalancingFillsANewDiskThatIsSmallerThanTheOthers) {
  disk.report_space("/d1", {.total_bytes = 100 * kGiB, .free_bytes = 40 * kGiB});
  disk.report_space("/d2", {.total_bytes = 100 * kGiB, .free_bytes = 41 * kGiB});
  disk.report_space("/d3", {.total_bytes = 10 * kGiB, .free_bytes = 10 * kGiB});
  ASSERT_TRUE(open());
  ASSERT_TRUE(world.wait(create_empty(*set->disks()[0], ChunkId(1), 1)));
  ASSERT_TRUE(world.wait(set->disks()[0]->seal(ChunkId(1), 1, 1)));
  world.run_for(30s);
  EXPECT_EQ(set->disks()[2]->space().chunks, 1u);
}

TEST_F(StoreSetTest, IfAllDisksAreNearlyFullANewChunkGoesToTheEmptiest) {
  for (const char* folder : {"/d1", "/d3"})
    disk.report_space(folder, {.total_bytes = kGiB, .free_bytes = 30 * kMiB});
  disk.report_space("/d2", {.total_bytes = kGiB, .free_bytes = 60 * kMiB});
  ASSERT_TRUE(open());
  for (uint64_t id = 1; id <= 20; ++id) {
    ASSERT_TRUE(write(ChunkId(id), 1, filled(100, 'a')));
    EXPECT_TRUE(world.wait(set->disks()[1]->status(ChunkId(id)))) << id;
  }
}

TEST_F(StoreSetTest, ThePartsOfAChunkLieOnDifferentDisks) {
  ASSERT_TRUE(open(kTestIdentity, 2));
  for (uint64_t id = 1; id <= 20; ++id) {
    for (const uint8_t number : {uint8_t{1}, uint8_t{4}})
      ASSERT_TRUE(world.wait(set->begin_install(part_id(ChunkId(id), number), 2, 0, {})));
    const auto on_first = [&](uint8_t number) {
      return world.wait(set->disks()[0]->status(part_id(ChunkId(id), number))).has_value();
    };
    EXPECT_NE(on_first(1), on_first(4));
  }
}

TEST_F(StoreSetTest, RebalancingKeepsPartsApartAndDoesNotSwapThemForEver) {
  disk.report_space("/d1", {.total_bytes = 100 * kGiB, .free_bytes = 40 * kGiB});
  disk.report_space("/d2", {.total_bytes = 100 * kGiB, .free_bytes = 41 * kGiB});
  disk.report_space("/d3", {.total_bytes = 100 * kGiB, .free_bytes = 90 * kGiB});
  ASSERT_TRUE(open());
  for (const uint8_t number : {uint8_t{0}, uint8_t{2}}) {
    ASSERT_TRUE(world.wait(create_empty(*set->disks()[number], part_id(ChunkId(1), number), 1)));
    ASSERT_TRUE(world.wait(set->disks()[number]->seal(part_id(ChunkId(1), number), 1, 1)));
  }
  world.run_for(30s);
  EXPECT_EQ(set->disks()[0]->space().chunks, 1U);
  ASSERT_TRUE(world.wait(set->drain_disk("/d1", true)));
  world.run_for(30s);
  EXPECT_EQ(set->disks()[1]->space().chunks, 1U);
}

TEST_F(StoreSetTest, ALeftoverOfAMoveDoesNotReplaceTheChunk) {
  ASSERT_TRUE(open());
  const ChunkId chunk(1);
  ASSERT_TRUE(world.wait(create_empty(*set->disks()[0], chunk, 1)));
  for (size_t i : {size_t{1}, size_t{2}})
    ASSERT_TRUE(world.wait(create_empty(*set->disks()[i], chunk, 2)));
  ASSERT_TRUE(world.wait(set->drain_disk("/d1", true)));
  world.run_for(30s);
  EXPECT_EQ(set->disks()[0]->space().chunks, 0u);
  EXPECT_EQ(world.wait(set->status(chunk)).value().version, 2u);
}

TEST_F(StoreSetTest, ADrainKeepsALeftoverIfTheServedCopyIsDamaged) {
  ASSERT_TRUE(open());
  for (const uint64_t version : {1U, 2U}) {
    ChunkWrite copy{.chunk = ChunkId(1), .version = version, .sequence = 1};
    const Buffer data = filled(200'000, 'a');
    copy.length = static_cast<uint32_t>(data.size());
    copy.checksums = piece_checksums(0, data.span());
    copy.data = data;
    ASSERT_TRUE(world.wait(set->disks()[version - 1]->write(std::move(copy), kNever)));
    ASSERT_TRUE(world.wait(set->disks()[version - 1]->seal(ChunkId(1), version, 1)));
  }
  ASSERT_TRUE(memory.flip_byte("/d2/log/" + std::ranges::min(memory.list("/d2/log").value()), 5000));
  ASSERT_TRUE(world.wait(set->drain_disk("/d1", true)));
  world.run_for(30s);
  EXPECT_EQ(set->disks()[0]->space().chunks, 1U);
}

TEST_F(StoreSetTest, OnlyTheNewestCopyStaysAfterAListing) {
  ASSERT_TRUE(open());
  for (size_t i = 0; i < 3; ++i)
    ASSERT_TRUE(world.wait(create_empty(*set->disks()[i], ChunkId(1), i == 0 ? 1 : 2)));
  ASSERT_TRUE(world.wait(set->list({}, 10)));
  world.run_for(30s);
  EXPECT_EQ(set->space().chunks, 1u);
  EXPECT_EQ(world.wait(set->status(ChunkId(1))).value().version, 2u);
}

TEST_F(StoreSetTest, ACloneLiesBesideItsSource) {
  ASSERT_TRUE(open());
  for (uint64_t i = 1; i <= 10; ++i) {
    ASSERT_TRUE(write(ChunkId(i), 1, filled(100'000, 'a')));
    ASSERT_TRUE(world.wait(set->seal(ChunkId(i), 1, 1)));
    ASSERT_TRUE(world.wait(set->clone(ChunkId(i), 1, ChunkId(100 + i), 1, {})));
    EXPECT_EQ(read(ChunkId(100 + i), 100'000), std::string(100'000, 'a'));
    ASSERT_TRUE(world.wait(set->remove(ChunkId(i), 1)));
    EXPECT_EQ(read(ChunkId(100 + i), 100'000), std::string(100'000, 'a'));
  }
}

Task<Result<void>> wait_for(Future<void> end) {
  Result<void> ended = co_await std::move(end);
  co_return ended;
}

TEST(DataDisks, ARequestThatHangsFailsWhenItsDirectoryGoesOutOfUse) {
  MemoryDisk memory;
  OneFolderFails disk{memory};
  LocalWorld world{disk, 5};
  DataDisks disks(world, [](uint32_t, bool) {});
  ASSERT_TRUE(world.wait(disks.open({{.folder = "/d1", .open_kv = open_memory_store}}, kTestIdentity, {})));
  Promise<void> end(world);
  std::optional<Result<void>> answer;
  TaskGroup callers(world, world);
  callers.spawn(LocalWorld::keep(disks.ask(0, wait_for(end.future())), &answer));
  world.run_for(1s);
  EXPECT_FALSE(answer);
  disk.fail("/d1");
  (void)world.wait(disks.ask(0, create_empty(disks.store(0), ChunkId(1), 1)));
  (void)world.wait(disks.ask(0, disks.store(0).seal(ChunkId(1), 1, 1)));
  world.run_for(1s);
  EXPECT_TRUE(answer && answer->failed_with(ErrorCode::kIo));
  end.set({});
  world.wait(disks.close());
}

TEST(DataDisks, ANewChunkGoesToADirectoryWithSpaceThatIsNotDrained) {
  MemoryDisk memory;
  LocalWorld world{memory, 5};
  DataDisks disks(world, [](uint32_t, bool) {});
  std::vector<StoreOptions> options;
  for (uint64_t reserve_bytes : {uint64_t{1} << 50, uint64_t{0}, uint64_t{0}}) {
    options.push_back({.folder = "/d" + std::to_string(options.size()),
                       .open_kv = open_memory_store,
                       .segment_size_bytes = kMiB,
                       .reserve_bytes = reserve_bytes});
  }
  ASSERT_TRUE(world.wait(disks.open(std::move(options), kTestIdentity, {})));
  ASSERT_TRUE(world.wait(disks.drain("/d2", true)));
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(disks.choose(), 1u);
  world.wait(disks.close());
}

}  // namespace
}  // namespace cairn
