// What lists of changes record, and when they lose it. The fixture sends each mutation twice.
#include "master/core/dump_maker.h"
#include "master/namespace/changes/change_lists.h"
#include "tests/unit/master/changes/changes_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kListHourMs = 3'600'000;

class ChangeLists : public ChangesTest {
 protected:
  // About 250 bytes each.
  void flood(size_t count) {
    mutate_many(count, [this](size_t) {
      return CreateOp{.parent = d, .name = std::string(200, 'n') + std::to_string(++made_)};
    });
  }
  void expire() {
    const auto has_work = [this](const RecordReader& records) -> Result<bool> {
      return has_expired_records(records, leader.log_time_ms());
    };
    for (int steps = 0; read(has_work).value(); ++steps) {
      ASSERT_LT(steps, 100);
      ASSERT_TRUE(leader.tell(TendTrees{}));
    }
  }

 private:
  size_t made_ = 0;
};

TEST_F(ChangeLists, HaveEachChangeOnceWithItsPathOfThatTime) {
  const InodeId a = directory(d, "a");
  const InodeId f = file(a, "f");
  ASSERT_TRUE(link(f, d, "g"));
  ASSERT_TRUE(rename(d, "a", d, "b"));
  ASSERT_TRUE(rename(a, "f", d, "g"));  // both are the same file
  ASSERT_FALSE(create(d, "g"));
  ASSERT_TRUE(unlink(a, "f"));
  set_mode(a, 0700);
  set_mode(d, 0750);
  ASSERT_TRUE(rmdir(d, "b"));
  file(kRootInode, "elsewhere");
  leader.restart();
  EXPECT_THAT(lines(), ElementsAre("created a", "created a/f", "created g +", "moved a -> b", "removed b/f",
                                   "attributes b", "attributes .", "removed b"));
  EXPECT_THAT(lines(), IsEmpty());
}

TEST_F(ChangeLists, ABatchIsOneRecordWithoutItsRefusedEntries) {
  const InodeId a = mutate(GrantInodesOp{.count = 3}).value().first_inode;
  const InodeId f{a.value + 1};
  JournalOp journal;
  for (MetaOp op : std::vector<MetaOp>{CreateOp{.parent = d, .name = "a", .type = FileType::kDirectory, .inode = a},
                                       CreateOp{.parent = a, .name = "f", .inode = f}, UnlinkOp{d, "missing"},
                                       RenameOp{d, "a", d, "b"}, UnlinkOp{a, "f"}})
    journal.entries.push_back({.op = std::move(op)});
  ASSERT_EQ(mutate(journal).value().refusals.size(), 1U);
  EXPECT_THAT(lines(), ElementsAre("created a", "created a/f", "moved a -> b", "removed b/f"));
  EXPECT_EQ(list_of(d).next, 1U);
}

TEST_F(ChangeLists, OmitAChangeThatAQuotaHasUndone) {
  set_quota(d, {.hard = {.files = 1}});
  ASSERT_FALSE(create(d, "f"));
  EXPECT_THAT(lines(), IsEmpty());
}

TEST_F(ChangeLists, BelieveAMountsNameOnlyIfItLeadsToTheFile) {
  const InodeId a = directory(d, "a");
  const InodeId f = file(a, "f");
  file(a, "other");
  lines();
  mutate_from(CommitOp{.inode = f, .mtime = 1}, {.directory = a, .name = "other"});
  mutate_from(CommitOp{.inode = f}, {.directory = a, .name = "f"});
  mutate_from(SetAttributesOp{.inode = f, .size = 0}, {.directory = a, .name = "f"});
  mutate_from(ClosedFilesOp{{{f, {7, "vi", a, "f"}}, {InodeId{999}, {}}}}, {});
  EXPECT_THAT(lines(), ElementsAre("written a/?", "written a/f", "closed a/f"));
  EXPECT_EQ(last.authors.at(last.changes.back().author), (ChangeAuthor{7, "vi", "h", "laptop", session}));
}

