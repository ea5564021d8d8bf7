// Quotas and carried settings of a mirror, in the state machine.
#include "common/namespace/mirror_fields.h"
#include "master/namespace/mirror/mirror_reads.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

// `d` is the mirror. Only the leader checks claims, so the fixture's session can play the round.
class MirrorQuotas : public TreesTest {
 protected:
  using enum MirrorChange;

  void SetUp() override {
    TreesTest::SetUp();
    upgrade();
    receiver_ = leader.ask<OpenSessionReply>(OpenSession{.host = "h", .mountpoint = "mirror:1"})->session;
    home_ = directory(d, "home");
  }
  Result<MutationReply> apply(MirrorOp op) {
    op.directory = d;
    op.user = kAdmin;
    return leader.mutate(receiver_, std::move(op));
  }
  void demote() {
    ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
    ASSERT_TRUE(apply({.change = kDemote}));
    ASSERT_TRUE(apply({.change = kHandOver, .name = "final"}));
  }
  void promote() { ASSERT_TRUE(apply({.change = kPromote, .force = true})); }
  MirrorInfoReply info(uint64_t settings_of = 0, uint64_t after = 0) {
    const MirrorInfoRequest request{.directory = d, .user = kAdmin, .after = after, .settings_of = settings_of};
    const ClusterId cluster = machine().cluster().cluster;
    return read([&](auto& records) { return read_mirror_info(records, request, cluster, 0); }).value();
  }
  void begin_round() {
    const MirrorRound round{.target = {.epoch = 1}, .name = "new", .position = std::string(kRoundOrderBytes, 'p')};
    ASSERT_TRUE(apply({.change = kBegin, .base = info().states.back().id, .round = round}));
  }
  Result<MutationReply> carry(DirectorySettings settings) {
    return apply({.change = kSettings, .settings = {std::move(settings)}});
  }

  SessionId receiver_;
  InodeId home_;
};

TEST_F(MirrorQuotas, ALogOf050KeepsItsMeaning) {
  const InodeId f = file(d, "f");
  ASSERT_TRUE(resize(f, 100));
  set_trash(d, 1000);
  set_quota(d, {.hard = {.bytes = 100}});
  set_quota(home_, {.hard = {.bytes = 100}});
  EXPECT_ERROR(apply({.change = kDemote}), ErrorCode::kInvalid);
  set_quota(home_);
  const TreeRules rules = counters().rules();
  ASSERT_TRUE(apply({.change = kDemote}));
  ASSERT_TRUE(apply({.change = kHandOver, .name = "final"}));
  begin_round();
  EXPECT_EQ(counters().rules(), rules);
  EXPECT_ERROR(resize(f, 101), ErrorCode::kQuota);
  ASSERT_TRUE(mutate(UnlinkOp{.parent = d, .name = "f"}));
  EXPECT_EQ(counters().trash_entries, 1U);
}

TEST_F(MirrorQuotas, AResumedRoundGetsNoLargerOverdraft) {
  const InodeId f = file(d, "f");
  ASSERT_TRUE(resize(f, 60));
  set_quota(d, {.hard = {.bytes = 100}});
  demote();
  begin_round();
  ASSERT_TRUE(resize(f, 220));
  begin_round();
  EXPECT_ERROR(resize(f, 221), ErrorCode::kQuota);
  ASSERT_TRUE(resize(f, 101));
  EXPECT_ERROR(apply({.change = kFinish}), ErrorCode::kQuota);
  ASSERT_TRUE(resize(f, 100));
  EXPECT_TRUE(apply({.change = kFinish}));
  promote();
  EXPECT_ERROR(resize(f, 101), ErrorCode::kQuota);
}

TEST_F(MirrorQuotas, PromotionWaitsForNoCount) {
  constexpr size_t kFiles = 100;  // more than a full operation counts for one directory
  create_many(home_, kFiles);
  demote();
  const DirectorySettings settings{.directory = home_, .limits = {.hard = {.files = kFiles}}};
  ASSERT_TRUE(apply({.change = kSettings, .settings = std::vector(kCarriedAtOnceMax, settings)}));
  promote();
  EXPECT_FALSE(account(home_).counted);
  tend();
  EXPECT_ERROR(create(home_, "more"), ErrorCode::kQuota);
}

TEST_F(MirrorQuotas, PromotionVoidsTheTermsOfMounts) {
  const auto limited = [this] { return read([this](auto& records) { return read_terms(records, home_); })->limited; };
  set_quota(home_, {.hard = {.bytes = 100}});
  demote();
  EXPECT_TRUE(limited().empty());
  const uint64_t version = counters().rules_version;
  promote();
  EXPECT_EQ(limited(), std::vector{home_});
  EXPECT_GT(counters().rules_version, version);
}

TEST_F(MirrorQuotas, GraceBeginsAtThePromotion) {
  const InodeId f = file(home_, "f");
  ASSERT_TRUE(resize(f, 200));
  demote();
  ASSERT_TRUE(carry({.directory = home_, .limits = {.soft = {.bytes = 100}, .grace_ms = 1000}}));
  EXPECT_EQ(account(home_).usage.bytes, 200U) << "a small tree is counted immediately";
  leader.pass(2000);
  promote();
  EXPECT_TRUE(resize(f, 201));
  leader.pass(2000);
  EXPECT_ERROR(resize(f, 202), ErrorCode::kQuota);
}

TEST_F(MirrorQuotas, CarriedSettingsStayBelowTheTop) {
  const InodeId outside = directory(kRootInode, "outside");
  const InodeId f = file(d, "f");
  set_quota(d, {.hard = {.bytes = 100}});
  demote();
  for (const InodeId wrong : {kRootInode, outside, f, info().states.back().top})
    EXPECT_ERROR(carry({.directory = wrong, .trash_ms = 0}), ErrorCode::kConflict);
  EXPECT_ERROR(carry({.directory = home_, .schedule = {.every_ms = 1}}), ErrorCode::kCorrupt);
  EXPECT_ERROR(carry({.directory = home_, .limits = {.hard = kNoLimit}}), ErrorCode::kCorrupt);
  ASSERT_TRUE(carry({.directory = d, .limits = {.hard = {.bytes = 999}}}));
  EXPECT_EQ(account(d).limits.hard.bytes, 100U);
}

TEST_F(MirrorQuotas, SettingsHaveThePathsOfTheState) {
  set_trash(directory(home_, "below"), 1000);
  snapshot(d, "state");
  ASSERT_TRUE(rename(d, "home", d, "renamed"));
  set_trash(directory(d, "later"), 1000);
  set_trash(directory(kRootInode, "outside"), 1000);
  const uint64_t epoch = info().states.back().epoch;
  const MirrorInfoReply page = info(epoch);
  std::vector<std::string> paths;
  for (const DirectorySettings& settings : page.settings)
    paths.push_back(settings.path);
  EXPECT_EQ(paths, (std::vector<std::string>{"", "home/below", "later"}));
  EXPECT_EQ(info(epoch, page.next_settings).next_settings, 0U);
}

}  // namespace
}  // namespace cairn
