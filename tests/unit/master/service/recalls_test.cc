// Recalls through the master's service: what waits for the answers, for how long, and what is visible meanwhile.
#include "tests/unit/master/service/recalls.h"

#include <algorithm>
#include <gtest/gtest.h>

#include "common/runtime/listener_metrics.h"

namespace cairn {
namespace {

TEST_F(RecallsTest, AChangeWaitsForTheHoldersAnswer) {
  auto waiting = anna_.begin(TakeRecallsRequest{});
  Result<EntryReply> missing = anna_.lookup("x");
  ASSERT_TRUE(missing);
  ASSERT_TRUE(given(missing->parent_lease));
  auto made = bert_.begin_mutation(create("x"));
  ASSERT_TRUE(master_.done(waiting, milliseconds(500)));  // the recall arrives immediately
  ASSERT_TRUE(**waiting);
  ASSERT_EQ((**waiting)->recalls.size(), 1u);
  Recall recall = (**waiting)->recalls[0];
  EXPECT_EQ(recall.kind, RecallKind::kName);
  EXPECT_EQ(recall.inode, kRootInode);
  EXPECT_EQ(recall.name, "x");
  EXPECT_GT(recall.sequence, missing->parent_lease.sequence);
  EXPECT_FALSE(master_.done(made, milliseconds(500)));
  anna_.answer(recall.sequence);
  ASSERT_TRUE(master_.done(made, milliseconds(500)));
  ASSERT_TRUE(**made);
  EXPECT_TRUE(given((**made)->parent_lease));
  EXPECT_TRUE(given(anna_.lookup("x")->parent_lease));
}

TEST_F(RecallsTest, ReadsDuringAChangeSeeTheOldStateAndGetNoLease) {
  InodeId file = anna_.mutate(create("x"))->attributes.inode;
  auto set = bert_.begin_mutation(SetAttributesOp{.inode = file, .mode = 0600});
  master_.simulator().run_for(milliseconds(100));
  ASSERT_EQ(anna_.recalls().size(), 1u);
  Result<AttributesReply> seen = anna_.ask(GetAttributesRequest{.inode = file});
  ASSERT_TRUE(seen);
  EXPECT_EQ(seen->attributes.mode, 0644u);
  EXPECT_FALSE(given(seen->lease));
  Result<EntryReply> entry = anna_.lookup("x");
  EXPECT_FALSE(given(entry->lease));
  EXPECT_TRUE(given(entry->parent_lease));  // the directory is not being changed
  Result<ReadDirectoryReply> page =
      anna_.ask(ReadDirectoryRequest{.directory = kRootInode, .count_max = 10, .plus = true});
  ASSERT_EQ(page->entries.size(), 1u);
  EXPECT_FALSE(page->entries[0].leased);
  EXPECT_TRUE(given(page->lease));
  anna_.answer(anna_.recalls().at(0).sequence);
  ASSERT_TRUE(master_.done(set, milliseconds(500)));
  seen = anna_.ask(GetAttributesRequest{.inode = file});
  EXPECT_EQ(seen->attributes.mode, 0600u);
  EXPECT_TRUE(given(seen->lease));
  page = anna_.ask(ReadDirectoryRequest{.directory = kRootInode, .count_max = 10, .plus = true});
  EXPECT_TRUE(page->entries[0].leased);
}

TEST_F(RecallsTest, WrongLateAndDoubledAnswersChangeNothing) {
  anna_.hold_root();
  auto made = bert_.begin_mutation(create("x"));
  master_.simulator().run_for(milliseconds(100));
  uint64_t sequence = anna_.recalls().at(0).sequence;
  anna_.answer(sequence + 7);
  bert_.answer(sequence);  // this recall is Anna's
  ASSERT_TRUE(anna_.ask(AnswerRecallsRequest{.term = anna_.term() + 1, .answers = {{sequence}}}));  // for another term
  EXPECT_FALSE(master_.done(made, milliseconds(500)));
  anna_.answer(sequence);
  ASSERT_TRUE(master_.done(made, milliseconds(500)));
  anna_.hold_root();
  auto second = bert_.begin_mutation(UnlinkOp{.parent = kRootInode, .name = "x"});
  master_.simulator().run_for(milliseconds(100));
  anna_.answer(sequence);  // a repeated answer does not count for the new recall
  EXPECT_FALSE(master_.done(second, milliseconds(500)));
  for (const Recall& recall : anna_.recalls())
    anna_.answer(recall.sequence);
  EXPECT_TRUE(master_.done(second, milliseconds(500)));
}

TEST_F(RecallsTest, ASilentHolderIsFencedWhenItsTimeIsOver) {
  anna_.hold_root();
  auto made = bert_.begin_mutation(create("x"));
  TimePoint asked = now();
  TimePoint believes{};
  while (!made->has_value() && now() < asked + seconds(20)) {
    // Bert stays alive, and has no recalls to answer.
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
    TimePoint sent = now();
    Result<RenewSessionReply> renewed = anna_.ask(RenewSessionRequest{.known_term = anna_.term()});
    if (renewed) believes = std::max(believes, sent + milliseconds(renewed->duration_ms));
    master_.simulator().run_for(milliseconds(200));
  }
  ASSERT_TRUE(made->has_value());
  ASSERT_TRUE(**made);
  // The change happens when Anna no longer relies on her session, and not much later.
  EXPECT_GE(now(), believes);
  EXPECT_GE(now() - asked, seconds(3));
  EXPECT_LE(now() - asked, milliseconds(4500));
  EXPECT_LE(believes - asked, milliseconds(3100));
  Result<RenewSessionReply> late = anna_.ask(RenewSessionRequest{.known_term = anna_.term()});
  for (int i = 0; i < 5 && late.failed_with(ErrorCode::kUnavailable); ++i)
    late = anna_.ask(RenewSessionRequest{.known_term = anna_.term()});
  EXPECT_TRUE(late.failed_with(ErrorCode::kSessionEnded));
  EXPECT_NE(master_.node().metrics().render().find("cairn_master_sessions_fenced_total 1"), std::string::npos);
}

// Clients repeat their requests before a session expires.
TEST_F(RecallsTest, AskingAgainDoesNotGiveTheSilentMoreTime) {
  anna_.hold_root();
  auto made = bert_.begin(MutateRequest{.op = create("x")}, milliseconds(700));
  TimePoint asked = now();
  while (now() < asked + seconds(20)) {
    ASSERT_TRUE(master_.done(made, seconds(1)));
    if (**made) break;
    made = bert_.begin_again(create("x"), milliseconds(700));
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
    // Anna stays alive and gets all recalls, but answers none.
    if (now() < asked + seconds(2)) ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = anna_.term()}));
  }
  ASSERT_TRUE(**made);
  EXPECT_GE(now() - asked, seconds(3));
  EXPECT_LE(now() - asked, seconds(5));
}