TEST_F(ChangeLists, HaveAWriteThroughALinkInAnotherTree) {
  const InodeId f = file(kRootInode, "outside");
  ASSERT_TRUE(link(f, d, "one"));
  ASSERT_TRUE(link(f, d, "two"));
  lines();
  mutate_from(CommitOp{.inode = f, .mtime = 1}, {.directory = kRootInode, .name = "outside"});
  mutate_from(CommitOp{.inode = f, .mtime = 2}, {.directory = d, .name = "two"});
  EXPECT_THAT(lines(), ElementsAre("written one", "written two", "written two", "written one"));
}

TEST_F(ChangeLists, ShowAMoveAcrossTheBorderAsOneHalf) {
  const InodeId a = directory(d, "a");
  ReadChangesRequest inner = reader_of(a);
  directory(kRootInode, "x");
  ASSERT_TRUE(rename(kRootInode, "x", a, "y"));
  ASSERT_TRUE(rename(a, "y", d, "z"));
  ASSERT_TRUE(rename(d, "z", kRootInode, "x"));
  EXPECT_THAT(lines(), ElementsAre("created a", "created a/y +", "moved a/y -> z", "removed z"));
  EXPECT_THAT(lines(inner), ElementsAre("created y +", "removed y"));
}

TEST_F(ChangeLists, TellAReaderWhoseDirectoryWasAwayToListItAgain) {
  const InodeId b = directory(directory(d, "a"), "b");
  ReadChangesRequest inner = reader_of(b);
  ASSERT_TRUE(rename(d, "a", kRootInode, "a"));
  file(b, "unlisted");
  EXPECT_THAT(lines(inner), ElementsAre(HasSubstr("no list records")));
  ASSERT_TRUE(rename(kRootInode, "a", d, "a"));
  EXPECT_THAT(lines(inner), ElementsAre("created . +"));
}

TEST_F(ChangeLists, LetAReaderFinishWhenItsDirectoryIsRemoved) {
  file(d, "f");
  ASSERT_TRUE(unlink(d, "f"));
  ASSERT_TRUE(rmdir(kRootInode, "d"));
  EXPECT_THAT(lines(), ElementsAre("created f", "removed f", "the directory was removed"));
  EXPECT_FALSE(counters().rules().change_lists);
}

TEST_F(ChangeLists, HaveSnapshotsAboveAndBelow) {
  const InodeId a = directory(d, "a");
  snapshot(kRootInode, "all");
  file(d, "f");
  snapshot(a, "part");
  EXPECT_THAT(lines(), ElementsAre("created a", "snapshot all of ..", "created f", "snapshot part of a"));
  ReadChangesRequest since{.directory = d, .user = kAdmin, .snapshot = "all"};
  EXPECT_THAT(lines(since), ElementsAre("created f", "snapshot part of a"));
}

TEST_F(ChangeLists, BeginAtATimeOrWithAGap) {
  file(d, "old");
  file(d, "new");
  lines();
  ReadChangesRequest since{.directory = d, .user = kAdmin, .since = last.changes.back().time};
  EXPECT_THAT(lines(since), ElementsAre("created new"));
  since = {.directory = d, .user = kAdmin, .since = 0};
  EXPECT_THAT(lines(since), ElementsAre("gap", "created old", "created new"));
}

TEST_F(ChangeLists, NeverExceedTheirSizeAndGiveAStoppedReaderOneGap) {
  ASSERT_TRUE(turn_on(d, 0, kMiB));
  ASSERT_TRUE(turn_on(kRootInode));
  ReadChangesRequest outer = reader_of(kRootInode);
  for (int i = 0; i < 5; ++i) {
    flood(1000);
    EXPECT_LE(list_of(d).bytes, kMiB);
  }
  EXPECT_GT(list_of(d).short_until_ms, leader.log_time_ms());
  const Lines found = lines();
  EXPECT_EQ(found.front(), "gap");
  EXPECT_EQ(std::ranges::count(found, "gap"), 1);
  EXPECT_EQ(found.size(), 1 + list_of(d).next - list_of(d).first);
  EXPECT_EQ(lines(outer).size(), 5000U);
}

