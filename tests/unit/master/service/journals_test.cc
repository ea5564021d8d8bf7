// Sessions with exclusive leases of directories: when they get one, what others wait for, and when it is taken back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/log.h"
#include "tests/unit/master/service/recalls.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;

class JournalsTest : public RecallsTest {
 protected:
  void SetUp() override {
    auto given = anna_.mutate(GrantInodesOp{1000});
    ASSERT_TRUE(given);
    next_ = given->first_inode;
    Result<MutationReply> made = make_directory(anna_, "d");
    ASSERT_TRUE(made->lease.exclusive);
    d_ = made->attributes.inode;
    // Other sessions must wait for Anna only where a test wants it.
    ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {kRootInode}}));
  }

  static CreateOp folder(InodeId parent, std::string name) {
    return {.parent = parent, .name = std::move(name), .type = FileType::kDirectory, .mode = 0755};
  }
  Result<MutationReply> make_directory(SimClient& client, const std::string& name) {
    return client.mutate(folder(kRootInode, name));
  }
  // A new file, which Anna creates with one of her reserved inode numbers.
  CreateOp file(InodeId parent, std::string name) {
    CreateOp create{.parent = parent, .name = std::move(name), .mode = 0644, .inode = next_};
    ++next_.value;
    return create;
  }
  static JournalOp journal(std::vector<MetaOp> ops) {
    JournalOp journal;
    for (MetaOp& op : ops)
      journal.entries.push_back({.at = 1'600'000'000'000'000'000, .op = std::move(op)});
    return journal;
  }
  void tell(std::vector<MetaOp> ops) {
    Result<MutationReply> reply = anna_.mutate(journal(std::move(ops)));
    ASSERT_TRUE(reply) << reply.error().message();
    for (const MutationReply::Refusal& refusal : reply->refusals)
      ADD_FAILURE() << "entry " << refusal.entry << ": " << refusal.error << " " << refusal.context;
  }
  void answer_all(SimClient& client) {
    for (const Recall& recall : client.recalls())
      client.answer(recall.sequence);
  }
  auto look(SimClient& client, InodeId parent, std::string name) {
    return client.begin(LookupRequest{.parent = parent, .name = std::move(name)});
  }

  InodeId d_;  // Anna has its exclusive lease
  InodeId next_;
};

TEST_F(JournalsTest, WhoeverLooksSeesWhatWasDoneBefore) {
  auto seen = look(bert_, d_, "f");
  EXPECT_FALSE(master_.done(seen, milliseconds(200)));
  std::vector<Recall> recalls = anna_.recalls();
  ASSERT_EQ(recalls.size(), 1u);
  EXPECT_EQ(recalls[0].kind, RecallKind::kReader);
  EXPECT_EQ(recalls[0].inode, d_);
  const CreateOp made = file(d_, "f");
  tell({made});  // accepted while the lease is recalled
  EXPECT_FALSE(seen->has_value());
  anna_.answer(recalls[0].sequence);
  ASSERT_TRUE(master_.done(seen, milliseconds(200)));
  EXPECT_EQ((**seen)->attributes.inode, made.inode);
  EXPECT_TRUE(given((**seen)->parent_lease));
  EXPECT_FALSE((**seen)->parent_lease.exclusive);
}

TEST_F(JournalsTest, OnlyARefusalThatAProgramCannotSeeIsAWarning) {
  set_log_level(LogLevel::kInfo);
  const auto warns = [&](std::vector<MetaOp> ops) {
    ::testing::internal::CaptureStderr();
    const Result<MutationReply> reply = anna_.mutate(journal(std::move(ops)));
    EXPECT_TRUE(reply && !reply->refusals.empty());
    return ::testing::internal::GetCapturedStderr().contains("master.journal_refused");
  };
  const CreateOp made = file(d_, "f");
  const UnlinkOp remove{.parent = d_, .name = "f"};
  EXPECT_FALSE(warns({made, remove, CommitOp{.inode = made.inode}}));
  EXPECT_TRUE(warns({CommitOp{.inode = made.inode}, remove}));
}

