#include "master/trees/tree_needs.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(TreeNeeds, EachOperationHasItsOwn) {
  using enum TreeNeeds::Gate;
  const InodeId live{7};
  const InodeId snapshot{uint64_t{1} << 62 | 7};
  const struct {
    const char* name;
    MetaOp op;
    TreeNeeds needs;
  } rows[] = {
      {"escrow", EscrowOp{}, {}},
      {"purge", PurgeTrashOp{}, {}},
      {"claim", ClaimOp{}, {}},
      {"trash on", SetTreeOp{.trash_ms = 1}, {}},
      {"stricter quota", SetQuotaOp{.directory = InodeId(7)}, {.gate = kFreezeAll, .tree = InodeId(7)}},
      {"relaxed quota", SetQuotaOp{.relaxes = true}, {}},
      {"first volume", CreateTreeOp{.first_limits = true}, {.gate = kFreezeAll}},
      {"later volume with trash", CreateTreeOp{.trash_ms = 1}, {}},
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
  const struct {
    MirrorChange change;
    TreeNeeds::Gate gate;
  } rows[] = {
      {MirrorChange::kTake, kSkip},
      {MirrorChange::kCheckpoint, kSkip},
      {MirrorChange::kPromote, kEnter},
      {MirrorChange::kPin, kEnter},
      {MirrorChange::kForget, kEnter},
      {MirrorChange::kRevert, kFreezeTree},
      {MirrorChange::kHandOver, kFreezeRecovered},
      {MirrorChange::kFinish, kFreezeRecovered},
      {MirrorChange::kTakeState, kFreezeRecovered},
      {MirrorChange::kAccept, kSkip},
      {MirrorChange::kKeepState, kEnter},
      {MirrorChange::kResync, kFreezeTree},
  };
  for (const auto& row : rows) {
    SCOPED_TRACE(static_cast<int>(row.change));
    MirrorOp op{.directory = InodeId{7}, .change = row.change, .user = {.admin = true}};
    const TreeNeeds with_gate{.gate = row.gate, .tree = op.directory, .changes_snapshots = true};
    EXPECT_EQ(tree_needs(op), row.gate == kSkip ? TreeNeeds() : with_gate);
    op.user.admin = false;
    EXPECT_EQ(tree_needs(op), TreeNeeds()) << "an ordinary user must not freeze mounts";
  }
}

}  // namespace
}  // namespace cairn
