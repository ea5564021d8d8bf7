// Data directories and the physical disks below them: space counts once, and the parts of a chunk stay apart.
#include <gmock/gmock.h>

#include "chunkserver/store/disks/disk_identity.h"
#include "chunkserver/store/disks/part_watch.h"
#include "chunkserver/store/disks/store_set.h"
#include "chunkserver/store/identity.h"
#include "chunkserver/store/space_account.h"
#include "common/base/part_id.h"
#include "common/sim/mounted_disks.h"
#include "tests/unit/chunkserver/store/store_fixture.h"

namespace cairn {
namespace {

TEST(DiskIdentity, DirectoriesThatAreConnectedThroughADiskHaveOneDevice) {
  const std::vector<DisksBelow> below = {{"fs1", {"sda"}},        {"fs1", {"sda"}}, {"fs2", {"sdc"}},
                                         {"fs3", {"sda", "sdc"}}, {"fs4", {"sdd"}}, {}};
  const std::vector<DiskIdentity> found = identify_disks(below, "boot");
  EXPECT_EQ(found[0].device, found[2].device) << "the volume fs3 spans both disks";
  EXPECT_NE(found[0].device, found[4].device);
  EXPECT_EQ(found[0].members.size(), 2U);
  EXPECT_NE(found[0].filesystem, found[2].filesystem);
  EXPECT_EQ(found[1].directories, 2U);
  EXPECT_EQ(found[2].directories, 1U);
  EXPECT_TRUE(found[5].device == 0 && found[5].filesystem == 0 && found[5].directories == 1);
  EXPECT_EQ(identify_disks({below[4]}, "boot")[0].device, found[4].device) << "another server of the machine";
  EXPECT_NE(identify_disks({below[4]}, "other")[0].device, found[4].device) << "another machine";
}

// "/a1/x" is a directory on filesystem 1 of disk a. The disks of u and v are unknown.
class PhysicalDisksTest : public testing::Test {
 protected:
  static constexpr uint64_t kFilesystemBytes = kGiB;
  static constexpr uint32_t kPartBytes = 20'000;

  PhysicalDisksTest() {
    for (const char* filesystem : {"/a1", "/a2", "/b1", "/c1", "/u1", "/v1"})
      disks.mount(filesystem, kFilesystemBytes);
  }
  ~PhysicalDisksTest() override { kill(); }

  MemoryDisk& disk(const std::string& path) { return disks.at(disks.number_of(path)); }
  void kill() {
    for (size_t i = 0; i < disks.size(); ++i)
      disks.at(i).set_frozen(true);
    world.drop_everything();
    store.reset();
    world.drop_everything();
    for (size_t i = 0; i < disks.size(); ++i) {
      disks.at(i).set_frozen(false);
      disks.at(i).crash();
    }
  }
  // Starts after a power failure.
  void start(const std::vector<std::string>& folders) {
    kill();
    std::vector<DisksBelow> below;
    for (const std::string& folder : folders) {
      below.push_back({.filesystem = folder.substr(0, 3)});
      if (folder[1] < 'u') below.back().devices.push_back(folder.substr(0, 2));
    }
    std::vector<StoreOptions> options;
    for (const DiskIdentity& identity : identify_disks(below, "boot")) {
      options.push_back({.folder = folders[options.size()],
                         .open_kv = open_memory_store,
                         .segment_size_bytes = kMiB,
                         .reserve_bytes = kMiB,
                         .disk = identity});
    }
    store = world
                .wait(folders.size() == 1 ? ChunkStore::open(world, options[0], kTestIdentity)
                                          : StoreSet::open_set(world, options, kTestIdentity))
                .value();
    store->watch_parts([this] { ++alarms; });
  }
  void add_part(uint64_t chunk, uint8_t number) {
    const ChunkId id = part_id(ChunkId(chunk), number);
    const Buffer data = filled(kPartBytes, static_cast<char>('a' + number));
    ASSERT_TRUE(world.wait(store->begin_install(id, 1, 0, {})));
    ASSERT_TRUE(world.wait(store->fill(id, 1, 0, {data}, piece_checksums(0, data.span()))));
    ASSERT_TRUE(world.wait(store->finish_install(id, 1, kPartBytes, Installed::kSealed)));
  }
  void add_pairs(uint64_t chunks) {
    for (uint64_t chunk = 1; chunk <= chunks; ++chunk) {
      add_part(chunk, 1);
      add_part(chunk, 4);
    }
  }
  std::string read_part(uint64_t chunk, uint8_t number) {
    const Result<ReadResult> got = world.wait(store->read(part_id(ChunkId(chunk), number), 1, 0, kPartBytes));
    return got ? StoreUnderTest::checked(*got, kPartBytes - 2, 2).value() : got.error().message();
  }
  uint64_t chunks_in(size_t directory) { return store->disks()[directory]->space().chunks; }
  bool apart() { return store->space().parts_apart; }
  // Also lets the stores notice it.
  void set_capacity(const std::string& filesystem, uint64_t bytes) {
    disk(filesystem).set_capacity(bytes);
    world.run_for(2s);
    (void)store->space();
    world.run_for(2s);
  }

