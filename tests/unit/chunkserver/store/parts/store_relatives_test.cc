// Chunks that share blocks: finding them, copying them without losing the sharing, and scrubbing them.
#include "chunkserver/store/disks/scrubber.h"
#include "chunkserver/store/disks/store_set.h"
#include "chunkserver/store/family_copy.h"
#include "chunkserver/store/verified_blocks.h"
#include "common/base/log.h"
#include "tests/unit/chunkserver/store/leak_check.h"

namespace cairn {
namespace {

using Ranges = std::vector<ChunkMapReply::Range>;

constexpr uint32_t kBlock = kBlockSizeBytes;
constexpr uint32_t kTailBytes = 100;  // stored inline, so each chunk has its own
constexpr uint32_t kBytes = 600 * kKiB + kTailBytes;
constexpr uint32_t kChangeBytes = 20 * kBlock;
constexpr StoreParam kInLog{DiskKind::kMemory, open_memory_store, 16 * kKiB, ""};

Buffer some_bytes(uint64_t seed, size_t size) {
  return random_bytes(*make_seeded_random(seed), size);
}

void make_first(StoreUnderTest& t, uint64_t id, uint64_t seed = 1) {
  ASSERT_TRUE(t.write(ChunkId(id), 2, 1, 0, some_bytes(seed, kBytes)));
  ASSERT_TRUE(t.seal(ChunkId(id), 2, 1));
}

// Clones chunk `id` - 1, and overwrites the part number `id` of the clone.
void make_next(StoreUnderTest& t, uint64_t id, uint32_t bytes = kChangeBytes) {
  Result<ReplicaStatus> made = t.world->wait(t.store->clone(ChunkId(id - 1), 2, ChunkId(id), 1, {}));
  ASSERT_TRUE(made);
  ASSERT_TRUE(t.raise(ChunkId(id), 1, 2));
  ASSERT_TRUE(t.write(ChunkId(id), 2, made->sequence + 1, static_cast<uint32_t>(id) * bytes, some_bytes(id, bytes)));
  ASSERT_TRUE(t.seal(ChunkId(id), 2, made->sequence + 1));
}

class Relatives : public testing::Test {
 protected:
  void SetUp() override {
    source.open();
    target.open();
    make_first(source, 1);
    for (uint64_t id = 2; id <= 5; ++id)
      make_next(source, id);
  }
  std::vector<ChunkId> relatives(uint64_t id) {
    return source.world->wait(source.store->relatives(ChunkId(id), 2)).value();
  }
  std::vector<SharedBlocks> offered(uint64_t id) {
    std::vector<ChunkId> present = target.world->wait(present_relatives(*target.store, relatives(id)));
    return source.world->wait(source.store->shared_blocks(ChunkId(id), 2, present)).value();
  }
  void begin(uint64_t id) {
    ASSERT_TRUE(
        target.world->wait(target.store->begin_install(ChunkId(id), 2, source.status(ChunkId(id))->sequence, {})));
  }
  // Shares, fills and finishes. Returns the number of bytes that it has filled.
  uint32_t complete(uint64_t id, const std::function<void()>& before_finish = nullptr) {
    const ChunkId chunk(id);
    Ranges data = source.world->wait(source.store->map(chunk, 2))->data;
    uint32_t filled = 0;
    for (const auto& range : target.world->wait(share_blocks(*target.store, chunk, 2, offered(id), data))) {
      ReadResult got = source.world->wait(source.store->read(chunk, 2, range.offset, range.length)).value();
      EXPECT_TRUE(target.world->wait(target.store->fill(chunk, 2, got.offset, got.data, got.checksums)));
      filled += got.length;
    }
    if (before_finish) before_finish();
    EXPECT_TRUE(target.world->wait(target.store->finish_install(chunk, 2, kBytes, Installed::kSealed)));
    return filled;
  }
  uint32_t copy(uint64_t id) {
    begin(id);
    const uint32_t filled = complete(id);
    expect_equal(id);
    return filled;
  }
  void expect_equal(uint64_t id) {
    EXPECT_TRUE(target.read(ChunkId(id), 2, 0, kBytes).value() == source.read(ChunkId(id), 2, 0, kBytes).value()) << id;
    EXPECT_EQ(target.status(ChunkId(id))->allocated_bytes, source.status(ChunkId(id))->allocated_bytes);
  }
  static void damage_first_block(StoreUnderTest& t) {
    set_log_level(LogLevel::kOff);
    std::vector<std::string> names = t.disk().list(t.options.folder + "/log").value();
    ASSERT_TRUE(t.memory().flip_byte(t.options.folder + "/log/" + std::ranges::min(names), 100));
  }

