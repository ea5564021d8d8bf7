// `cairn fsck` finds damage in the records of snapshots, clones, the trash and accounts, and its repairs keep them.
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;

// /d has a snapshot, an account and a trash. d/sub/f is unchanged, d/cut is truncated, and d/gone is in the trash.
class DamagedTrees : public TreesTest {
 protected:
  void SetUp() override {
    TreesTest::SetUp();
    set_quota(d);
    sub = directory(d, "sub");
    f = written(sub, "f");
    cut = written(d, "cut");
    gone = written(d, "gone");
    old_chunk = first_chunk(cut).id;
    before = copy_of(d);
    top = snapshot(d, "s");
    set_trash(d, 5000);
    ASSERT_TRUE(resize(cut, 0) && unlink(d, "gone"));
    unfilled = clone(find(top, "sub"), "clone");
    ASSERT_THAT(findings(), ElementsAre());
  }
  void TearDown() override {}

  std::set<std::string> findings() {
    std::set<std::string> kinds;
    for (const Finding& finding : testing::check_machine(machine()).findings)
      kinds.insert(finding.what);
    return kinds;
  }
  void repair() {
    for (int round = 0; round < 4; ++round) {
      for (const Finding& finding : testing::check_machine(machine()).findings) {
        if (finding.repair) (void)leader.command(*finding.repair);
      }
    }
  }
  // Without a value, erases the record.
  void damage(const std::string& key, const std::optional<std::string>& value = std::nullopt) {
    ASSERT_TRUE(leader.store().get(key));
    WriteBatch batch;
    value ? batch.put(key, *value) : batch.erase(key);
    ASSERT_TRUE(leader.store().write(batch, false));
    leader.restart();
  }
  template <class Record>
  void change(const std::string& key, const std::function<void(Record&)>& how) {
    Record record;
    ASSERT_TRUE(decode(leader.store().get(key).value(), record));
    how(record);
    damage(key, encode(record));
  }
  std::string trash_key() { return keys::trash(counters().trash_from_ms, gone); }

  InodeId sub, f, cut, gone, top, unfilled;
  ChunkId old_chunk;
  TreeCopy before;
};

TEST_F(DamagedTrees, MissingVersionIsFound) {
  damage(keys::version(keys::inode(cut), 1));
  EXPECT_THAT(findings(), ElementsAre("version-list"));
}

TEST_F(DamagedTrees, UnlistedVersionIsFound) {
  damage(keys::version_list(1, keys::version(keys::inode(cut), 1)));
  EXPECT_THAT(findings(), ElementsAre("version-list"));
}

TEST_F(DamagedTrees, ReferenceCountsIncludeVersions) {
  change<ChunkRecord>(keys::chunk(old_chunk), [](auto& record) { record.refs = 5; });
  EXPECT_THAT(findings(), ElementsAre("reference-count"));
  repair();
  EXPECT_EQ(chunk(old_chunk).refs, 1u);
  damage(keys::chunk(old_chunk));
  EXPECT_THAT(findings(), Contains("chunk-missing"));
}

TEST_F(DamagedTrees, MissingSnapshotIsFoundAndStopsNoRead) {
  damage(keys::snapshot(1));
  EXPECT_THAT(findings(), ElementsAre("clone", "snapshot-list"));
  EXPECT_FALSE(find(d, kSnapshotsName));
}

TEST_F(DamagedTrees, SnapshotThatItsDirectoryDoesNotListIsFound) {
  damage(keys::tree(d));
  EXPECT_THAT(findings(), Contains("snapshot-list"));
}

TEST_F(DamagedTrees, LostFillRecordIsFound) {
  damage(keys::fill(unfilled));
  EXPECT_THAT(findings(), ElementsAre("clone", "inode-counts", "totals"));
}

TEST_F(DamagedTrees, WrongUsageIsFoundAndCountedAgain) {
  change<AccountRecord>(keys::account({AccountKind::kTree, d.value}), [](auto& record) { ++record.usage.bytes; });
  EXPECT_THAT(findings(), ElementsAre("usage"));
  ASSERT_TRUE(mutate(SetQuotaOp{.directory = d, .remove = true, .user = kAdmin}));
  set_quota(d);
  EXPECT_THAT(findings(), ElementsAre());
}

TEST_F(DamagedTrees, WrongTotalsAreRepaired) {
  const TreeCounters right = counters();
  change<CounterRecord>(keys::counters(), [](auto& record) {
    record.trees = {
        .name_index = NameIndex::kComplete, .deleting = 3, .trash_from_ms = UINT64_MAX, .fill_from = InodeId{999}};
  });
  EXPECT_THAT(findings(), ElementsAre("totals"));
  repair();
  EXPECT_THAT(findings(), ElementsAre());
  EXPECT_EQ(counters().trash_from_ms, right.trash_from_ms);
}

TEST_F(DamagedTrees, FileWithoutItsTrashEntryGetsAName) {
  damage(trash_key());
  EXPECT_THAT(findings(), Contains("unnamed"));
  repair();
  EXPECT_EQ(find(find(kRootInode, "lost+found"), "inode-" + to_string(gone)), gone);
  EXPECT_EQ(difference(before, copy_of(top)), "");
}

TEST_F(DamagedTrees, IndexOfTheTrashIsBuiltAgain) {
  ASSERT_TRUE(leader.tell(UpgradeTrees{}));
  TrashRecord entry;
  ASSERT_TRUE(decode(leader.store().get(trash_key()).value(), entry));
  const std::function<void()> damages[] = {[&] { damage(keys::trash_place(d, gone)); },
                                           [&] { damage(keys::trash_place(kRootInode, d)); },
                                           [&] { damage(keys::trash_place(d, gone), "?"); },
                                           [&] { damage(keys::trash_age(entry.removed_index, false, gone)); }};
  for (const auto& cause_damage : damages) {
    cause_damage();
    EXPECT_THAT(findings(), ElementsAre("totals"));
    repair();
    tend();
    EXPECT_EQ(counters().trash_index, TrashIndex::kComplete);
    EXPECT_THAT(findings(), ElementsAre());
  }
}

TEST_F(DamagedTrees, RepairLeavesAFileInTheTrash) {
  const std::string seen = leader.store().get(keys::inode(gone)).value();
  EXPECT_ERROR(leader.tell(RepairMetadata{.kind = RepairMetadata::Kind::kUnnamed, .inode = gone, .seen = seen}),
               ErrorCode::kConflict);
}

TEST_F(DamagedTrees, RepairOfAWrongParentKeepsTheSnapshot) {
  change<InodeRecord>(keys::inode(f), [](auto& record) { record.parent = kRootInode; });
  EXPECT_THAT(findings(), Contains("name-places"));
  repair();
  EXPECT_EQ(machine().inode(f, ReadMode::kMayBlock)->parent, sub);
  ASSERT_TRUE(resize(f, 0));
  EXPECT_EQ(difference(before, copy_of(top)), "");
}

TEST_F(DamagedTrees, RepairOfALostDirectoryKeepsWhatTheSnapshotHasInIt) {
  const TreeCopy file_before = copy_of(f);
  damage(keys::inode(sub));
  repair();
  ASSERT_TRUE(resize(f, 0));
  EXPECT_EQ(difference(file_before, copy_of(find(find(top, "sub"), "f"))), "");
}

TEST_F(DamagedTrees, RepairOfADanglingNameKeepsItInTheSnapshot) {
  damage(keys::inode(cut));
  repair();
  EXPECT_FALSE(find(d, "cut"));
  EXPECT_EQ(difference(before, copy_of(top)), "");
}

}  // namespace
}  // namespace cairn
