// What `df` shows for a goal with a label.
#include <gtest/gtest.h>

#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

// Found by simulation seed 7511622 with --survival --operator.
TEST(LabeledSpace, IsThatOfAllServersWhenThoseWithTheLabelAreFull) {
  testing::SimServers servers(2);
  servers.add().labels = {"ssd"};
  testing::SimServer& filling = servers.add();
  filling.labels = {"ssd"};
  filling.space.free_bytes = kGiB;
  servers.run_for(std::chrono::seconds(2));
  ASSERT_TRUE(servers.client.mutate(SetGoalOp{.inode = kRootInode, .goal = 2, .label = "ssd"}));
  const auto free_bytes = [&] { return servers.client.ask(StatFsRequest{.inode = kRootInode}).value().free_bytes; };
  EXPECT_LT(free_bytes(), kGiB);
  filling.space.free_bytes = 36 * kMiB;
  servers.run_for(std::chrono::seconds(2));
  EXPECT_GT(free_bytes(), 100 * kGiB);
}

}  // namespace
}  // namespace cairn
