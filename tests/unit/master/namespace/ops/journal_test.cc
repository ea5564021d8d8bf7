// Changes that a session makes without asking: its reserved inode numbers, and its journal.
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class JournalTest : public MachineTest {
 protected:
  void SetUp() override {
    MachineTest::SetUp();
    first_ = give(100).first_inode;
  }
  MutationReply give(uint32_t count) { return mutate(GrantInodesOp{count}).value(); }
  // The session's next unused inode number.
  InodeId next() { return InodeId{first_.value + used_++}; }
  MutationReply journal(std::vector<MetaOp> ops) {
    JournalOp journal;
    for (MetaOp& op : ops)
      journal.entries.push_back({.at = kThen + static_cast<FileTime>(journal.entries.size()), .op = std::move(op)});
    Result<MutationReply> reply = mutate(std::move(journal));
    EXPECT_TRUE(reply);
    return reply ? std::move(*reply) : MutationReply();
  }
  // The refused entries, with their errors.
  static std::vector<std::pair<uint32_t, ErrorCode>> refused(const MutationReply& reply) {
    std::vector<std::pair<uint32_t, ErrorCode>> out;
    for (const MutationReply::Refusal& refusal : reply.refusals)
      out.emplace_back(refusal.entry, error_code_from_wire(refusal.error));
    return out;
  }
  static CreateOp make(InodeId parent, std::string name, InodeId inode, FileType type = FileType::kRegular) {
    return {.parent = parent, .name = std::move(name), .type = type, .mode = 0755, .inode = inode};
  }

  static constexpr FileTime kThen = 1'600'000'000'000'000'000;  // long before the leader's clock

 private:
  InodeId first_;
  uint64_t used_ = 0;
};

TEST_F(JournalTest, NumbersAreTheSessionsUntilTheyAreUsedOrItEnds) {
  EXPECT_EQ(machine().promised_inodes(), 100u);
  const InodeId other = file(kRootInode, "by asking");
  EXPECT_EQ(other.value, next().value + 100);
  EXPECT_THAT(refused(journal({make(kRootInode, "a", next())})), IsEmpty());
  EXPECT_EQ(machine().promised_inodes(), 98u) << "using a number must release all lower ones";
  leader.restart();
  EXPECT_EQ(machine().promised_inodes(), 98u);
  ASSERT_TRUE(leader.tell(EndSession{session}));
  EXPECT_EQ(machine().promised_inodes(), 0u);
  leader.restart();
  EXPECT_EQ(machine().promised_inodes(), 0u);
}

TEST_F(JournalTest, ASessionHasNoMoreNumbersThanItNeeds) {
  EXPECT_EQ(give(1'000'000).inode_count, kInodesGrantedMax);
  EXPECT_EQ(give(1).inode_count, 0u);
  const SessionId other = leader.open_session();
  for (size_t i = 0; i < InodeNumbers::kRangesMax; ++i) {
    EXPECT_EQ(leader.mutate(other, GrantInodesOp{1})->inode_count, 1u);
    file(kRootInode, std::to_string(i));
  }
  EXPECT_EQ(leader.mutate(other, GrantInodesOp{1})->inode_count, 0u);
}

TEST_F(JournalTest, OnlyANumberOfItsOwnIsTakenAndOnlyOnce) {
  const InodeId a = next(), b = next();
  const SessionId other = leader.open_session();
  const InodeId theirs = leader.mutate(other, GrantInodesOp{5})->first_inode;
  const MutationReply reply =
      journal({make(kRootInode, "b", b), make(kRootInode, "a", a), make(kRootInode, "c", b),
               make(kRootInode, "d", InodeId{}), make(kRootInode, "e", theirs), make(kRootInode, "f", kRootInode)});
  EXPECT_THAT(refused(reply), ElementsAre(std::pair(1u, ErrorCode::kInvalid), std::pair(2u, ErrorCode::kInvalid),
                                          std::pair(3u, ErrorCode::kInvalid), std::pair(4u, ErrorCode::kInvalid),
                                          std::pair(5u, ErrorCode::kInvalid)));
  EXPECT_THAT(names(kRootInode), ElementsAre("b"));
  EXPECT_EQ(find(kRootInode, "b"), b);
}

TEST_F(JournalTest, OutsideOfAJournalTheMastersChooseTheNumber) {
  const InodeId own = next();
  const InodeId made = mutate(make(kRootInode, "a", own))->attributes.inode;
  EXPECT_NE(made, own);
  EXPECT_THAT(refused(journal({make(kRootInode, "b", own)})), IsEmpty());
}

TEST_F(JournalTest, EachEntryHasItsOwnTime) {
  const InodeId d = next(), f = next();
  journal({make(kRootInode, "d", d, FileType::kDirectory), make(d, "f", f), SetAttributesOp{.inode = f, .mode = 0600}});
  EXPECT_EQ(attributes(d).btime, kThen);
  EXPECT_EQ(attributes(d).mtime, kThen + 1);
  EXPECT_EQ(attributes(f).btime, kThen + 1);
  EXPECT_EQ(attributes(f).ctime, kThen + 2);
  const InodeId ahead = next();
  ASSERT_TRUE(mutate(JournalOp{{{.at = INT64_MAX, .op = make(kRootInode, "ahead", ahead)}}}));
  EXPECT_LT(attributes(ahead).btime, kThen * 2) << "times in the far future must be corrected";
}