// Anna waits for a handshake: she neither renews her session nor answers.
class OverflowTest : public RecallsTest {
 protected:
  void overflow_for(Duration time) {
    for (const TimePoint end = now() + time; now() < end;) {
      dropped_connections(master_.node().metrics()).add();
      ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
      master_.simulator().run_for(milliseconds(500));
    }
  }
};

TEST_F(OverflowTest, NobodysSilenceCountsWhileConnectionsAreDropped) {
  anna_.hold_root();
  auto made = bert_.begin_mutation(create("x"));
  overflow_for(seconds(20));
  master_.simulator().run_for(seconds(1));
  EXPECT_FALSE(made->has_value());
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = anna_.term()}));
  anna_.answer(anna_.recalls().at(0).sequence);
  ASSERT_TRUE(master_.done(made, seconds(1)));
  EXPECT_TRUE(**made);
}

TEST_F(OverflowTest, AFloodKeepsADeadMountForOnlyAMinute) {
  anna_.hold_root();
  auto made = bert_.begin(MutateRequest{.op = create("x")}, seconds(100));
  overflow_for(seconds(58));
  EXPECT_FALSE(made->has_value());
  overflow_for(seconds(6));
  ASSERT_TRUE(made->has_value());
  EXPECT_TRUE(**made);
}

