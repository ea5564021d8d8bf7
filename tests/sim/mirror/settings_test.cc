// Quotas, trash times and schedules in mirrors, and `pull --with-settings`.
#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/stream/record_order.h"
#include "tests/sim/faults/master_states.h"
#include "tests/sim/mirror/two_sites.h"
#include "tests/support/stream_bytes.h"

namespace cairn::mirror {
namespace {

class MirrorSettings : public TwoSites {
 protected:
  static InodeId at(SimSite& site, const std::string& path) {
    return path.empty() ? site.top() : must(site.observe(find_path(site.observer(), site.top(), path)));
  }
  static InodeId make(SimSite& site, const std::string& name, const std::string& parent = "") {
    return must(site.observe(site.observer().make_directory(at(site, parent), name, 0755, {}))).attributes.inode;
  }
  static Result<InodeId> fill(SimSite& site, const std::string& path, size_t bytes, const std::string& name = "f") {
    return site.observe(write_at(site.observer(), at(site, path), name, 0, std::string(bytes, 'x')));
  }
  static void remove(SimSite& site, const std::string& name) {
    must(site.observe(site.observer().unlink(at(site, name), "f")));
    must(site.observe(site.observer().remove_directory(site.top(), name)));
  }
  void limit(SimSite& site, const std::string& path, uint64_t bytes, uint64_t files = 0) {
    must(change(site, SetQuotaOp{.limits = Limits{.hard = {.bytes = bytes, .files = files}}}, at(site, path)));
    simulator_.run_for(100ms);  // for the count
  }
  static AccountInfo quota(SimSite& site, const std::string& path) {
    const AccountsReply reply = must(site.observe(ask_about_trees(site.observer(), at(site, path), AccountsRequest{})));
    return reply.accounts.empty() ? AccountInfo() : reply.accounts.front();
  }
  static TreeInfoReply tree(SimSite& site, const std::string& path) {
    return must(site.observe(ask_about_trees(site.observer(), at(site, path), TreeInfoRequest{})));
  }
  void follow(SimSite& mirror, SimSite& source, bool with_settings = true) {
    must(mirror.wait_for(begin_pull(mirror, source, {.with_settings = with_settings, .once = true})));
    EXPECT_EQ(difference(source, mirror), "");
  }
  static void resync(SimSite& site) {
    must(as_receiver(site, [](Site& opened) { return outcome_of(begin_resync(opened, false)); }));
  }
  static Task<Result<void>> promote_and_note(Site& site, std::string* warning) {
    const Result<Promotion> done = co_await promote(site, false, 60s, [] {});
    if (!done) co_return done.error();
    *warning = done->warning;
    co_return Result<void>();
  }
  void switch_over(bool with_settings) {
    follow(b_, a_, with_settings);
    must(demote_site(a_));
    follow(b_, a_, with_settings);
    must(promote_site(b_, true));
  }
};

TEST_F(MirrorSettings, QuotasOfHomesRestUntilPromotion) {
  for (const char* home : {"ann", "bob", "gone"}) {
    make(a_, home);
    limit(a_, home, 1000);
    must(fill(a_, home, 100));
  }
  make(a_, "work", "ann");
  must(fill(a_, "ann/work", 700));
  switch_over(false);
  EXPECT_TRUE(quota(a_, "ann").rests);
  must(b_.observe(b_.observer().rename(at(b_, "ann"), "work", at(b_, "bob"), "work", 0)));
  must(b_.observe(b_.observer().link(at(b_, "ann/f"), at(b_, "bob"), "link")));
  must(fill(b_, "bob", 2000));
  must(b_.observe(b_.observer().rename(b_.top(), "bob", b_.top(), "robert", 0)));
  remove(b_, "gone");
  follow(a_, b_, false);
  must(promote_site(a_, true));
  EXPECT_FALSE(quota(a_, "ann").rests);
  EXPECT_EQ(quota(a_, "ann").usage.bytes, 100U);
  EXPECT_EQ(quota(a_, "robert").usage.bytes, 2800U);
  EXPECT_TRUE(fill(a_, "robert/work", 1, "new").failed_with(ErrorCode::kQuota));
  EXPECT_TRUE(fill(a_, "ann", 900, "new"));
  EXPECT_EQ(MasterStates(a_.cluster()).compare_when_caught_up(), "");
}

TEST_F(MirrorSettings, ARoundWhoseResultFitsPasses) {
  make(a_, "old");
  must(fill(a_, "old", 9000));
  write(a_, "grows", "");
  const InodeId shrinks = write(a_, "shrinks", std::string(500, 'x'));
  must(pull_once());
  limit(b_, "", 1000, 5);
  must(change(b_, SetQuotaOp{.account = {AccountKind::kUser, 0}, .limits = Limits{.hard = {.bytes = 1000}}}));
  remove(a_, "old");
  make(a_, "new");
  must(fill(a_, "new", 500));
  follow(b_, a_, false);
  must(a_.observe(a_.observer().set_attributes(shrinks, {.size = 0})));
  write(a_, "grows", std::string(500, 'x'));
  follow(b_, a_, false);
  write(a_, "shrinks", "x");
  EXPECT_THAT(message_of(pull_once()), testing::HasSubstr("has 1001 bytes"));
  resync(b_);
  EXPECT_THAT(message_of(pull_once()), testing::HasSubstr("has 1001 bytes"));
  limit(b_, "", 1001, 5);
  follow(b_, a_, false);
}

TEST_F(MirrorSettings, ASoftQuotaOfTheTopActsOnlyAfterPromotion) {
  must(change(b_, SetQuotaOp{.limits = Limits{.soft = {.bytes = 100}, .grace_ms = 5000}}));
  for (const size_t bytes : {200, 2000}) {
    must(fill(a_, "", bytes));
    must(pull_once());
    simulator_.run_for(10s);
  }
  must(promote_site(b_, true));
  EXPECT_TRUE(fill(b_, "", 2001));
  simulator_.run_for(10s);
  EXPECT_TRUE(fill(b_, "", 3000).failed_with(ErrorCode::kQuota));
}

// Each new file begins as a copy of the large one.
TEST_F(MirrorSettings, SmallFilesMayReplaceTheNamesOfALargeOne) {
  const std::vector<std::string> names{"1", "2", "3", "4", "5", "6"};
  limit(b_, "", 6 * kMiB);
  const InodeId large = write(a_, "1", "x", 6 * kMiB - 1);
  for (size_t i = 1; i < names.size(); ++i)
    must(a_.observe(a_.observer().link(large, a_.top(), names[i])));
  must(pull_once());
  for (const std::string& name : names) {
    must(a_.observe(a_.observer().unlink(a_.top(), name)));
    write(a_, name, "y", kMiB - 1);
  }
  const std::string linked = tree(b_, "").snapshots.at(0).name;
  must(pull_once());
  must(revert_site(b_, linked));
  resync(b_);
  must(pull_once());
}

TEST_F(MirrorSettings, AResyncFitsTheQuotaAndBringsSettings) {
  limit(b_, "", 1000, 4);
  make(a_, "early");
  make(a_, "late");
  must(fill(a_, "late", 900));
  follow(b_, a_);
  must(a_.observe(a_.observer().rename(at(a_, "late"), "f", at(a_, "early"), "f", 0)));
  limit(a_, "early", 950);
  resync(b_);
  follow(b_, a_);
  EXPECT_EQ(quota(b_, "early").limits.hard.bytes, 950U);
}

TEST_F(MirrorSettings, AFirstRoundThatIsTooLargeCanBeGivenUp) {
  limit(b_, "", 1000);
  const InodeId early = write(a_, "early", "");
  const InodeId late = write(a_, "late", std::string(900, 'x'));
  write(a_, "surplus", std::string(900, 'x'));
  EXPECT_THAT(message_of(pull_once()), testing::HasSubstr("mirror resync"));
  must(a_.observe(a_.observer().unlink(a_.top(), "surplus")));
  must(a_.observe(a_.observer().set_attributes(early, {.size = 900})));
  must(a_.observe(a_.observer().set_attributes(late, {.size = 0})));
  resync(b_);
  follow(b_, a_, false);
}

TEST_F(MirrorSettings, ChangesPassThroughAChain) {
  SimSite c(simulator_, "c", {});
  must(c.start());
  const InodeId home = make(a_, "home");
  make(a_, "freed");
  must(fill(a_, "home", 100));
  for (const char* path : {"", "home", "freed"})
    limit(a_, path, 1000);
  limit(c, "", 5000);
  must(change(a_, SetTreeOp{.trash_ms = 3'600'000}));
  must(change(a_, SetTreeOp{.schedule = Schedule{.every_ms = 3'600'000}}, home));
  follow(b_, a_);
  follow(c, b_);
  EXPECT_TRUE(quota(c, "freed").rests);
  EXPECT_TRUE(tree(c, "home").rests);
  EXPECT_EQ(tree(c, "home").schedule, tree(a_, "home").schedule);

  limit(a_, "home", 200);
  limit(a_, "freed", 0);
  must(change(a_, SetTreeOp{.schedule = Schedule()}, home));
  follow(b_, a_);
  follow(c, b_);
  must(promote_site(c, true));
  EXPECT_EQ(tree(c, "home").schedule.every_ms, 0U);
  EXPECT_EQ(tree(c, "home").trash_ms, 3'600'000U);
  EXPECT_EQ(quota(c, "").limits.hard.bytes, 5000U);
  EXPECT_TRUE(fill(c, "home", 201).failed_with(ErrorCode::kQuota));
  EXPECT_TRUE(fill(c, "freed", 2000));
}

TEST_F(MirrorSettings, ARemovedQuotaIsReportedWithItsValue) {
  make(a_, "solo");
  limit(a_, "solo", 1000);
  switch_over(false);
  follow(a_, b_);
  EXPECT_EQ(quota(a_, "solo").limits.hard.bytes, 1000U) << "a source without any settings removes none";
  must(change(b_, SetTreeOp{.trash_ms = 3'600'000}));
  FailbackPlan plan;
  const auto planned = [&plan](const FailbackPlan& made) { plan = made; };
  must(a_.wait_for(a_.begin_failback(b_, {.with_settings = true}, {.dry_run = true, .planned = planned})));
  EXPECT_EQ(must(plan.lost_settings).at(0).limits.hard.bytes, 1000U);
  std::map<std::string, uint64_t> removed;
  const auto note = [&removed](const DirectorySettings& lost) { removed[lost.path] = lost.limits.hard.bytes; };
  must(a_.wait_for(begin_pull(a_, b_, {.with_settings = true, .once = true, .settings_removed = note})));
  EXPECT_EQ(removed["solo"], 1000U);
}

TEST_F(MirrorSettings, ASourceThatNeverHadThemDoesNotRemoveThem) {
  for (const char* home : {"1", "2", "3", "4", "5", "6"}) {
    make(a_, home);
    limit(a_, home, 1000);
  }
  switch_over(false);
  limit(b_, "1", 2000);
  size_t spared = 0;
  const auto note = [&spared](size_t count) { spared = count; };
  must(a_.wait_for(begin_pull(a_, b_, {.with_settings = true, .once = true, .settings_spared = note})));
  EXPECT_EQ(spared, 5U);
  EXPECT_EQ(quota(a_, "1").limits.hard.bytes, 2000U);
  EXPECT_EQ(quota(a_, "2").limits.hard.bytes, 1000U);
}

TEST_F(MirrorSettings, RoundsContinueIfTheSettingsNeverArrive) {
  const auto hang_up_at_settings = [this] {
    Wire& wire = a_.wire();
    if (wire.unread[1].empty()) return;
    const Result<std::vector<Record>> records = records_of(wire.unread[1]);
    if (!records || records->empty() || !std::holds_alternative<SettingsRequest>(records->front())) return;
    wire.unread[1].clear();
    wire.is_closed = true;
  };
  PullOptions two_sources{.with_settings = true, .once = true};
  two_sources.sources.emplace_back([this] { return a_.connect(b_.pull_node()); });
  const SimSite::Outcome second = begin_pull(b_, a_, two_sources);
  ASSERT_TRUE(run_until([&] {
    if (round_bytes_.size() < 2) hang_up_at_settings();
    return second->has_value();
  }));
  must(b_.wait_for(second));
  for (const bool once : {true, false}) {
    round_bytes_.clear();
    const SimSite::Outcome pull = begin_pull(b_, a_, {.every_ms = 1000, .with_settings = true, .once = once});
    ASSERT_TRUE(run_until([&] {
      hang_up_at_settings();
      return pull->has_value() || round_bytes_.size() == 3;
    }));
    EXPECT_EQ(round_bytes_.size(), once ? 1U : 3U);
    EXPECT_THAT(once ? message_of(b_.wait_for(pull)) : last_failure_, testing::HasSubstr("the settings have not"));
  }
  must(demote_site(a_));
  std::string warning;
  const SimSite::Outcome promoted =
      b_.begin_command(Site::Role::kReceiver, [&warning](Site& site) { return promote_and_note(site, &warning); });
  ASSERT_TRUE(run_until([&] {
    hang_up_at_settings();
    return promoted->has_value();
  }));
  EXPECT_THAT(warning, testing::HasSubstr("the settings have not"));
}

TEST_F(MirrorSettings, TheTrashRests) {
  const auto entries = [this] {
    return must(b_.observe(ask_about_trees(b_.observer(), b_.top(), ListTrashRequest{}))).entries.size();
  };
  must(change(a_, SetTreeOp{.trash_ms = 3'600'000}));
  write(a_, "before", "x");
  write(a_, "after", "x");
  follow(b_, a_);
  must(a_.observe(a_.observer().unlink(a_.top(), "before")));
  switch_over(true);
  EXPECT_EQ(entries(), 0U);
  must(b_.observe(b_.observer().unlink(b_.top(), "after")));
  EXPECT_EQ(entries(), 1U);
}

TEST_F(MirrorSettings, NoScheduleOfTheSourceDeletesHistory) {
  const auto keeping = [](uint64_t ms) {
    return SetTreeOp{.schedule = Schedule{.every_ms = 1000, .keep = {{.for_ms = ms, .every_ms = 1000}}}};
  };
  must(change(a_, keeping(5000), make(a_, "home")));
  simulator_.run_for(4s);
  switch_over(true);
  const std::string own = tree(a_, "home").snapshots.at(0).name;
  simulator_.run_for(6s);
  for (const char* path : {"", "home"})
    must(change(b_, keeping(1000), at(b_, path)));
  follow(a_, b_);
  const std::string received = tree(a_, "").snapshots.back().name;
  follow(a_, b_);
  must(promote_site(a_, true));
  simulator_.run_for(5s);
  EXPECT_EQ(tree(a_, "home").schedule, tree(b_, "home").schedule);
  EXPECT_TRUE(tree(a_, "home").snapshots.back().scheduled);
  EXPECT_EQ(tree(a_, "home").snapshots.at(0).name, own);
  EXPECT_TRUE(must(a_.info()).with_name(received));
}

TEST(SettingsRecord, HasOnlyPlainNames) {
  for (const char* path : {"..", "a/../..", "/a", "a//b", "."})
    EXPECT_FALSE(RecordOrder().accept(Settings{{.path = path}})) << path;
  for (const char* path : {"", "a/b"})
    EXPECT_TRUE(RecordOrder().accept(Settings{{.path = path}})) << path;
}

}  // namespace
}  // namespace cairn::mirror