TEST_F(JournalsTest, AttributesListingsAndExtendedAttributesWaitToo) {
  SimClient cora(master_, "cora");
  auto listing = bert_.begin(ReadDirectoryRequest{.directory = d_, .count_max = 10});
  auto attributes = cora.begin(GetAttributesRequest{.inode = d_});
  auto xattr = cora.begin(GetXattrRequest{.inode = d_, .name = "user.x"});
  EXPECT_FALSE(master_.done(listing, milliseconds(200)));
  EXPECT_FALSE(attributes->has_value() || xattr->has_value());
  tell({file(d_, "f"), SetXattrOp{.inode = d_, .name = "user.x", .value = "1"}});
  answer_all(anna_);
  ASSERT_TRUE(master_.done(listing, milliseconds(200)));
  EXPECT_EQ((**listing)->entries.size(), 1u);
  ASSERT_TRUE(master_.done(attributes, milliseconds(200)));
  EXPECT_EQ((**attributes)->attributes.size, 1u);
  ASSERT_TRUE(master_.done(xattr, milliseconds(200)));
  EXPECT_EQ((**xattr)->value, "1");
}

TEST_F(JournalsTest, ManyDirectoriesAreLoweredWithOneMessage) {
  std::vector<InodeId> all{d_};
  for (int i = 0; i < 5; ++i)
    all.push_back(make_directory(anna_, std::to_string(i))->attributes.inode);
  auto first = look(bert_, d_, "x");
  EXPECT_FALSE(master_.done(first, milliseconds(100)));
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .lowered = all}));
  EXPECT_TRUE(master_.done(first, milliseconds(100)));
  answer_all(anna_);
  for (InodeId directory : all)
    EXPECT_TRUE(bert_.ask(ReadDirectoryRequest{.directory = directory, .count_max = 1}));
  EXPECT_TRUE(anna_.recalls().empty());
}

TEST_F(JournalsTest, ChangesOfOthersBeginWithWhatWasDone) {
  const CreateOp f = file(d_, "f");
  tell({f});
  auto removed = bert_.begin_mutation(UnlinkOp{.parent = d_, .name = "g"});
  master_.simulator().run_for(milliseconds(100));
  tell({RenameOp{.parent = d_, .name = "f", .new_parent = d_, .new_name = "g"}});
  for (int i = 0; i < 5 && !removed->has_value(); ++i) {
    answer_all(anna_);
    master_.simulator().run_for(milliseconds(100));
  }
  ASSERT_TRUE(removed->has_value());
  ASSERT_TRUE(**removed) << (*removed)->error().message();
  EXPECT_EQ((**removed)->attributes.inode, f.inode);
}

// The masters do not know yet that the directory is empty.
TEST_F(JournalsTest, ADirectoryThatWasEmptiedByItselfCanBeRemoved) {
  tell({file(d_, "f")});
  auto removed = bert_.begin_mutation(RmdirOp{.parent = kRootInode, .name = "d"});
  EXPECT_FALSE(master_.done(removed, milliseconds(100)));
  tell({UnlinkOp{.parent = d_, .name = "f"}});
  for (int i = 0; i < 5 && !removed->has_value(); ++i) {
    answer_all(anna_);
    master_.simulator().run_for(milliseconds(100));
  }
  ASSERT_TRUE(removed->has_value());
  EXPECT_TRUE(**removed);
}

TEST_F(JournalsTest, ASessionHoldsLocallyCreatedInodesExclusively) {
  const CreateOp f = file(d_, "f");
  CreateOp sub = file(d_, "sub");
  sub.type = FileType::kDirectory;
  tell({f, sub, file(sub.inode, "below")});
  tell({file(sub.inode, "more"), SetAttributesOp{.inode = f.inode, .size = 100}});
  auto seen = bert_.begin(GetAttributesRequest{.inode = f.inode});
  EXPECT_FALSE(master_.done(seen, milliseconds(100)));
  EXPECT_EQ(anna_.recalls().at(0).inode, f.inode);
}

