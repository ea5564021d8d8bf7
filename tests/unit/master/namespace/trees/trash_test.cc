// The trash: what it keeps, for how long, under which path, and for whom.
#include <random>

#include "master/namespace/trees/trash_walk.h"
#include "master/namespace/trees/tree_settings.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

class Trash : public TreesTest {
 protected:
  static constexpr uint64_t kTrashMs = 5000;
  void SetUp() override {
    TreesTest::SetUp();
    set_trash(d, kTrashMs);
  }
  ListTrashReply first_page(const User& user) {
    const ListTrashRequest request{.directory = d, .user = user};
    return read([&](auto& records) { return read_trash(records, request, leader.log_time_ms()); }).value();
  }
  std::vector<std::string> paths(InodeId top, const User& user = kAdmin) {
    std::vector<std::string> found;
    ListTrashRequest request{.directory = top, .user = user};
    do {
      const ListTrashReply page =
          read([&](auto& records) { return read_trash(records, request, leader.log_time_ms()); }).value();
      for (const TrashEntry& entry : page.entries)
        found.push_back(entry.path);
      request.from = page.next;
    } while (!request.from.empty());
    return found;
  }
};

TEST_F(Trash, RestoresAFileWithItsDataAndAttributes) {
  const InodeId f = written(d, "f");
  ASSERT_TRUE(mutate(SetXattrOp{f, "user.a", "1"}));
  const std::string content = copy_of(f).at("").content;
  ASSERT_TRUE(unlink(d, "f"));
  EXPECT_ERROR(machine().get_attributes(f, ReadMode::kMayBlock), ErrorCode::kStale);
  file(d, "f");
  EXPECT_ERROR(mutate(RestoreTrashOp{d, f, d, "f", kOwner}), ErrorCode::kExists);
  ASSERT_TRUE(mutate(RestoreTrashOp{d, f, d, "g", kOwner}));
  EXPECT_EQ(copy_of(find(d, "g")).at("").content, content);
  EXPECT_THAT(paths(d), ElementsAre());
}

// The file has the names "a", "b" and "c".
class TrashOfLinks : public Trash {
 protected:
  void SetUp() override {
    Trash::SetUp();
    upgrade();
    set_quota(d);
    f = written(d, "a");
    ASSERT_TRUE(mutate(LinkOp{f, d, "b"}) && mutate(LinkOp{f, d, "c"}));
  }
  void keep_links() { ASSERT_TRUE(leader.tell(KeepRemovedLinks{})); }
  TrashEntry entry_of(const std::string& name) {
    for (const TrashEntry& entry : first_page(kAdmin).entries) {
      if (entry.path == name) return entry;
    }
    return {};
  }
  Result<MutationReply> restore(const std::string& name, const User& user = kOwner) {
    const TrashEntry entry = entry_of(name);
    return mutate(RestoreTrashOp{d, entry.inode, d, name, user, entry.file});
  }

  InodeId f;
};

TEST_F(TrashOfLinks, RestoresAllNamesInAnyOrder) {
  keep_links();
  const uint64_t inodes = machine().counters().inodes;
  std::vector<std::string> names{"a", "b", "c"};
  do {
    ASSERT_TRUE(unlink(d, "a") && unlink(d, "b") && unlink(d, "c"));
    EXPECT_EQ(account(d).trash_bytes, 4096u);
    for (uint32_t i = 0; i < names.size(); ++i) {
      EXPECT_EQ(restore(names[i]).value().attributes.nlink, i + 1);
      EXPECT_EQ(find(d, names[i]), f);
      EXPECT_EQ(paths(d).size(), names.size() - i - 1);
      EXPECT_EQ(errors(), "");
    }
  } while (std::ranges::next_permutation(names).found);
  EXPECT_EQ(machine().counters().inodes, inodes);
}

TEST_F(TrashOfLinks, LinksANameToAFileThatStillExistsForItsOwnerOnly) {
  keep_links();
  ASSERT_TRUE(unlink(d, "a") && unlink(d, "b"));
  EXPECT_EQ(entry_of("a").size, 4096u);
  EXPECT_ERROR(mutate(RestoreTrashOp{d, entry_of("a").inode, d, "a", kOwner}), ErrorCode::kNotSupported);
  EXPECT_EQ(restore("a").value().attributes.inode, f);
  ASSERT_TRUE(mutate(SetAttributesOp{.inode = f, .uid = kStranger.uid}));
  EXPECT_ERROR(restore("b"), ErrorCode::kPermission);
}

