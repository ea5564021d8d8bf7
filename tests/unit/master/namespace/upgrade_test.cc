// Stores and logs from before trash, snapshots and quotas.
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

}  // namespace
}  // namespace cairn