TEST_F(JournalsTest, InodesWithoutAnExclusiveLeaseAreNotChanged) {
  const InodeId theirs = bert_.make("theirs");
  Result<MutationReply> reply = anna_.mutate(
      journal({SetAttributesOp{.inode = theirs, .mode = 0600}, file(kRootInode, "x"), LinkOp{theirs, d_, "link"},
               UnlinkOp{.parent = kRootInode, .name = "theirs"}, file(d_, "right")}));
  ASSERT_TRUE(reply);
  std::vector<uint32_t> refused;
  for (const MutationReply::Refusal& refusal : reply->refusals)
    refused.push_back(refusal.entry);
  EXPECT_THAT(refused, ElementsAre(0, 1, 2, 3));
  EXPECT_EQ(reply->touched.size(), 2u);
  EXPECT_TRUE(given(bert_.ask(WriteLeaseRequest{.inode = theirs, .renew = true})->lease));
}

TEST_F(JournalsTest, AFileThatIsOpenElsewhereStaysWhenItsNameGoes) {
  const CreateOp f = file(d_, "f");
  tell({f});
  auto opened = bert_.begin(OpenRequest{.inode = f.inode});
  EXPECT_FALSE(master_.done(opened, milliseconds(100)));
  answer_all(anna_);
  ASSERT_TRUE(master_.done(opened, milliseconds(100)));
  auto lease = anna_.begin(WriteLeaseRequest{.inode = f.inode});
  master_.simulator().run_for(milliseconds(100));
  answer_all(bert_);
  ASSERT_TRUE(master_.done(lease, milliseconds(100)));
  tell({UnlinkOp{.parent = d_, .name = "f"}});
  // Anna may have written to the file or locked it, so her lease must still be recalled.
  auto seen = bert_.begin(GetAttributesRequest{.inode = f.inode});
  EXPECT_FALSE(master_.done(seen, milliseconds(100)));
  answer_all(anna_);
  ASSERT_TRUE(master_.done(seen, milliseconds(100)));
  EXPECT_TRUE(*seen);
  ASSERT_TRUE(bert_.ask(CloseRequest{.inodes = {f.inode}}));
  EXPECT_FALSE(bert_.ask(GetAttributesRequest{.inode = f.inode}));
}

// Only Anna's mount has the file's data, and drops it with the last name. Bert must not get an empty file.
TEST_F(JournalsTest, AFileThatLosesItsNameDuringAnOpenIsGone) {
  const CreateOp f = file(d_, "f");
  tell({f});
  auto opened = bert_.begin(OpenRequest{.inode = f.inode});
  EXPECT_FALSE(master_.done(opened, milliseconds(100)));  // waits for Anna's lease
  tell({UnlinkOp{.parent = d_, .name = "f"}});
  answer_all(anna_);
  ASSERT_TRUE(master_.done(opened, milliseconds(100)));
  EXPECT_TRUE((*opened)->failed_with(ErrorCode::kStale));
}

TEST_F(JournalsTest, ItsOwnFileStaysIfItSaysThatItUsesIt) {
  CreateOp kept = file(d_, "kept"), left = file(d_, "left"), closed = file(d_, "closed");
  kept.open = left.open = true;
  tell({kept, left, closed, UnlinkOp{.parent = d_, .name = "kept", .holders = {anna_.session()}},
        UnlinkOp{.parent = d_, .name = "left"}});
  tell({UnlinkOp{.parent = d_, .name = "closed", .holders = {anna_.session()}}});
  EXPECT_TRUE(anna_.ask(GetAttributesRequest{.inode = kept.inode}));
  EXPECT_FALSE(anna_.ask(GetAttributesRequest{.inode = left.inode}));
  EXPECT_TRUE(anna_.ask(GetAttributesRequest{.inode = closed.inode}));
  ASSERT_TRUE(anna_.ask(CloseRequest{.inodes = {kept.inode, closed.inode}}));
  EXPECT_FALSE(anna_.ask(GetAttributesRequest{.inode = kept.inode}));
  EXPECT_FALSE(anna_.ask(GetAttributesRequest{.inode = closed.inode}));
}

