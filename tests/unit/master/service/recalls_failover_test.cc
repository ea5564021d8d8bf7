// Leases and recalls after a change of the leader, until all sessions have reported their leases.
#include <gtest/gtest.h>

#include "tests/unit/master/service/recalls.h"

namespace cairn {
namespace {

TEST_F(RecallsTest, AfterAFailoverChangesWaitUntilAllHaveSaidWhatTheyHold) {
  InodeId file = anna_.make("f");
  master_.restart();
  Result<RenewSessionReply> renewed = bert_.ask(RenewSessionRequest{.known_term = bert_.term()});
  ASSERT_TRUE(renewed);
  EXPECT_TRUE(renewed->reclaim);
  EXPECT_GT(renewed->term, bert_.term());
  uint64_t term = renewed->term;
  anna_.set_term(term);
  bert_.set_term(term);
  auto made = bert_.begin_mutation(create("x"));
  auto seen = bert_.begin(GetAttributesRequest{.inode = file});
  Result<EntryReply> entry = bert_.lookup("f");  // names can be read meanwhile
  ASSERT_TRUE(entry);
  EXPECT_TRUE(given(entry->parent_lease));
  EXPECT_FALSE(given(entry->lease));
  ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = term}));
  EXPECT_FALSE(master_.done(made, milliseconds(300)));
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term, .leases = {{file, true}, {kRootInode, false}}}));
  master_.simulator().run_for(milliseconds(300));
  EXPECT_FALSE(made->has_value());
  EXPECT_FALSE(seen->has_value());
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 2u);
  for (const Recall& recall : recalls)
    anna_.answer(recall.sequence);
  EXPECT_TRUE(master_.done(made, milliseconds(500)));
  EXPECT_TRUE(master_.done(seen, milliseconds(500)));
  EXPECT_TRUE(given((**seen)->lease));
}

// Anna commits pages of a mapping before she has reported her leases. Bert's change will wait for this commit, so the
// commit must not wait for Bert.
TEST_F(RecallsTest, AfterAFailoverACommitDoesNotStandBehindWhoRecallsIt) {
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = file, .keep_shared = true}));
  master_.restart();
  Result<RenewSessionReply> renewed = bert_.ask(RenewSessionRequest{.known_term = bert_.term()});
  ASSERT_TRUE(renewed);
  uint64_t term = renewed->term;
  anna_.set_term(term);
  bert_.set_term(term);
  auto cut = bert_.begin_mutation(SetAttributesOp{.inode = file, .size = 5});
  master_.simulator().run_for(milliseconds(100));
  auto committed = anna_.begin_mutation(CommitOp{.inode = file, .size_at_least = 77});
  master_.simulator().run_for(milliseconds(100));
  ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = term}));
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term, .leases = {{file, false}}}));
  ASSERT_TRUE(master_.done(committed, milliseconds(500)));
  ASSERT_TRUE(**committed);
  EXPECT_FALSE(cut->has_value());
  for (const Recall& recall : anna_.recalls())
    anna_.answer(recall.sequence);
  ASSERT_TRUE(master_.done(cut, milliseconds(500)));
  ASSERT_TRUE(**cut);
  EXPECT_EQ((**cut)->attributes.size, 5u);
}

// Carl has died, and does not report his leases. Found by simulation seed 703826 with kernels.
TEST_F(RecallsTest, WhoHoldsAFileExclusivelyCommitsBeforeAllHaveSaidWhatTheyHold) {
  SimClient carl(master_, "carl");
  InodeId file = anna_.make("f");
  restart_with(file);
  auto seen = bert_.begin(GetAttributesRequest{.inode = file});
  master_.simulator().run_for(milliseconds(100));
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1u);
  EXPECT_TRUE(anna_.mutate(CommitOp{.inode = file, .size_at_least = 77}));
  anna_.answer(recalls[0].sequence);
  EXPECT_FALSE(master_.done(seen, milliseconds(100)));
}