TEST_F(TrashOfLinks, ReportsALinkWhoseFileIsGone) {
  keep_links();
  ASSERT_TRUE(unlink(d, "a") && unlink(d, "b") && unlink(d, "c"));
  ASSERT_TRUE(mutate(PurgeTrashOp{d, {f}, kOwner}));
  EXPECT_ERROR(restore("a"), ErrorCode::kNotFound);
}

// Masters up to 0.4.0 must apply the same log alike, and refuse a state with removed links.
TEST_F(TrashOfLinks, BeginsWithItsCommandAndKeepsEarlierEntries) {
  file(d, "old");
  ASSERT_TRUE(unlink(d, "a") && unlink(d, "old"));
  EXPECT_EQ(encode(machine().counters()).front(), 4);
  keep_links();
  EXPECT_EQ(encode(machine().counters()).front(), 6);
  CounterRecord stored;
  ASSERT_TRUE(decode(encode(machine().counters()), stored));
  EXPECT_EQ(stored, machine().counters());
  ASSERT_TRUE(unlink(d, "b"));
  EXPECT_THAT(paths(d), UnorderedElementsAre("old", "b"));
}

// Entries without a removal are those of 0.3.0, which must refuse a state that has others.
TEST_F(Trash, ChangesItsFormatWithTheFirstRemovalAndKeepsEarlierEntries) {
  file(d, "old");
  file(d, "new");
  ASSERT_TRUE(unlink(d, "old"));
  EXPECT_EQ(encode(machine().counters()).front(), 3);
  ASSERT_TRUE(mutate(UnlinkOp{.parent = d, .name = "new", .removal = 7, .under_lock = true}));
  EXPECT_EQ(encode(machine().counters()).front(), 4);
  const ListTrashReply list = first_page(kAdmin);
  ASSERT_EQ(list.entries.size(), 2u);
  EXPECT_EQ(std::tuple(list.entries[0].path, list.entries[0].removal, list.entries[0].under_lock),
            std::tuple("old", 0u, false));
  EXPECT_EQ(std::tuple(list.entries[1].path, list.entries[1].removal, list.entries[1].under_lock),
            std::tuple("new", 7u, true));
}

TEST_F(Trash, ListsTheDirectoriesOfOtherUsersWithoutTheirNames) {
  const InodeId secret = directory(d, "secret");
  file(secret, "f");
  ASSERT_TRUE(unlink(secret, "f") && rmdir(d, "secret"));
  const ListTrashReply list = first_page(kStranger);
  EXPECT_THAT(list.entries, ElementsAre());
  ASSERT_EQ(list.parents.size(), 1u);
  EXPECT_EQ(std::tuple(list.parents[0].inode, list.parents[0].parent, list.parents[0].path), std::tuple(secret, d, ""));
}

TEST_F(Trash, TakesReplacedFilesButNoFurtherNames) {
  ASSERT_TRUE(link(file(d, "linked"), d, "second"));
  file(d, "replaced");
  ASSERT_TRUE(unlink(d, "second"));
  ASSERT_TRUE(rename(d, "linked", d, "replaced"));
  EXPECT_THAT(paths(d), ElementsAre("replaced"));
}

TEST_F(Trash, IsInheritedUnlessADirectoryTurnsItOff) {
  const InodeId on = directory(d, "on"), off = directory(d, "off");
  set_trash(off, 0);
  for (InodeId parent : {on, off, kRootInode}) {
    file(parent, "f");
    ASSERT_TRUE(unlink(parent, "f"));
  }
  EXPECT_THAT(paths(kRootInode), ElementsAre("d/on/f"));
}

