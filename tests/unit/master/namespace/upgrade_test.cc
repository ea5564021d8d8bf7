// Stores and logs of earlier releases. Masters of different releases must compute the same state from one log.
#include "tests/unit/master/namespace/released_log.h"
#include "tests/unit/master/namespace/trees_fixture.h"

namespace cairn {
namespace {

class Upgrade : public TreesTest {
 protected:
  void SetUp() override {
    leader.make_old_cluster();
    leader.add_servers({1, 2, 3});
    apply_released_log(leader);
  }
};

TEST_F(Upgrade, ReleasedLogsLeadToTheSameRecordsAsBefore) {
  EXPECT_EQ(leader.hash(), kReleasedStateHash);
}

TEST_F(Upgrade, OldStoresGetSnapshotsAndAccountsOnceTheirNamesAreIndexed) {
  leader.restart();
  session = leader.open_session();
  create_many(directory(kRootInode, "many"), 1100);
  ASSERT_TRUE(leader.tell(TendTrees{}));
  EXPECT_EQ(errors(), "");
  EXPECT_ERROR(mutate(SnapshotOp{kRootInode, "s", false, kAdmin}), ErrorCode::kAgain);
  EXPECT_ERROR(mutate(SetQuotaOp{.directory = kRootInode, .user = kAdmin}), ErrorCode::kAgain);
  EXPECT_ERROR(mutate(SetTreeOp{.directory = kRootInode, .trash_ms = 1, .user = kAdmin}), ErrorCode::kAgain);
  EXPECT_EQ(tend(), 1);
  EXPECT_FALSE(testing::check_machine(machine()).notes_of.contains("name-places"));

  set_quota(kRootInode);
  const TreeCopy before = copy_of(kRootInode);
  const InodeId top = snapshot(kRootInode, "s");
  std::vector<MetaOp> removals;
  for (auto entry = before.rbegin(); !entry->first.empty(); ++entry) {
    const size_t slash = entry->first.rfind('/');
    const InodeId parent = before.at(entry->first.substr(0, slash)).live;
    const std::string name = entry->first.substr(slash + 1);
    const bool folder = entry->second.attributes.type == FileType::kDirectory;
    removals.push_back(folder ? MetaOp(RmdirOp{parent, name}) : UnlinkOp{parent, name});
  }
  mutate_many(removals.size(), [&](size_t i) { return removals[i]; });
  leader.finish_work();
  EXPECT_EQ(difference(before, copy_of(top)), "");
  EXPECT_TRUE(account(kRootInode).usage == Usage{.directories = 1});
}

TEST_F(Upgrade, AStoreOfLevel12OpensAndKeepsItsFormatUntilTheLevelIsRaised) {
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  leader.restart();
  session = leader.open_session();
  const InodeId made = directory(kRootInode, "after the upgrade");
  EXPECT_EQ(encode(machine().counters()).front(), 7);
  EXPECT_FALSE(leader.tell(RaiseLevel{12}));
  EXPECT_EQ(machine().counters().level, 0);

  ASSERT_TRUE(leader.tell(RaiseLevel{13}));
  leader.restart();
  EXPECT_EQ(machine().counters().level, 13);
  EXPECT_TRUE(directory(made, "after finalizing"));
  EXPECT_EQ(errors(), "");
}

TEST_F(Upgrade, TheStoredLevelImpliesTheEarlierOnes) {
  ASSERT_FALSE(machine().counters().needs_level_11);
  ASSERT_TRUE(leader.tell(RaiseLevel{13}));
  EXPECT_TRUE(machine().counters().needs_level_11 && machine().counters().needs_level_12);
}

using ReleasedTrees = TreesTest;

// Stored replies are part of the state, so the words of an error count, too. A change of this log needs a new hash from
// release 0.6.0.
TEST_F(ReleasedTrees, ALogOfLevel12LeadsToTheSameRecordsAsInThatRelease) {
  upgrade();
  ASSERT_TRUE(leader.tell(KeepRemovedLinks{}) && leader.tell(KeepRemovedSettings{}));
  const std::unique_ptr<Random> random = make_seeded_random(6);
  std::vector<InodeId> directories{d}, files{written(d, "first")};
  uint64_t hash = 0;
  for (int step = 0; step < 1500; ++step) {
    const InodeId from = directories[random->below(directories.size())];
    const InodeId to = directories[random->below(directories.size())];
    const InodeId inode = files[random->below(files.size())];
    const std::string name = std::to_string(random->below(4)), new_name = std::to_string(random->below(4));
    const User user = std::array{kAdmin, kAdmin, kOwner, kStranger}[random->below(4)];
    const uint64_t variant = random->below(3);
    const bool folder = variant == 0 && directories.size() < 12;
    const CreateOp create{.parent = from, .name = name, .type = folder ? FileType::kDirectory : FileType::kRegular};
    const MetaOp ops[] = {
        create,
        create,
        LinkOp{inode, to, name},
        UnlinkOp{.parent = from, .name = name, .by = kOwner.uid},
        RmdirOp{from, name},
        RenameOp{from, name, to, new_name},
        CloneRangeOp{files.front(), 0, inode, 0, 4096},
        SetGoalOp{.inode = inode, .goal = Goal{static_cast<uint8_t>(1 + variant)}},
        SetTreeOp{.directory = from, .trash_ms = variant * 20'000, .user = user},
        RestoreTrashOp{.directory = d, .inode = inode, .new_parent = to, .new_name = name, .user = user},
        SnapshotOp{.directory = from, .name = name, .user = user, .lock_ms = variant * 3000},
        SnapshotOp{.directory = from, .name = name, .remove = true, .user = user},
        SetQuotaOp{.directory = from, .limits = Limits{}, .remove = variant == 0, .user = user},
        SetChangeListOp{from, variant != 0, 0, kMiB, user, 100 * kMiB}};
    const uint64_t choice = random->below(std::size(ops));
    const Result<MutationReply> done = leader.ask<MutationReply>(leader.mutation(session, ops[choice]));
    if (done && choice < 2) (folder ? directories : files).push_back(done->attributes.inode);
    hash = hash * 31 + leader.hash();
    if (step % 25 != 0) continue;
    leader.tick(100);
    tend();
  }
  EXPECT_EQ(hash, 15565734499355724553U);
}

}  // namespace
}  // namespace cairn
