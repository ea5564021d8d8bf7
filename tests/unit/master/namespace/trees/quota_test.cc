// Accounts, their limits, and escrow.
#include "common/namespace/quota_errors.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

class Quotas : public TreesTest {
 protected:
  Result<MutationReply> escrow(SessionId holder, Amount amount) {
    return leader.mutate(holder, EscrowOp{.account = {AccountKind::kTree, d.value}, .amount = amount, .exact = true});
  }
};

TEST_F(Quotas, AreSetByRootAndMustBeValid) {
  EXPECT_ERROR(mutate(SetQuotaOp{.directory = d, .user = kOwner}), ErrorCode::kPermission);
  EXPECT_ERROR(mutate(SetQuotaOp{.directory = d, .limits = Limits{{10, 0}, {11, 0}}, .user = kAdmin}),
               ErrorCode::kInvalid);
  EXPECT_ERROR(mutate(SetQuotaOp{.directory = d, .remove = true, .user = kAdmin}), ErrorCode::kNotFound);
  const AccountsRequest all{.directory = d, .user = kOwner, .choice = AccountChoice::kAll};
  EXPECT_ERROR(read([&](auto& records) { return read_accounts(records, all, 0); }), ErrorCode::kPermission);
}

TEST_F(Quotas, RefuseTheCallThatExceedsAHardLimit) {
  set_quota(d, {.hard = {.bytes = 1000, .files = 2}});
  const InodeId f = file(d, "f");
  file(kRootInode, "outside");
  EXPECT_ERROR(create(d, "g"), ErrorCode::kQuota);
  EXPECT_ERROR(rename(kRootInode, "outside", d, "g"), ErrorCode::kQuota);
  EXPECT_TRUE(link(f, d, "second")) << "a file counts once";
  EXPECT_TRUE(resize(f, 1000));
  EXPECT_ERROR(resize(f, 1001), ErrorCode::kQuota);
  EXPECT_ERROR(mutate(CommitOp{.inode = f, .size_at_least = 1001, .without_escrow = true}), ErrorCode::kQuota);
  set_quota(d, {.hard = {.bytes = 10}});
  EXPECT_TRUE(resize(f, 999)) << "above the limit, usage may still shrink";
}

TEST_F(Quotas, OfUsersFollowTheOwner) {
  const InodeId f = file(d, "f");
  ASSERT_TRUE(resize(f, 100));
  ASSERT_TRUE(mutate(SetQuotaOp{kRootInode, {AccountKind::kUser, 11}, Limits{.hard = {.bytes = 99}}, false, kAdmin}));
  tend();
  EXPECT_ERROR(mutate(SetAttributesOp{.inode = f, .uid = 11}), ErrorCode::kQuota);
  EXPECT_TRUE(mutate(SetAttributesOp{.inode = f, .uid = 11, .size = 99}));
}

TEST_F(Quotas, SoftLimitsHoldAfterTheGraceTime) {
  set_quota(d, {.soft = {.bytes = 100}, .grace_ms = 1000});
  const InodeId f = file(d, "f");
  ASSERT_TRUE(resize(f, 101));
  leader.pass(1000);
  EXPECT_TRUE(resize(f, 102));
  leader.pass(1);
  EXPECT_EQ(account(d).bytes_grace_ms, 0u);
  EXPECT_ERROR(resize(f, 103), ErrorCode::kQuota);
  ASSERT_TRUE(resize(f, 100));
  EXPECT_TRUE(resize(f, 200)) << "the grace time begins again";
}

