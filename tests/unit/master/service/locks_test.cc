// File locks through the master's service: conflicts, waiting, deadlocks, failover, and breaking locks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using ::testing::IsEmpty;
using testing::milliseconds;
using testing::seconds;
using testing::short_sessions;
using testing::SimClient;
using testing::SimMaster;
using ::testing::SizeIs;

constexpr LockMode kUnlock = LockMode::kUnlock, kShared = LockMode::kShared, kExclusive = LockMode::kExclusive;

FileLock lock(LockMode mode, uint64_t start = 0, uint64_t end = kLockRangeEnd, uint64_t owner = 7) {
  return {.owner = owner, .mode = mode, .start = start, .end = end, .pid = 77};
}

class Locks : public ::testing::Test {
 protected:
  Locks() {
    file_ = make("x");
    other_ = make("y");
  }
  // Creates a file of which no session has a lease.
  InodeId make(const std::string& name) {
    auto made = anna_.mutate(CreateOp{.parent = kRootInode, .name = name, .mode = 0644});
    CHECK(made);
    CHECK(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {made->attributes.inode}}));
    return made->attributes.inode;
  }
  SetLockOp setting(const FileLock& lock, InodeId inode) { return {.inode = inode, .lock = lock}; }
  SetLockOp setting(const FileLock& lock) { return setting(lock, file_); }
  MutationReply set(SimClient& who, const FileLock& lock, InodeId inode = {}) {
    Result<MutationReply> reply = who.mutate(setting(lock, inode ? inode : file_));
    CHECK(reply);
    return *reply;
  }
  auto wait(SimClient& who, const FileLock& lock, InodeId inode = {}, uint64_t number = 1) {
    return who.begin(WaitLockRequest{.inode = inode ? inode : file_, .lock = lock, .wait = number});
  }
  // The sequence number of this session's recall of that kind, or 0.
  uint64_t recalled(SimClient& who, RecallKind kind) {
    for (const Recall& recall : who.recalls()) {
      if (recall.inode == file_ && recall.kind == kind) return recall.sequence;
    }
    return 0;
  }
  void alive() {
    CHECK(anna_.ask(RenewSessionRequest{.known_term = anna_.term()}));
    CHECK(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
  }

  SimMaster master_{1, short_sessions()};
  SimClient anna_{master_, "anna"};
  SimClient bert_{master_, "bert"};
  InodeId file_, other_;
};

TEST_F(Locks, AnAnswerSaysWhetherAnybodyElseIsThere) {
  MutationReply first = set(anna_, lock(kShared, 0, 9));
  EXPECT_FALSE(first.conflict || first.locked_elsewhere || first.leased_elsewhere);
  MutationReply second = set(bert_, lock(kShared, 20, 29));
  EXPECT_FALSE(second.conflict);
  EXPECT_TRUE(second.locked_elsewhere);
  MutationReply third = set(bert_, lock(kExclusive, 0, 0));
  ASSERT_TRUE(third.conflict);
  EXPECT_EQ(third.conflict->session, anna_.session());
  ASSERT_TRUE(bert_.ask(GetAttributesRequest{.inode = file_}));
  EXPECT_TRUE(set(anna_, lock(kShared, 5, 5)).leased_elsewhere);
}

TEST_F(Locks, WhoeverDecidesByItselfIsRecalledFirst) {
  Result<WriteLeaseReply> leased = anna_.ask(WriteLeaseRequest{.inode = file_});
  ASSERT_TRUE(leased);
  EXPECT_FALSE(leased->locked_elsewhere);
  auto setting_it = bert_.begin_mutation(setting(lock(kShared)));
  EXPECT_FALSE(master_.done(setting_it, milliseconds(300)));
  uint64_t recall = recalled(anna_, RecallKind::kReader);
  ASSERT_NE(recall, 0u);
  // While Anna's lease is recalled, no session gets an exclusive one, not even Anna.
  leased = anna_.ask(WriteLeaseRequest{.inode = file_}, milliseconds(300));
  EXPECT_TRUE(!leased || leased->locked_elsewhere);
  ASSERT_TRUE(anna_.mutate(ReplaceLocksOp{.inode = file_, .locks = {lock(kExclusive, 0, 9)}}));
  anna_.answer(recall);
  ASSERT_TRUE(master_.done(setting_it, milliseconds(500)));
  ASSERT_TRUE(**setting_it);
  EXPECT_TRUE((**setting_it)->conflict);
}

