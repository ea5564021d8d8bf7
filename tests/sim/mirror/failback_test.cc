// `cairn mirror failback`, and services that follow the roles.
#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/service/divergence.h"
#include "fs/mirror/service/standing.h"
#include "tests/sim/mirror/two_sites.h"

namespace cairn::mirror {
namespace {

class Failback : public TwoSites {
 protected:
  static PullOptions quiet() {
    return {.every_ms = 1000,
            .received = [](const std::string&, uint64_t) { return nothing_to_wait_for(); },
            .failed = [](const std::string&) {}};
  }
  Result<void> fail_back_at(SimSite& site, SimSite& other, FailbackOptions options = {}) {
    options.planned = [this](const FailbackPlan& plan) { plan_ = plan; };
    return site.wait_for(site.begin_failback(other, quiet(), std::move(options)));
  }
  // B takes over, and both change.
  void fail_over() {
    write(a_, "log", "one");
    write(a_, "same", "same");
    must(pull_once());
    must(promote_site(b_, true));
    write(a_, "log", "two");
    write(a_, "late", "only at a");
    write(b_, "new", "only at b");
  }
  void expect_refusal(SimSite& site, SimSite& other, const std::string& words, FailbackOptions options = {}) {
    const SiteInfo before = must(site.info());
    EXPECT_THAT(message_of(fail_back_at(site, other, std::move(options))), testing::HasSubstr(words));
    EXPECT_EQ(must(site.info()).phase(), before.phase());
    EXPECT_EQ(must(site.info()).states.size(), before.states.size());
  }
  static bool keeps(SimSite& site, const TreePicture& content) {
    const SiteInfo info = must(site.info());
    return std::ranges::any_of(info.states, [&](const MirrorState& state) {
      return first_difference(content, must(site.picture(state.top))).empty();
    });
  }
  void expect_at_both(const testing::Matcher<std::string>& warning) {
    simulator_.run_for(5s);
    for (SimSite* site : {&a_, &b_}) {
      const SiteInfo info = must(site->info());
      EXPECT_THAT(info.pins.empty() ? "" : info.pins.front().report.error, warning) << site->name();
    }
  }

