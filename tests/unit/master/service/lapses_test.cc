// The sessions of silent mounts: what they keep, what ends them, and how they return.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/runtime/listener_metrics.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::SimClient;
using testing::SimMaster;

// Anna falls silent.
class LapsesTest : public ::testing::Test {
 protected:
  static constexpr Duration kSessionTime = 3s;
  static inline const FileLock kLock{.owner = 7, .mode = LockMode::kExclusive, .end = kLockRangeEnd};

  explicit LapsesTest(Duration grace = 1h) : master_(1, {.session_time = kSessionTime, .session_grace = grace}) {
    renew(anna_);
    file_ = make("f");
  }

  // Returns the granted time in milliseconds.
  uint32_t renew(SimClient& mount, std::vector<HeldLease> leases = {}) {
    const RenewSessionReply reply = mount.ask(renewal(mount, std::move(leases))).value();
    mount.set_term(reply.term);
    return reply.duration_ms;
  }
  RenewSessionRequest renewal(const SimClient& mount, std::vector<HeldLease> leases = {}) const {
    return {.known_term = mount.term(), .leases = std::move(leases)};
  }
  // Only Bert renews meanwhile.
  void pass(Duration time) {
    for (; time > 0s; time -= 1s) {
      renew(bert_);
      master_.simulator().run_for(std::min<Duration>(time, 1s));
    }
  }
  void fall_silent() {
    pass(kSessionTime + 1500ms);
    ASSERT_TRUE(has_lapsed(anna_));
  }
  void elect() {
    master_.restart();
    renew(bert_);
    renew(bert_);
  }
  bool lives(const SimClient& mount) { return master_.server()->machine().session(mount.session()).has_value(); }
  bool has_lapsed(const SimClient& mount) {
    return master_.server()->machine().session(mount.session()).value_or(SessionRecord()).lapsed;
  }
  // No session keeps a lease of the new inode or of its directory.
  InodeId make(const std::string& name, FileType type = FileType::kRegular) {
    const CreateOp create{.parent = kRootInode, .name = name, .type = type, .mode = 0755};
    const InodeId inode = bert_.mutate(create).value().attributes.inode;
    CHECK(bert_.ask(ReturnLeasesRequest{.term = bert_.term(), .inodes = {inode, kRootInode}}));
    return inode;
  }
  static bool reads(SimClient& mount, InodeId inode) {
    return mount.ask(GetAttributesRequest{.inode = inode}).value().lease.duration_ms != 0;
  }
  void lock(SimClient& mount) { ASSERT_FALSE(mount.mutate(SetLockOp{.inode = file_, .lock = kLock}).value().conflict); }
  template <class Waiting>
  bool succeeds_soon(const Waiting& answer) {
    return master_.done(answer, 200ms) && answer->value().has_value();
  }
  SimClient::Waiting<MutateRequest> truncate() {
    return bert_.begin_mutation(SetAttributesOp{.inode = file_, .size = 5});
  }
  std::string last_event() {
    pass(2s);
    return bert_.ask(EventsRequest{}).value().events.back().text;
  }

  SimMaster master_;
  SimClient anna_{master_, "anna"}, bert_{master_, "bert"};
  InodeId file_;
};

// ---------------------------------------------------------------- what a silent mount keeps

TEST_F(LapsesTest, NoNeedEndsASessionWhileConnectionsAreDropped) {
  lock(anna_);
  fall_silent();
  const auto overflow_for = [this](int seconds) {
    for (; seconds > 0; --seconds) {
      dropped_connections(master_.node().metrics()).add();
      pass(1s);
    }
  };
  overflow_for(2);
  const auto locked = bert_.begin_mutation(SetLockOp{.inode = file_, .lock = kLock});
  overflow_for(10);
  EXPECT_TRUE(lives(anna_));
  pass(kSessionTime + 2s);
  EXPECT_FALSE(lives(anna_));
  EXPECT_TRUE(succeeds_soon(locked));
}

