// Random operations, compared with a model, with restarts in between.
#include "tests/support/repetitions.h"
#include "tests/unit/chunkserver/store/leak_check.h"
#include "tests/unit/chunkserver/store/workload.h"

namespace cairn {
namespace {

class StoreRandom : public testing::TestWithParam<StoreParam> {};
INSTANTIATE_TEST_SUITE_P(Kinds, StoreRandom, testing::ValuesIn(kAllParams), param_name);
INSTANTIATE_TEST_SUITE_P(Compressed, StoreRandom,
                         testing::Values(StoreParam{DiskKind::kMemory, open_memory_store, 0, "Memory", false, true},
                                         StoreParam{DiskKind::kPosix, kLevelDb, 16 * kKiB, "Posix", false, true}),
                         param_name);

TEST_P(StoreRandom, TheStoreHoldsWhatAModelHolds) {
  uint64_t seeds = GetParam().disk == DiskKind::kMemory ? sampled(1, 4) : 1;  // syncs of a real disk take time
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    SCOPED_TRACE(seed);
    StoreUnderTest t(GetParam(), seed);
    // With almost no cache, all data is read from the disk.
    t.options.cache_limit_bytes = seed % 2 == 0 ? 4096 : 64 * kMiB;
    t.open();
    Workload work(t, seed, {});
    auto random = make_seeded_random(seed + 100);
    for (int i = 0; i < 400; ++i) {
      ASSERT_TRUE(work.step());
      if (random->chance(1, 60)) {
        t.reopen();
        work.check_all();
      }
      if (testing::Test::HasFailure()) return;
    }
    work.check_all();
    EXPECT_TRUE(t.bad.empty());
    if (GetParam().disk == DiskKind::kMemory) {
      t.world->run_for(60s);
      t.close();
      expect_records_agree(t);
      t.new_world();
      t.open();
    }
    expect_no_leak(t, work);
  }
}

}  // namespace
}  // namespace cairn