TEST_F(Trash, HasPathsThroughRemovedAndRenamedDirectories) {
  const InodeId a = directory(d, "a"), b = directory(a, "b");
  file(b, "f");
  ASSERT_TRUE(unlink(b, "f") && rmdir(a, "b") && rename(d, "a", d, "new"));
  EXPECT_THAT(paths(d), ElementsAre("new/b/f", "new/b"));
  EXPECT_THAT(paths(a), ElementsAre("b/f", "b"));
  EXPECT_THAT(paths(directory(d, "elsewhere")), ElementsAre());
  ASSERT_TRUE(mutate(PurgeTrashOp{d, {b}, kOwner}));
  EXPECT_THAT(paths(d), ElementsAre("lost-" + to_string(b) + "/f"));
}

TEST_F(Trash, RestoresADirectoryAsANewOneWithItsSetting) {
  const InodeId f = file(d, "f");
  ASSERT_TRUE(unlink(d, "f") && rmdir(kRootInode, "d"));
  EXPECT_EQ(errors(), "");
  const Attributes again = mutate(RestoreTrashOp{kRootInode, d, kRootInode, "d", kAdmin}).value().attributes;
  EXPECT_NE(again.inode, d);
  EXPECT_EQ(again.uid, kOwner.uid);
  EXPECT_THAT(paths(kRootInode), ElementsAre("d/f"));
  ASSERT_TRUE(mutate(RestoreTrashOp{kRootInode, f, again.inode, "f", kOwner}));
  ASSERT_TRUE(unlink(again.inode, "f"));
  EXPECT_THAT(paths(again.inode), ElementsAre("f"));
}

TEST_F(Trash, KeepsTheOtherSettingsOfADirectoryOnceAllMastersCan) {
  upgrade();
  const Schedule hourly{.every_ms = 3'600'000, .by_admin = true};
  const auto remove_and_restore = [&](const char* name) {
    const InodeId old = directory(d, name);
    EXPECT_TRUE(mutate(SetTreeOp{
        .directory = old, .owner_snapshots = false, .schedule = hourly, .user = kAdmin, .changes_per_second = 7}));
    EXPECT_TRUE(rmdir(d, name));
    const InodeId again = mutate(RestoreTrashOp{d, old, d, name, kAdmin}).value().attributes.inode;
    return read([&](auto& records) { return Result<TreeRecord>(tree_of(records, again)); }).value();
  };
  EXPECT_EQ(remove_and_restore("as in 0.5.0"), TreeRecord());
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  const TreeRecord tree = remove_and_restore("kept");
  EXPECT_EQ(tree.rate, RateLimit{.changes_per_second = 7});
  EXPECT_EQ(tree.owner_snapshots, false);
  EXPECT_EQ(tree.schedule, hourly);
  EXPECT_EQ(errors(), "");
}

TEST_F(Trash, OfADirectoryReturnsWithItToItsPath) {
  ASSERT_TRUE(leader.tell(UpgradeTrees{}));
  const InodeId back = directory(d, "back"), away = directory(d, "away");
  for (const InodeId parent : {back, away}) {
    file(parent, "f");
    ASSERT_TRUE(unlink(parent, "f"));
  }
  ASSERT_TRUE(rmdir(d, "back") && rmdir(d, "away") && rmdir(kRootInode, "d"));
  const auto restore = [&](InodeId old, InodeId parent, const char* name) {
    return mutate(RestoreTrashOp{kRootInode, old, parent, name, kAdmin}).value().attributes.inode;
  };
  const InodeId top = restore(d, kRootInode, "d");
  EXPECT_THAT(paths(top), UnorderedElementsAre("back", "back/f", "away", "away/f"));
  EXPECT_THAT(paths(restore(back, top, "back")), ElementsAre("f"));
  EXPECT_THAT(paths(restore(away, kRootInode, "away")), ElementsAre());
  EXPECT_THAT(paths(kRootInode), UnorderedElementsAre("d/back/f", "d/away/f"));
  EXPECT_EQ(errors(), "");
}

TEST_F(Trash, ShowsAndGivesUsersOnlyTheirOwnFiles) {
  const InodeId f = file(d, "f");
  ASSERT_TRUE(unlink(d, "f"));
  EXPECT_THAT(paths(d, kOwner), ElementsAre("f"));
  EXPECT_THAT(paths(d, kStranger), ElementsAre());
  EXPECT_ERROR(mutate(RestoreTrashOp{d, f, d, "f", kStranger}), ErrorCode::kPermission);
  EXPECT_ERROR(mutate(PurgeTrashOp{d, {f}, kStranger}), ErrorCode::kPermission);
  EXPECT_ERROR(mutate(RestoreTrashOp{d, f, kRootInode, "f", kOwner}), ErrorCode::kAccess);
  EXPECT_ERROR(mutate(RestoreTrashOp{directory(d, "sub"), f, d, "f", kOwner}), ErrorCode::kNotFound);
  EXPECT_ERROR(mutate(SetTreeOp{.directory = d, .trash_ms = 0, .user = kStranger}), ErrorCode::kPermission);
}

