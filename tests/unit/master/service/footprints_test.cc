// The log has a footprint of each session, so a new leader waits only for what an absent mount may hold.
#include <algorithm>
#include <gtest/gtest.h>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/master/service/recalls.h"

namespace cairn {
namespace {

class FootprintsTest : public ::testing::Test {
 protected:
  static constexpr uint8_t kShift = 2;

  static MasterSettings settings() {
    MasterSettings settings = recalls_settings();
    settings.footprints = {.shift = kShift, .shrink_period_ms = 3000};
    return settings;
  }
  void SetUp() override { pass(seconds(2)); }

  // Anna and Bert renew their sessions meanwhile, unless Anna is absent.
  void pass(Duration time) {
    for (; time > Duration::zero(); time -= milliseconds(500)) {
      master_.simulator().run_for(milliseconds(500));
      ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
      if (anna_is_absent_) continue;
      ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = anna_.term()}));
    }
  }
  // No session holds the result, and no later inode has its bit.
  InodeId make(InodeId parent, const std::string& name, FileType type = FileType::kRegular) {
    SimClient command(master_, "command" + std::to_string(++commands_), "");
    const InodeId made =
        command.mutate(CreateOp{.parent = parent, .name = name, .type = type}).value().attributes.inode;
    CHECK(command.mutate(GrantInodesOp{.count = 1 << kShift}));
    CHECK(command.ask(CloseSessionRequest{}));
    return made;
  }
  static bool given(const Lease& lease) { return lease.duration_ms != 0; }
  Machine& machine() { return master_.server()->machine(); }
  bool has_bit(const SimClient& client, InodeId inode, HoldKind how) {
    return Footprint::decode(machine().footprint(client.session()).value(), kShift).value().has(inode, how);
  }

  SimMaster master_{1, settings()};
  SimClient anna_{master_, "anna"};
  SimClient bert_{master_, "bert"};
  bool anna_is_absent_ = false;
  int commands_ = 0;
};

TEST_F(FootprintsTest, AGrantIsInTheLogBeforeItsReply) {
  const InodeId read = make(kRootInode, "read"), opened = make(kRootInode, "opened");
  EXPECT_FALSE(has_bit(anna_, read, HoldKind::kAny));
  master_.node().disks().at(0).hang_until(master_.simulator().now() + milliseconds(200));
  ASSERT_TRUE(anna_.ask(GetAttributesRequest{.inode = read}));
  EXPECT_TRUE(has_bit(anna_, read, HoldKind::kAny));
  EXPECT_FALSE(has_bit(anna_, read, HoldKind::kExclusive));
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = read}));
  EXPECT_TRUE(has_bit(anna_, read, HoldKind::kExclusive));
  EXPECT_FALSE(has_bit(anna_, opened, HoldKind::kAny));
  ASSERT_TRUE(anna_.ask(OpenRequest{.inode = opened}));
  EXPECT_TRUE(has_bit(anna_, opened, HoldKind::kAny));
  EXPECT_TRUE(has_bit(anna_, anna_.make("new"), HoldKind::kExclusive));
}

TEST_F(FootprintsTest, APageSlotSetsTheExclusiveBit) {
  const InodeId file = make(kRootInode, "f");
  ASSERT_TRUE(anna_.ask(GetAttributesRequest{.inode = file}));
  auto wanted = bert_.begin(WriteLeaseRequest{.inode = file});
  master_.simulator().run_for(milliseconds(100));
  ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file, .renew = true}));
  EXPECT_TRUE(has_bit(anna_, file, HoldKind::kExclusive));
}

TEST_F(FootprintsTest, TheInodesOfAJournalAreInTheLogBeforeOthersCanSeeThem) {
  const InodeId first = anna_.mutate(GrantInodesOp{.count = 100}).value().first_inode;
  const CreateOp directory{.parent = kRootInode, .name = "d", .type = FileType::kDirectory};
  const CreateOp file{
      .parent = anna_.mutate(directory).value().attributes.inode, .name = "f", .inode = InodeId{first.value + 50}};
  EXPECT_FALSE(has_bit(anna_, file.inode, HoldKind::kAny));
  JournalOp journal;
  journal.entries.push_back({.op = file});
  anna_.begin_mutation(journal);
  const auto exists = [&] { return machine().get_attributes(file.inode, ReadMode::kMayBlock).has_value(); };
  ASSERT_TRUE(master_.simulator().run_until(exists, seconds(1)));
  EXPECT_TRUE(has_bit(anna_, file.inode, HoldKind::kExclusive));
}