TEST_F(Quotas, KeepDirectoriesFromMovingBetweenLimits) {
  const InodeId sub = directory(d, "sub");
  directory(d, "other");
  file(kRootInode, "f");
  set_quota(d);
  EXPECT_ERROR(rename(d, "sub", kRootInode, "sub"), ErrorCode::kCrossDevice);  // as in the logs of 0.3.0
  upgrade();
  set_quota(d, {.hard = {.files = 100}});
  EXPECT_ERROR(rename(d, "sub", kRootInode, "sub"), ErrorCode::kCrossDevice);
  EXPECT_ERROR(mutate(RenameOp{kRootInode, "f", d, "sub", false, true}), ErrorCode::kCrossDevice);
  EXPECT_TRUE(rename(d, "other", sub, "other"));
  EXPECT_TRUE(rename(kRootInode, "f", d, "f"));
  EXPECT_TRUE(rename(kRootInode, "d", directory(kRootInode, "new"), "d")) << "the account moves with its tree";
}

TEST_F(Quotas, WithoutLimitsFollowADirectoryThatMoves) {
  upgrade();
  const InodeId sub = directory(kRootInode, "sub"), linked = written(d, "linked");
  ASSERT_TRUE(link(linked, sub, "again") && resize(file(directory(sub, "deep"), "f"), 5));
  set_quota(d);
  ASSERT_TRUE(rename(kRootInode, "sub", d, "sub"));
  EXPECT_EQ(account(d).usage.bytes, 4096u + 5);
  ASSERT_TRUE(rename(d, "sub", kRootInode, "sub"));
  EXPECT_EQ(account(d).usage.bytes, 4096u);
  ASSERT_TRUE(mutate(RenameOp{d, "linked", kRootInode, "sub", false, true}));
  EXPECT_EQ(account(d).usage.bytes, 4096u + 5);
}

TEST_F(Quotas, WithoutLimitsAreCountedAgainAfterALargeMove) {
  constexpr size_t kFiles = 8300;
  upgrade();
  set_quota(d);
  create_many(directory(kRootInode, "many"), kFiles);
  ASSERT_TRUE(mutate(SetQuotaOp{.directory = kRootInode, .user = kAdmin}));
  ASSERT_TRUE(leader.tell(TendTrees{}) && rename(kRootInode, "many", d, "many") && leader.tell(TendTrees{}));
  EXPECT_TRUE(account(kRootInode).counted) << "another count does not wait for it";
  EXPECT_FALSE(account(d).counted);
  tend();
  EXPECT_TRUE(account(d).usage == (Usage{.files = kFiles, .directories = 2}));
}

TEST_F(Quotas, LeaveRoomForTheEscrowOfOtherSessions) {
  set_quota(d, {.hard = {.bytes = 1000}});
  const InodeId f = file(d, "f");
  const SessionId other = leader.open_session();
  EXPECT_EQ(escrow(other, {.bytes = 600})->escrow.bytes, 600u);
  EXPECT_TRUE(account_in_the_way(escrow(session, {.bytes = 401}).error()));
  EXPECT_TRUE(account_in_the_way(resize(f, 401).error()));
  EXPECT_FALSE(account_in_the_way(resize(f, 1001).error()));
  ASSERT_TRUE(leader.mutate(other, CommitOp{.inode = f, .size_at_least = 500}));
  EXPECT_TRUE(resize(f, 900)) << "the commit has used escrow";
  EXPECT_FALSE(resize(f, 901));
  ASSERT_TRUE(leader.tell(EndSession{other}));
  EXPECT_TRUE(resize(f, 1000));
}

TEST_F(Quotas, CountATreeBesideItsChanges) {
  constexpr size_t kFiles = 8300;
  create_many(d, kFiles);
  ASSERT_TRUE(mutate(SetQuotaOp{.directory = d, .user = kAdmin}));
  ASSERT_TRUE(leader.tell(TendTrees{}));
  EXPECT_FALSE(account(d).counted);
  ASSERT_TRUE(resize(find(d, "0"), 1) && resize(find(d, "8299"), 10) && unlink(d, "1") && unlink(d, "8298"));
  tend();
  EXPECT_TRUE(account(d).usage == (Usage{.files = kFiles - 2, .directories = 1, .bytes = 11}));
}