  MountedDisks disks{kGiB};
  LocalWorld world{disks, 5};
  std::unique_ptr<ChunkStore> store;
  int alarms = 0;
};

TEST_F(PhysicalDisksTest, ADiskFromAnotherServerKeepsChunksThatThisOneHasToo) {
  start({"/a1/x", "/b1/x"});
  for (ChunkStore* one : store->disks()) {
    ASSERT_TRUE(world.wait(create_empty(*one, kA, 1)));
    ASSERT_TRUE(world.wait(one->seal(kA, 1, 1)));
  }
  StoreIdentity moved = store->disks()[1]->identity();
  moved.server = ServerId(0x52);
  ASSERT_TRUE(write_identity(disks, "/b1/x", moved));
  start({"/a1/x", "/b1/x"});
  ASSERT_TRUE(world.wait(store->list({}, 10)));
  world.run_for(30s);
  EXPECT_EQ(store->space().chunks, 2U);
}

TEST_F(PhysicalDisksTest, AFilesystemCountsOnceAndAPartitionCountsInFull) {
  start({"/a1/x", "/a1/y", "/a2/x", "/b1/x"});
  EXPECT_EQ(store->space().total_bytes, 3 * kFilesystemBytes);
  EXPECT_NEAR(static_cast<double>(store->space().free_bytes), 3.0 * (kFilesystemBytes - kMiB), 1.0 * kMiB);
  const std::vector<DiskReport> reports = store->disk_reports();
  EXPECT_EQ(reports[0].device, reports[2].device);
  EXPECT_EQ(reports[0].reason, "on the same disk as /a1/y and others");
  EXPECT_EQ(reports[3].reason, "");
  ASSERT_TRUE(world.wait(store->drain_disk("/a1/y", true)));
  EXPECT_GT(store->space().free_bytes, 2.9 * kFilesystemBytes) << "/a1/x can use all of its filesystem";
}

TEST(SpaceAccount, DirectoriesOnOneFilesystemDoNotPromiseTheSameSpace) {
  SpaceAccount one(100, 2), other(100, 2);
  for (SpaceAccount* account : {&one, &other}) {
    account->end_sample({1000, 500});
    EXPECT_FALSE(account->try_charge(201));
    EXPECT_TRUE(account->try_charge(200));
  }
  one.begin_sample(0, 0);
  one.end_sample({1000, 100});
  EXPECT_EQ(one.free_bytes(), 0U);
  EXPECT_TRUE(one.try_charge(50, SpaceFor::kRecovery)) << "the reserve is not divided";
}

TEST_F(PhysicalDisksTest, NewPartsAvoidAllDirectoriesOnTheDiskOfASibling) {
  start({"/a1/x", "/a1/y", "/a2/x", "/b1/x"});
  world.run_for(1s);
  add_pairs(12);
  EXPECT_EQ(chunks_in(3), 12U);
  EXPECT_TRUE(apart());
  EXPECT_EQ(alarms, 0);
}

TEST_F(PhysicalDisksTest, ASingleDirectoryReportsASecondPartBeforeItIsStored) {
  start({"/a1/x"});
  EXPECT_FALSE(apart()) << "not known yet";
  add_part(1, 1);
  add_part(2, 1);
  world.run_for(1s);
  EXPECT_TRUE(apart());
  ASSERT_TRUE(world.wait(store->begin_install(part_id(ChunkId(1), 4), 1, 0, {})));
  EXPECT_EQ(alarms, 1);
  world.run_for(60s);
  EXPECT_FALSE(apart());
  ASSERT_TRUE(world.wait(store->remove(part_id(ChunkId(1), 1), 1)));
  world.run_for(60s);
  EXPECT_TRUE(apart());
}

TEST_F(PhysicalDisksTest, PartsMoveApartWhenADiskIsAddedButNotToAnotherPartition) {
  start({"/a1/x"});
  add_pairs(10);
  start({"/a1/x", "/a2/x"});
  world.run_for(60s);
  EXPECT_FALSE(apart());
  EXPECT_EQ(chunks_in(1), 0U);
  start({"/a1/x", "/a2/x", "/b1/x"});
  EXPECT_FALSE(apart());
  world.run_for(1s);
  EXPECT_TRUE(apart());
  EXPECT_EQ(chunks_in(0), 10U);
  EXPECT_EQ(chunks_in(2), 10U);
  for (uint64_t chunk = 1; chunk <= 10; ++chunk)
    EXPECT_EQ(read_part(chunk, 1) + read_part(chunk, 4), "bbee");
}

TEST_F(PhysicalDisksTest, PartsMoveApartWhenAFullDiskHasSpaceAgain) {
  disk("/b1").set_capacity(kMiB);
  start({"/a1/x", "/b1/x"});
  world.run_for(1s);
  add_pairs(3);
  EXPECT_EQ(alarms, 1);
  world.run_for(60s);
  EXPECT_FALSE(apart());
  set_capacity("/b1", kFilesystemBytes);
  world.run_for(60s);
  EXPECT_TRUE(apart());
  EXPECT_EQ(chunks_in(1), 3U);
}

Task<bool> count_and_return_true(int* calls) {
  ++*calls;
  co_return true;
}

Task<void> fail_to_separate() {
  co_return;
}

TEST_F(PhysicalDisksTest, PartsThatCannotBeSeparatedAreListedEverMoreRarely) {
  start({"/a1/x"});
  add_pairs(1);
  int listings = 0;
  const auto shared = [&listings](ChunkId) { return count_and_return_true(&listings); };
  PartWatch watch(world, *store, {.may_be_shared = shared, .separate = [](ChunkId) { return fail_to_separate(); }});
  watch.start([] {});
  world.run_for(600s);
  EXPECT_LE(listings, 2 * 6) << "a listing asks twice";
  listings = 0;
  watch.try_again();
  world.run_for(1s);
  EXPECT_EQ(listings, 2);
  world.wait(watch.stop());
}

Task<void> hang_for_30_seconds(TaskGroup* tasks) {
  (void)co_await tasks->sleep_for(30s);
}

TEST_F(PhysicalDisksTest, AMoveThatHangsDoesNotDelayTheNextListingForLong) {
  start({"/a1/x"});
  add_pairs(1);
  int questions = 0;
  TaskGroup tasks(world.executor(), world.clock());
  const auto shared = [&questions](ChunkId) { return count_and_return_true(&questions); };
  const auto separate = [&tasks](ChunkId) { return hang_for_30_seconds(&tasks); };
  PartWatch watch(world, *store, {.may_be_shared = shared, .separate = separate});
  watch.start([] {});
  world.run_for(90s);
  EXPECT_EQ(questions, 3) << "the second listing must have begun";
  world.wait(tasks.stop());
  world.wait(watch.stop());
}

TEST_F(PhysicalDisksTest, PartsAreApartSoonAfterASurplusOneIsRemoved) {
  start({"/a1/x", "/b1/x"});
  add_pairs(1);
  add_part(1, 5);
  world.run_for(400s);
  ASSERT_FALSE(apart());
  ASSERT_TRUE(world.wait(store->remove(part_id(ChunkId(1), 5), 1)));
  world.run_for(25s);
  EXPECT_TRUE(apart());
}

// The listing has passed chunk 1 when its second part arrives.
TEST_F(PhysicalDisksTest, APartThatArrivesDuringTheListingIsNotMissed) {
  start({"/a1/x"});
  for (uint64_t chunk = 1; chunk <= 510; ++chunk) {
    const ChunkId id = part_id(ChunkId(chunk), 1);
    ASSERT_TRUE(world.wait(create_empty(*store, id, 1)));
  }
  world.wait(store->close());
  start({"/a1/x"});
  world.wait_idle();
  ASSERT_TRUE(world.wait(store->begin_install(part_id(ChunkId(1), 4), 1, 0, {})));
  world.run_for(1s);
  EXPECT_FALSE(apart());
}

TEST_F(PhysicalDisksTest, PartsOnUnknownDisksAreSpreadButNotKnownToBeApart) {
  start({"/u1/x", "/v1/x"});
  add_pairs(8);
  world.run_for(60s);
  EXPECT_EQ(chunks_in(0), 8U);
  EXPECT_FALSE(apart());
}

TEST_F(PhysicalDisksTest, DrainingJoinsPartsOnlyIfNoOtherDiskIsLeftAndReportsThatFirst) {
  start({"/a1/x", "/b1/x"});
  add_pairs(4);
  start({"/a1/x", "/b1/x", "/a2/x", "/c1/x"});
  ASSERT_TRUE(world.wait(store->drain_disk("/b1/x", true)));
  world.run_for(60s);
  EXPECT_EQ(chunks_in(3), 4U);
  EXPECT_EQ(alarms, 0);
  ASSERT_TRUE(world.wait(store->drain_disk("/c1/x", true)));
  while (chunks_in(3) == 4)
    ASSERT_TRUE(world.step());
  EXPECT_EQ(alarms, 1);
  world.run_for(60s);
  EXPECT_EQ(chunks_in(3), 0U);
  EXPECT_FALSE(apart());
}

TEST_F(PhysicalDisksTest, RebalancingDoesNotMoveAPartToTheDiskOfItsSibling) {
  start({"/a1/x", "/b1/x"});
  add_pairs(4);
  ASSERT_TRUE(disk("/b1").open("/b1/other", {.create = true}).value()->allocate(0, 40 * kMiB));
  disk("/b1").set_capacity(128 * kMiB);
  start({"/a1/x", "/b1/x", "/a2/x"});
  world.run_for(60s);
  EXPECT_EQ(chunks_in(1), 4U);
  EXPECT_TRUE(apart());
}

TEST_F(PhysicalDisksTest, APowerFailureAtAnyStepOfTheSeparationLosesNoPart) {
  bool finished = false;
  for (uint64_t steps = 0; !finished && !HasFailure(); steps += 2) {
    ASSERT_LT(steps, 2000U);
    start({"/a1/x"});
    add_pairs(1);
    start({"/a1/x", "/b1/x"});
    for (uint64_t i = 0; i < steps; ++i)
      world.step(false);
    finished = apart();
    start({"/a1/x", "/b1/x"});
    world.run_for(1s);
    EXPECT_TRUE(apart()) << steps;
    EXPECT_EQ(read_part(1, 1) + read_part(1, 4), "bbee") << steps;
    EXPECT_EQ(chunks_in(0) + chunks_in(1), 2U) << steps;
    kill();
    for (const char* folder : {"/a1/x", "/b1/x"})
      ASSERT_TRUE(disks.remove_tree(folder) && disks.sync_folder(parent_folder(folder)));
  }
}

}  // namespace
}  // namespace cairn