class Offered : public JournalsTest {
 protected:
  // Anna lowers her exclusive lease to a shared one.
  void lower(InodeId directory) {
    ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .lowered = {directory}}));
  }
  bool offered_after(const std::string& name) {
    return anna_.mutate(CreateOp{.parent = d_, .name = name, .mode = 0644})->parent_lease.exclusive;
  }
};

TEST_F(Offered, TheSecondChangeOfNamesBringsTheDirectory) {
  lower(d_);
  EXPECT_FALSE(offered_after("a"));
  EXPECT_TRUE(offered_after("b"));
  EXPECT_TRUE(anna_.ask(LookupRequest{.parent = d_, .name = "a"})->lease.exclusive);
  tell({UnlinkOp{.parent = d_, .name = "a"}, file(d_, "c")});
}

TEST_F(Offered, NobodyIsAskedForIt) {
  lower(d_);
  ASSERT_TRUE(given(bert_.ask(LookupRequest{.parent = d_, .name = "x"})->parent_lease));
  for (const char* name : {"a", "b", "c"}) {
    auto made = anna_.begin_mutation(CreateOp{.parent = d_, .name = name});
    master_.simulator().run_for(milliseconds(50));
    answer_all(bert_);
    ASSERT_TRUE(master_.done(made, milliseconds(100)));
    EXPECT_TRUE(given((**made)->parent_lease));
    EXPECT_FALSE((**made)->parent_lease.exclusive);
  }
}

TEST_F(Offered, AgainAfterSomebodyElseHasAskedForItAndReturnedIt) {
  auto seen = look(bert_, d_, "x");
  master_.simulator().run_for(milliseconds(50));
  answer_all(anna_);
  ASSERT_TRUE(master_.done(seen, milliseconds(100)));
  ASSERT_TRUE(bert_.ask(ReturnLeasesRequest{.term = bert_.term(), .inodes = {d_}}));
  EXPECT_FALSE(offered_after("a"));
  EXPECT_TRUE(offered_after("b"));
}

TEST_F(Offered, ASessionWithoutAJournalGetsNone) {
  Result<MutationReply> made = make_directory(bert_, "e");
  EXPECT_TRUE(given(made->lease));
  EXPECT_FALSE(made->lease.exclusive);
  for (const char* name : {"a", "b", "c"})
    EXPECT_FALSE(bert_.mutate(CreateOp{.parent = made->attributes.inode, .name = name})->parent_lease.exclusive);
}

TEST_F(Offered, ItsUnusedEntriesComeWithExclusiveLeases) {
  lower(d_);
  const InodeId held = anna_.mutate(CreateOp{.parent = d_, .name = "held"})->attributes.inode;
  ASSERT_TRUE(given(bert_.ask(GetAttributesRequest{.inode = held})->lease));
  const InodeId opened = anna_.mutate(CreateOp{.parent = d_, .name = "opened"})->attributes.inode;
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {opened}}));
  ASSERT_TRUE(bert_.ask(OpenRequest{.inode = opened}));
  ASSERT_TRUE(bert_.ask(ReturnLeasesRequest{.term = bert_.term(), .inodes = {opened}}));
  const InodeId free = anna_.mutate(CreateOp{.parent = d_, .name = "free"})->attributes.inode;
  ASSERT_TRUE(anna_.ask(ReturnLeasesRequest{.term = anna_.term(), .inodes = {free}}));
  ASSERT_TRUE(offered_after("last"));
  Result<ReadDirectoryReply> page = anna_.ask(ReadDirectoryRequest{.directory = d_, .count_max = 10, .plus = true});
  ASSERT_TRUE(page);
  EXPECT_TRUE(page->lease.exclusive);
  ASSERT_EQ(page->entries.size(), 4u);
  for (const DirectoryEntry& entry : page->entries) {
    EXPECT_TRUE(entry.leased) << entry.name;
    EXPECT_EQ(entry.exclusive, entry.name == "free" || entry.name == "last") << entry.name;
  }
  EXPECT_TRUE(anna_.ask(LookupRequest{.parent = d_, .name = "free"})->lease.exclusive);
  EXPECT_FALSE(anna_.ask(LookupRequest{.parent = d_, .name = "held"})->lease.exclusive);
  tell({UnlinkOp{.parent = d_, .name = "free"}});
}

