// Chunks move between the directories of a StoreSet, beside writes, crashes, and disks that hang or fail.
#include "tests/unit/chunkserver/store/disks/store_set_fixture.h"

namespace cairn {
namespace {

class StoreSetMoveTest : public StoreSetTest {
 protected:
  static std::string folder(size_t number) { return "/d" + std::to_string(number + 1); }
  void drain(size_t number, bool draining) { ASSERT_TRUE(world.wait(set->drain_disk(folder(number), draining))); }
  void write_synced(ChunkId chunk, uint64_t sequence, char byte) {
    ASSERT_TRUE(write(chunk, sequence, filled(5000, byte)));
    ASSERT_TRUE(world.wait(set->sync({{.chunk = chunk, .version = 1, .sequence = sequence}})).front());
  }
  // Leaves `from` as the only directory that accepts chunks. `from` and `to` are 0 and 1, in any order.
  void write_only_to(size_t from, size_t to) {
    drain(from, false);
    drain(to, true);
    drain(2, true);
  }
  void begin_move(size_t from, size_t to) {
    drain(to, false);
    drain(from, true);
  }
  void run_steps(uint64_t steps) {
    for (uint64_t i = 0; i < steps; ++i)
      world.step(false);
  }
  // Writes after `steps` steps of a move, and crashes `more` steps later. Returns whether the move had finished before.
  bool write_and_crash(size_t from, uint64_t steps, uint64_t more) {
    const ChunkId chunk(++last_chunk);
    write_only_to(from, 1 - from);
    write_synced(chunk, 1, 'a');
    begin_move(from, 1 - from);
    run_steps(steps);
    const bool moved = set->disks()[from]->space().chunks == 0;
    write_synced(chunk, 2, 'b');
    run_steps(more);
    world.drop_everything();
    set.reset();
    EXPECT_TRUE(open());
    EXPECT_EQ(read(chunk, 4), "bbbb") << "from " << from << " after " << steps << " and " << more << " steps";
    EXPECT_TRUE(world.wait(set->remove(chunk, 1)));
    return moved;
  }
  uint64_t last_chunk = 0;
};

TEST_F(StoreSetMoveTest, AWriteAtAnyStepSurvivesACrash) {
  ASSERT_TRUE(open());
  for (size_t from = 0; from < 2; ++from) {
    for (uint64_t more = 0; more < 12; more += 2) {
      uint64_t steps = 0;
      while (!write_and_crash(from, steps, more) && !HasFailure())
        ASSERT_LT(++steps, 1000u);
      ASSERT_GT(steps, 10u);
    }
  }
}

TEST_F(StoreSetMoveTest, AChunkThatIsWrittenAllTheTimeLeavesADrainedDisk) {
  ASSERT_TRUE(open());
  write_only_to(0, 1);
  write_synced(ChunkId(1), 1, 'a');
  begin_move(0, 1);
  for (uint64_t sequence = 2; sequence <= 100; ++sequence)
    write_synced(ChunkId(1), sequence, sequence < 100 ? 'b' : 'c');
  EXPECT_EQ(set->disks()[0]->space().chunks, 0U);
  EXPECT_EQ(read(ChunkId(1), 4), "cccc");
}

// Holds the jobs of a move from /d1 to /d2 after `steps` steps, until both are given up. Returns false if the move had
// finished before. Otherwise /d3 must still be drained to /d4.
bool drains_after_a_hang(uint64_t steps) {
  MemoryDisk disk;
  LocalWorld world{disk, 5};
  std::vector<StoreOptions> options;
  for (const char* folder : {"/d1", "/d2", "/d3", "/d4"})
    options.push_back({.folder = folder, .open_kv = open_memory_store, .segment_size_bytes = kMiB, .reserve_bytes = 0});
  options[0].watched = options[1].watched = true;
  const std::unique_ptr<ChunkStore> set = world.wait(StoreSet::open_set(world, options, kTestIdentity)).value();
  auto add_chunk = [&](size_t number, ChunkId chunk) {
    EXPECT_TRUE(world.wait(create_empty(*set->disks()[number], chunk, 1)));
    EXPECT_TRUE(world.wait(set->disks()[number]->seal(chunk, 1, 1)));
  };
  add_chunk(0, ChunkId(1));
  for (const char* folder : {"/d4", "/d3", "/d1"})
    EXPECT_TRUE(world.wait(set->drain_disk(folder, true)));
  for (uint64_t i = 0; i < steps; ++i)
    world.step(false);
  const bool hangs = world.hold_all_jobs();
  world.hold_pool("disk-watch");
  add_chunk(2, ChunkId(2));
  EXPECT_TRUE(world.wait(set->drain_disk("/d4", false)));
  EXPECT_TRUE(world.wait(set->drain_disk("/d2", true)));
  world.run_for(60s);
  EXPECT_TRUE(!hangs || world.wait(set->disks()[3]->status(ChunkId(2)))) << "after " << steps << " steps";
  world.drop_everything();
  return hangs;
}

TEST(StoreSetMove, ADiskThatHangsAtAnyStepDoesNotStopOtherMoves) {
  uint64_t steps = 0;
  while (drains_after_a_hang(steps) && !HasFailure())
    ASSERT_LT(++steps, 1000u);
  EXPECT_GT(steps, 5u);
}

// Lets the target of a move fail after `steps` steps. Returns whether the original has stayed.
bool stays_after_failure(uint64_t steps) {
  MemoryDisk disk;
  LocalWorld world{disk, 5};
  std::vector<StoreOptions> options;
  for (const char* folder : {"/d1", "/d2"})
    options.push_back({.folder = folder, .open_kv = open_memory_store, .segment_size_bytes = kMiB, .reserve_bytes = 0});
  const std::unique_ptr<ChunkStore> set = world.wait(StoreSet::open_set(world, options, kTestIdentity)).value();
  EXPECT_TRUE(world.wait(create_empty(*set->disks()[0], ChunkId(1), 1)));
  EXPECT_TRUE(world.wait(set->disks()[0]->seal(ChunkId(1), 1, 1)));
  EXPECT_TRUE(world.wait(set->drain_disk("/d1", true)));
  for (uint64_t i = 0; i < steps; ++i)
    world.step(false);
  set->disks()[1]->fail(Error(ErrorCode::kIo, "the disk was pulled out"));
  const size_t listed = world.wait(set->list({}, 10)).value().chunks.size();
  world.run_for(1s);
  const uint64_t kept = set->disks()[0]->space().chunks;
  EXPECT_EQ(listed, kept) << "after " << steps << " steps";
  world.drop_everything();
  return kept > 0;
}

// The masters ask for this listing to learn what the disk has taken along.
TEST(StoreSetMove, AListingAfterTheTargetsFailureShowsOnlyWhatStays) {
  uint64_t steps = 0;
  while (stays_after_failure(steps))
    ASSERT_LT(++steps, 1000u);
  EXPECT_GT(steps, 5u);
}

// The first of two relatives waits for its switch while the second is copied.
TEST_F(StoreSetMoveTest, TheOriginalStaysIfTheTargetFails) {
  ASSERT_TRUE(open());
  write_only_to(0, 1);
  ASSERT_TRUE(write(ChunkId(1), 1, filled(kMiB, 'a')));
  ASSERT_TRUE(world.wait(set->seal(ChunkId(1), 1, 1)));
  ASSERT_TRUE(world.wait(set->clone(ChunkId(1), 1, ChunkId(2), 1, {})));
  begin_move(0, 1);
  for (bool copied = false; !copied;) {
    ASSERT_TRUE(world.step(false));
    Result<ReplicaStatus> copy = world.wait(set->disks()[1]->status(ChunkId(1)));
    copied = copy && copy->complete;
  }
  disk.fail("/d2");
  world.run_for(30s);
  EXPECT_EQ(read(ChunkId(1), 4), "aaaa");
  EXPECT_EQ(read(ChunkId(2), 4), "aaaa");
}

}  // namespace
}  // namespace cairn
