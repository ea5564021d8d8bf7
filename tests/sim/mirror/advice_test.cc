// The messages of a mirror after accidents: an administrator who follows them must lose nothing.
#include "fs/mirror/resync/begin_resync.h"
#include "fs/mirror/service/divergence.h"
#include "fs/mirror/service/forget.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/mirror/two_sites.h"

namespace cairn::mirror {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

class Advice : public TwoSites {
 protected:
  MirrorStatus status_of(SimSite& site) { return must(administrator(site).ask(StatusRequest{})).mirrors.at(0); }
  ColdUser& administrator(SimSite& site) { return administrators_.try_emplace(&site, site.cluster()).first->second; }
  Result<void> forget_b(bool force) {
    const auto command = [force, name = must(b_.info()).name](Site& site) {
      return outcome_of(forget(site, name, force));
    };
    return a_.wait_for(a_.begin_command(Site::Role::kReader, command));
  }
  SimSite::Outcome begin_service(uint64_t every_ms) {
    SimSite::Outcome pull = begin_pull(b_, a_, {.every_ms = every_ms});
    EXPECT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
    return pull;
  }

  static Task<Result<void>> promote_with_damage(Site& site, std::string* warning) {
    (void)co_await take(site, false, 30s);
    (void)co_await site.apply({.change = MirrorChange::kVerify, .check = {.damaged = "ledger", .difference = "lost"}});
    const Result<Promotion> done = co_await promote(site, true, 0s, [] {});
    if (!done) co_return done.error();
    *warning = done->warning;
    co_return Result<void>();
  }
  // The error of `pull` if the sites have these records, and no common state.
  static Task<Result<void>> refusal_between(Site& site, SiteInfo source, SiteInfo mirror) {
    Refusal refusal{.reason = Refusal::Reason::kNoBase};
    explain_divergence(source, mirror.name, refusal);
    co_return diverged(site, mirror, refusal);
  }

