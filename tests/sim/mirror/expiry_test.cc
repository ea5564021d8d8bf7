// When the snapshots of mirrors and schedules expire, and when they must not.
#include "common/namespace/mirror_fields.h"
#include "fs/mirror/service/history.h"
#include "tests/sim/mirror/two_sites.h"

namespace cairn::mirror {
namespace {

class Expiry : public TwoSites {
 protected:
  static constexpr Duration kYear = std::chrono::days(365);

  static std::vector<KeepRule> all_for(uint64_t seconds) { return {{.for_ms = seconds * 1000, .every_ms = 1000}}; }
  static std::vector<MirrorState> states(SimSite& site) { return must(site.info()).states; }
  static bool has(SimSite& site, const MirrorState& state) {
    return must(site.info()).with_epoch(state.epoch) != nullptr;
  }

  void pull(int rounds, const std::optional<std::vector<KeepRule>>& keep = {}) {
    for (int round = 0; round < rounds; ++round) {
      simulator_.run_for(2s);
      PullOptions options{.keep = keep, .once = true};
      options.keep_changes = [this](const KeepChange& change) { changes_.push_back(change); };
      must(b_.wait_for(begin_pull(b_, a_, options)));
    }
  }
  void schedule(uint64_t keep_seconds) {
    must(change(a_, SetTreeOp{.schedule = Schedule{.every_ms = 2000, .keep = all_for(keep_seconds)}}));
  }
  void restart_master(SimSite& site) {
    site.cluster().master().crash(Crash::kProcess);
    site.cluster().mount_node(0).pause();  // so that the new leader hears of its readers late
    site.cluster().start_master();
    simulator_.run_for(4s);
    site.cluster().mount_node(0).resume();
    simulator_.run_for(6s);
  }

  std::vector<KeepChange> changes_;
};

TEST_F(Expiry, RulesStayUntilTheyAreChangedAndAChangeCountsItsDeletions) {
  pull(5);
  EXPECT_FALSE(must(b_.info()).keep);
  ASSERT_EQ(states(b_).size(), 5U);
  pull(1, all_for(3));
  pull(1, all_for(3));
  pull(2);
  EXPECT_EQ(states(b_).size(), 2U);
  ASSERT_EQ(changes_.size(), 1U);
  EXPECT_EQ(changes_[0].expiring, 4U);
}

TEST_F(Expiry, AServiceStoresTheDefaultOnlyIfNothingIsStored) {
  for (const std::vector<KeepRule>& expected : {default_keep_rules(), all_for(99)}) {
    begin_pull(b_, a_, {});
    simulator_.run_for(2s);
    EXPECT_TRUE(must(b_.info()).keep == MirrorKeep{expected});
    pull(1, all_for(99));
  }
}

TEST_F(Expiry, AHistoryOutlastsAnOutageAndJumpsOfTheClock) {
  pull(5, all_for(30));
  simulator_.run_for(40s);
  pull(1);
  b_.cluster().master().shift_wall(kYear);
  restart_master(b_);
  pull(1);
  b_.cluster().master().shift_wall(-kYear);
  pull(1);
  EXPECT_EQ(states(b_).size(), 8U);
}

TEST_F(Expiry, AHistoryOutlastsAFailoverAndTheWayBack) {
  pull(4, all_for(30));
  const std::vector<MirrorState> before = states(b_);
  must(promote_site(b_, true));
  simulator_.run_for(40s);
  must(demote_site(b_));
  must(revert_site(b_, before.back().name));
  pull(1);
  EXPECT_TRUE(has(b_, before.front()));
  EXPECT_TRUE(must(b_.info()).keep == MirrorKeep{all_for(30)});
}

TEST_F(Expiry, AKeptStateStaysUntilItIsReleased) {
  const auto keep = [this](const std::string& name, bool release) {
    const auto command = [&](Site& site) { return outcome_of(keep_state(site, name, release)); };
    must(b_.wait_for(b_.begin_command(Site::Role::kReader, command)));
  };
  pull(1, all_for(1));
  const MirrorState state = states(b_).back();
  keep("", false);
  pull(2);
  EXPECT_TRUE(has(b_, state));
  keep(state.name, true);
  simulator_.run_for(6s);
  EXPECT_FALSE(has(b_, state));

  must(revert_site(b_, states(b_).back().name));
  const MirrorState set_aside = states(b_).rbegin()[1];
  keep(set_aside.name, false);
  keep(set_aside.name, true);
  pull(2);
  EXPECT_TRUE(has(b_, set_aside));
}

TEST_F(Expiry, TheDefaultDoesNotReplaceTheLongerRulesOfAnEarlierVersion) {
  for (int month = 0; month < 4; ++month) {
    b_.cluster().master().shift_wall(kYear / 12);
    pull(1);
  }
  begin_pull(b_, a_, {});
  simulator_.run_for(10s);
  EXPECT_THAT(last_failure_, testing::HasSubstr("add --keep"));
  EXPECT_EQ(states(b_).size(), 4U);
}

TEST_F(Expiry, AHistoryAgesOnlyWhileARoundWaitsForSpace) {
  pull(2, all_for(60));
  for (size_t server = 0; server < 3; ++server) {
    MemoryDisk& disk = b_.cluster().server(server).memory_disk();
    disk.set_capacity(disk.space("/").value().total_bytes - disk.space("/").value().free_bytes);
  }
  simulator_.run_for(10s);
  write(a_, "file", "data");
  begin_pull(b_, a_, {});
  simulator_.run_for(10s);
  SimSite::kill(b_.pull_node());
  simulator_.run_for(70s);
  EXPECT_EQ(states(b_).size(), 2U);
  begin_pull(b_, a_, {});
  simulator_.run_for(20s);
  EXPECT_EQ(states(b_).size(), 1U);
}

TEST_F(Expiry, AStateStaysWhileItIsListed) {
  pull(1, all_for(1));
  const MirrorState state = states(b_).back();
  must(b_.picture(state.top));
  pull(3);
  EXPECT_EQ(states(b_).size(), 2U);
  EXPECT_TRUE(has(b_, state));
  simulator_.run_for(20s);
  EXPECT_FALSE(has(b_, state));
}

TEST_F(Expiry, AScheduleSparesAnOpenFileAlsoUnderANewLeader) {
  write(a_, "file", "data");
  schedule(3);
  simulator_.run_for(3s);
  const MirrorState state = states(a_).back();
  FileSystem& fs = a_.observer();
  const InodeId file = must(a_.observe(fs.lookup(state.top, "file"))).attributes.inode;
  const FileSystem::HandleId handle = must(a_.observe(fs.open(file, {.read = true}))).handle;
  simulator_.run_for(20s);
  restart_master(a_);
  EXPECT_TRUE(has(a_, state));
  a_.cluster().mount_node(0).spawn(fs.release(handle));
  for (int second = 0; second < 20; ++second) {  // like `ls -l .snapshots`
    (void)a_.observe(fs.get_attributes(state.top));
    simulator_.run_for(1s);
  }
  EXPECT_FALSE(has(a_, state));
}

TEST_F(Expiry, AScheduleKeepsItsHistoryAndGoesOnAfterJumpsOfTheClock) {
  schedule(60);
  simulator_.run_for(10s);
  for (const Duration jump : {kYear, -2 * kYear}) {
    const std::vector<MirrorState> before = states(a_);
    a_.cluster().master().shift_wall(jump);
    simulator_.run_for(6s);
    EXPECT_TRUE(has(a_, before.front()));
    EXPECT_GT(states(a_).size(), before.size() + 1);
  }
}

}  // namespace
}  // namespace cairn::mirror
