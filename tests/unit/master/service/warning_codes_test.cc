// The codes of warnings, in the status and in the metrics.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "master/service/warning_metrics.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;

TEST(WarningCodes, TheLeaderSendsCodes) {
  MasterSettings settings;
  settings.inodes_max = 1;
  testing::SimServers servers(0, settings);
  const StatusReply status = servers.client.ask(StatusRequest{}).value();
  EXPECT_THAT(status.coded_warnings, Contains(Field(&Warning::code, "cannot_write")));
  EXPECT_THAT(status.coded_warnings, Contains(Field(&Warning::code, "inodes_exhausted")));
}

TEST(WarningCodes, ThousandsOfOneCodeHideNoOther) {
  std::vector warnings(5000, make_warning(WarningCode::kDiskFailed, "failed"));
  warnings.push_back(make_warning(WarningCode::kCannotWrite, "full"));
  StatusReply reply;
  set_warnings(reply, warnings);
  ASSERT_EQ(reply.coded_warnings.size(), 51U);
  EXPECT_THAT(reply.coded_warnings[49].text, HasSubstr("4950 more"));
  EXPECT_EQ(reply.coded_warnings[50].code, "cannot_write");
}

TEST(WarningCodes, AFormerLeaderExportsOnlyItsOwnTrouble) {
  Metrics metrics;
  MasterStatusReply own{.leading = true, .leader = MasterId(1), .disk_free_bytes = 5, .disk_total_bytes = 100};
  update_warning_metrics(metrics, {make_warning(WarningCode::kCannotWrite, "full")}, own, false);
  EXPECT_THAT(metrics.render(), HasSubstr(R"({code="cannot_write",level="critical"} 1)"));
  own.leading = false;
  update_warning_metrics(metrics, {}, own, false);
  EXPECT_THAT(metrics.render(), HasSubstr(R"({code="master_disk_nearly_full",level="warning"} 1)"));
  EXPECT_FALSE(metrics.render().contains("cannot_write"));
}

TEST(WarningCodes, AMasterJudgesTheGroupFromItsOwnStatus) {
  using enum WarningCode;
  MasterStatusReply leader{.leading = true, .members = std::vector<MasterMember>(3)};
  EXPECT_THAT(group_warning_codes(leader, false), ElementsAre());
  leader.members[2].silent_ms = 60'000;
  EXPECT_THAT(group_warning_codes(leader, false), ElementsAre(kMasterDown, kNoSpareMaster));
  EXPECT_THAT(group_warning_codes({.leader = MasterId(1), .disk_low = true}, false), ElementsAre(kMasterDiskFull));
  EXPECT_THAT(group_warning_codes({.joining = true}, false), ElementsAre(kMasterNotAdded));
  EXPECT_THAT(group_warning_codes({}, false), ElementsAre(kMasterNotCounting));
  EXPECT_THAT(group_warning_codes({}, true), ElementsAre(kMasterRemoved));
}

}  // namespace
}  // namespace cairn