  StoreUnderTest source{kInLog};
  StoreUnderTest target{kInLog};
};

TEST_F(Relatives, TheNearestComeFirstAndStrangersAreLeftOut) {
  make_first(source, 6);  // the same bytes in the same segment
  ASSERT_TRUE(source.world->wait(source.store->clone(ChunkId(6), 2, ChunkId(7), 2, {})));
  make_first(source, 8);
  source.reopen();
  EXPECT_EQ(relatives(3), (std::vector{ChunkId(2), ChunkId(4), ChunkId(1), ChunkId(5)}));
  EXPECT_EQ(relatives(6), std::vector{ChunkId(7)});
  EXPECT_TRUE(relatives(8).empty());
}

TEST_F(Relatives, EachBlockIsFilledOnceInAnyOrder) {
  EXPECT_EQ(copy(5), kBytes);
  const uint32_t filled = copy(1) + copy(4) + copy(2) + copy(3);
  EXPECT_EQ(filled, 4 * (kChangeBytes + kTailBytes));
  ASSERT_TRUE(target.remove(ChunkId(5), 2));
  target.world->run_for(30s);
  target.power_cut();
  target.open();
  for (uint64_t id = 1; id <= 4; ++id)
    expect_equal(id);
  target.close();
  expect_records_agree(target);
}

TEST_F(Relatives, AFamilyWithoutItsOldestMembersStillShares) {
  for (uint64_t id : {1u, 2u, 4u})
    ASSERT_TRUE(source.remove(ChunkId(id), 2));
  copy(3);
  EXPECT_EQ(copy(5), 2 * kChangeBytes + kTailBytes);
}

TEST_F(Relatives, ARelativeThatDiffersFromTheSourcesIsNotUsed) {
  make_first(target, 1, /*seed=*/99);  // the same version and sequence number
  EXPECT_EQ(copy(2), kBytes);
  begin(3);
  const SharedBlocks right = offered(3).front();
  const auto share = [&](SharedBlocks blocks) {
    return target.world->wait(target.store->share(ChunkId(3), 2, blocks));
  };
  SharedBlocks wrong = right;
  ++wrong.version;
  EXPECT_TRUE(share(wrong).failed_with(ErrorCode::kConflict));
  wrong = right;
  ++wrong.sequence;
  EXPECT_TRUE(share(wrong).failed_with(ErrorCode::kConflict));
  for (const Ranges& ranges :
       {Ranges{{1, kBlock}}, Ranges{{kBlock, UINT32_MAX / kBlock * kBlock}}, Ranges{{kBlock, kBlock}, {0, kBlock}}}) {
    wrong.ranges = ranges;
    EXPECT_TRUE(share(wrong).failed_with(ErrorCode::kInvalid));
  }
  EXPECT_FALSE(share(right)->empty());
  EXPECT_TRUE(share(right)->empty()) << "a block gets only one reference from each chunk";
}

TEST_F(Relatives, NewWritesWinOverSharedBlocksWhicheverComesFirst) {
  copy(1);
  begin(2);
  ASSERT_TRUE(target.write(ChunkId(2), 2, 3, 100, Buffer::copy_of("before")));
  ASSERT_TRUE(target.zero(ChunkId(2), 2, 4, kBlock, kBlock));
  complete(2, [&] {
    EXPECT_TRUE(target.write(ChunkId(2), 2, 5, 3 * kBlock + 1, Buffer::copy_of("after")));
    EXPECT_TRUE(target.zero(ChunkId(2), 2, 6, 5 * kBlock, kBlock));
  });
  std::string expected = source.read(ChunkId(2), 2, 0, kBytes).value();
  expected.replace(100, 6, "before").replace(3 * kBlock + 1, 5, "after");
  expected.replace(kBlock, kBlock, kBlock, '\0').replace(5 * kBlock, kBlock, kBlock, '\0');
  EXPECT_TRUE(target.read(ChunkId(2), 2, 0, kBytes).value() == expected);
  expect_equal(1);
  target.close();
  expect_records_agree(target);
}

TEST_F(Relatives, AnUnfinishedCopyGivesItsReferencesBack) {
  copy(1);
  begin(2);
  ASSERT_TRUE(target.world->wait(target.store->share(ChunkId(2), 2, offered(2).front())));
  target.power_cut();
  target.open();
  expect_equal(1);
  ASSERT_TRUE(target.remove(ChunkId(1), 2));
  target.world->run_for(30s);
  target.reopen();
  EXPECT_TRUE(target.disk().list(target.options.folder + "/log")->empty());
}

TEST_F(Relatives, ARepairedReplicaDoesNotGetTheDamagedBlockAgain) {
  copy(1);
  copy(2);
  damage_first_block(target);
  EXPECT_LT(copy(2), kBytes);
  ASSERT_FALSE(target.bad.empty());
  EXPECT_EQ(target.bad.front().first, ChunkId(1));
  EXPECT_EQ(copy(1), kChangeBytes + kTailBytes);
}

TEST_F(Relatives, SmallWritesAreNotCopiedIntoEveryClone) {
  make_first(target, 1);
  for (uint64_t id = 2; id <= 40; ++id)
    make_next(target, id, 2 * kBlock);
  target.reopen();
  std::string expected(some_bytes(1, kBytes).view());
  for (uint64_t id = 2; id <= 40; ++id) {
    expected.replace(id * 2 * kBlock, 2 * kBlock, some_bytes(id, 2 * kBlock).view());
    EXPECT_TRUE(target.read(ChunkId(id), 2, 0, kBytes).value() == expected) << id;
  }
  target.close();
  expect_records_agree(target);
  const auto is_inline = [](const auto& record) { return record.first[0] == store_keys::kInlineLetter; };
  EXPECT_LE(std::ranges::count_if(records_of(target), is_inline), 40 * 4);
}

TEST_F(Relatives, TheScrubberReadsSharedBlocksOncePerRound) {
  Scrubber scrubber(*source.world, *source.store, source.options.folder, {.bytes_per_second = kMiB, .pause = 10s});
  scrubber.start();
  source.world->run_for(2s);
  EXPECT_EQ(scrubber.progress().rounds, 1u);
  EXPECT_EQ(scrubber.progress().bytes, kBytes + 4 * (kChangeBytes + kTailBytes));
  damage_first_block(source);
  source.world->run_for(12s);
  EXPECT_EQ(scrubber.progress().bad, 5u) << "each chunk with the damaged block must be repaired";
  source.world->wait(scrubber.stop());
}

TEST(VerifiedBlocksTest, RangesMergeWithinASegment) {
  VerifiedBlocks verified;
  for (LogRange range : {LogRange{{1, 10}, 5}, {{1, 20}, 5}, {{2, 0}, 1}, {{1, 12}, 8}, {{1, 11}, 1}})
    verified.add(range);
  for (uint32_t block = 0; block < 30; ++block) {
    EXPECT_EQ(verified.skip({1, block}), block >= 10 && block < 25) << block;
    EXPECT_EQ(verified.skip({2, block}), block == 0) << block;
  }
  EXPECT_EQ(verified.take_skipped_bytes(), 16 * kBlock);
}

TEST(RelativesOnSeveralDisks, ADrainedDirectorysFamilyKeepsItsSharing) {
  StoreUnderTest t(kInLog);
  std::vector<StoreOptions> options(3, t.options);
  for (size_t i = 0; i < options.size(); ++i)
    options[i].folder = "/d" + std::to_string(i);
  t.store = t.world->wait(StoreSet::open_set(*t.world, options, kTestIdentity)).value();
  make_first(t, 1);
  for (uint64_t id = 2; id <= 6; ++id)
    make_next(t, id);
  const std::string last = t.read(ChunkId(6), 2, 0, kBytes).value();
  const auto home = [&] { return std::ranges::max(t.store->disk_reports(), {}, &DiskReport::chunks); };
  const std::string drained = home().folder;
  ASSERT_TRUE(t.world->wait(t.store->drain_disk(drained, true)));
  t.world->run_for(60s);
  EXPECT_NE(home().folder, drained);
  EXPECT_EQ(home().chunks, 6u);
  EXPECT_EQ(t.world->wait(t.store->relatives(ChunkId(6), 2))->size(), 5u);
  EXPECT_TRUE(t.read(ChunkId(6), 2, 0, kBytes).value() == last);
  for (uint64_t id = 10; id < 20; ++id) {
    ASSERT_TRUE(t.world->wait(t.store->begin_install(ChunkId(id), 1, 1, {}, ChunkId(6))));
    ASSERT_TRUE(t.world->wait(t.store->finish_install(ChunkId(id), 1, 0, Installed::kSealed)));
  }
  EXPECT_EQ(home().chunks, 16u) << "a copy goes to the directory of its relative";
  t.close();
}

}  // namespace
}  // namespace cairn
