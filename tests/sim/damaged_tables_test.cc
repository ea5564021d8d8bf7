// A master with a damaged table never answers from what is left of it, and its data is never deleted because a file is
// missing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <memory>
#include <string>

#include "common/proto/warnings.h"
#include "master/core/dump_maker.h"
#include "master/namespace/keys.h"
#include "tests/sim/damaged_block.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/repair_fixture.h"

namespace cairn {
namespace {

using testing::HasSubstr;

class DamagedTables : public RepairFixture {
 protected:
  static constexpr size_t kFiles = 150;  // so many that a listing scans

  static Task<Result<void>> create_files(FileSystem& fs) {
    for (size_t i = 0; i < kFiles; ++i) {
      Result<Entry> made = co_await fs.make_directory(kRootInode, "d" + std::to_string(i), 0755, {});
      if (!made) co_return made.error();
    }
    co_return Result<void>();
  }
  static Task<Result<size_t>> count_names(FileSystem& fs) {
    auto listing = co_await fs.read_directory(kRootInode, 2, 1000, false);
    if (!listing) co_return listing.error();
    co_return listing->entries.size();
  }

  // A single master cannot get its state from another one, so its scenes differ.
  void start(size_t masters) {
    SimClusterOptions options{.masters = masters, .mounts = 2};
    options.client.names_local = false;
    options.master.state.open_kv = open_damageable_store;
    options.master.log_segment_bytes = 512 * kKiB;
    options.master.log_trailing_entries = 1;
    cluster_ = std::make_unique<SimCluster>(1, options);
    ASSERT_TRUE(cluster_->start());
    ASSERT_TRUE(cluster_->run<Result<void>>(0, create_files).value());
    cluster_->simulator().run_for(2s);
  }
  Disk& disk(size_t master = 0) { return cluster_->master(master).disk(); }
  void damage(size_t master, const std::string& from) {
    ASSERT_TRUE(cluster_->master_server(master)->machine().state_hash());  // flushes the newest changes
    ASSERT_TRUE(damage_block(disk(master), from, 10));
  }
  void damage_listing(size_t master) { damage(master, keys::cookie_start(kRootInode, 50)); }
  Result<size_t> list() { return cluster_->run<Result<size_t>>(1, count_names).value(); }
  Result<LogIndex> checkpoint(size_t master) {
    auto made = std::make_shared<std::optional<Result<LogIndex>>>();
    cluster_->master(master).spawn(keep_result(cluster_->master_server(master)->log().checkpoint(), made));
    EXPECT_TRUE(cluster_->simulator().run_until([&] { return made->has_value(); }, 60s));
    return made->value();
  }
  // Afterwards only checkpoints have the first entries.
  void purge_log(size_t master) {
    for (int i = 0; i < 200 && cluster_->master_server(master)->log().status().first == 1; ++i) {
      const auto set = [](FileSystem& fs) {
        return fs.set_xattr(kRootInode, "user.x", std::string(60'000, 'x'), false, false);
      };
      ASSERT_TRUE(cluster_->run<Result<void>>(0, set).value());
      ASSERT_TRUE(checkpoint(master));
    }
    ASSERT_GT(cluster_->master_server(master)->log().status().first, 1u);
  }
  // Returns whether the master has started.
  bool restart(size_t master) {
    cluster_->master(master).crash(Crash::kProcess);
    cluster_->forget_fatal();
    cluster_->start_master(master);
    cluster_->simulator().run_for(3s);
    return cluster_->master_server(master) != nullptr;
  }
  bool wait_for_stop() {
    return cluster_->simulator().run_until([this] { return !cluster_->fatal().empty(); }, 10s);
  }
  std::string warnings() {
    return testing::PrintToString(sentences_of(ask(*cluster_, "master:9400", StatusRequest{}).coded_warnings));
  }

  std::unique_ptr<SimCluster> cluster_;
};

TEST_F(DamagedTables, ASingleMasterFailsTheListingAndRebuildsItsStateAtTheNextStart) {
  start(1);
  purge_log(0);
  damage_listing(0);
  const Result<size_t> listed = list();
  ASSERT_FALSE(listed);
  EXPECT_EQ(listed.error().as_errno(), EIO);
  EXPECT_THAT(listed.error().context, HasSubstr("Restart this master"));
  EXPECT_THAT(warnings(), HasSubstr("/master/state is damaged"));
  write(*cluster_, "other");
  EXPECT_EQ(cluster_->fatal(), "");

  ASSERT_TRUE(restart(0));
  EXPECT_EQ(list().value_or(0), kFiles + 1);
  EXPECT_THAT(warnings(), testing::Not(HasSubstr("damaged")));
}

TEST_F(DamagedTables, ASingleMasterKeepsADamagedStateThatNothingCanReplace) {
  start(1);
  purge_log(0);
  damage_listing(0);
  damage_checkpoints(disk(), "/master");
  ASSERT_FALSE(list());
  ASSERT_TRUE(restart(0));
  EXPECT_TRUE(has_damaged_block(disk(), "/master/state"));
  EXPECT_THAT(warnings(), HasSubstr("/master/state is damaged"));
}

TEST_F(DamagedTables, ALeaderStopsBeforeItAnswersAndTheNextOneListsAllNames) {
  start(3);
  const size_t leader = cluster_->leading_master().value();
  purge_log(leader);
  damage_listing(leader);
  damage_checkpoints(disk(leader), "/master");
  auto listed = std::make_shared<std::optional<Result<size_t>>>();
  cluster_->mount_node(1).spawn(keep_result(count_names(*cluster_->file_system(1)), listed));
  ASSERT_TRUE(wait_for_stop());
  EXPECT_THAT(cluster_->fatal(), HasSubstr("replace it from the other masters"));
  EXPECT_FALSE(restart(leader));
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return listed->has_value(); }, 60s));
  EXPECT_EQ(listed->value().value_or(0), kFiles);
}

TEST_F(DamagedTables, AFollowerThatScansDamageWhileItAppliesTheLogStopsAndCatchesUpAfterARestart) {
  start(3);
  const size_t leader = cluster_->leading_master().value(), follower = (leader + 1) % 3;
  const auto run = [this](auto call) { return cluster_->run<Result<void>>(0, call).value(); };
  const auto found = cluster_->run<Result<Entry>>(0, [](FileSystem& fs) { return fs.lookup(kRootInode, "d0"); });
  const InodeId directory = found.value().value().attributes.inode;
  ASSERT_TRUE(run([&](FileSystem& fs) { return fs.set_xattr(directory, "user.x", "x", false, false); }));
  cluster_->simulator().run_for(1s);
  ASSERT_TRUE(cluster_->master_server(follower)->machine().state_hash());
  ASSERT_TRUE(damage_block(disk(follower), keys::prefix(keys::Kind::kXattr), 1));
  ASSERT_TRUE(run([](FileSystem& fs) { return fs.remove_directory(kRootInode, "d0"); }));
  ASSERT_TRUE(wait_for_stop());
  EXPECT_THAT(cluster_->fatal(), testing::StartsWith(cluster_->master(follower).name() + ": "));

  ASSERT_TRUE(restart(follower));
  Machine& rebuilt = cluster_->master_server(follower)->machine();
  Machine& intact = cluster_->master_server(leader)->machine();
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return rebuilt.applied_index() == intact.applied_index(); }, 10s));
  EXPECT_EQ(rebuilt.state_hash().value(), intact.state_hash().value());
}

TEST_F(DamagedTables, ADumpNamesTheDamageAlsoInItsHeader) {
  start(1);
  damage(0, keys::cluster());
  DumpMaker dump(cluster_->master_server()->machine().records(), "test", 0);
  EXPECT_TRUE(dump.next().failed_with(ErrorCode::kCorrupt));
}

TEST_F(DamagedTables, AMasterWithoutItsIdentityFileDoesNotReplaceItsLog) {
  start(1);
  ASSERT_TRUE(disk().rename("/master/identity", "/identity"));
  EXPECT_FALSE(restart(0));  // with --init
  ASSERT_TRUE(disk().rename("/identity", "/master/identity"));
  ASSERT_TRUE(restart(0));
  EXPECT_EQ(list().value_or(0), kFiles);
}

}  // namespace
}  // namespace cairn