 private:
  std::map<SimSite*, ColdUser> administrators_;
};

TEST_F(Advice, AReadOnlyExportIsNotAPromotion) {
  const SimSite::Outcome pull = begin_service(1000);
  must(administrator(b_).ask(SetExportRequest{.rule = {.path = "/", .client = "*", .read_only = true}}));
  simulator_.run_for(20s);
  ASSERT_FALSE(pull->has_value());
  EXPECT_THAT(last_failure_, HasSubstr("read-only"));
  must(administrator(b_).ask(SetExportRequest{.rule = {.path = "/", .client = "*"}}));
  round_bytes_.clear();
  EXPECT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
}

TEST_F(Advice, KeepsTheDataOfTheSiteThatHasNotGoneBack) {
  must(pull_once());
  const SiteInfo old_source = must(a_.info());
  const SiteInfo old_mirror = must(b_.info());
  must(pull_once());
  SiteInfo mirror = must(b_.info());
  mirror.states = {*mirror.base()};
  const auto advice = [this](const SiteInfo& one, const SiteInfo& other) {
    return message_of(as_receiver(b_, [&](Site& site) { return refusal_between(site, one, other); }));
  };
  EXPECT_THAT(advice(old_source, mirror), ContainsRegex("newer data.*promote /top --force.*failback.*resync /top"));
  EXPECT_THAT(advice(must(a_.info()), old_mirror), testing::AllOf(HasSubstr("resync /top"), Not(HasSubstr("promote"))));
}

TEST_F(Advice, LeadsBackFromAResyncWithTheWrongSource) {
  SimSite stranger(simulator_, "c", {});
  must(stranger.start());
  must(pull_once());
  const std::string name = must(stranger.info()).name;
  must(as_receiver(b_, [&name](Site& site) { return outcome_of(begin_resync(site, false, name)); }));
  const std::string kept = must(b_.info()).states.back().name;
  must(b_.wait_for(begin_pull(b_, stranger, {.once = true})));
  EXPECT_THAT(message_of(pull_once()),
              testing::AllOf(ContainsRegex("another source.*revert"), Not(HasSubstr("promote"))));
  must(revert_site(b_, kept));
  EXPECT_THAT(message_of(pull_once()), ContainsRegex("taken here.*revert"));
}

TEST_F(Advice, AFailedAdoptionLeavesTheCopyWritable) {
  write(b_, ".snapshots", "from another filesystem");
  EXPECT_FALSE(as_receiver(b_, [](Site& site) { return outcome_of(begin_resync(site, true)); }));
  EXPECT_EQ(must(b_.info()).phase(), MirrorPhase::kWritable);
}

TEST_F(Advice, BothSitesSuggestAFailbackAfterAFailover) {
  must(b_.wait_for(begin_pull(b_, a_, {.max_lag_ms = 1000, .once = true})));
  EXPECT_EQ(status_of(b_).phase, "following");
  must(promote_site(b_, true));
  simulator_.run_for(2s);
  EXPECT_THAT(status_of(a_).trouble, ContainsRegex("'cairn mirror failback --master [^ ]+:[0-9]+ /top'"));
  EXPECT_THAT(status_of(b_).trouble, ContainsRegex("has taken over.*failback.*there"));
  for (SimSite* site : {&a_, &b_}) {
    const SnapshotOp removal{.name = status_of(*site).state, .remove = true};
    const std::string trouble = status_of(*site).trouble;
    EXPECT_THAT(trouble + message_of(change(*site, removal)), Not(ContainsRegex("forget|demote")));
  }
  const std::string pulled = message_of(pull_once());
  EXPECT_THAT(pulled + message_of(revert_site(b_, "")), Not(HasSubstr("demote")));
}

TEST_F(Advice, NeitherSiteIsTheSuccessorIfADemotionIsUndoneAfterTheSwitchover) {
  must(pull_once());
  must(demote_site(a_));
  must(promote_beside_pull());
  must(promote_site(a_, true));
  EXPECT_THAT(message_of(pull_once()), HasSubstr("Choose the site"));
  EXPECT_THAT(message_of(forget_b(false)), HasSubstr("their failback needs this snapshot"));
}

TEST_F(Advice, APromotedSiteThatIsDemotedTooEarlyKeepsItsData) {
  must(pull_once());
  must(promote_site(b_, true));
  must(demote_site(b_));
  EXPECT_THAT(message_of(pull_once()), ContainsRegex("promote /top --force.*Only if.*revert"));
}

TEST_F(Advice, DamageStaysAWarningAfterAFailoverUntilItIsAccepted) {
  must(pull_once());
  std::string warning;
  must(as_receiver(b_, [&warning](Site& site) { return promote_with_damage(site, &warning); }));
  EXPECT_THAT(warning, ContainsRegex("ledger.*'cairn mirror accept /top'"));
  EXPECT_THAT(status_of(b_).trouble, ContainsRegex("ledger.*cairn mirror accept"));
  must(b_.wait_for(b_.begin_command(Site::Role::kReader, [](Site& site) { return accept_damage(site); })));
  EXPECT_EQ(status_of(b_).trouble, "");
}

TEST_F(Advice, ForgetRefusesAMirrorUntilItsPullIsStopped) {
  begin_service(3'600'000);
  EXPECT_THAT(message_of(forget_b(false)), HasSubstr("stop 'cairn mirror pull' on b-pull"));
  SimSite::kill(b_.pull_node());
  must(forget_b(false));
  EXPECT_TRUE(must(a_.info()).pins.empty());
}

TEST_F(Advice, AForgottenMirrorIsNotToldToStartFromNothing) {
  begin_service(3'600'000);
  must(forget_b(true));
  const std::string advice = message_of(pull_once());
  EXPECT_THAT(advice, ContainsRegex("has forgotten it.*'cairn mirror resync /top'"));
  EXPECT_THAT(advice, Not(HasSubstr("--empty")));
}

}  // namespace
}  // namespace cairn::mirror
