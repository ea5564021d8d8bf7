// Changes of quotas that need no freeze: the leader's decision, and its effect in the state machine.
#include "master/trees/quota_freezes.h"

#include "common/namespace/quota_errors.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

constexpr Limits kThousandBytes{.hard = {.bytes = 1000}};

// `d` has a limit, and another session has escrow for 600 of its 1000 bytes.
class QuotaFreezes : public TreesTest {
 protected:
  void SetUp() override {
    TreesTest::SetUp();
    upgrade();
    ASSERT_TRUE(leader.tell(NoteSequences{}));
    set_quota(d, kThousandBytes);
    f = file(d, "f");
    const EscrowOp escrow{.account = {AccountKind::kTree, d.value}, .amount = {.bytes = 600}, .exact = true};
    ASSERT_TRUE(leader.mutate(leader.open_session(), escrow));
    version = counters().rules_version;
  }
  Result<void> decide(MetaOp& op) {
    return read([&](const RecordReader& records) {
      decide_quota_freeze(records, op);
      return Result<void>();
    });
  }
  bool freezes(MetaOp op) { return decide(op) && describe(op).freezes; }
  Result<MutationReply> change(MetaOp op) {
    const Result<void> decided = decide(op);
    return decided ? mutate(std::move(op)) : decided.error();
  }
  static CreateTreeOp volume(std::string name, std::optional<uint64_t> trash_ms = {}) {
    return {kRootInode, std::move(name), 0700, kThousandBytes, trash_ms, kAdmin};
  }
  SetQuotaOp quota(Limits limits) { return {.directory = d, .limits = limits, .user = kAdmin}; }
  bool has_escrow_below(uint64_t limit) {
    const Result<MutationReply> resized = resize(f, limit - 599);
    return !resized && account_in_the_way(resized.error());
  }

  InodeId f;
  uint64_t version = 0;
};

TEST_F(QuotaFreezes, ANewTreeIsCountedAndLimitedImmediately) {
  const Attributes made = change(volume("v", 5000)).value().attributes;
  EXPECT_EQ(find(kRootInode, "v"), made.inode);
  EXPECT_EQ(made.mode, 0700u);
  EXPECT_EQ(counters().counting, 0u);
  EXPECT_TRUE(account(made.inode).counted && account(made.inode).usage == Usage{.directories = 1});
  EXPECT_TRUE(read([&](auto& records) { return read_terms(records, made.inode); })->trash);
  EXPECT_ERROR(resize(file(made.inode, "f"), 1001), ErrorCode::kQuota);
}

TEST_F(QuotaFreezes, ANewTreeLeavesRulesAndEscrow) {
  EXPECT_FALSE(freezes(volume("v")));
  ASSERT_TRUE(change(volume("v")));
  EXPECT_EQ(counters().rules_version, version);
  EXPECT_TRUE(has_escrow_below(1000));
}

TEST_F(QuotaFreezes, OnlyTheFirstAndTheLastTrashChangeTheRules) {
  EXPECT_FALSE(freezes(volume("first", 5000)));
  const InodeId first = change(volume("first", 5000)).value().attributes.inode;
  EXPECT_EQ(counters().rules_version, version + 1);
  set_trash(change(volume("second", 5000)).value().attributes.inode, 0);
  ASSERT_TRUE(rmdir(kRootInode, "second"));
  EXPECT_EQ(counters().rules_version, version + 1);
  set_trash(first, 0);
  EXPECT_EQ(counters().rules_version, version + 2);
  EXPECT_TRUE(has_escrow_below(1000));
}

TEST_F(QuotaFreezes, ARefusedTreeLeavesNothing) {
  const auto changed = [](auto edit) {
    CreateTreeOp op = volume("v");
    edit(op);
    return op;
  };
  const TreeCounters before = counters();
  EXPECT_ERROR(change(changed([](auto& op) { op.user = kOwner; })), ErrorCode::kPermission);
  EXPECT_ERROR(change(changed([](auto& op) { op.limits.soft.bytes = 1001; })), ErrorCode::kInvalid);
  EXPECT_ERROR(change(changed([&](auto& op) { op.directory = f; })), ErrorCode::kNotDirectory);
  EXPECT_ERROR(change(volume("v", UINT64_MAX)), ErrorCode::kInvalid);
  EXPECT_ERROR(change(volume("d")), ErrorCode::kExists);
  EXPECT_TRUE(counters() == before);
  set_quota(d, {.hard = {.files = 2}});
  EXPECT_ERROR(change(changed([&](auto& op) { op.directory = d; })), ErrorCode::kQuota);
  EXPECT_EQ(counters().limited_trees, 1u);
  EXPECT_FALSE(find(kRootInode, "v") || find(d, "v"));
}

TEST_F(QuotaFreezes, TheFirstLimitsNeedAllMountsFrozen) {
  MetaOp late = volume("v");
  ASSERT_TRUE(decide(late) && unlink(d, "f") && rmdir(kRootInode, "d"));
  EXPECT_ERROR(mutate(late), ErrorCode::kAgain);
  EXPECT_TRUE(freezes(late));
  ASSERT_TRUE(change(late));
  EXPECT_EQ(counters().rules_version, version + 1);
}

TEST_F(QuotaFreezes, AHigherLimitLeavesRulesAndEscrow) {
  ASSERT_TRUE(change(quota({.hard = {.bytes = 2000}})));
  EXPECT_EQ(counters().rules_version, version);
  EXPECT_TRUE(has_escrow_below(2000));
  EXPECT_TRUE(resize(f, 1400));
}

TEST_F(QuotaFreezes, EachStricterLimitFreezes) {
  set_quota(d, {{1000, 0}, {500, 0}, 60});
  for (const Limits& relaxed : {Limits{{1000, 0}, {500, 0}, 60}, Limits{{1001, 0}, {501, 0}, 61},
                                Limits{{1000, 0}, {}, 0}, Limits{{}, {500, 0}, 60}})
    EXPECT_FALSE(freezes(quota(relaxed)));
  for (const Limits& other :
       {Limits{{999, 0}, {500, 0}, 60}, Limits{{2000, 0}, {499, 0}, 60}, Limits{{2000, 9}, {500, 0}, 60},
        Limits{{2000, 0}, {500, 9}, 60}, Limits{{2000, 0}, {500, 0}, 59}, Limits{}})
    EXPECT_TRUE(freezes(quota(other)));
  EXPECT_TRUE(freezes(SetQuotaOp{.directory = d, .remove = true, .user = kAdmin, .relaxes = true}));
  EXPECT_TRUE(freezes(SetQuotaOp{.directory = kRootInode, .limits = kThousandBytes, .user = kAdmin}));
}

TEST_F(QuotaFreezes, AHigherLimitIsRefusedIfAnEvenHigherOneOvertakesIt) {
  MetaOp late = quota({.hard = {.bytes = 2000}});
  ASSERT_TRUE(decide(late) && change(quota({.hard = {.bytes = 3000}})));
  EXPECT_ERROR(mutate(late), ErrorCode::kAgain);
  EXPECT_TRUE(freezes(late));
}

}  // namespace
}  // namespace cairn
