// The leader stores metadata backups on the chunkservers.
#include <gtest/gtest.h>

#include "master/chunks/backup/backup_plan.h"
#include "tests/unit/master/chunks/sim_server.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimServers;

TEST(BackupsTest, ThereIsANewOneWhenSomethingHasChanged) {
  SimServers servers(3, {.chunks = {.dump_interval_ms = 60'000}});
  servers.write("f");
  servers.run_for(70s);
  const size_t first = servers.count("write");
  EXPECT_GT(first, 0u);
  servers.run_for(180s);
  EXPECT_EQ(servers.count("write"), first) << "nothing has changed";
  servers.write("g");
  servers.run_for(70s);
  EXPECT_GT(servers.count("write"), first);
}

std::vector<KeptFile> backups_of(SimServers& servers) {
  auto read = [](const RecordReader& records) -> Result<std::vector<KeptFile>> { return kept_files(records); };
  return servers.master.server()->machine().read(ReadMode::kMayBlock, read).value();
}

TEST(BackupsTest, ALostBackupIsReplacedAndIsNotLostData) {
  SimServers servers(3, {.chunks = {.dump_interval_ms = 600'000, .audit_period_ms = 0}});
  servers.run_for(100s);
  const InodeId lost = backups_of(servers).at(0).inode();
  // These servers do not store what the leader writes, so a comparison finds the backup missing.
  for (uint64_t id = 1; id <= 3; ++id) {
    servers[id].refuses = ErrorCode::kNotFound;  // they would pretend to copy it
    ASSERT_TRUE(servers.client.ask(CheckServerRequest{.server = ServerId{id}, .report_again = true}));
  }
  servers.run_for(5s);
  EXPECT_EQ(backups_of(servers).at(0).inode(), lost) << "the only backup may still return";
  for (uint64_t id = 1; id <= 3; ++id)
    servers[id].refuses.reset();
  servers.run_for(70s);
  EXPECT_EQ(servers.master.server()->machine().counters().lost, 0U);
  ASSERT_EQ(backups_of(servers).size(), 1U);
  EXPECT_NE(backups_of(servers).front().inode(), lost);
}

TEST(BackupsTest, AFailedAttemptIsNotLostData) {
  SimServers servers(3, {.chunks = {.dump_interval_ms = 600'000, .audit_period_ms = 0}});
  for (uint64_t id = 1; id <= 3; ++id)
    servers[id].refuses = ErrorCode::kNotFound;
  servers.run_for(75s);
  ASSERT_FALSE(backups_of(servers).at(0).whole);
  EXPECT_TRUE(servers.client.ask(CheckServerRequest{.server = ServerId{1}}).value().missing.empty());
  for (uint64_t id = 1; id <= 3; ++id)
    ASSERT_TRUE(servers.client.ask(CheckServerRequest{.server = ServerId{id}, .report_again = true}));
  servers.run_for(10s);
  EXPECT_EQ(servers.master.server()->machine().counters().lost, 0U);
  EXPECT_TRUE(backups_of(servers).empty());
}

TEST(BackupsTest, TheStatusWarnsWhileBackupsKeepFailing) {
  SimServers servers(3, {.chunks = {.dump_interval_ms = 10'000, .audit_period_ms = 0}});
  const auto warns = [&servers] {
    const StatusReply status = servers.client.ask(StatusRequest{}).value();
    return std::ranges::count(status.coded_warnings, "backup_failing", &Warning::code) > 0;
  };
  for (uint64_t id = 1; id <= 3; ++id)
    servers[id].refuses = ErrorCode::kNotFound;
  servers.run_for(12s);
  EXPECT_FALSE(warns()) << "after one failure";
  servers.run_for(15s);
  EXPECT_TRUE(warns());
  for (uint64_t id = 1; id <= 3; ++id)
    servers[id].refuses.reset();
  servers.run_for(15s);
  EXPECT_FALSE(warns());
}

TEST(BackupsTest, ANewLeaderContinuesTheSchedule) {
  SimServers servers(3, {.chunks = {.dump_interval_ms = 600'000}});
  servers.run_for(100s);
  ASSERT_EQ(backups_of(servers).size(), 1U);
  servers.write("f");
  for (int i = 0; i < 4; ++i) {
    servers.master.restart();
    servers.run_for(120s);
  }
  EXPECT_EQ(backups_of(servers).size(), 1U) << "an election is no reason for a dump";
  servers.run_for(100s);
  EXPECT_EQ(backups_of(servers).size(), 2U);
}

TEST(BackupsTest, ALargeClusterStoresItsLogBetweenDumps) {
  SimServers servers(3, {.chunks = {.dump_interval_ms = 10'000, .dump_rate = 1}});
  for (int i = 0; i < 50; ++i)
    servers.write("f" + std::to_string(i));
  servers.run_for(12s);
  for (int i = 0; i < 8; ++i) {
    servers.write("g" + std::to_string(i));
    servers.run_for(7s);
    EXPECT_LE(servers.client.ask(StatusRequest{})->backup_age_ms, 10'000U);
  }
  const std::vector<KeptFile> files = backups_of(servers);
  ASSERT_GE(files.size(), 8U);
  EXPECT_FALSE(files.front().is_log());
  for (size_t i = 1; i < files.size(); ++i)
    EXPECT_EQ(files[i].first_index, files[i - 1].index);
}

// A dump at entry 100, an hour ago.
class BackupPlanTest : public ::testing::Test {
 protected:
  static int64_t ago(Duration time) { return -std::chrono::nanoseconds(time).count(); }
  void add_log(uint64_t first, uint64_t last, Duration age) {
    facts_.files.push_back({.index = last, .begun_ns = ago(age), .whole = true, .first_index = first});
  }
  BackupPlan plan() const { return BackupPlan(facts_); }

  BackupFacts facts_{.files = {{.index = 100, .begun_ns = ago(1h), .whole = true}},
                     .interval = 10min,
                     .dump_period = 2h,
                     .files_changed_at = 400,
                     .first = 50,
                     .applied = 400};
};

TEST_F(BackupPlanTest, LogsWithoutAGapPostponeTheDump) {
  add_log(100, 200, 20min);
  add_log(200, 300, 4min);
  EXPECT_FALSE(plan().dump_is_due() || plan().log_is_due());
  EXPECT_EQ(plan().age(), 4min);
  facts_.now_ns = -ago(1min);
  EXPECT_TRUE(plan().log_is_due());
  EXPECT_EQ(plan().next_log_from(), 300U);
  facts_.now_ns = -ago(1h);
  EXPECT_TRUE(plan().dump_is_due());
}

TEST_F(BackupPlanTest, ALostLogMakesADumpDue) {
  add_log(200, 300, 4min);
  EXPECT_TRUE(plan().dump_is_due());
  EXPECT_EQ(plan().age(), 1h);
}

TEST_F(BackupPlanTest, APurgedLogMakesADumpDue) {
  add_log(100, 300, 4min);
  facts_.first = 301;
  EXPECT_TRUE(plan().dump_is_due());
}

TEST_F(BackupPlanTest, EntriesAreStoredBeforeACheckpointRemovesThem) {
  add_log(100, 400, 1s);
  facts_.applied = 5000;
  EXPECT_FALSE(plan().log_is_due());
  facts_.checkpoint = 4000;
  EXPECT_TRUE(plan().log_is_due());
  EXPECT_EQ(plan().age(), 0s) << "no file has changed";
}

}  // namespace
}  // namespace cairn