// Anna cannot answer the recall, because she must commit her data first.
TEST_F(LapsesTest, AMountThatWaitsForTheLeadersDiskLosesNothing) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  const auto truncated = truncate();
  master_.simulator().run_for(100ms);
  master_.node().disks().at(0).hang_until(master_.simulator().now() + 4 * kSessionTime);
  EXPECT_GT(renew(anna_), 2000u);
  pass(2s);
  EXPECT_TRUE(lives(anna_));
  EXPECT_FALSE(has_lapsed(anna_));
  pass(kSessionTime);
  EXPECT_FALSE(lives(anna_)) << "her time runs again";
}

TEST_F(LapsesTest, ASilentMountKeepsItsLockAndItsExclusiveLease) {
  lock(anna_);
  const InodeId written = make("g");
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = written}));
  pass(20s);
  ASSERT_TRUE(bert_.ask(ListLocksRequest{.inode = written}));  // no need
  const StatusReply status = bert_.ask(StatusRequest{}).value();
  ASSERT_EQ(status.silent_mounts.size(), 1U);
  EXPECT_EQ(status.silent_mounts[0].host, "anna");
  EXPECT_EQ(status.silent_mounts[0].locked_files, 1U);
  EXPECT_EQ(status.silent_mounts[0].exclusive_leases, 1U);
  EXPECT_GE(status.silent_mounts[0].idle_ms, 19'000U);

  EXPECT_EQ(renew(anna_), 3000U);
  EXPECT_FALSE(has_lapsed(anna_));
  EXPECT_EQ(bert_.ask(StatusRequest{}).value().silent_total, 0U);
  EXPECT_EQ(master_.server()->machine().locks(file_).all().size(), 1U);
}

TEST_F(LapsesTest, ACommandDoesNotLapse) {
  SimClient command(master_, "command", "");
  renew(command);
  master_.simulator().run_for(kSessionTime + 1500ms);
  EXPECT_TRUE(has_lapsed(anna_));
  EXPECT_FALSE(lives(command));
}

struct ShortGraceTest : LapsesTest {
  ShortGraceTest() : LapsesTest(10s) {}
};
TEST_F(ShortGraceTest, TheSessionEndsAfterTheGrace) {
  pass(9s);
  EXPECT_TRUE(lives(anna_));
  pass(3s);
  EXPECT_FALSE(lives(anna_));
}

struct NoGraceTest : LapsesTest {
  NoGraceTest() : LapsesTest(0s) {}
};
TEST_F(NoGraceTest, TheSessionEndsWithItsTime) {
  EXPECT_FALSE(anna_.ask(renewal(anna_)).value().lapses);
  pass(kSessionTime + 1500ms);
  EXPECT_FALSE(lives(anna_));
}

struct LapsesWithoutGrace : LapsesTest {
  LapsesWithoutGrace() : LapsesTest(0s) {}
};
TEST_F(LapsesWithoutGrace, TheSessionEndsWithItsTime) {
  EXPECT_FALSE(master_.server()->machine().session(anna_.session())->owner);
  pass(kSessionTime + 1500ms);
  EXPECT_FALSE(lives(anna_));
}

// ---------------------------------------------------------------- shared leases

TEST_F(LapsesTest, AChangePassesAVoidLeaseAndTheMountGetsNoTimeBeforeItsRecall) {
  const InodeId untouched = make("g");
  ASSERT_TRUE(reads(anna_, file_) && reads(anna_, untouched));
  fall_silent();
  EXPECT_TRUE(succeeds_soon(truncate()));
  EXPECT_TRUE(succeeds_soon(truncate()));

  EXPECT_EQ(renew(anna_), 1U);
  EXPECT_FALSE(reads(anna_, make("h")));
  const std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1U);
  EXPECT_EQ(recalls[0].inode, file_);
  EXPECT_EQ(recalls[0].kind, RecallKind::kContent);
  const auto renewed = anna_.begin(renewal(anna_));
  anna_.answer(recalls[0].sequence);
  ASSERT_TRUE(succeeds_soon(renewed));
  EXPECT_EQ((**renewed)->duration_ms, 3000U);

  // The untouched lease counts again.
  const auto changed = bert_.begin_mutation(SetAttributesOp{.inode = untouched, .mode = 0600});
  EXPECT_FALSE(succeeds_soon(changed));
}