class JournalFailover : public JournalsTest {
 protected:
  // Begins a new term, in which no session has reported its leases.
  void fail_over() {
    master_.restart();
    Result<RenewSessionReply> renewed = bert_.ask(RenewSessionRequest{.known_term = bert_.term()});
    CHECK(renewed);
    EXPECT_TRUE(renewed->takes_journals);
    term_ = renewed->term;
    for (SimClient* client : {&anna_, &bert_, &carl_})
      client->set_term(term_);
  }
  void say(SimClient& client, std::vector<HeldLease> held) {
    ASSERT_TRUE(client.ask(RenewSessionRequest{.known_term = term_, .leases = std::move(held)}));
  }

  SimClient carl_{master_, "carl"};  // dies with the leader
  uint64_t term_ = 0;
};

TEST_F(JournalFailover, LookupsWaitUntilExclusiveHoldersAreKnown) {
  fail_over();
  auto root = look(bert_, kRootInode, "d");
  auto seen = look(bert_, d_, "f");
  EXPECT_FALSE(master_.done(root, milliseconds(200)));
  say(anna_, {{d_, true}});
  EXPECT_TRUE(master_.done(root, milliseconds(100))) << "Carl has no journal, so the master need not wait for him";
  EXPECT_FALSE(master_.done(seen, milliseconds(100)));
  tell({file(d_, "f")});
  answer_all(anna_);
  ASSERT_TRUE(master_.done(seen, milliseconds(100)));
  EXPECT_TRUE((**seen)->attributes.inode);
}

TEST_F(JournalFailover, AJournalIsTakenWhenItsSessionHasSaidWhatItHolds) {
  const CreateOp f = file(d_, "f");
  fail_over();
  auto told = anna_.begin_mutation(journal({f}));
  EXPECT_FALSE(master_.done(told, milliseconds(300)));
  say(anna_, {{d_, true}, {f.inode, true}});
  ASSERT_TRUE(master_.done(told, milliseconds(100)));
  ASSERT_TRUE(**told);
  EXPECT_TRUE((**told)->refusals.empty());
}

// Carl may have the file open.
TEST_F(JournalFailover, AnOldFilesNameGoesWhenAllHaveSaidWhatTheyHaveOpen) {
  const CreateOp f = file(d_, "f");
  tell({f});
  fail_over();
  say(anna_, {{d_, true}, {f.inode, true}});
  say(bert_, {});
  auto removed = anna_.begin_mutation(journal({UnlinkOp{.parent = d_, .name = "f"}}));
  EXPECT_FALSE(master_.done(removed, milliseconds(300)));
  ASSERT_TRUE(carl_.ask(RenewSessionRequest{.known_term = term_, .open_inodes = {f.inode}}));
  ASSERT_TRUE(master_.done(removed, milliseconds(100)));
  ASSERT_TRUE(**removed);
  EXPECT_TRUE(carl_.ask(GetAttributesRequest{.inode = f.inode}));
}