TEST_F(Trash, IsListedInPagesAndPurgedInStepsWhenItsTimeEnds) {
  create_many(d, 600);
  mutate_many(600, [&](size_t i) { return UnlinkOp{d, std::to_string(i)}; });
  leader.pass(kTrashMs - 1);
  EXPECT_EQ(tend(), 0);
  EXPECT_EQ(paths(d).size(), 600u);
  leader.pass(1);
  EXPECT_EQ(tend(), 2);
  EXPECT_EQ(machine().counters().inodes, 2u);
}

TEST_F(Trash, GivesUpTheOldestFilesIfSpaceRunsOut) {
  for (const char* name : {"old", "middle", "new"}) {
    written(d, name);
    ASSERT_TRUE(unlink(d, name));
    leader.pass(10);
  }
  ASSERT_TRUE(leader.tell(TendTrees{.trash_bytes = 3 * 4096}));
  EXPECT_THAT(paths(d), ElementsAre("middle", "new"));
}

TEST_F(Trash, AndHoldersKeepAFileIndependently) {
  const InodeId purged = written(d, "purged"), closed = written(d, "closed");
  ASSERT_TRUE(unlink(d, "purged", {session}) && unlink(d, "closed", {session}));
  ASSERT_TRUE(mutate(PurgeTrashOp{d, {purged}, kAdmin}));
  EXPECT_EQ(attributes(purged).size, 4096u);
  ASSERT_TRUE(mutate(ReleaseOrphansOp{{purged, closed}}));
  EXPECT_EQ(machine().counters().chunks, 1u);
  EXPECT_TRUE(mutate(RestoreTrashOp{d, closed, d, "closed", kAdmin}));
}

TEST_F(Trash, IsNotSubtractedFromAnAccountThatNeverCountedIt) {
  set_quota(d);
  const InodeId f = written(d, "f");
  const MetaOp ops[] = {UnlinkOp{d, "f"}, SetQuotaOp{.directory = d, .remove = true, .user = kAdmin},
                        SetQuotaOp{.directory = d, .user = kAdmin}};
  mutate_many(std::size(ops), [&](size_t i) { return ops[i]; });
  ASSERT_TRUE(mutate(PurgeTrashOp{d, {f}, kAdmin}));
  EXPECT_EQ(account(d).trash_files, 0u);
}

// The tests above have the records of 0.3.0.
class IndexedTrash : public Trash {
 protected:
  void index() {
    ASSERT_TRUE(leader.tell(UpgradeTrees{}));
    tend();
    ASSERT_EQ(counters().trash_index, TrashIndex::kComplete);
  }
  void remove_many(InodeId parent, size_t count) {
    create_many(parent, count);
    mutate_many(count, [&](size_t i) { return UnlinkOp{parent, std::to_string(i)}; });
  }
  size_t entries_read_for(InodeId top) {
    return *read([&](const RecordReader& records) -> Result<size_t> {
      size_t count = 0;
      walk_trash(records, top, "", [&](const InodeRecord&, const TrashRecord&) { return ++count > 0; });
      return count;
    });
  }
};

TEST_F(IndexedTrash, ReadsOnlyTheEntriesBelowADirectoryAfterAnUpgrade) {
  const InodeId busy = directory(d, "busy"), quiet = directory(d, "quiet");
  remove_many(busy, 1100);
  remove_many(directory(quiet, "sub"), 1);
  EXPECT_EQ(entries_read_for(quiet), 1101u);
  ASSERT_TRUE(leader.tell(UpgradeTrees{}));
  ASSERT_EQ(counters().trash_index, TrashIndex::kBuilding);
  remove_many(quiet, 1);
  EXPECT_THAT(paths(quiet), UnorderedElementsAre("sub/0", "0"));
  index();
  EXPECT_EQ(entries_read_for(quiet), 2u);
  EXPECT_THAT(paths(quiet), UnorderedElementsAre("sub/0", "0"));
  EXPECT_EQ(paths(d).size(), 1102u);
  EXPECT_EQ(encode(machine().counters()).front(), 4);
}

