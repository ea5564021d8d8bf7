// One disk is slower than the others. A busy disk keeps its replicas, but a faulty one must not hold up writers.
#include <gtest/gtest.h>

#include "tests/sim/loaded_cluster.h"

namespace cairn {
namespace {

class UnevenOverload : public testing::TestWithParam<DiskSetup> {};
INSTANTIATE_TEST_SUITE_P(Disks, UnevenOverload, testing::ValuesIn(disk_setups()),
                         [](const auto& one) { return one.param.name; });

// One disk has far more to do than the others, so its syncs stand out.
TEST_P(UnevenOverload, OfOneServerCostsNoReplica) {
  LoadedCluster load(GetParam(), 2);
  DiskSpeed slower = GetParam().speed;
  slower.operation += 3ms;
  load.cluster.server(1).memory_disk().set_speed(slower);
  load.add_readers(600);
  load.add_writers(2, 4 * kKiB);
  load.add_writers(2, 512 * kKiB);
  load.run_for(GetParam().speed.seek == Duration::zero() ? 5s : 15s);
  EXPECT_EQ(load.chunks_that_lost_a_replica(), 0u);
}

TEST_P(UnevenOverload, DoesNotExcuseADiskThatIsAHundredTimesSlowerOrHangs) {
  for (const int times : {100, 100'000}) {
    LoadedCluster load(GetParam(), 1);
    load.run_for(70s);  // the masters count no server as slow that has just started
    load.add_writers(4, 4 * kKiB);
    const double before = load.run_for(1s);
    const DiskSpeed& usual = GetParam().speed;
    load.cluster.server(1).memory_disk().set_speed(
        {.operation = usual.operation * times, .sync = usual.sync * times, .seek = usual.seek * times, .queues = true});
    load.run_for(times == 100 ? 4000ms : 2500ms);  // the diagnosis compares the last two seconds
    EXPECT_GT(load.run_for(1s), 0.5 * before) << times;
  }
}

}  // namespace
}  // namespace cairn