TEST_F(Locks, NoLeaseSaysThatLocksAreFreeWhileAnotherSessionHasSome) {
  set(anna_, lock(kShared));
  Result<WriteLeaseReply> leased = bert_.ask(WriteLeaseRequest{.inode = file_});
  ASSERT_TRUE(leased);
  EXPECT_TRUE(leased->locked_elsewhere);
  set(anna_, lock(kUnlock));  // unlocking needs no recall
  leased = bert_.ask(WriteLeaseRequest{.inode = file_});
  ASSERT_TRUE(leased);
  EXPECT_FALSE(leased->locked_elsewhere);
}

TEST_F(Locks, WhoWaitsIsToldWhenItMayTryAgain) {
  set(anna_, lock(kExclusive));
  auto waiting = wait(bert_, lock(kExclusive));
  EXPECT_FALSE(master_.done(waiting, milliseconds(500)));
  set(anna_, lock(kUnlock));
  ASSERT_TRUE(master_.done(waiting, milliseconds(200)));
  EXPECT_TRUE(**waiting);
  EXPECT_FALSE(set(bert_, lock(kExclusive)).conflict);
}

TEST_F(Locks, WhoWaitsForNothingIsToldAtOnce) {
  auto waiting = wait(bert_, lock(kExclusive));
  EXPECT_TRUE(master_.done(waiting, milliseconds(200)));
}

TEST_F(Locks, OnlyTheFirstOfThoseWhoWouldExcludeOneAnotherIsWoken) {
  SimClient carl(master_, "carl");
  set(anna_, lock(kExclusive));
  auto first = wait(bert_, lock(kExclusive));
  master_.simulator().run_for(milliseconds(50));
  auto second = wait(carl, lock(kExclusive));
  master_.simulator().run_for(milliseconds(50));
  set(anna_, lock(kUnlock));
  ASSERT_TRUE(master_.done(first, milliseconds(200)));
  EXPECT_FALSE(master_.done(second, milliseconds(500)));
  // Bert does not take the lock. After a second, the next waiter gets its turn.
  EXPECT_TRUE(master_.done(second, seconds(2)));
}

TEST_F(Locks, AWaitThatIsCancelledEnds) {
  set(anna_, lock(kExclusive));
  auto waiting = wait(bert_, lock(kExclusive), {}, 5);
  EXPECT_FALSE(master_.done(waiting, milliseconds(200)));
  ASSERT_TRUE(bert_.ask(CancelWaitRequest{.wait = 4}));
  ASSERT_TRUE(anna_.ask(CancelWaitRequest{.wait = 5}));  // the wait of another session
  EXPECT_FALSE(master_.done(waiting, milliseconds(200)));
  ASSERT_TRUE(bert_.ask(CancelWaitRequest{.wait = 5}));
  EXPECT_TRUE(master_.done(waiting, milliseconds(200)));
}

TEST_F(Locks, AWaitThatWasSentAgainReplacesTheFirstAndCanBeCancelled) {
  set(anna_, lock(kExclusive));
  auto first = wait(bert_, lock(kExclusive), {}, 5);
  EXPECT_FALSE(master_.done(first, milliseconds(200)));
  auto again = wait(bert_, lock(kExclusive), {}, 5);
  EXPECT_TRUE(master_.done(first, milliseconds(200)));
  EXPECT_FALSE(master_.done(again, milliseconds(200)));
  ASSERT_TRUE(bert_.ask(CancelWaitRequest{.wait = 5}));
  EXPECT_TRUE(master_.done(again, milliseconds(200)));
}