  FailbackPlan plan_;
};

TEST_F(Failback, ListsTheChangesAndKeepsThem) {
  fail_over();
  const TreePicture before = must(a_.picture(a_.top()));
  must(fail_back_at(a_, b_, {.dry_run = true}));
  EXPECT_THAT(plan_.changes.value_or(OwnChanges()).paths, testing::ElementsAre("late", "log"));
  EXPECT_EQ(must(a_.info()).phase(), MirrorPhase::kWritable);
  must(fail_back_at(a_, b_));
  EXPECT_EQ(difference(a_, b_), "");
  must(fail_back_at(a_, b_));
  EXPECT_TRUE(plan_.only_pulls);
  EXPECT_TRUE(keeps(a_, before));
}

TEST_F(Failback, RefusesTheWrongSiteAfterEachFailover) {
  expect_refusal(a_, b_, "check --from");
  expect_refusal(a_, a_, "this directory itself", {.force = true});
  fail_over();
  expect_refusal(b_, a_, "run 'cairn mirror failback /top' on a-serve");
  b_.set_reachable(false);
  expect_refusal(a_, b_, "cannot be reached", {.force = true});
  b_.set_reachable(true);
  must(fail_back_at(a_, b_));
  expect_refusal(b_, a_, "the only writable site", {.force = true});
  must(promote_site(a_, true));
  expect_refusal(a_, b_, "run 'cairn mirror failback /top' on b-serve");
  must(fail_back_at(a_, b_, {.force = true}));
}

TEST_F(Failback, ContinuesAfterEachPhaseAndNamesNoSuccessor) {
  fail_over();
  const TreePicture before = must(a_.picture(a_.top()));
  const auto phase_now = [this](const RecordReader& records) -> Result<MirrorPhase> {
    return phase_of(records.trees.find(a_.top())->mirror);
  };
  using enum MirrorPhase;
  for (const MirrorPhase phase : {kDemoting, kDemoted, kReverting, kFollowing, kReceiving}) {
    a_.begin_failback(b_, quiet(), {});
    ASSERT_TRUE(run_until([&] {
      return *a_.cluster().master_server()->machine().read(ReadMode::kMemoryOnly, phase_now) == phase;
    })) << name_of(phase);
    SimSite::kill(a_.command_node());
    EXPECT_EQ(record_of(a_).handed_to, "");
    EXPECT_EQ(is_of_former_source(must(b_.info()).pins.at(0)), phase == kDemoting || phase == kDemoted)
        << name_of(phase);
  }
  must(fail_back_at(a_, b_));
  EXPECT_EQ(difference(a_, b_), "");
  EXPECT_TRUE(keeps(a_, before));
}

TEST_F(Failback, WithoutACommonStateItNeedsResync) {
  fail_over();
  const TreePicture before = must(a_.picture(a_.top()));
  must(change(a_, MirrorOp{.change = MirrorChange::kForget, .peer = must(b_.info()).name}));
  expect_refusal(a_, b_, "--resync");
  const auto resync = [](Site& site) { return outcome_of(begin_resync(site, false)); };
  EXPECT_THAT(message_of(as_receiver(a_, resync)), testing::HasSubstr("failback /top --resync"));
  EXPECT_THAT(message_of(as_receiver(b_, resync)), testing::HasSubstr("it has taken over"));
  must(fail_back_at(a_, b_, {.resync = true}));
  EXPECT_EQ(difference(a_, b_), "");
  EXPECT_TRUE(keeps(a_, before));
}

TEST_F(Failback, AMirrorKeepsAStateThatItsSourceLacks) {
  must(pull_once());
  must(change(a_, MirrorOp{.change = MirrorChange::kForget, .peer = must(b_.info()).name}));
  expect_refusal(b_, a_, "newer data", {.resync = true});
}

TEST_F(Failback, OneServiceMakesBothSitesWarnUntilTheFailback) {
  write(a_, "log", "one");
  must(pull_once());
  must(promote_site(b_, true));
  a_.begin_standby(b_, quiet());
  expect_at_both(testing::HasSubstr("neither has changed"));
  write(b_, "new", "only at b");
  expect_at_both(testing::HasSubstr("only /top on b-serve has changed"));
  write(a_, "log", "two");
  expect_at_both(testing::ContainsRegex("both have changed.*run 'cairn mirror failback /top' on a-pull"));
  must(fail_back_at(a_, b_));
  write(b_, "later", "for the service");
  expect_at_both(testing::IsEmpty());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Failback, APlainPullAtThePromotedSiteWarnsAndAdvisesNoDemotion) {
  fail_over();
  EXPECT_THAT(message_of(pull_once()), testing::AllOf(testing::HasSubstr("failback /top' on a-serve"),
                                                      testing::Not(testing::HasSubstr("demote"))));
  expect_at_both(testing::HasSubstr("both have changed"));
}

TEST_F(Failback, TheWarningOffersToUndoAnUnusedPromotion) {
  must(pull_once());
  must(promote_site(b_, true));
  write(a_, "log", "production goes on");
  EXPECT_THAT(message_of(pull_once()), testing::HasSubstr("'cairn mirror failback --force /top' on b-pull"));
}

TEST_F(Failback, AMistakenDemotionOfThePromotedSiteIsNotAProof) {
  fail_over();
  must(demote_site(b_));
  EXPECT_FALSE(pull_once());
  expect_refusal(b_, a_, "run 'cairn mirror promote --force /top' on b-command");
}

TEST_F(Failback, ASwitchoverBeforeItIsRefusedIfBothAreKnownToBeWritable) {
  fail_over();
  EXPECT_FALSE(pull_once());
  EXPECT_THAT(message_of(demote_site(b_)), testing::HasSubstr("needs a failback first"));
  const std::string name = must(a_.info()).name;
  must(as_receiver(b_, [name](Site& site) { return outcome_of(demote(site, name)); }));
}

TEST_F(Failback, AllAdviceAfterAnEarlySwitchoverKeepsThePromotedSite) {
  fail_over();
  must(demote_site(b_));
  EXPECT_THAT(message_of(promote_site(a_, false)), testing::HasSubstr("start no programs"));
  expect_refusal(a_, b_, "was demoted before this failback");
  must(demote_site(a_));
  a_.begin_standby(b_, quiet());
  simulator_.run_for(5s);
  expect_refusal(a_, b_, "'cairn mirror promote --force /top' on b-serve");
  must(promote_site(b_, true));
  must(fail_back_at(a_, b_));
  EXPECT_EQ(difference(a_, b_), "");
}

TEST_F(Failback, NamesSubdirectoriesWithSnapshotsAndWarnsIfOneStopsIt) {
  fail_over();
  const InodeId home = must(a_.observe(a_.observer().make_directory(a_.top(), "home", 0755, {}))).attributes.inode;
  must(change(a_, SnapshotOp{.name = "own"}, home));
  Demotion seen;
  EXPECT_FALSE(fail_back_at(a_, b_, {.demoted = [&seen](const Demotion& demotion) { seen = demotion; }}));
  EXPECT_THAT(seen.with_snapshots, testing::ElementsAre("home"));
  EXPECT_THAT(record_of(a_).report.error, testing::HasSubstr("has snapshots"));
  must(change(a_, SnapshotOp{.name = "own", .remove = true}, home));
  must(fail_back_at(a_, b_));
}

TEST_F(Failback, AServiceLeavesAnEmptyDirectoryWritable) {
  const SimSite::Outcome service = a_.begin_standby(b_, quiet());
  expect_at_both(testing::IsEmpty());
  EXPECT_EQ(must(a_.info()).phase(), MirrorPhase::kWritable);
  EXPECT_FALSE(service->has_value());
}

TEST_F(Failback, ADemotedSitesServiceWaitsForThePromotion) {
  must(pull_once());
  a_.begin_standby(b_, quiet());
  must(demote_site(a_));
  expect_at_both(testing::IsEmpty());
  b_.set_reachable(false);
  simulator_.run_for(5s);
  b_.set_reachable(true);
  EXPECT_EQ(record_of(a_).report.error, "");
  must(promote_beside_pull());
  write(b_, "new", "from b");
  expect_at_both(testing::IsEmpty());
  EXPECT_EQ(difference(a_, b_), "");
}

TEST(Successor, OfTwoMirrorsItIsTheOneWithTheLaterState) {
  SiteInfo recovered;
  recovered.mirror = MirrorRecord{.base = 1, .source = "b", .check = {.doubted_at = 1}};
  recovered.states = {{.epoch = 1}};
  Refusal refusal;
  explain_divergence(recovered, "b", refusal);
  EXPECT_THAT(refusal.message, testing::ContainsRegex("1970.*recovery.*later state"));
}

TEST(Successor, APromotionFromAnOldDumpDoesNotCount) {
  const auto successor = [](Standing::Pin own, Standing::Pin other) {
    own.mirror = "other";
    other.mirror = "own";
    return Standings{.own = {.name = "own", .pins = {own}}, .other = {.name = "other", .pins = {other}}}.successor();
  };
  const Standing::Pin source{.states = {{.epoch = 9}}};
  const Standing::Pin promoted{.is_of_former_source = true, .states = {{.epoch = 9}}};
  const Standing::Pin recent_dump{.is_of_former_source = true, .was_recovered = true, .states = {{.epoch = 9}}};
  const Standing::Pin old_dump{.is_of_former_source = true, .was_recovered = true, .states = {{.epoch = 2}}};
  using enum Standings::Successor;
  EXPECT_EQ(successor(source, promoted), kOther);
  EXPECT_EQ(successor(source, recent_dump), kOther);
  EXPECT_EQ(successor(source, old_dump), kUnknown);
  EXPECT_EQ(successor(promoted, old_dump), kOwn);
  EXPECT_EQ(successor(promoted, promoted), kUnknown);
  EXPECT_EQ(successor(source, source), kUnknown);
}

}  // namespace
}  // namespace cairn::mirror