// The mount renews after the recall was sent, so the recall is overdue before the session's time in the log is over.
TEST_F(LapsesTest, AnUnansweredRecallOfASharedLeaseEndsNoSession) {
  ASSERT_TRUE(reads(anna_, file_));
  const auto cut = truncate();
  pass(1s);
  renew(anna_);
  pass(kSessionTime - 1s);
  EXPECT_TRUE(succeeds_soon(cut));
  pass(10s);
  EXPECT_TRUE(has_lapsed(anna_));
}

TEST_F(LapsesTest, AMountThatRenewsButAnswersNoRecallLosesItsSession) {
  const std::vector<InodeId> files = {file_, make("g"), make("h")};
  for (const InodeId file : files)
    ASSERT_TRUE(reads(anna_, file));
  fall_silent();
  EXPECT_TRUE(succeeds_soon(truncate()));
  EXPECT_EQ(renew(anna_), 1U);
  for (const InodeId file : files) {  // further missed recalls give it no more time
    EXPECT_TRUE(lives(anna_));
    const auto renewed = anna_.begin(renewal(anna_));
    master_.simulator().run_for(100ms);
    ASSERT_TRUE(bert_.mutate(SetAttributesOp{.inode = file, .mode = 0600}));
    pass(1s);
  }
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, AReturningMountReportsAnOpenFileWithoutWaitingForItsWriter) {
  ASSERT_TRUE(reads(anna_, file_));
  fall_silent();
  ASSERT_TRUE(bert_.ask(WriteLeaseRequest{.inode = file_}));
  EXPECT_TRUE(succeeds_soon(anna_.begin(OpenRequest{.inode = file_, .is_open = true})));
  EXPECT_TRUE(bert_.recalls().empty());
}

TEST_F(LapsesTest, StalePagesOfAMappingAreNotWritten) {
  ASSERT_TRUE(reads(anna_, file_));
  fall_silent();
  EXPECT_TRUE(succeeds_soon(truncate()));
  EXPECT_EQ(anna_.ask(WriteLeaseRequest{.inode = file_}).code(), ErrorCode::kOverload);
  renew(anna_);
  EXPECT_EQ(anna_.ask(WriteLeaseRequest{.inode = file_, .renew = true}).code(), ErrorCode::kIo);
}

TEST_F(LapsesTest, AMountWithAPageSlotIsNotPassed) {
  ASSERT_TRUE(reads(anna_, file_));
  const auto cut = truncate();
  pass(1s);
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_, .renew = true}));
  pass(kSessionTime);
  EXPECT_TRUE(succeeds_soon(cut));
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, AnEarlierPageSlotIsNoNeed) {
  ASSERT_TRUE(reads(anna_, file_));
  const auto cut = truncate();
  pass(1s);
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_, .renew = true}));
  anna_.answer(anna_.recalls().at(0).sequence);
  ASSERT_TRUE(succeeds_soon(cut));
  ASSERT_TRUE(reads(anna_, file_));
  const auto again = truncate();
  pass(kSessionTime + 1500ms);
  EXPECT_TRUE(succeeds_soon(again));
  EXPECT_TRUE(lives(anna_));
}

TEST_F(LapsesTest, ANewLeaderTrustsNoVoidLease) {
  ASSERT_TRUE(reads(anna_, file_));
  fall_silent();
  EXPECT_TRUE(succeeds_soon(truncate()));
  elect();
  EXPECT_EQ(renew(anna_), 1U);
  EXPECT_EQ(renew(anna_, {{file_, false}}), 1U);
  const std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1U);
  EXPECT_EQ(recalls[0].kind, RecallKind::kContent);
  anna_.answer(recalls[0].sequence);
  EXPECT_EQ(renew(anna_), 3000U);
}

// ---------------------------------------------------------------- needs

TEST_F(LapsesTest, AReaderOfItsExclusiveLeaseEndsTheSession) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  fall_silent();
  EXPECT_TRUE(succeeds_soon(bert_.begin(GetAttributesRequest{.inode = file_})));
  EXPECT_FALSE(lives(anna_));
  EXPECT_THAT(last_event(), HasSubstr("anna:/mnt was ended, because it held inode " + to_string(file_)));
}