TEST_F(Locks, ACircleIsFoundAcrossSessions) {
  set(anna_, lock(kExclusive), file_);
  set(bert_, lock(kExclusive), other_);
  auto first = wait(anna_, lock(kExclusive), other_);
  EXPECT_FALSE(master_.done(first, milliseconds(200)));
  auto second = wait(bert_, lock(kShared), file_);
  ASSERT_TRUE(master_.done(second, milliseconds(200)));
  EXPECT_TRUE((**second).failed_with(ErrorCode::kDeadlock));
  EXPECT_FALSE(master_.done(first, milliseconds(200)));
}

TEST_F(Locks, WhoWaitsHasThoseWhoDecideByThemselvesRecalled) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  auto waiting = wait(bert_, lock(kShared));
  EXPECT_FALSE(master_.done(waiting, milliseconds(200)));
  uint64_t recall = recalled(anna_, RecallKind::kReader);
  ASSERT_NE(recall, 0u);
  anna_.answer(recall);
  EXPECT_TRUE(master_.done(waiting, milliseconds(200)));
}

TEST_F(Locks, ASessionThatEndsFreesItsLocksAtOnce) {
  set(anna_, lock(kExclusive));
  auto waiting = wait(bert_, lock(kExclusive));
  EXPECT_FALSE(master_.done(waiting, milliseconds(200)));
  ASSERT_TRUE(anna_.ask(CloseSessionRequest{}));
  ASSERT_TRUE(master_.done(waiting, milliseconds(200)));
  EXPECT_FALSE(set(bert_, lock(kExclusive)).conflict);
}

TEST_F(Locks, TestingSeesWhatIsInTheWay) {
  set(anna_, lock(kShared, 10, 19));
  Result<TestLockReply> found = bert_.ask(TestLockRequest{.inode = file_, .lock = lock(kExclusive)});
  ASSERT_TRUE(found && found->conflict);
  EXPECT_EQ(found->conflict->start, 10u);
  EXPECT_EQ(found->conflict->pid, 77u);
  found = bert_.ask(TestLockRequest{.inode = file_, .lock = lock(kShared)});
  EXPECT_TRUE(found && !found->conflict);
  EXPECT_TRUE(bert_.ask(TestLockRequest{.inode = file_, .lock = lock(kShared, 9, 8)}).failed_with(ErrorCode::kInvalid));
}

TEST_F(Locks, ANewLeaderHasThemAndWaitsForClaims) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = other_}));  // Anna decides about this file's locks
  set(anna_, lock(kExclusive));
  master_.restart();
  Result<RenewSessionReply> renewed = bert_.ask(RenewSessionRequest{.known_term = bert_.term()});
  ASSERT_TRUE(renewed && renewed->reclaim);
  bert_.set_term(renewed->term);
  anna_.set_term(renewed->term);
  ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = renewed->term}));
  auto setting_it = bert_.begin_mutation(setting(lock(kShared), other_));
  EXPECT_FALSE(master_.done(setting_it, milliseconds(300)));  // the new leader does not know Anna's lease yet
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = renewed->term, .leases = {{other_, true}}}));
  EXPECT_FALSE(master_.done(setting_it, milliseconds(300)));
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_THAT(recalls, SizeIs(1));
  EXPECT_EQ(recalls[0].inode, other_);
  anna_.answer(recalls[0].sequence);
  ASSERT_TRUE(master_.done(setting_it, milliseconds(300)));
  EXPECT_TRUE(set(bert_, lock(kShared)).conflict);  // this lock was in the log
}

TEST_F(Locks, ANewAttemptWaitsForTheTurnOfAWokenWaiter) {
  set(anna_, lock(kExclusive));
  auto waiting = wait(bert_, lock(kExclusive));
  EXPECT_FALSE(master_.done(waiting, milliseconds(100)));
  set(anna_, lock(kUnlock));
  ASSERT_TRUE(master_.done(waiting, milliseconds(100)));
  auto again = anna_.begin_mutation(setting(lock(kExclusive)));
  EXPECT_FALSE(master_.done(again, milliseconds(300)));
  EXPECT_FALSE(set(bert_, lock(kExclusive)).conflict);
  ASSERT_TRUE(master_.done(again, milliseconds(100)) && **again);
  EXPECT_TRUE((**again)->conflict);
}

