// How both sites notice that a mirror is late, or may differ from its source.
#include "master/core/command_codec.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/mirror/two_sites.h"

namespace cairn::mirror {
namespace {

class Watch : public TwoSites {
 protected:
  // -1 if the leader has no such gauge.
  double gauge(SimSite& site, const std::string& name) {
    simulator_.run_for(2s);
    const std::string page = site.cluster().master().metrics().render();
    const size_t line = page.find("\n" + name + "{");
    return line == std::string::npos ? -1 : std::stod(page.substr(page.find("} ", line) + 2));
  }

  // Like `cairn fsck --repair`, with totals that were right.
  static void repair(SimSite& site) {
    const std::string totals = cairn::encode(site.cluster().master_server()->machine().counters());
    const RepairMetadata command{.kind = RepairMetadata::Kind::kTotals, .seen = totals, .wanted = totals};
    ColdUser administrator(site.cluster());
    const RepairMetadataReply reply =
        must(administrator.ask(RepairMetadataRequest{.repairs = {encode_command(command)}}));
    ASSERT_EQ(reply.outcomes.at(0).context, "");
  }
  void pull_without_verification() {
    must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = 0, .once = true})));
  }
};

TEST_F(Watch, TheMetricsOfBothSitesShowADeadService) {
  begin_pull(b_, a_, {.every_ms = 1000, .max_lag_ms = 20'000});
  ASSERT_TRUE(run_until([this] { return round_bytes_.size() > 1; }));
  for (SimSite* site : {&a_, &b_}) {
    EXPECT_THAT(gauge(*site, "cairn_mirror_lag_seconds"), testing::DoubleNear(2, 2));
    EXPECT_EQ(gauge(*site, "cairn_mirror_max_lag_seconds"), 20);
    EXPECT_EQ(gauge(*site, "cairn_mirror_trouble"), 0);
  }
  SimSite::kill(b_.pull_node());
  simulator_.run_for(20s);
  for (SimSite* site : {&a_, &b_}) {
    EXPECT_GT(gauge(*site, "cairn_mirror_lag_seconds"), 20);
    EXPECT_EQ(gauge(*site, "cairn_mirror_trouble"), 1);
  }
  must(change(a_, MirrorOp{.change = MirrorChange::kForget, .peer = must(b_.info()).name}));
  EXPECT_EQ(gauge(a_, "cairn_mirror_trouble"), -1);
}

// The first frame of the round, which has the state's age, takes 25 s.
TEST_F(Watch, AStateAgesOnASlowLink) {
  write(a_, "file", random_text(100'000, 1));
  begin_pull(b_, a_, {.bytes_per_second = 4'000});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  SimSite::kill(b_.pull_node());
  const SiteInfo info = must(b_.info());
  ASSERT_NE(info.base(), nullptr);
  EXPECT_NEAR(info.age_ms(*info.base()), 25'000, 3'000);
}

TEST_F(Watch, ARepairAtEitherSiteIsAWarningUntilEverythingIsCompared) {
  write(a_, "file", "one");
  pull_without_verification();
  for (SimSite* site : {&a_, &b_}) {
    const int64_t verified_at = record_of(b_).check.verified_at;
    repair(*site);
    if (site == &a_) pull_without_verification();  // the round brings the news
    EXPECT_EQ(gauge(b_, "cairn_mirror_trouble"), 1);
    pull_without_verification();
    EXPECT_GT(record_of(b_).check.verified_at, verified_at);
    EXPECT_EQ(gauge(b_, "cairn_mirror_trouble"), 0);
  }
}

TEST_F(Watch, AComparisonThatNeverEndsIsAWarning) {
  for (const char* name : {"a", "b", "c", "d", "e", "f", "g", "h"})
    write(a_, name, "one");
  const auto trouble_after = [this](int days, uint64_t rate) {
    b_.cluster().master().shift_wall(days * 24 * 3600s);
    must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = rate, .once = true})));
    return gauge(b_, "cairn_mirror_trouble");
  };
  must(pull_once());
  EXPECT_EQ(trouble_after(29, 1), 0);
  EXPECT_EQ(trouble_after(2, 1), 1);
  EXPECT_EQ(trouble_after(0, 0), 0);
  EXPECT_EQ(trouble_after(0, 1), 1);
  EXPECT_EQ(trouble_after(0, kDefaultVerifiedRate), 0);
  EXPECT_EQ(trouble_after(29, 1), 0);
}

TEST_F(Watch, AFileThatCannotBeReadIsNeitherVerifiedNorSentAgain) {
  write(a_, "file", random_text(100'000, 1));
  must(pull_once());
  simulator_.run_for(15s);
  for (SimSite* site : {&a_, &b_}) {
    SimCluster& cluster = site->cluster();
    for (size_t server = 0; server < cluster.servers(); ++server)
      SimSite::kill(cluster.server(server));
    must(pull_once());
    const MirrorCheck check = record_of(b_).check;
    EXPECT_THAT(check.difference, testing::StartsWith(site == &a_ ? "at the source: file" : "file"));
    EXPECT_EQ(std::tuple(check.verified_at, check.resend), std::tuple(0, false));
    EXPECT_EQ(gauge(b_, "cairn_mirror_trouble"), 1);
    for (size_t server = 0; server < cluster.servers(); ++server)
      cluster.start_server(server);
    simulator_.run_for(15s);
  }
  must(pull_once());
  EXPECT_NE(record_of(b_).check.verified_at, 0);
  EXPECT_EQ(gauge(b_, "cairn_mirror_trouble"), 0);
}

TEST_F(Watch, AShorterComparisonDoesNotEraseAnObstacle) {
  for (const char* name : {"a", "b", "c"})
    write(a_, name, "");
  write(a_, "file", random_text(100'000, 1));
  must(pull_once());
  simulator_.run_for(15s);
  for (size_t server = 0; server < b_.cluster().servers(); ++server)
    SimSite::kill(b_.cluster().server(server));
  for (const uint64_t rate : {kDefaultVerifiedRate, kKiB, uint64_t{0}, kKiB}) {
    must(b_.wait_for(begin_pull(b_, a_, {.verified_bytes_per_second = rate, .once = true})));
    EXPECT_THAT(record_of(b_).check.difference, testing::StartsWith("file"));
  }
}

TEST_F(Watch, AMirrorThatCannotBeReadIsNotPromoted) {
  write(a_, "file", random_text(100'000, 1));
  must(pull_once());
  must(demote_site(a_));
  simulator_.run_for(15s);
  for (size_t server = 0; server < b_.cluster().servers(); ++server)
    SimSite::kill(b_.cluster().server(server));
  must(pull_once());
  EXPECT_THAT(message_of(promote_beside_pull()),
              testing::ContainsRegex("cannot be compared with its source: file.*undo 'demote'"));
}

TEST_F(Watch, AClockThatGoesBackDoesNotHideADeadService) {
  must(pull_once());
  for (SimSite* site : {&a_, &b_}) {
    site->cluster().master().shift_wall(-3600s);
    EXPECT_EQ(gauge(*site, "cairn_mirror_trouble"), 1);
  }
}

TEST_F(Watch, RoundsContinueWhenTheClockOfTheSourceGoesBack) {
  begin_pull(b_, a_, {.every_ms = 10'000});
  ASSERT_TRUE(run_until([this] { return !round_bytes_.empty(); }));
  simulator_.run_for(3s);
  a_.cluster().master().shift_wall(-3600s);
  simulator_.run_for(20s);
  EXPECT_GT(round_bytes_.size(), 1U);
}

}  // namespace
}  // namespace cairn::mirror