TEST_F(RecallsTest, WhileTheMasterIsStoppedNobodysSilenceCounts) {
  anna_.hold_root();
  auto made = bert_.begin_mutation(create("x"));
  master_.simulator().run_for(milliseconds(500));
  master_.node().pause();
  master_.simulator().run_for(seconds(8));
  master_.node().resume();
  ASSERT_TRUE(master_.done(made, seconds(1)));
  EXPECT_TRUE((**made).failed_with(ErrorCode::kUnavailable));  // the connection was closed
  made = bert_.begin_again(create("x"), seconds(60));
  EXPECT_FALSE(master_.done(made, milliseconds(500)));
  EXPECT_FALSE(anna_.recalls().empty());  // Anna's session has not ended
  // At the master, the first attempt continues, and the second one follows it.
  for (int i = 0; i < 2; ++i) {
    for (const Recall& recall : anna_.recalls())
      anna_.answer(recall.sequence);
    master_.simulator().run_for(milliseconds(100));
  }
  ASSERT_TRUE(master_.done(made, milliseconds(500)));
  EXPECT_TRUE(**made);
  EXPECT_NE(master_.node().metrics().render().find("cairn_master_sessions_fenced_total 0"), std::string::npos);
}

// The writer has lowered its lease, but still has pages that were stored through a mapping.
TEST_F(RecallsTest, WhoIsAskedCommitsFirstWhatItStillHas) {
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = file, .keep_shared = true}));
  auto bert = bert_.begin(WriteLeaseRequest{.inode = file});
  EXPECT_FALSE(master_.done(bert, milliseconds(200)));
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1u);
  EXPECT_EQ(recalls[0].kind, RecallKind::kContent);
  ASSERT_TRUE(anna_.mutate(CommitOp{.inode = file, .size_at_least = 77}));
  EXPECT_FALSE(bert->has_value());
  anna_.answer(recalls[0].sequence);
  ASSERT_TRUE(master_.done(bert, milliseconds(500)));
  ASSERT_TRUE(**bert);
  EXPECT_EQ((**bert)->attributes.size, 77u);
}

// Several sessions may have such pages of one chunk, even the one that asks for the lease. Only one writes at a time,
// and they must not wait for each other in a circle.
TEST_F(RecallsTest, OneAfterTheOtherWritesWhatItHasStored) {
  SimClient cora(master_, "cora");
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = file, .keep_shared = true}));
  ASSERT_TRUE(given(bert_.ask(GetAttributesRequest{.inode = file})->lease));
  ASSERT_TRUE(given(cora.ask(GetAttributesRequest{.inode = file})->lease));
  EXPECT_TRUE(anna_.ask(WriteLeaseRequest{.inode = file, .renew = true}).failed_with(ErrorCode::kWait));
  auto bert = bert_.begin(WriteLeaseRequest{.inode = file});
  EXPECT_FALSE(master_.done(bert, milliseconds(200)));
  Result<WriteLeaseReply> anna = anna_.ask(WriteLeaseRequest{.inode = file, .renew = true});
  ASSERT_TRUE(anna);
  EXPECT_FALSE(given(anna->lease));
  auto next = cora.begin(WriteLeaseRequest{.inode = file, .renew = true});
  EXPECT_FALSE(master_.done(next, milliseconds(200)));
  ASSERT_TRUE(anna_.mutate(CommitOp{.inode = file, .size_at_least = 77}));
  EXPECT_TRUE(bert_.recalls().empty());
  anna_.answer(anna_.recalls().at(0).sequence);
  ASSERT_TRUE(master_.done(next, milliseconds(200)));
  EXPECT_EQ((**next)->attributes.size, 77u);
  ASSERT_TRUE(cora.mutate(CommitOp{.inode = file, .size_at_least = 88}));
  EXPECT_FALSE(bert->has_value());
  cora.answer(cora.recalls().at(0).sequence);
  ASSERT_TRUE(master_.done(bert, milliseconds(500)));
  EXPECT_EQ((**bert)->attributes.size, 88u);
}