TEST_F(Locks, ARepeatedRequestForTheLeaseKeepsItsPlace) {
  SimClient cora(master_, "cora"), dora(master_, "dora");
  const WriteLeaseRequest request{.inode = file_};
  ASSERT_TRUE(anna_.ask(request));
  auto first = bert_.begin(request);
  master_.simulator().run_for(milliseconds(50));
  auto second = cora.begin(request, milliseconds(400));
  master_.simulator().run_for(milliseconds(50));
  auto third = dora.begin(request);
  ASSERT_TRUE(master_.done(second, milliseconds(600)) && !**second);
  second = cora.begin(request);
  master_.simulator().run_for(milliseconds(50));
  anna_.answer(recalled(anna_, RecallKind::kExclusive));
  ASSERT_TRUE(master_.done(first, milliseconds(100)));
  bert_.answer(recalled(bert_, RecallKind::kExclusive));
  EXPECT_TRUE(master_.done(second, milliseconds(100)) && **second);
  EXPECT_FALSE(master_.done(third, milliseconds(100)));
}

TEST_F(Locks, BreakingAsksTellsAndDoes) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  auto waiting = wait(bert_, lock(kExclusive));
  auto breaking = bert_.begin(BreakLocksRequest{.inode = file_});
  EXPECT_FALSE(master_.done(breaking, milliseconds(300)));
  ASSERT_TRUE(anna_.mutate(ReplaceLocksOp{.inode = file_, .locks = {lock(kExclusive)}}));
  anna_.answer(recalled(anna_, RecallKind::kReader));
  // Anna must know that her locks are broken before the reply. Otherwise she could claim them from a new leader.
  EXPECT_FALSE(master_.done(breaking, milliseconds(300)));
  uint64_t told = recalled(anna_, RecallKind::kLocksBroken);
  ASSERT_NE(told, 0u);
  ASSERT_TRUE(anna_.mutate(ReplaceLocksOp{.inode = file_, .locks = {}}));
  anna_.answer(told, true);
  ASSERT_TRUE(master_.done(breaking, milliseconds(300)));
  ASSERT_TRUE(**breaking);
  ASSERT_THAT((**breaking)->locks, SizeIs(1));
  EXPECT_EQ((**breaking)->locks[0].lock.session, anna_.session());
  ASSERT_THAT((**breaking)->sessions, SizeIs(1));
  EXPECT_EQ((**breaking)->sessions[0].host, "anna");
  EXPECT_TRUE(master_.done(waiting, milliseconds(300)));
  // Anna's lease has not changed.
  Result<WhyReply> why = bert_.ask(WhyRequest{.inode = file_});
  ASSERT_TRUE(why);
  ASSERT_THAT(why->leases, SizeIs(1));
  EXPECT_EQ(why->leases[0].session, anna_.session());
  ASSERT_THAT(why->locks, SizeIs(1));  // Bert stays in the queue during his turn
  EXPECT_EQ(why->locks[0].lock.session, bert_.session());
}

TEST_F(Locks, BreakingLeavesALockToWhoHasWaitedForIt) {
  set(anna_, lock(kExclusive));
  alive();
  auto breaking = bert_.begin(BreakLocksRequest{.inode = file_});
  EXPECT_FALSE(master_.done(breaking, milliseconds(300)));
  uint64_t told = recalled(anna_, RecallKind::kLocksBroken);
  ASSERT_NE(told, 0u);
  ASSERT_TRUE(anna_.mutate(ReplaceLocksOp{.inode = file_, .locks = {}}));
  EXPECT_FALSE(set(bert_, lock(kExclusive)).conflict);
  anna_.answer(told, true);
  ASSERT_TRUE(master_.done(breaking, milliseconds(300)));
  ASSERT_TRUE(**breaking);
  EXPECT_THAT((**breaking)->locks, SizeIs(1));
  EXPECT_TRUE(set(anna_, lock(kExclusive)).conflict);
}