// With the real size of a bit, 100,000 files have 196 bits.
TEST_F(FootprintsTest, OnlyANewBitCostsALogEntry) {
  constexpr uint64_t kFiles = 40, kTicks = 1;
  std::vector<InodeId> files;
  for (uint64_t i = 0; i < kFiles; ++i)
    files.push_back(bert_.mutate(create(std::to_string(i))).value().attributes.inode);
  const auto entries_to_read_all = [&] {
    pass(milliseconds(500));
    const uint64_t before = machine().applied_index();
    for (const InodeId file : files)
      EXPECT_NE(anna_.ask(GetAttributesRequest{.inode = file}).value().lease.duration_ms, 0u);
    return machine().applied_index() - before;
  };
  EXPECT_LE(entries_to_read_all(), (kFiles >> kShift) + 1 + kTicks);
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = files}));
  EXPECT_LE(entries_to_read_all(), kTicks);
}

TEST_F(FootprintsTest, OnlyUnusedBitsAreCleared) {
  const InodeId kept = make(kRootInode, "kept"), returned = make(kRootInode, "returned");
  const InodeId lowered = make(kRootInode, "lowered"), open = make(kRootInode, "open");
  for (const InodeId file : {kept, returned, lowered})
    ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file}));
  ASSERT_TRUE(anna_.ask(OpenRequest{.inode = open}));
  pass(seconds(8));
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {open}, .lowered = {lowered}}));
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = returned}));
  pass(seconds(5));
  EXPECT_TRUE(has_bit(anna_, kept, HoldKind::kExclusive));
  EXPECT_FALSE(has_bit(anna_, returned, HoldKind::kAny));
  EXPECT_FALSE(has_bit(anna_, lowered, HoldKind::kExclusive));
  EXPECT_TRUE(has_bit(anna_, lowered, HoldKind::kAny));
  EXPECT_TRUE(has_bit(anna_, open, HoldKind::kAny));
}

TEST_F(FootprintsTest, NoBitIsClearedBeforeTheSessionHasReported) {
  const InodeId file = anna_.make("f");
  master_.restart();
  bert_.set_term(bert_.ask(RenewSessionRequest{}).value().term);
  pass(seconds(8));  // Anna renews without a report
  EXPECT_TRUE(has_bit(anna_, file, HoldKind::kExclusive));
}

TEST_F(FootprintsTest, TheRecordEndsWithItsSession) {
  ASSERT_TRUE(machine().footprint(anna_.session()));
  ASSERT_TRUE(anna_.ask(CloseSessionRequest{}));
  anna_is_absent_ = true;
  pass(seconds(2));
  EXPECT_FALSE(machine().footprint(anna_.session()));
}

// Anna is cut off together with the leader. Each inode has a bit of its own.
class AbsentMount : public FootprintsTest {
 protected:
  void SetUp() override {
    make(kRootInode, "first");  // fills the root's bit
    theirs_ = make(kRootInode, "theirs", FileType::kDirectory);
    mine_ = make(kRootInode, "mine", FileType::kDirectory);
    cached_ = make(theirs_, "cached");
    written_ = make(theirs_, "written");
    open_ = make(mine_, "open");
    other_ = make(mine_, "other");
    neighbor_ = make(mine_, "neighbor");
    pass(seconds(2));
    ASSERT_TRUE(anna_.ask(LookupRequest{.parent = theirs_, .name = "cached"}));
    ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = written_}));
    ASSERT_TRUE(anna_.ask(OpenRequest{.inode = open_}));
    ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {open_}}));
  }
  void fail_over(std::vector<HeldLease> berts = {}) {
    anna_is_absent_ = true;
    master_.restart();
    bert_.set_term(bert_.ask(RenewSessionRequest{}).value().term);
    anna_.set_term(bert_.term());
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term(), .leases = std::move(berts)}));
  }
  Result<RenewSessionReply> anna_reports() {
    return anna_.ask(RenewSessionRequest{.known_term = anna_.term(),
                                         .open_inodes = {open_},
                                         .leases = {{theirs_, false}, {cached_, false}, {written_, true}}});
  }
  template <class Request>
  bool passes(Request request) {
    const auto answer = bert_.begin(std::move(request));
    return master_.done(answer, milliseconds(100)) && (*answer)->has_value();
  }
  template <class Request>
  bool waits(Request request) {
    return !master_.done(bert_.begin(std::move(request)), milliseconds(100));
  }
  static MutateRequest change(MetaOp op) { return {.op = std::move(op)}; }
  static MutateRequest chmod(InodeId inode) { return change(SetAttributesOp{.inode = inode, .mode = 0600}); }
  static MutateRequest lock(InodeId inode) {
    return change(SetLockOp{.inode = inode, .lock = {.mode = LockMode::kExclusive}});
  }

  InodeId theirs_, mine_, cached_, written_, open_, other_, neighbor_;
};