TEST_F(IndexedTrash, FollowsMovedAndLostDirectories) {
  index();
  const InodeId from = directory(d, "from"), to = directory(d, "to"), a = directory(from, "a"), b = directory(a, "b");
  remove_many(b, 1);
  ASSERT_TRUE(rmdir(a, "b") && rename(from, "a", to, "new"));
  EXPECT_EQ(entries_read_for(from), 0u);
  EXPECT_THAT(paths(to), UnorderedElementsAre("new/b/0", "new/b"));
  ASSERT_TRUE(mutate(PurgeTrashOp{d, {b}, kOwner}));
  EXPECT_THAT(paths(to), ElementsAre());
  EXPECT_THAT(paths(d), ElementsAre("lost-" + to_string(b) + "/0"));
  leader.pass(kTrashMs);
  tend();
  for (keys::Kind kind : {keys::Kind::kTrashPlace, keys::Kind::kTrashAge})
    EXPECT_FALSE(*read([&](auto& records) -> Result<bool> { return records.has_prefix(keys::prefix(kind)); }));
}

TEST_F(IndexedTrash, ListsEachEntryOfAVeryDeepTreeOnce) {
  index();
  std::vector<InodeId> levels{d};
  while (levels.size() < 150)
    levels.push_back(directory(levels.back(), "x"));
  for (InodeId level : levels)
    remove_many(level, 2);
  const std::vector<std::string> found = paths(d);
  EXPECT_EQ(found.size(), 300u);
  EXPECT_EQ(std::set(found.begin(), found.end()).size(), 300u);
}

TEST_F(IndexedTrash, ADamagedPositionListsNothingFromElsewhere) {
  index();
  set_trash(kRootInode, kTrashMs);
  remove_many(directory(kRootInode, "outside"), 3);
  remove_many(directory(d, "sub"), 130);
  const std::string position = first_page(kAdmin).next;
  ASSERT_FALSE(position.empty());
  std::mt19937 random(1);
  for (int round = 0; round < 100; ++round) {
    ListTrashRequest request{.directory = d, .user = kAdmin, .from = position};
    request.from[random() % position.size()] = static_cast<char>(random() % 8);
    if (round % 2 == 0) request.from.resize(random() % (round % 4 == 0 ? 30 : 1000));
    const ListTrashReply page = read([&](auto& records) { return read_trash(records, request, 0); }).value();
    for (const TrashEntry& entry : page.entries)
      ASSERT_TRUE(entry.path.starts_with("sub/")) << entry.path;
  }
}

TEST_F(IndexedTrash, GivesUpWhatWasRemovedFirstWhateverItsTime) {
  const InodeId greedy = directory(d, "greedy");
  set_trash(greedy, 100 * kTrashMs);
  for (const auto& [parent, name] : {std::pair{greedy, "old"}, {greedy, "middle"}, {d, "new"}}) {
    written(parent, name);
    ASSERT_TRUE(unlink(parent, name));
    index();
  }
  ASSERT_TRUE(leader.tell(TendTrees{.trash_bytes = 3 * 4096}));
  EXPECT_THAT(paths(d), UnorderedElementsAre("greedy/middle", "new"));
  ASSERT_TRUE(leader.tell(TendTrees{.trash_bytes = 3 * 4096}));
  EXPECT_THAT(paths(d), ElementsAre("new"));
}

TEST_F(IndexedTrash, CountsAnOpenFileWithItsPresentSize) {
  set_quota(d);
  const InodeId log = written(d, "log");
  ASSERT_TRUE(unlink(d, "log", {session}) && resize(log, 10'000));
  index();
  EXPECT_EQ(account(d).trash_bytes, 10'000u);
  ASSERT_TRUE(resize(log, 0));
  EXPECT_EQ(account(d).trash_bytes, 0u);
  EXPECT_EQ(counters().trash_stored_bytes, 0u);
}

}  // namespace
}  // namespace cairn