TEST_F(ChangeLists, DeleteNoRecordEarlyAfterALowerRuleOrOff) {
  ASSERT_TRUE(turn_on(d, 10 * kListHourMs));
  flood(4000);
  ASSERT_TRUE(turn_on(d, kListHourMs, kMiB));
  flood(1);
  ASSERT_TRUE(turn_off(d));
  leader.pass(9 * kListHourMs);
  expire();
  const Lines found = lines();
  ASSERT_EQ(found.size(), 4003U);
  EXPECT_THAT(Lines(found.end() - 2, found.end()), ElementsAre("gap", HasSubstr("no list records")));
  leader.pass(2 * kListHourMs);
  expire();
  EXPECT_EQ(list_of(d).id, 0U);
  EXPECT_FALSE(read([](const RecordReader& records) -> Result<bool> {
                 return records.has_prefix(keys::prefix(keys::Kind::kChange));
               }).value());
}

TEST_F(ChangeLists, GiveNoGapToAReaderThatHasReadWhatExpires) {
  file(d, "f");
  lines();
  leader.pass(8 * 24 * kListHourMs);
  expire();
  EXPECT_EQ(list_of(d).bytes, 0U);
  file(d, "g");
  EXPECT_THAT(lines(), ElementsAre("created g"));
}

TEST_F(ChangeLists, HaveAGapForTheTimeInWhichTheyWereOff) {
  ASSERT_TRUE(turn_off(d));
  EXPECT_THAT(lines(), ElementsAre("gap", HasSubstr("no list records")));
  file(d, "unlisted");
  ASSERT_TRUE(turn_on(d));
  EXPECT_THAT(lines(), ElementsAre("gap"));
}

TEST_F(ChangeLists, HaveAGapAfterARecoveryAndAreNotInDumps) {
  const std::string name(100, 'q');
  file(d, name);
  ASSERT_TRUE(unlink(d, name));
  lines();
  std::string dump;
  for (DumpMaker maker(machine().records(), "test", 0, false); !maker.ended();)
    dump += maker.next().value();
  EXPECT_FALSE(dump.contains(name));
  ASSERT_TRUE(leader.tell(BeginRestore{.first = 1000}));
  EXPECT_THAT(lines(), ElementsAre("gap"));
}

TEST_F(ChangeLists, HaveAGapInsteadOfADamagedRecord) {
  for (const char* name : {"a", "b", "c"})
    file(d, name);
  WriteBatch damage;
  damage.put(keys::change(d, 1), "\x01 nonsense");
  ASSERT_TRUE(leader.store().write(damage, false));
  EXPECT_THAT(lines(), ElementsAre("created a", "gap", "created c"));
}

TEST_F(ChangeLists, HaveAGapInsteadOfAPathBeyondTheLimit) {
  const std::string name(255, 'p');
  InodeId deepest = d;
  for (int i = 0; i < 15; ++i)
    deepest = directory(deepest, name);
  file(deepest, name);
  ASSERT_TRUE(rename(deepest, name, deepest, std::string(255, 'q')));
  EXPECT_EQ(std::ranges::count(lines(), "gap"), 0);
  file(directory(deepest, name), "f");
  EXPECT_THAT(lines(), ElementsAre(HasSubstr("created"), "gap"));
}

TEST_F(ChangeLists, ShareALimitAndNeedAnAdministrator) {
  EXPECT_ERROR(turn_on(kRootInode, 0, 69 * kMiB), ErrorCode::kNoSpace);
  EXPECT_TRUE(turn_on(kRootInode, 0, 68 * kMiB));
  ASSERT_TRUE(turn_off(d));
  EXPECT_TRUE(turn_on(kRootInode, 0, 90 * kMiB));
  EXPECT_ERROR(turn_on(d), ErrorCode::kNoSpace);
  EXPECT_TRUE(turn_on(d, 0, 4 * kMiB));
  file(d, "f");
  EXPECT_TRUE(turn_on(kRootInode, 0, kMiB));
  EXPECT_TRUE(turn_on(d, 0, 98 * kMiB));
  EXPECT_ERROR(turn_on(d, 0, 1000), ErrorCode::kInvalid);
  EXPECT_ERROR(mutate(SetChangeListOp{.directory = d, .user = kOwner}), ErrorCode::kPermission);
  EXPECT_ERROR(turn_off(directory(d, "a")), ErrorCode::kNotFound);
}

}  // namespace
}  // namespace cairn