TEST_F(AbsentMount, DelaysNoUnrelatedWork) {
  fail_over();
  EXPECT_TRUE(passes(ReadDirectoryRequest{.directory = mine_, .count_max = 10, .plus = true}));
  EXPECT_TRUE(given(bert_.ask(OpenRequest{.inode = other_}, milliseconds(100)).value().lease));
  EXPECT_TRUE(passes(lock(other_)));
  EXPECT_TRUE(passes(WriteLeaseRequest{.inode = other_}));
  EXPECT_TRUE(passes(change(CommitOp{.inode = other_, .size_at_least = 5})));
  EXPECT_TRUE(passes(CloseRequest{.inodes = {other_}}));
  EXPECT_TRUE(passes(change(CreateOp{.parent = mine_, .name = "new", .open = true})));
  EXPECT_TRUE(passes(change(RenameOp{.parent = mine_, .name = "new", .new_parent = mine_, .new_name = "other"})));
  EXPECT_TRUE(passes(change(UnlinkOp{.parent = mine_, .name = "other"})));
  EXPECT_TRUE(anna_reports());
}

TEST_F(AbsentMount, DelaysReadsOnlyOfWhatItMayWrite) {
  fail_over();
  EXPECT_TRUE(passes(GetAttributesRequest{.inode = cached_}));
  EXPECT_TRUE(passes(lock(cached_)));
  EXPECT_FALSE(given(bert_.ask(LookupRequest{.parent = theirs_, .name = "written"}).value().lease));
  EXPECT_TRUE(waits(GetAttributesRequest{.inode = written_}));
  EXPECT_TRUE(waits(lock(written_)));
  EXPECT_TRUE(waits(WaitLockRequest{.inode = written_, .lock = {.mode = LockMode::kExclusive}}));
  EXPECT_TRUE(anna_reports());
}

TEST_F(AbsentMount, DelaysChangesOfWhatItMayHold) {
  fail_over();
  EXPECT_TRUE(waits(chmod(cached_)));
  EXPECT_TRUE(waits(WriteLeaseRequest{.inode = cached_}));
  EXPECT_TRUE(waits(change(CommitOp{.inode = cached_, .size_at_least = 5})));
  EXPECT_TRUE(waits(change(CreateOp{.parent = theirs_, .name = "new"})));
  EXPECT_TRUE(waits(change(RmdirOp{.parent = kRootInode, .name = "theirs"})));
  EXPECT_TRUE(waits(change(UnlinkOp{.parent = mine_, .name = "open"})));
  EXPECT_TRUE(anna_reports()) << "no change has begun";
  master_.simulator().run_for(milliseconds(100));
  EXPECT_EQ(machine().orphan_holders(open_, ReadMode::kMayBlock).value(), std::vector{anna_.session()});
}

// Anna has had these leases, and their bits are not cleared yet.
TEST_F(AbsentMount, HoldsNothingThatConflictsWithAReport) {
  ASSERT_TRUE(anna_.mutate(GrantInodesOp{.count = 1}));
  for (const InodeId inode : {other_, neighbor_, theirs_}) {
    ASSERT_TRUE(anna_.ask(WriteLeaseRequest{.inode = inode}));
    ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = inode}));
  }
  fail_over({{other_, true}, {neighbor_, false}, {theirs_, false}});
  EXPECT_TRUE(passes(LookupRequest{.parent = theirs_, .name = "cached"}));
  EXPECT_TRUE(waits(chmod(theirs_)));
  EXPECT_TRUE(waits(GetAttributesRequest{.inode = neighbor_})) << "Anna may have the page slot";
  EXPECT_TRUE(passes(chmod(other_)));
  EXPECT_TRUE(passes(ReleaseWriteLeaseRequest{.inode = other_}));
  EXPECT_TRUE(passes(chmod(other_)));
  EXPECT_TRUE(waits(change(UnlinkOp{.parent = mine_, .name = "other"}))) << "Anna may have it open";
}