TEST_F(LapsesTest, ANewLeaderDoesNotWaitForASilentHolder) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  fall_silent();
  elect();
  EXPECT_TRUE(lives(anna_));
  EXPECT_TRUE(succeeds_soon(bert_.begin(GetAttributesRequest{.inode = file_})));
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, OnlyAConflictingLockEndsTheSession) {
  ASSERT_TRUE(anna_.mutate(SetLockOp{.inode = file_, .lock = {.owner = 7, .mode = LockMode::kShared, .end = 9}}));
  fall_silent();
  ASSERT_TRUE(bert_.mutate(SetLockOp{.inode = file_, .lock = {.owner = 7, .mode = LockMode::kShared, .end = 9}}));
  EXPECT_TRUE(lives(anna_));
  lock(bert_);
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, ATestOfItsLockEndsTheSession) {
  lock(anna_);
  fall_silent();
  EXPECT_FALSE(bert_.ask(TestLockRequest{.inode = file_, .lock = kLock}).value().conflict);
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, AWaitForItsLockEndsTheSessionWhenItLapses) {
  lock(anna_);
  const auto waits = bert_.begin(WaitLockRequest{.inode = file_, .lock = kLock, .wait = 1});
  pass(kSessionTime + 1500ms);
  EXPECT_TRUE(succeeds_soon(waits));
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, BreakingItsLockEndsTheSession) {
  lock(anna_);
  fall_silent();
  const BreakLocksReply broken = bert_.ask(BreakLocksRequest{.inode = file_}).value();
  ASSERT_EQ(broken.sessions.size(), 1U);
  EXPECT_EQ(broken.sessions[0].host, "anna");
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, TheFirstMountThatReturnsDoesNotEndTheOthers) {
  SimClient cora(master_, "cora");
  renew(cora);
  lock(anna_);
  fall_silent();
  renew(cora);
  const auto tried = cora.begin_mutation(SetLockOp{.inode = file_, .lock = kLock});
  pass(kSessionTime - 1s);
  EXPECT_EQ(renew(anna_), 3000U);
  ASSERT_TRUE(succeeds_soon(tried));
  EXPECT_TRUE((**tried)->conflict);
  pass(2s);
  EXPECT_TRUE(lives(anna_));
}

TEST_F(LapsesTest, ItsClaimCanBeTaken) {
  const ClaimOp take{.directory = make("d", FileType::kDirectory), .user = {.admin = true}};
  ASSERT_TRUE(anna_.mutate(take));
  EXPECT_EQ(bert_.mutate(take).code(), ErrorCode::kBusy);
  fall_silent();
  EXPECT_TRUE(bert_.mutate(take));
}

TEST_F(LapsesTest, ACommandsSnapshotEndsASilentWriter) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  fall_silent();
  SimClient command(master_, "command", "");
  const auto made = command.begin_mutation(SnapshotOp{.directory = kRootInode, .name = "s", .user = {.admin = true}});
  pass(2s);
  EXPECT_TRUE(succeeds_soon(made));
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, AScheduleEndsASilentWriterOnlyAfterFiveMinutes) {
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file_}));
  fall_silent();
  const SetTreeOp schedule{.directory = kRootInode, .schedule = Schedule{.every_ms = 60'000}, .user = {.admin = true}};
  ASSERT_TRUE(bert_.mutate(schedule));
  pass(290s);
  EXPECT_TRUE(lives(anna_));
  pass(20s);
  EXPECT_FALSE(lives(anna_));
}

TEST_F(LapsesTest, TheSessionOfAMirrorsSenderEndsInstead) {
  const SimClient sender(master_, "sender", "send");
  fall_silent();
  pass(2 * kSessionTime);
  EXPECT_FALSE(lives(sender));
}

TEST_F(LapsesTest, MountingAgainEndsTheOldSession) {
  fall_silent();
  ASSERT_TRUE(bert_.ask(OpenSessionRequest{.host = "anna", .mountpoint = "/mnt"}));
  ASSERT_TRUE(anna_.ask(OpenSessionRequest{.host = "anna", .mountpoint = "/other"}));
  pass(2s);
  EXPECT_TRUE(lives(anna_));
  ASSERT_TRUE(anna_.ask(OpenSessionRequest{.host = "anna", .mountpoint = "/mnt"}));
  pass(2s);
  EXPECT_FALSE(lives(anna_));
}

}  // namespace
}  // namespace cairn
