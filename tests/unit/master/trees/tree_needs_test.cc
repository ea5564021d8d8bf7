#include "master/trees/tree_needs.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(TreeNeeds, EachOperationHasItsOwn) {
  using enum TreeNeeds::Gate;
  using enum TreeNeeds::Masters;
  const InodeId live{7};
  const InodeId snapshot{uint64_t{1} << 62 | 7};
  const struct {
    const char* name;
    MetaOp op;
    TreeNeeds needs;
  } rows[] = {
      {"escrow", EscrowOp{}, {}},
      {"purge", PurgeTrashOp{}, {}},
      {"claim", ClaimOp{}, {.masters = kIndexedTrees}},
      {"trash on", SetTreeOp{.trash_ms = 1}, {.upgrades_trash = true}},
      {"trash off", SetTreeOp{.trash_ms = 0}, {}},
      {"trash limit", SetTreeOp{.trash_limit_ms = 0}, {.masters = kIndexedTrees}},
      {"stricter quota", SetQuotaOp{.directory = InodeId(7)}, {.gate = kFreezeAll, .tree = InodeId(7)}},
      {"relaxed quota", SetQuotaOp{.relaxes = true}, {}},
      {"first volume", CreateTreeOp{.first_limits = true}, {.gate = kFreezeAll}},
      {"later volume with trash", CreateTreeOp{.trash_ms = 1}, {.upgrades_trash = true}},
      {"snapshot", SnapshotOp{.directory = live}, {.gate = kFreezeTree, .tree = live, .changes_snapshots = true}},
      {"its removal",
       SnapshotOp{.directory = live, .remove = true},
       {.gate = kEnter, .tree = live, .changes_snapshots = true}},
      {"clone", CloneTreeOp{.source = live, .user = {.admin = true}}, {.gate = kFreezeTree, .tree = live}},
      {"root clones a snapshot", CloneTreeOp{.source = snapshot, .user = {.admin = true}}, {}},
      {"a user clones a snapshot", CloneTreeOp{.source = snapshot, .user = {.admin = false}}, {.gate = kEnter}},
  };
  for (const auto& row : rows)
    EXPECT_EQ(tree_needs(row.op), row.needs) << row.name;
}

TEST(TreeNeeds, AMirrorStateNeedsRecoveredChunks) {
  using enum TreeNeeds::Gate;
  using enum TreeNeeds::Masters;
  const struct {
    MirrorChange change;
    TreeNeeds::Masters masters;
    TreeNeeds::Gate gate;
  } rows[] = {
      {MirrorChange::kTake, kIndexedTrees, kSkip},
      {MirrorChange::kCheckpoint, kIndexedTrees, kSkip},
      {MirrorChange::kPromote, kIndexedTrees, kEnter},
      {MirrorChange::kPin, kIndexedTrees, kEnter},
      {MirrorChange::kForget, kIndexedTrees, kEnter},
      {MirrorChange::kRevert, kIndexedTrees, kFreezeTree},
      {MirrorChange::kHandOver, kIndexedTrees, kFreezeRecovered},
      {MirrorChange::kFinish, kIndexedTrees, kFreezeRecovered},
      {MirrorChange::kTakeState, kIndexedTrees, kFreezeRecovered},
      {MirrorChange::kAccept, kMirrorFields, kSkip},
      {MirrorChange::kKeepState, kMirrorFields, kEnter},
      {MirrorChange::kResync, kMirrorFields, kFreezeTree},
  };
  for (const auto& row : rows) {
    SCOPED_TRACE(static_cast<int>(row.change));
    MirrorOp op{.directory = InodeId{7}, .change = row.change, .user = {.admin = true}};
    const TreeNeeds without_gate{.masters = row.masters};
    const TreeNeeds with_gate{
        .masters = row.masters, .gate = row.gate, .tree = op.directory, .changes_snapshots = true};
    EXPECT_EQ(tree_needs(op), row.gate == kSkip ? without_gate : with_gate);
    op.user.admin = false;
    EXPECT_EQ(tree_needs(op), without_gate) << "an ordinary user must not freeze mounts";
  }
}

}  // namespace
}  // namespace cairn