// The recall overtakes the grant, so Anna does not know yet that she has the lease.
TEST_F(RecallsTest, ARecalledHolderHasThePageSlot) {
  InodeId file = anna_.make("f");
  auto bert = bert_.begin(WriteLeaseRequest{.inode = file});
  EXPECT_FALSE(master_.done(bert, milliseconds(200)));
  auto slot = anna_.begin(WriteLeaseRequest{.inode = file, .renew = true});
  EXPECT_TRUE(master_.done(slot, milliseconds(200)));
}

// Anna answers only after an earlier leader's recall, which waits for her pages. Found by seed 921000234 with kernels.
TEST_F(RecallsTest, AHolderMayWritePagesWhileAReaderWaits) {
  const InodeId file = anna_.make("f");
  const auto reader = bert_.begin(GetAttributesRequest{.inode = file});
  EXPECT_FALSE(master_.done(reader, milliseconds(200)));
  const auto slot = anna_.begin(WriteLeaseRequest{.inode = file, .renew = true});
  ASSERT_TRUE(master_.done(slot, milliseconds(200)));
  EXPECT_FALSE(given((*slot)->value().lease));
}

TEST_F(RecallsTest, ACommitWithoutTheLeaseIsSeenByOthersWhenItIsAnswered) {
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = file}));
  ASSERT_TRUE(given(bert_.ask(GetAttributesRequest{.inode = file})->lease));
  auto commit = anna_.begin_mutation(CommitOp{.inode = file, .size_at_least = 5});
  EXPECT_FALSE(master_.done(commit, milliseconds(200)));
  std::vector<Recall> recalls = bert_.recalls();
  ASSERT_EQ(recalls.size(), 1u);
  EXPECT_EQ(recalls[0].kind, RecallKind::kContent);
  bert_.answer(recalls[0].sequence);
  EXPECT_TRUE(master_.done(commit, milliseconds(500)));
}

TEST_F(RecallsTest, ACommitThatOnlySealsAsksNobody) {
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = file}));
  ASSERT_TRUE(given(bert_.ask(GetAttributesRequest{.inode = file})->lease));
  auto commit = anna_.begin_mutation(CommitOp{.inode = file, .chunks = {{.chunk = ChunkId{1}, .seal = true}}});
  EXPECT_TRUE(master_.done(commit, milliseconds(200)));
  EXPECT_TRUE(bert_.recalls().empty());
}

TEST_F(RecallsTest, NobodyWritesTheSourceOfACopyThatItsWriterMakes) {
  InodeId source = anna_.make("source");
  InodeId target = anna_.make("target");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = target}));
  ASSERT_TRUE(bert_.ask(WriteLeaseRequest{.inode = target}));
  auto copied = anna_.begin_mutation(CloneRangeOp{.source = source, .target = target, .length = 1});
  master_.simulator().run_for(milliseconds(100));  // the copy waits for Bert, because he has the target's lease
  auto lease = bert_.begin(WriteLeaseRequest{.inode = source});
  master_.simulator().run_for(milliseconds(100));
  for (const Recall& recall : anna_.recalls())
    anna_.answer(recall.sequence, true);
  EXPECT_FALSE(master_.done(lease, milliseconds(500)));
  for (const Recall& recall : bert_.recalls())
    bert_.answer(recall.sequence, true);
  EXPECT_TRUE(master_.done(copied, milliseconds(500)));
  EXPECT_TRUE(master_.done(lease, milliseconds(500)));
}

