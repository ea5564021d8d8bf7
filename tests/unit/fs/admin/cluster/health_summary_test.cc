#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fs/admin/cluster/health.h"

namespace cairn {
namespace {

TEST(HealthSummary, PromisesReadableDataOnlyIfTheLeaderHasJudgedSo) {
  const auto summary = [](Survival survival) {
    StatusReply leader;
    leader.survival = std::move(survival);
    return std::string(
        health_of({.leader = leader, .warnings = {make_warning(WarningCode::kChunkserverDown, "a is down")}}).summary);
  };
  EXPECT_THAT(summary({.known = false}), ::testing::HasSubstr("not known"));
  EXPECT_EQ(summary({.known = true, .losses = {.readable = false}}), "Some data cannot be read.");
  EXPECT_THAT(summary({.known = true, .losses = {.readable = true}}), ::testing::StartsWith("All data can be read"));
}

TEST(HealthSummary, ALeaderThatAppliesNothingIsCritical) {
  MasterStatusReply says;
  says.leading = says.stalled = true;
  ClusterStatus status{.leader = StatusReply()};
  status.group.masters = {{.says = says, .member = MasterMember{.role = MasterRole::kVoter}}};
  status.group.leader = 0;
  status.warnings = status.group.warnings();
  EXPECT_TRUE(has_code(status.warnings.at(0), WarningCode::kNoLeader));
  EXPECT_EQ(health_of(status).level, "critical");
}

}  // namespace
}  // namespace cairn