TEST_F(JournalFailover, AJournalThatIsSentAgainActsOnce) {
  const JournalOp made = journal({file(d_, "f"), file(d_, "g"), UnlinkOp{.parent = d_, .name = "g"}});
  const Result<MutationReply> reply = anna_.mutate(made);
  ASSERT_TRUE(reply);
  fail_over();
  say(anna_, {{d_, true}});
  auto again = anna_.begin_again(made, seconds(5));
  say(bert_, {});
  say(carl_, {});
  ASSERT_TRUE(master_.done(again, milliseconds(500)));
  ASSERT_TRUE(**again);
  EXPECT_TRUE((**again)->refusals.empty());
  EXPECT_EQ((**again)->touched, reply->touched);
}

TEST(InodeNumbersAtTheLimit, AreFewerAndThenNone) {
  MasterSettings small = recalls_settings();
  small.inodes_max = 100;
  SimMaster master(1, small);
  SimClient anna(master, "anna");
  const Result<MutationReply> some = anna.mutate(GrantInodesOp{1000});
  ASSERT_TRUE(some);
  EXPECT_GT(some->inode_count, 0u);
  EXPECT_LT(some->inode_count, 10u);
  SimClient bert(master, "bert");
  uint32_t made = 0;
  while (bert.mutate(CreateOp{.parent = kRootInode, .name = std::to_string(made)}))
    ++made;
  EXPECT_EQ(made + some->inode_count, 99u) << "reserved numbers must stay available";
  EXPECT_EQ(anna.mutate(GrantInodesOp{1000})->inode_count, 0u);
  EXPECT_EQ(bert.ask(StatFsRequest{.inode = kRootInode})->inodes_free, 0u);
  EXPECT_EQ(anna.ask(StatFsRequest{.inode = kRootInode})->inodes_free, some->inode_count);
}

// Anna and Bert create files in the same directory at the same time.
class TogetherInADirectory : public JournalsTest {
 protected:
  void SetUp() override {
    JournalsTest::SetUp();
    ASSERT_TRUE(bert_.mutate(GrantInodesOp{1000}));
  }
  // `other` answers all its recalls until the answer arrives.
  template <class Answer>
  void wait(const Answer& answer, SimClient& other) {
    for (int i = 0; i < 100 && !master_.done(answer, milliseconds(5)); ++i)
      answer_all(other);
    ASSERT_TRUE(answer->has_value() && **answer);
  }
  // Until Bert's turn is due: 32 of his changes collide with Anna's.
  void work() {
    for (int i = 0; i < 32; ++i) {
      auto of_anna = anna_.begin_mutation(CreateOp{.parent = d_, .name = "a" + std::to_string(i), .mode = 0644});
      master_.simulator().run_for(milliseconds(5));  // it waits for Bert's answer to a recall
      auto of_bert = bert_.begin_mutation(CreateOp{.parent = d_, .name = "b" + std::to_string(i), .mode = 0644});
      master_.simulator().run_for(milliseconds(5));
      wait(of_anna, bert_);
      wait(of_bert, anna_);
      wait(look(bert_, d_, "x"), anna_);
    }
  }
  bool bert_gets_it() {
    auto seen = look(bert_, d_, "x");
    wait(seen, anna_);
    return (**seen)->parent_lease.exclusive;
  }
};

TEST_F(TogetherInADirectory, TheyHaveItByTurns) {
  EXPECT_FALSE(bert_gets_it());
  work();
  EXPECT_TRUE(bert_gets_it());
}

// The kernel asks for the directory's attributes before each change of names.
TEST_F(TogetherInADirectory, AskingForAttributesTakesATurn) {
  EXPECT_FALSE(bert_gets_it());
  work();
  auto attributes = anna_.begin(GetAttributesRequest{.inode = d_});
  wait(attributes, bert_);
  EXPECT_TRUE((**attributes)->lease.exclusive);
}

}  // namespace
}  // namespace cairn