TEST_F(RecallsTest, EachOperationRecallsWhatItTouches) {
  using Kind = RecallKind;
  InodeId file = bert_.mutate(create("f"))->attributes.inode;
  bert_.mutate(create("g")).value();
  CreateOp directory = create("d");
  directory.type = FileType::kDirectory;
  InodeId d = bert_.mutate(directory)->attributes.inode;
  directory.name = "e";
  InodeId e = bert_.mutate(directory)->attributes.inode;
  struct Case {
    const char* what;
    MetaOp op;
    std::vector<std::pair<InodeId, Kind>> recalled;
  };
  const InodeId root = kRootInode;
  const std::vector<Case> cases{
      {"link", LinkOp{file, root, "f2"}, {{root, Kind::kName}, {file, Kind::kAttributes}}},
      {"xattr", SetXattrOp{.inode = file, .name = "user.x", .value = "1"}, {{file, Kind::kAttributes}}},
      {"chmod", SetAttributesOp{.inode = file, .mode = 0600}, {{file, Kind::kAttributes}}},
      {"truncate", SetAttributesOp{.inode = file, .size = 9}, {{file, Kind::kContent}}},
      {"rename",
       RenameOp{root, "f2", root, "f3"},
       {{root, Kind::kName}, {root, Kind::kName}, {file, Kind::kAttributes}}},
      {"unlink", UnlinkOp{root, "f3", {}}, {{root, Kind::kName}, {file, Kind::kAttributes}}},
      {"move", RenameOp{root, "d", e, "d"}, {{root, Kind::kName}, {e, Kind::kName}, {d, Kind::kContent}}},
      {"rmdir of one that is not empty", RmdirOp{root, "e"}, {{root, Kind::kName}}},
      {"rmdir", RmdirOp{e, "d"}, {{e, Kind::kName}, {d, Kind::kContent}}},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.what);
    for (InodeId inode : {root, file, d, e})
      ASSERT_TRUE(given(anna_.ask(GetAttributesRequest{.inode = inode})->lease)) << inode.value;
    auto done = bert_.begin_mutation(one.op);
    master_.simulator().run_for(milliseconds(50));
    std::vector<std::pair<InodeId, Kind>> recalled;
    for (const Recall& recall : anna_.recalls()) {
      recalled.emplace_back(recall.inode, recall.kind);
      anna_.answer(recall.sequence);
    }
    EXPECT_EQ(recalled, one.recalled);
    EXPECT_TRUE(master_.done(done, milliseconds(500)));
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
    ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = anna_.term()}));
  }
}

TEST_F(RecallsTest, AReaderWaitsForTheWriterAndALookupDoesNot) {
  InodeId file = anna_.make("f");
  Result<EntryReply> entry = bert_.lookup("f");
  ASSERT_TRUE(entry);
  EXPECT_FALSE(given(entry->lease));
  EXPECT_TRUE(anna_.recalls().empty());
  auto seen = bert_.begin(GetAttributesRequest{.inode = file});
  EXPECT_FALSE(master_.done(seen, milliseconds(300)));
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1u);
  EXPECT_EQ(recalls[0].kind, RecallKind::kReader);
  // Anna commits her data while the lease is recalled.
  ASSERT_TRUE(anna_.mutate(CommitOp{.inode = file, .size_at_least = 1000}));
  EXPECT_FALSE(seen->has_value());
  anna_.answer(recalls[0].sequence);
  ASSERT_TRUE(master_.done(seen, milliseconds(500)));
  ASSERT_TRUE(**seen);
  EXPECT_EQ((**seen)->attributes.size, 1000u);
  EXPECT_TRUE(given((**seen)->lease));
}