TEST_F(Quotas, CountTheTrashAndSnapshotsSeparately) {
  set_quota(d, {.hard = {.bytes = 5000}});
  written(d, "shown");
  snapshot(d, "s");
  ASSERT_TRUE(unlink(d, "shown"));
  set_trash(d, 1000);
  const InodeId f = written(d, "f");
  ASSERT_TRUE(unlink(d, "f"));
  EXPECT_EQ(account(d).usage.bytes, 0u);
  EXPECT_EQ(account(d).trash_bytes, 4096u);
  EXPECT_EQ(account(d).snapshot_bytes, 4096u);
  written(d, "new");
  EXPECT_ERROR(mutate(RestoreTrashOp{d, f, d, "f", kAdmin}), ErrorCode::kQuota);
  const StatFsReply all{.total_bytes = 1 << 30, .free_bytes = 1 << 30};
  EXPECT_EQ(read([&](auto& records) { return limit_space(records, {.inode = d}, all); })->free_bytes, 5000u - 4096);
}

TEST_F(Quotas, HoldReservationsFromBeforeAnUpgrade) {
  set_quota(d, {.hard = {.bytes = 10'000}});
  const InodeId f = file(d, "f"), g = file(d, "g");
  ASSERT_TRUE(mutate(CommitOp{.inode = f, .reservations = {{0, 8192}}}));
  EXPECT_EQ(account(d).held_bytes, 0u);
  leader.restart();
  upgrade();
  EXPECT_ERROR(resize(g, 10'001), ErrorCode::kQuota);
  EXPECT_EQ(errors(), "");
  tend();
  EXPECT_EQ(account(d).held_bytes, 8192u);
  EXPECT_EQ(account(d).usage.bytes, 0u);
  EXPECT_ERROR(resize(g, 1809), ErrorCode::kQuota);
  EXPECT_TRUE(resize(g, 1808) && resize(f, 8192));
  EXPECT_EQ(account(d).held_bytes, 0u);
}

TEST_F(Quotas, HoldTheGrowthOfARemovedFileUntilItIsClosed) {
  upgrade();
  set_quota(d, {.hard = {.bytes = 1000}});
  for (uint64_t trash_ms : {0u, 1000u}) {
    set_trash(d, trash_ms);
    const InodeId sub = directory(d, "sub"), f = file(sub, "f");
    ASSERT_TRUE(resize(f, 300) && mutate(UnlinkOp{sub, "f", {session}}) && rmdir(d, "sub"));
    EXPECT_ERROR(resize(f, 1301), ErrorCode::kQuota);
    EXPECT_TRUE(resize(f, 1300));
    EXPECT_EQ(account(d).usage.bytes, 0u);
    EXPECT_EQ(errors(), "");
    ASSERT_TRUE(mutate(ReleaseOrphansOp{{f}}));
    EXPECT_EQ(account(d).held_bytes, 0u);
  }
}

TEST_F(Quotas, CheckOnlyTheUsageForMountsWithoutEscrow) {
  upgrade();
  set_quota(d, {.hard = {.bytes = 1000}});
  const InodeId f = file(d, "f");
  EXPECT_TRUE(mutate(CommitOp{.inode = f, .size_at_least = 1000, .reservations = {{0, 8192}}, .without_escrow = true}));
  EXPECT_ERROR(mutate(CommitOp{.inode = f, .size_at_least = 1001, .without_escrow = true}), ErrorCode::kQuota);
}

TEST_F(Quotas, DoNotInheritTheRemovedFilesOfAnEarlierQuota) {
  upgrade();
  set_quota(d, {.hard = {.bytes = 1000}});
  const InodeId f = mutate(CreateOp{.parent = d, .open = true, .unnamed = true}).value().attributes.inode;
  ASSERT_TRUE(resize(f, 1000) && mutate(SetQuotaOp{.directory = d, .remove = true, .user = kAdmin}));
  set_quota(d, {.hard = {.bytes = 1000}});
  ASSERT_TRUE(mutate(ReleaseOrphansOp{{f}}));
  EXPECT_EQ(account(d).held_bytes, 0u);
}

}  // namespace
}  // namespace cairn
