// Clusters whose disks are the limit. They must become slower, and keep their replicas.
#include <gtest/gtest.h>

#include "tests/sim/loaded_cluster.h"

namespace cairn {
namespace {

class Overload : public testing::TestWithParam<DiskSetup> {};
INSTANTIATE_TEST_SUITE_P(Disks, Overload, testing::ValuesIn(disk_setups()),
                         [](const auto& one) { return one.param.name; });

// The last step, with a hundred times the readers, queues for longer than a read's deadline.
TEST_P(Overload, OfReadersKeepsItsThroughput) {
  LoadedCluster load(GetParam(), 4);
  load.add_readers(30);
  const double peak = load.run_for(2s);
  load.add_readers(270);
  EXPECT_GT(load.run_for(2s), 0.8 * peak);
  if (GetParam().speed.seek == Duration::zero()) return;
  load.add_readers(2700);
  EXPECT_GT(load.run_for(20s), 0.7 * peak);
}

TEST_P(Overload, OfWritersKeepsItsThroughputAndAllReplicas) {
  if (only_samples()) GTEST_SKIP() << "uneven_overload_test.cc overloads a disk with less data";
  LoadedCluster load(GetParam(), 8);
  load.add_writers(16, 512 * kKiB);
  const double peak = load.run_for(2s);
  load.add_writers(144, 512 * kKiB);
  load.run_for(3s);
  EXPECT_GT(load.run_for(5s), 0.8 * peak);
  EXPECT_EQ(load.chunks_that_lost_a_replica(), 0u);
}

}  // namespace
}  // namespace cairn