TEST_F(Locks, BreakingWaitsForNobodyForLong) {
  set(anna_, lock(kExclusive));
  alive();
  auto breaking = bert_.begin(BreakLocksRequest{.inode = file_});
  ASSERT_TRUE(master_.done(breaking, seconds(3)));
  ASSERT_TRUE(**breaking);
  EXPECT_THAT((**breaking)->locks, SizeIs(1));
  EXPECT_FALSE(set(bert_, lock(kExclusive)).conflict);
  EXPECT_NE(recalled(anna_, RecallKind::kLocksBroken), 0u);  // the recall waits until Anna returns
}

TEST_F(Locks, ListingAndWhyShowWhoHoldsAndWhoWaits) {
  set(anna_, lock(kExclusive, 0, 9));
  auto waiting = wait(bert_, lock(kShared));
  master_.simulator().run_for(milliseconds(100));
  Result<ListLocksReply> all = bert_.ask(ListLocksRequest{});
  ASSERT_TRUE(all);
  ASSERT_THAT(all->locks, SizeIs(2));
  EXPECT_FALSE(all->locks[0].waits);
  EXPECT_TRUE(all->locks[1].waits);
  EXPECT_THAT(all->sessions, SizeIs(2));
  ASSERT_TRUE(anna_.ask(GetAttributesRequest{.inode = file_}));
  auto changing = bert_.begin_mutation(SetAttributesOp{.inode = file_, .mode = 0600});
  master_.simulator().run_for(milliseconds(100));
  Result<WhyReply> why = bert_.ask(WhyRequest{.inode = file_});
  ASSERT_TRUE(why);
  ASSERT_THAT(why->changes, SizeIs(1));
  EXPECT_EQ(why->changes[0].session, bert_.session());
  EXPECT_EQ(why->changes[0].unanswered, 1u);
  ASSERT_THAT(why->leases, SizeIs(1));
  EXPECT_TRUE(why->leases[0].recalled);
  EXPECT_GE(why->leases[0].recalled_ms, 50u);
  EXPECT_THAT(why->locks, SizeIs(2));
}

TEST_F(Locks, ListingHasPathAndProgramAlsoAfterAnElection) {
  const CreateOp mkdir{.parent = kRootInode, .name = "d", .type = FileType::kDirectory, .mode = 0755};
  const InodeId directory = anna_.mutate(mkdir).value().attributes.inode;
  ASSERT_TRUE(anna_.mutate(RenameOp{.parent = kRootInode, .name = "x", .new_parent = directory, .new_name = "z"}));
  FileLock named = lock(kExclusive);
  named.program = "sqlite3";
  set(anna_, named);
  set(anna_, lock(kShared), other_);
  master_.restart();
  bert_.reconnect();
  const ListLocksReply all = bert_.ask(ListLocksRequest{}).value();
  ASSERT_THAT(all.locks, SizeIs(2));
  EXPECT_EQ(all.locks[0].lock.program, "sqlite3");
  EXPECT_EQ(all.locks[1].lock.program, "");
  EXPECT_THAT(all.files, ::testing::UnorderedElementsAre(LockedFile{file_, "/d/z"}, LockedFile{other_, "/y"}));
}

TEST_F(Locks, ClaimsOfLocksInSomebodysWayAreRefused) {
  set(anna_, lock(kExclusive));
  EXPECT_TRUE(bert_.mutate(ReplaceLocksOp{.inode = file_, .locks = {lock(kShared)}}).failed_with(ErrorCode::kConflict));
  // While another session decides about the file's locks, a claim must wait.
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = other_}));
  auto claimed = bert_.begin_mutation(ReplaceLocksOp{.inode = other_, .locks = {lock(kShared)}});
  EXPECT_FALSE(master_.done(claimed, milliseconds(300)));
}

}  // namespace
}  // namespace cairn