TEST_F(RecallsTest, WritersAreServedInTheOrderInWhichTheyAsked) {
  SimClient cora(master_, "cora");
  InodeId file = anna_.make("f");
  EXPECT_TRUE(given(anna_.ask(WriteLeaseRequest{.inode = file, .renew = true})->lease));
  auto bert = bert_.begin(WriteLeaseRequest{.inode = file});
  master_.simulator().run_for(milliseconds(50));
  auto gone = cora.begin(WriteLeaseRequest{.inode = file}, milliseconds(300));  // gives up before it gets the lease
  auto impatient = bert_.begin(WriteLeaseRequest{.inode = file, .renew = true});
  master_.simulator().run_for(milliseconds(500));
  EXPECT_TRUE((*impatient)->failed_with(ErrorCode::kWait));
  EXPECT_FALSE(bert->has_value());
  auto next = cora.begin(WriteLeaseRequest{.inode = file});
  master_.simulator().run_for(milliseconds(100));
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1u);  // only for the first waiter
  EXPECT_EQ(recalls[0].kind, RecallKind::kExclusive);
  anna_.answer(recalls[0].sequence);
  ASSERT_TRUE(master_.done(bert, milliseconds(500)));
  ASSERT_TRUE(**bert);
  EXPECT_FALSE(master_.done(next, milliseconds(300)));
  // Bert returns the lease himself before he answers the recall.
  recalls = bert_.recalls();
  ASSERT_EQ(recalls.size(), 1u);
  ASSERT_TRUE(bert_.ask(ReleaseWriteLeaseRequest{.inode = file}));
  bert_.answer(recalls[0].sequence);
  ASSERT_TRUE(master_.done(next, milliseconds(500)));
  EXPECT_TRUE(**next);
}

TEST_F(RecallsTest, WhatWasGivenBackIsNotAskedFor) {
  anna_.hold_root();
  Result<LeaseNumberReply> number = anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {kRootInode}});
  ASSERT_TRUE(number);
  EXPECT_EQ(number->term, anna_.term());
  EXPECT_GT(number->sequence, 0u);
  auto made = bert_.begin_mutation(create("x"));
  EXPECT_TRUE(master_.done(made, milliseconds(500)));
}

TEST_F(RecallsTest, AWriterThatIsQuietLetsOthersReadWithoutBeingAsked) {
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term() + 1, .lowered = {file}}));  // for another term
  EXPECT_FALSE(given(bert_.lookup("f")->lease));
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .lowered = {file, kRootInode}}));
  EXPECT_TRUE(given(bert_.lookup("f")->lease));
  auto bert = bert_.begin(WriteLeaseRequest{.inode = file});
  EXPECT_FALSE(master_.done(bert, milliseconds(200)));
  EXPECT_EQ(anna_.recalls().at(0).kind, RecallKind::kContent);  // Anna still has a shared lease
}

TEST_F(RecallsTest, CommandsHoldNothing) {
  SimClient command(master_, "command", "");
  Result<EntryReply> entry = command.lookup("x");
  ASSERT_TRUE(entry);
  EXPECT_FALSE(given(entry->parent_lease));
  auto made = bert_.begin_mutation(create("x"));
  EXPECT_TRUE(master_.done(made, milliseconds(500)));
}

TEST_F(RecallsTest, TwoWhoChangeOneDirectoryWaitForEachOthersAnswersOnly) {
  anna_.hold_root();
  bert_.hold_root();
  auto one = anna_.begin_mutation(create("x"));
  auto two = bert_.begin_mutation(create("y"));
  master_.simulator().run_for(milliseconds(200));
  EXPECT_FALSE(one->has_value());
  EXPECT_FALSE(two->has_value());
  anna_.answer(anna_.recalls().at(0).sequence);
  ASSERT_TRUE(master_.done(two, milliseconds(300)));
  EXPECT_FALSE(one->has_value());
  bert_.answer(bert_.recalls().at(0).sequence);
  ASSERT_TRUE(master_.done(one, milliseconds(300)));
  EXPECT_FALSE(given((**one)->parent_lease));  // Bert has changed it since
}

TEST_F(RecallsTest, ASessionThatEndsByItselfIsNotWaitedFor) {
  anna_.hold_root();
  auto made = bert_.begin_mutation(create("x"));
  EXPECT_FALSE(master_.done(made, milliseconds(200)));
  ASSERT_TRUE(anna_.ask(CloseSessionRequest{}));
  EXPECT_TRUE(master_.done(made, milliseconds(300)));
}

