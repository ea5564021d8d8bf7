#include "master/service/finalizer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(FinalizeObstacles, NameMastersThatAreDownOrOlder) {
  const std::vector<GroupMember> masters{{.address = "tcp:a:9400", .apply_level = kApplyLevel},
                                         {.address = "tcp:b:9400", .apply_level = kApplyLevel - 1},
                                         {.address = "tcp:c:9400", .silent_ms = 60'000, .apply_level = kApplyLevel},
                                         {.address = "tcp:d:9400", .apply_level = kApplyLevel + 1}};
  EXPECT_THAT(finalize_obstacles(masters, {}),
              ElementsAre("master b:9400 runs an older version", "master c:9400 is down"));
}

TEST(FinalizeObstacles, OfALargeClusterAreCounted) {
  const std::vector<std::string> named = finalize_obstacles({}, std::vector(1000, ServerRelease{"tcp:s:9410", 0}));
  EXPECT_EQ(named.size(), 11u);
  EXPECT_EQ(named.back(), "and 990 more");
}

TEST(NewCluster, IsFinalized) {
  testing::SimMaster master(1, {});
  testing::SimClient admin(master, "desk", "");
  EXPECT_TRUE(admin.ask(StatusRequest{}).value().format.value().finalized);
  EXPECT_FALSE(admin.ask(FinalizeRequest{}).value().changed);
}

TEST(NewCluster, LetsTheDefaultGoalChange) {
  testing::SimMaster master(1, {});
  testing::SimClient admin(master, "desk", "");
  EXPECT_EQ(admin.ask(SetDefaultGoalRequest{.copies = 1}).value().min_copies, 1);
  EXPECT_THAT(admin.ask(EventsRequest{}).value().events.back().text, HasSubstr("set the default goal to 1"));
  for (const auto& wrong : {SetDefaultGoalRequest{0, 0}, {10, 1}, {2, 3}})
    EXPECT_TRUE(admin.ask(wrong).failed_with(ErrorCode::kInvalid));
  master.restart();
  admin.reconnect();
  EXPECT_EQ(admin.ask(StatusRequest{}).value().default_goal.copies(), 1);
}

}  // namespace
}  // namespace cairn
