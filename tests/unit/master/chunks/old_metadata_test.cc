// The only master's disk returns to an earlier state, and a file was changed in between.
#include <gtest/gtest.h>

#include "common/proto/warnings.h"
#include "tests/support/saved_folder.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class OldMetadata : public ::testing::Test {
 protected:
  // The chunkservers hear of the change only with their heartbeats in the time `then`.
  void change_and_reset(Duration then) {
    file_ = servers_.write("f");
    servers_.run_for(3s);
    const SavedFolder snapshot(servers_.master.node().disk(), "/master");
    if (then > 0s) {
      servers_.run_for(2s);
      ASSERT_TRUE(servers_.client.ask(OpenChunkRequest{.inode = file_.inode, .index = 0}));
      servers_.run_for(then);
    } else {
      ++servers_[1].chunks[file_.chunk].version;
    }
    servers_.master.node().crash(Crash::kProcess);
    snapshot.restore(servers_.master.node().disk());
    servers_.master.start();
    servers_.run_for(3s);
  }
  bool status_warns() {
    servers_.run_for(2s);
    const std::vector<std::string> warnings = sentences_of(servers_.client.ask(StatusRequest{}).value().coded_warnings);
    return std::ranges::any_of(warnings, [](const std::string& one) { return one.contains("old metadata"); });
  }
  bool fsck_fails() {
    return servers_.client.ask(CheckServerRequest{.server = ServerId{1}}).failed_with(ErrorCode::kStale);
  }

  testing::SimServers servers_{3, {.chunks = {.audit_period_ms = 0}}};
  testing::SimServers::File file_;
};

TEST_F(OldMetadata, IsNoticedWhenTheChunkserversRegister) {
  change_and_reset(2s);
  EXPECT_TRUE(status_warns());
  EXPECT_TRUE(fsck_fails());
  EXPECT_EQ(servers_.client.ask(StatusRequest{}).value().reachable.lost, 1U) << "refused servers are not reachable";
}

TEST_F(OldMetadata, AChangeAfterTheLastHeartbeatIsFoundByFsck) {
  change_and_reset(0s);
  ASSERT_FALSE(status_warns());
  EXPECT_TRUE(fsck_fails());
  EXPECT_TRUE(status_warns());
}

TEST_F(OldMetadata, AChangeAfterTheLastHeartbeatIsFoundByAReader) {
  change_and_reset(0s);
  ReportBadReplicaRequest report{
      .chunk = file_.chunk, .server = ServerId{2}, .error = static_cast<uint16_t>(ErrorCode::kOldVersion)};
  ASSERT_TRUE(servers_.client.ask(report));
  ASSERT_FALSE(status_warns()) << "this replica is as recorded";
  report.server = ServerId{1};
  ASSERT_TRUE(servers_.client.ask(report));
  EXPECT_TRUE(status_warns());
}

}  // namespace
}  // namespace cairn
