// Stops the disk at each of its writes and syncs in turn, and drops all or a random part of the unsynced data. After
// that, all synced data must exist, each chunk must be in the state after one of its writes, and nothing may leak.
#include "common/base/log.h"
#include "tests/support/repetitions.h"
#include "tests/unit/chunkserver/store/leak_check.h"
#include "tests/unit/chunkserver/store/workload.h"

namespace cairn {
namespace {

struct CrashParam {
  StoreParam store;
  uint64_t seed;
};
std::string crash_name(const testing::TestParamInfo<CrashParam>& info) {
  return std::string(info.param.store.name) + "Seed" + std::to_string(info.param.seed);
}

class StoreCrash : public testing::TestWithParam<CrashParam> {
 protected:
  void SetUp() override { set_log_level(LogLevel::kOff); }  // hundreds of messages about failing disks

  static constexpr int kSteps = 60;
  static Workload::Sizes sizes() { return {.chunk_bytes = 120'000, .write_max = 60'000, .chunks = 3}; }
  static void tune(StoreUnderTest& t) {
    t.slow_disk = true;
    t.new_world();
    t.options.segment_size_bytes = 128 * kKiB;  // creates and removes many segments
    t.options.clean_bytes_per_second = 1000 * kMiB;
  }
  uint64_t operations_of_a_run() {
    StoreUnderTest t(GetParam().store, GetParam().seed);
    tune(t);
    t.open();
    Workload work(t, GetParam().seed, sizes());
    for (int i = 0; i < kSteps; ++i)
      EXPECT_TRUE(work.step());
    t.close();
    return t.memory().operations();
  }
  void crash_at(uint64_t operation, MemoryDisk::LastOperation last, Random* keep) {
    SCOPED_TRACE("operation " + std::to_string(operation));
    StoreUnderTest t(GetParam().store, GetParam().seed);
    tune(t);
    t.memory().fail_after(operation, last);
    Workload work(t, GetParam().seed, sizes());
    if (t.try_open()) {
      for (int i = 0; i < kSteps && work.step(); ++i) {
      }
    }
    t.power_cut(keep);
    if (t.options.compress) t.bad.clear();  // if only the compressor meets the dead disk, reads go on and fail
    t.open();
    if (!t.store) return;
    work.check_survivors();
    EXPECT_TRUE(t.bad.empty());
    t.world->run_for(60s);
    t.close();
    expect_records_agree(t);
    t.new_world();
    t.open();
    // The store remains usable.
    for (int i = 0; i < 15; ++i)
      ASSERT_TRUE(work.step());
    work.check_all();
    expect_no_leak(t, work);
  }
};

INSTANTIATE_TEST_SUITE_P(
    Kinds, StoreCrash,
    testing::Values(CrashParam{{DiskKind::kMemory, open_memory_store, 16 * kKiB, "Memory"}, 1},
                    CrashParam{{DiskKind::kMemory, open_memory_store, 0, "AllInLog"}, 2},
                    CrashParam{{DiskKind::kMemory, kLevelDb, 16 * kKiB, "LevelDb"}, 3},
                    CrashParam{{DiskKind::kMemory, open_memory_store, 16 * kKiB, "HardDisk", true}, 4},
                    CrashParam{{DiskKind::kMemory, open_memory_store, 0, "Compressed", false, true}, 5}),
    crash_name);

TEST_P(StoreCrash, AtEveryOperationLosingAllThatWasNotSynced) {
  uint64_t operations = operations_of_a_run();
  ASSERT_GT(operations, 90u);
  for (uint64_t i = 0; i < operations; i += sampled(13u, 1u)) {
    crash_at(i, i % 2 ? MemoryDisk::LastOperation::kTakesEffect : MemoryDisk::LastOperation::kHasNoEffect, nullptr);
    if (testing::Test::HasFailure()) return;
  }
}

TEST_P(StoreCrash, AtEveryOperationKeepingARandomPart) {
  uint64_t operations = operations_of_a_run();
  auto keep = make_seeded_random(GetParam().seed + 50);
  for (uint64_t i = 0; i < operations; i += sampled(13u, 1u)) {
    crash_at(i, i % 2 ? MemoryDisk::LastOperation::kHasNoEffect : MemoryDisk::LastOperation::kTakesEffect, keep.get());
    if (testing::Test::HasFailure()) return;
  }
}

TEST(StoreCrashAgain, CrashAfterCrashOfRandomWork) {
  set_log_level(LogLevel::kOff);
  // The sample has both key-value stores, and both values of each option.
  for (uint64_t seed = sampled(3u, 1u); seed <= sampled(4u, 12u); ++seed) {
    SCOPED_TRACE(seed);
    OpenKv kv = seed % 3 == 0 ? kLevelDb : open_memory_store;
    StoreUnderTest t({DiskKind::kMemory, kv, 16 * kKiB, "", seed % 2 == 0, seed % 4 >= 2}, seed);
    t.options.segment_size_bytes = 256 * kKiB;
    t.options.clean_bytes_per_second = 1000 * kMiB;
    auto random = make_seeded_random(seed + 1000);
    t.slow_disk = true;
    t.new_world();
    t.open();
    Workload work(t, seed, {.chunk_bytes = 200'000, .write_max = 100'000, .chunks = 5});
    for (int crash = 0; crash < 12; ++crash) {
      t.memory().fail_after(random->below(400));
      while (work.step()) {
      }
      t.power_cut(random->chance(1, 2) ? random.get() : nullptr);
      if (random->chance(1, 3)) {
        // Another crash during the recovery.
        t.memory().fail_after(random->below(12));
        Result<void> opened = t.try_open();
        if (opened) t.world->run_for(Duration(random->below(2'000'000'000)));
        t.power_cut(random.get());
      }
      t.open();
      work.check_survivors();
      if (testing::Test::HasFailure()) return;
    }
    expect_no_leak(t, work);
  }
}

}  // namespace
}  // namespace cairn