TEST_F(AbsentMount, MayBeginItsReportAgain) {
  fail_over();
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = anna_.term(), .more = true, .leases = {{written_, true}}}));
  EXPECT_TRUE(waits(chmod(written_)));
  EXPECT_TRUE(anna_reports());
}

TEST_F(AbsentMount, GetsNoLeaseBeforeItsReport) {
  fail_over();
  const Result<EntryReply> entry = anna_.ask(LookupRequest{.parent = mine_, .name = "other"});
  ASSERT_TRUE(entry);
  EXPECT_FALSE(given(entry->lease) || given(entry->parent_lease));
  const auto changed = anna_.begin(chmod(other_));
  EXPECT_FALSE(master_.done(changed, milliseconds(100)));
  ASSERT_TRUE(anna_reports());
  EXPECT_TRUE(master_.done(changed, milliseconds(100)));
}

TEST_F(AbsentMount, KeepsAFileWhoseCreationHadNoAnswer) {
  anna_.begin_mutation(CreateOp{.parent = mine_, .name = "new", .open = true});
  InodeId file;
  const auto exists = [&] {
    file = machine().lookup(mine_, "new", ReadMode::kMayBlock).value().attributes.inode;
    return file != InodeId();
  };
  ASSERT_TRUE(master_.simulator().run_until(exists, seconds(1)));
  fail_over({{mine_, true}});
  ASSERT_FALSE(has_bit(anna_, file, HoldKind::kAny));
  EXPECT_TRUE(waits(change(UnlinkOp{.parent = mine_, .name = "new"})));
}

TEST_F(AbsentMount, AfterItsLapseEndsOnlyForWhatItMayWrite) {
  fail_over();
  const auto changed = bert_.begin(chmod(cached_));
  pass(seconds(2));
  EXPECT_FALSE(changed->has_value());
  pass(seconds(3));
  ASSERT_TRUE(changed->has_value() && **changed);
  EXPECT_TRUE(machine().session(anna_.session()).value().lapsed);
  EXPECT_TRUE(passes(GetAttributesRequest{.inode = written_}));
  EXPECT_FALSE(machine().session(anna_.session()));
}

TEST_F(AbsentMount, AfterItsLapseDropsWhatWasChanged) {
  fail_over();
  pass(seconds(5));
  fail_over();
  EXPECT_TRUE(passes(WriteLeaseRequest{.inode = cached_}));
  EXPECT_EQ(anna_reports().value().duration_ms, 1u);
  EXPECT_EQ(std::ranges::count(anna_.recalls(), cached_, &Recall::inode), 1);
}

// Bert had the page slot, and Anna may have pages of the same file.
TEST_F(AbsentMount, IsAskedAgainForAFileWhosePagesWereBeingWritten) {
  fail_over({{cached_, false, true}});
  EXPECT_EQ(bert_.recalls().size(), 1u);
  const auto committed = bert_.begin_mutation(CommitOp{.inode = cached_, .size_at_least = 5});
  EXPECT_FALSE(master_.done(committed, milliseconds(100)));
  ASSERT_TRUE(anna_reports());
  EXPECT_TRUE(master_.done(committed, milliseconds(100)));
  EXPECT_EQ(std::ranges::count(anna_.recalls(), cached_, &Recall::inode), 1);
  EXPECT_FALSE(master_.done(anna_.begin(WriteLeaseRequest{.inode = cached_, .renew = true}), milliseconds(100)));
}

// Anna would write her pages without asking again, over what others have written since.
TEST_F(AbsentMount, EndsIfItLapsesWithAReportedPageSlot) {
  fail_over();
  ASSERT_TRUE(
      anna_.ask(RenewSessionRequest{.known_term = anna_.term(), .more = true, .leases = {{cached_, false, true}}}));
  pass(seconds(10));
  EXPECT_FALSE(machine().session(anna_.session()));
}

}  // namespace
}  // namespace cairn