TEST_F(JournalTest, WhatIsRefusedLeavesTheRestAlone) {
  const InodeId old = file(kRootInode, "old");
  const InodeId d = next(), f = next();
  const MutationReply reply = journal({make(kRootInode, "d", d, FileType::kDirectory), make(d, "f", f),
                                       RmdirOp{kRootInode, "d"}, SetXattrOp{.inode = f, .name = "user.x", .value = "1"},
                                       UnlinkOp{d, "none", {}}, SetAttributesOp{.inode = old, .uid = 7}});
  EXPECT_THAT(refused(reply), ElementsAre(std::pair(2u, ErrorCode::kNotEmpty), std::pair(4u, ErrorCode::kNotFound)));
  EXPECT_EQ(attributes(old).uid, 7u);
  EXPECT_EQ(*machine().get_xattr(f, "user.x", ReadMode::kMayBlock), "1");
  EXPECT_EQ(machine().counters().inodes, 4u);
}

// The session does not know that another one has already used the name.
TEST_F(JournalTest, WhatRestsOnARefusedEntryIsRefusedToo) {
  const InodeId theirs = file(kRootInode, "a");
  const InodeId mine = next();
  const MutationReply reply =
      journal({make(kRootInode, "a", mine), SetAttributesOp{.inode = mine, .mode = 0600},
               RenameOp{.parent = kRootInode, .name = "a", .new_parent = kRootInode, .new_name = "b"},
               make(kRootInode, "b", next()), UnlinkOp{kRootInode, "a", {}}, make(kRootInode, "c", next())});
  EXPECT_THAT(refused(reply), ElementsAre(std::pair(0u, ErrorCode::kExists), std::pair(1u, ErrorCode::kStale),
                                          std::pair(2u, ErrorCode::kConflict), std::pair(3u, ErrorCode::kConflict),
                                          std::pair(4u, ErrorCode::kConflict)));
  EXPECT_EQ(find(kRootInode, "a"), theirs);
  EXPECT_THAT(names(kRootInode), ElementsAre("a", "c"));
}

TEST_F(JournalTest, TellsOnceWhatHasBecomeOfEachInode) {
  const InodeId old = file(kRootInode, "old");
  const InodeId d = next(), f = next(), g = next();
  const MutationReply reply =
      journal({make(kRootInode, "d", d, FileType::kDirectory), make(d, "f", f), make(d, "g", g), UnlinkOp{d, "g", {}},
               RenameOp{.parent = d, .name = "f", .new_parent = kRootInode, .new_name = "f"},
               UnlinkOp{kRootInode, "old", {session}}});
  std::vector<Attributes> expected;
  for (InodeId inode : {kRootInode, d, f, old})
    expected.push_back(attributes(inode));
  std::ranges::sort(expected, {}, &Attributes::inode);
  EXPECT_EQ(reply.touched, expected) << "g was removed; old is still open";
  EXPECT_EQ(attributes(old).nlink, 0u);
}

TEST_F(JournalTest, HoldsOnlyWhatOneSessionCanDoAlone) {
  const InodeId f = file(kRootInode, "f");
  const MutationReply reply = journal(
      {SetGoalOp{.inode = f, .goal = 1}, GrantInodesOp{5}, ReleaseOrphansOp{}, JournalOp{},
       RenameOp{.parent = kRootInode, .name = "f", .new_parent = kRootInode, .new_name = "g", .whiteout = true}});
  EXPECT_EQ(reply.refusals.size(), 5u);
  for (const auto& [entry, error] : refused(reply))
    EXPECT_EQ(error, ErrorCode::kNotSupported) << entry;
  EXPECT_THAT(names(kRootInode), ElementsAre("f"));
}

TEST_F(JournalTest, AWrittenFileIsMadeAndCommittedWithOne) {
  const ChunkGrant chunk = grant();
  const InodeId f = next();
  const MutationReply reply = journal(
      {make(kRootInode, "f", f),
       CommitOp{
           .inode = f,
           .size_at_least = 5,
           .mtime = kThen + 3,
           .chunks = {
               {.chunk = chunk.chunk, .version = chunk.version, .allocated_bytes = 4096, .length = 5, .seal = true}}}});
  EXPECT_THAT(refused(reply), IsEmpty());
  EXPECT_EQ(attributes(f).size, 5u);
  EXPECT_EQ(attributes(f).mtime, kThen + 3);
}

TEST_F(JournalTest, TheLongestIsAppliedAndALongerOneIsNot) {
  give(kInodesGrantedMax);
  std::vector<MetaOp> ops;
  for (size_t i = 0; i < kJournalEntriesMax; ++i)
    ops.emplace_back(make(kRootInode, std::to_string(i), next()));
  JournalOp longer;
  longer.entries.resize(kJournalEntriesMax + 1);
  const MutationReply reply = journal(std::move(ops));
  EXPECT_THAT(refused(reply), IsEmpty());
  EXPECT_EQ(reply.touched.size(), kJournalEntriesMax + 1);
  EXPECT_EQ(attributes(kRootInode).size, kJournalEntriesMax);
  EXPECT_ERROR(mutate(longer), ErrorCode::kInvalid);
}

TEST_F(JournalTest, ARepeatAfterARestartActsOnceAndSaysTheSame) {
  const SessionMutation m = leader.mutation(session, JournalOp{{{.at = kThen, .op = make(kRootInode, "a", next())},
                                                                {.at = kThen, .op = make(kRootInode, "a", next())}}});
  const MutationReply reply = *leader.ask<MutationReply>(m);
  leader.restart();
  MutationReply again = *leader.ask<MutationReply>(m);
  EXPECT_TRUE(std::exchange(again.repeated, false));
  EXPECT_EQ(again, reply);
  EXPECT_EQ(refused(again).size(), 1u);
  EXPECT_EQ(machine().counters().inodes, 2u);
}

}  // namespace
}  // namespace cairn