TEST_F(RecallsTest, NobodyIsFencedForACommitThatWaitsUntilAllHaveSaidWhatTheyHold) {
  SimClient carl(master_, "carl");
  InodeId file = anna_.make("f");
  const uint64_t term = restart_with(file);
  auto seen = bert_.begin(GetAttributesRequest{.inode = file});
  for (int i = 0; i < 29; ++i) {  // until shortly before Carl's session expires
    master_.simulator().run_for(milliseconds(100));
    ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term}));
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = term}));
  }
  master_.simulator().run_for(seconds(2));
  for (const Recall& recall : anna_.recalls())
    anna_.answer(recall.sequence);
  EXPECT_TRUE(master_.done(seen, milliseconds(500)));
}

TEST_F(RecallsTest, AWrongClaimEndsItsSession) {
  InodeId file = anna_.make("f");
  master_.restart();
  Result<RenewSessionReply> renewed = anna_.ask(RenewSessionRequest{.known_term = anna_.term()});
  ASSERT_TRUE(renewed);
  uint64_t term = renewed->term;
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term, .leases = {{file, true}}}));
  Result<RenewSessionReply> claimed = bert_.ask(RenewSessionRequest{.known_term = term, .leases = {{file, true}}});
  EXPECT_TRUE(claimed.failed_with(ErrorCode::kSessionEnded));
  auto made = anna_.begin_mutation(create("x"));
  EXPECT_FALSE(master_.done(made, seconds(1))) << "Bert may not have heard of his end";
  for (int i = 0; i < 4 && !master_.done(made, seconds(1)); ++i)
    ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term}));
  EXPECT_TRUE(made->has_value() && **made);
  EXPECT_TRUE(given(anna_.ask(WriteLeaseRequest{.inode = file})->lease));
}

TEST_F(RecallsTest, WhoDoesNotComeBackIsWaitedForItsTimeAndNoLonger) {
  anna_.hold_root();
  master_.restart();
  TimePoint began = now();
  Result<RenewSessionReply> renewed = bert_.ask(RenewSessionRequest{.known_term = bert_.term()});
  ASSERT_TRUE(renewed);
  uint64_t term = renewed->term;
  auto made = bert_.begin_mutation(create("x"));
  while (!made->has_value() && now() < began + seconds(20)) {
    ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = term}));
    master_.simulator().run_for(milliseconds(300));
  }
  ASSERT_TRUE(made->has_value());
  EXPECT_TRUE(**made);
  EXPECT_GE(now() - began, milliseconds(2500));
  EXPECT_LE(now() - began, seconds(7));
}

// Anna was committing pages of a mapping when the leader died, and Bert has such pages of the same chunk. Found by
// simulation seed 912984 with kernels.
TEST_F(RecallsTest, AfterAFailoverASessionKeepsThePageSlot) {
  InodeId file = anna_.make("f");
  ASSERT_TRUE(anna_.ask(ReleaseWriteLeaseRequest{.inode = file, .keep_shared = true}));
  master_.restart();
  uint64_t term = bert_.ask(RenewSessionRequest{.known_term = bert_.term()}).value().term;
  anna_.set_term(term);
  bert_.set_term(term);
  ASSERT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term, .leases = {{file, false, true}}}));
  ASSERT_TRUE(bert_.ask(RenewSessionRequest{.known_term = term, .leases = {{file, false}}}));
  auto bert = bert_.begin(WriteLeaseRequest{.inode = file, .renew = true});
  EXPECT_FALSE(master_.done(bert, milliseconds(200)));
  ASSERT_TRUE(anna_.mutate(CommitOp{.inode = file, .size_at_least = 77}));
  EXPECT_FALSE(bert->has_value());
  for (const Recall& recall : anna_.recalls())
    anna_.answer(recall.sequence);
  ASSERT_TRUE(master_.done(bert, milliseconds(500)));
  ASSERT_TRUE(**bert);
  EXPECT_EQ((**bert)->attributes.size, 77u);
}

}  // namespace
}  // namespace cairn