class RecallsAtTheEnd : public RecallsTest {
 protected:
  // Starts one request of each kind that waits for another session.
  void let_all_wait() {
    InodeId file = anna_.make("f");
    anna_.hold_root();
    waiting_ = bert_.begin_mutation(create("x"));
    behind_ = cora_.begin_mutation(create("x"));
    reader_ = bert_.begin(GetAttributesRequest{.inode = file});
    writer_ = bert_.begin(WriteLeaseRequest{.inode = file});
    next_writer_ = cora_.begin(WriteLeaseRequest{.inode = file});
    taking_ = bert_.begin(TakeRecallsRequest{});
    master_.simulator().run_for(milliseconds(300));
    EXPECT_FALSE(answered(false));
  }
  // Returns whether all requests have been answered, or any of them if `all` is false.
  bool answered(bool all) const {
    std::vector<bool> each{waiting_->has_value(), behind_->has_value(),      reader_->has_value(),
                           writer_->has_value(),  next_writer_->has_value(), taking_->has_value()};
    auto count = std::ranges::count(each, true);
    return all ? count == static_cast<ptrdiff_t>(each.size()) : count > 0;
  }

  SimClient cora_{master_, "cora"};
  SimClient::Waiting<MutateRequest> waiting_, behind_;
  SimClient::Waiting<GetAttributesRequest> reader_;
  SimClient::Waiting<WriteLeaseRequest> writer_, next_writer_;
  SimClient::Waiting<TakeRecallsRequest> taking_;
};

TEST_F(RecallsAtTheEnd, AMasterStopsAlthoughOthersWait) {
  let_all_wait();
  bool stopped = false;
  master_.stop(stopped);
  EXPECT_TRUE(master_.simulator().run_until([&] { return stopped; }, seconds(3)));
  EXPECT_TRUE(master_.simulator().run_until([&] { return answered(true); }, seconds(5)));
}

TEST_F(RecallsAtTheEnd, AMasterThatDiesLeavesNobodyWaiting) {
  let_all_wait();
  master_.restart();
  EXPECT_TRUE(master_.simulator().run_until([&] { return answered(true); }, seconds(5)));
}

// A reply that was read before a change must not include a lease if it is sent after the change has begun. Otherwise,
// the change must wait for the reader.
TEST_F(RecallsTest, AReaderThatIsNotAskedHasNoLeaseOnTheOldState) {
  for (int i = 0; i < 200; ++i) {
    std::string name = "n" + std::to_string(i);
    auto read = anna_.begin(LookupRequest{.parent = kRootInode, .name = name});
    master_.simulator().run_for(std::chrono::microseconds(master_.simulator().random().below(1500)));
    auto made = bert_.begin_mutation(create(name));
    ASSERT_TRUE(master_.done(read, milliseconds(500)));
    bool believes = !(**read)->attributes.inode && given((**read)->parent_lease);
    if (believes) EXPECT_FALSE(master_.done(made, milliseconds(100))) << i;
    for (const Recall& recall : anna_.recalls())
      anna_.answer(recall.sequence);
    ASSERT_TRUE(master_.done(made, milliseconds(500)));
    // No session has a lease at the beginning of the next round.
    ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {kRootInode}}));
    ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = anna_.term()}));
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = bert_.term()}));
  }
}

// Neither kernel can answer a recall during its truncation. Found by simulation seed 420133 with kernels.
TEST(CrossedTruncations, BothEndSoon) {
  SimMaster master(1, {});
  SimClient anna(master, "anna");
  SimClient bert(master, "bert");
  const InodeId file = anna.mutate(create("f")).value().attributes.inode;
  ASSERT_TRUE(bert.ask(GetAttributesRequest{.inode = file}));
  const auto first = anna.begin_mutation(SetAttributesOp{.inode = file, .size = 1});
  master.simulator().run_for(milliseconds(100));
  EXPECT_EQ(bert.mutate(SetAttributesOp{.inode = file, .size = 2}).code(), ErrorCode::kBusy);
  ASSERT_TRUE(master.done(first, seconds(1)));
  EXPECT_EQ((**first).code(), ErrorCode::kBusy);
}

}  // namespace
}  // namespace cairn
